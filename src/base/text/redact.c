/* Implements base/text/redact.h. Services differ in which characters they escape when they quote a request, so a secret
 * is compared with the text character by character, and each character may have any of its usual spellings. */
#include "base/text/redact.h"

#include "base/encoding/base64.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/url.h"

#include <ctype.h>
#include <curl/curl.h>
#include <stdio.h>
#include <strings.h>

enum {
    SHORT_BYTES = 6,        /* A shorter secret may occur in a text by chance. */
    TRUNCATED_BYTES = 10,   /* So many bytes of a truncated secret must remain for it to be recognised. */
    KEY_SEGMENT_BYTES = 20, /* Path segments of this length or more count as keys. */
};

static struct kap_str skip_bytes(struct kap_str s, size_t n)
{
    return kap_strn(s.p + n, s.n - n);
}

/* --- Spellings of a character. Each function returns the length of the spelling at the start of `text`, or 0. --- */

static size_t match_nocase(struct kap_str text, const char *spelling)
{
    const size_t n = strlen(spelling);
    return n <= text.n && strncasecmp(text.p, spelling, n) == 0 ? n : 0;
}

static size_t match_percent_escapes(struct kap_str text, struct kap_str character)
{
    char spelling[sizeof "%00%00%00%00"] = "";
    for (size_t i = 0; i < character.n; i++)
        snprintf(spelling + 3 * i, sizeof spelling - 3 * i, "%%%02x", (unsigned char)character.p[i]);
    return match_nocase(text, spelling);
}

/* JSON that is quoted within a JSON string has up to three backslashes in each escape. */
static size_t match_json_escape(struct kap_str text, uint32_t rune)
{
    char spelling[32];
    if (rune == '\\')
        return match_nocase(text, "\\\\\\\\") ? 4 : match_nocase(text, "\\\\");
    size_t backslashes = 1;
    while (backslashes < 3 && backslashes < text.n && text.p[backslashes] == '\\')
        backslashes++;
    if (backslashes < text.n && rune < 0x80 && text.p[backslashes] == (char)rune)
        return backslashes + 1;
    if (rune < 0x10000)
        snprintf(spelling, sizeof spelling, "u%04x", rune);
    else
        snprintf(spelling, sizeof spelling, "u%04x\\u%04x", 0xd800 + ((rune - 0x10000) >> 10), 0xdc00 + (rune & 0x3ff));
    const size_t n = match_nocase(skip_bytes(text, backslashes), spelling);
    return n ? backslashes + n : 0;
}

static size_t match_html_entity(struct kap_str text, uint32_t rune)
{
    static const char *const names[] = {
        ['"'] = "&quot;", ['&'] = "&amp;", ['\''] = "&apos;", ['<'] = "&lt;", ['>'] = "&gt;"
    };
    char decimal[16], padded[16], hexadecimal[16];
    snprintf(decimal, sizeof decimal, "&#%u;", rune);
    snprintf(padded, sizeof padded, "&#%03u;", rune);
    snprintf(hexadecimal, sizeof hexadecimal, "&#x%x;", rune);
    const char *const spellings[] = { decimal, padded, hexadecimal, rune < KAP_COUNT(names) ? names[rune] : NULL };
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(spellings) && spellings[i] && n == 0; i++)
        n = match_nocase(text, spellings[i]);
    return n;
}

static size_t match_character(struct kap_str text, struct kap_str character, uint32_t rune)
{
    size_t n = 0;
    switch (text.p[0]) {
    case '%': n = match_percent_escapes(text, character); break;
    case '\\': n = match_json_escape(text, rune); break;
    case '&': n = match_html_entity(text, rune); break;
    case '+': n = rune == ' '; break;
    default: break;
    }
    return n == 0 && kap_str_has_prefix(text, character) ? character.n : n;
}

/* --- One secret --- */

/* Returns whether the rest of a text is empty or begins with an ellipsis. */
static bool is_truncation(struct kap_str rest)
{
    return rest.n == 0 || kap_str_has_prefix(rest, KAP_STR("..")) || kap_str_has_prefix(rest, KAP_STR("…"));
}

