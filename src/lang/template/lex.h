/* The lexer of Go's text/template language, used only by the template parser (parser.h). It splits the source into
 * literal text and the tokens inside actions, which are the parts between "{{" and "}}". It skips comments, and removes
 * the white space that the trim markers "{{- " and " -}}" ask for. A lexer allocates nothing that needs freeing, and is
 * used by one thread. */
#ifndef KAP_LANG_TEMPLATE_LEX_H
#define KAP_LANG_TEMPLATE_LEX_H

#include "base/text/str.h"

enum token_kind {
    /* Invalid input. The token's `text` is the error message. */
    TK_ERROR,
    TK_EOF,
    /* Literal text outside of actions. */
    TK_TEXT,
    /* The delimiters "{{" and "}}". */
    TK_LEFT,
    TK_RIGHT,
    /* White space inside an action. */
    TK_SPACE,
    /* A field such as .Name. */
    TK_FIELD,
    /* A variable such as $x. */
    TK_VARIABLE,
    /* An identifier, which names a function. */
    TK_WORD,
    /* A keyword such as if, range or end. */
    TK_KEYWORD,
    TK_DOT,
    TK_BOOL,
    /* A character constant such as 'x'. */
    TK_CHARACTER,
    TK_NUMBER,
    TK_STRING,
    TK_NIL,
    /* The symbols "|", ":=", "=", "(" and ")". */
    TK_PIPE,
    TK_DECLARE,
    TK_ASSIGN,
    TK_OPEN,
    TK_CLOSE,
    /* Any other printable ASCII character, such as a comma. */
    TK_CHAR,
};

struct token {
    enum token_kind kind;
    /* Byte offset in the source. */
    size_t pos;
    /* The token as written, including any quotes. It points into the source. */
    struct kap_str text;
};

/* To start a lexer, set `text` and leave the rest zero. */
struct lexer {
    /* The template's source. */
    struct kap_str text;
    /* Offset of the next unread byte. */
    size_t at;
    /* `in_action` is set between "{{" and "}}". `trim_next` is set after " -}}", so that the following white space is
     * skipped. */
    bool in_action, trim_next;
    /* Number of open parentheses in the current action. */
    int parens;
    /* Storage for the message of a TK_ERROR token that quotes the input. */
    char error_text[64];
};

/* Returns the next token. After TK_ERROR and at the end of the source, it returns TK_EOF. */
struct token kap_template_next_token(struct lexer *lx);

/* Returns true if the byte can be part of an identifier. All non-ASCII bytes can. */
static inline bool is_identifier_char(char c)
{
    return c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c & 0x80);
}

#endif
