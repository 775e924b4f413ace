/* SPDX-License-Identifier: MIT
 *
 * The summary, with the state and counters of a flow. For the chain A, B, C:
 *
 *     event                  created  started  done  failed  dead
 *     the chain is stored    3        1        0     0       0     "started" means enqueued
 *     A succeeds             3        2        1     0       0
 *     B fails permanently    3        2        1     1       1     the flow is finished
 *     then B is retried      3        2        1     0       0     it is unfinished again
 *     or B is deleted        3        2        1     1       0
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_SUMMARY_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_SUMMARY_H

#include "orchestration/flows/format/keys.h"

/* The first member that failed (see jobq_flow_status). The slices are absent if there is none. */
typedef struct {
    jobq_slice job_id, key, name, error;
} jobq__flow_failure;

typedef struct {
    jobq_slice id, name;
    jobq_slice alias;  /* the id that the application has chosen, or absent */
    jobq_slice queues; /* the queues of all members, each followed by a newline */
    jobq_slice parent; /* the id of the job that waits for this flow, or absent */
    jobq__flow_failure failure;

    /* From here on, all fields are int64_t, because summary.c stores them as an array. Their order
     * is part of the stored format. */
    int64_t kind, state; /* jobq_flow_kind, jobq_flow_state */
    /* Whether the member in `failure` is still failed. If that member is retried, this flag is
     * cleared but `failure` is kept, because the `catch` callback may not have read it yet. */
    int64_t has_failure;

    /* Options: */
    int64_t cancels_on_failure; /* the first failure cancels the flow */
    int64_t keep_for_ms;        /* how long the finished flow is retained */
    int64_t keep_dead_ms;       /* how long cancelled members are retained */

    /* Flags that are set during the flow's life: */
    int64_t cancels_hard; /* the cancellation also interrupts running members */
    int64_t is_discarded; /* the flow ignores events: it was unreadable */
    int64_t is_sealed;    /* the producer will store no more members */

    /* Numbers of jobs. The flow has created + added members in total. A started member ends as
     * done, failed or skipped. */
    int64_t created; /* members that the producer has stored */
    int64_t added;   /* members that running members have added */
    int64_t started; /* members that have been enqueued, including those that have ended */
    int64_t done;
    int64_t failed;         /* members that have died or were deleted, and were not retried */
    int64_t skipped;        /* started members that were deleted from a stopped flow */
    int64_t dead;           /* the members and callbacks that are dead jobs now */
    int64_t notifying;      /* done members whose dependents are yet to be told (member.h) */
    int64_t open_callbacks; /* callbacks that were triggered, and are not done or deleted */

    /* For each jobq_flow_callback_kind, the size of the stored callback, or 0 if there is none. */
    int64_t callback_bytes[JOBQ_FLOW_CALLBACKS];
    int64_t triggered_callbacks; /* bit (1 << kind) is set once that callback has become due */

    int64_t created_at_ms;
    int64_t last_chunk_at_ms; /* for detecting an abandoned flow */
    int64_t finished_at_ms;   /* 0 while the flow is unfinished */
    int64_t expires_at_ms;    /* when it is to be deleted; 0 = not scheduled */
    int64_t changed_at_ms;    /* when advance.c last stored the summary; 0 = never */

    /* For a flow that has a parent: */
    int64_t is_withdrawn;  /* the parent no longer waits for the members */
    int64_t is_reported;   /* the parent has been given the members' results and errors */
    int64_t result_bytes;  /* the size of those results and errors so far */
    int64_t generation;    /* how often the parent has reopened the flow */
    int64_t dead_to_retry; /* after a reopening: dead members that have yet to be retried */
    /* How many of the dead members were cancelled on purpose, and not by a withdrawal. A reopening
     * does not retry them. This is counted even if the flow has no parent. */
    int64_t cancelled;
} jobq__flow_summary;

/* Returns false if the flow does not exist or its summary is unreadable. The slices live as long as
 * the transaction. */
