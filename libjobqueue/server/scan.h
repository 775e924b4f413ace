/* SPDX-License-Identifier: MIT
 *
 * Turns a request's query parameters into a job filter and the options of a scan, for the handlers
 * that list jobs or act on many. A scan (jobqueue/filter.h) reads the matching jobs for a limited
 * time. The reply has its cursor in `next`, which the client sends back as `after` to continue.
 */
#ifndef JOBQ_SERVER_SCAN_H
#define JOBQ_SERVER_SCAN_H

#include <jobqueue/filter.h>

#include "server/api.h"

/* The query parameters of a filter, for the `parameters` of a route. */
#define JOBQ__FILTER_PARAMETERS                                                          \
    "queue, state, name, tag, arg, group, reason, key, search, older_than, newer_than, " \
    "worker, larger_than, exact_name"

/* These three return 0, or record an error reply and return a negative value. */

/* Replaces a short job name ("send") with the full one ("mail.send"), unless the request has
 * `exact_name`. `use` says what the name is needed for, which decides where it is looked up.
 * `queue` is NULL for all queues. Nothing happens if *name is NULL. */
int jobq__api_resolve_name(jobq__request *request, const char *queue, jobq_name_use use,
                           const char **name);
/* Reads a filter from the query parameters, without expanding a short job name. */
int jobq__api_parse_filter(jobq__request *request, jobq_filter *filter_out);
/* Reads a filter for listing jobs, and expands a short job name. */
int jobq__api_parse_and_resolve_filter(jobq__request *request, jobq_filter *filter_out);

/* Returns the options for one request's part of a scan. `expected` is the number of jobs that the
 * caller will read, or 0 if that is not known. */
jobq_scan_options jobq__api_scan_options(const jobq__request *request, size_t expected);
/* If there are many queues, makes the scan skip those that had no jobs of a state when the sampler
 * (sampler.h) last counted them. Returns the time of that count, or 0 if it is not used. */
int64_t jobq__api_skip_empty_queues(const jobq__request *request, const jobq_filter *filter,
                                    jobq_scan_options *options);
/* Writes `scanned`, `complete` and `next`. */
void jobq__api_write_scan_progress(jobq__json *json, const jobq_scan_result *result);

#endif
