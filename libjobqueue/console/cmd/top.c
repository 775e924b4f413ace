/* SPDX-License-Identifier: MIT
 *
 * The top command: an interactive terminal view of queues and workers.
 */
#include <errno.h>
#include <jobqueue/control.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "console/console.h"
#include "util/clock.h"
#include "util/str.h"

enum { REFRESH_MS = 1000, HEAD_LINES = 3, MIN_LINES = 8, CTRL_C = 3 };

typedef struct {
    jobq__cli *cli;
    char **names; /* queues, sorted */
    size_t count, selected;
    int signals, height;
    bool stop, confirming; /* `confirming` is set while the retry prompt is shown */
    char message[256];     /* status line */
} top;

/* ---- the terminal ---------------------------------------------------------------------------- */

/* Disables line buffering and echo. Ctrl-C is read as a key, so that the terminal is always
 * restored on exit. */
static bool enter_raw_mode(struct termios *before)
{
    struct termios raw;

    if (tcgetattr(STDIN_FILENO, before) != 0)
        return false;
    raw = *before;
    raw.c_lflag &= (tcflag_t) ~(ICANON | ECHO | ISIG);
    raw.c_cc[VMIN] = 0;
    raw.c_cc[VTIME] = 0;
    fputs("\033[?1049h\033[?25l", stdout); /* alternate screen, hide cursor */
    return tcsetattr(STDIN_FILENO, TCSADRAIN, &raw) == 0;
}

static void restore_terminal(const struct termios *before)
{
    fputs("\033[?25h\033[?1049l", stdout);
    fflush(stdout);
    tcsetattr(STDIN_FILENO, TCSADRAIN, before);
}

static int measure_height(void)
{
    struct winsize size;

    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > MIN_LINES ? size.ws_row
                                                                                   : MIN_LINES;
}

JOBQ_PRINTF(2, 3)
static void set_status(top *t, const char *fmt, ...)
{
    char text[sizeof(t->message)];
    va_list args;

    va_start(args, fmt);
    jobq__vformat(text, sizeof(text), fmt, args);
    va_end(args);
    jobq__str_one_line(t->message, sizeof(t->message), text, strlen(text));
}

static void set_error_status(top *t)
{
    set_status(t, "error: %s", jobq_error_message(jobq_error_last()));
}

/* ---- drawing --------------------------------------------------------------------------------- */

static bool read_names(top *t)
{
    char **names;
    size_t count;

    if (jobq_queue_names(t->cli->queue, &names, &count) < 0) {
        set_error_status(t);
        return false;
    }
    jobq_names_free(t->names, t->count);
    t->names = names;
    t->count = count;
    if (t->selected >= count)
        t->selected = count ? count - 1 : 0;
    return true;
}

static const char *format_paused(const jobq__pauses *pauses, const char *queue)
{
    return jobq__pauses_have(pauses, queue) ? "yes" : "no";
}

/* Scrolls so that the selected queue is visible. */
static size_t first_visible(const top *t, size_t lines)
{
    return t->selected >= lines ? t->selected - lines + 1 : 0;
}

static bool draw_queues(top *t, const jobq__pauses *pauses, size_t lines)
{
    static const jobq_stat stats[] = {JOBQ_STAT_READY, JOBQ_STAT_DELAYED, JOBQ_STAT_RESERVED,
                                      JOBQ_STAT_DEAD};
    const size_t first = first_visible(t, lines);
    int64_t values[JOBQ_STATS], oldest;
    bool ok = true;
    jobq__table table;

    jobq__table_begin(&table, t->cli, " ", "QUEUE", ">READY", ">DELAYED", ">RESERVED", ">DEAD",
                      ">CAPACITY", ">OLDEST", "PAUSED", (char *)NULL);
    for (size_t i = first; ok && i < t->count && i < first + lines; i++) {
        ok = jobq_queue_stats(t->cli->queue, t->names[i], strlen(t->names[i]), values) >= 0;
        if (!ok)
            break;
        oldest = values[JOBQ_STAT_OLDEST_READY_AGE_MS];
        jobq__table_add(&table, i == t->selected ? ">" : " ");
        jobq__table_add(&table, jobq__cli_sanitize(t->cli, t->names[i], strlen(t->names[i])));
        for (size_t k = 0; k < sizeof(stats) / sizeof(stats[0]); k++)
            jobq__table_addf(&table, "%lld", (long long)values[stats[k]]);
        jobq__table_add(&table, jobq__cli_limit(t->cli, values[JOBQ_STAT_CAPACITY]));
        jobq__table_add(&table, oldest < 0 ? "-" : jobq__cli_duration(t->cli, oldest));
        jobq__table_add(&table, format_paused(pauses, t->names[i]));
    }
    if (!ok)
        set_error_status(t);
    jobq__table_end(&table);
    return ok;
}

