/* SPDX-License-Identifier: MIT
 *
 * Corrects a job's counts of failures and crashes after its worker has died.
 *
 * A job that makes progress, by storing the outcome of a step, gets all of its tries again. The
 * stored counts change only when the run ends, so a crash loses that reset. A "progress marker"
 * with the number of the run is therefore stored along with the step.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_PROGRESS_H
#define JOBQ_ORCHESTRATION_STEPS_PROGRESS_H

#include "core/job/job.h"

enum { JOBQ__PROGRESS_MARKER_SIZE = 8 };

/* Returns the marker to store, whose value is in `buffer`. Its key is NULL if the job has no counts
 * to reset. */
jobq_kv jobq__steps_progress_marker(const jobq_job *job,
                                    unsigned char buffer[JOBQ__PROGRESS_MARKER_SIZE]);

/* Applies a lost reset to the counters of a job that has just been fetched. If the worker died
 * inside a step's function, that crash uses one of the step's tries instead of the job's.
 *
 * Ignores store errors, and reads nothing for a job without crashes. */
void jobq__steps_correct_counters(jobq__store *store, const jobq_record *job,
                                  jobq_counters *counters);

typedef struct {
    int64_t used;    /* the tries of a step that have failed */
    int64_t crashes; /* how many of them were crashes */
} jobq__step_tries;

/* Returns the tries of the step in which a fetched job was interrupted. Both numbers are 0 if that
 * was not by a crash, but for example by a timeout or a shutdown. Ignores store errors. */
jobq__step_tries jobq__steps_read_crashed_step(jobq__store *store, const jobq_record *job);

#endif
