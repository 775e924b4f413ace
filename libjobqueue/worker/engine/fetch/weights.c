/* SPDX-License-Identifier: MIT
 *
 * With weights of 3 and 1, a busy worker takes three jobs from its first queue for each job from
 * the second.
 *
 * The method is weighted fair queuing. A queue's usage is the number of jobs fetched from it,
 * divided by its weight, and the worker tries to keep all usages equal. exchange.c calls this file
 * around each exchange:
 *
 * 1. jobq__weights_prepare sorts the queues by usage, lowest first. The store takes jobs from a
 *    later queue only if the earlier ones run out.
 * 2. jobq__weights_record_exchange adds the fetched jobs to the usage of their queues.
 *
 * For example, if queue A has weight 3, B has weight 1, and there is room for six jobs each time:
 *
 *     usage of A   usage of B   next fetch
 *     0            0            6 jobs from A
 *     2            0            2 jobs from B (see choose_fetch_size)
 *     2            2            6 jobs from A
 *
 * With urgent_queues_first, priorities also act between queues (rule W9). Only a fetch reveals a
 * priority, so that of a queue's latest job stands for its next. A queue that is less urgent than
 * another supplies a single job, and then falls URGENT_TURNS behind that other queue. It cannot be
 * skipped altogether, because it may have received an urgent job.
 */
#include "worker/engine/fetch/weights.h"

#include "config/settings.h"
#include "util/rng.h"
#include "worker/engine/children/demand.h"
#include "worker/engine/control/pause_state.h"
#include "worker/engine/periodic/coordination.h"

/* Usage is a fixed-point number, in which this value represents 1. */
static const int64_t usage_unit = INT64_C(1) << 30;

/* A higher number would let fewer jobs overtake urgent ones, but an urgent job would wait longer in
 * a queue whose previous job was not urgent. */
enum { URGENT_TURNS = 10 };

static int64_t weight_of(const jobq__engine *engine, size_t queue)
{
    return engine->settings->weights.values[queue];
}

static int64_t usage_per_job(const jobq__engine *engine, size_t queue)
{
    return usage_unit / weight_of(engine, queue);
}

static bool is_weighted_fetch(const jobq__engine *engine, const jobq_exchange *exchange)
{
    return engine->settings->weights.count > 0 && exchange->want > 0 &&
           !engine->input.hooks.is_fetching;
}

/* The queue that begins is drawn by weight. Workers that each run a single job would otherwise all
 * serve the same queue. */
void jobq__weights_init(jobq__engine *engine)
{
    size_t first = 0;
    uint64_t total = 0;

    for (size_t queue = 0; queue < engine->settings->weights.count; queue++) {
        const uint64_t weight = (uint64_t)weight_of(engine, queue);

        total += weight;
        /* Weighted reservoir sampling. */
        if (jobq__rng_unit() * (double)total < (double)weight)
            first = queue;
    }
    engine->weights->usage[first] = -1; /* just below the others, which are 0 */
}

/* ---- priorities between queues --------------------------------------------------------------- */

static bool can_supply_jobs(jobq__engine *engine, size_t queue)
{
    return !engine->weights->empty[queue] && !engine->pauses->paused[queue] &&
           !jobq__coordination_is_demoted(engine, engine->queues[queue]);
}

/* Returns the most urgent queue that has jobs, or `queue` if none is more urgent than that. */
static size_t find_more_urgent(jobq__engine *engine, size_t queue)
{
    const jobq__weights *state = engine->weights;
    size_t found = queue;

    if (!engine->settings->urgent_queues_first || state->empty[queue] ||
        !state->has_priority[queue])
        return queue;
    for (size_t other = 0; other < engine->settings->weights.count; other++)
        if (state->priority[other] > state->priority[found] && can_supply_jobs(engine, other))
            found = other;
    return found;
}

static bool is_less_urgent(jobq__engine *engine, size_t queue)
{
    return find_more_urgent(engine, queue) != queue;
}

