/* SPDX-License-Identifier: MIT
 *
 * Prints one job for the command "show", with a labelled line for each field that is set:
 *
 *     name       SendInvoice
 *     queue      mail
 *     state      dead (timed_out)
 *
 * print_details, at the end, lists the fields in order. Internal details appear only with --raw.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/rerun.h>
#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "api/inspect/fields.h"
#include "console/format/job.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "console/format/trace.h"
#include "core/record/info.h"
#include "payload/argument_names.h"
#include "payload/json_text.h"
#include "payload/mask.h"
#include "util/str.h"

enum { MAX_VALUE_BYTES = 200 }; /* in the table; --json has the whole value */

/* ---- steps ----------------------------------------------------------------------------------- */

static const char *id_of(jobq__cli *cli, const jobq_info *job)
{
    size_t n = 0;
    const char *id = jobq_info_text(job, JOBQ_INFO_ID, &n);

    return jobq__cli_format(cli, "%.*s", (int)n, id);
}

/* Returns NULL if the job is no longer stored, or after reporting an error on stderr. The caller
 * frees the result. The other functions treat NULL as a job without steps. */
static jobq_step_summary *read_steps(jobq__cli *cli, const jobq_info *job)
{
    jobq_step_summary *summary = NULL;
    const int rc = jobq_queue_step_summary(cli->queue, id_of(cli, job), &summary);

    /* Not finding the job is no error, because a done job is usually deleted with its steps. Other
     * errors are printed, and the job is then shown without steps. */
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        jobq__cli_fail(cli);
    return summary;
}

/* A lookup does not read the steps just for the name of a call, but this command has them. */
static void add_name_of_call(jobq_info *job, const jobq_step_summary *summary)
{
    jobq_waiting_for *wait = &job->waiting_for;

    if (wait->flow_id && !wait->name && summary && summary->waiting &&
        summary->waiting->info.kind == JOBQ_STEP_KIND_CALL)
        wait->name = jobq__arena_copy(&job->arena, summary->waiting->info.name,
                                      strlen(summary->waiting->info.name));
}

/* Returns -1 if the step has not ended. */
static int64_t duration_ms(const jobq_step_info *info)
{
    if (info->ended_at_ms == 0)
        return -1;
    return info->ended_at_ms > info->started_at_ms ? info->ended_at_ms - info->started_at_ms : 0;
}

/* Writes the members `steps`, `running` and `undo` to cli->json. */
static void write_steps_json(jobq__cli *cli, const jobq_step_summary *summary)
{
    static const jobq_step_summary no_steps;
    jobq__json *j = cli->json;

    if (!summary)
        summary = &no_steps;
    jobq__json_open(j, "steps", '[');
    for (size_t i = 0; i < summary->count; i++) {
        jobq__json_open(j, NULL, '{');
        jobq_step_entry_fields(&summary->steps[i], JOBQ__JSON_FIELDS(j));
        jobq__json_close(j, '}');
    }
    jobq__json_close(j, ']');
    jobq_step_summary_fields(summary, JOBQ__JSON_FIELDS(j));
}

/* Returns the RESULT cell: the step's error, its value as shortened JSON, or "" if it has none
 * yet. */
static const char *format_step_result(jobq__cli *cli, const jobq_step_info *info)
{
    const jobq_step *step = &info->step;
    const jobq_step_value value = step->value;
    /* A running step's value is its checkpoint. A signal that arrived before the job waited for it
     * also has the state RUNNING, but its value is the one that was sent. */
    const bool is_checkpoint =
        step->state == JOBQ_STEP_RUNNING && info->kind != JOBQ_STEP_KIND_SIGNAL;
    const char *text;
    size_t n = 0, shown;
    char *json;

    if (step->error_class)
        return jobq__cli_format(cli, "%s: %s", jobq__cli_sanitize(cli, step->error_class),
                                jobq__cli_sanitize(cli, step->error_message));
    if (step->state == JOBQ_STEP_SUSPENDED || !value.body)
        return "";
    if (jobq_payload_to_json(value.format, value.body, value.n, &json, &n) < 0)
        return jobq__cli_format(cli, "unavailable: %s",
                                jobq__cli_sanitize(cli, jobq_error_message(jobq_error_last())));
    shown = jobq__utf8_truncate(json, n, MAX_VALUE_BYTES);
    text = jobq__cli_format(cli, "%s%s%s", is_checkpoint ? "cursor " : "",
                            jobq__cli_sanitize_n(cli, json, shown), shown < n ? "..." : "");
    jobq_text_free(json);
    return text;
}

