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

#include "payload/entries.h"
#include "payload/json_text.h"
#include "payload/mask.h"
#include "payload/packer.h"
#include "payload/reader.h"
#include "payload/redact.h"
#include "payload/restore.h"
#include "payload/value.h"
#include "util/error.h"
#include "util/str.h"

enum { MAX_JSON_EDIT_BYTES = 4096 };
enum { ARGUMENTS_ENTRY = 0 }; /* the index of "$arguments" in an envelope */

static const jobq__header msgpack_header = {.format = JOBQ_FORMAT_MSGPACK};

/* ---- splitting a payload --------------------------------------------------------------------- */

static bool contains_secret(jobq_slice encoded)
{
    jobq_token token;

    while (jobq__msgpack_take(&encoded, &token))
        if (jobq__token_is_secret(&token))
            return true;
    return false;
}

/* Appends the iterator's remaining entries to `out`. Their keys and values are not copied. */
static int collect_entries(jobq__entry_iterator *entries, jobq__arena *arena, jobq__entries *out)
{
    for (jobq_slice before = entries->rest; jobq__entries_next(entries); before = entries->rest) {
        const jobq__entry entry = {
            .name = jobq__arena_copy(arena, entries->name.p, entries->name.n),
            .key = jobq__entries_encoded_key(entries, before),
            .value = entries->value.encoded,
            .is_hidden = jobq__is_sensitive(entries->sensitive, entries->name) ||
                         contains_secret(entries->value.encoded),
        };

        out->items = jobq__arena_grow(arena, out->items, out->count, sizeof(entry));
        if (!entry.name || !out->items)
            return jobq__error_nomem();
        out->items[out->count++] = entry;
    }
    return 0;
}

/* Copies all top-level entries into the arena.
 *
 * `original` only converts a JSON body, into a buffer that is freed on close. The entries must
 * outlive that, so they are read from a copy in the arena. */
static int split_payload(const jobq__header *header, jobq_slice body, jobq__arena *arena,
                         jobq__entries *out)
{
    jobq__entry_iterator original;
    const jobq_slice msgpack = jobq__entries_open(&original, header, body);
    const jobq_slice copy = jobq__arena_slice(arena, msgpack.p, msgpack.n);
    jobq__entry_iterator copied = {.sensitive = original.sensitive};

    jobq__entries_close(&original);
    if (!copy.p || original.is_out_of_memory)
        return jobq__error_nomem();

    jobq__entries_begin(&copied, copy); /* consumes the bytes that become `start` */
    *out = (jobq__entries){.start = {copy.p, copy.n - copied.rest.n}};
    return collect_entries(&copied, arena, out);
}

/* ---- parsing a new value --------------------------------------------------------------------- */

/* Parses `text` as a value of this kind and writes it. Returns false if it is not such a value.
 * JOBQ_NIL has no type to keep, so it accepts any JSON, and other text as a string. */
static bool write_as_kind(jobq_writer *writer, jobq_kind kind, const char *text)
{
    const size_t n = strlen(text);
    const bool is_json = jobq_payload_check(JOBQ_FORMAT_JSON, text, n) == 0;
    jobq_timestamp time;
    double number;
    bool looks_like_kind = true;

    if (kind == JOBQ_STR || (kind == JOBQ_NIL && !is_json))
        return jobq_writer_str(writer, text, n) == 0;
    switch (kind) {
    case JOBQ_BYTES:
        return jobq_writer_bytes(writer, text, n) == 0;
    case JOBQ_TIME:
        return jobq__rfc3339_parse_lenient(text, n, &time) && jobq_writer_time(writer, &time) == 0;
    case JOBQ_DOUBLE:
        return jobq__str_double(text, n, &number) && jobq_writer_double(writer, number) == 0;
    case JOBQ_BOOL:
        if (jobq__str_iequal(text, n, "true"))
            return jobq_writer_bool(writer, true) == 0;
        return jobq__str_iequal(text, n, "false") && jobq_writer_bool(writer, false) == 0;
    case JOBQ_LIST:
    case JOBQ_MAP: /* either is accepted, because PHP's empty array can stand for both */
        looks_like_kind = text[0] == '[' || text[0] == '{';
        break;
    default: /* nil or an integer */
        looks_like_kind = kind == JOBQ_NIL || strspn(text, "-0123456789") == n;
    }

    /* The remaining kinds are parsed as JSON, which by itself would accept any type. */
    return looks_like_kind && jobq_payload_from_json(writer, text, n) == 0;
}

