/* SPDX-License-Identifier: MIT
 *
 * Selects jobs with a filter, to list, cancel, retry, delete or move them. The stores have no index
 * for filters, so the jobs of the selected queues and states are read page by page. A listing may
 * miss a job that changes its state meanwhile, or visit it twice. An action repeats its scan to
 * find such jobs.
 *
 * A scan belongs to the thread and the process that use its queue handle.
 */
#ifndef JOBQUEUE_FILTER_H
#define JOBQUEUE_FILTER_H

#include <jobqueue/inspect.h>

JOBQ_BEGIN_DECLS

/* The conditions that select jobs. Zero-initialise it and set `size`. A job must match every member
 * that is not NULL or 0. An empty string is an error. */
typedef struct {
    size_t size; /* sizeof(jobq_filter) */
    const char *queue;
    /* The name of a state, "waiting" (ready, delayed or blocked), "retrying" (waiting after a
     * failed attempt) or "any". "done" includes the summaries of jobq_queue_recent.
     * "dead" leaves out cancelled jobs unless `reason` is set. */
    const char *state;
    const char *name;        /* the job's name or its jobq_display_name */
    const char *tag, *group; /* as given in the push options `tags` and `group` */
    /* "NAME=VALUE", each 1 to 128 bytes: the job's argument NAME (see jobq_info_arguments) is
     * exactly VALUE, or is a list that contains it. "42" matches both the number and the string. */
    const char *arg;
    const char *reason; /* why the job is dead, such as "cancelled", or "any" */
    const char *key;    /* the failure key of a dead job (jobq_info_failure_key) */
    /* Up to 256 bytes that occur as whole words in anything that is stored with the job, except for
     * the payload's sensitive entries. Text without a digit or "@" also matches a part of the job's
     * name, or of an error's class or message. The case of ASCII letters is ignored. Rule F8 in
     * doc/internals/rules/ has the details. */
    const char *search;
    /* The age of a dead job counts from its death, and that of another job from its push. */
    int64_t older_than_ms, newer_than_ms;
    /* The same bounds as Unix times: that death or push was before `before_ms`, and at or after
     * `since_ms`. */
    int64_t before_ms, since_ms;
    /* The job is reserved by this worker, or has an attempt by it in its history. The value is a
     * host's name or a worker's id (HOST:PID:RANDOM). An id may be shortened to a prefix that
     * includes HOST:PID, or to its last six or more characters. */
    const char *worker;
    int64_t larger_than; /* the payload has more bytes than this */
    /* The job waits for the signal with exactly this name, alone or among others. "*" matches any
     * name. Only scans accept it, and jobq_queue_apply returns JOBQ_EINVAL. */
    const char *signal;
    /* For users who may not see payloads: `search` covers only the job's id, name, group, tags,
     * unique key, workers and error class. */
    bool hide_payloads;
    bool matches_short_ids; /* `search` also matches the start or end of a UUID job id */
} jobq_filter;

/* Parses an RFC 3339 time or a Unix time ("@1780000000.5") of `n` bytes. The seconds may be
 * missing, and the offset may be written as "+0100", "+01" or "UTC". Returns false if it is
 * invalid. Times up to the epoch give 1 ms, because 0 means "not set". @since 0.1 */
JOBQ_API bool jobq_time_parse(const char *p, size_t n, int64_t *ms_out);

#define JOBQ_FAILURE_KEY_SIZE 17
/* Computes the key by which similar failures are grouped, as 16 hexadecimal digits. Dead jobs have
 * the same key if their display name, error class and error message are the same. Words that
 * contain a digit are ignored in the message, because they are usually ids. The exception is a
 * three-digit number after "HTTP", "status", "code" or "error". If a job has no error, the reason
 * for its death is used instead. @since 0.1 */
JOBQ_API void jobq_info_failure_key(const jobq_info *job, char key_out[JOBQ_FAILURE_KEY_SIZE]);
/* Whether the job waits after a failed attempt, as the state "retrying" selects it. @since 0.1 */
JOBQ_API bool jobq_info_is_retrying(const jobq_info *job);

