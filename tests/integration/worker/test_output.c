/* SPDX-License-Identifier: MIT
 *
 * Handler output (rules D7, G4). Lines stay intact and in order, and survive a kill. An unwritable
 * destination neither fails handlers nor blocks the worker.
 *
 * The master collects the output of the other processes and writes it.
 */
#include "integration/pool.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "util/clock.h"
#include "worker/log/lines.h"

/* ---- reading what was printed ---------------------------------------------------------------- */

static int count_matches(const char *text, const char *part)
{
    int n = 0;

    for (; (text = strstr(text, part)) != NULL; text++)
        n++;
    return n;
}

/* Returns the offset of the first match of the formatted string. Fails the test if there is
 * none. */
JOBQ_PRINTF(2, 3) static int position(const char *text, const char *format, ...)
{
    char part[300];
    const char *at;
    va_list ap;

    va_start(ap, format);
    vsnprintf(part, sizeof(part), format, ap);
    va_end(ap);
    at = strstr(text, part);
    if (!at)
        fail_msg("\"%s\" is not in\n%s", part, text);
    return (int)(at - text);
}

static bool starts_with(const char *line, const char *prefix)
{
    return strncmp(line, prefix, strlen(prefix)) == 0;
}

/* Returns whether this is an intact log line of the worker. "[20" is the start of a timestamp. */
static bool is_worker_line(const char *line)
{
    static const char *const prefixes[] = {"[20", "Worker ", "Stopping: ", "Ran "};

    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
        if (starts_with(line, prefixes[i]))
            return !strchr(line + 1, '<') && !strchr(line, '>');
    return false;
}

/* Returns N from a line "<ID N ID>" (followed by "!" on stderr), or -1 for any other line. */
static int line_number(const char *line)
{
    char first[64], last[64];
    int number, end = 0;

    if (sscanf(line, "<%63[^ ] %d %63[^>]>%n", first, &number, last, &end) != 3 ||
        strcmp(first, last) != 0 || (line[end] && strcmp(line + end, "!") != 0))
        return -1;
    return number;
}

/* Checks that every line is intact, and returns the number written by the "print_lines" handler. */
static int check_lines(char *text)
{
    char *rest = text, *line;
    int n = 0;

    while ((line = strsep(&rest, "\n")) && (rest || *line)) {
        if (line_number(line) >= 0)
            n++;
        else if (!is_worker_line(line))
            fail_msg("unexpected or broken line: \"%s\"", line);
    }
    return n;
}

/* ---- whole lines ----------------------------------------------------------------------------- */

enum { JOBS = 60, LINES = 30 };

/* Rule D7: a job's lines appear in order, before the worker's log line for that job. */
static void check_order(const char *text, const char *id)
{
    int last = -1;

    for (int i = 0; i < LINES; i++) {
        int at = position(text, "<%s %d %s>\n", id, i, id);

        assert_true(at > last);
        last = at;
    }
    assert_true(position(text, "Processed: print_lines %s", id) > last);
}

/* Rules D7 and G4: four children print line fragments, and stdout and stderr share one file. */
static void test_lines_stay_intact_and_ordered(void **state)
{
    static char ids[JOBS][JOBQ_ID_SIZE];
    pool *p = *state;
    char *text;

    for (int i = 0; i < JOBS; i++)
        strcpy(ids[i], pool_push(p, "print_lines", LINES, NULL));
    assert_int_equal(pool_run(p, "processes=4 stop_when_empty=1"), 0);
    text = pool_output(p);
    for (int i = 0; i < JOBS; i++)
        check_order(text, ids[i]);
    assert_int_equal(check_lines(text), JOBS * (LINES + LINES / 3));
    free(text);
}

static int read_file(const char *path, char *text, size_t size)
{
    FILE *f = fopen(path, "r");
    size_t n;

    assert_non_null(f);
    n = fread(text, 1, size - 1, f);
    fclose(f);
    text[n] = '\0';
    return (int)n;
}

/* Standard error is kept separate from standard output. Rule D7. */
static void test_stderr_is_kept_separate(void **state)
{
    static char err[1 << 20];
    pool *p = *state;
    char path[300], *out;

    snprintf(path, sizeof(path), "%s.err", p->output);
    p->stderr_fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    pool_push_many(p, "print_lines", LINES, NULL, 4);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    close(p->stderr_fd);
    out = pool_output(p);
    read_file(path, err, sizeof(err));
    assert_int_equal(count_matches(err, "Processed"), 0);
    assert_int_equal(check_lines(err), 4 * LINES / 3);
    assert_int_equal(check_lines(out), 4 * LINES);
    free(out);
}

