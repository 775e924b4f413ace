/* SPDX-License-Identifier: MIT
 *
 * Pages through an audit, which checks that each job of a queue is in exactly one state, and
 * collects the inconsistent jobs, which are called orphans. One kind of orphan is an ownerless job:
 * it is reserved by a worker that has no record. Each phase of the audit reads one table. The SQL
 * drivers share this code and supply the queries.
 */
#include <string.h>

#include "driver/cursor.h"
#include "driver/output.h"
#include "driver/sql/sql.h"
#include "util/error.h"

/* A page ends at a phase and a sort key: rank (9 minus the job's priority), time and seq (the job's
 * primary key). A cursor holds only three numbers, so the first is phase * PHASE_STEP + rank + 1.
 * Adding 1 keeps the initial rank of -1 from making it negative. */
enum { PHASE_STEP = 100 };
enum { JOBS_PHASE = 0 }; /* reads the jobs themselves; later phases read their index tables */

static const jobq__sql_sort_key phase_start = {-1, -1, -1};

int jobq__sql_read_audit(jobq__sql_rows *rows, jobq__sql_audit *audit)
{
    enum { RANK, TIME, SEQ, ID, IS_VALID, STATE_MASK, IS_OWNERLESS, GROUP };
    jobq_audit *params = audit->params;
    int rc;

    while ((rc = rows->next(rows)) > 0) {
        const unsigned state_mask = (unsigned)rows->integer(rows, STATE_MASK);
        jobq_slice id = {0};

        audit->remaining--;
        audit->after = (jobq__sql_sort_key){rows->integer(rows, RANK), rows->integer(rows, TIME),
                                            rows->integer(rows, SEQ)};
        if (audit->sorts_by_group && !rows->copy(rows, GROUP, params->out, &audit->after_group))
            return jobq__error_nomem();
        if (rows->integer(rows, IS_VALID)) {
            for (int state = 0; state < JOBQ_STATES && audit->phase == JOBS_PHASE; state++)
                params->seen[state] += (state_mask >> state) & 1;
            continue;
        }
        if (!rows->copy(rows, ID, params->out, &id))
            return jobq__error_nomem();
        rc = jobq__orphan_add(params, &audit->next_orphan, id, audit->after.seq, state_mask,
                              rows->integer(rows, IS_OWNERLESS));
        if (rc < 0)
            break;
    }
    return rc;
}

static int read_cursor(jobq__sql_audit *audit, int phase_count)
{
    jobq__cursor cursor;
    jobq_slice key = audit->params->after;
    int rc;

    audit->after_group = jobq__sql_cursor_group(key);
    if (audit->after_group.p)
        key.n -= audit->after_group.n + 1;
    rc = jobq__cursor_read(key, &cursor);
    if (rc < 0 || !cursor.set)
        return rc;
    if (cursor.part[0] < 0 || cursor.part[0] / PHASE_STEP >= phase_count)
        return jobq__error_invalid_cursor();
    audit->phase = (int)(cursor.part[0] / PHASE_STEP);
    audit->after =
        (jobq__sql_sort_key){cursor.part[0] % PHASE_STEP - 1, cursor.part[1], cursor.part[2]};
    return 0;
}

static int write_cursor(const jobq__sql_audit *audit)
{
    const int64_t parts[] = {(int64_t)audit->phase * PHASE_STEP + audit->after.rank + 1,
                             audit->after.time, audit->after.seq};
    jobq_audit *params = audit->params;
    const int rc = jobq__cursor_write(parts, params->out, &params->next);

    if (rc < 0 || !audit->after_group.p)
        return rc;
    return jobq__cursor_add_group(&params->next, audit->after_group, params->out);
}

int jobq__sql_audit_page(jobq_audit *params, int phase_count,
                         int (*scan)(void *store, jobq__sql_audit *audit), void *store)
{
    jobq__sql_audit audit = {.params = params,
                             .phase = JOBS_PHASE,
                             .after = phase_start,
                             .remaining = params->limit,
                             .next_orphan = &params->orphans};
    int rc = read_cursor(&audit, phase_count);

    params->orphans = NULL;
    params->next = jobq__slice(NULL, 0);
    memset(params->seen, 0, sizeof(params->seen));
    for (; rc == 0 && audit.phase < phase_count; audit.phase++) {
        rc = scan(store, &audit);
        if (rc == 0 && audit.remaining == 0)
            return write_cursor(&audit);
        audit.after = phase_start;
        audit.after_group = jobq__slice(NULL, 0);
        audit.sorts_by_group = false;
    }
    return rc;
}
