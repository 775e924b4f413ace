/* SPDX-License-Identifier: MIT
 *
 * Builds the statements that push or complete a job in the application's own transaction. They call
 * stored routines, qualified with the database name so that the application's connection may have
 * another default database.
 *
 * A push is a SELECT of a function where possible, because a CALL that returns a row has a second
 * result, which blocks a PDO connection until closeCursor(). CALL is the fallback, because creating
 * a function requires the SUPER privilege when binary logging is on.
 */
#include "driver/mysql/mysql.h"
#include "driver/output.h"
#include "util/buf.h"
#include "util/error.h"

/* Unless binary logging is off or row-based, every read inside a function takes shared locks, which
 * would block other pushes until the application commits. */
#define PUSH_FUNCTION_USABLE                                                            \
    "SELECT COUNT(*) FROM information_schema.routines WHERE routine_schema=DATABASE() " \
    "AND routine_type='FUNCTION' AND routine_name='jobqueue_push' "                     \
    "AND (NOT @@log_bin OR @@global.binlog_format='ROW')"

/* Creates missing procedures if allowed: the privilege may have been granted after the migration.
 */
static int find_routines(mysql_store *store, void *payload)
{
    int64_t count = 0, usable = 0;
    int rc = jobq__mysql_count_routines(store, &count);

    (void)payload;
    if (rc == 0 && count < MYSQL_ROUTINES && store->config->migrate) {
        rc = jobq__mysql_make_routines(store);
        rc = rc ? rc : jobq__mysql_count_routines(store, &count);
    }
    if (rc == 0 && count < MYSQL_ROUTINES)
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "mysql", 0,
                                      "mysql: " ROUTINES_MISSING ": " ROUTINES_ADVICE);
    rc = rc ? rc : jobq__mysql_query_numbers(store, PUSH_FUNCTION_USABLE, &usable, 1);
    store->use_push_function = usable > 0;
    store->has_routines = rc == 0;
    return rc;
}

/* ---- the statements -------------------------------------------------------------------------- */

static jobq_param number(int64_t value)
{
    return (jobq_param){.type = JOBQ_PARAM_INT, .integer = value};
}

static jobq_param bytes(jobq_slice s)
{
    return (jobq_param){.type = s.p ? JOBQ_PARAM_BYTES : JOBQ_PARAM_NULL, .bytes = s};
}

/* Returns the statement to the caller, with each ~ in `text` replaced by the quoted database
 * name. */
static int build_statement(const mysql_store *store, jobq_tx_params *r, const char *text,
                           const jobq_param *params, size_t count)
{
    jobq__buf out = {0};
    int rc;

    for (; *text; text++) {
        if (*text != '~') {
            jobq__buf_addc(&out, *text);
            continue;
        }
        jobq__buf_addc(&out, '`');
        for (const char *p = store->database; *p; p++) {
            if (*p == '`')
                jobq__buf_addc(&out, '`');
            jobq__buf_addc(&out, *p);
        }
        jobq__buf_addc(&out, '`');
    }
    jobq__buf_addc(&out, '\0');
    rc = out.failed ? jobq__error_nomem()
                    : jobq__tx_set_statement(r, (const char *)out.p, params, count);
    jobq__buf_free(&out);
    return rc;
}

#define PUSH "~.jobqueue_push(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
/* LIMIT makes the server materialize the derived table, so the function runs only once. */
#define SELECT_PUSH                                                                  \
    "SELECT CONVERT(SUBSTRING(reply, LOCATE(' ', reply) + 1) USING utf8mb4) AS id, " \
    "CONVERT(SUBSTRING_INDEX(reply, ' ', 1) USING utf8mb4) AS result "               \
    "FROM (SELECT " PUSH " AS reply LIMIT 1) pushed"
#define CALL_PUSH "CALL " PUSH
#define CALL_DONE "CALL ~.jobqueue_done(?, ?, ?, ?, ?, ?)"

static int build_push(const mysql_store *store, jobq_tx_params *r)
{
    const jobq_push *item = r->push;
    const jobq_param params[] = {
        bytes(item->id),
        bytes(item->queue),
        bytes(item->name),
        number(item->version),
        number(JOBQ__TOP_PRIORITY - item->priority),
        number(item->delay_ms > 0 ? item->delay_ms : 0),
        number(item->at_ms),
        bytes(item->unique),
        number(item->on_duplicate == JOBQ_DUPLICATE_REPLACE),
        number(item->on_duplicate == JOBQ_DUPLICATE_ERROR),
        number(item->max_wait_ms),
        number(item->idempotent),
        bytes(item->header),
        bytes(item->body),
    };

    if (item->guard)
        return jobq__error_set_driver(JOBQ_EUNSUPPORTED, 0, "mysql", 0,
                                      "mysql: a push in the caller's transaction takes no guard");
    return build_statement(store, r, store->use_push_function ? SELECT_PUSH : CALL_PUSH, params,
                           sizeof(params) / sizeof(params[0]));
}

static int build_done(const mysql_store *store, jobq_tx_params *r)
{
    const jobq_settlement *s = r->done;
    const jobq_param params[] = {
        number((int64_t)s->token.word[0]),
        number((int64_t)s->token.word[2]),
        number(s->keep_ms),
        bytes(s->stored_result),
        bytes(s->history),
        number(s->keep_tombstone),
    };

    return build_statement(store, r, CALL_DONE, params, sizeof(params) / sizeof(params[0]));
}

int jobq__mysql_tx_statement(void *handle, jobq_tx_params *r)
{
    mysql_store *store = handle;
    int rc = store->has_routines ? 0 : jobq__mysql_run_operation(store, 0, find_routines, NULL);

    if (rc < 0)
        return rc;
    return r->push ? build_push(store, r) : build_done(store, r);
}
