/* SPDX-License-Identifier: MIT
 *
 * This file only sets when a pool's next process is due, and supervisor.c starts it:
 *
 *     name       current    start_at_ms
 *     "mail"     a process  NOT_SCHEDULED  running
 *     "reports"  NULL       in 2 s         waiting, for example after a crash
 *     "import"   NULL       NOT_SCHEDULED  ended for good
 *     ""                                   an unused entry
 *
 * Processes are stopped with SIGHUP, which tells a worker to finish its running jobs and exit.
 */
#include "worker/pools/pool_table.h"

#include <signal.h>

#include "util/rng.h"
#include "util/str.h"

void jobq__pool_reset(jobq__pool *pool, int64_t start_at_ms)
{
    if (pool->current)
        pool->current->pool = NULL;
    pool->current = NULL;
    pool->start_at_ms = start_at_ms;
}

static jobq__pool *find_pool(jobq__pool *pools, const char *name)
{
    for (jobq__pool *pool = pools; pool < pools + JOBQ__POOLS_MAX; pool++)
        if (strcmp(pool->name, name) == 0)
            return pool;
    return NULL;
}

void jobq__pool_table_add(jobq__pool *pools, const char *names, int64_t now_ms,
                          bool is_first_startup)
{
    for (size_t n = strcspn(names, " "); n > 0; n = strcspn(names, " ")) {
        jobq__pool added = {.start_at_ms = now_ms,
                            .instance = (uint32_t)jobq__rng_u64(),
                            .in_first_startup = is_first_startup};
        jobq__pool *unused = find_pool(pools, "");

        jobq__format(added.name, sizeof(added.name), "%.*s", (int)n, names);
        if (jobq__pool_is_unnamed(&added))
            jobq__format(added.label, sizeof(added.label), "the worker");
        else
            jobq__format(added.label, sizeof(added.label), "pool \"%s\"", added.name);
        if (unused && !find_pool(pools, added.name))
            *unused = added;
        names += names[n] == ' ' ? n + 1 : n;
    }
}

void jobq__pool_table_retain(jobq__pool *pools, const char *names, jobq__logger *logger)
{
    for (jobq__pool *pool = pools; pool < pools + JOBQ__POOLS_MAX; pool++) {
        if (!pool->name[0] || jobq__str_list_contains(names, pool->name, strlen(pool->name)))
            continue;
        if (!jobq__pool_is_unnamed(pool))
            jobq__logger_note(logger, "stopping %s, which is no longer configured", pool->label);
        if (pool->current)
            jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
        jobq__pool_reset(pool, JOBQ__NOT_SCHEDULED);
        *pool = (jobq__pool){0};
    }
}

void jobq__pool_table_restart(jobq__pool *pools, int64_t now_ms)
{
    for (jobq__pool *pool = pools; pool < pools + JOBQ__POOLS_MAX; pool++) {
        if (pool->current) {
            if (!pool->current->restarting)
                jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
            pool->current->restarting = true;
        } else if (pool->start_at_ms != JOBQ__NOT_SCHEDULED) {
            jobq__pool_reset(pool, now_ms);
        }
    }
}
