/* SPDX-License-Identifier: MIT
 *
 * Chooses which blocked job of a group to admit (make ready) next, when that depends on the jobs'
 * names, tags, arguments or priorities.
 *
 * A "selector" is a job name, tag or argument that has a limit or pause. The blocked (waiting) jobs
 * of a group are divided into "lanes" by the selectors that they match, so that jobs whose limit is
 * full do not hold up the others. New jobs enter the "base" lane, which has no selectors.
 *
 * fairness.c calls these functions in each round of the coordinator that needs them:
 *
 * 1. jobq__candidates_read peeks at the first jobs of each lane, and merges them into one sorted
 *    list of candidates.
 * 2. jobq__candidates_next returns the first candidate that its limits allow to start.
 * 3. jobq__candidates_finish moves the candidates that are in the wrong lane, and records what each
 *    lane waits for.
 *
 * For example, a group has the jobs Export, Export, Mail, and Export has a concurrency of 1. The
 * first Export and Mail are admitted, and the second Export moves to the lane for Export. In an
 * "ordered" group no job may overtake another, so Mail would wait too.
 *
 * A group is a set of jobs that share limits, and a "round" is one iteration of the coordinator. A
 * lane's "condition" is what its first job needs: room in the limits of its selectors, and a
 * priority that the round admits. Lanes are indexed by condition in "wait lists", so that later
 * rounds read only those that can run (lanes.h).
 */
#include "orchestration/limits/candidates.h"

#include <stdlib.h>

#include "driver/common.h"

/* A round reads at most this many jobs, and one more per lane. Bodies may be large. */
enum { MAX_JOBS = JOBQ_KV_MAX_ITEMS - 1, MAX_JOBS_WITH_BODIES = 200 };

static bool is_ordered(const jobq__candidates *self)
{
    return self->group->usage.rule.ordered == JOBQ__ORDERED_YES;
}

/* Whether the group's next job may be in this lane. A lane whose limits are full is passed over,
 * except in an ordered group, which has to wait for it. */
static bool can_supply_next_job(const jobq__candidates *self, const jobq__lane *lane)
{
    return is_ordered(self) || jobq__selectors_room(self->queue, lane->selectors) > 0;
}

static bool has_unread_jobs(const jobq__lane *lane)
{
    return lane->peeked && lane->peeked->count == lane->peeked->limit;
}

/* ---- positions ------------------------------------------------------------------------------- */

/* Compares jobs in the order in which the store admits them. `goes_first` marks a job that the
 * store has put at the front of its lane, because it had been admitted before. */
static int compare_jobs(const jobq_peeked_job *a, const jobq_peeked_job *b)
{
    if (a->goes_first != b->goes_first)
        return a->goes_first ? -1 : 1;
    if (a->priority != b->priority)
        return a->priority > b->priority ? -1 : 1;
    if (a->available_at_ms != b->available_at_ms)
        return a->available_at_ms < b->available_at_ms ? -1 : 1;
    if (a->sequence != b->sequence)
        return a->sequence < b->sequence ? -1 : 1;
    return jobq__slice_compare(a->id, b->id);
}

static int compare_candidates(const void *a, const void *b)
{
    return compare_jobs(&((const jobq__candidate *)a)->job, &((const jobq__candidate *)b)->job);
}

/* Returns the time by which to sort a job that is blocked again. Its admission has overwritten its
 * original due time. The time of its push is no later, so the job stays ahead of those that it
 * preceded. */
static int64_t time_before_admission(const jobq_peeked_job *job)
{
    return jobq__min(job->enqueued_at_ms, job->available_at_ms);
}

bool jobq__admission_revoke(jobq__txn *txn, const jobq_peeked_job *job)
{
    const bool is_ordered_job = job->admission & JOBQ_ADMISSION_ORDERED;
    const jobq_move move = {.job = job,
                            .lane = job->lane,
                            .available_at_ms = time_before_admission(job),
                            .goes_first = is_ordered_job};

    /* No job of an ordered group may run before a retry, so the retry stays ready. */
    if (is_ordered_job && job->was_attempted)
        return false;
    jobq__txn_move(txn, &move);
    return true;
}

/* ---- reading --------------------------------------------------------------------------------- */

static size_t count_lanes_to_read(const jobq__candidates *self)
{
    size_t count = 0;

    for (const jobq__lane *lane = &self->group->base; lane; lane = lane->next)
        count += can_supply_next_job(self, lane);
    return count;
}

/* Fills one element of `ranges` for each lane to read, points lane->peeked to it, and returns their
 * number. A lane is read one job further than needed, which shows whether it will be empty. */
