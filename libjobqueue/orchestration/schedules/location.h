/* SPDX-License-Identifier: MIT
 *
 * Accesses a schedule through its location in the index.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_LOCATION_H
#define JOBQ_ORCHESTRATION_SCHEDULES_LOCATION_H

#include "orchestration/schedules/schedule.h"

/* Another process has changed the location, so the operation must start again. */
enum { JOBQ__LOCATION_CHANGED = 100 };

/* A schedule's entry in the index. */
typedef struct {
    jobq_slice queue; /* NULL if the schedule does not exist or is being removed */
    /* These are set until a move or removal is complete: */
    jobq_slice old_queue;
    jobq_slice definition; /* the encoded schedule to store in `queue` */
    int64_t nonce;         /* distinguishes this move from a later one between the same queues */
} jobq__schedule_location;

/* Refers to a schedule during one operation. The caller sets the first three fields. */
typedef struct {
    jobq__store *store;
    jobq_slice name;
    jobq_batch *memory; /* owns the bytes that the operation reads or encodes */

    /* The location as it was last read or written: */
    jobq_slice encoded_location;
    jobq__schedule_location location;
} jobq__schedule_ref;

/* Sets ref->location from the index. */
int jobq__location_read(jobq__schedule_ref *ref);
/* Returns 0 if the index still has ref->location. */
int jobq__location_check(const jobq__schedule_ref *ref);
/* Stores `location` in the index and in `ref`. A location without queues deletes the entry. */
int jobq__location_replace(jobq__schedule_ref *ref, jobq__schedule_location location);
/* Replaces an unreadable location by searching the queues for the schedule. */
int jobq__location_repair(jobq__store *store, jobq_slice name);

/* Reads the schedule from `queue`, which may be NULL, without a claim. */
int jobq__schedule_read(const jobq__schedule_ref *ref, jobq_slice queue,
                        jobq__schedule *schedule_out, bool *exists_out);
/* The record is a NULL slice if there is none. */
int jobq__schedule_read_record(const jobq__schedule_ref *ref, jobq_slice queue,
                               jobq_slice *record_out);

typedef void jobq__schedule_writer(jobq__txn *txn, const jobq__schedule_ref *ref,
                                   const void *argument);
/* Calls `write` with the claim of `queue`, unless the location has changed. */
int jobq__schedule_commit(const jobq__schedule_ref *ref, jobq_slice queue,
                          jobq__schedule_writer *write, const void *argument);

/* Copies the buffer's contents to ref->memory, and frees the buffer. */
int jobq__schedule_keep_encoded(jobq__schedule_ref *ref, jobq__buf *encoded, jobq_slice *copy_out);
int jobq__schedule_fail_not_found(jobq_slice name);

#endif
