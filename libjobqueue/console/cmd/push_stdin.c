/* SPDX-License-Identifier: MIT
 *
 * "push -" and "push --raw": reads one job per line from standard input and pushes them in bounded
 * chunks. A chunk is also sent when no input is available, so that jobs from a slow producer are
 * not delayed. Rejected lines are reported and skipped. A store error ends the command.
 */
#include <errno.h>
#include <jobqueue/sys/bulk.h>
#include <string.h>
#include <unistd.h>

#include "console/cmd/ndjson.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "util/os/fd.h"

enum { READ_SIZE = 65536 };
#define LINE_MAX_BYTES ((size_t)512 << 20) /* fits a fully escaped 64 MiB body */

typedef struct {
    jobq__cli *cli;

    /* Reading */
    char input[READ_SIZE];
    jobq__buf partial_line; /* what has been read of the current line */
    bool overlong;          /* the current line exceeds LINE_MAX_BYTES, and is being skipped */
    int64_t line_number;

    /* The jobs that are parsed but not yet sent, and the numbers of their lines */
    jobq_bulk *chunk;
    int64_t first_line, last_line; /* first_line is 0 if the chunk is empty */

    /* Results */
    int64_t pushed, replaced, duplicates, rejected;
    int exit_code; /* set by an error that ends the command */
    jobq__progress progress;
} bulk_push;

/* ---- reporting ------------------------------------------------------------------------------- */

static void report_accepted(bulk_push *bulk, int64_t line_number, const jobq_message *m)
{
    const char *id = jobq_message_id(m);
    const int result = jobq_message_result(m);

    bulk->pushed += result == JOBQ_PUSH_STORED;
    bulk->duplicates += result == JOBQ_PUSH_CONFLICT;
    bulk->replaced += result == JOBQ_PUSH_REPLACED;
    jobq__json_open(bulk->cli->json, NULL, '{');
    jobq__json_int(bulk->cli->json, "line", line_number);
    jobq__json_string(bulk->cli->json, "id", id);
    jobq__json_bool(bulk->cli->json, "stored", result != JOBQ_PUSH_CONFLICT);
    jobq__json_bool(bulk->cli->json, "replaced", result == JOBQ_PUSH_REPLACED);
    jobq__json_close(bulk->cli->json, '}');
    if (jobq__cli_prints_text(bulk->cli))
        puts(id ? id : "");
}

static void report_rejected(bulk_push *bulk, int64_t line_number, const jobq_error *err)
{
    const char *message = jobq_error_message(err);

    bulk->rejected++;
    jobq__json_open(bulk->cli->json, NULL, '{');
    jobq__json_int(bulk->cli->json, "line", line_number);
    jobq__json_string(bulk->cli->json, "code", jobq_error_name(jobq_error_code(err)));
    jobq__json_string(bulk->cli->json, "error", message);
    jobq__json_close(bulk->cli->json, '}');
    jobq__progress_end(&bulk->progress);
    jobq__cli_error(bulk->cli, "line %lld: %s", (long long)line_number, message);
}

/* ---- chunks ---------------------------------------------------------------------------------- */

/* Reports an error that affects the whole chunk. Setting exit_code ends the command. */
static void fail_chunk(bulk_push *bulk)
{
    jobq__progress_end(&bulk->progress);
    bulk->exit_code = jobq__cli_exit_code(jobq_error_last());
    jobq__cli_error(bulk->cli, "lines %lld to %lld: %s", (long long)bulk->first_line,
                    (long long)bulk->last_line, jobq_error_message(jobq_error_last()));
}

static bool has_unsent_jobs(const bulk_push *bulk)
{
    return bulk->first_line != 0;
}

static void report_results(bulk_push *bulk)
{
    const jobq_message *m;
    int64_t line;

    while ((m = jobq_bulk_result(bulk->chunk, &line)) != NULL) {
        if (jobq_message_result(m) < 0)
            report_rejected(bulk, line, jobq_message_error(m));
        else
            report_accepted(bulk, line, m);
    }
}

static void send_chunk(bulk_push *bulk)
{
    if (jobq_bulk_send(bulk->chunk, bulk->cli->queue) < 0)
        fail_chunk(bulk);
    else
        report_results(bulk);
    bulk->first_line = 0;
    fflush(stdout);
    jobq__progress_show(&bulk->progress, bulk->pushed);
}

/* ---- lines ----------------------------------------------------------------------------------- */

static void add_message(bulk_push *bulk, const char *p, size_t n)
{
    jobq_message *m = jobq_bulk_next(bulk->chunk);

    if (!m) {
        bulk->exit_code = jobq__cli_out_of_memory(bulk->cli);
        return;
    }
    if (jobq__ndjson_parse(p, n, bulk->cli->conf, m) < 0) {
        report_rejected(bulk, bulk->line_number, jobq_error_last());
        return;
    }
    if (bulk->first_line == 0)
        bulk->first_line = bulk->line_number;
    bulk->last_line = bulk->line_number;
    if (jobq_bulk_add(bulk->chunk, bulk->line_number)) /* the chunk is full */
        send_chunk(bulk);
}

