/* SPDX-License-Identifier: MIT
 *
 * Copies a store (see copy.h). The source is read with the ordinary operations, and the target's
 * driver stores what they return (jobq_restore). Headers, attachments, keys and journal entries
 * mean the same in every store, so nothing here interprets them.
 *
 * An unfinished copy has a marker: a key of the index, whose value is the time at which it began.
 * Such a copy is deleted rather than continued, because the source may have been used since.
 */
#include "api/admin/copy.h"

#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/admin/sorted_jobs.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/txn.h"
#include "util/error.h"

enum { PAGE_ITEMS = 250, PAGE_BYTES = 4 << 20, CLAIM_MS = 60000 };

static const char marker_key = JOBQ__KEY_COPY;

/* The jobs of a queue are copied in three passes. */
typedef enum {
    /* Grouped and dead jobs. The target takes the order in which it receives jobs for their push
     * order, which decides again whenever they are blocked or retried. No listing has
     * that order. */
    PASS_SORTED,
    PASS_LISTED,    /* the other jobs, in the order of their listings */
    PASS_SUCCESSORS /* these come last, because the owners of their unique keys must exist */
} copy_pass;

typedef struct {
    jobq__store *source, *target;
    jobq__copy_progress *progress;
    void *user_data;
    int64_t copied, total;
    int64_t marked_at_ms;  /* the value of the target's marker; 0 = none */
    int64_t started_at_ms; /* on the source's clock */
    jobq_batch abandoned;  /* the jobs that the source's expired workers have reserved */

    /* The store and queue that are being read, and the current page. */
    jobq__store *store;
    jobq_slice queue;
    jobq_batch page;
    copy_pass pass;
    jobq__sorted_jobs sorted;
    bool has_successors;
    jobq__contents contents;
} copier;

typedef int visitor(copier *c);

/* ---- reading a store ------------------------------------------------------------------------- */

static int visit_queues(copier *c, jobq__store *store, visitor *visit)
{
    jobq_batch queues = {0};
    int rc = jobq__store_all_queues(store, &queues);

    c->store = store;
    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next) {
        c->queue = record->queue;
        rc = visit(c);
    }
    jobq__batch_free(&queues);
    return rc;
}

/* Reads each page of the jobs in a state into c->page. */
static int visit_state(copier *c, uint8_t state, bool keys_only, visitor *visit)
{
    jobq_list_params list = {.queue = c->queue,
                             .state = state,
                             .limit = PAGE_ITEMS,
                             .keys_only = keys_only,
                             .out = &c->page};
    int rc;

    do {
        jobq_batch previous = c->page; /* holds the cursor */

        c->page = (jobq_batch){0};
        rc = jobq__store_list(c->store, &list);
        jobq__batch_free(&previous);
        rc = rc ? rc : visit(c);
        list.after = list.next;
    } while (rc == 0 && list.after.p);
    return rc;
}

/* A delayed job is listed as ready once it is due. In this order it may be visited twice, but it is
 * never missed. */
static int visit_jobs(copier *c, unsigned skipped_states, bool keys_only, visitor *visit)
{
    static const uint8_t states[] = {JOBQ_DELAYED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_DEAD, JOBQ_DONE};
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(states) && rc == 0; i++)
        if (!(skipped_states & JOBQ_STATE_BIT(states[i])))
            rc = visit_state(c, states[i], keys_only, visit);
    return rc;
}

static bool has_records(jobq_slice queue)
{
    return !jobq__queue_is_internal(queue) || jobq__slice_equal(queue, JOBQ__INDEX_QUEUE);
}

typedef enum { COUNT_KEYS, COPY_KEYS, DELETE_KEYS } key_action;

