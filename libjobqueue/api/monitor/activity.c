/* SPDX-License-Identifier: MIT
 *
 * The reports that are computed from the activity log: past backlogs, the metrics per job name, and
 * the names that are failing now. A series is all entries with the same queue and label.
 */
#include <stdlib.h>
#include <string.h>

#include "core/metrics/activity_log.h"
#include "core/queue.h"
#include "core/record/job_error.h"
#include "util/alloc.h"
#include "util/error.h"

/* Limits the memory of a read, by leaving out the oldest entries. */
enum { MAX_TOTAL_WEIGHT = 200000 };

enum { MINUTE_MS = 60000, DAY_MINUTES = 1440 };

/* ---- reading the log ------------------------------------------------------------------------- */

/* Returns a query for the entries of one kind from `from_ms` on, to be allocated in `memory`. */
static jobq_activity_range make_query(uint8_t kind, int64_t from_ms, jobq_batch *memory)
{
    return (jobq_activity_range){
        .kind = kind, .from_ms = from_ms, .weight = MAX_TOTAL_WEIGHT, .out = memory};
}

/* Runs the query for one queue, or for all if `queue_name` is NULL. Fills the linked list
 * range->entries, newest first. */
static int read_entries(jobq_queue *queue, const char *queue_name, jobq_activity_range *range)
{
    const int rc = queue_name ? jobq__check_queue(queue_name, strlen(queue_name)) : 0;

    range->queue = jobq__slice_text(queue_name);
    return rc < 0 ? rc
                  : jobq__count_if_failed(queue, jobq__store_read_activity(queue->store, range));
}

/* Clears the last error, and checks the range of the argument whose name is `what`. */
static int check_from_1_to(const char *what, int64_t value, int64_t max)
{
    jobq__error_clear();
    if (value >= 1 && value <= max)
        return 0;
    return jobq__error_invalid(what, "%s must be an integer from 1 to %lld, got %lld", what,
                               (long long)max, (long long)value);
}

/* Adds a counter to a sum, which stops at INT64_MAX instead of overflowing. */
static void add_to_sum(int64_t *sum, int64_t value)
{
    *sum = value < INT64_MAX - *sum ? *sum + value : INT64_MAX;
}

static int compare_text(jobq_slice a, jobq_slice b)
{
    return strcmp(a.p ? a.p : "", b.p ? b.p : "");
}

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

/* Returns an array of the entries, sorted by queue, label and time, or NULL if out of memory. It is
 * allocated in the query's memory. */
static const jobq_activity **sort_by_series(const jobq_activity_range *range, size_t *count_out)
{
    const jobq_activity **sorted;
    size_t count = 0, position;

    for (const jobq_activity *entry = range->entries; entry; entry = entry->next)
        count++;
    sorted = jobq_batch_alloc(range->out, count * sizeof(jobq_activity *));
    if (!sorted)
        return NULL;

    position = count;
    for (const jobq_activity *entry = range->entries; entry; entry = entry->next)
        sorted[--position] = entry;
    qsort(sorted, count, sizeof(jobq_activity *), compare_entries);
    *count_out = count;
    return sorted;
}

/* Whether sorted[i] is the first entry of its series. */
static bool starts_series(const jobq_activity **sorted, size_t i)
{
    return i == 0 || compare_queue_and_label(&sorted[i - 1], &sorted[i]) != 0;
}

/* A NULL `label` matches an empty one. */
static bool is_in_series(const jobq_activity *entry, const char *queue_name, const char *label)
{
    return compare_text(entry->queue, jobq__slice_text(queue_name)) == 0 &&
           compare_text(entry->label, jobq__slice_text(label)) == 0;
}

/* ---- backlogs -------------------------------------------------------------------------------- */

/* Adds up the backlogs of all queues for each minute, or gives -1 if none is known. A sample counts
 * until the next one of its queue, but for at most JOBQ__BACKLOG_GAP_MINUTES further minutes. */
