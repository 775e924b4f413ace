/* SPDX-License-Identifier: MIT
 *
 * Loads and saves the steps of a running job, for api/steps/. A step is a named part of a handler,
 * such as "charge", whose outcome is stored. A later run of the job replays that outcome instead of
 * charging again. store.h has a longer example, and documents the exported functions.
 *
 * Each step has a record (record.h). It is an "attachment", a key-value pair that is stored with
 * the job. So are "signals", the named values that an application sends to a waiting job, and the
 * records of "undos", the functions that compensate steps, such as a refund.
 *
 * A run calls jobq__steps_load once, and then jobq__steps_begin and jobq__steps_write for each
 * step. The sections of this file are:
 *
 *     the cache               this run's copy of the job's attachments
 *     store calls             filling the cache, and retrying after temporary errors
 *     writing a step          size limits, and what is stored along with a record
 *     counters after a crash  correcting the job's count of tries
 *     running functions       the timeout and retry settings while a step's code runs
 *     failures                when a failed step is replayed, run again or undone
 *     suspending the job      ending a run so that the job can wait in the queue
 *     beginning a step        deciding whether to run or replay it
 *     undos                   finding and beginning them
 *
 * job->fence is the number of the current run. It increases with each delivery of the job.
 */
#include "orchestration/steps/store.h"

#include <jobqueue/sys/array.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/hash.h"

enum { FIRST_CAPACITY = 16, FIRST_RETRY_MS = 10, MAX_RETRY_MS = 500, FENCE_SIZE = 8 };
enum { OVER_LIMIT_BYTES = 65536 }; /* allowed for records without a result; see check_size */
/* Steps are ordered across runs by their position: fence * this + the step's number in its run. */
enum { POSITIONS_PER_RUN = 1 << 20 };
enum { UNDO_FALLBACK_TRIES = 3 }; /* see jobq__steps_policy */

/* An entry is either an attachment, or the counters for one name of a step or signal. Names can
 * repeat: a loop that runs the step "send" three times has its "occurrences" 0, 1 and 2. */
typedef struct {
    jobq_slice key;

    /* For an attachment: */
    jobq_slice value;
    size_t stored_size; /* its size in the store, which may have a newer value (cache_record) */

    /* For a name: */
    int64_t occurrences;  /* the steps of this name that the run has begun */
    int64_t used_signals; /* the signals of this name that are known to be consumed */
} cache_entry;

/* The state of one run, job->steps. Its memory belongs to the job's arena. */
struct jobq__steps {
    cache_entry **table; /* a hash table with linear probing, at most half full */
    size_t table_capacity, entry_count;
    jobq__begun_step **begun; /* this run's steps in order; a step's index is its `handle` */
    size_t begun_capacity, begun_count;
    jobq__begun_step *failed;          /* failed steps that may run again; see "failures" */
    jobq__begun_step *running;         /* the steps whose functions are running */
    jobq_counters initial_counters;    /* the job's failures and crashes when the run began */
    bool has_ended_step;               /* this run has stored the end of a step, or a wait */
    bool may_have_unreached_undo;      /* false lets jobq__steps_find_unreached skip its search */
    int64_t job_timeout_ms;            /* saved, because a step overrides the one in job->policy */
    size_t stored_steps, stored_bytes; /* for the job's size limits; signals do not count */
    int64_t signal_count;              /* all signals that the job had at the last read */
    int64_t now_ms, now_mono_us;       /* the time of the store's last reply, on both clocks */
    int64_t last_call_ms;              /* how long that call took; 0 in a memory store */
    jobq__step_key awaited;            /* the attachment that will wake the job; empty if none */
};

/* ---- the cache ------------------------------------------------------------------------------- */

/* Returns what kind of attachment the key names (JOBQ__KEY_*). */
static char type_of_key(jobq_slice key)
{
    return *(const char *)key.p;
}

static cache_entry **find_slot(cache_entry **table, size_t capacity, jobq_slice key)
{
    size_t i = jobq__hash32(key.p, key.n) % capacity;

    while (table[i] && !jobq__slice_equal(table[i]->key, key))
        i = (i + 1) % capacity;
    return &table[i];
}

static cache_entry *find_entry(const struct jobq__steps *steps, jobq_slice key)
{
    return steps->table ? *find_slot(steps->table, steps->table_capacity, key) : NULL;
}

static bool grow_table(jobq__arena *arena, struct jobq__steps *steps)
{
    const size_t capacity = steps->table_capacity * 2 + FIRST_CAPACITY + 1;
    cache_entry **table = jobq__arena_alloc(arena, capacity * sizeof(cache_entry *));

    if (!table)
        return false;
    for (size_t i = 0; i < steps->table_capacity; i++)
        if (steps->table[i])
            *find_slot(table, capacity, steps->table[i]->key) = steps->table[i];
    steps->table = table;
    steps->table_capacity = capacity;
    return true;
}

/* Returns NULL if out of memory. */
static cache_entry *find_or_add_entry(jobq__arena *arena, struct jobq__steps *steps, jobq_slice key)
{
    cache_entry *item = find_entry(steps, key);

    if (item)
        return item;
    if (steps->entry_count * 2 >= steps->table_capacity && !grow_table(arena, steps))
        return NULL;

    item = jobq__arena_alloc(arena, sizeof(*item));
    if (!item)
        return NULL;
    item->key = jobq__arena_slice(arena, key.p, key.n);
    if (!item->key.p)
        return NULL;
    steps->entry_count++;
    *find_slot(steps->table, steps->table_capacity, key) = item;
    return item;
}

