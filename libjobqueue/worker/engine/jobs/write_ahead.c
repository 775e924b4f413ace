/* SPDX-License-Identifier: MIT
 *
 * Makes the writes that precede a start. Suppose that job A is running and listed, and that the
 * prefetched job B needs START and KEY:
 *
 *                                    START                    KEY (or RATE)
 *     1. assign.c finds room for B   has_room_in_child        writes_wanted
 *     2. the next exchange sends     the whole list: A, B     an update of B alone
 *     3. the store confirms          is_in_running_list       writes_done
 *
 * Steps 1 and 3 set these fields of B. After step 3, B can be assigned.
 */
#include "worker/engine/jobs/write_ahead.h"

#include "worker/engine/jobs/job_table.h"
#include "worker/engine/outage.h"
#include "worker/engine/settle/settlement.h"

/* ---- which writes a job needs ---------------------------------------------------------------- */

/* A rescued job may have killed its worker, so it is listed to make sure that another crash
 * counts. */
uint8_t jobq__write_ahead_flags(const jobq__delivery *delivery, bool rescued, bool is_counted)
{
    uint8_t flags = 0;

    if (rescued || jobq__retry_must_record_start(&delivery->policy, &delivery->counters))
        flags |= JOBQ__WRITE_AHEAD_START;
    if (jobq__retry_frees_key(&delivery->policy, &delivery->counters))
        flags |= JOBQ__WRITE_AHEAD_KEY;
    if (is_counted)
        flags |= JOBQ__WRITE_AHEAD_RATE;
    return flags;
}

static bool must_be_listed(const jobq__inflight *inflight)
{
    return inflight->delivery->write_ahead & JOBQ__WRITE_AHEAD_START;
}

static bool is_start_missing(const jobq__inflight *inflight)
{
    return must_be_listed(inflight) && !inflight->is_in_running_list;
}

bool jobq__write_ahead_must_refetch(const jobq__engine *engine, const jobq__inflight *inflight)
{
    return must_be_listed(inflight) &&
           inflight->delivery->delivered_mono_ms <= engine->outage->last_failure_ms;
}

uint8_t jobq__write_ahead_missing_key_or_rate(const jobq__inflight *inflight)
{
    return inflight->delivery->write_ahead & (JOBQ__WRITE_AHEAD_KEY | JOBQ__WRITE_AHEAD_RATE) &
           (uint8_t)~inflight->writes_done;
}

bool jobq__write_ahead_request(jobq__engine *engine, jobq__inflight *inflight)
{
    inflight->has_room_in_child = true;
    inflight->writes_wanted = jobq__write_ahead_missing_key_or_rate(inflight);
    if (inflight->writes_wanted || is_start_missing(inflight)) {
        engine->write_ahead->waiting_jobs++;
        return true;
    }
    return false;
}

/* A child that had room may no longer have any, so each pass of assign.c starts without
 * requests. */
void jobq__write_ahead_clear_requests(jobq__engine *engine)
{
    for (jobq__inflight *inflight = engine->jobs->prefetched.first; inflight;
         inflight = inflight->next) {
        inflight->has_room_in_child = false;
        inflight->writes_wanted = 0;
    }
    engine->write_ahead->waiting_jobs = 0;
}

/* ---- the running list ------------------------------------------------------------------------ */

typedef struct {
    jobq_lease_token *tokens;
    size_t count;
} running_list;

static void add_job(running_list *list, const jobq__inflight *inflight)
{
    list->tokens[list->count++] = inflight->delivery->token;
}

static bool stays_listed(const jobq__inflight *inflight)
{
    return inflight->is_in_running_list && !inflight->lost;
}

/* A job that has run stays listed until its outcome is stored. If the worker died before that, the
 * store would otherwise take the job for unstarted, and let it run again. */
static bool stays_listed_after_end(const jobq__inflight *inflight)
{
    return stays_listed(inflight) && must_be_listed(inflight) &&
           jobq__outcome_was_started(inflight->outcome);
}

static void add_listed_jobs(running_list *list, const jobq__inflight_list *inflights)
{
    for (const jobq__inflight *inflight = inflights->first; inflight; inflight = inflight->next)
        if (stays_listed(inflight))
            add_job(list, inflight);
}

