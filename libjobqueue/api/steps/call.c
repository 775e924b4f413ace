/* SPDX-License-Identifier: MIT
 *
 * A call uses three of the parent's attachments:
 *
 *     record   the step's state, and each child's outcome as the parent last saw it
 *     marker   tells the flow that the parent still wants the results
 *     report   the flow's answer; the parent awaits this key, so writing it wakes the parent
 *
 * Each time the handler reaches the call, advance_call acts on the record's state. For
 * $job->callAll('resize', [$a, $b]):
 *
 *     run   state          what happens
 *     1     RUNNING        start_generation stores the record and the marker, pushes A and B, and
 *                          suspends the parent. When both have ended, the flow replaces the marker
 *                          with the report.
 *     2     SUSPENDED      resume_call moves the report into the record. The handler continues.
 *     3...  DONE, FAILED   The handler gets the outcomes from the record.
 *
 * Outcomes use the same constants. A RUNNING call is one that has yet to be started or restarted,
 * whereas a RUNNING child is one that is not known to have ended.
 *
 * A timeout of the call or a cancellation of the parent cancels the active children. A retry of the
 * parent reopens the same flow with the next `generation` number.
 */
#include "api/steps/call.h"

#include "api/steps/call_state.h"
#include "api/steps/call_undo.h"
#include "api/steps/function.h"
#include "orchestration/flows/format.h"
#include "util/hash.h"

enum { STORE_RETRY_MS = 1000 };

/* Stores `record` with the children's current outcomes. The outcomes are then decoded again, so
 * that they are exactly what a later run will see. */
static int save_record(jobq__call *call, jobq__step_record record, jobq__step_write write)
{
    int rc = jobq__call_encode(call, &record);

    write.record = &record;
    rc = rc < 0 ? rc : jobq__steps_write(call->job, call->step, &write);
    return rc < 0 ? rc : jobq__call_load(call);
}

/* Writing a key without a value deletes it. */
static jobq_kv deletion_of(jobq_slice key)
{
    return (jobq_kv){.key = key};
}

/* Stores the call as done, or as failed with the error of its first failed child. The same write
 * deletes the key that is left over: the report if one has arrived, and otherwise the marker. A
 * call without children has neither. */
static int finish_call(jobq__call *call, char leftover_key_kind)
{
    const jobq_step *failed = jobq__call_find_child(call, JOBQ_STEP_FAILED);
    jobq__step_record record = call->step->record;
    jobq__step_write write = {0};
    jobq__step_key key;

    record.state = failed ? JOBQ_STEP_FAILED : JOBQ_STEP_DONE;
    record.ended_at_ms = jobq__steps_now(call->job);
    record.error_class = failed ? failed->error_class : NULL;
    record.error_message = failed ? failed->error_message : NULL;
    if (call->children.count > 0)
        write.other = deletion_of(jobq__call_key(call, leftover_key_kind, &key));
    return save_record(call, record, write);
}

/* Ends the call without a report. The unfinished children fail with this reason. */
static int fail_unfinished(jobq__call *call, const char *reason, const char *message)
{
    for (size_t i = 0; i < call->children.count; i++) {
        jobq_step *child = &call->children.outcomes[i];

        if (child->state != JOBQ_STEP_RUNNING)
            continue;
        child->state = JOBQ_STEP_FAILED;
        child->error_class = reason;
        child->error_message = message;
    }
    return finish_call(call, JOBQ__KEY_MARKER);
}

/* Validates the children, and gives them and their flow an id. Nothing is pushed yet: each push is
 * prepared only because that generates the child's id. */
static int assign_ids(jobq__call *call, jobq__store *store)
{
    char *flow = jobq__arena_alloc(&call->job->arena, JOBQ_FLOW_ID_SIZE);

    if (!flow)
        return jobq__error_nomem();
    jobq__flow_id_new(call->job->queue, flow);
    call->children.flow = jobq__slice_text(flow);
    for (size_t i = 0; i < call->children.count; i++) {
        jobq_step *child = &call->children.outcomes[i];
        jobq_push push;
        const int rc = jobq__child_prepare(store, &call->children, i, &push);

        if (rc < 0)
            return rc;
        child->child_id = jobq__arena_slice(&call->job->arena, push.id.p, push.id.n).p;
        if (!child->child_id)
            return jobq__error_nomem();
    }
    return 0;
}