/* Applies the action to all keys but the marker, which sorts before them. */
static int visit_keys(copier *c, key_action action)
{
    char from[JOBQ_KV_MAX_KEY + 1] = {JOBQ__KEY_COPY + 1};
    jobq_kv_range range = {.from = {from, 1}, .to = {"\xff", 1}, .limit = JOBQ_KV_MAX_ITEMS};
    jobq_kv_read read = {.queue = c->queue,
                         .ranges = &range,
                         .range_count = 1,
                         .max_bytes = PAGE_BYTES,
                         .out = &c->page};
    int rc;

    while ((rc = jobq__store_kv_read(c->store, &read)) == 0 && range.count > 0) {
        jobq_kv_commit commit = {
            .queue = c->queue, .writes = range.items, .write_count = range.count};
        const jobq_slice last = range.items[range.count - 1].key;

        range.from.n = (size_t)jobq__min((int64_t)last.n, JOBQ_KV_MAX_KEY);
        memcpy(from, last.p, range.from.n);
        from[range.from.n++] = '\0';
        for (size_t i = 0; i < range.count && action == DELETE_KEYS; i++)
            range.items[i].value = jobq__slice(NULL, 0);
        if (action == COUNT_KEYS)
            c->contents.records += (int64_t)range.count;
        else if ((rc = jobq__store_kv_commit(c->target, &commit)) < 0)
            break;
        jobq__batch_reset(&c->page);
    }
    return rc;
}

/* A journal has no cursor, because its usual reader deletes what it has read. This function asks
 * for ever more entries until it has them all. */
static int read_journal(copier *c, jobq_kv_read *read)
{
    for (size_t limit = JOBQ_KV_MAX_ITEMS;; limit *= 8) {
        int rc;

        *read = (jobq_kv_read){.queue = c->queue,
                               .max_entries = limit,
                               .max_arrivals = limit,
                               .max_bytes = SIZE_MAX,
                               .out = &c->page};
        jobq__batch_reset(&c->page);
        rc = jobq__store_kv_read(c->store, read);
        if (rc < 0 || (read->entry_count < limit && read->arrival_count < limit))
            return rc;
    }
}

/* ---- counting -------------------------------------------------------------------------------- */

static int count_done_jobs(copier *c)
{
    c->contents.done += (int64_t)c->page.count;
    return 0;
}

static int count_queue(copier *c)
{
    jobq_counts counts = {0};
    jobq_kv_read journal = {0};
    int rc = jobq__store_counts(c->store, c->queue, &counts);
    const int64_t waiting = counts.ready + counts.delayed + counts.blocked + counts.reserved;

    /* Users do not see failure-hook jobs as jobs, and the index alone is no content. */
    if (jobq__queue_is_internal(c->queue)) {
        c->contents.records += waiting + counts.dead;
        return rc;
    }
    c->contents.waiting += waiting;
    c->contents.dead += counts.dead;
    rc = rc ? rc : visit_state(c, JOBQ_DONE, /* keys_only */ true, count_done_jobs);
    rc = rc ? rc : visit_keys(c, COUNT_KEYS);
    rc = rc ? rc : read_journal(c, &journal);
    c->contents.records += (int64_t)journal.entry_count;
    return rc;
}

/* Fails if the store has a live worker. */
static int count_store(copier *c, jobq__store *store, jobq__contents *contents_out)
{
    int rc;

    jobq__batch_reset(&c->page);
    rc = jobq__store_workers(store, &c->page);
    if (rc == 0 && c->page.first_worker)
        rc = jobq__error_set(JOBQ_EBUSY,
                             "cannot copy while %s has live workers; stop those that "
                             "\"jobqueue workers\" lists, or wait for the lease of a killed one "
                             "to expire",
                             store->masked_dsn);
    c->contents = (jobq__contents){0};
    rc = rc ? rc : visit_queues(c, store, count_queue);
    *contents_out = c->contents;
    return rc;
}

static int compare_stores(copier *c, jobq__contents *source)
{
    jobq__contents target = {0};
    int rc = count_store(c, c->target, &target);

    rc = rc ? rc : count_store(c, c->source, source);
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

/* Returns 1, 0 or an error code. */
static int has_job(jobq__store *store, const jobq_record *job)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(store, job->queue, job->id, &found);

    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc < 0 ? rc : 1;
}

static int check_page_is_copy(copier *c)
{
    for (const jobq_record *job = c->page.first; job; job = job->next) {
        const int rc = job->enqueued_at_ms < c->marked_at_ms ? 1 : has_job(c->source, job);

        if (rc < 0)
            return rc;
        if (rc == 0)
            return jobq__error_set(JOBQ_EINVAL,
                                   "cannot copy to %s: job %.*s was pushed to it after an earlier "
                                   "copy began; move that job to the source with \"show --raw "
                                   "--json\", \"push --raw\" and \"forget --state=waiting\"",
                                   c->target->masked_dsn, (int)job->id.n, (const char *)job->id.p);
    }
    return 0;
}