/* Returns the length of the secret's spelling at the start of `text`, or 0 if the secret is not there. */
static size_t match_secret(struct kap_str text, struct kap_str secret)
{
    size_t at = 0;
    for (size_t i = 0, bytes; i < secret.n; i += bytes) {
        uint32_t rune = 0;
        bytes = kap_utf8_decode(secret.p + i, secret.n - i, &rune);
        bytes = KAP_MAX(bytes, 1);
        const struct kap_str rest = skip_bytes(text, at);
        const size_t n = rest.n ? match_character(rest, kap_strn(secret.p + i, bytes), rune) : 0;
        /* A secret may itself look like escapes, as "a%25b" does. */
        if (n == 0 && kap_str_has_prefix(text, secret))
            return secret.n;
        if (n == 0)
            return i >= TRUNCATED_BYTES && is_truncation(rest) ? at : 0;
        at += n;
    }
    return at;
}

static bool is_part_of_word(char c)
{
    return isalnum((unsigned char)c) || c == '_';
}

static bool stands_alone(struct kap_str text, size_t begin, size_t end)
{
    return (begin == 0 || !is_part_of_word(text.p[begin - 1])) && (end == text.n || !is_part_of_word(text.p[end]));
}

/* Returns the first index from `from` on at which the secret may begin. Nobody escapes letters and digits, so such a
 * first character can be searched for quickly. */
static size_t find_candidate(struct kap_str text, size_t from, struct kap_str secret)
{
    if (!isalnum((unsigned char)secret.p[0]))
        return from;
    const char *at = memchr(text.p + from, secret.p[0], text.n - from);
    return at ? (size_t)(at - text.p) : text.n;
}

void kap_redact_secret(struct kap_buf *text, struct kap_str secret)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const struct kap_str all = kap_buf_str(text);
    size_t copied = 0;
    if (secret.n == 0)
        return;
    for (size_t at = find_candidate(all, 0, secret); at < all.n; at = find_candidate(all, at, secret)) {
        const size_t n = match_secret(skip_bytes(all, at), secret);
        if (n == 0 || (secret.n < SHORT_BYTES && !stands_alone(all, at, at + n))) {
            at++;
            continue;
        }
        kap_buf_addn(&out, all.p + copied, at - copied);
        kap_buf_adds(&out, KAP_REDACTED);
        at += n;
        copied = at;
    }
    if (copied == 0)
        return;
    kap_buf_add(&out, skip_bytes(all, copied));
    kap_buf_reset(text);
    kap_buf_add(text, kap_buf_str(&out));
}

/* --- The parts of a request --- */

/* Hides the value within a longer base64 text, such as that of SMTP's AUTH PLAIN. Its encoding depends on its offset
 * modulo 3. The characters at its ends also have bits of its neighbours, so they are not searched for. */
static void redact_within_base64(struct kap_buf *text, struct kap_str value)
{
    for (size_t offset = 0; offset < 3; offset++) {
        KAP_AUTO_BUF struct kap_buf shifted = { 0 }, encoded = { 0 };
        kap_buf_addn(&shifted, "  ", offset);
        kap_buf_add(&shifted, value);
        kap_base64(&encoded, kap_buf_str(&shifted));
        const size_t begin = (offset * 8 + 5) / 6, end = shifted.n * 8 / 6;
        kap_redact_secret(text, kap_strn(encoded.p + begin, end - begin));
    }
}

void kap_redact_value(struct kap_buf *text, struct kap_str value)
{
    value = kap_str_trim(value);
    if (value.n < SHORT_BYTES)
        return;
    kap_redact_secret(text, value);
    redact_within_base64(text, value);
}

void kap_redact_login(struct kap_buf *text, struct kap_str user, struct kap_str password)
{
    KAP_AUTO_BUF struct kap_buf pair = { 0 }, encoded = { 0 };
    if (user.n + password.n == 0)
        return;
    kap_buf_add(&pair, user);
    kap_buf_addc(&pair, ':');
    kap_buf_add(&pair, password);
    kap_base64(&encoded, kap_buf_str(&pair));
    kap_redact_secret(text, kap_buf_str(&encoded));
    kap_redact_value(text, password);
}

