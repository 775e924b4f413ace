/* SPDX-License-Identifier: MIT
 *
 * The parameters of the driver operation `push`, which stores new jobs.
 *
 * A job may have a unique key, which only one job of its queue owns at a time. If job A owns the
 * key "reindex:7", the effect of pushing B with that key depends on B's on_duplicate:
 *
 *     KEEP                    Nothing is stored, unless A is "ending" (see below).
 *     REPLACE, A is waiting   A takes B's payload and due time, but keeps its own id.
 *     REPLACE, A is running   B is stored as A's "successor", and waits for the key. A has at most
 *                             one successor, so a further push replaces B.
 */
#ifndef JOBQ_DRIVER_INTERFACE_PUSH_H
#define JOBQ_DRIVER_INTERFACE_PUSH_H

#include <jobqueue/queue.h>
#include <jobqueue/statement.h>

/* The one-byte key of the only attachment that drivers know. They only test whether it exists. */
enum { JOBQ_ENDING_KEY = 'x' };

/* What a push does if another job owns its unique key. */
enum {
    /* Nothing is stored, unless the owner is "ending": it has a cancel request or the attachment
     * JOBQ_ENDING_KEY. Such a job will not do this push's work. If it has a successor, the conflict
     * is reported with that job. Otherwise the push is stored as its successor. */
    JOBQ_DUPLICATE_KEEP,
    /* If the key's owner is waiting, it takes this push's name, version, priority, header, body,
     * group and due time, and its counters are reset. It keeps its id, enqueue time and history.
     *
     * An owner that is reserved or has saved steps or signals gets a successor instead. That job
     * counts as delayed and cannot be reserved. It takes over the key atomically when the owner
     * releases it, and then waits for its own due time.
     *
     * A replaced job keeps its own dedup_ms, and is tracked if either push was. */
    JOBQ_DUPLICATE_REPLACE,
    JOBQ_DUPLICATE_ERROR /* the same as KEEP for a driver */
};

/* A job to store. */
typedef struct jobq_push {
    jobq_slice id, queue, name;
    jobq_slice header, body; /* opaque to drivers */
    int32_t version;         /* of the handler */
    uint8_t priority;

    /* --- when it may run --- */
    int64_t delay_ms; /* relative to the store's clock; <= 0 means ready now */
    int64_t at_ms;    /* absolute, 0 = use delay_ms; a past time = now */
    jobq_slice group; /* if present, the job waits for this group's limits (admission.h) */

    /* --- when it ends --- */
    /* A driver only stores and returns these two. They are not in the header, because
     * JOBQ_DUPLICATE_REPLACE overwrites that. A failure hook has neither. */
    int64_t dedup_ms; /* how long the id then stays in use, or 0 */
    bool tracked;     /* the result is kept */

    bool journaled; /* report the end in the journal, for the job's chain or batch */

    /* --- whether it is stored --- */
    jobq_slice unique; /* the unique key; absent = none */
    /* Keeps repeated REPLACE pushes from postponing a job forever: it is due at most this long
     * after its original push. 0 = no limit. */
    int64_t max_wait_ms;
    uint8_t on_duplicate; /* JOBQ_DUPLICATE_*; KEEP without a key */
    bool fresh_id;        /* the id was just generated, so the driver need not check it */
    bool idempotent;      /* the caller accepts an existing id; drivers ignore this */
    bool ignore_capacity; /* store it even if the queue is full; only in kv_commit (kv.h) */
    /* An optional condition, evaluated atomically with the push. The job is stored only if the
     * first column of the first row is not NULL, 0 or an empty string. On Redis the script must not
     * return nil, false or 0. */
    const jobq_statement *guard;

    /* --- in an application's transaction (tx_statement) --- */
    /* The whole push, encoded as a journal message. Checking a unique key would lock rows until the
     * application commits, so on a database server every push with a unique key has this field.
     *
     * If it is present, a server's driver appends it to the queue's journal instead of storing the
     * job, and the coordinator pushes the job later. The driver must lock nothing, and must report
     * JOBQ_PUSH_STORED with the push's own id even if the queue is full. */
    jobq_slice deferred;

    /* --- output --- */
    /* The driver checks the id, the guard, the unique key and the capacity, in that order.
     *   JOBQ_PUSH_STORED    the job was stored
     *   JOBQ_PUSH_CONFLICT  `key_owner` is the id of the key's owner, or of its successor (KEEP)
     *   JOBQ_PUSH_REPLACED  `key_owner` is the id of the replaced job or the new successor
     *   JOBQ_EEXISTS        the id exists
     *   JOBQ_EGUARD         the guard is false
     *   JOBQ_EFULL          the queue is at its capacity */
    int result;
    char key_owner[JOBQ_ID_SIZE];
} jobq_push;

#endif
