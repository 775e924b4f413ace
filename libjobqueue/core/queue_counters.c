/* SPDX-License-Identifier: MIT
 *
 * The in-process counters of a queue handle.
 */
#include <jobqueue/sys/binding.h>

#include "core/queue.h"

#define ROW(constant, name) name,
const char *const jobq__counter_names[JOBQ__COUNTERS] = {JOBQ__COUNTER_LIST(ROW)};
#undef ROW

const int jobq__outcome_counter[JOBQ_OUTCOMES] = {
    [JOBQ_OUTCOME_DONE] = JOBQ__COUNT_DONE,
    [JOBQ_OUTCOME_FAILED] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_EXITED] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_TIMED_OUT] = JOBQ__COUNT_TIMED_OUT,
    [JOBQ_OUTCOME_CRASHED] = JOBQ__COUNT_CRASHED,
    [JOBQ_OUTCOME_LEASE_LOST] = -1,
    [JOBQ_OUTCOME_RELEASED] = JOBQ__COUNT_RELEASED,
    [JOBQ_OUTCOME_THROTTLED] = JOBQ__COUNT_RELEASED,
    [JOBQ_OUTCOME_CLEANUP_FAILED] = JOBQ__COUNT_CLEANUP_FAILED,
    [JOBQ_OUTCOME_STOPPED] = -1, /* cut short by a shutdown, which the worker counts itself */
    [JOBQ_OUTCOME_FAILED_BY_HANDLER] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_NOT_RETRYABLE] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_UNDECODABLE] = JOBQ__COUNT_FAILED,
    [JOBQ_OUTCOME_UNKNOWN_NAME] = -1,
    [JOBQ_OUTCOME_UNSUPPORTED_VERSION] = -1,
    [JOBQ_OUTCOME_UNSTARTED] = -1,
    [JOBQ_OUTCOME_SUSPENDED] = -1,
};

int jobq__count_if_failed(jobq_queue *queue, int rc)
{
    if (jobq__queue_error_is_ambiguous(rc) || rc == JOBQ_ECONNECT || rc == JOBQ_EBUSY)
        queue->counters[JOBQ__COUNT_STORE_FAILURES]++;
    else if (rc == JOBQ_ELEASE)
        queue->counters[JOBQ__COUNT_LEASE_REJECTED]++;
    return rc;
}

bool jobq__queue_error_is_ambiguous(int rc)
{
    return rc == JOBQ_EUNKNOWN || rc == JOBQ_EIO || rc == JOBQ_ETIMEOUT || rc == JOBQ_EPROTO;
}

int64_t jobq_queue_counter(const jobq_queue *queue, size_t i, const char **name_out)
{
    if (name_out)
        *name_out = i < JOBQ__COUNTERS ? jobq__counter_names[i] : NULL;
    return queue && i < JOBQ__COUNTERS ? queue->counters[i] : 0;
}
