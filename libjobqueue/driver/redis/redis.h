/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the Redis driver, in sections by source file. Unless noted, an int result
 * is 0 or an error code.
 *
 * Ready and reserved jobs are in Redis streams. Streams 0 to 9 of a queue hold its jobs by
 * priority. Streams 10 to 19 do the same for jobs that have waited for a rate or concurrency limit,
 * and go first. A queue's keys start with "{prefix:queue}", so a Cluster keeps them in one hash
 * slot. Store-wide keys start with "{prefix}". doc/operations/redis.md lists all keys.
 *
 * Operations that must be atomic are Lua scripts (scripts/). A typical operation calls:
 *
 *     jobq__redis_begin_operation   to connect if necessary
 *     jobq__redis_begin_script      to start a command in the pipeline, a local buffer
 *     jobq__redis_add_*             for each argument
 *     jobq__redis_call              to send the pipeline and read the reply
 *
 * A handle (rds_store) has one connection for commands, and one for waiting until jobs arrive. On a
 * Cluster it has both for each master that it uses.
 *
 * A worker holds a lease in each queue from which it reserves jobs, and renews it with heartbeats.
 * Periodic "maintenance" makes the jobs of expired leases ready again ("rescues" them), makes due
 * delayed jobs ready, and deletes expired jobs.
 */
#ifndef JOBQ_DRIVER_REDIS_H
#define JOBQ_DRIVER_REDIS_H

#include "driver/common.h"
#include "driver/queue_tag.h"
#include "driver/redis/client/conn.h"
#include "driver/redis/constants.h"
#include "driver/redis/scripts.h"
#include "driver/schema.h"

enum { RDS_DEFAULT_PORT = 6379 };

/* The ACL rules that an account needs. */
#define RDS_PRIVILEGES                                                                  \
    "+@read +@write +@scripting +@connection +@pubsub -@dangerous +select +info +time " \
    "~{PREFIX* &{PREFIX*"

/* ---- the store ------------------------------------------------------------------------------- */

typedef struct {
    jobq_slice *names;
    size_t count;
} rds_names;

/* What a handle remembers about a worker in order to renew its leases. */
typedef struct {
    char *id;
    size_t id_length;
    int64_t lease_ms;      /* the duration of the lease at its last renewal; 0 = none */
    int64_t until_ms;      /* when that lease expires, on the server's clock */
    bool knows_all_queues; /* rds_local_workers.queues has every queue with jobs of this worker */
    /* Redis has a copy of that list of queues. This is the list's length when it was last stored,
     * so a different length means that it must be stored again. */
    size_t stored_queue_count;
} rds_worker;

/* The workers that use a handle, and the queues from which they have reserved jobs. */
enum { RDS_LOCAL_WORKERS = 8 };
typedef struct {
    rds_worker workers[RDS_LOCAL_WORKERS]; /* a further worker replaces the oldest */
    size_t added;                          /* workers added so far */
    rds_names queues;
} rds_local_workers;

/* Passing jobs through Lua is slow, so a fetch reads one stream directly, with a plain XREADGROUP.
 * This struct remembers which stream the next fetch should read. */
typedef struct {
    bool is_chosen;
    size_t queue; /* index into the list of queues from which the worker fetches */
    uint8_t stream;
    /* The length and hash of that list. If they change, `queue` is no longer valid. */
    size_t queue_count;
    uint32_t queues_hash;
    int64_t body_bytes; /* mean body size in the last reservation */
    /* A direct read cannot limit bytes or let other jobs go first. It is not used while a queue
     * has large, requeued or rescued jobs. */
    bool script_only;
} rds_direct_stream;

/* The connection on which a client waits for a job's result. It blocks on the queue's stream of
 * finished jobs. */
typedef struct {
    rds_conn conn;
    bool read_pending;         /* an XREAD is outstanding */
    uint32_t queue_hash;       /* of the queue being read */
    uint32_t connection_count; /* rds_store.connection_count when `conn` was opened */
    int64_t until_ms;          /* monotonic deadline for the reply */
} rds_finished_reader;

