/* SPDX-License-Identifier: MIT
 *
 * The doctor command: prints one line per finding of the health checks. The repair command removes
 * the causes of some findings.
 */

#include "console/commands.h"
#include "console/format/print.h"
#include "core/admin/records.h"
#include "util/json_writer.h"
#include "util/str.h"

typedef struct {
    jobq__cli *cli;
    jobq__json json;
    jobq__progress progress;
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
    bool color = cli->terminal.color_out && f->severity == JOBQ_FINDING_PROBLEM;

    if (!jobq__cli_prints_text(cli))
        return;
    jobq__progress_end(&r->progress);
    printf("%s%-8s%s %-11s %s", jobq__terminal_style(color, JOBQ__STYLE_RED),
           jobq_finding_severity_name(f->severity), jobq__terminal_style(color, JOBQ__STYLE_OFF),
           f->check, jobq__cli_sanitize(cli, f->text));
    if (f->advice)
        printf(": %s", jobq__cli_sanitize(cli, f->advice));
    putchar('\n');
    fflush(stdout); /* the next check may take long */
}

static int show_audit_progress(void *user_data, int64_t checked)
{
    doctor_report *r = user_data;

    return jobq__progress_show(&r->progress, checked);
}

/* Runs the health checks and, with --audit, verifies that every job is in exactly one state.
 * Returns the number of problems or a negative error code. */
static int run_checks(doctor_report *r, bool json)
{
    void (*const print)(void *, const jobq_finding *) = json ? print_finding_json : print_finding;
    int problems = jobq_queue_doctor(r->cli->queue, print, r);
    int64_t inconsistent;

    if (problems < 0 || !r->cli->parsed.audit)
        return problems;
    r->progress = jobq__cli_progress(r->cli, "jobs checked:", 0);
    inconsistent = jobq_queue_audit(r->cli->queue, print, show_audit_progress, r);
    jobq__progress_end(&r->progress);
    return inconsistent < 0 ? (int)inconsistent : problems + (inconsistent > 0);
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
    problems = run_checks(&r, json);
    if (problems)
        code = problems < 0 ? jobq__cli_fail(cli) : JOBQ__EXIT_ALARM;
    if (json) {
        jobq__json_close(&r.json, ']');
        jobq__json_bool(&r.json, "healthy", problems == 0);
        jobq__json_close(&r.json, '}');
    }
    return code;
}

static void print_record(void *user_data, const jobq_finding *f)
{
    jobq__cli *cli = user_data;

    if (jobq__cli_prints_text(cli))
        puts(jobq__cli_sanitize(cli, f->text));
}

static void print_repaired(const jobq__cli *cli, int64_t count)
{
    if (jobq__cli_prints_json(cli)) {
        jobq__json j = jobq__json_begin(stdout);

        jobq__json_int(&j, "repaired", count);
        jobq__json_bool(&j, "dry_run", cli->parsed.dry_run);
        jobq__json_close(&j, '}');
    } else if (jobq__cli_prints_text(cli)) {
        printf("%lld record%s %srepaired\n", (long long)count, jobq__plural(count),
               cli->parsed.dry_run ? "would be " : "");
    }
}

int jobq__cmd_repair(jobq__cli *cli)
{
    const bool dry_run = cli->parsed.dry_run;
    int code = dry_run ? 0 : jobq__cli_require_force_or_terminal(cli, "repair deletes records");
    int64_t count;

    if (code == 0)
        code = jobq__cli_open(cli);
    if (code)
        return code;
    count = jobq__records_preview_repair(cli->queue, print_record, cli);
    if (count > 0 && !dry_run && !cli->parsed.force &&
        !jobq__cli_confirm("Records that a later version has written will be lost. "
                           "Rebuild or delete %lld record%s?",
                           (long long)count, jobq__plural(count))) {
        jobq__cli_notice(cli, "nothing was repaired");
        return JOBQ__EXIT_FAILED;
    }
    if (count >= 0 && !dry_run)
        count = jobq_queue_repair(cli->queue);
    if (count < 0)
        return jobq__cli_fail(cli);
    print_repaired(cli, count);
    return JOBQ__EXIT_OK;
}
