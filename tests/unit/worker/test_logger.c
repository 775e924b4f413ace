/* SPDX-License-Identifier: MIT
 *
 * Tests the logger: text lines (rule G4), JSON output, summaries above 100 jobs per second, and
 * writing to a full or broken pipe.
 *
 * jobq__clock_shift(wall_ms, monotonic_ms) moves the two clocks of this process.
 */
#include "harness/harness.h"

#include <fcntl.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "util/clock.h"
#include "worker/application/event.h"
#include "worker/log/formatter.h"

/* A logger that writes to a pipe. `delivery` is the job being logged, and `control_block` is the
 * state that the processes of a worker share. */
typedef struct {
    jobq_worker worker;
    jobq__control_block control_block;
    jobq__logger *logger;
    jobq__delivery delivery;
    int pipe[2];
    char text[1 << 20];
    size_t n;
} fixture;

static void set_up(fixture *f, const char *output)
{
    static char queue[] = "mail";
    static char *queues[] = {queue};

    memset(f, 0, sizeof(*f));
    f->worker.run_conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    assert_ok(jobq_conf_set(f->worker.run_conf, "output", output, strlen(output)));
    f->worker.queues = queues;
    f->worker.queue_count = 1;
    f->worker.shared.control_block = &f->control_block;
    strcpy(f->control_block.worker_id, "host:1:abc");
    assert_ok(jobq__logger_new(&f->worker, &f->logger));
    assert_int_equal(pipe2(f->pipe, O_CLOEXEC), 0);
    jobq__output_init(&f->logger->to.out, f->pipe[1]);
    jobq__output_init(&f->logger->to.err, f->pipe[1]);
    f->logger->to.err_writer = &f->logger->to.err;
    strcpy(f->delivery.id, "id-1");
    strcpy(f->delivery.name, "invoice.send");
    f->delivery.name_n = (uint16_t)strlen(f->delivery.name);
    strcpy(f->delivery.queue, "mail");
    f->delivery.queue_n = 4;
    f->delivery.policy.tries = 3;
}

/* Returns all output written so far. */
static const char *read_all(fixture *f)
{
    ssize_t n;

    jobq__logger_tick(f->logger, jobq__clock_mono_ms());
    fcntl(f->pipe[0], F_SETFL, O_NONBLOCK);
    while ((n = read(f->pipe[0], f->text + f->n, sizeof(f->text) - 1 - f->n)) > 0) {
        f->n += (size_t)n;
        jobq__logger_tick(f->logger, jobq__clock_mono_ms());
    }
    f->text[f->n] = '\0';
    return f->text;
}

static const char *without_timestamp(fixture *f)
{
    const char *text = read_all(f);

    return text[0] == '[' && strchr(text, ']') ? strchr(text, ']') + 2 : text;
}

static void tear_down(fixture *f)
{
    jobq__logger_free(f->logger);
    jobq_conf_free(f->worker.run_conf);
    close(f->pipe[0]);
    close(f->pipe[1]);
}

typedef struct {
    jobq_outcome outcome;
    jobq__disposition disposition; /* what happens to the job next */
    int64_t duration_ms;           /* -1 if the job never started */
    const char *message;
    int status; /* 0, or the error from storing the outcome */
    const char *line;
} line_case;

#define RETRY_IN(ms)                          \
    {                                         \
        .op = JOBQ_OP_RETRY, .delay_ms = (ms) \
    }
#define DEAD(name)                                        \
    {                                                     \
        .op = JOBQ_OP_DEAD, .reason = JOBQ__REASON_##name \
    }
