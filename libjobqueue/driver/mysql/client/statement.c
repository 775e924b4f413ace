/* SPDX-License-Identifier: MIT
 *
 * Prepares, caches and executes statements. Values are always bound as parameters.
 */
#include "driver/mysql/client/statement.h"

#include "util/alloc.h"

/* ---- bulk execution -------------------------------------------------------------------------- */

/* Runs one statement for many rows of arguments in a single round trip. The rows
 * are transposed into one array per parameter. Only MariaDB supports this. The execution is atomic,
 * so if one row fails, all do.
 *
 * https://mariadb.com/kb/en/com_stmt_bulk_execute/ */

/* The version string is not enough, because a proxy may lack this protocol extension. */
bool jobq__mysql_supports_bulk(MYSQL *db)
{
    unsigned long capabilities = 0; /* the upper 32 capability bits */

    return !mariadb_get_infov(db, MARIADB_CONNECTION_EXTENDED_SERVER_CAPABILITIES, &capabilities) &&
           (capabilities & (unsigned long)(MARIADB_CLIENT_STMT_BULK_OPERATIONS >> 32)) != 0;
}

typedef union {
    const void *bytes;
    int64_t integer;
} bulk_value;

/* Binds the call's rows of arguments (call->repeat of them) to the statement's parameters. */
static int bind_bulk(mysql_statement *statement, const mysql_call *call)
{
    const unsigned int row_count = (unsigned int)call->repeat;
    const size_t cells = statement->param_count * row_count;
    bulk_value *value;
    unsigned long *length;
    char *indicator;

    /* One buffer holds three arrays: the values, their lengths and their NULL indicators. */
    jobq__buf_reset(&statement->bulk_arrays);
    if (!jobq__buf_reserve(&statement->bulk_arrays,
                           cells * (sizeof(*value) + sizeof(*length) + sizeof(*indicator))))
        return jobq__error_nomem();
    value = (void *)statement->bulk_arrays.p;
    length = (void *)(value + cells);
    indicator = (void *)(length + cells);
    for (size_t param = 0; param < statement->param_count; param++) {
        const mysql_arg *first = &call->args[statement->placeholders[param].arg];
        MYSQL_BIND *bind = &statement->param_binds[param];
        const bool is_int = first->type == ARG_INT;

        bind->buffer_type = is_int ? MYSQL_TYPE_LONGLONG : MYSQL_TYPE_BLOB;
        bind->buffer = value;
        bind->length = length;
        bind->u.indicator = indicator;
        for (size_t row = 0; row < row_count; row++) {
            const mysql_arg *arg = first + row * call->row_size;

            if (is_int)
                value->integer = arg->integer;
            else
                value->bytes = arg->data;
            value++;
            *length++ = arg->count;
            *indicator++ = is_int || arg->data ? STMT_INDICATOR_NONE : STMT_INDICATOR_NULL;
        }
    }
    return mysql_stmt_attr_set(statement->stmt, STMT_ATTR_ARRAY_SIZE, &row_count)
               ? jobq__error_nomem()
               : 0;
}

/* ---- the statement cache --------------------------------------------------------------------- */

void jobq__mysql_free_statements(mysql_store *store)
{
    while (store->statements) {
        mysql_statement *statement = store->statements;

        store->statements = statement->next;
        if (statement->stmt)
            mysql_stmt_close(statement->stmt);
        jobq__buf_free(&statement->bulk_arrays);
        jobq__free(statement->placeholders);
        jobq__free(statement->param_binds);
        jobq__free(statement->columns);
        jobq__free(statement->column_binds);
        jobq__free(statement);
    }
}

/* Frees the buffered rows, if any. The statement stays prepared. */
static void free_result(mysql_statement *statement)
{
    if (statement->has_result)
        mysql_stmt_free_result(statement->stmt);
    statement->has_result = false;
}

void jobq__mysql_free_results(mysql_store *store)
{
    for (mysql_statement *statement = store->statements; statement; statement = statement->next)
        free_result(statement);
}

/* The new entry matches no query until its `sql` is set. It is freed with the connection. */
static mysql_statement *add_to_cache(mysql_store *store)
{
    mysql_statement *statement = jobq__zalloc(sizeof(*statement));

    if (statement) {
        statement->next = store->statements;
        store->statements = statement;
    }
    return statement;
}

