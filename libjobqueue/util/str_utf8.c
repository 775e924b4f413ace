/* SPDX-License-Identifier: MIT
 *
 * Validates and truncates UTF-8, and makes untrusted text safe to display or store. str.h declares
 * the functions. Validation follows Unicode 15, section 3.9, and rejects surrogates and overlong
 * forms.
 */
#include <stdio.h>
#include <string.h>

#include "util/str.h"

static bool is_continuation(unsigned char c)
{
    return (c & 0xc0) == 0x80;
}

static void second_byte_range(unsigned char lead, unsigned char *low, unsigned char *high)
{
    *low = 0x80;
    *high = 0xbf;
    if (lead == 0xe0)
        *low = 0xa0; /* excludes overlong forms */
    else if (lead == 0xf0)
        *low = 0x90; /* excludes overlong forms */
    else if (lead == 0xed)
        *high = 0x9f; /* excludes surrogates */
    else if (lead == 0xf4)
        *high = 0x8f; /* excludes code points above U+10FFFF */
}

/* Follows Unicode 15, section 3.9. */
size_t jobq__utf8_step(const char *p, size_t n)
{
    const unsigned char *s = (const unsigned char *)p;
    unsigned char low, high;
    size_t len;

    if (n == 0)
        return 0;
    if (s[0] < 0x80)
        return 1;
    if (s[0] < 0xc2 || s[0] > 0xf4) /* not the first byte of a character */
        return 0;
    if (s[0] < 0xe0)
        len = 2;
    else
        len = s[0] < 0xf0 ? 3 : 4;
    if (n < len)
        return 0;
    second_byte_range(s[0], &low, &high);
    if (s[1] < low || s[1] > high)
        return 0;
    for (size_t i = 2; i < len; i++)
        if (!is_continuation(s[i]))
            return 0;
    return len;
}

static bool next_8_are_ascii(const char *p, size_t n)
{
    uint64_t eight;

    if (n < sizeof(eight))
        return false;
    memcpy(&eight, p, sizeof(eight));
    return !(eight & UINT64_C(0x8080808080808080));
}

bool jobq__utf8_valid(const char *p, size_t n)
{
    size_t i = 0;

    /* Most text is all ASCII, so skip that first: eight bytes at a time, and then one by one. */
    while (i < n && next_8_are_ascii(p + i, n - i))
        i += 8;
    while (i < n && (unsigned char)p[i] < 0x80)
        i++;
    while (i < n) {
        size_t step = next_8_are_ascii(p + i, n - i) ? 8 : jobq__utf8_step(p + i, n - i);

        if (step == 0)
            return false;
        i += step;
    }
    return true;
}

/* If no character starts within four bytes of `max`, the text is invalid and is cut at `max`. */
size_t jobq__utf8_truncate(const char *p, size_t n, size_t max)
{
    size_t cut = max;

    if (n <= max)
        return n;
    while (cut > 0 && is_continuation((unsigned char)p[cut]) && max - cut < 4)
        cut--;
    return is_continuation((unsigned char)p[cut]) ? max : cut;
}

size_t jobq__str_one_line(char *out, size_t size, const char *p, size_t n)
{
    size_t used = 0;

    for (size_t i = 0; i < n;) {
        size_t step = jobq__utf8_step(p + i, n - i);
        unsigned char c = (unsigned char)p[i];

        if (used + (step ? step : 1) >= size)
            break;
        if (step == 0)
            out[used++] = '?';
        else if (step == 1)
            out[used++] = c < 0x20 || c == 0x7f ? ' ' : (char)c;
        else if (step == 2 && c == 0xc2 && (unsigned char)p[i + 1] < 0xa0)
            out[used++] = ' '; /* U+0080 to U+009F are control characters too */
        else
            for (size_t k = 0; k < step; k++)
                out[used++] = p[i + k];
        i += step ? step : 1;
    }
    if (size)
        out[used] = '\0';
    return used;
}

size_t jobq__str_escape(char *out, size_t size, const char *p, size_t n, size_t *consumed_out)
{
    enum { ESCAPE_LENGTH = 4 };
    size_t used = 0, i = 0;

    while (i < n) {
        size_t step = jobq__utf8_step(p + i, n - i);
        unsigned char c = (unsigned char)p[i];
        bool is_safe =
            step > 1 || (step == 1 && ((c >= 0x20 && c != 0x7f) || c == '\n' || c == '\t'));

        if (used + (is_safe ? step : ESCAPE_LENGTH) >= size)
            break;
        if (is_safe) {
            memcpy(out + used, p + i, step);
            used += step;
            i += step;
        } else {
            snprintf(out + used, ESCAPE_LENGTH + 1, "\\x%02x", c);
            used += ESCAPE_LENGTH;
            i++;
        }
    }
    if (size)
        out[used] = '\0';
    *consumed_out = i;
    return used;
}
