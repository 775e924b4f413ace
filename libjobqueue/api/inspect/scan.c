/* SPDX-License-Identifier: MIT
 *
 * Iterates over the jobs that match a filter (jobqueue/filter.h), for listings and for actions.
 *
 * A scan is three nested loops: over "stages", over the queues by name, and over the store's pages.
 * scan->position holds the loop variables. An unfiltered listing has these stages:
 *
 *     state                               source      iterates_queues
 *     dead                                JOBS        no, one list covers all queues
 *     reserved, ready, blocked, delayed   JOBS        yes, in a stage for each state
 *     done                                SUMMARIES   no
 *     done                                JOBS        yes
 *
 * A done job normally leaves only a summary in the history (history.h). With the option keep_done
 * or track, the job itself is also "retained". The last stage skips the retained jobs that were
 * returned as summaries. A filter for retrying jobs replaces the ready, blocked and delayed stages
 * with one whose source is RETRYING.
 *
 * A scan can stop anywhere, as when its time budget is used up, and return its position as a cursor
 * for a later scan. "2,mail,X" means stage 2 and the queue "mail", after the store's own cursor X.
 * A queue's name contains no comma.
 *
 * Start reading at jobq_scan_next, which either tests the page's next job or gets another page.
 */
#include "api/inspect/scan.h"

#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "api/inspect/blocked.h"
#include "api/inspect/filter.h"
#include "api/inspect/history.h"
#include "api/inspect/list.h"
#include "api/inspect/waiting.h"
#include "driver/common/common.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

/* What a stage reads. */
typedef enum {
    SOURCE_JOBS,      /* the stored jobs in one state */
    SOURCE_RETRYING,  /* the ready, delayed and blocked jobs that wait for another attempt */
    SOURCE_SUMMARIES, /* the history of done jobs */
    SOURCE_END        /* nothing; the scan is complete */
} scan_source;

typedef struct {
    /* Set when the scan is opened: */
    const jobq__selection *selection; /* the parsed filter, which chooses the stages */
    bool in_lifecycle_order;          /* rather than in the order for display */

    /* The current stage: */
    size_t stage;
    scan_source source;
    jobq_state state;
    bool iterates_queues; /* false if one list covers the whole stage */

    /* The place within the stage. Each is "" at the start. */
    char queue[JOBQ_SCAN_QUEUE_SIZE];
    char store_cursor[JOBQ_LIST_CURSOR_MAX + 1];
} scan_position;

/* A stage is an index into one of the two arrays below. */
enum { STAGES = JOBQ_STATES + 1, SUMMARY_STAGE = STAGES - 2 };
static const jobq_state listing_order[STAGES] = {
    JOBQ_DEAD, JOBQ_RESERVED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_DELAYED, JOBQ_DONE, JOBQ_DONE};
/* A bulk action, such as a deletion, roughly follows a job's life, so that it still finds a job
 * that goes from delayed to ready to reserved during the scan.
 *
 * No order finds every job, because jobs move both ways between ready and blocked, and return for
 * retries. For example, a blocked job is missed if it becomes ready after the ready stage and stays
 * there. Actions therefore repeat their scans (api/actions/passes.h). */
static const jobq_state lifecycle_order[STAGES] = {
    JOBQ_DELAYED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_RESERVED, JOBQ_DEAD, JOBQ_DONE, JOBQ_DONE};

/* The number of jobs to load per store call. Pages double while their payloads have less than
 * SMALL_PAGE_BYTES. Omitted payloads count too, because a store may read them internally. */
enum { FIRST_PAGE_SIZE = 25, MAX_PAGE_SIZE = 800, SMALL_PAGE_BYTES = 1 << 20 };
enum { MIN_PAGES = 32 }; /* see is_out_of_time */

struct jobq_scan {
    /* The request: */
    jobq_queue *handle;
    jobq__selection selection;
    jobq_scan_options options;
    /* False for a listing, whose jobs get details for display: their arguments, their cursor, and
     * what a blocked or suspended job waits for. */
    bool is_for_action;

