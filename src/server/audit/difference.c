/* Describes the change of a definition for the audit (difference.h). Each version exists twice: the real JSON, which is
 * compared, and a copy with hidden secrets (hide.h), which is shown. In arrays of two, index 0 is the version before
 * the change, and 1 the one after it. */
#include "server/audit/difference.h"

#include "base/memory/mem.h"
#include "base/text/diff.h"
#include "config/definitions/users.h"
#include "server/audit/hide.h"

#include <jansson.h>

/* The kind of definition that is compared, and the buffer that receives the text. */
struct diff_writer {
    enum kap_definition_kind kind;
    struct kap_buf *out;
};

/* A JSON value before and after the change, each NULL if it is absent. The real values are compared, so that the change
 * of a secret is noticed although both versions show the same. */
struct value_pair {
    const json_t *real[2], *shown[2];
};

/* Returns the versions of the field `key` of a pair of objects. */
static struct value_pair get_field_pair(const struct value_pair *p, const char *key)
{
    return (struct value_pair){ { json_object_get(p->real[0], key), json_object_get(p->real[1], key) },
                                { json_object_get(p->shown[0], key), json_object_get(p->shown[1], key) } };
}

/* Returns true if `key` is a field that the server maintains itself, and that the difference leaves out. */
static bool is_bookkeeping(const char *key)
{
    static const char *const names[] = { "id",        "created", "modified", "last-enabled", "run",
                                         "reloading", "spread",  "create",   "versions" };
    for (size_t i = 0; i < KAP_COUNT(names); i++)
        if (strcmp(key, names[i]) == 0)
            return true;
    return false;
}

/* Appends the names of the permissions in the bit mask `v`, separated by commas. */
static void write_permissions(const json_t *v, struct kap_buf *out)
{
    const char *names[KAP_PERMISSIONS];
    const size_t n = kap_permission_names(kap_permissions_reduce((unsigned)json_integer_value(v)), names);
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(out, "%s%s", i ? "," : "", names[i]);
}

/* Appends the value of the field `key` as text. A string has no quotes, and null or an absent value appends nothing. */
static void write_value(const struct diff_writer *c, const char *key, const json_t *v, struct kap_buf *out)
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

/* Appends a diff of a value that has several lines. The diff is computed on `real`, but each line is printed from the
 * same line number of `shown`, which has no secrets. */
static void write_line_diff(const struct diff_writer *c, const char *key, const struct kap_buf real[2],
                            const struct kap_buf shown[2])
{
    struct kap_lines lines[2], safe[2];
    for (int i = 0; i < 2; i++) {
        lines[i] = kap_lines_of(kap_buf_str(&real[i]));
        safe[i] = kap_lines_of(kap_buf_str(&shown[i]));
    }
    struct kap_diff d = kap_diff(&lines[0], &lines[1], 1);
    size_t at[2] = { 0, 0 };
    kap_buf_addf(c->out, "%s:\n", key);
    for (size_t i = 0; i < d.n; i++) {
        if (d.v[i].sign == '@') {
            kap_buf_adds(c->out, i > 0 && i + 1 < d.n ? "  ..\n" : "");
            continue;
        }
        const char *line = d.v[i].text.p;
        const int side = real[1].n && (uintptr_t)line - (uintptr_t)real[1].p < real[1].n;
        while (at[side] < lines[side].n && lines[side].v[at[side]].p != line)
            at[side]++;
        kap_buf_addf(c->out, "  %c ", d.v[i].sign);
        if (at[side] < safe[side].n)
            kap_text_hide_secrets(safe[side].v[at[side]], c->out);
        kap_buf_addc(c->out, '\n');
    }
    kap_free(d.v);
    for (int i = 0; i < 2; i++) {
        kap_free(lines[i].v);
        kap_free(safe[i].v);
    }
}

/* Appends "KEY: BEFORE -> AFTER". Each value is redacted in the form "KEY=VALUE", because a secret is recognised by the
 * name in front of it. */
