/* SPDX-License-Identifier: MIT
 *
 * Executes statements with a deadline. libpq's blocking functions have no timeout, so only its
 * asynchronous API is used. Input is consumed while sending, to avoid a deadlock with the server.
 *
 * A statement is repeated after a deadlock or serialization failure.
 */
#include <errno.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/platform.h"
#include "util/rng.h"

enum { MAX_ATTEMPTS = 10, BACKOFF_STEP_NS = 2000000 };
enum { TRY_AGAIN = 1 };     /* a return value besides 0 and the negative error codes */
enum { BINARY_FORMAT = 1 }; /* libpq's code for binary parameters and results */

/* ---- the markers in SQL files ---------------------------------------------------------------- */

/* Replaces the markers in the driver's SQL files. `@.name` becomes the qualified name of one of the
 * store's objects: "schema".jobqueue_name. {SCHEMA} becomes the quoted name of the schema, and
 * {CHANNEL} the store's notification channel. {LISTEN} becomes the option `listen`, which differs
 * between clients, so stored functions must not contain it. Constants are replaced earlier, by
 * embed-sql.sh. */

static bool starts_with(const char *sql, const char *name)
{
    return strncmp(sql, name, strlen(name)) == 0;
}

/* Appends the value of the placeholder at `sql`, or else one character. Returns the bytes read. */
static size_t expand_one(const pgsql_store *store, const char *sql, jobq__buf *out)
{
    const struct {
        const char *name, *value;
    } strings[] = {
        {"{SCHEMA}", store->schema},
        {"{CHANNEL}", store->channel},
        {"{LISTEN}", store->config->listen ? "true" : "false"},
    };

    if (starts_with(sql, "@.")) {
        jobq__buf_addf(out, "%s.jobqueue_", store->schema);
        return strlen("@.");
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        if (starts_with(sql, strings[i].name)) {
            jobq__buf_adds(out, strings[i].value);
            return strlen(strings[i].name);
        }
    }
    jobq__buf_addc(out, *sql);
    return 1;
}

char *jobq__pgsql_expand(const pgsql_store *store, const char *sql)
{
    jobq__buf expanded = {0};
    char *copy;

    while (*sql) {
        const size_t literal = strcspn(sql, "@{");

        jobq__buf_add(&expanded, sql, literal);
        sql += literal;
        if (*sql)
            sql += expand_one(store, sql, &expanded);
    }
    jobq__buf_addc(&expanded, '\0');
    copy = expanded.failed ? NULL : jobq__memdup(expanded.p, expanded.n);
    jobq__buf_free(&expanded);
    if (!copy)
        jobq__error_nomem();
    return copy;
}

/* ---- waiting for the socket ------------------------------------------------------------------ */

/* Waits for poll() events on the socket. Returns 0, JOBQ_ETIMEOUT or JOBQ_EIO without setting an
 * error message. */
static int wait_socket(const PGconn *conn, short events, int64_t deadline_us)
{
    for (;;) {
        const int64_t remaining_us = deadline_us - jobq__clock_mono_us();
        struct pollfd fd = {.fd = PQsocket(conn), .events = events};
        int ready;

        if (remaining_us <= 0)
            return JOBQ_ETIMEOUT;
        ready = jobq__os_poll_us(&fd, 1, remaining_us);
        if (ready > 0)
            return 0;
        if (ready < 0 && errno != EINTR)
            return JOBQ_EIO;
    }
}

/* Writes the request to the socket, and sets store->sent once all of it is written. Only then can
 * the server have executed it. */
