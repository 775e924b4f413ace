/* SPDX-License-Identifier: MIT
 *
 * Randomized test with three workers, two queues, four unique keys and changing capacities. It
 * mixes all kinds of pushes and settlements (job outcomes) with lease expiry and administrative
 * operations. A finished job must never be delivered again (rule C3). At the end, no jobs or
 * attachments may remain, and all unique keys (rule B6) and all capacity (rule B4) must be free.
 *
 * JOBQUEUE_TEST_SEED and JOBQUEUE_TEST_STEPS override the seed and the number of steps.
 */
#include "contract/shared/random_workload.h"
#include "contract/shared/guarantees.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/record/id.h"

enum { JOBS = 4000, MAX_DELIVERIES = 64, WORKERS = 3, KEYS = 4, LEASE_MS = 100000 };

/* A DEAD job can be retried. A FINISHED job must never reappear. */
typedef enum { NOT_STORED, STORED, DEAD, FINISHED } expected_state;

typedef struct {
    char id[40];
    const char *queue;
    expected_state expected_state;
} known_job;

typedef struct {
    char id[40], queue[4];
    jobq_settlement s;
    int worker;
} delivery;

static struct {
    unsigned seed;
    known_job jobs[JOBS];
    int count, delivery_count;
    delivery deliveries[MAX_DELIVERIES];
    int stored, delivered, settled, stale, cancelled, retried, replaced, full;
} workload;

static const char *const queues[] = {"qa", "qb"};
static const char *const workers[WORKERS] = {"w0", "w1", "w2"};
static const char *const keys[KEYS] = {"k0", "k1", "k2", "k3"};

static unsigned random_below(unsigned n)
{
    workload.seed = workload.seed * 1103515245u + 12345u;
    return (workload.seed >> 16) % n;
}

static known_job *find_known_job(jobq_slice id)
{
    for (int i = 0; i < workload.count; i++)
        if (jobq__slice_equal(jobq__slice_text(workload.jobs[i].id), id))
            return &workload.jobs[i];
    return NULL;
}

/* Picks a random job, trying up to 30 times to find one in the wanted state. */
static known_job *pick_job(expected_state wanted)
{
    known_job *job = NULL;

    for (int i = 0; i < 30 && workload.count && (!job || job->expected_state != wanted); i++)
        job = &workload.jobs[random_below((unsigned)workload.count)];
    return job;
}

static void set_expected_state(const char *id, expected_state new_state)
{
    known_job *job = find_known_job(jobq__slice_text(id));

    if (job)
        job->expected_state = new_state;
}

/* ---- pushing --------------------------------------------------------------------------------- */

static void set_key(jobq_push *item)
{
    if (random_below(2))
        return;
    item->unique = TEXT(keys[random_below(KEYS)]);
    if (random_below(3) == 0)
        return;
    item->on_duplicate = JOBQ_DUPLICATE_REPLACE;
    item->max_wait_ms = random_below(2) ? 30000 : 0;
}

static void push_new(void)
{
    static const uint8_t priorities[] = {0, 0, 0, 5, 9};
    known_job *job = &workload.jobs[workload.count];
    jobq_push item;

    if (workload.count == JOBS)
        return;
    if (random_below(2))
        jobq__id_new_job(job->id);
    else
        snprintf(job->id, sizeof(job->id), "own-%d", workload.count);
    workload.count++;
    job->queue = queues[random_below(2)];
    item = job_item(job->id, job->queue);
    /* fresh_id marks an id as newly generated, so the driver may skip the duplicate check. */
    item.fresh_id = strncmp(job->id, "own", 3) != 0;
    item.priority = priorities[random_below(5)];
    item.delay_ms = random_below(3) ? 0 : 20000;
    set_key(&item);
    assert_ok(jobq__store_push(store, &item, 1));
    assert_int_not_equal(item.result, JOBQ_EEXISTS);
    workload.replaced += item.result == ITEM_REPLACED;
    workload.full += item.result == JOBQ_EFULL;
    if (item.result == 0 ||
        (item.result == ITEM_REPLACED && strcmp(item.key_owner, job->id) == 0)) {
        job->expected_state = STORED;
        workload.stored++;
    }
}

