/* Internal header of the template parser (prefix `tp`), which turns Go's text/template language into the syntax tree of
 * internal.h. parse.c parses statements, pipeline.c expressions and literal.c constants, while parser.c has the helpers
 * for tokens, errors and nodes. An action is the part between "{{" and "}}". A parser exists only during one call of
 * kap_template_parse(). */
#ifndef KAP_LANG_TEMPLATE_PARSER_H
#define KAP_LANG_TEMPLATE_PARSER_H

#include "lang/template/internal.h"
#include "lang/template/lex.h"

/* The value of `action_pos` outside of an action. */
#define TP_NO_ACTION SIZE_MAX

/* The state of the parser. */
struct template_parser {
    /* The template being built. All nodes are allocated in its arena. */
    struct kap_template *t;
    struct kap_error *err;
    struct lexer lexer;
    /* Stack of the tokens that were pushed back. The top one is returned next. */
    struct token pushed_back[3];
    int npushed_back;
    /* Offset of the last token from the lexer. As in Go, error messages name its line. */
    size_t read_pos;
    /* Offset of the token that tp_next() returned last, which is the exact position of an error. */
    size_t token_pos;
    /* Offset of the current action's "{{", or TP_NO_ACTION. */
    size_t action_pos;
    /* Names of the variables in scope. */
    struct kap_str vars[64];
    size_t nvars;
    /* `depth` counts all enclosing constructs, and `loops` the enclosing {{range}} actions. */
    int depth, loops;
};

/* --- Tokens, errors and nodes (parser.c) --- */

/* tp_next() consumes and returns the next token, while tp_peek() only returns it. The `_nonspace` variants first
 * consume white space. */
struct token tp_next(struct template_parser *ps);
struct token tp_peek(struct template_parser *ps);
struct token tp_next_nonspace(struct template_parser *ps);
struct token tp_peek_nonspace(struct template_parser *ps);
/* Pushes a token back, so that it is returned next. At most three can be pushed back at a time. */
void tp_push_back(struct template_parser *ps, struct token tok);

/* Reports a parse error as "template: NAME:LINE: MESSAGE", and returns KAP_EINVAL. */
enum kap_status tp_fail(struct template_parser *ps, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Reports that `tok` is unexpected in the construct named `context`, or the lexer's error if it is TK_ERROR. Returns
 * KAP_EINVAL. */
enum kap_status tp_unexpected(struct template_parser *ps, struct token tok, const char *context);
/* The static analyser examines one file at a time, and needs this hint that these functions never return KAP_OK. */
#ifdef __clang_analyzer__
#define tp_fail(ps, ...) (tp_fail((ps), __VA_ARGS__), KAP_EINVAL)
#define tp_unexpected(ps, tok, context) (tp_unexpected((ps), (tok), (context)), KAP_EINVAL)
#endif

/* Returns a new node for the source offset `pos`. */
struct kap_tnode *tp_new_node(struct template_parser *ps, enum kap_tnode_kind kind, size_t pos);
/* Appends `item` to the `items` of the node `n`. */
void tp_add_item(struct template_parser *ps, struct kap_tnode *n, struct kap_tnode *item);

/* --- Constants (literal.c) --- */

/* Converts a string, character, number or boolean token to a value in the arena. Returns an error message, or NULL on
 * success. */
const char *kap_template_convert_literal(struct token tok, struct kap_arena *arena, struct kap_tvalue *ret);

/* --- Expressions (pipeline.c) --- */

/* Parses a pipeline, and consumes the token of the kind `end` that closes it. `context` names the enclosing construct
 * for error messages, such as "range" or "template clause". */
enum kap_status tp_parse_pipeline(struct template_parser *ps, const char *context, enum token_kind end,
                                  struct kap_tnode **ret);
/* Makes a constant node of the literal token `tok`. Fails if the literal is invalid. */
enum kap_status tp_parse_literal(struct template_parser *ps, struct token tok, struct kap_tnode **ret);

#endif
