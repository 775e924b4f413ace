/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue copy". The steps are:
 *
 * 1. Check that neither store has workers or a newer schema, and that the target is empty.
 * 2. Pause the target, and write the "marker", a key which says that it is an unfinished copy.
 * 3. For each queue, copy the jobs, the key-value records and the journal.
 * 4. Count both stores again, to detect concurrent changes.
 * 5. Copy the pauses, delete the marker, and resume the target.
 *
 * If a copy is interrupted, the marker remains. The next copy then empties the target and starts
 * again, because the source may have been used since.
 */
#include "api/copy/copy.h"

#include <string.h>

#include "api/copy/copy_jobs.h"
#include "api/copy/store_walk.h"
#include "core/control/pauses.h"
#include "driver/common/schema.h"
#include "driver/store/store.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/txn.h"
#include "util/error.h"

enum { LOCK_MS = 60000 };
enum { CATCH_UP_TIMEOUT_MS = 60000 }; /* for each queue in apply_deferred_pushes */

static const char marker_key = JOBQ__KEY_COPY;
static const char source_note[] = "its jobs were copied to another store, and would run twice";

/* Of the internal queues, those of failure hooks have only jobs. */
static bool can_have_kv_records(jobq_slice queue)
{
    return !jobq__queue_is_internal(queue) || jobq__slice_equal(queue, JOBQ__INDEX_QUEUE);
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

/* ---- journals -------------------------------------------------------------------------------- */

/* A journal cannot be read in pages, because its usual reader deletes what it has read. So this
 * function raises the limit until everything fits. */
static int read_journal(jobq__stored_queue queue, jobq_batch *memory, jobq_kv_read *read)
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

/* Adds the number of the journal's entries to *total.
 *
 * Arrivals are left out, because a store may merge those of one group. */
static int count_journal(jobq__stored_queue queue, int64_t *total)
{
    jobq_batch memory = {0};
    jobq_kv_read journal = {0};
    const int rc = read_journal(queue, &memory, &journal);

    *total += (int64_t)journal.entry_count;
    jobq__batch_free(&memory);
    return rc;
}

/* Empties the journal of a queue of the target, and sets the status that is stored with it.
 *
 * The store allows both changes only under the queue's lock. Each read takes that lock with a new
 * non-zero token (`claim`). The commit with the same token deletes the entries that were read,
 * stores the status, and releases the lock. */
static int empty_and_set_status(jobq__stored_queue queue, int64_t wake_at_ms, uint8_t flags)
{
    jobq_batch batch = {0};
    jobq_kv_read read = {.queue = queue.name,
                         .claim = 1,
                         .claim_ms = LOCK_MS,
                         .force = true, /* take the lock even if it is held */
                         .max_entries = JOBQ__WALK_PAGE_ITEMS,
                         .max_arrivals = JOBQ__WALK_PAGE_ITEMS,
                         .max_bytes = JOBQ__WALK_PAGE_BYTES,
                         .out = &batch};
    int rc;

    while ((rc = jobq__store_kv_read(queue.store, &read)) == 0) {
        const bool was_empty = read.entry_count + read.arrival_count == 0;
        jobq_kv_commit commit = {.queue = queue.name,
                                 .claim = read.claim,
                                 .wake_at_ms = wake_at_ms,
                                 .flags = flags,
                                 .entries = read.entries,
                                 .entry_count = read.entry_count,
                                 .arrivals = read.arrivals,
                                 .arrival_count = read.arrival_count};

        rc = jobq__store_kv_commit(queue.store, &commit);
        if (rc < 0)
            break;
        if (was_empty && commit.result == 0) /* otherwise there may be more, or the lock was lost */
            break;
        read.claim++;
        jobq__batch_reset(&batch);
    }
    jobq__batch_free(&batch);
    return rc;
}

static int empty_journal(jobq__stored_queue queue)
{
    return empty_and_set_status(queue, /* wake_at_ms */ 0, /* flags */ 0);
}

static int append_to_journal(jobq__stored_queue queue, const jobq_journal_entry *entries,
                             size_t count)
{
    jobq_restore restore = {.queue = queue.name};
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i += JOBQ__WALK_PAGE_ITEMS) {
        restore.entries = entries + i;
        restore.entry_count = count - i < JOBQ__WALK_PAGE_ITEMS ? count - i : JOBQ__WALK_PAGE_ITEMS;
        rc = jobq__store_restore(queue.store, &restore);
    }
    return rc;
}

