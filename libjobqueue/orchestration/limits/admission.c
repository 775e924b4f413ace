/* SPDX-License-Identifier: MIT
 *
 * Admits blocked jobs during a round of the coordinator. A round loads only the groups that its
 * journal entries and timers mention, and those whose turn is next. Its cost is therefore
 * independent of the number of groups and of blocked jobs. state.h explains turns.
 */
#include "orchestration/limits/admission.h"

#include <stdlib.h>

#include "orchestration/limits/state.h"

enum {
    MAX_NEXT_GROUPS = 250, /* runnable groups read per round */
    SCAN_PAGE = 100,       /* groups examined per round after a prefix rule has changed */
    /* The virtual time between two turns of a group of weight 1. Small weights divide it exactly,
     * and the clock lasts for more than 10^12 admissions. */
    TURN_LENGTH = 720720
};

typedef struct {
    jobq__group_state state;
    int64_t admitting; /* jobs that this round admits */
    bool is_probed;    /* the commit checks whether the group still has blocked jobs */
} loaded_group;

typedef struct {
    jobq__txn *txn;
    jobq__queue_state queue;
    loaded_group *groups; /* sorted by name */
    size_t group_count;
} admitter;

void jobq__limits_prefetch(const jobq__round *round, jobq_kv_range *next_groups)
{
    const size_t limit = round->demand < MAX_NEXT_GROUPS ? round->demand : MAX_NEXT_GROUPS;

    jobq__queue_state_prefetch(round->txn);
    *next_groups = jobq__runnable_range(round->txn, limit);
    if (limit > 0)
        jobq__txn_prefetch_range(round->txn, next_groups);
}

/* ---- changed limits -------------------------------------------------------------------------- */

void jobq__limits_announce_change(jobq__txn *txn, jobq_slice group)
{
    jobq__buf *message = jobq__txn_encoder(txn);

    jobq__buf_addc(message, JOBQ__OWNER_LIMITS);
    if (group.n > 0)
        jobq__buf_add(message, group.p, group.n);
    jobq__txn_append(txn, jobq__txn_sealed(txn));
}

/* Returns the group that was passed to the function above, or an absent slice for other entries. */
static jobq_slice announced_group(const jobq_journal_entry *entry)
{
    jobq__decoder in = jobq__decoder_of(entry->data);

    if (entry->kind != JOBQ_JOURNAL_MESSAGE || jobq__decode_byte(&in) != JOBQ__OWNER_LIMITS)
        return jobq__slice(NULL, 0);
    return jobq__decode_rest(&in);
}

/* Removes the pauses that have ended, and requests a round for the end of the others. */
static void expire_pauses(jobq__txn *txn, jobq__shared_rules *rules)
{
    const size_t count = rules->count;

    rules->count = 0;
    for (size_t i = 0; i < count; i++) {
        const int64_t until_ms = rules->items[i].rule.paused_until_ms;

        if (until_ms > 0 && until_ms <= txn->now_ms)
            jobq__limits_announce_change(txn, jobq__rule_group(txn, &rules->items[i]));
        else
            rules->items[rules->count++] = rules->items[i];
        if (until_ms > txn->now_ms && until_ms < JOBQ__UNTIL_RESUMED)
            jobq__txn_wake_by(txn, until_ms);
    }
    if (rules->count < count)
        jobq__shared_rules_save(txn, rules);
}

/* Returns the next page of active groups if a changed prefix rule has not reached them all yet. */
static jobq_kv_range scan_groups(admitter *self, const jobq__round *round)
{
    jobq__txn *txn = self->txn;
    jobq_kv_range page;

    for (size_t i = 0; i < round->entry_count; i++) {
        const jobq_slice group = announced_group(&round->entries[i]);

        if (group.n > 0 && ((const char *)group.p)[group.n - 1] == '*')
            self->queue.scan_from = jobq__slice_text("");
    }
    if (!self->queue.scan_from.p)
        return (jobq_kv_range){0};
    page = jobq__txn_prefix_range(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, jobq__slice(NULL, 0)),
                                  SCAN_PAGE);
    page.from = jobq__txn_key(txn, JOBQ__KEY_GROUP, self->queue.scan_from);
    jobq__txn_prefetch_range(txn, &page);
    jobq__txn_fetch(txn);
    self->queue.scan_from = jobq__slice(NULL, 0);
    if (page.more && page.count > 0) {
        self->queue.scan_from = jobq__key_group(page.items[page.count - 1].key);
        jobq__txn_wake_by(txn, txn->now_ms);
    }
    return page;
}