/* Sets an attachment's size, and updates the totals to which the job's limits apply. */
static void set_stored_size(struct jobq__steps *steps, cache_entry *item, size_t size)
{
    const char key_type = type_of_key(item->key);

    if (key_type == JOBQ__KEY_STEP && item->stored_size == 0)
        steps->stored_steps++;
    if (key_type != JOBQ__KEY_SIGNAL)
        steps->stored_bytes = steps->stored_bytes - item->stored_size + size;
    item->stored_size = size;
}

/* Caches a copy of an attachment. Returns NULL if out of memory. */
static cache_entry *cache_attachment(jobq__arena *arena, struct jobq__steps *steps,
                                     jobq_kv attachment)
{
    cache_entry *item = find_or_add_entry(arena, steps, attachment.key);
    jobq_slice value = attachment.value;

    if (!item)
        return NULL;
    if (value.p) {
        value = jobq__arena_slice(arena, value.p, value.n);
        if (!value.p)
            return NULL;
    }
    item->value = value;
    set_stored_size(steps, item, value.n);
    return item;
}

/* Returns the cache key of a name's counters. Including the NUL makes it differ from the key of
 * every attachment. */
static jobq_slice key_of_name(const char *name)
{
    return jobq__slice(name, strlen(name) + 1);
}

jobq_slice jobq__steps_get(const jobq_job *job, jobq_slice key)
{
    const cache_entry *item = find_entry(job->steps, key);

    return item ? item->value : jobq__slice(NULL, 0);
}

/* Sets *out to the key of the oldest unconsumed signal of this name, which may not exist yet. */
int jobq__steps_next_signal(jobq_job *job, const char *name, jobq__step_key *out)
{
    cache_entry *counters = find_or_add_entry(&job->arena, job->steps, key_of_name(name));

    if (!counters)
        return jobq__error_nomem();
    for (;; counters->used_signals++) {
        const jobq_slice key =
            jobq__step_key_make(out, JOBQ__KEY_SIGNAL, name, counters->used_signals);

        if (!jobq__signal_is_used(jobq__steps_get(job, key)))
            return 0;
    }
}

/* Sets *out to a key that the next signal of any name will write. A job can await only one key, so
 * it awaits this "arrival" key to wait for any of several signals. */
void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out)
{
    jobq__step_key_make(out, JOBQ__KEY_ARRIVAL, "*", job->steps->signal_count);
}

jobq__begun_step *jobq__steps_find(const jobq_job *job, size_t handle)
{
    return job && job->steps && handle < job->steps->begun_count ? job->steps->begun[handle] : NULL;
}

/* Estimates the store's clock. Rounds down, so that the estimate is never ahead of it. */
int64_t jobq__steps_now(const jobq_job *job)
{
    return job->steps->now_ms + (jobq__clock_mono_us() - job->steps->now_mono_us) / 1000;
}

int64_t jobq__steps_clock_lag(const jobq_job *job)
{
    return job->steps->last_call_ms;
}

int jobq__steps_unreadable(const jobq_job *job, const char *what, const char *name)
{
    return jobq__error_set_subject(JOBQ_EPAYLOAD, name, strlen(name),
                                   "the record of %s \"%s\" of job %s " JOBQ__IS_UNREADABLE
                                   "; `jobqueue retry --fresh` runs the job from the beginning",
                                   what, name, job->id);
}

/* ---- store calls ----------------------------------------------------------------------------- */

/* Saves the store's time from a reply. The store read its clock at some point during the call, so
 * the saved time can be behind by as much as the call's duration. */
static void sync_clock(struct jobq__steps *steps, const jobq__store *store, int64_t now_ms,
                       int64_t sent_us)
{
    /* A test clock has no lag: advancing it by exactly a sleep's duration must end the sleep. */
    const bool is_test_clock = jobq__store_driver(store)->advance_time != NULL;

    steps->now_ms = now_ms;
    steps->now_mono_us = jobq__clock_mono_us();
    steps->last_call_ms = is_test_clock ? 0 : (steps->now_mono_us - sent_us) / 1000;
}

/* Makes one attempt at the call, which fails if the worker has lost the job. Sets *lease_ms_out to
 * the duration of the worker's lease. */
static int call_once(jobq_job *job, struct jobq__steps *steps, jobq_attachments *call,
                     int64_t *lease_ms_out)
{
    const int64_t sent_us = jobq__clock_mono_us();
    jobq__job_store_access access = {0};
    int rc = jobq_job_is_lost(job) ? jobq__job_lease_lost_error(job)
                                   : jobq__job_acquire_store(job, &access);

    if (rc < 0)
        return rc;
    *lease_ms_out = access.lease_ms;
    call->queue = job->queue;
    call->id = jobq__slice_text(job->id);
    call->worker = access.worker;
    call->token = job->token;
    call->out = &job->scratch;
    rc = jobq__store_attachments(access.store, call);
    if (rc == 0 && call->result < 0)
        rc = jobq__job_lease_lost_error(job);
    if (rc == 0)
        sync_clock(steps, access.store, call->now_ms, sent_us);
    return jobq__job_release_store(job, &access, /* for_done */ false, rc);
}

