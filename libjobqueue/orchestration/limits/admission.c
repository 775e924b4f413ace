/* SPDX-License-Identifier: MIT
 *
 * Enforces concurrency limits, rate limits and pauses. A job to which one applies is "blocked"
 * until this code "admits" it, which makes it ready. Blocked jobs belong to groups, such as one per
 * customer, which take turns.
 *
 * A worker that wants jobs runs a "round" (coordinator/round.h), a transaction on the queue's
 * key-value map. round->demand is how many jobs it wants. The round calls jobq__limits_run, which:
 *
 * 1. loads the groups that the new journal entries (the queue's job events) and timers mention, and
 *    those whose turn is next, so its cost does not grow with the number of groups or jobs;
 * 2. updates their counts from those entries; for example, a finished job frees a slot;
 * 3. blocks admitted jobs again if more urgent jobs keep them from starting;
 * 4. admits as many jobs as the worker wants and the limits allow (fairness.c);
 * 5. saves the groups, and sets the flags that tell workers whether to run another round.
 *
 * For example, the group "acme" has a concurrency of 2, two running jobs and five blocked ones. One
 * job ends, and the store adds a journal entry. The next round loads acme, lowers its usage to 1,
 * and admits one job. If no worker wants a job yet, acme enters the index of "runnable" groups,
 * which is sorted by whose turn is next.
 *
 * Start reading at jobq__limits_run, at the end. The sections before it handle changed limits,
 * loading (step 1), damaged records and the journal (step 2). state.h shows the stored records.
 */
#include "orchestration/limits/admission.h"

#include <stdlib.h>

#include "driver/common.h"
#include "orchestration/limits/candidates.h"
#include "orchestration/limits/fairness.h"
#include "orchestration/limits/state.h"
#include "util/error.h"

/* Limits that cut across groups (lanes.h).
 *
 * Suppose that only one job named Export may run at a time, whatever its group. A job name, tag or
 * argument with such a limit is a "selector".
 *
 * A blocked export must not hold up acme's other jobs. A group therefore has several waiting lines,
 * called "lanes". All jobs start in its "base lane", and blocked exports move to another. A lane's
 * name is the group's name with the selectors as a suffix. The field `group` of a journal entry
 * holds such a name.
 *
 * When an export ends, the round must find the next one. The export lanes of all groups are
 * therefore in an index of their own, a "wait list". */

enum {
    MAX_NEXT_GROUPS = 250, /* runnable groups read per round, and likewise from all wait lists */
    MAX_REVOKED = 250,     /* admissions revoked per round */
    SCAN_PAGE = 100        /* groups examined per round during a scan of all groups */
};

/* The working state of one call of jobq__limits_run. */
typedef struct {
    jobq__txn *txn;
    jobq__queue_state queue;   /* the queue's limits, and how much of them is in use */
    jobq_kv_range next_groups; /* the keys of the first runnable groups */
    jobq_peek_range overtaken; /* admitted jobs that cannot start before more urgent ones */
    jobq__group_state *groups; /* those that this round has loaded, sorted by name */
    size_t group_count;
} admitter;

/* Requests the queue's state and one runnable group per wanted job. Here and below, to prefetch is
 * to add keys to the transaction's next read, so that they share one round trip. */
void jobq__limits_prefetch(const jobq__round *round, jobq_kv_range *next_groups)
{
    const size_t limit = round->demand < MAX_NEXT_GROUPS ? round->demand : MAX_NEXT_GROUPS;

    jobq__queue_state_prefetch(round->txn);
    *next_groups = jobq__runnable_range(round->txn, limit);
    if (limit > 0)
        jobq__txn_prefetch_range(round->txn, next_groups);
}

/* ---- changed limits -------------------------------------------------------------------------- */

/* Adds a message to the journal, so that the next round applies a changed limit. `group` is a name,
 * a prefix such as "customer-*", or empty. The first byte addresses the message to this module. */
