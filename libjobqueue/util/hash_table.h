/* SPDX-License-Identifier: MIT
 *
 * A hash table whose keys are byte strings. An entry is a struct of the caller's that begins with
 * its key, a jobq_slice. Entries never move, and are freed only with their arena.
 */
#ifndef JOBQ_UTIL_HASH_TABLE_H
#define JOBQ_UTIL_HASH_TABLE_H

#include "util/buf.h"

typedef struct {
    void **slots; /* `capacity` pointers, each to an entry or NULL */
    size_t capacity, count;
} jobq__hash_table; /* zero-initialise */

/* Returns the key's entry, or NULL. */
void *jobq__hash_table_find(const jobq__hash_table *table, jobq_slice key);
/* Returns the key's entry, or NULL if out of memory. A new entry has a NUL-terminated copy of the
 * key, and is otherwise zeroed. */
void *jobq__hash_table_find_or_add(jobq__hash_table *table, jobq__arena *arena, jobq_slice key,
                                   size_t entry_size);

#endif
