/* SPDX-License-Identifier: MIT
 *
 * Previews, the partial results of running steps (rule S22).
 *
 * A job has at most one, in the attachment JOBQ__PREVIEW_KEY. The write that ends its step deletes
 * it (orchestration/steps/run.c). A run that is interrupted cannot do that, so a preview has the
 * fence of its run, and readers ignore that of any other.
 */
#include "api/flows/flows.h"
#include "api/steps/function.h"
#include "core/queue.h"
#include "util/clock.h"
#include "util/error.h"

#include <string.h>

enum { PREVIEW_INTERVAL_MS = 100 };

/* After a failed attempt, previews pause for this many times its duration. In an outage, where each
 * attempt waits for a timeout, a step thus spends less than a tenth of its time on further ones. */
enum { FAILURE_PAUSE_FACTOR = 10 };

/* ---- writing --------------------------------------------------------------------------------- */

bool jobq_job_is_preview_due(const jobq_job *job)
{
    return job && job->steps && jobq__clock_mono_ms() >= job->steps->preview.due_mono_ms;
}

static int write_preview(jobq_job *job, const jobq__begun_step *begun, jobq_step_value value)
{
    jobq__buf encoded = {0};
    int rc = jobq__step_check_value("step", begun->name, value, jobq__job_max_result(job));

    if (rc < 0)
        return rc;
    jobq__encode_int(&encoded, job->fence);
    jobq__buf_addc(&encoded, (char)value.format);
    jobq__encode_bytes(&encoded, jobq__slice(value.body, value.n));
    jobq__record_seal(&encoded, 0);
    rc = encoded.failed ? jobq__error_nomem()
                        : jobq__steps_write_preview(job, begun, jobq__slice(encoded.p, encoded.n));
    jobq__buf_free(&encoded);
    return rc;
}

int jobq_job_step_preview(jobq_job *job, const jobq_step *step, jobq_step_value value)
{
    const jobq__begun_step *begun = jobq__function_find_running(job, step);
    const int64_t started_ms = jobq__clock_mono_ms();
    int64_t ended_ms, pause_ms;
    int rc;

    if (!begun)
        return JOBQ_EINVAL;
    if (!jobq_job_is_preview_due(job))
        return 0;

    job->steps->preview.due_mono_ms = INT64_MAX; /* other threads need not wait for this attempt */
    rc = write_preview(job, begun, value);
    ended_ms = jobq__clock_mono_ms();
    pause_ms = rc < 0 ? (ended_ms - started_ms) * FAILURE_PAUSE_FACTOR : 0;
    job->steps->preview.due_mono_ms = ended_ms + jobq__max(pause_ms, PREVIEW_INTERVAL_MS);
    return rc < 0 ? rc : 1;
}

/* ---- reading --------------------------------------------------------------------------------- */

static int find_job(jobq__store *store, const char *id, jobq_batch *out)
{
    const jobq_slice any_queue = jobq__slice(NULL, 0);
    const int rc = jobq__check_id(id, strlen(id)) < 0 /* no job can have an invalid id */
                       ? JOBQ_ENOTFOUND
                       : jobq__store_find_brief(store, any_queue, jobq__slice_text(id), out);

    if (rc == JOBQ_ENOTFOUND)
        jobq__error_set_subject(rc, id, strlen(id), "job \"%.200s\" does not exist", id);
    return rc;
}

/* Returns no value unless the job's current run has stored this preview. */
static jobq_step_value decode_preview(jobq_slice stored, const jobq_record *job)
{
    jobq__decoder in = jobq__record_open(stored);
    const int64_t fence = jobq__decode_int(&in);
    const int format = jobq__decode_byte(&in);
    const jobq_slice body = jobq__decode_bytes(&in);

    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE || fence != job->fence)
        return (jobq_step_value){0};
    return (jobq_step_value){body.p, body.n, format};
}

static int read_preview(jobq__store *store, const jobq_record *job, jobq_batch *memory,
                        jobq_step_value *value_out)
{
    jobq_attachments all = {.queue = job->queue, .id = job->id, .read = true, .out = memory};
    int rc;

    if (job->state != JOBQ_RESERVED || !job->has_attachments)
        return 0;
    rc = jobq__store_attachments(store, &all);
    for (size_t i = 0; rc == 0 && i < all.item_count; i++)
        if (jobq__slice_equal(all.items[i].key, jobq__slice_text(JOBQ__PREVIEW_KEY)))
            *value_out = decode_preview(all.items[i].value, job);
    return rc;
}

/* Returns 1 and the id of the child job if the job waits for a call that has exactly one. Otherwise
 * returns 0 or an error code, which is JOBQ_ENOTFOUND if the call has yet to create its flow. */
static int find_single_child(jobq__store *store, const jobq_record *job,
                             char id_out[JOBQ__MEMBER_ID_SIZE])
{
    jobq__flow_summary flow = {0};
    const char *flow_id;
    int64_t generation;
    jobq_slice queue;
    jobq__txn txn;
    int rc;

    if (job->state != JOBQ_DELAYED ||
        jobq__step_key_parse(job->awaited, &flow_id, &generation) != JOBQ__KEY_REPORT)
        return 0;

    jobq__txn_init(&txn, store, job->queue);
    rc = jobq__flow_load(&txn, jobq__slice_text(flow_id), &flow);
    if (rc == 0 && flow.created + flow.added == 1 && jobq__flow_next_queue(&flow.queues, &queue)) {
        jobq__member_id(flow.id, /* index */ 0, queue, id_out);
        rc = 1;
    }
    jobq__txn_free(&txn);
    return rc;
}

/* Starts at the job memory->first, and follows single child jobs to one that waits for none. */
static int read_innermost_preview(jobq__store *store, jobq_batch *memory,
                                  jobq_step_value *value_out)
{
    char child_id[JOBQ__MEMBER_ID_SIZE];
    int rc;

    while ((rc = find_single_child(store, memory->first, child_id)) > 0) {
        jobq__batch_reset(memory);
        rc = find_job(store, child_id, memory);
        if (rc < 0)
            break;
    }
    if (rc == 0)
        rc = read_preview(store, memory->first, memory, value_out);
    return rc == JOBQ_ENOTFOUND ? 0 : rc; /* a child job is yet to be pushed, or has just ended */
}

int jobq_queue_preview(jobq_queue *queue, const char *id,
                       void (*visit)(jobq_step_value value, void *user_data), void *user_data)
{
    jobq_step_value value = {0};
    jobq_batch memory = {0};
    int rc;

    if (!queue || !id || !visit)
        return jobq__error_set(JOBQ_EINVAL, "queue, id and visit must not be NULL");

    rc = find_job(queue->store, id, &memory);
    if (rc == 0)
        rc = read_innermost_preview(queue->store, &memory, &value);
    if (rc == 0)
        jobq__error_clear();
    if (value.body)
        visit(value, user_data);
    jobq__batch_free(&memory);
    return rc < 0 ? jobq__count_if_failed(queue, rc) : value.body != NULL;
}
