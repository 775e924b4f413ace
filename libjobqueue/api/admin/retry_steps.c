/* SPDX-License-Identifier: MIT
 *
 * The part of "jobqueue retry" that concerns jobs with steps. A step is a named part of a handler
 * whose outcome is stored, so that a later run replays the outcome instead of repeating the work.
 *
 * A plain retry normally runs the failed step again. But consider this handler:
 *
 *     step("reserve");
 *     try { step("charge"); } catch (error) { step("release"); throw error; }
 *
 * Once "release" has run, the failure of "charge" is "handled", and later runs only replay it. The
 * job would die again, so this file refuses the retry. The operator can instead discard the stored
 * steps from a given one on (--step=reserve), or all of them (--fresh).
 *
 * A step may have an "undo", a function that compensates it, as in a saga. The state of steps and
 * undos is in the job's attachments, which are key-value pairs stored with the job.
 *
 * The three sections refuse a useless retry, predict whether retrying a child job helps its parent,
 * and implement --step and --fresh.
 */
#include "api/admin/retry_steps.h"

#include <jobqueue/filter.h>
#include <jobqueue/inspect.h>
#include <string.h>

#include "core/job/job_error.h"
#include "core/queue.h"
#include "orchestration/flows/parent.h"
#include "orchestration/steps/deliver_signal.h"
#include "orchestration/steps/discard.h"
#include "util/error.h"
#include "util/str.h"

/* Decodes an attachment as a step. Returns false if it is something else, such as a signal. */
static bool read_step(jobq_kv item, jobq__stored_step *out)
{
    return jobq__stored_step_read(item, JOBQ__KEY_STEP, out);
}

/* failed_in_fence is the number of the run in which the step failed. It is cleared when the handler
 * has caught the failure and gone on to other steps. */
static bool is_failure_unhandled(const jobq__step_record *step)
{
    return step->failed_in_fence != 0;
}

/* ---- refusing a retry ------------------------------------------------------------------------ */

/* Whether the job can have died of a step's stored failure. That failure is thrown to the handler
 * only in a later run, so the job must have been suspended or retried before. */
static bool may_have_failed_step(const jobq_record *job)
{
    /* Both numbers count how often a worker took the job, but a manual retry resets only
     * `deliveries`. */
    const bool was_retried = job->fence > job->counters.deliveries;

    return job->has_attachments && job->state == JOBQ_DEAD &&
           job->reason != JOBQ__REASON_CANCELLED && (job->counters.suspensions > 0 || was_retried);
}

/* Whether the job's last error came from this failed step. If the step ran a function, the source
 * locations of the two exceptions are compared. Otherwise the step waited for child jobs (a "call")
 * or for a signal, and PHP and Python report its failure with a known exception class. */
static bool is_error_of(const jobq__job_error *error, const jobq__step_record *step)
{
    if (step->kind == JOBQ_STEP_KIND_FUNCTION)
        return jobq__slice_equal(error->where, jobq__slice_text(step->error_where));
    return error->class_name.p &&
           strstr(error->class_name.p,
                  step->kind == JOBQ_STEP_KIND_CALL ? "ChildFailed" : "SignalTimedOut");
}

/* Returns the name of the step whose failure the handler caught, but which then ended the job with
 * `error`. Returns NULL if there is none, or if a retry would run some failed step again. */
static const char *find_handled_failure(const jobq_kv *attachments, size_t count,
                                        const jobq__job_error *error)
{
    const char *name = NULL;
    jobq__stored_step step;

    for (size_t i = 0; i < count; i++) {
        if (!read_step(attachments[i], &step) || !jobq__step_has_failed(&step.record))
            continue;
        if (is_failure_unhandled(&step.record)) /* a retry runs this step again */
            return NULL;
        if (is_error_of(error, &step.record))
            name = step.name;
    }
    return name;
}

/* Fails with JOBQ_EINVAL if the job died of a handled failure, as in the example at the top.
 * `undos` has the numbers of its done and pending undos, and the attachments from which they were
 * counted. */
