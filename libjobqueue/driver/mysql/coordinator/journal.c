/* SPDX-License-Identifier: MIT
 *
 * Reports changes to jobs in their queue's journal, and reads that for the coordinator.
 */
#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/coordinator/journal.sql.inc"

typedef struct {
    jobq_slice queue;
    jobq_journal_entry entry;
    size_t number;         /* the order in which the entries were added */
    jobq_slice blocked_id; /* the job, if the entry reports one that has just become blocked */
} pending_entry;

/* SQL_JOURNAL_GET has the columns of jobq__sql_read_entry, and then the size of the data. */
enum { ENTRY_KIND = 1, ENTRY_DATA_SIZE = 12 };

/* ---- the order of blocked jobs --------------------------------------------------------------- */

/* The blocked jobs of a group run in the order of available_at. If job A is blocked at 10:05, and
 * the server's clock is then set back to 10:00, a new job B would overtake A. B therefore gets its
 * group's latest time, here 10:05, before its transaction commits. */

/* Takes up to MYSQL_MAX_BATCH jobs that have just become blocked. */
static int move_behind_groups(mysql_store *store, const jobq_slice *ids, size_t id_count)
{
    enum { SEQ, LATEST };
    int64_t seqs[MYSQL_MAX_BATCH], times[MYSQL_MAX_BATCH];
    size_t count = 0;
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, SQL_OVERTAKING_JOBS_GET, ARGS(bytes_list_arg(ids, id_count)),
                                &rows);

    for (; rc == 0 && count < id_count && rows->next(rows); count++) {
        seqs[count] = rows->integer(rows, SEQ);
        times[count] = rows->integer(rows, LATEST);
    }

    /* Consecutive jobs that get the same time share one statement. */
    for (size_t first = 0, end = 0; first < count && rc == 0; first = end) {
        while (end < count && times[end] == times[first])
            end++;
        rc = jobq__mysql_run(store, SQL_AVAILABLE_AT_SET,
                             ARGS(int_list_arg(seqs + first, end - first), int_arg(times[first])));
    }
    return rc;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* A transaction collects its journal entries in store->journal and inserts them just before it
 * commits. That takes one statement for any number of jobs. The entries get their primary key while
 * the jobs are still locked, so the entries of one job are always in order.
 *
 * The arrivals of a group are merged first. */

static size_t count_pending(const mysql_store *store)
{
    return store->journal.n / sizeof(pending_entry);
}

static void add_pending(mysql_store *store, pending_entry pending)
{
    pending.number = count_pending(store);
    jobq__buf_add(&store->journal, &pending, sizeof(pending));
    /* The coordinator now has work, so forget that the last fetch found the queues empty. */
    store->found_empty.at_us = 0;
}

void jobq__mysql_journal_add(mysql_store *store, jobq_slice queue, jobq_journal_entry entry)
{
    add_pending(store, (pending_entry){.queue = queue, .entry = entry});
}

void jobq__mysql_journal_arrival(mysql_store *store, jobq_slice queue, jobq_slice group,
                                 jobq_slice id)
{
    const pending_entry pending = {
        .queue = queue,
        .entry = {.kind = JOBQ_JOURNAL_ARRIVAL, .group = group, .count = 1},
        .blocked_id = id};

    add_pending(store, pending);
}

bool jobq__mysql_journal_is_pending(const mysql_store *store, jobq_slice queue)
{
    const pending_entry *pending = (const void *)store->journal.p;

    for (size_t i = 0; i < count_pending(store); i++)
        if (jobq__slice_equal(pending[i].queue, queue))
            return true;
    return false;
}

static int keep_group_order(mysql_store *store, const pending_entry *pending, size_t total)
{
    jobq_slice ids[MYSQL_MAX_BATCH];
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; i < total && rc == 0; i++) {
        if (pending[i].blocked_id.p)
            ids[count++] = pending[i].blocked_id;
        if (count == MYSQL_MAX_BATCH || (count > 0 && i + 1 == total)) {
            rc = move_behind_groups(store, ids, count);
            count = 0;
        }
    }
    return rc;
}

