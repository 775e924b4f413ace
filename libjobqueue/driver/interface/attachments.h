/* SPDX-License-Identifier: MIT
 *
 * The parameters of `attachments`, which atomically changes and then reads a job's attachments. To
 * a driver, they are an ordered map of opaque keys and values, which is deleted with the job. The
 * only key that it knows is JOBQ_ENDING_KEY (push.h).
 */
#ifndef JOBQ_DRIVER_INTERFACE_ATTACHMENTS_H
#define JOBQ_DRIVER_INTERFACE_ATTACHMENTS_H

#include "driver/interface/record.h"

enum { JOBQ_ATTACHMENT_KEY_MAX = 255, JOBQ_ATTACHMENT_MAX_WRITES = 1024 };

typedef struct {
    jobq_slice queue, id;
    /* If `worker` is present, the job must be reserved by it under `token`. */
    jobq_slice worker;
    jobq_lease_token token;
    const jobq_kv *writes; /* distinct keys; an absent value deletes the key */
    size_t write_count;
    bool only_new; /* write nothing if one of the keys exists */
    bool no_wait;  /* fail with JOBQ_EBUSY if the job's row stays locked */
    /* Only with `worker`: the key, such as a signal's, for which the job begins to wait unless it
     * exists already. Absent = none. A later write of this key wakes the job; see
     * jobq_settlement.awaits. */
    jobq_slice awaited;
    bool read; /* return all attachments */
    jobq_batch *out;

    /* Output. `result` is 0, or says why nothing was changed or read: JOBQ_ELEASE, JOBQ_EEXISTS
     * (only_new) or JOBQ_ENOTFOUND (there is no such job, or a write found it done). */
    int result;
    jobq_slice awaited_value; /* present if the key `awaited` exists */
    jobq_kv *items;           /* with `read`: in key order, allocated in `out` */
    size_t item_count;
    int64_t now_ms;
} jobq_attachments;

#endif
