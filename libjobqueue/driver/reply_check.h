/* SPDX-License-Identifier: MIT
 *
 * Checks the results of driver operations, so that the layers above can rely on them even if the
 * server is faulty. Each function returns 0 or JOBQ_EPROTO.
 */
#ifndef JOBQ_DRIVER_REPLY_CHECK_H
#define JOBQ_DRIVER_REPLY_CHECK_H

#include "driver/driver.h"

/* No real time in milliseconds or count reaches this. Sums of such values cannot overflow. */
#define JOBQ__REPLY_NUMBER_LIMIT (INT64_C(1) << 48)

int jobq__reply_check_clock(const jobq_driver *driver, int64_t now_ms);
int jobq__reply_check_pushes(const jobq_driver *driver, const jobq_push *items, size_t n);
int jobq__reply_check_kv_read(const jobq_driver *driver, const jobq_kv_read *read);

#endif
