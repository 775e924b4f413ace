/* SPDX-License-Identifier: MIT
 *
 * Command-line options. jobq__option_view combines the console options defined here with the
 * library options from core/. The parser, spelling suggestions and help all use that view.
 */
#include <stdlib.h>
#include <string.h>

#include "console/console.h"
#include "util/error.h"
#include "util/str.h"

typedef int (*jobq__setter)(jobq__cli *cli, const struct jobq__cli_option *row, const char *value);

struct jobq__cli_option {
    const char *name, *placeholder, *description; /* placeholder is NULL for a flag */
    unsigned group;                               /* JOBQ__OPTS_* */
    size_t offset;                                /* in jobq__cli_args */
    jobq__setter set;
};

/* ---- setters --------------------------------------------------------------------------------- */

static void *field(jobq__cli *cli, const struct jobq__cli_option *row)
{
    return (char *)&cli->parsed + row->offset;
}

static int set_flag(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    (void)value;
    *(bool *)field(cli, row) = true;
    return 0;
}

static int set_text(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    if (*value == '\0')
        return jobq__cli_usage(cli, "option --%s must not be empty",
                               *row->name ? row->name : cli->binding.source_option);
    *(const char **)field(cli, row) = value;
    return 0;
}

static int set_limit(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    int64_t n;

    if (!jobq__str_int(value, strlen(value), &n) || n < 1 || n > 1000)
        return jobq__cli_usage(cli, "option \"--%s\" must be an integer from 1 to 1000, got \"%s\"",
                               row->name, value);
    *(int64_t *)field(cli, row) = n;
    return 0;
}

/* Positive values round to at least 1 ms, because 0 means "disabled" or "unlimited". */
static int set_time(jobq__cli *cli, const struct jobq__cli_option *row, const char *value,
                    const char *unit, double unit_ms)
{
    const double ten_years_ms = 10.0 * 366 * 86400 * 1000;
    double n;
    int64_t ms;

    if (!jobq__str_double(value, strlen(value), &n) || n < 0 || n * unit_ms > ten_years_ms)
        return jobq__cli_usage(
            cli, "option \"--%s\" must be a number of %s from 0 to ten years, got \"%s\"",
            row->name, unit, value);
    ms = (int64_t)(n * unit_ms + 0.5);
    *(int64_t *)field(cli, row) = ms == 0 && n > 0 ? 1 : ms;
    return 0;
}

static int set_seconds(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    return set_time(cli, row, value, "seconds", 1000);
}

static int set_hours(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    return set_time(cli, row, value, "hours", 3600000);
}

static int set_watch(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    double seconds = 2;

    if (value &&
        (!jobq__str_double(value, strlen(value), &seconds) || seconds < 0.1 || seconds > 86400))
        return jobq__cli_usage(
            cli, "option \"--%s\" must be a number of seconds from 0.1 to 86400, got \"%s\"",
            row->name, value);
    *(int64_t *)field(cli, row) = (int64_t)(seconds * 1000 + 0.5);
    return 0;
}

static int set_minutes(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    int64_t n;

    if (!jobq__str_int(value, strlen(value), &n) || n < 1 || n > 1440)
        return jobq__cli_usage(cli, "option \"--%s\" must be an integer from 1 to 1440, got \"%s\"",
                               row->name, value);
    *(int64_t *)field(cli, row) = n;
    return 0;
}

static int set_state(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    if (jobq_state_parse(value, field(cli, row)) < 0)
        return jobq__cli_usage(cli, "option --%s: %s", row->name,
                               jobq_error_message(jobq_error_last()));
    return 0;
}

bool jobq__arg_list_add(jobq__cli *cli, jobq__arg_list *list, const char *item)
{
    const size_t n = list->count;
    const char **grown;

    if ((n & (n - 1)) == 0) { /* the array is full at each power of two */
        grown = jobq__arena_alloc(&cli->arena, (n ? 2 * n : 1) * sizeof(*grown));
        if (!grown)
            return false;
        if (n)
            memcpy(grown, list->items, n * sizeof(*grown));
        list->items = grown;
    }
    list->items[list->count++] = item;
    return true;
}

