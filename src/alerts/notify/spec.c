/* Reads and writes the JSON definition of a topic handler, and reads its options (see spec.h). Many error messages name
 * Go types, because they are those of Kapacitor 1.5.7, which tools may parse. */
#include "alerts/notify/spec.h"

#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/time_input.h"
#include "lang/pipeline/bind.h"

#include <yaml.h>

void kap_handler_spec_done(struct kap_handler_spec *s)
{
    kap_free(s->topic);
    kap_free(s->id);
    kap_free(s->kind);
    kap_free(s->match);
    kap_free(s->title);
    kap_free(s->text);
    json_decref(s->options);
    *s = (struct kap_handler_spec){ 0 };
}

/* Fails with the message of Go's JSON decoder for a member of the wrong type. */
static enum kap_status fail_wrong_type(const char *key, const json_t *v, const char *type, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "json: cannot unmarshal %s into Go struct field HandlerSpec.%s of type %s",
                    kap_json_type(v), key, type);
}

static enum kap_status read_text_member(const char *key, const json_t *v, char **ret, struct kap_error *err)
{
    if (json_is_null(v))
        return KAP_OK;
    if (!json_is_string(v))
        return fail_wrong_type(key, v, "string", err);
    kap_free(*ret);
    *ret = kap_strndup(json_string_value(v), json_string_length(v));
    return KAP_OK;
}

#define MAX_CONCURRENCY 1000

/* Reads "concurrency" or "rate-limit". */
static enum kap_status read_limit(struct kap_handler_spec *s, const char *key, const json_t *v, struct kap_error *err)
{
    if (strcasecmp(key, "concurrency") == 0) {
        if (!json_is_integer(v) || json_integer_value(v) < 0 || json_integer_value(v) > MAX_CONCURRENCY)
            return kap_fail(err, KAP_EINVAL, "handler spec: \"concurrency\" must be an integer from 0 to %d",
                            MAX_CONCURRENCY);
        s->concurrency = (unsigned)json_integer_value(v);
        return KAP_OK;
    }
    if (!json_is_number(v) || json_number_value(v) < 0)
        return kap_fail(err, KAP_EINVAL, "handler spec: \"rate-limit\" must be a number of attempts per second");
    s->rate_limit = json_number_value(v);
    return KAP_OK;
}

static enum kap_status read_member(struct kap_handler_spec *s, const char *key, json_t *v, struct kap_error *err)
{
    static const char *const known[] = {
        "id",      "topic",           "kind",       "match",    "title", "text",
        "options", "concurrency",     "rate-limit", "deliver",  "hours", "zone",
        "repeat",  "ignore-silences", "always-end", "fallback", "group", "acknowledgements",
        "threads", "receiver"
    };
    char **const texts[] = { &s->id, &s->topic, &s->kind, &s->match, &s->title, &s->text };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        if (strcasecmp(key, known[i]) == 0)
            return read_text_member(key, v, texts[i], err);
    if (strcasecmp(key, "options") == 0) {
        if (!json_is_object(v) && !json_is_null(v))
            return fail_wrong_type(key, v, "map[string]interface {}", err);
        json_decref(s->options);
        s->options = json_incref(v);
        return KAP_OK;
    }
    if (strcasecmp(key, "concurrency") == 0 || strcasecmp(key, "rate-limit") == 0)
        return read_limit(s, key, v, err);
    enum kap_status status;
    if (kap_handler_rule_read(&s->rules, key, v, &status, err))
        return status;
    if (strcasecmp(key, "link") == 0) /* This is accepted so that responses of the API can be sent back to it. */
        return KAP_OK;
    const int near = kap_closest(key, known, KAP_COUNT(known));
    if (near >= 0)
        return kap_fail(err, KAP_EINVAL, "handler spec: unknown member \"%s\", did you mean \"%s\"?", key, known[near]);
    return kap_fail(err, KAP_EINVAL, "handler spec: unknown member \"%s\"", key);
}