/* Writes `text` with the type of the entry's current value. A wrapper that notes a Python type,
 * such as {"$py:uuid": ...}, is kept. */
static int write_with_same_type(jobq_writer *writer, const jobq__entry *entry, const char *text)
{
    static const char *const kinds[] = {
        [JOBQ_NIL] = "UTF-8",         [JOBQ_BOOL] = "true or false",
        [JOBQ_INT] = "an integer",    [JOBQ_UINT] = "an integer",
        [JOBQ_DOUBLE] = "a number",   [JOBQ_STR] = "UTF-8",
        [JOBQ_BYTES] = "bytes",       [JOBQ_LIST] = "a JSON array",
        [JOBQ_MAP] = "a JSON object", [JOBQ_TIME] = "a time such as 2026-11-30T10:00:00Z"};
    jobq_slice rest = entry->value;
    jobq_token old = {0}, tag;

    jobq__msgpack_take(&rest, &old);
    if (old.kind == JOBQ_MAP && old.as.count == 1 && jobq__msgpack_take(&rest, &tag) &&
        jobq__is_python_tag(&tag)) {
        jobq_writer_map(writer, 1);
        jobq_writer_str(writer, tag.as.text.p, tag.as.text.n);
        jobq__msgpack_take(&rest, &old);
    }
    if (write_as_kind(writer, old.kind, text))
        return 0;
    return jobq__error_set(JOBQ_EINVAL,
                           "\"%s\" must be %s, got \"%.128s\"; use %s:=JSON to change its type",
                           entry->name, kinds[old.kind], text, entry->name);
}

static int check_json(const char *name, const char *json, size_t n)
{
    struct jobq_error cause;
    const int rc = jobq_payload_check(JOBQ_FORMAT_JSON, json, n);

    if (rc != JOBQ_EPAYLOAD)
        return rc;
    jobq__error_save(&cause);
    return jobq__error_set(JOBQ_EINVAL, "\"%s\" must be JSON: %s", name, cause.message);
}

static int write_json(jobq_writer *writer, const char *name, const char *json)
{
    const int rc = check_json(name, json, strlen(json));

    return rc < 0 ? rc : jobq_payload_from_json(writer, json, strlen(json));
}

/* Sets entry->new_value, which is allocated in the arena. If `is_json`, the text may be any JSON.
 * Otherwise it must be a value of the entry's current type. */
static int set_value(jobq__arena *arena, jobq__entry *entry, const char *text, bool is_json)
{
    jobq_writer *writer = jobq_writer_new(SIZE_MAX);
    jobq_slice value = {0};
    int rc;

    if (!writer)
        return jobq__error_nomem();
    if (is_json)
        rc = write_json(writer, entry->name, text);
    else
        rc = write_with_same_type(writer, entry, text);
    if (rc >= 0)
        rc = jobq_writer_finish(writer, &value.p, &value.n);
    if (rc == 0) {
        entry->new_value = jobq__arena_slice(arena, value.p, value.n);
        if (!entry->new_value.p)
            rc = jobq__error_nomem();
    }
    jobq_writer_free(writer);
    return rc;
}

/* ---- the editor ------------------------------------------------------------------------------ */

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

bool jobq__editor_shows(const jobq__editor *editor, const jobq__entry *entry)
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
    const int rc = split_payload(header, body, editor->arena, &editor->envelope);
    const jobq__entry *arguments;

    if (rc < 0)
        return rc;
    /* An adapter that can apply edits says so by including this entry. */
    if (!find_entry(&editor->envelope, JOBQ__EDITS_KEY))
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "its arguments are not plain data, but serialized by its "
                               "framework; dispatch a new job from the application");
    arguments = &editor->envelope.items[ARGUMENTS_ENTRY];
    if (jobq__is_sensitive(editor->sensitive,
                           (jobq_slice){arguments->name, strlen(arguments->name)}))
        return 0;
    return split_payload(
        &(jobq__header){.format = JOBQ_FORMAT_MSGPACK, .sensitive = header->sensitive},
        arguments->value, editor->arena, &editor->arguments);
}

int jobq__editor_open(jobq__editor *editor, jobq__arena *arena, const jobq__header *header,
                      jobq_slice body)
{
    int rc;

    *editor = (jobq__editor){.arena = arena, .sensitive = header->sensitive.p};
    if (jobq__payload_has_envelope(header, body))
        rc = split_envelope(editor, header, body);
    else
        rc = split_payload(header, body, arena, &editor->arguments);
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
    return entry ? set_value(editor->arena, entry, assignment + equals_at + 1, is_json)
                 : jobq__error_code();
}

