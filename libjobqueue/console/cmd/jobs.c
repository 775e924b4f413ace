/* SPDX-License-Identifier: MIT
 *
 * The jobs command: lists one page of the jobs that match a filter.
 */
#include <string.h>

#include "config/validate.h"
#include "console/cmd/breakdown.h"
#include "console/cmd/flows.h"
#include "console/commands.h"
#include "console/format/job_page.h"
#include "console/format/print.h"
#include "console/format/status.h"

static void print_empty_page(jobq__cli *cli, const char *notice)
{
    if (jobq__cli_prints_json(cli))
        puts("{\"jobs\":[],\"next\":null}");
    else
        jobq__cli_notice(cli, "%s", notice);
}

static int show_breakdown(jobq__cli *cli, const char *empty_notice, int empty_code)
{
    const int64_t count = jobq__print_breakdown(cli);

    if (count < 0)
        return jobq__cli_fail(cli);
    if (count == 0 && !cli->parsed.json)
        jobq__cli_notice(cli, "%s", empty_notice);
    return count > 0 ? JOBQ__EXIT_OK : empty_code;
}

/* Opens the store and lists the matching jobs. If there are none, prints `empty_notice` and returns
 * `empty_code`. */
static int list_jobs(jobq__cli *cli, const char *empty_notice, int empty_code)
{
    const jobq__cli_args *parsed = &cli->parsed;
    /* One job beyond the page is read, to find out whether there is a next page. */
    const jobq_scan_options options = {.after = parsed->after,
                                       .expected = (size_t)parsed->limit + 1,
                                       .omits_payloads = !parsed->json};
    const jobq_info *first_job;
    bool has_jobs;
    jobq_scan_result result;
    jobq_scan *scan;
    const int code = jobq__cli_open(cli);
    int rc;

    if (code)
        return code;
    if (parsed->breakdown)
        return show_breakdown(cli, empty_notice, empty_code);

    if (jobq_scan_start(cli->queue, &parsed->filter, &options, &scan) < 0)
        return jobq__cli_fail(cli);
    first_job = jobq_scan_next(scan);
    has_jobs = first_job != NULL;
    if (has_jobs)
        jobq__print_job_page(cli, scan, first_job);
    rc = jobq_scan_finish(scan, &result);
    if (has_jobs)
        jobq__json_string(cli->json, "next", *result.next ? result.next : NULL);
    if (rc < 0)
        return jobq__cli_fail(cli);

    if (*result.next && !parsed->json)
        jobq__cli_notice(cli, "--breakdown groups these jobs; for the next page, use --after=%s",
                         result.next);
    if (!has_jobs)
        print_empty_page(cli, empty_notice);
    if (result.has_read_history)
        jobq__note_history_range(cli, parsed->filter.queue);
    return has_jobs ? JOBQ__EXIT_OK : empty_code;
}

static bool selects_all_dead_jobs(const jobq__cli_args *parsed)
{
    const char *state = parsed->filter.state;

    return state && strcmp(state, "dead") == 0 && !parsed->has_filter && !parsed->after;
}

/* Implements "jobs [QUEUE]". `queue` is NULL without that argument. */
static int list_queue(jobq__cli *cli, const char *queue)
{
    jobq_filter *filter = &cli->parsed.filter;

    if (queue && filter->queue)
        return jobq__cli_usage(cli, "specify either QUEUE or --queue, not both");
    if (queue)
        filter->queue = queue;

    /* A plain "jobs mail" lists the ready jobs, whereas a search such as "jobs mail --tag=vip"
     * covers all states. */
    if (queue && !cli->parsed.has_filter) {
        if (!filter->state)
            filter->state = "ready";
        return list_jobs(cli,
                         jobq__cli_format(cli, "no %s jobs in queue \"%s\"", filter->state, queue),
                         JOBQ__EXIT_FAILED);
    }

    /* A store without dead jobs is healthy, so that result is no failure. */
    if (selects_all_dead_jobs(&cli->parsed))
        return list_jobs(cli, "no dead jobs", JOBQ__EXIT_OK);
    return list_jobs(cli, "no jobs match", JOBQ__EXIT_FAILED);
}

int jobq__cmd_jobs(jobq__cli *cli)
{
    const char *argument = cli->parsed.args.count ? cli->parsed.args.items[0] : NULL;

    if (argument && strncmp(argument, JOBQ__FLOW_ID_PREFIX, strlen(JOBQ__FLOW_ID_PREFIX)) == 0) {
        if (cli->parsed.breakdown)
            return jobq__cli_usage(
                cli, "--breakdown does not apply to a flow; use \"show\" for its counts");
        return jobq__flow_list_members(cli);
    }
    return list_queue(cli, argument);
}