enum kap_status kap_handler_spec_read(const json_t *json, const char *topic, struct kap_handler_spec *ret,
                                      struct kap_error *err)
{
    if (!json_is_object(json))
        return kap_fail(err, KAP_EINVAL, "json: cannot unmarshal %s into Go value of type alert.HandlerSpec",
                        kap_json_type(json));
    struct kap_handler_spec s = { .topic = kap_strdup(topic ? topic : ""),
                                  .id = kap_strdup(""),
                                  .kind = kap_strdup(""),
                                  .match = kap_strdup(""),
                                  .options = json_null() };
    const char *key;
    json_t *v;
    void *it = json_object_iter((json_t *)(uintptr_t)json);
    for (; it; it = json_object_iter_next((json_t *)(uintptr_t)json, it)) {
        key = json_object_iter_key(it);
        v = json_object_iter_value(it);
        const enum kap_status status = read_member(&s, key, v, err);
        if (status != KAP_OK) {
            kap_handler_spec_done(&s);
            return status;
        }
    }
    if (s.rules.repeat_ns && s.rules.repeat_ns < KAP_MINUTE && !s.rules.group.interval_ns) {
        kap_handler_spec_done(&s);
        return KAP_FAIL_AT_KEY(err, "repeat",
                               "handler spec: \"repeat\" must be at least a minute, unless the handler has a group");
    }
    if (topic) {
        kap_free(s.topic);
        s.topic = kap_strdup(topic);
    }
    *ret = s;
    return KAP_OK;
}

/* Returns whether an ID is not empty, and has only letters of any script, digits, '-', '.' and '_'. */
static bool is_valid_id(const char *s)
{
    struct kap_str rest = kap_str(s);
    if (rest.n == 0)
        return false;
    while (rest.n) {
        uint32_t rune;
        const size_t n = kap_utf8_decode(rest.p, rest.n, &rune);
        if (n == 0)
            return false;
        const bool ascii_word = (rune >= '0' && rune <= '9') || ((rune | 0x20) >= 'a' && (rune | 0x20) <= 'z') ||
                                rune == '-' || rune == '.' || rune == '_';
        if (rune < 0x80 ? !ascii_word : rune < 0xaa)
            return false;
        rest.p += n;
        rest.n -= n;
    }
    return true;
}

enum kap_status kap_handler_spec_check(const struct kap_handler_spec *s, struct kap_error *err)
{
    if (!is_valid_id(s->topic))
        return KAP_FAIL_AT_KEY(err, "topic",
                               "invalid handler spec: handler topic must contain only letters, numbers, "
                               "'-', '.' and '_'. \"%s\"",
                               s->topic);
    if (!is_valid_id(s->id))
        return KAP_FAIL_AT_KEY(err, "id",
                               "invalid handler spec: handler ID must contain only letters, numbers, "
                               "'-', '.' and '_'. \"%s\"",
                               s->id);
    if (!*s->kind)
        return kap_fail(err, KAP_EINVAL, "invalid handler spec: handler Kind must not be empty");
    return KAP_OK;
}

static void write_tree(const json_t *v, struct kap_json *j)
{
    switch (json_typeof(v)) {
    case JSON_OBJECT: {
        kap_json_object(j);
        void *it = json_object_iter((json_t *)(uintptr_t)v);
        for (; it; it = json_object_iter_next((json_t *)(uintptr_t)v, it)) {
            kap_json_key(j, json_object_iter_key(it));
            write_tree(json_object_iter_value(it), j);
        }
        kap_json_object_end(j);
        return;
    }
    case JSON_ARRAY:
        kap_json_array(j);
        for (size_t i = 0; i < json_array_size(v); i++)
            write_tree(json_array_get(v, i), j);
        kap_json_array_end(j);
        return;
    case JSON_STRING: kap_json_str(j, kap_strn(json_string_value(v), json_string_length(v))); return;
    case JSON_INTEGER: kap_json_i64(j, json_integer_value(v)); return;
    case JSON_REAL: kap_json_f64(j, json_real_value(v)); return;
    case JSON_TRUE:
    case JSON_FALSE: kap_json_bool(j, json_is_true(v)); return;
    case JSON_NULL: break;
    }
    kap_json_null(j);
}

