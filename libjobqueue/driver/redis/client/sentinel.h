/* SPDX-License-Identifier: MIT
 *
 * Asks Redis Sentinel which server is the master, and notices failovers.
 */
#ifndef JOBQ_DRIVER_REDIS_CLIENT_SENTINEL_H
#define JOBQ_DRIVER_REDIS_CLIENT_SENTINEL_H

#include "driver/redis/store.h"

/* The caller frees *out even after a failure. */
int jobq__redis_sentinels_open(const jobq_driver_config *config, rds_tls_settings *tls,
                               rds_sentinels **out);
void jobq__redis_sentinels_free(rds_sentinels *sentinels);
/* Queries the sentinels for the master, waiting briefly for a failover that is in progress.
 * `is_connected` says that the caller only wants to verify a working connection. Unless a sentinel
 * has reported an event, such a routine check gets a shorter deadline. */
int jobq__redis_find_master(rds_sentinels *sentinels, bool is_connected, rds_address *out,
                            int64_t deadline_ms);
/* Whether the master may have changed since the last jobq__redis_find_master(). Does not block. */
bool jobq__redis_master_needs_check(rds_sentinels *sentinels);
/* Whether a sentinel has sent an event or closed its connection. Does not block. */
bool jobq__redis_sentinels_have_event(rds_sentinels *sentinels);

typedef struct {
    size_t total, unreachable; /* numbers of sentinels */
    bool reached;              /* enough sentinels are up for a failover */
    char message[200];
} rds_quorum;
/* Runs SENTINEL CKQUORUM. */
rds_quorum jobq__redis_check_quorum(const rds_sentinels *sentinels, int64_t deadline_ms);

#endif