static size_t add_ranges(const jobq__candidates *self, int64_t max_jobs, jobq_peek_range *ranges)
{
    const int64_t demand = jobq__min(self->demand, jobq__usage_room(&self->group->usage));
    size_t count = 0;

    for (jobq__lane *lane = &self->group->base; lane; lane = lane->next) {
        const int64_t wanted =
            jobq__min(demand, jobq__selectors_room(self->queue, lane->selectors)) + self->lookahead;

        if (!can_supply_next_job(self, lane))
            continue;
        ranges[count].lane = jobq__lane_name(self->queue->txn, self->group->name, lane->selectors);
        ranges[count].limit = 1 + (size_t)jobq__min(is_ordered(self) ? 1 : wanted, max_jobs);
        lane->peeked = &ranges[count++];
    }
    return count;
}

static bool has_more_urgent_job(const jobq__candidates *self, uint8_t priority)
{
    for (const jobq__lane *lane = &self->group->base; lane; lane = lane->next)
        for (size_t i = 0; lane->peeked && i < lane->peeked->count; i++)
            if (lane->peeked->jobs[i].priority > priority)
                return true;
    return false;
}

/* Whether a job with `goes_first` should keep that position, instead of being sorted by priority
 * and time. Only an ordered group needs that. There, a retry always stays first. A job that has not
 * run yet yields to a higher priority. Otherwise it stays too, because its time is unreliable if
 * the clock has stepped back. */
static bool stays_first(const jobq__candidates *self, const jobq_peeked_job *job)
{
    return is_ordered(self) && (job->was_attempted || !has_more_urgent_job(self, job->priority));
}

/* Works out the lane and position that a job from the lane `source` should have. In the result,
 * `stored` and `source` are what the store has, and `job` and `lane` what it should have. */
static jobq__candidate make_candidate(const jobq__candidates *self, jobq__lane *source,
                                      const jobq_peeked_job *job)
{
    jobq__txn *txn = self->queue->txn;
    const jobq_slice selectors =
        jobq__selectors_for_job(txn, self->queue->rules, job->name, job->header, job->body);
    jobq__candidate candidate = {.stored = job, .job = *job, .source = source, .lane = source};

    if (!jobq__selectors_include(source->selectors, selectors)) {
        candidate.lane = jobq__lane_get(txn, &self->group->base, selectors);
        /* A lane that begins to wait takes its group's position in the serving order (its "turn"),
         * before this round's admissions move the group back. */
        if (candidate.lane->turn == 0)
            candidate.lane->turn = self->group->turn;
    }
    if (job->goes_first && !stays_first(self, job)) {
        candidate.job.goes_first = false;
        candidate.job.available_at_ms = time_before_admission(job);
    }
    return candidate;
}

static void collect_candidates(jobq__candidates *self)
{
    size_t total = 0;

    for (const jobq__lane *lane = &self->group->base; lane; lane = lane->next)
        total += lane->peeked ? lane->peeked->count : 0;
    self->items = jobq__txn_alloc(self->queue->txn, total * sizeof(*self->items));
    if (!self->items)
        return;
    for (jobq__lane *lane = &self->group->base; lane; lane = lane->next)
        for (size_t i = 0; lane->peeked && i < lane->peeked->count; i++)
            self->items[self->count++] = make_candidate(self, lane, &lane->peeked->jobs[i]);
    qsort(self->items, self->count, sizeof(*self->items), compare_candidates);
}

void jobq__candidates_read(jobq__txn *txn, jobq__candidates *const *groups, size_t count)
{
    const bool with_bodies = count > 0 && jobq__rules_need_bodies(groups[0]->queue->rules);
    const int64_t max_jobs = with_bodies ? MAX_JOBS_WITH_BODIES : MAX_JOBS;
    jobq_peek_range *ranges;
    size_t lanes = 0, filled = 0;

    for (size_t i = 0; i < count; i++)
        lanes += count_lanes_to_read(groups[i]);
    ranges = jobq__txn_alloc(txn, lanes * sizeof(*ranges));
    if (txn->error || !ranges || lanes == 0)
        return;
    for (size_t i = 0; i < count; i++)
        filled += add_ranges(groups[i], max_jobs / (int64_t)lanes, ranges + filled);
    jobq__txn_peek(txn, ranges, filled, with_bodies);
    for (size_t i = 0; i < count && !txn->error; i++)
        collect_candidates(groups[i]);
}

/* ---- choosing -------------------------------------------------------------------------------- */

/* Whether a job that was not read may have to be admitted before `candidate`. If `candidate` is
 * NULL, any unread job in a usable lane counts. */
static bool unread_job_may_come_first(const jobq__candidates *self,
                                      const jobq__candidate *candidate)
{
    for (const jobq__lane *lane = &self->group->base; lane; lane = lane->next) {
        if (!has_unread_jobs(lane) || !can_supply_next_job(self, lane))
            continue;
        if (!candidate ||
            compare_jobs(&candidate->job, &lane->peeked->jobs[lane->peeked->count - 1]) > 0)
            return true;
    }
    return false;
}

