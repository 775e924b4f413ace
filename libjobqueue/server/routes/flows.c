/* SPDX-License-Identifier: MIT
 *
 * Lists, shows, cancels and retries flows.
 */
#include <jobqueue/flow.h>
#include <jobqueue/sys/flow_view.h>
#include <jobqueue/sys/history.h>

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "server/routes/api.h"
#include "util/str.h"

/* The library retries all dead jobs of a flow in one call, which cannot stop at a deadline. */
enum { MAX_RETRIED_JOBS = 5000 };
/* How long the history is searched for each callback whose job is gone. */
enum { CALLBACK_SEARCH_MS = JOBQ__API_BUDGET_MS / JOBQ_FLOW_CALLBACKS };

static bool is_in_state(const jobq_flow_member *member, const char *state)
{
    return strcmp(member->state, state) == 0;
}

/* A dead callback does not change the state of its flow (rule V4), so they are counted apart. */
static void write_flow(jobq__json *json, const jobq_flow_status *flow, const jobq_flow_view *view)
{
    const jobq_flow_member *callback;
    int64_t dead = 0;

    for (size_t i = 0; (callback = jobq_flow_members_get(view->callbacks, i)) != NULL; i++)
        dead += is_in_state(callback, "dead");
    jobq_flow_fields(flow, JOBQ__JSON_FIELDS(json));
    jobq__json_int(json, "dead_callbacks", dead);
}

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

static int write_listed_flow(jobq__request *request, const jobq_flow_status *flow)
{
    jobq_flow_view view = {0};
    const int rc =
        flow->dead > 0 ? jobq_queue_view_flow(request->queue, flow, /* members */ 0, &view) : 0;

    jobq__json_open(request->json, NULL, '{');
    write_flow(request->json, flow, &view);
    jobq__json_close(request->json, '}');
    jobq_flow_view_free(&view);
    return rc;
}

static int write_page(jobq__request *request, const flow_list *list, size_t limit)
{
    jobq__json *json = request->json;
    const char *next = *list->read_until ? list->read_until : NULL;

    if (list->count > limit && strcmp(list->items[limit - 1].id, list->read_until) > 0)
        next = list->items[limit - 1].id;

    jobq__json_open(json, "flows", '[');
    for (size_t i = 0; i < list->count && (!next || strcmp(list->items[i].id, next) >= 0); i++) {
        const int rc = write_listed_flow(request, &list->items[i]);

        if (rc < 0)
            return rc;
    }
    jobq__json_close(json, ']');
    jobq__json_string(json, "next", next);
    return 0;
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

    if (rc >= 0)
        rc = write_page(request, list, limit);
    free(list);
    return rc;
}

/* ---- one flow -------------------------------------------------------------------------------- */

static void write_member(jobq__json *json, const jobq_flow_member *member)
{
    const bool lacks_job = is_in_state(member, "deleted") || is_in_state(member, "waiting") ||
                           is_in_state(member, "skipped");

    jobq__json_open(json, NULL, '{');
    jobq__json_int(json, "position", member->position);
    jobq__json_string(json, "key", member->key);
    jobq__json_string(json, "name", jobq_display_name(member->name));
    /* The library calls a member "deleted" if it has failed and its job is no longer stored. */
    jobq__json_string(json, "state", is_in_state(member, "deleted") ? "failed" : member->state);
    jobq__json_string(json, "job_id", lacks_job ? NULL : member->job_id);
    /* Unlike jobq__json_string, this honours the option hide_payloads. */
    jobq__json_field(json, &(jobq_field){.name = "error_message",
                                         .type = JOBQ_FIELD_STRING,
                                         .string = member->error,
                                         .length = jobq__api_message_length(member->error)});
    jobq__json_seconds(json, "run_time", member->run_ms);
    jobq__json_open(json, "after", '['); /* the keys of the members that it depends on */
    for (size_t i = 0; i < member->after_count; i++)
        jobq__json_string(json, NULL, member->after[i]);
    jobq__json_close(json, ']');
    jobq__json_close(json, '}');
}

/* Only the history can tell that a callback whose job is gone was done. */
static void write_callback(jobq__request *request, jobq_flow_member callback)
{
    jobq_info *job = NULL;

    if (is_in_state(&callback, "gone") && callback.job_id &&
        jobq_queue_find_within(request->queue, callback.queue, callback.job_id, CALLBACK_SEARCH_MS,
                               &job) == 0)
        callback.state = jobq_state_name((jobq_state)jobq_info_number(job, JOBQ_INFO_STATE));
    write_member(request->json, &callback);
    jobq_info_free(job);
}

/* The keys of child jobs are the parent's data, such as its recipients' addresses. */
static void write_without_key(jobq__json *json, jobq_flow_member child)
{
    char position[24];

    jobq__format(position, sizeof(position), "%" PRId64, child.position);
    child.key = position;
    write_member(json, &child);
}

