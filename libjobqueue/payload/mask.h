/* SPDX-License-Identifier: MIT
 *
 * A mask is a string that stands for a value which must not be shown or kept. It is "(hidden)", or
 * in the history "(hidden 3fa9c2d1)", with a digest by which a filter can still find the value.
 */
#ifndef JOBQ_PAYLOAD_MASK_H
#define JOBQ_PAYLOAD_MASK_H

#include <jobqueue/payload.h>
#include <jobqueue/statement.h>

#include "util/buf.h"

#define JOBQ__HIDDEN "(hidden)"

/* The strings of a job that are masked where its error or log quotes them. Masking a shorter one,
 * such as "en", would make every stack trace unreadable. */
enum { JOBQ__MASKED_MIN_BYTES = 4, JOBQ__MASKED_MAX_BYTES = 8192, JOBQ__MASKED_MAX_COUNT = 256 };

/* Appends "(hidden)" as MessagePack. */
void jobq__pack_mask(jobq__buf *out);
/* Appends the mask with the text's digest. A text that is too long for a filter gets none. */
void jobq__pack_digest(jobq__buf *out, jobq_slice text);

/* Whether the token has either form. */
bool jobq__token_is_mask(const jobq_token *token);
/* Whether the mask has the digest of this text, ignoring the case of ASCII letters. */
bool jobq__mask_has_digest_of(const jobq_token *mask, jobq_slice text);

#endif
