/* SPDX-License-Identifier: MIT
 *
 * The scheduler tracks reserved jobs and makes the store calls for them. The dispatcher and the
 * inline loop both use it. An in-flight job passes through these phases:
 *
 *   fetch --> HELD --assign--> ASSIGNED --result or crash--> ENDED --settled--> FREE
 *
 * A held job is reserved but not yet in a child. Revoking an unstarted job returns it to HELD. A
 * job that is requeued, expired or snoozed goes from HELD directly to ENDED.
 */
#ifndef JOBQ_WORKER_SCHEDULER_SCHEDULER_H
#define JOBQ_WORKER_SCHEDULER_SCHEDULER_H

#include "core/metrics.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/common/event.h"
#include "worker/log/logger.h"
#include "worker/scheduler/policy.h"
#include "worker/scheduler/prefetch.h"

/* The records of one fetch. Reference-counted, because jobs point into it for their bodies. */
typedef struct jobq__fetch_batch {
    struct jobq__fetch_batch *next;
    jobq_batch batch;
    size_t jobs;
} jobq__fetch_batch;

/* A child whose job has been running for this long receives no events. */
enum { JOBQ__LONG_MS = 100 };
/* Jobs running longer than this are reported in the heartbeat. */
enum { JOBQ__RUNNING_MS = 1000 };

enum {
    JOBQ__INFLIGHT_FREE,
    JOBQ__INFLIGHT_PREFETCHED,
    JOBQ__INFLIGHT_ASSIGNED,
    JOBQ__INFLIGHT_ENDED
};

typedef struct jobq__inflight {
    struct jobq__inflight *next, *prev;
    jobq__delivery *delivery;
    /* NULL if the job was inherited from a previous dispatcher. */
    const jobq_record *record;
    jobq__fetch_batch *fetch;
    /* outcome of the attempt */
    jobq_outcome outcome;
    int64_t delay_ms, ran_us, ended_mono_ms;
    jobq_slice job_error; /* encoded; points into a result ring or own_job_error */
    char *own_job_error;
    jobq_slice result_data; /* encoded; points into shared memory or own_result */
    char *own_result;
    bool result_in_overflow;
    /* The latest progress report. The buffer is reused between jobs. */
    jobq__buf progress;
    bool progress_dirty, progress_unsaved; /* unsaved: still dirty when the job ended */
    jobq__disposition disposition;
    int status; /* result code of the settlement */
    uint8_t phase;
    bool decided;       /* `disposition` is final */
    bool maybe_settled; /* sent in an exchange that may have been executed */
    bool shared;        /* other jobs were running in the crashed child */
    bool awaits_exit;   /* finished, but settled only after its child exits */
    uint8_t cancel;     /* JOBQ_CANCEL_* */
    bool omit_details;  /* the store rejected the error or result; settle without them */
    bool lost;          /* its lease is lost */
    bool listed;        /* in the worker's running list */
    bool start_logged;
    bool ran;                /* its handler ran: counts for max_jobs */
    bool counted_in_child;   /* included in the child's `unsettled` */
    bool has_done_statement; /* the application may complete the job in its own transaction */
    bool has_slot;   /* a concurrency slot is kept for the job until its write-ahead is stored */
    bool key_wanted; /* the next exchange must free the unique key */
    bool key_freed;
} jobq__inflight;

typedef struct {
    jobq__inflight *first, *last;
    size_t count;
} jobq__inflight_list;

void jobq__inflight_list_append(jobq__inflight_list *list, jobq__inflight *inflight);
void jobq__inflight_list_prepend(jobq__inflight_list *list, jobq__inflight *inflight);
void jobq__inflight_list_remove(jobq__inflight_list *list, jobq__inflight *inflight);

