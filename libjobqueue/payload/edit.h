/* SPDX-License-Identifier: MIT
 *
 * Changes the arguments in a payload (see "Edits" in doc/reference/payload.md). All other values
 * are copied in their encoded form, so they keep their exact type.
 *
 * The functions return 0 or an error code. The caller adds the job's id to the message.
 */
#ifndef JOBQ_PAYLOAD_EDIT_H
#define JOBQ_PAYLOAD_EDIT_H

#include "payload/arguments.h"
#include "payload/header.h"

/* A top-level entry of a payload. The slices are MessagePack. */
typedef struct {
    const char *name;      /* the key as text, or "0", "1" and so on in a list */
    jobq_slice key, value; /* the key is empty unless the payload is a map */
    jobq_slice new_value;  /* its pointer is NULL unless the entry was edited */
    bool is_hidden;        /* it was pushed as `sensitive`, or contains an encrypted value */
} jobq__entry;

typedef struct {
    jobq_slice start; /* the bytes before the first entry, which open the map or list */
    jobq__entry *items;
    size_t count;
} jobq__entries;

typedef struct {
    jobq__arena *arena;    /* owns everything */
    const char *sensitive; /* the push option, or NULL */
    jobq__entries arguments;
    jobq__entries envelope; /* a framework job's outer entries (arguments.h), or empty */
} jobq__editor;

/* The body must be valid. Fails with JOBQ_EUNSUPPORTED if it has nothing that can be edited. */
int jobq__editor_open(jobq__editor *editor, jobq__arena *arena, const jobq__header *header,
                      jobq_slice body);
/* Gets the arguments that can be edited, as a JSON object, with "(hidden)" for credentials and
 * nested sensitive values. Free it with jobq_text_free. */
int jobq__editor_to_json(const jobq__editor *editor, char **json_out);
/* Whether that object has the argument. It omits hidden and long ones. */
bool jobq__editor_shows(const jobq__editor *editor, const jobq__entry *entry);
/* Applies "NAME=VALUE" or "NAME:=JSON". Fails with JOBQ_EINVAL if that is invalid. */
int jobq__editor_assign(jobq__editor *editor, const char *assignment);
/* Applies an edited result of jobq__editor_to_json. Fails with JOBQ_EINVAL if it is invalid. */
int jobq__editor_apply_json(jobq__editor *editor, jobq_slice json);
/* Whether some argument was this string or integer, and no such argument has been changed. */
bool jobq__editor_keeps_value(const jobq__editor *editor, jobq_slice text);
/* Gets the new body as MessagePack, and the names of the changed arguments as text. A
 * "(hidden)" that an edit has left in its place stands for the real value. */
int jobq__editor_finish(jobq__editor *editor, jobq_slice *body_out, jobq_slice *names_out);

#endif
