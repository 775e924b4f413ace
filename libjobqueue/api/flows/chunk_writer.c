/* SPDX-License-Identifier: MIT
 *
 * The first chunk creates the summary. Later ones send events instead of changing it, so that a web
 * request need not wait for the claim. For a batch of 1200 jobs:
 *
 *     chunk  pushes    also stores
 *     1      500 jobs  the summary, which counts these 500, and a CHUNK event
 *     2      500 jobs  a CHUNK event: "500 more are enqueued, 1000 members so far"
 *     3      200 jobs  a SEAL event: "200 more are enqueued, 1200 members, and that is all"
 *
 * Workers start on chunk 1 at once, but the batch cannot complete until it is sealed. If the
 * producer dies before chunk 3, the coordinator abandons the flow after an hour.
 */
#include "api/flows/chunk_writer.h"

#include "core/push/capacity.h"
#include "core/push/view.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

#include <string.h>

enum {
    CHUNK_BYTES = 2 << 20, /* includes the headers and the encoding */
    /* A slow producer must store its chunks often enough that the flow is not abandoned. */
    CHUNK_AGE_MS = 60000
};

/* ---- the alias ------------------------------------------------------------------------------- */

/* A flow with an alias is stored only if it can take that alias, in one of two ways:
 *
 * - store_under_lock, the usual way, takes the claim, checks the alias and writes it.
 * - store_in_view would hold the claim until the application commits, so it writes the alias with a
 *   compare-and-swap instead.
 *
 * The claim thus does not keep views out. If A finds "import-42" free under the claim, the view B
 * can still take it before A commits. A's commit therefore checks that the alias is unchanged. It
 * fails, and A starts again and finds B's flow. */

static void handle_taken_alias(jobq__flow_alias *alias, jobq__txn *txn, jobq_slice owner,
                               bool is_abandoned)
{
    /* An abandoned owner is an error even with `idempotent`: success would hide that the other jobs
     * never run, and a new flow would repeat those that did. */
    if (!alias->is_idempotent || is_abandoned) {
        jobq__txn_fail(
            txn, jobq__error_set_subject(
                     JOBQ_EEXISTS, owner.p, owner.n, "the id \"%s\" belongs to flow \"%.*s\"%s",
                     alias->name, (int)owner.n, (const char *)owner.p,
                     is_abandoned
                         ? ", which was abandoned while it was being stored; check which of its "
                           "members ran, and use another id"
                         : ""));
        return;
    }
    memcpy(alias->flow_id, owner.p, owner.n);
    alias->is_duplicate = true;
}

void jobq__flow_alias_check(jobq__flow_alias *alias, jobq__txn *txn)
{
    jobq__flow_summary summary = {0};
    jobq_slice owner;
    const jobq__record_state state =
        jobq__flow_alias_get(txn, jobq__slice_text(alias->name), &owner);

    if (state == JOBQ__RECORD_UNREADABLE)
        jobq__txn_fail(txn,
                       jobq__error_set(JOBQ_EPAYLOAD,
                                       "cannot create a flow with the id \"%s\": the record of "
                                       "that id is damaged or was written by a later version",
                                       alias->name));
    if (state != JOBQ__RECORD_READABLE || !jobq__flow_exists(txn, owner))
        return;
    if (jobq__flow_summary_get(txn, owner, &summary) &&
        jobq__flow_is_expired(&summary, txn->now_ms))
        return;
    handle_taken_alias(alias, txn, owner, summary.state == JOBQ_FLOW_ABANDONED);
}

typedef struct {
    jobq__flow_alias *alias;
    const jobq__txn *writes;
} new_flow;

static void store_under_lock(jobq__txn *txn, void *user_data)
{
    const new_flow *flow = user_data;
    jobq__flow_alias *alias = flow->alias;
    jobq_slice key, previous;

    jobq__flow_alias_check(alias, txn);
    if (alias->is_duplicate)
        return;

    /* Make the commit fail if a view takes the alias first. "" stands for no value. */
    key = jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, jobq__slice_text(alias->name));
    previous = jobq__txn_get(txn, key);
    txn->commit.expected = (jobq_kv){key, previous.p ? previous : jobq__slice_text("")};
    jobq__flow_alias_put(txn, jobq__slice_text(alias->name), jobq__slice_text(alias->flow_id));
    jobq__txn_merge(txn, flow->writes);
    txn->commit.must_fit = true;
    txn->commit.no_wait = true; /* start again instead of waiting for a view's transaction */
}

/* Handles an alias that another producer has written since it was found free. `stored` is
 * that producer's record. It is put into `scratch` so that jobq__flow_alias_get can decode it. */
