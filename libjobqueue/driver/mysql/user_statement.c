/* SPDX-License-Identifier: MIT
 *
 * Executes SQL supplied by the application: guards (queries that must be true for a push to
 * proceed) and fenced statements (executed only while the worker still owns its job). The SQL is
 * always prepared, which rules out multiple statements and keeps values out of the SQL text. It
 * runs in the driver's transaction and must not end it.
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/lease.sql.inc"
#include "util/str.h"

enum { BINARY_CHARSET = 63, SAFE_INT64_DIGITS = 18 };

/* ---- validation ------------------------------------------------------------------------------ */

/* Returns the end of the comment at p, or NULL if there is none. Executable comments, which start
 * with ! or M!, are not skipped. */
static const char *skip_comment(const char *p, const char *end)
{
    const char *stop = NULL;

    if (end - p > 2 && p[0] == '/' && p[1] == '*' && p[2] != '!' && p[2] != 'M') {
        stop = memmem(p + 2, (size_t)(end - p) - 2, "*/", 2);
        return stop ? stop + 2 : NULL;
    }
    if (end - p > 1 && (*p == '#' || (p[0] == '-' && p[1] == '-')))
        stop = memchr(p, '\n', (size_t)(end - p));
    return stop ? stop + 1 : NULL;
}

static jobq_slice skip_to_keyword(jobq_slice s)
{
    const char *p = s.p, *end = p + s.n, *after;

    for (;;) {
        while (p < end && (isspace((unsigned char)*p) || *p == '('))
            p++;
        after = skip_comment(p, end);
        if (!after)
            return jobq__slice(p, (size_t)(end - p));
        p = after;
    }
}

/* Allows only the statement types in `allowed`, which are separated by ", ". Others could end the
 * transaction or change the session. */
static int check_keyword(const jobq_statement *statement, const char *kind, const char *allowed)
{
    const jobq_slice sql = skip_to_keyword(statement->text);
    size_t length = 0;

    while (length < sql.n && isalnum(((const unsigned char *)sql.p)[length]))
        length++;
    for (const char *keyword = allowed; *keyword; keyword += strspn(keyword, ", ")) {
        const size_t keyword_length = strcspn(keyword, ",");

        if (length == keyword_length && strncasecmp(sql.p, keyword, length) == 0)
            return 0;
        keyword += keyword_length;
    }
    return jobq__sql_statement_error(
        "mysql", kind, "must be a single statement of a supported type (allowed: %s)", allowed);
}

/* ---- execution ------------------------------------------------------------------------------- */

typedef struct {
    MYSQL_STMT *stmt;
    const char *kind; /* JOBQ__SQL_GUARD or JOBQ__SQL_FENCED */
    /* The first column of the result: */
    int64_t integer;
    double real;
    unsigned long length;
    my_bool is_null, is_unsigned;
    int type; /* JOBQ_PARAM_* */
    bool is_decimal;
} user_statement;

static void bind_value(MYSQL_BIND *bind, const jobq_param *p)
{
    switch (p->type) {
    case JOBQ_PARAM_INT:
        bind->buffer_type = MYSQL_TYPE_LONGLONG;
        bind->buffer = (void *)&p->integer;
        break;
    case JOBQ_PARAM_DOUBLE:
        bind->buffer_type = MYSQL_TYPE_DOUBLE;
        bind->buffer = (void *)&p->real;
        break;
    case JOBQ_PARAM_TEXT:
    case JOBQ_PARAM_BYTES:
        bind->buffer_type = p->type == JOBQ_PARAM_TEXT ? MYSQL_TYPE_STRING : MYSQL_TYPE_BLOB;
        bind->buffer = p->bytes.n ? (void *)p->bytes.p : "";
        bind->buffer_length = p->bytes.n;
        bind->length = &bind->buffer_length;
        break;
    default:
        bind->buffer_type = MYSQL_TYPE_NULL;
    }
}

/* The server would close the connection without a useful error if the packet were too large. */
static int check_size(const mysql_store *store, const user_statement *query,
                      const jobq_statement *s)
{
    enum { VALUE_OVERHEAD = 32 }; /* type and length, or a number */
    size_t n = s->text.n;

    for (size_t i = 0; i < s->param_count; i++) {
        const int type = s->params[i].type;

        n += VALUE_OVERHEAD;
        if (type == JOBQ_PARAM_TEXT || type == JOBQ_PARAM_BYTES)
            n += s->params[i].bytes.n;
    }
    if (store->max_packet <= 0 || (int64_t)n < store->max_packet)
        return 0;
    return jobq__sql_statement_error("mysql", query->kind,
                                     "has %zu bytes including its values, but the server accepts "
                                     "less than %lld (max_allowed_packet)",
                                     n, (long long)store->max_packet);
}