/* Replaces the journal of `target` with that of `source`. */
static int copy_journal(jobq__stored_queue source, jobq__stored_queue target)
{
    jobq_batch memory = {0};
    jobq_kv_read journal = {0};
    int rc = read_journal(source, &memory, &journal);

    rc = rc ? rc : empty_and_set_status(target, journal.wake_at_ms, journal.flags);
    rc = rc ? rc : append_to_journal(target, journal.entries, journal.entry_count);
    rc = rc ? rc : append_to_journal(target, journal.arrivals, journal.arrival_count);
    jobq__batch_free(&memory);
    return rc;
}

/* ---- steps 1 and 4: checking the stores ------------------------------------------------------ */

static int64_t total_jobs(const jobq__contents *contents)
{
    return contents->waiting + contents->dead + contents->cancelled + contents->done;
}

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
    contents->dead += counts.dead - counts.cancelled;
    contents->cancelled += counts.cancelled;
    rc = rc ? rc : jobq__walk_state(queue, JOBQ_DONE, /* brief */ true, count_done_jobs, contents);
    rc = rc ? rc : jobq__walk_kv_records(queue, count_kv_records, contents);
    return rc ? rc : count_journal(queue, &contents->records);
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

/* A compatible migration may have added data that this library would not copy or maintain. */
static int check_schema_is_known(const char *direction, jobq__store *store)
{
    int64_t version = 0;
    const int rc = jobq__store_schema_version(store, &version);

    if (rc < 0 || version <= JOBQ__SCHEMA_VERSION)
        return rc;
    return jobq__error_set(JOBQ_ECONF,
                           "cannot copy %s %s: schema version %lld is newer than this library's "
                           "%d; copy with the release that has migrated it",
                           direction, store->masked_dsn, (long long)version, JOBQ__SCHEMA_VERSION);
}

static bool failed_for_lack_of_schema(jobq__store *store)
{
    return (jobq_error_last()->flags & JOBQ__SCHEMA) || jobq__store_file_is_missing(store);
}

/* Fails if the source is missing, empty or itself an unfinished copy. Counts its jobs. */
static int check_source(jobq__store *source, int64_t *job_count_out)
{
    jobq__contents contents = {0};
    int64_t unfinished_copy_at_ms = 0;
    int rc = jobq__copy_read_marker(source, &unfinished_copy_at_ms);

    if (rc < 0 && failed_for_lack_of_schema(source))
        return refuse("from", source,
                      "there is no store of this version; check the DSN, or run \"jobqueue "
                      "migrate\" on the store of an earlier version");
    if (unfinished_copy_at_ms)
        return refuse("from", source, "it is an unfinished copy");
    rc = rc ? rc : check_schema_is_known("from", source);
    rc = rc ? rc : count_idle_store(source, &contents);
    *job_count_out = total_jobs(&contents);
    if (rc == 0 && *job_count_out + contents.records == 0)
        return refuse("from", source, "it is empty; name the old store, and then the new one");
    return rc;
}

/* A target that is an unfinished copy is emptied first, unless that would lose a job:
 *
 *     10:00   A copy begins, and writes this time to the target's "marker" key.
 *     10:01   It is killed. The marker and some copied jobs remain.
 *     10:02   The application pushes job X to the target.
 *     10:03   A second copy is refused, because X is newer than the marker and not in the
 * source. */
typedef struct {
    jobq__store *source, *target;
    int64_t began_at_ms; /* 0 if the target is not an unfinished copy */
} earlier_copy;

/* Fails if the target has a job like X in the example above. */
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

/* Fails unless the target is empty, or is an unfinished copy whose deletion would lose no job. */
static int check_target(jobq__store *source, jobq__store *target, bool *is_unfinished_out)
{
    earlier_copy earlier = {.source = source, .target = target};
    jobq__contents contents = {0};
    int rc = check_schema_is_known("to", target);

    if (!(jobq__store_driver(target)->features & JOBQ_FEATURE_SHARED)) /* an in-memory store */
        return refuse("to", target, "it would be lost when this process ends");
    rc = rc ? rc : count_idle_store(target, &contents);
    rc = rc ? rc : jobq__copy_read_marker(target, &earlier.began_at_ms);
    if (rc < 0)
        return rc;

    *is_unfinished_out = earlier.began_at_ms != 0;
    if (*is_unfinished_out)
        return jobq__walk_queues(target, check_no_new_jobs_in_queue, &earlier);
    if (total_jobs(&contents) > 0)
        return refuse("to", target, "it already has jobs; use an empty store");
    if (contents.records > 0)
        return refuse("to", target,
                      "it has limits, schedules or flows, as after a worker has started; delete "
                      "its jobqueue tables or keys, or use an empty store");
    return 0;
}

