/* SPDX-License-Identifier: MIT
 *
 * Repeats the scan of a cancellation, deletion or move. One scan, a "pass", can miss a job that
 * changes its state meanwhile, and cannot change one that is prefetched or locked.
 *
 * Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_API_ACTIONS_PASSES_H
#define JOBQ_API_ACTIONS_PASSES_H

#include "api/actions/action_run.h"
#include "orchestration/flows/parent.h"

typedef struct {
    jobq__action_run *run;

    /* The jobs that the current pass has found: */
    int64_t changed;
    int64_t awaited; /* prefetched or locked, so that a later pass may succeed */
    int64_t left;    /* to be reported as skipped by the last pass */

    int64_t count;       /* of the completed passes */
    int64_t empty_count; /* how many in a row have found nothing */
    int64_t idle_ms;     /* the time since a pass last changed a job */
    int64_t last_states; /* the states that the last pass reads, or 0 before it */

    /* Not saved in a cursor: */
    int64_t measured_ms;   /* how much of this call's time idle_ms has accounted for */
    jobq_workers *workers; /* read once per pass, when needed */
    jobq__buf flow_queues; /* one per line */
} jobq__passes;            /* set `run`, and leave the rest zero */

/* Runs all passes, or as many as the budget allows, and frees them. `visit` collects jobs, and
 * `flush` changes those that remain at the end of a scan. */
int jobq__passes_run(jobq__passes *passes, jobq__job_visitor *visit, int (*flush)(void *context),
                     void *context);

/* For use during a pass: */

/* Counts a reserved job as awaited, unless its worker has reported its start. */
int jobq__pass_await_unless_started(jobq__passes *passes, const jobq_record *job);
/* Skips a job. Each pass finds it again, so only the last one reports it. */
void jobq__pass_skip(jobq__passes *passes, jobq_action_job job, jobq_action_outcome outcome,
                     const char *cause);
/* Leaves a job to the next pass, because it is locked or has changed since it was read. */
void jobq__pass_postpone(jobq__passes *passes, jobq_action_job job);
/* Call this before ending a job. It notes that the job's flow must learn of the end. If it returns
 * true, the job has child jobs: end it at once, and then call jobq__pass_end_calls. */
bool jobq__pass_detach(jobq__passes *passes, const jobq_record *job, jobq__open_calls *calls_out);
/* Cancels the child jobs unless their parent has escaped, and frees `calls`. */
void jobq__pass_end_calls(const jobq__passes *passes, jobq__open_calls *calls, bool has_escaped);

/* For a caller that runs the passes itself: */

/* Returns the states to read in order to find the selected jobs, including prefetched ones. */
unsigned jobq__pass_states(const jobq__action_run *run);
/* Ends a pass, and decides whether another must follow. It sleeps if jobs are only awaited. */
int jobq__pass_finish(jobq__passes *passes, bool *repeats_out);
void jobq__passes_free(jobq__passes *passes);

#endif
