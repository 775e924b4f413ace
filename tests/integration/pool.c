/* SPDX-License-Identifier: MIT
 *
 * The worker fixture of the integration tests (see pool.h). The handlers at the top run in the
 * children of the worker. The functions at the bottom run in the test process.
 *
 * The ledger is a text file in which the handlers record what they do. pool.h describes each
 * handler.
 */
#include "integration/pool.h"

#include <errno.h>
#include <fcntl.h>
#include <jobqueue/sys/worker.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>

#include "harness/stores.h"
#include "util/clock.h"

/* ---- handlers -------------------------------------------------------------------------------- */

static const char *ledger_path, *pool_dsn = "";
static const pool *current_pool;
static jobq_worker *current_worker;

/* Opens the ledger for each line, so that handlers which close descriptors cannot break it. */
void pool_ledger_record(const char *event, const char *name, const char *id)
{
    char line[512];
    int n = snprintf(line, sizeof(line), "%s %s %s %d\n", event, name, id, (int)getpid());
    int fd = open(ledger_path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0 || write(fd, line, (size_t)n) != n)
        abort();
    close(fd);
}

int pool_argument(const jobq_job *job)
{
    const char *key, *value;
    size_t key_n, value_n;
    char text[16] = "";

    if (jobq_job_context(job, 0, &key, &key_n, &value, &value_n) && value_n < sizeof(text))
        memcpy(text, value, value_n);
    return atoi(text);
}

void pool_ledger_write(const pool *p, const char *line)
{
    FILE *f = fopen(p->ledger, "a");

    if (!f || fprintf(f, "%s\n", line) < 0 || fclose(f) != 0)
        abort();
}

void pool_open_gate(const pool *p)
{
    pool_ledger_write(p, "gate open - 0");
}

bool pool_gate_is_open(const pool *p)
{
    return pool_ledger_count(p, "gate open") > 0;
}

static void pause_ms(int64_t ms)
{
    struct timespec ts = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

    nanosleep(&ts, NULL);
}

static int interrupt_outcome(jobq_job *job)
{
    switch (jobq_job_interrupted(job)) {
    case JOBQ_INTERRUPT_TIMEOUT:
        return JOBQ_OUTCOME_TIMED_OUT;
    case JOBQ_INTERRUPT_STOP:
        return JOBQ_OUTCOME_STOPPED;
    default:
        return JOBQ_OUTCOME_DONE;
    }
}

static int do_noop(jobq_job *job, int arg)
{
    (void)job;
    (void)arg;
    return JOBQ_OUTCOME_DONE;
}

bool pool_keep_sleeping(jobq_job *job, int duration, int64_t *end_ms)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (duration == UNTIL_GATE)
        return !pool_gate_is_open(current_pool);
    if (duration == PAST_STOP && !jobq_job_is_stopping(job))
        return true;
    if (*end_ms == 0)
        *end_ms = now_ms + (duration == PAST_STOP ? 300 : duration);
    return now_ms < *end_ms;
}

static int do_sleep(jobq_job *job, int arg)
{
    int64_t end_ms = 0;
    int outcome = JOBQ_OUTCOME_DONE;

    while (outcome == JOBQ_OUTCOME_DONE && pool_keep_sleeping(job, arg, &end_ms)) {
        pause_ms(5);
        outcome = interrupt_outcome(job);
    }
    return outcome;
}

static int do_wait_for_gate(jobq_job *job, int arg)
{
    (void)arg;
    return do_sleep(job, UNTIL_GATE);
}

static int do_posix_sleep(jobq_job *job, int arg)
{
    sleep((unsigned)arg);
    return interrupt_outcome(job);
}

static int do_unresponsive(jobq_job *job, int arg)
{
    int64_t end_ms = 0;

    while (pool_keep_sleeping(job, arg, &end_ms))
        pause_ms(2);
    return JOBQ_OUTCOME_DONE;
}

static int do_ignore_interrupt(jobq_job *job, int arg)
{
    int64_t end_ms = 0;

    while (pool_keep_sleeping(job, arg, &end_ms)) {
        pause_ms(2);
        if (interrupt_outcome(job) != JOBQ_OUTCOME_DONE)
            pool_ledger_record("ignored-interrupt", jobq_job_name(job, NULL), jobq_job_id(job));
    }
    return JOBQ_OUTCOME_DONE;
}

static int do_exit(jobq_job *job, int arg)
{
    (void)job;
    exit(arg);
}

static int do_crash(jobq_job *job, int arg)
{
    const struct rlimit no_core = {0, 0};

    (void)job;
    setrlimit(RLIMIT_CORE, &no_core);
    signal(arg, SIG_DFL);
    raise(arg);
    return JOBQ_OUTCOME_DONE;
}

static int do_fail(jobq_job *job, int arg)
{
    (void)arg;
    jobq_job_set_error(job, "TestError", 9, "it went wrong", 13, NULL, 0, NULL, 0);
    return JOBQ_OUTCOME_FAILED;
}

