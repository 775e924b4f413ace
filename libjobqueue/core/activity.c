/* SPDX-License-Identifier: MIT
 *
 * Buffers the activity log by queue (activity.h). Recording a job copies its summary and updates
 * the counters of its name. However many jobs complete, a flush writes only the newest of each
 * queue.
 */
#include "core/activity.h"

#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "core/job/origin.h"
#include "driver/codec.h"
#include "payload/arguments.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

enum {
    MINUTE_MS = 60000,
    JOBS_PER_CHUNK = 100,
    CHUNKS = JOBQ_RECENT_PER_QUEUE / JOBS_PER_CHUNK + 1, /* the newest may be almost empty */
    HEADER_MAX = 8192,
    ARGUMENTS_MAX_BYTES = 2048,
    ENTRIES_PER_WRITE = 256,
    KEPT_NAMES = (JOBQ_NAMES_PER_QUEUE + 1) * (JOBQ__ACTIVITY_RETENTION_MS / JOBQ__NAME_PERIOD_MS),
    /* A process that ends sooner never counts its queues. */
    FIRST_SAMPLE_MS = 5000,
    /* Counting takes time in proportion to the backlog, and may use one part in this many. */
    SAMPLE_BUDGET_DIVISOR = 200
};

/* The weight of each kind that the store keeps for a queue. */
static const int64_t kept_weight[] = {[JOBQ__ACTIVITY_RECENT] = JOBQ_RECENT_PER_QUEUE,
                                      [JOBQ__ACTIVITY_NAME] = KEPT_NAMES,
                                      [JOBQ__ACTIVITY_USAGE] = KEPT_NAMES};

typedef struct {
    jobq_activity attempts, usage;
} name_entries;

/* The summaries that become one entry. */
typedef struct {
    jobq__buf data;
    int64_t count, at_ms;
    char label[5];
} chunk;

struct jobq__queue_activity {
    jobq_slice name;
    chunk chunks[CHUNKS]; /* a ring buffer */
    size_t newest_chunk;
    /* The entries of the job names in this period, sorted by label. They stay after a flush,
     * with their weight and counters reset, so that the limit applies to the whole period. */
    name_entries *names;
    size_t name_count;
    jobq__arena labels;
    /* The weight of each kind that may still be written before the queue is trimmed again. */
    int64_t until_trim[JOBQ_ARRAY_LENGTH(kept_weight)];
    int64_t sample_at_ms; /* monotonic; 0 if the backlog is not sampled */
};

/* ---- summaries ------------------------------------------------------------------------------- */

#define SUMMARY_NUMBERS(a)                                                                 \
    {                                                                                      \
        &(a)->version, &(a)->priority, &(a)->counters.deliveries, &(a)->counters.failures, \
            &(a)->counters.crashes, &(a)->counters.releases, &(a)->enqueued_at_ms,         \
            &(a)->ended_at_ms, &(a)->wait_ms, &(a)->run_us, &(a)->tracked, &(a)->dedup_ms, \
            &(a)->usage.cpu_us, &(a)->usage.peak_kb                                        \
    }
#define SUMMARY_STRINGS(a)                                               \
    {                                                                    \
        &(a)->id, &(a)->name, &(a)->header, &(a)->group, &(a)->arguments \
    }

/* Numbers have seven bits per byte, lowest first. The top bit is set in all bytes but the last. */
static char *put_number(char *out, int64_t number)
{
    uint64_t bits = number > 0 ? (uint64_t)number : 0;

    for (; bits > 0x7f; bits >>= 7)
        *out++ = (char)(bits | 0x80);
    *out++ = (char)bits;
    return out;
}

