/* SPDX-License-Identifier: MIT
 *
 * Buffers metrics in cells, one per queue and minute. Counting a job normally takes one comparison
 * and a few additions. Memory is allocated only for a new queue or minute.
 */
#include "core/metrics/metrics.h"

#include <string.h>

#include "core/metrics/activity_log.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fork.h"

enum {
    MINUTE_MS = 60000,
    CELLS_MAX = 2048,
    CELLS_INITIAL = 16,
    FLUSH_MAX_CELLS = 256, /* cells per write; the rest wait for the next flush */
    FLUSH_INTERVAL_MS = 1000,
    SAMPLING_MAX_MS = 50 /* after this long, the remaining backlogs wait for the next call */
};

/* ---- the stored form ------------------------------------------------------------------------- */

const char *jobq_metric_name(jobq_metric field)
{
    static const char *const names[JOBQ_METRICS] = {
        [JOBQ_METRIC_PUSHED] = "pushed",       [JOBQ_METRIC_DONE] = "done",
        [JOBQ_METRIC_FAILED] = "failed",       [JOBQ_METRIC_RETRIED] = "retried",
        [JOBQ_METRIC_CRASHED] = "crashed",     [JOBQ_METRIC_RELEASED] = "released",
        [JOBQ_METRIC_TIMED_OUT] = "timed_out", [JOBQ_METRIC_HANDED_OVER] = "handed_over",
        [JOBQ_METRIC_THROTTLED] = "throttled"};

    return (unsigned)field < JOBQ_METRICS ? names[field] : "unknown";
}

/* The counters that almost every job changes come first, so that they share one entry. */
int64_t *jobq__metrics_counter(jobq_metrics *metrics, size_t number)
{
    enum { COUNTS = 2, RUNS = COUNTS + JOBQ_METRICS, WAITS = RUNS + JOBQ_RUN_BUCKETS };

    if (number < COUNTS)
        return number == 0 ? &metrics->run_sum_us : &metrics->wait_sum_us;
    if (number < RUNS)
        return &metrics->counts[number - COUNTS];
    if (number < WAITS)
        return &metrics->runs[number - RUNS];
    return number < JOBQ__METRIC_COUNTERS ? &metrics->waits[number - WAITS] : NULL;
}

/* Appends the cell's entries for the activity log to `out`. An entry holds only four counters
 * (JOBQ_ACTIVITY_SUMS), so the entry with label 0 gets counters 0 to 3, label 1 gets 4 to 7, and so
 * on. The labels are in a static array because an entry only points to its label. */
static void collect_entries(jobq__metrics_cell *cell, jobq__buf *out)
{
    static const uint8_t labels[] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14};
    _Static_assert(sizeof(labels) * JOBQ_ACTIVITY_SUMS >= JOBQ__METRIC_COUNTERS, "too few labels");

    for (size_t label = 0; label < sizeof(labels); label++) {
        jobq_activity entry = {.kind = JOBQ_ACTIVITY_METRICS,
                               .queue = cell->queue,
                               .label = {&labels[label], 1},
                               .at_ms = cell->metrics.at_ms,
                               .weight = 1,
                               .data = {"", 0}};
        bool is_empty = true;

        for (size_t i = 0; i < JOBQ_ACTIVITY_SUMS; i++) {
            const int64_t *counter =
                jobq__metrics_counter(&cell->metrics, label * JOBQ_ACTIVITY_SUMS + i);

            entry.sums[i] = counter ? *counter : 0;
            is_empty = is_empty && entry.sums[i] == 0;
        }
        if (!is_empty)
            jobq__buf_add(out, &entry, sizeof(entry));
    }
}

/* Adds the cells to the stored metrics in one write. Returns 0 or an error code. */
static int write_cells(jobq__store *store, jobq__metrics_cell *cells, size_t cell_count)
{
    jobq__buf entries = {0};
    size_t count;
    int rc;

    for (size_t i = 0; i < cell_count; i++)
        collect_entries(&cells[i], &entries);
    count = entries.n / sizeof(jobq_activity);
    jobq__activity_sort((void *)entries.p, count);
    rc = entries.failed ? jobq__error_nomem()
                        : jobq__store_add_activity(store, (void *)entries.p, count);
    jobq__buf_free(&entries);
    return rc;
}

/* ---- cells ----------------------------------------------------------------------------------- */

