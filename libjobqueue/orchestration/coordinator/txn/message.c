/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/txn/message.h"

#include "orchestration/coordinator/txn/sequence.h"
#include "util/error.h"

typedef struct {
    jobq_slice source; /* the sending queue; NULL if a queue sends to itself */
    int64_t number, sent_at_ms;
    int64_t count; /* of events */
    jobq_slice events;
    bool is_unreadable;
} message;

jobq_slice jobq__event_list_pack(jobq__txn *txn, jobq__event_list *list, jobq_slice source,
                                 int64_t number)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    if (list->events.failed)
        jobq__txn_fail(txn, jobq__error_nomem());
    jobq__buf_addc(out, JOBQ__OWNER_FLOWS);
    jobq__encode_bytes(out, source);
    jobq__encode_int(out, number);
    jobq__encode_int(out, txn->now_ms);
    jobq__encode_int(out, (int64_t)list->count);
    jobq__buf_add(out, list->events.p, list->events.n);
    jobq__buf_reset(&list->events);
    list->count = 0;
    return jobq__txn_sealed(txn);
}

/* The result has no events if the message has another owner or is unreadable. */
static message decode_message(jobq__decoder in)
{
    message decoded = {0};

    if (jobq__decode_byte(&in) != JOBQ__OWNER_FLOWS)
        return decoded;
    decoded.source = jobq__decode_bytes(&in);
    decoded.number = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    decoded.sent_at_ms = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    decoded.count = jobq__decode_int_in(&in, 0, INT32_MAX);
    decoded.events = jobq__decode_rest(&in);
    if (in.failed)
        decoded = (message){.is_unreadable = true};
    return decoded;
}

/* The round has already verified and removed the seal of an entry. */
static message message_of(const jobq_journal_entry *entry)
{
    return entry->kind == JOBQ_JOURNAL_MESSAGE ? decode_message(jobq__decoder_of(entry->data))
                                               : (message){0};
}

/* A message to the own queue cannot be duplicated, so it has no source or number. */
void jobq__event_list_flush(jobq__event_list *list, jobq__txn *txn)
{
    if (list->count > 0)
        jobq__txn_append(txn,
                         jobq__event_list_pack(txn, list, jobq__slice(NULL, 0), /* number */ 0));
}

int64_t jobq__message_age_ms(jobq_slice packed, int64_t now_ms)
{
    const message decoded = decode_message(jobq__record_open(packed));

    return decoded.source.p ? now_ms - decoded.sent_at_ms : 0;
}

size_t jobq__message_event_count(const jobq_journal_entry *entry)
{
    return (size_t)message_of(entry).count;
}

void jobq__message_prefetch(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message decoded = message_of(entry);

    if (decoded.source.p)
        jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source));
}

jobq_slice jobq__message_receive(jobq__txn *txn, const jobq_journal_entry *entry)
{
    const message decoded = message_of(entry);
    jobq_slice key;

    if (decoded.is_unreadable)
        jobq__txn_fail_input(txn);
    if (!decoded.source.p) /* not from another queue, so it cannot be a duplicate */
        return decoded.events;
    key = jobq__txn_key(txn, JOBQ__KEY_LAST_RECEIVED, decoded.source);
    return jobq__sequence_accept(txn, key, decoded.number) ? decoded.events : jobq__slice(NULL, 0);
}
