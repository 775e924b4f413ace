/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/run.h"

#include "orchestration/steps/progress.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

#include <poll.h>
#include <stdarg.h>
#include <string.h>

enum { FIRST_RETRY_MS = 10, MAX_RETRY_MS = 500 };

enum { OVER_LIMIT_BYTES = 65536 }; /* allowed for records without a result; see check_size */

enum { UNDO_FALLBACK_TRIES = 3 };

/* ---- calling the store ----------------------------------------------------------------------- */

/* Saves the store's time from a reply. The store read its clock at some point during the call, so
 * the saved time can be behind by as much as the call's duration. */
static void sync_clock(jobq__step_clock *clock, const jobq__store *store, int64_t now_ms,
                       int64_t sent_us)
{
    /* A test clock has no lag: advancing it by exactly a sleep's duration must end the sleep. */
    const bool is_test_clock = jobq__store_driver(store)->advance_time != NULL;

    clock->now_ms = now_ms;
    clock->now_mono_us = jobq__clock_mono_us();
    clock->last_call_ms = is_test_clock ? 0 : (clock->now_mono_us - sent_us) / 1000;
}

/* Makes one attempt at the call, which fails if the worker has lost the job. Sets *lease_ms_out to
 * the duration of the worker's lease. */
static int call_once(jobq_job *job, jobq__step_clock *clock, jobq_attachments *call,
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
        sync_clock(clock, access.store, call->now_ms, sent_us);
    return jobq__job_release_store(job, &access, /* for_done */ false, rc);
}

/* Adds the job's identity to `call`, sends it under the job's lease, and updates `clock`. The reply
 * is allocated in job->scratch.
 *
 * Every call is idempotent, so temporary errors are retried, even if the call may have been applied
 * (JOBQ_EUNKNOWN). That goes on for a whole lease period, because giving up means that a step which
 * has finished runs again. */
static int call_store(jobq_job *job, jobq__step_clock *clock, jobq_attachments *call)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    int64_t lease_ms = 0;
    int pause_ms = FIRST_RETRY_MS;

    for (;;) {
        const int rc = call_once(job, clock, call, &lease_ms);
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

/* ---- loading and tracking steps -------------------------------------------------------------- */

static bool has_any_undo(const jobq_kv *items, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (*(const char *)items[i].key.p == JOBQ__KEY_UNDO) /* a key starts with its type */
            return true;
    return false;
}

/* Caches the attachments that this run has not seen yet. Sets job->steps if it succeeds. */
static int read_attachments(jobq_job *job, struct jobq__steps *steps)
{
    jobq_attachments call = {.read = true};
    const int rc = call_store(job, &steps->clock, &call);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < call.item_count; i++) {
        if (jobq__slice_equal(call.items[i].key, jobq__slice_text(JOBQ__PREVIEW_KEY)))
            steps->preview.may_be_stored = true;
        else if (!jobq__step_cache_has(&steps->cache, call.items[i].key) &&
                 !jobq__step_cache_put(&steps->cache, call.items[i]))
            return jobq__error_nomem();
    }
    if (!steps->may_have_unreached_undo) /* see jobq__steps_find_unreached */
        steps->may_have_unreached_undo = has_any_undo(call.items, call.item_count);
    steps->signal_count = jobq__signal_count(call.items, call.item_count);
    job->steps = steps;
    return 0;
}

int jobq__steps_load(jobq_job *job)
{
    struct jobq__steps *steps = jobq__arena_alloc(&job->arena, sizeof(*steps));

    if (!steps)
        return jobq__error_nomem();
    steps->cache.arena = &job->arena;
    steps->initial_counters = job->counters;
    steps->job_timeout_ms = job->policy.timeout_ms;
    return read_attachments(job, steps);
}

int jobq__steps_read_signals(jobq_job *job)
{
    return read_attachments(job, job->steps);
}

jobq_slice jobq__steps_get(const jobq_job *job, jobq_slice key)
{
    return jobq__step_cache_get(&job->steps->cache, key);
}

jobq_slice jobq__steps_get_related(const jobq_job *job, char key_type, const jobq__begun_step *step)
{
    jobq__step_key key;

    return jobq__steps_get(job, jobq__step_key_make(&key, key_type, step->name, step->occurrence));
}

int jobq__steps_unreadable(const jobq_job *job, const char *what, const char *name)
{
    return jobq__error_set_subject(JOBQ_EPAYLOAD, name, strlen(name),
                                   "the record of %s \"%s\" of job %s " JOBQ__IS_UNREADABLE
                                   "; `jobqueue retry --fresh` runs the job from the beginning",
                                   what, name, job->id);
}

