/* SPDX-License-Identifier: MIT
 *
 * Model-based test. Several workers apply random operations to the store under test (the subject)
 * and to SQLite in memory (the oracle), and all results must match. Arrays of two, indexed by `s`,
 * hold the subject's value and then the oracle's. The ledger, an independent table of each job's
 * expected state, checks that no job is lost, duplicated or in two states. JOBQUEUE_TEST_SEED and
 * JOBQUEUE_TEST_STEPS override the seed and the number of steps.
 *
 * A token identifies one delivery of a job.
 *
 * Each step simulates ten seconds. Each kind of duration ends at a different offset within a step,
 * so no job becomes due between the calls to the two stores, and no two jobs are due at the same
 * time.
 */
#include "contract/shared/contract.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "util/clock.h"

enum {
    JOBS = 24,
    WORKERS = 3,
    QUEUES = 2,
    STEP_MS = 10000,
    PUSH_SHORT_MS = 64000,
    PUSH_LONG_MS = 115000,
    RETRY_MS = 86000,
    KEEP_MS = 147000,
    LEASE_MS = 298000
};

/* A job's expected state, derived from the results so far. */
typedef enum { ABSENT, WAITING, RESERVED, RETAINED, DEAD } expected_state;

typedef struct {
    expected_state expected_state;
    int queue, unique; /* unique: 0 = no key */
    int worker;        /* owner of a RESERVED job */
    jobq_lease_token token;
} entry;

typedef struct {
    jobq__store *subject[WORKERS]; /* one handle per worker, if the driver allows several */
    jobq__store *oracle;
    jobq_lease_token tokens[2][JOBS]; /* the last ones seen: 0 subject, 1 oracle */
    jobq_counters counters[JOBS];
    int last_worker[JOBS]; /* the worker that received those tokens */
    entry ledger[JOBS];
    unsigned seed;
    int64_t wall_ms, boot_ms; /* the model's own time */
    int64_t start_wall_ms, start_mono_us, shifted_ms;
    /* Counters that prove each path was exercised. */
    int delivered, rescued, settled, stale, dead_updated;
    bool host_clock, separate_handles; /* features of the subject's driver */
    bool promotes_early; /* the subject may have made due jobs ready without maintenance */
} model;

static const char *const queue_names[QUEUES] = {"qa", "qb"};

static unsigned random_below(model *m, unsigned n)
{
    m->seed = m->seed * 1103515245u + 12345u;
    return (m->seed >> 16) % n;
}

static const char *job_id(unsigned i)
{
    static char ids[JOBS][8];

    snprintf(ids[i], sizeof(ids[i]), "j%02u", i);
    return ids[i];
}

/* Job ids are "j" followed by the job's index. */
static unsigned job_index(const jobq_record *r)
{
    return (unsigned)atoi((const char *)r->id.p + 1);
}

static const char *worker_id(unsigned w)
{
    static const char *const ids[WORKERS] = {"w0", "w1", "w2"};

    return ids[w];
}

static const char *unique_key(unsigned u)
{
    static const char *const keys[] = {"", "k1", "k2", "k3"};

    return keys[u];
}

/* ---- time ------------------------------------------------------------------------------------ */

