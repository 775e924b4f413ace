/* SPDX-License-Identifier: MIT
 *
 * Lists limits together with how much of them is in use, and the pauses of jobs.
 *
 * Both are stored as "rules". The limit of a single group has a key of its own, and a queue's other
 * rules are in one record, the "shared rules" (change.c). Pauses of whole queues and of workers are
 * kept apart from these, and are read with jobq__store_control.
 *
 * A group is a label given at the push, such as "tenant-7". A rule for a prefix, such as
 * "tenant-*", applies to each matching group separately.
 */
#include <jobqueue/limits.h>
#include <string.h>

#include "core/pauses.h"
#include "core/queue.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/limits/state.h"
#include "util/alloc.h"
#include "util/error.h"

struct jobq_limits {
    jobq__buf items; /* an array of jobq_limit */
    jobq_batch strings;
    bool lists_pauses; /* the items are pauses, which also use jobq_limit */
};

/* Returns `name` followed by `suffix` as a string that the list owns. */
static const char *copy_name(jobq_limits *list, jobq__txn *txn, jobq_slice name, const char *suffix)
{
    jobq__buf *text = jobq__txn_encoder(txn);
    const char *copy;

    jobq__buf_addf(text, "%.*s%s", (int)name.n, (const char *)name.p, suffix);
    copy = text->failed ? NULL : jobq__arena_copy(&list->strings.arena, text->p, text->n);
    if (!copy)
        jobq__txn_fail(txn, jobq__error_nomem());
    return copy;
}

/* Decodes who set a rule and why, into strings that the list owns. */
static jobq_attribution copy_attribution(jobq_limits *list, jobq__txn *txn, jobq_slice stored)
{
    jobq_slice copy = {0};

    if (jobq__batch_copy_slice(&list->strings, &copy, stored))
        return jobq__attribution_decode(copy);
    jobq__txn_fail(txn, jobq__error_nomem());
    return (jobq_attribution){0};
}

/* Adds a placeholder for the damaged rule of a group, or for the shared rules if `group` is NULL.
 * In a jobq_limit, -1 means unknown or not set. */
static void add_unreadable(jobq_limits *list, jobq__txn *txn, const char *group)
{
    const jobq_limit limit = {.queue = copy_name(list, txn, txn->queue, ""),
                              .group = group,
                              .ordered = -1,
                              .concurrency_used = -1,
                              .rate_used = -1,
                              .unreadable = 1};

    jobq__buf_add(&list->items, &limit, sizeof(limit));
}

/* Adds one limit or pause. `usage` is NULL for a prefix or a pause, which have no counters. Jobs
 * that a limit has let through ("admitted") count as using it even before they start. */
static void add_rule(jobq_limits *list, jobq__txn *txn, const jobq__shared_rule *item,
                     const jobq__usage *usage)
{
    const jobq__rule *rule = &item->rule;
    const char *suffix = item->kind == JOBQ__BY_PREFIX ? "*" : "";
    const char *subject = item->subject.p ? copy_name(list, txn, item->subject, suffix) : NULL;
    const jobq_limit limit = {
        .queue = copy_name(list, txn, txn->queue, ""),
        .group = jobq__rule_has_selector(item) ? NULL : subject,
        .name = item->kind == JOBQ__BY_NAME ? subject : NULL,
        .tag = item->kind == JOBQ__BY_TAG ? subject : NULL,
        .arg = item->kind == JOBQ__BY_ARGUMENT ? subject : NULL,
        .until_ms = rule->paused_until_ms < JOBQ__UNTIL_RESUMED ? rule->paused_until_ms : 0,
        .attribution = copy_attribution(list, txn, rule->attribution),
        .concurrency = rule->concurrency,
        .rate = rule->rate,
        .per_ms = rule->per_ms,
        .weight = rule->weight,
        .ordered = rule->ordered == JOBQ__ORDERED_UNSET ? -1 : rule->ordered == JOBQ__ORDERED_YES,
        .concurrency_used = usage ? usage->admitted + usage->retrying : -1,
        .rate_used = usage ? usage->unstarted + usage->started : -1};

    jobq__buf_add(&list->items, &limit, sizeof(limit));
}

