/* SPDX-License-Identifier: MIT
 *
 * Prints the option reference ("configuration") or the error reference ("errors") as Markdown, from
 * the library's own tables. tools/generate/docs builds and runs this program.
 */
#include <jobqueue/conf.h>
#include <jobqueue/sys/binding.h>
#include <stdio.h>
#include <string.h>

static const struct {
    int scope;
    const char *title, *introduction;
} sections[] = {
    {JOBQ_SCOPE_CONNECTION, "Connection",
     "Set these in the DSN's query string (`sqlite:queue.db?synchronous=normal`) or in the queue's "
     "constructor, which takes precedence.\n"
     "A store rejects options that it does not support."},
    {JOBQ_SCOPE_WORKER, "Worker",
     "Set these in the worker's constructor, in `run`, or on the command line of `work`. Later "
     "settings in this list take precedence."},
    {JOBQ_SCOPE_HANDLER, "Handler",
     "Set these when registering a handler. They override the worker's options. They are read "
     "when a job runs, so a change also affects\njobs that are already queued."},
    {JOBQ_SCOPE_PUSH, "Push",
     "Set these when pushing a job. `tries`, `timeout` and `backoff` are stored with the job and "
     "override the options of the handler and the worker."},
    {JOBQ_SCOPE_SCHEDULE, "Schedule",
     "Set these when creating a [schedule](../guides/schedules.md). It needs either `cron` or "
     "`every`. The push options apply to each of its jobs.\n`retry_until` and `expires` must be "
     "given in seconds."},
    {JOBQ_SCOPE_LIMIT, "Limit",
     "Set these with `limit`, for a queue or for groups of its jobs. See "
     "[Limits and fairness](../guides/limits.md)."},
    {JOBQ_SCOPE_FLOW, "Flow",
     "Set these when creating a chain, batch or graph. See [Flows](../guides/flows.md)."},
};

/* Prints a table cell, escaping `|`. */
static void print_cell(const char *string)
{
    fputs("| ", stdout);
    for (; *string; string++)
        printf(*string == '|' ? "\\|" : "%c", *string);
    putchar(' ');
}

static void print_options(int scope, int category, const char *heading)
{
    jobq_option_info option;
    bool is_first = true;

    for (size_t i = 0; jobq_conf_describe(i, &option); i++) {
        char code[64];

        if (!(option.scopes & scope) || option.category != category)
            continue;
        if (is_first)
            printf("%s| Option | Type | Allowed | Default | Meaning |\n|---|---|---|---|---|\n",
                   heading);
        is_first = false;
        snprintf(code, sizeof(code), "`%s`", option.name);
        print_cell(code);
        print_cell(option.type);
        print_cell(option.range);
        print_cell(option.default_value ? option.default_value : "");
        print_cell(option.description);
        puts("|");
    }
}

/* driver/registry.c determines which stores a build supports. */
static void print_stores(void)
{
    static const char *const rows[][3] = {
        {"SQLite", "sqlite:queue.db, sqlite:///var/lib/app/queue.db",
         "a relative or absolute file path"},
        {"Redis", "redis://[user[:password]@]host[:6379][/database]", "rediss:// with TLS"},
        {"Redis", "redis+unix:///run/redis.sock", "through a Unix socket"},
        {"Redis", "redis-sentinel://host[:26379][,host2:26379]/MASTER[/database]",
         "connects to the current master"},
        {"Redis", "redis-cluster://[[user]:password@]host[:6379][,host2:6379]",
         "Redis Cluster; rediss-cluster:// with TLS"},
        {"PostgreSQL", "postgresql://[user[:password]@]host[:5432]/database",
         "also postgres://; several hosts: h1:5432,h2:5432"},
        {"PostgreSQL", "postgresql:///database?host=/run/postgresql", "through a Unix socket"},
        {"MariaDB, MySQL", "mysql://[user[:password]@]host[:3306]/database", "also mariadb://"},
        {"MariaDB, MySQL", "mysql://user[:password]@/database?socket=/run/mysqld/mysqld.sock",
         "through a Unix socket"},
        {"memory", "memory:", "stored in this process; for tests"},
    };

    puts(
        "\n## Selecting a store\n\n"
        "A DSN (connection string) selects the store. `jobqueue --version` and `php --ri jobqueue` "
        "list the drivers in your build.\n"
        "Percent-encode special characters: the password `a@b` is written `a%40b`.\n\n"
        "| Store | DSN | Notes |\n|---|---|---|");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        printf("| %s | `%s` | %s |\n", rows[i][0], rows[i][1], rows[i][2]);
    puts("\n"
         "The default DSN is `$JOBQUEUE_DSN`, or `sqlite:jobqueue.db` if that is not set. Only a "
         "worker or `migrate` creates that file.\n"
         "A name without a scheme refers to another\n"
         "environment variable: `my-redis` means `$JOBQUEUE_DSN_MY_REDIS`. Options follow a `?` "
         "and are separated by `&`. PostgreSQL also\n"
         "accepts libpq's keywords there, such as `sslmode`. Passwords are masked wherever a DSN "
         "is printed.\n"
         "The [DSNs of frameworks and hosting providers](dsn.md) are also accepted.");
}

