/* SPDX-License-Identifier: MIT
 *
 * Tests that the records of limits are read in both layouts of schema version 1, and that neither
 * is taken for the other. The records are encoded here, so that the library cannot change them.
 */
#include <jobqueue/sys/array.h>

#include "api/limits/declared.h"
#include "core/control/attribution.h"
#include "orchestration/limits/state.h"
#include "unit/core/store.h"

#define PICK(values, index) ((values)[take_digit(index, JOBQ_ARRAY_LENGTH(values))])

typedef enum { WITHOUT_QUOTA, WITH_QUOTA } layout;

#define NOW_MS INT64_C(1750000000000)
#define TEN_YEARS_MS INT64_C(315360000000)
#define SOURCE "from the settings"

/* Treats `index` as a number with mixed bases, which enumerates all combinations of values. After
 * the last combination, taking all digits leaves it above 0. */
static size_t take_digit(size_t *index, size_t base)
{
    const size_t digit = *index % base;

    *index /= base;
    return digit;
}

static void begin(jobq__txn *txn, jobq_queue *queue)
{
    jobq__txn_init(txn, queue->store, jobq__slice_text("q"));
}

/* ---- rules ----------------------------------------------------------------------------------- */

static void encode_rule(jobq__buf *out, const jobq__rule *rule, layout form)
{
    jobq__encode_int(out, rule->concurrency);
    jobq__encode_int(out, rule->rate);
    if (form == WITH_QUOTA)
        jobq__encode_int(out, rule->quota);
    jobq__encode_int(out, rule->per_ms);
    jobq__encode_int(out, rule->weight);
    jobq__buf_addc(out, (char)rule->ordered);
    jobq__encode_bytes(out, rule->attribution);
}

static void assert_same_rule(const jobq__rule *read, const jobq__rule *written)
{
    assert_int_equal(read->concurrency, written->concurrency);
    assert_int_equal(read->rate, written->rate);
    assert_int_equal(read->quota, written->quota);
    assert_int_equal(read->per_ms, written->per_ms);
    assert_int_equal(read->weight, written->weight);
    assert_int_equal(read->ordered, written->ordered);
    assert_true(jobq__slice_equal(read->attribution, written->attribution));
}

/* A note of length 0 gives no attribution at all, as in a declaration. */
static jobq_slice make_attribution(jobq__txn *txn, size_t note_length)
{
    char note[256] = "";

    if (note_length == 0)
        return jobq__slice(NULL, 0);
    memset(note, 'n', note_length);
    jobq__attribution_encode(jobq__txn_encoder(txn),
                             (jobq_attribution){.set_by = "ada", .note = note}, NOW_MS);
    return jobq__txn_encoded(txn);
}

/* Returns false after the last combination. The attribution has every length modulo 256, because
 * the other layout would take the last byte of that length for `ordered`. */
static bool make_rule(jobq__txn *txn, size_t index, layout form, jobq__rule *out)
{
    static const int64_t counts[] = {0, 1, INT32_MAX}, weights[] = {0, 1, 1000};
    const int64_t periods[] = {1, 1000, TEN_YEARS_MS}, quotas[] = {0, 1, JOBQ__MAX_COST};

    *out = (jobq__rule){.attribution = make_attribution(txn, take_digit(&index, 256))};
    out->concurrency = (int64_t)take_digit(&index, 2);
    out->rate = PICK(counts, &index);
    out->quota = form == WITH_QUOTA ? PICK(quotas, &index) : 0;
    out->per_ms = PICK(periods, &index) * (out->rate || out->quota);
    out->weight = PICK(weights, &index);
    out->ordered = (jobq__ordered)take_digit(&index, JOBQ__ORDERED_YES + 1);
    return index == 0;
}

static void check_every_rule(jobq_queue *queue,
                             void (*check)(jobq__txn *, const jobq__rule *, layout))
{
    for (layout form = WITHOUT_QUOTA; form <= WITH_QUOTA; form++) {
        bool has_rule = true;

        for (size_t i = 0; has_rule; i++) {
            jobq__rule rule;
            jobq__txn txn;

            begin(&txn, queue);
            has_rule = make_rule(&txn, i, form, &rule);
            check(&txn, &rule, form);
            jobq__txn_free(&txn);
        }
    }
}

static void check_group_rule(jobq__txn *txn, const jobq__rule *rule, layout form)
{
    jobq__rule read;

    encode_rule(jobq__txn_encoder(txn), rule, form);
    assert_true(jobq__rule_decode(jobq__txn_sealed(txn), &read));
    assert_same_rule(&read, rule);
}

