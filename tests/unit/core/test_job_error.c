/* SPDX-License-Identifier: MIT
 *
 * Tests how job errors are recorded (rule F5): size limits, truncation, invalid bytes and
 * allocation failure.
 *
 * jobq__alloc_fail_at(n, sticky) makes the n-th allocation from now fail and, if `sticky` is set,
 * all later ones. n = 0 turns this off.
 */
#include "core/record/job_error.h"

#include <stdlib.h>
#include <string.h>

#include "core/job/job.h"
#include "harness/harness.h"
#include "util/alloc.h"
#include "util/str.h"

static jobq_slice slice_of(const char *s)
{
    return (jobq_slice){s, strlen(s)};
}

static void errors_and_history_round_trip(void **state)
{
    jobq__job_error in = {slice_of("Acme\\Oops"),
                          slice_of("no \xc3\xa9t\xc3\xa9"),
                          {0},
                          slice_of("#0 main")},
                    out;
    jobq__history_entry entry = {1,
                                 -2,
                                 slice_of("host:1:ab"),
                                 slice_of("failed"),
                                 {0},
                                 slice_of("why"),
                                 false,
                                 {0},
                                 {0},
                                 {{0}, 0}},
                        decoded;
    jobq__buf buf = {0};
    jobq__arena arena = {0};

    (void)state;
    jobq__job_error_write(&buf, &in);
    assert_true(jobq__job_error_read((jobq_slice){buf.p, buf.n}, &arena, &out));
    assert_string_equal(out.class_name.p, "Acme\\Oops");
    assert_string_equal(out.message.p, "no \xc3\xa9t\xc3\xa9");
    assert_null(out.where.p);
    assert_string_equal(out.trace.p, "#0 main");
    jobq__history_entry_write(&buf, &entry);
    assert_true(jobq__history_entry_read((jobq_slice){buf.p, buf.n}, &arena, &decoded));
    assert_int_equal(decoded.started_at_ms, 1);
    assert_int_equal(decoded.ended_at_ms, -2);
    assert_string_equal(decoded.outcome.p, "failed");
    assert_null(decoded.class_name.p);
    assert_false(jobq__history_entry_read(slice_of("garbage"), &arena, &decoded));
    assert_false(jobq__job_error_read((jobq_slice){0}, &arena, &out));
    for (size_t n = 0; n < buf.n; n++) /* every truncated prefix is rejected */
        assert_false(jobq__history_entry_read((jobq_slice){buf.p, n}, &arena, &decoded));
    assert_false(decoded.had_concurrent_jobs);
    entry.had_concurrent_jobs = true; /* other jobs were running in the process that crashed */
    jobq__history_entry_write(&buf, &entry);
    assert_true(jobq__history_entry_read((jobq_slice){buf.p, buf.n}, &arena, &decoded));
    assert_true(decoded.had_concurrent_jobs);
    assert_string_equal(decoded.outcome.p, "failed");
    for (size_t n = 0; n < buf.n; n++)
        assert_false(jobq__history_entry_read((jobq_slice){buf.p, n}, &arena, &decoded));
    jobq__buf_free(&buf);
    jobq__arena_free(&arena);
}

static void values_of_a_later_version_are_ignored(void **state)
{
    jobq__arena arena = {0};
    jobq__history_entry entry;
    jobq__job_error error;

    (void)state;
    assert_true(jobq__job_error_read(slice_of("\x95\xa1X\xa1m\xc0\xc0\x91\x07"), &arena, &error));
    assert_string_equal(error.message.p, "m");
    assert_true(jobq__history_entry_read(slice_of("\x98\x01\x02\xa1w\xa1o\xc0\xa1m\xc0\x91\x07"),
                                         &arena, &entry));
    assert_string_equal(entry.message.p, "m");
    jobq__arena_free(&arena);
}

/* When a lease expires, the driver builds the job's history entry from a fixed head, the worker id
 * and a fixed tail. The result must be a valid entry. */
static void lease_lost_entry_is_readable(void **state)
{
    const char id[] = "host:4711:ab";
    jobq__crash_entry entry;
    jobq__history_entry decoded;
    jobq__buf buf = {0};
    jobq__arena arena = {0};

    (void)state;
    jobq__crash_entry_init(&entry, 1796004964800);
    jobq__buf_add(&buf, entry.head, sizeof(entry.head));
    jobq__buf_addc(&buf, (char)strlen(id));
    jobq__buf_add(&buf, id, strlen(id));
    jobq__buf_add(&buf, entry.tail, entry.tail_n);
    assert_true(jobq__history_entry_read((jobq_slice){buf.p, buf.n}, &arena, &decoded));
    assert_int_equal(decoded.started_at_ms, 1796004964800);
    assert_int_equal(decoded.ended_at_ms, 1796004964800);
    assert_string_equal(decoded.worker.p, id);
    assert_string_equal(decoded.outcome.p, "lease_lost");
    assert_null(decoded.class_name.p);
    assert_string_equal(decoded.message.p,
                        "the worker's lease expired while the job was running or about to run");
    jobq__buf_free(&buf);
    jobq__arena_free(&arena);
}

