/* SPDX-License-Identifier: MIT
 *
 * Implements jobq_queue_apply: validates the request, decides which states it covers, and resolves
 * the ids of flows. A file for each action, such as cancel.c, then changes the jobs.
 */
#include <string.h>

#include "api/actions/action_run.h"
#include "api/actions/expectation.h"
#include "api/flows/flows.h"
#include "core/queue.h"
#include "core/string_set.h"
#include "orchestration/cancel.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"

static const struct {
    int (*apply)(jobq__action_run *run);
    /* What the action selects if the user names no state. With ids, that is every state in which it
     * can change a job. A dead job can be cancelled in order to run its undos. */
    unsigned states_by_filter, states_by_id;
} kinds[] = {
    [JOBQ_ACTION_CANCEL] = {jobq__cancel_selected, JOBQ__ANY_WAITING,
                            JOBQ__ANY_WAITING | JOBQ__ONLY_RESERVED | JOBQ__ONLY_DEAD},
    [JOBQ_ACTION_RETRY] = {jobq__retry_selected, JOBQ__ONLY_DEAD,
                           JOBQ__ONLY_DEAD | JOBQ__ONLY_DELAYED},
    [JOBQ_ACTION_DELETE] = {jobq__delete_selected, JOBQ__ONLY_DEAD, JOBQ_ANY_STATE},
    [JOBQ_ACTION_MOVE] = {jobq__move_selected, JOBQ__ANY_WAITING,
                          JOBQ__ANY_WAITING | JOBQ__ONLY_DEAD},
    [JOBQ_ACTION_RESCHEDULE] = {jobq__reschedule_selected, JOBQ__ANY_WAITING, JOBQ__ANY_WAITING},
};

static bool is_flow(const char *id)
{
    return id && jobq_id_is_flow(id, strlen(id));
}

/* ---- validation ------------------------------------------------------------------------------ */

/* Returns an error message unless the jobs are selected in exactly one way, by ids or by filter. */
static const char *find_selection_error(const jobq_action *action, const jobq_filter *filter)
{
    const bool has_filter =
        action->all || filter->queue || filter->reason || jobq__filter_tests_jobs(filter);

    if (action->ids && action->id_count == 0)
        return "ids: the list is empty; omit it to select by a filter";
    if (action->ids)
        return has_filter || action->after ? "specify either ids or a filter, not both" : NULL;
    if (has_filter || (filter->state && strcmp(filter->state, "any") != 0))
        return NULL;
    return "specify ids, a filter such as queue or name, or the option \"all\"";
}

