/* SPDX-License-Identifier: MIT
 *
 * Locale-independent parsing and formatting of JSON numbers, strings and RFC 3339 times.
 */
#ifndef JOBQ_PAYLOAD_JSON_TEXT_H
#define JOBQ_PAYLOAD_JSON_TEXT_H

#include <jobqueue/payload.h>

#include "util/buf.h"

/* ---- tagged values --------------------------------------------------------------------------- */

/* Types that JSON lacks are written as tagged values: objects whose only key is "$bytes",
 * "$time", "$double" or "$map". For example, the binary string "hi" is {"$bytes": "aGk="}. */
enum {
    JOBQ__JSON_TAG_NONE,
    JOBQ__JSON_TAG_BYTES,
    JOBQ__JSON_TAG_TIME,
    JOBQ__JSON_TAG_DOUBLE,
    JOBQ__JSON_TAG_MAP
};
int jobq__json_tag(const char *key, size_t n);

/* ---- numbers --------------------------------------------------------------------------------- */

/* Returns the length of the JSON number at p, or 0 if it is invalid. *is_integer is set if it has
 * no fraction or exponent, and *truncated if the input ends prematurely. */
size_t jobq__json_number_length(const char *p, size_t n, bool *is_integer, bool *truncated);
/* Converts a well-formed JSON integer. Returns false outside -2^63 .. 2^64-1. */
bool jobq__json_integer(const char *p, size_t n, jobq_token *out);
/* Appends the shortest representation that round-trips, always with a fraction or exponent. The
 * value must be finite. */
void jobq__json_add_double(jobq__buf *out, double value);

/* ---- strings --------------------------------------------------------------------------------- */

enum { JOBQ__JSON_ESCAPE_SIZE = 8 };
/* Writes the first UTF-8 character at p to `out`, in the form that it has inside a JSON string, and
 * returns the bytes consumed. All control characters and line separators are escaped, even where
 * JSON allows them, so that the text is safe on a terminal. An invalid byte becomes U+FFFD. */
size_t jobq__json_escape(const char *p, size_t n, char out[JOBQ__JSON_ESCAPE_SIZE]);
/* Appends a quoted JSON string. Once `limit` bytes are written, the rest of the text is dropped. */
void jobq__json_add_string(jobq__buf *out, const char *p, size_t n, size_t limit);
/* Decodes and appends the escape sequence at p, which points to the backslash. Returns the bytes
 * consumed, or 0 for an invalid escape or a lone surrogate. */
size_t jobq__json_unescape(jobq__buf *out, const char *p, size_t n);

/* ---- times ----------------------------------------------------------------------------------- */

/* Parses a time such as "2024-05-01T12:00:00.5+02:00", with up to 9 decimal places. Returns false
 * if it is invalid. It accepts these additions to RFC 3339:
 * - A year outside 0000 .. 9999 has a sign and up to 12 digits.
 * - The offset may have seconds.
 * - A zone such as "[Europe/Paris]" may follow (RFC 9557). The zone in *out points into the
 *   input. */
bool jobq__rfc3339_parse(const char *p, size_t n, jobq_timestamp *out);
/* For a time that a person gives. The seconds may be missing, and the offset may follow a space and
 * be "+0100", "+01" or "UTC". Payloads keep to the strict format, which all versions read. */
bool jobq__rfc3339_parse_lenient(const char *p, size_t n, jobq_timestamp *out);
/* Appends a time in the strict format, without quotes. */
void jobq__rfc3339_add(jobq__buf *out, const jobq_timestamp *time);
/* MessagePack's own timestamp has no zone. A time that is not in UTC is therefore stored as the
 * text above, in an extension value of this type. */
enum { JOBQ__EXT_ZONED_TIME = 1 };

#endif
