/* What the files of the parser share: tokens, failures, and expressions to be filled in. Internal to them. */
#ifndef KAP_LANG_TICK_PARSER_H
#define KAP_LANG_TICK_PARSER_H

#include "lang/tick/ast.h"

struct tick_parser {
    struct kap_str text;
    struct kap_lexer lexer;
    struct kap_arena *arena;
    struct kap_tick_regexes *regexes;
    struct kap_tick_token lookahead[2]; /* read ahead */
    int nlookahead;
    struct kap_tick_token last; /* taken latest */
    int nesting;
    size_t npipes;
    struct kap_error *err;
    enum kap_status status;
};

/* ---- parser.c ---- */

void tick_parser_init(struct tick_parser *p, struct kap_str text, struct kap_arena *arena,
                      struct kap_tick_regexes *regexes, struct kap_error *err);
const struct kap_tick_token *tick_peek(struct tick_parser *p);
const struct kap_tick_token *tick_peek_at(struct tick_parser *p, int k); /* 1: the one after the next */
struct kap_tick_token tick_next(struct tick_parser *p);
bool tick_expect(struct tick_parser *p, enum kap_token_type type);  /* takes the next one, which must be of that type */
const struct kap_comment *tick_take_comment(struct tick_parser *p); /* what stands in front of the token taken latest */

/* Failures; all return NULL. */
void *tick_fail_unexpected(struct tick_parser *p, const struct kap_tick_token *t, const char *expected);
void *tick_fail(struct tick_parser *p, enum kap_status status); /* the message is in err */
void *tick_fail_too_deep(struct tick_parser *p, const struct kap_tick_token *t, int limit);

struct kap_expr *tick_new_expr(struct tick_parser *p, enum kap_expr_kind kind, const struct kap_tick_token *at);
struct kap_expr *tick_check_depth(struct tick_parser *p, struct kap_expr *e); /* e; NULL: the tree is too deep */

/* ---- literal.c; each takes the next token, NULL: it failed ---- */

struct kap_expr *tick_parse_number(struct tick_parser *p);
struct kap_expr *tick_parse_duration(struct tick_parser *p);
struct kap_expr *tick_parse_string(struct tick_parser *p);
struct kap_expr *tick_parse_regex(struct tick_parser *p);
struct kap_expr *tick_parse_boolean(struct tick_parser *p);
struct kap_expr *tick_parse_star(struct tick_parser *p);
struct kap_expr *tick_parse_reference(struct tick_parser *p);
struct kap_expr *tick_parse_identifier(struct tick_parser *p);

/* ---- expr.c ---- */

struct kap_expr *
tick_parse_expression(struct tick_parser *p); /* anything that has a value: also chains, lambdas and lists */
struct kap_expr *tick_parse_operation(struct tick_parser *p); /* operators and operands, as behind "lambda:" */
struct kap_expr *tick_last_operand(struct kap_expr *e);

#endif
