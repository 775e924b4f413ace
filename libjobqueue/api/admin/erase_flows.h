/* SPDX-License-Identifier: MIT
 *
 * The part of an erasure (erase.c) that concerns flows, including those of child jobs.
 *
 * A flow's result for an erased member becomes JOBQ__RESULT_OF_ERASED. A flow whose members or
 * whose parent are all erased is discarded: it ignores its events until the erasure deletes it. If
 * the erasure cannot finish, the next one finds the flow by that state.
 *
 * The functions return 0 or an error code, and change nothing in a dry run.
 */
#ifndef JOBQ_API_ADMIN_ERASE_FLOWS_H
#define JOBQ_API_ADMIN_ERASE_FLOWS_H

#include "api/admin/action_run.h"
#include "api/admin/id_set.h"
#include "core/queue.h"

typedef struct {
    jobq__action_run *run;
    jobq__store *store;
    jobq__selection selection;
    jobq__id_set matched; /* the jobs and summaries that match */
    jobq__id_set derived; /* their child jobs and callbacks, which need not exist */

    /* See erase_origins.h: */
    jobq__id_set personal;
    jobq__id_set argument_names;     /* of the arguments that identify the person */
    jobq__id_set origins;            /* the personal jobs that lead to others */
    bool spares_origins;             /* in the current deletion */
    char undecided_id[JOBQ_ID_SIZE]; /* a job whose origin matches but is not personal, or "" */

    /* Of the current round: */
    jobq_batch queues;
    jobq__id_set in_flows;      /* the jobs of which a flow keeps something that matches */
    jobq__id_set changed_flows; /* those that have an erased member */
    struct jobq__erased_member *members;
    struct jobq__examined_flow *flows;
    jobq__arena arena;
} jobq__erasure;

/* Whether the id is in one of the three sets of jobs. */
bool jobq__erasure_has_job(jobq__erasure *e, jobq_slice id);

/* Erases the matching results, and the matching members and callbacks that are not enqueued. */
int jobq__erasure_search_flows(jobq__erasure *e);
/* Notes a matching job for the next function, if it is in a flow. */
int jobq__erasure_add_member(jobq__erasure *e, const jobq_info *job);
/* Erases these jobs from their flows, discards flows, and fills `derived`. */
int jobq__erasure_prepare_flows(jobq__erasure *e);
/* Deletes the discarded flows unless jobs remain, and reports what the other flows still have. */
int jobq__erasure_finish_flows(jobq__erasure *e, bool has_remaining_jobs);
/* Frees the data of the current round. */
void jobq__erasure_end_round(jobq__erasure *e);

#endif
