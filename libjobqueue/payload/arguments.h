/* SPDX-License-Identifier: MIT
 *
 * Extracts a job's arguments from its payload, so that jobs can be shown, filtered and limited by
 * them. The arguments are the scalars and lists of scalars in the top two levels:
 *
 *     {"order": 42, "to": {"zip": 1}}      has the arguments order=42 and to.zip=1
 *     {"$arguments": {"order": 42}, ...}   has order=42
 *
 * A framework's adapter uses the second form, because the library cannot read the framework's own
 * serialized job (the "envelope"), which follows. Encrypted values ("secrets") and the entries that
 * the push option `sensitive` lists are never arguments. See doc/reference/payload.md.
 *
 * A damaged body is read up to the first error. Listings do not fetch a large body, so its header
 * has a copy of the arguments, which is read if `body` is empty.
 */
#ifndef JOBQ_PAYLOAD_ARGUMENTS_H
#define JOBQ_PAYLOAD_ARGUMENTS_H

#include "payload/argument_names.h"
#include "payload/header.h"
#include "payload/value.h"

enum {
    JOBQ__ARGUMENT_MAX_BYTES = 128, /* longer names are skipped, and longer values are cut */
    JOBQ__ARGUMENTS_MAX = 32        /* the most arguments, or elements of a list, to show */
};

#define JOBQ__ELLIPSIS "\xe2\x80\xa6" /* ends a string or list that was cut */

/* Whether the payload consists of "$arguments" and a framework's envelope. */
bool jobq__payload_has_envelope(const jobq__header *header, jobq_slice body);

typedef struct {
    jobq_slice name;
    const jobq__value *value;
} jobq__argument;

/* Calls `visit` for each argument until it returns false. Returns 0 or JOBQ_ENOMEM. */
typedef bool (*jobq__argument_visitor)(void *context, const jobq__argument *argument);
int jobq__arguments_visit(const jobq__header *header, jobq_slice body, jobq__argument_visitor visit,
                          void *context);

/* Appends the time in UTC, so that an instant has one spelling. */
void jobq__argument_format_time(jobq__buf *out, const jobq_timestamp *time);

/* Replaces the contents of `out` with a MessagePack body whose "$arguments" are flattened and
 * formatted, and have their strings cut. Lists stay whole, because filters have no other source.
 * Returns false if the body is to be stored as it is. */
bool jobq__arguments_normalize(jobq_slice body, jobq__buf *out);

/* ---- selecting jobs by an argument ----------------------------------------------------------- */

/* Checks that a selector has the form "NAME=VALUE", such as "order=42". Returns 0 or
 * JOBQ_EINVAL. */
int jobq__check_argument_selector(const char *selector);
enum { JOBQ__HIDDEN_SELECTOR_SIZE = JOBQ__ARGUMENT_MAX_BYTES + sizeof("=(hidden)") };
/* Returns "NAME=(hidden)" in `out`, or NULL if `selector` is NULL. */
const char *jobq__hide_selector_value(const char *selector, char out[JOBQ__HIDDEN_SELECTOR_SIZE]);
/* Sets *matches_out to whether the argument NAME is VALUE, or is a list that contains it. A
 * summary's digest of VALUE matches too, but a mask itself is no value. It also searches beyond the
 * first JOBQ__ARGUMENTS_MAX. Returns 0 or JOBQ_ENOMEM. */
int jobq__arguments_match(const jobq__header *header, jobq_slice body, jobq_slice selector,
                          bool *matches_out);

/* ---- a short copy of the arguments, for listings --------------------------------------------- */

/* Appends up to JOBQ__ARGUMENTS_MAX arguments, and as many elements of each list, as a MessagePack
 * map. The other functions accept it as a body. A string or list that is cut ends in "…". Masked
 * values become "(hidden)". */
void jobq__arguments_encode(const jobq__header *header, jobq_slice body, jobq__buf *out);
/* Whether such a map is too incomplete to test `selector`, so that the caller needs the full
 * payload. For example, "ids=99" cannot be ruled out if the list `ids` was cut after 32
 * elements. */
bool jobq__arguments_need_payload(jobq_slice map, const char *selector);

#endif
