/* SPDX-License-Identifier: MIT
 *
 * Tells a worker that serves many queues which of them have work, without polling the idle ones.
 *
 *   1. watch.lua checks a queue. If the queue has no work, the script returns when it next will,
 *      and requests a notification.
 *   2. The next script that makes a job ready there publishes the queue's key. It does so only once
 *      per request, so pushes to a busy queue cost nothing extra.
 *   3. The queue is checked again when that message arrives or that time comes.
 *
 * A new subscription may have missed messages, so all queues are checked then. In case a message is
 * lost in another way, each queue is also checked at least every RECHECK_SECONDS.
 *
 * Three objects take part:
 *
 *   watch       the caller's request: its list of queues, and the results
 *   watcher     this file's state between calls: when to check each queue next
 *   subscriber  the Pub/Sub connections that receive the messages (subscriber.c)
 *
 * If the Redis account may not subscribe (subscriber->denied), all queues are polled instead.
 */
#include "driver/common/watch.h"

#include <stdlib.h>
#include <string.h>

#include "driver/redis/client/subscriber.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

enum {
    SHARED_CHANNEL_ID = 0, /* all watchers subscribe to the same channel */
    RECHECK_SECONDS = 60,
    EXPIRED_LEASE_RECHECK_MS = 1000, /* between checks while another worker's lease stays expired */
    LEAVE_AFTER_QUEUES = 8           /* see leave_idle_queues_if_many */
};

typedef struct {
    jobq_slice key; /* first, for jobq__compare_slices */
    size_t index;   /* in the caller's list */
} queue_key;

/* The arrays have an element per queue, and are in the subscriber's arena. Times are monotonic. */
struct rds_watcher {
    rds_subscriber *subscriber;
    uint64_t hash; /* identifies the list of queues */
    size_t count;
    queue_key *keys;         /* sorted, to find the queue that a message names */
    int64_t *check_at_ms;    /* 0 = at once */
    int64_t wake_at_ms;      /* when a wait must next check the queues */
    bool has_message;        /* a message has arrived since the last check_queues() */
    size_t kept_queue_count; /* queues with a lease after the idle ones were last given up */
};

void jobq__redis_watcher_free(rds_watcher *watcher)
{
    if (watcher)
        jobq__redis_subscriber_free(watcher->subscriber);
    jobq__free(watcher);
}

static void on_message(void *context, jobq_slice key)
{
    rds_watcher *watcher = context;
    const queue_key *found =
        bsearch(&key, watcher->keys, watcher->count, sizeof(*found), jobq__compare_slices);

    if (!found)
        return;
    watcher->check_at_ms[found->index] = 0;
    watcher->has_message = true;
}

static bool init_watcher(rds_store *store, rds_watcher *watcher, const jobq_watch *watch)
{
    rds_subscriber *subscriber = jobq__redis_subscriber_new(store, SHARED_CHANNEL_ID);

    *watcher = (rds_watcher){.subscriber = subscriber, .hash = watch->hash, .count = watch->count};
    if (!subscriber ||
        jobq__redis_subscriber_set_queues(subscriber, watch->queues, watch->count) < 0)
        return false;

    subscriber->on_message = on_message;
    subscriber->context = watcher;
    watcher->keys = jobq__arena_alloc(&subscriber->arena, watch->count * sizeof(queue_key));
    watcher->check_at_ms = jobq__arena_alloc(&subscriber->arena, watch->count * sizeof(int64_t));
    if (!watcher->keys || !watcher->check_at_ms)
        return false;

    for (size_t i = 0; i < watch->count; i++) {
        const jobq__buf *key = jobq__redis_queue_key(store, watch->queues[i], "");

        watcher->keys[i] = (queue_key){jobq__arena_slice(&subscriber->arena, key->p, key->n), i};
        if (key->failed || !watcher->keys[i].key.p)
            return false;
    }
    qsort(watcher->keys, watch->count, sizeof(queue_key), jobq__compare_slices);
    return true;
}

