/* SPDX-License-Identifier: MIT
 *
 * Internal methods that PHP and Python offer to the framework adapters and test helpers. They are
 * independent of each other.
 *
 * The table at the end gives each method's name, its function, whether it returns ONE value or a
 * list of MANY, and its parameters (table.h). A function finds its arguments in `call`, where
 * TEXT(x) expands to a string and its length. It writes ("emits") its result to call->out. The
 * second argument of jobq__emit_* is a key within a map, and NULL anywhere else.
 */
#include "api/admin/cancelled_batches.h"
#include "api/admin/external_records.h"
#include "api/operations/table.h"
#include "core/job/origin.h"
#include "core/queue.h"
#include "util/error.h"

/* For test helpers: moves the store's clock forward. */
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

/* Stores a notice (`reason`) that the framework `name` keeps job data outside the store, such as
 * Laravel's failed_jobs. Commands that erase jobs show it. */
static int note_external_records(operation_call *call)
{
    return jobq__count_if_failed(
        call->handle, jobq__external_records_set_notice(call->handle->store, call->name.string,
                                                        call->reason.string));
}

/* Tells whether a search of the jobs that finished within the last `duration` can be complete. A
 * queue keeps only a limited history, and evicts the oldest jobs. Emits the name of a queue that
 * has evicted a job of that period, or "" if none has. */
static int find_short_history(operation_call *call)
{
    jobq_history history;
    int64_t now_ms = 0;
    bool has_evicted_in_period;
    int rc = jobq_queue_history(call->handle, /* name */ NULL, &history);

    if (rc >= 0)
        rc = jobq__store_now(call->handle->store, &now_ms);
    if (rc < 0)
        return rc;
    has_evicted_in_period = now_ms - history.evicted_until_ms < call->duration.integer;
    jobq__emit_string(call->out, NULL, has_evicted_in_period ? history.evicted_queue : "");
    return 0;
}

/* When job A pushes job B, B gets the metadata entry "$origin", which describes A. A request to
 * erase the jobs of the user in A's arguments thus finds B too (core/job/origin.h).
 *
 * Emits that value, given A's `id`, its `arguments` as a JSON object, and its own `origin`. */
static int format_origin(operation_call *call)
{
    /* jobq__origin_write takes a stored job, so build the part of A's header that it needs. */
    const jobq__pair inherited = {jobq__slice_text(JOBQ__CONTEXT_ORIGIN),
                                  jobq__slice(TEXT(call->origin))};
    const jobq__header header = {
        .format = JOBQ_FORMAT_JSON, .context = &inherited, .context_count = 1};
    jobq__buf origin = {0};
    int rc;

    jobq__origin_write(&origin, jobq__slice(TEXT(call->id)), &header,
                       jobq__slice(TEXT(call->arguments)));
    jobq__emit_string(call->out, NULL, jobq__buf_text(&origin));
    rc = origin.failed ? jobq__error_nomem() : 0;
    jobq__buf_free(&origin);
    return rc;
}

/* clang-format off */
const jobq_operation jobq__adapter_operations[] = {
    {"advance_time", advance_time, ONE,
     {PARAMETER(duration, "seconds", DURATION, /* nullable */ false, /* default */ 0)}},
    {"label_writes", label_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"undo_writes", undo_writes, ONE, {REQUIRED(label, EXACT_INT)}},
    {"refuse_batch_retries", refuse_batch_retries, ONE,
     {REQUIRED(id, STRING), NULLABLE(reason, STRING)}},
    {"note_external_records", note_external_records, ONE,
     {REQUIRED(name, STRING), NULLABLE(reason, STRING)}},
    {"find_short_history", find_short_history, ONE, {REQUIRED(duration, DURATION)}},
    {"format_origin", format_origin, ONE,
     {REQUIRED(id, STRING), REQUIRED(arguments, STRING), NULLABLE(origin, STRING)}},
    {0},
};
/* clang-format on */
