/* SPDX-License-Identifier: MIT
 *
 * Creates, updates, finds, pauses and removes schedules. A schedule pushes a job at recurring
 * times, its "ticks". Each change takes the claim (lock) of the schedule's queue, so that it cannot
 * interleave with a tick.
 *
 * A schedule is stored in the key-value map of its job's queue, but callers know only its name. An
 * index therefore has a "location" for each name, such as "daily-report is in the queue mail". Only
 * queues have maps, so the index uses that of an internal queue, JOBQ__INDEX_QUEUE.
 *
 * Another process may move the schedule at any time, so operations use optimistic concurrency. For
 * example, to pause a schedule:
 *
 * 1. retry_with_location reads the location, and calls try_set_paused.
 * 2. try_set_paused passes the function put_paused to commit_write.
 * 3. commit_write calls put_paused in a transaction. If the location is out of date, it returns
 *    LOCATION_CHANGED instead, and the operation starts again at 1.
 *
 * A slice is "absent" if its pointer is NULL. jobq__txn_fail makes a transaction fail if it is
 * given a negative code, and ignores other values.
 */
#include "orchestration/schedules/change.h"

#include "config/validate.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"
#include "util/rng.h"

/* Makes retry_with_location start again. Every other int that a static function here returns is 0
 * or a negative error code. */
enum { LOCATION_CHANGED = 100 };
/* An attempt is repeated only if another process has made progress. */
enum { MAX_ATTEMPTS = 100 };

/* A schedule's entry in the index. */
typedef struct {
    jobq_slice queue; /* absent if the schedule does not exist or is being removed */
    /* These are set until a move or removal is complete: */
    jobq_slice old_queue;
    jobq_slice definition; /* the encoded schedule to store in `queue` */
    int64_t nonce;         /* distinguishes this move from a later one between the same queues */
} schedule_location;

/* One call of a public function of this file. */
typedef struct {
    jobq__store *store;
    jobq_slice name;
    jobq_batch *memory;                /* owns the bytes that the call reads or encodes */
    const jobq__schedule *wanted;      /* the definition to store, or NULL */
    bool paused;                       /* for pausing: the new state */
    jobq__schedule *found_out;         /* for find: receives the result */
    jobq_schedule_change *outcome_out; /* for store and restore: receives what has changed */

    /* The location as this call last read or wrote it: */
    jobq_slice encoded_location;
    schedule_location location;
} change;

/* ---- reading --------------------------------------------------------------------------------- */

static int fail_not_found(jobq_slice name)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, name.p, name.n, "there is no schedule \"%.*s\"",
                                   (int)name.n, (const char *)name.p);
}

/* Reads the schedule or its location, depending on `kind`, without locking the queue. The value is
 * absent (NULL) if the key does not exist or `queue` is absent. Returns 0 or an error code. */
static int read_key(const change *self, jobq_slice queue, jobq__key_kind kind,
                    jobq_slice *value_out)
{
    jobq__txn txn;
    int rc;

    *value_out = jobq__slice(NULL, 0);
    if (!queue.p)
        return 0;
    jobq__txn_init(&txn, self->store, queue);
    if (!jobq__batch_copy_slice(self->memory, value_out,
                                jobq__txn_get(&txn, jobq__txn_key(&txn, kind, self->name))))
        jobq__txn_fail(&txn, jobq__error_nomem());
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

/* Sets whether the queue has the schedule, and decodes it if so. */
static int read_schedule(const change *self, jobq_slice queue, jobq__schedule *schedule_out,
                         bool *exists_out)
{
    jobq_slice value;
    const int rc = read_key(self, queue, JOBQ__KEY_SCHEDULE, &value);

    *exists_out = value.p != NULL;
    if (rc < 0 || !value.p)
        return rc;
    return jobq__schedule_decode(value, schedule_out) ? 0
                                                      : jobq__schedule_fail_unreadable(self->name);
}

/* ---- locations ------------------------------------------------------------------------------- */

/* Returns false if the record is unreadable. An absent one gives a location without queues. */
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
    jobq__record_seal(out, /* start */ 0); /* appends a checksum */
}

static int read_location(change *self)
{
    const int rc =
        read_key(self, JOBQ__INDEX_QUEUE, JOBQ__KEY_SCHEDULE_LOCATION, &self->encoded_location);

    if (rc < 0 || decode_location(self->encoded_location, &self->location))
        return rc;
    return jobq__error_set(JOBQ_EPROTO,
                           "cannot find schedule \"%.*s\": its index entry " JOBQ__IS_UNREADABLE
                           "; upgrade, or remove the schedule",
                           (int)self->name.n, (const char *)self->name.p);
}