/* Returns the store's watcher, which is rebuilt if the list of queues has changed, or NULL if out
 * of memory. */
static rds_watcher *get_watcher(rds_store *store, const jobq_watch *watch)
{
    if (store->watcher && store->watcher->hash == watch->hash)
        return store->watcher;
    jobq__redis_watcher_free(store->watcher);
    store->watcher = jobq__zalloc(sizeof(*store->watcher));
    if (store->watcher && !init_watcher(store, store->watcher, watch)) {
        jobq__redis_watcher_free(store->watcher);
        store->watcher = NULL;
    }
    return store->watcher;
}

/* ---- checking -------------------------------------------------------------------------------- */

static void add_watch_script(const rds_visit *visit)
{
    const jobq_watch *watch = visit->context;
    rds_store *store = visit->store;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_WATCH, /* argc */ 4);
    jobq__redis_add_int(&store->conn, (int64_t)visit->count);
    jobq__redis_add_buf(&store->conn, &store->watcher->subscriber->channel);
    jobq__redis_add_slice(&store->conn, watch->worker);
    /* After a restart of Redis, workers get time to reconnect before their leases expire. */
    jobq__redis_add_int(&store->conn, store->started_at_ms);
}

/* Returns the time of a queue's next routine check. It is random to spread the load, and a whole
 * second so that several queues share a round trip. */
static int64_t recheck_at_ms(int64_t now_ms)
{
    const int64_t jitter_seconds = (int64_t)(jobq__rng_u64() % (RECHECK_SECONDS / 2));

    return (now_ms / 1000 + RECHECK_SECONDS - jitter_seconds) * 1000;
}

/* What watch.lua returns for one queue. */
typedef struct {
    int64_t due_in_ms;           /* until the queue has work */
    int64_t locked_for_ms;       /* until another process's lock on that work ends */
    int64_t lease_expires_in_ms; /* until another worker's lease expires; 0 = it has expired */
} queue_times;

/* Reports a queue's work to the caller, and returns how long to wait before checking it again. */
static int64_t report_work(jobq_watch *watch, jobq_slice queue, queue_times times)
{
    /* Check shortly before the work is due, so that a busy worker can set a timer for it. */
    const int64_t check_in_ms = times.due_in_ms - JOBQ__WATCH_AHEAD_MS;

    jobq__watch_report(watch, queue, times.due_in_ms, times.locked_for_ms);
    if (times.lease_expires_in_ms != 0)
        return jobq__min(check_in_ms, times.lease_expires_in_ms);

    /* Another worker's lease has expired, so its jobs must be recovered now. */
    jobq__watch_report(watch, queue, /* due_in_ms */ 0, /* locked_for_ms */ 0);
    return jobq__min(check_in_ms, EXPIRED_LEASE_RECHECK_MS);
}

static int read_watch_reply(const rds_visit *visit, const rds_reply *reply)
{
    enum { VALUES_PER_QUEUE = 3 };
    const int64_t now_ms = jobq__clock_mono_ms();
    jobq_watch *watch = visit->context;
    rds_iter iter = {reply, 0};

    if (reply->count != VALUES_PER_QUEUE * visit->count)
        return jobq__redis_protocol_error(visit->store);

    for (size_t i = 0; i < visit->count; i++) {
        const size_t index = jobq__watch_find(watch, visit->queues[i]);
        queue_times times;
        int64_t check_at_ms;

        times.due_in_ms = jobq__redis_next_bounded(&iter);
        times.locked_for_ms = jobq__redis_next_bounded(&iter);
        times.lease_expires_in_ms = jobq__redis_next_bounded(&iter);
        check_at_ms = now_ms + report_work(watch, visit->queues[i], times);
        visit->store->watcher->check_at_ms[index] = jobq__min(check_at_ms, recheck_at_ms(now_ms));
    }
    return 0;
}

static void read_control_version(rds_store *store, rds_reply **replies, void *context)
{
    (void)context;
    store->control_version = jobq__redis_to_int(replies[0]);
}

