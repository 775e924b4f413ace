/* SPDX-License-Identifier: MIT
 *
 * Reads the results of the queries for statistics, workers, controls and activity.
 */
#include "driver/common/watch.h"
#include "driver/sql/sql.h"
#include "util/error.h"

int jobq__sql_read_queue_names(jobq__sql_rows *rows, jobq_batch *out)
{
    enum { NAME, COLUMN_COUNT };
    int rc;

    while ((rc = jobq__sql_next(rows, COLUMN_COUNT, "queue names")) > 0) {
        jobq_record *record = jobq_batch_add(out);

        if (!record || !rows->copy(rows, NAME, out, &record->queue))
            return jobq__error_nomem();
    }
    return rc;
}

int jobq__sql_read_counts(jobq__sql_rows *rows, jobq_counts *counts_out)
{
    enum {
        NOW,
        READY,
        DELAYED,
        RESERVED,
        DEAD,
        OLDEST_READY_AT,
        CAPACITY,
        BLOCKED,
        CANCELLED,
        RETRYING,
        COLUMN_COUNT
    };
    const int rc = jobq__sql_next(rows, COLUMN_COUNT, "the counts of a queue");

    if (rc <= 0)
        return rc;
    *counts_out = (jobq_counts){.now_ms = rows->integer(rows, NOW),
                                .ready = rows->integer(rows, READY),
                                .delayed = rows->integer(rows, DELAYED),
                                .blocked = rows->integer(rows, BLOCKED),
                                .reserved = rows->integer(rows, RESERVED),
                                .dead = rows->integer(rows, DEAD),
                                .cancelled = rows->integer(rows, CANCELLED),
                                .retrying = rows->integer(rows, RETRYING),
                                .oldest_ready_at_ms = rows->integer(rows, OLDEST_READY_AT),
                                .capacity = rows->integer(rows, CAPACITY)};
    return 0;
}

int jobq__sql_read_backlog_page(jobq__sql_rows *rows, jobq_backlog_page *page)
{
    enum { COUNT, LANE, RANK, TIME, SEQ, COLUMN_COUNT };
    const int rc = jobq__sql_next(rows, COLUMN_COUNT, "the backlog");

    if (rc <= 0)
        return rc;
    page->count = rows->integer(rows, COUNT);
    page->rank = rows->integer(rows, RANK);
    page->time = rows->integer(rows, TIME);
    page->seq = rows->integer(rows, SEQ);
    return rows->copy(rows, LANE, page->out, &page->lane) ? 0 : jobq__error_nomem();
}

int jobq__sql_read_work(jobq__sql_rows *rows, jobq_watch *watch)
{
    enum { QUEUE, DUE_IN, CLAIMED_FOR, COLUMN_COUNT };
    jobq_batch names = {0};
    jobq_slice queue;
    int rc;

    jobq__watch_clear(watch);
    while ((rc = jobq__sql_next(rows, COLUMN_COUNT, "due jobs")) > 0 &&
           rows->copy(rows, QUEUE, &names, &queue))
        jobq__watch_report(watch, queue, rows->integer(rows, DUE_IN),
                           rows->integer(rows, CLAIMED_FOR));
    jobq__batch_free(&names);
    return rc > 0 ? jobq__error_nomem() : rc; /* only a failed copy stops at a row */
}

int jobq__sql_read_workers(jobq__sql_rows *rows, jobq_batch *out)
{
    enum {
        ID,
        HOST,
        QUEUES,
        HANDLERS,
        LABEL,
        STATUS,
        SCHEDULES,
        PID,
        PROCESSES,
        STARTED,
        EXPIRES,
        LEASE,
        RUNNING,
        RESERVED,
        COLUMN_COUNT
    };
    int rc;

    while ((rc = jobq__sql_next(rows, COLUMN_COUNT, "workers")) > 0) {
        jobq_worker_record *worker = jobq_batch_add_worker(out);

        if (!worker || !rows->copy(rows, ID, out, &worker->id) ||
            !rows->copy(rows, HOST, out, &worker->host) ||
            !rows->copy(rows, QUEUES, out, &worker->queues) ||
            !rows->copy(rows, HANDLERS, out, &worker->handlers) ||
            !rows->copy(rows, LABEL, out, &worker->label) ||
            !rows->copy(rows, STATUS, out, &worker->status) ||
            !rows->copy(rows, SCHEDULES, out, &worker->schedules))
            return jobq__error_nomem();
        worker->pid = rows->integer(rows, PID);
        worker->processes = rows->integer(rows, PROCESSES);
        worker->started_at_ms = rows->integer(rows, STARTED);
        worker->lease_expires_at_ms = rows->integer(rows, EXPIRES);
        worker->lease_ms = rows->integer(rows, LEASE);
        worker->running = rows->integer(rows, RUNNING);
        worker->reserved = rows->integer(rows, RESERVED);
    }
    return rc;
}

int jobq__sql_read_control(jobq__sql_rows *rows, jobq_control *control)
{
    enum { NOW, CONTROL_VERSION, GENERATION, QUEUE, UNTIL, ATTRIBUTION, COLUMN_COUNT };
    jobq_pause *first = NULL, **link = &first;
    int rc;

    while ((rc = jobq__sql_next(rows, COLUMN_COUNT, "pauses")) > 0) {
        jobq_pause *pause = jobq_batch_alloc(control->out, sizeof(*pause));

        if (!pause || !rows->copy(rows, QUEUE, control->out, &pause->queue) ||
            !rows->copy(rows, ATTRIBUTION, control->out, &pause->attribution))
            return jobq__error_nomem();
        control->now_ms = rows->integer(rows, NOW);
        control->control_version = rows->integer(rows, CONTROL_VERSION);
        control->generation = rows->integer(rows, GENERATION);
        /* If nothing is paused, there is a single row whose name is NULL. */
        if (!pause->queue.p)
            continue;
        /* A pause of all queues has an empty name in SQL, and a NULL one in jobq_pause. */
        if (pause->queue.n == 0)
            pause->queue.p = NULL;
        pause->until_ms = rows->integer(rows, UNTIL);
        *link = pause;
        link = &pause->next;
    }
    if (rc == 0)
        control->pauses = first;
    return rc;
}

int jobq__sql_read_activity(jobq__sql_rows *rows, jobq_activity_range *range)
{
    enum { QUEUE, LABEL, AT, WEIGHT, SUMS, PEAK = SUMS + JOBQ_ACTIVITY_SUMS, DATA, COLUMN_COUNT };
    jobq_activity **link = &range->entries;
    int64_t weight_left = range->weight;
    int rc = 0;

    range->entries = NULL;
    while (weight_left > 0 && (rc = jobq__sql_next(rows, COLUMN_COUNT, "activity")) > 0) {
        jobq_activity *entry = jobq_batch_alloc(range->out, sizeof(*entry));

        if (!entry || !rows->copy(rows, QUEUE, range->out, &entry->queue) ||
            !rows->copy(rows, LABEL, range->out, &entry->label) ||
            !rows->copy(rows, DATA, range->out, &entry->data))
            return jobq__error_nomem();
        entry->kind = range->kind;
        entry->at_ms = rows->integer(rows, AT);
        entry->weight = rows->integer(rows, WEIGHT);
        for (int i = 0; i < JOBQ_ACTIVITY_SUMS; i++)
            entry->sums[i] = rows->integer(rows, SUMS + i);
        entry->peak = rows->integer(rows, PEAK);
        weight_left -= entry->weight > 1 ? entry->weight : 1;
        *link = entry;
        link = &entry->next;
    }
    return rc < 0 ? rc : 0;
}
