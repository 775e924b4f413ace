/* SPDX-License-Identifier: MIT
 *
 * "stats --watch": an interactive terminal view of queues and workers. run_loop redraws the screen,
 * and then waits for a key or the next refresh.
 */
#include <errno.h>
#include <jobqueue/control.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "console/commands.h"
#include "console/format/pauses.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "core/control/pauses.h"
#include "core/queue.h"
#include "util/clock.h"
#include "util/os/platform.h"
#include "util/str.h"

enum { MAX_KEYS = 64 };

typedef struct {
    struct termios saved_mode;
    sigset_t signals, saved_mask;
    int signal_fd;
} screen_state;

enum { REFRESH_MS = 1000, HEADER_ROWS = 3, MIN_ROWS = 8, CTRL_C = 3 };
enum { FRAME_ROWS = 4 }; /* two table headings, the gap between the tables, and the status line */

typedef struct {
    jobq__cli *cli;
    char **names; /* queues, sorted */
    size_t count, selected;
    bool stop, confirming; /* `confirming` is set while the retry prompt is shown */
    char message[256];     /* status line */
} watch_view;

/* ---- the screen ------------------------------------------------------------------------------ */

/* Signals that would end the program are blocked and polled instead, so that the terminal is always
 * restored. */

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

/* Blocks the signals that the view handles, and returns a descriptor that is readable when one is
 * pending, or -1. *set receives those signals, and *saved the previous mask. */
static int block_signals_and_open_fd(sigset_t *set, sigset_t *saved)
{
    static const int handled[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGWINCH};

    sigemptyset(set);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(handled); i++)
        sigaddset(set, handled[i]);
    pthread_sigmask(SIG_BLOCK, set, saved);
    return jobq__os_signal_fd(set);
}

/* Returns false if the terminal cannot be set up. Call close_screen in either case. */
static bool open_screen(screen_state *screen)
{
    screen->signal_fd = block_signals_and_open_fd(&screen->signals, &screen->saved_mask);
    return enter_raw_mode(&screen->saved_mode);
}

static void close_screen(const screen_state *screen)
{
    restore_terminal(&screen->saved_mode);
    if (screen->signal_fd >= 0)
        close(screen->signal_fd);
    pthread_sigmask(SIG_SETMASK, &screen->saved_mask, NULL);
}

/* Up and down arrive as ESC [ A and ESC [ B (or with O in place of the bracket), and act like k and
 * j. Any other last byte becomes a space. */
static char arrow_to_key(char last_byte)
{
    if (last_byte == 'A')
        return 'k';
    return last_byte == 'B' ? 'j' : ' ';
}

static int read_keys(char keys_out[MAX_KEYS])
{
    char bytes[MAX_KEYS];
    const ssize_t n = read(STDIN_FILENO, bytes, sizeof(bytes));
    int count = 0;

    for (ssize_t i = 0; i < n; i++) {
        if (bytes[i] == '\033' && i + 2 < n && (bytes[i + 1] == '[' || bytes[i + 1] == 'O')) {
            i += 2;
            keys_out[count++] = arrow_to_key(bytes[i]);
        } else {
            keys_out[count++] = bytes[i];
        }
    }
    return count;
}

/* Waits for keys, and returns their number, which is 0 after the timeout or a resize. The up and
 * down arrows are returned as 'k' and 'j'. Returns -1 if the program should end, after a signal
 * such as SIGTERM or because the terminal was closed. */
