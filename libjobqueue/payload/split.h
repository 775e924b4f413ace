/* SPDX-License-Identifier: MIT
 *
 * Splits a job's payload into its top-level entries, so that an operator can edit them (edit.h).
 * `body` is the encoded payload, and `header` has its format and the job's push options.
 */
#ifndef JOBQ_PAYLOAD_SPLIT_H
#define JOBQ_PAYLOAD_SPLIT_H

#include "payload/header.h"

/* A top-level entry of a payload. The slices are MessagePack. */
typedef struct {
    const char *name;      /* the key as text, or "0", "1" and so on in a list */
    jobq_slice key, value; /* the key is empty unless the payload is a map */
    jobq_slice new_value;  /* its pointer is NULL unless the entry was edited */
    bool is_hidden;        /* it was pushed as `sensitive`, or contains an encrypted value */
} jobq__entry;

typedef struct {
    jobq_slice start; /* the bytes before the first entry, which open the map or list */
    jobq__entry *items;
    size_t count;
} jobq__entries;

/* Copies all top-level entries into the arena. Returns 0 or JOBQ_ENOMEM. */
int jobq__payload_split(const jobq__header *header, jobq_slice body, jobq__arena *arena,
                        jobq__entries *out);

#endif
