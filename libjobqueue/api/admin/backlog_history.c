/* SPDX-License-Identifier: MIT
 *
 * Reports the backlog in each past minute, and fills the short gaps between the samples.
 */
#include "api/admin/activity.h"
#include "util/error.h"

enum { MINUTE_MS = 60000, DAY_MINUTES = 1440 };

/* Adds up the backlogs of all queues for each minute, or gives -1 if none is known. A sample counts
 * until the next one of its queue, but for at most JOBQ__BACKLOG_GAP_MINUTES further minutes. */
static int sum_backlogs(const jobq_activity_range *range, int64_t first_minute, int64_t minutes,
                        int64_t *values)
{
    size_t count = 0;
    const jobq_activity **sorted = jobq__activity_by_series(range, &count);

    if (!sorted)
        return jobq__error_nomem();
    for (int64_t i = 0; i < minutes; i++)
        values[i] = -1;
    for (size_t i = 0; i < count; i++) {
        const bool queue_has_later_sample =
            i + 1 < count && !jobq__activity_starts_series(sorted, i + 1);
        const int64_t start = sorted[i]->at_ms / MINUTE_MS - first_minute;
        int64_t end = start + 1 + JOBQ__BACKLOG_GAP_MINUTES;

        if (queue_has_later_sample)
            end = jobq__min(end, sorted[i + 1]->at_ms / MINUTE_MS - first_minute);
        for (int64_t m = start > 0 ? start : 0; m < end && m < minutes; m++) {
            values[m] = values[m] < 0 ? 0 : values[m];
            jobq__add_to_sum(&values[m], sorted[i]->peak);
        }
    }
    return 0;
}

int jobq_queue_backlogs(jobq_queue *queue, const char *queue_name, int64_t first_minute,
                        size_t count, int64_t *values_out)
{
    jobq_batch memory = {0};
    jobq_activity_range range;
    int rc = jobq__check_from_1_to("count", (int64_t)count, DAY_MINUTES);

    rc = rc < 0 ? rc : jobq__check_from_1_to("first_minute", first_minute, UINT32_MAX);
    if (rc < 0)
        return rc;
    /* A sample from shortly before the first minute may still count for that minute. */
    range = jobq__activity_since(JOBQ__ACTIVITY_BACKLOG,
                                 (first_minute - JOBQ__BACKLOG_GAP_MINUTES) * MINUTE_MS, &memory);
    rc = jobq__activity_read(queue, queue_name, &range);
    rc = rc < 0 ? rc : sum_backlogs(&range, first_minute, (int64_t)count, values_out);
    jobq__batch_free(&memory);
    return rc;
}