/* Whether a whole batch from this queue could hold up more urgent jobs. */
static bool must_fetch_single_job(jobq__engine *engine, size_t queue)
{
    return engine->settings->urgent_queues_first &&
           (!engine->weights->has_priority[queue] || is_less_urgent(engine, queue));
}

static void fall_behind_if_less_urgent(jobq__engine *engine, size_t queue)
{
    const size_t urgent = find_more_urgent(engine, queue);

    if (urgent != queue)
        engine->weights->usage[queue] = engine->weights->usage[urgent] + URGENT_TURNS * usage_unit;
}

/* ---- choosing -------------------------------------------------------------------------------- */

/* Takes back the usage of a job that this settlement returns to the store unstarted. That is done
 * before the store has answered, because the same exchange may fetch the job again. */
static void subtract_returned_job(jobq__engine *engine, const jobq_settlement *settlement)
{
    if (settlement->op != JOBQ_OP_REQUEUE && settlement->op != JOBQ_OP_BLOCK)
        return;
    for (size_t queue = 0; queue < engine->settings->weights.count; queue++)
        if (jobq__slice_equal(engine->queues[queue], settlement->queue)) {
            const size_t urgent = find_more_urgent(engine, queue);
            int64_t *usage = engine->weights->usage;

            /* A less urgent queue gets its turn back, or it might never start a job. */
            if (urgent != queue && settlement->op == JOBQ_OP_REQUEUE)
                usage[queue] = jobq__min(usage[queue], usage[urgent]);
            usage[queue] -= usage_per_job(engine, queue);
            engine->weights->empty[queue] = false;
        }
}

static int64_t sort_key(jobq__engine *engine, size_t queue)
{
    const bool is_demoted = jobq__coordination_is_demoted(engine, engine->queues[queue]);

    return is_demoted ? INT64_MAX : engine->weights->usage[queue];
}

/* Fills `order` with the queues that are not paused, lowest usage first. Returns their number. */
static size_t sort_queues(jobq__engine *engine)
{
    jobq__weights *state = engine->weights;
    size_t count = 0;

    for (size_t queue = 0; queue < engine->worker->queue_count; queue++) {
        size_t position = count;

        if (engine->pauses->paused[queue]) {
            state->usage[queue] = 0;
            continue;
        }
        /* Insertion sort, which keeps the configured order among equal queues. */
        while (position > 0 &&
               sort_key(engine, state->order[position - 1]) > sort_key(engine, queue)) {
            state->order[position] = state->order[position - 1];
            position--;
        }
        state->order[position] = queue;
        count++;
    }
    return count;
}

/* Subtracts the lowest usage from all of them, and caps the rest at about the number of jobs that
 * the worker can hold now. Without the cap, a queue that supplied a large batch of short jobs would
 * wait for an equally large batch of another queue, even if those jobs take minutes. */
static void normalize_usage(jobq__engine *engine, size_t count)
{
    jobq__weights *state = engine->weights;
    const int64_t max_running = (int64_t)atomic_load(&engine->control_block->pool_size) *
                                engine->worker->shared.concurrency;
    const int64_t max_usage = (1 + max_running + engine->demand->prefetch_count) * usage_unit;
    const int64_t lowest = state->usage[state->order[0]];

    for (size_t position = 0; position < count; position++) {
        const size_t queue = state->order[position];
        const int64_t behind = is_less_urgent(engine, queue) ? URGENT_TURNS * usage_unit : 0;

        state->usage[queue] = jobq__min(state->usage[queue] - lowest, max_usage + behind);
    }
}

/* Returns `want`, scaled by the weight of the first queue relative to the highest weight. A queue
 * with a low weight thus gets a small batch, and does not hold up the others for long. Empty queues
 * are ignored, so that they do not make the fetches of the others smaller. */
