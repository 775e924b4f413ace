/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the Redis driver. Jobs are stored in streams, one per queue and priority,
 * each with one consumer group; doc/operations/redis.md lists the keys. Jobs are reserved with a plain
 * XREADGROUP (the "native read") where possible. Operations that must be atomic are Lua scripts
 * (scripts/). On a Cluster all keys of a queue are in one slot.
 *
 * A handle has one command connection and, once it has waited, one subscription for wake-ups. On a
 * Cluster it has both for each master that it uses.
 */
#ifndef JOBQ_DRIVER_REDIS_H
#define JOBQ_DRIVER_REDIS_H

#include <sys/types.h>

#include "driver/common.h"
#include "driver/queue_tag.h"
#include "driver/redis/scripts.h"

enum {
    RDS_READY,
    RDS_DELAYED,
    RDS_RESERVED,
    RDS_DONE,
    RDS_DEAD,                /* the values of jobq_record.state */
    RDS_SCHEMA = 1,          /* version of the key layout */
    RDS_SCHEMA_UNKNOWN = -1, /* the schema key was not written by a released version */
    RDS_BATCH = 1000,
    RDS_PRIORITIES = 10,
};

/* The earlier of two times, where 0 means never. */
static inline int64_t jobq__redis_earliest(int64_t a, int64_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

/* ---- replies and the connection (reply.c, transport.c, tls.c) -------------------------------- */

typedef enum { RDS_TEXT, RDS_STATUS, RDS_ERROR, RDS_INTEGER, RDS_LIST, RDS_NIL } rds_type;

typedef struct rds_value {
    rds_type type;
    int64_t integer;
    const char *p; /* NUL-terminated string, status or error; NULL for other types */
    size_t n;      /* length of p */
    struct rds_value **item;
    size_t count; /* number of items; 0 unless this is a list */
} rds_value;

typedef struct rds_tls rds_tls;

typedef struct {
    int fd; /* -1 = not connected */
    rds_tls *tls;
    void *reader;      /* hiredis' redisReader */
    jobq__arena arena; /* holds the replies until the next round trip */
    bool arena_failed;
    jobq__buf out;   /* pipelined commands, kept until their replies arrive */
    size_t out_sent; /* bytes of `out` already sent */
    size_t *starts;  /* offset of each command in `out` */
    size_t commands, commands_capacity;
} rds_link;

void *jobq__redis_reader_new(rds_link *link); /* NULL if out of memory */
void jobq__redis_reader_free(void *reader);
int jobq__redis_reader_feed(void *reader, const char *p, size_t n);
/* Returns 1 for a reply, 0 if more input is needed, or -1 for a protocol or allocation error. */
int jobq__redis_reader_next(void *reader, rds_value **value_out);

typedef struct {
    char host[256]; /* or the path of a Unix socket, with port 0 */
    int port;
} rds_address;

static inline bool jobq__redis_same_address(const rds_address *a, const rds_address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* Connects and performs the TLS handshake, if any. Deadlines are on the monotonic clock. */
int jobq__redis_dial(const jobq_driver_config *config, const rds_address *address, rds_link *link,
                     int64_t deadline_ms);
void jobq__redis_close_link(rds_link *link); /* also discards pipelined commands */
bool jobq__redis_is_stale(rds_link *link);   /* true if the server closed an idle connection */

/* Starts a command. The caller then adds exactly `argc` arguments, the command name first. */
void jobq__redis_begin_command(rds_link *link, size_t argc);
void jobq__redis_add_arg(rds_link *link, const void *p, size_t n);
void jobq__redis_add_string(rds_link *link, const char *text);
void jobq__redis_add_int(rds_link *link, int64_t n);

/* Sends the pipelined commands. */
int jobq__redis_send(rds_link *link, int64_t deadline_ms);
/* Reads n replies. Signals do not interrupt it. */
int jobq__redis_receive(rds_link *link, size_t n, rds_value **values, int64_t deadline_ms);
/* Reads one reply without blocking. Returns 1, 0 if none has arrived, or an error. */
int jobq__redis_try_receive(rds_link *link, rds_value **value_out);
/* Empties the pipeline. */
void jobq__redis_reset_pipeline(rds_link *link);

/* Pipelines SCRIPT LOAD for every script. */
void jobq__redis_add_script_loads(rds_link *link);

/* sentinel.c */
int jobq__redis_check_sentinels(const jobq_driver_config *config);
typedef struct rds_sentinels rds_sentinels;
/* NULL if out of memory */
rds_sentinels *jobq__redis_sentinels_new(const jobq_driver_config *config);
void jobq__redis_sentinels_free(rds_sentinels *sentinels);
/* Asks the sentinels for the master, waiting briefly for a failover that is in progress. */
int jobq__redis_find_master(rds_sentinels *sentinels, rds_address *out, int64_t deadline_ms);
/* Whether the master may have changed since the last jobq__redis_find_master(). Does not block. */
bool jobq__redis_master_needs_check(rds_sentinels *sentinels);
/* Checks whether the sentinels have a quorum for a failover. Returns 0 or JOBQ_ECONNECT, and in
 * both cases writes their reply to `message`. */
int jobq__redis_check_quorum(const jobq_driver_config *config, size_t *asked_out,
                             size_t *silent_out, char *message, size_t size, int64_t deadline_ms);

/* tls.c: non-blocking. */
int jobq__redis_tls_start(const jobq_driver_config *config, const char *host, rds_link *link,
                          int64_t deadline_ms);
void jobq__redis_tls_end(rds_tls *tls);
/* Like send() and recv(). After EAGAIN, *events_out holds the events to poll for. */
ssize_t jobq__redis_tls_write(rds_tls *tls, const void *p, size_t n, short *events_out);
ssize_t jobq__redis_tls_read(rds_tls *tls, void *p, size_t n, short *events_out);
bool jobq__redis_tls_pending(rds_tls *tls);

/* ---- the store (connect.c, call.c) ----------------------------------------------------------- */

/* The stream that the next reservation reads natively. */
typedef struct {
    bool known;
    size_t queue; /* index into the caller's list of queues */
    uint8_t priority;
    size_t queue_count;
    uint32_t queues_hash;
    int64_t body_bytes; /* mean body size in the last reservation */
    /* A plain XREADGROUP cannot limit bytes or skip its turn. It is not used while a queue has large
     * jobs, or returned jobs that go first. */
    bool script_only;
} rds_native_stream;

/* A connection that blocks on a queue's stream of finished jobs. */
typedef struct {
    rds_link link;
    bool read_pending;         /* an XREAD is outstanding */
    uint32_t queue;            /* hash of the queue being read */
    uint32_t connection_count; /* the store's value when this connection was opened */
    int64_t until_ms;          /* monotonic deadline for the reply */
} rds_finished_reader;

typedef struct rds_waiter rds_waiter;
typedef struct rds_cluster rds_cluster;
typedef struct rds_known rds_known;

typedef struct {
    const jobq_driver_config *config;
    jobq__buf base;          /* "{prefix}" */
    rds_link link;           /* command connection; on a Cluster only a buffer */
    rds_waiter *waiter;      /* wait.c */
    rds_cluster *cluster;    /* NULL for a single server */
    rds_known *known;        /* workers and queues that this handle serves; known.c */
    rds_sentinels *sentinel; /* NULL without Sentinel */
    rds_address master;      /* as the sentinels last named it */
    int64_t wait_replicas;   /* replicas that must acknowledge a push */
    int database;
    int64_t version; /* key layout version; 0 = not created yet */
    bool checked;
    uint32_t connection_count; /* number of command connections opened so far */
    int64_t started_at_ms;     /* server start time, on the server's clock */
    int64_t control;           /* last control version seen */
    int64_t next_due_ms;       /* last known time of the next maintenance; 0 = none */
    rds_native_stream current;
    bool tasks_overdue;       /* the last renewal found a maintenance schedule behind */
    rds_finished_reader ends; /* await.c */
    int64_t repaired_ms;      /* monotonic time of the last repair; 0 = never */
    rds_script_hashes script_hashes;
    jobq__buf scratch;
    jobq__arena arena; /* reset at the start of each operation */
} rds_store;

int jobq__redis_open(const jobq_driver_config *config, void **store_out);
void jobq__redis_close(void *handle);

/* Connects if necessary, and resets the pipeline and the store's arena. */
int jobq__redis_ensure_connected(rds_store *store);
/* Does the same and also checks the schema version. */
int jobq__redis_begin_operation(rds_store *store);
void jobq__redis_free_link(rds_link *link);
/* The address of the server that has `key`. The key matters only on a Cluster. */
int jobq__redis_address_of(rds_store *store, jobq_slice key, rds_address *out);
/* Connects and authenticates. `first` marks a command connection, which also checks the server. */
int jobq__redis_connect(rds_store *store, rds_link *link, bool first, jobq_slice key,
                        int64_t deadline_ms);
int jobq__redis_connect_to(rds_store *store, rds_link *link, bool first, const rds_address *address,
                           int64_t deadline_ms);
int64_t jobq__redis_connect_deadline(const rds_store *store);
void jobq__redis_disconnect(rds_store *store); /* closes the command connections */
bool jobq__redis_is_connected(const rds_store *store);

/* ---- server information (server.c) ----------------------------------------------------------- */

/* Returns a field of an INFO reply, or an empty slice if it is missing. */
jobq_slice jobq__redis_info(const char *info, const char *name);
/* Formats the product and version, such as "Redis 7.0.15" or "Valkey 8.1.1". */
void jobq__redis_format_server_name(const char *info, char *out, size_t size);
/* Validates the server's version and mode and records its start time. The check is skipped if the
 * account may not run INFO. */
int jobq__redis_check_server(rds_store *store, const rds_value *info, const rds_value *time);

/* driver.c */
extern const jobq_driver jobq__redis_driver, jobq__redis_cluster_driver;

enum { RDS_READS = 0, RDS_WRITES = 1 };
/* Sends the pipeline and reads `n` replies, which may be error replies. Scripts that the server has
 * not cached are loaded and retried. With RDS_WRITES, a lost reply is reported as JOBQ_EUNKNOWN. */
int jobq__redis_round_trip(rds_store *store, rds_value **values, size_t n, int kind);
/* Sends all pipelined commands. Any error reply is an error. values_out may be NULL. */
int jobq__redis_flush(rds_store *store, rds_value ***values_out, int kind);
/* Sends a single command. An error reply is returned as an error. */
int jobq__redis_call(rds_store *store, rds_value **value_out, int kind);
/* Starts an EVALSHA whose keys are the base keys of `queues` (at most one on a Cluster), or the
 * prefix key if n is 0. The caller then adds `argc` arguments. */
void jobq__redis_begin_script(rds_store *store, rds_script_id id, const jobq_slice *queues,
                              size_t n, size_t argc);
/* Pipeline `command {prefix}key`, or add only that key as an argument. */
void jobq__redis_add_prefix_command(rds_store *store, const char *command, const char *key);
void jobq__redis_add_prefix_key(rds_store *store, const char *key);
/* Adds the key of a queue with the given suffix as an argument. */
void jobq__redis_add_queue_key(rds_store *store, jobq_slice queue, const char *suffix);
/* Converts an error reply to a library error, and disconnects if reconnecting could help. */
int jobq__redis_reply_error(rds_store *store, const rds_value *value);
int jobq__redis_protocol_error(rds_store *store); /* disconnects and returns JOBQ_EPROTO */

/* ---- operations on many queues (queues.c) ---------------------------------------------------- */

typedef struct {
    jobq_slice *names; /* in the store's arena */
    size_t count;
} rds_names;
/* Copies a list reply into the store's arena, where it outlives the next round trip. */
int jobq__redis_copy_names(rds_store *store, const rds_value *list, rds_names *out);
/* Reads the queue names in a sorted set of the prefix, such as ":queues". */
int jobq__redis_read_queue_set(rds_store *store, const char *key, rds_names *out);

/* Callbacks for running a script on many queues in one round trip. */
typedef struct {
    void (*add_script)(rds_store *store, const jobq_slice *queues, size_t n, void *context);
    int (*read)(rds_store *store, const jobq_slice *queues, size_t n, const rds_value *reply,
                void *context);
    bool multi_queue; /* one call may cover several queues, except on a Cluster */
    /* The number of commands already in the pipeline, and the callback for their replies. */
    size_t before;
    int (*read_before)(rds_store *store, rds_value **values, void *context);
    int kind; /* RDS_READS, RDS_WRITES */
} rds_visitor;
int jobq__redis_visit_queues(rds_store *store, const rds_visitor *visit, const rds_names *queues,
                             void *context);
/* A `read` callback that ignores the reply. */
int jobq__redis_ignore_reply(rds_store *store, const jobq_slice *queues, size_t n,
                             const rds_value *reply, void *context);

/* ---- from a job id to its queue (routes.c) --------------------------------------------------- */

typedef struct {
    rds_names queues;
    size_t *id_index; /* for each entry of `queues`, the id that it may hold */
} rds_routes;
/* Finds the queues that may hold each id, normally one. The result is in the store's arena.
 * Commands that are already pipelined are sent in the same round trip. */
int jobq__redis_route(rds_store *store, const jobq_slice *ids, size_t n, rds_routes *out);
/* Pipelines register_queues.lua. The caller then adds `count` entries; an entry's id may be absent. */
void jobq__redis_begin_register(rds_store *store, size_t count);
void jobq__redis_add_registration(rds_store *store, jobq_slice queue, jobq_slice id);
/* Pipelines a command that makes a queue due for maintenance. */
void jobq__redis_schedule(rds_store *store, jobq_slice queue);

/* ---- workers and queues of this handle (known.c) --------------------------------------------- */

typedef struct {
    char *id;
    size_t n;
    int64_t lease_ms, until_ms; /* from the last renewal, in server time; 0 = none */
    bool complete;              /* all queues in which it may have reserved jobs are known */
    size_t tracked;             /* how many of the known queues track_worker.lua has recorded */
} rds_worker;
/* NULL if the worker is unknown or cannot be allocated */
rds_worker *jobq__redis_worker(rds_store *store, jobq_slice id, bool make);
int jobq__redis_track_queues(rds_store *store, const jobq_slice *queues, size_t n);
void jobq__redis_known_queues(const rds_store *store, rds_names *out); /* borrowed */
void jobq__redis_known_free(rds_known *known);

/* keys.c */
void jobq__redis_add_base(const rds_store *store, jobq__buf *out, jobq_slice queue);
uint32_t jobq__redis_hash(jobq_slice queue);

/* ---- Cluster (cluster.c, slots.c) ------------------------------------------------------------ */

int jobq__redis_cluster_open(rds_store *store);
void jobq__redis_cluster_free(rds_cluster *cluster);
/* Loads the slot table if necessary. Masters are connected only when a command needs them. */
int jobq__redis_cluster_ready(rds_store *store);
/* Closes all connections and invalidates the slot table. */
void jobq__redis_cluster_disconnect(rds_store *store);
bool jobq__redis_cluster_is_up(const rds_store *store);
/* Sends each pipelined command to the master that owns its key, and collects the replies. */
int jobq__redis_cluster_round_trip(rds_store *store, rds_value **values, size_t n);
int jobq__redis_cluster_address(rds_store *store, jobq_slice key, rds_address *out);
size_t jobq__redis_cluster_masters(const rds_store *store, rds_address *out, size_t max);
/* If the reply indicates a topology change, invalidates the slot table and returns true. */
bool jobq__redis_cluster_check_redirect(rds_store *store, const rds_value *value);

enum { RDS_SLOTS = 16384 };
int jobq__redis_slot(const char *key, size_t n);
/* Returns the key of an encoded command: its first argument that starts with a brace. */
jobq_slice jobq__redis_key_of(const char *command, size_t n);
/* Consumes the next "host:port" or "[ipv6]:port" of a list. Returns false if it is invalid. */
bool jobq__redis_next_address(const char **list, int default_port, rds_address *out);

/* Iterates over a list reply. Reading past the end yields 0 or an empty string. */
typedef struct {
    const rds_value *list;
    size_t at;
} rds_walk;
bool jobq__redis_has_next(const rds_walk *walk);
int64_t jobq__redis_next_int(rds_walk *walk);
jobq_slice jobq__redis_next_string(rds_walk *walk);
int64_t jobq__redis_next_time(rds_walk *walk); /* converts a TIME reply to milliseconds */

/* ---- jobs (job.c) ---------------------------------------------------------------------------- */

/* Flags of an encoded job; scripts/includes/job.lua describes the format. */
enum { RDS_CUSTOM_ID = 1, RDS_UNIQUE = 2, RDS_HEADER = 4, RDS_BODY = 8 };
/* Additional flags of a lease token: the job has the metadata field s, or was rescued. */
enum { RDS_HAS_METADATA = 16, RDS_RESCUED = 32 };

typedef struct {
    uint64_t ms, seq;
} rds_entry;
bool jobq__redis_parse_entry_id(jobq_slice text, rds_entry *out);

typedef struct {
    rds_entry entry;
    uint32_t count, queue; /* delivery count of the entry; hash of the queue name */
    uint8_t priority, flags;
} rds_token;
jobq_lease_token jobq__redis_token(const rds_token *parts);
rds_token jobq__redis_token_parts(jobq_lease_token token);

/* The encoded fields of a job. */
typedef struct {
    /* `mark` holds the counters of a rescued job. `entry` is empty unless the job is in a
     * stream. */
    jobq_slice j, s, mark, entry;
    uint8_t priority;
    int64_t count;
    uint8_t cancel_request; /* JOBQ_CANCEL_* requested while the job was reserved */
} rds_stored;
/* Decodes a job into `r` and its token flags into *flags_out. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_read_job(const rds_stored *stored, bool keys_only, jobq_batch *out, jobq_record *r,
                         uint8_t *flags_out);
void jobq__redis_write_job(jobq__buf *out, const jobq_push *item);
/* The number of script arguments for one push item. */
enum { RDS_ITEM_ARGS = 7 };
void jobq__redis_add_item(rds_store *store, const jobq_push *item);
/* Adds an item that may replace the owner of its unique key (push_checked.lua). */
void jobq__redis_add_replacing(rds_store *store, const jobq_push *item);
void jobq__redis_add_checked_push(rds_store *store, jobq_push *const *items, size_t n,
                                  bool registered);
/* Adds the parameters of a user statement as arguments. */
void jobq__redis_add_params(rds_store *store, const jobq_statement *statement);

/* ---- operations ------------------------------------------------------------------------------ */

int jobq__redis_schema(void *handle);
/* Parses the reply to GET {prefix}:schema. */
int64_t jobq__redis_read_version(const rds_value *value);
int64_t jobq__redis_number_of(const rds_value *value); /* 0 if it is not a number */
int jobq__redis_push(void *handle, jobq_push *items, size_t n);
int jobq__redis_exchange(void *handle, jobq_exchange *x);
int jobq__redis_renew(void *handle, jobq_renewal *r);
int jobq__redis_deregister(void *handle, jobq_slice worker);
int jobq__redis_list_reserved(void *handle, jobq_slice worker, jobq_batch *out);
int jobq__redis_workers(void *handle, jobq_batch *out);
int jobq__redis_wait(void *handle, const jobq_wait *w);
void jobq__redis_waiter_free(rds_waiter *waiter);
/* Pipelines the scripts that take this handle off the idle lists, and returns their number. */
size_t jobq__redis_end_idle(rds_store *store);
int jobq__redis_maintain(void *handle, jobq_maintenance *m);
int jobq__redis_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out);
int jobq__redis_list(void *handle, jobq_list_params *l);
int jobq__redis_counts(void *handle, jobq_slice queue, jobq_counts *counts_out);
int jobq__redis_queues(void *handle, jobq_batch *out);
int jobq__redis_update_dead(void *handle, jobq_update_dead_params *m);
int jobq__redis_control(void *handle, jobq_control *c);
int jobq__redis_cancel(void *handle, jobq_cancel_params *c);
int jobq__redis_clear_queue(void *handle, jobq_clear_params *c);
int jobq__redis_capacity(void *handle, jobq_capacity_params *l);
int jobq__redis_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n);
int jobq__redis_read_metrics(void *handle, jobq_read_metrics_params *m);
int jobq__redis_audit(void *handle, jobq_audit *a);
int jobq__redis_diagnose(void *handle, jobq_diagnose_params *e);
int jobq__redis_execute_fenced(void *handle, jobq_fenced_params *e);
int jobq__redis_await(rds_store *store, const jobq_wait *w); /* waits for one job to finish */
int jobq__redis_now(void *handle, int64_t *now_ms_out);
int jobq__redis_read_clock(rds_store *store, int64_t *now_ms_out); /* requires a connection */

#endif
