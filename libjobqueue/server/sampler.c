/* SPDX-License-Identifier: MIT
 *
 * Keeps a snapshot of every queue's counts and metrics up to date, so that the dashboard's requests
 * and /metrics need not count jobs (see sampler.h).
 *
 * While clients use the snapshot, a thread refreshes it every two seconds. A refresh:
 *
 * 1. checks that the store is up,
 * 2. counts the queues that requests have changed, and
 * 3. if the time budget allows, makes a "pass": it reads the counts and metrics of every queue.
 *
 * The budget limits the load on the store. If a pass takes 200 ms, there is one every 10 seconds.
 *
 * A dashboard that is embedded in an application has no thread. Its sampler is "inline" and
 * refreshes during a request. Its pass stops at a deadline and continues in a later request.
 *
 * Only the sampler adds, removes or updates queues in the snapshot. It therefore takes the lock to
 * write them but not to read them, and it never holds the lock while it uses the store.
 */
#include "server/sampler.h"

#include <jobqueue/error.h>
#include <jobqueue/flow.h>
#include <jobqueue/schedule.h>
#include <jobqueue/sys/binding.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "util/clock.h"
#include "util/process.h"

enum {
    REFRESH_INTERVAL_MS = 2000,
    /* Passes may take 1/50 of the time. Up to a second of unused budget is saved, so that a single
     * slow query does not freeze the dashboard of a small store. */
    BUDGET_DIVISOR = 50,
    SAVED_BUDGET_MS = 1000,
    /* The sampler is idle if no request has used it for this long. */
    IDLE_AFTER_MS = 2 * JOBQ__MINUTE_MS,
    /* The longest time between two passes, even if the sampler is idle or over its budget. */
    MAX_PASS_INTERVAL_MS = 5 * JOBQ__MINUTE_MS,
    /* The longest time that a request waits for new data. The event loop is blocked meanwhile. */
    REQUEST_WAIT_MS = 1000,
    /* A check that takes this long to fail has run into a timeout. */
    SLOW_FAILURE_MS = 1000
};

/* The current pass, which an inline sampler may spread over several requests. */
typedef struct {
    size_t resume_index;   /* the queue at which an interrupted pass continues; otherwise 0 */
    int64_t started_at_ms; /* on the wall clock */
    int64_t spent_ms;      /* excludes the time between the requests */
} pass_progress;

struct jobq__sampler {
    jobq_queue *store; /* the connection; an inline sampler does not own it */
    bool is_inline;
    pass_progress pass;
    pthread_t thread;
    pthread_mutex_t lock; /* guards all fields below */
    pthread_cond_t condition;
    jobq__snapshot snapshot;
    bool is_stopping;
    bool has_changed_queues;
    bool has_timed_out; /* the last check of the store failed slowly */
    /* Requests wait until the thread has finished the refresh that they asked for. */
    uint64_t refreshes_requested, refreshes_completed;

    /* These times are on the monotonic clock. */
    int64_t wait_until_ms; /* when requests stop waiting for the refresh */
    /* Until when clients count as interested in the store's health (JOBQ__SAMPLE_HEALTH) and in the
     * counts (JOBQ__SAMPLE_QUEUES). Each use of the snapshot extends one of these. */
    int64_t active_until_ms[JOBQ__SAMPLE_QUEUES + 1];
    int64_t refresh_ended_ms;
    int64_t pass_allowed_at_ms; /* when the budget allows the next pass */
    int64_t pass_forced_at_ms;  /* when the next pass is due even if idle or over budget */
};

/* Waits for the condition or a time on the monotonic clock. Not every system lets a condition
 * variable use that clock, so the time is converted. */
static void wait_until(jobq__sampler *sampler, int64_t mono_ms)
{
    const int64_t at_ms = jobq__clock_wall_ms() + mono_ms - jobq__clock_mono_ms() + 1;
    const struct timespec until = {(time_t)(at_ms / 1000), (long)(at_ms % 1000) * 1000000};

    pthread_cond_timedwait(&sampler->condition, &sampler->lock, &until);
}

/* ---- reading the store ----------------------------------------------------------------------- */

/* Returns whether the store is up, and records that in the snapshot. Any cheap read would do. This
 * one fetches the counter of worker restarts, which is -1 on failure. */
