/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue copy". The steps are:
 *
 * 1. Check that neither store has workers, and that the target is empty.
 * 2. Pause the target, and write the "marker", a key which says that it is an unfinished copy.
 * 3. For each queue, copy the jobs, the key-value records and the journal.
 * 4. Count both stores again, to detect concurrent changes.
 * 5. Copy the pauses, delete the marker, and resume the target.
 *
 * If a copy is interrupted, the marker remains. The next copy then empties the target and starts
 * again, because the source may have been used since.
 */
#include "api/admin/copy.h"

#include "api/admin/copy_check.h"
#include "api/admin/copy_jobs.h"
#include "api/admin/copy_journal.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/txn.h"

enum { CATCH_UP_TIMEOUT_MS = 60000 }; /* for each queue in apply_deferred_pushes */

static const char marker_key = JOBQ__KEY_COPY;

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
    rc = jobq__empty_journal(queue);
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
    rc = rc ? rc : jobq__copy_journal(source, target);
    return rc ? rc : copy_capacity(source, target);
}

/* ---- step 5: finishing ----------------------------------------------------------------------- */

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

/* ---- entry point ----------------------------------------------------------------------------- */

int jobq__copy(jobq__store *source, jobq__store *target, jobq__copy_progress *progress,
               void *user_data, jobq__contents *contents_out)
{
    jobq__job_copier copier = {
        .source = source, .target = target, .progress = progress, .user_data = user_data};
    bool is_unfinished_copy = false;
    int rc;

    source->config.migrate = false; /* never create or upgrade the schema of the source */
    rc = jobq__copy_check_source(source, &copier.total);
    rc = rc ? rc : jobq__copy_check_target(source, target, &is_unfinished_copy);
    rc = rc ? rc : prepare_target(target, is_unfinished_copy);
    rc = rc ? rc : jobq__job_copier_start(&copier);
    rc = rc ? rc : jobq__walk_queues(source, copy_queue, &copier);
    rc = rc ? rc : jobq__copy_verify(source, target, contents_out);
    rc = rc ? rc : finish_target(source, target);
    jobq__job_copier_free(&copier);
    return rc;
}
