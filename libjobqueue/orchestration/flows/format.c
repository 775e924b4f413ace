/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes what is stored about flows. A flow is a chain, batch or graph of jobs, its
 * "members". Each member has an index, and a label that the application may choose ("resize").
 *
 * Every queue has a key-value map in the store, which is accessed through a transaction (`txn`). A
 * flow's records are in the map of one queue, its "home". The first two sections below build ids
 * and keys. The others each handle one kind of value: results and dependencies, the summary,
 * aliases, nodes, the outline, and events. The parameter `flow` is always a flow's id.
 *
 * Writing: jobq__txn_encoder empties and returns the transaction's one scratch buffer, and
 * jobq__txn_encoded returns a copy of what was added to it. jobq__txn_sealed does the same after
 * appending a format version and a checksum.
 *
 * Reading: jobq__record_open verifies those two and returns a decoder. The decoder remembers any
 * failure, so one check at the end (jobq__record_close) is enough.
 */
#include "orchestration/flows/format.h"

#include <inttypes.h>
#include <jobqueue/sys/array.h>
#include <stddef.h>
#include <stdio.h>

#include "core/job/id.h"
#include "driver/queue_tag.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "util/error.h"
#include "util/str.h"

/* The members that a flow is created with have indexes from 0. Members that are added while it runs
 * have indexes from JOBQ__FIRST_ADDED_INDEX, which is therefore also the bound on their counts. */
#define MAX_MEMBERS JOBQ__FIRST_ADDED_INDEX

/* ---- ids ------------------------------------------------------------------------------------- */

/* Ids are derived from each other, so that no lookup table is needed. A flow's id is a prefix and a
 * UUID, and a member's job id is a variation of that UUID:
 *
 *     flow:     prefix | time and random digits | tag of the home queue     | number
 *     member:            the same digits        | tag of the member's queue | number + 1 + index
 *
 * A tag is a hash of a queue's name, and the number has 32 bits. The 1 keeps the first member's id
 * from ending like that of the flow. */
enum {
    PREFIX_LENGTH = sizeof(JOBQ__FLOW_ID_PREFIX) - 1,
    NUMBER_OFFSET = JOBQ__TAG_OFFSET + JOBQ__TAG_LENGTH
};

static const char *uuid_of(jobq_slice flow)
{
    return (const char *)flow.p + PREFIX_LENGTH;
}

static uint32_t number_of(const char *uuid)
{
    uint32_t number = 0;

    for (int i = NUMBER_OFFSET; i < JOBQ__TAGGED_ID_LENGTH; i++)
        number = number << 4 | ((uint32_t)jobq__hex_digit(uuid[i]) & 15);
    return number;
}

void jobq__flow_id_new(jobq_slice home, char out[JOBQ_FLOW_ID_SIZE])
{
    memcpy(out, JOBQ__FLOW_ID_PREFIX, sizeof(JOBQ__FLOW_ID_PREFIX));
    jobq__id_new_job(out + PREFIX_LENGTH);
    jobq__queue_tag(home, out + PREFIX_LENGTH + JOBQ__TAG_OFFSET);
}

int64_t jobq__flow_id_time_ms(jobq_slice flow)
{
    int64_t ms = 0;

    /* The first 12 hexadecimal digits of the UUID are the Unix time in milliseconds. */
    for (size_t i = 0; i < sizeof("00000000-0000") - 1; i++)
        if (uuid_of(flow)[i] != '-')
            ms = ms << 4 | ((uint32_t)jobq__hex_digit(uuid_of(flow)[i]) & 15);
    return ms;
}

/* Whether `queue` may be the flow's home. Two queues can have the same tag. */
bool jobq__flow_may_be_in(jobq_slice flow, jobq_slice queue)
{
    return jobq__id_has_queue_tag(jobq__slice(uuid_of(flow), JOBQ__TAGGED_ID_LENGTH), queue);
}

void jobq__member_id(jobq_slice flow, int64_t index, jobq_slice queue,
                     char out[JOBQ__MEMBER_ID_SIZE])
{
    memcpy(out, uuid_of(flow), JOBQ__TAG_OFFSET);
    jobq__queue_tag(queue, out + JOBQ__TAG_OFFSET);
    snprintf(out + NUMBER_OFFSET, JOBQ__MEMBER_ID_SIZE - NUMBER_OFFSET, "%08" PRIx32,
             number_of(uuid_of(flow)) + 1 + (uint32_t)index);
}