void jobq__limits_announce_change(jobq__txn *txn, jobq_slice group)
{
    jobq__buf *message = jobq__txn_encoder(txn);

    jobq__buf_addc(message, JOBQ__OWNER_LIMITS);
    if (group.n > 0)
        jobq__buf_add(message, group.p, group.n);
    jobq__txn_append(txn, jobq__txn_sealed(txn));
}

/* Returns the group in a message from jobq__limits_announce_change, or a NULL slice if the entry is
 * something else. */
static jobq_slice announced_group(const jobq_journal_entry *entry)
{
    jobq__decoder in = jobq__decoder_of(entry->data);

    if (entry->kind != JOBQ_JOURNAL_MESSAGE || jobq__decode_byte(&in) != JOBQ__OWNER_LIMITS)
        return jobq__slice(NULL, 0);
    return jobq__decode_rest(&in);
}

/* Whether the limit applies to the jobs of a lane. The limit is on a selector, on groups, or (if it
 * has no `subject`) on the whole queue.
 *
 * When a job name or tag gets its first limit, no lane has that selector yet, so the result is
 * false. Workers block such jobs when they fetch them. */
static bool covers_lane(jobq__txn *txn, const jobq__shared_rule *limit, jobq_slice lane)
{
    if (jobq__rule_has_selector(limit))
        return jobq__selectors_include(jobq__lane_suffix(lane), jobq__selector_id(txn, limit));
    return !limit->subject.p || jobq__rule_covers_group(limit, jobq__lane_group(lane));
}

/* After a limit was set, blocks the jobs again that were admitted under the old limit and have not
 * been fetched. Handles one page of jobs, and returns true if the caller should repeat the call. */
bool jobq__limits_revoke_admissions(jobq__txn *txn, const jobq__shared_rule *limit)
{
    /* A range without a lane selects admitted jobs that are still ready, here of any priority. */
    jobq_peek_range ready = {.below_priority = JOBQ__TOP_PRIORITY + 1, .limit = JOBQ_KV_MAX_ITEMS};

    if (txn->flags & JOBQ_QUEUE_HAS_ADMITTED)
        jobq__txn_peek(txn, &ready, 1, /* with_bodies */ false);
    for (size_t i = 0; i < ready.count; i++)
        if (covers_lane(txn, limit, ready.jobs[i].lane))
            jobq__admission_revoke(txn, &ready.jobs[i]);
    /* Every call reads the first page, so repeating it helps only if this call has moved jobs out
     * of that page. */
    return ready.count == ready.limit && txn->commit.move_count > 0;
}

/* Removes the pauses that have ended, and requests a round for the end of the others. */
static void expire_pauses(jobq__txn *txn, jobq__shared_rules *rules)
{
    const size_t count = rules->count;
    size_t kept = 0;

    for (size_t i = 0; i < count; i++) {
        const int64_t until_ms = rules->items[i].rule.paused_until_ms;

        if (jobq__rule_has_ended(txn, &rules->items[i].rule))
            jobq__limits_announce_change(txn, jobq__rule_group(txn, &rules->items[i]));
        else
            rules->items[kept++] = rules->items[i];
        if (until_ms > txn->now_ms && until_ms < JOBQ__UNTIL_RESUMED)
            jobq__txn_wake_by(txn, until_ms);
    }
    rules->count = kept;
    if (kept < count)
        jobq__shared_rules_save(txn, rules);
}

/* A changed limit for a prefix, such as "customer-*", may concern any group. It starts a scan,
 * which loads all groups, one page per round. */
static void start_scan_if_prefix_changed(admitter *self, const jobq__round *round)
{
    for (size_t i = 0; i < round->entry_count; i++) {
        const jobq_slice group = announced_group(&round->entries[i]);

        if (group.n > 0 && ((const char *)group.p)[group.n - 1] == '*')
            self->queue.scan_from = jobq__slice_text(""); /* start at the first group */
    }
}

