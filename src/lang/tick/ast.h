/* The syntax tree of a parsed TICKscript: a list of statements, whose expressions are struct kap_expr
 * (lang/lambda/expr.h). The parser builds it, and the formatter and the evaluator read it. Internal to lang/tick. A
 * tree is read-only after parsing, so any thread may use it. */
#ifndef KAP_LANG_TICK_AST_H
#define KAP_LANG_TICK_AST_H

#include "lang/lambda/regex.h"
#include "lang/tick/lex.h"
#include "lang/tick/tick.h"

enum kap_tick_stmt_kind {
    KAP_TICK_EXPR,    /* An expression by itself, usually a chain of method calls. */
    KAP_TICK_VAR,     /* A variable with a value: var name = expr. */
    KAP_TICK_TYPED,   /* A template variable with only a type: var name type_name. */
    KAP_TICK_DBRP,    /* A database and retention policy to read: dbrp "db"."rp". */
    KAP_TICK_COMMENT, /* A comment at the end of the script. */
};

/* One statement. `kind` says which members are set. */
struct kap_tick_stmt {
    enum kap_tick_stmt_kind kind;
    struct kap_str name, type_name;
    struct kap_dbrp dbrp;
    struct kap_expr *expr;
    /* The comment before the statement, or NULL. */
    const struct kap_comment *comment;
};

/* The compiled regexes of a tree's literals. They are listed so that they can be released, as they are not in the
 * tree's arena. */
struct kap_tick_regexes {
    struct kap_regex **v;
    size_t n, cap;
};

/* A parsed script. The arena holds the expressions and a copy of the script's text. */
struct kap_tick_script {
    struct kap_arena *arena;
    struct kap_tick_stmt *stmts;
    size_t nstmts, stmts_cap;
    /* The values of the dbrp statements, in order. */
    struct kap_dbrp *dbrps;
    size_t ndbrps;
    struct kap_tick_regexes regexes;
    /* Number of | operators. Each creates at least one node. */
    size_t npipes;
};

/* A lambda expression that was parsed by itself, outside a script. */
struct kap_tick_lambda {
    struct kap_arena *arena;
    struct kap_expr *expr;
    struct kap_tick_regexes regexes;
};

/* Returns the links of a chain such as a|b().c() from left to right, and their number in `n`. A link is a
 * KAP_EXPR_CHAIN node with one method in `right`. The caller frees the array. It allows a loop over chains that are too
 * long for recursion. */
const struct kap_expr **kap_tick_list_links(const struct kap_expr *chain, size_t *n);
/* Appends one expression in the layout of kap_tick_format(). `indent` is in spaces, and `on_new_line` says that `out`
 * is at the start of a line. */
void kap_tick_format_expr(struct kap_buf *out, const struct kap_expr *e, int indent, bool on_new_line);

#endif
