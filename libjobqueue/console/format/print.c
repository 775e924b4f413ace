/* SPDX-License-Identifier: MIT */
#include "console/format/print.h"

#include <jobqueue/sys/array.h>
#include <stdarg.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "driver/dsn/dsn.h"
#include "util/shell.h"
#include "util/str.h"

enum { LINE_SIZE = 2048 };

void jobq__cli_print_hint(const jobq__cli *cli, FILE *out, const char *text)
{
    const char *match;

    while ((match = strstr(text, "jobqueue ")) != NULL) {
        const bool is_quoted = match > text && (match[-1] == '"' || match[-1] == '`');

        fprintf(out, "%.*s%s", (int)(match - text), text, is_quoted ? cli->program : "jobqueue");
        text = match + strlen("jobqueue");
    }
    fprintf(out, "%s\n", text);
}

/* Prints one line to stderr. It first closes the command's JSON result, so that the message does
 * not appear inside it. The result stays open in the middle of a nested list or object. */
JOBQ_PRINTF(4, 0)
static void print_message(const jobq__cli *cli, const char *prefix, bool color, const char *fmt,
                          va_list args)
{
    char raw[LINE_SIZE], line[LINE_SIZE];
    int n = jobq__vformat(raw, sizeof(raw), fmt, args);

    jobq__json_end(cli->json);
    fflush(stdout); /* keep stdout and stderr in order */
    if (n < 0)
        return;
    if (strchr(raw, '"')) /* a quoted argument may be a DSN with a password */
        jobq__dsn_mask_within(strchr(raw, '"'));
    jobq__str_one_line(line, sizeof(line), raw, strlen(raw));
    fprintf(stderr, "%s%s%s ", jobq__terminal_style(color, JOBQ__STYLE_RED), prefix,
            jobq__terminal_style(color, JOBQ__STYLE_OFF));
    jobq__cli_print_hint(cli, stderr, line);
}

void jobq__cli_error(const jobq__cli *cli, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    print_message(cli, "error:", cli->terminal.color_err, fmt, args);
    va_end(args);
}

int jobq__cli_usage(const jobq__cli *cli, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    print_message(cli, "error:", cli->terminal.color_err, fmt, args);
    va_end(args);
    return JOBQ__EXIT_USAGE;
}

int jobq__cli_out_of_memory(const jobq__cli *cli)
{
    jobq__cli_error(cli, "out of memory");
    return JOBQ__EXIT_FAILED;
}

void jobq__cli_notice(const jobq__cli *cli, const char *fmt, ...)
{
    va_list args;

    if (cli->parsed.quiet)
        return;
    va_start(args, fmt);
    print_message(cli, "note:", /* color */ false, fmt, args);
    va_end(args);
}

int jobq__cli_require_force_or_terminal(const jobq__cli *cli, const char *effect)
{
    if (cli->parsed.force || (isatty(STDIN_FILENO) == 1 && cli->terminal.tty_err))
        return 0;
    return jobq__cli_usage(cli, "%s permanently and needs --force when not run from a terminal",
                           effect);
}

bool jobq__cli_confirm(const char *fmt, ...)
{
    char line[16] = "";
    jobq_slice answer;
    va_list args;

    fflush(stdout);
    va_start(args, fmt);
    vfprintf(stderr, fmt, args);
    va_end(args);
    fputs(" [y/N] ", stderr);
    fflush(stderr);
    if (!fgets(line, sizeof(line), stdin))
        return false;
    answer = jobq__str_trim(line, strlen(line));
    return jobq__str_iequal(answer.p, answer.n, "y") || jobq__str_iequal(answer.p, answer.n, "yes");
}

/* Invalid input gives JOBQ__EXIT_USAGE, and so does a fatal error, that is, one that repeating the
 * command cannot fix. */
int jobq__cli_exit_code(const jobq_error *err)
{
    static const int usage[] = {JOBQ_EINVAL, JOBQ_ECONF, JOBQ_EUNSUPPORTED, JOBQ_ELIMIT,
                                JOBQ_EPAYLOAD};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(usage); i++)
        if (jobq_error_code(err) == usage[i])
            return JOBQ__EXIT_USAGE;
    return jobq_error_is_fatal(err) ? JOBQ__EXIT_USAGE : JOBQ__EXIT_FAILED;
}

