/* SPDX-License-Identifier: MIT */
#include "api/admin/copy_journal.h"

enum { LOCK_MS = 60000 };

/* A journal cannot be read in pages, because its usual reader deletes what it has read. So this
 * function raises the limit until everything fits. */
static int read_journal(jobq__stored_queue queue, jobq_batch *memory, jobq_kv_read *read)
{
    for (size_t limit = JOBQ_KV_MAX_ITEMS;; limit *= 8) {
        int rc;

        *read = (jobq_kv_read){.queue = queue.name,
                               .max_entries = limit,
                               .max_arrivals = limit,
                               .max_bytes = SIZE_MAX,
                               .out = memory};
        jobq__batch_reset(memory);
        rc = jobq__store_kv_read(queue.store, read);
        if (rc < 0 || (read->entry_count < limit && read->arrival_count < limit))
            return rc;
    }
}

/* Arrivals are left out, because a store may merge those of one group. */
int jobq__count_journal(jobq__stored_queue queue, int64_t *total)
{
    jobq_batch memory = {0};
    jobq_kv_read journal = {0};
    const int rc = read_journal(queue, &memory, &journal);

    *total += (int64_t)journal.entry_count;
    jobq__batch_free(&memory);
    return rc;
}

/* Empties the journal of a queue of the target, and sets the status that is stored with it.
 *
 * The store allows both changes only under the queue's lock. Each read takes that lock with a new
 * non-zero token (`claim`). The commit with the same token deletes the entries that were read,
 * stores the status, and releases the lock. */
static int empty_and_set_status(jobq__stored_queue queue, int64_t wake_at_ms, uint8_t flags)
{
    jobq_batch batch = {0};
    jobq_kv_read read = {.queue = queue.name,
                         .claim = 1,
                         .claim_ms = LOCK_MS,
                         .force = true, /* take the lock even if it is held */
                         .max_entries = JOBQ__WALK_PAGE_ITEMS,
                         .max_arrivals = JOBQ__WALK_PAGE_ITEMS,
                         .max_bytes = JOBQ__WALK_PAGE_BYTES,
                         .out = &batch};
    int rc;

    while ((rc = jobq__store_kv_read(queue.store, &read)) == 0) {
        const bool was_empty = read.entry_count + read.arrival_count == 0;
        jobq_kv_commit commit = {.queue = queue.name,
                                 .claim = read.claim,
                                 .wake_at_ms = wake_at_ms,
                                 .flags = flags,
                                 .entries = read.entries,
                                 .entry_count = read.entry_count,
                                 .arrivals = read.arrivals,
                                 .arrival_count = read.arrival_count};

        rc = jobq__store_kv_commit(queue.store, &commit);
        if (rc < 0)
            break;
        if (was_empty && commit.result == 0) /* otherwise there may be more, or the lock was lost */
            break;
        read.claim++;
        jobq__batch_reset(&batch);
    }
    jobq__batch_free(&batch);
    return rc;
}

int jobq__empty_journal(jobq__stored_queue queue)
{
    return empty_and_set_status(queue, /* wake_at_ms */ 0, /* flags */ 0);
}

static int append_to_journal(jobq__stored_queue queue, const jobq_journal_entry *entries,
                             size_t count)
{
    jobq_restore restore = {.queue = queue.name};
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i += JOBQ__WALK_PAGE_ITEMS) {
        restore.entries = entries + i;
        restore.entry_count = count - i < JOBQ__WALK_PAGE_ITEMS ? count - i : JOBQ__WALK_PAGE_ITEMS;
        rc = jobq__store_restore(queue.store, &restore);
    }
    return rc;
}

int jobq__copy_journal(jobq__stored_queue source, jobq__stored_queue target)
{
    jobq_batch memory = {0};
    jobq_kv_read journal = {0};
    int rc = read_journal(source, &memory, &journal);

    rc = rc ? rc : empty_and_set_status(target, journal.wake_at_ms, journal.flags);
    rc = rc ? rc : append_to_journal(target, journal.entries, journal.entry_count);
    rc = rc ? rc : append_to_journal(target, journal.arrivals, journal.arrival_count);
    jobq__batch_free(&memory);
    return rc;
}
