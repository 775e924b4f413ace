/* SPDX-License-Identifier: MIT
 *
 * Interrupts each writing operation of each driver at every point: at its n-th allocation, request
 * or SQL statement, for every n. A second connection then compares the store with the states before
 * and after an undisturbed call. The error code must tell the truth about what was changed
 * (doc/internals/driver-contract.md, "Errors"), and repeating the call must complete it. Rule K2.
 *
 * This program defines send() and sqlite3_step(), which replace the functions of the libraries.
 */
#include <dlfcn.h>
#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "contract/shared/contract.h"
#include "harness/stores.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/clock.h"

/* ---- faults ---------------------------------------------------------------------------------- */

typedef enum {
    NO_FAULT,
    NO_MEMORY,
    LOST_REQUEST,
    LOST_REPLY,
    PROXY_ERROR, /* the server executes the request, but a proxy replies with an error */
    DISK_FULL,
    LOCK_TIMEOUT
} fault_kind;

static fault_kind fault;
static int calls_until_fault;

static bool is_due(void)
{
    return --calls_until_fault == 0;
}

/* Returns once the server has handled what was sent and has closed the connection. */
static void cut_connection(int fd)
{
    char discarded[4096];

    shutdown(fd, SHUT_WR);
    while (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 10000) > 0 &&
           read(fd, discarded, sizeof(discarded)) > 0)
        ;
}

/* A MySQL packet has a length of three bytes, a sequence number and a command. */
enum { COMMAND_OFFSET = 4, COM_QUERY = 3, COM_STMT_PREPARE = 22, COM_STMT_EXECUTE = 23 };

static bool is_mysql_statement(const uint8_t *packet, size_t n)
{
    if (n <= COMMAND_OFFSET || packet[COMMAND_OFFSET - 1] != 0)
        return false;
    return packet[COMMAND_OFFSET] == COM_QUERY || packet[COMMAND_OFFSET] == COM_STMT_PREPARE ||
           packet[COMMAND_OFFSET] == COM_STMT_EXECUTE;
}

/* Makes the server reply with an error, and leaves the transaction open. */
static void send_failing_mysql_statement(int fd)
{
    char packet[100] = {[COMMAND_OFFSET] = COM_QUERY};
    const int n = 1 + snprintf(packet + COMMAND_OFFSET + 1, 90,
                               "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d",
                               fault == DISK_FULL ? 1021 : 1205);

    packet[0] = (char)n;
    sendto(fd, packet, COMMAND_OFFSET + (size_t)n, MSG_NOSIGNAL, NULL, 0);
}

/* Errors that may take the place of the reply to a request that the server has executed. */
typedef struct {
    store_kind store;
    const char *code; /* the whole message, the SQLSTATE or the error number */
    bool is_fatal;    /* on PostgreSQL: the session ends */
} proxy_error;

static const proxy_error proxy_errors[] = {
    {STORE_REDIS, .code = "upstream failure"},           /* Envoy */
    {STORE_REDIS, .code = "ERR Connection timed out"},   /* twemproxy */
    {STORE_POSTGRES, .code = "08P01", .is_fatal = true}, /* PgBouncer */
    {STORE_POSTGRES, .code = "08006"},                   /* Odyssey */
    {STORE_POSTGRES, .code = "57P01", .is_fatal = true}, /* a shutdown, as a pooler reports it */
    {STORE_POSTGRES, .code = "53100", .is_fatal = true}, /* a full disk during the commit */
    {STORE_POSTGRES, .code = "40003"},                   /* statement completion unknown */
    {STORE_POSTGRES, .code = "XX000"},                   /* not known to the driver */
    {STORE_MARIADB, .code = "1317"},                     /* a timeout in Vitess */
    {STORE_MARIADB, .code = "1158"},                     /* a network error */
    {STORE_MARIADB, .code = "1105"},                     /* not known to the driver */
};
static const proxy_error *current_error;