static void rule_of_a_group_is_read_in_both_layouts(void **state)
{
    check_every_rule(*state, check_group_rule);
}

/* The record has the rule three times: for the queue, a name and a prefix, which is paused. */
static void check_shared_rules(jobq__txn *txn, const jobq__rule *rule, layout form)
{
    static jobq__shared_rules read;
    const jobq_slice key = jobq__shared_rules_key(txn);
    jobq__buf *out = jobq__txn_encoder(txn);

    encode_rule(out, rule, form);
    for (int64_t is_pause = 0; is_pause <= 1; is_pause++) {
        jobq__encode_int(out, is_pause ? JOBQ__BY_PREFIX : JOBQ__BY_NAME);
        jobq__encode_bytes(out, jobq__slice_text(is_pause ? "" : "mail"));
        encode_rule(out, rule, form);
        jobq__encode_int(out, is_pause * NOW_MS);
        jobq__encode_int(out, is_pause);
    }
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));

    assert_true(jobq__shared_rules_load(txn, &read));
    assert_int_equal(read.count, 2);
    assert_same_rule(&read.queue, rule);
    assert_same_rule(&read.items[0].rule, rule);
    assert_same_rule(&read.items[1].rule, rule);
    assert_int_equal(read.items[1].rule.paused_until_ms, NOW_MS);
}

static void shared_rules_are_read_in_both_layouts(void **state)
{
    check_every_rule(*state, check_shared_rules);
}

/* ---- declarations ---------------------------------------------------------------------------- */

typedef struct {
    jobq__rule rule;
    layout form;
} declaration;

/* Stores the limit of the group "a", and its declaration. */
static void store_declaration(jobq__txn *txn, void *user_data)
{
    static const char key[] = {JOBQ__KEY_DECLARATION, JOBQ__BY_GROUP, 'a'};
    const declaration *stored = user_data;
    const jobq_slice rule_key = jobq__group_rule_key(txn, jobq__slice_text("a"));
    jobq__buf *out = jobq__txn_encoder(txn);

    encode_rule(out, &stored->rule, stored->form);
    jobq__encode_bytes(out, jobq__slice_text(SOURCE));
    jobq__encode_bytes(out, jobq__slice_text(SOURCE)); /* the note */
    jobq__encode_int(out, NOW_MS);
    jobq__txn_put(txn, jobq__slice(key, sizeof(key)), jobq__txn_sealed(txn));
    encode_rule(jobq__txn_encoder(txn), &stored->rule, stored->form);
    jobq__txn_put(txn, rule_key, jobq__txn_sealed(txn));
}

/* Returns what a new process does that declares `rule`, or nothing if that is NULL. */
static int check_declaration(jobq_queue *queue, declaration stored, const jobq__rule *rule)
{
    jobq__declared_limits *all = &queue->declared_limits;
    const jobq_slice name = jobq__slice_text("q");
    jobq__limit_check check;

    assert_ok(jobq__txn_run(queue->store, name, store_declaration, &stored));
    assert_ok(jobq__declared_limits_begin(all, SOURCE));
    assert_ok(jobq__declared_limits_serve(queue, &name, 1));
    if (rule) {
        const jobq__rule_change limit = {.item = {JOBQ__BY_GROUP, jobq__slice_text("a"), *rule}};

        assert_ok(jobq__declared_limits_add(all, name, &limit));
    }
    assert_ok(jobq__declared_limits_check(queue, all->queues, &check));
    return (int)check.outcome;
}

/* rule U11 */
static void declaration_is_read_in_both_layouts(void **state)
{
    const jobq__rule changed = {.concurrency = 9};
    const jobq__rule rules[] = {{.concurrency = 1},
                                {.rate = 1, .per_ms = 1},
                                {.rate = 5, .per_ms = TEN_YEARS_MS, .weight = 1000},
                                {.weight = 1},
                                {.ordered = JOBQ__ORDERED_NO},
                                {.ordered = JOBQ__ORDERED_YES}};

    for (layout form = WITHOUT_QUOTA; form <= WITH_QUOTA; form++) {
        for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(rules); i++) {
            const declaration stored = {rules[i], form};

            assert_int_equal(check_declaration(*state, stored, &rules[i]), JOBQ__LIMITS_CHECKED);
            assert_int_equal(check_declaration(*state, stored, &changed), JOBQ__LIMIT_STORED);
            assert_int_equal(check_declaration(*state, stored, NULL), JOBQ__LIMIT_REMOVED);
        }
    }
}

/* ---- the state of a queue -------------------------------------------------------------------- */

typedef struct {
    int64_t admitted, retrying, unstarted, timer_at_ms;
    size_t starts, charges;
    int64_t needed;
    bool may_undercount, has_selector, has_wait_list;
} queue_state;

