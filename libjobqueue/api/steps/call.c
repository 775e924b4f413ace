/* SPDX-License-Identifier: MIT
 *
 * Calls of child jobs (doc/internals/steps.md). The record of a call has the outcome of each child.
 * The results are kept apart from these, as the list that is the record's value. The children
 * are the members of one flow for life. A retry of the parent reopens that flow.
 *
 * A "call" is a step that pushes other jobs, its children, and waits for them. A flow is a chain,
 * batch or graph of jobs, which are its "members".
 */
#include "api/steps/call.h"

#include <jobqueue/inspect.h>
#include <jobqueue/payload.h>
#include <string.h>

#include "api/steps/children.h"
#include "api/steps/function.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/parent.h"
#include "orchestration/steps/request_undo.h"
#include "util/hash.h"

enum { LIST_HEADER_SIZE = 3, LIST_16 = 0xdc, STORE_RETRY_MS = 1000 };

typedef struct {
    jobq_job *job;
    jobq__begun_step *step;
    jobq__children children;
    int64_t keys_hash, timeout_ms;
    /* Only while the job is being undone: */
    bool has_active_child;
    const char *failed_undo_id; /* of a child job, or NULL */
} open_call;

static const jobq_step_value nil = {JOBQ__MSGPACK_NIL, 1, JOBQ_FORMAT_MSGPACK};

/* Returns the first child in that state, or NULL. */
static const jobq_step *find_child(const open_call *c, jobq_step_state state)
{
    for (size_t i = 0; i < c->children.count; i++)
        if (c->children.outcomes[i].state == state)
            return &c->children.outcomes[i];
    return NULL;
}

/* ---- the record ------------------------------------------------------------------------------ */

