/* SPDX-License-Identifier: MIT
 *
 * What the DSN parser, its aliases and the masking of passwords share.
 */
#ifndef JOBQ_DRIVER_DSN_H
#define JOBQ_DRIVER_DSN_H

#include "driver/driver.h"

enum { JOBQ__DSN_MAX_OPTIONS = 64 };

/* The decoded query string. The two extra items are for `tls` and `verify`, which
 * jobq__dsn_translate may add. */
typedef struct {
    jobq_driver_option items[JOBQ__DSN_MAX_OPTIONS + 2];
    size_t count;
} jobq__dsn_options;

/* The length of the scheme before the first colon, or 0 if the string has no scheme. */
size_t jobq__dsn_scheme_length(const char *dsn);

/* Rewrites the scheme and the options of other libraries to ours, in place. Sets config->verify to
 * false if such an option asks for TLS without verification. Returns 0 or JOBQ_ECONF. */
int jobq__dsn_translate(jobq_driver_config *config, jobq__dsn_options *options);

/* Whether the text ends with the name of an option that holds a password. */
bool jobq__dsn_is_password_name(const char *p, size_t n);

/* Replaces the passwords with "***" in a URL that starts anywhere in the string, in place. The
 * string never grows, and the bytes that become unused are zeroed. */
void jobq__dsn_mask_within(char *text);

#endif
