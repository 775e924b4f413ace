/* SPDX-License-Identifier: MIT
 *
 * Matches jobs with the pauses and limits of job names, tags and arguments (see selectors.h).
 */
#include "orchestration/limits/selectors.h"

#include <jobqueue/inspect.h>
#include <stdlib.h>

#include "config/settings.h"
#include "payload/arguments.h"
#include "util/error.h"
#include "util/hash.h"

enum { ID_SIZE = JOBQ__SELECTOR_ID_SIZE };

_Static_assert((1 + JOBQ__TAGS_MAX) * ID_SIZE <= JOBQ__SUFFIX_MAX,
               "a suffix must have room for a job's name and all of its tags");

/* ---- selectors ------------------------------------------------------------------------------- */

/* An id has 42 bits, as digits from '0' to 'o'. With the most rules that a queue can have, the
 * chance that two ids are equal is 1 in 100 million. Their rules would then apply to both. */
static void write_id(const jobq__shared_rule *item, char id[ID_SIZE])
{
    const char kind = (char)item->kind;
    uint64_t hash = jobq__hash64(JOBQ__HASH64_START, &kind, 1);

    hash = jobq__hash64(hash, item->subject.p, item->subject.n);
    hash ^= hash >> 32; /* the low bits of FNV are its weakest */
    for (size_t i = 0; i < ID_SIZE; i++, hash >>= 6)
        id[i] = (char)('0' + (hash & 63));
}

jobq_slice jobq__selector_id(jobq__txn *txn, const jobq__shared_rule *item)
{
    char id[ID_SIZE];

    write_id(item, id);
    return jobq__txn_copy(txn, jobq__slice(id, ID_SIZE));
}

jobq__rule jobq__rule_for_selector(const jobq__txn *txn, const jobq__shared_rules *rules,
                                   jobq_slice id)
{
    jobq__rule rule = {0};
    char item_id[ID_SIZE];

    for (const jobq__shared_rule *item = rules->items; item < rules->items + rules->count; item++) {
        if (!jobq__rule_has_selector(item) || jobq__rule_has_ended(txn, &item->rule))
            continue;
        write_id(item, item_id);
        if (jobq__slice_equal(id, jobq__slice(item_id, ID_SIZE)))
            jobq__rule_override(&rule, &item->rule);
    }
    return rule;
}

bool jobq__rules_have_selectors(const jobq__shared_rules *rules)
{
    for (size_t i = 0; i < rules->count; i++)
        if (jobq__rule_has_selector(&rules->items[i]))
            return true;
    return false;
}

bool jobq__rules_need_bodies(const jobq__shared_rules *rules)
{
    for (size_t i = 0; i < rules->count; i++)
        if (rules->items[i].kind == JOBQ__BY_ARGUMENT)
            return true;
    return false;
}

jobq__rule_kind jobq__selector_kind(const jobq__shared_rules *rules, jobq_slice id)
{
    char item_id[ID_SIZE];

    for (size_t i = 0; i < rules->count; i++) {
        write_id(&rules->items[i], item_id);
        if (jobq__slice_equal(id, jobq__slice(item_id, ID_SIZE)))
            return rules->items[i].kind;
    }
    return JOBQ__BY_NAME;
}

/* ---- suffixes -------------------------------------------------------------------------------- */

bool jobq__suffix_next(jobq_slice *suffix, jobq_slice *id_out)
{
    if (suffix->n < ID_SIZE)
        return false;
    *id_out = jobq__slice(suffix->p, ID_SIZE);
    *suffix = jobq__slice((const char *)suffix->p + ID_SIZE, suffix->n - ID_SIZE);
    return true;
}

static bool has_id(jobq_slice suffix, jobq_slice wanted)
{
    for (jobq_slice id; jobq__suffix_next(&suffix, &id);)
        if (jobq__slice_equal(id, wanted))
            return true;
    return false;
}

bool jobq__suffix_includes(jobq_slice suffix, jobq_slice other)
{
    for (jobq_slice id; jobq__suffix_next(&other, &id);)
        if (!has_id(suffix, id))
            return false;
    return true;
}

/* `tags` is NULL or a list that is separated by commas. */
static bool has_tag(const char *tags, jobq_slice tag)
{
    for (size_t n; tags && *tags; tags += n + (tags[n] == ',')) {
        n = strcspn(tags, ",");
        if (jobq__slice_equal(tag, jobq__slice(tags, n)))
            return true;
    }
    return false;
}

static bool selects_job(jobq__txn *txn, const jobq__shared_rule *item, jobq_slice display_name,
                        const jobq__header *header, jobq_slice body)
{
    bool matches;

    switch (item->kind) {
    case JOBQ__BY_NAME:
        return jobq__slice_equal(item->subject, display_name);
    case JOBQ__BY_TAG:
        return has_tag(header->tags.p, item->subject);
    case JOBQ__BY_ARGUMENT:
        jobq__txn_fail(txn, jobq__arguments_match(header, body, item->subject, &matches));
        return matches;
    default:
        return false;
    }
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, ID_SIZE);
}

jobq_slice jobq__suffix_for_job(jobq__txn *txn, const jobq__shared_rules *rules, jobq_slice name,
                                jobq_slice header, jobq_slice body)
{
    const jobq_slice display_name = jobq__slice_text(jobq_display_name(name.p));
    jobq__header fields = {0};
    char suffix[JOBQ__SUFFIX_MAX];
    size_t n = 0;

    /* A job with an unreadable header has no tags. The worker that fetches it reports it. */
    if (!txn->error && jobq__header_read(header, jobq__txn_arena(txn), &fields) == JOBQ_ENOMEM)
        jobq__txn_fail(txn, jobq__error_nomem());
    for (size_t i = 0; i < rules->count && !txn->error && n + ID_SIZE <= sizeof(suffix); i++) {
        const jobq__shared_rule *item = &rules->items[i];

        if (jobq__rule_has_ended(txn, &item->rule) ||
            !selects_job(txn, item, display_name, &fields, body))
            continue;
        write_id(item, suffix + n);
        /* A selector can have both a pause and a limit. */
        if (!has_id(jobq__slice(suffix, n), jobq__slice(suffix + n, ID_SIZE)))
            n += ID_SIZE;
    }
    if (n == 0)
        return jobq__slice_text("");
    qsort(suffix, n / ID_SIZE, ID_SIZE, compare_ids);
    return jobq__txn_copy(txn, jobq__slice(suffix, n));
}

jobq_slice jobq__lane_name(jobq__txn *txn, jobq_slice group, jobq_slice suffix)
{
    jobq__buf *name;

    if (suffix.n == 0)
        return group;
    name = jobq__txn_encoder(txn);
    jobq__buf_add(name, group.p, group.n);
    jobq__buf_addc(name, JOBQ_LANE_SEPARATOR);
    jobq__buf_add(name, suffix.p, suffix.n);
    return jobq__txn_encoded(txn);
}
