/* SPDX-License-Identifier: MIT
 *
 * The layouts of parameters, results and notifications, on which the driver's C code and its stored
 * functions must agree. In the SQL files, PG_FIELD_SEQ is written {FIELD_SEQ}.
 */
#ifndef JOBQ_DRIVER_PGSQL_FORMATS_H
#define JOBQ_DRIVER_PGSQL_FORMATS_H

/* The bytes in a queue name, including the prefix of an internal queue. */
enum { PG_QUEUE_MAX = 129 };

/* The flags of each job in a bulk push. */
enum { PG_ITEM_JOURNALED = 1, PG_ITEM_IGNORES_CAPACITY = 2, PG_ITEM_TRACKED = 4 };

/* Settlements are sent as one flat array, with PG_FIELD_COUNT integers each. These are the offsets
 * of jobq_settlement's fields.
 *
 * Adjacent similar settlements form a "series", which is applied with one set of statements. For
 * example, retry, retry, dead have PG_FIELD_ENDS_SERIES 0, 1, 1. */
enum {
    PG_FIELD_SEQ,
    PG_FIELD_NONCE,
    PG_FIELD_OP,
    PG_FIELD_REASON,
    PG_FIELD_DELAY,
    PG_FIELD_KEEP,
    PG_FIELD_FAILURES,
    PG_FIELD_CRASHES,
    PG_FIELD_RELEASES,
    PG_FIELD_STALLS,
    PG_FIELD_SNOOZES,
    PG_FIELD_SNOOZED_SINCE,
    PG_FIELD_DROP_BODY, /* keep_tombstone */
    PG_FIELD_SUSPENSIONS,
    PG_FIELD_AWAITS,
    PG_FIELD_SNOOZED_FOR,
    PG_FIELD_DUE_SINCE,
    PG_FIELD_RANK,
    PG_FIELD_ENDS_SERIES,
    PG_FIELD_COUNT
};

/* Failure hooks are sent in two flat arrays, one of integers and one of strings. These are the
 * offsets within one hook's part of each. */
enum {
    PG_HOOK_POSITION, /* which of the call's jobs the hook belongs to */
    PG_HOOK_VERSION,
    PG_HOOK_RANK,
    PG_HOOK_DUE, /* 0 for now, a time if positive, or a negated delay, in milliseconds */
    PG_HOOK_NUMBER_COUNT
};
enum {
    PG_HOOK_ID,
    PG_HOOK_QUEUE,
    PG_HOOK_NAME,
    PG_HOOK_KEY, /* its unique key */
    PG_HOOK_HEADER,
    PG_HOOK_BODY,
    PG_HOOK_STRING_COUNT
};

/* Given to list_jobs() instead of a state, this selects the jobs that wait for a retry. */
enum { PG_LIST_RETRYING = -1 };

/* The columns of the stored function kv_read(). NUMBERS is an array of integers. */
enum { PG_KV_PART, PG_KV_NUMBERS, PG_KV_NAME, PG_KV_DATA, PG_KV_ID, PG_KV_HEADER };
/* The kinds of rows in the column PART. kv_read() describes the columns of each. */
enum {
    PG_KV_SUMMARY, /* the first row: the time and the coordinator's status */
    PG_KV_KEY,     /* the value of a requested key */
    PG_KV_RANGE,   /* a key and its value from a requested range of keys */
    PG_KV_ENTRY,
    PG_KV_ARRIVAL
};

/* A notification's payload starts with one of these characters, and the comments describe the rest.
 * For example, "remails" says that the queue "emails" has jobs. */
enum {
    PG_NOTIFY_READY = 'r',        /* a queue that all its listeners should fetch from */
    PG_NOTIFY_DELAYED = 'd',      /* a queue whose next delayed job is now due earlier */
    PG_NOTIFY_CONTROL = 'c',      /* nothing: there is a new pause, restart or cancel request */
    PG_NOTIFY_WAKEUP = 'w',       /* a request for one listener to fetch (wakeup.c) */
    PG_NOTIFY_ACKNOWLEDGED = 'a', /* a wakeup that a listener has acted on */
};

#endif
