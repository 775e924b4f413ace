/* SPDX-License-Identifier: MIT
 *
 * A seeded simulation of the coordinator (doc/internals/coordination.md) on the memory store with a
 * frozen clock. Simulated workers fetch, start and settle jobs and run rounds in a random order,
 * while jobs are pushed, cancelled and cleared and limits change. Each worker is a coordinator. At
 * any store call of a round it may crash, lose the request or the reply, or freeze while the others
 * continue. Workers lose their leases, and with even seeds the wall clock steps in both directions.
 * Flows have jobs in a second queue too. With three seeds out of four, jobs also have priorities,
 * and tags that are paused and limited.
 *
 * A ledger that shares no code with the coordinator checks every start against the limits (rules U2
 * to U8). It also counts the jobs that a schedule and flows push
 * (rules T1, T9, V1, V4). At the end every job must have finished, and the store must have no state
 * left. JOBQUEUE_TEST_SEEDS=N runs N consecutive seeds instead of the default number.
 */
#include <stdlib.h>

#include "core/queue.h"
#include "driver/sqlite/sqlite.h"
#include "driver/store/store.h"
#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/round.h"
#include "orchestration/coordinator/txn/round_data.h"
#include "unit/core/limit_options.h"
#include "unit/core/store.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

enum { FAST_SEEDS = 8, ALL_SEEDS = 40, STEPS = 2500, MAX_JOBS = 4000, MAX_STARTS = 20000 };
enum { WORKERS = 4, MAX_HELD = 4, LEASE_MS = 2000, MAX_FROZEN = 3, MAX_CLOCK_STEP_MS = 5000 };
enum { TICK_MS = 1000, MAX_FLOWS = 100, MEMBERS = 3, KEEP_FLOW_S = 2 };

/* Rules 0 to GROUPS - 1 are for single groups. NO_GROUP is also the index of the queue's rule. */
enum { ORDERED_GROUP = 4, GROUPS = 5, NO_GROUP = GROUPS, PREFIX_RULE, TAG_A, TAG_B, RULES };
static const char *const rule_names[RULES] = {"g0", "g1", "g2", "g3", "ordered",
                                              NULL, "g*", "a",  "b"};
/* A set of tags is an index of this array. */
static const char *const tag_lists[] = {NULL, "a", "b", "b,a"};
static const jobq_slice queue_name = {"q", 1};
/* In place of a group, REMOTE selects the second queue, which has no limits. */
enum { REMOTE = RULES };
static const jobq_slice remote_queue = {"r", 1};

typedef struct {
    int concurrency, rate, per_ms;
} limit_values;

/* The jobs of a flow are named "flow.F.J", where J is the index in `pushes`. */
typedef struct {
    bool is_chain;
    int pushes[MEMBERS + JOBQ_FLOW_CALLBACKS]; /* of each member, then of each callback */
    int done;                                  /* members */
} flow_entry;

typedef struct {
    char id[JOBQ_ID_SIZE];
    flow_entry *member_of;
    int group, tags;
    bool is_finished;
    int running_on; /* the number of the worker plus 1, or 0; only counts under a valid lease */
    bool was_admitted;
    int64_t admitted_ms;
} job_entry;

typedef struct {
    const job_entry *job;
    int64_t admitted_ms, started_ms; /* admitted_ms is 0 for a job that needed no admission */
} start_entry;

typedef struct {
    job_entry *job;
    jobq_lease_token token;
    uint8_t admission;
    int64_t admitted_ms;
    bool must_block, is_started;
    char new_lane[JOBQ_LANE_MAX + 1]; /* for must_block; "" = unchanged */
} held_job;

typedef struct {
    char id[16];
    held_job held[MAX_HELD];
    size_t held_count;
    int64_t stalled_until_ms; /* the worker does nothing and renews no lease until then */
    bool is_in_round, has_crashed;
} worker;

static struct {
    uint64_t seed, random;
    jobq_queue *queue;
    const jobq_driver *memory;
    worker workers[WORKERS];
    worker *coordinator; /* the worker whose round is running, or NULL for a call without faults */
    int frozen_rounds;   /* those that are waiting while other steps run */
    int started_workers;
    bool has_failures;       /* jobs may fail, and workers may stall or crash */
    int64_t stepped_back_ms; /* the sum of the wall clock's backward steps */
    int steps_back;
    /* The ledger: */
    limit_values rules[RULES];
    int64_t changed_ms[RULES]; /* when the limits of each scope last changed */
    int paused_tags;
    job_entry jobs[MAX_JOBS];
    int64_t admitted_ms[MAX_JOBS + 1]; /* by the store's number of the job */
    start_entry starts[MAX_STARTS];
    flow_entry flows[MAX_FLOWS];
    int job_count, start_count, flow_count, tick_count;
    int64_t first_tick_ms, admitted_count;
} sim;

