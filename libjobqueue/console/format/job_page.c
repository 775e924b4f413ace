/* SPDX-License-Identifier: MIT
 *
 * Prints a page of the "jobs" command.
 */
#include "console/format/job_page.h"

#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "console/format/arguments.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"

static const char *format_last_error(jobq__cli *cli, const jobq_info *info)
{
    return jobq_info_number(info, JOBQ_INFO_SNOOZED) ? "snoozed: no matching handler yet"
                                                     : jobq__job_error_summary(cli, info);
}

/* Which of a job's times the table shows depends on the state that is listed. */
enum { SEVERAL_STATES = JOBQ_STATES };
static const struct {
    const char *title;
    jobq_info_number_field field;
} time_columns[] = {[JOBQ_READY] = {"READY SINCE", JOBQ_INFO_AVAILABLE_AT_MS},
                    [JOBQ_DELAYED] = {"DUE", JOBQ_INFO_AVAILABLE_AT_MS},
                    [JOBQ_BLOCKED] = {"BLOCKED SINCE", JOBQ_INFO_AVAILABLE_AT_MS},
                    [JOBQ_RESERVED] = {"ENQUEUED", JOBQ_INFO_ENQUEUED_AT_MS},
                    [JOBQ_DONE] = {"ENQUEUED", JOBQ_INFO_ENQUEUED_AT_MS},
                    [JOBQ_DEAD] = {"DIED", JOBQ_INFO_DIED_AT_MS},
                    [SEVERAL_STATES] = {"ENQUEUED", JOBQ_INFO_ENQUEUED_AT_MS}};

typedef struct {
    jobq__table table;
    int listed_state;          /* the jobq_state of all listed jobs, or SEVERAL_STATES */
    jobq_workers *workers;     /* loaded for the first running job */
    bool has_unknown_run_time; /* a job is reserved, but not known to have started */
} job_table;

static void begin_table(job_table *jobs, jobq__cli *cli, int listed_state)
{
    *jobs = (job_table){.listed_state = listed_state};
    jobq__table_begin(&jobs->table, cli, "ID", "QUEUE", "NAME", "?STATE",
                      listed_state == JOBQ_DEAD ? ">ATTEMPTS" : ">ATTEMPT", ">SIZE",
                      time_columns[listed_state].title, "?REASON", "?WORKER", "?PRIORITY", "?GROUP",
                      "?KEPT UNTIL", "?ARGUMENTS", "?TAGS", "?LAST ERROR", (char *)NULL);
}

/* Returns how long a reserved job has been running according to its worker's last heartbeat, or a
 * negative number if that is unknown. Loads the workers on first use. */
static int64_t load_running_ms(job_table *jobs, jobq__cli *cli, const jobq_info *info)
{
    if (!jobs->workers && jobq__cli_prints_text(cli))
        jobq_queue_workers(cli->queue, &jobs->workers); /* after a failure, the time is unknown */
    return jobq__running_ms(jobs->workers, info);
}

/* The cell is empty if all listed jobs have the same state, unless they are running. */
static void add_state_cell(job_table *jobs, jobq__cli *cli, const jobq_info *info)
{
    const jobq_state state = (jobq_state)jobq_info_number(info, JOBQ_INFO_STATE);
    const char *text = "";

    if (state == JOBQ_RESERVED) {
        const int64_t running_ms = load_running_ms(jobs, cli, info);

        if (running_ms < 0) {
            text = "running";
            jobs->has_unknown_run_time = true;
        } else {
            text = jobq__cli_format(cli, "running %s", jobq__cli_duration(cli, running_ms));
        }
    } else if (jobs->listed_state == SEVERAL_STATES) {
        text = jobq_state_name(state);
    }
    jobq__table_add(&jobs->table, text);
}

/* Returns the first tags, such as "a,b,c,...". */
static const char *format_tags(jobq__cli *cli, const jobq_info *info)
{
    enum { TAGS_SHOWN = 3 };
    const char *list = "";

    for (size_t i = 0; i <= TAGS_SHOWN; i++) {
        size_t n;
        const char *tag = jobq_info_tag(info, i, &n);
        const char *shown;

        if (!tag)
            break;
        shown = i < TAGS_SHOWN ? jobq__cli_sanitize_n(cli, tag, n) : "...";
        list = i ? jobq__cli_format(cli, "%s,%s", list, shown) : shown;
    }
    return list;
}

