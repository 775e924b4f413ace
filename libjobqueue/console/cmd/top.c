/* SPDX-License-Identifier: MIT
 *
 * The top command: an interactive terminal view of queues and workers. A table title that starts
 * with '>' is aligned to the right.
 */
#include <errno.h>
#include <jobqueue/control.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "console/cmd/pauses.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "core/pauses.h"
#include "core/queue.h"
#include "util/clock.h"
#include "util/platform.h"
#include "util/str.h"

enum { REFRESH_MS = 1000, HEADER_ROWS = 3, MIN_ROWS = 8, CTRL_C = 3 };
enum { FRAME_ROWS = 4 }; /* two table headings, the gap between the tables, and the status line */

typedef struct {
    jobq__cli *cli;
    char **names; /* queues, sorted */
    size_t count, selected;
    sigset_t signals;
    int signal_fd, height;
    bool stop, confirming; /* `confirming` is set while the retry prompt is shown */
    char message[256];     /* status line */
} top_view;

/* ---- the terminal ---------------------------------------------------------------------------- */

/* Disables line buffering and echo. Ctrl-C is read as a key, so that the terminal is always
 * restored on exit. */
static bool enter_raw_mode(struct termios *saved)
{
    struct termios raw;

    if (tcgetattr(STDIN_FILENO, saved) != 0)
        return false;
    raw = *saved;
    raw.c_lflag &= (tcflag_t) ~(ICANON | ECHO | ISIG);
    raw.c_cc[VMIN] = 0;
    raw.c_cc[VTIME] = 0;
    fputs("\033[?1049h\033[?25l", stdout); /* alternate screen, hide cursor */
    return tcsetattr(STDIN_FILENO, TCSADRAIN, &raw) == 0;
}

static void restore_terminal(const struct termios *saved)
{
    fputs("\033[?25h\033[?1049l", stdout);
    fflush(stdout);
    tcsetattr(STDIN_FILENO, TCSADRAIN, saved);
}

JOBQ_PRINTF(2, 3)
static void set_status(top_view *t, const char *fmt, ...)
{
    char status[sizeof(t->message)];
    va_list args;

    va_start(args, fmt);
    jobq__vformat(status, sizeof(status), fmt, args);
    va_end(args);
    jobq__str_one_line(t->message, sizeof(t->message), status, strlen(status));
}

static void set_error_status(top_view *t)
{
    set_status(t, "error: %s", jobq_error_message(jobq_error_last()));
}

/* ---- drawing --------------------------------------------------------------------------------- */

static bool fetch_queue_names(top_view *t)
{
    char **names;
    size_t count;

    if (jobq_queue_names(t->cli->queue, &names, &count) < 0)
        return false;
    jobq_names_free(t->names, t->count);
    t->names = names;
    t->count = count;
    if (t->selected >= count)
        t->selected = count ? count - 1 : 0;
    return true;
}

/* Scrolls so that the selected queue is visible. */
static size_t first_visible(const top_view *t, size_t rows)
{
    return t->selected >= rows ? t->selected - rows + 1 : 0;
}

static bool draw_queues(top_view *t, const jobq_workers *workers, size_t rows)
{
    static const jobq_stat stats[] = {JOBQ_STAT_READY, JOBQ_STAT_DELAYED, JOBQ_STAT_BLOCKED,
                                      JOBQ_STAT_RESERVED, JOBQ_STAT_DEAD};
    const size_t first = first_visible(t, rows);
    int64_t values[JOBQ_STATS];
    bool ok = true;
    jobq__table table;

    jobq__table_begin(&table, t->cli, " ", "QUEUE", ">READY", ">DELAYED", ">BLOCKED", ">RUNNING",
                      ">DEAD", ">CAPACITY", ">OLDEST", "STATUS", (char *)NULL);
    for (size_t i = first; ok && i < t->count && i < first + rows; i++) {
        ok = jobq_queue_stats(t->cli->queue, t->names[i], strlen(t->names[i]), values) >= 0;
        if (!ok)
            break;

        jobq__table_add(&table, i == t->selected ? ">" : " ");
        jobq__table_add(&table, jobq__cli_sanitize(t->cli, t->names[i]));
        for (size_t k = 0; k < JOBQ_ARRAY_LENGTH(stats); k++)
            jobq__table_add_int(&table, values[stats[k]]);
        jobq__table_add(&table, jobq__cli_limit(t->cli, values[JOBQ_STAT_CAPACITY]));
        jobq__table_add(&table, jobq__cli_duration(t->cli, values[JOBQ_STAT_OLDEST_READY_AGE_MS]));
        jobq__table_add(&table, jobq__queue_status(t->cli, workers, t->names[i], values));
    }
    jobq__table_end(&table);
    return ok;
}

