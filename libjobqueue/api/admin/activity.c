/* SPDX-License-Identifier: MIT
 *
 * Reads the activity log (core/activity.h): recent jobs, metrics per job name and past backlogs.
 */
#include "core/activity.h"

#include "api/admin/activity.h"

#include <stdlib.h>
#include <string.h>

#include "api/admin/list.h"
#include "core/job/info.h"
#include "core/job/job_error.h"
#include "util/alloc.h"
#include "util/error.h"

enum {
    MINUTE_MS = 60000,
    DAY_MINUTES = 1440,
    /* Limits the memory of one call. The oldest entries are left out. */
    ENTRIES_MAX = 200000
};

static int read_entries(jobq_queue *queue, const char *name, jobq_activity_range *range)
{
    const int rc = name ? jobq__check_queue(name, strlen(name)) : 0;

    range->queue = jobq__slice_text(name);
    return rc < 0 ? rc
                  : jobq__count_if_failed(queue, jobq__store_read_activity(queue->store, range));
}

static int check_count(const char *what, int64_t value, int64_t max)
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

/* ---- recent jobs ----------------------------------------------------------------------------- */

typedef struct {
    jobq__ended_attempt job;
    size_t entry, position; /* entries are read newest first, and their jobs oldest first */
} summary;

static int compare_newest_first(const void *left, const void *right)
{
    const summary *a = left, *b = right;

    if (a->job.ended_at_ms != b->job.ended_at_ms)
        return a->job.ended_at_ms > b->job.ended_at_ms ? -1 : 1;
    if (a->entry != b->entry)
        return a->entry < b->entry ? -1 : 1;
    return (a->position < b->position) - (a->position > b->position);
}

/* Appends the summaries to the array in `out`: all, or those with `id` unless that is absent. */
static void decode_summaries(const jobq_activity_range *range, jobq_slice id, jobq__buf *out)
{
    summary found = {0};

    for (const jobq_activity *entry = range->entries; entry; entry = entry->next, found.entry++)
        for (jobq_slice data = entry->data; jobq__summary_read(&data, &found.job);) {
            found.job.queue = entry->queue;
            found.position++;
            if (found.job.ended_at_ms >= range->from_ms &&
                (!id.p || jobq__slice_equal(found.job.id, id)))
                jobq__buf_add(out, &found, sizeof(found));
        }
}

/* Returns false if out of memory. */
static bool add_record(jobq_batch *out, const jobq__ended_attempt *job, jobq__buf *scratch)
{
    const jobq__history_entry attempt = {.started_at_ms = job->ended_at_ms - job->run_us / 1000,
                                         .ended_at_ms = job->ended_at_ms,
                                         .usage = job->usage,
                                         .outcome = jobq__slice_text("done")};
    jobq_slice *history = jobq_batch_alloc(out, sizeof(*history));
    jobq_record *record = history ? jobq_batch_add(out) : NULL;

    jobq__history_entry_write(scratch, &attempt);
    if (!record || scratch->failed)
        return false;
    record->state = JOBQ_DONE;
    record->version = (int32_t)(job->version & INT32_MAX);
    record->priority = (uint8_t)job->priority;
    record->tracked = job->tracked;
    record->dedup_ms = job->dedup_ms;
    record->counters = job->counters;
    record->enqueued_at_ms = job->enqueued_at_ms;
    record->available_at_ms = attempt.started_at_ms - job->wait_ms;
    record->history = history;
    record->history_count = 1;
    return jobq__batch_copy_slice(out, history, jobq__slice(scratch->p, scratch->n)) &&
           jobq__batch_copy_slice(out, &record->id, job->id) &&
           jobq__batch_copy_slice(out, &record->queue, job->queue) &&
           jobq__batch_copy_slice(out, &record->name, job->name) &&
           jobq__batch_copy_slice(out, &record->header, job->header) &&
           jobq__batch_copy_slice(out, &record->arguments, job->arguments) &&
           jobq__batch_copy_slice(out, &record->group, job->group);
}

int jobq__summary_matches(const jobq__selection *selection, const jobq__ended_attempt *job)
{
    jobq__buf scratch = {0};
    jobq_batch records = {0};
    jobq_list *list = NULL;
    int rc = add_record(&records, job, &scratch) ? jobq__list_from_batch(&records, &list)
                                                 : jobq__error_nomem();

    if (rc == 0)
        rc = jobq__selection_matches(selection, jobq_list_get(list, 0), /* store */ NULL);
    jobq_list_free(list);
    jobq__batch_free(&records);
    jobq__buf_free(&scratch);
    return rc;
}

static int build_list(const jobq_activity_range *range, jobq_slice id, jobq_list **list_out)
{
    jobq__buf found = {0}, scratch = {0};
    jobq_batch records = {0};
    summary *summaries;
    size_t count;
    bool ok;

    decode_summaries(range, id, &found);
    summaries = (void *)found.p;
    count = found.n / sizeof(summary);
    if (count > 0)
        qsort(summaries, count, sizeof(summary), compare_newest_first);
    ok = !found.failed;
    for (size_t i = 0; i < count && (int64_t)i < range->weight && ok; i++)
        ok = add_record(&records, &summaries[i].job, &scratch);
    jobq__buf_free(&found);
    jobq__buf_free(&scratch);
    if (ok)
        return jobq__list_from_batch(&records, list_out);
    jobq__batch_free(&records);
    return jobq__error_nomem();
}