/* An ErrorResponse, and a ReadyForQuery unless the session ends. */
static void add_postgres_error(jobq__buf *reply)
{
    char fields[64];
    const int n =
        snprintf(fields, sizeof(fields), "S%s%cC%s%cMno server%c%c",
                 current_error->is_fatal ? "FATAL" : "ERROR", 0, current_error->code, 0, 0, 0);

    jobq__buf_add(reply, (const char[]){'E', 0, 0, 0, (char)(4 + n)}, 5);
    jobq__buf_add(reply, fields, (size_t)n);
    if (!current_error->is_fatal)
        jobq__buf_add(reply, "Z\0\0\0\5I", 6);
}

static void add_mysql_error(jobq__buf *reply)
{
    static const char text[] = "#HY000no server";
    const long number = strtol(current_error->code, NULL, 10);
    const uint8_t head[] = {3 + sizeof(text) - 1,  0, 0, 1, 0xff, (uint8_t)number,
                            (uint8_t)(number >> 8)};

    jobq__buf_add(reply, head, sizeof(head));
    jobq__buf_adds(reply, text);
}

/* Replaces the connection with one that delivers current_error and then ends. */
static void reply_with_proxy_error(int fd)
{
    enum { MAX_PIPELINED_COMMANDS = 32 };
    jobq__buf reply = {0};
    int ends[2];

    if (current_error->store == STORE_POSTGRES)
        add_postgres_error(&reply);
    else if (current_error->store == STORE_MARIADB)
        add_mysql_error(&reply);
    for (int i = 0; current_error->store == STORE_REDIS && i < MAX_PIPELINED_COMMANDS; i++)
        jobq__buf_addf(&reply, "-%s\r\n", current_error->code);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    assert_int_equal(write(ends[1], reply.p, reply.n), reply.n);
    assert_int_equal(dup2(ends[0], fd), fd);
    close(ends[0]);
    close(ends[1]);
    jobq__buf_free(&reply);
}

ssize_t send(int fd, const void *data, size_t n, int flags)
{
    if ((fault == LOST_REQUEST || fault == LOST_REPLY || fault == PROXY_ERROR) && is_due()) {
        const ssize_t sent =
            fault == LOST_REQUEST ? (ssize_t)n : sendto(fd, data, n, flags, NULL, 0);

        cut_connection(fd);
        if (fault == PROXY_ERROR)
            reply_with_proxy_error(fd);
        return sent;
    }
    if ((fault == DISK_FULL || fault == LOCK_TIMEOUT) && is_mysql_statement(data, n) && is_due()) {
        send_failing_mysql_statement(fd);
        return (ssize_t)n;
    }
    return sendto(fd, data, n, flags, NULL, 0);
}

int sqlite3_step(void *statement);
int sqlite3_step(void *statement)
{
    enum { SQLITE_BUSY = 5, SQLITE_FULL = 13 };
    static int (*real_step)(void *);

    if (!real_step)
        *(void **)&real_step = dlsym(RTLD_NEXT, "sqlite3_step");
    if ((fault == DISK_FULL || fault == LOCK_TIMEOUT) && is_due())
        return fault == DISK_FULL ? SQLITE_FULL : SQLITE_BUSY;
    return real_step(statement);
}

/* ---- the jobs -------------------------------------------------------------------------------- */

/* The jobs up to BLOCKS are reserved at the start, and are named after their settlement. */
enum { DONE, KEPT, RETRIES, DELAYS, REQUEUES, DIES, FREES_KEY, PROGRESSES, BLOCKS };
enum { DEAD = BLOCKS + 1, READY, GROUPED, SUCCESSOR, NEW, NEW_IN_GROUP, REPLACES, HOOK, JOBS };
static const char *const job_names[JOBS] = {
    "done",      "kept",       "retries",      "delays",   "requeues", "dies",
    "frees_key", "progresses", "blocks",       "dead",     "ready",    "grouped",
    "successor", "new",        "new_in_group", "replaces", "hook"};

enum { HOUR_MS = 3600000, SNAPSHOT_SIZE = 2048 };

