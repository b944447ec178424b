/* The reference pages of the handlers, written from their descriptors.
 *
 *     docs_handlers DOCS            writes DOCS/handlers/KIND.md and the list of them
 *     docs_handlers DOCS --check    fails when a page is not what it should be
 *
 * What no table says, such as an example, is written by hand at the end of a page, below the line HAND_WRITTEN. The
 * README is written by hand above the heading LIST_HEADING. */
#include "base/memory/mem.h"
#include "lang/pipeline/bind.h"
#include "alerts/handlers/handlers.h"
#include "summary.h"

#include <stdio.h>
#include <stdlib.h>

#define HAND_WRITTEN "\n<!-- hand-written -->\n"
#define LIST_HEADING "\n## All handlers\n"

static const char *docs;
static bool check_only;
static int failures;

static bool read_file(const char *path, struct kap_buf *out)
{
    char chunk[4096];
    FILE *f = fopen(path, "rb");
    if (!f)
        return false;
    for (size_t n; (n = fread(chunk, 1, sizeof chunk, f)) > 0;)
        kap_buf_addn(out, chunk, n);
    fclose(f);
    return true;
}

static void put_file(const char *path, const struct kap_buf *text)
{
    KAP_AUTO_BUF struct kap_buf old = { 0 };
    if (read_file(path, &old) && kap_str_eq(kap_buf_str(&old), kap_buf_str(text)))
        return;
    FILE *f = check_only ? NULL : fopen(path, "wb");
    if (!f || fwrite(text->p, 1, text->n, f) != text->n) {
        fprintf(stderr, "docs_handlers: %s: %s\n", path,
                check_only ? "is not what the descriptors say; run `make docs`" : "cannot be written");
        failures++;
    }
    if (f)
        fclose(f);
}

/* Copies the hand-written end of the page, if it has one. */
static void keep_end(struct kap_buf *b, const char *path)
{
    KAP_AUTO_BUF struct kap_buf page = { 0 };
    const char *end = read_file(path, &page) && page.p ? strstr(page.p, HAND_WRITTEN) : NULL;
    kap_buf_adds(b, end ? end : "");
}

/* Copies the hand-written beginning of the README. */
static void keep_introduction(struct kap_buf *b, const char *path)
{
    if (!read_file(path, b) || !b->p)
        return;
    const char *list = strstr(b->p, LIST_HEADING);
    if (list)
        b->n = (size_t)(list - b->p);
}

static void put_cell(struct kap_buf *b, const char *text)
{
    for (const char *p = text; *p; p++)
        kap_buf_addf(b, *p == '|' ? "\\%c" : "%c", *p);
}

static void put_options(struct kap_buf *b, const struct kap_handler_type *t)
{
    if (!t->props || t->props->kind == KAP_PROP_END)
        return;
    kap_buf_adds(b, "\n## Options\n\n| In a script | In a handler file | |\n|---|---|---|\n");
    for (const struct kap_prop *p = t->props; p->kind != KAP_PROP_END; p++) {
        kap_buf_adds(b, "| ");
        if (p->name)
            kap_buf_addf(b, "`.%s%s`", p->name, kap_prop_arguments(p));
        kap_buf_adds(b, " | ");
        kap_buf_addf(b, p->option ? "`%s`" : "%s", p->option ? p->option : "");
        kap_buf_adds(b, " | ");
        put_cell(b, p->doc);
        kap_buf_adds(b, " |\n");
    }
}

static void put_config(struct kap_buf *b, const struct kap_handler_type *t)
{
    if (!t->section || !t->config_props)
        return;
    kap_buf_addf(b, "\nSet the service up in [`%s%s%s`](../reference/configuration.md#%s) of `kapacitor.conf`.\n",
                 t->config_many ? "[[" : "[", t->section, t->config_many ? "]]" : "]", t->section);
}

static const char *meaning(enum kap_verdict v)
{
    static const char *const words[] = { "taken", "try later", "never", "not known" };
    return words[v];
}

static bool differ_only_in_value(const struct kap_http_rule *a, const struct kap_http_rule *b)
{
    return b->member && strcmp(a->member, b->member) == 0 && a->status == b->status && a->verdict == b->verdict &&
           a->pause_s == b->pause_s;
}

/* Where a status alone does not say it; what holds for all stands in the list of handlers. */
static void put_answers(struct kap_buf *b, const struct kap_handler_type *t)
{
    if (!t->rules)
        return;
    kap_buf_adds(b, "\n## What responses mean\n\nThe first row that fits applies. Otherwise the status decides.\n\n"
                    "| Status | Response | |\n|---|---|---|\n");
    for (const struct kap_http_rule *r = t->rules; r->status || r->member || r->value; r++) {
        kap_buf_addf(b, r->status == 0 ? "| any | " : r->status < 10 ? "| %dxx | " : "| %d | ", r->status);
        if (r->member) {
            kap_buf_addf(b, "`%s` is `%s`", r->member, r->value);
            for (; differ_only_in_value(r, r + 1); r++)
                kap_buf_addf(b, ", `%s`", r[1].value);
        } else if (r->value)
            kap_buf_addf(b, "holds \"%s\"", r->value);
        kap_buf_addf(b, " | %s", meaning(r->verdict));
        if (r->pause_s)
            kap_buf_addf(b, ", after %d s or more", r->pause_s);
        kap_buf_adds(b, " |\n");
    }
}

static void put_page(const struct kap_handler_type *t)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%s/handlers/%s.md", docs, t->kind);
    kap_buf_addf(&b, "# %s\n\n%s\n", t->kind, t->doc);
    if (t->method)
        kap_buf_addf(&b, "\n```\n.%s%s\n```\n", t->method, t->signature ? t->signature : "()");
    if (t->discontinued_warning)
        kap_buf_addf(&b, "\nThis service has been discontinued: %s.\n", t->discontinued_warning);
    put_config(&b, t);
    put_options(&b, t);
    put_answers(&b, t);
    keep_end(&b, path);
    put_file(path, &b);
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fprintf(stderr, "usage: docs_handlers DOCS [--check]\n");
        return 2;
    }
    docs = argv[1];
    check_only = argc > 2 && strcmp(argv[2], "--check") == 0;
    KAP_AUTO_BUF struct kap_buf list = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%s/handlers/README.md", docs);
    keep_introduction(&list, path);
    kap_buf_adds(&list, LIST_HEADING "\n| Kind | |\n|---|---|\n");
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        put_page(*t);
        kap_buf_addf(&list, "| [%s](%s.md) | ", (*t)->kind, (*t)->kind);
        KAP_AUTO_FREE char *summary = copy_first_sentence((*t)->doc);
        put_cell(&list, summary);
        kap_buf_adds(&list, " |\n");
    }
    put_file(path, &list);
    return failures ? 1 : 0;
}
