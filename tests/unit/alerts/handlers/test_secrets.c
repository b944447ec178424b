/* No request of any handler is shown with a secret of its configuration or options. */
#include "test.h"

#include "made.h"

#include "alerts/notify/content/sent_content.h"
#include "base/memory/mem.h"

enum { LEAST = 20 }; /* kinds that use HTTP */

static bool names_a_secret(const struct kap_prop *p)
{
    const size_t n = p->option ? strlen(p->option) : 0;
    return p->secret || (n >= 5 && (strcmp(p->option + n - 5, "token") == 0 || strcmp(p->option + n - 4, "-key") == 0));
}

/* Each secret is a text that occurs nowhere else; webhooks have it in their path. */
static void set_secrets(struct made *m, const struct kap_prop *props, void *object)
{
    static int count;
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        if (p->kind != KAP_PROP_STRING || !names_a_secret(p) || strncmp(p->option, "ssl", 3) == 0)
            continue;
        const bool is_url = strstr(p->option, "url") != NULL;
        const char *text = kap_arena_printf(m->arena, "%sSECRET%d%s", is_url ? "https://hooks.example/in/" : "",
                                            count++, is_url ? "/y" : "\"x");
        *(struct kap_str *)(void *)((char *)object + p->offset) = kap_str(text);
    }
}

static bool holds_secret(struct kap_str s)
{
    return memmem(s.p, s.n, "SECRET", 6) != NULL;
}

/* Counts the requests, and those that have a secret to hide. */
static void check(const struct kap_handler_type *t, int *built, int *hide)
{
    struct made m = make_unchecked(t, "{}", NULL);
    struct kap_event *ev = event("a", KAP_LEVEL_CRITICAL, 1);
    struct kap_http_out out = { .url = KAP_STR(""), .body = KAP_STR("") };
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    set_secrets(&m, t->props, m.options);
    set_secrets(&m, t->config_props, m.config);
    if (t->build(m.options, &m.env, ev, m.arena, &out, &err) == KAP_OK) {
        ++*built;
        *hide += holds_secret(out.url) || holds_secret(out.body);
        const struct kap_strings secrets = kap_sent_secrets(t, m.options, &m.env, m.arena);
        kap_sent_url(&shown, out.url, secrets);
        kap_sent_text(&shown, out.body, secrets);
        if (holds_secret(kap_buf_str(&shown)))
            fail_msg("%s shows a secret: %s", t->kind, shown.p);
    }
    kap_event_unref(ev);
    kap_arena_free(m.arena);
}

TEST(no_handler_shows_a_secret)
{
    int built = 0, hide = 0;
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++)
        if ((*t)->build)
            check(*t, &built, &hide);
    assert_true(built >= LEAST);
    assert_true(hide >= LEAST / 2);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
