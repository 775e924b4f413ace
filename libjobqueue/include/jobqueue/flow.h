/* SPDX-License-Identifier: MIT
 *
 * Flows: chains, batches and graphs of jobs. The jobs of a flow are its members. They may be in
 * different queues. A member is enqueued once the members that it depends on are done, and can read
 * their results. Workers advance a flow, so its status lags slightly behind its jobs.
 *
 * A large flow is stored in several chunks. If its producer stops before the last one, the flow is
 * "abandoned", and its members are cancelled.
 *
 * jobq_queue_apply (filter.h) accepts a flow's id.
 */
#ifndef JOBQUEUE_FLOW_H
#define JOBQUEUE_FLOW_H

#include <jobqueue/inspect.h>
#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

typedef enum {
    JOBQ_FLOW_CHAIN,  /* each member depends on the one before it */
    JOBQ_FLOW_BATCH,  /* the members are independent */
    JOBQ_FLOW_GRAPH,  /* each member has a key, and lists the keys that it depends on */
    JOBQ_FLOW_UNKNOWN /* only in the status of a flow that is or was unreadable */
} jobq_flow_kind;

/* A callback is an ordinary job that the flow enqueues at most once. */
typedef enum {
    JOBQ_FLOW_THEN,     /* when all members are done */
    JOBQ_FLOW_CATCH,    /* when the first member fails, or the flow is abandoned */
    JOBQ_FLOW_FINALLY,  /* when no more members can run, for whatever reason */
    JOBQ_FLOW_CALLBACKS /* the number of kinds */
} jobq_flow_callback_kind;

/* A flow id is "flow~" followed by a UUID. Its size includes the NUL. */
#define JOBQ_FLOW_ID_SIZE 42
/* Returns true if `id` has the form of a flow id. No job id has that form. @since 0.1 */
JOBQ_API bool jobq_id_is_flow(const char *id, size_t n);

/* ---- creating a flow ------------------------------------------------------------------------- */

typedef struct jobq_flow jobq_flow; /* a flow that is being created */

/* Begins a flow without contacting the store. `conf` has the scope JOBQ_SCOPE_FLOW and may be NULL.
 * Set the callbacks, add the members, call jobq_flow_commit, and free *flow_out with jobq_flow_free
 * before `queue` is freed. Returns 0, JOBQ_EINVAL or JOBQ_ENOMEM.
 *
 * The option `id` prevents creating a flow twice. If the store still has a flow with that `id`
 * whose first member is in the same queue, adding a member or committing fails with JOBQ_EEXISTS.
 * With `idempotent`, they instead succeed and store nothing, unless that flow was abandoned. After
 * the commit, jobq_flow_id then returns the id of the existing flow. @since 0.1 */
JOBQ_API int jobq_flow_new(jobq_queue *queue, jobq_flow_kind kind, const jobq_conf *conf,
                           jobq_flow **flow_out);
/* Adds a callback and returns its message (borrowed), which the caller must fill in before adding
 * members. The message has the same restrictions as in jobq_flow_add. Returns NULL with JOBQ_EINVAL
 * if a member was already added, or with JOBQ_ENOMEM. */
JOBQ_API jobq_message *jobq_flow_callback(jobq_flow *flow, jobq_flow_callback_kind which);
/* Adds a copy of `m` as the next member. jobq_message_id then returns the member's job id. The
 * message must not have a guard or the options `id`, `unique` or on_expire=drop.
 *
 * In a graph, `key` names the member (1 to 255 bytes of UTF-8 without control characters, not
 * beginning with #), and `after` lists the keys that it depends on, which may be added later. In a
 * chain or batch, pass NULL, NULL and 0; a member's key is then its position: "0", "1" and so on.
 *
 * A chain or graph is kept in memory until the commit, and has at most 100,000 members. A batch may
 * have up to 2,000,000,000, because it is stored in chunks while members are added. Members that
 * have been stored may start at once. A flow may use up to 100 queues.
 *
 * Returns 0, JOBQ_EINVAL, JOBQ_EPAYLOAD, JOBQ_ELIMIT, or an error of jobq_flow_commit. */
JOBQ_API int jobq_flow_add(jobq_flow *flow, jobq_message *m, const char *key,
                           const char *const *after, size_t after_count);
