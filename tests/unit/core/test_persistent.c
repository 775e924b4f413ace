/* SPDX-License-Identifier: MIT
 *
 * Tests the lifetimes of shared connections (rule K9).
 */
#include <jobqueue/sys/persistent.h>
#include <stdio.h>

#include "core/queue.h"
#include "harness/harness.h"

static jobq_queue *open_queue(jobq_connection_cache *cache)
{
    jobq_queue *queue;
    char dsn[512];

    snprintf(dsn, sizeof(dsn), "sqlite:%s/queue.db?persistent=false", jobq_test_tmpdir());
    assert_ok(jobq_queue_new(dsn, NULL, &queue));
    jobq_connection_cache_acquire(cache, queue);
    return queue;
}

static void count_call(void *calls)
{
    ++*(int *)calls;
}

static void attachment_outlives_the_connection(void **state)
{
    jobq_connection_cache *cache = jobq_connection_cache_new();
    jobq_queue *queue = open_queue(cache);
    int destroyed = 0;

    (void)state;
    assert_ok(jobq_queue_ping(queue));
    jobq_queue_attach(queue, &destroyed, count_call);
    jobq_connection_cache_release(cache, queue);

    queue = open_queue(cache);
    assert_false(jobq__store_is_open(queue->store));
    assert_ptr_equal(jobq_queue_attachment(queue), &destroyed);
    jobq_connection_cache_release(cache, queue);
    jobq_connection_cache_free(cache);
    assert_int_equal(destroyed, 1);
}

static void cleared_cache_leaves_a_connection_to_its_handles(void **state)
{
    jobq_connection_cache *cache = jobq_connection_cache_new();
    jobq_queue *first = open_queue(cache), *second = open_queue(cache);
    int destroyed = 0;

    (void)state;
    assert_ok(jobq_queue_ping(first));
    jobq_queue_attach(first, &destroyed, count_call);
    jobq_connection_cache_clear(cache);
    jobq_connection_cache_release(cache, first);
    assert_true(jobq__store_is_open(second->store));
    jobq_connection_cache_release(cache, second);
    assert_int_equal(destroyed, 1);
    jobq_connection_cache_free(cache);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(attachment_outlives_the_connection),
        cmocka_unit_test(cleared_cache_leaves_a_connection_to_its_handles),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
