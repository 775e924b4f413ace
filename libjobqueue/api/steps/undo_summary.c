/* SPDX-License-Identifier: MIT
 *
 * For a job whose steps "reserve" and "charge" both have an undo, list->undos changes as follows:
 *
 *                                        is_requested  pending  done  undo state
 *     no step has begun                  no            0        0     NONE
 *     both steps have run                no            2        0     PENDING
 *     the job gives up or is cancelled   yes           2        0     UNDOING
 *     it is dead, with both undone       yes           0        2     UNDONE
 *     or: it is dead, with one undone    yes           1        1     FAILED
 */
#include "api/steps/undo_summary.h"

#include <stdlib.h>

#include "util/error.h"

static jobq_undo_state undo_state_of_dead_job(const jobq__undos *undos)
{
    if (undos->has_unfinished_undo)
        return JOBQ_UNDO_STATE_FAILED;
    if (undos->pending > 0)
        return undos->is_requested ? JOBQ_UNDO_STATE_FAILED : JOBQ_UNDO_STATE_PENDING;
    return undos->is_requested && undos->done > 0 ? JOBQ_UNDO_STATE_UNDONE : JOBQ_UNDO_STATE_NONE;
}

/* Returns the number of the last run before an operator retried the job, or 0. Such a retry resets
 * `deliveries` but not `fence`. A job in run 7 with 2 deliveries was thus retried after run 5. */
static int64_t last_run_before_retry(const jobq_record *job)
{
    return job->fence - job->counters.deliveries;
}

static jobq_undo_state undo_state_of(const jobq__step_list *list)
{
    const jobq_record *job = list->batch.first;
    const jobq__undos *undos = &list->undos;

    if (job->state == JOBQ_DONE)
        return JOBQ_UNDO_STATE_NONE;
    if (job->state == JOBQ_DEAD)
        return undo_state_of_dead_job(undos);
    if (!undos->is_requested)
        return undos->pending > 0 ? JOBQ_UNDO_STATE_PENDING : JOBQ_UNDO_STATE_NONE;
    if (jobq__undo_request_applies(undos, last_run_before_retry(job)))
        return JOBQ_UNDO_STATE_UNDOING;
    /* The job was undone completely and then retried. The old request no longer applies. */
    return JOBQ_UNDO_STATE_NONE;
}

static int compare_newest_first(const void *left, const void *right)
{
    const jobq__stored_step *a = left, *b = right;

    return (a->record.position < b->record.position) - (a->record.position > b->record.position);
}

/* Sets the number of pending undos and the titles of the newest ones. It reads the undos' own
 * records instead of the listed steps, because an undo stays pending when a retry discards its
 * step. */
static int add_pending_undos(jobq_step_summary *summary, jobq__step_list *list)
{
    const jobq__undos *undos = &list->undos;
    /* The extra element lets the loop decode a record before it knows whether to keep it. */
    jobq__stored_step *pending =
        jobq_batch_alloc(&list->batch, (undos->pending + 1) * sizeof(*pending));
    size_t count = 0;

    if (!pending)
        return jobq__error_nomem();
    for (size_t i = 0; i < undos->item_count; i++)
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_UNDO, &pending[count]) &&
            jobq__undo_is_pending(undos, &pending[count].record))
            count++;
    qsort(pending, count, sizeof(*pending), compare_newest_first);
    for (size_t i = 0; i < count && i < JOBQ_MAX_PENDING_TITLES; i++) {
        summary->pending_titles[i] =
            jobq__step_list_title(list, pending[i].name, pending[i].occurrence);
        if (!summary->pending_titles[i])
            return jobq__error_nomem();
    }
    summary->pending_undos = undos->pending;
    return 0;
}

/* Marks the steps from which a dead job can be retried, going backwards from the last one.
 *
 * A retry from a step discards all later steps, and the step itself if it has succeeded. A step
 * that has both child jobs and an undo must not be discarded, because it would push the children a
 * second time. If the steps are A, B and C, and B is such a step, a retry is offered:
 *
 *     from C                                always
 *     from B                                unless B has succeeded
 *     from A, or the beginning ("fresh")    never */
static void add_allowed_retries(jobq_step_summary *summary, const jobq__step_list *list)
{
    for (size_t i = summary->count; i-- > 0;) {
        const jobq_step_info *info = &summary->steps[i].info;
        const bool has_children = info->flow_id != NULL;

        if (has_children && jobq__step_list_has_record(list, JOBQ__KEY_UNDO, info)) {
            summary->steps[i].can_retry_from = info->step.state != JOBQ_STEP_DONE;
            return;
        }
        summary->steps[i].can_retry_from = info->kind != JOBQ_STEP_KIND_SIGNAL; /* not a step */
    }
    summary->can_retry_fresh = true;
}

int jobq__step_summary_add_undos(jobq_step_summary *summary, jobq__step_list *list)
{
    const jobq_record *job = list->batch.first;

    summary->undo_state = undo_state_of(list);
    if (summary->undo_state != JOBQ_UNDO_STATE_NONE) {
        const int rc = add_pending_undos(summary, list);

        if (rc < 0)
            return rc;
    }
    /* There is no choice of step once a rollback has begun: a retry continues a failed rollback,
     * and repeats the undone steps after a complete one. */
    if (job->state == JOBQ_DEAD && (summary->undo_state == JOBQ_UNDO_STATE_NONE ||
                                    summary->undo_state == JOBQ_UNDO_STATE_PENDING))
        add_allowed_retries(summary, list);
    return 0;
}