/* Each fixture has its own queue and worker, which is cheaper than a new store. */
static struct {
    char name[16], ids[JOBS][32];
    jobq_slice queue; /* also the worker's id */
    jobq_lease_token tokens[DEAD + 1];
    jobq_kv_read claim;
} fixture;
static jobq__store *observer;
static bool is_partly_confirmed; /* the call failed, but reported settlements as stored */

static jobq_push item_for(int job)
{
    jobq_push item = job_item(fixture.ids[job], fixture.name);

    item.name = TEXT(job_names[job]);
    item.journaled = job == DONE || job == DIES || job == DEAD || job == READY;
    item.header = TEXT("header");
    if (job == DONE || job == SUCCESSOR)
        item.unique = TEXT("key with a successor");
    else if (job == READY || job == REPLACES)
        item.unique = TEXT("key of a ready job");
    else if (job == DIES || job == FREES_KEY || job == DEAD)
        item.unique = item.name;
    if (job == SUCCESSOR || job == REPLACES)
        item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    if (job == GROUPED || job == NEW_IN_GROUP)
        item.group = TEXT("g");
    item.delay_ms = job == SUCCESSOR ? HOUR_MS : 0;
    return item;
}

static jobq_settlement settlement_for(int job, uint8_t op)
{
    return (jobq_settlement){.token = fixture.tokens[job],
                             .id = TEXT(fixture.ids[job]),
                             .queue = fixture.queue,
                             .op = op,
                             .reason = op == JOBQ_OP_DEAD};
}

static void create_fixture(void)
{
    static int number;
    jobq_push items[SUCCESSOR + 1];
    jobq_settlement dead;
    int job = 0;

    snprintf(fixture.name, sizeof(fixture.name), "q%d", ++number);
    fixture.queue = TEXT(fixture.name);
    for (int i = 0; i < JOBS; i++)
        snprintf(fixture.ids[i], sizeof(fixture.ids[i]), "%s-%s", fixture.name, job_names[i]);
    for (int i = 0; i <= SUCCESSOR; i++)
        items[i] = item_for(i);
    assert_ok(jobq__store_push(store, items, SUCCESSOR));
    begin_worker(fixture.name, HOUR_MS);
    assert_int_equal(reserve_jobs(fixture.name, fixture.name, DEAD + 1), DEAD + 1);
    for (const jobq_record *record = got.first; record; record = record->next)
        fixture.tokens[job++] = record->token;
    dead = settlement_for(DEAD, JOBQ_OP_DEAD);
    assert_int_equal(settle_with(fixture.name, &dead), 0);
    assert_int_equal(push_item(&items[SUCCESSOR]), JOBQ_PUSH_REPLACED);
}

/* ---- snapshots ------------------------------------------------------------------------------- */

static jobq_kv_read read_of_journal(jobq_batch *out)
{
    jobq__batch_reset(out);
    return (jobq_kv_read){.queue = fixture.queue,
                          .max_entries = 100,
                          .max_arrivals = 100,
                          .max_bytes = 1 << 20,
                          .out = out};
}

static void describe_job(jobq__buf *text, const jobq_record *job)
{
    const jobq_counters *n = &job->counters;

    jobq__buf_addf(text, " %.*s(%d,%d,%d,%d,%zu)", (int)job->name.n, (const char *)job->name.p,
                   (int)n->deliveries, (int)n->failures, (int)n->crashes, (int)n->stalls,
                   job->history_count);
}

/* Lists each state's jobs in the order of job_names, because due times depend on the clock. */
static void describe_jobs(jobq__buf *text, jobq_batch *batch)
{
    for (uint8_t state = 0; state < JOBQ_STATES; state++) {
        jobq_list_params list = {.queue = fixture.queue, .state = state, .limit = 99, .out = batch};

        jobq__batch_reset(batch);
        assert_ok(jobq__store_list(observer, &list));
        jobq__buf_addf(text, "\n  %s:", jobq_state_name((jobq_state)state));
        for (int i = 0; i < JOBS; i++)
            for (const jobq_record *job = batch->first; job; job = job->next)
                if (jobq__slice_equal(job->name, TEXT(job_names[i])))
                    describe_job(text, job);
    }
}

