/* SPDX-License-Identifier: MIT */
#include "orchestration/schedules/change.h"

#include "config/validate.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"
#include "util/rng.h"

/* Another process has changed the location, so the operation must start again. */
enum { LOCATION_CHANGED = 100 };

/* A schedule's entry in the index. */
typedef struct {
    jobq_slice queue; /* NULL if the schedule does not exist or is being removed */
    /* These are set until a move or removal is complete: */
    jobq_slice old_queue;
    jobq_slice definition; /* the encoded schedule to store in `queue` */
    int64_t nonce;         /* distinguishes this move from a later one between the same queues */
} schedule_location;

/* Refers to a schedule during one operation. The caller sets the first three fields. */
typedef struct {
    jobq__store *store;
    jobq_slice name;
    jobq_batch *memory; /* owns the bytes that the operation reads or encodes */

    /* The location as it was last read or written: */
    jobq_slice encoded_location;
    schedule_location location;
} schedule_ref;

typedef void schedule_writer(jobq__txn *txn, const schedule_ref *ref, const void *argument);

/* An attempt is repeated only if another process has made progress. */
enum { MAX_ATTEMPTS = 100 };

/* Returns 0, LOCATION_CHANGED or an error code. */
typedef int attempt_fn(schedule_ref *ref, void *argument);

/* ---- locations ------------------------------------------------------------------------------- */

/* Callers know only a schedule's name, so they find its queue through its location. A move or
 * removal takes several commits, so the location also has what another process would need to finish
 * it:
 *
 *     "daily-report" is    queue   old_queue   definition         nonce
 *     in the queue mail    mail    -           -                  0
 *     moving to bulk       bulk    mail        the new schedule   random, to identify this move
 *     being removed        -       bulk        -                  random
 *
 * Another process may move the schedule to another queue at any time, so writes use optimistic
 * concurrency. The caller reads the location into a schedule_ref. If that is out of date by the
 * time of a write, the write returns LOCATION_CHANGED, and the caller starts again. */

static int fail_not_found(jobq_slice name)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, name.p, name.n, "there is no schedule \"%.*s\"",
                                   (int)name.n, (const char *)name.p);
}

/* Reads the schedule or its location, depending on `kind`, without a claim. The value is NULL if
 * the key does not exist or `queue` is NULL. */
