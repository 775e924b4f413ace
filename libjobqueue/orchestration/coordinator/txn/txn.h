/* SPDX-License-Identifier: MIT
 *
 * A transaction on the ordered key-value map in which a queue keeps its limits, schedules and
 * flows (doc/internals/coordination.md). It caches the keys that it reads, collects changes in
 * memory, and applies them with one atomic commit.
 *
 * A transaction that changes existing keys must first take the queue's claim, a lock that expires.
 * Its commit fails if another process has taken the claim since. Until then it may read keys that
 * contradict each other, and must tolerate that without crashing.
 *
 * The first error is kept in `error`. Later calls do nothing, reads find nothing, and the commit
 * returns that error, so callers need not check each step. Slices that a transaction returns stay
 * valid until it is freed.
 *
 * The main user is the coordinator, which processes a queue's timers and its journal (event log) in
 * iterations called "rounds". A slice is "absent" if its pointer is NULL.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_TXN_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_TXN_H

#include "driver/codec.h"

/* The first byte of every key. Each kind belongs to the module that is named beside or above it.
 * "The index" is the map of an internal queue, which holds store-wide data (index.h). */
typedef enum {
    JOBQ__KEY_COPY = '!',             /* api/admin/copy.c; only in the index; the lowest kind */
    JOBQ__KEY_TIMER = 't',            /* txn/timers.c */
    JOBQ__KEY_ARRIVAL_CURSOR = 'a',   /* coordinator/inputs.c */
    JOBQ__KEY_FAILURE = 'E',          /* coordinator/round.c */
    JOBQ__KEY_ASIDE = 'x',            /* txn/aside.c */
    JOBQ__KEY_ASIDE_RETRY = 'X',      /* txn/aside.c */
    JOBQ__KEY_BATCH = 'B',            /* api/admin/cancelled_batches.c; only in the index */
    JOBQ__KEY_RESTART = 'w',          /* api/admin/restarts.c; only in the index */
    JOBQ__KEY_LONG_WAIT = 'W',        /* worker/scheduler/long_wait.c; only in the index */
    JOBQ__KEY_EXTERNAL_RECORDS = 'e', /* api/admin/external_records.c; only in the index */
    /* limits/ */
    JOBQ__KEY_GROUP = 'g',
    JOBQ__KEY_RUNNABLE = 'r',
    JOBQ__KEY_WAIT_LIST = 'h',
    JOBQ__KEY_QUEUE_STATE = 'q',
    JOBQ__KEY_GROUP_RULE = 'l',
    JOBQ__KEY_SHARED_RULES = 'L',
    /* schedules/ */
    JOBQ__KEY_SCHEDULE = 's',
    JOBQ__KEY_SCHEDULE_CLOCK = 'S',
    JOBQ__KEY_SCHEDULE_LOCATION = 'n', /* only in the index (txn/index.h) */
    /* flows/ */
    JOBQ__KEY_FLOW = 'f',
    JOBQ__KEY_FLOW_DATA = 'F',
    JOBQ__KEY_DAMAGED_FLOW = 'D',
    JOBQ__KEY_UNFINISHED_FLOW = 'U',
    JOBQ__KEY_FLOW_ALIAS = 'A',
    /* txn/outbox.c */
    JOBQ__KEY_OUTBOX = 'o',
    JOBQ__KEY_LAST_SENT = 'O',
    JOBQ__KEY_LAST_RECEIVED = 'I'
} jobq__key_kind;

typedef struct {
    jobq__store *store;
    jobq_slice queue; /* borrowed */
    int error;        /* 0, or the first error code; the thread's last error describes it */
    bool has_unreadable_input; /* see jobq__txn_fail_input */
    int64_t now_ms;            /* the store's clock at the first read */
    int64_t last_read_ms;      /* and at the latest read */
    /* Set when the claim is taken, and stored by the commit: */
    uint8_t flags;      /* JOBQ_QUEUE_* */
    int64_t wake_at_ms; /* when the next round is due; 0 = never */
    /* The commit so far. Callers may set `must_fit`, `no_wait` and `expected`, and read it. */
    jobq_kv_commit commit;
    jobq__buf scratch; /* for encoding one value; see jobq__txn_encoder */

    /* Private: */
    uint8_t stored_flags;
    int64_t stored_wake_at_ms;
    jobq_batch batch;
    struct jobq__txn_item **buckets, *unread, *changed;
    jobq_kv_range *unread_ranges[JOBQ_KV_MAX_RANGES];
    size_t unread_range_count, bytes;
    jobq__buf pushes, messages, moves, admissions; /* the arrays of `commit` */
} jobq__txn;

void jobq__txn_init(jobq__txn *txn, jobq__store *store, jobq_slice queue);
/* Frees the transaction's memory. A claim that was not released by a commit expires by itself. */
void jobq__txn_free(jobq__txn *txn);
/* Records `rc` as the transaction's error if it is the first negative code. */
void jobq__txn_fail(jobq__txn *txn, int rc);
/* Fails a round because it cannot decode a timer or message. The round then stores that input for a
 * later retry (aside.h). */