static void check_tail_order(pool *p, const char *id)
{
    char *text = pool_output(p);

    assert_true(position(text, "line %s\n", id) < position(text, "tail %s\n", id));
    assert_true(position(text, "tail %s\n", id) < position(text, "Processed: print_stdio %s", id));
    free(text);
}

/* Buffered text and an unterminated last line are flushed before the job's log line. Rule G4. */
static void test_output_precedes_log_line(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "print_stdio", 0, NULL));
    assert_int_equal(pool_run(p, "stop_when_empty=1"), 0);
    check_tail_order(p, id);
}

/* The order also holds when the master receives the output and the log line together. Rule G4. */
static void test_order_with_delayed_master(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "print_stdio", UNTIL_GATE, NULL));
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin print_stdio") == 1);
    pool_signal(p, SIGSTOP);
    pool_open_gate(p);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    usleep(100000); /* let the dispatcher send its log line */
    pool_signal(p, SIGCONT);
    wait_until(pool_output_contains(p, id));
    pool_stop(p);
    check_tail_order(p, id);
}

/* An unterminated line is flushed when the child is idle, not only when it exits. */
static void test_idle_child_flushes_partial_line(void **state)
{
    pool *p = *state;
    char line[200];

    snprintf(line, sizeof(line), "tail %s\n", pool_push(p, "print_stdio", 0, NULL));
    pool_start(p, NULL);
    wait_until(pool_output_contains(p, line));
    pool_stop(p);
}

/* Binary data passes through unchanged, and overlong lines are split. Rule D7. */
static void test_long_binary_line_is_split(void **state)
{
    enum { N = 300000 };
    pool *p = *state;
    static char text[1 << 20];
    size_t n, bytes = 0;
    char *at;

    pool_push(p, "print_binary", N, NULL);
    assert_int_equal(pool_run(p, "stop_when_empty=1"), 0);
    n = (size_t)read_file(p->output, text, sizeof(text));
    at = memchr(text, '\n', n); /* the first line is the worker's */
    assert_non_null(at);
    for (at++; bytes < N; at++)
        if (*at != '\n') {
            assert_int_equal((unsigned char)*at, bytes % 255 == '\n' ? 255 : bytes % 255);
            bytes++;
        } else {
            assert_int_equal(bytes % JOBQ__LINE_MAX, 0);
        }
    assert_int_equal(*at, '\n');
    assert_true(is_worker_line(strtok(at + 1, "\n")));
}

/* Rule D7: a handler may redirect or close stdout and stderr. */
static void test_handler_redirects_output(void **state)
{
    pool *p = *state;

    for (int i = 0; i < 3; i++)
        pool_push(p, "redirect_output", 0, NULL);
    pool_push_many(p, "noop", 0, NULL, 20);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 20);
    assert_true(pool_output_contains(p, "before redirect\n"));
    assert_false(pool_output_contains(p, "after redirect"));
    assert_true(pool_output_contains(p, "Ran 23 jobs"));
}

static bool is_json_object(const char *line)
{
    return starts_with(line, "{\"time\":\"") && line[strlen(line) - 1] == '}';
}

/* Rule G4: with JSON every line of stdout is an object, whatever handlers print. */
static void test_json_wraps_handler_output(void **state)
{
    pool *p = *state;
    char *text, *rest, *line, id[JOBQ_ID_SIZE];
    int n = 0;

    pool_push_many(p, "print_binary", 1000, NULL, 2);
    pool_push_many(p, "print_lines", 9, NULL, 2);
    p->stderr_fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1 output=json"), 0);
    strcpy(id, pool_push(p, "print_stdio", 0, NULL)); /* no other output follows its last line */
    assert_int_equal(pool_run(p, "stop_when_empty=1 output=json"), 0);
    close(p->stderr_fd);
    rest = text = pool_output(p);
    position(text, "\"text\":\"line %s\"}\n", id);
    position(text, "\"text\":\"tail %s\"}\n", id);
    while ((line = strsep(&rest, "\n")) && *line) {
        if (!is_json_object(line))
            fail_msg("not a JSON object: %s", line);
        n += strstr(line, "\"event\":\"output\"") != NULL;
    }
    assert_int_equal(n, 2 + 2 + 18);
    free(text);
}

/* ---- kills ----------------------------------------------------------------------------------- */

/* A partial line is preserved when the child is killed externally or by a timeout. */
static void check_killed(pool *p, const char *id, const char *label)
{
    char *text = pool_output(p);
    int at = position(text, "half a line of %s\n", id);

    assert_true(position(text, "before %s\n", id) < at);
    assert_true(position(text, "%s: print_partial %s", label, id) > at);
    free(text);
}

