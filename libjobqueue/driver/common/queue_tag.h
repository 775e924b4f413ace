/* SPDX-License-Identifier: MIT
 *
 * A generated job id carries a 16-bit hash of its queue's name, the queue tag, in place of four
 * random hexadecimal digits. A store that partitions its data by queue can then find the job
 * without a global index. The hash is part of the stored format: the Redis driver's routes.lua
 * computes it too.
 */
#ifndef JOBQ_DRIVER_QUEUE_TAG_H
#define JOBQ_DRIVER_QUEUE_TAG_H

#include <string.h>

#include "driver/driver.h"

/* The id is a UUID, and the tag is the start of its last group of digits. */
enum { JOBQ__TAGGED_ID_LENGTH = 36, JOBQ__QUEUE_TAG_OFFSET = 24, JOBQ__QUEUE_TAG_LENGTH = 4 };

/* Writes the tag of `queue` without a terminating NUL. */
static inline void jobq__queue_tag(jobq_slice queue, char out[JOBQ__QUEUE_TAG_LENGTH])
{
    enum { MULTIPLIER = 257, LARGEST_16_BIT_PRIME = 65521 };
    const unsigned char *name = queue.p;
    uint32_t hash = 0;

    for (size_t i = 0; i < queue.n; i++)
        hash = (hash * MULTIPLIER + name[i]) % LARGEST_16_BIT_PRIME;
    for (int i = JOBQ__QUEUE_TAG_LENGTH - 1; i >= 0; i--) {
        out[i] = "0123456789abcdef"[hash % 16];
        hash /= 16;
    }
}

static inline bool jobq__id_has_queue_tag(jobq_slice id, jobq_slice queue)
{
    char tag[JOBQ__QUEUE_TAG_LENGTH];

    jobq__queue_tag(queue, tag);
    return id.n == JOBQ__TAGGED_ID_LENGTH &&
           memcmp((const char *)id.p + JOBQ__QUEUE_TAG_OFFSET, tag, sizeof(tag)) == 0;
}

#endif
