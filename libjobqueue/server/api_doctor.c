/* SPDX-License-Identifier: MIT
 *
 * The handler for the health checks of `jobqueue doctor`. They count the jobs of every queue, which
 * can take seconds, so they run as a background task. A client repeats its request until they are
 * complete. An embedded dashboard runs them in the request, if the store is small enough.
 */
#include <jobqueue/sys/admin.h>
#include <string.h>

#include "server/api.h"
#include "server/background.h"
#include "server/sampler.h"

enum { MAX_INLINE_PASS_MS = 1000 };

typedef struct {
    jobq__json *json;
    int64_t problems;
    jobq__sampler *sampler;
} report;

static bool get_sampled_stats(void *user_data, const char *name, int64_t *stats_out)
{
    const report *r = user_data;
    const jobq__queue_sample *sample = jobq__snapshot_find(jobq__sampler_peek(r->sampler), name);
    const bool has_stats = sample && sample->has_stats;

    if (has_stats)
        memcpy(stats_out, sample->stats, sizeof(sample->stats));
    jobq__sampler_unlock(r->sampler);
    return has_stats;
}

static void write_finding(void *user_data, const jobq_finding *finding)
{
    report *r = user_data;

    r->problems += finding->severity == JOBQ_FINDING_PROBLEM;
    jobq__json_open(r->json, NULL, '{');
    jobq_finding_fields(finding, JOBQ__JSON_FIELDS(r->json));
    jobq__json_close(r->json, '}');
}

/* Runs the checks, unless there is a finding to write instead. They use the counts of `sampler`
 * unless that is NULL. */
static int write_report(jobq__request *request, const jobq_finding *instead, jobq__sampler *sampler)
{
    report r = {.json = request->json, .sampler = sampler};

    jobq__json_open(r.json, "findings", '[');
    if (instead)
        write_finding(&r, instead);
    else /* An unusable store is not an error here, because the findings explain it. */
        jobq_queue_doctor_with_stats(request->queue, sampler ? get_sampled_stats : NULL,
                                     write_finding, &r);
    jobq__json_close(r.json, ']');
    jobq__json_int(r.json, "problems", r.problems);
    jobq__json_bool(r.json, "complete", true);
    return 0;
}

int jobq__api_write_findings(jobq__request *request)
{
    return write_report(request, /* instead */ NULL, /* sampler */ NULL);
}

/* The checks take about as long as the sampler's pass over all queues. */
static int write_findings_inline(jobq__request *request, bool refresh)
{
    static const jobq_finding too_large = {
        .severity = JOBQ_FINDING_NOTE,
        .check = "size",
        .text = "the store is too large to check during a web request",
        .advice = "run the command \"jobqueue doctor\"",
    };
    jobq__sampler *sampler = request->server->sampler;
    const jobq__snapshot *snapshot = jobq__sampler_lock(sampler, JOBQ__SAMPLE_QUEUES);
    const bool is_slow = snapshot->is_store_up && snapshot->pass_ms >= MAX_INLINE_PASS_MS;

    jobq__sampler_unlock(sampler);
    jobq__json_time(request->json, "sampled_at", jobq__clock_wall_ms());
    return write_report(request, is_slow ? &too_large : NULL,
                        !refresh && jobq__sampler_is_store_large(sampler) ? sampler : NULL);
}

static int get_doctor(jobq__request *request)
{
    bool refresh = false;
    int rc = jobq__request_bool(request, "refresh", &refresh);

    if (rc == 0 && request->server->embedded)
        return write_findings_inline(request, refresh);
    if (rc < 0 || (!refresh && jobq__background_reply(request, JOBQ__BACKGROUND_DOCTOR)))
        return rc;
    if ((rc = jobq__background_await(request, JOBQ__BACKGROUND_DOCTOR)) != 0)
        return rc;
    jobq__json_raw(request->json, "findings", "[]", 2);
    jobq__json_int(request->json, "problems", 0);
    jobq__json_bool(request->json, "complete", false);
    return 0;
}

const jobq__route jobq__api_doctor_routes[] = {
    {"GET", "/api/doctor", .handle = get_doctor, .never_blocks = true},
    {0},
};
