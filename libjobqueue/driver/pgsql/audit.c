/* SPDX-License-Identifier: MIT
 *
 * Checks that every job of a queue is in exactly one state. The first phase reads the jobs and the
 * others read their entries (sql/functions/audit.sql). Each page is read from one snapshot.
 */
#include <stdio.h>
#include <string.h>

#include "driver/cursor.h"
#include "driver/output.h"
#include "driver/pgsql/pgsql.h"
#include "util/error.h"

#define AUDIT "SELECT * FROM @.audit($1, $2, $3, $4, $5, $6)"

enum {
    COLUMN_RANK,
    COLUMN_TIME,
    COLUMN_SEQ,
    COLUMN_ID,
    COLUMN_VALID,
    COLUMN_STATES,
    COLUMN_ORPHAN
};

typedef struct {
    jobq_audit *a;
    jobq_orphan_record **link;
    size_t left; /* rows remaining in this page */
} audit;

static int check_row(audit *v, const PGresult *res, int row, int64_t phase)
{
    const unsigned states = (unsigned)jobq__pgsql_get(res, row, COLUMN_STATES);
    jobq_slice id;

    if (jobq__pgsql_get(res, row, COLUMN_VALID)) {
        for (int state = 0; state <= PG_DEAD && phase == PG_AUDIT_JOBS; state++)
            v->a->seen[state] += states >> state & 1;
        return 0;
    }
    if (!jobq__pgsql_copy(res, row, COLUMN_ID, v->a->out, &id))
        return jobq__error_nomem();
    return jobq__orphan_add(v->a, &v->link, id, jobq__pgsql_get(res, row, COLUMN_SEQ), states,
                            jobq__pgsql_get(res, row, COLUMN_ORPHAN));
}

/* ---- pages ----------------------------------------------------------------------------------- */

/* The cursor's first part is phase * PHASE + rank + 1. */
enum { PHASE = 100 };

static void begin_phase(jobq__cursor *cursor, int64_t phase)
{
    *cursor = (jobq__cursor){true, {phase * PHASE, -1, -1}};
}

static int check_rows(audit *v, const PGresult *res, int64_t phase, jobq__cursor *cursor)
{
    int rc = 0;

    for (int row = 0; row < PQntuples(res) && rc == 0; row++) {
        v->left--;
        cursor->part[0] = phase * PHASE + jobq__pgsql_get(res, row, COLUMN_RANK) + 1;
        cursor->part[1] = jobq__pgsql_get(res, row, COLUMN_TIME);
        cursor->part[2] = jobq__pgsql_get(res, row, COLUMN_SEQ);
        rc = check_row(v, res, row, phase);
    }
    return rc;
}

/* Checks up to v->left rows of the current phase and advances the cursor. */
static int scan_phase(pgsql_store *store, audit *v, jobq__cursor *cursor)
{
    const int64_t phase = cursor->part[0] / PHASE;
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_int(&p, phase);
    jobq__pgsql_text(&p, v->a->queue);
    jobq__pgsql_int(&p, (int64_t)v->left);
    jobq__pgsql_int(&p, cursor->part[0] % PHASE - 1);
    jobq__pgsql_int(&p, cursor->part[1]);
    jobq__pgsql_int(&p, cursor->part[2]);
    rc = jobq__pgsql_run(store, ST_AUDIT, AUDIT, &p, false, &res);
    if (rc < 0)
        return rc;
    rc = check_rows(v, res, phase, cursor);
    PQclear(res);
    if (rc == 0 && v->left > 0)
        begin_phase(cursor, phase + 1);
    return rc;
}

static int audit_page(pgsql_store *store, jobq_audit *a)
{
    audit v = {a, &a->orphans, a->limit};
    jobq__cursor cursor;
    int rc = jobq__cursor_read(a->after, &cursor);

    if (rc == 0 && cursor.set &&
        (cursor.part[0] < 0 || cursor.part[0] >= (int64_t)PG_AUDIT_PHASES * PHASE))
        rc = jobq__error_invalid_cursor();
    if (rc < 0)
        return rc;
    if (!cursor.set)
        begin_phase(&cursor, 0);
    while (rc == 0 && v.left > 0 && cursor.part[0] / PHASE < PG_AUDIT_PHASES)
        rc = scan_phase(store, &v, &cursor);
    if (rc == 0 && cursor.part[0] / PHASE < PG_AUDIT_PHASES)
        rc = jobq__cursor_write(cursor.part, a->out, &a->next);
    return rc;
}

int jobq__pgsql_audit(void *handle, jobq_audit *a)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    if (rc < 0)
        return rc;
    a->orphans = NULL;
    a->next = jobq__slice(NULL, 0);
    memset(a->seen, 0, sizeof(a->seen));
    return jobq__pgsql_leave(store, audit_page(store, a));
}
