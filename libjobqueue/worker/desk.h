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
#ifndef JOBQ_WORKER_DESK_H
#define JOBQ_WORKER_DESK_H

#include "core/minutes.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/prefetch.h"
#include "worker/step.h"
#include "worker/worker.h"

/* The records of one fetch. Reference-counted, because jobs point into it for their bodies. */
typedef struct jobq__parcel {
    struct jobq__parcel *next;
    jobq_batch batch;
    size_t jobs;
} jobq__parcel;

/* A child whose job has been running for this long receives no events. */
enum { JOBQ__LONG_MS = 100 };
/* Jobs running longer than this are reported in the heartbeat. */
enum { JOBQ__RUNNING_MS = 1000 };

enum { JOBQ__TICKET_FREE, JOBQ__TICKET_HELD, JOBQ__TICKET_OUT, JOBQ__TICKET_ENDED };

typedef struct jobq__ticket {
    struct jobq__ticket *next, *prev;
    jobq__handout *delivery;
    /* NULL if the job was inherited from a previous dispatcher. */
    const jobq_record *record;
    jobq__parcel *fetch;
    /* outcome of the attempt */
    jobq_ending outcome;
    int64_t delay_ms, ran_us, ended_mono_ms;
    jobq_slice job_error; /* encoded; points into a result ring or own_job_error */
    char *own_job_error;
    jobq_slice result_data; /* encoded; points into shared memory or own_result */
    char *own_result;
    bool result_in_overflow;
    /* The latest progress report. The buffer is reused between jobs. */
    jobq__buf progress;
    bool progress_dirty, progress_unsaved; /* unsaved: still dirty when the job ended */
    jobq__verdict disposition;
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
} jobq__ticket;

typedef struct {
    jobq__ticket *first, *last;
    size_t count;
} jobq__tickets;

void jobq__tickets_append(jobq__tickets *list, jobq__ticket *inflight);
void jobq__tickets_prepend(jobq__tickets *list, jobq__ticket *inflight);
void jobq__tickets_remove(jobq__tickets *list, jobq__ticket *inflight);

typedef struct {
    jobq__slot *slot;
    jobq__tickets assigned;             /* in assignment order */
    jobq__ticket *cells[JOBQ__RECORDS]; /* by number % JOBQ__RECORDS */
    uint64_t cursor;                    /* read position in the result ring */
    uint32_t progress_updates;          /* last value seen of the slot's counter */
    size_t unsettled;                   /* results read but not yet stored */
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
} jobq__seat;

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
typedef struct jobq__post {
    struct jobq__post *next;
    jobq__buf bytes;
} jobq__post;

typedef struct jobq__desk {
    jobq_worker *worker;
    jobq__store *store;
    jobq__words *control_block;
    jobq__observer *logger;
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
    jobq__ticket *inflights;
    size_t inflight_count;
    jobq__tickets unused, held, ended;
    size_t assigned;             /* jobs in phase ASSIGNED */
    int64_t ran;                 /* jobs that ran and are not settled yet */
    size_t progress_dirty_count; /* running jobs with unwritten progress */
    int64_t progress_stored_ms;
    size_t pending_starts; /* jobs that have a slot and await a write-ahead */
    jobq__tally *tally;    /* unwritten metrics */
    jobq__parcel *fetches; /* free list */
    jobq__seat *children;
    size_t child_count;
    struct jobq__resolved_handler *resolved; /* cache of resolve.c */
    size_t resolved_count;
    /* exchange */
    jobq_settlement *settlements;
    jobq__ticket **settling;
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
    const jobq__seat *draining; /* the child that is being emptied for an exclusive job */
    int64_t draining_until_ms;
    /* state */
    jobq__situation s;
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
    jobq__post *events, *last_event;
    size_t event_count;
    jobq__seat *listener; /* received the last event, which ends at listener_head */
    uint64_t listener_head;
    /* Recent log messages, for rate limiting. */
    struct {
        char name[64];
        int64_t at_ms;
    } lines[32];
    /* Cached records of the live workers. */
    jobq_batch peers;
    int64_t peers_read_at_ms;
} jobq__desk;

/* resolve.c */
/* Returns the cached policy of the resolver's handler for a job name, or NULL. */
const jobq__policy *jobq__resolve_lookup(const jobq__desk *scheduler, const char *name);
/* Returns whether the job only had its handler resolved and should now be scheduled again. */
bool jobq__resolve_can_requeue(const jobq__ticket *inflight, jobq_ending outcome);
/* Caches the policy under the job's name and applies it to the prefetched jobs of that name. */
void jobq__resolve_apply(jobq__desk *scheduler, const jobq__handout *delivery,
                         const jobq__policy *policy);

