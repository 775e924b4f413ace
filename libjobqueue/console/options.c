/* SPDX-License-Identifier: MIT
 *
 * The table of the console options, and the lookup of all options of a command.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <math.h>
#include <string.h>
#include <time.h>

#include "console/cli.h"
#include "console/format/print.h"
#include "console/options.h"
#include "util/duration.h"
#include "util/str.h"

typedef struct jobq__cli_option {
    const char *name;
    const char *placeholder; /* for the value in the help; NULL for a flag */
    const char *description; /* NULL hides the option from the help */
    const char *commands;    /* that accept it, separated by spaces; NULL for all */
    size_t offset;           /* of the field in cli->parsed that receives the value */
    /* Validates a value and stores it in cli->parsed. */
    int (*set)(jobq__cli *cli, const struct jobq__cli_option *option, const char *value);
} jobq__cli_option;

/* ---- setters --------------------------------------------------------------------------------- */

static void *option_field(jobq__cli *cli, const jobq__cli_option *option)
{
    return (char *)&cli->parsed + option->offset;
}

static int set_flag(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    (void)value;
    *(bool *)option_field(cli, option) = true;
    return 0;
}

static int set_string(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    /* Only source_option, below, has no name of its own. */
    if (*value == '\0')
        return jobq__cli_usage(cli, "option --%s must not be empty",
                               *option->name ? option->name : cli->binding.source_option);
    *(const char **)option_field(cli, option) = value;
    return 0;
}

static int set_count(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    enum { MAX_COUNT = 1000 };
    int64_t *n = option_field(cli, option);

    if (!jobq__str_int(value, strlen(value), n) || *n < 1 || *n > MAX_COUNT)
        return jobq__cli_usage(cli, "option \"--%s\" must be an integer from 1 to %d, got \"%s\"",
                               option->name, MAX_COUNT, value);
    return 0;
}

static int set_minutes(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    double n;

    if (!jobq__duration_parse(value, strlen(value), /* unit_s */ 60, &n) || n < 1 || n > 24 * 60)
        return jobq__cli_usage(
            cli,
            "option \"--%s\" must be an integer from 1 to 1440, or " JOBQ__DURATION_FORMAT
            " in that range, got \"%s\"",
            option->name, value);
    *(int64_t *)option_field(cli, option) = (int64_t)ceil(n);
    return 0;
}

/* Parses a duration into milliseconds. A bare number counts in `unit`. Positive values round to at
 * least 1 ms, because 0 means "disabled" or "unlimited". */
static int parse_duration(jobq__cli *cli, const jobq__cli_option *option, const char *value,
                          const char *unit, double unit_ms, int64_t *ms_out)
{
    const double ten_years_ms = 10.0 * 366 * 86400 * 1000;
    double n;
    int64_t ms;

    if (!jobq__duration_parse(value, strlen(value), unit_ms / 1000, &n) || n < 0 ||
        n * unit_ms > ten_years_ms)
        return jobq__cli_usage(cli,
                               "option \"--%s\" must be a number of %s or " JOBQ__DURATION_FORMAT
                               ", from 0 to ten years, got \"%s\"",
                               option->name, unit, value);
    ms = (int64_t)(n * unit_ms + 0.5);
    *ms_out = ms == 0 && n > 0 ? 1 : ms;
    return 0;
}

static int set_seconds(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    return parse_duration(cli, option, value, "seconds", 1000, option_field(cli, option));
}

/* Adds a threshold to the option's list, and removes any "QUEUE:" from *value. Queue names may have
 * colons too. Returns NULL if out of memory. */
static jobq__threshold *add_threshold(jobq__cli *cli, const jobq__cli_option *option,
                                      const char **value)
{
    const jobq__threshold **last = option_field(cli, option);
    jobq__threshold *threshold = jobq__arena_alloc(&cli->arena, sizeof(*threshold));
    const char *colon = strrchr(*value, ':');

    if (!threshold)
        return NULL;
    if (colon && colon != *value && !strchr(*value, ',')) { /* otherwise the value is rejected */
        threshold->queue = jobq__cli_format(cli, "%.*s", (int)(colon - *value), *value);
        *value = colon + 1;
    }
    threshold->previous = *last;
    *last = threshold;
    return threshold;
}

