/* SPDX-License-Identifier: MIT
 *
 * Fixtures and message helpers for suites that need a store.
 *
 * on_both(test) runs a test twice, with a new memory store and with a new SQLite store.
 */
#ifndef JOBQ_TESTS_CORE_STORE_H
#define JOBQ_TESTS_CORE_STORE_H

#include <jobqueue/inspect.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "harness/harness.h"

static inline int open_store(void **state, const char *driver)
{
    static int number;
    char dsn[128] = "memory:";
    jobq_queue *queue = NULL;

    if (strcmp(driver, "sqlite") == 0)
        snprintf(dsn, sizeof(dsn), "sqlite:%s/%d.db", jobq_test_tmpdir(), number++);
    if (jobq_queue_new(dsn, NULL, &queue) < 0) {
        print_error("%s: %s\n", dsn, jobq_error_message(jobq_error_last()));
        return -1;
    }
    *state = queue;
    return 0;
}

static inline int open_memory(void **state)
{
    return open_store(state, "memory");
}

static inline int open_sqlite(void **state)
{
    return open_store(state, "sqlite");
}

static inline int close_store(void **state)
{
    jobq_queue_free(*state);
    return 0;
}

/* Test table entries that pass a queue handle as the test's state. */
#define on_store(test, store) \
    ((struct CMUnitTest){#test " (" #store ")", test, open_##store, close_store, NULL})
#define on_memory(test) on_store(test, memory)
#define on_sqlite(test) on_store(test, sqlite)
#define on_both(test) on_memory(test), on_sqlite(test)

/* Builds a message for queue "q" with the payload 7 and one option (may be NULL). */
static inline jobq_message *message(const char *name, const char *option, const char *value)
{
    jobq_message *m = jobq_message_new();

    assert_ok(jobq_message_set_name(m, name, strlen(name)));
    assert_ok(jobq_writer_int(jobq_message_payload(m), 7));
    assert_ok(jobq_conf_set(jobq_message_options(m), "queue", "q", 1));
    if (option)
        assert_ok(jobq_conf_set(jobq_message_options(m), option, value, strlen(value)));
    return m;
}

/* Pushes a message and copies its id to `id` (may be NULL). */
static inline void push(jobq_queue *queue, const char *name, const char *option, const char *value,
                        char id[JOBQ_ID_SIZE])
{
    jobq_message *m = message(name, option, value);

    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    if (id)
        strcpy(id, jobq_message_id(m));
    jobq_message_free(m);
}

/* Reserves the next job of queue "q" with a lease of 30 s. Returns NULL if there is none. */
static inline jobq_job *reserve(jobq_queue *queue)
{
    static const char *const names[] = {"q"};
    jobq_job *job = NULL;

    assert_ok(jobq_queue_reserve(queue, names, 1, 30000, &job));
    return job;
}

static inline int64_t stat(jobq_queue *queue, jobq_stat which)
{
    int64_t values[JOBQ_STATS];

    assert_ok(jobq_queue_stats(queue, "q", 1, values));
    return values[which];
}

#endif
