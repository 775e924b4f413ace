/* SPDX-License-Identifier: MIT
 *
 * Encoders and decoders that one file of the driver provides for the queries of another. The "read"
 * functions consume their own elements of `summary`, an array of integers in the result.
 */
#ifndef JOBQ_DRIVER_PGSQL_QUERY_PARTS_H
#define JOBQ_DRIVER_PGSQL_QUERY_PARTS_H

#include "driver/pgsql/client/statement.h"

/* ---- new jobs (push.c) ----------------------------------------------------------------------- */

/* Encodes a due time: 0 is now, a positive value is a time and a negative one is a delay. */
int64_t jobq__pgsql_encode_due(const jobq_push *item);
/* Adds the parameters of the stored function push_items(). `count` may be 0. */
void jobq__pgsql_add_push_batch(pgsql_params *args, const jobq_push *items, size_t count);
/* Sets the result of each item from the rows of push_items(). */
void jobq__pgsql_read_push_batch(const PGresult *res, jobq_push *items, size_t count);

/* ---- an exchange (lease.c, settle.c, reserve.c) ---------------------------------------------- */

void jobq__pgsql_add_running(pgsql_params *args, const jobq_lease_token *running, size_t count);
/* Includes their failure hooks. */
void jobq__pgsql_add_settlements(pgsql_params *args, const jobq_exchange *exchange);
/* Reads the reserved jobs into exchange->out, and from the summary how each queue was scanned. */
int jobq__pgsql_read_reserved(pgsql_store *store, PGresult *res, pgsql_array *summary,
                              jobq_exchange *exchange, size_t queue_count, int64_t nonce);
/* Sets the result of each settlement from the rest of the summary, so it must be called last. */
int jobq__pgsql_read_settled(pgsql_array *summary, jobq_exchange *exchange);

/* ---- failure hooks (push.c) ------------------------------------------------------------------ */

/* A query that fails or cancels jobs takes their hooks as two flat arrays, one of numbers and one
 * of strings. */

/* These append one hook to the array that was added last. `position` says which of the query's jobs
 * the hook belongs to, counting from 1. */
void jobq__pgsql_append_hook_numbers(pgsql_params *args, int64_t position, const jobq_push *hook);
void jobq__pgsql_append_hook_strings(pgsql_params *args, const jobq_push *hook);

/* ---- the coordinator (kv.c) ------------------------------------------------------------------ */

/* Consumes three elements. */
jobq_queue_status jobq__pgsql_read_status(pgsql_array *summary);
/* Adds two parameters: the keys and the values. */
void jobq__pgsql_add_writes(pgsql_params *args, const jobq_kv *writes, size_t count);

#endif
