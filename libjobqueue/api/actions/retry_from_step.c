/* SPDX-License-Identifier: MIT
 *
 * Discards steps for a retry. If a job has run the steps "reserve", "charge" and "ship",
 * --step=charge makes the last two run again, and --fresh all three.
 *
 * How far the job's undos got, such as a refund for "charge", decides which retries are allowed:
 *
 *     the undos                                       --step   --fresh
 *     were never requested                            yes      yes
 *     are unfinished, as when the refund has failed   no       no
 *     have run, so "reserve" is no longer in effect   no       yes
 */
#include "api/actions/retry_from_step.h"

#include <jobqueue/filter.h>
#include <jobqueue/inspect.h>
#include <string.h>

#include "core/queue.h"
#include "orchestration/steps/deliver_signal.h"
#include "orchestration/steps/discard.h"
#include "util/error.h"
#include "util/str.h"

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
        if (!jobq__stored_step_read(stored->items[i], JOBQ__KEY_STEP, &step))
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
    jobq_attachments request = {.queue = job->queue, .id = job->id, .out = memory};
    int rc = 0;

    for (size_t done = 0; rc == 0 && done < writes.count; done += JOBQ_ATTACHMENT_MAX_WRITES) {
        const size_t left = writes.count - done;

        request.writes = writes.items + done;
        request.write_count = left < JOBQ_ATTACHMENT_MAX_WRITES ? left : JOBQ_ATTACHMENT_MAX_WRITES;
        rc = jobq__store_attachments(store, &request);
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

    /* `undos` also points to all attachments. `fence` is the number of the job's last run. */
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

int jobq__steps_discard(jobq__store *store, const char *id, int64_t fence, const char *step,
                        bool dry_run)
{
    jobq_batch batch = {0};
    jobq_attachments stored;
    int rc = jobq__read_job_with_attachments(store, id, &batch, &stored);

    if (rc >= 0 && batch.first->fence == fence)
        rc = discard_steps(store, batch.first, &stored, step, dry_run, &batch);
    jobq__batch_free(&batch);
    return rc;
}
