/* SPDX-License-Identifier: MIT
 *
 * Helpers for the tests of doc/internals/coordination.md. coordination.h documents each function.
 */
#include "contract/shared/coordination.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

jobq_kv_read journal_read(void)
{
    static jobq_batch output;

    jobq__batch_reset(&output);
    return (jobq_kv_read){.queue = TEXT("q"),
                          .max_entries = JOBQ_KV_MAX_ITEMS,
                          .max_arrivals = JOBQ_KV_MAX_ITEMS,
                          .max_bytes = 16 << 20,
                          .out = &output};
}

jobq_kv_read take_claim(void)
{
    static int64_t last_claim = INT64_MAX; /* large tokens do not fit into a double */
    jobq_kv_read read = journal_read();

    read.claim = last_claim--;
    read.claim_ms = 60000;
    read.force = true;
    assert_ok(jobq__store_kv_read(store, &read));
    assert_false(read.claim_refused);
    return read;
}

jobq_kv_commit commit_for(const jobq_kv_read *read)
{
    return (jobq_kv_commit){.queue = read->queue,
                            .claim = read->claim,
                            .entries = read->entries,
                            .entry_count = read->entry_count,
                            .arrivals = read->arrivals,
                            .arrival_count = read->arrival_count};
}

int run_commit(jobq_kv_commit *commit)
{
    if (!commit->queue.p)
        commit->queue = TEXT("q");
    assert_ok(jobq__store_kv_commit(store, commit));
    return commit->result;
}

void append_message(const char *text)
{
    jobq_kv_commit commit = {.messages = &(jobq_slice){text, strlen(text)}, .message_count = 1};

    assert_int_equal(run_commit(&commit), 0);
}

void discard_journal(void)
{
    jobq_kv_commit commit;

    do {
        const jobq_kv_read read = take_claim();

        commit = commit_for(&read);
        assert_int_equal(run_commit(&commit), 0);
    } while (commit.status.due_at_ms != 0 && commit.entry_count + commit.arrival_count > 0);
}

jobq_queue_status store_status(uint8_t flags, int64_t wake_at_ms)
{
    jobq_kv_commit commit = {.claim = take_claim().claim, .flags = flags, .wake_at_ms = wake_at_ms};

    assert_int_equal(run_commit(&commit), 0);
    return commit.status;
}

void admit(const char *group, int64_t count, uint8_t flags)
{
    const jobq_admission admission = {.group = TEXT(group), .count = count, .flags = flags};
    jobq_kv_commit commit = {
        .claim = take_claim().claim, .admissions = &admission, .admission_count = 1};

    assert_int_equal(run_commit(&commit), 0);
}

static jobq_peek_range peek_range(jobq_peek_range range)
{
    static jobq_batch output;
    jobq_peek peek = {.queue = TEXT("q"), .ranges = &range, .range_count = 1, .out = &output};

    jobq__batch_reset(&output);
    assert_ok(jobq__store_peek(store, &peek));
    return range;
}

jobq_peek_range peek_lane(const char *lane, size_t limit)
{
    return peek_range((jobq_peek_range){.lane = TEXT(lane), .limit = limit});
}

jobq_peek_range peek_admitted(uint8_t below_priority, size_t limit)
{
    return peek_range((jobq_peek_range){.below_priority = below_priority, .limit = limit});
}

jobq_move move_to(const jobq_peeked_job *job, const char *lane, uint8_t flags)
{
    assert_non_null(job);
    return (jobq_move){.job = job,
                       .lane = TEXT(lane),
                       .available_at_ms = job->available_at_ms,
                       .goes_first = job->goes_first,
                       .admission = flags};
}

void commit_moves(const jobq_move *moves, size_t count)
{
    jobq_kv_commit commit = {.claim = take_claim().claim, .moves = moves, .move_count = count};

    assert_int_equal(run_commit(&commit), 0);
}

void move_first(const char *from, const char *to, uint8_t flags)
{
    const jobq_move move = move_to(peek_lane(from, 1).jobs, to, flags);

    commit_moves(&move, 1);
}

void move_admitted(const char *lane)
{
    const jobq_move move = move_to(peek_admitted(9, 10).jobs, lane, 0);

    commit_moves(&move, 1);
}

void expect_view_hides_lanes(int64_t (*count_rows)(const char *where))
{
    push_grouped("a", "shop");
    push_grouped("b", "shop");
    push_grouped("c", "\001");
    push_grouped("d", "\001");
    move_first("shop", "shop\002x", WATCHED);
    move_first("\001", "\001\002x", 0);
    assert_int_equal(count_rows("state = 'blocked' AND group_name = 'shop'"), 2);
    assert_int_equal(count_rows("state = 'blocked' AND group_name IS NULL"), 2);
}

jobq_push grouped_item(const char *id, const char *group, bool journaled)
{
    jobq_push item = job_item(id, "q");

    item.group = jobq__slice_text(group);
    item.journaled = journaled;
    if (journaled)
        item.header = item.id;
    return item;
}

void push_grouped(const char *id, const char *group)
{
    jobq_push item = grouped_item(id, group, /* journaled */ false);

    assert_int_equal(push_item(&item), 0);
}

int cancel_job(const char *id, int64_t keep_ms)
{
    jobq_cancel_params params = {.id = TEXT(id), .reason = REASON_CANCELLED, .keep_ms = keep_ms};

    assert_ok(jobq__store_cancel(store, &params));
    return params.result;
}