static int add_string(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    return jobq__arg_list_add(cli, field(cli, row), value) ? 0
                                                           : jobq__cli_usage(cli, "out of memory");
}

static int add_pair(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    const char *sign = strchr(value, '=');

    if (!sign || sign == value)
        return jobq__cli_usage(cli, "option \"--%s\" must be of the form KEY=VALUE, got \"%s\"",
                               row->name, value);
    return add_string(cli, row, value);
}

/* Splits a list such as "high,default". The library validates the names. */
static int add_list(jobq__cli *cli, const struct jobq__cli_option *row, const char *value)
{
    int code = 0;

    for (const char *p = value; code == 0;) {
        size_t n = strcspn(p, ",");
        char *item = jobq__arena_copy(&cli->arena, p, n);

        if (n == 0)
            return jobq__cli_usage(cli, "option --%s: \"%s\" contains an empty name", row->name,
                                   value);
        code = item ? add_string(cli, row, item) : jobq__cli_usage(cli, "out of memory");
        p += n;
        if (*p++ == '\0')
            break;
    }
    return code;
}

/* ---- console options ------------------------------------------------------------------------- */

#define AT(member) offsetof(jobq__cli_args, member)
static const struct jobq__cli_option rows[] = {
    {"state", "STATE", "ready (default), delayed, reserved, done or dead", JOBQ__OPTS_STATE,
     AT(state), set_state},
    {"limit", "N", "maximum number of jobs to list, 1 to 1000 (default 50)", JOBQ__OPTS_PAGE,
     AT(limit), set_limit},
    {"after", "CURSOR", "continue from the cursor printed with the previous page", JOBQ__OPTS_PAGE,
     AT(after), set_text},
    {"queue", "QUEUE", "only jobs in this queue", JOBQ__OPTS_FILTER, AT(queue), set_text},
    {"name", "NAME", "only jobs with this name", JOBQ__OPTS_FILTER, AT(name), set_text},
    {"reason", "REASON", "only jobs with this failure reason, as shown by \"dead\"",
     JOBQ__OPTS_FILTER, AT(reason), set_text},
    {"older-than", "SECONDS", "only jobs that have been dead for at least this long",
     JOBQ__OPTS_FILTER, AT(older_than_ms), set_seconds},
    {"hours", "N", "like --older-than, in hours", JOBQ__OPTS_HOURS, AT(older_than_ms), set_hours},
    {"all", NULL, "select all dead jobs", JOBQ__OPTS_ALL_DEAD, AT(all), set_flag},
    {"dry-run", NULL, "show what would be done without changing anything", JOBQ__OPTS_DRY_RUN,
     AT(dry_run), set_flag},
    {"all", NULL, "apply to all queues", JOBQ__OPTS_ALL_QUEUES, AT(all), set_flag},
    {"ttl", "SECONDS", "resume automatically after this time (default 0: never)", JOBQ__OPTS_TTL,
     AT(ttl_ms), set_seconds},
    {"hard", NULL,
     "interrupt running jobs as on a timeout: raise an exception, then kill the process",
     JOBQ__OPTS_HARD, AT(hard), set_flag},
    {"force", NULL, "skip the confirmation prompt", JOBQ__OPTS_FORCE, AT(force), set_flag},
    {"context", "KEY=VALUE", "attach a context value to the job; may be repeated",
     JOBQ__OPTS_CONTEXT, AT(contexts), add_pair},
    {"raw", NULL,
     "write (show) or read (push NAME) the encoded payload; \"show --raw --json\" exports "
     "a whole job for \"push --raw\"",
     JOBQ__OPTS_RAW, AT(raw), set_flag},
    {"guard", "SQL",
     "push only if this SQL query (on Redis, a Lua script) returns true; evaluated "
     "atomically with the push",
     JOBQ__OPTS_GUARD, AT(guard), set_text},
    {"guard-param", "VALUE",
     "parameter for --guard: a number, true, false, null or a string (use double quotes to "
     "force a string); may be repeated",
     JOBQ__OPTS_GUARD, AT(guard_params), add_string},
    {"minutes", "N", "also show metrics for the last N minutes, 1 to 1440", JOBQ__OPTS_MINUTES,
     AT(minutes), set_minutes},
    {"timeout", "SECONDS", "maximum time to wait; 0 checks once (default: no limit)",
     JOBQ__OPTS_WAIT, AT(wait_ms), set_seconds},
    {"audit", NULL,
     "also verify that every job is in exactly one state; safe while workers are running",
     JOBQ__OPTS_AUDIT, AT(audit), set_flag},
    {"watch", "[=SECONDS]",
     "refresh at this interval until interrupted (default 2 seconds; top: 1 second)",
     JOBQ__OPTS_WATCH, AT(watch_ms), set_watch},
    {"max-age", "SECONDS", "maximum waiting time of the oldest ready job", JOBQ__OPTS_AGE,
     AT(max_age_ms), set_seconds},
    {"queue", "QUEUE,...", "queues to process, in priority order (default: the connection's queue)",
     JOBQ__OPTS_WORK, AT(queues), add_list},
    {"reload", NULL, "restart gracefully when a loaded source file changes (for development)",
     JOBQ__OPTS_WORK, AT(reload), set_flag},
    {"daemon", NULL, "ignored; accepted for compatibility with Laravel", JOBQ__OPTS_WORK,
     AT(daemon), set_flag},
    {"dsn", "DSN",
     "store DSN, or a connection NAME defined by $JOBQUEUE_DSN_NAME (default: "
     "$JOBQUEUE_DSN, then sqlite:jobqueue.db)",
     JOBQ__OPTS_GLOBAL, AT(dsn), set_text},
    {"json", NULL, "print the output as JSON", JOBQ__OPTS_GLOBAL, AT(json), set_flag},
    {"quiet", NULL, "print errors only", JOBQ__OPTS_GLOBAL, AT(quiet), set_flag},
    {"no-color", NULL, "disable colours (or set NO_COLOR)", JOBQ__OPTS_GLOBAL, AT(no_color),
     set_flag},
    {"help", NULL, "show help for the command", JOBQ__OPTS_GLOBAL, AT(help), set_flag},
};
static const struct jobq__cli_option source_row = {"",         "",      "", JOBQ__OPTS_WORK,
                                                   AT(source), set_text};