/* Returns 0 if the location is still the one in `self`, LOCATION_CHANGED or an error code. */
static int check_location(const change *self)
{
    jobq_slice entry;
    const int rc = read_key(self, JOBQ__INDEX_QUEUE, JOBQ__KEY_SCHEDULE_LOCATION, &entry);

    if (rc < 0)
        return rc;
    return jobq__slice_equal(entry, self->encoded_location) ? 0 : LOCATION_CHANGED;
}

/* ---- writing in a transaction ---------------------------------------------------------------- */

/* The part of a change that happens in one transaction. */
typedef void txn_writer(jobq__txn *txn, const change *self, const void *argument);

typedef struct {
    const change *self;
    txn_writer *write;
    const void *argument;
    bool location_changed; /* output */
} pending_write;

static void write_if_location_unchanged(jobq__txn *txn, void *user_data)
{
    pending_write *call = user_data;
    const int rc = check_location(call->self);

    jobq__txn_fail(txn, rc);
    call->location_changed = rc == LOCATION_CHANGED;
    if (rc == 0)
        call->write(txn, call->self, call->argument);
}

/* Runs `write` in a transaction on `queue`, unless the location has changed. Returns 0,
 * LOCATION_CHANGED or an error code.
 *
 * The location may still change between the check and the commit. That is safe: the other process
 * must take this queue's claim before it touches the schedule, and losing the claim makes this
 * commit fail. */
static int commit_write(const change *self, jobq_slice queue, txn_writer *write,
                        const void *argument)
{
    pending_write call = {.self = self, .write = write, .argument = argument};
    const int rc = jobq__txn_run(self->store, queue, write_if_location_unchanged, &call);

    return rc == 0 && call.location_changed ? LOCATION_CHANGED : rc;
}

static void put_location(jobq__txn *txn, const change *self, const void *argument)
{
    const jobq_slice *entry = argument;

    jobq__txn_put(txn, jobq__txn_key(txn, JOBQ__KEY_SCHEDULE_LOCATION, self->name), *entry);
}

/* Copies what was encoded to the call's memory, and frees the buffer. */
static int keep_encoded(change *self, jobq__buf *encoded, jobq_slice *copy_out)
{
    *copy_out = encoded->failed ? jobq__slice(NULL, 0)
                                : jobq_batch_copy(self->memory, encoded->p, encoded->n);
    jobq__buf_free(encoded);
    return copy_out->p ? 0 : jobq__error_nomem();
}

/* Stores `location` in the index, or deletes the entry if `location` names no queue. Returns like
 * commit_write. */
static int replace_location(change *self, schedule_location location)
{
    jobq__buf encoded = {0};
    jobq_slice new_entry = {0};
    int rc = 0;

    if (location.queue.p || location.old_queue.p) {
        encode_location(&encoded, location);
        rc = keep_encoded(self, &encoded, &new_entry);
    }

    if (rc == 0)
        rc = commit_write(self, JOBQ__INDEX_QUEUE, put_location, &new_entry);
    if (rc == 0) {
        self->encoded_location = new_entry;
        self->location = location;
    }
    return rc;
}

/* ---- writes in the schedule's queue ---------------------------------------------------------- */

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
    schedule->held = JOBQ__HELD_NO;           /* forget why a due tick could not be pushed */
    jobq__schedule_limit_next(txn, schedule); /* in case the clock was set back */
    jobq__schedule_put(txn, schedule);
    if (old_next_ms > 0)
        jobq__timer_cancel(txn, jobq__schedule_timer(schedule->name, old_next_ms));
    if (!schedule->is_paused)
        jobq__timer_set(txn, jobq__schedule_timer(schedule->name, schedule->next_ms));
}

