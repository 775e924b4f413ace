/* SPDX-License-Identifier: MIT
 *
 * Tests messages and pushing: name formats (rule A1), size limits (rules A4, A5, A8), single and
 * batch pushes, duplicates and due times (rules B1, B3, B5, B6, B9), and counters (rule N2).
 *
 * jobq_queue_push() returns 0 if the job was stored and 1 if it was a duplicate. A message is a job
 * that has not been pushed yet.
 */
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/bulk.h>

#include "core/queue.h"
#include "driver/store/store.h"
#include "payload/writer.h"
#include "store.h"
#include "util/alloc.h"
#include "util/error.h"

/* ---- name formats (rule A1) ------------------------------------------------------------------ */

#define TEN "0123456789"
#define HUNDRED TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN

static const struct {
    int (*check)(const char *p, size_t n);
    const char *text;
    bool valid;
} format_cases[] = {
    {jobq__check_name, "mail.send", true},
    {jobq__check_name, "App\\Jobs\\Gone", true},
    {jobq__check_name, "\xe9\x9b\xbb\xe5\xad\x90 {x:y}, z", true},
    {jobq__check_name, HUNDRED HUNDRED HUNDRED, false},
    {jobq__check_name, "", false},
    {jobq__check_name, "a\nb", false},
    {jobq__check_name, "a\x7f", false},
    {jobq__check_name,
     "a\xc2\x9b"
     "b",
     false}, /* a C1 control character */
    {jobq__check_name, "a\xff", false},
    {jobq__check_queue, "mail:{high} \xd0\xbf\xd0\xbe\xd1\x87\xd1\x82\xd0\xb0", true},
    {jobq__check_queue, "}x", true},
    {jobq__check_queue, "a b", true},
    {jobq__check_queue, "", false},
    {jobq__check_queue, "a,b", false},
    {jobq__check_queue, " a", false},
    {jobq__check_queue, "a ", false},
    {jobq__check_queue, "a\xe3\x80\x80", false},
    {jobq__check_queue, "a\t", false},
    {jobq__check_queue, HUNDRED TEN TEN "12345678", true},
    {jobq__check_queue, HUNDRED TEN TEN "123456789", false},
    {jobq__check_id, "a", true},
    {jobq__check_id, "order-7.A_b:c", true},
    {jobq__check_id, HUNDRED TEN TEN "12345678", true},
    {jobq__check_id, HUNDRED TEN TEN "123456789", false},
    {jobq__check_id, "", false},
    {jobq__check_id, "_a", false},
    {jobq__check_id, "a b", false},
    {jobq__check_id, "\xc3\xa9", false},
    {jobq__check_unique, "anything, \x01 goes", true},
    {jobq__check_unique, "", false},
};

static void validates_name_formats(void **state)
{
    char *huge = malloc(65536);

    (void)state;
    for (size_t i = 0; i < sizeof(format_cases) / sizeof(format_cases[0]); i++)
        if ((format_cases[i].check(format_cases[i].text, strlen(format_cases[i].text)) == 0) !=
            format_cases[i].valid)
            fail_msg("row %zu: \"%s\"", i, format_cases[i].text);
    memset(huge, 'x', 65536);
    assert_code(jobq__check_name(huge, 65536), JOBQ_EINVAL);
    assert_error_contains("65536 bytes");
    assert_code(jobq__check_name(NULL, 0), JOBQ_EINVAL);
    assert_code(jobq__check_name("a\0b", 3), JOBQ_EINVAL);
    free(huge);
}

/* ---- messages -------------------------------------------------------------------------------- */

