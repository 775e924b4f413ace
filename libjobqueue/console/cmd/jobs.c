/* SPDX-License-Identifier: MIT
 *
 * The read-only commands "jobs", "dead" and "show". A table title that starts with '>' is aligned
 * to the right.
 */
#include <string.h>

#include "console/cmd/flows.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "console/format/table.h"
#include "console/options.h"

/* ---- jobs, dead ------------------------------------------------------------------------------ */

static void print_list_json(const jobq_list *list)
{
    jobq__json j = jobq__json_begin(stdout);

    jobq__json_open(&j, "jobs", '[');
    for (size_t i = 0; i < jobq_list_count(list); i++) {
        jobq__json_open(&j, NULL, '{');
        jobq__job_json(&j, jobq_list_get(list, i));
        jobq__json_close(&j, '}');
    }
    jobq__json_close(&j, ']');
    jobq__json_string(&j, "next", jobq_list_next(list));
    jobq__json_close(&j, '}');
}

static const char *format_last_error(jobq__cli *cli, const jobq_info *info)
{
    return jobq_info_number(info, JOBQ_INFO_SNOOZED) ? "snoozed: no matching handler yet"
                                                     : jobq__job_error_summary(cli, info);
}

static void print_dead(jobq__cli *cli, const jobq_list *list)
{
    jobq__table t;

    jobq__table_begin(&t, cli, "ID", "QUEUE", "NAME", ">ATTEMPTS", "DIED", "REASON", "ERROR",
                      (char *)NULL);
    for (size_t i = 0; i < jobq_list_count(list); i++) {
        const jobq_info *info = jobq_list_get(list, i);

        jobq__table_add(&t, jobq__job_string(cli, info, JOBQ_INFO_ID));
        jobq__table_add(&t, jobq__job_string(cli, info, JOBQ_INFO_QUEUE));
        jobq__table_add(&t, jobq__job_string(cli, info, JOBQ_INFO_NAME));
        jobq__table_add_int(&t, jobq_info_number(info, JOBQ_INFO_FAILURES) +
                                    jobq_info_number(info, JOBQ_INFO_CRASHES));
        jobq__table_add(&t, jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_DIED_AT_MS)));
        jobq__table_add(&t, jobq__job_string(cli, info, JOBQ_INFO_REASON));
        jobq__table_add(&t, format_last_error(cli, info));
    }
    jobq__table_end(&t);
}

static void print_jobs(jobq__cli *cli, const jobq_list *list)
{
    static const struct {
        const char *title;
        jobq_info_number_field field;
    } time_columns[JOBQ_STATES] = {
        [JOBQ_READY] = {"READY SINCE", JOBQ_INFO_AVAILABLE_AT_MS},
        [JOBQ_DELAYED] = {"DUE", JOBQ_INFO_AVAILABLE_AT_MS},
        [JOBQ_BLOCKED] = {"BLOCKED SINCE", JOBQ_INFO_AVAILABLE_AT_MS},
        [JOBQ_RESERVED] = {"RESERVED UNTIL", JOBQ_INFO_RESERVED_UNTIL_MS},
        [JOBQ_DONE] = {"KEPT UNTIL", JOBQ_INFO_KEPT_UNTIL_MS},
        [JOBQ_DEAD] = {"DIED", JOBQ_INFO_DIED_AT_MS}};
    const jobq_state state = (jobq_state)jobq_info_number(jobq_list_get(list, 0), JOBQ_INFO_STATE);
    const bool reserved = state == JOBQ_RESERVED, blocked = state == JOBQ_BLOCKED;
    jobq__table t;

    jobq__table_begin(&t, cli, "ID", "NAME", ">PRIORITY", ">ATTEMPT", "ENQUEUED",
                      time_columns[state].title, reserved ? "WORKER" : "LAST ERROR",
                      blocked ? "GROUP" : NULL, (char *)NULL);
    for (size_t i = 0; i < jobq_list_count(list); i++) {
        const jobq_info *info = jobq_list_get(list, i);

        jobq__table_add(&t, jobq__job_string(cli, info, JOBQ_INFO_ID));
        jobq__table_add(&t, jobq__job_string(cli, info, JOBQ_INFO_NAME));
        jobq__table_add_int(&t, jobq_info_number(info, JOBQ_INFO_PRIORITY));
        jobq__table_add_int(&t, jobq_info_number(info, JOBQ_INFO_ATTEMPT));
        jobq__table_add(&t, jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_ENQUEUED_AT_MS)));
        jobq__table_add(&t, jobq__job_time(cli, info, time_columns[state].field));
        jobq__table_add(&t, reserved ? jobq__job_string(cli, info, JOBQ_INFO_RESERVED_BY)
                                     : format_last_error(cli, info));
        if (blocked)
            jobq__table_add(&t, jobq__job_string(cli, info, JOBQ_INFO_GROUP));
    }
    jobq__table_end(&t);
}

