/* SPDX-License-Identifier: MIT
 *
 * Pages through a queue's journal, and validates its entries.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_JOURNAL_H
#define JOBQ_ORCHESTRATION_COORDINATOR_JOURNAL_H

#include "orchestration/coordinator/txn/round.h"

/* The page sizes. Each entry may change several keys, and all changes must fit into one commit
 * (JOBQ_KV_MAX_KEYS). */
enum { JOBQ__JOURNAL_PAGE = 500, JOBQ__ARRIVAL_PAGE = 500 };

void jobq__journal_prefetch_cursor(jobq__txn *txn);
void jobq__journal_resume_at_cursor(jobq__txn *txn, jobq_kv_read *read);
/* Makes the commit delete the first `count` entries of `read`, counting the arrivals first, and
 * moves the cursor. */
void jobq__journal_consume(jobq__txn *txn, const jobq_kv_read *read, size_t count);

/* Validates and copies an entry, and removes a message's checksum from the copy. Returns false if
 * the entry is unreadable. */
bool jobq__journal_decode_entry(const jobq_journal_entry *entry, jobq_journal_entry *copy_out);

#endif
