/* SPDX-License-Identifier: MIT
 *
 * Hides the strings that quote a payload's hidden values (redact.h) in what the job has produced:
 * its result, and the values of its steps.
 */
#ifndef JOBQ_PAYLOAD_QUOTES_H
#define JOBQ_PAYLOAD_QUOTES_H

#include "payload/header.h"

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