static int read_key(const schedule_ref *ref, jobq_slice queue, jobq__key_kind kind,
                    jobq_slice *value_out)
{
    jobq__txn txn;
    jobq_slice value;
    int rc;

    *value_out = jobq__slice(NULL, 0);
    if (!queue.p)
        return 0;
    jobq__txn_init(&txn, ref->store, queue);
    value = jobq__txn_get(&txn, jobq__txn_key(&txn, kind, ref->name));
    if (!jobq__batch_copy_slice(ref->memory, value_out, value))
        jobq__txn_fail(&txn, jobq__error_nomem());
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

/* The record is a NULL slice if there is none. */
static int read_record(const schedule_ref *ref, jobq_slice queue, jobq_slice *record_out)
{
    return read_key(ref, queue, JOBQ__KEY_SCHEDULE, record_out);
}

/* Reads the schedule from `queue`, which may be NULL, without a claim. */
static int read_schedule(const schedule_ref *ref, jobq_slice queue, jobq__schedule *schedule_out,
                         bool *exists_out)
{
    jobq_slice value;
    const int rc = read_key(ref, queue, JOBQ__KEY_SCHEDULE, &value);

    *exists_out = value.p != NULL;
    if (rc < 0 || !value.p)
        return rc;
    return jobq__schedule_decode(value, schedule_out) ? 0
                                                      : jobq__schedule_fail_unreadable(ref->name);
}

/* Returns false if the record is unreadable. A missing one gives a location without queues. */
static bool decode_location(jobq_slice value, schedule_location *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->queue = jobq__decode_bytes(&in);
    out->old_queue = jobq__decode_bytes(&in);
    out->definition = jobq__decode_bytes(&in);
    out->nonce = jobq__decode_int(&in);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE &&
           (!out->queue.p || jobq__is_queue_name(out->queue)) &&
           (!out->old_queue.p || jobq__is_queue_name(out->old_queue));
}

static void encode_location(jobq__buf *out, schedule_location location)
{
    jobq__encode_bytes(out, location.queue);
    jobq__encode_bytes(out, location.old_queue);
    jobq__encode_bytes(out, location.definition);
    jobq__encode_int(out, location.nonce);
    jobq__record_seal(out, /* start */ 0);
}

/* Sets ref->location from the index. */
static int read_location(schedule_ref *ref)
{
    const int rc =
        read_key(ref, JOBQ__INDEX_QUEUE, JOBQ__KEY_SCHEDULE_LOCATION, &ref->encoded_location);

    if (rc < 0 || decode_location(ref->encoded_location, &ref->location))
        return rc;
    return jobq__error_set(JOBQ_EPROTO,
                           "cannot find schedule \"%.*s\": its index entry " JOBQ__IS_UNREADABLE
                           "; upgrade, or remove the schedule",
                           (int)ref->name.n, (const char *)ref->name.p);
}

/* Returns 0 if the index still has ref->location. */
static int check_location(const schedule_ref *ref)
{
    jobq_slice entry;
    const int rc = read_key(ref, JOBQ__INDEX_QUEUE, JOBQ__KEY_SCHEDULE_LOCATION, &entry);

    if (rc < 0)
        return rc;
    return jobq__slice_equal(entry, ref->encoded_location) ? 0 : LOCATION_CHANGED;
}

typedef struct {
    const schedule_ref *ref;
    schedule_writer *write;
    const void *argument;
    bool location_changed; /* output */
} pending_write;

static void write_if_location_unchanged(jobq__txn *txn, void *user_data)
{
    pending_write *call = user_data;
    const int rc = check_location(call->ref);

    jobq__txn_fail(txn, rc);
    call->location_changed = rc == LOCATION_CHANGED;
    if (rc == 0)
        call->write(txn, call->ref, call->argument);
}

/* Calls `write` with the claim of `queue`, unless the location has changed.
 *
 * Another process may begin a move after the check. That is safe, because it needs the same claim
 * to touch the schedule. Either it waits and sees this write, or it takes the claim over, in which
 * case this commit fails and the check runs again. */
static int commit_write(const schedule_ref *ref, jobq_slice queue, schedule_writer *write,
                        const void *argument)
{
    pending_write call = {.ref = ref, .write = write, .argument = argument};
    const int rc = jobq__txn_run(ref->store, queue, write_if_location_unchanged, &call);

    return rc == 0 && call.location_changed ? LOCATION_CHANGED : rc;
}

static void put_location(jobq__txn *txn, const schedule_ref *ref, const void *argument)
{
    const jobq_slice *entry = argument;

    jobq__txn_put(txn, jobq__txn_key(txn, JOBQ__KEY_SCHEDULE_LOCATION, ref->name), *entry);
}

/* Copies the buffer's contents to ref->memory, and frees the buffer. */
static int keep_encoded(schedule_ref *ref, jobq__buf *encoded, jobq_slice *copy_out)
{
    *copy_out = encoded->failed ? jobq__slice(NULL, 0)
                                : jobq_batch_copy(ref->memory, encoded->p, encoded->n);
    jobq__buf_free(encoded);
    return copy_out->p ? 0 : jobq__error_nomem();
}

/* Stores `location` in the index and in `ref`. A location without queues deletes the entry. */
static int replace_location(schedule_ref *ref, schedule_location location)
{
    jobq__buf encoded = {0};
    jobq_slice new_entry = {0};
    int rc = 0;

    if (location.queue.p || location.old_queue.p) {
        encode_location(&encoded, location);
        rc = keep_encoded(ref, &encoded, &new_entry);
    }

    if (rc == 0)
        rc = commit_write(ref, JOBQ__INDEX_QUEUE, put_location, &new_entry);
    if (rc == 0) {
        ref->encoded_location = new_entry;
        ref->location = location;
    }
    return rc;
}

/* `txn` has the claim of the index. */
static void repair_location(jobq__txn *txn, void *name)
{
    const schedule_ref ref = {
        .store = txn->store, .name = *(const jobq_slice *)name, .memory = &txn->batch};
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_SCHEDULE_LOCATION, ref.name);
    jobq_batch queues = {0};
    schedule_location location;

    if (decode_location(jobq__txn_get(txn, key), &location))
        return;
    jobq__txn_delete(txn, key);
    jobq__txn_fail(txn, jobq__index_queues(txn->store, JOBQ__KEY_SCHEDULE, &queues));
    for (const jobq_record *listed = queues.first; listed && !txn->error; listed = listed->next) {
        jobq_slice schedule;

        jobq__txn_fail(txn, read_key(&ref, listed->queue, JOBQ__KEY_SCHEDULE, &schedule));
        if (schedule.p) {
            encode_location(jobq__txn_encoder(txn), (schedule_location){.queue = listed->queue});
            jobq__txn_put(txn, key, jobq__txn_encoded(txn));
            break;
        }
    }
    jobq__batch_free(&queues);
}