/* Reads or writes attachments under the job's lease. Every call is idempotent, so temporary errors
 * are retried. That goes on for a whole lease period, because giving up means that a function which
 * has finished runs again. */
static int call_store(jobq_job *job, struct jobq__steps *steps, jobq_attachments *call)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    int64_t lease_ms = 0;
    int pause_ms = FIRST_RETRY_MS;

    for (;;) {
        const int rc = call_once(job, steps, call, &lease_ms);
        bool is_temporary;

        if (rc >= 0)
            break;
        is_temporary = rc == JOBQ_EUNKNOWN || jobq_error_is_retryable(jobq_error_last());
        if (!is_temporary || jobq__clock_mono_ms() - started_ms >= lease_ms)
            return rc;
        poll(NULL, 0, pause_ms);
        pause_ms = pause_ms * 2 < MAX_RETRY_MS ? pause_ms * 2 : MAX_RETRY_MS;
    }
    jobq__error_clear();
    return 0;
}

/* Caches the attachments that this run has not seen yet. Sets job->steps if it succeeds. */
static int read_attachments(jobq_job *job, struct jobq__steps *steps)
{
    jobq_attachments call = {.read = true};
    const int rc = call_store(job, steps, &call);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < call.item_count; i++)
        if (!find_entry(steps, call.items[i].key) &&
            !cache_attachment(&job->arena, steps, call.items[i]))
            return jobq__error_nomem();
    for (size_t i = 0; i < call.item_count && !steps->may_have_unreached_undo; i++)
        steps->may_have_unreached_undo = type_of_key(call.items[i].key) == JOBQ__KEY_UNDO;
    steps->signal_count = jobq__signal_count(call.items, call.item_count);
    job->steps = steps;
    return 0;
}

int jobq__steps_load(jobq_job *job)
{
    struct jobq__steps *steps = jobq__arena_alloc(&job->arena, sizeof(*steps));

    if (!steps)
        return jobq__error_nomem();
    steps->initial_counters = job->counters;
    steps->job_timeout_ms = job->policy.timeout_ms;
    return read_attachments(job, steps);
}

int jobq__steps_read_signals(jobq_job *job)
{
    return read_attachments(job, job->steps);
}

/* ---- writing a step -------------------------------------------------------------------------- */

/* Returns how many bytes an attachment now contributes to steps->stored_bytes. */
static size_t counted_size(const struct jobq__steps *steps, jobq_slice key)
{
    const cache_entry *item;

    if (!key.p || type_of_key(key) == JOBQ__KEY_SIGNAL)
        return 0;
    item = find_entry(steps, key);
    return item ? item->stored_size : 0;
}

/* Returns JOBQ_ELIMIT if the job's steps would be too large once the step's record has `size`
 * bytes, and otherwise 0. Besides the record, a write can replace or delete a second attachment
 * (write->other), such as the report of child jobs whose results move into the record. */
static int check_size(const jobq_job *job, const jobq__begun_step *step, size_t size,
                      const jobq__step_write *write)
{
    const bool has_value = write->record->value.body || write->record->children.p;
    const size_t freed =
        counted_size(job->steps, step->key) + counted_size(job->steps, write->other.key);
    const size_t total = job->steps->stored_bytes + size - freed;

    /* If a step's result does not fit, its end must still be recorded, or it would run again. A
     * record without a value may therefore exceed the limit a little. */
    if (total <= JOBQ__STEPS_MAX_BYTES + (has_value ? 0 : OVER_LIMIT_BYTES))
        return 0;
    return jobq__error_set_subject(JOBQ_ELIMIT, step->name, strlen(step->name),
                                   "cannot store step \"%s\": the steps of job %s would have %zu "
                                   "bytes, and the limit is %d; store large data elsewhere",
                                   step->name, job->id, total, JOBQ__STEPS_MAX_BYTES);
}

/* Adds the step to steps->failed if it has a failure that is not final yet (see "failures"). */
static void track_failure(struct jobq__steps *steps, jobq__begun_step *step)
{
    if (jobq__step_has_failed(&step->record) && step->record.failed_in_fence) {
        step->next_failed = steps->failed;
        steps->failed = step;
    }
}

/* Returns how many runs count towards the job's limits on tries, crashes and releases. */
static int64_t counted_runs(const jobq_counters *counters)
{
    return counters->failures + counters->crashes + counters->releases;
}

/* Updates the cache and `step` after its record was written. A running step may save its position
 * (a "checkpoint") millions of times, and this run never reads that back. Of a RUNNING record, only
 * the size is therefore kept. Returns false if out of memory. */
static bool cache_record(jobq_job *job, jobq__begun_step *step, jobq_step_state state,
                         jobq_slice encoded)
{
    cache_entry *item =
        state == JOBQ_STEP_RUNNING
            ? find_or_add_entry(&job->arena, job->steps, step->key)
            : cache_attachment(&job->arena, job->steps, (jobq_kv){step->key, encoded});

    if (!item)
        return false;
    step->is_stored = true;
    job->steps->has_ended_step |= state != JOBQ_STEP_RUNNING;
    if (state == JOBQ_STEP_RUNNING)
        set_stored_size(job->steps, item, encoded.n);
    else
        jobq__step_record_decode(item->value, &step->record);
    return true;
}

