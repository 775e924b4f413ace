/* SPDX-License-Identifier: MIT
 *
 * The status command, a health check (rule N12). Each problem is printed as an error, so with
 * --quiet the command prints exactly what cron should mail.
 */
#include <jobqueue/schedule.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/pauses.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "core/queue.h"
#include "core/record/id.h"
#include "driver/common/common.h"
#include "util/os/fd.h"
#include "util/str.h"

typedef struct {
    int64_t min_workers, max_age_ms, max_dead, max_backlog;
} thresholds;

static const thresholds defaults = {
    .min_workers = 1, .max_age_ms = 300000, .max_dead = 0, .max_backlog = INT64_MAX};
/* Like Laravel's command of that name, the alias queue:monitor checks only what it is given. */
static const thresholds no_thresholds = {
    .max_age_ms = INT64_MAX, .max_dead = INT64_MAX, .max_backlog = INT64_MAX};

typedef struct {
    const char *name;
    thresholds allowed;
    jobq_health health;
    jobq_worker_count workers;
} checked_queue;

typedef struct {
    jobq__cli *cli;
    jobq_workers *workers;
    jobq_schedules *schedules; /* NULL if they are not checked */
    checked_queue *queues;
    size_t queue_count;
    const char *push_check, *push_problem; /* why pushes fail or soon will; or NULL */
    bool is_silent;                        /* only count the problems */
    int problems;
} status_run;

/* ---- reading --------------------------------------------------------------------------------- */

/* Returns the value for `queue`, which may be NULL, or else the one for all queues. */
static int64_t threshold_for(const jobq__threshold *given, const char *queue, int64_t fallback)
{
    const jobq__threshold *general = NULL;

    for (; given; given = given->previous) {
        if (given->queue && queue && strcmp(given->queue, queue) == 0)
            return given->value;
        if (!given->queue && !general)
            general = given;
    }
    return general ? general->value : fallback;
}

static thresholds thresholds_for(const jobq__cli_args *args, const char *queue)
{
    const thresholds *base = args->is_monitor ? &no_thresholds : &defaults;

    return (thresholds){.min_workers = threshold_for(args->min_workers, queue, base->min_workers),
                        .max_age_ms = threshold_for(args->max_age_ms, queue, base->max_age_ms),
                        .max_dead = threshold_for(args->max_dead, queue, base->max_dead),
                        .max_backlog = threshold_for(args->max_backlog, queue, base->max_backlog)};
}

/* An argument of queue:monitor is split at the last colon, because queue names may have colons. */
static int parse_queue(jobq__cli *cli, const char *arg, checked_queue *out)
{
    const char *colon = cli->parsed.is_monitor ? strrchr(arg, ':') : NULL;
    int64_t *max = &out->allowed.max_backlog;

    out->name = colon ? jobq__cli_format(cli, "%.*s", (int)(colon - arg), arg) : arg;
    out->allowed = thresholds_for(&cli->parsed, out->name);
    if (colon && (!jobq__str_int(colon + 1, strlen(colon + 1), max) || *max < 0))
        return jobq__cli_usage(
            cli, "expected QUEUE:MAX with a non-negative integer MAX, got \"%s\"", arg);
    if (cli->parsed.is_monitor && *max == INT64_MAX)
        return jobq__cli_usage(cli, "\"%s\" has no threshold; use %s:MAX", arg,
                               jobq__cli_quote(cli, arg));
    return 0;
}

/* Returns how many recently dead jobs to count, which must be enough to exceed the threshold. */
static int64_t dead_jobs_to_count(const checked_queue *queue)
{
    const int64_t max = queue->allowed.max_dead;

    return max >= JOBQ_RECENTLY_DEAD_MAX && max < INT64_MAX ? max + 1 : JOBQ_RECENTLY_DEAD_MAX;
}

static int read_queues(status_run *run)
{
    jobq__cli *cli = run->cli;
    jobq__arg_list names = {0};
    int code = cli->parsed.args.count ? jobq__cli_split_arguments(cli, &names)
                                      : jobq__cli_list_queues(cli, &names);

    if (code)
        return code;
    run->queues = jobq__arena_alloc(&cli->arena, names.count * sizeof(*run->queues));
    if (!run->queues)
        return jobq__cli_out_of_memory(cli);
    run->queue_count = names.count;

    for (size_t i = 0; i < names.count; i++) {
        checked_queue *queue = &run->queues[i];

        code = parse_queue(cli, names.items[i], queue);
        if (code)
            return code;
        if (jobq_queue_health(cli->queue, queue->name, dead_jobs_to_count(queue), &queue->health) <
            0)
            return jobq__cli_fail(cli);
        queue->workers = jobq_workers_count_running(run->workers, queue->name);
        /* Warn only on a terminal. cron would mail the note until a new queue is first used. */
        if (cli->terminal.tty_err && cli->parsed.args.count)
            jobq__cli_warn_unknown_queues(cli, &queue->name, 1);
    }
    if (!cli->parsed.is_monitor && jobq_queue_schedules(cli->queue, NULL, 0, &run->schedules) < 0)
        return jobq__cli_fail(cli);
    return 0;
}

