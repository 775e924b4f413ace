/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue copy", which moves an installation to another store, for example from Redis
 * to PostgreSQL. The steps are:
 *
 * 1. Check that neither store has workers, and that the target is empty.
 * 2. Pause the target, and write the "marker", a key which says that it is an unfinished copy.
 * 3. For each queue, copy the jobs, the key-value records (kv, the state of limits, schedules,
 *    chains and batches) and the journal (job events that have not been processed yet).
 * 4. Count both stores again, to detect concurrent changes.
 * 5. Copy the pauses, delete the marker, and resume the target.
 *
 * If a copy is interrupted, the marker remains. The next copy then empties the target and starts
 * again, because the source may have been used since.
 *
 * Start reading at jobq__copy(), at the end. The sections before it iterate over a store, count it
 * (steps 1 and 4), check and empty the target (1 and 2), copy (3), and finish (5).
 */
#include "api/admin/copy.h"

#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/admin/sorted_jobs.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/txn.h"
#include "util/error.h"

enum {
    PAGE_ITEMS = 250,
    PAGE_BYTES = 4 << 20,
    CLAIM_MS = 60000,           /* how long the lock on a queue's journal (its "claim") lasts */
    CATCH_UP_TIMEOUT_MS = 60000 /* for each queue in apply_deferred_pushes */
};

static const char marker_key = JOBQ__KEY_COPY;

/* The jobs of a queue are copied in three passes. */
typedef enum {
    /* Dead jobs, and jobs with the push option `group`. They must run in push order when they are
     * retried or unblocked. The target infers that order from the order in which they are written,
     * so they have to be sorted first. */
    PASS_SORTED,
    /* The other jobs, in the order in which the source lists them. */
    PASS_UNSORTED,
    /* "Successors": jobs that wait for a unique key. The job that holds it must exist first. */
    PASS_SUCCESSORS
} copy_pass;

typedef struct {
    jobq__store *source, *target;
    jobq__copy_progress *progress;
    void *user_data;
    int64_t copied, total;         /* numbers of jobs, for `progress` */
    int64_t unfinished_copy_at_ms; /* when an earlier copy to the target began; 0 = none */
    int64_t started_at_ms;         /* on the source's clock */
    jobq_batch abandoned;          /* the jobs that the source's expired workers have reserved */
} copy_state;

/* One queue of the source or of the target. */
typedef struct {
    jobq__store *store;
    jobq_slice name;
} stored_queue;

/* A visitor returns 0, or an error code that ends the iteration. */
typedef int queue_visitor(stored_queue queue, void *context);
typedef int job_page_visitor(jobq_batch *page, void *context);
typedef int kv_page_visitor(stored_queue queue, jobq_kv_range *page, void *context);

/* ---- reading a store ------------------------------------------------------------------------- */

static int visit_queues(jobq__store *store, queue_visitor *visit, void *context)
{
    jobq_batch queues = {0};
    int rc = jobq__store_all_queues(store, &queues);

    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        rc = visit((stored_queue){store, record->queue}, context);
    jobq__batch_free(&queues);
    return rc;
}

/* Calls `visit` for each page of the jobs in a state. With `brief`, the jobs come without
 * payloads, errors and histories. */
static int visit_state(stored_queue queue, uint8_t state, bool brief, job_page_visitor *visit,
                       void *context)
{
    jobq_batch page = {0};
    jobq_list_params list = {
        .queue = queue.name, .state = state, .limit = PAGE_ITEMS, .keys_only = brief, .out = &page};
    int rc;

    do {
        jobq_batch previous = page; /* owns the cursor list.after */

        page = (jobq_batch){0};
        rc = jobq__store_list(queue.store, &list);
        jobq__batch_free(&previous);
        rc = rc ? rc : visit(&page, context);
        list.after = list.next;
    } while (rc == 0 && list.after.p);
    jobq__batch_free(&page);
    return rc;
}

/* Calls visit_state for all states but those in the mask `skipped_states`. A delayed job is listed
 * as ready once it is due. Delayed jobs come first, so such a job may be visited twice, but is
 * never missed. */
