/* SPDX-License-Identifier: MIT
 *
 * Where a rule is stored depends on its subject:
 *
 *     kind       subject      rule             stored in
 *     BY_GROUP   "tenant-7"   concurrency 2    a key of its own, as there may be very many
 *     BY_GROUP   "tenant-7"   paused           shared rules: the sorted array `items`
 *     BY_NAME    "Export"     10 per minute    shared rules: the sorted array `items`
 *     BY_GROUP   none         concurrency 50   shared rules: `queue`, the whole queue's limit
 */
#include "api/limits/change.h"

#include <string.h>

#include "core/control/attribution.h"
#include "orchestration/coordinator/txn/aside.h"
#include "orchestration/limits/repair.h"
#include "orchestration/limits/revoke.h"
#include "orchestration/limits/rules.h"
#include "util/error.h"

/* Bounds the transactions in which one call revokes admissions. Under a generous limit, workers may
 * admit jobs again just as fast, and the call would never end. */
enum { MAX_REVOCATION_PAGES = 20 };

static bool is_removal(const jobq__rule_change *change)
{
    return jobq__rule_is_empty(&change->item.rule);
}

static bool is_queue_limit(const jobq__rule_change *change)
{
    return change->item.kind == JOBQ__BY_GROUP && !change->item.subject.p;
}

static bool is_single_group_limit(const jobq__rule_change *change)
{
    return change->item.kind == JOBQ__BY_GROUP && change->item.subject.p && !change->is_pause;
}

static bool is_pause(const jobq__rule *rule)
{
    return rule->paused_until_ms > 0;
}

/* Compares a stored rule with the changed one, like strcmp. The shared rules are sorted with pauses
 * before limits, then by kind, then by subject. */
static int compare_with_change(const jobq__shared_rule *item, const jobq__rule_change *change)
{
    if (is_pause(&item->rule) != change->is_pause)
        return change->is_pause ? 1 : -1;
    if (item->kind != change->item.kind)
        return item->kind < change->item.kind ? -1 : 1;
    return jobq__slice_compare(item->subject, change->item.subject);
}

bool jobq__limits_are_equal(const jobq__rule *a, const jobq__rule *b)
{
    return a->concurrency == b->concurrency && a->rate == b->rate && a->quota == b->quota &&
           a->per_ms == b->per_ms && a->weight == b->weight && a->ordered == b->ordered;
}

/* Returns the rule that replaces `old`, which is empty if there was none. If the same limit is set
 * again without a new note, this returns `old` itself, so that nothing is written. */
static jobq__rule make_rule(jobq__txn *txn, const jobq__rule_change *change, jobq__rule old)
{
    const jobq_slice note = jobq__slice_text(change->attribution.note);
    const jobq_slice old_note = jobq__slice_text(jobq__attribution_decode(old.attribution).note);
    jobq__rule rule = change->item.rule;

    if (is_removal(change))
        return rule;
    if (!change->is_pause && jobq__limits_are_equal(&rule, &old) &&
        ((!note.p && !change->removes_old_note) || jobq__slice_equal(note, old_note)))
        return old;
    if (change->ttl_ms)
        rule.paused_until_ms = txn->now_ms + change->ttl_ms;
    jobq__attribution_encode(jobq__txn_encoder(txn), change->attribution, txn->now_ms);
    rule.attribution = jobq__txn_encoded(txn);
    return rule;
}

/* Throttles must leave room for an operator's pauses. */
static int max_rules(const jobq__rule_change *change)
{
    if (change->item.rule.is_throttle)
        return JOBQ__MAX_PAUSES / 2;
    return change->is_pause ? JOBQ__MAX_PAUSES : JOBQ__MAX_SHARED_LIMITS;
}