static int do_release(jobq_job *job, int arg)
{
    if (jobq_job_get(job, JOBQ_JOB_RELEASES) >= arg)
        return JOBQ_OUTCOME_DONE;
    jobq_job_release(job, 0);
    return JOBQ_OUTCOME_RELEASED;
}

static int do_retry_after(jobq_job *job, int arg)
{
    jobq_job_set_error(job, "BusyError", 9, "busy", 4, NULL, 0, NULL, 0);
    jobq_job_settle(job, JOBQ_OUTCOME_FAILED, arg);
    return JOBQ_OUTCOME_FAILED;
}

static int do_not_retryable(jobq_job *job, int arg)
{
    (void)arg;
    jobq_job_set_error(job, "PermanentError", 14, "do not retry", 12, NULL, 0, NULL, 0);
    return JOBQ_OUTCOME_NOT_RETRYABLE;
}

static int do_call_fail(jobq_job *job, int arg)
{
    (void)arg;
    jobq_job_set_error(job, NULL, 0, "failed by the handler", 21, NULL, 0, NULL, 0);
    jobq_job_fail(job);
    return JOBQ_OUTCOME_FAILED_BY_HANDLER;
}

static int do_cleanup_error(jobq_job *job, int arg)
{
    (void)arg;
    jobq_job_set_error(job, NULL, 0, "cleanup failed", 14, NULL, 0, NULL, 0);
    return JOBQ_OUTCOME_CLEANUP_FAILED;
}

static int do_mixed_outcomes(jobq_job *job, int arg)
{
    char attempt[24];

    snprintf(attempt, sizeof(attempt), "%lld", (long long)jobq_job_get(job, JOBQ_JOB_ATTEMPT));
    pool_ledger_record("attempt", attempt, jobq_job_id(job));
    /* Deliveries do not number the runs, because a worker may return a job without starting it. */
    if (jobq_job_get(job, JOBQ_JOB_FAILURES) == 0)
        return do_fail(job, arg);
    if (jobq_job_get(job, JOBQ_JOB_CRASHES) == 0)
        return do_crash(job, SIGKILL);
    return do_release(job, 1);
}

static int do_slow_fail(jobq_job *job, int arg)
{
    const int outcome = do_sleep(job, arg);

    return outcome == JOBQ_OUTCOME_DONE ? do_fail(job, arg) : outcome;
}

/* The three forked processes also return from the handler. */
static int do_fork(jobq_job *job, int arg)
{
    pid_t pids[3];

    for (int i = 0; i < 3; i++) {
        pids[i] = fork();
        if (pids[i] == 0) {
            pause_ms(20 * i);
            return JOBQ_OUTCOME_DONE;
        }
    }
    for (int i = 0; i < 3; i++)
        waitpid(pids[i], NULL, 0);
    pool_ledger_record("waited", jobq_job_name(job, NULL), jobq_job_id(job));
    pause_ms(arg);
    return JOBQ_OUTCOME_DONE;
}

static int do_subprocess(jobq_job *job, int arg)
{
    char seconds[16];
    pid_t pid = fork();

    if (pid == 0) {
        snprintf(seconds, sizeof(seconds), "%d", 1 + arg / 1000);
        execl("/bin/sleep", "sleep", seconds, (char *)NULL);
        _exit(127);
    }
    pool_ledger_record("spawned", jobq_job_name(job, NULL), jobq_job_id(job));
    int status = -1;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (status != 0)
        pool_ledger_record("subprocess-failed", jobq_job_name(job, NULL), jobq_job_id(job));
    return JOBQ_OUTCOME_DONE;
}

/* Touches every page so that the memory is resident. The blocks form a list, so that a leak checker
 * does not report them. */
static int do_leak_memory(jobq_job *job, int arg)
{
    static void *volatile blocks;
    const size_t n = (size_t)arg << 20;
    void **block = malloc(sizeof(*block) + n);

    (void)job;
    assert_non_null(block);
    *block = blocks;
    blocks = block;
    for (size_t i = 0; i < n; i += 4096)
        ((volatile char *)(block + 1))[i] = 1;
    return JOBQ_OUTCOME_DONE;
}

/* Rule A5: checks that the body matches the pattern written by add_body(). */
static int do_check_body(jobq_job *job, int arg)
{
    int format;
    size_t n;
    const unsigned char *p = jobq_job_body(job, &n, &format);

    if (format != JOBQ_FORMAT_JSON || n != (size_t)arg || p[0] != '"' || p[n - 1] != '"')
        return JOBQ_OUTCOME_FAILED_BY_HANDLER;
    for (size_t i = 1; i + 1 < n; i++)
        if (p[i] != 'a' + i * 7 % 26)
            return JOBQ_OUTCOME_FAILED_BY_HANDLER;
    return JOBQ_OUTCOME_DONE;
}

static int do_stop_worker(jobq_job *job, int arg)
{
    (void)job;
    jobq_worker_stop(current_worker);
    pause_ms(arg);
    return JOBQ_OUTCOME_DONE;
}