/* ---- loading --------------------------------------------------------------------------------- */

/* Lists the groups that the round needs, with duplicates and empty names. Returns their number. */
static size_t list_group_names(const jobq__round *round, const jobq_kv_range *next_groups,
                               const jobq_kv_range *scanned, jobq_slice *names)
{
    size_t count = 0;

    for (size_t i = 0; i < round->entry_count; i++) {
        const jobq_journal_entry *entry = &round->entries[i];

        names[count++] = entry->group.p ? entry->group : announced_group(entry);
    }
    for (size_t i = 0; i < round->arrival_count; i++)
        names[count++] = round->arrivals[i].group;
    for (size_t i = 0; i < round->timer_count; i++)
        if (round->timers[i].owner == JOBQ__OWNER_LIMITS)
            names[count++] = round->timers[i].subject;
    for (size_t i = 0; i < next_groups->count; i++)
        names[count++] = jobq__runnable_key_group(next_groups->items[i].key);
    for (size_t i = 0; i < scanned->count; i++)
        names[count++] = jobq__key_group(scanned->items[i].key);
    return count;
}

static void load_groups(admitter *self, const jobq__round *round, const jobq_kv_range *next_groups)
{
    const jobq_kv_range scanned = scan_groups(self, round);
    const size_t max_names = round->entry_count + round->arrival_count + round->timer_count +
                             next_groups->count + scanned.count;
    jobq_slice *names = jobq__txn_alloc(self->txn, max_names * sizeof(*names));
    size_t count, distinct = 0;

    if (!names)
        return;
    count = list_group_names(round, next_groups, &scanned, names);
    qsort(names, count, sizeof(*names), jobq__compare_slices);
    for (size_t i = 0; i < count; i++) {
        if (names[i].n == 0 || (distinct > 0 && jobq__slice_equal(names[i], names[distinct - 1])))
            continue;
        names[distinct++] = names[i];
        jobq__group_state_prefetch(self->txn, names[i]);
    }
    self->groups = jobq__txn_alloc(self->txn, distinct * sizeof(*self->groups));
    self->group_count = self->groups ? distinct : 0;
    for (size_t i = 0; i < self->group_count; i++)
        self->groups[i].state = jobq__group_state_load(self->txn, &self->queue, names[i]);
}

static int compare_name_with_group(const void *name, const void *group)
{
    return jobq__compare_slices(name, &((const loaded_group *)group)->state.name);
}

static loaded_group *find_loaded(const admitter *self, jobq_slice name)
{
    return bsearch(&name, self->groups, self->group_count, sizeof(*self->groups),
                   compare_name_with_group);
}

static jobq__group_state *find_group(const admitter *self, jobq_slice name)
{
    loaded_group *found = find_loaded(self, name);

    return found ? &found->state : NULL;
}

/* ---- damaged records ------------------------------------------------------------------------- */

/* The `reason` of an entry that was set aside after the queue's usage had counted it. */
enum { REASON_GROUP_ONLY = 0xff };

/* Returns the group that an input concerns, which is empty for the queue, or an absent slice. */
static jobq_slice group_of_input(const jobq__input *input)
{
    jobq_journal_entry entry = input->entry;
    jobq__timer timer;

    if (input->timer.key.p)
        return jobq__timer_decode(input->timer, &timer) && timer.owner == JOBQ__OWNER_LIMITS
                   ? timer.subject
                   : jobq__slice(NULL, 0);
    if (entry.kind != JOBQ_JOURNAL_MESSAGE)
        return entry.group;
    entry.data.n = jobq__record_open(entry.data).n;
    return announced_group(&entry);
}

