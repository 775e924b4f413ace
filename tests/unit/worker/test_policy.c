/* SPDX-License-Identifier: MIT
 *
 * Table-driven tests of the worker loop's policy: rules C9, G3, H1, H2, J1, J2, K1. Each case
 * modifies the state of an idle, connected worker and lists the expected actions.
 *
 * `want` is the number to reserve, and `demand` is the number that the child processes could
 * accept. "Hooks" are failure-hook jobs: internal jobs that run the `failed` callback of a dead
 * job. Control changes are pauses, restarts and cancellations. A veto is an event listener's
 * refusal to start jobs. worker/engine/policy.h describes every field.
 *
 * Maintenance makes delayed jobs ready when they are due, and recovers the jobs of dead workers.
 */
#include "harness/harness.h"

#include <string.h>

#include "worker/engine/policy.h"
#include "worker/ipc/control_block.h"

enum { NOW = 10000 };

static const jobq__policy_input idle_worker = {
    .now_ms = NOW,
    .lease_ms = 30000,
    .limits = {.started_ms = 1000, .max_reserve_failures = 5},
    .fetch = {.demand = 2, .children_with_room = 2, .store_empty = true},
    .deadlines = {.renew_at_ms = NOW + 8000},
};

typedef struct {
    const char *name;
    void (*change)(jobq__policy_input *input);
    jobq__actions expected;
} policy_case;

/* Defines a function that modifies the idle worker's state. `cases` refers to it by name. */
#define CHANGE(name, ...)                       \
    static void name(jobq__policy_input *input) \
    {                                           \
        __VA_ARGS__;                            \
    }

CHANGE(unchanged, (void)input)
CHANGE(woken, input->fetch.may_have_jobs = true)
CHANGE(store_not_empty, input->fetch.store_empty = false)
CHANGE(prefetch, input->fetch.store_empty = false; input->fetch.demand = 200;
       input->jobs.prefetched = 50)
CHANGE(full, input->fetch.store_empty = false; input->fetch.demand = 0;
       input->fetch.children_with_room = 0; input->jobs.assigned = 2)
CHANGE(prefetch_demand_only, input->fetch.demand = 5; input->fetch.children_with_room = 0;
       input->jobs.assigned = 2)
CHANGE(results, input->jobs.unsettled = 3; input->jobs.assigned = 1)
CHANGE(lease_due, input->deadlines.renew_at_ms = NOW)
CHANGE(due_soon, input->deadlines.maintain_at_ms = NOW + 120)
CHANGE(due_now, input->deadlines.maintain_at_ms = NOW - 1)
CHANGE(resting, input->fetch.store_empty = false; input->fetch.rest_until_ms = NOW + 70)

CHANGE(once_fresh, input->limits.once = true; input->fetch.store_empty = false)
CHANGE(once_running, input->limits.once = true; input->fetch.store_empty = false;
       input->jobs.assigned = 1; input->fetch.children_with_room = 1; input->fetch.demand = 1)
CHANGE(once_ran, input->limits.once = true; input->jobs.total_run = 1)
CHANGE(once_none, input->limits.once = true)
CHANGE(max_near, input->limits.max_jobs = 10; input->jobs.total_run = 7; input->jobs.assigned = 2;
       input->fetch.store_empty = false; input->fetch.demand = 100)
CHANGE(max_prefetched, input->limits.max_jobs = 10; input->jobs.total_run = 7;
       input->jobs.assigned = 2; input->jobs.prefetched = 1; input->fetch.store_empty = false;
       input->fetch.demand = 100)
CHANGE(max_reached, input->limits.max_jobs = 10; input->jobs.total_run = 10)
CHANGE(time_up, input->limits.max_time_ms = 9000)
CHANGE(time_near, input->limits.max_time_ms = 9040)
CHANGE(time_up_in_outage, input->limits.max_time_ms = 9000; input->outage.failures = 2;
       input->outage.retry_at_ms = NOW + 3000)
CHANGE(cannot_start, input->lease_ms = 3000; input->limits.cannot_start_since_ms = NOW - 3000)
CHANGE(both_limits, input->limits.max_time_ms = 9000; input->limits.max_jobs = 3;
       input->jobs.total_run = 3)
