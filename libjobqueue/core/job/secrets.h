/* SPDX-License-Identifier: MIT
 *
 * Masks the secrets that this process has revealed since an attempt began.
 *
 * The secrets belong to the process, because the code that reveals one need not know its job: it
 * may run in another thread, or for several reserved jobs. All functions are thread-safe.
 */
#ifndef JOBQ_CORE_JOB_SECRETS_H
#define JOBQ_CORE_JOB_SECRETS_H

#include "util/buf.h"

/* Beyond either bound, the secrets that were revealed least recently are forgotten. */
enum { JOBQ__SECRETS_MAX = 1024, JOBQ__SECRETS_MAX_BYTES = 4 << 20 };

/* Starts an epoch, which is the time until the next attempt begins, and returns its number. */
uint64_t jobq__secrets_begin_epoch(void);
/* Replaces the secrets that were revealed in `epoch` or later by "***". Returns `text` itself or a
 * copy in `arena`. If memory runs out, the whole text is replaced. */
jobq_slice jobq__secrets_mask(uint64_t epoch, jobq_slice text, jobq__arena *arena);

#endif
