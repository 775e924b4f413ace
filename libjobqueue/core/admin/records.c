/* SPDX-License-Identifier: MIT
 *
 * Reports the coordinator's unreadable records, and implements jobq_queue_repair, which is the only
 * operation that deletes or rebuilds them without being told their names.
 */
#include "core/admin/records.h"

#include <jobqueue/sys/array.h>

#include "core/limits/admission.h"
#include "core/limits/state.h"
#include "core/queue.h"
#include "core/schedules/change.h"
#include "core/txn/aside.h"
#include "core/txn/index.h"
#include "core/txn/outbox.h"
#include "util/error.h"
#include "util/str.h"

enum { MAX_FINDINGS_PER_KIND = 20 };

#define REPAIR_ADVICE "upgrade this process; if the record is damaged, run \"jobqueue repair\""

/* ---- the kinds of records -------------------------------------------------------------------- */

static bool is_rule_readable(jobq_kv stored)
{
    jobq__rule rule;

    return jobq__rule_decode(stored.value, &rule);
}

static bool are_shared_rules_readable(jobq_kv stored)
{
    jobq__shared_rules rules;

    return stored.key.n > 1 /* nothing uses such a key */ ||
           jobq__shared_rules_decode(stored.value, &rules);
}

static bool is_timer_readable(jobq_kv stored)
{
    jobq__timer timer;

    return jobq__timer_decode(stored, &timer);
}

static bool is_aside_readable(jobq_kv stored)
{
    jobq__input input;

    return jobq__aside_decode(stored, &input) && !input.is_unreadable;
}

/* The destination examines the message itself. */
static bool is_deliverable(jobq_kv stored)
{
    return jobq__is_queue_name(jobq__outbox_destination_of(stored.key));
}

typedef struct {
    jobq__key_kind kind;
    bool is_in_index, has_name; /* has_name: the rest of the key is a name, which follows `what` */
    const char *what;
    bool (*is_readable)(jobq_kv stored);
    void (*repair)(jobq__txn *txn, jobq_slice key); /* NULL if only the user knows the value */
    const char *advice;                             /* for that case */
} record_kind;

/* In the order of repair: the index is needed for locations, and the groups for the queue. */
static const record_kind kinds[] = {
    {JOBQ__KEY_SCHEDULE, true, true, "the entry for the schedules of queue",
     jobq__index_entry_is_readable, jobq__txn_delete, NULL},
    {JOBQ__KEY_FLOW, true, true, "the entry for the flows of queue", jobq__index_entry_is_readable,
     jobq__txn_delete, NULL},
    {JOBQ__KEY_SCHEDULE_LOCATION, true, true, "the location of schedule",
     jobq__schedule_location_is_readable, jobq__schedule_location_rebuild, NULL},
    {JOBQ__KEY_SHARED_RULES, false, false, "the record of its own limit and its prefix limits",
     are_shared_rules_readable, NULL,
     "upgrade; or pause the queue, remove its limit, set these limits again and resume it"},
    {JOBQ__KEY_GROUP_RULE, false, true, "the limit of group", is_rule_readable, NULL,
     "upgrade, or set or remove the group's limit; until then its jobs do not start"},
    {JOBQ__KEY_GROUP, false, true, "the state of group", jobq__group_state_is_readable,
     jobq__group_state_rebuild, NULL},
    {JOBQ__KEY_QUEUE_STATE, false, false, "the state of its groups", jobq__queue_state_is_readable,
     jobq__queue_state_rebuild, NULL},
    {JOBQ__KEY_LAST_SENT, false, true, "the counter of messages to queue",
     jobq__outbox_counter_is_readable, jobq__outbox_counter_reset, NULL},
    {JOBQ__KEY_LAST_RECEIVED, false, true, "the counter of messages from queue",
     jobq__outbox_counter_is_readable, jobq__outbox_counter_reset, NULL},
    {JOBQ__KEY_OUTBOX, false, false, "a message for another queue", is_deliverable,
     jobq__txn_delete, NULL},
    {JOBQ__KEY_TIMER, false, false, "a timer", is_timer_readable, jobq__txn_delete, NULL},
    {JOBQ__KEY_ASIDE, false, false, "an item that was set aside", is_aside_readable,
     jobq__txn_delete, NULL}};