/* Prints and frees a page of jobs. Returns the number of jobs. */
static size_t print_page(jobq__cli *cli, jobq_list *list,
                         void (*print_table)(jobq__cli *, const jobq_list *))
{
    const size_t count = jobq_list_count(list);

    if (jobq__cli_prints_json(cli))
        print_list_json(list);
    if (jobq__cli_prints_text(cli) && count) {
        print_table(cli, list);
        if (jobq_list_next(list))
            jobq__cli_notice(cli, "for the next page, use --after=%s", jobq_list_next(list));
    }
    jobq_list_free(list);
    return count;
}

int jobq__cmd_jobs(jobq__cli *cli)
{
    const char *queue = cli->parsed.args.items[0];
    jobq_list *list;
    const size_t limit = (size_t)cli->parsed.limit;
    jobq_state state = JOBQ_READY;
    size_t count;
    int code;

    if (jobq_id_is_flow(queue, strlen(queue)))
        return jobq__flow_list_members(cli, queue);
    if (cli->parsed.state && jobq_state_parse(cli->parsed.state, &state) < 0)
        return jobq__cli_usage(cli, "option --state: %s", jobq_error_message(jobq_error_last()));
    if (cli->parsed.group && state != JOBQ_BLOCKED)
        return jobq__cli_usage(cli, "--group requires --state=blocked");
    if ((code = jobq__cli_open(cli)) != 0)
        return code;
    code = cli->parsed.group
               ? jobq_queue_blocked(cli->queue, queue, strlen(queue), cli->parsed.group, limit,
                                    cli->parsed.after, &list)
               : jobq_queue_jobs(cli->queue, queue, strlen(queue), state, limit, cli->parsed.after,
                                 &list);
    if (code < 0)
        return jobq__cli_fail(cli);
    count = print_page(cli, list, state == JOBQ_DEAD ? print_dead : print_jobs);
    if (count == 0 && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "no %s jobs in queue \"%s\"", jobq_state_name(state), queue);
    return count ? JOBQ__EXIT_OK : JOBQ__EXIT_FAILED;
}

int jobq__cmd_dead(jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    jobq_filter filter;
    bool filtered = jobq__filter_make(parsed, &filter) || parsed->after;
    jobq_list *list;
    size_t count;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (jobq_queue_dead(cli->queue, &filter, (size_t)parsed->limit, parsed->after, &list) < 0)
        return jobq__cli_fail(cli);
    count = print_page(cli, list, print_dead);
    if (count == 0 && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "no dead jobs%s", filtered ? " match" : "");
    return count || !filtered ? JOBQ__EXIT_OK : JOBQ__EXIT_FAILED;
}

/* ---- show ------------------------------------------------------------------------------------ */

/* "push --raw" reads this output and has to guess its format: it assumes MessagePack if the bytes
 * are valid MessagePack. One-byte JSON such as "5" is valid MessagePack too, but longer JSON never
 * is. A JSON body therefore gets a trailing newline, which "push --raw" removes. */
static void print_raw(const jobq_info *info)
{
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);

    fwrite(body, 1, n, stdout);
    if (format == JOBQ_FORMAT_JSON)
        putchar('\n');
}

int jobq__cmd_show(jobq__cli *cli)
{
    const char *id = cli->parsed.args.items[0];
    jobq_info *info;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (jobq_id_is_flow(id, strlen(id)))
        return jobq__flow_show(cli, id);
    /* A summary has no payload to export. */
    if ((cli->parsed.raw ? jobq_queue_find(cli->queue, id, strlen(id), &info)
                         : jobq_queue_find_recent(cli->queue, id, strlen(id), &info)) < 0)
        return jobq__cli_fail(cli);
    if (cli->parsed.raw && cli->parsed.json) {
        jobq__job_export(cli, info);
    } else if (cli->parsed.raw && cli->terminal.tty_out) {
        code = jobq__cli_usage(cli, "--raw writes binary data: redirect it to a file or a pipe");
    } else if (cli->parsed.raw) {
        print_raw(info);
    } else {
        jobq__job_print(cli, info);
    }
    jobq_info_free(info);
    return code;
}
