/* SPDX-License-Identifier: MIT
 *
 * Validates the options of a limit, and converts them to a rule.
 */
#include "api/limits/set.h"

#include "api/limits/subject.h"
#include "core/attribution.h"
#include "core/queue.h"
#include "util/error.h"

/* `problem` completes the sentence that starts with the option's name. */
static int reject_option(const jobq_conf *options, const char *option, const char *problem)
{
    char name[JOBQ__OPTION_NAME_SIZE];

    jobq__conf_format_name(options, option, name, sizeof(name));
    return jobq__error_invalid(name, "option \"%s\" %s", name, problem);
}

static int check_rule(const jobq_conf *options, const jobq__shared_rule *item, const char *group)
{
    const jobq__rule *rule = &item->rule;

    if (jobq__conf_is_set(options, per_ms) && !rule->rate)
        return reject_option(options, "per", "requires a rate");
    if (jobq__rule_is_empty(rule))
        return jobq__error_invalid("options", "a limit must set at least one of concurrency, rate, "
                                              "weight and ordered");
    if (!group && (rule->weight || rule->ordered == JOBQ__ORDERED_YES))
        return reject_option(options, rule->weight ? "weight" : "ordered",
                             "applies to groups, so it requires a group or a prefix such as \"*\"");
    if (rule->ordered == JOBQ__ORDERED_YES && rule->concurrency > 1)
        return reject_option(options, "ordered",
                             "runs one job at a time, so the concurrency must be 1 or omitted");
    return 0;
}

static jobq__rule rule_from_options(const jobq_conf *options, const char *group)
{
    const jobq__settings *settings = &options->s;
    jobq__rule rule = {.concurrency = settings->concurrency,
                       .rate = settings->rate,
                       .per_ms = settings->rate ? settings->per_ms : 0,
                       .weight = jobq__conf_is_set(options, weight) ? settings->weight : 0};

    /* An explicit false is stored only for groups. It exempts "tenant-7" from an ordered "*". */
    if (settings->ordered || (group && jobq__conf_is_set(options, ordered)))
        rule.ordered = settings->ordered ? JOBQ__ORDERED_YES : JOBQ__ORDERED_NO;
    return rule;
}

int jobq_queue_limit(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                     const jobq_conf *options)
{
    return jobq_queue_limit_as(queue, name, n, jobs, options, (jobq_attribution){0});
}

int jobq__limit_parse(const char *name, size_t n, jobq_selector jobs, const jobq_conf *options,
                      jobq_attribution attribution, jobq__rule_change *out)
{
    if (!options || options->scope != JOBQ_SCOPE_LIMIT)
        return jobq__error_invalid("options", "options must have the scope JOBQ_SCOPE_LIMIT");
    *out = (jobq__rule_change){.attribution = attribution};
    out->item.rule = rule_from_options(options, jobs.group);
    if (jobq__subject_parse(name, n, jobs, out) < 0 ||
        check_rule(options, &out->item, jobs.group) < 0 || jobq__attribution_check(attribution) < 0)
        return JOBQ_EINVAL;
    return 0;
}

int jobq_queue_limit_as(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                        const jobq_conf *options, jobq_attribution attribution)
{
    jobq__rule_change change;
    int rc = jobq__limit_parse(name, n, jobs, options, attribution, &change);

    if (rc < 0)
        return rc;
    rc = jobq__rule_change_apply_if_needed(queue->store, jobq__slice(name, n), &change);
    return rc < 0 ? jobq__count_if_failed(queue, rc) : 0;
}

int jobq_queue_remove_limit(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs)
{
    jobq__rule_change change = {0}; /* an empty rule removes the stored one */
    int rc = jobq__subject_parse(name, n, jobs, &change);

    if (rc < 0)
        return rc;
    rc = jobq__rule_change_apply_if_needed(queue->store, jobq__slice(name, n), &change);
    return jobq__count_if_failed(queue, rc);
}