static void rejects_invalid_messages(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = jobq_message_new();
    char big[8193];

    assert_code(jobq_queue_push(queue, m), JOBQ_EINVAL);
    assert_error_contains("no name");
    assert_code(jobq_message_set_name(m, "", 0), JOBQ_EINVAL);
    assert_ok(jobq_message_set_name(m, "n", 1));
    assert_code(jobq_message_set_body(m, 7, "x", 1), JOBQ_EINVAL);
    memset(big, 'c', sizeof(big));
    assert_code(jobq_message_add_context(m, "k", 1, big, sizeof(big)), JOBQ_EINVAL);
    assert_error_contains("8192");
    assert_ok(jobq_message_add_context(m, "k", 1, big, 8191));
    assert_code(jobq_message_add_context(m, "l", 1, "", 0), JOBQ_EINVAL);
    assert_code(jobq_message_add_context(m, "k", 1, "", 0), JOBQ_EINVAL);
    assert_code(jobq_message_add_context(m, "", 0, "v", 1), JOBQ_EINVAL);
    assert_code(jobq_message_add_context(m, "\xff", 1, "v", 1), JOBQ_EINVAL);
    assert_ok(jobq_conf_set(jobq_message_options(m), "at", "@4000000000", 11));
    assert_code(jobq_queue_push(queue, m), JOBQ_EINVAL); /* rule B9 */
    assert_error_contains("ten years");
    assert_ok(jobq_conf_set(jobq_message_options(m), "at", "@5", 2));
    assert_ok(jobq_conf_set(jobq_message_options(m), "delay", "5", 1));
    assert_code(jobq_queue_push(queue, m), JOBQ_EINVAL);
    assert_error_contains("cannot both");
    assert_null(jobq_message_id(m));
    assert_int_equal(jobq_message_result(m), JOBQ_EINVAL);
    assert_non_null(strstr(jobq_error_message(jobq_message_error(m)), "cannot both"));
    jobq_message_reset(m);
    assert_null(jobq_message_error(m));
    jobq_message_free(m);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
}

/* Covers rules A4, A5 and A8: a payload that cannot be decoded is not stored. */
static void rejects_invalid_bodies(void **state)
{
    static const struct {
        int format;
        const char *bytes;
        size_t n;
    } bodies[] = {
        {JOBQ_FORMAT_MSGPACK, "", 0},
        {JOBQ_FORMAT_MSGPACK, "\xc0\xc0", 2},
        {JOBQ_FORMAT_MSGPACK, "\x92\x01", 2},
        {JOBQ_FORMAT_MSGPACK, "\xc1", 1},
        {JOBQ_FORMAT_JSON, "", 0},
        {JOBQ_FORMAT_JSON, "{\"a\":1,}", 8},
        {JOBQ_FORMAT_MSGPACK, "\x82\x01\x01\x01\x02", 5}, /* duplicate key */
    };
    jobq_queue *queue = *state;
    jobq_message *m = message("n", NULL, NULL);
    char *big = calloc(1, 1048577);

    for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
        assert_ok(jobq_message_set_body(m, bodies[i].format, bodies[i].bytes, bodies[i].n));
        assert_code(jobq_queue_push(queue, m), JOBQ_EPAYLOAD);
    }
    assert_ok(jobq_message_set_body(m, JOBQ_FORMAT_MSGPACK, big, 1048577));
    assert_code(jobq_queue_push(queue, m), JOBQ_EPAYLOAD);
    assert_error_contains("the payload has 1048577 bytes, max_payload allows 1048576");
    assert_error_contains("store the data elsewhere and pass a reference to it");
    jobq_message_reset(m);
    assert_ok(jobq_message_set_name(m, "n", 1));
    assert_ok(jobq_writer_list(jobq_message_payload(m), 2));
    assert_code(jobq_queue_push(queue, m), JOBQ_EPAYLOAD);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    jobq_message_free(m);
    free(big);
}

/* Writes a map whose keys count from 0. Each value is a map with the same key, which is allowed. If
 * `last_key` is not NULL, one more entry follows. */
static void write_counting_map(jobq_writer *w, int count, const char *prefix, const char *last_key)
{
    jobq_writer_map(w, (size_t)count + (last_key != NULL));
    for (int i = 0; i < count; i++) {
        char key[32];
        const size_t n = (size_t)snprintf(key, sizeof(key), "%s%d", prefix, i);

        if (*prefix)
            jobq_writer_str(w, key, n);
        else if (i % 2)
            jobq_writer_int(w, i);
        else
            jobq_writer_uint(w, (uint64_t)i);
        jobq_writer_map(w, 1);
        jobq_writer_str(w, key, n);
        jobq_writer_nil(w);
    }
    if (last_key) {
        jobq_writer_str(w, last_key, strlen(last_key));
        jobq_writer_nil(w);
    }
}

