/* SPDX-License-Identifier: MIT
 *
 * Promotes, purges and rescues jobs, and cleans up the store-wide keys.
 *
 * A worker first maintains the queues that it reserves from. The remaining work is shared through
 * four "schedules" (unrelated to cron schedules). Each is a store-wide sorted set whose members are
 * scored by the time of their next check:
 *
 *   :queues         all queues; missing leases are restored, and an unused queue is deleted
 *   :due            queues with delayed jobs, expiring jobs or leases that may have expired
 *   :active_queues  queues with workers; a queue is removed when it has no workers left
 *   :route_checks   on a Cluster, routes (job id to queue); one is removed when its job is gone
 *
 * The worker claims the members whose time has come by postponing them for a minute. It does their
 * work, and then reschedules or removes them. If it dies in between, another worker claims them.
 */
#include <string.h>

#include "driver/redis/due_work.h"
#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"

enum { REPAIR_INTERVAL_MS = 60000, RESTORED_LEASE_MS = 30000 };

/* ---- queues that this worker serves ---------------------------------------------------------- */

/* Without a lease that can expire, a worker's reserved jobs would never be rescued. */
static void add_restore_leases(rds_store *store, const rds_names *queues)
{
    for (size_t i = 0; i < queues->count; i++) {
        jobq__redis_begin_script(store, RDS_SCRIPT_RESTORE_LEASES, &queues->names[i], 1,
                                 /* argc */ 1);
        jobq__redis_add_int(&store->conn, RESTORED_LEASE_MS);
    }
}

/* Restores what Redis may have lost: the queues' entries in :queues, and their workers' leases. */
static int repair_queues(rds_store *store, const rds_names *queues)
{
    const jobq_slice no_job_id = jobq__slice(NULL, 0);

    jobq__redis_begin_register(store, queues->count);
    for (size_t i = 0; i < queues->count; i++)
        jobq__redis_add_registration(store, queues->names[i], no_job_id);
    add_restore_leases(store, queues);
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

static int maintain_own_queues(rds_store *store, jobq_maintenance *params)
{
    const int64_t now_ms = jobq__clock_mono_ms();
    const bool needs_repair = !store->leases_restored_at_ms ||
                              now_ms - store->leases_restored_at_ms >= REPAIR_INTERVAL_MS;
    const rds_names *queues = &store->local.queues;

    /* allow_rescue is false just after an outage, while other workers may still be reconnecting. */
    if (params->allow_rescue && queues->count > 0 && needs_repair) {
        const int rc = repair_queues(store, queues);

        if (rc < 0)
            return rc;
        store->leases_restored_at_ms = now_ms;
    }
    return jobq__redis_run_due_work(store, queues, params, NULL);
}

/* ---- the store-wide schedules ---------------------------------------------------------------- */

/* The schedules, in the same order as in claim_maintenance.lua. */
enum { QUEUES, DUE_QUEUES, ACTIVE_QUEUES, ROUTES, SCHEDULE_COUNT };
enum { MEMBERS_PER_CALL = 100, MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS };

typedef struct {
    int64_t now_ms;
    int64_t claimed_until_ms; /* the score that claim_maintenance.lua gave to the members */
    rds_names members[SCHEDULE_COUNT];
    bool hit_claim_limit; /* a schedule may have more members to check than were claimed */
} claimed_members;

static void add_delete_if_unused(rds_store *store, jobq_slice queue)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_DELETE_UNUSED_QUEUE, &queue, 1, /* argc */ 0);
}

static void add_has_workers(rds_store *store, jobq_slice queue)
{
    jobq__redis_begin_command(&store->conn, "EXISTS", 1);
    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, queue, ":workers"));
}

/* `route` is the queue name, a newline and the job id. */
static void add_route_has_job(rds_store *store, jobq_slice route)
{
    const jobq_slice queue = jobq__slice(route.p, strcspn(route.p, "\n"));
    const size_t id_at = queue.n < route.n ? queue.n + 1 : route.n;

    jobq__redis_begin_script(store, RDS_SCRIPT_HAS_JOB, &queue, 1, /* argc */ 1);
    jobq__redis_add_arg(&store->conn, (const char *)route.p + id_at, route.n - id_at);
}

static const struct {
    const char *key;
    /* Pipelines a command that returns 0 if the member can be removed. */
    void (*add_command)(rds_store *store, jobq_slice member);
    int interval_ms; /* until the next check of a member that stays */
} schedules[SCHEDULE_COUNT] = {
    [QUEUES] = {":queues", add_delete_if_unused, HOUR_MS},
    [DUE_QUEUES] = {":due", NULL, 0}, /* see process_due_queues() */
    [ACTIVE_QUEUES] = {":active_queues", add_has_workers, MINUTE_MS},
    [ROUTES] = {":route_checks", add_route_has_job, 6 * HOUR_MS},
};