/* Rounds down, so that the estimate is never ahead. */
int64_t jobq__steps_now(const jobq_job *job)
{
    return job->steps->clock.now_ms +
           (jobq__clock_mono_us() - job->steps->clock.now_mono_us) / 1000;
}

int64_t jobq__steps_clock_lag(const jobq_job *job)
{
    return job->steps->clock.last_call_ms;
}

jobq__begun_step *jobq__steps_add(jobq_job *job, const char *name)
{
    struct jobq__steps *steps = job->steps;
    jobq__name_counters *counters = jobq__step_cache_counters(&steps->cache, name);
    jobq__begun_step *step = jobq__arena_alloc(&job->arena, sizeof(*step));
    jobq__begun_step **begun =
        jobq__arena_grow(&job->arena, steps->begun, steps->begun_count, sizeof(jobq__begun_step *));
    jobq__step_key key;

    if (!counters || !step || !begun)
        return NULL;
    steps->begun = begun;

    jobq__step_key_make(&key, JOBQ__KEY_STEP, name, counters->occurrences);
    step->key = jobq__arena_slice(&job->arena, key.bytes, key.n);
    if (!step->key.p)
        return NULL;
    step->name = counters->name;
    step->occurrence = counters->occurrences++;
    step->handle = steps->begun_count++;
    steps->begun[step->handle] = step;
    return step;
}

jobq__begun_step *jobq__steps_find(const jobq_job *job, size_t handle)
{
    return job && job->steps && handle < job->steps->begun_count ? job->steps->begun[handle] : NULL;
}

void jobq__steps_track_failure(struct jobq__steps *steps, jobq__begun_step *step)
{
    if (jobq__step_has_failed(&step->record) && step->record.failed_in_fence != 0) {
        step->next_failed = steps->failed;
        steps->failed = step;
    }
}

int jobq__steps_undos(jobq_job *job, jobq__undos *out)
{
    size_t count;
    const jobq_kv *items = jobq__step_cache_list(&job->steps->cache, &count);

    *out = jobq__undos_of(items, count);
    return items ? 0 : jobq__error_nomem();
}

static bool has_begun_step_of(const jobq_job *job, const jobq__stored_step *undo)
{
    return undo->occurrence < jobq__step_cache_occurrences(&job->steps->cache, undo->name);
}

