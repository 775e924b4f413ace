/* SPDX-License-Identifier: MIT
 *
 * The jobs command: lists one page of the jobs that match a filter.
 */
#include <jobqueue/sys/breakdown.h>
#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "config/validate.h"
#include "console/cmd/flows.h"
#include "console/commands.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"

enum { MAX_COUNTED_JOBS = 100000, MAX_VALUES = 10, MIN_PERCENT = 2 };

/* ---- a page of jobs -------------------------------------------------------------------------- */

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
    jobq__table_begin(&jobs->table, cli, "ID", "QUEUE", "NAME", "?STATE", "?WAITING FOR",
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

/* Returns "signal approved", "sleep cool-off", "child jobs" or "". */
static const char *format_wait(jobq__cli *cli, const jobq_info *info)
{
    const jobq_waiting_for *wait = jobq_info_waiting_for(info);

    if (!wait)
        return "";
    if (wait->flow_id)
        return "child jobs";
    return jobq__cli_format(cli, "%s %s", wait->kind, jobq__cli_sanitize(cli, wait->name));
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
    jobq__table_add(table, format_wait(cli, info));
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
static void print_page(jobq__cli *cli, jobq_scan *scan, const jobq_info *job)
{
    const char *state_name = cli->parsed.filter.signal ? "delayed" : cli->parsed.filter.state;
    jobq_state state;
    const int listed_state =
        state_name && jobq_state_parse(state_name, &state) == 0 ? (int)state : SEVERAL_STATES;
    int64_t failed_undos = 0;
    bool has_not_retryable = false;
    job_table jobs;

    begin_table(&jobs, cli, listed_state);
    jobq__json_open(cli->json, "jobs", '[');
    for (int64_t i = 0; job && i < cli->parsed.limit; i++, job = jobq_scan_next(scan)) {
        const int has_undos = jobq_queue_has_left_undos(cli->queue, job);
        const char *reason;

        if (has_undos < 0)
            jobq__cli_fail(cli);
        add_row(&jobs, cli, job, has_undos > 0);
        reason = jobq__job_string(cli, job, JOBQ_INFO_REASON);
        failed_undos += strcmp(reason, "undo_failed") == 0;
        has_not_retryable |= strcmp(reason, "not_retryable") == 0;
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
    if (has_not_retryable && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "not_retryable rules out only automatic retries, not `%s retry`",
                         cli->program);
}

/* ---- the breakdown --------------------------------------------------------------------------- */

/* "jobs --breakdown": instead of listing the matching jobs, counts them by state, queue, name,
 * argument, tag and so on. Each row is one value of one field, such as the queue "mail", with its
 * share of the jobs. */

static void add_breakdown_row(jobq__table *t, jobq__cli *cli, const jobq_breakdown_value *value,
                              int64_t total)
{
    const bool is_running =
        strcmp(value->field, "state") == 0 && strcmp(value->value, "reserved") == 0;

    jobq__table_add_int(t, value->jobs);
    jobq__table_add(t, jobq__cli_format(cli, "%lld%%", (long long)(100 * value->jobs / total)));
    jobq__table_add(t, jobq__cli_size(cli, value->bytes));
    jobq__table_add(t, value->field);
    jobq__table_add(t, is_running ? "running" : jobq__cli_sanitize(cli, value->text));
}

/* Arguments and tags often differ for every job, so the table leaves out their rare values. */
static bool is_rare_arg_or_tag(const jobq_breakdown_value *value, int64_t total)
{
    return (value->jobs == 1 || 100 * value->jobs < MIN_PERCENT * total) &&
           (strcmp(value->field, "arg") == 0 || strcmp(value->field, "tag") == 0);
}

static void print_breakdown_table(jobq__cli *cli, const jobq_breakdown *breakdown)
{
    jobq__table t;

    jobq__table_begin(&t, cli, ">JOBS", ">SHARE", ">PAYLOADS", "BY", "VALUE", (char *)NULL);
    for (size_t i = 0; i < breakdown->count; i++)
        if (!is_rare_arg_or_tag(&breakdown->values[i], breakdown->jobs))
            add_breakdown_row(&t, cli, &breakdown->values[i], breakdown->jobs);
    jobq__table_end(&t);
}

/* Prints the most common values among the jobs that match the command's filter. Returns the number
 * of jobs that it has counted, or an error code. */
static int64_t print_breakdown(jobq__cli *cli)
{
    const jobq_scan_options options = {.after = cli->parsed.after,
                                       .prefers_summaries = true,
                                       .omits_payloads = true,
                                       .omits_waits = true};
    jobq_breakdown *breakdown;
    jobq_scan_result result;
    jobq_scan *scan;
    int64_t jobs;
    int rc = jobq_scan_start(cli->queue, &cli->parsed.filter, &options, &scan);

    if (rc < 0)
        return rc;
    breakdown = jobq_scan_breakdown(
        scan, &(jobq_breakdown_options){.max_jobs = MAX_COUNTED_JOBS, .max_values = MAX_VALUES});
    rc = jobq_scan_finish(scan, &result);
    if (rc < 0 || !breakdown) {
        jobq_breakdown_free(breakdown);
        return rc < 0 ? rc : JOBQ_ENOMEM;
    }
    jobs = breakdown->jobs;
    jobq_breakdown_fields(breakdown, JOBQ__JSON_FIELDS(cli->json));
    jobq__json_string(cli->json, "next", *result.next ? result.next : NULL);
    if (jobs > 0)
        print_breakdown_table(cli, breakdown);
    if (*result.next && !cli->parsed.json)
        jobq__cli_notice(cli, "this counts the first %d jobs; for the next, use --after=%s",
                         MAX_COUNTED_JOBS, jobq__cli_quote(cli, result.next));
    jobq_breakdown_free(breakdown);
    return jobs;
}

/* ---- the command ----------------------------------------------------------------------------- */

static void print_empty_page(jobq__cli *cli, const char *notice)
{
    if (jobq__cli_prints_json(cli))
        puts("{\"jobs\":[],\"next\":null}");
    else
        jobq__cli_notice(cli, "%s", notice);
}

static int show_breakdown(jobq__cli *cli, const char *empty_notice, int empty_code)
{
    const int64_t count = print_breakdown(cli);

    if (count < 0)
        return jobq__cli_fail(cli);
    if (count == 0 && !cli->parsed.json)
        jobq__cli_notice(cli, "%s", empty_notice);
    return count > 0 ? JOBQ__EXIT_OK : empty_code;
}

/* Opens the store and lists the matching jobs. If there are none, prints `empty_notice` and returns
 * `empty_code`. */
static int list_jobs(jobq__cli *cli, const char *empty_notice, int empty_code)
{
    const jobq__cli_args *parsed = &cli->parsed;
    /* One job beyond the page is read, to find out whether there is a next page. */
    const jobq_scan_options options = {.after = parsed->after,
                                       .expected = (size_t)parsed->limit + 1,
                                       .omits_payloads = !parsed->json};
    const jobq_info *first_job;
    bool has_jobs;
    jobq_scan_result result;
    jobq_scan *scan;
    const int code = jobq__cli_open(cli);
    int rc;

    if (code)
        return code;
    if (parsed->breakdown)
        return show_breakdown(cli, empty_notice, empty_code);

    if (jobq_scan_start(cli->queue, &parsed->filter, &options, &scan) < 0)
        return jobq__cli_fail(cli);
    first_job = jobq_scan_next(scan);
    has_jobs = first_job != NULL;
    if (has_jobs)
        print_page(cli, scan, first_job);
    rc = jobq_scan_finish(scan, &result);
    if (has_jobs)
        jobq__json_string(cli->json, "next", *result.next ? result.next : NULL);
    if (rc < 0)
        return jobq__cli_fail(cli);

    if (*result.next && !parsed->json)
        jobq__cli_notice(cli, "--breakdown groups these jobs; for the next page, use --after=%s",
                         jobq__cli_quote(cli, result.next));
    if (!has_jobs)
        print_empty_page(cli, empty_notice);
    if (result.has_read_history) {
        jobq__note_history_range(cli, parsed->filter.queue);
        jobq__note_history_filter(cli, &parsed->filter);
    }
    return has_jobs ? JOBQ__EXIT_OK : empty_code;
}

static bool selects_all_dead_jobs(const jobq__cli_args *parsed)
{
    const char *state = parsed->filter.state;

    return state && strcmp(state, "dead") == 0 && !parsed->has_filter && !parsed->after;
}

/* Implements "jobs [QUEUE]". `queue` is NULL without that argument. */
static int list_queue(jobq__cli *cli, const char *queue)
{
    jobq_filter *filter = &cli->parsed.filter;

    if (queue && filter->queue)
        return jobq__cli_usage(cli, "specify either QUEUE or --queue, not both");
    if (queue)
        filter->queue = queue;

    /* A plain "jobs mail" lists the ready jobs, whereas a search such as "jobs mail --tag=vip"
     * covers all states. */
    if (queue && !cli->parsed.has_filter) {
        if (!filter->state)
            filter->state = "ready";
        return list_jobs(cli,
                         jobq__cli_format(cli, "no %s jobs in queue \"%s\"", filter->state, queue),
                         JOBQ__EXIT_FAILED);
    }

    /* A store without dead jobs is healthy, so that result is no failure. */
    if (selects_all_dead_jobs(&cli->parsed))
        return list_jobs(cli, "no dead jobs; --reason=cancelled lists cancelled jobs",
                         JOBQ__EXIT_OK);
    return list_jobs(cli, "no jobs match", JOBQ__EXIT_FAILED);
}

int jobq__cmd_jobs(jobq__cli *cli)
{
    const char *argument = cli->parsed.args.count ? cli->parsed.args.items[0] : NULL;

    if (argument && strncmp(argument, JOBQ__FLOW_ID_PREFIX, strlen(JOBQ__FLOW_ID_PREFIX)) == 0) {
        if (cli->parsed.breakdown)
            return jobq__cli_usage(
                cli, "--breakdown does not apply to a flow; use \"show\" for its counts");
        return jobq__flow_list_members(cli);
    }
    return list_queue(cli, argument);
}