typedef struct rds_waiter rds_waiter;
typedef struct rds_watcher rds_watcher;
typedef struct rds_cluster rds_cluster;
typedef struct rds_sentinels rds_sentinels;

/* A handle on one store. The driver's operations receive it as `void *`. */
typedef struct {
    const jobq_driver_config *config;
    jobq__buf base; /* "{prefix}" */

    /* Connections, and the workers that use them: */
    rds_conn conn;        /* for commands; on a Cluster it only buffers the pipeline */
    rds_waiter *waiter;   /* the subscriptions that wake an idle worker; NULL until used */
    rds_watcher *watcher; /* tracks which of very many queues have work (watch.c) */
    rds_cluster *cluster; /* NULL for a single server */
    rds_local_workers local;

    /* Where and how to connect: */
    rds_tls_settings *tls;   /* NULL without TLS */
    rds_sentinels *sentinel; /* NULL without Sentinel */
    rds_address master;      /* as last reported by the sentinels */
    int64_t wait_replicas;   /* replicas that must acknowledge a push */
    int database;            /* the number for SELECT */

    /* Learned when connecting: */
    jobq__schema schema;       /* the version of the stored data's format */
    bool schema_checked;       /* this library was found to support that version */
    uint32_t connection_count; /* number of command connections opened so far */
    int64_t started_at_ms;     /* server start time, on the server's clock */

    /* Remembered from one operation to the next: */
    int64_t control_version; /* last seen counter of pause, restart and cancel requests */
    int64_t next_due_ms;     /* last known time of the next maintenance; 0 = none */
    rds_direct_stream direct;
    bool maintenance_overdue; /* store-wide maintenance is behind schedule */
    rds_finished_reader finished_reader;
    /* Maintenance periodically restores leases that Redis may have lost. This is when it last did
     * so (monotonic), or 0. */
    int64_t leases_restored_at_ms;
    rds_script_hashes script_hashes; /* for EVALSHA */

    /* Temporary memory: */
    jobq__buf scratch;
    jobq__arena arena; /* reset at the start of each operation */
} rds_store;

/* How long a write waits for replicas. WAIT must reply well before the read timeout. */
static inline int64_t jobq__redis_replica_timeout_ms(const rds_store *self)
{
    return self->config->read_timeout_ms / 2;
}

/* Allocates zeroed memory that lasts until the next operation. Returns NULL if memory runs out. */
#define RDS_NEW_ARRAY(store, type, count) \
    jobq__arena_alloc(&(store)->arena, ((count) + 1) * sizeof(type))

/* ---- connections (connect.c) ----------------------------------------------------------------- */

/* Call after a write that must not be lost. If the sentinels have replaced the master that
 * acknowledged it, returns JOBQ_EUNKNOWN, which means that the write may or may not be stored. */
int jobq__redis_confirm_master(rds_store *store);
/* Connects if necessary, and resets the pipeline and the store's arena. */
int jobq__redis_ensure_connected(rds_store *store);
/* Calls jobq__redis_ensure_connected, and checks the schema version. */
int jobq__redis_begin_operation(rds_store *store);
/* The address of the server that has `key`. The key matters only on a Cluster. */
int jobq__redis_address_of(rds_store *store, jobq_slice key, rds_address *out);
/* Connects to the server that has `key`, and authenticates. `check_server` also validates the
 * server's version, mode and schema. */
int jobq__redis_connect(rds_store *store, rds_conn *conn, bool check_server, jobq_slice key,
                        int64_t deadline_ms);
/* Does the same for a given address. */
int jobq__redis_connect_to(rds_store *store, rds_conn *conn, bool check_server,
                           const rds_address *address, int64_t deadline_ms);

/* A non-blocking jobq__redis_connect_to: call handshake_start, jobq__redis_request_wait and then
 * handshake_finish. */
