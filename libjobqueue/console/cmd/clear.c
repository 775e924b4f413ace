/* SPDX-License-Identifier: MIT
 *
 * The clear command: deletes the waiting jobs of queues.
 */
#include <jobqueue/control.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "util/str.h"

/* Deletes the waiting jobs of one queue after confirmation, and adds their number to *cleared. If
 * some jobs are skipped, it prints the error and stores the exit code in *incomplete_code, but
 * returns 0, so that the other queues are still cleared. */
static int clear_queue(jobq__cli *cli, const char *queue, int64_t *cleared, int *incomplete_code)
{
    const char *label = jobq__cli_sanitize(cli, queue);
    jobq__progress progress;
    jobq_action action = {.without_undo = cli->parsed.without_undo,
                          .progress = jobq__progress_show,
                          .user_data = &progress};
    int64_t stats[JOBQ_STATS], waiting;
    int rc;

    if (jobq_queue_stats(cli->queue, queue, strlen(queue), stats) < 0)
        return jobq__cli_fail(cli);
    waiting = stats[JOBQ_STAT_BACKLOG] - stats[JOBQ_STAT_RESERVED];
    if (!cli->parsed.force && waiting &&
        !jobq__cli_confirm(JOBQ__MEMBERS_WARNING "\nRemove %lld waiting job%s from %s?",
                           (long long)waiting, jobq__plural(waiting), label)) {
        jobq__cli_notice(cli, "%s was not cleared", label);
        return JOBQ__EXIT_FAILED;
    }
    progress = jobq__cli_progress(cli, "clearing", waiting);
    rc = jobq_queue_clear_with(cli->queue, queue, strlen(queue), &action);
    jobq__progress_end(&progress);
    if (rc == JOBQ_EINCOMPLETE) {
        *incomplete_code = jobq__cli_fail(cli);
        return 0;
    }
    if (rc < 0)
        return jobq__cli_fail(cli);
    *cleared += action.affected;
    if (jobq__cli_prints_text(cli))
        printf("%s: %lld removed\n", label, (long long)action.affected);
    return 0;
}

int jobq__cmd_clear(jobq__cli *cli)
{
    jobq__arg_list queues = {0};
    int64_t cleared = 0;
    int incomplete_code = 0;
    int code = jobq__cli_split_arguments(cli, &queues);

    if (code == 0)
        code = jobq__cli_require_force_or_terminal(cli, "clear deletes jobs");
    if (code == 0)
        code = jobq__cli_open(cli);
    if (code == 0 && !cli->store_missing) {
        jobq__cli_warn_unknown_queues(cli, queues.items, queues.count);
        jobq__cli_warn_if_standalone(cli);
    }
    for (size_t i = 0; i < queues.count && code == 0; i++)
        code = clear_queue(cli, queues.items[i], &cleared, &incomplete_code);
    code = code ? code : incomplete_code;
    if (code == 0)
        jobq__json_int(cli->json, "cleared", cleared);
    return code;
}
