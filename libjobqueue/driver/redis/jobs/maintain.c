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

#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"

enum { JOBS_PER_STEP = 1000 }; /* limited, because a script blocks Redis while it runs */

typedef struct {
    jobq_slice queue;
    bool needs_promote_or_purge; /* a job's delay or retention has ended */
    rds_names expired_workers;
} queue_work;

/* What survey_queues() has learned about a list of queues. The arrays are in the store's arena. */
typedef struct {
    jobq_maintenance *params;
    bool clock_read; /* params->now_ms has been set from a reply */

    /* The queues that have work now: */
    queue_work *due;
    size_t due_count;

    /* Future work: */
    int64_t *next_ms;        /* for every queue of the list: when it next has work, 0 = never */
    size_t queues_read;      /* how much of next_ms is filled */
    int64_t next_work_in_ms; /* time until any of the queues has work; -1 = never */
} work_survey;

enum { REPAIR_INTERVAL_MS = 60000, RESTORED_LEASE_MS = 30000 };

/* ---- the due work of a list of queues -------------------------------------------------------- */

static void add_survey_script(const rds_visit *visit)
{
    const work_survey *survey = visit->context;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_FIND_DUE_WORK, /* argc */ 3);
    jobq__redis_add_int(&visit->store->conn, (int64_t)visit->count);
    /* No job is rescued just after an outage, when its worker may not have reconnected yet. These
     * two arguments cover an outage that this worker has seen, and a restart of Redis. */
    jobq__redis_add_int(&visit->store->conn, survey->params->allow_rescue);
    jobq__redis_add_int(&visit->store->conn, visit->store->started_at_ms);
}

/* Lowers survey->next_work_in_ms to the time until `next_ms` (0 = never). It is kept as a
 * duration, because the nodes of a Cluster have different clocks. */
static void keep_earliest_work_time(work_survey *survey, int64_t now_ms, int64_t next_ms)
{
    int64_t remaining = next_ms > now_ms ? next_ms - now_ms : 0;

    if (next_ms > 0 && (survey->next_work_in_ms < 0 || remaining < survey->next_work_in_ms))
        survey->next_work_in_ms = remaining;
}

static int read_survey(const rds_visit *visit, const rds_reply *reply)
{
    enum { LEADING_TIMES = 2 };
    enum { NEEDS_PROMOTE_OR_PURGE, EXPIRED_WORKERS, NEXT_WORK_AT, VALUES_PER_QUEUE };
    work_survey *survey = visit->context;
    rds_iter iter = {reply, 0};
    int64_t now_ms, earliest_work_ms;
    int rc = 0;

    if (reply->count != LEADING_TIMES + VALUES_PER_QUEUE * visit->count)
        return jobq__redis_protocol_error(visit->store);

    now_ms = jobq__redis_next_bounded(&iter);
    earliest_work_ms = jobq__redis_next_bounded(&iter);
    if (!survey->clock_read)
        survey->params->now_ms = now_ms;
    survey->clock_read = true;
    keep_earliest_work_time(survey, now_ms, earliest_work_ms);

    for (size_t i = 0; i < visit->count && rc == 0; i++) {
        rds_reply *const *fields = &reply->item[LEADING_TIMES + VALUES_PER_QUEUE * i];
        const rds_reply *expired = fields[EXPIRED_WORKERS];
        queue_work *work = &survey->due[survey->due_count];

        work->needs_promote_or_purge = fields[NEEDS_PROMOTE_OR_PURGE]->integer != 0;
        work->queue = visit->queues[i];
        survey->next_ms[survey->queues_read++] = fields[NEXT_WORK_AT]->integer;
        rc = jobq__redis_copy_names(visit->store, expired, &work->expired_workers);
        if (work->needs_promote_or_purge || expired->count > 0)
            survey->due_count++;
    }
    return rc;
}

static int survey_queues(rds_store *store, const rds_names *queues, work_survey *survey)
{
    static const rds_visitor visitor = {.add_script = add_survey_script,
                                        .read = read_survey,
                                        .multi_queue = true,
                                        .idempotency = RDS_IDEMPOTENT};

    survey->due_count = survey->queues_read = 0;
    survey->next_work_in_ms = -1;
    survey->clock_read = false;
    survey->due = RDS_NEW_ARRAY(store, queue_work, queues->count);
    survey->next_ms = RDS_NEW_ARRAY(store, int64_t, queues->count);
    if (!survey->due || !survey->next_ms)
        return jobq__error_nomem();
    return jobq__redis_visit_queues(store, &visitor, queues, survey);
}