static int check_options(const jobq_action *action, const jobq_filter *filter)
{
    const bool is_one_job = action->ids && action->id_count == 1 && !is_flow(action->ids[0]);

    if (jobq__expectation_check(action, is_one_job) < 0)
        return JOBQ_EINVAL;
    if (action->step && (!is_one_job || action->fresh))
        return jobq__error_invalid("step", "step needs the id of one job, and excludes fresh");
    /* The steps before `step` would keep the results of the old arguments. */
    if (action->edit && (!is_one_job || action->step))
        return jobq__error_set(JOBQ_EINVAL, "an edit needs the id of one job, and excludes step");
    if (action->kind != JOBQ_ACTION_MOVE)
        return 0;

    if (!action->to)
        return jobq__error_invalid("to", "a move needs the option \"to\", the target queue");
    if (filter->queue && strcmp(filter->queue, action->to) == 0)
        return jobq__error_invalid("to", "to must differ from queue, got \"%.200s\" for both",
                                   action->to);
    return jobq__check_queue(action->to, strlen(action->to));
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
    case JOBQ_ACTION_RESCHEDULE:
        return states & ~(unsigned)JOBQ__ANY_WAITING ? "only waiting jobs can be rescheduled"
                                                     : NULL;
    case JOBQ_ACTION_DELETE:
        if (states == JOBQ__ONLY_RESERVED)
            return "running jobs must be cancelled first; a deletion needs another state";
        return NULL;
    case JOBQ_ACTION_CANCEL:
        if (action->hard && !(states & JOBQ__ONLY_RESERVED))
            return "with a filter, hard needs the state running or any";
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

static unsigned default_states(const jobq_action *action)
{
    if (action->edit) /* its own check names the remedy for each state */
        return JOBQ_ANY_STATE;
    if (action->fresh || action->step)
        return JOBQ__ONLY_DEAD;
    return action->ids ? kinds[action->kind].states_by_id : kinds[action->kind].states_by_filter;
}

static void adjust_selection(const jobq_action *action, jobq__selection *selection)
{
    const jobq_filter *filter = &selection->filter;

    /* A job that has ended needs no cancellation, and one that is due needs no retry. */
    if (action->kind == JOBQ_ACTION_CANCEL)
        selection->states &= action->ids ? kinds[JOBQ_ACTION_CANCEL].states_by_id
                                         : JOBQ__ANY_WAITING | JOBQ__ONLY_RESERVED;
    if (action->kind == JOBQ_ACTION_RETRY && jobq__filter_selects_retries(filter))
        selection->states = JOBQ__ONLY_DELAYED;

    /* A deletion includes cancelled jobs by default, which would otherwise never be pruned. */
    if (action->kind == JOBQ_ACTION_DELETE && !filter->state && !filter->reason && !filter->key)
        selection->reason = 0; /* any reason */
}

static int build_selection(const jobq_filter *filter, const jobq_action *action,
                           jobq__selection *out)
{
    int rc = action->kind == JOBQ_ACTION_RESCHEDULE ? jobq__reschedule_check(action) : 0;
    const char *error;

    rc = rc < 0 ? rc : jobq__selection_parse(filter, default_states(action), out);
    if (rc < 0)
        return rc;
    /* A job can receive its signal and continue between the test and the change. */
    if (out->filter.signal)
        return jobq__error_invalid("signal", "the filter signal only lists jobs; to change the "
                                             "listed jobs, pass their ids");
    adjust_selection(action, out);

    error = find_selection_error(action, &out->filter);
    if (error)
        return jobq__error_set(JOBQ_EINVAL, "%s", error);
    error = find_state_error(action, out);
    if (error)
        return jobq__error_invalid("state", "%s, got %s", error,
                                   out->filter.state ? out->filter.state : "none");
    return check_options(action, &out->filter);
}

/* ---- by id ----------------------------------------------------------------------------------- */

/* The ids are distinct, sorted and NUL-terminated. `context` is the run. */
static int apply_to_jobs(void *context, const jobq_slice *ids, size_t count)
{
    jobq__action_run *run = context;
    int rc;

    if (count == 0)
        return 0;
    run->targets = jobq__zalloc(count * sizeof(*run->targets));
    if (!run->targets)
        return jobq__error_nomem();
    run->target_count = count;
    for (size_t i = 0; i < count; i++)
        run->targets[i].id = ids[i].p;

    rc = kinds[run->action->kind].apply(run);
    for (size_t i = 0; i < count && rc == 0 && !run->targets_are_members; i++)
        if (!run->targets[i].is_reported)
            jobq__action_skip(run, (jobq_action_job){.id = ids[i].p}, JOBQ_SKIP_WRONG_STATE,
                              "its state has just changed");
    jobq__free(run->targets);
    run->targets = NULL;
    return rc;
}

static jobq_action_job describe_flow(const jobq_flow_status *flow)
{
    return (jobq_action_job){.id = flow->id,
                             .name = flow->name,
                             .queue = flow->queue,
                             .state = jobq_flow_state_name(flow->state)};
}

static int cancel_flow(jobq__action_run *run, const jobq_flow_status *flow)
{
    int rc = flow->finished_at_ms ? JOBQ_ENOTFOUND : JOBQ__CANCELLED;

    if (!run->action->dry_run)
        rc = jobq__flow_cancel(run->queue, flow, run->action->hard);
    if (rc == JOBQ_ENOTFOUND)
        jobq__action_skip(run, describe_flow(flow), JOBQ_SKIP_WRONG_STATE,
                          "it has already finished");
    else if (rc == JOBQ__CANCEL_PENDING)
        jobq__action_report(run, describe_flow(flow), JOBQ_JOB_REQUESTED,
                            "cancellation requested, its last members have yet to end");
    else if (rc == JOBQ__CANCELLED)
        jobq__action_report(run, describe_flow(flow), JOBQ_JOB_CHANGED, NULL);
    else
        return rc;
    return 0;
}

static int apply_to_dead_members(jobq__action_run *run, const jobq_flow_status *flow)
{
    const unsigned states = run->selection.states;
    const bool includes_cancelled = run->action->kind == JOBQ_ACTION_DELETE;
    int rc;

    if (!(states & JOBQ__ONLY_DEAD))
        return 0;
    run->selection.states = JOBQ__ONLY_DEAD;
    run->targets_are_members = true;
    rc = jobq__flow_each_dead(run->queue->store, jobq__slice_text(flow->queue),
                              jobq__slice_text(flow->id), includes_cancelled, apply_to_jobs, run);
    run->selection.states = states;
    run->targets_are_members = false;
    if (rc == 0 && !run->action->dry_run)
        rc = jobq__flow_catch_up(run->queue->store, flow);
    return rc;
}

/* The id of a flow stands for its dead jobs. A deletion also removes the flow if it has finished.
 * The flow itself is reported only if none of its jobs is. */
static int retry_or_delete_flow(jobq__action_run *run, const jobq_flow_status *flow)
{
    const jobq_action *action = run->action;
    const int64_t affected_before = action->affected, skipped_before = action->skipped;
    /* Workers need the placeholder of an unreadable flow in order to skip its members. */
    const bool deletes_flow = (run->selection.states & JOBQ__ONLY_DONE) &&
                              flow->finished_at_ms > 0 && flow->kind != JOBQ_FLOW_UNKNOWN;
    int rc = apply_to_dead_members(run, flow);

    if (rc < 0 || action->skipped > skipped_before)
        return rc;
    if (deletes_flow && !action->dry_run)
        rc = jobq__count_if_failed(run->queue, jobq__flow_delete(run->queue->store, flow));
    if (rc < 0 || action->affected > affected_before)
        return rc;

    if (deletes_flow)
        jobq__action_report(run, describe_flow(flow), JOBQ_JOB_CHANGED, NULL);
    else
        jobq__action_skip(run, describe_flow(flow), JOBQ_SKIP_WRONG_STATE,
                          flow->finished_at_ms ? "it has no failed jobs"
                                               : "it has no failed jobs, and has not finished");
    return 0;
}

static int apply_to_flow(jobq__action_run *run, jobq_slice id)
{
    jobq_flow_status flow = {0};
    const int rc = jobq__flow_find(run->queue, id, &flow);

    if (rc == JOBQ_ENOTFOUND) {
        jobq__action_skip(run, (jobq_action_job){.id = id.p}, JOBQ_SKIP_NOT_FOUND,
                          "it does not exist");
        return 0;
    }
    if (rc < 0)
        return rc;
    if (run->action->kind == JOBQ_ACTION_MOVE) {
        jobq__action_skip(run, describe_flow(&flow), JOBQ_SKIP_REFUSED,
                          "it expects its members in their queues");
        return 0;
    }
    if (run->action->kind == JOBQ_ACTION_RESCHEDULE) {
        jobq__action_skip(run, describe_flow(&flow), JOBQ_SKIP_REFUSED,
                          "give the ids of its jobs instead");
        return 0;
    }
    return run->action->kind == JOBQ_ACTION_CANCEL ? cancel_flow(run, &flow)
                                                   : retry_or_delete_flow(run, &flow);
}

static int apply_to_ids(jobq__action_run *run)
{
    const jobq_action *action = run->action;
    jobq__string_set jobs = {0}, flows = {0};
    int rc = 0;

    for (size_t i = 0; i < action->id_count && rc == 0; i++)
        rc = jobq__string_set_add(is_flow(action->ids[i]) ? &flows : &jobs,
                                  jobq__slice_text(action->ids[i] ? action->ids[i] : ""));
    jobq__string_set_sort(&jobs);
    jobq__string_set_sort(&flows);
    rc = rc < 0 ? rc : apply_to_jobs(run, jobs.items, jobs.count);
    for (size_t i = 0; i < flows.count && rc == 0; i++)
        rc = apply_to_flow(run, flows.items[i]);
    jobq__string_set_free(&jobs);
    jobq__string_set_free(&flows);
    return rc;
}

/* ---- by filter ------------------------------------------------------------------------------- */

static int apply_to_matches(jobq__action_run *run)
{
    jobq_action *action = run->action;

    /* The cutoff lets the action end even while more jobs are pushed. */
    if (action->until_ms == 0) {
        const int rc = jobq__store_now(run->queue->store, &action->until_ms);

        if (rc < 0)
            return jobq__count_if_failed(run->queue, rc);
        /* The jobs that the action causes, such as a batch's callbacks, must come after it. */
        jobq__fd_wait(/* only sleep */ -1, 1);
    }
    run->selection.until_ms = action->until_ms;
    run->selection.includes = action->includes;
    run->selection.includes_data = action->includes_data;
    return kinds[action->kind].apply(run);
}

int jobq__action_continue(jobq_queue *queue, const jobq_filter *filter, jobq_action *action)
{
    jobq__action_run run = {.queue = queue, .action = action, .started_ms = jobq__clock_mono_ms()};
    int rc = build_selection(filter, action, &run.selection);

    /* A push in an application's transaction may be committed, but not yet stored as a job. */
    if (rc == 0 && action->until_ms == 0 && (run.selection.states & JOBQ__ANY_WAITING))
        rc = jobq__count_if_failed(
            queue,
            jobq__deferred_apply(queue->store, jobq__slice_text(run.selection.filter.queue)));
    if (rc < 0)
        return rc;
    return action->ids ? apply_to_ids(&run) : apply_to_matches(&run);
}

int jobq_queue_apply(jobq_queue *queue, const jobq_filter *filter, jobq_action *action)
{
    int rc;

    action->affected = action->skipped = action->scan.scanned = 0;
    action->children = action->skipped_children = 0;
    action->skip_reason[0] = '\0';
    rc = jobq__action_continue(queue, filter, action);
    return rc < 0 ? rc : jobq__action_result(action);
}