static bool ends_with_for_update(const char *sql)
{
    const char *clause = strstr(sql, "FOR UPDATE");

    return clause && strcmp(clause, "FOR UPDATE") == 0;
}

/* Builds the text to prepare. With no_wait, the statement must fail instead of waiting for a row
 * lock. MariaDB accepts a lock timeout of 0. MySQL's minimum is a second, so there only locking
 * reads can fail at once, with NOWAIT. */
static void build_sql(const mysql_store *store, const mysql_statement *statement,
                      const mysql_call *call, jobq__buf *sql, jobq__buf *placeholders)
{
    const bool no_wait = statement->no_wait;
    const bool is_mariadb = store->supports_compound; /* MySQL lacks BEGIN NOT ATOMIC */

    if (no_wait && is_mariadb)
        jobq__buf_adds(sql, "SET STATEMENT innodb_lock_wait_timeout = 0 FOR ");
    jobq__mysql_expand_query(call, statement->list_length, statement->repeat, sql, placeholders);
    if (no_wait && !is_mariadb && ends_with_for_update(call->sql))
        jobq__buf_adds(sql, " NOWAIT");
}

static int prepare(mysql_store *store, mysql_statement *statement, const mysql_call *call)
{
    jobq__buf sql = {0}, placeholders = {0};
    int rc;

    build_sql(store, statement, call, &sql, &placeholders);
    statement->placeholders = (void *)placeholders.p;
    statement->param_count = placeholders.n / sizeof(*statement->placeholders);
    /* The spare element avoids an empty allocation. */
    statement->param_binds =
        jobq__zalloc((statement->param_count + 1) * sizeof(*statement->param_binds));
    statement->stmt = mysql_stmt_init(store->db);
    if (sql.failed || placeholders.failed || !statement->param_binds || !statement->stmt)
        rc = jobq__error_nomem();
    else
        rc = jobq__mysql_wire_prepare(store, statement->stmt, sql.p, sql.n);
    jobq__buf_free(&sql);
    return rc ? rc : jobq__mysql_bind_columns(statement);
}

size_t jobq__mysql_padded_length(size_t length)
{
    size_t padded = 1;

    while (padded < length)
        padded *= 4;
    return padded;
}

/* All lists of a call are padded to the same length. */
static size_t padded_list_length(const mysql_call *call)
{
    size_t longest = 0;

    if (!call->args || call->row_size > 0) /* rows have no lists, and no ARG_END */
        return 1;
    for (const mysql_arg *arg = call->args; arg->type != ARG_END; arg++)
        if (is_list(arg) && arg->count > longest)
            longest = arg->count;
    return jobq__mysql_padded_length(longest);
}

/* Returns the cached or newly prepared statement, or NULL after setting the last error. */
static mysql_statement *find_or_prepare(mysql_store *store, const mysql_call *call)
{
    const size_t length = padded_list_length(call), repeat = call->bulk ? 1 : call->repeat;
    mysql_statement *statement;

    for (statement = store->statements; statement; statement = statement->next)
        if (statement->sql == call->sql && statement->list_length == length &&
            statement->repeat == repeat && statement->no_wait == store->no_wait)
            return statement;
    statement = add_to_cache(store);
    if (!statement) {
        jobq__error_nomem();
        return NULL;
    }
    statement->list_length = length;
    statement->repeat = repeat;
    statement->no_wait = store->no_wait;
    if (prepare(store, statement, call) < 0)
        return NULL;
    statement->sql = call->sql;
    return statement;
}

/* ---- execution ------------------------------------------------------------------------------- */

static void bind_integer(MYSQL_BIND *bind, const int64_t *value)
{
    bind->buffer_type = MYSQL_TYPE_LONGLONG;
    bind->buffer = (void *)value;
}

static void bind_bytes(MYSQL_BIND *bind, jobq_slice bytes)
{
    bind->buffer_type = bytes.p ? MYSQL_TYPE_BLOB : MYSQL_TYPE_NULL;
    bind->buffer = (void *)bytes.p;
    bind->buffer_length = bytes.n;
    bind->length = &bind->buffer_length;
}

/* A list is padded by repeating its last element. An empty list is bound as NULL. */
static void bind_list_element(MYSQL_BIND *bind, const mysql_arg *list, size_t index)
{
    if (list->count == 0) {
        bind->buffer_type = MYSQL_TYPE_NULL;
        return;
    }
    if (index >= list->count)
        index = list->count - 1;
    if (list->type == ARG_INT_LIST)
        bind_integer(bind, (const int64_t *)list->data + index);
    else
        bind_bytes(bind, ((const jobq_slice *)list->data)[index]);
}

