/* Implements access_changes.h. Each entry of struct kap_users (users_impl.h) is reduced to a struct grant, and the
 * grants with the same ID are compared. */
#include "config/definitions/access_changes.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "config/definitions/users_impl.h"

#include <stdlib.h>

/* The access that one entry gives. */
struct grant {
    /* Names the holder of the access, such as "the user ben". It is NULL if the entry gives no access. */
    const char *holder;
    /* The permissions of a user or token, with the expiry of a token. It is NULL for other entries. */
    const char *scope;
    /* The hash of a user's password, or NULL. */
    const char *hash;
};

struct comparison {
    int64_t now_ns;
    /* Holds the texts of the grants and the lines. */
    struct kap_arena *arena;
    const char **lines;
    size_t n, cap;
};

static void write_permissions(const struct kap_user *user, struct kap_buf *out)
{
    const char *names[KAP_PERMISSIONS];
    const size_t n = user->admin ? 0 : kap_permission_names(user->permissions, names);
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", names[i]);
    if (n == 0)
        kap_buf_adds(out, user->admin ? "admin" : "no permissions");
}

/* Returns the grant of the entry with this ID, which is all zeros if there is no such entry. */
static struct grant find_grant(const struct comparison *c, const struct kap_users *u, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf scope = { 0 };
    const struct entry *e = kap_map_get(u->entries, id);
    struct grant g = { 0 };
    struct kap_token token;
    if (!e || (e->until_s && e->until_s <= c->now_ns / KAP_S))
        return g;
    if (e->hash) {
        g.holder = kap_arena_printf(c->arena, "the user %s", e->name);
        g.hash = e->hash;
        write_permissions(&(struct kap_user){ .admin = e->admin, .permissions = e->permissions }, &scope);
    } else if (users_copy_token(u, id, c->arena, &token) && token.expires_ns > c->now_ns) {
        g.holder = kap_arena_printf(c->arena, "the %s %s of %s",
                                    token.replaced_ns ? "old secret of the token" : "token", token.name.p,
                                    kap_token_is_of_site(&token) ? "the site" : token.user.name.p);
        write_permissions(&token.user, &scope);
        if (token.expires_ns != KAP_TOKEN_NEVER_NS) {
            kap_buf_adds(&scope, "; until ");
            kap_time_format(&scope, token.expires_ns, KAP_STR("2006-01-02"));
        }
    } else if (e->user) {
        g.holder = kap_arena_printf(c->arena, "a login of %s to the console", e->user);
    } else if (e->link_key) {
        g.holder = "links in notifications";
    } else if (*e->db) {
        g.holder = kap_arena_printf(c->arena, "a subscription of InfluxDB to the database %s", e->db);
    }
    g.scope = scope.n ? kap_arena_str(c->arena, kap_buf_str(&scope)).p : NULL;
    return g;
}

static const char *describe_grant(const struct comparison *c, const struct grant *g)
{
    return g->scope ? kap_arena_printf(c->arena, "%s (%s)", g->holder, g->scope) : g->holder;
}

static void add_line(struct comparison *c, const char *line)
{
    KAP_GROW(c->lines, c->cap, c->n + 1);
    c->lines[c->n++] = line;
}

static void compare_grants(struct comparison *c, const struct grant *before, const struct grant *after)
{
    const char *from = describe_grant(c, before), *to = describe_grant(c, after);
    if (to && !from)
        add_line(c, kap_arena_printf(c->arena, "lets in %s", to));
    else if (from && !to)
        add_line(c, kap_arena_printf(c->arena, "locks out %s", from));
    else if (from && strcmp(from, to) != 0)
        add_line(c, kap_arena_printf(c->arena, "changes %s to %s", from, to));
    if (before->hash && after->hash && strcmp(before->hash, after->hash) != 0)
        add_line(c, kap_arena_printf(c->arena, "changes the password of %s", after->holder));
}

static void compare_entries(struct comparison *c, const struct kap_users *before, const struct kap_users *after,
                            struct kap_str id)
{
    const struct grant from = find_grant(c, before, id), to = find_grant(c, after, id);
    compare_grants(c, &from, &to);
}

static int compare_lines(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

void kap_access_describe_changes(const struct kap_users *before, const struct kap_users *after, int64_t now_ns,
                                 struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct comparison c = { .now_ns = now_ns, .arena = arena };
    struct kap_str id;
    void *entry;
    for (size_t i = 0; kap_map_next(before->entries, &i, &id, &entry);)
        compare_entries(&c, before, after, id);
    for (size_t i = 0; kap_map_next(after->entries, &i, &id, &entry);)
        if (!kap_map_get(before->entries, id))
            compare_entries(&c, before, after, id);
    if (c.n)
        qsort((void *)c.lines, c.n, sizeof *c.lines, compare_lines);
    for (size_t i = 0; i < c.n; i++)
        if (i == 0 || strcmp(c.lines[i - 1], c.lines[i]) != 0)
            kap_buf_addf(out, "%s\n", c.lines[i]);
    kap_free((void *)c.lines);
}
