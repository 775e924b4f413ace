/* SPDX-License-Identifier: MIT
 *
 * Validates, sets and removes concurrency limits, rate limits, and pauses of selected jobs. Each is
 * stored as a "rule" (rules.h), with an "attribution" that says who set it and why. Its "subject"
 * says which jobs of the queue it covers: a group (a label given at the push, such as "tenant-7"),
 * a prefix of groups ("tenant-*"), a job name, a tag or an argument.
 *
 * The limit of a single group has a key of its own. All other rules of a queue are in one sorted
 * record, the "shared rules".
 *
 * A job is "admitted" when its limits let it become ready. A new limit revokes the admissions of
 * jobs that are still ready, so that it also applies to them.
 *
 * A transaction (jobq__txn) remembers its first error and is then not committed, so the functions
 * that take one need not check each call. store_change shows the sequence of a change.
 */
#include "api/limits/change.h"

#include <jobqueue/limits.h>
#include <string.h>

#include "core/attribution.h"
#include "core/job/job.h"
#include "core/queue.h"
#include "orchestration/coordinator/txn/aside_retry.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/limits/changes.h"
#include "orchestration/limits/revoke.h"
#include "orchestration/limits/rules.h"
#include "orchestration/limits/state.h"
#include "payload/arguments.h"
#include "util/error.h"
#include "util/str.h"

/* Bounds the transactions in which one call revokes admissions. Under a generous limit, workers may
 * admit jobs again just as fast, and the call would never end. */
enum { MAX_REVOCATION_PAGES = 20 };

typedef struct {
    /* The subject is NULL for the queue's own limit. An empty rule removes the stored one. */
    jobq__shared_rule item;
    jobq_attribution attribution;
    bool is_pause;
    bool is_throttle;         /* a pause that a handler has requested with throttle() */
    int64_t ttl_ms;           /* of a pause that has an end */
    bool changed;             /* output: the store had a different rule */
    bool has_more_admissions; /* output: more admissions may remain to be revoked */
} rule_change;

static bool is_removal(const rule_change *change)
{
    return jobq__rule_is_empty(&change->item.rule);
}

static bool is_queue_limit(const rule_change *change)
{
    return change->item.kind == JOBQ__BY_GROUP && !change->item.subject.p;
}

static bool is_single_group_limit(const rule_change *change)
{
    return change->item.kind == JOBQ__BY_GROUP && change->item.subject.p && !change->is_pause;
}

static bool is_pause(const jobq__rule *rule)
{
    return rule->paused_until_ms > 0;
}

static bool is_prefix(jobq_slice group)
{
    return group.n > 0 && ((const char *)group.p)[group.n - 1] == '*';
}

/* ---- validation ------------------------------------------------------------------------------ */

static int check_group(jobq_slice group)
{
    const size_t name_size = is_prefix(group) ? group.n - 1 : group.n;
    const bool is_all_groups = is_prefix(group) && name_size == 0;
    char printable[JOBQ_GROUP_MAX + 16];

    if (!group.p || is_all_groups || jobq__check_group(group.p, name_size) == 0)
        return 0;
    jobq__str_one_line(printable, sizeof(printable), group.p, group.n);
    return jobq__error_invalid("group",
                               "group must be a name (" JOBQ__GROUP_FORMAT
                               ") or a prefix followed by *, got \"%s\"",
                               printable);
}

static jobq__rule_kind kind_of(jobq_selector jobs)
{
    if (jobs.name)
        return JOBQ__BY_NAME;
    if (jobs.tag)
        return JOBQ__BY_TAG;
    return jobs.arg ? JOBQ__BY_ARGUMENT : JOBQ__BY_GROUP;
}

static const char *subject_of(jobq_selector jobs)
{
    if (jobs.name)
        return jobq_display_name(jobs.name);
    if (jobs.tag)
        return jobs.tag;
    return jobs.arg ? jobs.arg : jobs.group;
}

/* Validates the queue's name and the selector, and sets out->kind and out->subject. An empty
 * selector means the whole queue, and gives JOBQ__BY_GROUP with a NULL subject. */
static int read_selector(const char *queue, size_t n, jobq_selector jobs, jobq__shared_rule *out)
{
    jobq__error_clear();
    if (!queue)
        return jobq__error_invalid("queue", "a group, job name, tag or argument requires a queue");
    if (jobq__check_queue(queue, n) < 0 || check_group(jobq__slice_text(jobs.group)) < 0 ||
        (jobs.name && jobq__check_name(jobs.name, strlen(jobs.name)) < 0) ||
        (jobs.arg && jobq__check_argument_selector(jobs.arg) < 0))
        return JOBQ_EINVAL;
    if (!!jobs.group + !!jobs.name + !!jobs.tag + !!jobs.arg > 1)
        return jobq__error_invalid("group",
                                   "select either a group, a job name, a tag or an argument");
    if (jobs.tag && !jobq__is_queue_name(jobq__slice_text(jobs.tag)))
        return jobq__error_invalid("tag", "tag must be " JOBQ__QUEUE_FORMAT);

    out->kind = kind_of(jobs);
    out->subject = jobq__slice_text(subject_of(jobs));
    if (jobs.group && is_prefix(out->subject)) {
        out->kind = JOBQ__BY_PREFIX;
        out->subject.n--; /* a prefix is stored without its "*" */
    }
    return 0;
}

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

