/* SPDX-License-Identifier: MIT
 *
 * Decides whether a job matches a search, and which dead jobs failed in the same way.
 */
#ifndef JOBQ_SERVER_SEARCH_H
#define JOBQ_SERVER_SEARCH_H

#include <jobqueue/inspect.h>

/* Returns true if `text` occurs in the job's id, name, group, tags or last error, ignoring the case
 * of ASCII letters. Unless `reader` is NULL, it is used to search the keys, strings and integers of
 * the payload and result as well. */
bool jobq__search_matches(const jobq_info *job, const char *text, jobq_reader *reader);

/* A failure key consists of 16 hexadecimal digits. Dead jobs have the same key if their display
 * name, error class and error message are the same. Words that contain a digit are ignored in the
 * message, because they are usually ids. The exception is a three-digit number after "HTTP",
 * "status", "code" or "error". A job without an error contributes its reason instead. */
enum { JOBQ__FAILURE_KEY_SIZE = 17 };
void jobq__failure_key(const jobq_info *job, char key_out[JOBQ__FAILURE_KEY_SIZE]);
/* Returns true if the job has this failure key, or if `key` is "all". */
bool jobq__failure_key_matches(const jobq_info *job, const char *key);

#endif
