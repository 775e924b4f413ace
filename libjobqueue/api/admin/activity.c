/* SPDX-License-Identifier: MIT
 *
 * Computes metrics per job name, the list of failing job names, and the past backlogs of queues.
 * They come from the activity log, a table of statistics that workers write (core/activity_log.h).
 *
 * An entry of the log has a queue, a time, a `label`, some counters (`sums`) and a maximum
 * (`peak`). Their meaning depends on the entry's kind, JOBQ__ACTIVITY_*:
 *
 * - NAME: the attempts of one job name (the label) in a ten-minute period. The peak is the longest
 *   run time. If a queue has too many names, the rest share an empty label.
 * - USAGE: the CPU time of those attempts. The peak is their memory in KB.
 * - FAILURE: the last of those attempts that failed. The peak is its time.
 * - BACKLOG: the peak is the queue's number of unfinished jobs in one minute.
 *
 * In this file, `queue` is the connection handle, and the parameter `name` is the name of a queue,
 * or NULL for all queues.
 */
#include "core/activity.h"

#include <stdlib.h>
#include <string.h>

#include "core/job/job_error.h"
#include "core/queue.h"
#include "util/alloc.h"
#include "util/error.h"

enum {
    MINUTE_MS = 60000,
    DAY_MINUTES = 1440,
    /* The most entries that one read returns (the `weight` of its range), which limits the memory.
     * The oldest entries are left out. */
    ENTRIES_MAX = 200000
};

/* Fills range->entries with the entries that the range selects, newest first. */
static int read_entries(jobq_queue *queue, const char *name, jobq_activity_range *range)
{
    const int rc = name ? jobq__check_queue(name, strlen(name)) : 0;

    range->queue = jobq__slice_text(name);
    return rc < 0 ? rc
                  : jobq__count_if_failed(queue, jobq__store_read_activity(queue->store, range));
}

static int check_between_1_and_max(const char *what, int64_t value, int64_t max)
{
    jobq__error_clear();
    if (value >= 1 && value <= max)
        return 0;
    return jobq__error_invalid(what, "%s must be an integer from 1 to %lld, got %lld", what,
                               (long long)max, (long long)value);
}

static int compare_text(jobq_slice a, jobq_slice b)
{
    return strcmp(a.p ? a.p : "", b.p ? b.p : "");
}

/* ---- metrics per job name -------------------------------------------------------------------- */

static int compare_queue_and_label(const void *left, const void *right)
{
    const jobq_activity *a = *(const jobq_activity *const *)left;
    const jobq_activity *b = *(const jobq_activity *const *)right;
    const int order = compare_text(a->queue, b->queue);

    return order ? order : compare_text(a->label, b->label);
}

static int compare_entries(const void *left, const void *right)
{
    const int64_t a_ms = (*(const jobq_activity *const *)left)->at_ms;
    const int64_t b_ms = (*(const jobq_activity *const *)right)->at_ms;
    const int order = compare_queue_and_label(left, right);

    return order ? order : (a_ms > b_ms) - (a_ms < b_ms);
}

/* Returns an array of the entries, sorted by queue, label and time, or NULL if out of memory. */
static const jobq_activity **sort_entries(const jobq_activity_range *range, size_t *count_out)
{
    const jobq_activity **sorted;
    size_t count = 0;

    for (const jobq_activity *entry = range->entries; entry; entry = entry->next)
        count++;
    sorted = jobq_batch_alloc(range->out, (count + 1) * sizeof(jobq_activity *));
    if (!sorted)
        return NULL;
    *count_out = count;
    for (const jobq_activity *entry = range->entries; entry; entry = entry->next)
        sorted[--count] = entry;
    qsort(sorted, *count_out, sizeof(jobq_activity *), compare_entries);
    return sorted;
}

/* Whether sorted[i] is the first entry with its queue and label. */
static bool starts_series(const jobq_activity **sorted, size_t i)
{
    return i == 0 || compare_queue_and_label(&sorted[i - 1], &sorted[i]) != 0;
}

/* Copies the text to *end, and advances *end. That memory is zeroed, which terminates the copy. */
static const char *copy_text(char **end, jobq_slice text)
{
    char *copy = *end;

    if (text.n > 0)
        memcpy(copy, text.p, text.n);
    *end += text.n + 1;
    return copy;
}

