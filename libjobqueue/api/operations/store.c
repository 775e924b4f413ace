/* SPDX-License-Identifier: MIT
 *
 * The operations on the whole store and its workers.
 */
#include "api/operations/table.h"
#include "core/queue.h"

static int migrate(operation_call *call)
{
    return jobq_queue_migrate(call->handle);
}

static int ping(operation_call *call)
{
    const int64_t microseconds = jobq_queue_ping(call->handle);

    return microseconds < 0 ? (int)microseconds : 0;
}

static void emit_finding(void *user_data, const jobq_finding *finding)
{
    operation_call *call = user_data;

    begin_map(call);
    jobq_finding_fields(finding, call->out);
    end_map(call);
}

/* An unusable store is not an error if a finding explains it. */
static int list_findings(operation_call *call)
{
    const size_t size_before = call->document.fields.n;
    const int rc = jobq_queue_doctor(call->handle, emit_finding, call);
    const bool has_findings = call->document.fields.n > size_before;

    return has_findings ? 0 : rc;
}

static int list_workers(operation_call *call)
{
    jobq_workers *workers = NULL;
    const int rc = jobq_queue_workers(call->handle, &workers);

    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        begin_map(call);
        jobq_worker_fields(jobq_workers_get(workers, i), call->out);
        jobq__emit_worker_status(call->out, jobq_workers_get(workers, i));
        end_map(call);
    }
    jobq_workers_free(workers);
    return rc;
}

static int restart_workers(operation_call *call)
{
    return jobq_queue_restart_selected(call->handle, TEXT(call->queue), TEXT(call->name));
}

/* clang-format off */
const jobq_operation jobq__store_operations[] = {
    {"migrate", migrate, ONE, {NULL}},
    {"ping", ping, ONE, {NULL}},
    {"doctor", list_findings, MANY, {NULL}},
    {"workers", list_workers, MANY, {NULL}},
    {"restart_workers", restart_workers, ONE, {ANY_QUEUE, NULLABLE(name, STRING)}},
    {0},
};
/* clang-format on */
