/* Hides the credentials in a TICKscript (secrets.h), in two passes. The first walks the syntax tree and collects the
 * positions of the literals that reach a secret property. The second runs the lexer over the text, and copies it with
 * the strings at those positions replaced. Which properties are secret is known from the tables that describe the types
 * of nodes and handlers. */
#include "lang/tick/secrets.h"

#include "base/memory/mem.h"
#include "lang/pipeline/bind.h"
#include "lang/pipeline/handler.h"
#include "lang/tick/ast.h"

#include <assert.h>

#define HIDDEN "***"

/* The state of the first pass. Both maps are used as sets. */
struct search {
    const struct kap_registry *registry;
    struct kap_map *vars;      /* The names of the secret variables. */
    struct kap_map *positions; /* The positions of the secret literals, each a struct position. */
};

struct position {
    int line, character;
};

/* Returns the bytes of a position as a map key. */
static struct kap_str make_position_key(const struct position *p)
{
    return kap_strn((const char *)p, sizeof *p);
}

/* Marks all literals and variables that the value of `e` is built from as secret. */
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

/* Returns the index of the first secret argument of the property `name`, or SIZE_MAX if it has none. A KAP_PROP_CALL
 * sets an entry of a table, as in header(key, value), and its key is not secret. */
static size_t find_first_secret_arg(const struct kap_prop *props, struct kap_str name)
{
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++)
        if (kap_prop_is_hidden(p) && p->name && kap_bind_name_is(name, p->name))
            return p->kind == KAP_PROP_CALL ? 1 : 0;
    return SIZE_MAX;
}

/* What the next property of a chain is called on, as far as that is known without evaluating the script. */
struct receiver {
    /* False if the chain began with a variable, which may hold any node or handler. */
    bool is_known;
    /* The type of the handler, or NULL for a node. */
    const struct kap_handler_type *handler;
};

/* Returns the index of the first secret argument of `.name(..)`, or SIZE_MAX if it has none. It considers all node
 * types, and each handler type that `on` may be. If the call adds a handler, that becomes `on`. */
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

/* Marks the secret arguments of all calls in a chain, and in chains that are its arguments. */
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
            /* A list is expanded into several arguments, so its later items may be secret ones. */
            const bool may_be_list = call->args[k]->kind != KAP_EXPR_LITERAL && call->nargs <= first;
            if (first != SIZE_MAX && (k >= first || may_be_list))
                mark_as_secret(s, call->args[k]);
        }
    }
}

/* Marks all secrets of a script. A variable is declared before it is used, so one pass from the last statement to the
 * first finds everything that a secret is built from. */
static void search_script(struct search *s, const struct kap_tick_script *script)
{
    for (size_t i = script->nstmts; i-- > 0;) {
        const struct kap_tick_stmt *stmt = &script->stmts[i];
        search_chain(s, stmt->expr);
        if (stmt->kind == KAP_TICK_VAR && kap_map_get(s->vars, stmt->name))
            mark_as_secret(s, stmt->expr);
    }
}

/* Appends only the newlines of `text`, so that the following lines keep their numbers. */
static void add_line_ends(struct kap_buf *out, struct kap_str text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == '\n')
            kap_buf_addc(out, '\n');
}

/* Appends `text` with its strings as `replace` writes them. Those at `positions` are secret, or all if that is NULL.
 * The text from an invalid token on is left out. */
static void write_replaced(struct kap_str text, const struct kap_map *positions, kap_tick_string_fn *replace, void *ctx,
                           struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_lexer lexer;
    struct kap_tick_token t;
    size_t from = 0, valid = 0;
    kap_lexer_init(&lexer, text, arena);
    /* The offsets of tokens refer to the lexer's text, which begins after any byte order mark. */
    kap_buf_addn(out, text.p, text.n - lexer.text.n);
    text = lexer.text;
    while ((t = kap_lexer_next(&lexer)).type != KAP_TOKEN_EOF && t.type != KAP_TOKEN_ERROR) {
        valid = t.pos + t.text.n;
        if (t.type != KAP_TOKEN_STRING)
            continue;
        kap_buf_addn(out, text.p + from, t.pos - from);
        replace(ctx, t.text,
                !positions || kap_map_get(positions, make_position_key(&(struct position){ t.line, t.character })),
                out);
        from = valid;
    }
    const size_t end = t.type == KAP_TOKEN_EOF ? text.n : valid;
    kap_buf_addn(out, text.p + from, end - from);
    add_line_ends(out, kap_strn(text.p + end, text.n - end));
}

void kap_tick_replace_strings(struct kap_str text, const struct kap_registry *registry, struct kap_map *vars,
                              kap_tick_string_fn *replace, void *ctx, struct kap_buf *out)
{
    struct kap_tick_script *script;
    if (text.n == 0)
        return;
    if (kap_tick_parse(text, &script, NULL) != KAP_OK) {
        write_replaced(text, NULL, replace, ctx, out);
        return;
    }
    struct search s = { registry, vars, kap_map_new() };
    search_script(&s, script);
    write_replaced(text, s.positions, replace, ctx, out);
    kap_map_free(s.positions);
    kap_tick_script_free(script);
}

static void hide_string(void *unused, struct kap_str literal, bool is_secret, struct kap_buf *out)
{
    if (!is_secret) {
        kap_buf_add(out, literal);
        return;
    }
    kap_buf_adds(out, "'" HIDDEN);
    add_line_ends(out, literal);
    kap_buf_addc(out, '\'');
}

void kap_tick_hide_secrets(struct kap_str text, const struct kap_registry *registry, struct kap_map *vars,
                           struct kap_buf *out)
{
    kap_tick_replace_strings(text, registry, vars, hide_string, NULL, out);
}

/* --- String literals --- */

#define TRIPLE_QUOTE "'''"

bool kap_tick_has_triple_quotes(struct kap_str literal)
{
    return kap_str_has_prefix(literal, KAP_STR(TRIPLE_QUOTE));
}

void kap_tick_unquote_string(struct kap_str literal, struct kap_buf *out)
{
    const size_t quotes = kap_tick_has_triple_quotes(literal) ? strlen(TRIPLE_QUOTE) : 1;
    assert(literal.n >= 2 * quotes);
    for (size_t i = quotes; i < literal.n - quotes; i++)
        if (quotes > 1 || literal.p[i] != '\\' || literal.p[i + 1] != '\'')
            kap_buf_addc(out, literal.p[i]);
}

bool kap_tick_quote_string(struct kap_str value, bool prefers_triple, struct kap_buf *out)
{
    const bool fits_single = !kap_str_has_suffix(value, KAP_STR("\\"));
    const bool fits_triple = !kap_str_has_suffix(value, KAP_STR("'")) &&
                             !memmem(value.p, value.n, TRIPLE_QUOTE, strlen(TRIPLE_QUOTE));
    if (fits_triple && (prefers_triple || !fits_single)) {
        kap_buf_addf(out, TRIPLE_QUOTE "%.*s" TRIPLE_QUOTE, KAP_STR_ARG(value));
        return true;
    }
    kap_buf_addc(out, '\'');
    for (size_t i = 0; i < value.n; i++) {
        kap_buf_adds(out, value.p[i] == '\'' ? "\\" : "");
        kap_buf_addc(out, value.p[i]);
    }
    kap_buf_addc(out, '\'');
    return fits_single;
}