static void add_saturating(int64_t *sum, int64_t value)
{
    *sum = value < INT64_MAX - *sum ? *sum + value : INT64_MAX;
}

static void add_entry(jobq_name_metrics *sum, const jobq_activity *entry)
{
    if (entry->kind == JOBQ__ACTIVITY_USAGE) {
        add_saturating(&sum->measured, entry->sums[JOBQ__SUM_MEASURED]);
        add_saturating(&sum->usage.cpu_us, entry->sums[JOBQ__SUM_CPU_US]);
        /* Ignore a value that would overflow when it is converted to bytes. */
        if (sum->usage.peak_kb < entry->peak && entry->peak <= INT64_MAX / 1024)
            sum->usage.peak_kb = entry->peak;
        return;
    }

    add_saturating(&sum->done, entry->sums[JOBQ__SUM_DONE]);
    add_saturating(&sum->failed, entry->sums[JOBQ__SUM_FAILED]);
    add_saturating(&sum->runs, entry->sums[JOBQ__SUM_RUNS]);
    add_saturating(&sum->run_sum_us, entry->sums[JOBQ__SUM_RUN_US]);
    if (sum->run_max_us < entry->peak)
        sum->run_max_us = entry->peak;
}

/* Adds the usage entries to the name entries that `range` has. */
static int append_usage(jobq_queue *queue, const char *name, jobq_activity_range *range)
{
    jobq_activity_range usage = {.kind = JOBQ__ACTIVITY_USAGE,
                                 .from_ms = range->from_ms,
                                 .weight = range->weight,
                                 .out = range->out};
    const int rc = read_entries(queue, name, &usage);
    jobq_activity **end = &range->entries;

    while (*end)
        end = &(*end)->next;
    *end = usage.entries;
    return rc;
}

/* Adds up the entries into one element per queue and job name, sorted by these. The list is one
 * allocation, with the strings after the elements. */
static int sum_names(const jobq_activity_range *range, jobq_name_metrics **list_out,
                     size_t *count_out)
{
    size_t count = 0, names = 0, text_size = 1;
    const jobq_activity **sorted = sort_entries(range, &count);
    jobq_name_metrics *list, *sum = NULL;
    char *text;

    for (size_t i = 0; i < count; i++)
        if (starts_series(sorted, i)) {
            names++;
            text_size += sorted[i]->queue.n + sorted[i]->label.n + 2;
        }
    list = sorted ? jobq__zalloc(names * sizeof(*list) + text_size) : NULL;
    if (!list)
        return jobq__error_nomem();
    text = (char *)(list + names);
    for (size_t i = 0; i < count; i++) {
        const jobq_activity *entry = sorted[i];

        if (!sum || starts_series(sorted, i)) {
            sum = sum ? sum + 1 : list;
            sum->queue = copy_text(&text, entry->queue);
            sum->name = entry->label.n ? copy_text(&text, entry->label) : NULL;
        }
        add_entry(sum, entry);
    }
    *list_out = list;
    *count_out = names;
    return 0;
}

/* Finds the bounds of the last `minutes`. The start is rounded down to a period of the log. */
static int find_time_span(jobq_queue *queue, int64_t minutes, int64_t *from_ms, int64_t *now_ms)
{
    int rc = check_between_1_and_max("minutes", minutes, DAY_MINUTES);

    if (rc < 0)
        return rc;
    rc = jobq__count_if_failed(queue, jobq__store_now(queue->store, now_ms));
    if (rc < 0)
        return rc;
    *from_ms = (*now_ms - minutes * MINUTE_MS) / JOBQ__NAME_PERIOD_MS * JOBQ__NAME_PERIOD_MS;
    return 0;
}

int jobq_queue_name_metrics(jobq_queue *queue, const char *name, int64_t minutes,
                            jobq_name_metrics **list_out, size_t *count_out, int64_t *span_ms_out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_NAME, .weight = ENTRIES_MAX, .out = &batch};
    int64_t now_ms = 0;
    int rc = find_time_span(queue, minutes, &range.from_ms, &now_ms);

    if (rc < 0)
        return rc;
    rc = read_entries(queue, name, &range);
    rc = rc < 0 ? rc : append_usage(queue, name, &range);
    rc = rc < 0 ? rc : sum_names(&range, list_out, count_out);
    if (rc == 0)
        *span_ms_out = now_ms - range.from_ms;
    jobq__batch_free(&batch);
    return rc;
}