CHANGE(empty, input->limits.stop_when_empty = true)
CHANGE(empty_but_running, input->limits.stop_when_empty = true; input->jobs.assigned = 1;
       input->fetch.demand = input->fetch.children_with_room = 1)
CHANGE(empty_but_unsettled, input->limits.stop_when_empty = true; input->jobs.unsettled = 1)
CHANGE(empty_but_due, input->limits.stop_when_empty = true; input->deadlines.maintain_at_ms = NOW)
CHANGE(empty_but_not_fetched, input->limits.stop_when_empty = true;
       input->fetch.store_empty = false)
CHANGE(empty_but_locked, input->limits.stop_when_empty = true;
       input->fetch.ready_jobs_locked = true)
CHANGE(empty_in_outage, input->limits.stop_when_empty = true; input->outage.failures = 1;
       input->outage.retry_at_ms = NOW + 500)
CHANGE(empty_for_not_yet, input->limits.stop_when_empty_for_ms = 3000;
       input->limits.empty_since_ms = NOW - 2900)
CHANGE(empty_for_both, input->limits.stop_when_empty = true;
       input->limits.stop_when_empty_for_ms = 3000; input->limits.empty_since_ms = NOW - 2900)
CHANGE(empty_for, input->limits.stop_when_empty_for_ms = 3000;
       input->limits.empty_since_ms = NOW - 3000)
CHANGE(empty_for_paused, input->limits.stop_when_empty_for_ms = 3000;
       input->limits.empty_since_ms = NOW - 3000; input->control.paused = true)

CHANGE(term_idle, input->control.stop = JOBQ__SHUTDOWN_DRAIN)
CHANGE(term_running, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->jobs.assigned = 2;
       input->fetch.demand = input->fetch.children_with_room = 0; input->fetch.store_empty = false)
CHANGE(term_prefetched, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->jobs.prefetched = 4)
CHANGE(prefetched_only, input->jobs.prefetched = 3;
       input->fetch.demand = input->fetch.children_with_room = 0)
CHANGE(term_results, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->jobs.unsettled = 4)
CHANGE(term_twice, input->control.stop = JOBQ__SHUTDOWN_HARD; input->jobs.assigned = 1)
CHANGE(term_no_maintenance, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->jobs.assigned = 1;
       input->deadlines.maintain_at_ms = NOW - 5)
CHANGE(term_limits, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->jobs.assigned = 1;
       input->limits.max_time_ms = 1; input->limits.stop_when_empty = true)
CHANGE(paused_idle, input->control.paused = true; input->fetch.store_empty = false)
CHANGE(paused_prefetched, input->control.paused = true; input->jobs.prefetched = 3;
       input->jobs.assigned = 1)
CHANGE(paused_empty, input->control.paused = true; input->limits.stop_when_empty = true)

CHANGE(all_paused, input->control.all_paused = true; input->fetch.store_empty = false;
       input->control.poll_at_ms = NOW + 300)
CHANGE(all_paused_poll_due, input->control.all_paused = true; input->control.poll_at_ms = NOW)
CHANGE(all_paused_empty, input->control.all_paused = true; input->fetch.store_empty = false;
       input->limits.stop_when_empty = true)
CHANGE(control_changed_and_empty, input->control.read_at_ms = 1;
       input->limits.stop_when_empty = true)
CHANGE(pause_ends, input->control.all_paused = true; input->control.pause_end_ms = NOW + 30)
CHANGE(control_changed, input->control.read_at_ms = 1)
CHANGE(control_changed_again, input->control.read_at_ms = NOW + 60)
CHANGE(control_changed_in_outage, input->control.read_at_ms = 1; input->outage.failures = 1;
       input->outage.retry_at_ms = NOW + 700)
CHANGE(busy_poll_due, input->jobs.assigned = 2;
       input->fetch.demand = input->fetch.children_with_room = 0;
       input->control.poll_at_ms = NOW - 1)
CHANGE(busy_poll_soon, input->jobs.assigned = 2;
       input->fetch.demand = input->fetch.children_with_room = 0;
       input->control.poll_at_ms = NOW + 20)
CHANGE(busy_and_exchange, input->jobs.assigned = 2; input->jobs.unsettled = 2;
       input->control.poll_at_ms = NOW - 1)
