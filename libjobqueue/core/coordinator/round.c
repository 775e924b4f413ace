/* SPDX-License-Identifier: MIT
 *
 * One round of the coordinator. It takes the queue's claim (a lock that expires), reads a page of
 * the journal and the due timers, lets each module react, and commits the result atomically. If the
 * process dies before the commit, nothing has changed and the next round reads the same input.
 */
#include "core/coordinator/round.h"

#include "core/coordinator/delivery.h"
#include "core/flows/advance.h"
#include "core/limits/admission.h"
#include "core/schedules/tick.h"
#include "core/txn/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"

/* Each of these may concern another group and change several keys, which must all fit into one
 * commit (JOBQ_KV_MAX_KEYS). */
enum { MAX_ENTRIES = 500, MAX_ARRIVALS = 500, MAX_TIMERS = 100 };
enum { CATCH_UP_PAUSE_MS = 5 };

/* A claim must outlast its round, or processes would keep invalidating each other's work. It must
 * also be short, because the queue waits for it to expire if its process dies. */
enum { MIN_CLAIM_MS = 250, MAX_CLAIM_MS = 10000, CLAIM_PER_DURATION = 4 };

static int64_t claim_length(int64_t last_duration_ms)
{
    const int64_t ms = CLAIM_PER_DURATION * last_duration_ms;

    return ms < MIN_CLAIM_MS ? MIN_CLAIM_MS : ms > MAX_CLAIM_MS ? MAX_CLAIM_MS : ms;
}

/* Arrivals are ordered by group, and the claim's read returns the first page. If that page is full,
 * one group's backlog may be hiding other groups. This function then reads the page after the group
 * at which the last round stopped, so that all groups take turns. */
static void rotate_arrivals(jobq__txn *txn, jobq_slice cursor_key, jobq_kv_read *read)
{
    jobq_kv_read next = {.queue = txn->queue,
                         .max_arrivals = MAX_ARRIVALS,
                         .arrivals_after = jobq__txn_get(txn, cursor_key),
                         .max_bytes = read->max_bytes,
                         .out = read->out};

    if (read->arrival_count < MAX_ARRIVALS) {
        jobq__txn_delete(txn, cursor_key);
        return;
    }
    if (next.arrivals_after.p)
        jobq__txn_fail(txn, jobq__store_kv_read(txn->store, &next));
    if (!txn->error && next.arrival_count > 0) {
        read->arrivals = next.arrivals;
        read->arrival_count = next.arrival_count;
    }
    jobq__txn_put(txn, cursor_key, read->arrivals[read->arrival_count - 1].group);
}

/* Returns 1 with `round` filled in, 0 if another process has the claim, or an error code. */
static int begin_round(jobq__round *round, jobq__round_params *params)
{
    jobq__txn *txn = round->txn;
    jobq_kv_read read = {.claim_ms = claim_length(params->duration_ms),
                         .max_entries = MAX_ENTRIES,
                         .max_arrivals = MAX_ARRIVALS};
    jobq_kv_range timers = jobq__timers_range(txn, MAX_TIMERS);
    jobq__timer *due_timers = jobq__txn_alloc(txn, MAX_TIMERS * sizeof(*due_timers));
    const jobq_slice cursor_key =
        jobq__txn_key(txn, JOBQ__KEY_ARRIVAL_CURSOR, jobq__slice(NULL, 0));
    int claimed;

    jobq__txn_prefetch(txn, cursor_key);
    jobq__txn_prefetch_range(txn, &timers);
    claimed = jobq__txn_try_claim(txn, &read);
    params->now_ms = read.now_ms;
    if (claimed <= 0)
        return claimed;
    rotate_arrivals(txn, cursor_key, &read);
    round->entries = txn->commit.entries = read.entries;
    round->has_backlog = read.entry_count == MAX_ENTRIES;
    round->entry_count = txn->commit.entry_count =
        jobq__flows_limit_entries(read.entries, read.entry_count, &round->has_backlog);
    round->arrivals = txn->commit.arrivals = read.arrivals;
    round->arrival_count = txn->commit.arrival_count = read.arrival_count;
    round->timers = due_timers;
    round->timer_count = jobq__timers_take_due(txn, &timers, due_timers);
    return 1;
}

/* A round that a failover loses is run again, because its journal entries and timers reappear. That
 * is not enough if another queue has acted on it. The destination of a message would ignore a
 * different message with the same number, and a sender would have deleted its reminder. */
static int commit_round(const jobq__outbox *outbox, jobq__round_params *params)
{
    jobq_kv_commit *commit = &outbox->txn->commit;
    const bool is_local = !params->sender && jobq__outbox_is_empty(outbox);
    int rc;

    commit->replicas = is_local ? JOBQ_REPLICAS_NO_WAIT : JOBQ_REPLICAS_BEFORE_OTHER_QUEUES;
    rc = jobq__txn_commit(outbox->txn);
    if (rc != 0)
        return rc == JOBQ_COMMIT_CLAIM_LOST ? 0 : rc;
    params->committed = true;
    params->now_ms = commit->now_ms;
    params->status = commit->status;
    params->added = commit->push_count;
    for (size_t i = 0; i < commit->admission_count; i++)
        params->added += (size_t)commit->admissions[i].count;
    return 0;
}

int jobq__coordinator_run_round(jobq__store *store, jobq__round_params *params)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    jobq__txn txn;
    jobq__round round = {.txn = &txn, .demand = params->demand};
    jobq_kv_range next_groups;
    jobq__outbox outbox;
    const jobq__tick_result *ticks = NULL;
    int rc;

    params->committed = false;
    params->added = 0;
    params->nested_rounds = 0;
    params->warning[0] = '\0';
    jobq__txn_init(&txn, store, params->queue);
    jobq__limits_prefetch(&round, &next_groups);
    jobq__schedules_prefetch(&txn);
    jobq__outbox_init(&outbox, &txn);
    rc = begin_round(&round, params);
    if (rc > 0) {
        jobq__limits_run(&round, &next_groups); /* first, because it cannot postpone its writes */
        jobq__flows_run(&round, &outbox, params->warning, sizeof(params->warning));
        jobq__outbox_store(&outbox);
        ticks = jobq__schedules_tick(&round, params->warning, sizeof(params->warning));
        rc = commit_round(&outbox, params);
        params->duration_ms = jobq__clock_mono_ms() - started_ms;
    }
    if (params->committed &&
        jobq__schedules_report(&txn, ticks, params->on_skip, params->user_data))
        params->status.due_at_ms = params->now_ms;
    params->unreplicated = txn.commit.unreplicated;
    params->unfinished = round.has_backlog || params->unreplicated ||
                         (txn.wake_at_ms > 0 && txn.wake_at_ms <= txn.now_ms);
    if (params->committed && !params->unreplicated)
        jobq__outbox_deliver(&outbox, params);
    jobq__outbox_free(&outbox);
    jobq__txn_free(&txn);
    return rc;
}

void jobq__coordinator_catch_up(jobq__store *store, jobq_slice queue, int64_t timeout_ms)
{
    const int64_t until_ms = jobq__clock_mono_ms() + timeout_ms;
    jobq__round_params round = {.queue = queue};

    while (jobq__coordinator_run_round(store, &round) == 0 &&
           (!round.committed || round.unfinished) && jobq__clock_mono_ms() < until_ms) {
        /* Another process has this queue's claim, or that of a queue to which it sends. */
        if (!round.committed || round.status.due_at_ms > round.now_ms)
            jobq__fd_wait(/* only sleep */ -1, CATCH_UP_PAUSE_MS);
    }
    jobq__error_clear();
}
