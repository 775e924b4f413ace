/* SPDX-License-Identifier: MIT
 *
 * Turns a query such as ?state=dead&name=send into a filter and a scan (jobqueue/filter.h).
 */
#ifndef JOBQ_SERVER_ROUTES_SCAN_H
#define JOBQ_SERVER_ROUTES_SCAN_H

#include <jobqueue/filter.h>

#include "server/routes/api.h"

/* ---- the filter ------------------------------------------------------------------------------ */

/* The query parameters of a filter that an action accepts. `signal` is only for lists. */
#define JOBQ__FILTER_PARAMETERS                                                          \
    "queue, state, name, tag, arg, group, reason, key, search, older_than, newer_than, " \
    "worker, larger_than, exact_name"

/* These three return 0, or record an error reply and return a negative value. */

/* Users may abbreviate a job name. This replaces *name ("send") with the full name ("mail.send"),
 * unless *name is NULL or the request has the parameter `exact_name`.
 *
 * It searches `queue`, or all queues if that is NULL. `use` selects the names to consider: with
 * JOBQ_NAME_FOR_RESUME, for example, only the paused ones. */
int jobq__api_resolve_name(jobq__request *request, const char *queue, jobq_name_use use,
                           const char **name);

/* Reads a filter from the query parameters, and leaves its job name as given. */
int jobq__api_parse_filter(jobq__request *request, jobq_filter *filter_out);

int jobq__api_parse_and_resolve_filter(jobq__request *request, jobq_filter *filter_out);

/* ---- the scan -------------------------------------------------------------------------------- */

/* Returns the options for a scan that starts at the request's cursor `after`, has a time limit and
 * omits payloads. `expected` is the number of jobs that the caller will read, or 0 if unknown. */
jobq_scan_options jobq__api_scan_options(const jobq__request *request, size_t expected);

/* With hundreds of queues, a scan could use up its time on empty ones. This changes `options` to
 * skip the queues that are empty according to the snapshot.
 *
 * The scan may then miss newer jobs, so this returns the time of the snapshot's counts for the
 * reply. It returns 0 and changes nothing if skipping would not help or the counts are outdated. */
int64_t jobq__api_skip_empty_queues(const jobq__request *request, const jobq_filter *filter,
                                    jobq_scan_options *options);

/* Adds three fields to the reply: `scanned` (the number of jobs examined), `complete`, and the
 * cursor `next`, which is null if the scan is complete. */
void jobq__api_write_scan_progress(jobq__json *json, const jobq_scan_result *result);

#endif
