/* SPDX-License-Identifier: MIT
 *
 * Runs a table of tests on every kind of store (Redis, PostgreSQL, MariaDB and SQLite), in one
 * process per store. Also creates empty stores for tests and runs the servers' command-line
 * clients.
 */
#include "harness/stores.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/driver.h"

enum { MAX_TESTS = 64 };

static const struct {
    const char *name, *scheme, *durable_arguments;
} kinds[ALL_STORE_KINDS] = {
    {"redis", "redis", "--appendonly yes --appendfsync always"},
    {"postgres", "postgresql", "-c fsync=on -c synchronous_commit=on"},
    {"mariadb", "mysql", "--innodb-flush-log-at-trx-commit=1"},
    {"sqlite", "sqlite", ""},
};
static int under_test = STORE_SQLITE;

const char *store_name(store_kind kind)
{
    return kinds[kind].name;
}

bool store_is_enabled(store_kind kind)
{
    const char *selected = getenv("JOBQUEUE_TEST_STORES");

    if (selected && selected[0] && !strstr(selected, kinds[kind].name))
        return false;
    return jobq__driver_find(kinds[kind].scheme, strlen(kinds[kind].scheme)) != NULL;
}

server *store_start_durable(store_kind kind, bool shiftable_clock)
{
    return server_start_with(kinds[kind].name, shiftable_clock, kinds[kind].durable_arguments);
}

/* TLS is disabled because newer clients print warnings about it and reject the certificate when the
 * clock is shifted. */
#define MARIADB "mariadb --no-defaults --skip-ssl "

static void client_command(char *out, size_t size, const server *s, store_kind kind,
                           const char *command)
{
    switch (kind) {
    case STORE_REDIS: /* the shell splits the command into arguments */
        snprintf(out, size, "redis-cli -s '%s' %s 2>&1", server_socket(s), command);
        break;
    case STORE_POSTGRES:
        snprintf(out, size,
                 "psql -X -A -t -q -h 127.0.0.1 -p %d -U jobqueue -d jobqueue -c \"%s\" 2>&1",
                 server_port(s), command);
        break;
    default:
        snprintf(out, size, MARIADB "--socket='%s' -u jobqueue -N -B jobqueue -e \"%s\" 2>&1",
                 server_socket(s), command);
    }
}

static char admin_output[8192];

bool store_admin_try(const server *s, store_kind kind, const char *command)
{
    char line[2048];
    FILE *f;
    size_t n;

    client_command(line, sizeof(line), s, kind, command);
    f = popen(line, "r");
    if (!f)
        return false;
    n = fread(admin_output, 1, sizeof(admin_output) - 1, f);
    admin_output[n] = '\0';
    return pclose(f) == 0;
}

const char *store_admin(const server *s, store_kind kind, const char *command)
{
    if (!store_admin_try(s, kind, command))
        fail_msg("%s: %s", command, admin_output);
    return admin_output;
}

const char *dsn_with_options(const char *dsn, const char *options)
{
    static char buffers[4][768];
    static int next;
    char *buffer = buffers[next++ % 4];

    snprintf(buffer, sizeof(buffers[0]), "%s%c%s", dsn, strchr(dsn, '?') ? '&' : '?', options);
    return buffer;
}

/* ---- isolated stores ------------------------------------------------------------------------- */

int store_under_test(void)
{
    return under_test;
}

/* Creates the MariaDB database `name` and writes its DSN to `out`. */
static void create_database(char *out, size_t size, const char *dsn, const char *name)
{
    const char *slash = strrchr(dsn, '/'), *colon = strrchr(dsn, ':');
    char line[512];

    snprintf(out, size, "%.*s/%s?read_timeout=10", (int)(slash - dsn), dsn, name);
    snprintf(line, sizeof(line),
             MARIADB "-h 127.0.0.1 -P %d -u jobqueue -e 'CREATE DATABASE %s' 2>&1", atoi(colon + 1),
             name);
    if (system(line) != 0)
        fail_msg("cannot create database %s", name);
}

#define FRESH_NAME "t%d_%d" /* the process id and a number from 1 to fresh_count */
static int fresh_count;