static int claim_maintenance(rds_store *store, jobq_maintenance *params, claimed_members *claimed)
{
    enum { LEADING_TIMES = 3 };
    rds_reply *reply;
    rds_iter iter;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_CLAIM_MAINTENANCE, NULL, 0, /* argc */ 1);
    jobq__redis_add_int(&store->conn, MEMBERS_PER_CALL);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;
    if (reply->count != LEADING_TIMES + SCHEDULE_COUNT)
        return jobq__redis_protocol_error(store);

    iter = (rds_iter){reply, 0};
    params->now_ms = claimed->now_ms = jobq__redis_next_bounded(&iter);
    claimed->claimed_until_ms = jobq__redis_next_bounded(&iter);
    /* The third time is the next check in the schedule :due, and the worker wakes up then. A
     * worker that serves very many queues has a `watcher` (watch.c) with its own timers instead.
     * Nearly all of its jobs add a queue to :due, so it would otherwise wake up constantly. */
    if (!store->watcher)
        params->next_due_ms = jobq__earliest(params->next_due_ms, jobq__redis_next_bounded(&iter));
    for (size_t i = 0; i < SCHEDULE_COUNT && rc == 0; i++) {
        rc = jobq__redis_copy_names(store, reply->item[LEADING_TIMES + i], &claimed->members[i]);
        claimed->hit_claim_limit |= claimed->members[i].count == MEMBERS_PER_CALL;
    }
    return rc;
}

/* Begins the script that ends the claim on a schedule's members. The caller then adds each member
 * and the time of its next check, or 0 to remove the member. */
static void begin_reschedule(rds_store *store, const claimed_members *claimed, int schedule)
{
    const size_t argc = 2 + 2 * claimed->members[schedule].count;

    jobq__redis_begin_script(store, RDS_SCRIPT_FINISH_MAINTENANCE, NULL, 0, argc);
    jobq__redis_add_string(&store->conn, schedules[schedule].key);
    jobq__redis_add_int(&store->conn, claimed->claimed_until_ms);
}

static int process_due_queues(rds_store *store, jobq_maintenance *params,
                              const claimed_members *claimed)
{
    const rds_names *queues = &claimed->members[DUE_QUEUES];
    const int64_t *next_ms;
    const int rc = jobq__redis_run_due_work(store, queues, params, &next_ms);

    if (rc < 0)
        return rc;

    begin_reschedule(store, claimed, DUE_QUEUES);
    for (size_t i = 0; i < queues->count; i++) {
        jobq__redis_add_slice(&store->conn, queues->names[i]);
        jobq__redis_add_int(&store->conn, next_ms[i]);
    }
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

/* Removes the claimed members that are no longer in use, and reschedules the others. */
static int prune_schedule(rds_store *store, const claimed_members *claimed, int schedule)
{
    const rds_names *members = &claimed->members[schedule];
    const int64_t next_check_ms = claimed->now_ms + schedules[schedule].interval_ms;
    rds_reply **in_use = NULL;
    int rc;

    for (size_t i = 0; i < members->count; i++)
        schedules[schedule].add_command(store, members->names[i]);
    rc = jobq__redis_flush(store, &in_use, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    begin_reschedule(store, claimed, schedule);
    for (size_t i = 0; i < members->count; i++) {
        jobq__redis_add_slice(&store->conn, members->names[i]);
        jobq__redis_add_int(&store->conn, in_use[i]->integer ? next_check_ms : 0);
    }
    return jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
}

static int process_schedule(rds_store *store, jobq_maintenance *params,
                            const claimed_members *claimed, int schedule)
{
    const rds_names *members = &claimed->members[schedule];

    if (members->count == 0)
        return 0;
    if (schedule == DUE_QUEUES)
        return process_due_queues(store, params, claimed);

    if (schedule == QUEUES) {
        int rc;

        add_restore_leases(store, members);
        rc = jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
        if (rc < 0)
            return rc;
    }
    return prune_schedule(store, claimed, schedule);
}

int jobq__redis_maintain(void *handle, jobq_maintenance *params)
{
    rds_store *store = handle;
    claimed_members claimed = {0};
    int rc = jobq__redis_begin_operation(store);

    params->handled = 0;
    params->more = false;
    params->next_due_ms = 0;
    rc = rc ? rc : maintain_own_queues(store, params);
    rc = rc ? rc : claim_maintenance(store, params, &claimed);
    if (rc < 0)
        return rc;

    for (int i = 0; i < SCHEDULE_COUNT && rc == 0; i++)
        rc = process_schedule(store, params, &claimed, i);
    store->maintenance_overdue = claimed.hit_claim_limit;

    /* The Cluster node of another queue may be down. This worker must continue anyway. The
     * unfinished members of the schedule are claimed again in a minute. */
    if (rc < 0 && store->cluster && jobq_error_is_retryable(jobq_error_last())) {
        jobq__error_clear();
        store->maintenance_overdue = false;
        rc = 0;
    }

    /* Ask the caller to call again soon if work may be left. */
    params->more = store->maintenance_overdue || params->handled >= params->limit;
    store->next_due_ms = params->next_due_ms;
    return rc;
}