/* Totals over all seeds, which show that the simulation reaches the cases that it is meant for. */
static struct {
    int lost_claims, lost_leases, at_concurrency, at_rate, then_callbacks, catch_callbacks;
    int crashes, lost_replies, several_frozen, steps_back, steps_forward, remote_starts;
    int at_tag_limit, revocations, held_ordered_groups;
} reached;

#define check(condition)                                                                  \
    do {                                                                                  \
        if (!(condition))                                                                 \
            fail_msg("seed %llu: " #condition " is false", (unsigned long long)sim.seed); \
    } while (0)

static void step(void);

/* xorshift64 */
static int random_below(int n)
{
    sim.random ^= sim.random << 13;
    sim.random ^= sim.random >> 7;
    sim.random ^= sim.random << 17;
    return (int)((sim.random >> 16) % (uint64_t)n);
}

/* The ledger's clock never goes back. It does follow forward steps of the wall clock, because the
 * store cannot distinguish those from time that has passed. */
static int64_t now(void)
{
    return jobq__clock_wall_ms() + sim.stepped_back_ms;
}

static bool uses_tags(void)
{
    return sim.seed % 8 >= 2;
}

static jobq_slice queue_of(int group)
{
    return group == REMOTE ? remote_queue : queue_name;
}

/* ---- the ledger ------------------------------------------------------------------------------ */

static limit_values limits_of(int group)
{
    const limit_values *prefix = &sim.rules[PREFIX_RULE];
    limit_values limits = sim.rules[group];

    if (group == ORDERED_GROUP)
        limits.concurrency = 1;
    if (group < ORDERED_GROUP && !limits.concurrency)
        limits.concurrency = prefix->concurrency;
    if (group < ORDERED_GROUP && !limits.rate) {
        limits.rate = prefix->rate;
        limits.per_ms = prefix->per_ms;
    }
    return limits;
}

/* `scope` is a group, a tag, or NO_GROUP for the whole queue. */
static bool is_in_scope(const job_entry *job, int scope)
{
    if (scope >= TAG_A)
        return job->tags & 1 << (scope - TAG_A);
    return scope == NO_GROUP ? job->group != REMOTE : job->group == scope;
}

/* A job that was admitted before a limit changed may still start, so it is not checked. */
static void check_limits(int scope, const start_entry *start)
{
    const limit_values limits = limits_of(scope);
    int running = 0, started = 0;

    if (start->admitted_ms <= sim.changed_ms[scope])
        return;
    for (const job_entry *job = sim.jobs; job < sim.jobs + sim.job_count; job++)
        running += job->running_on && job->was_admitted && is_in_scope(job, scope) &&
                   (scope < TAG_A || job->admitted_ms > sim.changed_ms[scope]);
    for (int i = sim.start_count - 1;
         i >= 0 && sim.starts[i].started_ms >= start->started_ms - limits.per_ms; i--)
        started += is_in_scope(sim.starts[i].job, scope) &&
                   sim.starts[i].admitted_ms > sim.changed_ms[scope];
    check(!limits.concurrency || running <= limits.concurrency);
    check(!limits.rate || started <= limits.rate);
    reached.at_concurrency += running == limits.concurrency;
    reached.at_tag_limit += scope >= TAG_A && running == limits.concurrency;
    reached.at_rate += started == limits.rate;
}

static void record_start(const worker *w, const held_job *held)
{
    job_entry *job = held->job;
    start_entry *start = &sim.starts[sim.start_count];

    check(++sim.start_count < MAX_STARTS);
    check(!job->is_finished && !job->running_on);
    check(held->admission || job->group >= NO_GROUP);
    job->running_on = 1 + (int)(w - sim.workers);
    job->was_admitted = held->admission != 0;
    job->admitted_ms = job->was_admitted ? held->admitted_ms : 0;
    *start = (start_entry){job, job->admitted_ms, now()};
    reached.remote_starts += job->group == REMOTE;
    if (job->group != REMOTE)
        check_limits(NO_GROUP, start);
    if (job->group < NO_GROUP)
        check_limits(job->group, start);
    for (int tag = TAG_A; tag <= TAG_B; tag++)
        if (is_in_scope(job, tag))
            check_limits(tag, start);
    for (const job_entry *earlier = sim.jobs; job->group == ORDERED_GROUP && earlier < job;
         earlier++)
        check(earlier->group != ORDERED_GROUP || earlier->is_finished);
}

static job_entry *record_push(jobq_slice id, jobq_slice group)
{
    job_entry *job = &sim.jobs[sim.job_count];

    check(++sim.job_count < MAX_JOBS);
    memcpy(job->id, id.p, id.n);
    while (job->group < NO_GROUP &&
           !jobq__slice_equal(group, jobq__slice_text(rule_names[job->group])))
        job->group++;
    return job;
}

static job_entry *find_job(jobq_slice id)
{
    int i = sim.job_count - 1;

    while (i > 0 && !jobq__slice_equal(id, jobq__slice_text(sim.jobs[i].id)))
        i--;
    check(jobq__slice_equal(id, jobq__slice_text(sim.jobs[i].id)));
    return &sim.jobs[i];
}

/* This is exact until the clock steps back, and an upper bound afterwards. */
static int count_due_ticks(void)
{
    return (int)((now() - sim.first_tick_ms + TICK_MS) / TICK_MS) + sim.steps_back;
}

/* Records a job that a commit has stored, which is either a tick or part of a flow. */
static void record_committed_push(const jobq_push *push)
{
    job_entry *job = record_push(push->id, push->group);
    flow_entry *flow;
    char name[32];
    int flow_index, index;

    snprintf(name, sizeof(name), "%.*s", (int)push->name.n, (const char *)push->name.p);
    check(push->result == 0);
    if (jobq__slice_equal(push->queue, remote_queue))
        job->group = REMOTE;
    if (sscanf(name, "flow.%d.%d", &flow_index, &index) != 2) {
        check(++sim.tick_count <= count_due_ticks());
        return;
    }
    flow = &sim.flows[flow_index];
    check(++flow->pushes[index] == 1);
    if (index < MEMBERS) {
        check(!flow->is_chain || flow->done == index);
        job->member_of = flow;
    } else if (index == MEMBERS + JOBQ_FLOW_FINALLY) {
        for (const job_entry *other = sim.jobs; other < job; other++)
            check(other->member_of != flow || other->is_finished);
    }
}

static void check_callbacks(void)
{
    for (const flow_entry *flow = sim.flows; flow < sim.flows + sim.flow_count; flow++) {
        const int *callbacks = flow->pushes + MEMBERS;

        check(callbacks[JOBQ_FLOW_THEN] == (flow->done == MEMBERS));
        check(callbacks[JOBQ_FLOW_CATCH] == (flow->done < MEMBERS));
        check(callbacks[JOBQ_FLOW_FINALLY] == 1);
        reached.then_callbacks += callbacks[JOBQ_FLOW_THEN];
        reached.catch_callbacks += callbacks[JOBQ_FLOW_CATCH];
    }
}

static bool has_open_flow(void)
{
    for (const flow_entry *flow = sim.flows; flow < sim.flows + sim.flow_count; flow++)
        if (!flow->pushes[MEMBERS + JOBQ_FLOW_FINALLY])
            return true;
    return false;
}

static int count_unfinished(void)
{
    int count = 0;

    for (int i = 0; i < sim.job_count; i++)
        count += !sim.jobs[i].is_finished;
    return count;
}

/* ---- time and faults ------------------------------------------------------------------------- */

static bool is_stalled(const worker *w)
{
    return w->stalled_until_ms > jobq__clock_mono_ms();
}

static void renew_lease(const worker *w)
{
    jobq_renewal renewal = {.worker = jobq__slice_text(w->id), .lease_ms = LEASE_MS};
    const int rc = jobq__store_renew(sim.queue->store, &renewal);

    check(rc == 0 || (rc == JOBQ_ELEASE && w->stalled_until_ms));
    reached.lost_leases += rc == JOBQ_ELEASE;
}

/* `ms` must be shorter than a lease. */
static void pass_time(int64_t ms)
{
    jobq_maintenance maintenance = {.limit = 1000, .stalls_per_crash = 1000, .allow_rescue = true};

    jobq__clock_shift(ms, ms);
    for (const worker *w = sim.workers; w < sim.workers + WORKERS; w++)
        if (!is_stalled(w))
            renew_lease(w);
    assert_ok(jobq__store_maintain(sim.queue->store, &maintenance));
}

static void step_clock(void)
{
    const int ms = 1 + random_below(MAX_CLOCK_STEP_MS);
    const bool is_back = random_below(2);

    jobq__clock_shift(is_back ? -ms : ms, /* mono_ms */ 0);
    sim.stepped_back_ms += is_back ? ms : 0;
    sim.steps_back += is_back;
    reached.steps_back += is_back;
    reached.steps_forward += !is_back;
}

/* Sometimes lets the rest of the system run in the middle of a round. */
static void maybe_freeze(void)
{
    worker *coordinator = sim.coordinator;

    if (sim.frozen_rounds == MAX_FROZEN || random_below(20) > 0)
        return;
    reached.several_frozen += ++sim.frozen_rounds > 1;
    sim.coordinator = NULL;
    for (int steps = random_below(40); steps > 0; steps--)
        step();
    sim.coordinator = coordinator;
    sim.frozen_rounds--;
}

typedef enum { NO_FAULT, LOST_REQUEST, LOST_REPLY } fault_kind;

/* Decides the fate of a store call. After a crash, the rest of the round does not reach the store.
 */
static fault_kind choose_fault(void)
{
    if (!sim.coordinator)
        return NO_FAULT;
    if (sim.coordinator->has_crashed)
        return LOST_REQUEST;
    maybe_freeze();
    if (random_below(30) > 0)
        return NO_FAULT;
    sim.coordinator->has_crashed = sim.has_failures && random_below(4) == 0;
    return random_below(2) ? LOST_REQUEST : LOST_REPLY;
}

static int finish_call(fault_kind fault, int rc)
{
    reached.lost_replies += fault == LOST_REPLY;
    return fault == NO_FAULT ? rc : jobq__error_set(JOBQ_EUNKNOWN, "the connection was lost");
}

static int faulty_read(void *store, jobq_kv_read *read)
{
    const fault_kind fault = choose_fault();
    const int rc = fault == LOST_REQUEST ? 0 : sim.memory->kv_read(store, read);

    if (rc == 0 && read->claim_refused && !sim.coordinator)
        pass_time(100); /* an API call would otherwise wait for the claim forever */
    return finish_call(fault, rc);
}

static int faulty_peek(void *store, jobq_peek *peek)
{
    const fault_kind fault = choose_fault();

    return finish_call(fault, fault == LOST_REQUEST ? 0 : sim.memory->peek(store, peek));
}

/* The last commit that finds a job blocked is the one that admits it. */
static void record_admission_times(sqlite_store *store)
{
    sqlite_rows rows = jobq__sqlite_query(store, "SELECT seq FROM jobqueue_blocked", NO_ARGS);
    int rc;

    while ((rc = jobq__sqlite_next(&rows)) > 0)
        sim.admitted_ms[sqlite3_column_int64(rows.stmt, 0)] = now();
    assert_ok(jobq__sqlite_end_query(&rows, rc));
}

static int faulty_commit(void *store, jobq_kv_commit *commit)
{
    const fault_kind fault = choose_fault();
    int rc;

    if (fault == LOST_REQUEST)
        return finish_call(fault, 0);
    if (commit->admission_count > 0)
        record_admission_times(store);
    rc = sim.memory->kv_commit(store, commit);
    reached.lost_claims += commit->result == JOBQ_COMMIT_CLAIM_LOST;
    for (size_t i = 0; rc == 0 && commit->result == 0 && i < commit->push_count; i++)
        record_committed_push(&commit->pushes[i]);
    for (size_t i = 0; rc == 0 && commit->result == 0 && i < commit->admission_count; i++)
        sim.admitted_count += commit->admissions[i].count;
    for (size_t i = 0; i < commit->move_count; i++) {
        reached.revocations += commit->moves[i].job->admission & JOBQ_ADMISSION_ADMITTED;
        reached.held_ordered_groups += commit->moves[i].admission == JOBQ_ADMISSION_WATCHED;
    }
    return finish_call(fault, rc);
}

/* ---- workers --------------------------------------------------------------------------------- */

/* Also replaces a worker that has crashed. Its jobs stay reserved until their lease expires. */
static void start_worker(worker *w)
{
    for (size_t i = 0; i < w->held_count; i++)
        w->held[i].job->running_on = 0;
    reached.crashes += w->has_crashed;
    *w = (worker){0};
    snprintf(w->id, sizeof(w->id), "w%d", sim.started_workers++);
    renew_lease(w);
}

/* Faults are injected if `w` is not NULL. */
static jobq__round_params run_round_with(worker *w, jobq__round_params round)
{
    int rc;

    sim.coordinator = w;
    rc = jobq__coordinator_run_round(sim.queue->store, &round);
    sim.coordinator = NULL;
    check(rc == 0 || (w && rc == JOBQ_EUNKNOWN));
    return round;
}

static jobq__round_params run_round(jobq_slice queue, size_t demand)
{
    return run_round_with(NULL, (jobq__round_params){.queue = queue, .demand = demand});
}

static void hold_job(worker *w, const jobq_record *record, uint8_t queue_flags)
{
    held_job *held = &w->held[w->held_count++];
    const limit_values *queue_limits = &sim.rules[NO_GROUP];
    const jobq_slice new_lane = jobq__block_disposition(record).lane;

    *held = (held_job){.token = record->token,
                       .admission = record->admission,
                       .admitted_ms = sim.admitted_ms[record->token.word[0]],
                       .must_block = jobq__job_must_block(record, queue_flags)};
    held->job = find_job(record->id);
    if (new_lane.p)
        memcpy(held->new_lane, new_lane.p, new_lane.n);
    check(held->must_block || !(held->job->tags & sim.paused_tags));
    check(held->admission || held->must_block || held->job->group == REMOTE ||
          !(queue_limits->concurrency || queue_limits->rate));
}

/* Like a real worker, this runs a round only if the queue's status asks for one. */
static void fetch_jobs(worker *w)
{
    jobq_batch batch = {0};
    jobq_queue_status status = {0};
    jobq__queue_demand demand;
    const jobq_slice queue = random_below(6) ? queue_name : remote_queue;
    const size_t want = (size_t)random_below(1 + (int)(MAX_HELD - w->held_count));
    jobq_exchange exchange = {.worker = jobq__slice_text(w->id),
                              .lease_ms = LEASE_MS,
                              .queues = &queue,
                              .queue_count = 1,
                              .status = &status,
                              .want = want,
                              .want_rescued = want,
                              .want_bytes = 1 << 20,
                              .out = &batch};

    assert_ok(jobq__store_exchange(sim.queue->store, &exchange));
    assert_ok(jobq__mark_held_jobs(sim.queue->store, &exchange));
    jobq__demand_measure(&exchange, &demand);
    for (const jobq_record *record = batch.first; record; record = record->next)
        hold_job(w, record, status.flags);
    jobq__batch_free(&batch);
    if (!jobq__round_has_work(&status, demand.demand, demand.min_priority, exchange.now_ms))
        return;
    w->is_in_round = true;
    run_round_with(w, (jobq__round_params){.queue = queue,
                                           .demand = demand.demand,
                                           .min_priority = demand.min_priority});
    w->is_in_round = false;
    if (w->has_crashed)
        start_worker(w);
}

/* Returns false if the lease was lost. */
static bool send_settlement(const worker *w, const held_job *held, uint8_t op)
{
    jobq_settlement settlement = {.token = held->token,
                                  .id = jobq__slice_text(held->job->id),
                                  .queue = queue_of(held->job->group),
                                  .op = op,
                                  .reason = op == JOBQ_OP_DEAD,
                                  .delay_ms = op == JOBQ_OP_RETRY ? 150 * random_below(3) : 0,
                                  .group =
                                      jobq__slice_text(held->new_lane[0] ? held->new_lane : NULL)};
    jobq_exchange exchange = {.worker = jobq__slice_text(w->id),
                              .lease_ms = LEASE_MS,
                              .settle = &settlement,
                              .settle_count = 1};

    assert_ok(jobq__store_exchange(sim.queue->store, &exchange));
    check(settlement.result == 0 || (settlement.result == JOBQ_ELEASE && w->stalled_until_ms));
    return settlement.result == 0;
}

static void settle_job(worker *w, held_job *held, uint8_t op)
{
    if (send_settlement(w, held, op)) {
        held->job->running_on = 0;
        held->job->is_finished = op == JOBQ_OP_DONE || op == JOBQ_OP_DEAD;
        if (op == JOBQ_OP_DONE && held->job->member_of)
            held->job->member_of->done++;
    }
    *held = w->held[--w->held_count];
}

static void advance_job(worker *w, held_job *held)
{
    static const uint8_t failures[] = {JOBQ_OP_RETRY, JOBQ_OP_RETRY, JOBQ_OP_REQUEUE, JOBQ_OP_DEAD};
    const bool fails = sim.has_failures && random_below(held->is_started ? 3 : 15) == 0;

    if (fails) {
        settle_job(w, held, failures[random_below(4)]);
    } else if (held->is_started || held->must_block) {
        settle_job(w, held, held->is_started ? JOBQ_OP_DONE : JOBQ_OP_BLOCK);
    } else {
        if (held->admission & JOBQ_ADMISSION_RATE_LIMITED)
            send_settlement(w, held, JOBQ_OP_STARTED);
        held->is_started = true;
        record_start(w, held);
    }
}

/* The limits count valid leases, so the ledger stops counting the worker's jobs. */
static void stall_worker(worker *w)
{
    if (is_stalled(w) || w->stalled_until_ms || w->is_in_round)
        return;
    w->stalled_until_ms = jobq__clock_mono_ms() + LEASE_MS / 2 + random_below(LEASE_MS * 2);
    for (size_t i = 0; i < w->held_count; i++)
        w->held[i].job->running_on = 0;
}

static void run_worker(worker *w)
{
    if (is_stalled(w) || w->is_in_round)
        return;
    if (w->stalled_until_ms) { /* it wakes up, and its tokens may or may not be valid */
        renew_lease(w);
        while (w->held_count > 0)
            settle_job(w, w->held, w->held->is_started ? JOBQ_OP_DONE : JOBQ_OP_REQUEUE);
        w->stalled_until_ms = 0;
    } else if (w->held_count > 0 && random_below(3) > 0) {
        advance_job(w, &w->held[random_below((int)w->held_count)]);
    } else {
        fetch_jobs(w);
    }
}

/* ---- the application ------------------------------------------------------------------------- */

static jobq_slice job_id(int index)
{
    return jobq__slice_text(sim.jobs[index].id);
}

static void fill_message(jobq_message *m, const char *name, int group)
{
    const char *group_name = group == REMOTE ? NULL : rule_names[group];

    assert_ok(jobq_message_set_name(m, name, strlen(name)));
    assert_ok(jobq_writer_int(jobq_message_payload(m), 0));
    assert_ok(jobq_conf_set(jobq_message_options(m), "queue", queue_of(group).p, 1));
    if (group_name)
        assert_ok(jobq_conf_set(jobq_message_options(m), "group", group_name, strlen(group_name)));
}

static void push_jobs(int group, int count)
{
    for (; count > 0; count--) {
        jobq_message *m = jobq_message_new();
        const int tags = uses_tags() ? random_below(4) : 0;

        fill_message(m, "job", group);
        if (tags)
            assert_ok(jobq_conf_set(jobq_message_options(m), "tags", tag_lists[tags],
                                    strlen(tag_lists[tags])));
        if (uses_tags() && sim.has_failures && group != ORDERED_GROUP)
            assert_ok(jobq_conf_set_int(jobq_message_options(m), "priority", random_below(3)));
        assert_ok(jobq_queue_push(sim.queue, m));
        record_push(jobq__slice_text(jobq_message_id(m)), jobq__slice_text(rule_names[group]))
            ->tags = tags;
        jobq_message_free(m);
    }
}

/* With missed=all, there must be exactly one job for each tick. */
static void create_schedule(void)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_SCHEDULE, JOBQ_STYLE_SNAKE);
    jobq_message *m = jobq_message_new();

    fill_message(m, "tick", random_below(GROUPS + 1));
    assert_ok(jobq_conf_set_int(conf, "every", TICK_MS / 1000));
    assert_ok(jobq_conf_set(conf, "missed", "all", 3));
    assert_ok(jobq_queue_schedule(sim.queue, "s", 1, m, conf));
    assert_int_equal(jobq_queue_next_runs(sim.queue, "s", 1, 1, &sim.first_tick_ms), 1);
    jobq_message_free(m);
    jobq_conf_free(conf);
}

