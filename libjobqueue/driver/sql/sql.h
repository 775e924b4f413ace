/* SPDX-License-Identifier: MIT
 *
 * Code shared by the SQLite, PostgreSQL and MySQL drivers. The drivers have different schemas and
 * therefore different SQL, but their administrative queries return the same columns. The included
 * headers declare the functions that read those results, and this one adds a few small helpers.
 * Pushing, reserving and acknowledging jobs stay in each driver.
 */
#ifndef JOBQ_DRIVER_SQL_H
#define JOBQ_DRIVER_SQL_H

#include "driver/sql/jobs.h"
#include "driver/sql/journal.h"
#include "driver/sql/stats.h"
#include "driver/sql/token.h"
#include "util/hash.h"

/* ---- ranks ----------------------------------------------------------------------------------- */

/* Jobs are delivered in ascending order of rank. Each priority has two ranks: the top priority 9
 * has 0 and 1, and priority 0 has 18 and 19. A job is pushed with the odd rank. An admission gives
 * it the even one, so that it does not wait a second time behind the ready jobs. */
enum { JOBQ__RANKS = 20 };

/* Returns the rank of a job that is not admitted. */
static inline int jobq__sql_rank(int priority)
{
    return 2 * (JOBQ__TOP_PRIORITY - priority) + 1;
}

static inline uint8_t jobq__sql_priority(int64_t rank)
{
    return (uint8_t)(JOBQ__TOP_PRIORITY - rank / 2);
}

/* ---- parameters ------------------------------------------------------------------------------ */

static inline jobq_param jobq__sql_integer(int64_t value)
{
    return (jobq_param){.type = JOBQ_PARAM_INT, .integer = value};
}

/* An absent slice becomes NULL. */
static inline jobq_param jobq__sql_string(jobq_slice value)
{
    return (jobq_param){.type = value.p ? JOBQ_PARAM_TEXT : JOBQ_PARAM_NULL, .bytes = value};
}

static inline jobq_param jobq__sql_blob(jobq_slice value)
{
    return (jobq_param){.type = value.p ? JOBQ_PARAM_BYTES : JOBQ_PARAM_NULL, .bytes = value};
}

/* Initializers for a driver's jobq_tx_dialect. Each driver defines these SQL_TX_* macros with its
 * own SQL. */
/* clang-format off */
#define JOBQ__SQL_TX_QUERIES \
    .database_get = SQL_TX_DATABASE_GET, \
    .capacity_get = SQL_TX_CAPACITY_GET, \
    .size_get = SQL_TX_SIZE_GET, \
    .key_get = SQL_TX_KEY_GET, \
    .keys_add = SQL_TX_KEYS_ADD, \
    .keys_add_row = SQL_TX_KEYS_ADD_ROW, \
    .key_swap = SQL_TX_KEY_SWAP, \
    .message_add = SQL_TX_MESSAGE_ADD, \
    .job_queue_get = SQL_TX_JOB_QUEUE_GET
/* clang-format on */

/* ---- settlements and waits ------------------------------------------------------------------- */

/* Settlements can share one UPDATE only if they store the same counters. `deliveries` does not
 * matter, because the store counts it. */
static inline bool jobq__sql_same_counters(const jobq_counters *a, const jobq_counters *b)
{
    return a->failures == b->failures && a->crashes == b->crashes && a->releases == b->releases &&
           a->stalls == b->stalls && a->snoozes == b->snoozes &&
           a->snoozed_since_ms == b->snoozed_since_ms && a->snoozed_for_ms == b->snoozed_for_ms &&
           a->suspensions == b->suspensions;
}

static inline bool jobq__sql_has_details(const jobq_settlement *settlement)
{
    return settlement->error.p || settlement->history.p || settlement->stored_result.p;
}

/* Hashes a list of queue names, so that a driver can recognize the list later. For example, if a
 * worker waits on the queues that its last fetch has just found empty, they need no second check.
 *
 * Without `include_internal`, the queues of failure hooks are ignored. The example needs that,
 * because a wait always lists them and a fetch only sometimes. */
static inline int64_t jobq__sql_hash_queues(const jobq_slice *queues, size_t n,
                                            bool include_internal)
{
    uint64_t hash = JOBQ__HASH64_START;

    for (size_t i = 0; i < n; i++) {
        if (!include_internal && jobq__queue_is_internal(queues[i]))
            continue;
        hash = jobq__hash64(hash, queues[i].p, queues[i].n);
        hash = jobq__hash64(hash, "\xff", 1); /* no name has this byte */
    }
    return (int64_t)hash;
}

#endif
