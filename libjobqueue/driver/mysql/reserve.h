/* SPDX-License-Identifier: MIT
 *
 * Declarations shared by the two reservation paths, fast_path.c and reserve.c.
 */
#ifndef JOBQ_DRIVER_MYSQL_RESERVE_H
#define JOBQ_DRIVER_MYSQL_RESERVE_H

#include "driver/mysql/mysql.h"

/* Each query appends the columns BODY and SIZE. */
#define JOB_COLUMNS \
    "seq, ranking, available_at, id, name, version, unique_key, " COUNTER_COLUMNS ", cancel, header"
enum {
    SEQ,
    RANKING,
    AVAILABLE_AT,
    ID,
    NAME,
    VERSION,
    UNIQUE,
    COUNTERS,
    CANCEL = 18,
    HEADER,
    BODY,
    SIZE
};

typedef struct {
    jobq_exchange *x;
    mysql_state *state;
    size_t count, bytes, rescued_count;
    int64_t nonce;       /* a delivery's nonce is this value plus the job's seq */
    mysql_arg *seqs;     /* receives the seq of each reserved job; may be NULL */
    jobq_record **large; /* jobs whose body has not been fetched yet */
    size_t large_count;
    bool left; /* more jobs may be ready */
} reservation;

int64_t jobq__mysql_nonce(void);
int jobq__mysql_add_reserved_job(const mysql_statement *rows, bool was_rescued, jobq_slice queue,
                                 reservation *r);
/* Must be called in a transaction. */
int jobq__mysql_reserve(mysql_store *store, jobq_exchange *x, mysql_state *state);

#endif
