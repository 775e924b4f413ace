/* SPDX-License-Identifier: MIT
 *
 * Copies the jobs of a queue. The order of the writes matters for some jobs, so the source is
 * listed up to three times. Each of these passes writes the jobs that choose_pass assigns to it.
 */
#include "api/copy/copy_jobs.h"

#include <stdlib.h>

#include <jobqueue/inspect.h>

#include "driver/driver.h"
#include "util/error.h"

typedef enum {
    /* Dead jobs, and jobs with the push option `group`. They must run in push order when they are
     * retried or unblocked. The target infers that order from the order in which they are written,
     * so they have to be sorted first. */
    PASS_SORTED,
    /* The other jobs, in the order in which the source lists them. */
    PASS_UNSORTED,
    /* Successors, because the job that holds their unique key must exist first. */
    PASS_SUCCESSORS
} copy_pass;

/* One pass over the jobs of a queue. */
typedef struct {
    jobq__job_copier *copier;
    jobq_slice queue;
    copy_pass kind;
    bool saw_successor; /* output: the queue needs PASS_SUCCESSORS */
} pass_state;

/* ---- sorting --------------------------------------------------------------------------------- */

/* No store lists jobs in the order of their pushes, so all are collected and sorted. Up to
 * MAX_PAGE_BYTES of them stay in memory. Of further jobs only the sort key and id are kept, and
 * each is read again when its turn comes. The input is the store's listing of one state after
 * another: delayed, ready, blocked and dead. Blocked jobs are listed group by group, in the order
 * in which they will run. */

/* Set `store` and `queue`, and zero the rest. */
typedef struct {
    jobq__store *store;
    jobq_slice queue;

    jobq__buf entries; /* an array with the id and sort key of each job */
    jobq__buf pages;   /* an array of jobq_batch: the pages that stay in memory */
    jobq_batch ids;    /* the memory of the entries' ids */
    size_t page_bytes; /* the estimated size of `pages` */
    size_t position;   /* the index of the next entry to return */

    /* The job that was added last. It is compared with the next one, to keep the two in order even
     * if the store's clock was set back between their pushes. */
    struct {
        int64_t pushed_at_ms, available_at_ms, sequence;
    } last;
} job_sorter;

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
static int64_t sort_time(const job_sorter *jobs, const jobq_record *job)
{
    const bool was_pushed_after_last = job->state == JOBQ_BLOCKED &&
                                       job->sequence > jobs->last.sequence &&
                                       job->available_at_ms == jobs->last.available_at_ms;

    if (was_pushed_after_last && job->enqueued_at_ms < jobs->last.pushed_at_ms)
        return jobs->last.pushed_at_ms;
    return job->enqueued_at_ms;
}