static int add_age_threshold(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    jobq__threshold *threshold = add_threshold(cli, option, &value);

    if (!threshold)
        return jobq__cli_out_of_memory(cli);
    return parse_duration(cli, option, value, "seconds", 1000, &threshold->value);
}

static int add_count_threshold(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    jobq__threshold *threshold = add_threshold(cli, option, &value);

    if (!threshold)
        return jobq__cli_out_of_memory(cli);
    if (!jobq__str_int(value, strlen(value), &threshold->value) || threshold->value < 0)
        return jobq__cli_usage(cli, "option \"--%s\" must be a non-negative integer, got \"%s\"",
                               option->name, value);
    return 0;
}

/* Sets a string, and rejects a repetition of the option. Ignoring the first of two values would
 * select other jobs than the user meant. */
static int set_once(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    if (*(const char **)option_field(cli, option))
        return jobq__cli_usage(cli, "option --%s may be given only once", option->name);
    return set_string(cli, option, value);
}

/* Parses a local time as the commands print it, "2026-11-30 10:00:01 CET", or its beginning up to
 * the day, minute or second. */
static bool parse_local_time(jobq__cli *cli, const char *text, int64_t *ms_out)
{
    static const char *const formats[] = {"%Y-%m-%d %T", "%Y-%m-%dT%T", "%Y-%m-%d %R",
                                          "%Y-%m-%dT%R", "%Y-%m-%d"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(formats); i++) {
        struct tm fields = {.tm_isdst = -1};
        const char *zone = strptime(text, formats[i], &fields);
        const int day = fields.tm_mday; /* mktime turns 30 February into a day of March */
        const int64_t ms = zone ? (int64_t)mktime(&fields) * 1000 : 0;

        if (ms > 0 && fields.tm_mday == day &&
            (!*zone || strcmp(text, jobq__cli_time(cli, ms)) == 0)) {
            *ms_out = ms;
            return true;
        }
    }
    return false;
}

/* Every option that takes a time uses this. */
static bool parse_time(jobq__cli *cli, const char *value, int64_t *ms_out)
{
    return jobq_time_parse(value, strlen(value), ms_out) ||
           parse_local_time(cli, jobq__cli_trim(cli, value), ms_out);
}

/* Stores a duration in the option's member, or a time in *time_ms. */
static int set_age(jobq__cli *cli, const jobq__cli_option *option, const char *value,
                   int64_t *time_ms)
{
    const bool changes_jobs = !jobq__command_is(cli->command, "jobs");
    double seconds;

    if (changes_jobs && jobq__duration_lacks_unit(value))
        return jobq__cli_usage(cli,
                               "option \"--%s\" of \"%s\" needs a unit, as in 90s, 15m, 2h or 7d, "
                               "got \"%s\"",
                               option->name, cli->command->name, value);
    if (jobq__duration_parse(value, strlen(value), /* unit_s */ 1, &seconds))
        return set_seconds(cli, option, value);
    if (parse_time(cli, value, time_ms))
        return 0;
    return jobq__cli_usage(cli,
                           "option \"--%s\" must be " JOBQ__DURATION_FORMAT
                           ", " JOBQ__LOCAL_TIME_FORMAT ", or " JOBQ__TIME_FORMAT ", got \"%s\"",
                           option->name, value);
}

static int set_older_than(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    if (strcmp(option->name, "hours") == 0)
        return parse_duration(cli, option, value, "hours", 3600 * 1000, option_field(cli, option));
    return set_age(cli, option, value, &cli->parsed.filter.before_ms);
}

/* Rejects 0, which the filter would take as "any age". */
static int set_newer_than(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    jobq_filter *filter = &cli->parsed.filter;
    const int code = set_age(cli, option, value, &filter->since_ms);

    if (code == 0 && filter->newer_than_ms == 0 && filter->since_ms == 0)
        return jobq__cli_usage(cli, "option --%s must be more than 0 seconds", option->name);
    return code;
}

static int set_time(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    int64_t *time_ms = option_field(cli, option);

    if (parse_time(cli, value, time_ms))
        return 0;
    return jobq__cli_usage(cli,
                           "option \"--%s\" must be " JOBQ__LOCAL_TIME_FORMAT
                           ", or " JOBQ__TIME_FORMAT ", got \"%s\"",
                           option->name, value);
}

