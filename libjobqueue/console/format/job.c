/* SPDX-License-Identifier: MIT
 *
 * Prints a job as text or as JSON (see doc/guides/command-line.md for the fields). If the body cannot be
 * decoded, the other fields are still printed.
 */
#include <string.h>

#include "console/console.h"
#include "util/str.h"

const char *jobq__job_text(jobq__cli *cli, const jobq_info *info, jobq_info_text_field which)
{
    size_t n = 0;
    const char *p = jobq_info_text(info, which, &n);

    return jobq__cli_sanitize(cli, p, n);
}

char *jobq__job_payload(jobq__cli *cli, const jobq_info *info, size_t *n_out,
                        const char **problem_out)
{
    char *text = NULL;
    const void *body;
    size_t n;
    int format;

    *n_out = 0;
    *problem_out = NULL;
    if (jobq_info_check(info) == 0) {
        body = jobq_info_body(info, &n, &format);
        if (jobq_payload_to_json(format, body, n, &text, n_out) == 0)
            return text;
    }
    *problem_out = jobq__cli_format(cli, "%s", jobq_error_message(jobq_error_last()));
    return NULL;
}

char *jobq__job_result(jobq__cli *cli, const jobq_info *info, size_t *n_out,
                       const char **problem_out)
{
    const char *rejection = NULL;
    char *text = NULL;
    size_t n;
    int format;
    const void *result = jobq_info_result(info, &n, &format, &rejection);

    *n_out = 0;
    *problem_out = rejection ? jobq__cli_format(cli, "%s", rejection) : NULL;
    if (result && jobq_payload_to_json(format, result, n, &text, n_out) < 0)
        *problem_out = jobq__cli_format(cli, "%s", jobq_error_message(jobq_error_last()));
    return text;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static const struct {
    const char *key, *singular;
    jobq_info_number_field field;
} counters[] = {{"deliveries", "delivery", JOBQ_INFO_DELIVERIES},
                {"failures", "failure", JOBQ_INFO_FAILURES},
                {"crashes", "crash", JOBQ_INFO_CRASHES},
                {"releases", "release", JOBQ_INFO_RELEASES},
                {"stalls", "stall", JOBQ_INFO_STALLS}};
enum { COUNTERS = sizeof(counters) / sizeof(counters[0]) };

/* Writes a payload or result together with its error member, and frees `text`. */
static void put_body(jobq__json *j, const char *key, char *text, size_t n, const char *problem_key,
                     const char *problem)
{
    if (text)
        jobq__json_raw(j, key, text, n);
    else
        jobq__json_null(j, key);
    jobq__json_string(j, problem_key, problem);
    jobq_text_free(text);
}

static void put_payload(jobq__cli *cli, jobq__json *j, const jobq_info *info)
{
    const char *problem;
    size_t n;
    char *text = jobq__job_payload(cli, info, &n, &problem);

    put_body(j, "payload", text, n, "payload_error", problem);
}

void jobq__job_context_json(jobq__json *j, const jobq_info *info)
{
    const char *key, *value;
    char name[8200];
    size_t key_n, value_n;

    jobq__json_open(j, "context", '{');
    for (size_t i = 0; jobq_info_context(info, i, &key, &key_n, &value, &value_n); i++) {
        memcpy(name, key, key_n < sizeof(name) ? key_n : sizeof(name) - 1);
        name[key_n < sizeof(name) ? key_n : sizeof(name) - 1] = '\0';
        jobq__json_text(j, name, value, value_n);
    }
    jobq__json_close(j, '}');
}

/* Option values are strings. Numbers and "true" are converted to their JSON types. */
void jobq__job_options_json(jobq__json *j, const jobq_info *info)
{
    const char *name, *value;
    double number;

    for (size_t i = 0; jobq_info_option(info, i, &name, &value); i++) {
        if (strncmp(name, "idempotent", strlen("idempotent")) == 0)
            continue;
        if (jobq__str_double(value, strlen(value), &number))
            jobq__json_real(j, name, number);
        else if (strcmp(value, "true") == 0)
            jobq__json_bool(j, name, true);
        else
            jobq__json_string(j, name, value);
    }
}

static const char *state_name(const jobq_info *info)
{
    return jobq_state_name((jobq_state)jobq_info_number(info, JOBQ_INFO_STATE));
}

static void put_result(jobq__cli *cli, jobq__json *j, const jobq_info *info)
{
    const char *problem;
    size_t n;
    char *text = jobq__job_result(cli, info, &n, &problem);

    put_body(j, "result", text, n, "result_error", problem);
}

/* Returns the kind of cancellation requested, or NULL if there is none. */
static const char *cancel_name(const jobq_info *info)
{
    static const char *const names[] = {NULL, "soft", "hard"};
    const int64_t cancel = jobq_info_number(info, JOBQ_INFO_CANCEL);

    return cancel >= 0 && cancel < 3 ? names[cancel] : NULL;
}

void jobq__job_json(jobq__cli *cli, jobq__json *j, const char *key, const jobq_info *info)
{
    jobq__json_open(j, key, '{');
    jobq_info_fields(info, JOBQ__JSON_FIELDS(j));
    put_payload(cli, j, info);
    jobq__job_context_json(j, info);
    jobq__json_bool(j, "snoozed", jobq_info_number(info, JOBQ_INFO_SNOOZED) != 0);
    jobq__json_string(j, "cancel", cancel_name(info));
    put_result(cli, j, info);
    jobq__json_close(j, '}');
}

/* ---- text ------------------------------------------------------------------------------------ */

static void print_field(const char *label, const char *text)
{
    if (*text)
        printf("%-10s %s\n", label, text);
}

static void print_state(jobq__cli *cli, const jobq_info *info)
{
    const char *reason = jobq__job_text(cli, info, JOBQ_INFO_REASON),
               *by = jobq__job_text(cli, info, JOBQ_INFO_RESERVED_BY);
    const char *text = state_name(info);

    if (*reason)
        text = jobq__cli_format(cli, "%s (%s)", text, reason);
    if (*by)
        text = jobq__cli_format(cli, "%s by %s", text, by);
    if (jobq_info_number(info, JOBQ_INFO_SNOOZED))
        text = jobq__cli_format(cli, "%s, snoozed: waiting for a worker with a matching handler",
                                text);
    if (cancel_name(info))
        text = jobq__cli_format(cli, "%s, cancellation requested (%s)", text, cancel_name(info));
    print_field("state", text);
}

static void print_counters(const jobq_info *info)
{
    const int64_t state = jobq_info_number(info, JOBQ_INFO_STATE);
    const bool dead = state == JOBQ_DEAD; /* a dead job's next attempt is not counted */

    printf("%-10s %lld", dead || state == JOBQ_DONE ? "attempts" : "attempt",
           (long long)jobq_info_number(info, JOBQ_INFO_ATTEMPT) - dead);
    for (size_t i = 0; i < COUNTERS; i++) {
        const long long n = jobq_info_number(info, counters[i].field);

        printf("%s%lld %s", i ? ", " : " (", n, n == 1 ? counters[i].singular : counters[i].key);
    }
    puts(")");
}

static void print_pairs(jobq__cli *cli, const jobq_info *info)
{
    const char *key, *value;
    size_t key_n, value_n;

    for (size_t i = 0; jobq_info_option(info, i, &key, &value); i++)
        print_field(
            i ? "" : "options",
            jobq__cli_format(cli, "%s = %s", key, jobq__cli_sanitize(cli, value, strlen(value))));
    for (size_t i = 0; jobq_info_context(info, i, &key, &key_n, &value, &value_n); i++)
        print_field(i ? "" : "context",
                    jobq__cli_format(cli, "%s = %s", jobq__cli_sanitize(cli, key, key_n),
                                     jobq__cli_sanitize(cli, value, value_n)));
}

static void print_payload(jobq__cli *cli, const jobq_info *info)
{
    const char *problem;
    size_t n;
    char *text = jobq__job_payload(cli, info, &n, &problem);

    printf("%-10s ", "payload");
    if (text)
        jobq__json_print_safe(stdout, text, n);
    else
        printf("cannot be decoded:  %s", problem);
    putchar('\n');
    jobq_text_free(text);
}

static void print_progress(jobq__cli *cli, const jobq_info *info)
{
    double percent;
    const char *note;

    if (!jobq_info_progress(info, &percent, &note))
        return;
    note = note ? jobq__cli_sanitize(cli, note, strlen(note)) : "";
    print_field("progress", jobq__cli_format(cli, "%.3g %%%s%s", percent, *note ? ": " : "", note));
}

static void print_result(jobq__cli *cli, const jobq_info *info)
{
    const char *problem;
    size_t n;
    char *text = jobq__job_result(cli, info, &n, &problem);

    if (!text && !problem)
        return;
    printf("%-10s ", "result");
    if (text)
        jobq__json_print_safe(stdout, text, n);
    else
        printf("unavailable:  %s", jobq__cli_sanitize(cli, problem, strlen(problem)));
    putchar('\n');
    jobq_text_free(text);
}

/* Prints indented lines, sanitized so that stored text cannot inject escape sequences. */
static void print_block(jobq__cli *cli, const char *text)
{
    while (text && *text) {
        size_t n = strcspn(text, "\n");

        printf("           %s\n", jobq__cli_sanitize(cli, text, n));
        text += n + (text[n] == '\n');
    }
}

static const char *format_error(jobq__cli *cli, const char *class_name, const char *message)
{
    class_name = jobq__cli_sanitize(cli, class_name, class_name ? strlen(class_name) : 0);
    message = jobq__cli_sanitize(cli, message, message ? strlen(message) : 0);
    return *class_name && *message ? jobq__cli_format(cli, "%s: %s", class_name, message)
           : *message              ? message
                                   : class_name;
}

static void print_error(jobq__cli *cli, const jobq_info *info)
{
    const char *class_name, *message, *where, *trace;
    bool color = cli->terminal.color_out, has_class;
    const char *title;

    if (!jobq_info_error(info, &class_name, &message, &where, &trace))
        return;
    has_class = class_name && *class_name;
    title = has_class ? class_name : message ? message : "";
    printf("%-10s %s%s%s", "last error", jobq__terminal_style(color, JOBQ__STYLE_RED),
           jobq__cli_sanitize(cli, title, strlen(title)),
           jobq__terminal_style(color, JOBQ__STYLE_OFF));
    if (where && *where)
        printf(" at %s", jobq__cli_sanitize(cli, where, strlen(where)));
    putchar('\n');
    if (has_class)
        print_block(cli, message);
    print_block(cli, trace);
}

static void print_history(jobq__cli *cli, const jobq_info *info)
{
    const char *worker, *outcome, *class_name, *message;
    int64_t started, ended;
    jobq__table t;

    for (size_t i = 0;
         jobq_info_attempt(info, i, &started, &ended, &worker, &outcome, &class_name, &message);
         i++) {
        if (i == 0) {
            puts("history");
            jobq__table_begin(&t, cli, "STARTED", ">DURATION", "OUTCOME", "WORKER", "ERROR",
                              (char *)NULL);
        }
        jobq__table_add(&t, jobq__cli_time(cli, started));
        jobq__table_add(&t, started && ended >= started ? jobq__cli_duration(cli, ended - started)
                                                        : "");
        jobq__table_add(&t, jobq_info_attempt_shared(info, i)
                                ? "crashed (shared process)"
                                : jobq__cli_sanitize(cli, outcome, outcome ? strlen(outcome) : 0));
        jobq__table_add(&t, jobq__cli_sanitize(cli, worker, worker ? strlen(worker) : 0));
        jobq__table_add(&t, format_error(cli, class_name, message));
    }
    if (jobq_info_attempt(info, 0, NULL, NULL, NULL, NULL, NULL, NULL))
        jobq__table_end(&t);
}

void jobq__job_print(jobq__cli *cli, const jobq_info *info)
{
    print_field("id", jobq__job_text(cli, info, JOBQ_INFO_ID));
    print_field("name", jobq__cli_format(cli, "%s (version %lld)",
                                         jobq__job_text(cli, info, JOBQ_INFO_NAME),
                                         (long long)jobq_info_number(info, JOBQ_INFO_VERSION)));
    print_field("queue", jobq__job_text(cli, info, JOBQ_INFO_QUEUE));
    print_state(cli, info);
    print_field(
        "priority",
        jobq__cli_format(cli, "%lld", (long long)jobq_info_number(info, JOBQ_INFO_PRIORITY)));
    print_counters(info);
    print_field("enqueued", jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_ENQUEUED_AT_MS)));
    print_field("available",
                jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_AVAILABLE_AT_MS)));
    print_field("until", jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_RESERVED_UNTIL_MS)));
    print_field("died", jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_DIED_AT_MS)));
    print_field("kept until", jobq__cli_time(cli, jobq_info_number(info, JOBQ_INFO_KEPT_UNTIL_MS)));
    print_field("unique", jobq__job_text(cli, info, JOBQ_INFO_UNIQUE));
    print_pairs(cli, info);
    print_payload(cli, info);
    print_progress(cli, info);
    print_result(cli, info);
    print_error(cli, info);
    print_history(cli, info);
}