enum { ENTRY_ARG_COUNT = 13 };

static bool is_arrival(const jobq_journal_entry *entry)
{
    return entry->kind == JOBQ_JOURNAL_ARRIVAL;
}

/* Sorts arrivals last, by queue and group. Only arrivals of the same group compare as equal. Other
 * entries keep their order. */
static int compare_pending(const void *a, const void *b)
{
    const pending_entry *left = a, *right = b;
    int order = is_arrival(&left->entry) - is_arrival(&right->entry);

    if (order != 0)
        return order;
    if (!is_arrival(&left->entry))
        return (left->number > right->number) - (left->number < right->number);
    order = jobq__slice_compare(left->queue, right->queue);
    return order ? order : jobq__slice_compare(left->entry.group, right->entry.group);
}

/* Combines the arrivals of each group into one entry. Returns the new number of entries. */
static size_t merge_arrivals(pending_entry *pending, size_t count)
{
    size_t last = 0;

    qsort(pending, count, sizeof(*pending), compare_pending);
    for (size_t i = 1; i < count; i++) {
        if (compare_pending(&pending[last], &pending[i]) == 0)
            pending[last].entry.count += pending[i].entry.count;
        else
            pending[++last] = pending[i];
    }
    return last + 1;
}

/* Fills in one row of SQL_JOURNAL_ADD. An arrival stores its group in a separate, indexed column,
 * which is empty for all other entries. */
static void set_entry_args(const pending_entry *pending, mysql_arg *args)
{
    const jobq_journal_entry *entry = &pending->entry;
    const jobq_slice arrival_group = is_arrival(entry) ? entry->group : jobq__slice("", 0);
    const jobq_slice other_group = is_arrival(entry) ? jobq__slice(NULL, 0) : entry->group;

    memcpy(args,
           ARGS(bytes_arg(pending->queue), int_arg(entry->kind), bytes_arg(arrival_group),
                bytes_arg(other_group), int_arg(entry->old_admission),
                int_arg(entry->new_admission), int_arg(entry->event), int_arg(entry->reason),
                int_arg(entry->count), int_arg(entry->mark), bytes_arg(entry->id),
                bytes_arg(entry->header), bytes_arg(entry->data)),
           ENTRY_ARG_COUNT * sizeof(*args));
}

int jobq__mysql_flush_journal(mysql_store *store)
{
    pending_entry *pending = (void *)store->journal.p;
    size_t count = count_pending(store);
    mysql_arg *args;
    int rc;

    if (store->journal.failed)
        return jobq__error_nomem();
    if (count == 0)
        return 0;
    rc = keep_group_order(store, pending, count);
    if (rc < 0)
        return rc;
    count = merge_arrivals(pending, count);
    args = jobq_batch_alloc(&store->scratch, count * ENTRY_ARG_COUNT * sizeof(*args));
    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        set_entry_args(&pending[i], args + i * ENTRY_ARG_COUNT);
    jobq__buf_reset(&store->journal);
    return jobq__mysql_insert_rows(store, SQL_JOURNAL_ADD, args, ENTRY_ARG_COUNT, count);
}

/* ---- the entries for a change to a job ------------------------------------------------------- */

/* A job that has no group and is not journaled adds no entries. For a job with a group:
 *
 *     the job               entry                    the coordinator learns
 *     becomes due           ARRIVAL                  one more job of the group is blocked
 *     is admitted           none
 *     fails, to be retried  CHANGE, ADMITTED to 0    another job of the group may run
 *     is due for its retry  ARRIVAL                  it must be admitted again */