static int check_queue_is_copy(copier *c)
{
    return visit_jobs(c, /* skipped_states */ 0, /* keys_only */ true, check_page_is_copy);
}

static int check_source(copier *c)
{
    jobq__contents contents = {0};
    int64_t marked_at_ms = 0;
    int rc = jobq__copy_read_marker(c->source, &marked_at_ms);

    if (rc < 0 &&
        (jobq_error_last()->flags & JOBQ__SCHEMA || jobq__store_file_is_missing(c->source)))
        return refuse("from", c->source,
                      "there is no store of this version; check the DSN with \"jobqueue doctor\"");
    if (marked_at_ms)
        return refuse("from", c->source, "it is an unfinished copy");
    rc = rc ? rc : count_store(c, c->source, &contents);
    c->total = contents.waiting + contents.dead + contents.done;
    if (rc == 0 && c->total + contents.records == 0)
        return refuse("from", c->source, "it is empty; name the old store, and then the new one");
    return rc;
}

static int check_target(copier *c)
{
    jobq__contents contents = {0};
    int rc = count_store(c, c->target, &contents);

    if (!(jobq__store_driver(c->target)->features & JOBQ_FEATURE_SHARED))
        return refuse("to", c->target, "it would be lost when this process ends");
    rc = rc ? rc : jobq__copy_read_marker(c->target, &c->marked_at_ms);
    if (rc < 0 || c->marked_at_ms)
        return rc ? rc : visit_queues(c, c->target, check_queue_is_copy);
    if (contents.waiting + contents.dead + contents.done > 0)
        return refuse("to", c->target, "it already has jobs; use an empty store");
    if (contents.records > 0)
        return refuse("to", c->target,
                      "it has limits, schedules or flows, as after a worker has started; delete "
                      "its jobqueue tables or keys, or use an empty store");
    return 0;
}

static int delete_page(copier *c)
{
    jobq_slice ids[PAGE_ITEMS];
    int results[PAGE_ITEMS];
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = JOBQ_STATE_BIT(JOBQ_STATES) - 1,
                                 .ids = ids,
                                 .results = results};

    for (const jobq_record *job = c->page.first; job && update.count < PAGE_ITEMS; job = job->next)
        ids[update.count++] = job->id;
    return jobq__store_update_jobs(c->target, &update);
}

/* Deletes the journal of the target's queue, and sets the coordinator's status. */
static int reset_coordinator(copier *c, int64_t wake_at_ms, uint8_t flags)
{
    jobq_batch batch = {0};
    jobq_kv_read read = {.queue = c->queue,
                         .claim = 1,
                         .claim_ms = CLAIM_MS,
                         .force = true,
                         .max_entries = PAGE_ITEMS,
                         .max_arrivals = PAGE_ITEMS,
                         .max_bytes = PAGE_BYTES,
                         .out = &batch};
    int rc;

    while ((rc = jobq__store_kv_read(c->target, &read)) == 0) {
        jobq_kv_commit commit = {.queue = c->queue,
                                 .claim = read.claim++,
                                 .wake_at_ms = wake_at_ms,
                                 .flags = flags,
                                 .entries = read.entries,
                                 .entry_count = read.entry_count,
                                 .arrivals = read.arrivals,
                                 .arrival_count = read.arrival_count};

        rc = jobq__store_kv_commit(c->target, &commit);
        if (rc < 0 || (commit.result == 0 && read.entry_count + read.arrival_count == 0))
            break;
        jobq__batch_reset(&batch);
    }
    jobq__batch_free(&batch);
    return rc;
}

static int delete_queue(copier *c)
{
    int rc = visit_jobs(c, /* skipped_states */ 0, /* keys_only */ true, delete_page);

    if (rc < 0 || !has_records(c->queue))
        return rc;
    rc = reset_coordinator(c, /* wake_at_ms */ 0, /* flags */ 0);
    return rc ? rc : visit_keys(c, DELETE_KEYS);
}

static int control_target(copier *c, jobq_control control)
{
    control.out = &c->page;
    return jobq__store_control(c->target, &control);
}

/* ---- copying --------------------------------------------------------------------------------- */

