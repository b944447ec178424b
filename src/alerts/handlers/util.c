/* Implements the helpers that the alert handlers share, which util.h describes: rendering templates into JSON, building
 * the bodies of requests, and reading arguments and key/value options. */
#include "alerts/handlers/util.h"

#include "alerts/notify/spec.h"
#include "base/encoding/percent.h"
#include "base/numbers/number.h"

/* --- Templates --- */

enum kap_status kap_render_member(const struct kap_rendering *r, const char *key, struct kap_str text, size_t max)
{
    struct kap_str s;
    KAP_TRY(kap_event_render(key, text, r->ev, r->env, r->arena, &s, r->err));
    kap_json_member_str(r->j, key, kap_cut(s, max, r->arena));
    return KAP_OK;
}

enum kap_status kap_render_pairs(const struct kap_rendering *r, const struct kap_pairs *p)
{
    for (size_t i = 0; i < p->n; i++) {
        if (p->v[i].value.type == KAP_STRING && !p->v[i].is_json) {
            KAP_TRY(kap_render_member(r, p->v[i].key.p, p->v[i].value.s, SIZE_MAX));
            continue;
        }
        kap_json_keyn(r->j, p->v[i].key);
        kap_pair_json(&p->v[i], r->j);
    }
    return KAP_OK;
}

enum kap_status kap_templates_check(const void *options, const struct kap_prop *props, struct kap_error *err)
{
    for (const struct kap_prop *p = props; p->kind != KAP_PROP_END; p++) {
        const char *name = p->name && p->kind != KAP_PROP_STRINGS_ADD ? p->name : p->option;
        const void *at = (const char *)options + p->offset;
        const struct kap_strings *texts = at;
        const struct kap_pairs *pairs = at;
        if (!p->is_template)
            continue;
        if (p->kind == KAP_PROP_STRING)
            KAP_TRY(kap_event_render_check(name, *(const struct kap_str *)at, err));
        for (size_t i = 0; (p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD) && i < texts->n; i++)
            KAP_TRY(kap_event_render_check(name, texts->v[i], err));
        for (size_t i = 0; p->kind == KAP_PROP_CALL && i < pairs->n; i++)
            if (pairs->v[i].value.type == KAP_STRING)
                KAP_TRY(kap_event_render_check(pairs->v[i].key.p, pairs->v[i].value.s, err));
    }
    return KAP_OK;
}

/* --- Request bodies --- */

struct kap_str kap_event_body(const struct kap_event *ev, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_event_json(ev, &j);
    kap_buf_addc(&b, '\n');
    return kap_arena_str(arena, kap_buf_str(&b));
}

const char **kap_json_headers(struct kap_arena *arena, const char *extra)
{
    const char **v = KAP_ARENA_ARRAY(arena, const char *, 3);
    v[0] = "Content-Type: application/json";
    v[1] = extra;
    return v;
}

void kap_props_init_strings(void *object, const struct kap_prop *props)
{
    for (; props->kind != KAP_PROP_END; props++)
        if (props->kind == KAP_PROP_STRING)
            *(struct kap_str *)((char *)object + props->offset) = KAP_STR("");
}

void kap_json_texts(struct kap_json *j, const char *key, struct kap_strings s)
{
    kap_json_member_array(j, key);
    for (size_t i = 0; i < s.n; i++)
        kap_json_str(j, s.v[i]);
    kap_json_array_end(j);
}

struct kap_str kap_event_data_text(const struct kap_event *ev, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_event_data_json(ev, &j);
    return kap_arena_str(arena, kap_buf_str(&b));
}

struct kap_json *kap_body_begin(struct kap_body *b)
{
    b->text = (struct kap_buf){ 0 };
    kap_json_init(&b->j, &b->text, false);
    kap_json_object(&b->j);
    return &b->j;
}

enum kap_status kap_body_make_request(struct kap_body *b, struct kap_arena *arena, struct kap_str url,
                                      struct kap_http_out *ret)
{
    kap_json_object_end(&b->j);
    kap_buf_addc(&b->text, '\n');
    ret->url = url;
    ret->body = kap_arena_str(arena, kap_buf_str(&b->text));
    ret->headers = kap_json_headers(arena, NULL);
    return KAP_OK;
}

void kap_cleanup_body(struct kap_body *b)
{
    kap_buf_done(&b->text);
}

void kap_body_replace(struct kap_http_out *out, const json_t *tree, struct kap_arena *arena)
{
    char *text = json_dumps(tree, JSON_COMPACT);
    out->body = kap_arena_str(arena, kap_str(text ? text : ""));
    free(text);
}

struct kap_str kap_url_join(struct kap_arena *arena, struct kap_str url, struct kap_str segment)
{
    while (url.n && url.p[url.n - 1] == '/')
        url.n--;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_add(&b, url);
    if (segment.n)
        kap_buf_addc(&b, '/');
    kap_percent_encode(&b, segment, KAP_URL_UNRESERVED "$&+,/:;=@", 0);
    return kap_arena_str(arena, kap_buf_str(&b));
}

/* --- Method arguments and key/value pairs --- */

