/* SPDX-License-Identifier: MIT
 *
 * The handlers that group dead jobs by their failure key (see search.h), and retry or delete such a
 * group. The parameter `until` is the time at which the newest counted job died. It keeps an action
 * from affecting jobs that have died since the user saw the count.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "server/background.h"
#include "server/scan.h"
#include "server/search.h"

enum { NAME_SIZE = 256, REASON_SIZE = 32, IDS_PER_CALL = 100 };

/* ---- groups ---------------------------------------------------------------------------------- */

/* All fields but `count` describe the group's latest job. "" stands for a missing string. */
typedef struct {
    char key[JOBQ__FAILURE_KEY_SIZE];
    char id[JOBQ_ID_SIZE], name[NAME_SIZE], queue[JOBQ__SCAN_QUEUE_SIZE], reason[REASON_SIZE];
    char error_class[NAME_SIZE], error_message[JOBQ__API_MAX_MESSAGE + 1];
    int64_t died_at_ms, count;
} dead_group;

typedef struct {
    dead_group items[JOBQ__API_MAX_ITEMS];
    size_t count;
} group_table;

static void copy_string(char *out, size_t size, const char *string)
{
    snprintf(out, size, "%s", string ? string : "");
}

static void describe_group(dead_group *group, const char *key, const jobq_info *job)
{
    const char *class_name, *message;

    copy_string(group->key, sizeof(group->key), key);
    copy_string(group->id, sizeof(group->id), jobq_info_text(job, JOBQ_INFO_ID, NULL));
    copy_string(group->name, sizeof(group->name), jobq_info_text(job, JOBQ_INFO_NAME, NULL));
    copy_string(group->queue, sizeof(group->queue), jobq_info_text(job, JOBQ_INFO_QUEUE, NULL));
    copy_string(group->reason, sizeof(group->reason), jobq_info_text(job, JOBQ_INFO_REASON, NULL));
    group->died_at_ms = jobq_info_number(job, JOBQ_INFO_DIED_AT_MS);
    if (jobq_info_error(job, &class_name, &message, NULL, NULL)) {
        copy_string(group->error_class, sizeof(group->error_class), class_name);
        copy_string(group->error_message, jobq__api_message_length(message) + 1, message);
    }
}

/* Returns false if the job needs a new group and the table is full. */
static bool count_job(group_table *table, const jobq_info *job)
{
    char key[JOBQ__FAILURE_KEY_SIZE];
    size_t i = 0;

    jobq__failure_key(job, key);
    while (i < table->count && strcmp(table->items[i].key, key) != 0)
        i++;
    if (i == JOBQ__API_MAX_ITEMS)
        return false;
    if (i == table->count)
        describe_group(&table->items[table->count++], key, job);
    table->items[i].count++;
    return true;
}

static int compare_groups(const void *a, const void *b)
{
    const dead_group *x = a, *y = b;

    if (x->count != y->count)
        return x->count > y->count ? -1 : 1;
    return strcmp(x->key, y->key);
}

static void write_optional(jobq__json *json, const char *key, const char *string)
{
    jobq__json_string(json, key, *string ? string : NULL);
}

static void write_group(jobq__json *json, const dead_group *group)
{
    jobq__json_open(json, NULL, '{');
    jobq__json_string(json, "key", group->key);
    jobq__json_string(json, "display_name", jobq_display_name(group->name));
    write_optional(json, "error_class", group->error_class);
    write_optional(json, "error_message", group->error_message);
    write_optional(json, "reason", group->reason);
    jobq__json_string(json, "queue", group->queue);
    jobq__json_int(json, "count", group->count);
    jobq__json_string(json, "latest_id", group->id);
    jobq__json_time(json, "latest_at", group->died_at_ms);
    jobq__json_close(json, '}');
}

int jobq__api_write_dead_groups(jobq__request *request)
{
    jobq__scan scan = {.state = JOBQ_DEAD};
    group_table *table = calloc(1, sizeof(*table));
    const jobq_info *job;
    char until[24] = "";
    const int rc = table ? jobq__scan_start(&scan, request) : JOBQ_ENOMEM;

    if (rc < 0) {
        free(table);
        return rc;
    }
    while ((job = jobq__scan_current(&scan)) != NULL && count_job(table, job))
        jobq__scan_advance(&scan);
    if (table->count > 0 && !jobq__request_string(request, "after"))
        snprintf(until, sizeof(until), "%" PRId64, table->items[0].died_at_ms);
    write_optional(request->json, "until", until);

    qsort(table->items, table->count, sizeof(table->items[0]), compare_groups);
    jobq__json_open(request->json, "groups", '[');
    for (size_t i = 0; i < table->count; i++)
        write_group(request->json, &table->items[i]);
    jobq__json_close(request->json, ']');
    free(table);
    return jobq__scan_finish(&scan);
}

