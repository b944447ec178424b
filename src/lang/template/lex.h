/* The tokens of Go's text/template language. Internal to the parser. */
#ifndef KAP_LANG_TEMPLATE_LEX_H
#define KAP_LANG_TEMPLATE_LEX_H

#include "base/str.h"

enum token_kind {
    TK_ERROR, /* text: the message */
    TK_EOF,
    TK_TEXT,
    TK_LEFT, /* {{ */
    TK_RIGHT,
    TK_SPACE,
    TK_FIELD, /* .name */
    TK_VARIABLE,
    TK_WORD,
    TK_KEYWORD,
    TK_DOT,
    TK_BOOL,
    TK_CHARACTER, /* 'x' */
    TK_NUMBER,
    TK_STRING,
    TK_NIL,
    TK_PIPE,
    TK_DECLARE,
    TK_ASSIGN,
    TK_OPEN,
    TK_CLOSE,
    TK_CHAR, /* any other of ASCII */
};

struct token {
    enum token_kind kind;
    size_t pos;
    struct kap_str text;
};

struct lexer {
    struct kap_str text;
    size_t at;
    bool in_action, trim_next;
    int parens;
    char error_text[64]; /* text of a TK_ERROR that names what it found */
};

struct token kap_template_next_token(struct lexer *lx); /* the next one */

static inline bool is_identifier_char(char c)
{
    return c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c & 0x80);
}

#endif
