/* SPDX-License-Identifier: MIT
 *
 * Lists, shows, cancels and retries flows.
 */
#include <jobqueue/flow.h>

#include <stdlib.h>
#include <string.h>

#include "server/routes/api.h"
#include "util/str.h"

/* The library retries all dead jobs of a flow in one call, which cannot stop at a deadline. */
enum { MAX_RETRIED_JOBS = 5000 };

/* ---- listing --------------------------------------------------------------------------------- */

/* The newest flows of the queues that were read so far. */
typedef struct {
    size_t count, max_kept;
    int64_t deadline_ms;
    /* The list may lack flows that are older than this id, because time ran out. Otherwise "". */
    char read_until[JOBQ_FLOW_ID_SIZE];
    jobq_flow_status items[]; /* room for `max_kept` flows, and as many newly read ones */
} flow_list;

/* A flow's id begins with the time of its creation. */
static int compare_newest_first(const void *a, const void *b)
{
    const jobq_flow_status *x = a, *y = b;

    return strcmp(y->id, x->id);
}

/* Merges the `read` flows behind the list into it, and keeps the newest `max_kept` of them all. */
static void merge_read_flows(flow_list *list, size_t read)
{
    const size_t end = list->count + read;

    for (size_t i = list->count; i < end; i++)
        if (!list->items[i].is_single_child_job)
            list->items[list->count++] = list->items[i];
    qsort(list->items, list->count, sizeof(list->items[0]), compare_newest_first);
    if (list->count > list->max_kept)
        list->count = list->max_kept;
}

/* Whether a flow that is older than `id` could still get onto the page. */
static bool needs_older_flows(const flow_list *list, const char *id)
{
    const bool is_full = list->count == list->max_kept;

    return strcmp(id, is_full ? list->items[list->count - 1].id : "") > 0 &&
           strcmp(id, list->read_until) > 0;
}

static int merge_flows_of_queue(jobq__request *request, const char *queue_name, flow_list *list)
{
    const char *after = jobq__request_string(request, "after");
    char last_id[JOBQ_FLOW_ID_SIZE];

    for (;; after = last_id) {
        jobq_flow_status *flows = list->items + list->count;
        const int read = jobq_queue_flows(request->queue, queue_name, after, list->max_kept, flows);

        if (read <= 0)
            return read;
        jobq__format(last_id, sizeof(last_id), "%s", flows[read - 1].id);
        merge_read_flows(list, (size_t)read);
        if ((size_t)read < list->max_kept || !needs_older_flows(list, last_id))
            return 0;
        if (jobq__api_is_past(list->deadline_ms)) {
            memcpy(list->read_until, last_id, sizeof(last_id));
            return 0;
        }
    }
}

/* The store keeps flows by queue. If time runs out, the reply's `next_queue` names the first queue
 * that was not read. */
static int merge_flows_of_all_queues(jobq__request *request, flow_list *list)
{
    const char *from = jobq__request_string(request, "from_queue");
    char **names;
    size_t count, i = 0;
    int rc = jobq_queue_names_using(request->queue, JOBQ_USES_FLOWS, &names, &count);

    if (rc < 0)
        return rc;

    while (from && i < count && strcmp(names[i], from) < 0)
        i++;
    while (i < count && rc == 0) {
        rc = merge_flows_of_queue(request, names[i++], list);
        if (jobq__api_is_past(list->deadline_ms))
            break;
    }
    jobq__json_string(request->json, "next_queue", i < count ? names[i] : NULL);
    jobq_names_free(names, count);
    return rc;
}

static void write_page(jobq__json *json, const flow_list *list, size_t limit)
{
    const char *next = *list->read_until ? list->read_until : NULL;

    if (list->count > limit && strcmp(list->items[limit - 1].id, list->read_until) > 0)
        next = list->items[limit - 1].id;

    jobq__json_open(json, "flows", '[');
    for (size_t i = 0; i < list->count && (!next || strcmp(list->items[i].id, next) >= 0); i++) {
        jobq__json_open(json, NULL, '{');
        jobq_flow_fields(&list->items[i], JOBQ__JSON_FIELDS(json));
        jobq__json_close(json, '}');
    }
    jobq__json_close(json, ']');
    jobq__json_string(json, "next", next);
}

/* Lists flows, newest first. There are two cursors:
 *
 * - `next_queue` means that this page lacks the flows of some queues. The client sends it back as
 *   `from_queue` and merges the replies.
 * - `next` is the id at which the page ends. Sent as `after`, it selects the older flows. */