static bool cell_matches(const jobq__metrics_buffer *buffer, size_t i, jobq_slice queue,
                         int64_t minute)
{
    return i < buffer->count && buffer->cells[i].metrics.at_ms == minute * MINUTE_MS &&
           jobq__slice_equal(buffer->cells[i].queue, queue);
}

static jobq_slice intern_name(jobq__metrics_buffer *buffer, jobq_slice queue)
{
    for (size_t i = 0; i < buffer->count; i++)
        if (jobq__slice_equal(buffer->cells[i].queue, queue))
            return buffer->cells[i].queue;
    return jobq__arena_slice(&buffer->names, queue.p, queue.n);
}

static jobq_metrics *add_cell(jobq__metrics_buffer *buffer, jobq_slice queue, int64_t minute)
{
    const jobq_slice name = intern_name(buffer, queue);

    if (!name.p || buffer->count >= CELLS_MAX)
        return NULL;
    if (buffer->count == buffer->capacity) {
        const size_t capacity = buffer->capacity ? buffer->capacity * 2 : CELLS_INITIAL;
        jobq__metrics_cell *cells = jobq__realloc(buffer->cells, capacity * sizeof(*cells));

        if (!cells)
            return NULL;
        buffer->cells = cells;
        buffer->capacity = capacity;
    }
    buffer->cells[buffer->count] = (jobq__metrics_cell){name, {.at_ms = minute * MINUTE_MS}};
    return &buffer->cells[buffer->count++].metrics;
}

/* A forked child discards inherited counts, because the parent will flush them. */
static void reset_after_fork(jobq__metrics_buffer *buffer)
{
    const int64_t generation = jobq__fork_generation();

    if (buffer->fork_generation == generation)
        return;
    buffer->fork_generation = generation;
    buffer->count = 0;
    buffer->flush_at_ms = 0;
    jobq__activity_free(&buffer->activity);
}

/* Returns the cell for a queue and time, or NULL if the event is not counted. Consecutive events
 * usually share a cell, so *cached_index remembers the result and is tried first. */
static jobq_metrics *find_or_add_cell(jobq__metrics_buffer *buffer, size_t *cached_index,
                                      jobq_slice queue, int64_t at_ms)
{
    const int64_t minute = at_ms / MINUTE_MS;
    jobq_metrics *cell;

    reset_after_fork(buffer);
    if (cell_matches(buffer, *cached_index, queue, minute))
        return &buffer->cells[*cached_index].metrics;
    if (jobq__queue_is_internal(queue))
        return NULL;

    for (size_t i = buffer->count; i-- > 0;) {
        if (cell_matches(buffer, i, queue, minute)) {
            *cached_index = i;
            return &buffer->cells[i].metrics;
        }
    }
    cell = add_cell(buffer, queue, minute);
    *cached_index = cell ? buffer->count - 1 : 0;
    return cell;
}

/* ---- counting -------------------------------------------------------------------------------- */

void jobq__metrics_count_push(jobq__metrics_buffer *buffer, jobq_slice queue,
                              int64_t enqueued_at_ms, int64_t now_ms)
{
    jobq_metrics *cell;

    /* After a long delay, the store no longer keeps the minute of the push. */
    if (now_ms - enqueued_at_ms >= JOBQ__ACTIVITY_RETENTION_MS)
        return;
    cell = find_or_add_cell(buffer, &buffer->last_push_cell, queue, enqueued_at_ms);
    if (cell)
        cell->counts[JOBQ_METRIC_PUSHED]++;
}

/* The counters that each outcome increments. Outcomes not listed here increment none. */
enum {
    IS_DONE = 1,
    IS_FAILURE = 2,
    IS_CRASH = 4,
    IS_RELEASE = 8,
    IS_TIMEOUT = 16,
    IS_FAILURE_PER_NAME_ONLY = 32 /* counts for the job's name, but not for its queue */
};
static const uint8_t outcome_flags[JOBQ_OUTCOMES] = {
    [JOBQ_OUTCOME_DONE] = IS_DONE,
    [JOBQ_OUTCOME_FAILED] = IS_FAILURE,
    [JOBQ_OUTCOME_EXITED] = IS_FAILURE,
    [JOBQ_OUTCOME_TIMED_OUT] = IS_FAILURE | IS_TIMEOUT,
    [JOBQ_OUTCOME_CRASHED] = IS_CRASH,
    [JOBQ_OUTCOME_RELEASED] = IS_RELEASE,
    [JOBQ_OUTCOME_THROTTLED] = IS_RELEASE,
    [JOBQ_OUTCOME_CLEANUP_FAILED] = IS_FAILURE,
    [JOBQ_OUTCOME_FAILED_BY_HANDLER] = IS_FAILURE,
    [JOBQ_OUTCOME_NOT_RETRYABLE] = IS_FAILURE,
};