/* Adds the limit of the whole queue, and those for prefixes, job names, tags and arguments. */
static void add_shared_rules(jobq_limits *list, jobq__txn *txn, jobq__queue_state *state)
{
    jobq__shared_rules rules;

    if (!jobq__shared_rules_load(txn, &rules))
        add_unreadable(list, txn, NULL);
    if (!jobq__rule_is_empty(&rules.queue))
        add_rule(list, txn, &(jobq__shared_rule){.rule = rules.queue}, &state->usage);
    for (const jobq__shared_rule *item = rules.items; item < rules.items + rules.count; item++) {
        jobq__usage usage;

        if (item->rule.paused_until_ms)
            continue;
        if (item->kind != JOBQ__BY_PREFIX)
            usage = jobq__selector_usage_get(&state->lanes, jobq__selector_id(txn, item));
        add_rule(list, txn, item, item->kind != JOBQ__BY_PREFIX ? &usage : NULL);
    }
}

static void add_pauses(jobq_limits *list, jobq__txn *txn)
{
    jobq__shared_rules rules;

    jobq__shared_rules_load(txn, &rules);
    for (size_t i = 0; i < rules.count; i++)
        if (rules.items[i].rule.paused_until_ms > txn->now_ms)
            add_rule(list, txn, &rules.items[i], NULL);
}

/* Adds one page of the limits for single groups. It starts after the group *after, or with the
 * queue's other limits if that is NULL. Sets *after for the next page, or to NULL at the end. */
static void add_page(jobq_limits *list, jobq__txn *txn, const char **after)
{
    jobq_kv_range page = jobq__txn_prefix_range(
        txn, jobq__group_rule_key(txn, jobq__slice(NULL, 0)), JOBQ_KV_MAX_ITEMS);
    jobq__queue_state state;

    if (*after) /* the name with its NUL is the first key that sorts after it */
        page.from = jobq__group_rule_key(txn, jobq__slice(*after, strlen(*after) + 1));
    jobq__txn_prefetch_range(txn, &page);
    jobq__queue_state_prefetch(txn);
    jobq__queue_state_load(txn, &state);
    if (!*after)
        add_shared_rules(list, txn, &state);
    for (size_t i = 0; i < page.count; i++)
        jobq__group_state_prefetch(txn, jobq__key_group(page.items[i].key));
    for (size_t i = 0; i < page.count; i++) {
        const jobq_slice name = jobq__key_group(page.items[i].key);
        const jobq__group_state group = jobq__group_state_load(txn, &state, name);
        jobq__rule rule;

        *after = copy_name(list, txn, name, "");
        if (jobq__rule_decode(page.items[i].value, &rule))
            add_rule(list, txn, &(jobq__shared_rule){JOBQ__BY_GROUP, name, rule}, &group.usage);
        else
            add_unreadable(list, txn, *after);
    }
    if (!page.more)
        *after = NULL;
}

static int add_queue(jobq_limits *list, jobq__store *store, jobq_slice name)
{
    const char *after = NULL;
    int rc;

    do {
        jobq__txn txn;

        jobq__txn_init(&txn, store, name);
        if (list->lists_pauses)
            add_pauses(list, &txn);
        else
            add_page(list, &txn, &after);
        rc = list->items.failed ? jobq__error_nomem() : txn.error;
        jobq__txn_free(&txn);
    } while (rc == 0 && after);
    return rc;
}

static int add_all_queues(jobq_limits *list, jobq__store *store)
{
    jobq_batch queues = {0};
    int rc = list->lists_pauses ? jobq__index_queues(store, JOBQ__KEY_SHARED_RULES, &queues)
                                : jobq__store_queues(store, &queues);

    for (const jobq_record *record = queues.first; rc == 0 && record; record = record->next)
        rc = add_queue(list, store, record->queue);
    jobq__batch_free(&queues);
    return rc;
}