static int load_children(open_call *c)
{
    const jobq__step_record *record = &c->step->record;
    jobq__decoder in = jobq__decoder_of(record->children);
    const int64_t count = jobq__decode_int_in(&in, 0, JOBQ__CALL_MAX_CHILDREN);
    const int64_t keys_hash = jobq__decode_int(&in);
    size_t offset = LIST_HEADER_SIZE;

    c->children.generation = jobq__decode_int_in(&in, 0, INT32_MAX);
    c->children.flow = jobq__slice_text(record->flow_id);
    in.failed |= count > 0 && !jobq_id_is_flow(c->children.flow.p, c->children.flow.n);
    if (!in.failed && (size_t)count != c->children.count)
        return jobq__error_set(
            JOBQ_EINVAL,
            "step \"%s\" of job \"%s\" called %lld child jobs in an earlier run, but has %zu now; "
            "compute the list in a step, or give the call another name",
            c->step->name, c->job->id, (long long)count, c->children.count);
    if (!in.failed && keys_hash != c->keys_hash)
        return jobq__error_set(
            JOBQ_EINVAL,
            "step \"%s\" of job \"%s\" called child jobs with other keys in an earlier run; "
            "compute the keys in a step, or give the call another name",
            c->step->name, c->job->id);
    for (size_t i = 0; i < c->children.count && !in.failed; i++) {
        jobq_step *child = &c->children.outcomes[i];
        size_t n;

        *child = jobq__child_outcome_decode(&in);
        n = (size_t)jobq__decode_int_in(&in, 1, INT32_MAX);
        in.failed |= offset + n > record->value.n || !child->child_id;
        if (!in.failed && child->state == JOBQ_STEP_DONE)
            child->value = (jobq_step_value){(const char *)record->value.body + offset, n,
                                             JOBQ_FORMAT_MSGPACK};
        offset += n;
    }
    return in.failed ? jobq__steps_unreadable(c->job, "step", c->step->name) : 0;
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

static int encode_children(const open_call *c, jobq__step_record *record)
{
    const unsigned char header[LIST_HEADER_SIZE] = {
        LIST_16, (unsigned char)(c->children.count >> 8), (unsigned char)c->children.count};
    jobq__buf outcomes = {0}, list = {0};
    int rc = 0;

    jobq__encode_int(&outcomes, (int64_t)c->children.count);
    jobq__encode_int(&outcomes, c->keys_hash);
    jobq__encode_int(&outcomes, c->children.generation);
    jobq__buf_add(&list, header, sizeof(header));
    for (size_t i = 0; i < c->children.count && rc == 0; i++) {
        jobq_step outcome = c->children.outcomes[i];
        const size_t start = list.n;

        rc = add_result(&list, outcome.value);
        outcome.value = (jobq_step_value){0};
        jobq__child_outcome_encode(&outcomes, &outcome);
        jobq__encode_int(&outcomes, (int64_t)(list.n - start));
    }
    record->children = jobq__arena_slice(&c->job->arena, outcomes.p, outcomes.n);
    record->value = (jobq_step_value){jobq__arena_slice(&c->job->arena, list.p, list.n).p, list.n,
                                      JOBQ_FORMAT_MSGPACK};
    if (rc == 0 && (outcomes.failed || list.failed || !record->children.p || !record->value.body))
        rc = jobq__error_nomem();
    jobq__buf_free(&outcomes);
    jobq__buf_free(&list);
    return rc;
}

static int save(open_call *c, jobq__step_record record, jobq__step_write write)
{
    int rc = encode_children(c, &record);

    write.record = &record;
    rc = rc < 0 ? rc : jobq__steps_write(c->job, c->step, &write);
    return rc < 0 ? rc : load_children(c);
}

static jobq_slice link_key(const open_call *c, char letter, jobq__step_key *out)
{
    return jobq__call_key_make(out, letter, c->children.flow, c->children.generation);
}

/* Stores the outcome of the call, and deletes its marker or report. */
static int finish(open_call *c, char letter)
{
    const jobq_step *failed = find_child(c, JOBQ_STEP_FAILED);
    jobq__step_record record = c->step->record;
    jobq__step_write write = {0};
    jobq__step_key key;

    record.state = failed ? JOBQ_STEP_FAILED : JOBQ_STEP_DONE;
    record.ended_at_ms = jobq__steps_now(c->job);
    record.error_class = failed ? failed->error_class : NULL;
    record.error_message = failed ? failed->error_message : NULL;
    if (c->children.count > 0)
        write.other.key = link_key(c, letter, &key);
    return save(c, record, write);
}

/* Ends the call without a report. The unfinished children fail with this reason. */
static int fail_unfinished(open_call *c, const char *reason, const char *message)
{
    for (size_t i = 0; i < c->children.count; i++) {
        jobq_step *child = &c->children.outcomes[i];

        if (child->state != JOBQ_STEP_RUNNING)
            continue;
        child->state = JOBQ_STEP_FAILED;
        child->error_class = reason;
        child->error_message = message;
    }
    return finish(c, JOBQ__KEY_MARKER);
}

static int read_report(open_call *c, jobq_slice report)
{
    jobq__decoder in = jobq__record_open(jobq__arena_slice(&c->job->arena, report.p, report.n));

    for (size_t i = 0; i < c->children.count; i++) {
        const char *id = c->children.outcomes[i].child_id;

        c->children.outcomes[i] = jobq__child_outcome_decode(&in);
        c->children.outcomes[i].child_id = id;
    }
    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE)
        return jobq__steps_unreadable(c->job, "step", c->step->name);
    return 0;
}

/* ---- operations on the flow ------------------------------------------------------------------ */

static int with_store(open_call *c, int (*operation)(open_call *c, jobq__store *store))
{
    jobq__job_store_access access = {0};
    const int rc = jobq__job_acquire_store(c->job, &access);

    if (rc < 0)
        return rc;
    return jobq__job_release_store(c->job, &access, /* for_done */ false,
                                   operation(c, access.store));
}

/* Validates the children, and gives them and their flow an id. */
static int assign_ids(open_call *c, jobq__store *store)
{
    char *flow = jobq__arena_alloc(&c->job->arena, JOBQ_FLOW_ID_SIZE);

    if (!flow)
        return jobq__error_nomem();
    jobq__flow_id_new(c->job->queue, flow);
    c->children.flow = jobq__slice_text(flow);
    for (size_t i = 0; i < c->children.count; i++) {
        jobq_step *child = &c->children.outcomes[i];
        jobq_push push;
        const int rc = jobq__child_prepare(store, &c->children, i, &push);

        if (rc < 0)
            return rc;
        if (!(child->child_id = jobq__arena_slice(&c->job->arena, push.id.p, push.id.n).p))
            return jobq__error_nomem();
    }
    return 0;
}

