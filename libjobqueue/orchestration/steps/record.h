/* SPDX-License-Identifier: MIT
 *
 * How the steps and signals of a job are stored.
 *
 * The keys of most attachments consist of a type, a name and a number. A job that has charged a
 * card and now waits for the signal "approved" has these:
 *
 *     STEP "charge" 0      a record: done, with the function's result
 *     UNDO "charge" 0      a record: the refund, which has not run
 *     STEP "approved" 0    a record: waiting, with the time at which it times out
 *
 * A suspended job "awaits" one key, here SIGNAL "approved" 0. When the sender writes that key, the
 * store wakes the job. The next run replays "charge", and moves the signal into the wait's record.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_RECORD_H
#define JOBQ_ORCHESTRATION_STEPS_RECORD_H

#include <jobqueue/steps.h>

#include "driver/common/codec.h"
#include "driver/interface/push.h"

enum {
    JOBQ__STEP_NAME_MAX = 128,
    JOBQ__STEPS_MAX = 10000,         /* per job */
    JOBQ__STEPS_MAX_BYTES = 8 << 20, /* per job; unconsumed signals have a separate such limit */
    JOBQ__UNUSED_SIGNALS_MAX = 1000
};

/* ---- keys ------------------------------------------------------------------------------------ */

/* A key consists of one of these types, a name, a NUL and a number. */
enum {
    /* Keys with a step's name and "occurrence". If a loop runs the step "charge" three times, the
     * occurrences are 0, 1 and 2. */

    JOBQ__KEY_STEP = 's', /* the step's record */
    JOBQ__KEY_UNDO = 'u', /* the record of its undo */
    /* A number that changes the step's idempotency key after an undo. A payment provider would
     * otherwise ignore a new charge after a refund as a duplicate. */
    JOBQ__KEY_GENERATION = 'n',
    /* A copy of a record that an operator's retry has discarded; see jobq__step_prefers_copy. */
    JOBQ__KEY_DISCARDED = 'd',

    /* Keys that the sender of a signal writes. */

    JOBQ__KEY_SIGNAL = 'g', /* the signals of each name are numbered from 0, without gaps */
    JOBQ__KEY_TOKEN = 't',  /* has the sender's token as its number, to detect a resent signal */
    /* Every signal, whatever its name, also writes the next of ARRIVAL "*" 0, 1, 2 and so on. A job
     * can await only one key, so a wait for "approved" or "rejected" awaits the next arrival. */
    JOBQ__KEY_ARRIVAL = 'a',

    /* Keys of a call. The name is the id of the batch of child jobs (flows/parent.h). */

    JOBQ__KEY_MARKER = 'm', /* exists while the job waits for the children */
    JOBQ__KEY_REPORT = 'r'  /* the children's outcomes, once all have ended */
};

/* Room for a key: the type, name, NUL and 64-bit number. */
typedef struct {
    char bytes[1 + JOBQ__STEP_NAME_MAX + 1 + 8];
    size_t n;
} jobq__step_key;

/* Builds a key in `out`, and returns its bytes. The name must be valid. */
jobq_slice jobq__step_key_make(jobq__step_key *out, char key_type, const char *name,
                               int64_t number);
/* Returns the key's type, or 0 if it is malformed. The name points into the key. */
char jobq__step_key_parse(jobq_slice key, const char **name_out, int64_t *number_out);

/* ---- records --------------------------------------------------------------------------------- */

/* The record of a step, an undo, or a signal that no wait has consumed. Times are on the store's
 * clock, or 0 if unset. */
typedef struct {
    jobq_step_kind kind;
    jobq_step_state state; /* RUNNING includes a function that waits for its next try */
    int64_t position;      /* sorts steps by their first start, and signals by their arrival */
    /* due_at_ms is when a sleep ends, a wait or call times out, or a function is tried again. */
    int64_t started_at_ms, ended_at_ms, due_at_ms;
    jobq_step_value value;                   /* the function's result, or the signal's value */
    const char *error_class, *error_message; /* each may be NULL */

    /* For a call: */
    const char *flow_id; /* the id of the batch of child jobs, or NULL */
    jobq_slice children; /* their encoded outcomes */

    /* For a wait for several signals: their names, and later the name of the one received. */
    const char *signals;

    /* For a function. After a failed try, `value` remains the progress that it last saved. */
    bool is_started;           /* the function was running when this was stored */
    int64_t failures, crashes; /* the failed tries, and how many of them were crashes */
    const char *error_where, *error_trace;
    jobq_step_value error_code;
    uint8_t reason; /* why there is no further try, as a JOBQ__REASON_* */

    /* The run in which the step failed or timed out. If an operator retries the job after that run,
     * the step runs again. If the handler catches the failure and continues, this becomes 0, and
     * later runs replay the failure so that they take the same path. */
    int64_t failed_in_fence;

    /* For an undo: */
    bool is_for_caught_failure; /* only this step is undone; the handler has caught its failure */
    int64_t done_in_fence;      /* the run in which the undo succeeded, or 0 */
} jobq__step_record;

