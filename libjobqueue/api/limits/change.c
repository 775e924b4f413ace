/* SPDX-License-Identifier: MIT
 *
 * Validates, sets and removes limits. A rule is a limit in its stored form (see rules.h).
 */
#include <jobqueue/limits.h>
#include <string.h>

#include "core/queue.h"
#include "orchestration/coordinator/txn/aside.h"
#include "orchestration/limits/admission.h"
#include "orchestration/limits/rules.h"
#include "orchestration/limits/state.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    jobq_slice group; /* as the caller gave it; absent for the queue's own limit */
    jobq__rule rule;  /* empty to remove the limit */
    bool changed;     /* output: the store had a different rule */
} rule_change;

static bool is_prefix(jobq_slice group)
{
    return group.n > 0 && ((const char *)group.p)[group.n - 1] == '*';
}

/* ---- validation ------------------------------------------------------------------------------ */

static int check_group(jobq_slice group)
{
    const size_t n = group.n - is_prefix(group);
    char printable[JOBQ_GROUP_MAX + 16];

    if (!group.p || (is_prefix(group) && n == 0) || jobq__check_group(group.p, n) == 0)
        return 0;
    jobq__str_one_line(printable, sizeof(printable), group.p, group.n);
    return jobq__error_invalid("group",
                               "group must be a name (" JOBQ__GROUP_FORMAT
                               ") or a prefix followed by *, got \"%s\"",
                               printable);
}

/* `problem` completes the sentence that starts with the option's name. */
static int reject_option(const jobq_conf *options, const char *option, const char *problem)
{
    char name[JOBQ__OPTION_NAME_SIZE];

    jobq__conf_format_name(options, option, name, sizeof(name));
    return jobq__error_invalid(name, "option \"%s\" %s", name, problem);
}

static int check_rule(const jobq_conf *options, const jobq__rule *rule, jobq_slice group)
{
    if (jobq__conf_is_set(options, per_ms) && !rule->rate)
        return reject_option(options, "per", "requires a rate");
    if (jobq__rule_is_empty(rule))
        return jobq__error_invalid("options", "a limit must set at least one of concurrency, rate, "
                                              "weight and ordered");
    if (!group.p && (rule->weight || rule->ordered == JOBQ__ORDERED_YES))
        return reject_option(options, rule->weight ? "weight" : "ordered",
                             "applies to groups, so it requires a group or a prefix such as \"*\"");
    if (rule->ordered == JOBQ__ORDERED_YES && rule->concurrency > 1)
        return reject_option(options, "ordered",
                             "runs one job at a time, so the concurrency must be 1 or omitted");
    return 0;
}

static jobq__rule rule_from_options(const jobq_conf *options, jobq_slice group)
{
    const jobq__settings *s = &options->s;
    jobq__rule rule = {.concurrency = s->concurrency,
                       .rate = s->rate,
                       .per_ms = s->rate ? s->per_ms : 0,
                       .weight = jobq__conf_is_set(options, weight) ? s->weight : 0};

    /* An explicit false matters only for a group, where it overrides a shorter prefix. */
    if (s->ordered || (group.p && jobq__conf_is_set(options, ordered)))
        rule.ordered = s->ordered ? JOBQ__ORDERED_YES : JOBQ__ORDERED_NO;
    return rule;
}

/* ---- storing --------------------------------------------------------------------------------- */

/* Returns false if the rule would be one too many. */
static bool replace_prefix_rule(jobq__shared_rules *rules, jobq__prefix_rule replacement)
{
    jobq__prefix_rule *at = rules->prefixes, *end = at + rules->prefix_count;

    while (at < end && jobq__slice_compare(at->prefix, replacement.prefix) < 0)
        at++;
    if (at < end && jobq__slice_compare(at->prefix, replacement.prefix) == 0) {
        end--;
        memmove(at, at + 1, (size_t)(end - at) * sizeof(*at));
        rules->prefix_count--;
    }
    if (jobq__rule_is_empty(&replacement.rule))
        return true;
    if (rules->prefix_count == JOBQ__MAX_PREFIX_RULES)
        return false;
    memmove(at + 1, at, (size_t)(end - at) * sizeof(*at));
    *at = replacement;
    rules->prefix_count++;
    return true;
}

