/* SPDX-License-Identifier: MIT
 *
 * Table-driven tests of the worker loop's policy: rules C9, G3, H1, H2, J1, J2, K1. Each case
 * modifies the state of an idle, connected worker and lists the expected actions.
 */
#include "harness/harness.h"

#include <string.h>

#include "worker/ipc/control_block.h"
#include "worker/scheduler/policy.h"

enum { NOW = 10000 };

static const jobq__policy_input quiet = {
    .now_ms = NOW,
    .started_ms = 1000,
    .lease_ms = 30000,
    .demand = 2,
    .idle_children = 2,
    .max_reserve_failures = 5,
    .renew_at_ms = NOW + 8000,
    .store_empty = true,
};

typedef struct {
    const char *name;
    void (*change)(jobq__policy_input *s);
    jobq__actions want;
} step_case;

#define CHANGE(name, ...)                   \
    static void name(jobq__policy_input *s) \
    {                                       \
        __VA_ARGS__;                        \
    }

CHANGE(nothing, (void)s)
CHANGE(woken, s->woken = true)
CHANGE(more_there, s->store_empty = false)
CHANGE(prefetch, s->store_empty = false; s->demand = 200; s->prefetched = 50)
CHANGE(full, s->store_empty = false; s->demand = 0; s->idle_children = 0; s->jobs_assigned = 2)
CHANGE(prefetch_demand_only, s->demand = 5; s->idle_children = 0; s->jobs_assigned = 2)
CHANGE(results, s->unsettled = 3; s->jobs_assigned = 1)
CHANGE(lease_due, s->renew_at_ms = NOW)
CHANGE(due_soon, s->maintain_at_ms = NOW + 120)
CHANGE(due_now, s->maintain_at_ms = NOW - 1)
CHANGE(resting, s->store_empty = false; s->rest_until_ms = NOW + 70)

CHANGE(once_fresh, s->once = true; s->store_empty = false)
CHANGE(once_running, s->once = true; s->store_empty = false; s->jobs_assigned = 1;
       s->idle_children = 1; s->demand = 1)
CHANGE(once_ran, s->once = true; s->jobs_run = 1)
CHANGE(once_none, s->once = true)
CHANGE(max_near, s->max_jobs = 10; s->jobs_run = 7; s->jobs_assigned = 2; s->store_empty = false;
       s->demand = 100)
CHANGE(max_held, s->max_jobs = 10; s->jobs_run = 7; s->jobs_assigned = 2; s->prefetched = 1;
       s->store_empty = false; s->demand = 100)
CHANGE(max_reached, s->max_jobs = 10; s->jobs_run = 10)
CHANGE(time_up, s->max_time_ms = 9000)
CHANGE(time_near, s->max_time_ms = 9040)
CHANGE(time_up_in_outage, s->max_time_ms = 9000; s->reserve_failures = 2;
       s->retry_at_ms = NOW + 3000)
CHANGE(both_limits, s->max_time_ms = 9000; s->max_jobs = 3; s->jobs_run = 3)
CHANGE(empty, s->stop_when_empty = true)
CHANGE(empty_but_running, s->stop_when_empty = true; s->jobs_assigned = 1;
       s->demand = s->idle_children = 1)
CHANGE(empty_but_unsettled, s->stop_when_empty = true; s->unsettled = 1)
CHANGE(empty_but_due, s->stop_when_empty = true; s->maintain_at_ms = NOW)
CHANGE(empty_but_unread, s->stop_when_empty = true; s->store_empty = false)
CHANGE(empty_but_locked, s->stop_when_empty = true; s->skipped_locked = true)
CHANGE(empty_in_outage, s->stop_when_empty = true; s->reserve_failures = 1;
       s->retry_at_ms = NOW + 500)
CHANGE(empty_for_not_yet, s->stop_when_empty_for_ms = 3000; s->empty_since_ms = NOW - 2900)
CHANGE(empty_for_both, s->stop_when_empty = true; s->stop_when_empty_for_ms = 3000;
       s->empty_since_ms = NOW - 2900)
CHANGE(empty_for, s->stop_when_empty_for_ms = 3000; s->empty_since_ms = NOW - 3000)

CHANGE(term_idle, s->stop = JOBQ__SHUTDOWN_DRAIN)
CHANGE(term_running, s->stop = JOBQ__SHUTDOWN_DRAIN; s->jobs_assigned = 2;
       s->demand = s->idle_children = 0; s->store_empty = false)
