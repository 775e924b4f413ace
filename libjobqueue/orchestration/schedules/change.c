/* SPDX-License-Identifier: MIT
 *
 * Each operation reads the schedule's location into `ref`, and calls its try_* function.
 */
#include "orchestration/schedules/change.h"

#include "orchestration/coordinator/txn/index.h"
#include "orchestration/schedules/move.h"
#include "orchestration/schedules/update.h"
#include "util/error.h"

/* An attempt is repeated only if another process has made progress. */
enum { MAX_ATTEMPTS = 100 };

/* Returns 0, JOBQ__LOCATION_CHANGED or an error code. */
typedef int attempt_fn(jobq__schedule_ref *ref, void *argument);

/* Calls `attempt` with the current location, and again while it returns JOBQ__LOCATION_CHANGED. An
 * attempt to write first completes a move that is in progress or was interrupted. */
static int retry_with_location(jobq__schedule_ref *ref, attempt_fn *attempt, void *argument,
                               bool writes)
{
    for (int i = 0; i < MAX_ATTEMPTS; i++) {
        int rc = jobq__location_read(ref);

        if (rc == 0 && writes && ref->location.old_queue.p)
            rc = jobq__schedule_finish_move(ref);
        if (rc == 0)
            rc = attempt(ref, argument);
        if (rc != JOBQ__LOCATION_CHANGED)
            return rc;
    }
    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, NULL, 0,
                                  "cannot access schedule \"%.*s\": other processes keep moving it "
                                  "between queues",
                                  (int)ref->name.n, (const char *)ref->name.p);
}

/* Runs an operation that writes, with temporary memory. */
static int run_change(jobq__store *store, jobq_slice name, attempt_fn *attempt, void *argument)
{
    jobq_batch memory = {0};
    jobq__schedule_ref ref = {.store = store, .name = name, .memory = &memory};
    const int rc = retry_with_location(&ref, attempt, argument, /* writes */ true);

    jobq__batch_free(&memory);
    return rc;
}

static int try_find(jobq__schedule_ref *ref, void *schedule_out)
{
    /* A move writes to the new queue before it deletes from the old one. Reading the new queue
     * first could miss the schedule in both. */
    bool found;
    int rc = jobq__schedule_read(ref, ref->location.old_queue, schedule_out, &found);

    if (rc == 0 && !found)
        rc = jobq__schedule_read(ref, ref->location.queue, schedule_out, &found);
    if (rc != 0 || found)
        return rc;
    rc = jobq__location_check(ref);
    return rc ? rc : jobq__schedule_fail_not_found(ref->name);
}

int jobq__schedule_find(jobq__store *store, jobq_slice name, jobq_batch *memory,
                        jobq__schedule *schedule_out)
{
    jobq__schedule found = {0};
    jobq__schedule_ref ref = {.store = store, .name = name, .memory = memory};
    const int rc = retry_with_location(&ref, try_find, &found, /* writes */ false);

    if (rc == 0)
        *schedule_out = found;
    return rc;
}

static int try_remove(jobq__schedule_ref *ref, void *unused)
{
    bool existed = false;
    const int rc =
        ref->location.queue.p ? jobq__schedule_move_or_remove(ref, /* wanted */ NULL, &existed) : 0;

    (void)unused;
    if (rc != 0)
        return rc;
    return existed ? 0 : jobq__schedule_fail_not_found(ref->name);
}

int jobq__schedule_remove(jobq__store *store, jobq_slice name)
{
    int rc = run_change(store, name, try_remove, NULL);

    if (rc != JOBQ_EPROTO)
        return rc;
    /* JOBQ_EPROTO means that a record is unreadable. Removing the schedule must still work. */
    rc = jobq__location_repair(store, name);
    return rc < 0 ? rc : run_change(store, name, try_remove, NULL);
}

static int try_set_paused(jobq__schedule_ref *ref, void *paused)
{
    return ref->location.queue.p
               ? jobq__schedule_commit(ref, ref->location.queue, jobq__schedule_put_paused, paused)
               : jobq__schedule_fail_not_found(ref->name);
}

int jobq__schedule_set_paused(jobq__store *store, jobq_slice name, bool paused)
{
    return run_change(store, name, try_set_paused, &paused);
}

typedef struct {
    const jobq__schedule *wanted; /* the definition to store */
    jobq_schedule_change outcome; /* output */
} store_request;

