/* SPDX-License-Identifier: MIT
 *
 * Table-driven tests of job timeouts (rules I1, I2, I3, H1).
 *
 * The worker's supervisor process first interrupts an overdue job with a signal. It kills the child
 * process if the job has not ended after the grace period. A delivery is one run of a job,
 * identified by a number.
 */
#include "harness/harness.h"

#include <jobqueue/job.h>
#include <stdio.h>

#include "worker/master/timeout.h"

enum {
    WAIT = JOBQ__TIMEOUT_WAIT,
    INTERRUPT = JOBQ__TIMEOUT_INTERRUPT,
    REPEAT = JOBQ__TIMEOUT_REPEAT,
    KILL = JOBQ__TIMEOUT_KILL
};
enum { TIMEOUT = JOBQ_INTERRUPT_TIMEOUT, STOP = JOBQ_INTERRUPT_STOP };
#define NEVER INT64_MAX

/* running_delivery, interrupt_sent_to and interrupt_received_by are delivery numbers; 0 = none. */
static const struct {
    const char *title;
    jobq__timeout_input input;
    int64_t now_ms;
    bool hard;                       /* a hard stop (forced shutdown) is in progress */
    jobq__timeout_decision expected; /* action, kind of interrupt or kill, time of the next check */
} cases[] = {
    {"rule I3: no job is running", {.deadline_ms = 100}, 5000, true, {WAIT, 0, NEVER}},
    {"the job has no timeout", {.running_delivery = 7}, 5000, false, {WAIT, 0, NEVER}},
    {"the timeout has not expired",
     {.running_delivery = 7, .deadline_ms = 1000, .grace_ms = 5000},
     999,
     false,
     {WAIT, 0, 1000}},
    {"rule I1: the job is interrupted at its deadline",
     {.running_delivery = 7, .deadline_ms = 1000, .grace_ms = 5000},
     1000,
     false,
     {INTERRUPT, TIMEOUT, 2000}},
    {"an interrupt of an earlier job is ignored",
     {.running_delivery = 7,
      .deadline_ms = 9000,
      .grace_ms = 5000,
      .interrupt_sent_to = 6,
      .interrupt_sent_ms = 10,
      .interrupt_received_by = 6,
      .interrupt_received_ms = 20},
     8000,
     false,
     {WAIT, 0, 9000}},
    {"the signal is repeated until it is received",
     {.running_delivery = 7,
      .deadline_ms = 1000,
      .grace_ms = 5000,
      .interrupt_sent_to = 7,
      .interrupt_kind = TIMEOUT,
      .interrupt_sent_ms = 1000},
     1999,
     false,
     {REPEAT, 0, 2000}},
    {"rule I1: killed if the interrupt is not received within 1 s",
     {.running_delivery = 7,
      .deadline_ms = 1000,
      .grace_ms = 5000,
      .interrupt_sent_to = 7,
      .interrupt_kind = TIMEOUT,
      .interrupt_sent_ms = 1000},
     2000,
     false,
     {KILL, JOBQ__KILL_TIMEOUT, NEVER}},
    {"rule I1: a shorter grace period lowers that limit",
     {.running_delivery = 7,
      .deadline_ms = 1000,
      .grace_ms = 200,
      .interrupt_sent_to = 7,
      .interrupt_kind = TIMEOUT,
      .interrupt_sent_ms = 1000},
     1200,
     false,
     {KILL, JOBQ__KILL_TIMEOUT, NEVER}},
    {"rule I1: the grace period starts when the interrupt is received",
     {.running_delivery = 7,
      .deadline_ms = 1000,
      .grace_ms = 5000,
      .interrupt_sent_to = 7,
      .interrupt_kind = TIMEOUT,
      .interrupt_sent_ms = 1000,
      .interrupt_received_by = 7,
      .interrupt_received_ms = 1900},
     6899,
     false,
     {WAIT, 0, 6900}},
    {"rule I1: killed if the handler ignores the interrupt",
     {.running_delivery = 7,
      .deadline_ms = 1000,
      .grace_ms = 5000,
      .interrupt_sent_to = 7,
      .interrupt_kind = TIMEOUT,
      .interrupt_sent_ms = 1000,
      .interrupt_received_by = 7,
      .interrupt_received_ms = 1900},
     6900,
     false,
     {KILL, JOBQ__KILL_TIMEOUT, NEVER}},
    {"without grace, the job is still interrupted first",
     {.running_delivery = 7, .deadline_ms = 1000},
     1000,
     false,
     {INTERRUPT, TIMEOUT, 1000}},
    {"without grace, the kill follows immediately",
     {.running_delivery = 7,
      .deadline_ms = 1000,
      .interrupt_sent_to = 7,
      .interrupt_kind = TIMEOUT,
      .interrupt_sent_ms = 1000},
     1000,
     false,
     {KILL, JOBQ__KILL_TIMEOUT, NEVER}},
    {"rule H1: a hard stop interrupts the job",
     {.running_delivery = 7, .deadline_ms = 9000, .grace_ms = 5000},
     1000,
     true,
     {INTERRUPT, STOP, 2000}},
    {"rule H1: a hard stop interrupts a job without a timeout",
     {.running_delivery = 7, .grace_ms = 300},
     1000,
     true,
     {INTERRUPT, STOP, 1300}},
    {"rule H1: a kill during a hard stop is not a timeout",
     {.running_delivery = 7,
      .deadline_ms = 1500,
      .grace_ms = 5000,
      .interrupt_sent_to = 7,
      .interrupt_kind = STOP,
      .interrupt_sent_ms = 1000},
     2000,
     true,
     {KILL, JOBQ__KILL_STOP, NEVER}},
    {"rule L3: a hard cancellation interrupts the job",
     {.running_delivery = 7, .deadline_ms = 9000, .grace_ms = 5000, .hard_cancelled = true},
     1000,
     false,
     {INTERRUPT, STOP, 2000}},
    {"rule L3: killed if it ignores a hard cancellation",
     {.running_delivery = 7,
      .grace_ms = 5000,
      .interrupt_sent_to = 7,
      .interrupt_kind = STOP,
      .interrupt_sent_ms = 1000,
      .hard_cancelled = true},
     2000,
     false,
     {KILL, JOBQ__KILL_STOP, NEVER}},
    {"an overdue job times out even during a hard stop",
     {.running_delivery = 7, .deadline_ms = 1000, .grace_ms = 5000},
     1500,
     true,
     {INTERRUPT, TIMEOUT, 2500}},
    {"a hard stop does not override an earlier timeout",
     {.running_delivery = 7,
      .deadline_ms = 1000,
      .grace_ms = 5000,
      .interrupt_sent_to = 7,
      .interrupt_kind = TIMEOUT,
      .interrupt_sent_ms = 1000,
      .interrupt_received_by = 7,
      .interrupt_received_ms = 1001},
     6001,
     true,
     {KILL, JOBQ__KILL_TIMEOUT, NEVER}},
};

