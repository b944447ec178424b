/* What the files of the parser share: the text as a row of tokens, and failures that name their place. Internal to this module. */
#ifndef KAP_LANG_INFLUXQL_PARSER_H
#define KAP_LANG_INFLUXQL_PARSER_H

#include "lang/influxql/ast.h"

struct ql_parser {
    struct ql_lexer lexer;
    struct kap_arena *arena;
    int depth, operators;
    enum kap_status status; /* of the first failure, whose message is in err */
    struct kap_error *err;
};

/* ---- parser.c ---- */

void ql_parser_init(struct ql_parser *p, struct kap_str text, struct kap_arena *arena, struct kap_error *err);
/* peek returns the next token, next removes it, accept removes it only if it matches. */
struct ql_lexeme ql_peek(const struct ql_parser *p);
struct ql_lexeme ql_next(struct ql_parser *p);
bool ql_accept(struct ql_parser *p, enum ql_token type);
bool ql_accept_keyword(struct ql_parser *p, const char *keyword);
bool ql_expect_keyword(struct ql_parser *p, const char *keyword); /* fails on another token */
bool ql_is_keyword(const struct ql_lexeme *t, const char *keyword);

/* Failures return NULL, which is false where a bool is wanted. */
void *ql_fail(struct ql_parser *p, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* "MESSAGE at line 1, char 8" */
void *ql_fail_at(struct ql_parser *p, enum kap_status status, const struct ql_lexeme *t, const char *message);
/* "found FRM, expected FROM at line 1, char 10" */
void *ql_fail_unexpected(struct ql_parser *p, const struct ql_lexeme *t, const char *expected);
struct ql_position {
    int line, character; /* from 1 */
};
struct ql_position ql_locate_token(const struct ql_parser *p, const struct ql_lexeme *t);

/* ---- expr.c; NULL: it failed ---- */

struct ql_expr *ql_parse_expr(struct ql_parser *p);
struct ql_expr *ql_parse_regex(struct ql_parser *p); /* also NULL, with status OK, when none comes */
struct ql_expr *ql_parse_regex_or_expr(struct ql_parser *p);

enum { QL_MAX_PATH_PARTS = 3 };
struct ql_path { /* db.rp.name */
    struct kap_str *v;
    size_t n;           /* from 1 to QL_MAX_PATH_PARTS */
    bool ends_with_dot; /* it ends with a dot: a regex or :MEASUREMENT comes */
};
bool ql_parse_path(struct ql_parser *p, struct ql_path *ret);

/* ---- select.c ---- */

struct ql_select *ql_parse_select(struct ql_parser *p); /* SELECT is taken */

#endif
