/* SPDX-License-Identifier: MIT
 *
 * Queue counts, queue names, the server's clock, and retrying or deleting dead jobs.
 */
#include "driver/pgsql/pgsql.h"
#include "util/error.h"

#define COUNTS "SELECT * FROM @.queue_counts($1)"
#define QUEUES "SELECT * FROM @.list_queues()"
#define UPDATE_DEAD "SELECT result FROM @.retry_or_delete_dead($1, $2, $3)"
#define NOW "SELECT @.now_ms()"

/* ---- counts ---------------------------------------------------------------------------------- */

static int counts(pgsql_store *store, jobq_slice queue, jobq_counts *counts_out)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_text(&p, queue);
    rc = jobq__pgsql_run(store, ST_COUNTS, COUNTS, &p, false, &res);
    if (rc < 0)
        return rc;
    *counts_out = (jobq_counts){.now_ms = jobq__pgsql_get(res, 0, 0),
                                .ready = jobq__pgsql_get(res, 0, 1),
                                .delayed = jobq__pgsql_get(res, 0, 2),
                                .reserved = jobq__pgsql_get(res, 0, 3),
                                .dead = jobq__pgsql_get(res, 0, 4),
                                .oldest_ready_at_ms = jobq__pgsql_get(res, 0, 5),
                                .capacity = jobq__pgsql_get(res, 0, 6)};
    PQclear(res);
    return 0;
}

int jobq__pgsql_counts(void *handle, jobq_slice queue, jobq_counts *counts_out)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, counts(store, queue, counts_out));
}

static int queues(pgsql_store *store, jobq_batch *out)
{
    PGresult *res;
    int rc = jobq__pgsql_run(store, ST_QUEUES, QUEUES, NULL, false, &res);

    if (rc < 0)
        return rc;
    for (int row = 0; row < PQntuples(res) && rc == 0; row++) {
        jobq_record *r = jobq_batch_add(out);

        if (!r || !jobq__pgsql_copy(res, row, 0, out, &r->queue))
            rc = jobq__error_nomem();
    }
    PQclear(res);
    return rc;
}

int jobq__pgsql_queues(void *handle, jobq_batch *out)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, queues(store, out));
}

static int now(pgsql_store *store, int64_t *now_ms_out)
{
    PGresult *res;
    int rc = jobq__pgsql_run(store, ST_NOW, NOW, NULL, false, &res);

    if (rc < 0)
        return rc;
    *now_ms_out = jobq__pgsql_get(res, 0, 0);
    PQclear(res);
    return 0;
}

int jobq__pgsql_now(void *handle, int64_t *now_ms_out)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, now(store, now_ms_out));
}

/* ---- dead jobs ------------------------------------------------------------------------------- */

static int update_dead(pgsql_store *store, jobq_update_dead_params *m)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_texts(&p, m->ids, m->count);
    jobq__pgsql_bool(&p, m->action == JOBQ_UPDATE_DEAD_DELETE);
    jobq__pgsql_bool(&p, m->dry_run);
    rc = jobq__pgsql_run(store, ST_UPDATE_DEAD, UPDATE_DEAD, &p, !m->dry_run, &res);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < m->count && i < (size_t)PQntuples(res); i++)
        m->results[i] = (int)jobq__pgsql_get(res, (int)i, 0);
    PQclear(res);
    return 0;
}

int jobq__pgsql_update_dead(void *handle, jobq_update_dead_params *m)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, update_dead(store, m));
}
