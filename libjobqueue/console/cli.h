/* SPDX-License-Identifier: MIT
 *
 * The state of one invocation of the command line: its parsed arguments and its store connection.
 */
#ifndef JOBQ_CONSOLE_CLI_H
#define JOBQ_CONSOLE_CLI_H

#include <jobqueue/filter.h>
#include <jobqueue/sys/console.h>
#include <jobqueue/sys/fields.h>
#include <stdio.h>

#include "console/format/terminal.h"
#include "payload/json_writer.h"
#include "util/buf.h"

/* ALARM means that a monitoring command ran, and found a problem. */
enum { JOBQ__EXIT_OK = 0, JOBQ__EXIT_FAILED = 1, JOBQ__EXIT_USAGE = 2, JOBQ__EXIT_ALARM = 3 };

/* What a command does if the store is a SQLite file that does not exist. A read-only command must
 * not create it, because the path may be misspelled. A monitoring command must fail, because an
 * empty store would look healthy. */
typedef enum {
    JOBQ__IF_MISSING_CREATE, /* create it silently */
    /* Create it and print a notice, because a service such as the dashboard may start before the
     * workers. Fail if no DSN was given. */
    JOBQ__IF_MISSING_WARN,
    JOBQ__IF_MISSING_EMPTY, /* print a notice, and use an empty in-memory store */
    JOBQ__IF_MISSING_FAIL
} jobq__if_missing;

typedef struct {
    const char **items;
    size_t count;
} jobq__arg_list;

/* One use of an option of the form [QUEUE:]VALUE, such as --max-age=reports:2h. */
typedef struct jobq__threshold {
    const struct jobq__threshold *previous; /* the same option's earlier use, or NULL */
    const char *queue;                      /* NULL for all queues */
    int64_t value;
} jobq__threshold;

/* The parsed command line. Most members have the name of their option (see options.c).
 * An option that was not given leaves its member zero, unless noted. */
typedef struct {
    jobq__arg_list args; /* the positional arguments after the command */

    /* All commands */
    const char *dsn;
    bool json, quiet, no_color, help;

    /* Selecting and listing jobs */
    jobq_filter filter;
    bool has_filter; /* an option other than --state has set a member of `filter` */
    bool all, exact_name, breakdown, raw;
    const char *after;
    int64_t limit;   /* the page size, which has a default */
    int64_t wait_ms; /* wait --timeout; -1 if not given */

    /* Pushing and changing jobs */
    jobq__arg_list contexts, assignments; /* --context and --set */
    const char *to, *step, *signal_key;
    bool dry_run, force, fresh;
    bool hard;
    bool without_undo, begin_again;
    int64_t priority, delay_ms; /* reschedule; -1 if not given */
    int64_t at_ms;

    /* Pauses, limits and schedules */
    jobq_selector selector; /* --name, --tag, --arg and --group */
    const char *note, *worker;
    int64_t ttl_ms, next_runs;
    bool remove, pause_schedule, resume_schedule, run_schedule;

    /* work and restart */
    const char *source; /* the code that runs the jobs: --exec, --bootstrap or --app */
    const char *name;   /* of the workers to restart */
    jobq__arg_list queues;
    bool reload;

    /* stats and status */
    int64_t minutes, interval_ms, grace_ms;
    const jobq__threshold *min_workers, *max_age_ms, *max_dead, *max_backlog;
    bool is_monitor; /* called as queue:monitor */
    bool watch;

    /* serve */
    const char *listen, *token_file, *path_prefix, *assets;
    jobq__arg_list allowed_hosts;
    bool read_only, hide_payloads;

    /* help */
    const char *completion;
    bool man;
} jobq__cli_args;

typedef struct {
    /* Set by the parser */
    const struct jobq__command *command;
    jobq__cli_args parsed;
    jobq_conf *conf; /* options for the library, such as --tries; NULL if the command has none */

    /* From the host program */
    jobq_console binding;               /* fields that the host lacks are zero */
    const char *program, *program_file; /* display name and argv[0] */

    /* From the command table. A command may change it before it calls jobq__cli_open. */
    jobq__if_missing if_missing;

    /* Set by jobq__cli_open */
    jobq_queue *queue;  /* the handle of the store and all its queues */
    bool owns_queue;    /* false if the handle is the application's */
    bool store_missing; /* the store does not exist, and `queue` is an empty substitute */
    const char *display_dsn;

    /* Output. Printing an error or notice closes the object `json`, unless a list or object inside
     * it is still open. */
    jobq__json *json;
    jobq__terminal terminal;

    jobq__arena arena; /* for temporary strings and lists; freed when the command returns */
} jobq__cli;

/* Opens or reopens cli->queue, which connects on its first use. Also replaces an abbreviated --name
 * or ids in cli->parsed with the full ones, so read those only after this call. */
int jobq__cli_open(jobq__cli *cli);
/* The same for a new pause or limit, which would silently have no effect in a misspelled queue.
 * Without --force, it fails unless the store or a live worker has each of the queues. */
int jobq__cli_open_known_queues(jobq__cli *cli, const char *const *names, size_t count);
/* Appends a string to the list without copying it. */
int jobq__arg_list_add(jobq__cli *cli, jobq__arg_list *list, const char *item);
/* Appends the items of a comma-separated string. `origin` is the prefix of the error message for an
 * empty item. */
int jobq__arg_list_split(jobq__cli *cli, jobq__arg_list *list, const char *string,
                         const char *origin);
/* Splits all positional arguments, such as "high,default". Queue names cannot contain commas. */
int jobq__cli_split_arguments(jobq__cli *cli, jobq__arg_list *out);
/* Appends the names of all queues in the open store. */
int jobq__cli_list_queues(jobq__cli *cli, jobq__arg_list *out);
/* Prints a note for each queue that the open store does not know, because it may be mistyped. */
void jobq__cli_warn_unknown_queues(jobq__cli *cli, const char *const *names, size_t count);

#endif