static void print_steps(jobq__cli *cli, const jobq_step_summary *summary)
{
    jobq__table table;

    if (!summary || summary->count == 0)
        return;
    puts("steps");
    jobq__table_begin(&table, cli, "STEP", "KIND", "STATUS", "KEY", "STARTED", ">DURATION",
                      "RESULT", (char *)NULL);
    for (size_t i = 0; i < summary->count; i++) {
        const jobq_step_entry *entry = &summary->steps[i];
        const jobq_step_info *info = &entry->info;

        jobq__table_add(&table, jobq__cli_sanitize(cli, entry->title));
        jobq__table_add(&table, jobq_step_kind_name(info->kind));
        jobq__table_add(&table, jobq__cli_format(cli, "%s%s", entry->status,
                                                 info->has_pending_undo ? ", undo pending" : ""));
        jobq__table_add(&table, info->key);
        jobq__table_add(&table, jobq__cli_time(cli, info->started_at_ms));
        jobq__table_add(&table, jobq__cli_duration(cli, duration_ms(info)));
        jobq__table_add(&table, format_step_result(cli, info));
    }
    jobq__table_end(&table);
}

static void print_waiting(jobq__cli *cli, const jobq_waiting_for *wait)
{
    const char *name = jobq__cli_sanitize(cli, wait->name);
    const char *flow_id = jobq__cli_sanitize(cli, wait->flow_id);
    const char *due = jobq__cli_time(cli, wait->due_at_ms);

    if (!wait->flow_id)
        printf("waiting    for the %s \"%s\"%s%s\n", wait->kind, name, *due ? " until " : "", due);
    else if (wait->name)
        printf("waiting    for the child jobs of \"%s\" (%s)\n", name, flow_id);
    else
        printf("waiting    for child jobs (%s)\n", flow_id);
}

static void print_running(jobq__cli *cli, const jobq_step_summary *summary)
{
    const jobq_step_entry *step = summary->running;
    const char *since = jobq__cli_time(cli, summary->running_since_ms);

    if (step)
        printf("running    the %s \"%s\" since %s\n",
               step->info.kind == JOBQ_STEP_KIND_UNDO ? "undo of" : "step",
               jobq__cli_sanitize(cli, step->title), since);
    else
        printf("running    no step is reported; the last one was stored at %s\n", since);
}

/* Prints `text`, followed by the steps that have not been undone yet. The summary counts all of
 * them, but has the titles of only the newest. */
static void print_undo_state(jobq__cli *cli, const jobq_step_summary *summary, jobq__style style,
                             const char *text)
{
    const bool color = cli->terminal.color_out;
    size_t i;

    printf("undo       %s%s", jobq__terminal_style(color, style), text);
    for (i = 0; summary->pending_titles[i]; i++)
        printf("%s\"%s\"", i ? ", " : "; these steps may still be in effect: ",
               jobq__cli_sanitize(cli, summary->pending_titles[i]));
    if (summary->pending_undos > i)
        printf(" and %zu more", summary->pending_undos - i);
    puts(jobq__terminal_style(color, JOBQ__STYLE_OFF));
}

/* Suggests a command, as in "`jobqueue retry ID` continues the job". */
static void print_remedy(jobq__cli *cli, const jobq_info *job, const char *command,
                         const char *effect)
{
    printf("           `%s %s %s` %s\n", cli->program, command,
           jobq__cli_sanitize(cli, id_of(cli, job)), effect);
}

