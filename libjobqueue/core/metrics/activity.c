/* SPDX-License-Identifier: MIT
 *
 * Counts attempts in up to three log entries for each queue, ten-minute period and job name. For
 * the SendMail jobs of the queue "mail" from 10:20 to 10:30:
 *
 *     JOBQ__ACTIVITY_   sums                                  peak
 *     NAME              98 done, 2 failed, 100 runs in 30 s   the longest run, 4 s
 *     USAGE             100 runs measured, 12 s of CPU time   the most memory, 64 MB
 *     FAILURE                                                 the last failure, at 10:27
 *
 * All workers write to the same entries, so each sends only what it has counted since its last
 * flush. Now and then a flush also "trims" a queue to its newest MAX_NAME_ENTRIES of NAME and of
 * USAGE. Once per period it "expires" the other kinds, which deletes by age in all queues.
 */
#include "core/metrics/activity.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "core/metrics/backlog.h"
#include "core/metrics/history.h"
#include "core/record/job_error.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/rng.h"
#include "util/str.h"

enum {
    MINUTE_MS = 60000,

    /* One entry for each job name, and one for "all other names", in each retained period. */
    MAX_NAME_ENTRIES =
        (JOBQ_NAMES_PER_QUEUE + 1) * (JOBQ__ACTIVITY_RETENTION_MS / JOBQ__NAME_PERIOD_MS),

    /* A process trims a queue when it first writes to it. With a queue per customer, almost every
     * job could be the first of its queue and cost a trim. Only the first 16 queues are therefore
     * trimmed at once. Each further one waits for a random number of job attempts, below 200. */
    PROMPTLY_TRIMMED_QUEUES = 16,
    FIRST_TRIM_MAX_ATTEMPTS = 200,

    /* The delay before the first backlog sample, which spares short-lived processes the cost. */
    FIRST_SAMPLE_MS = 5000
};

/* The unwritten statistics of one job name. */
typedef struct {
    jobq_activity attempts; /* JOBQ__ACTIVITY_NAME */
    jobq_activity usage;    /* JOBQ__ACTIVITY_USAGE */
    /* The latest failure, if any. `failure` is the job's id, a NUL byte and the error's class. */
    int64_t failed_at_ms;
    size_t failure_size;
    char failure[JOBQ_ID_SIZE + JOBQ__JOB_ERROR_CLASS_MAX + 1];
} name_entries;

struct jobq__queue_activity {
    jobq_slice name; /* of the queue; its bytes follow this struct in the same allocation */
    jobq__history_buffer history;

    /* The entries of the job names in this period, sorted by label. They stay after a flush,
     * with their weight and counters reset, so that JOBQ_NAMES_PER_QUEUE applies per period. */
    name_entries *names;
    size_t name_count;
    /* Owns the job names, which are the labels of their entries. */
    jobq__arena labels;

    /* Countdowns of written entries, for trim_if_due. */
    int64_t name_entries_until_trim, usage_entries_until_trim;
    int64_t attempts_until_first_trim; /* see PROMPTLY_TRIMMED_QUEUES */

    jobq__backlog_sampler backlog; /* its due_ms is 0 if this queue is not sampled */
};

/* ---- recording ------------------------------------------------------------------------------- */

static jobq_slice queue_name_at(const void *queues, size_t i)
{
    return ((jobq__queue_activity *const *)queues)[i]->name;
}

static jobq_slice label_at(const void *entries, size_t i)
{
    return ((const name_entries *)entries)[i].attempts.label;
}

