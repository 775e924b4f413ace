/* SPDX-License-Identifier: MIT
 *
 * Reports the metrics per job name, such as how many SendMail jobs ran and how long they took.
 */
#include "api/admin/name_metrics.h"

#include <string.h>

#include "util/alloc.h"
#include "util/error.h"

enum { MINUTE_MS = 60000, DAY_MINUTES = 1440 };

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
        jobq__add_to_sum(&sum->measured, entry->sums[JOBQ__SUM_MEASURED]);
        jobq__add_to_sum(&sum->usage.cpu_us, entry->sums[JOBQ__SUM_CPU_US]);
        /* Ignore a value that would overflow when it is converted to bytes. */
        if (sum->usage.peak_kb < entry->peak && entry->peak <= INT64_MAX / 1024)
            sum->usage.peak_kb = entry->peak;
        return;
    }

    jobq__add_to_sum(&sum->done, entry->sums[JOBQ__SUM_DONE]);
    jobq__add_to_sum(&sum->failed, entry->sums[JOBQ__SUM_FAILED]);
    jobq__add_to_sum(&sum->runs, entry->sums[JOBQ__SUM_RUNS]);
    jobq__add_to_sum(&sum->run_sum_us, entry->sums[JOBQ__SUM_RUN_US]);
    if (sum->run_max_us < entry->peak)
        sum->run_max_us = entry->peak;
}

/* Reads the USAGE entries of the same time span, and appends them to range->entries. */
static int append_usage(jobq_queue *queue, const char *queue_name, jobq_activity_range *range)
{
    jobq_activity_range usage =
        jobq__activity_since(JOBQ__ACTIVITY_USAGE, range->from_ms, range->out);
    const int rc = jobq__activity_read(queue, queue_name, &usage);
    jobq_activity **end = &range->entries;

    while (*end)
        end = &(*end)->next;
    *end = usage.entries;
    return rc;
}

/* The list is one allocation, with the strings after the elements. */
int jobq__sum_name_metrics(const jobq_activity_range *range, jobq_name_metrics **list_out,
                           size_t *count_out)
{
    size_t entry_count = 0, series_count = 0, text_size = 0;
    const jobq_activity **sorted = jobq__activity_by_series(range, &entry_count);
    jobq_name_metrics *list;
    char *text;

    if (!sorted)
        return jobq__error_nomem();

    /* Measure the list. Each element needs two strings with their NULs. */
    for (size_t i = 0; i < entry_count; i++)
        if (jobq__activity_starts_series(sorted, i)) {
            series_count++;
            text_size += sorted[i]->queue.n + sorted[i]->label.n + 2;
        }
    list = jobq__zalloc(series_count * sizeof(*list) + text_size);
    if (!list)
        return jobq__error_nomem();

    text = (char *)(list + series_count);
    for (size_t i = 0, used = 0; i < entry_count; i++) {
        const jobq_activity *entry = sorted[i];

        if (jobq__activity_starts_series(sorted, i)) {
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
    int rc = jobq__check_from_1_to("minutes", minutes, DAY_MINUTES);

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
    range = jobq__activity_since(JOBQ__ACTIVITY_NAME, from_ms, &memory);
    rc = jobq__activity_read(queue, queue_name, &range);
    rc = rc < 0 ? rc : append_usage(queue, queue_name, &range);
    rc = rc < 0 ? rc : jobq__sum_name_metrics(&range, list_out, count_out);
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
    range = jobq__activity_since(JOBQ__ACTIVITY_NAME, from_ms, &memory);
    *series_out = (jobq_name_series){.first_at_ms = from_ms,
                                     .step_ms = step_ms,
                                     .count = (size_t)((now_ms - from_ms) / step_ms + 1)};
    rc = jobq__activity_read(queue, queue_name, &range);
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