static int push_children(open_call *c, jobq__store *store)
{
    return jobq__children_push(store, &c->children);
}

/* Reads the outcomes that the flow has so far. */
static int read_flow(open_call *c, jobq__store *store)
{
    jobq__flow_summary summary;
    jobq__buf report = {0};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, c->job->queue);
    if (jobq__flow_summary_get(&txn, c->children.flow, &summary))
        jobq__call_report_encode(&txn, &summary, &report);
    rc = txn.error ? txn.error : read_report(c, jobq__slice(report.p, report.n));
    jobq__txn_free(&txn);
    jobq__buf_free(&report);
    return rc;
}

static int withdraw(open_call *c, jobq__store *store)
{
    const int rc = jobq__call_withdraw(store, c->job->queue, c->children.flow,
                                       c->children.generation, /* hard */ false);

    if (rc == 0)
        jobq__coordinator_catch_up(store, c->job->queue, JOBQ__CATCH_UP_MS);
    return rc;
}

/* ---- the call -------------------------------------------------------------------------------- */

static int time_out(open_call *c)
{
    int rc = with_store(c, read_flow);

    rc = rc < 0 ? rc : fail_unfinished(c, "call_timed_out", "the call timed out");
    if (rc == 0 && with_store(c, withdraw) < 0)
        jobq__error_clear(); /* the flow will notice that its marker is gone */
    return rc;
}

/* Pushes the children that are missing, and suspends the job. After a temporary error it continues
 * soon, without using an attempt. */
static int push_and_wait(open_call *c, jobq_step *step_out)
{
    const int64_t due_at_ms = c->step->record.due_at_ms;
    const int rc = with_store(c, push_children);

    if (rc == JOBQ_ENOTFOUND)
        return fail_unfinished(c, "deleted", "the job was deleted");
    if (rc < 0 && rc != JOBQ_EUNKNOWN &&
        (rc == JOBQ_EFULL || !jobq_error_is_retryable(jobq_error_last())))
        return rc;
    jobq__error_clear();
    if (rc == 0 && due_at_ms > 0 && jobq__steps_now(c->job) >= due_at_ms)
        return time_out(c);
    jobq__steps_suspend(c->job, rc < 0 ? jobq__steps_now(c->job) + STORE_RETRY_MS : due_at_ms,
                        step_out);
    return 0;
}

/* Begins the first or next generation. It is stored first, so that a later run completes it. */
static int start(open_call *c, jobq_step *step_out)
{
    jobq__step_record record = c->step->record;
    jobq__step_key marker, report;
    int rc;

    if (record.flow_id)
        c->children.generation++;
    else if ((rc = with_store(c, assign_ids)) < 0)
        return rc;
    record.state = JOBQ_STEP_SUSPENDED;
    record.flow_id = c->children.flow.p;
    record.due_at_ms = c->timeout_ms < 0 ? 0 : jobq__steps_now(c->job) + c->timeout_ms;
    rc = save(
        c, record,
        (jobq__step_write){.other = {link_key(c, JOBQ__KEY_MARKER, &marker), jobq__slice_text("")},
                           .awaited = link_key(c, JOBQ__KEY_REPORT, &report)});
    return rc < 0 ? rc : push_and_wait(c, step_out);
}

static int resume(open_call *c, jobq_step *step_out)
{
    jobq__step_record record = c->step->record;
    jobq__step_key key;
    jobq__step_write write = {.awaited = link_key(c, JOBQ__KEY_REPORT, &key)};
    int rc;

    write.awaited_value = jobq__steps_get(c->job, write.awaited);
    if (!write.awaited_value.p && (rc = jobq__steps_write(c->job, c->step, &write)) < 0)
        return rc;
    if (!write.awaited_value.p)
        return push_and_wait(c, step_out);
    rc = read_report(c, write.awaited_value);
    if (rc < 0)
        return rc;
    if (!find_child(c, JOBQ_STEP_RUNNING))
        return finish(c, JOBQ__KEY_REPORT);
    /* The flow was withdrawn, and the job has been retried since. */
    record.state = JOBQ_STEP_RUNNING;
    write = (jobq__step_write){.record = &record, .other = {.key = write.awaited}};
    rc = encode_children(c, &record);
    rc = rc < 0 ? rc : jobq__steps_write(c->job, c->step, &write);
    return rc < 0 ? rc : start(c, step_out);
}

