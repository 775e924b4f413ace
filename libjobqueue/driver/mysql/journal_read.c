/* SPDX-License-Identifier: MIT
 *
 * An entry's position[0] is its primary key, `seq`.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/journal.sql.inc"

/* SQL_JOURNAL_GET has the columns of jobq__sql_read_entry, and then the size of the data. */
enum { ENTRY_KIND = 1, ENTRY_DATA_SIZE = 12 };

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
                rc = jobq__sql_read_entry(rows, request->out,
                                          &request->arrivals[request->arrival_count++]);
        } else if (has_room_for_entry(request, bytes)) {
            jobq_journal_entry *entry = &request->entries[request->entry_count++];

            rc = jobq__sql_read_entry(rows, request->out, entry);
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
