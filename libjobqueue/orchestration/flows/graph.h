/* SPDX-License-Identifier: MIT
 *
 * The members of a chain or graph while it is being created. They are kept in memory, so that their
 * dependencies can be validated before anything is stored.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_GRAPH_H
#define JOBQ_ORCHESTRATION_FLOWS_GRAPH_H

#include "orchestration/flows/format.h"

typedef struct {
    const char *key;    /* NULL in a chain */
    const char **after; /* the keys of its dependencies */
    size_t after_count;
    jobq_slice push; /* the encoded job */
    jobq_slice tags; /* as in its header */
    /* Set by jobq__graph_link: */
    size_t *dependencies, *dependents; /* indexes of members, without duplicates */
    size_t dependency_count, dependent_count;
} jobq__graph_member;

/* Zero-initialize it. */
typedef struct {
    jobq__graph_member *members;
    size_t count, capacity;
    jobq__arena arena;
    jobq__buf scratch;
} jobq__graph;

void jobq__graph_free(jobq__graph *graph);
/* Returns 0, or JOBQ_EINVAL if `key` cannot be the key of a member. */
int jobq__graph_check_key(const char *key);
/* Adds a copy of the member. If `key` is NULL, it depends on the previous member. Returns 0,
 * JOBQ_EINVAL or JOBQ_ENOMEM. */
int jobq__graph_add(jobq__graph *graph, const jobq_push *push, jobq_slice tags, const char *key,
                    const char *const *after, size_t after_count);
/* Resolves the dependencies, and passes their tags on. Returns 0, JOBQ_ENOMEM, or JOBQ_EINVAL for a
 * duplicate key, an unknown key or a cycle. */
int jobq__graph_link(jobq__graph *graph);
/* Writes the keys of the i-th member, and the page of the outline that begins with it, if any. Its
 * job is included unless it has no dependencies. Returns the size of its node. */
size_t jobq__graph_store_member(jobq__graph *graph, size_t i, jobq__txn *txn, jobq_slice flow);

#endif
