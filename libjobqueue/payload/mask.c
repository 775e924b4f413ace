/* SPDX-License-Identifier: MIT
 *
 * A digest is the first 32 bits of the SHA-256 of a text whose ASCII letters are in lower case, as
 * a search ignores their case. A key would not protect it, because it would be in the same store.
 */
#include "payload/mask.h"

#include <string.h>

#include "payload/arguments.h"
#include "payload/packer.h"
#include "util/sha256.h"
#include "util/str.h"

#define DIGEST_PREFIX "(hidden "

enum {
    PREFIX_LENGTH = sizeof(DIGEST_PREFIX) - 1,
    DIGEST_BYTES = 4,
    DIGEST_MASK_LENGTH = PREFIX_LENGTH + 2 * DIGEST_BYTES + sizeof(")") - 1
};

/* Writes no NUL. Returns false if the text is too long. */
static bool format_digest(char out[DIGEST_MASK_LENGTH], jobq_slice text)
{
    unsigned char lower[JOBQ__ARGUMENT_MAX_BYTES], hash[JOBQ__SHA256_SIZE];

    if (text.n > sizeof(lower))
        return false;
    for (size_t i = 0; i < text.n; i++)
        lower[i] = jobq__to_lower(((const char *)text.p)[i]);
    jobq__sha256(&(jobq_slice){lower, text.n}, 1, hash);
    memcpy(out, DIGEST_PREFIX, PREFIX_LENGTH);
    jobq__put_hex(out + PREFIX_LENGTH, hash, DIGEST_BYTES);
    out[DIGEST_MASK_LENGTH - 1] = ')';
    return true;
}

void jobq__pack_mask(jobq__buf *out)
{
    jobq__pack_string(out, JOBQ__HIDDEN, strlen(JOBQ__HIDDEN));
}

void jobq__pack_digest(jobq__buf *out, jobq_slice text)
{
    char mask[DIGEST_MASK_LENGTH];

    if (format_digest(mask, text))
        jobq__pack_string(out, mask, sizeof(mask));
    else
        jobq__pack_mask(out);
}

bool jobq__token_is_mask(const jobq_token *token)
{
    const char *p = token->as.text.p;

    if (jobq__token_has_prefix(token, JOBQ__HIDDEN))
        return token->as.text.n == strlen(JOBQ__HIDDEN);
    return jobq__token_has_prefix(token, DIGEST_PREFIX) && token->as.text.n == DIGEST_MASK_LENGTH &&
           jobq__hex_digit(p[DIGEST_MASK_LENGTH - 2]) >= 0 && p[DIGEST_MASK_LENGTH - 1] == ')';
}

bool jobq__mask_has_digest_of(const jobq_token *mask, jobq_slice text)
{
    char expected[DIGEST_MASK_LENGTH];

    return mask->as.text.n == sizeof(expected) && format_digest(expected, text) &&
           memcmp(mask->as.text.p, expected, sizeof(expected)) == 0;
}
