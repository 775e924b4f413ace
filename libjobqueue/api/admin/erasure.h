/* SPDX-License-Identifier: MIT
 *
 * The state that the files erase*.c share during an erasure, which deletes one person's jobs and
 * the data derived from them, for example after a GDPR request. A job "matches" if it fits the
 * operator's filter, such as the tag user:42.
 *
 * An erasure first sorts job ids into sets. Suppose that user 42 has the job Order and the chain
 * [Export, Send], of which only Export has been enqueued:
 *
 *     matched    Export, Order           they match, and were found in the queues
 *     in_flows   Send                    it matches, and was found in the chain's records
 *     derived    the chain's callbacks   they need not match, but go with the erased jobs
 *     kept       Order                   it must stay, because it may have to refund a charge
 *
 * It then deletes the jobs of the first three sets, except for the kept ones, which it reports. One
 * such pass is a "round". If workers are running, a second round removes what they stored
 * meanwhile.
 */
#ifndef JOBQ_API_ADMIN_ERASURE_H
#define JOBQ_API_ADMIN_ERASURE_H

#include "api/admin/action_run.h"
#include "api/admin/id_set.h"
#include "core/queue.h"

/* Why an erasure keeps a job. */
typedef enum {
    /* Its payload embeds later jobs, as in a Laravel chain. Only the framework's adapter can list
     * them, through a set of callbacks called the "eraser". */
    JOBQ__KEPT_NEEDS_ERASER,  /* the eraser is unavailable or has failed */
    JOBQ__KEPT_EMBEDS_OTHERS, /* it matches, but its payload has later jobs that do not */
    JOBQ__KEPT_EMBEDS_MATCH,  /* it is someone else's, but its payload has a matching job */

    /* Other people's jobs still need its Celery chord. */
    JOBQ__KEPT_SHARES_CHORD,

    /* An "undo" reverses part of a job's work, as a refund does, and needs the job's data. */
    JOBQ__KEPT_HAS_UNDOS,       /* its undos may still have to run */
    JOBQ__KEPT_NEEDED_BY_UNDOS, /* it is related to such a job as a parent or child */

    JOBQ__KEPT_REASONS /* the number of reasons */
} jobq__kept_reason;

typedef struct {
    jobq__action_run *run; /* the operator's request, which also receives the report */
    jobq__store *store;
    jobq__selection selection; /* the parsed filter */

    /* ---- collected over all rounds ---- */

    jobq__id_set matched; /* the matching jobs, including those in the history of done jobs */
    /* The child jobs, callbacks and chords of the erased jobs, which are erased with them. Some of
     * these ids may belong to no existing job. */
    jobq__id_set derived;
    /* The names of the arguments that have matched. If a search for "ann@x.org" has found it in the
     * argument "email", a related job with email="bob@x.org" is known to be someone else's. */
    jobq__id_set argument_names;
    /* When a task fails, Celery also stores its error as the result of the rest of its chain and of
     * its chord. These are the ids of such results, which are erased with the failed task. */
    jobq__id_set error_copies;

    /* ---- reset before each round ---- */

    jobq__id_set kept[JOBQ__KEPT_REASONS]; /* the jobs that must stay, by reason */
    /* Jobs that do not match, but were pushed by one that does, and so may hold the person's data.
     * They are only reported, for the operator to decide. */
    jobq__id_set undecided;
    char eraser_problem[JOBQ_SKIP_REASON_SIZE]; /* the eraser's error message, or "" */
    jobq_batch queues;                          /* the list of the store's queues */

    /* A flow is a chain, batch or graph of jobs, its "members". It stores payloads and results
     * outside the queues, so it is searched separately. */
    jobq__id_set in_flows;      /* the members that this search has matched */
    jobq__id_set changed_flows; /* the flows that have an erased member */

    /* The members whose data must be removed from their flows (erase_members.c). */
    struct jobq__erased_member *members;
    /* The flows that may have to be deleted as a whole (erase_flows.c). */
    struct jobq__examined_flow *flows;
    /* The jobs that are kept for their undos, so that relatives can be kept too (erase_undos.c). */
    struct jobq__job_with_undos *with_undos;
    jobq__arena arena; /* the memory of these three linked lists */
} jobq__erasure;

/* Whether the job must stay, for any of the reasons. */
bool jobq__erasure_keeps_job(jobq__erasure *erasure, jobq_slice id);
/* Whether the job is to be erased: it is in `matched`, `derived` or `in_flows`, and is not kept. */
bool jobq__erasure_erases_job(jobq__erasure *erasure, jobq_slice id);
/* Makes the slice point to a copy that lasts for the round, unless its pointer is NULL. Returns
 * false if out of memory. */
bool jobq__erasure_copy_slice(jobq__erasure *erasure, jobq_slice *bytes);
/* Frees the data of the latest round. */
void jobq__erasure_reset_round(jobq__erasure *erasure);
void jobq__erasure_free(jobq__erasure *erasure);

#endif