/* Bucket i ends at 2^i ms. */
static size_t histogram_bucket(int64_t duration_us)
{
    size_t i = 0;

    while (i + 1 < JOBQ_RUN_BUCKETS && duration_us > (int64_t)1000 << i)
        i++;
    return i;
}

/* Returns the IS_* flags of an attempt. */
static unsigned classify_attempt(const jobq__ended_attempt *attempt, jobq_outcome outcome,
                                 const jobq__disposition *disposition)
{
    if (disposition->reason == JOBQ__REASON_CANCELLED)
        return 0;
    if (!attempt->has_error && !disposition->is_handed_over)
        return outcome_flags[outcome];

    /* The attempt has recorded an error, which makes some further outcomes failures. */
    switch (outcome) {
    case JOBQ_OUTCOME_DONE:
        /* The handler failed, but a framework has acknowledged the job and handles the failure
         * itself, for example by sending a copy elsewhere. */
        return IS_FAILURE;
    case JOBQ_OUTCOME_SUSPENDED:
        /* One step of the handler failed. It counts if the job now waits to retry that step. */
        return disposition->awaits && disposition->delay_ms > 0 ? IS_FAILURE_PER_NAME_ONLY : 0;
    case JOBQ_OUTCOME_UNDECODABLE:
    case JOBQ_OUTCOME_UNKNOWN_NAME:
    case JOBQ_OUTCOME_UNSUPPORTED_VERSION:
        /* This worker cannot run the job. That counts only once the job is given up as dead. */
        return disposition->op == JOBQ_OP_DEAD ? IS_FAILURE_PER_NAME_ONLY : 0;
    default:
        return outcome_flags[outcome];
    }
}

static void add_counts(jobq_metrics *cell, const jobq__ended_attempt *attempt, unsigned flags,
                       bool cleared_failures)
{
    /* A retry is counted when it has run, and not when it is scheduled. Laravel, for example, may
     * fail the job at its next delivery for having too many attempts, without running it. A retry
     * that has stored a step counts however it ends, because no later run knows of the failure. */
    const bool follows_failure = attempt->counters.failures + attempt->counters.crashes > 0;
    const bool is_retry =
        cleared_failures || (follows_failure && (flags & (IS_DONE | IS_FAILURE | IS_CRASH)));

    cell->counts[JOBQ_METRIC_DONE] += (flags & IS_DONE) != 0;
    cell->counts[JOBQ_METRIC_FAILED] += (flags & IS_FAILURE) != 0;
    cell->counts[JOBQ_METRIC_CRASHED] += (flags & IS_CRASH) != 0;
    cell->counts[JOBQ_METRIC_RELEASED] += (flags & IS_RELEASE) != 0;
    cell->counts[JOBQ_METRIC_TIMED_OUT] += (flags & IS_TIMEOUT) != 0;
    cell->counts[JOBQ_METRIC_RETRIED] += is_retry;
}

static void add_durations(jobq_metrics *cell, int64_t run_us, int64_t wait_us)
{
    cell->runs[histogram_bucket(run_us)]++;
    cell->waits[histogram_bucket(wait_us)]++;
    cell->run_sum_us += run_us;
    cell->wait_sum_us += wait_us;
}

void jobq__metrics_count_outcome(jobq__metrics_buffer *buffer, const jobq__ended_attempt *attempt,
                                 jobq_outcome outcome, const jobq__disposition *disposition)
{
    const bool handler_ran = attempt->run_us >= 0;
    const unsigned flags = classify_attempt(attempt, outcome, disposition);
    /* This needs no attempt: a framework gives up on a crashed job at its next delivery. */
    const bool is_handed_over = disposition->op == JOBQ_OP_DONE && disposition->is_handed_over;
    jobq_metrics *cell;

    if (!flags && !handler_ran && !is_handed_over)
        return;
    cell =
        find_or_add_cell(buffer, &buffer->last_outcome_cell, attempt->queue, attempt->ended_at_ms);
    if (!cell)
        return;

    /* The statistics per job name distinguish only success and failure. */
    jobq__activity_add(&buffer->activity, attempt, flags == IS_DONE,
                       flags & (IS_FAILURE | IS_CRASH | IS_FAILURE_PER_NAME_ONLY));
    add_counts(cell, attempt, flags, disposition->cleared_failures);
    cell->counts[JOBQ_METRIC_HANDED_OVER] += is_handed_over;
    /* Without a delay, a throttle only returns the job, for example to change its group. */
    cell->counts[JOBQ_METRIC_THROTTLED] +=
        outcome == JOBQ_OUTCOME_THROTTLED && disposition->delay_ms > 0;
    if (handler_ran)
        add_durations(cell, attempt->run_us, attempt->wait_ms * 1000);
}

