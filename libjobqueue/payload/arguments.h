/* SPDX-License-Identifier: MIT
 *
 * Reads a job's named arguments from its payload (see "Arguments" in doc/reference/payload.md).
 *
 * The arguments are the payload's top-level scalars and lists of scalars, except for secrets and
 * the entries that the header lists as sensitive. A framework's adapter instead supplies them under
 * the key "$arguments", which must come first. The rest of such a payload is its envelope.
 *
 * `body` is the encoded payload, and `header` has the push options that are stored beside it. A
 * damaged body is read up to the first error. If the body is empty because it was too large to
 * fetch, the header's copy of the arguments is read instead.
 */
#ifndef JOBQ_PAYLOAD_ARGUMENTS_H
#define JOBQ_PAYLOAD_ARGUMENTS_H

#include "payload/header.h"

enum {
    JOBQ__ARGUMENT_MAX_BYTES = 128, /* longer names are skipped, and longer values are cut */
    JOBQ__ARGUMENTS_MAX = 32        /* the most arguments, or elements of a list, to show */
};

/* Checks a selector of the form "NAME=VALUE". Returns 0 or JOBQ_EINVAL. */
int jobq__check_argument_selector(const char *selector);
/* Sets *matches_out to whether the argument NAME is VALUE, or is a list that contains it.
 * JOBQ__ARGUMENTS_MAX does not apply here. Returns 0 or JOBQ_ENOMEM. */
int jobq__arguments_match(const jobq__header *header, jobq_slice body, jobq_slice selector,
                          bool *matches_out);

/* Whether jobq__arguments_encode may have cut from `map` the value that `selector` looks for. If
 * so, the caller must test the full payload. If not, testing the map gives the same result. */
bool jobq__arguments_may_lack(jobq_slice map, const char *selector);

/* Appends the arguments as a MessagePack map, which the other functions accept as a body. A string
 * or list that is cut ends in "…". Returns false if some were left out because there are too
 * many. */
bool jobq__arguments_encode(const jobq__header *header, jobq_slice body, jobq__buf *out);

/* Calls `visit` for each argument in a map from jobq__arguments_encode, until it returns something
 * other than 0, and returns that. `value` is the text of a string or an integer. For other types,
 * its pointer is NULL. */
typedef int (*jobq__argument_visitor)(void *context, jobq_slice name, jobq_slice value);
int jobq__arguments_each(jobq_slice map, jobq__argument_visitor visit, void *context);

/* Whether the payload consists of "$arguments" and a framework's envelope. */
bool jobq__payload_has_envelope(const jobq__header *header, jobq_slice body);
/* Appends the payload as MessagePack, with the string "(hidden)" for each sensitive value. */
void jobq__payload_redact(const jobq__header *header, jobq_slice body, jobq__buf *out);
/* Calls `visit` for each string in the sensitive values, except for map keys, until it returns
 * false. An envelope is skipped, because only its adapter can find the values in it. */
typedef bool (*jobq__string_visitor)(void *context, jobq_slice string);
void jobq__payload_visit_sensitive(const jobq__header *header, jobq_slice body,
                                   jobq__string_visitor visit, void *context);

/* A top-level entry of a payload. The slices are MessagePack. */
typedef struct {
    const char *name;
    jobq_slice key, value; /* the key is empty unless the payload is a map */
    jobq_slice new_value;  /* its pointer is NULL until payload/edit.c sets a replacement */
    bool is_hidden;        /* it is sensitive, or contains a secret */
} jobq__entry;

typedef struct {
    jobq_slice start; /* the bytes before the first entry */
    jobq__entry *items;
    size_t count;
} jobq__entries;

/* Copies all top-level entries into the arena. Returns 0 or JOBQ_ENOMEM. */
int jobq__payload_split(const jobq__header *header, jobq_slice body, jobq__arena *arena,
                        jobq__entries *out);
/* Whether a map key begins with "$py:". Python uses such keys to preserve the type of an argument
 * that has no type annotation, as in {"$py:uuid": "..."}. */
bool jobq__is_python_tag(const jobq_token *key);

#endif
