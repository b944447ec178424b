/* What the files of the parser share: tokens, messages and nodes. Internal to them. */
#ifndef KAP_LANG_TEMPLATE_PARSER_H
#define KAP_LANG_TEMPLATE_PARSER_H

#include "lang/template/internal.h"
#include "lang/template/lex.h"

#define TP_NO_ACTION SIZE_MAX

struct template_parser {
    struct kap_template *t;
    struct kap_error *err;
    struct lexer lexer;
    struct token pushed_back[3]; /* tokens given back, last first */
    int npushed_back;
    size_t read_pos;   /* of the token that was read last: the line that messages name */
    size_t token_pos;  /* of the token that was used last: where the mistake is */
    size_t action_pos; /* where the action began; TP_NO_ACTION: outside of one */
    struct kap_str vars[64];
    size_t nvars;
    int depth, loops; /* nested; loops: ranges */
};

/* --- parser.c --- */

struct token tp_next(struct template_parser *ps);
struct token tp_peek(struct template_parser *ps);
struct token tp_next_nonspace(struct template_parser *ps);
struct token tp_peek_nonspace(struct template_parser *ps);
void tp_push_back(struct template_parser *ps, struct token tok);

enum kap_status tp_fail(struct template_parser *ps, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
enum kap_status tp_unexpected(struct template_parser *ps, struct token tok, const char *context);
/* The static analyser examines one file at a time, and needs this hint that these functions never return KAP_OK. */
#ifdef __clang_analyzer__
#define tp_fail(ps, ...) (tp_fail((ps), __VA_ARGS__), KAP_EINVAL)
#define tp_unexpected(ps, tok, context) (tp_unexpected((ps), (tok), (context)), KAP_EINVAL)
#endif

struct kap_tnode *tp_new_node(struct template_parser *ps, enum kap_tnode_kind kind, size_t pos);
void tp_add_item(struct template_parser *ps, struct kap_tnode *n, struct kap_tnode *item);

/* --- literal.c --- */

/* The value of a string, a character, a number, true or false. Returns what is wrong with it; NULL: nothing. */
const char *kap_template_convert_literal(struct token tok, struct kap_arena *arena, struct kap_tvalue *ret);

/* --- pipeline.c --- */

/* Up to a token of that kind, which is taken. `context` is for messages: "range", "template clause". */
enum kap_status tp_parse_pipeline(struct template_parser *ps, const char *context, enum token_kind end,
                                  struct kap_tnode **ret);
enum kap_status tp_parse_literal(struct template_parser *ps, struct token tok, struct kap_tnode **ret);

#endif
