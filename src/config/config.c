/* Loads a configuration, and gives access to its sections; config/config.h explains the terms. Loading registers the
 * known sections, applies the file (read.c), the environment (environment.c) and the command line, and validates the
 * result (check.c). */
#include "config/config.h"

#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/text/text.h"
#include "config/internal.h"
#include "lang/pipeline/bind.h"
#include "lang/pipeline/handler.h"

#include <unistd.h>

#define MAX_FILE_BYTES (16 << 20)

extern char **environ;

/* --- Registering sections --- */

struct kap_config_state *kap_config_find_section(const struct kap_config *c, struct kap_str name)
{
    for (size_t i = 0; i < c->nstates; i++) {
        if (kap_str_is_nocase(name, c->states[i].def->name))
            return &c->states[i];
    }
    return NULL;
}

static void add_section(struct kap_config *c, const struct kap_section *def)
{
    KAP_GROW(c->states, c->states_cap, c->nstates + 1);
    c->states[c->nstates++] = (struct kap_config_state){ .def = def };
}

/* Returns the key that names the elements of a handler's repeatable section, or NULL if it has none of the usual
 * ones. */
static const char *find_element_key(const struct kap_handler_type *type)
{
    static const char *const names[] = { "workspace", "endpoint", "id", "name" };
    for (size_t n = 0; n < KAP_COUNT(names); n++) {
        for (const struct kap_prop *p = type->config_props; p->kind != KAP_PROP_END; p++) {
            if (p->option && strcmp(p->option, names[n]) == 0)
                return names[n];
        }
    }
    return NULL;
}

/* Registers an overridable section for each handler type that has one. If types share a section, the first one
 * describes it. */
static void add_handler_sections(struct kap_config *c, const struct kap_handler_type *const *handlers)
{
    for (; handlers && *handlers; handlers++) {
        const struct kap_handler_type *type = *handlers;
        if (type->section == NULL || type->config_props == NULL || kap_config_find_section(c, kap_str(type->section)))
            continue;
        struct kap_section *def = KAP_ARENA_NEW(c->arena, struct kap_section);
        *def = (struct kap_section){
            .name = type->section,
            .doc = type->doc,
            .size = type->config_size,
            .init = type->config_init,
            .props = type->config_props,
            .needs = type->config_needs,
            .check = type->config_check,
            .precheck = type->precheck,
            .is_repeatable = type->config_many,
            .has_default = type->config_many,
            .element_key = type->config_many ? find_element_key(type) : NULL,
            .is_overridable = true,
        };
        add_section(c, def);
    }
}

/* --- Elements and their keys --- */

size_t kap_config_count_props(const struct kap_section *def)
{
    size_t n = 0;
    while (def->props[n].kind != KAP_PROP_END)
        n++;
    return n;
}

void *kap_config_element_at(const struct kap_config_state *s, size_t i)
{
    return (char *)s->elements + i * s->def->size;
}

struct kap_str *kap_config_subtable_name(const struct kap_config_state *s, size_t i)
{
    return (struct kap_str *)(void *)((char *)kap_config_element_at(s, i) + s->def->key_offset);
}

void kap_config_add_element(struct kap_config *c, struct kap_config_state *s)
{
    const size_t size = s->def->size;
    if (s->n == s->cap) {
        s->cap = KAP_MAX(s->n * 2, (size_t)1);
        s->elements = kap_realloc(s->elements, s->cap * size);
        s->given_values = kap_realloc(s->given_values, s->cap * sizeof *s->given_values);
    }
    memset(kap_config_element_at(s, s->n), 0, size);
    if (s->def->init)
        s->def->init(kap_config_element_at(s, s->n));
    s->given_values[s->n] = KAP_ARENA_ARRAY(c->arena, const struct kap_toml *, kap_config_count_props(s->def) + 1);
    s->by_name = NULL;
    s->n++;
}

/* The second, lenient pass is for compatibility: Kapacitor 1.5.7 accepts a key in any case if none matches exactly, and
 * spells some keys inconsistently. */
const struct kap_prop *kap_config_find_prop(const struct kap_section *def, struct kap_str key)
{
    for (const struct kap_prop *p = def->props; p->kind != KAP_PROP_END; p++) {
        if (p->option && kap_str_is(key, p->option))
            return p;
    }
    for (const struct kap_prop *p = def->props; p->kind != KAP_PROP_END; p++) {
        if (p->option && kap_bind_key_is(key, p->option))
            return p;
    }
    return NULL;
}

bool kap_config_is_on(const struct kap_section *def, const void *element, const char *option)
{
    const struct kap_prop *p = kap_config_find_prop(def, kap_str(option));
    return p == NULL || *(const bool *)((const char *)element + p->offset);
}

/* --- Loading --- */