/* Returns the scan's next page of groups, which is empty if no scan is in progress. */
static jobq_kv_range advance_group_scan(admitter *self)
{
    jobq__txn *txn = self->txn;
    jobq_kv_range page;

    if (!self->queue.scan_from.p)
        return (jobq_kv_range){0};
    page = jobq__txn_prefix_range(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, jobq__slice(NULL, 0)),
                                  SCAN_PAGE);
    page.from = jobq__txn_key(txn, JOBQ__KEY_GROUP, self->queue.scan_from);
    jobq__txn_prefetch_range(txn, &page);
    jobq__txn_fetch(txn);
    self->queue.scan_from = jobq__slice(NULL, 0); /* the scan ends, unless more groups follow */
    if (page.more && page.count > 0) {
        self->queue.scan_from = jobq__key_group(page.items[page.count - 1].key);
        jobq__txn_wake_by(txn, txn->now_ms); /* requests another round at once */
    }
    return page;
}

/* ---- loading --------------------------------------------------------------------------------- */

/* Whether a wait list's jobs could be admitted: the limits of their selectors allow another job
 * (they have "room"), and their priority is high enough. */
static bool is_worth_reading(admitter *self, const jobq__round *round, const jobq__wait_list *list)
{
    return jobq__condition_holds(&self->queue.lanes, list->condition, round->min_priority);
}

/* Prefetches the first keys of each wait list that is worth reading: about one per job that could
 * be admitted from it, plus the lookahead (see read_next_groups). No list gets much more than an
 * equal share of MAX_NEXT_GROUPS. */
static void prefetch_wait_lists(admitter *self, const jobq__round *round, int64_t demand)
{
    jobq__queue_lanes *lanes = &self->queue.lanes;
    int64_t list_count = 0, prefetched = 0;

    for (const jobq__wait_list *list = lanes->lists; list; list = list->next)
        list_count += is_worth_reading(self, round, list);
    list_count = jobq__min(list_count, MAX_NEXT_GROUPS);
    for (jobq__wait_list *list = lanes->lists; list && prefetched < list_count; list = list->next) {
        const int64_t wanted =
            jobq__min(demand, jobq__selectors_room(lanes, list->condition.selectors)) +
            self->queue.lookahead;

        if (!is_worth_reading(self, round, list))
            continue;
        list->page = jobq__wait_list_range(
            self->txn, list, 1 + (size_t)jobq__min(wanted, MAX_NEXT_GROUPS / list_count));
        jobq__txn_prefetch_range(self->txn, &list->page);
        prefetched++;
    }
}

/* Reads the index keys of the groups whose turn is next. jobq__limits_prefetch has already read one
 * runnable key for each wanted job. If the last round found that the first groups could not run, it
 * has asked for `lookahead` more. */
static void read_next_groups(admitter *self, const jobq__round *round)
{
    const int64_t demand = jobq__queue_admissible(&self->queue, round->demand);
    const size_t wanted = (size_t)jobq__min(demand + self->queue.lookahead, MAX_NEXT_GROUPS);

    if (demand == 0)
        return;
    if (self->next_groups.more && wanted > self->next_groups.limit) {
        self->next_groups = jobq__runnable_range(self->txn, wanted);
        jobq__txn_prefetch_range(self->txn, &self->next_groups);
    }
    prefetch_wait_lists(self, round, demand);
    jobq__txn_fetch(self->txn);
}

/* Reads the admitted jobs that cannot start. For example, a job of priority 0 was admitted, and
 * then many jobs of priority 5 were pushed, so that round->min_priority is 5. The first job would
 * occupy a slot of its limit until they have all run. */
static void read_overtaken_jobs(admitter *self, const jobq__round *round)
{
    self->overtaken =
        (jobq_peek_range){.below_priority = round->min_priority, .limit = MAX_REVOKED};
    if (round->min_priority > 0 && self->queue.usage.admitted > 0)
        jobq__txn_peek(self->txn, &self->overtaken, 1, /* with_bodies */ false);
}

