/* The reference and the sample of kapacitor.conf, written from the tables of its sections.
 *
 *     docs_config PAGE SAMPLE              writes docs/reference/configuration.md and etc/kapacitor.conf
 *     docs_config PAGE SAMPLE --check      fails when one of them differs from the tables */
#include "base/memory/mem.h"
#include "config/internal.h"
#include "config/section.h"
#include "server/registry.h"
#include "alerts/handlers/handlers.h"
#include "summary.h"

#include <stdio.h>
#include <stdlib.h>

#define WIDTH 120     /* of the sample */
#define DOC_COLUMN 40 /* where the descriptions of its keys begin */

static const char page_start[] =
    "# Configuration\n\n"
    "`kapacitord` reads `/etc/kapacitor/kapacitor.conf`, or the file of `-config` or `KAPACITOR_CONFIG_PATH`. The file "
    "is TOML, and "
    "[etc/kapacitor.conf](../../etc/kapacitor.conf) is a sample. This page lists all sections and keys with their "
    "defaults. `make docs` writes both from "
    "the tables that the server uses.\n\n"
    "- **Environment**: `KAPACITOR_HTTP_BIND_ADDRESS=:9093` overrides `bind-address` in `[http]`, and "
    "`KAPACITOR_SLACK_0_URL` a key of the first "
    "`[[slack]]`.\n"
    "- **Secrets** (marked with \"secret\") can be read from files: `password-file = \"/run/secrets/influx\"`.\n"
    "- Sections marked with \"at run time\" can be changed by the API: see "
    "[operation/server.md](../operation/server.md#changing-the-configuration-while-the-server-runs).\n"
    "- `kapacitord config` prints the configuration in effect. Unknown keys, and changed keys without an effect, are "
    "logged at the start.\n"
    "- `kapacitor test`, `check` and `backtest -data` use `[task]` and `[alert]` of the nearest `kapacitor.conf`, in "
    "the folder of each rule or above it, or warn if it is not valid TOML. `-config` names another file.\n";

static const char sample_start[] =
    "# Configuration of kapacitord, in TOML\n"
    "#\n"
    "# A line such as \"#log-enabled = true\" shows a key with its default. To change it, remove the\n"
    "# \"#\" in front of the key, and in front of its section if there is one (\"#[slack]\").\n"
    "# Sections in "
    "double brackets may occur several times.\n"
    "#\n"
    "# Environment variables override this file: KAPACITOR_HTTP_BIND_ADDRESS=\":9093\". "
    "`kapacitord config` prints the\n"
    "# configuration in effect.\n";

/* --- values --- */

/* As in the file: "\":9092\"". */
static void value_of(struct kap_buf *b, const struct kap_prop *p, const void *element)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_config_print_key(&line, p, element, NULL);
    const size_t name = strlen(p->option) + strlen(" = ");
    kap_buf_add(b, line.n > name ? kap_strn(line.p + name, line.n - name - 1) : KAP_STR("{}"));
}

static void *new_element(const struct kap_section *s)
{
    void *element = kap_calloc(1, s->size + 1);
    if (s->init)
        s->init(element);
    return element;
}

static void put_header(struct kap_buf *b, const struct kap_section *s)
{
    kap_buf_addf(b, s->is_keyed ? "[%s.NAME]" : s->is_repeatable ? "[[%s]]" : "[%s]", s->name);
}

/* --- the page --- */

static void put_cell(struct kap_buf *b, const char *text)
{
    for (const char *p = text; *p; p++)
        kap_buf_addf(b, *p == '|' ? "\\%c" : "%c", *p);
}

static void put_row(struct kap_buf *b, const struct kap_prop *p, const void *element)
{
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    value_of(&value, p, element);
    const struct kap_str text = kap_buf_str(&value);
    const bool is_empty = kap_str_is(text, "\"\"") || kap_str_is(text, "[]") || kap_str_is(text, "{}");
    kap_buf_addf(b, is_empty ? "| `%s` | " : "| `%s` | `", p->option);
    kap_buf_add(b, is_empty ? KAP_STR("") : text);
    kap_buf_adds(b, is_empty ? " | " : "` | ");
    put_cell(b, p->doc);
    kap_buf_adds(b, p->secret ? " (secret) |\n" : " |\n");
}

/* The keys that many sections have, and that the page describes only once. A key is one of them if it has the `name`,
 * and its description has the `beginning`. `prop` is the first such key. */
static struct common_key {
    const char *name, *beginning;
    const struct kap_prop *prop;
} common_keys[] = {
    { "id", "Name that scrapers use" },
    { "global", "All alerts" },
    { "state-changes-only", "With global" },
    { "ssl-ca", "PEM file" },
    { "ssl-cert", "PEM file" },
    { "ssl-key", "PEM file" },
    { "ssl-server-name", "Host name" },
    { "insecure-skip-verify", "Do not verify" },
};