static void test_partial_line_survives_kill(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "print_partial", UNTIL_GATE, "tries=1"));
    pool_start(p, "processes=2 stop_when_empty=1");
    wait_until(pool_ledger_count(p, "printed") == 1);
    assert_true(pool_kill(pool_ledger_pid(p, "printed")));
    assert_int_equal(pool_wait(p), 0);
    check_killed(p, id, "Crashed");
}

static void test_partial_line_survives_timeout(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "print_partial", UNTIL_GATE, "tries=1 timeout=0.3"));
    assert_int_equal(pool_run(p, "stop_when_empty=1 timeout_grace=0.2"), 0);
    check_killed(p, id, "Timed out");
}

/* Rule C5: no output is lost while the dispatcher is being replaced. */
static void test_output_survives_dispatcher_crash(void **state)
{
    pool *p = *state;
    char *text;

    pool_push_many(p, "print_lines", LINES, NULL, 100);
    pool_start(p, "processes=2 stop_when_empty=1");
    wait_until(pool_ledger_count(p, "end") > 10);
    wait_until(pool_kill(pool_dispatcher(p)));
    assert_int_equal(pool_wait(p), 0);
    text = pool_output(p);
    assert_int_equal(count_matches(text, "error: the dispatcher died"), 1);
    memcpy(strstr(text, "error:"), "[20", 3); /* make check_lines() accept this line */
    assert_int_equal(check_lines(text), 100 * (LINES + LINES / 3));
    free(text);
    assert_int_equal(pool_ledger_count(p, "end print_lines"), 100);
}

/* Rule H3: the dispatcher's last log lines are written even if the master has died. */
static void test_output_survives_master_crash(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 2);
    pool_start(p, "processes=2");
    wait_until(pool_ledger_count(p, "begin") == 2 && pool_dispatcher(p));
    pool_signal(p, SIGKILL);
    assert_int_equal(pool_wait(p), 1000 + SIGKILL); /* 1000 + N: killed by signal N */
    wait_until(pool_all_exited(p));
    assert_true(pool_output_contains(p, "error: the worker's master process died"));
    assert_true(pool_output_contains(p, "Crashed: sleep"));
}

/* ---- unwritable output ----------------------------------------------------------------------- */

static void test_jobs_run_with_closed_output(void **state)
{
    pool *p = *state;

    p->stdout_fd = -1;
    pool_push_many(p, "print_lines", LINES, NULL, 10);
    pool_push(p, "flood", 1000, NULL);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end print_lines"), 10);
    assert_int_equal(pool_ledger_count(p, "end flood"), 1);
    p->stderr_fd = -1;
    pool_push_many(p, "print_lines", LINES, NULL, 10);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end print_lines"), 20);
}

static void test_jobs_run_with_broken_pipe(void **state)
{
    pool *p = *state;
    int fds[2];

    assert_int_equal(pipe2(fds, O_CLOEXEC), 0);
    p->stdout_fd = fds[1];
    close(fds[0]);
    pool_push_many(p, "print_lines", LINES, NULL, 10);
    pool_push(p, "flood", 1000, NULL);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    close(fds[1]);
    assert_int_equal(pool_ledger_count(p, "end"), 11);
}

static void test_jobs_run_with_full_disk(void **state)
{
    pool *p = *state;

    p->stdout_fd = open("/dev/full", O_WRONLY | O_CLOEXEC);
    pool_push_many(p, "print_lines", LINES, NULL, 10);
    pool_push(p, "flood", 1000, NULL);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    close(p->stdout_fd);
    assert_int_equal(pool_ledger_count(p, "end"), 11);
}

static void fill_disk(const char *path)
{
    static const char zeros[512];
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);

    while (write(fd, zeros, sizeof(zeros)) > 0)
        ;
    close(fd);
}

/* Counts the intact "processed" lines. */
static int count_whole_lines(const char *path)
{
    FILE *f = fopen(path, "r");
    char line[1024];
    int n = 0;

    while (f && fgets(line, sizeof(line), f))
        n += line[0] == '{' && strstr(line, "\"event\":\"processed\"") && strstr(line, "}\n");
    if (f)
        fclose(f);
    return n;
}

/* Rules G4, J1: the worker keeps running while the log disk is full. Afterwards it writes the lines
 * that it has buffered. */