/* Returns the path of the configuration file: the `given` one, KAPACITOR_CONFIG_PATH, or the first readable one of the
 * standard locations. Returns NULL if there is none. */
static const char *find_file(const struct kap_config *c, const char *given)
{
    if (given && *given)
        return given;
    const char *path = kap_config_getenv(c, "KAPACITOR_CONFIG_PATH");
    if (path && *path)
        return path;
    const char *home = kap_config_getenv(c, "HOME");
    if (home && *home) {
        path = kap_arena_printf(c->arena, "%s/.kapacitor/kapacitor.conf", home);
        if (access(path, R_OK) == 0)
            return path;
    }
    path = "/etc/kapacitor/kapacitor.conf";
    return access(path, R_OK) == 0 ? path : NULL;
}

/* Puts the data directories below ~/.kapacitor, as Kapacitor 1.5.7 does when there is no configuration file. */
static void use_home_directories(struct kap_config *c)
{
    const char *home = kap_config_getenv(c, "HOME");
    const char *dir = kap_arena_printf(c->arena, "%s/.kapacitor", home && *home ? home : ".");
    struct kap_config_root *root = kap_config_element_at(kap_config_find_section(c, KAP_STR("")), 0);
    root->data_dir = kap_str(dir);
    struct kap_config_replay *replay = kap_config_element_at(kap_config_find_section(c, KAP_STR("replay")), 0);
    replay->dir = kap_str(kap_arena_printf(c->arena, "%s/replay", dir));
    struct kap_config_load *load = kap_config_element_at(kap_config_find_section(c, KAP_STR("load")), 0);
    load->dir = kap_str(kap_arena_printf(c->arena, "%s/load", dir));
}

/* Splits a comma-separated list such as "exec, mqtt" into its trimmed, non-empty items. */
static struct kap_strings split_list(struct kap_arena *arena, const char *text)
{
    struct kap_strings list = { KAP_ARENA_ARRAY(arena, struct kap_str, strlen(text) + 1), 0 };
    for (struct kap_str rest = kap_str(kap_arena_strdup(arena, text)); rest.n;) {
        const char *comma = memchr(rest.p, ',', rest.n);
        const size_t n = comma ? (size_t)(comma - rest.p) : rest.n;
        const struct kap_str one = kap_str_trim(kap_strn(rest.p, n));
        if (one.n)
            list.v[list.n++] = one;
        rest = kap_strn(rest.p + n + (comma != NULL), rest.n - n - (comma != NULL));
    }
    return list;
}

/* Applies the command line flags, which take precedence over the file and the environment. */
static void apply_flags(struct kap_config *c, const struct kap_config_args *args)
{
    struct kap_config_root *top = kap_config_element_at(kap_config_find_section(c, KAP_STR("")), 0);
    if (args->hostname && *args->hostname)
        top->hostname = kap_str(kap_arena_strdup(c->arena, args->hostname));
    if (args->disable_handlers)
        top->disable_handlers = split_list(c->arena, args->disable_handlers);
    if (args->blacklist_cidrs)
        top->blacklist_cidrs = split_list(c->arena, args->blacklist_cidrs);
    top->shadow |= args->shadow;
}

/* In shadow mode, resets [cluster] and [rpc] to their defaults, with free ports on the loopback address. A shadow
 * server usually runs with the file of a production server, whose ports are in use and whose cluster it must not
 * join. */
static void isolate_shadow_server(struct kap_config *c)
{
    const struct kap_config_root *top = kap_config_element_at(kap_config_find_section(c, KAP_STR("")), 0);
    const struct kap_config_state *clusters = kap_config_find_section(c, KAP_STR("cluster"));
    const struct kap_config_state *rpcs = kap_config_find_section(c, KAP_STR("rpc"));
    struct kap_config_cluster *cluster = kap_config_element_at(clusters, 0);
    struct kap_config_rpc *rpc = kap_config_element_at(rpcs, 0);
    if (!top->shadow)
        return;
    clusters->def->init(cluster);
    rpcs->def->init(rpc);
    cluster->bind_address = rpc->bind_address = KAP_STR("127.0.0.1:0");
    cluster->advertise_address = rpc->advertise_address = KAP_STR("127.0.0.1:0");
}

/* Returns a copy of the file's top-level table with only the entries in the NULL-terminated list `names`. */
static struct kap_toml *select_entries(const struct kap_toml *root, const char *const *names, struct kap_arena *arena)
{
    struct kap_toml *selected = KAP_ARENA_NEW(arena, struct kap_toml);
    selected->kind = KAP_TOML_TABLE;
    selected->pairs = KAP_ARENA_ARRAY(arena, struct kap_toml_pair, root->npairs + 1);
    for (size_t i = 0; i < root->npairs; i++)
        for (const char *const *name = names; *name; name++)
            if (kap_str_is_nocase(root->pairs[i].key, *name))
                selected->pairs[selected->npairs++] = root->pairs[i];
    return selected;
}