/* Sets *step_out only if it suspends the job. */
static int advance(open_call *c, jobq_step *step_out)
{
    if (c->step->record.state == JOBQ_STEP_SUSPENDED)
        return resume(c, step_out);
    if (c->step->record.state != JOBQ_STEP_RUNNING)
        return 0;
    return c->children.count > 0 ? start(c, step_out) : finish(c, JOBQ__KEY_MARKER);
}

/* ---- undoing --------------------------------------------------------------------------------- */

/* Returns 1 if the flow exists, 0 or an error code. Sets has_active_child. */
static int inspect_flow(open_call *c, jobq__store *store)
{
    jobq__flow_summary summary;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, c->job->queue);
    rc = jobq__flow_summary_get(&txn, c->children.flow, &summary) ? 1 : txn.error;
    c->has_active_child = rc > 0 && jobq__flow_has_active_members(&summary);
    jobq__txn_free(&txn);
    return rc;
}

/* A failed undo is tried again only if the parent has been retried since. */
static int undo_child(open_call *c, jobq__store *store, const jobq_record *child, const char *id)
{
    const bool was_retried =
        jobq__job_retry_fence(c->job) > 0 && child->died_at_ms <= c->job->deadline_base_ms;
    int rc;

    if (child->state != JOBQ_DEAD) {
        c->has_active_child |= child->state != JOBQ_DONE;
        return 0;
    }
    if (child->reason == JOBQ__REASON_UNDO_FAILED && !was_retried) {
        c->failed_undo_id = id;
        return 0;
    }
    rc = jobq__undo_dead_child(store, child);
    c->has_active_child |= rc > 0;
    return rc;
}

/* The flow cancels the child jobs that are alive. The dead ones are examined afterwards. */
static int stop_children(open_call *c, jobq__store *store)
{
    int rc = inspect_flow(c, store);

    if (c->has_active_child && (rc = withdraw(c, store)) == 0)
        rc = inspect_flow(c, store);
    if (c->has_active_child)
        return rc;
    for (size_t i = 0; rc >= 0 && i < c->children.count; i++) {
        const jobq_step *child = &c->children.outcomes[i];
        jobq_batch found = {0};

        if (child->state == JOBQ_STEP_DONE)
            continue;
        rc = jobq__store_find(store, jobq__slice(NULL, 0), jobq__slice_text(child->child_id),
                              &found);
        if (rc == 0 && found.first)
            rc = undo_child(c, store, found.first, child->child_id);
        rc = rc == JOBQ_ENOTFOUND ? 0 : rc;
        jobq__batch_free(&found);
    }
    return rc;
}

/* The report ends the wait early, unless the job has received it before. */
static int await_children(const open_call *c, int64_t wait_ms)
{
    jobq__step_key key;
    jobq__step_write write = {.awaited = link_key(c, JOBQ__KEY_REPORT, &key)};
    jobq_step step;
    int rc;

    if (jobq__steps_get(c->job, write.awaited).p)
        write.awaited = jobq__slice_text(JOBQ__NEVER_WRITTEN_KEY);
    rc = jobq__steps_write(c->job, c->step, &write);
    if (rc == 0)
        jobq__steps_suspend(c->job, jobq__steps_now(c->job) + wait_ms, &step);
    return rc;
}

int jobq__call_stop(jobq_job *job, const jobq__stored_step *call, int64_t wait_ms,
                    const char **failed_id_out)
{
    jobq__begun_step step = {.name = call->name, .record = call->record};
    open_call c = {.job = job, .step = &step};
    jobq__decoder in = jobq__decoder_of(call->record.children);
    int rc;

    c.children.count = (size_t)jobq__decode_int_in(&in, 0, JOBQ__CALL_MAX_CHILDREN);
    c.keys_hash = jobq__decode_int(&in);
    c.children.outcomes =
        jobq__arena_alloc(&job->arena, (c.children.count + 1) * sizeof(jobq_step));
    if (!c.children.outcomes)
        return jobq__error_nomem();
    rc = load_children(&c);
    if (rc < 0)
        return rc;
    rc = with_store(&c, stop_children);
    if (rc < 0)
        return rc;
    jobq__error_clear();
    *failed_id_out = c.has_active_child ? NULL : c.failed_undo_id;
    return c.has_active_child ? await_children(&c, wait_ms) : 0;
}

