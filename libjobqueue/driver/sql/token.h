/* SPDX-License-Identifier: MIT
 *
 * The lease token of the SQL drivers.
 */
#ifndef JOBQ_DRIVER_SQL_TOKEN_H
#define JOBQ_DRIVER_SQL_TOKEN_H

#include "driver/common.h"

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

#endif
