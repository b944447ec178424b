/* Parses the expressions of TICKscript by recursive descent (parser.h). A function that fails records the error in the
 * parser and returns NULL or false.
 *
 * tick_parse_expression() and tick_parse_operation() parse the rules of those names below, and tick_last_operand()
 * returns the rightmost operand of a tree. kap_tick_list_links() (ast.h) returns the method calls of a chain from left
 * to right, in an array that the caller frees. The grammar is roughly:
 *   expression = "lambda:" operation | list | chain | operation
 *   chain      = (identifier | call) { ("|" | "." | "@") (call | identifier) }
 *   operation  = primary { operator primary }
 *   primary    = literal | reference | identifier | call | "(" operation ")" | ("!" | "-") primary */
#include "lang/tick/parser.h"

#include "base/memory/mem.h"

static struct kap_expr *parse_primary(struct tick_parser *p);

/* --- Calls and lists --- */

/* Parses comma-separated items with `item` into the arguments of `into`, up to and including the token `close`. A
 * trailing comma is allowed. */
static bool parse_items(struct tick_parser *p, enum kap_token_type close,
                        struct kap_expr *(*item)(struct tick_parser *p), struct kap_expr *into)
{
    while (tick_peek(p)->type != close) {
        struct kap_expr *e = item(p);
        if (!e)
            return false;
        into->args = KAP_ARENA_GROW(p->arena, into->args, into->nargs);
        into->args[into->nargs++] = e;
        into->depth = KAP_MAX(into->depth, e->depth + 1);
        if (tick_peek(p)->type != KAP_TOKEN_COMMA)
            break;
        tick_next(p);
    }
    return tick_expect(p, close);
}

/* Parses name(..), using `argument` to parse each argument. */
static struct kap_expr *parse_call(struct tick_parser *p, struct kap_expr *(*argument)(struct tick_parser *p))
{
    struct kap_expr *e = tick_parse_identifier(p);
    if (!e || !tick_expect(p, KAP_TOKEN_LPAREN))
        return NULL;
    if (++p->nesting > KAP_TICK_NESTING)
        return tick_fail_too_deep(p, &p->last, KAP_TICK_NESTING);
    e->kind = KAP_EXPR_CALL;
    if (!parse_items(p, KAP_TOKEN_RPAREN, argument, e))
        return NULL;
    p->nesting--;
    e->multi_line = e->nargs > 0 && e->args[e->nargs - 1]->line != e->line;
    return tick_check_depth(p, e);
}

static struct kap_expr *parse_list_item(struct tick_parser *p)
{
    switch (tick_peek(p)->type) {
    case KAP_TOKEN_IDENT: return tick_parse_identifier(p);
    case KAP_TOKEN_STRING: return tick_parse_string(p);
    case KAP_TOKEN_STAR: return tick_parse_star(p);
    default: return tick_fail_unexpected(p, tick_peek(p), "\"identifier\",\"string\",\"*\"");
    }
}

static struct kap_expr *parse_list(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_LIST, &t);
    e->comment = tick_take_comment(p);
    if (!parse_items(p, KAP_TOKEN_RBRACKET, parse_list_item, e))
        return NULL;
    return e;
}

/* --- Operators --- */

static bool is_operator(const struct kap_tick_token *t)
{
    return t->type == KAP_TOKEN_OPERATOR;
}

/* Returns the precedence of a binary operator. A higher number binds more tightly. */
static int get_precedence(enum kap_op op)
{
    switch (op) {
    case KAP_OP_OR: return 0;
    case KAP_OP_AND: return 1;
    case KAP_OP_EQ:
    case KAP_OP_NE:
    case KAP_OP_MATCH:
    case KAP_OP_NOT_MATCH: return 2;
    case KAP_OP_LT:
    case KAP_OP_LE:
    case KAP_OP_GT:
    case KAP_OP_GE: return 3;
    case KAP_OP_ADD:
    case KAP_OP_SUB: return 4;
    default: return 5;
    }
}

/* Builds the node for `left op right`. Returns NULL if the tree becomes too deep. */
static struct kap_expr *make_binary(struct tick_parser *p, const struct kap_tick_token *op, struct kap_expr *left,
                                    struct kap_expr *right, const struct kap_comment *comment)
{
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_BINARY, op);
    e->op = op->op;
    e->left = left;
    e->right = right;
    e->multi_line = left->line != right->line;
    e->comment = comment;
    e->depth = 1 + KAP_MAX(left->depth, right->depth);
    return tick_check_depth(p, e);
}

