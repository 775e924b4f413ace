/* SPDX-License-Identifier: MIT
 *
 * The option table. To add an option, add a row here and a field in settings.h. CONTRIBUTING.md
 * has the steps for a push option and a worker option.
 *
 * The maximum of 315619200 seconds is ten years. It is written out because the macros below turn it
 * into text.
 */
#include "config/conf_table.h"

#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "config/validate.h"

/* Abbreviations for the scope column. */
#define C JOBQ_SCOPE_CONNECTION
#define W JOBQ_SCOPE_WORKER
#define H JOBQ_SCOPE_HANDLER
#define P JOBQ_SCOPE_PUSH
#define S JOBQ_SCOPE_SCHEDULE
#define L JOBQ_SCOPE_LIMIT
#define F JOBQ_SCOPE_FLOW

/* Abbreviations for the category column. */
#define COMMON JOBQ_OPTION_COMMON
#define ADVANCED JOBQ_OPTION_ADVANCED
#define ALIAS JOBQ_OPTION_ALIAS
#define INTERNAL JOBQ_OPTION_INTERNAL

#define FIELD(field) offsetof(jobq__settings, field)
/* These macros expand to min, max and a description. RANGE_0 also explains the value 0. */
#define RANGE(lo, hi) (lo), (hi), #lo " to " #hi
#define RANGE_0(lo, hi, zero) (lo), (hi), #lo " to " #hi " (0 = " zero ")"
#define FORMAT(description) 0, 0, description

static const char *const auto_keyword[] = {"auto", NULL};
static const char *const error_keywords[] = {"full", "class", NULL};
static const char *const recycle_keywords[] = {"child", "pool", "command", NULL};
static const char *const async_keywords[] = {"none", "blocked", "full", NULL};
static const char *const crash_keywords[] = {"never", "child", "any", "one_try", NULL};
static const char *const expire_keywords[] = {"dead", "drop", NULL};
static const char *const scope_keywords[] = {"until_done", "until_started", NULL};
static const char *const duplicate_keywords[] = {"keep", "replace", "error", NULL};
static const char *const failure_keywords[] = {"continue", "cancel", NULL};
static const char *const missed_keywords[] = {"once", "skip", "all", NULL};
static const char *const overlap_keywords[] = {"allow", "skip", NULL};
static const char *const map_keywords[] = {"array", "object", NULL};
static const char *const synchronous_keywords[] = {"full", "normal", NULL};

#define BACKOFF_FORMAT                                             \
    "a number of seconds, a list like 10,60,300 (at most 16), or " \
    "exponential:BASE,CAP; each 0 to 315619200"
#define DEADLINE_FORMAT                                                                         \
    "seconds after the push (above 0, at most 315619200), an RFC 3339 time, or @SECONDS since " \
    "1970"