/* ---- listing --------------------------------------------------------------------------------- */

/* An iterator over the jobs that match a filter. It visits the dead jobs, newest first; then the
 * reserved, ready, blocked and delayed jobs, by queue and in the order of execution; and then the
 * done jobs, beginning with the most recent. Retrying jobs are ordered only by their queue. */
typedef struct jobq_scan jobq_scan;

#define JOBQ_SCAN_QUEUE_SIZE 129
#define JOBQ_SCAN_CURSOR_SIZE 1280

/* All members may be NULL or 0. */
typedef struct {
    /* Where to continue: the `next` of an earlier scan, or the JOBQ_INFO_CURSOR of one of its
     * jobs. */
    const char *after;
    size_t expected; /* how many jobs the caller will read */
    /* The scan loads no further page after running this long, but always makes some progress. */
    int64_t budget_ms;
    /* Return done jobs as summaries, without payloads and results. This saves a store call per
     * job. */
    bool prefers_summaries;
    /* The jobs may lack payloads and results of more than 4 KiB, which are then not fetched. They
     * still have their arguments and JOBQ_INFO_PAYLOAD_SIZE, and the same jobs match. */
    bool omits_payloads;
    /* The jobs may lack jobq_info_waiting_for, which can cost a store call per suspended job. */
    bool omits_waits;
    /* Replaces the store's list of queues, so that a caller that has counted the jobs can skip the
     * empty queues. The callback receives the current queue's name in `queue`, and overwrites it
     * with the next one that may have jobs in `state`. It returns false after the last queue. When
     * the filter's state is "retrying", the callback receives JOBQ_DELAYED, and must name every
     * queue that has retrying jobs, even if they are ready or blocked. */
    bool (*next_queue)(void *user_data, jobq_state state, char queue[JOBQ_SCAN_QUEUE_SIZE]);
    void *user_data;
} jobq_scan_options;

typedef struct {
    int64_t scanned;                  /* jobs that were compared with the filter */
    char next[JOBQ_SCAN_CURSOR_SIZE]; /* where to continue; "" if the scan is complete */
    bool has_read_history;            /* the scan has reached the summaries of done jobs */
} jobq_scan_result;

/* Starts a scan. Without a state, the filter selects all states, or the dead jobs if it has a
 * reason or key. Its strings must outlive the scan. Returns 0, after which jobq_scan_finish must be
 * called, or an error code. @since 0.1 */
JOBQ_API int jobq_scan_start(jobq_queue *queue, const jobq_filter *filter,
                             const jobq_scan_options *options, jobq_scan **scan_out);
/* Returns the next matching job, which is valid until the next call on the scan. Returns NULL at
 * the end, when the budget is used up, and after an error. @since 0.1 */
JOBQ_API const jobq_info *jobq_scan_next(jobq_scan *scan);
/* Gives the caller the job that jobq_scan_next has just returned, to free with jobq_info_free. It
 * counts as read, and no longer has a JOBQ_INFO_CURSOR of this scan. @since 0.1 */
JOBQ_API jobq_info *jobq_scan_take(jobq_scan *scan);
/* Skips the remaining jobs that have the same queue and state as the job that was just returned.
 * That job must be neither done nor dead. @since 0.1 */
JOBQ_API void jobq_scan_skip_queue(jobq_scan *scan);
/* Frees the scan, and returns 0 or the error that ended it. `result_out` may be NULL. If the last
 * call of jobq_scan_next returned a job, a scan that continues at `next` returns that job again.
 * @since 0.1 */
JOBQ_API int jobq_scan_finish(jobq_scan *scan, jobq_scan_result *result_out);

/* ---- actions --------------------------------------------------------------------------------- */

