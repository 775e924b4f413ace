/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes a queue's journal and status.
 */
#ifndef JOBQ_DRIVER_REDIS_JOURNAL_H
#define JOBQ_DRIVER_REDIS_JOURNAL_H

#include "driver/redis/store.h"

/* Decodes the entries and the arrivals from the reply of kv_read.lua. */
int jobq__redis_read_journal(rds_store *store, const rds_reply *entries, const rds_reply *arrivals,
                             jobq_kv_read *params);
/* Adds the two lists of kv_commit.lua that name the entries and the arrivals to delete. */
void jobq__redis_add_journal_deletions(rds_conn *conn, const jobq_kv_commit *commit);
void jobq__redis_write_journal_entry(jobq__buf *out, const jobq_journal_entry *entry);
jobq_queue_status jobq__redis_next_status(rds_iter *iter);

#endif
