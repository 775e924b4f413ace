/* SPDX-License-Identifier: MIT
 *
 * Lets groups take turns (see turns.h). Usually a turn just admits one more job of a group, and the
 * store knows which. If the jobs themselves matter, the round peeks at them first (candidates.h).
 */
#include "orchestration/limits/turns.h"

#include <stdlib.h>

#include "orchestration/limits/candidates.h"

/* The virtual time between two turns of a group of weight 1. Small weights divide it exactly, and
 * the clock lasts for more than 10^12 admissions. */
enum { TURN_LENGTH = 720720 };

/* A group that may be able to run a job. */
typedef struct {
    jobq__group_state *state;
    jobq__place place;
    bool has_admitted;
    jobq__candidates *candidates; /* NULL unless the round has peeked at its jobs */
} contender;

typedef struct {
    jobq__round *round;
    jobq__queue_state *queue;
    contender *contenders, **heap; /* the root of the heap has the earliest place */
    size_t count, heap_count;
    contender *default_group; /* the jobs without a group, or NULL */
    bool peeks;
    int64_t demand; /* what is left of it */
} granter;

/* ---- places ---------------------------------------------------------------------------------- */

static int64_t turn_length(const jobq__group_state *group)
{
    return TURN_LENGTH / group->usage.rule.weight;
}

/* A new group joins at the back, because a stream of short-lived groups could otherwise stop the
 * clock and starve the others. */
void jobq__turn_catch_up(jobq__group_state *group, int64_t clock)
{
    if (!group->was_active)
        group->turn = clock + turn_length(group);
    else if (!group->runnable_turn && group->turn < clock)
        group->turn = clock;
}

void jobq__turn_refund(jobq__group_state *group)
{
    if (group->turn > turn_length(group))
        group->turn -= turn_length(group);
}

/* This is the order of the keys of runnable groups, and of those in a wait list. */
static bool is_before(jobq__place a, jobq__place b)
{
    return a.turn != b.turn ? a.turn < b.turn : jobq__slice_compare(a.group, b.group) < 0;
}

static bool has_finished_waiting(const granter *self, const jobq__lane *lane)
{
    return lane->turn > 0 && jobq__condition_holds(&self->queue->lanes, lane->stored_condition,
                                                   self->round->min_priority);
}

/* A lane that has waited in a list lends its earlier turn to its group. */
static jobq__place find_place(const granter *self, const jobq__group_state *group)
{
    jobq__place place = {group->turn, group->name};

    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (has_finished_waiting(self, lane))
            place.turn = jobq__min(place.turn, lane->turn);
    return place;
}

/* Whether a lane that the round has not read from its wait list may have an earlier place. */
static bool may_overtake_wait_list(const granter *self, jobq__place place)
{
    for (const jobq__wait_list *list = self->queue->lanes.lists; list; list = list->next) {
        jobq__place last;

        if (!list->page.more || list->page.count == 0)
            continue;
        last.group = jobq__lane_group(jobq__wait_list_lane(list, list->page.count - 1, &last.turn));
        if (is_before(last, place) &&
            jobq__suffix_room(&self->queue->lanes, list->condition.suffix) > 0)
            return true;
    }
    return false;
}

static void use_turn(const granter *self, const contender *group)
{
    jobq__group_state *state = group->state;

    self->queue->clock = jobq__max(self->queue->clock, group->place.turn);
    state->turn = jobq__max(state->turn, self->queue->clock) + turn_length(state);
    for (jobq__lane *lane = &state->base; lane; lane = lane->next)
        if (has_finished_waiting(self, lane))
            lane->turn = 0;
}

/* ---- the heap -------------------------------------------------------------------------------- */

static bool may_run_job(const granter *self, const jobq__group_state *group)
{
    if (!jobq__group_has_room(group))
        return false;
    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->has_jobs && jobq__suffix_room(&self->queue->lanes, lane->suffix) > 0)
            return true;
    return false;
}

static int compare_contenders(const void *left, const void *right)
{
    const contender *a = left, *b = right;

    return is_before(b->place, a->place) - is_before(a->place, b->place);
}