/* Returns whether a sorted array has the name. *index_out is where it is or belongs. */
static bool binary_search(const void *array, size_t count,
                          jobq_slice (*name_at)(const void *, size_t), jobq_slice name,
                          size_t *index_out)
{
    size_t low = 0, high = count;

    while (low < high) {
        const size_t middle = (low + high) / 2;
        const int order = jobq__slice_compare(name, name_at(array, middle));

        *index_out = middle;
        if (order == 0)
            return true;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    *index_out = low;
    return false;
}

/* Returns NULL if out of memory. */
static jobq__queue_activity *find_or_add_queue(jobq__activity *activity, jobq_slice name)
{
    const size_t size = sizeof(jobq__queue_activity *);
    jobq__queue_activity **queues, *queue;
    size_t i;

    if (binary_search(activity->queues, activity->count, queue_name_at, name, &i))
        return activity->queues[i];
    queue = jobq__zalloc(sizeof(*queue) + name.n);
    queues = queue ? jobq__realloc(activity->queues, (activity->count + 1) * size) : NULL;
    if (!queues) {
        jobq__free(queue);
        return NULL;
    }
    activity->queues = queues;
    memmove(queues + i + 1, queues + i, (activity->count - i) * size);
    activity->count++;
    queue->name = jobq__slice(memcpy(queue + 1, name.p, name.n), name.n);
    queues[i] = queue;
    if (activity->count > PROMPTLY_TRIMMED_QUEUES)
        queue->attempts_until_first_trim = (int64_t)(jobq__rng_u64() % FIRST_TRIM_MAX_ATTEMPTS);
    return queue;
}

/* Whether an attempt was counted in the entry since the last flush. Its weight doubles as this
 * flag: counting an attempt sets it to 1, and reset_name sets it to 0. */
static bool has_unwritten_counts(const jobq_activity *entry)
{
    return entry->weight > 0;
}

static void reset_name(name_entries *entries, jobq_slice queue, jobq_slice name)
{
    entries->attempts = entries->usage = (jobq_activity){
        .kind = JOBQ__ACTIVITY_NAME, .queue = queue, .label = name, .data = {"", 0}};
    entries->usage.kind = JOBQ__ACTIVITY_USAGE;
}

/* Finds or adds the entries of a job name. The names beyond JOBQ_NAMES_PER_QUEUE are counted
 * together under "". Returns NULL if out of memory. */
static name_entries *find_or_add_name(jobq__queue_activity *queue, jobq_slice name)
{
    name_entries *names;
    size_t i;
    bool exists = binary_search(queue->names, queue->name_count, label_at, name, &i);

    if (!exists && queue->name_count >= JOBQ_NAMES_PER_QUEUE) {
        name = jobq__slice("", 0);
        exists = binary_search(queue->names, queue->name_count, label_at, name, &i);
    }
    if (exists)
        return &queue->names[i];
    name = jobq__arena_slice(&queue->labels, name.p, name.n);
    names = name.p ? jobq__realloc(queue->names, (queue->name_count + 1) * sizeof(*names)) : NULL;
    if (!names)
        return NULL;
    queue->names = names;
    memmove(names + i + 1, names + i, (queue->name_count - i) * sizeof(*names));
    queue->name_count++;
    reset_name(&names[i], queue->name, name);
    return &names[i];
}

static void count_failure(name_entries *entries, const jobq__ended_attempt *attempt)
{
    const jobq_slice id = attempt->id, error = attempt->error_class;
    const size_t id_length = jobq__str_one_line(entries->failure, JOBQ_ID_SIZE, id.p, id.n);
    const size_t class_offset = id_length + 1; /* after the id's NUL byte */
    const size_t class_length =
        jobq__job_error_sanitize(entries->failure + class_offset, JOBQ__JOB_ERROR_CLASS_MAX,
                                 error.p ? error : jobq__slice("", 0));

    entries->failure_size = class_offset + class_length;
    entries->failed_at_ms = attempt->ended_at_ms;
    entries->attempts.sums[JOBQ__SUM_FAILED]++;
}

static void count_usage(jobq_activity *entry, const jobq_usage *usage, int64_t period_start_ms)
{
    entry->at_ms = period_start_ms;
    entry->weight = 1;
    entry->sums[JOBQ__SUM_MEASURED]++;
    entry->sums[JOBQ__SUM_CPU_US] += usage->cpu_us;
    if (entry->peak < usage->peak_kb)
        entry->peak = usage->peak_kb;
}

static void count_attempt(jobq__queue_activity *queue, const jobq__ended_attempt *attempt,
                          bool is_done, bool is_failure)
{
    name_entries *entries = find_or_add_name(queue, attempt->name);
    jobq_activity *entry = entries ? &entries->attempts : NULL;

    if (!entry)
        return;
    if (!has_unwritten_counts(entry))
        entry->at_ms = attempt->ended_at_ms / JOBQ__NAME_PERIOD_MS * JOBQ__NAME_PERIOD_MS;
    entry->weight = 1;
    entry->sums[JOBQ__SUM_DONE] += is_done;
    if (is_failure)
        count_failure(entries, attempt);

    if (attempt->run_us < 0) /* the handler never started */
        return;
    entry->sums[JOBQ__SUM_RUNS]++;
    entry->sums[JOBQ__SUM_RUN_US] += attempt->run_us;
    if (entry->peak < attempt->run_us)
        entry->peak = attempt->run_us;

    if (attempt->usage.cpu_us > 0) /* it was measured */
        count_usage(&entries->usage, &attempt->usage, entry->at_ms);
}

void jobq__activity_add(jobq__activity *activity, const jobq__ended_attempt *attempt, bool is_done,
                        bool is_failure)
{
    jobq__queue_activity *queue = find_or_add_queue(activity, attempt->queue);

    if (!queue)
        return;
    activity->last_attempt_ms = attempt->ended_at_ms;
    activity->history_budget.history_mb = attempt->history_mb;
    queue->attempts_until_first_trim--;
    count_attempt(queue, attempt, is_done, is_failure);
    if (is_done)
        jobq__history_add(&queue->history, attempt,
                          jobq__history_budget_bytes(&activity->history_budget),
                          &activity->scratch);
}

/* ---- flushing -------------------------------------------------------------------------------- */

static void collect_failure(const name_entries *entries, jobq__buf *out)
{
    jobq_activity entry = entries->attempts;

    entry.kind = JOBQ__ACTIVITY_FAILURE;
    entry.peak = entries->failed_at_ms;
    entry.data = jobq__slice(entries->failure, entries->failure_size);
    jobq__buf_add(out, &entry, sizeof(entry));
}

/* Appends the entry if there is anything to write, and counts it towards the queue's next trim. */
static void collect_counts(const jobq_activity *entry, int64_t *entries_until_trim, jobq__buf *out)
{
    if (!has_unwritten_counts(entry))
        return;
    jobq__buf_add(out, entry, sizeof(*entry));
    (*entries_until_trim)--;
}

/* Appends the queue's entries per name, which borrow its memory, to the array in `out`. */
static void collect_names(jobq__queue_activity *queue, jobq__buf *out)
{
    for (size_t i = 0; i < queue->name_count; i++) {
        const name_entries *entries = &queue->names[i];

        collect_counts(&entries->attempts, &queue->name_entries_until_trim, out);
        collect_counts(&entries->usage, &queue->usage_entries_until_trim, out);
        if (entries->attempts.sums[JOBQ__SUM_FAILED] > 0)
            collect_failure(entries, out);
    }
}

/* A trim makes the store read all of the queue's entries of that kind, so it waits until the
 * countdown is negative. That starts at 0: a process trims after its first write, and then each
 * time that it has written another tenth of the limit. */
static int trim_if_due(jobq__store *store, jobq_slice queue, uint8_t kind,
                       int64_t *entries_until_trim, int64_t now_ms)
{
    const jobq_activity_range kept = {.kind = kind,
                                      .queue = queue,
                                      .from_ms = now_ms - JOBQ__ACTIVITY_RETENTION_MS,
                                      .weight = MAX_NAME_ENTRIES};

    if (*entries_until_trim >= 0)
        return 0;
    *entries_until_trim = MAX_NAME_ENTRIES / 10;
    return jobq__store_trim_activity(store, &kept);
}

static int trim_queue(jobq__queue_activity *queue, jobq__store *store, int64_t now_ms)
{
    int rc = trim_if_due(store, queue->name, JOBQ__ACTIVITY_NAME, &queue->name_entries_until_trim,
                         now_ms);

    if (rc == 0)
        rc = trim_if_due(store, queue->name, JOBQ__ACTIVITY_USAGE, &queue->usage_entries_until_trim,
                         now_ms);
    return rc;
}

static void free_queue(jobq__queue_activity *queue)
{
    jobq__history_clear(&queue->history);
    jobq__arena_free(&queue->labels);
    jobq__free(queue->names);
    jobq__free(queue);
}

/* Discards the written entries. In a new period, also forgets the names and the unused queues. */
static void reset_queues(jobq__activity *activity)
{
    const int64_t period = activity->last_attempt_ms / JOBQ__NAME_PERIOD_MS;
    const bool is_new_period = activity->flushed_period != 0 && activity->flushed_period != period;
    const int64_t unused_before_ms = jobq__clock_mono_ms() - MINUTE_MS;
    size_t kept = 0;

    activity->flushed_period = period;
    for (size_t i = 0; i < activity->count; i++) {
        jobq__queue_activity *queue = activity->queues[i];
        /* No job ended in the whole period, and the worker has stopped sampling the backlog. */
        const bool is_unused = queue->name_count == 0 && queue->backlog.due_ms < unused_before_ms;

        if (is_new_period && is_unused) {
            free_queue(queue);
            continue;
        }
        jobq__history_clear(&queue->history);
        if (is_new_period) {
            queue->name_count = 0;
            jobq__arena_free(&queue->labels);
        }
        for (size_t k = 0; k < queue->name_count; k++)
            reset_name(&queue->names[k], queue->name, label_at(queue->names, k));
        activity->queues[kept++] = queue;
    }
    activity->count = kept;
}

static int write_entries(jobq__activity *activity, jobq__store *store)
{
    /* This is up to date, because metrics.c has just written the metrics. */
    const bool has_room = !jobq__store_was_full(store);
    jobq__buf entries = {0};
    int64_t history_bytes = 0;
    int rc;

    if (activity->last_attempt_ms == 0) /* no job has ended, so the budget is not set either */
        return 0;
    for (size_t i = 0; i < activity->count; i++) {
        jobq__queue_activity *queue = activity->queues[i];

        collect_names(queue, &entries);
        if (has_room)
            history_bytes += jobq__history_collect(&queue->history, queue->name, &entries);
    }
    rc = jobq__activity_write(store, &entries);
    if (rc < 0)
        return rc;
    return jobq__history_budget_enforce(&activity->history_budget, store, history_bytes,
                                        activity->last_attempt_ms);
}

int jobq__activity_flush(jobq__activity *activity, jobq__store *store)
{
    static const uint8_t expiring_kinds[] = {JOBQ_ACTIVITY_METRICS, JOBQ__ACTIVITY_RECENT,
                                             JOBQ__ACTIVITY_TOTALS, JOBQ__ACTIVITY_FAILURE};
    int rc = write_entries(activity, store);

    for (size_t i = 0; i < activity->count && rc == 0; i++)
        if (activity->queues[i]->attempts_until_first_trim <= 0)
            rc = trim_queue(activity->queues[i], store, activity->last_attempt_ms);

    /* Backlog sampling also expires entries, but a short-lived process takes no sample. */
    if (rc == 0 && activity->flushed_period != activity->last_attempt_ms / JOBQ__NAME_PERIOD_MS)
        for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(expiring_kinds) && rc == 0; i++)
            rc = jobq__activity_expire(store, expiring_kinds[i], activity->last_attempt_ms);

    reset_queues(activity);
    return rc;
}

