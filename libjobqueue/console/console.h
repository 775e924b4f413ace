/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the command line: command definitions, parsed arguments and output helpers.
 * main.c has the command table, options.c the option table, and cmd/ the commands themselves.
 */
#ifndef JOBQ_CONSOLE_CONSOLE_H
#define JOBQ_CONSOLE_CONSOLE_H

#include <jobqueue/console.h>
#include <jobqueue/fields.h>
#include <stdio.h>

#include "util/buf.h"

enum { JOBQ__EXIT_OK = 0, JOBQ__EXIT_FAILED = 1, JOBQ__EXIT_USAGE = 2, JOBQ__EXIT_ALARM = 3 };

typedef struct jobq__cli jobq__cli;

/* ---- commands -------------------------------------------------------------------------------- */

/* Option groups that a command can accept. options.c assigns each option to a group. */
enum {
    JOBQ__OPTS_GLOBAL = 1, /* --dsn, --json, --quiet, --no-color, --help */
    JOBQ__OPTS_STATE = 2,
    JOBQ__OPTS_PAGE = 4,      /* --limit, --after */
    JOBQ__OPTS_FILTER = 8,    /* --queue, --name, --reason, --older-than */
    JOBQ__OPTS_ALL_DEAD = 16, /* --all, meaning all dead jobs */
    JOBQ__OPTS_CONTEXT = 32,
    JOBQ__OPTS_WORK = 64,      /* --queue, --reload, --daemon and the source option */
    JOBQ__OPTS_GENERATE = 128, /* --man and --completion, both hidden */
    JOBQ__OPTS_RAW = 256,
    JOBQ__OPTS_WATCH = 512,
    JOBQ__OPTS_AGE = 1024,
    JOBQ__OPTS_DRY_RUN = 2048,
    JOBQ__OPTS_HOURS = 4096,
    JOBQ__OPTS_ALL_QUEUES = 8192, /* --all, meaning all queues */
    JOBQ__OPTS_TTL = 16384,
    JOBQ__OPTS_HARD = 32768,
    JOBQ__OPTS_FORCE = 65536,
    JOBQ__OPTS_GUARD = 131072,
    JOBQ__OPTS_MINUTES = 262144,
    JOBQ__OPTS_WAIT = 524288,
    JOBQ__OPTS_AUDIT = 1048576
};

/* What a command does if the store's file does not exist: create it silently, create it and print a
 * notice, treat the store as empty, or fail. */
enum {
    JOBQ__IF_MISSING_CREATE,
    JOBQ__IF_MISSING_WARN,
    JOBQ__IF_MISSING_EMPTY,
    JOBQ__IF_MISSING_FAIL
};

typedef struct {
    const char *name, *aliases; /* aliases are space-separated, or NULL */
    const char *arguments, *summary;
    const char *details;        /* additional help text, or NULL */
    unsigned options;           /* JOBQ__OPTS_* in addition to JOBQ__OPTS_GLOBAL */
    int scope;                  /* JOBQ_SCOPE_* of the library options it accepts, or 0 */
    int store;                  /* JOBQ__IF_MISSING_* */
    int min_args, max_args;     /* max_args is -1 for no limit */
    const char *exits;          /* help text for the command's exit codes */
    int (*run)(jobq__cli *cli); /* returns the exit code */
} jobq__command;

/* The i-th command, NULL past the end. */
const jobq__command *jobq__command_at(size_t i);
/* Finds a command by name or alias, with an optional "queue:" prefix. Returns NULL if unknown. */
const jobq__command *jobq__command_find(const char *name);