static void take_snapshot(char out[SNAPSHOT_SIZE])
{
    jobq_batch batch = {0};
    jobq__buf text = {0};
    jobq_kv key = {.key = TEXT("key")};
    jobq_attachments steps = {
        .queue = fixture.queue, .id = TEXT(fixture.ids[DELAYS]), .read = true, .out = &batch};
    jobq_kv_read read;
    int64_t arrivals = 0;

    describe_jobs(&text, &batch);
    read = read_of_journal(&batch);
    read.keys = &key;
    read.key_count = 1;
    assert_ok(jobq__store_kv_read(observer, &read));
    for (size_t i = 0; i < read.arrival_count; i++)
        arrivals += read.arrivals[i].count;
    assert_ok(jobq__store_attachments(observer, &steps));
    snprintf(out, SNAPSHOT_SIZE, "%s\n  journal entries: %zu, arrivals: %d, keys: %d, steps: %zu\n",
             jobq__buf_text(&text), read.entry_count, (int)arrivals, key.value.p != NULL,
             steps.item_count);
    jobq__buf_free(&text);
    jobq__batch_free(&batch);
}

/* ---- the operations, all of which can be repeated -------------------------------------------- */

static int run_exchange(jobq_settlement *settlements, size_t count, size_t want)
{
    jobq_queue_status status = {0};
    jobq_exchange x = {.worker = fixture.queue,
                       .lease_ms = HOUR_MS,
                       .settle = settlements,
                       .settle_count = count,
                       .queues = &fixture.queue,
                       .queue_count = want > 0,
                       .status = want > 0 ? &status : NULL,
                       .want = want,
                       .running = &fixture.tokens[PROGRESSES],
                       .running_count = count > 1,
                       .out = &got};
    int rc;

    jobq__batch_reset(&got);
    rc = jobq__store_exchange(store, &x);
    is_partly_confirmed = rc < 0 && count > 0 && settlements[0].result != JOBQ__UNCONFIRMED;
    return rc;
}

static int settle_all(size_t want)
{
    static const uint8_t ops[] = {
        [DONE] = JOBQ_OP_DONE,          [KEPT] = JOBQ_OP_DONE,           [RETRIES] = JOBQ_OP_RETRY,
        [DELAYS] = JOBQ_OP_RETRY,       [REQUEUES] = JOBQ_OP_REQUEUE,    [DIES] = JOBQ_OP_DEAD,
        [FREES_KEY] = JOBQ_OP_FREE_KEY, [PROGRESSES] = JOBQ_OP_PROGRESS, [BLOCKS] = JOBQ_OP_BLOCK};
    const jobq_push hook = item_for(HOOK);
    jobq_settlement all[BLOCKS + 1];

    for (int job = 0; job <= BLOCKS; job++) {
        all[job] = settlement_for(job, ops[job]);
        if (ops[job] != JOBQ_OP_RETRY && ops[job] != JOBQ_OP_DEAD)
            continue;
        all[job].counters.failures = 1;
        all[job].error = all[job].history = TEXT("failed");
    }
    all[KEPT].keep_ms = all[DELAYS].delay_ms = HOUR_MS;
    all[KEPT].stored_result = all[PROGRESSES].stored_result = TEXT("result");
    all[DIES].failure_hook = &hook;
    all[BLOCKS].group = TEXT("g");
    return run_exchange(all, BLOCKS + 1, want);
}

static int settle(void)
{
    return settle_all(/* want */ 0);
}

static int settle_and_fetch(void)
{
    return settle_all(/* want */ JOBS);
}

/* The most common exchange, for which drivers have a fast path. */
static int acknowledge_and_fetch(void)
{
    jobq_settlement done = settlement_for(KEPT, JOBQ_OP_DONE);

    return run_exchange(&done, 1, /* want */ 2);
}

static int push(void)
{
    jobq_push items[] = {item_for(NEW), item_for(NEW_IN_GROUP), item_for(REPLACES)};

    return jobq__store_push(store, items, JOBQ_ARRAY_LENGTH(items));
}

