/* SPDX-License-Identifier: MIT
 *
 * The layouts of parameters, results and notifications, on which the driver's C code and its stored
 * functions must agree. In the SQL files, PG_FIELD_SEQ is written {FIELD_SEQ}.
 */
#ifndef JOBQ_DRIVER_PGSQL_FORMATS_H
#define JOBQ_DRIVER_PGSQL_FORMATS_H

/* The bytes in a queue name, including the prefix of an internal queue. */
enum { PG_QUEUE_MAX = 129 };

/* The flags of each job in a batch push. The end of a JOURNALED job is reported to its flow (a
 * chain, batch or graph). The result of a TRACKED job is kept. */
enum { PG_ITEM_JOURNALED = 1, PG_ITEM_IGNORES_CAPACITY = 2, PG_ITEM_TRACKED = 4 };

/* A worker sends its jobs' outcomes as one flat array, with PG_FIELD_COUNT integers for each job.
 * These are the offsets within one job's part. Those without a comment are the job's retry
 * counters, which jobq_counters describes.
 *
 * Adjacent similar outcomes form a "series", which is applied with one set of statements. For
 * example, the outcomes retry, retry, dead have PG_FIELD_ENDS_SERIES 0, 1, 1. */
enum {
    PG_FIELD_SEQ,    /* the job's primary key */
    PG_FIELD_NONCE,  /* the random number that identifies this reservation */
    PG_FIELD_OP,     /* JOBQ_OP_*: done, retry, dead, ... */
    PG_FIELD_REASON, /* why the job is dead */
    PG_FIELD_DELAY,  /* milliseconds until the retry */
    PG_FIELD_KEEP,   /* milliseconds for which the finished job is kept */
    PG_FIELD_FAILURES,
    PG_FIELD_CRASHES,
    PG_FIELD_RELEASES,
    PG_FIELD_STALLS,
    PG_FIELD_SNOOZES,
    PG_FIELD_SNOOZED_SINCE,
    PG_FIELD_DROP_BODY, /* keep the done job without its payload */
    PG_FIELD_SUSPENSIONS,
    PG_FIELD_AWAITS, /* the delay ends when awaited data, such as a signal, arrives */
    PG_FIELD_SNOOZED_FOR,
    PG_FIELD_RANK,        /* the priority as a sort key */
    PG_FIELD_ENDS_SERIES, /* 1 for the last job of a series */
    PG_FIELD_COUNT
};

/* When a job dies, the same call pushes its failure hook, an internal job that runs the `failed`
 * callback. Hooks are sent in two flat arrays, one of integers and one of strings. These are the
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

/* The coordinator, which applies limits and advances flows, keeps its state in a key-value table
 * and learns of job events from the table `journal`. The stored function kv_read() reads both, and
 * returns these columns. PART says what kind of row it is, and NUMBERS is an array of integers. */
enum { PG_KV_PART, PG_KV_NUMBERS, PG_KV_NAME, PG_KV_DATA, PG_KV_ID, PG_KV_HEADER };
/* The values of the column PART. sql/functions/kv_read.sql describes the columns of each. */
enum {
    PG_KV_SUMMARY, /* the first row: the time and the coordinator's status */
    PG_KV_KEY,     /* the value of a requested key */
    PG_KV_RANGE,   /* a key and its value from a requested range of keys */
    PG_KV_ENTRY,   /* a journal entry (journal.c) */
    PG_KV_ARRIVAL  /* a journal entry about jobs that have begun to wait for a limit */
};

/* Idle workers (listeners) wait for a NOTIFY. Its payload starts with one of these characters, and
 * the comments describe the rest. For example, "remails" says that the queue "emails" has jobs. */
enum {
    PG_NOTIFY_READY = 'r',        /* a queue that all its listeners should fetch from */
    PG_NOTIFY_DELAYED = 'd',      /* a queue whose next delayed job is now due earlier */
    PG_NOTIFY_CONTROL = 'c',      /* nothing: there is a new pause, restart or cancel request */
    PG_NOTIFY_WAKEUP = 'w',       /* a request for one listener to fetch (wakeup.c) */
    PG_NOTIFY_ACKNOWLEDGED = 'a', /* a wakeup that a listener has acted on */
};

#endif
