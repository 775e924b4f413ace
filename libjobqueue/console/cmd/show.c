/* SPDX-License-Identifier: MIT
 *
 * The show command: prints one job, or exports it with --raw.
 */
#include <jobqueue/steps.h>
#include <string.h>

#include "api/inspect/fields.h"
#include "console/cmd/flows.h"
#include "console/commands.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "util/base64.h"
#include "util/str.h"

static void put_raw_body(jobq__cli *cli, jobq__json *json, const jobq_info *info)
{
    jobq__buf encoded = {0};
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);

    jobq__base64_add(&encoded, body, n);
    jobq__json_string(json, "format", format == JOBQ_FORMAT_JSON ? "json" : "msgpack");
    if (encoded.failed)
        jobq__cli_error(cli, "out of memory");
    jobq__json_open(json, "raw", '{');
    jobq__json_string_n(json, "$bytes", encoded.p, encoded.n);
    jobq__json_close(json, '}');
    jobq__buf_free(&encoded);
}

/* Writes a push option. The `idempotent` options are left out: they detect a repeated push of the
 * same id, and the export has no id. */
static void put_option(void *json, const jobq_field *field)
{
    if (!field->name || strncmp(field->name, "idempotent", strlen("idempotent")) != 0)
        jobq__json_field(json, field);
}

static void put_if_set(jobq__json *json, const char *key, const jobq_info *info,
                       jobq_info_text_field field)
{
    size_t n = 0;
    const char *p = jobq_info_text(info, field, &n);

    if (p)
        jobq__json_string_n(json, key, p, n);
}

/* Prints a line of JSON from which "push -" recreates the job. The body is copied byte for byte, so
 * that an undecodable body can be repaired and pushed again. */
static void print_export(jobq__cli *cli, const jobq_info *info)
{
    jobq__json json = jobq__json_begin(stdout);

    put_if_set(&json, "name", info, JOBQ_INFO_NAME);
    put_if_set(&json, "queue", info, JOBQ_INFO_QUEUE);
    jobq__json_int(&json, "version", jobq_info_number(info, JOBQ_INFO_VERSION));
    jobq__json_int(&json, "priority", jobq_info_number(info, JOBQ_INFO_PRIORITY));
    if (jobq_info_number(info, JOBQ_INFO_STATE) == JOBQ_DELAYED)
        jobq__json_time(&json, "at", jobq_info_number(info, JOBQ_INFO_AVAILABLE_AT_MS));
    put_if_set(&json, "unique", info, JOBQ_INFO_UNIQUE);
    put_if_set(&json, "group", info, JOBQ_INFO_GROUP);
    jobq__emit_options(&(const jobq_field_visitor){put_option, &json}, info);
    jobq__emit_context(JOBQ__JSON_FIELDS(&json), info, /* is_masked */ false);
    put_raw_body(cli, &json, info);
    jobq__json_close(&json, '}');
}

/* Writes the encoded payload for "push --raw", which has to guess its format: it assumes
 * MessagePack if the bytes are valid MessagePack. One-byte JSON such as "5" is valid MessagePack
 * too, but longer JSON never is. JSON therefore gets a trailing newline, which "push --raw"
 * removes. */
static void print_raw(const jobq_info *info)
{
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);

    fwrite(body, 1, n, stdout);
    if (format == JOBQ_FORMAT_JSON)
        putchar('\n');
}

static void set_has_steps(const jobq_step_info *step, void *has_steps)
{
    (void)step;
    *(bool *)has_steps = true;
}

/* Prints the job as a line for "push -". A job with steps is refused, because the export lacks
 * those results and the steps would run again. */
static int export_job(jobq__cli *cli, const char *id, const jobq_info *info)
{
    bool has_steps = false;

    if (jobq_queue_steps(cli->queue, id, set_has_steps, &has_steps) < 0)
        return jobq__cli_fail(cli);
    if (has_steps)
        return jobq__cli_usage(
            cli,
            "cannot export job \"%s\": it would repeat its stored steps; \"%s copy\" keeps them, "
            "and --raw without --json writes the payload alone",
            id, cli->program);
    print_export(cli, info);
    return 0;
}

static int report_lookup_error(jobq__cli *cli)
{
    const bool is_unknown = jobq_error_code(jobq_error_last()) == JOBQ_ENOTFOUND;
    const int code = jobq__cli_fail(cli);

    /* The job may be done and have left the history, so say how far back that goes. */
    if (is_unknown && !cli->parsed.raw)
        jobq__note_history_range(cli, /* queue */ NULL);
    return code;
}

int jobq__cmd_show(jobq__cli *cli)
{
    jobq_info *info;
    int rc, code = jobq__cli_open(cli);
    const char *id = cli->parsed.args.items[0];

    if (code)
        return code;

    if (jobq_id_is_flow(id, strlen(id)))
        return jobq__flow_show(cli, id);

    /* jobq_queue_find_recent also searches the history of done jobs, which has no payloads. */
    if (cli->parsed.raw)
        rc = jobq_queue_find(cli->queue, id, strlen(id), &info);
    else
        rc = jobq_queue_find_recent(cli->queue, id, strlen(id), &info);
    if (rc < 0)
        return report_lookup_error(cli);

    if (cli->parsed.raw && cli->parsed.json) {
        code = export_job(cli, id, info);
    } else if (cli->parsed.raw && !cli->terminal.tty_out) { /* no binary data on a terminal */
        print_raw(info);
    } else {
        jobq__job_print(cli, info);
    }
    jobq_info_free(info);
    return code;
}
