/* SPDX-License-Identifier: MIT
 *
 * Generates ids, and matches their abbreviations. A job id is a UUIDv7 with a 48-bit timestamp, a
 * 26-bit counter (RFC 9562 section 6.2, method 1) and 48 random bits. The counter is reseeded each
 * millisecond and after a fork. The ids of one thread increase even if the clock steps back. A push
 * replaces 16 of the random bits with its queue's tag, a hash of the queue name
 * (driver/common/queue_tag.h).
 */
#include "core/record/id.h"

#include <jobqueue/sys/short_id.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/validate.h"
#include "driver/common/queue_tag.h"
#include "util/clock.h"
#include "util/hash.h"
#include "util/os/fork.h"
#include "util/rng.h"
#include "util/sha256.h"
#include "util/str.h"

enum { COUNTER_BITS = 26, MIN_WORKER_SUFFIX = 6, SIX_HEX_DIGITS_MASK = 0xffffff };

/* ---- job ids --------------------------------------------------------------------------------- */

/* The time and counter of this thread's latest job id. A fork changes the fork generation. */
static _Thread_local struct {
    int64_t fork_generation, ms;
    uint32_t counter;
} last;

static void advance_counter(void)
{
    int64_t now = jobq__clock_wall_ms(), fork_generation = jobq__fork_generation();

    if (fork_generation != last.fork_generation || now > last.ms) {
        last.ms = now > last.ms ? now : last.ms;
        last.fork_generation = fork_generation;
        /* Starting in the lower half of the range leaves room to count up. */
        last.counter = (uint32_t)(jobq__rng_u64() & ((1u << (COUNTER_BITS - 1)) - 1));
        return;
    }
    if (++last.counter == 1u << COUNTER_BITS) {
        last.ms++;
        last.counter = 0;
    }
}

static void format_uuid(const unsigned char b[16], char out[JOBQ__UUID_SIZE])
{
    jobq__put_hex(out, b, 4);
    jobq__put_hex(out + 9, b + 4, 2);
    jobq__put_hex(out + 14, b + 6, 2);
    jobq__put_hex(out + 19, b + 8, 2);
    jobq__put_hex(out + 24, b + 10, 6);
    out[8] = out[13] = out[18] = out[23] = '-';
    out[36] = '\0';
}

void jobq__id_new_job(char out[JOBQ__UUID_SIZE])
{
    unsigned char b[16];
    uint32_t high, low;

    advance_counter();
    /* Bytes 0 to 5 are the time, 6 and 7 have the high 12 bits of the counter, 8 and 9 its low 14
     * bits, and the rest is random. */
    high = last.counter >> 14;
    low = last.counter & 0x3fff;
    for (int i = 0; i < 6; i++)
        b[i] = (unsigned char)(last.ms >> (40 - 8 * i));
    b[6] = (unsigned char)(0x70 | high >> 8); /* version 7 */
    b[7] = (unsigned char)high;
    b[8] = (unsigned char)(0x80 | low >> 8); /* the RFC variant */
    b[9] = (unsigned char)low;
    jobq__rng_bytes(b + 10, 6);
    format_uuid(b, out);
}

void jobq__id_new_in_queue(jobq_slice queue, char out[JOBQ__UUID_SIZE])
{
    jobq__id_new_job(out);
    jobq__queue_tag(queue, out + JOBQ__QUEUE_TAG_OFFSET);
}

void jobq__id_derive(const jobq_slice *parts, size_t count, char out[JOBQ__UUID_SIZE])
{
    unsigned char sum[JOBQ__SHA256_SIZE];

    jobq__sha256(parts, count, sum);
    sum[6] = (sum[6] & 0x0f) | 0x80; /* the version */
    sum[8] = (sum[8] & 0x3f) | 0x80; /* the variant */
    format_uuid(sum, out);
}

void jobq__id_for_key(jobq_slice queue, jobq_slice source, const char *key,
                      char out[JOBQ__UUID_SIZE])
{
    const jobq_slice parts[] = {jobq__slice(key, strlen(key) + 1), source};

    jobq__id_derive(parts, 2, out);
    jobq__queue_tag(queue, out + JOBQ__QUEUE_TAG_OFFSET);
}

/* ---- worker ids ------------------------------------------------------------------------------ */

/* Worker ids are stored and printed, so unusual characters are replaced with '-'. A name that is
 * too long ends in its hash, because the pods of a Kubernetes deployment differ only at the end. */
void jobq__id_format_host(const char *name, char out[JOBQ__HOST_SIZE])
{
    const size_t n = strlen(name);

    if (n < JOBQ__HOST_SIZE)
        memcpy(out, name, n + 1);
    else
        snprintf(out, JOBQ__HOST_SIZE, "%.27s-%08x", name, (unsigned)jobq__hash32(name, n));
    for (; *out; out++) {
        const bool is_letter = jobq__to_lower(*out) >= 'a' && jobq__to_lower(*out) <= 'z';

        if (!is_letter && !jobq__is_digit(*out) && *out != '.')
            *out = '-';
    }
}

