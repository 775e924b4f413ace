/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/store_call.h"

#include <poll.h>

#include "util/clock.h"
#include "util/error.h"

enum { FIRST_RETRY_MS = 10, MAX_RETRY_MS = 500 };

/* Saves the store's time from a reply. The store read its clock at some point during the call, so
 * the saved time can be behind by as much as the call's duration. */
static void sync_clock(jobq__step_clock *clock, const jobq__store *store, int64_t now_ms,
                       int64_t sent_us)
{
    /* A test clock has no lag: advancing it by exactly a sleep's duration must end the sleep. */
    const bool is_test_clock = jobq__store_driver(store)->advance_time != NULL;

    clock->now_ms = now_ms;
    clock->now_mono_us = jobq__clock_mono_us();
    clock->last_call_ms = is_test_clock ? 0 : (clock->now_mono_us - sent_us) / 1000;
}

/* Makes one attempt at the call, which fails if the worker has lost the job. Sets *lease_ms_out to
 * the duration of the worker's lease. */
static int call_once(jobq_job *job, jobq__step_clock *clock, jobq_attachments *call,
                     int64_t *lease_ms_out)
{
    const int64_t sent_us = jobq__clock_mono_us();
    jobq__job_store_access access = {0};
    int rc = jobq_job_is_lost(job) ? jobq__job_lease_lost_error(job)
                                   : jobq__job_acquire_store(job, &access);

    if (rc < 0)
        return rc;
    *lease_ms_out = access.lease_ms;
    call->queue = job->queue;
    call->id = jobq__slice_text(job->id);
    call->worker = access.worker;
    call->token = job->token;
    call->out = &job->scratch;
    rc = jobq__store_attachments(access.store, call);
    if (rc == 0 && call->result < 0)
        rc = jobq__job_lease_lost_error(job);
    if (rc == 0)
        sync_clock(clock, access.store, call->now_ms, sent_us);
    return jobq__job_release_store(job, &access, /* for_done */ false, rc);
}

/* Every call is idempotent, so temporary errors are retried, even if the call may have been applied
 * (JOBQ_EUNKNOWN). That goes on for a whole lease period, because giving up means that a step which
 * has finished runs again. */
int jobq__steps_call_store(jobq_job *job, jobq__step_clock *clock, jobq_attachments *call)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    int64_t lease_ms = 0;
    int pause_ms = FIRST_RETRY_MS;

    for (;;) {
        const int rc = call_once(job, clock, call, &lease_ms);
        bool is_temporary;

        if (rc >= 0)
            break;
        is_temporary = rc == JOBQ_EUNKNOWN || jobq_error_is_retryable(jobq_error_last());
        if (!is_temporary || jobq__clock_mono_ms() - started_ms >= lease_ms)
            return rc;
        poll(NULL, 0, pause_ms);
        pause_ms = pause_ms * 2 < MAX_RETRY_MS ? pause_ms * 2 : MAX_RETRY_MS;
    }
    jobq__error_clear();
    return 0;
}
