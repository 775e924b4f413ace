/* SPDX-License-Identifier: MIT
 *
 * Creates flows. The caller uses jobq_flow_new, jobq_flow_add for each member, and
 * jobq_flow_commit. These write the flow in chunks (chunk_writer.h):
 *
 *     flow                 call                      writes
 *     batch of 1200 jobs   jobq_flow_add, job 501    the summary, callbacks and jobs 1 to 500
 *                          jobq_flow_add, job 1001   jobs 501 to 1000
 *                          jobq_flow_commit          the other 200
 *     chain A, B, C        jobq_flow_commit          the summary, callbacks, nodes and job A
 *
 * A batch can thus be running before its commit. If the commit never succeeds, jobq_flow_free stops
 * it. A chain or graph stays in memory until the commit, which first validates its dependencies.
 */
#include "api/flows/chunk_writer.h"
#include "api/flows/flows.h"
#include "api/flows/member_job.h"
#include "config/settings.h"
#include "core/record/info.h"
#include "orchestration/flows/graph.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

#include <jobqueue/sys/binding.h>
#include <string.h>

/* The added members, oldest first. The bindings fire the event job.pushed for each, but only once
 * it is stored, which can be long after it was added. */
typedef struct {
    struct tracked_push *first, *last;
    size_t count;
    size_t stored_count; /* how many at the front of the list are stored */
} push_tracker;

typedef struct tracked_push {
    struct tracked_push *next;
    jobq_info *info;
} tracked_push;

enum { MAX_GRAPH_MEMBERS = 100000, MAX_BATCH_MEMBERS = 2000000000 };

struct jobq_flow {
    jobq_queue *queue;
    jobq__flow_summary summary; /* `created` counts the members so far */
    /* `name` is the job name of the first member. */
    char id[JOBQ_FLOW_ID_SIZE], home[JOBQ__QUEUE_SIZE], name[256];
    char given_id[JOBQ_FLOW_ID_SIZE]; /* replaces the generated id (jobq_flow_set_id), or "" */
    jobq__flow_alias alias;

    jobq_message *callbacks[JOBQ_FLOW_CALLBACKS]; /* then, catch and finally; NULL if not set */
    jobq__graph graph;                     /* the members of a chain or graph, until the commit */
    char shared_tags[JOBQ__TAG_LIST_SIZE]; /* those of all members, which the callbacks inherit */
    size_t shared_tags_n;

    jobq__chunk_writer writer;
    /* Used only if tracks_members is set. */
    push_tracker tracker;
    bool tracks_members;
    bool is_dry_run;
    bool is_closed;    /* no member can be added, after the commit or a failure */
    bool is_committed; /* jobq_flow_commit has succeeded */
};

/* ---- tracking the stored members ------------------------------------------------------------- */

static int track_push(push_tracker *tracker, const jobq_push *push, bool has_dependencies)
{
    const jobq_state own_state = push->delay_ms > 0 || push->at_ms > 0 ? JOBQ_DELAYED : JOBQ_READY;
    tracked_push *entry = jobq__zalloc(sizeof(*entry));

    if (entry)
        entry->info = jobq__info_from_push(push, has_dependencies ? JOBQ_BLOCKED : own_state);
    if (!entry || !entry->info) {
        jobq__free(entry);
        return jobq__error_nomem();
    }
    if (tracker->count++ > 0)
        tracker->last->next = entry;
    else
        tracker->first = entry;
    tracker->last = entry;
    return 0;
}

static void mark_tracked_as_stored(push_tracker *tracker)
{
    tracker->stored_count = tracker->count;
}

static jobq_info *take_first(push_tracker *tracker)
{
    tracked_push *entry = tracker->first;
    jobq_info *info = entry->info;

    tracker->first = entry->next;
    tracker->count--;
    jobq__free(entry);
    return info;
}

/* Removes and returns the oldest stored job, which the caller frees. NULL means none. */
static jobq_info *take_next_stored(push_tracker *tracker)
{
    if (tracker->stored_count == 0)
        return NULL;
    tracker->stored_count--;
    return take_first(tracker);
}

static void free_tracker(push_tracker *tracker)
{
    while (tracker->first)
        jobq_info_free(take_first(tracker));
}

