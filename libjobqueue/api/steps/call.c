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

#include "api/steps/children.h"
#include "api/steps/function.h"
#include "orchestration/flows/format.h"
#include "orchestration/flows/parent.h"
#include "orchestration/steps/request_undo.h"
#include "util/hash.h"

#include <jobqueue/payload.h>
#include <string.h>

typedef struct {
    jobq_job *job;          /* the parent */
    jobq__begun_step *step; /* the call's name and record */
    jobq__children children;
    /* A hash of the children's labels, such as the keys of the PHP array $children. Results are
     * stored by position, so every run must pass the same labels. */
    int64_t labels_hash;
    int64_t timeout_ms; /* -1 = none */
} call_state;

enum {
    MSGPACK_ARRAY_16 = 0xdc,
    LIST_HEADER_SIZE = 3 /* that byte, and a 16-bit length */
};

static const jobq_step_value nil = {JOBQ__MSGPACK_NIL, 1, JOBQ_FORMAT_MSGPACK};

/* What jobq__call_stop has found out about the children. */
typedef struct {
    bool has_active_child;      /* the parent must wait */
    const char *failed_undo_id; /* a child whose undo has failed, or NULL */
} stop_status;

enum { STORE_RETRY_MS = 1000 };

/* ---- the stored outcomes --------------------------------------------------------------------- */

/* Between runs, the children's outcomes are kept in these fields of the call's stored record:
 *
 * - `flow_id` is the id of the batch of children.
 * - `value` is the MessagePack list of the children's results, which the handler receives.
 * - `children` has the rest, in this order:
 *
 *       count         the number of children
 *       labels_hash   a hash of their labels
 *       generation    how often the call was restarted
 *       per child     its outcome (id, state and error), and the size of its result in `value`
 */

/* Decodes each child's outcome, and points it to its part of `results`. Damage sets in->failed. */
static void decode_outcomes(jobq__decoder *in, jobq_step_value results, jobq__children *children)
{
    size_t offset = LIST_HEADER_SIZE;

    for (size_t i = 0; i < children->count && !in->failed; i++) {
        jobq_step *child = &children->outcomes[i];
        size_t size;

        *child = jobq__child_outcome_decode(in);
        size = (size_t)jobq__decode_int_in(in, 1, INT32_MAX);
        in->failed |= offset + size > results.n || !child->child_id;
        if (!in->failed && child->state == JOBQ_STEP_DONE)
            child->value =
                (jobq_step_value){(const char *)results.body + offset, size, JOBQ_FORMAT_MSGPACK};
        offset += size;
    }
}

/* Fills call->children from the step's record. Fails if the handler now passes other children than
 * it did in an earlier run. */
static int load_call(call_state *call)
{
    const jobq__step_record *record = &call->step->record;
    jobq__decoder in = jobq__decoder_of(record->children);
    const int64_t count = jobq__decode_int_in(&in, 0, JOBQ__CALL_MAX_CHILDREN);
    const int64_t labels_hash = jobq__decode_int(&in);

    call->children.generation = jobq__decode_int_in(&in, 0, INT32_MAX);
    call->children.flow = jobq__slice_text(record->flow_id);
    in.failed |= count > 0 && !jobq_id_is_flow(call->children.flow.p, call->children.flow.n);
    if (!in.failed && (size_t)count != call->children.count)
        return jobq__error_set(
            JOBQ_EINVAL,
            "step \"%s\" of job \"%s\" called %lld child jobs in an earlier run, but has %zu now; "
            "compute the list in a step, or give the call another name",
            call->step->name, call->job->id, (long long)count, call->children.count);
    if (!in.failed && labels_hash != call->labels_hash)
        return jobq__error_set(
            JOBQ_EINVAL,
            "step \"%s\" of job \"%s\" called child jobs with other keys in an earlier run; "
            "compute the keys in a step, or give the call another name",
            call->step->name, call->job->id);
    decode_outcomes(&in, record->value, &call->children);
    return in.failed ? jobq__steps_unreadable(call->job, "step", call->step->name) : 0;
}

/* Loads a call for which no handler has passed any children, and allocates their outcomes.
 *
 * The count and hash come from the record, so that the comparisons in load_call pass. */
static int load_without_handler(call_state *call)
{
    jobq__decoder in = jobq__decoder_of(call->step->record.children);

    call->children.count = (size_t)jobq__decode_int_in(&in, 0, JOBQ__CALL_MAX_CHILDREN);
    call->labels_hash = jobq__decode_int(&in);
    call->children.outcomes =
        jobq__arena_alloc(&call->job->arena, call->children.count * sizeof(jobq_step));
    if (!call->children.outcomes)
        return jobq__error_nomem();
    return load_call(call);
}