/* Stores the rest of the flow. A flow of up to 500 members and 1 MiB of payloads that was built
 * within a minute is stored atomically. Returns 0 or:
 *
 *     JOBQ_EINVAL     a graph has a cycle, a duplicate key or an unknown key; nothing was stored
 *     JOBQ_EEXISTS    the option `id` is in use; jobq_error_subject is the id of that flow
 *     JOBQ_EFULL      a queue has no room for the members that depend on no other member
 *     JOBQ_ENOTFOUND  the flow was abandoned, because no chunk was stored for an hour
 *     JOBQ_EUNKNOWN   the reply was lost, so the flow may have been stored (see jobq_flow_id)
 *
 * Other store errors are possible. After an error, the flow can only be freed. */
JOBQ_API int jobq_flow_commit(jobq_flow *flow);
/* Returns the flow's id (borrowed), or NULL before the first member or the commit. */
JOBQ_API const char *jobq_flow_id(const jobq_flow *flow);
/* Frees the flow. If only a part of it was stored, the flow becomes abandoned and its members are
 * cancelled. The last error is preserved. */
JOBQ_API void jobq_flow_free(jobq_flow *flow);

/* ---- status ---------------------------------------------------------------------------------- */

typedef enum {
    JOBQ_FLOW_RUNNING,
    JOBQ_FLOW_DONE,      /* all members are done */
    JOBQ_FLOW_FAILED,    /* a member failed and no other can run; a retry resumes the flow */
    JOBQ_FLOW_CANCELLED, /* by an operator or by on_failure=cancel; this is final */
    JOBQ_FLOW_ABANDONED, /* its creation was not completed; this is final */
    /* Its record is damaged or was written by a later version. Its members wait until the record
     * can be read or the flow is cancelled. The status has only the id, queue and creation time. */
    JOBQ_FLOW_UNREADABLE
} jobq_flow_state;

typedef struct {
    char id[JOBQ_FLOW_ID_SIZE];
    /* Those of the first member or, in a flow of child jobs, of their parent. */
    char queue[129], name[256];
    jobq_flow_kind kind;
    jobq_flow_state state;
    /* The number of members, which is the sum of the next four fields. A member has failed if it is
     * dead or was deleted. It is skipped if it never ran and the flow is not running. */
    int64_t total;
    int64_t pending, done, failed, skipped;
    int64_t dead; /* members and callbacks that are dead and were not cancelled */
    int64_t created_at_ms;
    int64_t finished_at_ms; /* 0 while any member can still run */
    /* The first member that failed: its job's id, its key, its job's name, and the start of its
     * error as "Class: message". They are "" if there is none; retrying that job empties them until
     * the next failure. The name is also "" if the job was gone when the flow noticed the failure.
     * The callback `catch` has these fields in its context. */
    char failed_job_id[37], failed_key[256], failed_name[256], failed_error[1024];
    /* If a handler created this flow with jobq_job_call (steps.h), the id of its job. Otherwise
     * "". */
    char parent_id[129];
    /* The flow has a parent and one member. To an operator, it is only a step of that parent, so
     * the dashboard and the command `flows` do not list it. */
    bool is_single_child_job;
} jobq_flow_status;

/* These return a static string, such as "batch" or "running". */
JOBQ_API const char *jobq_flow_kind_name(jobq_flow_kind kind);
JOBQ_API const char *jobq_flow_state_name(jobq_flow_state state);

/* Reads the status of a flow. Returns 0, JOBQ_ENOTFOUND or a store error. @since 0.1 */
JOBQ_API int jobq_queue_find_flow(jobq_queue *queue, const char *id, size_t n,
                                  jobq_flow_status *status_out);
/* Writes the statuses of up to `limit` (1 to 1000) flows to `list_out`, newest first. If `name` is
 * not NULL, only flows whose first member is in that queue are listed. `after` is NULL, or the id
 * of the last flow of the previous page. Returns the number of flows or an error code.
 * @since 0.1 */
JOBQ_API int jobq_queue_flows(jobq_queue *queue, const char *name, const char *after, size_t limit,
                              jobq_flow_status *list_out);
/* Waits up to `timeout_ms` until no more members can run. It does not wait for callbacks. Returns 0
 * if the flow is done, and JOBQ_EDEAD if it ended otherwise; both set *status_out. Also returns
 * JOBQ_EPENDING, JOBQ_ENOTFOUND, JOBQ_EINTR or a store error, as jobq_queue_wait does.
 * @since 0.1 */
JOBQ_API int jobq_queue_wait_flow(jobq_queue *queue, const char *id, size_t n, int64_t timeout_ms,
                                  jobq_flow_status *status_out);

/* Calls `found` for each flow that needs attention, as jobq_queue_doctor does. A flow that is
 * stalled or unreadable is a problem, and one that is overdue for deletion is a note. Examines the
 * 500 oldest unfinished flows of each queue. Returns the number of problems or an error code.
 * @since 0.1 */
