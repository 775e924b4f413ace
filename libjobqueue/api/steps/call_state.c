/* SPDX-License-Identifier: MIT
 *
 * Between runs, the children's outcomes are kept in these fields of the call's stored record:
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
#include "api/steps/call_state.h"

#include <jobqueue/payload.h>

#include "orchestration/flows/parent.h"

enum {
    MSGPACK_ARRAY_16 = 0xdc,
    LIST_HEADER_SIZE = 3 /* that byte, and a 16-bit length */
};

static const jobq_step_value nil = {JOBQ__MSGPACK_NIL, 1, JOBQ_FORMAT_MSGPACK};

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

int jobq__call_load(jobq__call *call)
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

/* The count and hash come from the record, so that the comparisons in jobq__call_load pass. */
int jobq__call_load_without_handler(jobq__call *call)
{
    jobq__decoder in = jobq__decoder_of(call->step->record.children);

    call->children.count = (size_t)jobq__decode_int_in(&in, 0, JOBQ__CALL_MAX_CHILDREN);
    call->labels_hash = jobq__decode_int(&in);
    call->children.outcomes =
        jobq__arena_alloc(&call->job->arena, call->children.count * sizeof(jobq_step));
    if (!call->children.outcomes)
        return jobq__error_nomem();
    return jobq__call_load(call);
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

int jobq__call_encode(const jobq__call *call, jobq__step_record *record)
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

int jobq__call_read_report(jobq__call *call, jobq_slice report)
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

/* If the flow is gone, the report stays empty and is rejected as unreadable. */
int jobq__call_read_outcomes(jobq__call *call, jobq__store *store)
{
    jobq__flow_summary summary;
    jobq__buf report = {0};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, call->job->queue);
    if (jobq__flow_summary_get(&txn, call->children.flow, &summary))
        jobq__call_report_encode(&txn, &summary, &report);
    rc = txn.error ? txn.error : jobq__call_read_report(call, jobq__slice(report.p, report.n));
    jobq__txn_free(&txn);
    jobq__buf_free(&report);
    return rc;
}

const jobq_step *jobq__call_find_child(const jobq__call *call, jobq_step_state state)
{
    for (size_t i = 0; i < call->children.count; i++)
        if (call->children.outcomes[i].state == state)
            return &call->children.outcomes[i];
    return NULL;
}

jobq_slice jobq__call_key(const jobq__call *call, char key_kind, jobq__step_key *out)
{
    return jobq__call_key_make(out, key_kind, call->children.flow, call->children.generation);
}

int jobq__call_with_store(jobq__call *call, int (*operation)(jobq__call *call, jobq__store *store))
{
    jobq__job_store_access access = {0};
    int rc = jobq__job_acquire_store(call->job, &access);

    if (rc < 0)
        return rc;
    rc = operation(call, access.store);
    return jobq__job_release_store(call->job, &access, /* for_done */ false, rc);
}