static int64_t take_number(jobq__decoder *in)
{
    int64_t number = 0;

    for (int shift = 0; shift < 49; shift += 7) { /* small enough that sums cannot overflow */
        const uint8_t byte = jobq__decode_byte(in);

        number |= (int64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return number;
    }
    in->failed = true;
    return 0;
}

/* Writes the numbers, and then each string after its length. Returns false if out of memory. */
static bool write_summary(jobq__buf *out, const jobq__ended_attempt *attempt)
{
    enum { NUMBER_MAX = 10 };
    const int64_t *const numbers[] = SUMMARY_NUMBERS(attempt);
    const jobq_slice *const strings[] = SUMMARY_STRINGS(attempt);
    size_t size = JOBQ_ARRAY_LENGTH(numbers) * NUMBER_MAX;
    char *end;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        size += NUMBER_MAX + strings[i]->n;
    if (!jobq__buf_reserve(out, size))
        return false;
    end = out->p + out->n;
#pragma GCC unroll 16 /* this runs for every job, and then needs no array of pointers */
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        end = put_number(end, *numbers[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        end = put_number(end, (int64_t)strings[i]->n);
        if (strings[i]->n > 0)
            memcpy(end, strings[i]->p, strings[i]->n);
        end += strings[i]->n;
    }
    out->n = (size_t)(end - out->p);
    return true;
}

bool jobq__summary_read(jobq_slice *data, jobq__ended_attempt *out)
{
    int64_t *const numbers[] = SUMMARY_NUMBERS(out);
    jobq_slice *const strings[] = SUMMARY_STRINGS(out);
    jobq__decoder in = jobq__decoder_of(*data);

    *out = (jobq__ended_attempt){0};
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        *numbers[i] = take_number(&in);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        const size_t n = (size_t)take_number(&in);

        if (in.failed || n > in.n)
            return false;
        *strings[i] = jobq__slice(n ? in.p : NULL, n);
        in.p += n;
        in.n -= n;
    }
    *data = jobq__slice(in.p, in.n);
    return out->id.n > 0;
}

int jobq__summaries_delete(jobq__store *store, jobq_slice queue,
                           int (*selects)(void *context, const jobq__ended_attempt *summary),
                           void *context)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {
        .kind = JOBQ__ACTIVITY_RECENT, .queue = queue, .weight = INT32_MAX, .out = &batch};
    int rc = jobq__store_read_activity(store, &range);

    for (jobq_activity *entry = range.entries; entry && rc == 0; entry = entry->next) {
        jobq__ended_attempt job;
        jobq__buf kept = {0};
        bool is_changed = false;

        for (jobq_slice data = entry->data; rc == 0 && jobq__summary_read(&data, &job);) {
            int selected;

            job.queue = entry->queue;
            selected = selects(context, &job);
            is_changed |= selected > 0;
            if (selected < 0)
                rc = selected;
            else if (!selected && !write_summary(&kept, &job))
                rc = jobq__error_nomem();
        }
        if (rc == 0 && is_changed) {
            entry->data = jobq__slice(kept.p ? kept.p : "", kept.n);
            rc = jobq__store_add_activity(store, entry, 1);
        }
        jobq__buf_free(&kept);
    }
    jobq__batch_free(&batch);
    return rc;
}

/* The context is the application's data, and like the payload it must not outlive the job. Only
 * the entries stay by which an erasure finds the summary. */
static jobq_slice strip_context(jobq__activity *activity, const jobq__header *header,
                                jobq_slice bytes)
{
    if (header->context_count > 0 || header->arguments.p) {
        jobq__pair kept[JOBQ__KEPT_CONTEXT_MAX];
        jobq__header stripped = *header;

        stripped.arguments = jobq__slice(NULL, 0); /* the summary has its own */
        stripped.context = kept;
        stripped.context_count = jobq__context_copy_kept(header, kept);
        jobq__buf_reset(&activity->header);
        if (jobq__header_write(&activity->header, &stripped) < 0)
            return jobq__slice(NULL, 0);
        bytes = jobq__slice(activity->header.p, activity->header.n);
    }
    return bytes.n <= HEADER_MAX ? bytes : jobq__slice(NULL, 0);
}

/* A summary keeps all arguments or none. Otherwise it could keep a person's name, but not the id by
 * which an erasure would find it. */
static jobq_slice copy_arguments(jobq__activity *activity, const jobq__header *header,
                                 jobq_slice body)
{
    jobq__buf *map = &activity->arguments;

    jobq__buf_reset(map);
    if (!jobq__arguments_encode(header, body, map) || map->failed || map->n > ARGUMENTS_MAX_BYTES)
        return jobq__slice(NULL, 0);
    return jobq__slice(map->p, map->n);
}