static void print_undo(jobq__cli *cli, const jobq_info *job, const jobq_step_summary *summary)
{
    if (summary->undo_state == JOBQ_UNDO_STATE_UNDOING) {
        print_undo_state(cli, summary, JOBQ__STYLE_BOLD, "the job is being undone");
    } else if (summary->undo_state == JOBQ_UNDO_STATE_UNDONE) {
        print_undo_state(cli, summary, JOBQ__STYLE_BOLD, "the job was undone");
        print_remedy(cli, job, "retry", "begins again, with new keys for the undone steps");
    } else if (summary->undo_state == JOBQ_UNDO_STATE_FAILED) {
        print_undo_state(cli, summary, JOBQ__STYLE_RED, "an undo failed");
        print_remedy(cli, job, "retry", "continues the undoing");
    } else if (summary->pending_undos > 0 && jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DEAD) {
        print_undo_state(cli, summary, JOBQ__STYLE_RED, "the job has not been undone");
        print_remedy(cli, job, "retry", "continues the job");
        print_remedy(cli, job, "cancel", "undoes it");
    }
}

/* Prints how far the job has been undone, and what it runs or waits for. */
static void print_step_status(jobq__cli *cli, const jobq_info *job,
                              const jobq_step_summary *summary)
{
    const jobq_waiting_for *waiting = jobq_info_waiting_for(job);

    if (!summary)
        return;
    print_undo(cli, job, summary);
    if (summary->running_since_ms > 0)
        print_running(cli, summary);
    if (waiting)
        print_waiting(cli, waiting);
}

/* ---- the job --------------------------------------------------------------------------------- */

static void print_field(const char *label, const char *string)
{
    if (*string)
        printf("%-10s %s\n", label, string);
}

/* Returns a colon and what a blocked job waits for, or "" for other jobs. */
static const char *describe_blockage(jobq__cli *cli, const jobq_info *info)
{
    const char *cause = jobq__describe_wait(jobq__job_string(cli, info, JOBQ_INFO_BLOCKED_BY));
    const char *until = jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_BLOCKED_UNTIL_MS));

    if (!*cause)
        return "";
    return jobq__cli_format(cli, ": %s%s%s", cause, *until ? "; the next job can start at " : "",
                            until);
}

/* Says how long a reserved job has been running. If no heartbeat reports its start, the worker may
 * only have fetched it in advance. */
static const char *describe_run(jobq__cli *cli, const jobq_info *info)
{
    jobq_workers *workers = NULL;
    const int64_t ms =
        jobq_queue_workers(cli->queue, &workers) < 0 ? -1 : jobq__running_ms(workers, info);

    jobq_workers_free(workers);
    return ms < 0 ? "running (or prefetched)"
                  : jobq__cli_format(cli, "running for %s", jobq__cli_duration(cli, ms));
}

static void print_state(jobq__cli *cli, const jobq_info *info)
{
    const jobq_state state = (jobq_state)jobq_info_number(info, JOBQ_INFO_STATE);
    const char *reason = jobq__job_string(cli, info, JOBQ_INFO_REASON);

    if (state == JOBQ_RESERVED) {
        printf("%-10s %s on %s", "state", describe_run(cli, info),
               jobq__job_string(cli, info, JOBQ_INFO_RESERVED_BY));
    } else {
        printf("%-10s %s%s", "state", jobq_state_name(state), describe_blockage(cli, info));
        if (*reason)
            printf(" (%s)", reason);
        if (strcmp(reason, "not_retryable") == 0)
            printf(", which rules out only automatic retries");
    }
    if (jobq_info_number(info, JOBQ_INFO_SNOOZED))
        printf(", snoozed: waiting for a worker with a matching handler");
    if (jobq_info_number(info, JOBQ_INFO_CANCEL))
        printf(", cancellation requested (%s)", jobq__info_cancel_name(info));
    putchar('\n');
}