static int visit_jobs(stored_queue queue, unsigned skipped_states, bool brief,
                      job_page_visitor *visit, void *context)
{
    static const uint8_t states[] = {JOBQ_DELAYED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_DEAD, JOBQ_DONE};
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(states) && rc == 0; i++)
        if (!(skipped_states & JOBQ_STATE_BIT(states[i])))
            rc = visit_state(queue, states[i], brief, visit, context);
    return rc;
}

/* Besides the application's queues, a store has two kinds of internal ones:
 * - The queues of failure hooks, the jobs that run `failed` callbacks. They have only jobs.
 * - The index queue, whose key-value records hold store-wide data such as the marker. */
static bool can_have_kv_records(jobq_slice queue)
{
    return !jobq__queue_is_internal(queue) || jobq__slice_equal(queue, JOBQ__INDEX_QUEUE);
}

/* Calls `visit` for each page of the queue's key-value records. The range of keys starts after the
 * marker, which sorts before all other keys. */
static int visit_kv_records(stored_queue queue, kv_page_visitor *visit, void *context)
{
    char from[JOBQ_KV_MAX_KEY + 1] = {JOBQ__KEY_COPY + 1};
    jobq_batch memory = {0};
    jobq_kv_range range = {.from = {from, 1}, .to = {"\xff", 1}, .limit = JOBQ_KV_MAX_ITEMS};
    jobq_kv_read read = {.queue = queue.name,
                         .ranges = &range,
                         .range_count = 1,
                         .max_bytes = PAGE_BYTES,
                         .out = &memory};
    int rc;

    while ((rc = jobq__store_kv_read(queue.store, &read)) == 0 && range.count > 0) {
        const jobq_slice last = range.items[range.count - 1].key;

        /* The next page starts at the smallest key after `last`, which is `last` plus a NUL. */
        range.from.n = (size_t)jobq__min((int64_t)last.n, JOBQ_KV_MAX_KEY);
        memcpy(from, last.p, range.from.n);
        from[range.from.n++] = '\0';

        rc = visit(queue, &range, context);
        if (rc < 0)
            break;
        jobq__batch_reset(&memory);
    }
    jobq__batch_free(&memory);
    return rc;
}

/* Reads the queue's whole journal. The store returns it as two lists: `arrivals`, which say that
 * jobs of a group have become blocked, and all other `entries`.
 *
 * A journal cannot be read in pages, because its usual reader deletes what it has read. So this
 * function raises the limit until everything fits. */
static int read_journal(stored_queue queue, jobq_batch *memory, jobq_kv_read *read)
{
    for (size_t limit = JOBQ_KV_MAX_ITEMS;; limit *= 8) {
        int rc;

        *read = (jobq_kv_read){.queue = queue.name,
                               .max_entries = limit,
                               .max_arrivals = limit,
                               .max_bytes = SIZE_MAX,
                               .out = memory};
        jobq__batch_reset(memory);
        rc = jobq__store_kv_read(queue.store, read);
        if (rc < 0 || (read->entry_count < limit && read->arrival_count < limit))
            return rc;
    }
}

/* ---- counting -------------------------------------------------------------------------------- */

static int count_done_jobs(jobq_batch *page, void *context)
{
    jobq__contents *contents = context;

    contents->done += (int64_t)page->count;
    return 0;
}

static int count_kv_records(stored_queue queue, jobq_kv_range *page, void *context)
{
    jobq__contents *contents = context;

    (void)queue;
    contents->records += (int64_t)page->count;
    return 0;
}

/* Adds the queue's jobs and other records to the totals in `context`. */
static int count_queue(stored_queue queue, void *context)
{
    jobq__contents *contents = context;
    jobq_batch journal_memory = {0};
    jobq_counts counts = {0};
    jobq_kv_read journal = {0};
    int rc = jobq__store_counts(queue.store, queue.name, &counts);
    const int64_t waiting = counts.ready + counts.delayed + counts.blocked + counts.reserved;

    /* Failure hooks count as other records, because users do not see them as jobs. The keys of the
     * index queue are not counted, so a store that has nothing else is considered empty. */
    if (jobq__queue_is_internal(queue.name)) {
        contents->records += waiting + counts.dead;
        return rc;
    }
    contents->waiting += waiting;
    contents->dead += counts.dead;
    rc = rc ? rc : visit_state(queue, JOBQ_DONE, /* brief */ true, count_done_jobs, contents);
    rc = rc ? rc : visit_kv_records(queue, count_kv_records, contents);
    rc = rc ? rc : read_journal(queue, &journal_memory, &journal);
    contents->records += (int64_t)journal.entry_count;
    jobq__batch_free(&journal_memory);
    return rc;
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
    return rc ? rc : visit_queues(store, count_queue, contents_out);
}