void kap_handler_spec_json(const struct kap_handler_spec *s, struct kap_json *j)
{
    KAP_AUTO_BUF struct kap_buf href = { 0 };
    kap_buf_adds(&href, "/kapacitor/v1/alerts/topics/");
    kap_link_escape(&href, kap_str(s->topic));
    kap_buf_adds(&href, "/handlers/");
    kap_link_escape(&href, kap_str(s->id));
    kap_json_object(j);
    kap_json_member_object(j, "link");
    kap_json_member_cstr(j, "rel", "self");
    kap_json_member_cstr(j, "href", href.p);
    kap_json_object_end(j);
    kap_json_member_cstr(j, "id", s->id);
    kap_json_member_cstr(j, "kind", s->kind);
    kap_json_key(j, "options");
    write_tree(s->options, j);
    kap_json_member_cstr(j, "match", s->match);
    if (s->concurrency)
        kap_json_member_i64(j, "concurrency", s->concurrency);
    if (s->rate_limit > 0)
        kap_json_member_f64(j, "rate-limit", s->rate_limit);
    kap_handler_rules_json(&s->rules, j);
    if (kap_str(s->title).n)
        kap_json_member_cstr(j, "title", s->title);
    if (kap_str(s->text).n)
        kap_json_member_cstr(j, "text", s->text);
    kap_json_object_end(j);
}

/* --- Options --- */

/* Returns the name of the Go type that a JSON value is decoded into. */
static const char *get_go_type(const json_t *v)
{
    switch (json_typeof(v)) {
    case JSON_OBJECT: return "map[string]interface {}";
    case JSON_ARRAY: return "[]interface {}";
    case JSON_STRING: return "string";
    case JSON_INTEGER:
    case JSON_REAL: return "float64";
    case JSON_TRUE:
    case JSON_FALSE: return "bool";
    case JSON_NULL: break;
    }
    return "<nil>";
}

enum kap_status kap_option_type_error(struct kap_error *err, const char *key, const char *expected, const json_t *got)
{
    return kap_fail(err, KAP_EINVAL, "'%s' expected type '%s', got unconvertible type '%s'", key, expected,
                    get_go_type(got));
}

/* Returns "map", "slice", or the Go name of a scalar type. */
static const char *get_go_kind(const json_t *v)
{
    return json_is_object(v) ? "map" : json_is_array(v) ? "slice" : get_go_type(v);
}

enum kap_status kap_option_no_list(struct kap_error *err, const char *key, const json_t *got)
{
    return kap_fail(err, KAP_EINVAL, "'%s': source data must be an array or slice, got %s", key, get_go_kind(got));
}

static struct kap_str copy_json_string(const json_t *v, struct kap_arena *arena)
{
    return v ? kap_arena_str(arena, kap_strn(json_string_value(v), json_string_length(v))) : KAP_STR("");
}

enum kap_status kap_option_item(const char *key, const json_t *list, size_t i, const char *const *names,
                                struct kap_str *ret, struct kap_arena *arena, struct kap_error *err)
{
    const json_t *item = json_array_get(list, i);
    if (!json_is_object(item))
        return kap_fail(err, KAP_EINVAL, "'%s[%zu]' expected a map, got '%s'", key, i, get_go_kind(item));
    size_t known = 0;
    for (size_t k = 0; names[k]; k++) {
        const json_t *v = json_object_get(item, names[k]);
        if (v && !json_is_string(v))
            return kap_fail(err, KAP_EINVAL, "'%s[%zu].%s' expected type 'string', got unconvertible type '%s'", key, i,
                            names[k], get_go_type(v));
        known += v != NULL;
        ret[k] = copy_json_string(v, arena);
    }
    void *it = json_object_iter((json_t *)(uintptr_t)item);
    for (; it && known < json_object_size(item); it = json_object_iter_next((json_t *)(uintptr_t)item, it)) {
        size_t k = 0;
        while (names[k] && strcmp(names[k], json_object_iter_key(it)) != 0)
            k++;
        if (!names[k])
            return kap_fail(err, KAP_EINVAL, "'%s[%zu]' has invalid keys: %s", key, i, json_object_iter_key(it));
    }
    return KAP_OK;
}

