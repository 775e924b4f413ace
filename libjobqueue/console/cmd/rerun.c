/* SPDX-License-Identifier: MIT
 *
 * The rerun command, which pushes a copy of a done or dead job.
 */
#include <jobqueue/sys/rerun.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"

void jobq__cli_warn_about_edit(jobq__cli *cli, const char *id)
{
    jobq_info *job = NULL;
    size_t n;

    if (jobq__cli_prints_text(cli) && jobq_queue_find(cli->queue, id, strlen(id), &job) == 0 &&
        (jobq_info_tag(job, 0, &n) || jobq_info_text(job, JOBQ_INFO_GROUP, NULL) ||
         jobq_info_text(job, JOBQ_INFO_UNIQUE, NULL)))
        jobq__cli_notice(cli, "--set does not change the job's tags, group or unique key");
    jobq_info_free(job);
}

/* Returns the id of the new job, or prints an error and returns NULL. */
static const char *rerun_job(jobq__cli *cli, const char *id)
{
    const jobq_edit edit = {.assignments = cli->parsed.assignments.items,
                            .assignment_count = cli->parsed.assignments.count};
    char new_id[JOBQ_ID_SIZE];
    jobq_info *job = NULL;
    int rc = jobq_queue_find_recent(cli->queue, id, strlen(id), &job);

    rc = rc < 0 ? rc : jobq_queue_rerun(cli->queue, job, &edit, /* key */ NULL, new_id);
    if (rc < 0)
        jobq__cli_fail(cli);
    else if (edit.assignment_count > 0)
        jobq__cli_warn_about_edit(cli, id);
    if (rc == 0 && jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DEAD)
        jobq__cli_notice(cli, "job \"%s\" stays dead; delete it, or a later retry will run it too",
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