CHANGE(idle_poll_due, input->control.poll_at_ms = NOW - 1)
CHANGE(draining_poll_due, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->jobs.assigned = 1;
       input->control.poll_at_ms = NOW - 1)
CHANGE(drained, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->jobs.unsettled = 1;
       input->control.poll_at_ms = NOW - 1; input->control.read_at_ms = 1)
CHANGE(restart, input->control.restart = true; input->limits.max_jobs = 1;
       input->jobs.total_run = 1; input->jobs.assigned = 1)

CHANGE(outage, input->outage.failures = 1; input->outage.retry_at_ms = NOW + 700;
       input->fetch.store_empty = false)
CHANGE(outage_results, input->outage.failures = 1; input->outage.retry_at_ms = NOW + 700;
       input->jobs.unsettled = input->jobs.unsaved_results = 2)
CHANGE(outage_retry, input->outage.failures = 1; input->outage.retry_at_ms = NOW;
       input->fetch.store_empty = false)
CHANGE(outage_lease, input->outage.failures = 1; input->outage.retry_at_ms = NOW + 700;
       input->deadlines.renew_at_ms = NOW - 1)
CHANGE(outage_renewable, input->outage.failures = 1; input->outage.retry_at_ms = NOW + 700;
       input->deadlines.renew_at_ms = NOW - 1; input->outage.renewals_succeed = true)
CHANGE(outage_renewable_soon, input->outage.failures = 1; input->outage.retry_at_ms = NOW + 700;
       input->deadlines.renew_at_ms = NOW + 300; input->outage.renewals_succeed = true)
CHANGE(outage_over, input->outage.failures = 1; input->outage.retry_at_ms = NOW - 700;
       input->jobs.assigned = 2; input->fetch.demand = input->fetch.children_with_room = 0;
       input->fetch.may_have_jobs = true)
CHANGE(outage_five_failures, input->outage.failures = 5; input->outage.retry_at_ms = NOW + 700)
CHANGE(outage_no_failure_limit, input->outage.failures = 500;
       input->limits.max_reserve_failures = 0; input->outage.retry_at_ms = NOW + 700)
CHANGE(stopped_in_outage, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->outage.failures = 5;
       input->outage.retry_at_ms = NOW + 700; input->control.idle_since_ms = NOW)
CHANGE(stopped_with_requeue, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->outage.failures = 1;
       input->outage.retry_at_ms = NOW + 700; input->control.idle_since_ms = NOW - 100;
       input->jobs.unsettled = 1)
CHANGE(stopped_long_wait, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->outage.failures = 3;
       input->outage.retry_at_ms = NOW + 30000; input->control.idle_since_ms = NOW - 1000;
       input->outage.in_doubt = true)
CHANGE(stopped_idle, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->outage.failures = 1;
       input->outage.retry_at_ms = NOW + 700; input->control.idle_since_ms = NOW)
CHANGE(stopped_results, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->outage.failures = 5;
       input->outage.retry_at_ms = NOW + 700;
       input->jobs.unsettled = input->jobs.unsaved_results = 2; input->control.idle_since_ms = 1)
CHANGE(stopped_lost, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->outage.failures = 9;
       input->outage.retry_at_ms = NOW + 700;
       input->jobs.unsettled = input->jobs.unsaved_results = 2; input->control.idle_since_ms = 1000;
       input->lease_ms = 9000)
CHANGE(limit_in_outage, stopped_lost(input); input->limits.max_reserve_failures = 0)
CHANGE(signal_in_outage, limit_in_outage(input); input->control.stop_requested = true)

CHANGE(hooks_poll_due, input->hooks.should_fetch = true)
CHANGE(hooks_alternate, input->hooks.should_fetch = input->hooks.is_fetching = true;
       input->fetch.store_empty = false)
CHANGE(hooks_first, input->hooks.should_fetch = true; input->fetch.store_empty = false)
CHANGE(hooks_no_demand, input->hooks.should_fetch = true;
       input->fetch.demand = input->fetch.children_with_room = 0; input->jobs.assigned = 2)
