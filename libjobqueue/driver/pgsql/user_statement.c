/* SPDX-License-Identifier: MIT
 *
 * Executes guards and fenced statements. Each runs in one transaction with its push or lease check.
 * Values are always passed as parameters: integers as bigint, doubles as double precision and bytes
 * as bytea. Strings are untyped, so the server infers their type as it does for a quoted literal.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/application.sql.inc"
#include "util/alloc.h"
#include "util/str.h"

enum { MAX_ATTEMPTS = 5 };

/* ---- values ---------------------------------------------------------------------------------- */

typedef struct {
    const char *kind; /* JOBQ__SQL_GUARD or JOBQ__SQL_FENCED */
    pgsql_user_params args;
    char numbers[PG_MAX_USER_PARAMS][40]; /* numeric values in text format */
    char *sql;                            /* NUL-terminated, as are the values */
    jobq__arena arena;
} encoded_statement;

static const char *copy_string(encoded_statement *encoded, jobq_slice value)
{
    char *copy = jobq__arena_alloc(&encoded->arena, value.n + 1);

    if (copy) {
        if (value.n)
            memcpy(copy, value.p, value.n);
        copy[value.n] = '\0';
    }
    return copy;
}

static int encode_bytes(encoded_statement *encoded, int index, const jobq_param *value)
{
    pgsql_user_params *args = &encoded->args;

    args->values[index] = copy_string(encoded, value->bytes);
    if (!args->values[index])
        return jobq__error_nomem();
    if (value->type == JOBQ_PARAM_BYTES) {
        args->types[index] = PG_BYTEA;
        args->formats[index] = 1; /* binary */
        args->lengths[index] = (int)value->bytes.n;
    } else if (strlen(args->values[index]) != value->bytes.n) {
        return jobq__sql_statement_error("postgresql", encoded->kind,
                                         "has a NUL byte in string parameter %d; pass it as bytes",
                                         index + 1);
    }
    return 0;
}

static int encode_value(encoded_statement *encoded, int index, const jobq_param *value)
{
    pgsql_user_params *args = &encoded->args;

    args->values[index] = encoded->numbers[index];
    switch (value->type) {
    case JOBQ_PARAM_INT:
        args->types[index] = PG_INT8;
        snprintf(encoded->numbers[index], sizeof(encoded->numbers[index]), "%lld",
                 (long long)value->integer);
        return 0;
    case JOBQ_PARAM_DOUBLE:
        args->types[index] = PG_FLOAT8;
        jobq__str_put_double(encoded->numbers[index], /* digits */ 17, value->real);
        return 0;
    case JOBQ_PARAM_TEXT:
    case JOBQ_PARAM_BYTES:
        return encode_bytes(encoded, index, value);
    default:
        args->values[index] = NULL;
        return 0;
    }
}

static int encode_statement(encoded_statement *encoded, const jobq_statement *statement)
{
    int rc = 0;

    if (statement->param_count > PG_MAX_USER_PARAMS)
        return jobq__sql_statement_error("postgresql", encoded->kind,
                                         "has %zu values (allowed: at most %d)",
                                         statement->param_count, PG_MAX_USER_PARAMS);
    encoded->sql = (char *)copy_string(encoded, statement->text);
    if (!encoded->sql)
        return jobq__error_nomem();
    if (strlen(encoded->sql) != statement->text.n)
        return jobq__sql_statement_error("postgresql", encoded->kind, "contains a NUL byte");
    encoded->args.count = (int)statement->param_count;
    for (int i = 0; i < encoded->args.count && rc == 0; i++)
        rc = encode_value(encoded, i, &statement->params[i]);
    return rc;
}

/* ---- execution ------------------------------------------------------------------------------- */

