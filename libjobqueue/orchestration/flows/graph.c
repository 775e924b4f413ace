/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/graph.h"

#include <stdlib.h>
#include <string.h>

#include "config/validate.h"
#include "core/record/tags.h"
#include "payload/header.h"
#include "util/alloc.h"
#include "util/error.h"

void jobq__graph_free(jobq__graph *graph)
{
    jobq__free(graph->members);
    jobq__arena_free(&graph->arena);
    jobq__buf_free(&graph->scratch);
}

/* ---- adding ---------------------------------------------------------------------------------- */

/* "#" is reserved for the generated keys of members that are added to a running flow. */
int jobq__graph_check_key(const char *key)
{
    if (key && key[0] != '#' && jobq__check_label(key, strlen(key)) == 0)
        return 0;
    return jobq__error_invalid(
        "key",
        "the key of a member must be 1 to 255 bytes of UTF-8 without control "
        "characters, and must not begin with #, got \"%.300s\"",
        key ? key : "");
}

/* Returns NULL if out of memory. The spare element avoids an allocation of size 0. */
static void *allocate_array(jobq__graph *graph, size_t count, size_t size)
{
    return count >= SIZE_MAX / size ? NULL : jobq__arena_alloc(&graph->arena, (count + 1) * size);
}

static int copy_keys(jobq__graph *graph, jobq__graph_member *member, const char *key,
                     const char *const *after)
{
    member->key = jobq__arena_copy(&graph->arena, key, strlen(key));
    member->after = allocate_array(graph, member->after_count, sizeof(*member->after));
    if (!member->key || !member->after)
        return jobq__error_nomem();
    for (size_t i = 0; i < member->after_count; i++) {
        const int rc = jobq__graph_check_key(after[i]);

        if (rc < 0)
            return rc;
        member->after[i] = jobq__arena_copy(&graph->arena, after[i], strlen(after[i]));
        if (!member->after[i])
            return jobq__error_nomem();
    }
    return 0;
}

static int set_job(jobq__graph *graph, jobq__graph_member *member, const jobq_push *push,
                   jobq_slice tags)
{
    jobq__buf_reset(&graph->scratch);
    jobq__encode_push(&graph->scratch, push);
    member->push = jobq__arena_slice(&graph->arena, graph->scratch.p, graph->scratch.n);
    member->tags = jobq__arena_slice(&graph->arena, tags.p, tags.n);
    return graph->scratch.failed || !member->push.p || !member->tags.p ? jobq__error_nomem() : 0;
}

int jobq__graph_add(jobq__graph *graph, const jobq_push *push, jobq_slice tags, const char *key,
                    const char *const *after, size_t after_count)
{
    jobq__graph_member member = {.after_count = after_count};
    const int rc = key ? copy_keys(graph, &member, key, after) : 0;

    if (rc < 0)
        return rc;
    if (graph->count == graph->capacity) {
        const size_t capacity = graph->capacity ? 2 * graph->capacity : 8;
        jobq__graph_member *members = jobq__realloc(graph->members, capacity * sizeof(*members));

        if (!members)
            return jobq__error_nomem();
        graph->members = members;
        graph->capacity = capacity;
    }
    if (set_job(graph, &member, push, tags) < 0)
        return JOBQ_ENOMEM;
    graph->members[graph->count++] = member;
    return 0;
}

/* ---- linking --------------------------------------------------------------------------------- */

typedef struct {
    const char *key;
    size_t index;
    /* The last member that named this key. It detects a repetition within one `after` list. */
    const jobq__graph_member *last_dependent;
} key_entry;

static int compare_entries(const void *a, const void *b)
{
    return strcmp(((const key_entry *)a)->key, ((const key_entry *)b)->key);
}

/* Turns the `after` keys of member i into indexes. `entries` is sorted by key. */
static int resolve_member(jobq__graph *graph, size_t i, key_entry *entries)
{
    jobq__graph_member *member = &graph->members[i];

    for (size_t k = 0; k < member->after_count; k++) {
        key_entry *found = bsearch(&(key_entry){.key = member->after[k]}, entries, graph->count,
                                   sizeof(*entries), compare_entries);

        if (!found)
            return jobq__error_invalid("after",
                                       "member \"%s\" runs after \"%s\", but the flow has no "
                                       "member with that key",
                                       member->key, member->after[k]);
        if (found->last_dependent != member)
            member->dependencies[member->dependency_count++] = found->index;
        found->last_dependent = member;
    }
    return 0;
}

static int resolve_keys(jobq__graph *graph)
{
    key_entry *entries = allocate_array(graph, graph->count, sizeof(*entries));
    int rc = 0;

    if (!entries)
        return jobq__error_nomem();
    for (size_t i = 0; i < graph->count; i++)
        entries[i] = (key_entry){.key = graph->members[i].key, .index = i};
    qsort(entries, graph->count, sizeof(*entries), compare_entries);
    for (size_t i = 1; i < graph->count; i++)
        if (compare_entries(&entries[i - 1], &entries[i]) == 0)
            return jobq__error_invalid("key", "two members of the flow have the key \"%s\"",
                                       entries[i].key);
    for (size_t i = 0; i < graph->count && rc == 0; i++)
        rc = resolve_member(graph, i, entries);
    return rc;
}

