/* SPDX-License-Identifier: MIT
 *
 * The state of a call in one run of its parent.
 */
#ifndef JOBQ_API_STEPS_CALL_STATE_H
#define JOBQ_API_STEPS_CALL_STATE_H

#include "api/steps/children.h"
#include "orchestration/steps/store.h"

typedef struct {
    jobq_job *job;          /* the parent */
    jobq__begun_step *step; /* the call's name and record */
    jobq__children children;
    /* A hash of the children's labels, such as the keys of the PHP array $children. Results are
     * stored by position, so every run must pass the same labels. */
    int64_t labels_hash;
    int64_t timeout_ms; /* -1 = none */
} jobq__call;

/* Fills call->children from the step's record. Fails if the handler now passes other children than
 * it did in an earlier run. */
int jobq__call_load(jobq__call *call);
/* Loads a call for which no handler has passed any children, and allocates their outcomes. */
int jobq__call_load_without_handler(jobq__call *call);
/* Puts the children's outcomes into `record`, which the caller then stores. */
int jobq__call_encode(const jobq__call *call, jobq__step_record *record);

/* Replaces the children's outcomes with those in the report, but keeps their ids. */
int jobq__call_read_report(jobq__call *call, jobq_slice report);
/* Replaces the outcomes with those that the flow has so far. */
int jobq__call_read_outcomes(jobq__call *call, jobq__store *store);
const jobq_step *jobq__call_find_child(const jobq__call *call, jobq_step_state state);

/* `key_kind` is JOBQ__KEY_MARKER or JOBQ__KEY_REPORT. */
jobq_slice jobq__call_key(const jobq__call *call, char key_kind, jobq__step_key *out);
/* Runs `operation` with the store connection of the job's worker, and returns its result. */
int jobq__call_with_store(jobq__call *call, int (*operation)(jobq__call *call, jobq__store *store));

#endif