/* Every field contains 20 MiB of three-byte characters. */
static void truncates_huge_strings(void **state)
{
    size_t n = 20 << 20;
    char *huge = malloc(n);
    jobq_slice text = {huge, n};
    jobq__job_error in = {text, text, text, text}, out;
    jobq__history_entry entry = {1, 2, text, text, text, text, false, text, {0}, {{0}, 0}}, decoded;
    jobq__buf buf = {0};
    jobq__arena arena = {0};

    (void)state;
    for (size_t i = 0; i < n; i++)
        huge[i] = "\xe2\x82\xac"[i % 3];
    jobq__job_error_write(&buf, &in);
    assert_true(buf.n > 60000 && buf.n <= JOBQ__JOB_ERROR_MAX);
    assert_true(jobq__job_error_read((jobq_slice){buf.p, buf.n}, &arena, &out));
    assert_true(out.class_name.n <= JOBQ__JOB_ERROR_CLASS_MAX &&
                out.where.n <= JOBQ__JOB_ERROR_WHERE_MAX);
    assert_true(jobq__utf8_valid(out.message.p, out.message.n));
    assert_non_null(strstr(out.message.p, "of 20971520 bytes]")); /* reports the original size */
    jobq__history_entry_write(&buf, &entry);
    assert_true(jobq__history_entry_read((jobq_slice){buf.p, buf.n}, &arena, &decoded));
    assert_true(decoded.message.n <= JOBQ__HISTORY_MESSAGE_MAX);
    assert_true(decoded.trace.n <= JOBQ__HISTORY_TRACE_MAX);
    assert_true(jobq__utf8_valid(decoded.message.p, decoded.message.n));
    jobq__buf_free(&buf);
    jobq__arena_free(&arena);
    free(huge);
}

static void escapes_unprintable_bytes(void **state)
{
    static const char raw[] = "a\0b\xff\x1b[31m\ttab\nline";
    char out[128], again[128];
    size_t n = jobq__job_error_sanitize(out, sizeof(out) - 1, (jobq_slice){raw, sizeof(raw) - 1});

    (void)state;
    assert_string_equal(out, "a\\x00b\\xff\\x1b[31m\ttab\nline");
    assert_int_equal(n, strlen(out));
    jobq__job_error_sanitize(again, sizeof(again) - 1, slice_of(out));
    assert_string_equal(out, again);
}

static void sanitizes_within_every_size_limit(void **state)
{
    char text[2000], out[2001], again[2001];

    (void)state;
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = "\xf0\x9f\x98\x80\x01"[i % 5];
    for (size_t max = 8; max < sizeof(text); max++) {
        size_t n = jobq__job_error_sanitize(out, max, (jobq_slice){text, sizeof(text)});

        assert_true(n <= max && strlen(out) == n && jobq__utf8_valid(out, n));
        assert_int_equal(jobq__job_error_sanitize(again, max, (jobq_slice){out, n}), n);
        assert_string_equal(out, again);
    }
}

/* Recording an error cannot fail. If allocation fails, a fixed message is stored instead. */
static void survives_allocation_failure(void **state)
{
    jobq__job_error in = {slice_of("C"), slice_of("message"), slice_of("x:1"), slice_of("t")}, out;
    jobq__history_entry entry = {.message = slice_of("m")};
    jobq__buf buf = {0};
    jobq__arena arena = {0};

    (void)state;
    jobq__alloc_fail_at(1, /* sticky */ 1);
    jobq__job_error_write(&buf, &in);
    jobq__alloc_fail_at(0, 0);
    assert_true(jobq__job_error_read(jobq__job_error_bytes(&buf), &arena, &out));
    assert_non_null(strstr(out.message.p, "could not be stored"));
    jobq__buf_free(&buf);
    jobq__alloc_fail_at(1, /* sticky */ 1);
    jobq__history_entry_write(&buf, &entry);
    jobq__alloc_fail_at(0, 0);
    assert_int_equal(buf.n, 0);
    jobq__buf_free(&buf);
    jobq__arena_free(&arena);
}

static void job_stores_sanitized_error(void **state)
{
    jobq_job job = {0};
    char *huge = malloc(1 << 20);

    (void)state;
    memset(huge, 'x', 1 << 20);
    jobq_job_set_error(&job, "C\0D", 3, huge, 1 << 20, NULL, 0, "t", 1);
    assert_string_equal(job.job_error.class_name.p, "C\\x00D");
    assert_true(job.job_error.message.n <= 32768);
    assert_null(job.job_error.where.p);
    jobq__job_release_memory(&job);
    memset(&job, 0, sizeof(job));
    jobq__alloc_fail_at(1, /* sticky */ 1);
    jobq_job_set_error(&job, NULL, 0, huge, 1 << 20, NULL, 0, NULL, 0);
    jobq__alloc_fail_at(0, 0);
    assert_memory_equal(job.job_error.message.p, "the error ", 10);
    jobq__job_release_memory(&job);
    free(huge);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lease_lost_entry_is_readable),
        cmocka_unit_test(errors_and_history_round_trip),
        cmocka_unit_test(values_of_a_later_version_are_ignored),
        cmocka_unit_test(truncates_huge_strings),
        cmocka_unit_test(escapes_unprintable_bytes),
        cmocka_unit_test(sanitizes_within_every_size_limit),
        cmocka_unit_test(survives_allocation_failure),
        cmocka_unit_test(job_stores_sanitized_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