static int execute(mysql_store *store, user_statement *query, const jobq_statement *s)
{
    MYSQL_BIND *binds = jobq_batch_alloc(&store->scratch, (s->param_count + 1) * sizeof(*binds));
    int rc = check_size(store, query, s);

    if (rc < 0)
        return rc;
    query->stmt = binds ? mysql_stmt_init(store->db) : NULL;
    if (!query->stmt)
        return jobq__error_nomem();
    rc = jobq__mysql_wire_prepare(store, query->stmt, s->text.p, s->text.n);
    if (rc < 0)
        return rc;
    if (mysql_stmt_param_count(query->stmt) != s->param_count)
        return jobq__sql_parameter_count_error("mysql", query->kind,
                                               mysql_stmt_param_count(query->stmt), s->param_count);
    for (size_t i = 0; i < s->param_count; i++)
        bind_value(&binds[i], &s->params[i]);
    if (s->param_count && mysql_stmt_bind_param(query->stmt, binds))
        return jobq__mysql_fail_statement(store, query->stmt);
    return jobq__mysql_wire_execute(store, query->stmt);
}

/* ---- reading the result ---------------------------------------------------------------------- */

static int type_of(const MYSQL_FIELD *field, bool *is_decimal)
{
    *is_decimal = false;
    switch (field->type) {
    case MYSQL_TYPE_TINY:
    case MYSQL_TYPE_SHORT:
    case MYSQL_TYPE_LONG:
    case MYSQL_TYPE_INT24:
    case MYSQL_TYPE_LONGLONG:
    case MYSQL_TYPE_YEAR:
        return JOBQ_PARAM_INT;
    case MYSQL_TYPE_FLOAT:
    case MYSQL_TYPE_DOUBLE:
        return JOBQ_PARAM_DOUBLE;
    case MYSQL_TYPE_NULL:
        return JOBQ_PARAM_NULL;
    case MYSQL_TYPE_DECIMAL:
    case MYSQL_TYPE_NEWDECIMAL:
        *is_decimal = true;
        return JOBQ_PARAM_TEXT;
    case MYSQL_TYPE_BIT:
        return JOBQ_PARAM_BYTES;
    default: /* temporal types also use the binary character set */
        return field->charsetnr == BINARY_CHARSET && (field->type >= MYSQL_TYPE_TINY_BLOB)
                   ? JOBQ_PARAM_BYTES
                   : JOBQ_PARAM_TEXT;
    }
}

static int bind_first_column(mysql_store *store, user_statement *query, MYSQL_BIND *out)
{
    const MYSQL_FIELD *field = mariadb_stmt_fetch_fields(query->stmt);

    if (!field)
        return jobq__error_nomem();
    query->type = type_of(field, &query->is_decimal);
    query->is_unsigned = (field->flags & UNSIGNED_FLAG) != 0;
    out[0].is_null = &query->is_null;
    out[0].length = &query->length;
    out[0].buffer_type = query->type == JOBQ_PARAM_INT      ? MYSQL_TYPE_LONGLONG
                         : query->type == JOBQ_PARAM_DOUBLE ? MYSQL_TYPE_DOUBLE
                                                            : MYSQL_TYPE_STRING;
    out[0].is_unsigned = query->is_unsigned;
    if (query->type == JOBQ_PARAM_INT)
        out[0].buffer = &query->integer;
    if (query->type == JOBQ_PARAM_DOUBLE)
        out[0].buffer = &query->real;
    return mysql_stmt_bind_result(query->stmt, out) ? jobq__mysql_fail_statement(store, query->stmt)
                                                    : 0;
}

static int copy_bytes(user_statement *query, jobq_batch *out, jobq_slice *to)
{
    char *copy = jobq_batch_alloc(out, query->length + 1);
    MYSQL_BIND bind = {
        .buffer_type = MYSQL_TYPE_STRING, .buffer = copy, .buffer_length = query->length};

    if (!copy)
        return jobq__error_nomem();
    if (query->length)
        mysql_stmt_fetch_column(query->stmt, &bind, 0, 0);
    *to = jobq__slice(copy, query->length);
    return 0;
}

/* SUM() returns a DECIMAL. Integers and zero are converted; other values remain exact strings. */
static void convert_decimal(jobq_param *value)
{
    const char *digits = value->bytes.p ? value->bytes.p : "";
    const bool zero = jobq__str_to_double(digits) == 0;
    char *end;
    long long parsed = strtoll(digits, &end, 10);

    if (zero || (end == digits + value->bytes.n && value->bytes.n <= SAFE_INT64_DIGITS))
        *value = (jobq_param){.type = JOBQ_PARAM_INT, .integer = zero ? 0 : parsed};
}