int jobq__steps_check_retry(const jobq_record *job, const jobq__undos *undos)
{
    const jobq_kv *attachments = undos->items; /* all of them, including the steps */
    jobq__arena arena = {0};
    jobq__job_error error;
    const char *name = NULL;
    int rc = 0;

    /* A job that has been undone begins again when it is retried, so it replays no failure. */
    if (may_have_failed_step(job) && undos->done == 0 &&
        jobq__job_error_read(job->error, &arena, &error))
        name = find_handled_failure(attachments, undos->item_count, &error);
    if (name)
        rc = jobq__error_set(
            JOBQ_EINVAL,
            "cannot retry job \"%.*s\": other steps ran after step \"%s\" failed and may have "
            "undone earlier ones, so the job would only fail again; choose the step from which "
            "to continue in the dashboard or with `jobqueue retry ID --step=NAME`, or start "
            "again with --fresh",
            (int)job->id.n, (const char *)job->id.p, name);
    jobq__arena_free(&arena);
    return rc;
}

/* ---- retrying a child job -------------------------------------------------------------------- */

/* A "call" is a step that starts a batch of child jobs and waits for their outcomes. Retrying a
 * dead child is useful only if its parent will wait for it again, which this section predicts.
 * `flow` is the id of the batch, and `generation` counts how often the parent has reopened it. */

/* Whether the parent has already been sent a final outcome for every child. Its next run then ends
 * the call with those outcomes instead of waiting.
 *
 * The outcomes arrive in one attachment, the "report". A child that was stopped with its parent,
 * for example by a cancellation, is listed there as RUNNING, because a retried parent resumes
 * it. */
static bool has_all_child_outcomes(const jobq_attachments *stored, jobq_slice flow,
                                   int64_t generation)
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

/* Whether undoing keeps the parent from returning to these children. Either the parent still has
 * undos to run, or the call itself was undone and will start new children. */
static bool is_ended_by_undos(const jobq__undos *undos, const jobq__stored_step *call)
{
    const jobq_slice undo = jobq__step_attachment_find(
        undos->items, undos->item_count, JOBQ__KEY_UNDO, call->name, call->occurrence);

    return undos->is_requested && (undos->pending > 0 || undo.p);
}

/* Returns 1 if the parent `job` will wait for the batch again, 0 if not, or an error code. */
int jobq__steps_will_wait_for_children(jobq__store *store, const jobq_record *job, jobq_slice flow,
                                       int64_t generation)
{
    jobq_batch memory = {0};
    jobq_attachments stored = {.queue = job->queue, .id = job->id, .read = true, .out = &memory};
    jobq__stored_step step;
    const int rc = jobq__store_attachments(store, &stored);
    const jobq__undos undos = jobq__undos_of(stored.items, rc < 0 ? 0 : stored.item_count);
    bool will_wait = false;

    for (size_t i = 0; rc == 0 && !will_wait && i < stored.item_count; i++) {
        const bool is_this_call = read_step(stored.items[i], &step) && step.record.flow_id &&
                                  jobq__slice_equal(flow, jobq__slice_text(step.record.flow_id));

        if (!is_this_call || is_ended_by_undos(&undos, &step))
            continue;
        /* A failed call runs again, unless the handler has gone on to other steps. An unfinished
         * call keeps waiting, unless its outcomes have arrived. */
        if (jobq__step_has_failed(&step.record))
            will_wait = is_failure_unhandled(&step.record);
        else if (step.record.state != JOBQ_STEP_DONE)
            will_wait = !has_all_child_outcomes(&stored, flow, generation);
    }
    jobq__batch_free(&memory);
    return rc < 0 ? rc : will_wait;
}

/* ---- discarding steps ------------------------------------------------------------------------ */

static int refuse(const jobq_record *job, const char *how, const char *cause)
{
    return jobq__error_set(JOBQ_EINVAL, "cannot retry job \"%.*s\" %s: %s", (int)job->id.n,
                           (const char *)job->id.p, how, cause);
}