/* The place where the page has a key of a section. */
enum place { IN_TABLE, IN_INTRODUCTION, IN_COMMON_KEYS, IN_IGNORED_KEYS };

/* An `enabled` that only says to use the section needs no row. A key with a common name stays in its section's table if it has a default or a description of its own. */
static enum place place_key(const struct kap_prop *p, const void *element)
{
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    if (strstr(p->doc, KAP_CONFIG_UNUSED))
        return IN_IGNORED_KEYS;
    value_of(&value, p, element);
    if (strcmp(p->option, "enabled") == 0 && kap_str_is(kap_buf_str(&value), "false") &&
        kap_str_has_prefix(kap_str(p->doc), KAP_STR("Use ")))
        return IN_INTRODUCTION;
    if (!kap_str_is(kap_buf_str(&value), "\"\"") && !kap_str_is(kap_buf_str(&value), "false"))
        return IN_TABLE;
    for (struct common_key *key = common_keys; key < common_keys + KAP_COUNT(common_keys); key++) {
        if (strcmp(key->name, p->option) != 0 || !kap_str_has_prefix(kap_str(p->doc), kap_str(key->beginning)))
            continue;
        key->prop = key->prop ? key->prop : p;
        return strcmp(key->prop->doc, p->doc) == 0 ? IN_COMMON_KEYS : IN_TABLE;
    }
    return IN_TABLE;
}

/* Writes the section's keys of one place as a paragraph that begins with `label`, or nothing if it has none. */
static void put_key_names(struct kap_buf *b, const struct kap_section *s, const void *element, enum place place,
                          const char *label)
{
    const size_t start = b->n;
    for (const struct kap_prop *p = s->props; p->kind != KAP_PROP_END; p++)
        if (p->option && place_key(p, element) == place)
            kap_buf_addf(b, "%s`%s`%s", b->n == start ? label : ", ", p->option, p->secret ? " (secret)" : "");
    kap_buf_adds(b, b->n == start ? "" : ".\n");
}

static void put_common_keys(struct kap_buf *b)
{
    kap_buf_adds(b, "\n# Common keys\n\nThese keys mean the same in all sections that list them. By default they are "
                    "empty or `false`.\n\n| key | |\n|---|---|\n");
    for (size_t i = 0; i < KAP_COUNT(common_keys); i++)
        if (common_keys[i].prop)
            kap_buf_addf(b, "| `%s` | %s |\n", common_keys[i].name, common_keys[i].prop->doc);
}

static void put_page_section(struct kap_buf *b, const struct kap_section *s)
{
    KAP_AUTO_FREE void *element = new_element(s);
    kap_buf_adds(b, "\n## ");
    if (s->name[0])
        put_header(b, s);
    else
        kap_buf_adds(b, "Top level");
    kap_buf_addf(b, "\n\n%s", s->doc);
    for (const struct kap_prop *p = s->props; p->kind != KAP_PROP_END; p++)
        if (p->option && place_key(p, element) == IN_INTRODUCTION)
            kap_buf_addf(b, " Needs `%s = true`.", p->option);
    if (s->page)
        kap_buf_addf(b, " See [%s](../%s).", s->page, s->page);
    kap_buf_adds(b, s->is_overridable ? " (at run time)" : "");
    kap_buf_addc(b, '\n');
    const size_t table_start = b->n;
    for (const struct kap_prop *p = s->props; p->kind != KAP_PROP_END; p++) {
        if (!p->option || place_key(p, element) != IN_TABLE)
            continue;
        kap_buf_adds(b, b->n == table_start ? "\n| key | default | |\n|---|---|---|\n" : "");
        put_row(b, p, element);
    }
    put_key_names(b, s, element, IN_COMMON_KEYS, "\n[Common keys](#common-keys): ");
    put_key_names(b, s, element, IN_IGNORED_KEYS, "\nAccepted without effect: ");
}

/* --- the sample --- */

static bool has_effect(const struct kap_prop *p)
{
    return p->option && !strstr(p->doc, KAP_CONFIG_UNUSED) && strncmp(p->doc, "Not used", strlen("Not used")) != 0;
}

/* Comment lines from column `from` on; the first one begins at column `at`. */
static void put_comment(struct kap_buf *b, struct kap_str text, size_t at, size_t from)
{
    for (struct kap_str rest = text; rest.n; at = 0) {
        size_t n = WIDTH - from - strlen("# ");
        if (rest.n <= n)
            n = rest.n;
        else
            while (n > 0 && rest.p[n] != ' ')
                n--;
        kap_buf_addf(b, "%*s# %.*s\n", (int)(from - at), "", (int)n, rest.p);
        rest = kap_str_trim(kap_strn(rest.p + n, rest.n - n));
    }
}

