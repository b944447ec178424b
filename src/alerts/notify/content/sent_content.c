/* Hides secrets in the texts and URLs of sent notifications, and in the errors about them (see sent_content.h). Known
 * secrets are searched for (base/text/redact.h). Others are recognised by the name before them, or by their look in the
 * path of a URL. */
#include "alerts/notify/content/sent_content.h"

#include "alerts/notify/content/action_link.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/text/redact.h"

#include <ctype.h>

enum { LONGEST_SECRET = 1024 }; /* This many bytes beyond the cut are searched too, to find a secret that spans it. */
enum { SHORTEST_KEY = 6 };      /* A shorter constant in a body, such as "sms", is not taken for a key. */

/* --- Finding secrets --- */

/* Returns whether a name suggests a secret, by its ending and ignoring case, '-' and '_'. This is for free text such as
 * messages and comments, where no table of options says what is secret. */
static bool is_secret_name(struct kap_str name)
{
    static const char *const suffixes[] = { "token",      "password",    "passwd",       "passphrase", "secret",
                                            "apikey",     "accesskey",   "privatekey",   "routingkey", "servicekey",
                                            "userkey",    "appkey",      "authkey",      "signingkey", "integrationkey",
                                            "credential", "credentials", "authorization" };
    char plain[32];
    size_t n = 0;
    for (size_t i = name.n > sizeof plain ? name.n - sizeof plain : 0; i < name.n; i++)
        if (name.p[i] != '-' && name.p[i] != '_')
            plain[n++] = (char)tolower((unsigned char)name.p[i]);
    for (size_t i = 0; i < KAP_COUNT(suffixes); i++) {
        const size_t k = strlen(suffixes[i]);
        if (n >= k && memcmp(plain + n - k, suffixes[i], k) == 0)
            return true;
    }
    return false;
}

/* Returns the end of the value that begins at `i`: a quoted string, or the text up to the next separator. The quotes
 * themselves are escaped if the value is inside another string. */
static size_t find_value_end(struct kap_str s, size_t i)
{
    const char quote = s.p[i];
    if (quote == '"' && s.p[i - 1] == '\\') {
        const char *end = memmem(s.p + i, s.n - i, "\\\"", 2);
        return end ? (size_t)(end - s.p) : s.n;
    }
    if (quote != '"' && quote != '\'') {
        while (i < s.n && !isspace((unsigned char)s.p[i]) && !strchr(",;&}])<\"'", s.p[i]))
            i++;
        return i;
    }
    for (i++; i < s.n && s.p[i] != quote; i++)
        i += s.p[i] == '\\';
    return KAP_MIN(i, s.n);
}

/* Adds a copy of the value, because the configuration may be freed before the request ends. */
static void add_secret(struct kap_strings *all, struct kap_str value, struct kap_arena *arena)
{
    all->v = KAP_ARENA_GROW(arena, all->v, all->n);
    all->v[all->n++] = kap_arena_str(arena, value);
}

/* Returns the value that follows the character at `i`, if that ends the name of a field in JSON, a form or XML.
 * Otherwise returns "". */
static struct kap_str read_field_value(struct kap_str s, size_t i)
{
    const char separator = s.p[i++];
    if (separator != ':' && separator != '=' && separator != '>')
        return KAP_STR("");
    while (i < s.n && isspace((unsigned char)s.p[i]))
        i++;
    if (i < s.n && (s.p[i] == '"' || s.p[i] == '\''))
        return kap_strn(s.p + i + 1, KAP_MAX(find_value_end(s, i), i + 1) - i - 1);
    size_t end = i;
    while (separator != ':' && end < s.n && !strchr(separator == '=' ? "&\"<\n" : "<\"", s.p[end]))
        end++;
    return kap_strn(s.p + i, end - i);
}

/* Adds the values of the fields that have no action in the template of a body. Services have all kinds of names for
 * their keys, so any such value may be one, as in a header. */
