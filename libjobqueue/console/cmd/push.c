/* SPDX-License-Identifier: MIT
 *
 * The push command. Its forms are:
 *
 *     push NAME [JSON]      one job
 *     push NAME --raw       one job, whose encoded payload (its "body") is on standard input
 *     push -, push --raw    one job per line of standard input
 */
#include "console/cmd/push.h"

#include <jobqueue/sys/binding.h>
#include <string.h>

#include "config/settings.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "util/error.h"

int jobq__cli_fill_message(jobq__cli *cli, jobq_message *message, const char *name,
                           const char *json)
{
    const jobq__arg_list *contexts = &cli->parsed.contexts;
    int rc = jobq_message_set_name(message, name, strlen(name));

    for (size_t i = 0; i < contexts->count && rc == 0; i++) {
        /* The option parser has checked that each has the form KEY=VALUE. */
        const char *pair = contexts->items[i], *value = strchr(pair, '=') + 1;

        rc = jobq_message_add_context(message, pair, strcspn(pair, "="), value, strlen(value));
    }
    if (rc != 0 || !json)
        return rc;
    return jobq_payload_from_json(jobq_message_payload(message), json, strlen(json));
}

/* Reads an encoded body from standard input, as written by "show --raw". */
static int read_body(jobq_message *message)
{
    enum { READ_SIZE = 65536, MAX_BODY_BYTES = 64 << 20 };
    jobq__buf body = {0};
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
    rc = body.failed ? jobq__error_nomem() : jobq_message_set_body(message, format, body.p, body.n);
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
        return jobq__cmd_push_stdin(cli);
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
