/* SPDX-License-Identifier: MIT
 *
 * Controlling running workers through the store: pause, restart and cancel (rules L1 to L3, H2, G3,
 * G5).
 */
#include "harness/actions.h"
#include "harness/stores.h"
#include "integration/pool.h"

#include "util/clock.h"

typedef struct {
    server *server; /* dedicated server, or NULL */
    pool pool, other;
} fixture;

static int set_up(void **state)
{
    static fixture f;

    memset(&f, 0, sizeof(f));
    pool_open(&f.pool);
    *state = &f;
    return 0;
}

static int set_up_server(void **state)
{
    static fixture f;

    memset(&f, 0, sizeof(f));
    f.server = store_start_durable(*(store_kind *)*state, /* shiftable_clock */ false);
    pool_open_at(&f.pool,
                 dsn_with_options(server_dsn(f.server), "read_timeout=2&connect_timeout=2"), NULL);
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    pool_close(&f->pool);
    if (f->other.queue)
        pool_close(&f->other);
    if (f->server)
        server_remove(f->server);
    return 0;
}

/* ---- helpers --------------------------------------------------------------------------------- */

static void pause_queue(pool *p, const char *name, int64_t ttl_ms)
{
    assert_ok(jobq_queue_pause(p->queue, name, name ? strlen(name) : 0, ttl_ms));
}

static void resume_queue(pool *p, const char *name)
{
    assert_ok(jobq_queue_resume(p->queue, name, name ? strlen(name) : 0));
}

static int cancel_job(pool *p, const char *id, bool force)
{
    return (int)assert_ok(jobq_test_cancel(p->queue, id, /* hard */ force));
}

/* Interrupts the job that is running. */
static void stop_worker_forcibly(pool *p)
{
    pool_signal(p, SIGTERM);
    wait_until(pool_output_contains(p, "Waiting for")); /* simultaneous signals count as one */
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_INTERRUPTED);
}

static bool is_idle(pool *p)
{
    return pool_ledger_count(p, "end noop") >= 1 && pool_stat(p, JOBQ_STAT_RESERVED) == 0;
}

/* Starts a worker and waits until it is idle. */
static void start_idle(pool *p, const char *options)
{
    pool_push(p, "noop", 0, NULL);
    pool_start(p, options);
    wait_until(is_idle(p));
}

static bool starts_within(const pool *p, const char *prefix, int n, int64_t ms)
{
    const int64_t end_ms = jobq__clock_mono_ms() + ms;

    while (jobq__clock_mono_ms() < end_ms) {
        if (pool_ledger_count(p, prefix) >= n)
            return true;
        usleep(20000);
    }
    return false;
}

/* Returns "STATE REASON", such as "dead cancelled", or "gone" if the job is not found. */
static const char *state_and_reason(pool *p, const char *id)
{
    static char text[128];
    jobq_info *info = NULL;

    if (jobq_queue_find(p->queue, id, strlen(id), &info) < 0)
        return "gone";
    snprintf(text, sizeof(text), "%s %s",
             jobq_state_name((jobq_state)jobq_info_number(info, JOBQ_INFO_STATE)),
             jobq_info_text(info, JOBQ_INFO_REASON, NULL)
                 ? jobq_info_text(info, JOBQ_INFO_REASON, NULL)
                 : "");
    jobq_info_free(info);
    return text;
}

static bool is_cancelled(pool *p, const char *id)
{
    return strcmp(state_and_reason(p, id), "dead cancelled") == 0;
}

/* Returns the outcome of the job's last attempt, or "" if there is none. */
static const char *last_outcome(pool *p, const char *id)
{
    static char text[64];
    jobq_attempt attempt = {.outcome = ""};
    jobq_info *info = NULL;

    assert_ok(jobq_queue_find(p->queue, id, strlen(id), &info));
    for (size_t i = 0; jobq_info_attempt(info, i, &attempt); i++)
        ;
    snprintf(text, sizeof(text), "%s", attempt.outcome);
    jobq_info_free(info);
    return text;
}

/* ---- pause (rule L1) ------------------------------------------------------------------------- */

/* A pause stops fetching and requeues unstarted jobs without using a try. Running jobs finish, and
 * pushes still succeed. Rule L1. */
