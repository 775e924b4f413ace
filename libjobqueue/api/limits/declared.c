/* SPDX-License-Identifier: MIT
 *
 * Keeps the declared limits in the store. The store remembers the last declaration of each limit,
 * and a process acts only if its own differs from that. This tells a lost limit, whose declaration
 * is gone too, from one that an operator has removed.
 *
 * A deleted declaration is remembered as an empty rule, so that a worker of the previous release
 * does not take it for a lost one.
 */
#include "api/limits/declared.h"

#include <string.h>

#include "util/clock.h"
#include "util/error.h"

typedef struct jobq__declared_limit {
    struct jobq__declared_limit *next;
    jobq__rule_change change;
    jobq_slice key; /* of the stored declaration: its key kind, the rule's kind and the subject */
    bool was_checked;
} declared_limit;

enum { KEY_PREFIX_SIZE = 2 };

typedef struct {
    jobq__rule rule;
    jobq_slice source, note;
    int64_t started_ms; /* of the process that stored it */
} stored_declaration;

/* ---- the declarations of this process -------------------------------------------------------- */

static const char *copy_text(jobq__declared_limits *all, const char *text)
{
    return jobq__arena_copy(&all->arena, text, strlen(text));
}

static jobq__declared_queue *find_queue(const jobq__declared_limits *all, jobq_slice name)
{
    for (jobq__declared_queue *queue = all->queues; queue; queue = queue->next)
        if (jobq__slice_equal(jobq__slice_text(queue->name), name))
            return queue;
    return NULL;
}

static jobq__declared_queue *find_or_add_queue(jobq__declared_limits *all, jobq_slice name)
{
    jobq__declared_queue *queue = find_queue(all, name);
    const char *copy;

    if (queue)
        return queue;
    queue = jobq__arena_alloc(&all->arena, sizeof(*queue));
    copy = jobq__arena_copy(&all->arena, name.p, name.n);
    if (!queue || !copy)
        return NULL;
    *queue = (jobq__declared_queue){.next = all->queues, .name = copy};
    all->queues = queue;
    all->check_at_mono_ms = 0;
    return queue;
}

/* A new limit has an empty rule. Returns NULL if out of memory. */
static declared_limit *find_or_add_limit(jobq__declared_limits *all, jobq__declared_queue *queue,
                                         jobq_slice key)
{
    declared_limit *limit;
    const uint8_t *copy;

    for (limit = queue->limits; limit; limit = limit->next)
        if (jobq__slice_equal(limit->key, key))
            return limit;
    limit = jobq__arena_alloc(&all->arena, sizeof(*limit));
    copy = jobq__arena_copy(&all->arena, key.p, key.n);
    if (!limit || !copy)
        return NULL;
    *limit = (declared_limit){.next = queue->limits, .key = jobq__slice(copy, key.n)};
    limit->change.item.kind = (jobq__rule_kind)copy[1];
    /* The queue's own limit has no subject, whereas the prefix "*" has an empty one. */
    if (key.n > KEY_PREFIX_SIZE || limit->change.item.kind != JOBQ__BY_GROUP)
        limit->change.item.subject = jobq__slice(copy + KEY_PREFIX_SIZE, key.n - KEY_PREFIX_SIZE);
    queue->limits = limit;
    return limit;
}

int jobq__declared_limits_begin(jobq__declared_limits *all, const char *source)
{
    /* The arena stays, because a worker may be in the middle of the previous list. */
    *all = (jobq__declared_limits){.arena = all->arena};
    all->source = copy_text(all, source);
    return all->source ? 0 : jobq__error_nomem();
}

int jobq__declared_limits_add(jobq__declared_limits *all, jobq_slice queue,
                              const jobq__rule_change *limit)
{
    jobq__declared_queue *owner;
    declared_limit *added = NULL;
    jobq__buf key = {0};
    const char *note;

    if (!all->source)
        return jobq__error_set(JOBQ_EINVAL, "cannot declare a limit: name its source first");
    note = limit->attribution.note ? copy_text(all, limit->attribution.note) : all->source;
    owner = find_or_add_queue(all, queue);
    jobq__buf_addc(&key, JOBQ__KEY_DECLARATION);
    jobq__buf_addc(&key, (char)limit->item.kind);
    if (limit->item.subject.n > 0)
        jobq__buf_add(&key, limit->item.subject.p, limit->item.subject.n);
    if (note && owner && !key.failed)
        added = find_or_add_limit(all, owner, jobq__slice(key.p, key.n));
    jobq__buf_free(&key);
    if (!added)
        return jobq__error_nomem();
    added->change.item.rule = limit->item.rule;
    added->change.attribution.note = note;
    added->was_checked = false;
    all->check_at_mono_ms = 0;
    return 0;
}