/* Appends the lane's group, if it has one, to `names`, an array of jobq_slice. */
static void add_group_of(jobq__buf *names, jobq_slice lane)
{
    const jobq_slice group = jobq__lane_group(lane);

    if (group.n > 0)
        jobq__buf_add(names, &group, sizeof(group));
}

/* Lists the groups that the round needs, with duplicates. */
static void list_group_names(const admitter *self, const jobq__round *round,
                             const jobq_kv_range *scanned, jobq__buf *names)
{
    for (size_t i = 0; i < round->entry_count; i++) {
        const jobq_journal_entry *entry = &round->entries[i];

        add_group_of(names, entry->group.p ? entry->group : announced_group(entry));
    }
    /* Arrivals are the journal entries which say that jobs became blocked. */
    for (size_t i = 0; i < round->arrival_count; i++)
        add_group_of(names, round->arrivals[i].group);
    for (size_t i = 0; i < round->timer_count; i++)
        if (round->timers[i].owner == JOBQ__OWNER_LIMITS)
            add_group_of(names, round->timers[i].subject);
    for (size_t i = 0; i < self->next_groups.count; i++)
        add_group_of(names, jobq__runnable_key_group(self->next_groups.items[i].key));
    for (const jobq__wait_list *list = self->queue.lanes.lists; list; list = list->next)
        for (size_t i = 0; i < list->page.count; i++)
            add_group_of(names, jobq__wait_list_lane(list, i, NULL));
    for (size_t i = 0; i < self->overtaken.count; i++)
        add_group_of(names, self->overtaken.jobs[i].lane);
    for (size_t i = 0; i < scanned->count; i++)
        add_group_of(names, jobq__key_group(scanned->items[i].key));
    /* Jobs that were pushed without a group are in the default group. It has no keys in wait lists,
     * so every round loads it. */
    if (self->queue.has_default_group)
        add_group_of(names, jobq__slice_text(JOBQ__DEFAULT_GROUP));
}

/* Fills self->groups with the stored state of each group that the round needs. */
static void load_groups(admitter *self, const jobq__round *round, const jobq_kv_range *scanned)
{
    jobq__buf list = {0};
    jobq_slice *names;
    size_t count, distinct = 0;

    list_group_names(self, round, scanned, &list);
    if (list.failed)
        jobq__txn_fail(self->txn, jobq__error_nomem());
    names = (void *)list.p;
    count = list.n / sizeof(*names);
    if (count > 0)
        qsort(names, count, sizeof(*names), jobq__compare_slices);
    for (size_t i = 0; i < count; i++) {
        if (distinct > 0 && jobq__slice_equal(names[i], names[distinct - 1]))
            continue;
        names[distinct++] = names[i];
        jobq__group_state_prefetch(self->txn, names[i]);
    }

    self->groups = jobq__txn_alloc(self->txn, distinct * sizeof(*self->groups));
    self->group_count = self->groups ? distinct : 0;
    for (size_t i = 0; i < self->group_count; i++)
        self->groups[i] = jobq__group_state_load(self->txn, &self->queue, names[i]);
    jobq__buf_free(&list);
}

static int compare_name_with_group(const void *name, const void *group)
{
    return jobq__compare_slices(name, &((const jobq__group_state *)group)->name);
}

/* Returns the loaded group of a lane, or NULL. */
static jobq__group_state *find_group(const admitter *self, jobq_slice lane)
{
    const jobq_slice name = jobq__lane_group(lane);

    return bsearch(&name, self->groups, self->group_count, sizeof(*self->groups),
                   compare_name_with_group);
}

/* ---- damaged records ------------------------------------------------------------------------- */

/* A record is "unreadable" if it cannot be decoded. One such record must not stop the whole queue.
 * The round therefore postpones only the "inputs" (timers and journal entries) that need the
 * record, and repairs the indexes. */

