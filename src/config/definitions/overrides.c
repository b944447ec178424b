/* Implements config/definitions/overrides.h, the changes of the configuration through the API. An update is first tried
 * on a copy of the configuration, and stored only if the result is valid. Whenever a stored override changes, on any
 * member, the configuration is rebuilt from the base and all overrides, and published by an atomic pointer. */
#include "config/definitions/overrides.h"

#include "base/encoding/json.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"

#include <ctype.h>
#include <jansson.h>
#include <stdatomic.h>

/* Each change leaves a whole configuration in memory, as other threads may still read it. */
#define MAX_OVERRIDES 1000

struct kap_overrides {
    struct kap_overrides_options opt;
    /* Serialises the updates of this member. */
    kap_mutex change_lock;
    /* The configuration in effect, and the one without overrides. */
    _Atomic(const struct kap_config *) current, base;
    /* The catalog has the entry KAP_CLASSIC_TEXTS_ID, or KAP_NOTIFYING_MENTIONS_ID. */
    atomic_bool has_classic_entry, has_mentions_entry;
    /* All configurations that were built or passed in by a reload. They are freed with this object. Only the control
     * loop uses the array. */
    struct kap_config **owned;
    size_t nowned, owned_cap;
};

static const struct kap_config *get_base(const struct kap_overrides *o)
{
    return atomic_load(&o->base);
}

/* --- Reading the stored overrides --- */

/* One override. It is stored as {"create": BOOL, "options": {..}}, where "create" says that it adds an element. */
struct stored_override {
    struct kap_config_change change;
    json_t *json; /* Owns `change.options`. */
    char *id;     /* "SECTION/ELEMENT". The names in `change` point into it. */
};

struct override_list {
    struct stored_override *v;
    size_t n, cap;
};

static void list_done(struct override_list *l)
{
    for (size_t i = 0; i < l->n; i++) {
        json_decref(l->v[i].json);
        kap_free(l->v[i].id);
    }
    kap_free(l->v);
}

/* Appends an override, and takes ownership of `json`. */
static void list_add(struct override_list *l, struct kap_str id, json_t *json)
{
    KAP_GROW(l->v, l->cap, l->n + 1);
    struct stored_override *item = &l->v[l->n++];
    *item = (struct stored_override){ .json = json, .id = kap_strndup(id.p, id.n) };
    const char *slash = strchr(item->id, '/');
    const size_t section = slash ? (size_t)(slash - item->id) : strlen(item->id);
    item->change = (struct kap_config_change){
        .section = kap_strn(item->id, section),
        .element = kap_str(slash ? slash + 1 : ""),
        .create = json_is_true(json_object_get(json, "create")),
        .options = json_object_get(json, "options"),
    };
}

static bool is_default_entry(struct kap_str id)
{
    return kap_str_is(id, KAP_CLASSIC_TEXTS_ID) || kap_str_is(id, KAP_NOTIFYING_MENTIONS_ID);
}

/* Adds a stored override to the list `ctx`. A damaged one is logged and skipped. */
static bool read_override(void *ctx, struct kap_str id, struct kap_str text)
{
    struct override_list *l = ctx;
    if (is_default_entry(id))
        return true;
    json_t *json = json_loadb(text.p, text.n, 0, NULL);
    if (json_is_object(json_object_get(json, "options"))) {
        list_add(l, id, json);
        return true;
    }
    json_decref(json);
    kap_log(KAP_LOG_ERROR, "config-override", "a stored override is damaged and has no effect", kap_kv_n("id", id));
    return true;
}

static enum kap_status read_overrides(struct kap_overrides *o, struct override_list *l, struct kap_error *err)
{
    struct kap_definitions *d = o->opt.definitions;
    return kap_definitions_each(d, KAP_DEFINITION_CONFIG, read_override, l, err);
}

/* --- Applying overrides, which only the control loop does --- */

/* Returns the changes of a list as an array, which the caller frees. Their contents are borrowed from the list. */
static struct kap_config_change *collect_changes(const struct override_list *l, size_t *ret_n)
{
    struct kap_config_change *v = KAP_ARRAY(struct kap_config_change, l->n + 1);
    for (size_t i = 0; i < l->n; i++)
        v[i] = l->v[i].change;
    *ret_n = l->n;
    return v;
}

/* Returns a new configuration with the overrides applied to the base. If they fail together, they are tried one by one,
 * and those that fail are logged and skipped. Returns NULL if each of them fails. */
