/* SPDX-License-Identifier: MIT */
#include "core/record/tags.h"

#include <string.h>

#include "core/record/id.h"
#include "driver/driver.h"

/* Removes the first tag from the list. Returns false if that is empty. */
static bool take_tag(jobq_slice *list, jobq_slice *tag_out)
{
    const char *comma = list->n > 0 ? memchr(list->p, ',', list->n) : NULL;

    if (list->n == 0)
        return false;
    *tag_out = jobq__slice(list->p, comma ? (size_t)(comma - (const char *)list->p) : list->n);
    *list = comma ? jobq__slice(comma + 1, list->n - tag_out->n - 1) : jobq__slice(NULL, 0);
    return true;
}

/* Returns the part up to the last colon, which is empty if there is none. */
static jobq_slice kind_of(jobq_slice tag)
{
    while (tag.n > 0 && ((const char *)tag.p)[tag.n - 1] != ':')
        tag.n--;
    return tag;
}

/* Whether the list has this tag or, with `of_same_kind`, any tag of its kind. */
static bool has_tag(jobq_slice list, jobq_slice tag, bool of_same_kind)
{
    for (jobq_slice own; take_tag(&list, &own);)
        if (of_same_kind ? jobq__slice_equal(kind_of(own), kind_of(tag))
                         : jobq__slice_equal(own, tag))
            return true;
    return false;
}

/* Such a tag is not inherited, because a derived job is not part of the framework's batch. */
static bool is_batch_tag(jobq_slice tag)
{
    const jobq_slice prefix = jobq__slice_text(JOBQ__BATCH_TAG_PREFIX);

    return tag.n == prefix.n + JOBQ__UUID_SIZE - 1 && jobq__slice_equal(kind_of(tag), prefix);
}

/* Appends to the first `n` bytes of `list`, and returns the new length. The tag may be in
 * `list`. */
static size_t append_tag(char *list, size_t n, jobq_slice tag)
{
    if (n > 0)
        list[n++] = ',';
    memmove(list + n, tag.p, tag.n);
    return n + tag.n;
}

jobq_slice jobq__tags_inherit(char list[JOBQ__TAG_LIST_SIZE], size_t n, jobq__inherited_tags from)
{
    const jobq_slice own = jobq__slice(list, n);
    jobq_slice rest = own, tag;
    size_t count = 0;

    while (take_tag(&rest, &tag))
        count++;
    while (count < JOBQ__TAGS_MAX && take_tag(&from.tags, &tag)) {
        if (tag.n > JOBQ__TAG_MAX_BYTES || is_batch_tag(tag) ||
            has_tag(own, tag, from.own_kind_wins))
            continue;
        n = append_tag(list, n, tag);
        count++;
    }
    return jobq__slice(n > 0 ? list : NULL, n);
}

/* A job that depends on several jobs inherits only the tags that they all have. */
size_t jobq__tags_intersect(char *list, size_t n, jobq_slice other)
{
    jobq_slice rest = jobq__slice(list, n), tag;
    size_t kept = 0;

    while (take_tag(&rest, &tag))
        if (has_tag(other, tag, /* of_same_kind */ false))
            kept = append_tag(list, kept, tag);
    return kept;
}
