/* SPDX-License-Identifier: MIT
 *
 * Shares a queue fairly between groups of jobs, such as customers, by stride scheduling.
 *
 * Each group has a "turn", the virtual time at which it is served next. The group with the earliest
 * turn has one blocked job admitted (made ready). Its turn then advances by its stride, which is
 * inversely proportional to its weight. Groups with the weights 2 and 1 thus get two jobs and one
 * job out of every three.
 *
 * admission.c calls jobq__admit_fairly, at the end of this file, once per "round" (one transaction
 * of the queue's background work). It puts the groups into a min-heap by turn, and serves the root
 * until the worker has enough jobs or the limits are full. There are two ways to serve:
 *
 * - By count, the usual way. The store is only told how many jobs of each group to admit.
 * - By peeking. The first jobs of each group, its "candidates", are read and chosen one by one.
 *   This is needed for priorities, and for limits that apply only to some of a group's jobs.
 */
#include "orchestration/limits/fairness.h"

#include <stdlib.h>

#include "orchestration/limits/candidates.h"

/* The virtual time between two turns of a group of weight 1. It is divisible by all weights from 1
 * to 16, and small enough for the clock to last for more than 10^12 admissions. */
enum { BASE_STRIDE = 720720 };

/* A group that may be able to run a job. */
typedef struct {
    jobq__group_state *state;
    jobq__place place; /* its position in the serving order: a turn, and its name for ties */
    bool has_admitted; /* this round has admitted one of its jobs */
    jobq__candidates *candidates; /* NULL unless the round has peeked at its jobs */
} eligible_group;

typedef struct {
    jobq__round *round;
    jobq__queue_state *queue;
    eligible_group *eligible, **heap; /* the root of the heap has the earliest place */
    size_t count, heap_count;
    eligible_group *default_group; /* stands for the jobs pushed without a group; may be NULL */
    int64_t demand;                /* how many more jobs to admit */
} stride_scheduler;

/* ---- turns ----------------------------------------------------------------------------------- */

static int64_t stride(const jobq__group_state *group)
{
    return BASE_STRIDE / group->usage.rule.weight;
}

/* Keeps a group from saving up turns while it cannot run. `clock` is the latest turn that the queue
 * has served. A group that stopped at turn 10 while the others went on to 500 would have the queue
 * to itself, so it resumes at 500.
 *
 * A new group starts one stride later, because a stream of short-lived groups could otherwise stop
 * the clock and starve the others. */
void jobq__turn_catch_up(jobq__group_state *group, int64_t clock)
{
    const bool is_new = !group->was_active; /* the store had no state for it */
    /* runnable_turn is its position in the stored index of runnable groups, or 0 if it has none. */
    const bool was_runnable = group->runnable_turn != 0;

    if (is_new)
        group->turn = clock + stride(group);
    else if (!was_runnable && group->turn < clock)
        group->turn = clock;
}

/* Gives a turn back to a group whose admitted job was blocked again before it could run. */
void jobq__turn_refund(jobq__group_state *group)
{
    if (group->turn > stride(group))
        group->turn -= stride(group);
}

/* This must match the order of the stored indexes from which the groups were loaded. */
static bool is_before(jobq__place a, jobq__place b)
{
    return a.turn != b.turn ? a.turn < b.turn : jobq__slice_compare(a.group, b.group) < 0;
}

/* ---- lanes that wait for a limit ------------------------------------------------------------- */

/* A limit can be restricted to the jobs with a certain name, tag or argument, its "selector".
 * With a limit on the name "export", a customer's exports wait in a list of their own, a "lane"
 * (lanes.h), so that they do not hold up the customer's other jobs. Those stay in the lane `base`,
 * which is the head of the group's list of lanes.
 *
 * jobq__selectors_room returns how many more jobs the limits of a lane allow. */

/* Whether the lane was waiting and can now run. A waiting lane remembers the turn at which its wait
 * began (lane->turn, otherwise 0), and the limits or priority that held it back
 * (stored_condition). */
static bool has_finished_waiting(const stride_scheduler *self, const jobq__lane *lane)
{
    return lane->turn > 0 && jobq__condition_holds(&self->queue->lanes, lane->stored_condition,
                                                   self->round->min_priority);
}

