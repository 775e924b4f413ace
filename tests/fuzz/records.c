/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the decoders for results, errors, history entries and failure hook bodies. The first byte
 * selects the decoder. Accepted input must survive a round trip.
 *
 * A failure hook body is the payload of the internal job that runs the `failed` callback of a dead
 * job.
 */
#include "core/record/failure_hook.h"
#include "core/record/result.h"
#include "driver/driver.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"

static void require_equal(jobq_slice a, jobq_slice b)
{
    require(!a.p == !b.p && a.n == b.n);
    require(a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

static jobq_slice bytes_of(const jobq__buf *out)
{
    return jobq__slice(out->p, out->n);
}

static void check_result(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__stored_result first, second;

    if (!jobq__stored_result_read(bytes, arena, &first)) {
        require(!first.has_percent && !first.note.p && !first.body.p && !first.error.p);
        return;
    }
    jobq__stored_result_write(out, &first);
    require(jobq__stored_result_read(bytes_of(out), arena, &second));
    require(first.has_percent == second.has_percent && first.format == second.format);
    require(first.percent == second.percent || (isnan(first.percent) && isnan(second.percent)));
    require_equal(first.note, second.note);
    require_equal(first.body, second.body);
    require_equal(first.error, second.error);
}

/* Writing escapes and truncates strings, so the first round trip may change them. The second round
 * trip must leave them unchanged. */
static void check_job_error(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__job_error first, second, third;

    if (!jobq__job_error_read(bytes, arena, &first)) {
        require(jobq__job_error_is_empty(&first));
        return;
    }
    jobq__job_error_write(out, &first);
    require(out->n <= JOBQ__JOB_ERROR_MAX && jobq__job_error_read(bytes_of(out), arena, &second));
    require(!first.class_name.p == !second.class_name.p && !first.trace.p == !second.trace.p);
    jobq__job_error_write(out, &second);
    require(jobq__job_error_read(bytes_of(out), arena, &third));
    require_equal(second.class_name, third.class_name);
    require_equal(second.message, third.message);
    require_equal(second.where, third.where);
    require_equal(second.trace, third.trace);
}

static void check_entry(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__history_entry first, second, third;

    if (!jobq__history_entry_read(bytes, arena, &first))
        return;
    jobq__history_entry_write(out, &first);
    require(jobq__history_entry_read(bytes_of(out), arena, &second));
    require(first.started_at_ms == second.started_at_ms && first.ended_at_ms == second.ended_at_ms);
    require(first.had_concurrent_jobs == second.had_concurrent_jobs);
    jobq__history_entry_write(out, &second);
    require(jobq__history_entry_read(bytes_of(out), arena, &third));
    require_equal(second.worker, third.worker);
    require_equal(second.outcome, third.outcome);
    require_equal(second.message, third.message);
}

static void check_failure_hook(jobq_slice bytes, jobq__arena *arena, jobq__buf *out)
{
    jobq__dead_job dead_job = {0}, again = {0};
    const jobq_push *push;

    (void)out;
    if (!jobq__failure_hook_read(bytes, arena, &dead_job))
        return;
    dead_job.name = jobq__slice("n", 1);
    dead_job.queue = jobq__slice("q", 1);
    dead_job.header = bytes;
    push = jobq__failure_hook_build(arena, &dead_job);
    require(push != NULL && push->queue.n == 2);
    require(jobq__failure_hook_read(push->body, arena, &again));
    require(again.died_at_ms == dead_job.died_at_ms && again.reason == dead_job.reason);
    require_equal(jobq__failure_hook_source_queue(push->queue), dead_job.queue);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const checks[])(jobq_slice, jobq__arena *, jobq__buf *) = {
        check_result, check_job_error, check_entry, check_failure_hook};
    jobq__arena arena = {0};
    jobq__buf out = {0};

    if (size > 0)
        checks[data[0] & 3](jobq__slice(data + 1, size - 1), &arena, &out);
    jobq__buf_free(&out);
    jobq__arena_free(&arena);
    return 0;
}