/* A journal entry updates the counts of both the queue and a group. If only the group is
 * unreadable, the entry is postponed after the queue has counted it. This value in the entry's
 * `reason`, a field that it no longer needs, keeps the retry from counting it there again. */
enum { ALREADY_APPLIED_TO_QUEUE = 0xff };

/* Returns the group or lane that a timer or journal entry concerns. The result is "" if it concerns
 * the limits of the whole queue, and a NULL slice if it does not concern limits. */
static jobq_slice group_of_input(const jobq__input *input)
{
    jobq_journal_entry entry = input->entry;
    jobq__timer timer;

    if (input->timer.key.p) {
        if (jobq__timer_decode(input->timer, &timer) && timer.owner == JOBQ__OWNER_LIMITS)
            return timer.subject;
        return jobq__slice(NULL, 0);
    }
    if (entry.kind != JOBQ_JOURNAL_MESSAGE)
        return entry.group;
    entry.data.n = jobq__record_open(entry.data).n; /* without the checksum */
    return announced_group(&entry);
}

/* Gives the input a `problem`, which makes the commit set it aside for a retry
 * (coordinator/txn/aside.h). */
static void set_aside(jobq__txn *txn, jobq__input *input, const char *damaged_record)
{
    jobq_journal_entry *entry = &input->entry;

    jobq__buf_addf(jobq__txn_encoder(txn), "%s " JOBQ__IS_UNREADABLE, damaged_record);
    input->problem = jobq__txn_encoded(txn);

    /* The same entry may also tell a batch or chain that its job has ended. This round still
     * handles that event, so it is removed from the postponed copy, or the job would count
     * twice. */
    entry->event = JOBQ_JOB_EVENT_NONE;
    entry->id = entry->header = jobq__slice(NULL, 0);
    if (entry->kind != JOBQ_JOURNAL_MESSAGE)
        entry->data = jobq__slice(NULL, 0);
}

static void set_aside_inputs_of_damaged_records(const admitter *self, const jobq__round *round)
{
    for (jobq__input *input = round->inputs; input < round->inputs + round->input_count; input++) {
        const jobq__group_state *group;
        jobq_slice name;

        if (input->problem.p) /* already set aside */
            continue;
        name = group_of_input(input);
        if (!name.p)
            continue;

        group = self->groups ? find_group(self, name) : NULL;
        if (group && group->unreadable) {
            set_aside(self->txn, input, group->unreadable);
            input->entry.reason = ALREADY_APPLIED_TO_QUEUE;
        } else if (!group && self->queue.unreadable) {
            set_aside(self->txn, input, self->queue.unreadable);
        }
    }
}

/* Makes later rounds return to a group (or the queue, for "") whose record is unreadable. It sets a
 * timer that is due at once, and is then set aside and retried until the record can be read. */
static void examine_later(jobq__txn *txn, jobq_slice group)
{
    jobq__timer_set(txn, (jobq__timer){txn->now_ms, JOBQ__OWNER_LIMITS, group});
}

/* Starts a scan of all groups, during which the following rounds write the missing index keys. */
static void start_index_rebuild(admitter *self)
{
    self->queue.has_damaged_index = true;
    self->queue.scan_from = jobq__slice_text(""); /* start at the first group */
    jobq__txn_wake_by(self->txn, self->txn->now_ms);
}

/* An index key is valid if the group's record is readable and refers to the same key. */
static bool is_valid_runnable_key(jobq__txn *txn, const jobq__group_state *group, jobq_slice key)
{
    return group && !group->unreadable &&
           jobq__slice_equal(key, jobq__runnable_key(txn, group->runnable_turn, group->name));
}

static bool is_valid_wait_list_key(jobq__txn *txn, jobq__group_state *group, jobq_slice lane,
                                   jobq_slice key)
{
    return group && !group->unreadable &&
           jobq__slice_equal(key, jobq__lane_get(txn, &group->base, jobq__lane_suffix(lane))->key);
}