int jobq__cli_fail(const jobq__cli *cli)
{
    const jobq_error *err = jobq_error_last();
    const char *message = jobq_error_message(err);

    jobq__cli_error(cli, "%s", *message ? message : "out of memory");
    return jobq__cli_exit_code(err);
}

bool jobq__cli_prints_text(const jobq__cli *cli)
{
    return !cli->parsed.quiet && !cli->parsed.json;
}

bool jobq__cli_prints_json(const jobq__cli *cli)
{
    return !cli->parsed.quiet && cli->parsed.json;
}

jobq__progress jobq__cli_progress(const jobq__cli *cli, const char *label, int64_t total)
{
    return (jobq__progress){
        .enabled = cli->terminal.tty_err && !cli->parsed.quiet, .label = label, .total = total};
}

const char *jobq__cli_sanitize(jobq__cli *cli, const char *string)
{
    return jobq__cli_sanitize_n(cli, string, string ? strlen(string) : 0);
}

const char *jobq__cli_sanitize_n(jobq__cli *cli, const char *p, size_t n)
{
    char *string = p ? jobq__arena_alloc(&cli->arena, n + 1) : NULL;

    if (!string)
        return "";
    jobq__str_one_line(string, n + 1, p, n);
    return string;
}

const char *jobq__cli_trim(jobq__cli *cli, const char *string)
{
    const jobq_slice text = jobq__str_trim(string, strlen(string));
    const char *copy = jobq__arena_copy(&cli->arena, text.p, text.n);

    return copy ? copy : "";
}

const char *jobq__cli_quote(jobq__cli *cli, const char *value)
{
    char word[JOBQ__SHELL_WORD_SIZE];

    return jobq__cli_sanitize(cli, jobq__shell_quote(value, word));
}

const char *jobq__cli_format(jobq__cli *cli, const char *fmt, ...)
{
    char *string = NULL;
    va_list args;
    int n;

    va_start(args, fmt);
    n = jobq__vformat(NULL, 0, fmt, args);
    va_end(args);
    if (n >= 0)
        string = jobq__arena_alloc(&cli->arena, (size_t)n + 1);
    if (!string)
        return "";
    va_start(args, fmt);
    jobq__vformat(string, (size_t)n + 1, fmt, args);
    va_end(args);
    return string;
}

const char *jobq__cli_memory(jobq__cli *cli, int64_t kb)
{
    return kb ? jobq__cli_format(cli, "%lld MB", (long long)(kb + 1023) / 1024) : "-";
}

const char *jobq__cli_size(jobq__cli *cli, int64_t bytes)
{
    if (bytes >= 1000000)
        return jobq__cli_format(cli, "%.1f MB", (double)bytes / 1e6);
    if (bytes >= 1000)
        return jobq__cli_format(cli, "%.1f kB", (double)bytes / 1e3);
    return bytes ? jobq__cli_format(cli, "%lld B", (long long)bytes) : "-";
}

const char *jobq__cli_limit(jobq__cli *cli, int64_t n)
{
    return n ? jobq__cli_format(cli, "%lld", (long long)n) : "-";
}

const char *jobq__cli_time(jobq__cli *cli, int64_t at_ms)
{
    time_t seconds = (time_t)(at_ms / 1000);
    struct tm tm;
    char string[40];

    if (at_ms == 0 || !localtime_r(&seconds, &tm) ||
        !strftime(string, sizeof(string), "%Y-%m-%d %H:%M:%S %Z", &tm))
        return "";
    return jobq__cli_format(cli, "%s", string);
}

/* Uses the first unit whose bound is above the duration, and rounds down: "119 s", then "2 min". */
const char *jobq__cli_duration(jobq__cli *cli, int64_t ms)
{
    static const struct {
        int64_t below_ms, unit_ms;
        const char *suffix;
    } units[] = {{1000, 1, "ms"},
                 {120LL * 1000, 1000, "s"},
                 {120LL * 60000, 60000, "min"},
                 {48LL * 3600000, 3600000, "h"},
                 {INT64_MAX, 86400000, "d"}};
    size_t i = 0;

    if (ms < 0)
        return "-";
    while (ms >= units[i].below_ms && units[i].below_ms != INT64_MAX)
        i++;
    return jobq__cli_format(cli, "%lld %s", (long long)(ms / units[i].unit_ms), units[i].suffix);
}