/* ---- reserving and settling ------------------------------------------------------------------ */

/* JOBQ_ELEASE is acceptable: a worker that lost its lease starts a new one. */
static void renew_lease(const char *worker, int64_t lease_ms)
{
    jobq_renewal r = {.worker = TEXT(worker), .lease_ms = lease_ms};
    const int rc = jobq__store_renew(store, &r);

    assert_true(rc == 0 || rc == JOBQ_ELEASE);
}

static void reserve_some(void)
{
    const int worker = (int)random_below(WORKERS);
    const char *queue = queues[random_below(2)];

    renew_lease(workers[worker], LEASE_MS);
    reserve_jobs(workers[worker], queue, 1 + random_below(3));
    for (const jobq_record *r = got.first; r; r = r->next) {
        delivery *picked = &workload.deliveries[workload.delivery_count < MAX_DELIVERIES
                                                    ? workload.delivery_count++
                                                    : (int)random_below(MAX_DELIVERIES)];
        known_job *job = find_known_job(r->id);

        assert_non_null(job);
        assert_int_not_equal(job->expected_state, NOT_STORED);
        if (job->expected_state == FINISHED)
            fail_msg("%s was delivered after it had finished", job->id);
        job->expected_state = STORED;
        workload.delivered++;
        *picked = (delivery){.s = settlement(r, JOBQ_OP_DONE), .worker = worker};
        snprintf(picked->id, sizeof(picked->id), "%s", job->id);
        snprintf(picked->queue, sizeof(picked->queue), "%s", queue);
    }
}

static void choose_op(jobq_settlement *s)
{
    static const uint8_t ops[] = {JOBQ_OP_DONE, JOBQ_OP_DONE,     JOBQ_OP_RETRY,   JOBQ_OP_REQUEUE,
                                  JOBQ_OP_DEAD, JOBQ_OP_FREE_KEY, JOBQ_OP_PROGRESS};

    s->op = ops[random_below(sizeof(ops))];
    s->error = s->history = s->stored_result = (jobq_slice){0};
    s->keep_ms = s->delay_ms = 0;
    s->keep_tombstone = false;
    s->reason = 1; /* attempts_exhausted */
    if (s->op == JOBQ_OP_PROGRESS)
        s->stored_result = TEXT("half");
    else if (s->op != JOBQ_OP_FREE_KEY && random_below(2))
        s->history = TEXT("entry");
    if (s->op == JOBQ_OP_DEAD)
        s->error = TEXT("error");
    if (s->op == JOBQ_OP_RETRY)
        s->delay_ms = random_below(2) ? 30000 : 0;
    s->awaits = s->op == JOBQ_OP_RETRY && random_below(2);
    if ((s->op == JOBQ_OP_DONE || s->op == JOBQ_OP_DEAD) && random_below(2))
        s->keep_ms = 60000;
    /* A tombstone is a done job that is kept without its body, so that its id stays in use. */
    s->keep_tombstone = s->op == JOBQ_OP_DONE && s->keep_ms && random_below(2);
}

static void settle_any(void)
{
    const int i =
        workload.delivery_count ? (int)random_below((unsigned)workload.delivery_count) : -1;
    jobq_settlement s;
    delivery picked;
    int rc;

    if (i < 0)
        return;
    picked = workload.deliveries[i];
    s = picked.s;
    s.id = jobq__slice_text(picked.id);
    s.queue = jobq__slice_text(picked.queue);
    choose_op(&s);
    rc = settle_with(workers[picked.worker], &s);
    assert_true(rc == 0 || rc == JOBQ_ELEASE);
    workload.settled += rc == 0;
    workload.stale += rc != 0;
    if (rc != 0 || (s.op != JOBQ_OP_FREE_KEY && s.op != JOBQ_OP_PROGRESS))
        workload.deliveries[i] = workload.deliveries[--workload.delivery_count];
    if (rc == 0 && s.op == JOBQ_OP_DONE)
        set_expected_state(picked.id, FINISHED);
    else if (rc == 0 && s.op == JOBQ_OP_DEAD)
        set_expected_state(picked.id, DEAD);
}