static void put_sample_key(struct kap_buf *b, const struct kap_prop *p, const void *element)
{
    const size_t start = b->n;
    kap_buf_addf(b, p->sample ? "%s = %s" : "#%s = ", p->option, p->sample);
    if (!p->sample)
        value_of(b, p, element);
    if (b->n - start >= DOC_COLUMN)
        kap_buf_addc(b, '\n');
    put_comment(b, kap_str(p->doc), b->n - start >= DOC_COLUMN ? 0 : b->n - start, DOC_COLUMN);
}

static void put_about(struct kap_buf *b, const struct kap_section *s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&text, s->doc);
    if (s->page)
        kap_buf_addf(&text, " See docs/%s.", s->page);
    put_comment(b, kap_buf_str(&text), 0, 0);
}

static void put_sample_section(struct kap_buf *b, const struct kap_section *s)
{
    bool is_set = false, is_used = false;
    for (const struct kap_prop *p = s->props; p->kind != KAP_PROP_END; p++) {
        is_set = is_set || p->sample;
        is_used = is_used || has_effect(p);
    }
    if (!is_used)
        return;
    KAP_AUTO_FREE void *element = new_element(s);
    kap_buf_addc(b, '\n');
    if (s->name[0]) {
        put_about(b, s);
        kap_buf_adds(b, is_set ? "" : "#");
        put_header(b, s);
        kap_buf_addc(b, '\n');
    }
    for (const struct kap_prop *p = s->props; p->kind != KAP_PROP_END; p++)
        if (has_effect(p))
            put_sample_key(b, p, element);
}

/* --- both --- */

static void put_section(struct kap_buf *page, struct kap_buf *sample, const struct kap_section *s)
{
    put_page_section(page, s);
    put_sample_section(sample, s);
}

static void put_part(struct kap_buf *page, struct kap_buf *sample, const char *title)
{
    kap_buf_addf(page, "\n# %s\n", title);
    kap_buf_addf(sample, "\n\n# --- %s ---\n", title);
}

static void put_handler(struct kap_buf *page, struct kap_buf *sample, const struct kap_handler_type *t)
{
    char link[64];
    if (!t->config_props)
        return;
    snprintf(link, sizeof link, "handlers/%s.md", t->kind);
    KAP_AUTO_FREE char *summary = copy_first_sentence(t->doc);
    const struct kap_section s = { .name = t->section ? t->section : t->kind,
                                   .doc = summary,
                                   .page = link,
                                   .size = t->config_size,
                                   .init = t->config_init,
                                   .props = t->config_props,
                                   .is_repeatable = t->config_many,
                                   .is_overridable = true };
    put_section(page, sample, &s);
}

static void put_all(struct kap_buf *page, struct kap_buf *sample)
{
    kap_buf_adds(page, page_start);
    kap_buf_adds(sample, sample_start);
    for (const struct kap_section *const *s = kap_config_sections; *s; s++)
        put_section(page, sample, *s);
    put_part(page, sample, "Inputs and discovery");
    for (const struct kap_section *const *s = kap_daemon_sections; *s; s++)
        put_section(page, sample, *s);
    put_part(page, sample, "Alert handlers");
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++)
        put_handler(page, sample, *t);
    put_common_keys(page);
}

static bool read_file(const char *path, struct kap_buf *out)
{
    char chunk[4096];
    FILE *f = fopen(path, "rb");
    for (size_t n; f && (n = fread(chunk, 1, sizeof chunk, f)) > 0;)
        kap_buf_addn(out, chunk, n);
    if (f)
        fclose(f);
    return f != NULL;
}

/* 0: the file is as it must be. */
static int finish(const char *path, const struct kap_buf *text, bool only_check)
{
    KAP_AUTO_BUF struct kap_buf old = { 0 };
    if (read_file(path, &old) && kap_str_eq(kap_buf_str(&old), kap_buf_str(text)))
        return 0;
    if (only_check) {
        fprintf(stderr, "%s differs from the tables in the code; run `make docs`\n", path);
        return 1;
    }
    FILE *f = fopen(path, "wb");
    const bool good = f && fwrite(text->p, 1, text->n, f) == text->n;
    return (f && fclose(f) != 0) || !good;
}

int main(int argc, char **argv)
{
    KAP_AUTO_BUF struct kap_buf page = { 0 }, sample = { 0 };
    if (argc < 3)
        return 2;
    put_all(&page, &sample);
    return finish(argv[1], &page, argc > 3) | finish(argv[2], &sample, argc > 3);
}
