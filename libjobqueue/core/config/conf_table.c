/* SPDX-License-Identifier: MIT
 *
 * The option table. To add an option, add a row here and a field in settings.h.
 */
#include "core/config/conf_table.h"

#include <string.h>

#include "core/queue.h"

#define C JOBQ_SCOPE_CONNECTION
#define W JOBQ_SCOPE_WORKER
#define H JOBQ_SCOPE_HANDLER
#define P JOBQ_SCOPE_PUSH

#define AT(field) offsetof(jobq__settings, field)
/* These macros expand to min, max and a description. RANGE_0 also explains the value 0. */
#define RANGE(lo, hi) (lo), (hi), #lo " to " #hi
#define RANGE_0(lo, hi, zero) (lo), (hi), #lo " to " #hi " (0 = " zero ")"
#define FORM(words) 0, 0, words

static const char *const auto_keyword[] = {"auto", NULL};
static const char *const error_keywords[] = {"full", "class", NULL};
static const char *const expire_keywords[] = {"dead", "drop", NULL};
static const char *const scope_keywords[] = {"until_done", "until_started", NULL};
static const char *const duplicate_keywords[] = {"keep", "replace", "error", NULL};
static const char *const map_keywords[] = {"array", "object", NULL};
static const char *const synchronous_keywords[] = {"full", "normal", NULL};

#define BACKOFF_FORM \
    "seconds, a list like 10,60,300 (at most 16), or exponential:BASE,CAP; each 0 to 315619200"
#define DEADLINE_FORM                                                                           \
    "seconds after the push (above 0, at most 315619200), an RFC 3339 time, or @SECONDS since " \
    "1970"

