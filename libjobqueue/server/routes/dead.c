/* SPDX-License-Identifier: MIT
 *
 * GET /api/dead/groups: groups the dead jobs that have failed in the same way, largest group first.
 */
#include <jobqueue/sys/step_summary.h>
#include <stdlib.h>
#include <string.h>

#include "server/routes/background.h"
#include "server/routes/scan.h"
#include "util/buf.h"

enum { NAME_SIZE = 256, REASON_SIZE = 32, MAX_JOBS = 10000 /* per request */ };

/* All fields but `count` and `queues` describe the group's latest job. "" is a missing string. */
typedef struct {
    char key[JOBQ_FAILURE_KEY_SIZE];
    char id[JOBQ_ID_SIZE], name[NAME_SIZE], queue[JOBQ_SCAN_QUEUE_SIZE], reason[REASON_SIZE];
    char error_class[NAME_SIZE], error_message[JOBQ__API_MAX_MESSAGE + 1];
    int64_t died_at_ms, count;
    jobq_undo_state undo_state;
    jobq__buf queues; /* the distinct queues of its jobs, each with its NUL */
} dead_group;

typedef struct {
    dead_group items[JOBQ__API_MAX_ITEMS];
    size_t count;
} group_table;

static void copy_string(char *out, size_t size, const char *string)
{
    snprintf(out, size, "%s", string ? string : "");
}

static void init_group(dead_group *group, const char *key, jobq_queue *queue, const jobq_info *job)
{
    const char *class_name, *message;

    copy_string(group->key, sizeof(group->key), key);
    copy_string(group->id, sizeof(group->id), jobq_info_text(job, JOBQ_INFO_ID, NULL));
    copy_string(group->name, sizeof(group->name), jobq_info_text(job, JOBQ_INFO_NAME, NULL));
    copy_string(group->queue, sizeof(group->queue), jobq_info_text(job, JOBQ_INFO_QUEUE, NULL));
    copy_string(group->reason, sizeof(group->reason), jobq_info_text(job, JOBQ_INFO_REASON, NULL));
    if (jobq_queue_dead_undo_state(queue, job, &group->undo_state) < 0)
        group->undo_state = JOBQ_UNDO_STATE_NONE; /* the group is still shown */
    group->died_at_ms = jobq_info_number(job, JOBQ_INFO_DIED_AT_MS);
    if (jobq_info_error(job, &class_name, &message, NULL, NULL)) {
        const size_t truncated_size = jobq__api_message_length(message) + 1; /* with the NUL */

        copy_string(group->error_class, sizeof(group->error_class), class_name);
        copy_string(group->error_message, truncated_size, message);
    }
}

static void add_queue(dead_group *group, const char *queue)
{
    const char *names = (const char *)group->queues.p;

    for (size_t at = 0; at < group->queues.n; at += strlen(names + at) + 1)
        if (strcmp(names + at, queue) == 0)
            return;
    jobq__buf_add(&group->queues, queue, strlen(queue) + 1);
}

/* Counts the job in its group. Jobs are read newest first, so the one that creates a group is its
 * latest. Returns false if the job needs a new group and the table is full. */
static bool add_to_group(group_table *table, jobq_queue *queue, const jobq_info *job)
{
    char key[JOBQ_FAILURE_KEY_SIZE];
    size_t i = 0;

    jobq_info_failure_key(job, key);
    while (i < table->count && strcmp(table->items[i].key, key) != 0)
        i++;
    if (i == JOBQ__API_MAX_ITEMS)
        return false;
    if (i == table->count)
        init_group(&table->items[table->count++], key, queue, job);
    table->items[i].count++;
    add_queue(&table->items[i], jobq_info_text(job, JOBQ_INFO_QUEUE, NULL));
    return true;
}

static int compare_groups(const void *a, const void *b)
{
    const dead_group *x = a, *y = b;

    if (x->count != y->count)
        return x->count > y->count ? -1 : 1;
    return strcmp(x->key, y->key);
}

