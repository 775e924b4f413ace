/* SPDX-License-Identifier: MIT
 *
 * Date arithmetic that does not depend on the process's time zone. `days` counts from 1970-01-01.
 * Months and days of the month count from 1.
 */
#ifndef JOBQ_UTIL_CALENDAR_H
#define JOBQ_UTIL_CALENDAR_H

#include <stdint.h>

enum { JOBQ__DAY_SECONDS = 86400 };

int64_t jobq__date_to_days(int64_t year, int month, int day);
void jobq__days_to_date(int64_t days, int64_t *year, int *month, int *day);
int jobq__month_length(int64_t year, int month);
int jobq__weekday(int64_t days); /* 0 is Sunday */

#endif
