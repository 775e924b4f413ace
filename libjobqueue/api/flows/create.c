/* SPDX-License-Identifier: MIT
 *
 * Creates flows: chains, batches and graphs of jobs, which are their "members". The caller uses
 * jobq_flow_new, jobq_flow_add for each member, and jobq_flow_commit. After that, the flow is
 * advanced by the "coordinator", library code that workers take turns to run.
 *
 * A flow can be large, so it is stored in chunks, each with one commit. A batch is stored while
 * members are added. A chain or graph stays in memory until the end, so that it can be validated
 * first.
 *
 * The sections are: validation, the option `id`, storing a chunk, filling chunks with members, and
 * the public functions. Start with the last one.
 */
#include "api/flows/create.h"

#include <jobqueue/sys/binding.h>
#include <string.h>

#include "core/client/capacity.h"
#include "core/client/view.h"
#include "core/job/info.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/graph.h"
#include "util/alloc.h"
#include "util/str.h"

enum {
    MAX_QUEUES = 100,
    MAX_GRAPH_MEMBERS = 100000,
    MAX_BATCH_MEMBERS = 2000000000,
    CHUNK_BYTES = 2 << 20, /* includes the headers and the encoding */
    /* A slow producer must store its chunks often enough that the flow is not abandoned. */
    CHUNK_AGE_MS = 60000
};

typedef struct {
    char name[JOBQ__QUEUE_SIZE];
    int64_t in_chunk; /* the members that the current chunk enqueues in this queue */
} used_queue;

typedef struct tracked_member {
    struct tracked_member *next;
    jobq_info *info;
} tracked_member;

struct jobq_flow {
    jobq_queue *queue;
    jobq__flow_summary summary; /* the flow's stored record; `created` counts the members so far */
    /* The flow is stored in its "home" queue. That queue and the name are its first member's. */
    char id[JOBQ_FLOW_ID_SIZE], home[JOBQ__QUEUE_SIZE], name[256];
    jobq_message *callbacks[JOBQ_FLOW_CALLBACKS]; /* then, catch and finally; NULL if not set */
    jobq__graph graph;             /* the members of a chain or graph, until the commit */
    used_queue queues[MAX_QUEUES]; /* the members' queues */
    size_t queue_count;
    char shared_tags[JOBQ__TAG_LIST_SIZE]; /* those of all members, which the callbacks inherit */
    size_t shared_tags_n;

    /* The current chunk. `txn` collects the writes of its commit. It also keeps the first error,
     * which the commit then returns: jobq__txn_fail(txn, rc) sets txn->error if rc is an error. */
    jobq__txn txn;
    jobq__event_list events; /* messages to the coordinator, stored with the chunk */
    size_t chunk_jobs, chunk_bytes;
    int64_t chunk_began_ms;

    bool has_stored_chunk; /* also set if the reply to a commit was lost */
    bool is_closed;        /* no member can be added, after the commit or a failure */
    bool is_committed;     /* jobq_flow_commit has succeeded */
    bool is_dry_run;       /* members are only validated: on request, or for a duplicate */

    char given_id[JOBQ_FLOW_ID_SIZE]; /* replaces the generated id (jobq_flow_set_id), or "" */

    /* For the option `id` (see that section). */
    char alias[JOBQ_ID_SIZE]; /* the value of the option, or "" */
    bool is_idempotent;       /* an alias that is already taken is not an error */
    bool is_duplicate; /* an earlier flow has the alias, and flow->id is now that flow's id */

    /* PHP and Python fire job.pushed for each member once it is stored. If they ask for it, members
     * wait in this list, oldest first, until jobq_flow_next_stored returns them. */
    bool tracks_members;
    tracked_member *first_tracked, *last_tracked;
    size_t tracked_count;
    size_t tracked_stored; /* how many at the front of the list are stored */
};

/* A "view" is a queue handle that writes within the application's database transaction. What it
 * stores is invisible to the coordinator until the application commits. */
static bool is_view(const jobq_queue *queue)
{
    return queue->parent != NULL;
}

/* ---- validation ------------------------------------------------------------------------------ */

static const char *find_forbidden_option(const jobq_message *message)
{
    if (message->options->s.id)
        return "id";
    if (message->options->s.unique)
        return "unique";
    return message->has_guard ? "guard" : NULL;
}

static int check_options(const jobq_message *message)
{
    const char *option = find_forbidden_option(message);
    char name[JOBQ__OPTION_NAME_SIZE];

    if (option)
        return jobq__error_invalid(option, "option \"%s\" cannot be used for a job in a flow",
                                   option);
    if (message->options->s.on_expire != JOBQ__ON_EXPIRE_DROP)
        return 0;
    jobq__conf_format_merged_name(message->options, "on_expire", name, sizeof(name));
    return jobq__error_invalid(name, "option \"%s\" must be \"dead\" for a job in a flow", name);
}