static int wait_for_keys(screen_state *screen, int64_t timeout_ms, char keys_out[MAX_KEYS])
{
    struct pollfd fds[] = {{screen->signal_fd, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    bool stop = false;
    int received, count = 0;

    if (poll(fds, 2, (int)timeout_ms) < 0 && errno != EINTR)
        stop = true;
    while ((received = jobq__os_signal_wait(&screen->signals, 0)) > 0)
        stop = stop || received != SIGWINCH; /* a resize only redraws */
    if (fds[1].revents & POLLIN)
        count = read_keys(keys_out);
    else if (fds[1].revents) /* the terminal was closed */
        stop = true;
    return stop ? -1 : count;
}

/* ---- the view -------------------------------------------------------------------------------- */

JOBQ_PRINTF(2, 3)
static void set_status(watch_view *view, const char *fmt, ...)
{
    char status[sizeof(view->message)];
    va_list args;

    va_start(args, fmt);
    jobq__vformat(status, sizeof(status), fmt, args);
    va_end(args);
    jobq__str_one_line(view->message, sizeof(view->message), status, strlen(status));
}

static void set_error_status(watch_view *view)
{
    set_status(view, "error: %s", jobq_error_message(jobq_error_last()));
}

static bool fetch_queue_names(watch_view *view)
{
    char **names;
    size_t count;

    /* A new queue could move the selection away from the one that the prompt names. */
    if (view->confirming)
        return true;
    if (jobq_queue_names(view->cli->queue, &names, &count) < 0)
        return false;
    jobq_names_free(view->names, view->count);
    view->names = names;
    view->count = count;
    if (view->selected >= count)
        view->selected = count ? count - 1 : 0;
    return true;
}

/* Returns the index of the first queue to draw, such that the selected one is visible. */
static size_t first_visible(const watch_view *view, size_t rows)
{
    return view->selected >= rows ? view->selected - rows + 1 : 0;
}

/* Draws up to `rows` queues. Returns false after a store error. */
static bool draw_queues(watch_view *view, const jobq_workers *workers, size_t rows)
{
    static const jobq_stat stats[] = {JOBQ_STAT_READY, JOBQ_STAT_DELAYED, JOBQ_STAT_BLOCKED,
                                      JOBQ_STAT_RESERVED, JOBQ_STAT_DEAD};
    const size_t first = first_visible(view, rows);
    jobq_health health;
    bool ok = true;
    jobq__table table;

    jobq__table_begin(&table, view->cli, " ", "QUEUE", ">READY", ">DELAYED", ">BLOCKED", ">RUNNING",
                      ">DEAD", ">CAPACITY", ">OLDEST", "STATUS", (char *)NULL);
    for (size_t i = first; i < view->count && i < first + rows; i++) {
        const char *name = view->names[i];
        const jobq_worker_count running = jobq_workers_count_running(workers, name);

        ok = jobq_queue_health(view->cli->queue, name, /* max_dead */ 0, &health) >= 0;
        if (!ok)
            break;

        jobq__table_add(&table, i == view->selected ? ">" : " ");
        jobq__table_add(&table, jobq__cli_sanitize(view->cli, name));
        for (size_t k = 0; k < JOBQ_ARRAY_LENGTH(stats); k++)
            jobq__table_add_int(&table, health.stats[stats[k]]);
        jobq__table_add(&table, jobq__cli_limit(view->cli, health.stats[JOBQ_STAT_CAPACITY]));
        jobq__table_add(&table, jobq__cli_duration(view->cli, health.oldest_due.age_ms));
        jobq__table_add(&table, jobq__queue_status_label(&health, running));
    }
    jobq__table_end(&table);
    return ok;
}

static void draw_workers(watch_view *view, const jobq_workers *w, size_t rows)
{
    jobq__table table;

    jobq__table_begin(&table, view->cli, ">PROCESSES", ">RUNNING", "STARTED", "WORKER",
                      (char *)NULL);
    for (size_t i = 0; i < jobq_workers_count(w) && i < rows; i++) {
        const jobq_worker_info *worker = jobq_workers_get(w, i);

        jobq__table_add_int(&table, worker->processes);
        jobq__table_add_int(&table, worker->reserved);
        jobq__table_add(&table, jobq__cli_time(view->cli, worker->started_at_ms));
        jobq__table_add(&table, jobq__cli_sanitize(view->cli, worker->id));
    }
    putchar('\n');
    jobq__table_end(&table);
}

/* The queues get up to two thirds of the free rows, and the workers get the rest. Even on a very
 * small terminal, the selected queue is drawn. */
static void draw_tables(watch_view *view, int height)
{
    const size_t available = (size_t)height - HEADER_ROWS - FRAME_ROWS;
    const size_t max_queues = available * 2 / 3;
    const bool has_names = fetch_queue_names(view);
    const size_t shown = view->count < max_queues ? view->count : max_queues;
    jobq_workers *workers = NULL;

    if (has_names && jobq_queue_workers(view->cli->queue, &workers) == 0 &&
        draw_queues(view, workers, shown ? shown : 1))
        draw_workers(view, workers, available - shown);
    else
        set_error_status(view);
    jobq_workers_free(workers);
}

/* Redraws the screen. Formatted strings normally stay in the cli's arena until the command ends.
 * This command runs indefinitely, so each redraw uses a temporary arena. */
static void draw(watch_view *view)
{
    const jobq__arena saved = view->cli->arena;
    int height;

    view->cli->arena = (jobq__arena){0};
    jobq__terminal_detect(&view->cli->terminal, view->cli->parsed.no_color);
    view->cli->terminal.width = 0; /* keeps tables from continuing a row on a second line */
    height = view->cli->terminal.height > MIN_ROWS ? view->cli->terminal.height : MIN_ROWS;

    fputs("\033[H\033[J", stdout); /* clear the screen */
    printf("%s  %s\n", jobq__cli_time(view->cli, jobq__clock_wall_ms()),
           jobq__cli_sanitize(view->cli, view->cli->display_dsn));
    puts("up, down: select   p: pause or resume   a: all queues   r: retry dead jobs   q: quit\n");
    draw_tables(view, height);
    printf("\033[%d;1H%s", height, view->message); /* on the last row */
    fflush(stdout);
    jobq__arena_free(&view->cli->arena);
    view->cli->arena = saved;
}

/* Finds out whether the queue has a pause of its own. An empty name asks for the pause of all
 * queues (the global pause). jobq_queue_is_paused does not tell the two apart, so this reads the
 * store's list of pauses. Returns 0 or an error code. */
static int read_own_pause(watch_view *view, jobq_slice queue, bool *paused_out)
{
    const bool ignore_global = queue.n > 0;
    jobq_batch memory = {0}; /* owns control.pauses */
    jobq_control control = {.action = JOBQ_CONTROL_READ, .out = &memory};
    const int rc = jobq__store_control(view->cli->queue->store, &control);

    if (rc == 0)
        *paused_out = jobq__pause_until(control.pauses, queue, ignore_global) != JOBQ__NOT_PAUSED;
    jobq__batch_free(&memory);
    return rc;
}

/* Toggles the queue's own pause, or the global pause if `queue` is NULL. */
static void toggle_pause(watch_view *view, const char *queue)
{
    const size_t n = queue ? strlen(queue) : 0;
    bool paused = false;
    int rc = read_own_pause(view, jobq__slice(queue, n), &paused);

    if (rc == 0)
        rc = paused ? jobq_queue_resume(view->cli->queue, queue, n)
                    : jobq_queue_pause_as(view->cli->queue, queue, n, (jobq_selector){0},
                                          /* no ttl */ 0, jobq__cli_attribution(view->cli));
    if (rc < 0)
        set_error_status(view);
    else
        set_status(view, "%s: %s", queue ? queue : "all queues", paused ? "resumed" : "paused");
}

static void retry_dead(watch_view *view, const char *queue)
{
    const jobq_filter filter = {.size = sizeof(filter), .queue = queue};
    jobq_action retry = {.kind = JOBQ_ACTION_RETRY};

    if (jobq_queue_apply(view->cli->queue, &filter, &retry) < 0)
        set_error_status(view);
    else
        set_status(view, "%s: %lld retried", queue, (long long)retry.affected);
}

static void handle_confirmation(watch_view *view, char key)
{
    view->confirming = false;
    if (key == 'y' || key == 'Y')
        retry_dead(view, view->names[view->selected]);
    else
        set_status(view, "nothing was retried");
}

static void handle_key(watch_view *view, char key)
{
    const char *queue = view->selected < view->count ? view->names[view->selected] : NULL;

    view->message[0] = '\0';
    if (view->confirming && queue && key != CTRL_C) {
        handle_confirmation(view, key);
        return;
    }
    switch (key) {
    case 'q':
    case CTRL_C:
        view->stop = true;
        break;
    case 'k': /* also the up arrow */
        if (view->selected > 0)
            view->selected--;
        break;
    case 'j': /* also the down arrow */
        if (view->selected + 1 < view->count)
            view->selected++;
        break;
    case 'a':
        toggle_pause(view, NULL);
        break;
    case 'p':
        if (queue)
            toggle_pause(view, queue);
        break;
    case 'r':
        view->confirming = queue != NULL;
        if (queue)
            set_status(view, "Retry all dead jobs of %s? [y/N]", queue);
        break;
    }
}

static void run_loop(watch_view *view, screen_state *screen)
{
    const int64_t refresh_ms =
        view->cli->parsed.interval_ms ? view->cli->parsed.interval_ms : REFRESH_MS;

    while (!view->stop && !ferror(stdout)) {
        char keys[MAX_KEYS];
        int count;

        draw(view);
        count = wait_for_keys(screen, refresh_ms, keys);
        if (count < 0)
            return;
        for (int i = 0; i < count && !view->stop; i++)
            handle_key(view, keys[i]);
    }
}

int jobq__cmd_stats_watch(jobq__cli *cli)
{
    watch_view view = {.cli = cli};
    screen_state screen;
    int code;

    if (cli->parsed.json || cli->parsed.quiet || cli->parsed.minutes || cli->parsed.args.count)
        return jobq__cli_usage(cli, "--watch takes no QUEUE, --minutes, --json or --quiet");
    if (!cli->terminal.tty_out || isatty(STDIN_FILENO) != 1)
        return jobq__cli_usage(cli, "--watch needs a terminal");

    cli->if_missing = JOBQ__IF_MISSING_FAIL;
    code = jobq__cli_open(cli);
    if (code)
        return code;

    if (!fetch_queue_names(&view)) /* fail early if the store is unreachable */
        return jobq__cli_fail(cli);
    if (open_screen(&screen))
        run_loop(&view, &screen);
    close_screen(&screen);
    jobq_names_free(view.names, view.count);
    return JOBQ__EXIT_OK;
}