/* Fills the registered sections from all sources, and validates the result. */
static enum kap_status load_sections(struct kap_config *c, const struct kap_config_args *args, struct kap_error *err)
{
    c->path = find_file(c, args->path);
    struct kap_toml empty = { .kind = KAP_TOML_TABLE }, *root = &empty;
    if (c->path != NULL) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        if (kap_text_read_file(c->path, MAX_FILE_BYTES, &text, err) != KAP_OK)
            return kap_wrap(err, "configuration file");
        KAP_TRY(kap_toml_parse(kap_buf_str(&text), c->path, c->arena, &root, err));
    }
    if (args->only_names)
        root = select_entries(root, args->only_names, c->arena);
    kap_config_add_element(c, kap_config_find_section(c, KAP_STR("")));
    KAP_TRY(kap_config_read(c, root, err));
    if (c->path == NULL)
        use_home_directories(c);
    KAP_TRY(kap_config_apply_environment(c, err));
    apply_flags(c, args);
    isolate_shadow_server(c);
    kap_config_note_bad_hostname(c);
    struct kap_config_auth *auth = kap_config_element_at(kap_config_find_section(c, KAP_STR("auth")), 0);
    if (auth->bcrypt_cost == 0) /* Kapacitor 1.6 and later write 0 to mean the default. */
        auth->bcrypt_cost = KAP_CONFIG_BCRYPT_COST;
    kap_config_sort_elements(c);
    KAP_TRY(kap_config_check_all(c, args->strict, err));
    kap_config_precheck(c);
    return KAP_OK;
}

enum kap_status kap_config_load(const struct kap_config_args *args, struct kap_config **ret, struct kap_error *err)
{
    struct kap_config *c = KAP_NEW(struct kap_config);
    c->arena = kap_arena_new();
    c->env = args->env ? args->env : (const char *const *)environ;
    size_t nenv = 0;
    while (c->env[nenv])
        nenv++;
    c->env_used = KAP_ARENA_ARRAY(c->arena, bool, nenv + 1);
    for (const struct kap_section *const *s = kap_config_sections; *s; s++)
        add_section(c, *s);
    for (const struct kap_section *const *s = args->sections; s && *s; s++)
        add_section(c, *s);
    add_handler_sections(c, args->handlers);
    const enum kap_status st = load_sections(c, args, err);
    if (st != KAP_OK) {
        kap_config_free(c);
        return st;
    }
    c->env = NULL;
    c->env_used = NULL;
    if (c->path)
        c->path = kap_arena_strdup(c->arena, c->path);
    *ret = c;
    return KAP_OK;
}

void kap_config_free(struct kap_config *c)
{
    if (c == NULL)
        return;
    for (size_t i = 0; i < c->nstates; i++) {
        kap_free(c->states[i].elements);
        kap_free(c->states[i].given_values);
    }
    kap_free(c->states);
    kap_free(c->notes);
    kap_arena_free(c->arena);
    kap_free(c);
}

const char *kap_config_path(const struct kap_config *c)
{
    return c->path;
}

size_t kap_config_notes(const struct kap_config *c, const struct kap_config_note **ret)
{
    *ret = c->notes;
    return c->nnotes;
}

const void *kap_config_elements(const struct kap_config *c, const char *name, size_t *ret_n)
{
    const struct kap_config_state *s = kap_config_find_section(c, kap_str(name));
    *ret_n = s ? s->n : 0;
    return s && s->n > 0 ? s->elements : NULL;
}

const void *kap_config_section(const struct kap_config *c, const char *name)
{
    size_t n;
    return kap_config_elements(c, name, &n);
}

bool kap_config_is_given(const struct kap_config *c, const char *name)
{
    const struct kap_config_state *s = kap_config_find_section(c, kap_str(name));
    return s && s->is_given;
}

bool kap_config_has_key(const struct kap_config *c, const char *section, const char *key)
{
    const struct kap_config_state *s = kap_config_find_section(c, kap_str(section));
    return s->given_values[0][kap_config_find_prop(s->def, kap_str(key)) - s->def->props] != NULL;
}

void kap_config_advertised_address(struct kap_str advertise, struct kap_str bind, struct kap_str hostname,
                                   struct kap_buf *out)
{
    if (advertise.n > 0) {
        kap_buf_add(out, advertise);
        return;
    }
    const struct kap_address a = kap_address_split(bind);
    kap_buf_addf(out, KAP_HOST_FORMAT "%s%.*s", KAP_HOST_ARG(hostname), a.has_port ? ":" : "", KAP_STR_ARG(a.port));
}
