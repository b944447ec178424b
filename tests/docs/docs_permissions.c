/* Writes docs/reference/permissions.md from the routes and the descriptors. With --check: fails if it differs.
 * tests/e2e/test_permissions.py tries each row with each kind of user.
 *
 * It also fails if a descriptor lacks a mark that its name or description calls for. */
#include "alerts/handlers/handlers.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "config/config.h"
#include "server/registry.h"
#include "server/routes.h"
#include "api/console/page/console.h"
#include "stream/nodes/nodes.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

static int mistakes;

/* --- routes --- */

struct rows {
    char **v;
    size_t n, cap;
};

static const char *users_of(const struct kap_route *r)
{
    const bool reads = strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0 || r->flags & KAP_FOR_READERS;
    if (r->flags & KAP_FOR_LINKS)
        return "whoever has the link";
    if (r->flags & KAP_FOR_LOGIN)
        return "anybody";
    if (r->flags & KAP_FOR_ANYBODY)
        return "any permission, or no login";
    if (r->flags & KAP_FOR_USERS)
        return "any permission";
    if (r->flags & KAP_FOR_ACCOUNTS)
        return "any permission, but no token";
    if (r->flags & KAP_FOR_RESPONDERS)
        return "`api`, `respond_api`";
    if (r->flags & KAP_FOR_SENDERS)
        return "`api`, `post_alerts`";
    if (r->flags & KAP_FOR_WRITERS)
        return "`write_points`";
    if (r->flags & KAP_FOR_BACKUPS)
        return "`backup`";
    if (r->flags & KAP_FOR_CONFIG)
        return "`config_api`";
    if (r->flags & KAP_FOR_API)
        return reads ? "`api`, `read_api`" : "`api`";
    return "admins only";
}

static void note_route(void *ctx, const struct kap_route *route, const char *pattern)
{
    struct rows *all = ctx;
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = kap_asprintf("| `%s` | %s |\t%s", pattern, users_of(route), route->method);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void put_routes(struct kap_buf *b)
{
    struct rows all = { 0 };
    const struct kap_api api = { 0 };
    struct kap_httpd *server = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = KAP_STR("127.0.0.1:0") });
    kap_api_add_routes(server, &api);
    kap_console_add_routes(server, &api);
    kap_httpd_each_route(server, note_route, &all);
    kap_httpd_free(server);
    if (all.n)
        qsort(all.v, all.n, sizeof *all.v, by_text);
    kap_buf_adds(
        b,
        "\n## Routes\n\nA path that ends with `/` stands for all paths below it. `respond_api` includes `read_api`.\n\n"
        "| path | who | methods |\n|---|---|---|\n");
    /* Each text has the path and the users before a tab, and the method after it. Equal beginnings share a row. */
    for (size_t i = 0; i < all.n; i++) {
        const int n = (int)strcspn(all.v[i], "\t");
        const char *method = all.v[i] + n + 1;
        if (i > 0 && strncmp(all.v[i - 1], all.v[i], (size_t)n) == 0)
            kap_buf_addf(b, ", %s", method);
        else
            kap_buf_addf(b, "%s%.*s %s", i ? " |\n" : "", n, all.v[i], method);
    }
    kap_buf_adds(b, " |\n");
    for (size_t i = 0; i < all.n; i++)
        kap_free(all.v[i]);
    kap_free(all.v);
}

/* --- descriptors --- */

static bool matches_any(const char *text, const char *const *patterns)
{
    while (*patterns && fnmatch(*patterns, text, FNM_CASEFOLD) != 0)
        patterns++;
    return *patterns;
}

static void check_marks(const char *owner, const struct kap_prop *p, bool may_have_paths)
{
    static const char *const secrets[] = { "*token",   "*password",    "*passphrase",  "*secret",
                                           "*api*key", "*routing*key", "*service*key", "*user*key",
                                           "*app*key", "header",       "*headers",     NULL };
    static const char *const paths[] = { "*-file",  "files",   "ssl-ca",        "ssl-cert",
                                         "ssl-key", "ca-path", "*key-tab-path", NULL };
    const char *name = p->option ? p->option : p->name;
    const char *problem = NULL;
    if (p->kind != KAP_PROP_BOOL && matches_any(name, secrets) && !kap_prop_is_hidden(p))
        problem = "looks like a credential, but is neither secret nor sensitive";
    if (matches_any(name, paths) && !p->path_prefix)
        problem = "looks like a path, but has no path_prefix";
    if (p->path_prefix && !may_have_paths)
        problem = "is a path, which is not checked in the options of a handler: set uses_host";
    if (problem) {
        fprintf(stderr, "%s: %s %s\n", owner, name, problem);
        mistakes++;
    }
}

