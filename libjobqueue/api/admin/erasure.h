/* SPDX-License-Identifier: MIT
 *
 * The state that the files erase*.c share during an erasure, which deletes one person's jobs in all
 * states, with the data derived from them. A job "matches" if it fits the operator's filter, such
 * as the tag user:42.
 *
 * A flow is a chain, batch or graph of jobs, its "members". An "embedded" job is stored in the
 * payload of another, as the rest of a Laravel chain is. Only the "eraser", a set of callbacks from
 * the framework's adapter, can list embedded jobs.
 */
#ifndef JOBQ_API_ADMIN_ERASURE_H
#define JOBQ_API_ADMIN_ERASURE_H

#include "api/admin/action_run.h"
#include "api/admin/id_set.h"
#include "core/queue.h"

/* Why a job stays, whether or not it matches. */
typedef enum {
    JOBQ__KEPT_NEEDS_ERASER,    /* its eraser is unavailable or has failed */
    JOBQ__KEPT_EMBEDS_OTHERS,   /* it matches, but its payload has later jobs that do not */
    JOBQ__KEPT_EMBEDS_MATCH,    /* it is someone else's, but its payload has a matching job */
    JOBQ__KEPT_SHARES_CHORD,    /* other people's jobs still need its Celery chord */
    JOBQ__KEPT_HAS_UNDOS,       /* its effects may still have to be compensated */
    JOBQ__KEPT_NEEDED_BY_UNDOS, /* it is related to such a job as a parent or child */
    JOBQ__KEPT_REASONS
} jobq__kept_reason;

typedef struct {
    jobq__action_run *run;
    jobq__store *store;
    jobq__selection selection; /* the parsed filter */
    jobq__id_set matched;      /* the matching jobs, including those in the history of done jobs */
    /* The ids that their child jobs, callbacks and chords would have. Not all of these exist. */
    jobq__id_set derived;
    /* Not ids, but the names of the arguments whose value is the search text, such as "email". */
    jobq__id_set argument_names;
    /* The embedded jobs and chords of dead matching jobs. The framework's records of them may
     * contain the dead job's error. */
    jobq__id_set error_copies;

    /* An erasure makes up to two passes ("rounds") over the store. These belong to the latest: */
    jobq__id_set kept[JOBQ__KEPT_REASONS];
    jobq__id_set undecided;  /* jobs that do not match, but may hold the person's data */
    bool keeps_selected_job; /* a job that would have been deleted is in `kept` */
    char eraser_problem[JOBQ_SKIP_REASON_SIZE]; /* the eraser's error message, or "" */
    jobq_batch queues;                          /* the list of the store's queues */
    jobq__id_set in_flows;               /* the jobs whose payload or result in a flow matches */
    jobq__id_set changed_flows;          /* the flows that have an erased member */
    struct jobq__erased_member *members; /* private to erase_flows.c */
    struct jobq__examined_flow *flows;   /* private to erase_flows.c */
    struct jobq__job_with_undos *with_undos; /* private to erase_undos.c */
    jobq__arena arena;                       /* the memory of these three lists */
} jobq__erasure;

/* Whether the job must stay, for any of the reasons. */
bool jobq__erasure_keeps_job(jobq__erasure *erasure, jobq_slice id);
/* Whether the job is to be erased: it is in `matched`, `derived` or `in_flows`, and is not kept. */
bool jobq__erasure_erases_job(jobq__erasure *erasure, jobq_slice id);
/* Frees the data of the latest round. */
void jobq__erasure_reset_round(jobq__erasure *erasure);
void jobq__erasure_free(jobq__erasure *erasure);

#endif