static void draw_workers(top_view *t, const jobq_workers *w, size_t rows)
{
    jobq__table table;

    jobq__table_begin(&table, t->cli, ">PROCESSES", ">RUNNING", "STARTED", "WORKER", (char *)NULL);
    for (size_t i = 0; i < jobq_workers_count(w) && i < rows; i++) {
        const jobq_worker_info *worker = jobq_workers_get(w, i);

        jobq__table_add_int(&table, worker->processes);
        jobq__table_add_int(&table, worker->reserved);
        jobq__table_add(&table, jobq__cli_time(t->cli, worker->started_at_ms));
        jobq__table_add(&table, jobq__cli_sanitize(t->cli, worker->id));
    }
    putchar('\n');
    jobq__table_end(&table);
}

static void draw_tables(top_view *t)
{
    const size_t available = (size_t)t->height - HEADER_ROWS - FRAME_ROWS,
                 max_queues = available * 2 / 3;
    const bool has_names = fetch_queue_names(t);
    const size_t shown = t->count < max_queues ? t->count : max_queues;
    jobq_workers *workers = NULL;

    if (has_names && jobq_queue_workers(t->cli->queue, &workers) == 0 &&
        draw_queues(t, workers, shown ? shown : 1))
        draw_workers(t, workers, available - shown);
    else
        set_error_status(t);
    jobq_workers_free(workers);
}

