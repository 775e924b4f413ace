/* SPDX-License-Identifier: MIT
 *
 * Locale-independent string helpers: UTF-8, sanitizing, number parsing and spelling suggestions.
 */
#ifndef JOBQ_UTIL_STR_H
#define JOBQ_UTIL_STR_H

#include <jobqueue/common.h>
#include <jobqueue/statement.h>

#include <stdarg.h>

bool jobq__utf8_valid(const char *p, size_t n);
/* Length of the well-formed UTF-8 sequence at p, 0 when there is none. */
size_t jobq__utf8_step(const char *p, size_t n);
/* The longest prefix of at most `max` bytes that does not cut a character. */
size_t jobq__utf8_truncate(const char *p, size_t n, size_t max);

/* Copies for display: at most size - 1 bytes and NUL, never a cut character; control characters
 * become spaces, bytes that are not UTF-8 become '?'. Returns the length. */
size_t jobq__str_one_line(char *out, size_t size, const char *p, size_t n);
/* Copies a string for storage. Invalid UTF-8 and ASCII control characters other than newline and
 * tab are escaped as "\xNN". Returns the length; *consumed_out is the number of input bytes that
 * fit. */
size_t jobq__str_escape(char *out, size_t size, const char *p, size_t n, size_t *consumed_out);

/* UTF-8's byte order mark, with which Windows programs begin a text file. */
#define JOBQ__BOM "\xef\xbb\xbf"
/* Returns the text without its byte order mark, if it has one. */
jobq_slice jobq__str_skip_bom(const char *p, size_t n);
/* Also removes the spaces, tabs and line ends around the text. */
jobq_slice jobq__str_trim(const char *p, size_t n);

/* Whether a list, separated by spaces or commas, contains the n-byte name. */
bool jobq__str_list_contains(const char *list, const char *name, size_t n);
int jobq__hex_digit(char c); /* 0 to 15, or -1 if `c` is not a hexadecimal digit */
/* Decodes %XX in place. Returns false for an invalid escape or %00. */
bool jobq__percent_decode(char *text);
/* Parse the entire string as a number. Return false for whitespace, a leading '+', hexadecimal,
 * overflow or NaN. */
bool jobq__str_int(const char *p, size_t n, int64_t *out);
bool jobq__str_double(const char *p, size_t n, double *out);
/* Parses a number of bytes with an optional unit, in any case. kB, MB and GB are powers of 1000.
 * KiB, MiB and GiB are powers of 1024, and so are PHP's K, M and G and Kubernetes' Ki, Mi and Gi.
 * Returns false for anything else, or for less than one byte. */
bool jobq__str_size(const char *p, size_t n, int64_t *bytes_out);
/* Parses a number of megabytes of 2^20 bytes, or a size with one of those units. Here they are all
 * powers of 1024, so that "128MB" is 128. It rounds up, because 0 would mean "no limit". */
bool jobq__str_megabytes(const char *p, size_t n, int64_t *megabytes_out);
#define JOBQ__SIZE_FORMAT "a size of at least 1 byte, such as 5000, 100kB or 1.5MB"
/* Equivalent to "%.*g" and strtod in the C locale. 17 digits are enough to round-trip. */
void jobq__str_put_double(char out[40], int digits, double value);
double jobq__str_to_double(const char *text);
/* snprintf and vsnprintf in the C locale. Always use these to format floating-point numbers. */
int jobq__format(char *out, size_t size, const char *fmt, ...) JOBQ_PRINTF(3, 4);
int jobq__vformat(char *out, size_t size, const char *fmt, va_list args) JOBQ_PRINTF(3, 0);

/* Returns "" if n is 1, and "s" otherwise. */
const char *jobq__plural(int64_t n);

/* Suggests a candidate for a misspelled name, ignoring case. A unique prefix match is preferred,
 * then the closest candidate that differs in at most a third of the letters. Returns NULL if there
 * is none. `next` returns the i-th candidate, or NULL past the end. */
const char *jobq__str_nearest(const char *name, const char *(*next)(void *user_data, size_t i),
                              void *user_data);
/* Joins the candidates as "a, b, c", stopping at the first that does not fit. */
void jobq__str_list(char *out, size_t size, const char *(*next)(void *user_data, size_t i),
                    void *user_data);

static inline unsigned char jobq__to_lower(char c)
{
    return (unsigned char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

static inline bool jobq__is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Whether the n bytes equal or contain the text, ignoring the case of ASCII letters. */
bool jobq__str_iequal(const char *p, size_t n, const char *text);
bool jobq__str_icontains(const char *p, size_t n, const char *text);

/* Writes 2 * n lowercase digits, without a NUL. */
static inline void jobq__put_hex(char *out, const unsigned char *bytes, size_t n)
{
    static const char digits[] = "0123456789abcdef";

    for (size_t i = 0; i < n; i++) {
        out[2 * i] = digits[bytes[i] >> 4];
        out[2 * i + 1] = digits[bytes[i] & 15];
    }
}

/* Whether `path` is `directory` or below it. It compares only the text. */
bool jobq__path_is_within(const char *path, const char *directory);

#endif