/* ---- storing --------------------------------------------------------------------------------- */

/* Compares a stored rule with the changed one, like strcmp. The shared rules are sorted with pauses
 * before limits, then by kind, then by subject. */
static int compare_with_change(const jobq__shared_rule *item, const rule_change *change)
{
    if (is_pause(&item->rule) != change->is_pause)
        return change->is_pause ? 1 : -1;
    if (item->kind != change->item.kind)
        return item->kind < change->item.kind ? -1 : 1;
    return jobq__slice_compare(item->subject, change->item.subject);
}

static bool is_same_limit(const jobq__rule *a, const jobq__rule *b)
{
    return a->concurrency == b->concurrency && a->rate == b->rate && a->per_ms == b->per_ms &&
           a->weight == b->weight && a->ordered == b->ordered;
}

/* Returns the rule that replaces `old`, which is empty if there was none. If the same limit is set
 * again without a new note, this returns `old` itself, so that nothing is written. */
static jobq__rule make_rule(jobq__txn *txn, const rule_change *change, jobq__rule old)
{
    const jobq_slice note = jobq__slice_text(change->attribution.note);
    const jobq_slice old_note = jobq__slice_text(jobq__attribution_decode(old.attribution).note);
    jobq__rule rule = change->item.rule;

    if (is_removal(change))
        return rule;
    if (!change->is_pause && is_same_limit(&rule, &old) &&
        (!note.p || jobq__slice_equal(note, old_note)))
        return old;
    if (change->ttl_ms)
        rule.paused_until_ms = txn->now_ms + change->ttl_ms;
    jobq__attribution_encode(jobq__txn_encoder(txn), change->attribution, txn->now_ms);
    rule.attribution = jobq__txn_encoded(txn);
    return rule;
}

static int max_rules(const rule_change *change)
{
    if (change->is_throttle) /* handlers must leave room for an operator's pauses */
        return JOBQ__MAX_PAUSES / 2;
    return change->is_pause ? JOBQ__MAX_PAUSES : JOBQ__MAX_SHARED_LIMITS;
}

/* Returns 0 if the queue may have one more pause or limit, whichever the change adds. */
static int check_room(const jobq__txn *txn, const jobq__shared_rules *rules,
                      const rule_change *change)
{
    const int max = max_rules(change);
    int same_type_count = 0;

    for (size_t i = 0; i < rules->count; i++)
        if (is_pause(&rules->items[i].rule) == change->is_pause)
            same_type_count++;
    if (same_type_count >= max || rules->count == JOBQ__MAX_PAUSES + JOBQ__MAX_SHARED_LIMITS)
        return jobq__error_invalid(
            "group", "queue \"%.*s\" already has the maximum of %d %s", (int)txn->queue.n,
            (const char *)txn->queue.p, max,
            change->is_pause ? "pauses" : "limits with a prefix, job name, tag or argument");
    return 0;
}

static void remove_rule_at(jobq__shared_rules *rules, size_t index)
{
    jobq__shared_rule *at = &rules->items[index];

    rules->count--;
    memmove(at, at + 1, (rules->count - index) * sizeof(*at));
}

static void insert_rule_at(jobq__shared_rules *rules, size_t index, jobq__shared_rule item)
{
    jobq__shared_rule *at = &rules->items[index];

    memmove(at + 1, at, (rules->count - index) * sizeof(*at));
    *at = item;
    rules->count++;
}

/* Removes the subject's old rule from the sorted array, and inserts the new one if there is one. */
static void replace_rule(jobq__txn *txn, jobq__shared_rules *rules, const rule_change *change)
{
    jobq__shared_rule item = change->item;
    jobq__rule old = {0};
    size_t index = 0;
    int rc;

    while (index < rules->count && compare_with_change(&rules->items[index], change) < 0)
        index++;
    if (index < rules->count && compare_with_change(&rules->items[index], change) == 0) {
        old = rules->items[index].rule;
        if (change->is_throttle && old.paused_until_ms > txn->now_ms + change->ttl_ms)
            return; /* a throttle never shortens a pause */
        remove_rule_at(rules, index);
    }
    if (is_removal(change))
        return;

    rc = check_room(txn, rules, change);
    if (rc < 0) {
        jobq__txn_fail(txn, rc);
        return;
    }
    item.rule = make_rule(txn, change, old);
    insert_rule_at(rules, index, item);
}