/* Prints a line such as "attempt 2 (2 deliveries, 1 failure, ...)". */
static void print_counters(const jobq_info *info)
{
    static const struct {
        const char *plural, *singular;
        jobq_info_number_field field;
    } counters[] = {{"deliveries", "delivery", JOBQ_INFO_DELIVERIES},
                    {"failures", "failure", JOBQ_INFO_FAILURES},
                    {"crashes", "crash", JOBQ_INFO_CRASHES},
                    {"releases", "release", JOBQ_INFO_RELEASES},
                    {"stalls", "stall", JOBQ_INFO_STALLS}};

    const int64_t state = jobq_info_number(info, JOBQ_INFO_STATE);

    printf("%-10s %lld", state == JOBQ_DEAD || state == JOBQ_DONE ? "attempts" : "attempt",
           (long long)jobq_info_number(info, JOBQ_INFO_ATTEMPT));
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(counters); i++) {
        const long long n = jobq_info_number(info, counters[i].field);

        printf("%s%lld %s", i ? ", " : " (", n, n == 1 ? counters[i].singular : counters[i].plural);
    }
    puts(")");
}

/* Returns the value to display, or NULL for an option that is internal to a framework's adapter. */
static const char *describe_option(jobq__cli *cli, const jobq_info *info, const char *key,
                                   const char *value)
{
    const char *name = jobq_info_text(info, JOBQ_INFO_NAME, NULL);
    /* A framework's job has a prefix such as "laravel:", which the display name skips. */
    const bool is_framework_job = jobq_display_name(name) != name;
    const bool is_deadline = strcmp(key, "retry_until") == 0 || strcmp(key, "expires") == 0;

    if (strcmp(key, "record_starts_from") == 0) /* tunes how attempts are counted */
        return NULL;
    /* "No limit" would be misleading here, because the framework enforces its own limit. */
    if (is_framework_job && strcmp(key, "tries") == 0 && strcmp(value, "0") == 0)
        return NULL;
    if (is_deadline && *value == '@') /* a Unix time */
        return jobq__cli_time(cli, (int64_t)jobq__str_to_double(value + 1) * 1000);
    return value;
}

/* Prints one item per line. Only the first line of each list has a label. */
static void print_tags_and_options(jobq__cli *cli, const jobq_info *info)
{
    const char *key, *value;
    size_t value_n;

    for (size_t i = 0; (value = jobq_info_tag(info, i, &value_n)) != NULL; i++)
        print_field(i ? "" : "tags", jobq__cli_sanitize_n(cli, value, value_n));
    for (size_t i = 0, shown = 0; jobq_info_option(info, i, &key, &value); i++) {
        if (!cli->parsed.raw)
            value = describe_option(cli, info, key, value);
        if (value)
            print_field(shown++ ? "" : "options",
                        jobq__cli_format(cli, "%s = %s", key, jobq__cli_sanitize(cli, value)));
    }
}

static void print_context(jobq__cli *cli, const jobq_info *info)
{
    const char *key, *value;
    size_t key_n, value_n;

    /* Context keys that begin with '$' are internal. */
    for (size_t i = 0, shown = 0; jobq_info_context(info, i, &key, &key_n, &value, &value_n); i++)
        if (cli->parsed.raw || key_n == 0 || *key != '$')
            print_field(shown++ ? "" : "context",
                        jobq__cli_format(cli, "%s = %s", jobq__cli_sanitize_n(cli, key, key_n),
                                         jobq__argument_is_credential((jobq_slice){key, key_n})
                                             ? JOBQ__HIDDEN
                                             : jobq__cli_sanitize_n(cli, value, value_n)));
}

/* Converts the payload to JSON, with its sensitive values hidden. */
static jobq__decoded decode_payload(jobq__cli *cli, const jobq_info *info)
{
    jobq__decoded out = {0};
    size_t n;
    int format;
    const void *body = jobq_info_visible_body(info, &n, &format);

    if (jobq_info_check(info) != 0 ||
        jobq_payload_to_json(format, body, n, &out.json, &out.length) < 0)
        out.error = jobq__cli_format(cli, "%s", jobq_error_message(jobq_error_last()));
    return out;
}

static void print_and_free_decoded(jobq__cli *cli, const char *label, jobq__decoded value)
{
    if (value.json) {
        printf("%-10s %s\n", label, value.json);
    } else if (value.error) {
        printf("%-10s unavailable: %s\n", label, jobq__cli_sanitize(cli, value.error));
    }
    jobq_text_free(value.json);
}

