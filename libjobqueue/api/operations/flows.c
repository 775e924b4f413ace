/* SPDX-License-Identifier: MIT
 *
 * The operations that inspect flows.
 */
#include "api/operations/table.h"
#include "util/alloc.h"
#include "util/error.h"

enum { MAX_FLOWS = 1000 };

static int find_flow(operation_call *call)
{
    jobq_flow_status status;
    const int rc = jobq_queue_find_flow(call->handle, TEXT(call->id), &status);

    if (rc == 0)
        emit_flow(call, &status);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

static int list_flows(operation_call *call)
{
    const size_t limit = (size_t)call->limit.integer;
    /* An excessive limit must not cause a huge allocation. jobq_queue_flows will reject it. */
    const size_t capacity = limit > MAX_FLOWS ? 1 : limit + 1;
    jobq_flow_status *list = jobq__zalloc(capacity * sizeof(*list));
    int count;

    if (!list)
        return jobq__error_nomem();
    count = jobq_queue_flows(call->handle, call->queue.string, call->after.string, limit, list);
    for (int i = 0; i < count; i++)
        emit_flow(call, &list[i]);
    jobq__free(list);
    return count;
}

static int list_members(operation_call *call)
{
    const jobq_flow_member *member;
    jobq_flow_members *members = NULL;
    const int rc =
        jobq_queue_flow_members(call->handle, TEXT(call->id), call->state.string,
                                call->after.integer, (size_t)call->limit.integer, &members);

    for (size_t i = 0; (member = jobq_flow_members_get(members, i)) != NULL; i++) {
        begin_map(call);
        jobq_flow_member_fields(member, call->out);
        end_map(call);
    }
    jobq_flow_members_free(members);
    return rc;
}

static int read_flow_result(operation_call *call)
{
    jobq_flow_result result = {0};
    const int rc = jobq_queue_flow_result(call->handle, TEXT(call->id), call->key.string, &result);

    if (rc == 0)
        JOBQ__EMIT(call->out, .type = JOBQ_FIELD_VALUE, .string = result.body, .length = result.n,
                   .integer = result.format);
    return rc;
}

/* clang-format off */
const jobq_operation jobq__flow_operations[] = {
    {"find_flow", find_flow, ONE, {ID}},
    {"flows", list_flows, MANY, {ANY_QUEUE, PAGE}},
    {"flow_members", list_members, MANY,
     {ID, NULLABLE(state, STRING), LIMIT,
      PARAMETER(after, "after", INT, /* nullable */ true, /* default: before position 0 */ -1)}},
    {"flow_result", read_flow_result, ONE, {ID, NULLABLE(key, KEY)}},
    {0},
};
/* clang-format on */
