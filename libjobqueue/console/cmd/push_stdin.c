/* SPDX-License-Identifier: MIT
 *
 * "push -" and "push --raw": reads one job per line from standard input and pushes them in bounded
 * chunks. A chunk is also sent when no input is available, so that jobs from a slow producer are
 * not delayed. Rejected lines are reported and skipped. A store error ends the command.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "console/cmd/ndjson.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "util/json_writer.h"

enum { READ_SIZE = 65536, MAX_REUSED_BYTES = 65536 };
#define LINE_MAX_BYTES ((size_t)512 << 20) /* fits a fully escaped 64 MiB body */

typedef struct {
    jobq_message *message; /* kept for reuse while it is small */
    int64_t line_number;
    size_t bytes;
} pending_job;

typedef struct {
    jobq__cli *cli;
    pending_job pending[JOBQ_PUSH_CHUNK];
    size_t count, bytes; /* waiting to be sent */
    int64_t line_number, pushed, replaced, duplicates, rejected;
    int exit_code; /* set by a fatal error */
    jobq__json json;
    jobq__progress progress;
    jobq__buf partial_line;
    bool overlong;
    char input[READ_SIZE];
} bulk_push;

/* ---- reporting ------------------------------------------------------------------------------- */

static void report_stored(bulk_push *bulk, const pending_job *job, int result)
{
    const char *id = jobq_message_id(job->message);

    bulk->pushed += result == JOBQ_PUSH_STORED;
    bulk->duplicates += result == JOBQ_PUSH_CONFLICT;
    bulk->replaced += result == JOBQ_PUSH_REPLACED;
    if (jobq__cli_prints_json(bulk->cli)) {
        jobq__json_open(&bulk->json, NULL, '{');
        jobq__json_int(&bulk->json, "line", job->line_number);
        jobq__json_string(&bulk->json, "id", id);
        jobq__json_bool(&bulk->json, "stored", result != JOBQ_PUSH_CONFLICT);
        jobq__json_bool(&bulk->json, "replaced", result == JOBQ_PUSH_REPLACED);
        jobq__json_close(&bulk->json, '}');
    } else if (!bulk->cli->parsed.quiet) {
        puts(id ? id : "");
    }
}

static void report_rejected(bulk_push *bulk, int64_t line_number, const jobq_error *err)
{
    const char *message = jobq_error_message(err);

    bulk->rejected++;
    if (jobq__cli_prints_json(bulk->cli)) {
        jobq__json_open(&bulk->json, NULL, '{');
        jobq__json_int(&bulk->json, "line", line_number);
        jobq__json_string(&bulk->json, "code", jobq_error_name(jobq_error_code(err)));
        jobq__json_string(&bulk->json, "error", message);
        jobq__json_close(&bulk->json, '}');
    }
    jobq__progress_end(&bulk->progress);
    jobq__cli_error(bulk->cli, "line %lld: %s", (long long)line_number, message);
}

/* ---- chunks ---------------------------------------------------------------------------------- */

static void reset_chunk(bulk_push *bulk)
{
    for (size_t i = 0; i < bulk->count; i++) {
        if (bulk->pending[i].bytes > MAX_REUSED_BYTES) {
            jobq_message_free(bulk->pending[i].message);
            bulk->pending[i].message = NULL;
        } else {
            jobq_message_reset(bulk->pending[i].message);
        }
    }
    bulk->count = bulk->bytes = 0;
}

static void fail_chunk(bulk_push *bulk)
{
    const pending_job *first = &bulk->pending[0], *last = &bulk->pending[bulk->count - 1];

    jobq__progress_end(&bulk->progress);
    bulk->exit_code = jobq__cli_exit_code(jobq_error_last());
    jobq__cli_error(bulk->cli, "lines %lld to %lld: %s", (long long)first->line_number,
                    (long long)last->line_number, jobq_error_message(jobq_error_last()));
}

static void send_chunk(bulk_push *bulk)
{
    jobq_message *messages[JOBQ_PUSH_CHUNK];
    int rc;

    if (bulk->count == 0)
        return;
    for (size_t i = 0; i < bulk->count; i++)
        messages[i] = bulk->pending[i].message;
    rc = jobq_queue_push_many(bulk->cli->queue, messages, bulk->count);
    if (rc < 0)
        fail_chunk(bulk);
    for (size_t i = 0; rc >= 0 && i < bulk->count; i++) {
        int result = jobq_message_result(messages[i]);

        if (result < 0)
            report_rejected(bulk, bulk->pending[i].line_number, jobq_message_error(messages[i]));
        else
            report_stored(bulk, &bulk->pending[i], result);
    }
    reset_chunk(bulk);
    fflush(stdout);
    jobq__progress_show(&bulk->progress, bulk->pushed);
}

