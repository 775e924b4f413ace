/* SPDX-License-Identifier: MIT
 *
 * "jobs --breakdown": instead of listing the matching jobs, counts them by state, queue, name,
 * argument, tag and so on. Each row is one value of one field, such as the queue "mail", with its
 * share of the jobs.
 */
#include "console/cmd/breakdown.h"

#include <jobqueue/sys/breakdown.h>
#include <string.h>

#include "console/format/print.h"
#include "console/format/table.h"

enum { MAX_JOBS = 100000, MAX_VALUES = 10, MIN_PERCENT = 2 };

static void add_row(jobq__table *t, jobq__cli *cli, const jobq_breakdown_value *value,
                    int64_t total)
{
    const bool is_running =
        strcmp(value->field, "state") == 0 && strcmp(value->value, "reserved") == 0;

    jobq__table_add_int(t, value->jobs);
    jobq__table_add(t, jobq__cli_format(cli, "%lld%%", (long long)(100 * value->jobs / total)));
    jobq__table_add(t, jobq__cli_size(cli, value->bytes));
    jobq__table_add(t, value->field);
    jobq__table_add(t, is_running ? "running" : jobq__cli_sanitize(cli, value->text));
}

/* Arguments and tags often differ for every job, so the table leaves out their rare values. */
static bool is_rare_arg_or_tag(const jobq_breakdown_value *value, int64_t total)
{
    return (value->jobs == 1 || 100 * value->jobs < MIN_PERCENT * total) &&
           (strcmp(value->field, "arg") == 0 || strcmp(value->field, "tag") == 0);
}

static void print_table(jobq__cli *cli, const jobq_breakdown *breakdown)
{
    jobq__table t;

    jobq__table_begin(&t, cli, ">JOBS", ">SHARE", ">PAYLOADS", "BY", "VALUE", (char *)NULL);
    for (size_t i = 0; i < breakdown->count; i++)
        if (!is_rare_arg_or_tag(&breakdown->values[i], breakdown->jobs))
            add_row(&t, cli, &breakdown->values[i], breakdown->jobs);
    jobq__table_end(&t);
}

int64_t jobq__print_breakdown(jobq__cli *cli)
{
    const jobq_scan_options options = {
        .after = cli->parsed.after, .prefers_summaries = true, .omits_payloads = true};
    jobq_breakdown *breakdown;
    jobq_scan_result result;
    jobq_scan *scan;
    int64_t jobs;
    int rc = jobq_scan_start(cli->queue, &cli->parsed.filter, &options, &scan);

    if (rc < 0)
        return rc;
    breakdown = jobq_scan_breakdown(
        scan, &(jobq_breakdown_options){.max_jobs = MAX_JOBS, .max_values = MAX_VALUES});
    rc = jobq_scan_finish(scan, &result);
    if (rc < 0 || !breakdown) {
        jobq_breakdown_free(breakdown);
        return rc < 0 ? rc : JOBQ_ENOMEM;
    }
    jobs = breakdown->jobs;
    jobq_breakdown_fields(breakdown, JOBQ__JSON_FIELDS(cli->json));
    jobq__json_string(cli->json, "next", *result.next ? result.next : NULL);
    if (jobs > 0)
        print_table(cli, breakdown);
    if (*result.next && !cli->parsed.json)
        jobq__cli_notice(cli, "this counts the first %d jobs; for the next, use --after=%s",
                         MAX_JOBS, result.next);
    jobq_breakdown_free(breakdown);
    return jobs;
}
