/* SPDX-License-Identifier: MIT
 *
 * GET /api/doctor: the health checks of `jobqueue doctor`. The checks count the jobs of every
 * queue, which can take seconds.
 *
 * - `jobqueue serve` runs them on a background thread. A client repeats its request until the reply
 *   says `complete`.
 * - An embedded dashboard runs them in the request, and can use the snapshot's counts.
 *
 * The parameter `refresh` bypasses cached findings and counts.
 */
#include <jobqueue/sys/admin.h>
#include <string.h>

#include "server/cache/sampler.h"
#include "server/routes/api.h"
#include "server/routes/background.h"

/* An embedded dashboard refuses to run the checks if counting all jobs takes this long. */
enum { MAX_COUNTING_MS = 1000 };

typedef struct {
    jobq__json *json;
    int64_t problems;
    jobq__sampler *sampler;
} doctor_report;

static bool get_sampled_stats(void *user_data, const char *name, int64_t *stats_out)
{
    const doctor_report *report = user_data;
    const jobq__queue_sample *sample =
        jobq__snapshot_find(jobq__sampler_lock_nowait(report->sampler), name);
    const bool has_stats = sample && sample->has_stats;

    if (has_stats)
        memcpy(stats_out, sample->health.stats, sizeof(sample->health.stats));
    jobq__sampler_unlock(report->sampler);
    return has_stats;
}

static void write_finding(void *user_data, const jobq_finding *finding)
{
    doctor_report *report = user_data;

    report->problems += finding->severity == JOBQ_FINDING_PROBLEM;
    jobq__json_open(report->json, NULL, '{');
    jobq_finding_fields(finding, JOBQ__JSON_FIELDS(report->json));
    jobq__json_close(report->json, '}');
}

static doctor_report begin_report(jobq__json *json, jobq__sampler *sampler)
{
    jobq__json_open(json, "findings", '[');
    return (doctor_report){.json = json, .sampler = sampler};
}

static void end_report(const doctor_report *report)
{
    jobq__json_close(report->json, ']');
    jobq__json_int(report->json, "problems", report->problems);
    jobq__json_bool(report->json, "complete", true);
}

/* Without a `sampler`, the checks count the jobs in the store. */
static void run_checks(jobq__request *request, jobq__sampler *sampler)
{
    doctor_report report = begin_report(request->json, sampler);

    /* The result is ignored, because a store error also becomes a finding. */
    jobq_queue_doctor_with_stats(request->queue,
                                 /* hide_payloads */ request->json->hidden_fields ||
                                     request->json->hides_credentials,
                                 sampler ? get_sampled_stats : NULL, write_finding, &report);
    end_report(&report);
}

/* Runs on a background thread, where request->server is NULL. */
static int write_findings(jobq__request *request)
{
    run_checks(request, /* sampler */ NULL);
    return 0;
}

const jobq__background_reply jobq__doctor_reply = {
    .kind = JOBQ__BACKGROUND_DOCTOR, .handle = write_findings, .interval_ms = 300000};

static void report_store_too_large(jobq__request *request)
{
    static const jobq_finding too_large = {
        .severity = JOBQ_FINDING_NOTE,
        .check = "size",
        .text = "the store is too large to check during a web request",
        .advice = "run the command \"jobqueue doctor\"",
    };
    doctor_report report = begin_report(request->json, /* sampler */ NULL);

    write_finding(&report, &too_large);
    end_report(&report);
}

/* The checks take about as long as the sampler's last pass, in which it counted all queues. */
static bool are_checks_too_slow(jobq__sampler *sampler)
{
    const jobq__snapshot *snapshot = jobq__sampler_lock(sampler, JOBQ__SAMPLE_QUEUES);
    const bool is_slow = snapshot->is_store_up && snapshot->pass_ms >= MAX_COUNTING_MS;

    jobq__sampler_unlock(sampler);
    return is_slow;
}

static int check_during_request(jobq__request *request, bool refresh)
{
    jobq__sampler *sampler = request->server->sampler;
    const bool is_too_slow = are_checks_too_slow(sampler);
    const bool uses_cached_counts = !refresh && jobq__sampler_is_store_large(sampler);

    jobq__json_time(request->json, "sampled_at", jobq__clock_wall_ms());
    if (is_too_slow)
        report_store_too_large(request);
    else
        run_checks(request, uses_cached_counts ? sampler : NULL);
    return 0;
}

static int get_doctor(jobq__request *request)
{
    bool refresh = false;
    int replied;

    if (jobq__request_bool(request, "refresh", &refresh) < 0)
        return JOBQ_EINVAL;
    if (request->server->embedded)
        return check_during_request(request, refresh);
    if (!refresh && jobq__background_reply_if_cached(request, &jobq__doctor_reply))
        return 0;
    replied = jobq__background_await(request, &jobq__doctor_reply);
    if (replied != 0)
        return replied; /* 1 if the findings were written, or an error code */

    /* The checks are still running. */
    jobq__json_raw(request->json, "findings", "[]", 2);
    jobq__json_int(request->json, "problems", 0);
    jobq__json_bool(request->json, "complete", false);
    return 0;
}

/* The event loop waits only briefly for the background thread, and never for the store. */
const jobq__route jobq__api_doctor_routes[] = {
    {"GET", "/api/doctor", .handle = get_doctor, .never_blocks = true},
    {0},
};
