/* SPDX-License-Identifier: MIT
 *
 * SQL fragments of the query that starts an exchange. state.c runs it on its own, and fast_path.c
 * embeds it in a compound statement.
 */
#ifndef JOBQ_DRIVER_MYSQL_STATE_H
#define JOBQ_DRIVER_MYSQL_STATE_H

#include "driver/mysql/mysql.h"

/* ?1 is the server's start, ?2 the worker's id. */
#define BY_DUE "FROM jobqueue_job FORCE INDEX (jobqueue_job_due) "
#define FROM_STATE_INDEX "FROM jobqueue_job FORCE INDEX (jobqueue_job_state) "
#define FIRST_DELAYED "(SELECT MIN(due) " BY_DUE "WHERE due>=0 AND due<" DUE_DONE ")"
#define FIRST_DONE "(SELECT MIN(due)-" DUE_DONE " " BY_DUE "WHERE due>=" DUE_DONE ")"
#define FIRST_DEAD "(SELECT MIN(keep_until) FROM jobqueue_expiry)"
/* An expired worker counts only if it still has reserved jobs. */
#define FIRST_LEASE_EXPIRY                                       \
    "(SELECT MIN(" LEASE_EXPIRY_OF_W ") FROM jobqueue_worker w " \
    "WHERE w.id<>?2 AND "                                        \
    "(w.lease_expires_at>" NOW_MS " OR " HAS_JOBS("w.worker") "))"
#define ANY_READY \
    "EXISTS(SELECT 1 " FROM_STATE_INDEX "WHERE state_or_worker IN (0, 1) AND queue IN ({?}))"
/* jobq_exchange.control, or CONTROL_READ_ONLY. */
#define CONTROL \
    "IF(" IS_READ_ONLY ", -1, IFNULL((SELECT control FROM jobqueue_control WHERE id=1), 0))"
enum { CONTROL_READ_ONLY = -1 };
#define ANY_RESCUED "EXISTS(SELECT 1 " FROM_STATE_INDEX "WHERE state_or_worker=1)"
#define STATE                                                                   \
    "SELECT " NOW_MS ", IFNULL(v.worker, 0), IFNULL(v.lease_expires_at>" NOW_MS \
    ", 0), " ANY_RESCUED ", " FIRST_DELAYED ", " FIRST_DONE ", " FIRST_DEAD     \
    ", " FIRST_LEASE_EXPIRY ", " CONTROL
#define RECORD " FROM (SELECT 1 AS one) o LEFT JOIN jobqueue_worker v ON v.id=?2"

/* Reads the columns of STATE, followed by ANY_READY if `ready_checked` is set. */
void jobq__mysql_read_state_row(const mysql_statement *rows, bool ready_checked, mysql_state *out);

#endif