static int flush(pgsql_store *store)
{
    int rc;

    for (;;) {
        rc = PQflush(store->conn);
        store->sent = rc == 0;
        if (rc <= 0)
            return rc ? JOBQ_EIO : 0;
        rc = wait_socket(store->conn, POLLIN | POLLOUT, store->deadline_us);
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
        int rc = wait_socket(store->conn, POLLIN, store->deadline_us);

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

/* Returns whether `res` can be reported as the statement's outcome. */
static bool is_reliable(const pgsql_store *store, const PGresult *res)
{
    if (!res)
        return false;
    /* The server has warned that it stopped waiting for its synchronous standbys, so a failover
     * could still undo the commit. */
    if (store->unreplicated)
        return false;
    /* The rows arrive before the commit, which a lost connection leaves unconfirmed. */
    if (is_success(res) && PQstatus(store->conn) == CONNECTION_BAD)
        return false;
    return true;
}

/* Sends the pending request and reads all of its results. Stopping at the rows would miss a failed
 * commit, which the server reports after them.
 *
 * Returns 0 and sets *res_out to the first error result or, if there is none, the last result.
 * Without a reliable reply, returns JOBQ_ETIMEOUT or JOBQ_EIO and sets no error message. */
static int flush_and_read_results(pgsql_store *store, PGresult **res_out)
{
    static const char admin_shutdown[] = "57P01";
    PGresult *outcome = NULL, *res;
    int rc = flush(store);

    while (rc == 0) {
        rc = next_result(store, &res);
        if (rc != 0 || !res)
            break;
        if (outcome && !is_success(outcome)) {
            PQclear(res); /* keep the first error, which is the cause */
            continue;
        }
        /* The statement succeeded, and then an administrator ended the session. The commit may have
         * happened in between, so this counts as a lost reply and not as a failed statement. */
        if (outcome && jobq__pgsql_state_is(res, admin_shutdown))
            rc = JOBQ_EIO;
        PQclear(outcome);
        outcome = res;
        if (is_copy(res)) {
            store->broken = true;
            break;
        }
    }

    if (rc < 0 || !is_reliable(store, outcome)) {
        PQclear(outcome);
        return rc ? rc : JOBQ_EIO;
    }
    *res_out = outcome;
    return 0;
}

/* Reports a reply that never arrived. The backend may still be executing the statement, so its pid
 * is saved and the next connection terminates it. */
static int handle_lost_reply(pgsql_store *store, int rc, bool report_unknown)
{
    bool in_doubt = report_unknown && store->sent;

    store->host_index++; /* the next connection starts with the next host */
    if (store->pid) {    /* 0 behind a pooler, whose backends also serve other clients */
        store->lost_pid = store->pid;
        store->lost_backend_start_us = store->backend_start_us;
    }
    return rc == JOBQ_ETIMEOUT ? jobq__pgsql_timeout_error(store, in_doubt)
                               : jobq__pgsql_connection_error(store, in_doubt);
}

/* ---- statements ------------------------------------------------------------------------------ */

/* Fills in the arrays of pointers and formats that libpq takes. This is done last, because the
 * buffer can move while parameters are added. */
static int finish_params(pgsql_params *args)
{
    if (args->bytes.failed)
        return jobq__error_nomem();
    for (int i = 0; i < args->count; i++) {
        /* libpq treats a NULL pointer as SQL NULL, so an empty value needs a valid pointer. */
        if (args->lengths[i] < 0)
            args->values[i] = NULL;
        else if (args->lengths[i] == 0)
            args->values[i] = "";
        else
            args->values[i] = args->bytes.p + args->offsets[i];
        args->formats[i] = BINARY_FORMAT;
    }
    return 0;
}

/* Returns the cache entry of a query, or NULL if out of memory. Queries are string constants and
 * are compared by address. The cache has more entries than the driver has queries, so the search
 * always ends. */
static pgsql_statement *find_or_add_statement(pgsql_store *store, const char *sql)
{
    pgsql_statement *statement = store->statements;

    while (statement->sql && statement->sql != sql)
        statement++;
    if (!statement->sql)
        store->statement_count++;
    statement->sql = sql;
    if (!statement->expanded)
        statement->expanded = jobq__pgsql_expand(store, sql);
    return statement->expanded ? statement : NULL;
}

/* Completes a command such as PREPARE or LISTEN, whose lost reply leaves no job in doubt. */
static int expect_success(pgsql_store *store)
{
    PGresult *res = NULL;
    int rc = flush_and_read_results(store, &res);

    if (rc < 0)
        return handle_lost_reply(store, rc, /* report_unknown */ false);
    if (!is_success(res))
        rc = jobq__pgsql_server_error(store, res, /* in_doubt */ false);
    PQclear(res);
    return rc;
}

/* Passes a statement to libpq for execution. A statement is prepared only at its second use, so
 * that a single use takes one round trip. Behind a connection pooler it is never prepared. */
static int send_statement(pgsql_store *store, pgsql_statement *statement, const pgsql_params *args)
{
    char name[24];
    int rc, queued;

    snprintf(name, sizeof(name), "jobqueue_%d", (int)(statement - store->statements));
    if (statement->used && !statement->prepared && !store->pooled) {
        if (!PQsendPrepare(store->conn, name, statement->expanded, args->count, args->types))
            return jobq__pgsql_connection_error(store, /* in_doubt */ false);
        rc = expect_success(store);
        if (rc < 0)
            return rc;
        statement->prepared = true;
    }
    statement->used = !store->pooled; /* a use behind a pooler does not count */
    store->sent = false;
    if (statement->prepared)
        queued = PQsendQueryPrepared(store->conn, name, args->count, args->values, args->lengths,
                                     args->formats, BINARY_FORMAT);
    else
        queued = PQsendQueryParams(store->conn, statement->expanded, args->count, args->types,
                                   args->values, args->lengths, args->formats, BINARY_FORMAT);
    return queued ? 0 : jobq__pgsql_connection_error(store, /* in_doubt */ false);
}

/* Returns 0 with the result in *res_out, or an error. If `may_retry` is set, a deadlock or
 * serialization failure returns TRY_AGAIN instead. */
static int read_statement_result(pgsql_store *store, bool report_unknown, bool may_retry,
                                 PGresult **res_out)
{
    PGresult *res = NULL;
    int rc = flush_and_read_results(store, &res);

    if (rc < 0)
        return handle_lost_reply(store, rc, report_unknown);
    if (is_success(res)) {
        *res_out = res;
        return 0;
    }
    rc = may_retry && jobq__pgsql_is_transient(res) && PQstatus(store->conn) == CONNECTION_OK
             ? TRY_AGAIN
             : jobq__pgsql_server_error(store, res, report_unknown && store->sent);
    PQclear(res);
    return rc;
}

static void back_off(int attempt)
{
    struct timespec delay = {0, (long)(jobq__rng_unit() * BACKOFF_STEP_NS * (attempt + 1))};

    nanosleep(&delay, NULL);
}

static int run_with_retries(pgsql_store *store, pgsql_statement *statement,
                            const pgsql_params *args, bool report_unknown, PGresult **res_out)
{
    for (int attempt = 1;; attempt++) {
        const bool may_retry = attempt < MAX_ATTEMPTS && jobq__clock_mono_us() < store->deadline_us;
        int rc = send_statement(store, statement, args);

        rc = rc ? rc : read_statement_result(store, report_unknown, may_retry, res_out);
        if (rc != TRY_AGAIN)
            return rc;
        back_off(attempt);
    }
}

int jobq__pgsql_run(pgsql_store *store, const char *sql, pgsql_params *args,
                    pgsql_lost_reply lost_reply, PGresult **res_out)
{
    const bool report_unknown = lost_reply == PG_REPORT_UNKNOWN;
    pgsql_statement *statement = find_or_add_statement(store, sql);
    pgsql_params none = {0};
    int rc;

    args = args ? args : &none;
    rc = statement ? finish_params(args) : jobq__error_code();
    if (rc == 0)
        rc = run_with_retries(store, statement, args, report_unknown, res_out);
    jobq__buf_free(&args->bytes);
    return rc;
}

int jobq__pgsql_run_integers(pgsql_store *store, const char *sql, pgsql_params *args,
                             pgsql_lost_reply lost_reply, int64_t *values, int count)
{
    PGresult *res = NULL;
    const int rc = jobq__pgsql_run(store, sql, args, lost_reply, &res);

    return rc ? rc : jobq__pgsql_read_integers_and_free(res, values, count);
}

int jobq__pgsql_command(pgsql_store *store, const char *sql)
{
    char *expanded = jobq__pgsql_expand(store, sql);
    bool queued;

    if (!expanded)
        return jobq__error_code();
    queued = PQsendQuery(store->conn, expanded);
    jobq__free(expanded);
    return queued ? expect_success(store)
                  : jobq__pgsql_connection_error(store, /* in_doubt */ false);
}
