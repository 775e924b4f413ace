/* SPDX-License-Identifier: MIT
 *
 * The parts of settling jobs individually.
 */
#ifndef JOBQ_DRIVER_MYSQL_SETTLE_H
#define JOBQ_DRIVER_MYSQL_SETTLE_H

#include "driver/mysql/mysql.h"

/* Applies the settlements in order, and sets the `result` of each. If a successor gets its unique
 * key, *next_due is lowered to its due time. */
int jobq__mysql_settle_each(mysql_store *store, jobq_settlement *const *settlements, size_t count,
                            int64_t worker, int64_t *next_due);

void jobq__mysql_journal_settlement(mysql_store *store, const jobq_settlement *settlement,
                                    mysql_journal_job *job, bool is_cancelled,
                                    int64_t retry_delay_ms);

static inline bool has_new_payload(const jobq_settlement *settlement)
{
    return settlement->body.p != NULL;
}

/* The most jobs in a statement that has a list of values for each column. The server searches those
 * lists once for each job, so the cost grows quadratically. */
enum { MAX_JOBS_WITH_DATA = 64 };

/* Collects adjacent settlements of the same kind, so that three retries in a row, for example, take
 * one UPDATE. It must be flushed before any statement that depends on it, and at the end. */
typedef struct {
    size_t count;
    int64_t *seqs;               /* the caller provides room for all settlements */
    const jobq_settlement *last; /* supplies what all share, such as the kind and the retention */

    /* The values of each job. Unused if the statement stores none, as in a DELETE. */
    jobq_slice results[MAX_JOBS_WITH_DATA], errors[MAX_JOBS_WITH_DATA];
    jobq_slice histories[MAX_JOBS_WITH_DATA];
    int64_t delays[MAX_JOBS_WITH_DATA];
} shared_statement;

int jobq__mysql_shared_add(mysql_store *store, shared_statement *shared,
                           const jobq_settlement *settlement, int64_t seq, jobq_slice history,
                           int64_t retry_delay_ms);
int jobq__mysql_shared_flush(mysql_store *store, shared_statement *shared);

#endif
