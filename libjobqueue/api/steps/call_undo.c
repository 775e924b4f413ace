/* SPDX-License-Identifier: MIT
 *
 * Suppose that a call books three hotels, with one child each, and the parent is cancelled:
 *
 *     child        stage 1: jobq__call_stop                stage 2: jobq__call_start_undo
 *     A, done                                              the call's undo cancels A's booking
 *     B, dead      runs the undos of its own steps
 *     C, running   is cancelled, and then treated like B
 *
 * Stage 1 can take several runs of the parent, which is suspended in between.
 */
#include "api/steps/call_undo.h"

#include <string.h>

#include "api/steps/function.h"
#include "orchestration/flows/format.h"
#include "orchestration/steps/request_undo.h"

/* What jobq__call_stop has found out about the children. */
typedef struct {
    bool has_active_child;      /* the parent must wait */
    const char *failed_undo_id; /* a child whose undo has failed, or NULL */
} stop_status;

/* Returns 1 if the flow exists, 0 or an error code. */
static int inspect_flow(const jobq__call *call, jobq__store *store, bool *has_active_child_out)
{
    jobq__flow_summary summary;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, call->job->queue);
    rc = jobq__flow_summary_get(&txn, call->children.flow, &summary) ? 1 : txn.error;
    *has_active_child_out = rc > 0 && jobq__flow_has_active_members(&summary);
    jobq__txn_free(&txn);
    return rc;
}

/* Makes a dead child run its undos, and updates `status`. Returns a negative value on error.
 *
 * If the child's undo failed at 10:00 and an operator retried the parent at 10:05, the undo gets
 * another try. If it fails again at 10:06, it is reported in `status`. */
static int undo_child(const jobq_job *parent, jobq__store *store, const jobq_record *child,
                      const char *id, stop_status *status)
{
    const bool parent_was_retried = jobq__job_retry_fence(parent) > 0;
    const int64_t retried_at_ms = parent->deadline_base_ms; /* a manual retry resets this time */
    const bool gets_another_try = parent_was_retried && child->died_at_ms <= retried_at_ms;
    int rc;

    if (child->state != JOBQ_DEAD) {
        status->has_active_child |= child->state != JOBQ_DONE;
        return 0;
    }
    if (child->reason == JOBQ__REASON_UNDO_FAILED && !gets_another_try) {
        status->failed_undo_id = id;
        return 0;
    }
    rc = jobq__undo_dead_child(store, child);
    status->has_active_child |= rc > 0; /* the child will run again, for its undos */
    return rc;
}

/* Cancels the children that are waiting or running. Once there are none, it undoes the dead ones.
 * Returns a negative value on error. */
static int cancel_or_undo_children(jobq__call *call, jobq__store *store, stop_status *status)
{
    int rc = inspect_flow(call, store, &status->has_active_child);

    if (status->has_active_child) {
        rc = jobq__children_cancel(store, &call->children);
        if (rc == 0)
            rc = inspect_flow(call, store, &status->has_active_child);
    }
    if (status->has_active_child) /* a running child takes time to stop */
        return rc;

    for (size_t i = 0; rc >= 0 && i < call->children.count; i++) {
        const jobq_step *child = &call->children.outcomes[i];
        jobq_batch found = {0};

        if (child->state == JOBQ_STEP_DONE)
            continue;
        /* A NULL queue searches all queues. */
        rc = jobq__store_find(store, jobq__slice(NULL, 0), jobq__slice_text(child->child_id),
                              &found);
        if (rc == 0 && found.first)
            rc = undo_child(call->job, store, found.first, child->child_id, status);
        rc = rc == JOBQ_ENOTFOUND ? 0 : rc;
        jobq__batch_free(&found);
    }
    return rc;
}

static int stop_children(jobq__call *call, stop_status *status)
{
    jobq__job_store_access access = {0};
    int rc = jobq__job_acquire_store(call->job, &access);

    if (rc < 0)
        return rc;
    rc = cancel_or_undo_children(call, access.store, status);
    return jobq__job_release_store(call->job, &access, /* for_done */ false, rc);
}

/* Suspends the job while its children stop: for `wait_ms`, or until the report arrives.
 *
 * While dead children run their undos, the report may exist already. Awaiting it would wake the job
 * at once, so the job then awaits a key that is never written. */
