/* SPDX-License-Identifier: MIT
 *
 * Decides what the history keeps of a done job's arguments (rule P6): numbers, booleans and ids.
 * Any other value becomes a mask (payload/mask.h), so that no readable text outlives the job.
 */
#ifndef JOBQ_CORE_METRICS_SUMMARY_ARGUMENTS_H
#define JOBQ_CORE_METRICS_SUMMARY_ARGUMENTS_H

#include "payload/header.h"

/* Returns the arguments as a MessagePack map of at most 2 KiB, or a NULL slice if memory runs out.
 * It points into `scratch`, which is reset. */
jobq_slice jobq__summary_arguments(const jobq__header *header, jobq_slice body, jobq__buf *scratch);

#endif