static int read_value(user_statement *query, jobq_batch *out, jobq_param *value)
{
    char digits[24];
    int rc = 0;

    *value = (jobq_param){.type = query->is_null ? JOBQ_PARAM_NULL : query->type};
    if (value->type == JOBQ_PARAM_INT && query->is_unsigned && query->integer < 0) {
        const int n = snprintf(digits, sizeof(digits), "%llu", (unsigned long long)query->integer);

        value->type = JOBQ_PARAM_TEXT; /* does not fit into int64_t */
        value->bytes = jobq_batch_copy(out, digits, (size_t)n);
        return value->bytes.p ? 0 : jobq__error_nomem();
    }
    value->integer = value->type == JOBQ_PARAM_INT ? query->integer : 0;
    value->real = value->type == JOBQ_PARAM_DOUBLE ? query->real : 0;
    if (value->type == JOBQ_PARAM_TEXT || value->type == JOBQ_PARAM_BYTES)
        rc = copy_bytes(query, out, &value->bytes);
    if (rc == 0 && query->is_decimal && value->type == JOBQ_PARAM_TEXT)
        convert_decimal(value);
    return rc;
}

/* Reads the first row of the first result. Returns 1, 0 if there is none, or an error. */
static int read_first_row(mysql_store *store, user_statement *query, jobq_batch *out,
                          jobq_param *value)
{
    const unsigned int columns = mysql_stmt_field_count(query->stmt);
    MYSQL_BIND *binds = jobq_batch_alloc(&store->scratch, (columns + 1) * sizeof(*binds));
    int rc;

    if (columns == 0)
        return 0;
    if (!binds)
        return jobq__error_nomem();
    for (unsigned int i = 1; i < columns; i++)
        binds[i].buffer_type = MYSQL_TYPE_NULL;
    rc = bind_first_column(store, query, binds);
    rc = rc ? rc : jobq__mysql_wire_store_result(store, query->stmt);
    if (rc < 0)
        return rc;
    rc = mysql_stmt_fetch(query->stmt);
    if (rc != 0 && rc != MYSQL_DATA_TRUNCATED)
        return 0;
    return read_value(query, out, value) < 0 ? JOBQ_ENOMEM : 1;
}

/* A procedure can return several results. */
static int discard_results(mysql_store *store, user_statement *query)
{
    int rc = 1;

    while (rc > 0) {
        mysql_stmt_free_result(query->stmt);
        rc = jobq__mysql_wire_next_result(store, query->stmt);
    }
    return rc;
}

/* Returns 1 if the statement produced a row, 0 if not, or an error. */
static int run_statement(mysql_store *store, const jobq_statement *s, const char *kind,
                         jobq_batch *out, jobq_param *value, int64_t *changed)
{
    user_statement query = {.kind = kind};
    int rc = execute(store, &query, s), discard_rc;

    if (rc == 0) {
        *changed = (int64_t)mysql_stmt_affected_rows(query.stmt);
        rc = read_first_row(store, &query, out, value);
        discard_rc = rc < 0 ? 0 : discard_results(store, &query);
        rc = discard_rc < 0 ? discard_rc : rc;
    }
    if (!query.stmt)
        return rc;
    if (rc < 0)
        rc = jobq__mysql_user_statement_error(store, kind, query.stmt);
    jobq__mysql_close_statement(store, query.stmt);
    return rc;
}

/* ---- guards and fenced statements ------------------------------------------------------------ */

int jobq__mysql_evaluate_guard(mysql_store *store, const jobq_statement *guard)
{
    jobq_param value = {.type = JOBQ_PARAM_NULL};
    int64_t changed;
    int rc = check_keyword(guard, JOBQ__SQL_GUARD, "SELECT, WITH, VALUES");

    rc = rc ? rc : run_statement(store, guard, JOBQ__SQL_GUARD, &store->scratch, &value, &changed);
    return rc > 0 ? jobq__sql_is_true(&value) : rc;
}

static int run_fenced(mysql_store *store, void *context)
{
    jobq_fenced_params *params = context;
    const mysql_arg *delivery =
        ARGS(int_arg(jobq__sql_token_seq(params->token)),
             int_arg(jobq__sql_token_nonce(params->token)), bytes_arg(params->worker));
    int64_t has_lease = 0, changed = 0;
    int rc = check_keyword(&params->statement, JOBQ__SQL_FENCED,
                           "SELECT, WITH, VALUES, INSERT, REPLACE, UPDATE, DELETE, CALL, DO");

    rc = rc ? rc : jobq__mysql_begin(store);
    rc = rc ? rc : jobq__mysql_select_ints(store, SQL_DELIVERY_LOCK, delivery, &has_lease, 1);
    params->result = has_lease ? 0 : JOBQ_ELEASE;
    if (rc < 0 || !has_lease)
        return rc;
    rc = run_statement(store, &params->statement, JOBQ__SQL_FENCED, params->out, &params->value,
                       &changed);
    if (rc == 0)
        params->value = jobq__sql_integer(changed < 0 ? 0 : changed);
    if (rc < 0 || (store->db->server_status & SERVER_STATUS_IN_TRANS))
        return rc;
    store->broken = true;
    return jobq__sql_statement_error("mysql", JOBQ__SQL_FENCED,
                                     "ended its transaction, so its writes were not protected by "
                                     "the lease; it must not commit or roll back");
}

int jobq__mysql_execute_fenced(void *handle, jobq_fenced_params *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_REPORT_UNKNOWN, run_fenced, params);
}