/* Appends a child's result as MessagePack, or nil if it has none. */
static int add_result(jobq__buf *list, jobq_step_value value)
{
    jobq_writer *writer = NULL;
    int rc = 0;

    if (!value.body) {
        value = nil;
    } else if (value.format == JOBQ_FORMAT_JSON) {
        writer = jobq_writer_new(JOBQ__STEPS_MAX_BYTES);
        rc = writer ? jobq_payload_from_json(writer, value.body, value.n) : jobq__error_nomem();
        rc = rc < 0 ? rc : jobq_writer_finish(writer, &value.body, &value.n);
    }
    if (rc == 0)
        jobq__buf_add(list, value.body, value.n);
    jobq_writer_free(writer);
    return rc;
}

/* Puts the children's outcomes into `record`, which the caller then stores. */
static int encode_call(const call_state *call, jobq__step_record *record)
{
    const unsigned char header[LIST_HEADER_SIZE] = {MSGPACK_ARRAY_16,
                                                    (unsigned char)(call->children.count >> 8),
                                                    (unsigned char)call->children.count};
    jobq__buf outcomes = {0}, list = {0};
    int rc = 0;

    jobq__encode_int(&outcomes, (int64_t)call->children.count);
    jobq__encode_int(&outcomes, call->labels_hash);
    jobq__encode_int(&outcomes, call->children.generation);
    jobq__buf_add(&list, header, sizeof(header));
    for (size_t i = 0; i < call->children.count && rc == 0; i++) {
        jobq_step outcome = call->children.outcomes[i];
        const size_t start = list.n;

        rc = add_result(&list, outcome.value);
        outcome.value = (jobq_step_value){0}; /* the result is stored only in the list */
        jobq__child_outcome_encode(&outcomes, &outcome);
        jobq__encode_int(&outcomes, (int64_t)(list.n - start));
    }

    record->children = jobq__arena_slice(&call->job->arena, outcomes.p, outcomes.n);
    record->value = (jobq_step_value){jobq__arena_slice(&call->job->arena, list.p, list.n).p,
                                      list.n, JOBQ_FORMAT_MSGPACK};
    if (rc == 0 && (outcomes.failed || list.failed || !record->children.p || !record->value.body))
        rc = jobq__error_nomem();
    jobq__buf_free(&outcomes);
    jobq__buf_free(&list);
    return rc;
}

/* Replaces the children's outcomes with those in the report, but keeps their ids. */
static int read_report(call_state *call, jobq_slice report)
{
    /* The outcomes will point into the report, so it must live as long as the job. */
    const jobq_slice copy = jobq__arena_slice(&call->job->arena, report.p, report.n);
    jobq__decoder in = jobq__record_open(copy);

    for (size_t i = 0; i < call->children.count; i++) {
        const char *id = call->children.outcomes[i].child_id;

        call->children.outcomes[i] = jobq__child_outcome_decode(&in);
        call->children.outcomes[i].child_id = id;
    }
    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE)
        return jobq__steps_unreadable(call->job, "step", call->step->name);
    return 0;
}

/* Replaces the outcomes with those that the flow has so far.
 *
 * If the flow is gone, the report stays empty and is rejected as unreadable. */
static int read_outcomes(call_state *call, jobq__store *store)
{
    jobq__flow_summary summary;
    jobq__buf report = {0};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, call->job->queue);
    if (jobq__flow_summary_get(&txn, call->children.flow, &summary))
        jobq__call_report_encode(&txn, &summary, &report);
    rc = txn.error ? txn.error : read_report(call, jobq__slice(report.p, report.n));
    jobq__txn_free(&txn);
    jobq__buf_free(&report);
    return rc;
}

static const jobq_step *find_child(const call_state *call, jobq_step_state state)
{
    for (size_t i = 0; i < call->children.count; i++)
        if (call->children.outcomes[i].state == state)
            return &call->children.outcomes[i];
    return NULL;
}

/* `key_kind` is JOBQ__KEY_MARKER or JOBQ__KEY_REPORT. */
static jobq_slice make_key(const call_state *call, char key_kind, jobq__step_key *out)
{
    return jobq__call_key_make(out, key_kind, call->children.flow, call->children.generation);
}

/* Runs `operation` with the store connection of the job's worker, and returns its result. */
static int run_with_store(call_state *call, int (*operation)(call_state *call, jobq__store *store))
{
    jobq__job_store_access access = {0};
    int rc = jobq__job_acquire_store(call->job, &access);

    if (rc < 0)
        return rc;
    rc = operation(call, access.store);
    return jobq__job_release_store(call->job, &access, /* for_done */ false, rc);
}

