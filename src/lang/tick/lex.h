/* The lexer of TICKscript, which splits a script into tokens on demand. It stops at the first error, and reports that
 * as a token. Comments are not tokens, but are attached to the token that follows them. The parser is the main caller.
 *
 * Ownership: tokens point into the caller's text. Only comments and error texts are allocated, in the caller's arena.
 * Threads: one at a time for each lexer. */
#ifndef KAP_LANG_TICK_LEX_H
#define KAP_LANG_TICK_LEX_H

#include "lang/lambda/expr.h"

enum kap_token_type {
    /* Invalid input. The token's `text` is the error message. */
    KAP_TOKEN_ERROR,
    KAP_TOKEN_EOF,
    KAP_TOKEN_VAR,
    KAP_TOKEN_DBRP,
    KAP_TOKEN_ASSIGN,
    KAP_TOKEN_DOT,
    KAP_TOKEN_PIPE,
    KAP_TOKEN_AT,
    KAP_TOKEN_IDENT,
    /* The name of a field or tag in double quotes. */
    KAP_TOKEN_REFERENCE,
    /* The keyword "lambda:", including the colon. */
    KAP_TOKEN_LAMBDA,
    KAP_TOKEN_NUMBER,
    KAP_TOKEN_STRING,
    KAP_TOKEN_DURATION,
    KAP_TOKEN_LPAREN,
    KAP_TOKEN_RPAREN,
    KAP_TOKEN_LBRACKET,
    KAP_TOKEN_RBRACKET,
    KAP_TOKEN_COMMA,
    KAP_TOKEN_TRUE,
    KAP_TOKEN_FALSE,
    KAP_TOKEN_REGEX,
    KAP_TOKEN_STAR,
    KAP_TOKEN_NOT,
    /* A binary operator, or a minus sign. */
    KAP_TOKEN_OPERATOR,
};

struct kap_tick_token {
    enum kap_token_type type;
    enum kap_op op;                    /* Which operator a KAP_TOKEN_OPERATOR is. */
    size_t pos;                        /* Byte offset in the lexer's `text`. */
    int line, character;               /* Position counted from 1, with `character` in bytes. */
    struct kap_str text;               /* The token as it is written, including any quotes. */
    const struct kap_comment *comment; /* The comment before the token, or NULL. */
};

struct kap_lexer {
    /* The script, without a leading byte order mark. */
    struct kap_str text;
    /* Offset of the next byte to read. */
    size_t pos;
    /* Offset of the start of the current line. */
    size_t line_start;
    int line;
    /* A binary operator may come next. This decides whether / divides or starts a regex, and whether * multiplies or is
     * a star. */
    bool after_operand;
    /* The end of the text or an error has been returned. */
    bool done;
    struct kap_arena *arena;
};

/* Prepares to read tokens from `text`, which is borrowed. Skips a UTF-8 byte order mark at its start. */
void kap_lexer_init(struct kap_lexer *l, struct kap_str text, struct kap_arena *arena);
/* Returns the next token. Once `done` is set, it returns only KAP_TOKEN_ERROR. */
struct kap_tick_token kap_lexer_next(struct kap_lexer *l);
/* Returns the name of a token for messages, such as "identifier", "(" or "AND". `op` is used only for an operator. */
const char *kap_token_name(enum kap_token_type type, enum kap_op op);
/* Returns a comment with the lines of `a` followed by those of `b`. If one of them is NULL, returns the other. */
const struct kap_comment *kap_comment_join(struct kap_arena *arena, const struct kap_comment *a,
                                           const struct kap_comment *b);

#endif