/* Prints the arguments and the payload. For an intact payload in a framework's own format (its
 * envelope, such as a serialized Laravel job), only the size is shown. */
static void print_payload(jobq__cli *cli, const jobq_info *info)
{
    const char *arguments[JOBQ__ARGUMENTS_MAX];
    const size_t count = jobq__format_arguments(cli, info, arguments);
    size_t size;

    for (size_t i = 0; i < count; i++)
        print_field(i ? "" : "arguments", arguments[i]);
    jobq_info_body(info, &size, NULL);
    if (!cli->parsed.raw && jobq__info_has_envelope(info) && jobq_info_check(info) == 0)
        print_field("payload", jobq__cli_format(cli, "%zu bytes in the framework's format (see %s)",
                                                size, cli->terminal.tty_out ? "--raw" : "--json"));
    else
        print_and_free_decoded(cli, "payload", decode_payload(cli, info));
}

static void print_progress(jobq__cli *cli, const jobq_info *info)
{
    double percent;
    const char *note;

    if (!jobq_info_progress(info, &percent, &note))
        return;
    note = jobq__cli_sanitize(cli, note);
    print_field("progress", jobq__cli_format(cli, "%.3g %%%s%s", percent, *note ? ": " : "", note));
}

/* Prints indented lines, sanitized so that stored text cannot inject escape sequences. */
static void print_block(jobq__cli *cli, const char *string)
{
    while (string && *string) {
        size_t n = strcspn(string, "\n");

        printf("           %s\n", jobq__cli_sanitize_n(cli, string, n));
        string += n + (string[n] == '\n');
    }
}

static const char *format_error(jobq__cli *cli, const char *class_name, const char *message)
{
    class_name = jobq__cli_sanitize(cli, class_name);
    message = jobq__cli_sanitize(cli, message);
    if (*class_name && *message)
        return jobq__cli_format(cli, "%s: %s", class_name, message);
    return *message ? message : class_name;
}

/* Prints "CLASS at FILE:LINE", with the message and the trace below it. If the error has no class,
 * the message takes its place. */
static void print_error(jobq__cli *cli, const jobq_info *info)
{
    const char *class_name, *message, *location, *trace;
    bool color = cli->terminal.color_out, has_class;
    const char *title;

    if (!jobq_info_error(info, &class_name, &message, &location, &trace))
        return;
    has_class = class_name && *class_name;
    title = has_class ? class_name : message;
    if (!title)
        title = "";
    printf("%-10s %s%s%s", "last error", jobq__terminal_style(color, JOBQ__STYLE_RED),
           jobq__cli_sanitize(cli, title), jobq__terminal_style(color, JOBQ__STYLE_OFF));
    if (location && !strstr(title, location))
        printf(" at %s", jobq__cli_sanitize(cli, location));
    putchar('\n');
    if (has_class)
        print_block(cli, message);
    print_block(cli, cli->parsed.raw ? trace : jobq__trace_fold(cli, trace));
}

/* Prints a table of the job's recent attempts. A crash is `shared` if other jobs ran in the same
 * process, and may have caused it. */
static void print_attempts(jobq__cli *cli, const jobq_info *info)
{
    jobq_attempt attempt;
    jobq__table t;

    if (!jobq_info_attempt(info, 0, &attempt))
        return;
    puts("history");
    jobq__table_begin(&t, cli, "STARTED", ">DURATION", ">CPU", ">MEMORY", "OUTCOME", "WORKER",
                      "ERROR", (char *)NULL);
    for (size_t i = 0; jobq_info_attempt(info, i, &attempt); i++) {
        const bool has_run = attempt.started_at_ms && attempt.ended_at_ms >= attempt.started_at_ms;

        jobq__table_add(&t, jobq__cli_time(cli, attempt.started_at_ms));
        jobq__table_add(
            &t,
            has_run ? jobq__cli_duration(cli, attempt.ended_at_ms - attempt.started_at_ms) : "");
        jobq__table_add(
            &t, jobq__cli_duration(cli, attempt.usage.cpu_us ? attempt.usage.cpu_us / 1000 : -1));
        jobq__table_add(&t, jobq__cli_memory(cli, attempt.usage.peak_kb));
        jobq__table_add(&t, attempt.shared ? "crashed (shared process)"
                                           : jobq__cli_sanitize(cli, attempt.outcome));
        jobq__table_add(&t, jobq__cli_sanitize(cli, attempt.worker));
        jobq__table_add(&t, format_error(cli, attempt.class_name, attempt.message));
    }
    jobq__table_end(&t);
}

