/* SPDX-License-Identifier: MIT
 *
 * A transaction on the keys of one queue. It caches the keys that it reads, collects changes in
 * memory, and applies them with one atomic commit. For example, a callback of jobq__txn_run could
 * do this:
 *
 *     key = jobq__txn_key(txn, JOBQ__KEY_BATCH, id);
 *     if (!jobq__txn_get(txn, key).p) {
 *         jobq__encode_text(jobq__txn_encoder(txn), "cancelled");
 *         jobq__txn_put(txn, key, jobq__txn_sealed(txn));
 *     }
 *
 * The first error is kept in `error`. Later calls do nothing, reads find nothing, and the commit
 * returns that error, so callers need not check each step. Slices that a transaction returns stay
 * valid until it is freed. A slice is "absent" if its pointer is NULL.
 *
 * A transaction that changes existing keys must first take the queue's claim.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_TXN_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_TXN_H

#include "driver/common/codec.h"
#include "util/hash_table.h"

/* The first byte of every key, which says what its value is. */
typedef enum {
    /* For the whole store. These exist only in the map of one internal queue (index.h). */
    JOBQ__KEY_COPY = '!',              /* `jobqueue copy` is unfinished; sorts first */
    JOBQ__KEY_BATCH = 'B',             /* a batch that a framework has cancelled */
    JOBQ__KEY_RESTART = 'w',           /* a request to restart some workers */
    JOBQ__KEY_LONG_WAIT = 'W',         /* when a slow queue was last reported */
    JOBQ__KEY_SCHEDULE_LOCATION = 'n', /* which queue has a schedule */

    /* Rounds */
    JOBQ__KEY_TIMER = 't',          /* a time at which a round must run (timers.h) */
    JOBQ__KEY_ARRIVAL_CURSOR = 'a', /* the group after which arrivals are read next */
    JOBQ__KEY_FAILURE = 'E',        /* the error of the queue's last round */
    JOBQ__KEY_ASIDE = 'x',          /* a set-aside input (aside.h) */
    JOBQ__KEY_ASIDE_RETRY = 'X',    /* when those are tried again */

    /* limits/ */
    JOBQ__KEY_GROUP = 'g',        /* a group's use of its limits */
    JOBQ__KEY_GROUP_QUOTA = 'c',  /* the costs that a group's quota counts */
    JOBQ__KEY_RUNNABLE = 'r',     /* a group that may start a job, sorted by whose turn it is */
    JOBQ__KEY_WAIT_LIST = 'h',    /* a lane in a wait list (limits/lanes.h) */
    JOBQ__KEY_QUEUE_STATE = 'q',  /* the whole queue's use of its limits */
    JOBQ__KEY_GROUP_RULE = 'l',   /* the limits that are set for one group */
    JOBQ__KEY_SHARED_RULES = 'L', /* all other limits that are set in the queue */
    JOBQ__KEY_DECLARATION = 'd',  /* a limit as the application last declared it */

    /* schedules/ */
    JOBQ__KEY_SCHEDULE = 's',       /* a schedule and its next run */
    JOBQ__KEY_SCHEDULE_CLOCK = 'S', /* the time of the last write, to detect a clock change */

    /* flows/ */
    JOBQ__KEY_FLOW = 'f',            /* a flow's state and counts */
    JOBQ__KEY_FLOW_DATA = 'F',       /* its other records, such as its jobs and their results */
    JOBQ__KEY_DAMAGED_FLOW = 'D',    /* marks a damaged flow for `jobqueue doctor` */
    JOBQ__KEY_UNFINISHED_FLOW = 'U', /* marks an unfinished one, likewise */
    JOBQ__KEY_FLOW_ALIAS = 'A',      /* maps the application's id for a flow to the generated id */

    /* Messages between queues, for flows whose jobs are in several (outbox.h). */
    JOBQ__KEY_OUTBOX = 'o',       /* a message that has yet to be delivered */
    JOBQ__KEY_LAST_SENT = 'O',    /* the number of the last message to a queue */
    JOBQ__KEY_LAST_RECEIVED = 'I' /* the same from a queue, to detect duplicates */
} jobq__key_kind;

