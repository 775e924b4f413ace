/* SPDX-License-Identifier: MIT
 *
 * The state of an erasure, which its parts share (see erase.c).
 *
 * An erasure deletes one person's jobs in all states, with the data derived from them (erase.c).
 */
#ifndef JOBQ_API_ADMIN_ERASURE_H
#define JOBQ_API_ADMIN_ERASURE_H

#include "api/admin/action_run.h"
#include "api/admin/id_set.h"
#include "core/queue.h"

/* Why a job stays, whether or not it matches. */
typedef enum {
    JOBQ__KEPT_NEEDS_ERASER,    /* only its framework's adapter (jobq_eraser) can examine it */
    JOBQ__KEPT_EMBEDS_OTHERS,   /* it matches, but its payload has later jobs that do not */
    JOBQ__KEPT_EMBEDS_MATCH,    /* it is someone else's, but its payload has a matching job */
    JOBQ__KEPT_SHARES_CHORD,    /* other people's jobs still need its Celery chord */
    JOBQ__KEPT_HAS_UNDOS,       /* its steps may still have to be compensated */
    JOBQ__KEPT_NEEDED_BY_UNDOS, /* it is related to such a job as a parent or child */
    JOBQ__KEPT_REASONS
} jobq__kept_reason;

typedef struct {
    jobq__action_run *run;
    jobq__store *store;
    jobq__selection selection;
    jobq__id_set matched;        /* the jobs and summaries that match */
    jobq__id_set derived;        /* their child jobs, callbacks and chords, which need not exist */
    jobq__id_set argument_names; /* of the arguments that identify the person */
    jobq__id_set failed_with_match; /* embedded jobs and chords that have the error of a match */

    /* An erasure makes up to two passes ("rounds") over the store. These belong to the latest: */
    jobq__id_set kept[JOBQ__KEPT_REASONS];
    jobq__id_set undecided; /* jobs that do not match, but may hold the person's data */
    bool keeps_selected_job;
    char eraser_problem[JOBQ_SKIP_REASON_SIZE]; /* why it could not list embedded jobs, or "" */
    jobq_batch queues;
    jobq__id_set in_flows;      /* the jobs of which a flow keeps something that matches */
    jobq__id_set changed_flows; /* those that have an erased member */
    struct jobq__erased_member *members;
    struct jobq__examined_flow *flows;
    struct jobq__job_with_undos *with_undos;
    jobq__arena arena;
} jobq__erasure;

bool jobq__erasure_keeps_job(jobq__erasure *erasure, jobq_slice id);
/* Whether the id is in `matched`, `derived` or `in_flows`, and the job is not kept. */
bool jobq__erasure_has_job(jobq__erasure *erasure, jobq_slice id);
/* Frees the data of the latest round. */
void jobq__erasure_reset_round(jobq__erasure *erasure);
void jobq__erasure_free(jobq__erasure *erasure);

#endif
