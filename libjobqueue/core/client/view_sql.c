/* SPDX-License-Identifier: MIT */
#include "core/client/view_sql.h"

#include <stdlib.h>

#include "core/job/statement.h"
#include "driver/sql/sql.h"
#include "driver/store/store.h"
#include "util/error.h"

/* A statement takes further jobs or keys until it reaches either limit. */
enum { STATEMENT_ITEMS = 100, STATEMENT_BYTES = 1 << 20 };

void jobq__view_keep_error(jobq__view_op *op, int rc)
{
    if (op->error == 0 && rc < 0)
        op->error = rc;
}

void jobq__view_bind(jobq__view_op *op, jobq_param param)
{
    op->bytes += param.bytes.n;
    jobq__buf_add(&op->params, &param, sizeof(param));
}

void jobq__view_bind_text(jobq__view_op *op, jobq_slice text)
{
    jobq__view_bind(op, (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = text});
}

void jobq__view_bind_bytes(jobq__view_op *op, jobq_slice bytes)
{
    bool out_of_memory = false;

    if (op->connection->sql->sends_hex) /* MySQL and PostgreSQL take text such as \x00ff */
        jobq__view_bind(op, jobq__tx_hex(&op->memory, bytes, &out_of_memory));
    else
        jobq__view_bind(
            op, (jobq_param){.type = bytes.p ? JOBQ_PARAM_BYTES : JOBQ_PARAM_NULL, .bytes = bytes});
    op->params.failed |= out_of_memory;
}

bool jobq__view_has_room(const jobq__view_op *op, size_t count)
{
    return count < STATEMENT_ITEMS && op->bytes < STATEMENT_BYTES;
}

static void build_statement(jobq__view_op *op, jobq_tx_params *params)
{
    const jobq__store *store = op->connection->parent->store;

    params->out = &op->memory;
    params->database = &store->database;
    if (!op->error)
        jobq__view_keep_error(op, store->driver->tx_statement(op->connection->builder, params));
}

jobq_statement jobq__view_build_push(jobq__view_op *op, const jobq_push *item, bool is_simple)
{
    jobq_tx_params params = {.push = item, .is_simple = is_simple};

    build_statement(op, &params);
    return params.statement;
}

void jobq__view_execute(jobq__view_op *op, jobq_statement statement)
{
    const jobq__view_connection *connection = op->connection;

    jobq__buf_reset(&op->rows.values);
    if (!op->error && (op->text.failed || op->params.failed))
        jobq__view_keep_error(op, jobq__error_nomem());
    if (!op->error) /* rewrite the placeholders in the style of the application's client */
        jobq__view_keep_error(
            op, jobq__statement_adapt(&op->memory.arena, connection->placeholders, &statement));
    if (!op->error && !connection->execute(connection->user_data, &statement, &op->rows))
        jobq__view_keep_error(
            op, jobq__error_set(JOBQ_ECALLBACK,
                                "cannot push: a statement failed on the application's connection"));
    if (!op->error && op->rows.values.failed)
        jobq__view_keep_error(op, jobq__error_nomem());
    jobq__buf_reset(&op->text);
    jobq__buf_reset(&op->params);
    op->bytes = 0;
}

void jobq__view_run_text(jobq__view_op *op, jobq_slice text)
{
    jobq__view_execute(
        op, (jobq_statement){text, (const void *)op->params.p, op->params.n / sizeof(jobq_param)});
}

void jobq__view_run(jobq__view_op *op, const char *sql)
{
    jobq_tx_params params = {.sql = sql};

    build_statement(op, &params);
    jobq__view_run_text(op, params.statement.text);
}

void jobq_rows_add(jobq_rows *rows, const char *p, size_t n)
{
    const jobq_slice value = p ? jobq_batch_copy(rows->memory, p, n) : jobq__slice(NULL, 0);

    rows->values.failed |= p && !value.p;
    jobq__buf_add(&rows->values, &value, sizeof(value));
}

size_t jobq__view_value_count(const jobq__view_op *op)
{
    return op->error ? 0 : op->rows.values.n / sizeof(jobq_slice);
}

jobq_slice jobq__view_value(const jobq__view_op *op, size_t i)
{
    const jobq_slice *values = (const void *)op->rows.values.p;

    return i < jobq__view_value_count(op) ? values[i] : jobq__slice(NULL, 0);
}

int64_t jobq__view_integer(const jobq__view_op *op, size_t i)
{
    const char *text = jobq__view_value(op, i).p;

    return text ? strtoll(text, NULL, 10) : 0;
}

/* A NUL follows the bytes. */
jobq_slice jobq__view_bytes(jobq__view_op *op, jobq_batch *out)
{
    const jobq_slice hex = jobq__view_value(op, 0);
    unsigned char *bytes = hex.p ? jobq_batch_alloc(out, hex.n / 2 + 1) : NULL;

    if (hex.p && !bytes)
        jobq__view_keep_error(op, jobq__error_nomem());
    for (size_t i = 0; bytes && i < hex.n / 2; i++) {
        const char *digits = (const char *)hex.p + 2 * i;

        bytes[i] = (unsigned char)strtol((char[]){digits[0], digits[1], '\0'}, NULL, 16);
    }
    return jobq__slice(bytes, bytes ? hex.n / 2 : 0);
}

void jobq__view_reject_result(jobq__view_op *op)
{
    if (!op->error)
        jobq__view_keep_error(
            op, jobq__error_set(JOBQ_EPROTO,
                                "cannot push: the application's connection returned an unexpected "
                                "result; it must return all rows, each as a list of values"));
}
