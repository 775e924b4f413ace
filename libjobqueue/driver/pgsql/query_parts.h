/* SPDX-License-Identifier: MIT
 *
 * Encoders and decoders that one file of the driver provides for the queries of another.
 *
 * One query can do several things. An "exchange", for example, stores the outcomes of a worker's
 * finished jobs ("settlements") and reserves its next jobs. Each part has an "add" function for its
 * parameters and a "read" function for its results. The parts share one array of integers in the
 * result, the `summary`, from which each consumes its own elements.
 *
 * The coordinator is the code that applies limits and advances chains and batches. It reads job
 * events from a table, the journal.
 */
#ifndef JOBQ_DRIVER_PGSQL_QUERY_PARTS_H
#define JOBQ_DRIVER_PGSQL_QUERY_PARTS_H

#include "driver/pgsql/client/call.h"

/* push.c. Encodes a due time: 0 is now, a positive value is a time and a negative one is a
 * delay. */
int64_t jobq__pgsql_encode_due(const jobq_push *item);
/* push.c. Adds the parameters of the stored function push_items(). `count` may be 0. */
void jobq__pgsql_add_push_batch(pgsql_params *args, const jobq_push *items, size_t count);
/* push.c. Sets the result of each item from the rows of push_items(). */
void jobq__pgsql_read_push_batch(const PGresult *res, jobq_push *items, size_t count);

/* kv_commit.c. Adds two parameters: the keys and the values. */
void jobq__pgsql_add_writes(pgsql_params *args, const jobq_kv *writes, size_t count);
/* journal.c. Reads an entry from a row of kv_read(). Returns false if out of memory. */
bool jobq__pgsql_read_entry(const PGresult *res, int row, jobq_batch *out,
                            jobq_journal_entry *entry);
/* journal.c. Adds the parameters that identify the journal entries which the commit deletes. */
void jobq__pgsql_add_deleted_entries(pgsql_params *args, const jobq_kv_commit *commit);
/* journal.c. Reads whether a queue needs the coordinator, from three integers: flags (-1 = not
 * reported), due_at_ms and claimed_until_ms. */
jobq_queue_status jobq__pgsql_read_status(pgsql_array *summary);

/* settle.c. Adds the parameters that describe the exchange's settlements and failure hooks. */
void jobq__pgsql_add_settlements(pgsql_params *args, const jobq_exchange *exchange);
/* settle_series.c. Whether the server can apply two consecutive settlements together. */
bool jobq__pgsql_are_same_series(const jobq_settlement *a, const jobq_settlement *b);

/* failure_hooks.c. A hook is the job that runs a `failed` callback. These append one hook to the
 * array hook_numbers or hook_strings. */
void jobq__pgsql_append_hook_numbers(pgsql_params *args, int64_t position, const jobq_push *hook);
void jobq__pgsql_append_hook_strings(pgsql_params *args, const jobq_push *hook);
/* failure_hooks.c. Adds both arrays for cancelled jobs. */
void jobq__pgsql_add_failure_hooks(pgsql_params *args, const jobq_cancel_params *jobs,
                                   size_t count);
/* settle_results.c. Sets the result of each settlement from the end of the summary. */
int jobq__pgsql_read_settled(pgsql_array *summary, jobq_exchange *exchange);

/* reserve.c. Reads the reserved jobs, and from the summary the epoch and duration of each queue's
 * scan. */
int jobq__pgsql_read_reserved(pgsql_store *store, PGresult *res, pgsql_array *summary,
                              jobq_exchange *exchange, size_t queue_count, int64_t nonce);
/* lease.c. Adds the jobs that the worker has started: running_seqs and running_nonces. */
void jobq__pgsql_add_running(pgsql_params *args, const jobq_lease_token *running, size_t count);

#endif
