/* SPDX-License-Identifier: MIT
 *
 * A round takes the claim, reads its inputs, lets the modules add the consequences to a
 * transaction, commits, and delivers the outbox. The commit deletes the inputs, so if the process
 * dies earlier, the next round reads them again.
 *
 * One bad input must not stop the queue. A failed attempt is repeated with the first half of its
 * inputs, and so on. A single input that still fails is set aside. If that fails too, all processes
 * back off from the queue's rounds.
 */
#include "orchestration/coordinator/round.h"

#include <string.h>

#include "orchestration/coordinator/deferred.h"
#include "orchestration/coordinator/inputs.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/coordinator/txn/round_data.h"
#include "orchestration/flows/advance.h"
#include "orchestration/limits/admission.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum { MIN_BACKOFF_MS = 250, MAX_BACKOFF_DOUBLINGS = 5 };

/* A claim must outlast its round, or processes would keep invalidating each other's work. It must
 * also be short, because the queue waits for it to expire if its process dies. */
enum { MIN_CLAIM_MS = 250, MAX_CLAIM_MS = 10000, CLAIM_SAFETY_FACTOR = 4 };

static int64_t claim_length(int64_t last_duration_ms)
{
    const int64_t ms = CLAIM_SAFETY_FACTOR * last_duration_ms;

    return jobq__min(jobq__max(ms, MIN_CLAIM_MS), MAX_CLAIM_MS);
}

/* The state of one round, which may need several attempts under the same claim. */
typedef struct {
    jobq__round_params *params;
    jobq__txn txn;
    jobq__inputs inputs;
    /* Of the current attempt: */
    jobq__round round; /* what limits/, flows/ and schedules/ see */
    jobq_kv_range next_groups;
    jobq__outbox outbox;
    const jobq__tick_result *ticks; /* what the schedules have pushed or skipped */
} runner;

/* ---- one attempt ----------------------------------------------------------------------------- */

/* The key that holds the error of the queue's last round, for `jobqueue doctor`. */
static jobq_slice failure_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_FAILURE, jobq__slice(NULL, 0));
}

static void prefetch_keys(runner *self)
{
    jobq__txn_prefetch(&self->txn, failure_key(&self->txn));
    jobq__limits_prefetch(&self->round, &self->next_groups);
    jobq__schedules_prefetch(&self->txn);
    jobq__outbox_init(&self->outbox, &self->txn);
}

/* Commits, and writes the result to `params`. Returns 0 or an error code. Losing the claim is not
 * an error, but leaves `committed` false.
 *
 * The commit usually need not wait for replicas: if a failover loses it, its inputs reappear and
 * the round is run again. It must wait if messages between queues are involved, because the other
 * queue would keep the effects of the lost commit. If the replicas do not confirm it in time, the
 * round is `unreplicated`, and leaves the delivery of its messages to a later round. */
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

/* Handles the first `count` inputs and commits. See jobq__inputs_begin for `set_aside_reason`. */
static int attempt(runner *self, size_t count, const jobq__input *set_aside_reason)
{
    jobq__round_params *params = self->params;
    const size_t warning_size = sizeof(params->warning);
    jobq__round *round = &self->round;

    params->warning[0] = round->cost_warning[0] = '\0';
    jobq__txn_fetch(&self->txn); /* after a rollback, reads the prefetched keys again */
    jobq__txn_delete(&self->txn, failure_key(&self->txn));
    jobq__inputs_begin(&self->inputs, count, set_aside_reason, round);

    /* A commit holds a limited number of writes. Limits go first, because they cannot leave any of
     * their writes for the next round. */
    jobq__limits_run(round, &self->next_groups);
    params->added = jobq__deferred_run(round);
    params->added += jobq__flows_run(round, &self->outbox, params->warning, warning_size);
    jobq__outbox_store(&self->outbox);
    self->ticks = jobq__schedules_tick(round, params->warning, warning_size);

    jobq__inputs_end(&self->inputs, round, params->warning, warning_size);
    return commit_round(&self->outbox, params);
}

/* ---- trying again with fewer inputs ---------------------------------------------------------- */

static int roll_back_and_attempt(runner *self, size_t count, const jobq__input *set_aside_reason)
{
    jobq__error_clear();
    jobq__outbox_free(&self->outbox);
    jobq__txn_rollback(&self->txn);
    prefetch_keys(self);
    return attempt(self, count, set_aside_reason);
}

/* JOBQ_EUNKNOWN does not count, because it means that the commit may have been applied. */
bool jobq__round_error_is_permanent(int rc)
{
    return rc < 0 && rc != JOBQ_EUNKNOWN && rc != JOBQ_ENOMEM &&
           !jobq_error_is_retryable(jobq_error_last());
}