static bool check_store(jobq__sampler *sampler)
{
    jobq__snapshot *snapshot = &sampler->snapshot;
    const int64_t start_ms = jobq__clock_mono_ms();
    const bool is_up = jobq_queue_restart_mark(sampler->store).generation >= 0;
    const int64_t elapsed_ms = jobq__clock_mono_ms() - start_ms;

    pthread_mutex_lock(&sampler->lock);
    sampler->has_timed_out = !is_up && elapsed_ms >= SLOW_FAILURE_MS;
    snapshot->is_store_up = is_up;
    snapshot->errors += !is_up;
    snprintf(snapshot->store_error, sizeof(snapshot->store_error), "%s",
             is_up ? "" : jobq_error_message(jobq_error_last()));
    pthread_mutex_unlock(&sampler->lock);
    return is_up;
}

/* Counts a failed read. Returns true if the store is still up, so that the refresh can go on. */
static bool count_error_and_check_store(jobq__sampler *sampler)
{
    pthread_mutex_lock(&sampler->lock);
    sampler->snapshot.errors++;
    pthread_mutex_unlock(&sampler->lock);
    return check_store(sampler);
}

static int update_queue_names(jobq__sampler *sampler)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    char **names;
    size_t count;
    int rc = jobq_queue_names(sampler->store, &names, &count);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&sampler->lock);
    rc = jobq__snapshot_set_names(&sampler->snapshot, names, count, now_ms);
    pthread_mutex_unlock(&sampler->lock);
    jobq_names_free(names, count);
    return rc;
}

static int update_workers(jobq__sampler *sampler)
{
    jobq_workers *workers;
    const int rc = jobq_queue_workers(sampler->store, &workers);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&sampler->lock);
    jobq__snapshot_set_workers(&sampler->snapshot, workers);
    pthread_mutex_unlock(&sampler->lock);
    jobq_workers_free(workers);
    return 0;
}

static int update_schedules(jobq__sampler *sampler)
{
    jobq__snapshot *snapshot = &sampler->snapshot;
    const jobq_schedule_info *schedule;
    jobq_schedules *schedules;
    const int rc = jobq_queue_schedules(sampler->store, /* name */ NULL, 0, &schedules);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&sampler->lock);
    for (size_t i = 0; i < snapshot->count; i++)
        snapshot->queues[i]->overdue_schedules = snapshot->queues[i]->skipped_runs = 0;
    for (size_t i = 0; (schedule = jobq_schedules_at(schedules, i)) != NULL; i++) {
        jobq__queue_sample *queue = jobq__snapshot_find(snapshot, schedule->queue);

        if (queue) {
            queue->overdue_schedules += schedule->overdue;
            queue->skipped_runs += schedule->skipped_runs;
        }
    }
    pthread_mutex_unlock(&sampler->lock);
    jobq_schedules_free(schedules);
    return 0;
}

static void ignore_finding(void *user_data, const jobq_finding *finding)
{
    (void)user_data;
    (void)finding;
}

/* Counts the flows (chains, batches and graphs of jobs) that are stuck or unreadable. */
static int update_stalled_flows(jobq__sampler *sampler)
{
    const int problems = jobq_queue_check_flows(sampler->store, ignore_finding, NULL);

    if (problems < 0)
        return problems;
    pthread_mutex_lock(&sampler->lock);
    sampler->snapshot.stalled_flows = problems;
    pthread_mutex_unlock(&sampler->lock);
    return 0;
}

static int update_paused_queues(jobq__sampler *sampler)
{
    jobq_limits *pauses;
    const int rc = jobq_queue_paused_queues(sampler->store, &pauses);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&sampler->lock);
    jobq_limits_free(sampler->snapshot.paused_queues);
    sampler->snapshot.paused_queues = pauses;
    pthread_mutex_unlock(&sampler->lock);
    return 0;
}

/* If there are many queues, the dashboard's list of done jobs skips the queues that have none. The
 * store does not count done jobs, so this tries to fetch one. With few queues, it assumes true. */
static int probe_done_jobs(jobq__sampler *sampler, const char *name, bool *may_exist_out)
{
    jobq_list *done = NULL;
    int rc;

    *may_exist_out = true;
    if (sampler->snapshot.count <= JOBQ__MANY_QUEUES)
        return 0;
    rc = jobq_queue_jobs(sampler->store, name, strlen(name), JOBQ_DONE, /* limit */ 1,
                         /* after */ NULL, &done);
    if (rc < 0)
        return rc;
    *may_exist_out = jobq_list_count(done) > 0;
    jobq_list_free(done);
    return 0;
}

