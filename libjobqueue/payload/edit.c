/* SPDX-License-Identifier: MIT
 *
 * Splits a payload into its top-level entries, replaces some values and joins the entries again. In
 * the error messages, "it" is the job, which the caller names.
 *
 * Only a framework's adapter can change its envelope, so an edit such as order=43 is also recorded
 * for it to apply:
 *
 *     {"$arguments": {"order": 43}, "$edits": {"order": 43}, ...the serialized job...}
 */
#include "payload/edit.h"

#include <string.h>

#include "payload/edit_value.h"
#include "payload/packer.h"
#include "payload/reader.h"
#include "util/error.h"

#define EDITS_KEY "$edits"

enum { MAX_JSON_EDIT_BYTES = 4096 };
enum { ARGUMENTS_ENTRY = 0 }; /* the index of "$arguments" in an envelope */

static const jobq__header msgpack_header = {.format = JOBQ_FORMAT_MSGPACK};

static jobq__entry *find_entry(const jobq__entries *entries, const char *name)
{
    for (size_t i = 0; i < entries->count; i++)
        if (strcmp(entries->items[i].name, name) == 0)
            return &entries->items[i];
    return NULL;
}

static bool has_envelope(const jobq__editor *editor)
{
    return editor->envelope.count > 0;
}

static bool is_visible(const jobq__entry *entry)
{
    return !entry->is_hidden;
}

static bool is_changed(const jobq__entry *entry)
{
    return entry->new_value.p && (entry->new_value.n != entry->value.n ||
                                  memcmp(entry->new_value.p, entry->value.p, entry->value.n) != 0);
}

/* Whether the value has a string so long that it may have been cut at the push. */
static bool may_be_truncated(jobq_slice value)
{
    jobq_token token;

    while (jobq__msgpack_take(&value, &token))
        if (token.kind == JOBQ_STR && token.as.text.n > JOBQ__ARGUMENT_MAX_BYTES)
            return true;
    return false;
}

static bool is_editable_as_json(const jobq__editor *editor, const jobq__entry *entry)
{
    if (has_envelope(editor) && may_be_truncated(entry->value))
        return false; /* saving the truncated copy would lose the rest of the value */
    return !entry->is_hidden && entry->value.n <= MAX_JSON_EDIT_BYTES;
}

static int move_to_arena(const jobq__editor *editor, jobq__buf *buf, jobq_slice *out)
{
    const char *text = jobq__buf_text(buf);

    *out = (jobq_slice){0};
    if (!buf->failed)
        *out = jobq__arena_slice(editor->arena, text, buf->n);
    jobq__buf_free(buf);
    return out->p ? 0 : jobq__error_nomem();
}

static int list_names(const jobq__editor *editor, bool (*is_listed)(const jobq__entry *),
                      jobq_slice *out)
{
    jobq__buf names = {0};

    for (size_t i = 0; i < editor->arguments.count; i++)
        if (is_listed(&editor->arguments.items[i]))
            jobq__buf_addf(&names, "%s%s", names.n ? ", " : "", editor->arguments.items[i].name);
    return move_to_arena(editor, &names, out);
}

/* Sets the error if it returns NULL. */
static jobq__entry *require_visible_argument(const jobq__editor *editor, const char *name)
{
    jobq__entry *entry = find_entry(&editor->arguments, name);
    jobq_slice names;

    if (entry && !entry->is_hidden)
        return entry;
    if (entry)
        jobq__error_set(JOBQ_EINVAL, "\"%s\" is hidden or has a secret; push a new job", name);
    else if (list_names(editor, is_visible, &names) == 0)
        jobq__error_set(JOBQ_EINVAL, "it has no argument \"%.128s\", only %s", name,
                        (const char *)names.p);
    return NULL;
}

static int split_envelope(jobq__editor *editor, const jobq__header *header, jobq_slice body)
{
    const int rc = jobq__payload_split(header, body, editor->arena, &editor->envelope);

    if (rc < 0)
        return rc;
    /* An adapter that can apply edits says so by including this entry. */
    if (!find_entry(&editor->envelope, EDITS_KEY))
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "its arguments are not plain data, but serialized by its "
                               "framework; dispatch a new job from the application");
    return jobq__payload_split(&msgpack_header, editor->envelope.items[ARGUMENTS_ENTRY].value,
                               editor->arena, &editor->arguments);
}

int jobq__editor_open(jobq__editor *editor, jobq__arena *arena, const jobq__header *header,
                      jobq_slice body)
{
    int rc;

    *editor = (jobq__editor){.arena = arena};
    if (jobq__payload_has_envelope(header, body))
        rc = split_envelope(editor, header, body);
    else
        rc = jobq__payload_split(header, body, arena, &editor->arguments);
    if (rc < 0)
        return rc;

    for (size_t i = 0; i < editor->arguments.count; i++)
        if (is_visible(&editor->arguments.items[i]))
            return 0;
    return jobq__error_set(JOBQ_EUNSUPPORTED, "it has no visible arguments");
}