/* ---- scanning -------------------------------------------------------------------------------- */

typedef struct scan {
    jobq__store *store;
    jobq_slice queue;
    int (*visit)(struct scan *s); /* returns 0 or an error code */
    bool is_dry_run;              /* a repair only reports its records */
    const record_kind *kind;
    jobq_kv record;
    int64_t count, count_of_kind; /* findings or repairs */
    void (*found)(void *user_data, const jobq_finding *finding);
    void *user_data;
} scan;

/* Each page has its own transaction, so that the memory stays bounded. */
static int scan_kind(scan *s)
{
    jobq__buf from = {0};
    int rc;

    s->count_of_kind = 0;
    do {
        jobq__txn txn;
        jobq_kv_range page;

        jobq__txn_init(&txn, s->store, s->queue);
        page = jobq__txn_prefix_range(
            &txn, jobq__txn_key(&txn, s->kind->kind, jobq__slice(NULL, 0)), JOBQ_KV_MAX_ITEMS);
        if (from.n > 0)
            page.from = jobq__txn_key_after(&txn, jobq__slice(from.p, from.n));
        jobq__txn_next_page(&txn, &page);
        for (size_t i = 0; i < page.count && !txn.error; i++) {
            s->record = page.items[i];
            jobq__txn_fail(&txn, s->visit(s));
        }
        jobq__buf_reset(&from);
        if (page.more && page.count > 0)
            jobq__buf_add(&from, s->record.key.p, s->record.key.n);
        rc = from.failed ? jobq__error_nomem() : txn.error;
        jobq__txn_free(&txn);
    } while (rc == 0 && from.n > 0);
    jobq__buf_free(&from);
    return rc;
}

static int scan_queue(scan *s)
{
    const bool is_index = jobq__slice_equal(s->queue, JOBQ__INDEX_QUEUE);
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(kinds) && rc == 0; i++) {
        s->kind = &kinds[i];
        rc = s->kind->is_in_index == is_index ? scan_kind(s) : 0;
    }
    return rc;
}

/* ---- reporting ------------------------------------------------------------------------------- */

static void report(scan *s, const char *what, jobq_slice problem, const char *advice)
{
    char queue[300] = "the index", text[1400];
    const jobq_finding finding = {JOBQ_FINDING_PROBLEM, "records", text, advice};

    if (!jobq__queue_is_internal(s->queue))
        jobq__format(queue, sizeof(queue), "queue \"%.*s\"", (int)s->queue.n,
                     (const char *)s->queue.p);
    jobq__format(text, sizeof(text), "%s: %s %.*s", queue, what, (int)problem.n,
                 (const char *)problem.p);
    s->count++;
    s->count_of_kind++;
    s->found(s->user_data, &finding);
}

static void report_record(scan *s)
{
    const record_kind *kind = s->kind;
    char name[JOBQ__INPUT_TEXT_SIZE], what[2 * JOBQ__INPUT_TEXT_SIZE];
    jobq__input input;

    if (kind->kind == JOBQ__KEY_ASIDE && jobq__aside_decode(s->record, &input)) {
        jobq__input_describe(&input, name);
        jobq__format(what, sizeof(what), "%s is set aside:", name);
        report(s, what, input.problem,
               input.is_unreadable ? REPAIR_ADVICE
                                   : "remove the cause; workers try again at least once a minute");
    } else if (!kind->is_readable(s->record)) {
        jobq__str_one_line(name, sizeof(name), (const char *)s->record.key.p + 1,
                           s->record.key.n - 1);
        jobq__format(what, sizeof(what), "%s \"%s\"", kind->what, name);
        report(s, kind->has_name ? what : kind->what, jobq__slice_text(JOBQ__IS_UNREADABLE),
               kind->repair ? REPAIR_ADVICE : kind->advice);
    }
}

static int check_record(scan *s)
{
    if (s->count_of_kind < MAX_FINDINGS_PER_KIND)
        report_record(s);
    return 0;
}

