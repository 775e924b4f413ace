/* SPDX-License-Identifier: MIT
 *
 * The rerun command, which pushes a copy of a done or dead job, and "retry --set", which changes
 * the arguments of one job and retries it.
 *
 * A dead job has failed for good. An edit is the list of --set NAME=VALUE assignments, which may be
 * empty for rerun. Writes to cli->json have no effect without --json.
 */
#include <jobqueue/sys/rerun.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"

static jobq_edit requested_edit(const jobq__cli *cli)
{
    return (jobq_edit){.assignments = cli->parsed.assignments.items,
                       .assignment_count = cli->parsed.assignments.count};
}

/* Warns that --set leaves the tags, group and unique key alone, because the application may have
 * derived them from the old arguments. */
static void warn_about_unchanged_options(jobq__cli *cli, const jobq_info *job)
{
    size_t n;

    if (cli->parsed.assignments.count > 0 && jobq__cli_prints_text(cli) &&
        (jobq_info_tag(job, 0, &n) || jobq_info_text(job, JOBQ_INFO_GROUP, NULL) ||
         jobq_info_text(job, JOBQ_INFO_UNIQUE, NULL)))
        jobq__cli_notice(cli, "--set does not change the job's tags, group or unique key");
}

/* Returns the id of the new job, or prints an error and returns NULL. */
static const char *rerun_job(jobq__cli *cli, const char *id)
{
    const jobq_edit edit = requested_edit(cli);
    char new_id[JOBQ_ID_SIZE];
    jobq_info *job = NULL;
    int rc = jobq_queue_find_recent(cli->queue, id, strlen(id), &job);

    rc = rc < 0 ? rc : jobq_queue_rerun(cli->queue, job, &edit, new_id);
    if (rc < 0)
        jobq__cli_fail(cli);
    else
        warn_about_unchanged_options(cli, job);
    if (rc == 0 && jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DEAD)
        jobq__cli_notice(cli, "job \"%s\" stays dead; forget it, or a later retry will run it too",
                         jobq__cli_sanitize(cli, id));
    jobq_info_free(job);
    return rc < 0 ? NULL : jobq__cli_format(cli, "%s", new_id);
}

int jobq__cmd_rerun(jobq__cli *cli)
{
    const jobq__arg_list *args = &cli->parsed.args;
    const char **ids = jobq__arena_alloc(&cli->arena, args->count * sizeof(*ids));
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (!ids)
        return jobq__cli_out_of_memory(cli);

    for (size_t i = 0; i < args->count; i++) {
        ids[i] = rerun_job(cli, args->items[i]);
        if (!ids[i])
            code = JOBQ__EXIT_FAILED;
        else if (jobq__cli_prints_text(cli))
            puts(ids[i]);
    }
    jobq__json_open(cli->json, "ids", '[');
    for (size_t i = 0; i < args->count; i++)
        jobq__json_string(cli->json, NULL, ids[i]);
    jobq__json_close(cli->json, ']');
    return code;
}

/* The retry command calls this with the store already open. Returns the exit code. */
int jobq__cmd_retry_edited(jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const unsigned flags =
        (parsed->dry_run ? JOBQ_RETRY_DRY_RUN : 0U) | (parsed->fresh ? JOBQ_RETRY_FRESH : 0U);
    const jobq_edit edit = requested_edit(cli);
    const char *id;
    jobq_info *job;
    int rc, code = 0;

    if (parsed->args.count != 1 || parsed->all || parsed->has_filter || parsed->filter.state ||
        parsed->step)
        return jobq__cli_usage(cli, "--set needs the id of one job, without a filter or --step");

    id = parsed->args.items[0];
    if (jobq_queue_find_recent(cli->queue, id, strlen(id), &job) < 0)
        return jobq__cli_fail(cli);
    rc = jobq_queue_retry_edited(cli->queue, job, &edit, flags);
    if (rc < 0)
        code = jobq__cli_fail(cli);
    else
        warn_about_unchanged_options(cli, job);
    jobq_info_free(job);
    /* JOBQ_EUNSUPPORTED normally counts as a usage error. Here the command was valid, but this job
     * cannot be edited. */
    return rc == JOBQ_EUNSUPPORTED ? JOBQ__EXIT_FAILED : code;
}