/* Returns the text before the first separator, and leaves in `*rest` what follows it. */
static struct kap_str take_until(struct kap_str *rest, char separator)
{
    const char *at = memchr(rest->p, separator, rest->n);
    const struct kap_str item = kap_strn(rest->p, at ? (size_t)(at - rest->p) : rest->n);
    *rest = skip_bytes(*rest, item.n + (at != NULL));
    return item;
}

void kap_redact_header(struct kap_buf *text, const char *line)
{
    static const char *const harmless[] = { "Accept", "Content-Encoding", "Content-Type",
                                            "Host",   "User-Agent",       "X-Kapacitor-Member" };
    KAP_AUTO_BUF struct kap_buf decoded = { 0 };
    struct kap_str value = kap_strn(line, strlen(line));
    const struct kap_str name = take_until(&value, ':');
    for (size_t i = 0; i < KAP_COUNT(harmless); i++)
        if (kap_str_is_nocase(name, harmless[i]))
            return;
    value = kap_str_trim(value);
    kap_redact_value(text, value);
    /* Of "Bearer TOKEN" or "token=TOKEN" a service may quote only the token, and of "Basic LOGIN" only the password. */
    const struct kap_str scheme = take_until(&value, memchr(value.p, ' ', value.n) ? ' ' : '=');
    kap_redact_value(text, value);
    if (kap_str_is_nocase(scheme, "Basic") && kap_base64_decode(&decoded, value)) {
        struct kap_str password = kap_buf_str(&decoded);
        (void)take_until(&password, ':');
        kap_redact_value(text, password);
    }
}

void kap_redact_headers(struct kap_buf *text, const struct curl_slist *lines)
{
    for (; lines; lines = lines->next)
        kap_redact_header(text, lines->data);
}

/* Hides a percent-encoded value both as it was sent and as the service has decoded it. */
static void redact_encoded(struct kap_buf *text, struct kap_str value, unsigned flags)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_str decoded = kap_percent_decode(arena, value, flags);
    kap_redact_value(text, value);
    if (!kap_str_eq(decoded, value))
        kap_redact_value(text, decoded);
}

void kap_redact_form(struct kap_buf *text, struct kap_str form)
{
    while (form.n) {
        struct kap_str value = take_until(&form, '&');
        const struct kap_str name = take_until(&value, '=');
        /* These two parameters of OAuth are not secret, and are what most of its errors are about. */
        if (!kap_str_is(name, "grant_type") && !kap_str_is(name, "scope"))
            redact_encoded(text, value.n ? value : name, KAP_PERCENT_FORM);
    }
}

void kap_redact_url_login(struct kap_buf *text, struct kap_str url)
{
    const struct kap_url parts = kap_url_split_leniently(url);
    if (parts.login.n == 0)
        return;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    kap_redact_login(text, kap_percent_decode(arena, parts.user, 0), kap_percent_decode(arena, parts.password, 0));
}

bool kap_redact_is_plain_segment(struct kap_str segment)
{
    size_t digits = 0;
    for (size_t i = 0; i < segment.n; i++) {
        digits += isdigit((unsigned char)segment.p[i]) != 0;
        if (!is_part_of_word(segment.p[i]) && segment.p[i] != '-' && segment.p[i] != '.')
            return false;
    }
    return segment.n <= 3 || (segment.n < KEY_SEGMENT_BYTES && (digits == 0 || (digits == segment.n && digits < 8)));
}

void kap_redact_url(struct kap_buf *text, struct kap_str url)
{
    const struct kap_url parts = kap_url_split(url);
    kap_redact_url_login(text, url);
    if (parts.rest.n > parts.path.n) {
        struct kap_str tail = skip_bytes(parts.rest, parts.path.n + 1);
        kap_redact_form(text, take_until(&tail, '#'));
    }
    for (struct kap_str path = parts.path; path.n;) {
        const struct kap_str segment = take_until(&path, '/');
        if (!kap_redact_is_plain_segment(segment))
            redact_encoded(text, segment, 0);
    }
}