static void handle_lost_race(jobq__flow_alias *alias, jobq__txn *scratch, jobq_kv stored)
{
    jobq_slice owner;

    jobq__txn_put(scratch, stored.key, stored.value);
    if (jobq__flow_alias_get(scratch, jobq__slice_text(alias->name), &owner) ==
        JOBQ__RECORD_READABLE)
        handle_taken_alias(alias, scratch, owner, /* is_abandoned */ false);
    else
        jobq__flow_alias_check(alias, scratch); /* reports the unreadable record */
}

/* Writes the alias with a compare-and-swap. `scratch` only reads and encodes records and receives
 * errors. It is never committed. */
static void swap_alias(jobq__flow_alias *alias, jobq_queue *view, jobq__txn *scratch)
{
    const jobq_slice key =
        jobq__txn_key(scratch, JOBQ__KEY_FLOW_ALIAS, jobq__slice_text(alias->name));
    const jobq_slice previous = jobq__txn_get(scratch, key);
    jobq_slice ours, current = {0};

    jobq__flow_alias_put(scratch, jobq__slice_text(alias->name), jobq__slice_text(alias->flow_id));
    ours = jobq__txn_get(scratch, key); /* reads back the value that was just encoded */
    if (scratch->error || alias->is_duplicate)
        return;

    /* Replace `previous` with `ours`. `current` is the value afterwards, and shows who has won. */
    jobq__txn_fail(scratch, jobq__view_swap_key(view, scratch->queue, (jobq_kv){key, ours},
                                                previous, &scratch->batch, &current));
    if (scratch->error || jobq__slice_equal(current, ours))
        return;
    handle_lost_race(alias, scratch, (jobq_kv){key, current});
}

static int store_in_view(jobq__flow_alias *alias, jobq_queue *view, jobq__txn *flow_writes)
{
    jobq__txn scratch;
    int rc;

    jobq__txn_init(&scratch, view->store, flow_writes->queue);
    jobq__flow_alias_check(alias, &scratch);
    swap_alias(alias, view, &scratch);
    rc = scratch.error;
    jobq__txn_free(&scratch);
    if (rc < 0 || alias->is_duplicate)
        return rc;
    return jobq__txn_commit(flow_writes);
}

/* Atomically takes the alias and commits `flow_writes`, the transaction that creates the flow. For
 * a duplicate, it does neither. */
static int commit_with_alias(jobq__flow_alias *alias, jobq_queue *queue, jobq__txn *flow_writes)
{
    const bool is_view = queue->parent != NULL;
    new_flow flow = {alias, flow_writes};

    if (is_view)
        return store_in_view(alias, queue, flow_writes);
    return jobq__txn_run(queue->store, flow_writes->queue, store_under_lock, &flow);
}

/* ---- chunks ---------------------------------------------------------------------------------- */

static bool is_view(const jobq_queue *queue)
{
    return queue->parent != NULL;
}

void jobq__chunk_begin(jobq__chunk_writer *writer)
{
    jobq__txn_free(&writer->txn);
    jobq__txn_init(&writer->txn, writer->queue->store, jobq__slice_text(writer->home));
    writer->txn.commit.must_fit = true;
    jobq__buf_reset(&writer->events.events);
    writer->events.count = writer->job_count = writer->bytes = 0;
    writer->began_ms = jobq__clock_mono_ms();
    for (size_t i = 0; i < writer->queue_count; i++)
        writer->queues[i].job_count = 0;
}

/* Returns NULL, with the last error set, if the flow would use too many queues. */
static jobq__chunk_queue *find_or_add_queue(jobq__chunk_writer *writer, jobq_slice name)
{
    jobq__chunk_queue *used = writer->queues;

    for (; used < writer->queues + writer->queue_count; used++)
        if (jobq__slice_equal(jobq__slice_text(used->name), name))
            return used;
    if (writer->queue_count == JOBQ__CHUNK_MAX_QUEUES) {
        jobq__error_set(JOBQ_ELIMIT, "a flow can use at most %d queues", JOBQ__CHUNK_MAX_QUEUES);
        return NULL;
    }
    writer->queue_count++;
    jobq__format(used->name, sizeof(used->name), "%.*s", (int)name.n, (const char *)name.p);
    return used;
}

int jobq__chunk_use_queue(jobq__chunk_writer *writer, jobq_slice name)
{
    return find_or_add_queue(writer, name) ? 0 : JOBQ_ELIMIT;
}

static void add_event(jobq__chunk_writer *writer, const jobq__flow_event *event)
{
    jobq__flow_event_encode(&writer->events.events, event);
    writer->events.count++;
}