    /* The progress: */
    scan_position position;
    int64_t started_ms; /* the start of the time budget */
    int64_t scanned;    /* the number of jobs that were tested */
    int64_t pages_loaded;
    bool is_stopped;       /* by the time budget */
    bool has_read_history; /* only reported to the caller */
    int error;

    jobq_list *page;  /* the current page, or NULL */
    size_t index;     /* of the next job in it */
    size_t page_size; /* of the next page */

    jobq_info *job;                            /* the one that jobq_scan_next has returned */
    char cursor_at_job[JOBQ_SCAN_CURSOR_SIZE]; /* a scan from here repeats `job` */
    char cursor_after_job[JOBQ_SCAN_CURSOR_SIZE];

    /* Loaded when first needed: */
    char **queue_names;
    size_t queue_count;
    jobq__history_index summaries; /* of one queue */
};

/* ---- stages and cursors ---------------------------------------------------------------------- */

static jobq_state current_state(const scan_position *position)
{
    return (position->in_lifecycle_order ? lifecycle_order : listing_order)[position->stage];
}

/* Whether this stage is covered by a shortcut for filters that ask for "retrying" jobs. The store
 * has one list of the jobs that wait for another attempt, whether ready, blocked or delayed. The
 * scan reads it in the delayed stage, and skips the other two.
 *
 * custom_test is a callback that selects jobs instead of the filter, so it must see them all. */
static bool lists_retries(const scan_position *position)
{
    const bool is_waiting_state = JOBQ_STATE_BIT(current_state(position)) & JOBQ__ANY_WAITING;

    return is_waiting_state && !position->selection->custom_test &&
           jobq__filter_selects_retries(&position->selection->filter);
}

static bool is_selected_stage(const scan_position *position)
{
    if (lists_retries(position))
        return current_state(position) == JOBQ_DELAYED &&
               (position->selection->states & JOBQ__ANY_WAITING);
    return position->selection->states & JOBQ_STATE_BIT(current_state(position));
}

static void describe_stage(scan_position *position)
{
    if (position->stage >= STAGES) {
        position->source = SOURCE_END;
        return;
    }
    position->state = current_state(position);
    if (position->stage == SUMMARY_STAGE)
        position->source = SOURCE_SUMMARIES;
    else
        position->source = lists_retries(position) ? SOURCE_RETRYING : SOURCE_JOBS;
    /* Dead jobs and summaries are listed across all queues. */
    position->iterates_queues = !position->selection->filter.queue &&
                                position->state != JOBQ_DEAD && position->stage != SUMMARY_STAGE;
}

/* Moves to the start of the first selected stage from `stage` on. */
static void start_stage(scan_position *position, size_t stage)
{
    position->queue[0] = '\0';
    position->stage = stage;
    while (position->stage < STAGES && !is_selected_stage(position))
        position->stage++;
    describe_stage(position);
}

static int parse_cursor(scan_position *position, const char *text)
{
    const char *queue, *store_cursor;
    size_t queue_length;

    position->stage = (size_t)(text[0] - '0');
    if (position->stage >= STAGES || text[1] != ',' || !is_selected_stage(position))
        return jobq__error_invalid_cursor();
    describe_stage(position);

    queue = text + strlen("0,");
    queue_length = strcspn(queue, ",");
    if (queue[queue_length] != ',' || queue_length >= sizeof(position->queue))
        return jobq__error_invalid_cursor();
    memcpy(position->queue, queue, queue_length);

    store_cursor = queue + queue_length + 1;
    if (strlen(store_cursor) >= sizeof(position->store_cursor))
        return jobq__error_invalid_cursor();
    jobq__format(position->store_cursor, sizeof(position->store_cursor), "%s", store_cursor);
    return 0;
}