int jobq__mysql_read_journal_job(mysql_store *store, const jobq__sql_rows *row, int first,
                                 mysql_journal_job *out)
{
    enum { QUEUE, ID, GROUP, ADMISSION, JOURNALED, HEADER };

    *out = (mysql_journal_job){.admission = (uint8_t)row->integer(row, first + ADMISSION),
                               .journaled = row->integer(row, first + JOURNALED)};
    if (!row->copy(row, first + QUEUE, &store->scratch, &out->queue) ||
        !row->copy(row, first + ID, &store->scratch, &out->id) ||
        !row->copy(row, first + GROUP, &store->scratch, &out->group) ||
        !row->copy(row, first + HEADER, &store->scratch, &out->header))
        return jobq__error_nomem();
    return 0;
}

void jobq__mysql_journal_change(mysql_store *store, mysql_journal_job *job,
                                jobq_journal_entry change)
{
    const bool reports_event = job->journaled && change.event != JOBQ_JOB_EVENT_NONE;
    jobq_journal_entry entry = {0};

    if (!reports_event && change.new_admission == job->admission)
        return;
    if (reports_event) {
        entry = change; /* the event with its details, such as the job's result */
        entry.id = job->id;
        entry.header = job->header;
    }
    entry.kind = JOBQ_JOURNAL_CHANGE;
    entry.group = job->group;
    entry.old_admission = job->admission;
    entry.new_admission = change.new_admission;
    jobq__mysql_journal_add(store, job->queue, entry);
    job->admission = change.new_admission;
}

void jobq__mysql_journal_end_admission(mysql_store *store, mysql_journal_job *job)
{
    jobq__mysql_journal_change(store, job, (jobq_journal_entry){.new_admission = 0});
}

void jobq__mysql_journal_available(mysql_store *store, mysql_journal_job *job)
{
    if (!job->group.p)
        return;
    jobq__mysql_journal_end_admission(store, job);
    jobq__mysql_journal_arrival(store, job->queue, job->group, job->id);
}

static void journal_dead_deleted(mysql_store *store, mysql_journal_job *job)
{
    jobq__mysql_journal_change(store, job,
                               (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DEAD_DELETED});
}

static int journal_selected(mysql_store *store, const char *sql, mysql_arg list,
                            void (*report)(mysql_store *, mysql_journal_job *))
{
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, sql, ARGS(list), &rows);

    while (rc == 0 && rows->next(rows)) {
        mysql_journal_job job;

        rc = jobq__mysql_read_journal_job(store, rows, 0, &job);
        if (rc == 0)
            report(store, &job);
    }
    return rc;
}

int jobq__mysql_journal_if_blocked(mysql_store *store, const jobq_slice *ids, size_t count)
{
    return journal_selected(store, SQL_BLOCKED_JOBS_GET, bytes_list_arg(ids, count),
                            jobq__mysql_journal_available);
}

int jobq__mysql_journal_promotions(mysql_store *store, const int64_t *seqs, size_t count)
{
    return journal_selected(store, SQL_JOURNAL_JOBS_LOCK, int_list_arg(seqs, count),
                            jobq__mysql_journal_available);
}

int jobq__mysql_journal_expiries(mysql_store *store, const int64_t *seqs, size_t count)
{
    return journal_selected(store, SQL_EXPIRED_DEAD_LOCK, int_list_arg(seqs, count),
                            journal_dead_deleted);
}

/* ---- reading and deleting -------------------------------------------------------------------- */

/* An entry's position[0] is its primary key, `seq`. */

int jobq__mysql_fail_and_retry_read(mysql_store *store)
{
    store->should_retry = true;
    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, "mysql", 0,
                                  "mysql: the coordinator's data kept changing while it was read");
}