void jobq__chunk_enqueue(jobq__chunk_writer *writer, jobq_slice encoded)
{
    jobq__decoder in = jobq__decoder_of(encoded);
    jobq__chunk_queue *used;
    jobq_push push;

    jobq__decode_push(&in, &push);
    used = in.failed ? NULL : find_or_add_queue(writer, push.queue);
    if (!used)
        return; /* the transaction is out of memory, so its commit fails */
    used->job_count++;
    writer->job_count++;
    writer->bytes += encoded.n;

    /* A commit changes only the home queue, so a member for another queue becomes an event, which
     * the coordinator forwards. A view pushes to all queues itself, within the application's
     * transaction. */
    if (is_view(writer->queue) || jobq__slice_equal(push.queue, writer->txn.queue))
        jobq__txn_push(&writer->txn, &push);
    else
        add_event(writer, &(jobq__flow_event){
                              .type = JOBQ__FLOW_EVENT_PUSH, .to = push.queue, .data = encoded});
}

bool jobq__chunk_is_full(const jobq__chunk_writer *writer)
{
    return writer->job_count >= JOBQ_PUSH_CHUNK || writer->bytes >= CHUNK_BYTES ||
           !jobq__txn_has_room(&writer->txn) ||
           jobq__clock_mono_ms() - writer->began_ms >= CHUNK_AGE_MS;
}

static jobq_slice encode_queues(jobq__chunk_writer *writer)
{
    jobq__buf *out = jobq__txn_encoder(&writer->txn);

    for (size_t i = 0; i < writer->queue_count; i++)
        jobq__buf_addf(out, "%s\n", writer->queues[i].name);
    return jobq__txn_encoded(&writer->txn);
}

static void add_summary(jobq__chunk_writer *writer, jobq__flow_summary summary, bool is_last)
{
    summary.queues = encode_queues(writer);
    summary.started = (int64_t)writer->job_count;
    summary.is_sealed = is_last;
    summary.created_at_ms = jobq__clock_wall_ms();
    jobq__flow_summary_put(&writer->txn, &summary);
    jobq__txn_put(&writer->txn, jobq__flow_unfinished_key(&writer->txn, summary.id),
                  jobq__slice_text(""));
}

/* Reads the stored summary before each chunk but the first. If the flow was cancelled meanwhile,
 * this empties the chunk, whose members then count as skipped. Returns 0, or an error code if the
 * flow is unreadable or no longer accepts chunks. */
static int drop_chunk_if_stopped(jobq__chunk_writer *writer)
{
    const jobq_slice id = jobq__slice_text(writer->flow_id);
    jobq__flow_summary stored;
    const bool has_summary = jobq__flow_summary_get(&writer->txn, id, &stored);

    if (writer->txn.error)
        return writer->txn.error;
    if (!has_summary && jobq__flow_exists(&writer->txn, id))
        return jobq__flow_unreadable(id);
    /* If the flow is sealed already, the coordinator has given up waiting for this chunk. */
    if (!has_summary || stored.is_sealed)
        return jobq__error_set_subject(JOBQ_ENOTFOUND, id.p, id.n,
                                       "flow \"%s\" was abandoned, because no members were added "
                                       "to it for an hour",
                                       writer->flow_id);
    if (jobq__flow_is_stopped(&stored))
        jobq__chunk_begin(writer);
    return 0;
}

/* Adds the CHUNK or SEAL event. The jobs of the first chunk are already counted in the summary. */
static void add_progress_event(jobq__chunk_writer *writer, int64_t members_so_far, bool is_first,
                               bool is_last)
{
    const int64_t jobs_missing_from_summary = is_first ? 0 : (int64_t)writer->job_count;
    const jobq__flow_event event = {
        .type = is_last ? JOBQ__FLOW_EVENT_SEAL : JOBQ__FLOW_EVENT_CHUNK,
        .to = writer->txn.queue,
        .flow = jobq__slice_text(writer->flow_id),
        .index = members_so_far,
        .count = jobs_missing_from_summary,
        .data = encode_queues(writer),
    };

    add_event(writer, &event);
}

/* Fails if the chunk's members do not fit into this queue. The home queue is left to the commit,
 * which checks it atomically, except in a view. The check here is not atomic, so concurrent
 * producers can exceed a capacity by a chunk. */
static int check_capacity(jobq__chunk_writer *writer, const jobq__chunk_queue *used)
{
    jobq_queue *queue = writer->queue;
    const jobq_slice name = jobq__slice_text(used->name);

    if (strcmp(used->name, writer->home) == 0 && !is_view(queue))
        return 0;
    return jobq__capacity_check(queue->store, name, used->job_count);
}

static int check_capacities(jobq__chunk_writer *writer)
{
    int rc = 0;

    for (size_t i = 0; i < writer->queue_count && rc == 0; i++)
        if (writer->queues[i].job_count > 0)
            rc = check_capacity(writer, &writer->queues[i]);
    return rc;
}