/* A run makes "progress" when it stores a new outcome or checkpoint, which resets the job's tries
 * and timeout. Returns the attachment that records this for jobq__steps_correct_counters. Its value
 * is the number of this run, big-endian, in the caller's buffer. */
static jobq_kv progress_attachment(const jobq_job *job, unsigned char fence[FENCE_SIZE])
{
    for (int i = 0; i < FENCE_SIZE; i++)
        fence[i] = (unsigned char)((uint64_t)job->fence >> (56 - 8 * i));
    return (jobq_kv){jobq__slice_text(JOBQ__PROGRESS_KEY), jobq__slice(fence, FENCE_SIZE)};
}

/* Updates the cache after send_write, which puts the step's record first in call->writes.
 *
 * A write can name an attachment for which the job is about to wait (`awaited`), such as a signal.
 * If that exists already, the store has returned it, and write->awaited_value is set to it. */
static int cache_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                       const jobq_attachments *call)
{
    struct jobq__steps *steps = job->steps;
    const cache_entry *awaited;

    if (write->record && !cache_record(job, step, write->record->state, call->writes[0].value))
        return jobq__error_nomem();
    if (write->other.key.p && !cache_attachment(&job->arena, steps, write->other))
        return jobq__error_nomem();

    write->awaited_value = jobq__slice(NULL, 0);
    if (!call->awaited_value.p)
        return 0;
    awaited = cache_attachment(&job->arena, steps, (jobq_kv){call->awaited, call->awaited_value});
    if (!awaited)
        return jobq__error_nomem();
    write->awaited_value = awaited->value;
    return 0;
}

/* Stores `write` atomically, and updates the cache. `encoded` is write->record in its stored form.
 * `undo` is a further attachment to store, unless its key is NULL. */
static int send_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                      jobq_slice encoded, jobq_kv undo)
{
    struct jobq__steps *steps = job->steps;
    const bool is_progress = write->record && !write->makes_no_progress;
    unsigned char fence[FENCE_SIZE];
    jobq_kv writes[4];
    jobq_attachments call = {.writes = writes, .awaited = write->awaited};
    int rc;

    if (write->record)
        writes[call.write_count++] = (jobq_kv){step->key, encoded};
    if (write->other.key.p)
        writes[call.write_count++] = write->other;
    if (undo.key.p)
        writes[call.write_count++] = undo;
    if (is_progress && counted_runs(&job->counters) > 0)
        writes[call.write_count++] = progress_attachment(job, fence);

    /* Each write replaces the job's awaited key. Suppose that one branch of an async handler has
     * suspended the job to wait for a signal, and a step in another branch then ends. That step's
     * write must repeat the signal's key, or the signal would not wake the job. */
    if (job->suspended && steps->awaited.n > 0)
        call.awaited = jobq__slice(steps->awaited.bytes, steps->awaited.n);
    rc = call_store(job, steps, &call);
    if (rc < 0)
        return rc;
    if (is_progress)
        jobq__job_reset_tries_and_timeout(job);
    if (!job->suspended) {
        steps->awaited.n = write->awaited.n;
        if (write->awaited.n > 0)
            memcpy(steps->awaited.bytes, write->awaited.p, write->awaited.n);
    }
    return cache_write(job, step, write, &call);
}

/* Like send_write, but also stores an empty record for the step's undo. From then on, the undo is
 * "pending": it may have to run. */
static int send_write_with_undo(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                                jobq_slice encoded)
{
    const jobq__step_record record = {.kind = JOBQ_STEP_KIND_UNDO,
                                      .position = step->record.position};
    jobq__step_key key;
    jobq_kv undo = {.key = jobq__step_key_make(&key, JOBQ__KEY_UNDO, step->name, step->occurrence)};
    jobq__buf value = {0};
    int rc;

    jobq__step_record_encode(&value, &record);
    undo.value = jobq__slice(value.p, value.n);
    rc = value.failed ? jobq__error_nomem() : send_write(job, step, write, encoded, undo);
    if (rc == 0 && !cache_attachment(&job->arena, job->steps, undo))
        rc = jobq__error_nomem();
    step->must_store_undo = rc < 0;
    jobq__buf_free(&value);
    return rc;
}

/* Encodes write->record. A new failure is marked with the number of this run (see "failures"). */
static void encode_record(const jobq_job *job, const jobq__step_write *write, jobq__buf *out)
{
    jobq__step_record record = *write->record;
    const bool has_failures = jobq__step_has_failed(&record) || record.failures != 0;

    if (!write->makes_no_progress)
        record.failed_in_fence = has_failures ? job->fence : 0;
    /* Once half of the space is used, stack traces are dropped to leave room for results. */
    if (job->steps->stored_bytes > JOBQ__STEPS_MAX_BYTES / 2)
        record.error_trace = NULL;
    jobq__step_record_encode(out, &record);
}

int jobq__steps_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write)
{
    jobq__buf encoded = {0};
    int rc = 0;

    if (write->record) {
        encode_record(job, write, &encoded);
        rc = encoded.failed ? jobq__error_nomem() : check_size(job, step, encoded.n, write);
    }

    if (rc == 0 && step->must_store_undo)
        rc = send_write_with_undo(job, step, write, jobq__slice(encoded.p, encoded.n));
    else if (rc == 0)
        rc = send_write(job, step, write, jobq__slice(encoded.p, encoded.n), (jobq_kv){0});
    if (rc == 0 && write->record)
        track_failure(job->steps, step);
    jobq__buf_free(&encoded);
    return rc;
}

