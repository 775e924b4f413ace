/* SPDX-License-Identifier: MIT
 *
 * Calls of child jobs (doc/internals/steps.md). The record of a call has the outcome of each child.
 * The results are kept apart from these, as the list that is the record's value. While the record
 * is SUSPENDED, the RUNNING children are the members of its flow, in order. A RUNNING record has no
 * flow: a child has failed or was withdrawn, and the call will push it again.
 */
#include <jobqueue/payload.h>
#include <string.h>

#include "orchestration/flows/parent.h"
#include "orchestration/steps/api/children.h"
#include "orchestration/steps/store.h"

enum { LIST_HEADER_SIZE = 3, LIST_16 = 0xdc, STORE_RETRY_MS = 1000 };

typedef struct {
    jobq_job *job;
    jobq__begun_step *step;
    jobq_message *const *messages;
    jobq_step *children; /* point into the job's arena */
    size_t count;
} call;

static const jobq_step_value nil = {JOBQ__MSGPACK_NIL, 1, JOBQ_FORMAT_MSGPACK};

static bool must_push(const jobq_step *child)
{
    return child->state == JOBQ_STEP_RUNNING ||
           (child->state == JOBQ_STEP_FAILED && strcmp(child->error_class, JOBQ__RESULT_LOST) != 0);
}

/* Returns the first child in that state, or NULL. */
static const jobq_step *find_child(const call *c, jobq_step_state state)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->children[i].state == state)
            return &c->children[i];
    return NULL;
}

/* ---- the record ------------------------------------------------------------------------------ */