void jobq_name_metrics_free(jobq_name_metrics *list)
{
    jobq__free(list);
}

int jobq_queue_name_series(jobq_queue *queue, const char *name, const char *job_name,
                           int64_t minutes, jobq_name_series *series_out)
{
    const int64_t step_ms = JOBQ__NAME_PERIOD_MS;
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_NAME, .weight = ENTRIES_MAX, .out = &batch};
    int64_t now_ms = 0;
    int rc = find_time_span(queue, minutes, &range.from_ms, &now_ms);

    if (rc < 0)
        return rc;
    *series_out = (jobq_name_series){.first_at_ms = range.from_ms,
                                     .step_ms = step_ms,
                                     .count = (size_t)((now_ms - range.from_ms) / step_ms + 1)};
    rc = read_entries(queue, name, &range);
    for (const jobq_activity *entry = range.entries; entry && rc == 0; entry = entry->next) {
        const size_t i = (size_t)((entry->at_ms - range.from_ms) / step_ms);
        const char *label = entry->label.n > 0 ? entry->label.p : "";

        if (i < series_out->count &&
            (strcmp(label, job_name) == 0 || strcmp(jobq_display_name(label), job_name) == 0))
            add_entry(&series_out->points[i], entry);
    }
    jobq__batch_free(&batch);
    return rc;
}

/* ---- failing job names ----------------------------------------------------------------------- */

static int compare_most_failures(const void *left, const void *right)
{
    const jobq_name_metrics *a = left, *b = right;

    if (a->failed != b->failed)
        return a->failed > b->failed ? -1 : 1;
    /* Ties keep their alphabetical order. Comparing the addresses achieves that, because sum_names
     * has stored the strings in that order. */
    return (a->queue > b->queue) - (a->queue < b->queue);
}

static bool is_entry_of(const jobq_activity *entry, const jobq_name_metrics *metrics)
{
    return compare_text(entry->queue, jobq__slice_text(metrics->queue)) == 0 &&
           compare_text(entry->label, jobq__slice_text(metrics->name)) == 0;
}

/* Whether a job name no longer counts as failing: it has not failed for a minute, some of its jobs
 * have completed, and `job`, the one that failed last, is done or deleted (NULL). */
static bool has_recovered(const jobq_failing_name *failing, const jobq_record *job, int64_t now_ms)
{
    return failing->failed_at_ms < now_ms - MINUTE_MS && failing->metrics->done > 0 &&
           (!job || job->state == JOBQ_DONE);
}

/* Passes a job name and its last error to `visit`, unless the name has recovered. `entry` is the
 * list of all FAILURE entries, newest first. Returns 1 if it has called `visit`, 0 if not, or an
 * error code. */
static int visit_failing(jobq_queue *queue, const jobq_name_metrics *metrics,
                         const jobq_activity *entry, int64_t now_ms, jobq_failing_visitor visit,
                         void *user_data)
{
    jobq_failing_name failing = {.metrics = metrics};
    jobq_batch found = {0};
    jobq__job_error error;
    const char *id;
    int rc;

    while (entry && !is_entry_of(entry, metrics))
        entry = entry->next;
    if (!entry || entry->data.n == 0) /* the name first failed after that list was read */
        return 0;

    /* The data is the id of the job, optionally followed by a NUL and the class of its error. */
    id = entry->data.p;
    failing.failed_at_ms = entry->peak;
    if (strlen(id) + 1 < entry->data.n)
        failing.error_class = id + strlen(id) + 1;

    /* Only the job has the error message. Search all queues, because it may have been moved. */
    rc = jobq__store_find_brief(queue->store, jobq__slice(NULL, 0), jobq__slice_text(id), &found);
    if (rc == 0 && found.first) {
        failing.job_id = id;
        if (jobq__job_error_read(found.first->error, &found.arena, &error)) {
            failing.error_class = error.class_name.p;
            failing.error_message = error.message.p;
        }
    }
    if (rc == JOBQ_ENOTFOUND)
        rc = 0;
    if (rc == 0 && !has_recovered(&failing, found.first, now_ms)) {
        visit(user_data, &failing);
        rc = 1;
    }
    jobq__batch_free(&found);
    return jobq__count_if_failed(queue, rc);
}