/* Counts both stores, and fails with JOBQ_EBUSY if they differ. Returns the counts in *source. */
static int compare_stores(copy_state *copier, jobq__contents *source)
{
    jobq__contents target = {0};
    int rc = count_idle_store(copier->target, &target);

    rc = rc ? rc : count_idle_store(copier->source, source);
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

/* ---- the marker ------------------------------------------------------------------------------ */

/* Sets *at_ms_out to the time at which an unfinished copy to the store began, or to 0. */
int jobq__copy_read_marker(jobq__store *store, int64_t *at_ms_out)
{
    jobq_batch batch = {0};
    jobq_kv marker = {.key = {&marker_key, 1}};
    jobq_kv_read read = {
        .queue = JOBQ__INDEX_QUEUE, .keys = &marker, .key_count = 1, .out = &batch};
    const int rc = jobq__store_kv_read(store, &read);
    jobq__decoder in = jobq__decoder_of(marker.value);

    *at_ms_out = jobq__decode_int(&in);
    jobq__batch_free(&batch);
    return rc;
}

static void put_marker(jobq__txn *txn, void *unused)
{
    (void)unused;
    jobq__encode_int(jobq__txn_encoder(txn), txn->now_ms);
    jobq__txn_put(txn, jobq__slice(&marker_key, 1), jobq__txn_sealed(txn));
}

static void delete_marker(jobq__txn *txn, void *unused)
{
    (void)unused;
    jobq__txn_delete(txn, jobq__slice(&marker_key, 1));
}

/* ---- checking both stores -------------------------------------------------------------------- */

static int refuse(const char *direction, const jobq__store *store, const char *cause)
{
    return jobq__error_set(JOBQ_EINVAL, "cannot copy %s %s: %s", direction, store->masked_dsn,
                           cause);
}

/* Returns 1 if the store has a job with the same queue and id, 0 if not, or an error code. */
static int has_job(jobq__store *store, const jobq_record *job)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(store, job->queue, job->id, &found);

    jobq__batch_free(&found);
    if (rc == JOBQ_ENOTFOUND)
        return 0;
    return rc < 0 ? rc : 1;
}

/* Fails if the application has pushed a job to the target since an interrupted copy, because
 * emptying the target would lose it. Such a job is newer than the marker, and is not in the
 * source. */
static int check_no_new_jobs_in_page(jobq_batch *page, void *context)
{
    const copy_state *copier = context;

    for (const jobq_record *job = page->first; job; job = job->next) {
        int rc;

        if (job->enqueued_at_ms < copier->unfinished_copy_at_ms)
            continue;
        rc = has_job(copier->source, job);
        if (rc < 0)
            return rc;
        if (rc == 0)
            return jobq__error_set(JOBQ_EINVAL,
                                   "cannot copy to %s: job %.*s was pushed to it after an earlier "
                                   "copy began; move that job to the source with \"show --raw "
                                   "--json\", \"push --raw\" and \"forget --state=waiting\"",
                                   copier->target->masked_dsn, (int)job->id.n,
                                   (const char *)job->id.p);
    }
    return 0;
}

static int check_no_new_jobs_in_queue(stored_queue queue, void *copier)
{
    return visit_jobs(queue, /* skipped_states */ 0, /* brief */ true, check_no_new_jobs_in_page,
                      copier);
}

/* Fails if the source is missing, empty, in use or itself an unfinished copy. Sets
 * copier->total. */
static int check_and_count_source(copy_state *copier)
{
    jobq__contents contents = {0};
    int64_t unfinished_copy_at_ms = 0;
    int rc = jobq__copy_read_marker(copier->source, &unfinished_copy_at_ms);

    if (rc < 0 &&
        (jobq_error_last()->flags & JOBQ__SCHEMA || jobq__store_file_is_missing(copier->source)))
        return refuse("from", copier->source,
                      "there is no store of this version; check the DSN with \"jobqueue doctor\"");
    if (unfinished_copy_at_ms)
        return refuse("from", copier->source, "it is an unfinished copy");
    rc = rc ? rc : count_idle_store(copier->source, &contents);
    copier->total = contents.waiting + contents.dead + contents.done;
    if (rc == 0 && copier->total + contents.records == 0)
        return refuse("from", copier->source,
                      "it is empty; name the old store, and then the new one");
    return rc;
}

