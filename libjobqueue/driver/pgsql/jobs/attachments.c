/* SPDX-License-Identifier: MIT
 *
 * Changes and reads a job's attachments.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/jobs.sql.inc"
#include "driver/pgsql/sql/queries/reads.sql.inc"

enum { COLUMN_RESULT, COLUMN_NOW, COLUMN_KEY, COLUMN_VALUE };

/* The first row has the result code, the server's time and the value of the awaited key. Each
 * further row is an attachment. */
static int read_result(const PGresult *res, jobq_attachments *params)
{
    const int count = PQntuples(res) - 1;

    if (count < 0)
        return jobq__error_set_driver(JOBQ_EPROTO, 0, "postgresql", 0,
                                      "postgresql: the function attachments() returned no rows");
    params->result = (int)jobq__pgsql_integer(res, 0, COLUMN_RESULT);
    params->now_ms = jobq__pgsql_integer(res, 0, COLUMN_NOW);
    params->items = NULL;
    params->item_count = 0;
    if (!jobq__pgsql_copy(res, 0, COLUMN_VALUE, params->out, &params->awaited_value))
        return jobq__error_nomem();
    if (count == 0)
        return 0;

    params->items = jobq_batch_alloc(params->out, (size_t)count * sizeof(*params->items));
    if (!params->items)
        return jobq__error_nomem();
    for (int i = 0; i < count; i++)
        if (!jobq__pgsql_copy(res, i + 1, COLUMN_KEY, params->out, &params->items[i].key) ||
            !jobq__pgsql_copy(res, i + 1, COLUMN_VALUE, params->out, &params->items[i].value))
            return jobq__error_nomem();
    params->item_count = (size_t)count;
    return 0;
}

static bool is_client_read(const jobq_attachments *params)
{
    return !params->worker.p && params->read && params->write_count == 0;
}

int jobq__pgsql_attachments(void *store, jobq_attachments *params)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, params->queue);
    jobq__pgsql_add_text(&args, params->id);
    jobq__pgsql_add_text(&args, params->worker);
    jobq__pgsql_add_int(&args, jobq__sql_token_seq(params->token));
    jobq__pgsql_add_int(&args, jobq__sql_token_nonce(params->token));
    jobq__pgsql_add_writes(&args, params->writes, params->write_count);
    jobq__pgsql_add_bool(&args, params->only_new);
    jobq__pgsql_add_bytes(&args, params->awaited);
    jobq__pgsql_add_bool(&args, params->read);
    jobq__pgsql_add_bool(&args, params->no_wait);
    if (is_client_read(params))
        rc = jobq__pgsql_read(store, SQL_READ_ATTACHMENTS, SQL_ATTACHMENTS, &args, &rows);
    else
        rc = jobq__pgsql_call(store, SQL_ATTACHMENTS, &args,
                              params->write_count ? PG_REPORT_UNKNOWN : PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, read_result(rows.res, params));
}
