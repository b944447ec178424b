/* The tree mode of the JSON writer, in which the writer builds jansson values in place of text. base/encoding/json.h
 * declares the kap_json_tree_ functions. A caller begins with kap_json_tree_init(), and gets the result from
 * kap_json_tree_done(). In between, json.c calls the other functions for each key, value and container. This file also
 * has kap_json_set_time() of base/encoding/json_member.h, which sets a member of an object to an RFC 3339 time.
 *
 * Callers can also write raw JSON text with kap_json_raw(). That text collects in the tree's `text` buffer, and is
 * parsed and inserted before the next key or value. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

#include <math.h>

/* Parses and clears the collected raw text, which must be one complete value. Returns JSON null if it is invalid. */
static json_t *parse_raw_text(struct kap_json_tree *t)
{
    json_t *v = json_loadb(t->text.p, t->text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    kap_buf_reset(&t->text);
    return v ? v : json_null();
}

/* Inserts `v` into the open object (under the current key) or array, or makes it the root. Takes over the reference. */
static void insert_value(struct kap_json *j, json_t *v)
{
    struct kap_json_tree *t = j->tree;
    json_t *container = t->open[j->depth];
    if (json_is_object(container)) {
        json_object_setn_new_nocheck(container, t->key.p ? t->key.p : "", t->key.n, v);
    } else if (container) {
        json_array_append_new(container, v);
    } else {
        json_decref(t->root);
        t->root = v;
    }
}

/* Inserts any collected raw text as a value. */
void kap_json_tree_sync(struct kap_json *j)
{
    if (j->tree->text.n)
        insert_value(j, parse_raw_text(j->tree));
}

void kap_json_tree_add(struct kap_json *j, json_t *v)
{
    kap_json_tree_sync(j);
    insert_value(j, v);
}

void kap_json_tree_open(struct kap_json *j, json_t *container)
{
    kap_json_tree_add(j, container);
    j->tree->open[++j->depth] = container;
}

void kap_json_tree_close(struct kap_json *j)
{
    kap_json_tree_sync(j);
    j->depth--;
}

void kap_json_tree_key(struct kap_json *j, struct kap_str key)
{
    kap_json_tree_sync(j);
    kap_buf_reset(&j->tree->key);
    kap_buf_add(&j->tree->key, key);
}

/* Returns a new JSON string. Invalid UTF-8 is replaced with U+FFFD, as in the text mode. */
json_t *kap_json_tree_str(struct kap_str s)
{
    json_t *v = json_stringn(s.n ? s.p : "", s.n);
    if (v)
        return v;
    KAP_AUTO_BUF struct kap_buf text = { 0 }; /* jansson has rejected invalid UTF-8, so escape the text and parse it. */
    kap_json_escape(&text, s, false);
    return json_loadb(text.p, text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
}

/* Returns a new JSON number. A number without a fraction becomes an integer, as it would if it were written as text and
 * parsed. */
json_t *kap_json_tree_f64(double f)
{
    const bool is_integer = trunc(f) == f && fabs(f) < 0x1p63;
    return is_integer ? json_integer((json_int_t)f) : json_real(f);
}

void kap_json_tree_init(struct kap_json *j, struct kap_json_tree *t)
{
    *t = (struct kap_json_tree){ .root = NULL };
    kap_json_init(j, &t->text, false);
    j->tree = t;
}

json_t *kap_json_tree_done(struct kap_json *j)
{
    struct kap_json_tree *t = j->tree;
    kap_json_tree_sync(j);
    kap_buf_done(&t->key);
    kap_buf_done(&t->text);
    return t->root;
}

void kap_json_set_time(json_t *object, const char *key, int64_t time_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_time_rfc3339nano(&text, time_ns);
    json_object_set_new(object, key, json_stringn(text.p, text.n));
}
