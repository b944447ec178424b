/* Implements kap_tick_find_values() of tick.h, which lists the numbers and durations of a TICKscript that an editor can
 * offer for tuning. These are the values of variables, as in `var limit = 90`, and the thresholds in alert conditions,
 * as in `.warn(lambda: "usage" > 80)`. */
#include "lang/tick/ast.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"

/* The values that have been found so far. */
struct search {
    struct kap_arena *arena;
    struct kap_tick_value *v;
    size_t n, cap;
    const char *level; /* The alert method whose condition is being searched, such as "warn". */
};

static bool is_number(const struct kap_expr *e)
{
    return e->kind == KAP_EXPR_LITERAL &&
           (e->value.type == KAP_FLOAT || e->value.type == KAP_INT || e->value.type == KAP_DURATION);
}

/* If `e` is a number or duration literal, possibly with a minus sign, stores its text, type and position in `ret` and
 * returns true. */
static bool read_number(const struct kap_expr *e, struct kap_tick_value *ret)
{
    const bool negative = e->kind == KAP_EXPR_UNARY && e->op == KAP_OP_NEG && is_number(e->left) && !e->left->parens &&
                          e->left->line == e->line;
    const struct kap_expr *literal = negative ? e->left : e;
    if (!is_number(literal))
        return false;
    const size_t sign_bytes = negative ? (size_t)(literal->character - e->character) : 0;
    ret->text = kap_strn(literal->text.p - sign_bytes, literal->text.n + sign_bytes);
    ret->type = literal->value.type;
    ret->line = e->line;
    ret->character = e->character;
    return true;
}

static void add_value(struct search *s, const struct kap_tick_value *value)
{
    KAP_GROW(s->v, s->cap, s->n + 1);
    s->v[s->n++] = *value;
}

/* Returns the last paragraph of a comment, joined into one line in `arena`. */
static struct kap_str make_label(const struct kap_comment *c, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; c && i < c->nlines; i++) {
        const struct kap_str line = kap_str_trim(c->lines[i]);
        if (line.n == 0) {
            if (i + 1 < c->nlines)
                kap_buf_reset(&text);
            continue;
        }
        kap_buf_adds(&text, text.n ? " " : "");
        kap_buf_add(&text, line);
    }
    return kap_arena_str(arena, kap_buf_str(&text));
}

/* Adds the threshold of each comparison with a number in the condition `e`. Its label is the comparison's text. */
static void search_condition(struct search *s, const struct kap_expr *e)
{
    if (e->kind == KAP_EXPR_UNARY) {
        search_condition(s, e->left);
        return;
    }
    if (e->kind != KAP_EXPR_BINARY)
        return;
    if (e->op == KAP_OP_AND || e->op == KAP_OP_OR) {
        search_condition(s, e->left);
        search_condition(s, e->right);
        return;
    }
    struct kap_tick_value value = { .level = s->level };
    if (e->op >= KAP_OP_EQ && e->op <= KAP_OP_GE && (read_number(e->right, &value) || read_number(e->left, &value))) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct kap_expr bare = *e;
        bare.parens = false;
        kap_expr_format(&text, &bare);
        value.label = kap_arena_str(s->arena, kap_buf_str(&text));
        add_value(s, &value);
    }
}

/* Returns `method` as a static string if it sets the condition for an alert level, and NULL otherwise. */
static const char *find_level_method(struct kap_str method)
{
    static const char *const levels[] = { "info", "warn", "crit", "infoReset", "warnReset", "critReset" };
    for (size_t i = 0; i < KAP_COUNT(levels); i++)
        if (kap_str_is(method, levels[i]))
            return levels[i];
    return NULL;
}

/* Adds the thresholds of all alert conditions in a chain of method calls. */
static void search_chain(struct search *s, const struct kap_expr *chain)
{
    size_t n;
    const struct kap_expr **links = kap_tick_list_links(chain, &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_expr *call = links[i]->right;
        s->level = call->kind == KAP_EXPR_CALL ? find_level_method(call->name) : NULL;
        if (s->level && links[i]->op == KAP_OP_DOT && call->nargs == 1 && call->args[0]->kind == KAP_EXPR_LAMBDA)
            search_condition(s, call->args[0]->left);
    }
    kap_free(links);
}

size_t kap_tick_find_values(const struct kap_tick_script *script, struct kap_arena *arena,
                            const struct kap_tick_value **ret)
{
    struct search s = { .arena = arena };
    for (size_t i = 0; i < script->nstmts; i++) {
        const struct kap_tick_stmt *stmt = &script->stmts[i];
        struct kap_tick_value value = { .name = stmt->name };
        if (stmt->kind == KAP_TICK_VAR && read_number(stmt->expr, &value)) {
            value.label = make_label(stmt->comment, arena);
            add_value(&s, &value);
        } else if (stmt->expr && stmt->expr->kind == KAP_EXPR_CHAIN) {
            search_chain(&s, stmt->expr);
        }
    }
    struct kap_tick_value *copy = KAP_ARENA_ARRAY(arena, struct kap_tick_value, s.n + 1);
    if (s.n)
        memcpy(copy, s.v, s.n * sizeof *copy);
    kap_free(s.v);
    *ret = copy;
    return s.n;
}
