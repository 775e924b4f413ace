/* SPDX-License-Identifier: MIT
 *
 * The workers and status commands, which list the workers whose lease has not expired. A table
 * title that starts with '>' is aligned to the right.
 */

#include <jobqueue/sys/array.h>
#include <string.h>

#include "console/cmd/pauses.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "console/format/table.h"
#include "core/workers.h"
#include "payload/json_writer.h"

typedef const char *(*item_getter)(const jobq_workers *workers, size_t i, size_t k);

static void put_paused(jobq__json *j, const jobq_workers *workers, size_t i,
                       const jobq__pauses *pauses)
{
    const char *queue;

    jobq__json_open(j, "paused", '[');
    for (size_t k = 0; (queue = jobq_workers_queue(workers, i, k)) != NULL; k++)
        if (jobq__pauses_is_paused(pauses, queue))
            jobq__json_string(j, NULL, queue);
    jobq__json_close(j, ']');
}

static void put_worker(jobq__json *j, const jobq_workers *workers, size_t i,
                       const jobq__pauses *pauses)
{
    jobq__json_open(j, NULL, '{');
    jobq_workers_fields(workers, i, JOBQ__JSON_FIELDS(j));
    put_paused(j, workers, i, pauses);
    jobq__json_close(j, '}');
}

static void print_workers_json(const jobq_workers *workers, const jobq__pauses *pauses)
{
    jobq__json j = jobq__json_begin(stdout);

    jobq__json_open(&j, "workers", '[');
    for (size_t i = 0; i < jobq_workers_count(workers); i++)
        put_worker(&j, workers, i, pauses);
    jobq__json_close(&j, ']');
    jobq__json_close(&j, '}');
}

/* Formats a list such as "high, default (paused)", or "-" if it is empty. `pauses` is NULL if the
 * items are not queues. */
static const char *format_list(jobq__cli *cli, const jobq_workers *workers, size_t i,
                               item_getter get_item, const jobq__pauses *pauses)
{
    jobq__buf list = {0};
    const char *item, *joined;

    for (size_t k = 0; (item = get_item(workers, i, k)) != NULL; k++)
        jobq__buf_addf(&list, "%s%s%s", k ? ", " : "", jobq__cli_sanitize(cli, item),
                       pauses && jobq__pauses_is_paused(pauses, item) ? " (paused)" : "");
    joined = jobq__cli_format(cli, "%s", list.n ? jobq__buf_text(&list) : "-");
    jobq__buf_free(&list);
    return joined;
}

static const char *format_field(jobq__cli *cli, const jobq_workers *workers, size_t i,
                                jobq_workers_text_field field)
{
    const char *value = jobq_workers_text(workers, i, field);

    return value && *value ? jobq__cli_sanitize(cli, value) : "-";
}

/* "host", or "host (name)" */
static const char *format_host(jobq__cli *cli, const jobq_workers *workers, size_t i)
{
    const char *host = format_field(cli, workers, i, JOBQ_WORKERS_HOST);

    return jobq_workers_text(workers, i, JOBQ_WORKERS_LABEL)
               ? jobq__cli_format(cli, "%s (%s)", host,
                                  format_field(cli, workers, i, JOBQ_WORKERS_LABEL))
               : host;
}

static void print_workers(jobq__cli *cli, const jobq_workers *workers, const jobq__pauses *pauses)
{
    static const jobq_workers_number_field numbers[] = {
        JOBQ_WORKERS_PROCESSES, JOBQ_WORKERS_RUNNING, JOBQ_WORKERS_RESERVED};
    jobq__table t;

    jobq__table_begin(&t, cli, "ID", "HOST", ">PID", ">PROCESSES", ">RUNNING", ">RESERVED",
                      "STARTED", "QUEUES", "HANDLERS", (char *)NULL);
    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        jobq__table_add(&t, format_field(cli, workers, i, JOBQ_WORKERS_ID));
        jobq__table_add(&t, format_host(cli, workers, i));
        jobq__table_add_int(&t, jobq_workers_number(workers, i, JOBQ_WORKERS_PID));
        for (size_t k = 0; k < JOBQ_ARRAY_LENGTH(numbers); k++)
            jobq__table_add_int(&t, jobq_workers_number(workers, i, numbers[k]));
        jobq__table_add(
            &t, jobq__cli_time(cli, jobq_workers_number(workers, i, JOBQ_WORKERS_STARTED_AT_MS)));
        jobq__table_add(&t, format_list(cli, workers, i, jobq_workers_queue, pauses));
        jobq__table_add(&t, format_list(cli, workers, i, jobq_workers_handler, NULL));
    }
    jobq__table_end(&t);
}

static int check_workers(jobq__cli *cli, const jobq_workers *workers)
{
    int code = jobq_workers_count(workers) ? JOBQ__EXIT_OK : JOBQ__EXIT_ALARM;

    for (size_t i = 0; i < cli->parsed.args.count; i++)
        if (!jobq__is_served(workers, jobq__slice_text(cli->parsed.args.items[i]),
                             /* has_reserved */ false)) {
            jobq__cli_error(cli, "queue \"%s\" has no live worker", cli->parsed.args.items[i]);
            code = JOBQ__EXIT_ALARM;
        }
    return code;
}

int jobq__cmd_workers(jobq__cli *cli)
{
    jobq__pauses pauses = {.first = NULL};
    jobq_workers *workers;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (jobq_queue_workers(cli->queue, &workers) < 0)
        return jobq__cli_fail(cli);
    if (jobq_workers_count(workers) && jobq__pauses_fetch(cli, &pauses) < 0)
        code = jobq__cli_fail(cli);
    if (code == 0 && jobq__cli_prints_json(cli))
        print_workers_json(workers, &pauses);
    if (code == 0 && jobq__cli_prints_text(cli) && jobq_workers_count(workers))
        print_workers(cli, workers, &pauses);
    if (code == 0 && jobq__cli_prints_text(cli) && !jobq_workers_count(workers))
        jobq__cli_notice(cli, "no live workers");
    if (code == 0 && strcmp(cli->command->name, "status") == 0)
        code = check_workers(cli, workers);
    jobq_workers_free(workers);
    jobq__pauses_free(&pauses);
    return code;
}