/* ---- building a flow ------------------------------------------------------------------------- */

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
        jobq__format(flow->alias.name, sizeof(flow->alias.name), "%s", settings.id);
    flow->alias.is_idempotent = settings.idempotent;
    flow->alias.flow_id = flow->id;
    flow->writer.queue = queue;
    flow->writer.flow_id = flow->id;
    flow->writer.home = flow->home;
    flow->queue = queue;
    flow->summary =
        (jobq__flow_summary){.alias = jobq__slice_text(settings.id ? flow->alias.name : NULL),
                             .kind = kind,
                             .cancels_on_failure = settings.on_failure == JOBQ__ON_FAILURE_CANCEL,
                             .keep_for_ms = settings.keep_for_ms,
                             .keep_dead_ms = queue->conf->s.keep_dead_ms};
    *flow_out = flow;
    return 0;
}

static int check_open(const jobq_flow *flow)
{
    if (flow && !flow->is_closed)
        return 0;
    jobq__error_set(JOBQ_EINVAL, "the flow is NULL, was committed, or could not be stored");
    return JOBQ_EINVAL;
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

/* Nothing is stored in a dry run, or if an earlier flow has the same alias. The members are still
 * validated. */
static bool stores_members(const jobq_flow *flow)
{
    return !flow->is_dry_run && !flow->alias.is_duplicate;
}

static int prepare_job(jobq_flow *flow, jobq_message *message, const char *key, int64_t index,
                       jobq_push *push)
{
    const jobq__flow_link link = {jobq__slice_text(flow->id), jobq__slice_text(flow->home),
                                  jobq__slice_text(key)};

    return jobq__member_prepare(flow->queue->store, message, jobq_queue_default(flow->queue),
                                flow->queue->conf->s.max_payload, link, index, push);
}

/* Records the names and queues of the callbacks, because their nodes are deleted when they run. */
static void store_callback_outline(jobq_flow *flow, const jobq_push *pushes)
{
    jobq__txn *txn = &flow->writer.txn;
    const jobq_slice key = jobq__outline_key(txn, flow->summary.id, JOBQ__CALLBACK_OUTLINE_INDEX);
    jobq__buf *page = jobq__txn_encoder(txn);

    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++)
        jobq__outline_encode(
            page, &(jobq__outline_entry){.name = pushes[which].name, .queue = pushes[which].queue});
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* Adds the nodes of then, catch and finally to the first chunk. */
static int add_callbacks(jobq_flow *flow, bool is_last)
{
    jobq__flow_summary *summary = &flow->summary;
    const bool knows_all_members = is_last || summary->kind != JOBQ_FLOW_BATCH;
    jobq_push pushes[JOBQ_FLOW_CALLBACKS] = {0};
    bool has_callbacks = false;

    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++) {
        const int64_t index = JOBQ__FIRST_CALLBACK_INDEX + which;
        jobq__node node = {0};
        int rc;

        if (!flow->callbacks[which])
            continue;
        if (knows_all_members)
            flow->callbacks[which]->inherited = (jobq__inherited_tags){
                jobq__slice(flow->shared_tags, flow->shared_tags_n), .own_kind_wins = true};
        rc = prepare_job(flow, flow->callbacks[which], NULL, index, &pushes[which]);
        if (rc < 0)
            return rc;
        jobq__encode_push(jobq__txn_encoder(&flow->writer.txn), &pushes[which]);
        node.push = jobq__txn_encoded(&flow->writer.txn);
        summary->callback_bytes[which] = (int64_t)node.push.n;
        jobq__node_put(&flow->writer.txn, summary->id, index, node);
        has_callbacks = true;
    }
    if (has_callbacks)
        store_callback_outline(flow, pushes);
    return 0;
}

/* Writes the current chunk, unless this is a dry run, and begins the next. An error closes the
 * flow. */
static int finish_chunk(jobq_flow *flow, bool is_last)
{
    const bool is_first = !flow->writer.has_stored_chunk;
    int rc = is_first ? add_callbacks(flow, is_last) : 0;

    if (rc == 0 && stores_members(flow))
        rc = jobq__chunk_write(&flow->writer, &flow->summary, &flow->alias, is_last);

    /* The members of a chain or graph are reported as stored only after its last chunk. */
    if (rc == 0 && stores_members(flow) && (is_last || flow->summary.kind == JOBQ_FLOW_BATCH))
        mark_tracked_as_stored(&flow->tracker);
    flow->is_closed |= rc < 0;
    jobq__chunk_begin(&flow->writer);
    return rc;
}