/* scheduler.c */
int jobq__desk_new(jobq_worker *worker, jobq__handout *deliveries, size_t n,
                   jobq__desk **scheduler_out);
void jobq__desk_free(jobq__desk *scheduler);
jobq__ticket *jobq__desk_take(jobq__desk *scheduler); /* Returns NULL if all entries are in use. */
/* Frees the entry, in any phase. */
void jobq__desk_drop(jobq__desk *scheduler, jobq__ticket *inflight);
jobq__parcel *jobq__desk_parcel(jobq__desk *scheduler);
void jobq__desk_return_parcel(jobq__desk *scheduler, jobq__parcel *fetch);
/* Copies the job out of its fetch batch, so that a long job does not keep the batch in memory. */
void jobq__desk_detach_record(jobq__desk *scheduler, jobq__ticket *inflight);
int64_t jobq__desk_store_now(const jobq__desk *scheduler);
void jobq__desk_set_clock(jobq__desk *scheduler, int64_t store_ms);
/* Call before blocking for up to budget_ms, or the master treats the dispatcher as hung. */
void jobq__desk_beat(jobq__desk *scheduler, int64_t budget_ms);
void jobq__desk_count(jobq__desk *scheduler, int which, int64_t n);
/* Returns true at most once a minute for each `what` and `name`. */
bool jobq__desk_say(jobq__desk *scheduler, const char *what, jobq_slice name);
/* Updates the policy input that is common to inline and pool mode. */
void jobq__desk_situation(jobq__desk *scheduler);
/* Applies stop_reason and exit_code. */
void jobq__desk_limits(jobq__desk *scheduler, const jobq__step *actions);
int64_t jobq__desk_call_budget(const jobq__desk *scheduler);

/* delivery.c */
jobq__ticket *jobq__handout_accept(jobq__desk *scheduler, const jobq_record *record,
                                   jobq__parcel *fetch);
/* Combines the handler's policy with a prefetched job's own options, and ends the job if it may not start. */
void jobq__handout_apply_policy(jobq__desk *scheduler, jobq__ticket *inflight,
                                const jobq__policy *policy);
/* Moves the job to ENDED. */
void jobq__handout_end(jobq__desk *scheduler, jobq__ticket *inflight, jobq_ending outcome);
/* Counts the job towards max_jobs. */
void jobq__handout_ran(jobq__desk *scheduler, jobq__ticket *inflight);
/* Both functions copy their argument. */
void jobq__handout_keep_fault(jobq__ticket *inflight, const jobq__fault *job_error);
void jobq__handout_fault(jobq__ticket *inflight, const char *message);
/* Applies the retry policy, once. */
void jobq__handout_judge(jobq__desk *scheduler, jobq__ticket *inflight);
void jobq__handout_settlement(jobq__desk *scheduler, jobq__ticket *inflight, jobq_settlement *out);
/* Handles the settlement's `status`. Frees the entry unless the settlement must be repeated. */
void jobq__handout_answered(jobq__desk *scheduler, jobq__ticket *inflight);

/* failure_hooks.c */
int jobq__hooks_new(jobq__desk *scheduler);
void jobq__hooks_free(jobq__desk *scheduler);
/* Replaces the dead job's retry policy with the one for hooks. */
void jobq__hooks_limit(jobq__policy *policy);
/* Returns false for a hook job if this worker runs no hooks. */
bool jobq__hooks_are_run(const jobq__desk *scheduler, const jobq__handout *delivery);
/* Returns the hook job to insert with a dead job (allocated in the arena), or NULL. */
const jobq_push *jobq__hooks_follow(jobq__desk *scheduler, const jobq__ticket *inflight,
                                    const jobq__fault *job_error);
/* Schedules a poll if the settlement inserted a hook job. */
void jobq__hooks_died(jobq__desk *scheduler, const jobq__ticket *inflight);
void jobq__hooks_take_over(jobq__desk *scheduler);
/* Records the result of a fetch from the hook queues. */
void jobq__hooks_looked(jobq__desk *scheduler, const jobq_exchange *x, size_t got);
void jobq__hooks_situation(jobq__desk *scheduler);
/* Discards a hook that has failed permanently, so that it never becomes a dead job. */
void jobq__hooks_judged(jobq__ticket *inflight);
void jobq__hooks_answered(jobq__desk *scheduler, const jobq__ticket *inflight);
/* Returns `served` followed by the hook queues, and updates `count`. */
const jobq_slice *jobq__hooks_watch(jobq__desk *scheduler, const jobq_slice *served, size_t *count);