typedef struct {
    jobq__slot *slot;
    jobq__inflight_list assigned;                   /* in assignment order */
    jobq__inflight *by_number[JOBQ__SLOT_CAPACITY]; /* by number % JOBQ__SLOT_CAPACITY */
    uint64_t cursor;                                /* read position in the result ring */
    uint32_t progress_updates;                      /* last value seen of the slot's counter */
    size_t unsettled;                               /* results read but not yet stored */
    int64_t rest_until_ms;
    /* How long all concurrency slots have been busy; 0 if one is free. */
    int64_t running_ms;
    uint64_t unread_from;    /* the child's read position in the job ring */
    int64_t unread_since_ms; /* when the child last made progress there */
    int64_t last_stuck_ms;   /* how long the child was last stuck; 0 once it has finished a job */
    bool stuck;              /* is not starting its next job, so it receives no more */
    bool vetoed;             /* a `looping` listener has vetoed new jobs */
    bool open;               /* may be assigned jobs */
    bool standby;            /* waits for the child that it replaces to exit */
    /* Slots kept in this round for jobs that await a write-ahead, and their concurrency. */
    size_t planned, planned_concurrency;
    bool full;         /* its ring or overflow buffer filled up in this round */
    bool needs_wakeup; /* was sent a job in this round */
} jobq__child_state;

/* State of pause, restart and cancel requests (control.c). */
typedef struct {
    /* Control versions: the latest seen, and those at which pauses and cancellations were last
     * read. -1 = none yet. */
    int64_t seen_version, pauses_version, cancels_version;
    int64_t seen_ms, changed_ms; /* when a version was last received, and last changed */
    bool woken;                  /* a wait on the store reported a change */
    bool silent;                 /* the previous dispatcher already logged the current pauses */
    bool single_job;             /* run_next, which ignores restart requests */
    /* Per queue: the end of its pause on the store's clock; 0 = until resumed. */
    int64_t *until_ms;
    bool *paused;
    jobq_slice *serve; /* unpaused queues, in priority order */
    size_t serve_count;
    jobq_batch batch;
} jobq__control;

/* An encoded event waiting for a free child. */
typedef struct jobq__pending_event {
    struct jobq__pending_event *next;
    jobq__buf bytes;
} jobq__pending_event;

typedef struct jobq__scheduler {
    jobq_worker *worker;
    jobq__store *store;
    jobq__control_block *control_block;
    jobq__logger *logger;
    const jobq__settings *settings;
    jobq_slice id;           /* worker id */
    jobq_slice *queues;      /* including paused queues */
    jobq_slice *hook_queues; /* the internal failure-hook queue of each queue */
    jobq_slice *watched;     /* scratch array for both lists */
    bool polled_hooks;       /* the hook queues have been polled at least once */
    int64_t hooks;           /* in-flight failure hooks, in any phase */
    /* Whether a hook awaits a retry. The times (0 = unset) are when the last retry is due, when to
     * poll again, and when to stop waiting for its promotion. */
    bool hooks_delayed;
    int64_t hooks_until_ms, hooks_again_ms, hooks_late_ms;
    jobq__control control;
    jobq__inflight *inflights;
    size_t inflight_count;
    jobq__inflight_list unused, held, ended;
    size_t assigned;             /* jobs in phase ASSIGNED */
    int64_t ran;                 /* jobs that ran and are not settled yet */
    size_t progress_dirty_count; /* running jobs with unwritten progress */
    int64_t progress_stored_ms;
    size_t pending_starts;       /* jobs that have a slot and await a write-ahead */
    jobq__metrics_buffer *tally; /* unwritten metrics */
    jobq__fetch_batch *fetches;  /* free list */
    jobq__child_state *children;
    size_t child_count;
    struct jobq__resolved_handler *resolved; /* cache of resolve.c */
    size_t resolved_count;
    /* exchange */
    jobq_settlement *settlements;
    jobq__inflight **settling;
    size_t settle_max;
    jobq__arena arena; /* strings of the current exchange */
    jobq__buf buf;
    jobq_lease_token *running;
    jobq__buf names, queue_names;
    char host[256];
    jobq_batch scratch;
    /* clocks */
    int64_t now_ms;                  /* monotonic, read once per round */
    int64_t store_ms, store_mono_ms; /* store time, and the monotonic time when it was read */
    /* prefetch */
    jobq__prefetch prefetch;
    int64_t prefetch_count; /* the allowance in this round */
    size_t prefetched_bytes;
    bool checked_peers; /* for prefetched jobs, since this worker last fetched a job */
    /* After a prefetch timeout the worker fetches only for empty children until this time, so that
     * other workers can take the returned jobs. */
    int64_t yield_until_ms;
    const jobq__child_state *draining; /* the child that is being emptied for an exclusive job */
    int64_t draining_until_ms;
    /* state */
    jobq__policy_input s;
    int64_t last_renew_ms, last_failure_ms, maintain_not_before_ms;
    int count_mismatches; /* consecutive renewals with an unexpected job count */
    bool renewed;         /* the worker is registered in the store */
    bool list_changed;
    /* The stored running list contains an unstarted job. Renew now, or a worker crash would be
     * charged to it. */
    bool lists_unstarted_job;
    int64_t outage_since_ms;
    bool renewals_only;   /* only renewals failed, so a successful one ends the outage */
    bool needs_reconcile; /* the store's reservations may differ from ours */
    bool reconcile_when_idle;
    bool ever_connected;
    bool outage_logged; /* the current run of failures has been logged */
    int failure_exit;   /* 1, or 2 for a configuration error */
    bool master_died;
    struct jobq_error last_error; /* of the last failed store call */
    jobq__pending_event *events, *last_event;
    size_t event_count;
    jobq__child_state *listener; /* received the last event, which ends at listener_head */
    uint64_t listener_head;
    /* Recent log messages, for rate limiting. */
    struct {
        char name[64];
        int64_t at_ms;
    } lines[32];
    /* Cached records of the live workers. */
    jobq_batch peers;
    int64_t peers_read_at_ms;
} jobq__scheduler;