enum kap_status kap_arg_text(struct kap_str *ret, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                             size_t i, const char *method, struct kap_error *err)
{
    if (i >= nargs)
        return kap_fail(err, KAP_EINVAL, "%s expects a string as argument %zu", method, i + 1);
    if (args[i].kind != KAP_ARG_VALUE || args[i].value.type != KAP_STRING)
        return kap_fail(err, KAP_EINVAL, "argument %zu of %s must be a string", i + 1, method);
    *ret = kap_arena_str(arena, args[i].value.s);
    return KAP_OK;
}

enum kap_status kap_arg_texts(struct kap_strings *ret, struct kap_arena *arena, const struct kap_arg *args,
                              size_t nargs, size_t first, const char *method, struct kap_error *err)
{
    const size_t n = nargs > first ? nargs - first : 0;
    struct kap_str *v = KAP_ARENA_ARRAY(arena, struct kap_str, n + 1);
    for (size_t i = 0; i < n; i++)
        KAP_TRY(kap_arg_text(&v[i], arena, args, nargs, first + i, method, err));
    ret->v = v;
    ret->n = n;
    return KAP_OK;
}

struct kap_pair *kap_pairs_set(struct kap_pairs *p, struct kap_arena *arena, struct kap_str key, struct kap_value value)
{
    if (value.type == KAP_STRING)
        value.s = kap_arena_str(arena, value.s);
    const size_t at = kap_names_add(&p->keys, arena, key);
    if (at == p->n) {
        p->v = KAP_ARENA_GROW(arena, p->v, p->n);
        p->n++;
    }
    p->v[at] = (struct kap_pair){ .key = p->keys.v[at], .value = value };
    return &p->v[at];
}

/* Adds a pair from the two arguments (key, value) of a property. The value must be a string or, unless `is_text_only`
 * is set, a number or boolean. */
static enum kap_status add_pair(struct kap_pairs *p, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                bool is_text_only, struct kap_error *err)
{
    if (nargs != 2 || args[0].kind != KAP_ARG_VALUE || args[0].value.type != KAP_STRING)
        return kap_fail(err, KAP_EINVAL, "expects a key and a value");
    const enum kap_type type = args[1].kind == KAP_ARG_VALUE ? args[1].value.type : KAP_MISSING;
    const bool is_valid_type = type == KAP_STRING ||
                               (!is_text_only && (type == KAP_INT || type == KAP_FLOAT || type == KAP_BOOL));
    if (!is_valid_type)
        return kap_fail(err, KAP_EINVAL, "the value of '%.*s' must be a string%s", KAP_STR_ARG(args[0].value.s),
                        is_text_only ? "" : ", number or boolean");
    kap_pairs_set(p, arena, args[0].value.s, args[1].value);
    return KAP_OK;
}

enum kap_status kap_pairs_add(void *pairs, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                              struct kap_error *err)
{
    return add_pair(pairs, arena, args, nargs, false, err);
}

enum kap_status kap_pairs_add_text(void *pairs, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                   struct kap_error *err)
{
    return add_pair(pairs, arena, args, nargs, true, err);
}

/* Converts a JSON value to the value of a pair. An array, an object or null becomes a string with its JSON text, and
 * sets `is_json`. */
static struct kap_value convert_json_value(const json_t *v, struct kap_arena *arena, bool *is_json)
{
    *is_json = false;
    if (json_is_integer(v))
        return kap_value_i(json_integer_value(v));
    if (json_is_real(v))
        return kap_value_f(json_real_value(v));
    if (json_is_boolean(v))
        return kap_value_b(json_is_true(v));
    if (json_is_string(v))
        return kap_value_s(kap_strn(json_string_value(v), json_string_length(v)));
    *is_json = true;
    char *text = json_dumps(v, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    const struct kap_value value = kap_value_s(kap_arena_str(arena, kap_str(text)));
    free(text);
    return value;
}

enum kap_status kap_pairs_add_object(struct kap_pairs *pairs, struct kap_arena *arena, const json_t *object)
{
    void *it = json_object_iter((json_t *)(uintptr_t)object);
    for (; it; it = json_object_iter_next((json_t *)(uintptr_t)object, it)) {
        bool is_json;
        const struct kap_value value = convert_json_value(json_object_iter_value(it), arena, &is_json);
        kap_pairs_set(pairs, arena, kap_str(json_object_iter_key(it)), value)->is_json = is_json;
    }
    return KAP_OK;
}

void kap_pair_json(const struct kap_pair *p, struct kap_json *j)
{
    if (p->is_json)
        kap_json_raw(j, p->value.s);
    else if (p->value.type == KAP_INT)
        kap_json_i64(j, p->value.i);
    else if (p->value.type == KAP_FLOAT)
        kap_json_f64(j, p->value.f);
    else if (p->value.type == KAP_BOOL)
        kap_json_bool(j, p->value.b);
    else
        kap_json_str(j, p->value.s);
}

void kap_pair_text(const struct kap_pair *p, struct kap_buf *out)
{
    if (p->value.type == KAP_INT)
        kap_number_i64(out, p->value.i);
    else if (p->value.type == KAP_FLOAT)
        kap_number_format(out, p->value.f, 'g', -1);
    else if (p->value.type == KAP_BOOL)
        kap_buf_adds(out, p->value.b ? "true" : "false");
    else
        kap_buf_add(out, p->value.s);
}
