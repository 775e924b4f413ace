/* SPDX-License-Identifier: MIT
 *
 * Changes schedules on behalf of API calls and of workers that declare them. Each change takes the
 * claim (lock) of the schedule's queue, so that it cannot interleave with a tick, which is a time
 * at which the schedule pushes its job.
 */
#include "core/schedules/change.h"

#include "util/error.h"

/* ---- finding --------------------------------------------------------------------------------- */

static int fail_not_found(jobq_slice name)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, name.p, name.n, "there is no schedule \"%.*s\"",
                                   (int)name.n, (const char *)name.p);
}

/* Reads without the claim. Returns 1, 0 if the queue has no such schedule, or an error code. */
static int read_from_queue(jobq__store *store, jobq_slice queue, jobq_slice name,
                           jobq_batch *memory, jobq__schedule *schedule_out)
{
    jobq_slice value = {0};
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, queue);
    if (!jobq__batch_copy_slice(memory, &value,
                                jobq__txn_get(&txn, jobq__txn_key(&txn, JOBQ__KEY_SCHEDULE, name))))
        jobq__txn_fail(&txn, jobq__error_nomem());
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc < 0 ? rc : jobq__schedule_decode(value, schedule_out);
}

/* Like read_from_queue, for the first queue that has the schedule, other than `except`. */
static int search_queues(jobq__store *store, jobq_slice name, jobq_slice except, jobq_batch *memory,
                         jobq__schedule *schedule_out)
{
    jobq_batch queues = {0};
    int rc = jobq__store_queues(store, &queues);

    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        if (!jobq__slice_equal(record->queue, except))
            rc = read_from_queue(store, record->queue, name, memory, schedule_out);
    jobq__batch_free(&queues);
    return rc;
}

int jobq__schedule_find(jobq__store *store, jobq_slice name, jobq_batch *memory,
                        jobq__schedule *schedule_out)
{
    const int rc = search_queues(store, name, jobq__slice(NULL, 0), memory, schedule_out);

    return rc == 0 ? fail_not_found(name) : rc < 0 ? rc : 0;
}

/* ---- removing -------------------------------------------------------------------------------- */

typedef struct {
    jobq_slice name;
    jobq_batch *memory;
    jobq_slice removed; /* the encoded schedule as it was under the claim, copied to `memory` */
} removal;

static void remove_in_txn(jobq__txn *txn, void *user_data)
{
    removal *request = user_data;
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, request->name);
    const jobq_slice value = jobq__txn_get(txn, key);
    jobq__schedule schedule;

    if (jobq__schedule_decode(value, &schedule))
        jobq__timer_cancel(txn, jobq__schedule_timer(request->name, schedule.next_ms));
    if (!jobq__batch_copy_slice(request->memory, &request->removed, value))
        jobq__txn_fail(txn, jobq__error_nomem());
    jobq__txn_delete(txn, key);
}

int jobq__schedule_remove(jobq__store *store, jobq_slice name)
{
    jobq_batch memory = {0};
    removal request = {.name = name, .memory = &memory};
    jobq__schedule schedule = {0};
    int rc = jobq__schedule_find(store, name, &memory, &schedule);

    rc = rc ? rc : jobq__txn_run(store, schedule.job.queue, remove_in_txn, &request);
    jobq__batch_free(&memory);
    return rc;
}

/* ---- pausing --------------------------------------------------------------------------------- */

/* Makes the schedule continue with the first tick after now. */
static void restart_timing(jobq__txn *txn, jobq__schedule *schedule)
{
    jobq__timing timing;
    const int rc = jobq__timing_load(&schedule->timing, &timing);

    jobq__txn_fail(txn, rc);
    if (rc < 0)
        return;
    schedule->next_ms = jobq__timing_next(&timing, txn->now_ms);
    jobq__timing_free(&timing);
}

/* Stores `schedule`, and moves its timer from old_next_ms to its next tick. */
static void put_with_timer(jobq__txn *txn, jobq__schedule *schedule, int64_t old_next_ms)
{
    schedule->held = JOBQ__HELD_NO;
    jobq__schedule_put(txn, schedule);
    if (old_next_ms > 0)
        jobq__timer_cancel(txn, jobq__schedule_timer(schedule->name, old_next_ms));
    if (!schedule->is_paused)
        jobq__timer_set(txn, jobq__schedule_timer(schedule->name, schedule->next_ms));
}

typedef struct {
    jobq_slice name;
    bool paused;
} pause_request;

static void set_paused_in_txn(jobq__txn *txn, void *user_data)
{
    const pause_request *request = user_data;
    jobq__schedule schedule;
    int64_t old_next_ms;

    if (!jobq__schedule_get(txn, request->name, &schedule)) {
        if (!txn->error)
            jobq__txn_fail(txn, fail_not_found(request->name));
        return;
    }
    if (schedule.is_paused == request->paused)
        return;
    old_next_ms = schedule.next_ms;
    schedule.is_paused = request->paused;
    if (!request->paused && schedule.next_ms <= txn->now_ms)
        restart_timing(txn, &schedule);
    put_with_timer(txn, &schedule, old_next_ms);
}

