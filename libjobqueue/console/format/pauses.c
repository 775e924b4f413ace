/* SPDX-License-Identifier: MIT */
#include "console/format/pauses.h"

#include <string.h>

#include "api/inspect/filter.h"
#include "console/format/print.h"
#include "core/control/attribution.h"

const char *jobq__selector_label(jobq__cli *cli, jobq_selector jobs)
{
    if (jobs.name)
        return jobq__cli_format(cli, "name %s",
                                jobq__cli_sanitize(cli, jobq_display_name(jobs.name)));
    if (jobs.tag)
        return jobq__cli_format(cli, "tag %s", jobq__cli_sanitize(cli, jobs.tag));
    if (jobs.arg)
        return jobq__cli_format(cli, "arg %s", jobq__cli_sanitize(cli, jobs.arg));
    return jobs.group ? jobq__cli_sanitize(cli, jobs.group) : NULL;
}

/* Returns false if the command's selector matches nothing in a sample of the queue's jobs in each
 * state, which suggests a typing error. A state that cannot be read counts as empty. */
static bool may_match(jobq__cli *cli, const char *queue)
{
    enum { SAMPLE = 1000 };
    const jobq_selector jobs = cli->parsed.selector;
    const char *label = jobq__selector_label(cli, jobs);
    const jobq__selection selection = {
        .filter = {.name = jobs.name, .tag = jobs.tag, .arg = jobs.arg, .group = jobs.group}};
    const bool is_group_prefix = jobs.group && strchr(jobs.group, '*');
    bool found = false;

    /* An empty selector matches all jobs. A group prefix such as "tenant-*" cannot be tested,
     * because a filter compares whole group names. */
    if (!label || is_group_prefix)
        return true;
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
    return found;
}

void jobq__selector_warn_unmatched(jobq__cli *cli, const char *const *queues, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (may_match(cli, queues[i]))
            return;
    jobq__cli_notice(cli,
                     "%s matches none of the next or recent jobs in \"%s\"%s; check the spelling",
                     jobq__selector_label(cli, cli->parsed.selector),
                     jobq__cli_sanitize(cli, queues[0]), count > 1 ? " or the other queues" : "");
}

jobq_attribution jobq__cli_attribution(jobq__cli *cli)
{
    char user[JOBQ__AUTHOR_SIZE];

    return (jobq_attribution){.set_by = jobq__cli_sanitize(cli, jobq__local_user(user)),
                              .note = cli->parsed.note};
}

const char *jobq__attribution_label(jobq__cli *cli, jobq_attribution attribution)
{
    if (!attribution.set_by)
        return "-";
    return jobq__cli_format(cli, "%s at %s%s%s", jobq__cli_sanitize(cli, attribution.set_by),
                            jobq__cli_time(cli, attribution.set_at_ms),
                            attribution.note ? ": " : "",
                            jobq__cli_sanitize(cli, attribution.note));
}

void jobq__print_pause(jobq__cli *cli, const jobq_limit *pause)
{
    const char *jobs = jobq__selector_label(
        cli, (jobq_selector){pause->group, pause->name, pause->tag, pause->arg});
    const char *subject = pause->queue ? pause->queue : "all queues";

    if (pause->worker)
        subject = pause->worker;
    printf("%s%s%s: paused until %s", jobq__cli_sanitize(cli, subject), jobs ? " " : "",
           jobs ? jobs : "",
           pause->until_ms ? jobq__cli_time(cli, pause->until_ms) : "it is resumed");
    if (pause->attribution.set_by)
        printf("; set by %s", jobq__attribution_label(cli, pause->attribution));
    putchar('\n');
}

void jobq__print_pauses(jobq__cli *cli, const jobq_limits *pauses)
{
    const jobq_limit *p;

    for (size_t i = 0; jobq__cli_prints_text(cli) && (p = jobq_limits_get(pauses, i)) != NULL; i++)
        jobq__print_pause(cli, p);
}

int jobq__print_worker_pauses(jobq__cli *cli)
{
    jobq_limits *pauses;

    if (jobq_queue_paused_workers(cli->queue, &pauses) < 0)
        return jobq__cli_fail(cli);
    jobq_pauses_fields(pauses, "pauses", JOBQ__JSON_FIELDS(cli->json));
    jobq__print_pauses(cli, pauses);
    jobq_limits_free(pauses);
    return 0;
}
