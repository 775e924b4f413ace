/* SPDX-License-Identifier: MIT
 *
 * Lists the members and callbacks of a flow with their states.
 *
 * A member has no job in a queue before it is enqueued, and may have none after it has ended. Its
 * state is therefore derived from whichever of these records exists:
 *
 *   before it is enqueued   its node
 *   while it is in a queue  the job itself
 *   after it has ended      its result, or a marker that says that it failed or was skipped
 *
 * A member that has a job is in that job's state. The states of the others are "waiting" (not
 * enqueued yet), "done", "skipped" (will never run), "deleted" (failed, and its dead job is gone)
 * and "unreadable" (a record is damaged).
 *
 * A member has two numbers. Its position (0, 1, 2, ...) is its place in the list. Its index
 * identifies its records, and is in a separate range if the member was added to a running flow.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/flows/flows.h"
#include "orchestration/flows/failure.h"
#include "util/alloc.h"
#include "util/error.h"

enum { MAX_LIST = 1000 };

struct jobq_flow_members {
    jobq__arena arena;
    size_t count, limit;
    jobq_flow_member items[];
};

typedef struct {
    jobq__txn txn;
    const jobq__flow_summary *summary;
    const char *wanted_state; /* the state to list, or NULL for all */
    bool is_view;             /* the keys and states are those of a jobq_flow_view */
    jobq_flow_members *out;
} listing;

/* Copies a string. Returns NULL for a NULL slice, or after failing list->txn for lack of memory. */
static const char *copy_to(listing *list, jobq__arena *arena, jobq_slice text)
{
    const char *copy = text.p ? jobq__arena_copy(arena, text.p, text.n) : NULL;

    if (text.p && !copy)
        jobq__txn_fail(&list->txn, jobq__error_nomem());
    return copy;
}

/* Copies a string for the life of list->txn. append_member makes lasting copies, but only for the
 * members that pass the filter. */
static const char *copy_temporary(listing *list, jobq_slice text)
{
    return copy_to(list, &list->txn.batch.arena, text);
}

/* Returns an empty entry for members of a batch and for added members, which have no outline. That
 * of child jobs has only their keys, by which no result can be read, so it serves only views. */
static jobq__outline_entry read_outline(listing *list, int64_t index)
{
    const bool shows_child_keys = list->is_view && list->summary->parent.p;

    if ((list->summary->kind == JOBQ_FLOW_BATCH && !shows_child_keys) ||
        index >= JOBQ__FIRST_ADDED_INDEX)
        return (jobq__outline_entry){0};
    return jobq__outline_get(&list->txn, list->summary->id, index);
}

/* Returns the key by which the application refers to a member. The default is its number. */
static const char *copy_key(listing *list, int64_t index, jobq_slice key)
{
    return copy_temporary(list, key.p ? key : jobq__member_default_label(&list->txn, index));
}

static void set_queue_and_job_id(listing *list, jobq_flow_member *member, int64_t index,
                                 jobq_slice queue)
{
    char id[JOBQ__MEMBER_ID_SIZE];

    jobq__member_id(list->summary->id, index, queue, id);
    member->queue = copy_temporary(list, queue);
    member->job_id = copy_temporary(list, jobq__slice_text(id));
}

static void fill_from_outline(listing *list, jobq_flow_member *member, int64_t index,
                              jobq__outline_entry entry)
{
    const size_t count = entry.dependencies.n / sizeof(int64_t);
    const char **after = jobq__txn_alloc(&list->txn, count * sizeof(*after));
    jobq__decoder dependencies = jobq__decoder_of(entry.dependencies);

    if (!after)
        return;
    for (size_t i = 0; i < count; i++) {
        const int64_t dependency = jobq__decode_int(&dependencies);

        after[i] = copy_key(list, dependency, read_outline(list, dependency).key);
    }
    member->after = after;
    member->after_count = count;
    member->key = copy_key(list, index, entry.key);
    member->name = copy_temporary(list, entry.name);
    if (entry.queue.p)
        set_queue_and_job_id(list, member, index, entry.queue);
}

/* Returns false if the member's job is not in `queue`. */
static bool fill_from_job_in(listing *list, jobq_flow_member *member, int64_t index,
                             jobq_slice queue)
{
    char id[JOBQ__MEMBER_ID_SIZE];
    jobq_batch batch = {0};
    bool is_found;
    int rc;

    if (list->txn.error)
        return false;
    jobq__member_id(list->summary->id, index, queue, id);
    rc = jobq__store_find_brief(list->txn.store, queue, jobq__slice_text(id), &batch);
    is_found = rc >= 0 && batch.first;
    if (is_found) {
        const bool is_cancelled =
            batch.first->state == JOBQ_DEAD && batch.first->reason == JOBQ_REASON_CANCELLED;

        member->state = list->is_view && is_cancelled
                            ? "cancelled"
                            : jobq_state_name((jobq_state)batch.first->state);
        member->name = copy_temporary(list, batch.first->name);
        member->error = copy_temporary(list, jobq__failure_text(&list->txn, batch.first));
        set_queue_and_job_id(list, member, index, queue);
    } else if (rc != JOBQ_ENOTFOUND) {
        jobq__txn_fail(&list->txn, rc);
    }
    jobq__batch_free(&batch);
    return is_found;
}