/* Once the coordinator has caught up, no tick is missing. Whatever the clock has done, the next one
 * is near. */
static void check_schedule(void)
{
    jobq__round_params round;
    int64_t next_ms;

    do {
        round = run_round(queue_name, 0);
    } while (!round.committed || jobq__round_has_work(&round.status, 0, 0, jobq__clock_wall_ms()));
    check(sim.tick_count == count_due_ticks() || sim.steps_back > 0);
    assert_int_equal(jobq_queue_next_runs(sim.queue, "s", 1, 1, &next_ms), 1);
    check(next_ms > round.now_ms && next_ms <= round.now_ms + 2 * TICK_MS + JOBQ__CLOCK_STEP_MS);
}

static void fill_flow_message(jobq_message *m, int index)
{
    char name[32];

    snprintf(name, sizeof(name), "flow.%d.%d", sim.flow_count - 1, index);
    fill_message(m, name, random_below(3) ? random_below(GROUPS + 1) : REMOTE);
}

static void create_flow(void)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_FLOW, JOBQ_STYLE_SNAKE);
    const bool is_chain = random_below(2);
    jobq_flow *flow;

    check(sim.flow_count < MAX_FLOWS);
    sim.flows[sim.flow_count++].is_chain = is_chain;
    assert_ok(jobq_conf_set_int(conf, "keep_for", KEEP_FLOW_S));
    assert_ok(jobq_flow_new(sim.queue, is_chain ? JOBQ_FLOW_CHAIN : JOBQ_FLOW_BATCH, conf, &flow));
    for (int i = 0; i < JOBQ_FLOW_CALLBACKS; i++)
        fill_flow_message(jobq_flow_callback(flow, (jobq_flow_callback_kind)i), MEMBERS + i);
    for (int i = 0; i < MEMBERS; i++) {
        jobq_message *m = jobq_message_new();

        fill_flow_message(m, i);
        assert_ok(jobq_flow_add(flow, m, NULL, NULL, 0));
        jobq_message_free(m);
    }
    assert_ok(jobq_flow_commit(flow));
    jobq_flow_free(flow);
    jobq_conf_free(conf);
}

