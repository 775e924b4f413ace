/* SPDX-License-Identifier: MIT
 *
 * The position of a scan.
 */
#ifndef JOBQ_API_ADMIN_SCAN_POSITION_H
#define JOBQ_API_ADMIN_SCAN_POSITION_H

#include "api/admin/filter.h"

/* What a stage reads. */
typedef enum {
    JOBQ__SCAN_JOBS,      /* the stored jobs in one state */
    JOBQ__SCAN_RETRYING,  /* the ready, delayed and blocked jobs that wait for another attempt */
    JOBQ__SCAN_SUMMARIES, /* the history of done jobs */
    JOBQ__SCAN_END        /* nothing; the scan is complete */
} jobq__scan_source;

typedef struct {
    /* The caller sets these first: */
    const jobq__selection *selection; /* the parsed filter, which chooses the stages */
    bool in_lifecycle_order;          /* rather than in the order for display */

    /* The functions below set the current stage: */
    size_t stage;
    jobq__scan_source source;
    jobq_state state;
    bool iterates_queues; /* false if one list covers the whole stage */

    /* The caller advances these within the stage. Each is "" at the start. */
    char queue[JOBQ_SCAN_QUEUE_SIZE];
    char store_cursor[JOBQ_LIST_CURSOR_MAX + 1];
} jobq__scan_position;

/* Moves to `cursor`, or to the first stage if that is NULL. Returns 0 or JOBQ_EINVAL. */
int jobq__scan_position_start(jobq__scan_position *position, const char *cursor);
void jobq__scan_position_next_stage(jobq__scan_position *position);
/* Writes the cursor with which another scan can start here. */
void jobq__scan_position_save(const jobq__scan_position *position, char out[JOBQ_SCAN_CURSOR_SIZE]);

#endif