/* Repairs the part of the runnable index that was read, and the queue's count of its keys. Saving a
 * group never moves an invalid key, so that key would stay at the front of the index forever. */
static void repair_runnable_index(admitter *self)
{
    const jobq_kv_range *next_groups = &self->next_groups;
    jobq__txn *txn = self->txn;
    jobq__queue_state *queue = &self->queue;
    const int64_t count = (int64_t)next_groups->count;
    const bool has_read_all = next_groups->limit > 0 && !next_groups->more;
    bool is_damaged =
        count > queue->runnable_groups || (has_read_all && count < queue->runnable_groups);

    if (is_damaged)
        queue->runnable_groups = count;
    for (size_t i = 0; i < next_groups->count; i++) {
        const jobq_slice key = next_groups->items[i].key;
        const jobq__group_state *group = find_group(self, jobq__runnable_key_group(key));

        if (is_valid_runnable_key(txn, group, key))
            continue;
        if (group && group->unreadable)
            examine_later(txn, group->name);
        jobq__txn_delete(txn, key);
        queue->runnable_groups--;
        is_damaged = true;
    }
    if (is_damaged)
        start_index_rebuild(self);
}

/* Repairs the part of a wait list that was read. */
static void repair_wait_list(admitter *self, jobq__wait_list *list)
{
    for (size_t i = 0; i < list->page.count; i++) {
        const jobq_slice key = list->page.items[i].key, name = jobq__wait_list_lane(list, i, NULL);
        jobq__group_state *group = find_group(self, name);

        if (is_valid_wait_list_key(self->txn, group, name, key))
            continue;
        if (group && group->unreadable)
            examine_later(self->txn, group->name);
        jobq__txn_delete(self->txn, key);
        start_index_rebuild(self);
    }
    /* If the whole list was read, assume that it is empty. Saving a group that stays in the list
     * sets has_keys again. */
    if (list->page.limit > 0)
        list->has_keys = list->page.more;
}

static void prefetch_index_keys(jobq__txn *txn, const jobq__group_state *group)
{
    jobq__txn_prefetch(txn, jobq__runnable_key(txn, group->runnable_turn, group->name));
    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->key.p)
            jobq__txn_prefetch(txn, lane->key);
}

/* A group's record says which index keys it has. This clears the references to keys that do not
 * exist, so that saving the group writes those keys again. */
static void forget_missing_keys(admitter *self)
{
    jobq__txn *txn = self->txn;

    for (size_t i = 0; i < self->group_count; i++)
        prefetch_index_keys(txn, &self->groups[i]);
    for (size_t i = 0; i < self->group_count; i++) {
        jobq__group_state *group = &self->groups[i];

        if (!jobq__txn_get(txn, jobq__runnable_key(txn, group->runnable_turn, group->name)).p)
            group->runnable_turn = 0; /* not in the runnable index */
        for (jobq__lane *lane = &group->base; lane; lane = lane->next)
            if (lane->key.p && !jobq__txn_get(txn, lane->key).p)
                lane->key = jobq__slice(NULL, 0);
    }
}

/* ---- the journal ----------------------------------------------------------------------------- */

/* Three kinds of entries concern limits:
 *
 * - ARRIVAL: jobs became blocked.
 * - CHANGE: a job's "admission flags" (JOBQ_ADMISSION_*), which say how it counts against limits,
 *   went from old_admission to new_admission. A job that ends loses ADMITTED, for example.
 * - SHORTFALL: an earlier round told the store to admit 5 jobs, say, but only 3 were left. The
 *   round has counted all 5 as admitted, so the entry takes 2 back. */

/* Returns the number of jobs whose admission flags the entry changes. */
static int64_t count_changed_jobs(const jobq_journal_entry *entry)
{
    if (entry->kind == JOBQ_JOURNAL_SHORTFALL)
        return entry->count;
    return entry->kind == JOBQ_JOURNAL_CHANGE && entry->group.n > 0 ? 1 : 0;
}

