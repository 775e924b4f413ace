/* SPDX-License-Identifier: MIT
 *
 * Parses replies with the hiredis reader, and reads values from them. The make_* callbacks allocate
 * in the connection's arena, so all replies of a round trip are freed at once.
 */
#include <hiredis/hiredis.h>

#include "driver/redis/redis.h"
#include "driver/store/reply_check.h"

enum { ELEMENTS_MAX = 1 << 22, NUMBER_LENGTH_LIMIT = 32 };

#if HIREDIS_MAJOR >= 1
typedef size_t element_count;
#else
typedef int element_count;
#endif

static rds_reply *make_reply(const redisReadTask *task, rds_reply_type type)
{
    rds_conn *conn = task->privdata;
    rds_reply *reply = jobq__arena_alloc(&conn->arena, sizeof(*reply));

    if (!reply) {
        conn->arena_failed = true;
        return NULL;
    }
    reply->type = type;
    if (task->parent)
        ((rds_reply *)task->parent->obj)->item[task->idx] = reply;
    return reply;
}

static void *out_of_memory(const redisReadTask *task)
{
    ((rds_conn *)task->privdata)->arena_failed = true;
    return NULL;
}

static rds_reply_type string_type(const redisReadTask *task)
{
    if (task->type == REDIS_REPLY_ERROR)
        return RDS_ERROR;
    return task->type == REDIS_REPLY_STATUS ? RDS_STATUS : RDS_STRING;
}

static void *make_string(const redisReadTask *task, char *p, size_t n)
{
    rds_reply *reply = make_reply(task, string_type(task));

    if (!reply)
        return NULL;
    reply->p = jobq__arena_copy(&((rds_conn *)task->privdata)->arena, p, n);
    reply->n = n;
    return reply->p ? reply : out_of_memory(task);
}

static void *make_array(const redisReadTask *task, element_count n)
{
    rds_reply *reply = make_reply(task, RDS_ARRAY);

    if (!reply || n <= 0)
        return reply;
    if (n > ELEMENTS_MAX) /* do not trust an implausible length */
        return NULL;
    reply->item =
        jobq__arena_alloc(&((rds_conn *)task->privdata)->arena, (size_t)n * sizeof(rds_reply *));
    reply->count = (size_t)n;
    return reply->item ? reply : out_of_memory(task);
}

static void *make_integer(const redisReadTask *task, long long integer)
{
    rds_reply *reply = make_reply(task, RDS_INTEGER);

    if (reply)
        reply->integer = integer;
    return reply;
}

static void *make_nil(const redisReadTask *task)
{
    return make_reply(task, RDS_NIL);
}

#if HIREDIS_MAJOR >= 1
/* RESP3 types are never requested, but without these callbacks hiredis would return invalid
 * pointers for them. */
static void *make_double(const redisReadTask *task, double number, char *p, size_t n)
{
    (void)number;
    return make_string(task, p, n);
}

static void *make_bool(const redisReadTask *task, int flag)
{
    return make_integer(task, flag != 0);
}
#endif

static void skip_free(void *value)
{
    (void)value; /* freed with the arena */
}

void *jobq__redis_reader_new(rds_conn *conn)
{
    static redisReplyObjectFunctions functions = {
        .createString = make_string,
        .createArray = make_array,
        .createInteger = make_integer,
        .createNil = make_nil,
#if HIREDIS_MAJOR >= 1
        .createDouble = make_double,
        .createBool = make_bool,
#endif
        .freeObject = skip_free
    };
    redisReader *reader = redisReaderCreateWithFunctions(&functions);

    if (reader) {
        reader->privdata = conn;
        reader->maxbuf = 1 << 20; /* buffer size retained between replies */
    }
    return reader;
}

void jobq__redis_reader_free(void *reader)
{
    if (reader)
        redisReaderFree(reader);
}

int jobq__redis_reader_feed(void *reader, const char *p, size_t n)
{
    return redisReaderFeed(reader, p, n) == REDIS_OK ? 0 : -1;
}

int jobq__redis_reader_next(void *reader, rds_reply **reply_out)
{
    void *value = NULL;

    if (redisReaderGetReply(reader, &value) != REDIS_OK)
        return -1;
    if (!value)
        return 0;
    *reply_out = value;
    return 1;
}

/* ---- iterating over an array ----------------------------------------------------------------- */

bool jobq__redis_has_next(const rds_iter *iter)
{
    return iter->array && iter->position < iter->array->count;
}

static const rds_reply *next_item(rds_iter *iter)
{
    return jobq__redis_has_next(iter) ? iter->array->item[iter->position++] : NULL;
}

/* Returns the value of an integer reply or of the leading digits of a string, and otherwise 0. */
int64_t jobq__redis_to_int(const rds_reply *reply)
{
    uint64_t n = 0;

    if (reply->type == RDS_INTEGER)
        return reply->integer;
    if (reply->type == RDS_STRING && reply->n < NUMBER_LENGTH_LIMIT) {
        for (size_t i = 0; i < reply->n && reply->p[i] >= '0' && reply->p[i] <= '9'; i++)
            n = n * 10 + (uint64_t)(reply->p[i] - '0');
    }
    return n <= INT64_MAX ? (int64_t)n : 0; /* out of range counts as invalid */
}

int64_t jobq__redis_next_int(rds_iter *iter)
{
    const rds_reply *reply = next_item(iter);

    return reply ? jobq__redis_to_int(reply) : 0;
}

int64_t jobq__redis_next_bounded(rds_iter *iter)
{
    const int64_t n = jobq__redis_next_int(iter), limit = JOBQ__REPLY_NUMBER_LIMIT;

    return jobq__max(-limit, jobq__min(n, limit));
}

/* Returns 0 if the time is implausible. */
int64_t jobq__redis_next_time(rds_iter *iter)
{
    const int64_t seconds = jobq__redis_next_int(iter), us = jobq__redis_next_int(iter);

    if (seconds < 0 || seconds >= INT64_MAX / 2000) /* sums of such times could overflow */
        return 0;
    return seconds * 1000 + us % 1000000 / 1000;
}

jobq_slice jobq__redis_next_string(rds_iter *iter)
{
    const rds_reply *reply = next_item(iter);

    return reply && (reply->type == RDS_STRING || reply->type == RDS_STATUS)
               ? jobq__slice(reply->p, reply->n)
               : jobq__slice("", 0);
}