static const line_case lines[] = {
    {JOBQ_OUTCOME_DONE,
     {.op = JOBQ_OP_DONE},
     214,
     NULL,
     0,
     "Processed: invoice.send id-1 214 ms\n"},
    {JOBQ_OUTCOME_RELEASED, RETRY_IN(45000), 3, NULL, 0,
     "Released: invoice.send id-1 retrying in 45 s\n"},
    {JOBQ_OUTCOME_RELEASED, RETRY_IN(500), 3, NULL, 0,
     "Released: invoice.send id-1 retrying in 0.5 s\n"},
    {JOBQ_OUTCOME_FAILED, RETRY_IN(10000), 3, "no route", 0,
     "Failed: invoice.send id-1 attempt 1/3, retrying in 10 s: no route\n"},
    {JOBQ_OUTCOME_FAILED, DEAD(ATTEMPTS_EXHAUSTED), 3, "no route", 0,
     "Failed: invoice.send id-1; the job is dead (attempts_exhausted): no route\n"},
    {JOBQ_OUTCOME_UNSTARTED, DEAD(EXPIRED), -1, NULL, 0,
     "Failed: invoice.send id-1; the job is dead (expired)\n"},
    {JOBQ_OUTCOME_STOPPED, DEAD(CANCELLED), -1, NULL, 0,
     "Cancelled: invoice.send id-1 before it started\n"},
    {JOBQ_OUTCOME_FAILED, DEAD(CANCELLED), 4200, "no route", 0,
     "Cancelled: invoice.send id-1 after 4.2 s: no route\n"},
    {JOBQ_OUTCOME_TIMED_OUT, RETRY_IN(10000), 60000, "timed out after 60 s", 0,
     "Timed out: invoice.send id-1 attempt 1/3, retrying in 10 s: timed out after 60 s\n"},
    {JOBQ_OUTCOME_CRASHED, RETRY_IN(10000), 5, "killed by signal 9 (SIGKILL)", 0,
     "Crashed: invoice.send id-1 attempt 1/3, retrying in 10 s: killed by signal 9 (SIGKILL)\n"},
    {JOBQ_OUTCOME_STOPPED,
     {.op = JOBQ_OP_REQUEUE},
     5,
     NULL,
     0,
     "Requeued: invoice.send id-1 was stopped and will run again; the attempt does not count\n"},
    {JOBQ_OUTCOME_DONE,
     {.op = JOBQ_OP_DONE},
     5,
     NULL,
     JOBQ_ELEASE,
     "Lease lost: invoice.send id-1 result (done) was rejected: the worker no longer owns the "
     "job\n"},
    {JOBQ_OUTCOME_DONE,
     {.op = JOBQ_OP_DONE},
     5,
     NULL,
     JOBQ_EUNKNOWN,
     "Outcome unknown: invoice.send id-1 result (done) may or may not have been stored\n"},
    {JOBQ_OUTCOME_FAILED, RETRY_IN(0), 5, NULL, JOBQ_EIO,
     "Result lost: invoice.send id-1 result (failed) could not be stored\n"},
    {JOBQ_OUTCOME_FAILED, RETRY_IN(0), 5, "a\x1b[31mb\nc\x00", 0,
     "Failed: invoice.send id-1 attempt 1/3, retrying in 0 s: a [31mb c\n"},
};

/* Most tests log lines[0], a job that succeeded. */
static void log_case(fixture *f, const line_case *c)
{
    jobq__job_error job_error = {.message = jobq__slice_text(c->message)};

    jobq__logger_ended(f->logger, &f->delivery, c->outcome, &c->disposition, c->duration_ms,
                       c->message ? &job_error : NULL, (jobq_slice){0}, c->status);
}

/* Rule G4: the text line for each case in `lines`. */
static void formats_each_outcome(void **state)
{
    static fixture f;

    (void)state;
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        set_up(&f, "jobs");
        log_case(&f, &lines[i]);
        assert_string_equal(without_timestamp(&f), lines[i].line);
        tear_down(&f);
    }
}