static struct kap_config *build_config(const struct kap_overrides *o, const struct override_list *l)
{
    struct kap_config *c = NULL;
    struct kap_error err;
    size_t n;
    KAP_AUTO_FREE struct kap_config_change *v = collect_changes(l, &n);
    if (kap_config_override(get_base(o), v, n, &c, &err) == KAP_OK)
        return c;
    size_t used = 0;
    for (size_t i = 0; i < l->n; i++) {
        struct kap_config *extended;
        v[used] = l->v[i].change;
        if (kap_config_override(get_base(o), v, used + 1, &extended, &err) != KAP_OK) {
            kap_log(KAP_LOG_ERROR, "config-override", "a stored override has no effect", kap_kv_s("err", err.msg));
            continue;
        }
        kap_config_free(c);
        c = extended;
        used++;
    }
    return c;
}

/* Rebuilds the configuration from the base and the stored overrides, and makes it the current one. */
static enum kap_status apply_overrides(struct kap_overrides *o, struct kap_error *err)
{
    struct override_list l = { 0 };
    const enum kap_status st = read_overrides(o, &l, err);
    struct kap_config *c = st == KAP_OK ? build_config(o, &l) : NULL;
    list_done(&l);
    if (c) {
        KAP_GROW(o->owned, o->owned_cap, o->nowned + 1);
        o->owned[o->nowned++] = c;
    }
    if (st == KAP_OK)
        atomic_store(&o->current, c ? c : get_base(o));
    return st;
}

enum kap_status kap_overrides_rebase(struct kap_overrides *o, struct kap_config *base, struct kap_error *err)
{
    KAP_GROW(o->owned, o->owned_cap, o->nowned + 1);
    o->owned[o->nowned++] = base;
    atomic_store(&o->base, base);
    if (o->opt.skip)
        atomic_store(&o->current, base);
    else
        KAP_TRY(apply_overrides(o, err));
    if (o->opt.changed)
        o->opt.changed(o->opt.changed_ctx, kap_overrides_config(o));
    return KAP_OK;
}

/* Notes whether the catalog has the entry `id`. */
static void note_entry(struct kap_overrides *o, const char *id, atomic_bool *exists)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    struct kap_error err;
    const enum kap_status st = kap_definitions_get(o->opt.definitions, KAP_DEFINITION_CONFIG, kap_str(id), &json, &err);
    if (st == KAP_OK || st == KAP_ENOTFOUND)
        atomic_store(exists, st == KAP_OK);
}

static void read_default_entries(struct kap_overrides *o)
{
    note_entry(o, KAP_CLASSIC_TEXTS_ID, &o->has_classic_entry);
    note_entry(o, KAP_NOTIFYING_MENTIONS_ID, &o->has_mentions_entry);
}

