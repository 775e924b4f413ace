/* SPDX-License-Identifier: MIT
 *
 * Per-minute metrics, stored as one row per nonzero value. Slots 0 to 6 are the counters, and slots
 * from 16 are the buckets of the run time histogram.
 */
#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "driver/output.h"
#include "util/alloc.h"
#include "util/error.h"

#define ADD                                                                      \
    "INSERT INTO jobqueue_metric(queue, minute, slot, n) VALUES {(?, ?, ?, ?)} " \
    "ON DUPLICATE KEY UPDATE n=n+VALUES(n)"
#define SHOW                                       \
    "SELECT minute, slot, n FROM jobqueue_metric " \
    "WHERE queue=?1 AND minute>=GREATEST(?2, ?3) ORDER BY minute, slot"
#define DELETE_OLD "DELETE FROM jobqueue_metric WHERE minute<?1 LIMIT 10000"
#define NOW "SELECT " NOW_MS

enum { COLUMNS = 4, ROWS = 256, DAY = 24 * 60 };

typedef struct {
    const jobq_metrics_record **minutes; /* sorted by primary key to avoid deadlocks */
    size_t count;
    mysql_arg args[COLUMNS * ROWS];
    size_t rows;
} metrics_writer;

static int add_rows(mysql_store *store, metrics_writer *b)
{
    const size_t copies = jobq__mysql_padded_length(b->rows);
    mysql_call call = {.sql = ADD, .list = {{b->args, copies * COLUMNS}}, .copies = copies};
    int64_t rc;

    if (b->rows == 0)
        return 0;
    for (; b->rows < copies; b->rows++) { /* pad with rows that add 0 */
        memcpy(b->args + b->rows * COLUMNS, b->args + (b->rows - 1) * COLUMNS,
               COLUMNS * sizeof(b->args[0]));
        b->args[b->rows * COLUMNS + 3] = number_arg(0);
    }
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run_call(store, &call);
    store->in_doubt = false;
    b->rows = 0;
    return rc < 0 ? (int)rc : 0;
}

static int add_slot(mysql_store *store, metrics_writer *b, const jobq_metrics_record *m, int slot,
                    int64_t n)
{
    mysql_arg *row = b->args + b->rows * COLUMNS;

    if (n == 0)
        return 0;
    row[0] = bytes_arg(m->queue);
    row[1] = number_arg(m->minute);
    row[2] = number_arg(slot);
    row[3] = number_arg(n);
    return ++b->rows == ROWS ? add_rows(store, b) : 0;
}

static int write_metrics(mysql_store *store, void *payload)
{
    metrics_writer *b = payload;
    int rc = 0;

    b->rows = 0;
    for (size_t k = 0; k < b->count && rc == 0; k++) {
        const jobq_metrics_record *m = b->minutes[k];

        for (int i = 0; i < JOBQ_METRIC_COUNTERS && rc == 0; i++)
            rc = add_slot(store, b, m, i, m->counts[i]);
        for (int i = 0; i < JOBQ_METRIC_BUCKETS && rc == 0; i++)
            rc = add_slot(store, b, m, JOBQ__METRIC_BUCKETS_OFFSET + i, m->run_ms[i]);
    }
    return rc ? rc : add_rows(store, b);
}

static int compare(const void *left, const void *right)
{
    const jobq_metrics_record *a = *(const jobq_metrics_record *const *)left;
    const jobq_metrics_record *b = *(const jobq_metrics_record *const *)right;
    const size_t n = a->queue.n < b->queue.n ? a->queue.n : b->queue.n;
    const int order = memcmp(a->queue.p, b->queue.p, n);

    if (order || a->queue.n != b->queue.n)
        return order ? order : a->queue.n < b->queue.n ? -1 : 1;
    return a->minute < b->minute ? -1 : a->minute > b->minute;
}

static int delete_old_metrics(mysql_store *store, void *payload)
{
    int64_t rc = jobq__mysql_run(store, DELETE_OLD, payload);

    return rc < 0 ? (int)rc : 0;
}

/* Once per minute, deletes metrics older than a day and compacts the queue size deltas. */
static void clean(mysql_store *store, int64_t minute)
{
    mysql_arg oldest = number_arg(minute - DAY);

    if (minute <= store->cleaned_minute)
        return;
    store->cleaned_minute = minute;
    jobq__mysql_run_operation(store, 0, delete_old_metrics, &oldest);
    jobq__mysql_compact_all_deltas(store);
}

int jobq__mysql_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n)
{
    metrics_writer *b = jobq__zalloc(sizeof(*b));
    const jobq_metrics_record **sorted = jobq__alloc((n + 1) * sizeof(jobq_metrics_record *));
    int64_t last = 0;
    int rc;

    for (size_t i = 0; i < n && sorted; i++) {
        sorted[i] = &minutes[i];
        last = minutes[i].minute > last ? minutes[i].minute : last;
    }
    if (b && sorted) {
        qsort(sorted, n, sizeof(jobq_metrics_record *), compare);
        b->minutes = sorted;
        b->count = n;
        /* A transaction is needed only if the rows may not fit into one statement. */
        rc = jobq__mysql_run_operation(
            handle, MYSQL_REPORT_UNKNOWN | (n > ROWS / 32 ? MYSQL_TRANSACTION : 0), write_metrics,
            b);
    } else {
        rc = jobq__error_nomem();
    }
    jobq__free(b);
    jobq__free(sorted);
    if (rc == 0)
        clean(handle, last);
    return rc;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* The rows are sorted by minute. */
static int read_slot(const mysql_statement *rows, jobq_read_metrics_params *m,
                     jobq_metrics_record ***link, jobq_metrics_record **last)
{
    const int64_t minute = jobq__mysql_number(rows, 0);

    if (!*last || (*last)->minute != minute)
        *last = jobq__metrics_record_add(m, link, minute);
    if (!*last)
        return jobq__error_code();
    jobq__metrics_record_set(*last, jobq__mysql_number(rows, 1), jobq__mysql_number(rows, 2));
    return 0;
}

static int query_metrics(mysql_store *store, void *payload)
{
    jobq_read_metrics_params *m = payload;
    jobq_metrics_record *last = NULL, **link = &m->records;
    mysql_statement *rows = NULL;
    mysql_arg args[3] = {bytes_arg(m->queue), number_arg(m->from_minute)};
    bool found = false;
    int rc = jobq__mysql_select_int(store, NOW, NULL, &found, &m->now_ms);

    m->records = NULL;
    args[2] = number_arg(m->now_ms / 60000 - DAY + 1);
    rc = rc ? rc : jobq__mysql_select(store, SHOW, args, &rows);
    while (rc == 0 && jobq__mysql_next_row(rows))
        rc = read_slot(rows, m, &link, &last);
    jobq__mysql_free_rows(rows);
    return rc;
}

int jobq__mysql_read_metrics(void *handle, jobq_read_metrics_params *m)
{
    return jobq__mysql_run_operation(handle, 0, query_metrics, m);
}
