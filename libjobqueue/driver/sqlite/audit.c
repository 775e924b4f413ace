/* SPDX-License-Identifier: MIT
 *
 * Checks that every job is in exactly one state. The first phase looks up each job in all state
 * tables. The other phases check that each entry of those tables has a matching job. Pages have a
 * bounded size, and each job is checked by a single statement and thus in one snapshot.
 */
#include <stdio.h>
#include <string.h>

#include "driver/cursor.h"
#include "driver/output.h"
#include "driver/sqlite/sqlite.h"
#include "util/error.h"

/* Each query starts with three cursor columns, the job's id and its state. ?3, ?4 and ?5 are the
 * previous cursor. */
#define JOIN_JOB "LEFT JOIN jobqueue_job j ON j.seq=l.seq "
#define IN_INDEX(table)           \
    "EXISTS(SELECT 1 FROM " table \
    " l WHERE l.queue=j.queue AND l.rank=j.rank AND l.available_at=j.available_at AND l.seq=j.seq)"
#define IN_DELAYED \
    "EXISTS(SELECT 1 FROM jobqueue_delayed l WHERE l.due=j.available_at AND l.seq=j.seq)"
/* A successor is valid only while another job owns its key. */
#define IS_SUCCESSOR                                                               \
    "(j.state=0 AND j.key_state=2 AND EXISTS(SELECT 1 FROM jobqueue_job k "        \
    "WHERE k.queue=j.queue AND k.unique_key=j.unique_key AND k.unique_key IS NOT " \
    "NULL AND k.state=0 AND k.key_state<>1 AND k.key_state=0))"
#define STATE_FLAGS \
    IN_INDEX("jobqueue_ready") ", " IN_INDEX("jobqueue_rescued") ", " IN_DELAYED ", " IS_SUCCESSOR
#define JOBS                                               \
    "SELECT 0, 0, j.seq, j.id, j.state, " STATE_FLAGS ", " \
    "h.seq IS NOT NULL, w.key IS NOT NULL "                \
    "FROM jobqueue_job j "                                 \
    "LEFT JOIN jobqueue_reserved h ON h.seq=j.seq "        \
    "LEFT JOIN jobqueue_worker w ON w.key=h.worker "       \
    "WHERE j.queue=?1 AND j.seq>?5 "                       \
    "ORDER BY j.seq LIMIT ?2"
#define IN_READY_OR_RESCUED IN_INDEX("jobqueue_ready") " OR " IN_INDEX("jobqueue_rescued")
/* Two columns: whether the entry matches its job and, if not, the bit mask of the job's states. */
#define MATCHES_JOB(fits)                                                                 \
    "j.state=0 AND j.queue=l.queue AND " fits ", CASE WHEN j.state=0 AND NOT (" fits ") " \
    "THEN (" IN_READY_OR_RESCUED ") + 2*" IN_DELAYED " + "                                \
    "4*EXISTS(SELECT 1 FROM jobqueue_reserved x WHERE x.seq=j.seq) ELSE 0 END "
#define READY_MATCHES_JOB MATCHES_JOB("j.rank=l.rank AND j.available_at=l.available_at")
#define DELAYED_MATCHES_JOB MATCHES_JOB("j.rank=l.rank AND j.available_at=l.due")
#define READY_ENTRIES(table)                                                                \
    "SELECT l.rank, l.available_at, l.seq, j.id, j.state, " READY_MATCHES_JOB "FROM " table \
    " l " JOIN_JOB "WHERE l.queue=?1 AND (l.rank, l.available_at, l.seq) > (?3, ?4, ?5) "   \
    "ORDER BY l.rank, l.available_at, l.seq LIMIT ?2"
#define DELAYED                                                                           \
    "SELECT 0, l.due, l.seq, j.id, j.state, " DELAYED_MATCHES_JOB                         \
    "FROM jobqueue_delayed l " JOIN_JOB "WHERE l.queue=?1 AND (l.due, l.seq) > (?4, ?5) " \
    "ORDER BY l.due, l.seq LIMIT ?2"
#define RESERVED                                                                   \
    "SELECT 0, 0, l.seq, j.id, j.state, "                                          \
    "j.state=0 AND j.queue=l.queue, 0 "                                            \
    "FROM jobqueue_reserved l " JOIN_JOB                                           \
    "WHERE l.seq IN (SELECT h.seq FROM " SQL_QUEUE_RESERVATIONS "WHERE h.seq>?5) " \
    "ORDER BY l.seq LIMIT ?2"

enum { COLUMN_ID = 3, COLUMN_STATE, COLUMN_FIRST, COLUMN_ELSEWHERE };
/* The columns of the JOBS query from COLUMN_FIRST on. */
enum { READY = COLUMN_FIRST, RESCUED, IS_DELAYED, SUCCESSOR, IS_RESERVED, HAS_WORKER };

typedef struct {
    jobq_audit *a;
    jobq_orphan_record **link;
    size_t left; /* rows remaining in this page */
} audit;

static const struct {
    const char *sql;
    sqlite_statement which;
    unsigned state; /* the state that an entry of this table implies */
} phases[] = {{JOBS, ST_AUDIT_JOBS, 0},
              {READY_ENTRIES("jobqueue_ready"), ST_AUDIT_READY, SQL_READY},
              {READY_ENTRIES("jobqueue_rescued"), ST_AUDIT_RESCUED, SQL_READY},
              {DELAYED, ST_AUDIT_DELAYED, SQL_DELAYED},
              {RESERVED, ST_AUDIT_RESERVED, SQL_RESERVED}};