typedef struct {
    bool check_server;   /* set by the caller */
    size_t select_index; /* the position of SELECT in the request */
} rds_handshake;
int jobq__redis_handshake_start(rds_store *store, rds_conn *conn, const rds_address *address,
                                rds_handshake *handshake);
int jobq__redis_handshake_finish(rds_store *store, rds_conn *conn, const rds_handshake *handshake);

/* Returns the monotonic `deadline_ms` for a connection attempt that starts now. */
int64_t jobq__redis_connect_deadline(const rds_store *store);
/* Pipelines AUTH, unless both the user and the password are absent. */
void jobq__redis_add_login(rds_conn *conn, jobq_slice user, jobq_slice password);
void jobq__redis_disconnect(rds_store *store); /* closes the command connections */
bool jobq__redis_is_connected(const rds_store *store);

/* ---- server information (client/server.c) ---------------------------------------------------- */

/* Returns a field of an INFO reply, or an empty slice if it is missing. */
jobq_slice jobq__redis_info(const char *info, const char *name);
/* Formats the product and version, such as "Redis 7.0.15" or "Valkey 8.1.1". */
void jobq__redis_format_server_name(const char *info, char *out, size_t size);
/* Validates the server's version and mode and records its start time. The check is skipped if the
 * account may not run INFO. */
int jobq__redis_check_server(rds_store *store, const rds_reply *info, const rds_reply *time);

/* ---- round trips and errors (client/call.c, client/error.c) ---------------------------------- */

/* Whether a pipeline can safely be repeated. If not, a lost reply is reported as JOBQ_EUNKNOWN. */
typedef enum { RDS_IDEMPOTENT, RDS_NOT_IDEMPOTENT } rds_idempotency;

/* Sends the pipeline and reads `n` replies, which may be error replies. Scripts that the server has
 * not cached are loaded and retried. The replies are valid until the next round trip. */
int jobq__redis_round_trip(rds_store *store, rds_reply **replies, size_t n,
                           rds_idempotency idempotency);
/* Sends all pipelined commands. Any error reply is an error. replies_out may be NULL. */
int jobq__redis_flush(rds_store *store, rds_reply ***replies_out, rds_idempotency idempotency);
/* Sends a single command. An error reply is returned as an error. */
int jobq__redis_call(rds_store *store, rds_reply **reply_out, rds_idempotency idempotency);
/* Does the same, and returns an iterator over the reply's elements. */
int jobq__redis_call_array(rds_store *store, rds_iter *iter_out, rds_idempotency idempotency);
/* Starts an EVALSHA with the key "{prefix:queue}" for each of the `n` queues (at most one on a
 * Cluster), or with "{prefix}" if n is 0. The caller then adds `argc` arguments. */
void jobq__redis_begin_script(rds_store *store, rds_script_id id, const jobq_slice *queues,
                              size_t n, size_t argc);
/* Pipelines GET {prefix}<suffix>. */
void jobq__redis_add_get(rds_store *store, const char *suffix);

/* Converts an error reply to a library error, and disconnects if reconnecting could help. */
int jobq__redis_reply_error(rds_store *store, const rds_reply *reply);
int jobq__redis_protocol_error(rds_store *store); /* disconnects and returns JOBQ_EPROTO */
/* Sets the error message, and returns JOBQ_ECONF. */
int jobq__redis_config_error(const char *fmt, ...) JOBQ_PRINTF(1, 2);
/* Turns the current error into JOBQ_EUNKNOWN and appends the explanation. */
int jobq__redis_unknown_outcome(const char *explanation);

/* ---- key names (keys.c) ---------------------------------------------------------------------- */

/* Initializes store->base. */
void jobq__redis_set_prefix(rds_store *store, const char *prefix);
/* These overwrite and return store->scratch. It then holds "", "{prefix}<suffix>" and
 * "{prefix:queue}<suffix>", respectively. */