static int sum_backlogs(const jobq_activity_range *range, int64_t first_minute, int64_t minutes,
                        int64_t *values)
{
    size_t count = 0;
    const jobq_activity **sorted = sort_by_series(range, &count);

    if (!sorted)
        return jobq__error_nomem();
    for (int64_t i = 0; i < minutes; i++)
        values[i] = -1;
    for (size_t i = 0; i < count; i++) {
        const bool queue_has_later_sample = i + 1 < count && !starts_series(sorted, i + 1);
        const int64_t start = sorted[i]->at_ms / MINUTE_MS - first_minute;
        int64_t end = start + 1 + JOBQ__BACKLOG_GAP_MINUTES;

        if (queue_has_later_sample)
            end = jobq__min(end, sorted[i + 1]->at_ms / MINUTE_MS - first_minute);
        for (int64_t m = start > 0 ? start : 0; m < end && m < minutes; m++) {
            values[m] = values[m] < 0 ? 0 : values[m];
            add_to_sum(&values[m], sorted[i]->peak);
        }
    }
    return 0;
}

int jobq_queue_backlogs(jobq_queue *queue, const char *queue_name, int64_t first_minute,
                        size_t count, int64_t *values_out)
{
    jobq_batch memory = {0};
    jobq_activity_range range;
    int rc = check_from_1_to("count", (int64_t)count, DAY_MINUTES);

    rc = rc < 0 ? rc : check_from_1_to("first_minute", first_minute, UINT32_MAX);
    if (rc < 0)
        return rc;
    /* A sample from shortly before the first minute may still count for that minute. */
    range = make_query(JOBQ__ACTIVITY_BACKLOG,
                       (first_minute - JOBQ__BACKLOG_GAP_MINUTES) * MINUTE_MS, &memory);
    rc = read_entries(queue, queue_name, &range);
    rc = rc < 0 ? rc : sum_backlogs(&range, first_minute, (int64_t)count, values_out);
    jobq__batch_free(&memory);
    return rc;
}

/* ---- metrics per job name -------------------------------------------------------------------- */

/* Copies the text to *end, and advances *end. That memory is zeroed, which terminates the copy. */
static const char *copy_text(char **end, jobq_slice text)
{
    char *copy = *end;

    if (text.n > 0)
        memcpy(copy, text.p, text.n);
    *end += text.n + 1;
    return copy;
}

static void add_entry(jobq_name_metrics *sum, const jobq_activity *entry)
{
    if (entry->kind == JOBQ__ACTIVITY_USAGE) {
        add_to_sum(&sum->measured, entry->sums[JOBQ__SUM_MEASURED]);
        add_to_sum(&sum->usage.cpu_us, entry->sums[JOBQ__SUM_CPU_US]);
        /* Ignore a value that would overflow when it is converted to bytes. */
        if (sum->usage.peak_kb < entry->peak && entry->peak <= INT64_MAX / 1024)
            sum->usage.peak_kb = entry->peak;
        return;
    }

    add_to_sum(&sum->done, entry->sums[JOBQ__SUM_DONE]);
    add_to_sum(&sum->failed, entry->sums[JOBQ__SUM_FAILED]);
    add_to_sum(&sum->runs, entry->sums[JOBQ__SUM_RUNS]);
    add_to_sum(&sum->run_sum_us, entry->sums[JOBQ__SUM_RUN_US]);
    if (sum->run_max_us < entry->peak)
        sum->run_max_us = entry->peak;
}

/* Reads the USAGE entries of the same time span, and appends them to range->entries. */
static int append_usage(jobq_queue *queue, const char *queue_name, jobq_activity_range *range)
{
    jobq_activity_range usage = make_query(JOBQ__ACTIVITY_USAGE, range->from_ms, range->out);
    const int rc = read_entries(queue, queue_name, &usage);
    jobq_activity **end = &range->entries;

    while (*end)
        end = &(*end)->next;
    *end = usage.entries;
    return rc;
}

/* Adds up entries of the kinds JOBQ__ACTIVITY_NAME and JOBQ__ACTIVITY_USAGE into one element per
 * queue and job name. The list is sorted by queue and name. Its strings lie in memory in that order
 * too, so a caller that sorts it again can break ties by their addresses. Free the list with
 * jobq_name_metrics_free.
 *
 * The list is one allocation, with the strings after the elements. */