/* The state for worker ids. A forked child chooses a new instance, unless it is given one. */
static struct {
    _Atomic int64_t fork_generation;
    atomic_uint instance, serial;
} process;

void jobq__id_set_instance(uint32_t instance)
{
    atomic_store(&process.instance, instance);
    atomic_store(&process.serial, (unsigned)jobq__rng_u64());
    atomic_store(&process.fork_generation, jobq__fork_generation());
}

void jobq__id_new_worker(char out[JOBQ__WORKER_ID_SIZE])
{
    char name[256] = "", host[JOBQ__HOST_SIZE];

    if (gethostname(name, sizeof(name) - 1) != 0 || name[0] == '\0')
        strcpy(name, "localhost");
    jobq__id_format_host(name, host);
    if (atomic_load(&process.fork_generation) != jobq__fork_generation())
        jobq__id_set_instance((uint32_t)jobq__rng_u64());
    snprintf(out, JOBQ__WORKER_ID_SIZE, "%s:%ld:%06x%06x", host, (long)getpid(),
             atomic_load(&process.instance) & SIX_HEX_DIGITS_MASK,
             atomic_fetch_add(&process.serial, 1) & SIX_HEX_DIGITS_MASK);
}

bool jobq__id_is_this_process(const char *id, size_t n)
{
    char own[JOBQ__WORKER_ID_SIZE];
    size_t prefix_n;

    jobq__id_new_worker(own); /* any id of this process has the same HOST:PID */
    prefix_n = (size_t)(strrchr(own, ':') - own) + 1; /* the length of "HOST:PID:" */
    return n > prefix_n && memcmp(id, own, prefix_n) == 0;
}

bool jobq__id_is_same_instance(const char *a, const char *b)
{
    const char *a_end = strrchr(a, ':'), *b_end = strrchr(b, ':');

    /* Compare "HOST:" and the six digits after the last colon. The pids may differ. */
    return a_end && b_end && strncmp(a, b, strcspn(a, ":") + 1) == 0 &&
           strncmp(a_end, b_end, strlen(":000000")) == 0;
}

bool jobq__id_has_host(const char *id, const char *name)
{
    char host[JOBQ__HOST_SIZE];

    jobq__id_format_host(name, host);
    return !strchr(name, ':') && strncmp(id, host, strlen(host)) == 0 && id[strlen(host)] == ':';
}

/* `text` matches if it is a prefix of the id, a long enough suffix, or the host's name. A prefix
 * must include all of HOST:PID, because otherwise "web-1" would also select web-10. */
bool jobq__id_matches_worker(const char *id, const char *text)
{
    const char *last_colon = strrchr(id, ':');
    const size_t id_n = strlen(id), n = strlen(text);
    const size_t host_and_pid_n = last_colon ? (size_t)(last_colon - id) : id_n;

    if (n >= host_and_pid_n && strncmp(id, text, n) == 0)
        return true;
    if (n >= MIN_WORKER_SUFFIX && n <= id_n && strcmp(id + id_n - n, text) == 0)
        return true;
    return jobq__id_has_host(id, text);
}

/* ---- abbreviated job ids --------------------------------------------------------------------- */

enum { UUID_LENGTH = JOBQ__UUID_SIZE - 1 };

/* Whether a UUID can have the text at this offset. */
static bool fits_uuid(const char *text, size_t offset)
{
    static const char uuid_form[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    const char *form = uuid_form + offset;

    for (; *text && *form; text++, form++)
        if (*form == '-' ? *text != '-' : jobq__hex_digit(*text) < 0)
            return false;
    return *text == '\0';
}

/* Whether the text could be the beginning or end of a UUID, and is long enough to stand for it. */
static bool is_short_uuid(const char *text)
{
    const size_t n = strlen(text);
    /* Text such as "123456" may be an id that the application gave to a job that no longer exists.
     * It must be longer, so that it is unlikely to match another job's UUID by chance. */
    const size_t min_length = strspn(text, "0123456789") == n ? 8 : 6;

    return n >= min_length && n < UUID_LENGTH &&
           (fits_uuid(text, 0) || fits_uuid(text, UUID_LENGTH - n));
}

bool jobq_id_is_short(const char *text)
{
    const size_t n = strlen(JOBQ__FLOW_ID_PREFIX);

    return is_short_uuid(strncmp(text, JOBQ__FLOW_ID_PREFIX, n) == 0 ? text + n : text);
}

bool jobq__id_is_short_for(const char *text, const char *id)
{
    const size_t n = strlen(text);

    if (n >= UUID_LENGTH || strlen(id) != UUID_LENGTH)
        return false;
    if (memcmp(id, text, n) != 0 && memcmp(id + UUID_LENGTH - n, text, n) != 0)
        return false;
    return fits_uuid(id, 0) && is_short_uuid(text);
}
