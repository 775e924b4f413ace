/* SPDX-License-Identifier: MIT
 *
 * Round trips on the command connection, script calls, and the mapping of error replies.
 */
#include <ctype.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"

/* ---- error replies --------------------------------------------------------------------------- */

/* ACL errors inside a script, as worded by Redis up to 7.0 and by later versions. */
#define NOT_ALLOWED "The user executing the script can't"
#define ACL_FAILURE "ERR ACL failure in script"
#define ACL_ADVICE                                                                                 \
    " (an account needs +@read +@write +@scripting +@connection +@pubsub +select +info +time, on " \
    "a "                                                                                           \
    "Cluster +cluster, the keys ~{PREFIX* and the channels &{PREFIX*)"

/* The prefix that includes/user_script.lua gives to errors in a user statement. */
#define USER_SCRIPT_ERROR "USERSCRIPT"

/* The first match wins. A pattern that contains a space may occur anywhere in the message. */
static const struct {
    const char *pattern;
    int code, flags;
    bool reconnect;
} error_map[] = {
    {"READONLY", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* failover: ask again for the master */
    {"LOADING", JOBQ_EIO, JOBQ__RETRYABLE, false},
    {"MASTERDOWN", JOBQ_EIO, JOBQ__RETRYABLE, true},
    {"CLUSTERDOWN", JOBQ_EIO, JOBQ__RETRYABLE, true},
    {"TRYAGAIN", JOBQ_EIO, JOBQ__RETRYABLE, false},
    {"UNBLOCKED", JOBQ_EIO, JOBQ__RETRYABLE, true},
    {"OOM", JOBQ_EIO, JOBQ__RETRYABLE, false},
    {"MISCONF", JOBQ_EIO, JOBQ__RETRYABLE, false}, /* the disk is full */
    {"NOREPLICAS", JOBQ_EIO, JOBQ__RETRYABLE, false},
    {"BUSY", JOBQ_EBUSY, JOBQ__RETRYABLE, false},
    {USER_SCRIPT_ERROR, JOBQ_EINVAL, 0, false}, /* invalid user statement */
    {"NOSCRIPT", JOBQ_EIO, JOBQ__RETRYABLE, false},
    {"NOAUTH", JOBQ_ECONF, JOBQ__FATAL, true},
    {"WRONGPASS", JOBQ_ECONF, JOBQ__FATAL, true},
    {"NOPERM", JOBQ_ECONF, JOBQ__FATAL, true},
    {NOT_ALLOWED, JOBQ_ECONF, JOBQ__FATAL, true},
    {ACL_FAILURE, JOBQ_ECONF, JOBQ__FATAL, true},
    {"MOVED", JOBQ_EIO, JOBQ__RETRYABLE, true}, /* redirects timed out */
    {"ASK", JOBQ_EIO, JOBQ__RETRYABLE, true},
    {"CROSSSLOT", JOBQ_ECONF, JOBQ__FATAL, true},
    {"ERR max number of clients", JOBQ_ECONNECT, JOBQ__RETRYABLE, true},
    {"ERR AUTH", JOBQ_ECONF, JOBQ__FATAL, true},
    {"ERR Client sent AUTH", JOBQ_ECONF, JOBQ__FATAL, true},
    {"ERR invalid password", JOBQ_ECONF, JOBQ__FATAL, true},
    {"ERR DB index", JOBQ_ECONF, JOBQ__FATAL, true},
    {"ERR invalid DB index", JOBQ_ECONF, JOBQ__FATAL, true},
    {"", JOBQ_EPROTO, 0, false},
};

/* Redis 6 wraps errors in scripts: "ERR Error running script ... -OOM command not allowed". */
static bool error_matches(const char *text, const char *pattern)
{
    size_t n = strlen(pattern);
    const char *inner;

    if (strncmp(text, pattern, n) == 0 && (n == 0 || !isupper((unsigned char)text[n])))
        return true;
    if (strchr(pattern, ' ') && strncmp(text, "ERR ", 4) == 0 && strstr(text, pattern))
        return true;
    inner = strstr(text, ": -");
    return inner && n > 0 && strncmp(inner + 3, pattern, n) == 0;
}

static bool is_redirect(const char *text)
{
    return error_matches(text, "MOVED") || error_matches(text, "ASK");
}

static bool is_permission_error(const char *text)
{
    return error_matches(text, "NOPERM") || error_matches(text, NOT_ALLOWED) ||
           error_matches(text, ACL_FAILURE);
}

/* Redis 7 appends the script's hash and a line number to an error. */
static size_t length_without_location(const char *text)
{
    static const char pattern[] = " script: ";

    for (const char *p = strstr(text, pattern); p; p = strstr(p + 1, pattern))
        if (strspn(p + sizeof(pattern) - 1, "0123456789abcdef") == 40)
            return (size_t)(p - text);
    return strlen(text);
}

int jobq__redis_reply_error(rds_store *store, const rds_value *value)
{
    const char *text = value->type == RDS_ERROR ? value->p : "an answer that makes no sense";
    int n = (int)length_without_location(text);
    size_t i = 0;

    while (!error_matches(text, error_map[i].pattern))
        i++;
    if (error_matches(text, USER_SCRIPT_ERROR) && n > (int)sizeof(USER_SCRIPT_ERROR)) {
        text += sizeof(USER_SCRIPT_ERROR);
        n -= (int)sizeof(USER_SCRIPT_ERROR);
    }
    if (error_map[i].reconnect)
        jobq__redis_disconnect(store);
    if (!store->cluster && is_redirect(text))
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "redis", 0,
                                      "redis: %s (the server is part of a Redis Cluster: write "
                                      "redis-cluster://)",
                                      text);
    return jobq__error_set_driver(error_map[i].code, error_map[i].flags, "redis", 0,
                                  "redis: %.*s%s", n, text,
                                  is_permission_error(text) ? ACL_ADVICE : "");
}