/* Counts the jobs of one queue. If the queue is paused, it also reads the details of the pauses. */
static int update_stats(jobq__sampler *sampler, jobq__queue_sample *queue)
{
    bool may_have_done_jobs = true;
    int64_t stats[JOBQ_STATS];
    int rc = jobq_queue_stats(sampler->store, queue->name, strlen(queue->name), stats);

    if (rc == 0 && stats[JOBQ_STAT_PAUSED])
        rc = update_paused_queues(sampler);
    if (rc == 0)
        rc = probe_done_jobs(sampler, queue->name, &may_have_done_jobs);
    if (rc < 0)
        return rc;

    pthread_mutex_lock(&sampler->lock);
    memcpy(queue->stats, stats, sizeof(stats));
    queue->has_stats = true;
    queue->may_have_done_jobs = may_have_done_jobs;
    pthread_mutex_unlock(&sampler->lock);
    return 0;
}

/* Reads the queue's per-minute metrics since the previous read, or for the whole day the first
 * time. The last few minutes are read again, because workers report them with a delay. */
static int update_metrics(jobq__sampler *sampler, jobq__queue_sample *queue)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    const int64_t elapsed_ms =
        now_ms > queue->metrics_read_at_ms ? now_ms - queue->metrics_read_at_ms : 0;
    const int64_t minutes = elapsed_ms / JOBQ__MINUTE_MS + JOBQ__REREAD_MINUTES;
    jobq_metrics *list;
    size_t count;
    const int rc = jobq_queue_metrics(sampler->store, queue->name, strlen(queue->name),
                                      minutes < JOBQ__DAY_MINUTES ? minutes : JOBQ__DAY_MINUTES,
                                      &list, &count);

    if (rc < 0)
        return rc;
    pthread_mutex_lock(&sampler->lock);
    jobq__snapshot_merge_metrics(&sampler->snapshot, queue, list, count, now_ms);
    pthread_mutex_unlock(&sampler->lock);
    jobq_metrics_free(list);
    return 0;
}

/* ---- refreshes ------------------------------------------------------------------------------- */

/* Counts the queues that requests have changed. Returns false if the refresh must end, because the
 * store is down or the server is stopping. */
static bool update_changed_queues(jobq__sampler *sampler)
{
    bool can_continue = true;
    size_t count;

    pthread_mutex_lock(&sampler->lock);
    count = sampler->has_changed_queues ? sampler->snapshot.count : 0;
    sampler->has_changed_queues = false;
    for (size_t i = 0; i < count && can_continue; i++) {
        jobq__queue_sample *queue = sampler->snapshot.queues[i];

        if (!queue->is_changed)
            continue;
        queue->is_changed = false;
        pthread_mutex_unlock(&sampler->lock);
        if (update_stats(sampler, queue) != 0)
            can_continue = count_error_and_check_store(sampler);
        pthread_mutex_lock(&sampler->lock);
    }
    can_continue = can_continue && !sampler->is_stopping;
    pthread_mutex_unlock(&sampler->lock);
    return can_continue;
}

/* Returns false if the store is down. After any other error, the queue keeps its previous values
 * and the pass goes on. */
static bool update_queue(jobq__sampler *sampler, jobq__queue_sample *queue)
{
    if (update_metrics(sampler, queue) < 0 || update_stats(sampler, queue) < 0)
        return count_error_and_check_store(sampler);
    return true;
}

/* Reads the values that only /metrics shows. Returns false if the store is down. */
static bool update_prometheus_values(jobq__sampler *sampler)
{
    bool is_store_up = true;

    if (update_schedules(sampler) < 0)
        is_store_up = count_error_and_check_store(sampler);
    if (is_store_up && update_stalled_flows(sampler) < 0)
        is_store_up = count_error_and_check_store(sampler);
    return is_store_up;
}

/* Starts or continues a pass, and returns true if the pass is complete. If it stops at the
 * deadline, it sets pass.resume_index. */