static int do_block_sigurg(jobq_job *job, int arg)
{
    sigset_t sigurg;

    (void)job;
    signal(SIGURG, SIG_IGN);
    sigemptyset(&sigurg);
    sigaddset(&sigurg, SIGURG);
    sigprocmask(SIG_BLOCK, &sigurg, NULL);
    pause_ms(arg);
    return JOBQ_OUTCOME_DONE;
}

/* ---- handlers that print --------------------------------------------------------------------- */

static void write_all(int fd, const char *p, size_t n)
{
    while (n > 0) {
        const ssize_t done = write(fd, p, n);

        if (done <= 0)
            return;
        p += done;
        n -= (size_t)done;
    }
}

static void write_string(int fd, const char *text)
{
    write_all(fd, text, strlen(text));
}

static int do_print_lines(jobq_job *job, int arg)
{
    char number[32];

    for (int i = 0; i < arg; i++) {
        snprintf(number, sizeof(number), " %d ", i);
        for (int fd = 1; fd <= (i % 3 ? 1 : 2); fd++) {
            write_string(fd, "<");
            write_string(fd, jobq_job_id(job));
            write_string(fd, number);
            write_string(fd, jobq_job_id(job));
            write_string(fd, fd == 1 ? ">\n" : ">!\n");
        }
        if (i % 10 == 0)
            pause_ms(1);
    }
    return JOBQ_OUTCOME_DONE;
}

static int do_print_stdio(jobq_job *job, int arg)
{
    do_unresponsive(job, arg);
    printf("line %s\ntail %s", jobq_job_id(job), jobq_job_id(job));
    return JOBQ_OUTCOME_DONE;
}

static int do_print_partial(jobq_job *job, int arg)
{
    printf("before %s", jobq_job_id(job));
    putchar('\n');
    write_string(1, "half a line of ");
    write_string(1, jobq_job_id(job));
    pool_ledger_record("printed", jobq_job_name(job, NULL), jobq_job_id(job));
    return do_unresponsive(job, arg);
}

static int do_flood(jobq_job *job, int arg)
{
    char lines[16000];

    (void)job;
    memset(lines, 'f', sizeof(lines));
    for (size_t i = 999; i < sizeof(lines); i += 1000)
        lines[i] = '\n';
    for (int done = 0; done < arg; done += 16)
        write_all(1, lines, arg - done < 16 ? (size_t)(arg - done) * 1000 : sizeof(lines));
    return JOBQ_OUTCOME_DONE;
}

static int do_print_binary(jobq_job *job, int arg)
{
    char *p = malloc((size_t)arg);

    (void)job;
    for (int i = 0; i < arg; i++)
        p[i] = (char)(i % 255 == '\n' ? 255 : i % 255);
    write_all(1, p, (size_t)arg);
    write_string(1, "\n");
    free(p);
    return JOBQ_OUTCOME_DONE;
}

/* Leaves a process behind that holds its output open. */
static int do_daemonize(jobq_job *job, int arg)
{
    pid_t pid;

    write_string(1, "written by the child, ");
    pid = fork();
    if (pid == 0) {
        setsid();
        pool_ledger_record("detached", jobq_job_name(job, NULL), jobq_job_id(job));
        pause_ms(arg);
        write_string(1, "written by the detached process\n");
        pause_ms(NEVER_MS);
        _exit(0);
    }
    return JOBQ_OUTCOME_DONE;
}

/* Rule D7: a handler may redirect or close stdout and stderr. */
static int do_redirect_output(jobq_job *job, int arg)
{
    char path[300];
    int fd;

    (void)arg;
    write_string(1, "before redirect\n");
    snprintf(path, sizeof(path), "%s.reused", ledger_path);
    fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    dup2(fd, 1);
    close(fd);
    close(2);
    printf("after redirect %s\n", jobq_job_id(job));
    return JOBQ_OUTCOME_DONE;
}

/* Sleeps for arg ms. Returns `outcome` if the job was cancelled meanwhile. */
static int poll_cancellation(jobq_job *job, int arg, int outcome)
{
    int64_t end_ms = 0;
    bool cancelled = false;

    while (pool_keep_sleeping(job, arg, &end_ms)) {
        pause_ms(5);
        if (!cancelled && jobq_job_is_cancelled(job)) {
            pool_ledger_record("noticed-cancel", jobq_job_name(job, NULL), jobq_job_id(job));
            cancelled = true;
        }
    }
    return cancelled ? outcome : JOBQ_OUTCOME_DONE;
}

static int do_cancel_ignore(jobq_job *job, int arg)
{
    return poll_cancellation(job, arg, JOBQ_OUTCOME_DONE);
}

static int do_cancel_fail(jobq_job *job, int arg)
{
    jobq_job_set_error(job, "TestError", 9, "aborted after cancellation", 26, NULL, 0, NULL, 0);
    return poll_cancellation(job, arg, JOBQ_OUTCOME_FAILED);
}

static int do_cancel_release(jobq_job *job, int arg)
{
    return poll_cancellation(job, arg, JOBQ_OUTCOME_RELEASED);
}

/* Reports progress, sometimes executes a script in Redis, and sets the job's id as its
 * result. Errors from the first two steps are ignored, because the store may be unavailable. */