static jobq__condition condition_of(const jobq__candidates *self, const jobq__candidate *candidate)
{
    const uint8_t priority = candidate->job.priority;

    /* Each distinct condition needs a wait list. To keep those few, a priority that does not hold
     * the job back is replaced by JOBQ__TOP_PRIORITY, which every round admits. */
    return (jobq__condition){candidate->lane->selectors,
                             priority < self->min_priority ? priority : JOBQ__TOP_PRIORITY};
}

static bool can_start(const jobq__candidates *self, const jobq__candidate *candidate)
{
    return jobq__condition_holds(self->queue, condition_of(self, candidate), self->min_priority);
}

jobq__candidate *jobq__candidates_next(jobq__candidates *self, bool *is_unknown_out)
{
    jobq__candidate *first = NULL;

    /* Limits only fill up during a round, so a job that was passed over need not be tried again. */
    while (self->next < self->count && (self->items[self->next].is_admitted ||
                                        !can_supply_next_job(self, self->items[self->next].lane)))
        self->next++;
    if (self->next < self->count)
        first = &self->items[self->next];
    *is_unknown_out = unread_job_may_come_first(self, first);
    return first && !*is_unknown_out && can_start(self, first) ? first : NULL;
}

/* ---- recording ------------------------------------------------------------------------------- */

/* Whether the job's lane, position or flags must change in the store. A move sets all three. */
static bool needs_move(const jobq__candidate *candidate)
{
    return candidate->lane != candidate->source ||
           candidate->job.goes_first != candidate->stored->goes_first ||
           candidate->job.admission != candidate->stored->admission;
}

/* Assigns the remaining candidates of an ordered group to its base lane, where the store keeps
 * their order. If the first job is held back, the whole group then waits for that job's
 * condition. */
static void finish_ordered_group(jobq__candidates *self)
{
    jobq__candidate *first = self->items;
    const jobq__condition condition = condition_of(self, first);
    const bool is_held =
        !first->is_admitted && !can_start(self, first) && !unread_job_may_come_first(self, first);

    for (jobq__candidate *item = self->items; item < self->items + self->count; item++)
        if (!item->is_admitted)
            item->lane = &self->group->base;
    if (!is_held)
        return;

    /* The group must also continue if that job is deleted, which the store reports only for a job
     * with the flag WATCHED. The group therefore begins to wait only in a later round, which sees
     * that the flag has been stored. */
    first->job.admission = JOBQ_ADMISSION_WATCHED;
    if (needs_move(first))
        return;
    for (jobq__lane *lane = &self->group->base; lane; lane = lane->next)
        lane->condition = condition;
}

/* Updates whether the lane still has jobs, and what the first of them waits for.
 *
 * A job that is about to move still counts for its old lane, because the store skips the move if
 * the job is locked. A successful move is reported to the next round, which corrects the count. */
static void update_lane(jobq__candidates *self, jobq__lane *lane)
{
    const jobq__candidate *first = NULL;
    int64_t remaining = 0;

    for (const jobq__candidate *item = self->items; item < self->items + self->count; item++)
        if (item->source == lane && (!item->is_admitted || needs_move(item))) {
            if (!first)
                first = item;
            remaining++;
        }
    if (first && !needs_move(first) && !is_ordered(self))
        lane->condition = condition_of(self, first);
    if (lane != &self->group->base)
        lane->has_jobs = remaining > 0 || has_unread_jobs(lane);
    else if (!has_unread_jobs(lane))
        jobq__group_recount(self->group, remaining);
}

static void move_job(const jobq__candidates *self, const jobq__candidate *candidate)
{
    jobq__txn *txn = self->queue->txn;
    const jobq_move move = {.job = candidate->stored,
                            .lane =
                                jobq__lane_name(txn, self->group->name, candidate->lane->selectors),
                            .available_at_ms = candidate->job.available_at_ms,
                            .goes_first = candidate->job.goes_first,
                            .admission = candidate->job.admission};

    jobq__txn_move(txn, &move);
    candidate->lane->has_jobs = true;
}

/* Whether the lane turned out to be empty or held back, without any admission from it. */
static bool was_skipped(const jobq__lane *lane)
{
    const bool has_stricter_condition =
        lane->condition.priority < lane->stored_condition.priority ||
        !jobq__selectors_include(lane->stored_condition.selectors, lane->condition.selectors);

    return lane->admitting == 0 && (!lane->has_jobs || has_stricter_condition);
}

int64_t jobq__candidates_finish(jobq__candidates *self)
{
    int64_t skipped = 0;

    if (is_ordered(self) && self->count > 0)
        finish_ordered_group(self);
    for (jobq__lane *lane = &self->group->base; lane; lane = lane->next) {
        const bool had_jobs = lane->has_jobs;

        if (!lane->peeked)
            continue;
        update_lane(self, lane);
        skipped += had_jobs && was_skipped(lane);
    }
    for (const jobq__candidate *item = self->items; item < self->items + self->count; item++)
        if (needs_move(item)) {
            move_job(self, item);
            skipped += !item->is_admitted;
        }
    return skipped;
}
