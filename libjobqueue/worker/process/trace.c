/* SPDX-License-Identifier: MIT
 *
 * In a child, the binding's `trace` callback writes directly to the slot, so the frames survive
 * even if the callback crashes.
 */
#include "worker/process/trace.h"

#include <string.h>

#include "worker/process/signals.h"

static jobq_worker *traced_worker;

jobq_trace *jobq__trace_of(const jobq_worker *worker)
{
    static jobq_trace inline_trace;

    return worker->role == JOBQ_ROLE_CHILD ? &jobq__slot_at(&worker->shared, worker->slot)->trace
                                           : &inline_trace;
}

const jobq_trace *jobq_worker_record_trace(jobq_worker *worker)
{
    if (worker->callbacks.trace && !jobq__worker_is_forked(worker))
        worker->callbacks.trace(memset(jobq__trace_of(worker), 0, sizeof(jobq_trace)));
    return jobq__trace_of(worker);
}

/* All signals are blocked here, so a fault in the callback also ends it. The handler is installed
 * for one use, so the signal that it raises again takes its default action when this function
 * returns. */
static void record_and_die(int signal_number)
{
    const jobq__slot *slot = jobq__slot_at(&traced_worker->shared, traced_worker->slot);

    jobq_worker_record_trace(traced_worker);
    /* kill_kind is set if the master process sent the signal in order to kill this child. */
    raise(atomic_load(&slot->kill_kind) == JOBQ__KILL_NONE ? signal_number : SIGKILL);
}

void jobq__trace_install(jobq_worker *worker)
{
    traced_worker = worker;
    if (worker->callbacks.trace)
        jobq__signals_handle_fatal(record_and_die);
}

void jobq__trace_attach(const jobq_trace *trace, jobq__job_error *error)
{
    if (!trace->location[0])
        return;
    if (!error->where.p)
        error->where =
            jobq__slice(trace->location, strnlen(trace->location, sizeof(trace->location)));
    error->trace = jobq__slice(trace->text, strnlen(trace->text, sizeof(trace->text)));
}