static void test_decisions(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        jobq__timeout_decision decision;

        jobq__timeout_decide(&cases[i].input, cases[i].now_ms, cases[i].hard, &decision);
        if (decision.action != cases[i].expected.action ||
            decision.kind != cases[i].expected.kind ||
            decision.next_ms != cases[i].expected.next_ms)
            fail_msg("%s: action %d kind %u next %lld", cases[i].title, decision.action,
                     decision.kind, (long long)decision.next_ms);
    }
}

/* Timeouts apply only to a running delivery, not to one that is finished or merely assigned. */
static void test_reads_only_running_delivery(void **state)
{
    static jobq__slot slot;
    jobq__timeout_input input;

    (void)state;
    atomic_store(&slot.run.deadline_ms, 500);
    jobq__timeout_read(&slot, &slot.run, &input);
    assert_int_equal(input.running_delivery, 0);
    atomic_store(&slot.run.delivery_number, 9);
    atomic_store(&slot.states[9], jobq__packed_state(9, JOBQ__RUNNING));
    jobq__timeout_read(&slot, &slot.run, &input);
    assert_int_equal(input.running_delivery, 9);
    assert_int_equal(input.deadline_ms, 500);
    atomic_store(&slot.states[9], jobq__packed_state(9, JOBQ__ENDED));
    jobq__timeout_read(&slot, &slot.run, &input);
    assert_int_equal(input.running_delivery, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_decisions),
                                       cmocka_unit_test(test_reads_only_running_delivery)};

    return cmocka_run_group_tests_name("worker/timeout", tests, NULL, NULL);
}