static void write_one_line_change(const struct diff_writer *c, const char *key, struct kap_str before,
                                  struct kap_str after)
{
    const struct kap_str both[] = { before, after };
    kap_buf_addf(c->out, "%s: ", key);
    for (int i = 0; i < 2; i++) {
        KAP_AUTO_BUF struct kap_buf pair = { 0 }, safe = { 0 };
        const size_t front = strlen(key) + 1;
        kap_buf_addf(&pair, "%s=", key);
        kap_buf_add(&pair, both[i]);
        kap_text_hide_secrets(kap_buf_str(&pair), &safe);
        kap_buf_adds(c->out, i ? " -> " : "");
        if (both[i].n)
            kap_buf_addn(c->out, safe.p + front, safe.n - front);
        else
            kap_buf_adds(c->out, "(none)");
    }
    kap_buf_addc(c->out, '\n');
}

static bool is_multiline(const struct kap_buf *text)
{
    return text->n && memchr(text->p, '\n', text->n);
}

/* Appends the change of one field, if its real values differ. */
static void compare_field(const struct diff_writer *c, const char *key, const struct value_pair *p)
{
    struct kap_buf real[2] = { 0 }, shown[2] = { 0 };
    for (int i = 0; i < 2; i++) {
        write_value(c, key, p->real[i], &real[i]);
        write_value(c, key, p->shown[i], &shown[i]);
    }
    if (!kap_str_eq(kap_buf_str(&real[0]), kap_buf_str(&real[1]))) {
        if (c->kind == KAP_DEFINITION_USER && strcmp(key, "hash") == 0)
            kap_buf_adds(c->out, "password: " KAP_AUDIT_HIDDEN "\n");
        else if (c->kind == KAP_DEFINITION_CONFIG && kap_str_is(kap_buf_str(&shown[1]), KAP_AUDIT_HIDDEN))
            kap_buf_addf(c->out, "%s: " KAP_AUDIT_HIDDEN "\n", key);
        else if (is_multiline(&shown[0]) || is_multiline(&shown[1]))
            write_line_diff(c, key, real, shown);
        else
            write_one_line_change(c, key, kap_buf_str(&shown[0]), kap_buf_str(&shown[1]));
    }
    for (int i = 0; i < 2; i++) {
        kap_buf_done(&real[i]);
        kap_buf_done(&shown[i]);
    }
}

/* Compares all fields that either version of an object has. The `options` of a handler or configuration override are
 * compared one by one, in a nested call with `are_options` set. No name among them counts as bookkeeping. */
static void compare_fields(const struct diff_writer *c, const struct value_pair *p, bool are_options)
{
    const char *key;
    json_t *v;
    json_auto_t *all = json_object();
    for (int i = 0; i < 2; i++)
        json_object_update(all, (json_t *)(uintptr_t)p->real[i]);
    json_object_foreach(all, key, v)
    {
        const struct value_pair field = get_field_pair(p, key);
        if (!are_options && strcmp(key, "options") == 0 &&
            (json_is_object(field.real[0]) || json_is_object(field.real[1])))
            compare_fields(c, &field, true);
        else if (are_options || !is_bookkeeping(key))
            compare_field(c, key, &field);
    }
}

void kap_audit_write_difference(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                                struct kap_str before, struct kap_str after, struct kap_buf *out)
{
    json_t *real[2] = { before.n ? json_loadb(before.p, before.n, 0, NULL) : NULL,
                        after.n ? json_loadb(after.p, after.n, 0, NULL) : NULL };
    json_t *shown[2] = { json_deep_copy(real[0]), json_deep_copy(real[1]) };
    kap_audit_hide_secrets(config, kind, id, shown);
    compare_fields(&(struct diff_writer){ kind, out },
                   &(struct value_pair){ { real[0], real[1] }, { shown[0], shown[1] } }, false);
    for (int i = 0; i < 2; i++) {
        json_decref(real[i]);
        json_decref(shown[i]);
    }
}