/* Two of the jobs have started, so their rescue counts as a crash. */
static void expire_lease(void)
{
    jobq_renewal renewal = {
        .worker = fixture.queue, .lease_ms = 1, .running = fixture.tokens, .running_count = 2};

    assert_ok(jobq__store_renew(store, &renewal));
    jobq__clock_shift(3, 3); /* for SQLite; the clocks of the servers run */
    wait_until(store_now() > renewal.now_ms + 2);
}

static int rescue(void)
{
    jobq_maintenance maintenance = {.limit = 1000,
                                    .stalls_per_crash = 10,
                                    .allow_rescue = true,
                                    .crash_entry_head = TEXT("head"),
                                    .crash_entry_tail = TEXT("tail")};

    return jobq__store_maintain(store, &maintenance);
}

static void take_claim(void)
{
    static jobq_batch journal;

    fixture.claim = read_of_journal(&journal);
    fixture.claim.claim = 7;
    fixture.claim.claim_ms = HOUR_MS;
    assert_ok(jobq__store_kv_read(store, &fixture.claim));
}

/* The most common write, which takes a shorter path in each driver. */
static int push_one(void)
{
    jobq_push item = job_item(fixture.ids[NEW], fixture.name);

    item.name = TEXT(job_names[NEW]);
    return jobq__store_push(store, &item, 1);
}

static int commit_round(void)
{
    const jobq_kv write = {TEXT("key"), TEXT("value")};
    const jobq_slice messages[] = {TEXT("first"), TEXT("second")};
    const jobq_admission admission = {TEXT("g"), .count = 2, .flags = JOBQ_ADMISSION_ADMITTED};
    jobq_push item = item_for(NEW);
    jobq_kv_commit commit = {.queue = fixture.queue,
                             .claim = fixture.claim.claim,
                             .writes = &write,
                             .write_count = 1,
                             .entries = fixture.claim.entries,
                             .entry_count = fixture.claim.entry_count,
                             .arrivals = fixture.claim.arrivals,
                             .arrival_count = fixture.claim.arrival_count,
                             .messages = messages,
                             .message_count = 2,
                             .pushes = &item,
                             .push_count = 1,
                             .admissions = &admission,
                             .admission_count = 1};

    item.fresh_id = true;
    return jobq__store_kv_commit(store, &commit);
}

static int peek_move_and_admit(void)
{
    jobq_peek_range range = {.lane = TEXT("g"), .limit = 1};
    jobq_peek peek = {.queue = fixture.queue, .ranges = &range, .range_count = 1, .out = &got};
    const int rc = jobq__store_peek(store, &peek);
    const jobq_move move = {.job = range.jobs, .lane = TEXT("h"), .available_at_ms = 1};
    const jobq_admission admission = {TEXT("h"), .count = 1, .flags = JOBQ_ADMISSION_ADMITTED};
    jobq_kv_commit commit = {.queue = fixture.queue,
                             .claim = fixture.claim.claim,
                             .moves = &move,
                             .move_count = range.count,
                             .admissions = &admission,
                             .admission_count = 1};

    return rc ? rc : jobq__store_kv_commit(store, &commit);
}

static int store_steps(void)
{
    const jobq_kv writes[] = {{TEXT("a"), TEXT("1")}, {TEXT("b"), TEXT("2")}};
    jobq_attachments steps = {.queue = fixture.queue,
                              .id = TEXT(fixture.ids[DELAYS]),
                              .worker = fixture.queue,
                              .token = fixture.tokens[DELAYS],
                              .writes = writes,
                              .write_count = 2,
                              .awaited = TEXT("signal"),
                              .out = &got};

    return jobq__store_attachments(store, &steps);
}

static int cancel(void)
{
    const jobq_push hook = item_for(HOOK);
    jobq_cancel_params params = {.id = TEXT(fixture.ids[READY]),
                                 .reason = REASON_CANCELLED,
                                 .history = TEXT("cancelled"),
                                 .failure_hook = &hook};

    return jobq__store_cancel(store, &params);
}