/* Each comment begins with the jobs that the action takes if the filter has no state. */
typedef enum {
    JOBQ_ACTION_CANCEL, /* waiting jobs */
    JOBQ_ACTION_RETRY,  /* dead jobs; "delayed" or "retrying" jobs are made due now */
    JOBQ_ACTION_DELETE, /* dead jobs, including cancelled ones; running jobs are always skipped */
    JOBQ_ACTION_MOVE,   /* waiting jobs, to the queue `to`; the state may also be "dead" */
    /* Waiting jobs, by id only, get another priority or due time (rule F14). */
    JOBQ_ACTION_RESCHEDULE
} jobq_action_kind;

#define JOBQ_SKIP_REASON_SIZE 900

/* What an action has done with a job, or in a dry run would do. */
typedef enum {
    JOBQ_JOB_CHANGED,
    JOBQ_JOB_REQUESTED, /* a worker must still stop the cancelled job, or run its undos */
    JOBQ_SKIP_NOT_FOUND,
    JOBQ_SKIP_WRONG_STATE,
    JOBQ_SKIP_DUPLICATE, /* another job has its unique key */
    JOBQ_SKIP_PENDING_UNDOS,
    JOBQ_SKIP_REFUSED, /* any cause without a value of its own */
    JOBQ_SKIP_UNDONE   /* a retry would begin it, or its parent, again. @since 0.2 */
} jobq_action_outcome;

/* Returns a static name such as "changed" or "not_found". @since 0.1 */
JOBQ_API const char *jobq_action_outcome_name(jobq_action_outcome outcome);

/* The report on one job or flow. */
typedef struct {
    const char *id;
    const char *name, *queue, *state; /* before the action; NULL if unknown */
    jobq_action_outcome outcome;
    bool is_skipped;    /* the outcome is a JOBQ_SKIP_* */
    const char *reason; /* explains any outcome but JOBQ_JOB_CHANGED, for which it is NULL */
    /* A retry skips a child job whose failure has ended its parent. This is the id of the job to
     * retry instead: that parent or, if its own parent has failed in turn, the topmost such
     * ancestor. It is NULL for any other job, also if no retry would run the child job again. */
    const char *ancestor_to_retry;
    /* A retried job that was cancelled before it started keeps a due time that is still ahead. This
     * is that time in Unix milliseconds, and otherwise 0. @since 0.2 */
    int64_t kept_due_at_ms;
} jobq_action_job;

/* How many jobs the command line and the HTTP API name in their reports. */
#define JOBQ_REPORTED_JOBS 20

/* What a retry or cancellation is meant to do, which otherwise depends on the job's undos (rule
 * S20). @since 0.2 */
typedef enum {
    JOBQ_INTENT_ANY,
    JOBQ_INTENT_CONTINUE,         /* retry a job whose undos have not begun */
    JOBQ_INTENT_CONTINUE_UNDOING, /* retry a job whose undos are unfinished */
    JOBQ_INTENT_BEGIN_AGAIN,      /* retry a job that was undone */
    JOBQ_INTENT_UNDO              /* cancel a job that has pending undos */
} jobq_intent;

/* What the caller saw of a job. If the job has moved on, the action skips it with
 * JOBQ_SKIP_WRONG_STATE (rule F16). A zeroed struct expects nothing. @since 0.2 */
typedef struct {
    const char *state; /* the name of a state, "waiting" or "cancelled", which "dead" excludes */
    bool has_fence;
    int64_t fence; /* JOBQ_INFO_FENCE */
    jobq_intent intent;
    int64_t final_steps; /* for JOBQ_INTENT_UNDO, as in jobq_step_summary */
} jobq_expectation;