static int list_flows(jobq__request *request)
{
    const char *queue_name = jobq__request_string(request, "queue");
    const char *after = jobq__request_string(request, "after");
    const int limit_or_error = jobq__api_limit(request);
    const size_t limit = (size_t)limit_or_error;
    const size_t max_kept = limit + 1; /* the extra flow shows whether there is another page */
    flow_list *list;
    int rc;

    if (limit_or_error < 0)
        return limit_or_error;
    if (after && !jobq_id_is_flow(after, strlen(after)))
        return jobq__api_fail_bad_cursor(request);

    list = calloc(1, sizeof(*list) + 2 * max_kept * sizeof(list->items[0]));
    if (!list)
        return JOBQ_ENOMEM;
    list->max_kept = max_kept;
    list->deadline_ms = jobq__api_deadline();
    if (queue_name) {
        jobq__json_null(request->json, "next_queue");
        rc = merge_flows_of_queue(request, queue_name, list);
    } else {
        rc = merge_flows_of_all_queues(request, list);
    }

    write_page(request->json, list, limit);
    free(list);
    return rc;
}

/* ---- one flow -------------------------------------------------------------------------------- */

static void write_member(jobq__json *json, const jobq_flow_member *member)
{
    jobq__json_open(json, NULL, '{');
    jobq__json_string(json, "key", member->key);
    jobq__json_string(json, "name", jobq_display_name(member->name));
    /* The library calls a member "deleted" if it has failed and its job is no longer stored. */
    jobq__json_string(json, "state",
                      strcmp(member->state, "deleted") == 0 ? "failed" : member->state);
    jobq__json_string(json, "job_id", member->job_id);
    jobq__json_seconds(json, "run_time", member->run_ms);
    jobq__json_open(json, "after", '['); /* the keys of the members that it depends on */
    for (size_t i = 0; i < member->after_count; i++)
        jobq__json_string(json, NULL, member->after[i]);
    jobq__json_close(json, ']');
    jobq__json_close(json, '}');
}

static int find_flow(jobq__request *request, jobq_flow_status *status_out)
{
    return jobq_queue_find_flow(request->queue, request->path_parameter,
                                strlen(request->path_parameter), status_out);
}

static int get_flow(jobq__request *request)
{
    jobq__json *json = request->json;
    const jobq_flow_member *member;
    jobq_flow_members *members = NULL;
    jobq_flow_status status;
    int rc = find_flow(request, &status);

    if (rc < 0)
        return rc;
    if (status.state != JOBQ_FLOW_UNREADABLE)
        rc = jobq_queue_flow_members(request->queue, status.id, strlen(status.id), /* state */ NULL,
                                     /* after */ -1, JOBQ__API_MAX_ITEMS, &members);
    if (rc < 0)
        return rc;

    jobq_flow_fields(&status, JOBQ__JSON_FIELDS(json));
    jobq__json_open(json, "members", '[');
    for (size_t i = 0; (member = jobq_flow_members_get(members, i)) != NULL; i++)
        write_member(json, member);
    jobq__json_close(json, ']');
    jobq__json_bool(json, "members_complete", status.total <= JOBQ__API_MAX_ITEMS);
    jobq_flow_members_free(members);
    return 0;
}

static int cancel_flow(jobq__request *request)
{
    jobq_flow_status status;
    const int rc = find_flow(request, &status);

    return rc < 0 ? rc : jobq__api_apply_to_id(request, JOBQ_ACTION_CANCEL, /* edit */ NULL);
}

static int retry_flow(jobq__request *request)
{
    jobq_flow_status status;
    const int rc = find_flow(request, &status);

    if (rc < 0)
        return rc;
    if (status.dead > MAX_RETRIED_JOBS)
        return jobq__request_fail(request, 409, "conflict",
                                  "cannot retry more than %d dead jobs of a flow at once; retry "
                                  "them as a group of dead jobs, or run \"jobqueue retry %s\"",
                                  MAX_RETRIED_JOBS, status.id);
    return jobq__api_apply_to_id(request, JOBQ_ACTION_RETRY, /* edit */ NULL);
}

const jobq__route jobq__api_flow_routes[] = {
    {"GET", "/api/flows", .handle = list_flows},
    {"GET", "/api/flows/{id}", .handle = get_flow},
    {"POST", "/api/flows/{id}/cancel", .handle = cancel_flow, .parameters = "dry_run"},
    {"POST", "/api/flows/{id}/retry", .handle = retry_flow, .parameters = "dry_run"},
    {0},
};
