/* SPDX-License-Identifier: MIT
 *
 * A job as a driver returns it, and the batch that owns its memory.
 */
#ifndef JOBQ_DRIVER_INTERFACE_RECORD_H
#define JOBQ_DRIVER_INTERFACE_RECORD_H

#include <jobqueue/queue.h>

/* Identifies a delivery. Only the driver interprets it. All zeros means none. */
typedef struct {
    uint64_t word[3];
} jobq_lease_token;

/* How often a job has been delivered, and how those deliveries ended. */
typedef struct {
    int64_t deliveries; /* incremented by the store at each reservation */
    int64_t failures, crashes, releases;
    int64_t suspensions; /* runs that ended to wait for a time, a signal or child jobs */
    /* Consecutive deliveries that were cut short without using a try, as when a worker dies with a
     * prefetched job that it has not started. */
    int64_t stalls;
    int64_t snoozes; /* times postponed because no handler was registered */
    /* A stopwatch for the option unknown_handler_timeout. snoozed_since_ms is when it was last
     * started, or 0 while it is stopped. snoozed_for_ms is the time that it had measured before. */
    int64_t snoozed_since_ms, snoozed_for_ms;
    /* When the job became due, or 0 if available_at_ms says so. That time is also the job's
     * position in the queue, so an admission or throttle() advances it while the wait goes on. */
    int64_t due_since_ms;
} jobq_counters;

/* A key and its value. Keys are compared as unsigned bytes. An absent value means that the key does
 * not exist; an empty value is different. */
typedef struct {
    jobq_slice key, value;
} jobq_kv;

enum { JOBQ_UNIQUE_NONE, JOBQ_UNIQUE_OWNER, JOBQ_UNIQUE_SUCCESSOR };

/* With `omits_large`, find and list leave out a body, and a done job's result, above this size. */
enum { JOBQ_LARGE_BYTES = 4096 };

/* Of the reasons for which a job can be dead, drivers interpret only CANCELLED. ANY_FAILURE is a
 * filter for listings that matches all the others. */
enum { JOBQ_REASON_CANCELLED = 11, JOBQ_REASON_ANY_FAILURE = 255 };

typedef struct jobq_record {
    struct jobq_record *next;
    jobq_slice id, queue, name;
    jobq_slice header, body;
    jobq_slice unique;
    int32_t version; /* of the handler */
    uint8_t priority;
    uint8_t state;    /* a jobq_state */
    uint8_t reason;   /* why it is dead */
    bool tracked;     /* its result is kept */
    int64_t dedup_ms; /* how long its id stays in use after it ends */

    /* Its times, by the store's clock: */
    int64_t enqueued_at_ms, available_at_ms, reserved_until_ms, died_at_ms;
    int64_t deadline_base_ms; /* deadlines count from this: the push, manual retry or replacement */

    /* Its deliveries: */
    jobq_lease_token token; /* set only by exchange and list_reserved */
    jobq_counters counters;
    int64_t fence; /* increases with every delivery; unlike the counters, it is never reset */
    bool was_rescued;
    uint8_t cancel; /* pending JOBQ_CANCEL_* request; set by exchange, list_reserved and find */

    /* For the coordinator: */
    bool journaled;    /* its end is reported to its chain or batch */
    uint8_t admission; /* JOBQ_ADMISSION_* */
    jobq_slice group;  /* its lane; absent = none */

    /* Set only by find and list: */
    int64_t sequence;         /* the push order of a group's jobs with the same enqueued_at_ms */
    size_t omitted_bytes;     /* the size of the body if `omits_large` has left it out, or 0 */
    jobq_slice reserved_by;   /* worker id */
    jobq_slice error;         /* last error record */
    jobq_slice stored_result; /* the latest progress while reserved, then the result */
    int64_t keep_until_ms;    /* when a done or dead job is purged, 0 = never */
    jobq_slice *history;      /* entries, oldest first */
    size_t history_count;
    jobq_slice cursor; /* list only: the value of `after` that continues after this job */
    bool goes_first;   /* list only: the job is blocked, and ahead of the rest of its group */

    /* Set only by find, and by list without keys_only: */
    uint8_t unique_role; /* JOBQ_UNIQUE_* */

    /* Set by find, list (even with keys_only) and exchange. It may stay true after all were
     * deleted. exchange may overlook those added since the job's previous delivery ended. */
    bool has_attachments;
    jobq_slice awaited;         /* the key for which the job waits; set like unique_role */
    const jobq_kv *attachments; /* only as an input of the operation `restore` */
    size_t attachment_count;

    /* Set by the core. Drivers leave these zero: */
    uint8_t flow_check;            /* whether the job's chain or batch lets it start */
    const struct jobq__hold *hold; /* set if a pause or limit keeps it from starting */
    jobq_slice arguments;          /* the arguments kept in a completed job's summary */
    size_t deleted_body_bytes;     /* the size that a completed job's body had */
    int64_t summary_at_ms;         /* for a listed summary, the time of its chunk in the history */
} jobq_record;

/* Receives a driver's output. The caller owns it; the driver fills it with the functions below. */
typedef struct jobq_batch jobq_batch;
jobq_record *jobq_batch_add(jobq_batch *batch); /* zeroed; NULL: no memory */
/* Copies bytes into the batch. Returns an absent slice if out of memory. */
jobq_slice jobq_batch_copy(jobq_batch *batch, const void *p, size_t n);
void *jobq_batch_alloc(jobq_batch *batch, size_t n); /* aligned, zeroed */

#endif
