/* SPDX-License-Identifier: MIT
 *
 * The migrate and ping commands.
 */

#include "console/commands.h"
#include "console/format/print.h"
#include "payload/json_writer.h"

static void begin_store_json(const jobq__cli *cli, jobq__json *j)
{
    *j = jobq__json_begin(stdout);
    jobq__json_string(j, "driver", jobq_queue_driver(cli->queue));
    jobq__json_string(j, "connection", jobq_queue_connection(cli->queue));
    jobq__json_string(j, "dsn", jobq_queue_dsn(cli->queue));
}

int jobq__cmd_migrate(jobq__cli *cli)
{
    jobq__json j;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (jobq_queue_migrate(cli->queue) < 0)
        return jobq__cli_fail(cli);
    if (jobq__cli_prints_json(cli)) {
        begin_store_json(cli, &j);
        jobq__json_bool(&j, "migrated", true);
        jobq__json_close(&j, '}');
    }
    if (jobq__cli_prints_text(cli))
        printf("%s: the schema is up to date\n", jobq__cli_sanitize(cli, cli->display_dsn));
    return JOBQ__EXIT_OK;
}

int jobq__cmd_ping(jobq__cli *cli)
{
    jobq__json j;
    int64_t us;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    us = jobq_queue_ping(cli->queue);
    if (us < 0)
        return jobq__cli_fail(cli);
    if (jobq__cli_prints_json(cli)) {
        begin_store_json(cli, &j);
        jobq__json_real(&j, "milliseconds", (double)us / 1000);
        jobq__json_close(&j, '}');
    }
    if (jobq__cli_prints_text(cli))
        printf("%s: %lld.%03lld ms\n", jobq__cli_sanitize(cli, cli->display_dsn),
               (long long)(us / 1000), (long long)(us % 1000));
    return JOBQ__EXIT_OK;
}