static void encode_log(jobq__buf *out, size_t pairs)
{
    for (size_t i = 0; i < pairs; i++) {
        jobq__encode_int(out, NOW_MS + (int64_t)i * 256);
        jobq__encode_int(out, 1);
    }
}

static void encode_usage(jobq__buf *out, const queue_state *state)
{
    jobq__encode_int(out, state->admitted);
    jobq__encode_int(out, state->retrying);
    jobq__encode_int(out, state->unstarted);
    jobq__encode_int(out, state->timer_at_ms);
    jobq__buf_addc(out, (char)state->may_undercount);
    encode_log(out, state->starts);
}

static jobq_slice encode_state(jobq__txn *txn, const queue_state *state, layout form)
{
    enum { END, MORE, PAIR_SIZE = 16, USAGE_SIZE = 33 };
    const jobq_slice selector = jobq__slice_text("selector");
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__encode_int(out, 720720);                 /* last_served_turn */
    jobq__encode_int(out, 3);                      /* active_groups */
    jobq__encode_int(out, 2);                      /* runnable_groups */
    jobq__encode_bytes(out, jobq__slice(NULL, 0)); /* scan_from */
    jobq__buf_add(out, "\0\1", 2);                 /* has_damaged_index, has_default_group */
    jobq__encode_int(out, 0);                      /* lookahead */
    if (form == WITH_QUOTA) {
        jobq__encode_int(out, state->needed);
        jobq__encode_int(out, state->charges ? (int64_t)state->charges * PAIR_SIZE : -1);
        encode_log(out, state->charges);
    }
    if (state->has_selector) {
        jobq__buf_addc(out, MORE);
        jobq__encode_bytes(out, selector);
        jobq__encode_int(out, USAGE_SIZE);
        encode_usage(out, &(queue_state){.admitted = 1});
    }
    jobq__buf_addc(out, END);
    if (state->has_wait_list) {
        jobq__buf_addc(out, MORE);
        jobq__encode_bytes(out, selector);
        jobq__buf_addc(out, 0); /* the priority */
    }
    jobq__buf_addc(out, END);
    encode_usage(out, state);
    return jobq__txn_sealed(txn);
}

/* Returns false after the last combination. The counts include those whose bytes the other layout
 * would take for a valid length or for the start of a list. */
static bool make_state(size_t index, layout form, queue_state *out)
{
    static const int64_t counts[] = {0, 1, -1, 256, 257, 65535, 65536, INT32_MAX};
    static const size_t lengths[] = {0, 1, 2, 20};

    *out = (queue_state){.admitted = PICK(counts, &index)};
    out->retrying = PICK(counts, &index);
    out->unstarted = PICK(counts, &index);
    out->timer_at_ms = (int64_t)take_digit(&index, 2) * NOW_MS;
    out->starts = PICK(lengths, &index);
    out->may_undercount = take_digit(&index, 2);
    out->has_selector = take_digit(&index, 2);
    out->has_wait_list = take_digit(&index, 2);
    if (form == WITH_QUOTA) {
        out->needed = (int64_t)take_digit(&index, 2) * JOBQ__MAX_COST;
        out->charges = take_digit(&index, 2);
    }
    return index == 0;
}

/* Writing the decoded state must give the same values in the layout with a quota. */
static void check_state(jobq__txn *txn, const queue_state *state, layout form)
{
    static jobq__queue_state read = {.rules.queue = {.rate = 1, .quota = 1, .per_ms = 1000}};
    const jobq_slice expected = encode_state(txn, state, WITH_QUOTA);

    txn->now_ms = NOW_MS;
    assert_true(jobq__queue_state_decode(txn, encode_state(txn, state, form), &read));
    jobq__queue_state_put(txn, &read);
    assert_true(jobq__slice_equal(jobq__txn_get(txn, jobq__queue_state_key(txn)), expected));
}

static void state_of_a_queue_is_read_in_both_layouts(void **state)
{
    for (layout form = WITHOUT_QUOTA; form <= WITH_QUOTA; form++) {
        queue_state values;

        for (size_t i = 0; make_state(i, form, &values); i++) {
            jobq__txn txn;

            begin(&txn, *state);
            check_state(&txn, &values, form);
            jobq__txn_free(&txn);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {on_memory(rule_of_a_group_is_read_in_both_layouts),
                                       on_memory(shared_rules_are_read_in_both_layouts),
                                       on_memory(declaration_is_read_in_both_layouts),
                                       on_memory(state_of_a_queue_is_read_in_both_layouts)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