/* The parameters and the results of jobq_queue_apply. Zero-initialise it. */
typedef struct {
    jobq_action_kind kind;
    /* The ids of the jobs to act on, or NULL to select jobs with the filter. With ids, the filter
     * may have only a state, and otherwise every state is selected that the action can change. A
     * repeated id counts once.
     *
     * The id of a flow cancels the flow, or retries or deletes its dead jobs. A retry leaves out
     * the cancelled ones, and a deletion also removes the flow if it has finished. */
    const char *const *ids;
    size_t id_count;
    /* A retry of one dead job runs this step again, and those that began after it had ended. If
     * several steps have the name, add a number: "send #2" is the second. */
    const char *step;
    const struct jobq_edit *edit; /* a retry of one job changes its arguments (sys/rerun.h) */
    const char *to;               /* the target queue of a move */
    jobq_expectation expected;    /* only with the id of one job */

    /* Rescheduling needs a priority, a time or both. The time is a delay or at_ms. */
    bool has_priority, has_delay;
    int64_t priority; /* 0 to 9 */
    int64_t delay_ms; /* from now on the store's clock, up to ten years */
    int64_t at_ms;    /* since 1970; 0 = not set. A time that has passed means now */

    bool all;     /* allows an empty filter */
    bool dry_run; /* only report the jobs */
    bool fresh;   /* a retry discards the job's stored steps, so that they all run again */
    bool hard;    /* a cancellation interrupts and then kills a running handler */
    /* A deletion normally skips a job with pending undos. This deletes such jobs too. */
    bool without_undo;
    /* A retry by filter normally skips a job that was undone, whose steps would take effect again.
     * This retries such jobs too. @since 0.2 */
    bool begin_again;
    /* A cutoff on the store's clock. Jobs that were pushed after it are left alone. If only dead
     * jobs are selected, the time of death counts instead. 0 is replaced with the current time.
     * With ids, it applies only to the dead jobs of a flow, and 0 means no cutoff. */
    int64_t until_ms;
    /* NULL, or a further condition on the jobs that a filter selects, such as that a dry run has
     * counted them. It must not use the queue handle. @since 0.2 */
    bool (*includes)(void *includes_data, const char *id);
    void *includes_data;
    const char *after; /* the `scan.next` of an earlier call that used up its budget */
    /* How long a call without ids may take; 0 = no limit. Two actions can take longer:
     * - A retry of jobs with a group or unique key reads all selected jobs first, for their order.
     * - A move reads all selected jobs of a queue first, for the same reason. */
    int64_t budget_ms;
    /* Called after each batch. A result other than 0 ends the action with JOBQ_ECALLBACK. */
    int (*progress)(void *user_data, int64_t affected);
    /* Called once for each job that is counted below. It must not use the queue handle, and the
     * strings are valid only during the call. */
    void (*on_job)(void *user_data, const jobq_action_job *job);
    void *user_data;

    /* Output, also after an error: */
    int64_t affected, skipped;
    /* A new priority also goes to the waiting child jobs of a job, and to theirs. These count the
     * ones that have taken it, and those that have refused, which is no error. A dry run counts
     * none. */
    int64_t children, skipped_children;
    /* The `reason` of one skipped job for each of the first four causes, or "". */
    char skip_reason[JOBQ_SKIP_REASON_SIZE];
    jobq_scan_result scan;
} jobq_action;

/* Applies an action to the jobs with action->ids, or to those that a scan with `filter` lists.
 * `filter` may be NULL. Each job is changed, or skipped with a reason, as an unknown id is. Each
 * change is atomic, but not all together: an interrupted action can be repeated.
 *
 * A cancellation, deletion or move by filter waits up to five seconds for a prefetched job to start
 * or to return to its queue. A move needs about 250 bytes of memory per job of a queue, and returns
 * JOBQ_EUNSUPPORTED on Redis Cluster. Rules F4, F7, F11, F14 and L3 in doc/internals/rules/
 * have the details.
 *
 * Returns 0, even if no job matches, or an error code. JOBQ_EINVAL is returned before any change.
 * JOBQ_EINCOMPLETE means that jobs were skipped, or in a dry run would be. @since 0.1 */
JOBQ_API int jobq_queue_apply(jobq_queue *queue, const jobq_filter *filter, jobq_action *action);

/* Clears the queue `name`, of `n` bytes, as jobq_queue_clear does. Reads `progress` and
 * `without_undo` from `action`, and sets the action's output members.
 * Returns 0 or an error code. @since 0.1 */
JOBQ_API int jobq_queue_clear_with(jobq_queue *queue, const char *name, size_t n,
                                   jobq_action *action);

JOBQ_END_DECLS
#endif