int jobq__redis_protocol_error(rds_store *store)
{
    jobq__redis_disconnect(store);
    return jobq__error_set_driver(JOBQ_EPROTO, 0, "redis", 0,
                                  "redis: the server answered something that makes no sense");
}

/* ---- scripts --------------------------------------------------------------------------------- */

/* While a slot migrates, a queue's keys are split between two nodes and a script must run on
 * neither. Declaring a second key that never exists makes the servers reject the call
 * (TRYAGAIN). */
static void add_migration_guard(rds_store *store)
{
    jobq__buf_addc(&store->scratch, '!');
    jobq__redis_add_arg(&store->link, store->scratch.p, store->scratch.n);
}

void jobq__redis_begin_script(rds_store *store, rds_script_id id, const jobq_slice *queues,
                              size_t n, size_t argc)
{
    rds_link *link = &store->link;
    size_t keys = n ? n : 1, all = keys + (store->cluster != NULL);

    jobq__redis_begin_command(link, 3 + all + argc);
    jobq__redis_add_string(link, "EVALSHA");
    jobq__redis_add_string(link, jobq__redis_script_hash(&store->script_hashes, id));
    jobq__redis_add_int(link, (int64_t)all);
    for (size_t i = 0; i < keys; i++) {
        jobq__buf_reset(&store->scratch);
        if (n)
            jobq__redis_add_base(store, &store->scratch, queues[i]);
        else
            jobq__buf_add(&store->scratch, store->base.p, store->base.n);
        jobq__redis_add_arg(link, store->scratch.p, store->scratch.n);
    }
    if (store->cluster)
        add_migration_guard(store);
    if (store->scratch.failed)
        link->out.failed = true;
}

void jobq__redis_add_prefix_key(rds_store *store, const char *key)
{
    jobq__buf *out = &store->scratch;

    jobq__buf_reset(out);
    jobq__buf_add(out, store->base.p, store->base.n);
    jobq__buf_adds(out, key ? key : "");
    if (out->failed || !key)
        store->link.out.failed = true;
    jobq__redis_add_arg(&store->link, out->p, out->n);
}

void jobq__redis_add_queue_key(rds_store *store, jobq_slice queue, const char *suffix)
{
    jobq__buf_reset(&store->scratch);
    jobq__redis_add_base(store, &store->scratch, queue);
    jobq__buf_adds(&store->scratch, suffix);
    if (store->scratch.failed)
        store->link.out.failed = true;
    jobq__redis_add_arg(&store->link, store->scratch.p, store->scratch.n);
}

void jobq__redis_add_prefix_command(rds_store *store, const char *command, const char *key)
{
    jobq__redis_begin_command(&store->link, 2);
    jobq__redis_add_string(&store->link, command);
    jobq__redis_add_prefix_key(store, key);
}