const char *store_fresh(void)
{
    static char dsn[512];
    char name[64];

    snprintf(name, sizeof(name), FRESH_NAME, (int)getpid(), ++fresh_count);
    switch (under_test) {
    case STORE_REDIS:
        snprintf(dsn, sizeof(dsn), "%s?read_timeout=10&prefix=%s", server_shared_dsn("redis"),
                 name);
        break;
    case STORE_POSTGRES:
        snprintf(dsn, sizeof(dsn), "%s?read_timeout=10&schema=%s", server_shared_dsn("postgres"),
                 name);
        break;
    case STORE_MARIADB:
        create_database(dsn, sizeof(dsn), server_shared_dsn("mariadb"), name);
        break;
    default:
        snprintf(dsn, sizeof(dsn), "sqlite:%s/%s.db?synchronous=normal", jobq_test_tmpdir(), name);
    }
    return dsn;
}

/* Each store in PostgreSQL's catalog makes creating the next one slower. The timeout is for a test
 * that has left a transaction open. */
static void drop_fresh_schemas(void)
{
    char line[512];

    for (int n = 1; n <= fresh_count; n++) {
        snprintf(line, sizeof(line),
                 "psql -X -q '%s' -c \"SET lock_timeout = '1s'; SET client_min_messages = error; "
                 "DROP SCHEMA IF EXISTS " FRESH_NAME " CASCADE\"",
                 server_shared_dsn("postgres"), (int)getpid(), n);
        if (system(line) != 0)
            printf("# the schema " FRESH_NAME " remains\n", (int)getpid(), n);
    }
}

/* ---- running --------------------------------------------------------------------------------- */

static int run_on_store(store_kind kind, const char *group, const store_test *tests, size_t n,
                        int (*set_up)(void **state), int (*tear_down)(void **state))
{
    static char names[MAX_TESTS][128];
    struct CMUnitTest all[MAX_TESTS];
    size_t count = 0;
    int failed;

    memset(all, 0, sizeof(all));
    for (size_t i = 0; i < n && count < MAX_TESTS; i++) {
        if (tests[i].skipped_stores & 1u << kind ||
            !jobq_test_is_selected((int)kind != STORE_SQLITE && !tests[i].smoke))
            continue;
        snprintf(names[count], sizeof(names[0]), "%s_%s", tests[i].name, kinds[kind].name);
        all[count] = (struct CMUnitTest){.name = names[count],
                                         .test_func = tests[i].run,
                                         .setup_func = set_up,
                                         .teardown_func = tear_down,
                                         .initial_state = &kind};
        count++;
    }
    failed = _cmocka_run_group_tests(group, all, count, NULL, NULL);
    if (kind == STORE_POSTGRES)
        drop_fresh_schemas();
    return failed;
}

/* Waits for a child process, prints its output and returns its exit code. */
static int wait_and_print(pid_t pid, FILE *output)
{
    char line[4096];
    int status = 1;

    waitpid(pid, &status, 0);
    rewind(output);
    while (fgets(line, sizeof(line), output))
        fputs(line, stdout);
    fclose(output);
    if (WIFSIGNALED(status))
        printf("not ok - killed by signal %d\n", WTERMSIG(status));
    fflush(stdout);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

static int run_in_parallel(int kind_count, const char *group, const store_test *tests, size_t n,
                           int (*set_up)(void **state), int (*tear_down)(void **state))
{
    pid_t pids[ALL_STORE_KINDS] = {0};
    FILE *outputs[ALL_STORE_KINDS];
    int failed = 0;

    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    for (int kind = 0; kind < kind_count; kind++) {
        if (!store_is_enabled((store_kind)kind) || !(outputs[kind] = tmpfile()))
            continue;
        fflush(stdout);
        pids[kind] = fork();
        if (pids[kind] != 0)
            continue;
        under_test = kind;
        dup2(fileno(outputs[kind]), STDOUT_FILENO);
        dup2(fileno(outputs[kind]), STDERR_FILENO);
        exit(run_on_store((store_kind)kind, group, tests, n, set_up, tear_down));
    }
    for (int kind = 0; kind < kind_count; kind++)
        if (pids[kind] > 0)
            failed += wait_and_print(pids[kind], outputs[kind]);
    return failed;
}

int stores_run_on_servers(const char *group, const store_test *tests, size_t n,
                          int (*set_up)(void **state), int (*tear_down)(void **state))
{
    return run_in_parallel(SERVER_STORE_KINDS, group, tests, n, set_up, tear_down);
}

int stores_run_on_all(const char *group, const store_test *tests, size_t n,
                      int (*set_up)(void **state), int (*tear_down)(void **state))
{
    return run_in_parallel(ALL_STORE_KINDS, group, tests, n, set_up, tear_down);
}