/* Sets each member's `dependencies`. In a graph, all members have keys. In a chain none has, and
 * each depends on the previous one. */
static int fill_dependencies(jobq__graph *graph)
{
    for (size_t i = 0; i < graph->count; i++) {
        jobq__graph_member *member = &graph->members[i];
        const size_t max_dependencies = member->key ? member->after_count : 1;

        member->dependencies = allocate_array(graph, max_dependencies, sizeof(size_t));
        if (!member->dependencies)
            return jobq__error_nomem();
        if (!member->key && i > 0)
            member->dependencies[member->dependency_count++] = i - 1;
    }
    return graph->count > 0 && graph->members[0].key ? resolve_keys(graph) : 0;
}

static int fill_dependents(jobq__graph *graph)
{
    jobq__graph_member *members = graph->members;

    for (size_t i = 0; i < graph->count; i++)
        for (size_t k = 0; k < members[i].dependency_count; k++)
            members[members[i].dependencies[k]].dependent_count++;
    for (size_t i = 0; i < graph->count; i++) {
        members[i].dependents = allocate_array(graph, members[i].dependent_count, sizeof(size_t));
        members[i].dependent_count = 0;
        if (!members[i].dependents)
            return jobq__error_nomem();
    }
    for (size_t i = 0; i < graph->count; i++) {
        for (size_t k = 0; k < members[i].dependency_count; k++) {
            jobq__graph_member *dependency = &members[members[i].dependencies[k]];

            dependency->dependents[dependency->dependent_count++] = i;
        }
    }
    return 0;
}

/* Given a member that can never start, returns a dependency that can never start either. `unmet`
 * has each member's number of dependencies that the topological sort did not reach. */
static size_t stuck_dependency(const jobq__graph_member *member, const size_t *unmet)
{
    size_t k = 0;

    while (k + 1 < member->dependency_count && unmet[member->dependencies[k]] == 0)
        k++;
    return member->dependencies[k];
}

/* Returns a member of the cycle that the member `stuck` is in or waits for. A walk of as many steps
 * as there are members has certainly entered the cycle. */
static size_t find_cycle_member(const jobq__graph *graph, const size_t *unmet, size_t stuck)
{
    for (size_t step = 0; step < graph->count; step++)
        stuck = stuck_dependency(&graph->members[stuck], unmet);
    return stuck;
}

/* Returns an error that spells out the cycle through the member `start`. */
static int fail_cycle(jobq__graph *graph, const size_t *unmet, size_t start)
{
    enum { MAX_TEXT = 600 };
    jobq__buf *text = &graph->scratch;
    size_t i = start;

    jobq__buf_reset(text);
    do {
        i = stuck_dependency(&graph->members[i], unmet);
        jobq__buf_addf(text, " after \"%s\"", graph->members[i].key);
    } while (i != start && text->n < MAX_TEXT && !text->failed);
    return jobq__error_invalid("after", "the flow has a cycle: \"%s\"%s%s",
                               graph->members[start].key, jobq__buf_text(text),
                               i == start ? "" : " ...");
}

/* Tags are part of the job's header, so this decodes the job and encodes it again. */
static int replace_tags(jobq__graph *graph, jobq__graph_member *member, jobq_slice tags)
{
    jobq__decoder in = jobq__decoder_of(member->push);
    jobq__header header = {0};
    jobq__buf encoded = {0};
    jobq_push push;
    int rc;

    jobq__decode_push(&in, &push);
    rc = jobq__header_read(push.header, &graph->arena, &header);
    header.tags = tags;
    if (rc >= 0)
        rc = jobq__header_write(&encoded, &header);
    push.header = jobq__slice(encoded.p, encoded.n);
    if (rc >= 0)
        rc = set_job(graph, member, &push, tags);
    jobq__buf_free(&encoded);
    return rc;
}

/* Returns the tags that all dependencies of the member have. The result points into `buffer`. */
static jobq_slice common_tags(const jobq__graph *graph, const jobq__graph_member *member,
                              char buffer[JOBQ__TAG_LIST_SIZE])
{
    const jobq_slice first = graph->members[member->dependencies[0]].tags;
    size_t length = first.n;

    memcpy(buffer, first.p, first.n);
    for (size_t k = 1; k < member->dependency_count; k++)
        length = jobq__tags_intersect(buffer, length, graph->members[member->dependencies[k]].tags);
    return jobq__slice(buffer, length);
}