static int read_large_data(mysql_store *store, jobq_kv_read *request, const int64_t *seqs,
                           size_t count)
{
    enum { SEQ, DATA };
    size_t missing = count;
    jobq__sql_rows *rows;
    const int rc =
        jobq__mysql_select(store, SQL_JOURNAL_DATA_GET, ARGS(int_list_arg(seqs, count)), &rows);

    if (rc < 0)
        return rc;
    for (; rows->next(rows); missing--)
        for (size_t i = 0; i < request->entry_count; i++)
            if (request->entries[i].position[0] == rows->integer(rows, SEQ) &&
                !rows->copy(rows, DATA, request->out, &request->entries[i].data))
                return jobq__error_nomem();
    /* A missing row means that another process has deleted the entry since the first query. */
    return missing > 0 ? jobq__mysql_fail_and_retry_read(store) : 0;
}

/* `bytes` is the size of the entries so far. The first entry is accepted whatever its size. */
static bool has_room_for_entry(const jobq_kv_read *request, size_t bytes)
{
    return request->entry_count < request->max_entries &&
           (bytes == 0 || bytes < request->max_bytes);
}

/* If an entry's data, such as a job's result, is large, its row has only the size. A second query
 * fetches the omitted data, so that none is sent in vain. */
static int read_entries(mysql_store *store, jobq__sql_rows *rows, jobq_kv_read *request)
{
    int64_t omitted_seqs[JOBQ_KV_MAX_ITEMS];
    size_t omitted_count = 0, bytes = 0;
    int rc = 0;

    while (rc == 0 && rows->next(rows)) {
        const size_t data_size = (size_t)rows->integer(rows, ENTRY_DATA_SIZE);

        if (rows->integer(rows, ENTRY_KIND) == JOBQ_JOURNAL_ARRIVAL) {
            if (request->arrival_count < request->max_arrivals)
                rc = jobq__sql_read_entry(rows, /* extra_columns */ 1, request->out,
                                          &request->arrivals[request->arrival_count++]);
        } else if (has_room_for_entry(request, bytes)) {
            jobq_journal_entry *entry = &request->entries[request->entry_count++];

            rc = jobq__sql_read_entry(rows, /* extra_columns */ 1, request->out, entry);
            bytes += entry->header.n + data_size;
            if (data_size > entry->data.n)
                omitted_seqs[omitted_count++] = entry->position[0];
        }
        if (rc == 0 && omitted_count == JOBQ_KV_MAX_ITEMS) {
            rc = read_large_data(store, request, omitted_seqs, omitted_count);
            omitted_count = 0;
        }
    }
    if (rc == 0 && omitted_count > 0)
        rc = read_large_data(store, request, omitted_seqs, omitted_count);
    return rc;
}

int jobq__mysql_read_journal(mysql_store *store, jobq_kv_read *request)
{
    const jobq_slice after_group =
        request->arrivals_after.p ? request->arrivals_after : jobq__slice("", 0);
    jobq__sql_rows *rows;
    int rc;

    if (request->max_entries == 0 && request->max_arrivals == 0)
        return 0;
    request->entries = jobq_batch_alloc(
        request->out, (request->max_entries + request->max_arrivals) * sizeof(*request->entries));
    if (!request->entries)
        return jobq__error_nomem();
    request->arrivals = request->entries + request->max_entries;
    rc = jobq__mysql_select(store, SQL_JOURNAL_GET,
                            ARGS(bytes_arg(request->queue), int_arg((int64_t)request->max_entries),
                                 int_arg((int64_t)request->max_arrivals), bytes_arg(after_group)),
                            &rows);
    return rc ? rc : read_entries(store, rows, request);
}

int jobq__mysql_delete_entries(mysql_store *store, const jobq_kv_commit *commit)
{
    const size_t total = commit->entry_count + commit->arrival_count;
    int64_t seqs[MYSQL_MAX_BATCH];
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; i < total && rc == 0; i++) {
        seqs[count++] = i < commit->entry_count
                            ? commit->entries[i].position[0]
                            : commit->arrivals[i - commit->entry_count].position[0];
        if (count == MYSQL_MAX_BATCH || i + 1 == total) {
            rc = jobq__mysql_run(store, SQL_JOURNAL_DELETE, ARGS(int_list_arg(seqs, count)));
            count = 0;
        }
    }
    return rc;
}