/* Covers rule A2. The sizes are around those at which the table of keys is created and grows. */
static void rejects_written_duplicate_keys(void **state)
{
    static const int counts[] = {2, 15, 16, 17, 64, 65, 256, 5000};
    static const struct {
        const char *prefix, *duplicate;
    } keys[] = {{"key", "key1"}, {"", "0"}, {"", "1"}};
    jobq_queue *queue = *state;
    jobq_message *m = message("n", NULL, NULL);
    jobq_writer *w = jobq_message_payload(m);

    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++) {
            jobq_writer_reset(w);
            write_counting_map(w, counts[i], keys[k].prefix, keys[k].duplicate);
            assert_code(jobq_queue_push(queue, m), JOBQ_EPAYLOAD);
            assert_error_contains("a map has a duplicate key");

            jobq_writer_reset(w);
            write_counting_map(w, counts[i], keys[k].prefix, "01");
            assert_false(jobq__writer_has_duplicate_key(w));
            assert_ok(jobq_queue_push(queue, m));
        }
    }
    jobq_message_free(m);
}

/* ---- push ------------------------------------------------------------------------------------ */

static void stores_job_with_its_options(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = message("mail.send", "id", "order-7");
    jobq_info *info;
    int64_t before;

    assert_ok(jobq_message_add_context(m, "trace", 5, "a\0b", 3));
    assert_ok(jobq_conf_set_int(jobq_message_options(m), "priority", 9));
    assert_ok(jobq_conf_set_int(jobq_message_options(m), "version", 2));
    assert_ok(jobq_conf_set(jobq_message_options(m), "backoff", "1,2.5", 5));
    assert_ok(jobq_conf_set(jobq_message_options(m), "retry_until", "@1.25", 5));
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0);
    assert_string_equal(jobq_message_id(m), "order-7");
    assert_code(jobq_queue_push(queue, m), JOBQ_EEXISTS); /* rule B5 */
    assert_string_equal(jobq_error_subject(jobq_error_last()), "order-7");
    assert_ok(jobq_queue_find(queue, "order-7", 7, &info));
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_NAME, NULL), "mail.send");
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_QUEUE, NULL), "q");
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_PRIORITY), 9);
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_VERSION), 2);
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_READY);
    {
        const char *k, *v, *name, *value;
        size_t kn, vn;

        assert_true(jobq_info_context(info, 0, &k, &kn, &v, &vn));
        assert_int_equal(vn, 3);
        assert_memory_equal(v, "a\0b", 3);
        assert_false(jobq_info_context(info, 1, &k, &kn, &v, &vn));
        assert_true(jobq_info_option(info, 0, &name, &value));
        assert_string_equal(name, "backoff");
        assert_string_equal(value, "1,2.5");
        assert_true(jobq_info_option(info, 1, &name, &value));
        assert_string_equal(value, "@1.25");
        assert_false(jobq_info_option(info, 2, &name, &value));
    }
    assert_ok(jobq_info_check(info));
    jobq_info_free(info);
    jobq_message_free(m);
    assert_code(jobq_queue_find(queue, "nothing", 7, &info), JOBQ_ENOTFOUND);
    assert_code(jobq_queue_find(queue, "\xff", 1, &info), JOBQ_ENOTFOUND);
    /* Counter 0 is "pushed" and counter 1 is "push_rejected". */
    assert_int_equal(jobq_queue_counter(queue, 0, NULL), 1);
    assert_int_equal(jobq_queue_counter(queue, 1, NULL), 1);

    /* After the first push, the library allocates no more memory. */
    m = message("n", NULL, NULL);
    assert_ok(jobq_queue_push(queue, m));
    before = jobq__alloc_count();
    for (int i = 0; i < 10; i++) {
        jobq_message_reset(m);
        assert_ok(jobq_message_set_name(m, "n", 1));
        assert_ok(jobq_conf_set(jobq_message_options(m), "queue", "q", 1));
        assert_ok(jobq_writer_int(jobq_message_payload(m), i));
        if (strcmp(jobq_queue_driver(queue), "sqlite") == 0)
            assert_ok(jobq_queue_push(queue, m));
    }
    assert_int_equal(jobq__alloc_count(), before);
    jobq_message_free(m);
}