/* ---- undoing a call -------------------------------------------------------------------------- */

/* Suppose that a call books three hotels, with one child each, and the parent is cancelled:
 *
 *     child        stage 1: jobq__call_stop                stage 2: start_undo
 *     A, done                                              the call's undo cancels A's booking
 *     B, dead      runs the undos of its own steps
 *     C, running   is cancelled, and then treated like B
 *
 * Stage 1 can take several runs of the parent, which is suspended in between. */

/* Returns 1 if the flow exists, 0 or an error code. */
static int inspect_flow(const call_state *call, jobq__store *store, bool *has_active_child_out)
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
static int cancel_or_undo_children(call_state *call, jobq__store *store, stop_status *status)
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

static int stop_children(call_state *call, stop_status *status)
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
static int await_children(const call_state *call, int64_t wait_ms)
{
    jobq__step_key key;
    jobq__step_write write = {.awaited = make_key(call, JOBQ__KEY_REPORT, &key)};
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
    call_state call = {.job = job, .step = &step, .children = {.parent = job}};
    stop_status status = {0};
    int rc = load_without_handler(&call);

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
static int check_flow_exists(call_state *call, jobq__store *store)
{
    bool unused;

    return inspect_flow(call, store, &unused);
}

/* Refreshes the outcomes, because children may have succeeded since the record was stored. They
 * come from the flow, or from its report if the flow has been deleted. */
static int read_last_outcomes(call_state *call)
{
    jobq__step_key key;
    const jobq_slice report = jobq__steps_get(call->job, make_key(call, JOBQ__KEY_REPORT, &key));
    const int flow_exists = run_with_store(call, check_flow_exists);

    if (flow_exists < 0)
        return flow_exists;
    if (flow_exists)
        return run_with_store(call, read_outcomes);
    return report.p ? read_report(call, report) : 0;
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
static int mark_children_with_effects_done(call_state *call, jobq__store *store)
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

/* Starts the call's own undo. The state JOBQ_STEP_UNDO in *step_out tells the caller to run the
 * undo's function. If no child has succeeded, there is nothing to compensate, and the undo is
 * recorded as done instead. */
static int start_undo(call_state *call, const jobq_conf *options, jobq_step *step_out)
{
    const jobq__step_record *record = &call->step->record;
    const bool may_have_newer_outcomes = record->flow_id && record->state != JOBQ_STEP_DONE;
    int rc = 0;

    if (may_have_newer_outcomes) {
        rc = read_last_outcomes(call);
        if (rc == 0)
            rc = run_with_store(call, mark_children_with_effects_done);
    }
    rc = rc < 0 ? rc : jobq__undo_start(call->job, call->step, options, step_out);
    if (rc == 0 && step_out->state == JOBQ_STEP_UNDO && !find_child(call, JOBQ_STEP_DONE))
        return jobq_job_step_done(call->job, step_out, (jobq_step_value){0});
    return rc;
}

/* ---- running a call -------------------------------------------------------------------------- */

/* Stores `record` with the children's current outcomes. The outcomes are then decoded again, so
 * that they are exactly what a later run will see. */
static int save_record(call_state *call, jobq__step_record record, jobq__step_write write)
{
    int rc = encode_call(call, &record);

    write.record = &record;
    rc = rc < 0 ? rc : jobq__steps_write(call->job, call->step, &write);
    return rc < 0 ? rc : load_call(call);
}

/* Writing a key without a value deletes it. */
static jobq_kv deletion_of(jobq_slice key)
{
    return (jobq_kv){.key = key};
}

/* Stores the call as done, or as failed with the error of its first failed child. The same write
 * deletes the key that is left over: the report if one has arrived, and otherwise the marker. A
 * call without children has neither. */
static int finish_call(call_state *call, char leftover_key_kind)
{
    const jobq_step *failed = find_child(call, JOBQ_STEP_FAILED);
    jobq__step_record record = call->step->record;
    jobq__step_write write = {0};
    jobq__step_key key;

    record.state = failed ? JOBQ_STEP_FAILED : JOBQ_STEP_DONE;
    record.ended_at_ms = jobq__steps_now(call->job);
    record.error_class = failed ? failed->error_class : NULL;
    record.error_message = failed ? failed->error_message : NULL;
    if (call->children.count > 0)
        write.other = deletion_of(make_key(call, leftover_key_kind, &key));
    return save_record(call, record, write);
}

/* Ends the call without a report. The unfinished children fail with this reason. */
static int fail_unfinished(call_state *call, const char *reason, const char *message)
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
static int assign_ids(call_state *call, jobq__store *store)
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

static int push_children(call_state *call, jobq__store *store)
{
    return jobq__children_push(store, &call->children);
}

static int cancel_children(call_state *call, jobq__store *store)
{
    return jobq__children_cancel(store, &call->children);
}

/* Ends a call whose time is up. Finished children keep their outcomes, and the others are
 * cancelled. */
static int time_out(call_state *call)
{
    int rc = run_with_store(call, read_outcomes);

    rc = rc < 0 ? rc : fail_unfinished(call, "call_timed_out", "the call timed out");
    if (rc == 0 && run_with_store(call, cancel_children) < 0)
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
static int push_and_wait(call_state *call, jobq_step *step_out)
{
    const int64_t timeout_at_ms = call->step->record.due_at_ms; /* 0 = never */
    const int rc = run_with_store(call, push_children);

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
static int start_generation(call_state *call, jobq_step *step_out)
{
    jobq__step_record record = call->step->record;
    jobq__step_write write = {0};
    jobq__step_key marker, report;
    int rc;

    if (record.flow_id) { /* the call has been started before */
        call->children.generation++;
    } else {
        rc = run_with_store(call, assign_ids);
        if (rc < 0)
            return rc;
    }

    record.state = JOBQ_STEP_SUSPENDED;
    record.flow_id = call->children.flow.p;
    record.due_at_ms = call->timeout_ms < 0 ? 0 : jobq__steps_now(call->job) + call->timeout_ms;
    write.other.key = make_key(call, JOBQ__KEY_MARKER, &marker);
    write.other.value = jobq__slice_text(""); /* only its existence matters */
    write.awaited = make_key(call, JOBQ__KEY_REPORT, &report);
    rc = save_record(call, record, write);
    return rc < 0 ? rc : push_and_wait(call, step_out);
}

/* Sets *report_out to the report. If there is none yet, its `p` is NULL and the job awaits it. */
static int get_or_await_report(call_state *call, jobq_slice report_key, jobq_slice *report_out)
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
static int delete_report_and_restart(call_state *call, jobq_slice report_key, jobq_step *step_out)
{
    jobq__step_record record = call->step->record;
    jobq__step_write write = {.record = &record, .other = deletion_of(report_key)};
    int rc;

    record.state = JOBQ_STEP_RUNNING;
    /* Writing a RUNNING record leaves the old outcomes in call->step->record. save_record would
     * reload them from there, and lose those that were just read from the report. */
    rc = encode_call(call, &record);
    rc = rc < 0 ? rc : jobq__steps_write(call->job, call->step, &write);
    return rc < 0 ? rc : start_generation(call, step_out);
}

/* Continues a suspended call: ends it if the report has arrived, and otherwise waits again. */
static int resume_call(call_state *call, jobq_step *step_out)
{
    jobq__step_key key_buffer;
    const jobq_slice report_key = make_key(call, JOBQ__KEY_REPORT, &key_buffer);
    jobq_slice report;
    int rc = get_or_await_report(call, report_key, &report);

    if (rc < 0)
        return rc;
    if (!report.p)
        return push_and_wait(call, step_out);

    rc = read_report(call, report);
    if (rc < 0)
        return rc;
    /* A report lists children as unfinished if they were stopped with their parent, for example by
     * its cancellation. The parent is running again, so it has been retried since. */
    if (find_child(call, JOBQ_STEP_RUNNING))
        return delete_report_and_restart(call, report_key, step_out);
    return finish_call(call, JOBQ__KEY_REPORT);
}

/* Sets *step_out only if the job is suspended. */
static int advance_call(call_state *call, jobq_step *step_out)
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
    call_state call = {
        .job = job, .step = begun, .children = {.parent = job, .outcomes = children_out}};
    const bool has_stored_outcomes = begun->record.children.p != NULL;
    const jobq_step *failed;
    int rc;

    call.children.messages = request->messages;
    call.children.count = request->count;
    call.children.labels = jobq__slice(request->labels, request->labels_size);
    call.labels_hash = jobq__hash32(request->keys, request->keys_size);
    call.timeout_ms = request->timeout_ms;
    for (size_t i = 0; i < request->count; i++)
        children_out[i] = (jobq_step){.state = JOBQ_STEP_RUNNING};

    rc = has_stored_outcomes ? load_call(&call) : 0;
    if (rc == 0 && step_out->state == JOBQ_STEP_UNDO)
        return start_undo(&call, request->undo_options, step_out);
    if (rc == 0)
        rc = advance_call(&call, step_out);
    if (rc < 0 || jobq_job_is_suspended(job))
        return rc;

    failed = find_child(&call, JOBQ_STEP_FAILED);
    jobq__step_to_public(call.step, step_out);
    step_out->child_id = failed ? failed->child_id : NULL;
    return 0;
}
