/* SPDX-License-Identifier: MIT
 *
 * The Redis baseline (see baseline.h), on a stream. A push is one XADD. An exchange is one round
 * trip: a script that checks the owner and delivery count of each reserved job and deletes it,
 * followed by XREADGROUP.
 *
 *     baseline_redis HOST:PORT JOBS PHASE...
 *
 * A baseline is a minimal hand-written queue against which the benchmarks compare jobqueue. An
 * exchange acknowledges (settles) one batch of jobs and reserves the next.
 */
#include "baseline.h"

#include <hiredis/hiredis.h>

#define STREAM "{baseline}:9" /* the key of the only stream; its name has no effect */

/* ARGV holds the consumer, then the entry ids in ascending order. p[i][4] is a delivery count. */
static const char settle_script[] =
    "local from, to = ARGV[2], ARGV[#ARGV] "
    "local p = redis.call('XPENDING', KEYS[1], 'workers', from, to, #ARGV - 1, ARGV[1]) "
    "local mine = {} "
    "for i = 1, #p do if p[i][4] == 1 then mine[p[i][1]] = true end end "
    "local ids = {} "
    "for i = 2, #ARGV do if mine[ARGV[i]] then ids[#ids + 1] = ARGV[i] end end "
    "if #ids > 0 then "
    "redis.call('XACK', KEYS[1], 'workers', unpack(ids)) "
    "redis.call('XDEL', KEYS[1], unpack(ids)) end "
    "return #ids";

static redisContext *redis;
static char script_sha[41];
static char reserved[BATCH_SIZE][48];
static size_t reserved_length[BATCH_SIZE];
static int reserved_count;

static redisReply *next_reply(void)
{
    void *reply = NULL;

    if (redisGetReply(redis, &reply) != REDIS_OK)
        fail("reading", redis->errstr);
    if (((redisReply *)reply)->type == REDIS_REPLY_ERROR)
        fail("error reply", ((redisReply *)reply)->str);
    return reply;
}

static void open_redis(const char *address)
{
    char host[256];
    int port = 0;
    redisReply *reply;

    if (sscanf(address, "%255[^:]:%d", host, &port) != 2)
        fail(address, "not HOST:PORT");
    redis = redisConnect(host, port);
    if (!redis || redis->err)
        fail(address, redis ? redis->errstr : "no memory");
    reserved_count = 0;
    if (script_sha[0])
        return;
    redisAppendCommand(redis, "SCRIPT LOAD %s", settle_script);
    reply = next_reply();
    snprintf(script_sha, sizeof(script_sha), "%s", reply->str);
    freeReplyObject(reply);
}

static void close_redis(void)
{
    redisFree(redis);
    redis = NULL;
}

static void reset_redis(void)
{
    reserved_count = 0;
    redisAppendCommand(redis, "DEL " STREAM);
    redisAppendCommand(redis, "XGROUP CREATE " STREAM " workers 0 MKSTREAM");
    freeReplyObject(next_reply());
    freeReplyObject(next_reply());
}

/* The fields of an entry are i (job id), n (name) and b (body). */
static void append_add(const baseline_job *job)
{
    const char *argv[] = {"XADD", STREAM, "*", "i", job->id, "n", "noop", "b", job->body};
    const size_t length[] = {4, sizeof(STREAM) - 1, 1, 1, ID_SIZE, 1, 4, 1, BODY_SIZE};

    redisAppendCommandArgv(redis, 9, argv, length);
}

static void push(const baseline_job *job)
{
    append_add(job);
    freeReplyObject(next_reply());
}

static void push_bulk(const baseline_job *jobs, int n)
{
    for (int i = 0; i < n; i++)
        append_add(&jobs[i]);
    for (int i = 0; i < n; i++)
        freeReplyObject(next_reply());
}

/* Parses the reply of XREADGROUP: [[stream, [[id, [field, value ...]] ...]]], or nil */
static int read_entries(const redisReply *reply, baseline_job *out)
{
    const redisReply *entries;

    reserved_count = 0;
    if (reply->type != REDIS_REPLY_ARRAY)
        return 0;
    entries = reply->element[0]->element[1];
    for (size_t i = 0; i < entries->elements; i++) {
        const redisReply *entry = entries->element[i], *fields = entry->element[1];

        reserved_length[i] = entry->element[0]->len;
        memcpy(reserved[i], entry->element[0]->str, reserved_length[i]);
        memcpy(out[i].id, fields->element[1]->str, ID_SIZE);
        memcpy(out[i].body, fields->element[5]->str, BODY_SIZE);
    }
    reserved_count = (int)entries->elements;
    return reserved_count;
}

static void append_settle(void)
{
    const char *argv[BATCH_SIZE + 5] = {"EVALSHA", script_sha, "1", STREAM, "baseline"};
    size_t length[BATCH_SIZE + 5] = {7, 40, 1, sizeof(STREAM) - 1, strlen("baseline")};

    for (int i = 0; i < reserved_count; i++) {
        argv[5 + i] = reserved[i];
        length[5 + i] = reserved_length[i];
    }
    redisAppendCommandArgv(redis, 5 + reserved_count, argv, length);
}

static int exchange(baseline_job *out)
{
    redisReply *reply;
    int settled = reserved_count, n;

    if (settled)
        append_settle();
    redisAppendCommand(redis, "XREADGROUP GROUP workers baseline COUNT %d STREAMS " STREAM " >",
                       BATCH_SIZE);
    if (settled) {
        reply = next_reply();
        if (reply->integer != settled)
            fail("acknowledging", "a lease was lost");
        freeReplyObject(reply);
    }
    reply = next_reply();
    n = read_entries(reply, out);
    freeReplyObject(reply);
    return n;
}

static void listen_redis(bool is_consumer)
{
    (void)is_consumer;
}

static int await(baseline_job *out)
{
    redisReply *reply;
    int n;

    redisAppendCommand(redis,
                       "XREADGROUP GROUP workers baseline COUNT 1 BLOCK 1000 STREAMS " STREAM " >");
    reply = next_reply();
    n = read_entries(reply, out);
    freeReplyObject(reply);
    return n;
}

int main(int argc, char **argv)
{
    static const baseline_store store = {
        .name = "redis",
        .single_push_count = 20000,
        .reconnect_push_count = 2000,
        .open = open_redis,
        .reset = reset_redis,
        .push = push,
        .push_bulk = push_bulk,
        .exchange = exchange,
        .listen = listen_redis,
        .await = await,
        .close = close_redis,
    };

    return run_baseline(&store, argc, argv);
}