int jobq__schedule_set_paused(jobq__store *store, jobq_slice name, bool paused)
{
    jobq_batch memory = {0};
    pause_request request = {name, paused};
    jobq__schedule schedule = {0};
    int rc = jobq__schedule_find(store, name, &memory, &schedule);

    rc = rc ? rc : jobq__txn_run(store, schedule.job.queue, set_paused_in_txn, &request);
    jobq__batch_free(&memory);
    return rc;
}

/* ---- storing --------------------------------------------------------------------------------- */

static bool has_same_timing(const jobq__schedule *a, const jobq__schedule *b)
{
    return a->timing.every_ms == b->timing.every_ms &&
           jobq__slice_equal(a->timing.cron, b->timing.cron) &&
           jobq__slice_equal(a->timing.timezone, b->timing.timezone);
}

static bool has_same_definition(const jobq__schedule *a, const jobq__schedule *b)
{
    return has_same_timing(a, b) && a->missed == b->missed && a->overlap == b->overlap &&
           a->is_declared == b->is_declared && jobq__slice_equal(a->job.name, b->job.name) &&
           jobq__slice_equal(a->job.header, b->job.header) &&
           jobq__slice_equal(a->job.body, b->job.body) &&
           jobq__slice_equal(a->job.unique, b->job.unique) &&
           jobq__slice_equal(a->job.group, b->job.group) && a->job.version == b->job.version &&
           a->job.priority == b->job.priority && a->job.delay_ms == b->job.delay_ms;
}

typedef struct {
    const jobq__schedule *wanted;
    jobq_slice moved; /* the encoded schedule that was removed from another queue, or absent */
} store_request;

static void store_in_txn(jobq__txn *txn, void *user_data)
{
    const store_request *request = user_data;
    jobq__schedule schedule = *request->wanted, old = {0};
    const bool existed =
        jobq__schedule_get(txn, schedule.name, &old) || jobq__schedule_decode(request->moved, &old);

    schedule.is_paused = old.is_paused;
    schedule.next_ms = old.next_ms;
    schedule.last_ms = old.last_ms;
    if (!existed || !has_same_timing(&schedule, &old))
        restart_timing(txn, &schedule);
    put_with_timer(txn, &schedule, old.next_ms);
}

/* Two processes may have created the name in different queues at the same time. Each looks again
 * after its commit, so at least one sees both. If both do, they remove the same one. */
static int remove_duplicate(jobq__store *store, const jobq__schedule *wanted, jobq_batch *memory)
{
    removal request = {.name = wanted->name, .memory = memory};
    jobq__schedule first = {0}, second = {0};
    int rc = search_queues(store, wanted->name, jobq__slice(NULL, 0), memory, &first);

    if (rc > 0)
        rc = search_queues(store, wanted->name, first.job.queue, memory, &second);
    return rc > 0 ? jobq__txn_run(store, second.job.queue, remove_in_txn, &request) : rc;
}

/* Stores a schedule that its queue does not have yet. No commit spans two queues, so a schedule
 * that moves is first removed from its old queue. Otherwise both could push the same tick. */
static int create_or_move(jobq__store *store, const jobq__schedule *wanted, jobq_batch *memory)
{
    removal old_queue = {.name = wanted->name, .memory = memory};
    store_request request = {.wanted = wanted};
    jobq__schedule old = {0};
    int rc = search_queues(store, wanted->name, wanted->job.queue, memory, &old);

    if (rc > 0)
        rc = jobq__txn_run(store, old.job.queue, remove_in_txn, &old_queue);
    request.moved = old_queue.removed;
    rc = rc ? rc : jobq__txn_run(store, wanted->job.queue, store_in_txn, &request);
    rc = rc ? rc : remove_duplicate(store, wanted, memory);
    return rc ? rc : request.moved.p ? JOBQ_SCHEDULE_UPDATED : JOBQ_SCHEDULE_CREATED;
}

static int update(jobq__store *store, const jobq__schedule *wanted, const jobq__schedule *stored)
{
    store_request request = {.wanted = wanted};
    const bool is_unchanged = has_same_definition(wanted, stored);
    int rc = 0;

    /* A tick that has been waiting for this worker is retried now, because the worker may exit
     * before the next regular retry. */
    if (!is_unchanged || stored->held == JOBQ__HELD_NOT_DECLARED)
        rc = jobq__txn_run(store, wanted->job.queue, store_in_txn, &request);
    return rc ? rc : is_unchanged ? JOBQ_SCHEDULE_UNCHANGED : JOBQ_SCHEDULE_UPDATED;
}

int jobq__schedule_store(jobq__store *store, const jobq__schedule *wanted)
{
    jobq_batch memory = {0};
    jobq__schedule stored = {0};
    int rc = read_from_queue(store, wanted->job.queue, wanted->name, &memory, &stored);

    if (rc >= 0)
        rc = rc > 0 ? update(store, wanted, &stored) : create_or_move(store, wanted, &memory);
    jobq__batch_free(&memory);
    return rc;
}