/* Adds the selected jobs of a page. It may take over the page's memory and leave the page empty. */
static int add_to_sorter(job_sorter *jobs, jobq_batch *page,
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
static int append_job(const job_sorter *jobs, const sort_entry *entry, jobq_batch *out)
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

/* Fills `out` with the next jobs, up to `limit`, or with none at the end. A job that was added
 * twice is returned once. No job may be added afterwards. */
static int take_sorted(job_sorter *jobs, size_t limit, jobq_batch *out)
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

/* Also invalidates the returned jobs. */
static void free_sorter(job_sorter *jobs)
{
    jobq_batch *pages = (void *)jobs->pages.p;

    for (size_t i = 0; i < jobs->pages.n / sizeof(*pages); i++)
        jobq__batch_free(&pages[i]);
    jobq__buf_free(&jobs->pages);
    jobq__buf_free(&jobs->entries);
    jobq__batch_free(&jobs->ids);
}

/* ---- copying --------------------------------------------------------------------------------- */

static copy_pass choose_pass(const jobq_record *job)
{
    if (job->unique_role == JOBQ_UNIQUE_SUCCESSOR)
        return PASS_SUCCESSORS;
    if (job->state == JOBQ_DEAD || (job->group.p && job->state != JOBQ_DONE))
        return PASS_SORTED;
    return PASS_UNSORTED;
}

/* The source has no live worker, so every lease in it belongs to a dead one. */
static int list_abandoned_jobs(jobq__job_copier *copier)
{
    jobq_batch leases = {0};
    int rc = jobq__store_leases(copier->source, &leases);

    for (const jobq_worker_record *w = leases.first_worker; w && rc == 0; w = w->next)
        rc = jobq__store_list_reserved(copier->source, w->id, &copier->abandoned);
    jobq__batch_free(&leases);
    return rc;
}

int jobq__job_copier_start(jobq__job_copier *copier)
{
    const int rc = jobq__store_now(copier->source, &copier->started_at_ms);

    return rc ? rc : list_abandoned_jobs(copier);
}

void jobq__job_copier_free(jobq__job_copier *copier)
{
    jobq__batch_free(&copier->abandoned);
}

static bool was_abandoned(const jobq__job_copier *copier, const jobq_record *job)
{
    if (job->fence == 0) /* it has never been delivered to a worker */
        return false;
    for (const jobq_record *other = copier->abandoned.first; other; other = other->next)
        if (jobq__slice_equal(job->id, other->id))
            return true;
    return false;
}

/* Corrects the copy of a job that is listed as ready. The source also lists a job as ready if its
 * worker has died or its delay has ended, before any worker has updated the job accordingly. */
static void adjust_ready_job(const jobq__job_copier *copier, jobq_record *job)
{
    /* Count a crash if a dead worker had the job. The store does not say whether the job had
     * started. Assume that it had, so that it cannot run more often than max_crashes allows. */
    if (was_abandoned(copier, job)) {
        job->was_rescued = true;
        job->counters.crashes++;
        job->counters.stalls = 0;
    }

    /* If a job of a group is listed as ready but was not admitted, its delay has merely ended. It
     * is copied as a delayed job, so that the target checks the limits. */
    if (job->group.p && !(job->admission & JOBQ_ADMISSION_ADMITTED))
        job->state = JOBQ_DELAYED;
}

/* Returns 1 if the job belongs to another pass or has been copied already, 0 if it must be copied
 * now, or an error code. */
static int must_skip_job(const jobq__job_copier *copier, copy_pass pass, const jobq_record *job)
{
    if (choose_pass(job) != pass)
        return 1;
    /* A job that became due during the copy may have been copied with the delayed jobs. */
    if (job->state == JOBQ_READY && job->available_at_ms > copier->started_at_ms)
        return jobq__has_same_job(copier->target, job);
    return 0;
}

static int load_attachments(const pass_state *pass, jobq_record *job, jobq_batch *memory)
{
    jobq_attachments read = {.queue = pass->queue, .id = job->id, .read = true, .out = memory};
    const int rc = job->has_attachments ? jobq__store_attachments(pass->copier->source, &read) : 0;

    job->attachments = read.items;
    job->attachment_count = read.item_count;
    return rc;
}

static size_t data_size(const jobq_record *job)
{
    size_t bytes = job->body.n + job->stored_result.n;

    for (size_t i = 0; i < job->attachment_count; i++)
        bytes += job->attachments[i].value.n;
    return bytes;
}

static int flush_jobs(jobq__job_copier *copier, jobq_restore *unwritten)
{
    int rc;

    if (unwritten->job_count == 0)
        return 0;
    rc = jobq__store_restore(copier->target, unwritten);
    if (!jobq__queue_is_internal(unwritten->queue))
        copier->copied += (int64_t)unwritten->job_count;
    copier->progress(copier->user_data, copier->copied, copier->total);
    unwritten->job_count = 0;
    return rc;
}

/* Copies the page's jobs that belong to the current pass, in writes of a few megabytes. */
static int copy_page(jobq_batch *page, void *context)
{
    pass_state *pass = context;
    jobq__job_copier *copier = pass->copier;
    jobq_record *jobs = jobq_batch_alloc(page, page->count * sizeof(*jobs));
    jobq_restore unwritten = {.queue = pass->queue, .jobs = jobs};
    size_t bytes = 0;
    int rc = 0;

    if (!jobs)
        return jobq__error_nomem();
    for (jobq_record *job = page->first; job && rc == 0; job = job->next) {
        const int is_skipped = must_skip_job(copier, pass->kind, job);

        pass->saw_successor |= choose_pass(job) == PASS_SUCCESSORS;
        if (is_skipped < 0)
            return is_skipped;
        if (is_skipped)
            continue;

        rc = load_attachments(pass, job, page);
        if (rc < 0)
            return rc;
        if (job->state == JOBQ_READY)
            adjust_ready_job(copier, job);
        jobs[unwritten.job_count++] = *job;

        bytes += data_size(job);
        if (bytes >= JOBQ__WALK_PAGE_BYTES) {
            rc = flush_jobs(copier, &unwritten);
            bytes = 0;
        }
    }
    return rc < 0 ? rc : flush_jobs(copier, &unwritten);
}

static bool needs_sorting(const jobq_record *job)
{
    return choose_pass(job) == PASS_SORTED;
}

static int collect_page(jobq_batch *page, void *sorted_jobs)
{
    return add_to_sorter(sorted_jobs, page, needs_sorting);
}

static int copy_sorted_jobs(jobq__stored_queue source, pass_state *pass)
{
    const unsigned skipped_states = JOBQ_STATE_BIT(JOBQ_DONE);
    job_sorter sorted = {.store = source.store, .queue = source.name};
    jobq_batch page = {0};
    int rc = jobq__walk_jobs(source, skipped_states, /* brief */ false, collect_page, &sorted);

    do {
        rc = rc ? rc : take_sorted(&sorted, JOBQ__WALK_PAGE_ITEMS, &page);
        rc = rc ? rc : copy_page(&page, pass);
    } while (rc == 0 && page.count > 0);
    jobq__batch_free(&page);
    free_sorter(&sorted);
    return rc;
}

int jobq__job_copier_copy_queue(jobq__job_copier *copier, jobq__stored_queue source)
{
    /* PASS_SORTED covers all dead jobs, and all blocked ones, because those have a group. */
    const unsigned skipped_states = JOBQ_STATE_BIT(JOBQ_BLOCKED) | JOBQ_STATE_BIT(JOBQ_DEAD);
    pass_state sorted = {.copier = copier, .queue = source.name, .kind = PASS_SORTED};
    pass_state unsorted = {.copier = copier, .queue = source.name, .kind = PASS_UNSORTED};
    pass_state successors = {.copier = copier, .queue = source.name, .kind = PASS_SUCCESSORS};
    int rc = copy_sorted_jobs(source, &sorted);

    rc = rc ? rc : jobq__walk_jobs(source, skipped_states, /* brief */ false, copy_page, &unsorted);
    /* The store lists successors among the delayed jobs. */
    if (rc == 0 && unsorted.saw_successor)
        rc = jobq__walk_state(source, JOBQ_DELAYED, /* brief */ false, copy_page, &successors);
    return rc;
}
