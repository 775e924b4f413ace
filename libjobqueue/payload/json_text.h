/* SPDX-License-Identifier: MIT
 *
 * Locale-independent parsing and formatting of JSON numbers, strings, RFC 3339 times and base64.
 */
#ifndef JOBQ_PAYLOAD_JSON_TEXT_H
#define JOBQ_PAYLOAD_JSON_TEXT_H

#include <jobqueue/payload.h>

#include "util/buf.h"

/* Types that JSON lacks are written as tagged values: objects whose only key is "$bytes",
 * "$time", "$double" or "$map". */
enum {
    JOBQ__JSON_TAG_NONE,
    JOBQ__JSON_TAG_BYTES,
    JOBQ__JSON_TAG_TIME,
    JOBQ__JSON_TAG_DOUBLE,
    JOBQ__JSON_TAG_MAP
};
int jobq__json_tag(const char *key, size_t n);

/* Returns the length of the JSON number at p, or 0 if it is invalid. *is_integer is set if it has
 * no fraction or exponent, and *truncated if the input ends prematurely. */
size_t jobq__json_number_length(const char *p, size_t n, bool *is_integer, bool *truncated);
/* Converts a well-formed JSON integer. Returns false outside -2^63 .. 2^64-1. */
bool jobq__json_integer(const char *p, size_t n, jobq_token *out);
/* Appends the shortest representation that round-trips, always with a fraction or exponent. The
 * value must be finite. */
void jobq__json_add_double(jobq__buf *out, double value);

/* Converts the first character at p for a string literal, and returns the bytes consumed. Control
 * characters, also those above 0x7e, and line separators are escaped, so that the text is safe on a
 * terminal. An invalid byte becomes U+FFFD. */
enum { JOBQ__JSON_ESCAPE_SIZE = 8 };
size_t jobq__json_escape(const char *p, size_t n, char out[JOBQ__JSON_ESCAPE_SIZE]);
/* Appends a string literal, truncated once it is `limit` bytes long. */
void jobq__json_add_string(jobq__buf *out, const char *p, size_t n, size_t limit);
/* Decodes and appends the escape sequence at p, which points to the backslash. Returns the bytes
 * consumed, or 0 for an invalid escape or a lone surrogate. */
size_t jobq__json_unescape(jobq__buf *out, const char *p, size_t n);

/* RFC 3339; years outside 0000 .. 9999 carry a sign and up to 12 digits. At most 9 digits of a
 * second. The offset may have seconds, and a zone may follow in brackets, as in RFC 9557. The
 * parsed zone points into the input. */
bool jobq__rfc3339_parse(const char *p, size_t n, jobq_timestamp *out);
void jobq__rfc3339_add(jobq__buf *out, const jobq_timestamp *time);
/* The MessagePack extension type that holds this text, for a timestamp that is not in UTC. */
enum { JOBQ__EXT_ZONED_TIME = 1 };

/* Strict, padded base64 (RFC 4648 section 4); decoding may overwrite its input. */
bool jobq__base64_decode(char *out, const char *p, size_t n, size_t *n_out);
void jobq__base64_add(jobq__buf *out, const void *p, size_t n);

#endif