static const struct jobq__cli_option hidden_rows[] = {
    {"man", NULL, "", JOBQ__OPTS_GENERATE, AT(man), set_flag},
    {"completion", "SHELL", "", JOBQ__OPTS_GENERATE, AT(completion), set_text}};
#undef AT

/* ---- the view -------------------------------------------------------------------------------- */

static void copy_text(char *out, size_t size, const char *text, char from, char to)
{
    size_t n = 0;

    for (; text[n] && n + 1 < size; n++)
        out[n] = text[n] == from ? to : text[n];
    out[n] = '\0';
}

static void view_row(const struct jobq__cli_option *row, jobq__option_view *out)
{
    memset(out, 0, sizeof(*out));
    copy_text(out->name, sizeof(out->name), row->name, '_', '-');
    copy_text(out->placeholder, sizeof(out->placeholder), row->placeholder ? row->placeholder : "",
              0, 0);
    out->description = row->description;
    out->row = row;
    out->global = row->group == JOBQ__OPTS_GLOBAL;
}

/* Describes the binding's source option (--exec, --bootstrap or --app). Its description may start
 * with a placeholder, as in "PROGRAM: ...". */
static void view_source(const jobq_console *binding, jobq__option_view *out)
{
    const char *description = binding->source_help ? binding->source_help : "";
    size_t n = strspn(description, "ABCDEFGHIJKLMNOPQRSTUVWXYZ:");

    view_row(&source_row, out);
    copy_text(out->name, sizeof(out->name), binding->source_option, '_', '-');
    strcpy(out->placeholder, "VALUE");
    if (n > 1 && n < sizeof(out->placeholder) && description[n - 1] == ':' &&
        description[n] == ' ') {
        memcpy(out->placeholder, description, n - 1);
        out->placeholder[n - 1] = '\0';
        description += n + 1;
    }
    out->description = description;
}

