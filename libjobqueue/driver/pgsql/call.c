/* SPDX-License-Identifier: MIT
 *
 * Executes statements with a deadline. libpq's blocking functions have no timeout, so only its
 * asynchronous API is used. Input is consumed while sending, to avoid a deadlock with the server.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

enum { ATTEMPTS = 10, AGAIN = 1 };

/* ---- waiting for the socket ------------------------------------------------------------------ */

int jobq__pgsql_poll(pgsql_store *store, bool writing)
{
    for (;;) {
        int64_t left_us = store->deadline_us - jobq__clock_mono_us();
        struct pollfd fd = {.fd = PQsocket(store->conn), .events = POLLIN};
        int n;

        if (left_us <= 0)
            return JOBQ_ETIMEOUT;
        if (writing)
            fd.events |= POLLOUT;
        n = poll(&fd, 1, (int)(left_us / 1000 < 60000 ? left_us / 1000 + 1 : 60000));
        if (n > 0)
            return 0;
        if (n < 0 && errno != EINTR)
            return JOBQ_EIO;
    }
}

static int flush(pgsql_store *store)
{
    int rc;

    for (;;) {
        rc = PQflush(store->conn);
        store->sent = rc == 0;
        if (rc <= 0)
            return rc ? JOBQ_EIO : 0;
        rc = jobq__pgsql_poll(store, true);
        if (rc < 0)
            return rc;
        if (!PQconsumeInput(store->conn))
            return JOBQ_EIO;
    }
}

/* Reads the next result. *res_out is NULL after the last one. */
static int next_result(pgsql_store *store, PGresult **res_out)
{
    while (PQisBusy(store->conn)) {
        int rc = jobq__pgsql_poll(store, false);

        if (rc < 0)
            return rc;
        if (!PQconsumeInput(store->conn))
            break; /* input received earlier may contain the server's error */
    }
    *res_out = PQgetResult(store->conn);
    return 0;
}

/* The driver does not support the COPY protocol. */
static bool is_copy(const PGresult *res)
{
    ExecStatusType status = PQresultStatus(res);

    return status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH;
}

static bool is_success(const PGresult *res)
{
    ExecStatusType status = PQresultStatus(res);

    return status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK;
}

static bool is_reliable(const pgsql_store *store, const PGresult *res)
{
    return res && !store->unreplicated &&
           (!is_success(res) || PQstatus(store->conn) != CONNECTION_BAD);
}

/* Reads all results, because the server commits after it has sent the rows. */
static int read_results(pgsql_store *store, PGresult **res_out)
{
    PGresult *kept = NULL, *res;
    int rc = flush(store);

    while (rc == 0 && (rc = next_result(store, &res)) == 0 && res) {
        if (kept && !is_success(kept)) {
            PQclear(res); /* keep the first error, which is the cause */
            continue;
        }
        /* A session that is terminated after its last result may already have committed. */
        if (kept && jobq__pgsql_state_is(res, "57P01"))
            rc = JOBQ_EIO;
        PQclear(kept);
        kept = res;
        if (is_copy(res)) {
            store->broken = true;
            break;
        }
    }
    if (rc < 0 || !is_reliable(store, kept)) {
        PQclear(kept);
        return rc ? rc : JOBQ_EIO;
    }
    *res_out = kept;
    return 0;
}

static int handle_lost_reply(pgsql_store *store, int rc, bool write)
{
    bool in_doubt = write && store->sent;

    store->host++; /* try this host last */
    if (store->pid) {
        store->lost_pid = store->pid;
        store->lost_backend_start_us = store->backend_start_us;
    }
    return rc == JOBQ_ETIMEOUT ? jobq__pgsql_timeout_error(store, in_doubt)
                               : jobq__pgsql_connection_error(store, in_doubt);
}

/* ---- statements ------------------------------------------------------------------------------ */

static int set_values(pgsql_params *p)
{
    if (p->bytes.failed)
        return jobq__error_nomem();
    for (int i = 0; i < p->n; i++) {
        /* libpq treats a NULL pointer as SQL NULL, so an empty value needs a valid pointer. */
        p->values[i] = p->lengths[i] < 0    ? NULL
                       : p->lengths[i] == 0 ? ""
                                            : p->bytes.p + p->offsets[i];
        p->formats[i] = 1;
    }
    return 0;
}

static const char *get_expanded_sql(pgsql_store *store, pgsql_statement which, const char *sql)
{
    if (!store->expanded_sql[which])
        store->expanded_sql[which] = jobq__pgsql_expand(store, sql);
    return store->expanded_sql[which];
}

/* Waits for the result of a command that does not modify jobs. */
static int expect_success(pgsql_store *store)
{
    PGresult *res = NULL;
    int rc = read_results(store, &res);

    if (rc < 0)
        return handle_lost_reply(store, rc, false);
    if (!is_success(res))
        rc = jobq__pgsql_server_error(store, res, false);
    PQclear(res);
    return rc;
}