static void add_unfinished_jobs(running_list *list, const jobq__engine *engine)
{
    add_listed_jobs(list, &engine->jobs->prefetched);
    for (size_t i = 0; i < engine->child_count; i++)
        add_listed_jobs(list, &engine->children[i].assigned);
}

size_t jobq__write_ahead_list_running(jobq__engine *engine)
{
    running_list list = {.tokens = engine->write_ahead->running_tokens};

    add_unfinished_jobs(&list, engine);
    for (const jobq__inflight *inflight = engine->jobs->ended.first; inflight;
         inflight = inflight->next)
        if (stays_listed_after_end(inflight))
            add_job(&list, inflight);
    return list.count;
}

/* ---- storing the list in an exchange --------------------------------------------------------- */

static bool is_start_requested(const jobq__inflight *inflight)
{
    return inflight->has_room_in_child && is_start_missing(inflight);
}

/* The store replaces the whole running list, so the jobs that are listed already are sent again. */
void jobq__write_ahead_attach(jobq__engine *engine, jobq_exchange *exchange)
{
    running_list list = {.tokens = engine->write_ahead->running_tokens};
    bool has_new_job = false;

    if (engine->write_ahead->waiting_jobs == 0)
        return;

    add_unfinished_jobs(&list, engine);
    /* This exchange stores the outcomes of the ended jobs, so they can leave the list. The
     * exception is an outcome that is postponed because another transaction has locked the job. */
    for (const jobq__inflight *inflight = engine->jobs->ended.first; inflight;
         inflight = inflight->next)
        if (stays_listed_after_end(inflight) && inflight->postponed)
            add_job(&list, inflight);

    for (const jobq__inflight *inflight = engine->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        if (is_start_requested(inflight)) {
            add_job(&list, inflight);
            has_new_job = true;
        }
    exchange->running = list.tokens;
    exchange->running_count = has_new_job ? list.count : 0; /* 0 leaves the stored list as it is */
}

void jobq__write_ahead_complete(jobq__engine *engine, const jobq_exchange *exchange)
{
    if (exchange->running_count == 0)
        return;
    if (!exchange->running_stored) {
        /* The exchange failed, or the store regards this worker as dead, so the jobs must not
         * start. A failed exchange may still have stored the list. Marking the list as stale causes
         * a heartbeat, which overwrites it and also shows whether the worker has lost its jobs. */
        engine->jobs->running_list_is_stale = true;
        jobq__jobs_requeue_prefetched(engine);
        return;
    }
    for (jobq__inflight *inflight = engine->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        inflight->is_in_running_list |= is_start_requested(inflight);
}

/* ---- the KEY and RATE writes ----------------------------------------------------------------- */

/* Each job gets one write, so a job that needs two waits for another exchange. */
size_t jobq__write_ahead_add_writes(jobq__engine *engine, size_t n)
{
    for (jobq__inflight *inflight = engine->jobs->prefetched.first;
         inflight && n < engine->settlements->max; inflight = inflight->next)
        if (inflight->writes_wanted & JOBQ__WRITE_AHEAD_KEY)
            jobq__settlement_set_update(engine, n++, inflight, JOBQ_OP_FREE_KEY);
        else if (inflight->writes_wanted & JOBQ__WRITE_AHEAD_RATE)
            jobq__settlement_set_update(engine, n++, inflight, JOBQ_OP_STARTED);
    return n;
}

/* JOBQ_ELEASE means that this worker no longer has the job. After any other error, it gives the job
 * back to the queue. */
void jobq__write_ahead_handle_reply(jobq__engine *engine, jobq__inflight *inflight,
                                    const jobq_settlement *write)
{
    inflight->writes_wanted = 0;
    if (write->result == 0) {
        inflight->writes_done |=
            write->op == JOBQ_OP_FREE_KEY ? JOBQ__WRITE_AHEAD_KEY : JOBQ__WRITE_AHEAD_RATE;
    } else if (write->result == JOBQ_ELEASE) {
        jobq__engine_count(engine, JOBQ__COUNT_LEASE_REJECTED, 1);
        jobq__jobs_lose_lease(engine, inflight);
    } else {
        jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
}
