/* Internal header of the recursive-descent parser for InfluxQL, which builds the tree of ast.h. parse.c handles
 * statements, select.c the clauses of SELECT, and expr.c expressions, while parser.c reads tokens and reports errors. A
 * parser exists only during one call, on one thread.
 *
 * A function that fails records the error in the parser, and returns NULL or false. Only the first error is kept. */
#ifndef KAP_LANG_INFLUXQL_PARSER_H
#define KAP_LANG_INFLUXQL_PARSER_H

#include "lang/influxql/ast.h"

struct ql_parser {
    struct ql_lexer lexer;
    /* Memory for the tree. */
    struct kap_arena *arena;
    /* Current nesting depth, and the number of binary operators so far. Both are limited. */
    int depth, operators;
    /* KAP_OK, or the status of the first error, whose message is in `err`. */
    enum kap_status status;
    struct kap_error *err;
};

/* --- Tokens and errors (parser.c) --- */

/* Prepares to parse `text`, which is borrowed. Results are allocated in `arena`, and errors are written to `err`. */
void ql_parser_init(struct ql_parser *p, struct kap_str text, struct kap_arena *arena, struct kap_error *err);
/* ql_peek() returns the next token, and ql_next() also consumes it. The accept functions consume it only if it matches,
 * and return whether it did. */
struct ql_lexeme ql_peek(const struct ql_parser *p);
struct ql_lexeme ql_next(struct ql_parser *p);
bool ql_accept(struct ql_parser *p, enum ql_token type);
bool ql_accept_keyword(struct ql_parser *p, const char *keyword);
/* Consumes the next token, and fails if it is not this keyword. Keywords are passed in upper case. */
bool ql_expect_keyword(struct ql_parser *p, const char *keyword);
/* Returns whether the token is this keyword, which is passed in upper case. */
bool ql_is_keyword(const struct ql_lexeme *t, const char *keyword);

/* Records a formatted error. This function and the next two always return NULL, which converts to false, so that any
 * parse function can return their result. */
void *ql_fail(struct ql_parser *p, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Records an error with the position of the token `t`: "MESSAGE at line 1, char 8". */
void *ql_fail_at(struct ql_parser *p, enum kap_status status, const struct ql_lexeme *t, const char *message);
/* Records that `t` is not the expected token: "found FRM, expected FROM at line 1, char 10". */
void *ql_fail_unexpected(struct ql_parser *p, const struct ql_lexeme *t, const char *expected);
/* A position in the query's text. */
struct ql_position {
    int line, character; /* Both count from 1. */
};

/* Returns the position that InfluxDB's error messages give for the token. */
struct ql_position ql_locate_token(const struct ql_parser *p, const struct ql_lexeme *t);

/* --- Expressions (expr.c) --- */

/* Parses an expression. Returns NULL on an error. */
struct ql_expr *ql_parse_expr(struct ql_parser *p);
/* Parses a /regular expression/. Returns NULL on an error, and also if none comes next, in which case `p->status` stays
 * KAP_OK. */
struct ql_expr *ql_parse_regex(struct ql_parser *p);
/* Parses a regular expression if one comes next, and otherwise an expression. Returns NULL on an error. */
struct ql_expr *ql_parse_regex_or_expr(struct ql_parser *p);

/* Maximum number of parts in a dotted name. */
enum { QL_MAX_PATH_PARTS = 3 };

/* A dotted name, such as database.retention_policy.measurement. */
struct ql_path {
    /* The parts, in the parser's arena. */
    struct kap_str *v;
    /* Number of parts, from 1 to QL_MAX_PATH_PARTS. */
    size_t n;
    /* The name ends with a dot, and a regular expression or :MEASUREMENT follows as its last part. */
    bool ends_with_dot;
};

/* Parses a dotted name. Returns false on an error. */
bool ql_parse_path(struct ql_parser *p, struct ql_path *ret);

/* --- SELECT (select.c) --- */

/* Parses and validates a statement whose keyword SELECT has been consumed. Returns NULL on an error. */
struct ql_select *ql_parse_select(struct ql_parser *p);

#endif