/* Replaces an unreadable location by searching the queues for the schedule. */
static int repair_index_entry(jobq__store *store, jobq_slice name)
{
    return jobq__txn_run(store, JOBQ__INDEX_QUEUE, repair_location, &name);
}

/* ---- updating a schedule in its queue -------------------------------------------------------- */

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

/* Stores `schedule`, and moves its timer from old_next_ms (0 for a new schedule) to its next
 * tick. */
static void put_with_timer(jobq__txn *txn, jobq__schedule *schedule, int64_t old_next_ms)
{
    schedule->held = JOBQ__HELD_NO;
    jobq__schedule_limit_next(txn, schedule); /* in case the clock was set back */
    jobq__schedule_put(txn, schedule);
    if (old_next_ms > 0)
        jobq__timer_cancel(txn, jobq__schedule_timer(schedule->name, old_next_ms));
    if (!schedule->is_paused)
        jobq__timer_set(txn, jobq__schedule_timer(schedule->name, schedule->next_ms));
}

/* Pauses or resumes the schedule. `argument` points to a bool, which is true to pause. */
static void put_paused(jobq__txn *txn, const schedule_ref *ref, const void *argument)
{
    const bool paused = *(const bool *)argument;
    jobq__schedule schedule;
    int64_t old_next_ms;

    if (!jobq__schedule_get(txn, ref->name, &schedule)) {
        if (!txn->error)
            jobq__txn_fail(txn, fail_not_found(ref->name));
        return;
    }

    if (schedule.is_paused == paused)
        return;
    old_next_ms = schedule.next_ms;
    schedule.is_paused = paused;
    /* A resumed schedule skips the ticks that fell into its pause. */
    if (!paused && schedule.next_ms <= txn->now_ms)
        restart_timing(txn, &schedule);
    put_with_timer(txn, &schedule, old_next_ms);
}

static bool has_same_timing(const jobq__schedule *a, const jobq__schedule *b)
{
    return a->timing.every_ms == b->timing.every_ms &&
           jobq__slice_equal(a->timing.cron, b->timing.cron) &&
           jobq__slice_equal(a->timing.timezone, b->timing.timezone);
}

/* Compares everything that a user defines, except for the schedule's name and queue. */
static bool has_same_definition(const jobq__schedule *a, const jobq__schedule *b)
{
    return has_same_timing(a, b) && a->missed == b->missed && a->overlap == b->overlap &&
           a->is_declared == b->is_declared && jobq__slice_equal(a->job.name, b->job.name) &&
           jobq__slice_equal(a->job.header, b->job.header) &&
           jobq__slice_equal(a->job.body, b->job.body) &&
           jobq__slice_equal(a->job.unique, b->job.unique) &&
           jobq__slice_equal(a->job.group, b->job.group) && a->job.version == b->job.version &&
           a->job.priority == b->job.priority && a->job.delay_ms == b->job.delay_ms &&
           a->job.tracked == b->job.tracked && a->job.dedup_ms == b->job.dedup_ms;
}

/* Creates or updates the schedule from `definition`, a jobq__schedule. An existing schedule keeps
 * its pause and counters, and also its next tick unless the timing has changed. */
static void put_definition(jobq__txn *txn, const schedule_ref *ref, const void *definition)
{
    jobq__schedule schedule = *(const jobq__schedule *)definition;
    jobq__schedule old = {0};
    bool existed = jobq__schedule_get(txn, ref->name, &old);

    /* If the definition names another queue than before, the existing schedule is still in the old
     * one. */
    if (!existed && !txn->error)
        jobq__txn_fail(txn, read_schedule(ref, ref->location.old_queue, &old, &existed));
    if (txn->error)
        return;

    schedule.is_paused = old.is_paused;
    schedule.next_ms = old.next_ms;
    schedule.last_ms = old.last_ms;
    schedule.skipped = old.skipped;
    if (!existed || !has_same_timing(&schedule, &old))
        restart_timing(txn, &schedule);
    put_with_timer(txn, &schedule, old.next_ms);
}

/* ---- moving and removing --------------------------------------------------------------------- */

