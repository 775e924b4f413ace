/* SPDX-License-Identifier: MIT
 *
 * Internal methods that PHP and Python offer to the framework adapters and test helpers.
 */
#include <jobqueue/control.h>

#include "api/actions/cancelled_batches.h"
#include "api/actions/dead_budget.h"
#include "api/client/complete.h"
#include "api/operations/table.h"
#include "core/queue.h"
#include "core/record/id.h"

static int advance_time(operation_call *call)
{
    return jobq_queue_advance_time(call->handle, call->duration.integer);
}

/* For test helpers, which imitate a database rollback in the memory store: marks the following
 * pushes with a label, so that undo_writes can revert them. */
static int label_writes(operation_call *call)
{
    return jobq__store_label_writes(call->handle->store, call->label.integer);
}

static int undo_writes(operation_call *call)
{
    return jobq__store_undo_writes(call->handle->store, call->label.integer);
}

/* Marks a framework's own batch as cancelled, so that retrying its jobs fails with `reason`. A null
 * reason removes the mark. */
static int refuse_batch_retries(operation_call *call)
{
    return jobq__count_if_failed(
        call->handle,
        jobq__cancelled_batch_set(call->handle->store, call->id.string, call->reason.string));
}

static int can_hold(operation_call *call)
{
    jobq__emit_bool(call->out, NULL, jobq__store_can_hold(call->handle->store));
    return 0;
}

/* An adapter that holds a job must know its id before the push. */
static int new_job_id(operation_call *call)
{
    char id[JOBQ__UUID_SIZE];

    jobq__id_new_in_queue(jobq__slice(TEXT(call->queue)), id);
    jobq__emit_string(call->out, NULL, id);
    return 0;
}

/* For Celery's control.shutdown(). */
static int stop_worker(operation_call *call)
{
    return jobq_queue_stop_worker(call->handle, call->worker.string);
}

/* For the markers of Celery's control.revoke(). */
static int complete_ready_jobs(operation_call *call)
{
    return jobq__complete_ready_jobs(call->handle, jobq__slice(TEXT(call->queue)));
}

static int has_dead_budget(operation_call *call)
{
    jobq__emit_bool(call->out, NULL, jobq__dead_budget_applies(call->handle->store));
    return 0;
}

static int read_set(const jobq_argument *list, jobq__string_set *set_out)
{
    int rc = 0;

    for (size_t i = 0; i < list->id_count && rc == 0; i++)
        rc = jobq__string_set_add(set_out, jobq__slice_text(list->ids[i]));
    return rc;
}

static int find_excess_dead_jobs(operation_call *call)
{
    jobq__expendable_jobs expendable = {.keep_dead_ms = call->duration.integer,
                                        .name_prefix = jobq__slice(TEXT(call->name))};
    jobq__string_set ids = {0};
    int rc = read_set(&call->queues, &expendable.queues);

    rc = rc ? rc : read_set(&call->names, &expendable.names);
    if (rc == 0)
        rc = jobq__dead_budget_find_excess(call->handle->store, jobq__slice(TEXT(call->queue)),
                                           &expendable, &ids);
    for (size_t i = 0; i < ids.count; i++)
        JOBQ__EMIT(call->out, .type = JOBQ_FIELD_STRING, .string = ids.items[i].p,
                   .length = ids.items[i].n);
    jobq__string_set_free(&ids);
    jobq__string_set_free(&expendable.queues);
    jobq__string_set_free(&expendable.names);
    return jobq__count_if_failed(call->handle, rc);
}

static int discard_dead_jobs(operation_call *call)
{
    jobq__string_set ids = {0};
    int64_t deleted = 0;
    int rc = read_set(&call->ids, &ids);

    if (rc == 0)
        rc = jobq__dead_budget_discard(call->handle->store, &ids, call->needs_hooks.integer,
                                       &deleted);
    jobq__emit_int(call->out, NULL, deleted);
    jobq__string_set_free(&ids);
    return jobq__count_if_failed(call->handle, rc);
}

/* clang-format off */
const jobq_operation jobq__adapter_operations[] = {
    {"advance_time", advance_time, ONE,
     {PARAMETER(duration, "seconds", DURATION, /* nullable */ false, /* default */ 0)}},
    {"label_writes", label_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"undo_writes", undo_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"refuse_batch_retries", refuse_batch_retries, ONE,
     {REQUIRED(id, STRING), NULLABLE(reason, STRING)}},
    {"can_hold", can_hold, ONE, {NULL}},
    {"new_job_id", new_job_id, ONE, {QUEUE}},
    {"stop_worker", stop_worker, ONE, {REQUIRED(worker, STRING)}},
    {"complete_ready_jobs", complete_ready_jobs, ONE, {QUEUE}},
    {"has_dead_budget", has_dead_budget, ONE, {NULL}},
    /* A binding can pass only one of the two lists. */
    {"find_excess_dead_jobs", find_excess_dead_jobs, MANY,
     {ANY_QUEUE, PARAMETER(name, "prefix", STRING, /* nullable */ true, /* default */ 0),
      NULLABLE(queues, IDS), NULLABLE(names, IDS),
      PARAMETER(duration, "keep_dead", DURATION, /* nullable */ false, /* default */ 0)}},
    {"discard_dead_jobs", discard_dead_jobs, ONE, {REQUIRED(ids, IDS), FLAG(needs_hooks)}},
    {0},
};
/* clang-format on */