static void put_paused(jobq__txn *txn, const change *self, const void *argument)
{
    const bool paused = *(const bool *)argument;
    jobq__schedule schedule;
    int64_t old_next_ms;

    if (!jobq__schedule_get(txn, self->name, &schedule)) {
        if (!txn->error)
            jobq__txn_fail(txn, fail_not_found(self->name));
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

/* Stores a new definition, and keeps the existing schedule's pause, ticks and counters. During a
 * move, these come from the old queue. A changed timing starts afresh from now. */
static void put_definition(jobq__txn *txn, const change *self, const void *definition)
{
    jobq__schedule schedule = *(const jobq__schedule *)definition;
    jobq__schedule old = {0};
    bool existed = jobq__schedule_get(txn, self->name, &old);

    if (!existed && !txn->error)
        jobq__txn_fail(txn, read_schedule(self, self->location.old_queue, &old, &existed));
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

/* ---- moving ---------------------------------------------------------------------------------- */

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

/* Keeps a moving schedule from pushing jobs in its old queue, so that no tick runs in both queues.
 * The field `held` is the reason why a schedule cannot push at present. */
static void stop_ticks(jobq__txn *txn, const change *self, const void *unused)
{
    jobq__schedule schedule;

    (void)unused;
    if (!jobq__schedule_get(txn, self->name, &schedule))
        return;
    schedule.held = JOBQ__HELD_MOVING;
    jobq__schedule_put(txn, &schedule);
}

/* Stores a moving schedule in its new queue, from the definition that its location carries. */
static void put_moved(jobq__txn *txn, const change *self, const void *argument)
{
    const jobq_slice *encoded_definition = argument;
    jobq__schedule schedule;

    if (jobq__schedule_decode(*encoded_definition, &schedule))
        put_definition(txn, self, &schedule);
    else
        jobq__txn_fail(txn, jobq__schedule_fail_unreadable(self->name));
}

static bool is_only_schedule(jobq__txn *txn, jobq_slice name)
{
    jobq_kv_range all = jobq__schedule_range(txn, /* limit */ 2);

    return jobq__txn_next_page(txn, &all) && all.count == 1 && !all.more &&
           jobq__schedule_record(txn, name).p;
}

static void delete_schedule(jobq__txn *txn, const change *self, const void *unused)
{
    jobq__schedule schedule;

    (void)unused;
    /* A queue's schedules share a record of the clock, which is deleted with the last of them. */
    if (is_only_schedule(txn, self->name))
        jobq__txn_delete(txn, jobq__schedule_clock_key(txn));
    if (jobq__schedule_decode(jobq__schedule_record(txn, self->name), &schedule))
        jobq__timer_cancel(txn, jobq__schedule_timer(self->name, schedule.next_ms));
    jobq__txn_delete(txn, jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, self->name));
}

/* Completes the move or removal that the location describes. Any process may do so, because each
 * step can be repeated. Returns LOCATION_CHANGED if another process was faster. */
static int finish_move(change *self)
{
    const schedule_location move = self->location;
    int rc = 0;

    if (move.queue.p) {
        rc = commit_write(self, move.old_queue, stop_ticks, NULL);
        if (rc == 0)
            rc = commit_write(self, move.queue, put_moved, &move.definition);
    }
    if (rc == 0)
        rc = commit_write(self, move.old_queue, delete_schedule, NULL);
    return rc ? rc : replace_location(self, (schedule_location){.queue = move.queue});
}

/* Moves the schedule to the queue of self->wanted, or removes it if that is NULL. Sets whether the
 * old queue had the schedule. Returns 0, LOCATION_CHANGED or an error code. */
static int move_or_remove(change *self, bool *existed_out)
{
    schedule_location move = {.old_queue = self->location.queue, .nonce = (int64_t)jobq__rng_u64()};
    jobq__buf encoded = {0};
    jobq_slice record;
    int rc = read_key(self, move.old_queue, JOBQ__KEY_SCHEDULE, &record);

    *existed_out = record.p != NULL;
    if (rc == 0 && self->wanted) {
        jobq__schedule stored = {0};

        /* An unreadable schedule can be removed, but not moved. */
        if (record.p && !jobq__schedule_decode(record, &stored))
            return jobq__schedule_fail_unreadable(self->name);
        move.queue = self->wanted->job.queue;
        jobq__schedule_encode(&encoded, self->wanted);
        rc = keep_encoded(self, &encoded, &move.definition);
    }

    if (rc == 0)
        rc = replace_location(self, move);
    if (rc != 0)
        return rc;
    rc = finish_move(self);
    return rc == LOCATION_CHANGED ? 0 : rc; /* another process has finished the move */
}

/* ---- repeating an operation ------------------------------------------------------------------ */

/* Calls `attempt` with the current location, and again while it returns LOCATION_CHANGED. An
 * attempt to write first completes a move that is in progress or was interrupted. */
static int retry_with_location(change *self, int (*attempt)(change *self), bool writes)
{
    for (int i = 0; i < MAX_ATTEMPTS; i++) {
        int rc = read_location(self);

        if (rc == 0 && writes && self->location.old_queue.p)
            rc = finish_move(self);
        if (rc == 0)
            rc = attempt(self);
        if (rc != LOCATION_CHANGED)
            return rc;
    }
    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, NULL, 0,
                                  "cannot access schedule \"%.*s\": other processes keep moving it "
                                  "between queues",
                                  (int)self->name.n, (const char *)self->name.p);
}

/* Runs an operation that writes, with temporary memory. */
static int run_change(change self, int (*attempt)(change *self))
{
    jobq_batch memory = {0};
    int rc;

    self.memory = &memory;
    rc = retry_with_location(&self, attempt, /* writes */ true);
    jobq__batch_free(&memory);
    return rc;
}

/* ---- finding, removing and pausing ----------------------------------------------------------- */

static int try_find(change *self)
{
    /* A move writes to the new queue before it deletes from the old one. Reading the new queue
     * first could miss the schedule in both. */
    bool found;
    int rc = read_schedule(self, self->location.old_queue, self->found_out, &found);

    if (rc == 0 && !found)
        rc = read_schedule(self, self->location.queue, self->found_out, &found);
    if (rc != 0 || found)
        return rc;
    rc = check_location(self);
    return rc ? rc : fail_not_found(self->name);
}

int jobq__schedule_find(jobq__store *store, jobq_slice name, jobq_batch *memory,
                        jobq__schedule *schedule_out)
{
    jobq__schedule found = {0};
    change self = {.store = store, .name = name, .memory = memory, .found_out = &found};
    const int rc = retry_with_location(&self, try_find, /* writes */ false);

    if (rc == 0)
        *schedule_out = found;
    return rc;
}

static int try_remove(change *self)
{
    bool existed = false;
    const int rc = self->location.queue.p ? move_or_remove(self, &existed) : 0;

    if (rc != 0)
        return rc;
    return existed ? 0 : fail_not_found(self->name);
}

/* Replaces an unreadable location by searching the queues. `txn` has the index's claim. */
static void repair_location(jobq__txn *txn, void *name)
{
    const change self = {
        .store = txn->store, .name = *(const jobq_slice *)name, .memory = &txn->batch};
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_SCHEDULE_LOCATION, self.name);
    jobq_batch queues = {0};
    jobq_slice schedule = {0};
    schedule_location location;

    if (decode_location(jobq__txn_get(txn, key), &location))
        return;
    jobq__txn_delete(txn, key);
    jobq__txn_fail(txn, jobq__index_queues(txn->store, JOBQ__KEY_SCHEDULE, &queues));
    for (const jobq_record *listed = queues.first; listed && !schedule.p && !txn->error;
         listed = listed->next) {
        jobq__txn_fail(txn, read_key(&self, listed->queue, JOBQ__KEY_SCHEDULE, &schedule));
        if (schedule.p) {
            encode_location(jobq__txn_encoder(txn), (schedule_location){.queue = listed->queue});
            jobq__txn_put(txn, key, jobq__txn_encoded(txn));
        }
    }
    jobq__batch_free(&queues);
}

