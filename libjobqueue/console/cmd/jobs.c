/* SPDX-License-Identifier: MIT
 *
 * The read-only commands "jobs", which lists one page of the jobs that match a filter, and "show",
 * which prints one job. In a table's titles, '>' aligns a column to the right, and '?' omits it if
 * it is empty.
 *
 * A dead job has failed for good. A blocked job is held back by a limit or a pause. A reserved job
 * is held by a worker, and is shown as running. Both commands pass the id of a flow (a chain, batch
 * or graph of jobs) on to flows.c.
 *
 * An int result is an exit code. Writes to cli->json have no effect without --json.
 */
#include <jobqueue/steps.h>
#include <jobqueue/sys/history.h>
#include <string.h>

#include "config/validate.h"
#include "console/cmd/breakdown.h"
#include "console/cmd/flows.h"
#include "console/format/arguments.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "console/options.h"
#include "util/str.h"

/* Says how far back done jobs can be found. Most of them remain only as summaries in the history,
 * whose size is limited. `queue` is NULL for all queues. */
static void print_history_range(jobq__cli *cli, const char *queue)
{
    jobq_history history;

    if (!jobq__cli_prints_text(cli) || jobq_queue_history(cli->queue, queue, &history) < 0)
        return;
    if (history.jobs > 0)
        jobq__cli_notice(cli, "the history has %lld done job%s and reaches back to %s",
                         (long long)history.jobs, jobq__plural(history.jobs),
                         jobq__cli_time(cli, history.oldest_at_ms));
    if (history.evicted_until_ms)
        jobq__cli_notice(cli,
                         "done jobs of queue \"%s\" up to %s were evicted; "
                         "raise the option history_size to keep more",
                         history.evicted_queue, jobq__cli_time(cli, history.evicted_until_ms));
}

/* ---- jobs ------------------------------------------------------------------------------------ */

/* A job is snoozed (put back for later) when a worker has no handler for it. */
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

/* Adds the cells in the order of begin_table's titles. A column that does not matter for the listed
 * state gets empty cells, which hides it. */
