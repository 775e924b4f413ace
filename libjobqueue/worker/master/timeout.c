/* SPDX-License-Identifier: MIT
 *
 * Enforces timeouts, hard stops and hard cancels as timeout.h describes. A child that exceeds
 * max_memory is killed without an interrupt.
 */
#include "worker/master/timeout.h"

#include <signal.h>

#include "config/settings.h"
#include "util/os/platform.h"
#include "worker/master/master.h"
#include "worker/process/signals.h"

enum { TRACE_LIMIT_MS = 500 };

void jobq__timeout_read(const jobq__slot *slot, const jobq__run *run, jobq__timeout_input *out)
{
    const uint64_t delivery_number = atomic_load(&run->delivery_number);

    *out = (jobq__timeout_input){
        .running_delivery = delivery_number,
        .deadline_ms = atomic_load(&run->deadline_ms),
        .grace_ms = atomic_load(&run->grace_ms),
        .interrupt_sent_to = atomic_load(&run->interrupt_sent_to),
        .interrupt_kind = atomic_load(&run->interrupt_kind),
        .interrupt_sent_ms = atomic_load(&run->interrupt_sent_ms),
        .interrupt_received_by = atomic_load(&run->interrupt_received_by),
        .interrupt_received_ms = atomic_load(&run->interrupt_received_ms),
        .hard_cancelled =
            delivery_number && jobq__slot_is_marked(slot, delivery_number, JOBQ__MARK_HARD_CANCEL),
    };
    /* If the job has ended meanwhile, the fields may belong to the next job. */
    if (jobq__slot_delivery_state(slot, delivery_number) != JOBQ__RUNNING ||
        atomic_load(&run->delivery_number) != delivery_number)
        out->running_delivery = 0;
}

static int64_t confirmation_limit_ms(const jobq__timeout_input *input)
{
    return jobq__min(JOBQ__INTERRUPT_LIMIT_MS, input->grace_ms);
}

static void decide_first_interrupt(const jobq__timeout_input *input, int64_t now_ms, bool must_stop,
                                   jobq__timeout_decision *out)
{
    const bool overdue = input->deadline_ms && now_ms >= input->deadline_ms;

    if (overdue || must_stop) {
        out->action = JOBQ__TIMEOUT_INTERRUPT;
        out->kind = overdue ? JOBQ_INTERRUPT_TIMEOUT : JOBQ_INTERRUPT_STOP;
        out->next_ms = now_ms + confirmation_limit_ms(input);
    } else if (input->deadline_ms) {
        out->next_ms = input->deadline_ms;
    }
}

static void decide_after_interrupt(const jobq__timeout_input *input, int64_t now_ms,
                                   jobq__timeout_decision *out)
{
    const bool received = input->interrupt_received_by == input->running_delivery;
    const int64_t kill_at_ms = received ? input->interrupt_received_ms + input->grace_ms
                                        : input->interrupt_sent_ms + confirmation_limit_ms(input);

    if (now_ms >= kill_at_ms) {
        out->action = JOBQ__TIMEOUT_KILL;
        out->kind =
            input->interrupt_kind == JOBQ_INTERRUPT_STOP ? JOBQ__KILL_STOP : JOBQ__KILL_TIMEOUT;
        return;
    }
    out->action = received ? JOBQ__TIMEOUT_WAIT : JOBQ__TIMEOUT_REPEAT;
    out->next_ms = kill_at_ms;
}

void jobq__timeout_decide(const jobq__timeout_input *input, int64_t now_ms, bool hard_stop,
                          jobq__timeout_decision *out)
{
    *out = (jobq__timeout_decision){.action = JOBQ__TIMEOUT_WAIT, .next_ms = INT64_MAX};
    if (!input->running_delivery)
        return;
    if (input->interrupt_sent_to == input->running_delivery)
        decide_after_interrupt(input, now_ms, out);
    else
        decide_first_interrupt(input, now_ms, hard_stop || input->hard_cancelled, out);
}

/* ---- enforcement ----------------------------------------------------------------------------- */

static void interrupt_child(const jobq__master *master, uint32_t child, jobq__run *run,
                            uint64_t delivery_number, uint32_t interrupt_kind)
{
    atomic_store(&run->interrupt_kind, interrupt_kind);
    atomic_store(&run->interrupt_sent_ms, master->now_ms);
    atomic_store(&run->interrupt_sent_to, delivery_number);
    kill(master->children[child].pid, SIGURG);
}