CHANGE(term_held, s->stop = JOBQ__SHUTDOWN_DRAIN; s->prefetched = 4)
CHANGE(held_alone, s->prefetched = 3; s->demand = s->idle_children = 0)
CHANGE(term_results, s->stop = JOBQ__SHUTDOWN_DRAIN; s->unsettled = 4)
CHANGE(term_twice, s->stop = JOBQ__SHUTDOWN_HARD; s->jobs_assigned = 1)
CHANGE(term_no_maintenance, s->stop = JOBQ__SHUTDOWN_DRAIN; s->jobs_assigned = 1;
       s->maintain_at_ms = NOW - 5)
CHANGE(term_limits, s->stop = JOBQ__SHUTDOWN_DRAIN; s->jobs_assigned = 1; s->max_time_ms = 1;
       s->stop_when_empty = true)
CHANGE(paused_idle, s->paused = true; s->store_empty = false)
CHANGE(paused_held, s->paused = true; s->prefetched = 3; s->jobs_assigned = 1)
CHANGE(paused_empty, s->paused = true; s->stop_when_empty = true)

CHANGE(all_paused, s->all_paused = true; s->store_empty = false; s->control_at_ms = NOW + 300)
CHANGE(all_paused_poll_due, s->all_paused = true; s->control_at_ms = NOW)
CHANGE(all_paused_empty, s->all_paused = true; s->store_empty = false; s->stop_when_empty = true)
CHANGE(control_changed_and_empty, s->control_changed_at_ms = 1; s->stop_when_empty = true)
CHANGE(pause_ends, s->all_paused = true; s->pause_end_ms = NOW + 30)
CHANGE(control_changed, s->control_changed_at_ms = 1)
CHANGE(control_changed_again, s->control_changed_at_ms = NOW + 60)
CHANGE(control_changed_in_outage, s->control_changed_at_ms = 1; s->reserve_failures = 1;
       s->retry_at_ms = NOW + 700)
CHANGE(busy_poll_due, s->jobs_assigned = 2; s->demand = s->idle_children = 0;
       s->control_at_ms = NOW - 1)
CHANGE(busy_poll_soon, s->jobs_assigned = 2; s->demand = s->idle_children = 0;
       s->control_at_ms = NOW + 20)
CHANGE(busy_and_exchange, s->jobs_assigned = 2; s->unsettled = 2; s->control_at_ms = NOW - 1)
CHANGE(idle_poll_due, s->control_at_ms = NOW - 1)
CHANGE(draining_poll_due, s->stop = JOBQ__SHUTDOWN_DRAIN; s->jobs_assigned = 1;
       s->control_at_ms = NOW - 1)
CHANGE(drained, s->stop = JOBQ__SHUTDOWN_DRAIN; s->unsettled = 1; s->control_at_ms = NOW - 1;
       s->control_changed_at_ms = 1)
CHANGE(restart, s->restart = true; s->max_jobs = 1; s->jobs_run = 1; s->jobs_assigned = 1)

CHANGE(outage, s->reserve_failures = 1; s->retry_at_ms = NOW + 700; s->store_empty = false)
CHANGE(outage_results, s->reserve_failures = 1; s->retry_at_ms = NOW + 700;
       s->unsettled = s->results = 2)
CHANGE(outage_retry, s->reserve_failures = 1; s->retry_at_ms = NOW; s->store_empty = false)
CHANGE(outage_lease, s->reserve_failures = 1; s->retry_at_ms = NOW + 700; s->renew_at_ms = NOW - 1)
CHANGE(outage_renewable, s->reserve_failures = 1; s->retry_at_ms = NOW + 700;
       s->renew_at_ms = NOW - 1; s->renewable = true)
CHANGE(outage_renewable_soon, s->reserve_failures = 1; s->retry_at_ms = NOW + 700;
       s->renew_at_ms = NOW + 300; s->renewable = true)
CHANGE(outage_over, s->reserve_failures = 1; s->retry_at_ms = NOW - 700; s->jobs_assigned = 2;
       s->demand = s->idle_children = 0; s->woken = true)
CHANGE(outage_five_failures, s->reserve_failures = 5; s->retry_at_ms = NOW + 700)
CHANGE(outage_no_failure_limit, s->reserve_failures = 500; s->max_reserve_failures = 0;
       s->retry_at_ms = NOW + 700)