static void add_row(job_table *jobs, jobq__cli *cli, const jobq_info *info)
{
    const long long priority = jobq_info_number(info, JOBQ_INFO_PRIORITY);
    const int listed_state = jobs->listed_state;
    jobq__table *table = &jobs->table;

    jobq__table_add(table, jobq__job_string(cli, info, JOBQ_INFO_ID));
    jobq__table_add(table, jobq__job_string(cli, info, JOBQ_INFO_QUEUE));
    jobq__table_add(table, jobq__job_string(cli, info, JOBQ_INFO_NAME));
    add_state_cell(jobs, cli, info);
    jobq__table_add_int(table, jobq_info_number(info, JOBQ_INFO_ATTEMPT));
    jobq__table_add(table, jobq__cli_size(cli, jobq_info_number(info, JOBQ_INFO_PAYLOAD_SIZE)));
    jobq__table_add(table, jobq__job_time(cli, info, time_columns[listed_state].field));
    jobq__table_add(table, jobq__job_string(cli, info, JOBQ_INFO_REASON));
    jobq__table_add(table, listed_state == JOBQ_RESERVED
                               ? jobq__job_string(cli, info, JOBQ_INFO_RESERVED_BY)
                               : "");
    jobq__table_add(table, listed_state == JOBQ_READY && priority
                               ? jobq__cli_format(cli, "%lld", priority)
                               : "");
    jobq__table_add(
        table, listed_state == JOBQ_BLOCKED ? jobq__job_string(cli, info, JOBQ_INFO_GROUP) : "");
    jobq__table_add(
        table, listed_state == JOBQ_DONE ? jobq__job_time(cli, info, JOBQ_INFO_KEPT_UNTIL_MS) : "");
    jobq__table_add(table, jobq__summarize_arguments(cli, info));
    jobq__table_add(table, listed_state == SEVERAL_STATES || listed_state == JOBQ_DEAD
                               ? ""
                               : format_tags(cli, info));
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
    const char *state_name = cli->parsed.filter.state;
    jobq_state state;
    const int listed_state =
        state_name && jobq_state_parse(state_name, &state) == 0 ? (int)state : SEVERAL_STATES;
    int64_t failed_undos = 0;
    job_table jobs;

    begin_table(&jobs, cli, listed_state);
    jobq__json_open(cli->json, "jobs", '[');
    for (int64_t i = 0; job && i < cli->parsed.limit; i++, job = jobq_scan_next(scan)) {
        add_row(&jobs, cli, job);
        failed_undos += strcmp(jobq__job_string(cli, job, JOBQ_INFO_REASON), "undo_failed") == 0;
        jobq__json_open(cli->json, NULL, '{');
        jobq__job_json(cli->json, job);
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
    end_table(&jobs, cli);
    /* An undo reverses a completed step of a job that has failed, like a saga's compensation. */
    if (failed_undos > 0 && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli,
                         "an undo failed in %lld of these jobs, so steps may still be in effect; "
                         "`%s retry --reason=undo_failed` continues the undoing",
                         (long long)failed_undos, cli->program);
}

static void print_empty_page(jobq__cli *cli, const char *notice)
{
    if (jobq__cli_prints_json(cli))
        puts("{\"jobs\":[],\"next\":null}");
    else
        jobq__cli_notice(cli, "%s", notice);
}

/* Implements --breakdown, which prints grouped counts of the matching jobs instead of a list. If no
 * job matches, prints `empty_notice` and returns `empty_code`. */
static int show_breakdown(jobq__cli *cli, const char *empty_notice, int empty_code)
{
    const int64_t count = jobq__print_breakdown(cli);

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
    if (has_jobs) /* result.next is the cursor of the next page, or "" */
        jobq__json_string(cli->json, "next", *result.next ? result.next : NULL);
    if (rc < 0)
        return jobq__cli_fail(cli);

    if (*result.next && !parsed->json)
        jobq__cli_notice(cli, "--breakdown groups these jobs; for the next page, use --after=%s",
                         result.next);
    if (!has_jobs)
        print_empty_page(cli, empty_notice);
    if (result.has_read_history)
        print_history_range(cli, parsed->filter.queue);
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
     * covers all states. has_filter is set by any filter option except --state. */
    if (queue && !cli->parsed.has_filter) {
        if (!filter->state)
            filter->state = "ready";
        return list_jobs(cli,
                         jobq__cli_format(cli, "no %s jobs in queue \"%s\"", filter->state, queue),
                         JOBQ__EXIT_FAILED);
    }

    /* A store without dead jobs is healthy, so that result is no failure. */
    if (selects_all_dead_jobs(&cli->parsed))
        return list_jobs(cli, "no dead jobs", JOBQ__EXIT_OK);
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

/* ---- show ------------------------------------------------------------------------------------ */

/* Writes the encoded payload for "push --raw", which has to guess its format: it assumes
 * MessagePack if the bytes are valid MessagePack. One-byte JSON such as "5" is valid MessagePack
 * too, but longer JSON never is. JSON therefore gets a trailing newline, which "push --raw"
 * removes. */
static void print_raw(const jobq_info *info)
{
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);

    fwrite(body, 1, n, stdout);
    if (format == JOBQ_FORMAT_JSON)
        putchar('\n');
}

static void set_has_steps(const jobq_step_info *step, void *has_steps)
{
    (void)step;
    *(bool *)has_steps = true;
}

/* Prints the job as a line for "push -". A job with steps (parts of its handler whose results are
 * stored) is refused, because the export lacks those results and the steps would run again. */
static int export_job(jobq__cli *cli, const char *id, const jobq_info *info)
{
    bool has_steps = false;

    if (jobq_queue_steps(cli->queue, id, set_has_steps, &has_steps) < 0)
        return jobq__cli_fail(cli);
    if (has_steps)
        return jobq__cli_usage(
            cli,
            "cannot export job \"%s\": it would repeat its stored steps; \"%s copy\" keeps them, "
            "and --raw without --json writes the payload alone",
            id, cli->program);
    jobq__job_export(cli, info);
    return 0;
}

static int report_lookup_error(jobq__cli *cli)
{
    const bool is_unknown = jobq_error_code(jobq_error_last()) == JOBQ_ENOTFOUND;
    const int code = jobq__cli_fail(cli);

    if (is_unknown && !cli->parsed.raw)
        print_history_range(cli, /* queue */ NULL);
    return code;
}

int jobq__cmd_show(jobq__cli *cli)
{
    jobq_info *info;
    int rc, code = jobq__cli_open(cli);
    const char *id = cli->parsed.args.items[0];

    if (code)
        return code;

    if (jobq_id_is_flow(id, strlen(id)))
        return jobq__flow_show(cli, id);

    /* jobq_queue_find_recent also searches the history of done jobs, which has no payloads. */
    if (cli->parsed.raw)
        rc = jobq_queue_find(cli->queue, id, strlen(id), &info);
    else
        rc = jobq_queue_find_recent(cli->queue, id, strlen(id), &info);
    if (rc < 0)
        return report_lookup_error(cli);

    if (cli->parsed.raw && cli->parsed.json) {
        code = export_job(cli, id, info);
    } else if (cli->parsed.raw && !cli->terminal.tty_out) {
        print_raw(info);
    } else {
        jobq__job_print(cli, info);
    }
    jobq_info_free(info);
    return code;
}