static void text_time_is_local_and_json_is_utc(void **state)
{
    static fixture f;
    int64_t wall = jobq__clock_wall_ms();
    int year, month, day, hour, minute, second;

    (void)state;
    setenv("TZ", "XYZ-05:30", 1);
    tzset();
    jobq__clock_shift(1796032801000 - wall, 0); /* 2026-11-30 10:00:01 UTC */
    set_up(&f, "jobs");
    log_case(&f, &lines[0]);
    assert_int_equal(
        sscanf(read_all(&f), "[%d-%d-%d %d:%d:%d] ", &year, &month, &day, &hour, &minute, &second),
        6);
    assert_int_equal(hour * 60 + minute, 15 * 60 + 30);
    tear_down(&f);
    set_up(&f, "json");
    log_case(&f, &lines[0]);
    assert_non_null(strstr(read_all(&f), "\"time\":\"2026-11-30T10:00:"));
    tear_down(&f);
    jobq__clock_shift(wall - 1796032801000, 0);
}

static void logs_start_stop_and_errors(void **state)
{
    static fixture f;

    (void)state;
    set_up(&f, "auto");
    assert_ok(jobq_conf_set(f.worker.run_conf, "processes", "2", 1));
    jobq__logger_starting(f.logger);
    jobq__logger_stopping(f.logger, "shutdown requested", 12, /* exit_code */ 0);
    jobq__logger_error(f.logger, "could not %s", "do\nit");
    assert_string_equal(
        read_all(&f),
        "Worker host:1:abc watching mail (2 processes)\nStopping: shutdown requested\nRan 12 jobs\n"
        "error: could not do it\n");
    tear_down(&f);
}

/* Job names are untrusted. They must not inject terminal escapes or break the JSON. */
static void json_output_is_escaped(void **state)
{
    static fixture f;
    static const char name[] = "a\"\\\x1b\n\xc2\x9b\xff\xc3\xa9";
    jobq__job_error job_error = {.message = jobq__slice("x\0y", 3)};
    jobq__disposition retry = RETRY_IN(1500);

    (void)state;
    set_up(&f, "json");
    strcpy(f.delivery.name, name);
    f.delivery.name_n = sizeof(name) - 1;
    jobq__logger_ended(f.logger, &f.delivery, JOBQ_OUTCOME_FAILED, &retry, /* duration_ms */ 7,
                       &job_error, (jobq_slice){0}, /* status */ 0);
    assert_non_null(strstr(read_all(&f), "\"name\":\"a\\\"\\\\\\u001b\\n\\u009b\\ufffd\xc3\xa9\""));
    assert_non_null(strstr(
        f.text,
        "\"attempt\":1,\"tries\":3,\"outcome\":\"failed\",\"duration\":0.007,\"delay\":1.500,"
        "\"message\":\"x\\u0000y\"}"));
    tear_down(&f);
}

static void json_output_ignores_locale(void **state)
{
    jobq_test_comma_locale();
    json_output_is_escaped(state);
    setlocale(LC_ALL, "C");
}

/* Rules L1, L3: a line when a pause begins or ends, and for a job that was cancelled. */
static void logs_pause_resume_and_cancel(void **state)
{
    static fixture f;
    const jobq__disposition dead = DEAD(CANCELLED);

    (void)state;
    set_up(&f, "auto");
    jobq__logger_paused(f.logger, /* paused */ true, jobq__slice_text("ma\til"));
    assert_string_equal(without_timestamp(&f), "Paused: ma il\n");
    tear_down(&f);
    set_up(&f, "summary");
    jobq__logger_paused(f.logger, /* paused */ false, jobq__slice_text("mail"));
    assert_string_equal(without_timestamp(&f), "Resumed: mail\n");
    tear_down(&f);
    set_up(&f, "json");
    jobq__logger_paused(f.logger, /* paused */ true, jobq__slice_text("ma\"il"));
    jobq__logger_ended(f.logger, &f.delivery, JOBQ_OUTCOME_STOPPED, &dead, /* duration_ms */ -1,
                       NULL, (jobq_slice){0}, /* status */ 0);
    assert_non_null(strstr(
        read_all(&f), "\"event\":\"paused\",\"worker\":\"host:1:abc\",\"queue\":\"ma\\\"il\"}\n"));
    assert_non_null(strstr(f.text, "\"event\":\"cancelled\""));
    assert_non_null(strstr(f.text, "\"outcome\":\"stopped\",\"reason\":\"cancelled\"}\n"));
    tear_down(&f);
}