/* Validates a message and encodes it into *push, as member number `index` of the flow `link`. The
 * link and the inherited tags are cleared afterwards, because the caller may reuse the message. */
int jobq__member_prepare(const jobq__store *store, jobq_message *message, const char *default_queue,
                         int64_t max_payload, jobq__flow_link link, int64_t index, jobq_push *push)
{
    /* A job that the store would reject must be refused now, and not when it is enqueued. */
    const int64_t max_body = (int64_t)jobq__store_driver(store)->max_body;
    int rc = check_options(message);

    if (rc == 0) {
        jobq__has_pushed = true;
        message->flow = link;
        rc = jobq__message_prepare(message, default_queue,
                                   max_payload < max_body ? max_payload : max_body, push);
    }
    message->flow = (jobq__flow_link){0};
    message->inherited = (jobq__inherited_tags){0};
    if (rc < 0)
        return rc;
    jobq__member_id(link.id, index, push->queue, message->id);
    push->journaled = true; /* the store logs the job's end, which advances the flow */
    return 0;
}

static int prepare_job(jobq_flow *flow, jobq_message *message, const char *key, int64_t index,
                       jobq_push *push)
{
    const jobq__flow_link link = {jobq__slice_text(flow->id), jobq__slice_text(flow->home),
                                  jobq__slice_text(key)};

    return jobq__member_prepare(flow->queue->store, message, jobq_queue_default(flow->queue),
                                flow->queue->conf->s.max_payload, link, index, push);
}

static int check_open(const jobq_flow *flow)
{
    if (flow && !flow->is_closed)
        return 0;
    jobq__error_set(JOBQ_EINVAL, "the flow is NULL, was committed, or could not be stored");
    return JOBQ_EINVAL;
}

static int check_member(const jobq_flow *flow, const char *key, const char *const *after,
                        size_t after_count)
{
    const jobq_flow_kind kind = (jobq_flow_kind)flow->summary.kind;
    const int max = kind == JOBQ_FLOW_BATCH ? MAX_BATCH_MEMBERS : MAX_GRAPH_MEMBERS;

    if (flow->summary.created == max)
        return jobq__error_set(JOBQ_ELIMIT, "a %s can have at most %d members",
                               jobq_flow_kind_name(kind), max);
    if (kind != JOBQ_FLOW_GRAPH && (key || after_count > 0))
        return jobq__error_invalid("after", "the members of a %s cannot have keys or dependencies",
                                   jobq_flow_kind_name(kind));
    if (after_count > 0 && !after)
        return jobq__error_invalid("after", "after must not be NULL");
    return kind == JOBQ_FLOW_GRAPH ? jobq__graph_check_key(key) : 0;
}

/* Returns NULL, with the last error set, if the flow would use too many queues. */
static used_queue *find_or_add_queue(jobq_flow *flow, jobq_slice name)
{
    used_queue *used = flow->queues;

    for (; used < flow->queues + flow->queue_count; used++)
        if (jobq__slice_equal(jobq__slice_text(used->name), name))
            return used;
    if (flow->queue_count == MAX_QUEUES) {
        jobq__error_set(JOBQ_ELIMIT, "a flow can use at most %d queues", MAX_QUEUES);
        return NULL;
    }
    flow->queue_count++;
    jobq__format(used->name, sizeof(used->name), "%.*s", (int)name.n, (const char *)name.p);
    return used;
}

/* ---- the option `id` ------------------------------------------------------------------------- */

/* The application can give a flow a unique id of its own, such as "import-42", so that it is not
 * created twice. That value is stored with the first chunk as an "alias", a key that points to the
 * flow's generated id. Two producers may race for an alias, and there are two ways to decide:
 *
 * - store_with_alias takes the coordinator's lock.
 * - store_with_alias_in_view cannot take that lock, and uses a compare-and-swap. */

/* Handles an alias that already belongs to the flow `owner`. With the option `idempotent`, the
 * caller gets that flow's id and nothing is stored. Otherwise the transaction fails. */