/* Moves to `cursor`, or to the first stage if that is NULL. Returns 0 or JOBQ_EINVAL. */
static int start_at_cursor(scan_position *position, const char *cursor)
{
    if (cursor)
        return parse_cursor(position, cursor);
    start_stage(position, 0);
    return 0;
}

static void start_next_stage(scan_position *position)
{
    start_stage(position, position->stage + 1);
}

/* Writes the cursor with which another scan can start here. */
static void save_cursor(const scan_position *position, char out[JOBQ_SCAN_CURSOR_SIZE])
{
    jobq__format(out, JOBQ_SCAN_CURSOR_SIZE, "%zu,%s,%s", position->stage, position->queue,
                 position->store_cursor);
}

/* ---- queues ---------------------------------------------------------------------------------- */

/* Moves to the queue with the next name. Returns false after the last one, or on an error. */
static bool move_to_next_queue(jobq_scan *scan)
{
    if (scan->options.next_queue) /* the caller knows which queues have jobs */
        return scan->options.next_queue(scan->options.user_data, scan->position.state,
                                        scan->position.queue);
    if (!scan->queue_names)
        scan->error = jobq_queue_names(scan->handle, &scan->queue_names, &scan->queue_count);
    for (size_t i = 0; i < scan->queue_count; i++) {
        if (strcmp(scan->queue_names[i], scan->position.queue) > 0) {
            jobq__format(scan->position.queue, sizeof(scan->position.queue), "%s",
                         scan->queue_names[i]);
            return true;
        }
    }
    return false;
}

static void free_page(jobq_scan *scan)
{
    jobq_list_free(scan->page);
    scan->page = NULL;
    scan->index = 0;
}

/* Moves to the start of the next queue or, if this stage has no further queue, the next stage. */
void jobq_scan_skip_queue(jobq_scan *scan)
{
    free_page(scan);
    scan->position.store_cursor[0] = '\0';
    if (scan->page_size > FIRST_PAGE_SIZE) /* the next queue may have larger jobs, or be skipped */
        scan->page_size = FIRST_PAGE_SIZE;
    if (!scan->position.iterates_queues || !move_to_next_queue(scan))
        start_next_stage(&scan->position);
}

/* ---- done jobs ------------------------------------------------------------------------------- */

static int load_summaries(jobq_scan *scan)
{
    /* Read small pages until the scan has seen as many jobs as the caller expects to need. */
    const bool wants_small_page = (size_t)scan->scanned < scan->options.expected;

    scan->has_read_history = true;
    return jobq__history_list(scan->handle, scan->selection.filter.queue,
                              scan->position.store_cursor, wants_small_page, &scan->page);
}

/* Makes scan->summaries hold the history of `queue`, for lookups by job id. */
static int index_summaries(jobq_scan *scan, jobq_slice queue)
{
    const bool is_first_load = !scan->summaries.queue.p;
    int rc;

    if (jobq__slice_equal(scan->summaries.queue, queue))
        return 0;
    rc = jobq__history_index_load(&scan->summaries, scan->handle, queue);
    /* Restart the time budget once. Otherwise each call could spend its whole budget on loading the
     * summaries, and never advance. */
    if (is_first_load)
        scan->started_ms = jobq__clock_mono_ms();
    return rc;
}

/* Returns 1 if this is a retained job that the summary stage has already returned, 0 if not, or an
 * error code. */
static int was_returned_as_summary(jobq_scan *scan, const jobq_record *job)
{
    const bool is_retained =
        scan->position.source == SOURCE_JOBS && scan->position.state == JOBQ_DONE;
    jobq__ended_attempt summary;
    int rc;

    if (!is_retained)
        return 0;
    rc = index_summaries(scan, job->queue);
    if (rc < 0)
        return rc;
    if (!jobq__history_index_find(&scan->summaries, job->id, &summary))
        return 0;
    return jobq__summary_matches(&scan->selection, &summary);
}