jobq__buf *jobq__redis_scratch(rds_store *store);
jobq__buf *jobq__redis_prefix_key(rds_store *store, const char *suffix);
jobq__buf *jobq__redis_queue_key(rds_store *store, jobq_slice queue, const char *suffix);
/* These add an argument to the current command: a stream's key, or a worker's name in the stream's
 * consumer group. */
void jobq__redis_add_stream_key(rds_store *store, jobq_slice queue, uint8_t stream);
void jobq__redis_add_consumer(rds_store *store, jobq_slice worker);
/* The hash of a queue's name, for the `queue_hash` fields in this file. */
uint32_t jobq__redis_queue_hash(jobq_slice queue);

/* ---- operations on many queues (queues.c) ---------------------------------------------------- */

int jobq__redis_copy_slice(jobq__arena *arena, jobq_slice from, jobq_slice *to);
/* Copies an array reply into the store's arena, where it outlives the next round trip. */
int jobq__redis_copy_names(rds_store *store, const rds_reply *list, rds_names *out);
/* Reads the queue names in a store-wide sorted set, such as ":queues". */
int jobq__redis_read_queue_set(rds_store *store, const char *suffix, rds_names *out);

/* Some operations, such as renewing a worker's leases, run the same script on many queues.
 * jobq__redis_visit_queues divides the queues into "visits", each of which is one script call, and
 * sends all calls in one round trip. */
typedef struct {
    rds_store *store;
    const jobq_slice *queues;
    size_t count;
    void *context;
} rds_visit;

static inline void jobq__redis_begin_visit_script(const rds_visit *visit, rds_script_id id,
                                                  size_t argc)
{
    jobq__redis_begin_script(visit->store, id, visit->queues, visit->count, argc);
}

/* What to do for each visit: `add_script` pipelines the call, and `read` receives its reply. */
typedef struct {
    void (*add_script)(const rds_visit *visit);
    int (*read)(const rds_visit *visit, const rds_reply *reply);
    /* Optional. Receives the replies to commands that were already in the pipeline. */
    void (*read_earlier)(rds_store *store, rds_reply **replies, void *context);
    bool multi_queue; /* one call may cover several queues, except on a Cluster */
    rds_idempotency idempotency;
} rds_visitor;
int jobq__redis_visit_queues(rds_store *store, const rds_visitor *visitor, const rds_names *queues,
                             void *context);

/* ---- from a job id to its queue (routes.c) --------------------------------------------------- */

/* Jobs are stored per queue, so an operation that has only a job's id must first find its queue. A
 * generated id contains a short hash of the queue's name. For any other id, Redis has a "route", an
 * entry that names the queue. */
typedef struct {
    rds_names queues;
    size_t *id_index; /* queues.names[i] may hold the job ids[id_index[i]] */
} rds_routes;
/* Finds the queues that may hold each id, normally one. The result is in the store's arena.
 * Commands that are already pipelined are sent in the same round trip. */
int jobq__redis_find_queues(rds_store *store, const jobq_slice *ids, size_t n, rds_routes *out);

/* A script that takes jobs of one queue, and returns a result for each. */
typedef struct {
    /* Adds the script for the jobs at these positions of the list of ids. */
    void (*add_script)(rds_store *store, const void *context, jobq_slice queue,
                       const size_t *positions, size_t count);
    const void *context;
    rds_idempotency idempotency;
    int *results; /* output for each of the `count` ids; JOBQ_ENOTFOUND if no queue has the job */
    size_t count;
} rds_routed_call;
/* Runs the script once for each queue of `routes`. The call consumes `routes`. */
int jobq__redis_call_routes(rds_store *store, rds_routes *routes, const rds_routed_call *call);

/* Pipelines a script that adds queues to the store's list of queues, and stores routes. The caller
 * then calls jobq__redis_add_registration `count` times. Without an id, no route is stored. */
void jobq__redis_begin_register(rds_store *store, size_t count);
void jobq__redis_add_registration(rds_store *store, jobq_slice queue, jobq_slice id);
/* Calls the two functions above for a single queue and id. */
void jobq__redis_register(rds_store *store, jobq_slice queue, jobq_slice id);
/* Pipelines a command that makes a queue due for maintenance. */
void jobq__redis_schedule_maintenance(rds_store *store, jobq_slice queue);