/* Sets aside the inputs that need an unreadable record. Failing the round would do so too, but
 * would also delay their events for flows, and keep the queue's slots from other groups. */
static void set_aside_inputs(const admitter *self, const jobq__round *round)
{
    for (jobq__input *input = round->inputs; input < round->inputs + round->input_count; input++) {
        const jobq_slice name = input->problem.p ? jobq__slice(NULL, 0) : group_of_input(input);
        const jobq__group_state *group = name.p && self->groups ? find_group(self, name) : NULL;
        const char *record = group ? group->unreadable : self->queue.unreadable;
        jobq_journal_entry *entry = &input->entry;

        if (!name.p || !record)
            continue;
        jobq__buf_addf(jobq__txn_encoder(self->txn), "%s " JOBQ__IS_UNREADABLE, record);
        input->problem = jobq__txn_encoded(self->txn);
        entry->reason = group ? REASON_GROUP_ONLY : entry->reason;
        entry->event = JOBQ_JOB_EVENT_NONE;
        entry->id = entry->header = jobq__slice(NULL, 0);
        entry->data = entry->kind == JOBQ_JOURNAL_MESSAGE ? entry->data : jobq__slice(NULL, 0);
    }
}

/* The next round sets this timer aside, so that the group or queue is examined again. */
static void examine_later(jobq__txn *txn, jobq_slice group)
{
    jobq__timer_set(txn, (jobq__timer){txn->now_ms, JOBQ__OWNER_LIMITS, group});
}

/* Deletes the keys of runnable groups that cannot take their turn, because those would stay first
 * forever. If a key was damaged or is missing, a scan of all groups restores it. */
static void check_runnable_keys(admitter *self, const jobq_kv_range *next_groups)
{
    jobq__txn *txn = self->txn;
    jobq__queue_state *queue = &self->queue;
    const int64_t count = (int64_t)next_groups->count;
    bool is_damaged =
        count > queue->runnable_groups ||
        (next_groups->limit > 0 && !next_groups->more && count < queue->runnable_groups);

    if (is_damaged)
        queue->runnable_groups = count;
    for (size_t i = 0; i < next_groups->count; i++) {
        const jobq_slice key = next_groups->items[i].key;
        const jobq__group_state *group = find_group(self, jobq__runnable_key_group(key));

        if (group && group->unreadable)
            examine_later(txn, group->name);
        else if (group &&
                 jobq__slice_equal(key, jobq__runnable_key(txn, group->runnable_turn, group->name)))
            continue;
        jobq__txn_delete(txn, key);
        queue->runnable_groups--;
        is_damaged = true;
    }
    if (!is_damaged)
        return;
    queue->may_lack_keys = true;
    queue->scan_from = jobq__slice_text("");
    jobq__txn_wake_by(txn, txn->now_ms);
}

static void forget_missing_keys(admitter *self)
{
    for (int is_read = 0; is_read <= 1 && self->queue.may_lack_keys; is_read++)
        for (size_t i = 0; i < self->group_count; i++) {
            jobq__group_state *group = &self->groups[i].state;
            const jobq_slice key = jobq__runnable_key(self->txn, group->runnable_turn, group->name);

            if (!is_read)
                jobq__txn_prefetch(self->txn, key);
            else if (!jobq__txn_get(self->txn, key).p)
                group->runnable_turn = 0;
        }
}

/* ---- the journal ----------------------------------------------------------------------------- */

static void change_usage(admitter *self, jobq__group_state *group, uint8_t old_flags,
                         uint8_t new_flags, int64_t count)
{
    /* A job that waits for a retry holds up its ordered group, but not the rest of the queue. */
    const uint8_t queue_mask = (uint8_t)~JOBQ_ADMISSION_ORDERED;

    jobq__usage_change(&group->usage, old_flags, new_flags, count);
    jobq__usage_change(&self->queue.usage, old_flags & queue_mask, new_flags & queue_mask, count);
}