static int prepare(pgsql_store *store, pgsql_statement which, const pgsql_params *p)
{
    char name[24];
    int rc;

    snprintf(name, sizeof(name), "jobqueue_%d", (int)which);
    if (!PQsendPrepare(store->conn, name, store->expanded_sql[which], p->n, p->types))
        return jobq__pgsql_connection_error(store, false);
    rc = expect_success(store);
    store->prepared[which] = rc == 0;
    return rc;
}

/* A statement is prepared only at its second use, so that a single use takes one round trip. */
static bool send_call(pgsql_store *store, pgsql_statement which, const pgsql_params *p)
{
    char name[24];

    snprintf(name, sizeof(name), "jobqueue_%d", (int)which);
    if (!store->prepared[which])
        return PQsendQueryParams(store->conn, store->expanded_sql[which], p->n, p->types, p->values,
                                 p->lengths, p->formats, 1);
    return PQsendQueryPrepared(store->conn, name, p->n, p->values, p->lengths, p->formats, 1);
}

/* Returns AGAIN after a transient error. */
static int call_once(pgsql_store *store, pgsql_statement which, const pgsql_params *p, bool write,
                     bool last, PGresult **res_out)
{
    PGresult *res = NULL;
    bool known = store->pooled || store->prepared[which] || !store->used[which];
    int rc = known ? 0 : prepare(store, which, p);

    if (rc < 0)
        return rc;
    store->used[which] = !store->pooled;
    store->sent = false;
    if (!send_call(store, which, p))
        return jobq__pgsql_connection_error(store, false);
    rc = read_results(store, &res);
    if (rc < 0)
        return handle_lost_reply(store, rc, write);
    if (is_success(res)) {
        *res_out = res;
        return 0;
    }
    last |= store->in_transaction; /* the whole transaction is aborted, so a retry is not possible
                                      here */
    rc = !last && jobq__pgsql_is_transient(res)
             ? AGAIN
             : jobq__pgsql_server_error(store, res, write && store->sent);
    PQclear(res);
    return rc;
}

static void back_off(int attempt)
{
    struct timespec delay = {0, (long)(jobq__rng_unit() * 2e6 * (attempt + 1))};

    nanosleep(&delay, NULL);
}

int jobq__pgsql_run(pgsql_store *store, pgsql_statement which, const char *sql,
                    pgsql_params *params, bool write, PGresult **res_out)
{
    pgsql_params none = {0}, *p = params ? params : &none;
    int rc = set_values(p);

    if (rc == 0 && !get_expanded_sql(store, which, sql))
        rc = jobq__error_code();
    if (rc == 0)
        rc = AGAIN;
    for (int i = 0; rc == AGAIN && i < ATTEMPTS; i++) {
        if (i)
            back_off(i);
        rc = call_once(store, which, p, write && !store->in_transaction,
                       i == ATTEMPTS - 1 || jobq__clock_mono_us() >= store->deadline_us, res_out);
    }
    jobq__buf_free(&p->bytes);
    return rc;
}

int jobq__pgsql_command(pgsql_store *store, const char *sql)
{
    if (!PQsendQuery(store->conn, sql))
        return jobq__pgsql_connection_error(store, false);
    return expect_success(store);
}

/* ---- explicit transactions ------------------------------------------------------------------- */

#define BEGIN_USER_SQL "BEGIN; SET LOCAL search_path TO DEFAULT"
/* Undoes any settings changed by application SQL and restores the safe search path. This is not
 * used behind a pooler, where the session is shared. */
#define COMMIT_USER_SQL "COMMIT; RESET ROLE; RESET ALL; SET search_path = pg_catalog, pg_temp"

int jobq__pgsql_begin(pgsql_store *store)
{
    int rc = jobq__pgsql_command(store, BEGIN_USER_SQL);

    store->in_transaction = rc == 0;
    store->broken |= rc < 0; /* BEGIN may have succeeded */
    return rc;
}

static int commit(pgsql_store *store)
{
    PGresult *res = NULL;
    int rc;

    store->sent = false;
    if (!PQsendQuery(store->conn, store->pooled ? "COMMIT" : COMMIT_USER_SQL))
        return jobq__pgsql_connection_error(store, false);
    rc = read_results(store, &res);
    if (rc < 0)
        return handle_lost_reply(store, rc, true);
    if (!is_success(res))
        rc = jobq__pgsql_user_sql_error(store, res, "transaction", store->sent);
    PQclear(res);
    return rc;
}

int jobq__pgsql_finish(pgsql_store *store, int rc)
{
    struct jobq_error saved;

    store->in_transaction = false;
    if (rc == 0)
        return commit(store);
    jobq__error_save(&saved);
    if (!store->broken)
        store->broken = jobq__pgsql_command(store, "ROLLBACK") < 0;
    jobq__error_restore(&saved);
    return rc;
}

int jobq__pgsql_run_user_sql(pgsql_store *store, const char *sql, const pgsql_user_params *params,
                             PGresult **res_out)
{
    int rc;

    store->sent = false;
    if (!PQsendQueryParams(store->conn, sql, params->n, params->types, params->values,
                           params->lengths, params->formats, 0))
        return jobq__pgsql_connection_error(store, false);
    rc = read_results(store, res_out);
    return rc < 0 ? handle_lost_reply(store, rc, false) : 0;
}