static void quiet_mode_logs_nothing(void **state)
{
    static fixture f;

    (void)state;
    set_up(&f, "quiet");
    jobq__logger_starting(f.logger);
    jobq__logger_processing(f.logger, &f.delivery);
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
        log_case(&f, &lines[i]);
    jobq__logger_stopping(f.logger, "x", 1, /* exit_code */ 0);
    assert_string_equal(read_all(&f), "");
    tear_down(&f);
}

static int count_occurrences(const char *text, const char *part)
{
    int n = 0;

    for (; (text = strstr(text, part)) != NULL; text++)
        n++;
    return n;
}

/* Above 100 jobs per second, successes are summarized but failures are still logged
 * individually. */
static void summarizes_at_high_rates(void **state)
{
    static fixture f;

    (void)state;
    set_up(&f, "auto");
    jobq__logger_tick(f.logger, jobq__clock_mono_ms());
    for (int i = 0; i < 500; i++) {
        log_case(&f, &lines[0]);
        if (i % 100 == 50)
            log_case(&f, &lines[3]);
    }
    read_all(&f);
    jobq__clock_shift(0, 1100);
    read_all(&f);
    assert_int_equal(count_occurrences(f.text, "Processed: invoice.send"), 100);
    assert_int_equal(count_occurrences(f.text, "Processed: 400 more jobs in 1."), 1);
    assert_int_equal(count_occurrences(f.text, "Failed: "), 5);
    tear_down(&f);
}

/* Rule G4: released jobs are not counted as processed. */
static void summarizes_releases_separately(void **state)
{
    static fixture f;

    (void)state;
    set_up(&f, "summary");
    jobq__logger_tick(f.logger, jobq__clock_mono_ms());
    for (int i = 0; i < 30; i++)
        log_case(&f, &lines[i % 3 ? 1 : 0]);
    read_all(&f);
    jobq__clock_shift(0, 1100);
    read_all(&f);
    assert_int_equal(count_occurrences(f.text, "Processed: 10 jobs in 1."), 1);
    assert_int_equal(count_occurrences(f.text, "Released: 20 jobs in 1."), 1);
    tear_down(&f);
}

/* Rule G18: the logger never blocks. Once the reader has stalled, lines are dropped and counted. */
static void drops_lines_when_reader_has_stalled(void **state)
{
    static fixture f;

    (void)state;
    set_up(&f, "jobs");
    for (int i = 0; i < 10000; i++) {
        if (i == 9000)
            f.logger->to.out.last_progress_ms -= 30000;
        log_case(&f, &lines[0]);
        jobq__output_flush(&f.logger->to.out, i);
    }
    assert_int_equal(f.logger->to.out.dropped, 1000);
    read_all(&f);
    log_case(&f, &lines[0]);
    read_all(&f);
    assert_int_equal(count_occurrences(f.text, "\n1000 lines dropped\n"), 1);
    assert_int_equal(f.text[f.n - 1], '\n');
    tear_down(&f);
}

static void survives_broken_pipe(void **state)
{
    static fixture f;

    (void)state;
    set_up(&f, "jobs");
    signal(SIGPIPE, SIG_DFL);
    close(f.pipe[0]);
    log_case(&f, &lines[0]);
    jobq__logger_tick(f.logger, 1);
    log_case(&f, &lines[0]);
    jobq__logger_tick(f.logger, 2);
    f.pipe[0] = -1;
    tear_down(&f);
}

static void keeps_lines_while_disk_is_full(void **state)
{
    static fixture f;
    int fd = open("/dev/full", O_WRONLY | O_CLOEXEC);

    (void)state;
    set_up(&f, "jobs");
    jobq__output_init(&f.logger->to.out, fd);
    for (int i = 0; i < 7; i++) {
        log_case(&f, &lines[0]);
        jobq__logger_tick(f.logger, i + 1);
    }
    assert_false(jobq__output_is_pending(&f.logger->to.out)); /* or the master's poll would spin */
    f.logger->to.out.fd = f.pipe[1];
    log_case(&f, &lines[0]);
    read_all(&f);
    assert_int_equal(count_occurrences(f.text, "Processed: "), 8);
    tear_down(&f);
    close(fd);
}