/* Replaces the current summary with the whole job, if that is retained. */
static int load_retained(jobq_scan *scan)
{
    jobq_info *stored;
    const int rc =
        jobq__info_reload(scan->handle, scan->job->record, scan->options.omits_payloads, &stored);

    if (!stored)
        return rc;
    if (stored->record->body.n == 0) /* without a payload, only the summary has the arguments */
        jobq__info_copy_arguments(stored, scan->job);
    jobq_info_free(scan->job);
    scan->job = stored;
    return 0;
}

/* ---- pages ----------------------------------------------------------------------------------- */

static bool has_next_page(const jobq_scan *scan)
{
    return jobq_list_next(scan->page) != NULL;
}

static size_t next_page_size(const jobq_scan *scan)
{
    size_t bytes = 0;

    for (size_t i = 0; i < jobq_list_count(scan->page); i++)
        bytes += (size_t)jobq_info_number(jobq_list_get(scan->page, i), JOBQ_INFO_PAYLOAD_SIZE);
    if (bytes >= SMALL_PAGE_BYTES)
        return FIRST_PAGE_SIZE;
    return 2 * scan->page_size < MAX_PAGE_SIZE ? 2 * scan->page_size : MAX_PAGE_SIZE;
}

static int load_page(jobq_scan *scan)
{
    const jobq_filter *filter = &scan->selection.filter;
    const jobq_state state = scan->position.state;
    const bool keys_only = scan->selection.needs_only_ids && !jobq__filter_tests_details(filter);
    const bool searches_payloads = filter->search && !filter->hide_payloads;
    const jobq_list_params listing = {
        .queue =
            jobq__slice_text(scan->position.iterates_queues ? scan->position.queue : filter->queue),
        /* A store can select only blocked jobs by group. test_job checks the others. */
        .group = jobq__slice_text(state == JOBQ_BLOCKED ? filter->group : NULL),
        .state = (uint8_t)state,
        .reason = scan->selection.reason,
        .retrying = scan->position.source == SOURCE_RETRYING,
        .older_than_ms = filter->older_than_ms,
        .limit = scan->page_size,
        .after =
            jobq__slice_text(scan->position.store_cursor[0] ? scan->position.store_cursor : NULL),
        .keys_only = keys_only,
        .omits_large = !keys_only && scan->options.omits_payloads && !searches_payloads};
    const int rc = scan->is_for_action
                       ? jobq__list_read(scan->handle, &listing, &scan->page)
                       : jobq__list_for_display(scan->handle, &listing, &scan->page);

    if (has_next_page(scan))
        scan->page_size = next_page_size(scan);
    return rc;
}

/* Whether the time budget is used up. A minimum of work is done regardless of it, so that a short
 * listing is complete even if the store is slow or the process pauses briefly. */
static bool is_out_of_time(const jobq_scan *scan)
{
    const bool has_seen_enough_jobs =
        scan->scanned >= FIRST_PAGE_SIZE && (size_t)scan->scanned >= scan->options.expected;
    const bool has_done_minimum = has_seen_enough_jobs || scan->pages_loaded >= MIN_PAGES;

    return scan->options.budget_ms && has_done_minimum &&
           jobq__clock_mono_ms() - scan->started_ms >= scan->options.budget_ms;
}

void jobq__scan_check_budget(jobq_scan *scan)
{
    scan->is_stopped = is_out_of_time(scan);
}

/* Called repeatedly while there is no job to test. Each call does one thing: it moves to the next
 * queue or stage, drops the finished page, stops for lack of time, or loads a page. */
static void advance_page(jobq_scan *scan)
{
    /* The next queue is due after a queue's last page, and before a stage's first queue. */
    const bool needs_next_queue = scan->page
                                      ? !has_next_page(scan)
                                      : scan->position.iterates_queues && !scan->position.queue[0];

    if (needs_next_queue) {
        jobq_scan_skip_queue(scan);
    } else if (scan->page) {
        jobq__format(scan->position.store_cursor, sizeof(scan->position.store_cursor), "%s",
                     jobq_list_next(scan->page));
        free_page(scan);
    } else if (is_out_of_time(scan)) {
        scan->is_stopped = true;
    } else {
        scan->error =
            scan->position.source == SOURCE_SUMMARIES ? load_summaries(scan) : load_page(scan);
        scan->pages_loaded++;
    }
}

