/* SPDX-License-Identifier: MIT
 *
 * Parsed option values. conf_table.c maps each option to one field of jobq__settings.
 *
 * A jobq_conf is an option set for one scope, such as a connection, a worker or a push. All scopes
 * share that struct.
 */
#ifndef JOBQ_CONFIG_SETTINGS_H
#define JOBQ_CONFIG_SETTINGS_H

#include "config/values.h"
#include "util/buf.h"

/* The values of all options, grouped by scope. */
struct jobq__settings {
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
    int maps;                                  /* handler: JOBQ__MAPS_* (PHP) */
    int fail_on_crash;                         /* handler: JOBQ__FAIL_ON_CRASH_* */
    int64_t default_tries, default_timeout_ms; /* handler (Django) */
    int64_t default_keep_done_ms;              /* handler (Django) */
    bool async_handler, async_hook, threaded;  /* handler (Python) */
    bool reports_unknown_names;                /* handler (Celery) */

    /* worker */
    int64_t processes, timeout_grace_ms, lease_ms, sleep_ms, rest_ms, max_jobs, max_time_ms,
        recycle_memory_mb, max_memory_mb, recycle_jobs, recycle_time_ms, stop_when_empty_for_ms,
        drain_ms, max_reserve_failures, unknown_handler_timeout_ms;
    int64_t prefetch; /* -1 = auto */
    int64_t max_processes, async_concurrency, scale_down_after_ms, long_wait_ms;
    jobq__weight_list weights;
    bool urgent_queues_first;
    bool stop_when_empty, once, verbose, force, forward_signals, master_thread;
    int8_t preload; /* 1, 0 or JOBQ__PRELOAD_AUTO, which a worker resolves before it forks */
    bool check_connections, inherit_connections, debugged, default_queues, holds_port;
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
    int64_t delay_ms, at_ms, priority, version, cost;
    char *id, *unique, *group;
    jobq__names tags, sensitive;
    jobq__deadline_option retry_until, expires;
    int on_expire;    /* JOBQ__ON_EXPIRE_* */
    int unique_scope; /* JOBQ__UNIQUE_* */
    int on_duplicate; /* JOBQ__ON_DUPLICATE_* */
    int64_t max_wait_ms, idempotent_for_ms;
    bool idempotent, track;

    /* limit */
    int64_t concurrency, rate, quota, per_ms, weight;
    bool ordered;

    /* flow */
    int on_failure; /* JOBQ__ON_FAILURE_* */
    int64_t keep_for_ms;
};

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
