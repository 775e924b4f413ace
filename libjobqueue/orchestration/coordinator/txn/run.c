/* SPDX-License-Identifier: MIT
 *
 * Runs a callback in a transaction that has the claim, and repeats it after a conflict.
 */
#include "orchestration/coordinator/txn/txn.h"

#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"
#include "util/rng.h"

enum {
    CLAIM_MS = 1000, /* when the claim expires */
    /* How long to wait for the claim before taking it by force. Busy workers could otherwise keep
     * the claim among themselves. */
    WAIT_MS = 100,
    TIMEOUT_MS = 10000, /* when to give up */
    PAUSE_MS = 16       /* the longest sleep between the first tries */
};

/* The result of a try that must be repeated. The store returns this code both for a lost claim and
 * for a failed compare-and-swap. */
enum { CONFLICT = JOBQ_COMMIT_CLAIM_LOST };

/* Releases the claim of a failed transaction with an empty commit. Every commit stores the queue's
 * flags and wake_at_ms, so this one passes them back unchanged. */
static void release_claim(jobq__txn *txn, const jobq_kv_read *read)
{
    jobq_kv_commit release = {.queue = txn->queue,
                              .claim = read->claim,
                              .flags = read->flags,
                              .wake_at_ms = read->wake_at_ms,
                              .replicas = JOBQ_REPLICAS_NO_WAIT};
    struct jobq_error cause;

    jobq__error_save(&cause);
    jobq__store_kv_commit(txn->store, &release); /* if this fails, the claim expires */
    jobq__error_restore(&cause);
}

/* Commits, or releases the claim if the changes cannot be applied. `claim_read` is the read that
 * took the claim. Returns 0, an error code, or CONFLICT. */
static int commit_or_release(jobq__txn *txn, const jobq_kv_read *claim_read)
{
    bool may_have_failed_condition;
    int rc;

    if (txn->error) {
        release_claim(txn, claim_read);
        rc = txn->error;
    } else {
        rc = jobq__txn_commit(txn);
    }

    if (rc == JOBQ_EBUSY && txn->commit.no_wait) {
        jobq__error_clear();
        rc = CONFLICT;
    }

    /* If the `expected` key is locked or has changed, the result is CONFLICT although this process
     * still has the claim. The claim also remains if the commit was rejected because the queue is
     * full. */
    may_have_failed_condition = rc == CONFLICT && txn->commit.expected.key.p;
    if (may_have_failed_condition || txn->commit.result == JOBQ_EFULL)
        release_claim(txn, claim_read);
    return rc;
}

/* Returns 0, an error code, or CONFLICT. */
static int run_once(jobq__txn *txn, bool force, void (*change)(jobq__txn *, void *),
                    void *user_data)
{
    jobq_kv_read read = {.claim_ms = CLAIM_MS, .force = force};
    const int claimed = jobq__txn_try_claim(txn, &read);
    const int64_t old_wake_at_ms = txn->wake_at_ms;

    if (claimed <= 0)
        return claimed < 0 ? claimed : CONFLICT;
    change(txn, user_data);

    /* Suppose that `change` has added a schedule that is due in a minute. An idle worker may not
     * notice that wake_at_ms has changed to that future time. Setting it to now wakes a worker,
     * which then computes the real time from the stored timers. */
    if (txn->wake_at_ms != old_wake_at_ms && txn->wake_at_ms > txn->now_ms)
        txn->wake_at_ms = txn->now_ms;
    return commit_or_release(txn, &read);
}

/* Sleeps between two tries. A caller that waits for a locked key takes the claim with each try, and
 * would keep the workers from their rounds if its pauses did not grow. */
static void back_off(int64_t waited_ms)
{
    const uint64_t max_ms = (uint64_t)(PAUSE_MS + waited_ms / 8);

    jobq__fd_wait(/* only sleep */ -1, 1 + (int64_t)(jobq__rng_u64() % max_ms));
}

int jobq__txn_run(jobq__store *store, jobq_slice queue,
                  void (*change)(jobq__txn *txn, void *user_data), void *user_data)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    int64_t force_at_ms = started_ms + WAIT_MS;

    for (int64_t now_ms = started_ms; now_ms - started_ms < TIMEOUT_MS;
         now_ms = jobq__clock_mono_ms()) {
        const bool force = now_ms >= force_at_ms;
        jobq__txn txn;
        int rc;

        jobq__txn_init(&txn, store, queue);
        rc = run_once(&txn, force, change, user_data);
        jobq__txn_free(&txn);
        if (rc != CONFLICT)
            return rc;
        /* Two slow callers could take the claim from each other forever. Each therefore doubles its
         * total wait before it uses force again. */
        if (force)
            force_at_ms = now_ms + (now_ms - started_ms);
        back_off(now_ms - started_ms);
    }

    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, NULL, 0,
                                  "cannot update queue \"%.*s\": other processes kept it locked "
                                  "for %d seconds",
                                  (int)queue.n, (const char *)queue.p, TIMEOUT_MS / 1000);
}
