/* SPDX-License-Identifier: MIT
 *
 * The translation of aliases in a DSN, and masking within a text. driver.h declares the parser.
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

/* Rewrites the scheme and the options of other libraries to ours, in place. Sets config->verify to
 * false if such an option asks for TLS without verification. Returns 0 or JOBQ_ECONF. */
int jobq__dsn_translate(jobq_driver_config *config, jobq__dsn_options *options);

/* Replaces the passwords with "***" in a URL that starts anywhere in the string, in place. The
 * string never grows, and the bytes that become unused are zeroed. */
void jobq__dsn_mask_within(char *text);

#endif