static void print_logs(jobq__cli *cli, const jobq_info *info)
{
    jobq_attempt attempt;

    for (size_t i = 0; jobq_info_attempt(info, i, &attempt); i++) {
        if (!attempt.log)
            continue;
        printf("%-10s attempt of %s (%s)\n", "log", jobq__cli_time(cli, attempt.started_at_ms),
               jobq__cli_sanitize(cli, attempt.outcome));
        if (attempt.log_dropped > 0)
            print_block(cli, jobq__cli_format(cli, "[earlier lines dropped: %lld]",
                                              (long long)attempt.log_dropped));
        print_block(cli, attempt.log);
    }
    if (jobq_info_log(info)) {
        print_field("log", "unfinished attempt");
        print_block(cli, jobq_info_log(info));
    }
}

static void print_rerun_link(jobq__cli *cli, const jobq_info *info)
{
    size_t n;
    const char *id = jobq_info_rerun_of(info, &n);

    print_field("rerun of", jobq__cli_sanitize_n(cli, id, n));
}

static void print_details(jobq__cli *cli, const jobq_info *info, const jobq_step_summary *steps)
{
    print_field("id", jobq__job_string(cli, info, JOBQ_INFO_ID));
    print_field("name", jobq__job_string(cli, info, JOBQ_INFO_NAME));
    if (jobq_info_number(info, JOBQ_INFO_VERSION) != 1)
        printf("%-10s %lld\n", "version", (long long)jobq_info_number(info, JOBQ_INFO_VERSION));
    print_field("queue", jobq__job_string(cli, info, JOBQ_INFO_QUEUE));
    print_state(cli, info);
    print_step_status(cli, info, steps);
    print_field(
        "priority",
        jobq__cli_format(cli, "%lld", (long long)jobq_info_number(info, JOBQ_INFO_PRIORITY)));
    print_counters(info);
    print_field("enqueued", jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_ENQUEUED_AT_MS)));
    print_field("available", jobq__job_time(cli, info, JOBQ_INFO_AVAILABLE_AT_MS));
    print_field("lease ends",
                jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_RESERVED_UNTIL_MS)));
    print_field("died", jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_DIED_AT_MS)));
    print_field("kept until", jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_KEPT_UNTIL_MS)));
    print_field("unique", jobq__job_string(cli, info, JOBQ_INFO_UNIQUE));
    print_rerun_link(cli, info);
    print_field("flow", jobq__job_string(cli, info, JOBQ_INFO_FLOW_ID));
    print_field("group", jobq__job_string(cli, info, JOBQ_INFO_GROUP));
    print_tags_and_options(cli, info);
    print_context(cli, info);
    print_payload(cli, info);
    print_progress(cli, info);
    print_and_free_decoded(cli, "result", jobq__job_result(cli, info, /* is_masked */ true));
    print_error(cli, info);
    print_steps(cli, steps);
    print_attempts(cli, info);
    print_logs(cli, info);
}

void jobq__job_print(jobq__cli *cli, jobq_info *info)
{
    jobq_step_summary *steps = read_steps(cli, info);

    add_name_of_call(info, steps);
    if (jobq__cli_prints_json(cli)) {
        jobq__job_json(cli->json, info);
        write_steps_json(cli, steps);
    } else if (jobq__cli_prints_text(cli)) {
        print_details(cli, info, steps);
    }
    jobq_step_summary_free(steps);
}