static int set_priority(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    int64_t *n = option_field(cli, option);

    if (!jobq__str_int(value, strlen(value), n) || *n < 0 || *n > 9)
        return jobq__cli_usage(cli, "option \"--%s\" must be an integer from 0 to 9, got \"%s\"",
                               option->name, value);
    return 0;
}

static int set_min_size(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    if (!jobq__str_size(value, strlen(value), option_field(cli, option)))
        return jobq__cli_usage(cli, "option \"--%s\" must be " JOBQ__SIZE_FORMAT ", got \"%s\"",
                               option->name, value);
    return 0;
}

static int set_interval(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    double seconds;

    if (!jobq__duration_parse(value, strlen(value), /* unit_s */ 1, &seconds) || seconds < 0.1 ||
        seconds > 86400)
        return jobq__cli_usage(cli,
                               "option \"--%s\" must be a number of seconds from 0.1 to 86400, "
                               "or " JOBQ__DURATION_FORMAT ", got \"%s\"",
                               option->name, value);
    *(int64_t *)option_field(cli, option) = (int64_t)(seconds * 1000 + 0.5);
    return 0;
}

static int add_pair(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    const char *equals = strchr(value, '=');

    if (!equals || equals == value)
        return jobq__cli_usage(cli, "option \"--%s\" must be of the form KEY=VALUE, got \"%s\"",
                               option->name, value);
    return jobq__arg_list_add(cli, option_field(cli, option), value);
}

/* Splits a list such as "high,default". The library validates the names. */
static int add_list(jobq__cli *cli, const jobq__cli_option *option, const char *value)
{
    return jobq__arg_list_split(cli, option_field(cli, option), value,
                                jobq__cli_format(cli, "option --%s", option->name));
}

/* ---- the table ------------------------------------------------------------------------------- */

#define ALL_COMMANDS NULL
#define ACTION_COMMANDS "retry delete move cancel"
#define FILTER_COMMANDS "jobs " ACTION_COMMANDS
#define SELECTOR_COMMANDS "pause resume limit"
#define FIELD(member) offsetof(jobq__cli_args, member)

/* A row is {name, placeholder, description, commands, member, setter}. A flag has no placeholder,
 * and an option without a description is hidden. The help lists the options in this order.
 *
 * A name appears several times if its meaning depends on the command. For example, --tag is part of
 * a filter, which finds existing jobs, or of a selector, which says to which jobs a pause or limit
 * applies. */