/* Fails unless the target is empty or an unfinished copy. Sets copier->unfinished_copy_at_ms. */
static int check_target(copy_state *copier)
{
    jobq__contents contents = {0};
    int rc = count_idle_store(copier->target, &contents);

    if (!(jobq__store_driver(copier->target)->features & JOBQ_FEATURE_SHARED))
        return refuse("to", copier->target, "it would be lost when this process ends");
    rc = rc ? rc : jobq__copy_read_marker(copier->target, &copier->unfinished_copy_at_ms);
    if (rc < 0)
        return rc;
    if (copier->unfinished_copy_at_ms)
        return visit_queues(copier->target, check_no_new_jobs_in_queue, copier);
    if (contents.waiting + contents.dead + contents.done > 0)
        return refuse("to", copier->target, "it already has jobs; use an empty store");
    if (contents.records > 0)
        return refuse("to", copier->target,
                      "it has limits, schedules or flows, as after a worker has started; delete "
                      "its jobqueue tables or keys, or use an empty store");
    return 0;
}

/* ---- emptying and pausing the target --------------------------------------------------------- */

static int delete_jobs(jobq_batch *page, void *store)
{
    jobq_slice ids[PAGE_ITEMS];
    int results[PAGE_ITEMS];
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = JOBQ_STATE_BIT(JOBQ_STATES) - 1, /* all states */
                                 .ids = ids,
                                 .results = results};

    for (const jobq_record *job = page->first; job && update.count < PAGE_ITEMS; job = job->next)
        ids[update.count++] = job->id;
    return jobq__store_update_jobs(store, &update);
}

static int delete_kv_records(stored_queue queue, jobq_kv_range *page, void *unused)
{
    jobq_kv_commit commit = {
        .queue = queue.name, .writes = page->items, .write_count = page->count};

    (void)unused;
    for (size_t i = 0; i < page->count; i++)
        page->items[i].value = jobq__slice(NULL, 0); /* writing NULL deletes the key */
    return jobq__store_kv_commit(queue.store, &commit);
}

/* Empties the journal of a queue of the target, and sets the status that is stored with it: when a
 * worker must next look at the queue's limits and schedules (`wake_at_ms`, 0 = never), and the
 * JOBQ_QUEUE_* `flags`, such as whether the queue has a limit.
 *
 * The store allows both changes only under the queue's lock. Each read takes that lock with a new
 * non-zero token (`claim`). The commit with the same token deletes the entries that were read,
 * stores the status, and releases the lock. */
static int reset_journal(stored_queue queue, int64_t wake_at_ms, uint8_t flags)
{
    jobq_batch batch = {0};
    jobq_kv_read read = {.queue = queue.name,
                         .claim = 1,
                         .claim_ms = CLAIM_MS,
                         .force = true,
                         .max_entries = PAGE_ITEMS,
                         .max_arrivals = PAGE_ITEMS,
                         .max_bytes = PAGE_BYTES,
                         .out = &batch};
    int rc;

    while ((rc = jobq__store_kv_read(queue.store, &read)) == 0) {
        jobq_kv_commit commit = {.queue = queue.name,
                                 .claim = read.claim++,
                                 .wake_at_ms = wake_at_ms,
                                 .flags = flags,
                                 .entries = read.entries,
                                 .entry_count = read.entry_count,
                                 .arrivals = read.arrivals,
                                 .arrival_count = read.arrival_count};

        rc = jobq__store_kv_commit(queue.store, &commit);
        /* A result other than 0 means that the lock was lost and nothing has changed. */
        if (rc < 0 || (commit.result == 0 && read.entry_count + read.arrival_count == 0))
            break;
        jobq__batch_reset(&batch);
    }
    jobq__batch_free(&batch);
    return rc;
}