/* resolve.c */
/* Returns the cached policy of the resolver's handler for a job name, or NULL. */
const jobq__policy *jobq__resolve_lookup(const jobq__scheduler *scheduler, const char *name);
/* Returns whether the job only had its handler resolved and should now be scheduled again. */
bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome);
/* Caches the policy under the job's name and applies it to the prefetched jobs of that name. */
void jobq__resolve_apply(jobq__scheduler *scheduler, const jobq__delivery *delivery,
                         const jobq__policy *policy);

/* scheduler.c */
int jobq__scheduler_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                        jobq__scheduler **scheduler_out);
void jobq__scheduler_free(jobq__scheduler *scheduler);
jobq__inflight *
jobq__scheduler_allocate(jobq__scheduler *scheduler); /* Returns NULL if all entries are in use. */
/* Frees the entry, in any phase. */
void jobq__scheduler_drop(jobq__scheduler *scheduler, jobq__inflight *inflight);
jobq__fetch_batch *jobq__scheduler_acquire_batch(jobq__scheduler *scheduler);
void jobq__scheduler_release_batch(jobq__scheduler *scheduler, jobq__fetch_batch *fetch);
/* Copies the job out of its fetch batch, so that a long job does not keep the batch in memory. */
void jobq__scheduler_detach_record(jobq__scheduler *scheduler, jobq__inflight *inflight);
int64_t jobq__scheduler_store_now(const jobq__scheduler *scheduler);
void jobq__scheduler_set_clock(jobq__scheduler *scheduler, int64_t store_ms);
/* Call before blocking for up to budget_ms, or the master treats the dispatcher as hung. */
void jobq__scheduler_extend_watchdog(jobq__scheduler *scheduler, int64_t budget_ms);
void jobq__scheduler_count(jobq__scheduler *scheduler, int which, int64_t n);
/* Returns true at most once a minute for each `what` and `name`. */
bool jobq__scheduler_should_log(jobq__scheduler *scheduler, const char *what, jobq_slice name);
/* Updates the policy input that is common to inline and pool mode. */
void jobq__scheduler_update_input(jobq__scheduler *scheduler);
/* Applies stop_reason and exit_code. */
void jobq__scheduler_apply_stop(jobq__scheduler *scheduler, const jobq__actions *actions);
int64_t jobq__scheduler_call_budget(const jobq__scheduler *scheduler);

/* delivery.c */
jobq__inflight *jobq__delivery_accept(jobq__scheduler *scheduler, const jobq_record *record,
                                      jobq__fetch_batch *fetch);
