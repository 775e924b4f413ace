/* SPDX-License-Identifier: MIT
 *
 * Prepares the store for a command. jobq__cli_open creates the queue handle, deals with a SQLite
 * file that does not exist, and expands what the user has abbreviated: a job name without its
 * namespace, and short ids. The file also builds lists of arguments.
 */
#include "console/cli.h"

#include <jobqueue/sys/short_id.h>
#include <jobqueue/sys/short_names.h>
#include <string.h>
#include <unistd.h>

#include "api/inspect/queue_names.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "driver/store/store.h"
#include "util/str.h"
#include "worker/prepare.h"

static int create_queue(jobq__cli *cli, const char *dsn)
{
    if (jobq_queue_new(dsn, NULL, &cli->queue) < 0)
        return jobq__cli_fail(cli);
    cli->owns_queue = true;
    return 0;
}

static void release_queue(jobq__cli *cli)
{
    if (cli->owns_queue)
        jobq_queue_free(cli->queue);
    cli->owns_queue = false;
}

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

/* Replaces cli->queue with an empty in-memory store, which is displayed as `dsn`. */
static int substitute_empty_store(jobq__cli *cli, const char *dsn)
{
    cli->display_dsn = dsn;
    release_queue(cli);
    return create_queue(cli, "memory:");
}

static int handle_missing_store(jobq__cli *cli)
{
    const jobq__store *store = cli->queue->store;
    const char *dsn, *message;

    cli->store_missing = false;
    if (cli->if_missing == JOBQ__IF_MISSING_CREATE || !store_is_missing(cli))
        return 0;
    dsn = jobq__cli_format(cli, "%s:%s", store->driver->name, store->file);
    if (cli->if_missing == JOBQ__IF_MISSING_WARN && !store->is_default) {
        /* The store reports its own error if the option `migrate` forbids creating it. */
        if (store->config.migrate)
            jobq__cli_notice(cli, "creating a new store at %s", dsn);
        return 0;
    }

    cli->store_missing = true;
    message = jobq__cli_format(cli,
                               "there is no store at %s; select another with JOBQUEUE_DSN, "
                               "or create it with \"%s migrate\"",
                               dsn, cli->program);
    if (cli->if_missing != JOBQ__IF_MISSING_EMPTY) /* treated as a wrong --dsn */
        return jobq__cli_usage(cli, "%s", message);
    jobq__cli_notice(cli, "%s", message);
    return substitute_empty_store(cli, dsn);
}

/* Tells the library where to look for the full form of --name. For example, "resume" looks only
 * among the paused names, whereas "retry" looks among all jobs. */
static jobq_name_lookup build_name_lookup(const jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const bool is_action = !jobq__command_is(cli->command, "jobs");
    jobq_name_lookup lookup = {.name = parsed->selector.name};

    /* "jobs" and the actions (retry, delete, move and cancel) keep --name in `filter`. */
    if (parsed->filter.name)
        return (jobq_name_lookup){.name = parsed->filter.name,
                                  .queue = parsed->filter.queue,
                                  .use = is_action ? JOBQ_NAME_FOR_ACTION : JOBQ_NAME_FOR_LIST};

    /* "pause", "resume" and "limit" keep --name in `selector`, and add or remove a rule (a pause or
     * a limit). If the command names a single queue, only that queue is searched. */
    if (parsed->args.count == 1 && !strchr(parsed->args.items[0], ','))
        lookup.queue = parsed->args.items[0];
    if (parsed->remove)
        lookup.use = JOBQ_NAME_FOR_LIMIT_REMOVAL;
    else if (jobq__command_is(cli->command, "resume"))
        lookup.use = JOBQ_NAME_FOR_RESUME;
    else
        lookup.use = JOBQ_NAME_FOR_NEW_RULE;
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

/* Whether the i-th positional argument is an id, according to the command's usage line. "ID..."
 * means that all arguments are ids, and "ID" that the first one is. */
static bool is_id_argument(const jobq__cli *cli, size_t i)
{
    const char *syntax = cli->command->arguments;

    /* In "QUEUE|FLOW", only the prefix tells the id of a flow from a queue. */
    if (strstr(syntax, "FLOW"))
        return strncmp(cli->parsed.args.items[i], JOBQ__FLOW_ID_PREFIX,
                       strlen(JOBQ__FLOW_ID_PREFIX)) == 0;
    return strstr(syntax, "ID...") ||
           (i == 0 && jobq__str_list_contains(syntax, "ID", strlen("ID")));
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
        items[i] = jobq__cli_trim(cli, items[i]); /* xargs keeps the CR of a Windows file */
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

static bool has_item(const jobq__arg_list *list, const char *item)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i], item) == 0)
            return true;
    return false;
}

