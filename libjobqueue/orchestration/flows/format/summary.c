/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/format/summary.h"

#include "util/error.h"
#include "util/str.h"

#include <stddef.h>
#include <string.h>

/* The summary's strings are stored first. The fields from `kind` to the end are all of type
 * int64_t, so a loop stores them like an array. */
enum { NUMBERS_OFFSET = offsetof(jobq__flow_summary, kind) };

/* The bound on decoded numbers, which keeps their sums from overflowing. Negative numbers are
 * accepted, because a counter can drop below 0 after the store has lost writes. */
#define MAX_NUMBER (INT64_C(1) << 53)

static bool is_between(int64_t value, int64_t min, int64_t max)
{
    return value >= min && value <= max;
}

static bool is_valid_summary(const jobq__flow_summary *summary)
{
    jobq_slice queues = summary->queues, queue;

    while (jobq__flow_next_queue(&queues, &queue))
        if (!is_between((int64_t)queue.n, 1, JOBQ__FLOW_MAX_QUEUE_BYTES))
            return false;
    return is_between(summary->kind, 0, JOBQ_FLOW_UNKNOWN) &&
           is_between(summary->state, 0, JOBQ_FLOW_ABANDONED) &&
           is_between(summary->created, 0, JOBQ__MAX_MEMBERS) &&
           is_between(summary->added, 0, JOBQ__MAX_MEMBERS) && summary->alias.n < JOBQ_ID_SIZE &&
           summary->keep_for_ms >= 0 && summary->keep_dead_ms >= 0;
}

bool jobq__flow_summary_decode(jobq_slice flow, jobq_slice value, jobq__flow_summary *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->id = jobq__decode_bytes(&in);
    out->name = jobq__decode_bytes(&in);
    out->alias = jobq__decode_bytes(&in);
    out->queues = jobq__decode_bytes(&in);
    out->parent = jobq__decode_bytes(&in);
    out->failure.job_id = jobq__decode_bytes(&in);
    out->failure.key = jobq__decode_bytes(&in);
    out->failure.name = jobq__decode_bytes(&in);
    out->failure.error = jobq__decode_bytes(&in);
    for (size_t offset = NUMBERS_OFFSET; offset < sizeof(*out); offset += sizeof(int64_t)) {
        const int64_t number = jobq__decode_int_in(&in, -MAX_NUMBER, MAX_NUMBER);

        memcpy((char *)out + offset, &number, sizeof(number));
    }
    return jobq__record_close(&in) == JOBQ__RECORD_READABLE && jobq__slice_equal(out->id, flow) &&
           is_valid_summary(out);
}

bool jobq__flow_summary_get(jobq__txn *txn, jobq_slice flow, jobq__flow_summary *out)
{
    return jobq__flow_summary_decode(flow, jobq__txn_get(txn, jobq__flow_summary_key(txn, flow)),
                                     out);
}

bool jobq__flow_exists(jobq__txn *txn, jobq_slice flow)
{
    return jobq__txn_get(txn, jobq__flow_summary_key(txn, flow)).p != NULL;
}

int jobq__flow_unreadable(jobq_slice flow)
{
    return jobq__error_set_subject(JOBQ_EPAYLOAD, flow.p, flow.n,
                                   "flow \"%.*s\" is damaged or was written by a later version; "
                                   "upgrade, or cancel the flow",
                                   (int)flow.n, (const char *)flow.p);
}

void jobq__flow_summary_put(jobq__txn *txn, const jobq__flow_summary *summary)
{
    jobq__buf *value = jobq__txn_encoder(txn);

    jobq__encode_bytes(value, summary->id);
    jobq__encode_bytes(value, summary->name);
    jobq__encode_bytes(value, summary->alias);
    jobq__encode_bytes(value, summary->queues);
    jobq__encode_bytes(value, summary->parent);
    jobq__encode_bytes(value, summary->failure.job_id);
    jobq__encode_bytes(value, summary->failure.key);
    jobq__encode_bytes(value, summary->failure.name);
    jobq__encode_bytes(value, summary->failure.error);
    for (size_t offset = NUMBERS_OFFSET; offset < sizeof(*summary); offset += sizeof(int64_t)) {
        int64_t number;

        memcpy(&number, (const char *)summary + offset, sizeof(number));
        jobq__encode_int(value, number);
    }
    jobq__txn_update(txn, jobq__flow_summary_key(txn, summary->id), jobq__txn_sealed(txn));
}

void jobq__flow_note_queue(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice queue)
{
    jobq__buf *queues = jobq__txn_encoder(txn);

    if (jobq__lines_contain(summary->queues, queue.p, queue.n))
        return;
    jobq__buf_add(queues, summary->queues.p, summary->queues.n);
    jobq__buf_add(queues, queue.p, queue.n);
    jobq__buf_addc(queues, '\n');
    summary->queues = jobq__txn_encoded(txn);
}

bool jobq__flow_next_queue(jobq_slice *list, jobq_slice *queue_out)
{
    const char *end = list->n > 0 ? memchr(list->p, '\n', list->n) : NULL;

    if (!end)
        return false;
    *queue_out = jobq__slice(list->p, (size_t)(end - (const char *)list->p));
    *list = jobq__slice(end + 1, list->n - queue_out->n - 1);
    return true;
}

/* ---- the alias ------------------------------------------------------------------------------- */

jobq__record_state jobq__flow_alias_get(jobq__txn *txn, jobq_slice alias, jobq_slice *flow_out)
{
    jobq__decoder in =
        jobq__record_open(jobq__txn_get(txn, jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, alias)));

    *flow_out = jobq__decode_bytes(&in);
    in.failed |= !jobq_id_is_flow(flow_out->p, flow_out->n);
    return jobq__record_close(&in);
}

void jobq__flow_alias_put(jobq__txn *txn, jobq_slice alias, jobq_slice flow)
{
    jobq__encode_bytes(jobq__txn_encoder(txn), flow);
    jobq__txn_put(txn, jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, alias), jobq__txn_sealed(txn));
}

void jobq__flow_alias_release(jobq__txn *txn, const jobq__flow_summary *summary)
{
    jobq_slice owner;

    if (summary->alias.p &&
        jobq__flow_alias_get(txn, summary->alias, &owner) == JOBQ__RECORD_READABLE &&
        jobq__slice_equal(owner, summary->id))
        jobq__txn_delete(txn, jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, summary->alias));
}