/* ---- workers that use this handle (local_workers.c) ------------------------------------------ */

/* Returns NULL if the worker is unknown and `create` is false, or if memory runs out. */
rds_worker *jobq__redis_local_worker(rds_store *store, jobq_slice id, bool create);
/* Removes a queue from store->local.queues. The last one takes its place. */
void jobq__redis_untrack_queue(rds_store *store, size_t index);
/* Adds queues to store->local.queues. */
int jobq__redis_track_queues(rds_store *store, const jobq_slice *queues, size_t n);
void jobq__redis_free_local_workers(rds_local_workers *local);

/* ---- Sentinel (client/sentinel.c) ------------------------------------------------------------ */

/* The caller frees *out even after a failure. */
int jobq__redis_sentinels_open(const jobq_driver_config *config, rds_tls_settings *tls,
                               rds_sentinels **out);
void jobq__redis_sentinels_free(rds_sentinels *sentinels);
/* Queries the sentinels for the master, waiting briefly for a failover that is in progress.
 * `is_connected` says that the caller only wants to verify a working connection. Unless a sentinel
 * has reported an event, such a routine check gets a shorter deadline. */
int jobq__redis_find_master(rds_sentinels *sentinels, bool is_connected, rds_address *out,
                            int64_t deadline_ms);
/* Whether the master may have changed since the last jobq__redis_find_master(). Does not block. */
bool jobq__redis_master_needs_check(rds_sentinels *sentinels);
/* Whether a sentinel has sent an event or closed its connection. Does not block. */
bool jobq__redis_sentinels_have_event(rds_sentinels *sentinels);

typedef struct {
    size_t total, unreachable; /* numbers of sentinels */
    bool reached;              /* enough sentinels are up for a failover */
    char message[200];
} rds_quorum;
/* Runs SENTINEL CKQUORUM. */
rds_quorum jobq__redis_check_quorum(const rds_sentinels *sentinels, int64_t deadline_ms);

/* ---- Cluster (client/cluster.c, client/slots.c) ---------------------------------------------- */

int jobq__redis_cluster_open(rds_store *store);
void jobq__redis_cluster_free(rds_cluster *cluster);
/* Loads the slot table if necessary. Masters are connected only when a command needs them. */
int jobq__redis_ensure_slot_table(rds_store *store);
/* Closes all connections and invalidates the slot table. */
void jobq__redis_cluster_disconnect(rds_store *store);
bool jobq__redis_has_slot_table(const rds_store *store);
/* Sends each pipelined command to the master that owns its key, and collects the replies. */
int jobq__redis_cluster_round_trip(rds_store *store, rds_reply **replies, size_t n);
/* Finds the master that owns `key`. */
int jobq__redis_cluster_address(rds_store *store, jobq_slice key, rds_address *out);
/* Writes the addresses of up to `max` masters, and returns their number. */
size_t jobq__redis_cluster_masters(const rds_store *store, rds_address *out, size_t max);
/* If the reply indicates a topology change, invalidates the slot table and returns true. */
bool jobq__redis_cluster_check_redirect(rds_store *store, const rds_reply *reply);

enum { RDS_SLOTS = 16384 };
int jobq__redis_slot(const char *key, size_t n);
/* Returns the key of an encoded command: its first argument that starts with a brace. */
jobq_slice jobq__redis_key_of(const char *command, size_t n);
/* Consumes the next "host:port" or "[ipv6]:port" of a list. Returns false if it is invalid. */
bool jobq__redis_next_address(const char **list, int default_port, rds_address *out);
/* Does the same for the host list of a DSN. */
bool jobq__redis_next_host(const jobq_driver_config *config, const char **list, int default_port,
                           rds_address *out);

/* ---- jobs (job.c) ---------------------------------------------------------------------------- */

