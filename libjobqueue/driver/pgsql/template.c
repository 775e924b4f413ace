/* SPDX-License-Identifier: MIT
 *
 * Replaces the markers in the driver's SQL files. `@.name` becomes the qualified name of one of the
 * store's objects: "jobqueue".name, or "app".jobqueue_name in a schema that is shared with the
 * application. `{NAME}` becomes a constant, so that C and SQL share one definition.
 */
#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"

static const struct {
    const char *name;
    int64_t value;
} numbers[] = {
    {"{LIVE}", 0}, /* the stored state of a job that is neither done nor dead */
    {"{READY}", JOBQ__SQL_READY},
    {"{DELAYED}", JOBQ__SQL_DELAYED},
    {"{RESERVED}", JOBQ__SQL_RESERVED},
    {"{DONE}", JOBQ__SQL_DONE},
    {"{DEAD}", JOBQ__SQL_DEAD},
    {"{BLOCKED}", JOBQ_BLOCKED},
    {"{OP_DONE}", JOBQ_OP_DONE},
    {"{OP_RETRY}", JOBQ_OP_RETRY},
    {"{OP_REQUEUE}", JOBQ_OP_REQUEUE},
    {"{OP_DEAD}", JOBQ_OP_DEAD},
    {"{OP_FREE_KEY}", JOBQ_OP_FREE_KEY},
    {"{OP_PROGRESS}", JOBQ_OP_PROGRESS},
    {"{OP_STARTED}", JOBQ_OP_STARTED},
    {"{OP_BLOCK}", JOBQ_OP_BLOCK},
    {"{ADMISSION_ADMITTED}", JOBQ_ADMISSION_ADMITTED},
    {"{ADMISSION_ORDERED}", JOBQ_ADMISSION_ORDERED},
    {"{ADMISSION_STARTED}", JOBQ_ADMISSION_STARTED},
    {"{JOURNAL_ARRIVAL}", JOBQ_JOURNAL_ARRIVAL},
    {"{JOURNAL_CHANGE}", JOBQ_JOURNAL_CHANGE},
    {"{JOURNAL_SHORTFALL}", JOBQ_JOURNAL_SHORTFALL},
    {"{JOURNAL_MESSAGE}", JOBQ_JOURNAL_MESSAGE},
    {"{EVENT_NONE}", JOBQ_JOB_EVENT_NONE},
    {"{EVENT_DONE}", JOBQ_JOB_EVENT_DONE},
    {"{EVENT_DEAD}", JOBQ_JOB_EVENT_DEAD},
    {"{EVENT_CLEARED}", JOBQ_JOB_EVENT_CLEARED},
    {"{EVENT_RETRIED}", JOBQ_JOB_EVENT_RETRIED},
    {"{EVENT_DEAD_DELETED}", JOBQ_JOB_EVENT_DEAD_DELETED},
    {"{QUEUE_HAS_RUNNABLE}", JOBQ_QUEUE_HAS_RUNNABLE},
    {"{COMMIT_CLAIM_LOST}", JOBQ_COMMIT_CLAIM_LOST},
    {"{GROUP_MAX}", JOBQ_GROUP_MAX},
    {"{KV_SUMMARY}", PG_KV_SUMMARY},
    {"{KV_KEY}", PG_KV_KEY},
    {"{KV_RANGE}", PG_KV_RANGE},
    {"{KV_ENTRY}", PG_KV_ENTRY},
    {"{KV_ARRIVAL}", PG_KV_ARRIVAL},
    {"{ITEM_JOURNALED}", PG_ITEM_JOURNALED},
    {"{ITEM_IGNORES_CAPACITY}", PG_ITEM_IGNORES_CAPACITY},
    {"{CONTROL_READ}", JOBQ_CONTROL_READ},
    {"{CONTROL_PAUSE}", JOBQ_CONTROL_PAUSE},
    {"{CONTROL_RESUME}", JOBQ_CONTROL_RESUME},
    {"{CONTROL_RESTART}", JOBQ_CONTROL_RESTART},
    /* The values of jobq_push.result. PUSH_RETRY never leaves the server. */
    {"{PUSH_STORED}", JOBQ_PUSH_STORED},
    {"{PUSH_CONFLICT}", JOBQ_PUSH_CONFLICT},
    {"{PUSH_REPLACED}", JOBQ_PUSH_REPLACED},
    {"{PUSH_RETRY}", 3},
    {"{PUSH_ID_EXISTS}", JOBQ_EEXISTS},
    {"{PUSH_FULL}", JOBQ_EFULL},
    {"{ENOTFOUND}", JOBQ_ENOTFOUND},
    {"{EEXISTS}", JOBQ_EEXISTS},
    {"{ELIMIT}", JOBQ_ELIMIT},
    {"{AUDIT_JOBS}", PG_AUDIT_JOBS},
    {"{AUDIT_READY}", PG_AUDIT_READY},
    {"{AUDIT_RESCUED}", PG_AUDIT_RESCUED},
    {"{AUDIT_DELAYED}", PG_AUDIT_DELAYED},
    {"{AUDIT_RESERVED}", PG_AUDIT_RESERVED},
    {"{AUDIT_BLOCKED}", PG_AUDIT_BLOCKED},
    {"{RANKS}", PG_RANKS},
    {"{MARKS}", PG_MARKS},
    {"{ADMITTED_OFFSET}", JOBQ__SQL_ADMITTED_OFFSET},
    {"{TOP_PRIORITY}", JOBQ__TOP_PRIORITY},
    {"{HISTORY_MAX}", JOBQ__HISTORY_MAX},
    {"{KEY_RELEASED}", 0}, /* job.predecessor of a job that has released its unique key */
    /* Added to the due time of a job that waits for a unique key, so that it never becomes due. */
    {"{SUCCESSOR_DELAY}", INT64_C(1) << 60},
    {"{MAX_COUNTER}", INT64_C(1) << 61},
    {"{MAX_SECONDS}", 315619200}, /* ten years */
    {"{METRIC_MINUTES}", 1440},   /* metrics are retained for a day */
    /* A job that becomes ready this late may sort before the position at which the workers' scans
     * start (LAG_MS in scan_start.c). */
    {"{LATE_MS}", 800},
};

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
        {"{PREFIX}", store->prefix},
        {"{CHANNEL}", store->channel},
        {"{NOTIFY_READY}", "'" PG_NOTIFY_READY "'"},
        {"{NOTIFY_DELAYED}", "'" PG_NOTIFY_DELAYED "'"},
        {"{NOTIFY_CONTROL}", "'" PG_NOTIFY_CONTROL "'"},
        {"{NOTIFY_WAKEUP}", "'" PG_NOTIFY_WAKEUP "'"},
        {"{NOTIFY_ACKNOWLEDGED}", "'" PG_NOTIFY_ACKNOWLEDGED "'"},
        /* The settings of a function that clients call (sql/functions/common.sql). */
        {"{ENTRY_POINT}", "SET search_path = pg_catalog, pg_temp SET jit = off "
                          "SET enable_seqscan = off SET enable_bitmapscan = off "
                          "SET max_parallel_workers_per_gather = 0 "
                          "SET plan_cache_mode = force_generic_plan"},
    };

    if (starts_with(sql, "@.")) {
        jobq__buf_addf(out, "%s.%s", store->schema, store->prefix);
        return strlen("@.");
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        if (starts_with(sql, strings[i].name)) {
            jobq__buf_adds(out, strings[i].value);
            return strlen(strings[i].name);
        }
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++) {
        if (starts_with(sql, numbers[i].name)) {
            jobq__buf_addf(out, "%lld", (long long)numbers[i].value);
            return strlen(numbers[i].name);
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