void set_queue_capacity(int64_t capacity)
{
    jobq_capacity_params params = {.queue = TEXT("q"), .value = capacity};

    assert_ok(jobq__store_capacity(store, &params));
}

/* ---- the journal as text --------------------------------------------------------------------- */

enum { LIST_SIZE = 2000 };

/* Appends "NAME:" and the formatted text to a list. */
JOBQ_PRINTF(3, 4)
static void add_to_list(char *list, jobq_slice name, const char *format, ...)
{
    size_t used = strlen(list);
    va_list args;

    assert_true(used + name.n + 2 < LIST_SIZE);
    used += (size_t)snprintf(list + used, LIST_SIZE - used, "%s%.*s:", used ? " " : "", (int)name.n,
                             name.p ? (const char *)name.p : "");
    va_start(args, format);
    vsnprintf(list + used, LIST_SIZE - used, format, args);
    va_end(args);
}

static void list_arrivals(const jobq_kv_read *read, char *list)
{
    long long sum = 0;

    for (size_t i = 0; i < read->arrival_count; i++) {
        const jobq_journal_entry *entry = &read->arrivals[i];

        assert_int_equal(entry->kind, JOBQ_JOURNAL_ARRIVAL);
        assert_true(entry->count > 0);
        sum += entry->count;
        if (i + 1 == read->arrival_count || !jobq__slice_equal(entry->group, entry[1].group)) {
            add_to_list(list, entry->group, "%lld", sum);
            sum = 0;
        }
    }
}

static void list_event(const jobq_journal_entry *entry, char *list)
{
    static const char *const names[] = {"", "done", "dead", "cleared", "retried", "deleted"};

    assert_in_range(entry->event, JOBQ_JOB_EVENT_DONE, JOBQ_JOB_EVENT_DEAD_DELETED);
    assert_true(jobq__slice_equal(entry->header, entry->id)); /* see grouped_item */
    if (entry->reason)
        add_to_list(list, entry->id, "%s=%d", names[entry->event], entry->reason);
    else if (entry->data.p)
        add_to_list(list, entry->id, "%s=%.*s", names[entry->event], (int)entry->data.n,
                    (const char *)entry->data.p);
    else
        add_to_list(list, entry->id, "%s", names[entry->event]);
}

static void list_entry(const jobq_journal_entry *entry, char *changes, char *events)
{
    if (entry->kind == JOBQ_JOURNAL_SHORTFALL) {
        add_to_list(changes, entry->group, "-%lld", (long long)entry->count);
    } else if (entry->kind == JOBQ_JOURNAL_MESSAGE) {
        assert_null(entry->group.p);
        add_to_list(events, entry->data, "message");
    } else {
        assert_int_equal(entry->kind, JOBQ_JOURNAL_CHANGE);
        assert_true(entry->event || entry->old_admission != entry->new_admission);
        if (entry->old_admission != entry->new_admission)
            add_to_list(changes, entry->group, "%d>%d", entry->old_admission, entry->new_admission);
        if (entry->event)
            list_event(entry, events);
    }
}

void expect_journal_at(const char *arrivals, const char *changes, const char *events,
                       const char *file, int line)
{
    char actual[3][LIST_SIZE] = {"", "", ""};
    const jobq_kv_read read = take_claim();
    jobq_kv_commit commit = commit_for(&read);

    list_arrivals(&read, actual[0]);
    for (size_t i = 0; i < read.entry_count; i++)
        list_entry(&read.entries[i], actual[1], actual[2]);
    if (strcmp(actual[0], arrivals) != 0 || strcmp(actual[1], changes) != 0 ||
        strcmp(actual[2], events) != 0)
        fail_msg(
            "%s:%d: the journal has (\"%s\", \"%s\", \"%s\"), expected (\"%s\", \"%s\", \"%s\")",
            file, line, actual[0], actual[1], actual[2], arrivals, changes, events);
    assert_int_equal(run_commit(&commit), 0);
    assert_int_equal(commit.status.due_at_ms, 0);
}

/* ---- waiting --------------------------------------------------------------------------------- */

int wait_for_queue(int64_t timeout_ms)
{
    const jobq_slice queues[] = {TEXT("other"), TEXT("q")};
    const jobq_wait wait = {.queues = queues,
                            .queue_count = 2,
                            .timeout_ms = timeout_ms,
                            .poll_ms = contract_polls() ? 50 : 60000,
                            .wake_fd = -1};

    return (int)assert_ok(jobq__store_wait(store, &wait));
}

void expect_idle(void)
{
    for (int i = 0; i < 20; i++)
        if (wait_for_queue(20) == JOBQ_WAIT_TIMEOUT)
            return;
    fail_msg("wait keeps returning although the queue has no job and needs no round");
}

/* ---- child processes ------------------------------------------------------------------------- */

enum { MAX_CHILDREN = 8, CHILD_TIMEOUT_S = 120 };

static pid_t children[MAX_CHILDREN];
static int child_count;

void start_child(void (*body)(int index), int index)
{
    const pid_t pid = fork();

    assert_true(pid >= 0);
    if (pid == 0) {
        setenv("CMOCKA_TEST_ABORT", "1", 1);
        alarm(CHILD_TIMEOUT_S);
        body(index);
        _exit(0);
    }
    children[child_count++] = pid;
}

void join_children(void)
{
    int failures = 0;

    while (child_count > 0) {
        int status = -1;

        waitpid(children[--child_count], &status, 0);
        failures += status != 0;
    }
    assert_int_equal(failures, 0);
}
