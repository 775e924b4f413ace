/* SPDX-License-Identifier: MIT
 *
 * Reads a job's named arguments from its payload (see "Arguments" in doc/reference/payload.md).
 *
 * The arguments are the payload's top-level scalars and lists of scalars, except for secrets and
 * the entries that the header lists as sensitive. A framework's adapter instead supplies them under
 * the key "$arguments", which must come first. The rest of such a payload is its envelope.
 *
 * A body may be damaged or absent. It is then read up to the first error. Without a body, the
 * arguments are those of the copy in the header, if there is one.
 */
#ifndef JOBQ_PAYLOAD_ARGUMENTS_H
#define JOBQ_PAYLOAD_ARGUMENTS_H

#include "payload/header.h"

enum {
    JOBQ__ARGUMENT_MAX_BYTES = 128, /* of a name or value; a longer value counts as cut */
    JOBQ__ARGUMENTS_MAX = 32        /* the arguments, and the elements of a list, that are shown */
};

/* Checks a selector of the form "NAME=VALUE". Returns 0 or JOBQ_EINVAL. */
int jobq__check_argument_selector(const char *selector);
/* Sets *matches_out to whether the argument NAME is VALUE, or is a list that contains it. Unlike
 * the display, this considers any number of arguments. Returns 0 or JOBQ_ENOMEM. */
int jobq__arguments_match(const jobq__header *header, jobq_slice body, jobq_slice selector,
                          bool *matches_out);

/* Whether a map from jobq__arguments_encode may lack a part of the argument that `selector` tests.
 * Otherwise it matches exactly if the payload does. */
bool jobq__arguments_may_lack(jobq_slice map, const char *selector);

/* Appends the arguments as a MessagePack map, which as a payload has the same arguments. A string
 * or list that is cut ends in "…". Returns false if there were too many arguments. */
bool jobq__arguments_encode(const jobq__header *header, jobq_slice body, jobq__buf *out);

/* Calls `visit` for each argument in a map from jobq__arguments_encode, until it returns something
 * other than 0, and returns that. `value` is the text of a string or an integer, or else absent. */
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
    jobq_slice new_value;  /* absent; for payload/edit.h */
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
/* Python stores a UUID or date without an annotation as {"$py:uuid": "..."}. */
bool jobq__is_python_tag(const jobq_token *key);

#endif