static int load_children(call *c)
{
    const jobq__step_record *record = &c->step->record;
    jobq__decoder in = jobq__decoder_of(record->children);
    const int64_t count = jobq__decode_int_in(&in, 0, JOBQ__CALL_MAX_CHILDREN);
    size_t offset = LIST_HEADER_SIZE;

    if (!in.failed && (size_t)count != c->count)
        return jobq__error_set(
            JOBQ_EINVAL,
            "step \"%s\" of job \"%s\" called %lld children in an earlier run, but has %zu now; "
            "compute the list in a step, or give the call another name",
            c->step->name, c->job->id, (long long)count, c->count);
    for (size_t i = 0; i < c->count && !in.failed; i++) {
        jobq_step *child = &c->children[i];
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

static int encode_children(const call *c, jobq__step_record *record)
{
    const unsigned char header[LIST_HEADER_SIZE] = {LIST_16, (unsigned char)(c->count >> 8),
                                                    (unsigned char)c->count};
    jobq__buf outcomes = {0}, list = {0};
    int rc = 0;

    jobq__encode_int(&outcomes, (int64_t)c->count);
    jobq__buf_add(&list, header, sizeof(header));
    for (size_t i = 0; i < c->count && rc == 0; i++) {
        jobq_step outcome = c->children[i];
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

/* Writes the record in the state that follows from the children. `flow` is the new flow, if any. */
static int save(call *c, const char *flow, jobq__step_write write)
{
    const jobq_step *failed = find_child(c, JOBQ_STEP_FAILED);
    const bool is_done = !failed && !find_child(c, JOBQ_STEP_RUNNING);
    jobq__step_record record = c->step->record;
    int rc = encode_children(c, &record);

    record.state = flow ? JOBQ_STEP_SUSPENDED : is_done ? JOBQ_STEP_DONE : JOBQ_STEP_RUNNING;
    record.flow_id = flow ? flow : record.flow_id;
    record.ended_at_ms = is_done ? jobq__steps_now(c->job) : 0;
    record.error_class = failed ? failed->error_class : NULL;
    record.error_message = failed ? failed->error_message : NULL;
    write.record = &record;
    if (rc < 0 || (rc = jobq__steps_write(c->job, c->step, &write)) < 0)
        return rc;
    c->step->record = record;
    return load_children(c);
}

/* ---- pushing --------------------------------------------------------------------------------- */

/* Selects the children that the flow has, or will have. */
static int select_members(const call *c, const char *flow, jobq__children *out)
{
    *out = (jobq__children){.parent = c->job, .flow = jobq__slice_text(flow)};
    out->messages = jobq__arena_alloc(&c->job->arena, c->count * sizeof(jobq_message *));
    if (!out->messages)
        return jobq__error_nomem();
    for (size_t i = 0; i < c->count; i++) {
        if (must_push(&c->children[i]))
            out->messages[out->count++] = c->messages[i];
        out->result_bytes += c->children[i].value.n;
    }
    return 0;
}

/* Validates the members of a new flow, and gives them their ids. */
static int assign_ids(call *c, const jobq__children *members)
{
    jobq__job_store_access access = {0};
    int rc = jobq__job_acquire_store(c->job, &access);

    if (rc < 0)
        return rc;
    for (size_t i = 0, index = 0; i < c->count && rc == 0; i++) {
        jobq_push push;

        if (!must_push(&c->children[i]) ||
            (rc = jobq__child_prepare(access.store, members, index++, &push)) < 0)
            continue;
        c->children[i] =
            (jobq_step){.state = JOBQ_STEP_RUNNING,
                        .child_id = jobq__arena_slice(&c->job->arena, push.id.p, push.id.n).p};
        rc = c->children[i].child_id ? 0 : jobq__error_nomem();
    }
    return jobq__job_release_store(c->job, &access, /* for_done */ false, rc);
}

/* Pushes the members that are missing, and suspends the job. After a temporary store error it
 * continues soon, without using an attempt. */
static int push_and_suspend(call *c, const jobq__children *members, jobq_step *step_out)
{
    jobq__job_store_access access = {0};
    int rc = jobq__job_acquire_store(c->job, &access);

    if (rc < 0)
        return rc;
    rc = jobq__job_release_store(c->job, &access, /* for_done */ false,
                                 jobq__children_push(access.store, members));
    if (rc < 0 && rc != JOBQ_EUNKNOWN &&
        (rc == JOBQ_EFULL || !jobq_error_is_retryable(jobq_error_last())))
        return rc;
    jobq__error_clear();
    jobq__steps_suspend(c->job, rc < 0 ? jobq__steps_now(c->job) + STORE_RETRY_MS : 0, step_out);
    return 0;
}

/* The id of the flow is stored first, so that a later run finds that flow. */
static int start_flow(call *c, jobq_step *step_out)
{
    char *flow = jobq__arena_alloc(&c->job->arena, JOBQ_FLOW_ID_SIZE);
    jobq__step_key marker, report;
    jobq__children members;
    int rc;

    if (!flow)
        return jobq__error_nomem();
    jobq__flow_id_new(c->job->queue, flow);
    if ((rc = select_members(c, flow, &members)) < 0 || members.count == 0 ||
        (rc = assign_ids(c, &members)) < 0)
        return rc;
    rc = save(c, flow,
              (jobq__step_write){
                  .other = {jobq__call_key_make(&marker, JOBQ__KEY_MARKER, members.flow),
                            jobq__slice_text("")},
                  .awaited = jobq__call_key_make(&report, JOBQ__KEY_REPORT, members.flow)});
    return rc < 0 ? rc : push_and_suspend(c, &members, step_out);
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Moves the outcomes from the report to the record. */
static int take_report(call *c, jobq_slice key, jobq_slice report)
{
    jobq__decoder in = jobq__record_open(jobq__arena_slice(&c->job->arena, report.p, report.n));

    for (size_t i = 0; i < c->count; i++) {
        const char *id = c->children[i].child_id;

        if (c->children[i].state != JOBQ_STEP_RUNNING)
            continue;
        c->children[i] = jobq__child_outcome_decode(&in);
        c->children[i].child_id = id;
    }
    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE)
        return jobq__steps_unreadable(c->job, "step", c->step->name);
    return save(c, /* flow */ NULL, (jobq__step_write){.other = {.key = key}});
}

static int resume(call *c, jobq_step *step_out)
{
    const jobq_slice flow = jobq__slice_text(c->step->record.flow_id);
    jobq__step_write write = {0};
    jobq__children members;
    jobq__step_key key;
    int rc;

    if (!jobq_id_is_flow(flow.p, flow.n))
        return jobq__steps_unreadable(c->job, "step", c->step->name);
    write.awaited = jobq__call_key_make(&key, JOBQ__KEY_REPORT, flow);
    write.awaited_value = jobq__steps_get(c->job, write.awaited);
    if (!write.awaited_value.p && (rc = jobq__steps_write(c->job, c->step, &write)) < 0)
        return rc;
    if (!write.awaited_value.p) {
        rc = select_members(c, flow.p, &members);
        return rc < 0 ? rc : push_and_suspend(c, &members, step_out);
    }
    rc = take_report(c, write.awaited, write.awaited_value);
    return rc == 0 && find_child(c, JOBQ_STEP_RUNNING) ? start_flow(c, step_out) : rc;
}

/* Sets *step_out only if it suspends the job. */
static int advance(call *c, jobq_step *step_out)
{
    if (c->step->record.state == JOBQ_STEP_SUSPENDED)
        return resume(c, step_out);
    if (c->step->record.state != JOBQ_STEP_RUNNING)
        return 0;
    return c->count > 0 ? start_flow(c, step_out) : save(c, /* flow */ NULL, (jobq__step_write){0});
}

static int check_messages(jobq_message *const *messages, size_t n, const jobq_step *children_out)
{
    if (n > JOBQ__CALL_MAX_CHILDREN)
        return jobq__error_set(JOBQ_ELIMIT,
                               "a call can have at most %d children, got %zu; make several calls",
                               JOBQ__CALL_MAX_CHILDREN, n);
    for (size_t i = 0; i < n; i++)
        if (!messages || !messages[i] || !children_out)
            return jobq__error_set(JOBQ_EINVAL, "the messages and children_out must not be NULL");
    return 0;
}

int jobq_job_call(jobq_job *job, const char *name, jobq_message *const *messages, size_t n,
                  jobq_step *step_out, jobq_step *children_out)
{
    call c = {.job = job, .messages = messages, .children = children_out, .count = n};
    const jobq_step *failed;
    int rc = check_messages(messages, n, children_out);

    if (rc < 0 || (rc = jobq__steps_begin(job, name, JOBQ_STEP_KIND_CALL, &c.step, step_out)) < 0 ||
        !c.step)
        return rc;
    for (size_t i = 0; i < n; i++)
        children_out[i] = (jobq_step){.state = JOBQ_STEP_RUNNING};
    rc = c.step->is_stored ? load_children(&c) : 0;
    if (rc < 0 || (rc = advance(&c, step_out)) < 0 || jobq_job_is_suspended(job))
        return rc;
    failed = find_child(&c, JOBQ_STEP_FAILED);
    if (failed && c.step->record.state != JOBQ_STEP_FAILED)
        rc = jobq__steps_fail(job, c.step, failed->error_class, failed->error_message);
    *step_out = jobq__step_of_record(&c.step->record);
    step_out->child_id = failed ? failed->child_id : NULL;
    return rc;
}
