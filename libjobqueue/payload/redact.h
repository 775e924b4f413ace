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
/* Appends an edited result of jobq__value_redact, with the values of `original` in place of the
 * masks. Returns false if it is unclear which value a mask stands for: it has another key than
 * before, or is in a list that was changed. */
bool jobq__value_restore(const char *sensitive, const char *name, jobq_slice original,
                         jobq_slice edited, jobq__buf *out);

/* Finds the texts that must be masked if, for example, an error message quotes them. Calls `visit`
 * for each, until it returns false. Map keys and a sensitive envelope's own strings are left
 * out, and the credentials in the header's context are included. */
typedef bool (*jobq__string_visitor)(void *context, jobq_slice string);
void jobq__payload_visit_hidden(const jobq__header *header, jobq_slice body,
                                jobq__string_visitor visit, void *context);

/* ---- values that a job has produced, such as its result -------------------------------------- */

typedef struct {
    jobq__arena *arena; /* owns the texts, and the redacted values */
    jobq_slice *items;
    size_t count;
    bool is_out_of_memory;
} jobq__hidden_texts;

/* Returns the texts of jobq__payload_visit_hidden that are within the bounds of payload/mask.h. */
jobq__hidden_texts jobq__hidden_texts_of(const jobq__header *header, jobq_slice body,
                                         jobq__arena *arena);
/* If strings of the value quote one of the texts, returns a copy with "(hidden)" in their place,
 * and sets *format to MessagePack. Otherwise returns `value`, or a NULL slice if out of memory. */
jobq_slice jobq__value_hide_quotes(const jobq__hidden_texts *hidden, jobq_slice value, int *format);

#endif
