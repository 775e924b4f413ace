/* SPDX-License-Identifier: MIT
 *
 * Checks for `jobqueue doctor`: the configuration of each master, the account's privileges and the
 * sentinels.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

enum { MAX_MASTERS = 64, REPLY_COUNT = 4, MEMORY_WARNING_PERCENT = 90 };

typedef struct {
    rds_store *store;
    jobq_diagnose_params *e;
    rds_address address;
    /* config holds appendfsync and min-replicas-to-write, or NULL if CONFIG GET is denied. */
    const char *info, *config[2];
    bool in_cluster;
} server_view;

/* ---- checks based on INFO -------------------------------------------------------------------- */

/* Returns a NUL-terminated copy of the field, or "" if it is missing. */
static const char *info_field(const server_view *v, const char *name)
{
    const jobq_slice value = jobq__redis_info(v->info, name);
    const char *copy = jobq__arena_copy(&v->store->arena, value.p, value.n);

    return copy ? copy : "";
}

static bool info_equals(const server_view *v, const char *name, const char *value)
{
    return strcmp(info_field(v, name), value) == 0;
}

/* Adds a finding. On a Cluster it starts with the server's address. */
#define REPORT(v, severity, check, advice, fmt, ...)                                          \
    ((v)->in_cluster ? jobq__add_finding((v)->e, severity, check, advice, "%s:%d: " fmt,      \
                                         (v)->address.host, (v)->address.port, ##__VA_ARGS__) \
                     : jobq__add_finding((v)->e, severity, check, advice, fmt, ##__VA_ARGS__))
#define OK JOBQ_DIAGNOSE_OK
#define NOTE JOBQ_DIAGNOSE_NOTE
#define PROBLEM JOBQ_DIAGNOSE_PROBLEM

static int check_eviction(server_view *v)
{
    const char *policy = info_field(v, "maxmemory_policy");

    if (strcmp(policy, "noeviction") == 0)
        return REPORT(v, OK, "eviction", NULL, "maxmemory-policy is noeviction");
    return REPORT(
        v, PROBLEM, "eviction",
        "set maxmemory-policy noeviction: a push is then refused when memory is short, and "
        "nothing is lost",
        "maxmemory-policy is %s: the server throws jobs away when memory is short", policy);
}

static int check_memory(server_view *v)
{
    const int64_t max = strtoll(info_field(v, "maxmemory"), NULL, 10);
    const int64_t used = strtoll(info_field(v, "used_memory"), NULL, 10);
    const char *advice = "raise maxmemory, or find out what fills it";

    if (max == 0)
        return REPORT(v, OK, "memory", NULL, "%" PRId64 " MB are used, maxmemory is not set",
                      used >> 20);
    if (used >= max)
        return REPORT(v, PROBLEM, "memory", advice,
                      "maxmemory is reached (%" PRId64 " MB): pushes are refused", max >> 20);
    if (used >= max / 100 * MEMORY_WARNING_PERCENT)
        return REPORT(v, NOTE, "memory", advice,
                      "%" PRId64 " of %" PRId64 " MB (maxmemory) are used: soon pushes are refused",
                      used >> 20, max >> 20);
    return REPORT(v, OK, "memory", NULL, "%" PRId64 " of %" PRId64 " MB (maxmemory) are used",
                  used >> 20, max >> 20);
}

static int check_durability(server_view *v)
{
    const char *sync = v->config[0];

    if (!info_equals(v, "aof_enabled", "1"))
        return REPORT(
            v, PROBLEM, "durability", "set appendonly yes and appendfsync everysec (or always)",
            "there is no append-only file: a restart loses what came after the last snapshot");
    if (!info_equals(v, "aof_last_write_status", "ok"))
        return REPORT(v, PROBLEM, "durability", "look into the server's log: is the disk full?",
                      "the last write to the append-only file failed");
    if (!sync)
        return REPORT(v, NOTE, "durability", "see to appendfsync everysec or always",
                      "there is an append-only file; when it is synced this account may not ask");
    if (strcmp(sync, "no") == 0)
        return REPORT(
            v, NOTE, "durability", "set appendfsync everysec or always",
            "appendfsync is no: a power cut loses whatever the system had not yet written");
    return REPORT(v, OK, "durability", NULL, "append-only file, appendfsync %s%s", sync,
                  strcmp(sync, "always") == 0 ? "" : " (a power cut may lose the last second)");
}

static int check_snapshots(server_view *v)
{
    if (info_equals(v, "rdb_last_bgsave_status", "ok"))
        return 0;
    return REPORT(v, PROBLEM, "snapshots", "look into the server's log: is the disk full?",
                  "the last snapshot failed: with stop-writes-on-bgsave-error the server refuses "
                  "whatever writes");
}

static int check_replicas(server_view *v)
{
    const long replicas = strtol(info_field(v, "connected_slaves"), NULL, 10);

    if (!info_equals(v, "role", "master"))
        return REPORT(v, PROBLEM, "replicas", "name the master, or use redis-sentinel://",
                      "the server is a replica: it takes no jobs");
    if (replicas == 0)
        return REPORT(v, OK, "replicas", NULL, "no replica is connected");
    if (!v->config[1] || strcmp(v->config[1], "0") != 0)
        return REPORT(v, OK, "replicas", NULL, "%ld connected, min-replicas-to-write %s", replicas,
                      v->config[1] ? v->config[1] : "unknown");
    return REPORT(
        v, NOTE, "replicas",
        "add wait_replicas=1 to the dsn, or set min-replicas-to-write 1 to limit the loss",
        "%ld connected, min-replicas-to-write 0: a failover loses what the new master had not "
        "received, and a master that is cut off goes on taking jobs that will be lost",
        replicas);
}

static int check_all(server_view *v)
{
    char name[64];
    int rc;

    jobq__redis_format_server_name(v->info, name, sizeof(name));
    rc = REPORT(v, OK, "version", NULL, "%s", name);
    rc = rc ? rc : check_eviction(v);
    rc = rc ? rc : check_memory(v);
    rc = rc ? rc : check_durability(v);
    rc = rc ? rc : check_snapshots(v);
    return rc ? rc : check_replicas(v);
}

/* ---- one server ------------------------------------------------------------------------------ */

static void add_config_get(rds_link *link, const char *name)
{
    jobq__redis_begin_command(link, 3);
    jobq__redis_add_string(link, "CONFIG");
    jobq__redis_add_string(link, "GET");
    jobq__redis_add_string(link, name);
}

static const char *config_of(const rds_value *value)
{
    return value->count == 2 && value->item[1]->p ? value->item[1]->p : NULL;
}

static int check_slots(const server_view *v, const rds_value *value)
{
    const char *state = value->p ? strstr(value->p, "cluster_state:") : NULL;

    if (!state || strncmp(state, "cluster_state:ok", 16) == 0)
        return state ? REPORT(v, OK, "cluster", NULL, "cluster_state is ok") : 0;
    return REPORT(v, PROBLEM, "cluster", "redis-cli cluster nodes shows which masters are missing",
                  "cluster_state is fail: some slots have no server");
}

static int query_and_check(server_view *v, rds_link *link)
{
    const int64_t deadline = jobq__redis_connect_deadline(v->store);
    rds_value *values[REPLY_COUNT] = {NULL};
    int rc;

    jobq__redis_begin_command(link, 1);
    jobq__redis_add_string(link, "INFO");
    add_config_get(link, "appendfsync");
    add_config_get(link, "min-replicas-to-write");
    jobq__redis_begin_command(link, 2);
    jobq__redis_add_string(link, v->in_cluster ? "CLUSTER" : "ECHO");
    jobq__redis_add_string(link, "INFO");
    rc = jobq__redis_send(link, deadline);
    rc = rc ? rc : jobq__redis_receive(link, REPLY_COUNT, values, deadline);
    if (rc < 0)
        return rc;
    if (!values[0] || values[0]->type != RDS_TEXT)
        return REPORT(v, NOTE, "version", "allow +info to let it be looked at",
                      "this account may not ask the server how it is set up");
    v->info = values[0]->p;
    v->config[0] = config_of(values[1]);
    v->config[1] = config_of(values[2]);
    rc = check_all(v);
    return rc || !v->in_cluster ? rc : check_slots(v, values[3]);
}

static int check_server(server_view *v, const rds_address *address)
{
    const int64_t deadline = jobq__redis_connect_deadline(v->store);
    const jobq_slice none = {0};
    rds_link link = {.fd = -1};
    int rc;

    if (address)
        v->address = *address;
    rc = address ? jobq__redis_connect_to(v->store, &link, false, address, deadline)
                 : jobq__redis_connect(v->store, &link, false, none, deadline);
    rc = rc ? rc : query_and_check(v, &link);
    jobq__redis_free_link(&link);
    if (rc == 0 || rc == JOBQ_ENOMEM || !address)
        return rc;
    return REPORT(v, PROBLEM, "cluster", "see why that server is not reached", "%s",
                  jobq_error_message(jobq_error_last()));
}

static int check_masters(server_view *v)
{
    rds_address masters[MAX_MASTERS];
    size_t n;
    int rc = 0;

    if (!v->in_cluster)
        return check_server(v, NULL);
    n = jobq__redis_cluster_masters(v->store, masters, MAX_MASTERS);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = check_server(v, &masters[i]);
    return rc;
}

/* ---- schema, privileges and sentinels -------------------------------------------------------- */

static int check_layout(server_view *v)
{
    rds_value *value;
    int64_t version;
    int rc;

    jobq__redis_add_prefix_command(v->store, "GET", ":schema");
    rc = jobq__redis_call(v->store, &value, RDS_READS);
    if (rc < 0)
        return rc;
    version = jobq__redis_read_version(value);
    if (version == RDS_SCHEMA)
        return jobq__add_finding(v->e, OK, "schema", NULL, "layout version %d", RDS_SCHEMA);
    if (version == RDS_SCHEMA_UNKNOWN)
        return jobq__add_finding(v->e, PROBLEM, "schema", "delete the keys or use another prefix",
                                 "the keys were created by a pre-release version of jobqueue");
    if (version > RDS_SCHEMA)
        return jobq__add_finding(v->e, PROBLEM, "schema", "update the library",
                                 "the layout is version %" PRId64 ", this library knows up to %d",
                                 version, RDS_SCHEMA);
    return jobq__add_finding(
        v->e, version ? PROBLEM : NOTE, "schema", "run `jobqueue migrate`",
        version ? "the layout is version %" PRId64 ", this library needs %d"
                : "there is no jobqueue under this prefix yet (version %" PRId64 " of %d)",
        version, RDS_SCHEMA);
}

static int check_privileges(server_view *v)
{
    rds_store *store = v->store;
    rds_value *value;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_CHECK_PRIVILEGES, NULL, 0, 0);
    rc = jobq__redis_round_trip(store, &value, 1, RDS_READS);
    if (rc < 0)
        return rc;
    if (value->type == RDS_ERROR) {
        jobq__redis_reply_error(store, value);
        return jobq__add_finding(v->e, PROBLEM, "rights",
                                 "doc/operations/redis.md says what it needs", "%s",
                                 jobq_error_message(jobq_error_last()));
    }
    if (value->count == 0)
        return jobq__add_finding(v->e, OK, "rights", NULL, "the account may do what it has to");
    jobq__buf_reset(&store->scratch);
    for (size_t i = 0; i < value->count; i++)
        jobq__buf_addf(&store->scratch, "%s%.*s", i ? ", " : "",
                       (int)strcspn(value->item[i]->p ? value->item[i]->p : "", ":"),
                       value->item[i]->p ? value->item[i]->p : "");
    jobq__buf_addc(&store->scratch, '\0');
    if (store->scratch.failed)
        return jobq__error_nomem();
    return jobq__add_finding(v->e, PROBLEM, "rights",
                             "allow the account +@read +@write +@scripting +@connection +@pubsub "
                             "+select +info +time ~{PREFIX* &{PREFIX*",
                             "the account may not do: %s", store->scratch.p);
}

static int check_sentinels(server_view *v)
{
    size_t asked = 0, silent = 0;
    char message[200];
    int rc = jobq__redis_check_quorum(v->store->config, &asked, &silent, message, sizeof(message),
                                      jobq__redis_connect_deadline(v->store));

    if (silent > 0)
        jobq__add_finding(v->e, NOTE, "sentinel", "see why they are not reached",
                          "%zu of %zu sentinels of the dsn do not answer", silent, asked);
    if (rc == 0)
        return jobq__add_finding(v->e, OK, "sentinel", NULL, "%s", message);
    return jobq__add_finding(
        v->e, PROBLEM, "sentinel",
        "start as many sentinels as the quorum needs: without it nobody takes over", "%s", message);
}

int jobq__redis_diagnose(void *handle, jobq_diagnose_params *e)
{
    rds_store *store = handle;
    server_view v = {.store = store, .e = e, .in_cluster = store->cluster != NULL};
    int rc = jobq__redis_ensure_connected(store);

    rc = rc ? rc : check_layout(&v);
    rc = rc ? rc : check_masters(&v);
    rc = rc ? rc : check_privileges(&v);
    return rc || !store->sentinel ? rc : check_sentinels(&v);
}
