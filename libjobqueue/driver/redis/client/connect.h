/* SPDX-License-Identifier: MIT
 *
 * Opens connections to Redis, and checks that the server is suitable.
 */
#ifndef JOBQ_DRIVER_REDIS_CONNECT_H
#define JOBQ_DRIVER_REDIS_CONNECT_H

#include "driver/redis/store.h"

enum { RDS_DEFAULT_PORT = 6379 };

/* The ACL rules that an account needs, for error messages. The patterns have no closing brace, so
 * that they match names that start with either "{PREFIX}" or "{PREFIX:queue}". On Redis 6.2, a new
 * account has all channels, and refuses a channel pattern until they are reset. */
#define RDS_PRIVILEGES                                                                  \
    "+@read +@write +@scripting +@connection +@pubsub -@dangerous +select +info +time " \
    "~{PREFIX* resetchannels &{PREFIX*"

/* ---- the store's own connection -------------------------------------------------------------- */

/* An operation starts with this. It calls ensure_connected, and checks the schema version. */
int jobq__redis_begin_operation(rds_store *store);
/* Connects if necessary, and resets the pipeline and the store's arena. */
int jobq__redis_ensure_connected(rds_store *store);
/* Call after a write that must not be lost. If the sentinels have replaced the master that
 * acknowledged it, returns JOBQ_EUNKNOWN, which means that the write may or may not be stored. */
int jobq__redis_confirm_master(rds_store *store);
bool jobq__redis_is_connected(const rds_store *store);

/* ---- opening any connection ------------------------------------------------------------------ */

static inline bool jobq__redis_is_unix_socket(const jobq_driver_config *config)
{
    return strcmp(config->scheme, "redis+unix") == 0;
}

/* The address of the server that has `key`. The key matters only on a Cluster. */
int jobq__redis_address_of(rds_store *store, jobq_slice key, rds_address *out);
/* Connects to the server that has `key`, and authenticates. `check_server` also validates the
 * server's version, mode and schema. */
int jobq__redis_connect(rds_store *store, rds_conn *conn, bool check_server, jobq_slice key,
                        int64_t deadline_ms);
/* Does the same for a given address. */
int jobq__redis_connect_to(rds_store *store, rds_conn *conn, bool check_server,
                           const rds_address *address, int64_t deadline_ms);

/* A non-blocking jobq__redis_connect_to: call handshake_start, jobq__redis_request_wait and then
 * handshake_finish. */
typedef struct {
    bool check_server;   /* set by the caller */
    size_t select_index; /* the position of SELECT in the request */
} rds_handshake;
int jobq__redis_handshake_start(rds_store *store, rds_conn *conn, const rds_address *address,
                                rds_handshake *handshake);
int jobq__redis_handshake_finish(rds_store *store, rds_conn *conn, const rds_handshake *handshake);

/* Returns the monotonic `deadline_ms` for a connection attempt that starts now. */
int64_t jobq__redis_connect_deadline(const rds_store *store);
/* Pipelines AUTH, unless both the user and the password are empty. */
void jobq__redis_add_login(rds_conn *conn, jobq_slice user, jobq_slice password);

/* ---- server information ---------------------------------------------------------------------- */

/* Returns a field of an INFO reply, or an empty slice if it is missing. */
jobq_slice jobq__redis_info(const char *info, const char *name);
/* Formats the product and version, such as "Redis 7.0.15" or "Valkey 8.1.1". */
void jobq__redis_format_server_name(const char *info, char *out, size_t size);
/* Validates the server's version and mode and records its start time. The check is skipped if the
 * account may not run INFO. */
int jobq__redis_check_server(rds_store *store, const rds_reply *info, const rds_reply *time);

#endif
