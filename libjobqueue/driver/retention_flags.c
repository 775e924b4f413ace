/* SPDX-License-Identifier: MIT
 *
 * Reads and merges the retention flags in a job's header: how long a repeated push of its id is
 * detected (the deduplication window), and whether its result is kept. retention_flags.h has the
 * format. The drivers' SQL and Lua implement the same rules.
 */
#include "driver/retention_flags.h"

#include <string.h>

enum { MARKER_OFFSET = 3, DEDUP_OFFSET = 6, TRACK_OFFSET = 16 };

static bool has_retention_flags(const unsigned char *header, size_t n)
{
    return n > TRACK_OFFSET &&
           memcmp(header + MARKER_OFFSET, "\xa1\x69\xd3", DEDUP_OFFSET - MARKER_OFFSET) == 0;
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