static bool advance_pass(jobq__sampler *sampler, int64_t deadline_ms)
{
    const size_t first = sampler->pass.resume_index;

    sampler->pass.resume_index = 0;
    if (first == 0 && (update_queue_names(sampler) < 0 || update_workers(sampler) < 0)) {
        count_error_and_check_store(sampler);
        return false;
    }
    for (size_t i = first; i < sampler->snapshot.count; i++) {
        jobq__queue_sample *queue = sampler->snapshot.queues[i];

        if (i > first && jobq__clock_mono_ms() >= deadline_ms) {
            sampler->pass.resume_index = i;
            return false;
        }
        /* A pass can be long, and a user should see the effect of an action before it ends. */
        if (!update_changed_queues(sampler))
            return false;
        if (!update_queue(sampler, queue))
            return false;
    }
    if (sampler->is_inline) /* an embedded dashboard has no /metrics */
        return true;
    return update_prometheus_values(sampler);
}

/* Sets when the budget allows the next pass. The caller holds the lock.
 *
 * Each millisecond of work moves pass_allowed_at_ms forward by BUDGET_DIVISOR ms, so a pass of
 * 200 ms moves it by 10 seconds. Unused budget shows as a time in the past: if the pass has been
 * allowed for 30 seconds, the new time is 20 seconds ago, and the next pass need not wait. At most
 * `max_saved_ms` of work can be saved in this way. */
static void schedule_next_pass(jobq__sampler *sampler, int64_t start_ms, int64_t end_ms,
                               int64_t max_saved_ms)
{
    const int64_t earliest_ms = start_ms - max_saved_ms * BUDGET_DIVISOR;

    if (sampler->pass_allowed_at_ms < earliest_ms)
        sampler->pass_allowed_at_ms = earliest_ms;
    /* A forced pass runs before the budget allows it. The delays of such passes must not add up. */
    if (sampler->pass_allowed_at_ms > start_ms)
        sampler->pass_allowed_at_ms = start_ms;
    sampler->pass_allowed_at_ms += (end_ms - start_ms) * BUDGET_DIVISOR;
}

/* Returns how much unused budget may be kept. A page of an embedded dashboard makes several
 * requests at once. With saved budget, each of them would count a large store again. */
static int64_t max_saved_budget_ms(jobq__sampler *sampler, bool is_pass_complete)
{
    if (sampler->is_inline && is_pass_complete && jobq__sampler_is_store_large(sampler))
        return 0;
    return SAVED_BUDGET_MS;
}

/* Advances the pass, and charges the time that it takes to the budget. */
static void run_pass(jobq__sampler *sampler)
{
    jobq__snapshot *snapshot = &sampler->snapshot;
    const bool is_first_pass = snapshot->sampled_at_ms == 0;
    const int64_t start_ms = jobq__clock_mono_ms();
    const int64_t deadline_ms = sampler->is_inline ? start_ms + REQUEST_WAIT_MS : INT64_MAX;
    int64_t end_ms, max_saved_ms;
    bool is_complete;

    if (sampler->pass.resume_index == 0) {
        sampler->pass.started_at_ms = jobq__clock_wall_ms();
        sampler->pass.spent_ms = 0;
    }
    is_complete = advance_pass(sampler, deadline_ms);
    end_ms = jobq__clock_mono_ms();
    sampler->pass.spent_ms += end_ms - start_ms;
    max_saved_ms = max_saved_budget_ms(sampler, is_complete);

    pthread_mutex_lock(&sampler->lock);
    /* Until the first pass is complete, its time so far is the best estimate of its duration. */
    if (is_complete || (is_first_pass && sampler->pass.resume_index > 0))
        snapshot->pass_ms = sampler->pass.spent_ms;
    /* The first pass is not charged, because it reads a day of history. Neither is a timeout during
     * an outage, which would delay the recovery. */
    if (!is_first_pass && snapshot->is_store_up)
        schedule_next_pass(sampler, start_ms, end_ms, max_saved_ms);
    if (is_complete) {
        sampler->pass_forced_at_ms = end_ms + MAX_PASS_INTERVAL_MS;
        snapshot->sampled_at_ms = sampler->pass.started_at_ms;
    }
    pthread_mutex_unlock(&sampler->lock);
}

