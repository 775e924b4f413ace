/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/txn/sequence.h"

#include "util/error.h"

enum { NUMBER_SIZE = 8 /* bytes of an encoded number */, MAX_LISTED = 500 };

/* The value of a LAST_SENT or LAST_RECEIVED key. LAST_SENT uses only `last`. A receiver also tracks
 * gaps: after the messages 1, 2 and 5, `last` is 5, and 3 and 4 are missing. */
typedef struct {
    int64_t last;            /* the highest message number so far */
    int64_t missing_count;   /* how many numbers were skipped and have not arrived since */
    jobq_slice missing_list; /* up to MAX_LISTED of those numbers, encoded */
} counter;

static bool decode_counter(jobq_slice value, counter *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->last = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->missing_count = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    out->missing_list = jobq__decode_rest(&in);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE; /* an absent value gives zeros */
}

/* Returns zeros if the key does not exist. Fails the transaction if the counter is unreadable. The
 * error names the other queue, which follows the key's first byte. */
static counter get_counter(jobq__txn *txn, jobq_slice key)
{
    counter found;

    if (!decode_counter(jobq__txn_get(txn, key), &found) && !txn->error)
        jobq__txn_fail(
            txn, jobq__error_set(JOBQ_EPROTO, "the message counter for queue \"%.*s\" %s",
                                 (int)key.n - 1, (const char *)key.p + 1, JOBQ__IS_UNREADABLE));
    return found;
}

static void put_counter(jobq__txn *txn, jobq_slice key, counter value)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__encode_int(out, value.last);
    jobq__encode_int(out, value.missing_count);
    if (value.missing_list.n > 0)
        jobq__buf_add(out, value.missing_list.p, value.missing_list.n);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

static bool is_missing(const counter *received, int64_t number)
{
    for (jobq__decoder in = jobq__decoder_of(received->missing_list); in.n >= NUMBER_SIZE;)
        if (jobq__decode_int(&in) == number)
            return true;
    return false;
}

/* Returns the new missing_list once `number` has arrived: the old list without `number`, followed
 * by any numbers between received->last and `number`. A number that does not fit into the list is
 * forgotten, and counts as a duplicate if it arrives later. */
static jobq_slice missing_after_arrival(jobq__txn *txn, const counter *received, int64_t number)
{
    jobq__buf *missing = jobq__txn_encoder(txn);

    for (jobq__decoder in = jobq__decoder_of(received->missing_list); in.n >= NUMBER_SIZE;) {
        const int64_t skipped_earlier = jobq__decode_int(&in);

        if (skipped_earlier != number)
            jobq__encode_int(missing, skipped_earlier);
    }

    /* The bound on `n` keeps the loop short after a huge gap. */
    for (int64_t n = received->last + 1; n < number && n <= received->last + MAX_LISTED; n++)
        if (missing->n / NUMBER_SIZE < MAX_LISTED)
            jobq__encode_int(missing, n);
    return jobq__txn_encoded(txn);
}

/* Adds a message number to `received`. Returns false if the message is a duplicate.
 *
 * A message that could not be processed is retried later, and must not hold up later ones. Numbers
 * are therefore accepted out of order: if 7 arrives after 4, then 5 and 6 are listed as missing,
 * and each is still accepted once. */
static bool mark_received_if_new(jobq__txn *txn, counter *received, int64_t number)
{
    const bool was_missing = is_missing(received, number);

    received->missing_list = missing_after_arrival(txn, received, number);
    if (number > received->last) {
        received->missing_count += number - received->last - 1;
        received->last = number;
        return true;
    }
    if (was_missing && received->missing_count > 0)
        received->missing_count--;
    return was_missing;
}

int64_t jobq__sequence_last_sent(jobq__txn *txn, jobq_slice key)
{
    return get_counter(txn, key).last;
}

void jobq__sequence_set_last_sent(jobq__txn *txn, jobq_slice key, int64_t number)
{
    put_counter(txn, key, (counter){.last = number});
}

bool jobq__sequence_accept(jobq__txn *txn, jobq_slice key, int64_t number)
{
    counter received = get_counter(txn, key);

    if (!mark_received_if_new(txn, &received, number))
        return false;
    put_counter(txn, key, received);
    return true;
}

int64_t jobq__sequence_missing_count(jobq_slice value)
{
    counter received;

    return decode_counter(value, &received) ? received.missing_count : 0;
}