static int delete_queue(stored_queue queue, void *unused)
{
    int rc = visit_jobs(queue, /* skipped_states */ 0, /* brief */ true, delete_jobs, queue.store);

    (void)unused;
    if (rc < 0 || !can_have_kv_records(queue.name))
        return rc;
    rc = reset_journal(queue, /* wake_at_ms */ 0, /* flags */ 0);
    return rc ? rc : visit_kv_records(queue, delete_kv_records, NULL);
}

static int pause_or_resume(jobq__store *store, jobq_control request)
{
    jobq_batch reply = {0};
    int rc;

    request.out = &reply;
    rc = jobq__store_control(store, &request);
    jobq__batch_free(&reply);
    return rc;
}

/* ---- copying --------------------------------------------------------------------------------- */

/* One pass over the jobs of a queue. */
typedef struct {
    copy_state *copier;
    jobq_slice queue;
    copy_pass kind;
    bool saw_successor; /* output: the queue needs PASS_SUCCESSORS */
} pass_state;

/* Fills copier->abandoned. The source has no live worker, so every lease in it has expired. */
static int list_abandoned_jobs(copy_state *copier)
{
    jobq_batch leases = {0};
    int rc = jobq__store_leases(copier->source, &leases);

    for (const jobq_worker_record *w = leases.first_worker; w && rc == 0; w = w->next)
        rc = jobq__store_list_reserved(copier->source, w->id, &copier->abandoned);
    jobq__batch_free(&leases);
    return rc;
}

/* Corrects the copy of a job that is listed as ready. The source also lists a job as ready if its
 * worker has died or its delay has ended, before any worker has updated the job accordingly. */
static void adjust_ready_job(const copy_state *copier, jobq_record *job)
{
    /* Count a crash if a dead worker had the job. The store does not say whether the job had
     * started. Assume that it had, so that it cannot run more often than max_crashes allows. The
     * search is skipped if the job's delivery count (`fence`) is 0. */
    for (const jobq_record *other = copier->abandoned.first; other && job->fence;
         other = other->next)
        if (jobq__slice_equal(job->id, other->id)) {
            job->was_rescued = true;
            job->counters.crashes++;
            job->counters.stalls = 0; /* consecutive deliveries lost before the job started */
        }
    /* A job of a group may run only after the group's limits have "admitted" it. If a job is listed
     * as ready without that flag, its delay has merely ended. It is copied as a delayed job, so
     * that the target checks the limits. */
    if (job->group.p && !(job->admission & JOBQ_ADMISSION_ADMITTED))
        job->state = JOBQ_DELAYED;
}

static copy_pass choose_pass(const jobq_record *job)
{
    if (job->unique_role == JOBQ_UNIQUE_SUCCESSOR)
        return PASS_SUCCESSORS;
    if (job->state == JOBQ_DEAD || (job->group.p && job->state != JOBQ_DONE))
        return PASS_SORTED;
    return PASS_UNSORTED;
}

/* Returns 1 if the job belongs to another pass or has been copied already, 0 if it must be copied
 * now, or an error code. */
static int must_skip_job(const copy_state *copier, copy_pass pass, const jobq_record *job)
{
    if (choose_pass(job) != pass)
        return 1;
    /* A job that became due during the copy may have been copied with the delayed jobs. */
    if (job->state == JOBQ_READY && job->available_at_ms > copier->started_at_ms)
        return has_job(copier->target, job);
    return 0;
}

/* Adds the job's attachments (its stored steps and signals) to its record. */
static int load_attachments(const pass_state *pass, jobq_record *job, jobq_batch *memory)
{
    jobq_attachments read = {.queue = pass->queue, .id = job->id, .read = true, .out = memory};
    const int rc = job->has_attachments ? jobq__store_attachments(pass->copier->source, &read) : 0;

    job->attachments = read.items;
    job->attachment_count = read.item_count;
    return rc;
}

/* Writes the collected jobs to the target, and empties the list. */
static int flush_jobs(copy_state *copier, jobq_restore *restore)
{
    int rc;

    if (restore->job_count == 0)
        return 0;
    rc = jobq__store_restore(copier->target, restore);
    if (!jobq__queue_is_internal(restore->queue))
        copier->copied += (int64_t)restore->job_count;
    copier->progress(copier->user_data, copier->copied, copier->total);
    restore->job_count = 0;
    return rc;
}

