/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/health.h"

#include "orchestration/coordinator/inputs.h"
#include "orchestration/coordinator/txn/aside.h"
#include "util/error.h"
#include "util/str.h"

enum { MAX_REPORTED_ITEMS = 20 };

typedef struct {
    const char *queue;
    int count; /* of findings */
    void (*found)(void *user_data, const jobq_finding *finding);
    void *user_data;
} reporter;

static void report(reporter *self, const char *what, jobq_slice problem, const char *advice)
{
    char text[1400];
    const jobq_finding finding = {JOBQ_FINDING_PROBLEM, "records", text, advice};

    jobq__format(text, sizeof(text), "queue \"%s\": %s %.*s", self->queue, what, (int)problem.n,
                 (const char *)problem.p);
    self->count++;
    self->found(self->user_data, &finding);
}

static void report_set_aside_item(reporter *self, jobq_kv stored)
{
    /* These defaults are reported if the item cannot be decoded. */
    jobq__input input = {.problem = jobq__slice_text("it " JOBQ__IS_UNREADABLE),
                         .is_unreadable = true};
    char name[JOBQ__INPUT_TEXT_SIZE] = "an item", what[2 * JOBQ__INPUT_TEXT_SIZE];

    if (jobq__aside_decode(stored, &input))
        jobq__input_describe(&input, name);
    jobq__format(what, sizeof(what), "%s is set aside:", name);
    report(self, what, input.problem,
           input.is_unreadable ? "upgrade this process, or delete the item by clearing the queue"
                               : "remove the cause (see \"Damaged records\" in the troubleshooting "
                                 "guide); workers try again at least once a minute");
}

int jobq__coordinator_check(jobq__store *store, const char *queue,
                            void (*found)(void *user_data, const jobq_finding *finding),
                            void *user_data)
{
    reporter self = {.queue = queue, .found = found, .user_data = user_data};
    const jobq_slice no_name = jobq__slice(NULL, 0);
    jobq__decoder stored_error;
    bool has_stored_error;
    jobq_kv_range items;
    jobq__txn txn;

    jobq__txn_init(&txn, store, jobq__slice_text(queue));
    stored_error =
        jobq__record_open(jobq__txn_get(&txn, jobq__txn_key(&txn, JOBQ__KEY_FAILURE, no_name)));
    has_stored_error = !stored_error.failed; /* decoding fails if the key does not exist */
    if (has_stored_error)
        report(&self,
               "its limits, schedules and flows cannot advance:", jobq__decode_rest(&stored_error),
               "remove the cause; workers keep trying");

    items = jobq__txn_prefix_range(&txn, jobq__txn_key(&txn, JOBQ__KEY_ASIDE, no_name),
                                   MAX_REPORTED_ITEMS);
    jobq__txn_next_page(&txn, &items);
    for (size_t i = 0; i < items.count && !txn.error; i++)
        report_set_aside_item(&self, items.items[i]);

    if (txn.error)
        report(&self,
               "cannot read its records:", jobq__slice_text(jobq_error_message(jobq_error_last())),
               "see the store's log");
    jobq__txn_free(&txn);
    jobq__error_clear();
    return self.count;
}