static void deduplicates_by_unique_key(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = message("n", "unique", "order 7");
    char first[JOBQ_ID_SIZE];
    jobq_job *job;

    push(queue, "n", "unique", "order 7", first);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)),
                     1); /* rule B6: duplicate of a waiting job */
    assert_string_equal(jobq_message_id(m), first);
    job = reserve(queue);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 1); /* duplicate of a running job */
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    assert_int_equal(assert_ok(jobq_queue_push(queue, m)), 0); /* completion freed the key */
    assert_string_not_equal(jobq_message_id(m), first);
    jobq_message_free(m);
}

/* Covers rule B3: messages are validated individually, and the valid ones are stored together. */
static void pushes_many(void **state)
{
    enum { JOBS = 1200 };
    jobq_queue *queue = *state;
    jobq_message **m = calloc(JOBS, sizeof(*m));

    for (int i = 0; i < JOBS; i++)
        m[i] = message("n", NULL, NULL);
    jobq_message_reset(m[3]); /* no name */
    assert_ok(jobq_conf_set(jobq_message_options(m[5]), "id", "same", 4));
    assert_ok(jobq_conf_set(jobq_message_options(m[600]), "id", "same", 4));
    assert_ok(jobq_conf_set(jobq_message_options(m[7]), "unique", "k", 1));
    assert_ok(jobq_conf_set(jobq_message_options(m[8]), "unique", "k", 1));
    assert_int_equal(assert_ok(jobq_queue_push_many(queue, m, JOBS)), JOBS - 3);
    assert_int_equal(jobq_message_result(m[3]), JOBQ_EINVAL);
    assert_int_equal(jobq_message_result(m[600]), JOBQ_EEXISTS);
    assert_int_equal(jobq_error_code(jobq_message_error(m[600])), JOBQ_EEXISTS);
    assert_int_equal(jobq_message_result(m[8]), 1);
    assert_string_equal(jobq_message_id(m[8]), jobq_message_id(m[7]));
    assert_int_equal(stat(queue, JOBQ_STAT_READY), JOBS - 3);
    assert_int_equal(assert_ok(jobq_queue_push_many(queue, NULL, 0)), 0);
    for (int i = 0; i < JOBS; i++)
        jobq_message_free(m[i]);
    free(m);
}

/* Adds messages until the chunk is full, sends it and checks the tags. Returns their number. */
static int64_t send_full_chunk(jobq_queue *queue, jobq_bulk *bulk, size_t text_bytes)
{
    char *text = calloc(1, text_bytes);
    int64_t count = 0, tag;
    jobq_message *m;

    memset(text, ' ', text_bytes);
    text[0] = '1';
    do {
        m = jobq_bulk_next(bulk);
        assert_ok(jobq_message_set_name(m, "n", 1));
        assert_ok(jobq_message_set_body(m, JOBQ_FORMAT_JSON, text, text_bytes));
    } while (!jobq_bulk_add(bulk, count++));
    free(text);
    assert_int_equal(jobq_bulk_send(bulk, queue), count);
    for (int64_t i = 0; i < count; i++) {
        assert_int_equal(jobq_message_result(jobq_bulk_result(bulk, &tag)), JOBQ_PUSH_STORED);
        assert_int_equal(tag, i);
    }
    assert_null(jobq_bulk_result(bulk, &tag));
    return count;
}

static void bulk_chunks_are_bounded_by_count_and_size(void **state)
{
    jobq_bulk *bulk = jobq_bulk_new();

    assert_int_equal(send_full_chunk(*state, bulk, JOBQ_PUSH_CHUNK_BYTES / 8), 8);
    assert_int_equal(send_full_chunk(*state, bulk, 1), JOBQ_PUSH_CHUNK);
    assert_int_equal(jobq_bulk_send(bulk, *state), 0); /* nothing is sent twice */
    jobq_bulk_free(bulk);
}