int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count)
{
    jobq_attachments call = {.writes = writes};
    int rc = 0;

    while (rc == 0 && count > 0) {
        call.write_count = count < JOBQ_ATTACHMENT_MAX_WRITES ? count : JOBQ_ATTACHMENT_MAX_WRITES;
        rc = call_store(job, job->steps, &call);
        call.writes += call.write_count;
        count -= call.write_count;
    }
    return rc;
}

/* ---- counters after a crash ------------------------------------------------------------------ */

/* Whether the attachment is the record of a step or undo whose code has started but not ended. */
static bool is_started_function(jobq_kv item)
{
    const char key_type = type_of_key(item.key);
    jobq__step_record record;

    return (key_type == JOBQ__KEY_STEP || key_type == JOBQ__KEY_UNDO) &&
           jobq__step_record_decode(item.value, &record) && record.is_started;
}

/* What a job's attachments show about its earlier runs. */
typedef struct {
    int64_t runs_since_progress; /* INT64_MAX if no progress is recorded */
    bool ended_in_function;      /* the function of a step or undo has started, but not ended */
} earlier_runs;

/* Treats a store error like a job without attachments. */
static earlier_runs read_earlier_runs(jobq__store *store, const jobq_record *job)
{
    earlier_runs earlier = {.runs_since_progress = INT64_MAX};
    jobq_batch batch = {0};
    jobq_attachments call = {.queue = job->queue, .id = job->id, .read = true, .out = &batch};

    if (jobq__store_attachments(store, &call) < 0) {
        call.item_count = 0;
        jobq__error_clear();
    }
    for (size_t i = 0; i < call.item_count; i++) {
        jobq__decoder in = jobq__decoder_of(call.items[i].value);

        if (jobq__slice_equal(call.items[i].key, jobq__slice_text(JOBQ__PROGRESS_KEY)))
            earlier.runs_since_progress = job->fence - jobq__decode_int_in(&in, 0, job->fence);
        else
            earlier.ended_in_function |= is_started_function(call.items[i]);
    }
    jobq__batch_free(&batch);
    return earlier;
}

/* Lowers the counters so that counted_runs() is at most `max_runs`. Crashes are lowered last. */
static void cap_counted_runs(jobq_counters *counters, int64_t max_runs)
{
    int64_t *const counts[] = {&counters->crashes, &counters->failures, &counters->releases};
    int64_t remaining = max_runs;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(counts); i++) {
        *counts[i] = jobq__min(*counts[i], remaining);
        remaining -= *counts[i];
    }
}

/* Progress resets a job's counters only in memory until the run ends, so the reset is lost if the
 * worker dies. This function makes up for it when the job is fetched again.
 *
 * For example, runs 1 and 2 fail, and run 3 completes a step and then crashes. The store has two
 * failures and a crash. Only one run has ended since the progress, so only the crash is kept. */
void jobq__steps_correct_counters(jobq__store *store, const jobq_record *job,
                                  jobq_counters *counters)
{
    const bool worker_died = job->was_rescued;
    earlier_runs earlier;

    if (counters->crashes == 0)
        return;
    if (counted_runs(counters) == 1 && !worker_died)
        return; /* a single crash, with no earlier counts to reset */

    earlier = read_earlier_runs(store, job);
    cap_counted_runs(counters, earlier.runs_since_progress);
    /* A crash inside a step's function uses a try of that step instead of one of the job. */
    if (earlier.ended_in_function && worker_died && counters->crashes > 0) {
        counters->crashes--;
        jobq__retry_count_interrupted_step(counters);
    }
}

/* ---- running functions ----------------------------------------------------------------------- */

jobq__policy jobq__steps_policy(const jobq_job *job, const jobq_conf *options, bool is_undo)
{
    jobq__policy policy = job->policy;

    policy.timeout_ms = job->steps->job_timeout_ms;
    jobq__policy_apply_step(&policy, options);
    /* An undo ignores retry_until, since that deadline may be why the job gave up. If the tries are
     * unlimited (0), it needs another limit instead. */
    if (is_undo && policy.retry_until_at_ms) {
        policy.retry_until_at_ms = 0;
        if (policy.tries == 0)
            policy.tries = UNDO_FALLBACK_TRIES;
    }
    return policy;
}

/* Returns the first running step that has no record in the store. The worker reports it in its
 * status, because operators could not see it otherwise. */
static jobq_running_step first_unstored(const jobq__begun_step *running)
{
    for (const jobq__begun_step *step = running; step; step = step->next_running)
        if (!step->is_stored)
            return (jobq_running_step){step->name, step->occurrence, step->record.started_at_ms};
    return (jobq_running_step){0};
}

/* Returns the running step with the shortest timeout (0 is unlimited), or NULL if none runs. */
static const jobq__begun_step *find_shortest_timeout(const jobq__begun_step *running)
{
    const jobq__begun_step *shortest = running;

    for (const jobq__begun_step *step = running; step; step = step->next_running)
        if (!shortest->timeout_ms || (step->timeout_ms && step->timeout_ms < shortest->timeout_ms))
            shortest = step;
    return shortest;
}