static void write_lists(jobq__request *request, const jobq_flow_status *flow,
                        const jobq_flow_view *view)
{
    const bool hides_keys = *flow->parent_id && request->server->options.hide_payloads;
    jobq__json *json = request->json;
    const jobq_flow_member *member;

    jobq__json_open(json, "members", '[');
    for (size_t i = 0; (member = jobq_flow_members_get(view->members, i)) != NULL; i++) {
        if (hides_keys)
            write_without_key(json, *member);
        else
            write_member(json, member);
    }
    jobq__json_close(json, ']');
    jobq__json_open(json, "callbacks", '[');
    for (size_t i = 0; (member = jobq_flow_members_get(view->callbacks, i)) != NULL; i++)
        write_callback(request, *member);
    jobq__json_close(json, ']');
}

/* Whether a retry of the flow would retry any job, and otherwise why not. */
typedef struct {
    bool is_possible;
    char refusal[JOBQ_SKIP_REASON_SIZE];
} retry_check;

static bool has_too_many_dead_jobs(const jobq_flow_status *flow, retry_check *check)
{
    if (flow->dead <= MAX_RETRIED_JOBS)
        return false;
    jobq__format(check->refusal, sizeof(check->refusal),
                 "cannot retry more than %d dead jobs of a flow at once; retry them as a group of "
                 "dead jobs, or run \"jobqueue retry %s\"",
                 MAX_RETRIED_JOBS, flow->id);
    return true;
}

/* Makes a dry run for one dead job after the other, until one is accepted or time runs out. */
static void check_dead_jobs(jobq__request *request, const jobq_flow_members *list,
                            retry_check *check)
{
    const int64_t deadline_ms = jobq__api_deadline();
    const jobq_flow_member *member;

    for (size_t i = 0; !check->is_possible && (member = jobq_flow_members_get(list, i)); i++) {
        jobq_action retry = {
            .kind = JOBQ_ACTION_RETRY, .ids = &member->job_id, .id_count = 1, .dry_run = true};

        if (!is_in_state(member, "dead"))
            continue;
        /* If the check itself fails, the retry is offered and gives its own answer. */
        check->is_possible =
            jobq_queue_apply(request->queue, /* filter */ NULL, &retry) != JOBQ_EINCOMPLETE;
        if (!*check->refusal)
            jobq__format(check->refusal, sizeof(check->refusal), "%s", retry.skip_reason);
        if (jobq__api_is_past(deadline_ms))
            return;
    }
}

static void write_retry(jobq__request *request, const jobq_flow_status *flow,
                        const jobq_flow_view *view)
{
    retry_check check = {0};
    char until[24];

    if (!has_too_many_dead_jobs(flow, &check)) {
        check_dead_jobs(request, view->callbacks, &check);
        check_dead_jobs(request, view->members, &check);
    }
    jobq__json_bool(request->json, "can_retry", check.is_possible);
    jobq__json_string(request->json, "retry_refusal",
                      !check.is_possible && *check.refusal ? check.refusal : NULL);
    jobq__format(until, sizeof(until), "%" PRId64, view->read_at_ms);
    jobq__json_string(request->json, "until", until);
}

static int find_flow(jobq__request *request, jobq_flow_status *status_out)
{
    return jobq_queue_find_flow(request->queue, request->path_parameter,
                                strlen(request->path_parameter), status_out);
}

static int get_flow(jobq__request *request)
{
    jobq__json *json = request->json;
    jobq_flow_view view = {0};
    jobq_flow_status status;
    int rc = find_flow(request, &status);

    if (rc == 0)
        rc = jobq_queue_view_flow(request->queue, &status, JOBQ__API_MAX_ITEMS, &view);
    if (rc == 0) {
        write_flow(json, &status, &view);
        jobq__json_string(json, "parent_id", *status.parent_id ? status.parent_id : NULL);
        write_lists(request, &status, &view);
        jobq__json_bool(json, "members_complete", status.total <= JOBQ__API_MAX_ITEMS);
        write_retry(request, &status, &view);
    }
    jobq_flow_view_free(&view);
    return rc;
}

static int cancel_flow(jobq__request *request)
{
    jobq_flow_status status;
    const int rc = find_flow(request, &status);

    return rc < 0 ? rc : jobq__api_apply_to_id(request, JOBQ_ACTION_CANCEL);
}

static int retry_flow(jobq__request *request)
{
    retry_check check = {0};
    jobq_flow_status status;
    const int rc = find_flow(request, &status);

    if (rc < 0)
        return rc;
    if (has_too_many_dead_jobs(&status, &check))
        return jobq__request_fail(request, 409, "conflict", "%s", check.refusal);
    return jobq__api_apply_to_id(request, JOBQ_ACTION_RETRY);
}

const jobq__route jobq__api_flow_routes[] = {
    {"GET", "/api/flows", .handle = list_flows},
    {"GET", "/api/flows/{id}", .handle = get_flow},
    {"POST", "/api/flows/{id}/cancel", .handle = cancel_flow, .parameters = "dry_run"},
    {"POST", "/api/flows/{id}/retry", .handle = retry_flow, .parameters = "dry_run, until"},
    {0},
};