static jobq_slice copy_last_error(jobq__txn *txn)
{
    return jobq__txn_copy(txn, jobq__slice_text(jobq_error_message(jobq_error_last())));
}

/* Sets the first input aside with the error that it has just caused. Returns `attempt_error` if
 * there is no memory to do so. */
static int set_first_input_aside(runner *self, int attempt_error)
{
    const jobq__input reason = {.problem = copy_last_error(&self->txn),
                                .is_unreadable = self->txn.has_unreadable_input};

    return reason.problem.p ? roll_back_and_attempt(self, /* count */ 1, &reason) : attempt_error;
}

/* Returns 0, or the error of the last attempt. */
static int run_attempts(runner *self)
{
    size_t count = self->inputs.count;
    int rc = attempt(self, count, /* set_aside_reason */ NULL);

    /* JOBQ_EBUSY can mean that a deferred push or signal must change a job whose row is locked. All
     * deferred inputs are then left for a later round, to keep them in order. */
    if (rc == JOBQ_EBUSY && jobq__inputs_omit_deferred(&self->txn, &self->inputs)) {
        self->params->found_locked_job = true;
        count = self->inputs.count;
        rc = self->txn.error ? self->txn.error
                             : roll_back_and_attempt(self, count, /* set_aside_reason */ NULL);
    }

    /* The count is rounded up, so a round that began with one input also gets a second try before
     * giving up on it. */
    while (count > 0 && jobq__round_error_is_permanent(rc)) {
        count = (count + 1) / 2;
        rc = roll_back_and_attempt(self, count, /* set_aside_reason */ NULL);
        if (count == 1 && jobq__round_error_is_permanent(rc))
            return set_first_input_aside(self, rc);
    }
    return rc;
}

/* ---- backing off ----------------------------------------------------------------------------- */

/* Stores the error for `doctor`, and takes a claim that nobody will use. Until that expires, the
 * store reports to no process that the queue needs a round. */
static void make_all_processes_back_off(jobq__txn *txn, jobq__round_params *params)
{
    jobq_kv_read read = {.claim_ms = params->backoff_ms};
    struct jobq_error cause;

    jobq__error_save(&cause);
    jobq__txn_rollback(txn);
    jobq__buf_adds(jobq__txn_encoder(txn), jobq_error_message(&cause));
    jobq__txn_put(txn, failure_key(txn), jobq__txn_sealed(txn));
    txn->commit.replicas = JOBQ_REPLICAS_NO_WAIT;
    jobq__txn_commit(txn);

    /* The commit has released the round's claim. Clear `txn`, and reuse it to take the new one. */
    jobq__txn_rollback(txn);
    params->is_backoff_shared = jobq__txn_try_claim(txn, &read) > 0;
    jobq__error_restore(&cause);
}

static void back_off(jobq__txn *txn, jobq__round_params *params, int rc)
{
    const int doublings =
        params->failures < MAX_BACKOFF_DOUBLINGS ? params->failures : MAX_BACKOFF_DOUBLINGS;

    params->backoff_ms = (int64_t)MIN_BACKOFF_MS << doublings;
    params->failures = doublings + 1; /* stops growing with the backoff */
    jobq__format(params->warning, sizeof(params->warning),
                 "cannot advance the limits, schedules and flows of queue \"%.*s\", will try "
                 "again: %s",
                 (int)txn->queue.n, (const char *)txn->queue.p,
                 jobq_error_message(jobq_error_last()));
    if (jobq__round_error_is_permanent(rc))
        make_all_processes_back_off(txn, params);
}

/* ---- delivering messages --------------------------------------------------------------------- */

/* The sender of a message also runs the rounds of its destination, which may have no worker. This
 * is recursive, because those rounds may send messages too. */

enum {
    ROUNDS_PER_DESTINATION = 4,
    MAX_NESTED_ROUNDS = 16 /* for all destinations, and for the destinations of those */
};

/* Returns the round of `queue` that is on the call stack, or NULL. */
static jobq__round_params *find_enclosing_round(jobq__round_params *params, jobq_slice queue)
{
    while (!jobq__slice_equal(params->queue, queue)) {
        if (!params->sender)
            return NULL;
        params = params->sender;
    }
    return params;
}

static jobq__round_params *outermost_round(jobq__round_params *params)
{
    while (params->sender)
        params = params->sender;
    return params;
}

/* Runs rounds for `queue`, so that it processes the messages from `sender`. Returns false if the
 * sender must try again later. */