/* ---- attachments ----------------------------------------------------------------------------- */

static void attach_to_any(void)
{
    const known_job *job = pick_job(STORED);
    const jobq_kv item = {TEXT(keys[random_below(2)]), TEXT("value")};
    jobq_attachments a = {.writes = &item, .write_count = 1, .out = &got};

    if (!job)
        return;
    a.id = TEXT(job->id);
    a.queue = TEXT(job->queue);
    assert_ok(jobq__store_attachments(store, &a));
    assert_true(a.result == JOBQ_ENOTFOUND || (a.result == 0 && job->expected_state != FINISHED));
}

static void await_in_any(void)
{
    const delivery *picked;
    jobq_attachments a = {.awaited = TEXT(keys[random_below(2)]), .out = &got};

    if (workload.delivery_count == 0)
        return;
    picked = &workload.deliveries[random_below((unsigned)workload.delivery_count)];
    a.id = TEXT(picked->id);
    a.queue = TEXT(picked->queue);
    a.worker = TEXT(workers[picked->worker]);
    a.token = picked->s.token;
    assert_ok(jobq__store_attachments(store, &a));
    assert_true(a.result == 0 || a.result == JOBQ_ELEASE);
}

/* ---- administrative operations --------------------------------------------------------------- */

static void cancel_any(void)
{
    const known_job *job = pick_job(STORED);
    jobq_cancel_params c = {.reason = REASON_CANCELLED,
                            .keep_ms = random_below(2) ? 60000 : 0,
                            .history = TEXT("entry")};

    if (!job)
        return;
    c.id = jobq__slice_text(job->id);
    c.hard = random_below(2);
    assert_ok(jobq__store_cancel(store, &c));
    if (c.result != 0)
        return;
    assert_int_equal(job->expected_state, STORED);
    set_expected_state(job->id, DEAD);
    workload.cancelled++;
}

static void update_any_dead(void)
{
    const known_job *job = pick_job(DEAD);
    const int action = random_below(3) ? JOBQ_UPDATE_RETRY : JOBQ_UPDATE_DELETE;

    if (!job || update_dead_job(store, action, job->id, /* dry_run */ false) != 0)
        return;
    assert_int_equal(job->expected_state, DEAD);
    set_expected_state(job->id, action == JOBQ_UPDATE_RETRY ? STORED : FINISHED);
    workload.retried += action == JOBQ_UPDATE_RETRY;
}

static void clear_some(void)
{
    jobq_clear_params c = {.queue = TEXT(queues[random_below(2)]), .limit = 3};

    if (random_below(8) == 0)
        assert_ok(jobq__store_clear(store, &c));
}

static void set_random_capacity(void)
{
    static const int64_t values[] = {0, 0, 3, 40};
    jobq_capacity_params l = {.queue = TEXT(queues[random_below(2)]),
                              .value = values[random_below(4)]};

    assert_ok(jobq__store_capacity(store, &l));
}

/* Advances the clock so that leases, delays and retention periods can expire. */
static void advance_time(void)
{
    const int64_t ms = random_below(12) ? 25000 : LEASE_MS + 50000;

    pass_time(ms, ms);
    maintain_all();
}

static void step(void)
{
    static void (*const operations[])(void) = {
        push_new,     push_new,      push_new,        push_new,    reserve_some,
        reserve_some, reserve_some,  settle_any,      settle_any,  settle_any,
        settle_any,   cancel_any,    update_any_dead, clear_some,  set_random_capacity,
        advance_time, attach_to_any, attach_to_any,   await_in_any};

    operations[random_below(sizeof(operations) / sizeof(operations[0]))]();
}

/* ---- draining and final checks --------------------------------------------------------------- */

