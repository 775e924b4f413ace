/* SPDX-License-Identifier: MIT
 *
 * The operations that list and control schedules.
 */
#include "api/operations/table.h"

static int pause_schedule(operation_call *call)
{
    return jobq_queue_pause_schedule(call->handle, TEXT(call->name));
}

static int resume_schedule(operation_call *call)
{
    return jobq_queue_resume_schedule(call->handle, TEXT(call->name));
}

static int remove_schedule(operation_call *call)
{
    const int rc = jobq_queue_remove_schedule(call->handle, TEXT(call->name));

    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    jobq__emit_bool(call->out, NULL, rc >= 0);
    return 0;
}

static int run_schedule(operation_call *call)
{
    char id[JOBQ_ID_SIZE] = "";
    const int rc = jobq_queue_run_schedule(call->handle, TEXT(call->name), id);

    jobq__emit_string(call->out, NULL, id);
    return rc;
}

static int list_schedules(operation_call *call)
{
    const jobq_schedule_info *schedule;
    jobq_schedules *schedules = NULL;
    const int rc = jobq_queue_schedules(call->handle, TEXT(call->queue), &schedules);

    for (size_t i = 0; rc == 0 && (schedule = jobq_schedules_at(schedules, i)) != NULL; i++) {
        begin_map(call);
        jobq_schedule_fields(schedule, call->out);
        end_map(call);
    }
    jobq_schedules_free(schedules);
    return rc;
}

static int list_next_runs(operation_call *call)
{
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS];
    const int count =
        jobq_queue_next_runs(call->handle, TEXT(call->name), call->count.integer, runs);

    for (int i = 0; i < count; i++)
        jobq__emit_time(call->out, NULL, runs[i]);
    return count;
}

/* clang-format off */
const jobq_operation jobq__schedule_operations[] = {
    {"pause_schedule", pause_schedule, ONE, {NAME}},
    {"resume_schedule", resume_schedule, ONE, {NAME}},
    {"remove_schedule", remove_schedule, ONE, {NAME}},
    {"run_schedule", run_schedule, ONE, {NAME}},
    {"schedules", list_schedules, MANY, {ANY_QUEUE}},
    {"next_runs", list_next_runs, MANY, {NAME, DEFAULT(count, INT, 5)}},
    {0},
};
/* clang-format on */
