/* SPDX-License-Identifier: MIT
 *
 * Loads and saves the counters behind a queue's concurrency and rate limits. Each pass of
 * admission.c (a "round") loads them, makes some waiting ("blocked") jobs ready, and saves them.
 *
 * Suppose that each customer's jobs are a group with a concurrency of 2, and that "acme" has one
 * running job and five blocked ones. The queue's key-value map then has:
 *
 *     QUEUE_STATE              the totals of all groups
 *     GROUP, "acme"            its usage (1 of 2 slots), its 5 blocked jobs, and its turn, say 70
 *     RUNNABLE, 70, "acme"     an index entry, present while the group could start another job
 *
 * The group with the lowest turn is served next (fairness.h), so a round reads only the start of
 * the index. The keys of an idle group or queue are deleted.
 *
 * The sections below handle the QUEUE_STATE, RUNNABLE and GROUP keys, and then rebuild records that
 * cannot be decoded. state.h describes each field.
 */
#include "orchestration/limits/state.h"

#include <jobqueue/inspect.h>

#define MAX_COUNT JOBQ__RECORD_NUMBER_MAX

/* ---- the queue ------------------------------------------------------------------------------- */

static jobq_slice queue_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_QUEUE_STATE, jobq__slice(NULL, 0));
}

void jobq__queue_state_prefetch(jobq__txn *txn)
{
    jobq__txn_prefetch(txn, queue_key(txn));
    jobq__txn_prefetch(txn, jobq__shared_rules_key(txn));
}

/* Decodes what put_queue has written. The caller must have set out->rules, the configured limits.
 * Returns false if the record is unreadable. */
static bool decode_queue(jobq__txn *txn, jobq_slice value, jobq__queue_state *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->last_served_turn = jobq__decode_int_in(&in, 0, JOBQ__MAX_TURN);
    out->active_groups = jobq__decode_int_in(&in, -MAX_COUNT, MAX_COUNT);   /* GROUP keys */
    out->runnable_groups = jobq__decode_int_in(&in, -MAX_COUNT, MAX_COUNT); /* RUNNABLE keys */
    out->scan_from = jobq__decode_bytes(&in); /* where a scan of all groups continues */
    out->has_damaged_index = jobq__decode_byte(&in);
    out->has_default_group = jobq__decode_byte(&in);
    out->lookahead = jobq__decode_int_in(&in, 0, JOBQ_KV_MAX_ITEMS); /* extra groups to read */
    /* `lanes` is the state of the limits on job names, tags and arguments. */
    out->lanes = (jobq__queue_lanes){.txn = txn, .rules = &out->rules};
    jobq__queue_lanes_decode(&out->lanes, &in);
    out->usage = jobq__usage_decode(&in, &out->rules.queue, txn->now_ms);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE && out->scan_from.n < JOBQ_KV_MAX_KEY;
}

void jobq__queue_state_load(jobq__txn *txn, jobq__queue_state *out)
{
    /* `unreadable` names the damaged record for error messages. */
    out->unreadable = jobq__shared_rules_load(txn, &out->rules) ? NULL : "the queue's limit";
    if (!decode_queue(txn, jobq__txn_get(txn, queue_key(txn)), out))
        out->unreadable = "the state of the queue's groups";
}

static void put_queue(jobq__txn *txn, const jobq__queue_state *queue)
{
    const jobq_slice lanes = jobq__queue_lanes_encode(&queue->lanes);
    jobq__buf *value = jobq__txn_encoder(txn);

    jobq__encode_int(value, queue->last_served_turn);
    jobq__encode_int(value, queue->active_groups);
    jobq__encode_int(value, queue->runnable_groups);
    jobq__encode_bytes(value, queue->scan_from);
    jobq__buf_addc(value, (char)queue->has_damaged_index);
    jobq__buf_addc(value, (char)queue->has_default_group);
    jobq__encode_int(value, queue->lookahead);
    jobq__buf_add(value, lanes.p, lanes.n);
    jobq__usage_encode(value, &queue->usage);
    jobq__txn_update(txn, queue_key(txn), jobq__txn_sealed(txn)); /* `value` with a checksum */
}

/* Writes the queue's record, or deletes it if the queue has become idle.
 *
 * A job name, tag or argument can have a limit too, and is then called a "selector". Such limits
 * apply across groups, so their state is saved here, as queue->lanes. It includes "wait lists",
 * indexes like RUNNABLE of the groups whose jobs wait for a selector (lanes.h). */