static void cancel_job(void)
{
    const int index = sim.job_count - 1 - random_below(40);
    jobq_cancel_params cancel = {.reason = 1};

    if (index < 0)
        return;
    cancel.id = job_id(index);
    assert_ok(jobq__store_cancel(sim.queue->store, &cancel));
    sim.jobs[index].is_finished |= cancel.result == 0;
}

static void clear_queue(void)
{
    jobq_clear_params clear = {.queue = jobq__slice_text("q"), .limit = 500, .more = true};
    jobq_batch batch = {0};

    while (clear.more) /* jobq_queue_clear would run a round before the model is updated */
        assert_ok(jobq__store_clear(sim.queue->store, &clear));
    for (int i = 0; i < sim.job_count; i++)
        if (!sim.jobs[i].is_finished)
            sim.jobs[i].is_finished =
                jobq__store_find(sim.queue->store, queue_of(sim.jobs[i].group), job_id(i),
                                 &batch) == JOBQ_ENOTFOUND;
    jobq__batch_free(&batch);
}

static void set_rule(int rule, limit_values values)
{
    const jobq_selector jobs = rule >= TAG_A ? (jobq_selector){.tag = rule_names[rule]}
                                             : (jobq_selector){.group = rule_names[rule]};
    jobq__buf options = {0};

    if (values.concurrency && rule != ORDERED_GROUP)
        jobq__buf_addf(&options, " concurrency=%d", values.concurrency);
    if (values.rate)
        jobq__buf_addf(&options, " rate=%d per=%de-3", values.rate, values.per_ms);
    if (rule == ORDERED_GROUP)
        jobq__buf_adds(&options, " ordered=true");
    assert_ok(options.n ? try_limit_jobs(sim.queue, "q", jobs, jobq__buf_text(&options))
                        : jobq_queue_remove_limit(sim.queue, "q", 1, jobs));
    jobq__buf_free(&options);
    sim.rules[rule] = values;
    for (int scope = 0; scope < RULES; scope++)
        if (scope == rule || (rule == PREFIX_RULE && scope < ORDERED_GROUP))
            sim.changed_ms[scope] = now();
}

