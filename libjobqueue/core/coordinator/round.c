/* SPDX-License-Identifier: MIT
 *
 * One round of the coordinator. It takes the queue's claim (a lock that expires), reads a page of
 * the journal and the due timers, lets each module react, and commits the result atomically. If the
 * process dies before the commit, nothing has changed and the next round reads the same input.
 *
 * A round that fails is repeated with the first half of its inputs, and so on. If it still fails
 * with a single input, that input is set aside. If that fails too, the queue's rounds back off.
 */
#include "core/coordinator/round.h"

#include "core/coordinator/delivery.h"
#include "core/coordinator/inputs.h"
#include "core/flows/advance.h"
#include "core/limits/admission.h"
#include "core/schedules/tick.h"
#include "core/txn/round.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"
#include "util/str.h"

enum { CATCH_UP_PAUSE_MS = 5, MIN_BACKOFF_MS = 250, MAX_BACKOFF_DOUBLINGS = 5 };

/* A claim must outlast its round, or processes would keep invalidating each other's work. It must
 * also be short, because the queue waits for it to expire if its process dies. */
enum { MIN_CLAIM_MS = 250, MAX_CLAIM_MS = 10000, CLAIM_PER_DURATION = 4 };

static int64_t claim_length(int64_t last_duration_ms)
{
    const int64_t ms = CLAIM_PER_DURATION * last_duration_ms;

    return ms < MIN_CLAIM_MS ? MIN_CLAIM_MS : ms > MAX_CLAIM_MS ? MAX_CLAIM_MS : ms;
}

typedef struct {
    jobq__round_params *params;
    jobq__txn txn;
    jobq__inputs inputs;
    /* Of the current attempt: */
    jobq__round round;
    jobq_kv_range next_groups;
    jobq__outbox outbox;
    const jobq__tick_result *ticks;
} runner;

static jobq_slice failure_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_FAILURE, jobq__slice(NULL, 0));
}

static void prefetch(runner *self)
{
    jobq__txn_prefetch(&self->txn, failure_key(&self->txn));
    jobq__limits_prefetch(&self->round, &self->next_groups);
    jobq__schedules_prefetch(&self->txn);
    jobq__outbox_init(&self->outbox, &self->txn);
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
    params->added += commit->push_count;
    for (size_t i = 0; i < commit->admission_count; i++)
        params->added += (size_t)commit->admissions[i].count;
    return 0;
}

/* Handles the first `count` inputs and commits. See jobq__inputs_begin for `rejected`. */
static int attempt(runner *self, size_t count, const jobq__input *rejected)
{
    jobq__round_params *params = self->params;
    const size_t size = sizeof(params->warning);
    jobq__round *round = &self->round;

    params->warning[0] = '\0';
    jobq__txn_fetch(&self->txn);
    jobq__txn_delete(&self->txn, failure_key(&self->txn));
    jobq__inputs_begin(&self->inputs, count, rejected, round);
    jobq__limits_run(round, &self->next_groups); /* first, because it cannot postpone its writes */
    params->added = jobq__flows_run(round, &self->outbox, params->warning, size);
    jobq__outbox_store(&self->outbox);
    self->ticks = jobq__schedules_tick(round, params->warning, size);
    jobq__inputs_end(&self->inputs, round, params->warning, size);
    return commit_round(&self->outbox, params);
}

static int attempt_again(runner *self, size_t count, const jobq__input *rejected)
{
    jobq__error_clear();
    jobq__outbox_free(&self->outbox);
    jobq__txn_rollback(&self->txn);
    prefetch(self);
    return attempt(self, count, rejected);
}

/* Whether the same attempt would probably fail again. It has then changed nothing. */
static bool is_repeatable(int rc)
{
    return rc < 0 && rc != JOBQ_EUNKNOWN && rc != JOBQ_ENOMEM &&
           !jobq_error_is_retryable(jobq_error_last());
}

static jobq_slice copy_last_error(jobq__txn *txn)
{
    return jobq__txn_copy(txn, jobq__slice_text(jobq_error_message(jobq_error_last())));
}

static int run_attempts(runner *self)
{
    size_t count = self->inputs.count;
    int rc = attempt(self, count, /* rejected */ NULL);

    /* A single input is tried twice too, so that one unlucky call does not set it aside. */
    while (count > 0 && is_repeatable(rc)) {
        count = (count + 1) / 2;
        rc = attempt_again(self, count, /* rejected */ NULL);
        if (count == 1 && is_repeatable(rc)) {
            const jobq__input rejected = {.problem = copy_last_error(&self->txn),
                                          .is_unreadable = self->txn.has_unreadable_input};

            return rejected.problem.p ? attempt_again(self, count, &rejected) : rc;
        }
    }
    return rc;
}

/* Stores the error for `doctor`, and takes a claim that nobody will use. Until that expires, the
 * store reports to no process that the queue needs a round. */
static void share_backoff(jobq__txn *txn, jobq__round_params *params)
{
    jobq_kv_read read = {.claim_ms = params->backoff_ms};
    struct jobq_error cause;

    jobq__error_save(&cause);
    jobq__txn_rollback(txn);
    jobq__buf_adds(jobq__txn_encoder(txn), jobq_error_message(&cause));
    jobq__txn_put(txn, failure_key(txn), jobq__txn_sealed(txn));
    txn->commit.replicas = JOBQ_REPLICAS_NO_WAIT;
    jobq__txn_commit(txn);
    jobq__txn_rollback(txn);
    params->is_backoff_shared = jobq__txn_try_claim(txn, &read) > 0;
    jobq__error_restore(&cause);
}

static void back_off(jobq__txn *txn, jobq__round_params *params, int rc)
{
    const int doublings =
        params->failures < MAX_BACKOFF_DOUBLINGS ? params->failures : MAX_BACKOFF_DOUBLINGS;

    params->backoff_ms = (int64_t)MIN_BACKOFF_MS << doublings;
    params->failures = doublings + 1;
    jobq__format(params->warning, sizeof(params->warning),
                 "cannot advance the limits, schedules and flows of queue \"%.*s\", will try "
                 "again: %s",
                 (int)txn->queue.n, (const char *)txn->queue.p,
                 jobq_error_message(jobq_error_last()));
    if (is_repeatable(rc))
        share_backoff(txn, params);
}

int jobq__coordinator_run_round(jobq__store *store, jobq__round_params *params)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    runner self = {.params = params, .round = {.txn = &self.txn, .demand = params->demand}};
    jobq__txn *txn = &self.txn;
    int rc;

    params->committed = params->is_backoff_shared = false;
    params->added = 0;
    params->nested_rounds = 0;
    params->warning[0] = '\0';
    jobq__txn_init(txn, store, params->queue);
    prefetch(&self);
    rc = jobq__inputs_read(txn, claim_length(params->duration_ms), &self.inputs);
    params->now_ms = self.inputs.read.now_ms;
    if (rc > 0) {
        rc = run_attempts(&self);
        params->duration_ms = jobq__clock_mono_ms() - started_ms;
    }
    if (params->committed &&
        jobq__schedules_report(txn, self.ticks, params->on_skip, params->user_data))
        params->status.due_at_ms = params->now_ms;
    params->unreplicated = txn->commit.unreplicated;
    params->unfinished = self.round.has_backlog || params->unreplicated ||
                         (txn->wake_at_ms > 0 && txn->wake_at_ms <= txn->now_ms);
    if (params->committed && !params->unreplicated)
        jobq__outbox_deliver(&self.outbox, params);
    if (rc < 0)
        back_off(txn, params, rc);
    jobq__outbox_free(&self.outbox);
    jobq__txn_free(txn);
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