JOBQ_API int jobq_queue_check_flows(jobq_queue *queue,
                                    void (*found)(void *user_data, const jobq_finding *finding),
                                    void *user_data);

/* ---- listing members ------------------------------------------------------------------------- */

/* A chain or graph keeps the name and run time of every member. A batch can be huge, so it keeps
 * them only for this many of its first members, and for members that have a result. */
#define JOBQ_FLOW_LISTED_MEMBERS 200

typedef struct jobq_flow_members jobq_flow_members; /* a page of members; it owns their strings */

typedef struct {
    int64_t position; /* counts from 0 in the order in which the members were added */
    const char *key;
    /* The member's job. For a member of a batch, or one that was added while the flow ran, these
     * may be NULL once the job has been deleted. */
    const char *name, *queue, *job_id;
    /* "waiting" (not enqueued yet), "skipped" (the flow ended without it), "deleted" (it failed and
     * its job is gone), "unreadable" (its record is damaged), or a name from jobq_state_name. The
     * job of a done member may be gone. */
    const char *state;
    const char *error;        /* the start of the job's last error, as "Class: message", or NULL */
    const char *const *after; /* the keys of the members that it depends on; at most 100 */
    size_t after_count;
    int64_t run_ms; /* of the attempt that completed it, or -1 if unknown */
} jobq_flow_member;

/* Lists up to `limit` (1 to 1000) members of a flow by position. `state` is NULL, or selects the
 * members in that state. `after` is -1, or the position of the last member of the previous page. A
 * page that is not full is the last.
 *
 * The call examines members until the page is full, and each may cost a query in each of the flow's
 * queues. Selecting "dead" or "deleted" is cheaper, because only failed members are queried.
 *
 * Free *members_out with jobq_flow_members_free. Returns 0, JOBQ_EINVAL, JOBQ_ENOTFOUND,
 * JOBQ_EPAYLOAD if the flow is unreadable, or a store error. @since 0.1 */
JOBQ_API int jobq_queue_flow_members(jobq_queue *queue, const char *id, size_t n, const char *state,
                                     int64_t after, size_t limit, jobq_flow_members **members_out);
/* Returns the i-th member of the page (borrowed), or NULL if `i` is out of range. */
JOBQ_API const jobq_flow_member *jobq_flow_members_get(const jobq_flow_members *members, size_t i);
JOBQ_API void jobq_flow_members_free(jobq_flow_members *members);

/* ---- results --------------------------------------------------------------------------------- */

/* The encoded result of a member. It is nil if the member set no result. */
typedef struct {
    const void *body;
    size_t n;
    int format; /* JOBQ_FORMAT_* */
} jobq_flow_result;

/* Reads the result of the member `key`. In a chain, NULL means the last member. The result is
 * borrowed until the next call on `queue`. A batch does not record which members are done, so the
 * result of its pending members is nil.
 *
 * Returns 0, JOBQ_ENOTFOUND if the flow or member does not exist or the member is not done,
 * JOBQ_EPAYLOAD if its result could not be stored or read, JOBQ_EINVAL or a store error.
 * @since 0.1 */
JOBQ_API int jobq_queue_flow_result(jobq_queue *queue, const char *id, size_t n, const char *key,
                                    jobq_flow_result *result_out);

/* ---- running members and callbacks ----------------------------------------------------------- */

/* Returns the id of the job's flow (borrowed), or NULL if it is not a member or callback.
 * @since 0.1 */
JOBQ_API const char *jobq_job_flow_id(const jobq_job *job);
/* Like jobq_queue_flow_result for the job's own flow. For a member of a chain, NULL means the
 * previous member. The result is borrowed until the next call on the job. In a worker's child
 * process, the call opens a connection of its own. Fails with JOBQ_EINVAL if the job is not in a
 * flow. @since 0.1 */
JOBQ_API int jobq_job_result_of(jobq_job *job, const char *key, jobq_flow_result *result_out);
/* Adds `n` independent members to the flow of a running member. The flow does not finish before
 * they do, but no other member waits for them. Their default queue is the job's own, capacities do
 * not apply, and their keys are "#0", "#1" and so on. As with a push, a job that is attempted again
 * adds them again. A message without the context key `traceparent` gets the job's trace context.
 *
 * All messages are validated first. They are then stored in chunks of 500. Returns 0, JOBQ_EINVAL
 * if the job is not a member, or an error of jobq_flow_add. @since 0.1 */
JOBQ_API int jobq_job_add_members(jobq_job *job, jobq_message *const *m, size_t n);

JOBQ_END_DECLS
#endif