/* The summary is valid until the next call. */
static jobq__ended_attempt summarize(jobq__activity *activity, const jobq__ended_attempt *attempt)
{
    static const jobq__header no_options = {.format = JOBQ_FORMAT_MSGPACK};
    jobq__ended_attempt summary = *attempt;
    jobq__header header;

    if (attempt->header.n == 0) {
        summary.arguments = copy_arguments(activity, &no_options, attempt->body);
        return summary;
    }
    jobq__arena_reset(&activity->arena);
    summary.header = jobq__slice(NULL, 0);
    if (jobq__header_read(attempt->header, &activity->arena, &header) == 0) {
        summary.header = strip_context(activity, &header, attempt->header);
        summary.arguments = copy_arguments(activity, &header, attempt->body);
    }
    return summary;
}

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
static bool search(const void *array, size_t count, jobq_slice (*name_at)(const void *, size_t),
                   jobq_slice name, size_t *index_out)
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
static jobq__queue_activity *find_queue(jobq__activity *activity, jobq_slice name)
{
    const size_t size = sizeof(jobq__queue_activity *);
    jobq__queue_activity **queues, *queue;
    size_t i;

    if (search(activity->queues, activity->count, queue_name_at, name, &i))
        return activity->queues[i];
    queue = jobq__zalloc(sizeof(*queue) + name.n);
    queues = queue ? jobq__realloc(activity->queues, (activity->count + 1) * size) : NULL;
    if (!queues) {
        jobq__free(queue);
        return NULL;
    }
    activity->queues = queues;
    memmove(queues + i + 1, queues + i, (activity->count++ - i) * size);
    queue->name = jobq__slice(memcpy(queue + 1, name.p, name.n), name.n);
    queues[i] = queue;
    return queue;
}

static void reset_name(name_entries *entries, jobq_slice queue, jobq_slice name)
{
    entries->attempts = entries->usage = (jobq_activity){
        .kind = JOBQ__ACTIVITY_NAME, .queue = queue, .label = name, .data = {"", 0}};
    entries->usage.kind = JOBQ__ACTIVITY_USAGE;
}

/* Returns NULL if out of memory. */
static name_entries *find_name(jobq__queue_activity *queue, jobq_slice name)
{
    name_entries *names;
    size_t i;
    bool exists = search(queue->names, queue->name_count, label_at, name, &i);

    if (!exists && queue->name_count >= JOBQ_NAMES_PER_QUEUE) {
        name = jobq__slice("", 0);
        exists = search(queue->names, queue->name_count, label_at, name, &i);
    }
    if (exists)
        return &queue->names[i];
    name = jobq__arena_slice(&queue->labels, name.p, name.n);
    names = name.p ? jobq__realloc(queue->names, (queue->name_count + 1) * sizeof(*names)) : NULL;
    if (!names)
        return NULL;
    queue->names = names;
    memmove(names + i + 1, names + i, (queue->name_count++ - i) * sizeof(*names));
    reset_name(&names[i], queue->name, name);
    return &names[i];
}

static void count_name(jobq__queue_activity *queue, const jobq__ended_attempt *attempt,
                       bool is_done, bool is_failure)
{
    name_entries *entries = find_name(queue, attempt->name);
    jobq_activity *entry = entries ? &entries->attempts : NULL;

    if (!entry)
        return;
    if (entry->weight == 0) /* the first attempt since the last flush */
        entry->at_ms = attempt->ended_at_ms / JOBQ__NAME_PERIOD_MS * JOBQ__NAME_PERIOD_MS;
    entry->weight = 1;
    entry->sums[JOBQ__SUM_DONE] += is_done;
    entry->sums[JOBQ__SUM_FAILED] += is_failure;
    if (attempt->run_us < 0)
        return;
    entry->sums[JOBQ__SUM_RUNS]++;
    entry->sums[JOBQ__SUM_RUN_US] += attempt->run_us;
    if (entry->peak < attempt->run_us)
        entry->peak = attempt->run_us;
    if (attempt->usage.cpu_us <= 0)
        return;
    entries->usage.at_ms = entry->at_ms;
    entries->usage.weight = 1;
    entries->usage.sums[JOBQ__SUM_MEASURED]++;
    entries->usage.sums[JOBQ__SUM_CPU_US] += attempt->usage.cpu_us;
    if (entries->usage.peak < attempt->usage.peak_kb)
        entries->usage.peak = attempt->usage.peak_kb;
}

static void add_summary(jobq__queue_activity *queue, const jobq__ended_attempt *summary)
{
    chunk *newest = &queue->chunks[queue->newest_chunk];

    if (newest->count == JOBS_PER_CHUNK) {
        queue->newest_chunk = (queue->newest_chunk + 1) % CHUNKS;
        newest = &queue->chunks[queue->newest_chunk];
        jobq__buf_reset(&newest->data);
        newest->count = 0;
    }
    newest->count += write_summary(&newest->data, summary);
    newest->at_ms = summary->ended_at_ms;
}

void jobq__activity_add(jobq__activity *activity, const jobq__ended_attempt *attempt, bool is_done,
                        bool is_failure)
{
    jobq__queue_activity *queue = find_queue(activity, attempt->queue);

    if (!queue)
        return;
    activity->now_ms = attempt->ended_at_ms;
    count_name(queue, attempt, is_done, is_failure);
    if (is_done) {
        const jobq__ended_attempt summary = summarize(activity, attempt);

        add_summary(queue, &summary);
    }
}