static int list_rules(jobq_queue *queue, const char *name, size_t n, bool pauses,
                      jobq_limits **limits_out)
{
    jobq_limits *list;
    int rc;

    jobq__error_clear();
    if (name && jobq__check_queue(name, n) < 0)
        return JOBQ_EINVAL;
    list = jobq__zalloc(sizeof(*list));
    if (!list)
        return jobq__error_nomem();

    list->lists_pauses = pauses;
    rc = name ? add_queue(list, queue->store, jobq__slice(name, n))
              : add_all_queues(list, queue->store);
    if (jobq__count_if_failed(queue, rc) < 0) {
        jobq_limits_free(list);
        return rc;
    }
    *limits_out = list;
    return 0;
}

int jobq_queue_limits(jobq_queue *queue, const char *name, size_t n, jobq_limits **limits_out)
{
    return list_rules(queue, name, n, /* pauses */ false, limits_out);
}

int jobq_queue_pauses(jobq_queue *queue, const char *name, size_t n, jobq_limits **pauses_out)
{
    return list_rules(queue, name, n, /* pauses */ true, pauses_out);
}

static int list_queue_or_worker_pauses(jobq_queue *queue, bool of_workers, jobq_limits **pauses_out)
{
    jobq_limits *list = jobq__zalloc(sizeof(*list));
    jobq_control control = {.action = JOBQ_CONTROL_READ};
    int rc;

    jobq__error_clear();
    if (!list)
        return jobq__error_nomem();
    control.out = &list->strings;
    rc = jobq__count_if_failed(queue, jobq__store_control(queue->store, &control));
    for (const jobq_pause *pause = control.pauses; rc == 0 && pause; pause = pause->next) {
        const jobq_limit item = {.queue = of_workers ? NULL : pause->queue.p,
                                 .worker = jobq__pause_target(pause, JOBQ__PAUSE_WORKER),
                                 .until_ms = pause->until_ms,
                                 .attribution = jobq__attribution_decode(pause->attribution)};

        if (of_workers ? item.worker != NULL : !jobq__pause_is_for_workers(pause))
            jobq__buf_add(&list->items, &item, sizeof(item));
        rc = list->items.failed ? jobq__error_nomem() : 0;
    }
    if (rc < 0) {
        jobq_limits_free(list);
        return rc;
    }
    *pauses_out = list;
    return 0;
}

int jobq_queue_paused_queues(jobq_queue *queue, jobq_limits **pauses_out)
{
    return list_queue_or_worker_pauses(queue, /* of_workers */ false, pauses_out);
}

int jobq_queue_paused_workers(jobq_queue *queue, jobq_limits **pauses_out)
{
    return list_queue_or_worker_pauses(queue, /* of_workers */ true, pauses_out);
}

/* Returns the pause of the queue `name`, or else the pause of all queues, or else NULL. */
const jobq_limit *jobq_limits_find_pause(const jobq_limits *pauses, const char *name)
{
    const jobq_limit *pause, *global = NULL;

    for (size_t i = 0; (pause = jobq_limits_get(pauses, i)) != NULL; i++) {
        if (!pause->queue)
            global = pause;
        else if (strcmp(pause->queue, name) == 0)
            return pause;
    }
    return global;
}

size_t jobq_limits_count(const jobq_limits *limits)
{
    return limits ? limits->items.n / sizeof(jobq_limit) : 0;
}

const jobq_limit *jobq_limits_get(const jobq_limits *limits, size_t i)
{
    return i < jobq_limits_count(limits) ? (const jobq_limit *)(void *)limits->items.p + i : NULL;
}

void jobq_limits_free(jobq_limits *limits)
{
    if (!limits)
        return;
    jobq__buf_free(&limits->items);
    jobq__batch_free(&limits->strings);
    jobq__free(limits);
}