/* ---- lines ----------------------------------------------------------------------------------- */

static bool is_blank(const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!strchr(" \t\r", p[i]) || p[i] == '\0')
            return false;
    return true;
}

static void add_message(bulk_push *bulk, const char *p, size_t n)
{
    pending_job *job = &bulk->pending[bulk->count];

    if (!job->message)
        job->message = jobq_message_new();
    if (!job->message) {
        bulk->exit_code = jobq__cli_out_of_memory(bulk->cli);
        return;
    }
    job->line_number = bulk->line_number;
    job->bytes = n;
    if (jobq__ndjson_parse(p, n, bulk->cli->conf, job->message) < 0) {
        report_rejected(bulk, bulk->line_number, jobq_error_last());
        jobq_message_reset(job->message);
        return;
    }
    bulk->count++;
    bulk->bytes += n;
    if (bulk->count == JOBQ_PUSH_CHUNK || bulk->bytes >= JOBQ_PUSH_CHUNK_BYTES)
        send_chunk(bulk);
}

static void end_line(bulk_push *bulk)
{
    bulk->line_number++;
    if (bulk->overlong || bulk->partial_line.failed) {
        bulk->rejected++;
        jobq__cli_error(bulk->cli, "line %lld: %s", (long long)bulk->line_number,
                        bulk->overlong ? "longer than 512 MiB" : "out of memory");
    } else if (!is_blank(bulk->partial_line.p, bulk->partial_line.n)) {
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

static bool input_available(void)
{
    struct pollfd in = {STDIN_FILENO, POLLIN, 0};

    return poll(&in, 1, 0) != 0;
}

static void read_all(bulk_push *bulk)
{
    ssize_t n = 0;

    while (bulk->exit_code == 0) {
        if (bulk->count && !input_available())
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
    if (bulk->exit_code == 0)
        send_chunk(bulk);
}

static int print_summary(bulk_push *bulk)
{
    jobq__cli *cli = bulk->cli;

    if (jobq__cli_prints_json(bulk->cli)) {
        jobq__json_close(&bulk->json, ']');
        jobq__json_int(&bulk->json, "pushed", bulk->pushed);
        jobq__json_int(&bulk->json, "replaced", bulk->replaced);
        jobq__json_int(&bulk->json, "conflict", bulk->duplicates);
        jobq__json_int(&bulk->json, "rejected", bulk->rejected);
        jobq__json_close(&bulk->json, '}');
    }
    if (bulk->duplicates && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "%lld not stored: duplicate unique key or idempotent id",
                         (long long)bulk->duplicates);
    if (bulk->replaced && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "%lld replaced a waiting job that has the same unique key",
                         (long long)bulk->replaced);
    if (bulk->rejected || bulk->exit_code)
        jobq__cli_error(cli, "%lld pushed, %lld rejected", (long long)bulk->pushed,
                        (long long)bulk->rejected);
    return bulk->exit_code ? bulk->exit_code : bulk->rejected ? JOBQ__EXIT_FAILED : JOBQ__EXIT_OK;
}

static int validate_and_open(jobq__cli *cli)
{
    const char *form = cli->parsed.args.count ? "push -" : "push --raw without NAME";

    if (cli->parsed.args.count > 1)
        return jobq__cli_usage(cli,
                               "push - does not accept a payload argument; each line has its own");
    if (cli->parsed.raw && cli->parsed.args.count)
        return jobq__cli_usage(cli, "push - does not accept --raw; use \"raw\" in each line");
    if (cli->parsed.guard || cli->parsed.guard_params.count)
        return jobq__cli_usage(
            cli, "%s does not accept --guard; in each line, use \"guard\": [\"SELECT ...\", [...]]",
            form);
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
    if (!bulk)
        return jobq__cli_out_of_memory(cli);
    bulk->cli = cli;
    if (jobq__cli_prints_json(bulk->cli)) {
        bulk->json = jobq__json_begin(stdout);
        jobq__json_open(&bulk->json, "results", '[');
    }
    bulk->progress = jobq__cli_progress(cli, "pushed", 0);
    if (cli->terminal.tty_out)
        bulk->progress.enabled = false; /* the printed ids already show the progress */
    read_all(bulk);
    jobq__progress_end(&bulk->progress);
    exit_code = print_summary(bulk);
    for (size_t i = 0; i < JOBQ_PUSH_CHUNK; i++)
        jobq_message_free(bulk->pending[i].message);
    jobq__buf_free(&bulk->partial_line);
    return exit_code;
}