static bool draw_workers(top *t, size_t lines)
{
    static const jobq_workers_number_field numbers[] = {
        JOBQ_WORKERS_PROCESSES, JOBQ_WORKERS_RUNNING, JOBQ_WORKERS_RESERVED};
    jobq_workers *w;
    jobq__table table;

    if (jobq_queue_workers(t->cli->queue, &w) < 0) {
        set_error_status(t);
        return false;
    }
    jobq__table_begin(&table, t->cli, ">PROCESSES", ">RUNNING", ">RESERVED", "STARTED", "WORKER",
                      (char *)NULL);
    for (size_t i = 0; i < jobq_workers_count(w) && i < lines; i++) {
        const char *id = jobq_workers_text(w, i, JOBQ_WORKERS_ID);
        const int64_t started_ms = jobq_workers_number(w, i, JOBQ_WORKERS_STARTED_AT_MS);

        for (size_t k = 0; k < sizeof(numbers) / sizeof(numbers[0]); k++)
            jobq__table_addf(&table, "%lld", (long long)jobq_workers_number(w, i, numbers[k]));
        jobq__table_add(&table, jobq__cli_time(t->cli, started_ms));
        jobq__table_add(&table, jobq__cli_sanitize(t->cli, id ? id : "-", id ? strlen(id) : 1));
    }
    putchar('\n');
    jobq__table_end(&table);
    jobq_workers_free(w);
    return true;
}

/* Queues use up to two thirds of the rows, and workers use the rest. */
static void draw_all(top *t)
{
    const size_t available = (size_t)t->height - HEAD_LINES - 4, max_queues = available * 2 / 3;
    jobq__pauses pauses;
    size_t shown;

    if (!read_names(t))
        return;
    if (jobq__pauses_fetch(t->cli, &pauses) == 0) {
        shown = t->count < max_queues ? t->count : max_queues;
        if (draw_queues(t, &pauses, shown ? shown : 1))
            draw_workers(t, available - shown);
    } else {
        set_error_status(t);
    }
    jobq__pauses_free(&pauses);
}