/* ---- round trips ----------------------------------------------------------------------------- */

/* Handles a failed round trip. Commands that were already sent may have been executed. */
static int fail_round_trip(rds_store *store, int rc, int kind)
{
    bool sent = store->link.out_sent > 0;
    struct jobq_error cause;

    jobq__error_save(&cause);
    jobq__redis_disconnect(store);
    jobq__error_restore(&cause);
    if (kind != RDS_WRITES || !sent || rc == JOBQ_ENOMEM)
        return rc;
    return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, "redis", cause.native,
                                  "%s (it may have been done or not)", cause.message);
}

static int send_and_receive(rds_store *store, rds_value **values, size_t n)
{
    int64_t deadline = jobq__clock_mono_ms() + store->config->read_timeout_ms;
    int rc = jobq__redis_send(&store->link, deadline);

    return rc < 0 ? rc : jobq__redis_receive(&store->link, n, values, deadline);
}

static bool lacks_script(const rds_value *value)
{
    return value->type == RDS_ERROR && strncmp(value->p, "NOSCRIPT", 8) == 0;
}

/* Loads the scripts and resends the commands that failed with NOSCRIPT. If loading fails, its error
 * becomes their reply. */
static int load_scripts_and_retry(rds_store *store, rds_value **values, size_t n)
{
    rds_link *link = &store->link;
    rds_value *replies[RDS_SCRIPTS];
    jobq__buf sent = link->out;
    size_t again = 0, *starts = jobq__arena_copy(&store->arena, link->starts, n * sizeof(*starts));
    rds_value **second = jobq__arena_alloc(&store->arena, n * sizeof(rds_value *));
    int rc = 0;

    if (!starts || !second)
        return jobq__error_nomem();
    memset(&link->out, 0, sizeof(link->out));
    jobq__redis_reset_pipeline(link);
    jobq__redis_add_script_loads(link);
    for (size_t i = 0; i < n && rc == 0; i++)
        if (lacks_script(values[i])) {
            size_t end = i + 1 < n ? starts[i + 1] : sent.n;

            jobq__buf_add(&link->out, sent.p + starts[i], end - starts[i]);
            again++;
        }
    jobq__buf_free(&sent);
    if (rc == 0)
        rc = send_and_receive(store, replies, RDS_SCRIPTS);
    if (rc == 0)
        rc = jobq__redis_receive(link, again, second,
                                 jobq__clock_mono_ms() + store->config->read_timeout_ms);
    for (size_t i = 0, k = 0; i < n && rc == 0; i++)
        if (lacks_script(values[i]))
            values[i] = replies[0]->type == RDS_ERROR ? replies[0] : second[k++];
    return rc;
}

int jobq__redis_round_trip(rds_store *store, rds_value **values, size_t n, int kind)
{
    bool lacking = false;
    int rc;

    jobq__arena_reset(&store->link.arena);
    rc = store->cluster ? jobq__redis_cluster_round_trip(store, values, n)
                        : send_and_receive(store, values, n);
    for (size_t i = 0; i < n && rc == 0 && !store->cluster; i++)
        lacking = lacking || lacks_script(values[i]);
    if (rc == 0 && lacking)
        rc = load_scripts_and_retry(store, values, n);
    if (rc < 0)
        return fail_round_trip(store, rc, kind);
    jobq__redis_reset_pipeline(&store->link);
    return 0;
}

int jobq__redis_flush(rds_store *store, rds_value ***values_out, int kind)
{
    const size_t n = store->link.commands;
    rds_value **values = jobq__arena_alloc(&store->arena, (n + 1) * sizeof(rds_value *));
    int rc;

    if (!values || store->link.out.failed)
        return jobq__error_nomem();
    if (values_out)
        *values_out = values;
    rc = n ? jobq__redis_round_trip(store, values, n, kind) : 0;
    for (size_t i = 0; i < n && rc == 0; i++)
        if (values[i]->type == RDS_ERROR)
            rc = jobq__redis_reply_error(store, values[i]);
    return rc;
}

int jobq__redis_call(rds_store *store, rds_value **value_out, int kind)
{
    int rc = jobq__redis_round_trip(store, value_out, 1, kind);

    if (rc < 0)
        return rc;
    return (*value_out)->type == RDS_ERROR ? jobq__redis_reply_error(store, *value_out) : 0;
}