void jobq__queue_state_save(jobq__txn *txn, jobq__queue_state *queue)
{
    bool uses_selectors;

    if (queue->active_groups <= 0) /* without groups, all wait lists are empty */
        queue->lanes.lists = NULL;
    /* The end_round functions set timers for when a rate limit will allow another job. */
    uses_selectors = jobq__queue_lanes_end_round(&queue->lanes);
    jobq__usage_end_round(txn, &queue->usage, /* no group */ jobq__slice_text(""),
                          jobq__queue_has_runnable(queue, /* min_priority */ 0));
    if (queue->active_groups <= 0 && jobq__usage_is_zero(&queue->usage) && !uses_selectors)
        jobq__txn_delete(txn, queue_key(txn));
    else
        put_queue(txn, queue);
}

/* Updates the usage of the queue and of `selectors` after the JOBQ_ADMISSION_* flags of `count`
 * jobs have changed. The flags say what a job occupies, such as a concurrency slot. */
void jobq__queue_change_usage(jobq__queue_state *queue, jobq_slice selectors, uint8_t old_flags,
                              uint8_t new_flags, int64_t count)
{
    /* In a group whose jobs run in strict order, a failed job keeps the group's slot until its
     * retry, so that the next job cannot overtake it. It must not keep the queue's slot too, so its
     * flag ORDERED is ignored here. */
    const uint8_t mask = (uint8_t)~JOBQ_ADMISSION_ORDERED;

    jobq__usage_change(&queue->usage, old_flags & mask, new_flags & mask, count);
    jobq__selectors_change_usage(&queue->lanes, selectors, old_flags & mask, new_flags & mask,
                                 count);
}

/* Returns how many of the `demand` wanted jobs the queue's own limit and one commit allow. */
int64_t jobq__queue_admissible(const jobq__queue_state *queue, size_t demand)
{
    return jobq__min(demand < JOBQ_KV_MAX_ITEMS ? (int64_t)demand : JOBQ_KV_MAX_ITEMS,
                     jobq__usage_room(&queue->usage));
}

bool jobq__queue_has_runnable(jobq__queue_state *queue, uint8_t min_priority)
{
    return queue->runnable_groups > 0 || jobq__wait_lists_are_runnable(&queue->lanes, min_priority);
}

/* ---- runnable groups ------------------------------------------------------------------------- */

jobq_slice jobq__runnable_key(jobq__txn *txn, int64_t turn, jobq_slice group)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_RUNNABLE);
    jobq__encode_int(key, turn);
    jobq__buf_add(key, group.p, group.n);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__runnable_key_group(jobq_slice key)
{
    jobq__decoder in = jobq__decoder_of(key);

    jobq__decode_byte(&in); /* JOBQ__KEY_RUNNABLE */
    jobq__decode_int(&in);  /* the turn */
    return jobq__decode_rest(&in);
}

jobq_kv_range jobq__runnable_range(jobq__txn *txn, size_t limit)
{
    const jobq_slice prefix = jobq__txn_key(txn, JOBQ__KEY_RUNNABLE, jobq__slice(NULL, 0));

    return jobq__txn_prefix_range(txn, prefix, limit);
}

/* Adds, moves or deletes the group's key in the RUNNABLE index. runnable_turn is the turn in the
 * stored key, or 0 if there is no key.
 *
 * A group's blocked jobs wait in "lanes", and all start in the lane group->base. If the job name
 * Export has its own limit, acme's exports move to another lane, so that they do not hold up its
 * other jobs. RUNNABLE covers only the base lane. A "conditional" lane, which waits for a selector
 * or for more urgent jobs, is in a wait list instead. */
static void update_runnable_key(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group)
{
    const bool is_runnable = jobq__group_has_room(group) && group->base.has_jobs &&
                             !jobq__lane_is_conditional(&group->base);
    const int64_t turn = is_runnable ? group->turn : 0;

    if (turn == group->runnable_turn)
        return;
    if (group->runnable_turn) {
        jobq__txn_delete(txn, jobq__runnable_key(txn, group->runnable_turn, group->name));
        queue->runnable_groups--;
    }
    if (turn) {
        jobq__txn_put(txn, jobq__runnable_key(txn, turn, group->name), jobq__slice_text(""));
        queue->runnable_groups++;
    }
    group->runnable_turn = turn;
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* Returns the group's name, which follows the byte for the kind of key. */
jobq_slice jobq__key_group(jobq_slice key)
{
    return jobq__slice((const char *)key.p + 1, key.n - 1);
}

void jobq__group_state_prefetch(jobq__txn *txn, jobq_slice name)
{
    jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, name));
    jobq__txn_prefetch(txn, jobq__group_rule_key(txn, name));
}