static void change_shared_rules(jobq__txn *txn, const rule_change *change)
{
    const bool removes_queue_limit = is_queue_limit(change) && is_removal(change);
    jobq__shared_rules rules;

    /* Replacing one part of an unreadable record would silently remove the other limits in it. Only
     * removing the queue's own limit is allowed, as the way to reset the record. */
    if (!jobq__shared_rules_load(txn, &rules) && !removes_queue_limit)
        jobq__txn_fail(txn, jobq__error_set(JOBQ_EPROTO,
                                            "cannot change the limits of queue \"%.*s\": their "
                                            "record " JOBQ__IS_UNREADABLE "; upgrade, or remove "
                                            "the queue's limit and set all limits again",
                                            (int)txn->queue.n, (const char *)txn->queue.p));
    else if (is_queue_limit(change))
        rules.queue = make_rule(txn, change, rules.queue);
    else
        replace_rule(txn, &rules, change);
    jobq__shared_rules_save(txn, &rules);
}

static void change_single_group_limit(jobq__txn *txn, const rule_change *change)
{
    const jobq_slice group = change->item.subject;
    jobq__rule old, rule;

    jobq__rule_decode(jobq__txn_get(txn, jobq__group_rule_key(txn, group)), &old);
    rule = make_rule(txn, change, old);
    jobq__group_rule_save(txn, group, &rule);
}

static void revoke_admissions(jobq__txn *txn, void *user_data)
{
    rule_change *change = user_data;

    change->has_more_admissions = jobq__limits_revoke_admissions(txn, &change->item);
}

/* Adds the writes for the change to the transaction, and sets the change's outputs. */
static void add_writes(jobq__txn *txn, rule_change *change, bool revokes_admissions)
{
    /* The affected groups, such as "tenant-7" or "tenant-*". Other subjects give an empty slice. */
    const jobq_slice groups = jobq__rule_group(txn, &change->item);

    if (is_single_group_limit(change))
        change_single_group_limit(txn, change);
    else
        change_shared_rules(txn, change);
    /* Removing a rule is also how an operator resets its usage counters if they are damaged. */
    if (is_removal(change))
        jobq__state_reset_if_unreadable(txn, groups);

    change->changed = txn->commit.write_count > 0;
    if (!change->changed)
        return;
    if (revokes_admissions)
        revoke_admissions(txn, change);
    /* Make workers apply the change to the waiting jobs. If the old rule was unreadable, they have
     * also set work aside, which may succeed now. */
    jobq__limits_announce_change(txn, groups);
    jobq__aside_retry_now(txn);
}

/* A callback for jobq__txn_run, which locks the queue before the call and commits after it. */
static void change_rule(jobq__txn *txn, void *user_data)
{
    rule_change *change = user_data;
    const bool sets_limit = !change->is_pause && !is_removal(change);

    add_writes(txn, change, /* revokes_admissions */ sets_limit);
}

/* Applies a change to the queue `name`. Returns 0 or an error code.
 *
 * Applications set their limits at every start or even in every request. A trial run that is never
 * committed therefore finds out whether there is anything to write, without taking the queue's
 * lock, which workers need in order to admit jobs. */
static int store_change(jobq_queue *queue, jobq_slice name, rule_change *change)
{
    jobq__txn trial;
    int rc;

    jobq__txn_init(&trial, queue->store, name);
    add_writes(&trial, change, /* revokes_admissions */ false);
    rc = trial.error;
    jobq__txn_free(&trial);
    if (rc == 0 && change->changed)
        rc = jobq__txn_run(queue->store, name, change_rule, change);
    for (int i = 1; i < MAX_REVOCATION_PAGES && rc == 0 && change->has_more_admissions; i++)
        rc = jobq__txn_run(queue->store, name, revoke_admissions, change);
    return jobq__count_if_failed(queue, rc);
}

int jobq_queue_limit(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                     const jobq_conf *options)
{
    return jobq_queue_limit_as(queue, name, n, jobs, options, (jobq_attribution){0});
}

int jobq_queue_limit_as(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                        const jobq_conf *options, jobq_attribution attribution)
{
    rule_change change = {.attribution = attribution};

    if (!options || options->scope != JOBQ_SCOPE_LIMIT)
        return jobq__error_invalid("options", "options must have the scope JOBQ_SCOPE_LIMIT");
    change.item.rule = rule_from_options(options, jobs.group);
    if (read_selector(name, n, jobs, &change.item) < 0 ||
        check_rule(options, &change.item, jobs.group) < 0 ||
        jobq__attribution_check(attribution) < 0)
        return JOBQ_EINVAL;
    return store_change(queue, jobq__slice(name, n), &change);
}