/* Called by the registry of definitions when any member has changed an override. */
static void on_change(void *ctx, enum kap_definition_kind kind, struct kap_str id, bool remote)
{
    struct kap_overrides *o = ctx;
    struct kap_error err;
    if (is_default_entry(id)) {
        read_default_entries(o);
        return;
    }
    if (o->opt.skip)
        return;
    if (apply_overrides(o, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "config-override", "cannot read the overrides", kap_kv_s("err", err.msg));
    else
        kap_log(KAP_LOG_INFO, "config-override", "configuration changed", kap_kv_n("id", id),
                kap_kv_s("by", remote ? "another member" : "this member"));
    if (o->opt.changed)
        o->opt.changed(o->opt.changed_ctx, kap_overrides_config(o));
}

static const struct kap_definition_type override_type = { .changed = on_change };

enum kap_status kap_overrides_new(const struct kap_overrides_options *options, struct kap_overrides **ret,
                                  struct kap_error *err)
{
    struct kap_overrides *o = KAP_NEW(struct kap_overrides);
    o->opt = *options;
    atomic_init(&o->current, options->base);
    atomic_init(&o->base, options->base);
    kap_mutex_init(&o->change_lock, "definitions/overrides:change");
    read_default_entries(o);
    enum kap_status st = options->skip ? KAP_OK : apply_overrides(o, err);
    if (st == KAP_OK)
        st = kap_definitions_register(options->definitions, KAP_DEFINITION_CONFIG, &override_type, o, err);
    if (st != KAP_OK) {
        kap_overrides_free(o);
        return st;
    }
    *ret = o;
    return KAP_OK;
}

void kap_overrides_free(struct kap_overrides *o)
{
    if (o == NULL)
        return;
    kap_definitions_unregister(o->opt.definitions, KAP_DEFINITION_CONFIG);
    for (size_t i = 0; i < o->nowned; i++)
        kap_config_free(o->owned[i]);
    kap_free(o->owned);
    kap_mutex_destroy(&o->change_lock);
    kap_free(o);
}

const struct kap_config *kap_overrides_config(const struct kap_overrides *o)
{
    return atomic_load(&o->current);
}

struct kap_str kap_overrides_get_default_texts(const struct kap_overrides *o)
{
    const struct kap_config_alert *alert = kap_config_section(o->opt.base, "alert");
    const bool is_classic = alert->default_texts.n ? kap_str_is(alert->default_texts, "classic")
                                                   : atomic_load(&o->has_classic_entry);
    return kap_str(is_classic ? "classic" : "report");
}

struct kap_str kap_overrides_get_mentions_in_data(const struct kap_overrides *o)
{
    const struct kap_config_alert *alert = kap_config_section(o->opt.base, "alert");
    if (alert->mentions_in_data.n)
        return alert->mentions_in_data;
    return kap_str(atomic_load(&o->has_classic_entry) || atomic_load(&o->has_mentions_entry) ? "notify" : "text");
}

/* --- Updates from the API --- */

/* One update, with the arguments of kap_overrides_update(). */
struct action {
    struct kap_str section, element;
    bool has_element;
    enum kap_host_right right;
    /* The members "set", "delete", "add" and "remove" of the request's body, each NULL if absent. */
    const json_t *set, *del, *add, *remove;
};

/* Returns whether `s` is a valid name of a section or element. */
static bool is_valid_name(struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++) {
        if (!isalnum((unsigned char)s.p[i]) && s.p[i] != '_' && s.p[i] != '-' && s.p[i] != '+')
            return false;
    }
    return s.n > 0;
}

/* Reports that a member of the request has the wrong JSON type. The message is that of Go's JSON decoder, which
 * existing tools recognise. */
static enum kap_status fail_wrong_type(const json_t *v, const char *member, const char *type, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL,
                    "failed to decode JSON:json: cannot unmarshal %s into Go struct field updateAction.%s of type %s",
                    kap_json_type(v), member, type);
}

static enum kap_status check_object(const json_t *json, const char *member, struct kap_error *err)
{
    const json_t *v = json_object_get(json, member);
    return v == NULL || json_is_null(v) || json_is_object(v)
               ? KAP_OK
               : fail_wrong_type(v, member, "map[string]interface {}", err);
}

static enum kap_status check_list(const json_t *json, const char *member, struct kap_error *err)
{
    const json_t *list = json_object_get(json, member);
    if (list && !json_is_null(list) && !json_is_array(list))
        return fail_wrong_type(list, member, "[]string", err);
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (!json_is_string(json_array_get(list, i)))
            return fail_wrong_type(json_array_get(list, i), member, "string", err);
    }
    return KAP_OK;
}

/* Checks the JSON types of the members of the request's body. */
static enum kap_status check_json(const json_t *json, struct kap_error *err)
{
    if (!json_is_object(json) && !json_is_null(json))
        return kap_fail(err, KAP_EINVAL,
                        "failed to decode JSON:json: cannot unmarshal %s into Go value of type config.updateAction",
                        kap_json_type(json));
    KAP_TRY(check_object(json, "set", err));
    KAP_TRY(check_list(json, "delete", err));
    KAP_TRY(check_object(json, "add", err));
    return check_list(json, "remove", err);
}