/* A sorted array is a heap. */
static void build_heap(granter *self, jobq__group_state *groups, size_t group_count)
{
    self->contenders = jobq__txn_alloc(self->round->txn, group_count * sizeof(contender));
    self->heap = jobq__txn_alloc(self->round->txn, group_count * sizeof(contender *));
    if (!self->contenders || !self->heap)
        return;
    for (jobq__group_state *group = groups; group < groups + group_count; group++)
        if (may_run_job(self, group))
            self->contenders[self->count++] =
                (contender){.state = group, .place = find_place(self, group)};
    qsort(self->contenders, self->count, sizeof(contender), compare_contenders);
    for (contender *group = self->contenders; group < self->contenders + self->count; group++) {
        self->heap[self->heap_count++] = group;
        if (!jobq__group_is_visible(group->state->name))
            self->default_group = group;
    }
}

/* Moves the root down to its place. */
static void sift_down(granter *self)
{
    contender **heap = self->heap;

    for (size_t i = 0, child = 1; child < self->heap_count; i = child, child = 2 * i + 1) {
        contender *parent = heap[i];

        if (child + 1 < self->heap_count && is_before(heap[child + 1]->place, heap[child]->place))
            child++;
        if (!is_before(heap[child]->place, parent->place))
            return;
        heap[i] = heap[child];
        heap[child] = parent;
    }
}

static void remove_root(granter *self)
{
    self->heap[0] = self->heap[--self->heap_count];
    sift_down(self);
}

/* Returns the group whose turn is next, or NULL. Admissions only make places later, so it is enough
 * to update a group's place when it reaches the root. */
static contender *find_next_group(granter *self)
{
    while (self->heap_count > 0) {
        contender *root = self->heap[0];
        const jobq__place place = find_place(self, root->state);

        if (!may_run_job(self, root->state)) {
            remove_root(self);
        } else if (place.turn != root->place.turn) {
            root->place = place;
            sift_down(self);
        } else {
            return root;
        }
    }
    return NULL;
}

/* ---- peeking --------------------------------------------------------------------------------- */

static bool must_peek(const granter *self)
{
    if (self->round->min_priority > 0 || self->queue->lookahead > 0 ||
        jobq__rules_have_selectors(&self->queue->rules) || (self->default_group && self->count > 1))
        return true;
    for (size_t i = 0; i < self->count; i++)
        if (self->contenders[i].state->base.next)
            return true;
    return false;
}

/* Peeks at the jobs of the first groups, in proportion to their weights. The default group is
 * always included, because its urgent jobs need no turn. */
static void read_candidates(granter *self)
{
    jobq__txn *txn = self->round->txn;
    const int64_t lookahead = self->queue->lookahead;
    const int64_t first = jobq__min((int64_t)self->count, self->demand + lookahead);
    jobq__candidates **all = jobq__txn_alloc(txn, self->count * sizeof(jobq__candidates *));
    int64_t total_weight = 0;
    size_t count = 0;

    for (int64_t i = 0; i < first; i++)
        total_weight += self->contenders[i].state->usage.rule.weight;
    if (!all || total_weight == 0)
        return;
    for (contender *group = self->contenders; group < self->contenders + self->count; group++) {
        const int64_t share = self->demand * group->state->usage.rule.weight / total_weight;

        if (group >= self->contenders + first && group != self->default_group)
            continue;
        all[count++] = group->candidates = jobq__txn_alloc(txn, sizeof(jobq__candidates));
        if (!group->candidates)
            return;
        *group->candidates = (jobq__candidates){
            .queue = &self->queue->lanes,
            .group = group->state,
            .min_priority = self->round->min_priority,
            .demand = group == self->default_group ? self->demand : jobq__max(share, 1),
            .lookahead = lookahead / first};
    }
    jobq__candidates_read(txn, all, count);
}

/* Each job and lane is skipped only once. Reading twice as many in the next round thus gets past
 * any number of them quickly, and at most doubles the work. */
static void finish_candidates(granter *self)
{
    int64_t skipped = 0;

    for (size_t i = 0; i < self->count; i++)
        if (self->contenders[i].candidates)
            skipped += jobq__candidates_finish(self->contenders[i].candidates);
    self->queue->lookahead = jobq__min(2 * skipped, JOBQ__MAX_LOOKAHEAD);
    self->round->has_skipped_jobs = skipped > 0;
}