/* Derives the value placeholder for help text from a library option's type. */
static void type_placeholder(const char *type, char *out, size_t size)
{
    static const struct {
        const char *type, *placeholder;
    } placeholders[] = {
        {"boolean", ""}, {"integer", "N"}, {"megabytes", "MB"}, {"names", "NAME,..."}};

    for (size_t i = 0; i < sizeof(placeholders) / sizeof(placeholders[0]); i++)
        if (strcmp(type, placeholders[i].type) == 0) {
            copy_text(out, size, placeholders[i].placeholder, 0, 0);
            return;
        }
    copy_text(out, size, type, ' ', '-');
    for (; *out; out++)
        if (*out >= 'a' && *out <= 'z')
            *out = (char)(*out - 'a' + 'A');
}

bool jobq__option_in_scope(int scope, size_t i, jobq__option_view *out)
{
    const char *name, *type;
    int scopes;

    memset(out, 0, sizeof(*out));
    for (size_t k = 0; jobq_conf_describe(k, &name, &type, &out->range, &out->default_value,
                                          &scopes, &out->description);
         k++) {
        if (!(scopes & scope) || i-- > 0)
            continue;
        copy_text(out->name, sizeof(out->name), name, '_', '-');
        type_placeholder(type, out->placeholder, sizeof(out->placeholder));
        out->conf_name = name;
        return true;
    }
    return false;
}

static bool accepts_option(const jobq_console *binding, const jobq__command *command,
                           const struct jobq__cli_option *row)
{
    unsigned groups = command ? command->options : 0;

    if (row == &source_row && !binding->source_option)
        return false;
    return row->group == JOBQ__OPTS_GLOBAL || (row->group & groups);
}

bool jobq__option_at(const jobq_console *binding, const jobq__command *command, size_t i,
                     jobq__option_view *out)
{
    const size_t count = sizeof(rows) / sizeof(rows[0]);

    if (accepts_option(binding, command, &source_row) && i-- == 0) {
        view_source(binding, out);
        return true;
    }
    for (size_t k = 0; k < count; k++)
        if (accepts_option(binding, command, &rows[k]) && i-- == 0) {
            view_row(&rows[k], out);
            return true;
        }
    return command && command->scope && jobq__option_in_scope(command->scope, i, out);
}

bool jobq__option_find(const jobq__cli *cli, const jobq__command *command, const char *name,
                       jobq__option_view *out)
{
    for (size_t i = 0; jobq__option_at(&cli->binding, command, i, out); i++)
        if (strcmp(out->name, name) == 0)
            return true;
    for (size_t i = 0; i < 2 && command && (command->options & JOBQ__OPTS_GENERATE); i++)
        if (strcmp(name, hidden_rows[i].name) == 0) {
            view_row(&hidden_rows[i], out);
            out->hidden = true;
            return true;
        }
    return false;
}

bool jobq__option_needs_value(const jobq__option_view *view)
{
    return *view->placeholder && *view->placeholder != '[';
}

void jobq__option_syntax(const jobq__option_view *view, char *out, size_t size)
{
    snprintf(out, size, "--%s%s%s", view->name, jobq__option_needs_value(view) ? "=" : "",
             view->placeholder);
}

int jobq__option_apply(jobq__cli *cli, const jobq__option_view *view, const char *value)
{
    return view->row->set(cli, view->row, value);
}