static const jobq__cli_option console_options[] = {
    /* This comes first because "move" requires it. */
    {"to", "QUEUE", "the queue to which the jobs move", "move", FIELD(to), set_string},

    /* Finding jobs */
    {"state", "STATE",
     "ready, delayed, blocked, waiting (those three), retrying (waiting after a failure), "
     "running (including prefetched jobs), done, dead or any",
     FILTER_COMMANDS, FIELD(filter.state), set_once},
    {"breakdown", NULL,
     "count the jobs by state, queue, name, argument, tag, group, host and error", "jobs",
     FIELD(breakdown), set_flag},
    {"limit", "N", "maximum number of jobs to list, 1 to 1000 (default 50)", "jobs flows",
     FIELD(limit), set_count},
    {"after", "CURSOR", "continue from the cursor printed with the previous page", "jobs flows",
     FIELD(after), set_string},
    {"queue", "QUEUE", "only jobs in this queue", FILTER_COMMANDS, FIELD(filter.queue), set_once},
    {"name", "NAME", "only jobs with this name; its namespace or module may be omitted",
     FILTER_COMMANDS, FIELD(filter.name), set_once},
    {"tag", "TAG", "only jobs with exactly this tag", FILTER_COMMANDS, FIELD(filter.tag), set_once},
    {"arg", "NAME=VALUE", "only jobs whose argument NAME is exactly VALUE", FILTER_COMMANDS,
     FIELD(filter.arg), set_once},
    {"group", "GROUP", "only jobs of this group", FILTER_COMMANDS, FIELD(filter.group), set_once},
    {"reason", "REASON", "only dead jobs with this reason, such as timed_out, or any",
     FILTER_COMMANDS, FIELD(filter.reason), set_once},
    {"worker", "WORKER", "only jobs that this worker (an id or a host) holds or has attempted",
     FILTER_COMMANDS, FIELD(filter.worker), set_once},
    {"larger-than", "SIZE", "only jobs whose payload is larger than this, such as 100kB",
     FILTER_COMMANDS, FIELD(filter.larger_than), set_min_size},
    {"signal", "NAME", "only jobs that wait for the signal with exactly this name, or * for any",
     "jobs", FIELD(filter.signal), set_once},
    {"search", "TEXT",
     "only jobs with these whole words in any field; text without a digit or @ may also be part of "
     "the name or an error",
     FILTER_COMMANDS, FIELD(filter.search), set_once},
    {"older-than", "AGE",
     "only jobs that were pushed, or if dead died, at least this long ago (2h) or before this "
     "time (2026-11-30T10:00 is local, 2026-11-30T10:00:00Z is UTC)",
     FILTER_COMMANDS, FIELD(filter.older_than_ms), set_older_than},
    {"newer-than", "AGE", "the opposite of --older-than", FILTER_COMMANDS,
     FIELD(filter.newer_than_ms), set_newer_than},

    /* Retrying, deleting and other actions on the jobs that were found */
    {"all", NULL, "select jobs without a filter", ACTION_COMMANDS, FIELD(all), set_flag},
    {"dry-run", NULL, "list the first jobs and count all, without changing anything",
     ACTION_COMMANDS, FIELD(dry_run), set_flag},
    {"fresh", NULL, "discard the stored steps and signals, so that the job starts again", "retry",
     FIELD(fresh), set_flag},
    {"begin-again", NULL, "with a filter, also retry undone jobs, whose steps take effect again",
     "retry", FIELD(begin_again), set_flag},
    {"step", "NAME", "run this step of one job again, and the steps after it", "retry", FIELD(step),
     set_string},
    {"set", "NAME=VALUE",
     "change an argument, keeping its type (NAME:=JSON sets any type); may be repeated",
     "retry rerun", FIELD(assignments), add_pair},
    {"without-undo", NULL, "also delete jobs with pending undos, which then never run",
     "delete clear", FIELD(without_undo), set_flag},
    {"priority", "N", "the new priority, 0 to 9; higher runs first", "reschedule", FIELD(priority),
     set_priority},
    {"delay", "DURATION", "make the jobs due after this time; 0 means now", "reschedule",
     FIELD(delay_ms), set_seconds},
    {"at", "TIME",
     "make the jobs due at this time (2026-11-30T10:00 is local, 2026-11-30T10:00:00Z is UTC)",
     "reschedule", FIELD(at_ms), set_time},

    /* Pauses and limits */
    {"all", NULL, "apply to all queues", "pause resume", FIELD(all), set_flag},
    {"worker", "WORKER", "instead of queues, one worker (an id) or all workers of a host",
     "pause resume", FIELD(worker), set_once},
    {"name", "NAME", "only jobs with this name; its namespace or module may be omitted",
     SELECTOR_COMMANDS, FIELD(selector.name), set_once},
    {"tag", "TAG", "only jobs with this tag", SELECTOR_COMMANDS, FIELD(selector.tag), set_once},
    {"arg", "NAME=VALUE", "only jobs whose argument NAME is exactly VALUE", SELECTOR_COMMANDS,
     FIELD(selector.arg), set_once},
    {"group", "GROUP", "only jobs of this group, or with a final * of each matching group",
     SELECTOR_COMMANDS, FIELD(selector.group), set_once},
    {"note", "TEXT", "the reason, which is shown with who set it and when", "pause limit",
     FIELD(note), set_string},
    {"exact-name", NULL, "take --name as the full name, even if no such job is known",
     FILTER_COMMANDS " " SELECTOR_COMMANDS, FIELD(exact_name), set_flag},
    {"ttl", "DURATION", "resume automatically after this time (default 0: never)", "pause",
     FIELD(ttl_ms), set_seconds},
    {"force", NULL, "accept a queue that is not known yet", "pause limit", FIELD(force), set_flag},
    {"remove", NULL, "remove the limit", "limit", FIELD(remove), set_flag},

    /* Waiting, cancelling, signalling and confirming */
    {"timeout", "DURATION", "maximum time to wait; 0 checks once (default: no limit)", "wait",
     FIELD(wait_ms), set_seconds},
    {"hard", NULL,
     "interrupt running jobs as on a timeout: raise an exception, then kill the process", "cancel",
     FIELD(hard), set_flag},
    {"key", "KEY", "an idempotency key; repeating the signal with it has no effect", "signal",
     FIELD(signal_key), set_string},
    {"force", NULL, "skip the confirmation prompt", ACTION_COMMANDS " clear", FIELD(force),
     set_flag},

    /* Pushing and scheduling */
    {"context", "KEY=VALUE", "attach a context value to the job; may be repeated", "push schedule",
     FIELD(contexts), add_pair},
    {"raw", NULL,
     "write (show) or read (push NAME) the encoded payload; \"show --raw --json\" exports "
     "a whole job for \"push --raw\"",
     "push show", FIELD(raw), set_flag},
    {"pause", NULL, "stop pushing jobs until --resume", "schedule", FIELD(pause_schedule),
     set_flag},
    {"resume", NULL, "continue with the next run", "schedule", FIELD(resume_schedule), set_flag},
    {"run", NULL, "push the job now and print its id", "schedule", FIELD(run_schedule), set_flag},
    {"remove", NULL, "remove the schedule", "schedule", FIELD(remove), set_flag},
    {"next", "N", "number of upcoming runs to print, 1 to 1000 (default 5)", "schedule",
     FIELD(next_runs), set_count},

    /* Monitoring */
    {"minutes", "N", "also show metrics for the last N minutes, 1 to 1440, or a time such as 6h",
     "stats", FIELD(minutes), set_minutes},
    {"watch", NULL, "show an interactive view of all queues and workers", "stats", FIELD(watch),
     set_flag},
    {"interval", "DURATION", "time between refreshes of --watch (default 1)", "stats",
     FIELD(interval_ms), set_interval},
    {"max-age", "[QUEUE:]DURATION", "longest wait of a due job, also behind a limit (default 5m)",
     "status", FIELD(max_age_ms), add_age_threshold},
    {"max-dead", "[QUEUE:]N", "most jobs of a queue that died in the last 15 minutes (default 0)",
     "status", FIELD(max_dead), add_count_threshold},
    {"max", "[QUEUE:]N", "most ready, delayed, blocked and running jobs in a queue", "status",
     FIELD(max_backlog), add_count_threshold},
    {"min-workers", "[QUEUE:]N",
     "fewest workers, in all and for a queue that is named or has jobs (default 1)", "status",
     FIELD(min_workers), add_count_threshold},
    {"grace", "DURATION",
     "after a problem, wait this long (at most 1h) and report a second check instead", "status",
     FIELD(grace_ms), set_seconds},
    {"worker", "WORKER", "check only that this worker (an id or a host) is alive and responsive",
     "status", FIELD(worker), set_once},

    /* Workers */
    {"queue", "QUEUE,...", "queues to process, in priority order (default: the connection's queue)",
     "work", FIELD(queues), add_list},
    {"reload", NULL, "restart gracefully when a loaded source file changes (for development)",
     "work", FIELD(reload), set_flag},
    {"queue", "QUEUE,...", "only workers that serve one of these queues", "restart", FIELD(queues),
     add_list},
    {"name", "NAME", "only workers that were started with this --name", "restart", FIELD(name),
     set_string},

    /* The dashboard's server */
    {"listen", "HOST:PORT", "address to listen on (default 127.0.0.1:8079)", "serve", FIELD(listen),
     set_string},
    {"token-file", "FILE",
     "file that contains the access token; required unless the address is a loopback address "
     "(default: generate a token and print it)",
     "serve", FIELD(token_file), set_string},
    {"read-only", NULL, "reject requests that change jobs, queues, schedules or flows", "serve",
     FIELD(read_only), set_flag},
    {"hide-payloads", NULL, "do not show or search the application's data in jobs", "serve",
     FIELD(hide_payloads), set_flag},
    {"allow-host", "HOST,...",
     "host names to accept besides localhost and IP addresses; may be repeated", "serve",
     FIELD(allowed_hosts), add_list},
    {"path-prefix", "PATH", "serve everything under this path, for a reverse proxy", "serve",
     FIELD(path_prefix), set_string},
    {"assets", "DIRECTORY", "serve the dashboard's files from this directory (for development)",
     "serve", FIELD(assets), set_string},

    /* Global options */
    {"dsn", "DSN",
     "store DSN, or a connection NAME defined by $JOBQUEUE_DSN_NAME (default: "
     "$JOBQUEUE_DSN, then sqlite:jobqueue.db)",
     ALL_COMMANDS, FIELD(dsn), set_string},
    {"json", NULL, "print the output as JSON", ALL_COMMANDS, FIELD(json), set_flag},
    {"quiet", NULL, "print errors only", ALL_COMMANDS, FIELD(quiet), set_flag},
    {"no-color", NULL, "disable colours (or set NO_COLOR)", ALL_COMMANDS, FIELD(no_color),
     set_flag},
    {"help", NULL, "show help for the command", ALL_COMMANDS, FIELD(help), set_flag},

    /* For the build. */
    {"man", NULL, NULL, "help", FIELD(man), set_flag},
    {"completion", "SHELL", NULL, "help", FIELD(completion), set_string},
    /* For the aliases that have the names of Laravel's commands. */
    {"hours", "N", NULL, "delete", FIELD(filter.older_than_ms), set_older_than},
    {"monitor", NULL, NULL, "status", FIELD(is_monitor), set_flag},
};