static void handle_taken_alias(jobq_flow *flow, jobq__txn *txn, jobq_slice owner, bool is_abandoned)
{
    /* An abandoned owner is an error even with `idempotent`. Success would hide that some of its
     * members never run, and a new flow would repeat those that did. */
    if (!flow->is_idempotent || is_abandoned) {
        jobq__txn_fail(
            txn, jobq__error_set_subject(
                     JOBQ_EEXISTS, owner.p, owner.n, "the id \"%s\" belongs to flow \"%.*s\"%s",
                     flow->alias, (int)owner.n, (const char *)owner.p,
                     is_abandoned
                         ? ", which was abandoned while it was being stored; check which of its "
                           "members ran, and use another id"
                         : ""));
        return;
    }
    memcpy(flow->id, owner.p, owner.n);
    flow->is_duplicate = flow->is_dry_run = true;
}

/* Looks the alias up, and calls handle_taken_alias if it belongs to a flow that has not expired.
 * Errors are left in the transaction. */
static void check_alias(jobq_flow *flow, jobq__txn *txn)
{
    jobq__flow_summary summary = {0};
    jobq_slice owner;
    const jobq__record_state state = jobq__flow_alias_get(txn, flow->summary.alias, &owner);

    if (state == JOBQ__RECORD_UNREADABLE)
        jobq__txn_fail(txn,
                       jobq__error_set(JOBQ_EPAYLOAD,
                                       "cannot create a flow with the id \"%s\": the record of "
                                       "that id is damaged or was written by a later version",
                                       flow->alias));
    if (state != JOBQ__RECORD_READABLE || !jobq__flow_exists(txn, owner))
        return;
    if (jobq__flow_summary_get(txn, owner, &summary) &&
        jobq__flow_is_expired(&summary, txn->now_ms))
        return;
    handle_taken_alias(flow, txn, owner, summary.state == JOBQ_FLOW_ABANDONED);
}

/* Adds the alias and the first chunk to `txn`. jobq__txn_run calls this with the coordinator's lock
 * held, and calls it again if the commit meets a conflict. */
static void store_with_alias(jobq__txn *txn, void *user_data)
{
    jobq_flow *flow = user_data;
    jobq_slice key, previous;

    check_alias(flow, txn);
    if (flow->is_duplicate)
        return;

    /* A view writes aliases without the lock, so the commit requires that the alias still has the
     * value that was read here. "" stands for no value. */
    key = jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, flow->summary.alias);
    previous = jobq__txn_get(txn, key);
    txn->commit.expected = (jobq_kv){key, previous.p ? previous : jobq__slice_text("")};
    jobq__flow_alias_put(txn, flow->summary.alias, flow->summary.id);
    jobq__txn_merge(txn, &flow->txn);
    /* Respect the queue's capacity, and start again instead of waiting for a view's transaction. */
    txn->commit.must_fit = txn->commit.no_wait = true;
}

/* Handles an alias that another producer has written since check_alias found it free. `stored` is
 * that producer's record. It is put into `scratch` so that jobq__flow_alias_get can decode it. */
static void handle_lost_race(jobq_flow *flow, jobq__txn *scratch, jobq_kv stored)
{
    jobq_slice owner;

    jobq__txn_put(scratch, stored.key, stored.value);
    if (jobq__flow_alias_get(scratch, flow->summary.alias, &owner) == JOBQ__RECORD_READABLE)
        handle_taken_alias(flow, scratch, owner, /* is_abandoned */ false);
    else
        check_alias(flow, scratch); /* reports the unreadable record */
}

/* Writes the alias with a compare-and-swap. `scratch` only reads and encodes records and receives
 * errors. It is never committed. */
static void swap_alias(jobq_flow *flow, jobq__txn *scratch)
{
    const jobq_slice key = jobq__txn_key(scratch, JOBQ__KEY_FLOW_ALIAS, flow->summary.alias);
    const jobq_slice previous = jobq__txn_get(scratch, key);
    jobq_slice ours, current = {0};

    jobq__flow_alias_put(scratch, flow->summary.alias, flow->summary.id);
    ours = jobq__txn_get(scratch, key);
    if (scratch->error || flow->is_duplicate)
        return;

    jobq__txn_fail(scratch, jobq__view_swap_key(flow->queue, scratch->queue, (jobq_kv){key, ours},
                                                previous, &scratch->batch, &current));
    if (scratch->error || jobq__slice_equal(current, ours))
        return;
    handle_lost_race(flow, scratch, (jobq_kv){key, current});
}

/* Stores the alias and the first chunk through a view. A view must not take the coordinator's lock,
 * which would stay locked until the application commits. */
static int store_with_alias_in_view(jobq_flow *flow)
{
    jobq__txn scratch;
    int rc;

    jobq__txn_init(&scratch, flow->queue->store, flow->txn.queue);
    check_alias(flow, &scratch);
    swap_alias(flow, &scratch);
    rc = scratch.error;
    jobq__txn_free(&scratch);
    if (rc < 0 || flow->is_duplicate)
        return rc;
    return jobq__txn_commit(&flow->txn);
}

