#include "server/audit/difference.h"

#include "alerts/notify/sent.h"
#include "base/diff.h"
#include "base/mem.h"
#include "config/definitions/users.h"

#include <jansson.h>

#define HIDDEN "***"

/* --- secrets --- */

static size_t url_end(struct kap_str text, size_t i)
{
    while (i < text.n && (unsigned char)text.p[i] > ' ' && !strchr("'\"`<>)]}\\,", text.p[i]))
        i++;
    return i;
}

/* Leaves the host and the harmless parts of the path. */
static void hide_urls(struct kap_str text, struct kap_buf *out)
{
    size_t from = 0;
    for (size_t i = 0; i + 3 < text.n; i++) {
        if (memcmp(text.p + i, "://", 3) != 0)
            continue;
        size_t begin = i;
        while (begin > from && text.p[begin - 1] >= 'a' && text.p[begin - 1] <= 'z')
            begin--;
        const size_t end = url_end(text, i + 3);
        kap_buf_addn(out, text.p + from, begin - from);
        kap_sent_url(out, kap_strn(text.p + begin, end - begin), (struct kap_strings){ 0 });
        from = end;
        i = end - 1;
    }
    kap_buf_addn(out, text.p + from, text.n - from);
}

void kap_audit_redact(struct kap_str text, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    hide_urls(text, &plain);
    kap_sent_hide_named(out, kap_buf_str(&plain), ":=(");
}

/* Is it marked as a secret in the table of its section? */
static bool is_secret_option(const struct kap_config *config, struct kap_str id, const char *option)
{
    const char *slash = id.n ? memchr(id.p, '/', id.n) : NULL;
    const struct kap_str name = slash ? kap_strn(id.p, (size_t)(slash - id.p)) : id;
    const struct kap_section *s;
    for (size_t i = 0; (s = kap_config_overridable(config, i)); i++)
        for (const struct kap_prop *p = s->props; kap_str_is(name, s->name) && p->kind != KAP_PROP_END; p++)
            if (p->option && strcasecmp(p->option, option) == 0)
                return p->secret;
    return false;
}

/* --- members --- */

struct changes {
    const struct kap_config *config;
    enum kap_definition_kind kind;
    struct kap_str id;
    struct kap_buf *out;
};

/* What the server keeps beside a definition. */
static bool is_bookkeeping(const char *key)
{
    static const char *const names[] = { "id",  "created",   "modified", "last-enabled",
                                         "run", "reloading", "create",   "versions" };
    for (size_t i = 0; i < KAP_COUNT(names); i++)
        if (strcmp(key, names[i]) == 0)
            return true;
    return false;
}

static void write_permissions(const json_t *v, struct kap_buf *out)
{
    const char *names[KAP_PERMISSIONS];
    const size_t n = kap_permission_names((unsigned)json_integer_value(v), names);
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(out, "%s%s", i ? "," : "", names[i]);
}

static void write_value(const struct changes *c, const char *key, const json_t *v, struct kap_buf *out)
{
    if (!v || json_is_null(v))
        return;
    if (json_is_string(v)) {
        kap_buf_addn(out, json_string_value(v), json_string_length(v));
    } else if (c->kind == KAP_DEFINITION_USER && strcmp(key, "permissions") == 0) {
        write_permissions(v, out);
    } else {
        char *text = json_dumps(v, JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
        kap_buf_adds(out, text ? text : "");
        free(text);
    }
}

static void write_lines(const struct changes *c, const char *key, struct kap_str before, struct kap_str after)
{
    struct kap_lines a = kap_lines_of(before), b = kap_lines_of(after);
    struct kap_diff d = kap_diff(&a, &b, 1);
    kap_buf_addf(c->out, "%s:\n", key);
    for (size_t i = 0; i < d.n; i++) {
        if (d.v[i].sign == '@') {
            kap_buf_adds(c->out, i > 0 && i + 1 < d.n ? "  ..\n" : "");
            continue;
        }
        kap_buf_addf(c->out, "  %c ", d.v[i].sign);
        kap_audit_redact(d.v[i].text, c->out);
        kap_buf_addc(c->out, '\n');
    }
    kap_free(d.v);
    kap_free(a.v);
    kap_free(b.v);
}

/* As a pair, since a secret is recognized by the name in front of it. */
static void write_short(const struct changes *c, const char *key, struct kap_str before, struct kap_str after)
{
    const struct kap_str both[] = { before, after };
    kap_buf_addf(c->out, "%s: ", key);
    for (int i = 0; i < 2; i++) {
        KAP_AUTO_BUF struct kap_buf pair = { 0 }, safe = { 0 };
        const size_t front = strlen(key) + 1;
        kap_buf_addf(&pair, "%s=", key);
        kap_buf_add(&pair, both[i]);
        kap_audit_redact(kap_buf_str(&pair), &safe);
        kap_buf_adds(c->out, i ? " -> " : "");
        if (both[i].n)
            kap_buf_addn(c->out, safe.p + front, safe.n - front);
        else
            kap_buf_adds(c->out, "(none)");
    }
    kap_buf_addc(c->out, '\n');
}

static void compare(const struct changes *c, const char *key, const json_t *before, const json_t *after)
{
    KAP_AUTO_BUF struct kap_buf a = { 0 }, b = { 0 };
    if (json_equal(before, after))
        return;
    write_value(c, key, before, &a);
    write_value(c, key, after, &b);
    if (kap_str_eq(kap_buf_str(&a), kap_buf_str(&b)))
        return;
    if (c->kind == KAP_DEFINITION_USER && strcmp(key, "hash") == 0)
        kap_buf_adds(c->out, "password: " HIDDEN "\n");
    else if (c->kind == KAP_DEFINITION_CONFIG && is_secret_option(c->config, c->id, key))
        kap_buf_addf(c->out, "%s: " HIDDEN "\n", key);
    else if ((a.n && memchr(a.p, '\n', a.n)) || (b.n && memchr(b.p, '\n', b.n)))
        write_lines(c, key, kap_buf_str(&a), kap_buf_str(&b));
    else
        write_short(c, key, kap_buf_str(&a), kap_buf_str(&b));
}

/* Options of handlers and of the configuration are compared one by one. */
static void compare_members(const struct changes *c, const json_t *before, const json_t *after)
{
    const char *key;
    json_t *v;
    json_t *all = json_object();
    json_object_update(all, (json_t *)(uintptr_t)before);
    json_object_update(all, (json_t *)(uintptr_t)after);
    json_object_foreach(all, key, v)
    {
        const json_t *a = json_object_get(before, key), *b = json_object_get(after, key);
        if (strcmp(key, "options") == 0 && json_is_object(v))
            compare_members(c, a, b);
        else if (!is_bookkeeping(key))
            compare(c, key, a, b);
    }
    json_decref(all);
}

void kap_audit_difference(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                          struct kap_str before, struct kap_str after, struct kap_buf *out)
{
    json_t *a = before.n ? json_loadb(before.p, before.n, 0, NULL) : NULL;
    json_t *b = after.n ? json_loadb(after.p, after.n, 0, NULL) : NULL;
    compare_members(&(struct changes){ config, kind, id, out }, a, b);
    json_decref(a);
    json_decref(b);
}
