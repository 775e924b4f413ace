/* SPDX-License-Identifier: MIT
 *
 * Keeps secrets out of a job's stored errors and log. It masks each secret that this process has
 * revealed (decrypted) since the job's attempt began.
 *
 * The secrets belong to the process, because the code that reveals one need not know its job: it
 * may run in another thread, or for several reserved jobs. All functions are thread-safe.
 */
#ifndef JOBQ_CORE_JOB_SECRETS_H
#define JOBQ_CORE_JOB_SECRETS_H

#include "util/buf.h"

/* Beyond either bound, the secrets that were revealed least recently are forgotten. */
enum { JOBQ__SECRETS_MAX = 1024, JOBQ__SECRETS_MAX_BYTES = 4 << 20 };

/* Call this when an attempt begins. It increments a counter, the epoch, and returns the value that
 * the attempt passes to jobq__secrets_mask. */
uint64_t jobq__secrets_begin_epoch(void);
/* Replaces the secrets that were revealed in `epoch` or later by "***". Returns `text` itself or a
 * copy in `arena`. If memory runs out, the whole text is replaced. */
jobq_slice jobq__secrets_mask(uint64_t epoch, jobq_slice text, jobq__arena *arena);

#endif
