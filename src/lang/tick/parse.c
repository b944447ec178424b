/* The top level of the TICKscript parser. It parses statements, and implements the functions of tick.h that create,
 * inspect and free a parsed script or lambda. Expressions are parsed in expr.c. A parsing function that returns false
 * has recorded the error in the parser.
 *
 * kap_tick_parse() parses a whole script, and kap_tick_lambda_parse() a single expression. kap_tick_dbrps() returns the
 * databases and retention policies that the script's `dbrp` statements name. kap_tick_task_type() says whether its
 * chains start from `stream` or from `batch`, and returns KAP_TASK_INVALID for neither or both. */
#include "lang/tick/parser.h"

#include "base/memory/mem.h"

/* Parses `var name = expression` or `var name type`. */
static bool parse_declaration(struct tick_parser *p, struct kap_tick_stmt *s)
{
    tick_next(p);
    s->comment = tick_take_comment(p);
    const struct kap_expr *name = tick_parse_identifier(p);
    if (!name)
        return false;
    s->name = name->name;
    s->comment = kap_comment_join(p->arena, s->comment, name->comment);
    if (tick_peek(p)->type == KAP_TOKEN_ASSIGN) {
        tick_next(p);
        s->kind = KAP_TICK_VAR;
        s->expr = tick_parse_expression(p);
        return s->expr != NULL;
    }
    const struct kap_expr *type = tick_parse_identifier(p);
    if (!type)
        return false;
    s->kind = KAP_TICK_TYPED;
    s->type_name = type->name;
    s->comment = kap_comment_join(p->arena, s->comment, type->comment);
    return true;
}

/* Parses `dbrp "database"."retention policy"`. */
static bool parse_dbrp(struct tick_parser *p, struct kap_tick_stmt *s)
{
    tick_next(p);
    s->kind = KAP_TICK_DBRP;
    s->comment = tick_take_comment(p);
    const struct kap_expr *db = tick_parse_reference(p);
    if (!db || !tick_expect(p, KAP_TOKEN_DOT))
        return false;
    const struct kap_expr *rp = tick_parse_reference(p);
    if (!rp)
        return false;
    s->dbrp = (struct kap_dbrp){ db->name, rp->name };
    s->comment = kap_comment_join(p->arena, s->comment, kap_comment_join(p->arena, db->comment, rp->comment));
    return true;
}

/* Marks the operands at the border between the statement `before` and the next one, `e`, that must be printed in
 * parentheses. Statements have no terminator, so the formatter could otherwise merge them: the two statements "5 (-3)"
 * would become "5 -3", and "(a) (b + c)" would become a call of a. */
static void keep_border_parens(const struct kap_tick_stmt *before, struct kap_expr *e)
{
    const bool takes_operators = before->expr && before->expr->kind != KAP_EXPR_CHAIN &&
                                 before->expr->kind != KAP_EXPR_LIST;
    while (e->kind == KAP_EXPR_BINARY && !e->parens)
        e = e->left;
    if (e->kind == KAP_EXPR_STAR || (e->kind == KAP_EXPR_LITERAL && e->value.type == KAP_REGEX) ||
        (e->kind == KAP_EXPR_UNARY && e->op == KAP_OP_NEG && takes_operators))
        e->parens = true;
    if (!e->parens)
        return;
    struct kap_expr *end = before->expr ? tick_last_operand(before->expr) : NULL;
    if (end && end->kind == KAP_EXPR_IDENTIFIER)
        end->parens = true;
}

static bool parse_statement(struct tick_parser *p, struct kap_tick_stmt *s)
{
    switch (tick_peek(p)->type) {
    case KAP_TOKEN_VAR: return parse_declaration(p, s);
    case KAP_TOKEN_DBRP: return parse_dbrp(p, s);
    default:
        s->kind = KAP_TICK_EXPR;
        s->expr = tick_parse_expression(p);
        return s->expr != NULL;
    }
}

static void add_stmt(struct kap_tick_script *s, const struct kap_tick_stmt *stmt)
{
    KAP_GROW(s->stmts, s->stmts_cap, s->nstmts + 1);
    s->stmts[s->nstmts++] = *stmt;
}

