/* SPDX-License-Identifier: MIT
 *
 * Holds the members of a chain or graph in memory while it is being created, so that their
 * dependencies can be validated before anything is stored. The caller adds all members, links them,
 * stores each, and then pushes those that wait for nothing.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_GRAPH_H
#define JOBQ_ORCHESTRATION_FLOWS_GRAPH_H

#include "orchestration/flows/format.h"

typedef struct {
    const char *key;    /* the label by which others depend on it; NULL in a chain */
    const char **after; /* the keys of its dependencies */
    size_t after_count;
    jobq_slice push; /* the encoded job */
    jobq_slice tags;

    /* Set by jobq__graph_link: the members that this one waits for, and those that wait for it.
     * Both are indexes into jobq__graph.members, without duplicates. */
    size_t *dependencies, *dependents;
    size_t dependency_count, dependent_count;
} jobq__graph_member;

/* Zero-initialize it. */
typedef struct {
    jobq__graph_member *members;
    size_t count, capacity;
    jobq__arena arena; /* owns everything that the members point to */
    jobq__buf scratch; /* a reusable buffer for encoding */
} jobq__graph;

void jobq__graph_free(jobq__graph *graph);

/* Returns 0 for a valid key: 1 to 255 bytes of UTF-8 without control characters or a leading "#".
 * Otherwise returns JOBQ_EINVAL. */
int jobq__graph_check_key(const char *key);

/* Adds a copy of the job as a member. In a graph, it has a `key` and runs `after` the members with
 * those keys. In a chain, `key` is NULL and it runs after the previous member. Returns 0,
 * JOBQ_EINVAL or JOBQ_ENOMEM. */
int jobq__graph_add(jobq__graph *graph, const jobq_push *push, jobq_slice tags, const char *key,
                    const char *const *after, size_t after_count);

/* Resolves the keys in `after` to members. Each member also inherits the tags that all of its
 * dependencies share, so that a search for "user:42" finds the follow-up jobs too. Returns 0,
 * JOBQ_ENOMEM, or JOBQ_EINVAL for a duplicate key, an unknown key or a cycle. */
int jobq__graph_link(jobq__graph *graph);

/* Writes the node of the i-th member. Together, the calls also write the outline.
 *
 * Returns the node's size in bytes, by which the caller splits a large graph into several
 * commits. */
size_t jobq__graph_store_member(jobq__graph *graph, size_t i, jobq__txn *txn, jobq_slice flow);

#endif
