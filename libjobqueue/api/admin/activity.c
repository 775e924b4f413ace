/* SPDX-License-Identifier: MIT */
#include "api/admin/activity.h"

#include <stdlib.h>
#include <string.h>

#include "util/error.h"

/* Limits the memory of a read, by leaving out the oldest entries. */
enum { MAX_TOTAL_WEIGHT = 200000 };

jobq_activity_range jobq__activity_since(uint8_t kind, int64_t from_ms, jobq_batch *memory)
{
    return (jobq_activity_range){
        .kind = kind, .from_ms = from_ms, .weight = MAX_TOTAL_WEIGHT, .out = memory};
}

int jobq__activity_read(jobq_queue *queue, const char *queue_name, jobq_activity_range *range)
{
    const int rc = queue_name ? jobq__check_queue(queue_name, strlen(queue_name)) : 0;

    range->queue = jobq__slice_text(queue_name);
    return rc < 0 ? rc
                  : jobq__count_if_failed(queue, jobq__store_read_activity(queue->store, range));
}

int jobq__check_from_1_to(const char *what, int64_t value, int64_t max)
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

const jobq_activity **jobq__activity_by_series(const jobq_activity_range *range, size_t *count_out)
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

bool jobq__activity_starts_series(const jobq_activity **sorted, size_t i)
{
    return i == 0 || compare_queue_and_label(&sorted[i - 1], &sorted[i]) != 0;
}

bool jobq__activity_is_in_series(const jobq_activity *entry, const char *queue_name,
                                 const char *label)
{
    return compare_text(entry->queue, jobq__slice_text(queue_name)) == 0 &&
           compare_text(entry->label, jobq__slice_text(label)) == 0;
}