static int inherit_tags(jobq__graph *graph, jobq__graph_member *member)
{
    char common_buffer[JOBQ__TAG_LIST_SIZE], combined_buffer[JOBQ__TAG_LIST_SIZE];
    jobq__inherited_tags inherited = {.own_kind_wins = true};
    jobq_slice combined;

    if (member->dependency_count == 0)
        return 0;
    inherited.tags = common_tags(graph, member, common_buffer);
    memcpy(combined_buffer, member->tags.p, member->tags.n);
    combined = jobq__tags_inherit(combined_buffer, member->tags.n, inherited);
    return combined.n > member->tags.n ? replace_tags(graph, member, combined) : 0;
}

/* Visits each member after its dependencies (Kahn's algorithm), and passes their tags on. If a
 * member is never reached, the graph has a cycle. */
static int inherit_tags_and_reject_cycles(jobq__graph *graph)
{
    size_t *unmet = allocate_array(graph, graph->count, sizeof(*unmet));
    size_t *startable = allocate_array(graph, graph->count, sizeof(*startable));
    size_t startable_count = 0;

    if (!unmet || !startable)
        return jobq__error_nomem();
    for (size_t i = 0; i < graph->count; i++) {
        unmet[i] = graph->members[i].dependency_count;
        if (unmet[i] == 0)
            startable[startable_count++] = i;
    }
    while (startable_count > 0) {
        jobq__graph_member *member = &graph->members[startable[--startable_count]];
        const int rc = inherit_tags(graph, member);

        if (rc < 0)
            return rc;
        for (size_t k = 0; k < member->dependent_count; k++)
            if (--unmet[member->dependents[k]] == 0)
                startable[startable_count++] = member->dependents[k];
    }
    for (size_t i = 0; i < graph->count; i++)
        if (unmet[i] > 0)
            return fail_cycle(graph, unmet, find_cycle_member(graph, unmet, i));
    return 0;
}

int jobq__graph_link(jobq__graph *graph)
{
    int rc = fill_dependencies(graph);

    if (rc >= 0)
        rc = fill_dependents(graph);
    return rc < 0 ? rc : inherit_tags_and_reject_cycles(graph);
}

/* ---- storing --------------------------------------------------------------------------------- */

/* Writes the page of the outline that begins with the member `first`. Being only for display, it
 * lists at most JOBQ__OUTLINE_DEPENDENCIES dependencies of each member. */
static void store_outline_page(jobq__graph *graph, size_t first, jobq__txn *txn, jobq_slice flow)
{
    const jobq_slice key = jobq__outline_key(txn, flow, (int64_t)first);
    jobq__buf *page = jobq__txn_encoder(txn), *dependencies = &graph->scratch;

    for (size_t i = first; i < graph->count && i < first + JOBQ__OUTLINE_PAGE; i++) {
        const jobq__graph_member *member = &graph->members[i];
        jobq__decoder in = jobq__decoder_of(member->push);
        jobq__outline_entry entry = {.key = jobq__slice_text(member->key)};
        jobq_push push;

        jobq__decode_push(&in, &push);
        entry.name = push.name;
        entry.queue = push.queue;
        jobq__buf_reset(dependencies);
        for (size_t k = 0; k < member->dependency_count && k < JOBQ__OUTLINE_DEPENDENCIES; k++)
            jobq__encode_int(dependencies, (int64_t)member->dependencies[k]);
        if (dependencies->failed)
            jobq__txn_fail(txn, jobq__error_nomem());
        entry.dependencies = jobq__slice(dependencies->p, dependencies->n);
        jobq__outline_encode(page, &entry);
    }
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* Encodes the member's dependents into graph->scratch. */
static jobq_slice encode_dependents(jobq__graph *graph, const jobq__graph_member *member,
                                    jobq__txn *txn)
{
    jobq__buf_reset(&graph->scratch);
    for (size_t k = 0; k < member->dependent_count; k++) {
        const size_t index = member->dependents[k];
        const jobq__graph_member *dependent = &graph->members[index];
        const size_t node_size =
            dependent->push.n + dependent->dependent_count * JOBQ__DEPENDENT_SIZE;

        jobq__dependent_encode(&graph->scratch,
                               (jobq__dependent){(int64_t)index, (int64_t)node_size});
    }
    if (graph->scratch.failed)
        jobq__txn_fail(txn, jobq__error_nomem());
    return jobq__slice(graph->scratch.p, graph->scratch.n);
}

size_t jobq__graph_store_member(jobq__graph *graph, size_t i, jobq__txn *txn, jobq_slice flow)
{
    const jobq__graph_member *member = &graph->members[i];
    jobq__node node = {0};

    if (i % JOBQ__OUTLINE_PAGE == 0)
        store_outline_page(graph, i, txn, flow);

    node.dependents = encode_dependents(graph, member, txn);
    if (member->dependency_count > 0) /* otherwise the caller pushes the job at once */
        node.push = member->push;
    if (node.dependents.n + node.push.n > 0)
        jobq__node_put(txn, flow, (int64_t)i, node);

    /* Readers assume 1 if the count is missing. */
    if (member->dependency_count > 1)
        jobq__member_unmet_put(txn, flow, (int64_t)i, (int64_t)member->dependency_count);
    return node.dependents.n + node.push.n;
}
