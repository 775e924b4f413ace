/* SPDX-License-Identifier: MIT
 *
 * A running job's copy of its attachments, which saves a read for each step.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_CACHE_H
#define JOBQ_ORCHESTRATION_STEPS_CACHE_H

#include "orchestration/steps/record.h"
#include "util/hash_table.h"

/* Initialize it with only `arena`, which owns all of its memory. */
typedef struct {
    jobq__arena *arena;
    jobq__hash_table attachments;
    jobq__hash_table names; /* the jobq__name_counters of each name */
    /* Totals for the job's size limits. Signals do not count, because they have their own limit. */
    size_t stored_steps, stored_bytes;
} jobq__step_cache;

/* Whether the key was ever put, even if only as a deletion or with its size. */
bool jobq__step_cache_has(const jobq__step_cache *cache, jobq_slice key);
/* Returns the attachment's value, or a NULL slice. */
jobq_slice jobq__step_cache_get(const jobq__step_cache *cache, jobq_slice key);
/* Returns all attachments in key order, or NULL if out of memory. */
jobq_kv *jobq__step_cache_list(const jobq__step_cache *cache, size_t *count_out);
/* Returns how many bytes an attachment contributes to stored_bytes. The key may be NULL. */
size_t jobq__step_cache_counted_size(const jobq__step_cache *cache, jobq_slice key);

/* Caches an attachment, or its deletion if the value is a NULL slice. Returns the copy of the
 * value, or NULL if out of memory. */
const jobq_slice *jobq__step_cache_put(jobq__step_cache *cache, jobq_kv attachment);
/* Only updates the totals, for a value that this run will not read back, such as the progress of a
 * running step. Returns false if out of memory. */
bool jobq__step_cache_put_size(jobq__step_cache *cache, jobq_slice key, size_t size);

/* The uses of a name, whose number is a part of each attachment's key. */
typedef struct {
    const char *name;
    int64_t occurrences;  /* the steps of this name that the run has begun */
    int64_t used_signals; /* the signals of this name that are known to be consumed */
} jobq__name_counters;

/* Returns a name's counters for the caller to update, or NULL if out of memory. */
jobq__name_counters *jobq__step_cache_counters(jobq__step_cache *cache, const char *name);
int64_t jobq__step_cache_occurrences(const jobq__step_cache *cache, const char *name);

#endif
