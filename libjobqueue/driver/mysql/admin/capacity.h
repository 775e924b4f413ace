/* SPDX-License-Identifier: MIT
 *
 * Enforces a queue's capacity during a push.
 */
#ifndef JOBQ_DRIVER_MYSQL_ADMIN_CAPACITY_H
#define JOBQ_DRIVER_MYSQL_ADMIN_CAPACITY_H

#include "driver/mysql/store.h"

/* The unused capacity of a queue during one push. */
typedef struct {
    jobq_slice queue;
    int64_t remaining; /* at least this many jobs still fit; INT64_MAX = no limit */
    int64_t added;     /* jobs added by this push */
    bool needs_compaction;
} mysql_quota;

/* These read and fill the connection's cached list of the queues with a capacity. */
bool jobq__mysql_has_capacity_limit(const mysql_store *store, jobq_slice queue);
int jobq__mysql_load_capacities(mysql_store *store);

/* Records quota->added as a size delta. Must run in the transaction that inserts the jobs. */
int jobq__mysql_add_size_delta(mysql_store *store, const mysql_quota *quota);
/* Runs operations of its own, and ignores their errors. */
void jobq__mysql_compact_all_deltas(mysql_store *store);

/* One push can have jobs for several queues, so it keeps a quota for each that has a capacity. It
 * calls the functions below in the order in which they are declared. */
typedef struct {
    mysql_quota *list;
    size_t count;
} mysql_quotas;

/* Adds the queue's quota, unless it is in the list. job_count is the size of the whole push. */
int jobq__mysql_quotas_read(mysql_store *store, mysql_quotas *quotas, jobq_slice queue,
                            size_t job_count);
bool jobq__mysql_quotas_allow(const mysql_quotas *quotas, jobq_slice queue, size_t job_count);
/* Counts the item against its queue's quota, if its result says that it has added a job. */
void jobq__mysql_quotas_charge(mysql_quotas *quotas, const jobq_push *item);
/* Records a size delta for each queue. */
int jobq__mysql_quotas_save(mysql_store *store, const mysql_quotas *quotas);
/* After the push's transaction, runs the compactions that are needed, and frees the list. */
void jobq__mysql_quotas_finish(mysql_store *store, mysql_quotas *quotas, bool push_succeeded);

#endif
