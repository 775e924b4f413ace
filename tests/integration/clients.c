/* SPDX-License-Identifier: MIT
 *
 * Concurrent client processes for the integration tests, and the consistency checks that they run
 * (see clients.h).
 *
 * A worker's children run the handlers, and its dispatcher process talks to the store.
 */
#include "integration/clients.h"

#include <sys/prctl.h>
#include <sys/wait.h>

#include "audit/audit.h"
#include "core/queue.h"
#include "util/clock.h"

/* ---- processes ------------------------------------------------------------------------------- */

/* Makes failures abort. Otherwise cmocka would run the remaining tests in the forked process. */
static void abort_on_test_failure(void)
{
    static const int signals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS, SIGABRT};

    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
        signal(signals[i], SIG_DFL);
    setenv("CMOCKA_TEST_ABORT", "1", 1);
}

static void start_client(client_group *group, int index)
{
    jobq_queue_disconnect(group->pool->queue);
    fflush(NULL);
    group->pids[index] = fork();
    assert_true(group->pids[index] >= 0);
    if (group->pids[index] > 0)
        return;
    abort_on_test_failure();
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* a failed test does not stop its clients */
    group->run(group->pool, index);
    fflush(NULL);
    _exit(0);
}

void clients_start(client_group *group, pool *p, int n, void (*run)(pool *p, int index))
{
    *group = (client_group){.pool = p, .count = n, .run = run};
    for (int i = 0; i < n; i++)
        start_client(group, i);
}

static int next_random(void)
{
    static unsigned state;

    if (!state)
        state = jobq_test_seed();
    return rand_r(&state);
}

void clients_kill_one(client_group *group)
{
    const int index = next_random() % group->count;
    int status = 0;

    kill(group->pids[index], SIGKILL);
    assert_int_equal(waitpid(group->pids[index], &status, 0), group->pids[index]);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL); /* it had not failed before */
    start_client(group, index);
}

static bool has_exited(pid_t pid, int *status)
{
    return waitpid(pid, status, WNOHANG) == pid;
}

void clients_wait(client_group *group)
{
    for (int i = 0; i < group->count; i++) {
        int status = -1;

        wait_until(has_exited(group->pids[i], &status));
        if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
            pool_print_logs(group->pool);
            fail_msg("client %d exited with wait status %#x", i, status);
        }
    }
}

void clients_stop(pool *p)
{
    pool_ledger_write(p, "stop clients");
}

bool clients_should_stop(const pool *p)
{
    return pool_ledger_count(p, "stop clients") > 0;
}

int kill_random_children(pool *p, int64_t duration_ms, int interval_ms, bool also_dispatcher)
{
    const int64_t end_ms = jobq__clock_mono_ms() + duration_ms;
    int kills = 0;

    for (int i = 1; jobq__clock_mono_ms() < end_ms; i++) {
        pid_t children[16];
        const size_t n = pool_children(p, children, 16);
        const pid_t pid = also_dispatcher && i % 5 == 0 ? pool_dispatcher(p)
                          : n                           ? children[(size_t)next_random() % n]
                                                        : 0;

        if (pid > 0 && kill(pid, SIGKILL) == 0)
            kills += !also_dispatcher || i % 5 != 0;
        usleep((useconds_t)interval_ms * 1000);
    }
    return kills;
}

int64_t abort_on_error(int64_t rc)
{
    if (rc >= 0)
        return rc;
    fprintf(stderr, "client failed: %s: %s\n", jobq_error_name((int)rc),
            jobq_error_message(jobq_error_last()));
    abort();
}

/* ---- client operations ----------------------------------------------------------------------- */

int client_push(pool *p, const char *name, int arg, const char *options, char *id_out)
{
    jobq_message *m = pool_message(name, arg, options);
    const int rc = jobq_queue_push(p->queue, m);

    if (id_out)
        snprintf(id_out, JOBQ_ID_SIZE, "%s", jobq_message_id(m) ? jobq_message_id(m) : "");
    jobq_message_free(m);
    return rc;
}

/* A job's relation to its unique key (rule B6). */
typedef enum {
    CLAIM_NONE,
    CLAIM_OWNER,
    CLAIM_ENDING_OWNER,
    CLAIM_OWNER_OR_SUCCESSOR, /* a delayed job that has never run could be either */
} key_claim;