/* ---- iterating ------------------------------------------------------------------------------- */

/* The three test_* functions return 1 if the job matches, 0 if not, or an error code. A page may
 * omit large payloads. If a payload is needed, they read the job again into *whole_out, which the
 * caller must free. */

static int test_reloaded_job(jobq_scan *scan, const jobq_info *job, jobq_info **whole_out)
{
    int rc = jobq__info_reload(scan->handle, job->record, /* omits_large */ false, whole_out);

    if (!*whole_out)
        return rc;            /* an error, or the job has left this state meanwhile */
    if (!scan->is_for_action) /* a listing shows what a blocked job waits for */
        rc = jobq__explain_blocked_jobs(scan->handle, whole_out, 1);
    if (rc < 0)
        return rc;
    return jobq__selection_matches(&scan->selection, *whole_out, scan->handle->store);
}

static int test_job(jobq_scan *scan, const jobq_info *job, jobq_info **whole_out)
{
    const char *wanted_argument = scan->selection.filter.arg;
    int matches;

    /* The list of retrying jobs mixes three states, of which the caller may want only some. */
    if (scan->position.source == SOURCE_RETRYING &&
        !(scan->selection.states & JOBQ_STATE_BIT(job->record->state)))
        return 0;
    if (wanted_argument && jobq__info_needs_body(job, wanted_argument))
        return test_reloaded_job(scan, job, whole_out);

    matches = jobq__selection_matches(&scan->selection, job, scan->handle->store);
    /* A listing shows the arguments of each match, which may also need the payload. */
    if (matches > 0 && !scan->is_for_action && jobq__info_needs_body(job, NULL))
        return test_reloaded_job(scan, job, whole_out);
    return matches;
}

static int test_job_unless_duplicate(jobq_scan *scan, const jobq_info *job, jobq_info **whole_out)
{
    const int matches = test_job(scan, job, whole_out);
    int is_duplicate;

    if (matches <= 0)
        return matches;
    is_duplicate = was_returned_as_summary(scan, job->record);
    if (is_duplicate < 0)
        return is_duplicate;
    return !is_duplicate;
}

/* Moves past a job of the page, and makes it the current job if it matches. */
static void consume_job(jobq_scan *scan, const jobq_info *job)
{
    jobq_info *whole = NULL;
    const int matches = test_job_unless_duplicate(scan, job, &whole);

    if (matches > 0) {
        scan->job = whole ? whole : jobq_list_take(scan->page, scan->index);
        save_cursor(&scan->position, scan->cursor_at_job);
    } else {
        jobq_info_free(whole);
    }
    if (matches < 0) {
        scan->error = matches;
        return;
    }

    jobq__format(scan->position.store_cursor, sizeof(scan->position.store_cursor), "%s",
                 (const char *)job->record->cursor.p);
    scan->index++;
    scan->scanned++;
}

/* Whether the job died before the period that the filter selects. Dead jobs come newest first, so
 * none after it can match either. A custom test replaces the filter, and must see every job. */
static bool died_before_range(const jobq__selection *selection, const jobq_record *job)
{
    const jobq_filter *f = &selection->filter;

    if (job->state != JOBQ_DEAD || selection->custom_test)
        return false;
    return (f->since_ms && job->died_at_ms < f->since_ms) ||
           (f->newer_than_ms && job->died_at_ms <= selection->until_ms - f->newer_than_ms);
}

/* Tests the filter `signal` on the current job, and drops the job unless it matches. This comes
 * after all other conditions, because it may read the job's steps. */
static void test_signal(jobq_scan *scan)
{
    const int matches =
        jobq__waits_for_signal(scan->handle, scan->job, scan->selection.filter.signal);

    if (matches > 0)
        return;
    jobq_info_free(scan->job);
    scan->job = NULL;
    scan->error = matches;
}

