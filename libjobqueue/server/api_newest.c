/* SPDX-License-Identifier: MIT
 *
 * GET /api/newest: the `limit` most recently enqueued jobs of all states.
 *
 * The stores list waiting jobs only in the order of execution. This handler therefore reads the
 * first jobs of each state and queue, and keeps the newest in a sorted array. The reply says
 * `complete: false` if a newer job may have been left unread.
 */
#include <stdlib.h>
#include <string.h>

#include "server/scan.h"

/* Once this many jobs of a state were read, at most `limit` jobs are read from each queue. */
enum { JOBS_PER_STATE = 1000 };

typedef struct {
    int64_t enqueued_at_ms;
    char id[JOBQ_ID_SIZE];
    char *summary; /* JSON */
    size_t length;
} entry;

typedef struct {
    entry entries[JOBQ__API_MAX_ITEMS + 1]; /* newest first; the extra one is about to be dropped */
    size_t count, limit;
    jobq_queue *queue;
    const char *hidden_fields;
    bool is_complete; /* no job that could be newer was left unread */
} newest_jobs;

static bool is_newer(const entry *a, const entry *b)
{
    return a->enqueued_at_ms != b->enqueued_at_ms ? a->enqueued_at_ms > b->enqueued_at_ms
                                                  : strcmp(a->id, b->id) > 0;
}

/* Stores the job's JSON in item->summary. This cannot wait until the reply is written, because
 * `job` is valid only until the next one is read. Returns false if out of memory. */
static bool render_summary(entry *item, const jobq_info *job, const newest_jobs *list)
{
    jobq__json json = {.out = open_memstream(&item->summary, &item->length),
                       .depth = 1, /* the text goes inside the reply's object */
                       .hidden_fields = list->hidden_fields};
    bool is_written;

    if (!json.out)
        return false;
    jobq__api_write_summary(&json, list->queue, job);
    is_written = !ferror(json.out);
    return fclose(json.out) == 0 && is_written;
}

static int add_job(newest_jobs *list, const jobq_info *job)
{
    entry added = {.enqueued_at_ms = jobq_info_number(job, JOBQ_INFO_ENQUEUED_AT_MS)};
    size_t position = 0;

    snprintf(added.id, sizeof(added.id), "%s", jobq_info_text(job, JOBQ_INFO_ID, NULL));
    while (position < list->count && !is_newer(&added, &list->entries[position])) {
        if (strcmp(added.id, list->entries[position].id) == 0)
            return 0; /* already added under the state that it had a moment ago */
        position++;
    }
    if (position == list->limit)
        return 0; /* older than every entry of a full list */
    if (!render_summary(&added, job, list)) {
        free(added.summary);
        return JOBQ_ENOMEM;
    }

    memmove(list->entries + position + 1, list->entries + position,
            (list->count - position) * sizeof(added));
    list->entries[position] = added;
    if (list->count == list->limit)
        free(list->entries[list->count].summary);
    else
        list->count++;
    return 0;
}

/* Adds done or dead jobs. The store lists these newest first and for all queues together, so only
 * the first `limit` are read. */
static int add_finished(jobq_scan *scan, newest_jobs *list)
{
    int rc = 0;

    for (size_t i = 0; i < list->limit && rc == 0; i++) {
        const jobq_info *job = jobq_scan_next(scan);

        if (!job)
            break;
        rc = add_job(list, job);
    }
    return rc;
}

/* Adds waiting or running jobs, which the scan returns queue by queue. Any of them could be the
 * newest, but the rest of a long queue is skipped so that time remains for the other queues. */
static int add_unfinished(jobq_scan *scan, newest_jobs *list)
{
    char previous_queue[JOBQ_SCAN_QUEUE_SIZE] = "";
    const jobq_info *job;
    size_t in_queue = 0, total = 0;
    int rc = 0;

    while (rc == 0 && (job = jobq_scan_next(scan)) != NULL) {
        const char *queue = jobq_info_text(job, JOBQ_INFO_QUEUE, NULL);

        in_queue = strcmp(previous_queue, queue) == 0 ? in_queue + 1 : 1;
        snprintf(previous_queue, sizeof(previous_queue), "%s", queue);
        total++;
        if (total > JOBS_PER_STATE && in_queue > list->limit) {
            list->is_complete = false;
            jobq_scan_skip_queue(scan);
            continue;
        }
        rc = add_job(list, job);
    }
    return rc;
}

/* For dead jobs, the reason "any" includes cancelled ones. */
static int add_state(jobq__request *request, newest_jobs *list, jobq_state state)
{
    const bool is_finished = state == JOBQ_DONE || state == JOBQ_DEAD;
    const jobq_filter filter = {.size = sizeof(filter),
                                .queue = jobq__request_string(request, "queue"),
                                .state = jobq_state_name(state),
                                .reason = state == JOBQ_DEAD ? "any" : NULL};
    const size_t jobs_to_read = is_finished ? list->limit : 0; /* 0 means unknown */
    jobq_scan_options options = jobq__api_scan_options(request, jobs_to_read);
    const bool skips_empty_queues = jobq__api_skip_empty_queues(request, &filter, &options) != 0;
    jobq_scan_result result;
    jobq_scan *scan;
    int scan_rc, rc = jobq_scan_start(request->queue, &filter, &options, &scan);

    if (rc < 0)
        return rc;
    rc = is_finished ? add_finished(scan, list) : add_unfinished(scan, list);
    scan_rc = jobq_scan_finish(scan, &result);
    /* A newer job may be missing if the scan ran out of time (it then has a cursor), or if it
     * skipped queues that were empty when last counted. */
    if (!is_finished && (*result.next || skips_empty_queues))
        list->is_complete = false;
    return rc < 0 ? rc : scan_rc;
}

int jobq__api_list_newest(jobq__request *request)
{
    const int limit = jobq__api_limit(request);
    newest_jobs *list;
    int rc = 0;

    if (limit < 0)
        return limit;

    list = calloc(1, sizeof(*list));
    if (!list)
        return JOBQ_ENOMEM;

    list->limit = (size_t)limit;
    list->is_complete = true;
    list->queue = request->queue;
    list->hidden_fields = request->json->hidden_fields;
    for (int state = 0; state < JOBQ_STATES && rc >= 0; state++)
        rc = add_state(request, list, (jobq_state)state);

    jobq__json_open(request->json, "jobs", '[');
    for (size_t i = 0; i < list->count; i++) {
        jobq__json_raw(request->json, NULL, list->entries[i].summary, list->entries[i].length);
        free(list->entries[i].summary);
    }
    jobq__json_close(request->json, ']');
    jobq__json_bool(request->json, "complete", list->is_complete);
    free(list);
    return rc;
}
