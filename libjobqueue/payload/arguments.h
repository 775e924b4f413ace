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

#include "payload/header.h"
#include "payload/value.h"

enum {
    JOBQ__ARGUMENT_MAX_BYTES = 128, /* longer names are skipped, and longer values are cut */
    JOBQ__ARGUMENTS_MAX = 32        /* the most arguments, or elements of a list, to show */
};

/* Whether the payload consists of "$arguments" and a framework's envelope. */
bool jobq__payload_has_envelope(const jobq__header *header, jobq_slice body);

typedef struct {
    jobq_slice name;
    const jobq__value *value;
    bool is_nested;
} jobq__argument;

/* Calls `visit` for each argument until it returns false. Returns 0 or JOBQ_ENOMEM. */
typedef bool (*jobq__argument_visitor)(void *context, const jobq__argument *argument);
int jobq__arguments_visit(const jobq__header *header, jobq_slice body, jobq__argument_visitor visit,
                          void *context);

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
/* Sets *matches_out to whether the argument NAME is VALUE, or is a list that contains it. It also
 * searches beyond the first JOBQ__ARGUMENTS_MAX. Returns 0 or JOBQ_ENOMEM. */
int jobq__arguments_match(const jobq__header *header, jobq_slice body, jobq_slice selector,
                          bool *matches_out);

/* ---- a short copy of the arguments, for listings --------------------------------------------- */

/* Whether the name suggests a credential, like "newPassword" or "smtp.api_key" (rule P5). */
bool jobq__argument_is_credential(jobq_slice name);
/* Whether this value of an argument, or of an element of its list, is masked (rule P5). */
bool jobq__argument_is_masked(jobq_slice name, const jobq_token *value);

/* Appends up to `max_count` arguments, and as many elements of each list, as a MessagePack map. The
 * other functions accept it as a body. A string or list that is cut ends in "…". Masked values
 * become "(hidden)". Returns false if a top-level argument was left out. */
bool jobq__arguments_encode(const jobq__header *header, jobq_slice body, size_t max_count,
                            jobq__buf *out);
/* Whether such a map is too incomplete to test `selector`, so that the caller needs the full
 * payload. For example, "ids=99" cannot be ruled out if the list `ids` was cut after 32
 * elements. */
bool jobq__arguments_need_payload(jobq_slice map, const char *selector);

/* ---- hiding sensitive values ----------------------------------------------------------------- */

/* Appends the payload as MessagePack, with the string "(hidden)" for each sensitive value. */
void jobq__payload_redact(const jobq__header *header, jobq_slice body, jobq__buf *out);
/* Finds the strings that must be masked if, for example, an error message quotes them. Calls
 * `visit` for each string in the sensitive values, except for map keys, until it returns false. An
 * envelope is skipped, because only its adapter can find the values in it. */
typedef bool (*jobq__string_visitor)(void *context, jobq_slice string);
void jobq__payload_visit_sensitive(const jobq__header *header, jobq_slice body,
                                   jobq__string_visitor visit, void *context);

#endif