static int sum_name_metrics(const jobq_activity_range *range, jobq_name_metrics **list_out,
                            size_t *count_out)
{
    size_t entry_count = 0, series_count = 0, text_size = 0;
    const jobq_activity **sorted = sort_by_series(range, &entry_count);
    jobq_name_metrics *list;
    char *text;

    if (!sorted)
        return jobq__error_nomem();

    /* Measure the list. Each element needs two strings with their NULs. */
    for (size_t i = 0; i < entry_count; i++)
        if (starts_series(sorted, i)) {
            series_count++;
            text_size += sorted[i]->queue.n + sorted[i]->label.n + 2;
        }
    list = jobq__zalloc(series_count * sizeof(*list) + text_size);
    if (!list)
        return jobq__error_nomem();

    text = (char *)(list + series_count);
    for (size_t i = 0, used = 0; i < entry_count; i++) {
        const jobq_activity *entry = sorted[i];

        if (starts_series(sorted, i)) {
            list[used].queue = copy_text(&text, entry->queue);
            list[used].name = entry->label.n ? copy_text(&text, entry->label) : NULL;
            used++;
        }
        add_entry(&list[used - 1], entry);
    }
    *list_out = list;
    *count_out = series_count;
    return 0;
}

/* Finds the bounds of the last `minutes`. The start is rounded down to a period of the log. */
static int find_time_span(jobq_queue *queue, int64_t minutes, int64_t *from_ms, int64_t *now_ms)
{
    int rc = check_from_1_to("minutes", minutes, DAY_MINUTES);

    if (rc < 0)
        return rc;
    rc = jobq__count_if_failed(queue, jobq__store_now(queue->store, now_ms));
    if (rc < 0)
        return rc;
    *from_ms = (*now_ms - minutes * MINUTE_MS) / JOBQ__NAME_PERIOD_MS * JOBQ__NAME_PERIOD_MS;
    return 0;
}

int jobq_queue_name_metrics(jobq_queue *queue, const char *queue_name, int64_t minutes,
                            jobq_name_metrics **list_out, size_t *count_out, int64_t *span_ms_out)
{
    jobq_batch memory = {0};
    jobq_activity_range range;
    int64_t from_ms = 0, now_ms = 0;
    int rc = find_time_span(queue, minutes, &from_ms, &now_ms);

    if (rc < 0)
        return rc;
    range = make_query(JOBQ__ACTIVITY_NAME, from_ms, &memory);
    rc = read_entries(queue, queue_name, &range);
    rc = rc < 0 ? rc : append_usage(queue, queue_name, &range);
    rc = rc < 0 ? rc : sum_name_metrics(&range, list_out, count_out);
    if (rc == 0)
        *span_ms_out = now_ms - from_ms;
    jobq__batch_free(&memory);
    return rc;
}

void jobq_name_metrics_free(jobq_name_metrics *list)
{
    jobq__free(list);
}

int jobq_queue_name_series(jobq_queue *queue, const char *queue_name, const char *job_name,
                           int64_t minutes, jobq_name_series *series_out)
{
    const int64_t step_ms = JOBQ__NAME_PERIOD_MS;
    jobq_batch memory = {0};
    jobq_activity_range range;
    int64_t from_ms = 0, now_ms = 0;
    int rc = find_time_span(queue, minutes, &from_ms, &now_ms);

    if (rc < 0)
        return rc;
    range = make_query(JOBQ__ACTIVITY_NAME, from_ms, &memory);
    *series_out = (jobq_name_series){.first_at_ms = from_ms,
                                     .step_ms = step_ms,
                                     .count = (size_t)((now_ms - from_ms) / step_ms + 1)};
    rc = read_entries(queue, queue_name, &range);
    for (const jobq_activity *entry = range.entries; entry && rc == 0; entry = entry->next) {
        const size_t i = (size_t)((entry->at_ms - from_ms) / step_ms);
        const char *label = entry->label.n > 0 ? entry->label.p : "";

        if (i < series_out->count &&
            (strcmp(label, job_name) == 0 || strcmp(jobq_display_name(label), job_name) == 0))
            add_entry(&series_out->points[i], entry);
    }
    jobq__batch_free(&memory);
    return rc;
}

/* ---- failing job names ----------------------------------------------------------------------- */