enum { OPTION_COUNT = JOBQ_ARRAY_LENGTH(console_options) };

/* The binding provides its name, placeholder and description. */
static const jobq__cli_option source_option = {
    "", "", "", "work reschedule " ACTION_COMMANDS, FIELD(source), set_string};

/* ---- lookup ---------------------------------------------------------------------------------- */

/* Copies a name, with dashes in place of underscores and spaces. */
static void copy_dashed(char *out, size_t size, const char *name)
{
    snprintf(out, size, "%s", name);
    while ((out = strpbrk(out, "_ ")) != NULL)
        *out = '-';
}

static void describe_console_option(const jobq__cli_option *option, jobq__option_view *out)
{
    memset(out, 0, sizeof(*out));
    copy_dashed(out->name, sizeof(out->name), option->name);
    copy_dashed(out->placeholder, sizeof(out->placeholder),
                option->placeholder ? option->placeholder : "");
    out->description = option->description;
    out->definition = option;
    out->section = option->commands ? JOBQ__SECTION_COMMON : JOBQ__SECTION_GLOBAL;
}

static void describe_source_option(const jobq_console *binding, jobq__option_view *out)
{
    describe_console_option(&source_option, out);
    copy_dashed(out->name, sizeof(out->name), binding->source_option);
    copy_dashed(out->placeholder, sizeof(out->placeholder), binding->source_placeholder);
    out->description = binding->source_help;
}