static void change_rule(int rule)
{
    const int scale = rule == NO_GROUP ? 8 : 3;

    if (rule >= TAG_A && !uses_tags())
        return;
    set_rule(rule, (limit_values){.concurrency = random_below(2) * (1 + random_below(scale)),
                                  .rate = random_below(2) * (1 + random_below(2 * scale)),
                                  .per_ms = 100 + random_below(900)});
}

static void set_paused_tags(int tags)
{
    for (int tag = 1; tag <= 2; tag++) {
        const jobq_selector jobs = {.tag = tag_lists[tag]};

        if (tags & tag)
            assert_ok(jobq_queue_pause_jobs(sim.queue, "q", 1, jobs, /* ttl_ms */ 0));
        else if (sim.paused_tags & tag)
            assert_ok(jobq_queue_resume_jobs(sim.queue, "q", 1, jobs));
    }
    sim.paused_tags = tags;
}

/* ---- one run --------------------------------------------------------------------------------- */

/* A wrong JOBQ_QUEUE_HAS_RUNNABLE would make workers spin or stall. Without it, a round admits
 * nothing. With it, a round admits a job, gets past held or removed ones, or clears the flag. */
static void check_runnable_flag(void)
{
    const jobq__round_params before = run_round(queue_name, 0);
    const int64_t admitted = sim.admitted_count;
    jobq__round_params after;

    if (!before.committed || jobq__round_has_work(&before.status, 0, 0, before.now_ms))
        return;
    after = run_round(queue_name, 1);
    if (jobq__clock_wall_ms() != before.now_ms) /* waiting for another queue's claim takes time */
        return;
    if (before.status.flags & JOBQ_QUEUE_HAS_RUNNABLE)
        check(sim.admitted_count == admitted + 1 || after.has_skipped_jobs ||
              !(after.status.flags & JOBQ_QUEUE_HAS_RUNNABLE));
    else
        check(sim.admitted_count == admitted);
}

