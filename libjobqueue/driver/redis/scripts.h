/* SPDX-License-Identifier: MIT
 *
 * Identifies the Lua scripts. RDS_SCRIPT_PUSH is scripts/push.lua, and so on.
 */
#ifndef JOBQ_DRIVER_REDIS_SCRIPTS_H
#define JOBQ_DRIVER_REDIS_SCRIPTS_H

#include "driver/redis/client/conn.h"

typedef enum {
    RDS_SCRIPT_ADD_ACTIVITY,
    RDS_SCRIPT_ATTACHMENTS,
    RDS_SCRIPT_CANCEL,
    RDS_SCRIPT_CAPACITY,
    RDS_SCRIPT_CHANGE_QUEUE,
    RDS_SCRIPT_CLAIM_MAINTENANCE,
    RDS_SCRIPT_CLEAR,
    RDS_SCRIPT_CONTROL,
    RDS_SCRIPT_COUNTS,
    RDS_SCRIPT_DELETE_UNUSED_QUEUE,
    RDS_SCRIPT_DEREGISTER,
    RDS_SCRIPT_END_IDLE,
    RDS_SCRIPT_EXECUTE_FENCED,
    RDS_SCRIPT_FIND,
    RDS_SCRIPT_FIND_DUE_WORK,
    RDS_SCRIPT_FIND_QUEUES,
    RDS_SCRIPT_FINISH_MAINTENANCE,
    RDS_SCRIPT_HAS_JOB,
    RDS_SCRIPT_JOB_STATUS,
    RDS_SCRIPT_KV_COMMIT,
    RDS_SCRIPT_KV_READ,
    RDS_SCRIPT_LIST,
    RDS_SCRIPT_LIST_DAMAGED,
    RDS_SCRIPT_LIST_DEAD,
    RDS_SCRIPT_LIST_LEASES,
    RDS_SCRIPT_LIST_QUEUES,
    RDS_SCRIPT_LIST_RESERVED,
    RDS_SCRIPT_LIST_WORKERS,
    RDS_SCRIPT_PEEK,
    RDS_SCRIPT_POLL,
    RDS_SCRIPT_POP_ACTIVITY,
    RDS_SCRIPT_PROMOTE,
    RDS_SCRIPT_PUSH,
    RDS_SCRIPT_PUSH_CHECKED,
    RDS_SCRIPT_READ_ACTIVITY,
    RDS_SCRIPT_REGISTER_QUEUES,
    RDS_SCRIPT_REGISTER_WORKER,
    RDS_SCRIPT_RENEW,
    RDS_SCRIPT_RESCUE,
    RDS_SCRIPT_RESERVE,
    RDS_SCRIPT_RESTART_LEASE,
    RDS_SCRIPT_RESTORE_ENTRY,
    RDS_SCRIPT_RESTORE_JOB,
    RDS_SCRIPT_RESTORE_LEASES,
    RDS_SCRIPT_SCHEDULE_MAINTENANCE,
    RDS_SCRIPT_SCHEMA,
    RDS_SCRIPT_SETTLE,
    RDS_SCRIPT_SET_RUNNING,
    RDS_SCRIPT_TRACK_WORKER,
    RDS_SCRIPT_TRIM_ACTIVITY,
    RDS_SCRIPT_UPDATE_JOBS,
    RDS_SCRIPT_WATCH,
    RDS_SCRIPTS /* the number of scripts */
} rds_script_id;

/* The hashes that a handle has computed so far. Unused entries are empty strings. */
typedef struct {
    char hex[RDS_SCRIPTS][41]; /* 40 hexadecimal digits and a NUL */
} rds_script_hashes;

/* Returns the SHA-1 hash by which EVALSHA identifies a script. */
const char *jobq__redis_script_hash(rds_script_hashes *cache, rds_script_id id);
/* Pipelines SCRIPT LOAD for every script. */
void jobq__redis_add_script_loads(rds_conn *conn);

#endif