static int check_result(pgsql_store *store, const encoded_statement *encoded, const PGresult *res)
{
    switch (PQresultStatus(res)) {
    case PGRES_TUPLES_OK:
    case PGRES_COMMAND_OK:
        if (PQtransactionStatus(store->conn) == PQTRANS_INTRANS)
            return 0;
        return jobq__sql_statement_error("postgresql", encoded->kind,
                                         "must not end the transaction");
    case PGRES_EMPTY_QUERY:
        return jobq__sql_statement_error("postgresql", encoded->kind, "is empty");
    case PGRES_COPY_IN:
    case PGRES_COPY_OUT:
    case PGRES_COPY_BOTH:
        return jobq__sql_statement_error("postgresql", encoded->kind,
                                         "must not use COPY to or from the client");
    default:
        return jobq__pgsql_user_sql_error(store, res, encoded->kind, /* in_doubt */ false);
    }
}

static int execute_statement(pgsql_store *store, const char *kind, const jobq_statement *statement,
                             PGresult **res_out)
{
    encoded_statement *encoded = jobq__zalloc(sizeof(*encoded));
    int rc;

    if (!encoded)
        return jobq__error_nomem();
    encoded->kind = kind;
    rc = encode_statement(encoded, statement);
    if (rc == 0)
        rc = jobq__pgsql_run_user_sql(store, encoded->sql, &encoded->args, res_out);
    if (rc == 0) {
        rc = check_result(store, encoded, *res_out);
        if (rc < 0)
            PQclear(*res_out);
    }
    jobq__arena_free(&encoded->arena);
    jobq__free(encoded);
    return rc;
}

/* ---- guards ---------------------------------------------------------------------------------- */

static bool is_number(Oid type)
{
    return type == PG_INT2 || type == PG_INT4 || type == PG_INT8 || type == PG_FLOAT4 ||
           type == PG_FLOAT8 || type == PG_NUMERIC;
}

static bool is_true(const PGresult *res)
{
    const char *value;

    if (PQntuples(res) == 0 || PQnfields(res) == 0 || PQgetisnull(res, 0, 0))
        return false;
    value = PQgetvalue(res, 0, 0);
    if (PQftype(res, 0) == PG_BOOL)
        return value[0] == 't';
    if (is_number(PQftype(res, 0)))
        return jobq__str_to_double(value) != 0;
    /* bytea starts with "\x" */
    return PQgetlength(res, 0, 0) > (PQftype(res, 0) == PG_BYTEA ? 2 : 0);
}

/* Returns 1 if the guard is true. If it is false, rolls back its writes and returns 0. */
static int evaluate_guard(pgsql_store *store, const jobq_statement *guard)
{
    PGresult *res = NULL;
    int rc = jobq__pgsql_command(store, SQL_BEFORE_GUARD);

    rc = rc ? rc : execute_statement(store, JOBQ__SQL_GUARD, guard, &res);
    if (rc < 0)
        return rc;
    rc = is_true(res);
    PQclear(res);
    return rc ? rc : jobq__pgsql_command(store, SQL_UNDO_GUARD);
}

/* A duplicate id takes precedence over a false guard. */
static int push_one(pgsql_store *store, jobq_push *item)
{
    pgsql_params args = {0};
    int64_t id_exists = false;
    int rc = item->guard ? evaluate_guard(store, item->guard) : 1;

    if (rc != 0)
        return rc < 0 ? rc : jobq__pgsql_push_checked(store, item);
    jobq__pgsql_add_text(&args, item->id);
    rc = jobq__pgsql_run_integers(store, SQL_ID_EXISTS, &args, PG_SAFE_TO_RETRY, &id_exists, 1);
    item->result = id_exists ? JOBQ_EEXISTS : JOBQ_EGUARD;
    return rc;
}

