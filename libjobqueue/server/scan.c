/* SPDX-License-Identifier: MIT
 *
 * Resumable scans over jobs (see scan.h). Clients receive the position as "STEP,QUEUE,CURSOR",
 * which is unambiguous because a queue's name contains no comma.
 */
#include "server/scan.h"

#include <stdlib.h>
#include <string.h>

#include "server/sampler.h"

/* The number of jobs to load per store call, which includes their payloads. A scan that expects a
 * number of jobs never loads more than FIRST_PAGE. Other scans may have to read every job, so their
 * pages double while they have less than SMALL_PAGE_BYTES. */
enum { FIRST_PAGE = 25, LARGEST_PAGE = 400, SMALL_PAGE_BYTES = 1 << 20 };
enum { MIN_PAGES = 32 }; /* see is_out_of_time */

/* Done jobs take two steps: the summaries of recent jobs, and then the jobs that are retained. */
enum { RECENT_STEP = JOBQ_STATES - 1, STEPS = JOBQ_STATES + 1 };
static const jobq_state state_order[STEPS] = {JOBQ_DEAD,    JOBQ_RESERVED, JOBQ_READY, JOBQ_BLOCKED,
                                              JOBQ_DELAYED, JOBQ_DONE,     JOBQ_DONE};

static bool includes_step(const jobq__scan *scan, size_t step)
{
    return step < STEPS &&
           (scan->state == JOBQ__SCAN_ALL_STATES || (int)state_order[step] == scan->state);
}

static bool parse_position(jobq__scan *scan, const char *text)
{
    const size_t step = (size_t)(text[0] - '0');
    const char *queue, *comma;

    if (!includes_step(scan, step) || text[1] != ',')
        return false;
    queue = text + 2;
    comma = strchr(queue, ',');
    if (!comma || (size_t)(comma - queue) >= sizeof(scan->queue) ||
        strlen(comma + 1) >= sizeof(scan->cursor))
        return false;
    scan->step = step;
    snprintf(scan->queue, sizeof(scan->queue), "%.*s", (int)(comma - queue), queue);
    snprintf(scan->cursor, sizeof(scan->cursor), "%s", comma + 1);
    return true;
}

/* Returns 0 if the sample is not needed, or does not show the last change by a request yet. */
static int64_t usable_sample_time(const jobq__server *server)
{
    const jobq__snapshot *snapshot = jobq__sampler_peek(server->sampler);
    const int64_t at_ms =
        snapshot->is_store_up && snapshot->count > JOBQ__MANY_QUEUES ? snapshot->sampled_at_ms : 0;

    jobq__sampler_unlock(server->sampler);
    return at_ms > server->changed_at_ms ? at_ms : 0;
}

int jobq__scan_start(jobq__scan *scan, jobq__request *request)
{
    const char *after = jobq__request_string(request, "after");
    const char *reason = jobq__request_string(request, "reason");

    scan->reason = reason ? reason : scan->reason;
    scan->request = request;
    scan->only_queue = jobq__request_string(request, "queue");
    scan->deadline_ms = jobq__api_deadline();
    /* Nothing keeps the sample of an embedded dashboard up to date between requests. */
    if (scan->may_use_sample && !scan->only_queue && scan->state != JOBQ_DEAD &&
        !request->server->embedded)
        scan->sampled_at_ms = usable_sample_time(request->server);
    scan->page_size = scan->expected && scan->expected < FIRST_PAGE ? scan->expected : FIRST_PAGE;
    while (!includes_step(scan, scan->step))
        scan->step++;
    if (after && !parse_position(scan, after))
        return jobq__api_fail_after(request);
    return 0;
}

/* ---- moving between listings ----------------------------------------------------------------- */

static bool iterates_queues(const jobq__scan *scan)
{
    return !scan->only_queue && state_order[scan->step] != JOBQ_DEAD && scan->step != RECENT_STEP;
}

static bool move_to_next_sampled_queue(jobq__scan *scan)
{
    jobq__sampler *sampler = scan->request->server->sampler;
    const jobq__snapshot *snapshot = jobq__sampler_peek(sampler);
    bool found = false;

    for (size_t i = 0; i < snapshot->count && !found; i++) {
        const jobq__queue_sample *queue = snapshot->queues[i];

        found = jobq__sample_may_have_jobs(queue, state_order[scan->step]) &&
                strcmp(queue->name, scan->queue) > 0;
        if (found)
            snprintf(scan->queue, sizeof(scan->queue), "%s", queue->name);
    }
    jobq__sampler_unlock(sampler);
    return found;
}