int jobq__cmd_work(jobq__cli *cli);
int jobq__cmd_push(jobq__cli *cli);
int jobq__cmd_push_stdin(jobq__cli *cli);
int jobq__cmd_stats(jobq__cli *cli);
int jobq__cmd_jobs(jobq__cli *cli);
int jobq__cmd_show(jobq__cli *cli);
int jobq__cmd_wait(jobq__cli *cli);
int jobq__cmd_capacity(jobq__cli *cli);
int jobq__cmd_failed(jobq__cli *cli);
int jobq__cmd_retry(jobq__cli *cli);
int jobq__cmd_forget(jobq__cli *cli);
int jobq__cmd_flush(jobq__cli *cli);
int jobq__cmd_prune(jobq__cli *cli);
int jobq__cmd_cancel(jobq__cli *cli);
int jobq__cmd_clear(jobq__cli *cli);
int jobq__cmd_pause(jobq__cli *cli);
int jobq__cmd_resume(jobq__cli *cli);
int jobq__cmd_restart(jobq__cli *cli);
int jobq__cmd_workers(jobq__cli *cli);
int jobq__cmd_top(jobq__cli *cli);
int jobq__cmd_monitor(jobq__cli *cli);
int jobq__cmd_doctor(jobq__cli *cli);
int jobq__cmd_migrate(jobq__cli *cli);
int jobq__cmd_ping(jobq__cli *cli);
int jobq__cmd_config(jobq__cli *cli);
int jobq__cmd_version(jobq__cli *cli);
int jobq__cmd_help(jobq__cli *cli);

/* ---- format/terminal.c ----------------------------------------------------------------------- */

typedef struct {
    bool out, err;             /* whether stdout and stderr are terminals */
    bool color_out, color_err; /* whether colour is enabled on each */
    int width;                 /* columns of stdout, or 0 if unknown */
} jobq__terminal;

typedef enum { JOBQ__STYLE_BOLD, JOBQ__STYLE_RED, JOBQ__STYLE_OFF } jobq__style;

void jobq__terminal_detect(jobq__terminal *t, bool no_color);
/* Returns the ANSI escape sequence, or "" if `color` is false. */
const char *jobq__terminal_style(bool color, jobq__style style);

/* A progress bar on stderr. It is only drawn if stderr is a terminal. */
typedef struct {
    const char *verb;
    int64_t total; /* 0 = unknown */
    int64_t drawn_ms;
    bool on, drawn;
} jobq__progress;

void jobq__progress_begin(jobq__progress *p, const jobq__cli *cli, const char *verb, int64_t total);
void jobq__progress_show(jobq__progress *p, int64_t done);
void jobq__progress_end(jobq__progress *p);

/* ---- parsed arguments and state of one invocation -------------------------------------------- */

typedef struct {
    const char **items;
    size_t count;
} jobq__arg_list;

typedef struct {
    const char *dsn, *queue, *name, *reason, *after, *source, *completion, *guard;
    jobq__arg_list queues, contexts, guard_params, args;
    int64_t limit, older_than_ms, max_age_ms; /* the durations are -1 if not given */
    int64_t watch_ms;                         /* 0: not given */
    int64_t ttl_ms;                           /* 0: none */
    int64_t minutes;                          /* 0: not given */
    int64_t wait_ms;                          /* -1: not given */
    jobq_state state;
    bool json, quiet, no_color, help, all, dry_run, daemon, man, raw, hard, force, reload, audit;
} jobq__cli_args;

/* Builds a filter from the options. Returns true if any filter option was given. */
bool jobq__filter_make(const jobq__cli_args *g, jobq_filter *out);

struct jobq__cli {
    jobq_console binding;               /* copied; fields unknown to an older binding are zero */
    const char *program, *program_file; /* display name and argv[0] */
    const jobq__command *command;
    jobq__cli_args parsed;
    jobq_conf *conf;   /* options of the command's scope, NULL when it has none */
    jobq_queue *queue; /* set by jobq__cli_open */
    bool owns_queue;
    bool missing; /* the store does not exist, and `queue` is an empty substitute */
    const char *display_dsn;
    jobq__terminal terminal;
    jobq__arena arena; /* freed when the command returns */
};

/* Opens or reopens the queue handle without connecting. Returns 0, or prints an error and returns
 * the exit code. */
