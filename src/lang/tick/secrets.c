#include "lang/tick/secrets.h"

#include "base/mem.h"
#include "lang/pipeline/bind.h"
#include "lang/pipeline/handler.h"
#include "lang/tick/ast.h"

#define HIDDEN "***"

struct search {
    const struct kap_registry *registry;
    struct kap_map *vars;      /* names of secret vars */
    struct kap_map *positions; /* struct position of secret strings */
};

struct position {
    int line, character;
};

static struct kap_str make_position_key(const struct position *p)
{
    return kap_strn((const char *)p, sizeof *p);
}

/* Everything that the value of `e` is made of is secret. */
static void mark_as_secret(struct search *s, const struct kap_expr *e)
{
    for (; e && e->kind != KAP_EXPR_CHAIN; e = e->left) {
        if (e->kind == KAP_EXPR_LITERAL) {
            (void)kap_map_put(s->positions, make_position_key(&(struct position){ e->line, e->character }), s);
            return;
        }
        if (e->kind == KAP_EXPR_IDENTIFIER)
            (void)kap_map_put(s->vars, e->name, s->vars);
        for (size_t i = 0; i < e->nargs; i++)
            mark_as_secret(s, e->args[i]);
        mark_as_secret(s, e->right);
    }
}

/* The index of the first secret argument of a property; SIZE_MAX: none. The first argument of a table is a key. */
static size_t find_first_secret_arg(const struct kap_prop *props, struct kap_str name)
{
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++)
        if (kap_prop_is_hidden(p) && p->name && kap_bind_name_is(name, p->name))
            return p->kind == KAP_PROP_CALL ? 1 : 0;
    return SIZE_MAX;
}

/* What the next property of a chain is called on. */
struct receiver {
    bool is_known; /* false: the chain began with a var, which may be any node or handler */
    const struct kap_handler_type *handler;
};

static size_t find_first_secret_of_call(const struct search *s, struct receiver *on, struct kap_str name)
{
    size_t first = SIZE_MAX;
    for (const struct kap_node_type *const *t = s->registry->nodes; *t; t++)
        first = KAP_MIN(first, find_first_secret_arg((*t)->props, name));
    for (const struct kap_handler_type *const *t = s->registry->handlers; t && *t; t++) {
        if ((*t)->method && kap_bind_name_is(name, (*t)->method)) {
            *on = (struct receiver){ true, *t };
            return (*t)->first_sensitive_arg ? (*t)->first_sensitive_arg - 1 : SIZE_MAX;
        }
        if (!on->is_known || on->handler == *t)
            first = KAP_MIN(first, find_first_secret_arg((*t)->props, name));
    }
    return first;
}

static void search_chain(struct search *s, const struct kap_expr *chain)
{
    size_t n;
    struct receiver on = { .is_known = false };
    if (!chain || chain->kind != KAP_EXPR_CHAIN)
        return;
    KAP_AUTO_FREE const struct kap_expr **links = kap_tick_list_links(chain, &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_expr *call = links[i]->right;
        if (links[i]->op != KAP_OP_DOT)
            on = (struct receiver){ .is_known = true };
        const size_t first = links[i]->op == KAP_OP_DOT ? find_first_secret_of_call(s, &on, call->name) : SIZE_MAX;
        for (size_t k = 0; k < call->nargs; k++) {
            search_chain(s, call->args[k]);
            /* A list is expanded, so its later items may be arguments that are secret. */
            const bool may_be_list = call->args[k]->kind != KAP_EXPR_LITERAL && call->nargs <= first;
            if (first != SIZE_MAX && (k >= first || may_be_list))
                mark_as_secret(s, call->args[k]);
        }
    }
}

/* A var is declared before it is used, so one pass from the end finds all that a secret is made of. */
static void search_script(struct search *s, const struct kap_tick_script *script)
{
    for (size_t i = script->nstmts; i-- > 0;) {
        const struct kap_tick_stmt *stmt = &script->stmts[i];
        search_chain(s, stmt->expr);
        if (stmt->kind == KAP_TICK_VAR && kap_map_get(s->vars, stmt->name))
            mark_as_secret(s, stmt->expr);
    }
}

static void add_line_ends(struct kap_buf *out, struct kap_str text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == '\n')
            kap_buf_addc(out, '\n');
}

/* `places` NULL: all strings are secret. What follows an invalid token is left out. */
static void write_hidden(struct kap_str text, const struct kap_map *positions, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_lexer lexer;
    struct kap_tick_token t;
    size_t from = 0, valid = 0;
    kap_lexer_init(&lexer, text, arena);
    while ((t = kap_lexer_next(&lexer)).type != KAP_TOKEN_EOF && t.type != KAP_TOKEN_ERROR) {
        valid = t.pos + t.text.n;
        if (t.type != KAP_TOKEN_STRING ||
            (positions && !kap_map_get(positions, make_position_key(&(struct position){ t.line, t.character }))))
            continue;
        kap_buf_addn(out, text.p + from, t.pos - from);
        kap_buf_adds(out, "'" HIDDEN);
        add_line_ends(out, t.text);
        kap_buf_addc(out, '\'');
        from = valid;
    }
    const size_t end = t.type == KAP_TOKEN_EOF ? text.n : valid;
    kap_buf_addn(out, text.p + from, end - from);
    add_line_ends(out, kap_strn(text.p + end, text.n - end));
}

void kap_tick_hide_secrets(struct kap_str text, const struct kap_registry *registry, struct kap_map *vars,
                           struct kap_buf *out)
{
    struct kap_tick_script *script;
    if (text.n == 0)
        return;
    if (kap_tick_parse(text, &script, NULL) != KAP_OK) {
        write_hidden(text, NULL, out);
        return;
    }
    struct search s = { registry, vars, kap_map_new() };
    search_script(&s, script);
    write_hidden(text, s.positions, out);
    kap_map_free(s.positions);
    kap_tick_script_free(script);
}