/* The log file is recreated after rotation. */
static void reopens_rotated_file(void **state)
{
    static fixture f;
    char path[256], old[300];

    (void)state;
    snprintf(path, sizeof(path), "%s/log", jobq_test_tmpdir());
    snprintf(old, sizeof(old), "%s.1", path);
    set_up(&f, "jobs");
    jobq__logger_free(f.logger);
    assert_ok(jobq_conf_set(f.worker.run_conf, "output", path, strlen(path)));
    assert_ok(jobq__logger_new(&f.worker, &f.logger));
    log_case(&f, &lines[0]);
    jobq__logger_tick(f.logger, 5000);
    assert_int_equal(rename(path, old), 0);
    log_case(&f, &lines[0]);
    jobq__logger_tick(f.logger, 7000);
    assert_int_equal(access(path, F_OK), 0);
    assert_int_equal(access(old, F_OK), 0);
    tear_down(&f);
}

static void rejects_invalid_path(void **state)
{
    jobq_worker worker = {.run_conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE)};
    jobq__logger *logger = NULL;

    (void)state;
    assert_ok(jobq_conf_set(worker.run_conf, "output", "/nowhere/at/all", 15));
    assert_code(jobq__logger_new(&worker, &logger), JOBQ_EINVAL);
    assert_error_contains("/nowhere/at/all");
    jobq_conf_free(worker.run_conf);
}

static void events_round_trip(void **state)
{
    jobq__delivery delivery = {.counters = {.failures = 1}};
    jobq__disposition disposition = RETRY_IN(2500);
    jobq__job_error job_error = {.class_name = jobq__slice_text("Boom"),
                                 .message = jobq__slice_text("two\nlines")};
    jobq_event event = {0};
    jobq__buf data = {0};
    const jobq_event_field *field;

    (void)state;
    jobq__event_write_attempt(&data, &delivery, JOBQ_OUTCOME_FAILED, &disposition, 1500,
                              &job_error);
    assert_true(jobq__event_read(&event, "job.retrying", 12, data.p, data.n));
    assert_string_equal(jobq_event_name(&event), "job.retrying");
    assert_int_equal(event.data_count, 6);
    field = jobq_event_data(&event, 0);
    assert_true(strcmp(field->key, "attempt") == 0 && !field->text && field->number == 2);
    field = jobq_event_data(&event, 5);
    assert_true(strcmp(field->key, "message") == 0 && field->text);
    assert_string_equal(field->text, "two lines");
    assert_null(jobq_event_data(&event, 6));
    for (size_t n = 0; n < data.n; n++) /* truncated input must not cause an overread */
        jobq__event_read(&event, "x", 1, data.p, n);
    jobq__buf_free(&data);
    jobq__arena_free(&event.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(formats_each_outcome),
        cmocka_unit_test(text_time_is_local_and_json_is_utc),
        cmocka_unit_test(logs_start_stop_and_errors),
        cmocka_unit_test(json_output_is_escaped),
        cmocka_unit_test(json_output_ignores_locale),
        cmocka_unit_test(logs_pause_resume_and_cancel),
        cmocka_unit_test(quiet_mode_logs_nothing),
        cmocka_unit_test(summarizes_at_high_rates),
        cmocka_unit_test(summarizes_releases_separately),
        cmocka_unit_test(drops_lines_when_reader_has_stalled),
        cmocka_unit_test(survives_broken_pipe),
        cmocka_unit_test(keeps_lines_while_disk_is_full),
        cmocka_unit_test(reopens_rotated_file),
        cmocka_unit_test(rejects_invalid_path),
        cmocka_unit_test(events_round_trip),
    };

    jobq__clock_freeze(true);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