static int do_set_result(jobq_job *job, int arg)
{
    const jobq_statement statement = {{"return 1", 8}, NULL, 0};
    char result[160];
    const int n = snprintf(result, sizeof(result), "\"%s\"", jobq_job_id(job));

    jobq_job_progress(job, 50, "half", 4);
    if (arg % 4 == 0 && strncmp(pool_dsn, "redis", 5) == 0)
        jobq_job_execute_fenced(job, &statement, NULL);
    if (jobq_job_is_kept(job) && jobq_job_set_result(job, JOBQ_FORMAT_JSON, result, (size_t)n) < 0)
        return JOBQ_OUTCOME_FAILED_BY_HANDLER;
    return do_unresponsive(job, arg);
}

/* Creates processes that outlive their parent and are adopted by PID 1. */
static int do_make_orphans(jobq_job *job, int arg)
{
    pid_t pid = fork();

    if (pid == 0) {
        for (int i = 0; i < arg; i++)
            if (fork() == 0) {
                pause_ms(20 * i);
                pool_ledger_record("orphan", jobq_job_name(job, NULL), jobq_job_id(job));
                _exit(i);
            }
        _exit(0);
    }
    waitpid(pid, NULL, 0);
    return JOBQ_OUTCOME_DONE;
}

static const struct {
    const char *name;
    int (*run)(jobq_job *job, int arg);
} handlers[] = {
    {"noop", do_noop},
    {"sleep", do_sleep},
    {"wait_for_gate", do_wait_for_gate},
    {"posix_sleep", do_posix_sleep},
    {"unresponsive", do_unresponsive},
    {"ignore_interrupt", do_ignore_interrupt},
    {"exit", do_exit},
    {"crash", do_crash},
    {"fail", do_fail},
    {"fork", do_fork},
    {"subprocess", do_subprocess},
    {"stop_worker", do_stop_worker},
    {"slow_fail", do_slow_fail},
    {"leak_memory", do_leak_memory},
    {"check_body", do_check_body},
    {"block_sigurg", do_block_sigurg},
    {"print_lines", do_print_lines},
    {"print_stdio", do_print_stdio},
    {"print_partial", do_print_partial},
    {"flood", do_flood},
    {"print_binary", do_print_binary},
    {"daemonize", do_daemonize},
    {"redirect_output", do_redirect_output},
    {"make_orphans", do_make_orphans},
    {"release", do_release},
    {"retry_after", do_retry_after},
    {"not_retryable", do_not_retryable},
    {"call_fail", do_call_fail},
    {"cleanup_error", do_cleanup_error},
    {"mixed_outcomes", do_mixed_outcomes},
    {"cancel_ignore", do_cancel_ignore},
    {"cancel_fail", do_cancel_fail},
    {"cancel_release", do_cancel_release},
    {"set_result", do_set_result},
};
enum { HANDLERS = sizeof(handlers) / sizeof(handlers[0]) };

static int handle(jobq_job *job, void *user_data)
{
    const char *name = jobq_job_name(job, NULL);
    int outcome = JOBQ_OUTCOME_UNKNOWN_NAME;

    (void)user_data;
    pool_ledger_record("begin", name, jobq_job_id(job));
    for (size_t i = 0; i < HANDLERS; i++)
        if (strcmp(handlers[i].name, name) == 0)
            outcome = handlers[i].run(job, pool_argument(job));
    if (outcome == JOBQ_OUTCOME_DONE)
        pool_ledger_record("end", name, jobq_job_id(job));
    return outcome;
}

/* The failure hook, which runs after a job has become dead. The dead job's argument selects its
 * behaviour. */
static int run_failure_hook(jobq_job *job, const jobq_info *dead)
{
    const char *key = "", *value = "", *id = jobq_info_text(dead, JOBQ_INFO_ID, NULL);
    size_t key_n, value_n;
    int arg = 0;

    if (jobq_info_context(dead, 0, &key, &key_n, &value, &value_n))
        arg = atoi(value);
    pool_ledger_record("hook", jobq_info_text(dead, JOBQ_INFO_REASON, NULL), id);
    switch (arg) {
    case POOL_HOOK_FAILS:
        return do_fail(job, 0);
    case POOL_HOOK_CRASHES:
        return do_crash(job, SIGSEGV);
    case POOL_HOOK_HANGS:
        return do_sleep(job, UNTIL_GATE);
    case POOL_HOOK_UNRESPONSIVE:
        return do_unresponsive(job, UNTIL_GATE);
    case POOL_HOOK_SLEEPS:
        return do_sleep(job, PAST_STOP);
    case POOL_HOOK_RECOVERS:
        if (jobq_job_get(job, JOBQ_JOB_FAILURES) > 0)
            break;
        pause_ms(300);
        return do_fail(job, 0);
    default:
        break;
    }
    pool_ledger_record("hook-done", jobq_job_queue(job, NULL), id);
    return JOBQ_OUTCOME_DONE;
}

/* Records the event in the ledger. For jobs named "exit", it then simulates a slow listener. */
static void record_event(const char *name, const jobq_job *job)
{
    pool_ledger_record("event", name, jobq_job_id(job));
    if (strcmp(jobq_job_name(job, NULL), "exit") == 0)
        pause_ms(NEVER_MS);
}