/* Recovers a member's index from its job id. Returns -1 if the ids do not belong together. */
int64_t jobq__member_index(jobq_slice flow, jobq_slice job_id)
{
    if (!jobq_id_is_flow(flow.p, flow.n) || job_id.n != JOBQ__TAGGED_ID_LENGTH ||
        memcmp(job_id.p, uuid_of(flow), JOBQ__TAG_OFFSET) != 0)
        return -1;
    return (uint32_t)(number_of(job_id.p) - number_of(uuid_of(flow)) - 1);
}

/* Returns the label of a member that the application has not named: "7" for the original member 7,
 * or "#0" for the first added member. */
jobq_slice jobq__member_default_label(jobq__txn *txn, int64_t index)
{
    if (index < JOBQ__FIRST_ADDED_INDEX)
        jobq__buf_addf(jobq__txn_encoder(txn), "%" PRId64, index);
    else
        jobq__buf_addf(jobq__txn_encoder(txn), "#%" PRId64, index - JOBQ__FIRST_ADDED_INDEX);
    return jobq__txn_encoded(txn);
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* Every key starts with one byte, JOBQ__KEY_*, that says what kind of record it has. */

jobq_slice jobq__flow_summary_key(jobq__txn *txn, jobq_slice flow)
{
    unsigned char inverted[JOBQ__TAGGED_ID_LENGTH];

    /* Keys can only be listed in ascending order. Inverting the UUID puts the newest flow first. */
    for (size_t i = 0; i < sizeof(inverted); i++)
        inverted[i] = (unsigned char)~uuid_of(flow)[i];
    return jobq__txn_key(txn, JOBQ__KEY_FLOW, jobq__slice(inverted, sizeof(inverted)));
}

bool jobq__flow_id_of_summary_key(jobq_slice key, char out[JOBQ_FLOW_ID_SIZE])
{
    if (key.n != 1 + JOBQ__TAGGED_ID_LENGTH)
        return false;
    memcpy(out, JOBQ__FLOW_ID_PREFIX, sizeof(JOBQ__FLOW_ID_PREFIX));
    for (size_t i = 0; i < JOBQ__TAGGED_ID_LENGTH; i++)
        out[PREFIX_LENGTH + i] = (char)~((const unsigned char *)key.p)[1 + i];
    out[JOBQ_FLOW_ID_SIZE - 1] = '\0';
    return strspn(out + PREFIX_LENGTH, "0123456789abcdef-") == JOBQ__TAGGED_ID_LENGTH;
}

/* The next two keys mark a flow that has a damaged record, and one that has not finished. They let
 * `jobqueue doctor` find problems without reading every flow. */
jobq_slice jobq__flow_damage_key(jobq__txn *txn, jobq_slice flow)
{
    return jobq__txn_key(txn, JOBQ__KEY_DAMAGED_FLOW, flow);
}

jobq_slice jobq__flow_unfinished_key(jobq__txn *txn, jobq_slice flow)
{
    return jobq__txn_key(txn, JOBQ__KEY_UNFINISHED_FLOW, flow);
}

/* The remaining keys, the "data keys", all start with this prefix, so that they form one range. */
jobq_slice jobq__flow_data_prefix(jobq__txn *txn, jobq_slice flow)
{
    return jobq__txn_key(txn, JOBQ__KEY_FLOW_DATA,
                         jobq__slice(uuid_of(flow), JOBQ__TAGGED_ID_LENGTH));
}

/* In a data key, one of these bytes follows the prefix. If the record is about one member, that
 * member's index, id or label comes last. */
enum {
    DATA_NODE = 'n',
    DATA_UNMET_DEPENDENCIES = 'u',
    DATA_DEAD_JOB = 'd',      /* exists while a member is dead */
    DATA_CHILD_FAILURE = 'e', /* a member's error, if a parent job waits for the flow */
    DATA_PARENT = 'p',        /* that parent's name, tags and arguments */
    DATA_FIRST_FAILURE = 'f', /* the name, tags and arguments of the first failed member */
    DATA_RESULT = 'r',
    DATA_OUTLINE = 'o'
};

static jobq__buf *begin_data_key(jobq__txn *txn, jobq_slice flow, char kind)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_FLOW_DATA);
    jobq__buf_add(key, uuid_of(flow), JOBQ__TAGGED_ID_LENGTH);
    jobq__buf_addc(key, kind);
    return key;
}

jobq_slice jobq__member_node_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, DATA_NODE), index);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__member_unmet_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, DATA_UNMET_DEPENDENCIES), index);
    return jobq__txn_encoded(txn);
}