static int retry_dead(void)
{
    const jobq_slice id = TEXT(fixture.ids[DEAD]);
    int result;
    jobq_update_params params = {.ids = &id, .count = 1, .results = &result};

    return jobq__store_update_jobs(store, &params);
}

static int postpone(void)
{
    const jobq_slice ids[] = {TEXT(fixture.ids[READY]), TEXT(fixture.ids[GROUPED])};
    int results[2];
    jobq_reschedule_params params = {
        .ids = ids, .count = 2, .due_at_ms = INT64_C(4102444800000), .results = results};

    return jobq__store_reschedule(store, &params);
}

typedef struct {
    const char *name;
    int (*run)(void);
    void (*prepare)(void); /* may be NULL */
    bool reports_unknown;  /* any other error means that nothing has changed */
    bool is_atomic;
} operation;

static const operation operations[] = {
    {"settle", settle, .reports_unknown = true},
    {"settle and fetch", settle_and_fetch, .reports_unknown = true},
    {"acknowledge and fetch", acknowledge_and_fetch, .reports_unknown = true},
    {"push", push, .reports_unknown = true, .is_atomic = true},
    {"push one job", push_one, .reports_unknown = true, .is_atomic = true},
    {"commit a round", commit_round, take_claim, .reports_unknown = true, .is_atomic = true},
    {"move a job", peek_move_and_admit, take_claim, .reports_unknown = true, .is_atomic = true},
    {"retry a dead job", retry_dead, .reports_unknown = true, .is_atomic = true},
    {"postpone", postpone, .reports_unknown = true, .is_atomic = true},
    {"store steps", store_steps, .is_atomic = true},
    {"cancel", cancel, .is_atomic = true},
    {"rescue", rescue, .prepare = expire_lease},
};

/* ---- the test -------------------------------------------------------------------------------- */

static char before[SNAPSHOT_SIZE], after[SNAPSHOT_SIZE], actual[SNAPSHOT_SIZE];

static void prepare(const operation *op)
{
    create_fixture();
    if (op->prepare)
        op->prepare();
}

/* Returns false if the operation ended before it reached the n-th point. */
static bool run_with_fault(const operation *op, fault_kind kind, int n, int *rc_out)
{
    int64_t allocations;

    /* An open connection and a used batch would have their buffers already. A new Redis handle
     * would not know its queues, and leave an interrupted rescue alone for a minute. */
    jobq__batch_free(&got);
    if (kind == NO_MEMORY && op->run != rescue)
        jobq__store_disconnect(store);
    store_now(); /* reconnects */
    allocations = jobq__alloc_count();
    fault = kind;
    calls_until_fault = n;
    is_partly_confirmed = false;
    jobq__alloc_fail_at(kind == NO_MEMORY ? n : 0, /* sticky */ 0);
    *rc_out = op->run();
    jobq__alloc_fail_at(0, 0);
    fault = NO_FAULT;
    if (kind == PROXY_ERROR && calls_until_fault <= 0)
        jobq__store_now(store, &(int64_t){0}); /* lets the driver find the connection closed */
    return kind == NO_MEMORY ? jobq__alloc_count() - allocations >= n : calls_until_fault <= 0;
}

/* Returns the guarantee that the store's state violates, or NULL. */
static const char *find_violation(const operation *op, int rc)
{
    const bool is_unchanged = strcmp(actual, before) == 0, is_done = strcmp(actual, after) == 0;

    if (op->is_atomic && !is_unchanged && !is_done)
        return "it was applied in part";
    if (rc == 0 || is_partly_confirmed)
        return is_unchanged && op->reports_unknown ? "it was confirmed but not applied" : NULL;
    if (op->reports_unknown && rc != JOBQ_EUNKNOWN && !is_unchanged)
        return "it was applied although the error says otherwise";
    return NULL;
}

/* MariaDB may still hold the locks of a closed connection, and fetches skip locked rows. */
static bool is_completed_by_repeating(const operation *op)
{
    for (int i = 0; i < 100 && strcmp(actual, after) != 0; i++) {
        poll(NULL, 0, i);
        assert_ok(op->run());
        take_snapshot(actual);
    }
    return strcmp(actual, after) == 0;
}