/* Child jobs may have succeeded since the record was stored. */
static int read_last_outcomes(open_call *c)
{
    jobq__step_key key;
    const jobq_slice report = jobq__steps_get(c->job, link_key(c, JOBQ__KEY_REPORT, &key));
    const int rc = with_store(c, inspect_flow);

    if (rc != 0)
        return rc < 0 ? rc : with_store(c, read_flow);
    return report.p ? read_report(c, report) : 0;
}

/* Returns 1, 0 or a store error. */
static int has_committed(jobq__store *store, const char *id)
{
    jobq__undos undos = {.commit_position = -1};
    jobq_batch found = {0};
    int rc = jobq__store_find(store, jobq__slice(NULL, 0), jobq__slice_text(id), &found);

    if (rc == 0 && found.first)
        rc = jobq__undos_read(store, found.first, &found, &undos);
    jobq__batch_free(&found);
    return rc < 0 && rc != JOBQ_ENOTFOUND ? rc : undos.commit_position >= 0;
}

/* The effects of a child job also stay if only its result was lost, or if it failed after a commit.
 * For the undo, it has succeeded without a result. */
static int add_successes_without_result(open_call *c, jobq__store *store)
{
    int rc = 0;

    for (size_t i = 0; rc >= 0 && i < c->children.count; i++) {
        jobq_step *child = &c->children.outcomes[i];
        const bool is_lost = child->error_class && strcmp(child->error_class, "result_lost") == 0;

        if (child->state != JOBQ_STEP_DONE &&
            (is_lost || (rc = has_committed(store, child->child_id)) > 0))
            *child = (jobq_step){.state = JOBQ_STEP_DONE, .child_id = child->child_id};
    }
    return rc;
}

/* A child job that has not succeeded has undone its own steps. */
static int start_undo(open_call *c, const jobq_conf *options, jobq_step *step_out)
{
    const jobq__step_record *record = &c->step->record;
    int rc = 0;

    if (record->flow_id && record->state != JOBQ_STEP_DONE && (rc = read_last_outcomes(c)) == 0)
        rc = with_store(c, add_successes_without_result);
    rc = rc < 0 ? rc : jobq__undo_start(c->job, c->step, options, step_out);
    if (rc == 0 && step_out->state == JOBQ_STEP_UNDO && !find_child(c, JOBQ_STEP_DONE))
        return jobq_job_step_done(c->job, step_out, (jobq_step_value){0});
    return rc;
}

/* ---- the step -------------------------------------------------------------------------------- */

int jobq__call_continue(jobq_job *job, jobq__begun_step *begun, const jobq_call *call,
                        jobq_step *step_out, jobq_step *children_out)
{
    open_call c = {
        .job = job, .step = begun, .children = {.parent = job, .outcomes = children_out}};
    const jobq_step *failed;
    int rc;

    c.children.messages = call->messages;
    c.children.count = call->count;
    c.keys_hash = jobq__hash32(call->keys, call->keys_size);
    c.timeout_ms = call->timeout_ms;
    for (size_t i = 0; i < call->count; i++)
        children_out[i] = (jobq_step){.state = JOBQ_STEP_RUNNING};
    rc = c.step->record.children.p ? load_children(&c) : 0;
    if (rc == 0 && step_out->state == JOBQ_STEP_UNDO)
        return start_undo(&c, call->undo_options, step_out);
    if (rc < 0 || (rc = advance(&c, step_out)) < 0 || jobq_job_is_suspended(job))
        return rc;
    failed = find_child(&c, JOBQ_STEP_FAILED);
    jobq__step_show(c.step, step_out);
    step_out->child_id = failed ? failed->child_id : NULL;
    return 0;
}