/* ---- flushing -------------------------------------------------------------------------------- */

static int compare_entries(const void *left, const void *right)
{
    const jobq_activity *a = left, *b = right;
    int order = a->kind - b->kind;

    order = order ? order : jobq__slice_compare(a->queue, b->queue);
    order = order ? order : (a->at_ms > b->at_ms) - (a->at_ms < b->at_ms);
    return order ? order : jobq__slice_compare(a->label, b->label);
}

void jobq__activity_sort(jobq_activity *entries, size_t count)
{
    if (count > 0)
        qsort(entries, count, sizeof(*entries), compare_entries);
}

/* Appends the queue's unwritten entries, which borrow its memory, to the array in `out`. */
static void collect_entries(jobq__queue_activity *queue, jobq__buf *out)
{
    const size_t start = out->n;
    /* The labels differ between workers, and order the chunks that end at the same time. */
    const uint32_t writer = (uint32_t)jobq__rng_u64();

    for (size_t i = 1; i <= CHUNKS; i++) {
        chunk *c = &queue->chunks[(queue->newest_chunk + i) % CHUNKS];
        const jobq_activity entry = {.kind = JOBQ__ACTIVITY_RECENT,
                                     .queue = queue->name,
                                     .label = {c->label, sizeof(c->label)},
                                     .at_ms = c->at_ms,
                                     .weight = c->count,
                                     .data = {c->data.p, c->data.n}};

        memcpy(c->label, &writer, sizeof(writer));
        c->label[sizeof(writer)] = (char)i;
        if (c->count > 0)
            jobq__buf_add(out, &entry, sizeof(entry));
    }
    for (size_t i = 0; i < queue->name_count; i++) {
        if (queue->names[i].attempts.weight > 0)
            jobq__buf_add(out, &queue->names[i].attempts, sizeof(jobq_activity));
        if (queue->names[i].usage.weight > 0)
            jobq__buf_add(out, &queue->names[i].usage, sizeof(jobq_activity));
    }
    for (size_t offset = start; offset < out->n; offset += sizeof(jobq_activity)) {
        const jobq_activity *entry = (const void *)(out->p + offset);

        queue->until_trim[entry->kind] -= entry->weight;
    }
}

static int write_entries(jobq__store *store, jobq_activity *entries, size_t count)
{
    int rc = 0;

    jobq__activity_sort(entries, count);
    for (size_t i = 0; i < count && rc == 0; i += ENTRIES_PER_WRITE)
        rc = jobq__store_add_activity(
            store, entries + i, count - i < ENTRIES_PER_WRITE ? count - i : ENTRIES_PER_WRITE);
    return rc;
}

/* Trimming reads all of a queue's entries, so it is done after the first write of a process, and
 * then whenever that has added another tenth of what is kept. */
static int trim_queue(jobq__queue_activity *queue, jobq__store *store, int64_t now_ms)
{
    int rc = 0;

    for (size_t kind = 0; kind < JOBQ_ARRAY_LENGTH(kept_weight) && rc == 0; kind++) {
        const jobq_activity_range kept = {.kind = (uint8_t)kind,
                                          .queue = queue->name,
                                          .from_ms = now_ms - JOBQ__ACTIVITY_RETENTION_MS,
                                          .weight = kept_weight[kind]};

        if (queue->until_trim[kind] >= 0)
            continue;
        queue->until_trim[kind] = kept_weight[kind] / 10;
        rc = jobq__store_trim_activity(store, &kept);
    }
    return rc;
}

static void clear_chunks(jobq__queue_activity *queue)
{
    for (size_t i = 0; i < CHUNKS; i++) {
        jobq__buf_free(&queue->chunks[i].data);
        queue->chunks[i] = (chunk){0};
    }
}

static void free_queue(jobq__queue_activity *queue)
{
    clear_chunks(queue);
    jobq__arena_free(&queue->labels);
    jobq__free(queue->names);
    jobq__free(queue);
}