void jobq__txn_fail_input(jobq__txn *txn);
/* Forgets the error, the changes and the cached keys. The claim and all slices stay valid. */
void jobq__txn_rollback(jobq__txn *txn);

/* ---- memory ---------------------------------------------------------------------------------- */

/* Returns zeroed memory that lives as long as the transaction, or NULL after setting `error`. */
void *jobq__txn_alloc(jobq__txn *txn, size_t n);
jobq_slice jobq__txn_copy(jobq__txn *txn, jobq_slice bytes); /* absent stays absent */
/* For decoders that allocate. The caller reports their failure. */
jobq__arena *jobq__txn_arena(jobq__txn *txn);
/* To build a key or value, write to the emptied buffer that the first function returns. The second
 * returns a lasting copy of it. Only one value can be under construction at a time. */
jobq__buf *jobq__txn_encoder(jobq__txn *txn);
jobq_slice jobq__txn_encoded(jobq__txn *txn);
/* Like jobq__txn_encoded, but appends a format version and checksum (driver/codec.h). */
jobq_slice jobq__txn_sealed(jobq__txn *txn);
/* Returns the key that consists of `kind` and `name`. It does not disturb the encoder. */
jobq_slice jobq__txn_key(jobq__txn *txn, jobq__key_kind kind, jobq_slice name);
/* Returns the smallest key that sorts after `key`. */
jobq_slice jobq__txn_key_after(jobq__txn *txn, jobq_slice key);
/* Returns the range of up to `limit` keys that start with `prefix`, which has a byte below 0xff. */
jobq_kv_range jobq__txn_prefix_range(jobq__txn *txn, jobq_slice prefix, size_t limit);

/* ---- reading --------------------------------------------------------------------------------- */

/* These functions add a key or a range to the next read, so that one round trip serves many. The
 * caller keeps `range` alive until that read fills it. A range does not reflect the transaction's
 * own changes. */
void jobq__txn_prefetch(jobq__txn *txn, jobq_slice key);
void jobq__txn_prefetch_range(jobq__txn *txn, jobq_kv_range *range);
/* Reads what was prefetched, if anything. Returns `error`. */
int jobq__txn_fetch(jobq__txn *txn);
/* Reads the first page of a range that has not been read, and otherwise the next one. Returns false
 * after the last page or an error. */
bool jobq__txn_next_page(jobq__txn *txn, jobq_kv_range *page);
/* Returns the key's value, including this transaction's changes, or an absent slice. Calls
 * jobq__txn_fetch if the key has not been read yet. */
jobq_slice jobq__txn_get(jobq__txn *txn, jobq_slice key);
/* Reads waiting jobs into each of the ranges, without reserving them (see jobq_peek). */
void jobq__txn_peek(jobq__txn *txn, jobq_peek_range *ranges, size_t count, bool with_bodies);

/* Takes the claim, and reads what was prefetched. The caller sets claim_ms, `force` and the journal
 * limits in `read`, which receives the journal. Returns 1, 0 if another process has the claim, or
 * an error code. */
int jobq__txn_try_claim(jobq__txn *txn, jobq_kv_read *read);
/* For API calls: calls `change` in a transaction that has the claim, and commits it. Waits for the
 * claim, and starts again if the claim is lost or a `no_wait` commit meets a lock. `change` reports
 * failure with jobq__txn_fail, in which case nothing is written. Returns 0 or an error code. */
int jobq__txn_run(jobq__store *store, jobq_slice queue,
                  void (*change)(jobq__txn *txn, void *user_data), void *user_data);

/* ---- writing --------------------------------------------------------------------------------- */

/* These functions borrow their slices until the commit, so pass slices that the transaction owns or
 * that outlive it. */
void jobq__txn_put(jobq__txn *txn, jobq_slice key, jobq_slice value);
/* Like jobq__txn_put for a value from jobq__txn_sealed, but keeps any fields that a later version
 * of the library has added to the value that was read (driver/codec.h). */
void jobq__txn_update(jobq__txn *txn, jobq_slice key, jobq_slice record);
void jobq__txn_delete(jobq__txn *txn, jobq_slice key);
void jobq__txn_push(jobq__txn *txn, const jobq_push *push);
void jobq__txn_append(jobq__txn *txn, jobq_slice message); /* to the queue's journal */
/* Changes where a job waits for its limits, or makes a ready job wait again. */
void jobq__txn_move(jobq__txn *txn, const jobq_move *move);
/* Makes jobs ready that were waiting for their limits. */
void jobq__txn_admit(jobq__txn *txn, const jobq_admission *admission);
/* Adds the writes, pushes and messages of `other`, which must outlive the commit. */
void jobq__txn_merge(jobq__txn *txn, const jobq__txn *other);
/* Returns false once the commit is large, well before any size limit. Work of unbounded size
 * must then continue in a later transaction. */
bool jobq__txn_has_room(const jobq__txn *txn);

/* Returns 0, JOBQ_COMMIT_CLAIM_LOST, JOBQ_EFULL (see must_fit; the last error is not set) or an
 * error code. After JOBQ_EUNKNOWN the commit may have been applied. */
int jobq__txn_commit(jobq__txn *txn);

#endif