static void put_props(struct kap_buf *host, struct kap_buf *hidden, const char *kind, const char *owner,
                      const struct kap_prop *props)
{
    size_t n = 0, npaths = 0;
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        const char *name = p->option ? p->option : p->name;
        check_marks(owner, p, strcmp(kind, "handler") != 0);
        if (p->path_prefix && npaths++ == 0)
            kap_buf_addf(host, "| %s | `%s` | `%s`", kind, owner, name);
        else if (p->path_prefix)
            kap_buf_addf(host, ", `%s`", name);
        if (p->path_prefix && p->path_prefix[0])
            kap_buf_addf(host, " with `%s`", p->path_prefix);
        if (kap_prop_is_hidden(p) && n++ == 0)
            kap_buf_addf(hidden, "| %s | `%s` | `%s`", kind, owner, name);
        else if (kap_prop_is_hidden(p))
            kap_buf_addf(hidden, ", `%s`", name);
    }
    kap_buf_adds(host, npaths ? " | `file_api` |\n" : "");
    kap_buf_adds(hidden, n ? " |\n" : "");
}

static void put_descriptors(struct kap_buf *b, const struct kap_config *config)
{
    KAP_AUTO_BUF struct kap_buf hidden = { 0 };
    const struct kap_section *s;
    kap_buf_adds(
        b,
        "\n## Programs and files\n\n"
        "These need a permission wherever they are defined: in tasks, templates, topic handlers, contacts of\n"
        "people and `/config`. Backtests need `file_api` for files that they read. `exec_api` includes `file_api`.\n"
        "User defined functions need `exec_api`, and a schedule whose calendar is a file needs `file_api`.\n"
        "A `url` needs its permission if the secrets that its section has at that time would go to another server.\n\n"
        "| kind | name | options | permission |\n|---|---|---|---|\n");
    for (const struct kap_node_type *const *t = kap_node_types; *t; t++)
        put_props(b, &hidden, "node", (*t)->name ? (*t)->name : (*t)->kind, (*t)->props);
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++) {
        if ((*t)->uses_host)
            kap_buf_addf(b, "| handler | `%s` | | `exec_api` |\n", (*t)->kind);
        if ((*t)->url_gets_secrets)
            kap_buf_addf(b, "| handler | `%s` | `url` | `config_api` |\n", (*t)->kind);
        put_props(b, &hidden, "handler", (*t)->kind, (*t)->props);
    }
    for (size_t i = 0; (s = kap_config_overridable_at(config, i)); i++)
        put_props(b, &hidden, "section", s->name, s->props);
    kap_buf_adds(
        b, "\n## Secrets\n\n"
           "The audit and its lines in the log have `***` in place of these values, and of the vars of a script that\n"
           "they are made of.\n\n| kind | name | options |\n|---|---|---|\n");
    kap_buf_add(b, kap_buf_str(&hidden));
}

static bool write_or_check(const char *path, struct kap_str page, bool check)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    if (check) {
        const bool same = kap_data_read_file(path, 1 << 20, &stored, NULL) == KAP_OK &&
                          kap_str_eq(kap_buf_str(&stored), page);
        if (!same)
            fprintf(stderr, "%s is out of date: run make docs\n", path);
        return same;
    }
    FILE *f = fopen(path, "we");
    const bool written = f && fwrite(page.p, 1, page.n, f) == page.n;
    return f && fclose(f) == 0 && written;
}

int main(int argc, char **argv)
{
    static const char *const env[] = { NULL };
    const struct kap_config_args args = {
        .path = "/dev/null", .env = env, .handlers = kap_handler_types, .sections = kap_daemon_sections
    };
    struct kap_config *config;
    KAP_AUTO_BUF struct kap_buf page = { 0 };
    struct kap_error err;
    if (argc < 2 || kap_config_load(&args, &config, &err) != KAP_OK) {
        fprintf(stderr, "%s\n", argc < 2 ? "usage: docs_permissions PAGE [--check]" : err.msg);
        return 2;
    }
    kap_buf_adds(&page, "# Permissions\n\n"
                        "What each [permission](../operation/users.md#users-and-authentication) allows. Admins may\n"
                        "do everything. `make docs` writes this page from the routes and descriptors.\n");
    put_routes(&page);
    put_descriptors(&page, config);
    kap_config_free(config);
    return !write_or_check(argv[1], kap_buf_str(&page), argc > 2) || mistakes;
}
