/* SPDX-License-Identifier: MIT
 *
 * Implements jobq_queue_apply, which retries, cancels, deletes or moves jobs for an operator. The
 * jobs are selected either by a list of ids or by a filter (jobqueue/filter.h).
 *
 * This file decides which job states the action covers, and rejects options that contradict each
 * other. The jobs are then changed by retry.c, remove.c, delete.c or move.c.
 *
 * Sets of states are bit masks. RESERVED is the state that users call "running", a DEAD job has
 * failed for good or was cancelled, and ANY_WAITING is ready, delayed or blocked (held back by a
 * limit or pause). Three options of an action restrict the states:
 *
 * - `hard`: a cancellation interrupts a running job, instead of asking it to stop.
 * - `fresh`: a retry discards the job's steps, the stored results of parts of its handler.
 * - `step`: a retry runs the job again from the step with this name.
 */
#include <jobqueue/control.h>
#include <jobqueue/steps.h>
#include <string.h>

#include "api/admin/delete.h"
#include "api/admin/move.h"
#include "api/admin/remove.h"
#include "api/admin/retry.h"
#include "api/admin/retry_filter.h"
#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"
#include "util/str.h"

/* ---- validation ------------------------------------------------------------------------------ */

static bool names_specific_state(const jobq_filter *filter)
{
    return filter->state && strcmp(filter->state, "any") != 0;
}

/* Returns an error message unless the jobs are selected in exactly one way, by ids or by filter. */
static const char *find_selection_error(const jobq_action *action, const jobq_filter *filter)
{
    const bool has_filter =
        action->all || filter->queue || filter->reason || jobq__filter_tests_jobs(filter);

    if (action->ids) {
        if (action->id_count == 0)
            return "ids: the list is empty; omit it to select by a filter";
        if (action->kind == JOBQ_ACTION_CANCEL && (filter->state || action->dry_run))
            return "a cancellation by ids takes neither a state nor a dry run";
        return has_filter ? "specify either ids or a filter, not both" : NULL;
    }

    if (action->step) /* with ids, jobq_queue_retry_from_step checks the rest of this rule */
        return "step needs the id of one job, and excludes fresh";
    if (has_filter || names_specific_state(filter))
        return NULL;
    return "specify ids, a filter (queue, state, name, tag, arg, group, reason, age or search), or "
           "the option \"all\"";
}

/* Returns an error message if the action cannot apply to the selected states, otherwise NULL. */
static const char *find_state_error(const jobq_action *action, const jobq__selection *selection)
{
    const unsigned states = selection->states;

    switch (action->kind) {
    case JOBQ_ACTION_MOVE:
        if (states & (JOBQ__ONLY_RESERVED | JOBQ__ONLY_DONE))
            return "a move needs the state waiting, ready, delayed, blocked, retrying or dead";
        return NULL;
    case JOBQ_ACTION_DELETE:
        if (states == JOBQ__ONLY_RESERVED)
            return "a deletion needs another state than running";
        return NULL;
    case JOBQ_ACTION_CANCEL:
        if (action->hard && !(states & JOBQ__ONLY_RESERVED))
            return "hard needs the state running or any";
        if (states == 0)
            return "only waiting and running jobs can be cancelled";
        return NULL;
    default: /* JOBQ_ACTION_RETRY */
        if (states == JOBQ__ONLY_DELAYED && (action->fresh || action->step))
            return "fresh and step need the state dead";
        if (selection->filter.state && states != JOBQ__ONLY_DEAD && states != JOBQ__ONLY_DELAYED)
            return "a retry needs the state dead, retrying or delayed";
        return NULL;
    }
}

/* Returns the bit mask of the states that the action covers if the user names none. It covers more
 * states with ids than with a filter, because the user has then chosen each job. */
static unsigned default_states(const jobq_action *action)
{
    if (action->kind == JOBQ_ACTION_CANCEL)
        return JOBQ__ANY_WAITING | (action->ids ? JOBQ__ONLY_RESERVED : 0);
    if (action->kind == JOBQ_ACTION_MOVE)
        return JOBQ__ANY_WAITING | (action->ids ? JOBQ__ONLY_DEAD : 0);

    /* Retries and deletions are mainly for dead jobs. By id, a retry can also run a delayed job at
     * once, and a deletion can also remove a done job. */
    if (!action->ids || action->fresh || action->step)
        return JOBQ__ONLY_DEAD;
    if (action->kind == JOBQ_ACTION_RETRY)
        return JOBQ__ONLY_DEAD | JOBQ__ONLY_DELAYED;
    return JOBQ__ONLY_DEAD | JOBQ__ONLY_DONE;
}