/* Updates the usage of the queue and its selectors from an entry. This must precede the loading of
 * groups, because the usage decides which wait lists are read. */
static void apply_to_queue(admitter *self, const jobq_journal_entry *entry)
{
    if (entry->reason != ALREADY_APPLIED_TO_QUEUE)
        jobq__queue_change_usage(&self->queue, jobq__lane_suffix(entry->group),
                                 entry->old_admission, entry->new_admission,
                                 count_changed_jobs(entry));
    /* A shortfall means that blocked jobs were deleted, which the journal does not report. Other
     * groups have probably been emptied too, so many are examined at once. With a concurrency of 1,
     * each round would otherwise discover only one of them. */
    if (entry->kind == JOBQ_JOURNAL_SHORTFALL)
        self->queue.lookahead = JOBQ__MAX_LOOKAHEAD;
}

/* Updates a group's usage and its blocked jobs from an entry. `arrived` and `taken` are running
 * totals of the jobs that have entered and left the base lane. Other lanes are not counted, and
 * only have the flag has_jobs. */
static void apply_to_group(admitter *self, const jobq_journal_entry *entry)
{
    const jobq_slice selectors = jobq__lane_suffix(entry->group);
    jobq__group_state *group = find_group(self, entry->group);

    if (!group)
        return;
    jobq__usage_change(&group->usage, entry->old_admission, entry->new_admission,
                       count_changed_jobs(entry));
    if (selectors.n > 0) {
        /* The jobs of an ordered group run strictly in sequence. When one fails and returns to its
         * lane, the store writes a CHANGE and an ARRIVAL. This round may have read only the CHANGE,
         * so it assumes the ARRIVAL. The next job could otherwise overtake the retry. */
        if (entry->kind == JOBQ_JOURNAL_ARRIVAL || entry->old_admission & JOBQ_ADMISSION_ORDERED)
            jobq__lane_get(self->txn, &group->base, selectors)->has_jobs = true;
    } else if (entry->kind == JOBQ_JOURNAL_ARRIVAL) {
        jobq__group_set_counts(group, group->arrived + entry->count, group->taken);
    } else if (entry->kind == JOBQ_JOURNAL_SHORTFALL) {
        /* `mark` is the value that `arrived` had when the store found the lane empty. If it is 10
         * and `arrived` is now 12, at most 2 jobs remain. */
        jobq__group_set_counts(group, group->arrived, jobq__max(group->taken, entry->mark));
    }
}

/* ---- the round ------------------------------------------------------------------------------- */

/* Blocks the admitted jobs again that more urgent jobs have overtaken. Their slots become free when
 * the next round reads the resulting journal entries. */
static void revoke_overtaken_jobs(admitter *self)
{
    for (size_t i = 0; i < self->overtaken.count; i++) {
        const jobq_peeked_job *job = &self->overtaken.jobs[i];
        jobq__group_state *group = find_group(self, job->lane);

        if (group && jobq__admission_revoke(self->txn, job))
            jobq__turn_refund(group); /* the job has not run, so it costs the group no turn */
    }
}

/* A group's `turn` is a number, and the lowest is served first. If the round has read the runnable
 * index only up to turn 70, an unread group may have turn 71, so fairness.c knows the order only
 * that far. This returns the turn and name of the last group that was read, or the turn INT64_MAX
 * if there is no such bound. */
static jobq__place last_known_place(const admitter *self)
{
    const jobq_kv_range *next = &self->next_groups;
    const jobq__group_state *last = NULL;

    if (next->count > 0 && (int64_t)next->count < self->queue.runnable_groups)
        last = find_group(self, jobq__runnable_key_group(next->items[next->count - 1].key));
    return last ? (jobq__place){last->turn, last->name} : (jobq__place){.turn = INT64_MAX};
}