/* Calls jobq_worker_next() in a loop, because jobq_worker_run() does not expose events. */
static int run_with_events(jobq_worker *worker)
{
    int code = 0, rc = jobq_worker_start(worker, NULL, 0, NULL, &code);
    jobq_event *event;
    jobq_job *job;

    if (rc < 0 || rc == JOBQ_ROLE_MASTER)
        return rc < 0 ? rc : code;
    while ((rc = jobq_worker_next(worker, &job, &event)) > 0) {
        if (rc == JOBQ_STEP_JOB)
            jobq_job_settle(job, (jobq_outcome)handle(job, NULL), -1);
        else if (rc == JOBQ_STEP_HOOK)
            jobq_job_settle(job, (jobq_outcome)run_failure_hook(job, jobq_worker_dead_job(worker)),
                            -1);
        else if ((job = jobq_event_job(event)))
            record_event(jobq_event_name(event), job);
    }
    return jobq_worker_finish(worker);
}

/* ---- the worker's process -------------------------------------------------------------------- */

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#include <sys/syscall.h>

/* The dispatcher and the children end with _exit(), which would skip the check for leaks. */
void _exit(int status)
{
    if (status == 0 && current_pool)
        __lsan_do_leak_check();
    for (;;)
        syscall(SYS_exit_group, status);
}
#endif

static void set_options(jobq_conf *conf, const char *options)
{
    char copy[512], *rest = copy, *key, *value;

    snprintf(copy, sizeof(copy), "%s", options ? options : "");
    while ((key = strtok_r(rest, " ", &rest))) {
        value = strchr(key, '=');
        assert_non_null(value);
        *value++ = '\0';
        assert_ok(jobq_conf_set(conf, key, value, strlen(value)));
    }
}

static void exit_at_start(void *user_data)
{
    (void)user_data;
    _exit(7);
}

static void allocate_at_start(void *user_data)
{
    (void)user_data;
    do_leak_memory(NULL, 40);
}

static void retire_at_start(void *user_data)
{
    static const char text[] = "a listener failed";

    (void)user_data;
    jobq_worker_retire(current_worker, text, sizeof(text) - 1);
}

/* Kills the child as soon as it is idle, if the marker file exists. */
static void die_when_idle(void *user_data)
{
    char path[300];

    (void)user_data;
    snprintf(path, sizeof(path), "%s.die", ledger_path);
    if (access(path, F_OK) != 0)
        return;
    pool_ledger_record("died", "child", "-");
    raise(SIGKILL);
}

static void sleep_at_start(void *user_data)
{
    (void)user_data;
    pause_ms(700);
    pool_ledger_record("started", "child", "-");
}

typedef void (*child_hook)(void *user_data);

/* Returns the hook that each new child runs in the pool's mode, or NULL. */
static child_hook startup_hook(const pool *p)
{
    switch (p->mode) {
    case POOL_EXIT_AT_START:
        return exit_at_start;
    case POOL_RETIRE_AT_START:
        return retire_at_start;
    case POOL_ALLOCATE_AT_START:
        return allocate_at_start;
    case POOL_SLOW_START:
        return sleep_at_start;
    default:
        return NULL;
    }
}

static void redirect_streams(const pool *p)
{
    int fd = open(p->output, O_WRONLY | O_CREAT | O_APPEND, 0600);

    dup2(p->stdout_fd > 0 ? p->stdout_fd : fd, 1);
    dup2(p->stderr_fd > 0 ? p->stderr_fd : fd, 2);
    close(fd);
    if (p->stdout_fd < 0)
        close(1);
    if (p->stderr_fd < 0)
        close(2);
}

static void log_to_ledger(const pool *p)
{
    int fd = open(p->ledger, O_WRONLY | O_CREAT | O_APPEND, 0600);

    if (jobq_worker_set_output_fd(current_worker, fd) < 0)
        _exit(98);
    close(fd); /* the worker keeps a duplicate */
}

static void register_handlers(const pool *p)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_HANDLER, JOBQ_STYLE_SNAKE);

    set_options(conf, p->handler_options);
    for (size_t i = 0; i < HANDLERS; i++)
        if (!p->omitted_handler || strcmp(p->omitted_handler, handlers[i].name) != 0)
            jobq_worker_handle(current_worker, handlers[i].name, strlen(handlers[i].name), 1,
                               p->handler_with_defaults &&
                                       strcmp(p->handler_with_defaults, handlers[i].name) == 0
                                   ? NULL
                                   : conf);
    jobq_conf_free(conf);
}

enum { IDLE_QUEUES = 100 };

/* The idle queues come first, because a worker fetches from its first queue if none has work. */
static size_t list_queues(const pool *p, const char **queues)
{
    static char idle[IDLE_QUEUES][16];
    size_t count = 0;

    for (int i = 0; p->has_idle_queues && i < IDLE_QUEUES; i++) {
        snprintf(idle[i], sizeof(idle[i]), "idle%d", i);
        queues[count++] = idle[i];
    }
    for (size_t i = 0; i < 4 && p->queues[i]; i++)
        queues[count++] = p->queues[i];
    if (!p->queues[0])
        queues[count++] = "default";
    return count;
}