CHANGE(stopped_in_outage, s->stop = JOBQ__SHUTDOWN_DRAIN; s->reserve_failures = 5;
       s->retry_at_ms = NOW + 700; s->idle_since_ms = NOW)
CHANGE(stopped_hiccup, s->stop = JOBQ__SHUTDOWN_DRAIN; s->reserve_failures = 1;
       s->retry_at_ms = NOW + 700; s->idle_since_ms = NOW - 100; s->unsettled = 1)
CHANGE(stopped_long_wait, s->stop = JOBQ__SHUTDOWN_DRAIN; s->reserve_failures = 3;
       s->retry_at_ms = NOW + 30000; s->idle_since_ms = NOW - 1000; s->in_doubt = true)
CHANGE(stopped_idle, s->stop = JOBQ__SHUTDOWN_DRAIN; s->reserve_failures = 1;
       s->retry_at_ms = NOW + 700; s->idle_since_ms = NOW)
CHANGE(stopped_results, s->stop = JOBQ__SHUTDOWN_DRAIN; s->reserve_failures = 5;
       s->retry_at_ms = NOW + 700; s->unsettled = s->results = 2; s->idle_since_ms = 1)
CHANGE(stopped_lost, s->stop = JOBQ__SHUTDOWN_DRAIN; s->reserve_failures = 9;
       s->retry_at_ms = NOW + 700; s->unsettled = s->results = 2; s->idle_since_ms = 1000;
       s->lease_ms = 9000)
CHANGE(limit_in_outage, stopped_lost(s); s->max_reserve_failures = 0)
CHANGE(signal_in_outage, limit_in_outage(s); s->stop_requested = true)

CHANGE(hooks_poll_due, s->poll_hooks = true)
CHANGE(hooks_by_turns, s->poll_hooks = s->fetched_hooks = true; s->store_empty = false)
CHANGE(hooks_first, s->poll_hooks = true; s->store_empty = false)
CHANGE(hooks_no_demand, s->poll_hooks = true; s->demand = s->idle_children = 0;
       s->jobs_assigned = 2)
CHANGE(hooks_stopped, s->stop = JOBQ__SHUTDOWN_DRAIN; s->poll_hooks = true)
CHANGE(hooks_paused, s->paused = s->poll_hooks = true)
CHANGE(hooks_all_paused, s->all_paused = s->poll_hooks = true)
CHANGE(hooks_pending_once, s->once = s->hooks_pending = s->poll_hooks = true; s->jobs_run = 1)
CHANGE(hooks_pending_running, s->max_jobs = s->jobs_run = 3; s->hooks_pending = true;
       s->jobs_assigned = s->hooks_unfinished = 1; s->idle_children = s->demand = 1)
CHANGE(hooks_expected, s->max_jobs = s->jobs_run = 3; s->hooks_expected = true; s->unsettled = 1)
CHANGE(hooks_pending_empty, s->stop_when_empty = s->hooks_pending = true; s->hooks_at_ms = NOW + 70)
CHANGE(hooks_beside_the_last, s->max_jobs = 3; s->jobs_run = 2;
       s->jobs_assigned = s->hooks_unfinished = 1; s->idle_children = s->demand = 1;
       s->store_empty = false)
CHANGE(hooks_pending_in_outage, s->once = s->hooks_pending = true; s->jobs_run = 1;
       s->reserve_failures = 1; s->retry_at_ms = NOW + 700)
CHANGE(vetoed, s->vetoed = true; s->demand = s->idle_children = 0; s->store_empty = false)
CHANGE(vetoed_empty, s->vetoed = s->stop_when_empty = true; s->demand = s->idle_children = 0;
       s->store_empty = false)

CHANGE(keys, s->pending_starts = 1; s->prefetched = 1; s->demand = s->idle_children = 1)
CHANGE(keys_in_outage, s->pending_starts = 1; s->prefetched = 1; s->reserve_failures = 1;
       s->retry_at_ms = NOW + 30)
CHANGE(progress_due, s->progress_at_ms = NOW - 5; s->jobs_assigned = 2;
       s->demand = s->idle_children = 0)
CHANGE(progress_due_soon, s->progress_at_ms = NOW + 20; s->jobs_assigned = 2;
       s->demand = s->idle_children = 0)