/* Parses the binary operators of at least precedence `min` that follow `left`, by precedence climbing. All are
 * left-associative. */
static struct kap_expr *parse_operators(struct tick_parser *p, struct kap_expr *left, int min)
{
    while (left && is_operator(tick_peek(p)) && get_precedence(tick_peek(p)->op) >= min) {
        const struct kap_tick_token op = tick_next(p);
        const struct kap_comment *comment = tick_take_comment(p);
        struct kap_expr *right = parse_primary(p);
        const int own = get_precedence(op.op);
        while (right && is_operator(tick_peek(p)) && get_precedence(tick_peek(p)->op) > own)
            right = parse_operators(p, right, get_precedence(tick_peek(p)->op));
        left = right ? make_binary(p, &op, left, right, comment) : NULL;
    }
    return left;
}

struct kap_expr *tick_last_operand(struct kap_expr *e)
{
    while (!e->parens && (e->kind == KAP_EXPR_BINARY || e->kind == KAP_EXPR_UNARY || e->kind == KAP_EXPR_LAMBDA))
        e = e->kind == KAP_EXPR_BINARY ? e->right : e->left;
    return e;
}

/* Returns false if `e` ends with a star or a regex without parentheses. The lexer expects no operator after these
 * tokens. */
static bool can_precede_operator(struct kap_expr *e)
{
    e = tick_last_operand(e);
    return e->parens || !(e->kind == KAP_EXPR_STAR || (e->kind == KAP_EXPR_LITERAL && e->value.type == KAP_REGEX));
}

/* Parses an operation in parentheses. `parens` is set only where the formatter must print them again. */
static struct kap_expr *parse_parenthesised(struct tick_parser *p)
{
    tick_next(p);
    const struct kap_comment *comment = tick_take_comment(p);
    struct kap_expr *e = tick_parse_operation(p);
    if (!e)
        return NULL;
    e->comment = kap_comment_join(p->arena, comment, e->comment);
    if (!tick_expect(p, KAP_TOKEN_RPAREN))
        return NULL;
    if (e->kind == KAP_EXPR_BINARY || (is_operator(tick_peek(p)) && !can_precede_operator(e)))
        e->parens = true;
    return e;
}

static struct kap_expr *parse_unary(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_UNARY, &t);
    e->op = t.type == KAP_TOKEN_NOT ? KAP_OP_NOT : KAP_OP_NEG;
    e->comment = tick_take_comment(p);
    e->left = parse_primary(p);
    if (!e->left)
        return NULL;
    e->depth = e->left->depth + 1;
    return tick_check_depth(p, e);
}

static struct kap_expr *parse_primary_unchecked(struct tick_parser *p)
{
    const struct kap_tick_token *t = tick_peek(p);
    switch (t->type) {
    case KAP_TOKEN_LPAREN: return parse_parenthesised(p);
    case KAP_TOKEN_NUMBER: return tick_parse_number(p);
    case KAP_TOKEN_STRING: return tick_parse_string(p);
    case KAP_TOKEN_TRUE:
    case KAP_TOKEN_FALSE: return tick_parse_boolean(p);
    case KAP_TOKEN_DURATION: return tick_parse_duration(p);
    case KAP_TOKEN_REGEX: return tick_parse_regex(p);
    case KAP_TOKEN_STAR: return tick_parse_star(p);
    case KAP_TOKEN_REFERENCE: return tick_parse_reference(p);
    case KAP_TOKEN_IDENT:
        return tick_peek_at(p, 1)->type == KAP_TOKEN_LPAREN ? parse_call(p, tick_parse_operation)
                                                            : tick_parse_identifier(p);
    case KAP_TOKEN_NOT: return parse_unary(p);
    case KAP_TOKEN_OPERATOR:
        if (t->op == KAP_OP_SUB)
            return parse_unary(p);
        break;
    default: break;
    }
    return tick_fail_unexpected(
        p, tick_peek(p),
        "\"number\",\"string\",\"duration\",\"identifier\",\"TRUE\",\"FALSE\",\"==\",\"(\",\"-\",\"!\"");
}