/* Returns the worker's exit code, 99 if it cannot be created, or 100 minus a negative error
 * code. */
static int run_worker(const pool *p, const char *options)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker_hooks hooks = {.size = sizeof(hooks), .after_fork_child = startup_hook(p)};
    const char *queues[4 + IDLE_QUEUES];
    const size_t count = list_queues(p, queues);
    int code;

    jobq_queue *queue = p->queue;

    set_options(conf, "output=jobs timeout=3600");
    set_options(conf, options);
    current_pool = p;
    ledger_path = p->ledger;
    pool_dsn = p->dsn;
    jobq__clock_shift(p->clock_skew_ms, 0);
    if (p->worker_dsn[0] && jobq_queue_new(p->worker_dsn, NULL, &queue) < 0)
        return 99;
    if (jobq_worker_new(queue, conf, &current_worker) < 0)
        return 99;
    jobq_conf_free(conf);
    register_handlers(p);
    if (p->mode == POOL_DIE_WHEN_IDLE)
        hooks.idle_enter = die_when_idle;
    if (hooks.after_fork_child || hooks.idle_enter)
        jobq_worker_set_hooks(current_worker, &hooks);
    if (p->mode == POOL_LOG_TO_LEDGER)
        log_to_ledger(p);
    if (p->mode == POOL_IGNORE_SIGHUP)
        signal(SIGHUP, SIG_IGN);
    if (p->mode == POOL_FAILURE_HOOKS) {
        jobq_worker_set_failure_hooks(current_worker, true);
        code = run_with_events(current_worker);
    } else if (p->mode == POOL_RECORD_EVENTS) {
        jobq_worker_listen(current_worker, "job.crashed");
        jobq_worker_listen(current_worker, "job.retrying");
        code = run_with_events(current_worker);
    } else if (p->loop) {
        code = p->loop(current_worker);
    } else {
        code = jobq_worker_run(current_worker, queues, count, handle, NULL);
    }
    if (code < 0)
        fprintf(stderr, "error: %s\n", jobq_error_message(jobq_error_last()));
    fflush(stderr);
    return code < 0 ? 100 - code : code;
}

/* ---- functions called by tests --------------------------------------------------------------- */

void pool_open_at(pool *p, const char *dsn, const char *worker_dsn)
{
    static int n;

    memset(p, 0, sizeof(*p));
    snprintf(p->ledger, sizeof(p->ledger), "%s/%d.ledger", jobq_test_tmpdir(), ++n);
    snprintf(p->output, sizeof(p->output), "%s/%d.output", jobq_test_tmpdir(), n);
    snprintf(p->dsn, sizeof(p->dsn), "%s", dsn ? dsn : store_fresh());
    snprintf(p->worker_dsn, sizeof(p->worker_dsn), "%s", worker_dsn ? worker_dsn : "");
    if (!dsn && store_under_test() == STORE_SQLITE)
        snprintf(p->db, sizeof(p->db), "%.*s", (int)strcspn(p->dsn + strlen("sqlite:"), "?"),
                 p->dsn + strlen("sqlite:"));
    assert_ok(jobq_queue_new(p->dsn, NULL, &p->queue));
    assert_ok(jobq_queue_migrate(p->queue));
}

void pool_open(pool *p)
{
    pool_open_at(p, NULL, NULL);
}

void pool_close(pool *p)
{
    if (p->pid) {
        kill(p->pid, SIGKILL);
        waitpid(p->pid, NULL, 0);
    }
    jobq_queue_free(p->queue);
    p->queue = NULL;
}

int pool_set_up(void **state)
{
    static pool p;

    pool_open(&p);
    *state = &p;
    return 0;
}

int pool_tear_down(void **state)
{
    pool_close(*state);
    return 0;
}

static void add_body(jobq_message *m, size_t n)
{
    char *p = malloc(n);

    p[0] = p[n - 1] = '"';
    for (size_t i = 1; i + 1 < n; i++)
        p[i] = (char)('a' + i * 7 % 26);
    assert_ok(jobq_message_set_body(m, JOBQ_FORMAT_JSON, p, n));
    free(p);
}

jobq_message *pool_message(const char *name, int arg, const char *options)
{
    jobq_message *m = jobq_message_new();
    char text[16];
    const int n = snprintf(text, sizeof(text), "%d", arg);

    assert_non_null(m);
    assert_ok(jobq_message_set_name(m, name, strlen(name)));
    assert_ok(jobq_message_add_context(m, "arg", 3, text, (size_t)n));
    set_options(jobq_message_options(m), options);
    if (strcmp(name, "check_body") == 0)
        add_body(m, (size_t)arg);
    return m;
}

const char *pool_push(pool *p, const char *name, int arg, const char *options)
{
    static char id[JOBQ_ID_SIZE];
    jobq_message *m = pool_message(name, arg, options);

    assert_ok(jobq_queue_push(p->queue, m));
    snprintf(id, sizeof(id), "%s", jobq_message_id(m));
    jobq_message_free(m);
    return id;
}