const jobq__rule *jobq__declared_limits_find(const jobq__declared_limits *all, jobq_slice queue,
                                             const jobq__shared_rule *limit)
{
    const jobq__declared_queue *owner = find_queue(all, queue);

    for (const declared_limit *other = owner ? owner->limits : NULL; other; other = other->next) {
        const jobq__shared_rule *item = &other->change.item;

        if (item->kind == limit->kind && jobq__slice_equal(item->subject, limit->subject))
            return &item->rule;
    }
    return NULL;
}

/* Adding an unchanged limit again would repeat its first check in every call of run_next. */
static int add_if_changed(jobq__declared_limits *all, jobq_slice queue,
                          const jobq__rule_change *limit)
{
    const jobq__rule *known = jobq__declared_limits_find(all, queue, &limit->item);

    if (known && jobq__limits_are_equal(known, &limit->item.rule))
        return 0;
    return jobq__declared_limits_add(all, queue, limit);
}

int jobq__declared_limits_merge(jobq__declared_limits *all, const jobq__declared_limits *other)
{
    int rc = other->source && !all->source ? jobq__declared_limits_begin(all, other->source) : 0;

    for (const jobq__declared_queue *queue = other->queues; queue; queue = queue->next)
        for (const declared_limit *limit = queue->limits; limit && rc == 0; limit = limit->next)
            rc = add_if_changed(all, jobq__slice_text(queue->name), &limit->change);
    return rc;
}

int jobq__declared_limits_serve(jobq_queue *handle, const jobq_slice *queues, size_t count)
{
    for (size_t i = 0; i < count && handle->declared_limits.source; i++)
        if (!find_or_add_queue(&handle->declared_limits, queues[i]))
            return jobq__error_nomem();
    return 0;
}

/* ---- the stored declarations ----------------------------------------------------------------- */

/* The result is empty if the value is absent or unreadable. */
static stored_declaration decode_declaration(jobq_slice value)
{
    jobq__decoder in = jobq__record_open(value);
    stored_declaration stored = {.rule = jobq__rule_read(&in)};

    stored.source = jobq__decode_bytes(&in);
    stored.note = jobq__decode_bytes(&in);
    stored.started_ms = jobq__decode_int(&in);
    return jobq__record_close(&in) == JOBQ__RECORD_READABLE ? stored : (stored_declaration){0};
}

static void save_declaration(jobq__txn *txn, const jobq__declared_limits *all,
                             const declared_limit *limit)
{
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__rule_write(out, &limit->change.item.rule);
    jobq__encode_bytes(out, jobq__slice_text(all->source));
    jobq__encode_bytes(out, jobq__slice_text(limit->change.attribution.note));
    jobq__encode_int(out, all->started_ms);
    jobq__txn_update(txn, limit->key, jobq__txn_sealed(txn));
}

/* Declares an empty rule for each limit that this source once declared, but no longer does. */
static void read_deletions(jobq__txn *txn, jobq__declared_limits *all, jobq__declared_queue *queue)
{
    jobq_kv_range page = jobq__txn_prefix_range(
        txn, jobq__txn_key(txn, JOBQ__KEY_DECLARATION, jobq__slice(NULL, 0)), JOBQ_KV_MAX_ITEMS);

    while (jobq__txn_next_page(txn, &page)) {
        for (const jobq_kv *item = page.items; item < page.items + page.count; item++) {
            const stored_declaration stored = decode_declaration(item->value);

            if (item->key.n < KEY_PREFIX_SIZE || jobq__rule_is_empty(&stored.rule) ||
                !jobq__slice_equal(stored.source, jobq__slice_text(all->source)))
                continue;
            if (!find_or_add_limit(all, queue, item->key))
                jobq__txn_fail(txn, jobq__error_nomem());
        }
    }
    queue->has_read_deletions = !txn->error;
}

/* ---- comparing the two ----------------------------------------------------------------------- */

typedef struct {
    const jobq__declared_limits *all;
    const declared_limit *limit;
    bool is_overridden;
} comparison;

/* If two releases run side by side, the process that started last wins. */
static bool is_outdated(const stored_declaration *stored, const comparison *own)
{
    const jobq__rule_change *change = &own->limit->change;

    if (jobq__limits_are_equal(&stored->rule, &change->item.rule) &&
        jobq__slice_equal(stored->note, jobq__slice_text(change->attribution.note)))
        return false;
    return !own->limit->was_checked || stored->started_ms < own->all->started_ms;
}

