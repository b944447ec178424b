/* Determines where an alert handler sends to, so that a recovery can go where its alert went (see destination.h). A
 * destination has two parts. Its address is a hash of the options that name the receiver. Its definition is the JSON
 * text {"kind": .., "options": {..}}, from which a handler can be created again. */
#include "alerts/notify/destination.h"

#include "alerts/notify/content/event_template.h"
#include "base/memory/mem.h"

#include <assert.h>
#include <strings.h>

/* The options that say who gets a notification, in all kinds of handlers. The first NKEYS are the keys of incident
 * services, and are hashed as rendered for the event. The others are hashed as written, because a template in a URL or
 * a name may contain the level or the message. */
static const char *const address_options[] = {
    "routing-key", "service-key",  "app-key",     "url",   "endpoint", "address",    "path",
    "workspace",   "channel",      "channel-url", "room",  "chat-id",  "token",      "user-key",
    "to",          "to-templates", "to-field",    "topic", "cluster",  "teams-list", "recipients-list",
};
enum { NKEYS = 3 };

/* Returns whether the property is one of the first `n` in `address_options`. */
static bool is_address_option(const struct kap_prop *p, size_t n)
{
    for (size_t i = 0; i < n && p->option; i++)
        if (strcmp(p->option, address_options[i]) == 0)
            return true;
    return false;
}

bool kap_destination_has_option(const struct kap_prop *p)
{
    const bool passes_on = p->option && (strcmp(p->option, "schedule") == 0 || strcmp(p->option, "topics") == 0);
    return passes_on || is_address_option(p, KAP_COUNT(address_options));
}

/* Returns the address of a property's value in a handler's options struct. */
static const void *get_field(const void *options, const struct kap_prop *p)
{
    return (const char *)options + p->offset;
}

static uint64_t add_hash(uint64_t hash, struct kap_str s)
{
    return hash * UINT64_C(0x9e3779b97f4a7c15) + kap_str_hash(s);
}

/* Returns the hash of the kind and the address options. `keys` is the same options struct with its templates
 * rendered. */
static uint64_t hash_address(const struct kap_handler_type *type, const void *options, const void *keys)
{
    uint64_t hash = kap_str_hash(kap_str(type->kind));
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END; p++) {
        if (!is_address_option(p, KAP_COUNT(address_options)))
            continue;
        const void *member = get_field(is_address_option(p, NKEYS) ? keys : options, p);
        const struct kap_strings *list = p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD ? member : NULL;
        if (p->kind == KAP_PROP_STRING)
            hash = add_hash(hash, *(const struct kap_str *)member);
        for (size_t i = 0; list && i < list->n; i++)
            hash = add_hash(hash, list->v[i]);
    }
    return hash;
}

uint64_t kap_destination_hash_account(const struct kap_handler *h)
{
    static const char *const options[] = { "url", "channel-url", "endpoint", "workspace", "token" };
    uint64_t hash = kap_str_hash(kap_str(h->type->kind));
    for (const struct kap_prop *p = h->type->props; p && p->kind != KAP_PROP_END; p++)
        for (size_t i = 0; p->kind == KAP_PROP_STRING && p->option && i < KAP_COUNT(options); i++)
            if (strcmp(p->option, options[i]) == 0)
                hash = add_hash(hash, *(const struct kap_str *)get_field(h->options, p));
    return hash;
}

uint64_t kap_contact_make_key(struct kap_str handler, struct kap_destination to)
{
    const char *slash = memchr(handler.p, '/', handler.n);
    assert(slash);
    const struct kap_str person = kap_strn(handler.p, (size_t)(slash - handler.p));
    return add_hash(kap_str_hash(person), to.options ? kap_sym_str(to.options) : handler);
}

bool kap_contacts_are_equal(const struct kap_handler *a, const struct kap_handler *b)
{
    return kap_is_contact(a->id) && kap_is_contact(b->id) &&
           kap_contact_make_key(a->id, a->destination) == kap_contact_make_key(b->id, b->destination);
}

static json_t *text_to_json(struct kap_str s)
{
    return json_stringn(s.n ? s.p : "", s.n);
}

static json_t *list_to_json(const struct kap_strings *list)
{
    json_t *ret = json_array();
    for (size_t i = 0; i < list->n; i++)
        json_array_append_new(ret, text_to_json(list->v[i]));
    return ret;
}

/* Returns the value of an option as JSON, or NULL if it is not set or has no plain field in the options struct. */
static json_t *value_to_json(const struct kap_prop *p, const void *member)
{
    switch (p->kind) {
    case KAP_PROP_STRING:
        return ((const struct kap_str *)member)->n ? text_to_json(*(const struct kap_str *)member) : NULL;
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: return ((const struct kap_strings *)member)->n ? list_to_json(member) : NULL;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: return json_boolean(*(const bool *)member);
    case KAP_PROP_INT:
    case KAP_PROP_DURATION: return *(const int64_t *)member ? json_integer(*(const int64_t *)member) : NULL;
    default: return NULL;
    }
}

/* Returns the options of a handler in a script as the JSON object that a definition would have. */
static json_t *options_to_json(const struct kap_handler *h)
{
    json_t *ret = json_object();
    for (const struct kap_prop *p = h->type->props; p && p->kind != KAP_PROP_END; p++) {
        json_t *value = p->option ? value_to_json(p, get_field(h->options, p)) : NULL;
        if (value)
            json_object_set_new(ret, p->option, value);
    }
    return ret;
}