static size_t choose_fetch_size(jobq__engine *engine, size_t count, size_t want)
{
    const jobq__weights *state = engine->weights;
    int64_t first_weight = 0, max_weight = 0;

    for (size_t position = 0; position < count; position++) {
        const int64_t weight = weight_of(engine, state->order[position]);

        if (state->empty[state->order[position]])
            continue;
        if (first_weight == 0 && must_fetch_single_job(engine, state->order[position]))
            return 1;
        if (first_weight == 0)
            first_weight = weight;
        max_weight = jobq__max(max_weight, weight);
    }
    if (max_weight == 0)
        return want;
    return (size_t)(((int64_t)want * first_weight + max_weight - 1) / max_weight); /* rounded up */
}

void jobq__weights_prepare(jobq__engine *engine, jobq_exchange *exchange)
{
    jobq__weights *state = engine->weights;

    if (engine->settings->weights.count == 0)
        return;
    for (size_t i = 0; i < exchange->settle_count; i++)
        subtract_returned_job(engine, &exchange->settle[i]);
    if (!is_weighted_fetch(engine, exchange))
        return;

    exchange->queue_count = sort_queues(engine);
    normalize_usage(engine, exchange->queue_count);
    for (size_t position = 0; position < exchange->queue_count; position++)
        state->names[position] = engine->queues[state->order[position]];
    exchange->queues = state->names;
    exchange->want = choose_fetch_size(engine, exchange->queue_count, exchange->want);
}

/* ---- accounting ------------------------------------------------------------------------------ */

/* Raises each empty queue to the lowest usage among the queues that have jobs. An idle queue would
 * otherwise fall far behind, and have the worker to itself when its jobs arrive. `examined` is the
 * number of queues that the fetch has read. */
static void raise_usage_of_empty_queues(jobq__engine *engine, size_t examined)
{
    jobq__weights *state = engine->weights;
    int64_t lowest = INT64_MAX;

    for (size_t position = 0; position < engine->pauses->unpaused_queue_count; position++)
        if (!state->empty[state->order[position]] && state->usage[state->order[position]] < lowest)
            lowest = state->usage[state->order[position]];
    for (size_t position = 0; position < examined; position++) {
        const size_t queue = state->order[position];

        if (lowest == INT64_MAX)
            state->usage[queue] = 0; /* all queues are empty, so all start again */
        else if (state->empty[queue] && state->usage[queue] < lowest)
            state->usage[queue] = lowest;
    }
}

void jobq__weights_record_exchange(jobq__engine *engine, const jobq_exchange *exchange)
{
    jobq__weights *state = engine->weights;
    const jobq_record *record = exchange->out->first;
    /* Fewer jobs than requested do not prove that the queues are empty, because a fetch is also
     * limited in bytes. */
    const bool exhausted = !record || exchange->exhausted;
    bool ran_out = true; /* the queues so far had too few jobs, so the store read the next one */
    bool has_supplied[JOBQ__WEIGHTS_MAX];
    size_t position;

    if (!is_weighted_fetch(engine, exchange))
        return;

    /* The fetched jobs are grouped by queue, in the order of the request. If a fetch from A, B and
     * C was filled with jobs of A and B, then A is empty, B may have more, and C was not read. */
    for (position = 0; position < exchange->queue_count && ran_out; position++) {
        const size_t queue = state->order[position];
        /* Jobs that a limit has held back, but now allows, become ready before the next fetch. */
        const bool expects_jobs = exchange->status[position].flags & JOBQ_QUEUE_HAS_RUNNABLE;

        has_supplied[position] = false;
        while (record && jobq__slice_equal(record->queue, state->names[position])) {
            state->usage[queue] += usage_per_job(engine, queue);
            state->priority[queue] = record->priority;
            state->has_priority[queue] = has_supplied[position] = true;
            record = record->next;
        }
        ran_out = record != NULL || exhausted; /* a remaining record is from a later queue */
        state->empty[queue] = ran_out && !expects_jobs;
    }
    for (size_t i = 0; i < position; i++)
        if (has_supplied[i])
            fall_behind_if_less_urgent(engine, state->order[i]);
    raise_usage_of_empty_queues(engine, /* examined */ position);
}
