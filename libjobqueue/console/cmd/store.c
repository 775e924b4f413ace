/* SPDX-License-Identifier: MIT
 *
 * The migrate and ping commands.
 */

#include "console/commands.h"
#include "console/format/print.h"

static void describe_store(const jobq__cli *cli)
{
    jobq__json_string(cli->json, "driver", jobq_queue_driver(cli->queue));
    jobq__json_string(cli->json, "connection", jobq_queue_connection(cli->queue));
    jobq__json_string(cli->json, "dsn", jobq_queue_dsn(cli->queue));
}

int jobq__cmd_migrate(jobq__cli *cli)
{
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (jobq_queue_migrate(cli->queue) < 0)
        return jobq__cli_fail(cli);
    describe_store(cli);
    jobq__json_bool(cli->json, "migrated", true);
    if (jobq__cli_prints_text(cli))
        printf("%s: the schema is up to date\n", jobq__cli_sanitize(cli, cli->display_dsn));
    return JOBQ__EXIT_OK;
}

int jobq__cmd_ping(jobq__cli *cli)
{
    int64_t us;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    us = jobq_queue_ping(cli->queue);
    if (us < 0)
        return jobq__cli_fail(cli);
    describe_store(cli);
    jobq__json_real(cli->json, "milliseconds", (double)us / 1000);
    if (jobq__cli_prints_text(cli))
        printf("%s: %lld.%03lld ms\n", jobq__cli_sanitize(cli, cli->display_dsn),
               (long long)(us / 1000), (long long)(us % 1000));
    return JOBQ__EXIT_OK;
}
