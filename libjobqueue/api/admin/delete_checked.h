/* SPDX-License-Identifier: MIT
 *
 * Deletes stored jobs by id, unless that would lose a pending compensation, such as a refund.
 */
#ifndef JOBQ_API_ADMIN_DELETE_CHECKED_H
#define JOBQ_API_ADMIN_DELETE_CHECKED_H

#include "driver/driver.h"

/* Deletes the jobs in request->ids, which must be distinct, and cancels their child jobs. Writes
 * one of these to request->results for each id:
 *
 *     0                 the job was deleted
 *     JOBQ_ENOTFOUND    it is not in one of request->states, or a worker has it
 *     JOBQ_EINCOMPLETE  it has a pending compensation ("undo"), and `without_undo` is false
 *
 * Returns 0 or an error code. */
int jobq__delete_checked(jobq__store *store, const jobq_update_params *request, bool without_undo);

#endif