bool jobq__group_has_room(const jobq__group_state *group)
{
    return !group->unreadable && jobq__usage_room(&group->usage) > 0;
}

/* `arrived` and `taken` are running totals of the jobs that have entered and left the base lane. */
void jobq__group_set_counts(jobq__group_state *group, int64_t arrived, int64_t taken)
{
    group->arrived = arrived;
    group->taken = taken;
    group->base.has_jobs = arrived > taken;
}

/* Corrects the number of jobs in the base lane to `count`, for example after blocked jobs were
 * deleted. Correcting 10 arrived and 4 taken to 2 jobs gives 12 arrived and 10 taken.
 *
 * The totals must never decrease. A later round may still get the store's report "the lane was
 * empty when `arrived` was 10", and raise `taken` to 10. That must not hide the 2 jobs. */
void jobq__group_recount(jobq__group_state *group, int64_t count)
{
    if (group->arrived - group->taken != count)
        jobq__group_set_counts(group, group->arrived + count, group->arrived);
}

/* out->name must be set. Returns false if the record is unreadable. */
static bool decode_group(jobq__txn *txn, jobq_slice value, const jobq__rule *rule,
                         jobq__group_state *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->was_active = value.p != NULL;
    out->arrived = jobq__decode_int_in(&in, 0, MAX_COUNT);
    out->taken = jobq__decode_int_in(&in, 0, MAX_COUNT);
    out->turn = jobq__decode_int_in(&in, 0, JOBQ__MAX_TURN);
    out->runnable_turn = jobq__decode_int_in(&in, 0, JOBQ__MAX_TURN);
    jobq__lanes_decode(txn, &in, out->name, &out->base);
    out->base.has_jobs = out->arrived > out->taken;
    out->usage = jobq__usage_decode(&in, rule, txn->now_ms);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE;
}

jobq__group_state jobq__group_state_load(jobq__txn *txn, const jobq__queue_state *queue,
                                         jobq_slice name)
{
    const jobq_slice value = jobq__txn_get(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, name));
    jobq__group_state group = {.name = name};
    jobq__rule rule;

    if (!jobq__rule_for_group(txn, &queue->rules, name, &rule))
        group.unreadable = "the group's limit";
    if (!decode_group(txn, value, &rule, &group))
        group.unreadable = "the group's state";
    return group;
}

static void put_group(jobq__txn *txn, jobq_slice key, const jobq__group_state *group)
{
    jobq__buf *value = jobq__txn_encoder(txn);

    jobq__encode_int(value, group->arrived);
    jobq__encode_int(value, group->taken);
    jobq__encode_int(value, group->turn);
    jobq__encode_int(value, group->runnable_turn);
    jobq__lanes_encode(value, &group->base);
    jobq__usage_encode(value, &group->usage);
    jobq__txn_update(txn, key, jobq__txn_sealed(txn));
}

static bool has_blocked_jobs(const jobq__group_state *group)
{
    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->has_jobs)
            return true;
    return false;
}

/* Writes or deletes the group's record and index keys, and updates the counts of groups in
 * `queue`. */
void jobq__group_state_save(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group)
{
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_GROUP, group->name);
    const bool has_waiting = has_blocked_jobs(group);
    const bool is_active = has_waiting || !jobq__usage_is_zero(&group->usage);

    if (group->unreadable)
        return;
    update_runnable_key(txn, queue, group);
    jobq__lanes_update_keys(&queue->lanes, &group->base, group->name, group->turn,
                            jobq__group_has_room(group));
    /* Jobs that were pushed without a group are in the default group, which users do not see. */
    if (!jobq__group_is_user_defined(group->name))
        queue->has_default_group = is_active;
    jobq__usage_end_round(txn, &group->usage, group->name, has_waiting);
    queue->active_groups += is_active - group->was_active;
    if (is_active)
        put_group(txn, key, group);
    else
        jobq__txn_delete(txn, key);
}

/* ---- damaged records ------------------------------------------------------------------------- */

