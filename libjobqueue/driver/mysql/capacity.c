/* SPDX-License-Identifier: MIT
 *
 * Queue capacities, enforced without locks between pushes. Each push adds a row to
 * jobqueue_size_delta. jobqueue_capacity.remaining minus the sum of those rows is a lower bound on
 * the free capacity, because jobs that leave the queue are not credited. The queue is counted only
 * when that bound is exhausted, and the deltas are then compacted into a new `remaining`.
 * Compaction reads the count and the deltas from one snapshot, so an uncommitted push is in
 * neither.
 *
 * Each connection caches which queues have a capacity. The INSERT in push.c validates that cache
 * against a version number.
 */
#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "util/alloc.h"
#include "util/error.h"

#define LIMITS                                       \
    "SELECT queue, capacity FROM jobqueue_capacity " \
    "WHERE queue='' OR capacity>0 ORDER BY queue"
#define LIMIT "SELECT capacity FROM jobqueue_capacity WHERE queue=?1"
/* The version starts at the current time, so that it does not repeat after TRUNCATE. */
#define INCREMENT_VERSION                                                    \
    "INSERT INTO jobqueue_capacity(queue, capacity) VALUES('', " NOW_MS ") " \
    "ON DUPLICATE KEY UPDATE capacity=capacity+1"
#define SET_LIMIT                                                    \
    "INSERT INTO jobqueue_capacity(queue, capacity) VALUES(?1, ?2) " \
    "ON DUPLICATE KEY UPDATE capacity=?2, remaining=0"
#define REMAINING                                                                                  \
    "SELECT capacity, remaining-(SELECT IFNULL(SUM(added), 0) FROM jobqueue_size_delta WHERE "     \
    "queue=?1), (SELECT COUNT(*) FROM jobqueue_size_delta WHERE queue=?1) FROM jobqueue_capacity " \
    "WHERE queue=?1"
#define COUNT_JOBS "(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state) "
#define ALL_JOBS                                                                        \
    "(" COUNT_JOBS "WHERE queue=?1 AND state_or_worker IN (0, 1, 2, 4, 5))+" COUNT_JOBS \
    "WHERE queue=?1 AND state_or_worker>=16))"
#define COUNT "SELECT " ALL_JOBS
#define ADD_DELTA "INSERT INTO jobqueue_size_delta(queue, added) VALUES(?1, ?2)"
#define LOCK "SELECT capacity FROM jobqueue_capacity WHERE queue=?1 FOR UPDATE SKIP LOCKED"
#define DELTAS_AND_COUNT                                 \
    "SELECT r.n, " ALL_JOBS " FROM (SELECT 1 AS one) o " \
    "LEFT JOIN jobqueue_size_delta r ON r.queue=?1"
#define SET_REMAINING "UPDATE jobqueue_capacity SET remaining=?2 WHERE queue=?1"
#define DROP "DELETE FROM jobqueue_size_delta WHERE n IN ({?})"
#define QUEUES_TO_COMPACT \
    "SELECT r.queue FROM jobqueue_size_delta r GROUP BY r.queue HAVING COUNT(*)>64 LIMIT 32"

enum { MAX_DELTA_ROWS = 64, MIN_COMPACTION_GAIN = 16 };

/* ---- the cache of limited queues ------------------------------------------------------------- */

void jobq__mysql_clear_capacities(mysql_store *store)
{
    jobq__free(store->limits.queues);
    memset(&store->limits, 0, sizeof(store->limits));
}

static int compare(jobq_slice a, const mysql_queue *b)
{
    const int order = memcmp(a.p, b->name, a.n < b->n ? a.n : b->n);

    return order ? order : a.n < b->n ? -1 : a.n > b->n;
}

static int find_limited(const void *name, const void *queue)
{
    return compare(*(const jobq_slice *)name, queue);
}

bool jobq__mysql_is_limited(const mysql_store *store, jobq_slice queue)
{
    return store->limits.count > 0 && !jobq__queue_is_internal(queue) &&
           bsearch(&queue, store->limits.queues, store->limits.count, sizeof(mysql_queue),
                   find_limited) != NULL;
}

/* The rows are sorted by name. The row with the empty name holds the version. */
static int read_limits(mysql_store *store, mysql_statement *rows)
{
    size_t allocated = 0, n;

    while (jobq__mysql_next_row(rows)) {
        mysql_queue *queue;

        n = jobq__mysql_length(rows, 0);
        if (n == 0) {
            store->limits.generation = jobq__mysql_number(rows, 1);
            continue;
        }
        if (store->limits.count == allocated) {
            mysql_queue *grown;

            allocated = allocated ? allocated * 2 : 16;
            grown = jobq__realloc(store->limits.queues, allocated * sizeof(*grown));
            if (!grown)
                return jobq__error_nomem();
            store->limits.queues = grown;
        }
        queue = &store->limits.queues[store->limits.count++];
        queue->n = n < sizeof(queue->name) ? n : sizeof(queue->name);
        jobq__mysql_read(rows, 0, queue->name, queue->n);
    }
    return 0;
}

int jobq__mysql_load_capacities(mysql_store *store)
{
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, LIMITS, NULL, &rows);

    jobq__mysql_clear_capacities(store);
    rc = rc ? rc : read_limits(store, rows);
    jobq__mysql_free_rows(rows);
    return rc;
}

/* ---- reading and setting a capacity ---------------------------------------------------------- */

static int read_capacity(mysql_store *store, void *payload)
{
    jobq_capacity_params *l = payload;
    const mysql_arg queue = bytes_arg(l->queue);
    bool found = false;

    l->capacity = -1;
    return jobq__mysql_select_int(store, LIMIT, &queue, &found, &l->capacity);
}

