/* SPDX-License-Identifier: MIT
 *
 * Lists the schedules of one queue or of all queues. The list keeps only their descriptions, not
 * their payloads.
 */
#include <jobqueue/schedule.h>

#include "core/queue.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/schedules/schedule.h"
#include "util/alloc.h"
#include "util/error.h"

enum { KEYS_PER_PAGE = 200, OVERDUE_AFTER_MS = 60000 };

struct jobq_schedules {
    jobq__buf items; /* an array of jobq_schedule_info */
    jobq__arena strings;
};

static const char *copy_string(jobq_schedules *list, jobq_slice string)
{
    const char *copy = string.p ? jobq__arena_copy(&list->strings, string.p, string.n) : NULL;

    list->items.failed |= string.p && !copy;
    return copy;
}

static void add_schedule(jobq_schedules *list, const jobq__schedule *schedule, int64_t now_ms)
{
    static const char *const missed_names[] = {
        [JOBQ__MISSED_ONCE] = "once", [JOBQ__MISSED_SKIP] = "skip", [JOBQ__MISSED_ALL] = "all"};
    static const char *const held_names[JOBQ__HELD_REASONS] = {
        [JOBQ__HELD_QUEUE_PAUSED] = "queue_paused",
        [JOBQ__HELD_QUEUE_FULL] = "queue_full",
        [JOBQ__HELD_NOT_DECLARED] = "not_declared",
        [JOBQ__HELD_UNKNOWN_TIMEZONE] = "unknown_timezone",
        [JOBQ__HELD_MOVING] = "moving",
        [JOBQ__HELD_UNREADABLE] = "unreadable"};
    const jobq_schedule_info info = {
        .name = copy_string(list, schedule->name),
        .queue = copy_string(list, schedule->job.queue),
        .job = copy_string(list, schedule->job.name),
        .cron = copy_string(list, schedule->timing.cron),
        .timezone = copy_string(list, schedule->timing.timezone),
        .every_ms = schedule->timing.every_ms,
        .missed = missed_names[schedule->missed],
        .overlap = schedule->overlap == JOBQ__OVERLAP_SKIP ? "skip" : "allow",
        .declared = schedule->is_declared,
        .paused = schedule->is_paused,
        .held = held_names[schedule->held],
        .next_run_at_ms = schedule->is_paused ? 0 : schedule->next_ms,
        .last_run_at_ms = schedule->last_ms,
        .skipped_runs = schedule->skipped,
        .overdue = !schedule->is_paused && now_ms - schedule->next_ms > OVERDUE_AFTER_MS};

    jobq__buf_add(&list->items, &info, sizeof(info));
}

static void add_record(jobq_schedules *list, const jobq__txn *txn, const jobq_kv *record)
{
    /* These values remain if decoding fails, so that a damaged schedule is still listed. */
    jobq__schedule schedule = {.name =
                                   jobq__slice((const char *)record->key.p + 1, record->key.n - 1),
                               .job = {.queue = txn->queue, .name = jobq__slice_text("")},
                               .held = JOBQ__HELD_UNREADABLE};

    jobq__schedule_decode(record->value, &schedule);
    add_schedule(list, &schedule, txn->now_ms);
}

static int add_queue(jobq_schedules *list, jobq__store *store, jobq_slice queue)
{
    jobq__txn txn;
    jobq_kv_range page;
    int rc;

    jobq__txn_init(&txn, store, queue);
    page = jobq__schedule_range(&txn, KEYS_PER_PAGE);
    while (jobq__txn_next_page(&txn, &page))
        for (size_t i = 0; i < page.count; i++)
            add_record(list, &txn, &page.items[i]);
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

static int add_all_queues(jobq_schedules *list, jobq__store *store)
{
    jobq_batch queues = {0};
    int rc = jobq__index_queues(store, JOBQ__KEY_SCHEDULE, &queues);

    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        rc = add_queue(list, store, record->queue);
    jobq__batch_free(&queues);
    return rc;
}

int jobq_queue_schedules(jobq_queue *queue, const char *name, size_t n,
                         jobq_schedules **schedules_out)
{
    jobq_schedules *list;
    int rc;

    jobq__error_clear();
    if (!queue || !schedules_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and schedules_out must not be NULL");
    if (name) {
        rc = jobq__check_queue(name, n);
        if (rc < 0)
            return rc;
    }

    list = jobq__zalloc(sizeof(*list));
    if (!list)
        return jobq__error_nomem();
    rc = jobq__count_if_failed(queue, name ? add_queue(list, queue->store, jobq__slice(name, n))
                                           : add_all_queues(list, queue->store));
    if (rc == 0 && list->items.failed)
        rc = jobq__error_nomem();
    if (rc < 0)
        jobq_schedules_free(list);
    else
        *schedules_out = list;
    return rc;
}

const jobq_schedule_info *jobq_schedules_at(const jobq_schedules *schedules, size_t i)
{
    if (!schedules || i >= schedules->items.n / sizeof(jobq_schedule_info))
        return NULL;
    return (const jobq_schedule_info *)(const void *)schedules->items.p + i;
}

void jobq_schedules_free(jobq_schedules *schedules)
{
    if (!schedules)
        return;
    jobq__buf_free(&schedules->items);
    jobq__arena_free(&schedules->strings);
    jobq__free(schedules);
}
