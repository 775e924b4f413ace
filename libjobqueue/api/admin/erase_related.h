/* SPDX-License-Identifier: MIT
 *
 * The part of an erasure (erase.c) that concerns relations between jobs outside flows: embedded
 * jobs (see jobq_eraser), origins and chords (core/job/origin.h). It decides which jobs stay
 * because they are not the person's alone.
 *
 * An erasure deletes one person's jobs in all states, with the data derived from them (erase.c).
 *
 * The functions return 0 or an error code, and change nothing in the store.
 */
#ifndef JOBQ_API_ADMIN_ERASE_RELATED_H
#define JOBQ_API_ADMIN_ERASE_RELATED_H

#include "api/admin/erasure.h"

/* Adds to `argument_names` what a matching job shows. */
int jobq__erasure_note_arguments(jobq__erasure *erasure, const jobq_info *job);
/* Decides whether a job stays because of what only its framework can see. Does nothing for a job
 * without the context entry "$eraser". */
int jobq__erasure_examine_job(jobq__erasure *erasure, const jobq_info *job, bool is_selected);
/* Reads all jobs after the matching ones have been found, and fills `kept` and `undecided`. */
int jobq__erasure_examine_all(jobq__erasure *erasure);
/* Reports these jobs as skipped. */
void jobq__erasure_report_related(jobq__erasure *erasure);

#endif
