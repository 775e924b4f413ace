/* SPDX-License-Identifier: MIT
 *
 * Skips the stages that a selection does not need, and converts a position to and from a cursor.
 */
#include "api/admin/scan_position.h"

#include <string.h>

#include "driver/common/common.h"
#include "util/str.h"

/* A stage is an index into one of the two arrays below. */
enum { STAGES = JOBQ_STATES + 1, SUMMARY_STAGE = STAGES - 2 };
static const jobq_state listing_order[STAGES] = {
    JOBQ_DEAD, JOBQ_RESERVED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_DELAYED, JOBQ_DONE, JOBQ_DONE};
/* A bulk action, such as a deletion, roughly follows a job's life, so that it still finds a job
 * that goes from delayed to ready to reserved during the scan.
 *
 * No order finds every job, because jobs move both ways between ready and blocked, and return for
 * retries. For example, a blocked job is missed if it becomes ready after the ready stage and stays
 * there. Actions therefore repeat their scans (passes.h). */
static const jobq_state lifecycle_order[STAGES] = {
    JOBQ_DELAYED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_RESERVED, JOBQ_DEAD, JOBQ_DONE, JOBQ_DONE};

static jobq_state current_state(const jobq__scan_position *position)
{
    return (position->in_lifecycle_order ? lifecycle_order : listing_order)[position->stage];
}

/* Whether this stage is covered by a shortcut for filters that ask for "retrying" jobs. The store
 * has one list of the jobs that wait for another attempt, whether ready, blocked or delayed. The
 * scan reads it in the delayed stage, and skips the other two.
 *
 * custom_test is a callback that selects jobs instead of the filter, so it must see them all. */
static bool lists_retries(const jobq__scan_position *position)
{
    const bool is_waiting_state = JOBQ_STATE_BIT(current_state(position)) & JOBQ__ANY_WAITING;

    return is_waiting_state && !position->selection->custom_test &&
           jobq__filter_selects_retries(&position->selection->filter);
}

static bool is_selected_stage(const jobq__scan_position *position)
{
    if (lists_retries(position))
        return current_state(position) == JOBQ_DELAYED &&
               (position->selection->states & JOBQ__ANY_WAITING);
    return position->selection->states & JOBQ_STATE_BIT(current_state(position));
}

static void describe_stage(jobq__scan_position *position)
{
    if (position->stage >= STAGES) {
        position->source = JOBQ__SCAN_END;
        return;
    }
    position->state = current_state(position);
    if (position->stage == SUMMARY_STAGE)
        position->source = JOBQ__SCAN_SUMMARIES;
    else
        position->source = lists_retries(position) ? JOBQ__SCAN_RETRYING : JOBQ__SCAN_JOBS;
    /* Dead jobs and summaries are listed across all queues. */
    position->iterates_queues = !position->selection->filter.queue &&
                                position->state != JOBQ_DEAD && position->stage != SUMMARY_STAGE;
}

/* Moves to the start of the first selected stage from `stage` on. */
static void start_stage(jobq__scan_position *position, size_t stage)
{
    position->queue[0] = '\0';
    position->stage = stage;
    while (position->stage < STAGES && !is_selected_stage(position))
        position->stage++;
    describe_stage(position);
}

static int parse_cursor(jobq__scan_position *position, const char *text)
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

int jobq__scan_position_start(jobq__scan_position *position, const char *cursor)
{
    if (cursor)
        return parse_cursor(position, cursor);
    start_stage(position, 0);
    return 0;
}

void jobq__scan_position_next_stage(jobq__scan_position *position)
{
    start_stage(position, position->stage + 1);
}

void jobq__scan_position_save(const jobq__scan_position *position, char out[JOBQ_SCAN_CURSOR_SIZE])
{
    jobq__format(out, JOBQ_SCAN_CURSOR_SIZE, "%zu,%s,%s", position->stage, position->queue,
                 position->store_cursor);
}