int pool_try_push_many(pool *p, const char *name, int arg, const char *options, int n)
{
    jobq_message **all = calloc((size_t)n, sizeof(*all));
    int rc;

    for (int i = 0; i < n; i++)
        all[i] = pool_message(name, arg, options);
    rc = jobq_queue_push_many(p->queue, all, (size_t)n);
    for (int i = 0; i < n; i++)
        jobq_message_free(all[i]);
    free(all);
    return rc;
}

void pool_push_many(pool *p, const char *name, int arg, const char *options, int n)
{
    assert_int_equal(assert_ok(pool_try_push_many(p, name, arg, options, n)), n);
}

/* Forks and returns as PID 1 of a new namespace. The parent waits and forwards the exit status. */
static void become_init(void)
{
    int status;
    pid_t pid;

    if (unshare(CLONE_NEWPID) != 0 || (pid = fork()) < 0)
        _exit(97);
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        return;
    }
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

/* cmocka's signal handlers would run the remaining tests inside a worker process. */
static void restore_signals(void)
{
    static const int signals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS};

    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
        signal(signals[i], SIG_DFL);
}

static pool last_started; /* a copy, because the test's own struct may be gone */

static void print_logs_of_last_started(void)
{
    pool_print_logs(&last_started);
}

void pool_start(pool *p, const char *options)
{
    last_started = *p;
    jobq_test_on_timeout = print_logs_of_last_started;
    jobq_queue_disconnect(p->queue);
    p->known_count = 0;
    p->pid = fork();
    assert_true(p->pid >= 0);
    if (p->pid == 0) {
        setpgid(0, 0);
        restore_signals();
        redirect_streams(p);
        if (p->mode == POOL_PID1)
            become_init();
        exit(run_worker(p, options));
    }
    setpgid(p->pid, p->pid);
}

static off_t ledger_size(const pool *p)
{
    struct stat info;

    return stat(p->ledger, &info) == 0 ? info.st_size : 0;
}

enum { MAX_RUN_SECONDS = 300 };

int pool_wait(pool *p)
{
    const int64_t start_ms = jobq__clock_mono_ms();
    int64_t end_ms = start_ms + HANG_MS;
    off_t seen_size = 0;
    int status = 0;

    while (waitpid(p->pid, &status, WNOHANG) == 0) {
        pool_dispatcher(p); /* updates p->known */
        if (ledger_size(p) != seen_size) {
            seen_size = ledger_size(p);
            end_ms = jobq__clock_mono_ms() + HANG_MS;
        }
        if (jobq__clock_mono_ms() > end_ms ||
            jobq__clock_mono_ms() > start_ms + MAX_RUN_SECONDS * 1000) {
            pool_print_logs(p);
            fail_msg("the worker did not exit within %d s",
                     (int)((jobq__clock_mono_ms() - start_ms) / 1000));
        }
        pause_ms(5);
    }
    p->pid = 0;
    return WIFSIGNALED(status) ? 1000 + WTERMSIG(status) : WEXITSTATUS(status);
}

int pool_run(pool *p, const char *options)
{
    pool_start(p, options);
    return pool_wait(p);
}

void pool_signal(pool *p, int signal_number)
{
    assert_int_equal(kill(p->pid, signal_number), 0);
}

void pool_stop(pool *p)
{
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), 0);
}

int pool_ledger_count(const pool *p, const char *prefix)
{
    FILE *f = fopen(p->ledger, "r");
    char line[600];
    int n = 0;

    while (f && fgets(line, sizeof(line), f))
        n += strncmp(line, prefix, strlen(prefix)) == 0;
    if (f)
        fclose(f);
    return n;
}

pid_t pool_ledger_pid(const pool *p, const char *prefix)
{
    FILE *f = fopen(p->ledger, "r");
    char line[600];
    pid_t pid = 0;

    while (f && !pid && fgets(line, sizeof(line), f))
        if (strncmp(line, prefix, strlen(prefix)) == 0)
            pid = (pid_t)atoi(strrchr(line, ' '));
    if (f)
        fclose(f);
    return pid;
}

int pool_ledger_pid_count(const pool *p, const char *prefix)
{
    FILE *f = fopen(p->ledger, "r");
    char line[600];
    int seen[1024], n = 0;

    while (f && n < 1024 && fgets(line, sizeof(line), f)) {
        int i = 0;

        if (strncmp(line, prefix, strlen(prefix)) != 0)
            continue;
        seen[n] = atoi(strrchr(line, ' '));
        while (seen[i] != seen[n])
            i++;
        n += i == n;
    }
    if (f)
        fclose(f);
    return n;
}

enum { OUTPUT_MAX = 16 << 20 };

static char *read_file(const char *path)
{
    FILE *f = fopen(path, "r");
    char *text = calloc(1, OUTPUT_MAX);

    if (f) {
        text[fread(text, 1, OUTPUT_MAX - 1, f)] = '\0';
        fclose(f);
    }
    return text;
}