int jobq__steps_find_unreached(jobq_job *job, const char **name_out)
{
    jobq__undos undos = {0};
    jobq__stored_step undo;
    const int rc = job->steps->may_have_unreached_undo ? jobq__steps_undos(job, &undos) : 0;

    *name_out = NULL;
    for (size_t i = 0; i < undos.item_count && !*name_out; i++) {
        if (!jobq__stored_step_read(undos.items[i], JOBQ__KEY_UNDO, &undo) ||
            !jobq__undo_is_pending(&undos, &undo.record))
            continue;
        if (!has_begun_step_of(job, &undo))
            *name_out = undo.name;
    }
    /* Once a search has found nothing, later calls can skip it. */
    job->steps->may_have_unreached_undo = rc < 0 || *name_out != NULL;
    return rc;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* A step that waits for the signal "approved" writes twice:
 *
 *     when                 write->record  and in the same call
 *     it begins to wait    SUSPENDED      write->awaited: wake the job when this key is written
 *     the signal has come  DONE           write->other: mark the signal's attachment as used
 */

/* A failure is stored with the number of this run, job->fence. A later run can then tell whether an
 * operator has retried the job since, in which case the step runs again. */
static void encode_record(const jobq_job *job, const jobq__step_write *write, jobq__buf *out)
{
    jobq__step_record record = *write->record;
    const bool has_failures = jobq__step_has_failed(&record) || record.failures != 0;

    if (!write->makes_no_progress)
        record.failed_in_fence = has_failures ? job->fence : 0;
    /* Once half of the space is used, stack traces are dropped to leave room for results. */
    if (job->steps->cache.stored_bytes > JOBQ__STEPS_MAX_BYTES / 2)
        record.error_trace = NULL;
    jobq__step_record_encode(out, &record);
}

/* Returns JOBQ_ELIMIT if the job's steps would be too large with a record of `size` bytes, and
 * otherwise 0. The attachments that this write replaces or deletes no longer count. */
static int check_size(const jobq_job *job, const jobq__begun_step *step, size_t size,
                      const jobq__step_write *write)
{
    const bool has_value = write->record->value.body || write->record->children.p;
    const size_t freed = jobq__step_cache_counted_size(&job->steps->cache, step->key) +
                         jobq__step_cache_counted_size(&job->steps->cache, write->other.key);
    const size_t total = job->steps->cache.stored_bytes + size - freed;

    /* If a step's result does not fit, its end must still be recorded, or it would run again. A
     * record without a value may therefore exceed the limit a little. */
    if (total <= JOBQ__STEPS_MAX_BYTES + (has_value ? 0 : OVER_LIMIT_BYTES))
        return 0;
    return jobq__error_set_subject(JOBQ_ELIMIT, step->name, strlen(step->name),
                                   "cannot store step \"%s\": the steps of job %s would have %zu "
                                   "bytes, and the limit is %d; store the data elsewhere and "
                                   "return a reference to it",
                                   step->name, job->id, total, JOBQ__STEPS_MAX_BYTES);
}

/* Updates the cache and `step` after its record was written. Of a RUNNING record, only the size is
 * kept. Returns false if out of memory. */
static bool cache_record(jobq_job *job, jobq__begun_step *step, jobq_step_state state,
                         jobq_slice encoded)
{
    if (state == JOBQ_STEP_RUNNING) {
        if (!jobq__step_cache_put_size(&job->steps->cache, step->key, encoded.n))
            return false;
    } else {
        const jobq_slice *copy =
            jobq__step_cache_put(&job->steps->cache, (jobq_kv){step->key, encoded});

        if (!copy)
            return false;
        /* The record's strings must point into the cache, which outlives the caller's memory. */
        jobq__step_record_decode(*copy, &step->record);
        job->steps->has_ended_step = true;
    }
    step->is_stored = true;
    return true;
}

/* Updates the cache after send_write, which puts the step's record first in call->writes. */
static int cache_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                       const jobq_attachments *call)
{
    struct jobq__steps *steps = job->steps;
    const jobq_slice *awaited;

    if (write->record && !cache_record(job, step, write->record->state, call->writes[0].value))
        return jobq__error_nomem();
    if (write->other.key.p && !jobq__step_cache_put(&steps->cache, write->other))
        return jobq__error_nomem();

    write->awaited_value = jobq__slice(NULL, 0);
    if (!call->awaited_value.p)
        return 0;
    awaited = jobq__step_cache_put(&steps->cache, (jobq_kv){call->awaited, call->awaited_value});
    if (!awaited)
        return jobq__error_nomem();
    write->awaited_value = *awaited;
    return 0;
}

/* Returns the key that the job must await after a write that asks for `wanted`.
 *
 * Each write replaces the job's awaited key. Suppose that one branch of an async handler has
 * suspended the job to wait for a signal, and a step in another branch then ends. That step's write
 * must repeat the signal's key, or the signal would not wake the job. */
static jobq_slice choose_awaited_key(const jobq_job *job, jobq_slice wanted)
{
    const jobq__step_key *awaited = &job->steps->awaited;

    return job->suspended && awaited->n > 0 ? jobq__slice(awaited->bytes, awaited->n) : wanted;
}

/* Whether the write must delete the job's preview, because it ends the try that has stored that, or
 * because an interrupted run has left it behind. */
static bool ends_preview(const jobq__preview_state *preview, const jobq__begun_step *step,
                         const jobq__step_record *record)
{
    const bool ends_try = record && (record->state != JOBQ_STEP_RUNNING || !record->is_started);

    return preview->may_be_stored && (!preview->step || (preview->step == step && ends_try));
}

/* Stores `write` atomically, and updates the cache. `encoded` is write->record in its stored form.
 * `undo` is a further attachment to store, unless its key is NULL. */
static int send_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                      jobq_slice encoded, jobq_kv undo)
{
    struct jobq__steps *steps = job->steps;
    const bool is_progress = write->record && !write->makes_no_progress;
    unsigned char buffer[JOBQ__PROGRESS_MARKER_SIZE];
    const jobq_kv marker = jobq__steps_progress_marker(job, buffer);
    const bool deletes_preview = ends_preview(&steps->preview, step, write->record);
    jobq_kv writes[5];
    jobq_attachments call = {.writes = writes, .awaited = choose_awaited_key(job, write->awaited)};
    int rc;

    if (write->record)
        writes[call.write_count++] = (jobq_kv){step->key, encoded};
    if (write->other.key.p)
        writes[call.write_count++] = write->other;
    if (undo.key.p)
        writes[call.write_count++] = undo;
    /* The marker preserves the reset of the tries if this process crashes (progress.h). */
    if (is_progress && marker.key.p)
        writes[call.write_count++] = marker;
    if (deletes_preview)
        writes[call.write_count++] = (jobq_kv){.key = jobq__slice_text(JOBQ__PREVIEW_KEY)};

    rc = call_store(job, &steps->clock, &call);
    if (rc < 0)
        return rc;
    if (deletes_preview) {
        steps->preview.may_be_stored = false;
        steps->preview.due_mono_ms = 0; /* the next step may have only one preview, at its start */
    }
    if (is_progress)
        jobq__job_reset_tries_and_timeout(job);
    if (!job->suspended) { /* remember the key for such later writes */
        steps->awaited.n = write->awaited.n;
        if (write->awaited.n > 0)
            memcpy(steps->awaited.bytes, write->awaited.p, write->awaited.n);
    }
    return cache_write(job, step, write, &call);
}