static int list_groups(jobq__request *request)
{
    if (!jobq__request_string(request, "queue") && !jobq__request_string(request, "after") &&
        !jobq__request_string(request, "reason") &&
        jobq__background_reply(request, JOBQ__BACKGROUND_DEAD_GROUPS))
        return 0;
    return jobq__api_write_dead_groups(request);
}

/* ---- bulk actions ---------------------------------------------------------------------------- */

typedef struct {
    bool retries;
    char ids[IDS_PER_CALL][JOBQ_ID_SIZE]; /* selected, but not yet passed to the store */
    size_t id_count;
    int64_t affected, skipped;
} bulk_action;

static int apply_to_selected(jobq__request *request, bulk_action *bulk)
{
    const size_t n = bulk->id_count;
    const char *ids[IDS_PER_CALL];
    int results[IDS_PER_CALL];
    int64_t affected;

    if (n == 0)
        return 0;
    for (size_t i = 0; i < n; i++)
        ids[i] = bulk->ids[i];
    bulk->id_count = 0;
    affected = bulk->retries
                   ? jobq_queue_retry_dead_ids(request->queue, ids, n,
                                               /* flags */ 0, results)
                   : jobq_queue_delete_ids(request->queue, ids, n, JOBQ_STATE_BIT(JOBQ_DEAD),
                                           /* dry_run */ false, results);
    if (affected < 0)
        return jobq__request_fail_library(request, (int)affected);
    bulk->affected += affected;
    /* JOBQ_ENOTFOUND is not counted, because another client has already handled that job. */
    for (size_t i = 0; i < n; i++)
        bulk->skipped += results[i] < 0 && results[i] != JOBQ_ENOTFOUND;
    return 0;
}

static int update_group(jobq__request *request, bool retries)
{
    jobq__scan scan = {.state = JOBQ_DEAD};
    bulk_action bulk = {.retries = retries};
    const char *key = "", *until_text;
    const jobq_info *job;
    int64_t until_ms = 0;
    int rc = 0, scan_rc;

    if (jobq__request_required(request, "key", &key) < 0 ||
        jobq__request_required(request, "until", &until_text) < 0 ||
        jobq__request_int(request, "until", 0, INT64_MAX, &until_ms) < 0 ||
        jobq__scan_start(&scan, request) < 0)
        return JOBQ_EINVAL;
    while (rc == 0 && (job = jobq__scan_current(&scan)) != NULL) {
        if (jobq_info_number(job, JOBQ_INFO_DIED_AT_MS) <= until_ms &&
            jobq__failure_key_matches(job, key))
            copy_string(bulk.ids[bulk.id_count++], JOBQ_ID_SIZE,
                        jobq_info_text(job, JOBQ_INFO_ID, NULL));
        jobq__scan_advance(&scan);
        if (bulk.id_count < IDS_PER_CALL)
            continue;
        rc = apply_to_selected(request, &bulk);
        if (jobq__api_is_past(scan.deadline_ms))
            break;
    }
    if (scan.error == 0 && rc == 0)
        rc = apply_to_selected(request, &bulk);
    jobq__json_int(request->json, "affected", bulk.affected);
    jobq__json_int(request->json, "skipped", bulk.skipped);
    scan_rc = jobq__scan_finish(&scan);
    return rc < 0 ? rc : scan_rc;
}

static int retry_group(jobq__request *request)
{
    return update_group(request, /* retries */ true);
}

static int delete_group(jobq__request *request)
{
    return update_group(request, /* retries */ false);
}

const jobq__route jobq__api_dead_routes[] = {
    {"GET", "/api/dead/groups", .handle = list_groups},
    {"POST", "/api/dead/retry", .handle = retry_group, .changes = true,
     .parameters = "key, until, queue, reason, after"},
    {"POST", "/api/dead/delete", .handle = delete_group, .changes = true,
     .parameters = "key, until, queue, reason, after"},
    {0},
};