/* Checks the names in an update, and that it does not combine incompatible actions. */
static enum kap_status check_action(const struct action *a, struct kap_error *err)
{
    const bool sets = json_object_size(a->set) > 0 || json_array_size(a->del) > 0;
    const bool adds = json_object_size(a->add) > 0, removes = json_array_size(a->remove) > 0;
    if (a->section.n == 0)
        return kap_fail(err, KAP_EINVAL, "must provide section name");
    if (!is_valid_name(a->section))
        return kap_fail(err, KAP_EINVAL, "invalid section name \"%.*s\"", KAP_STR_ARG(a->section));
    if (a->element.n > 0 && !is_valid_name(a->element))
        return kap_fail(err, KAP_EINVAL, "invalid element name \"%.*s\"", KAP_STR_ARG(a->element));
    if (sets && (adds || removes))
        return kap_fail(err, KAP_EINVAL, "cannot provide both set/delete and add/remove actions in the same update");
    if (adds && removes)
        return kap_fail(err, KAP_EINVAL, "cannot provide both add and remove actions in the same update");
    if (adds && a->element.n > 0)
        return kap_fail(err, KAP_EINVAL, "must not provide an element name when adding an a new override");
    if (removes && a->element.n > 0)
        return kap_fail(err, KAP_EINVAL, "must not provide element when removing an override");
    if (!adds && !removes && !a->has_element)
        return kap_fail(err, KAP_EINVAL, "element not specified, are you missing a trailing '/'?");
    return KAP_OK;
}

/* Sets *ret to the name of the element that the update adds, which is the value that it gives for the section's
 * `element_key`. */
static enum kap_status get_new_element_name(const struct kap_overrides *o, const struct action *a, struct kap_str *ret,
                                            struct kap_error *err)
{
    const struct kap_section *def = NULL;
    for (size_t i = 0; (def = kap_config_overridable_at(get_base(o), i)) && !kap_str_is(a->section, def->name); i++)
        continue;
    if (def == NULL)
        return kap_fail(err, KAP_EINVAL, "unknown section \"%.*s\"", KAP_STR_ARG(a->section));
    if (def->element_key == NULL)
        return kap_fail(err, KAP_EINVAL, "section \"%s\" is not a list, cannot add new element", def->name);
    const json_t *name = json_object_get(a->add, def->element_key);
    if (name == NULL)
        return kap_fail(err, KAP_EINVAL, "missing key \"%s\" in \"add\" map", def->element_key);
    if (!json_is_string(name))
        return kap_fail(err, KAP_EINVAL, "expected \"%s\" key to be a string", def->element_key);
    *ret = kap_strn(json_string_value(name), json_string_length(name));
    return is_valid_name(*ret) ? KAP_OK : kap_fail(err, KAP_EINVAL, "invalid element name \"%.*s\"", KAP_STR_ARG(*ret));
}

static struct stored_override *find_override(const struct override_list *l, const char *id)
{
    for (size_t i = 0; i < l->n; i++) {
        if (strcmp(l->v[i].id, id) == 0)
            return &l->v[i];
    }
    return NULL;
}

enum kap_status kap_overrides_list_options(struct kap_overrides *o, struct kap_str section, struct kap_str element,
                                           struct json_t **ret, struct kap_error *err)
{
    struct override_list l = { 0 };
    KAP_AUTO_FREE char *id = kap_asprintf("%.*s/%.*s", KAP_STR_ARG(section), KAP_STR_ARG(element));
    const enum kap_status st = o->opt.skip ? KAP_OK : read_overrides(o, &l, err);
    if (st == KAP_OK) {
        const struct stored_override *item = find_override(&l, id);
        json_t *options = item ? json_object_get(item->json, "options") : NULL;
        *ret = json_array();
        for (void *it = json_object_iter(options); it; it = json_object_iter_next(options, it))
            json_array_append_new(*ret, json_string(json_object_iter_key(it)));
    }
    list_done(&l);
    return st;
}

/* Returns the struct of the element with this name, or NULL. */
static const void *find_element(const struct kap_config *c, const struct kap_section *def, struct kap_str wanted)
{
    struct kap_str name;
    size_t n, element;
    const char *all = kap_config_elements(c, def->name, &n);
    for (size_t i = 0; kap_config_element_name(c, def->name, i, &name, &element); i++)
        if (kap_str_eq(name, wanted))
            return all + element * def->size;
    return NULL;
}

/* Checks that the update lets the server read no new files, unless the user has the right to that. `wanted` is the
 * configuration after the update. An element may always keep its current paths, or return to those of the configuration
 * file. */