/* name, type, scopes, field, range, default, keywords, validator, description */
const jobq__option jobq__options[] = {
    /* connection */
    {"queue", JOBQ__TYPE_TEXT, C | P, AT(queue),
     FORM(
         "1 to 128 bytes of UTF-8 without commas, control characters, or leading or trailing spaces"),
     "default", NULL, jobq__check_queue, "default queue for pushing and processing jobs"},
    {"max_payload", JOBQ__TYPE_BYTES, C, AT(max_payload), RANGE(1, 67108864), "1048576", NULL, NULL,
     "maximum payload size in bytes"},
    {"capacity", JOBQ__TYPE_INT, C, AT(capacity), RANGE_0(0, 1000000000000, "no limit"), "0", NULL,
     NULL, "maximum number of jobs per queue; applied on push if the queue never had a capacity"},
    {"migrate", JOBQ__TYPE_BOOL, C, AT(migrate), FORM("true or false"), "true", NULL, NULL,
     "create or upgrade the schema on first use"},
    {"persistent", JOBQ__TYPE_BOOL, C, AT(persistent), FORM("true or false"), "true", NULL, NULL,
     "PHP: keep the connection open for later requests and Queue objects of the same process"},
    {"connect_timeout", JOBQ__TYPE_SECONDS, C, AT(connect_timeout_ms), RANGE(0.001, 3600), "5",
     NULL, NULL, "Redis, PostgreSQL, MariaDB: timeout for establishing a connection"},
    {"read_timeout", JOBQ__TYPE_SECONDS, C, AT(read_timeout_ms), RANGE(0.001, 3600), "5", NULL,
     NULL, "timeout for a reply from the store, or for acquiring a lock on SQLite"},
    {"synchronous", JOBQ__TYPE_KEYWORD, C, AT(synchronous), FORM("full or normal"), "full",
     synchronous_keywords, NULL,
     "SQLite: full survives a power failure, normal only a process crash"},
    {"prefix", JOBQ__TYPE_TEXT, C, AT(prefix),
     FORM("1 to 128 bytes of UTF-8 without control characters"), "jobqueue", NULL,
     jobq__check_prefix, "Redis: prefix of all keys; keys without it are never accessed"},
    {"schema", JOBQ__TYPE_TEXT, C, AT(schema),
     FORM("1 to 63 bytes: letters, digits and _, not beginning with a digit or pg_"), "jobqueue",
     NULL, jobq__check_schema, "PostgreSQL: schema that contains the tables and functions"},
    {"listen", JOBQ__TYPE_BOOL, C, AT(listen), FORM("true or false"), "true", NULL, NULL,
     "PostgreSQL: wake workers with LISTEN; set to false to poll behind a transaction pooler"},
    {"ca", JOBQ__TYPE_TEXT, C, AT(ca), FORM("a path of at most 4096 bytes"), NULL, NULL,
     jobq__check_path, "TLS: CA certificate file to use instead of the system trust store"},
    {"cert", JOBQ__TYPE_TEXT, C, AT(cert), FORM("a path of at most 4096 bytes"), NULL, NULL,
     jobq__check_path, "TLS: client certificate file"},
    {"key", JOBQ__TYPE_TEXT, C, AT(key), FORM("a path of at most 4096 bytes"), NULL, NULL,
     jobq__check_path, "TLS: private key file for the client certificate"},
    {"verify", JOBQ__TYPE_BOOL, C, AT(verify), FORM("true or false"), "true", NULL, NULL,
     "TLS: verify the certificate and host name of the server"},

    /* retry policy: push options override handler options, which override worker options */
    {"tries", JOBQ__TYPE_INT, W | H | P, AT(tries), RANGE_0(0, 1000000, "no limit"), "3", NULL,
     NULL, "maximum number of attempts; both failures and crashes count"},
    {"timeout", JOBQ__TYPE_SECONDS, W | H | P, AT(timeout_ms), RANGE_0(0, 31536000, "no limit"),
     "60", NULL, NULL, "maximum run time of one attempt"},
    {"backoff", JOBQ__TYPE_BACKOFF, W | H | P, AT(backoff), FORM(BACKOFF_FORM), "10,60,300", NULL,
     NULL, "delay before each retry; the last entry of a list repeats"},
    {"max_crashes", JOBQ__TYPE_INT, C | W | H, AT(max_crashes), RANGE_0(0, 1000000, "no limit"),
     "3", NULL, NULL, "number of process crashes after which the job is marked dead"},
    {"max_exceptions", JOBQ__TYPE_INT, W | H, AT(max_exceptions), RANGE_0(0, 1000000, "no limit"),
     "0", NULL, NULL, "number of exceptions after which the job is marked dead"},
    {"max_releases", JOBQ__TYPE_INT, W | H, AT(max_releases), RANGE_0(0, 1000000, "no limit"), "0",
     NULL, NULL, "maximum number of times a job may release itself"},
    {"dont_retry", JOBQ__TYPE_NAMES, W | H, AT(dont_retry), FORM("names, separated by commas"),
     NULL, NULL, NULL, "exception classes that mark the job dead without a retry"},
    {"fail_on_timeout", JOBQ__TYPE_BOOL, W | H, AT(fail_on_timeout), FORM("true or false"), "false",
     NULL, NULL, "mark a job dead after a timeout instead of retrying it"},
    {"keep_done", JOBQ__TYPE_SECONDS, W | H, AT(keep_done_ms), RANGE_0(0, 315619200, "none"), "0",
     NULL, NULL, "how long completed jobs are retained"},
    {"dead_retention", JOBQ__TYPE_SECONDS, C | W | H, AT(dead_retention_ms),
     RANGE_0(0, 315619200, "forever"), "0", NULL, NULL,
     "how long dead jobs are retained and can be retried"},
    {"maps", JOBQ__TYPE_ENUM, H, AT(maps), FORM("array or object"), "array", map_keywords, NULL,
     "PHP: decode payload maps as arrays or as objects"},
    {"async_concurrency", JOBQ__TYPE_INT, H, AT(async_concurrency), RANGE(1, 1000), "1", NULL, NULL,
     "Python: maximum number of concurrent jobs of an async handler per child process"},
    {"jitter", JOBQ__TYPE_NUMBER, W | H, AT(jitter), RANGE_0(0, 1, "none"), "0.1", NULL, NULL,
     "maximum random fraction added to the backoff to spread out retries"},

    /* worker */
    {"processes", JOBQ__TYPE_INT, W, AT(processes), RANGE_0(0, 1024, "inline, without a fork"), "1",
     NULL, NULL, "number of child processes that run jobs"},
    {"timeout_grace", JOBQ__TYPE_SECONDS, W, AT(timeout_grace_ms),
     RANGE_0(0, 86400, "kill immediately"), "5", NULL, NULL,
     "time between the timeout exception and killing the process"},
    {"lease", JOBQ__TYPE_SECONDS, W, AT(lease_ms), RANGE(1, 86400), "30", NULL, NULL,
     "how long an unresponsive worker keeps its jobs; renewed after a third of this time"},
    {"sleep", JOBQ__TYPE_SECONDS, W, AT(sleep_ms), RANGE_0(0, 3600, "10 ms"), "1", NULL, NULL,
     "maximum polling interval when the store cannot notify the worker"},
    {"rest", JOBQ__TYPE_SECONDS, W, AT(rest_ms), RANGE_0(0, 3600, "none"), "0", NULL, NULL,
     "pause after each job"},
    {"max_jobs", JOBQ__TYPE_INT, W, AT(max_jobs), RANGE_0(0, 1000000000000, "no limit"), "0", NULL,
     NULL, "stop after this many jobs"},
    {"max_time", JOBQ__TYPE_SECONDS, W, AT(max_time_ms), RANGE_0(0, 315619200, "no limit"), "0",
     NULL, NULL, "stop after running for this long, including idle time"},
    {"memory", JOBQ__TYPE_MEGABYTES, W, AT(memory_mb), RANGE_0(0, 1048576, "no limit"), "128", NULL,
     NULL, "replace a child after its current job if its private memory exceeds this limit"},
    {"recycle_jobs", JOBQ__TYPE_INT, W, AT(recycle_jobs), RANGE_0(0, 1000000000000, "never"), "0",
     NULL, NULL, "replace a child after this many jobs"},
    {"recycle_time", JOBQ__TYPE_SECONDS, W, AT(recycle_time_ms), RANGE_0(0, 315619200, "never"),
     "0", NULL, NULL, "replace a child after it has run for this long"},
    {"stop_when_empty", JOBQ__TYPE_BOOL, W, AT(stop_when_empty), FORM("true or false"), "false",
     NULL, NULL,
     "stop when no job is ready or running in this worker, without waiting for delayed "
     "jobs or retries"},
    {"stop_when_empty_for", JOBQ__TYPE_SECONDS, W, AT(stop_when_empty_for_ms),
     RANGE_0(0, 315619200, "off"), "0", NULL, NULL,
     "stop after being idle for this long; set it above the longest backoff to include retries"},
    {"once", JOBQ__TYPE_BOOL, W, AT(once), FORM("true or false"), "false", NULL, NULL,
     "run at most one job, and exit immediately if none is ready"},
    {"drain", JOBQ__TYPE_SECONDS, W, AT(drain_ms), RANGE_0(0, 315619200, "no limit"), "0", NULL,
     NULL, "how long running jobs may continue after a stop request"},
    {"max_reserve_failures", JOBQ__TYPE_INT, W, AT(max_reserve_failures),
     RANGE_0(0, 1000000, "no limit"), "0", NULL, NULL,
     "consecutive failed store calls after which the worker stops"},
    {"unknown_handler_timeout", JOBQ__TYPE_SECONDS, W, AT(unknown_handler_timeout_ms),
     RANGE_0(0, 315619200, "none"), "3600", NULL, NULL,
     "how long a job waits for a worker with a matching handler before it is marked dead"},
    {"errors", JOBQ__TYPE_ENUM, W, AT(errors), FORM("full or class"), "full", error_keywords, NULL,
     "store the full exception of a failed job, or only its class name"},
    {"name", JOBQ__TYPE_TEXT, W, AT(name),
     FORM("1 to 255 bytes of UTF-8 without control characters"), NULL, NULL, jobq__check_label,
     "worker name, shown next to its id"},
    {"forward_signals", JOBQ__TYPE_BOOL, W, AT(forward_signals), FORM("true or false"), "false",
     NULL, NULL,
     "pass TERM, INT, QUIT, USR2 and CONT on to the children, for their own signal handlers"},
    {"force", JOBQ__TYPE_BOOL, W, AT(force), FORM("true or false"), "false", NULL, NULL,
     "ignore the global pause; individually paused queues stay paused"},
    {"prefetch", JOBQ__TYPE_INT, W, AT(prefetch), 0, 100000, "auto, or 0 to 100000 (0 = none)",
     "auto", auto_keyword, NULL,
     "number of jobs to reserve in advance; auto reserves about 30 ms of work"},
    {"record_starts", JOBQ__TYPE_BOOL, W, AT(record_starts), FORM("true or false"), "false", NULL,
     NULL, "store the start of every attempt before it runs, not only of final attempts"},
    {"output", JOBQ__TYPE_TEXT, W, AT(output),
     FORM("auto, jobs, summary, json, quiet, or a path with a slash"), "auto", NULL,
     jobq__check_output, "log format, or the path of a log file"},
    {"verbose", JOBQ__TYPE_BOOL, W, AT(verbose), FORM("true or false"), "false", NULL, NULL,
     "also log the start of each job"},
    {"preload", JOBQ__TYPE_BOOL, W, AT(preload), FORM("true or false"), "true", NULL, NULL,
     "fork children from the loaded application; if false, each child loads it itself"},
    {"check_connections", JOBQ__TYPE_BOOL, W, AT(check_connections), FORM("true or false"), "true",
     NULL, NULL, "refuse to fork while the application has a database connection open"},
    {"shared_sockets", JOBQ__TYPE_TEXT, W, AT(shared_sockets),
     FORM("IP:PORT addresses or socket paths, separated by commas"), NULL, NULL, jobq__check_path,
     "write-only connections that stay open in forked children"},
    {"ready_file", JOBQ__TYPE_TEXT, W, AT(ready_file), FORM("a path of at most 4096 bytes"), NULL,
     NULL, jobq__check_path,
     "file that exists only while the worker accepts jobs, for readiness probes"},

    /* push */
    {"delay", JOBQ__TYPE_SECONDS, P, AT(delay_ms), RANGE_0(0, 315619200, "immediately"), "0", NULL,
     NULL, "delay before the job becomes ready, measured by the store"},
    {"at", JOBQ__TYPE_TIME, P, AT(at_ms), FORM("an RFC 3339 time or @SECONDS since 1970"), NULL,
     NULL, NULL,
     "time at which the job becomes ready on the store clock; a past time means immediately"},
    {"priority", JOBQ__TYPE_INT, P, AT(priority), RANGE(0, 9), "0", NULL, NULL,
     "jobs with a higher priority run first within their queue"},
    {"id", JOBQ__TYPE_TEXT, P, AT(id),
     FORM("1 to 128 characters of A-Z a-z 0-9 _ . : - and begin with a letter or digit"), NULL,
     NULL, jobq__check_id, "job id; a UUIDv7 is generated by default"},
    {"version", JOBQ__TYPE_INT, P, AT(version), RANGE(1, 2147483647), "1", NULL, NULL,
     "version of the payload format, used to select the handler"},
    {"unique", JOBQ__TYPE_TEXT, P, AT(unique), FORM("1 to 255 bytes of UTF-8 without NUL"), NULL,
     NULL, jobq__check_unique,
     "deduplication key; only one waiting or running job per queue can have it"},
    {"unique_scope", JOBQ__TYPE_ENUM, P, AT(unique_scope), FORM("until_done or until_started"),
     "until_done", scope_keywords, NULL,
     "release the unique key when the job finishes, or when it first starts"},
    {"on_duplicate", JOBQ__TYPE_ENUM, P, AT(on_duplicate), FORM("keep, replace or error"), "keep",
     duplicate_keywords, NULL,
     "if the unique key is in use: keep the existing job, replace it, or fail the push"},
    {"max_wait", JOBQ__TYPE_SECONDS, P, AT(max_wait_ms), RANGE_0(0, 315619200, "no limit"), "0",
     NULL, NULL, "with on_duplicate=replace: maximum delay since the first push with this key"},
    {"idempotent", JOBQ__TYPE_BOOL, P, AT(idempotent), FORM("true or false"), "false", NULL, NULL,
     "ignore the push if a job with this id already exists; requires an id"},
    {"idempotent_for", JOBQ__TYPE_SECONDS, P, AT(idempotent_for_ms), RANGE_0(0, 315619200, "none"),
     "3600", NULL, NULL, "how long an idempotent id is remembered after the job has finished"},
    {"track", JOBQ__TYPE_BOOL, P, AT(track), FORM("true or false"), "false", NULL, NULL,
     "retain the result for keep_done seconds, and for at least one hour"},
    {"retry_until", JOBQ__TYPE_DEADLINE, P, AT(retry_until), FORM(DEADLINE_FORM), NULL, NULL, NULL,
     "deadline for retries; attempts are unlimited until then unless tries is set"},
    {"expires", JOBQ__TYPE_DEADLINE, P, AT(expires), FORM(DEADLINE_FORM), NULL, NULL, NULL,
     "deadline for starting the job; an expired job is not run"},
    {"on_expire", JOBQ__TYPE_ENUM, P, AT(on_expire), FORM("dead or drop"), "dead", expire_keywords,
     NULL, "whether an expired job is marked dead or dropped"},
};
const size_t jobq__option_count = sizeof(jobq__options) / sizeof(jobq__options[0]);
_Static_assert(sizeof(jobq__options) / sizeof(jobq__options[0]) <= JOBQ__OPTIONS_MAX,
               "increase JOBQ__OPTIONS_MAX");

