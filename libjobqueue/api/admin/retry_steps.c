/* SPDX-License-Identifier: MIT
 *
 * Retries of dead jobs with steps (rule S16): refuses one that would have no effect, and continues
 * a job from a step that the operator names.
 */
#include "api/admin/retry_steps.h"

#include <jobqueue/inspect.h>
#include <string.h>

#include "core/job/job_error.h"
#include "core/queue.h"
#include "orchestration/flows/parent.h"
#include "orchestration/steps/deliver_signal.h"
#include "orchestration/steps/record.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    jobq_slice key;
    const char *name;
    int64_t occurrence;
    jobq__step_record record;
} stored_step;

/* Returns false unless the attachment is a readable step. */
static bool read_step(jobq_kv item, stored_step *out)
{
    out->key = item.key;
    return jobq__step_key_parse(item.key, &out->name, &out->occurrence) == JOBQ__KEY_STEP &&
           jobq__step_record_decode(item.value, &out->record);
}

/* ---- refusing a retry ------------------------------------------------------------------------ */

/* A step's failure reaches the handler in a later run, so most dead jobs need no closer look. */
static bool may_have_failed_step(const jobq_record *job)
{
    return job->has_attachments && job->state == JOBQ_DEAD &&
           job->reason != JOBQ__REASON_CANCELLED &&
           (job->counters.suspensions > 0 || job->fence > job->counters.deliveries);
}

/* Whether the job's last error is the exception that the bindings throw for this failed step. */
static bool is_error_of(const jobq__job_error *error, const jobq__step_record *step)
{
    if (step->kind == JOBQ_STEP_KIND_FUNCTION)
        return jobq__slice_equal(error->where, jobq__slice_text(step->error_where));
    return error->class_name.p &&
           strstr(error->class_name.p,
                  step->kind == JOBQ_STEP_KIND_CALL ? "ChildFailed" : "SignalTimedOut");
}

/* Returns the name of the step that ended the job, if a retry would reopen no step. */
static const char *find_handled_failure(const jobq_attachments *stored,
                                        const jobq__job_error *error)
{
    const char *name = NULL;
    stored_step step;

    for (size_t i = 0; i < stored->item_count; i++) {
        if (!read_step(stored->items[i], &step) || !jobq__step_has_failed(&step.record))
            continue;
        if (step.record.failed_in_fence)
            return NULL;
        if (is_error_of(error, &step.record))
            name = step.name;
    }
    return name;
}

int jobq__steps_check_retry(jobq__store *store, const jobq_record *job)
{
    jobq_batch batch = {0};
    jobq_attachments stored = {.queue = job->queue, .id = job->id, .read = true, .out = &batch};
    jobq__job_error error;
    const char *name;
    int rc = 0;

    if (may_have_failed_step(job) && jobq__job_error_read(job->error, &batch.arena, &error) &&
        (rc = jobq__store_attachments(store, &stored)) == 0 &&
        (name = find_handled_failure(&stored, &error)))
        rc = jobq__error_set(
            JOBQ_EINVAL,
            "cannot retry job \"%.*s\": other steps ran after step \"%s\" failed and may have "
            "undone earlier ones, so the job would only fail again; choose the step from which "
            "to continue in the dashboard or with `jobqueue retry ID --step=NAME`, or start "
            "again with --fresh",
            (int)job->id.n, (const char *)job->id.p, name);
    jobq__batch_free(&batch);
    return rc;
}

/* Whether the job has received an outcome for every child job, with which it will end the call. */
static bool has_complete_report(const jobq_attachments *stored, jobq_slice flow, int64_t generation)
{
    jobq__step_key buffer;
    const jobq_slice key = jobq__call_key_make(&buffer, JOBQ__KEY_REPORT, flow, generation);

    for (size_t i = 0; i < stored->item_count; i++) {
        jobq__decoder in;

        if (!jobq__slice_equal(stored->items[i].key, key))
            continue;
        for (in = jobq__record_open(stored->items[i].value); in.n > 0 && !in.failed;)
            if (jobq__child_outcome_decode(&in).state == JOBQ_STEP_RUNNING)
                return false;
        return true;
    }
    return false;
}

int jobq__steps_continue_call(jobq__store *store, const jobq_record *job, jobq_slice flow,
                              int64_t generation)
{
    jobq_batch batch = {0};
    jobq_attachments stored = {.queue = job->queue, .id = job->id, .read = true, .out = &batch};
    stored_step step;
    int rc = jobq__store_attachments(store, &stored);

    for (size_t i = 0; rc == 0 && i < stored.item_count; i++)
        if (read_step(stored.items[i], &step) && step.record.flow_id &&
            jobq__slice_equal(flow, jobq__slice_text(step.record.flow_id)))
            rc = jobq__step_has_failed(&step.record)
                     ? step.record.failed_in_fence != 0
                     : step.record.state != JOBQ_STEP_DONE &&
                           !has_complete_report(&stored, flow, generation);
    jobq__batch_free(&batch);
    return rc;
}

