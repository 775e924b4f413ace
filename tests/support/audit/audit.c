/* SPDX-License-Identifier: MIT
 *
 * Runs the audit of a store's driver, and collects what it reports (see audit.h).
 */
#include "audit/audit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "audit/drivers.h"
#include "driver/store/store.h"
#include "util/error.h"

static char report[4000];

void audit_report(jobq_slice id, int64_t states, bool is_ownerless)
{
    const size_t n = strlen(report);

    snprintf(report + n, sizeof(report) - n, "%.*s/%" PRId64 "%s ", (int)id.n, (const char *)id.p,
             states, is_ownerless ? "!" : "");
}

/* ---- the SQL stores -------------------------------------------------------------------------- */

enum { SEQ, ID, STATES, IS_VALID, IS_OWNERLESS };

/* Reads the rows of one job, starting at the current row. Returns like rows->next. */
static int check_job(jobq__sql_rows *rows, jobq_batch *memory)
{
    const int64_t seq = rows->integer(rows, SEQ);
    int64_t states = 0;
    bool is_valid = true, is_ownerless = false;
    jobq_slice id = {0};
    char number[32];
    int rc;

    if (!rows->copy(rows, ID, memory, &id))
        return jobq__error_nomem();
    do {
        is_valid &= rows->integer(rows, IS_VALID) && !(states & rows->integer(rows, STATES));
        is_ownerless |= rows->integer(rows, IS_OWNERLESS) != 0;
        states |= rows->integer(rows, STATES);
    } while ((rc = rows->next(rows)) > 0 && rows->integer(rows, SEQ) == seq);
    snprintf(number, sizeof(number), "#%" PRId64, seq);
    if (!is_valid || is_ownerless || states == 0 || (states & (states - 1)))
        audit_report(id.p ? id : jobq__slice_text(number), states, is_ownerless);
    return rc;
}

int audit_rows(jobq__sql_rows *rows)
{
    jobq_batch memory = {0};
    int rc = rows->next(rows);

    while (rc > 0)
        rc = check_job(rows, &memory);
    jobq__batch_free(&memory);
    return rc;
}

/* ---- all stores ------------------------------------------------------------------------------ */

static int audit_queue(const jobq__store *store, jobq_slice queue)
{
    const char *driver = store->driver->name;

    if (strcmp(driver, "memory") == 0) /* a job has a single field for its state */
        return 0;
#if JOBQ_WITH_SQLITE
    if (strcmp(driver, "sqlite") == 0)
        return audit_sqlite(store->handle, queue);
#endif
#if JOBQ_WITH_PGSQL
    if (strcmp(driver, "postgresql") == 0)
        return audit_pgsql(store->handle, queue);
#endif
#if JOBQ_WITH_MYSQL
    if (strcmp(driver, "mysql") == 0)
        return audit_mysql(store->handle, queue);
#endif
#if JOBQ_WITH_REDIS
    if (strncmp(driver, "redis", strlen("redis")) == 0)
        return audit_redis(store->handle, queue);
#endif
    return jobq__error_set(JOBQ_EINVAL, "cannot audit queue \"%.*s\": the driver %s has no audit",
                           (int)queue.n, (const char *)queue.p, driver);
}

const char *audit_store(jobq__store *store, const char *queue)
{
    jobq_batch queues = {0};
    int rc = jobq__store_all_queues(store, &queues); /* also opens the store */

    report[0] = '\0';
    if (rc == 0 && queue)
        rc = audit_queue(store, jobq__slice_text(queue));
    for (const jobq_record *r = queues.first; r && rc == 0 && !queue; r = r->next)
        rc = audit_queue(store, r->queue);
    jobq__batch_free(&queues);
    return rc < 0 ? jobq_error_message(jobq_error_last()) : report;
}