/* Rules B9 and N1: a job with a future due time is delayed, and one with a past time is ready. */
static void resolves_due_times(void **state)
{
    jobq_queue *queue = *state;

    push(queue, "later", "delay", "3600", NULL);
    push(queue, "past", "at", "2001-01-01T00:00:00Z", NULL);
    push(queue, "future", "at", "2033-01-01T00:00:00Z", NULL);
    assert_int_equal(stat(queue, JOBQ_STAT_DELAYED), 2);
    assert_int_equal(stat(queue, JOBQ_STAT_READY), 1);
}

static void payload_defaults_to_nil(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = jobq_message_new();
    const void *body;
    jobq_job *job;
    size_t n;

    jobq_message_payload(m); /* nothing is written to the payload */
    assert_ok(jobq_message_set_name(m, "n", 1));
    assert_ok(jobq_conf_set(jobq_message_options(m), "queue", "q", 1));
    assert_ok(jobq_queue_push(queue, m));
    job = reserve(queue);
    body = jobq_job_body(job, &n, NULL);
    assert_int_equal(n, 1);
    assert_memory_equal(body, "\xc0", 1);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    jobq_message_free(m);
}

/* ---- a store that fails ---------------------------------------------------------------------- */

static int push_with_lost_reply(void *store, jobq_push *items, size_t n)
{
    (void)store;
    (void)items;
    (void)n;
    return jobq__error_set_driver(JOBQ_EUNKNOWN, /* flags */ 0, "fake", 7, "the reply was lost");
}

/* Covers rule B5: when the reply is lost, the error contains the job id. */
static void reports_ids_after_lost_reply(void **state)
{
    jobq_queue *queue = *state;
    const jobq_driver *real = queue->store->driver;
    jobq_driver fake = *real;
    jobq_message *m = message("n", NULL, NULL),
                 *more[2] = {message("a", NULL, NULL), message("b", NULL, NULL)};

    fake.push = push_with_lost_reply;
    queue->store->driver = &fake;
    assert_code(jobq_queue_push(queue, m), JOBQ_EUNKNOWN);
    assert_string_equal(jobq_error_subject(jobq_error_last()), jobq_message_id(m));
    assert_int_equal(jobq_error_native(jobq_error_last()), 7);
    assert_code(jobq_queue_push_many(queue, more, 2), JOBQ_EUNKNOWN);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(jobq_message_result(more[i]), JOBQ_EUNKNOWN);
        assert_string_equal(jobq_error_subject(jobq_message_error(more[i])),
                            jobq_message_id(more[i]));
        jobq_message_free(more[i]);
    }
    queue->store->driver = real;
    assert_int_equal(jobq_queue_counter(queue, JOBQ__COUNT_STORE_FAILURES, NULL), 2);
    assert_int_equal(jobq_queue_counter(queue, JOBQ__COUNT_PUSHED, NULL), 0);
    jobq_message_free(m);
}

static void validates_connection_options(void **state)
{
    jobq_conf *w = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_queue *queue = NULL;

    (void)state;
    assert_code(jobq_queue_new("unknown://x", NULL, &queue), JOBQ_ECONF);
    assert_code(jobq_queue_new("memory:", w, &queue), JOBQ_EINVAL);
    assert_code(jobq_queue_new("memory:?quue=x", NULL, &queue), JOBQ_ECONF);
    assert_error_contains("queue");
    assert_code(jobq_queue_new("memory:?max_payload=0", NULL, &queue), JOBQ_EINVAL);
    assert_null(queue);
    assert_ok(jobq_queue_new("memory:?queue=mail&max_payload=10", NULL, &queue));
    assert_string_equal(jobq_queue_default(queue), "mail");
    assert_true(jobq_queue_ping(queue) >= 0);
    jobq_queue_disconnect(queue);
    jobq_queue_free(queue);
    jobq_queue_free(NULL);
    jobq_message_free(NULL);
    jobq_conf_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(validates_name_formats),
        cmocka_unit_test(validates_connection_options),
        on_both(rejects_invalid_messages),
        on_both(rejects_invalid_bodies),
        on_both(rejects_written_duplicate_keys),
        on_both(stores_job_with_its_options),
        on_both(deduplicates_by_unique_key),
        on_both(pushes_many),
        on_both(bulk_chunks_are_bounded_by_count_and_size),
        on_both(resolves_due_times),
        on_both(payload_defaults_to_nil),
        on_both(reports_ids_after_lost_reply),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
