/* SPDX-License-Identifier: MIT
 *
 * How flows (chains, batches and graphs) are stored. See also doc/internals/flows.md.
 *
 * The jobs of a flow are its "members". Its callbacks, such as a batch's `catch`, also run as jobs.
 * Each member and callback has an index, from which its job id is derived.
 *
 * Every queue has a key-value map in the store, which is read and written through a transaction
 * (`txn`). A flow's data is in the map of its "home" queue, the queue of its first member:
 *
 * - the summary, one record with the flow's state and counters;
 * - a node for each job that waits for others or is waited for;
 * - the members' results, and the ids of the dead ones;
 * - the outline, which lists the members of a chain or graph for display.
 *
 * A flow changes through events, such as "member 3 is done", which advance.c applies.
 *
 * The "creator" is the process that stores a new flow. It stores a large one in several
 * transactions ("chunks"). A slice is "absent" if its pointer is NULL.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_H

#include <jobqueue/flow.h>

#include "core/job/result.h"
#include "orchestration/coordinator/txn/txn.h"

/* ---- ids ------------------------------------------------------------------------------------- */

/* Indexes have three ranges. The creator numbers its members from 0. A running member may add more
 * members while the creator is still storing chunks, so added members have a range of their own.
 * The last range is for callbacks. */
#define JOBQ__FIRST_ADDED_INDEX INT64_C(0x80000000)
#define JOBQ__FIRST_CALLBACK_INDEX INT64_C(0xfffffff0)

/* Generates a flow id, which contains the current time and a hash of the home queue's name. */
void jobq__flow_id_new(jobq_slice home, char out[JOBQ_FLOW_ID_SIZE]);
/* Returns the time at which the id was generated. */
int64_t jobq__flow_id_time_ms(jobq_slice flow);
/* Whether `queue` may be the flow's home. The id contains only a hash of that queue's name. */
bool jobq__flow_may_be_in(jobq_slice flow, jobq_slice queue);

enum { JOBQ__MEMBER_ID_SIZE = 37 };
/* Derives the job id of the member `index`, which runs in `queue`. */
void jobq__member_id(jobq_slice flow, int64_t index, jobq_slice queue,
                     char out[JOBQ__MEMBER_ID_SIZE]);
/* The inverse. Returns -1 if either id is malformed. */
int64_t jobq__member_index(jobq_slice flow, jobq_slice job_id);

/* A "member key" is the application's label for a member, such as "resize". It is not a key of the
 * map. Returns the default label: "7" for the creator's member 7, or "#0" for the first added
 * member. */
jobq_slice jobq__member_default_label(jobq__txn *txn, int64_t index);

/* ---- keys of the key-value map --------------------------------------------------------------- */

/* These functions only build keys, in the memory of the transaction. `flow` is a flow id. */

/* The key of the summary. These keys sort from the newest flow to the oldest. */
jobq_slice jobq__flow_summary_key(jobq__txn *txn, jobq_slice flow);
/* The inverse. Returns false if no flow has that key. */
bool jobq__flow_id_of_summary_key(jobq_slice key, char out[JOBQ_FLOW_ID_SIZE]);
/* The key whose value tells `jobqueue doctor` which record of the flow is damaged. An absent `flow`
 * gives the common prefix of these keys. */
jobq_slice jobq__flow_damage_key(jobq__txn *txn, jobq_slice flow);

/* A marker that exists while the flow is unfinished or unreadable, so that `doctor` need not
 * read all summaries. These keys sort from the oldest flow to the newest. */
jobq_slice jobq__flow_unfinished_key(jobq__txn *txn, jobq_slice flow);

/* All other keys of a flow start with this prefix. */
jobq_slice jobq__flow_data_prefix(jobq__txn *txn, jobq_slice flow);
/* The key of a member's or callback's node (see "nodes" below). */
jobq_slice jobq__member_node_key(jobq__txn *txn, jobq_slice flow, int64_t index);
/* A marker that exists while a job is dead (has failed for good or was cancelled). Its value is "c"
 * if the summary counts the job in `cancelled`, and otherwise empty. An absent `job_id` gives the
 * common prefix of these keys. */