/* Signals the child to record its stack trace and kill itself (trace.h). If it has not done so
 * after TRACE_LIMIT_MS, the master kills it. */
static void kill_with_trace(jobq__master *master, uint32_t child)
{
    jobq__child_process *process = &master->children[child];

    if (!master->worker->callbacks.trace || master->worker->master_thread) {
        jobq__master_kill_child(master, child);
        return;
    }
    atomic_store(&jobq__master_slot(master, child)->exit_requested, 1);
    process->killed = true;
    process->kill_at_ms = master->now_ms + TRACE_LIMIT_MS;
    kill(process->pid, JOBQ__TRACE_SIGNAL);
}

/* Kills the child because of one job. The job and the reason (JOBQ__KILL_*) are written to the slot
 * first, so that the death is attributed to that job. If the job turns out to have finished in the
 * meantime, both fields are cleared again and the child keeps running. */
static void kill_for_job(jobq__master *master, uint32_t child, const jobq__run *run,
                         uint64_t delivery_number, uint32_t kill_kind)
{
    jobq__slot *slot = jobq__master_slot(master, child);

    if (master->children[child].killed)
        return;
    atomic_store(&slot->kill_kind, kill_kind);
    atomic_store(&slot->killed_delivery, delivery_number);
    if (atomic_load(&run->delivery_number) == delivery_number &&
        jobq__slot_delivery_state(slot, delivery_number) == JOBQ__RUNNING) {
        kill_with_trace(master, child);
    } else {
        atomic_store(&slot->killed_delivery, 0);
        atomic_store(&slot->kill_kind, JOBQ__KILL_NONE);
    }
}

static void enforce_timeout(jobq__master *master, uint32_t child, jobq__run *run, bool hard_stop)
{
    const jobq__settings *settings = &master->worker->run_conf->s;
    jobq__timeout_input input;
    jobq__timeout_decision decision;

    jobq__timeout_read(jobq__master_slot(master, child), run, &input);
    if (hard_stop && settings->drain_ms) /* overrules jobq_worker_extend_grace */
        input.grace_ms = settings->timeout_grace_ms;
    jobq__timeout_decide(&input, master->now_ms, hard_stop, &decision);
    jobq__master_wake_by(master, decision.next_ms);
    switch (decision.action) {
    case JOBQ__TIMEOUT_INTERRUPT:
        /* A shutdown that interrupts a job changes the worker's exit code. */
        if (hard_stop && decision.kind == JOBQ_INTERRUPT_STOP)
            jobq__control_block_set_interrupted(master->control_block);
        interrupt_child(master, child, run, input.running_delivery, decision.kind);
        break;
    case JOBQ__TIMEOUT_REPEAT:
        kill(master->children[child].pid, SIGURG);
        break;
    case JOBQ__TIMEOUT_KILL:
        kill_for_job(master, child, run, input.running_delivery, decision.kind);
        break;
    default:
        break;
    }
}

/* Kills a child that exceeds max_memory while it runs jobs. Its oldest job is held responsible. */
static void enforce_max_memory(jobq__master *master, uint32_t child)
{
    const jobq__slot *slot = jobq__master_slot(master, child);
    const int64_t max_kb = master->worker->run_conf->s.max_memory_mb * 1024;
    const uint64_t oldest_delivery = max_kb ? jobq__slot_oldest(slot) : 0;
    const jobq__run *run = oldest_delivery ? jobq__slot_find(slot, oldest_delivery) : NULL;

    if (run && jobq__os_resident_kb_of(master->children[child].pid) > max_kb)
        kill_for_job(master, child, run, oldest_delivery, JOBQ__KILL_MEMORY);
}

/* Killing the child for one job also ends its other jobs. */
void jobq__master_enforce_timeouts(jobq__master *master, uint32_t i, bool hard_stop)
{
    jobq__slot *slot = jobq__master_slot(master, i);
    const uint32_t used = atomic_load(&slot->runs_used);

    for (uint32_t k = 0; k < used && k < slot->concurrency; k++)
        enforce_timeout(master, i, jobq__slot_run(slot, k), hard_stop);
    enforce_max_memory(master, i);

    /* Finishes kill_with_trace() if the child has not killed itself in time. */
    if (master->children[i].kill_at_ms && master->now_ms >= master->children[i].kill_at_ms)
        jobq__master_kill_child(master, i);
}