/* Also stores an empty record for the step's undo, which tells later runs that it is pending. */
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
    if (rc == 0 && !jobq__step_cache_put(&job->steps->cache, undo))
        rc = jobq__error_nomem();
    step->must_store_undo = rc < 0;
    jobq__buf_free(&value);
    return rc;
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
        jobq__steps_track_failure(job->steps, step);
    jobq__buf_free(&encoded);
    return rc;
}

int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count)
{
    jobq__step_clock unused_clock;
    jobq__step_clock *clock = job->steps ? &job->steps->clock : &unused_clock;
    jobq_attachments call = {.writes = writes};
    int rc = 0;

    while (rc == 0 && count > 0) {
        call.write_count = count < JOBQ_ATTACHMENT_MAX_WRITES ? count : JOBQ_ATTACHMENT_MAX_WRITES;
        rc = call_store(job, clock, &call);
        call.writes += call.write_count;
        count -= call.write_count;
    }
    return rc;
}

int jobq__steps_write_preview(jobq_job *job, const jobq__begun_step *step, jobq_slice encoded)
{
    const jobq_kv write = {jobq__slice_text(JOBQ__PREVIEW_KEY), encoded};
    jobq_attachments call = {.writes = &write,
                             .write_count = 1,
                             .awaited = choose_awaited_key(job, jobq__slice(NULL, 0))};
    int64_t unused_lease_ms;

    job->steps->preview.may_be_stored = true;
    job->steps->preview.step = step;
    return call_once(job, &job->steps->clock, &call, &unused_lease_ms);
}

/* ---- timeouts and tries ---------------------------------------------------------------------- */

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

    job->running_step = shortest ? shortest->where : NULL;
    job->unstored_step = first_unstored(job->steps->running);
    job->step_backoff_ms = shortest ? shortest->backoff_ms : 0;
    job->policy.timeout_ms = shortest ? shortest->timeout_ms : job->steps->job_timeout_ms;
    jobq_job_reset_timeout(job);
}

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

/* ---- suspending ------------------------------------------------------------------------------ */

int jobq__steps_next_signal(jobq_job *job, const char *name, jobq__step_key *out)
{
    jobq__name_counters *counters = jobq__step_cache_counters(&job->steps->cache, name);

    if (!counters)
        return jobq__error_nomem();
    for (;; counters->used_signals++) {
        const jobq_slice key =
            jobq__step_key_make(out, JOBQ__KEY_SIGNAL, name, counters->used_signals);

        if (!jobq__signal_is_used(jobq__steps_get(job, key)))
            return 0;
    }
}

void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out)
{
    jobq__step_key_make(out, JOBQ__KEY_ARRIVAL, "*", job->steps->signal_count);
}

void jobq__steps_set_event(jobq_job *job, uint8_t event, const char *format, ...)
{
    char text[UINT8_MAX + 1];
    va_list arguments;

    if (job->suspended)
        return;
    va_start(arguments, format);
    jobq__vformat(text, sizeof(text), format, arguments);
    va_end(arguments);
    job->cause.step_event = event;
    job->step_detail = jobq__arena_slice(&job->arena, text, strlen(text));
}

const char *jobq_job_step_detail(const jobq_job *job)
{
    return job ? job->step_detail.p : NULL;
}

void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out)
{
    step_out->state = JOBQ_STEP_SUSPENDED;
    jobq__job_suspend(job, due_at_ms ? due_at_ms - jobq__steps_now(job) : JOBQ__TEN_YEARS_MS);
}

static bool must_stop(jobq_job *job)
{
    if (job->suspended || jobq_job_is_stopping(job))
        return true;
    /* A job whose lease is lost also counts as cancelled, but it gets an error instead. */
    return jobq_job_is_cancelled(job) && !jobq_job_is_lost(job);
}

bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out)
{
    if (!must_stop(job))
        return false;
    jobq__steps_suspend(job, jobq__steps_now(job), step_out);
    return true;
}