/* Adds an empty cell unless `is_shown`. That hides a column whose title begins with '?'. */
static void add_cell_if(jobq__table *table, bool is_shown, const char *text)
{
    jobq__table_add(table, is_shown ? text : "");
}

/* Adds the cells in the order of begin_table's titles. */
static void add_row(job_table *jobs, jobq__cli *cli, const jobq_info *info, bool has_undos)
{
    const char *reason = jobq__job_string(cli, info, JOBQ_INFO_REASON);
    const long long priority = jobq_info_number(info, JOBQ_INFO_PRIORITY);
    const char *worker = jobq__job_string(cli, info, JOBQ_INFO_RESERVED_BY);
    const char *group = jobq__job_string(cli, info, JOBQ_INFO_GROUP);
    const char *kept_until = jobq__job_time(cli, info, JOBQ_INFO_KEPT_UNTIL_MS);
    const int listed_state = jobs->listed_state;
    const bool shows_tags = listed_state != SEVERAL_STATES && listed_state != JOBQ_DEAD;
    jobq__table *table = &jobs->table;

    jobq__table_add(table, jobq__job_string(cli, info, JOBQ_INFO_ID));
    jobq__table_add(table, jobq__job_string(cli, info, JOBQ_INFO_QUEUE));
    jobq__table_add(table, jobq__job_string(cli, info, JOBQ_INFO_NAME));
    add_state_cell(jobs, cli, info);
    jobq__table_add_int(table, jobq_info_number(info, JOBQ_INFO_ATTEMPT));
    jobq__table_add(table, jobq__cli_size(cli, jobq_info_number(info, JOBQ_INFO_PAYLOAD_SIZE)));
    jobq__table_add(table, jobq__job_time(cli, info, time_columns[listed_state].field));
    jobq__table_add(table, has_undos ? jobq__cli_format(cli, "%s, undos pending", reason) : reason);
    add_cell_if(table, listed_state == JOBQ_RESERVED, worker);
    add_cell_if(table, listed_state == JOBQ_READY && priority != 0,
                jobq__cli_format(cli, "%lld", priority));
    add_cell_if(table, listed_state == JOBQ_BLOCKED, group);
    add_cell_if(table, listed_state == JOBQ_DONE, kept_until);
    jobq__table_add(table, jobq__summarize_arguments(cli, info));
    add_cell_if(table, shows_tags, format_tags(cli, info));
    jobq__table_add(table, format_last_error(cli, info));
}

static void end_table(job_table *jobs, jobq__cli *cli)
{
    jobq__table_end(&jobs->table);
    jobq_workers_free(jobs->workers);
    if (jobs->has_unknown_run_time && jobq__cli_prints_text(cli))
        jobq__cli_notice(
            cli,
            "a running job has no time until a heartbeat reports its start; it may be prefetched");
}

/* Prints a page, beginning with `job`, which the caller has already read from the scan. It reads
 * one job more than it prints, so that the scan knows whether a next page exists. */
void jobq__print_job_page(jobq__cli *cli, jobq_scan *scan, const jobq_info *job)
{
    const char *state_name = cli->parsed.filter.state;
    jobq_state state;
    const int listed_state =
        state_name && jobq_state_parse(state_name, &state) == 0 ? (int)state : SEVERAL_STATES;
    int64_t failed_undos = 0;
    job_table jobs;

    begin_table(&jobs, cli, listed_state);
    jobq__json_open(cli->json, "jobs", '[');
    for (int64_t i = 0; job && i < cli->parsed.limit; i++, job = jobq_scan_next(scan)) {
        const int has_undos = jobq_queue_has_left_undos(cli->queue, job);

        if (has_undos < 0)
            jobq__cli_fail(cli);
        add_row(&jobs, cli, job, has_undos > 0);
        failed_undos += strcmp(jobq__job_string(cli, job, JOBQ_INFO_REASON), "undo_failed") == 0;
        jobq__json_open(cli->json, NULL, '{');
        jobq__job_json(cli->json, job);
        if (has_undos > 0)
            jobq__json_bool(cli->json, "undos_pending", true);
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
    end_table(&jobs, cli);
    if (failed_undos > 0 && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli,
                         "an undo failed in %lld of these jobs, so steps may still be in effect; "
                         "`%s retry --reason=undo_failed` continues the undoing",
                         (long long)failed_undos, cli->program);
}
