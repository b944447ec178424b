/* Applies environment variables to the configuration, on top of the values of the file. A variable's name consists of
 * the section and the key: KAPACITOR_HTTP_BIND_ADDRESS. Occurrences ("elements") of a repeatable section and items of a
 * list are selected by their index: KAPACITOR_INFLUXDB_0_URLS_0. Each value is converted to a TOML value, and then set
 * like one of the file. The exported functions are declared in config/internal.h. */
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "config/internal.h"

#include <strings.h>

const char *kap_config_getenv(const struct kap_config *c, const char *name)
{
    const size_t n = strlen(name);
    for (const char *const *e = c->env; *e; e++) {
        if (strncmp(*e, name, n) == 0 && (*e)[n] == '=' && (*e)[n + 1]) {
            c->env_used[e - c->env] = true;
            return *e + n + 1;
        }
    }
    return NULL;
}

/* Variables of clients, container images and start scripts. They set no key, but are not reported as unknown. */
static const char *const other_variables[] = { "KAPACITOR_URL",  "KAPACITOR_UNSAFE_SSL", "KAPACITOR_CONFIG_PATH",
                                               "KAPACITOR_OPTS", "KAPACITOR_VERSION",    "KAPACITOR_JOIN_TOKEN" };

/* Returns whether the name looks like one that Kubernetes or Docker sets for each service, such as
 * KAPACITOR_SERVICE_HOST or KAPACITOR_PORT_9092_TCP_ADDR. */
static bool is_service_variable(struct kap_str name)
{
    static const char *const parts[] = { "_SERVICE_HOST", "_SERVICE_PORT", "_TCP", "_UDP", "_ENV_" };
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        if (memmem(name.p, name.n, parts[i], strlen(parts[i])))
            return true;
    return kap_str_has_suffix(name, KAP_STR("_PORT")) || kap_str_has_suffix(name, KAP_STR("_NAME"));
}

/* Adds a warning for each non-empty KAPACITOR_ variable that was never looked up, and is therefore probably misspelt.
 * Must run after all keys are set. */
static void note_unknown_variables(struct kap_config *c)
{
    for (const char *const *e = c->env; *e; e++) {
        const struct kap_str name = kap_strn(*e, strcspn(*e, "="));
        bool known = c->env_used[e - c->env] || !kap_str_has_prefix(name, KAP_STR("KAPACITOR_")) || !(*e)[name.n] ||
                     !(*e)[name.n + 1] || is_service_variable(name);
        for (size_t i = 0; i < KAP_COUNT(other_variables) && !known; i++)
            known = kap_str_is(name, other_variables[i]);
        if (!known)
            kap_config_add_note(c, KAP_LOG_WARN,
                                "environment variable %.*s has no effect: the configuration has no such key",
                                KAP_STR_ARG(name));
    }
}

/* Converts the name of a section or key to its spelling in a variable: "bind-address" becomes "BIND_ADDRESS". */
static const char *make_env_name(struct kap_arena *arena, const char *s)
{
    char *name = kap_arena_strdup(arena, s);
    for (char *p = name; *p; p++)
        *p = *p == '-' || *p == '.' ? '_' : *p >= 'a' && *p <= 'z' ? (char)(*p - 'a' + 'A') : *p;
    return name;
}

static struct kap_toml *new_toml_value(struct kap_config *c, enum kap_toml_kind kind, const char *text)
{
    struct kap_toml *v = KAP_ARENA_NEW(c->arena, struct kap_toml);
    v->kind = kind;
    v->s = kap_str(kap_arena_strdup(c->arena, text));
    return v;
}