static void apply_entry(admitter *self, const jobq_journal_entry *entry)
{
    jobq__group_state *group = find_group(self, entry->group);
    const jobq__usage queue_usage = self->queue.usage;

    if (!group)
        return;
    if (entry->kind == JOBQ_JOURNAL_ARRIVAL) {
        group->arrived += entry->count;
    } else if (entry->kind == JOBQ_JOURNAL_CHANGE) {
        change_usage(self, group, entry->old_admission, entry->new_admission, 1);
    } else if (entry->kind == JOBQ_JOURNAL_SHORTFALL) {
        /* The admission emptied the group, so the first `mark` arrivals are all gone. */
        change_usage(self, group, entry->old_admission, 0, entry->count);
        if (group->taken < entry->mark)
            group->taken = entry->mark;
    }
    if (entry->reason == REASON_GROUP_ONLY)
        self->queue.usage = queue_usage;
}

/* ---- taking turns ---------------------------------------------------------------------------- */

static int64_t turn_length(const jobq__group_state *group)
{
    return TURN_LENGTH / group->usage.rule.weight;
}

/* A group earns no credit for the time in which it could not run. A new group joins at the back,
 * because a stream of short-lived groups could otherwise stop the clock and starve the others. */
static void catch_up_with_clock(jobq__group_state *group, int64_t clock)
{
    if (!group->was_active)
        group->turn = clock + turn_length(group);
    else if (!group->runnable_turn && group->turn < clock)
        group->turn = clock;
}

/* This is the order of the runnable groups' keys. */
static bool goes_before(const jobq__group_state *a, const jobq__group_state *b)
{
    return a->turn != b->turn ? a->turn < b->turn : jobq__slice_compare(a->name, b->name) < 0;
}

/* Moves element `i` down to its place in a binary heap whose root has the earliest turn. */
static void sift_down(loaded_group **heap, size_t count, size_t i)
{
    for (size_t child = 2 * i + 1; child < count; i = child, child = 2 * i + 1) {
        loaded_group *parent = heap[i];

        if (child + 1 < count && goes_before(&heap[child + 1]->state, &heap[child]->state))
            child++;
        if (!goes_before(&heap[child]->state, &parent->state))
            return;
        heap[i] = heap[child];
        heap[child] = parent;
    }
}

static uint8_t admission_flags(const admitter *self, const jobq__group_state *group)
{
    const jobq__rule *rule = &group->usage.rule;

    return JOBQ_ADMISSION_ADMITTED |
           (rule->ordered == JOBQ__ORDERED_YES ? JOBQ_ADMISSION_ORDERED : 0) |
           (rule->rate || self->queue.usage.rule.rate ? JOBQ_ADMISSION_RATE_LIMITED : 0);
}

static bool queue_has_room(const admitter *self)
{
    return jobq__usage_has_slot(&self->queue.usage) && jobq__usage_has_permit(&self->queue.usage);
}

/* Returns the last turn that this round may grant. Any later one might overtake a runnable group
 * that the round has not read. */
static jobq__group_state last_known_turn(const admitter *self, const jobq_kv_range *next_groups)
{
    const jobq__group_state *last = NULL;

    if (next_groups->count > 0 && (int64_t)next_groups->count < self->queue.runnable_groups)
        last = find_group(self,
                          jobq__runnable_key_group(next_groups->items[next_groups->count - 1].key));
    return last ? *last : (jobq__group_state){.turn = INT64_MAX};
}

