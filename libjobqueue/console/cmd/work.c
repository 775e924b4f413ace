/* SPDX-License-Identifier: MIT
 *
 * The work command. It validates the options, and leaves running the worker to the binding. There
 * are two cases:
 *
 * - An option names the code that runs the jobs, as in `work --app=tasks`, and the binding loads
 *   it.
 * - The application is already loaded, and has passed its worker as binding.ready_worker.
 */
#include <string.h>
#include <sys/stat.h>

#include "config/settings.h"
#include "console/format/print.h"
#include "console/options.h"
#include "worker/supervisor/channel.h"
#include "worker/supervisor/pools.h"

/* ---- what the binding calls for --reload ----------------------------------------------------- */

bool jobq_console_reloads(void)
{
    return jobq__pools_is_reload_mode();
}

/* The binding calls this for each source file that it loads. Under --reload, the path is sent to
 * the supervisor process, which restarts the worker when the file changes. */
void jobq_console_loaded(const char *path, size_t n)
{
    /* An application that fails while loading has not opened the channel to the supervisor yet, but
     * its files must be watched too. Without a supervisor, jobq__channel_open returns NULL. */
    if (jobq__pools_is_reload_mode() || jobq__channel_open())
        jobq__channel_send("file", path, n);
}

/* ---- options --------------------------------------------------------------------------------- */

/* A worker stops when the store's restart mark differs from the one that it remembers, so it must
 * remember that of the new store. */
static int switch_connection(jobq__cli *cli, jobq_worker *worker, const char *connection)
{
    if (jobq_queue_select(worker->queue, connection) < 0)
        return jobq__cli_fail(cli);
    jobq_worker_set_restart_mark(worker, jobq_queue_restart_mark(worker->queue));
    return 0;
}

/* Sets *dsn_out from the argument ("work redis", "work sqlite:queue.db") or from --dsn. NULL means
 * that the application's own choice of store stands. */
static int select_connection(jobq__cli *cli, const char **dsn_out)
{
    const char *argument = cli->parsed.args.count ? cli->parsed.args.items[0] : NULL;
    jobq_worker *worker = cli->binding.ready_worker;

    if (!argument) {
        *dsn_out = cli->parsed.dsn;
        return 0;
    }
    if (cli->parsed.dsn)
        return jobq__cli_usage(cli, "work takes either --dsn or \"%s\", not both", argument);
    if (worker && strcmp(argument, jobq_queue_connection(worker->queue)) == 0) {
        *dsn_out = NULL;
        return 0;
    }
    *dsn_out = argument;
    return worker ? switch_connection(cli, worker, argument) : 0;
}

/* --json and --quiet are short for --output. */
static int select_output(jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const char *format = parsed->json ? "json" : "quiet";

    if (!parsed->json && !parsed->quiet)
        return 0;
    if ((parsed->json && parsed->quiet) || jobq__conf_is_set(cli->conf, output))
        return jobq__cli_usage(cli, "only one of --json, --quiet and --output can be given");
    return jobq_conf_set(cli->conf, "output", format, strlen(format)) < 0 ? jobq__cli_fail(cli) : 0;
}

/* A binding that passes its own worker has no source option. */
static int check_source(const jobq__cli *cli)
{
    const char *option = cli->binding.source_option, *hint = "";

    if (!option || cli->parsed.source)
        return 0;
    if (strcmp(option, "exec") == 0)
        hint = "; for PHP handlers use \"vendor/bin/jobqueue work\", "
               "for Python handlers \"python -m jobqueue work --app\"";
    return jobq__cli_usage(cli, "work needs --%s=%s%s", option, cli->binding.source_placeholder,
                           hint);
}

/* Makes --max-jobs and --max-time count for each child process. A framework's users expect that,
 * because each of the framework's own workers is a single process.
 *
 * --max-jobs=100 normally stops the worker after 100 jobs in total. It is rewritten to
 * --recycle-jobs=100 --recycle-scope=pool, which stops the worker once one child has run 100 jobs.
 * Returns 0, or a negative number after setting the thread's error. */
static int apply_limits_per_child(jobq_conf *conf, const jobq_worker *worker)
{
    /* --processes overrides the number that the application has configured. */
    const jobq_conf *processes_conf = jobq__conf_is_set(conf, processes) ? conf : worker->conf;
    const int64_t jobs = conf->s.max_jobs, ms = conf->s.max_time_ms;

    /* In these two cases, the worker runs the jobs itself and has no children. */
    if (processes_conf->s.processes == 0 || strcmp(jobq_queue_driver(worker->queue), "memory") == 0)
        return 0;
    if (jobs && (jobq_conf_set_int(conf, "recycle-jobs", jobs) < 0 ||
                 jobq_conf_set_int(conf, "max-jobs", 0) < 0))
        return -1;
    if (ms && (jobq_conf_set_double(conf, "recycle-time", (double)ms / 1000) < 0 ||
               jobq_conf_set_int(conf, "max-time", 0) < 0))
        return -1;
    return jobs || ms ? jobq_conf_set(conf, "recycle-scope", "pool", strlen("pool")) : 0;
}