/* JSON has one type of number, so someone who changes 10.0 to 12 means 12.0. */
static int keep_float_type(jobq__arena *arena, jobq__entry *entry)
{
    jobq_slice old_value = entry->value, new_value = entry->new_value;
    jobq_token old = {0}, given = {0};
    char text[24];

    jobq__msgpack_take(&old_value, &old);
    jobq__msgpack_take(&new_value, &given);
    if (old.kind != JOBQ_DOUBLE || given.kind != JOBQ_INT)
        return 0;
    jobq__format(text, sizeof(text), "%lld", (long long)given.as.integer);
    return set_value(arena, entry, text, /* is_json */ false);
}

int jobq__editor_apply_json(jobq__editor *editor, jobq_slice json)
{
    const jobq__header json_header = {.format = JOBQ_FORMAT_JSON};
    jobq__entries given;
    int rc = check_json("arguments", json.p, json.n);

    if (rc < 0)
        return rc;
    rc = split_payload(&json_header, json, editor->arena, &given);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < given.count; i++) {
        jobq__entry *entry = require_visible_argument(editor, given.items[i].name);

        if (!entry)
            return jobq__error_code();
        entry->new_value = given.items[i].value;
        rc = keep_float_type(editor->arena, entry);
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < editor->arguments.count; i++)
        if (jobq__editor_shows(editor, &editor->arguments.items[i]) &&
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

    for (size_t i = 0; i < editor->arguments.count; i++) {
        const jobq__entry *entry = &editor->arguments.items[i];

        if (!jobq__editor_shows(editor, entry))
            continue;
        jobq__map_add_key(&map, entry->name, strlen(entry->name));
        jobq__value_redact(editor->sensitive, entry->name, entry->value, &map.pairs);
    }
    rc = finish_map(editor, &map, &editable);
    return rc < 0 ? rc
                  : jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, editable.p, editable.n, json_out, &n);
}

/* Sets the new value of "$edits": the earlier edits, merged with the arguments that changed now. */
static int update_edits(jobq__editor *editor)
{
    jobq__entry *edits = find_entry(&editor->envelope, JOBQ__EDITS_KEY);
    jobq__entries earlier;
    jobq__map_builder map = {0};
    const int rc = split_payload(&msgpack_header, edits->value, editor->arena, &earlier);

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

/* The operator has edited a copy with masks, which must not overwrite the real values. */
static int restore_masked_values(const jobq__editor *editor, jobq__entry *entry)
{
    jobq__buf restored = {0};

    if (!entry->new_value.p)
        return 0;
    if (jobq__value_restore(editor->sensitive, entry->name, entry->value, entry->new_value,
                            &restored))
        return move_to_arena(editor, &restored, &entry->new_value);
    jobq__buf_free(&restored);
    return jobq__error_set(
        JOBQ_EINVAL,
        "\"%s\" has \"" JOBQ__HIDDEN
        "\" in a list or under a name that was changed; enter the real value instead",
        entry->name);
}

static bool was_value(const jobq__entry *entry, jobq_slice text)
{
    char digits[JOBQ__INTEGER_TEXT_SIZE];
    jobq_slice encoded = entry->value;
    jobq__value old;

    if (!jobq__value_take_unwrapped(&encoded, &old))
        return false;
    if (old.token.kind == JOBQ_INT || old.token.kind == JOBQ_UINT)
        return jobq__text_is(jobq__token_format_integer(&old.token, digits), text.p, text.n);
    return old.token.kind == JOBQ_STR &&
           jobq__text_is(text, old.token.as.text.p, old.token.as.text.n);
}

bool jobq__editor_keeps_value(const jobq__editor *editor, jobq_slice text)
{
    bool found = false;

    for (size_t i = 0; i < editor->arguments.count; i++) {
        if (!was_value(&editor->arguments.items[i], text))
            continue;
        if (is_changed(&editor->arguments.items[i]))
            return false;
        found = true;
    }
    return found;
}

int jobq__editor_finish(jobq__editor *editor, jobq_slice *body_out, jobq_slice *names_out)
{
    int rc = 0;

    for (size_t i = 0; i < editor->arguments.count && rc == 0; i++)
        rc = restore_masked_values(editor, &editor->arguments.items[i]);
    if (rc == 0)
        rc = list_names(editor, is_changed, names_out);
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