static enum kap_status check_file_access(const struct kap_overrides *o, const struct kap_config *wanted,
                                         const struct action *a, struct kap_error *err)
{
    const struct kap_section *def;
    struct kap_str name;
    size_t n, element;
    if (a->right >= KAP_HOST_READ)
        return KAP_OK;
    for (size_t i = 0; (def = kap_config_overridable_at(wanted, i)) && !kap_str_is(a->section, def->name); i++)
        continue;
    const char *all = def ? kap_config_elements(wanted, def->name, &n) : NULL;
    for (size_t i = 0; all && kap_config_element_name(wanted, def->name, i, &name, &element); i++) {
        const void *const granted[] = { find_element(kap_overrides_config(o), def, name),
                                        find_element(get_base(o), def, name) };
        KAP_TRY(
            kap_host_check_paths(a->right, def->props, all + element * def->size, granted, KAP_COUNT(granted), err));
    }
    return KAP_OK;
}

/* Applies the overrides of the update's section to a temporary configuration, and checks that the result is valid and
 * permitted. `l` already includes the update. Overrides of other sections are ignored. */
static enum kap_status check_updated_section(const struct kap_overrides *o, const struct override_list *l,
                                             const struct action *a, struct kap_error *err)
{
    struct kap_config *c;
    size_t n, used = 0;
    KAP_AUTO_FREE struct kap_config_change *v = collect_changes(l, &n);
    for (size_t i = 0; i < n; i++) {
        if (kap_str_eq(v[i].section, a->section))
            v[used++] = v[i];
    }
    KAP_TRY(kap_config_override(get_base(o), v, used, &c, err));
    const enum kap_status st = check_file_access(o, c, a, err);
    kap_config_free(c);
    return st;
}

/* Returns `st`, after adding the prefix of Kapacitor 1.5.7 to the message if it is KAP_EINVAL. */
static enum kap_status wrap_invalid(enum kap_status st, struct kap_error *err)
{
    if (st == KAP_EINVAL) {
        kap_wrap(err, "failed to apply update");
        return KAP_EINVAL;
    }
    return st;
}

/* Deletes the overrides of the elements named in "remove". Elements of the configuration file thus return to their
 * values there. */
static enum kap_status remove_elements(struct kap_overrides *o, struct override_list *l, const struct action *a,
                                       struct kap_error *err)
{
    struct kap_definitions *d = o->opt.definitions;
    for (size_t i = 0; i < json_array_size(a->remove); i++) {
        KAP_AUTO_FREE char *id = kap_asprintf("%.*s/%s", KAP_STR_ARG(a->section),
                                              json_string_value(json_array_get(a->remove, i)));
        const struct stored_override *item = find_override(l, id);
        if (item)
            KAP_TRY(kap_definitions_drop(d, KAP_DEFINITION_CONFIG, kap_str(id), err));
    }
    return KAP_OK;
}

/* Returns a copy of the submitted value `given`, in which each part that equals its redacted form in `shown` is
 * replaced by the original in `real`. */
static json_t *restore_value(json_t *given, const json_t *shown, const json_t *real)
{
    const char *key;
    json_t *value;
    size_t i;
    if (json_equal(given, shown))
        return json_deep_copy(real);
    json_t *copy = json_copy(given);
    if (json_is_object(given)) {
        json_object_foreach(given, key, value) json_object_set_new(
            copy, key, restore_value(value, json_object_get(shown, key), json_object_get(real, key)));
    } else if (json_is_array(given)) {
        json_array_foreach(given, i, value)
            json_array_set_new(copy, i, restore_value(value, json_array_get(shown, i), json_array_get(real, i)));
    }
    return copy;
}

/* Returns a copy of the update's "set" object with redacted credentials restored. A form that was filled from the API's
 * output sends KAP_CONFIG_HIDDEN back, for example as the password in a URL, and that must not overwrite the real
 * value. */
static json_t *restore_redacted(const struct kap_overrides *o, const struct action *a)
{
    const struct kap_config *c = atomic_load(&o->current);
    KAP_AUTO_FREE char *section = kap_strndup(a->section.p, a->section.n);
    struct kap_json_tree shown_tree, real_tree;
    struct kap_json shown, real;
    struct kap_str name;
    size_t element, i = 0;
    while (kap_config_element_name(c, section, i, &name, &element) && !kap_str_eq(name, a->element))
        i++;
    if (!kap_config_element_name(c, section, i, &name, &element))
        return json_copy((json_t *)(uintptr_t)a->set);
    kap_json_tree_init(&shown, &shown_tree);
    kap_json_tree_init(&real, &real_tree);
    (void)kap_config_show(c, section, element, &shown, NULL);
    (void)kap_config_reveal(c, section, element, &real);
    json_t *from = kap_json_tree_done(&shown), *to = kap_json_tree_done(&real), *value;
    json_t *set = json_object();
    const char *option;
    json_object_foreach((json_t *)(uintptr_t)a->set, option, value) json_object_set_new(
        set, option, restore_value(value, json_object_get(from, option), json_object_get(to, option)));
    json_decref(from);
    json_decref(to);
    return set;
}