/* Counts in all queues, whichever are checked, because they share the memory or disk. */
static int describe_full_store(status_run *run, const jobq_finding_record *finding)
{
    jobq__cli *cli = run->cli;
    jobq__arg_list names = {0};
    const int code = jobq__cli_list_queues(cli, &names);
    long long dead = 0, cancelled = 0;

    if (code)
        return code;
    for (size_t i = 0; i < names.count; i++) {
        int64_t stats[JOBQ_STATS];

        if (jobq_queue_stats(cli->queue, names.items[i], strlen(names.items[i]), stats) < 0)
            return jobq__cli_fail(cli);
        dead += stats[JOBQ_STAT_DEAD];
        cancelled += stats[JOBQ_STAT_CANCELLED];
    }
    run->push_check = jobq__cli_format(cli, "%s", finding->check);
    run->push_problem =
        jobq__cli_format(cli, "%s; the store has %lld dead job%s and %lld cancelled; %s",
                         finding->text, dead, jobq__plural(dead), cancelled, finding->advice);
    return 0;
}

/* A full or read-only store still answers all the reads above. */
static int read_whether_pushes_work(status_run *run)
{
    jobq_batch findings = {0};
    jobq_diagnose_params params = {.out = &findings, .pushes_only = true};
    int rc, code = 0;

    if (run->cli->parsed.is_monitor)
        return 0;
    rc = jobq__store_diagnose(run->cli->queue->store, &params);
    if (params.findings) {
        code = describe_full_store(run, params.findings);
    } else if (rc < 0 && rc != JOBQ_ECONF && rc != JOBQ_EUNSUPPORTED) {
        /* Those two codes mean a missing privilege, which a monitoring account does not need. */
        run->push_check = "pushes";
        run->push_problem =
            jobq__cli_format(run->cli, "pushes fail: %s", jobq_error_message(jobq_error_last()));
    }
    jobq__batch_free(&findings);
    return code;
}

static void free_facts(status_run *run)
{
    jobq_schedules_free(run->schedules);
    jobq_workers_free(run->workers);
    *run = (status_run){.cli = run->cli};
}

static int read_facts(status_run *run)
{
    int code;

    if (jobq_queue_workers(run->cli->queue, &run->workers) < 0)
        return jobq__cli_fail(run->cli);
    if (run->cli->parsed.worker)
        return 0;
    code = read_queues(run);
    return code ? code : read_whether_pushes_work(run);
}

/* ---- checking -------------------------------------------------------------------------------- */

/* `queue` is NULL for a problem of the whole store or of a worker. */
static void report(status_run *run, const char *check, const char *queue, const char *message)
{
    jobq__cli *cli = run->cli;

    run->problems++;
    if (run->is_silent)
        return;
    if (queue)
        message = jobq__cli_format(cli, "queue \"%s\": %s", queue, message);
    jobq__json_open(cli->json, NULL, '{');
    jobq__json_string(cli->json, "check", check);
    jobq__json_string(cli->json, "queue", queue);
    jobq__json_string(cli->json, "message", message);
    jobq__json_close(cli->json, '}');
    if (!jobq__cli_prints_json(cli))
        jobq__cli_error(cli, "%s", message);
}

static const char *describe_shortage(jobq__cli *cli, int64_t workers, int64_t minimum)
{
    if (workers == 0)
        return "no live worker takes jobs";
    return jobq__cli_format(cli, "only %lld of %lld workers take jobs (--min-workers)",
                            (long long)workers, (long long)minimum);
}

static void check_responsive(status_run *run, const jobq_worker_info *worker)
{
    if (worker->is_unresponsive)
        report(run, "workers", NULL,
               jobq__cli_format(run->cli, "worker %s: its master process is stuck", worker->id));
}