/* Copies the page's jobs that belong to the current pass, in writes of about PAGE_BYTES. */
static int copy_page(jobq_batch *page, void *context)
{
    pass_state *pass = context;
    copy_state *copier = pass->copier;
    jobq_record *jobs = jobq_batch_alloc(page, (page->count + 1) * sizeof(*jobs));
    jobq_restore restore = {.queue = pass->queue, .jobs = jobs};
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
        jobs[restore.job_count++] = *job;

        bytes += job->body.n + job->stored_result.n;
        for (size_t i = 0; i < job->attachment_count; i++)
            bytes += job->attachments[i].value.n;
        if (bytes >= PAGE_BYTES) {
            rc = flush_jobs(copier, &restore);
            bytes = 0;
        }
    }
    return rc < 0 ? rc : flush_jobs(copier, &restore);
}

static int append_to_journal(stored_queue queue, const jobq_journal_entry *entries, size_t count)
{
    jobq_restore restore = {.queue = queue.name};
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i += PAGE_ITEMS) {
        restore.entries = entries + i;
        restore.entry_count = count - i < PAGE_ITEMS ? count - i : PAGE_ITEMS;
        rc = jobq__store_restore(queue.store, &restore);
    }
    return rc;
}

static int copy_journal(stored_queue source, stored_queue target)
{
    jobq_batch memory = {0};
    jobq_kv_read journal = {0};
    int rc = read_journal(source, &memory, &journal);

    rc = rc ? rc : reset_journal(target, journal.wake_at_ms, journal.flags);
    rc = rc ? rc : append_to_journal(target, journal.entries, journal.entry_count);
    rc = rc ? rc : append_to_journal(target, journal.arrivals, journal.arrival_count);
    jobq__batch_free(&memory);
    return rc;
}

static int copy_kv_records(stored_queue source, jobq_kv_range *page, void *target_store)
{
    jobq_kv_commit commit = {
        .queue = source.name, .writes = page->items, .write_count = page->count};

    return jobq__store_kv_commit(target_store, &commit);
}

/* Copies the queue's maximum number of jobs, if it has one. */
static int copy_capacity(stored_queue source, stored_queue target)
{
    jobq_capacity_params read = {.queue = source.name, .read = true};
    const int rc = jobq__store_capacity(source.store, &read);
    jobq_capacity_params write = {.queue = target.name, .value = read.capacity};

    if (rc != 0 || read.capacity == 0)
        return rc;
    return jobq__store_capacity(target.store, &write);
}

static bool needs_sorting(const jobq_record *job)
{
    return choose_pass(job) == PASS_SORTED;
}

static int collect_page(jobq_batch *page, void *sorted_jobs)
{
    return jobq__sorted_jobs_add(sorted_jobs, page, needs_sorting);
}

/* Runs PASS_SORTED: collects all of its jobs, and then copies them in push order. */
static int copy_sorted_jobs(stored_queue source, pass_state *pass)
{
    const unsigned skipped_states = JOBQ_STATE_BIT(JOBQ_DONE);
    jobq__sorted_jobs sorted = {.store = source.store, .queue = source.name};
    jobq_batch page = {0};
    int rc = visit_jobs(source, skipped_states, /* brief */ false, collect_page, &sorted);

    do {
        rc = rc ? rc : jobq__sorted_jobs_next(&sorted, PAGE_ITEMS, &page);
        rc = rc ? rc : copy_page(&page, pass);
    } while (rc == 0 && page.count > 0);
    jobq__batch_free(&page);
    jobq__sorted_jobs_free(&sorted);
    return rc;
}

static int copy_jobs(copy_state *copier, stored_queue source)
{
    /* The second pass skips the states whose jobs all belong to the first. */
    const unsigned skipped_states = JOBQ_STATE_BIT(JOBQ_BLOCKED) | JOBQ_STATE_BIT(JOBQ_DEAD);
    pass_state sorted = {.copier = copier, .queue = source.name, .kind = PASS_SORTED};
    pass_state unsorted = {.copier = copier, .queue = source.name, .kind = PASS_UNSORTED};
    pass_state successors = {.copier = copier, .queue = source.name, .kind = PASS_SUCCESSORS};
    int rc = copy_sorted_jobs(source, &sorted);

    rc = rc ? rc : visit_jobs(source, skipped_states, /* brief */ false, copy_page, &unsorted);
    /* The store lists successors among the delayed jobs. */
    if (rc == 0 && (sorted.saw_successor || unsorted.saw_successor))
        rc = visit_state(source, JOBQ_DELAYED, /* brief */ false, copy_page, &successors);
    return rc;
}

