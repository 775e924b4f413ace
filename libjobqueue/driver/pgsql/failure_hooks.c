/* SPDX-License-Identifier: MIT
 *
 * The query that fails or cancels a job also pushes its failure hook, so that a crash cannot lose
 * it.
 */
#include "driver/pgsql/pgsql.h"

/* In the order of PG_HOOK_*. */
void jobq__pgsql_append_hook_numbers(pgsql_params *args, int64_t position, const jobq_push *hook)
{
    jobq__pgsql_append_int(args, position);
    jobq__pgsql_append_int(args, hook->version);
    jobq__pgsql_append_int(args, jobq__sql_rank(hook->priority));
    jobq__pgsql_append_int(args, jobq__pgsql_encode_due(hook));
}

void jobq__pgsql_append_hook_strings(pgsql_params *args, const jobq_push *hook)
{
    const jobq_slice strings[PG_HOOK_STRING_COUNT] = {
        [PG_HOOK_ID] = hook->id,      [PG_HOOK_QUEUE] = hook->queue,   [PG_HOOK_NAME] = hook->name,
        [PG_HOOK_KEY] = hook->unique, [PG_HOOK_HEADER] = hook->header, [PG_HOOK_BODY] = hook->body,
    };

    for (size_t i = 0; i < PG_HOOK_STRING_COUNT; i++)
        jobq__pgsql_append_slice(args, strings[i]);
}

void jobq__pgsql_add_failure_hooks(pgsql_params *args, const jobq_cancel_params *jobs, size_t count)
{
    size_t hooks = 0;

    for (size_t i = 0; i < count; i++)
        hooks += jobs[i].failure_hook != NULL;
    jobq__pgsql_add_array(args, PG_INT8, hooks * PG_HOOK_NUMBER_COUNT);
    for (size_t i = 0; i < count; i++)
        if (jobs[i].failure_hook)
            jobq__pgsql_append_hook_numbers(args, (int64_t)i + 1, jobs[i].failure_hook);
    jobq__pgsql_add_array(args, PG_BYTEA, hooks * PG_HOOK_STRING_COUNT);
    for (size_t i = 0; i < count; i++)
        if (jobs[i].failure_hook)
            jobq__pgsql_append_hook_strings(args, jobs[i].failure_hook);
}
