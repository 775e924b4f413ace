/* SPDX-License-Identifier: MIT
 *
 * The schedule command. Its forms are:
 *
 *   schedule [--queue=QUEUE]             lists the schedules
 *   schedule --cron=...                  prints when such a schedule would run
 *   schedule NAME JOB [JSON] --cron=...  creates or updates one
 *   schedule NAME                        prints its next runs
 *   schedule NAME --pause                controls it, as do --resume, --run and --remove
 */
#include <jobqueue/schedule.h>
#include <string.h>

#include "config/settings.h"
#include "console/cmd/push.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "console/format/table.h"
#include "util/clock.h"

enum { DEFAULT_RUNS = 5 };

/* ---- one schedule ---------------------------------------------------------------------------- */

/* Prints a line such as "nightly: paused", or the library's error if its result `rc` is one. */
static int report(jobq__cli *cli, const char *name, int rc, const char *outcome)
{
    if (rc < 0)
        return jobq__cli_fail(cli);

    jobq__json_string(cli->json, "name", name);
    jobq__json_string(cli->json, "result", outcome);
    if (jobq__cli_prints_text(cli))
        printf("%s: %s\n", jobq__cli_sanitize(cli, name), outcome);
    return JOBQ__EXIT_OK;
}

static int store_schedule(jobq__cli *cli, const char *name)
{
    static const char *const outcomes[] = {[JOBQ_SCHEDULE_UNCHANGED] = "unchanged",
                                           [JOBQ_SCHEDULE_CREATED] = "created",
                                           [JOBQ_SCHEDULE_UPDATED] = "updated"};
    const jobq__arg_list *args = &cli->parsed.args;
    jobq_message *message = jobq_message_new();
    int rc, code;

    if (!message)
        return jobq__cli_out_of_memory(cli);
    rc = jobq__cli_fill_message(cli, message, args->items[1],
                                args->count > 2 ? args->items[2] : NULL);
    if (rc == 0)
        rc = jobq_queue_schedule(cli->queue, name, strlen(name), message, cli->conf);
    code = rc < 0 ? jobq__cli_fail(cli) : report(cli, name, rc, outcomes[rc]);
    jobq_message_free(message);
    return code;
}

static int run_now(jobq__cli *cli, const char *name)
{
    char id[JOBQ_ID_SIZE];
    const int rc = jobq_queue_run_schedule(cli->queue, name, strlen(name), id);

    if (rc < 0)
        return jobq__cli_fail(cli);
    jobq__json_string(cli->json, "id", id);
    jobq__json_bool(cli->json, "stored", rc == JOBQ_PUSH_STORED);
    if (jobq__cli_prints_text(cli))
        puts(jobq__cli_sanitize(cli, id));
    if (jobq__cli_prints_text(cli) && rc != JOBQ_PUSH_STORED)
        jobq__cli_notice(cli, "not stored: the previous job is still waiting or running");
    return JOBQ__EXIT_OK;
}

/* Prints the next runs of the stored schedule, or of the timing options if `name` is NULL. */
static int print_runs(jobq__cli *cli, const char *name)
{
    const int64_t wanted = cli->parsed.next_runs ? cli->parsed.next_runs : DEFAULT_RUNS;
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS];
    const int count = name ? jobq_queue_next_runs(cli->queue, name, strlen(name), wanted, runs)
                           : jobq_schedule_preview(cli->conf, jobq__clock_wall_ms(), wanted, runs);

    if (count < 0)
        return jobq__cli_fail(cli);
    jobq__json_open(cli->json, "runs", '[');
    for (int i = 0; i < count; i++)
        jobq__json_time(cli->json, NULL, runs[i]);
    jobq__json_close(cli->json, ']');
    for (int i = 0; i < count && jobq__cli_prints_text(cli); i++)
        puts(jobq__cli_time(cli, runs[i]));
    if (count == 0 && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "the schedule is paused");
    return JOBQ__EXIT_OK;
}

static int control_schedule(jobq__cli *cli, const char *name)
{
    const size_t n = strlen(name);

    if (cli->parsed.pause_schedule)
        return report(cli, name, jobq_queue_pause_schedule(cli->queue, name, n), "paused");
    if (cli->parsed.resume_schedule)
        return report(cli, name, jobq_queue_resume_schedule(cli->queue, name, n), "resumed");
    if (cli->parsed.remove)
        return report(cli, name, jobq_queue_remove_schedule(cli->queue, name, n), "removed");
    return cli->parsed.run_schedule ? run_now(cli, name) : print_runs(cli, name);
}

/* ---- listing --------------------------------------------------------------------------------- */

