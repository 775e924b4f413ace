/* SPDX-License-Identifier: MIT
 *
 * The doctor command: prints one line per finding of the health checks.
 */

#include "console/commands.h"
#include "console/format/print.h"

static void print_finding(void *user_data, const jobq_finding *finding)
{
    jobq__cli *cli = user_data;
    const char *text = finding->advice
                           ? jobq__cli_format(cli, "%s: %s", finding->text, finding->advice)
                           : finding->text;
    bool color = cli->terminal.color_out && finding->severity == JOBQ_FINDING_PROBLEM;

    jobq__json_open(cli->json, NULL, '{');
    jobq_finding_fields(finding, JOBQ__JSON_FIELDS(cli->json));
    jobq__json_close(cli->json, '}');
    if (!jobq__cli_prints_text(cli))
        return;
    printf("%s%-8s%s %-11s ", jobq__terminal_style(color, JOBQ__STYLE_RED),
           jobq_finding_severity_name(finding->severity),
           jobq__terminal_style(color, JOBQ__STYLE_OFF), finding->check);
    jobq__cli_print_hint(cli, stdout, jobq__cli_sanitize(cli, text));
    fflush(stdout); /* the next check may take long */
}

int jobq__cmd_doctor(jobq__cli *cli)
{
    int problems, code = jobq__cli_open(cli);

    if (code)
        return code;

    jobq__json_open(cli->json, "findings", '[');
    problems = jobq_queue_doctor(cli->queue, print_finding, cli);
    jobq__json_close(cli->json, ']');
    jobq__json_bool(cli->json, "healthy", problems == 0);
    if (problems < 0)
        return jobq__cli_fail(cli);
    return problems > 0 ? JOBQ__EXIT_ALARM : JOBQ__EXIT_OK;
}
