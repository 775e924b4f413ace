/* SPDX-License-Identifier: MIT
 *
 * Validates an action on the jobs that a user has selected (see jobqueue/filter.h), and passes it
 * to retry.c, remove.c, erase.c, delete.c or move.c.
 */
#include <jobqueue/control.h>
#include <jobqueue/steps.h>
#include <string.h>

#include "api/admin/delete.h"
#include "api/admin/erase.h"
#include "api/admin/move.h"
#include "api/admin/remove.h"
#include "api/admin/retry.h"
#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"
#include "util/str.h"

/* ---- validation ------------------------------------------------------------------------------ */

static bool cancels_by_id(const jobq_action *action)
{
    return action->kind == JOBQ_ACTION_CANCEL && action->ids;
}

static const char *find_selection_error(const jobq_action *action, const jobq_filter *f)
{
    const bool has_filter = action->all || f->queue || f->reason || jobq__filter_tests_jobs(f);

    if (action->ids && action->id_count == 0)
        return "ids: the list is empty; omit it to select by a filter";
    if (cancels_by_id(action) && (f->state || action->dry_run))
        return "a cancellation by ids takes neither a state nor a dry run";
    if (action->ids)
        return has_filter ? "specify either ids or a filter, not both" : NULL;
    if (action->step)
        return "step needs the id of one job, and excludes fresh";
    if (has_filter || (f->state && strcmp(f->state, "any") != 0))
        return NULL;
    return "specify ids, a filter (queue, state, name, tag, arg, group, reason, age or search), or "
           "the option \"all\"";
}

/* Returns the states that the action needs, unless they are selected. */
static const char *find_state_error(const jobq_action *action, const jobq__selection *selection)
{
    const unsigned states = selection->states;

    if (action->kind == JOBQ_ACTION_MOVE)
        return states & (JOBQ__ONLY_RESERVED | JOBQ__ONLY_DONE)
                   ? "a move needs the state waiting, ready, delayed, blocked, retrying or dead"
                   : NULL;
    if (action->kind == JOBQ_ACTION_DELETE)
        return states == JOBQ__ONLY_RESERVED ? "a deletion needs another state than running" : NULL;
    if (action->kind == JOBQ_ACTION_CANCEL && action->hard)
        return states & JOBQ__ONLY_RESERVED ? NULL : "hard needs the state running or any";
    if (action->kind == JOBQ_ACTION_CANCEL)
        return states ? NULL : "only waiting and running jobs can be cancelled";
    if (states == JOBQ__ONLY_DELAYED)
        return action->fresh || action->step ? "fresh and step need the state dead" : NULL;
    return selection->filter.state && states != JOBQ__ONLY_DEAD
               ? "a retry needs the state dead, retrying or delayed"
               : NULL;
}

static unsigned default_states(const jobq_action *action)
{
    if (action->kind == JOBQ_ACTION_CANCEL)
        return JOBQ__ANY_WAITING | (action->ids ? JOBQ__ONLY_RESERVED : 0);
    if (action->kind == JOBQ_ACTION_MOVE)
        return JOBQ__ANY_WAITING | (action->ids ? JOBQ__ONLY_DEAD : 0);
    if (!action->ids || action->fresh || action->step)
        return JOBQ__ONLY_DEAD;
    return JOBQ__ONLY_DEAD |
           (action->kind == JOBQ_ACTION_RETRY ? JOBQ__ONLY_DELAYED : JOBQ__ONLY_DONE);
}

static int select_jobs(const jobq_filter *filter, const jobq_action *action, jobq__selection *out)
{
    const jobq_filter *f = &out->filter;
    const int rc = jobq__selection_parse(filter, default_states(action), out);
    const char *error;

    if (rc < 0)
        return rc;
    if (action->kind == JOBQ_ACTION_CANCEL)
        out->states &= JOBQ__ANY_WAITING | JOBQ__ONLY_RESERVED;
    if (action->kind == JOBQ_ACTION_RETRY && jobq__filter_selects_retries(f))
        out->states = JOBQ__ONLY_DELAYED; /* the others are due already */
    /* Cancelled jobs would otherwise outlast every pruning. */
    if (action->kind == JOBQ_ACTION_DELETE && !f->state && !f->reason && !f->key)
        out->reason = 0;
    if ((error = find_selection_error(action, f)) != NULL)
        return jobq__error_set(JOBQ_EINVAL, "%s", error);
    if ((error = find_state_error(action, out)) != NULL)
        return jobq__error_invalid("state", "%s, got %s", error, f->state ? f->state : "none");
    return action->kind == JOBQ_ACTION_MOVE ? jobq__move_check_target(action->to, f->queue) : 0;
}

/* ---- applying -------------------------------------------------------------------------------- */

/* A job may end at any moment, so an id that has nothing to cancel is no error. */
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

static int apply_to_ids(jobq_queue *queue, jobq_action *a, unsigned states)
{
    const unsigned flags = jobq__retry_flags(a);
    int64_t count;

    if (a->kind == JOBQ_ACTION_DELETE)
        count = jobq__delete_ids(queue, a, states & ~(unsigned)JOBQ__ONLY_RESERVED);
    else if (a->step)
        count = jobq_queue_retry_from_step(queue, a->ids, a->id_count, a->step, flags, a->results);
    else
        count = jobq__retry_ids(queue, a->ids, a->id_count, states, flags, a->results);
    a->affected = count < 0 ? 0 : count;
    return count < 0 ? (int)count : 0;
}

/* Fixes the set of jobs by the time of their push. */
static int set_until(jobq_queue *queue, const char *queue_name, jobq_action *action)
{
    /* Pushes that the store has deferred count as earlier ones. */
    int rc = jobq__deferred_apply(queue->store, jobq__slice_text(queue_name));

    rc = rc < 0 ? rc : jobq__store_now(queue->store, &action->until_ms);
    /* Jobs that the action causes, such as the callbacks of a flow, must get a later time. */
    jobq__fd_wait(/* only sleep */ -1, 1);
    return jobq__count_if_failed(queue, rc);
}

int jobq_queue_apply(jobq_queue *queue, const jobq_filter *filter, jobq_action *action)
{
    jobq__action_run run = {.queue = queue, .action = action, .started_ms = jobq__clock_mono_ms()};
    int rc = select_jobs(filter, action, &run.selection);

    action->affected = action->skipped = action->scan.scanned = 0;
    action->skip_reason[0] = action->conflict_id[0] = '\0';
    if (rc == 0 && cancels_by_id(action))
        return cancel_ids(queue, action);
    if (rc == 0 && action->ids)
        return action->kind == JOBQ_ACTION_MOVE ? jobq__move_ids(&run)
                                                : apply_to_ids(queue, action, run.selection.states);
    if (rc == 0 && action->until_ms == 0)
        rc = set_until(queue, run.selection.filter.queue, action);
    if (rc < 0)
        return rc;
    run.selection.until_ms = action->until_ms;
    run.is_erasure = jobq__action_is_erasure(action, &run.selection.filter);
    if (action->kind == JOBQ_ACTION_RETRY)
        rc = jobq__retry_matches(&run);
    else if (action->kind == JOBQ_ACTION_MOVE)
        rc = jobq__move_matches(&run);
    else
        rc = run.is_erasure ? jobq__erase_matches(&run) : jobq__remove_matches(&run);
    return rc < 0 ? rc : jobq__action_result(action);
}
