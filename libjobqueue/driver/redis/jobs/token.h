/* SPDX-License-Identifier: MIT
 *
 * Identifies a job within a Redis stream (an entry id), and one delivery of that job to a worker (a
 * lease token).
 */
#ifndef JOBQ_DRIVER_REDIS_TOKEN_H
#define JOBQ_DRIVER_REDIS_TOKEN_H

#include "driver/redis/store.h"

typedef struct {
    uint64_t ms, seq;
} rds_entry_id;
bool jobq__redis_parse_entry_id(jobq_slice id, rds_entry_id *out);
void jobq__redis_add_entry_id(rds_conn *conn, rds_entry_id entry);

/* Flags for rds_token, which tell what else may have to be deleted with the job: its details, and
 * its rescue counters. */
enum { RDS_HAS_METADATA = 64, RDS_RESCUED = 128 };

/* The contents of a lease token. */
typedef struct {
    rds_entry_id entry;
    uint32_t deliveries, queue_hash;
    uint8_t stream; /* the stream number */
    uint8_t flags;  /* RDS_JOB_FLAGS, RDS_HAS_METADATA and RDS_RESCUED */
} rds_token;
jobq_lease_token jobq__redis_token(const rds_token *parts);
rds_token jobq__redis_token_parts(jobq_lease_token token);

/* Whether the token could have been issued for a job in this queue. */
bool jobq__redis_is_token_of(const rds_token *token, jobq_slice queue);

#endif
