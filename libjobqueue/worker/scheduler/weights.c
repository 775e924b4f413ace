/* SPDX-License-Identifier: MIT
 *
 * Shares a worker among its queues by weight. weights.h explains the method. A turn is as many jobs
 * of a queue as its weight, and an exchange is the store call that acknowledges and fetches jobs.
 */
#include "worker/scheduler/weights.h"

#include "util/rng.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/demand.h"

static const int64_t one_turn = INT64_C(1) << 30;

static int64_t weight_of(const jobq__scheduler *scheduler, size_t i)
{
    return scheduler->settings->weights.values[i];
}

static int64_t cost_of_job(const jobq__scheduler *scheduler, size_t i)
{
    return one_turn / weight_of(scheduler, i);
}

static bool is_weighted_fetch(const jobq__scheduler *scheduler, const jobq_exchange *exchange)
{
    return scheduler->settings->weights.count > 0 && exchange->want > 0 &&
           !scheduler->input.hooks.fetched;
}

/* The queue that begins is drawn by weight. Workers that each run a single job would otherwise all
 * serve the same queue. */
void jobq__weights_init(jobq__scheduler *scheduler)
{
    size_t first = 0;
    uint64_t total = 0;

    for (size_t i = 0; i < scheduler->settings->weights.count; i++) {
        const uint64_t weight = (uint64_t)weight_of(scheduler, i);

        total += weight;
        if (jobq__rng_unit() * (double)total < (double)weight)
            first = i;
    }
    scheduler->weights->used[first] = -1;
}

/* ---- choosing -------------------------------------------------------------------------------- */

/* Jobs that go back to the store unstarted do not count. The refund precedes the store's answer,
 * because the same exchange may fetch those jobs again. */
static void refund(jobq__scheduler *scheduler, const jobq_settlement *settlement)
{
    if (settlement->op != JOBQ_OP_REQUEUE && settlement->op != JOBQ_OP_BLOCK)
        return;
    for (size_t i = 0; i < scheduler->settings->weights.count; i++)
        if (jobq__slice_equal(scheduler->queues[i], settlement->queue)) {
            scheduler->weights->used[i] -= cost_of_job(scheduler, i);
            scheduler->weights->empty[i] = false;
        }
}

/* Fills `order` with the queues that are not paused, least used first. Returns their number. */
static size_t sort_queues(jobq__scheduler *scheduler)
{
    jobq__weights *state = scheduler->weights;
    size_t count = 0;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        size_t position = count;

        if (scheduler->control->paused[i]) {
            state->used[i] = 0;
            continue;
        }
        for (; position > 0 && state->used[state->order[position - 1]] > state->used[i]; position--)
            state->order[position] = state->order[position - 1];
        state->order[position] = i;
        count++;
    }
    return count;
}

/* Makes `used` relative to the first queue, and limits it to one turn per job that the worker can
 * currently hold. A queue that supplied a large batch of short jobs would otherwise wait for an
 * equally large batch of another queue, even if those jobs take minutes. */
static void limit_leads(jobq__scheduler *scheduler, size_t count)
{
    jobq__weights *state = scheduler->weights;
    const int64_t slots = (int64_t)atomic_load(&scheduler->control_block->processes) *
                          scheduler->worker->shared.concurrency;
    const int64_t max = (1 + slots + scheduler->demand->prefetch_count) * one_turn;
    const int64_t least = state->used[state->order[0]];

    for (size_t k = 0; k < count; k++) {
        int64_t *used = &state->used[state->order[k]];

        *used = *used - least < max ? *used - least : max;
    }
}

/* The heaviest queue may supply all of `want`, and the others proportionally fewer jobs. Empty
 * queues are ignored, so that they do not make the batches of the others smaller. */
static size_t choose_size(const jobq__scheduler *scheduler, size_t count, size_t want)
{
    const jobq__weights *state = scheduler->weights;
    int64_t first = 0, heaviest = 0;

    for (size_t k = 0; k < count; k++) {
        const int64_t weight = weight_of(scheduler, state->order[k]);

        if (state->empty[state->order[k]])
            continue;
        first = first > 0 ? first : weight;
        heaviest = weight > heaviest ? weight : heaviest;
    }
    return heaviest > 0 ? (size_t)(((int64_t)want * first + heaviest - 1) / heaviest) : want;
}

void jobq__weights_prepare(jobq__scheduler *scheduler, jobq_exchange *exchange)
{
    jobq__weights *state = scheduler->weights;

    for (size_t i = 0; scheduler->settings->weights.count > 0 && i < exchange->settle_count; i++)
        refund(scheduler, &exchange->settle[i]);
    if (!is_weighted_fetch(scheduler, exchange))
        return;
    exchange->queue_count = sort_queues(scheduler);
    limit_leads(scheduler, exchange->queue_count);
    for (size_t k = 0; k < exchange->queue_count; k++)
        state->names[k] = scheduler->queues[state->order[k]];
    exchange->queues = state->names;
    exchange->want = choose_size(scheduler, exchange->queue_count, exchange->want);
}

/* ---- accounting ------------------------------------------------------------------------------ */

/* Empty queues forfeit the turns that the others have used meanwhile. They could otherwise save
 * turns while they are idle, and later keep the worker to themselves. */
static void forfeit_turns(jobq__scheduler *scheduler, size_t examined)
{
    jobq__weights *state = scheduler->weights;
    int64_t least = INT64_MAX;

    for (size_t k = 0; k < scheduler->control->served_count; k++)
        if (!state->empty[state->order[k]] && state->used[state->order[k]] < least)
            least = state->used[state->order[k]];
    for (size_t k = 0; k < examined; k++) {
        const size_t i = state->order[k];

        if (least == INT64_MAX)
            state->used[i] = 0; /* no queue is waiting, so none has anything to make up for */
        else if (state->empty[i] && state->used[i] < least)
            state->used[i] = least;
    }
}

void jobq__weights_record_exchange(jobq__scheduler *scheduler, const jobq_exchange *exchange)
{
    jobq__weights *state = scheduler->weights;
    const jobq_record *record = exchange->out->first;
    /* A short fetch proves nothing, because it may have been cut off by its size in bytes. */
    const bool exhausted = !record || exchange->exhausted;
    size_t k;

    if (!is_weighted_fetch(scheduler, exchange))
        return;
    /* The records are in the order of their queues. */
    for (k = 0; k < exchange->queue_count && (record || exhausted); k++) {
        const size_t i = state->order[k];

        for (; record && jobq__slice_equal(record->queue, state->names[k]); record = record->next)
            state->used[i] += cost_of_job(scheduler, i);
        /* Blocked jobs that only await an admission become ready before the next fetch. */
        state->empty[i] =
            (record || exhausted) && !(exchange->status[k].flags & JOBQ_QUEUE_HAS_RUNNABLE);
    }
    forfeit_turns(scheduler, k);
}