/* Gives the job the settings of its running step, or its own timeout if no step runs, and
 * restarts the timeout. Of several concurrent steps, the one with the shortest timeout is used. */
static void apply_running_steps_to_job(jobq_job *job)
{
    const jobq__begun_step *shortest = find_shortest_timeout(job->steps->running);

    job->running_step = shortest ? shortest->where : NULL; /* `step "name"`, for messages */
    job->unstored_step = first_unstored(job->steps->running);
    job->step_backoff_ms = shortest ? shortest->backoff_ms : 0;
    job->policy.timeout_ms = shortest ? shortest->timeout_ms : job->steps->job_timeout_ms;
    jobq_job_reset_timeout(job);
}

/* Adds the step to the list of running steps, or removes it. */
void jobq__steps_set_running(jobq_job *job, jobq__begun_step *step, bool is_running)
{
    jobq__begun_step **link = &job->steps->running;

    while (*link && *link != step)
        link = &(*link)->next_running;
    if (is_running)
        *link = step;
    else if (*link)
        *link = step->next_running;

    apply_running_steps_to_job(job);
}

/* Whether an earlier run may have ended inside this step's function. A crash or a "stall" (a run
 * that was cut short without using a try) shows that a run was interrupted, but not where, because
 * the start of a step's first try is usually not stored.
 *
 * Suppose that a handler has the steps A, B and C, and that only A is stored after a crash. The
 * crash may have happened in B. It cannot have happened in C, because B would then be stored. So
 * once this run has ended a step (B), further steps without a record (C) are not suspected. */
bool jobq__steps_was_interrupted(const jobq_job *job, const jobq__begun_step *step)
{
    const jobq_counters *counters = &job->steps->initial_counters;
    const bool was_cut_short = counters->stalls > 0 || counters->crashes > 0;

    if (step->is_stored)
        return step->record.is_started && (was_cut_short || counters->failures > 0);
    return was_cut_short && !job->steps->has_ended_step;
}

/* ---- failures -------------------------------------------------------------------------------- */

/* Suppose that the step "charge" fails in run 3. Its record gets failed_in_fence = 3, and the
 * failure is "provisional": if the job dies and an operator retries it, "charge" runs again.
 *
 * If the handler instead catches the failure and goes on to the step "send invoice", the field is
 * set to 0. The failure is then "final": every later run replays it, and so takes the same path. */

/* Returns another attachment that belongs to the step, such as its undo, or a NULL slice. */
static jobq_slice step_attachment(const jobq_job *job, char key_type, const jobq__begun_step *step)
{
    jobq__step_key key;

    return jobq__steps_get(job, jobq__step_key_make(&key, key_type, step->name, step->occurrence));
}

/* Returns 1 if the step's function has failed and its undo is pending, 0 if not, or an error
 * code. */
static int needs_undo(jobq_job *job, const jobq__begun_step *step)
{
    const bool is_failed_function =
        step->record.kind == JOBQ_STEP_KIND_FUNCTION && step->record.state == JOBQ_STEP_FAILED;
    jobq__step_record undo;
    jobq__undos undos;
    int rc;

    if (!step->has_undo || !is_failed_function)
        return 0;
    if (!jobq__step_record_decode(step_attachment(job, JOBQ__KEY_UNDO, step), &undo))
        return 0;
    if (undo.state == JOBQ_STEP_DONE)
        return 0;
    rc = jobq__steps_undos(job, &undos);
    return rc < 0 ? rc : jobq__undo_is_pending(&undos, &undo);
}

/* Makes a failure final, because the handler has caught it and continued. The code that follows may
 * rely on the failure, so a retry of the job must not repeat the step. That code also assumes that
 * the step had no effect, so if it has an undo, the job is suspended to run that first. */
static int finalize_caught_failure(jobq_job *job, jobq__begun_step *step)
{
    jobq__step_write write = {.record = &step->record, .makes_no_progress = true};
    int rc, must_undo;

    step->record.failed_in_fence = 0;
    rc = jobq__steps_write(job, step, &write);
    if (rc < 0)
        return rc;

    must_undo = needs_undo(job, step);
    if (must_undo < 0)
        return must_undo;
    if (must_undo)
        jobq__job_suspend(job, /* delay_ms */ 0);
    return 0;
}

/* Makes the run's failures final, because the handler has gone on to a new step. With concurrent
 * steps, the new one may be in another branch, so only failures known to be caught are affected. */
static int finalize_caught_failures(jobq_job *job)
{
    jobq__begun_step **link = &job->steps->failed;
    int rc = 0;

    while (rc == 0 && *link) {
        if (job->has_concurrent_steps && !(*link)->is_caught) {
            link = &(*link)->next_failed;
            continue;
        }
        rc = finalize_caught_failure(job, *link);
        if (rc == 0)
            *link = (*link)->next_failed;
    }
    return rc;
}

/* For a handler that has returned, and so has caught all failures: suspends the job if a failed
 * step still has to be undone. */
int jobq__steps_undo_caught_failures(jobq_job *job)
{
    int rc = 0;

    for (jobq__begun_step *step = job->steps->failed; rc == 0 && step; step = step->next_failed) {
        const int must_undo = needs_undo(job, step);

        if (must_undo < 0)
            return must_undo;
        if (must_undo)
            rc = finalize_caught_failure(job, step);
    }
    return rc;
}

