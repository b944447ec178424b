/* Reports the keys and sections of a configuration file that this server does not know. They are either misspelt, in
 * which case a similar name is suggested, or belong to another version of Kapacitor. They result in notes, which are
 * logged but do not prevent the start. The exported functions are documented in config/internal.h. */
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/text/text.h"
#include "config/internal.h"

/* Sections of Kapacitor 1.x. If one of them is not registered in this program, it is reported as unsupported instead of
 * misspelt, and its keys are not checked. */
static const char *const upstream_sections[] = {
    "alerta",     "azure",    "bigpanda",   "consul",    "discord",    "dns",    "ec2",      "fluxtask",  "gce",
    "hipchat",    "kafka",    "kubernetes", "marathon",  "mqtt",       "nerve",  "opsgenie", "opsgenie2", "pagerduty",
    "pagerduty2", "pushover", "sensu",      "serverset", "servicenow", "slack",  "smtp",     "snmptrap",  "swarm",
    "talk",       "teams",    "telegram",   "triton",    "victorops",  "zenoss",
};

void kap_config_add_note(struct kap_config *c, enum kap_log_level level, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&b, fmt, ap);
    va_end(ap);
    KAP_GROW(c->notes, c->notes_cap, c->nnotes + 1);
    c->notes[c->nnotes++] = (struct kap_config_note){ .level = level,
                                                      .text = kap_arena_str(c->arena, kap_buf_str(&b)) };
}

const char *kap_config_describe_key(const struct kap_config *c, const struct kap_section *def, struct kap_str key)
{
    if (def->name[0] == '\0')
        return kap_arena_printf(c->arena, "'%.*s'", KAP_STR_ARG(key));
    return kap_arena_printf(c->arena, "'%.*s' in section [%s]", KAP_STR_ARG(key), def->name);
}

/* Keys that are ignored without a note. Files that date from Kapacitor 0.x or 1.0 still have them, and its later
 * versions ignore them silently too. Those from "edition" on are in files that `kapacitord config` of 0.7.0 has
 * printed. */
static const struct {
    const char *section, *key;
} outdated_keys[] = {
    { "", "token" },
    { "", "reporting-disabled" },
    { "reporting", "enterprise-url" },
    { "reporting", "stats-interval" },
    { "", "edition" },
    { "cluster", "select-measurements" },
    { "task", "follow-hosts" },
    { "task", "end-vanished-alerts" },
    { "task", "keep-level-on-error" },
    { "task", "fill-absent-counts" },
    { "task", "max-point-age" },
};

static bool is_outdated(const struct kap_section *def, struct kap_str key)
{
    for (size_t i = 0; i < KAP_COUNT(outdated_keys); i++)
        if (strcmp(def->name, outdated_keys[i].section) == 0 && kap_str_is(key, outdated_keys[i].key))
            return true;
    return false;
}

void kap_config_note_unknown_key(struct kap_config *c, const struct kap_section *def, const struct kap_toml_pair *pair,
                                 bool is_disabled)
{
    if (is_outdated(def, pair->key))
        return;
    const char *names[256];
    size_t n = 0;
    for (const struct kap_prop *p = def->props; p->kind != KAP_PROP_END && n < KAP_COUNT(names); p++) {
        if (p->option)
            names[n++] = p->option;
    }
    const int closest = kap_closest(kap_arena_printf(c->arena, "%.*s", KAP_STR_ARG(pair->key)), names, n);
    kap_config_add_note(c, is_disabled ? KAP_LOG_INFO : KAP_LOG_WARN, "%s:%d:%d: unknown key %s%s%s%s", c->path,
                        pair->line, pair->column, kap_config_describe_key(c, def, pair->key),
                        closest >= 0 ? ", did you mean '" : "", closest >= 0 ? names[closest] : "",
                        closest >= 0 ? "'?" : "");
}

bool kap_config_is_table_disabled(const struct kap_toml *v)
{
    const struct kap_toml *enabled = kap_toml_get(v, KAP_STR("enabled"));
    return enabled && enabled->kind == KAP_TOML_BOOL && !enabled->b;
}

/* Returns whether the entry is [static.labels], which the sample file of Kapacitor 1.5.7 has by mistake for
 * [static-discovery.labels]. If so, and static discovery is enabled, it adds a note with the correct name. */
static bool handle_static_labels(struct kap_config *c, const struct kap_toml_pair *pair)
{
    const struct kap_toml *labels = kap_toml_get(pair->value, KAP_STR("labels"));
    if (!kap_str_is(pair->key, "static") || labels == NULL || pair->value->npairs != 1)
        return false;
    size_t n;
    (void)kap_config_elements(c, "static-discovery", &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_config_state *s = kap_config_find_section(c, KAP_STR("static-discovery"));
        if (kap_config_is_on(s->def, kap_config_element_at(s, i), "enabled")) {
            kap_config_add_note(c, KAP_LOG_INFO,
                                "%s:%d:%d: [static.labels] has no effect: write [static-discovery.labels]", c->path,
                                labels->line, labels->column);
            break;
        }
    }
    return true;
}

void kap_config_note_unknown_section(struct kap_config *c, const struct kap_toml_pair *pair)
{
    const char *name = kap_arena_printf(c->arena, "%.*s", KAP_STR_ARG(pair->key));
    for (size_t i = 0; i < KAP_COUNT(upstream_sections); i++) {
        if (strcmp(name, upstream_sections[i]) != 0)
            continue;
        bool is_disabled = pair->value->kind == KAP_TOML_TABLE &&
                           (kap_config_is_table_disabled(pair->value) || pair->value->npairs == 0);
        for (size_t k = 0; k < pair->value->nitems; k++)
            is_disabled = (k == 0 || is_disabled) && kap_config_is_table_disabled(pair->value->items[k]);
        if (!is_disabled)
            kap_config_add_note(c, KAP_LOG_WARN, "%s:%d:%d: section [%s] is not supported and has no effect", c->path,
                                pair->line, pair->column, name);
        return;
    }
    if (handle_static_labels(c, pair))
        return;
    const char *names[128];
    size_t n = 0;
    for (size_t i = 0; i < c->nstates && n < KAP_COUNT(names); i++)
        names[n++] = c->states[i].def->name;
    for (size_t i = 0; i < KAP_COUNT(upstream_sections) && n < KAP_COUNT(names); i++)
        names[n++] = upstream_sections[i];
    const int closest = kap_closest(name, names, n);
    kap_config_add_note(c, KAP_LOG_WARN, "%s:%d:%d: unknown section [%s]%s%s%s", c->path, pair->line, pair->column,
                        name, closest >= 0 ? ", did you mean [" : "", closest >= 0 ? names[closest] : "",
                        closest >= 0 ? "]?" : "");
}

void kap_config_note_bad_hostname(struct kap_config *c)
{
    const struct kap_config_root *root = kap_config_section(c, "");
    const struct kap_str name = root->hostname;
    if (name.n &&
        (memchr(name.p, '/', name.n) || memchr(name.p, ' ', name.n) || kap_address_split_optional(name).has_port))
        kap_config_add_note(
            c, KAP_LOG_WARN,
            "hostname \"%.*s\" is no name by which others reach this server: write it without scheme and port",
            KAP_STR_ARG(root->hostname));
}
