/* Handlers made from their tables, and an event for them. */
#ifndef KAP_TESTS_HANDLERS_MADE_H
#define KAP_TESTS_HANDLERS_MADE_H

#include "alerts/state/sample.h"

#include "alerts/notify/spec.h"
#include "alerts/handlers/handlers.h"
#include "test.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdlib.h>

/* A handler with options and configuration from the tables, as a file and a section would set them. */
struct made {
    struct kap_arena *arena;
    void *options, *config;
    struct kap_handler_env env;
};

static inline void set_config(const struct kap_handler_type *t, struct made *m, const char *key, const char *value)
{
    for (const struct kap_prop *p = t->config_props; p->kind != KAP_PROP_END; p++) {
        if (!p->option || strcmp(p->option, key) != 0)
            continue;
        void *at = (char *)m->config + p->offset;
        if (p->kind == KAP_PROP_BOOL)
            *(bool *)at = strcmp(value, "true") == 0;
        else if (p->kind == KAP_PROP_INT)
            *(int64_t *)at = atoll(value); /* NOLINT(cert-err34-c): constants of this file */
        else if (p->kind == KAP_PROP_STRINGS) {
            struct kap_strings *s = at;
            s->v = KAP_ARENA_ARRAY(m->arena, struct kap_str, 1);
            s->v[0] = kap_str(value);
            s->n = 1;
        } else
            *(struct kap_str *)at = kap_str(value);
        return;
    }
    fail_msg("%s has no key %s", t->kind, key);
}

/* config: "key", "value", .., NULL */
static inline struct made make_unchecked(const struct kap_handler_type *t, const char *options,
                                         const char *const *config)
{
    struct made m = { .arena = kap_arena_new() };
    struct kap_error err;
    m.options = kap_arena_alloc(m.arena, t->options_size);
    if (t->init)
        t->init(m.options);
    json_t *tree = json_loads(options, 0, NULL);
    assert_non_null(tree);
    if (kap_handler_options_read(t, tree, m.options, m.arena, &err) != KAP_OK)
        fail_msg("%s: %s", t->kind, err.msg);
    json_decref(tree);
    if (t->config_size) {
        m.config = kap_arena_alloc(m.arena, t->config_size);
        t->config_init(m.config);
        for (; config && *config; config += 2)
            set_config(t, &m, config[0], config[1]);
        m.env.config = m.config;
        m.env.nconfigs = 1;
    }
    m.env.hostname = m.env.cluster_id = m.env.server_id = KAP_STR("");
    m.env.api_url = KAP_STR("http://SERVER/kapacitor/v1");
    return m;
}

static inline struct made make(const struct kap_handler_type *t, const char *options, const char *const *config)
{
    struct kap_error err;
    struct made m = make_unchecked(t, options, config);
    if (t->check && t->check(m.options, &m.env, &err) != KAP_OK)
        fail_msg("%s: %s", t->kind, err.msg);
    return m;
}

static inline struct kap_event *event(const char *id, enum kap_level level, double v)
{
    struct kap_event *ev = sample_event("t", id, level);
    ev->message = kap_str(kap_arena_printf(ev->arena, "%s %s", id, kap_level_name(level)));
    ev->details = KAP_STR("");
    ev->task = KAP_STR("task-t");
    ev->name = KAP_STR("m");
    ev->time_ns = KAP_S;
    const struct kap_tag tag = { kap_sym_c("h"), KAP_STR("a") };
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&tag, 1);
    ev->nfields = 1;
    ev->fields[0].v = kap_value_f(v);
    struct kap_row *row = ev->rows[0];
    row->name = kap_sym_c("m");
    kap_tags_unref(row->tags);
    row->tags = kap_tags_ref(ev->tags);
    row->values[0] = kap_value_time(KAP_S);
    row->values[1] = kap_value_f(v);
    return ev;
}

#endif
