/* The internal interface of the recursive-descent parser for TICKscript. parser.c supplies tokens and records errors,
 * literal.c parses single tokens, expr.c expressions, and parse.c statements. A function that fails records the error
 * in the parser and returns NULL or false. Tree nodes are allocated in the parser's arena. A parser is used by one
 * thread. */
#ifndef KAP_LANG_TICK_PARSER_H
#define KAP_LANG_TICK_PARSER_H

#include "lang/tick/ast.h"

struct tick_parser {
    /* The script, from which error messages quote. */
    struct kap_str text;
    struct kap_lexer lexer;
    struct kap_arena *arena;
    /* Collects the compiled regex literals, which the owner of the tree releases. */
    struct kap_tick_regexes *regexes;
    /* The `nlookahead` tokens that were read ahead and are not consumed yet. */
    struct kap_tick_token lookahead[2];
    int nlookahead;
    /* The token that was consumed last. */
    struct kap_tick_token last;
    /* Current depth of nested operands and calls. */
    int nesting;
    /* Number of | operators so far. */
    size_t npipes;
    struct kap_error *err;
    /* The status of the first error, or KAP_OK. */
    enum kap_status status;
};

/* --- Tokens, errors and tree nodes (parser.c) --- */

/* Prepares to parse `text`, which is borrowed. The tree is allocated in `arena`, its compiled regular expressions are
 * added to `regexes`, and errors are written to `err`. */
void tick_parser_init(struct tick_parser *p, struct kap_str text, struct kap_arena *arena,
                      struct kap_tick_regexes *regexes, struct kap_error *err);
/* Returns the next token without consuming it. */
const struct kap_tick_token *tick_peek(struct tick_parser *p);
/* Like tick_peek() for `k` = 0. With 1 it returns the token after that. */
const struct kap_tick_token *tick_peek_at(struct tick_parser *p, int k);
/* Consumes and returns the next token. */
struct kap_tick_token tick_next(struct tick_parser *p);
/* Consumes the next token, and fails unless it has this type. */
bool tick_expect(struct tick_parser *p, enum kap_token_type type);
/* Returns the comment before the last consumed token, or NULL, and removes it from there. A comment that is not taken
 * moves on to the next token, so that formatting does not lose it. */
const struct kap_comment *tick_take_comment(struct tick_parser *p);

/* These three record an error and return NULL. This one reports the token `t`; `expected` lists what would have been
 * valid. */
void *tick_fail_unexpected(struct tick_parser *p, const struct kap_tick_token *t, const char *expected);
/* Records a failure whose message is already in `p->err`. */
void *tick_fail(struct tick_parser *p, enum kap_status status);
/* Reports that the nesting at the token `t` exceeds `limit`. */
void *tick_fail_too_deep(struct tick_parser *p, const struct kap_tick_token *t, int limit);

/* Allocates a tree node with the position of the token `at`. */
struct kap_expr *tick_new_expr(struct tick_parser *p, enum kap_expr_kind kind, const struct kap_tick_token *at);
/* Returns `e`, or fails if its tree is deeper than KAP_TICK_DEPTH. */
struct kap_expr *tick_check_depth(struct tick_parser *p, struct kap_expr *e);

/* --- literal.c: each function consumes one token and returns its node --- */

struct kap_expr *tick_parse_number(struct tick_parser *p);
struct kap_expr *tick_parse_duration(struct tick_parser *p);
struct kap_expr *tick_parse_string(struct tick_parser *p);
struct kap_expr *tick_parse_regex(struct tick_parser *p);
struct kap_expr *tick_parse_boolean(struct tick_parser *p);
struct kap_expr *tick_parse_star(struct tick_parser *p);
struct kap_expr *tick_parse_reference(struct tick_parser *p);
struct kap_expr *tick_parse_identifier(struct tick_parser *p);

/* --- Expressions (expr.c) --- */

/* Parses any expression, including chains of methods, lambdas and lists. */
struct kap_expr *tick_parse_expression(struct tick_parser *p);
/* Parses only operators and their operands, as in the body of a lambda. */
struct kap_expr *tick_parse_operation(struct tick_parser *p);
/* Returns the rightmost operand of `e`. It does not descend into parentheses. */
struct kap_expr *tick_last_operand(struct kap_expr *e);

#endif