int jobq__schedule_remove(jobq__store *store, jobq_slice name)
{
    const change self = {.store = store, .name = name};
    int rc = run_change(self, try_remove);

    if (rc != JOBQ_EPROTO)
        return rc;
    /* JOBQ_EPROTO means that a record is unreadable. Removing the schedule must still work. */
    rc = jobq__txn_run(store, JOBQ__INDEX_QUEUE, repair_location, &name);
    return rc < 0 ? rc : run_change(self, try_remove);
}

static int try_set_paused(change *self)
{
    return self->location.queue.p
               ? commit_write(self, self->location.queue, put_paused, &self->paused)
               : fail_not_found(self->name);
}

int jobq__schedule_set_paused(jobq__store *store, jobq_slice name, bool paused)
{
    return run_change((change){.store = store, .name = name, .paused = paused}, try_set_paused);
}

/* ---- creating and updating ------------------------------------------------------------------- */

/* A definition comes from an API call, or from a worker that "declares" the schedule, which means
 * that it has the schedule in its code. Workers list their declarations in the store. */

/* Whether the schedule's ticks are held back for a reason that storing it again removes. It is then
 * stored even if its definition is unchanged.
 *
 * - NOT_DECLARED: a tick waits for a worker that declares the schedule. The caller is such a
 *   worker, and may exit before the tick's next regular retry.
 * - MOVING: a move has stopped the ticks, but a failover of the store has lost the location that
 *   describes the move, so no process would finish it. */
