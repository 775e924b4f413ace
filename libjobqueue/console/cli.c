/* SPDX-License-Identifier: MIT
 *
 * Prepares the store for a command. jobq__cli_open creates the queue handle, deals with a SQLite
 * file that does not exist, and expands what the user has abbreviated: a job name without its
 * namespace, and short ids. The file also builds lists of arguments.
 *
 * Unless noted, an int result is 0, or the exit code of an error that has already been printed.
 */
#include "console/cli.h"

#include <jobqueue/sys/short_id.h>
#include <jobqueue/sys/short_names.h>
#include <string.h>
#include <unistd.h>

#include "api/admin/unknown_queues.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "driver/store.h"
#include "util/str.h"
#include "worker/worker.h"

/* Whether the store is a file that does not exist, although its directory does. The driver reports
 * a missing directory itself. */
static bool store_is_missing(jobq__cli *cli)
{
    const char *file = jobq__store_file(cli->queue->store);
    const char *slash = file ? strrchr(file, '/') : NULL;
    const char *directory;

    if (!slash || !jobq__store_file_is_missing(cli->queue->store))
        return false;
    directory = slash == file ? "/" : jobq__cli_format(cli, "%.*s", (int)(slash - file), file);
    return access(directory, X_OK) == 0;
}

/* Applies cli->if_missing if the store is a file that does not exist. Read-only commands must not
 * create the file, because the path may be misspelled. Most of them print a notice and read from an
 * empty in-memory store instead. Monitoring commands fail, because an empty store would look
 * healthy. */
static int handle_missing_store(jobq__cli *cli)
{
    const jobq__store *store = cli->queue->store;
    const bool may_create =
        cli->if_missing == JOBQ__IF_MISSING_WARN ||
        (cli->if_missing == JOBQ__IF_MISSING_FAIL_IF_DEFAULT && !store->is_default);
    const char *dsn, *message;

    cli->store_missing = cli->if_missing != JOBQ__IF_MISSING_CREATE && store_is_missing(cli);
    if (!cli->store_missing)
        return 0;
    dsn = jobq__cli_format(cli, "%s:%s", store->driver->name, store->file);
    if (may_create) {
        /* The store prints its own message if it is the default one (no DSN was given), or if the
         * option `migrate` forbids creating it. */
        if (store->config.migrate && !store->is_default)
            jobq__cli_notice(cli, "creating a new store at %s", dsn);
        cli->store_missing = false;
        return 0;
    }

    message = jobq__cli_format(cli,
                               "there is no store at %s; select another with JOBQUEUE_DSN, "
                               "or create it with \"%s migrate\"",
                               dsn, cli->program);
    if (cli->if_missing != JOBQ__IF_MISSING_EMPTY) /* treated as a wrong --dsn */
        return jobq__cli_usage(cli, "%s", message);
    jobq__cli_notice(cli, "%s", message);
    cli->display_dsn = dsn;
    if (cli->owns_queue)
        jobq_queue_free(cli->queue);
    cli->owns_queue = jobq_queue_new("memory:", NULL, &cli->queue) == 0;
    return cli->owns_queue ? 0 : jobq__cli_fail(cli);
}

/* Tells the library where to look for the full form of --name. For example, "resume" looks only
 * among the paused names, whereas "retry" looks among all jobs. */
static jobq_name_lookup build_name_lookup(const jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const bool is_action = cli->command->run != jobq__cmd_jobs;
    jobq_name_lookup lookup = {.name = parsed->selector.name, .use = JOBQ_NAME_FOR_NEW_RULE};

    /* "jobs" and the actions (retry, forget, move and cancel) keep --name in `filter`. */
    if (parsed->filter.name)
        return (jobq_name_lookup){.name = parsed->filter.name,
                                  .queue = parsed->filter.queue,
                                  .use = is_action ? JOBQ_NAME_FOR_ACTION : JOBQ_NAME_FOR_LIST};

    /* The command is pause, resume or limit, and a "rule" is a pause or a limit. If the command
     * names a single queue, only that one is searched. */
    if (parsed->args.count == 1 && !strchr(parsed->args.items[0], ','))
        lookup.queue = parsed->args.items[0];
    if (parsed->remove)
        lookup.use = JOBQ_NAME_FOR_LIMIT_REMOVAL;
    else if (cli->command->run == jobq__cmd_resume)
        lookup.use = JOBQ_NAME_FOR_RESUME;
    return lookup;
}

