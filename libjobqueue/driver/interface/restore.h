/* SPDX-License-Identifier: MIT
 *
 * The parameters of the driver operation `restore`, the writing half of copying one store to
 * another.
 */
#ifndef JOBQ_DRIVER_INTERFACE_RESTORE_H
#define JOBQ_DRIVER_INTERFACE_RESTORE_H

#include "driver/interface/journal.h"
#include "driver/interface/record.h"

/* Adds jobs and journal entries to a queue exactly as another store has returned them. The driver
 * checks neither ids, keys nor the capacity, and adds no entries of its own. The caller guarantees:
 * - No worker uses the store, and no job is reserved.
 * - A ready job that has a group is admitted.
 * - A successor comes in a later call than its key's owner.
 *
 * A delayed job may already be due. Jobs that otherwise sort equally keep the order in which they
 * are restored, and so do entries. A failed call may have stored a part. */
typedef struct {
    jobq_slice queue;
    const jobq_record *jobs;
    const jobq_journal_entry *entries; /* of any kind; their positions are ignored */
    size_t job_count, entry_count;     /* each at most JOBQ_KV_MAX_ITEMS */
} jobq_restore;

#endif
