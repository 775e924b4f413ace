/* SPDX-License-Identifier: MIT
 *
 * What audit.c and the file of each driver provide to each other.
 */
#ifndef TESTS_AUDIT_DRIVERS_H
#define TESTS_AUDIT_DRIVERS_H

#include "driver/sql/sql.h"

/* These report the inconsistent jobs of a queue. They return 0 or an error code. */
int audit_sqlite(void *handle, jobq_slice queue);
int audit_pgsql(void *handle, jobq_slice queue);
int audit_mysql(void *handle, jobq_slice queue);
int audit_redis(void *handle, jobq_slice queue);

void audit_report(jobq_slice id, int64_t states, bool is_ownerless);

/* Reports the inconsistent jobs in the result of a query from queries/. Each row is a fact about a
 * job, and the rows are ordered by the first column:
 *
 *   seq           the job's primary key
 *   id            NULL if the job is missing
 *   states        a bit (1 << state) for each state that the row records; a job needs one in total
 *   is_valid      whether the row agrees with the job
 *   is_ownerless  whether the job is reserved by a worker that has no record
 */
int audit_rows(jobq__sql_rows *rows);

#endif