static void update_queue(admitter *self, const jobq__round *round)
{
    for (size_t i = 0; i < round->entry_count; i++)
        apply_to_queue(self, &round->entries[i]);
}

static void find_and_load_groups(admitter *self, const jobq__round *round)
{
    jobq_kv_range scanned;

    read_next_groups(self, round);
    read_overtaken_jobs(self, round);
    start_scan_if_prefix_changed(self, round);
    scanned = advance_group_scan(self);
    load_groups(self, round, &scanned);
}

static void repair_indexes(admitter *self)
{
    repair_runnable_index(self);
    for (jobq__wait_list *list = self->queue.lanes.lists; list; list = list->next)
        repair_wait_list(self, list);
    if (self->queue.has_damaged_index)
        forget_missing_keys(self);
}

static void update_groups(admitter *self, const jobq__round *round)
{
    for (size_t i = 0; i < round->entry_count; i++)
        apply_to_group(self, &round->entries[i]);
    for (size_t i = 0; i < round->arrival_count; i++)
        apply_to_group(self, &round->arrivals[i]);
    revoke_overtaken_jobs(self);
    /* A group that was idle gets no credit for the turns that it has missed. */
    for (size_t i = 0; i < self->group_count; i++)
        jobq__turn_catch_up(&self->groups[i], self->queue.last_served_turn);
}

/* Returns the flags that tell workers whether another round would achieve anything. */
static uint8_t remaining_work_flags(admitter *self, uint8_t min_priority)
{
    jobq__queue_state *queue = &self->queue;
    const bool has_room = jobq__usage_room(&queue->usage) > 0;
    const bool has_read_all_overtaken = self->overtaken.count < self->overtaken.limit;
    uint8_t flags = queue->usage.admitted > 0 ? JOBQ_QUEUE_HAS_ADMITTED : 0;

    if (has_room && jobq__queue_has_runnable(queue, /* min_priority */ 0))
        flags |= JOBQ_QUEUE_HAS_RUNNABLE;

    /* Suppose that workers are busy with jobs of priority 5, and only jobs of priority 0 are
     * blocked. Each fetch would start a round that admits nothing. To prevent that, the high bits
     * of the flags store the priority at which nothing is left to admit or revoke (see
     * jobq__round_has_work). */
    if (flags && has_read_all_overtaken) {
        const bool can_admit = has_room && jobq__queue_has_runnable(queue, min_priority);

        if (!can_admit)
            flags |= (uint8_t)(min_priority << JOBQ_QUEUE_PRIORITY_SHIFT);
    }
    return flags;
}

void jobq__limits_run(jobq__round *round, const jobq_kv_range *next_groups)
{
    jobq__txn *txn = round->txn;
    admitter self = {.txn = txn, .next_groups = *next_groups};

    jobq__queue_state_load(txn, &self.queue);
    expire_pauses(txn, &self.queue.rules);
    if (!self.queue.unreadable) {
        update_queue(&self, round);
        find_and_load_groups(&self, round);
    }

    set_aside_inputs_of_damaged_records(&self, round);
    if (self.queue.unreadable && txn->flags & JOBQ_QUEUE_HAS_RUNNABLE)
        examine_later(txn, /* the whole queue */ jobq__slice_text(""));
    /* Keep the two flags that say which kinds of limits the queue has. The flags for remaining work
     * are recomputed below. */
    txn->flags &= JOBQ_QUEUE_LIMITED | JOBQ_QUEUE_SELECTIVE;
    if (txn->error || !self.groups) /* no groups were loaded if the queue is unreadable */
        return;

    repair_indexes(&self);
    update_groups(&self, round);
    jobq__admit_fairly(round, &self.queue, self.groups, self.group_count, last_known_place(&self));
    for (size_t i = 0; i < self.group_count; i++)
        jobq__group_state_save(txn, &self.queue, &self.groups[i]);
    jobq__queue_state_save(txn, &self.queue);
    txn->flags |= remaining_work_flags(&self, round->min_priority);
}