/* Applies "NAME=VALUE", which keeps the argument's type, or "NAME:=JSON", which may change it. */
int jobq__editor_assign(jobq__editor *editor, const char *assignment)
{
    const size_t equals_at = strcspn(assignment, "=");
    const bool is_json = equals_at > 0 && assignment[equals_at - 1] == ':';
    const size_t name_length = is_json ? equals_at - 1 : equals_at;
    const char *name = jobq__arena_copy(editor->arena, assignment, name_length);
    jobq__entry *entry;

    if (!name)
        return jobq__error_nomem();
    if (!assignment[equals_at])
        return jobq__error_set(JOBQ_EINVAL, "expected NAME=VALUE, got \"%.128s\"", assignment);
    entry = require_visible_argument(editor, name);
    return entry ? jobq__edit_set_value(editor->arena, entry, assignment + equals_at + 1, is_json)
                 : jobq__error_code();
}

int jobq__editor_apply_json(jobq__editor *editor, jobq_slice json)
{
    const jobq__header json_header = {.format = JOBQ_FORMAT_JSON};
    jobq__entries given;
    int rc = jobq__edit_check_json("arguments", json.p, json.n);

    if (rc < 0)
        return rc;
    rc = jobq__payload_split(&json_header, json, editor->arena, &given);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < given.count; i++) {
        jobq__entry *entry = require_visible_argument(editor, given.items[i].name);

        if (!entry)
            return jobq__error_code();
        entry->new_value = given.items[i].value;
    }
    for (size_t i = 0; i < editor->arguments.count; i++)
        if (is_editable_as_json(editor, &editor->arguments.items[i]) &&
            !editor->arguments.items[i].new_value.p)
            return jobq__error_set(JOBQ_EINVAL,
                                   "\"%s\" is missing; an argument can be null, but not removed",
                                   editor->arguments.items[i].name);
    return 0;
}

static void add_pair(jobq__map_builder *map, const char *name, jobq_slice value)
{
    jobq__map_add_key(map, name, strlen(name));
    jobq__buf_add(&map->pairs, value.p, value.n);
}

static int finish_map(const jobq__editor *editor, jobq__map_builder *map, jobq_slice *out)
{
    jobq__buf whole = {0};

    jobq__map_finish(map, &whole);
    return move_to_arena(editor, &whole, out);
}

static int join_entries(const jobq__editor *editor, const jobq__entries *entries, jobq_slice *out)
{
    jobq__buf whole = {0};

    jobq__buf_add(&whole, entries->start.p, entries->start.n); /* opens the map or list */
    for (size_t i = 0; i < entries->count; i++) {
        const jobq__entry *entry = &entries->items[i];
        const jobq_slice value = entry->new_value.p ? entry->new_value : entry->value;

        jobq__buf_add(&whole, entry->key.p, entry->key.n);
        jobq__buf_add(&whole, value.p, value.n);
    }
    return move_to_arena(editor, &whole, out);
}

int jobq__editor_to_json(const jobq__editor *editor, char **json_out)
{
    jobq__map_builder map = {0};
    jobq_slice editable;
    size_t n;
    int rc;

    for (size_t i = 0; i < editor->arguments.count; i++)
        if (is_editable_as_json(editor, &editor->arguments.items[i]))
            add_pair(&map, editor->arguments.items[i].name, editor->arguments.items[i].value);
    rc = finish_map(editor, &map, &editable);
    return rc < 0 ? rc
                  : jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, editable.p, editable.n, json_out, &n);
}

/* Sets the new value of "$edits": the earlier edits, merged with the arguments that changed now. */
static int update_edits(jobq__editor *editor)
{
    jobq__entry *edits = find_entry(&editor->envelope, EDITS_KEY);
    jobq__entries earlier;
    jobq__map_builder map = {0};
    const int rc = jobq__payload_split(&msgpack_header, edits->value, editor->arena, &earlier);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < earlier.count; i++) {
        const jobq__entry *argument = find_entry(&editor->arguments, earlier.items[i].name);

        if (!argument || !is_changed(argument))
            add_pair(&map, earlier.items[i].name, earlier.items[i].value);
    }
    for (size_t i = 0; i < editor->arguments.count; i++)
        if (is_changed(&editor->arguments.items[i]))
            add_pair(&map, editor->arguments.items[i].name, editor->arguments.items[i].new_value);
    return finish_map(editor, &map, &edits->new_value);
}

int jobq__editor_finish(jobq__editor *editor, jobq_slice *body_out, jobq_slice *names_out)
{
    int rc = list_names(editor, is_changed, names_out);

    if (rc < 0)
        return rc;
    if (!has_envelope(editor))
        return join_entries(editor, &editor->arguments, body_out);

    rc = join_entries(editor, &editor->arguments,
                      &editor->envelope.items[ARGUMENTS_ENTRY].new_value);
    if (rc < 0)
        return rc;
    rc = update_edits(editor);
    return rc < 0 ? rc : join_entries(editor, &editor->envelope, body_out);
}
