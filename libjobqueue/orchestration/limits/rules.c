/* SPDX-License-Identifier: MIT
 *
 * Reads and writes rules (the limits as the user set them), and combines those that match a group.
 */
#include "orchestration/limits/rules.h"

#include <jobqueue/sys/array.h>

#include "config/settings.h"
#include "config/validate.h"
#include "util/hash.h"

enum { MAX_WEIGHT = 1000 }; /* as for the option */

bool jobq__rule_is_empty(const jobq__rule *rule)
{
    return !rule->concurrency && !rule->rate && !rule->weight && !rule->ordered &&
           !rule->paused_until_ms;
}

static void encode_rule(jobq__buf *out, const jobq__rule *rule)
{
    jobq__encode_int(out, rule->concurrency);
    jobq__encode_int(out, rule->rate);
    jobq__encode_int(out, rule->per_ms);
    jobq__encode_int(out, rule->weight);
    jobq__buf_addc(out, (char)rule->ordered);
}

static jobq__rule decode_rule(jobq__decoder *in)
{
    jobq__rule rule = {0};

    rule.concurrency = jobq__decode_int_in(in, 0, INT32_MAX);
    rule.rate = jobq__decode_int_in(in, 0, INT32_MAX);
    rule.per_ms = jobq__decode_int_in(in, rule.rate > 0, JOBQ__TEN_YEARS_MS);
    rule.weight = jobq__decode_int_in(in, 0, MAX_WEIGHT);
    rule.ordered = (jobq__ordered)jobq__decode_byte(in);
    in->failed |= rule.ordered > JOBQ__ORDERED_YES;
    return rule;
}

bool jobq__rule_decode(jobq_slice value, jobq__rule *out)
{
    jobq__decoder in = jobq__record_open(value);

    *out = decode_rule(&in);
    if (jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE)
        return true;
    *out = (jobq__rule){0};
    return false;
}

jobq_slice jobq__group_rule_key(jobq__txn *txn, jobq_slice group)
{
    return jobq__txn_key(txn, JOBQ__KEY_GROUP_RULE, group);
}

void jobq__group_rule_save(jobq__txn *txn, jobq_slice group, const jobq__rule *rule)
{
    const jobq_slice key = jobq__group_rule_key(txn, group);

    if (jobq__rule_is_empty(rule)) {
        jobq__txn_delete(txn, key);
        return;
    }
    encode_rule(jobq__txn_encoder(txn), rule);
    jobq__txn_update(txn, key, jobq__txn_sealed(txn));
}

jobq_slice jobq__shared_rules_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_SHARED_RULES, jobq__slice(NULL, 0));
}

bool jobq__shared_rules_load(jobq__txn *txn, jobq__shared_rules *out)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, jobq__shared_rules_key(txn)));

    out->queue = decode_rule(&in);
    out->count = 0;
    while (in.n > 0 && !in.failed && out->count < JOBQ_ARRAY_LENGTH(out->items)) {
        jobq__shared_rule *next = &out->items[out->count++];

        next->kind = (jobq__rule_kind)jobq__decode_int_in(&in, 0, JOBQ__BY_GROUP);
        next->subject = jobq__decode_bytes(&in);
        next->rule = decode_rule(&in);
        next->rule.paused_until_ms = jobq__decode_int_in(&in, 0, JOBQ__UNTIL_RESUMED);
        in.failed |= !next->subject.p;
    }
    if (jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE)
        return true;
    out->queue = (jobq__rule){0};
    out->count = 0;
    return false;
}

void jobq__shared_rules_save(jobq__txn *txn, const jobq__shared_rules *rules)
{
    const jobq_slice key = jobq__shared_rules_key(txn);
    jobq__buf *value = jobq__txn_encoder(txn);

    txn->flags &= (uint8_t) ~(JOBQ_QUEUE_LIMITED | JOBQ_QUEUE_SELECTIVE);
    if (!jobq__rule_is_empty(&rules->queue)) {
        txn->flags |= JOBQ_QUEUE_LIMITED;
    } else if (rules->count == 0) {
        jobq__txn_delete(txn, key);
        return;
    }
    encode_rule(value, &rules->queue);
    for (size_t i = 0; i < rules->count; i++) {
        const jobq__shared_rule *item = &rules->items[i];

        jobq__encode_int(value, item->kind);
        jobq__encode_bytes(value, item->subject);
        encode_rule(value, &item->rule);
        jobq__encode_int(value, item->rule.paused_until_ms);
        if (item->kind <= JOBQ__BY_TAG || item->rule.paused_until_ms)
            txn->flags |= JOBQ_QUEUE_SELECTIVE;
    }
    jobq__txn_update(txn, key, jobq__txn_sealed(txn));
}

jobq_slice jobq__rule_group(jobq__txn *txn, const jobq__shared_rule *item)
{
    const jobq_slice subject = item->subject;
    const unsigned long long hash = jobq__hash64(JOBQ__HASH64_START, subject.p, subject.n);

    if (item->kind == JOBQ__BY_GROUP)
        return subject;
    if (item->kind == JOBQ__BY_PREFIX)
        jobq__buf_addf(jobq__txn_encoder(txn), "%.*s*", (int)subject.n, (const char *)subject.p);
    else /* a name can be longer than a group */
        jobq__buf_addf(jobq__txn_encoder(txn), JOBQ__DEFAULT_GROUP "%llx", hash << 1 | item->kind);
    return jobq__txn_encoded(txn);
}

bool jobq__rule_covers_group(jobq__txn *txn, const jobq__shared_rule *item, jobq_slice group)
{
    if (!jobq__group_is_visible(group)) /* not even "*" matches it */
        return item->kind <= JOBQ__BY_TAG && jobq__slice_equal(group, jobq__rule_group(txn, item));
    if (item->kind == JOBQ__BY_PREFIX && group.n > item->subject.n)
        group.n = item->subject.n;
    return item->kind > JOBQ__BY_TAG && jobq__slice_compare(item->subject, group) == 0;
}

static void override_options(jobq__rule *rule, const jobq__rule *specific)
{
    if (specific->concurrency)
        rule->concurrency = specific->concurrency;
    if (specific->rate) {
        rule->rate = specific->rate;
        rule->per_ms = specific->per_ms;
    }
    if (specific->weight)
        rule->weight = specific->weight;
    if (specific->ordered)
        rule->ordered = specific->ordered;
    if (specific->paused_until_ms > rule->paused_until_ms)
        rule->paused_until_ms = specific->paused_until_ms;
}

bool jobq__rule_for_group(jobq__txn *txn, const jobq__shared_rules *shared, jobq_slice group,
                          jobq__rule *out)
{
    jobq__rule exact;

    *out = (jobq__rule){.weight = 1};
    /* Among the prefixes of one name, the sorted order is from the shortest to the longest. */
    for (size_t i = 0; i < shared->count; i++)
        if (jobq__rule_covers_group(txn, &shared->items[i], group))
            override_options(out, &shared->items[i].rule);
    if (!jobq__rule_decode(jobq__txn_get(txn, jobq__group_rule_key(txn, group)), &exact))
        return false;
    override_options(out, &exact);
    if (out->ordered == JOBQ__ORDERED_YES)
        out->concurrency = 1;
    return true;
}