CHANGE(hooks_stopped, input->control.stop = JOBQ__SHUTDOWN_DRAIN; input->hooks.should_fetch = true)
CHANGE(hooks_paused, input->control.paused = input->hooks.should_fetch = true)
CHANGE(hooks_all_paused, input->control.all_paused = input->hooks.should_fetch = true)
CHANGE(hooks_pending_once,
       input->limits.once = input->hooks.pending = input->hooks.should_fetch = true;
       input->jobs.total_run = 1)
CHANGE(hooks_pending_running, input->limits.max_jobs = input->jobs.total_run = 3;
       input->hooks.pending = true; input->jobs.assigned = input->hooks.unfinished = 1;
       input->fetch.children_with_room = input->fetch.demand = 1)
CHANGE(hooks_expected, input->limits.max_jobs = input->jobs.total_run = 3;
       input->hooks.expected = true; input->jobs.unsettled = 1)
CHANGE(hooks_pending_empty, input->limits.stop_when_empty = input->hooks.pending = true;
       input->hooks.poll_at_ms = NOW + 70)
CHANGE(hooks_with_last_job, input->limits.max_jobs = 3; input->jobs.total_run = 2;
       input->jobs.assigned = input->hooks.unfinished = 1;
       input->fetch.children_with_room = input->fetch.demand = 1; input->fetch.store_empty = false)
CHANGE(hooks_pending_in_outage, input->limits.once = input->hooks.pending = true;
       input->jobs.total_run = 1; input->outage.failures = 1; input->outage.retry_at_ms = NOW + 700)
CHANGE(vetoed, input->fetch.vetoed = true;
       input->fetch.demand = input->fetch.children_with_room = 0; input->fetch.store_empty = false)
CHANGE(vetoed_empty, input->fetch.vetoed = input->limits.stop_when_empty = true;
       input->fetch.demand = input->fetch.children_with_room = 0; input->fetch.store_empty = false)

CHANGE(key_release, input->jobs.pending_starts = 1; input->jobs.prefetched = 1;
       input->fetch.demand = input->fetch.children_with_room = 1)
CHANGE(key_release_in_outage, input->jobs.pending_starts = 1; input->jobs.prefetched = 1;
       input->outage.failures = 1; input->outage.retry_at_ms = NOW + 30)
CHANGE(progress_due, input->deadlines.progress_at_ms = NOW - 5; input->jobs.assigned = 2;
       input->fetch.demand = input->fetch.children_with_room = 0)
CHANGE(progress_due_soon, input->deadlines.progress_at_ms = NOW + 20; input->jobs.assigned = 2;
       input->fetch.demand = input->fetch.children_with_room = 0)
CHANGE(child_poll_soon, input->deadlines.children_at_ms = NOW + 7; input->jobs.assigned = 2;
       input->fetch.demand = input->fetch.children_with_room = 0)
CHANGE(progress_due_draining, input->control.stop = JOBQ__SHUTDOWN_DRAIN;
       input->deadlines.progress_at_ms = NOW; input->jobs.assigned = 1)
CHANGE(metrics_due, input->deadlines.metrics_at_ms = NOW)
CHANGE(metrics_due_soon, input->deadlines.metrics_at_ms = NOW + 600)
CHANGE(metrics_due_in_outage, input->deadlines.metrics_at_ms = NOW; input->outage.failures = 1;
       input->outage.retry_at_ms = NOW + 700)

