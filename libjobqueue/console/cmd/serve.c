/* SPDX-License-Identifier: MIT
 *
 * The `serve` command: runs the HTTP server for the dashboard and the metrics, and prints its log.
 */
#include <jobqueue/server.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "util/clock.h"

static void print_json_event(jobq_server_event event, const char *text)
{
    jobq__json json = jobq__json_begin(stdout);

    jobq__json_time(&json, "at", jobq__clock_wall_ms());
    jobq__json_string(&json, event == JOBQ_SERVER_LISTENING ? "url" : "change", text);
    jobq__json_close(&json, '}');
}

/* Prints a line of the log. `text` is an error, the URL at which the server listens, or a change
 * that someone has made through it. */
static void print_event(void *user_data, jobq_server_event event, const char *text)
{
    /* Formatted strings stay in the cli's arena until the command ends. The server runs
     * indefinitely, so each line uses a copy of the cli with a temporary arena. */
    jobq__cli line_cli = *(const jobq__cli *)user_data;

    line_cli.arena = (jobq__arena){0};
    if (event == JOBQ_SERVER_ERROR)
        jobq__cli_error(&line_cli, "%s", text);
    else if (jobq__cli_prints_json(&line_cli))
        print_json_event(event, text);
    else if (jobq__cli_prints_text(&line_cli) && event == JOBQ_SERVER_LISTENING)
        printf("serving %s at %s\n", jobq__cli_sanitize(&line_cli, line_cli.display_dsn), text);
    else if (jobq__cli_prints_text(&line_cli))
        printf("%s change %s\n", jobq__cli_time(&line_cli, jobq__clock_wall_ms()), text);
    fflush(stdout);
    jobq__arena_free(&line_cli.arena);
}

int jobq__cmd_serve(jobq__cli *cli)
{
    const jobq_server_options options = {
        .size = sizeof(options),
        .listen = cli->parsed.listen,
        .token_file = cli->parsed.token_file,
        .read_only = cli->parsed.read_only,
        .hide_payloads = cli->parsed.hide_payloads,
        .allowed_hosts = cli->parsed.allowed_hosts.items,
        .allowed_host_count = cli->parsed.allowed_hosts.count,
        .path_prefix = cli->parsed.path_prefix,
        .assets = cli->parsed.assets,
        .report = print_event,
        .user_data = cli,
    };
    int code = jobq__cli_open(cli), rc;

    if (code)
        return code;

    /* The server reports its errors through print_event. */
    rc = jobq_server_run(cli->queue, &options);
    if (rc == JOBQ_ECONF)
        return JOBQ__EXIT_USAGE;
    return rc < 0 ? JOBQ__EXIT_FAILED : JOBQ__EXIT_OK;
}