static int await_children(const jobq__call *call, int64_t wait_ms)
{
    jobq__step_key key;
    jobq__step_write write = {.awaited = jobq__call_key(call, JOBQ__KEY_REPORT, &key)};
    jobq_step unused;
    int rc;

    if (jobq__steps_get(call->job, write.awaited).p)
        write.awaited = jobq__slice_text(JOBQ__NEVER_WRITTEN_KEY);
    rc = jobq__steps_write(call->job, call->step, &write);
    if (rc != 0)
        return rc;
    jobq__steps_set_event(call->job, JOBQ__STEP_EVENT_WAIT,
                          "waiting for the cancelled child jobs of step \"%s\"", call->step->name);
    jobq__steps_suspend(call->job, jobq__steps_now(call->job) + wait_ms, &unused);
    return 0;
}

int jobq__call_stop(jobq_job *job, const jobq__stored_step *stored, int64_t wait_ms,
                    const char **failed_id_out)
{
    jobq__begun_step step = {.name = stored->name, .record = stored->record};
    jobq__call call = {.job = job, .step = &step, .children = {.parent = job}};
    stop_status status = {0};
    int rc = jobq__call_load_without_handler(&call);

    if (rc < 0)
        return rc;
    rc = stop_children(&call, &status);
    if (rc < 0)
        return rc;
    jobq__error_clear();
    *failed_id_out = status.has_active_child ? NULL : status.failed_undo_id;
    return status.has_active_child ? await_children(&call, wait_ms) : 0;
}

/* Returns 1, 0 or an error code. */
static int check_flow_exists(jobq__call *call, jobq__store *store)
{
    bool unused;

    return inspect_flow(call, store, &unused);
}

/* Refreshes the outcomes, because children may have succeeded since the record was stored. They
 * come from the flow, or from its report if the flow has been deleted. */
static int read_last_outcomes(jobq__call *call)
{
    jobq__step_key key;
    const jobq_slice report =
        jobq__steps_get(call->job, jobq__call_key(call, JOBQ__KEY_REPORT, &key));
    const int flow_exists = jobq__call_with_store(call, check_flow_exists);

    if (flow_exists < 0)
        return flow_exists;
    if (flow_exists)
        return jobq__call_with_store(call, jobq__call_read_outcomes);
    return report.p ? jobq__call_read_report(call, report) : 0;
}

/* Returns 1 if the job has called commit(), 0 if not, or a store error. */
static int has_committed(jobq__store *store, const char *id)
{
    jobq__undos undos = {.commit_position = -1};
    jobq_batch found = {0};
    int rc = jobq__store_find(store, jobq__slice(NULL, 0), jobq__slice_text(id), &found);

    if (rc == 0 && found.first)
        rc = jobq__undos_read(store, found.first, &found, &undos);
    jobq__batch_free(&found);
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    return undos.commit_position >= 0;
}

/* Marks failed children as done if their effects remain, so that the call's undo covers them.
 * Either such a child succeeded but its result was not recorded ("result_lost"), or it failed after
 * a commit() and so did not undo its earlier steps. */
static int mark_children_with_effects_done(jobq__call *call, jobq__store *store)
{
    for (size_t i = 0; i < call->children.count; i++) {
        jobq_step *child = &call->children.outcomes[i];
        const bool is_lost = child->error_class && strcmp(child->error_class, "result_lost") == 0;
        int has_effects;

        if (child->state == JOBQ_STEP_DONE)
            continue;
        has_effects = is_lost ? 1 : has_committed(store, child->child_id);
        if (has_effects < 0)
            return has_effects;
        if (has_effects)
            *child = (jobq_step){.state = JOBQ_STEP_DONE, .child_id = child->child_id};
    }
    return 0;
}

int jobq__call_start_undo(jobq__call *call, const jobq_conf *options, jobq_step *step_out)
{
    const jobq__step_record *record = &call->step->record;
    const bool may_have_newer_outcomes = record->flow_id && record->state != JOBQ_STEP_DONE;
    int rc = 0;

    if (may_have_newer_outcomes) {
        rc = read_last_outcomes(call);
        if (rc == 0)
            rc = jobq__call_with_store(call, mark_children_with_effects_done);
    }
    rc = rc < 0 ? rc : jobq__undo_start(call->job, call->step, options, step_out);
    if (rc == 0 && step_out->state == JOBQ_STEP_UNDO &&
        !jobq__call_find_child(call, JOBQ_STEP_DONE))
        return jobq_job_step_done(call->job, step_out, (jobq_step_value){0});
    return rc;
}