/* Checks the queues whose time has come. */
static int check_queues(rds_store *store, jobq_watch *watch)
{
    static const rds_visitor visitor = {.add_script = add_watch_script,
                                        .read = read_watch_reply,
                                        .read_earlier = read_control_version,
                                        .multi_queue = true,
                                        .idempotency = RDS_IDEMPOTENT};
    const int64_t now_ms = jobq__clock_mono_ms();
    jobq__buf names = {0}; /* used as a growing array of jobq_slice */
    rds_names due;
    int rc;

    store->watcher->has_message = false;
    for (size_t i = 0; i < watch->count; i++)
        if (store->watcher->check_at_ms[i] <= now_ms)
            jobq__buf_add(&names, &watch->queues[i], sizeof(jobq_slice));
    jobq__redis_add_get(store, ":control");
    due = (rds_names){(void *)names.p, names.n / sizeof(jobq_slice)};
    if (names.failed)
        rc = jobq__error_nomem();
    else
        rc = jobq__redis_visit_queues(store, &visitor, &due, watch);
    jobq__buf_free(&names);
    return rc;
}

/* Replaces broken subscriptions. This is due at subscriber->poll_at_ms, and after a reconnection or
 * a failover. */
static int repair_subscriptions_if_due(rds_store *store, rds_subscriber *subscriber)
{
    int rc;

    if (!jobq__redis_must_poll(store, subscriber))
        return 0;
    rc = jobq__redis_ensure_subscriptions(store, subscriber);
    if (rc < 0)
        return rc;
    subscriber->poll_at_ms =
        jobq__clock_mono_ms() + (subscriber->denied ? UNSUBSCRIBED_POLL_MS : POLL_MS);
    return 0;
}

/* Repairs the subscriptions if necessary, and replaces the results in `watch` with current ones. */
static int find_work(rds_store *store, jobq_watch *watch)
{
    rds_subscriber *subscriber = store->watcher->subscriber;
    int rc = jobq__redis_begin_operation(store);

    jobq__redis_read_messages(subscriber);
    if (rc < 0)
        return rc;
    rc = repair_subscriptions_if_due(store, subscriber);
    if (rc < 0)
        return rc;

    /* If messages may have been missed, every queue is checked now. */
    if (subscriber->may_have_missed_messages || subscriber->denied)
        memset(store->watcher->check_at_ms, 0, watch->count * sizeof(int64_t));
    subscriber->may_have_missed_messages = false;
    jobq__watch_clear(watch);
    return check_queues(store, watch);
}

static bool is_watched_without_work(const jobq_watch *watch, jobq_slice queue)
{
    const size_t i = jobq__watch_find(watch, queue);

    return i < watch->count && !watch->has_work[i];
}

/* Ends the worker's lease in the queues that have no work, so that a worker with very many queues
 * has fewer leases to renew. The script keeps the lease in a queue where the worker still holds
 * jobs. */