/* ---- continuing from a step ------------------------------------------------------------------ */

static int find_step(const jobq_attachments *stored, const char *title, stored_step *out)
{
    char numbered[JOBQ__STEP_NAME_MAX + 24];
    stored_step step;
    size_t matches = 0;

    for (size_t i = 0; i < stored->item_count; i++) {
        if (!read_step(stored->items[i], &step))
            continue;
        jobq__format(numbered, sizeof(numbered), "%s #%lld", step.name,
                     (long long)step.occurrence + 1);
        if (strcmp(title, step.name) == 0 || strcmp(title, numbered) == 0) {
            *out = step;
            matches++;
        }
    }
    if (matches > 1)
        return jobq__error_invalid(
            "step",
            "cannot retry from step \"%s\": the job has %zu steps of that name; "
            "add its number, as in \"%s #%zu\"",
            title, matches, title, matches);
    return matches ? 0
                   : jobq__error_invalid("step",
                                         "cannot retry from step \"%.200s\": the job has no such "
                                         "step; `jobqueue show ID` lists them",
                                         title);
}

/* A step that was concurrent with `from` stays, and so does a signal, which nobody sends again. */
static bool is_discarded(const jobq__step_record *step, const jobq__step_record *from)
{
    return step->started_at_ms >= from->ended_at_ms &&
           (step->started_at_ms == from->started_at_ms
                ? step->position > from->position
                : step->started_at_ms > from->started_at_ms) &&
           !(step->kind == JOBQ_STEP_KIND_WAIT && step->state == JOBQ_STEP_DONE);
}

/* Deletes the steps after `from`. That step is deleted too if it has succeeded. Otherwise the retry
 * reopens it, with its checkpoint or child jobs. */
static int discard_steps(jobq__store *store, const jobq_attachments *stored, stored_step *from,
                         int64_t fence)
{
    jobq_kv *writes = jobq_batch_alloc(stored->out, stored->item_count * sizeof(*writes));
    jobq_attachments call = {
        .queue = stored->queue, .id = stored->id, .writes = writes, .out = stored->out};
    jobq__buf record = {0};
    stored_step step;
    size_t count = 0;
    int rc;

    if (!writes)
        return jobq__error_nomem();
    if (jobq__step_has_failed(&from->record))
        from->record.failed_in_fence = fence;
    if (from->record.state != JOBQ_STEP_DONE && from->record.kind != JOBQ_STEP_KIND_SLEEP)
        jobq__step_record_encode(&record, &from->record);
    for (size_t i = 0; i < stored->item_count; i++)
        if (read_step(stored->items[i], &step) && is_discarded(&step.record, &from->record))
            writes[count++] = (jobq_kv){.key = step.key};
    /* It comes last, so that the retry can be repeated after an error. */
    writes[count++] = (jobq_kv){from->key, jobq__slice(record.p, record.n)};
    rc = record.failed ? jobq__error_nomem() : 0;
    for (; rc == 0 && count > 0; count -= call.write_count, call.writes += call.write_count) {
        call.write_count = count < JOBQ_ATTACHMENT_MAX_WRITES ? count : JOBQ_ATTACHMENT_MAX_WRITES;
        rc = jobq__store_attachments(store, &call);
    }
    jobq__buf_free(&record);
    return rc;
}

/* The first dry run ensures that no step is discarded for a job that cannot be retried. */
int64_t jobq_queue_retry_from_step(jobq_queue *queue, const char *const *ids, size_t n,
                                   const char *step, unsigned flags, int *results)
{
    jobq_batch batch = {0};
    jobq_attachments stored;
    stored_step from = {0};
    int64_t rc;

    if (!step)
        return jobq_queue_retry_dead_ids(queue, ids, n, flags, results);
    if (n != 1 || flags & JOBQ_RETRY_FRESH)
        return jobq__error_invalid("step", "step needs the id of one job, and excludes fresh");
    if ((rc = jobq_queue_retry_dead_ids(queue, ids, n, JOBQ_RETRY_DRY_RUN | JOBQ_RETRY_FORCE,
                                        results)) <= 0)
        return rc;
    if ((rc = jobq__signal_read_job(queue->store, *ids, &batch, &stored)) == 0 &&
        (rc = find_step(&stored, step, &from)) == 0 && !(flags & JOBQ_RETRY_DRY_RUN) &&
        batch.first->state == JOBQ_DEAD)
        rc = discard_steps(queue->store, &stored, &from, batch.first->fence);
    jobq__batch_free(&batch);
    return rc < 0 ? rc
                  : jobq_queue_retry_dead_ids(queue, ids, n, flags | JOBQ_RETRY_FORCE, results);
}
