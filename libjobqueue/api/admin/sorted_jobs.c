/* SPDX-License-Identifier: MIT
 *
 * The input is the store's listing of one state after another: delayed, ready, blocked and dead.
 * Blocked jobs are listed group by group, in the order in which they will run.
 */
#include "api/admin/sorted_jobs.h"

#include <jobqueue/inspect.h>
#include <stdlib.h>

#include "util/error.h"

enum { MAX_PAGE_BYTES = 128 << 20 }; /* of all pages that are kept */

typedef struct {
    /* The sort key. */
    int64_t pushed_at_ms;
    int64_t sequence; /* orders the pushes of one millisecond */
    jobq_slice id;

    /* What append_job() needs to return the job. These fields do not affect the order. */
    const jobq_record *record; /* NULL if its page was not kept */
    bool goes_first;           /* the job was put at the front of its group */
} sort_entry;

static size_t estimate_bytes(const jobq_batch *page)
{
    size_t bytes = 0;

    for (const jobq_record *job = page->first; job; job = job->next)
        bytes += sizeof(*job) + job->header.n + job->body.n + job->error.n + job->stored_result.n;
    return bytes;
}

/* Returns the time by which to sort the job: its enqueue time, corrected for a clock that was set
 * back. jobs->last is the job that was listed just before it.
 *
 * Suppose that A is pushed to a group at 10:05, the clock is set back, and B follows at 10:00. The
 * store keeps B behind A by giving it A's due time and a higher sequence number. Both are blocked,
 * so B is listed right after A. B must be sorted as 10:05, or it would overtake A in the copy.
 *
 * The groups need not be compared. If the first job of the next group matches by chance, its higher
 * sequence number shows that it was pushed later too. */
static int64_t sort_time(const jobq__sorted_jobs *jobs, const jobq_record *job)
{
    const bool was_pushed_after_last = job->state == JOBQ_BLOCKED &&
                                       job->sequence > jobs->last.sequence &&
                                       job->available_at_ms == jobs->last.available_at_ms;

    if (was_pushed_after_last && job->enqueued_at_ms < jobs->last.pushed_at_ms)
        return jobs->last.pushed_at_ms;
    return job->enqueued_at_ms;
}

int jobq__sorted_jobs_add(jobq__sorted_jobs *jobs, jobq_batch *page,
                          bool (*is_selected)(const jobq_record *job))
{
    const size_t old_entries_size = jobs->entries.n;
    const size_t bytes_with_page = jobs->page_bytes + estimate_bytes(page);
    const bool keeps_page = bytes_with_page <= MAX_PAGE_BYTES;

    for (const jobq_record *job = page->first; job; job = job->next) {
        sort_entry entry = {.sequence = job->sequence,
                            .record = keeps_page ? job : NULL,
                            .goes_first = job->goes_first};

        if (!is_selected(job))
            continue;
        entry.pushed_at_ms = sort_time(jobs, job);
        jobs->last.pushed_at_ms = entry.pushed_at_ms;
        jobs->last.available_at_ms = job->available_at_ms;
        jobs->last.sequence = job->sequence;

        if (!jobq__batch_copy_slice(&jobs->ids, &entry.id, job->id))
            jobs->entries.failed = true; /* out of memory, which is reported below */
        jobq__buf_add(&jobs->entries, &entry, sizeof(entry));
    }

    /* If new entries point into the page, take over its memory. */
    if (keeps_page && jobs->entries.n > old_entries_size) {
        jobq__buf_add(&jobs->pages, page, sizeof(*page));
        if (jobs->pages.failed)
            return jobq__error_nomem();
        jobs->page_bytes = bytes_with_page;
        *page = (jobq_batch){0};
    }
    return jobs->entries.failed ? jobq__error_nomem() : 0;
}

static int compare_entries(const void *left, const void *right)
{
    const sort_entry *a = left, *b = right;

    if (a->pushed_at_ms != b->pushed_at_ms)
        return a->pushed_at_ms < b->pushed_at_ms ? -1 : 1;
    if (a->sequence != b->sequence)
        return a->sequence < b->sequence ? -1 : 1;
    return jobq__slice_compare(a->id, b->id);
}

/* Appends the entry's job to `out`. A job that must be read again is left out if it is gone. */
static int append_job(const jobq__sorted_jobs *jobs, const sort_entry *entry, jobq_batch *out)
{
    if (!entry->record) {
        const int rc = jobq__store_find(jobs->store, jobs->queue, entry->id, out);

        /* Only a listing reports this field, and a lookup by id does not. */
        if (rc == 0)
            out->last->goes_first = entry->goes_first;
        return rc == JOBQ_ENOTFOUND ? 0 : rc;
    }
    if (!jobq_batch_add(out))
        return jobq__error_nomem();
    *out->last = *entry->record;
    out->last->next = NULL;
    return 0;
}

int jobq__sorted_jobs_next(jobq__sorted_jobs *jobs, size_t limit, jobq_batch *out)
{
    sort_entry *entries = (void *)jobs->entries.p;
    const size_t count = jobs->entries.n / sizeof(*entries);
    int rc = 0;

    if (jobs->position == 0 && count > 0)
        qsort(entries, count, sizeof(*entries), compare_entries);
    jobq__batch_reset(out);
    while (rc == 0 && jobs->position < count && out->count < limit) {
        const sort_entry *entry = &entries[jobs->position++];
        /* A delayed job that became due during the listing was listed again as ready. */
        const bool is_duplicate = entry != entries && compare_entries(entry - 1, entry) == 0;

        if (!is_duplicate)
            rc = append_job(jobs, entry, out);
    }
    return rc;
}

void jobq__sorted_jobs_free(jobq__sorted_jobs *jobs)
{
    jobq_batch *pages = (void *)jobs->pages.p;

    for (size_t i = 0; i < jobs->pages.n / sizeof(*pages); i++)
        jobq__batch_free(&pages[i]);
    jobq__buf_free(&jobs->pages);
    jobq__buf_free(&jobs->entries);
    jobq__batch_free(&jobs->ids);
}