/* Flags for rds_token, which tell what else may have to be deleted with the job. With HAS_METADATA,
 * it may have an error and history from earlier attempts. With RESCUED, it has a record of its
 * rescue from an expired worker. */
enum { RDS_HAS_METADATA = 64, RDS_RESCUED = 128 };

/* The id of a stream entry. */
typedef struct {
    uint64_t ms, seq;
} rds_entry_id;
bool jobq__redis_parse_entry_id(jobq_slice id, rds_entry_id *out);
void jobq__redis_add_entry_id(rds_conn *conn, rds_entry_id entry);

/* The contents of a lease token, the opaque value that identifies one delivery of a job. A worker
 * gets it with the job, and passes it back with the outcome. */
typedef struct {
    rds_entry_id entry;
    uint32_t deliveries, queue_hash;
    uint8_t stream; /* the stream number */
    uint8_t flags;  /* RDS_JOB_FLAGS, RDS_HAS_METADATA and RDS_RESCUED */
} rds_token;
/* These pack and unpack a token. */
jobq_lease_token jobq__redis_token(const rds_token *parts);
rds_token jobq__redis_token_parts(jobq_lease_token token);

/* Whether the token could have been issued for a job in this queue. */
bool jobq__redis_is_token_of(const rds_token *token, jobq_slice queue);

/* A job as it is stored. */
typedef struct {
    jobq_slice job, meta;       /* what was pushed, and what changes between attempts */
    jobq_slice rescue_counters; /* counters that a rescue has updated; otherwise empty */
    jobq_slice entry_id;        /* empty unless the job is in a stream */
    uint8_t stream;             /* the stream number; for a job in no stream, its priority */
    int64_t deliveries;         /* of this stream entry, as counted by Redis */
    jobq_slice cancel_request;  /* a digit (JOBQ_CANCEL_*) that overrides `meta`, or empty */
    bool has_attachments;       /* it has saved steps or signals; if false, `meta` decides */
} rds_stored_job;
/* Decodes a job into `record` and its token flags into *flags_out. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_read_job(const rds_stored_job *stored, bool omits_payload, jobq_batch *out,
                         jobq_record *record, uint8_t *flags_out);
/* These encode the fields `job` and `meta` of rds_stored_job. */
void jobq__redis_write_job(jobq__buf *out, const jobq_push *item);
void jobq__redis_write_metadata(jobq__buf *out, const jobq_record *job);
uint64_t jobq__redis_read_le(const void *p, int n); /* little-endian integers of n bytes */
void jobq__redis_write_le(jobq__buf *out, uint64_t value, int n);

/* ---- errors and history (details.c) ---------------------------------------------------------- */

/* A job's "details" are its last error and the history of its attempts. They are stored compressed
 * in the "error field". Lua cannot compress, so scripts append to a separate "history field".
 *
 * RDS_DETAILS_MAX limits the decompressed size, so that a forged field cannot exhaust memory. A
 * real error has at most 64 KiB, and a history entry less than 8 KiB. */
enum { RDS_DETAILS_MAX = 160 << 10 };

typedef struct {
    jobq_slice error, history[JOBQ__HISTORY_MAX];
    size_t history_count;
} rds_details;
/* Decodes a job's stored error and history. The result points into the two fields and into
 * `buffer`, which must be empty. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_read_details(jobq_slice error_field, jobq_slice history_field, jobq__buf *buffer,
                             rds_details *out);
/* Compresses the error and history entry of a new outcome together with the earlier history. The
 * result is in the store's arena, and replaces both stored fields. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_compress_details(rds_store *store, rds_details *earlier,
                                 const jobq_settlement *settlement, jobq_slice *field_out);

/* ---- pushing (push.c, user_statement.c) ------------------------------------------------------ */

/* Adds the script arguments for one job to push, an "item" (scripts/includes/push_item.lua).
 * `may_replace` lets it replace the job that has the same unique key, if the push asks for that. */