static enum kap_status set_strings(const struct kap_prop *prop, struct kap_strings *to, struct kap_arena *arena,
                                   const json_t *v, struct kap_error *err)
{
    const char *key = prop->option;
    if (!json_is_array(v))
        return kap_option_no_list(err, key, v);
    const size_t n = json_array_size(v);
    struct kap_str *strings = KAP_ARENA_ARRAY(arena, struct kap_str, n + 1);
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_array_get(v, i);
        if (!json_is_string(item))
            return kap_option_type_error(err, kap_arena_printf(arena, "%s[%zu]", key, i), "string", item);
        strings[i] = kap_prop_text(prop, copy_json_string(item, arena), arena);
    }
    to->v = strings;
    to->n = n;
    return KAP_OK;
}

/* Reads an option that is a JSON object. Passes each key and value to the property's own setter, as a call in a script
 * would. */
static enum kap_status set_entries(const struct kap_prop *prop, void *at, struct kap_arena *arena, const json_t *v,
                                   struct kap_error *err)
{
    if (!json_is_object(v))
        return kap_fail(err, KAP_EINVAL, "'%s' expected a map, got '%s'", prop->option, get_go_kind(v));
    void *it = json_object_iter((json_t *)(uintptr_t)v);
    for (; it; it = json_object_iter_next((json_t *)(uintptr_t)v, it)) {
        const json_t *item = json_object_iter_value(it);
        const char *entry = kap_arena_printf(arena, "%s[%s]", prop->option, json_object_iter_key(it));
        struct kap_value value;
        if (json_is_string(item))
            value = kap_value_s(kap_prop_text(prop, copy_json_string(item, arena), arena));
        else if (json_is_boolean(item))
            value = kap_value_b(json_is_true(item));
        else if (json_is_integer(item))
            value = kap_value_i(json_integer_value(item));
        else if (json_is_real(item))
            value = kap_value_f(json_real_value(item));
        else
            return kap_option_type_error(err, entry, "string", item);
        const struct kap_arg args[] = {
            { .kind = KAP_ARG_VALUE, .value = kap_value_s(kap_str(json_object_iter_key(it))) },
            { .kind = KAP_ARG_VALUE, .value = value },
        };
        if (prop->set(at, arena, args, KAP_COUNT(args), err) != KAP_OK)
            return json_is_string(item) ? kap_wrap(err, "'%s'", prop->option)
                                        : kap_option_type_error(err, entry, "string", item);
    }
    return KAP_OK;
}

/* Reads a duration that is given as a text, as in handler files. Returns false if `v` is none. Kapacitor 1.5.7 refuses
 * a text for the interval of an aggregate, and the recorded cases require that. */
static bool read_duration_text(const struct kap_prop *prop, const json_t *v, int64_t *ret_ns)
{
    return prop->kind == KAP_PROP_DURATION && json_is_string(v) && strcmp(prop->option, "interval") != 0 &&
           kap_parse_typed_duration(kap_json_text(v), ret_ns, NULL) == KAP_OK;
}

/* Reads a JSON value into the field `at`, by the kind of its property. */
static enum kap_status set_option(const struct kap_prop *prop, void *at, struct kap_arena *arena, const json_t *v,
                                  struct kap_error *err)
{
    switch (prop->kind) {
    case KAP_PROP_INT:
    case KAP_PROP_DURATION:
        if (read_duration_text(prop, v, at))
            return KAP_OK;
        if (!json_is_number(v))
            return kap_option_type_error(err, prop->option, prop->kind == KAP_PROP_INT ? "int" : "time.Duration", v);
        *(int64_t *)at = json_is_integer(v) ? json_integer_value(v) : (int64_t)json_real_value(v);
        return KAP_OK;
    case KAP_PROP_FLOAT:
        if (!json_is_number(v))
            return kap_option_type_error(err, prop->option, "float64", v);
        *(double *)at = json_number_value(v);
        return KAP_OK;
    case KAP_PROP_STRING:
        if (!json_is_string(v))
            return kap_option_type_error(err, prop->option, "string", v);
        *(struct kap_str *)at = kap_prop_text(prop, copy_json_string(v, arena), arena);
        return KAP_OK;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG:
        if (!json_is_boolean(v))
            return kap_option_type_error(err, prop->option, "bool", v);
        *(bool *)at = json_is_true(v);
        return KAP_OK;
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: return set_strings(prop, at, arena, v, err);
    case KAP_PROP_CALL: return set_entries(prop, at, arena, v, err);
    case KAP_PROP_END:
    case KAP_PROP_LAMBDA:
    case KAP_PROP_VALUES: break;
    }
    return kap_fail(err, KAP_EINVAL, "'%s' cannot be given in a handler file", prop->option);
}

