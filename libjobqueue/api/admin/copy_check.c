/* SPDX-License-Identifier: MIT
 *
 * A target that is an "unfinished copy" is emptied first, unless that would lose a job:
 *
 *     10:00   A copy begins, and writes this time to the target's "marker" key.
 *     10:01   It is killed. The marker and some copied jobs remain.
 *     10:02   The application pushes job X to the target.
 *     10:03   A second copy is refused, because X is newer than the marker and not in the source.
 */
#include "api/admin/copy_check.h"

#include <string.h>

#include "api/admin/copy_journal.h"
#include "driver/store/store.h"
#include "util/error.h"

static int count_done_jobs(jobq_batch *page, void *context)
{
    jobq__contents *contents = context;

    contents->done += (int64_t)page->count;
    return 0;
}

static int count_kv_records(jobq__stored_queue queue, jobq_kv_range *page, void *context)
{
    jobq__contents *contents = context;

    (void)queue;
    contents->records += (int64_t)page->count;
    return 0;
}

static int count_queue(jobq__stored_queue queue, void *context)
{
    jobq__contents *contents = context;
    jobq_counts counts = {0};
    int rc = jobq__store_counts(queue.store, queue.name, &counts);
    const int64_t waiting = counts.ready + counts.delayed + counts.blocked + counts.reserved;

    /* Users do not see failure hooks as jobs. The key-value records of internal queues are ignored,
     * so a store that has nothing else is considered empty. */
    if (jobq__queue_is_internal(queue.name)) {
        contents->records += waiting + counts.dead;
        return rc;
    }
    contents->waiting += waiting;
    contents->dead += counts.dead;
    rc = rc ? rc : jobq__walk_state(queue, JOBQ_DONE, /* brief */ true, count_done_jobs, contents);
    rc = rc ? rc : jobq__walk_kv_records(queue, count_kv_records, contents);
    return rc ? rc : jobq__count_journal(queue, &contents->records);
}

/* Counts the contents of a store. Fails with JOBQ_EBUSY if it has a live worker. */
static int count_idle_store(jobq__store *store, jobq__contents *contents_out)
{
    jobq_batch workers = {0};
    int rc = jobq__store_workers(store, &workers);

    if (rc == 0 && workers.first_worker)
        rc = jobq__error_set(JOBQ_EBUSY,
                             "cannot copy while %s has live workers; stop those that "
                             "\"jobqueue workers\" lists, or wait for the lease of a killed one "
                             "to expire",
                             store->masked_dsn);
    jobq__batch_free(&workers);
    *contents_out = (jobq__contents){0};
    return rc ? rc : jobq__walk_queues(store, count_queue, contents_out);
}

static int refuse(const char *direction, const jobq__store *store, const char *cause)
{
    return jobq__error_set(JOBQ_EINVAL, "cannot copy %s %s: %s", direction, store->masked_dsn,
                           cause);
}

static bool failed_for_lack_of_schema(jobq__store *store)
{
    return (jobq_error_last()->flags & JOBQ__SCHEMA) || jobq__store_file_is_missing(store);
}

int jobq__copy_check_source(jobq__store *source, int64_t *job_count_out)
{
    jobq__contents contents = {0};
    int64_t unfinished_copy_at_ms = 0;
    int rc = jobq__copy_read_marker(source, &unfinished_copy_at_ms);

    if (rc < 0 && failed_for_lack_of_schema(source))
        return refuse("from", source,
                      "there is no store of this version; check the DSN with \"jobqueue doctor\"");
    if (unfinished_copy_at_ms)
        return refuse("from", source, "it is an unfinished copy");
    rc = rc ? rc : count_idle_store(source, &contents);
    *job_count_out = contents.waiting + contents.dead + contents.done;
    if (rc == 0 && *job_count_out + contents.records == 0)
        return refuse("from", source, "it is empty; name the old store, and then the new one");
    return rc;
}

typedef struct {
    jobq__store *source, *target;
    int64_t began_at_ms; /* 0 if the target is not an unfinished copy */
} earlier_copy;

/* Fails if the target has a job like X in the example at the top. */
static int check_no_new_jobs_in_page(jobq_batch *page, void *context)
{
    const earlier_copy *earlier = context;

    for (const jobq_record *job = page->first; job; job = job->next) {
        int is_in_source;

        if (job->enqueued_at_ms < earlier->began_at_ms)
            continue;
        is_in_source = jobq__has_same_job(earlier->source, job);
        if (is_in_source < 0)
            return is_in_source;
        if (!is_in_source)
            return jobq__error_set(JOBQ_EINVAL,
                                   "cannot copy to %s: job %.*s was pushed to it after an earlier "
                                   "copy began; move that job to the source with \"show --raw "
                                   "--json\", \"push --raw\" and \"delete --state=waiting\"",
                                   earlier->target->masked_dsn, (int)job->id.n,
                                   (const char *)job->id.p);
    }
    return 0;
}

static int check_no_new_jobs_in_queue(jobq__stored_queue queue, void *earlier)
{
    return jobq__walk_jobs(queue, /* skipped_states */ 0, /* brief */ true,
                           check_no_new_jobs_in_page, earlier);
}

int jobq__copy_check_target(jobq__store *source, jobq__store *target, bool *is_unfinished_out)
{
    earlier_copy earlier = {.source = source, .target = target};
    jobq__contents contents = {0};
    int rc = count_idle_store(target, &contents);

    if (!(jobq__store_driver(target)->features & JOBQ_FEATURE_SHARED)) /* an in-memory store */
        return refuse("to", target, "it would be lost when this process ends");
    rc = rc ? rc : jobq__copy_read_marker(target, &earlier.began_at_ms);
    if (rc < 0)
        return rc;

    *is_unfinished_out = earlier.began_at_ms != 0;
    if (*is_unfinished_out)
        return jobq__walk_queues(target, check_no_new_jobs_in_queue, &earlier);
    if (contents.waiting + contents.dead + contents.done > 0)
        return refuse("to", target, "it already has jobs; use an empty store");
    if (contents.records > 0)
        return refuse("to", target,
                      "it has limits, schedules or flows, as after a worker has started; delete "
                      "its jobqueue tables or keys, or use an empty store");
    return 0;
}

int jobq__copy_verify(jobq__store *source_store, jobq__store *target_store, jobq__contents *source)
{
    jobq__contents target = {0};
    int rc = count_idle_store(target_store, &target);

    rc = rc ? rc : count_idle_store(source_store, source);
    if (rc < 0 || memcmp(source, &target, sizeof(target)) == 0)
        return rc;
    return jobq__error_set(
        JOBQ_EBUSY,
        "the copy has %lld of %lld waiting jobs, %lld of %lld dead jobs, %lld of %lld done jobs "
        "and %lld of %lld other records; stop every process that writes to either store, "
        "and copy again",
        (long long)target.waiting, (long long)source->waiting, (long long)target.dead,
        (long long)source->dead, (long long)target.done, (long long)source->done,
        (long long)target.records, (long long)source->records);
}