jobq_slice jobq__member_dead_key(jobq__txn *txn, jobq_slice flow, jobq_slice job_id);
/* The key of a failed member's error, which is kept if a job waits for the flow (parent.h). */
jobq_slice jobq__member_failure_key(jobq__txn *txn, jobq_slice flow, int64_t index);

/* ---- the members' results -------------------------------------------------------------------- */

/* The key of a member's result. If `custom_label` is absent, the default label of `index` is used.
 * The value is an encoded jobq__stored_result. For a member without a result, it is
 * JOBQ__RESULT_OF_SKIPPED or one of the strings below. */
jobq_slice jobq__member_result_key(jobq__txn *txn, jobq_slice flow, jobq_slice custom_label,
                                   int64_t index);
#define JOBQ__RESULT_OF_FAILED "failed"
#define JOBQ__RESULT_OF_ERASED "erased"      /* the job is deleted with a person's data */
#define JOBQ__RESULT_UNKNOWN "unknown"       /* the job is done, but its worker stored no result */
#define JOBQ__RESULT_UNREADABLE "unreadable" /* never stored; returned for a damaged record */

#define JOBQ__MSGPACK_NIL "\xc0" /* the body of a null result */

/* `key` is from jobq__member_result_key. The result is absent if there is none. */
jobq_slice jobq__member_result_get(jobq__txn *txn, jobq_slice key);
void jobq__member_result_put(jobq__txn *txn, jobq_slice key, jobq_slice result);

/* ---- the summary ----------------------------------------------------------------------------- */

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
    /* From here on, all fields are int64_t, because format.c stores them as an array. */
    int64_t kind, state; /* jobq_flow_kind, jobq_flow_state */
    /* Whether the member in `failure` is still failed. If that member is retried, this flag is
     * cleared but `failure` is kept, because the `catch` callback may not have read it yet. */
    int64_t has_failure;
    int64_t cancels_on_failure; /* the first failure cancels the flow */
    int64_t keep_for_ms;        /* how long the finished flow is retained */
    int64_t keep_dead_ms;       /* how long cancelled members are retained */
    int64_t cancels_hard;       /* the cancellation also interrupts running members */
    int64_t is_discarded;       /* the flow ignores events: it was unreadable or is being erased */
    int64_t is_sealed;          /* the creator will store no more members */

    /* Numbers of jobs. The flow has created + added members in total. */
    int64_t created; /* members that the creator has stored */
    int64_t added;   /* members that running members have added */
    int64_t started; /* members that have been enqueued, including those that have ended */
    int64_t done, failed;
    int64_t skipped;        /* started members that were erased, or deleted from a stopped flow */
    int64_t dead;           /* the members and callbacks that are dead jobs now */
    int64_t notifying;      /* done members whose dependents are yet to be told (see "nodes") */
    int64_t open_callbacks; /* callbacks that were triggered, and are not done or deleted */

    /* For each jobq_flow_callback_kind, the size of the callback's node, or 0 if there is none. */
    int64_t callback_bytes[JOBQ_FLOW_CALLBACKS];
    int64_t triggered_callbacks; /* bit (1 << kind) is set once that callback has become due */

    int64_t created_at_ms, last_chunk_at_ms, finished_at_ms, expires_at_ms;
    int64_t changed_at_ms; /* when advance.c last stored the summary; 0 = never */

    /* The next five fields are for a "parent", a job that has started the members as its children
     * and waits for them. If it stops waiting, it "withdraws" the flow, which cancels the members.
     * If it is retried, it "reopens" the flow, which retries the dead members. */
    int64_t is_withdrawn;  /* the parent no longer waits for the members */
    int64_t is_reported;   /* the parent has been given the members' results and errors */
    int64_t result_bytes;  /* the size of those results and errors so far */
    int64_t generation;    /* how often the parent has reopened the flow */
    int64_t dead_to_retry; /* after a reopening: dead members that have yet to be retried */

    int64_t cancelled; /* those in `dead` that were cancelled, other than by a withdrawal */
} jobq__flow_summary;