static int push_all(pgsql_store *store, jobq_push *items, size_t count)
{
    int rc = jobq__pgsql_begin(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = push_one(store, &items[i]);
    return jobq__pgsql_finish(store, rc);
}

/* After a deadlock or lock conflict the transaction was rolled back, so it is safe to retry. */
static bool should_retry(const pgsql_store *store, int rc, int attempt)
{
    return rc == JOBQ_EBUSY && !store->broken && attempt < MAX_ATTEMPTS;
}

int jobq__pgsql_push_guarded(pgsql_store *store, jobq_push *items, size_t count)
{
    int attempt = 0, rc;

    do
        rc = push_all(store, items, count);
    while (should_retry(store, rc, ++attempt));
    return rc;
}

/* ---- fenced statements ----------------------------------------------------------------------- */

static int read_bytes(const PGresult *res, jobq_batch *out, jobq_param *value)
{
    size_t count = 0;
    unsigned char *bytes = PQunescapeBytea((const unsigned char *)PQgetvalue(res, 0, 0), &count);

    if (!bytes)
        return jobq__error_nomem();
    value->bytes = jobq_batch_copy(out, bytes, count);
    PQfreemem(bytes);
    return value->bytes.p ? 0 : jobq__error_nomem();
}

static int read_value(const PGresult *res, jobq_batch *out, jobq_param *value)
{
    const char *string = PQgetvalue(res, 0, 0);

    value->type = JOBQ_PARAM_NULL;
    if (PQgetisnull(res, 0, 0))
        return 0;
    switch (PQftype(res, 0)) {
    case PG_BOOL:
        *value = (jobq_param){.type = JOBQ_PARAM_INT, .integer = string[0] == 't'};
        return 0;
    case PG_INT2:
    case PG_INT4:
    case PG_INT8:
        *value = (jobq_param){.type = JOBQ_PARAM_INT, .integer = strtoll(string, NULL, 10)};
        return 0;
    case PG_FLOAT4:
    case PG_FLOAT8:
        *value = (jobq_param){.type = JOBQ_PARAM_DOUBLE, .real = jobq__str_to_double(string)};
        return 0;
    case PG_BYTEA:
        value->type = JOBQ_PARAM_BYTES;
        return read_bytes(res, out, value);
    default:
        value->type = JOBQ_PARAM_TEXT;
        return jobq__pgsql_copy(res, 0, 0, out, &value->bytes) ? 0 : jobq__error_nomem();
    }
}

/* Without a row, the value is the number of changed rows, which is 0 for a query. */
static int read_result(const PGresult *res, jobq_fenced_params *params)
{
    params->value = (jobq_param){0};
    if (PQntuples(res) > 0 && PQnfields(res) > 0)
        return read_value(res, params->out, &params->value);
    params->value.type = JOBQ_PARAM_INT;
    params->value.integer = PQresultStatus(res) == PGRES_TUPLES_OK && PQnfields(res) > 0
                                ? 0
                                : strtoll(PQcmdTuples((PGresult *)res), NULL, 10);
    return 0;
}

/* The reservation stays locked, so the job cannot be acknowledged or given to another worker until
 * the commit. */
static int run_fenced(pgsql_store *store, jobq_fenced_params *params)
{
    pgsql_params args = {0};
    PGresult *res = NULL;
    int64_t has_lease = false;
    int rc = jobq__pgsql_begin(store);

    if (rc < 0)
        return rc;
    jobq__pgsql_add_text(&args, params->worker);
    jobq__pgsql_add_int(&args, jobq__sql_token_seq(params->token));
    jobq__pgsql_add_int(&args, jobq__sql_token_nonce(params->token));
    rc = jobq__pgsql_run_integers(store, SQL_LOCK_RESERVATION, &args, PG_SAFE_TO_RETRY, &has_lease,
                                  1);
    params->result = has_lease ? 0 : JOBQ_ELEASE;
    if (has_lease) {
        rc = execute_statement(store, JOBQ__SQL_FENCED, &params->statement, &res);
        if (rc == 0) {
            rc = read_result(res, params);
            PQclear(res);
        }
    }
    return jobq__pgsql_finish(store, rc);
}

int jobq__pgsql_execute_fenced(void *handle, jobq_fenced_params *params)
{
    pgsql_store *store = handle;
    int attempt = 0, rc = jobq__pgsql_enter(store);

    if (rc < 0)
        return rc;
    do
        rc = run_fenced(store, params);
    while (should_retry(store, rc, ++attempt));
    return jobq__pgsql_leave(store, rc);
}
