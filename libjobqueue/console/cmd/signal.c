/* SPDX-License-Identifier: MIT
 *
 * The signal command, which sends a signal to a job with steps.
 */
#include <jobqueue/steps.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"

/* The command's arguments are the job's id, the signal's name and optionally a JSON value. */
static int send_signal(jobq__cli *cli, jobq_writer *writer)
{
    const jobq__arg_list *args = &cli->parsed.args;
    const char *json = args->count > 2 ? jobq__cli_trim(cli, args->items[2]) : "null";
    jobq_step_value value = {.format = JOBQ_FORMAT_MSGPACK};
    int code, result;

    if (jobq_payload_from_json(writer, json, strlen(json)) < 0 ||
        jobq_writer_finish(writer, &value.body, &value.n) < 0)
        return jobq__cli_usage(cli, "the signal's value: %s",
                               jobq_error_message(jobq_error_last()));
    code = jobq__cli_open(cli);
    if (code)
        return code;

    result = jobq_queue_signal(cli->queue, args->items[0], args->items[1], value,
                               cli->parsed.signal_key);
    if (result < 0)
        return jobq__cli_fail(cli);
    if (jobq__cli_prints_text(cli))
        printf("%s: signal \"%s\" %s\n", jobq__cli_sanitize(cli, args->items[0]),
               jobq__cli_sanitize(cli, args->items[1]),
               result == JOBQ_SIGNAL_JOB_ENDED ? "came after the job had ended" : "sent");
    jobq__json_string(cli->json, "id", args->items[0]);
    jobq__json_string(cli->json, "signal", args->items[1]);
    jobq__json_bool(cli->json, "ok", result != JOBQ_SIGNAL_JOB_ENDED);
    return JOBQ__EXIT_OK;
}

int jobq__cmd_signal(jobq__cli *cli)
{
    enum { MAX_BYTES = 64 << 20 }; /* the library rejects oversized values */
    jobq_writer *writer = jobq_writer_new(MAX_BYTES);
    const int code = writer ? send_signal(cli, writer) : jobq__cli_out_of_memory(cli);

    jobq_writer_free(writer);
    return code;
}