typedef struct {
    jobq__store *store;
    jobq_slice queue; /* borrowed */
    int error;        /* 0, or the first error code; the thread's last error describes it */
    bool has_unreadable_input; /* see jobq__txn_fail_input */
    int64_t now_ms;            /* the store's clock at the first read */
    int64_t last_read_ms;      /* and at the latest read */
    /* Set when the claim is taken, and stored by the commit: */
    uint8_t flags;      /* the queue's JOBQ_QUEUE_* flags */
    int64_t wake_at_ms; /* when the next round is due; 0 = never */
    /* The commit so far. Callers may read it, and set its options (driver/interface/kv.h), such as:
     *
     *     must_fit  change nothing if the pushed jobs would exceed the queue's capacity
     *     no_wait   fail with JOBQ_EBUSY instead of waiting for a locked database row
     *     expected  a key and the value that it must still have (compare-and-swap) */
    jobq_kv_commit commit;
    jobq__buf scratch; /* for encoding one value; see jobq__txn_encoder */

    /* Private: */
    uint8_t stored_flags;           /* `flags` as read, for a rollback */
    int64_t stored_wake_at_ms;      /* `wake_at_ms` as read */
    jobq_batch batch;               /* owns the transaction's memory */
    jobq__hash_table items;         /* the cached keys */
    struct jobq__txn_item *unread;  /* the list of keys for the next read */
    struct jobq__txn_item *changed; /* the list of keys for the commit */
    jobq_kv_range *unread_ranges[JOBQ_KV_MAX_RANGES];
    size_t unread_range_count;
    size_t bytes;                                  /* the approximate size of the commit */
    jobq__buf pushes, messages, moves, admissions; /* the arrays of `commit` */
} jobq__txn;

void jobq__txn_init(jobq__txn *txn, jobq__store *store, jobq_slice queue);
/* Frees the transaction's memory. A claim that was not released by a commit expires by itself. */
void jobq__txn_free(jobq__txn *txn);
/* Records `rc` as the transaction's error if it is the first negative code. */
void jobq__txn_fail(jobq__txn *txn, int rc);
/* Fails the transaction because a timer or journal message cannot be decoded. */
void jobq__txn_fail_input(jobq__txn *txn);
/* Forgets the error, the changes and the cached keys. The claim and all slices stay valid. */
void jobq__txn_rollback(jobq__txn *txn);

/* ---- memory ---------------------------------------------------------------------------------- */

/* Returns zeroed memory that lives as long as the transaction, or NULL after setting `error`. */
void *jobq__txn_alloc(jobq__txn *txn, size_t n);
jobq_slice jobq__txn_copy(jobq__txn *txn, jobq_slice bytes); /* absent stays absent */
/* Returns the allocator behind jobq__txn_alloc. If it fails, the caller must set `error`. */
jobq__arena *jobq__txn_arena(jobq__txn *txn);

/* ---- building keys and values ---------------------------------------------------------------- */

/* To build a key or value, write to the empty buffer from jobq__txn_encoder. Then call
 * jobq__txn_encoded for a copy that the transaction owns. There is only one such buffer. */
jobq__buf *jobq__txn_encoder(jobq__txn *txn);
jobq_slice jobq__txn_encoded(jobq__txn *txn);
/* Like jobq__txn_encoded, but appends a seal (driver/common/codec.h). */
jobq_slice jobq__txn_sealed(jobq__txn *txn);
/* Returns the sealed record with a field of its extension set. This uses the encoder. */
jobq_slice jobq__txn_with_field(jobq__txn *txn, jobq_slice record, uint8_t tag, jobq_slice field);
/* Returns the key that consists of `kind` and `name`. It does not disturb the encoder. */
jobq_slice jobq__txn_key(jobq__txn *txn, jobq__key_kind kind, jobq_slice name);
/* Returns the smallest key that sorts after `key`. */
jobq_slice jobq__txn_key_after(jobq__txn *txn, jobq_slice key);
/* Returns the range of up to `limit` keys that start with `prefix`. The prefix must not consist
 * only of 0xff bytes, because the range would then have no upper bound. */
jobq_kv_range jobq__txn_prefix_range(jobq__txn *txn, jobq_slice prefix, size_t limit);

/* ---- reading --------------------------------------------------------------------------------- */

/* These functions add a key or a range to the next read, so that one round trip serves many. The
 * caller keeps `range` alive until that read fills it. A range does not reflect the transaction's
 * own changes. */