static int load_recent(jobq_queue *queue, const char *name, jobq_slice id, size_t limit,
                       jobq_list **list_out)
{
    jobq_batch batch = {0};
    /* The entries of different workers overlap in time, so the newest jobs can be in later ones. */
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_RECENT,
                                 .weight = (int64_t)limit + JOBQ_RECENT_PER_QUEUE,
                                 .out = &batch};
    int rc = jobq__count_if_failed(queue, jobq__store_now(queue->store, &range.from_ms));

    range.from_ms -= JOBQ__ACTIVITY_RETENTION_MS;
    rc = rc < 0 ? rc : read_entries(queue, name, &range);
    range.weight = (int64_t)limit;
    rc = rc < 0 ? rc : build_list(&range, id, list_out);
    jobq__batch_free(&batch);
    return rc;
}

int jobq_queue_recent(jobq_queue *queue, const char *name, size_t limit, jobq_list **list_out)
{
    const int rc = check_count("limit", (int64_t)limit, JOBQ_RECENT_MAX);

    return rc < 0 ? rc : load_recent(queue, name, jobq__slice(NULL, 0), limit, list_out);
}

/* Summaries are best effort, so an error only leaves the job without arguments. */
static void add_arguments_of_summary(jobq_queue *queue, jobq_info *job)
{
    jobq_list *list = NULL;

    if (load_recent(queue, job->record->queue.p, job->record->id, JOBQ_RECENT_MAX, &list) == 0 &&
        jobq_list_count(list) > 0)
        jobq__info_copy_arguments(job, jobq_list_get(list, 0));
    jobq_list_free(list);
}

int jobq_queue_find_recent(jobq_queue *queue, const char *id, size_t n, jobq_info **info_out)
{
    struct jobq_error not_found;
    jobq_list *list = NULL;
    int rc = jobq_queue_find(queue, id, n, info_out);

    if (rc == 0 && (*info_out)->record->state == JOBQ_DONE && (*info_out)->record->body.n == 0)
        add_arguments_of_summary(queue, *info_out);
    if (rc != JOBQ_ENOTFOUND || !id)
        return rc;
    jobq__error_save(&not_found);
    jobq__error_clear();
    rc = load_recent(queue, /* name */ NULL, jobq__slice(id, n), JOBQ_RECENT_MAX, &list);
    if (rc == 0 && jobq_list_count(list) == 0)
        rc = jobq__error_restore(&not_found);
    if (rc == 0)
        *info_out = jobq_list_take(list, 0);
    jobq_list_free(list);
    return rc;
}

/* ---- metrics per job name -------------------------------------------------------------------- */

static int compare_names(const void *left, const void *right)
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
    const int order = compare_names(left, right);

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

static bool starts_name(const jobq_activity **sorted, size_t i)
{
    return i == 0 || compare_names(&sorted[i - 1], &sorted[i]) != 0;
}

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

/* The list is one allocation, with the strings after the elements. */
static int sum_names(const jobq_activity_range *range, jobq_name_metrics **list_out,
                     size_t *count_out)
{
    size_t count = 0, names = 0, text_size = 1;
    const jobq_activity **sorted = sort_entries(range, &count);
    jobq_name_metrics *list, *sum = NULL;
    char *text;

    for (size_t i = 0; i < count; i++)
        if (starts_name(sorted, i)) {
            names++;
            text_size += sorted[i]->queue.n + sorted[i]->label.n + 2;
        }
    list = sorted ? jobq__zalloc(names * sizeof(*list) + text_size) : NULL;
    if (!list)
        return jobq__error_nomem();
    text = (char *)(list + names);
    for (size_t i = 0; i < count; i++) {
        const jobq_activity *entry = sorted[i];

        if (!sum || starts_name(sorted, i)) {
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

int jobq_queue_name_metrics(jobq_queue *queue, const char *name, int64_t minutes,
                            jobq_name_metrics **list_out, size_t *count_out, int64_t *span_ms_out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_NAME, .weight = ENTRIES_MAX, .out = &batch};
    int64_t now_ms = 0;
    int rc = check_count("minutes", minutes, DAY_MINUTES);

    rc = rc < 0 ? rc : jobq__count_if_failed(queue, jobq__store_now(queue->store, &now_ms));
    if (rc < 0)
        return rc;
    range.from_ms = (now_ms - minutes * MINUTE_MS) / JOBQ__NAME_PERIOD_MS * JOBQ__NAME_PERIOD_MS;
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

/* ---- backlogs -------------------------------------------------------------------------------- */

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

        if (i + 1 < count && !starts_name(sorted, i + 1) &&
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
    int rc = check_count("count", (int64_t)count, DAY_MINUTES);

    rc = rc < 0 ? rc : check_count("first_minute", first_minute, UINT32_MAX);
    if (rc < 0)
        return rc;
    range.from_ms = (first_minute - JOBQ__BACKLOG_GAP_MINUTES) * MINUTE_MS;
    rc = read_entries(queue, name, &range);
    rc = rc < 0 ? rc : sum_backlogs(&range, first_minute, (int64_t)count, values_out);
    jobq__batch_free(&batch);
    return rc;
}