/* Makes a failed step run again if the dead job was retried after that failure. */
static void reopen_if_retried(const jobq_job *job, jobq__begun_step *step)
{
    jobq__step_record *record = &step->record;
    const bool is_provisional = record->failed_in_fence != 0;
    const int64_t last_fence_before_retry = jobq__job_retry_fence(job); /* 0 if never retried */

    if (!is_provisional || record->failed_in_fence > last_fence_before_retry)
        return;
    /* A wait that has timed out starts afresh, like a new step. */
    step->is_stored = record->kind != JOBQ_STEP_KIND_WAIT;
    record->state = JOBQ_STEP_RUNNING;
    record->started_at_ms = jobq__steps_now(job);
    record->ended_at_ms = record->due_at_ms = record->failures = record->failed_in_fence = 0;
    record->crashes = 0;
    record->error_class = record->error_message = NULL;
}

/* ---- suspending the job ---------------------------------------------------------------------- */

/* A suspended job ends its run and waits in the queue. It runs again when its awaited attachment is
 * written, or at `due_at_ms` at the latest (0 = no limit). */
void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out)
{
    step_out->state = JOBQ_STEP_SUSPENDED;
    jobq__job_suspend(job, due_at_ms ? due_at_ms - jobq__steps_now(job) : JOBQ__TEN_YEARS_MS);
}

static bool must_stop(jobq_job *job)
{
    if (job->suspended || jobq_job_is_stopping(job))
        return true;
    /* A job whose lease is lost also counts as cancelled, but that is no reason to suspend it. */
    return jobq_job_is_cancelled(job) && !jobq_job_is_lost(job);
}

bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out)
{
    if (!must_stop(job))
        return false;
    jobq__steps_suspend(job, jobq__steps_now(job), step_out);
    return true;
}

/* ---- beginning a step ------------------------------------------------------------------------ */

/* Adds the next occurrence of `name` to the steps of this run. Returns NULL if out of memory. */
static jobq__begun_step *add_begun(jobq_job *job, const char *name)
{
    struct jobq__steps *steps = job->steps;
    cache_entry *counters = find_or_add_entry(&job->arena, steps, key_of_name(name));
    jobq__begun_step *step = jobq__arena_alloc(&job->arena, sizeof(*step));
    jobq__step_key key;

    if (!counters || !step)
        return NULL;
    if (steps->begun_count == steps->begun_capacity) {
        const size_t capacity = steps->begun_capacity * 2 + FIRST_CAPACITY;
        jobq__begun_step **begun =
            jobq__arena_alloc(&job->arena, capacity * sizeof(jobq__begun_step *));

        if (!begun)
            return NULL;
        for (size_t i = 0; i < steps->begun_count; i++)
            begun[i] = steps->begun[i];
        steps->begun = begun;
        steps->begun_capacity = capacity;
    }

    jobq__step_key_make(&key, JOBQ__KEY_STEP, name, counters->occurrences);
    step->key = jobq__arena_slice(&job->arena, key.bytes, key.n);
    if (!step->key.p)
        return NULL;
    step->name = counters->key.p;
    step->occurrence = counters->occurrences++;
    step->handle = steps->begun_count++;
    steps->begun[step->handle] = step;
    return step;
}

/* Sets step->record from the cache, or to a new RUNNING record. Returns 0 or an error code. */
static int load_or_init_record(const jobq_job *job, jobq__begun_step *step, jobq_step_kind kind)
{
    const jobq_slice stored = jobq__steps_get(job, step->key);

    step->is_stored = stored.p != NULL;
    if (!step->is_stored) {
        step->record =
            (jobq__step_record){.kind = kind,
                                .position = job->fence * POSITIONS_PER_RUN + (int64_t)step->handle,
                                .started_at_ms = jobq__steps_now(job)};
        if (job->steps->stored_steps < JOBQ__STEPS_MAX)
            return 0;
        return jobq__error_set_subject(
            JOBQ_ELIMIT, step->name, strlen(step->name),
            "cannot begin step \"%s\": job %s has %d steps, which is the "
            "limit; use a checkpoint or continue in another job",
            step->name, job->id, JOBQ__STEPS_MAX);
    }

    if (!jobq__step_record_decode(stored, &step->record))
        return jobq__steps_unreadable(job, "step", step->name);
    if (step->record.kind == kind)
        return 0;
    return jobq__error_invalid(step->name,
                               "step \"%s\" of job %s is stored as a %s, but the handler now uses "
                               "it as a %s; rename the step, or use `jobqueue retry --fresh`",
                               step->name, job->id, jobq_step_kind_name(step->record.kind),
                               jobq_step_kind_name(kind));
}

/* Notes that the step has an undo, whose record is stored with the step's next write. Returns 0 or
 * an error code. */
static int register_undo(jobq_job *job, jobq__begun_step *step)
{
    step->has_undo = true;
    step->must_store_undo = !step_attachment(job, JOBQ__KEY_UNDO, step).p;
    /* A deployment has added the undo to a step that was already stored. That step may never be
     * written again, so an empty write stores the undo now. */
    if (step->must_store_undo && step->is_stored)
        return jobq__steps_write(job, step, &(jobq__step_write){0});
    return 0;
}