/* ---- storing a chunk ------------------------------------------------------------------------- */

/* Each chunk is one commit in the home queue. The first includes the summary. The last "seals" the
 * flow, which says that no more chunks follow. If the producer dies before that, the flow is later
 * stopped as "abandoned".
 *
 * The commits only add data. Apart from an alias, they therefore do not need the coordinator's
 * lock, and a web request does not wait for a worker. write_chunk has the steps. */

static void begin_chunk(jobq_flow *flow)
{
    jobq__txn_free(&flow->txn);
    jobq__txn_init(&flow->txn, flow->queue->store, jobq__slice_text(flow->home));
    flow->txn.commit.must_fit = true; /* store nothing if the queue's capacity is exceeded */
    jobq__buf_reset(&flow->events.events);
    flow->events.count = flow->chunk_jobs = flow->chunk_bytes = 0;
    flow->chunk_began_ms = jobq__clock_mono_ms();
    for (size_t i = 0; i < flow->queue_count; i++)
        flow->queues[i].in_chunk = 0;
}

static void add_event(jobq_flow *flow, const jobq__flow_event *event)
{
    jobq__flow_event_encode(&flow->events.events, event);
    flow->events.count++;
}

static jobq_slice encode_queues(jobq_flow *flow)
{
    jobq__buf *out = jobq__txn_encoder(&flow->txn);

    for (size_t i = 0; i < flow->queue_count; i++)
        jobq__buf_addf(out, "%s\n", flow->queues[i].name);
    return jobq__txn_encoded(&flow->txn);
}

/* Fails if the chunk's members do not fit into this queue. The home queue is left to the commit,
 * which checks it atomically, except in a view. The check here is not atomic, so concurrent
 * producers can exceed a capacity by a chunk. */
static int check_capacity(jobq_flow *flow, const used_queue *used)
{
    jobq_queue *queue = flow->queue;
    const jobq_slice name = jobq__slice_text(used->name);

    if (strcmp(used->name, flow->home) == 0 && !is_view(queue))
        return 0;
    return jobq__capacity_check(queue->store, name, used->in_chunk);
}

/* Adds the jobs for then, catch and finally to the first chunk. Each is stored as a "node", the
 * record that holds a job until the coordinator enqueues it. */
static int add_callbacks(jobq_flow *flow, bool is_last)
{
    jobq__flow_summary *summary = &flow->summary;

    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++) {
        const int64_t index = JOBQ__FIRST_CALLBACK_INDEX + which;
        jobq__node node = {0};
        jobq_push push;
        int rc;

        if (!flow->callbacks[which])
            continue;
        /* A callback inherits the tags that all members share, which are known only if all have
         * been added. With own_kind_wins, its own "customer:43" excludes an inherited
         * "customer:42". */
        if (is_last || summary->kind != JOBQ_FLOW_BATCH)
            flow->callbacks[which]->inherited = (jobq__inherited_tags){
                jobq__slice(flow->shared_tags, flow->shared_tags_n), .own_kind_wins = true};
        rc = prepare_job(flow, flow->callbacks[which], NULL, index, &push);
        if (rc < 0)
            return rc;
        jobq__encode_push(jobq__txn_encoder(&flow->txn), &push);
        node.push = jobq__txn_encoded(&flow->txn);
        summary->callback_bytes[which] = (int64_t)node.push.n;
        jobq__node_put(&flow->txn, summary->id, index, node);
    }
    return 0;
}

/* Adds the callbacks and the summary to the first chunk, and lists the flow as unfinished. */
static int add_flow_records(jobq_flow *flow, bool is_last)
{
    jobq__flow_summary *summary = &flow->summary;
    const int rc = add_callbacks(flow, is_last);

    if (rc < 0)
        return rc;
    summary->name = jobq__slice_text(flow->name);
    summary->queues = encode_queues(flow);
    summary->started = (int64_t)flow->chunk_jobs; /* the members that are enqueued */
    summary->is_sealed = is_last;
    summary->created_at_ms = jobq__clock_wall_ms();
    jobq__flow_summary_put(&flow->txn, summary);
    jobq__txn_put(&flow->txn, jobq__flow_unfinished_key(&flow->txn, summary->id),
                  jobq__slice_text(""));
    return 0;
}

/* Reads the stored summary before each chunk but the first. If the flow was cancelled meanwhile,
 * this empties the chunk, whose members then count as skipped. Returns 0, or an error code if the
 * flow is unreadable or no longer accepts chunks. */