static void test_pause_lets_running_jobs_finish(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char last[JOBQ_ID_SIZE];

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 2);
    pool_start(p, "processes=2 prefetch=20");
    wait_until(pool_ledger_count(p, "begin sleep") == 2);
    pool_push_many(p, "noop", 0, NULL, 9);
    strcpy(last, pool_push(p, "noop", 0, NULL));
    pause_queue(p, "default", /* ttl_ms */ 0);
    wait_until(pool_output_contains(p, "Paused: default"));
    wait_until(pool_stat(p, JOBQ_STAT_READY) == 10);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 0);
    pool_assert_job(p, last, "ready failures=0 crashes=0 ");
    pool_push(p, "noop", 0, NULL);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end sleep") == 2);
    assert_false(starts_within(p, "begin noop", 1, 1000));
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 11);
    resume_queue(p, "default");
    wait_until(pool_output_contains(p, "Resumed: default"));
    wait_until(pool_ledger_count(p, "end noop") == 11);
    pool_stop(p);
}

/* Prefetched jobs are requeued while the current job is still running, and never start. Rule L1. */
static void test_pause_requeues_prefetched(void **state)
{
    pool *p = &((fixture *)*state)->pool;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 6);
    pool_start(p, "processes=1 prefetch=20");
    wait_until(pool_ledger_count(p, "begin sleep") >= 1);
    pause_queue(p, NULL, /* ttl_ms */ 0);
    wait_until(pool_output_contains(p, "Paused: "));
    wait_until(pool_stat(p, JOBQ_STAT_READY) == 5);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end sleep") >= 1);
    assert_false(starts_within(p, "begin sleep", 2, 500));
    pool_stop(p);
    resume_queue(p, NULL);
}

/* Rule H2: SIGUSR2 also requeues prefetched jobs. */
static void test_usr2_requeues_prefetched(void **state)
{
    pool *p = &((fixture *)*state)->pool;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 6);
    pool_start(p, "processes=1 prefetch=20");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    pool_signal(p, SIGUSR2);
    wait_until(pool_stat(p, JOBQ_STAT_READY) == 5);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 1);
    stop_worker_forcibly(p);
}

/* An idle worker waits for the queues that are not paused. Rule L1. */
static void test_other_queues_are_served_during_pause(void **state)
{
    pool *p = &((fixture *)*state)->pool;

    p->queues[0] = "mail";
    p->queues[1] = "default";
    pause_queue(p, "mail", /* ttl_ms */ 0);
    start_idle(p, "processes=1 sleep=3600 lease=3600");
    wait_until(pool_output_contains(p, "Paused: mail"));
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 2);
    pool_stop(p);
}

/* A pause with a TTL expires by the store's clock. Rule L1. */
static void test_pause_expires_after_ttl(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    int64_t start_ms;

    start_idle(p, "processes=1");
    start_ms = jobq__clock_mono_ms();
    pause_queue(p, "default", /* ttl_ms */ 2500);
    wait_until(pool_output_contains(p, "Paused: default"));
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 2);
    assert_true(jobq__clock_mono_ms() - start_ms >= 2400);
    wait_until(pool_output_contains(p, "Resumed: default"));
    pool_stop(p);
}

/* A paused worker exits after stop_when_empty_for. At each heartbeat it still looks for pending
 * failure hooks (callbacks for dead jobs, rule F6), which must not count as activity and restart
 * that timer. Rule G3. */
static void test_idle_timeout_applies_while_paused(void **state)
{
    pool *p = &((fixture *)*state)->pool;

    pause_queue(p, NULL, /* ttl_ms */ 0);
    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1 lease=3 stop_when_empty_for=3");
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 0);
}

/* A worker with the option `force` ignores a global pause but not a queue's pause. Pauses survive
 * worker restarts. Rule L1. */
static void test_force_ignores_only_global_pause(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;

    pause_queue(p, NULL, /* ttl_ms */ 0);
    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1");
    assert_false(starts_within(p, "begin noop", 1, 1500));
    pool_stop(p);
    pool_start(p, "processes=1");
    assert_false(starts_within(p, "begin noop", 1, 1500));
    pool_open_at(&f->other, p->dsn, NULL);
    pool_start(&f->other, "processes=1 force=1");
    wait_until(pool_ledger_count(&f->other, "end noop") == 1);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 0);
    pause_queue(p, "default", /* ttl_ms */ 0);
    wait_until(pool_output_contains(&f->other, "Paused: default"));
    pool_push(p, "noop", 0, NULL);
    assert_false(starts_within(&f->other, "begin noop", 2, 1000));
    assert_code(jobq_queue_resume(p->queue, "default", 7), JOBQ_EINCOMPLETE);
    wait_until(pool_ledger_count(&f->other, "end noop") == 2);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 0);
    pool_stop(&f->other);
    pool_push(p, "noop", 0, NULL);
    resume_queue(p, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 1);
    pool_stop(p);
}

