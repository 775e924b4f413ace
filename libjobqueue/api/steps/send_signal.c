/* SPDX-License-Identifier: MIT
 *
 * Sends a signal: at once, as a deferred operation of a view, or as the answer to one wait.
 */
#include "config/settings.h"
#include "orchestration/steps/deliver_signal.h"

#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "api/steps/inspect.h"
#include "core/push/view.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/deferred.h"
#include "orchestration/steps/record.h"
#include "util/error.h"
#include "util/hash.h"
#include "util/str.h"

/* Writes the signal in the application's transaction, to be delivered after the commit. Returns 0,
 * JOBQ_SIGNAL_JOB_ENDED if the job is dead, or an error code. */
static int defer_signal(jobq_queue *view, const char *id, const char *name, jobq_step_value value,
                        int64_t key_hash)
{
    jobq__buf message = {0};
    bool is_dead = false;
    int rc = jobq__check_id(id, strlen(id)) < 0
                 ? JOBQ_ENOTFOUND
                 : jobq__deferred_encode_signal(&message, id, name, value, key_hash);

    if (rc == 0)
        rc = jobq__view_add_message(view, jobq__slice_text(id), jobq__slice(message.p, message.n),
                                    &is_dead);
    jobq__buf_free(&message);
    if (rc != JOBQ_ENOTFOUND)
        return rc == 0 && is_dead ? JOBQ_SIGNAL_JOB_ENDED : rc;
    return jobq__error_set_subject(rc, id, strlen(id), "job \"%.200s\" does not exist or is done",
                                   id);
}

int jobq_queue_signal(jobq_queue *queue, const char *id, const char *name, jobq_step_value value,
                      const char *key)
{
    /* The lowest bit is set, because 0 means "no key". */
    const int64_t key_hash =
        key ? (int64_t)(jobq__hash64(JOBQ__HASH64_START, key, strlen(key)) | 1) : 0;
    int rc;

    jobq__error_clear();
    if (!queue || !id)
        return jobq__error_set(JOBQ_EINVAL, "queue and id must not be NULL");
    rc = jobq__step_check_name("signal", name);
    if (rc < 0)
        return rc;

    rc = jobq__step_check_value("signal", name, value, queue->conf->s.max_payload);
    if (rc < 0)
        return rc;
    if (key && !*key)
        return jobq__error_invalid("key", "the key of signal \"%s\" must not be empty", name);
    if (queue->parent) { /* the handle is a view */
        rc = defer_signal(queue, id, name, value, key_hash);
    } else {
        /* Pushes and signals that were committed earlier through views must take effect first. */
        rc = jobq__deferred_await(queue->store, /* all queues */ jobq__slice(NULL, 0),
                                  /* pushes */ NULL, 0);
        if (rc >= 0)
            rc = jobq__signal_deliver(queue->store, id, name, value, key_hash, /* no_wait */ false);
        jobq__count_if_failed(queue, rc);
    }
    if (rc != JOBQ_ENOTFOUND || !key)
        return rc;
    /* With a key, a missing job is no error: this may repeat the very signal that let it finish. */
    jobq__error_clear();
    return JOBQ_SIGNAL_JOB_ENDED;
}

/* ---- answering a wait ------------------------------------------------------------------------ */

static bool is_waiting_for(const jobq_step_summary *summary, const char *name)
{
    for (size_t i = 0; i < summary->count; i++)
        if (summary->steps[i].can_answer &&
            jobq__signal_is_listed(summary->steps[i].info.signals, name))
            return true;
    return false;
}

static int refuse_answer(const char *id, const char *name, const char *cause)
{
    return jobq__error_set(JOBQ_EINCOMPLETE, "cannot send signal \"%.200s\" to job \"%.200s\": %s",
                           name, id, cause);
}

int jobq_queue_answer_wait(jobq_queue *queue, const char *id, int64_t fence, const char *name,
                           jobq_step_value value)
{
    static const char has_ended[] = "the job has already ended";
    const char *refusal = NULL;
    jobq_step_summary *summary;
    char key[32];
    int rc = jobq_queue_step_summary(queue, id, &summary);

    if (rc < 0)
        return rc == JOBQ_ENOTFOUND ? refuse_answer(id, name, has_ended) : rc;
    if (summary->has_ended)
        refusal = has_ended;
    else if (summary->fence != fence || !is_waiting_for(summary, name))
        refusal = "the job has moved on meanwhile; that wait was answered or has timed out";
    jobq_step_summary_free(summary);
    if (refusal)
        return refuse_answer(id, name, refusal);

    /* Two senders can both pass the check, and the key lets only one through. The wait's name would
     * not do as the key, because keys remain when an undone job begins again. */
    jobq__format(key, sizeof(key), "$fence %lld", (long long)fence);
    rc = jobq_queue_signal(queue, id, name, value, key);
    return rc == JOBQ_SIGNAL_JOB_ENDED ? refuse_answer(id, name, has_ended) : rc;
}