static bool is_active(const jobq__sampler *sampler, int64_t now_ms)
{
    return now_ms < sampler->active_until_ms[JOBQ__SAMPLE_HEALTH] ||
           now_ms < sampler->active_until_ms[JOBQ__SAMPLE_QUEUES];
}

/* Returns when the thread must refresh next: at once on request, regularly while clients use the
 * snapshot, and otherwise for the next forced pass. */
static int64_t next_refresh_ms(const jobq__sampler *sampler, int64_t now_ms)
{
    if (sampler->refreshes_completed != sampler->refreshes_requested)
        return now_ms;
    if (is_active(sampler, now_ms))
        return sampler->refresh_ended_ms + REFRESH_INTERVAL_MS;
    /* If the forced pass was already due at the last refresh, it has failed. No client needs the
     * data, so the retry waits for a whole interval. */
    return sampler->pass_forced_at_ms > sampler->refresh_ended_ms
               ? sampler->pass_forced_at_ms
               : sampler->refresh_ended_ms + MAX_PASS_INTERVAL_MS;
}

static void run_refresh(jobq__sampler *sampler, bool is_pass_due)
{
    if (check_store(sampler) && update_changed_queues(sampler) && is_pass_due)
        run_pass(sampler);
}

static void *run_sampler(void *argument)
{
    jobq__sampler *sampler = argument;

    pthread_mutex_lock(&sampler->lock);
    while (!sampler->is_stopping) {
        const int64_t now_ms = jobq__clock_mono_ms();
        const int64_t due_ms = next_refresh_ms(sampler, now_ms);
        const uint64_t requested = sampler->refreshes_requested;
        const bool is_pass_due = now_ms >= sampler->pass_forced_at_ms ||
                                 (now_ms >= sampler->pass_allowed_at_ms &&
                                  now_ms < sampler->active_until_ms[JOBQ__SAMPLE_QUEUES]);

        if (now_ms < due_ms) {
            wait_until(sampler, due_ms);
            continue;
        }
        pthread_mutex_unlock(&sampler->lock);
        run_refresh(sampler, is_pass_due);
        pthread_mutex_lock(&sampler->lock);
        sampler->refresh_ended_ms = jobq__clock_mono_ms();
        sampler->refreshes_completed = requested;
        pthread_cond_broadcast(&sampler->condition);
    }
    pthread_mutex_unlock(&sampler->lock);
    return NULL;
}

/* ---- the event loop's side ------------------------------------------------------------------- */

static void request_refresh(jobq__sampler *sampler)
{
    sampler->refreshes_requested++;
    sampler->wait_until_ms = jobq__clock_mono_ms() + REQUEST_WAIT_MS;
    pthread_cond_broadcast(&sampler->condition);
}

/* Notes that a client uses this kind of data, and requests a refresh if none has used it lately.
 * The caller holds the lock. */
static void keep_active(jobq__sampler *sampler, jobq__sample_kind kind, int64_t now_ms)
{
    if (now_ms >= sampler->active_until_ms[kind])
        request_refresh(sampler);
    sampler->active_until_ms[kind] = now_ms + IDLE_AFTER_MS;
}

void jobq__sampler_note_change(jobq__sampler *sampler, const char *name)
{
    jobq__queue_sample *queue;

    pthread_mutex_lock(&sampler->lock);
    queue = name ? jobq__snapshot_find(&sampler->snapshot, name) : NULL;
    if (queue) {
        queue->is_changed = true;
        sampler->has_changed_queues = true;
    }
    request_refresh(sampler);
    pthread_mutex_unlock(&sampler->lock);
}

/* Fails the request with 503 if the store is known to hang. */
int jobq__sampler_check_timeout(jobq__sampler *sampler, jobq__request *request)
{
    int rc = 0;

    pthread_mutex_lock(&sampler->lock);
    /* The last check of an idle sampler can be minutes old. */
    if (sampler->has_timed_out && is_active(sampler, jobq__clock_mono_ms()))
        rc = jobq__request_fail(request, 503, "store_unavailable",
                                "the store is not responding: %s", sampler->snapshot.store_error);
    pthread_mutex_unlock(&sampler->lock);
    return rc;
}

/* Returns the locked snapshot. If a refresh is pending, because a request has changed the store or
 * the sampler was idle, it first waits up to REQUEST_WAIT_MS for the new data. */