static void disturb(void)
{
    const int choice = random_below(100);

    if (choice < 5 && uses_tags())
        set_paused_tags(random_below(2) * random_below(4));
    else if (choice < 45)
        push_jobs(random_below(GROUPS + 1), 1 + random_below(5));
    else if (choice < 55)
        create_flow();
    else if (choice < 70)
        cancel_job();
    else if (choice < 74 && sim.seed % 2 == 0)
        step_clock();
    else if (choice < 77)
        check_schedule();
    else if (choice < 85)
        check_runnable_flag();
    else if (choice < 94)
        change_rule(random_below(RULES));
    else if (choice < 99)
        stall_worker(&sim.workers[random_below(WORKERS)]);
    else
        clear_queue();
}

static void step(void)
{
    const int choice = random_below(100);

    if (choice < 10 && sim.has_failures)
        disturb();
    else if (choice < 25)
        pass_time(1 + random_below(100));
    else
        run_worker(&sim.workers[random_below(WORKERS)]);
}

static void delete_dead_jobs(void)
{
    assert_ok(
        jobq_queue_apply(sim.queue, NULL, &(jobq_action){.kind = JOBQ_ACTION_DELETE, .all = true}));
}

static void finish_all_jobs(void)
{
    sim.has_failures = false;
    set_paused_tags(0);
    for (int steps = 0, idle_steps = 0; idle_steps < 200; steps++) {
        check(steps < 100 * STEPS);
        if (steps % STEPS == STEPS - 1)
            delete_dead_jobs(); /* a batch waits for its cancelled members (rule V5) */
        step();
        idle_steps = count_unfinished() > 0 || has_open_flow() ? 0 : idle_steps + 1;
    }
}