static void draw(top *t)
{
    const jobq__arena saved = t->cli->arena;

    t->cli->arena = (jobq__arena){0};
    jobq__terminal_detect(&t->cli->terminal, t->cli->parsed.no_color);
    t->height = measure_height();
    printf("\033[H\033[J%s  %s\n", jobq__cli_time(t->cli, jobq__clock_wall_ms()),
           jobq__cli_sanitize(t->cli, t->cli->display_dsn, strlen(t->cli->display_dsn)));
    puts("up, down: select   p: pause or resume   a: all queues   r: retry dead jobs   q: quit\n");
    draw_all(t);
    printf("\033[%d;1H%s", t->height, t->message);
    fflush(stdout);
    jobq__arena_free(&t->cli->arena);
    t->cli->arena = saved;
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* Toggles the queue's own pause, or the global pause if `queue` is NULL. */
static void toggle_pause(top *t, const char *queue)
{
    const size_t n = queue ? strlen(queue) : 0;
    jobq__pauses pauses;
    bool paused;
    int rc = jobq__pauses_fetch(t->cli, &pauses);

    paused = rc == 0 && jobq__pauses_have_own(&pauses, queue);
    jobq__pauses_free(&pauses);
    if (rc == 0)
        rc = paused ? jobq_queue_resume(t->cli->queue, queue, n)
                    : jobq_queue_pause(t->cli->queue, queue, n, 0);
    if (rc < 0)
        set_error_status(t);
    else
        set_status(t, "%s: %s", queue ? queue : "all queues", paused ? "resumed" : "paused");
}

static void retry_dead(top *t, const char *queue)
{
    const jobq_filter filter = {.size = sizeof(filter), .queue = queue};
    int64_t skipped = 0;
    int64_t done = jobq_queue_resolve_dead(t->cli->queue, JOBQ_DEAD_RETRY, &filter, false, &skipped,
                                           NULL, NULL);

    if (done < 0)
        set_error_status(t);
    else
        set_status(t, "%s: %lld retried, %lld skipped (unique key in use, or retention expired)",
                   queue, (long long)done, (long long)skipped);
}

static void handle_confirmation(top *t, char key)
{
    t->confirming = false;
    if (key == 'y' || key == 'Y')
        retry_dead(t, t->names[t->selected]);
    else
        set_status(t, "nothing was retried");
}

static void quit(top *t, const char *queue)
{
    (void)queue;
    t->stop = true;
}

static void select_previous(top *t, const char *queue)
{
    (void)queue;
    t->selected -= t->selected > 0;
}

static void select_next(top *t, const char *queue)
{
    (void)queue;
    t->selected += t->selected + 1 < t->count;
}

static void pause_all(top *t, const char *queue)
{
    (void)queue;
    toggle_pause(t, NULL);
}

static void prompt_retry(top *t, const char *queue)
{
    t->confirming = true;
    set_status(t, "Retry all dead jobs of %s? [y/N]", queue);
}

static const struct {
    char key;
    bool needs_queue;
    void (*action)(top *t, const char *queue);
} key_bindings[] = {
    {'q', false, quit},        {CTRL_C, false, quit},     {'k', false, select_previous},
    {'j', false, select_next}, {'p', true, toggle_pause}, {'a', false, pause_all},
    {'r', true, prompt_retry}};

static void handle_key(top *t, char key)
{
    const char *queue = t->selected < t->count ? t->names[t->selected] : NULL;

    t->message[0] = '\0';
    if (t->confirming && queue && key != CTRL_C) {
        handle_confirmation(t, key);
        return;
    }
    for (size_t i = 0; i < sizeof(key_bindings) / sizeof(key_bindings[0]); i++)
        if (key_bindings[i].key == key && (queue || !key_bindings[i].needs_queue))
            key_bindings[i].action(t, queue);
}

/* Arrow keys arrive as three-byte escape sequences. */
static void read_keys(top *t)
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

static int open_signals(sigset_t *before)
{
    static const int handled[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGWINCH};
    sigset_t set;

    sigemptyset(&set);
    for (size_t i = 0; i < sizeof(handled) / sizeof(handled[0]); i++)
        sigaddset(&set, handled[i]);
    pthread_sigmask(SIG_BLOCK, &set, before);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void wait_for_input(top *t, int64_t ms)
{
    struct pollfd fds[] = {{t->signals, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    struct signalfd_siginfo info;

    if (poll(fds, 2, (int)ms) < 0 && errno != EINTR)
        t->stop = true;
    while (read(t->signals, &info, sizeof(info)) == sizeof(info))
        t->stop = t->stop || info.ssi_signo != SIGWINCH; /* a resize only redraws */
    if (fds[1].revents & POLLIN)
        read_keys(t);
    else if (fds[1].revents)
        t->stop = true;
}

static void run_loop(top *t)
{
    const int64_t refresh_ms = t->cli->parsed.watch_ms ? t->cli->parsed.watch_ms : REFRESH_MS;

    while (!t->stop && !ferror(stdout)) {
        draw(t);
        wait_for_input(t, refresh_ms);
    }
}

int jobq__cmd_top(jobq__cli *cli)
{
    top t = {.cli = cli};
    struct termios before;
    sigset_t mask;
    int code;

    if (cli->parsed.json || cli->parsed.quiet)
        return jobq__cli_usage(
            cli, "top does not accept --json or --quiet; use \"stats --watch\" instead");
    if (!cli->terminal.out || isatty(STDIN_FILENO) != 1)
        return jobq__cli_usage(cli, "top needs a terminal; use \"stats --watch\" instead");
    code = jobq__cli_open(cli);
    if (code)
        return code;
    if (jobq_queue_ping(cli->queue) < 0) /* fail early if the store is unreachable */
        return jobq__cli_fail(cli);
    t.signals = open_signals(&mask);
    if (enter_raw_mode(&before))
        run_loop(&t);
    restore_terminal(&before);
    if (t.signals >= 0)
        close(t.signals);
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
    jobq_names_free(t.names, t.count);
    return JOBQ__EXIT_OK;
}