/* Discards the written entries. In a new period, also forgets the names and the unused queues. */
static void reset_queues(jobq__activity *activity)
{
    const int64_t period = activity->now_ms / JOBQ__NAME_PERIOD_MS;
    const bool is_new_period = activity->period != 0 && activity->period != period;
    const int64_t unused_before_ms = jobq__clock_mono_ms() - MINUTE_MS;
    size_t kept = 0;

    activity->period = period;
    for (size_t i = 0; i < activity->count; i++) {
        jobq__queue_activity *queue = activity->queues[i];

        if (is_new_period && queue->name_count == 0 && queue->sample_at_ms < unused_before_ms) {
            free_queue(queue);
            continue;
        }
        clear_chunks(queue);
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

int jobq__activity_flush(jobq__activity *activity, jobq__store *store)
{
    jobq__buf entries = {0};
    int rc;

    for (size_t i = 0; i < activity->count; i++)
        collect_entries(activity->queues[i], &entries);
    rc = write_entries(store, (void *)entries.p, entries.n / sizeof(jobq_activity));
    jobq__buf_free(&entries);
    for (size_t i = 0; i < activity->count && rc == 0; i++)
        rc = trim_queue(activity->queues[i], store, activity->now_ms);
    /* record_backlog does this too, but not in a process that ends within seconds. */
    if (rc == 0 && activity->period != activity->now_ms / JOBQ__NAME_PERIOD_MS)
        rc = jobq__store_trim_activity(
            store,
            &(jobq_activity_range){.kind = JOBQ_ACTIVITY_METRICS,
                                   .from_ms = activity->now_ms - JOBQ__ACTIVITY_RETENTION_MS});
    reset_queues(activity);
    return rc;
}

void jobq__activity_free(jobq__activity *activity)
{
    for (size_t i = 0; i < activity->count; i++)
        free_queue(activity->queues[i]);
    jobq__free(activity->queues);
    jobq__arena_free(&activity->arena);
    jobq__buf_free(&activity->header);
    jobq__buf_free(&activity->arguments);
    *activity = (jobq__activity){0};
}

/* ---- backlog --------------------------------------------------------------------------------- */

/* Of a queue's workers, only the first in each minute counts the jobs. It also deletes expired
 * entries, including those of queues that no longer have a worker. An empty queue is cheap to count
 * again, so it is recorded only as often as readers need. */
static void record_backlog(jobq__store *store, jobq_slice queue, jobq_batch *batch)
{
    jobq_activity entry = {.kind = JOBQ__ACTIVITY_BACKLOG,
                           .queue = queue,
                           .label = {"", 0},
                           .weight = 1,
                           .data = {"", 0}};
    jobq_activity_range range = {.kind = entry.kind, .queue = queue, .weight = 1, .out = batch};
    jobq_counts counts = {0};
    int rc = jobq__store_now(store, &entry.at_ms);

    entry.at_ms = entry.at_ms / MINUTE_MS * MINUTE_MS;
    range.from_ms = entry.at_ms - (int64_t)(JOBQ__BACKLOG_GAP_MINUTES - 1) * MINUTE_MS;
    if (rc < 0 || jobq__store_read_activity(store, &range) < 0 ||
        (range.entries && range.entries->at_ms == entry.at_ms) ||
        jobq__store_counts(store, queue, &counts) < 0)
        return;
    entry.peak = counts.ready + counts.delayed + counts.blocked + counts.reserved;
    if (entry.peak == 0 && range.entries && range.entries->peak == 0)
        return;
    rc = jobq__store_add_activity(store, &entry, 1);
    range = (jobq_activity_range){.from_ms = entry.at_ms - JOBQ__ACTIVITY_RETENTION_MS};
    for (; range.kind < JOBQ__ACTIVITY_KINDS && rc == 0; range.kind++)
        rc = jobq__store_trim_activity(store, &range);
}

int64_t jobq__activity_sample_backlog(jobq__activity *activity, jobq__store *store,
                                      jobq_slice queue, int64_t mono_ms)
{
    jobq__queue_activity *state = find_queue(activity, queue);
    struct jobq_error saved;
    jobq_batch batch = {0};
    int64_t start_ms, pause_ms;

    if (!state)
        return mono_ms + MINUTE_MS;
    if (state->sample_at_ms == 0)
        state->sample_at_ms = mono_ms + FIRST_SAMPLE_MS;
    if (mono_ms < state->sample_at_ms)
        return state->sample_at_ms;
    start_ms = jobq__clock_mono_ms();
    jobq__error_save(&saved);
    record_backlog(store, queue, &batch);
    jobq__error_restore(&saved);
    jobq__batch_free(&batch);
    pause_ms = (jobq__clock_mono_ms() - start_ms) * SAMPLE_BUDGET_DIVISOR;
    state->sample_at_ms = mono_ms + (pause_ms > MINUTE_MS ? pause_ms : MINUTE_MS);
    return state->sample_at_ms;
}
