/* SPDX-License-Identifier: MIT */
#include "api/copy/store_walk.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "orchestration/coordinator/txn/txn.h"

int jobq__walk_queues(jobq__store *store, jobq__queue_visitor *visit, void *context)
{
    jobq_batch queues = {0};
    int rc = jobq__store_all_queues(store, &queues);

    for (const jobq_record *record = queues.first; record && rc == 0; record = record->next)
        rc = visit((jobq__stored_queue){store, record->queue}, context);
    jobq__batch_free(&queues);
    return rc;
}

int jobq__walk_state(jobq__stored_queue queue, uint8_t state, bool brief,
                     jobq__job_page_visitor *visit, void *context)
{
    jobq_batch page = {0};
    jobq_list_params list = {.queue = queue.name,
                             .state = state,
                             .limit = JOBQ__WALK_PAGE_ITEMS,
                             .keys_only = brief,
                             .out = &page};
    int rc;

    do {
        jobq_batch previous = page; /* owns the cursor list.after */

        page = (jobq_batch){0};
        rc = jobq__store_list(queue.store, &list);
        jobq__batch_free(&previous);
        rc = rc ? rc : visit(&page, context);
        list.after = list.next;
    } while (rc == 0 && list.after.p);
    jobq__batch_free(&page);
    return rc;
}

/* A delayed job is listed as ready once it is due. Delayed jobs come first, so a job that becomes
 * due meanwhile may be visited twice, but is never missed. Reserved jobs are left out, because
 * without a live worker they are listed as ready. */
int jobq__walk_jobs(jobq__stored_queue queue, unsigned skipped_states, bool brief,
                    jobq__job_page_visitor *visit, void *context)
{
    static const uint8_t states[] = {JOBQ_DELAYED, JOBQ_READY, JOBQ_BLOCKED, JOBQ_DEAD, JOBQ_DONE};
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(states) && rc == 0; i++)
        if (!(skipped_states & JOBQ_STATE_BIT(states[i])))
            rc = jobq__walk_state(queue, states[i], brief, visit, context);
    return rc;
}

/* The first byte of a key says what kind of record it has. The lowest kind is JOBQ__KEY_COPY, the
 * marker of an unfinished copy. The range leaves that out, and covers all higher kinds. */
int jobq__walk_kv_records(jobq__stored_queue queue, jobq__kv_page_visitor *visit, void *context)
{
    char from[JOBQ_KV_MAX_KEY + 1] = {JOBQ__KEY_COPY + 1};
    jobq_batch memory = {0};
    jobq_kv_range range = {.from = {from, 1}, .to = {"\xff", 1}, .limit = JOBQ_KV_MAX_ITEMS};
    jobq_kv_read read = {.queue = queue.name,
                         .ranges = &range,
                         .range_count = 1,
                         .max_bytes = JOBQ__WALK_PAGE_BYTES,
                         .out = &memory};
    int rc;

    while ((rc = jobq__store_kv_read(queue.store, &read)) == 0 && range.count > 0) {
        const jobq_slice last = range.items[range.count - 1].key;

        /* The next page starts at the smallest key after `last`, which is `last` plus a NUL. */
        range.from.n = (size_t)jobq__min((int64_t)last.n, JOBQ_KV_MAX_KEY);
        memcpy(from, last.p, range.from.n);
        from[range.from.n++] = '\0';

        rc = visit(queue, &range, context);
        if (rc < 0)
            break;
        jobq__batch_reset(&memory);
    }
    jobq__batch_free(&memory);
    return rc;
}

int jobq__has_same_job(jobq__store *store, const jobq_record *job)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(store, job->queue, job->id, &found);

    jobq__batch_free(&found);
    if (rc == JOBQ_ENOTFOUND)
        return 0;
    return rc < 0 ? rc : 1;
}