static int push_children(jobq__call *call, jobq__store *store)
{
    return jobq__children_push(store, &call->children);
}

static int cancel_children(jobq__call *call, jobq__store *store)
{
    return jobq__children_cancel(store, &call->children);
}

/* Ends a call whose time is up. Finished children keep their outcomes, and the others are
 * cancelled. */
static int time_out(jobq__call *call)
{
    int rc = jobq__call_with_store(call, jobq__call_read_outcomes);

    rc = rc < 0 ? rc : fail_unfinished(call, "call_timed_out", "the call timed out");
    if (rc == 0 && jobq__call_with_store(call, cancel_children) < 0)
        jobq__error_clear(); /* the flow will notice that its marker is gone */
    return rc;
}

/* A push whose outcome is unknown can be repeated, because no child is pushed twice. A full queue
 * is reported to the handler, although that error is retryable. */
static bool is_temporary_error(int rc)
{
    return rc == JOBQ_EUNKNOWN || (rc != JOBQ_EFULL && jobq_error_is_retryable(jobq_error_last()));
}

/* Pushes the children that are missing, and suspends the job, unless the call has timed out or its
 * flow is gone. After a temporary store error, the job runs again soon without using an attempt. */
static int push_and_wait(jobq__call *call, jobq_step *step_out)
{
    const int64_t timeout_at_ms = call->step->record.due_at_ms; /* 0 = never */
    const int rc = jobq__call_with_store(call, push_children);

    if (rc == JOBQ_ENOTFOUND) /* the flow has expired before the parent was retried */
        return fail_unfinished(call, "deleted", "the job was deleted");
    if (rc < 0 && !is_temporary_error(rc))
        return rc;
    jobq__error_clear();
    if (rc < 0) {
        jobq__steps_suspend(call->job, jobq__steps_now(call->job) + STORE_RETRY_MS, step_out);
        return 0;
    }
    if (timeout_at_ms > 0 && jobq__steps_now(call->job) >= timeout_at_ms)
        return time_out(call);
    jobq__steps_set_event(call->job, JOBQ__STEP_EVENT_WAIT,
                          "waiting for the child jobs of step \"%s\"", call->step->name);
    jobq__steps_suspend(call->job, timeout_at_ms, step_out);
    return 0;
}

/* Starts the call, or restarts it after the parent was retried. The record and marker are stored
 * before any child is pushed, so that the next run can push the rest after a crash. */
static int start_generation(jobq__call *call, jobq_step *step_out)
{
    jobq__step_record record = call->step->record;
    jobq__step_write write = {0};
    jobq__step_key marker, report;
    int rc;

    if (record.flow_id) { /* the call has been started before */
        call->children.generation++;
    } else {
        rc = jobq__call_with_store(call, assign_ids);
        if (rc < 0)
            return rc;
    }

    record.state = JOBQ_STEP_SUSPENDED;
    record.flow_id = call->children.flow.p;
    record.due_at_ms = call->timeout_ms < 0 ? 0 : jobq__steps_now(call->job) + call->timeout_ms;
    write.other.key = jobq__call_key(call, JOBQ__KEY_MARKER, &marker);
    write.other.value = jobq__slice_text(""); /* only its existence matters */
    write.awaited = jobq__call_key(call, JOBQ__KEY_REPORT, &report);
    rc = save_record(call, record, write);
    return rc < 0 ? rc : push_and_wait(call, step_out);
}