/* Returns the number of faults that it injected. */
static int interrupt_everywhere(const operation *op, fault_kind kind)
{
    bool was_reached = true;
    int n = 0, rc;

    prepare(op);
    take_snapshot(before);
    assert_ok(op->run());
    take_snapshot(after);
    assert_string_not_equal(before, after);
    for (prepare(op); was_reached;) {
        char error[256];
        const char *violation;

        was_reached = run_with_fault(op, kind, ++n, &rc);
        snprintf(error, sizeof(error), "%s", rc ? jobq_error_message(jobq_error_last()) : "");
        take_snapshot(actual);
        violation = rc < 0 && !was_reached ? "it failed without a fault" : find_violation(op, rc);
        if (!violation && was_reached && strcmp(actual, before) == 0)
            continue; /* the next call uses the same jobs */
        if (!violation && !is_completed_by_repeating(op))
            violation = "repeating it does not complete it";
        if (violation)
            print_error("%s, fault %d, result %d \"%s\": %s\nbefore:%sexpected:%sfound:%s",
                        op->name, n, rc, error, violation, before, after, actual);
        assert_null(violation);
        if (was_reached)
            prepare(op);
    }
    return n - 1;
}

static void interrupt_all_operations(fault_kind kind)
{
    const char *dsn = store_fresh();
    int count = 0;

    store = contract_open(dsn);
    observer = contract_open(dsn);
    /* SQLite postpones rescues after a slow transaction, which a busy machine would cause. */
    jobq__clock_freeze(store_under_test() == STORE_SQLITE);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(operations); i++)
        count += interrupt_everywhere(&operations[i], kind);
    print_message("%d faults\n", count);
    assert_true(count > 0);
}

static int close_stores(void **state)
{
    (void)state;
    jobq__clock_freeze(false);
    jobq__store_free(observer);
    jobq__store_free(store);
    store = observer = NULL;
    return 0;
}

#define FAULT_TEST(name, kind)          \
    static void name(void **state)      \
    {                                   \
        (void)state;                    \
        interrupt_all_operations(kind); \
    }

FAULT_TEST(test_operations_survive_failed_allocations, NO_MEMORY)
FAULT_TEST(test_operations_survive_lost_requests, LOST_REQUEST)
FAULT_TEST(test_operations_survive_lost_replies, LOST_REPLY)
FAULT_TEST(test_operations_survive_failed_statements, DISK_FULL)
FAULT_TEST(test_operations_survive_lock_timeouts, LOCK_TIMEOUT)

/* Rule B5. */
static void test_operations_survive_errors_of_proxies(void **state)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(proxy_errors); i++) {
        current_error = &proxy_errors[i];
        if ((int)current_error->store != store_under_test())
            continue;
        print_message("%s: ", current_error->code);
        interrupt_all_operations(PROXY_ERROR);
        close_stores(state);
    }
}

int main(void)
{
    /* On these stores an operation is one script or function call, so it has no steps to fail. */
    enum { SINGLE_STATEMENT = 1 << STORE_REDIS | 1 << STORE_POSTGRES };
    const store_test tests[] = {
        STORE_TEST(test_operations_survive_failed_allocations),
        STORE_TEST_EXCEPT(test_operations_survive_lost_requests, 1 << STORE_SQLITE),
        STORE_TEST_EXCEPT(test_operations_survive_lost_replies, 1 << STORE_SQLITE),
        STORE_TEST_EXCEPT(test_operations_survive_errors_of_proxies, 1 << STORE_SQLITE),
        STORE_TEST_EXCEPT(test_operations_survive_failed_statements, SINGLE_STATEMENT),
        STORE_TEST_EXCEPT(test_operations_survive_lock_timeouts, SINGLE_STATEMENT),
    };

    return stores_run_on_all("integration/driver_faults", tests, JOBQ_ARRAY_LENGTH(tests), NULL,
                             close_stores);
}