static void draw(top_view *t)
{
    const jobq__arena saved = t->cli->arena;

    t->cli->arena = (jobq__arena){0};
    jobq__terminal_detect(&t->cli->terminal, t->cli->parsed.no_color);
    t->cli->terminal.width = 0; /* the layout counts on one line for each row of a table */
    t->height = t->cli->terminal.height > MIN_ROWS ? t->cli->terminal.height : MIN_ROWS;
    printf("\033[H\033[J%s  %s\n", jobq__cli_time(t->cli, jobq__clock_wall_ms()),
           jobq__cli_sanitize(t->cli, t->cli->display_dsn));
    puts("up, down: select   p: pause or resume   a: all queues   r: retry dead jobs   q: quit\n");
    draw_tables(t);
    printf("\033[%d;1H%s", t->height, t->message);
    fflush(stdout);
    jobq__arena_free(&t->cli->arena);
    t->cli->arena = saved;
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* Toggles the queue's own pause, or the global pause if `queue` is NULL. */
static void toggle_pause(top_view *t, const char *queue)
{
    const size_t n = queue ? strlen(queue) : 0;
    jobq_batch memory = {0};
    jobq_control control = {.action = JOBQ_CONTROL_READ, .out = &memory};
    int rc = jobq__store_control(t->cli->queue->store, &control);
    const bool paused =
        rc == 0 && jobq__pause_until(control.pauses, jobq__slice(queue, n),
                                     /* ignore_global */ queue != NULL) != JOBQ__NOT_PAUSED;

    jobq__batch_free(&memory);
    if (rc == 0)
        rc = paused ? jobq_queue_resume(t->cli->queue, queue, n)
                    : jobq_queue_pause_as(t->cli->queue, queue, n, (jobq_selector){0},
                                          /* no ttl */ 0, jobq__cli_attribution(t->cli));
    if (rc < 0)
        set_error_status(t);
    else
        set_status(t, "%s: %s", queue ? queue : "all queues", paused ? "resumed" : "paused");
}

static void retry_dead(top_view *t, const char *queue)
{
    const jobq_filter filter = {.size = sizeof(filter), .queue = queue};
    jobq_action retry = {.kind = JOBQ_ACTION_RETRY};

    if (jobq_queue_apply(t->cli->queue, &filter, &retry) < 0)
        set_error_status(t);
    else
        set_status(t, "%s: %lld retried", queue, (long long)retry.affected);
}

static void handle_confirmation(top_view *t, char key)
{
    t->confirming = false;
    if (key == 'y' || key == 'Y')
        retry_dead(t, t->names[t->selected]);
    else
        set_status(t, "nothing was retried");
}

static void handle_key(top_view *t, char key)
{
    const char *queue = t->selected < t->count ? t->names[t->selected] : NULL;

    t->message[0] = '\0';
    if (t->confirming && queue && key != CTRL_C) {
        handle_confirmation(t, key);
        return;
    }
    switch (key) {
    case 'q':
    case CTRL_C:
        t->stop = true;
        break;
    case 'k':
        t->selected -= t->selected > 0;
        break;
    case 'j':
        t->selected += t->selected + 1 < t->count;
        break;
    case 'a':
        toggle_pause(t, NULL);
        break;
    case 'p':
        if (queue)
            toggle_pause(t, queue);
        break;
    case 'r':
        t->confirming = queue != NULL;
        if (queue)
            set_status(t, "Retry all dead jobs of %s? [y/N]", queue);
        break;
    }
}

/* Up and down arrive as the escape sequences ESC [ A and ESC [ B, and act like k and j. */
static void read_keys(top_view *t)
{
    char keys[64];
    const ssize_t n = read(STDIN_FILENO, keys, sizeof(keys));

    for (ssize_t i = 0; i < n && !t->stop; i++) {
        if (keys[i] == '\033' && i + 2 < n && (keys[i + 1] == '[' || keys[i + 1] == 'O')) {
            i += 2;
            handle_key(t, keys[i] == 'A' ? 'k' : keys[i] == 'B' ? 'j' : ' ');
        } else {
            handle_key(t, keys[i]);
        }
    }
}

/* ---- event loop ------------------------------------------------------------------------------ */

static int open_signals(sigset_t *set, sigset_t *saved)
{
    static const int handled[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGWINCH};

    sigemptyset(set);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(handled); i++)
        sigaddset(set, handled[i]);
    pthread_sigmask(SIG_BLOCK, set, saved);
    return jobq__os_signal_fd(set);
}

static void wait_for_input(top_view *t, int64_t ms)
{
    struct pollfd fds[] = {{t->signal_fd, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    int received;

    if (poll(fds, 2, (int)ms) < 0 && errno != EINTR)
        t->stop = true;
    while ((received = jobq__os_signal_wait(&t->signals, 0)) > 0)
        t->stop = t->stop || received != SIGWINCH; /* a resize only redraws */
    if (fds[1].revents & POLLIN)
        read_keys(t);
    else if (fds[1].revents)
        t->stop = true;
}

static void run_loop(top_view *t)
{
    const int64_t refresh_ms = t->cli->parsed.watch_ms ? t->cli->parsed.watch_ms : REFRESH_MS;

    while (!t->stop && !ferror(stdout)) {
        draw(t);
        wait_for_input(t, refresh_ms);
    }
}

int jobq__cmd_top(jobq__cli *cli)
{
    top_view t = {.cli = cli};
    struct termios saved;
    sigset_t mask;
    int code;

    if (cli->parsed.json || cli->parsed.quiet)
        return jobq__cli_usage(cli, "top does not accept --json or --quiet; use \"stats\" instead");
    if (!cli->terminal.tty_out || isatty(STDIN_FILENO) != 1)
        return jobq__cli_usage(cli, "top needs a terminal; use \"stats\" instead");
    code = jobq__cli_open(cli);
    if (code)
        return code;
    if (jobq_queue_ping(cli->queue) < 0) /* fail early if the store is unreachable */
        return jobq__cli_fail(cli);
    t.signal_fd = open_signals(&t.signals, &mask);
    if (enter_raw_mode(&saved))
        run_loop(&t);
    restore_terminal(&saved);
    if (t.signal_fd >= 0)
        close(t.signal_fd);
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
    jobq_names_free(t.names, t.count);
    return JOBQ__EXIT_OK;
}