/* progress.c */
/* Locates the job's result in `trailer` or in the child's overflow buffer. */
void jobq__told_outcome(jobq__desk *scheduler, const jobq__seat *child, jobq__ticket *inflight,
                        const jobq__result_message *message, const char *trailer, size_t n);
void jobq__told_keep(jobq__desk *scheduler, jobq__ticket *inflight, const jobq__buf *result_data);
void jobq__told_drop(jobq__desk *scheduler, jobq__ticket *inflight);
void jobq__told_read(jobq__desk *scheduler, jobq__seat *child);
void jobq__told_note(jobq__desk *scheduler, jobq__ticket *inflight, const void *p, size_t n);
void jobq__told_forget(jobq__desk *scheduler, jobq__ticket *inflight);
/* Inline: frees the unique key if needed. Returns false if the job must not start now. */
bool jobq__told_free_key(jobq__desk *scheduler, jobq__ticket *inflight);
/* Inline: stores progress, at most once a second. Returns 0 or JOBQ_ELEASE; ignores other
 * errors. */
int jobq__told_say(jobq__desk *scheduler, jobq__ticket *inflight);
/* Appends interim settlements (progress, key release) after the first n. Returns the new count. */
size_t jobq__told_settlements(jobq__desk *scheduler, size_t n);
bool jobq__told_is_one(const jobq_settlement *settlement);
void jobq__told_answered(jobq__desk *scheduler, jobq__ticket *inflight,
                         const jobq_settlement *settlement);
void jobq__told_situation(jobq__desk *scheduler);
bool jobq__told_asked_done(const jobq__desk *scheduler, const jobq__ticket *inflight);
/* Whether the settlement was rejected because the application had already completed the job. */
bool jobq__told_is_done(const jobq__ticket *inflight);
void jobq__told_book(jobq__desk *scheduler);

/* exchange.c */
int jobq__desk_exchange(jobq__desk *scheduler, int64_t want, int64_t want_taken_back);
int jobq__desk_renew(jobq__desk *scheduler, int64_t lease_ms, jobq__ticket *const *soon,
                     size_t soon_n);
size_t jobq__desk_maintain(jobq__desk *scheduler); /* returns the number of jobs handled */
/* Makes the store calls that the policy selected. */
void jobq__desk_call(jobq__desk *scheduler, const jobq__step *actions, int64_t want_taken_back);
bool jobq__desk_is_waiting_out(const jobq__desk *scheduler);
void jobq__desk_wait_store(jobq__desk *scheduler, int64_t timeout_ms, int wake_fd);
bool jobq__desk_is_announced(jobq__desk *scheduler, const jobq__handout *delivery);

/* Records a failed store call and returns rc. */
int jobq__desk_fail(jobq__desk *scheduler, int rc);
/* Handles the loss of the job's lease. */
void jobq__desk_lose(jobq__desk *scheduler, jobq__ticket *inflight);

/* control.c */
int jobq__control_new(jobq__desk *scheduler);
void jobq__control_free(jobq__desk *scheduler);
void jobq__control_told(jobq__desk *scheduler, int64_t number);
bool jobq__control_is_due(const jobq__desk *scheduler);
void jobq__control_situation(jobq__desk *scheduler);
void jobq__control_tick(jobq__desk *scheduler); /* ends expired pauses */
int jobq__control_read(jobq__desk *scheduler);  /* reads and applies requests */
/* Inline: polls for cancellation while a handler runs. Rate-limited. */
void jobq__control_peek(jobq__desk *scheduler);
bool jobq__control_is_paused(const jobq__desk *scheduler, jobq_slice queue);
/* Ends an unstarted job immediately, or notifies the handler of a running one. */
void jobq__control_cancel(jobq__desk *scheduler, jobq__ticket *inflight, uint8_t cancel);
void jobq__control_marks(jobq__desk *scheduler, const jobq_batch *held);
void jobq__control_stop_note(const jobq__desk *scheduler, char *out, size_t size);

/* reconcile.c */
/* Returns the job with this lease token, or NULL. */
jobq__ticket *jobq__desk_find(jobq__desk *scheduler, jobq_lease_token token);
void jobq__desk_reconcile(jobq__desk *scheduler);
void jobq__desk_give_up(jobq__desk *scheduler); /* discards unsettled results */