/* A schedule moves when a new definition gives its job another queue. No commit spans two queues,
 * so that takes five steps:
 *
 * 1. Set the location to the old queue, the new queue and the new definition.
 * 2. Stop the ticks in the old queue.
 * 3. Store the schedule in the new queue, with the next tick of the old one.
 * 4. Delete the schedule from the old queue.
 * 5. Set the location to the new queue alone.
 *
 * A removal omits steps 2 and 3. If the process dies after step 1, the location has all that the
 * next writer needs to complete the move. */

/* Step 2: keeps the schedule from pushing jobs in its old queue, so that no tick runs in both. */
static void stop_ticks(jobq__txn *txn, const schedule_ref *ref, const void *unused)
{
    jobq__schedule schedule;

    (void)unused;
    if (!jobq__schedule_get(txn, ref->name, &schedule))
        return;
    schedule.held = JOBQ__HELD_MOVING;
    jobq__schedule_put(txn, &schedule);
}

/* Step 3: stores the definition that the location carries. put_definition reads the next tick from
 * the old queue. */
static void put_moved(jobq__txn *txn, const schedule_ref *ref, const void *argument)
{
    const jobq_slice *encoded_definition = argument;
    jobq__schedule schedule;

    if (jobq__schedule_decode(*encoded_definition, &schedule))
        put_definition(txn, ref, &schedule);
    else
        jobq__txn_fail(txn, jobq__schedule_fail_unreadable(ref->name));
}

static bool is_only_schedule(jobq__txn *txn, jobq_slice name)
{
    jobq_kv_range all = jobq__schedule_range(txn, /* limit */ 2);

    return jobq__txn_next_page(txn, &all) && all.count == 1 && !all.more &&
           jobq__schedule_record(txn, name).p;
}

/* Step 4: deletes the schedule and the timer for its next tick. */
static void delete_schedule(jobq__txn *txn, const schedule_ref *ref, const void *unused)
{
    jobq__schedule schedule;

    (void)unused;
    /* A queue's schedules share one record that detects a clock that was set back. */
    if (is_only_schedule(txn, ref->name))
        jobq__txn_delete(txn, jobq__schedule_clock_key(txn));
    if (jobq__schedule_decode(jobq__schedule_record(txn, ref->name), &schedule))
        jobq__timer_cancel(txn, jobq__schedule_timer(ref->name, schedule.next_ms));
    jobq__txn_delete(txn, jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, ref->name));
}

/* Completes the unfinished move or removal that ref->location describes.
 *
 * Any process may run steps 2 to 5, because each can be repeated. Returns LOCATION_CHANGED if
 * another process was faster. */
static int finish_move(schedule_ref *ref)
{
    const schedule_location move = ref->location;
    const bool is_removal = !move.queue.p;
    int rc = 0;

    if (!is_removal) {
        rc = commit_write(ref, move.old_queue, stop_ticks, NULL);
        if (rc == 0)
            rc = commit_write(ref, move.queue, put_moved, &move.definition);
    }
    if (rc == 0)
        rc = commit_write(ref, move.old_queue, delete_schedule, NULL);
    return rc ? rc : replace_location(ref, (schedule_location){.queue = move.queue});
}

/* Moves the schedule to the queue of its new definition `wanted`, or removes it if that is NULL.
 * Sets whether the old queue had the schedule. */
static int move_or_remove(schedule_ref *ref, const jobq__schedule *wanted, bool *existed_out)
{
    schedule_location move = {.old_queue = ref->location.queue, .nonce = (int64_t)jobq__rng_u64()};
    jobq__buf encoded = {0};
    jobq_slice record;
    int rc = read_record(ref, move.old_queue, &record);

    *existed_out = record.p != NULL;
    if (rc == 0 && wanted) {
        jobq__schedule stored = {0};

        /* An unreadable schedule can be removed, but not moved. */
        if (record.p && !jobq__schedule_decode(record, &stored))
            return jobq__schedule_fail_unreadable(ref->name);
        move.queue = wanted->job.queue;
        jobq__schedule_encode(&encoded, wanted);
        rc = keep_encoded(ref, &encoded, &move.definition);
    }

    if (rc == 0)
        rc = replace_location(ref, move); /* step 1 */
    if (rc != 0)
        return rc;
    rc = finish_move(ref);
    return rc == LOCATION_CHANGED ? 0 : rc; /* another process has finished the move */
}

/* ---- the operations -------------------------------------------------------------------------- */

/* Each operation reads the schedule's location into `ref`, and calls its try_* function. */

