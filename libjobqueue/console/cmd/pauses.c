/* SPDX-License-Identifier: MIT
 *
 * Displays the pauses of job names, tags, arguments and groups.
 */
#include "console/cmd/pauses.h"

#include <string.h>

#include "api/admin/filter.h"
#include "console/format/print.h"

const char *jobq__selector_label(jobq__cli *cli, jobq_selector jobs)
{
    if (jobs.job)
        return jobq__cli_format(cli, "name %s",
                                jobq__cli_sanitize(cli, jobq_display_name(jobs.job)));
    if (jobs.tag)
        return jobq__cli_format(cli, "tag %s", jobq__cli_sanitize(cli, jobs.tag));
    if (jobs.arg)
        return jobq__cli_format(cli, "arg %s", jobq__cli_sanitize(cli, jobs.arg));
    return jobs.group ? jobq__cli_sanitize(cli, jobs.group) : NULL;
}

void jobq__selector_warn_unmatched(jobq__cli *cli, const char *queue)
{
    enum { SAMPLE = 1000 };
    const jobq_selector jobs = cli->parsed.selector;
    const char *label = jobq__selector_label(cli, jobs);
    const jobq__selection selection = {
        .filter = {.name = jobs.job, .tag = jobs.tag, .arg = jobs.arg, .group = jobs.group}};
    bool found = !label || (jobs.group && strchr(jobs.group, '*')); /* a filter has no prefixes */

    for (jobq_state state = 0; state < JOBQ_STATES && !found; state++) {
        jobq_list *list = NULL;

        if (state == JOBQ_DONE)
            jobq_queue_recent(cli->queue, queue, SAMPLE, &list);
        else
            jobq_queue_jobs(cli->queue, queue, strlen(queue), state, SAMPLE, NULL, &list);
        for (size_t i = 0; i < jobq_list_count(list) && !found; i++)
            found = jobq__selection_matches(&selection, jobq_list_get(list, i), NULL) > 0;
        jobq_list_free(list);
    }
    if (!found)
        jobq__cli_notice(cli,
                         "%s matches none of the next or recent jobs in \"%s\"; check the spelling",
                         label, jobq__cli_sanitize(cli, queue));
}

void jobq__print_job_pauses(jobq__cli *cli, const jobq_limits *pauses)
{
    const jobq_limit *p;

    for (size_t i = 0; jobq__cli_prints_text(cli) && (p = jobq_limits_get(pauses, i)) != NULL; i++)
        printf("%s %s: paused until %s\n", jobq__cli_sanitize(cli, p->queue),
               jobq__selector_label(cli, (jobq_selector){p->group, p->job, p->tag, p->arg}),
               p->until_ms ? jobq__cli_time(cli, p->until_ms) : "it is resumed");
}