static int64_t mono_us(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

/* Advances the server's clock to the model's time. That clock also keeps running by itself, and is
 * never set back. It cannot get far ahead, because an operation takes much less than the ten
 * seconds by which each step advances the model. */
static void sync_server_clock(model *m)
{
    const int64_t now_ms = m->start_wall_ms + (mono_us() - m->start_mono_us) / 1000 + m->shifted_ms;

    if (now_ms >= m->wall_ms)
        return;
    pass_time(m->wall_ms - now_ms, 0);
    m->shifted_ms += m->wall_ms - now_ms;
}

static void sync_host_clock(const model *m)
{
    jobq__clock_shift(m->wall_ms - jobq__clock_wall_ms(), m->boot_ms - jobq__clock_boot_ms());
}

/* Returns worker w's store (s = 0) or the oracle (s = 1), with its clock set to the model's
 * time. */
static jobq__store *store_at_model_time(model *m, int s, unsigned w)
{
    if (s == 1 || m->host_clock)
        sync_host_clock(m);
    else
        sync_server_clock(m);
    return s == 0 ? m->subject[w] : m->oracle;
}

/* ---- the ledger ------------------------------------------------------------------------------ */

static bool same_token(const jobq_lease_token *a, const jobq_lease_token *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

static void record_push(model *m, unsigned i, int queue, unsigned unique, const jobq_push *item)
{
    entry *e = &m->ledger[i];

    if (item->result == JOBQ_EEXISTS) {
        assert_int_not_equal(e->expected_state, ABSENT);
        return;
    }
    if (item->result == ITEM_CONFLICT) {
        const entry *owner = &m->ledger[atoi(item->key_owner + 1)];

        assert_true(owner->expected_state == WAITING || owner->expected_state == RESERVED);
        assert_int_equal(owner->unique, unique);
        assert_int_equal(owner->queue, queue);
        return;
    }
    assert_true(e->expected_state == ABSENT ||
                e->expected_state == RETAINED); /* retained jobs expire */
    *e = (entry){.expected_state = WAITING, .queue = queue, .unique = (int)unique};
}

/* A delivered job must have been waiting or rescued. */
static void record_reserve(model *m, unsigned i, unsigned w, const jobq_record *r)
{
    entry *e = &m->ledger[i];

    assert_true(e->expected_state == WAITING || (e->expected_state == RESERVED && r->was_rescued));
    assert_string_equal(queue_names[e->queue], r->queue.p);
    m->delivered++;
    m->rescued += r->was_rescued;
    e->expected_state = RESERVED;
    e->worker = (int)w;
    e->token = r->token;
}

/* Only the current delivery's token may be accepted. */
static void record_settle(model *m, unsigned i, unsigned w, const jobq_settlement *s)
{
    entry *e = &m->ledger[i];

    m->settled += s->result == 0;
    m->stale += s->result != 0;
    if (s->result != 0)
        return;
    assert_true(e->expected_state == RESERVED && e->worker == (int)w &&
                same_token(&e->token, &s->token));
    switch (s->op) {
    case JOBQ_OP_DONE:
        e->expected_state = s->keep_ms > 0 ? RETAINED : ABSENT;
        break;
    case JOBQ_OP_DEAD:
        e->expected_state = DEAD;
        break;
    default:
        e->expected_state = WAITING;
    }
}

static void check_entry(const entry *e, const jobq_record *r)
{
    static const struct {
        expected_state expected_state;
        int may_be_absent, states[2];
    } rows[] = {{ABSENT, true, {-1, -1}},
                {WAITING, false, {JOB_READY, JOB_DELAYED}},
                {RESERVED, false, {JOB_RESERVED, JOB_READY}}, /* ready if its lease expired */
                {RETAINED, true, {JOB_DONE, JOB_DONE}},
                {DEAD, false, {JOB_DEAD, JOB_DEAD}}};

    if (!r)
        assert_true(rows[e->expected_state].may_be_absent);
    else
        assert_true((int)r->state == rows[e->expected_state].states[0] ||
                    (int)r->state == rows[e->expected_state].states[1]);
}

/* ---- random operations ----------------------------------------------------------------------- */

static void op_push(model *m)
{
    static const int delays[] = {0, 0, PUSH_SHORT_MS, PUSH_LONG_MS};
    const unsigned n = 1 + random_below(m, 3);
    unsigned job[3], unique[3], queue[3], priority[3], delay[3];
    jobq_push items[2][3];

    for (unsigned k = 0; k < n; k++) {
        job[k] = random_below(m, JOBS);
        queue[k] = random_below(m, QUEUES);
        unique[k] = random_below(m, 2) ? 0 : 1 + random_below(m, 3);
        priority[k] = random_below(m, 3);
        delay[k] = (unsigned)delays[random_below(m, 4)];
    }
    for (int s = 0; s < 2; s++) {
        for (unsigned k = 0; k < n; k++) {
            jobq_push *item = &items[s][k];

            *item = job_item(job_id(job[k]), queue_names[queue[k]]);
            item->priority = (uint8_t)priority[k];
            /* The offset of 7 ms per item keeps the due times distinct. */
            item->delay_ms = delay[k] ? delay[k] + 7 * k : 0;
            if (unique[k])
                item->unique = TEXT(unique_key(unique[k]));
        }
        assert_ok(jobq__store_push(store_at_model_time(m, s, job[0] % WORKERS), items[s], n));
    }
    for (unsigned k = 0; k < n; k++) {
        record_push(m, job[k], (int)queue[k], unique[k], &items[0][k]);
        assert_int_equal(items[0][k].result, items[1][k].result);
        if (items[0][k].result == ITEM_CONFLICT)
            assert_string_equal(items[0][k].key_owner, items[1][k].key_owner);
    }
}

typedef struct {
    unsigned worker;
    size_t settle_count, want, want_rescued;
    jobq_settlement settle[2][4]; /* for the subject, for the oracle */
} exchange_plan;

/* Adds a settlement for a random job, whose token is usually stale or another worker's. Only the
 * first settlement of a batch may be a retry without a delay: two such retries would be due at the
 * same time, which the model avoids (see the top of this file). */
static void add_settlement(model *m, exchange_plan *plan)
{
    const unsigned i = random_below(m, JOBS), op = random_below(m, 4),
                   with_detail = random_below(m, 2), keep = random_below(m, 4);
    const size_t k = plan->settle_count++;

    for (int s = 0; s < 2; s++) {
        jobq_settlement *x = &plan->settle[s][k];

        *x = (jobq_settlement){.token = m->tokens[s][i],
                               .id = TEXT(job_id(i)),
                               .queue = TEXT(queue_names[m->ledger[i].queue]),
                               .op = (uint8_t)op,
                               .reason = (uint8_t)(op == JOBQ_OP_DEAD),
                               .delay_ms = k == 0 && keep < 2 ? 0 : RETRY_MS + 7 * (int64_t)k,
                               .keep_ms =
                                   keep == 0 && op == JOBQ_OP_DONE ? KEEP_MS + 7 * (int64_t)k : 0,
                               .counters = m->counters[i]};
        x->counters.failures++;
        x->counters.stalls = 0;
        x->awaits = k == 0 && op == JOBQ_OP_RETRY && keep == 2;
        x->counters.suspensions += x->awaits;
        if (with_detail)
            x->error = x->history = TEXT(job_id(i));
    }
}

static void compare_deliveries(model *m, const exchange_plan *plan, const jobq_batch *actual,
                               const jobq_batch *expected)
{
    const jobq_record *a = actual->first, *b = expected->first;

    for (; a && b; a = a->next, b = b->next) {
        const unsigned i = job_index(a);

        assert_string_equal(a->id.p, b->id.p);
        assert_memory_equal(&a->counters, &b->counters, sizeof(a->counters));
        assert_int_equal(a->fence, b->fence); /* the fence grows with each delivery */
        assert_int_equal(a->was_rescued, b->was_rescued);
        assert_int_equal(a->priority, b->priority);
        record_reserve(m, i, plan->worker, a);
        m->tokens[0][i] = a->token;
        m->tokens[1][i] = b->token;
        m->counters[i] = a->counters;
        m->last_worker[i] = (int)plan->worker;
    }
    if (a || b)
        fail_msg("only one store delivered %s", (const char *)(a ? a : b)->id.p);
}

static void maintain_both(model *m)
{
    jobq_maintenance r[2];

    for (int s = 0; s < 2; s++) {
        r[s] = (jobq_maintenance){.limit = 1000, .stalls_per_crash = 3, .allow_rescue = true};
        assert_ok(jobq__store_maintain(store_at_model_time(m, s, 0), &r[s]));
    }
    if (!m->promotes_early)
        assert_int_equal(r[0].handled, r[1].handled);
    assert_false(r[0].more);
}

static void run_exchange(model *m, exchange_plan *plan)
{
    static jobq_batch out[2];
    const unsigned first = random_below(m, 2);
    jobq_slice queues[2] = {TEXT(queue_names[first]), TEXT(queue_names[1 - first])};

    if (m->promotes_early && plan->want)
        maintain_both(m);
    for (int s = 0; s < 2; s++) {
        jobq_exchange x = {.worker = TEXT(worker_id(plan->worker)),
                           .lease_ms = LEASE_MS,
                           .settle = plan->settle[s],
                           .settle_count = plan->settle_count,
                           .queues = queues,
                           .queue_count = plan->want ? QUEUES : 0,
                           .want = plan->want,
                           .want_rescued = plan->want_rescued,
                           .out = &out[s]};

        jobq__batch_reset(&out[s]);
        assert_ok(jobq__store_exchange(store_at_model_time(m, s, plan->worker), &x));
        assert_true(x.settled || plan->settle_count == 0);
    }
    for (size_t k = 0; k < plan->settle_count; k++) {
        assert_int_equal(plan->settle[0][k].result, plan->settle[1][k].result);
        record_settle(m, (unsigned)atoi((const char *)plan->settle[0][k].id.p + 1), plan->worker,
                      &plan->settle[0][k]);
    }
    compare_deliveries(m, plan, &out[0], &out[1]);
}

static void op_reserve(model *m)
{
    exchange_plan plan = {.worker = random_below(m, WORKERS),
                          .want = 1 + random_below(m, 4),
                          .want_rescued = random_below(m, 3)};

    run_exchange(m, &plan);
}

static void op_settle(model *m)
{
    exchange_plan plan = {.worker = random_below(m, WORKERS)};
    const unsigned n = 1 + random_below(m, 4);

    while (plan.settle_count < n)
        add_settlement(m, &plan);
    if (random_below(m, 2)) { /* settle and reserve in one call, as a busy worker does */
        plan.want = 1 + random_below(m, 3);
        plan.want_rescued = random_below(m, 2);
    }
    run_exchange(m, &plan);
}

/* Settles a job with its latest worker and token. Otherwise few jobs would ever finish. */
static void op_finish(model *m)
{
    const unsigned i = random_below(m, JOBS);
    exchange_plan plan = {.worker = (unsigned)m->last_worker[i]};

    add_settlement(m, &plan);
    plan.settle[0][0].id = plan.settle[1][0].id = TEXT(job_id(i));
    plan.settle[0][0].queue = plan.settle[1][0].queue = TEXT(queue_names[m->ledger[i].queue]);
    for (int s = 0; s < 2; s++) {
        plan.settle[s][0].token = m->tokens[s][i];
        plan.settle[s][0].counters = m->counters[i];
    }
    run_exchange(m, &plan);
}

static void op_advance_time(model *m)
{
    const int64_t wall = (int64_t)random_below(m, 5) * STEP_MS,
                  boot = (int64_t)random_below(m, 7) * STEP_MS;

    m->wall_ms += m->host_clock ? wall : boot;
    m->boot_ms += boot;
    maintain_both(m);
}

static void op_renew(model *m)
{
    const unsigned i = random_below(m, JOBS), running_count = random_below(m, 2),
                   w = random_below(m, WORKERS);
    int rc[2];
    int64_t reserved[2];

    for (int s = 0; s < 2; s++) {
        jobq_renewal r = {.worker = TEXT(worker_id(w)),
                          .lease_ms = LEASE_MS,
                          .running = &m->tokens[s][i],
                          .running_count = running_count};

        rc[s] = jobq__store_renew(store_at_model_time(m, s, w), &r);
        reserved[s] = r.reserved;
    }
    assert_int_equal(rc[0], rc[1]);
    assert_int_equal(reserved[0], reserved[1]);
}

static void op_deregister(model *m)
{
    const unsigned w = random_below(m, WORKERS);

    for (int s = 0; s < 2; s++)
        assert_ok(jobq__store_deregister(store_at_model_time(m, s, w), TEXT(worker_id(w))));
}

static void op_list_reserved(model *m)
{
    static jobq_batch out[2];
    const unsigned w = random_below(m, WORKERS);

    for (int s = 0; s < 2; s++) {
        jobq__batch_reset(&out[s]);
        assert_ok(
            jobq__store_list_reserved(store_at_model_time(m, s, w), TEXT(worker_id(w)), &out[s]));
    }
    assert_int_equal(out[0].count, out[1].count);
    for (const jobq_record *r = out[0].first; r;
         r = r->next) { /* its tokens are the current ones */
        const entry *e = &m->ledger[job_index(r)];

        assert_true(e->expected_state == RESERVED && e->worker == (int)w &&
                    same_token(&e->token, &r->token));
    }
}

static void op_update_jobs(model *m)
{
    const unsigned i = random_below(m, JOBS);
    const int action = random_below(m, 3) ? JOBQ_UPDATE_RETRY : JOBQ_UPDATE_DELETE;
    entry *e = &m->ledger[i];
    int rc[2];

    for (int s = 0; s < 2; s++)
        rc[s] =
            update_dead_job(store_at_model_time(m, s, 0), action, job_id(i), /* dry_run */ false);
    assert_int_equal(rc[0], rc[1]);
    assert_int_equal(rc[0] == JOBQ_ENOTFOUND, e->expected_state != DEAD);
    m->dead_updated += rc[0] == 0;
    if (rc[0] == 0)
        e->expected_state = action == JOBQ_UPDATE_RETRY ? WAITING : ABSENT;
}

static void op_list(model *m)
{
    static jobq_batch out[2];
    jobq_slice next[2];
    const uint8_t state = (uint8_t)random_below(m, 5);
    const char *queue = queue_names[random_below(m, QUEUES)];

    for (int s = 0; s < 2; s++) {
        jobq_list_params l = {
            .queue = TEXT(queue), .state = state, .limit = 3, .out = &out[s], .keys_only = true};

        jobq__batch_reset(&out[s]);
        assert_ok(jobq__store_list(store_at_model_time(m, s, 0), &l));
        next[s] = l.next;
    }
    assert_int_equal(out[0].count, out[1].count);
    assert_int_equal(next[0].p != NULL, next[1].p != NULL);
}

/* ---- attachments ----------------------------------------------------------------------------- */

/* Makes the same call on both stores, with the job's latest token if `is_fenced`. */
static void compare_attachments(model *m, unsigned i, jobq_attachments call, bool is_fenced)
{
    static jobq_batch out[2];
    jobq_attachments a[2] = {call, call};
    const unsigned w = (unsigned)m->last_worker[i];

    for (int s = 0; s < 2; s++) {
        jobq__batch_reset(&out[s]);
        a[s].id = TEXT(job_id(i));
        a[s].queue = TEXT(queue_names[m->ledger[i].queue]);
        a[s].worker = jobq__slice_text(is_fenced ? worker_id(w) : NULL);
        a[s].token = m->tokens[s][i];
        a[s].read = true;
        a[s].out = &out[s];
        assert_ok(jobq__store_attachments(store_at_model_time(m, s, w), &a[s]));
    }
    assert_int_equal(a[0].result, a[1].result);
    assert_true(jobq__slice_equal(a[0].awaited_value, a[1].awaited_value));
    assert_int_equal(a[0].item_count, a[1].item_count);
    for (size_t k = 0; k < a[0].item_count; k++) {
        assert_true(jobq__slice_equal(a[0].items[k].key, a[1].items[k].key));
        assert_true(jobq__slice_equal(a[0].items[k].value, a[1].items[k].value));
    }
}

static void op_attach(model *m)
{
    const unsigned i = random_below(m, JOBS), key = 1 + random_below(m, 3);
    const bool is_fenced = m->ledger[i].expected_state == RESERVED && random_below(m, 4);
    const jobq_kv item = {TEXT(unique_key(key)),
                          jobq__slice_text(random_below(m, 3) ? worker_id(i % WORKERS) : NULL)};
    jobq_attachments call = {.writes = &item, .write_count = 1};

    call.only_new = random_below(m, 4) == 0;
    if (is_fenced && random_below(m, 4))
        call.awaited = jobq__slice_text(unique_key(1 + random_below(m, 3)));
    compare_attachments(m, i, call, is_fenced);
}

/* ---- comparing ------------------------------------------------------------------------------- */

static void compare_records(const jobq_record *a, const jobq_record *b)
{
    assert_string_equal(a->id.p, b->id.p);
    assert_int_equal(a->state, b->state);
    assert_int_equal(a->fence, b->fence);
    assert_int_equal(a->reason, b->reason);
    assert_memory_equal(&a->counters, &b->counters, sizeof(a->counters));
    assert_true(jobq__slice_equal(a->reserved_by, b->reserved_by));
    assert_true(jobq__slice_equal(a->error, b->error));
    assert_int_equal(a->history_count, b->history_count);
}

static void compare_job(model *m, unsigned i)
{
    static jobq_batch out[2];
    int rc[2];

    for (int s = 0; s < 2; s++) {
        jobq__batch_reset(&out[s]);
        rc[s] = jobq__store_find(store_at_model_time(m, s, i % WORKERS), (jobq_slice){0},
                                 TEXT(job_id(i)), &out[s]);
    }
    assert_int_equal(rc[0], rc[1]);
    assert_true(rc[0] == 0 || rc[0] == JOBQ_ENOTFOUND);
    if (rc[0] == 0)
        compare_records(out[0].first, out[1].first);
    check_entry(&m->ledger[i], rc[0] == 0 ? out[0].first : NULL);
}

static void compare_counts(model *m, const char *queue)
{
    jobq_counts c[2];

    for (int s = 0; s < 2; s++)
        assert_ok(jobq__store_counts(store_at_model_time(m, s, 0), TEXT(queue), &c[s]));
    assert_int_equal(c[0].ready, c[1].ready);
    assert_int_equal(c[0].delayed, c[1].delayed);
    assert_int_equal(c[0].reserved, c[1].reserved);
    assert_int_equal(c[0].dead, c[1].dead);
}

/* Both stores and the ledger must have the same jobs in the same states. */
static void compare_all(model *m)
{
    for (unsigned i = 0; i < JOBS; i++)
        compare_job(m, i);
    compare_attachments(m, random_below(m, JOBS), (jobq_attachments){0}, /* is_fenced */ false);
    for (int q = 0; q < QUEUES; q++)
        compare_counts(m, queue_names[q]);
    contract_check();
}

/* Expires all leases and delays, then checks that the remaining jobs match the ledger. */
static void drain(model *m)
{
    static jobq_batch out;
    size_t expected = 0, seen = 0;
    jobq_slice queues[2] = {TEXT(queue_names[0]), TEXT(queue_names[1])};
    jobq_exchange x = {.worker = TEXT("last"),
                       .lease_ms = LEASE_MS,
                       .queues = queues,
                       .queue_count = 2,
                       .want = JOBS,
                       .want_rescued = JOBS,
                       .out = &out};

    for (unsigned i = 0; i < JOBS; i++)
        expected +=
            m->ledger[i].expected_state == WAITING || m->ledger[i].expected_state == RESERVED;
    m->wall_ms += 2 * LEASE_MS;
    m->boot_ms += 2 * LEASE_MS;
    maintain_both(m);
    assert_ok(jobq__store_exchange(store_at_model_time(m, 0, 0), &x));
    for (const jobq_record *r = out.first; r; r = r->next, seen++)
        record_reserve(m, job_index(r), 0, r);
    assert_int_equal(seen, expected);
    jobq__batch_reset(&out);
}

static void begin(model *m)
{
    const char *dsn;

    m->seed = jobq_test_seed();
    m->host_clock = contract_has(JOBQ_FEATURE_HOST_CLOCK);
    m->separate_handles = contract_has(JOBQ_FEATURE_SHARED);
    dsn = contract_fresh_dsn();
    for (int w = 0; w < WORKERS; w++)
        m->subject[w] = w == 0 || m->separate_handles ? contract_open(dsn) : m->subject[0];
    m->oracle = contract_open("memory:");
    if (m->host_clock)
        m->wall_ms = jobq__clock_wall_ms();
    else
        assert_ok(jobq__store_now(m->subject[0], &m->wall_ms));
    m->start_wall_ms = m->wall_ms;
    m->start_mono_us = mono_us();
    m->boot_ms = jobq__clock_boot_ms();
}

static void end(model *m)
{
    for (int w = 0; w < WORKERS; w++)
        if (w == 0 || m->separate_handles)
            jobq__store_free(m->subject[w]);
    jobq__store_free(m->oracle);
}

void test_model(void **state)
{
    static void (*const operations[])(model *) = {
        op_push,          op_push,       op_push,         op_reserve, op_reserve,     op_settle,
        op_settle,        op_finish,     op_finish,       op_renew,   op_update_jobs, op_list,
        op_list_reserved, op_deregister, op_advance_time, op_attach,  op_attach};
    const char *setting = getenv("JOBQUEUE_TEST_STEPS");
    const int steps = setting ? atoi(setting) : 3400;
    const bool is_redis = strstr(jobq__store_driver(store)->name, "redis") != NULL;
    model m = {0};

    (void)state;
    begin(&m);
    for (int step = 0; step < steps; step++) {
        m.wall_ms += STEP_MS;
        m.boot_ms += STEP_MS;
        /* On Redis a push also makes due jobs ready, which leaves fewer to maintenance. To compare
         * that number too, the first half of the steps starts with maintenance. */
        m.promotes_early = is_redis && step >= steps / 2;
        if (is_redis && !m.promotes_early)
            maintain_both(&m);
        operations[random_below(&m, sizeof(operations) / sizeof(operations[0]))](&m);
        if (step % 25 == 0)
            compare_all(&m);
    }
    compare_all(&m);
    drain(&m);
    print_message("%d deliveries (%d rescued), %d settled, %d stale tokens, %d dead updated\n",
                  m.delivered, m.rescued, m.settled, m.stale, m.dead_updated);
    assert_true(m.delivered > steps / 10 && m.rescued > 0 && m.settled > steps / 50 &&
                m.stale > steps / 20 && m.dead_updated > 0);
    end(&m);
}
