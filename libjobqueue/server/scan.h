/* SPDX-License-Identifier: MIT
 *
 * A scan iterates over jobs until a deadline, and a later request can resume it. It visits the
 * states in turn, and for each state the queues in the order of their names. Dead jobs come first,
 * as one listing for all queues, newest first. Likewise, the done jobs begin with the summaries of
 * recent ones.
 *
 * A job that changes its state during a scan may be missed or visited twice.
 */
#ifndef JOBQ_SERVER_SCAN_H
#define JOBQ_SERVER_SCAN_H

#include "server/api.h"

enum { JOBQ__SCAN_ALL_STATES = -1, JOBQ__SCAN_QUEUE_SIZE = 129, JOBQ__SCAN_CURSOR_SIZE = 256 };

/* The state of a scan. The caller zeroes it and sets the first five fields before
 * jobq__scan_start. */
typedef struct {
    int state;          /* a jobq_state or JOBQ__SCAN_ALL_STATES */
    const char *group;  /* may be NULL; lets the store skip the blocked jobs of other groups */
    const char *reason; /* of dead jobs, as in jobq_filter; the request's `reason` overrides it */
    size_t expected;    /* how many jobs the caller will read; 0 if unknown */
    /* If there are many queues, skip those in which the sampler saw no jobs of the state. */
    bool may_use_sample;

    jobq__request *request;
    int64_t sampled_at_ms;  /* 0 unless the scan uses the sample */
    const char *only_queue; /* NULL for all queues */
    char **names;           /* of all queues; loaded when first needed */
    size_t name_count;
    int64_t deadline_ms, scanned;
    int error;

    /* The position: an index into the order of states, a queue, and the last job visited. */
    size_t step;
    char queue[JOBQ__SCAN_QUEUE_SIZE], cursor[JOBQ__SCAN_CURSOR_SIZE];
    bool is_complete;
    int pages_loaded;
    size_t page_size; /* of the next page */
    jobq_list *page;
    size_t index;      /* of the current job in the page */
    jobq_list *recent; /* for jobq__scan_summary; loaded with the first retained done job */
    const jobq_info **recent_by_id;
} jobq__scan;

/* Reads the parameters `queue`, `reason` and `after`. Returns 0, after which the caller must call
 * jobq__scan_finish, or records a 400 reply and returns a negative value. */
int jobq__scan_start(jobq__scan *scan, jobq__request *request);
/* Returns the current job, which is valid until the next call on the scan. Returns NULL at the end,
 * after the deadline and after an error. */
const jobq_info *jobq__scan_current(jobq__scan *scan);
/* If the current job is a retained done job whose summary came earlier in the scan, returns that
 * summary. Otherwise returns NULL. */
const jobq_info *jobq__scan_summary(const jobq__scan *scan, const jobq_info *job);
/* Moves past the current job. A scan that stops without this call resumes at that job. */
void jobq__scan_advance(jobq__scan *scan);
/* Writes `scanned`, `complete`, `next` and perhaps `sampled_at`, and frees the scan. Returns 0 or
 * the scan's error. */
int jobq__scan_finish(jobq__scan *scan);
/* Frees the scan without writing anything. */
void jobq__scan_free(jobq__scan *scan);
/* Moves past the current job and the rest of its queue's jobs in that state. */
void jobq__scan_skip_queue(jobq__scan *scan);

#endif