static int drop_chunk_if_stopped(jobq_flow *flow)
{
    jobq__flow_summary stored;
    const bool has_summary = jobq__flow_summary_get(&flow->txn, flow->summary.id, &stored);

    if (flow->txn.error)
        return flow->txn.error;
    if (!has_summary && jobq__flow_exists(&flow->txn, flow->summary.id))
        return jobq__flow_unreadable(flow->summary.id);
    /* If the flow is sealed already, the coordinator has given up waiting for this chunk. */
    if (!has_summary || stored.is_sealed)
        return jobq__error_set_subject(JOBQ_ENOTFOUND, flow->id, strlen(flow->id),
                                       "flow \"%s\" was abandoned, because no members were added "
                                       "to it for an hour",
                                       flow->id);
    if (jobq__flow_is_stopped(&stored))
        begin_chunk(flow);
    return 0;
}

/* Registers the home queue as having flows, and commits the first chunk with the alias, if any. */
static int commit_first_chunk(jobq_flow *flow)
{
    jobq__store *store = flow->queue->store;

    if (!flow->txn.error)
        jobq__txn_fail(&flow->txn, jobq__index_add_queue(store, JOBQ__KEY_FLOW, flow->txn.queue));
    if (!flow->alias[0] || flow->txn.error)
        return jobq__txn_commit(&flow->txn);
    if (is_view(flow->queue))
        return store_with_alias_in_view(flow);
    return jobq__txn_run(store, flow->txn.queue, store_with_alias, flow);
}

/* Completes the thread's last error after a failed commit, and returns its code. */
static int describe_commit_error(jobq_flow *flow, int rc)
{
    struct jobq_error error;

    if (rc == JOBQ_EFULL)
        return jobq__capacity_error(flow->queue, flow->txn.queue, &(jobq__full_queue){0});
    if (rc == JOBQ_EEXISTS)
        return rc;
    if (rc == JOBQ_ENOMEM) /* validating a later job may have cleared the last error */
        return jobq__error_nomem();

    /* If only the reply was lost, the flow exists. The caller needs its id to find that out. */
    jobq__error_save(&error);
    memcpy(error.subject, flow->id, sizeof(flow->id));
    return jobq__error_restore(&error);
}

/* Commits the current chunk with its events. Returns 0 or an error code. */
static int commit_chunk(jobq_flow *flow)
{
    int rc;

    jobq__event_list_flush(&flow->events, &flow->txn);
    rc = flow->has_stored_chunk ? jobq__txn_commit(&flow->txn) : commit_first_chunk(flow);
    if (flow->is_duplicate)
        return 0;

    flow->has_stored_chunk |= rc == 0 || jobq__queue_error_is_ambiguous(rc);
    if (rc != 0)
        return describe_commit_error(flow, rc);
    jobq__counters_of(flow->queue)[JOBQ__COUNT_PUSHED] += (int64_t)flow->chunk_jobs;
    return 0;
}

static int check_capacities(jobq_flow *flow)
{
    int rc = 0;

    for (size_t i = 0; i < flow->queue_count && rc == 0; i++)
        if (flow->queues[i].in_chunk > 0)
            rc = check_capacity(flow, &flow->queues[i]);
    return rc;
}

/* Applies the home queue's pending events now. A view leaves that to the workers, because its
 * writes are not visible until the application commits. */
static void run_coordinator(const jobq_flow *flow, int64_t timeout_ms)
{
    if (!is_view(flow->queue))
        jobq__coordinator_catch_up(flow->queue->store, jobq__slice_text(flow->home), timeout_ms);
}

/* Only the first chunk writes the summary, which then belongs to the coordinator. This event tells
 * the coordinator how to update it. */
static void add_progress_event(jobq_flow *flow, bool is_first, bool is_last)
{
    const int64_t members_so_far = flow->summary.created;
    const int64_t jobs_missing_from_summary = is_first ? 0 : (int64_t)flow->chunk_jobs;
    const jobq__flow_event event = {
        .type = is_last ? JOBQ__FLOW_EVENT_SEAL : JOBQ__FLOW_EVENT_CHUNK,
        .to = flow->txn.queue,
        .flow = flow->summary.id,
        .index = members_so_far,
        .count = jobs_missing_from_summary,
        .data = encode_queues(flow),
    };

    add_event(flow, &event);
}