void jobq__redis_add_item(rds_store *store, const jobq_push *item, bool may_replace);
/* Sets the results of the items from a script's reply. Returns 0, an error, or RDS_NOT_STORED if
 * the script stored nothing because the queue or stream must be created first. */
enum { RDS_NOT_STORED = 1 };
int jobq__redis_read_push_results(rds_store *store, const rds_reply *reply, jobq_push *const *items,
                                  size_t n);
/* Waits until the option wait_replicas is satisfied for the server that has the queue. */
int jobq__redis_wait_for_replicas(rds_store *store, jobq_slice queue, int64_t timeout_ms);
/* Pipelines push_checked.lua with the items and any conditions that the application attached to
 * them. `registered` says that the queue is already in the store's list of queues, to which the
 * script cannot add it on a Cluster. */
void jobq__redis_add_checked_push(rds_store *store, jobq_push *const *items, size_t n,
                                  bool registered);

/* ---- the journal (journal.c, kv.c) ----------------------------------------------------------- */

/* The journal is a queue's log of job events, such as "this job is done", from which limits,
 * batches and chains advance. Its "arrivals" count the jobs that have begun to wait for a limit,
 * and its "entries" are all other events. */

/* Decodes the entries and the arrivals from the reply of kv_read.lua. */
int jobq__redis_read_journal(rds_store *store, const rds_reply *entries, const rds_reply *arrivals,
                             jobq_kv_read *params);
/* Adds the two lists of kv_commit.lua that name the entries and the arrivals to delete. */
void jobq__redis_add_journal_deletions(rds_conn *conn, const jobq_kv_commit *commit);
/* Encodes an entry, as the scripts do. */
void jobq__redis_write_journal_entry(jobq__buf *out, const jobq_journal_entry *entry);
/* Reads from a reply when a queue's limits, schedules, batches or chains next need processing. */
jobq_queue_status jobq__redis_next_status(rds_iter *iter);

/* ---- the version of the data's format (schema.c) --------------------------------------------- */

/* Parses the value of the key that holds the version. A missing key gives version 0. */
jobq__schema jobq__redis_parse_schema(const rds_reply *reply);
/* Reads that key from the server. With `migrate`, first writes it if it is missing or older. */
int jobq__redis_query_schema(rds_store *store, bool migrate, jobq__schema *schema_out);

/* ---- waiting (wait.c, wait_job.c, watch.c, lease.c) ------------------------------------------ */

/* Each queue lists its idle workers, so that a push can wake one. This pipelines the scripts that
 * remove the handle from those lists, and returns their number. */
size_t jobq__redis_end_idle(rds_store *store);
void jobq__redis_waiter_free(rds_waiter *waiter);

/* Blocks a client that waits for one job's result. Returns JOBQ_WAIT_JOBS if the job may have
 * finished, another JOBQ_WAIT_* reason, or an error. */
int jobq__redis_wait_for_job(rds_store *store, const jobq_wait *params);

/* Waits for jobs in a worker with very many queues. Such a worker "watches" its queues: it asks
 * which have work, and fetches only from those. */
int jobq__redis_wait_for_watch(rds_store *store, const jobq_wait *params, int64_t end_ms);
void jobq__redis_watcher_free(rds_watcher *watcher);
/* Ends the worker's lease in the watched queues that have neither work nor jobs of the worker, and
 * removes them from store->local.queues. */
int jobq__redis_leave_idle_queues(rds_store *store, const jobq_watch *watch);

/* ---- driver operations (see driver.c) -------------------------------------------------------- */

int jobq__redis_open(const jobq_driver_config *config, void **store_out);
void jobq__redis_close(void *handle);
int jobq__redis_diagnose(void *handle, jobq_diagnose_params *params);
/* Runs a statement of the application, but only if the worker still holds the job. */
int jobq__redis_execute_fenced(void *handle, jobq_fenced_params *params);

/* Declares jobq__redis_push and the other operations that every driver has (driver/common.h). */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, redis)

#endif