static void grant_turns(admitter *self, const jobq_kv_range *next_groups, size_t demand)
{
    const jobq__group_state last = last_known_turn(self, next_groups);
    loaded_group **heap = jobq__txn_alloc(self->txn, self->group_count * sizeof(loaded_group *));
    size_t count = 0;

    if (!heap)
        return;
    for (size_t i = 0; i < self->group_count; i++)
        if (jobq__group_is_runnable(&self->groups[i].state))
            heap[count++] = &self->groups[i];
    for (size_t i = count / 2; i-- > 0;)
        sift_down(heap, count, i);
    for (; demand > 0 && count > 0 && queue_has_room(self); demand--) {
        jobq__group_state *group = &heap[0]->state;

        if (goes_before(&last, group))
            return;
        heap[0]->admitting++;
        group->taken++;
        change_usage(self, group, 0, admission_flags(self, group), 1);
        self->queue.clock = group->turn;
        group->turn += turn_length(group);
        if (!jobq__group_is_runnable(group))
            heap[0] = heap[--count];
        sift_down(heap, count, 0);
    }
}

/* ---- groups whose jobs were removed ---------------------------------------------------------- */

/* Blocked jobs are cancelled and cleared without notice, often in many groups at once. Finding that
 * out by admissions would take a round per group if the queue has one slot. After a failed
 * admission, a round therefore probes a whole page of the next groups. */
static bool should_probe(const jobq__round *round)
{
    for (size_t i = 0; i < round->entry_count; i++)
        if (round->entries[i].kind == JOBQ_JOURNAL_SHORTFALL && round->entries[i].count > 0)
            return true;
    return false;
}

static void probe_groups(admitter *self, const jobq_kv_range *page)
{
    for (size_t i = 0; i < page->count; i++) {
        loaded_group *group = find_loaded(self, jobq__runnable_key_group(page->items[i].key));

        if (group)
            group->is_probed = jobq__group_is_runnable(&group->state);
    }
}

/* ---- the round ------------------------------------------------------------------------------- */

static void save_groups(admitter *self)
{
    for (size_t i = 0; i < self->group_count; i++) {
        jobq__group_state *group = &self->groups[i].state;
        const jobq_admission admission = {.group = group->name,
                                          .count = self->groups[i].admitting,
                                          .mark = group->arrived,
                                          .flags = admission_flags(self, group)};

        if (admission.count > 0 || self->groups[i].is_probed)
            jobq__txn_admit(self->txn, &admission);
        jobq__group_state_save(self->txn, &self->queue, group);
    }
}

void jobq__limits_run(const jobq__round *round, const jobq_kv_range *next_groups)
{
    jobq__txn *txn = round->txn;
    admitter self = {.txn = txn};
    jobq_kv_range probed = {0};

    if (should_probe(round)) {
        probed = jobq__runnable_range(txn, MAX_NEXT_GROUPS);
        jobq__txn_prefetch_range(txn, &probed);
        jobq__txn_fetch(txn);
        next_groups = &probed;
    }
    jobq__queue_state_load(txn, &self.queue);
    expire_pauses(txn, &self.queue.rules);
    if (!self.queue.unreadable)
        load_groups(&self, round, next_groups);
    set_aside_inputs(&self, round);
    if (self.queue.unreadable && txn->flags & JOBQ_QUEUE_HAS_RUNNABLE)
        examine_later(txn, jobq__slice_text(""));
    txn->flags &= (uint8_t)~JOBQ_QUEUE_HAS_RUNNABLE;
    if (txn->error || !self.groups)
        return;
    check_runnable_keys(&self, next_groups);
    forget_missing_keys(&self);
    for (size_t i = 0; i < round->entry_count; i++)
        apply_entry(&self, &round->entries[i]);
    for (size_t i = 0; i < round->arrival_count; i++)
        apply_entry(&self, &round->arrivals[i]);
    for (size_t i = 0; i < self.group_count; i++)
        catch_up_with_clock(&self.groups[i].state, self.queue.clock);
    grant_turns(&self, next_groups,
                round->demand < JOBQ_KV_MAX_ITEMS ? round->demand : JOBQ_KV_MAX_ITEMS);
    probe_groups(&self, &probed);
    save_groups(&self);
    jobq__queue_state_save(txn, &self.queue);
    if (self.queue.runnable_groups > 0 && queue_has_room(&self))
        txn->flags |= JOBQ_QUEUE_HAS_RUNNABLE;
}