static int finish_chunk_if_full(jobq_flow *flow)
{
    return jobq__chunk_is_full(&flow->writer) ? finish_chunk(flow, /* is_last */ false) : 0;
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

/* `queue` and `name` are those of the first member. */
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
    flow->summary.name = jobq__slice_text(flow->name);
    jobq__chunk_begin(&flow->writer);
    /* Detecting a duplicate this early lets an idempotent push succeed even in a full queue. */
    if (flow->alias.name[0])
        jobq__flow_alias_check(&flow->alias, &flow->writer.txn);
    return jobq__count_if_failed(flow->queue, flow->writer.txn.error);
}

/* Reduces flow->shared_tags to those that one more member also has. */
static void narrow_shared_tags(jobq_flow *flow, jobq_slice tags, bool is_first)
{
    if (is_first) {
        if (tags.n > 0)
            memcpy(flow->shared_tags, tags.p, tags.n);
        flow->shared_tags_n = tags.n;
    } else {
        flow->shared_tags_n = jobq__tags_intersect(flow->shared_tags, flow->shared_tags_n, tags);
    }
}

static int add_to_batch(jobq_flow *flow, const jobq_push *push, jobq_slice tags)
{
    const int rc = finish_chunk_if_full(flow);

    if (rc < 0)
        return rc;
    narrow_shared_tags(flow, tags, flow->summary.created == 0);
    jobq__encode_push(jobq__txn_encoder(&flow->writer.txn), push);
    jobq__chunk_enqueue(&flow->writer, jobq__txn_encoded(&flow->writer.txn));
    return flow->writer.txn.error;
}

static int track_member(jobq_flow *flow, const jobq_push *push, size_t after_count)
{
    const bool has_dependencies =
        after_count > 0 || (flow->summary.kind == JOBQ_FLOW_CHAIN && flow->summary.created > 0);
    const int rc = track_push(&flow->tracker, push, has_dependencies);

    if (rc < 0)
        flow->is_closed = true; /* the member cannot be taken back, so prevent a commit */
    return rc;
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
    rc = jobq__chunk_use_queue(&flow->writer, push.queue);
    if (rc < 0)
        return rc;
    if (flow->summary.kind == JOBQ_FLOW_BATCH)
        rc = add_to_batch(flow, &push, jobq__message_tags(message, tags));
    else
        rc = jobq__graph_add(&flow->graph, &push, jobq__message_tags(message, tags), key, after,
                             after_count);
    if (rc == 0 && flow->tracks_members && stores_members(flow))
        rc = track_member(flow, &push, after_count);
    if (rc == 0)
        flow->summary.created++;
    return rc;
}

/* Validates a chain or graph and adds it to the chunks. All members are stored before those without
 * dependencies are enqueued, so that one which finishes early finds its dependents. */
static int store_graph(jobq_flow *flow)
{
    jobq__graph *graph = &flow->graph;
    int rc = jobq__graph_link(graph);

    for (size_t i = 0; i < graph->count; i++)
        narrow_shared_tags(flow, graph->members[i].tags, /* is_first */ i == 0);

    /* A chunk counts as full after a minute. Restart the clock of the first, which is empty. */
    jobq__chunk_begin(&flow->writer);
    for (size_t i = 0; i < graph->count && rc == 0; i++) {
        rc = finish_chunk_if_full(flow);
        if (rc == 0)
            flow->writer.bytes +=
                jobq__graph_store_member(graph, i, &flow->writer.txn, flow->summary.id);
    }

    for (size_t i = 0; i < graph->count && rc == 0; i++) {
        if (graph->members[i].dependency_count == 0) {
            rc = finish_chunk_if_full(flow);
            if (rc == 0)
                jobq__chunk_enqueue(&flow->writer, graph->members[i].push);
        }
    }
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

jobq_info *jobq_flow_next_stored(jobq_flow *flow)
{
    return flow ? take_next_stored(&flow->tracker) : NULL;
}

const char *jobq_flow_id(const jobq_flow *flow)
{
    return flow && flow->id[0] ? flow->id : NULL;
}

void jobq_flow_free(jobq_flow *flow)
{
    if (!flow)
        return;
    if (flow->writer.has_stored_chunk && !flow->is_committed)
        jobq__chunk_abandon_flow(&flow->writer);
    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++)
        jobq_message_free(flow->callbacks[which]);
    free_tracker(&flow->tracker);
    jobq__graph_free(&flow->graph);
    jobq__chunk_writer_free(&flow->writer);
    jobq__free(flow);
}