const char *jobq__type_name(jobq__type type)
{
    static const char *const words[JOBQ__TYPES] = {
        "boolean", "integer", "bytes",   "megabytes", "seconds",  "number", "string",
        "keyword", "keyword", "backoff", "names",     "deadline", "time",
    };
    return words[type];
}

/* Returns true if `text` is the keyword of an integer option, such as "auto". */
static bool is_keyword(const jobq__option *o, const char *text)
{
    return o->type == JOBQ__TYPE_INT && o->words && text && strcmp(o->words[0], text) == 0;
}

const char *jobq__option_expects(const jobq__option *o, int kind, const char *text)
{
    enum {
        B = 1 << JOBQ_VALUE_BOOL,
        N = 1 << JOBQ_VALUE_NUMBER,
        X = 1 << JOBQ_VALUE_TEXT,
        L = 1 << JOBQ_VALUE_LIST,
        T = 1 << JOBQ_VALUE_TIME
    };
    static const struct {
        int kinds;
        const char *words;
    } accepts[JOBQ__TYPES] = {
        [JOBQ__TYPE_BOOL] = {B, "true or false"},
        [JOBQ__TYPE_INT] = {N, "a number"},
        [JOBQ__TYPE_BYTES] = {N, "a number"},
        [JOBQ__TYPE_MEGABYTES] = {N, "a number"},
        [JOBQ__TYPE_SECONDS] = {N, "a number"},
        [JOBQ__TYPE_NUMBER] = {N, "a number"},
        [JOBQ__TYPE_TEXT] = {X, "a string"},
        [JOBQ__TYPE_KEYWORD] = {X, "a string"},
        [JOBQ__TYPE_ENUM] = {X, "a string"},
        [JOBQ__TYPE_BACKOFF] = {N | X | L, "a number, a string or a list of numbers"},
        [JOBQ__TYPE_NAMES] = {X | L, "a string or a list of strings"},
        [JOBQ__TYPE_DEADLINE] = {N | X | T, "a number, a string or a time"},
        [JOBQ__TYPE_TIME] = {N | X | T, "a number, a string or a time"},
    };
    const bool accepted = accepts[o->type].kinds & 1 << kind;

    return accepted || is_keyword(o, text) ? NULL : accepts[o->type].words;
}

bool jobq_conf_describe(size_t i, const char **name_out, const char **type_out,
                        const char **range_out, const char **default_out, int *scopes_out,
                        const char **meaning_out)
{
    const jobq__option *o;

    if (i >= jobq__option_count)
        return false;
    o = &jobq__options[i];
    if (name_out)
        *name_out = o->name;
    if (type_out)
        *type_out = jobq__type_name(o->type);
    if (range_out)
        *range_out = o->range;
    if (default_out)
        *default_out = o->fallback;
    if (scopes_out)
        *scopes_out = o->scopes;
    if (meaning_out)
        *meaning_out = o->meaning;
    return true;
}
