/* SPDX-License-Identifier: MIT
 *
 * The audit checks that every job of a store is in exactly one state. It reads a queue with one
 * statement or script on the store's own connection, so concurrent work causes no false reports.
 */
#ifndef TESTS_AUDIT_AUDIT_H
#define TESTS_AUDIT_AUDIT_H

#include "driver/driver.h"

/* Returns "ID/STATES " for each inconsistent job of the queue, or of all queues if `queue` is NULL,
 * or the error message if the store cannot be read. The string is valid until the next call.
 *
 * STATES is the sum of 1 (ready), 2 (delayed), 4 (reserved), 8 (done), 16 (dead) and 32 (blocked).
 * A "!" follows it if the job is reserved by a worker that has no record. The ID "#N" stands for a
 * row whose job, with the primary key N, is missing. */
const char *audit_store(jobq__store *store, const char *queue);

#endif