static void print_configuration(void)
{
    puts("# Options\n\n"
         "<!-- Generated by ./dev generate from the option table in conf_table.c. -->\n"
         "\n"
         "This page lists options by their names in C, Python and DSNs, such as `max_time`. The "
         "same option is `maxTime` in PHP and\n"
         "`--max-time` on the command line. Durations are in seconds, with millisecond "
         "precision.\n\n"
         "An invalid value is reported with the allowed range, and an unknown option with the "
         "closest known name.");
    print_stores();
    for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
        printf("\n## %s\n\n%s\n\n", sections[i].title, sections[i].introduction);
        print_options(sections[i].scope, JOBQ_OPTION_COMMON, "");
        print_options(sections[i].scope, JOBQ_OPTION_ADVANCED, "\n### Advanced options\n\n");
        print_options(sections[i].scope, JOBQ_OPTION_ALIAS, "\n### Aliases from Laravel\n\n");
    }
}

/* The exception for each error code, as in error.c of the PHP and Python extensions.
 * Other codes map to QueueException and QueueError. */
static const struct {
    int code;
    const char *php, *python;
} classes[] = {
    {JOBQ_EINVAL, "\\ValueError", "ValueError"},
    {JOBQ_ENOMEM, NULL, "MemoryError"},
    {JOBQ_ECONF, "\\ValueError; StoreException if the store reports it",
     "ValueError; StoreError if the store reports it"},
    {JOBQ_ECONNECT, "StoreException", "StoreError"},
    {JOBQ_EIO, "StoreException", "StoreError"},
    {JOBQ_ETIMEOUT, "StoreException", "StoreError"},
    {JOBQ_EINTR, "StoreException", "StoreError"},
    {JOBQ_EPROTO, "StoreException", "StoreError"},
    {JOBQ_EBUSY, "StoreException", "StoreError"},
    {JOBQ_EEXISTS, "DuplicateJob (id)", "DuplicateJob (id)"},
    {JOBQ_ENOTFOUND, "NotFound", "NotFound"},
    {JOBQ_ELEASE, "LeaseLost", "LeaseLost"},
    {JOBQ_ELIMIT, "PayloadException (path)", "PayloadError (path)"},
    {JOBQ_EFULL, "QueueFull (queue)", "QueueFull (queue)"},
    {JOBQ_EGUARD, "GuardFailed", "GuardFailed"},
    {JOBQ_EPAYLOAD, "PayloadException (path)", "PayloadError (path)"},
    {JOBQ_EUNKNOWN, "OutcomeUnknown (id)", "OutcomeUnknown (id)"},
    {JOBQ_EPENDING, "WaitTimeout (id)", "WaitTimeout (id)"},
    {JOBQ_EINCOMPLETE, "ActionIncomplete (affected, skipped); PushIncomplete (results)",
     "ActionIncomplete (affected, skipped); PushIncomplete (results)"},
    {JOBQ_EDEAD, "JobDead (id)", "JobDead (id)"},
    {JOBQ_ESTATE, "\\LogicException", "RuntimeError"},
    {JOBQ_ETRANSACTION, "UncommittedTransaction", "UncommittedTransaction"},
    {JOBQ_ESTEPVALUE, "InvalidStepValue", "InvalidStepValue"},
};

static void print_classes(int code)
{
    const char *php = NULL, *python = NULL;

    for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
        if (classes[i].code != code)
            continue;
        php = classes[i].php;
        python = classes[i].python;
    }
    printf(" %s | %s |\n", php ? php : "QueueException", python ? python : "QueueError");
}

static void print_errors(void)
{
#define ROW(name, value, error_name, meaning) {#name, value, error_name, meaning},
    static const struct {
        const char *name;
        int value;
        const char *error_name, *meaning;
    } rows[] = {JOBQ_ERROR_LIST(ROW)};
#undef ROW

    puts("# Error codes\n\n"
         "<!-- Generated by ./dev generate from libjobqueue/include/jobqueue/error.h. -->\n\n"
         "C functions return the code, and `jobq_error_last()` provides the message, the driver "
         "and the store's own error code.\n\n"
         "PHP and Python raise the exception in the table. Except for the languages' built-in "
         "classes, they extend `QueueException` (PHP)\n"
         "or `QueueError` (Python). Additional properties are shown in parentheses. The error's "
         "name is stable and is available as\n"
         "`errorCode` or `error_code`. `isRetryable()` and `is_retryable()` report whether the "
         "same call may succeed later.\n\n"
         "| Code | Value | Name | Meaning | PHP | Python |\n|---|---|---|---|---|---|");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        printf("| `%s` | %d | `%s` | %s |", rows[i].name, rows[i].value, rows[i].error_name,
               rows[i].meaning);
        print_classes(rows[i].value);
    }
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "configuration") == 0) {
        print_configuration();
        return 0;
    }
    if (argc == 2 && strcmp(argv[1], "errors") == 0) {
        print_errors();
        return 0;
    }
    fputs("usage: docs configuration|errors\n", stderr);
    return 2;
}