/* --worker: a pause, a shutdown or maintenance mode passes, as a restart would not cure them. */
static void check_selected_workers(status_run *run, const char *selection)
{
    const jobq_worker_info *worker;
    bool is_found = false;

    for (size_t i = 0; (worker = jobq_workers_get(run->workers, i)) != NULL; i++) {
        if (jobq__id_matches_worker(worker->id, selection)) {
            is_found = true;
            check_responsive(run, worker);
        }
    }
    if (!is_found)
        report(run, "workers", NULL,
               jobq__cli_format(run->cli, "no live worker has the id or host \"%s\"", selection));
}

static void check_all_workers(status_run *run)
{
    const int64_t minimum = thresholds_for(&run->cli->parsed, /* queue */ NULL).min_workers;
    const int64_t running = jobq_workers_count_running(run->workers, /* queue */ NULL).total;
    const size_t live = jobq_workers_count(run->workers);

    if (running < minimum)
        report(run, "workers", NULL,
               running == 0 && live > 0 ? "all live workers are paused or stopping"
                                        : describe_shortage(run->cli, running, minimum));
    for (size_t i = 0; i < live; i++)
        check_responsive(run, jobq_workers_get(run->workers, i));
}

static void check_queue_workers(status_run *run, const checked_queue *queue)
{
    jobq__cli *cli = run->cli;
    const int64_t backlog = queue->health.stats[JOBQ_STAT_BACKLOG];
    const bool is_named = cli->parsed.args.count > 0;

    if ((backlog > 0 || is_named) && queue->workers.total < queue->allowed.min_workers)
        report(run, "workers", queue->name,
               jobq__cli_format(
                   cli, "%s; it has %lld job%s",
                   describe_shortage(cli, queue->workers.total, queue->allowed.min_workers),
                   (long long)backlog, jobq__plural(backlog)));
    if (is_named && !cli->parsed.is_monitor && queue->workers.unresponsive > 0)
        report(run, "workers", queue->name, "a worker is unresponsive; see \"jobqueue workers\"");
}

/* Only workers fire schedules, so a queue that has lost its worker may never get a job. */
static void check_schedules(status_run *run, const char *queue)
{
    const jobq_schedule_info *schedule;

    for (size_t i = 0; run->schedules && (schedule = jobq_schedules_at(run->schedules, i)); i++) {
        if (jobq_schedule_is_late(schedule) && strcmp(schedule->queue, queue) == 0)
            report(run, "schedules", queue,
                   jobq__cli_format(run->cli, "schedule \"%s\" is overdue; see \"jobqueue doctor\"",
                                    schedule->name));
    }
}

static const char *describe_where_failures_are(jobq__cli *cli, const jobq_health *health)
{
    const char *in_store = "see \"jobqueue jobs --state=dead\"";

    if (health->recently_handed_over == 0)
        return in_store;
    if (health->recently_handed_over == health->recently_dead)
        return jobq__describe_handed_over(cli, health);
    return jobq__cli_format(cli, "%s; for the rest, %s", jobq__describe_handed_over(cli, health),
                            in_store);
}

static void check_queue(status_run *run, const checked_queue *queue)
{
    jobq__cli *cli = run->cli;
    const jobq_health *health = &queue->health;
    const thresholds *allowed = &queue->allowed;
    const int64_t backlog = health->stats[JOBQ_STAT_BACKLOG], dead = health->recently_dead;

    if (!health->stats[JOBQ_STAT_PAUSED]) {
        check_queue_workers(run, queue);
        check_schedules(run, queue->name);
    }
    if (health->oldest_due.age_ms > allowed->max_age_ms)
        report(
            run, "age", queue->name,
            jobq__cli_format(cli, "a job has waited %s (--max-age is %s): %s",
                             jobq__cli_duration(cli, health->oldest_due.age_ms),
                             jobq__cli_duration(cli, allowed->max_age_ms),
                             jobq__describe_wait(jobq_health_waiting_for(health, queue->workers))));
    if (dead > allowed->max_dead)
        report(
            run, "dead", queue->name,
            jobq__cli_format(cli, "%s%lld job%s died in the last %d min (--max-dead is %lld); %s",
                             dead == dead_jobs_to_count(queue) ? "at least " : "", (long long)dead,
                             jobq__plural(dead), JOBQ_RECENT_MINUTES, (long long)allowed->max_dead,
                             describe_where_failures_are(cli, health)));
    if (backlog > allowed->max_backlog)
        report(run, "backlog", queue->name,
               jobq__cli_format(cli, "the backlog is %lld (--max is %lld)", (long long)backlog,
                                (long long)allowed->max_backlog));
}

static void find_problems(status_run *run)
{
    const jobq__cli_args *args = &run->cli->parsed;

    run->problems = 0;
    if (args->worker)
        check_selected_workers(run, args->worker);
    else if (args->args.count == 0)
        check_all_workers(run);
    for (size_t i = 0; i < run->queue_count; i++)
        check_queue(run, &run->queues[i]);
    if (run->push_problem)
        report(run, run->push_check, NULL, run->push_problem);
}

