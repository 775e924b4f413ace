/* SPDX-License-Identifier: MIT
 *
 * Bulk execution: runs one statement for many rows of arguments in a single round trip. The rows
 * are transposed into one array per parameter. Only MariaDB supports this. The execution is atomic,
 * so if one row fails, all do.
 *
 * https://mariadb.com/kb/en/com_stmt_bulk_execute/
 */
#include "driver/mysql/client/statement.h"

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
int jobq__mysql_bind_bulk(mysql_statement *statement, const mysql_call *call)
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