static void test_lines_outlast_a_full_disk(void **state)
{
    pool *p = *state;
    char directory[200], log[256], filler[256];

    snprintf(directory, sizeof(directory), "%s/disk", jobq_test_tmpdir());
    mkdir(directory, 0700);
    if (geteuid() != 0 || mount("tmpfs", directory, "tmpfs", 0, "size=256k") != 0) {
        print_message("skipped: a small disk needs root and mount\n");
        skip();
    }
    snprintf(log, sizeof(log), "%s/log", directory);
    snprintf(filler, sizeof(filler), "%s/filler", directory);
    p->stdout_fd = open(log, O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0600);
    pool_push_many(p, "sleep", 1, NULL, 50);
    pool_start(p, "processes=2 output=json");
    wait_until(count_whole_lines(log) == 50);
    fill_disk(filler);
    pool_push_many(p, "sleep", 1, NULL, 150);
    wait_until(pool_ledger_count(p, "end sleep") == 200);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    assert_true(count_whole_lines(log) < 200);
    assert_int_equal(unlink(filler), 0);
    pool_push_many(p, "sleep", 1, NULL, 50);
    wait_until(pool_ledger_count(p, "end sleep") == 250);
    pool_stop(p);
    close(p->stdout_fd);
    assert_int_equal(count_whole_lines(log), 250);
    umount2(directory, MNT_DETACH);
}

/* Returns the raw value of a field in a JSON line, or NULL if the field is missing. */
static const char *json_field(const char *line, const char *key)
{
    static char value[256];
    char pattern[40];
    const char *at;

    snprintf(pattern, sizeof(pattern), "\"%s\":", key);
    at = strstr(line, pattern);
    if (!at)
        return NULL;
    at += strlen(pattern);
    snprintf(value, sizeof(value), "%.*s", (int)strcspn(at, ",}"), at);
    return value;
}

/* Every event has the fields that doc/operations/logging.md says it has. */
static void check_fields(const char *line)
{
    static const struct {
        const char *event, *fields;
    } rows[] = {
        {"starting", "time worker queues processes"},
        {"processed", "time worker id name queue attempt tries outcome duration"},
        {"crashed", "time worker id name queue attempt tries outcome duration message"},
        {"failed", "time worker id name queue attempt tries outcome"},
        {"released", "time worker id name queue attempt tries outcome duration delay"},
        {"output", "time worker child text"},
        {"stopping", "time worker reason jobs code"},
    };
    char copy[160], event[64], *rest = copy, *name;

    snprintf(event, sizeof(event), "%s", json_field(line, "event"));
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (strncmp(event + 1, rows[i].event, strlen(rows[i].event)) != 0)
            continue;
        snprintf(copy, sizeof(copy), "%s", rows[i].fields);
        while ((name = strtok_r(rest, " ", &rest)))
            if (!json_field(line, name))
                fail_msg("no field \"%s\" in %s", name, line);
    }
}

/* Rules G4, D7: children are killed while printing. Every line is still a complete JSON object, and
 * no output of a completed job is lost. */
static void test_json_stays_valid_under_kills(void **state)
{
    enum { PRINTING_JOBS = 400 };
    pool *p = *state;
    char *text, *rest, *line;
    int printed = 0, processed = 0, kills = 0;

    pool_push_many(p, "print_lines", LINES, "tries=0 backoff=0", PRINTING_JOBS);
    pool_push_many(p, "release", 1, NULL, 3);
    pool_push_many(p, "fail", 0, "tries=1", 3);
    p->stderr_fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
    pool_start(p, "processes=3 max_crashes=0 stop_when_empty=1 output=json");
    wait_until(pool_ledger_count(p, "begin print_lines") > 0);
    while (kills < 8 && pool_ledger_count(p, "end print_lines") < PRINTING_JOBS - 50) {
        pid_t children[8];
        const size_t n = pool_children(p, children, 8);

        if (n > 0)
            kills += kill(children[(size_t)kills % n], SIGKILL) == 0;
    }
    assert_true(kills > 0);
    assert_int_equal(pool_wait(p), 0);
    close(p->stderr_fd);
    rest = text = pool_output(p);
    while ((line = strsep(&rest, "\n")) && *line) {
        if (!is_json_object(line))
            fail_msg("not a JSON object: %s", line);
        check_fields(line);
        printed += strstr(line, "\"event\":\"output\"") != NULL;
        processed += strstr(line, "\"event\":\"processed\"") != NULL;
    }
    print_message("%d lines printed, %d jobs, %d kills\n", printed, processed, kills);
    assert_int_equal(processed, PRINTING_JOBS + 3);
    assert_true(printed >= PRINTING_JOBS * LINES); /* killed attempts add more lines */
    assert_null(strstr(text, "\"event\":\"dropped\""));
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    free(text);
}

