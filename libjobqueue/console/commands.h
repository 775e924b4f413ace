/* SPDX-License-Identifier: MIT
 *
 * The command table, and the entry points of the commands in cmd/.
 */
#ifndef JOBQ_CONSOLE_COMMANDS_H
#define JOBQ_CONSOLE_COMMANDS_H

#include "console/cli.h"

/* Option groups that a command can accept. options.c assigns each option to a group. */
enum {
    JOBQ__OPTS_GLOBAL = 1 << 0, /* --dsn, --json, --quiet, --no-color, --help */
    JOBQ__OPTS_STATE = 1 << 1,
    JOBQ__OPTS_PAGE = 1 << 2,     /* --limit, --after */
    JOBQ__OPTS_FILTER = 1 << 3,   /* the members of jobq_filter other than the state */
    JOBQ__OPTS_ALL_JOBS = 1 << 4, /* --all, meaning no filter */
    JOBQ__OPTS_CONTEXT = 1 << 5,
    JOBQ__OPTS_WORK = 1 << 6,     /* --queue, --reload, --exec or its equivalent */
    JOBQ__OPTS_GENERATE = 1 << 7, /* --man and --completion, both hidden */
    JOBQ__OPTS_RAW = 1 << 8,
    JOBQ__OPTS_WATCH = 1 << 9,
    JOBQ__OPTS_AGE = 1 << 10,
    JOBQ__OPTS_DRY_RUN = 1 << 11,
    JOBQ__OPTS_HOURS = 1 << 12,
    JOBQ__OPTS_ALL_QUEUES = 1 << 13, /* --all, meaning all queues, and --worker */
    JOBQ__OPTS_TTL = 1 << 14,        /* and --note */
    JOBQ__OPTS_HARD = 1 << 15,
    JOBQ__OPTS_FORCE = 1 << 16,
    JOBQ__OPTS_SIGNAL_KEY = 1 << 17,
    JOBQ__OPTS_MINUTES = 1 << 18,
    JOBQ__OPTS_WAIT = 1 << 19,
    JOBQ__OPTS_SELECTOR = 1 << 20,     /* --name, --tag, --arg and --group of a pause or limit */
    JOBQ__OPTS_REMOVE_LIMIT = 1 << 21, /* and --note */
    JOBQ__OPTS_SCHEDULE = 1 << 22,
    JOBQ__OPTS_SERVE = 1 << 23,
    JOBQ__OPTS_WORKERS = 1 << 24, /* --queue and --name, which select workers */
    JOBQ__OPTS_FRESH = 1 << 25,
    JOBQ__OPTS_APPLICATION = 1 << 26, /* --app or --bootstrap, outside `work` */
    JOBQ__OPTS_WITHOUT_UNDO = 1 << 27,
    JOBQ__OPTS_SET = 1 << 28,
    JOBQ__OPTS_TO = 1 << 29,
    JOBQ__OPTS_BREAKDOWN = 1 << 30
};

/* The heading under which the help and the manual page list a command. */
typedef enum {
    JOBQ__TOPIC_MONITOR,
    JOBQ__TOPIC_FIND,
    JOBQ__TOPIC_CHANGE,
    JOBQ__TOPIC_LIMIT,
    JOBQ__TOPIC_WORKERS,
    JOBQ__TOPIC_ADD,
    JOBQ__TOPIC_SETUP,
    JOBQ__TOPICS
} jobq__topic;

typedef struct jobq__command {
    const char *name;
    jobq__topic topic;
    const char *example;    /* required: a shell command without the program's name */
    const char *aliases[3]; /* NULL-terminated */
    /* The syntax for the usage line, or "". It also tells which arguments may be short ids: all
     * with "ID...", the first with the word "ID", and those that begin with "flow~" with "FLOW". */
    const char *arguments;
    const char *summary;
    const char *details; /* additional help text, or NULL */
    unsigned options;    /* JOBQ__OPTS_* in addition to JOBQ__OPTS_GLOBAL */
    int scope;           /* JOBQ_SCOPE_* of the library options it accepts, or 0 */
    jobq__if_missing if_missing;
    int min_args, max_args;     /* max_args is -1 for no limit */
    const char *exit_codes;     /* help text; NULL if there is only "0 success" */
    int (*run)(jobq__cli *cli); /* returns the exit code */
} jobq__command;

/* Returns the i-th command, or NULL past the end. */
const jobq__command *jobq__command_at(size_t i);
const char *jobq__topic_title(jobq__topic topic);
/* Returns the example as a user of the host program types it. The string belongs to `cli`. */
const char *jobq__command_example(jobq__cli *cli, const jobq__command *command);
/* Finds a command by name or alias, with an optional "queue:" prefix. Returns NULL if unknown. */
const jobq__command *jobq__command_find(const char *name);
/* Suggests a command for a misspelled name. Returns NULL if none is similar. */
const char *jobq__command_nearest(const char *name);

int jobq__cmd_work(jobq__cli *cli);
int jobq__cmd_push(jobq__cli *cli);
int jobq__cmd_push_stdin(jobq__cli *cli);
int jobq__cmd_stats(jobq__cli *cli);
int jobq__cmd_jobs(jobq__cli *cli);
int jobq__cmd_show(jobq__cli *cli);
int jobq__cmd_wait(jobq__cli *cli);
int jobq__cmd_flows(jobq__cli *cli);
int jobq__cmd_capacity(jobq__cli *cli);
int jobq__cmd_limit(jobq__cli *cli);
int jobq__cmd_limits(jobq__cli *cli);
int jobq__cmd_schedule(jobq__cli *cli);
int jobq__cmd_schedules(jobq__cli *cli);
int jobq__cmd_dead(jobq__cli *cli);
int jobq__cmd_retry(jobq__cli *cli);
int jobq__cmd_retry_edited(jobq__cli *cli); /* retry with --set; prints no totals */
int jobq__cmd_rerun(jobq__cli *cli);
int jobq__cmd_forget(jobq__cli *cli);
int jobq__cmd_move(jobq__cli *cli);
int jobq__cmd_prune(jobq__cli *cli);
int jobq__cmd_cancel(jobq__cli *cli);
int jobq__cmd_signal(jobq__cli *cli);
int jobq__cmd_clear(jobq__cli *cli);
int jobq__cmd_pause(jobq__cli *cli);
int jobq__cmd_resume(jobq__cli *cli);
int jobq__cmd_restart(jobq__cli *cli);
int jobq__cmd_stop(jobq__cli *cli);
int jobq__cmd_workers(jobq__cli *cli);
int jobq__cmd_top(jobq__cli *cli);
int jobq__cmd_serve(jobq__cli *cli);
int jobq__cmd_monitor(jobq__cli *cli);
int jobq__cmd_doctor(jobq__cli *cli);
int jobq__cmd_migrate(jobq__cli *cli);
int jobq__cmd_copy(jobq__cli *cli);
int jobq__cmd_ping(jobq__cli *cli);
int jobq__cmd_config(jobq__cli *cli);
int jobq__cmd_version(jobq__cli *cli);
int jobq__cmd_help(jobq__cli *cli);

#endif