const jobq_info *jobq_scan_next(jobq_scan *scan)
{
    jobq_info_free(scan->job);
    scan->job = NULL;
    while (!scan->job) {
        const jobq_info *job = jobq_list_get(scan->page, scan->index);

        if (scan->position.source == SOURCE_END || scan->error || scan->is_stopped)
            return NULL;
        if (!job)
            advance_page(scan);
        else if (died_before_range(&scan->selection, job->record))
            jobq_scan_skip_queue(scan);
        else
            consume_job(scan, job);
        if (scan->job && scan->selection.filter.signal)
            test_signal(scan);
    }
    if (scan->is_for_action)
        return scan->job;

    if (scan->position.source == SOURCE_SUMMARIES && !scan->options.prefers_summaries)
        scan->error = load_retained(scan);
    else if (!scan->options.omits_waits)
        scan->error = jobq_queue_explain_wait(scan->handle, scan->job);
    save_cursor(&scan->position, scan->cursor_after_job);
    scan->job->cursor = scan->cursor_after_job;
    return scan->error ? NULL : scan->job;
}

jobq_info *jobq_scan_take(jobq_scan *scan)
{
    jobq_info *job = scan->job;

    scan->job = NULL;
    if (job)
        job->cursor = NULL; /* it points into the scan */
    return job;
}

int jobq__scan_open(jobq_queue *queue, const jobq__selection *selection,
                    const jobq_scan_options *options, bool is_for_action, jobq_scan **scan_out)
{
    const size_t expected = options->expected;
    jobq_scan *scan = jobq__zalloc(sizeof(*scan));

    if (!scan)
        return jobq__error_nomem();
    *scan = (jobq_scan){.handle = queue,
                        .selection = *selection,
                        .options = *options,
                        .is_for_action = is_for_action,
                        .started_ms = jobq__clock_mono_ms(),
                        .page_size =
                            expected && expected < FIRST_PAGE_SIZE ? expected : FIRST_PAGE_SIZE};
    scan->position.selection = &scan->selection;
    scan->position.in_lifecycle_order = is_for_action;
    scan->error = start_at_cursor(&scan->position, options->after);
    if (scan->error)
        return jobq_scan_finish(scan, NULL);
    *scan_out = scan;
    return 0;
}

int jobq_scan_start(jobq_queue *queue, const jobq_filter *filter, const jobq_scan_options *options,
                    jobq_scan **scan_out)
{
    jobq__selection selection;
    int rc = jobq__selection_parse(filter, JOBQ_ANY_STATE, &selection);

    /* A job's age is measured up to until_ms, the store's time at the start of the scan. */
    if (rc == 0 && (selection.filter.older_than_ms || selection.filter.newer_than_ms))
        rc = jobq__count_if_failed(queue, jobq__store_now(queue->store, &selection.until_ms));
    if (rc < 0)
        return rc;
    return jobq__scan_open(queue, &selection, options, /* is_for_action */ false, scan_out);
}

int jobq_scan_finish(jobq_scan *scan, jobq_scan_result *result_out)
{
    const int rc = scan->error;

    /* If the caller stops while it has a job, that job counts as unread, and the cursor repeats
     * it. */
    if (result_out) {
        *result_out = (jobq_scan_result){.scanned = scan->scanned - (scan->job != NULL),
                                         .has_read_history = scan->has_read_history};
        if (scan->job)
            memcpy(result_out->next, scan->cursor_at_job, sizeof(scan->cursor_at_job));
        else if (scan->position.source != SOURCE_END)
            save_cursor(&scan->position, result_out->next);
    }
    jobq_info_free(scan->job);
    jobq_list_free(scan->page);
    jobq__history_index_free(&scan->summaries);
    jobq_names_free(scan->queue_names, scan->queue_count);
    jobq__free(scan);
    return rc;
}