bool jobq__flow_summary_get(jobq__txn *txn, jobq_slice flow, jobq__flow_summary *out);
/* The same, for a `value` that the caller has already read. */
bool jobq__flow_summary_decode(jobq_slice flow, jobq_slice value, jobq__flow_summary *out);
/* Whether the flow has a summary, be it readable or not. */
bool jobq__flow_exists(jobq__txn *txn, jobq_slice flow);
/* Sets the error for an unreadable summary, and returns JOBQ_EPAYLOAD. */
int jobq__flow_unreadable(jobq_slice flow);
void jobq__flow_summary_put(jobq__txn *txn, const jobq__flow_summary *summary);

/* Adds a queue to summary->queues, unless it is there. */
void jobq__flow_note_queue(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice queue);
/* Removes the first name from a list such as `queues`. Returns false if the list is empty. */
bool jobq__flow_next_queue(jobq_slice *list, jobq_slice *queue_out);

/* How long a summary with `is_discarded` is retained. A worker reads the summary before it starts a
 * member, and skips the members of such a flow. The summary must therefore still exist when a
 * delayed member becomes due. */
#define JOBQ__KEEP_DISCARDED_MS (INT64_C(30) * 24 * 3600 * 1000)

/* For looping over all members, whose indexes have a gap between the created and the added ones
 * (ids.h). Maps a position from 0 to created + added - 1 to an index. */
static inline int64_t jobq__member_index_at(const jobq__flow_summary *summary, int64_t position)
{
    return position < summary->created ? position
                                       : JOBQ__FIRST_ADDED_INDEX + position - summary->created;
}

/* A stopped flow enqueues no more members, and those in the queues do not start. */
static inline bool jobq__flow_is_stopped(const jobq__flow_summary *summary)
{
    return summary->state == JOBQ_FLOW_CANCELLED || summary->state == JOBQ_FLOW_ABANDONED;
}

/* Whether any member is waiting in a queue or running. */
static inline bool jobq__flow_has_active_members(const jobq__flow_summary *summary)
{
    return summary->started > summary->done + summary->failed + summary->skipped;
}

/* Whether a cancelled member stays pending until it is retried or deleted. */
static inline bool jobq__flow_awaits_cancelled(const jobq__flow_summary *summary)
{
    return summary->kind == JOBQ_FLOW_BATCH && !summary->parent.p &&
           !jobq__flow_is_stopped(summary);
}

/* The number of such members. They are included in `failed`, because they have ended for good as
 * soon as the flow is stopped. */
static inline int64_t jobq__flow_pending_cancelled(const jobq__flow_summary *summary)
{
    return jobq__flow_awaits_cancelled(summary) ? summary->cancelled : 0;
}

/* A finished flow is deleted after keep_for_ms, unless one of its jobs may still need it. */
static inline bool jobq__flow_may_expire(const jobq__flow_summary *summary)
{
    return summary->finished_at_ms > 0 && summary->dead <= 0 && summary->open_callbacks <= 0 &&
           (!summary->parent.p || summary->is_reported);
}

/* Whether the flow is due to be deleted. It remains stored until tasks.c gets to it. */
static inline bool jobq__flow_is_expired(const jobq__flow_summary *summary, int64_t now_ms)
{
    return jobq__flow_may_expire(summary) && summary->expires_at_ms > 0 &&
           summary->expires_at_ms <= now_ms;
}

/* ---- the alias ------------------------------------------------------------------------------- */

/* These read and write the mapping from an alias to the flow's generated id. */
jobq__record_state jobq__flow_alias_get(jobq__txn *txn, jobq_slice alias, jobq_slice *flow_out);
void jobq__flow_alias_put(jobq__txn *txn, jobq_slice alias, jobq_slice flow);
/* Deletes the flow's alias, unless a later flow has it. */
void jobq__flow_alias_release(jobq__txn *txn, const jobq__flow_summary *summary);

#endif