static int copy_queue(stored_queue source, void *context)
{
    copy_state *copier = context;
    const stored_queue target = {copier->target, source.name};
    int rc = copy_jobs(copier, source);

    if (rc != 0 || !can_have_kv_records(source.name))
        return rc;
    rc = visit_kv_records(source, copy_kv_records, target.store);
    rc = rc ? rc : copy_journal(source, target);
    return rc ? rc : copy_capacity(source, target);
}

/* ---- finishing ------------------------------------------------------------------------------- */

/* Sets *has_global_pause if one of the pauses applies to all queues. */
static int copy_pauses(const copy_state *copier, bool *has_global_pause)
{
    jobq_batch memory = {0};
    jobq_control source = {.action = JOBQ_CONTROL_READ, .out = &memory};
    int rc = jobq__store_control(copier->source, &source);

    for (const jobq_pause *pause = source.pauses; pause && rc == 0; pause = pause->next) {
        const jobq_control request = {.action = JOBQ_CONTROL_PAUSE,
                                      .queue = pause->queue,
                                      .ttl_ms =
                                          pause->until_ms ? pause->until_ms - source.now_ms : 0,
                                      .attribution = pause->attribution};

        *has_global_pause |= !pause->queue.p;
        rc = pause_or_resume(copier->target, request);
    }
    jobq__batch_free(&memory);
    return rc;
}

/* A push in an application's SQL transaction can be "deferred": it is only a journal entry until
 * the journal is processed. This function turns the copied entries into jobs. Redis does not look
 * for such entries before a new push, so the new job would otherwise overtake them. */
static void apply_deferred_pushes(jobq__store *target, const jobq_batch *queues)
{
    for (const jobq_record *record = queues->first; record; record = record->next)
        jobq__coordinator_catch_up(target, record->queue, CATCH_UP_TIMEOUT_MS);
}

/* Copies the pauses, deletes the marker, and resumes the target unless the source is paused as a
 * whole. The marker must be gone before any job can run, or else a repeated copy would bring that
 * job back. */
static int finish_target(copy_state *copier)
{
    jobq_batch deferred_queues = {0};
    bool has_global_pause = false;
    int rc = copy_pauses(copier, &has_global_pause);

    rc = rc ? rc : jobq__store_deferred_queues(copier->source, &deferred_queues);
    rc = rc ? rc : jobq__txn_run(copier->target, JOBQ__INDEX_QUEUE, delete_marker, NULL);
    if (rc == 0)
        apply_deferred_pushes(copier->target, &deferred_queues);
    jobq__batch_free(&deferred_queues);
    if (rc || has_global_pause)
        return rc;
    return pause_or_resume(copier->target, (jobq_control){.action = JOBQ_CONTROL_RESUME});
}

int jobq__copy(jobq__store *source, jobq__store *target, jobq__copy_progress *progress,
               void *user_data, jobq__contents *contents_out)
{
    copy_state copier = {
        .source = source, .target = target, .progress = progress, .user_data = user_data};
    int rc;

    source->config.migrate = false; /* never create or upgrade the schema of the source */
    rc = check_and_count_source(&copier);
    rc = rc ? rc : check_target(&copier);

    /* Prepare the target. A pause that names no queue applies to all of them. */
    rc = rc ? rc : pause_or_resume(target, (jobq_control){.action = JOBQ_CONTROL_PAUSE});
    if (rc == 0 && copier.unfinished_copy_at_ms)
        rc = visit_queues(target, delete_queue, NULL);
    rc = rc ? rc : jobq__txn_run(target, JOBQ__INDEX_QUEUE, put_marker, NULL);

    /* Copy, verify and finish. */
    rc = rc ? rc : jobq__store_now(source, &copier.started_at_ms);
    rc = rc ? rc : list_abandoned_jobs(&copier);
    rc = rc ? rc : visit_queues(source, copy_queue, &copier);
    rc = rc ? rc : compare_stores(&copier, contents_out);
    rc = rc ? rc : finish_target(&copier);
    jobq__batch_free(&copier.abandoned);
    return rc;
}
