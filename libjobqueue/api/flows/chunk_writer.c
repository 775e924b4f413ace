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

#include <string.h>

#include "core/client/capacity.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum {
    CHUNK_BYTES = 2 << 20, /* includes the headers and the encoding */
    /* A slow producer must store its chunks often enough that the flow is not abandoned. */
    CHUNK_AGE_MS = 60000
};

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
    return jobq__flow_alias_commit(alias, writer->queue, &writer->txn);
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
