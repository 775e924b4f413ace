/* SPDX-License-Identifier: MIT
 *
 * Converts a jobq_selector to the kind and subject of a rule.
 */
#ifndef JOBQ_API_LIMITS_SUBJECT_H
#define JOBQ_API_LIMITS_SUBJECT_H

#include <jobqueue/limits.h>

#include "api/limits/change.h"

/* Validates the queue's name and the selector, and sets the item's kind and subject. An empty
 * selector means the whole queue, and gives JOBQ__BY_GROUP with a NULL subject. Returns 0 or
 * JOBQ_EINVAL. */
int jobq__subject_parse(const char *queue, size_t n, jobq_selector jobs, jobq__rule_change *change);
/* Returns the subject as it is shown to users, or NULL for an empty selector. */
const char *jobq__subject_text(jobq_selector jobs);

#endif
