/* SPDX-License-Identifier: MIT
 *
 * How steps and signals are stored. A step is a named part of a handler whose outcome is saved, so
 * that a later run of the job replays it instead of repeating it. A signal is a named value that is
 * sent to a job. Both are attachments (key-value pairs that are stored with the job).
 *
 * A step's "occurrence" counts the earlier steps of the same name in the run. Its "undo" is a
 * function that compensates it. A "fence" is a number that increases with each delivery of the job,
 * and so identifies a run. See doc/internals/steps.md.
 *
 * A step runs a function, sleeps, waits for a signal, "calls" (starts and awaits) child jobs, or
 * "commits", after which the earlier steps are never undone.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_RECORD_H
#define JOBQ_ORCHESTRATION_STEPS_RECORD_H

#include <jobqueue/steps.h>

#include "driver/codec.h"

enum {
    JOBQ__STEP_NAME_MAX = 128,
    JOBQ__STEPS_MAX = 10000,         /* per job */
    JOBQ__STEPS_MAX_BYTES = 8 << 20, /* per job; unconsumed signals have a separate such limit */
    JOBQ__UNUSED_SIGNALS_MAX = 1000
};

/* A key is one of these types, a name, a NUL and a number. */
enum {
    JOBQ__KEY_STEP = 's',   /* the number is the occurrence */
    JOBQ__KEY_SIGNAL = 'g', /* the signals of each name are numbered from 0, without gaps */
    JOBQ__KEY_TOKEN = 't',  /* the number is the idempotency token of a delivered signal */
    /* Written with every signal, under the name "*" and numbered across all names. A job that waits
     * for any of several signals awaits the next of these keys. */
    JOBQ__KEY_ARRIVAL = 'a', /* numbers all signals of the job; the name is "*" */
    /* These have the name and the occurrence of a step: */
    JOBQ__KEY_UNDO = 'u',       /* the record of its undo */
    JOBQ__KEY_GENERATION = 'n', /* a number that changes its idempotency key after an undo */
    JOBQ__KEY_DISCARDED = 'd',  /* its record before a retry discarded it, if undos were pending */
    /* These have the id of a batch of child jobs as their name (flows/parent.h): */
    JOBQ__KEY_MARKER = 'm', /* exists while the job waits for the children */
    JOBQ__KEY_REPORT = 'r'  /* their outcomes, once all have ended */
};
typedef struct {
    char bytes[1 + JOBQ__STEP_NAME_MAX + 1 + 8];
    size_t n;
} jobq__step_key;

/* Returns a slice of `out`. The name must be valid. */
jobq_slice jobq__step_key_make(jobq__step_key *out, char key_type, const char *name,
                               int64_t number);
/* Returns the key's type, or 0 if it is malformed. The name points into the key. */
char jobq__step_key_parse(jobq_slice key, const char **name_out, int64_t *number_out);

/* The record of a step, an undo, or a signal that no wait has consumed. Times are on the store's
 * clock, or 0. */
typedef struct {
    jobq_step_kind kind;
    jobq_step_state state; /* RUNNING includes a function that waits for its next try */
    int64_t position;      /* orders signals, and steps by their first start */
    int64_t started_at_ms, ended_at_ms, due_at_ms;
    jobq_step_value value;
    const char *error_class, *error_message; /* each may be NULL */
    const char *flow_id;                     /* of a call: the id of its batch, or NULL */
    jobq_slice children;                     /* of a call: the children's encoded outcomes */
    /* Of a wait for several signals: their names, or the one that it took. Otherwise NULL. */
    const char *signals;
    bool is_started; /* the function was running when this was stored */
    /* Of a function that failed. Its `value` remains the last checkpoint. */
    int64_t failures, crashes; /* the failed tries, and how many of them were crashes */
    const char *error_where, *error_trace;
    jobq_step_value error_code;
    /* The fence of the run in which the step failed or timed out. A later retry of the job runs the
     * step again. It is 0 once the handler has caught the failure, which is then final. */
    int64_t failed_in_fence;
    bool is_for_caught_failure; /* of an undo: it runs although the job continues */
    int64_t done_in_fence;      /* of an undo: the fence of the run in which it succeeded, or 0 */
} jobq__step_record;

/* A record with its key. It points into the attachment. */
typedef struct {
    jobq_slice key;
    const char *name;
    int64_t occurrence;
    jobq__step_record record;
} jobq__stored_step;

/* Returns false unless the attachment has this key type and a readable record. */
bool jobq__stored_step_read(jobq_kv item, char key_type, jobq__stored_step *out);
/* Returns the value of one of the attachments, which must be in key order, or an absent slice. */
jobq_slice jobq__step_attachment_find(const jobq_kv *items, size_t count, char key_type,
                                      const char *name, int64_t number);

#define JOBQ__COMMIT_NAME "commit" /* the name of every commit step */
/* The key of the job's jobq__undo_request (undos.h). */
#define JOBQ__UNDO_REQUEST_KEY "x"
/* A suspended job wakes when the key that it awaits is written. A sleeping job awaits this one. */
#define JOBQ__NEVER_WRITTEN_KEY "-"

/* Storing a step's outcome or checkpoint resets the job's count of tries. This key has the fence of
 * the last run that did so, in case its worker dies before it stores the new count. */
#define JOBQ__PROGRESS_KEY "p"

/* Replaces the record of a signal that a wait has taken, so that its number is not used again. */
#define JOBQ__SIGNAL_USED "used"
bool jobq__signal_is_used(jobq_slice stored);
/* Counts the signals, used or not, among a job's attachments. */
int64_t jobq__signal_count(const jobq_kv *items, size_t count);

/* Appends the record, with its checksum. */
void jobq__step_record_encode(jobq__buf *out, const jobq__step_record *record);
/* Returns false if the record is unreadable. It points into `stored`. */
bool jobq__step_record_decode(jobq_slice stored, jobq__step_record *out);
/* Whether the step has failed for good or timed out. */
bool jobq__step_has_failed(const jobq__step_record *record);
/* Whether the step has an outcome that a run can replay. */
bool jobq__step_has_ended(const jobq__step_record *record, int64_t now_ms);
/* Whether `earlier`, the record of a step before a retry discarded it, is the better one to replay:
 * `later` has not succeeded, and either `earlier` has or `later` has no outcome yet. */
bool jobq__step_got_further(const jobq__step_record *earlier, const jobq__step_record *later);
/* Derives the idempotency key that a step can pass to external services. `generation` is the value
 * of the step's JOBQ__KEY_GENERATION, or absent. The time of the push tells apart two jobs that
 * were given the same id. */
void jobq__step_idempotency_key(const char *id, int64_t enqueued_at_ms, const char *name,
                                int64_t occurrence, jobq_slice generation,
                                char out[JOBQ_STEP_KEY_SIZE]);
/* Returns the public form of the record, without a handle. */
jobq_step jobq__step_of_record(const jobq__step_record *record);

/* These return 0 or an error code. `what` is "step" or "signal". */
int jobq__step_check_name(const char *what, const char *name);
int jobq__step_check_value(const char *what, const char *name, jobq_step_value value,
                           int64_t max_payload);

#endif
