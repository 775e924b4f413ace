/* SPDX-License-Identifier: MIT
 *
 * Remembers where the last reservation from each queue ended. Reserved jobs leave deleted index
 * entries until InnoDB purges them, and starting after that position avoids scanning those entries.
 * It is used only while reservations are large. A scan starts from the beginning every two seconds,
 * and whenever this connection may have put a job before the position.
 */
#include "driver/mysql/mysql.h"
#include "util/clock.h"

enum { FRESH_US = 2000000 };

mysql_scan_start *jobq__mysql_get_scan_start(mysql_store *store, jobq_slice queue)
{
    mysql_scan_start *start;

    for (size_t i = 0; i < SCAN_STARTS; i++)
        if (store->scan_starts[i].queue.n == queue.n &&
            memcmp(store->scan_starts[i].queue.name, queue.p, queue.n) == 0)
            return &store->scan_starts[i];
    start = &store->scan_starts[store->next_scan_start++ % SCAN_STARTS];
    memset(start, 0, sizeof(*start));
    start->queue.n = queue.n < sizeof(start->queue.name) ? queue.n : sizeof(start->queue.name);
    memcpy(start->queue.name, queue.p, start->queue.n);
    return start;
}

bool jobq__mysql_is_scan_start_valid(const mysql_scan_start *start)
{
    return start->set && jobq__clock_mono_us() - start->began_us <= FRESH_US;
}

void jobq__mysql_reset_scan_starts(mysql_store *store)
{
    for (size_t i = 0; i < SCAN_STARTS; i++)
        store->scan_starts[i].set = false;
}