/* demand.c */
/* The child's concurrency: 1, or the async_concurrency of the jobs it currently has. */
size_t jobq__room_width(const jobq__seat *child);
size_t jobq__room_load(const jobq__seat *child); /* assigned jobs and slots kept for jobs */
size_t
jobq__room_queued(const jobq__seat *child); /* assigned jobs beyond the child's concurrency */
/* Whether all of the child's slots have been busy for a whole prefetch window. */
bool jobq__room_is_slow(const jobq__desk *scheduler, const jobq__seat *child);
bool jobq__room_is_draining(const jobq__desk *scheduler, const jobq__seat *child);
void jobq__room_look(jobq__desk *scheduler);      /* updates child states and demand */
bool jobq__seat_is_open(const jobq__seat *child); /* live and not about to exit */
bool jobq__room_accepts(const jobq__desk *scheduler, const jobq__seat *child,
                        const jobq__ticket *inflight);

/* assign.c */
void jobq__give(jobq__desk *scheduler);
void jobq__give_take_back(jobq__desk *scheduler); /* unstarted jobs become HELD */
void jobq__give_return_held(jobq__desk *scheduler);
/* Requeues the unstarted jobs of paused queues. */
void jobq__give_back_paused(jobq__desk *scheduler);
void jobq__give_revoke_all(jobq__desk *scheduler, jobq__seat *child);
/* Moves a job that its child will not start to the front of the prefetched jobs. */
void jobq__give_unassign(jobq__desk *scheduler, jobq__seat *child, jobq__ticket *inflight);
void jobq__give_clear_strays(jobq__desk *scheduler, jobq__seat *child);

/* write_ahead.c */
/* Returns the job's JOBQ__WRITE_AHEAD_* flags. `rescued`: its previous worker died. */
uint8_t jobq__write_ahead_needs(const jobq__desk *scheduler, const jobq__handout *delivery,
                                bool rescued);
/* Whether the job must be reserved again before it starts: the store has failed since the fetch, so
 * the reservation may have been lost and a final attempt could run twice. */
bool jobq__write_ahead_is_unsafe(const jobq__desk *scheduler, const jobq__ticket *inflight);
/* Called for a job that a child accepts. Returns true if the job must wait for the next exchange. */
bool jobq__write_ahead_request(jobq__desk *scheduler, jobq__ticket *inflight);
void jobq__write_ahead_clear_requests(jobq__desk *scheduler);
/* Removes a job that will not start after all from the running list. */
void jobq__write_ahead_unlist(jobq__desk *scheduler, jobq__ticket *inflight);
/* Fills scheduler->running for a renewal and returns the number of entries. */
size_t jobq__write_ahead_list_running(jobq__desk *scheduler);
/* Adds the requested starts to an exchange, which must settle all finished jobs. */
void jobq__write_ahead_attach(jobq__desk *scheduler, jobq_exchange *x);
/* Applies the result of that exchange, whether or not it succeeded. */
void jobq__write_ahead_complete(jobq__desk *scheduler, const jobq_exchange *x);

/* encode.c */
void jobq__message_fill(jobq__job_message *message, const jobq__ticket *inflight);
char *jobq__message_put_texts(char *p, const jobq__job_message *message,
                              const jobq__ticket *inflight);
bool jobq__message_is_big(const jobq__ticket *inflight); /* needs the overflow buffer */
/* Returns false if the ring or the overflow buffer is full. */
bool jobq__message_write(jobq__desk *scheduler, jobq__seat *child, const jobq__ticket *inflight);

/* event_queue.c */
void jobq__posts_deliver(jobq__desk *scheduler);
/* Whether an event is waiting for a child, or may follow from a job whose child is exiting. */
bool jobq__posts_pending(const jobq__desk *scheduler);
void jobq__posts_drop(jobq__desk *scheduler); /* removes the oldest event */
void jobq__posts_add(jobq__desk *scheduler, const char *event, const jobq__ticket *inflight,
                     int64_t took_ms, const jobq__fault *job_error);

/* Queues an event that has no job. `queue` may be empty. */
void jobq__posts_say(jobq__desk *scheduler, const char *event, jobq_slice queue,
                     const jobq__datum *data, size_t n);

/* dispatcher/results.c */
void jobq__results_read(jobq__desk *scheduler);
void jobq__results_release(jobq__desk *scheduler); /* frees ring space of stored results */
void jobq__results_deaths(jobq__desk *scheduler);
void jobq__results_take_over(jobq__desk *scheduler); /* recovers a dead dispatcher's jobs */
/* Detects dead children after the master has died. */
void jobq__results_orphans(jobq__desk *scheduler);

#endif
