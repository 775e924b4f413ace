/* SPDX-License-Identifier: MIT
 *
 * The parameters of `kv_read` and `kv_commit`, the coordinator's storage. A round begins with a
 * read, which takes the claim and returns keys and journal entries. Its commit stores the
 * decisions, deletes the processed entries and releases the claim.
 */
#ifndef JOBQ_DRIVER_INTERFACE_KV_H
#define JOBQ_DRIVER_INTERFACE_KV_H

#include "driver/interface/admission.h"
#include "driver/interface/journal.h"
#include "driver/interface/push.h"

/* The limits that the store layer enforces for one call. A read without a claim may ask for any
 * number of journal entries and arrivals. */
enum {
    JOBQ_KV_MAX_KEY = 512,    /* bytes */
    JOBQ_KV_MAX_KEYS = 16384, /* keys read, or keys written */
    JOBQ_KV_MAX_RANGES = 8,   /* ranges read */
    JOBQ_KV_MAX_ITEMS = 1000  /* any other list or limit, and the total of admitted jobs */
};

/* Reads the keys from `from` (inclusive) to `to` (exclusive) in ascending order. */
typedef struct {
    jobq_slice from, to;
    size_t limit;

    /* Output, allocated in the batch: */
    jobq_kv *items;
    size_t count;
    bool more; /* `limit` or max_bytes ended the read, so more keys may follow */
} jobq_kv_range;

/* Reads a queue's keys and journal, after optionally taking its claim. */
typedef struct {
    jobq_slice queue;

    /* --- the claim --- */
    /* If `claim` is not 0, it becomes the queue's claim token for claim_ms, unless another claim
     * has not expired yet. `force` replaces an unexpired claim too. */
    int64_t claim, claim_ms;
    bool force;

    /* --- what to read --- */
    jobq_kv *keys; /* the driver sets each value */
    size_t key_count;
    jobq_kv_range *ranges;
    size_t range_count;
    size_t max_entries;  /* journal entries other than arrivals, oldest first */
    size_t max_arrivals; /* arrivals, ordered by group */
    /* Only arrivals of groups that sort after this one are returned. Absent = all groups. */
    jobq_slice arrivals_after;
    /* A size limit for the journal and for each range. The item that reaches it is still
     * returned. */
    size_t max_bytes;
    jobq_batch *out;

    /* --- output --- */
    bool claim_refused; /* another process has the claim, so nothing was read */
    int64_t now_ms;
    int64_t wake_at_ms; /* `wake_at_ms` and `flags` of the last commit that had a claim */
    uint8_t flags;
    jobq_journal_entry *entries, *arrivals; /* allocated in the batch */
    size_t entry_count, arrival_count;
} jobq_kv_read;

enum { JOBQ_COMMIT_CLAIM_LOST = 1 };

/* Whether a commit waits for replicas. A driver ignores this if its server decides. */
enum {
    JOBQ_REPLICAS_LIKE_PUSH, /* whenever a push would wait */
    JOBQ_REPLICAS_NO_WAIT,   /* never: if a failover loses the commit, its work is repeated */
    /* For example, this commit hands a message to queue B, and the next deletes queue A's copy. A
     * failover that lost only the first would lose the message. If that is possible, and pushes
     * wait for replicas, the driver waits briefly. On a timeout, it sets `unreplicated`. */
    JOBQ_REPLICAS_BEFORE_OTHER_QUEUES
};

/* Changes one queue atomically. */
typedef struct {
    jobq_slice queue;

    /* --- the claim --- */
    /* If not 0, the commit applies only if this is still the queue's claim token, whether or not
     * the claim has expired. It then releases the claim and stores `wake_at_ms` and `flags`. */
    int64_t claim;
    int64_t wake_at_ms; /* when the coordinator must next run; 0 = never */
    uint8_t flags;      /* JOBQ_QUEUE_* */

    /* --- the key-value map --- */
    const jobq_kv *writes; /* the keys are distinct; an absent value deletes its key */
    size_t write_count;
    /* An optional compare-and-swap for a commit with a claim: one of the keys in `writes`, and the
     * value that was read (empty for none).
     *
     * The claim does not keep out an application's own transaction (transaction.h), which may have
     * written the key since the read. A driver that supports such transactions locks the key, and
     * reports JOBQ_COMMIT_CLAIM_LOST if its value differs. */
    jobq_kv expected;

    /* --- the journal --- */
    /* Journal entries and arrivals to delete, as returned by the read that took the claim. */
    const jobq_journal_entry *entries, *arrivals;
    size_t entry_count, arrival_count;
    const jobq_slice *messages; /* opaque requests to the coordinator, appended in this order */
    size_t message_count;

    /* --- jobs under limits (admission.h) --- */
    /* A move puts a job into another lane, so apply the moves before the admissions. They need a
     * claim, and name at most JOBQ_KV_MAX_KEYS distinct jobs. */
    const jobq_move *moves;
    size_t move_count;
    const jobq_admission *admissions; /* the groups are distinct */
    size_t admission_count;

    /* --- new jobs for this queue --- */
    /* For example, the next job of a chain. Each push gets its own result, and a rejected one does
     * not fail the commit, except with `must_fit`. jobq_push.guard is never set.
     *
     * Some drivers leave an application's push to the coordinator (jobq_push.deferred). Only those
     * must handle an id that may exist, or an on_duplicate other than JOBQ_DUPLICATE_KEEP. */
    jobq_push *pushes;
    size_t push_count;
    bool must_fit; /* change nothing if the pushes would exceed the queue's capacity */

    /* --- how to commit --- */
    /* Fail with JOBQ_EBUSY if a row that the pushes or `expected` need stays locked for more than
     * a few milliseconds. */
    bool no_wait;
    /* The commit advances work that is already stored, so a store that is out of memory should
     * accept it. A claim implies this, unless `must_fit` is set. */
    bool helps_to_drain;
    uint8_t replicas; /* JOBQ_REPLICAS_* */

    /* --- output --- */
    int result;        /* 0, or with nothing changed JOBQ_COMMIT_CLAIM_LOST or JOBQ_EFULL */
    bool unreplicated; /* initially false; see JOBQ_REPLICAS_BEFORE_OTHER_QUEUES */
    int64_t now_ms;
    jobq_queue_status status; /* after a successful commit that had a claim */
} jobq_kv_commit;

#endif
