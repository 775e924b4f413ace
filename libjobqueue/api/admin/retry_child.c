/* SPDX-License-Identifier: MIT
 *
 * Lets "jobqueue retry" refuse a child job whose parent no longer needs its result.
 *
 * A parent starts a batch of children and waits for them in a "call", which is a kind of step. A
 * step is a named part of a handler whose outcome is stored, so that a later run replays the
 * outcome instead of repeating the work. The stored call therefore shows whether the parent's next
 * run will wait again.
 *
 * A step may have an "undo", a function that compensates it, as in a saga. Steps and undos are
 * recorded in the job's "attachments", the key-value pairs that are stored with it.
 *
 * Below, `flow` is the id of the batch, and `generation` counts how often the parent has reopened
 * it.
 */
#include "api/admin/retry_child.h"

#include "orchestration/flows/parent.h"
#include "orchestration/steps/undos.h"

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
        const bool is_this_call = jobq__stored_step_read(stored.items[i], JOBQ__KEY_STEP, &step) &&
                                  step.record.flow_id &&
                                  jobq__slice_equal(flow, jobq__slice_text(step.record.flow_id));

        if (!is_this_call || is_ended_by_undos(&undos, &step))
            continue;
        /* A failed call runs again, unless the handler has gone on to other steps. An unfinished
         * call keeps waiting, unless its outcomes have arrived. */
        if (jobq__step_has_failed(&step.record))
            will_wait = step.record.failed_in_fence != 0; /* cleared when the handler goes on */
        else if (step.record.state != JOBQ_STEP_DONE)
            will_wait = !has_all_child_outcomes(&stored, flow, generation);
    }
    jobq__batch_free(&memory);
    return rc < 0 ? rc : will_wait;
}
