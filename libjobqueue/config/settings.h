/* SPDX-License-Identifier: MIT
 *
 * Parsed option values. conf_table.c maps each option to one field of jobq__settings.
 *
 * A jobq_conf is an option set for one scope, such as a connection, a worker or a push. All scopes
 * share that struct.
 */
#ifndef JOBQ_CONFIG_SETTINGS_H
#define JOBQ_CONFIG_SETTINGS_H

#include <jobqueue/conf.h>

#include "util/buf.h"

/* Values of options that take a keyword, in the order of their names in conf_table.c. */
enum { JOBQ__RECYCLE_CHILD, JOBQ__RECYCLE_POOL, JOBQ__RECYCLE_COMMAND };
enum { JOBQ__FAIL_ON_CRASH_NEVER, JOBQ__FAIL_ON_CRASH_CHILD, JOBQ__FAIL_ON_CRASH_ANY };
enum { JOBQ__ERRORS_FULL, JOBQ__ERRORS_CLASS };
enum { JOBQ__ASYNC_NONE, JOBQ__ASYNC_BLOCKED, JOBQ__ASYNC_FULL };
enum { JOBQ__MAPS_ARRAY, JOBQ__MAPS_OBJECT };
enum { JOBQ__MISSED_ONCE, JOBQ__MISSED_SKIP, JOBQ__MISSED_ALL };
enum { JOBQ__OVERLAP_ALLOW, JOBQ__OVERLAP_SKIP };
enum { JOBQ__ON_EXPIRE_DEAD, JOBQ__ON_EXPIRE_DROP };
enum { JOBQ__ON_FAILURE_CONTINUE, JOBQ__ON_FAILURE_CANCEL };
enum { JOBQ__UNIQUE_UNTIL_DONE, JOBQ__UNIQUE_UNTIL_STARTED };

/* The maximum of any duration: ten years, including three leap days. */
#define JOBQ__TEN_YEARS_S 315619200
#define JOBQ__TEN_YEARS_MS ((int64_t)JOBQ__TEN_YEARS_S * 1000)

enum { JOBQ__PRELOAD_AUTO = -1 };
enum { JOBQ__BACKOFF_MAX = 16 }; /* delays in a list */

/* Retry delays: either a list, or a base that doubles after each failure up to a cap. */
typedef struct {
    uint8_t count; /* length of list_ms; 0 if exponential */
    bool exponential;
    int64_t list_ms[JOBQ__BACKOFF_MAX]; /* list_ms[0] = base, list_ms[1] = cap when exponential */
} jobq__backoff;

/* A deadline, either absolute or relative to the job's push or manual retry. */
typedef struct {
    bool set, relative;
    int64_t ms; /* a duration if `relative`, and otherwise a Unix time */
} jobq__deadline_option;

/* A list of names; owned by the conf. */
typedef struct {
    char **names;
    size_t count;
} jobq__names;

enum { JOBQ__TAGS_MAX = 16, JOBQ__TAG_MAX_BYTES = 128 };

enum {
    JOBQ__WEIGHTS_MAX = 64, /* the longest list */
    JOBQ__WEIGHT_MAX = 1000 /* the highest value */
};

/* The weights of a worker's queues, in the order of the queues. */
typedef struct {
    uint16_t count, values[JOBQ__WEIGHTS_MAX];
} jobq__weight_list;

/* Values of on_duplicate. The first two must match the drivers' JOBQ_DUPLICATE_* values. */
enum { JOBQ__ON_DUPLICATE_KEEP, JOBQ__ON_DUPLICATE_REPLACE, JOBQ__ON_DUPLICATE_ERROR };