static bool must_restart_ticks(const jobq__schedule *stored)
{
    return stored->held == JOBQ__HELD_NOT_DECLARED || stored->held == JOBQ__HELD_MOVING;
}

/* Creates or updates the schedule in self->location.queue, without moving it to another queue. */
static int store_in_place(change *self)
{
    jobq__schedule stored = {0};
    bool existed;
    const int rc = read_schedule(self, self->location.queue, &stored, &existed);

    if (rc < 0)
        return rc;
    if (existed && has_same_definition(self->wanted, &stored)) {
        *self->outcome_out = JOBQ_SCHEDULE_UNCHANGED;
        if (!must_restart_ticks(&stored))
            return 0;
    } else {
        *self->outcome_out = existed ? JOBQ_SCHEDULE_UPDATED : JOBQ_SCHEDULE_CREATED;
    }
    return commit_write(self, self->location.queue, put_definition, self->wanted);
}

/* Stores self->wanted. The schedule is in the right queue already, or is new, or must move. */
static int try_store(change *self)
{
    const jobq_slice queue = self->wanted->job.queue;
    bool existed;
    int rc;

    if (jobq__slice_equal(self->location.queue, queue))
        return store_in_place(self);

    /* The index also lists the queues that have schedules. */
    rc = jobq__index_add_queue(self->store, JOBQ__KEY_SCHEDULE, queue);
    if (rc < 0)
        return rc;
    if (!self->location.queue.p) {
        rc = replace_location(self, (schedule_location){.queue = queue});
        return rc ? rc : store_in_place(self);
    }

    rc = move_or_remove(self, &existed);
    if (rc != 0)
        return rc;
    *self->outcome_out = existed ? JOBQ_SCHEDULE_UPDATED : JOBQ_SCHEDULE_CREATED;
    return 0;
}

int jobq__schedule_store(jobq__store *store, const jobq__schedule *wanted)
{
    jobq_schedule_change outcome = JOBQ_SCHEDULE_UNCHANGED;
    const change self = {
        .store = store, .name = wanted->name, .wanted = wanted, .outcome_out = &outcome};
    const int rc = run_change(self, try_store);

    return rc ? rc : (int)outcome;
}

/* ---- restoring a declared schedule ----------------------------------------------------------- */

/* A running worker restores its schedules in case they were removed or overwritten since it stored
 * them. */

/* Sets whether a live worker declares this definition. */
static int find_declaration(change *self, const jobq__schedule *schedule, bool *found_out)
{
    jobq__buf line = {0};
    jobq_batch workers = {0};
    jobq_slice declaration;
    int rc;

    jobq__schedule_add_declaration(&line, schedule);
    rc = keep_encoded(self, &line, &declaration);
    if (rc == 0)
        rc = jobq__store_workers(self->store, &workers);
    if (rc == 0)
        *found_out = jobq__declaration_is_listed(declaration, workers.first_worker);
    jobq__batch_free(&workers);
    return rc;
}

/* Stores self->wanted, unless a live worker declares the definition that is stored now. During a
 * deployment, workers of the old and the new release would otherwise keep overwriting each other.
 *
 * A worker registers before it stores its schedules, so reading the workers after the schedule
 * cannot miss the worker that stored it. */
static int try_restore(change *self)
{
    jobq__schedule stored = {0};
    bool exists, is_declared = false;
    int rc = read_schedule(self, self->location.queue, &stored, &exists);

    *self->outcome_out = JOBQ_SCHEDULE_UNCHANGED;
    if (rc < 0)
        return rc;
    if (!exists)
        return try_store(self);
    if (has_same_definition(self->wanted, &stored) &&
        jobq__slice_equal(self->wanted->job.queue, stored.job.queue))
        return 0;

    rc = find_declaration(self, &stored, &is_declared);
    if (rc < 0)
        return rc;
    return is_declared ? 0 : try_store(self);
}

int jobq__schedule_restore(jobq__store *store, const jobq__schedule *wanted)
{
    jobq_schedule_change outcome = JOBQ_SCHEDULE_UNCHANGED;
    const change self = {
        .store = store, .name = wanted->name, .wanted = wanted, .outcome_out = &outcome};
    const int rc = run_change(self, try_restore);

    return rc ? rc : (int)outcome;
}