/* Completes the current chunk with the summary or a progress event, and commits it. */
static int write_chunk(jobq_flow *flow, bool is_last)
{
    const bool is_first = !flow->has_stored_chunk;
    const bool has_several_chunks = !(is_first && is_last);
    int rc = is_first ? add_flow_records(flow, is_last) : drop_chunk_if_stopped(flow);
    /* Only the coordinator forwards jobs to other queues, and finishes an empty flow. This process
     * then runs it, because the home queue may have no worker. */
    const bool needs_coordinator = flow->events.count > 0 || (is_last && flow->chunk_jobs == 0);

    if (rc >= 0)
        rc = check_capacities(flow);
    if (has_several_chunks || needs_coordinator)
        add_progress_event(flow, is_first, is_last);
    if (rc >= 0)
        rc = commit_chunk(flow);
    jobq__count_if_failed(flow->queue, rc); /* for the metrics */
    if (rc == 0 && (needs_coordinator || (is_last && has_several_chunks)))
        run_coordinator(flow, /* timeout_ms */ 0);
    return rc;
}

/* Writes the current chunk, unless this is a dry run, and begins the next. An error closes the
 * flow. */
static int finish_chunk(jobq_flow *flow, bool is_last)
{
    /* A dry run still encodes the summary, because that validates the callbacks. */
    const int rc = flow->is_dry_run ? add_flow_records(flow, is_last) : write_chunk(flow, is_last);

    /* The members of a chain or graph are reported as stored only after its last chunk. */
    if (rc == 0 && !flow->is_dry_run && (is_last || flow->summary.kind == JOBQ_FLOW_BATCH))
        flow->tracked_stored = flow->tracked_count;
    flow->is_closed |= rc < 0;
    begin_chunk(flow);
    return rc;
}

/* ---- filling chunks with members ------------------------------------------------------------- */

/* Stores the current chunk if it has no room for another member. */
static int finish_chunk_if_full(jobq_flow *flow)
{
    const bool is_full = flow->chunk_jobs >= JOBQ_PUSH_CHUNK || flow->chunk_bytes >= CHUNK_BYTES ||
                         !jobq__txn_has_room(&flow->txn) ||
                         jobq__clock_mono_ms() - flow->chunk_began_ms >= CHUNK_AGE_MS;

    return is_full ? finish_chunk(flow, /* is_last */ false) : 0;
}

/* Adds a member without dependencies to the chunk. `encoded` must last until the commit. */
static void enqueue_member(jobq_flow *flow, jobq_slice encoded)
{
    jobq__decoder in = jobq__decoder_of(encoded);
    used_queue *used;
    jobq_push push;

    jobq__decode_push(&in, &push);
    used = in.failed ? NULL : find_or_add_queue(flow, push.queue);
    if (!used)
        return; /* the transaction is out of memory, so its commit fails */
    used->in_chunk++;
    flow->chunk_jobs++;
    flow->chunk_bytes += encoded.n;

    /* A commit changes only the home queue, so a member for another queue becomes an event, which
     * the coordinator forwards. A view pushes to all queues itself, within the application's
     * transaction. */
    if (is_view(flow->queue) || jobq__slice_equal(push.queue, flow->txn.queue))
        jobq__txn_push(&flow->txn, &push);
    else
        add_event(flow, &(jobq__flow_event){
                            .type = JOBQ__FLOW_EVENT_PUSH, .to = push.queue, .data = encoded});
}

/* Reduces flow->shared_tags to those that one more member also has. */
static void narrow_shared_tags(jobq_flow *flow, jobq_slice tags, bool is_first)
{
    if (is_first && tags.n > 0)
        memcpy(flow->shared_tags, tags.p, tags.n);
    flow->shared_tags_n =
        is_first ? tags.n : jobq__tags_intersect(flow->shared_tags, flow->shared_tags_n, tags);
}

/* Validates a chain or graph and adds it to the chunks. All members are stored before those without
 * dependencies are enqueued, so that one which finishes early finds its dependents. */
static int store_graph(jobq_flow *flow)
{
    jobq__graph *graph = &flow->graph;
    int rc = jobq__graph_link(graph);

    for (size_t i = 0; i < graph->count; i++)
        narrow_shared_tags(flow, graph->members[i].tags, /* is_first */ i == 0);
    begin_chunk(flow);
    for (size_t i = 0; i < graph->count && rc == 0; i++) {
        rc = finish_chunk_if_full(flow);
        if (rc == 0)
            flow->chunk_bytes += jobq__graph_store_member(graph, i, &flow->txn, flow->summary.id);
    }

    for (size_t i = 0; i < graph->count && rc == 0; i++) {
        if (graph->members[i].dependency_count == 0) {
            rc = finish_chunk_if_full(flow);
            if (rc == 0)
                enqueue_member(flow, graph->members[i].push);
        }
    }
    return rc;
}