/* Once all permits have returned and all flows expired, only the limits and the numbers of the last
 * messages may remain. */
static void check_queue_is_empty(jobq_slice queue)
{
    jobq_batch batch = {0};
    jobq_kv_range keys = {.from = {"\x01", 1}, .to = {"\xff", 1}, .limit = 1000};
    jobq_kv_read read = {.queue = queue,
                         .ranges = &keys,
                         .range_count = 1,
                         .max_entries = 1,
                         .max_arrivals = 1,
                         .max_bytes = 1 << 20,
                         .out = &batch};

    assert_ok(jobq__store_kv_read(sim.queue->store, &read));
    check(read.entry_count == 0 && read.arrival_count == 0 && read.wake_at_ms == 0);
    check(!(read.flags & JOBQ_QUEUE_HAS_RUNNABLE));
    for (size_t i = 0; i < keys.count; i++) {
        const char kind = *(const char *)keys.items[i].key.p;

        check(kind == JOBQ__KEY_GROUP_RULE || kind == JOBQ__KEY_SHARED_RULES ||
              kind == JOBQ__KEY_LAST_SENT || kind == JOBQ__KEY_LAST_RECEIVED);
    }
    jobq__batch_free(&batch);
}

/* Runs rounds until the clock has made up for its steps back, and every timer is due. */
static void run_idle_rounds(void)
{
    for (int i = 0; i < 40 + sim.stepped_back_ms / 200; i++) {
        pass_time(200);
        run_round(queue_name, MAX_HELD);
        run_round(remote_queue, MAX_HELD);
    }
}