int jobq__cli_open(jobq__cli *cli);
/* Prints "error: ..." to stderr and returns JOBQ__EXIT_USAGE. */
int jobq__cli_usage(const jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Print "error: ..." or "note: ..." to stderr. --quiet suppresses notes. */
void jobq__cli_error(const jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);
void jobq__cli_notice(const jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Prints the thread's last error and returns the corresponding exit code. */
int jobq__cli_fail(const jobq__cli *cli);
int jobq__cli_exit_code(const jobq_error *err);
/* Returns a single-line copy that is safe to print on a terminal, or "" for NULL. This function and
 * the formatting functions below allocate in cli->arena. */
const char *jobq__cli_sanitize(jobq__cli *cli, const char *p, size_t n);
/* Formats a timestamp as local time ("2026-11-30 10:00:01"). Returns "" for 0. */
const char *jobq__cli_time(jobq__cli *cli, int64_t at_ms);
/* Formats a duration, such as "214 ms" or "12 min". */
const char *jobq__cli_duration(jobq__cli *cli, int64_t ms);
/* Formats a limit. Returns "-" for 0, which means unlimited. */
const char *jobq__cli_limit(jobq__cli *cli, int64_t n);
const char *jobq__cli_format(jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Returns true unless --json or --quiet was given. */
bool jobq__cli_prints_text(const jobq__cli *cli);

/* ---- cmd/pauses.c ---------------------------------------------------------------------------- */

typedef struct {
    struct jobq_batch *batch;
    const struct jobq_pause *first;
} jobq__pauses;

/* Fetches the active pauses. Returns 0 or an error code. Free `out` in both cases. */
int jobq__pauses_fetch(jobq__cli *cli, jobq__pauses *out);
/* Like jobq__pauses_fetch, but prints the error and returns an exit code. */
int jobq__pauses_read(jobq__cli *cli, jobq__pauses *out);
/* Whether the queue is paused, individually or by the global pause. */
bool jobq__pauses_have(const jobq__pauses *pauses, const char *queue);
/* Whether the queue is paused individually. A NULL queue tests for the global pause. */
bool jobq__pauses_have_own(const jobq__pauses *pauses, const char *queue);
void jobq__pauses_free(jobq__pauses *pauses);

/* ---- options.c ------------------------------------------------------------------------------- */

/* A common description of console options and library options. */
typedef struct {
    char name[48];        /* kebab-case, without dashes */
    char placeholder[24]; /* "SECONDS"; "[=SECONDS]" if optional; "" for a flag */
    const char *description;
    const char *default_value, *range; /* NULL for console options */
    const char *conf_name;             /* library option name; NULL for console options */
    const char *words;                 /* space-separated valid values, or NULL */
    const struct jobq__cli_option *row;
    bool global, hidden;
} jobq__option_view;

/* Gets the command's i-th option, or the i-th global option if `command` is NULL. Returns false
 * past the end. */
bool jobq__option_at(const jobq_console *binding, const jobq__command *command, size_t i,
                     jobq__option_view *out);
/* Gets the i-th library option of a scope. Returns false past the end. */
bool jobq__option_in_scope(int scope, size_t i, jobq__option_view *out);
/* Finds an option by name, including hidden options. */
bool jobq__option_find(const jobq__cli *cli, const jobq__command *command, const char *name,
                       jobq__option_view *out);
bool jobq__option_needs_value(const jobq__option_view *view);
/* Formats the option's syntax, such as "--limit=N", "--watch[=SECONDS]" or "--all". */
void jobq__option_syntax(const jobq__option_view *view, char *out, size_t size);
/* Sets a console option. `value` is NULL if none was given. Returns 0, or prints an error and
 * returns the exit code. */
int jobq__option_apply(jobq__cli *cli, const jobq__option_view *view, const char *value);
/* Appends a string without copying it. Returns false if out of memory. */
bool jobq__arg_list_add(jobq__cli *cli, jobq__arg_list *list, const char *item);
/* Suggests a command for a misspelled name. Returns NULL if none is similar. */
const char *jobq__command_nearest(const char *name);

/* ---- parse.c --------------------------------------------------------------------------------- */

/* Sets cli->command, cli->parsed and cli->conf. Returns 0, or prints an error and returns
 * JOBQ__EXIT_USAGE. */
int jobq__options_parse(jobq__cli *cli, int argc, char *const *argv);

/* ---- format/table.c -------------------------------------------------------------------------- */

enum { JOBQ__TABLE_COLUMNS = 12 };

typedef struct {
    const jobq__cli *cli;
    size_t columns, at;
    struct {
        bool right;
        size_t width;
    } column[JOBQ__TABLE_COLUMNS];
    jobq__buf text; /* NUL-terminated cells in row order */
} jobq__table;

/* Takes a NULL-terminated list of column titles. A leading '>' aligns the column to the right. */
void jobq__table_begin(jobq__table *t, const jobq__cli *cli, ...);
/* Appends the next cell. The caller must sanitize the text. */
void jobq__table_add(jobq__table *t, const char *text);
void jobq__table_addf(jobq__table *t, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Prints and frees the table. On a terminal, the last column is truncated to fit. */
void jobq__table_end(jobq__table *t);

/* ---- format/json.c --------------------------------------------------------------------------- */

typedef struct {
    FILE *out;
    int depth;
    bool comma[16];
} jobq__json;

/* The key is NULL inside lists and for the outermost value. */
void jobq__json_begin(jobq__json *j, FILE *out);
void jobq__json_open(jobq__json *j, const char *key, char bracket); /* '{' or '[' */
void jobq__json_close(jobq__json *j, char bracket); /* '}' or ']'; the root adds a newline */
void jobq__json_text(jobq__json *j, const char *key, const char *p, size_t n); /* p NULL: null */
void jobq__json_string(jobq__json *j, const char *key, const char *text);
void jobq__json_int(jobq__json *j, const char *key, int64_t value);
void jobq__json_real(jobq__json *j, const char *key, double value);
void jobq__json_bool(jobq__json *j, const char *key, bool value);
void jobq__json_null(jobq__json *j, const char *key);
/* Writes one field of a library record. JOBQ__JSON_FIELDS(j) is a visitor that writes them all. */
void jobq__json_field(void *j, const jobq_field *field);
#define JOBQ__JSON_FIELDS(j) (&(const jobq_field_visitor){jobq__json_field, (j)})
void jobq__json_limit(jobq__json *j, const char *key, int64_t value); /* null for 0 */
void jobq__json_time(jobq__json *j, const char *key,
                     int64_t at_ms); /* RFC 3339 in UTC, null for 0 */
/* Writes a value that is already encoded as JSON, escaping control characters. */
void jobq__json_raw(jobq__json *j, const char *key, const char *p, size_t n);
/* Prints JSON with control characters replaced, so that it is safe on a terminal. */
void jobq__json_print_safe(FILE *out, const char *p, size_t n);

/* ---- format/job.c, format/job_export.c ------------------------------------------------------- */

void jobq__job_json(jobq__cli *cli, jobq__json *j, const char *key, const jobq_info *info);
void jobq__job_print(jobq__cli *cli, const jobq_info *info);
/* Returns the payload as JSON; free it with jobq_text_free. On failure, returns NULL and sets
 * *problem_out to a message allocated in the arena. */
char *jobq__job_payload(jobq__cli *cli, const jobq_info *info, size_t *n_out,
                        const char **problem_out);
const char *jobq__job_text(jobq__cli *cli, const jobq_info *info, jobq_info_text_field which);

/* Like jobq__job_payload, for the result. If the job has no result, both the return value and
 * *problem_out are NULL. */
char *jobq__job_result(jobq__cli *cli, const jobq_info *info, size_t *n_out,
                       const char **problem_out);

/* Writes the "context" member. */
void jobq__job_context_json(jobq__json *j, const jobq_info *info);
/* Writes one member per push option. Idempotency options are omitted. */
void jobq__job_options_json(jobq__json *j, const jobq_info *info);
/* Writes a line of JSON from which "push -" recreates the job with an identical body. */
void jobq__job_export(jobq__cli *cli, FILE *out, const jobq_info *info);

/* ---- format/metrics.c ------------------------------------------------------------------------ */

typedef struct {
    jobq_metrics *list; /* free with jobq_metrics_free */
    size_t count;
} jobq__cli_metrics;

/* Build a table with one row per queue, summing the metrics over the whole period. */
void jobq__cli_metrics_titles(jobq__cli *cli, jobq__table *t);
void jobq__cli_metrics_row(jobq__cli *cli, jobq__table *t, const char *queue,
                           const jobq__cli_metrics *metrics);

/* ---- help/complete.c ------------------------------------------------------------------------- */

/* Prints the completion script for "bash" or "zsh". Returns the exit code. */
int jobq__completion_print(jobq__cli *cli, const char *shell);

/* ---- help/man.c ------------------------------------------------------------------------------ */

/* Prints the manual page in mdoc format. */
void jobq__man_print(jobq__cli *cli);

#endif