void jobq__txn_prefetch(jobq__txn *txn, jobq_slice key);
void jobq__txn_prefetch_range(jobq__txn *txn, jobq_kv_range *range);
/* Reads what was prefetched, if anything. Returns `error`. */
int jobq__txn_fetch(jobq__txn *txn);
/* Iterates over a range: each call fills `page` with the next keys, starting with the first.
 * Returns false after the last page or an error. */
bool jobq__txn_next_page(jobq__txn *txn, jobq_kv_range *page);
/* Returns the key's value, including this transaction's changes, or an absent slice. Calls
 * jobq__txn_fetch if the key has not been read yet. */
jobq_slice jobq__txn_get(jobq__txn *txn, jobq_slice key);
/* Reads waiting jobs into each of the ranges, without reserving them (see jobq_peek). */
void jobq__txn_peek(jobq__txn *txn, jobq_peek_range *ranges, size_t count, bool with_bodies);
/* Reads the record of a peeked job into the empty batch `out`, without a large body. Returns NULL
 * if the job has been deleted since, or after an error. */
const jobq_record *jobq__txn_find_job(jobq__txn *txn, jobq_slice id, jobq_batch *out);

/* ---- taking the claim ------------------------------------------------------------------------ */

/* If process A is so slow that its claim expires and B takes it, A's commit fails. Before that
 * commit, A may read some keys from before B's changes and some from after, so it must not crash on
 * keys that contradict each other. */

/* Takes the claim, and reads the journal and what was prefetched. In `read`, the caller sets how
 * long the claim lasts, whether to take it from another process, and how much of the journal to
 * read. Returns 1 on success, 0 if another process has the claim, or an error code. */
int jobq__txn_try_claim(jobq__txn *txn, jobq_kv_read *read);
/* For API calls: calls `change` in a transaction that has the claim, and commits it. Waits for the
 * claim, and starts again if the claim is lost or a `no_wait` commit meets a lock. `change` reports
 * failure with jobq__txn_fail, in which case nothing is written. Returns 0 or an error code. */
int jobq__txn_run(jobq__store *store, jobq_slice queue,
                  void (*change)(jobq__txn *txn, void *user_data), void *user_data);
/* The same, but first calls `prefetch`, whose keys are then read together with the claim. */
int jobq__txn_prefetch_and_run(jobq__store *store, jobq_slice queue,
                               void (*prefetch)(jobq__txn *txn, void *user_data),
                               void (*change)(jobq__txn *txn, void *user_data), void *user_data);

/* ---- writing --------------------------------------------------------------------------------- */

/* These functions borrow their slices until the commit, so pass slices that the transaction owns or
 * that outlive it. */
void jobq__txn_put(jobq__txn *txn, jobq_slice key, jobq_slice value);
/* Like jobq__txn_put for a value from jobq__txn_sealed, but keeps any fields that a later version
 * of the library has added to the value that was read (driver/common/codec.h). */
void jobq__txn_update(jobq__txn *txn, jobq_slice key, jobq_slice record);
void jobq__txn_delete(jobq__txn *txn, jobq_slice key);

/* The same commit can also change the queue's jobs and its journal. */
void jobq__txn_push(jobq__txn *txn, const jobq_push *push);
void jobq__txn_append(jobq__txn *txn, jobq_slice message); /* to the queue's journal */
/* Moves a job from jobq__txn_peek to a position in a lane, even if the job was ready. */
void jobq__txn_move(jobq__txn *txn, const jobq_move *move);
void jobq__txn_admit(jobq__txn *txn, const jobq_admission *admission);

/* ---- committing ------------------------------------------------------------------------------ */

/* Adds the writes, pushes and messages of `other`, which must outlive the commit. */
void jobq__txn_merge(jobq__txn *txn, const jobq__txn *other);
/* Returns false once the commit is large, well before any size limit. Work of unbounded size
 * must then continue in a later transaction. */
bool jobq__txn_has_room(const jobq__txn *txn);

/* Applies the changes and releases the claim. Returns one of these, or another error code:
 *
 *     0                       success
 *     JOBQ_COMMIT_CLAIM_LOST  another process has taken the claim, or changed the `expected` key
 *     JOBQ_EFULL              `must_fit` was not met; the thread's last error is not set
 *     JOBQ_EUNKNOWN           the commit may or may not have been applied */
int jobq__txn_commit(jobq__txn *txn);

#endif
