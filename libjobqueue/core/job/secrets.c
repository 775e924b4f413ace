/* SPDX-License-Identifier: MIT
 *
 * Keeps the revealed secrets in a bounded list, newest first.
 */
#include "core/job/secrets.h"

#include <jobqueue/sys/binding.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "util/alloc.h"
#include "util/error.h"

#define MASK "***"

typedef struct secret {
    struct secret *older;
    uint64_t epoch; /* in which it was last revealed */
    size_t n;
    char bytes[];
} secret;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static secret *newest;
static _Atomic uint64_t newest_epoch;  /* that of `newest`, for reading without the mutex */
static _Atomic uint64_t current_epoch; /* 0 until the first attempt */

static void lock(void)
{
    pthread_mutex_lock(&mutex);
}

static void unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

/* Holds the mutex across fork(), so that a child cannot inherit it locked by another thread. */
static void register_fork_handlers(void)
{
    pthread_atfork(lock, unlock, unlock);
}

uint64_t jobq__secrets_begin_epoch(void)
{
    return atomic_fetch_add(&current_epoch, 1) + 1;
}

/* Removes an earlier copy of the newest secret, and the secrets that exceed the bounds. */
static void prune(void)
{
    size_t count = 1, bytes = newest->n;

    for (secret **link = &newest->older; *link;) {
        secret *s = *link;
        const bool is_copy = s->n == newest->n && memcmp(s->bytes, newest->bytes, s->n) == 0;

        if (is_copy || count == JOBQ__SECRETS_MAX || bytes + s->n > JOBQ__SECRETS_MAX_BYTES) {
            *link = s->older;
            jobq__free(s);
        } else {
            count++;
            bytes += s->n;
            link = &s->older;
        }
    }
}

int jobq_secret_register(const char *plaintext, size_t n)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    secret *s;

    /* A process that runs no jobs, such as a web server, keeps no plaintext. */
    if (n == 0 || atomic_load(&current_epoch) == 0)
        return 0;
    s = jobq__alloc(sizeof(*s) + n);
    if (!s)
        return jobq__error_nomem();
    s->n = n;
    memcpy(s->bytes, plaintext, n);
    pthread_once(&once, register_fork_handlers);
    lock();
    s->epoch = atomic_load(&current_epoch);
    s->older = newest;
    newest = s;
    atomic_store(&newest_epoch, s->epoch);
    prune();
    unlock();
    return 0;
}

/* The characters before which JSON or Python's repr() may put a backslash. */
static bool may_be_escaped(char c)
{
    return c == '/' || c == '\\' || c == '"' || c == '\'';
}

static bool has_escapable(const secret *s)
{
    for (size_t i = 0; i < s->n; i++)
        if (may_be_escaped(s->bytes[i]))
            return true;
    return false;
}

/* Returns the length of the secret at `p`, where some of those characters are escaped, or 0. */
static size_t measure_escaped(const secret *s, const char *p, const char *end)
{
    const char *const start = p;

    for (size_t i = 0; i < s->n; i++, p++) {
        if (end - p >= 2 && *p == '\\' && p[1] == s->bytes[i] && may_be_escaped(p[1]))
            p++;
        if (p == end || *p != s->bytes[i])
            return 0;
    }
    return (size_t)(p - start) > s->n ? (size_t)(p - start) : 0;
}

static size_t mark_escaped(const secret *s, const char *text, size_t n, bool *is_secret)
{
    size_t count = 0;

    for (size_t at = 0; at < n; at++) {
        const size_t length = measure_escaped(s, text + at, text + n);

        memset(is_secret + at, true, length);
        count += length > 0;
    }
    return count;
}

/* Sets is_secret[i] for each byte of the text that is part of a secret from `epoch` or later, and
 * returns the number of occurrences. Replacing them one by one would miss secrets that overlap. */
static size_t mark_secrets(uint64_t epoch, const char *text, size_t n, bool *is_secret)
{
    const char *const end = text + n;
    const bool has_escapes = memchr(text, '\\', n) != NULL;
    size_t count = 0;

    lock();
    for (const secret *s = newest; s && s->epoch >= epoch; s = s->older) {
        for (const char *p = text; (p = memmem(p, (size_t)(end - p), s->bytes, s->n)); p += s->n) {
            memset(is_secret + (p - text), true, s->n);
            count++;
        }
        if (has_escapes && has_escapable(s))
            count += mark_escaped(s, text, n, is_secret);
    }
    unlock();
    return count;
}

jobq_slice jobq__secrets_mask(uint64_t epoch, jobq_slice text, jobq__arena *arena)
{
    const jobq_slice mask = {MASK, strlen(MASK)};
    const char *p = text.p;
    bool *is_secret;
    char *masked, *out;
    size_t count;

    if (!p || atomic_load(&newest_epoch) < epoch)
        return text;
    is_secret = jobq__arena_alloc(arena, text.n + 1);
    if (!is_secret) /* out of memory: hide the whole text */
        return mask;
    count = mark_secrets(epoch, p, text.n, is_secret);
    if (count == 0)
        return text;

    masked = jobq__arena_alloc(arena, text.n + count * mask.n + 1);
    if (!masked)
        return mask;
    out = masked;
    for (size_t i = 0; i < text.n; i++) {
        if (!is_secret[i])
            *out++ = p[i];
        else if (i == 0 || !is_secret[i - 1])
            out = stpcpy(out, MASK);
    }
    return (jobq_slice){masked, (size_t)(out - masked)};
}