static void bind_arg(MYSQL_BIND *bind, const mysql_arg *arg, size_t list_index)
{
    if (is_list(arg))
        bind_list_element(bind, arg, list_index);
    else if (arg->type == ARG_INT)
        bind_integer(bind, &arg->integer);
    else
        bind_bytes(bind, jobq__slice(arg->data, arg->count));
}

static int bind_args(mysql_statement *statement, const mysql_call *call)
{
    const unsigned int no_rows = 0;

    memset(statement->param_binds, 0, statement->param_count * sizeof(*statement->param_binds));
    if (call->bulk && call->repeat > 1) {
        statement->was_bulk = true;
        return bind_bulk(statement, call);
    }
    /* libmariadb remembers the row count of a bulk execution until it is reset. */
    if (statement->was_bulk)
        mysql_stmt_attr_set(statement->stmt, STMT_ATTR_ARRAY_SIZE, &no_rows);
    statement->was_bulk = false;
    for (size_t i = 0; i < statement->param_count; i++)
        bind_arg(&statement->param_binds[i], &call->args[statement->placeholders[i].arg],
                 statement->placeholders[i].list_index);
    return 0;
}

/* Prepares the query unless it is cached, and executes it. Sets *out only on success. */
static int execute(mysql_store *store, const mysql_call *call, mysql_statement **out)
{
    mysql_statement *statement = find_or_prepare(store, call);
    int rc;

    if (!statement)
        return jobq__error_code();
    free_result(statement);
    rc = bind_args(statement, call);
    if (rc == 0 && statement->param_count &&
        mysql_stmt_bind_param(statement->stmt, statement->param_binds))
        rc = jobq__mysql_fail_statement(store, statement->stmt);
    rc = rc ? rc : jobq__mysql_wire_execute(store, statement->stmt);
    if (rc == 0)
        *out = statement;
    return rc;
}

int jobq__mysql_run_call(mysql_store *store, const mysql_call *call)
{
    mysql_statement *statement = NULL;
    const int rc = execute(store, call, &statement);

    store->matched_rows = statement ? (size_t)mysql_stmt_affected_rows(statement->stmt) : 0;
    store->insert_id = statement ? (int64_t)mysql_stmt_insert_id(statement->stmt) : 0;
    return rc;
}

int jobq__mysql_run(mysql_store *store, const char *sql, const mysql_arg *args)
{
    return jobq__mysql_run_call(store, &(mysql_call){.sql = sql, .args = args});
}

int jobq__mysql_run_taking_keys(mysql_store *store, const mysql_call *call)
{
    const int rc = jobq__mysql_run_call(store, call);

    if (rc == JOBQ_EEXISTS)
        store->should_retry = true;
    return rc;
}

/* ---- multi-row inserts ----------------------------------------------------------------------- */

enum {
    MAX_ROWS_WITHOUT_BULK = 256,
    MAX_STATEMENT_BYTES = 4 << 20,
    MAX_HEADROOM_BYTES = 256 << 10,
    ARG_OVERHEAD_BYTES = 16
};

/* Rows cannot be padded as lists are, so without bulk execution, 21 are sent as 16, 4 and 1. */
size_t jobq__mysql_rows_per_insert(const mysql_store *store, size_t count)
{
    const size_t max_rows = store->supports_bulk ? MYSQL_MAX_BATCH : MAX_ROWS_WITHOUT_BULK;

    if (count >= max_rows)
        return max_rows;
    if (store->supports_bulk)
        return count;
    return jobq__mysql_padded_length(count + 1) / 4; /* rounds down to a power of four */
}

/* Leaves headroom below max_allowed_packet for the error and history that a job may get later. */
int64_t jobq__mysql_max_job_bytes(int64_t max_packet)
{
    return max_packet - jobq__min(max_packet / 4, MAX_HEADROOM_BYTES);
}

int64_t jobq__mysql_max_statement_bytes(const mysql_store *store)
{
    const int64_t max_bytes = jobq__mysql_max_job_bytes(store->max_packet);

    return max_bytes < MAX_STATEMENT_BYTES ? max_bytes : MAX_STATEMENT_BYTES;
}

