/* SPDX-License-Identifier: MIT
 *
 * The command table, and the entry points of the commands in cmd/.
 */
#ifndef JOBQ_CONSOLE_COMMANDS_H
#define JOBQ_CONSOLE_COMMANDS_H

#include <string.h>

#include "console/cli.h"

enum { JOBQ__ANY_NUMBER = -1 };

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
    const char *example; /* required: a shell command without the program's name */
    /* The syntax for the usage line, or "". cli.c looks for "ID" and "FLOW" in it to tell which
     * arguments are ids, which the user may abbreviate. */
    const char *arguments;
    const char *summary;
    const char *details;         /* additional help text, or NULL */
    int scope;                   /* JOBQ_SCOPE_* of the library options it accepts, or 0 */
    jobq__if_missing if_missing; /* what it does if the store's SQLite file does not exist */
    int min_args, max_args;      /* max_args may be JOBQ__ANY_NUMBER */
    const char *exit_codes;      /* help text; NULL if there is only "0 success" */
    int (*run)(jobq__cli *cli);  /* NULL for "help", which reads this table */
} jobq__command;

static inline bool jobq__command_is(const jobq__command *command, const char *name)
{
    return command && strcmp(command->name, name) == 0;
}

/* Another name of a command. The list of commands in the help omits it. */
typedef struct {
    const char *name; /* without the prefix "queue:" */
    const char *command;
    const char *option; /* an option that it implies, such as "--state=dead", or NULL */
    bool needs_prefix;  /* valid only with "queue:", because a bare "flush" would be vague */
} jobq__alias;

/* Return the i-th alias or command, or NULL past the end. */
const jobq__alias *jobq__alias_at(size_t i);
const jobq__command *jobq__command_at(size_t i);
const char *jobq__topic_title(jobq__topic topic);
/* Returns the example as a user of the host program types it. The string belongs to `cli`. */
const char *jobq__command_example(jobq__cli *cli, const jobq__command *command);
/* Finds a command by name or alias, with an optional "queue:" prefix. Returns NULL if unknown. */
const jobq__command *jobq__command_find(const char *name);
/* Returns NULL unless `name` is an alias. */
const jobq__alias *jobq__alias_find(const char *name);
/* Suggests a command for a misspelled name. Returns NULL if none is similar. */
const char *jobq__command_nearest(jobq__cli *cli, const char *name);

int jobq__cmd_work(jobq__cli *cli);
int jobq__cmd_push(jobq__cli *cli);
int jobq__cmd_stats(jobq__cli *cli);
int jobq__cmd_jobs(jobq__cli *cli);
int jobq__cmd_show(jobq__cli *cli);
int jobq__cmd_wait(jobq__cli *cli);
int jobq__cmd_flows(jobq__cli *cli);
int jobq__cmd_capacity(jobq__cli *cli);
int jobq__cmd_limit(jobq__cli *cli);
int jobq__cmd_schedule(jobq__cli *cli);
int jobq__cmd_retry(jobq__cli *cli);
int jobq__cmd_rerun(jobq__cli *cli);
int jobq__cmd_delete(jobq__cli *cli);
int jobq__cmd_move(jobq__cli *cli);
int jobq__cmd_reschedule(jobq__cli *cli);
int jobq__cmd_cancel(jobq__cli *cli);
int jobq__cmd_signal(jobq__cli *cli);
int jobq__cmd_clear(jobq__cli *cli);
int jobq__cmd_pause(jobq__cli *cli);
int jobq__cmd_resume(jobq__cli *cli);
int jobq__cmd_restart(jobq__cli *cli);
int jobq__cmd_stop(jobq__cli *cli);
int jobq__cmd_workers(jobq__cli *cli);
int jobq__cmd_status(jobq__cli *cli);
int jobq__cmd_serve(jobq__cli *cli);
int jobq__cmd_doctor(jobq__cli *cli);
int jobq__cmd_migrate(jobq__cli *cli);
int jobq__cmd_copy(jobq__cli *cli);
int jobq__cmd_help(jobq__cli *cli);

int jobq__cmd_stats_watch(jobq__cli *cli); /* stats --watch */

/* Precedes the question that confirms a cancellation or deletion. */
#define JOBQ__MEMBERS_WARNING "Chains, chords and batches wait for or end with their members."

/* Notes that a deletion outside the application does not reach a framework's own records. */
void jobq__cli_warn_if_standalone(jobq__cli *cli);
/* Notes that --set leaves the job's tags, group and unique key alone, because the application may
 * have derived them from the old arguments. */
void jobq__cli_warn_about_edit(jobq__cli *cli, const char *id);

#endif
