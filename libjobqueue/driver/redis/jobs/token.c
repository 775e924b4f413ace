/* SPDX-License-Identifier: MIT
 *
 * Converts entry ids ("milliseconds-sequence") and lease tokens.
 */
#include "driver/redis/redis.h"

static bool read_entry_number(const char **p, const char *end, uint64_t *out)
{
    const char *start = *p, *at = start;
    uint64_t number = 0; /* *out could alias the text, and would be stored for each digit */

    for (; at < end && *at >= '0' && *at <= '9'; at++)
        number = number * 10 + (uint64_t)(*at - '0');
    *out = number;
    *p = at;
    return *p > start;
}

bool jobq__redis_parse_entry_id(jobq_slice id, rds_entry_id *out)
{
    const char *p = id.p, *end = p ? p + id.n : p;

    if (!p || !read_entry_number(&p, end, &out->ms) || p == end || *p++ != '-')
        return false;
    return read_entry_number(&p, end, &out->seq);
}

void jobq__redis_add_entry_id(rds_conn *conn, rds_entry_id entry)
{
    char id[48];
    char *end = id + sizeof(id), *start = jobq__redis_format_backwards(end, entry.seq);

    *--start = '-';
    start = jobq__redis_format_backwards(start, entry.ms);
    jobq__redis_add_arg(conn, start, (size_t)(end - start));
}

/* Packs a token into three words. From high to low bits:
 *
 *   word 0  stream number (8), flags (8), time of the entry id (48)
 *   word 1  sequence number of the entry id (64)
 *   word 2  delivery count (32), hash of the queue name (32)
 *
 * The flags let settle.c choose how to record the outcome without reading the job again. */
jobq_lease_token jobq__redis_token(const rds_token *parts)
{
    jobq_lease_token token = {{(parts->entry.ms & 0xffffffffffffu) | (uint64_t)parts->flags << 48 |
                                   (uint64_t)parts->stream << 56,
                               parts->entry.seq,
                               (uint64_t)parts->deliveries << 32 | parts->queue_hash}};

    return token;
}

rds_token jobq__redis_token_parts(jobq_lease_token token)
{
    rds_token parts = {.entry = {token.word[0] & 0xffffffffffffu, token.word[1]},
                       .deliveries = (uint32_t)(token.word[2] >> 32),
                       .queue_hash = (uint32_t)token.word[2],
                       .stream = (uint8_t)(token.word[0] >> 56),
                       .flags = (uint8_t)(token.word[0] >> 48)};

    return parts;
}

bool jobq__redis_is_token_of(const rds_token *token, jobq_slice queue)
{
    return token->stream < RDS_STREAMS && token->deliveries > 0 &&
           token->queue_hash == jobq__redis_queue_hash(queue);
}