void jobq__activity_free(jobq__activity *activity)
{
    for (size_t i = 0; i < activity->count; i++)
        free_queue(activity->queues[i]);
    jobq__free(activity->queues);
    jobq__summary_scratch_free(&activity->scratch);
    *activity = (jobq__activity){0};
}

/* ---- backlog --------------------------------------------------------------------------------- */

int64_t jobq__activity_sample_backlog(jobq__activity *activity, jobq__store *store,
                                      jobq_slice queue, int64_t mono_ms)
{
    jobq__queue_activity *state = find_or_add_queue(activity, queue);

    if (!state)
        return mono_ms + MINUTE_MS;
    if (state->backlog.due_ms == 0) /* the first call for this queue */
        state->backlog.due_ms = mono_ms + FIRST_SAMPLE_MS;
    if (mono_ms < state->backlog.due_ms)
        return state->backlog.due_ms;

    jobq__backlog_sampler_step(&state->backlog, store, queue, mono_ms);
    activity->sample_steps++;
    return state->backlog.due_ms;
}

bool jobq__activity_has_backlog(const jobq__activity *activity, jobq_slice queue)
{
    size_t i;

    return binary_search(activity->queues, activity->count, queue_name_at, queue, &i) &&
           activity->queues[i]->backlog.sample.count.total > 0;
}