/* Returns the JSON text of a definition, which the caller frees with free(). Takes over the reference `options`. */
static char *write_definition(const struct kap_handler *h, json_t *options)
{
    json_auto_t *definition = json_pack("{s:s, s:o}", "kind", h->type->kind, "options", options);
    if (kap_handler_has_groups(h))
        json_object_set_new(definition, "group", json_true());
    char *text = json_dumps(definition, JSON_COMPACT | JSON_SORT_KEYS);
    return text;
}

void kap_destination_set(struct kap_handler *h, const json_t *given)
{
    char *text = write_definition(h, json_is_object(given) ? json_deep_copy(given) : options_to_json(h));
    const bool is_pinned = kap_is_contact(h->id) || h->rules.deliver == KAP_DELIVER_INCIDENT;
    h->destination.address = hash_address(h->type, h->options, h->options);
    h->destination.options = is_pinned && text && !h->type->internal && !h->type->escalates ? kap_sym_c(text) : NULL;
    h->version = (uint32_t)kap_str_hash(kap_str(text ? text : ""));
    free(text);
}

struct kap_destination kap_destination_pin(const struct kap_handler *h, const json_t *given)
{
    const struct kap_handler without_rules = { .type = h->type };
    char *text = write_definition(&without_rules, json_is_object(given) ? json_deep_copy(given) : options_to_json(h));
    const struct kap_destination to = { h->destination.address, text ? kap_sym_c(text) : NULL };
    free(text);
    return to;
}

/* Returns a rendered key as a JSON string in which "{{" is escaped. The key is stored among options that are rendered
 * again. It may come from a tag, so it must not act as a template. */
static json_t *make_literal_json(struct kap_str s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < s.n; i++) {
        const bool opens = s.p[i] == '{' && i + 1 < s.n && s.p[i + 1] == '{';
        kap_buf_add(&text, opens ? KAP_STR("{{\"{{\"}}") : kap_strn(s.p + i, 1));
        i += opens;
    }
    return text_to_json(kap_buf_str(&text));
}

/* Sets an option, and removes its other spellings, since names of options ignore case. */
static void replace_option(json_t *options, const char *name, json_t *value)
{
    const char *key;
    json_t *v;
    void *next;
    json_object_foreach_safe(options, next, key, v)
    {
        if (strcasecmp(key, name) == 0)
            json_object_del(options, key);
    }
    json_object_set_new(options, name, value);
}

static json_t *parse_definition(const struct kap_sym *options)
{
    return json_loadb(options->s, options->n, JSON_ALLOW_NUL, NULL);
}

/* Returns the handler's definition with the keys replaced by their values in the options struct `rendered`. */
static const struct kap_sym *pin_rendered_keys(const struct kap_handler *h, const void *rendered)
{
    json_t *definition = parse_definition(h->destination.options);
    json_t *options = json_incref(json_object_get(definition, "options"));
    json_decref(definition);
    for (const struct kap_prop *p = h->type->props; p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_STRING && is_address_option(p, NKEYS))
            replace_option(options, p->option, make_literal_json(*(const struct kap_str *)get_field(rendered, p)));
    char *text = write_definition(h, options);
    const struct kap_sym *ret = text ? kap_sym_c(text) : h->destination.options;
    free(text);
    return ret;
}

struct kap_destination kap_destination_of(const struct kap_handler *h, const struct kap_event *ev,
                                          const struct kap_handler_env *env)
{
    if (!h->has_option_templates || !h->destination.options || kap_handler_has_groups(h))
        return h->destination;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const void *rendered;
    struct kap_error err;
    if (kap_options_render(h->type, h->options, ev, env, arena, &rendered, &err) != KAP_OK)
        return h->destination; /* The delivery will fail in the same way, and report it. */
    const uint64_t address = hash_address(h->type, h->options, rendered);
    return address == h->destination.address ? h->destination
                                             : (struct kap_destination){ address, pin_rendered_keys(h, rendered) };
}

/* The keys of the JSON text are sorted, so "group" comes first if it is there. */
bool kap_destination_has_groups(const struct kap_sym *options)
{
    return kap_str_has_prefix(kap_sym_str(options), KAP_STR("{\"group\":"));
}

const char *kap_destination_kind(const struct kap_sym *options, struct kap_arena *arena)
{
    json_auto_t *definition = parse_definition(options);
    const char *kind = json_string_value(json_object_get(definition, "kind"));
    kind = kap_arena_printf(arena, "%s", kind ? kind : "");
    return kind;
}

/* Returns the option `api-key` of a definition, in any spelling, or an empty string. */
static const char *find_api_key(json_t *definition)
{
    const char *name;
    json_t *value;
    json_object_foreach(json_object_get(definition, "options"), name, value)
    {
        if (strcasecmp(name, "api-key") == 0 && json_is_string(value))
            return json_string_value(value);
    }
    return "";
}

bool kap_destinations_have_same_api_key(const struct kap_sym *a, const struct kap_sym *b)
{
    if (a == b || !a || !b)
        return a == b;
    json_auto_t *first = parse_definition(a);
    json_auto_t *second = parse_definition(b);
    return strcmp(find_api_key(first), find_api_key(second)) == 0;
}

enum kap_status kap_destination_open(const struct kap_sym *options, const struct kap_handler_type *type,
                                     struct kap_str id, const struct kap_handler_env *env, struct kap_handler **ret,
                                     struct kap_error *err)
{
    KAP_AUTO_FREE char *name = kap_strndup(id.p, id.n);
    json_auto_t *definition = parse_definition(options);
    char none[] = "";
    const struct kap_handler_spec spec = {
        .topic = none, .id = name, .kind = none, .match = none, .options = json_object_get(definition, "options")
    };
    return kap_handler_new(type, &spec, env, ret, err);
}
