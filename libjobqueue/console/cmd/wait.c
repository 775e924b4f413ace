/* SPDX-License-Identifier: MIT
 *
 * The wait command: waits for a job to finish and prints its result.
 */
#include <string.h>

#include "console/cmd/flows.h"
#include "console/commands.h"
#include "console/format/job.h"
#include "console/format/print.h"

#define FOREVER_MS (INT64_C(315619200) * 1000) /* ten years, the longest supported wait */

static int print_result(jobq__cli *cli, const jobq_info *info)
{
    const jobq__decoded result = jobq__job_result(cli, info, /* is_masked */ false);

    if (result.error) {
        jobq__cli_error(cli, "the job is done, but its result is unavailable: %s", result.error);
        return JOBQ__EXIT_FAILED;
    }
    if (!cli->parsed.quiet)
        puts(result.json ? result.json : "null");
    jobq_text_free(result.json);
    return JOBQ__EXIT_OK;
}

static int report_dead(jobq__cli *cli, const jobq_info *info)
{
    const char *error = jobq__job_error_summary(cli, info);

    jobq__cli_error(cli, "job \"%s\" is dead (%s)%s%s", jobq__job_string(cli, info, JOBQ_INFO_ID),
                    jobq__job_string(cli, info, JOBQ_INFO_REASON), *error ? ": " : "", error);
    return JOBQ__EXIT_FAILED;
}

int jobq__cmd_wait(jobq__cli *cli)
{
    const int64_t timeout_ms = cli->parsed.wait_ms < 0 ? FOREVER_MS : cli->parsed.wait_ms;
    jobq_info *info = NULL;
    int rc, code = jobq__cli_open(cli);
    const char *id = cli->parsed.args.items[0];

    if (code)
        return code;

    if (jobq_id_is_flow(id, strlen(id)))
        return jobq__flow_wait(cli, id, timeout_ms);
    rc = jobq_queue_wait(cli->queue, id, strlen(id), timeout_ms, &info);
    /* An error that comes with `info` means that the job is dead. */
    if (rc < 0 && !info)
        return jobq__cli_fail(cli);
    if (rc < 0)
        code = report_dead(cli, info);
    if (cli->parsed.json)
        jobq__job_print(cli, info);
    else if (rc >= 0)
        code = print_result(cli, info);
    jobq_info_free(info);
    return code;
}