/* With a NULL `job_id`, returns the prefix for listing all of the flow's dead jobs. */
jobq_slice jobq__member_dead_key(jobq__txn *txn, jobq_slice flow, jobq_slice job_id)
{
    jobq__buf *key = begin_data_key(txn, flow, DATA_DEAD_JOB);

    if (job_id.p)
        jobq__buf_add(key, job_id.p, job_id.n);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__member_failure_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, DATA_CHILD_FAILURE), index);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__flow_parent_key(jobq__txn *txn, jobq_slice flow)
{
    begin_data_key(txn, flow, DATA_PARENT);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__flow_first_failed_key(jobq__txn *txn, jobq_slice flow)
{
    begin_data_key(txn, flow, DATA_FIRST_FAILURE);
    return jobq__txn_encoded(txn);
}

/* Results are stored by label. If `custom_label` is NULL, the default label of `index` is used. */
jobq_slice jobq__member_result_key(jobq__txn *txn, jobq_slice flow, jobq_slice custom_label,
                                   int64_t index)
{
    const jobq_slice label = custom_label.p ? custom_label : jobq__member_default_label(txn, index);

    jobq__buf_add(begin_data_key(txn, flow, DATA_RESULT), label.p, label.n);
    return jobq__txn_encoded(txn);
}

/* ---- results and dependencies ---------------------------------------------------------------- */

/* Returns a member's encoded result, or a NULL slice if it has none. `key` comes from
 * jobq__member_result_key. */
jobq_slice jobq__member_result_get(jobq__txn *txn, jobq_slice key)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, key));
    const jobq_slice result = jobq__decode_rest(&in);

    return jobq__record_close(&in) == JOBQ__RECORD_UNREADABLE
               ? jobq__slice_text(JOBQ__RESULT_UNREADABLE)
               : result;
}