CHANGE(child_poll_soon, s->poll_at_ms = NOW + 7; s->jobs_assigned = 2;
       s->demand = s->idle_children = 0)
CHANGE(progress_due_draining, s->stop = JOBQ__SHUTDOWN_DRAIN; s->progress_at_ms = NOW;
       s->jobs_assigned = 1)
CHANGE(metrics_due, s->metrics_at_ms = NOW)
CHANGE(metrics_due_soon, s->metrics_at_ms = NOW + 600)
CHANGE(metrics_due_in_outage, s->metrics_at_ms = NOW; s->reserve_failures = 1;
       s->retry_at_ms = NOW + 700)

static const step_case cases[] = {
    {"rule B6: a key is freed before its job starts", keys, {.exchange = true}},
    {"rule B6: ... when the store is back", keys_in_outage, {.wait_ms = 30}},
    {"rule N7: the store hears of progress when nothing else is due",
     progress_due,
     {.exchange = true}},
    {"rule N7: about once a second", progress_due_soon, {.wait_ms = 20}},
    {"rule C5: children that are to be looked at soon", child_poll_soon, {.wait_ms = 7}},
    {"rule N7: also while draining", progress_due_draining, {.exchange = true, .requeue = true}},
    {"rule N1: minutes are told in time", metrics_due, {.flush_metrics = true, .wait_store = true}},
    {"rule N1: an idle worker wakes up for it",
     metrics_due_soon,
     {.wait_store = true, .wait_ms = 600}},
    {"rule N1: not while the store is away", metrics_due_in_outage, {.wait_ms = 700}},
    {"rule F6: hidden queues are asked when told to",
     hooks_poll_due,
     {.exchange = true, .hooks = true, .want = 2, .wait_store = true}},
    {"rule F6: they and the others by turns", hooks_by_turns, {.exchange = true, .want = 2}},
    {"rule F6: ... beginning with them", hooks_first, {.exchange = true, .hooks = true, .want = 2}},
    {"rule F6: not without room", hooks_no_demand, {.wait_ms = 50}},
    {"rule F6: not after a stop request", hooks_stopped, {.finished = true}},
    {"rule F6: nor while the worker is paused", hooks_paused, {.wait_ms = 8000}},
    {"rule F6: but while all of its queues are",
     hooks_all_paused,
     {.exchange = true, .hooks = true, .want = 2}},
    {"rule F6: once waits for the hook of its job",
     hooks_pending_once,
     {.exchange = true, .hooks = true, .want = 2}},
    {"rule F6: max_jobs too, without another job", hooks_pending_running, {.wait_ms = 50}},
    {"rule F6: ... also before the death is stored", hooks_expected, {.exchange = true}},
    {"rule F6: stop_when_empty waits for one that was put back",
     hooks_pending_empty,
     {.wait_store = true, .wait_ms = 70}},
    {"rule F6: a hook is no job of max_jobs", hooks_beside_the_last, {.exchange = true, .want = 1}},
    {"rule F6: in an outage nothing waits for hooks",
     hooks_pending_in_outage,
     {.stop_reason = JOBQ__STOP_ONCE}},
    {"rule M1: a veto of all is no end by itself", vetoed, {.wait_ms = 8000}},
    {"rules M1, G3: for stop_when_empty it counts as empty",
     vetoed_empty,
     {.stop_reason = JOBQ__STOP_EMPTY}},
    {"an idle worker waits on the store (rule C9)", nothing, {.wait_store = true, .wait_ms = 8000}},
    {"the store says look", woken, {.exchange = true, .want = 2}},
    {"there was more last time", more_there, {.exchange = true, .want = 2}},
    {"with prefetch what there is room for", prefetch, {.exchange = true, .want = 150}},
    {"no room: the doorbell alone", full, {.wait_ms = 50}},
    {"nobody idle: no wait on the store", prefetch_demand_only, {.wait_ms = 50}},
    {"results are settled and the next reserved in one exchange",
     results,
     {.exchange = true, .want = 2}},
    {"the lease is renewed in time (rule C2)", lease_due, {.renew = true, .wait_store = true}},
    {"waits until a delayed job is due", due_soon, {.wait_store = true, .wait_ms = 120}},
    {"maintenance when due", due_now, {.maintain = true, .wait_store = true}},
    {"rest between jobs", resting, {.wait_ms = 70}},
    {"rule G3: once takes one, whatever the room", once_fresh, {.exchange = true, .want = 1}},
    {"rule G3: once takes no second", once_running, {.wait_ms = 50}},
    {"rule G3: once ends after its job", once_ran, {.stop_reason = JOBQ__STOP_ONCE}},
    {"rule G3, B151: once waits for none",
     once_none,
     {.stop_reason = JOBQ__STOP_EMPTY, .wait_store = true}},
    {"rule G3: max_jobs is never exceeded", max_near, {.exchange = true, .want = 1}},
    {"rule G3: held jobs count towards max_jobs", max_held, {.wait_ms = 50}},
    {"rule G3: max_jobs reached",
     max_reached,
     {.stop_reason = JOBQ__STOP_MAX_JOBS, .stop_number = 10}},
    {"rule G3, B129: max_time, idle time included",
     time_up,
     {.stop_reason = JOBQ__STOP_MAX_TIME, .stop_number = 9, .wait_store = true}},
    {"never sleeps past max_time", time_near, {.wait_store = true, .wait_ms = 40}},
    {"rule J2: max_time while the store is unreadable",
     time_up_in_outage,
     {.stop_reason = JOBQ__STOP_MAX_TIME, .stop_number = 9}},
    {"rule G4: of two reasons the first in the list",
     both_limits,
     {.stop_reason = JOBQ__STOP_MAX_JOBS, .stop_number = 3}},
    {"rule G3: nothing left to do", empty, {.stop_reason = JOBQ__STOP_EMPTY, .wait_store = true}},
    {"B151: not while a job runs here", empty_but_running, {.wait_store = true, .wait_ms = 50}},
    {"B151: not before it is settled", empty_but_unsettled, {.exchange = true, .want = 2}},
    {"B151: a promotion that is due counts as ready",
     empty_but_due,
     {.maintain = true, .wait_store = true}},
    {"B151: not before the store was asked", empty_but_unread, {.exchange = true, .want = 2}},
    {"rule C6: nor is one whose jobs somebody has locked",
     empty_but_locked,
     {.wait_store = true, .wait_ms = 8000}},
    {"B151: an unreadable store is not empty", empty_in_outage, {.wait_ms = 500}},
    {"stop_when_empty_for: not yet", empty_for_not_yet, {.wait_store = true, .wait_ms = 100}},
    {"stop_when_empty_for: with stop_when_empty too",
     empty_for_both,
     {.wait_store = true, .wait_ms = 100}},
    {"stop_when_empty_for: long enough",
     empty_for,
     {.stop_reason = JOBQ__STOP_EMPTY, .wait_store = true}},
    {"rule H1: TERM while idle ends at once", term_idle, {.finished = true}},
    {"rule H1: TERM takes no more and gives unstarted jobs back",
     term_running,
     {.requeue = true, .wait_ms = 50}},
    {"rule H1: held jobs go back at once", term_held, {.requeue = true}},
    {"held jobs that no child can take are looked at again", held_alone, {.wait_ms = 50}},
    {"rule H1: results are settled first", term_results, {.exchange = true}},
    {"rule H1: a second TERM waits for the running job, too",
     term_twice,
     {.requeue = true, .wait_ms = 50}},
    {"no maintenance while stopping", term_no_maintenance, {.requeue = true, .wait_ms = 50}},
    {"the first reason stands", term_limits, {.requeue = true, .wait_ms = 50}},
    {"rule H2: paused takes nothing", paused_idle, {.wait_ms = 8000}},
    {"rule H2: paused gives unstarted jobs back", paused_held, {.requeue = true}},
    {"a paused worker is not out of work", paused_empty, {.wait_ms = 8000}},
    {"rule L1: of paused queues nothing is taken", all_paused, {.wait_ms = 300}},
    {"rule L1: it asks whether they still are", all_paused_poll_due, {.control = true}},
    {"rule G3: paused queues count as empty", all_paused_empty, {.stop_reason = JOBQ__STOP_EMPTY}},
    {"rule G3: not before it is known which are",
     control_changed_and_empty,
     {.control = true, .wait_store = true}},
    {"rule L1: wakes up when a pause runs out", pause_ends, {.wait_ms = 30}},
    {"rule L1: something has changed", control_changed, {.control = true, .wait_store = true}},
    {"... again and again: a little later",
     control_changed_again,
     {.wait_store = true, .wait_ms = 60}},
    {"... while the store is away", control_changed_in_outage, {.wait_ms = 700}},
    {"rule L3: a busy worker asks by itself", busy_poll_due, {.control = true}},
    {"rule L3: wakes up for it", busy_poll_soon, {.wait_ms = 20}},
    {"... not when an exchange tells it", busy_and_exchange, {.exchange = true, .want = 2}},
    {"... nor when it waits on the store", idle_poll_due, {.wait_store = true, .wait_ms = 8000}},
    {"rule L3: also while draining", draining_poll_due, {.control = true, .requeue = true}},
    {"... not when nothing runs any more", drained, {.exchange = true}},
    {"rule L2: a restart goes before other limits", restart, {.stop_reason = JOBQ__STOP_RESTART}},
    {"rule K1: waits before it tries again", outage, {.wait_ms = 700}},
    {"rule D6: results are kept meanwhile", outage_results, {.wait_ms = 700}},
    {"rule K1: tries again", outage_retry, {.exchange = true, .want = 2}},
    {"no renewal while waiting", outage_lease, {.wait_ms = 700}},
    {"rule C2: but when only reserving fails leases are renewed in time",
     outage_renewable,
     {.renew = true}},
    {"rule C2: wakes up for it", outage_renewable_soon, {.wait_ms = 300}},
    {"rule K1: a busy worker notices the end of an outage", outage_over, {.exchange = true}},
    {"rule K1: five failures in a row",
     outage_five_failures,
     {.stop_reason = JOBQ__STOP_STORE_FAILURES, .stop_number = 5, .exit_code = 1}},
    {"rule K1: 0 never gives up", outage_no_failure_limit, {.wait_ms = 700}},
    {"rule K1: with empty hands it ends at once", stopped_in_outage, {.finished = true}},
    {"rule H2: nor does an outage when there is nothing to lose", stopped_idle, {.finished = true}},
    {"a stop during a hiccup tries once more", stopped_hiccup, {.wait_ms = 700}},
    {"rule H2: a long wait for the store does not hold up the end",
     stopped_long_wait,
     {.wait_ms = 4000}},
    {"rule K1: with results in hand it goes on trying", stopped_results, {.wait_ms = 700}},
    {"rule K1: reaching a limit does not discard results", limit_in_outage, {.wait_ms = 700}},
    {"rule K1: a stop request does", signal_in_outage, {.give_up = true, .exit_code = 1}},
    {"rule K1, J1: after one more lease they are lost",
     stopped_lost,
     {.give_up = true, .exit_code = 1}},
};

