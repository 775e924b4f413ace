/* SPDX-License-Identifier: MIT
 *
 * Runs the application's own Lua code. The source and parameters are passed as script arguments,
 * and scripts/includes/user_script.lua executes them.
 */
#include "driver/redis/redis.h"
#include "util/error.h"
#include "util/str.h"

/* Redis arguments are always strings. NULL becomes the empty string. */
static void add_param(rds_conn *conn, const jobq_param *param)
{
    char number[40];

    switch (param->type) {
    case JOBQ_PARAM_INT:
        jobq__redis_add_int(conn, param->integer);
        break;
    case JOBQ_PARAM_DOUBLE:
        jobq__str_put_double(number, /* significant digits */ 17, param->real);
        jobq__redis_add_string(conn, number);
        break;
    case JOBQ_PARAM_TEXT:
    case JOBQ_PARAM_BYTES:
        jobq__redis_add_slice(conn, param->bytes);
        break;
    default:
        jobq__redis_add_string(conn, "");
    }
}

void jobq__redis_add_params(rds_store *store, const jobq_statement *statement)
{
    for (size_t i = 0; i < statement->param_count; i++)
        add_param(&store->conn, &statement->params[i]);
}

static void add_fenced_script(rds_store *store, const jobq_fenced_params *params,
                              const rds_token *token)
{
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_EXECUTE_FENCED, &params->queue, 1,
                             /* argc */ 5 + params->statement.param_count);
    jobq__redis_add_consumer(store, params->worker);
    jobq__redis_add_int(conn, token->stream);
    jobq__redis_add_entry_id(conn, token->entry);
    jobq__redis_add_int(conn, token->deliveries);

    jobq__redis_add_slice(conn, params->statement.text);
    jobq__redis_add_params(store, &params->statement);
}

/* The reply is [1] if the worker has lost the job, and otherwise [0, type, value]. */
static int read_fenced_result(const rds_reply *reply, jobq_fenced_params *params)
{
    rds_iter iter = {reply, 0};
    jobq_slice type, bytes;

    params->result = jobq__redis_next_int(&iter) ? JOBQ_ELEASE : 0;
    params->value = (jobq_param){.type = JOBQ_PARAM_NULL};
    if (params->result)
        return 0;

    type = jobq__redis_next_string(&iter);
    switch (type.n ? *(const char *)type.p : 'n') { /* integer, double, string or nil */
    case 'i':
        params->value =
            (jobq_param){.type = JOBQ_PARAM_INT, .integer = jobq__redis_next_int(&iter)};
        break;
    case 'd':
        bytes = jobq__redis_next_string(&iter);
        params->value =
            (jobq_param){.type = JOBQ_PARAM_DOUBLE, .real = jobq__str_to_double(bytes.p)};
        break;
    case 's':
        bytes = jobq__redis_next_string(&iter);
        params->value.type = JOBQ_PARAM_BYTES;
        params->value.bytes = jobq_batch_copy(params->out, bytes.p, bytes.n);
        return params->value.bytes.p ? 0 : jobq__error_nomem();

    default:
        break;
    }
    return 0;
}

int jobq__redis_execute_fenced(void *store, jobq_fenced_params *params)
{
    rds_token token = jobq__redis_token_parts(params->token);
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    params->result = JOBQ_ELEASE;
    if (!jobq__redis_is_token_of(&token, params->queue))
        return 0;
    add_fenced_script(store, params, &token);
    rc = jobq__redis_call(store, &reply, RDS_NOT_IDEMPOTENT);
    return rc ? rc : read_fenced_result(reply, params);
}