/* Writes the help's placeholder for a type of library option: by default, the type in capitals. */
static void type_placeholder(const char *type, char *out, size_t size)
{
    static const struct {
        const char *type, *placeholder;
    } placeholders[] = {{"boolean", ""},     {"integer", "N"},      {"seconds", "DURATION"},
                        {"megabytes", "MB"}, {"names", "NAME,..."}, {"weights", "N,..."}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(placeholders); i++)
        if (strcmp(type, placeholders[i].type) == 0) {
            copy_dashed(out, size, placeholders[i].placeholder);
            return;
        }
    copy_dashed(out, size, type);
    for (; *out; out++)
        if (*out >= 'a' && *out <= 'z')
            *out = (char)(*out - 'a' + 'A');
}

/* Counts down to the i-th option. Call it for each candidate, with *to_skip starting at i. */
static bool is_reached(size_t *to_skip)
{
    if (*to_skip == 0)
        return true;
    --*to_skip;
    return false;
}

bool jobq__option_in_scope(int scope, size_t i, jobq__option_view *out)
{
    size_t to_skip = i;
    jobq_option_info info;

    for (size_t k = 0; jobq_conf_describe(k, &info); k++) {
        if (!(info.scopes & scope) || !is_reached(&to_skip))
            continue;
        *out = (jobq__option_view){
            .description = info.description,
            .default_value = info.default_value,
            .range = info.range,
            .keywords = info.keywords,
            .conf_name = info.name,
            .takes_time = strcmp(info.type, "time") == 0 || strcmp(info.type, "deadline") == 0,
            .section = info.category != JOBQ_OPTION_COMMON ? JOBQ__SECTION_ADVANCED
                                                           : JOBQ__SECTION_COMMON};
        copy_dashed(out->name, sizeof(out->name), info.name);
        type_placeholder(info.type, out->placeholder, sizeof(out->placeholder));
        return true;
    }
    return false;
}