static bool run_destination_rounds(jobq__store *store, void *user_data, jobq_slice queue)
{
    jobq__round_params *sender = user_data;
    jobq__round_params destination = {.queue = queue, .sender = sender};
    jobq__round_params *outermost = outermost_round(sender);
    jobq__round_params *enclosing = find_enclosing_round(sender, queue);

    /* If queue A sends to B and B answers, a round of A is already on the call stack. Recursing
     * might never end, so the caller of A's round is asked to run another round instead. */
    if (enclosing) {
        enclosing->unfinished = true;
        enclosing->status.due_at_ms = enclosing->now_ms;
        return true;
    }

    for (int i = 0; i < ROUNDS_PER_DESTINATION && outermost->nested_rounds < MAX_NESTED_ROUNDS;
         i++) {
        outermost->nested_rounds++;
        jobq__coordinator_run_round(store, &destination); /* an error leaves `committed` false */
        if (destination.warning[0])
            memcpy(sender->warning, destination.warning, sizeof(destination.warning));
        if (!destination.committed || destination.unreplicated)
            return false;
        if (!destination.unfinished)
            return true;
    }
    return false;
}

static void deliver_messages(jobq__outbox *outbox, jobq__round_params *params)
{
    jobq__outbox_delivery delivery = {.process = run_destination_rounds,
                                      .user_data = params,
                                      .warning = params->warning,
                                      .warning_size = sizeof(params->warning)};

    jobq__outbox_deliver(outbox, &delivery);
    params->added += delivery.delivered; /* the worker may also serve the destinations */
    params->unfinished |= delivery.unfinished;
}

/* ---- the round ------------------------------------------------------------------------------- */

static void report_outcome(runner *self)
{
    jobq__round_params *params = self->params;
    const jobq__txn *txn = &self->txn;
    const bool is_due_again = txn->wake_at_ms > 0 && txn->wake_at_ms <= txn->now_ms;

    if (params->committed) {
        const bool schedules_need_round =
            jobq__schedules_report(txn, self->ticks, params->on_skip, params->user_data);

        if (schedules_need_round) /* to count the runs that the commit has skipped as duplicates */
            params->status.due_at_ms = params->now_ms;
    }
    params->has_skipped_jobs = params->committed && self->round.has_skipped_jobs;
    params->has_capped_demand = params->committed && self->round.demand < params->demand;
    params->admitted_priority = params->committed ? self->round.admitted_priority : 0;
    jobq__format(params->cost_warning, sizeof(params->cost_warning), "%s",
                 params->committed ? self->round.cost_warning : "");
    params->unreplicated = txn->commit.unreplicated;
    params->unfinished = self->round.has_backlog || params->unreplicated || is_due_again;
}

int jobq__coordinator_run_round(jobq__store *store, jobq__round_params *params)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    runner self = {.params = params,
                   .round = {.txn = &self.txn,
                             .demand = params->demand,
                             .immediate_demand = params->immediate_demand,
                             .min_priority = params->min_priority}};
    jobq__txn *txn = &self.txn;
    int claimed, rc;

    params->committed = params->found_locked_job = params->is_backoff_shared = false;
    params->added = 0;
    params->nested_rounds = 0;
    params->warning[0] = '\0';

    jobq__txn_init(txn, store, params->queue);
    prefetch_keys(&self);
    jobq__flows_prefetch(txn, &params->done_member);
    claimed = jobq__inputs_read(txn, claim_length(params->duration_ms), &self.inputs);
    params->now_ms = self.inputs.read.now_ms;
    rc = claimed < 0 ? claimed : 0;
    if (claimed > 0) {
        rc = run_attempts(&self);
        params->duration_ms = jobq__clock_mono_ms() - started_ms;
    }

    report_outcome(&self);
    if (params->committed && !params->unreplicated)
        deliver_messages(&self.outbox, params);
    if (rc < 0)
        back_off(txn, params, rc);
    jobq__outbox_free(&self.outbox);
    jobq__txn_free(txn);
    return rc;
}

/* Whether none of the examined jobs could start, but jobs behind them might. */
static bool has_only_skipped_jobs(const jobq__round_params *params)
{
    return params->has_skipped_jobs && params->added == 0 &&
           params->status.flags & JOBQ_QUEUE_HAS_RUNNABLE;
}

int jobq__coordinator_meet_demand(jobq__store *store, jobq__round_params *params)
{
    enum { MAX_ROUNDS = 4 };
    int rc = 0;

    for (int i = 0; i < MAX_ROUNDS; i++) {
        rc = jobq__coordinator_run_round(store, params);
        if (!has_only_skipped_jobs(params) || params->warning[0])
            break;
    }
    return rc;
}
