/* SPDX-License-Identifier: MIT
 *
 * Constants that the driver's C code and its Lua scripts share. embed-lua.sh inserts their values
 * into the scripts.
 */
#ifndef JOBQ_DRIVER_REDIS_CONSTANTS_H
#define JOBQ_DRIVER_REDIS_CONSTANTS_H

#include "driver/common.h"

enum { RDS_BATCH = 1000 }; /* maximum number of jobs per script call */

enum {
    RDS_PRIORITIES = JOBQ__TOP_PRIORITY + 1,
    /* Each priority has a second stream, number priority + RDS_PRIORITIES, for admitted jobs: those
     * that have waited for a limit and may now run. */
    RDS_STREAMS = 2 * RDS_PRIORITIES
};

/* The formats that scripts/includes/job.lua and metadata.lua describe. */
enum { RDS_JOB_FORMAT = 1, RDS_JOB_PREFIX_SIZE = 15, RDS_DEDUP_SIZE = 8, RDS_META_SIZE = 114 };

/* The first byte of the metadata is the sum of RDS_META_HAS_DETAIL (if it applies), the cancel
 * request times RDS_META_CANCEL_UNIT, and the admission flags times RDS_META_ADMISSION_UNIT. */
enum { RDS_META_HAS_DETAIL = 1, RDS_META_CANCEL_UNIT = 2, RDS_META_ADMISSION_UNIT = 8 };

/* Flags of an encoded job; scripts/includes/job.lua describes the format. */
enum {
    RDS_CUSTOM_ID = 1,
    RDS_UNIQUE = 2,
    RDS_HEADER = 4,
    RDS_BODY = 8,
    RDS_GROUP = 16,
    RDS_JOURNALED = 32, /* its end is reported in the queue's journal, as a flow requires */
    RDS_JOB_FLAGS = 63, /* the flags above, which a lease token also has */
    RDS_TRACKED = 64,
    RDS_DEDUP = 128
};

/* Larger jobs go through push_checked.lua, which marks their queue so that workers read it in
 * smaller batches. */
enum { RDS_LARGE_JOB_SIZE = 16384 };

/* The form in which the scripts describe a job; see jobq_list_params. */
enum { RDS_FORM_WHOLE, RDS_FORM_KEYS_ONLY, RDS_FORM_WITHOUT_LARGE };

/* The number of arguments of a push item (scripts/includes/push_item.lua), and its results. */
enum { RDS_ITEM_ARGS = 7 };
enum {
    RDS_PUSH_STORED,
    RDS_PUSH_CONFLICT,
    RDS_PUSH_REPLACED,
    RDS_PUSH_ID_EXISTS,
    RDS_PUSH_QUEUE_FULL,
    RDS_PUSH_GUARD_FALSE
};

/* The flags argument of push.lua. Each applies to all jobs of the call or to none. */
enum { RDS_ALL_HAVE_GROUPS = 1, RDS_ALL_HAVE_CUSTOM_IDS = 2 };

/* In place of a state, this makes list.lua list the jobs that wait for another try. */
enum { RDS_LIST_RETRYING = -1 };

/* Flags in the reply of reserve.lua, which explains the terms. */
enum {
    RDS_HAS_DIRECT_LEASE = 1,  /* the worker has a lease in the queue of the direct read */
    RDS_EXHAUSTED = 2,         /* no ready jobs remain */
    RDS_LEASE_STARTED = 4,     /* the worker had no valid lease and was given one */
    RDS_AVOID_DIRECT_READ = 8, /* the script saw large jobs, or reserved requeued or rescued ones */
    RDS_JOINED_QUEUE = 16      /* the worker's existing lease was copied to a further queue */
};

/* The operations of settle.lua. Each comment has the form "data: the job's new state". The first
 * part is missing if the operation has no data. */
enum {
    /* id: done, and the job has only a stream entry and an index entry */
    RDS_OP_DELETE_PLAIN,
    /* id: done, and it may also have a route and details */
    RDS_OP_DELETE_WITH_DETAIL,
    /* done, and it may also have a unique key or rescue counters */
    RDS_OP_DELETE_WITH_KEY,
    /* optional '=' and result: done, and the job has a group or is journaled */
    RDS_OP_DELETE_COORDINATED,
    /* changes: done, and retained for `operand` milliseconds */
    RDS_OP_RETAIN,
    /* changes: the same, without the body (only to keep the id in use) */
    RDS_OP_RETAIN_TOMBSTONE,
    /* changes: ready again after `operand` milliseconds */
    RDS_OP_RETRY,
    /* changes: the same, but ready at once unless the job awaits an attachment */
    RDS_OP_AWAIT,
    /* changes: dead; `operand` is the reason + RDS_REASON_RANGE * the retention */
    RDS_OP_MARK_DEAD,
    /* optional changes: ready again, without using an attempt */
    RDS_OP_REQUEUE,
    /* optional changes: the same, for a job that had been rescued */
    RDS_OP_REQUEUE_RESCUED,
    /* still reserved, but no longer owns its unique key */
    RDS_OP_RELEASE_KEY,
    /* progress: still reserved */
    RDS_OP_PROGRESS,
    /* still reserved, and marked as started if it was admitted */
    RDS_OP_STARTED,
    /* changes: blocked until it is admitted */
    RDS_OP_BLOCK,
    /* The number of operations. */
    RDS_OP_RANGE
};
enum { RDS_REASON_RANGE = 256 };
/* The numbers of arguments of settle.lua: at the start, per stream and per settlement. */
enum { RDS_SETTLE_FIXED_ARGS = 3, RDS_STREAM_ARGS = 5, RDS_SETTLEMENT_ARGS = 3 };

/* The results of attachments.lua and kv_commit.lua. */
enum {
    RDS_ATTACHMENTS_OK,
    RDS_ATTACHMENTS_LEASE_LOST,
    RDS_ATTACHMENTS_KEY_EXISTS,
    RDS_ATTACHMENTS_NOT_FOUND
};
enum { RDS_COMMIT_OK, RDS_COMMIT_CLAIM_LOST, RDS_COMMIT_DOES_NOT_FIT };

enum { RDS_MOVE_ARGS = 8 }; /* see scripts/includes/moves.lua */

#endif