static void check_last_round(scan *s)
{
    jobq__decoder in;
    jobq__txn txn;

    jobq__txn_init(&txn, s->store, s->queue);
    in = jobq__record_open(
        jobq__txn_get(&txn, jobq__txn_key(&txn, JOBQ__KEY_FAILURE, jobq__slice(NULL, 0))));
    if (!in.failed)
        report(s, "its limits, schedules and flows cannot advance:", jobq__decode_rest(&in),
               "remove the cause; workers keep trying");
    jobq__txn_free(&txn);
}

int jobq__records_check(jobq__store *store, jobq_slice queue,
                        void (*found)(void *user_data, const jobq_finding *finding),
                        void *user_data)
{
    scan s = {.store = store,
              .queue = queue,
              .visit = check_record,
              .found = found,
              .user_data = user_data};

    check_last_round(&s);
    if (scan_queue(&s) < 0)
        report(&s,
               "cannot read its records:", jobq__slice_text(jobq_error_message(jobq_error_last())),
               "see the store's log");
    jobq__error_clear();
    return (int)s.count;
}

/* ---- repairing ------------------------------------------------------------------------------- */

/* A deleted timer or message may have belonged to any group or schedule, so all are examined. */
static void examine_everything(jobq__txn *txn)
{
    jobq__schedule_clock clock = jobq__schedule_clock_get(txn);

    jobq__limits_announce_change(txn, jobq__slice_text("*"));
    clock.cursor = jobq__schedule_range(txn, /* limit */ 1).from;
    if (clock.latest_ms > 0)
        jobq__schedule_clock_put(txn, clock);
    jobq__aside_retry_now(txn);
}

static void repair_with_claim(jobq__txn *txn, void *user_data)
{
    const scan *s = user_data;
    const jobq_kv record = {s->record.key, jobq__txn_get(txn, s->record.key)};

    if (!record.value.p || s->kind->is_readable(record))
        return;
    s->kind->repair(txn, record.key);
    if (!s->kind->is_in_index)
        examine_everything(txn);
}

static int repair_record(scan *s)
{
    if (!s->kind->repair || s->kind->is_readable(s->record))
        return 0;
    if (s->is_dry_run) {
        report_record(s);
        return 0;
    }
    s->count++;
    return jobq__txn_run(s->store, s->queue, repair_with_claim, s);
}

/* A damaged entry of the index no longer names its queue. */
static int restore_index_entry(const scan *s, jobq__key_kind kind)
{
    jobq_kv_range first;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, s->store, s->queue);
    first = jobq__txn_prefix_range(&txn, jobq__txn_key(&txn, kind, jobq__slice(NULL, 0)), 1);
    rc = jobq__txn_next_page(&txn, &first) ? jobq__index_add_queue(s->store, kind, s->queue)
                                           : txn.error;
    jobq__txn_free(&txn);
    return rc;
}

static int64_t repair_all(jobq_queue *queue, scan s)
{
    char **names;
    size_t count;
    int rc = jobq_queue_names(queue, &names, &count);

    if (rc < 0)
        return rc;
    s.store = queue->store;
    for (size_t i = 0; i < count && rc == 0; i++) {
        s.queue = jobq__slice_text(names[i]);
        rc = scan_queue(&s);
        if (s.is_dry_run)
            continue;
        rc = rc ? rc : restore_index_entry(&s, JOBQ__KEY_SCHEDULE);
        rc = rc ? rc : restore_index_entry(&s, JOBQ__KEY_FLOW);
    }
    jobq_names_free(names, count);
    s.queue = JOBQ__INDEX_QUEUE;
    rc = rc ? rc : scan_queue(&s);
    return jobq__count_if_failed(queue, rc) < 0 ? rc : s.count;
}

int64_t jobq_queue_repair(jobq_queue *queue)
{
    return repair_all(queue, (scan){.visit = repair_record});
}

int64_t jobq__records_preview_repair(jobq_queue *queue,
                                     void (*found)(void *user_data, const jobq_finding *finding),
                                     void *user_data)
{
    return repair_all(
        queue,
        (scan){.visit = repair_record, .is_dry_run = true, .found = found, .user_data = user_data});
}