void jobq__member_result_put(jobq__txn *txn, jobq_slice key, jobq_slice result)
{
    jobq__buf_add(jobq__txn_encoder(txn), result.p, result.n);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* Returns how many other members this one still waits for. That is usually 1, as in a chain, so a
 * missing record stands for 1. Returns 0, which is never stored, if the record is unreadable. */
int64_t jobq__member_unmet_get(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__decoder in =
        jobq__record_open(jobq__txn_get(txn, jobq__member_unmet_key(txn, flow, index)));
    const int64_t count = jobq__decode_int_in(&in, 1, MAX_MEMBERS);
    const jobq__record_state state = jobq__record_close(&in);

    if (state == JOBQ__RECORD_ABSENT)
        return 1;
    return state == JOBQ__RECORD_READABLE ? count : 0;
}

/* A count of 0 deletes the record. */
void jobq__member_unmet_put(jobq__txn *txn, jobq_slice flow, int64_t index, int64_t count)
{
    const jobq_slice key = jobq__member_unmet_key(txn, flow, index);

    jobq__encode_int(jobq__txn_encoder(txn), count);
    jobq__txn_put(txn, key, count > 0 ? jobq__txn_sealed(txn) : jobq__slice(NULL, 0));
}

/* ---- the summary ----------------------------------------------------------------------------- */

/* The summary is a flow's main record, with its state and counters. Its strings are stored first.
 * The fields from `kind` to the end are all of type int64_t, so a loop stores them like an
 * array. */
enum { NUMBERS_OFFSET = offsetof(jobq__flow_summary, kind) };

/* The bound on decoded numbers, which keeps their sums from overflowing. Negative numbers are
 * accepted, because a counter can drop below 0 after the store has lost writes. */
#define MAX_NUMBER (INT64_C(1) << 53)
enum { MAX_QUEUE_BYTES = sizeof(((jobq_flow_status *)NULL)->queue) - 1 };

static bool is_between(int64_t value, int64_t min, int64_t max)
{
    return value >= min && value <= max;
}

static bool is_valid_summary(const jobq__flow_summary *summary)
{
    jobq_slice queues = summary->queues, queue;

    while (jobq__flow_next_queue(&queues, &queue))
        if (!is_between((int64_t)queue.n, 1, MAX_QUEUE_BYTES))
            return false;
    return is_between(summary->kind, 0, JOBQ_FLOW_UNKNOWN) &&
           is_between(summary->state, 0, JOBQ_FLOW_ABANDONED) &&
           is_between(summary->created, 0, MAX_MEMBERS) &&
           is_between(summary->added, 0, MAX_MEMBERS) && summary->alias.n < JOBQ_ID_SIZE &&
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

/* Sets and returns the error for a summary that cannot be decoded. */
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

/* Adds a queue to summary->queues, which lists the members' queues, one per line. */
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

/* Removes the first name from such a list. Returns false if the list is empty. */
bool jobq__flow_next_queue(jobq_slice *list, jobq_slice *queue_out)
{
    const char *end = list->n > 0 ? memchr(list->p, '\n', list->n) : NULL;

    if (!end)
        return false;
    *queue_out = jobq__slice(list->p, (size_t)(end - (const char *)list->p));
    *list = jobq__slice(end + 1, list->n - queue_out->n - 1);
    return true;
}

/* ---- aliases --------------------------------------------------------------------------------- */

/* An alias is an id that the application has chosen for a flow. It maps to the generated id. */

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

/* Deletes the flow's alias, unless a later flow has taken it over. */
void jobq__flow_alias_release(jobq__txn *txn, const jobq__flow_summary *summary)
{
    jobq_slice owner;

    if (summary->alias.p &&
        jobq__flow_alias_get(txn, summary->alias, &owner) == JOBQ__RECORD_READABLE &&
        jobq__slice_equal(owner, summary->id))
        jobq__txn_delete(txn, jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, summary->alias));
}

/* ---- nodes ----------------------------------------------------------------------------------- */

/* A node keeps a member's job (`push`) until it can be enqueued, and lists the members that wait
 * for it (`dependents`). In the chain A, B, C, the node of B has B's job and the dependent C. */

jobq__node jobq__node_get(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    const jobq_slice value = jobq__txn_get(txn, jobq__member_node_key(txn, flow, index));
    jobq__decoder in = jobq__record_open(value);
    jobq__node node = {0};

    node.dependents = jobq__decode_bytes(&in);
    node.push = jobq__decode_rest(&in);
    if (value.p && (in.failed || node.dependents.n % JOBQ__DEPENDENT_SIZE != 0))
        return (jobq__node){.is_damaged = true};
    return node;
}

void jobq__node_put(jobq__txn *txn, jobq_slice flow, int64_t index, jobq__node node)
{
    const jobq_slice key = jobq__member_node_key(txn, flow, index);
    jobq__buf *value = jobq__txn_encoder(txn);

    if (node.dependents.n == 0 && node.push.n == 0) {
        jobq__txn_delete(txn, key);
        return;
    }
    jobq__encode_bytes(value, node.dependents);
    if (node.push.n > 0)
        jobq__buf_add(value, node.push.p, node.push.n);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* `bytes` is the size of the dependent's own node, so that a reader can limit how much it loads. */
void jobq__dependent_encode(jobq__buf *out, jobq__dependent dependent)
{
    jobq__encode_int(out, dependent.index);
    jobq__encode_int(out, dependent.bytes);
}

jobq__dependent jobq__dependent_at(jobq_slice dependents, int64_t i)
{
    const char *entry = (const char *)dependents.p + i * JOBQ__DEPENDENT_SIZE;
    jobq__decoder in = jobq__decoder_of(jobq__slice(entry, JOBQ__DEPENDENT_SIZE));
    jobq__dependent dependent;

    dependent.index = jobq__decode_int_in(&in, 0, MAX_MEMBERS - 1);
    dependent.bytes = jobq__decode_int_in(&in, 0, INT32_MAX);
    return dependent;
}

/* ---- finding jobs in the records ------------------------------------------------------------- */

static int64_t flow_time_of_data_key(const char *key)
{
    char flow[JOBQ_FLOW_ID_SIZE] = JOBQ__FLOW_ID_PREFIX;

    memcpy(flow + PREFIX_LENGTH, key + 1, JOBQ__TAGGED_ID_LENGTH);
    return jobq__flow_id_time_ms(jobq__slice(flow, sizeof(flow) - 1));
}

/* A request such as "erase all jobs tagged customer:7" must also find the copies in flows. This
 * extracts the job that a data record is about, so that it can be matched against that filter. A
 * node has the whole job. The other three kinds have a description in the same encoding, with only
 * the name, tags and arguments. Returns 1, 0 if the record has no job, or JOBQ_ENOMEM. */
int jobq__flow_job_decode(jobq_kv item, jobq__arena *arena, jobq__flow_job *out)
{
    enum { KIND_OFFSET = 1 + JOBQ__TAGGED_ID_LENGTH };
    const char *key = item.key.p;
    const int kind = item.key.n > KIND_OFFSET ? key[KIND_OFFSET] : 0;
    jobq__decoder record = jobq__record_open(item.value);
    jobq__decoder job;
    jobq__stored_result result;

    *out = (jobq__flow_job){0};
    if (kind == DATA_NODE) {
        jobq__decode_bytes(&record); /* skip the dependents; the rest is the job */
        job = record;
    } else if (kind == DATA_RESULT || kind == DATA_PARENT || kind == DATA_FIRST_FAILURE) {
        out->stored_result = jobq__decode_rest(&record);
        if (jobq__stored_result_decode(out->stored_result, arena, &result) == JOBQ_ENOMEM)
            return jobq__error_nomem();
        job = jobq__decoder_of(result.description);
    } else {
        return 0;
    }

    out->created_at_ms = flow_time_of_data_key(key);
    jobq__decode_push(&job, &out->push);
    return !job.failed;
}

/* ---- the outline ----------------------------------------------------------------------------- */

/* Nodes disappear as a flow runs. The outline keeps what is needed to display the members: an entry
 * with each one's label (`key`), job name, queue and dependencies. One record, a page, holds the
 * entries of JOBQ__OUTLINE_PAGE consecutive members. */
jobq_slice jobq__outline_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, DATA_OUTLINE), index / JOBQ__OUTLINE_PAGE);
    return jobq__txn_encoded(txn);
}