/* Rule G3: a paused queue counts as empty, and the worker's last log line names it. */
static void test_paused_queue_counts_as_empty(void **state)
{
    pool *p = &((fixture *)*state)->pool;

    p->queues[0] = "mail";
    p->queues[1] = "default";
    pause_queue(p, "mail", /* ttl_ms */ 0);
    pool_push(p, "noop", 0, "queue=mail");
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 1);
    assert_true(pool_output_contains(p, "Stopping: the queues are empty (paused: mail)"));
    pause_queue(p, NULL, /* ttl_ms */ 0);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_true(pool_output_contains(p, "Stopping: the queues are empty (paused: mail, default)"));
    assert_int_equal(pool_run(p, "processes=0 once=1"), 0);
    assert_code(jobq_queue_resume(p->queue, "mail", 4), JOBQ_EINCOMPLETE);
    resume_queue(p, NULL);
    assert_int_equal(pool_run(p, "processes=0 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 2);
}

/* Rule G5: the worker is ready as long as one of its queues is not paused. */
static void test_not_ready_while_all_are_paused(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char file[300], options[400];

    snprintf(file, sizeof(file), "%s.ready", p->ledger);
    snprintf(options, sizeof(options), "processes=1 ready_file=%s", file);
    p->queues[0] = "mail";
    p->queues[1] = "default";
    pool_start(p, options);
    wait_until(access(file, F_OK) == 0);
    pause_queue(p, "mail", /* ttl_ms */ 0);
    wait_until(pool_output_contains(p, "Paused: mail"));
    assert_int_equal(access(file, F_OK), 0);
    pause_queue(p, "default", /* ttl_ms */ 0);
    wait_until(access(file, F_OK) != 0);
    resume_queue(p, "mail");
    wait_until(access(file, F_OK) == 0);
    pool_stop(p);
}

/* ---- restart (rule L2) ----------------------------------------------------------------------- */

/* Workers finish running jobs, requeue the rest and exit with 0. Later workers are unaffected. Rule
 * L2. */
static void test_restart_stops_running_workers(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool, *idle = &f->other;

    pool_open_at(idle, p->dsn, NULL);
    start_idle(idle, "processes=2");
    pool_push(p, "sleep", 1, NULL);
    wait_until(pool_ledger_count(idle, "end sleep") == 1);
    pool_signal(idle, SIGUSR2); /* pause it, so that the other worker gets the jobs */
    wait_until(pool_output_contains(idle, "Paused"));
    pool_push_many(p, "sleep", PAST_STOP, NULL, 4);
    pool_start(p, "processes=1 prefetch=20");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    pool_signal(idle, SIGCONT);
    wait_until(pool_output_contains(idle, "Resumed"));
    pool_signal(idle, SIGUSR2);
    assert_ok(jobq_queue_restart_selected(p->queue, NULL, 0, NULL, 0));
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_wait(idle), 0);
    assert_true(pool_output_contains(p, "Stopping: restart requested"));
    assert_true(pool_output_contains(idle, "Stopping: restart requested"));
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 1);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0);
    assert_ok(jobq_queue_clear(p->queue, "default", 7, NULL, NULL));
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "processes=4 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 1);
}

/* An idle worker reacts to a restart without waiting for a heartbeat. Rule L2. */
static void test_restart_idle_worker(void **state)
{
    pool *p = &((fixture *)*state)->pool;

    start_idle(p, "processes=2 lease=3600");
    assert_ok(jobq_queue_restart_selected(p->queue, NULL, 0, NULL, 0));
    assert_int_equal(pool_wait(p), 0);
    assert_true(pool_output_contains(p, "Stopping: restart requested"));
}

/* ---- cancel (rule L3) ------------------------------------------------------------------------ */

/* Rule L3. */
static void test_cancel_waiting_job(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char ready[JOBQ_ID_SIZE], delayed[JOBQ_ID_SIZE];

    strcpy(ready, pool_push(p, "noop", 0, NULL));
    strcpy(delayed, pool_push(p, "noop", 0, "delay=3600"));
    assert_int_equal(cancel_job(p, ready, /* force */ false), JOBQ_JOB_CHANGED);
    assert_int_equal(cancel_job(p, delayed, /* force */ true), JOBQ_JOB_CHANGED);
    assert_string_equal(state_and_reason(p, ready), "dead cancelled");
    assert_string_equal(state_and_reason(p, delayed), "dead cancelled");
    assert_string_equal(last_outcome(p, ready), "stopped");
    assert_int_equal(jobq_test_cancel(p->queue, ready, /* hard */ false), JOBQ_SKIP_WRONG_STATE);
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 1);
}

