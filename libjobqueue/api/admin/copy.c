/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue copy", which moves an installation to another store, for example from Redis
 * to PostgreSQL. The steps are:
 *
 * 1. Check that neither store has workers, and that the target is empty.
 * 2. Pause the target, and write the "marker", a key which says that it is an unfinished copy.
 * 3. For each queue, copy the jobs, the key-value records (limits, schedules and flows) and the
 *    journal (job events that have not been processed yet).
 * 4. Count both stores again, to detect concurrent changes.
 * 5. Copy the pauses, delete the marker, and resume the target.
 *
 * The data means the same in every store, so nothing here interprets it. A target that still has a
 * marker is emptied rather than continued, because the source may have been used since.
 *
 * Besides the application's queues, a store has "internal" ones: the index queue, whose keys hold
 * store-wide data, and the queues of the jobs that run `failed` callbacks (failure hooks).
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
    CLAIM_MS = 60000, /* how long the lock on a queue's keys and journal (its "claim") lasts */
    CATCH_UP_TIMEOUT_MS = 60000
};

static const char marker_key = JOBQ__KEY_COPY;

/* The jobs of a queue are copied in three passes. */
typedef enum {
    /* Dead jobs, and jobs with the push option `group`. They must run in push order when they are
     * retried or unblocked. The target infers that order from the order in which they are written,
     * so they have to be sorted first. */
    PASS_SORTED,
    /* The other jobs, in the order in which the source lists them. */
    PASS_LISTED,
    /* "Successors": jobs that wait for a unique key. The job that holds it must exist first. */
    PASS_SUCCESSORS
} copy_pass;

typedef struct {
    jobq__store *source, *target;
    jobq__copy_progress *progress;
    void *user_data;
    int64_t copied, total;
    int64_t unfinished_copy_at_ms; /* when an earlier copy to the target began; 0 = none */
    int64_t started_at_ms;         /* on the source's clock */
    jobq_batch abandoned;          /* the jobs that the source's expired workers have reserved */

    /* The store and queue that are being read, and the current page. */
    jobq__store *store;
    jobq_slice queue;
    jobq_batch page;
    copy_pass pass;
    jobq__sorted_jobs sorted;
    bool has_successors;     /* an earlier pass has seen a job for PASS_SUCCESSORS */
    jobq__contents contents; /* the running totals of count_idle_store */
} copy_state;

/* Handles copier->queue or copier->page. Returns 0, or an error code that ends the iteration. */
typedef int visitor(copy_state *copier);

/* ---- reading a store ------------------------------------------------------------------------- */

static int visit_queues(copy_state *copier, jobq__store *store, visitor *visit)
{
    jobq_batch queues = {0};
    int rc = jobq__store_all_queues(store, &queues);

    copier->store = store;
    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next) {
        copier->queue = record->queue;
        rc = visit(copier);
    }
    jobq__batch_free(&queues);
    return rc;
}

/* Reads each page of the jobs in a state into copier->page, and calls `visit`. With `keys_only`,
 * the jobs come without payloads, errors and histories. */
static int visit_state(copy_state *copier, uint8_t state, bool keys_only, visitor *visit)
{
    jobq_list_params list = {.queue = copier->queue,
                             .state = state,
                             .limit = PAGE_ITEMS,
                             .keys_only = keys_only,
                             .out = &copier->page};
    int rc;

    do {
        jobq_batch previous = copier->page; /* holds the cursor */

        copier->page = (jobq_batch){0};
        rc = jobq__store_list(copier->store, &list);
        jobq__batch_free(&previous);
        rc = rc ? rc : visit(copier);
        list.after = list.next;
    } while (rc == 0 && list.after.p);
    return rc;
}

/* Calls visit_state for all states but those in the mask `skipped_states`. A delayed job is listed
 * as ready once it is due. Delayed jobs come first, so such a job may be visited twice, but is
 * never missed. */
static int visit_jobs(copy_state *copier, unsigned skipped_states, bool keys_only, visitor *visit)
{
    static const uint8_t states[] = {JOBQ_DELAYED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_DEAD, JOBQ_DONE};
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(states) && rc == 0; i++)
        if (!(skipped_states & JOBQ_STATE_BIT(states[i])))
            rc = visit_state(copier, states[i], keys_only, visit);
    return rc;
}

static bool can_have_keys(jobq_slice queue)
{
    return !jobq__queue_is_internal(queue) || jobq__slice_equal(queue, JOBQ__INDEX_QUEUE);
}