typedef struct {
    jobq_activity_range failures; /* the JOBQ__ACTIVITY_FAILURE entries of all names */
    int64_t now_ms;
    jobq_failing_visitor visit;
    void *user_data;
    size_t visited;
} name_report;

static int compare_most_failures(const void *left, const void *right)
{
    const jobq_name_metrics *a = left, *b = right;

    if (a->failed != b->failed)
        return a->failed > b->failed ? -1 : 1;
    /* Ties keep their order by queue and name, although qsort is not stable. Each element has its
     * own copy of `queue`, and sum_name_metrics has laid these out in that order, so their
     * addresses give the original positions. */
    return (a->queue > b->queue) - (a->queue < b->queue);
}

/* Whether a job name no longer counts as failing: it has not failed for a minute, some of its jobs
 * have completed, and `job`, the one that failed last, is done or deleted (NULL). */
static bool has_recovered(const jobq_failing_name *failing, const jobq_record *job, int64_t now_ms)
{
    return failing->failed_at_ms < now_ms - MINUTE_MS && failing->metrics->done > 0 &&
           (!job || job->state == JOBQ_DONE);
}

static const jobq_activity *find_last_failure(const jobq_activity_range *failures,
                                              const jobq_name_metrics *metrics)
{
    for (const jobq_activity *entry = failures->entries; entry; entry = entry->next)
        if (is_in_series(entry, metrics->queue, metrics->name))
            return entry; /* the list is newest first */
    return NULL;
}

/* Passes a job name and its last error to the visitor, unless the name has recovered. */
static int visit_failing(jobq_queue *queue, const jobq_name_metrics *metrics, name_report *report)
{
    const jobq_activity *entry = find_last_failure(&report->failures, metrics);
    jobq_failing_name failing = {.metrics = metrics};
    jobq_batch found = {0};
    jobq__job_error error;
    const char *id;
    int rc;

    if (!entry || entry->data.n == 0) /* the name first failed after `failures` was read */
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
    if (rc == 0 && !has_recovered(&failing, found.first, report->now_ms)) {
        report->visit(report->user_data, &failing);
        report->visited++;
    }
    jobq__batch_free(&found);
    return jobq__count_if_failed(queue, rc);
}

static int rank_names_by_failures(jobq_queue *queue, const char *queue_name, int64_t from_ms,
                                  jobq_batch *memory, jobq_name_metrics **list_out,
                                  size_t *count_out)
{
    jobq_activity_range range = make_query(JOBQ__ACTIVITY_NAME, from_ms, memory);
    int rc = read_entries(queue, queue_name, &range);

    if (rc == 0)
        rc = sum_name_metrics(&range, list_out, count_out);
    if (rc == 0 && *count_out > 0)
        qsort(*list_out, *count_out, sizeof(**list_out), compare_most_failures);
    return rc;
}

int jobq_queue_failing(jobq_queue *queue, const char *queue_name, size_t limit,
                       jobq_failing_visitor visit, void *user_data, int64_t *span_ms_out)
{
    jobq_batch memory = {0};
    name_report report = {.visit = visit, .user_data = user_data};
    jobq_name_metrics *list = NULL;
    size_t count = 0;
    int64_t from_ms;
    int rc;

    jobq__error_clear();
    rc = jobq__count_if_failed(queue, jobq__store_now(queue->store, &report.now_ms));
    /* Cover the current ten-minute period and the previous one. */
    from_ms = (report.now_ms / JOBQ__NAME_PERIOD_MS - 1) * JOBQ__NAME_PERIOD_MS;
    *span_ms_out = report.now_ms - from_ms;

    report.failures = make_query(JOBQ__ACTIVITY_FAILURE, from_ms, &memory);
    rc = rc < 0 ? rc : read_entries(queue, queue_name, &report.failures);
    if (rc == 0 && report.failures.entries)
        rc = rank_names_by_failures(queue, queue_name, from_ms, &memory, &list, &count);

    for (size_t i = 0; i < count && rc >= 0; i++) {
        if (report.visited >= limit || list[i].failed <= 0)
            break;
        rc = visit_failing(queue, &list[i], &report);
    }
    jobq_name_metrics_free(list);
    jobq__batch_free(&memory);
    return rc < 0 ? rc : 0;
}
