/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the decoders for results, errors, history entries and failure hook bodies. The first byte
 * selects the decoder. Accepted input must survive a round trip.
 */
#include "core/job/failure_hook.h"
#include "core/job/result.h"
#include "driver/driver.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(int condition)
{
    if (!condition)
        abort();
}

static void same(jobq_slice a, jobq_slice b)
{
    must(!a.p == !b.p && a.n == b.n);
    must(a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

static jobq_slice bytes_of(const jobq__buf *out)
{
    return jobq__slice(out->p, out->n);
}

static void try_result(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__stored_result first, second;

    if (!jobq__stored_result_read(bytes, arena, &first)) {
        must(!first.has_percent && !first.note.p && !first.body.p && !first.error.p);
        return;
    }
    jobq__stored_result_write(out, &first);
    must(jobq__stored_result_read(bytes_of(out), arena, &second));
    must(first.has_percent == second.has_percent && first.format == second.format);
    must(first.percent == second.percent || (isnan(first.percent) && isnan(second.percent)));
    same(first.note, second.note);
    same(first.body, second.body);
    same(first.error, second.error);
}

/* Writing sanitizes strings, so only the second round trip must leave them unchanged. */
static void try_job_error(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__job_error first, second, third;

    if (!jobq__job_error_read(bytes, arena, &first)) {
        must(jobq__job_error_is_empty(&first));
        return;
    }
    jobq__job_error_write(out, &first);
    must(out->n <= JOBQ__JOB_ERROR_MAX && jobq__job_error_read(bytes_of(out), arena, &second));
    must(!first.class_name.p == !second.class_name.p && !first.trace.p == !second.trace.p);
    jobq__job_error_write(out, &second);
    must(jobq__job_error_read(bytes_of(out), arena, &third));
    same(second.class_name, third.class_name);
    same(second.message, third.message);
    same(second.where, third.where);
    same(second.trace, third.trace);
}

static void try_entry(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__history_entry first, second, third;

    if (!jobq__history_entry_read(bytes, arena, &first))
        return;
    jobq__history_entry_write(out, &first);
    must(jobq__history_entry_read(bytes_of(out), arena, &second));
    must(first.started_at_ms == second.started_at_ms && first.ended_at_ms == second.ended_at_ms);
    must(first.shared == second.shared);
    jobq__history_entry_write(out, &second);
    must(jobq__history_entry_read(bytes_of(out), arena, &third));
    same(second.worker, third.worker);
    same(second.outcome, third.outcome);
    same(second.message, third.message);
}

static void try_failure_hook(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__dead_job death = {0}, again = {0};
    const jobq_push *push;

    (void)out;
    if (!jobq__failure_hook_read(bytes, arena, &death))
        return;
    death.name = jobq__slice("n", 1);
    death.queue = jobq__slice("q", 1);
    death.header = bytes;
    push = jobq__failure_hook_build(arena, &death);
    must(push != NULL && push->queue.n == 2);
    must(jobq__failure_hook_read(push->body, arena, &again));
    must(again.died_at_ms == death.died_at_ms && again.reason == death.reason);
    same(jobq__failure_hook_source_queue(push->queue), death.queue);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const tries[])(jobq_slice, jobq__arena *, jobq__buf *) = {
        try_result, try_job_error, try_entry, try_failure_hook};
    jobq__arena arena = {0};
    jobq__buf out = {0};

    if (size > 0)
        tries[data[0] & 3](jobq__slice(data + 1, size - 1), &arena, &out);
    jobq__buf_free(&out);
    jobq__arena_free(&arena);
    return 0;
}