/* An action normally selects the jobs that a listing would show. These are the exceptions. */
static void adjust_selection(const jobq_action *action, jobq__selection *selection)
{
    const jobq_filter *filter = &selection->filter;

    /* A job that has ended cannot be cancelled, even with the state "any". */
    if (action->kind == JOBQ_ACTION_CANCEL)
        selection->states &= JOBQ__ANY_WAITING | JOBQ__ONLY_RESERVED;

    /* A retry of "retrying" jobs ends their delay, so it skips those that are already due. */
    if (action->kind == JOBQ_ACTION_RETRY && jobq__filter_selects_retries(filter))
        selection->states = JOBQ__ONLY_DELAYED;

    /* A selection of dead jobs normally leaves out the cancelled ones, which would then never be
     * pruned. A deletion includes them, unless the user names a state, a reason of death or a
     * particular error (`key`). */
    if (action->kind == JOBQ_ACTION_DELETE && !filter->state && !filter->reason && !filter->key)
        selection->reason = 0; /* any reason */
}

/* Converts the user's filter to a selection (its parsed form), and checks it against the action. */
static int build_selection(const jobq_filter *filter, const jobq_action *action,
                           jobq__selection *out)
{
    const int rc = jobq__selection_parse(filter, default_states(action), out);
    const char *error;

    if (rc < 0)
        return rc;
    adjust_selection(action, out);

    error = find_selection_error(action, &out->filter);
    if (error)
        return jobq__error_set(JOBQ_EINVAL, "%s", error);

    error = find_state_error(action, out);
    if (error)
        return jobq__error_invalid("state", "%s, got %s", error,
                                   out->filter.state ? out->filter.state : "none");

    if (action->kind == JOBQ_ACTION_MOVE)
        return jobq__move_check_target(action->to, out->filter.queue);
    return 0;
}

/* ---- applying -------------------------------------------------------------------------------- */

/* Cancels each listed job. A job may end at any moment, so an id that is not found is no error. */
static int cancel_ids(jobq_queue *queue, jobq_action *action)
{
    for (size_t i = 0; i < action->id_count; i++) {
        const char *id = action->ids[i];
        const int rc = jobq_queue_cancel(queue, id, strlen(id), action->hard);

        if (rc >= 0)
            action->affected++;
        else if (rc != JOBQ_ENOTFOUND)
            return rc;
    }
    jobq__error_clear();
    return 0;
}

static int retry_or_delete_ids(jobq_queue *queue, jobq_action *action, unsigned states)
{
    const unsigned flags = jobq__retry_flags(action);
    const unsigned deletable_states = states & ~(unsigned)JOBQ__ONLY_RESERVED;
    int64_t count;

    if (action->kind == JOBQ_ACTION_DELETE)
        count = jobq__delete_ids(queue, action, deletable_states);
    else if (action->step)
        count = jobq_queue_retry_from_step(queue, action->ids, action->id_count, action->step,
                                           flags, action->results);
    else
        count =
            jobq__retry_ids(queue, action->ids, action->id_count, states, flags, action->results);
    if (count < 0) {
        action->affected = 0;
        return (int)count;
    }
    action->affected = count;
    return 0;
}

static int apply_to_ids(jobq__action_run *run)
{
    if (run->action->kind == JOBQ_ACTION_CANCEL)
        return cancel_ids(run->queue, run->action);
    if (run->action->kind == JOBQ_ACTION_MOVE)
        return jobq__move_ids(run);
    return retry_or_delete_ids(run->queue, run->action, run->selection.states);
}

/* Limits the action to the jobs pushed until now, so that it ends even while more are pushed. */
static int set_cutoff_time(jobq_queue *queue, const char *queue_name, jobq_action *action)
{
    /* Jobs that applications have pushed in their own database transactions are enqueued with a
     * delay. Enqueue them now, so that they come before the cutoff. */
    int rc = jobq__deferred_apply(queue->store, jobq__slice_text(queue_name));

    if (rc >= 0)
        rc = jobq__store_now(queue->store, &action->until_ms);

    /* Sleep for 1 ms, so that the jobs that the action causes, such as the callbacks of a cancelled
     * batch, come after the cutoff. */
    jobq__fd_wait(/* no descriptor */ -1, 1);
    return jobq__count_if_failed(queue, rc);
}

static int apply_to_matches(jobq__action_run *run)
{
    jobq_action *action = run->action;
    int rc;

    /* An action with a time limit can take several calls, which all use the first one's cutoff. */
    if (action->until_ms == 0) {
        rc = set_cutoff_time(run->queue, run->selection.filter.queue, action);
        if (rc < 0)
            return rc;
    }
    run->selection.until_ms = action->until_ms;

    if (action->kind == JOBQ_ACTION_RETRY)
        rc = jobq__retry_matches(run);
    else if (action->kind == JOBQ_ACTION_MOVE)
        rc = jobq__move_matches(run);
    else /* a cancellation or an ordinary deletion */
        rc = jobq__remove_matches(run);
    return rc < 0 ? rc : jobq__action_result(action);
}

int jobq_queue_apply(jobq_queue *queue, const jobq_filter *filter, jobq_action *action)
{
    jobq__action_run run = {.queue = queue, .action = action, .started_ms = jobq__clock_mono_ms()};
    const int rc = build_selection(filter, action, &run.selection);

    action->affected = action->skipped = action->scan.scanned = 0;
    action->skip_reason[0] = action->conflict_id[0] = '\0';
    if (rc < 0)
        return rc;
    return action->ids ? apply_to_ids(&run) : apply_to_matches(&run);
}