/* Finds the step that the operator has named, as "charge" or, if the name repeats, "charge #2". */
static int find_step(const jobq_attachments *stored, const char *title, jobq__stored_step *out)
{
    char numbered[JOBQ__STEP_NAME_MAX + 24];
    jobq__stored_step step;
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
    if (matches == 1)
        return 0;

    return jobq__error_invalid("step",
                               "cannot retry from step \"%.200s\": the job has no such "
                               "step; `jobqueue show ID` lists them",
                               title);
}

/* Changes the job's attachments, in as many store calls as that takes. */
static int apply_writes(jobq__store *store, const jobq_record *job, jobq__attachment_writes writes,
                        jobq_batch *memory)
{
    jobq_attachments request = {
        .queue = job->queue, .id = job->id, .writes = writes.items, .out = memory};
    int rc = 0;

    for (size_t n = writes.count; rc == 0 && n > 0; n -= request.write_count) {
        request.write_count = n < JOBQ_ATTACHMENT_MAX_WRITES ? n : JOBQ_ATTACHMENT_MAX_WRITES;
        rc = jobq__store_attachments(store, &request);
        request.writes += request.write_count;
    }
    return rc;
}

/* Discards the step named `title` and all later ones, or every step if `title` is NULL. In a dry
 * run, or if the job is not dead, it only checks that this would be allowed. */
static int discard_steps(jobq__store *store, const jobq_record *job, const jobq_attachments *stored,
                         const char *title, bool dry_run, jobq_batch *memory)
{
    const jobq__undos undos = jobq__undos_of(stored->items, stored->item_count);
    const char *how = title ? "from a step" : "with fresh";
    char cause[JOBQ_SKIP_REASON_SIZE];
    jobq__attachment_writes writes;
    jobq__stored_step from = {0};
    int rc;

    if ((undos.is_requested && undos.pending > 0) || undos.has_unfinished_undo)
        return refuse(job, how, "its undos have not finished; a plain retry continues them");
    if (title && undos.done > 0)
        return refuse(job, how, "it was undone, so it can only begin again; use a plain retry");
    if (title) {
        rc = find_step(stored, title, &from);
        if (rc < 0)
            return rc;
    }

    /* This only computes the writes that discard the steps. */
    rc = jobq__discard_for_retry(&undos, title ? &from : NULL, job->fence, &memory->arena, &writes);
    if (rc == JOBQ_EINVAL) {
        jobq__format(cause, sizeof(cause), "%s; use a plain retry",
                     jobq_error_message(jobq_error_last()));
        return refuse(job, how, cause);
    }
    if (rc < 0 || dry_run || job->state != JOBQ_DEAD)
        return rc;
    return apply_writes(store, job, writes, memory);
}

int jobq__steps_discard(jobq__store *store, const char *id, const char *step, bool dry_run)
{
    jobq_batch batch = {0};
    jobq_attachments stored;
    /* `batch` owns the memory of what is read, and batch.first is the job. */
    int rc = jobq__read_job_with_attachments(store, id, &batch, &stored);

    if (rc >= 0)
        rc = discard_steps(store, batch.first, &stored, step, dry_run, &batch);
    jobq__batch_free(&batch);
    return rc;
}

/* Discards the steps and then retries the job. A dry run comes first, so that no step is discarded
 * for a job that cannot be retried. JOBQ_RETRY_FORCE turns off jobq__steps_check_retry. */
int64_t jobq_queue_retry_from_step(jobq_queue *queue, const char *const *ids, size_t n,
                                   const char *step, unsigned flags, int *results)
{
    int64_t rc;

    if (!step)
        return jobq_queue_retry_dead_ids(queue, ids, n, flags, results);
    if (n != 1 || flags & JOBQ_RETRY_FRESH)
        return jobq__error_invalid("step", "step needs the id of one job, and excludes fresh");
    rc = jobq_queue_retry_dead_ids(queue, ids, n, JOBQ_RETRY_DRY_RUN | JOBQ_RETRY_FORCE, results);
    if (rc <= 0) /* an error, or no job would be retried */
        return rc;
    rc = jobq__steps_discard(queue->store, *ids, step, flags & JOBQ_RETRY_DRY_RUN);
    return rc < 0 ? rc
                  : jobq_queue_retry_dead_ids(queue, ids, n, flags | JOBQ_RETRY_FORCE, results);
}