static size_t step_limit(const jobq_maintenance *params)
{
    size_t remaining = params->limit - params->handled;

    return remaining < JOBS_PER_STEP ? remaining : JOBS_PER_STEP;
}

/* Sends the pipelined script, which was asked to handle up to step_limit() jobs. Sets *finished if
 * it found fewer. */
static int run_step(rds_store *store, jobq_maintenance *params, bool *finished)
{
    size_t handled;
    rds_reply *reply;
    int rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);

    if (rc < 0)
        return rc;
    handled = reply->integer > 0 ? (size_t)reply->integer : 0;
    *finished = handled < step_limit(params);
    params->handled += handled;
    return 0;
}

static int promote_and_purge(rds_store *store, jobq_maintenance *params, jobq_slice queue)
{
    bool finished = false;
    int rc = 0;

    while (rc == 0 && !finished && params->handled < params->limit) {
        jobq__redis_begin_script(store, RDS_SCRIPT_PROMOTE, &queue, 1, /* argc */ 1);
        jobq__redis_add_int(&store->conn, (int64_t)step_limit(params));
        rc = run_step(store, params, &finished);
    }
    return rc;
}

/* Adds the history entry that a job gets if its rescue counts as a crash, or an empty argument if
 * no entry is wanted. The caller has encoded all but its middle: the worker's id, after a length
 * byte. */
static void add_crash_history(rds_store *store, const jobq_maintenance *params, jobq_slice worker)
{
    jobq__buf *out = jobq__redis_scratch(store);

    if (params->crash_entry_head.p) {
        jobq__buf_add(out, params->crash_entry_head.p, params->crash_entry_head.n);
        jobq__buf_addc(out, (char)worker.n);
        jobq__buf_add(out, worker.p, worker.n);
        jobq__buf_add(out, params->crash_entry_tail.p, params->crash_entry_tail.n);
    }
    jobq__redis_add_buf(&store->conn, out);
}

static int rescue_jobs(rds_store *store, jobq_maintenance *params, jobq_slice queue,
                       jobq_slice worker)
{
    bool finished = false;
    int rc = 0;

    while (rc == 0 && !finished && params->handled < params->limit) {
        jobq__redis_begin_script(store, RDS_SCRIPT_RESCUE, &queue, 1, /* argc */ 5);
        jobq__redis_add_slice(&store->conn, worker);
        jobq__redis_add_int(&store->conn, (int64_t)step_limit(params));
        jobq__redis_add_int(&store->conn, params->stalls_per_crash);
        jobq__redis_add_int(&store->conn, store->started_at_ms);
        add_crash_history(store, params, worker);
        rc = run_step(store, params, &finished);
    }
    return rc;
}

static int run_found_work(rds_store *store, jobq_maintenance *params, const work_survey *survey)
{
    int rc = 0;

    for (size_t i = 0; i < survey->due_count && rc == 0; i++)
        if (survey->due[i].needs_promote_or_purge)
            rc = promote_and_purge(store, params, survey->due[i].queue);
    for (size_t i = 0; i < survey->due_count && rc == 0; i++)
        for (size_t k = 0; k < survey->due[i].expired_workers.count && rc == 0; k++)
            rc = rescue_jobs(store, params, survey->due[i].queue,
                             survey->due[i].expired_workers.names[k]);
    return rc;
}

/* Promotes, purges and rescues jobs until params->handled reaches params->limit. Lowers
 * params->next_due_ms to the time of the next work.
 *
 * Unless next_ms_out is NULL, it receives an array in the store's arena that says when each queue
 * next has work (0 = never). */
static int run_due_work(rds_store *store, const rds_names *queues, jobq_maintenance *params,
                        const int64_t **next_ms_out)
{
    work_survey survey = {.params = params};
    int rc = survey_queues(store, queues, &survey);

    if (rc == 0 && survey.due_count > 0) {
        rc = run_found_work(store, params, &survey);
        rc = rc ? rc : survey_queues(store, queues, &survey);
    }
    if (rc == 0 && survey.next_work_in_ms >= 0)
        params->next_due_ms =
            jobq__earliest(params->next_due_ms, params->now_ms + survey.next_work_in_ms);
    if (next_ms_out)
        *next_ms_out = survey.next_ms;
    return rc;
}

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
    return run_due_work(store, queues, params, NULL);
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
    const int rc = run_due_work(store, queues, params, &next_ms);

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
