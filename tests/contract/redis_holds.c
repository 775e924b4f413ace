/* SPDX-License-Identifier: MIT
 *
 * Tests the release of held jobs (rule B15). All jobs are in the queue "q".
 */
#include "contract/redis_holds.h"

#include <stdio.h>
#include <string.h>

#include "contract/redis_coordination.h"

#define HOLD_MS INT64_C(300000)
#define MINUTE_MS INT64_C(60000)

static jobq_push held_item(const char *id)
{
    jobq_push item = job_item(id, "q");

    item.delay_ms = HOLD_MS;
    return item;
}

static void push_held(const char *id)
{
    jobq_push item = held_item(id);

    assert_int_equal(push_item(&item), JOBQ_PUSH_STORED);
}

static void release(const char *id, int64_t delay_ms)
{
    const jobq_hold hold = {.id = id, .hold_ms = HOLD_MS, .delay_ms = delay_ms};

    assert_ok(jobq__store_release_holds(store, TEXT("q"), &hold, 1));
}

void test_released_jobs_keep_their_order(void **state)
{
    enum { COUNT = 2500, CHUNK = 500 }; /* more than one script takes */
    static char ids[COUNT][16];
    static jobq_push items[COUNT];
    static jobq_hold holds[COUNT];
    size_t next = 0;

    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        snprintf(ids[i], sizeof(ids[i]), "job-%04zu", COUNT - i); /* against the order of ids */
        items[i] = held_item(ids[i]);
        holds[i] = (jobq_hold){.id = ids[i], .hold_ms = HOLD_MS};
    }
    for (size_t i = 0; i < COUNT; i += CHUNK)
        assert_ok(jobq__store_push(store, items + i, CHUNK));
    assert_int_equal(reserve_jobs("w", "q", 1), 0);

    assert_ok(jobq__store_release_holds(store, TEXT("q"), holds, COUNT));
    while (reserve_jobs("w", "q", CHUNK) > 0)
        for (const jobq_record *job = got.first; job; job = job->next)
            assert_string_equal(job->id.p, ids[next++]);
    assert_int_equal(next, COUNT);
}

void test_released_jobs_of_a_group_keep_their_order(void **state)
{
    static const char *const ids[] = {"c", "a", "b"};
    jobq_hold holds[3];

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        jobq_push item = held_item(ids[i]);

        item.group = TEXT("g");
        assert_int_equal(push_item(&item), JOBQ_PUSH_STORED);
        holds[i] = (jobq_hold){.id = ids[i], .hold_ms = HOLD_MS};
    }
    assert_ok(jobq__store_release_holds(store, TEXT("q"), holds, 3));
    assert_int_equal(count_jobs("q").blocked, 3);
    redis_admit("g", 3);
    reserve_jobs("w", "q", 3);
    expect_ids("c a b");
}

void test_released_job_keeps_its_own_delay(void **state)
{
    const jobq_record *job;

    (void)state;
    push_held("passed");
    push_held("ahead");
    pass_time(2 * MINUTE_MS, 0);
    release("passed", MINUTE_MS);
    release("ahead", 3 * MINUTE_MS);

    job = find_job("passed"); /* the hold does not count as waiting */
    assert_int_equal(job->state, JOB_READY);
    assert_true(job->available_at_ms >= job->enqueued_at_ms + 2 * MINUTE_MS);
    job = find_job("ahead");
    assert_int_equal(job->state, JOB_DELAYED);
    assert_int_equal(job->available_at_ms, job->enqueued_at_ms + 3 * MINUTE_MS);

    pass_time(MINUTE_MS, 0);
    maintain_all();
    reserve_jobs("w", "q", 3);
    expect_ids("passed ahead");
}

void test_release_skips_jobs_that_are_not_held(void **state)
{
    static const char *const ids[] = {"missing", "cancelled", "rescheduled", "released"};
    const jobq_slice rescheduled = TEXT("rescheduled");
    jobq_cancel_params cancel = {.id = TEXT("cancelled")};
    int result;
    jobq_reschedule_params later = {.ids = &rescheduled,
                                    .count = 1,
                                    .due_at_ms = store_now() + 2 * HOLD_MS,
                                    .results = &result};

    (void)state;
    for (size_t i = 1; i < 4; i++)
        push_held(ids[i]);
    assert_ok(jobq__store_cancel_many(store, &cancel, 1));
    assert_ok(jobq__store_reschedule(store, &later));
    release("released", 0);

    for (size_t i = 0; i < 4; i++)
        release(ids[i], 0);
    assert_int_equal(find_job("cancelled")->state, JOB_DEAD);
    assert_int_equal(find_job("rescheduled")->available_at_ms, later.due_at_ms);
    reserve_jobs("w", "q", 4);
    expect_ids("released");
}

/* The transaction has outlasted the hold, and the job has failed in the meantime. */
void test_release_does_not_shorten_a_backoff(void **state)
{
    const jobq_record *job;
    jobq_settlement retry;
    jobq_hold hold = {.id = "a"};

    (void)state;
    push_held("a");
    pass_time(HOLD_MS, 0);
    maintain_all();
    retry = settlement(reserve_one("w", "q", "a"), JOBQ_OP_RETRY);
    retry.delay_ms = MINUTE_MS;
    assert_int_equal(settle_with("w", &retry), 0);

    job = find_job("a");
    hold.hold_ms = job->available_at_ms - job->enqueued_at_ms; /* even if the times agree */
    assert_ok(jobq__store_release_holds(store, TEXT("q"), &hold, 1));
    assert_int_equal(find_job("a")->state, JOB_DELAYED);
}

void test_released_successor_waits_for_its_key(void **state)
{
    jobq_push owner = job_item("owner", "q"), successor = held_item("successor");
    jobq_settlement done;
    jobq_batch running;

    (void)state;
    owner.unique = successor.unique = TEXT("key");
    successor.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_int_equal(push_item(&owner), JOBQ_PUSH_STORED);
    done = settlement(reserve_one("w", "q", "owner"), JOBQ_OP_DONE);
    running = got; /* `done` points into it, and the next fetch resets `got` */
    got = (jobq_batch){0};
    assert_int_equal(push_item(&successor), ITEM_REPLACED);

    release("successor", 0);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    assert_int_equal(settle_with("w", &done), 0);
    reserve_one("w", "q", "successor");
    jobq__batch_free(&running);
}

void test_job_listed_twice_is_released_once(void **state)
{
    const jobq_hold holds[] = {{.id = "a", .hold_ms = HOLD_MS}, {.id = "a", .hold_ms = HOLD_MS}};

    (void)state;
    push_held("a");
    assert_ok(jobq__store_release_holds(store, TEXT("q"), holds, 2));
    assert_int_equal(reserve_jobs("w", "q", 2), 1);
}