/* Storing a definition restarts the ticks of a held schedule, so in two cases it is stored even if
 * it is unchanged:
 *
 * - NOT_DECLARED: no live worker declared the schedule. The caller does, but may exit before that
 *   is checked again.
 * - MOVING: a move stopped the ticks, yet the location shows no move. A failover of the store has
 *   lost that write, so no process would finish the move. */
static bool must_restart_ticks(const jobq__schedule *stored)
{
    return stored->held == JOBQ__HELD_NOT_DECLARED || stored->held == JOBQ__HELD_MOVING;
}

/* Creates or updates the schedule in ref->location.queue, without moving it to another queue. */
static int store_in_place(jobq__schedule_ref *ref, store_request *request)
{
    jobq__schedule stored = {0};
    bool existed;
    const int rc = jobq__schedule_read(ref, ref->location.queue, &stored, &existed);

    if (rc < 0)
        return rc;
    if (existed && jobq__schedule_same_definition(request->wanted, &stored)) {
        request->outcome = JOBQ_SCHEDULE_UNCHANGED;
        if (!must_restart_ticks(&stored))
            return 0;
    } else {
        request->outcome = existed ? JOBQ_SCHEDULE_UPDATED : JOBQ_SCHEDULE_CREATED;
    }
    return jobq__schedule_commit(ref, ref->location.queue, jobq__schedule_put_definition,
                                 request->wanted);
}

/* Stores request->wanted. The schedule is in the right queue already, or is new, or must move. */
static int try_store(jobq__schedule_ref *ref, void *argument)
{
    store_request *request = argument;
    const jobq_slice queue = request->wanted->job.queue;
    const bool is_new = !ref->location.queue.p;
    bool existed;
    int rc;

    if (jobq__slice_equal(ref->location.queue, queue))
        return store_in_place(ref, request);

    rc = jobq__index_add_queue(ref->store, JOBQ__KEY_SCHEDULE, queue);
    if (rc < 0)
        return rc;
    if (is_new) {
        rc = jobq__location_replace(ref, (jobq__schedule_location){.queue = queue});
        return rc ? rc : store_in_place(ref, request);
    }

    rc = jobq__schedule_move_or_remove(ref, request->wanted, &existed);
    if (rc != 0)
        return rc;
    request->outcome = existed ? JOBQ_SCHEDULE_UPDATED : JOBQ_SCHEDULE_CREATED;
    return 0;
}

int jobq__schedule_store(jobq__store *store, const jobq__schedule *wanted)
{
    store_request request = {wanted, JOBQ_SCHEDULE_UNCHANGED};
    const int rc = run_change(store, wanted->name, try_store, &request);

    return rc ? rc : (int)request.outcome;
}

/* Sets whether a live worker declares this definition. */
static int find_declaration(jobq__schedule_ref *ref, const jobq__schedule *schedule,
                            bool *found_out)
{
    jobq__buf line = {0};
    jobq_batch workers = {0};
    jobq_slice declaration;
    int rc;

    jobq__schedule_add_declaration(&line, schedule);
    rc = jobq__schedule_keep_encoded(ref, &line, &declaration);
    if (rc == 0)
        rc = jobq__store_workers(ref->store, &workers);
    if (rc == 0)
        *found_out = jobq__declaration_is_listed(declaration, workers.first_worker);
    jobq__batch_free(&workers);
    return rc;
}

/* During a deployment, workers of the old and the new release must not keep overwriting each other.
 *
 * A worker registers before it stores its schedules, so reading the workers after the schedule
 * cannot miss the worker that stored it. */
static int try_restore(jobq__schedule_ref *ref, void *argument)
{
    store_request *request = argument;
    jobq__schedule stored = {0};
    bool exists, is_declared = false;
    int rc = jobq__schedule_read(ref, ref->location.queue, &stored, &exists);

    request->outcome = JOBQ_SCHEDULE_UNCHANGED;
    if (rc < 0)
        return rc;
    if (!exists)
        return try_store(ref, request);
    if (jobq__schedule_same_definition(request->wanted, &stored) &&
        jobq__slice_equal(request->wanted->job.queue, stored.job.queue))
        return 0;

    rc = find_declaration(ref, &stored, &is_declared);
    if (rc < 0)
        return rc;
    return is_declared ? 0 : try_store(ref, request);
}

int jobq__schedule_restore(jobq__store *store, const jobq__schedule *wanted)
{
    store_request request = {wanted, JOBQ_SCHEDULE_UNCHANGED};
    const int rc = run_change(store, wanted->name, try_restore, &request);

    return rc ? rc : (int)request.outcome;
}