static int leave_idle_queues(rds_store *store, const jobq_watch *watch)
{
    const rds_names *queues = &store->local.queues;
    bool *has_left = RDS_NEW_ARRAY(store, bool, queues->count);
    rds_reply **replies; /* for each idle queue: 1 if the lease was kept, 0 if it was deleted */
    size_t next_reply = 0;
    int rc;

    if (!has_left)
        return jobq__error_nomem();

    for (size_t i = 0; i < queues->count; i++) {
        if (!is_watched_without_work(watch, queues->names[i]))
            continue;
        jobq__redis_begin_script(store, RDS_SCRIPT_DEREGISTER, &queues->names[i], 1, /* argc */ 3);
        jobq__redis_add_slice(&store->conn, watch->worker);
        jobq__redis_add_int(&store->conn, /* dry run */ false);
        /* Also keep an expired lease whose jobs were requeued, so that the next renewal can tell
         * the worker that it has lost them. */
        jobq__redis_add_int(&store->conn, /* keep if expired */ true);
    }
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    for (size_t i = 0; i < queues->count; i++)
        if (is_watched_without_work(watch, queues->names[i]))
            has_left[i] = replies[next_reply++]->integer == 0;

    /* This runs backwards, because the last queue takes the place of a removed one. */
    for (size_t i = queues->count; i-- > 0;) {
        if (!has_left[i])
            continue;
        jobq__redis_add_worker_command(store, "SREM", ":worker_queues:", watch->worker,
                                       /* argc */ 2);
        jobq__redis_add_slice(&store->conn, queues->names[i]);
        jobq__redis_untrack_queue(store, i);
    }
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

/* A worker must renew a lease in each tracked queue. To keep that cheap, it gives up the leases in
 * idle queues whenever it has gained LEAVE_AFTER_QUEUES new ones. */
static int leave_idle_queues_if_many(rds_store *store, rds_watcher *watcher, jobq_watch *watch)
{
    int rc;

    if (store->local.queues.count < watcher->kept_queue_count + LEAVE_AFTER_QUEUES)
        return 0;
    rc = leave_idle_queues(store, watch);
    watcher->kept_queue_count = store->local.queues.count;
    return rc;
}

int jobq__redis_watch(void *handle, jobq_watch *watch)
{
    rds_store *store = handle;
    rds_watcher *watcher = get_watcher(store, watch);
    int rc;

    if (!watcher)
        return jobq__error_nomem();

    rc = find_work(store, watch);
    if (rc < 0)
        return rc;

    /* A job that was pushed just before this call must be found, but its message may still have
     * been in transit. Redis sent that message before it replied to find_work(), so read the
     * messages once more. */
    jobq__redis_read_messages(watcher->subscriber);
    if (watcher->has_message)
        rc = check_queues(store, watch);
    return rc ? rc : leave_idle_queues_if_many(store, watcher, watch);
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Returns the earliest check after `after_ms`. */
static int64_t next_check_ms(const rds_watcher *watcher, int64_t after_ms)
{
    int64_t next_ms = INT64_MAX;

    for (size_t i = 0; i < watcher->count; i++)
        if (watcher->check_at_ms[i] < next_ms && watcher->check_at_ms[i] > after_ms)
            next_ms = watcher->check_at_ms[i];
    return next_ms;
}

/* Checks the queues if necessary and then sleeps once. JOBQ_WAIT_TIMEOUT means that nothing has
 * happened yet. */
static int wait_once(rds_store *store, const jobq_wait *params, int64_t end_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();
    rds_watcher *watcher = store->watcher;
    rds_subscriber *subscriber = watcher->subscriber;

    if (watcher->has_message || watcher->wake_at_ms <= now_ms ||
        jobq__redis_must_poll(store, subscriber)) {
        const int rc = find_work(store, params->watch);

        if (rc < 0)
            return rc;
        if (params->watch->is_due)
            return JOBQ_WAIT_JOBS;
        /* Sleep until the earliest reported work (timer_ms) or the next check in the future. A
         * queue whose job is due within JOBQ__WATCH_AHEAD_MS has a check time in the past. Using
         * that time would cause a busy loop until the job is due. */
        watcher->wake_at_ms =
            jobq__earliest(params->watch->timer_ms, next_check_ms(watcher, now_ms));
    }
    if (params->control_version && *params->control_version != store->control_version)
        return JOBQ_WAIT_CONTROL;
    return jobq__redis_sleep(subscriber, params->wake_fd,
                             jobq__earliest(watcher->wake_at_ms, end_ms));
}

int jobq__redis_wait_for_watch(rds_store *store, const jobq_wait *params, int64_t end_ms)
{
    rds_watcher *watcher = get_watcher(store, params->watch);
    int rc;

    if (!watcher)
        return jobq__error_nomem();
    jobq__redis_read_messages(watcher->subscriber);
    /* Include overdue checks, so that the first wait_once() performs them before it sleeps. */
    watcher->wake_at_ms = next_check_ms(watcher, INT64_MIN);
    do
        rc = wait_once(store, params, end_ms);
    while (rc == JOBQ_WAIT_TIMEOUT && jobq__clock_mono_ms() < end_ms);
    return rc;
}