/* Returns the JSON to store for an override after the update. `old` is its current version, or NULL. */
static json_t *make_updated_override(const struct kap_overrides *o, const struct stored_override *old,
                                     const struct action *a)
{
    if (json_object_size(a->add) > 0)
        return json_pack("{s:b, s:O}", "create", 1, "options", a->add);
    json_t *options = old ? json_deep_copy(old->change.options) : json_object();
    json_t *set = restore_redacted(o, a);
    json_object_update(options, set);
    json_decref(set);
    for (size_t i = 0; i < json_array_size(a->del); i++)
        json_object_del(options, json_string_value(json_array_get(a->del, i)));
    return json_pack("{s:b, s:o}", "create", old && old->change.create, "options", options);
}

/* Stores an override, or deletes it if it neither sets a key nor creates an element. */
static enum kap_status store_override(struct kap_overrides *o, const char *id, const json_t *json,
                                      struct kap_error *err)
{
    struct kap_definitions *d = o->opt.definitions;
    if (json_object_size(json_object_get(json, "options")) == 0 && !json_is_true(json_object_get(json, "create")))
        return kap_definitions_drop(d, KAP_DEFINITION_CONFIG, kap_str(id), err);
    KAP_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    return kap_definitions_put(d, KAP_DEFINITION_CONFIG, kap_str(id), kap_str(text), err);
}

/* Performs an update with "set", "delete" or "add": changes the override in `l`, validates the result, and stores it.
 * The caller holds `change_lock`. */
static enum kap_status change_element(struct kap_overrides *o, struct override_list *l, const struct action *a,
                                      struct kap_error *err)
{
    struct kap_str element = a->element;
    if (json_object_size(a->add) > 0)
        KAP_TRY(wrap_invalid(get_new_element_name(o, a, &element, err), err));
    KAP_AUTO_FREE char *id = kap_asprintf("%.*s/%.*s", KAP_STR_ARG(a->section), KAP_STR_ARG(element));
    struct stored_override *old = find_override(l, id);
    if (old && json_object_size(a->add) > 0)
        return kap_fail(err, KAP_EINVAL,
                        "failed to apply update: cannot add new override, override already exists for %s", id);
    if (old == NULL && l->n >= MAX_OVERRIDES)
        return kap_fail(err, KAP_ELIMIT, "there are %d overrides already", MAX_OVERRIDES);
    json_t *json = make_updated_override(o, old, a);
    if (json == NULL)
        return kap_fail(err, KAP_EINTERNAL, "the override cannot be written as JSON");
    if (old) {
        json_decref(old->json);
        old->json = json;
        old->change.options = json_object_get(json, "options");
    } else {
        list_add(l, kap_str(id), json);
    }
    KAP_TRY(check_updated_section(o, l, a, err));
    return store_override(o, id, json, err);
}

enum kap_status kap_overrides_update(struct kap_overrides *o, struct kap_str section, struct kap_str element,
                                     bool has_element, const struct json_t *json, enum kap_host_right right,
                                     struct kap_error *err)
{
    const struct action a = { .section = section,
                              .element = element,
                              .has_element = has_element,
                              .right = right,
                              .set = json_object_get(json, "set"),
                              .del = json_object_get(json, "delete"),
                              .add = json_object_get(json, "add"),
                              .remove = json_object_get(json, "remove") };
    KAP_TRY(check_json(json, err));
    if (check_action(&a, err) != KAP_OK) {
        kap_wrap(err, "failed to apply update: invalid update action");
        return KAP_EINVAL;
    }
    if (o->opt.skip)
        return kap_fail(err, KAP_ESTATE, "skip-config-overrides is set: the configuration cannot be changed here");
    struct override_list l = { 0 };
    kap_lock(&o->change_lock);
    enum kap_status st = read_overrides(o, &l, err);
    if (st == KAP_OK)
        st = json_array_size(a.remove) > 0 ? remove_elements(o, &l, &a, err) : change_element(o, &l, &a, err);
    kap_unlock(&o->change_lock);
    list_done(&l);
    return st;
}