static key_claim find_claim(pool *p, const char *id, bool undelivered_only)
{
    jobq_info *info;

    if (jobq_queue_find(p->queue, id, strlen(id), &info) != 0)
        return CLAIM_NONE;

    const jobq_state state = (jobq_state)jobq_info_number(info, JOBQ_INFO_STATE);
    const bool is_delivered = jobq_info_number(info, JOBQ_INFO_DELIVERIES) > 0;
    const bool is_ending = jobq_info_number(info, JOBQ_INFO_CANCEL) > 0;

    jobq_info_free(info);
    if (state != JOBQ_READY && state != JOBQ_DELAYED && state != JOBQ_RESERVED)
        return CLAIM_NONE;
    if (is_delivered && undelivered_only)
        return CLAIM_NONE;
    if (is_ending)
        return CLAIM_ENDING_OWNER;
    return state == JOBQ_DELAYED && !is_delivered ? CLAIM_OWNER_OR_SUCCESSOR : CLAIM_OWNER;
}

/* Only an ending owner and its successor may have the same key. */
static bool claims_conflict(key_claim a, key_claim b)
{
    if (a == CLAIM_ENDING_OWNER && b == CLAIM_OWNER_OR_SUCCESSOR)
        return false;
    if (b == CLAIM_ENDING_OWNER && a == CLAIM_OWNER_OR_SUCCESSOR)
        return false;
    return a != CLAIM_NONE && b != CLAIM_NONE;
}

/* Unique jobs listed from three states. A job appears twice if it changed state meanwhile. */
typedef struct {
    struct {
        char id[JOBQ_ID_SIZE], key[64];
    } jobs[600];
    int count;
} live_jobs;

static void collect_unique_jobs(pool *p, jobq_state state, live_jobs *live)
{
    jobq_list *list;

    assert_ok(jobq_queue_jobs(p->queue, "default", strlen("default"), state, 200, NULL, &list));
    for (size_t i = 0; i < jobq_list_count(list) && live->count < 600; i++) {
        const jobq_info *info = jobq_list_get(list, i);
        const char *key = jobq_info_text(info, JOBQ_INFO_UNIQUE, NULL);

        if (!key)
            continue;
        snprintf(live->jobs[live->count].id, JOBQ_ID_SIZE, "%s",
                 jobq_info_text(info, JOBQ_INFO_ID, NULL));
        snprintf(live->jobs[live->count++].key, 64, "%s", key);
    }
    jobq_list_free(list);
}

/* Returns whether jobs a and b had conflicting claims at the same time. They cannot be looked up
 * atomically, so this checks a, then b, then a again. Job a could also have become dead and been
 * retried between its two lookups, so the sequence must succeed three times in a row. */
static bool jobs_conflict(pool *p, const char *a, const char *b, bool undelivered_only)
{
    for (int i = 0; i < 3; i++) {
        const key_claim before = find_claim(p, a, undelivered_only);
        const key_claim other = find_claim(p, b, undelivered_only);
        const key_claim after = find_claim(p, a, undelivered_only);

        if (!claims_conflict(before, other) || !claims_conflict(after, other))
            return false;
    }
    return true;
}

int count_unique_key_violations(pool *p, bool undelivered_only)
{
    static live_jobs live;
    int pairs = 0;

    live.count = 0;
    collect_unique_jobs(p, JOBQ_READY, &live);
    collect_unique_jobs(p, JOBQ_DELAYED, &live);
    collect_unique_jobs(p, JOBQ_RESERVED, &live);
    for (int i = 0; i < live.count; i++)
        for (int k = i + 1; k < live.count; k++)
            if (strcmp(live.jobs[i].key, live.jobs[k].key) == 0 &&
                strcmp(live.jobs[i].id, live.jobs[k].id) != 0 &&
                jobs_conflict(p, live.jobs[i].id, live.jobs[k].id, undelivered_only)) {
                print_message("jobs %s and %s share the unique key %s\n", live.jobs[i].id,
                              live.jobs[k].id, live.jobs[i].key);
                pairs++;
            }
    return pairs;
}

bool is_consistent(pool *p)
{
    const char *report = audit_store(p->queue->store, NULL);

    if (*report)
        print_message("audit: %s\n", report);
    return !*report;
}

int count_ledger_job_ids(const pool *p, const char *prefix)
{
    FILE *f = fopen(p->ledger, "r");
    char line[600], (*seen)[JOBQ_ID_SIZE] = calloc(20000, sizeof(*seen));
    int n = 0;

    while (f && n < 20000 && fgets(line, sizeof(line), f)) {
        int i = 0;

        if (strncmp(line, prefix, strlen(prefix)) != 0 ||
            sscanf(line, "%*s %*s %128s", seen[n]) != 1)
            continue;
        while (strcmp(seen[i], seen[n]) != 0)
            i++;
        n += i == n;
    }
    if (f)
        fclose(f);
    free(seen);
    return n;
}