int jobq_queue_failing(jobq_queue *queue, const char *name, size_t limit,
                       jobq_failing_visitor visit, void *user_data, int64_t *span_ms_out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {
        .kind = JOBQ__ACTIVITY_FAILURE, .weight = ENTRIES_MAX, .out = &batch};
    const jobq_activity *failures;
    jobq_name_metrics *list = NULL;
    size_t count = 0;
    int64_t now_ms = 0;
    int rc;

    jobq__error_clear();
    rc = jobq__count_if_failed(queue, jobq__store_now(queue->store, &now_ms));
    /* Cover the current period and the previous one. */
    range.from_ms = (now_ms / JOBQ__NAME_PERIOD_MS - 1) * JOBQ__NAME_PERIOD_MS;
    *span_ms_out = now_ms - range.from_ms;
    rc = rc < 0 ? rc : read_entries(queue, name, &range);
    failures = range.entries;

    /* The numbers of failures are in the NAME entries of the same time span. */
    range.kind = JOBQ__ACTIVITY_NAME;
    if (rc == 0 && failures) {
        rc = read_entries(queue, name, &range);
        if (rc == 0)
            rc = sum_names(&range, &list, &count);
    }

    if (count > 0)
        qsort(list, count, sizeof(*list), compare_most_failures);
    for (size_t i = 0; i < count && limit > 0 && list[i].failed > 0 && rc >= 0; i++) {
        rc = visit_failing(queue, &list[i], failures, now_ms, visit, user_data);
        if (rc > 0)
            limit--;
    }
    jobq_name_metrics_free(list);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : 0;
}

/* ---- backlogs -------------------------------------------------------------------------------- */

/* Adds up the backlogs of all queues for each minute, or gives -1 if none is known. A sample counts
 * until the next one of its queue, but for at most JOBQ__BACKLOG_GAP_MINUTES further minutes. */
static int sum_backlogs(const jobq_activity_range *range, int64_t first_minute, int64_t minutes,
                        int64_t *values)
{
    size_t count = 0;
    const jobq_activity **sorted = sort_entries(range, &count);

    if (!sorted)
        return jobq__error_nomem();
    for (int64_t i = 0; i < minutes; i++)
        values[i] = -1;
    for (size_t i = 0; i < count; i++) {
        const int64_t start = sorted[i]->at_ms / MINUTE_MS - first_minute;
        int64_t end = start + 1 + JOBQ__BACKLOG_GAP_MINUTES;

        if (i + 1 < count && !starts_series(sorted, i + 1) &&
            sorted[i + 1]->at_ms / MINUTE_MS - first_minute < end)
            end = sorted[i + 1]->at_ms / MINUTE_MS - first_minute;
        for (int64_t m = start > 0 ? start : 0; m < end && m < minutes; m++) {
            values[m] = values[m] < 0 ? 0 : values[m];
            add_saturating(&values[m], sorted[i]->peak);
        }
    }
    return 0;
}

int jobq_queue_backlogs(jobq_queue *queue, const char *name, int64_t first_minute, size_t count,
                        int64_t *values_out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {
        .kind = JOBQ__ACTIVITY_BACKLOG, .weight = ENTRIES_MAX, .out = &batch};
    int rc = check_between_1_and_max("count", (int64_t)count, DAY_MINUTES);

    rc = rc < 0 ? rc : check_between_1_and_max("first_minute", first_minute, UINT32_MAX);
    if (rc < 0)
        return rc;
    range.from_ms = (first_minute - JOBQ__BACKLOG_GAP_MINUTES) * MINUTE_MS;
    rc = read_entries(queue, name, &range);
    rc = rc < 0 ? rc : sum_backlogs(&range, first_minute, (int64_t)count, values_out);
    jobq__batch_free(&batch);
    return rc;
}
