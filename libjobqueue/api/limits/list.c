/* SPDX-License-Identifier: MIT
 *
 * Lists limits together with how much of them is in use.
 */
#include <jobqueue/limits.h>
#include <string.h>

#include "core/queue.h"
#include "orchestration/limits/state.h"
#include "util/alloc.h"
#include "util/error.h"

struct jobq_limits {
    jobq__buf items; /* an array of jobq_limit */
    jobq__arena strings;
};

/* Returns `name` followed by `suffix` as a string that the list owns. */
static const char *copy_name(jobq_limits *list, jobq__txn *txn, jobq_slice name, const char *suffix)
{
    jobq__buf *text = jobq__txn_encoder(txn);
    const char *copy;

    jobq__buf_addf(text, "%.*s%s", (int)name.n, (const char *)name.p, suffix);
    copy = text->failed ? NULL : jobq__arena_copy(&list->strings, text->p, text->n);
    if (!copy)
        jobq__txn_fail(txn, jobq__error_nomem());
    return copy;
}

static void append(jobq_limits *list, jobq__txn *txn, const jobq_limit *limit)
{
    jobq__buf_add(&list->items, limit, sizeof(*limit));
    if (list->items.failed)
        jobq__txn_fail(txn, jobq__error_nomem());
}

static void add_unreadable(jobq_limits *list, jobq__txn *txn, const char *group)
{
    const jobq_limit limit = {.queue = copy_name(list, txn, txn->queue, ""),
                              .group = group,
                              .ordered = -1,
                              .concurrency_used = -1,
                              .rate_used = -1,
                              .unreadable = 1};

    append(list, txn, &limit);
}

/* `usage` is NULL for a prefix. */
static void add_limit(jobq_limits *list, jobq__txn *txn, const char *group, const jobq__rule *rule,
                      const jobq__usage *usage)
{
    const jobq_limit limit = {
        .queue = copy_name(list, txn, txn->queue, ""),
        .group = group,
        .concurrency = rule->concurrency,
        .rate = rule->rate,
        .per_ms = rule->per_ms,
        .weight = rule->weight,
        .ordered = rule->ordered == JOBQ__ORDERED_UNSET ? -1 : rule->ordered == JOBQ__ORDERED_YES,
        .concurrency_used = usage ? usage->admitted + usage->retrying : -1,
        .rate_used = usage ? usage->unstarted + usage->started : -1};

    append(list, txn, &limit);
}

static void add_shared_rules(jobq_limits *list, jobq__txn *txn, const jobq__queue_state *state)
{
    jobq__shared_rules rules;

    if (!jobq__shared_rules_load(txn, &rules))
        add_unreadable(list, txn, NULL);
    if (!jobq__rule_is_empty(&rules.queue))
        add_limit(list, txn, NULL, &rules.queue, &state->usage);
    for (size_t i = 0; i < rules.prefix_count; i++)
        add_limit(list, txn, copy_name(list, txn, rules.prefixes[i].prefix, "*"),
                  &rules.prefixes[i].rule, NULL);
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
            add_limit(list, txn, *after, &rule, &group.usage);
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
        add_page(list, &txn, &after);
        rc = txn.error;
        jobq__txn_free(&txn);
    } while (rc == 0 && after);
    return rc;
}

static int add_all_queues(jobq_limits *list, jobq__store *store)
{
    jobq_batch queues = {0};
    int rc = jobq__store_queues(store, &queues);

    for (const jobq_record *record = queues.first; rc == 0 && record; record = record->next)
        rc = add_queue(list, store, record->queue);
    jobq__batch_free(&queues);
    return rc;
}

int jobq_queue_limits(jobq_queue *queue, const char *name, size_t n, jobq_limits **limits_out)
{
    jobq_limits *list;
    int rc;

    jobq__error_clear();
    if (name && jobq__check_queue(name, n) < 0)
        return JOBQ_EINVAL;
    list = jobq__zalloc(sizeof(*list));
    if (!list)
        return jobq__error_nomem();
    rc = name ? add_queue(list, queue->store, jobq__slice(name, n))
              : add_all_queues(list, queue->store);
    if (jobq__count_if_failed(queue, rc) < 0) {
        jobq_limits_free(list);
        return rc;
    }
    *limits_out = list;
    return 0;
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
    jobq__arena_free(&limits->strings);
    jobq__free(limits);
}