static bool is_blank(jobq__buf *line)
{
    return strspn(jobq__buf_text(line), " \t\r") >= line->n;
}

/* A buffer that a long line has enlarged is freed. */
static void end_line(bulk_push *bulk)
{
    bulk->line_number++;
    if (bulk->overlong || bulk->partial_line.failed) {
        bulk->rejected++;
        jobq__cli_error(bulk->cli, "line %lld: %s", (long long)bulk->line_number,
                        bulk->overlong ? "longer than 512 MiB" : "out of memory");
    } else if (!is_blank(&bulk->partial_line)) {
        add_message(bulk, bulk->partial_line.p, bulk->partial_line.n);
    }
    if (bulk->partial_line.cap > READ_SIZE)
        jobq__buf_free(&bulk->partial_line);
    else
        jobq__buf_reset(&bulk->partial_line);
    bulk->overlong = false;
}

static void split_lines(bulk_push *bulk, const char *p, size_t n)
{
    const char *end = p + n;

    while (p < end && bulk->exit_code == 0) {
        const char *newline = memchr(p, '\n', (size_t)(end - p));
        size_t part = (size_t)((newline ? newline : end) - p);

        bulk->overlong = bulk->overlong || bulk->partial_line.n + part > LINE_MAX_BYTES;
        if (!bulk->overlong)
            jobq__buf_add(&bulk->partial_line, p, part);
        if (newline)
            end_line(bulk);
        p += part + (newline != NULL);
    }
}

static void push_all_lines(bulk_push *bulk)
{
    ssize_t n = 0;

    while (bulk->exit_code == 0) {
        /* Send the collected jobs first if the read would block. */
        if (has_unsent_jobs(bulk) && jobq__fd_wait(STDIN_FILENO, /* timeout */ 0) == 0)
            send_chunk(bulk);
        n = read(STDIN_FILENO, bulk->input, sizeof(bulk->input));
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            break;
        split_lines(bulk, bulk->input, (size_t)n);
    }
    if (n < 0 && bulk->exit_code == 0) {
        jobq__cli_error(bulk->cli, "could not read standard input: %s", strerror(errno));
        bulk->exit_code = JOBQ__EXIT_FAILED;
    }
    if (bulk->exit_code == 0 && (bulk->partial_line.n || bulk->overlong))
        end_line(bulk); /* the last line had no newline */
    if (bulk->exit_code == 0 && has_unsent_jobs(bulk))
        send_chunk(bulk);
}

/* Closes the JSON list "results", prints the totals, and returns the command's exit code. */
static int print_summary(bulk_push *bulk)
{
    jobq__cli *cli = bulk->cli;

    jobq__json_close(bulk->cli->json, ']');
    jobq__json_int(bulk->cli->json, "pushed", bulk->pushed);
    jobq__json_int(bulk->cli->json, "replaced", bulk->replaced);
    jobq__json_int(bulk->cli->json, "conflict", bulk->duplicates);
    jobq__json_int(bulk->cli->json, "rejected", bulk->rejected);
    if (bulk->duplicates && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "%lld not stored: duplicate unique key or idempotent id",
                         (long long)bulk->duplicates);
    if (bulk->replaced && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "%lld replaced a waiting job that has the same unique key",
                         (long long)bulk->replaced);
    if (bulk->rejected || bulk->exit_code)
        jobq__cli_error(cli, "%lld pushed, %lld rejected", (long long)bulk->pushed,
                        (long long)bulk->rejected);
    if (bulk->exit_code)
        return bulk->exit_code;
    return bulk->rejected ? JOBQ__EXIT_FAILED : JOBQ__EXIT_OK;
}

static int validate_and_open(jobq__cli *cli)
{
    const char *form = cli->parsed.args.count ? "push -" : "push --raw without NAME";

    if (cli->parsed.args.count > 1)
        return jobq__cli_usage(cli,
                               "push - does not accept a payload argument; each line has its own");
    if (cli->parsed.raw && cli->parsed.args.count)
        return jobq__cli_usage(cli, "push - does not accept --raw; use \"raw\" in each line");
    if (cli->parsed.contexts.count)
        return jobq__cli_usage(
            cli, "%s does not accept --context; in each line, use \"context\": {...}", form);
    return jobq__cli_open(cli);
}

int jobq__cmd_push_stdin(jobq__cli *cli)
{
    bulk_push *bulk;
    int exit_code = validate_and_open(cli);

    if (exit_code)
        return exit_code;
    bulk = jobq__arena_alloc(&cli->arena, sizeof(*bulk));
    if (bulk)
        bulk->chunk = jobq_bulk_new();
    if (!bulk || !bulk->chunk)
        return jobq__cli_out_of_memory(cli);
    bulk->cli = cli;
    jobq__json_open(cli->json, "results", '[');
    bulk->progress = jobq__cli_progress(cli, "pushed", 0);
    if (cli->terminal.tty_out)
        bulk->progress.enabled = false; /* the printed ids already show the progress */
    push_all_lines(bulk);
    jobq__progress_end(&bulk->progress);
    exit_code = print_summary(bulk);
    jobq_bulk_free(bulk->chunk);
    jobq__buf_free(&bulk->partial_line);
    return exit_code;
}