/* Returns how many of the rows fit into one statement, but at least 1. */
static size_t count_fitting_rows(const mysql_store *store, const mysql_call *call, size_t count)
{
    int64_t bytes = 0;

    for (size_t row = 0; row < count; row++) {
        const mysql_arg *args = call->args + row * call->row_size;

        for (size_t i = 0; i < call->row_size; i++)
            bytes += (int64_t)args[i].count + ARG_OVERHEAD_BYTES;
        if (row > 0 && bytes > jobq__mysql_max_statement_bytes(store))
            return row;
    }
    return count;
}

int jobq__mysql_insert_rows(mysql_store *store, const char *sql, const mysql_arg *args,
                            size_t row_size, size_t count)
{
    mysql_call call = {.sql = sql, .row_size = row_size, .bulk = store->supports_bulk};
    int rc = 0;

    for (size_t first = 0; first < count && rc == 0; first += call.repeat) {
        call.args = args + first * row_size;
        call.repeat =
            jobq__mysql_rows_per_insert(store, count_fitting_rows(store, &call, count - first));
        rc = jobq__mysql_run_call(store, &call);
    }
    return rc;
}

/* ---- queries with results -------------------------------------------------------------------- */

/* Sets has_result only on success, so that a partly read result is never freed. If it were freed,
 * libmariadb would wait for the rest of it the next time the statement is executed. */
static int store_result(mysql_store *store, mysql_statement *statement)
{
    const int rc = jobq__mysql_wire_store_result(store, statement->stmt);

    statement->has_result = rc == 0;
    return rc;
}

int jobq__mysql_select(mysql_store *store, const char *sql, const mysql_arg *args,
                       jobq__sql_rows **rows_out)
{
    mysql_statement *statement = NULL;
    const int rc = execute(store, &(mysql_call){.sql = sql, .args = args}, &statement);

    if (!statement)
        return rc;
    *rows_out = &statement->rows;
    return store_result(store, statement);
}

int jobq__mysql_select_row(mysql_store *store, const char *sql, const mysql_arg *args,
                           jobq__sql_rows **row_out)
{
    jobq__sql_rows *rows = NULL;
    const int rc = jobq__mysql_select(store, sql, args, &rows);

    if (row_out)
        *row_out = rows;
    return rc < 0 || !rows ? rc : rows->next(rows);
}

int jobq__mysql_select_ints(mysql_store *store, const char *sql, const mysql_arg *args,
                            int64_t *values, size_t max)
{
    jobq__sql_rows *rows = NULL;
    const int rc = jobq__mysql_select(store, sql, args, &rows);
    size_t count = 0;

    if (rc < 0 || !rows)
        return rc;
    while (count < max && rows->next(rows))
        values[count++] = rows->integer(rows, 0);
    return (int)count;
}

/* Buffers the current result. Returns 1, 0 if it is not a result set, or an error. */
static int store_if_result_set(mysql_store *store, mysql_statement *statement)
{
    int rc = jobq__mysql_bind_columns(statement);

    if (rc < 0 || statement->column_count == 0)
        return rc;
    rc = store_result(store, statement);
    return rc < 0 ? rc : 1;
}

int jobq__mysql_first_result(mysql_store *store, const mysql_call *call, jobq__sql_rows **rows_out)
{
    mysql_statement *statement = NULL;
    const int rc = execute(store, call, &statement);

    if (!statement)
        return rc;
    *rows_out = &statement->rows;
    return store_if_result_set(store, statement);
}

int jobq__mysql_select_call(mysql_store *store, const mysql_call *call, jobq__sql_rows **rows_out)
{
    const int found = jobq__mysql_first_result(store, call, rows_out);

    if (found < 0)
        return found;
    return found ? 0 : jobq__mysql_missing_result_error();
}

/* Advances to the next result set, skipping results that have no columns. Returns 1, 0 after the
 * last one, or an error. */
int jobq__mysql_next_result(mysql_store *store, jobq__sql_rows *rows)
{
    mysql_statement *statement = (mysql_statement *)rows;

    free_result(statement);
    for (;;) {
        const int has_next = jobq__mysql_wire_next_result(store, statement->stmt);
        int is_result_set;

        if (has_next <= 0)
            return has_next;
        is_result_set = store_if_result_set(store, statement);
        if (is_result_set != 0)
            return is_result_set;
    }
}