enum { PHASES = sizeof(phases) / sizeof(phases[0]) };

static int add_orphan(audit *v, sqlite3_stmt *stmt, unsigned states, bool ownerless)
{
    jobq_slice id = {0};

    if (!jobq__sqlite_copy(stmt, COLUMN_ID, v->a->out, &id))
        return jobq__error_nomem();
    return jobq__orphan_add(v->a, &v->link, id, sqlite3_column_int64(stmt, 2), states, ownerless);
}

static int check_job(audit *v, sqlite3_stmt *stmt)
{
    const int state = sqlite3_column_int(stmt, COLUMN_STATE);
    const bool held = sqlite3_column_int(stmt, IS_RESERVED);
    const bool ownerless = held && !sqlite3_column_int(stmt, HAS_WORKER);
    const int ready_entries = sqlite3_column_int(stmt, READY) + sqlite3_column_int(stmt, RESCUED);
    const int delayed_entries =
        sqlite3_column_int(stmt, IS_DELAYED) + sqlite3_column_int(stmt, SUCCESSOR);
    unsigned states = state == SQL_LIVE ? 0 : 1u << state;

    states |= ready_entries ? 1u << SQL_READY : 0;
    states |= delayed_entries ? 1u << SQL_DELAYED : 0;
    states |= held ? 1u << SQL_RESERVED : 0;
    if (ownerless || ready_entries + delayed_entries + held + (state != SQL_LIVE) != 1)
        return add_orphan(v, stmt, states, ownerless);
    for (int i = 0; i < 5; i++)
        v->a->seen[i] += states >> i & 1;
    return 0;
}

/* Reports an entry that has no job or does not match it. The first phase covers matching
 * entries. */
static int check_entry(audit *v, sqlite3_stmt *stmt, unsigned state)
{
    const bool has_job = sqlite3_column_type(stmt, COLUMN_ID) != SQLITE_NULL;
    const int job_state = sqlite3_column_int(stmt, COLUMN_STATE);
    unsigned states = 1u << state;

    if (has_job && sqlite3_column_int(stmt, COLUMN_FIRST))
        return 0;
    if (has_job)
        states |= job_state == SQL_LIVE ? (unsigned)sqlite3_column_int(stmt, COLUMN_ELSEWHERE)
                                        : 1u << job_state;
    return add_orphan(v, stmt, states, false);
}

/* ---- pages ----------------------------------------------------------------------------------- */

/* The cursor's first part is phase * PHASE + rank + 1. */
enum { PHASE = 100 };

static void begin_phase(jobq__cursor *cursor, int64_t phase)
{
    *cursor = (jobq__cursor){true, {phase * PHASE, -1, -1}};
}

/* Checks up to v->left rows of the current phase and advances the cursor. */
static int scan_phase(sqlite_store *store, audit *v, int64_t queue, jobq__cursor *cursor)
{
    const int64_t phase = cursor->part[0] / PHASE;
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, phases[phase].which, phases[phase].sql);
    int rc;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, queue);
    sqlite3_bind_int64(stmt, 2, (int64_t)v->left);
    sqlite3_bind_int64(stmt, 3, cursor->part[0] % PHASE - 1);
    sqlite3_bind_int64(stmt, 4, cursor->part[1]);
    sqlite3_bind_int64(stmt, 5, cursor->part[2]);
    while ((rc = jobq__sqlite_row(store, stmt)) > 0) {
        v->left--;
        cursor->part[0] = phase * PHASE + sqlite3_column_int64(stmt, 0) + 1;
        cursor->part[1] = sqlite3_column_int64(stmt, 1);
        cursor->part[2] = sqlite3_column_int64(stmt, 2);
        rc = phase == 0 ? check_job(v, stmt) : check_entry(v, stmt, phases[phase].state);
        if (rc < 0)
            break;
    }
    sqlite3_reset(stmt);
    if (rc == 0 && v->left > 0)
        begin_phase(cursor, phase + 1);
    return rc;
}

static int audit_page(sqlite_store *store, jobq_audit *a)
{
    audit v = {a, &a->orphans, a->limit};
    jobq__cursor cursor;
    int64_t queue = 0;
    int rc = jobq__cursor_read(a->after, &cursor);

    if (rc == 0 && cursor.set && (cursor.part[0] < 0 || cursor.part[0] >= (int64_t)PHASES * PHASE))
        rc = jobq__error_invalid_cursor();
    rc = rc ? rc : jobq__sqlite_queue_key(store, a->queue, false, &queue);
    if (rc < 0 || queue == 0)
        return rc;
    if (!cursor.set)
        begin_phase(&cursor, 0);
    while (rc == 0 && v.left > 0 && cursor.part[0] / PHASE < PHASES)
        rc = scan_phase(store, &v, queue, &cursor);
    if (rc == 0 && cursor.part[0] / PHASE < PHASES)
        rc = jobq__cursor_write(cursor.part, a->out, &a->next);
    return rc;
}

int jobq__sqlite_audit(void *handle, jobq_audit *a)
{
    sqlite_store *store = handle;
    int rc = jobq__sqlite_enter(store, false);

    if (rc < 0)
        return rc;
    a->orphans = NULL;
    a->next = jobq__slice(NULL, 0);
    memset(a->seen, 0, sizeof(a->seen));
    return jobq__sqlite_leave(store, audit_page(store, a));
}