/* ---- admitting ------------------------------------------------------------------------------- */

static uint8_t admission_flags(const granter *self, const jobq__group_state *group,
                               const jobq__lane *lane)
{
    const jobq__rule *rule = &group->usage.rule;
    const bool has_rate = rule->rate || self->queue->usage.rule.rate ||
                          jobq__suffix_has_rate(&self->queue->lanes, lane->suffix);

    return JOBQ_ADMISSION_ADMITTED |
           (rule->ordered == JOBQ__ORDERED_YES ? JOBQ_ADMISSION_ORDERED : 0) |
           (has_rate ? JOBQ_ADMISSION_RATE_LIMITED : 0);
}

/* The job takes its slots and permits of all limits at once, so that it never occupies one while it
 * waits for another. */
static void admit_from_lane(granter *self, contender *group, jobq__lane *lane)
{
    const uint8_t flags = admission_flags(self, group->state, lane);

    jobq__usage_change(&group->state->usage, 0, flags, 1);
    jobq__queue_change_usage(self->queue, lane->suffix, 0, flags, 1);
    lane->admitting++;
    group->has_admitted = true;
    self->demand--;
}

static void admit_candidate(granter *self, contender *group, jobq__candidate *candidate)
{
    candidate->is_admitted = true;
    admit_from_lane(self, group, candidate->lane);
    if (group == self->default_group && candidate->job.priority > self->round->admitted_priority)
        self->round->admitted_priority = candidate->job.priority;
}

/* Without a limit, a job that has no group would be ready, and would start before any less urgent
 * job. It therefore does not wait for the turn of one. */
static bool admit_more_urgent_job(granter *self, uint8_t priority)
{
    contender *group = self->default_group;
    bool is_unknown;
    jobq__candidate *urgent = group ? jobq__candidates_next(group->candidates, &is_unknown) : NULL;

    if (!urgent || urgent->job.priority <= priority)
        return false;
    admit_candidate(self, group, urgent);
    return true;
}

/* Returns false if the round must end, because it has not read the job whose turn is next. A group
 * that has shown only held jobs does not end it, since very many of those may follow. */
static bool grant_to_candidate(granter *self, contender *group)
{
    jobq__candidate *next;
    bool is_unknown;

    if (!group->candidates)
        return false;
    next = jobq__candidates_next(group->candidates, &is_unknown);
    if (!next) {
        remove_root(self);
        return !(is_unknown && group->has_admitted);
    }
    if (!admit_more_urgent_job(self, next->job.priority)) {
        use_turn(self, group);
        admit_candidate(self, group, next);
    }
    return true;
}

static void grant_by_count(granter *self, contender *group)
{
    use_turn(self, group);
    jobq__group_set_counts(group->state, group->state->arrived, group->state->taken + 1);
    admit_from_lane(self, group, &group->state->base);
}

static void add_admissions(const granter *self, const jobq__group_state *group)
{
    jobq__txn *txn = self->round->txn;

    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->admitting > 0) {
            const jobq_admission admission = {.group =
                                                  jobq__lane_name(txn, group->name, lane->suffix),
                                              .count = lane->admitting,
                                              .mark = group->arrived,
                                              .flags = admission_flags(self, group, lane)};

            jobq__txn_admit(txn, &admission);
        }
}

void jobq__turns_grant(jobq__round *round, jobq__queue_state *queue, jobq__group_state *groups,
                       size_t group_count, jobq__place last)
{
    granter self = {
        .round = round, .queue = queue, .demand = jobq__queue_admissible(queue, round->demand)};
    contender *next;

    if (self.demand == 0)
        return;
    build_heap(&self, groups, group_count);
    self.peeks = must_peek(&self);
    if (self.peeks)
        read_candidates(&self);
    if (round->txn->error)
        return;
    while (self.demand > 0 && (next = find_next_group(&self)) != NULL &&
           !is_before(last, next->place) && !may_overtake_wait_list(&self, next->place)) {
        if (!self.peeks)
            grant_by_count(&self, next);
        else if (!grant_to_candidate(&self, next))
            break;
    }
    finish_candidates(&self);
    for (size_t i = 0; i < self.count; i++)
        add_admissions(&self, self.contenders[i].state);
}