/* Returns the group's place in the serving order. Suppose that a customer's exports began to wait
 * for their limit at turn 10, and its other jobs have since advanced its turn to 50. When the limit
 * has room again, the group competes with turn 10. Otherwise its exports could starve. */
static jobq__place find_place(const stride_scheduler *self, const jobq__group_state *group)
{
    jobq__place place = {group->turn, group->name};

    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (has_finished_waiting(self, lane))
            place.turn = jobq__min(place.turn, lane->turn);
    return place;
}

/* Whether serving `place` could overtake a lane that this round has not loaded. The lanes that wait
 * for the same limits are stored in a "wait list", sorted by place, of which the round has read one
 * page. An unread lane may come first if that page ends before `place` and the limits have room. */
static bool may_overtake_wait_list(const stride_scheduler *self, jobq__place place)
{
    for (const jobq__wait_list *list = self->queue->lanes.lists; list; list = list->next) {
        jobq__place last;

        if (!list->page.more || list->page.count == 0)
            continue;
        last.group = jobq__lane_group(jobq__wait_list_lane(list, list->page.count - 1, &last.turn));
        if (is_before(last, place) &&
            jobq__selectors_room(&self->queue->lanes, list->condition.selectors) > 0)
            return true;
    }
    return false;
}

/* Charges a group for one admission: advances the clock and the group's turn, and clears the
 * earlier turns that its lanes had kept (see find_place). */
static void advance_turn(const stride_scheduler *self, const eligible_group *group)
{
    jobq__group_state *state = group->state;

    self->queue->last_served_turn = jobq__max(self->queue->last_served_turn, group->place.turn);
    state->turn = jobq__max(state->turn, self->queue->last_served_turn) + stride(state);
    for (jobq__lane *lane = &state->base; lane; lane = lane->next)
        if (has_finished_waiting(self, lane))
            lane->turn = 0;
}

/* ---- the heap -------------------------------------------------------------------------------- */

static bool may_run_job(const stride_scheduler *self, const jobq__group_state *group)
{
    if (!jobq__group_has_room(group))
        return false;
    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->has_jobs && jobq__selectors_room(&self->queue->lanes, lane->selectors) > 0)
            return true;
    return false;
}

static int compare_places(const void *left, const void *right)
{
    const eligible_group *a = left, *b = right;

    return is_before(b->place, a->place) - is_before(a->place, b->place);
}

/* Collects the groups that may run a job, and sorts them by place. A sorted array is a valid
 * heap. */
static void build_heap(stride_scheduler *self, jobq__group_state *groups, size_t group_count)
{
    self->eligible = jobq__txn_alloc(self->round->txn, group_count * sizeof(eligible_group));
    self->heap = jobq__txn_alloc(self->round->txn, group_count * sizeof(eligible_group *));
    if (!self->eligible || !self->heap)
        return;

    for (jobq__group_state *group = groups; group < groups + group_count; group++)
        if (may_run_job(self, group))
            self->eligible[self->count++] =
                (eligible_group){.state = group, .place = find_place(self, group)};
    qsort(self->eligible, self->count, sizeof(eligible_group), compare_places);
    for (eligible_group *group = self->eligible; group < self->eligible + self->count; group++) {
        self->heap[self->heap_count++] = group;
        if (!jobq__group_is_user_defined(group->state->name))
            self->default_group = group;
    }
}

/* Moves the root down until the heap is in order again. */
static void sift_down(stride_scheduler *self)
{
    eligible_group **heap = self->heap;

    for (size_t i = 0, child = 1; child < self->heap_count; i = child, child = 2 * i + 1) {
        eligible_group *parent = heap[i];

        if (child + 1 < self->heap_count && is_before(heap[child + 1]->place, heap[child]->place))
            child++;
        if (!is_before(heap[child]->place, parent->place))
            return;
        heap[i] = heap[child];
        heap[child] = parent;
    }
}

static void remove_root(stride_scheduler *self)
{
    self->heap[0] = self->heap[--self->heap_count];
    sift_down(self);
}

/* Returns the group whose turn is next, or NULL. Admissions only make places later, so it is enough
 * to update a group's place when it reaches the root. */
