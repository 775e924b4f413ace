/* SPDX-License-Identifier: MIT
 *
 * Suppose that the job Album calls three Resize jobs. One Resize dies, Album dies too, and an
 * operator retries both. The record of the call shows whether Album will wait for that Resize
 * again:
 *
 *     the call                                                   Album waits again
 *     failed, and no other step followed                         yes
 *     failed, but Album caught the error and began another step  no, it gets the same error
 *     is unfinished, and a child's outcome is missing            yes
 *     is unfinished, but all outcomes have arrived               no, it uses those
 *     succeeded                                                  no
 *
 * `generation` increases whenever a retried parent waits for that batch again, so that it ignores
 * the outcomes from before the retry.
 */
#include "api/admin/retry_child.h"

#include "orchestration/flows/parent.h"
#include "orchestration/steps/undos.h"

/* The children's outcomes arrive together, in an attachment called the "report". A child that is
 * listed there as RUNNING has none: it was stopped with its parent, and a retry resumes it. */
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

/* Whether the parent's undos keep it from these children: it still has undos to run, or this call
 * was undone and will start new children. */
static bool is_ended_by_undos(const jobq__undos *undos, const jobq__stored_step *call)
{
    const jobq_slice undo = jobq__step_attachment_find(
        undos->items, undos->item_count, JOBQ__KEY_UNDO, call->name, call->occurrence);

    return undos->is_requested && (undos->pending > 0 || undo.p);
}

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
        /* See the table above. failed_in_fence is the number of the run in which the call failed,
         * and becomes 0 when the handler begins another step. */
        if (jobq__step_has_failed(&step.record))
            will_wait = step.record.failed_in_fence != 0;
        else if (step.record.state != JOBQ_STEP_DONE)
            will_wait = !has_all_child_outcomes(&stored, flow, generation);
    }
    jobq__batch_free(&memory);
    return rc < 0 ? rc : will_wait;
}
