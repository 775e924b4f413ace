/* SPDX-License-Identifier: MIT
 *
 * Lets one of many idle workers fetch a new job, and another take over if that one is dead or busy.
 *
 * NOTIFY reaches every listener. To keep them from all fetching, a push chooses one by its listener
 * key, and sends a "wakeup": "CHOSEN_KEY TRANSACTION QUEUE". The transaction id only tells wakeups
 * apart. With the listeners 7, 8 and 9:
 *
 * 1. Each receives "7 5012 mail", and keeps it in store->wakeups with a timer. The timer of 7 is
 *    due at once. The others follow in the order of their keys: 8 after 45 ms, 9 after 70 ms.
 * 2. Listener 7 fetches. That call broadcasts the same payload as an acknowledgement.
 * 3. Listeners 8 and 9 receive the acknowledgement, and cancel their timers.
 *
 * If 7 does not react, 8 fetches and acknowledges after 45 ms.
 *
 * The key 0 chooses nobody. The listeners then follow their order, and the first is due at once.
 */
#include <stdlib.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/clock.h"

enum { MIN_DELAY_US = 20000 };

const char *jobq__pgsql_wakeup_queue(const char *payload)
{
    for (int fields_before = 2; fields_before > 0 && *payload; payload++)
        if (*payload == ' ')
            fields_before--;
    return payload;
}

bool jobq__pgsql_wakeup_start(pgsql_store *store, const char *payload)
{
    const int64_t chosen_key = strtoll(payload, NULL, 10);
    const int64_t turn_us = store->listener_position * PG_DELAY_PER_POSITION_US;
    pgsql_wakeup *wakeup;

    if (store->wakeup_count == PG_MAX_WAKEUPS || strlen(payload) >= sizeof(wakeup->payload))
        return false;
    wakeup = &store->wakeups[store->wakeup_count++];
    memcpy(wakeup->payload, payload, strlen(payload) + 1);
    wakeup->due_us = jobq__clock_mono_us();
    if (chosen_key == 0)
        wakeup->due_us += turn_us;
    else if (chosen_key != store->listener_key)
        wakeup->due_us += MIN_DELAY_US + turn_us;
    return true;
}

static void remove_at(pgsql_store *store, size_t index)
{
    store->wakeup_count--;
    if (index < store->wakeup_count)
        store->wakeups[index] = store->wakeups[store->wakeup_count];
}

void jobq__pgsql_wakeup_cancel(pgsql_store *store, const char *payload)
{
    for (size_t i = store->wakeup_count; i-- > 0;)
        if (strcmp(store->wakeups[i].payload, payload) == 0)
            remove_at(store, i);
}

/* A worker that promotes or admits a job is often the chosen listener, and fetches without waiting
 * first. That fetch must acknowledge the wakeup, or the next listener would take over in vain. */
void jobq__pgsql_receive_own_wakeups(pgsql_store *store)
{
    PGnotify *notification;

    while ((notification = PQnotifies(store->conn)) != NULL) {
        const char type = notification->extra[0];
        const char *payload = notification->extra + 1;
        const bool is_own =
            type == PG_NOTIFY_WAKEUP && strtoll(payload, NULL, 10) == store->listener_key;

        if (type == PG_NOTIFY_ACKNOWLEDGED)
            jobq__pgsql_wakeup_cancel(store, payload);
        else if (!is_own || !jobq__pgsql_wakeup_start(store, payload))
            store->discarded_notification = true;
        PQfreemem(notification);
    }
}

int64_t jobq__pgsql_wakeup_next_us(const pgsql_store *store)
{
    int64_t next_us = INT64_MAX;

    for (size_t i = 0; i < store->wakeup_count; i++)
        if (store->wakeups[i].due_us < next_us)
            next_us = store->wakeups[i].due_us;
    return next_us;
}

static bool is_due_for_queues(const pgsql_wakeup *wakeup, const jobq_slice *queues, size_t count,
                              int64_t now_us)
{
    const jobq_slice queue = jobq__slice_text(jobq__pgsql_wakeup_queue(wakeup->payload));

    for (size_t i = 0; i < count; i++)
        if (jobq__slice_equal(queues[i], queue))
            return wakeup->due_us <= now_us;
    return false;
}

void jobq__pgsql_take_due_wakeups(pgsql_store *store, pgsql_params *args, const jobq_slice *queues,
                                  size_t count)
{
    const int64_t now_us = jobq__clock_mono_us();
    size_t due_count = 0;

    for (size_t i = 0; i < store->wakeup_count; i++)
        due_count += is_due_for_queues(&store->wakeups[i], queues, count, now_us);
    jobq__pgsql_add_array(args, PG_TEXT, due_count);
    for (size_t i = store->wakeup_count; i-- > 0;) {
        if (is_due_for_queues(&store->wakeups[i], queues, count, now_us)) {
            jobq__pgsql_append_slice(args, jobq__slice_text(store->wakeups[i].payload));
            remove_at(store, i);
        }
    }
}
