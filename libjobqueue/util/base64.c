/* SPDX-License-Identifier: MIT */
#include "util/base64.h"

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
    const unsigned char *in = p;

    for (size_t i = 0; i < n; i += 3) {
        size_t have = n - i < 3 ? n - i : 3;
        uint32_t bits = (uint32_t)in[i] << 16 | (have > 1 ? (uint32_t)in[i + 1] << 8 : 0) |
                        (have > 2 ? in[i + 2] : 0);

        /* 1, 2 or 3 bytes need 2, 3 or 4 digits of 6 bits. The rest of the group is padding. */
        for (size_t k = 0; k < 4; k++)
            *out++ = k <= have ? alphabet[(bits >> (18 - 6 * k)) & 63] : '=';
    }
}

void jobq__base64_add(jobq__buf *out, const void *p, size_t n)
{
    const size_t length = jobq__base64_length(n);

    if (length == 0 || !jobq__buf_reserve(out, length))
        return;
    jobq__base64_encode(out->p + out->n, p, n);
    out->n += length;
}