/* Returns false if the flow does not exist or its summary is unreadable. The slices live as long as
 * the transaction. */
bool jobq__flow_summary_get(jobq__txn *txn, jobq_slice flow, jobq__flow_summary *out);
/* The same, for a `value` that the caller has already read from the map. */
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

/* Maps a position from 0 to created + added - 1 to an index. The creator's members come first. */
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

/* A finished flow is deleted after keep_for, unless one of its jobs may still need it. */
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

/* ---- aliases --------------------------------------------------------------------------------- */

/* An alias is an id that the application has chosen for a flow, such as "import-42". These
 * functions read and write its mapping to the generated id. The result of a read says whether the
 * mapping is absent, readable or damaged. */
jobq__record_state jobq__flow_alias_get(jobq__txn *txn, jobq_slice alias, jobq_slice *flow_out);
void jobq__flow_alias_put(jobq__txn *txn, jobq_slice alias, jobq_slice flow);
/* Deletes the flow's alias, unless a later flow has it. */
void jobq__flow_alias_release(jobq__txn *txn, const jobq__flow_summary *summary);

/* ---- nodes ----------------------------------------------------------------------------------- */

/* A node holds a callback, or a member of a chain or graph, until the job can be enqueued. It also
 * lists the members that wait for the job. In the chain A, B, C, the node of B has B's job and the
 * dependent C. When B is done, C is "notified": it has one member fewer to wait for. */
typedef struct {
    jobq_slice dependents; /* the encoded jobq__dependent entries */
    jobq_slice push;       /* the encoded job; empty once it has been enqueued */
    bool is_damaged;       /* the slices are then empty */
} jobq__node;

/* A member that depends on the node. `bytes` is the size of that member's node, which lets a
 * transaction limit the amount of data that it reads. */
typedef struct {
    int64_t index, bytes;
} jobq__dependent;
enum { JOBQ__DEPENDENT_SIZE = 16 }; /* the bytes of an encoded entry */

/* Reads the node of the member or callback `index`. */
jobq__node jobq__node_get(jobq__txn *txn, jobq_slice flow, int64_t index);
/* Stores the node, or deletes it if it has neither a job nor dependents. */
void jobq__node_put(jobq__txn *txn, jobq_slice flow, int64_t index, jobq__node node);
/* These append an entry to, and read entry `i` from, a node's `dependents`. */
void jobq__dependent_encode(jobq__buf *out, jobq__dependent dependent);
jobq__dependent jobq__dependent_at(jobq_slice dependents, int64_t i);

/* The key of the number of unfinished ("unmet") dependencies of a waiting member. If the key does
 * not exist, that number is 1, as in a chain. */
jobq_slice jobq__member_unmet_key(jobq__txn *txn, jobq_slice flow, int64_t index);
/* Returns a member's number of unfinished dependencies, or 0 if the record is unreadable. */
int64_t jobq__member_unmet_get(jobq__txn *txn, jobq_slice flow, int64_t index);
void jobq__member_unmet_put(jobq__txn *txn, jobq_slice flow, int64_t index, int64_t count);

/* ---- erasing a person's data ----------------------------------------------------------------- */

/* An "erasure" deletes all data of the jobs that match a filter, such as user_id=42. A flow can
 * hold such data after the job itself is gone. It therefore keeps the name, tags and arguments of
 * its parent and of its first failed member under these two keys, as encoded
 * jobq__stored_result. */
jobq_slice jobq__flow_parent_key(jobq__txn *txn, jobq_slice flow);
jobq_slice jobq__flow_first_failed_key(jobq__txn *txn, jobq_slice flow);

/* A job as an erasure finds it in a flow's data: either the whole job from a node, or the name,
 * tags and arguments that are stored with a result. */
typedef struct {
    jobq_push push;
    jobq_slice stored_result; /* absent for a node */
    int64_t created_at_ms;    /* of the flow */
} jobq__flow_job;