static int list_abandoned_jobs(copier *c)
{
    int rc;

    jobq__batch_reset(&c->page);
    rc = jobq__store_leases(c->source, &c->page);
    for (const jobq_worker_record *w = c->page.first_worker; w && rc == 0; w = w->next)
        rc = jobq__store_list_reserved(c->source, w->id, &c->abandoned);
    return rc;
}

/* A job is also listed as ready if maintenance has yet to rescue it or to end its delay. */
static void adjust_ready_job(const copier *c, jobq_record *job)
{
    /* Drivers do not tell whether it had started. Assuming so upholds max_crashes. */
    for (const jobq_record *other = c->abandoned.first; other && job->fence; other = other->next)
        if (jobq__slice_equal(job->id, other->id)) {
            job->was_rescued = true;
            job->counters.crashes++;
            job->counters.stalls = 0;
        }
    if (job->group.p && !(job->admission & JOBQ_ADMISSION_ADMITTED))
        job->state = JOBQ_DELAYED;
}

static copy_pass choose_pass(const jobq_record *job)
{
    if (job->unique_role == JOBQ_UNIQUE_SUCCESSOR)
        return PASS_SUCCESSORS;
    return job->state == JOBQ_DEAD || (job->group.p && job->state != JOBQ_DONE) ? PASS_SORTED
                                                                                : PASS_LISTED;
}

/* Returns 1 if another listing of the queue copies the job, 0 if not, or an error code. */
static int is_copied_elsewhere(copier *c, const jobq_record *job)
{
    c->has_successors |= choose_pass(job) == PASS_SUCCESSORS;
    if (choose_pass(job) != c->pass)
        return 1;
    if (job->state == JOBQ_READY && job->available_at_ms > c->started_at_ms)
        return has_job(c->target, job);
    return 0;
}

static int copy_page(copier *c)
{
    jobq_record *jobs = jobq_batch_alloc(&c->page, (c->page.count + 1) * sizeof(*jobs));
    jobq_restore restore = {.queue = c->queue, .jobs = jobs};
    size_t bytes = 0;
    int rc = jobs ? 0 : jobq__error_nomem();

    for (jobq_record *job = c->page.first; job && rc >= 0; job = job->next) {
        jobq_attachments read = {.queue = c->queue, .id = job->id, .read = true, .out = &c->page};

        rc = is_copied_elsewhere(c, job);
        if (rc == 0 && job->has_attachments)
            rc = jobq__store_attachments(c->source, &read);
        if (job->state == JOBQ_READY)
            adjust_ready_job(c, job);
        job->attachments = read.items;
        job->attachment_count = read.item_count;
        bytes += job->body.n + job->stored_result.n;
        for (size_t i = 0; i < read.item_count; i++)
            bytes += read.items[i].value.n;
        if (rc == 0)
            jobs[restore.job_count++] = *job;
        if (rc >= 0 && restore.job_count > 0 && (bytes >= PAGE_BYTES || !job->next)) {
            rc = jobq__store_restore(c->target, &restore);
            c->copied += jobq__queue_is_internal(c->queue) ? 0 : (int64_t)restore.job_count;
            c->progress(c->user_data, c->copied, c->total);
            restore.job_count = bytes = 0;
        }
    }
    return rc < 0 ? rc : 0;
}

static int copy_entries(copier *c, const jobq_journal_entry *entries, size_t count)
{
    jobq_restore restore = {.queue = c->queue};
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i += PAGE_ITEMS) {
        restore.entries = entries + i;
        restore.entry_count = count - i < PAGE_ITEMS ? count - i : PAGE_ITEMS;
        rc = jobq__store_restore(c->target, &restore);
    }
    return rc;
}

static int copy_records(copier *c)
{
    jobq_capacity_params capacity = {.queue = c->queue, .read = true};
    jobq_kv_read journal = {0};
    int rc = visit_keys(c, COPY_KEYS);

    rc = rc ? rc : read_journal(c, &journal);
    rc = rc ? rc : reset_coordinator(c, journal.wake_at_ms, journal.flags);
    rc = rc ? rc : copy_entries(c, journal.entries, journal.entry_count);
    rc = rc ? rc : copy_entries(c, journal.arrivals, journal.arrival_count);
    rc = rc ? rc : jobq__store_capacity(c->source, &capacity);
    capacity = (jobq_capacity_params){.queue = c->queue, .value = capacity.capacity};
    return rc || capacity.value == 0 ? rc : jobq__store_capacity(c->target, &capacity);
}