/* A record with its key. It points into the attachment. */
typedef struct {
    jobq_slice key;
    const char *name;
    int64_t occurrence;
    jobq__step_record record;
} jobq__stored_step;

/* ---- writing and reading records ------------------------------------------------------------- */

/* Appends the record, with its checksum. */
void jobq__step_record_encode(jobq__buf *out, const jobq__step_record *record);
/* Returns false if the record is unreadable. It points into `stored`. */
bool jobq__step_record_decode(jobq_slice stored, jobq__step_record *out);
/* Decodes an attachment. Returns false unless it has this key type and a readable record. */
bool jobq__stored_step_read(jobq_kv item, char key_type, jobq__stored_step *out);
/* Returns the value of one of the attachments, which must be in key order, or an absent slice. */
jobq_slice jobq__step_attachment_find(const jobq_kv *items, size_t count, char key_type,
                                      const char *name, int64_t number);

/* ---- fixed names and keys -------------------------------------------------------------------- */

#define JOBQ__COMMIT_NAME "commit" /* the name of every commit step */

/* Written when the job gives up or is cancelled, to make its next run perform the undos. The value
 * says why the job ends (undos.h). Drivers merge no push into a job that has this attachment. */
#define JOBQ__UNDO_REQUEST_KEY "x"
_Static_assert(JOBQ_ENDING_KEY == 'x', "drivers must know the key of an undo request");

/* A sleeping job awaits this key, so that no write wakes it early. */
#define JOBQ__NEVER_WRITTEN_KEY "-"

/* Holds the fence of the last run that made progress (progress.h). */
#define JOBQ__PROGRESS_KEY "p"

/* Holds the job's newest preview (api/steps/preview.c). */
#define JOBQ__PREVIEW_KEY "v"

/* Holds the fence of the run that has declared the job done (api/steps/done_mark.c). */
#define JOBQ__DONE_MARK_KEY "f"

/* ---- signals --------------------------------------------------------------------------------- */

/* Replaces the record of a signal that a wait has taken, so that its number is not used again. */
#define JOBQ__SIGNAL_USED "used"
bool jobq__signal_is_used(jobq_slice stored);
/* Counts the signals, used or not, among a job's attachments. */
int64_t jobq__signal_count(const jobq_kv *items, size_t count);

/* ---- replaying and running steps ------------------------------------------------------------- */

/* Whether the step has failed for good or timed out. */
bool jobq__step_has_failed(const jobq__step_record *record);
/* Whether the step has an outcome that a run can replay. */
bool jobq__step_has_ended(const jobq__step_record *record, int64_t now_ms);

/* Suppose that the steps "reserve" and "charge" have succeeded. An operator's retry discards their
 * records, and "reserve" fails when it is repeated. The charge must now be refunded, but the
 * handler only reaches that code by replaying the old success of "reserve", from a copy.
 *
 * Returns whether to replay that `copy` instead of the step's `current` record:
 *
 *     `current` has succeeded       never
 *     `current` has failed          if `copy` has succeeded
 *     `current` has no outcome yet  always
 */
bool jobq__step_prefers_copy(const jobq__step_record *copy, const jobq__step_record *current);

/* Derives the idempotency key that a step can pass to external services. `generation` is the value
 * of the step's JOBQ__KEY_GENERATION, or absent. The time of the push tells apart two jobs that
 * were given the same id. */
void jobq__step_idempotency_key(const char *id, int64_t enqueued_at_ms, const char *name,
                                int64_t occurrence, jobq_slice generation,
                                char out[JOBQ_STEP_KEY_SIZE]);
/* Converts the record to the struct of the public API, except for its field `handle`. */
jobq_step jobq__step_of_record(const jobq__step_record *record);

/* ---- validating the application's input ------------------------------------------------------ */

/* These return 0 or an error code. `what` is "step" or "signal", for the error message. */
int jobq__step_check_name(const char *what, const char *name);
int jobq__step_check_value(const char *what, const char *name, jobq_step_value value,
                           int64_t max_payload);

#endif