typedef enum { COUNT_KEYS, COPY_KEYS, DELETE_KEYS } key_action;

/* Counts, copies or deletes the key-value records of the current queue. The range of keys starts
 * after the marker, which sorts before all others. */
static int visit_keys(copy_state *copier, key_action action)
{
    char from[JOBQ_KV_MAX_KEY + 1] = {JOBQ__KEY_COPY + 1};
    jobq_kv_range range = {.from = {from, 1}, .to = {"\xff", 1}, .limit = JOBQ_KV_MAX_ITEMS};
    jobq_kv_read read = {.queue = copier->queue,
                         .ranges = &range,
                         .range_count = 1,
                         .max_bytes = PAGE_BYTES,
                         .out = &copier->page};
    int rc;

    while ((rc = jobq__store_kv_read(copier->store, &read)) == 0 && range.count > 0) {
        jobq_kv_commit commit = {
            .queue = copier->queue, .writes = range.items, .write_count = range.count};
        const jobq_slice last = range.items[range.count - 1].key;

        /* The next page starts at the smallest key after `last`, which is `last` plus a NUL. */
        range.from.n = (size_t)jobq__min((int64_t)last.n, JOBQ_KV_MAX_KEY);
        memcpy(from, last.p, range.from.n);
        from[range.from.n++] = '\0';
        for (size_t i = 0; i < range.count && action == DELETE_KEYS; i++)
            range.items[i].value = jobq__slice(NULL, 0); /* writing NULL deletes the key */
        if (action == COUNT_KEYS)
            copier->contents.records += (int64_t)range.count;
        else
            rc = jobq__store_kv_commit(copier->target, &commit);
        if (rc < 0)
            break;
        jobq__batch_reset(&copier->page);
    }
    return rc;
}

/* Reads the queue's whole journal. The store returns it as two lists: `arrivals`, which say that
 * jobs of a group have become blocked, and all other `entries`.
 *
 * A journal cannot be read in pages, because its usual reader deletes what it has read. So this
 * function raises the limit until everything fits. */
static int read_journal(copy_state *copier, jobq_kv_read *read)
{
    for (size_t limit = JOBQ_KV_MAX_ITEMS;; limit *= 8) {
        int rc;

        *read = (jobq_kv_read){.queue = copier->queue,
                               .max_entries = limit,
                               .max_arrivals = limit,
                               .max_bytes = SIZE_MAX,
                               .out = &copier->page};
        jobq__batch_reset(&copier->page);
        rc = jobq__store_kv_read(copier->store, read);
        if (rc < 0 || (read->entry_count < limit && read->arrival_count < limit))
            return rc;
    }
}

/* ---- counting -------------------------------------------------------------------------------- */

static int count_done_jobs(copy_state *copier)
{
    copier->contents.done += (int64_t)copier->page.count;
    return 0;
}

static int count_queue(copy_state *copier)
{
    jobq_counts counts = {0};
    jobq_kv_read journal = {0};
    int rc = jobq__store_counts(copier->store, copier->queue, &counts);
    const int64_t waiting = counts.ready + counts.delayed + counts.blocked + counts.reserved;

    /* Failure hooks count as other records, because users do not see them as jobs. The keys of the
     * index queue are not counted, so a store that has nothing else is considered empty. */
    if (jobq__queue_is_internal(copier->queue)) {
        copier->contents.records += waiting + counts.dead;
        return rc;
    }
    copier->contents.waiting += waiting;
    copier->contents.dead += counts.dead;
    rc = rc ? rc : visit_state(copier, JOBQ_DONE, /* keys_only */ true, count_done_jobs);
    rc = rc ? rc : visit_keys(copier, COUNT_KEYS);
    rc = rc ? rc : read_journal(copier, &journal);
    copier->contents.records += (int64_t)journal.entry_count;
    return rc;
}

/* Counts the contents of a store. Fails with JOBQ_EBUSY if it has a live worker. */
static int count_idle_store(copy_state *copier, jobq__store *store, jobq__contents *contents_out)
{
    int rc;

    jobq__batch_reset(&copier->page);
    rc = jobq__store_workers(store, &copier->page);
    if (rc == 0 && copier->page.first_worker)
        rc = jobq__error_set(JOBQ_EBUSY,
                             "cannot copy while %s has live workers; stop those that "
                             "\"jobqueue workers\" lists, or wait for the lease of a killed one "
                             "to expire",
                             store->masked_dsn);
    copier->contents = (jobq__contents){0};
    rc = rc ? rc : visit_queues(copier, store, count_queue);
    *contents_out = copier->contents;
    return rc;
}