/* ---- the public functions -------------------------------------------------------------------- */

int jobq_flow_new(jobq_queue *queue, jobq_flow_kind kind, const jobq_conf *conf,
                  jobq_flow **flow_out)
{
    jobq__settings settings;
    jobq_flow *flow;

    jobq__error_clear();
    if (!queue || !flow_out || (unsigned)kind > JOBQ_FLOW_GRAPH ||
        (conf && conf->scope != JOBQ_SCOPE_FLOW))
        return jobq__error_set(JOBQ_EINVAL, "expected a queue, a JOBQ_FLOW_* kind, options with "
                                            "JOBQ_SCOPE_FLOW or NULL, and flow_out");
    if (conf && conf->s.idempotent && !conf->s.id)
        return jobq__error_invalid("idempotent", "option \"idempotent\" requires \"id\"");

    flow = jobq__zalloc(sizeof(*flow));
    if (!flow)
        return jobq__error_nomem();
    if (conf)
        settings = conf->s;
    else
        jobq__settings_default(&settings);
    if (settings.id)
        jobq__format(flow->alias, sizeof(flow->alias), "%s", settings.id);
    flow->is_idempotent = settings.idempotent;
    flow->queue = queue;
    flow->summary =
        (jobq__flow_summary){.alias = jobq__slice_text(settings.id ? flow->alias : NULL),
                             .kind = kind,
                             .cancels_on_failure = settings.on_failure == JOBQ__ON_FAILURE_CANCEL,
                             .keep_for_ms = settings.keep_for_ms,
                             .keep_dead_ms = queue->conf->s.keep_dead_ms};
    *flow_out = flow;
    return 0;
}

jobq_message *jobq_flow_callback(jobq_flow *flow, jobq_flow_callback_kind which)
{
    jobq__error_clear();
    if (check_open(flow) < 0)
        return NULL;
    if ((unsigned)which >= JOBQ_FLOW_CALLBACKS || flow->summary.created > 0) {
        jobq__error_set(JOBQ_EINVAL,
                        "a callback must be then, catch or finally, and precede the members");
        return NULL;
    }
    if (!flow->callbacks[which])
        flow->callbacks[which] = jobq_message_new();
    return flow->callbacks[which];
}

void jobq_flow_set_dry_run(jobq_flow *flow)
{
    if (flow && flow->summary.created == 0)
        flow->is_dry_run = true;
}

int jobq_flow_set_id(jobq_flow *flow, const char *id)
{
    jobq__error_clear();
    if (check_open(flow) < 0)
        return JOBQ_EINVAL;
    if (!id || !jobq_id_is_flow(id, strlen(id)) || flow->summary.created > 0)
        return jobq__error_invalid("id", "expected the id of a flow, before the first member");
    memcpy(flow->given_id, id, sizeof(flow->given_id));
    return 0;
}

void jobq_flow_track_members(jobq_flow *flow)
{
    if (flow)
        flow->tracks_members = true;
}

/* Keeps a description of the member, which jobq_flow_next_stored returns once it is stored. */
static int track_member(jobq_flow *flow, const jobq_push *push, size_t after_count)
{
    const bool waits =
        after_count > 0 || (flow->summary.kind == JOBQ_FLOW_CHAIN && flow->summary.created > 0);
    const jobq_state own_state = push->delay_ms > 0 || push->at_ms > 0 ? JOBQ_DELAYED : JOBQ_READY;
    tracked_member *member = jobq__zalloc(sizeof(*member));

    if (member)
        member->info = jobq__info_from_push(push, waits ? JOBQ_BLOCKED : own_state);
    if (!member || !member->info) {
        jobq__free(member);
        flow->is_closed = true; /* the member was added, but is not counted */
        return jobq__error_nomem();
    }
    if (flow->tracked_count++ > 0)
        flow->last_tracked->next = member;
    else
        flow->first_tracked = member;
    flow->last_tracked = member;
    return 0;
}

static jobq_info *take_tracked(jobq_flow *flow)
{
    tracked_member *member = flow->first_tracked;
    jobq_info *info = member->info;

    flow->first_tracked = member->next;
    flow->tracked_count--;
    jobq__free(member);
    return info;
}

jobq_info *jobq_flow_next_stored(jobq_flow *flow)
{
    if (!flow || flow->tracked_stored == 0)
        return NULL;
    flow->tracked_stored--;
    return take_tracked(flow);
}

/* Sets the flow's home queue, name and id, and begins its first chunk. `queue` and `name` are those
 * of the first member. */