/* Sets *report_out to the report. If there is none yet, its `p` is NULL and the job awaits it. */
static int get_or_await_report(jobq__call *call, jobq_slice report_key, jobq_slice *report_out)
{
    jobq__step_write write = {.awaited = report_key};
    int rc;

    *report_out = jobq__steps_get(call->job, report_key);
    if (report_out->p)
        return 0;
    /* This write also returns a report that has arrived since the run read its steps. */
    rc = jobq__steps_write(call->job, call->step, &write);
    *report_out = write.awaited_value;
    return rc;
}

/* Discards an outdated report, and starts the next generation. The record is stored as RUNNING with
 * the deletion, so that the next run also restarts the call if this one crashes. */
static int delete_report_and_restart(jobq__call *call, jobq_slice report_key, jobq_step *step_out)
{
    jobq__step_record record = call->step->record;
    jobq__step_write write = {.record = &record, .other = deletion_of(report_key)};
    int rc;

    record.state = JOBQ_STEP_RUNNING;
    /* Writing a RUNNING record leaves the old outcomes in call->step->record. save_record would
     * reload them from there, and lose those that were just read from the report. */
    rc = jobq__call_encode(call, &record);
    rc = rc < 0 ? rc : jobq__steps_write(call->job, call->step, &write);
    return rc < 0 ? rc : start_generation(call, step_out);
}

/* Continues a suspended call: ends it if the report has arrived, and otherwise waits again. */
static int resume_call(jobq__call *call, jobq_step *step_out)
{
    jobq__step_key key_buffer;
    const jobq_slice report_key = jobq__call_key(call, JOBQ__KEY_REPORT, &key_buffer);
    jobq_slice report;
    int rc = get_or_await_report(call, report_key, &report);

    if (rc < 0)
        return rc;
    if (!report.p)
        return push_and_wait(call, step_out);

    rc = jobq__call_read_report(call, report);
    if (rc < 0)
        return rc;
    /* A report lists children as unfinished if they were stopped with their parent, for example by
     * its cancellation. The parent is running again, so it has been retried since. */
    if (jobq__call_find_child(call, JOBQ_STEP_RUNNING))
        return delete_report_and_restart(call, report_key, step_out);
    return finish_call(call, JOBQ__KEY_REPORT);
}

/* Sets *step_out only if the job is suspended. */
static int advance_call(jobq__call *call, jobq_step *step_out)
{
    if (call->step->record.state == JOBQ_STEP_SUSPENDED)
        return resume_call(call, step_out);
    if (call->step->record.state != JOBQ_STEP_RUNNING)
        return 0;
    return call->children.count > 0 ? start_generation(call, step_out)
                                    : finish_call(call, JOBQ__KEY_MARKER);
}

/* step_out->state comes in as JOBQ_STEP_UNDO if the call is to be undone. */
int jobq__call_continue(jobq_job *job, jobq__begun_step *begun, const jobq_call *request,
                        jobq_step *step_out, jobq_step *children_out)
{
    jobq__call call = {
        .job = job, .step = begun, .children = {.parent = job, .outcomes = children_out}};
    const bool has_stored_outcomes = begun->record.children.p != NULL;
    const jobq_step *failed;
    int rc;

    call.children.messages = request->messages;
    call.children.count = request->count;
    call.labels_hash = jobq__hash32(request->keys, request->keys_size);
    call.timeout_ms = request->timeout_ms;
    for (size_t i = 0; i < request->count; i++)
        children_out[i] = (jobq_step){.state = JOBQ_STEP_RUNNING};

    rc = has_stored_outcomes ? jobq__call_load(&call) : 0;
    if (rc == 0 && step_out->state == JOBQ_STEP_UNDO)
        return jobq__call_start_undo(&call, request->undo_options, step_out);
    if (rc == 0)
        rc = advance_call(&call, step_out);
    if (rc < 0 || jobq_job_is_suspended(job))
        return rc;

    failed = jobq__call_find_child(&call, JOBQ_STEP_FAILED);
    jobq__step_to_public(call.step, step_out);
    step_out->child_id = failed ? failed->child_id : NULL;
    return 0;
}