static bool accepts_option(const jobq__command *command, const jobq__cli_option *option)
{
    if (!option->commands) /* a global option */
        return true;
    return command &&
           jobq__str_list_contains(option->commands, command->name, strlen(command->name));
}

/* Whether the command takes the source option. An action does only if the binding can load an
 * application without running its worker. */
static bool accepts_source(const jobq_console *binding, const jobq__command *command)
{
    if (!command || !binding->source_option || !accepts_option(command, &source_option))
        return false;
    return jobq__command_is(command, "work") || binding->load;
}

/* The source option comes first, then the console options, then the library options. */
bool jobq__option_at(const jobq_console *binding, const jobq__command *command, size_t i,
                     jobq__option_view *out)
{
    size_t to_skip = i;

    if (accepts_source(binding, command) && is_reached(&to_skip)) {
        describe_source_option(binding, out);
        if (jobq__command_is(command, "delete"))
            out->description =
                "use this application's store, and also delete its records of the jobs";
        else if (!jobq__command_is(command, "work"))
            out->description = "use this application's store";
        return true;
    }

    for (size_t k = 0; k < OPTION_COUNT; k++) {
        const jobq__cli_option *option = &console_options[k];
        const bool is_visible = option->description != NULL;

        if (is_visible && accepts_option(command, option) && is_reached(&to_skip)) {
            describe_console_option(option, out);
            return true;
        }
    }

    if (!command || !command->scope || !jobq__option_in_scope(command->scope, to_skip, out))
        return false;
    /* A framework's work command counts the jobs of each child process, not of the whole worker. */
    if (binding->limits_per_child && strcmp(out->name, "max-jobs") == 0)
        out->description = "stop after this many jobs in one process";
    return true;
}

bool jobq__option_find(const jobq__cli *cli, const jobq__command *command, const char *name,
                       jobq__option_view *out)
{
    for (size_t i = 0; jobq__option_at(&cli->binding, command, i, out); i++)
        if (strcmp(out->name, name) == 0)
            return true;

    /* jobq__option_at skips the hidden options. */
    for (size_t i = 0; i < OPTION_COUNT; i++)
        if (accepts_option(command, &console_options[i]) &&
            strcmp(console_options[i].name, name) == 0) {
            describe_console_option(&console_options[i], out);
            return true;
        }
    return false;
}

bool jobq__option_needs_value(const jobq__option_view *view)
{
    return *view->placeholder != '\0';
}

const char *jobq__option_value_help(jobq__cli *cli, const jobq__option_view *view)
{
    const bool is_flag = !jobq__option_needs_value(view);

    /* A flag's values are worth showing only if it also takes "auto", or is on by default. */
    if (is_flag && view->range && strstr(view->range, "auto"))
        return view->range;
    if (is_flag && view->default_value && strcmp(view->default_value, "true") == 0)
        return jobq__cli_format(cli, "default true; turn it off with --%s=false", view->name);
    if (is_flag)
        return NULL;
    if (view->takes_time)
        return jobq__cli_format(cli, "%s, or " JOBQ__LOCAL_TIME_FORMAT, view->range);
    if (view->default_value)
        return jobq__cli_format(cli, "default %s; %s", view->default_value, view->range);
    return view->range;
}

/* Whether the option sets a member of the filter, other than the state. */
static bool is_filter_option(const jobq__cli_option *option)
{
    return option->offset >= FIELD(filter) &&
           option->offset < FIELD(filter) + sizeof(jobq_filter) &&
           option->offset != FIELD(filter.state);
}

/* The library knows no local times, because a server's time zone says nothing about its input. */
static int set_library_option(jobq__cli *cli, const jobq__option_view *view, const char *value)
{
    int64_t ms;

    if (view->takes_time && parse_time(cli, value, &ms))
        value = jobq__cli_format(cli, "@%.3f", (double)ms / 1000);
    return jobq_conf_set(cli->conf, view->name, value, strlen(value)) < 0 ? jobq__cli_fail(cli) : 0;
}

int jobq__option_apply(jobq__cli *cli, const jobq__option_view *view, const char *value)
{
    if (view->conf_name) /* a bare flag means true */
        return set_library_option(cli, view, value ? value : "true");
    cli->parsed.has_filter |= is_filter_option(view->definition);
    return view->definition->set(cli, view->definition, value);
}