int jobq_queue_remove_limit(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs)
{
    rule_change change = {0};
    int rc = read_selector(name, n, jobs, &change.item);

    rc = rc < 0 ? rc : store_change(queue, jobq__slice(name, n), &change);
    return rc < 0 ? rc : change.changed;
}

/* ---- pauses ---------------------------------------------------------------------------------- */

static int store_pause(jobq__store *store, jobq_slice queue, jobq_selector jobs, rule_change change)
{
    int rc = read_selector(queue.p, queue.n, jobs, &change.item);

    change.is_pause = true;
    change.item.rule.paused_until_ms = JOBQ__UNTIL_RESUMED; /* make_rule applies ttl_ms */
    /* The index tells which queues may have pauses, so that they can be listed. */
    rc = rc < 0 ? rc : jobq__index_add_queue(store, JOBQ__KEY_SHARED_RULES, queue);
    return rc < 0 ? rc : jobq__txn_run(store, queue, change_rule, &change);
}

int jobq__pause_add(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                    int64_t ttl_ms, jobq_attribution attribution)
{
    const rule_change change = {.ttl_ms = ttl_ms, .attribution = attribution};

    return jobq__count_if_failed(queue,
                                 store_pause(queue->store, jobq__slice(name, n), jobs, change));
}

/* Returns JOBQ_EINCOMPLETE if a group or prefix that was just resumed is still covered by another
 * pause, as "tenant-7" is by "tenant-*". */
static int check_groups_resumed(jobq_queue *queue, jobq_slice name, jobq_slice group)
{
    jobq__shared_rules rules;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, queue->store, name);
    jobq__shared_rules_load(&txn, &rules);
    rc = jobq__count_if_failed(queue, txn.error);
    for (size_t i = 0; i < rules.count && rc == 0; i++) {
        const jobq__shared_rule *item = &rules.items[i];

        if (item->kind == JOBQ__BY_PREFIX && item->rule.paused_until_ms > txn.now_ms &&
            jobq__rule_covers_group(item, group))
            rc = jobq__error_set(JOBQ_EINCOMPLETE,
                                 "the pause has ended, but the groups \"%.*s*\" are still paused; "
                                 "resume them too",
                                 (int)item->subject.n, (const char *)item->subject.p);
    }
    jobq__txn_free(&txn);
    return rc;
}

int jobq__pause_remove(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs)
{
    rule_change change = {.is_pause = true};
    int rc;

    rc = read_selector(name, n, jobs, &change.item);
    rc = rc < 0 ? rc : store_change(queue, jobq__slice(name, n), &change);
    if (rc < 0)
        return rc;
    if (!change.changed)
        return jobq__error_set(JOBQ_ENOTFOUND,
                               "cannot resume \"%s\": queue \"%.*s\" has no such pause",
                               subject_of(jobs), (int)n, name);
    return jobs.group ? check_groups_resumed(queue, jobq__slice(name, n), change.item.subject) : 0;
}

/* Pauses the job's group, or all jobs of its name if the application gave it no group. */
static int pause_similar_jobs(jobq__store *store, jobq_job *job, int64_t delay_ms)
{
    const rule_change change = {
        .is_throttle = true, .ttl_ms = delay_ms, .attribution.set_by = "a job's throttle()"};
    jobq_selector jobs = {.name = job->name.p};
    char group[JOBQ_GROUP_MAX + 1];
    const int rc = jobq__store_find(store, job->queue, jobq__slice_text(job->id), &job->scratch);
    const jobq_record *stored = job->scratch.first;

    if (rc < 0)
        return rc;
    /* Limits may have given the stored job an internal group, or added a suffix to its own. Use
     * only the name that the application gave. */
    if (rc == 0 && jobq__group_is_user_defined(stored->group)) {
        const jobq_slice name = jobq__lane_group(stored->group);

        jobq__format(group, sizeof(group), "%.*s", (int)name.n, (const char *)name.p);
        jobs = (jobq_selector){.group = group};
    }
    return store_pause(store, job->queue, jobs, change);
}

/* Store errors are ignored: the caller releases the job with the same delay, so at least that job
 * waits. */
int jobq_job_throttle(jobq_job *job, int64_t delay_ms)
{
    jobq__job_store_access access = {0};

    if (!job || delay_ms < 0 || delay_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("delay", "throttling needs a job and 0 to 315619200 seconds");
    job->is_throttled = true;
    if (delay_ms > 0 && jobq__job_acquire_store(job, &access) == 0) {
        const int rc = pause_similar_jobs(access.store, job, delay_ms);

        jobq__job_release_store(job, &access, /* for_done */ false, rc);
    }
    jobq__error_clear();
    return 0;
}
