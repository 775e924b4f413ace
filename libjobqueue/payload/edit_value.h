/* SPDX-License-Identifier: MIT
 *
 * Parses the new value that an operator has typed for a job's argument. The functions return 0 or
 * an error code, which is JOBQ_EINVAL for invalid text.
 */
#ifndef JOBQ_PAYLOAD_EDIT_VALUE_H
#define JOBQ_PAYLOAD_EDIT_VALUE_H

#include "payload/split.h"

/* Sets entry->new_value, which is allocated in the arena. If `is_json`, the text may be any JSON.
 * Otherwise it must be a value of the entry's current type. */
int jobq__edit_set_value(jobq__arena *arena, jobq__entry *entry, const char *text, bool is_json);

int jobq__edit_check_json(const char *name, const char *json, size_t n);

#endif
