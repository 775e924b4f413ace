/* SPDX-License-Identifier: MIT
 *
 * Builds the output of tx_statement in the request's batch.
 */
#ifndef JOBQ_DRIVER_OUTPUT_H
#define JOBQ_DRIVER_OUTPUT_H

#include "driver/driver.h"

/* Returns the id of the store's database as a parameter, with which a push statement checks that
 * the application runs it in the right database. SQL NULL skips that check. */
static inline jobq_param jobq__tx_database_id(const jobq_tx_params *request)
{
    return request->database ? (jobq_param){.type = JOBQ_PARAM_TEXT,
                                            .bytes = jobq__slice_text(request->database->id)}
                             : (jobq_param){.type = JOBQ_PARAM_NULL};
}
/* Encodes bytes as "\x00ff", or SQL NULL if absent. Sets *out_of_memory on failure and never clears
 * it, so a caller can check once after several calls. */
jobq_param jobq__tx_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory);
/* Copies the SQL and its parameters into request->statement. Returns 0 or JOBQ_ENOMEM. */
int jobq__tx_set_statement(jobq_tx_params *request, const char *text, const jobq_param *params,
                           size_t count);

#endif