static int begin_flow(jobq_flow *flow, const char *queue, const char *name)
{
    jobq__format(flow->home, sizeof(flow->home), "%s", queue);
    jobq__format(flow->name, sizeof(flow->name), "%s", name);
    /* A flow's id contains a hash of its home queue's name, which a given id must match. */
    if (!flow->given_id[0])
        jobq__flow_id_new(jobq__slice_text(flow->home), flow->id);
    else if (jobq__flow_may_be_in(jobq__slice_text(flow->given_id), jobq__slice_text(flow->home)))
        memcpy(flow->id, flow->given_id, sizeof(flow->id));
    else
        return jobq__error_invalid("id", "the flow's id was not made for the queue \"%s\"", queue);

    flow->summary.id = jobq__slice_text(flow->id);
    begin_chunk(flow);
    /* Detecting a duplicate this early lets an idempotent push succeed even in a full queue. */
    if (flow->alias[0])
        check_alias(flow, &flow->txn);
    return jobq__count_if_failed(flow->queue, flow->txn.error);
}

static int add_to_batch(jobq_flow *flow, const jobq_push *push, jobq_slice tags)
{
    const int rc = finish_chunk_if_full(flow);

    if (rc < 0)
        return rc;
    narrow_shared_tags(flow, tags, flow->summary.created == 0);
    jobq__encode_push(jobq__txn_encoder(&flow->txn), push);
    enqueue_member(flow, jobq__txn_encoded(&flow->txn));
    return flow->txn.error;
}

int jobq_flow_add(jobq_flow *flow, jobq_message *message, const char *key, const char *const *after,
                  size_t after_count)
{
    char tags[JOBQ__TAG_LIST_SIZE];
    jobq_push push;
    int rc;

    jobq__error_clear();
    if (!message)
        return jobq__error_set(JOBQ_EINVAL, "message must not be NULL");
    rc = check_open(flow);
    if (rc < 0)
        return rc;

    rc = check_member(flow, key, after, after_count);
    if (rc < 0)
        return rc;
    if (flow->summary.created == 0)
        rc = begin_flow(flow, jobq_message_queue(message, flow->queue),
                        jobq__buf_text(&message->name));
    if (rc < 0)
        return rc;

    rc = prepare_job(flow, message, key, flow->summary.created, &push);
    if (rc < 0)
        return rc;
    if (!find_or_add_queue(flow, push.queue))
        return JOBQ_ELIMIT;
    if (flow->summary.kind == JOBQ_FLOW_BATCH)
        rc = add_to_batch(flow, &push, jobq__message_tags(message, tags));
    else
        rc = jobq__graph_add(&flow->graph, &push, jobq__message_tags(message, tags), key, after,
                             after_count);
    if (rc == 0 && flow->tracks_members && !flow->is_dry_run)
        rc = track_member(flow, &push, after_count);
    if (rc == 0)
        flow->summary.created++;
    return rc;
}

int jobq_flow_commit(jobq_flow *flow)
{
    int rc;

    jobq__error_clear();
    rc = check_open(flow);
    if (rc < 0)
        return rc;
    if (flow->summary.created == 0)
        rc = begin_flow(flow, jobq_queue_default(flow->queue), /* name */ "");
    if (rc == 0 && flow->summary.kind != JOBQ_FLOW_BATCH)
        rc = store_graph(flow);
    rc = rc < 0 ? rc : finish_chunk(flow, /* is_last */ true);
    flow->is_closed = true;
    flow->is_committed = rc == 0;
    return rc;
}

const char *jobq_flow_id(const jobq_flow *flow)
{
    return flow && flow->id[0] ? flow->id : NULL;
}

/* Stops a flow that was stored only in part. If this fails, a timer does it after an hour. If a
 * commit whose reply was lost has sealed the flow, the event is ignored. */
static void abandon(jobq_flow *flow)
{
    const jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_ABANDON,
                                    .to = jobq__slice_text(flow->home),
                                    .flow = flow->summary.id};
    struct jobq_error cause;

    jobq__error_save(&cause);
    if (jobq__flow_send(flow->queue->store, &event) == 0)
        run_coordinator(flow, JOBQ__CATCH_UP_MS);
    jobq__error_restore(&cause);
}

void jobq_flow_free(jobq_flow *flow)
{
    if (!flow)
        return;
    if (flow->has_stored_chunk && !flow->is_committed)
        abandon(flow);
    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++)
        jobq_message_free(flow->callbacks[which]);
    while (flow->first_tracked)
        jobq_info_free(take_tracked(flow));
    jobq__graph_free(&flow->graph);
    jobq__txn_free(&flow->txn);
    jobq__buf_free(&flow->events.events);
    jobq__free(flow);
}
