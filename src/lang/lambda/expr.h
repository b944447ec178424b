/* The syntax tree of expressions, which TICKscript and its lambda expressions share. The parser in lang/tick builds it,
 * and the formatter prints it again, so literals remember how they were written.
 *
 * The lambda compiler (lambda.h) accepts only literals, references, unary and binary operators, and calls. Before that,
 * lang/tick replaces identifiers by the values of their variables, and nested lambdas by their bodies.
 *
 * Ownership: nodes live in an arena of whoever parsed or copied them. Threads: a tree is read-only after parsing. */
#ifndef KAP_LANG_LAMBDA_EXPR_H
#define KAP_LANG_LAMBDA_EXPR_H

#include "base/data/value.h"
#include "base/memory/arena.h"

enum kap_expr_kind {
    KAP_EXPR_LITERAL,    /* A float, int, string, bool, duration or regex, in `value`. */
    KAP_EXPR_REFERENCE,  /* The field or tag `name` of a point, written in double quotes. */
    KAP_EXPR_IDENTIFIER, /* The variable `name`. */
    KAP_EXPR_UNARY,      /* The operator `op` applied to `left`. */
    KAP_EXPR_BINARY,     /* The operator `op` applied to `left` and `right`. */
    KAP_EXPR_CALL,       /* A call of the function or method `name` with `args`. */
    KAP_EXPR_LAMBDA,     /* "lambda:" followed by the body `left`. */
    KAP_EXPR_STAR,       /* The wildcard *. */
    KAP_EXPR_LIST,       /* A list in brackets, with the items `args`. */
    KAP_EXPR_CHAIN, /* A method call: `left`, then the `op` '|', '.' or '@', then the call or identifier `right`. */
};

/* The operators. Their order matters, because code tests for ranges such as KAP_OP_ADD to KAP_OP_MOD. */
enum kap_op {
    KAP_OP_NONE,
    KAP_OP_ADD,
    KAP_OP_SUB,
    KAP_OP_MUL,
    KAP_OP_DIV,
    KAP_OP_MOD,
    KAP_OP_EQ,
    KAP_OP_NE,
    KAP_OP_LT,
    KAP_OP_LE,
    KAP_OP_GT,
    KAP_OP_GE,
    /* The regex match =~. */
    KAP_OP_MATCH,
    /* The negated regex match !~. */
    KAP_OP_NOT_MATCH,
    KAP_OP_AND,
    KAP_OP_OR,
    KAP_OP_NOT,
    /* The unary minus. */
    KAP_OP_NEG,
    /* This and the next two are the operators |, . and @ of method calls. */
    KAP_OP_PIPE,
    KAP_OP_DOT,
    KAP_OP_AT,
};

/* Whether a string was written as 'text' or as '''text'''. */
enum kap_quote { KAP_QUOTE_SINGLE, KAP_QUOTE_TRIPLE };

#define KAP_LAMBDA_DEPTH 5000 /* Maximum depth of an expression that can be compiled. */

/* The lines of a comment, without the slashes and the first space. The line "\n" stands for a blank line between two
 * comments. */
struct kap_comment {
    struct kap_str *lines;
    size_t nlines;
};

/* A node of the tree. It is packed tightly, because trees are kept as long as their tasks. */
struct kap_expr {
    enum kap_expr_kind kind : 8;
    enum kap_op op : 8;
    /* The quoting of a string literal. */
    enum kap_quote quote : 8;
    /* The expression is printed in parentheses. */
    bool parens : 1;
    /* The call or operation was written over several lines, which the formatter preserves. */
    bool multi_line : 1;
    /* Position in the script, counted from 1, with `character` in bytes. For a binary operator or a chain it is that of
     * the operator. */
    int line, character;
    /* Height of the tree from this node down. The parser limits it, so that recursion over the tree is safe. */
    int depth;
    union {
        /* The members of a KAP_EXPR_LITERAL. */
        struct {
            struct kap_value value;
            /* The pattern of a regex, with \/ replaced by /. */
            struct kap_str regex;
            /* A number, duration or regex as it was written. */
            struct kap_str text;
        };
        /* The members of all other kinds. */
        struct {
            /* The name of a reference, identifier or call. */
            struct kap_str name;
            struct kap_expr *left, *right;
            struct kap_expr **args;
            size_t nargs;
        };
    };
    /* The comment before this node, or NULL. */
    const struct kap_comment *comment;
};

const char *kap_op_text(enum kap_op op); /* Returns the spelling of an operator, such as "+", "AND" or "=~". */
struct kap_buf;
/* Appends an expression without comments, in the canonical spelling of the formatter. It takes one line unless a string
 * in it has line breaks. */
void kap_expr_format(struct kap_buf *b, const struct kap_expr *e);
/* Returns a deep copy in `a`. Compiled regexes are shared, without taking a reference. */
struct kap_expr *kap_expr_copy(struct kap_arena *a, const struct kap_expr *e);
/* Returns a literal with the value `v`, allocated in `a`. A string is copied. A compiled regex is shared without taking
 * a reference, so it must outlive the literal. */
struct kap_expr *kap_expr_literal(struct kap_arena *a, struct kap_value v);

#endif