/* ---- running the worker ---------------------------------------------------------------------- */

/* Creates a queue handle that never creates the schema. Returns 0 or an error code. */
static int open_without_migrating(const char *dsn, jobq_queue **out)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_CONNECTION, JOBQ_STYLE_SNAKE);
    int rc = conf ? jobq_conf_set_bool(conf, "migrate", false) : JOBQ_ENOMEM;

    if (rc >= 0)
        rc = jobq_queue_new(dsn, conf, out);
    jobq_conf_free(conf);
    return rc;
}

/* Lets the binding load the application, and checks that its worker uses `dsn`, if one is given.
 * Returns 0, an exit code, or a negative error code that has not been printed.
 *
 * A deployment may request a restart while the old code is still loading. So that the worker does
 * not miss that request, the restart mark is read before loading, and then given to the worker. If
 * the store is unavailable, the worker reports that later. */
static int load_application(jobq__cli *cli, const char *dsn)
{
    jobq_queue *store = NULL;
    jobq_worker *worker = NULL;
    jobq_restart_mark mark = {-1, -1}; /* unknown */
    const int open_rc = open_without_migrating(dsn, &store);
    int code;

    /* Without a DSN the error may not matter, because the application can choose another store. */
    if (open_rc < 0 && dsn)
        return open_rc;
    if (store) {
        mark = jobq_queue_restart_mark(store);
        jobq_queue_disconnect(store);
    }

    code = cli->binding.load(cli->binding.user_data, cli->parsed.source, dsn, &worker);
    if (code == 0) {
        const bool is_same_store =
            store && strcmp(jobq_queue_dsn(store), jobq_queue_dsn(worker->queue)) == 0;
        const bool is_mark_known = mark.generation >= 0;

        if (is_same_store && is_mark_known)
            jobq_worker_set_restart_mark(worker, mark);
        if (!is_same_store && dsn)
            code =
                jobq__cli_usage(cli, "work: the worker from --%s uses a different connection, %s",
                                cli->binding.source_option, jobq_queue_dsn(worker->queue));
    }
    jobq_queue_free(store);
    return code;
}

static int run_worker(jobq__cli *cli, const char *dsn)
{
    const jobq_console *binding = &cli->binding;
    const jobq__cli_args *parsed = &cli->parsed;
    int code = 0;

    if (binding->limits_per_child && binding->ready_worker &&
        apply_limits_per_child(cli->conf, binding->ready_worker) < 0)
        return jobq__cli_fail(cli);
    cli->conf->is_work_command = true; /* changes the default of --preload to "auto" */
    cli->conf->check_queue_names = parsed->queues.count > 0; /* look for typos in them */
    fflush(stdout);
    if (binding->load && !binding->ready_worker)
        code = load_application(cli, dsn);
    if (code == 0)
        code = binding->work(binding->user_data, parsed->source, dsn, parsed->queues.items,
                             parsed->queues.count, cli->conf);
    if (code == JOBQ_ECALLBACK)
        return JOBQ__EXIT_FAILED; /* the binding reports its own error */
    return code < 0 ? jobq__cli_fail(cli) : code;
}

static bool is_file(const char *path)
{
    struct stat st;

    return path && stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

/* Implements --reload. The first process becomes a supervisor, which runs the same command line in
 * a new process whenever a watched file changes. It watches the program and the source file from
 * the start, because a worker that cannot load them cannot report them either. */
static int run_with_reload(jobq__cli *cli, const char *dsn)
{
    const char *files[2] = {0};
    size_t count = 0;
    int code = 0, rc;

    if (is_file(cli->program_file))
        files[count++] = cli->program_file;
    if (is_file(cli->parsed.source))
        files[count++] = cli->parsed.source;
    fflush(stdout);
    rc = jobq_pools_watch(files, count, /* paths to ignore */ NULL, 0, &code);
    if (rc < 0)
        return jobq__cli_fail(cli);
    /* JOBQ_POOLS_SELECTED means that this is the worker process, which the supervisor started. */
    return rc == JOBQ_POOLS_SELECTED ? run_worker(cli, dsn) : code;
}

int jobq__cmd_work(jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const char *dsn = NULL;
    int code;

    if (!cli->binding.work)
        return jobq__cli_usage(cli, "%s cannot run jobs", cli->program);
    code = check_source(cli);
    if (code == 0)
        code = select_connection(cli, &dsn);
    if (code == 0)
        code = select_output(cli);
    if (code)
        return code;
    return parsed->reload ? run_with_reload(cli, dsn) : run_worker(cli, dsn);
}