const jobq__snapshot *jobq__sampler_lock(jobq__sampler *sampler, jobq__sample_kind kind)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (sampler->is_inline) {
        run_refresh(sampler,
                    now_ms >= sampler->pass_forced_at_ms || now_ms >= sampler->pass_allowed_at_ms);
        pthread_mutex_lock(&sampler->lock);
        return &sampler->snapshot;
    }

    pthread_mutex_lock(&sampler->lock);
    keep_active(sampler, kind, now_ms);
    while (sampler->refreshes_completed != sampler->refreshes_requested &&
           jobq__clock_mono_ms() < sampler->wait_until_ms)
        wait_until(sampler, sampler->wait_until_ms);
    return &sampler->snapshot;
}

/* Returns the locked snapshot without waiting for a refresh. Job lists use the counts to skip empty
 * queues, but only if there are many queues. With few queues, the sampler may stay idle. */
const jobq__snapshot *jobq__sampler_lock_nowait(jobq__sampler *sampler)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    pthread_mutex_lock(&sampler->lock);
    if (sampler->snapshot.count > JOBQ__MANY_QUEUES)
        keep_active(sampler, JOBQ__SAMPLE_QUEUES, now_ms);
    return &sampler->snapshot;
}

bool jobq__sampler_is_store_large(jobq__sampler *sampler)
{
    const jobq__snapshot *snapshot = &sampler->snapshot;
    int64_t stats[JOBQ_STATS];
    bool is_large;

    pthread_mutex_lock(&sampler->lock);
    is_large = snapshot->count > JOBQ__MANY_QUEUES;
    if (!is_large) {
        jobq__snapshot_totals(snapshot, /* name */ NULL, stats);
        is_large = stats[JOBQ_STAT_TOTAL] > JOBQ__MANY_JOBS;
    }
    is_large = is_large && snapshot->is_store_up;
    pthread_mutex_unlock(&sampler->lock);
    return is_large;
}

void jobq__sampler_unlock(jobq__sampler *sampler)
{
    pthread_mutex_unlock(&sampler->lock);
}

static void free_sampler(jobq__sampler *sampler)
{
    jobq__snapshot_free(&sampler->snapshot);
    if (!sampler->is_inline)
        jobq_queue_free(sampler->store);
    pthread_cond_destroy(&sampler->condition);
    pthread_mutex_destroy(&sampler->lock);
    free(sampler);
}

jobq__sampler *jobq__sampler_new(bool is_inline)
{
    jobq__sampler *sampler = calloc(1, sizeof(*sampler));

    if (!sampler)
        return NULL;
    sampler->is_inline = is_inline;
    pthread_mutex_init(&sampler->lock, NULL);
    pthread_cond_init(&sampler->condition, NULL);
    /* Start with a full budget, which takes a time long past. 0 would not do, because the monotonic
     * clock may have started only moments ago. */
    sampler->pass_allowed_at_ms = INT64_MIN;
    return sampler;
}

void jobq__sampler_use_queue(jobq__sampler *sampler, jobq_queue *queue)
{
    sampler->store = queue;
}

int jobq__sampler_start(jobq__server *server)
{
    jobq__sampler *sampler = jobq__sampler_new(/* is_inline */ false);
    int rc;

    if (!sampler)
        return jobq__server_fail(server, JOBQ_ENOMEM, "cannot start the sampler: out of memory");

    request_refresh(sampler);
    rc = jobq_queue_clone(server->queue, &sampler->store);
    if (rc < 0)
        rc = jobq__server_fail(server, rc, "cannot open a second connection to the store: %s",
                               jobq_error_message(jobq_error_last()));
    else if (jobq__thread_start(&sampler->thread, run_sampler, sampler) != 0)
        rc = jobq__server_fail(server, JOBQ_ENOMEM,
                               "cannot start the sampler: no more threads can be created");
    if (rc < 0)
        free_sampler(sampler);
    else
        server->sampler = sampler;
    return rc;
}

void jobq__sampler_stop(jobq__sampler *sampler)
{
    if (!sampler)
        return;
    if (!sampler->is_inline) {
        pthread_mutex_lock(&sampler->lock);
        sampler->is_stopping = true;
        pthread_cond_broadcast(&sampler->condition);
        pthread_mutex_unlock(&sampler->lock);
        pthread_join(sampler->thread, NULL);
    }
    free_sampler(sampler);
}