static const char *format_timing(jobq__cli *cli, const jobq_schedule_info *schedule)
{
    if (!schedule->cron && schedule->every_ms == 0) /* the schedule is unreadable */
        return "-";
    if (!schedule->cron)
        return jobq__cli_format(cli, "every %.13g s", (double)schedule->every_ms / 1000);
    return jobq__cli_sanitize(cli,
                              jobq__cli_format(cli, "%s (%s)", schedule->cron, schedule->timezone));
}

/* `held` is the reason why a run that is due has not been pushed, such as "queue_full". */
static const char *format_status(jobq__cli *cli, const jobq_schedule_info *schedule)
{
    if (schedule->paused)
        return "paused";
    return schedule->held ? jobq__cli_format(cli, "held: %s", schedule->held) : "active";
}

static void print_schedules(jobq__cli *cli, const jobq_schedules *schedules)
{
    const jobq_schedule_info *schedule;
    jobq__table t;

    jobq__table_begin(&t, cli, "NAME", "JOB", "QUEUE", "TIMING", "LAST RUN", "NEXT RUN", "SKIPPED",
                      "STATUS", (char *)NULL);
    jobq__json_open(cli->json, "schedules", '[');
    for (size_t i = 0; (schedule = jobq_schedules_at(schedules, i)) != NULL; i++) {
        const int64_t last_ms = schedule->last_run_at_ms, next_ms = schedule->next_run_at_ms;

        jobq__table_add(&t, jobq__cli_sanitize(cli, schedule->name));
        jobq__table_add(&t, jobq__cli_sanitize(cli, jobq_display_name(schedule->job)));
        jobq__table_add(&t, jobq__cli_sanitize(cli, schedule->queue));
        jobq__table_add(&t, format_timing(cli, schedule));
        jobq__table_add(&t, last_ms ? jobq__cli_time(cli, last_ms) : "-");
        jobq__table_add(&t, next_ms ? jobq__cli_time(cli, next_ms) : "-");
        jobq__table_add(&t, jobq__cli_format(cli, "%lld", (long long)schedule->skipped_runs));
        jobq__table_add(&t, format_status(cli, schedule));
        jobq__json_open(cli->json, NULL, '{');
        jobq_schedule_fields(schedule, JOBQ__JSON_FIELDS(cli->json));
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
    jobq__table_end(&t);
}

/* `queue` is NULL for all queues. */
static int list_schedules(jobq__cli *cli, const char *queue)
{
    jobq_schedules *schedules;
    const int code = jobq__cli_open(cli);

    if (code)
        return code;

    if (jobq_queue_schedules(cli->queue, queue, queue ? strlen(queue) : 0, &schedules) < 0)
        return jobq__cli_fail(cli);
    if (cli->parsed.json || jobq_schedules_at(schedules, 0))
        print_schedules(cli, schedules);
    else
        jobq__cli_notice(cli, "no schedules");
    jobq_schedules_free(schedules);
    return JOBQ__EXIT_OK;
}

/* Without a NAME, options other than --queue describe a timing to preview. */
static int list_or_preview(jobq__cli *cli)
{
    const bool has_queue = jobq__conf_is_set(cli->conf, queue);
    const bool has_other_options = cli->conf->set_count > (has_queue ? 1 : 0);

    if (has_other_options)
        return print_runs(cli, /* name */ NULL);
    if (cli->parsed.next_runs || cli->parsed.contexts.count)
        return jobq__cli_usage(cli, "schedule needs NAME, or --cron or --every to preview");
    return list_schedules(cli, has_queue ? cli->conf->s.queue : NULL);
}

int jobq__cmd_schedule(jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const bool has_name = parsed->args.count > 0, has_job = parsed->args.count > 1;
    const bool has_options = cli->conf->set_count > 0 || parsed->contexts.count > 0;
    const int control_count =
        parsed->pause_schedule + parsed->resume_schedule + parsed->run_schedule + parsed->remove;
    const int action_count = control_count + has_job + (parsed->next_runs > 0);
    int code;

    if (action_count > 1)
        return jobq__cli_usage(
            cli, "schedule accepts only one of JOB, --pause, --resume, --run, --remove and --next");
    if (control_count > 0 && !has_name)
        return jobq__cli_usage(cli, "schedule needs NAME");
    if (has_name && has_options && !has_job)
        return jobq__cli_usage(cli, "to create or change a schedule, give both NAME and JOB");

    if (!has_job)
        cli->if_missing = JOBQ__IF_MISSING_EMPTY;
    if (!has_name)
        return list_or_preview(cli);

    code = jobq__cli_open(cli);
    if (code)
        return code;
    return has_job ? store_schedule(cli, parsed->args.items[0])
                   : control_schedule(cli, parsed->args.items[0]);
}