/* Writes "" as null. Unlike jobq__json_string, jobq__json_field honours the option
 * hide_payloads. */
static void write_optional(jobq__json *json, const char *key, const char *string)
{
    jobq__json_field(json, &(jobq_field){.name = key,
                                         .type = JOBQ_FIELD_STRING,
                                         .string = *string ? string : NULL,
                                         .length = strlen(string)});
}

static void write_group(jobq__json *json, const dead_group *group)
{
    const char *queues = (const char *)group->queues.p;

    jobq__json_open(json, NULL, '{');
    jobq__json_string(json, "key", group->key);
    jobq__json_string(json, "display_name", jobq_display_name(group->name));
    write_optional(json, "error_class", group->error_class);
    write_optional(json, "error_message", group->error_message);
    write_optional(json, "reason", group->reason);
    if (group->undo_state == JOBQ_UNDO_STATE_UNDONE)
        jobq__json_bool(json, "undone", true);
    else if (group->undo_state != JOBQ_UNDO_STATE_NONE)
        jobq__json_bool(json, "undos_pending", true);
    jobq__json_string(json, "queue", group->queue);
    jobq__json_open(json, "queues", '[');
    for (size_t at = 0; at < group->queues.n; at += strlen(queues + at) + 1)
        jobq__json_string(json, NULL, queues + at);
    jobq__json_close(json, ']');
    jobq__json_int(json, "count", group->count);
    jobq__json_string(json, "latest_id", group->id);
    jobq__json_time(json, "latest_at", group->died_at_ms);
    jobq__json_close(json, '}');
}

/* Also runs on a background thread, where request->server is NULL. */
static int write_dead_groups(jobq__request *request)
{
    const jobq_filter filter = {.size = sizeof(filter),
                                .state = "dead",
                                .queue = jobq__request_string(request, "queue"),
                                .reason = jobq__request_string(request, "reason")};
    const jobq_scan_options options = jobq__api_scan_options(request, /* job count unknown */ 0);
    group_table *table = calloc(1, sizeof(*table));
    jobq_scan_result result;
    jobq_scan *scan;
    int rc = table ? jobq_scan_start(request->queue, &filter, &options, &scan) : JOBQ_ENOMEM;

    if (rc < 0) {
        free(table);
        return rc;
    }

    /* If the loop stops at a job without counting it, the scan's cursor still points to that job,
     * so the next request begins with it. */
    for (int counted = 0;; counted++) {
        const jobq_info *job = jobq_scan_next(scan);

        if (!job || counted == MAX_JOBS || !add_to_group(table, request->queue, job))
            break;
    }

    rc = jobq_scan_finish(scan, &result);
    jobq__api_write_scan_progress(request->json, &result);
    qsort(table->items, table->count, sizeof(table->items[0]), compare_groups);
    jobq__json_open(request->json, "groups", '[');
    for (size_t i = 0; i < table->count; i++) {
        write_group(request->json, &table->items[i]);
        if (table->items[i].queues.failed)
            rc = JOBQ_ENOMEM;
        jobq__buf_free(&table->items[i].queues);
    }
    jobq__json_close(request->json, ']');
    free(table);
    return rc;
}

const jobq__background_reply jobq__dead_groups_reply = {
    .kind = JOBQ__BACKGROUND_DEAD_GROUPS, .handle = write_dead_groups, .interval_ms = 10000};

static int list_groups(jobq__request *request)
{
    const bool has_parameters = jobq__request_string(request, "queue") ||
                                jobq__request_string(request, "after") ||
                                jobq__request_string(request, "reason");

    /* For a large store, a background task prepares the first page of all dead jobs. */
    if (!has_parameters && jobq__background_reply_if_cached(request, &jobq__dead_groups_reply))
        return 0;
    return write_dead_groups(request);
}

const jobq__route jobq__api_dead_routes[] = {
    {"GET", "/api/dead/groups", .handle = list_groups},
    {0},
};