/* Parses all statements into `s`, keeps a final comment, and collects the values of the dbrp statements. */
static bool parse_script(struct tick_parser *p, struct kap_tick_script *s)
{
    while (tick_peek(p)->type != KAP_TOKEN_EOF) {
        struct kap_tick_stmt stmt = { 0 };
        if (!parse_statement(p, &stmt))
            return false;
        if (stmt.kind == KAP_TICK_EXPR && s->nstmts > 0)
            keep_border_parens(&s->stmts[s->nstmts - 1], stmt.expr);
        add_stmt(s, &stmt);
        s->ndbrps += stmt.kind == KAP_TICK_DBRP;
    }
    tick_next(p);
    const struct kap_tick_stmt end = { .kind = KAP_TICK_COMMENT, .comment = tick_take_comment(p) };
    if (end.comment)
        add_stmt(s, &end);
    s->dbrps = KAP_ARENA_ARRAY(s->arena, struct kap_dbrp, s->ndbrps + 1);
    size_t n = 0;
    for (size_t i = 0; i < s->nstmts; i++) {
        if (s->stmts[i].kind == KAP_TICK_DBRP)
            s->dbrps[n++] = s->stmts[i].dbrp;
    }
    return true;
}

/* --- Entry points --- */

static void free_regexes(struct kap_tick_regexes *r)
{
    for (size_t i = 0; i < r->n; i++)
        kap_regex_unref(r->v[i]);
    kap_free(r->v);
}

enum kap_status kap_tick_parse(struct kap_str text, struct kap_tick_script **ret, struct kap_error *err)
{
    struct kap_error scratch;
    if (text.n > KAP_TICK_SCRIPT_BYTES)
        return kap_fail(err, KAP_ELIMIT, "parser: script has %zu bytes, more than %d", text.n, KAP_TICK_SCRIPT_BYTES);
    struct kap_tick_script *s = KAP_NEW(struct kap_tick_script);
    s->arena = kap_arena_new();
    struct tick_parser p;
    tick_parser_init(&p, kap_arena_str(s->arena, text), s->arena, &s->regexes, err ? err : &scratch);
    if (!parse_script(&p, s)) {
        kap_tick_script_free(s);
        return p.status;
    }
    s->npipes = p.npipes;
    *ret = s;
    return KAP_OK;
}

void kap_tick_script_free(struct kap_tick_script *s)
{
    if (!s)
        return;
    free_regexes(&s->regexes);
    kap_free(s->stmts);
    kap_arena_free(s->arena);
    kap_free(s);
}

enum kap_status kap_tick_lambda_parse(struct kap_str text, struct kap_tick_lambda **ret, struct kap_error *err)
{
    struct kap_error scratch;
    if (text.n > KAP_TICK_SCRIPT_BYTES)
        return kap_fail(err, KAP_ELIMIT, "parser: expression has %zu bytes, more than %d", text.n,
                        KAP_TICK_SCRIPT_BYTES);
    struct kap_tick_lambda *l = KAP_NEW(struct kap_tick_lambda);
    l->arena = kap_arena_new();
    struct tick_parser p;
    tick_parser_init(&p, kap_arena_str(l->arena, text), l->arena, &l->regexes, err ? err : &scratch);
    l->expr = tick_parse_operation(&p);
    if (!l->expr || !tick_expect(&p, KAP_TOKEN_EOF)) {
        kap_tick_lambda_free(l);
        return p.status;
    }
    *ret = l;
    return KAP_OK;
}

void kap_tick_lambda_free(struct kap_tick_lambda *l)
{
    if (!l)
        return;
    free_regexes(&l->regexes);
    kap_arena_free(l->arena);
    kap_free(l);
}

const struct kap_expr *kap_tick_lambda_expr(const struct kap_tick_lambda *l)
{
    return l->expr;
}

size_t kap_tick_dbrps(const struct kap_tick_script *s, const struct kap_dbrp **ret)
{
    *ret = s->dbrps;
    return s->ndbrps;
}

enum kap_task_type kap_tick_task_type(const struct kap_tick_script *s)
{
    enum kap_task_type found = KAP_TASK_INVALID;
    for (size_t i = 0; i < s->nstmts; i++) {
        const struct kap_tick_stmt *stmt = &s->stmts[i];
        const struct kap_expr *e = stmt->expr;
        /* A statement that is only the name "stream" or "batch" does not determine the type. */
        if (!e || (stmt->kind == KAP_TICK_EXPR && e->kind != KAP_EXPR_CHAIN))
            continue;
        while (e->kind == KAP_EXPR_CHAIN)
            e = e->left;
        if (e->kind != KAP_EXPR_IDENTIFIER)
            continue;
        const bool batch = kap_str_is(e->name, "batch");
        if (!batch && !kap_str_is(e->name, "stream"))
            continue;
        const enum kap_task_type type = batch ? KAP_TASK_BATCH : KAP_TASK_STREAM;
        if (found != KAP_TASK_INVALID && found != type)
            return KAP_TASK_INVALID;
        found = type;
    }
    return found;
}