/* Counts both stores, and fails with JOBQ_EBUSY if they differ. Returns the counts in *source. */
static int compare_stores(copy_state *copier, jobq__contents *source)
{
    jobq__contents target = {0};
    int rc = count_idle_store(copier, copier->target, &target);

    rc = rc ? rc : count_idle_store(copier, copier->source, source);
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

/* ---- preparing the target -------------------------------------------------------------------- */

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

/* Fails if a job was pushed directly to an unfinished copy, because emptying the target would lose
 * it. */
static int check_page_is_copy(copy_state *copier)
{
    for (const jobq_record *job = copier->page.first; job; job = job->next) {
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

static int check_queue_is_copy(copy_state *copier)
{
    return visit_jobs(copier, /* skipped_states */ 0, /* keys_only */ true, check_page_is_copy);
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
    rc = rc ? rc : count_idle_store(copier, copier->source, &contents);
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
    int rc = count_idle_store(copier, copier->target, &contents);

    if (!(jobq__store_driver(copier->target)->features & JOBQ_FEATURE_SHARED))
        return refuse("to", copier->target, "it would be lost when this process ends");
    rc = rc ? rc : jobq__copy_read_marker(copier->target, &copier->unfinished_copy_at_ms);
    if (rc < 0)
        return rc;
    if (copier->unfinished_copy_at_ms)
        return visit_queues(copier, copier->target, check_queue_is_copy);
    if (contents.waiting + contents.dead + contents.done > 0)
        return refuse("to", copier->target, "it already has jobs; use an empty store");
    if (contents.records > 0)
        return refuse("to", copier->target,
                      "it has limits, schedules or flows, as after a worker has started; delete "
                      "its jobqueue tables or keys, or use an empty store");
    return 0;
}

static int delete_page(copy_state *copier)
{
    jobq_slice ids[PAGE_ITEMS];
    int results[PAGE_ITEMS];
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = JOBQ_STATE_BIT(JOBQ_STATES) - 1, /* all states */
                                 .ids = ids,
                                 .results = results};

    for (const jobq_record *job = copier->page.first; job && update.count < PAGE_ITEMS;
         job = job->next)
        ids[update.count++] = job->id;
    return jobq__store_update_jobs(copier->target, &update);
}

/* Empties the journal of the target's queue. It also stores `wake_at_ms` and `flags`, which tell
 * workers when the queue's limits, schedules and flows next need attention.
 *
 * Each read takes the queue's lock under a new number (`claim`). The commit that follows deletes
 * the entries that were read, and releases the lock. */
static int reset_target_journal(copy_state *copier, int64_t wake_at_ms, uint8_t flags)
{
    jobq_batch batch = {0};
    jobq_kv_read read = {.queue = copier->queue,
                         .claim = 1,
                         .claim_ms = CLAIM_MS,
                         .force = true,
                         .max_entries = PAGE_ITEMS,
                         .max_arrivals = PAGE_ITEMS,
                         .max_bytes = PAGE_BYTES,
                         .out = &batch};
    int rc;

    while ((rc = jobq__store_kv_read(copier->target, &read)) == 0) {
        jobq_kv_commit commit = {.queue = copier->queue,
                                 .claim = read.claim++,
                                 .wake_at_ms = wake_at_ms,
                                 .flags = flags,
                                 .entries = read.entries,
                                 .entry_count = read.entry_count,
                                 .arrivals = read.arrivals,
                                 .arrival_count = read.arrival_count};

        rc = jobq__store_kv_commit(copier->target, &commit);
        if (rc < 0 || (commit.result == 0 && read.entry_count + read.arrival_count == 0))
            break;
        jobq__batch_reset(&batch);
    }
    jobq__batch_free(&batch);
    return rc;
}

static int delete_queue(copy_state *copier)
{
    int rc = visit_jobs(copier, /* skipped_states */ 0, /* keys_only */ true, delete_page);

    if (rc < 0 || !can_have_keys(copier->queue))
        return rc;
    rc = reset_target_journal(copier, /* wake_at_ms */ 0, /* flags */ 0);
    return rc ? rc : visit_keys(copier, DELETE_KEYS);
}

static int control_target(copy_state *copier, jobq_control control)
{
    control.out = &copier->page;
    return jobq__store_control(copier->target, &control);
}

/* ---- copying --------------------------------------------------------------------------------- */

/* Fills copier->abandoned. The source has no live worker, so every lease in it has expired. */
static int list_abandoned_jobs(copy_state *copier)
{
    int rc;

    jobq__batch_reset(&copier->page);
    rc = jobq__store_leases(copier->source, &copier->page);
    for (const jobq_worker_record *w = copier->page.first_worker; w && rc == 0; w = w->next)
        rc = jobq__store_list_reserved(copier->source, w->id, &copier->abandoned);
    return rc;
}

/* Corrects the copy of a job that is listed as ready. The source also lists a job as ready if its
 * worker has died or its delay has ended, before any worker has updated the job accordingly. */
static void adjust_ready_job(const copy_state *copier, jobq_record *job)
{
    /* Count a crash if a dead worker had the job. The store does not say whether the job had
     * started, and assuming so upholds max_crashes. `fence` is 0 if no worker ever had the job. */
    for (const jobq_record *other = copier->abandoned.first; other && job->fence;
         other = other->next)
        if (jobq__slice_equal(job->id, other->id)) {
            job->was_rescued = true;
            job->counters.crashes++;
            job->counters.stalls = 0;
        }
    /* A job of a group may be ready only after the limits have "admitted" it. Otherwise it is still
     * a delayed job that is due, and the target will check the limits. */
    if (job->group.p && !(job->admission & JOBQ_ADMISSION_ADMITTED))
        job->state = JOBQ_DELAYED;
}

static copy_pass choose_pass(const jobq_record *job)
{
    if (job->unique_role == JOBQ_UNIQUE_SUCCESSOR)
        return PASS_SUCCESSORS;
    if (job->state == JOBQ_DEAD || (job->group.p && job->state != JOBQ_DONE))
        return PASS_SORTED;
    return PASS_LISTED;
}

/* Returns 1 if the job belongs to another pass or has been copied already, 0 if it must be copied
 * now, or an error code. */
static int must_skip_job(copy_state *copier, const jobq_record *job)
{
    if (choose_pass(job) != copier->pass)
        return 1;
    /* A job that became due during the copy may have been copied with the delayed jobs. */
    if (job->state == JOBQ_READY && job->available_at_ms > copier->started_at_ms)
        return has_job(copier->target, job);
    return 0;
}

/* Adds the job's attachments (its stored steps and signals) to its record. */
static int load_attachments(copy_state *copier, jobq_record *job)
{
    jobq_attachments read = {
        .queue = copier->queue, .id = job->id, .read = true, .out = &copier->page};
    const int rc = job->has_attachments ? jobq__store_attachments(copier->source, &read) : 0;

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
    if (!jobq__queue_is_internal(copier->queue))
        copier->copied += (int64_t)restore->job_count;
    copier->progress(copier->user_data, copier->copied, copier->total);
    restore->job_count = 0;
    return rc;
}

/* Copies the page's jobs that belong to the current pass, in writes of about PAGE_BYTES. */
static int copy_page(copy_state *copier)
{
    jobq_record *jobs = jobq_batch_alloc(&copier->page, (copier->page.count + 1) * sizeof(*jobs));
    jobq_restore restore = {.queue = copier->queue, .jobs = jobs};
    size_t bytes = 0;
    int rc = 0;

    if (!jobs)
        return jobq__error_nomem();
    for (jobq_record *job = copier->page.first; job && rc == 0; job = job->next) {
        const int is_skipped = must_skip_job(copier, job);

        copier->has_successors |= choose_pass(job) == PASS_SUCCESSORS;
        if (is_skipped < 0)
            return is_skipped;
        if (is_skipped)
            continue;

        rc = load_attachments(copier, job);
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

static int copy_entries(copy_state *copier, const jobq_journal_entry *entries, size_t count)
{
    jobq_restore restore = {.queue = copier->queue};
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i += PAGE_ITEMS) {
        restore.entries = entries + i;
        restore.entry_count = count - i < PAGE_ITEMS ? count - i : PAGE_ITEMS;
        rc = jobq__store_restore(copier->target, &restore);
    }
    return rc;
}

/* Copies the queue's key-value records, its journal, and its capacity (maximum number of jobs). */
static int copy_records(copy_state *copier)
{
    jobq_capacity_params capacity = {.queue = copier->queue, .read = true};
    jobq_kv_read journal = {0};
    int rc = visit_keys(copier, COPY_KEYS);

    rc = rc ? rc : read_journal(copier, &journal);
    rc = rc ? rc : reset_target_journal(copier, journal.wake_at_ms, journal.flags);
    rc = rc ? rc : copy_entries(copier, journal.entries, journal.entry_count);
    rc = rc ? rc : copy_entries(copier, journal.arrivals, journal.arrival_count);
    rc = rc ? rc : jobq__store_capacity(copier->source, &capacity);
    capacity = (jobq_capacity_params){.queue = copier->queue, .value = capacity.capacity};
    return rc || capacity.value == 0 ? rc : jobq__store_capacity(copier->target, &capacity);
}

static bool needs_sorting(const jobq_record *job)
{
    return choose_pass(job) == PASS_SORTED;
}

static int collect_page(copy_state *copier)
{
    return jobq__sorted_jobs_add(&copier->sorted, &copier->page, needs_sorting);
}

static int copy_sorted_jobs(copy_state *copier)
{
    int rc;

    copier->sorted = (jobq__sorted_jobs){.store = copier->source, .queue = copier->queue};
    rc = visit_jobs(copier, JOBQ_STATE_BIT(JOBQ_DONE), /* keys_only */ false, collect_page);
    do {
        rc = rc ? rc : jobq__sorted_jobs_next(&copier->sorted, PAGE_ITEMS, &copier->page);
        rc = rc ? rc : copy_page(copier);
    } while (rc == 0 && copier->page.count > 0);
    jobq__sorted_jobs_free(&copier->sorted);
    return rc;
}

static int copy_queue(copy_state *copier)
{
    const unsigned sorted_states = JOBQ_STATE_BIT(JOBQ_BLOCKED) | JOBQ_STATE_BIT(JOBQ_DEAD);
    int rc;

    copier->has_successors = false;
    copier->pass = PASS_SORTED;
    rc = copy_sorted_jobs(copier);
    copier->pass = PASS_LISTED;
    rc = rc ? rc : visit_jobs(copier, sorted_states, /* keys_only */ false, copy_page);
    copier->pass = PASS_SUCCESSORS;
    if (rc == 0 && copier->has_successors)
        rc = visit_state(copier, JOBQ_DELAYED, /* keys_only */ false, copy_page);
    return rc || !can_have_keys(copier->queue) ? rc : copy_records(copier);
}

/* Copies the pauses, deletes the marker, and resumes the target unless the source is paused as a
 * whole. The marker must be gone before any job can run, or else a repeated copy would bring that
 * job back. */
static int finish_target(copy_state *copier)
{
    jobq_control source = {.action = JOBQ_CONTROL_READ, .out = &copier->page};
    bool has_global_pause = false;
    int rc = jobq__store_control(copier->source, &source);

    for (const jobq_pause *pause = source.pauses; pause && rc == 0; pause = pause->next) {
        has_global_pause |= !pause->queue.p;
        rc = control_target(
            copier, (jobq_control){.action = JOBQ_CONTROL_PAUSE,
                                   .queue = pause->queue,
                                   .ttl_ms = pause->until_ms ? pause->until_ms - source.now_ms : 0,
                                   .attribution = pause->attribution});
    }

    jobq__batch_reset(&copier->page);
    rc = rc ? rc : jobq__store_deferred_queues(copier->source, &copier->page);
    rc = rc ? rc : jobq__txn_run(copier->target, JOBQ__INDEX_QUEUE, delete_marker, NULL);
    /* Pushes from applications' transactions may still be in the journals. A Redis target does not
     * look for them before a new push, so they are applied now to keep their place. */
    for (const jobq_record *record = copier->page.first; record && rc == 0; record = record->next)
        jobq__coordinator_catch_up(copier->target, record->queue, CATCH_UP_TIMEOUT_MS);
    if (rc || has_global_pause)
        return rc;
    return control_target(copier, (jobq_control){.action = JOBQ_CONTROL_RESUME});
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
    rc = rc ? rc : control_target(&copier, (jobq_control){.action = JOBQ_CONTROL_PAUSE});
    if (rc == 0 && copier.unfinished_copy_at_ms)
        rc = visit_queues(&copier, target, delete_queue);
    rc = rc ? rc : jobq__txn_run(target, JOBQ__INDEX_QUEUE, put_marker, NULL);
    rc = rc ? rc : jobq__store_now(source, &copier.started_at_ms);
    rc = rc ? rc : list_abandoned_jobs(&copier);
    rc = rc ? rc : visit_queues(&copier, source, copy_queue);
    rc = rc ? rc : compare_stores(&copier, contents_out);
    rc = rc ? rc : finish_target(&copier);
    jobq__batch_free(&copier.abandoned);
    jobq__batch_free(&copier.page);
    return rc;
}