/* ---- detached subprocesses ------------------------------------------------------------------- */

static bool is_alive(pid_t pid)
{
    return kill(pid, 0) == 0;
}

/* A detached process that holds an exited child's pipe is not killed and does not block the worker.
 * Rule D7. */
static void test_detached_process_holds_pipe(void **state)
{
    pool *p = *state;
    pid_t detached;

    pool_push(p, "daemonize", 300, NULL);
    pool_start(p, "processes=1 recycle_jobs=1");
    wait_until(pool_ledger_count(p, "detached") == 1);
    detached = pool_ledger_pid(p, "detached");
    wait_until(pool_output_contains(p, "written by the detached process\n"));
    assert_true(pool_output_contains(p, "written by the child, \n"));
    pool_push_many(p, "noop", 0, NULL, 3);
    wait_until(pool_ledger_count(p, "end noop") == 3);
    assert_true(is_alive(detached));
    pool_stop(p);
    assert_true(is_alive(detached));
    kill(detached, SIGKILL);
}

/* ---- line splitting -------------------------------------------------------------------------- */

static void append(void *user_data, const char *lines, size_t n)
{
    jobq__buf *b = user_data;

    assert_true(n > 0 && lines[n - 1] == '\n');
    jobq__buf_add(b, lines, n);
}

/* The resulting lines do not depend on how the input is fragmented. Rule D7. */
static void test_lines_do_not_depend_on_fragmentation(void **state)
{
    static const char text[] = "a\nbc\n\n\ndef\nx";

    (void)state;
    for (size_t step = 1; step < sizeof(text); step++) {
        jobq__lines lines = {{0}};
        jobq__buf out = {0};

        for (size_t i = 0; i < sizeof(text) - 1; i += step)
            jobq__lines_add(&lines, text + i,
                            sizeof(text) - 1 - i < step ? sizeof(text) - 1 - i : step, append,
                            &out);
        assert_int_equal(out.n, sizeof(text) - 2);
        jobq__lines_end(&lines, append, &out);
        jobq__lines_end(&lines, append, &out);
        assert_string_equal(jobq__buf_text(&out), "a\nbc\n\n\ndef\nx\n");
        jobq__lines_free(&lines);
        jobq__buf_free(&out);
    }
}

/* A line of the maximum length stays intact. One more byte splits it. Rule D7. */
static void test_line_is_split_only_above_maximum(void **state)
{
    static char text[JOBQ__LINE_MAX + 2];

    (void)state;
    for (size_t n = JOBQ__LINE_MAX - 1; n <= JOBQ__LINE_MAX + 1; n++)
        for (size_t step = 7; step < 2 * sizeof(text); step *= 13) {
            jobq__lines lines = {{0}};
            jobq__buf out = {0};

            memset(text, 'x', n);
            text[n] = '\n';
            for (size_t i = 0; i <= n; i += step)
                jobq__lines_add(&lines, text + i, n + 1 - i < step ? n + 1 - i : step, append,
                                &out);
            if (step > n && n > JOBQ__LINE_MAX) /* arrived whole, so it was not buffered */
                assert_int_equal(out.n, n + 1);
            else
                assert_int_equal(out.n, n + 1 + (n > JOBQ__LINE_MAX));
            assert_int_equal(lines.partial.n, 0);
            jobq__lines_free(&lines);
            jobq__buf_free(&out);
        }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, pool_set_up, pool_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lines_do_not_depend_on_fragmentation),
        cmocka_unit_test(test_line_is_split_only_above_maximum),
        TEST(test_lines_stay_intact_and_ordered),
        TEST(test_stderr_is_kept_separate),
        TEST(test_output_precedes_log_line),
        TEST(test_order_with_delayed_master),
        TEST(test_idle_child_flushes_partial_line),
        TEST(test_long_binary_line_is_split),
        TEST(test_handler_redirects_output),
        TEST(test_json_wraps_handler_output),
        TEST(test_partial_line_survives_kill),
        TEST(test_json_stays_valid_under_kills),
        TEST(test_partial_line_survives_timeout),
        TEST(test_output_survives_dispatcher_crash),
        TEST(test_output_survives_master_crash),
        TEST(test_jobs_run_with_closed_output),
        TEST(test_jobs_run_with_broken_pipe),
        TEST(test_jobs_run_with_full_disk),
        TEST(test_lines_outlast_a_full_disk),
        TEST(test_detached_process_holds_pipe),
    };

    return cmocka_run_group_tests_name("integration/output", tests, NULL, NULL);
}