/* Each row begins with the name, type, scopes, category, field and valid values. */
const jobq__option jobq__options[] = {
    /* connection */
    {"queue", JOBQ__TYPE_TEXT, C | P | S, COMMON, FIELD(queue), FORMAT(JOBQ__QUEUE_FORMAT),
     .default_value = "default", .check = jobq__check_queue,
     .description = "default queue for pushing and processing jobs"},
    {"max_payload", JOBQ__TYPE_BYTES, C, ADVANCED, FIELD(max_payload), RANGE(1, 67108864),
     .default_value = "1048576", .description = "maximum payload size in bytes"},
    {"history_size", JOBQ__TYPE_MEGABYTES, C, ADVANCED, FIELD(history_mb), RANGE_0(0, 1024, "none"),
     .default_value = "32",
     .description = "size of the store's history of done jobs, at most a tenth of Redis's "
                    "maxmemory; the workers' value applies"},
    {"migrate", JOBQ__TYPE_BOOL, C, ADVANCED, FIELD(migrate), FORMAT("true or false"),
     .default_value = "true", .description = "create or upgrade the schema on first use"},
    {"persistent", JOBQ__TYPE_BOOL, C, ADVANCED, FIELD(persistent), FORMAT("true or false"),
     .default_value = "true",
     .description =
         "PHP: keep the connection open after its last Queue object, for later requests"},
    {"connect_timeout", JOBQ__TYPE_SECONDS, C, COMMON, FIELD(connect_timeout_ms),
     RANGE(0.001, 3600), .default_value = "5",
     .description = "Redis, PostgreSQL, MariaDB: timeout for establishing a connection"},
    {"read_timeout", JOBQ__TYPE_SECONDS, C, COMMON, FIELD(read_timeout_ms), RANGE(0.001, 3600),
     .default_value = "5",
     .description = "timeout for a reply from the store, or for acquiring a lock on SQLite"},
    {"synchronous", JOBQ__TYPE_KEYWORD, C, ADVANCED, FIELD(synchronous), FORMAT("full or normal"),
     .default_value = "full", .keywords = synchronous_keywords,
     .description = "SQLite: full survives a power failure, normal only a process crash"},
    {"prefix", JOBQ__TYPE_TEXT, C, COMMON, FIELD(prefix),
     FORMAT("1 to 128 bytes of UTF-8 without control characters"), .default_value = "jobqueue",
     .check = jobq__check_prefix,
     .description = "Redis: prefix of all keys; keys without it are never accessed"},
    {"schema", JOBQ__TYPE_TEXT, C, COMMON, FIELD(schema),
     FORMAT("1 to 63 bytes: letters, digits and _, not beginning with a digit or pg_"),
     .default_value = "jobqueue", .check = jobq__check_schema,
     .description = "PostgreSQL: schema that contains the tables and functions"},
    {"listen", JOBQ__TYPE_BOOL, C, ADVANCED, FIELD(listen), FORMAT("true or false"),
     .default_value = "true",
     .description = "PostgreSQL: wake workers with LISTEN and NOTIFY; if false, workers only poll, "
                    "and pushes send no notification"},
    {"ca", JOBQ__TYPE_TEXT, C, COMMON, FIELD(ca), FORMAT("a path of at most 4096 bytes"),
     .check = jobq__check_path,
     .description = "TLS: CA file or directory, instead of the system trust store"},
    {"cert", JOBQ__TYPE_TEXT, C, COMMON, FIELD(cert), FORMAT("a path of at most 4096 bytes"),
     .check = jobq__check_path, .description = "TLS: client certificate file"},
    {"key", JOBQ__TYPE_TEXT, C, COMMON, FIELD(key), FORMAT("a path of at most 4096 bytes"),
     .check = jobq__check_path, .description = "TLS: private key file for the client certificate"},
    {"verify", JOBQ__TYPE_BOOL, C, COMMON, FIELD(verify), FORMAT("true or false"),
     .default_value = "true",
     .description = "TLS: verify the certificate and host name of the server"},

    /* retry policy: push options override handler options, which override worker options */
    {"tries", JOBQ__TYPE_INT, W | H | P | S, COMMON, FIELD(tries), RANGE_0(0, 1000000, "no limit"),
     .default_value = "3",
     .description = "maximum number of attempts; both failures and crashes count"},
    {"timeout", JOBQ__TYPE_SECONDS, W | H | P | S, COMMON, FIELD(timeout_ms),
     RANGE_0(0, 31536000, "no limit"), .default_value = "60",
     .description = "maximum run time of one attempt"},
    {"backoff", JOBQ__TYPE_BACKOFF, W | H | P | S, COMMON, FIELD(backoff), FORMAT(BACKOFF_FORMAT),
     .default_value = "10,60,300",
     .description = "delay before each retry; the last entry of a list repeats"},
    {"max_crashes", JOBQ__TYPE_INT, C | W | H, ADVANCED, FIELD(max_crashes),
     RANGE_0(0, 1000000, "no limit"), .default_value = "3",
     .description = "number of process crashes after which the job is marked dead"},
    {"max_releases", JOBQ__TYPE_INT, W | H, ADVANCED, FIELD(max_releases),
     RANGE_0(0, 1000000, "no limit"), .default_value = "0",
     .description = "maximum number of times a job may release itself"},
    {"dont_retry", JOBQ__TYPE_NAMES, W | H, ADVANCED, FIELD(dont_retry),
     FORMAT("names, separated by commas"),
     .description = "exception classes that mark the job dead without a retry"},
    {"retry_on", JOBQ__TYPE_NAMES, W | H, ADVANCED, FIELD(retry_on),
     FORMAT("names, separated by commas"),
     .description = "the only exception classes that are retried; any other marks the job dead"},
    {"fail_on_timeout", JOBQ__TYPE_BOOL, W | H, ADVANCED, FIELD(fail_on_timeout),
     FORMAT("true or false"), .default_value = "false",
     .description = "mark a job dead after a timeout instead of retrying it"},
    {"keep_done", JOBQ__TYPE_SECONDS, C | W | H, ADVANCED, FIELD(keep_done_ms),
     RANGE_0(0, 315619200, "none"), .default_value = "0",
     .description = "how long completed jobs are retained"},
    {"keep_dead", JOBQ__TYPE_SECONDS, C | W | H, ADVANCED, FIELD(keep_dead_ms),
     RANGE_0(0, 315619200, "forever"), .default_value = "0",
     .description = "how long dead jobs are retained and can be retried"},
    {"job_log", JOBQ__TYPE_BOOL, C | W, ADVANCED, FIELD(job_log), FORMAT("true or false"),
     .default_value = "true", .description = "store the last lines that each attempt has logged"},
    {"maps", JOBQ__TYPE_ENUM, H, COMMON, FIELD(maps), FORMAT("array or object"),
     .default_value = "array", .keywords = map_keywords,
     .description = "PHP: decode payload maps as arrays or as objects"},
    {"jitter", JOBQ__TYPE_NUMBER, W | H, ADVANCED, FIELD(jitter), RANGE_0(0, 1, "none"),
     .default_value = "0.1",
     .description = "maximum random fraction added to the backoff to spread out retries"},

    /* worker */
    {"processes", JOBQ__TYPE_INT, W, COMMON, FIELD(processes),
     RANGE_0(0, 1024, "inline, without a fork"), .default_value = "1",
     .description = "number of child processes that run jobs"},
    {"max_processes", JOBQ__TYPE_INT, W, COMMON, FIELD(max_processes),
     RANGE_0(0, 1024, "no autoscaling"), .default_value = "0",
     .description = "add child processes up to this number while jobs are waiting"},
    {"async_concurrency", JOBQ__TYPE_INT, W, COMMON, FIELD(async_concurrency), RANGE(1, 1000),
     .default_value = "1",
     .description = "Python: number of async jobs that each child process runs at once"},
    {"scale_down_after", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(scale_down_after_ms),
     RANGE(0.1, 86400), .default_value = "30",
     .description = "idle time after which autoscaling removes a child process"},
    {"weights", JOBQ__TYPE_WEIGHTS, W, ADVANCED, FIELD(weights),
     FORMAT("one integer from 1 to 1000 per queue, like 3,1 (at most 64)"),
     .description = "take jobs from the queues in this ratio instead of in strict order"},
    {"long_wait", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(long_wait_ms), RANGE_0(0, 31536000, "off"),
     .default_value = "60",
     .description = "log a warning and emit queue.long_wait when the next job of a queue has "
                    "waited this long"},
    {"timeout_grace", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(timeout_grace_ms),
     RANGE_0(0, 86400, "kill immediately"), .default_value = "5",
     .description = "time between the timeout exception and killing the process"},
    {"lease", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(lease_ms), RANGE(0.1, 86400),
     .default_value = "30",
     .description =
         "how long an unresponsive worker keeps its jobs; renewed within a third of this time"},
    {"sleep", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(sleep_ms), RANGE_0(0, 3600, "10 ms"),
     .default_value = "1",
     .description = "maximum polling interval of an idle worker (on Redis, at least 2 seconds)"},
    {"rest", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(rest_ms), RANGE_0(0, 3600, "none"),
     .default_value = "0", .description = "pause after each job"},
    {"max_jobs", JOBQ__TYPE_INT, W, COMMON, FIELD(max_jobs), RANGE_0(0, 1000000000000, "no limit"),
     .default_value = "0", .description = "stop after this many jobs"},
    {"max_time", JOBQ__TYPE_SECONDS, W, COMMON, FIELD(max_time_ms),
     RANGE_0(0, 315619200, "no limit"), .default_value = "0",
     .description = "stop after running for this long, including idle time"},
    {"recycle_memory", JOBQ__TYPE_MEGABYTES, W, COMMON, FIELD(recycle_memory_mb),
     RANGE_0(0, 1048576, "no limit"), .default_value = "128",
     .description = "replace a child after its current job if its private memory has grown by "
                    "more than this since the application loaded; in Python the default is 0"},
    {"max_memory", JOBQ__TYPE_MEGABYTES, W, COMMON, FIELD(max_memory_mb),
     RANGE_0(0, 1048576, "no limit"), .default_value = "0",
     .description =
         "kill a job whose child has more resident memory than this, which counts as a crash"},
    {"recycle_jobs", JOBQ__TYPE_INT, W, ADVANCED, FIELD(recycle_jobs),
     RANGE_0(0, 1000000000000, "never"), .default_value = "0",
     .description = "replace a child after this many jobs"},
    {"recycle_time", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(recycle_time_ms),
     RANGE_0(0, 315619200, "never"), .default_value = "0",
     .description = "replace a child after it has run for this long"},
    {"stop_when_empty", JOBQ__TYPE_BOOL, W, COMMON, FIELD(stop_when_empty), FORMAT("true or false"),
     .default_value = "false",
     .description = "stop when no job is ready or running in this worker, without waiting for "
                    "delayed jobs or retries"},
    {"stop_when_empty_for", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(stop_when_empty_for_ms),
     RANGE_0(0, 315619200, "off"), .default_value = "0",
     .description = "stop after being idle for this long; set it above the longest backoff to "
                    "include retries"},
    {"drain", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(drain_ms), RANGE_0(0, 315619200, "no limit"),
     .default_value = "0",
     .description = "how long running jobs may continue after a stop request"},
    {"max_reserve_failures", JOBQ__TYPE_INT, W, ADVANCED, FIELD(max_reserve_failures),
     RANGE_0(0, 1000000, "no limit"), .default_value = "0",
     .description = "consecutive failed store calls after which the worker stops"},
    {"unknown_handler_timeout", JOBQ__TYPE_SECONDS, W, ADVANCED, FIELD(unknown_handler_timeout_ms),
     RANGE_0(0, 315619200, "none"), .default_value = "3600",
     .description =
         "how long a job waits for a worker with a matching handler before it is marked dead"},
    {"errors", JOBQ__TYPE_ENUM, W, ADVANCED, FIELD(errors), FORMAT("full or class"),
     .default_value = "full", .keywords = error_keywords,
     .description = "store the full exception of a failed job, or only its class name"},
    {"name", JOBQ__TYPE_TEXT, W, ADVANCED, FIELD(name),
     FORMAT("1 to 255 bytes of UTF-8 without control characters"), .check = jobq__check_label,
     .description = "worker name, shown next to its id"},
    {"force", JOBQ__TYPE_BOOL, W, ADVANCED, FIELD(force), FORMAT("true or false"),
     .default_value = "false",
     .description = "ignore the global pause; individually paused queues stay paused"},
    {"prefetch", JOBQ__TYPE_INT, W, ADVANCED, FIELD(prefetch), .min = 0, .max = 100000,
     .range = "auto, or 0 to 100000 (0 = none)", .default_value = "auto", .keywords = auto_keyword,
     .description = "number of jobs to reserve in advance; auto reserves about 30 ms of work"},
    {"output", JOBQ__TYPE_TEXT, W, COMMON, FIELD(output),
     FORMAT("auto, jobs, summary, json, quiet, or a path with a slash"), .default_value = "auto",
     .check = jobq__check_output, .description = "log format, or the path of a log file"},
    {"verbose", JOBQ__TYPE_BOOL, W, COMMON, FIELD(verbose), FORMAT("true or false"),
     .default_value = "false", .description = "also log the start of each job"},
    {"preload", JOBQ__TYPE_BOOL, W, ADVANCED, FIELD(preload), FORMAT("auto, or true or false"),
     .default_value = "true", .keywords = auto_keyword,
     .description = "load the application once and fork it; auto, the default of the work "
                    "commands, loads it in each child if it has opened a connection or started a "
                    "thread or a subprocess; on macOS, each child loads it by default"},
    {"check_connections", JOBQ__TYPE_BOOL, W, ADVANCED, FIELD(check_connections),
     FORMAT("true or false"), .default_value = "true",
     .description = "refuse to fork while the application has a database connection open"},
    {"shared_sockets", JOBQ__TYPE_TEXT, W, ADVANCED, FIELD(shared_sockets),
     FORMAT("IP:PORT addresses or socket paths, separated by commas"), .check = jobq__check_path,
     .description = "write-only connections that stay open in forked children"},
    {"ready_file", JOBQ__TYPE_TEXT, W, ADVANCED, FIELD(ready_file),
     FORMAT("a path of at most 4096 bytes"), .check = jobq__check_path,
     .description = "file that exists only while the worker accepts jobs, for readiness probes"},

    /* schedule; the cron expression and the time zone are validated by schedules/timing.c */
    {"cron", JOBQ__TYPE_TEXT, S, COMMON, FIELD(cron),
     FORMAT("five fields (minute, hour, day, month, weekday) in at most 255 bytes"),
     .check = jobq__check_cron,
     .description = "cron expression that says when the job is pushed, such as 30 2 * * *"},
    {"every", JOBQ__TYPE_SECONDS, S, COMMON, FIELD(every_ms), RANGE(1, 315619200),
     .description = "interval at which the job is pushed, instead of a cron expression"},
    {"timezone", JOBQ__TYPE_TEXT, S, COMMON, FIELD(timezone),
     FORMAT("an IANA name such as Europe/Berlin"), .default_value = "UTC",
     .check = jobq__check_label, .description = "time zone of the cron expression"},
    {"missed", JOBQ__TYPE_ENUM, S, COMMON, FIELD(missed), FORMAT("once, skip or all"),
     .default_value = "once", .keywords = missed_keywords,
     .description = "after runs were missed: push one job for all of them, none, or one for each "
                    "(at most 100)"},
    {"overlap", JOBQ__TYPE_ENUM, S, COMMON, FIELD(overlap), FORMAT("allow or skip"),
     .default_value = "allow", .keywords = overlap_keywords,
     .description = "whether a job is pushed while the previous one is waiting or running"},

    /* push */
    {"delay", JOBQ__TYPE_SECONDS, P | S, COMMON, FIELD(delay_ms),
     RANGE_0(0, 315619200, "immediately"), .default_value = "0",
     .description = "delay before the job becomes ready, measured by the store"},
    {"at", JOBQ__TYPE_TIME, P, COMMON, FIELD(at_ms),
     FORMAT("an RFC 3339 time or @SECONDS since 1970"),
     .description =
         "time at which the job becomes ready on the store clock; a past time means immediately"},
    {"priority", JOBQ__TYPE_INT, P | S, COMMON, FIELD(priority), RANGE(0, 9), .default_value = "0",
     .description =
         "jobs with a higher priority run first within their queue, but not between groups"},
    {"id", JOBQ__TYPE_TEXT, P | F, COMMON, FIELD(id), FORMAT(JOBQ__ID_FORMAT),
     .check = jobq__check_id,
     .description =
         "job id, a UUIDv7 by default; for a flow, an id that prevents creating it twice"},
    {"version", JOBQ__TYPE_INT, P | S, COMMON, FIELD(version), RANGE(1, 2147483647),
     .default_value = "1",
     .description = "version of the payload format, used to select the handler"},
    {"group", JOBQ__TYPE_TEXT, P | S, COMMON, FIELD(group), FORMAT(JOBQ__GROUP_FORMAT),
     .check = jobq__check_group,
     .description =
         "tenant or resource that the job belongs to; groups take turns and can have limits"},
    {"cost", JOBQ__TYPE_INT, P | S, COMMON, FIELD(cost), RANGE(0, 1000000000000),
     .default_value = "0",
     .description = "how much each run uses of its queue's and group's quotas, such as tokens"},
    {"tags", JOBQ__TYPE_NAMES, P | S, COMMON, FIELD(tags), .range = "names, separated by commas",
     .description = "labels such as user:42, which the dashboard shows and searches"},
    {"sensitive", JOBQ__TYPE_NAMES, P | S, COMMON, FIELD(sensitive), .max = JOBQ__TAGS_MAX,
     .range = "at most 16 keys, each " JOBQ__QUEUE_FORMAT, .check = jobq__check_queue,
     .description = "names of arguments whose values are never shown or searched"},
    {"unique", JOBQ__TYPE_TEXT, P | S, COMMON, FIELD(unique), FORMAT("non-empty UTF-8 without NUL"),
     .check = jobq__check_unique,
     .description = "deduplication key; only one waiting or running job per queue can have it"},
    {"unique_scope", JOBQ__TYPE_ENUM, P | S, COMMON, FIELD(unique_scope),
     FORMAT("until_done or until_started"), .default_value = "until_done",
     .keywords = scope_keywords,
     .description = "release the unique key when the job finishes, or when it first starts"},
    {"on_duplicate", JOBQ__TYPE_ENUM, P, COMMON, FIELD(on_duplicate),
     FORMAT("keep, replace or error"), .default_value = "keep", .keywords = duplicate_keywords,
     .description =
         "if the unique key is in use: keep the existing job, replace it, or fail the push"},
    {"max_wait", JOBQ__TYPE_SECONDS, P, COMMON, FIELD(max_wait_ms),
     RANGE_0(0, 315619200, "no limit"), .default_value = "0",
     .description = "with on_duplicate=replace: maximum delay since the first push with this key"},
    {"idempotent", JOBQ__TYPE_BOOL, P | F, COMMON, FIELD(idempotent), FORMAT("true or false"),
     .default_value = "false",
     .description = "do nothing if a job or flow with this id already exists; requires an id"},
    {"idempotent_for", JOBQ__TYPE_SECONDS, P, COMMON, FIELD(idempotent_for_ms),
     RANGE_0(0, 315619200, "none"), .default_value = "3600",
     .description = "how long an idempotent id is remembered after the job has finished"},
    {"track", JOBQ__TYPE_BOOL, P | S, COMMON, FIELD(track), FORMAT("true or false"),
     .default_value = "false",
     .description = "retain the result for keep_done seconds, and for at least one hour"},
    {"retry_until", JOBQ__TYPE_DEADLINE, P | S, COMMON, FIELD(retry_until), FORMAT(DEADLINE_FORMAT),
     .description = "deadline for retries; attempts are unlimited until then unless tries is set"},
    {"expires", JOBQ__TYPE_DEADLINE, P | S, COMMON, FIELD(expires), FORMAT(DEADLINE_FORMAT),
     .description = "deadline for starting the job; an expired job is not run"},
    {"on_expire", JOBQ__TYPE_ENUM, P | S, COMMON, FIELD(on_expire), FORMAT("dead or drop"),
     .default_value = "dead", .keywords = expire_keywords,
     .description = "whether an expired job is marked dead or dropped"},

    /* limit */
    {"concurrency", JOBQ__TYPE_INT, L, COMMON, FIELD(concurrency), RANGE(1, 1000000000),
     .description = "maximum number of jobs that run at the same time, across all workers"},
    {"rate", JOBQ__TYPE_INT, L, COMMON, FIELD(rate), RANGE(1, 1000000000),
     .description = "maximum number of jobs that start in any period, including retries"},
    {"quota", JOBQ__TYPE_INT, L, COMMON, FIELD(quota), RANGE(1, 1000000000000),
     .description = "maximum total cost of the jobs that a queue or group admits in any period, "
                    "including retries"},
    {"per", JOBQ__TYPE_SECONDS, L, COMMON, FIELD(per_ms), RANGE(0.01, 31622400),
     .default_value = "1",
     .description = "length of the period for the rate and the quota; required with a quota"},
    {"weight", JOBQ__TYPE_INT, L, COMMON, FIELD(weight), RANGE(1, 1000), .default_value = "1",
     .description =
         "a group's share of the job starts, relative to the other groups that have waiting jobs"},
    {"ordered", JOBQ__TYPE_BOOL, L, COMMON, FIELD(ordered), FORMAT("true or false"),
     .default_value = "false",
     .description =
         "run a group's jobs one at a time, and let no job overtake one that waits for a retry"},

    /* flow */
    {"on_failure", JOBQ__TYPE_ENUM, F, COMMON, FIELD(on_failure), FORMAT("continue or cancel"),
     .default_value = "continue", .keywords = failure_keywords,
     .description = "when a member fails: continue with the members that do not depend on it, or "
                    "cancel the flow"},
    {"keep_for", JOBQ__TYPE_SECONDS, F, COMMON, FIELD(keep_for_ms), RANGE(1, 315619200),
     .default_value = "86400",
     .description =
         "how long a finished flow is retained, once none of its jobs is waiting or dead"},

    /* the names that Laravel's queue:work has for the options above */
    {"memory", JOBQ__TYPE_MEGABYTES, W, ALIAS, FIELD(recycle_memory_mb),
     RANGE_0(0, 1048576, "no limit"), .description = "the same as recycle_memory"},
    {"once", JOBQ__TYPE_BOOL, W, ALIAS, FIELD(once), FORMAT("true or false"),
     .default_value = "false",
     .description =
         "like max_jobs=1 with stop_when_empty: run one job, or exit at once if none is ready"},

    /* for the framework adapters; these must come last, where jobq_conf_describe() stops */
    {"recycle_scope", JOBQ__TYPE_ENUM, W, INTERNAL, FIELD(recycle_scope),
     FORMAT("child, pool or command"), .default_value = "child", .keywords = recycle_keywords,
     .description = "what exits when a child reaches one of the recycling limits; pool and "
                    "command also load changed code in new children"},
    {"inherit_connections", JOBQ__TYPE_BOOL, W, INTERNAL, FIELD(inherit_connections),
     FORMAT("true or false"), .default_value = "false",
     .description = "leave the application's connections open in forked children"},
    {"master_thread", JOBQ__TYPE_BOOL, W, INTERNAL, FIELD(master_thread), FORMAT("true or false"),
     .default_value = "false",
     .description = "if one permanent child is enough, make the calling process that child, and "
                    "run the master in a thread"},
    {"debugged", JOBQ__TYPE_BOOL, W, INTERNAL, FIELD(debugged), FORMAT("true or false"),
     .default_value = "false",
     .description = "a debugger is attached, so run the jobs in this process, without timeouts"},
    {"default_queues", JOBQ__TYPE_BOOL, W, INTERNAL, FIELD(default_queues), FORMAT("true or false"),
     .default_value = "false",
     .description = "the queues come from a default or from settings, and not from the command"},
    {"holds_port", JOBQ__TYPE_BOOL, W, INTERNAL, FIELD(holds_port), FORMAT("true or false"),
     .default_value = "false",
     .description = "another process listens on a port for the application, which therefore cannot "
                    "be loaded twice"},
    {"forward_signals", JOBQ__TYPE_BOOL, W, INTERNAL, FIELD(forward_signals),
     FORMAT("true or false"), .default_value = "false",
     .description = "pass signals other than SIGHUP on to the children, and never force a stop"},
    /* If a worker dies, only a job whose start was stored counts as crashed. Storing it costs a
     * write, so it is normally done only for the last try. Laravel counts the tries itself, and so
     * passes 3 here for --tries=3. */
    {"record_starts_from", JOBQ__TYPE_INT, W | P, INTERNAL, FIELD(record_starts_from),
     RANGE_0(0, 1000000, "only final attempts"), .default_value = "0",
     .description =
         "store the start of this and every later run in advance; a release also ends a run"},
    {"fail_on_crash", JOBQ__TYPE_ENUM, H, INTERNAL, FIELD(fail_on_crash),
     FORMAT("never, child, any or one_try"), .default_value = "never", .keywords = crash_keywords,
     .description = "mark a started job without steps dead if its child dies or exits; with any, "
                    "also after a hard stop or the loss of its worker; one_try means any for a job "
                    "with one try, and otherwise never"},
    {"default_tries", JOBQ__TYPE_INT, H, INTERNAL, FIELD(default_tries),
     RANGE_0(0, 1000000, "no limit"),
     .description = "the framework's tries, unless the job, handler or worker sets that option"},
    {"default_timeout", JOBQ__TYPE_SECONDS, H, INTERNAL, FIELD(default_timeout_ms),
     RANGE_0(0, 31536000, "no limit"),
     .description = "the framework's timeout, unless the job, handler or worker sets that option"},
    {"default_keep_done", JOBQ__TYPE_SECONDS, H, INTERNAL, FIELD(default_keep_done_ms),
     RANGE_0(0, 315619200, "none"),
     .description = "keep_done for tracked jobs, unless that option is set or history_size is 0"},
    {"reports_unknown_names", JOBQ__TYPE_BOOL, H, INTERNAL, FIELD(reports_unknown_names),
     FORMAT("true or false"), .default_value = "false",
     .description = "the failure hook can also report a job whose name no worker has known"},
    {"urgent_queues_first", JOBQ__TYPE_BOOL, W, INTERNAL, FIELD(urgent_queues_first),
     FORMAT("true or false"), .default_value = "false",
     .description = "with weights, a queue keeps its turn while its jobs have a higher priority"},
    {"async_support", JOBQ__TYPE_ENUM, W, INTERNAL, FIELD(async_support),
     FORMAT("none, blocked or full"), .default_value = "none", .keywords = async_keywords,
     .description = "whether the binding can run jobs concurrently; blocked means that a "
                    "synchronous middleware prevents it"},
    {"async_handler", JOBQ__TYPE_BOOL, H, INTERNAL, FIELD(async_handler), FORMAT("true or false"),
     .default_value = "false", .description = "the handler can run beside other jobs"},
    {"async_hook", JOBQ__TYPE_BOOL, H, INTERNAL, FIELD(async_hook), FORMAT("true or false"),
     .default_value = "false",
     .description = "the handler's dead jobs can be reported beside other jobs"},
    /* Only killing the child could interrupt a thread, and that would end its other jobs too. */
    {"threaded", JOBQ__TYPE_BOOL, H, INTERNAL, FIELD(threaded), FORMAT("true or false"),
     .default_value = "false",
     .description = "the handler runs in a thread, which no timeout or cancellation interrupts"},
};
const size_t jobq__option_count = JOBQ_ARRAY_LENGTH(jobq__options);
_Static_assert(JOBQ_ARRAY_LENGTH(jobq__options) <= JOBQ__OPTIONS_MAX, "increase JOBQ__OPTIONS_MAX");