/* Replaces --name=SendInvoice with the full name, such as App\Jobs\SendInvoice. */
static int resolve_name(jobq__cli *cli)
{
    jobq__cli_args *parsed = &cli->parsed;
    const char **name = parsed->filter.name ? &parsed->filter.name : &parsed->selector.name;
    const jobq_name_lookup lookup = build_name_lookup(cli);
    char full[JOBQ_JOB_NAME_SIZE];
    int rc;

    if (!*name || parsed->exact_name)
        return 0;
    rc = jobq_queue_resolve_name(cli->queue, &lookup, full);
    if (rc > 0) {
        jobq__cli_notice(cli, "%s is %s", *name, full);
        *name = jobq__cli_format(cli, "%s", full);
    }
    return rc < 0 ? jobq__cli_fail(cli) : 0;
}

/* Whether the i-th positional argument is an id. The command's usage line tells: all arguments are
 * for "ID...", and the first is for "ID". */
static bool is_id_argument(const jobq__cli *cli, size_t i)
{
    const char *syntax = cli->command->arguments;

    /* In "QUEUE|FLOW", only the prefix tells the id of a flow (such as a batch) from a queue. */
    if (strstr(syntax, "FLOW"))
        return strncmp(cli->parsed.args.items[i], JOBQ__FLOW_ID_PREFIX,
                       strlen(JOBQ__FLOW_ID_PREFIX)) == 0;
    return strstr(syntax, "ID...") || (i == 0 && jobq__str_list_contains(syntax, "ID", 2));
}

/* Replaces abbreviated ids with the full ones. All are resolved before the command acts, so that an
 * ambiguous one changes nothing. */
static int resolve_short_ids(jobq__cli *cli)
{
    const char **items = cli->parsed.args.items;

    for (size_t i = 0; i < cli->parsed.args.count; i++) {
        char id[JOBQ_ID_SIZE];
        int rc;

        if (!is_id_argument(cli, i))
            continue;
        rc = jobq_queue_resolve_id(cli->queue, items[i], /* budget_ms */ 0, id);
        if (rc < 0)
            return jobq__cli_fail(cli);
        if (rc > 0) {
            jobq__cli_notice(cli, "%s is %s", items[i], id);
            items[i] = jobq__cli_format(cli, "%s", id);
        }
    }
    return 0;
}

int jobq__cli_open(jobq__cli *cli)
{
    int code;

    if (cli->owns_queue)
        jobq_queue_free(cli->queue);
    cli->owns_queue = false;
    /* If the host program passed in a worker that it had already created, use its store. */
    if (cli->binding.ready_worker) {
        cli->queue = cli->binding.ready_worker->queue;
    } else if (jobq_queue_new(cli->parsed.dsn, NULL, &cli->queue) < 0) {
        return jobq__cli_fail(cli);
    } else {
        cli->owns_queue = true;
    }
    cli->display_dsn = jobq_queue_dsn(cli->queue);
    code = handle_missing_store(cli);
    code = code ? code : resolve_name(cli);
    return code ? code : resolve_short_ids(cli);
}

int jobq__arg_list_add(jobq__cli *cli, jobq__arg_list *list, const char *item)
{
    const char **items = jobq__arena_grow(&cli->arena, list->items, list->count, sizeof(*items));

    if (!items)
        return jobq__cli_out_of_memory(cli);
    list->items = items;
    list->items[list->count++] = item;
    return 0;
}

int jobq__cli_split_arguments(jobq__cli *cli, jobq__arg_list *out)
{
    int code = 0;

    for (size_t i = 0; i < cli->parsed.args.count && code == 0; i++)
        code = jobq__arg_list_split(cli, out, cli->parsed.args.items[i], cli->command->name);
    return code;
}

int jobq__cli_list_queues(jobq__cli *cli, jobq__arg_list *out)
{
    char **names;
    size_t count;
    int code = 0;

    if (jobq_queue_names(cli->queue, &names, &count) < 0)
        return jobq__cli_fail(cli);
    for (size_t i = 0; i < count && code == 0; i++)
        code = jobq__arg_list_add(cli, out, jobq__cli_format(cli, "%s", names[i]));
    jobq_names_free(names, count);
    return code;
}

int jobq__arg_list_split(jobq__cli *cli, jobq__arg_list *list, const char *string,
                         const char *origin)
{
    for (const char *p = string;; p++) {
        const size_t n = strcspn(p, ",");
        const char *item = jobq__arena_copy(&cli->arena, p, n);
        int code;

        if (n == 0)
            return jobq__cli_usage(cli, "%s: \"%s\" contains an empty name", origin, string);
        code = item ? jobq__arg_list_add(cli, list, item) : jobq__cli_out_of_memory(cli);
        p += n;
        if (code || *p == '\0')
            return code;
    }
}

static void print_notice(void *cli, const char *message)
{
    jobq__cli_notice(cli, "%s", message);
}

void jobq__cli_warn_unknown_queues(jobq__cli *cli, const char *const *names, size_t count)
{
    jobq__queue_warn_unknown(cli->queue, names, count, print_notice, cli);
}