/* Incrementing the version first locks its row, which serializes concurrent changes. */
static int write_capacity(mysql_store *store, void *payload)
{
    jobq_capacity_params *l = payload;
    const mysql_arg args[] = {bytes_arg(l->queue), number_arg(l->value)};
    int64_t rc = jobq__mysql_run(store, INCREMENT_VERSION, NULL);

    rc = rc < 0 ? rc : read_capacity(store, l);
    if (rc < 0 || (l->only_if_none && l->capacity >= 0))
        return (int)rc;
    rc = jobq__mysql_run(store, SET_LIMIT, args);
    l->capacity = l->value;
    store->limits.checked_us = 0;
    return rc < 0 ? (int)rc : 0;
}

int jobq__mysql_capacity(void *handle, jobq_capacity_params *l)
{
    int rc = 0;

    l->capacity = -1;
    if (l->read || l->only_if_none)
        rc = jobq__mysql_run_operation(handle, 0, read_capacity, l);
    if (rc == 0 && !l->read && l->capacity < 0)
        rc = jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN,
                                       write_capacity, l);
    l->capacity = l->capacity < 0 ? 0 : l->capacity;
    return rc;
}

/* ---- remaining capacity ---------------------------------------------------------------------- */

int jobq__mysql_read_quota(mysql_store *store, int64_t need, mysql_quota *quota)
{
    const mysql_arg arg = bytes_arg(quota->queue);
    mysql_statement *rows = NULL;
    int64_t capacity = 0, count = 0;
    bool found = false;
    int rc = jobq__mysql_select(store, REMAINING, &arg, &rows);

    if (rc == 0 && jobq__mysql_next_row(rows)) {
        capacity = jobq__mysql_number(rows, 0);
        quota->left = jobq__mysql_number(rows, 1);
        quota->needs_compaction = jobq__mysql_number(rows, 2) > MAX_DELTA_ROWS;
    }
    jobq__mysql_free_rows(rows);
    if (capacity <= 0)
        quota->left = INT64_MAX; /* the capacity has just been removed */
    if (rc == 0 && quota->left < need) {
        rc = jobq__mysql_select_int(store, COUNT, &arg, &found, &count);
        quota->left = capacity - count;
        quota->needs_compaction |= quota->left >= MIN_COMPACTION_GAIN;
    }
    return rc;
}

int jobq__mysql_add_size_delta(mysql_store *store, const mysql_quota *quota)
{
    const mysql_arg args[] = {bytes_arg(quota->queue), number_arg(quota->added)};
    int64_t rc = quota->added ? jobq__mysql_run(store, ADD_DELTA, args) : 0;

    return rc < 0 ? (int)rc : 0;
}

typedef struct {
    jobq_slice queue;
    int64_t capacity, count;
    mysql_arg deltas[MYSQL_MAX_BATCH];
    size_t delta_count;
} compaction;

static int read_deltas(mysql_store *store, compaction *f)
{
    const mysql_arg queue = bytes_arg(f->queue);
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, DELTAS_AND_COUNT, &queue, &rows);

    f->delta_count = 0;
    while (rc == 0 && jobq__mysql_next_row(rows)) {
        f->count = jobq__mysql_number(rows, 1);
        if (!jobq__mysql_is_null(rows, 0) && f->delta_count < MYSQL_MAX_BATCH)
            f->deltas[f->delta_count++] = number_arg(jobq__mysql_number(rows, 0));
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static int compact_deltas(mysql_store *store, void *payload)
{
    compaction *f = payload;
    mysql_arg args[] = {bytes_arg(f->queue), number_arg(0)};
    bool found = false;
    int64_t rc = jobq__mysql_select_int(store, LOCK, args, &found, &f->capacity);

    if (rc < 0 || !found)
        return (int)rc;
    rc = read_deltas(store, f);
    args[1].number = f->capacity - f->count;
    rc = rc ? rc : jobq__mysql_run(store, SET_REMAINING, args);
    if (rc >= 0 && f->delta_count)
        rc = jobq__mysql_run_list(store, DROP, NULL, (mysql_list){f->deltas, f->delta_count},
                                  (mysql_list){NULL, 0});
    return rc < 0 ? (int)rc : 0;
}

/* Compaction is only an optimization, so errors are ignored. */
void jobq__mysql_compact_deltas(mysql_store *store, jobq_slice queue)
{
    compaction *f = jobq__zalloc(sizeof(*f));

    if (!f)
        return;
    f->queue = queue;
    jobq__mysql_run_operation(store, MYSQL_TRANSACTION, compact_deltas, f);
    jobq__error_clear();
    jobq__free(f);
}

typedef struct {
    jobq_batch *out;
    jobq_slice queues[32];
    size_t count;
} queue_list;

static int find_queues_to_compact(mysql_store *store, void *payload)
{
    queue_list *c = payload;
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, QUEUES_TO_COMPACT, NULL, &rows);

    c->count = 0;
    while (rc == 0 && c->count < 32 && jobq__mysql_next_row(rows))
        if (!jobq__mysql_copy(rows, 0, c->out, &c->queues[c->count++]))
            rc = jobq__error_nomem();
    jobq__mysql_free_rows(rows);
    return rc;
}

void jobq__mysql_compact_all_deltas(mysql_store *store)
{
    jobq_batch strings = {0};
    queue_list c = {.out = &strings};

    if (jobq__mysql_run_operation(store, 0, find_queues_to_compact, &c) == 0)
        for (size_t i = 0; i < c.count; i++)
            jobq__mysql_compact_deltas(store, c.queues[i]);
    jobq__error_clear();
    jobq__batch_free(&strings);
}
