/* SPDX-License-Identifier: MIT
 *
 * Waits for a job to finish, by alternately reading its state and blocking until the store signals
 * a possible change.
 */
#include "api/inspect/list.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum {
    MAX_QUOTED_ID = 128, /* bytes of an unknown id that an error message repeats */
    POLL_MS = 1000,      /* maximum polling interval for stores without notifications */
    RECHECK_MS = 30000   /* fallback in case a notification is lost */
};

typedef struct {
    jobq_queue *queue;
    const char *id;
    size_t id_length;
    int64_t until_mono_ms;
    char queue_name[JOBQ__QUEUE_SIZE]; /* the job's queue once known, to narrow later lookups */
    jobq_info **info_out;
} wait_context;

/* Reads the job once. Returns 0 if it is done or JOBQ_EDEAD if it is dead, and then sets *info_out.
 * Returns JOBQ_EPENDING if it has not finished, or another error code. */
static int poll_job(wait_context *waiter)
{
    jobq_info *info;
    int64_t state;
    int rc = jobq__info_find(waiter->queue,
                             jobq__slice_text(waiter->queue_name[0] ? waiter->queue_name : NULL),
                             waiter->id, waiter->id_length, &info);

    if (rc == JOBQ_ENOTFOUND && waiter->queue_name[0]) { /* it may have moved to another queue */
        jobq__error_clear();
        rc = jobq__info_find(waiter->queue, jobq__slice(NULL, 0), waiter->id, waiter->id_length,
                             &info);
    }
    if (rc < 0)
        return rc;

    state = jobq_info_number(info, JOBQ_INFO_STATE);
    jobq__format(waiter->queue_name, sizeof(waiter->queue_name), "%s",
                 jobq_info_text(info, JOBQ_INFO_QUEUE, NULL));
    if (state != JOBQ_DONE && state != JOBQ_DEAD) {
        jobq_info_free(info);
        return JOBQ_EPENDING;
    }
    *waiter->info_out = info;
    return state == JOBQ_DONE ? 0 : JOBQ_EDEAD;
}

/* Blocks until the job may have finished. */
static int wait_for_change(const wait_context *waiter, int64_t left_ms)
{
    const jobq_slice queue_name = jobq__slice_text(waiter->queue_name);
    const jobq_wait wait = {.queues = &queue_name, /* other jobs in it do not end the wait */
                            .timeout_ms = left_ms < RECHECK_MS ? left_ms : RECHECK_MS,
                            .poll_ms = POLL_MS,
                            .wake_fd = -1,
                            .job = jobq__slice(waiter->id, waiter->id_length)};
    const int rc = jobq__store_wait(waiter->queue->store, &wait);

    return rc == JOBQ_EINTR ? rc : jobq__count_if_failed(waiter->queue, rc);
}

static int wait_for_job(wait_context *waiter)
{
    int64_t left_ms;
    int rc;

    for (;;) {
        rc = poll_job(waiter);
        left_ms = waiter->until_mono_ms - jobq__clock_mono_ms();
        if (rc != JOBQ_EPENDING || left_ms <= 0)
            return rc;
        rc = wait_for_change(waiter, left_ms);
        if (rc < 0)
            return rc;
    }
}

/* The error is retryable because the job may still finish. */
static int fail_pending(const wait_context *waiter, int64_t timeout_ms)
{
    jobq__error_set_subject(JOBQ_EPENDING, waiter->id, waiter->id_length,
                            "job \"%.*s\" did not finish within %.10g s", (int)waiter->id_length,
                            waiter->id, (double)timeout_ms / 1000);
    return jobq__error_mark_retryable(/* native code */ 0);
}

static int fail_dead(const wait_context *waiter)
{
    const char *class_name = NULL, *message = NULL;

    jobq_info_error(*waiter->info_out, &class_name, &message, NULL, NULL);
    if (!message || !*message)
        message = class_name ? class_name : "";
    return jobq__error_set_subject(
        JOBQ_EDEAD, waiter->id, waiter->id_length, "job \"%.*s\" is dead (%s)%s%s",
        (int)waiter->id_length, waiter->id,
        jobq_info_text(*waiter->info_out, JOBQ_INFO_REASON, NULL), *message ? ": " : "", message);
}

static int fail_not_found(const wait_context *waiter)
{
    return jobq__error_set_subject(
        JOBQ_ENOTFOUND, waiter->id, waiter->id_length,
        "no job has the id \"%.*s\"%s; a finished job is retained only if it was pushed "
        "with track or if keep_done is set",
        (int)(waiter->id_length < MAX_QUOTED_ID ? waiter->id_length : MAX_QUOTED_ID), waiter->id,
        waiter->queue_name[0] ? " any more" : "");
}

int jobq_queue_wait(jobq_queue *queue, const char *id, size_t n, int64_t timeout_ms,
                    jobq_info **info_out)
{
    wait_context waiter = {.queue = queue, .id = id, .id_length = n, .info_out = info_out};
    int rc;

    jobq__error_clear();
    if (!queue || !info_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and info_out must not be NULL");
    if (timeout_ms < 0 || timeout_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("timeout", "timeout must be 0 to 315619200 seconds, got %lld ms",
                                   (long long)timeout_ms);
    waiter.until_mono_ms = jobq__clock_mono_ms() + timeout_ms;
    rc = wait_for_job(&waiter);
    if (rc == JOBQ_EPENDING)
        return fail_pending(&waiter, timeout_ms);
    if (rc == JOBQ_EDEAD)
        return fail_dead(&waiter);
    return rc == JOBQ_ENOTFOUND ? fail_not_found(&waiter) : rc;
}