static bool move_to_next_queue(jobq__scan *scan)
{
    if (scan->sampled_at_ms)
        return move_to_next_sampled_queue(scan);
    for (size_t i = 0; i < scan->name_count; i++) {
        if (strcmp(scan->names[i], scan->queue) > 0) {
            snprintf(scan->queue, sizeof(scan->queue), "%s", scan->names[i]);
            return true;
        }
    }
    return false;
}

/* Advances the scan to the next queue. After the last queue, it starts over with the next job
 * state. An empty queue name stands for the position before the first queue. */
static void start_next_listing(jobq__scan *scan)
{
    scan->cursor[0] = '\0';
    if (iterates_queues(scan) && move_to_next_queue(scan))
        return;
    scan->queue[0] = '\0';
    if (!includes_step(scan, scan->step + 1))
        scan->is_complete = true;
    else
        scan->step++;
}

/* ---- recent jobs ----------------------------------------------------------------------------- */

static const char *id_of(const jobq_info *job)
{
    return jobq_info_text(job, JOBQ_INFO_ID, NULL);
}

static long long finished_at_ms(const jobq_info *summary)
{
    int64_t at_ms = 0;

    jobq_info_attempt(summary, 0, NULL, &at_ms, NULL, NULL, NULL, NULL);
    return at_ms;
}

/* The summaries are one page, and the cursor is "TIME ID" of the last one that was visited. */
static int load_recent(jobq__scan *scan)
{
    const bool is_first_page = scan->expected && !scan->cursor[0];
    char *id;
    const long long at_ms = strtoll(scan->cursor, &id, 10);
    const jobq_info *job;
    const int rc = jobq_queue_recent(scan->request->queue, scan->only_queue,
                                     is_first_page ? scan->expected : JOBQ_RECENT_MAX, &scan->page);

    if (rc < 0 || *id != ' ')
        return rc;
    while ((job = jobq_list_get(scan->page, scan->index)) && finished_at_ms(job) >= at_ms) {
        scan->index++;
        if (finished_at_ms(job) == at_ms && strcmp(id_of(job), id + 1) == 0)
            break;
    }
    return 0;
}

static int compare_ids(const void *a, const void *b)
{
    return strcmp(id_of(*(const jobq_info *const *)a), id_of(*(const jobq_info *const *)b));
}

/* Loads the summaries for jobq__scan_summary, with the first retained job. */
static int index_summaries(jobq__scan *scan)
{
    size_t count;
    int rc;

    if (scan->recent || jobq_list_count(scan->page) == 0)
        return 0;
    rc = jobq_queue_recent(scan->request->queue, scan->only_queue, JOBQ_RECENT_MAX, &scan->recent);
    if (rc < 0)
        return rc;
    count = jobq_list_count(scan->recent);
    scan->recent_by_id = calloc(count + 1, sizeof(jobq_info *));
    if (!scan->recent_by_id)
        return JOBQ_ENOMEM;
    for (size_t i = 0; i < count; i++)
        scan->recent_by_id[i] = jobq_list_get(scan->recent, i);
    qsort(scan->recent_by_id, count, sizeof(jobq_info *), compare_ids);
    return 0;
}

const jobq_info *jobq__scan_summary(const jobq__scan *scan, const jobq_info *job)
{
    const jobq_info **found = scan->recent_by_id
                                  ? bsearch(&job, scan->recent_by_id, jobq_list_count(scan->recent),
                                            sizeof(jobq_info *), compare_ids)
                                  : NULL;

    return found ? *found : NULL;
}

/* ---- pages ----------------------------------------------------------------------------------- */

/* Leaves scan->page NULL for the queue "". */
static int load_page(jobq__scan *scan)
{
    jobq_queue *handle = scan->request->queue;
    const jobq_state state = state_order[scan->step];
    const char *name = scan->only_queue ? scan->only_queue : scan->queue;
    const char *after = scan->cursor[0] ? scan->cursor : NULL;
    const size_t limit = scan->page_size;
    int rc;

    if (scan->step == RECENT_STEP)
        return load_recent(scan);
    if (state == JOBQ_DEAD) {
        const jobq_filter filter = {
            .size = sizeof(filter), .queue = scan->only_queue, .reason = scan->reason};

        return jobq_queue_dead(handle, &filter, limit, after, &scan->page);
    }
    if (iterates_queues(scan) && !scan->sampled_at_ms && !scan->names &&
        (rc = jobq_queue_names(handle, &scan->names, &scan->name_count)) < 0)
        return rc;
    if (!name[0])
        return 0;
    if (state == JOBQ_BLOCKED && scan->group)
        return jobq_queue_blocked(handle, name, strlen(name), scan->group, limit, after,
                                  &scan->page);
    rc = jobq_queue_jobs(handle, name, strlen(name), state, limit, after, &scan->page);
    return rc == 0 && state == JOBQ_DONE ? index_summaries(scan) : rc;
}