/* Called when the handler reaches a step. step_out->state tells the caller to run the step
 * (RUNNING), run its undo (UNDO), end the run (SUSPENDED), or else replay the stored outcome. */
int jobq__steps_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                      jobq__begun_step **begun_out, jobq_step *step_out)
{
    jobq__begun_step *step = add_begun(job, name);
    int rc, must_undo;

    if (!step)
        return jobq__error_nomem();
    rc = load_or_init_record(job, step, kind);
    if (rc == 0 && !step->is_stored)
        rc = finalize_caught_failures(job);
    if (rc < 0)
        return rc;

    reopen_if_retried(job, step);
    track_failure(job->steps, step);
    rc = has_undo ? register_undo(job, step) : 0;
    if (rc < 0)
        return rc;

    /* A failed step is undone here only once its failure is final, that is, caught. */
    must_undo = has_undo && step->record.failed_in_fence == 0 ? needs_undo(job, step) : 0;
    if (must_undo < 0)
        return must_undo;
    if (step->record.state == JOBQ_STEP_RUNNING && jobq__steps_suspend_if_stopping(job, step_out))
        return 0;
    if (jobq_job_is_lost(job))
        return jobq__job_lease_lost_error(job);

    *step_out = jobq__step_of_record(&step->record);
    step_out->handle = step->handle;
    if (must_undo)
        step_out->state = JOBQ_STEP_UNDO;
    *begun_out = step;
    return 0;
}

/* ---- undos ----------------------------------------------------------------------------------- */

/* The handler passes each undo along with its step. To undo a job, the handler therefore runs
 * again, without executing any step. Such a run begins its steps with this function, which only
 * reads their records. */
int jobq__steps_replay(jobq_job *job, const char *name, jobq_step_kind kind,
                       jobq__begun_step **begun_out)
{
    jobq__begun_step *step = *begun_out = add_begun(job, name);
    jobq__step_record earlier;
    jobq_slice discarded;
    int rc;

    if (!step)
        return jobq__error_nomem();
    rc = load_or_init_record(job, step, kind);
    if (rc < 0)
        return rc;

    /* A manual retry may have discarded the step's outcome and kept a copy (discard.c). The handler
     * needs that outcome to get past this step to the undos of later ones. */
    discarded = step_attachment(job, JOBQ__KEY_DISCARDED, step);
    if (discarded.p && jobq__step_record_decode(discarded, &earlier) && earlier.kind == kind &&
        jobq__step_prefers_copy(&earlier, &step->record)) {
        step->record = earlier;
        step->is_stored = true;
    }
    return 0;
}

/* Switches `step` to the key and record of its undo, which then runs and is stored like a step. */
int jobq__steps_begin_undo(jobq_job *job, jobq__begun_step *step)
{
    jobq__step_key key;
    int rc;

    jobq__step_key_make(&key, JOBQ__KEY_UNDO, step->name, step->occurrence);
    step->key = jobq__arena_slice(&job->arena, key.bytes, key.n);
    if (!step->key.p)
        return jobq__error_nomem();

    rc = load_or_init_record(job, step, JOBQ_STEP_KIND_UNDO);
    if (rc < 0)
        return rc;
    reopen_if_retried(job, step);
    step->record.is_for_caught_failure = !job->undo_run; /* the whole job is not being undone */
    if (step->record.started_at_ms == 0)
        step->record.started_at_ms = jobq__steps_now(job);
    return 0;
}

/* Summarizes the undos in the cache. jobq__undos_of needs the attachments in key order. */
int jobq__steps_undos(jobq_job *job, jobq__undos *out)
{
    const struct jobq__steps *steps = job->steps;
    jobq_kv *items = jobq__arena_alloc(&job->arena, (steps->entry_count + 1) * sizeof(*items));
    size_t count = 0;

    for (size_t i = 0; items && i < steps->table_capacity; i++)
        if (steps->table[i] && steps->table[i]->value.p)
            items[count++] = (jobq_kv){steps->table[i]->key, steps->table[i]->value};
    if (count > 0)
        qsort(items, count, sizeof(*items), jobq__compare_kv_keys);
    *out = jobq__undos_of(items, count);
    return items ? 0 : jobq__error_nomem();
}

/* Finds a step of an earlier run that has a pending undo and that this run has not begun, for
 * example because the handler took another branch. Sets *name_out to its name, or to NULL. */
int jobq__steps_find_unreached(jobq_job *job, const char **name_out)
{
    jobq__undos undos = {0};
    jobq__stored_step undo;
    const int rc = job->steps->may_have_unreached_undo ? jobq__steps_undos(job, &undos) : 0;

    *name_out = NULL;
    for (size_t i = 0; i < undos.item_count && !*name_out; i++) {
        const cache_entry *counters;

        if (!jobq__stored_step_read(undos.items[i], JOBQ__KEY_UNDO, &undo) ||
            !jobq__undo_is_pending(&undos, &undo.record))
            continue;
        counters = find_entry(job->steps, key_of_name(undo.name));
        if (!counters || counters->occurrences <= undo.occurrence)
            *name_out = undo.name;
    }
    job->steps->may_have_unreached_undo = rc < 0 || *name_out;
    return rc;
}