/* Counts both stores, and fails with JOBQ_EBUSY if they differ. Returns the source's counts. */
static int verify_copy(jobq__store *source_store, jobq__store *target_store, jobq__contents *source)
{
    jobq__contents target = {0};
    int rc = count_idle_store(target_store, &target);

    rc = rc ? rc : count_idle_store(source_store, source);
    if (rc < 0 || memcmp(source, &target, sizeof(target)) == 0)
        return rc;
    return jobq__error_set(
        JOBQ_EBUSY,
        "the copy has %lld of %lld waiting jobs, %lld of %lld dead jobs, %lld of %lld cancelled "
        "jobs, %lld of %lld done jobs and %lld of %lld other records; stop every process that "
        "writes to either store, and copy again",
        (long long)target.waiting, (long long)source->waiting, (long long)target.dead,
        (long long)source->dead, (long long)target.cancelled, (long long)source->cancelled,
        (long long)target.done, (long long)source->done, (long long)target.records,
        (long long)source->records);
}

/* ---- step 2: preparing the target ------------------------------------------------------------ */

static int delete_jobs(jobq_batch *page, void *store)
{
    jobq_slice ids[JOBQ__WALK_PAGE_ITEMS];
    int results[JOBQ__WALK_PAGE_ITEMS];
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = JOBQ_STATE_BIT(JOBQ_STATES) - 1, /* all states */
                                 .ids = ids,
                                 .results = results};

    for (const jobq_record *job = page->first; job && update.count < JOBQ__WALK_PAGE_ITEMS;
         job = job->next)
        ids[update.count++] = job->id;
    return jobq__store_update_jobs(store, &update);
}

static int delete_kv_records(jobq__stored_queue queue, jobq_kv_range *page, void *unused)
{
    jobq_kv_commit commit = {
        .queue = queue.name, .writes = page->items, .write_count = page->count};

    (void)unused;
    for (size_t i = 0; i < page->count; i++)
        page->items[i].value = jobq__slice(NULL, 0); /* writing NULL deletes the key */
    return jobq__store_kv_commit(queue.store, &commit);
}