/* Converts the text of a variable to a TOML value of the type that property `p` expects. */
static enum kap_status parse_env_value(struct kap_config *c, const struct kap_prop *p, const char *text,
                                       struct kap_toml **ret, struct kap_error *err)
{
    struct kap_toml *v = new_toml_value(c, KAP_TOML_STRING, text);
    switch (p->kind) {
    case KAP_PROP_INT:
        v->kind = KAP_TOML_INT;
        if (!kap_str_to_i64(v->s, &v->i))
            return kap_fail(err, KAP_EINVAL, "must be an integer, got \"%s\"", text);
        break;
    case KAP_PROP_FLOAT:
        v->kind = KAP_TOML_FLOAT;
        if (!kap_str_to_f64(v->s, &v->f))
            return kap_fail(err, KAP_EINVAL, "must be a number, got \"%s\"", text);
        break;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG:
        v->kind = KAP_TOML_BOOL;
        v->b = strcasecmp(text, "true") == 0 || strcmp(text, "1") == 0 || strcasecmp(text, "t") == 0;
        if (!v->b && strcasecmp(text, "false") != 0 && strcmp(text, "0") != 0 && strcasecmp(text, "f") != 0)
            return kap_fail(err, KAP_EINVAL, "must be true or false, got \"%s\"", text);
        break;
    default: break;
    }
    *ret = v;
    return KAP_OK;
}

/* Returns the list `current` as a TOML array, with its items replaced by the variables NAME_0, NAME_1 and so on.
 * Variables with the next consecutive indexes append items. Returns NULL if the result is empty. */
static struct kap_toml *read_env_list(struct kap_config *c, const char *name, const struct kap_strings *current)
{
    struct kap_toml *list = NULL;
    for (size_t i = 0; i < KAP_CONFIG_MAX_ELEMENTS; i++) {
        const char *text = kap_config_getenv(c, kap_arena_printf(c->arena, "%s_%zu", name, i));
        if (text == NULL && i >= current->n)
            break;
        if (list == NULL)
            list = new_toml_value(c, KAP_TOML_ARRAY, "");
        list->items = KAP_ARENA_GROW(c->arena, list->items, list->nitems);
        struct kap_toml *item = new_toml_value(c, KAP_TOML_STRING, text ? text : "");
        if (text == NULL)
            item->s = current->v[i];
        list->items[list->nitems++] = item;
    }
    return list;
}

/* Returns a copy of the table `given`, with its values replaced by the variables NAME_KEY. KEY is spelt as in the file,
 * or in capital letters. Variables cannot add keys. Returns NULL if none is set. */
static struct kap_toml *read_env_table(struct kap_config *c, const char *name, const struct kap_toml *given)
{
    struct kap_toml *table = NULL;
    for (size_t i = 0; given && i < given->npairs; i++) {
        const char *key = kap_arena_printf(c->arena, "%.*s", KAP_STR_ARG(given->pairs[i].key));
        const char *text = kap_config_getenv(c, kap_arena_printf(c->arena, "%s_%s", name, key));
        if (text == NULL)
            text = kap_config_getenv(c, kap_arena_printf(c->arena, "%s_%s", name, make_env_name(c->arena, key)));
        if (text == NULL)
            continue;
        if (table == NULL) {
            table = KAP_ARENA_NEW(c->arena, struct kap_toml);
            *table = *given;
            table->pairs = KAP_ARENA_ARRAY(c->arena, struct kap_toml_pair, given->npairs);
            memcpy(table->pairs, given->pairs, given->npairs * sizeof *table->pairs);
        }
        table->pairs[i].value = new_toml_value(c, KAP_TOML_STRING, text);
    }
    return table;
}

/* Sets one key of element `i` from its variable, if that is set. A secret may instead be read from the file that
 * NAME_FILE names. */