/* Returns 0 if the queue may have one more pause or limit, whichever the change adds. */
static int check_room(const jobq__txn *txn, const jobq__shared_rules *rules,
                      const jobq__rule_change *change)
{
    const int max = max_rules(change);
    const bool is_array_full = rules->count == JOBQ__MAX_PAUSES + JOBQ__MAX_SHARED_LIMITS;
    int same_type_count = 0;

    for (size_t i = 0; i < rules->count; i++)
        if (is_pause(&rules->items[i].rule) == change->is_pause)
            same_type_count++;
    if (same_type_count >= max || is_array_full)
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

static void replace_rule(jobq__txn *txn, jobq__shared_rules *rules, const jobq__rule_change *change)
{
    jobq__shared_rule item = change->item;
    jobq__rule old = {0};
    size_t index = 0;
    int rc;

    while (index < rules->count && compare_with_change(&rules->items[index], change) < 0)
        index++;
    if (index < rules->count && compare_with_change(&rules->items[index], change) == 0) {
        old = rules->items[index].rule;
        if (item.rule.is_throttle && old.paused_until_ms > txn->now_ms + change->ttl_ms)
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

static void change_shared_rules(jobq__txn *txn, const jobq__rule_change *change)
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

jobq_slice jobq__limit_key(jobq__txn *txn, const jobq__rule_change *change)
{
    return is_single_group_limit(change) ? jobq__group_rule_key(txn, change->item.subject)
                                         : jobq__shared_rules_key(txn);
}

jobq__rule jobq__limit_load(jobq__txn *txn, const jobq__rule_change *change)
{
    jobq__shared_rules rules;
    jobq__rule rule = {0};

    if (is_single_group_limit(change)) {
        jobq__rule_decode(jobq__txn_get(txn, jobq__limit_key(txn, change)), &rule);
        return rule;
    }
    jobq__shared_rules_load(txn, &rules);
    if (is_queue_limit(change))
        return rules.queue;
    for (size_t i = 0; i < rules.count; i++)
        if (compare_with_change(&rules.items[i], change) == 0)
            rule = rules.items[i].rule;
    return rule;
}

static void change_single_group_limit(jobq__txn *txn, const jobq__rule_change *change)
{
    const jobq__rule rule = make_rule(txn, change, jobq__limit_load(txn, change));

    jobq__group_rule_save(txn, change->item.subject, &rule);
}

/* The input and outputs of the transactions that apply a change. */
typedef struct {
    const jobq__rule_change *change;
    bool changed;             /* the store had a different rule */
    bool has_more_admissions; /* some may remain to be revoked */
} change_progress;

static void revoke_admissions(jobq__txn *txn, void *user_data)
{
    change_progress *progress = user_data;

    progress->has_more_admissions = jobq__limits_revoke_admissions(txn, &progress->change->item);
}

static void add_writes(jobq__txn *txn, change_progress *progress, bool revokes_admissions)
{
    const jobq__rule_change *change = progress->change;
    /* The affected groups, such as "tenant-7" or "tenant-*". Other subjects give an empty slice. */
    const jobq_slice groups = jobq__rule_group(txn, &change->item);

    if (is_single_group_limit(change))
        change_single_group_limit(txn, change);
    else
        change_shared_rules(txn, change);
    /* Removing a rule is also how an operator resets its usage counters if they are damaged. */
    if (is_removal(change))
        jobq__state_reset_if_unreadable(txn, groups);

    progress->changed = txn->commit.write_count > 0;
    if (!progress->changed)
        return;
    if (revokes_admissions)
        revoke_admissions(txn, progress);
    /* An unreadable old rule may be why inputs were set aside. */
    jobq__limits_announce_change(txn, groups);
    jobq__aside_retry_now(txn);
}

static void change_rule(jobq__txn *txn, void *user_data)
{
    change_progress *progress = user_data;
    const jobq__rule_change *change = progress->change;
    const bool sets_limit = !change->is_pause && !is_removal(change);

    if (!change->condition || change->condition(txn, change->condition_data))
        add_writes(txn, progress, /* revokes_admissions */ sets_limit);
}

int jobq__rule_change_apply(jobq__store *store, jobq_slice queue, const jobq__rule_change *change)
{
    change_progress progress = {.change = change};
    int rc = jobq__txn_run(store, queue, change_rule, &progress);

    for (int i = 1; i < MAX_REVOCATION_PAGES && rc == 0 && progress.has_more_admissions; i++)
        rc = jobq__txn_run(store, queue, revoke_admissions, &progress);
    return rc < 0 ? rc : progress.changed;
}

int jobq__rule_change_apply_if_needed(jobq__store *store, jobq_slice queue,
                                      const jobq__rule_change *change)
{
    change_progress progress = {.change = change};
    jobq__txn trial; /* takes no claim, and is never committed */
    int rc;

    jobq__txn_init(&trial, store, queue);
    add_writes(&trial, &progress, /* revokes_admissions */ false);
    rc = trial.error;
    jobq__txn_free(&trial);
    if (rc < 0 || !progress.changed)
        return rc;
    return jobq__rule_change_apply(store, queue, change);
}
