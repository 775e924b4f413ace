/* SPDX-License-Identifier: MIT
 *
 * Deletes done jobs by id, with their entries in the history of done jobs.
 */
#ifndef JOBQ_API_ADMIN_DELETE_DONE_H
#define JOBQ_API_ADMIN_DELETE_DONE_H

#include "driver/driver.h"

/* Continues a deletion that has tried the other states. Each id whose entry in request->results is
 * JOBQ_ENOTFOUND is looked for among the done jobs, and gets the result 0 if it is deleted. The ids
 * must be distinct. Returns 0 or an error code. */
int jobq__delete_done(jobq__store *store, const jobq_update_params *request);

#endif