/* ---- the command ----------------------------------------------------------------------------- */

static void print_stopping_workers(const status_run *run)
{
    const jobq_worker_info *worker;
    long long count = 0, jobs = 0;

    for (size_t i = 0; (worker = jobq_workers_get(run->workers, i)) != NULL; i++) {
        if (worker->state == JOBQ_WORKER_STOPPING) {
            count++;
            jobs += worker->reserved;
        }
    }
    jobq__json_int(run->cli->json, "workers_stopping", count);
    if (count > 0 && jobq__cli_prints_text(run->cli))
        printf("Not counted: %lld stopping worker%s with %lld running job%s.\n", count,
               jobq__plural(count), jobs, jobq__plural(jobs));
}

static void print_queues(const status_run *run)
{
    jobq__cli *cli = run->cli;
    const jobq_worker_count workers = jobq_workers_count_running(run->workers, /* queue */ NULL);
    jobq__table table;

    jobq__table_begin(&table, cli, "QUEUE", ">WORKERS", ">BACKLOG", ">OLDEST", ">RECENTLY DEAD",
                      "STATUS", (char *)NULL);
    jobq__json_open(cli->json, "queues", '[');
    for (size_t i = 0; i < run->queue_count; i++) {
        const checked_queue *queue = &run->queues[i];

        jobq__table_add(&table, jobq__cli_sanitize(cli, queue->name));
        jobq__table_add_int(&table, queue->workers.total);
        jobq__table_add_int(&table, queue->health.stats[JOBQ_STAT_BACKLOG]);
        jobq__table_add(&table, jobq__cli_duration(cli, queue->health.oldest_due.age_ms));
        jobq__table_add_int(&table, queue->health.recently_dead);
        jobq__table_add(&table, jobq__queue_status_label(&queue->health, queue->workers));
        jobq__json_open(cli->json, NULL, '{');
        jobq_health_fields(queue->name, &queue->health, queue->workers,
                           JOBQ__JSON_FIELDS(cli->json));
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
    jobq__table_end(&table);

    jobq__json_int(cli->json, "workers", workers.total);
    jobq__json_int(cli->json, "workers_in_maintenance", workers.in_maintenance);
    if (workers.in_maintenance > 0 && jobq__cli_prints_text(cli))
        printf("Workers in maintenance mode: %lld of %lld.\n", (long long)workers.in_maintenance,
               (long long)workers.total);
    print_stopping_workers(run);
}

static int print_report(status_run *run)
{
    jobq__cli *cli = run->cli;
    int code;

    if (!cli->parsed.worker)
        print_queues(run);
    code = jobq__print_worker_pauses(cli); /* they may explain a missing worker */
    if (code)
        return code;
    jobq__json_open(cli->json, "problems", '[');
    find_problems(run);
    jobq__json_close(cli->json, ']');

    if (run->problems == 0 && jobq__cli_prints_text(cli))
        puts("No problems found.");
    return run->problems ? JOBQ__EXIT_ALARM : JOBQ__EXIT_OK;
}

/* --grace: a restart leaves a few seconds without a worker, which should not raise an alert. */
static int read_again_if_unhealthy(status_run *run)
{
    run->is_silent = true;
    find_problems(run);
    run->is_silent = false;
    if (run->problems == 0)
        return 0;
    free_facts(run);
    jobq__fd_wait(/* only sleep */ -1, run->cli->parsed.grace_ms);
    return read_facts(run);
}

static int check_usage(const jobq__cli *cli)
{
    const jobq__cli_args *args = &cli->parsed;
    const bool has_thresholds =
        args->min_workers || args->max_age_ms || args->max_dead || args->max_backlog;

    if (args->is_monitor && args->args.count == 0)
        return jobq__cli_usage(cli, "queue:monitor needs QUEUE:MAX...");
    if (args->worker && (args->args.count || has_thresholds))
        return jobq__cli_usage(cli, "--worker checks no queues, so it takes no QUEUE or threshold");
    return 0;
}

int jobq__cmd_status(jobq__cli *cli)
{
    status_run run = {.cli = cli};
    int code = check_usage(cli);

    code = code ? code : jobq__cli_open(cli);
    code = code ? code : read_facts(&run);
    if (code == 0 && cli->parsed.grace_ms > 0)
        code = read_again_if_unhealthy(&run);
    code = code ? code : print_report(&run);
    free_facts(&run);
    return code;
}
