/* SPDX-License-Identifier: MIT
 *
 * Pushes that replace a job with the same unique key: the key's owner if it is waiting, or its
 * successor if the owner is reserved. Triggers pass the key on to the successor.
 */
#include <string.h>

#include "driver/retention_flags.h"
#include "driver/sqlite/sqlite.h"
#include "util/error.h"

/* Selects the successor (key_state 2) if there is one, and otherwise the key's owner. */
#define SUCCESSOR                                                        \
    "SELECT j.seq, j.id, j.enqueued_at, j.key_state, h.seq IS NOT NULL " \
    "FROM jobqueue_job j LEFT JOIN jobqueue_reserved h ON h.seq=j.seq "  \
    "WHERE j.queue=?1 AND j.unique_key=?2 AND j.state=0 AND "            \
    "j.key_state<>1 AND j.key_state IN (0, 2) "                          \
    "ORDER BY j.key_state DESC LIMIT 1"
/* The new header ?5 with the retention flags of the old one (see driver/retention_flags.h). */
#define HEADER                                                                      \
    "CASE WHEN substr(header, 4, 3)=x'a169d3' AND substr(?5, 4, 3)=x'a169d3' THEN " \
    "CAST(substr(?5, 1, 3) || substr(header, 4, 13) || "                            \
    "max(substr(header, 17, 1), substr(?5, 17, 1)) || substr(?5, 18) AS BLOB) ELSE ?5 END"
#define ALIAS_ADD                                                                       \
    "INSERT INTO jobqueue_job(queue, state, rank, version, available_at, enqueued_at, " \
    "deadline_base, keep_until, id, name, body) "                                       \
    "SELECT queue, 3, rank, version, available_at, enqueued_at, enqueued_at, "          \
    "available_at + ?3, ?2, name, CAST(id AS BLOB) FROM jobqueue_job WHERE seq=?1"
#define REPLACE                                                                               \
    "UPDATE jobqueue_job SET name=?2, version=?3, rank=?4, header=" HEADER ", body=?6, "      \
    "available_at=?7, rescued=0, deliveries=0, failures=0, crashes=0, releases=0, stalls=0, " \
    "exceptions=0, snoozes=0, snoozed_since=0, cancel=0, deadline_base=?8 WHERE seq=?1"

typedef struct {
    int64_t seq, enqueued_at_ms;
    bool successor, held;
    char id[129];
} key_holder;

static int find_holder(sqlite_store *store, const jobq_push *item, int64_t queue, key_holder *out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_SUCCESSOR, SUCCESSOR);
    int rc;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, queue);
    jobq__sqlite_bind(stmt, 2, item->unique);
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0) {
        out->seq = sqlite3_column_int64(stmt, 0);
        sqlite3_snprintf(sizeof(out->id), out->id, "%s", sqlite3_column_text(stmt, 1));
        out->enqueued_at_ms = sqlite3_column_int64(stmt, 2);
        out->successor = sqlite3_column_int(stmt, 3) == 2;
        out->held = sqlite3_column_int(stmt, 4);
    }
    sqlite3_reset(stmt);
    if (rc == 0)
        return jobq__error_set_driver(JOBQ_EINVAL, 0, "sqlite", 0, "sqlite: the job was refused");
    return rc < 0 ? rc : 0;
}

static int rewrite(sqlite_store *store, const jobq_push *item, int64_t seq, int64_t due_ms,
                   int64_t now_ms)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_REPLACE, REPLACE);

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, seq);
    jobq__sqlite_bind(stmt, 2, item->name);
    sqlite3_bind_int(stmt, 3, item->version);
    sqlite3_bind_int(stmt, 4, JOBQ__TOP_PRIORITY - item->priority);
    jobq__sqlite_bind_blob(stmt, 5, item->header);
    jobq__sqlite_bind_blob(stmt, 6, item->body);
    sqlite3_bind_int64(stmt, 7, due_ms);
    sqlite3_bind_int64(stmt, 8, now_ms);
    return jobq__sqlite_run(store, stmt);
}

static int add_alias(sqlite_store *store, const jobq_push *item, const key_holder *holder)
{
    const int64_t remember_ms = jobq__retention_dedup_ms(item->header);
    sqlite3_stmt *stmt;

    if (remember_ms <= 0)
        return 0;
    stmt = jobq__sqlite_prepare(store, ST_ALIAS_ADD, ALIAS_ADD);
    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, holder->seq);
    jobq__sqlite_bind(stmt, 2, item->id);
    sqlite3_bind_int64(stmt, 3, remember_ms);
    return jobq__sqlite_run(store, stmt);
}

/* Limits the due time to max_wait_ms after the original enqueue. */
static int64_t cap_due(const jobq_push *item, const key_holder *holder, int64_t due_ms,
                       int64_t now_ms)
{
    const int64_t latest_ms = holder->enqueued_at_ms + item->max_wait_ms;

    if (item->max_wait_ms <= 0 || due_ms <= latest_ms)
        return due_ms;
    return latest_ms > now_ms ? latest_ms : now_ms;
}

static int replace_waiting(sqlite_store *store, jobq_push *item, const key_holder *holder,
                           int64_t due_ms, int64_t now_ms)
{
    int rc = holder->successor ? 0 : jobq__sqlite_unschedule(store, holder->seq);

    due_ms = cap_due(item, holder, due_ms, now_ms);
    rc = rc ? rc : rewrite(store, item, holder->seq, due_ms, now_ms);
    rc = rc ? rc : jobq__sqlite_run_on(store, ST_RESULT_DROP, SQL_RESULT_DROP, holder->seq);
    rc = rc ? rc : add_alias(store, item, holder);
    if (rc == 0 && !holder->successor)
        rc = due_ms > now_ms ? jobq__sqlite_schedule_delayed(store, holder->seq)
                             : jobq__sqlite_schedule_ready(store, holder->seq, false);
    memcpy(item->key_owner, holder->id, sizeof(item->key_owner));
    item->result = 2;
    return rc;
}

static int add_successor(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                         int64_t now_ms)
{
    /* before the insert, or the job would count itself */
    int rc = jobq__sqlite_claim_capacity(store, queue);

    if (rc == 0)
        item->result = JOBQ_EFULL;
    if (rc <= 0)
        return rc;
    rc = jobq__sqlite_add_job(store, item, queue, due_ms, now_ms, true);
    if (rc < 0)
        return rc;
    if (rc == 0)
        return jobq__error_set_driver(JOBQ_EINVAL, 0, "sqlite", 0, "sqlite: the job was refused");
    memcpy(item->key_owner, item->id.p, item->id.n);
    item->key_owner[item->id.n] = '\0';
    item->result = 2;
    return 0;
}

int jobq__sqlite_replace(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                         int64_t now_ms)
{
    key_holder holder = {0};
    int rc = find_holder(store, item, queue, &holder);

    if (rc < 0)
        return rc;
    return holder.held ? add_successor(store, item, queue, due_ms, now_ms)
                       : replace_waiting(store, item, &holder, due_ms, now_ms);
}