/* The types of PHP or Python values that an option can accept, as masks of jobq_kind. */
enum {
    BOOL = 1 << JOBQ_BOOL,
    NUMBER = 1 << JOBQ_INT | 1 << JOBQ_DOUBLE,
    STRING = 1 << JOBQ_STR,
    LIST = 1 << JOBQ_LIST,
    TIME = 1 << JOBQ_TIME
};

/* name, words before the range in an error, accepted types, description of those types */
const struct jobq__type_info jobq__type_info[JOBQ__TYPES] = {
    [JOBQ__TYPE_BOOL] = {"boolean", "", BOOL, "true or false"},
    [JOBQ__TYPE_INT] = {"integer", "an integer from ", NUMBER, "a number"},
    [JOBQ__TYPE_BYTES] = {"bytes", "a number of bytes from ", NUMBER, "a number"},
    [JOBQ__TYPE_MEGABYTES] = {"megabytes", "a number of megabytes from ", NUMBER, "a number"},
    [JOBQ__TYPE_SECONDS] = {"seconds", "a number of seconds from ", NUMBER, "a number"},
    [JOBQ__TYPE_NUMBER] = {"number", "a number from ", NUMBER, "a number"},
    [JOBQ__TYPE_TEXT] = {"string", "", STRING, "a string"},
    [JOBQ__TYPE_KEYWORD] = {"keyword", "", STRING, "a string"},
    [JOBQ__TYPE_ENUM] = {"keyword", "", STRING, "a string"},
    [JOBQ__TYPE_BACKOFF] = {"backoff", "", NUMBER | STRING | LIST,
                            "a number, a string or a list of numbers"},
    [JOBQ__TYPE_NAMES] = {"names", "", STRING | LIST, "a string or a list of strings"},
    [JOBQ__TYPE_WEIGHTS] = {"weights", "", STRING | LIST, "a string or a list of integers"},
    [JOBQ__TYPE_DEADLINE] = {"deadline", "", NUMBER | STRING | TIME,
                             "a number, a string or a time"},
    [JOBQ__TYPE_TIME] = {"time", "", NUMBER | STRING | TIME, "a number, a string or a time"},
};

static bool is_keyword(const jobq__option *o, const char *text)
{
    return (o->type == JOBQ__TYPE_INT || o->type == JOBQ__TYPE_BOOL) && o->keywords && text &&
           strcmp(o->keywords[0], text) == 0;
}

const char *jobq__option_expects(const jobq__option *o, const jobq_token *value)
{
    const struct jobq__type_info *type = &jobq__type_info[o->type];
    const char *text = value->kind == JOBQ_STR ? value->as.text.p : NULL;

    return (type->kinds & 1 << value->kind) || is_keyword(o, text) ? NULL : type->expected;
}

bool jobq_conf_describe(size_t i, jobq_option_info *info_out)
{
    const jobq__option *o;

    if (i >= jobq__option_count || jobq__options[i].category == INTERNAL)
        return false;
    o = &jobq__options[i];
    *info_out = (jobq_option_info){.name = o->name,
                                   .type = jobq__type_info[o->type].name,
                                   .range = o->range,
                                   .description = o->description,
                                   .default_value = o->default_value,
                                   .scopes = o->scopes,
                                   .category = o->category};
    if (o->type == JOBQ__TYPE_KEYWORD || o->type == JOBQ__TYPE_ENUM)
        info_out->keywords = o->keywords;
    return true;
}