/* Reads one option, by the type's own function or else by its table. Returns KAP_ENOTFOUND if the key is unknown. */
static enum kap_status read_option(const struct kap_handler_type *type, const char *key, const json_t *v, void *options,
                                   struct kap_arena *arena, struct kap_error *err)
{
    if (type->option) {
        const enum kap_status status = type->option(options, arena, key, v, err);
        if (status != KAP_ENOTFOUND)
            return status;
    }
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END; p++) {
        if (p->option && kap_bind_key_is(kap_str(key), p->option))
            return json_is_null(v) ? KAP_OK : set_option(p, (char *)options + p->offset, arena, v, err);
    }
    return KAP_ENOTFOUND;
}

struct string_list {
    char **v; /* The list owns the array and the strings. */
    size_t n, cap;
};

static void add_text(struct string_list *all, const char *text)
{
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = kap_strdup(text);
}

static int compare_strings(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Appends the strings sorted and with `separator` between them, and frees the list. */
static void join_texts(struct string_list *all, const char *separator, struct kap_buf *out)
{
    if (all->n > 1)
        qsort(all->v, all->n, sizeof *all->v, compare_strings);
    for (size_t i = 0; i < all->n; i++) {
        kap_buf_addf(out, "%s%s", i ? separator : "", all->v[i]);
        kap_free(all->v[i]);
    }
    kap_free(all->v);
}

enum kap_status kap_handler_options_read(const struct kap_handler_type *type, const json_t *json, void *options,
                                         struct kap_arena *arena, struct kap_error *err)
{
    if (!json || json_is_null(json))
        return KAP_OK;
    KAP_AUTO_BUF struct kap_buf text = { .max = 1024 }, keys = { .max = 512 };
    struct string_list messages = { 0 }, unknown = { 0 };
    void *it = json_object_iter((json_t *)(uintptr_t)json);
    for (; it; it = json_object_iter_next((json_t *)(uintptr_t)json, it)) {
        struct kap_error e;
        const char *key = json_object_iter_key(it);
        const enum kap_status status = read_option(type, key, json_object_iter_value(it), options, arena, &e);
        if (status == KAP_ENOTFOUND)
            add_text(&unknown, key);
        else if (status != KAP_OK)
            add_text(&messages, e.msg);
    }
    if (unknown.n) {
        kap_buf_adds(&keys, "'' has invalid keys: ");
        join_texts(&unknown, ", ", &keys);
        add_text(&messages, keys.p);
    }
    const size_t n = messages.n;
    if (n == 0)
        return KAP_OK;
    join_texts(&messages, "\n* ", &text);
    char shown[64];
    snprintf(shown, sizeof shown, "%s.HandlerConfig", type->kind);
    return kap_fail(err, KAP_EINVAL, "failed to decode options into *%s: %zu error(s) decoding:\n\n* %s",
                    type->options_shown ? type->options_shown : shown, n, text.p);
}

const char *kap_handler_suggest_option(const struct kap_handler_type *type, const json_t *options)
{
    const char *names[64];
    int n = 0;
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END && n < (int)KAP_COUNT(names); p++)
        if (p->option)
            names[n++] = p->option;
    void *it = json_object_iter((json_t *)(uintptr_t)options);
    for (; it; it = json_object_iter_next((json_t *)(uintptr_t)options, it)) {
        const char *key = json_object_iter_key(it);
        if (strlen(key) <= 4) /* Such a key is too short to be compared for similarity. */
            continue;
        const int near = kap_closest(key, names, (size_t)n);
        if (near >= 0 && !kap_bind_key_is(kap_str(key), names[near]))
            return names[near];
    }
    return NULL;
}
