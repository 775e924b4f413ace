/* SPDX-License-Identifier: MIT
 *
 * Constants that the driver's C code and its Lua scripts share. embed-lua.sh inserts their values
 * into the scripts.
 *
 * Ready and reserved jobs are entries of Redis streams. Terms:
 *   group      names the concurrency or rate limits that a job is subject to
 *   blocked    waiting for such a limit
 *   admitted   allowed to run by those limits, as recorded in the job's admission flags
 *   journal    a queue's log of job events, from which limits and flows (batches, chains) advance
 *   metadata   the part of a job that changes between attempts, such as its counters
 *   details    a job's last error, history and result
 *   route      an entry that maps a job id to its queue
 *   requeued   given back by a worker
 *   rescued    ready again because its worker's lease expired
 */
#ifndef JOBQ_DRIVER_REDIS_CONSTANTS_H
#define JOBQ_DRIVER_REDIS_CONSTANTS_H

#include "driver/common.h"

enum { RDS_BATCH = 1000 }; /* maximum number of jobs per script call */

enum {
    RDS_PRIORITIES = JOBQ__TOP_PRIORITY + 1,
    /* Each priority has a second stream, number priority + RDS_PRIORITIES, for admitted jobs. */
    RDS_STREAMS = 2 * RDS_PRIORITIES
};

/* The format version of an encoded job, and the sizes in bytes of its fixed part, its deduplication
 * window and its metadata (job.lua and metadata.lua in scripts/includes). */
enum { RDS_JOB_FORMAT = 1, RDS_JOB_PREFIX_SIZE = 15, RDS_DEDUP_SIZE = 8, RDS_META_SIZE = 114 };

/* In the first byte of the metadata, bit 0 says that the job has details, bits 1 and 2 are its
 * cancel request, and the rest are its admission flags. A UNIT is the lowest bit of its field. */
enum { RDS_META_HAS_DETAIL = 1, RDS_META_CANCEL_UNIT = 2, RDS_META_ADMISSION_UNIT = 8 };

/* Flags of an encoded job; scripts/includes/job.lua describes the format. */
enum {
    RDS_CUSTOM_ID = 1,
    RDS_UNIQUE = 2,
    RDS_HEADER = 4,
    RDS_BODY = 8,
    RDS_GROUP = 16,
    RDS_JOURNALED = 32, /* its end is reported in the queue's journal, as a flow requires */
    RDS_JOB_FLAGS = 63, /* mask of the flags above, which are copied into a lease token */
    RDS_TRACKED = 64,   /* its result is kept (the option `track`) */
    RDS_DEDUP = 128     /* it has a deduplication window */
};

/* Larger jobs go through push_checked.lua, which marks their queue so that workers read it in
 * smaller batches. */
enum { RDS_LARGE_JOB_SIZE = 16384 };

/* How much of a job the listing scripts return: everything; no header, body, error or history; or
 * everything except large values. */
enum { RDS_FORM_WHOLE, RDS_FORM_KEYS_ONLY, RDS_FORM_WITHOUT_LARGE };

/* The number of arguments per pushed job (scripts/includes/push_item.lua), and its results. */
enum { RDS_ITEM_ARGS = 7 };
enum {
    RDS_PUSH_STORED,
    RDS_PUSH_CONFLICT, /* another job has its unique key */
    RDS_PUSH_REPLACED, /* it replaced that other job */
    RDS_PUSH_ID_EXISTS,
    RDS_PUSH_QUEUE_FULL,
    RDS_PUSH_GUARD_FALSE /* the application's condition for the push was false */
};

/* The flags argument of push.lua. Each applies to all jobs of the call or to none. */
enum { RDS_ALL_HAVE_GROUPS = 1, RDS_ALL_HAVE_CUSTOM_IDS = 2 };

/* In place of a state, this makes list.lua list the jobs that wait for another try. */
enum { RDS_LIST_RETRYING = -1 };

/* Flags in the reply of reserve.lua. A worker has a separate lease in each queue. The direct read
 * is a plain XREADGROUP that the client may send after the script. */
enum {
    RDS_HAS_DIRECT_LEASE = 1,  /* the worker has a lease in the queue of the direct read */
    RDS_EXHAUSTED = 2,         /* no ready jobs remain */
    RDS_LEASE_STARTED = 4,     /* the worker had no valid lease and was given one */
    RDS_AVOID_DIRECT_READ = 8, /* the script saw large jobs, or reserved requeued or rescued ones */
    RDS_JOINED_QUEUE = 16      /* the worker's existing lease was copied to a further queue */
};

/* The operations with which settle.lua records the outcome of a reserved job. Each takes one data
 * argument. "Changes" are a number (`operand`) and the job's new counters, error, history entry,
 * result and group. */
enum {
    /* Deletes a done job that has only a stream entry and an index entry. Data: its id. */
    RDS_OP_DELETE_PLAIN,
    /* Deletes a done job that may also have a route and details. Data: its id. */
    RDS_OP_DELETE_WITH_DETAIL,
    /* Deletes a done job that may also have a unique key, or was rescued. No data. */
    RDS_OP_DELETE_WITH_KEY,
    /* Deletes a done job that has a group or RDS_JOURNALED. Data: '=' and its result, or none. */
    RDS_OP_DELETE_COORDINATED,
    /* Keeps a done job for `operand` milliseconds. Data: changes. */
    RDS_OP_RETAIN,
    /* Like RETAIN, but drops the body, because only the id must stay in use. */
    RDS_OP_RETAIN_TOMBSTONE,
    /* Makes the job ready again after `operand` milliseconds. Data: changes. */
    RDS_OP_RETRY,
    /* Like RETRY, but the delay applies only while the job is waiting for a signal or a similar
     * value (an attachment). */
    RDS_OP_AWAIT,
    /* Makes the job dead. Data: changes, with `operand` = reason + RDS_REASON_RANGE * retention. */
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
    /* The number of operations. */
    RDS_OP_RANGE
};
enum { RDS_REASON_RANGE = 256 }; /* exceeds every code for why a job is dead */
/* The numbers of arguments of settle.lua: at the start, per stream and per operation. */
enum { RDS_SETTLE_FIXED_ARGS = 3, RDS_STREAM_ARGS = 5, RDS_SETTLEMENT_ARGS = 3 };

/* The results of attachments.lua and kv_commit.lua. */
enum {
    RDS_ATTACHMENTS_OK,
    RDS_ATTACHMENTS_LEASE_LOST,
    RDS_ATTACHMENTS_KEY_EXISTS,
    RDS_ATTACHMENTS_NOT_FOUND
};
enum { RDS_COMMIT_OK, RDS_COMMIT_CLAIM_LOST, RDS_COMMIT_DOES_NOT_FIT };

enum { RDS_MOVE_ARGS = 8 }; /* arguments per job in scripts/includes/moves.lua */

#endif