static size_t next_page_size(const jobq__scan *scan)
{
    size_t bytes = 0;

    for (size_t i = 0; i < jobq_list_count(scan->page); i++) {
        size_t n;

        jobq_info_body(jobq_list_get(scan->page, i), &n, NULL);
        bytes += n;
    }
    if (scan->expected || bytes >= SMALL_PAGE_BYTES)
        return FIRST_PAGE;
    return 2 * scan->page_size < LARGEST_PAGE ? 2 * scan->page_size : LARGEST_PAGE;
}

static void leave_page(jobq__scan *scan)
{
    const char *next = jobq_list_next(scan->page);

    if (next) {
        snprintf(scan->cursor, sizeof(scan->cursor), "%s", next);
        scan->page_size = next_page_size(scan);
    } else {
        start_next_listing(scan);
    }
    jobq_list_free(scan->page);
    scan->page = NULL;
    scan->index = 0;
}

/* ---- iterating ------------------------------------------------------------------------------- */

/* The deadline applies only after MIN_PAGES store calls, or after FIRST_PAGE jobs and the expected
 * ones. A listing, or a search of a few jobs, is therefore complete even if the store is slow or
 * the server pauses briefly. */
static bool is_out_of_time(const jobq__scan *scan)
{
    const bool has_enough = scan->scanned >= FIRST_PAGE && (size_t)scan->scanned >= scan->expected;

    return (has_enough || scan->pages_loaded >= MIN_PAGES) && jobq__api_is_past(scan->deadline_ms);
}

const jobq_info *jobq__scan_current(jobq__scan *scan)
{
    while (scan->index >= jobq_list_count(scan->page)) {
        int rc;

        if (scan->page)
            leave_page(scan);
        if (scan->is_complete || scan->error || is_out_of_time(scan))
            return NULL;
        if ((rc = load_page(scan)) < 0)
            scan->error = jobq__request_fail_library(scan->request, rc);
        else if (scan->page)
            scan->pages_loaded++;
        else
            start_next_listing(scan);
    }
    return scan->error ? NULL : jobq_list_get(scan->page, scan->index);
}

void jobq__scan_advance(jobq__scan *scan)
{
    const jobq_info *job = jobq_list_get(scan->page, scan->index++);
    size_t n;
    const char *cursor = jobq_info_text(job, JOBQ_INFO_CURSOR, &n);

    if (scan->step == RECENT_STEP)
        snprintf(scan->cursor, sizeof(scan->cursor), "%lld %s", finished_at_ms(job), id_of(job));
    else
        snprintf(scan->cursor, sizeof(scan->cursor), "%.*s", (int)n, cursor ? cursor : "");
    scan->scanned++;
}

void jobq__scan_skip_queue(jobq__scan *scan)
{
    jobq_list_free(scan->page);
    scan->page = NULL;
    scan->index = 0;
    start_next_listing(scan);
}

int jobq__scan_finish(jobq__scan *scan)
{
    jobq__json *json = scan->request->json;
    char next[JOBQ__SCAN_QUEUE_SIZE + JOBQ__SCAN_CURSOR_SIZE + 32];

    snprintf(next, sizeof(next), "%zu,%s,%s", scan->step, scan->queue, scan->cursor);
    jobq__json_int(json, "scanned", scan->scanned);
    jobq__json_bool(json, "complete", scan->is_complete);
    jobq__json_string(json, "next", scan->is_complete ? NULL : next);
    if (scan->sampled_at_ms)
        jobq__json_time(json, "sampled_at", scan->sampled_at_ms);
    jobq__scan_free(scan);
    return scan->error;
}

void jobq__scan_free(jobq__scan *scan)
{
    jobq_list_free(scan->page);
    jobq_list_free(scan->recent);
    free(scan->recent_by_id);
    jobq_names_free(scan->names, scan->name_count);
}