/* Combines the handler's policy with a prefetched job's own options, and ends the job if it may not start. */
void jobq__delivery_apply_policy(jobq__scheduler *scheduler, jobq__inflight *inflight,
                                 const jobq__policy *policy);
/* Moves the job to ENDED. */
void jobq__delivery_end(jobq__scheduler *scheduler, jobq__inflight *inflight, jobq_outcome outcome);
/* Counts the job towards max_jobs. */
void jobq__delivery_ran(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Both functions copy their argument. */
void jobq__delivery_set_error(jobq__inflight *inflight, const jobq__job_error *job_error);
void jobq__delivery_set_error_message(jobq__inflight *inflight, const char *message);
/* Applies the retry policy, once. */
void jobq__delivery_decide(jobq__scheduler *scheduler, jobq__inflight *inflight);
void jobq__delivery_settlement(jobq__scheduler *scheduler, jobq__inflight *inflight,
                               jobq_settlement *out);
/* Handles the settlement's `status`. Frees the entry unless the settlement must be repeated. */
void jobq__delivery_complete(jobq__scheduler *scheduler, jobq__inflight *inflight);

/* failure_hooks.c */
int jobq__hooks_new(jobq__scheduler *scheduler);
void jobq__hooks_free(jobq__scheduler *scheduler);
/* Replaces the dead job's retry policy with the one for hooks. */
void jobq__hooks_limit(jobq__policy *policy);
/* Returns false for a hook job if this worker runs no hooks. */
bool jobq__hooks_are_run(const jobq__scheduler *scheduler, const jobq__delivery *delivery);
/* Returns the hook job to insert with a dead job (allocated in the arena), or NULL. */
const jobq_push *jobq__hooks_build_push(jobq__scheduler *scheduler, const jobq__inflight *inflight,
                                        const jobq__job_error *job_error);
/* Schedules a poll if the settlement inserted a hook job. */
void jobq__hooks_died(jobq__scheduler *scheduler, const jobq__inflight *inflight);
void jobq__hooks_take_over(jobq__scheduler *scheduler);
/* Records the result of a fetch from the hook queues. */
void jobq__hooks_record_poll(jobq__scheduler *scheduler, const jobq_exchange *x, size_t got);
void jobq__hooks_update_input(jobq__scheduler *scheduler);
/* Discards a hook that has failed permanently, so that it never becomes a dead job. */
void jobq__hooks_adjust_disposition(jobq__inflight *inflight);
void jobq__hooks_complete(jobq__scheduler *scheduler, const jobq__inflight *inflight);
/* Returns `served` followed by the hook queues, and updates `count`. */
const jobq_slice *jobq__hooks_watch(jobq__scheduler *scheduler, const jobq_slice *served,
                                    size_t *count);

/* progress.c */
/* Locates the job's result in `trailer` or in the child's overflow buffer. */
void jobq__inflight_read_result(jobq__scheduler *scheduler, const jobq__child_state *child,
                                jobq__inflight *inflight, const jobq__result_message *message,
                                const char *trailer, size_t n);
void jobq__inflight_copy_result(jobq__scheduler *scheduler, jobq__inflight *inflight,
                                const jobq__buf *result_data);
void jobq__inflight_free_result(jobq__scheduler *scheduler, jobq__inflight *inflight);
void jobq__inflight_progress_poll(jobq__scheduler *scheduler, jobq__child_state *child);
void jobq__inflight_progress_record(jobq__scheduler *scheduler, jobq__inflight *inflight,
                                    const void *p, size_t n);
void jobq__inflight_progress_end(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Inline: frees the unique key if needed. Returns false if the job must not start now. */
bool jobq__inflight_free_key(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Inline: stores progress, at most once a second. Returns 0 or JOBQ_ELEASE; ignores other
 * errors. */
int jobq__inflight_progress_flush(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Appends interim settlements (progress, key release) after the first n. Returns the new count. */
size_t jobq__interim_add_settlements(jobq__scheduler *scheduler, size_t n);
bool jobq__settlement_is_interim(const jobq_settlement *settlement);
void jobq__interim_complete(jobq__scheduler *scheduler, jobq__inflight *inflight,
                            const jobq_settlement *settlement);
void jobq__interim_update_input(jobq__scheduler *scheduler);
bool jobq__inflight_has_done_statement(const jobq__scheduler *scheduler,
                                       const jobq__inflight *inflight);
/* Whether the settlement was rejected because the application had already completed the job. */
bool jobq__inflight_done_by_statement(const jobq__inflight *inflight);
void jobq__scheduler_flush_metrics(jobq__scheduler *scheduler);

/* exchange.c */
int jobq__scheduler_exchange(jobq__scheduler *scheduler, int64_t want, int64_t want_rescued);
int jobq__scheduler_renew(jobq__scheduler *scheduler, int64_t lease_ms, jobq__inflight *const *soon,
                          size_t soon_n);
size_t
jobq__scheduler_maintain(jobq__scheduler *scheduler); /* returns the number of jobs handled */
/* Makes the store calls that the policy selected. */
void jobq__scheduler_call(jobq__scheduler *scheduler, const jobq__actions *actions,
                          int64_t want_rescued);
bool jobq__scheduler_is_backing_off(const jobq__scheduler *scheduler);
void jobq__scheduler_wait_store(jobq__scheduler *scheduler, int64_t timeout_ms, int wake_fd);
bool jobq__scheduler_peer_has_handler(jobq__scheduler *scheduler, const jobq__delivery *delivery);

/* Records a failed store call and returns rc. */
int jobq__scheduler_fail(jobq__scheduler *scheduler, int rc);
/* Handles the loss of the job's lease. */
void jobq__scheduler_lose(jobq__scheduler *scheduler, jobq__inflight *inflight);

/* control.c */
int jobq__control_new(jobq__scheduler *scheduler);
void jobq__control_free(jobq__scheduler *scheduler);
void jobq__control_record_version(jobq__scheduler *scheduler, int64_t number);
bool jobq__control_is_due(const jobq__scheduler *scheduler);
void jobq__control_update_input(jobq__scheduler *scheduler);
void jobq__control_tick(jobq__scheduler *scheduler); /* ends expired pauses */
int jobq__control_read(jobq__scheduler *scheduler);  /* reads and applies requests */
/* Inline: polls for cancellation while a handler runs. Rate-limited. */
void jobq__control_peek(jobq__scheduler *scheduler);
bool jobq__control_is_paused(const jobq__scheduler *scheduler, jobq_slice queue);
/* Ends an unstarted job immediately, or notifies the handler of a running one. */
void jobq__control_cancel(jobq__scheduler *scheduler, jobq__inflight *inflight, uint8_t cancel);
void jobq__control_apply_cancellations(jobq__scheduler *scheduler, const jobq_batch *held);
void jobq__control_stop_note(const jobq__scheduler *scheduler, char *out, size_t size);

/* reconcile.c */
/* Returns the job with this lease token, or NULL. */
jobq__inflight *jobq__scheduler_find(jobq__scheduler *scheduler, jobq_lease_token token);
void jobq__scheduler_reconcile(jobq__scheduler *scheduler);
void jobq__scheduler_give_up(jobq__scheduler *scheduler); /* discards unsettled results */

/* demand.c */
/* The child's concurrency: 1, or the async_concurrency of the jobs it currently has. */
size_t jobq__demand_concurrency(const jobq__child_state *child);
size_t
jobq__demand_load(const jobq__child_state *child); /* assigned jobs and slots kept for jobs */
size_t jobq__demand_queued(
    const jobq__child_state *child); /* assigned jobs beyond the child's concurrency */
/* Whether all of the child's slots have been busy for a whole prefetch window. */
bool jobq__demand_is_slow(const jobq__scheduler *scheduler, const jobq__child_state *child);
bool jobq__demand_is_draining(const jobq__scheduler *scheduler, const jobq__child_state *child);
void jobq__demand_refresh(jobq__scheduler *scheduler);    /* updates child states and demand */
bool jobq__child_is_open(const jobq__child_state *child); /* live and not about to exit */
bool jobq__demand_accepts(const jobq__scheduler *scheduler, const jobq__child_state *child,
                          const jobq__inflight *inflight);

/* assign.c */
void jobq__assign_jobs(jobq__scheduler *scheduler);
void jobq__assign_revoke_all(jobq__scheduler *scheduler); /* unstarted jobs become HELD */
void jobq__assign_requeue_held(jobq__scheduler *scheduler);
/* Requeues the unstarted jobs of paused queues. */
void jobq__assign_requeue_paused(jobq__scheduler *scheduler);
void jobq__assign_revoke_child(jobq__scheduler *scheduler, jobq__child_state *child);
/* Moves a job that its child will not start to the front of the prefetched jobs. */
void jobq__assign_undo(jobq__scheduler *scheduler, jobq__child_state *child,
                       jobq__inflight *inflight);
void jobq__assign_clear_stale(jobq__scheduler *scheduler, jobq__child_state *child);

/* write_ahead.c */
/* Returns the job's JOBQ__WRITE_AHEAD_* flags. `rescued`: its previous worker died. */
uint8_t jobq__write_ahead_needs(const jobq__scheduler *scheduler, const jobq__delivery *delivery,
                                bool rescued);
/* Whether the job must be reserved again before it starts: the store has failed since the fetch, so
 * the reservation may have been lost and a final attempt could run twice. */
bool jobq__write_ahead_is_unsafe(const jobq__scheduler *scheduler, const jobq__inflight *inflight);
/* Called for a job that a child accepts. Returns true if the job must wait for the next exchange. */
bool jobq__write_ahead_request(jobq__scheduler *scheduler, jobq__inflight *inflight);
void jobq__write_ahead_clear_requests(jobq__scheduler *scheduler);
/* Removes a job that will not start after all from the running list. */
void jobq__write_ahead_unlist(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Fills scheduler->running for a renewal and returns the number of entries. */
size_t jobq__write_ahead_list_running(jobq__scheduler *scheduler);
/* Adds the requested starts to an exchange, which must settle all finished jobs. */
void jobq__write_ahead_attach(jobq__scheduler *scheduler, jobq_exchange *x);
/* Applies the result of that exchange, whether or not it succeeded. */
void jobq__write_ahead_complete(jobq__scheduler *scheduler, const jobq_exchange *x);

/* encode.c */
void jobq__message_fill(jobq__job_message *message, const jobq__inflight *inflight);
char *jobq__message_put_strings(char *p, const jobq__job_message *message,
                                const jobq__inflight *inflight);
bool jobq__message_is_big(const jobq__inflight *inflight); /* needs the overflow buffer */
/* Returns false if the ring or the overflow buffer is full. */
bool jobq__message_write(jobq__scheduler *scheduler, jobq__child_state *child,
                         const jobq__inflight *inflight);

/* event_queue.c */
void jobq__event_queue_deliver(jobq__scheduler *scheduler);
/* Whether an event is waiting for a child, or may follow from a job whose child is exiting. */
bool jobq__event_queue_pending(const jobq__scheduler *scheduler);
void jobq__event_queue_drop(jobq__scheduler *scheduler); /* removes the oldest event */
void jobq__event_queue_add_for_job(jobq__scheduler *scheduler, const char *event,
                                   const jobq__inflight *inflight, int64_t duration_ms,
                                   const jobq__job_error *job_error);

/* Queues an event that has no job. `queue` may be empty. */
void jobq__event_queue_add(jobq__scheduler *scheduler, const char *event, jobq_slice queue,
                           const jobq__event_field *data, size_t n);

/* dispatcher/results.c */
void jobq__results_read(jobq__scheduler *scheduler);
void jobq__results_release(jobq__scheduler *scheduler); /* frees ring space of stored results */
void jobq__results_handle_deaths(jobq__scheduler *scheduler);
void jobq__results_recover(jobq__scheduler *scheduler); /* recovers a dead dispatcher's jobs */
/* Detects dead children after the master has died. */
void jobq__results_detect_deaths(jobq__scheduler *scheduler);

#endif