#define SAME(field)                                                                             \
    if (fetched.field != c->want.field) {                                                       \
        print_error("%s: " #field " is %lld, wanted %lld\n", c->name, (long long)fetched.field, \
                    (long long)c->want.field);                                                  \
        bad++;                                                                                  \
    }

static int count_mismatches(const step_case *c)
{
    jobq__policy_input s = quiet;
    jobq__actions fetched;
    int bad = 0;

    c->change(&s);
    jobq__policy_decide_actions(&s, &fetched);
    SAME(renew)
    SAME(control)
    SAME(maintain)
    SAME(exchange)
    SAME(flush_metrics)
    SAME(hooks)
    SAME(want)
    SAME(requeue)
    SAME(stop_reason)
    SAME(stop_number)
    SAME(give_up)
    SAME(finished)
    SAME(exit_code)
    SAME(wait_store)
    SAME(wait_ms)
    return bad;
}

static void table_of_steps(void **state)
{
    int bad = 0;

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        bad += count_mismatches(&cases[i]);
    assert_int_equal(bad, 0);
}

/* Rule K1: the delay never exceeds 2 s, and jitter takes off up to half. */
static void waits_between_failures(void **state)
{
    (void)state;
    assert_int_equal(jobq__outage_backoff_ms(1, 0), 1000);
    assert_int_equal(jobq__outage_backoff_ms(1, 1), 500);
    assert_int_equal(jobq__outage_backoff_ms(2, 0), 2000);
    assert_int_equal(jobq__outage_backoff_ms(INT64_MAX, 0), 2000);
    assert_int_equal(jobq__outage_backoff_ms(INT64_MAX, 1), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(table_of_steps),
        cmocka_unit_test(waits_between_failures),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