static enum kap_status apply_env_to_key(struct kap_config *c, struct kap_config_state *s, size_t i,
                                        const struct kap_prop *p, const char *prefix, struct kap_error *err)
{
    const char *name = kap_arena_printf(c->arena, "%s%s", prefix, make_env_name(c->arena, p->option));
    const size_t k = (size_t)(p - s->def->props);
    struct kap_toml *v = NULL;
    const char *text = kap_config_getenv(c, name);
    enum kap_status st = KAP_OK;
    if (p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD) {
        const void *at = (const char *)kap_config_element_at(s, i) + p->offset;
        v = read_env_list(c, name, at);
        /* read_env_list() also returns the list if no variable is set. The key must not count as given then. */
        bool has_variable = false;
        for (size_t e = 0; v && e < v->nitems && !has_variable; e++)
            has_variable = kap_config_getenv(c, kap_arena_printf(c->arena, "%s_%zu", name, e)) != NULL;
        if (!has_variable)
            v = NULL;
    } else if (p->kind == KAP_PROP_CALL) {
        v = read_env_table(c, name, s->given_values[i][k]);
    } else if (text) {
        st = parse_env_value(c, p, text, &v, err);
    }
    if (v == NULL && st == KAP_OK && kap_config_accepts_file(p)) {
        name = kap_arena_printf(c->arena, "%s_FILE", name);
        text = kap_config_getenv(c, name);
        if (text)
            st = kap_config_read_secret(c, p, new_toml_value(c, KAP_TOML_STRING, text), &v, err);
    }
    if (st == KAP_OK && v == NULL)
        return KAP_OK;
    if (st == KAP_OK)
        st = kap_config_set(p, kap_config_element_at(s, i), v, c->arena, err);
    if (st != KAP_OK)
        return kap_wrap(err, "environment variable %s", name);
    s->given_values[i][k] = kap_config_merge_tables(c->arena, s->given_values[i][k], v);
    s->is_given = true;
    return KAP_OK;
}

/* Sets the keys of element `i` from the variables that begin with `prefix`. */
static enum kap_status apply_env_to_element(struct kap_config *c, struct kap_config_state *s, size_t i,
                                            const char *prefix, struct kap_error *err)
{
    for (const struct kap_prop *p = s->def->props; p->kind != KAP_PROP_END; p++)
        if (p->option)
            KAP_TRY(apply_env_to_key(c, s, i, p, prefix, err));
    return KAP_OK;
}

/* Appends the elements of a repeatable section that only the environment mentions. For example,
 * KAPACITOR_INFLUXDB_1_URLS_0 adds a second [[influxdb]] if the file has one. */
static void add_env_elements(struct kap_config *c, struct kap_config_state *s)
{
    const char *section = make_env_name(c->arena, s->def->name);
    for (bool more = s->def->is_repeatable && !s->def->is_keyed; more && s->n < KAP_CONFIG_MAX_ELEMENTS;) {
        const struct kap_str prefix = kap_str(kap_arena_printf(c->arena, "KAPACITOR_%s_%zu_", section, s->n));
        more = false;
        for (const char *const *e = c->env; *e && !more; e++)
            more = kap_str_has_prefix(kap_str(*e), prefix);
        if (more)
            kap_config_add_listed_element(c, s, s->n == 0);
    }
}

enum kap_status kap_config_apply_environment(struct kap_config *c, struct kap_error *err)
{
    for (size_t k = 0; k < c->nstates; k++)
        add_env_elements(c, &c->states[k]);
    for (size_t k = 0; k < c->nstates; k++) {
        struct kap_config_state *s = &c->states[k];
        for (size_t i = 0; i < s->n; i++) {
            const char *section = make_env_name(c->arena, s->def->name);
            const char *prefix = kap_arena_printf(c->arena, "KAPACITOR_%s_", section);
            if (s->def->name[0] == '\0')
                prefix = "KAPACITOR_";
            else if (s->def->is_keyed)
                prefix = kap_arena_printf(c->arena, "%s%s_", prefix,
                                          make_env_name(c->arena, kap_config_subtable_name(s, i)->p));
            else if (s->def->is_repeatable)
                prefix = kap_arena_printf(c->arena, "%s%zu_", prefix, i);
            if (s->def->is_repeatable && s->def->env_without_index && s->n == 1)
                KAP_TRY(apply_env_to_element(c, s, i, kap_arena_printf(c->arena, "KAPACITOR_%s_", section), err));
            KAP_TRY(apply_env_to_element(c, s, i, prefix, err));
        }
    }
    note_unknown_variables(c);
    return KAP_OK;
}
