/* SPDX-License-Identifier: MIT
 *
 * Finds the hidden values of a payload, at any depth: those that the push option `sensitive` names
 * (rule P4), and credentials (rule P5). A nested value has a name such as "smtp.login", and a
 * list's elements have the name of the list.
 *
 * A framework's envelope (arguments.h) can have a value several times and in any encoding, so it is
 * hidden as a whole if one of the arguments is, or if it contains a credential.
 */
#ifndef JOBQ_PAYLOAD_REDACT_H
#define JOBQ_PAYLOAD_REDACT_H

#include "payload/header.h"

/* Appends the payload as MessagePack, with "(hidden)" for each hidden value. Returns whether it has
 * any. Filters use the real values of credentials, so a search passes `hides_credentials` false.
 * Running out of memory sets out->failed. */
bool jobq__payload_redact(const jobq__header *header, jobq_slice body, bool hides_credentials,
                          jobq__buf *out);
/* The same for one value of a payload, which is MessagePack. `sensitive` may be NULL. */
bool jobq__value_redact(const char *sensitive, const char *name, jobq_slice value, jobq__buf *out);
/* Finds the texts that must be masked if, for example, an error message quotes them. Calls `visit`
 * for each, until it returns false. Map keys and a sensitive envelope's own strings are left
 * out, and the credentials in the header's context are included. */
typedef bool (*jobq__string_visitor)(void *context, jobq_slice string);
void jobq__payload_visit_hidden(const jobq__header *header, jobq_slice body,
                                jobq__string_visitor visit, void *context);

#endif