/* Extracts the job from an entry of the map that is under a jobq__flow_data_prefix. The job points
 * into `item` and the arena. Returns 1, 0 if the entry has no job, or JOBQ_ENOMEM. */
int jobq__flow_job_decode(jobq_kv item, jobq__arena *arena, jobq__flow_job *out);

/* ---- the outline ----------------------------------------------------------------------------- */

/* Nodes disappear as a chain or graph runs. Its outline keeps what is needed to list the members,
 * and never changes. One key holds the entries of JOBQ__OUTLINE_PAGE consecutive members. */
typedef struct {
    jobq_slice key; /* the member's label; absent in a chain */
    jobq_slice name, queue;
    jobq_slice dependencies; /* the encoded indexes of up to JOBQ__OUTLINE_DEPENDENCIES members */
    bool is_damaged;         /* the slices are then absent */
} jobq__outline_entry;
enum { JOBQ__OUTLINE_PAGE = 64, JOBQ__OUTLINE_DEPENDENCIES = 100 };

/* The key of the page that has the entry of the member `index`. */
jobq_slice jobq__outline_key(jobq__txn *txn, jobq_slice flow, int64_t index);
/* Appends an entry to the page in `out`. */
void jobq__outline_encode(jobq__buf *out, const jobq__outline_entry *entry);
/* Reads the entry of the member `index`. Its slices are absent if it has not been stored. */
jobq__outline_entry jobq__outline_get(jobq__txn *txn, jobq_slice flow, int64_t index);

/* ---- events ---------------------------------------------------------------------------------- */

/* A transaction can change only one queue, but a flow's members may run in several. Queues
 * therefore send each other events. When a member in "mail" is done, an event tells the home queue,
 * which may send a PUSH event with the next member to "reports".
 *
 * All types share the fields of jobq__flow_event, and each gives them its own meaning.
 *
 * The types below 16 are not listed here. They are the values of jobq_job_event, such as "done" and
 * "dead", and tell the home queue what has happened to a member:
 *
 *     index, job_id, key   the member's index, job id and label
 *     count                for a dead job, the code of the reason
 *     data                 for a done job, its result; otherwise the job's queue */
enum {
    /* For the home queue. These must come before PUSH, because the code compares types. */

    /* The creator has stored a chunk. `index` is the number of members so far, `count` is how many
     * the chunk has enqueued, and `data` lists the members' queues. */
    JOBQ__FLOW_EVENT_CHUNK = 16,
    /* Like CHUNK, for the last chunk. */
    JOBQ__FLOW_EVENT_SEAL,
    /* The creator has given up before the last chunk. */
    JOBQ__FLOW_EVENT_ABANDON,
    /* Cancels the flow. `count` is 1 if running members must be interrupted. */
    JOBQ__FLOW_EVENT_CANCEL,
    /* Like CANCEL, but sent by the parent. `index` is the flow's `generation` that it refers to. */
    JOBQ__FLOW_EVENT_WITHDRAW,
    /* Adds the encoded job in `data` as a member. */
    JOBQ__FLOW_EVENT_ADD,

    /* For a member's queue: */

    /* Enqueues the encoded job in `data`. */
    JOBQ__FLOW_EVENT_PUSH,
    /* Has the queue's pending events processed, in case it has no worker that would do so. */
    JOBQ__FLOW_EVENT_POLL,
    /* Cancels the flow's jobs in the queue. cancel_members.c defines `data`. */
    JOBQ__FLOW_EVENT_CANCEL_MEMBERS
};

typedef struct {
    uint8_t type;
    jobq_slice to; /* the queue that must handle the event; other queues forward it */
    jobq_slice flow;
    /* The arguments, which are described with each type above: */
    int64_t index, count;
    jobq_slice job_id, key;
    jobq_slice data;
} jobq__flow_event;

void jobq__flow_event_encode(jobq__buf *out, const jobq__flow_event *event);
void jobq__flow_event_decode(jobq__decoder *in, jobq__flow_event *out);
/* Appends one event to the event log of the queue `event->to`. Returns 0 or an error code. */
int jobq__flow_send(jobq__store *store, const jobq__flow_event *event);

#endif