/* Parses one operand, and enforces the nesting limit that bounds the recursion. */
static struct kap_expr *parse_primary(struct tick_parser *p)
{
    if (++p->nesting > KAP_TICK_NESTING)
        return tick_fail_too_deep(p, tick_peek(p), KAP_TICK_NESTING);
    struct kap_expr *e = parse_primary_unchecked(p);
    p->nesting--;
    return e;
}

struct kap_expr *tick_parse_operation(struct tick_parser *p)
{
    return parse_operators(p, parse_primary(p), 0);
}

/* --- Chains --- */

/* Parses the method calls that follow `left`. Each becomes a KAP_EXPR_CHAIN node with the chain so far as its left
 * side. */
static struct kap_expr *parse_chain(struct tick_parser *p, struct kap_expr *left)
{
    while (left) {
        const enum kap_token_type type = tick_peek(p)->type;
        if (type != KAP_TOKEN_DOT && type != KAP_TOKEN_PIPE && type != KAP_TOKEN_AT)
            break;
        const struct kap_tick_token op = tick_next(p);
        struct kap_expr *e = tick_new_expr(p, KAP_EXPR_CHAIN, &op);
        p->npipes += op.type == KAP_TOKEN_PIPE;
        e->op = type == KAP_TOKEN_DOT ? KAP_OP_DOT : type == KAP_TOKEN_PIPE ? KAP_OP_PIPE : KAP_OP_AT;
        e->comment = tick_take_comment(p);
        e->left = left;
        const bool is_call = type == KAP_TOKEN_PIPE ||
                             (tick_peek(p)->type == KAP_TOKEN_IDENT && tick_peek_at(p, 1)->type == KAP_TOKEN_LPAREN);
        e->right = is_call ? parse_call(p, tick_parse_expression) : tick_parse_identifier(p);
        if (!e->right)
            return NULL;
        /* The left side of a chain is walked in a loop and not recursively, so it adds no depth. */
        e->depth = KAP_MAX(left->kind == KAP_EXPR_CHAIN ? left->depth : left->depth + 1, e->right->depth + 1);
        left = tick_check_depth(p, e);
    }
    return left;
}

const struct kap_expr **kap_tick_list_links(const struct kap_expr *chain, size_t *n)
{
    *n = 0;
    for (const struct kap_expr *e = chain; e->kind == KAP_EXPR_CHAIN; e = e->left)
        ++*n;
    const struct kap_expr **links = KAP_ARRAY(const struct kap_expr *, *n);
    for (size_t i = *n; i-- > 0; chain = chain->left)
        links[i] = chain;
    return links;
}

/* Returns true if this token shows that the identifier or call before it is not an operand: the token either continues
 * a chain or starts the next statement. */
static bool is_chain_or_statement_next(enum kap_token_type type)
{
    return type == KAP_TOKEN_DOT || type == KAP_TOKEN_PIPE || type == KAP_TOKEN_AT || type == KAP_TOKEN_VAR ||
           type == KAP_TOKEN_IDENT;
}

static struct kap_expr *parse_lambda(struct tick_parser *p)
{
    const struct kap_tick_token t = tick_next(p);
    struct kap_expr *e = tick_new_expr(p, KAP_EXPR_LAMBDA, &t);
    e->comment = tick_take_comment(p);
    e->left = tick_parse_operation(p);
    if (!e->left)
        return NULL;
    e->depth = e->left->depth + 1;
    return tick_check_depth(p, e);
}

struct kap_expr *tick_parse_expression(struct tick_parser *p)
{
    switch (tick_peek(p)->type) {
    case KAP_TOKEN_LAMBDA: return parse_lambda(p);
    case KAP_TOKEN_LBRACKET: return parse_list(p);
    case KAP_TOKEN_IDENT: break;
    default: return tick_parse_operation(p);
    }
    const enum kap_token_type second = tick_peek_at(p, 1)->type;
    if (is_chain_or_statement_next(second))
        return parse_chain(p, tick_parse_identifier(p));
    if (second != KAP_TOKEN_LPAREN)
        return tick_parse_operation(p);
    struct kap_expr *e = parse_call(p, tick_parse_expression);
    if (!e)
        return NULL;
    return is_chain_or_statement_next(tick_peek(p)->type) ? parse_chain(p, e) : parse_operators(p, e, 0);
}