/* Like fill_from_job_in, but tries each queue of the flow if the member's queue is unknown. */
static bool fill_from_job(listing *list, jobq_flow_member *member, int64_t index)
{
    jobq_slice queues = list->summary->queues, queue;

    if (member->queue)
        return fill_from_job_in(list, member, index, jobq__slice_text(member->queue));
    while (jobq__flow_next_queue(&queues, &queue))
        if (fill_from_job_in(list, member, index, queue))
            return true;
    return false;
}

/* A member without a job, result or node has either succeeded or never been enqueued. This tells
 * the two cases apart.
 *
 * - A batch stores no result for a job that returned nothing. It enqueues its members in order,
 *   however, and `started` counts them.
 * - In a chain or graph, the result is stored a moment after the job has ended. While the flow is
 *   unfinished, the member is taken to be in that gap. The exception is a flow that is not sealed
 *   yet, where the member's node may not have been written. */
static bool was_enqueued(const jobq__flow_summary *summary, int64_t position)
{
    if (summary->kind == JOBQ_FLOW_BATCH)
        return position < summary->started;
    return summary->is_sealed && summary->finished_at_ms == 0;
}

static jobq_slice result_key(listing *list, const jobq_flow_member *member, int64_t index)
{
    const char *label = list->summary->kind == JOBQ_FLOW_BATCH ? NULL : member->key;

    return jobq__member_result_key(&list->txn, list->summary->id, jobq__slice_text(label), index);
}

static bool selects_failures(const listing *list)
{
    return list->wanted_state &&
           (strcmp(list->wanted_state, "dead") == 0 || strcmp(list->wanted_state, "deleted") == 0);
}

/* Whether the stored result is this marker instead of a job's return value. */
static bool is_marker(jobq_slice result, const char *marker)
{
    return jobq__slice_equal(result, jobq__slice_text(marker));
}

/* For a member that is neither skipped nor unreadable. */
static bool has_succeeded(jobq_slice result)
{
    return result.p && !is_marker(result, JOBQ__RESULT_OF_FAILED);
}

static bool awaits_enqueue(jobq__node node)
{
    return node.push.n > 0;
}

/* Whether looking up the member's job can add anything. After a success, the job is needed only to
 * learn the queue, which a member without an outline lacks. */
static bool needs_job(const jobq_flow_member *member, jobq_slice result, jobq__node node)
{
    if (awaits_enqueue(node))
        return false;
    if (has_succeeded(result))
        return member->queue == NULL;
    return true;
}

static const char *state_without_job(const jobq__flow_summary *summary, int64_t position,
                                     jobq_slice result, jobq__node node)
{
    if (is_marker(result, JOBQ__RESULT_OF_FAILED))
        return "deleted";
    if (has_succeeded(result))
        return "done";
    if (!awaits_enqueue(node) && was_enqueued(summary, position))
        return "done";
    return summary->state == JOBQ_FLOW_RUNNING ? "waiting" : "skipped";
}

static void read_name_and_run_time(listing *list, jobq_flow_member *member, jobq_slice result)
{
    jobq__stored_result stored;

    member->run_ms = -1;
    if (!jobq__stored_result_read(result, &list->txn.batch.arena, &stored) || !stored.name.p)
        return;
    member->name = stored.name.p;
    member->run_ms = stored.run_ms;
}

/* Sets the member's state, and the details that its result or job provides. In a listing of only
 * failed members, the jobs of the others are not looked up, and their state may stay NULL. */
static void fill_state_and_details(listing *list, jobq_flow_member *member, bool is_outline_damaged)
{
    const jobq__flow_summary *summary = list->summary;
    const int64_t index = jobq__member_index_at(summary, member->position);
    const jobq_slice result = jobq__member_result_get(&list->txn, result_key(list, member, index));
    const jobq__node node = jobq__node_get(&list->txn, summary->id, index);

    read_name_and_run_time(list, member, result);
    if (is_outline_damaged || node.is_damaged || is_marker(result, JOBQ__RESULT_UNREADABLE)) {
        member->state = "unreadable";
        return;
    }
    if (is_marker(result, JOBQ__RESULT_OF_SKIPPED)) {
        member->state = "skipped";
        return;
    }
    if (selects_failures(list) && !is_marker(result, JOBQ__RESULT_OF_FAILED))
        return;

    if (needs_job(member, result, node) && fill_from_job(list, member, index))
        return;
    member->state = state_without_job(summary, member->position, result, node);
    if (list->is_view && summary->has_failure &&
        jobq__member_index(summary->id, summary->failure.job_id) == index) {
        member->error = copy_temporary(list, summary->failure.error);
        if (!member->name && summary->failure.name.n > 0)
            member->name = copy_temporary(list, summary->failure.name);
    }
}

