/* The table of the editions' defaults (editions.h). tests/e2e/test_editions.py fails if a released value changes. */
#include "config/editions.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "config/internal.h"

#include <assert.h>

const char *const kap_edition_names[KAP_EDITIONS] = { [KAP_EDITION_0_6] = "0.6" };

const struct kap_edition_default kap_edition_defaults[] = {
    { "task", "follow-hosts", { "true" } },
    { "task", "end-vanished-alerts", { "false" } },
    { "task", "fill", { "true" } },
    { "task", "keep-level-on-error", { "true" } },
    { "task", "max-point-age", { "\"1h0m0s\"" } },
    { "task", "fill-absent-counts", { "true" } },
    { "alert", "single-messages", { "3" } },
    { "http", "log-accepted-writes", { "false" } },
    { "logging", "level", { "\"INFO\"" } },
    { 0 },
};

/* Returns whether the file or the environment has set a key of a section that has only one element. */
static bool is_key_given(const struct kap_config_state *section, const struct kap_prop *key)
{
    assert(key);
    return section->given_values[0][key - section->def->props] != NULL;
}

static enum kap_status apply_default(struct kap_config *c, const struct kap_edition_default *row,
                                     enum kap_edition edition, struct kap_error *err)
{
    const struct kap_config_state *section = kap_config_find_section(c, kap_str(row->section));
    /* An override would rebuild its section without the edition's values. */
    assert(section && section->n == 1 && !section->def->is_overridable);
    const struct kap_prop *key = kap_config_find_prop(section->def, kap_str(row->key));
    if (is_key_given(section, key))
        return KAP_OK;
    const char *line = kap_arena_printf(c->arena, "%s = %s", row->key, row->values[edition]);
    struct kap_toml *table;
    KAP_TRY(kap_toml_parse(kap_str(line), "edition", c->arena, &table, err));
    return kap_config_set(key, kap_config_element_at(section, 0), table->pairs[0].value, c->arena, err);
}

static enum kap_status find_edition(struct kap_str name, enum kap_edition *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf known = { 0 };
    for (*ret = 0; *ret < KAP_EDITIONS; (*ret)++) {
        if (kap_str_is(name, kap_edition_names[*ret]))
            return KAP_OK;
        kap_buf_addf(&known, "%s\"%s\"", known.n ? ", " : "", kap_edition_names[*ret]);
    }
    return kap_fail(err, KAP_EINVAL, "unknown edition \"%.*s\": this release knows %s", KAP_STR_ARG(name), known.p);
}

/* Prefixes the error with the place that has set the edition. A value from the environment has no line. */
static enum kap_status add_edition_source(const struct kap_config *c, struct kap_error *err)
{
    const struct kap_config_state *top = kap_config_find_section(c, KAP_STR(""));
    const struct kap_prop *key = kap_config_find_prop(top->def, KAP_STR("edition"));
    const struct kap_toml *value = top->given_values[0][key - top->def->props];
    return value->line ? kap_wrap(err, "%s:%d:%d", c->path, value->line, value->column)
                       : kap_wrap(err, "environment variable KAPACITOR_EDITION");
}

enum kap_status kap_config_apply_edition(struct kap_config *c, struct kap_error *err)
{
    const struct kap_config_root *top = kap_config_section(c, "");
    enum kap_edition edition;
    if (top->edition.n == 0)
        return KAP_OK;
    if (find_edition(kap_str_trim(top->edition), &edition, err) != KAP_OK)
        return add_edition_source(c, err);
    for (const struct kap_edition_default *row = kap_edition_defaults; row->key; row++)
        KAP_TRY(apply_default(c, row, edition, err));
    return KAP_OK;
}

void kap_config_list_edition_overrides(const struct kap_config *c, struct kap_buf *out)
{
    const struct kap_config_root *top = kap_config_section(c, "");
    enum kap_edition edition;
    const char *separator = "";
    if (find_edition(kap_str_trim(top->edition), &edition, NULL) != KAP_OK)
        return;
    for (const struct kap_edition_default *row = kap_edition_defaults; row->key; row++) {
        const struct kap_config_state *section = kap_config_find_section(c, kap_str(row->section));
        KAP_AUTO_FREE char *edition_line = kap_asprintf("%s = %s", row->key, row->values[edition]);
        KAP_AUTO_BUF struct kap_buf printed = { 0 };
        kap_config_print_key(&printed, kap_config_find_prop(section->def, kap_str(row->key)),
                             kap_config_element_at(section, 0), NULL);
        const struct kap_str line = kap_str_trim(kap_buf_str(&printed));
        if (kap_str_is_nocase(line, edition_line))
            continue;
        kap_buf_addf(out, "%s[%s] %.*s", separator, row->section, KAP_STR_ARG(line));
        separator = ", ";
    }
}

bool kap_config_ends_alerts_unasked(const struct kap_config *c)
{
    const struct kap_config_task *task = kap_config_section(c, "task");
    const struct kap_config_state *section = kap_config_find_section(c, KAP_STR("task"));
    return task->follow_hosts && task->end_vanished_alerts &&
           !is_key_given(section, kap_config_find_prop(section->def, KAP_STR("end-vanished-alerts")));
}