static void add_constant_fields(struct kap_strings *all, struct kap_str body, struct kap_arena *arena)
{
    for (size_t i = 0; i < body.n; i++) {
        const struct kap_str value = kap_str_trim(read_field_value(body, i));
        if (value.n < SHORTEST_KEY || memmem(value.p, value.n, "{{", 2))
            continue;
        add_secret(all, value, arena);
        i = (size_t)(value.p - body.p) + value.n - 1;
    }
}

/* Adds the values of the string properties of `object` that are marked as secret. */
static void add_secrets(struct kap_strings *all, const struct kap_prop *props, const void *object,
                        struct kap_arena *arena)
{
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        if (p->kind != KAP_PROP_STRING || !kap_prop_is_hidden(p))
            continue;
        const struct kap_str *value = (const void *)((const char *)object + p->offset);
        if (value->n)
            add_secret(all, *value, arena);
        if (p->is_template)
            add_constant_fields(all, *value, arena);
    }
}

struct kap_strings kap_sent_secrets(const struct kap_handler_type *type, const void *options,
                                    const struct kap_handler_env *env, struct kap_arena *arena)
{
    struct kap_strings all = { 0 };
    add_secrets(&all, type->props, options, arena);
    for (size_t i = 0; env->config && i < env->nconfigs; i++)
        add_secrets(&all, type->config_props, (const char *)env->config + i * type->config_size, arena);
    return all;
}

/* --- Hiding secrets in texts --- */

static bool is_part_of_word(char c)
{
    return isalnum((unsigned char)c) || c == '_';
}

/* This handles forms such as "token": "..", token=.. and Token: .. . With `is_prose`, a colon counts only before a
 * quoted value, so that "invalid token: expired" stays readable. */
static void hide_named(struct kap_buf *out, struct kap_str s, const char *separators, bool is_prose)
{
    size_t from = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (!s.p[i] || !strchr(separators, s.p[i]))
            continue;
        size_t end = i, begin;
        while (end > from && strchr(" \"'\\", s.p[end - 1]))
            end--;
        for (begin = end; begin > from && (is_part_of_word(s.p[begin - 1]) || s.p[begin - 1] == '-');)
            begin--;
        if (begin == end || !is_secret_name(kap_strn(s.p + begin, end - begin)))
            continue;
        size_t value = i + 1;
        while (value < s.n && (s.p[value] == ' ' || s.p[value] == '\\'))
            value++;
        if (value == s.n || s.p[value] == '{' || s.p[value] == '[')
            continue;
        const bool quoted = s.p[value] == '"' || s.p[value] == '\'';
        if (is_prose && !quoted && s.p[i] == ':')
            continue;
        const size_t after = find_value_end(s, value);
        if (after > value + quoted) {
            kap_buf_addn(out, s.p + from, value + quoted - from);
            kap_buf_adds(out, KAP_REDACTED);
            from = after;
        }
        i = KAP_MAX(i, after - 1);
    }
    kap_buf_addn(out, s.p + from, s.n - from);
}

void kap_sent_hide_named(struct kap_buf *out, struct kap_str text, const char *separators)
{
    hide_named(out, text, separators, false);
}

struct kap_str kap_sent_cut(struct kap_str text)
{
    return kap_utf8_cut(text, KAP_SENT_BYTES);
}

void kap_sent_text(struct kap_buf *out, struct kap_str text, struct kap_strings secrets)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const size_t at = out->n;
    kap_buf_addn(&b, text.p, KAP_MIN(text.n, (size_t)KAP_SENT_BYTES + LONGEST_SECRET));
    for (size_t i = 0; i < secrets.n; i++)
        kap_redact_secret(&b, secrets.v[i]);
    kap_action_link_hide(&b);
    kap_sent_hide_named(out, kap_buf_str(&b), ":=");
    out->n = at + kap_sent_cut(kap_strn(out->p + at, out->n - at)).n;
}

/* --- Hiding secrets in responses and errors --- */

/* Hides the parts of a webhook's secret URL that a service quotes without the host. Its key may look like a word, so
 * the whole path is hidden, and its last segment. */
static void redact_secret_url(struct kap_buf *text, struct kap_str url)
{
    const struct kap_str path = kap_url_split(url).path;
    size_t last = path.n;
    while (last > 0 && path.p[last - 1] != '/')
        last--;
    kap_redact_value(text, path);
    kap_redact_value(text, kap_strn(path.p + last, path.n - last));
    kap_redact_url(text, url);
}