/* Adds the queues of the live workers, which the store does not list before their first job. */
static int add_served_queues(jobq__cli *cli, jobq__arg_list *queues)
{
    jobq_workers *workers;
    int code = 0;

    if (jobq_queue_workers(cli->queue, &workers) < 0)
        return jobq__cli_fail(cli);
    for (size_t i = 0; i < jobq_workers_count(workers); i++)
        for (const char *const *name = jobq_workers_get(workers, i)->queues; *name; name++)
            if (code == 0 && !has_item(queues, *name))
                code = jobq__arg_list_add(cli, queues, jobq__cli_format(cli, "%s", *name));
    jobq_workers_free(workers);
    return code;
}

static const char *describe_known_queues(jobq__cli *cli, const jobq__arg_list *known)
{
    enum { MAX_NAMED = 20 };
    const char *text = "known queues:";

    if (known->count == 0)
        return "the store has no queues yet";
    for (size_t i = 0; i < known->count && i < MAX_NAMED; i++)
        text = jobq__cli_format(cli, "%s%s %s", text, i ? "," : "",
                                jobq__cli_sanitize(cli, known->items[i]));
    if (known->count > MAX_NAMED)
        text = jobq__cli_format(cli, "%s and %zu more", text, known->count - MAX_NAMED);
    return text;
}

static int require_known_queues(jobq__cli *cli, const char *const *names, size_t count)
{
    jobq__arg_list known = {0};
    int code = jobq__cli_list_queues(cli, &known);

    code = code ? code : add_served_queues(cli, &known);
    for (size_t i = 0; i < count && code == 0; i++) {
        if (jobq__check_queue(names[i], strlen(names[i])) < 0)
            return jobq__cli_fail(cli);
        if (!has_item(&known, names[i])) {
            jobq__cli_error(
                cli,
                "cannot %s the unknown queue \"%s\" (%s); add --force if it will be used later",
                cli->command->name, names[i], describe_known_queues(cli, &known));
            return JOBQ__EXIT_FAILED;
        }
    }
    return code;
}

static int open_store(jobq__cli *cli)
{
    int code;

    release_queue(cli); /* in case this is a second call */
    /* If the host program passed in a worker that it had already created, use its store. */
    if (cli->binding.ready_worker) {
        cli->queue = cli->binding.ready_worker->queue;
    } else {
        code = create_queue(cli, cli->parsed.dsn);
        if (code)
            return code;
    }
    cli->display_dsn = jobq_queue_dsn(cli->queue);
    return handle_missing_store(cli);
}

int jobq__cli_open(jobq__cli *cli)
{
    int code = open_store(cli);

    code = code ? code : resolve_name(cli);
    return code ? code : resolve_short_ids(cli);
}

/* The queues are checked first, because --name cannot be found in a misspelled queue. */
int jobq__cli_open_known_queues(jobq__cli *cli, const char *const *names, size_t count)
{
    int code = open_store(cli);

    if (code == 0 && !cli->parsed.force)
        code = require_known_queues(cli, names, count);
    return code ? code : resolve_name(cli);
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
        const jobq_slice name = jobq__str_trim(p, n);
        const char *item = jobq__arena_copy(&cli->arena, name.p, name.n);
        int code;

        if (name.n == 0)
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
