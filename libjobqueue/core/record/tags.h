/* SPDX-License-Identifier: MIT
 *
 * Passes tags on from a job to its child jobs, and between the jobs of a flow, so that a search for
 * a tag finds those too. A list of tags is a comma-separated string, such as "customer:42,urgent".
 * An empty list may have a NULL pointer.
 */
#ifndef JOBQ_CORE_RECORD_TAGS_H
#define JOBQ_CORE_RECORD_TAGS_H

#include <jobqueue/statement.h>

#include "config/values.h"

/* Followed by a UUID, this marks the jobs of a framework's batch. */
#define JOBQ__BATCH_TAG_PREFIX "batch:"

enum { JOBQ__TAG_LIST_SIZE = JOBQ__TAGS_MAX * (JOBQ__TAG_MAX_BYTES + 1) };

typedef struct {
    jobq_slice tags;
    /* The kind of a tag is the part up to its last colon. If this is set, a job that has
     * "customer:43" does not inherit "customer:42". That suits a flow, whose jobs can belong to
     * different customers. A child job always belongs to its parent's customer too. */
    bool own_kind_wins;
} jobq__inherited_tags;

/* Appends the inherited tags that fit to the n bytes in `list`, and returns the new list. */
jobq_slice jobq__tags_inherit(char list[JOBQ__TAG_LIST_SIZE], size_t n, jobq__inherited_tags from);
/* Removes from the n bytes in `list` the tags that `other` lacks. Returns the new length. */
size_t jobq__tags_intersect(char *list, size_t n, jobq_slice other);

#endif