static void add_group_to_totals(jobq__txn *txn, const jobq_kv *record, jobq__queue_state *queue)
{
    const jobq__rule no_limit = {0};
    jobq__group_state group = {.name = jobq__key_group(record->key)};

    queue->active_groups++;
    if (!decode_group(txn, record->value, &no_limit, &group))
        return;
    if (group.runnable_turn > 0) {
        queue->runnable_groups++;
        if (queue->last_served_turn == 0 || group.runnable_turn < queue->last_served_turn)
            queue->last_served_turn = group.runnable_turn;
    }
    queue->usage.admitted += group.usage.admitted;
    queue->usage.unstarted += group.usage.unstarted;
}

/* Replaces the queue's record by one that is computed from the records of its groups. Serving
 * resumes at the earliest turn of a runnable group. */
static void rebuild_queue(jobq__txn *txn, jobq_slice key)
{
    jobq_kv_range page = jobq__txn_prefix_range(
        txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, jobq__slice(NULL, 0)), JOBQ_KV_MAX_ITEMS);
    /* The wait lists are lost. To restore them, the next rounds visit every group, starting at the
     * name "", and check its index entries. may_undercount keeps the usage from becoming negative
     * when a job ends that the new totals do not include. */
    jobq__queue_state queue = {.scan_from = jobq__slice_text(""),
                               .has_damaged_index = true,
                               .lanes = {.txn = txn},
                               .usage = {.may_undercount = true}};

    jobq__txn_delete(txn, key);
    while (jobq__txn_next_page(txn, &page))
        for (size_t i = 0; i < page.count; i++)
            add_group_to_totals(txn, &page.items[i], &queue);
    if (queue.active_groups > 0)
        put_queue(txn, &queue);
}

/* Recreates the group's lanes from its blocked jobs. Each job has the selectors of its lane as a
 * suffix of its group name. */
static void rebuild_lanes(jobq__txn *txn, jobq__group_state *group)
{
    jobq_batch page = {0};
    jobq_list_params list = {.queue = txn->queue,
                             .group = group->name,
                             .state = JOBQ_BLOCKED,
                             .limit = JOBQ_KV_MAX_ITEMS,
                             .keys_only = true,
                             .out = &page};

    do {
        jobq__batch_reset(&page);
        jobq__txn_fail(txn, jobq__store_list(txn->store, &list)); /* records an error, if any */
        for (const jobq_record *job = page.first; job && !txn->error; job = job->next) {
            const jobq_slice selectors = jobq__txn_copy(txn, jobq__lane_suffix(job->group));

            jobq__lane_get(txn, &group->base, selectors)->has_jobs = true;
        }
        list.after = txn->error ? jobq__slice(NULL, 0) : jobq__txn_copy(txn, list.next);
    } while (list.after.p);
    jobq__batch_free(&page);
}

/* Replaces a group's record by one with no usage and the earliest possible turn. The number of
 * blocked jobs is unknown, so a huge one is assumed. The first admission that finds too few jobs
 * corrects the count. */
static void rebuild_group(jobq__txn *txn, jobq_slice key)
{
    jobq__group_state group = {.name = jobq__key_group(key),
                               .arrived = MAX_COUNT / 2,
                               .turn = 1,
                               .usage = {.may_undercount = true}};

    jobq__lane_init(&group.base, jobq__slice_text(""));
    rebuild_lanes(txn, &group);
    put_group(txn, key, &group);
}

static void reset_group_if_unreadable(jobq__txn *txn, jobq_slice name)
{
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_GROUP, name);
    const jobq__rule no_limit = {0};
    jobq__group_state group = {.name = name};

    if (!decode_group(txn, jobq__txn_get(txn, key), &no_limit, &group))
        rebuild_group(txn, key);
}

static void reset_queue_if_unreadable(jobq__txn *txn)
{
    const jobq_slice key = queue_key(txn);
    jobq__queue_state queue = {0};

    if (!decode_queue(txn, jobq__txn_get(txn, key), &queue))
        rebuild_queue(txn, key);
}

/* Rebuilds the group's record, or the queue's if group.p is NULL, unless it can be decoded. */
void jobq__state_reset_if_unreadable(jobq__txn *txn, jobq_slice group)
{
    if (group.p)
        reset_group_if_unreadable(txn, group);
    else
        reset_queue_if_unreadable(txn);
}
