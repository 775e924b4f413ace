/* SPDX-License-Identifier: MIT
 *
 * Makes tags and unique keys storable. They often contain what a user has typed, which must not
 * fail a push. Applying a function to its own result changes nothing.
 */
#ifndef JOBQ_CONFIG_CLEAN_H
#define JOBQ_CONFIG_CLEAN_H

#include <jobqueue/statement.h>

#include "config/values.h"

enum { JOBQ__UNIQUE_MAX_BYTES = 255 };

/* Returns the UTF-8 key, or a shortened one in `out` if it is too long. */
jobq_slice jobq__shorten_key(jobq_slice key, char out[JOBQ__UNIQUE_MAX_BYTES]);

/* Trims the tag, replaces commas and control characters by spaces and invalid bytes by "?", and
 * shortens it like a key. The result may be empty. It is the tag itself, or is in `out`. */
jobq_slice jobq__clean_tag(jobq_slice tag, char out[JOBQ__TAG_MAX_BYTES]);

#endif
