/* SPDX-License-Identifier: MIT
 *
 * A transaction collects its journal entries in store->journal and inserts them just before it
 * commits. That takes one statement for any number of jobs. The entries get their primary key while
 * the jobs are still locked, so the entries of one job are always in order.
 *
 * The arrivals of a group are merged first.
 */
#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/journal.sql.inc"

typedef struct {
    jobq_slice queue;
    jobq_journal_entry entry;
    size_t number;         /* the order in which the entries were added */
    jobq_slice blocked_id; /* the job, if the entry reports one that has just become blocked */
} pending_entry;

static size_t count_pending(const mysql_store *store)
{
    return store->journal.n / sizeof(pending_entry);
}

static void add_pending(mysql_store *store, pending_entry pending)
{
    pending.number = count_pending(store);
    jobq__buf_add(&store->journal, &pending, sizeof(pending));
    /* The coordinator now has work, so forget that the last fetch found the queues empty. */
    store->found_empty.at_us = 0;
}

void jobq__mysql_journal_add(mysql_store *store, jobq_slice queue, jobq_journal_entry entry)
{
    add_pending(store, (pending_entry){.queue = queue, .entry = entry});
}

void jobq__mysql_journal_arrival(mysql_store *store, jobq_slice queue, jobq_slice group,
                                 jobq_slice id)
{
    const pending_entry pending = {
        .queue = queue,
        .entry = {.kind = JOBQ_JOURNAL_ARRIVAL, .group = group, .count = 1},
        .blocked_id = id};

    add_pending(store, pending);
}

bool jobq__mysql_journal_is_pending(const mysql_store *store, jobq_slice queue)
{
    const pending_entry *pending = (const void *)store->journal.p;

    for (size_t i = 0; i < count_pending(store); i++)
        if (jobq__slice_equal(pending[i].queue, queue))
            return true;
    return false;
}

static int keep_group_order(mysql_store *store, const pending_entry *pending, size_t total)
{
    jobq_slice ids[MYSQL_MAX_BATCH];
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; i < total && rc == 0; i++) {
        if (pending[i].blocked_id.p)
            ids[count++] = pending[i].blocked_id;
        if (count == MYSQL_MAX_BATCH || (count > 0 && i + 1 == total)) {
            rc = jobq__mysql_move_behind_groups(store, ids, count);
            count = 0;
        }
    }
    return rc;
}

enum { ENTRY_ARG_COUNT = 13 };

static bool is_arrival(const jobq_journal_entry *entry)
{
    return entry->kind == JOBQ_JOURNAL_ARRIVAL;
}

/* Sorts arrivals last, by queue and group. Only arrivals of the same group compare as equal. Other
 * entries keep their order. */
static int compare_pending(const void *a, const void *b)
{
    const pending_entry *left = a, *right = b;
    int order = is_arrival(&left->entry) - is_arrival(&right->entry);

    if (order != 0)
        return order;
    if (!is_arrival(&left->entry))
        return (left->number > right->number) - (left->number < right->number);
    order = jobq__slice_compare(left->queue, right->queue);
    return order ? order : jobq__slice_compare(left->entry.group, right->entry.group);
}

/* Combines the arrivals of each group into one entry. Returns the new number of entries. */
static size_t merge_arrivals(pending_entry *pending, size_t count)
{
    size_t last = 0;

    qsort(pending, count, sizeof(*pending), compare_pending);
    for (size_t i = 1; i < count; i++) {
        if (compare_pending(&pending[last], &pending[i]) == 0)
            pending[last].entry.count += pending[i].entry.count;
        else
            pending[++last] = pending[i];
    }
    return last + 1;
}

/* Fills in one row of SQL_JOURNAL_ADD. An arrival stores its group in a separate, indexed column,
 * which is empty for all other entries. */
static void set_entry_args(const pending_entry *pending, mysql_arg *args)
{
    const jobq_journal_entry *entry = &pending->entry;
    const jobq_slice arrival_group = is_arrival(entry) ? entry->group : jobq__slice("", 0);
    const jobq_slice other_group = is_arrival(entry) ? jobq__slice(NULL, 0) : entry->group;

    memcpy(args,
           ARGS(bytes_arg(pending->queue), int_arg(entry->kind), bytes_arg(arrival_group),
                bytes_arg(other_group), int_arg(entry->old_admission),
                int_arg(entry->new_admission), int_arg(entry->event), int_arg(entry->reason),
                int_arg(entry->count), int_arg(entry->mark), bytes_arg(entry->id),
                bytes_arg(entry->header), bytes_arg(entry->data)),
           ENTRY_ARG_COUNT * sizeof(*args));
}

int jobq__mysql_flush_journal(mysql_store *store)
{
    pending_entry *pending = (void *)store->journal.p;
    size_t count = count_pending(store);
    mysql_arg *args;
    int rc;

    if (store->journal.failed)
        return jobq__error_nomem();
    if (count == 0)
        return 0;
    rc = keep_group_order(store, pending, count);
    if (rc < 0)
        return rc;
    count = merge_arrivals(pending, count);
    args = jobq_batch_alloc(&store->scratch, count * ENTRY_ARG_COUNT * sizeof(*args));
    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        set_entry_args(&pending[i], args + i * ENTRY_ARG_COUNT);
    jobq__buf_reset(&store->journal);
    return jobq__mysql_insert_rows(store, SQL_JOURNAL_ADD, args, ENTRY_ARG_COUNT, count);
}
