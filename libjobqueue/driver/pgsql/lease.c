/* SPDX-License-Identifier: MIT
 *
 * Worker records: renewal, deregistration and listing. Leases use the server's clock.
 */
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/clock.h"
#include "util/error.h"

#define RENEW "SELECT * FROM @.renew($1, $2, $3, $4, $5, $6, $7, $8, $9)"
#define DEREGISTER "SELECT @.deregister($1, $2)"
#define RESERVED "SELECT * FROM @.worker_reservations($1)"
#define WORKERS "SELECT * FROM @.list_workers()"

static void put_token_words(pgsql_params *p, const jobq_lease_token *tokens, size_t count, int word)
{
    jobq__pgsql_array(p, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_put_int8(p, (int64_t)tokens[i].word[word]);
    jobq__pgsql_end(p);
}

void jobq__pgsql_put_running(pgsql_params *p, const jobq_lease_token *running, size_t count)
{
    enum { SEQ = 0, NONCE = 2 };

    put_token_words(p, running, count, SEQ);
    put_token_words(p, running, count, NONCE);
}

static int renew(pgsql_store *store, jobq_renewal *r)
{
    pgsql_params p = {0};
    PGresult *res;
    bool rescued;
    int rc;

    jobq__pgsql_text(&p, r->worker);
    jobq__pgsql_int(&p, r->lease_ms);
    jobq__pgsql_put_running(&p, r->running, r->running_count);
    jobq__pgsql_text(&p, r->host);
    jobq__pgsql_int(&p, r->pid);
    jobq__pgsql_text(&p, r->queues);
    jobq__pgsql_text(&p, r->handlers);
    jobq__pgsql_int(&p, r->processes);
    rc = jobq__pgsql_run(store, ST_RENEW, RENEW, &p, false, &res);
    if (rc < 0)
        return rc;
    r->now_ms = jobq__pgsql_get(res, 0, 0);
    r->reserved = jobq__pgsql_get(res, 0, 1);
    rescued = jobq__pgsql_get(res, 0, 2);
    r->control_version = jobq__pgsql_get(res, 0, 3);
    PQclear(res);
    if (rescued)
        return jobq__error_lease_expired("postgresql", r->worker);
    return 0;
}

int jobq__pgsql_renew(void *handle, jobq_renewal *r)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, renew(store, r));
}

static int deregister(pgsql_store *store, jobq_slice worker)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_text(&p, worker);
    jobq__pgsql_int(&p, store->idle_key);
    rc = jobq__pgsql_run(store, ST_DEREGISTER, DEREGISTER, &p, false, &res);
    if (rc < 0)
        return rc;
    PQclear(res);
    store->idle_until_us = 0;
    return 0;
}

int jobq__pgsql_deregister(void *handle, jobq_slice worker)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, deregister(store, worker));
}

static int read_reserved(const PGresult *res, jobq_batch *out)
{
    for (int row = 0; row < PQntuples(res); row++) {
        jobq_record *r = jobq_batch_add(out);

        if (!r || !jobq__pgsql_copy(res, row, 0, out, &r->id) ||
            !jobq__pgsql_copy(res, row, 1, out, &r->queue))
            return jobq__error_nomem();
        r->fence = jobq__pgsql_get(res, row, 3);
        r->state = PG_RESERVED;
        r->cancel = (uint8_t)jobq__pgsql_get(res, row, 5);
        r->token.word[0] = (uint64_t)jobq__pgsql_get(res, row, 2);
        r->token.word[1] = (uint64_t)r->fence;
        r->token.word[2] = (uint64_t)jobq__pgsql_get(res, row, 4);
    }
    return 0;
}

int jobq__pgsql_list_reserved(void *handle, jobq_slice worker, jobq_batch *out)
{
    pgsql_store *store = handle;
    pgsql_params p = {0};
    PGresult *res;
    int rc = jobq__pgsql_enter(store, false);

    if (rc < 0)
        return rc;
    jobq__pgsql_text(&p, worker);
    rc = jobq__pgsql_run(store, ST_RESERVED, RESERVED, &p, false, &res);
    if (rc == 0) {
        rc = read_reserved(res, out);
        PQclear(res);
    }
    return jobq__pgsql_leave(store, rc);
}

static int read_workers(const PGresult *res, jobq_batch *out)
{
    for (int row = 0; row < PQntuples(res); row++) {
        jobq_worker_record *r = jobq_batch_add_worker(out);

        if (!r || !jobq__pgsql_copy(res, row, 0, out, &r->id) ||
            !jobq__pgsql_copy(res, row, 1, out, &r->host) ||
            !jobq__pgsql_copy(res, row, 2, out, &r->queues) ||
            !jobq__pgsql_copy(res, row, 3, out, &r->handlers))
            return jobq__error_nomem();
        r->pid = jobq__pgsql_get(res, row, 4);
        r->processes = jobq__pgsql_get(res, row, 5);
        r->started_at_ms = jobq__pgsql_get(res, row, 6);
        r->lease_expires_at_ms = jobq__pgsql_get(res, row, 7);
        r->lease_ms = jobq__pgsql_get(res, row, 8);
        r->running = jobq__pgsql_get(res, row, 9);
        r->reserved = jobq__pgsql_get(res, row, 10);
    }
    return 0;
}

int jobq__pgsql_workers(void *handle, jobq_batch *out)
{
    pgsql_store *store = handle;
    PGresult *res;
    int rc = jobq__pgsql_enter(store, false);

    if (rc < 0)
        return rc;
    rc = jobq__pgsql_run(store, ST_WORKERS, WORKERS, NULL, false, &res);
    if (rc == 0) {
        rc = read_workers(res, out);
        PQclear(res);
    }
    return jobq__pgsql_leave(store, rc);
}
