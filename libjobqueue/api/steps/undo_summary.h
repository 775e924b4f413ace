/* SPDX-License-Identifier: MIT
 *
 * The part of a job's step summary that describes its undos.
 */
#ifndef JOBQ_API_STEPS_UNDO_SUMMARY_H
#define JOBQ_API_STEPS_UNDO_SUMMARY_H

#include <jobqueue/sys/step_summary.h>

#include "api/steps/list.h"

/* Sets how far the job's rollback has got, which undos may still have to run, and from which steps
 * an operator may retry the job. The caller must have filled summary->steps. Returns 0 or
 * JOBQ_ENOMEM. */
int jobq__step_summary_add_undos(jobq_step_summary *summary, jobq__step_list *list);

#endif
