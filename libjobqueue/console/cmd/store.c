/* SPDX-License-Identifier: MIT
 *
 * The migrate command, which creates or updates the store's schema, and the copy command, which
 * copies a whole store into another.
 */

#include "api/copy/copy.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "core/queue.h"

int jobq__cmd_migrate(jobq__cli *cli)
{
    int code = jobq__cli_open(cli);

    if (code)
        return code;

    if (jobq_queue_migrate(cli->queue) < 0)
        return jobq__cli_fail(cli);
    jobq__json_string(cli->json, "driver", jobq_queue_driver(cli->queue));
    jobq__json_string(cli->json, "connection", jobq_queue_connection(cli->queue));
    jobq__json_string(cli->json, "dsn", jobq_queue_dsn(cli->queue));
    jobq__json_bool(cli->json, "migrated", true);
    if (jobq__cli_prints_text(cli))
        printf("%s: the schema is up to date\n", jobq__cli_sanitize(cli, cli->display_dsn));
    return JOBQ__EXIT_OK;
}

typedef struct {
    const jobq__cli *cli;
    int64_t tenths; /* the progress that was last printed, from 0 to 10 */
} copy_progress;

/* Prints a line after each tenth of the jobs. It draws no bar, because a copy often runs in a
 * deployment script. */
static void show_progress(void *user_data, int64_t copied, int64_t total)
{
    copy_progress *progress = user_data;

    if (total == 0 || 10 * copied / total == progress->tenths)
        return;
    progress->tenths = 10 * copied / total;
    jobq__cli_notice(progress->cli, "%lld of %lld jobs copied", (long long)copied,
                     (long long)total);
}

static void print_contents(const jobq__cli *cli, const jobq__contents *contents)
{
    jobq__json_int(cli->json, "waiting", contents->waiting);
    jobq__json_int(cli->json, "dead", contents->dead);
    jobq__json_int(cli->json, "cancelled", contents->cancelled);
    jobq__json_int(cli->json, "done", contents->done);
    jobq__json_int(cli->json, "records", contents->records);
    if (jobq__cli_prints_text(cli))
        printf("both stores have %lld waiting, %lld dead, %lld cancelled and %lld done jobs, and "
               "%lld records of flows, schedules, limits and callbacks\n",
               (long long)contents->waiting, (long long)contents->dead,
               (long long)contents->cancelled, (long long)contents->done,
               (long long)contents->records);
}

/* The copy is complete even if this fails, as it does for a user who may only read the source. */
static void pause_source(jobq__cli *cli, jobq_queue *source)
{
    const bool is_paused = jobq__copy_pause_source(source) >= 0;

    jobq__json_bool(cli->json, "source_paused", is_paused);
    if (!is_paused)
        jobq__cli_notice(cli, "cannot pause the old store, so a worker on it would repeat jobs: %s",
                         jobq_error_message(jobq_error_last()));
    else if (jobq__cli_prints_text(cli))
        puts("the old store is now paused: switch every process to the new one, or go back with "
             "\"resume --all\" on the old one");
}

/* The arguments are [SOURCE_DSN] TARGET_DSN. Without the first, the current store is the source. */
int jobq__cmd_copy(jobq__cli *cli)
{
    const jobq__arg_list *dsns = &cli->parsed.args;
    copy_progress progress = {.cli = cli};
    jobq__contents contents;
    jobq_queue *source = NULL, *target = NULL;
    int code = dsns->count == 1 ? jobq__cli_open(cli) : 0;
    int rc = 0;

    if (code)
        return code;

    if (!*dsns->items[0] || !*dsns->items[dsns->count - 1]) /* an unset shell variable */
        return jobq__cli_usage(cli, "copy: a DSN is empty");

    if (dsns->count == 2)
        rc = jobq_queue_new(dsns->items[0], NULL, &source);
    if (rc >= 0)
        rc = jobq_queue_new(dsns->items[dsns->count - 1], NULL, &target);
    if (rc >= 0)
        rc = jobq__copy(source ? source->store : cli->queue->store, target->store, show_progress,
                        &progress, &contents);

    if (rc < 0) {
        code = jobq__cli_fail(cli);
    } else {
        print_contents(cli, &contents);
        pause_source(cli, source ? source : cli->queue);
    }
    jobq_queue_free(source);
    jobq_queue_free(target);
    return code;
}