/* Deletes what an interrupted copy has written. The marker stays, because the walk omits it. */
static int empty_queue(jobq__stored_queue queue, void *unused)
{
    int rc =
        jobq__walk_jobs(queue, /* skipped_states */ 0, /* brief */ true, delete_jobs, queue.store);

    (void)unused;
    if (rc < 0 || !can_have_kv_records(queue.name))
        return rc;
    rc = empty_journal(queue);
    return rc ? rc : jobq__walk_kv_records(queue, delete_kv_records, NULL);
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

/* A pause that names no queue applies to all of them. */
static int prepare_target(jobq__store *target, bool is_unfinished_copy)
{
    int rc = pause_or_resume(target, (jobq_control){.action = JOBQ_CONTROL_PAUSE});

    if (rc == 0 && is_unfinished_copy)
        rc = jobq__walk_queues(target, empty_queue, NULL);
    return rc ? rc : jobq__txn_run(target, JOBQ__INDEX_QUEUE, put_marker, NULL);
}

/* ---- step 3: copying a queue ----------------------------------------------------------------- */

static int copy_kv_records(jobq__stored_queue source, jobq_kv_range *page, void *target_store)
{
    jobq_kv_commit commit = {
        .queue = source.name, .writes = page->items, .write_count = page->count};

    return jobq__store_kv_commit(target_store, &commit);
}

static int copy_capacity(jobq__stored_queue source, jobq__stored_queue target)
{
    jobq_capacity_params read = {.queue = source.name, .read = true};
    const int rc = jobq__store_capacity(source.store, &read);
    jobq_capacity_params write = {.queue = target.name, .value = read.capacity};

    if (rc != 0 || read.capacity == 0)
        return rc;
    return jobq__store_capacity(target.store, &write);
}

static int copy_queue(jobq__stored_queue source, void *context)
{
    jobq__job_copier *copier = context;
    const jobq__stored_queue target = {copier->target, source.name};
    int rc = jobq__job_copier_copy_queue(copier, source);

    if (rc != 0 || !can_have_kv_records(source.name))
        return rc;
    rc = jobq__walk_kv_records(source, copy_kv_records, target.store);
    rc = rc ? rc : copy_journal(source, target);
    return rc ? rc : copy_capacity(source, target);
}

/* ---- step 5: finishing ----------------------------------------------------------------------- */

/* Whether an earlier copy has set this pause. It says nothing about the jobs in a new target. */
static bool is_pause_of_source(const jobq_pause *pause)
{
    const char *note = jobq__attribution_decode(pause->attribution).note;

    return !pause->queue.p && note && strcmp(note, source_note) == 0;
}

static int copy_pauses(jobq__store *source, jobq__store *target, bool *has_global_pause)
{
    jobq_batch memory = {0};
    jobq_control read = {.action = JOBQ_CONTROL_READ, .out = &memory};
    int rc = jobq__store_control(source, &read);

    for (const jobq_pause *pause = read.pauses; pause && rc == 0; pause = pause->next) {
        const jobq_control request = {.action = JOBQ_CONTROL_PAUSE,
                                      .queue = pause->queue,
                                      .ttl_ms = pause->until_ms ? pause->until_ms - read.now_ms : 0,
                                      .attribution = pause->attribution};

        if (is_pause_of_source(pause))
            continue;
        *has_global_pause |= !pause->queue.p;
        rc = pause_or_resume(target, request);
    }
    jobq__batch_free(&memory);
    return rc;
}

/* Turns the copied deferred pushes into jobs. A target such as Redis does not expect them, and
 * would let newer jobs overtake them. */
static void apply_deferred_pushes(jobq__store *target, const jobq_batch *queues)
{
    for (const jobq_record *record = queues->first; record; record = record->next)
        jobq__coordinator_catch_up(target, record->queue, CATCH_UP_TIMEOUT_MS);
}

/* The target stays paused if the source is paused as a whole. The marker must be gone
 * before any job can run, or else a repeated copy would bring that job back. */
static int finish_target(jobq__store *source, jobq__store *target)
{
    jobq_batch deferred_queues = {0};
    bool has_global_pause = false;
    int rc = copy_pauses(source, target, &has_global_pause);

    rc = rc ? rc : jobq__store_deferred_queues(source, &deferred_queues);
    rc = rc ? rc : jobq__txn_run(target, JOBQ__INDEX_QUEUE, delete_marker, NULL);
    if (rc == 0)
        apply_deferred_pushes(target, &deferred_queues);
    jobq__batch_free(&deferred_queues);
    if (rc || has_global_pause)
        return rc;
    return pause_or_resume(target, (jobq_control){.action = JOBQ_CONTROL_RESUME});
}

/* ---- entry points ---------------------------------------------------------------------------- */

int jobq__copy(jobq__store *source, jobq__store *target, jobq__copy_progress *progress,
               void *user_data, jobq__contents *contents_out)
{
    jobq__job_copier copier = {
        .source = source, .target = target, .progress = progress, .user_data = user_data};
    bool is_unfinished_copy = false;
    int rc;

    source->config.migrate = false; /* never create or upgrade the schema of the source */
    rc = check_source(source, &copier.total);
    rc = rc ? rc : check_target(source, target, &is_unfinished_copy);
    rc = rc ? rc : prepare_target(target, is_unfinished_copy);
    rc = rc ? rc : jobq__job_copier_start(&copier);
    rc = rc ? rc : jobq__walk_queues(source, copy_queue, &copier);
    rc = rc ? rc : verify_copy(source, target, contents_out);
    rc = rc ? rc : finish_target(source, target);
    jobq__job_copier_free(&copier);
    return rc;
}

int jobq__copy_pause_source(jobq_queue *source)
{
    jobq_batch memory = {0};
    jobq_control read = {.action = JOBQ_CONTROL_READ, .out = &memory};
    const int rc = jobq__store_control(source->store, &read);
    bool is_paused = false; /* an operator's pause keeps its note */

    for (const jobq_pause *pause = read.pauses; pause && rc == 0; pause = pause->next)
        is_paused |= !pause->queue.p && pause->until_ms == 0;
    jobq__batch_free(&memory);
    if (rc < 0 || is_paused)
        return rc;
    return jobq__pause_store(source, /* all queues */ jobq__slice(NULL, 0), /* ttl_ms */ 0,
                             (jobq_attribution){.note = source_note});
}
