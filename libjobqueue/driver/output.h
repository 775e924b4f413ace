/* SPDX-License-Identifier: MIT
 *
 * Helpers for pushing or completing a job in the application's own transaction. The driver does not
 * execute such a statement. It returns the SQL and the parameters, and the application runs them on
 * its own connection. All output is allocated in the request's `out` batch, which the caller owns.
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
/* Encodes bytes as "\x..." in the batch. A NULL pointer becomes SQL NULL. Sets *out_of_memory if
 * the allocation fails. */
jobq_param jobq__tx_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory);
/* Copies the SQL and its parameters into request->statement. Returns 0 or JOBQ_ENOMEM. */
int jobq__tx_set_statement(jobq_tx_params *request, const char *text, const jobq_param *params,
                           size_t count);

#endif
