/* SPDX-License-Identifier: MIT
 *
 * Code shared by the SQLite, PostgreSQL and MySQL drivers. The drivers have different schemas and
 * therefore different SQL, but their administrative queries return the same columns. rows.h
 * declares the functions that read those. Pushing, reserving and settling stay in each driver.
 */
#ifndef JOBQ_DRIVER_SQL_H
#define JOBQ_DRIVER_SQL_H

#include "driver/common/common.h"
#include "driver/driver.h"
#include "driver/sql/rows.h"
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

/* Returns -1 if the jobs keep their priority. */
static inline int jobq__sql_new_rank(const jobq_reschedule_params *params)
{
    return params->has_priority ? jobq__sql_rank(params->priority) : -1;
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
    .first_key_get = SQL_TX_FIRST_KEY_GET, \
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
           a->due_since_ms == b->due_since_ms && a->suspensions == b->suspensions;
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

/* ---- lease tokens ---------------------------------------------------------------------------- */

/* The indexes of the token's three words. */
enum {
    JOBQ__TOKEN_SEQ,
    /* Whether the job's end may have to be written to the journal. Only the MySQL driver sets this,
     * to choose a statement before it has read the job. */
    JOBQ__TOKEN_USES_JOURNAL,
    JOBQ__TOKEN_NONCE
};

static inline jobq_lease_token jobq__sql_token(int64_t seq, int64_t nonce, bool uses_journal)
{
    return (jobq_lease_token){{(uint64_t)seq, uses_journal, (uint64_t)nonce}};
}

static inline int64_t jobq__sql_token_seq(jobq_lease_token token)
{
    return (int64_t)token.word[JOBQ__TOKEN_SEQ];
}

static inline int64_t jobq__sql_token_nonce(jobq_lease_token token)
{
    return (int64_t)token.word[JOBQ__TOKEN_NONCE];
}

static inline bool jobq__sql_token_uses_journal(jobq_lease_token token)
{
    return token.word[JOBQ__TOKEN_USES_JOURNAL];
}

/* ---- the output of tx_statement -------------------------------------------------------------- */

/* Returns the id of the store's database as a parameter, with which a push statement checks that
 * the application runs it in the right database. SQL NULL skips that check. */
static inline jobq_param jobq__tx_database_id(const jobq_tx_params *request)
{
    return request->database ? (jobq_param){.type = JOBQ_PARAM_TEXT,
                                            .bytes = jobq__slice_text(request->database->id)}
                             : (jobq_param){.type = JOBQ_PARAM_NULL};
}
/* The two jobq_tx_encoders. The first writes "\x00ff", and the second "AP8=". */
jobq_slice jobq__tx_hex(jobq_batch *out, jobq_slice bytes);
jobq_slice jobq__tx_base64(jobq_batch *out, jobq_slice bytes);
void jobq__tx_add_hex(jobq__buf *out, jobq_slice bytes); /* adds only the digits */
/* Copies the SQL and its parameters into request->statement. If `encode` is set, it converts the
 * binary parameters to text. Returns 0 or JOBQ_ENOMEM. */
int jobq__tx_set_statement(jobq_tx_params *request, const char *text, const jobq_param *params,
                           size_t count, jobq_tx_encoder encode);

#endif