char *pool_output(const pool *p)
{
    return read_file(p->output);
}

bool pool_output_contains(const pool *p, const char *text)
{
    char *all = read_file(p->output);
    const bool found = strstr(all, text) != NULL;

    free(all);
    return found;
}

void pool_print_logs(const pool *p)
{
    char *output = read_file(p->output), *ledger = read_file(p->ledger);

    /* cmocka's print_message() would truncate long output. The worker's output comes last, because
     * ./dev test shows only the end of a log. */
    fprintf(stderr, "--- ledger\n%s--- output\n%s---\n", ledger, output);
    free(output);
    free(ledger);
}

int64_t pool_stat(pool *p, jobq_stat which)
{
    int64_t values[JOBQ_STATS];

    assert_ok(jobq_queue_stats(p->queue, "default", strlen("default"), values));
    return values[which];
}

const char *pool_job_summary(pool *p, const char *id)
{
    static char text[200];
    jobq_info *info;

    if (jobq_queue_find(p->queue, id, strlen(id), &info) < 0)
        return "gone";
    snprintf(text, sizeof(text), "%s failures=%lld crashes=%lld deliveries=%lld",
             jobq_state_name((jobq_state)jobq_info_number(info, JOBQ_INFO_STATE)),
             (long long)jobq_info_number(info, JOBQ_INFO_FAILURES),
             (long long)jobq_info_number(info, JOBQ_INFO_CRASHES),
             (long long)jobq_info_number(info, JOBQ_INFO_DELIVERIES));
    jobq_info_free(info);
    return text;
}

void pool_assert_job(pool *p, const char *id, const char *prefix)
{
    const char *summary = pool_job_summary(p, id);

    if (strncmp(summary, prefix, strlen(prefix)) != 0)
        fail_msg("job %s: expected \"%s...\", got \"%s\"", id, prefix, summary);
}

/* ---- process discovery ----------------------------------------------------------------------- */

static void record_pid(pool *p, pid_t pid)
{
    for (size_t i = 0; i < p->known_count; i++)
        if (p->known[i] == pid)
            return;
    if (p->known_count < sizeof(p->known) / sizeof(p->known[0]))
        p->known[p->known_count++] = pid;
}

typedef enum { HAS_EXITED, JUST_FORKED, IS_DISPATCHER, IS_CHILD } process_kind;

/* Only the dispatcher ignores SIGTERM. All signals are blocked until a new process has set that. */
static process_kind kind_of_process(int pid)
{
    char path[64], line[256], state = 'Z';
    unsigned long long blocked = 0, ignored = 0;
    FILE *f;

    snprintf(path, sizeof(path), "/proc/%d/status", pid);
    if (!(f = fopen(path, "r")))
        return HAS_EXITED;
    while (fgets(line, sizeof(line), f)) {
        sscanf(line, "State: %c", &state);
        sscanf(line, "SigBlk: %llx", &blocked);
        sscanf(line, "SigIgn: %llx", &ignored);
    }
    fclose(f);
    if (state == 'Z')
        return HAS_EXITED;
    if (ignored >> (SIGTERM - 1) & 1)
        return IS_DISPATCHER;
    return blocked >> (SIGWINCH - 1) & 1 ? JUST_FORKED : IS_CHILD;
}

/* Lists the dispatcher or the children.
 * Dozens of tests poll this at once, so it must be cheap: scanning all of /proc instead would leave
 * their workers almost no processor time. */
static size_t find_processes(pool *p, bool want_dispatcher, pid_t *out, size_t max)
{
    char path[64];
    size_t n = 0;
    FILE *children;
    int pid;

    snprintf(path, sizeof(path), "/proc/%d/task/%d/children", (int)p->pid, (int)p->pid);
    if (!(children = fopen(path, "r")))
        return 0;
    while (fscanf(children, "%d", &pid) == 1) {
        const process_kind kind = kind_of_process(pid);

        if (kind != HAS_EXITED)
            record_pid(p, pid);
        if (kind == (want_dispatcher ? IS_DISPATCHER : IS_CHILD) && n < max)
            out[n++] = pid;
    }
    fclose(children);
    return n;
}

bool pool_kill(pid_t pid)
{
    return pid > 0 && kill(pid, SIGKILL) == 0;
}

pid_t pool_dispatcher(pool *p)
{
    pid_t pid = 0;

    return find_processes(p, /* want_dispatcher */ true, &pid, 1) ? pid : 0;
}

void pool_kill_all(pool *p)
{
    const pid_t dispatcher = pool_dispatcher(p);

    pool_signal(p, SIGSTOP); /* keeps the master from replacing the dispatcher */
    assert_true(pool_kill(dispatcher));
    pool_signal(p, SIGKILL);
}

size_t pool_children(pool *p, pid_t *out, size_t max)
{
    return find_processes(p, /* want_dispatcher */ false, out, max);
}

bool pool_all_exited(const pool *p)
{
    for (size_t i = 0; i < p->known_count; i++)
        if (kill(p->known[i], 0) == 0)
            return false;
    return true;
}
