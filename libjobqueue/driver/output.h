/* SPDX-License-Identifier: MIT
 *
 * Helpers with which drivers build statements for the application's own transaction. All output is
 * allocated in the request's `out` batch.
 */
#ifndef JOBQ_DRIVER_OUTPUT_H
#define JOBQ_DRIVER_OUTPUT_H

#include "driver/driver.h"

/* Returns the id of the database in which a push statement must run, or NULL for any. */
static inline jobq_param jobq__tx_database_id(const jobq_tx_params *r)
{
    return r->database ? (jobq_param){.type = JOBQ_PARAM_INT, .integer = r->database->id}
                       : (jobq_param){.type = JOBQ_PARAM_NULL};
}
/* Encodes bytes as "\x..." in the batch. An absent slice becomes NULL. Sets *out_of_memory if the
 * allocation fails. */
jobq_param jobq__tx_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory);
/* Copies the SQL and its parameters into r->statement. Returns 0 or JOBQ_ENOMEM. */
int jobq__tx_set_statement(jobq_tx_params *r, const char *text, const jobq_param *params,
                           size_t count);

#endif