static int delete_dead(void)
{
    jobq_batch page = {.count = 0};
    jobq_list_params l = {.state = JOB_DEAD, .limit = 500, .keys_only = true, .out = &page};
    int n = 0;

    assert_ok(jobq__store_list(store, &l));
    for (const jobq_record *r = page.first; r; r = r->next)
        n += update_dead_job(store, JOBQ_UPDATE_DELETE, (const char *)r->id.p,
                             /* dry_run */ false) == 0;
    jobq__batch_free(&page);
    return n;
}

static void finish_queue(const char *queue)
{
    while (reserve_jobs("last", queue, 20) > 0)
        for (const jobq_record *r = got.first; r; r = r->next) {
            jobq_settlement s = settlement(r, JOBQ_OP_DONE);
            const known_job *job = find_known_job(r->id);

            if (job && job->expected_state == FINISHED)
                fail_msg("%s was delivered after it had finished", job->id);
            assert_int_equal(settle_with("last", &s), 0);
            if (job)
                set_expected_state(job->id, FINISHED);
        }
}

static void drain_store(void)
{
    for (int round = 0;
         round < 20 && (round < 3 || count_all_jobs("qa") + count_all_jobs("qb") > 0); round++) {
        pass_time(LEASE_MS + 100000, LEASE_MS + 100000);
        for (int i = 0; i < 5; i++)
            maintain_all();
        renew_lease("last", 3600000);
        finish_queue("qa");
        finish_queue("qb");
        delete_dead();
    }
    assert_int_equal(count_all_jobs("qa"), 0);
    assert_int_equal(count_all_jobs("qb"), 0);
}

/* Checks that no unique key was leaked. */
static void check_keys_free(const char *queue)
{
    char id[16];

    for (int i = 0; i < KEYS; i++) {
        jobq_push item;

        snprintf(id, sizeof(id), "free-%s-%d", queue, i);
        item = job_item(id, queue);
        item.unique = TEXT(keys[i]);
        if (push_item(&item) != 0)
            fail_msg("the key %s of %s is still owned by \"%s\"", keys[i], queue, item.key_owner);
    }
    finish_queue(queue);
}

static void check_capacity_free(const char *queue)
{
    jobq_capacity_params l = {.queue = TEXT(queue), .value = 3};
    char id[16];

    assert_ok(jobq__store_capacity(store, &l));
    for (int i = 0; i < 4; i++) {
        jobq_push item;

        snprintf(id, sizeof(id), "fill-%s-%d", queue, i);
        item = job_item(id, queue);
        assert_int_equal(push_item(&item), i < 3 ? 0 : JOBQ_EFULL);
    }
    finish_queue(queue);
    l.value = 0;
    assert_ok(jobq__store_capacity(store, &l));
}

void run_random_workload(int steps)
{
    memset(&workload, 0, sizeof(workload));
    workload.seed = jobq_test_seed();
    for (int i = 0; i < steps; i++)
        step();
    print_message("%d stored, %d replaced, %d full, %d delivered, %d settled, %d stale, %d "
                  "cancelled, %d retried\n",
                  workload.stored, workload.replaced, workload.full, workload.delivered,
                  workload.settled, workload.stale, workload.cancelled, workload.retried);
    contract_check();
    for (size_t i = 0; i < 2; i++) {
        jobq_capacity_params l = {.queue = TEXT(queues[i])};

        assert_ok(jobq__store_capacity(store, &l));
    }
    drain_store();
    for (size_t i = 0; i < 2; i++) {
        check_keys_free(queues[i]);
        check_capacity_free(queues[i]);
        assert_int_equal(count_all_jobs(queues[i]), 0);
        assert_string_equal(audit_orphans(queues[i]), "");
    }
    contract_check();
}

static int env_int(const char *variable, int default_value)
{
    const char *text = getenv(variable);

    return text && text[0] ? atoi(text) : default_value;
}

/* Rules B4, B6, C3. */
void test_random_workload_leaks_nothing(void **state)
{
    (void)state;
    run_random_workload(env_int("JOBQUEUE_TEST_STEPS", 700));
}