int64_t jobq__due_time_ms(const jobq_record *record)
{
    const int64_t kept_ms = record->counters.due_since_ms;

    /* A job that was pushed with a due time in the past has waited only since the push. */
    return jobq__max(kept_ms ? kept_ms : record->available_at_ms, record->enqueued_at_ms);
}

int64_t jobq__metrics_wait_ms(const jobq_record *record, int64_t now_ms)
{
    const int64_t due_ms = jobq__due_time_ms(record);

    return due_ms > 0 && due_ms < now_ms ? now_ms - due_ms : 0;
}

/* ---- sampling backlogs ----------------------------------------------------------------------- */

int64_t jobq__metrics_sample_backlogs(jobq__metrics_buffer *buffer, jobq__store *store,
                                      const jobq_slice *queues, size_t count, bool one_queue)
{
    const int64_t now_ms = jobq__clock_mono_ms();
    int64_t next_ms = now_ms + MINUTE_MS;

    reset_after_fork(buffer);
    for (size_t i = 0; i < count; i++) {
        const int64_t steps_before = buffer->activity.sample_steps;
        const int64_t due_ms =
            jobq__activity_sample_backlog(&buffer->activity, store, queues[i], now_ms);
        const bool has_used_store = buffer->activity.sample_steps > steps_before;

        if (has_used_store && (one_queue || jobq__clock_mono_ms() - now_ms > SAMPLING_MAX_MS))
            return now_ms;
        next_ms = due_ms < next_ms ? due_ms : next_ms;
    }
    return next_ms;
}

/* ---- flushing -------------------------------------------------------------------------------- */

int64_t jobq__metrics_next_flush(jobq__metrics_buffer *buffer, int64_t mono_ms)
{
    reset_after_fork(buffer);
    if (buffer->count == 0)
        return 0;
    if (buffer->flush_at_ms == 0)
        buffer->flush_at_ms = mono_ms + FLUSH_INTERVAL_MS;
    return buffer->flush_at_ms;
}

bool jobq__metrics_flush_is_due(jobq__metrics_buffer *buffer, int64_t mono_ms)
{
    const int64_t at_ms = jobq__metrics_next_flush(buffer, mono_ms);

    return at_ms > 0 && mono_ms >= at_ms;
}

static void drop_cells(jobq__metrics_buffer *buffer, size_t n)
{
    buffer->count -= n;
    memmove(buffer->cells, buffer->cells + n, buffer->count * sizeof(*buffer->cells));
    if (buffer->count == 0)
        jobq__arena_reset(&buffer->names);
}

int jobq__metrics_buffer_flush(jobq__metrics_buffer *buffer, jobq__store *store)
{
    size_t n;
    int rc;

    reset_after_fork(buffer);
    buffer->flush_at_ms = 0;
    n = buffer->count < FLUSH_MAX_CELLS ? buffer->count : FLUSH_MAX_CELLS;
    if (n == 0)
        return 0;
    rc = write_cells(store, buffer->cells, n);
    /* After a lost or garbled reply, the write may have been applied, and repeating it could count
     * jobs twice. An unsupported write would never succeed. Other errors keep the cells. */
    if (rc == 0 || rc == JOBQ_EUNKNOWN || rc == JOBQ_EPROTO || rc == JOBQ_EUNSUPPORTED)
        drop_cells(buffer, n);
    return rc < 0 ? rc : jobq__activity_flush(&buffer->activity, store);
}

void jobq__metrics_buffer_free(jobq__metrics_buffer *buffer)
{
    jobq__free(buffer->cells);
    jobq__arena_free(&buffer->names);
    jobq__activity_free(&buffer->activity);
    memset(buffer, 0, sizeof(*buffer));
}
