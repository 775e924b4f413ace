/* SPDX-License-Identifier: MIT
 *
 * Reads and merges the retention flags in a job's header: how long a repeated push of its id is
 * detected (the deduplication window), and whether its result is kept. It also follows aliases, the
 * done records that map the id of a replacing push to the job that it replaced. retention_flags.h
 * has the format. The drivers' SQL and Lua implement the same rules.
 */
#include "driver/retention_flags.h"

#include <jobqueue/inspect.h>
#include <string.h>

#include "driver/common.h"

enum { MARKER_OFFSET = 3, DEDUP_OFFSET = 6, TRACK_OFFSET = 16 };

static bool has_retention_flags(const unsigned char *header, size_t n)
{
    return n > TRACK_OFFSET &&
           memcmp(header + MARKER_OFFSET, "\xa1\x69\xd3", DEDUP_OFFSET - MARKER_OFFSET) == 0;
}

int64_t jobq__retention_dedup_ms(jobq_slice header)
{
    const unsigned char *p = header.p;
    uint64_t ms = 0;

    if (!has_retention_flags(p, header.n))
        return 0;
    for (size_t i = 0; i < sizeof(ms); i++)
        ms = ms << 8 | p[DEDUP_OFFSET + i];
    return (int64_t)ms;
}

void jobq__retention_merge(jobq_slice old, void *header, size_t n)
{
    const unsigned char *from = old.p;
    unsigned char *to = header;

    if (!has_retention_flags(from, old.n) || !has_retention_flags(to, n))
        return;
    memcpy(to + MARKER_OFFSET, from + MARKER_OFFSET, TRACK_OFFSET - MARKER_OFFSET);
    if (from[TRACK_OFFSET] > to[TRACK_OFFSET])
        to[TRACK_OFFSET] = from[TRACK_OFFSET];
}

/* The fence counts a job's deliveries. A real job is delivered before it is done, so a done record
 * with a fence of 0 is an alias. */
bool jobq__record_is_alias(const jobq_record *record)
{
    return record->state == JOBQ_DONE && record->fence == 0;
}

int jobq__store_resolve(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *out,
                        const jobq_record **record_out)
{
    int rc = jobq__store_find(store, queue, id, out);
    const jobq_record *found = out->first;

    if (rc == 0 && found && jobq__record_is_alias(found)) {
        const jobq_record *alias = found;

        rc = jobq__store_find(store, alias->queue, alias->body, out);
        found = alias->next;
        if (found && found->enqueued_at_ms != alias->enqueued_at_ms)
            found = NULL; /* a later job has reused the id */
    }
    if (rc < 0)
        return rc;
    if (!found)
        return jobq__error_job_not_found(id);
    *record_out = found;
    return 0;
}