static eligible_group *find_next_group(stride_scheduler *self)
{
    while (self->heap_count > 0) {
        eligible_group *root = self->heap[0];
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

/* Whether the jobs themselves must be read, because counting them is not enough. A lookahead above
 * 0 means that the last round met jobs that could not start (see finish_candidates). */
static bool must_peek(const stride_scheduler *self)
{
    /* Jobs below min_priority must stay blocked, because more urgent jobs are already ready. Also,
     * an urgent job of the default group may overtake other groups (admit_more_urgent_job). */
    const bool priorities_matter =
        self->round->min_priority > 0 || (self->default_group && self->count > 1);

    if (priorities_matter || self->queue->lookahead > 0 ||
        jobq__rules_have_selectors(&self->queue->rules))
        return true;
    for (size_t i = 0; i < self->count; i++)
        if (self->eligible[i].state->base.next) /* the group has several lanes */
            return true;
    return false;
}

/* Peeks at the jobs of the first groups, in proportion to their weights. The default group is
 * always included, because its urgent jobs need no turn. The "lookahead" is how many extra jobs and
 * groups to read, because the last round found that the first ones could not start. */
static void read_candidates(stride_scheduler *self)
{
    jobq__txn *txn = self->round->txn;
    const int64_t lookahead = self->queue->lookahead;
    const int64_t peeked_groups = jobq__min((int64_t)self->count, self->demand + lookahead);
    jobq__candidates **all = jobq__txn_alloc(txn, self->count * sizeof(jobq__candidates *));
    int64_t total_weight = 0;
    size_t count = 0;

    for (int64_t i = 0; i < peeked_groups; i++)
        total_weight += self->eligible[i].state->usage.rule.weight;
    if (!all || total_weight == 0)
        return;
    for (eligible_group *group = self->eligible; group < self->eligible + self->count; group++) {
        const int64_t share = self->demand * group->state->usage.rule.weight / total_weight;
        const bool should_peek =
            group < self->eligible + peeked_groups || group == self->default_group;

        if (!should_peek)
            continue;
        group->candidates = jobq__txn_alloc(txn, sizeof(jobq__candidates));
        all[count++] = group->candidates;
        if (!group->candidates)
            return;
        *group->candidates = (jobq__candidates){
            .queue = &self->queue->lanes,
            .group = group->state,
            .min_priority = self->round->min_priority,
            .demand = group == self->default_group ? self->demand : jobq__max(share, 1),
            .lookahead = lookahead / peeked_groups};
    }
    jobq__candidates_read(txn, all, count);
}

/* Stores what peeking has found, and sets the next round's lookahead to twice the number of jobs
 * and lanes that this round had to skip. If 100 exports that cannot start are ahead of a job that
 * can, that job is thus reached in a few rounds instead of 100. */
static void finish_candidates(stride_scheduler *self)
{
    int64_t skipped = 0;

    for (size_t i = 0; i < self->count; i++)
        if (self->eligible[i].candidates)
            skipped += jobq__candidates_finish(self->eligible[i].candidates);
    self->queue->lookahead = jobq__min(2 * skipped, JOBQ__MAX_LOOKAHEAD);
    self->round->has_skipped_jobs = skipped > 0;
}

/* ---- admitting ------------------------------------------------------------------------------- */

/* Returns the flags that are stored with an admitted job, and say which kinds of limit count it. */
static uint8_t admission_flags(const stride_scheduler *self, const jobq__group_state *group,
                               const jobq__lane *lane)
{
    const jobq__rule *rule = &group->usage.rule;
    const bool has_rate = rule->rate || self->queue->usage.rule.rate ||
                          jobq__selectors_have_rate(&self->queue->lanes, lane->selectors);

    return JOBQ_ADMISSION_ADMITTED |
           (rule->ordered == JOBQ__ORDERED_YES ? JOBQ_ADMISSION_ORDERED : 0) |
           (has_rate ? JOBQ_ADMISSION_RATE_LIMITED : 0);
}

/* Counts one admission towards the limits of the group, the queue and the selectors. The job takes
 * its share of all of them at once, so that it never occupies one while it waits for another.
 * add_admissions_to_commit later tells the store. */
static void admit_from_lane(stride_scheduler *self, eligible_group *group, jobq__lane *lane)
{
    const uint8_t flags = admission_flags(self, group->state, lane);

    jobq__usage_change(&group->state->usage, /* old_flags */ 0, flags, /* count */ 1);
    jobq__queue_change_usage(self->queue, lane->selectors, /* old_flags */ 0, flags, /* count */ 1);
    lane->admitting++;
    group->has_admitted = true;
    self->demand--;
}

static void admit_candidate(stride_scheduler *self, eligible_group *group,
                            jobq__candidate *candidate)
{
    candidate->is_admitted = true;
    admit_from_lane(self, group, candidate->lane);
    /* The worker uses admitted_priority to give back the less urgent jobs that it has
     * prefetched. */
    if (group == self->default_group && candidate->job.priority > self->round->admitted_priority)
        self->round->admitted_priority = candidate->job.priority;
}

/* Admits the next job without a group, out of turn, if it has a higher priority than `priority`.
 * Priorities among such jobs then work as they do in a queue without limits. Returns whether it
 * did. */
static bool admit_more_urgent_job(stride_scheduler *self, uint8_t priority)
{
    eligible_group *group = self->default_group;
    bool may_be_unread;
    jobq__candidate *urgent =
        group ? jobq__candidates_next(group->candidates, &may_be_unread) : NULL;

    if (!urgent || urgent->job.priority <= priority)
        return false;
    admit_candidate(self, group, urgent);
    return true;
}

/* Serves the group at the root of the heap: admits its next job or a more urgent one without a
 * group, or removes the group from the heap if it has no job to offer. Returns false if the round
 * must stop, because it has not read the job whose turn is next. */
static bool serve_by_peeking(stride_scheduler *self, eligible_group *group)
{
    jobq__candidate *next;
    bool may_be_unread;

    if (!group->candidates)
        return false;
    next = jobq__candidates_next(group->candidates, &may_be_unread);
    if (!next) {
        /* The group has no candidate left, but may have unread jobs. If it has had jobs admitted,
         * too few were read: stop, so that it is still first in the next round. If limits held back
         * all its candidates, thousands more may follow, so go on with the other groups. */
        const bool needs_more_candidates = may_be_unread && group->has_admitted;

        remove_root(self);
        return !needs_more_candidates;
    }

    if (!admit_more_urgent_job(self, next->job.priority)) {
        advance_turn(self, group);
        admit_candidate(self, group, next);
    }
    return true;
}

/* Admits the group's first job without having read it. The group has only its base lane. */
static void serve_by_count(stride_scheduler *self, eligible_group *group)
{
    advance_turn(self, group);
    /* `arrived` and `taken` are the totals of the jobs that have entered and left that lane. */
    jobq__group_set_counts(group->state, group->state->arrived, group->state->taken + 1);
    admit_from_lane(self, group, &group->state->base);
}

/* Asks the store to make the chosen number of jobs ready in each of the group's lanes. */
static void add_admissions_to_commit(const stride_scheduler *self, const jobq__group_state *group)
{
    jobq__txn *txn = self->round->txn;

    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->admitting > 0) {
            const jobq_admission admission = {
                .group = jobq__lane_name(txn, group->name, lane->selectors),
                .count = lane->admitting,
                /* If jobs were deleted and the store finds too few, it reports this total back, so
                 * that a later round can correct the group's counts. */
                .mark = group->arrived,
                .flags = admission_flags(self, group, lane)};

            jobq__txn_admit(txn, &admission);
        }
}

/* Admits up to round->demand jobs. A queue can have more groups than a round loads, so `groups` is
 * complete only up to the place `last_loaded` in the serving order. */
void jobq__admit_fairly(jobq__round *round, jobq__queue_state *queue, jobq__group_state *groups,
                        size_t group_count, jobq__place last_loaded)
{
    stride_scheduler self = {
        .round = round, .queue = queue, .demand = jobq__queue_admissible(queue, round->demand)};
    bool peeks;

    if (self.demand == 0)
        return;
    build_heap(&self, groups, group_count);
    peeks = must_peek(&self);
    if (peeks)
        read_candidates(&self);
    if (round->txn->error)
        return;

    while (self.demand > 0) {
        eligible_group *next = find_next_group(&self);

        /* A group that this round has not loaded may come first. The next round loads it. */
        if (!next || is_before(last_loaded, next->place) ||
            may_overtake_wait_list(&self, next->place))
            break;
        if (!peeks)
            serve_by_count(&self, next);
        else if (!serve_by_peeking(&self, next))
            break;
    }
    finish_candidates(&self);
    for (size_t i = 0; i < self.count; i++)
        add_admissions_to_commit(&self, self.eligible[i].state);
}
