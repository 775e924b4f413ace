/* SPDX-License-Identifier: MIT
 *
 * A wait normally starts with a check. But if the preceding exchange left the queues empty while
 * the connection was registered, they stay empty until a notification arrives or a delayed job is
 * due. That saves a query each time a worker becomes idle.
 */
#include "driver/pgsql/wait.h"
#include "util/clock.h"

enum { EMPTY_VALID_US = 20000000 }; /* how long the result of an exchange is trusted */

void jobq__pgsql_remember_empty_queues(pgsql_store *store, const jobq_exchange *exchange,
                                       int64_t next_delayed_ms)
{
    store->empty_queues.found_us = jobq__clock_mono_us();
    store->empty_queues.hash = jobq__sql_hash_queues(exchange->queues, exchange->queue_count,
                                                     /* include_internal */ false);
    store->empty_queues.until_us = jobq__pgsql_to_monotonic_us(next_delayed_ms, exchange->now_ms);
}

/* Returns whether the last exchange covered the queues of this wait. Internal queues are ignored,
 * because only some exchanges include them. */
static bool were_queues_fetched(const pgsql_store *store, const jobq_wait *params)
{
    /* A worker with a watch leaves the queues without known work out of its exchanges, so a shorter
     * list still covers the watch. Only an exchange with no queues at all proves nothing. The hash
     * of the empty list identifies that case. */
    if (params->watch)
        return store->empty_queues.hash !=
               jobq__sql_hash_queues(NULL, 0, /* include_internal */ false);
    return store->empty_queues.hash ==
           jobq__sql_hash_queues(params->queues, params->queue_count, /* include_internal */ false);
}

bool jobq__pgsql_are_known_empty(const pgsql_store *store, const jobq_wait *params, int64_t now_us)
{
    const bool is_still_empty = store->empty_queues.found_us != 0 &&
                                now_us - store->empty_queues.found_us <= EMPTY_VALID_US &&
                                now_us < store->empty_queues.until_us;

    return is_still_empty && were_queues_fetched(store, params);
}
