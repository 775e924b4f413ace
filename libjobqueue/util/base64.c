/* SPDX-License-Identifier: MIT */
#include "util/base64.h"

#include <openssl/evp.h>
#include <stdint.h>
#include <string.h>

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static size_t padding_length(const char *p, size_t n)
{
    size_t length = 0;

    while (length < 2 && length < n && p[n - 1 - length] == '=')
        length++;
    return length;
}

/* EVP_DecodeBlock would accept "=" within the text, and unused bits that are not 0. */
bool jobq__base64_decode(char *out, const char *p, size_t n, size_t *n_out)
{
    const size_t padding = padding_length(p, n);
    size_t used = 0;
    uint32_t bits = 0;

    if (n % 4)
        return false;
    for (size_t i = 0; i < n - padding; i++) {
        const char *digit = memchr(alphabet, p[i], sizeof(alphabet) - 1);

        if (!digit)
            return false;
        bits = bits << 6 | (uint32_t)(digit - alphabet);
        /* In a group of four digits, each one after the first completes a byte, and leaves 4, 2 or
         * 0 bits for the next. */
        if (i % 4)
            out[used++] = (char)(bits >> (6 - 2 * (i % 4)));
    }
    if (padding && (bits & (padding == 1 ? 3u : 15u)))
        return false; /* the unused bits of the last digit must be 0 */
    *n_out = used;
    return true;
}

void jobq__base64_encode(char *out, const void *p, size_t n)
{
    EVP_EncodeBlock((unsigned char *)out, p, (int)n);
}

void jobq__base64_add(jobq__buf *out, const void *p, size_t n)
{
    const size_t length = jobq__base64_length(n);

    if (length == 0 || !jobq__buf_reserve(out, length + 1))
        return;
    jobq__base64_encode(out->p + out->n, p, n);
    out->n += length;
}
