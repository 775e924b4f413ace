/* SPDX-License-Identifier: MIT
 *
 * Short forms of jobq_queue_apply for one id.
 */
#include "harness/actions.h"

#include "core/queue.h"

static void keep_outcome(void *outcome, const jobq_action_job *job)
{
    *(int *)outcome = (int)job->outcome;
}

int jobq_test_apply(jobq_queue *queue, const char *id, jobq_action action)
{
    int outcome = JOBQ_EINVAL;
    int64_t count;

    action.on_job = keep_outcome;
    action.user_data = &outcome;
    count = jobq_test_count_changed(queue, id, /* state */ NULL, action);
    return count < 0 ? (int)count : outcome;
}

int jobq_test_cancel(jobq_queue *queue, const char *id, bool hard)
{
    return jobq_test_apply(queue, id, (jobq_action){.kind = JOBQ_ACTION_CANCEL, .hard = hard});
}

int64_t jobq_test_count_changed(jobq_queue *queue, const char *id, const char *state,
                                jobq_action action)
{
    const jobq_filter filter = {.size = sizeof(filter), .state = state};
    int rc;

    action.ids = &id;
    action.id_count = 1;
    rc = jobq_queue_apply(queue, &filter, &action);
    return rc < 0 && rc != JOBQ_EINCOMPLETE ? rc : action.affected;
}

int64_t jobq_test_retry_dead(jobq_queue *queue, const char *id)
{
    return jobq_test_count_changed(queue, id, "dead", (jobq_action){.kind = JOBQ_ACTION_RETRY});
}

int64_t jobq_test_delete_dead(jobq_queue *queue, const char *id)
{
    return jobq_test_count_changed(queue, id, "dead", (jobq_action){.kind = JOBQ_ACTION_DELETE});
}

int jobq_test_purge_expired(jobq_queue *queue)
{
    jobq_maintenance maintenance;
    int rc;

    do {
        maintenance = (jobq_maintenance){.limit = 500};
        rc = jobq__store_maintain(queue->store, &maintenance);
    } while (rc == 0 && maintenance.more && maintenance.handled > 0);
    return rc;
}
