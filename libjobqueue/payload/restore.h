/* SPDX-License-Identifier: MIT
 *
 * An operator edits a copy of a value that has masks (redact.h). This puts the real values back.
 */
#ifndef JOBQ_PAYLOAD_RESTORE_H
#define JOBQ_PAYLOAD_RESTORE_H

#include "util/buf.h"

/* Appends an edited result of jobq__value_redact, with the values of `original` in place of the
 * masks. Returns false if it is unclear which value a mask stands for: it has another key than
 * before, or is in a list that was changed. */
bool jobq__value_restore(const char *sensitive, const char *name, jobq_slice original,
                         jobq_slice edited, jobq__buf *out);

#endif
