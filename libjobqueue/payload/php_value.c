/* SPDX-License-Identifier: MIT
 *
 * A value begins with a letter for its type:
 *
 *     N;   b:1;   i:42;   d:1.5;   r:2;   R:2;      null, scalars and references
 *     s:3:"Ada";   E:9:"Suit:Club";                 a string, and the case of an enum
 *     a:1:{KEY VALUE}   O:4:"User":1:{KEY VALUE}    an array, and an object
 *     C:4:"User":3:{...}                            an object with a format of its own
 */
#include "payload/php_value.h"

#include <jobqueue/payload.h>
#include <string.h>

#include "payload/packer.h"
#include "util/str.h"

bool jobq__is_php_value(const char *bytes, size_t n)
{
    return n > 2 && (*bytes == 'O' || *bytes == 'a' || *bytes == 's') && bytes[1] == ':' &&
           jobq__is_digit(bytes[2]);
}

size_t jobq__php_value_strip_slashes(char *bytes, size_t n)
{
    const char *quote = memchr(bytes, '"', n);
    size_t length = 0;

    if (!quote || quote[-1] != '\\')
        return n;
    for (size_t i = 0; i < n; i++) {
        if (bytes[i] == '\\' && i + 1 < n) {
            i++;
            if (bytes[i] == '0')
                bytes[i] = '\0';
        }
        bytes[length++] = bytes[i];
    }
    return length;
}

/* ---- converting ------------------------------------------------------------------------------ */

/* The take_ functions advance *in past what they read, and return false if that is malformed. */

static bool take_bytes(jobq_slice *in, size_t n, jobq_slice *out)
{
    if (n > in->n)
        return false;
    *out = (jobq_slice){in->p, n};
    *in = (jobq_slice){(const char *)in->p + n, in->n - n};
    return true;
}

static bool skip(jobq_slice *in, char expected)
{
    jobq_slice byte;

    return take_bytes(in, 1, &byte) && *(const char *)byte.p == expected;
}

static bool take_until(jobq_slice *in, char end, jobq_slice *out)
{
    const char *found = memchr(in->p, end, in->n);

    return found && take_bytes(in, (size_t)(found - (const char *)in->p), out) && skip(in, end);
}

/* Reads "3:" and the opening character. */
static bool take_length(jobq_slice *in, char opening, size_t *length_out)
{
    jobq_slice digits;
    int64_t length;

    if (!take_until(in, ':', &digits) || !jobq__str_int(digits.p, digits.n, &length) ||
        length < 0 || (uint64_t)length > in->n)
        return false;
    *length_out = (size_t)length;
    return skip(in, opening);
}

/* Reads 3:"Ada" or 3:{Ada}. */
static bool take_enclosed(jobq_slice *in, char opening, char closing, jobq_slice *out)
{
    size_t n;

    return take_length(in, opening, &n) && take_bytes(in, n, out) && skip(in, closing);
}

static bool convert(jobq_slice *in, bool is_key, int depth, jobq__buf *out);

static bool convert_entries(jobq_slice *in, int depth, jobq__buf *out)
{
    msgpack_packer packer = jobq__packer(out);
    size_t count;

    if (depth == JOBQ_MAX_DEPTH || !take_length(in, '{', &count))
        return false;
    msgpack_pack_map(&packer, count);
    for (size_t i = 0; i < 2 * count; i++)
        if (!convert(in, /* is_key */ i % 2 == 0, depth + 1, out))
            return false;
    return skip(in, '}');
}

static bool convert_string(jobq_slice *in, bool is_key, jobq__buf *out)
{
    jobq_slice text;
    size_t start = 0;

    if (!take_enclosed(in, '"', '"', &text) || !skip(in, ';'))
        return false;
    /* The key of a private or protected property is "\0SCOPE\0NAME". */
    for (size_t i = 0; is_key && i < text.n; i++)
        if (((const char *)text.p)[i] == '\0')
            start = i + 1;
    jobq__pack_string(out, (const char *)text.p + start, text.n - start);
    return true;
}

static bool convert(jobq_slice *in, bool is_key, int depth, jobq__buf *out)
{
    msgpack_packer packer = jobq__packer(out);
    jobq_slice start, text;
    int64_t integer;
    char type;

    if (!take_bytes(in, strlen("N;"), &start))
        return false;
    type = *(const char *)start.p;
    if (type == 's')
        return convert_string(in, is_key, out);
    if ((type == 'O' || type == 'C') && !(take_enclosed(in, '"', '"', &text) && skip(in, ':')))
        return false;
    if (type == 'a' || type == 'O')
        return convert_entries(in, depth, out);
    if (type == 'i')
        return take_until(in, ';', &text) && jobq__str_int(text.p, text.n, &integer) &&
               msgpack_pack_int64(&packer, integer) == 0;

    msgpack_pack_nil(&packer);
    if (type == 'C')
        return take_enclosed(in, '{', '}', &text);
    return type == 'N' || take_until(in, ';', &text);
}

bool jobq__php_value_to_msgpack(jobq_slice serialized, jobq__buf *out)
{
    return convert(&serialized, /* is_key */ false, 0, out);
}