static void change_shared_rules(jobq__txn *txn, const rule_change *change)
{
    const jobq_slice group = change->group;
    jobq__shared_rules rules;

    /* Replacing one part of an unreadable record would silently remove the other limits in it. */
    if (!jobq__shared_rules_load(txn, &rules) && (group.p || !jobq__rule_is_empty(&change->rule)))
        jobq__txn_fail(txn, jobq__error_set(JOBQ_EPROTO,
                                            "cannot change the limits of queue \"%.*s\": their "
                                            "record " JOBQ__IS_UNREADABLE "; upgrade, or remove "
                                            "the queue's limit and set all limits again",
                                            (int)txn->queue.n, (const char *)txn->queue.p));
    else if (!group.p)
        rules.queue = change->rule;
    else if (!replace_prefix_rule(&rules,
                                  (jobq__prefix_rule){{group.p, group.n - 1}, change->rule}))
        jobq__txn_fail(txn,
                       jobq__error_invalid("group",
                                           "cannot limit \"%.*s\": queue \"%.*s\" already has "
                                           "the maximum of %d limits with a prefix",
                                           (int)group.n, (const char *)group.p, (int)txn->queue.n,
                                           (const char *)txn->queue.p, JOBQ__MAX_PREFIX_RULES));
    jobq__shared_rules_save(txn, &rules);
    txn->flags &= (uint8_t)~JOBQ_QUEUE_LIMITED;
    if (!jobq__rule_is_empty(&rules.queue))
        txn->flags |= JOBQ_QUEUE_LIMITED;
}

static void change_rule(jobq__txn *txn, void *user_data)
{
    rule_change *change = user_data;

    if (!change->group.p || is_prefix(change->group)) {
        change_shared_rules(txn, change);
    } else {
        /* A transaction skips a write only if it has read the same value. */
        jobq__txn_get(txn, jobq__group_rule_key(txn, change->group));
        jobq__group_rule_save(txn, change->group, &change->rule);
    }
    if (jobq__rule_is_empty(&change->rule))
        jobq__state_reset_if_unreadable(txn, change->group);
    change->changed = txn->commit.write_count > 0;
    if (!change->changed)
        return;
    jobq__limits_announce_change(txn, change->group);
    jobq__aside_retry_now(txn); /* the old rule may have been unreadable */
}

/* Applications set their limits at every start or even in every request. A trial run that is never
 * committed finds out whether there is anything to write, without taking the queue's claim (the
 * lock that workers need in order to admit jobs). */
static int store_change(jobq_queue *queue, jobq_slice name, rule_change *change)
{
    jobq__txn trial;
    int rc;

    jobq__txn_init(&trial, queue->store, name);
    change_rule(&trial, change);
    rc = trial.error;
    jobq__txn_free(&trial);
    if (rc == 0 && change->changed)
        rc = jobq__txn_run(queue->store, name, change_rule, change);
    return jobq__count_if_failed(queue, rc);
}

int jobq_queue_limit(jobq_queue *queue, const char *name, size_t n, const char *group,
                     size_t group_n, const jobq_conf *options)
{
    rule_change change = {.group = jobq__slice(group, group ? group_n : 0)};

    jobq__error_clear();
    if (!options || options->scope != JOBQ_SCOPE_LIMIT)
        return jobq__error_invalid("options", "options must have the scope JOBQ_SCOPE_LIMIT");
    change.rule = rule_from_options(options, change.group);
    if (jobq__check_queue(name, n) < 0 || check_group(change.group) < 0 ||
        check_rule(options, &change.rule, change.group) < 0)
        return JOBQ_EINVAL;
    return store_change(queue, jobq__slice(name, n), &change);
}

int jobq_queue_remove_limit(jobq_queue *queue, const char *name, size_t n, const char *group,
                            size_t group_n)
{
    rule_change change = {.group = jobq__slice(group, group ? group_n : 0)};
    int rc;

    jobq__error_clear();
    if (jobq__check_queue(name, n) < 0 || check_group(change.group) < 0)
        return JOBQ_EINVAL;
    rc = store_change(queue, jobq__slice(name, n), &change);
    return rc < 0 ? rc : change.changed;
}