static bool is_wanted(const listing *list, const jobq_flow_member *member)
{
    if (!member->state)
        return false;
    return !list->wanted_state || strcmp(member->state, list->wanted_state) == 0;
}

/* Adds the member to the output, with copies of its strings that outlive the transaction. */
static void append_member(listing *list, jobq_flow_member member)
{
    const char **const strings[] = {&member.key, &member.name, &member.queue, &member.job_id,
                                    &member.error};
    jobq__arena *arena = &list->out->arena;
    const char **after = jobq__arena_alloc(arena, (member.after_count + 1) * sizeof(*after));

    if (!after) {
        jobq__txn_fail(&list->txn, jobq__error_nomem());
        return;
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *strings[i] = copy_to(list, arena, jobq__slice_text(*strings[i]));
    for (size_t i = 0; i < member.after_count; i++)
        after[i] = copy_to(list, arena, jobq__slice_text(member.after[i]));
    member.after = after;
    list->out->items[list->out->count++] = member;
}

/* Examines `count` members, and appends the wanted ones to the output. A result is stored under the
 * member's key, so the outline is read first. All results and nodes then take one round trip. */
static void read_members(listing *list, const int64_t *positions, size_t count)
{
    jobq_flow_member members[JOBQ__OUTLINE_PAGE] = {0};
    bool is_outline_damaged[JOBQ__OUTLINE_PAGE] = {false};

    for (size_t i = 0; i < count; i++) {
        const int64_t position = positions[i];
        const int64_t index = jobq__member_index_at(list->summary, position);
        const jobq__outline_entry entry = read_outline(list, index);

        members[i].position = position;
        fill_from_outline(list, &members[i], index, entry);
        is_outline_damaged[i] = entry.is_damaged;
    }
    for (size_t i = 0; i < count; i++) {
        const int64_t index = jobq__member_index_at(list->summary, members[i].position);

        jobq__txn_prefetch(&list->txn, result_key(list, &members[i], index));
        jobq__txn_prefetch(&list->txn, jobq__member_node_key(&list->txn, list->summary->id, index));
    }
    for (size_t i = 0; i < count && list->out->count < list->out->limit; i++) {
        fill_state_and_details(list, &members[i], is_outline_damaged[i]);
        if (is_wanted(list, &members[i]))
            append_member(list, members[i]);
    }
}

/* Examines up to JOBQ__OUTLINE_PAGE members. Results and nodes can be large, so each such group has
 * a transaction of its own. */
static int read_group(jobq__txn *flow_txn, listing *list, const int64_t *positions, size_t count)
{
    int rc;

    jobq__txn_init(&list->txn, flow_txn->store, flow_txn->queue);
    read_members(list, positions, count);
    rc = list->txn.error;
    jobq__txn_free(&list->txn);
    return rc;
}

/* Fills list->out with the matching members after the position `cursor`. */
static int fill_output(jobq__txn *flow_txn, listing *list, int64_t cursor)
{
    const int64_t last = list->summary->created + list->summary->added - 1;
    int rc = 0;

    if (selects_failures(list) && list->summary->failed == 0)
        return 0;
    while (cursor < last && list->out->count < list->out->limit && rc == 0) {
        int64_t positions[JOBQ__OUTLINE_PAGE];
        size_t count = 0;

        while (count < JOBQ__OUTLINE_PAGE && cursor < last)
            positions[count++] = ++cursor;
        rc = read_group(flow_txn, list, positions, count);
    }
    return rc;
}

static jobq_flow_members *allocate_members(size_t limit)
{
    jobq_flow_members *members = jobq__zalloc(sizeof(*members) + limit * sizeof(members->items[0]));

    if (members)
        members->limit = limit;
    return members;
}

static int check_state(const char *state)
{
    static const char *const names[] = {"waiting", "ready", "delayed", "blocked", "reserved",
                                        "done",    "dead",  "deleted", "skipped", "unreadable"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(names); i++)
        if (strcmp(state, names[i]) == 0)
            return 0;
    return jobq__error_invalid("state",
                               "the state of a member must be waiting, ready, delayed, blocked, "
                               "running, done, dead, deleted, skipped or unreadable, got \"%.64s\"",
                               state);
}

int jobq_queue_flow_members(jobq_queue *queue, const char *id, size_t n, const char *state,
                            int64_t after, size_t limit, jobq_flow_members **members_out)
{
    jobq_flow_status status = {0};
    jobq__flow_summary summary;
    jobq_flow_members *members;
    jobq__txn txn;
    int rc;

    jobq__error_clear();
    if (!queue || !members_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and members_out must not be NULL");
    if (state && strcmp(state, "running") == 0) /* the users' name for "reserved" */
        state = jobq_state_name(JOBQ_RESERVED);
    rc = state ? check_state(state) : 0;
    if (rc < 0)
        return rc;
    if (after < -1)
        return jobq__error_invalid("after", "after must be the position of a member, got %lld",
                                   (long long)after);
    if (limit < 1 || limit > MAX_LIST)
        return jobq__error_invalid("limit", "limit must be 1 to %d, got %td", MAX_LIST,
                                   (ptrdiff_t)limit);

    rc = jobq__flow_find(queue, jobq__slice(id, n), &status);
    if (rc < 0)
        return rc;
    members = allocate_members(limit);
    if (!members)
        return jobq__error_nomem();

    jobq__txn_init(&txn, queue->store, jobq__slice_text(status.queue));
    rc = jobq__flow_load(&txn, jobq__slice(id, n), &summary);
    if (rc == 0) {
        listing list = {.summary = &summary, .wanted_state = state, .out = members};

        rc = fill_output(&txn, &list, after);
    }
    jobq__txn_free(&txn);
    if (rc < 0) {
        jobq_flow_members_free(members);
        return jobq__count_if_failed(queue, rc);
    }
    jobq__error_clear(); /* a job that was not found is not an error */
    *members_out = members;
    return 0;
}

const jobq_flow_member *jobq_flow_members_get(const jobq_flow_members *members, size_t i)
{
    return members && i < members->count ? &members->items[i] : NULL;
}

void jobq_flow_members_free(jobq_flow_members *members)
{
    if (!members)
        return;
    jobq__arena_free(&members->arena);
    jobq__free(members);
}

/* ---- views ----------------------------------------------------------------------------------- */

int jobq__flow_view_members(jobq__txn *txn, const jobq__flow_summary *summary,
                            const int64_t *positions, size_t count, jobq_flow_members **out)
{
    listing list = {.summary = summary, .is_view = true, .out = allocate_members(count)};
    int rc = list.out ? 0 : jobq__error_nomem();

    for (size_t i = 0; i < count && rc == 0; i += JOBQ__OUTLINE_PAGE)
        rc = read_group(txn, &list, positions + i,
                        (size_t)jobq__min((int64_t)(count - i), JOBQ__OUTLINE_PAGE));
    *out = list.out;
    return rc;
}

/* For a callback that has not been triggered. A stopped flow triggers only `finally`. */
static bool may_still_run(const jobq__flow_summary *summary, int which)
{
    return summary->finished_at_ms == 0 &&
           (which == JOBQ_FLOW_FINALLY || !jobq__flow_is_stopped(summary));
}

static void read_callback(listing *list, int which)
{
    static const char *const keys[JOBQ_FLOW_CALLBACKS] = {"then", "catch", "finally"};
    const jobq__flow_summary *summary = list->summary;
    const int64_t index = JOBQ__FIRST_CALLBACK_INDEX + which;
    jobq_flow_member callback = {.position = which, .run_ms = -1};

    fill_from_outline(
        list, &callback, index,
        jobq__outline_get(&list->txn, summary->id, JOBQ__CALLBACK_OUTLINE_INDEX + which));
    callback.key = keys[which];
    if (!(summary->triggered_callbacks & (1 << which)))
        callback.state = may_still_run(summary, which) ? "waiting" : "skipped";
    else if (awaits_enqueue(jobq__node_get(&list->txn, summary->id, index)))
        callback.state = "waiting";
    else if (!fill_from_job(list, &callback, index))
        callback.state = "gone";
    append_member(list, callback);
}

int jobq__flow_view_callbacks(jobq__txn *txn, const jobq__flow_summary *summary,
                              jobq_flow_members **out)
{
    listing list = {
        .summary = summary, .is_view = true, .out = allocate_members(JOBQ_FLOW_CALLBACKS)};
    int rc;

    *out = list.out;
    if (!list.out)
        return jobq__error_nomem();
    jobq__txn_init(&list.txn, txn->store, txn->queue);
    for (int which = 0; which < JOBQ_FLOW_CALLBACKS; which++)
        if (summary->callback_bytes[which] != 0)
            read_callback(&list, which);
    rc = list.txn.error;
    jobq__txn_free(&list.txn);
    return rc;
}