/* A cancelled job that was prefetched never starts, but the other prefetched jobs do. Rule L3. */
static void test_cancelled_prefetched_job_never_starts(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char id[JOBQ_ID_SIZE];
    bool was_reserved;

    pool_push(p, "sleep", UNTIL_GATE, NULL);
    pool_push_many(p, "noop", 0, NULL, 2);
    strcpy(id, pool_push(p, "cancel_ignore", 0, NULL));
    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1 prefetch=20");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    /* On a slow machine, the worker has already requeued the job. */
    was_reserved = cancel_job(p, id, /* force */ false) == JOBQ_JOB_REQUESTED;
    wait_until(is_cancelled(p, id));
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end noop") == 3);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin cancel_ignore"), 0);
    if (was_reserved)
        assert_string_equal(last_outcome(p, id), "stopped");
    pool_assert_job(p, id, "dead failures=0 crashes=0 ");
}

/* The handler sees the cancellation. If it returns normally, the job still succeeds. Rule L3. */
static void test_cancelled_job_may_still_succeed(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "cancel_ignore", UNTIL_GATE, NULL));
    pool_push(p, "cancel_ignore", UNTIL_GATE, NULL);
    pool_start(p, "processes=2 lease=3600");
    wait_until(pool_ledger_count(p, "begin cancel_ignore") == 2);
    /* Let the next heartbeat pass, so that only a notification can deliver the cancellation. */
    usleep(2500000);
    assert_int_equal(cancel_job(p, id, /* force */ false), JOBQ_JOB_REQUESTED);
    wait_until(pool_ledger_count(p, "noticed-cancel") == 1);
    assert_int_equal(pool_ledger_count(p, "end cancel_ignore"), 0);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end cancel_ignore") == 2);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    assert_int_equal(pool_ledger_count(p, "noticed-cancel"), 1);
    pool_stop(p);
}

/* A cancelled job that fails or is released becomes dead, even if it has tries left. Rule L3. */
static void test_cancelled_job_is_not_retried(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char failing[JOBQ_ID_SIZE], releasing[JOBQ_ID_SIZE];

    strcpy(failing, pool_push(p, "cancel_fail", UNTIL_GATE, NULL));
    strcpy(releasing, pool_push(p, "cancel_release", UNTIL_GATE, NULL));
    pool_start(p, "processes=2 verbose=1");
    wait_until(pool_ledger_count(p, "begin") == 2);
    cancel_job(p, failing, /* force */ false);
    cancel_job(p, releasing, /* force */ false);
    wait_until(pool_ledger_count(p, "noticed-cancel") == 2);
    pool_open_gate(p);
    wait_until(is_cancelled(p, failing));
    wait_until(is_cancelled(p, releasing));
    assert_string_equal(last_outcome(p, failing), "failed");
    assert_string_equal(last_outcome(p, releasing), "released");
    wait_until(pool_output_contains(p, "Cancelled: cancel_fail"));
    assert_true(pool_output_contains(p, ": aborted after cancellation"));
    assert_true(pool_output_contains(p, "Cancelled: cancel_release"));
    pool_stop(p);
}

/* A hard cancellation interrupts the handler, and kills it if necessary. Other jobs continue. Rule
 * L3. */
static void test_forced_cancel_interrupts_handler(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char sleeping[JOBQ_ID_SIZE], unresponsive[JOBQ_ID_SIZE], ignoring[JOBQ_ID_SIZE];

    strcpy(sleeping, pool_push(p, "sleep", UNTIL_GATE, NULL));
    strcpy(unresponsive, pool_push(p, "unresponsive", UNTIL_GATE, "tries=1"));
    strcpy(ignoring, pool_push(p, "ignore_interrupt", UNTIL_GATE, NULL));
    pool_push(p, "cancel_ignore", UNTIL_GATE, NULL);
    pool_start(p, "processes=4 timeout_grace=0.5");
    wait_until(pool_ledger_count(p, "begin") == 4);
    cancel_job(p, sleeping, /* force */ true);
    wait_until(is_cancelled(p, sleeping));
    assert_int_equal(cancel_job(p, unresponsive, /* force */ true), JOBQ_JOB_REQUESTED);
    assert_int_equal(cancel_job(p, ignoring, /* force */ false), JOBQ_JOB_REQUESTED);
    assert_int_equal(cancel_job(p, ignoring, /* force */ true), JOBQ_JOB_REQUESTED);
    wait_until(is_cancelled(p, unresponsive));
    wait_until(is_cancelled(p, ignoring));
    assert_string_equal(last_outcome(p, sleeping), "stopped");
    assert_string_equal(last_outcome(p, unresponsive), "stopped");
    pool_assert_job(p, unresponsive, "dead failures=0 crashes=0 ");
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end cancel_ignore") == 1);
    assert_int_equal(pool_ledger_count(p, "noticed-cancel"), 0);
    pool_stop(p);
    assert_true(pool_output_contains(p, "Cancelled: unresponsive"));
}