static int commit_first_chunk(jobq__chunk_writer *writer, jobq__flow_alias *alias)
{
    jobq__store *store = writer->queue->store;

    if (!writer->txn.error)
        jobq__txn_fail(&writer->txn,
                       jobq__index_add_queue(store, JOBQ__KEY_FLOW, writer->txn.queue));
    if (!alias->name[0] || writer->txn.error)
        return jobq__txn_commit(&writer->txn);
    return commit_with_alias(alias, writer->queue, &writer->txn);
}

/* Completes the thread's last error after a failed commit, and returns its code. */
static int describe_commit_error(jobq__chunk_writer *writer, int rc)
{
    struct jobq_error error;

    if (rc == JOBQ_EFULL)
        return jobq__capacity_error(writer->queue, writer->txn.queue, &(jobq__full_queue){0});
    if (rc == JOBQ_EEXISTS) /* the alias is taken, and the error already names its owner */
        return rc;
    if (rc == JOBQ_ENOMEM) /* validating a later job may have cleared the last error */
        return jobq__error_nomem();

    /* If only the reply was lost, the flow exists. The caller needs its id to find that out. */
    jobq__error_save(&error);
    memcpy(error.subject, writer->flow_id, JOBQ_FLOW_ID_SIZE);
    return jobq__error_restore(&error);
}

static int commit_chunk(jobq__chunk_writer *writer, jobq__flow_alias *alias)
{
    int rc;

    jobq__event_list_flush(&writer->events, &writer->txn);
    rc = writer->has_stored_chunk ? jobq__txn_commit(&writer->txn)
                                  : commit_first_chunk(writer, alias);
    if (alias->is_duplicate)
        return 0;

    if (rc == 0 || jobq__queue_error_is_ambiguous(rc)) /* a lost reply may hide a success */
        writer->has_stored_chunk = true;
    if (rc != 0)
        return describe_commit_error(writer, rc);
    jobq__counters_of(writer->queue)[JOBQ__COUNT_PUSHED] += (int64_t)writer->job_count;
    return 0;
}

/* With a timeout of 0, this runs a single round. A view leaves it to the workers, because its
 * writes are invisible until the application commits. */
static void run_coordinator(const jobq__chunk_writer *writer, int64_t timeout_ms)
{
    if (!is_view(writer->queue))
        jobq__coordinator_catch_up(writer->queue->store, jobq__slice_text(writer->home),
                                   timeout_ms);
}

/* Whether the chunk asks for something that only the coordinator can do. */
static bool has_work_for_coordinator(const jobq__chunk_writer *writer, bool is_first, bool is_last)
{
    const bool must_forward_jobs = writer->events.count > 0;
    const bool must_seal_stored_summary = is_last && !is_first;
    const bool must_finish_empty_flow = is_last && is_first && writer->job_count == 0;

    return must_forward_jobs || must_seal_stored_summary || must_finish_empty_flow;
}

int jobq__chunk_write(jobq__chunk_writer *writer, const jobq__flow_summary *summary,
                      jobq__flow_alias *alias, bool is_last)
{
    const bool is_first = !writer->has_stored_chunk;
    bool needs_coordinator;
    int rc = 0;

    if (is_first)
        add_summary(writer, *summary, is_last);
    else
        rc = drop_chunk_if_stopped(writer);
    if (rc >= 0)
        rc = check_capacities(writer);
    if (rc < 0)
        return jobq__count_if_failed(writer->queue, rc);

    /* The common flow, with one chunk and one queue, needs no event: its summary is complete. */
    needs_coordinator = has_work_for_coordinator(writer, is_first, is_last);
    if (needs_coordinator || !is_last)
        add_progress_event(writer, summary->created, is_first, is_last);
    rc = jobq__count_if_failed(writer->queue, commit_chunk(writer, alias));

    /* This process runs the coordinator itself, because the home queue may have no worker. */
    if (rc == 0 && needs_coordinator)
        run_coordinator(writer, /* timeout_ms */ 0);
    return rc;
}

/* If this fails, a timer stops the flow after an hour. If the last chunk was in fact stored, and
 * only the reply was lost, the coordinator ignores the event. */
void jobq__chunk_abandon_flow(const jobq__chunk_writer *writer)
{
    const jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_ABANDON,
                                    .to = jobq__slice_text(writer->home),
                                    .flow = jobq__slice_text(writer->flow_id)};
    struct jobq_error cause;

    jobq__error_save(&cause);
    if (jobq__flow_send(writer->queue->store, &event) == 0)
        run_coordinator(writer, JOBQ__CATCH_UP_MS);
    jobq__error_restore(&cause);
}

void jobq__chunk_writer_free(jobq__chunk_writer *writer)
{
    jobq__txn_free(&writer->txn);
    jobq__buf_free(&writer->events.events);
}
