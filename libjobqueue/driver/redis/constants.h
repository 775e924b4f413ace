/* SPDX-License-Identifier: MIT
 *
 * Constants that the driver's C code and its Lua scripts share. embed-lua.sh inserts their values
 * into the scripts.
 */
#ifndef JOBQ_DRIVER_REDIS_CONSTANTS_H
#define JOBQ_DRIVER_REDIS_CONSTANTS_H

#include "driver/common/common.h"

enum { RDS_BATCH = 1000 }; /* maximum number of jobs per script call */

/* ---- stored jobs ----------------------------------------------------------------------------- */

enum {
    RDS_PRIORITIES = JOBQ__TOP_PRIORITY + 1,
    /* Each priority has a second stream, number priority + RDS_PRIORITIES, for admitted jobs. */
    RDS_STREAMS = 2 * RDS_PRIORITIES
};

/* scripts/includes/job.lua and metadata.lua describe the formats. */
enum {
    RDS_JOB_FORMAT = 1,       /* the version of the encoding */
    RDS_JOB_PREFIX_SIZE = 15, /* bytes in the fixed part of an encoded job */
    RDS_DEDUP_SIZE = 8,       /* bytes in the extra field of a job with the flag RDS_DEDUP */
    RDS_META_SIZE = 122       /* bytes of metadata */
};

/* The first byte of the metadata has three fields. Redis's Lua has no bitwise operators, so the
 * byte is a sum: HAS_DETAIL (or 0) + cancel request * CANCEL_UNIT + admission * ADMISSION_UNIT. */
enum {
    RDS_META_HAS_DETAIL = 1,    /* bit 0 */
    RDS_META_CANCEL_UNIT = 2,   /* bits 1 and 2: JOBQ_CANCEL_* */
    RDS_META_ADMISSION_UNIT = 8 /* the rest: JOBQ_ADMISSION_* */
};

enum { RDS_NO_REASON = 0 }; /* stored as the reason of death of a job that is not dead */

/* Flags of an encoded job. The first five say which optional parts it has. */
enum {
    RDS_CUSTOM_ID = 1,
    RDS_UNIQUE = 2,
    RDS_HEADER = 4,
    RDS_BODY = 8,
    RDS_GROUP = 16,
    RDS_JOURNALED = 32,
    RDS_JOB_FLAGS = 63, /* mask of the flags above, which a worker keeps for a reserved job */
    RDS_TRACKED = 64,
    RDS_DEDUP = 128
};

/* ---- pushing, listing and reserving ---------------------------------------------------------- */

/* Larger jobs go through push_checked.lua, which marks their queue so that workers read it in
 * smaller batches. */
enum { RDS_LARGE_JOB_SIZE = 16384 };

/* How much of a job the listing scripts return. */
enum {
    RDS_FORM_WHOLE,
    RDS_FORM_KEYS_ONLY,    /* no header, body, error or history */
    RDS_FORM_WITHOUT_LARGE /* everything except large values */
};

enum { RDS_ITEM_ARGS = 7 }; /* script arguments per pushed job (scripts/includes/push_item.lua) */

/* The result of pushing one job. */
enum {
    RDS_PUSH_STORED,
    RDS_PUSH_CONFLICT, /* another job has its unique key */
    RDS_PUSH_REPLACED, /* it replaced that other job */
    RDS_PUSH_ID_EXISTS,
    RDS_PUSH_QUEUE_FULL,
    RDS_PUSH_GUARD_FALSE
};

/* The flags argument of push.lua. Each applies to all jobs of the call or to none. */
enum { RDS_ALL_HAVE_GROUPS = 1, RDS_ALL_HAVE_CUSTOM_IDS = 2 };

/* In place of a state, this makes list.lua list the jobs that wait for another try. */
enum { RDS_LIST_RETRYING = -1 };

/* Flags in the reply of reserve.lua. */
enum {
    RDS_HAS_DIRECT_LEASE = 1,  /* the worker has a lease in the queue of the direct read */
    RDS_EXHAUSTED = 2,         /* no ready jobs remain */
    RDS_LEASE_STARTED = 4,     /* the worker had no valid lease and was given one */
    RDS_AVOID_DIRECT_READ = 8, /* there are large or requeued jobs, which need the script */
    RDS_JOINED_QUEUE = 16      /* the worker's existing lease was copied to a further queue */
};

/* ---- recording outcomes ---------------------------------------------------------------------- */

/* The operations of settle.lua. Each takes one data argument. "Changes" is a packed struct with the
 * job's new counters, error, history entry, result and group, and a number called `operand`. */
enum {
    /* There are four ways to delete a done job, so that a simple job costs less. */

    /* Deletes a done job that has only a stream entry and an index entry. Data: its id. */
    RDS_OP_DELETE_PLAIN,
    /* Also deletes the job's details and route. Data: its id. */
    RDS_OP_DELETE_WITH_DETAIL,
    /* Deletes a done job that may also have a unique key or rescue counters. No data. */
    RDS_OP_DELETE_WITH_KEY,
    /* Deletes a done job that has a group or RDS_JOURNALED. Data: '=' and its result, or none. */
    RDS_OP_DELETE_COORDINATED,
    /* Keeps a done job for `operand` milliseconds. Data: changes. */
    RDS_OP_RETAIN,
    /* Like RETAIN, but drops the body, because the job is kept only to detect a repeated push. */
    RDS_OP_RETAIN_TOMBSTONE,

    /* Makes the job ready again after `operand` milliseconds. Data: changes. */
    RDS_OP_RETRY,
    /* Like RETRY, but a write of the awaited key ends the delay. */
    RDS_OP_AWAIT,
    /* Data: changes. `operand` is reason + RDS_REASON_RANGE * retention in milliseconds. */
    RDS_OP_MARK_DEAD,
    /* Makes the job ready again without using an attempt. Data: changes, or none. */
    RDS_OP_REQUEUE,
    /* Like REQUEUE, for a job that had been rescued. */
    RDS_OP_REQUEUE_RESCUED,

    /* Releases the unique key of a job that stays reserved. No data. */
    RDS_OP_RELEASE_KEY,
    /* Stores the progress of a job that stays reserved. Data: the progress. */
    RDS_OP_PROGRESS,
    /* Marks an admitted job as started. It stays reserved. No data. */
    RDS_OP_STARTED,
    /* Blocks the job until it is admitted. Data: changes. */
    RDS_OP_BLOCK,

    RDS_OP_RANGE
};

enum { RDS_REASON_RANGE = 256 }; /* exceeds every code for why a job is dead */

/* The numbers of arguments of settle.lua: at the start, per stream and per operation. */
enum { RDS_SETTLE_FIXED_ARGS = 3, RDS_STREAM_ARGS = 5, RDS_SETTLEMENT_ARGS = 3 };

/* ---- other scripts --------------------------------------------------------------------------- */

/* The results of attachments.lua. */
enum {
    RDS_ATTACHMENTS_OK,
    RDS_ATTACHMENTS_LEASE_LOST,
    RDS_ATTACHMENTS_KEY_EXISTS,
    RDS_ATTACHMENTS_NOT_FOUND
};

/* The results of kv_commit.lua. */
enum {
    RDS_COMMIT_OK,
    RDS_COMMIT_CLAIM_LOST,
    RDS_COMMIT_DOES_NOT_FIT /* the queue is too full for the commit's new jobs */
};

/* Script arguments per move (scripts/includes/moves.lua). */
enum { RDS_MOVE_ARGS = 8 };

#endif
