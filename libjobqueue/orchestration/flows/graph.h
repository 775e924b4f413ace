/* SPDX-License-Identifier: MIT
 *
 * The jobs ("members") of a chain or dependency graph while it is being created. They are kept in
 * memory, so that their dependencies can be validated before anything is stored.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_GRAPH_H
#define JOBQ_ORCHESTRATION_FLOWS_GRAPH_H

#include "orchestration/flows/format.h"

typedef struct {
    const char *key;    /* the label by which others depend on it; NULL in a chain */
    const char **after; /* the keys of its dependencies */
    size_t after_count;
    jobq_slice push; /* the encoded job */
    jobq_slice tags; /* a copy of the job's tags */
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
/* Resolves the dependencies, and gives each member the tags that all of its dependencies share.
 * Returns 0, JOBQ_ENOMEM, or JOBQ_EINVAL for a duplicate key, an unknown key or a cycle. */
int jobq__graph_link(jobq__graph *graph);
/* Writes the record of the i-th member, and returns its size. It holds the member's dependents and,
 * if the member must wait, its job. The caller pushes the other jobs. Once per JOBQ__OUTLINE_PAGE
 * members, this also writes a page of the member list that is kept for display. */
size_t jobq__graph_store_member(jobq__graph *graph, size_t i, jobq__txn *txn, jobq_slice flow);

#endif
