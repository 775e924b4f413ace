/* SPDX-License-Identifier: MIT
 *
 * Cleans tags, and shortens long tags and unique keys.
 */
#include "config/clean.h"

#include <string.h>

#include "config/validate.h"
#include "util/sha256.h"
#include "util/str.h"

/* Shortens the text in `out`, which has about `max` bytes, to "START~HASH". Without the hash of the
 * `whole`, texts with the same start would select or deduplicate each other's jobs. */
static jobq_slice end_with_hash(char *out, size_t max, jobq_slice whole)
{
    enum { HASH_BYTES = 16, SUFFIX_LENGTH = 1 + 2 * HASH_BYTES };
    const size_t kept = jobq__utf8_truncate(out, max, max - SUFFIX_LENGTH);
    unsigned char hash[JOBQ__SHA256_SIZE];

    jobq__sha256(&whole, 1, hash);
    out[kept] = '~';
    jobq__put_hex(out + kept + 1, hash, HASH_BYTES);
    return (jobq_slice){out, kept + SUFFIX_LENGTH};
}

jobq_slice jobq__shorten_key(jobq_slice key, char out[JOBQ__UNIQUE_MAX_BYTES])
{
    if (key.n <= JOBQ__UNIQUE_MAX_BYTES)
        return key;
    memcpy(out, key.p, JOBQ__UNIQUE_MAX_BYTES);
    return end_with_hash(out, JOBQ__UNIQUE_MAX_BYTES, key);
}

/* Takes one character off *rest, and returns what a tag has in its place. */
static jobq_slice take_character(jobq_slice *rest)
{
    const char *p = rest->p;
    const size_t n = jobq__utf8_step(p, rest->n);
    const size_t taken = n > 0 ? n : 1;

    *rest = (jobq_slice){p + taken, rest->n - taken};
    if (n == 0)
        return (jobq_slice){"?", 1};
    return *p == ',' || jobq__has_control(p, n) ? (jobq_slice){" ", 1} : (jobq_slice){p, n};
}

/* Removes the characters from both ends that are spaces, or would become spaces. */
static jobq_slice trim(jobq_slice rest)
{
    const char *start = NULL;
    size_t n = 0;

    while (rest.n > 0) {
        const char *at = rest.p;
        const jobq_slice character = take_character(&rest);

        if (jobq__has_outer_space(character.p, character.n))
            continue;
        if (n == 0)
            start = at;
        n = (size_t)((const char *)rest.p - start);
    }
    return (jobq_slice){start, n};
}

static jobq_slice repair_tag(jobq_slice trimmed, char out[JOBQ__TAG_MAX_BYTES])
{
    size_t n = 0;

    for (jobq_slice rest = trimmed; rest.n > 0;) {
        const jobq_slice character = take_character(&rest);

        if (n + character.n > JOBQ__TAG_MAX_BYTES)
            return end_with_hash(out, JOBQ__TAG_MAX_BYTES, trimmed);
        memcpy(out + n, character.p, character.n);
        n += character.n;
    }
    return (jobq_slice){out, n};
}

jobq_slice jobq__clean_tag(jobq_slice tag, char out[JOBQ__TAG_MAX_BYTES])
{
    /* A clean tag has the format of a queue's name. */
    return jobq__is_queue_name(tag) ? tag : repair_tag(trim(tag), out);
}