/* A replacement dispatcher reads the pending cancellation from the store. Rule L3. */
static void test_cancel_survives_dispatcher_crash(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "cancel_fail", UNTIL_GATE, NULL));
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin cancel_fail") == 1);
    cancel_job(p, id, /* force */ false);
    wait_until(pool_ledger_count(p, "noticed-cancel") == 1);
    wait_until(pool_kill(pool_dispatcher(p)));
    pool_open_gate(p);
    wait_until(is_cancelled(p, id));
    assert_string_equal(last_outcome(p, id), "failed");
    pool_stop(p);
}

/* If the whole worker dies, the next worker buries the cancelled job without starting it. Rule
 * L3. */
static void test_cancel_survives_worker_crash(void **state)
{
    pool *p = &((fixture *)*state)->pool;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "unresponsive", UNTIL_GATE, NULL));
    pool_start(p, "processes=1 lease=2");
    wait_until(pool_ledger_count(p, "begin unresponsive") == 1);
    assert_int_equal(cancel_job(p, id, /* force */ false), JOBQ_JOB_REQUESTED);
    pool_kill_all(p);
    assert_int_equal(pool_wait(p), 1000 + SIGKILL); /* 1000 + N: killed by signal N */
    pool_start(p, "processes=1 lease=2");
    wait_until(is_cancelled(p, id));
    assert_int_equal(pool_ledger_count(p, "begin unresponsive"), 1);
    wait_until(pool_output_contains(p, "Cancelled: unresponsive"));
    pool_stop(p);
}

/* A cancelled job that fails during an outage is buried when the store recovers. Rule L3. */
static void test_cancel_survives_outage(void **state)
{
    fixture *f = *state;
    pool *p = &f->pool;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "cancel_fail", UNTIL_GATE, NULL));
    pool_start(p, "processes=1 max_reserve_failures=0");
    wait_until(pool_ledger_count(p, "begin") == 1);
    cancel_job(p, id, /* force */ false);
    wait_until(pool_ledger_count(p, "noticed-cancel") == 1);
    server_stop(f->server);
    wait_until(pool_output_contains(p, "error: store call failed"));
    pool_open_gate(p);
    usleep(1000000); /* the outage outlasts the job */
    server_restart(f->server);
    wait_until(is_cancelled(p, id));
    pool_stop(p);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_pause_lets_running_jobs_finish),
        STORE_TEST(test_pause_requeues_prefetched),
        STORE_TEST(test_usr2_requeues_prefetched),
        STORE_TEST(test_other_queues_are_served_during_pause),
        STORE_TEST(test_pause_expires_after_ttl),
        STORE_TEST(test_force_ignores_only_global_pause),
        STORE_TEST(test_paused_queue_counts_as_empty),
        STORE_TEST(test_idle_timeout_applies_while_paused),
        STORE_TEST(test_not_ready_while_all_are_paused),
        STORE_TEST(test_restart_stops_running_workers),
        STORE_TEST(test_restart_idle_worker),
        STORE_TEST(test_cancel_waiting_job),
        STORE_TEST(test_cancelled_prefetched_job_never_starts),
        STORE_TEST(test_cancelled_job_may_still_succeed),
        STORE_TEST(test_cancelled_job_is_not_retried),
        STORE_TEST(test_forced_cancel_interrupts_handler),
        STORE_TEST(test_cancel_survives_dispatcher_crash),
        STORE_TEST(test_cancel_survives_worker_crash),
    };
    static const store_test server_tests[] = {STORE_TEST(test_cancel_survives_outage)};
    const int failed = stores_run_on_all("integration/control", tests,
                                         sizeof(tests) / sizeof(tests[0]), set_up, tear_down);

    return stores_run_on_servers("integration/control", server_tests, 1, set_up_server,
                                 tear_down) ||
           failed;
}