/* Calls `attempt` with the current location, and again while it returns LOCATION_CHANGED. An
 * attempt to write first completes a move that is in progress or was interrupted. */
static int retry_with_location(schedule_ref *ref, attempt_fn *attempt, void *argument, bool writes)
{
    for (int i = 0; i < MAX_ATTEMPTS; i++) {
        int rc = read_location(ref);

        if (rc == 0 && writes && ref->location.old_queue.p)
            rc = finish_move(ref);
        if (rc == 0)
            rc = attempt(ref, argument);
        if (rc != LOCATION_CHANGED)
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
    schedule_ref ref = {.store = store, .name = name, .memory = &memory};
    const int rc = retry_with_location(&ref, attempt, argument, /* writes */ true);

    jobq__batch_free(&memory);
    return rc;
}

static int try_find(schedule_ref *ref, void *schedule_out)
{
    /* A move writes to the new queue before it deletes from the old one. Reading the new queue
     * first could miss the schedule in both. */
    bool found;
    int rc = read_schedule(ref, ref->location.old_queue, schedule_out, &found);

    if (rc == 0 && !found)
        rc = read_schedule(ref, ref->location.queue, schedule_out, &found);
    if (rc != 0 || found)
        return rc;
    rc = check_location(ref);
    return rc ? rc : fail_not_found(ref->name);
}

int jobq__schedule_find(jobq__store *store, jobq_slice name, jobq_batch *memory,
                        jobq__schedule *schedule_out)
{
    jobq__schedule found = {0};
    schedule_ref ref = {.store = store, .name = name, .memory = memory};
    const int rc = retry_with_location(&ref, try_find, &found, /* writes */ false);

    if (rc == 0)
        *schedule_out = found;
    return rc;
}

static int try_remove(schedule_ref *ref, void *unused)
{
    bool existed = false;
    const int rc = ref->location.queue.p ? move_or_remove(ref, /* wanted */ NULL, &existed) : 0;

    (void)unused;
    if (rc != 0)
        return rc;
    return existed ? 0 : fail_not_found(ref->name);
}

int jobq__schedule_remove(jobq__store *store, jobq_slice name)
{
    int rc = run_change(store, name, try_remove, NULL);

    if (rc != JOBQ_EPROTO)
        return rc;
    /* JOBQ_EPROTO means that a record is unreadable. Removing the schedule must still work. */
    rc = repair_index_entry(store, name);
    return rc < 0 ? rc : run_change(store, name, try_remove, NULL);
}

static int try_set_paused(schedule_ref *ref, void *paused)
{
    return ref->location.queue.p ? commit_write(ref, ref->location.queue, put_paused, paused)
                                 : fail_not_found(ref->name);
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
static int store_in_place(schedule_ref *ref, store_request *request)
{
    jobq__schedule stored = {0};
    bool existed;
    const int rc = read_schedule(ref, ref->location.queue, &stored, &existed);

    if (rc < 0)
        return rc;
    if (existed && has_same_definition(request->wanted, &stored)) {
        request->outcome = JOBQ_SCHEDULE_UNCHANGED;
        if (!must_restart_ticks(&stored))
            return 0;
    } else {
        request->outcome = existed ? JOBQ_SCHEDULE_UPDATED : JOBQ_SCHEDULE_CREATED;
    }
    return commit_write(ref, ref->location.queue, put_definition, request->wanted);
}

/* Stores request->wanted. The schedule is in the right queue already, or is new, or must move. */
static int try_store(schedule_ref *ref, void *argument)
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
        rc = replace_location(ref, (schedule_location){.queue = queue});
        return rc ? rc : store_in_place(ref, request);
    }

    rc = move_or_remove(ref, request->wanted, &existed);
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
static int find_declaration(schedule_ref *ref, const jobq__schedule *schedule, bool *found_out)
{
    jobq__buf line = {0};
    jobq_batch workers = {0};
    jobq_slice declaration;
    int rc;

    jobq__schedule_add_declaration(&line, schedule);
    rc = keep_encoded(ref, &line, &declaration);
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
static int try_restore(schedule_ref *ref, void *argument)
{
    store_request *request = argument;
    jobq__schedule stored = {0};
    bool exists, is_declared = false;
    int rc = read_schedule(ref, ref->location.queue, &stored, &exists);

    request->outcome = JOBQ_SCHEDULE_UNCHANGED;
    if (rc < 0)
        return rc;
    if (!exists)
        return try_store(ref, request);
    if (has_same_definition(request->wanted, &stored) &&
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