static const policy_case cases[] = {
    {"rule B6: a unique key is freed before its job starts", key_release, {.exchange = true}},
    {"rule B6: the key release waits for the end of an outage",
     key_release_in_outage,
     {.wait_ms = 30}},
    {"rule N7: progress alone triggers an exchange", progress_due, {.exchange = true}},
    {"rule N7: wakes up when progress is due", progress_due_soon, {.wait_ms = 20}},
    {"rule C5: wakes up to poll the children", child_poll_soon, {.wait_ms = 7}},
    {"rule N7: progress is stored while draining",
     progress_due_draining,
     {.exchange = true, .requeue = true}},
    {"rule N1: metrics are flushed when due",
     metrics_due,
     {.flush_metrics = true, .wait_store = true}},
    {"rule N1: an idle worker wakes up to flush metrics",
     metrics_due_soon,
     {.wait_store = true, .wait_ms = 600}},
    {"rule N1: metrics are not flushed during an outage", metrics_due_in_outage, {.wait_ms = 700}},
    {"rule F6: hook queues are polled on request",
     hooks_poll_due,
     {.exchange = true, .hooks = true, .want = 2, .wait_store = true}},
    {"rule F6: an ordinary fetch follows a hook fetch",
     hooks_alternate,
     {.exchange = true, .want = 2}},
    {"rule F6: hook queues are fetched first",
     hooks_first,
     {.exchange = true, .hooks = true, .want = 2}},
    {"rule F6: hooks are not fetched without demand", hooks_no_demand, {.wait_ms = 50}},
    {"rule F6: hooks are not fetched after a stop request", hooks_stopped, {.finished = true}},
    {"rule F6: hooks are not fetched while the worker is paused", hooks_paused, {.wait_ms = 8000}},
    {"rule F6: hooks are fetched while all queues are paused",
     hooks_all_paused,
     {.exchange = true, .hooks = true, .want = 2}},
    {"rule F6: once waits for the hook of its job",
     hooks_pending_once,
     {.exchange = true, .hooks = true, .want = 2}},
    {"rule F6: max_jobs waits for the hook without fetching a job",
     hooks_pending_running,
     {.wait_ms = 50}},
    {"rule F6: max_jobs waits for a hook that is not inserted yet",
     hooks_expected,
     {.exchange = true}},
    {"rule F6: stop_when_empty waits for a hook's retry",
     hooks_pending_empty,
     {.wait_store = true, .wait_ms = 70}},
    {"rule F6: hooks do not count towards max_jobs",
     hooks_with_last_job,
     {.exchange = true, .want = 1}},
    {"rule F6: job limits do not wait for hooks in an outage",
     hooks_pending_in_outage,
     {.stop_reason = JOBQ__STOP_ONCE}},
    {"rule M1: a veto in every child does not stop the worker", vetoed, {.wait_ms = 8000}},
    {"rules M1, G3: stop_when_empty treats vetoed queues as empty",
     vetoed_empty,
     {.stop_reason = JOBQ__STOP_EMPTY}},
    {"an idle worker waits on the store (rule C9)",
     unchanged,
     {.wait_store = true, .wait_ms = 8000}},
    {"fetches after a wakeup from the store", woken, {.exchange = true, .want = 2}},
    {"fetches again while the store is not empty", store_not_empty, {.exchange = true, .want = 2}},
    {"fetches only the unmet demand", prefetch, {.exchange = true, .want = 150}},
    {"without demand, waits only for the children", full, {.wait_ms = 50}},
    {"does not wait on the store without an idle child", prefetch_demand_only, {.wait_ms = 50}},
    {"results are settled and the next reserved in one exchange",
     results,
     {.exchange = true, .want = 2}},
    {"the lease is renewed in time (rule C2)", lease_due, {.renew = true, .wait_store = true}},
    {"waits until a delayed job is due", due_soon, {.wait_store = true, .wait_ms = 120}},
    {"maintenance when due", due_now, {.maintain = true, .wait_store = true}},
    {"waits for the `rest` interval between jobs", resting, {.wait_ms = 70}},
    {"rule G3: once fetches one job regardless of demand",
     once_fresh,
     {.exchange = true, .want = 1}},
    {"rule G3: once does not fetch a second job", once_running, {.wait_ms = 50}},
    {"rule G3: once ends after its job", once_ran, {.stop_reason = JOBQ__STOP_ONCE}},
    {"rule G3: once does not wait for a job",
     once_none,
     {.stop_reason = JOBQ__STOP_EMPTY, .wait_store = true}},
    {"rule G3: max_jobs is never exceeded", max_near, {.exchange = true, .want = 1}},
    {"rule G3: prefetched jobs count towards max_jobs", max_prefetched, {.wait_ms = 50}},
    {"rule G3: max_jobs reached",
     max_reached,
     {.stop_reason = JOBQ__STOP_MAX_JOBS, .stop_number = 10}},
    {"rule G3: max_time, idle time included",
     time_up,
     {.stop_reason = JOBQ__STOP_MAX_TIME, .stop_number = 9, .wait_store = true}},
    {"never sleeps past max_time", time_near, {.wait_store = true, .wait_ms = 40}},
    {"rule J2: max_time applies during an outage",
     time_up_in_outage,
     {.stop_reason = JOBQ__STOP_MAX_TIME, .stop_number = 9}},
    {"rule M2: a worker that cannot start jobs gives up after a lease",
     cannot_start,
     {.stop_reason = JOBQ__STOP_CANNOT_START,
      .stop_number = 3,
      .exit_code = 1,
      .wait_store = true}},
    {"rule G4: the stop reason with higher precedence wins",
     both_limits,
     {.stop_reason = JOBQ__STOP_MAX_JOBS, .stop_number = 3}},
    {"rule G3: stop_when_empty stops an idle worker",
     empty,
     {.stop_reason = JOBQ__STOP_EMPTY, .wait_store = true}},
    {"rule G3: not empty while a job runs", empty_but_running, {.wait_store = true, .wait_ms = 50}},
    {"rule G3: not empty while a job is unsettled",
     empty_but_unsettled,
     {.exchange = true, .want = 2}},
    {"rule G3: a delayed job that is due counts as ready",
     empty_but_due,
     {.maintain = true, .wait_store = true}},
    {"rule G3: not empty before the first fetch",
     empty_but_not_fetched,
     {.exchange = true, .want = 2}},
    {"rule C6: not empty if locked jobs were skipped",
     empty_but_locked,
     {.wait_store = true, .wait_ms = 8000}},
    {"rule G3: not empty during an outage", empty_in_outage, {.wait_ms = 500}},
    {"stop_when_empty_for waits for its duration",
     empty_for_not_yet,
     {.wait_store = true, .wait_ms = 100}},
    {"stop_when_empty_for overrides stop_when_empty",
     empty_for_both,
     {.wait_store = true, .wait_ms = 100}},
    {"stop_when_empty_for stops after its duration",
     empty_for,
     {.stop_reason = JOBQ__STOP_EMPTY, .wait_store = true}},
    {"a paused worker sleeps after stop_when_empty_for", empty_for_paused, {.wait_ms = 8000}},
    {"rule H1: TERM ends an idle worker immediately", term_idle, {.finished = true}},
    {"rule H1: TERM stops fetching and requeues unstarted jobs",
     term_running,
     {.requeue = true, .wait_ms = 50}},
    {"rule H1: prefetched jobs are requeued immediately", term_prefetched, {.requeue = true}},
    {"keeps polling while prefetched jobs wait", prefetched_only, {.wait_ms = 50}},
    {"rule H1: results are settled first", term_results, {.exchange = true}},
    {"rule H1: a second TERM waits for the running job, too",
     term_twice,
     {.requeue = true, .wait_ms = 50}},
    {"no maintenance while stopping", term_no_maintenance, {.requeue = true, .wait_ms = 50}},
    {"the first stop reason is kept", term_limits, {.requeue = true, .wait_ms = 50}},
    {"rule H2: a paused worker fetches nothing", paused_idle, {.wait_ms = 8000}},
    {"rule H2: a paused worker requeues unstarted jobs", paused_prefetched, {.requeue = true}},
    {"stop_when_empty does not stop a paused worker", paused_empty, {.wait_ms = 8000}},
    {"rule L1: nothing is fetched from paused queues", all_paused, {.wait_ms = 300}},
    {"rule L1: polls for the end of a pause", all_paused_poll_due, {.control = true}},
    {"rule G3: paused queues count as empty", all_paused_empty, {.stop_reason = JOBQ__STOP_EMPTY}},
    {"rule G3: not empty before control changes are read",
     control_changed_and_empty,
     {.control = true, .wait_store = true}},
    {"rule L1: wakes up when a pause expires", pause_ends, {.wait_ms = 30}},
    {"rule L1: reads a control change", control_changed, {.control = true, .wait_store = true}},
    {"repeated control changes are rate-limited",
     control_changed_again,
     {.wait_store = true, .wait_ms = 60}},
    {"control changes are not read during an outage", control_changed_in_outage, {.wait_ms = 700}},
    {"rule L3: a busy worker polls for control changes", busy_poll_due, {.control = true}},
    {"rule L3: wakes up for the control poll", busy_poll_soon, {.wait_ms = 20}},
    {"no control poll alongside an exchange", busy_and_exchange, {.exchange = true, .want = 2}},
    {"no control poll while waiting on the store",
     idle_poll_due,
     {.wait_store = true, .wait_ms = 8000}},
    {"rule L3: polls for cancellation while draining",
     draining_poll_due,
     {.control = true, .requeue = true}},
    {"no control poll once the worker has drained", drained, {.exchange = true}},
    {"rule L2: a restart takes precedence over other limits",
     restart,
     {.stop_reason = JOBQ__STOP_RESTART}},
    {"rule K1: backs off after a failure", outage, {.wait_ms = 700}},
    {"rule D6: results are kept during the backoff", outage_results, {.wait_ms = 700}},
    {"rule K1: retries after the backoff", outage_retry, {.exchange = true, .want = 2}},
    {"no renewal during the backoff", outage_lease, {.wait_ms = 700}},
    {"rule C2: renews on time if only fetches fail", outage_renewable, {.renew = true}},
    {"rule C2: wakes up for that renewal", outage_renewable_soon, {.wait_ms = 300}},
    {"rule K1: a busy worker notices the end of an outage", outage_over, {.exchange = true}},
    {"rule K1: stops after max_reserve_failures",
     outage_five_failures,
     {.stop_reason = JOBQ__STOP_STORE_FAILURES, .stop_number = 5, .exit_code = 1}},
    {"rule K1: max_reserve_failures = 0 retries indefinitely",
     outage_no_failure_limit,
     {.wait_ms = 700}},
    {"rule K1: exits immediately if it has no jobs", stopped_in_outage, {.finished = true}},
    {"rule H2: an outage does not delay an idle worker's exit", stopped_idle, {.finished = true}},
    {"a stopping worker retries its requeue", stopped_with_requeue, {.wait_ms = 700}},
    {"rule H2: a long backoff does not delay the exit", stopped_long_wait, {.wait_ms = 4000}},
    {"rule K1: keeps retrying while it has results", stopped_results, {.wait_ms = 700}},
    {"rule K1: reaching a limit does not discard results", limit_in_outage, {.wait_ms = 700}},
    {"rule K1: a stop request allows discarding results",
     signal_in_outage,
     {.give_up = true, .exit_code = 1}},
    {"rule K1, J1: results are discarded after one more lease",
     stopped_lost,
     {.give_up = true, .exit_code = 1}},
};

