/* SPDX-License-Identifier: MIT
 *
 * The order in which a worker reads its streams.
 */
#include "driver/redis/exchange.h"

/* '0' to '9' are the streams 0 to 9, and 'A' to 'J' are 10 to 19. Anything else gives -1. */
static int stream_of(char code)
{
    if (code >= 'A' && code < 'A' + RDS_PRIORITIES)
        return RDS_PRIORITIES + code - 'A';
    return code >= '0' && code <= '9' ? code - '0' : -1;
}

/* Within a queue, the stream with the higher result is read first: 19, 9, 18, 8, ..., 10, 0. This
 * must match scripts/includes/streams.lua. */
static int precedence(int stream)
{
    return 2 * (stream % RDS_PRIORITIES) + stream / RDS_PRIORITIES;
}

bool jobq__redis_has_lower_stream(const jobq_slice *streams_in_use, size_t queue_count,
                                  size_t queue, int stream)
{
    for (size_t i = queue; i < queue_count; i++) {
        const char *codes = streams_in_use[i].p;

        for (size_t k = 0; k < streams_in_use[i].n; k++)
            if (i > queue || precedence(stream_of(codes[k])) < precedence(stream))
                return true;
    }
    return false;
}

/* Returns the stream of lowest precedence among those that a queue uses, or -1 if it uses none. */
static int lowest_stream(jobq_slice streams_in_use)
{
    const char *codes = streams_in_use.p;
    int lowest = -1;

    for (size_t i = 0; i < streams_in_use.n; i++) {
        const int stream = stream_of(codes[i]);

        if (stream >= 0 && (lowest < 0 || precedence(stream) < precedence(lowest)))
            lowest = stream;
    }
    return lowest;
}

bool jobq__redis_find_lowest_stream(const jobq_slice *streams_in_use, size_t queue_count,
                                    size_t *queue_out, uint8_t *stream_out)
{
    for (size_t queue = queue_count; queue-- > 0;) {
        const int stream = lowest_stream(streams_in_use[queue]);

        if (stream >= 0) {
            *queue_out = queue;
            *stream_out = (uint8_t)stream;
            return true;
        }
    }
    return false;
}