/* The values of all options, grouped by scope. */
typedef struct {
    /* connection */
    char *queue, *synchronous, *prefix, *schema, *ca, *cert, *key;
    int64_t max_payload, read_timeout_ms, connect_timeout_ms, history_mb;
    bool migrate, persistent, verify, listen;

    /* worker, handler, push */
    int64_t tries, timeout_ms, max_crashes, max_releases, keep_done_ms, keep_dead_ms;
    int64_t record_starts_from;
    bool fail_on_timeout, job_log;
    jobq__backoff backoff;
    double jitter;
    jobq__names dont_retry, retry_on;
    int maps;                                 /* handler: JOBQ__MAPS_* (PHP) */
    int fail_on_crash;                        /* handler: JOBQ__FAIL_ON_CRASH_* */
    bool async_handler, async_hook, threaded; /* handler (Python) */

    /* worker */
    int64_t processes, timeout_grace_ms, lease_ms, sleep_ms, rest_ms, max_jobs, max_time_ms,
        recycle_memory_mb, max_memory_mb, recycle_jobs, recycle_time_ms, stop_when_empty_for_ms,
        drain_ms, max_reserve_failures, unknown_handler_timeout_ms;
    int64_t prefetch; /* -1 = auto */
    int64_t max_processes, async_concurrency, scale_down_after_ms, long_wait_ms;
    jobq__weight_list weights;
    bool stop_when_empty, once, verbose, force, forward_signals, master_thread;
    int8_t preload; /* 1, 0 or JOBQ__PRELOAD_AUTO, which a worker resolves before it forks */
    bool check_connections, inherit_connections;
    char *shared_sockets;
    int async_support; /* JOBQ__ASYNC_* */
    int recycle_scope; /* JOBQ__RECYCLE_* */
    int errors;        /* JOBQ__ERRORS_* */
    char *name, *output, *ready_file;

    /* schedule */
    char *cron, *timezone;
    int64_t every_ms;
    int missed, overlap; /* JOBQ__MISSED_*, JOBQ__OVERLAP_* */

    /* push */
    int64_t delay_ms, at_ms, priority, version;
    char *id, *unique, *group;
    jobq__names tags, sensitive;
    jobq__deadline_option retry_until, expires;
    int on_expire;    /* JOBQ__ON_EXPIRE_* */
    int unique_scope; /* JOBQ__UNIQUE_* */
    int on_duplicate; /* JOBQ__ON_DUPLICATE_* */
    int64_t max_wait_ms, idempotent_for_ms;
    bool idempotent, track;

    /* limit */
    int64_t concurrency, rate, per_ms, weight;
    bool ordered;

    /* flow */
    int on_failure; /* JOBQ__ON_FAILURE_* */
    int64_t keep_for_ms;
} jobq__settings;

enum { JOBQ__OPTIONS_MAX = 192 };

struct jobq_conf {
    int scope;           /* JOBQ_SCOPE_* */
    int style;           /* JOBQ_STYLE_*: max_time, maxTime or --max-time */
    jobq__settings s;    /* the values; an unset option has its default, or NULL for a string */
    jobq__arena strings; /* owns the strings in `s` */

    /* The options that were set explicitly: as flags to test one, and as a list to visit all. */
    uint8_t is_set[sizeof(jobq__settings)]; /* indexed by the offset of the option's field in `s` */
    uint8_t set_rows[JOBQ__OPTIONS_MAX];    /* indexes into the table of conf_table.c */
    size_t set_count;                       /* length of set_rows */

    /* Where the options came from. A merge passes these on. */
    int merged_style;       /* naming style of the most recently merged set, used in errors */
    bool is_work_command;   /* from the `work` command, where preload defaults to auto */
    bool check_queue_names; /* the queues were typed on the command line, so look for typos */

    /* The last lookup of an option by name, which setters often repeat. */
    const struct jobq__option *cached_option; /* or NULL */
    char cached_name[32];
};

/* Returns true if the option was set explicitly. `field` is a member of jobq__settings. */
#define jobq__conf_is_set(conf, field) ((conf)->is_set[offsetof(jobq__settings, field)] != 0)

jobq_conf *jobq__conf_copy(const jobq_conf *conf);
/* Like jobq_conf_merge for sets of different scopes. It skips the options that `conf` lacks. */
int jobq__conf_merge_shared(jobq_conf *conf, const jobq_conf *overrides);
void jobq__settings_default(jobq__settings *s);
/* Whether any scope has an option with this snake_case name. */
bool jobq__conf_is_option(const char *snake);
/* Returns the name of the i-th option of the conf's scope, or NULL past the end. */
const char *jobq__conf_next_name(void *conf, size_t i);

enum { JOBQ__OPTION_NAME_SIZE = 48 }; /* enough for a name in any style */

/* Formats an option name in the conf's naming style ("maxTime", "--max-time"). */
const char *jobq__conf_format_name(const jobq_conf *conf, const char *snake, char *out,
                                   size_t size);
/* Formats an option name in the style of the last merged set, for errors found after merging. */
const char *jobq__conf_format_merged_name(const jobq_conf *conf, const char *snake, char *out,
                                          size_t size);

#endif
