/* SPDX-License-Identifier: MIT
 *
 * Displays the pauses of job names, tags and groups.
 */
#include "console/cmd/pauses.h"

#include <string.h>

#include "api/admin/filter.h"
#include "console/format/print.h"

const char *jobq__selector_label(jobq__cli *cli, jobq_selector jobs)
{
    if (jobs.job || jobs.tag)
        return jobq__cli_format(cli, "%s %s", jobs.job ? "name" : "tag",
                                jobq__cli_sanitize(cli, jobs.job ? jobs.job : jobs.tag));
    return jobs.group ? jobq__cli_sanitize(cli, jobs.group) : NULL;
}

/* Names the limit that the job obeys instead of the command's (rule U8), or returns NULL. */
static const char *find_other_limit(jobq__cli *cli, const jobq_info *job, const jobq_limits *limits)
{
    const char *group = jobq_info_text(job, JOBQ_INFO_GROUP, NULL);
    const jobq_limit *limit;

    if (group)
        return jobq__cli_format(cli, "group %s", jobq__cli_sanitize(cli, group));
    for (size_t i = 0; cli->parsed.selector.tag && (limit = jobq_limits_get(limits, i)); i++)
        if (limit->job &&
            jobq__selection_matches(&(jobq__selection){.filter.name = limit->job}, job, NULL))
            return jobq__selector_label(cli, (jobq_selector){.job = limit->job});
    return NULL;
}

void jobq__selector_warn_unmatched(jobq__cli *cli, const char *queue, const jobq_limits *limits)
{
    enum { SAMPLE = 1000 };
    const jobq_selector jobs = cli->parsed.selector;
    const char *label = jobq__selector_label(cli, jobs), *other = NULL;
    const jobq__selection selection = {
        .filter = {.name = jobs.job, .tag = jobs.tag, .group = jobs.group}};
    bool found = !label || (jobs.group && strchr(jobs.group, '*')); /* a filter has no prefixes */

    for (jobq_state state = 0; state < JOBQ_STATES && !found; state++) {
        jobq_list *list = NULL;

        if (state == JOBQ_DONE)
            jobq_queue_recent(cli->queue, queue, SAMPLE, &list);
        else
            jobq_queue_jobs(cli->queue, queue, strlen(queue), state, SAMPLE, NULL, &list);
        for (size_t i = 0; i < jobq_list_count(list) && !other; i++)
            if (jobq__selection_matches(&selection, jobq_list_get(list, i), NULL)) {
                found = true;
                other = limits ? find_other_limit(cli, jobq_list_get(list, i), limits) : NULL;
            }
        jobq_list_free(list);
    }
    if (other)
        jobq__cli_notice(cli,
                         "some jobs with %s obey only the limit of %s; set that limit, or "
                         "pause them",
                         label, other);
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
               jobq__selector_label(cli, (jobq_selector){p->group, p->job, p->tag}),
               p->until_ms ? jobq__cli_time(cli, p->until_ms) : "it is resumed");
}
