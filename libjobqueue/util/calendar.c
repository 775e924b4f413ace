/* SPDX-License-Identifier: MIT
 *
 * Date arithmetic in the proleptic Gregorian calendar.
 */
#include "util/calendar.h"

#include <stdbool.h>

/* Days since 1970-01-01, counting years from March so that leap days come last. This and the next
 * function are Howard Hinnant's days_from_civil and civil_from_days. An era is 400 years (146097
 * days), and 719468 is the number of days from 0000-03-01 to 1970-01-01. */
int64_t jobq__date_to_days(int64_t year, int month, int day)
{
    int64_t y = year - (month <= 2);
    int64_t era = (y >= 0 ? y : y - 399) / 400;
    int64_t year_of_era = y - era * 400;
    int64_t day_of_year = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;

    return era * 146097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year -
           719468;
}

void jobq__days_to_date(int64_t days, int64_t *year, int *month, int *day)
{
    int64_t z = days + 719468;
    int64_t era = (z >= 0 ? z : z - 146096) / 146097;
    int64_t day_of_era = z - era * 146097;
    int64_t y = (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    int64_t day_of_year = day_of_era - (365 * y + y / 4 - y / 100);
    int64_t months_since_march = (5 * day_of_year + 2) / 153;

    *day = (int)(day_of_year - (153 * months_since_march + 2) / 5 + 1);
    *month = (int)(months_since_march < 10 ? months_since_march + 3 : months_since_march - 9);
    *year = y + era * 400 + (*month <= 2);
}

int jobq__month_length(int64_t year, int month)
{
    static const char lengths[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    return lengths[month - 1] + (month == 2 && leap);
}

int jobq__weekday(int64_t days)
{
    enum { THURSDAY = 4 }; /* the weekday of 1970-01-01 */

    return (int)((days % 7 + 7 + THURSDAY) % 7);
}