static void check_nothing_is_left(void)
{
    run_idle_rounds(); /* `delete` leaves a job whose time of death is still ahead (rule F7) */
    delete_dead_jobs();
    run_idle_rounds();
    check_queue_is_empty(queue_name);
    check_queue_is_empty(remote_queue);
    check(stat(sim.queue, JOBQ_STAT_BACKLOG) == 0);
}

/* Gives each group a backlog and a random weight, and compares the starts with the weights. */
static void check_fair_shares(void)
{
    enum { TURNS = 25, IN_FLIGHT = 2 * WORKERS * MAX_HELD };
    const int first_start = sim.start_count;
    int weights[ORDERED_GROUP], starts[ORDERED_GROUP] = {0}, total = 0;
    char options[32];

    for (int rule = 0; rule < RULES; rule++)
        set_rule(rule, (limit_values){0});
    if (uses_tags()) /* spreads each group over two lanes */
        set_rule(TAG_A, (limit_values){.concurrency = MAX_JOBS});
    for (int group = 0; group < ORDERED_GROUP; group++) {
        total += weights[group] = 1 + random_below(3);
        snprintf(options, sizeof(options), "weight=%d", weights[group]);
        assert_ok(try_limit(sim.queue, "q", rule_names[group], options));
        push_jobs(group, 3 * TURNS + IN_FLIGHT);
    }
    finish_all_jobs();
    for (int i = 0; i < TURNS * total; i++)
        starts[sim.starts[first_start + i].job->group]++;
    for (int group = 0; group < ORDERED_GROUP; group++)
        check(abs(starts[group] - TURNS * weights[group]) <= TURNS / 3);
}

static void simulate(uint64_t seed)
{
    static jobq_driver faulty;

    memset(&sim, 0, sizeof(sim));
    sim.seed = seed;
    sim.random = seed * UINT64_C(0x9e3779b97f4a7c15);
    jobq__rng_seed(seed);
    assert_ok(jobq_queue_new("memory:", NULL, &sim.queue));
    sim.memory = sim.queue->store->driver;
    faulty = *sim.memory;
    faulty.kv_read = faulty_read;
    faulty.peek = faulty_peek;
    faulty.kv_commit = faulty_commit;
    sim.queue->store->driver = &faulty;
    for (int i = 0; i < WORKERS; i++)
        start_worker(&sim.workers[i]);
    pass_time(1);
    for (int rule = 0; rule < RULES; rule++)
        change_rule(rule);
    create_schedule();
    sim.has_failures = true;
    for (int i = 0; i < STEPS; i++)
        step();
    check_schedule();
    assert_ok(jobq_queue_remove_schedule(sim.queue, "s", 1));
    finish_all_jobs();
    check_callbacks();
    check_nothing_is_left();
    check_fair_shares();
    check_nothing_is_left();
    jobq_queue_free(sim.queue);
}

static void coordinator_keeps_its_guarantees(void **state)
{
    const char *setting = getenv("JOBQUEUE_TEST_SEEDS");
    const int default_seeds = jobq_test_is_selected(/* slow */ true) ? ALL_SEEDS : FAST_SEEDS;

    (void)state;
    jobq__clock_freeze(true);
    for (int i = 0; i < (setting ? atoi(setting) : default_seeds); i++)
        simulate(jobq_test_seed() + (uint64_t)i);
    print_message(
        "%d lost claims, %d lost leases, %d starts at a concurrency limit, %d at a rate\n",
        reached.lost_claims, reached.lost_leases, reached.at_concurrency, reached.at_rate);
    assert_true(reached.lost_claims && reached.lost_leases);
    assert_true(reached.crashes && reached.lost_replies && reached.several_frozen);
    assert_true(reached.steps_back && reached.steps_forward && reached.remote_starts);
    assert_true(reached.at_concurrency && reached.at_rate);
    assert_true(reached.at_tag_limit && reached.revocations && reached.held_ordered_groups);
    assert_true(reached.then_callbacks && reached.catch_callbacks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(coordinator_keeps_its_guarantees)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