static bool has_stored_limit(jobq__txn *txn, const declared_limit *limit, const jobq__rule *rule)
{
    const jobq__rule stored = jobq__limit_load(txn, &limit->change);

    return jobq__limits_are_equal(&stored, rule);
}

/* Stores the declaration, and returns whether the limit must follow it. Only changed values replace
 * an operator's limit: a declaration that seems new may just have been lost. */
static bool update_declaration(jobq__txn *txn, void *user_data)
{
    comparison *own = user_data;
    const jobq__rule *rule = &own->limit->change.item.rule;
    const stored_declaration stored = decode_declaration(jobq__txn_get(txn, own->limit->key));
    const bool has_changed = !jobq__rule_is_empty(&stored.rule) && !jobq__rule_is_empty(rule) &&
                             !jobq__limits_are_equal(&stored.rule, rule);

    if (!is_outdated(&stored, own))
        return false;
    save_declaration(txn, own->all, own->limit);
    own->is_overridden = !has_changed && !has_stored_limit(txn, own->limit, &stored.rule) &&
                         !has_stored_limit(txn, own->limit, rule);
    return !own->is_overridden;
}

/* `reader` has no claim, so an unchanged declaration does not hold up the queue's workers. */
static void check_limit(jobq__txn *reader, const jobq__declared_limits *all, declared_limit *limit,
                        jobq__limit_check *check)
{
    const stored_declaration stored = decode_declaration(jobq__txn_get(reader, limit->key));
    comparison own = {.all = all, .limit = limit};
    jobq__rule_change change = limit->change;

    if (is_outdated(&stored, &own)) {
        change.condition = update_declaration;
        change.condition_data = &own;
        jobq__txn_fail(reader, jobq__rule_change_apply(reader->store, reader->queue, &change));
        if (jobq__rule_is_empty(&change.item.rule))
            check->outcome = JOBQ__LIMIT_REMOVED;
        else
            check->outcome = limit->was_checked ? JOBQ__LIMIT_RESTORED : JOBQ__LIMIT_STORED;
    } else if (!limit->was_checked) {
        own.is_overridden = !has_stored_limit(reader, limit, &change.item.rule);
    }
    if (own.is_overridden)
        check->outcome = JOBQ__LIMIT_OVERRIDDEN;
    check->limit = &limit->change.item;
    if (!reader->error)
        limit->was_checked = true;
}

int jobq__declared_limits_check(jobq_queue *handle, jobq__declared_queue *queue,
                                jobq__limit_check *out)
{
    jobq__declared_limits *all = &handle->declared_limits;
    jobq__limit_check check = {.outcome = JOBQ__LIMITS_CHECKED};
    jobq__txn reader;
    int rc;

    jobq__txn_init(&reader, handle->store, jobq__slice_text(queue->name));
    if (!queue->has_read_deletions)
        read_deletions(&reader, all, queue);
    if (!all->started_ms)
        all->started_ms = reader.now_ms;
    for (const declared_limit *limit = queue->limits; limit; limit = limit->next) {
        jobq__txn_prefetch(&reader, limit->key);
        if (!limit->was_checked)
            jobq__txn_prefetch(&reader, jobq__limit_key(&reader, &limit->change));
    }
    jobq__txn_fetch(&reader);
    for (declared_limit *limit = queue->limits;
         limit && !reader.error && check.outcome == JOBQ__LIMITS_CHECKED; limit = limit->next)
        check_limit(&reader, all, limit, &check);
    rc = reader.error;
    jobq__txn_free(&reader);
    if (rc == 0)
        *out = check;
    return rc;
}

int jobq__declared_limits_keep(jobq_queue *handle, const jobq_slice *queues, size_t count)
{
    jobq__declared_limits *all = &handle->declared_limits;
    int rc = jobq__declared_limits_serve(handle, queues, count);

    if (rc < 0 || !all->queues || jobq__clock_mono_ms() < all->check_at_mono_ms)
        return rc;
    for (jobq__declared_queue *queue = all->queues; queue;) {
        jobq__limit_check check;

        rc = jobq__declared_limits_check(handle, queue, &check);
        if (rc != 0)
            return jobq__count_if_failed(handle, rc);
        if (check.outcome == JOBQ__LIMITS_CHECKED)
            queue = queue->next;
    }
    all->check_at_mono_ms = jobq__clock_mono_ms() + JOBQ__DECLARATIONS_INTERVAL_MS;
    return 0;
}
