/* SPDX-License-Identifier: MIT
 *
 * The work, migrate and ping commands.
 */
#include <jobqueue/control.h>
#include <string.h>

#include "console/console.h"
#include "console/reload/reload.h"
#include "core/config/settings.h"
#include "worker/worker.h"

/* ---- work ------------------------------------------------------------------------------------ */

/* The connection is either an argument ("work redis", "work sqlite:queue.db") or --dsn. */
static int work_dsn(jobq__cli *cli, const char **dsn_out)
{
    jobq__cli_args *g = &cli->parsed;

    if (g->args.count && g->dsn)
        return jobq__cli_usage(cli, "work takes either --dsn or \"%s\", not both",
                               g->args.items[0]);
    if (g->args.count && cli->binding.ready_worker) {
        jobq_worker *worker = cli->binding.ready_worker;

        if (strcmp(g->args.items[0], jobq_queue_connection(worker->queue)) == 0)
            return 0;
        if (jobq_queue_select(worker->queue, g->args.items[0]) < 0)
            return jobq__cli_fail(cli);
        jobq_worker_set_generation(worker, jobq_queue_generation(worker->queue));
    }
    *dsn_out = g->args.count ? g->args.items[0] : g->dsn;
    return 0;
}

/* --json and --quiet are short for --output. */
static int work_output(jobq__cli *cli)
{
    const jobq__cli_args *g = &cli->parsed;
    const char *output = g->json ? "json" : "quiet";

    if (!g->json && !g->quiet)
        return 0;
    if ((g->json && g->quiet) || jobq__conf_is_set(cli->conf, output))
        return jobq__cli_usage(cli, "only one of --json, --quiet and --output can be given");
    return jobq_conf_set(cli->conf, "output", output, strlen(output)) < 0 ? jobq__cli_fail(cli) : 0;
}

/* The binding's source option (--exec, --bootstrap or --app) is required, unless the application
 * supplied a worker. In that case it is rejected. */
static int check_source(const jobq__cli *cli)
{
    const bool ready = cli->binding.ready_worker != NULL, given = cli->parsed.source != NULL;
    jobq__option_view source;

    if (!cli->binding.source_option || ready != given)
        return 0;
    jobq__option_at(&cli->binding, cli->command, 0, &source);
    if (ready)
        return jobq__cli_usage(
            cli, "--%s cannot be used because the application has already created its worker",
            source.name);
    return jobq__cli_usage(
        cli, "work needs --%s=%s%s", source.name, source.placeholder,
        strcmp(source.name, "exec")
            ? ""
            : "; for PHP handlers use \"php artisan work\", for Python handlers \"python -m jobqueue work --app\"");
}

int jobq__cmd_work(jobq__cli *cli)
{
    const jobq_console *binding = &cli->binding;
    const jobq__cli_args *g = &cli->parsed;
    const char *dsn = NULL;
    int code;

    if (!binding->work)
        return jobq__cli_usage(cli, "%s cannot run jobs", cli->program);
    code = check_source(cli);
    if (code == 0)
        code = work_dsn(cli, &dsn);
    if (code == 0)
        code = work_output(cli);
    if (code)
        return code;
    if (g->daemon)
        jobq__cli_notice(cli, "--daemon is ignored: a worker always runs until it is stopped");
    if (g->reload && !jobq__reload_is_child())
        return jobq__reload_run(cli);
    cli->conf->check_queue_names = g->queues.count > 0;
    fflush(stdout);
    code = binding->work(binding->payload, g->source, dsn, g->queues.items, g->queues.count,
                         cli->conf);
    if (code == JOBQ_ECALLBACK)
        return JOBQ__EXIT_FAILED; /* the binding reports its own error */
    return code < 0 ? jobq__cli_fail(cli) : code;
}

/* ---- migrate, ping --------------------------------------------------------------------------- */

static void begin_store_json(const jobq__cli *cli, jobq__json *j)
{
    jobq__json_begin(j, stdout);
    jobq__json_open(j, NULL, '{');
    jobq__json_string(j, "driver", jobq_queue_driver(cli->queue));
    jobq__json_string(j, "connection", jobq_queue_connection(cli->queue));
    jobq__json_string(j, "dsn", jobq_queue_dsn(cli->queue));
}

static const char *display_dsn(jobq__cli *cli)
{
    const char *dsn = jobq_queue_dsn(cli->queue);

    return jobq__cli_sanitize(cli, dsn, strlen(dsn));
}

int jobq__cmd_migrate(jobq__cli *cli)
{
    jobq__json j;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (jobq_queue_migrate(cli->queue) < 0)
        return jobq__cli_fail(cli);
    if (cli->parsed.json && !cli->parsed.quiet) {
        begin_store_json(cli, &j);
        jobq__json_bool(&j, "migrated", true);
        jobq__json_close(&j, '}');
    }
    if (jobq__cli_prints_text(cli))
        printf("%s: the schema is up to date\n", display_dsn(cli));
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
    if (cli->parsed.json && !cli->parsed.quiet) {
        begin_store_json(cli, &j);
        jobq__json_real(&j, "milliseconds", (double)us / 1000);
        jobq__json_close(&j, '}');
    }
    if (jobq__cli_prints_text(cli))
        printf("%s: %lld.%03lld ms\n", display_dsn(cli), (long long)(us / 1000),
               (long long)(us % 1000));
    return JOBQ__EXIT_OK;
}
