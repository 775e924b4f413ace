/* SPDX-License-Identifier: MIT
 *
 * The push command. Its forms are:
 *
 *     push NAME [JSON]      one job
 *     push NAME --raw       one job, whose encoded payload (its "body") is on standard input
 *     push -, push --raw    one job per line of standard input
 */
#include <errno.h>
#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/bulk.h>
#include <string.h>
#include <unistd.h>

#include "config/settings.h"
#include "console/cmd/ndjson.h"
#include "console/cmd/push.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "util/error.h"
#include "util/os/fd.h"
#include "util/str.h"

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

/* ---- one job per line ------------------------------------------------------------------------ */

/* "push -" and "push --raw": reads one job per line from standard input and pushes them in bounded
 * chunks. A chunk is also sent when no input is available, so that jobs from a slow producer are
 * not delayed. Rejected lines are reported and skipped. A store error ends the command. */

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

/* A buffer that a long line has enlarged is freed. */
static void end_line(bulk_push *bulk)
{
    /* Any line can have a byte order mark, if files were concatenated. */
    const jobq_slice line =
        jobq__str_skip_bom(jobq__buf_text(&bulk->partial_line), bulk->partial_line.n);

    bulk->line_number++;
    if (bulk->overlong || bulk->partial_line.failed) {
        bulk->rejected++;
        jobq__cli_error(bulk->cli, "line %lld: %s", (long long)bulk->line_number,
                        bulk->overlong ? "longer than 512 MiB" : "out of memory");
    } else if (jobq__str_trim(line.p, line.n).n > 0) {
        add_message(bulk, line.p, line.n);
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

static int push_stdin(jobq__cli *cli)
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

/* ---- a single job ---------------------------------------------------------------------------- */

int jobq__cli_fill_message(jobq__cli *cli, jobq_message *message, const char *name,
                           const char *json)
{
    const jobq__arg_list *contexts = &cli->parsed.contexts;
    int rc = jobq_message_set_name(message, name, strlen(name));
    jobq_slice payload;

    for (size_t i = 0; i < contexts->count && rc == 0; i++) {
        /* The option parser has checked that each has the form KEY=VALUE. */
        const char *pair = contexts->items[i], *value = strchr(pair, '=') + 1;

        rc = jobq_message_add_context(message, pair, strcspn(pair, "="), value, strlen(value));
    }
    if (rc != 0 || !json)
        return rc;
    payload = jobq__str_skip_bom(json, strlen(json));
    return jobq_payload_from_json(jobq_message_payload(message), payload.p, payload.n);
}

/* Reads an encoded body from standard input, as written by "show --raw". */
static int read_body(jobq_message *message)
{
    enum { MAX_BODY_BYTES = 64 << 20 };
    jobq__buf body = {0};
    jobq_slice encoded;
    int rc, format;

    /* Reading stops once the body is too large. The library then rejects it. */
    while (body.n <= MAX_BODY_BYTES && jobq__buf_reserve(&body, READ_SIZE)) {
        size_t n = fread(body.p + body.n, 1, READ_SIZE, stdin);

        body.n += n;
        if (n == 0)
            break;
    }

    /* The input is taken as MessagePack if it is valid as such, and otherwise as JSON. "show --raw"
     * ends JSON with a newline, so that it is never valid MessagePack too. */
    format = jobq_payload_check(JOBQ_FORMAT_MSGPACK, body.p, body.n) == 0 ? JOBQ_FORMAT_MSGPACK
                                                                          : JOBQ_FORMAT_JSON;
    if (format == JOBQ_FORMAT_JSON && body.n && body.p[body.n - 1] == '\n')
        body.n--;
    encoded = jobq__str_skip_bom(body.p, body.n); /* valid MessagePack cannot begin like that */
    rc = body.failed ? jobq__error_nomem()
                     : jobq_message_set_body(message, format, encoded.p, encoded.n);
    jobq__buf_free(&body);
    return rc;
}

/* Fills the message from the command line. Returns 0, or a negative number after setting the
 * thread's error. */
static int build_message(jobq__cli *cli, jobq_message *message)
{
    const jobq__arg_list *args = &cli->parsed.args;
    const char *json = args->count > 1 ? args->items[1] : NULL;

    if (jobq__cli_fill_message(cli, message, args->items[0], json) < 0 ||
        jobq_conf_merge(jobq_message_options(message), cli->conf) < 0)
        return -1;
    return cli->parsed.raw ? read_body(message) : 0;
}

/* Explains a push that met an existing job. With --idempotent, an id that is in use counts as a
 * duplicate too, instead of being an error. */
static const char *explain_duplicate(const jobq__cli *cli, int result)
{
    if (result == JOBQ_PUSH_REPLACED)
        return "replaced the waiting job that has the same unique key";
    return jobq__conf_is_set(cli->conf, idempotent)
               ? "not stored: a job with this id or unique key already exists"
               : "not stored: a job with the same unique key is waiting or running";
}

static void print_result(jobq__cli *cli, const jobq_message *message, int result)
{
    jobq__json_string(cli->json, "id", jobq_message_id(message));
    jobq__json_bool(cli->json, "stored", result != JOBQ_PUSH_CONFLICT);
    jobq__json_bool(cli->json, "replaced", result == JOBQ_PUSH_REPLACED);
    if (!jobq__cli_prints_text(cli))
        return;
    puts(jobq__cli_sanitize(cli, jobq_message_id(message)));
    if (result != JOBQ_PUSH_STORED)
        jobq__cli_notice(cli, "%s", explain_duplicate(cli, result));
}

static int report_push_error(jobq__cli *cli, const jobq_message *message)
{
    const jobq_error *err = jobq_error_last();
    bool may_be_stored = jobq_error_code(err) == JOBQ_EUNKNOWN && jobq_message_id(message);
    int code = jobq__cli_fail(cli);

    if (may_be_stored)
        jobq__cli_notice(cli, "to check whether the job was stored, run \"%s show %s\"",
                         cli->program, jobq_message_id(message));
    return code;
}

int jobq__cmd_push(jobq__cli *cli)
{
    jobq_message *message;
    int rc, code;

    if (cli->parsed.args.count == 0 && !cli->parsed.raw)
        return jobq__cli_usage(cli, "push needs NAME [JSON], - or --raw");
    if (cli->parsed.args.count == 0 || strcmp(cli->parsed.args.items[0], "-") == 0)
        return push_stdin(cli);
    if (cli->parsed.raw && cli->parsed.args.count > 1)
        return jobq__cli_usage(
            cli, "push --raw reads the payload from standard input; unexpected argument \"%s\"",
            cli->parsed.args.items[1]);
    code = jobq__cli_open(cli);
    if (code)
        return code;

    message = jobq_message_new();
    if (!message)
        return jobq__cli_out_of_memory(cli);
    rc = build_message(cli, message);
    if (rc == 0)
        rc = jobq_queue_push(cli->queue, message);
    if (rc < 0)
        code = report_push_error(cli, message);
    else
        print_result(cli, message, rc);
    jobq_message_free(message);
    return code;
}
