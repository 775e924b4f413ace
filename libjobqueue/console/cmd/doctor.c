/* SPDX-License-Identifier: MIT
 *
 * The doctor command: prints one line per finding of the health checks.
 */

#include "console/commands.h"
#include "console/format/print.h"
#include "payload/json_writer.h"

typedef struct {
    jobq__cli *cli;
    jobq__json json;
} doctor_report;

static void print_finding_json(void *user_data, const jobq_finding *f)
{
    doctor_report *r = user_data;

    jobq__json_open(&r->json, NULL, '{');
    jobq_finding_fields(f, JOBQ__JSON_FIELDS(&r->json));
    jobq__json_close(&r->json, '}');
}

static void print_finding(void *user_data, const jobq_finding *f)
{
    doctor_report *r = user_data;
    jobq__cli *cli = r->cli;
    const char *text = f->advice ? jobq__cli_format(cli, "%s: %s", f->text, f->advice) : f->text;
    bool color = cli->terminal.color_out && f->severity == JOBQ_FINDING_PROBLEM;

    if (!jobq__cli_prints_text(cli))
        return;
    printf("%s%-8s%s %-11s ", jobq__terminal_style(color, JOBQ__STYLE_RED),
           jobq_finding_severity_name(f->severity), jobq__terminal_style(color, JOBQ__STYLE_OFF),
           f->check);
    jobq__cli_print_hint(cli, stdout, jobq__cli_sanitize(cli, text));
    fflush(stdout); /* the next check may take long */
}

int jobq__cmd_doctor(jobq__cli *cli)
{
    doctor_report r = {.cli = cli};
    bool json = jobq__cli_prints_json(cli);
    int problems, code = jobq__cli_open(cli);

    if (code)
        return code;
    if (json) {
        r.json = jobq__json_begin(stdout);
        jobq__json_open(&r.json, "findings", '[');
    }
    problems = jobq_queue_doctor(cli->queue, json ? print_finding_json : print_finding, &r);
    if (problems)
        code = problems < 0 ? jobq__cli_fail(cli) : JOBQ__EXIT_ALARM;
    if (json) {
        jobq__json_close(&r.json, ']');
        jobq__json_bool(&r.json, "healthy", problems == 0);
        jobq__json_close(&r.json, '}');
    }
    return code;
}