#define COMPARE(field)                                                                           \
    if (actual.field != c->expected.field) {                                                     \
        print_error("%s: " #field " is %lld, expected %lld\n", c->name, (long long)actual.field, \
                    (long long)c->expected.field);                                               \
        mismatches++;                                                                            \
    }

static int count_mismatches(const policy_case *c)
{
    jobq__policy_input input = idle_worker;
    jobq__actions actual;
    int mismatches = 0;

    c->change(&input);
    jobq__policy_decide_actions(&input, &actual);
    COMPARE(renew)
    COMPARE(control)
    COMPARE(maintain)
    COMPARE(exchange)
    COMPARE(flush_metrics)
    COMPARE(hooks)
    COMPARE(want)
    COMPARE(requeue)
    COMPARE(stop_reason)
    COMPARE(stop_number)
    COMPARE(give_up)
    COMPARE(finished)
    COMPARE(exit_code)
    COMPARE(wait_store)
    COMPARE(wait_ms)
    return mismatches;
}

static void test_actions(void **state)
{
    int mismatches = 0;

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        mismatches += count_mismatches(&cases[i]);
    assert_int_equal(mismatches, 0);
}

/* Rule K1: the delay never exceeds 2 s, and jitter takes off up to half. */
static void test_outage_backoff(void **state)
{
    (void)state;
    assert_int_equal(jobq__outage_backoff_ms(1, /* random */ 0), 1000);
    assert_int_equal(jobq__outage_backoff_ms(1, /* random */ 1), 500);
    assert_int_equal(jobq__outage_backoff_ms(2, /* random */ 0), 2000);
    assert_int_equal(jobq__outage_backoff_ms(INT64_MAX, /* random */ 0), 2000);
    assert_int_equal(jobq__outage_backoff_ms(INT64_MAX, /* random */ 1), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_actions),
        cmocka_unit_test(test_outage_backoff),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