void kap_sent_redact_error(struct kap_buf *text, struct kap_strings secrets)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    if (text->n == 0)
        return;
    for (size_t i = 0; i < secrets.n; i++) {
        kap_redact_secret(text, secrets.v[i]);
        kap_redact_value(text, secrets.v[i]);
        if (kap_url_is_http(secrets.v[i]))
            redact_secret_url(text, secrets.v[i]);
    }
    kap_action_link_hide(text);
    hide_named(&out, kap_buf_str(text), ":=", true);
    kap_buf_reset(text);
    kap_buf_add(text, kap_buf_str(&out));
}

void kap_sent_redact_lists(struct kap_buf *text, const struct kap_handler_type *type, const void *options)
{
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END; p++) {
        if (!kap_prop_is_hidden(p) || (p->kind != KAP_PROP_STRINGS && p->kind != KAP_PROP_STRINGS_ADD))
            continue;
        const struct kap_strings *list = (const void *)((const char *)options + p->offset);
        for (size_t i = 0; i < list->n; i++)
            kap_redact_value(text, list->v[i]);
    }
}

/* Hides the tokens that follow `path` in the body of a request. kap_action_link_hide() would miss a token that the
 * service quotes alone, or after escaped slashes. */
static void redact_link_tokens(struct kap_buf *text, struct kap_str body, struct kap_str path)
{
    for (const char *at; body.n && (at = memmem(body.p, body.n, path.p, path.n));) {
        body = kap_strn(at + path.n, body.n - (size_t)(at - body.p) - path.n);
        size_t n = 0;
        while (n < body.n && (is_part_of_word(body.p[n]) || body.p[n] == '-'))
            n++;
        if (n >= KAP_ACTION_LINK_TOKEN_LEN)
            kap_redact_secret(text, kap_strn(body.p, n));
    }
}

void kap_sent_redact_request(struct kap_buf *text, const struct kap_http_out *request)
{
    kap_redact_login(text, kap_str(request->username), kap_str(request->password));
    for (size_t i = 0; request->headers && request->headers[i]; i++)
        kap_redact_header(text, request->headers[i]);
    kap_redact_url(text, request->url);
    redact_link_tokens(text, request->body, KAP_STR(KAP_ACTION_LINK_PATH));
    redact_link_tokens(text, request->body, KAP_STR("%2Fa%2F"));
}

/* --- Hiding secrets in URLs --- */

/* Returns whether a path segment contains a secret, or occurs in a secret that is a URL of this host. */
static bool is_secret_part(struct kap_str s, struct kap_str host, struct kap_strings secrets)
{
    for (size_t i = 0; i < secrets.n; i++) {
        const struct kap_str v = secrets.v[i];
        const bool is_url = kap_url_split(v).has_scheme && memmem(v.p, v.n, host.p, host.n);
        if (is_url ? s.n && memmem(v.p, v.n, s.p, s.n) : memmem(s.p, s.n, v.p, v.n) != NULL)
            return true;
    }
    return false;
}

void kap_sent_url(struct kap_buf *out, struct kap_str url, struct kap_strings secrets)
{
    const struct kap_url u = kap_url_split_leniently(url);
    if (!u.has_scheme)
        return;
    kap_buf_addf(out, "%.*s://%.*s", KAP_STR_ARG(u.scheme), KAP_STR_ARG(u.address));
    for (size_t end = 0; end < u.path.n;) {
        const size_t begin = ++end;
        while (end < u.path.n && u.path.p[end] != '/')
            end++;
        const struct kap_str part = kap_strn(u.path.p + begin, end - begin);
        kap_buf_addc(out, '/');
        kap_buf_add(out, kap_redact_is_plain_segment(part) && !is_secret_part(part, u.address, secrets)
                             ? part
                             : KAP_STR(KAP_REDACTED));
    }
    if (u.path.n < u.rest.n && u.rest.p[u.path.n] == '?')
        kap_buf_adds(out, "?" KAP_REDACTED);
}
