/* SPDX-License-Identifier: MIT
 *
 * A selector's id is a hash of its kind and subject:
 *
 *     kind            subject    rule            selector id (made up)
 *     JOBQ__BY_NAME   SendMail   10 per second   AAAAAAA
 *     JOBQ__BY_TAG    bulk       paused          BBBBBBB
 *
 * These rules give the group "tenant-7" the following lanes, with | for JOBQ_LANE_SEPARATOR:
 *
 *     job                     lane
 *     Resize                  tenant-7
 *     SendMail                tenant-7|AAAAAAA
 *     SendMail, tagged bulk   tenant-7|AAAAAAABBBBBBB
 */
#include "orchestration/limits/selectors.h"

#include <jobqueue/inspect.h>
#include <stdlib.h>

#include "config/settings.h"
#include "payload/arguments.h"
#include "util/error.h"
#include "util/hash.h"

enum { ID_SIZE = JOBQ__SELECTOR_ID_SIZE };

_Static_assert((1 + JOBQ__TAGS_MAX) * ID_SIZE <= JOBQ__SELECTOR_SET_SIZE,
               "a lane's name must have room for a job's name and all of its tags");

/* ---- selectors ------------------------------------------------------------------------------- */

/* Computes the id of a rule's selector: 42 bits of a hash, as 7 characters from '0' to 'o' with 6
 * bits each. With the most rules that a queue can have, the chance that two ids are equal is 1 in
 * 100 million. Each of the two rules would then also apply to the jobs of the other. */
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
    return JOBQ__BY_NAME; /* not reached: callers pass the id of an existing rule */
}

/* ---- sets of selectors ----------------------------------------------------------------------- */

bool jobq__selectors_next(jobq_slice *selectors, jobq_slice *id_out)
{
    if (selectors->n < ID_SIZE)
        return false;
    *id_out = jobq__slice(selectors->p, ID_SIZE);
    *selectors = jobq__slice((const char *)selectors->p + ID_SIZE, selectors->n - ID_SIZE);
    return true;
}

static bool has_id(jobq_slice selectors, jobq_slice wanted)
{
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);)
        if (jobq__slice_equal(id, wanted))
            return true;
    return false;
}

bool jobq__selectors_include(jobq_slice selectors, jobq_slice other)
{
    for (jobq_slice id; jobq__selectors_next(&other, &id);)
        if (!has_id(selectors, id))
            return false;
    return true;
}

/* ---- matching a job -------------------------------------------------------------------------- */

/* `tags` is NULL or a list that is separated by commas. */
static bool has_tag(const char *tags, jobq_slice tag)
{
    while (tags && *tags) {
        const size_t length = strcspn(tags, ",");

        if (jobq__slice_equal(tag, jobq__slice(tags, length)))
            return true;
        tags += length;
        if (*tags == ',')
            tags++;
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

/* Matches beyond the maximum size of a set are ignored. */
jobq_slice jobq__selectors_for_job(jobq__txn *txn, const jobq__shared_rules *rules, jobq_slice name,
                                   jobq_slice header, jobq_slice body)
{
    const jobq_slice display_name = jobq__slice_text(jobq_display_name(name.p));
    jobq__header fields = {0};
    char selectors[JOBQ__SELECTOR_SET_SIZE];
    size_t n = 0;

    /* A job with an unreadable header has no tags. The worker that fetches it reports it. */
    if (!txn->error && jobq__header_read(header, jobq__txn_arena(txn), &fields) == JOBQ_ENOMEM)
        jobq__txn_fail(txn, jobq__error_nomem());
    for (size_t i = 0; i < rules->count && !txn->error && n + ID_SIZE <= sizeof(selectors); i++) {
        const jobq__shared_rule *item = &rules->items[i];
        char id[ID_SIZE];

        if (jobq__rule_has_ended(txn, &item->rule) ||
            !selects_job(txn, item, display_name, &fields, body))
            continue;
        write_id(item, id);
        if (has_id(jobq__slice(selectors, n), jobq__slice(id, ID_SIZE)))
            continue; /* a selector with both a pause and a limit matches twice */
        memcpy(selectors + n, id, ID_SIZE);
        n += ID_SIZE;
    }

    if (n == 0)
        return jobq__slice_text("");
    qsort(selectors, n / ID_SIZE, ID_SIZE, compare_ids);
    return jobq__txn_copy(txn, jobq__slice(selectors, n));
}

jobq_slice jobq__lane_name(jobq__txn *txn, jobq_slice group, jobq_slice selectors)
{
    jobq__buf *name;

    if (selectors.n == 0)
        return group;
    name = jobq__txn_encoder(txn);
    jobq__buf_add(name, group.p, group.n);
    jobq__buf_addc(name, JOBQ_LANE_SEPARATOR);
    jobq__buf_add(name, selectors.p, selectors.n);
    return jobq__txn_encoded(txn);
}