static bool needs_sorting(const jobq_record *job)
{
    return choose_pass(job) == PASS_SORTED;
}

static int collect_page(copier *c)
{
    return jobq__sorted_jobs_add(&c->sorted, &c->page, needs_sorting);
}

static int copy_sorted_jobs(copier *c)
{
    int rc;

    c->sorted = (jobq__sorted_jobs){.store = c->source, .queue = c->queue};
    rc = visit_jobs(c, JOBQ_STATE_BIT(JOBQ_DONE), /* keys_only */ false, collect_page);
    do {
        rc = rc ? rc : jobq__sorted_jobs_next(&c->sorted, PAGE_ITEMS, &c->page);
        rc = rc ? rc : copy_page(c);
    } while (rc == 0 && c->page.count > 0);
    jobq__sorted_jobs_free(&c->sorted);
    return rc;
}

static int copy_queue(copier *c)
{
    const unsigned sorted_states = JOBQ_STATE_BIT(JOBQ_BLOCKED) | JOBQ_STATE_BIT(JOBQ_DEAD);
    int rc;

    c->has_successors = false;
    c->pass = PASS_SORTED;
    rc = copy_sorted_jobs(c);
    c->pass = PASS_LISTED;
    rc = rc ? rc : visit_jobs(c, sorted_states, /* keys_only */ false, copy_page);
    c->pass = PASS_SUCCESSORS;
    if (rc == 0 && c->has_successors)
        rc = visit_state(c, JOBQ_DELAYED, /* keys_only */ false, copy_page);
    return rc || !has_records(c->queue) ? rc : copy_records(c);
}

/* The marker is deleted before the pause, so that no job of a copy can run and be copied again. */
static int finish_target(copier *c)
{
    jobq_control source = {.action = JOBQ_CONTROL_READ, .out = &c->page};
    bool is_paused = false;
    int rc = jobq__store_control(c->source, &source);

    for (const jobq_pause *pause = source.pauses; pause && rc == 0; pause = pause->next) {
        is_paused |= !pause->queue.p;
        rc = control_target(
            c, (jobq_control){.action = JOBQ_CONTROL_PAUSE,
                              .queue = pause->queue,
                              .ttl_ms = pause->until_ms ? pause->until_ms - source.now_ms : 0,
                              .attribution = pause->attribution});
    }
    jobq__batch_reset(&c->page);
    rc = rc ? rc : jobq__store_deferred_queues(c->source, &c->page);
    rc = rc ? rc : jobq__txn_run(c->target, JOBQ__INDEX_QUEUE, delete_marker, NULL);
    /* Redis does not look for deferred pushes, so new ones could overtake. */
    for (const jobq_record *record = c->page.first; record && rc == 0; record = record->next)
        jobq__coordinator_catch_up(c->target, record->queue, CLAIM_MS);
    return rc || is_paused ? rc : control_target(c, (jobq_control){.action = JOBQ_CONTROL_RESUME});
}

int jobq__copy(jobq__store *source, jobq__store *target, jobq__copy_progress *progress,
               void *user_data, jobq__contents *contents_out)
{
    copier c = {.source = source, .target = target, .progress = progress, .user_data = user_data};
    int rc;

    source->config.migrate = false;
    rc = check_source(&c);
    rc = rc ? rc : check_target(&c);
    rc = rc ? rc : control_target(&c, (jobq_control){.action = JOBQ_CONTROL_PAUSE});
    if (rc == 0 && c.marked_at_ms)
        rc = visit_queues(&c, target, delete_queue);
    rc = rc ? rc : jobq__txn_run(target, JOBQ__INDEX_QUEUE, put_marker, NULL);
    rc = rc ? rc : jobq__store_now(source, &c.started_at_ms);
    rc = rc ? rc : list_abandoned_jobs(&c);
    rc = rc ? rc : visit_queues(&c, source, copy_queue);
    rc = rc ? rc : compare_stores(&c, contents_out);
    rc = rc ? rc : finish_target(&c);
    jobq__batch_free(&c.abandoned);
    jobq__batch_free(&c.page);
    return rc;
}
