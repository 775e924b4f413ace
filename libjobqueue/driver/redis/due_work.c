/* SPDX-License-Identifier: MIT
 *
 * Promotes, purges and rescues the jobs of a list of queues. A script blocks Redis while it runs,
 * so the jobs are handled in steps of limited size.
 */
#include "driver/redis/due_work.h"
#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"

enum { JOBS_PER_STEP = 1000 };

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

int jobq__redis_run_due_work(rds_store *store, const rds_names *queues, jobq_maintenance *params,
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