void jobq__outline_encode(jobq__buf *out, const jobq__outline_entry *entry)
{
    jobq__encode_bytes(out, entry->key);
    jobq__encode_bytes(out, entry->name);
    jobq__encode_bytes(out, entry->queue);
    jobq__encode_bytes(out, entry->dependencies);
}

jobq__outline_entry jobq__outline_get(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, jobq__outline_key(txn, flow, index)));
    jobq__outline_entry entry = {0};

    /* Entries vary in length, so the page is decoded up to the wanted one. */
    for (int64_t i = 0; i <= index % JOBQ__OUTLINE_PAGE; i++) {
        entry.key = jobq__decode_bytes(&in);
        entry.name = jobq__decode_bytes(&in);
        entry.queue = jobq__decode_bytes(&in);
        entry.dependencies = jobq__decode_bytes(&in);
    }
    if (in.failed)
        entry = (jobq__outline_entry){.is_damaged = !in.is_absent};
    return entry;
}

/* ---- events ---------------------------------------------------------------------------------- */

/* A flow changes through events, such as "member 3 is done". `to` is the queue that must handle the
 * event. The meaning of the other fields depends on the type (see format.h). */

void jobq__flow_event_encode(jobq__buf *out, const jobq__flow_event *event)
{
    const jobq_slice strings[] = {event->to, event->flow, event->job_id, event->key, event->data};

    jobq__buf_addc(out, (char)event->type);
    jobq__encode_int(out, event->index);
    jobq__encode_int(out, event->count);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        jobq__encode_bytes(out, strings[i]);
}

/* The types form two ranges: what has happened to a job, and requests such as "cancel the flow". */
static bool is_valid_event(const jobq__flow_event *event)
{
    const bool is_job_event =
        is_between(event->type, JOBQ_JOB_EVENT_DONE, JOBQ_JOB_EVENT_DEAD_DELETED);
    const bool is_request =
        is_between(event->type, JOBQ__FLOW_EVENT_CHUNK, JOBQ__FLOW_EVENT_CANCEL_MEMBERS);

    return (is_job_event || is_request) && is_between((int64_t)event->to.n, 1, MAX_QUEUE_BYTES);
}

void jobq__flow_event_decode(jobq__decoder *in, jobq__flow_event *out)
{
    jobq_slice *const strings[] = {&out->to, &out->flow, &out->job_id, &out->key, &out->data};

    out->type = jobq__decode_byte(in);
    out->index = jobq__decode_int_in(in, 0, UINT32_MAX);
    out->count = jobq__decode_int_in(in, 0, MAX_MEMBERS);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *strings[i] = jobq__decode_bytes(in);
    in->failed |= !is_valid_event(out);
}

/* Appends an event to the event log of the queue event->to, in a transaction of its own. */
int jobq__flow_send(jobq__store *store, const jobq__flow_event *event)
{
    jobq__event_list list = {.count = 1};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, event->to);
    /* Write even if the store is full. A producer that has run out of space halfway through a flow
     * must still be able to send the event that stops the flow. */
    txn.commit.helps_to_drain = true;
    jobq__flow_event_encode(&list.events, event);
    jobq__event_list_flush(&list, &txn);
    rc = jobq__txn_commit(&txn);
    jobq__buf_free(&list.events);
    jobq__txn_free(&txn);
    return rc;
}
