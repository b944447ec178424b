/* The tokens and the syntax tree of an InfluxQL SELECT statement. Internal to the InfluxQL module, whose interface is
 * influxql.h. lex.c produces the tokens, the parser (parser.h) builds the tree, check.c validates it, and print.c turns
 * it back into text. Everything is allocated in the query's arena. */
#ifndef KAP_LANG_INFLUXQL_AST_H
#define KAP_LANG_INFLUXQL_AST_H

#include "base/memory/arena.h"
#include "lang/influxql/influxql.h"

/* The types of tokens. */
enum ql_token {
    /* A character that begins no token, or an unclosed comment. */
    QL_ILLEGAL,
    QL_EOF,
    QL_IDENT,
    /* A number with a decimal point. */
    QL_NUMBER,
    QL_INTEGER,
    QL_DURATION,
    QL_STRING,
    /* Quoted text that is not closed on its line. */
    QL_BADSTRING,
    /* Quoted text with an invalid backslash escape. */
    QL_BADESCAPE,
    /* A bound parameter such as $host. */
    QL_PARAM,
    QL_REGEX,
    /* A regular expression that is not closed on its line. */
    QL_BADREGEX,
    /* A binary operator, including AND and OR. The token's `op` says which. */
    QL_OPERATOR,
    QL_LPAREN,
    QL_RPAREN,
    QL_COMMA,
    QL_COLON,
    QL_DOUBLECOLON,
    QL_SEMICOLON,
    QL_DOT,
    /* A reserved word. The token's `keyword` says which. */
    QL_KEYWORD,
};

/* The binary operators. */
enum ql_op {
    QL_ADD,
    QL_SUB,
    QL_MUL,
    QL_DIV,
    QL_MOD,
    QL_BITAND,
    QL_BITOR,
    QL_BITXOR,
    /* This operator and all that follow have a boolean result. select.c relies on that order. */
    QL_AND,
    QL_OR,
    QL_EQ,
    QL_NEQ,
    /* The regular expression operators =~ and !~. */
    QL_MATCH,
    QL_NOT_MATCH,
    QL_LT,
    QL_LTE,
    QL_GT,
    QL_GTE,
};

/* One token of the query's text. */
struct ql_lexeme {
    enum ql_token type;
    enum ql_op op;
    /* The keyword in upper case, for QL_KEYWORD. */
    const char *keyword;
    /* Byte offsets of the token's start and end in the query's text. */
    size_t pos, end;
    /* White space or a comment precedes the token. */
    bool space_before;
    /* The token's text, without quotes and with escapes decoded. Empty for punctuation. */
    struct kap_str text;
};

struct ql_lexer {
    struct kap_str text;
    /* Byte offset at which the next token is read. */
    size_t pos;
    /* Memory for token texts whose escapes had to be decoded. */
    struct kap_arena *arena;
};

/* Returns the next token without consuming it. To consume it, set `l->pos` to the token's `end`. */
struct ql_lexeme ql_lex(const struct ql_lexer *l);
/* Like ql_lex(), but for a position where '/' starts a regular expression instead of a division. Returns a QL_REGEX or
 * QL_BADREGEX token, or QL_EOF if the next character after white space is not '/'. */
struct ql_lexeme ql_lex_regex(const struct ql_lexer *l);
/* Returns the operator as it is printed, such as "<=". */
const char *ql_op_text(enum ql_op op);
/* Returns the keyword that `word` spells, in upper case, or NULL if it is not one. AND, OR, TRUE and FALSE count as
 * keywords. */
const char *ql_find_keyword(struct kap_str word);

/* The kinds of expressions. Each comment names the fields of `struct ql_expr` that the kind uses. */
enum ql_kind {
    QL_EXPR_VAR,      /* The field or tag named `text`, with an optional `cast`. */
    QL_EXPR_CALL,     /* A call of the function `text`, which is in lower case, with `args`. */
    QL_EXPR_DISTINCT, /* DISTINCT without parentheses, followed by the field named `text`. */
    QL_EXPR_STRING,   /* A string literal in `text`. */
    QL_EXPR_NUMBER,   /* A float literal in `f`. */
    QL_EXPR_INT,      /* An integer literal in `i`. */
    QL_EXPR_UNSIGNED, /* An integer literal above INT64_MAX in `u`. */
    QL_EXPR_BOOL,     /* TRUE or FALSE in `b`. */
    QL_EXPR_DURATION, /* A duration literal in `i`, in nanoseconds. */
    QL_EXPR_WILDCARD, /* The wildcard *, with an optional `cast` of "field" or "tag". */
    QL_EXPR_REGEX,    /* A regular expression with the pattern `text`. */
    QL_EXPR_PAREN,    /* The expression `right` in parentheses. */
    QL_EXPR_BINARY,   /* The operator `op` applied to `left` and `right`. */
};

struct ql_expr {
    enum ql_kind kind;
    enum ql_op op;
    struct kap_str text;
    /* The type after "::", such as "float" or "tag", or NULL. */
    const char *cast;
    union {
        double f;
        int64_t i;
        uint64_t u;
        bool b;
    };
    struct ql_expr *left, *right;
    struct ql_expr **args;
    size_t nargs;
};

/* One expression of the SELECT clause. */
struct ql_field {
    struct ql_expr *expr;
    /* The name after AS, or empty. */
    struct kap_str alias;
};

/* A measurement in the FROM or INTO clause. */
struct ql_source {
    /* The database and retention policy, each empty if the query does not name it. */
    struct kap_influxql_source location;
    struct kap_str name;
    /* The INTO target is db.rp.:MEASUREMENT, which keeps the name of the source measurement. */
    bool keeps_source_name;
    /* A regular expression that selects measurements instead of `name`, or NULL. */
    struct ql_expr *regex;
};

/* The options of fill(), which says what to return for intervals without data. QL_FILL_NULL is the default. */
enum ql_fill { QL_FILL_NULL, QL_FILL_NONE, QL_FILL_PREVIOUS, QL_FILL_LINEAR, QL_FILL_INT, QL_FILL_FLOAT };

/* Looks up the option "null", "none", "previous" or "linear". Returns false for any other name. */
bool ql_fill_find(struct kap_str name, enum ql_fill *ret);

/* A parsed SELECT statement. */
struct ql_select {
    struct ql_field *fields;
    size_t nfields;
    /* The INTO clause, or NULL. */
    struct ql_source *target;
    /* The FROM clause. */
    struct ql_source *sources;
    size_t nsources;
    /* The WHERE clause, or NULL. */
    struct ql_expr *condition;
    /* The GROUP BY clause of the text. It is printed only as a part of the task's dimensions. */
    struct ql_expr **dims;
    size_t ndims;
    enum ql_fill fill;
    /* The numbers for QL_FILL_INT and QL_FILL_FLOAT. */
    int64_t fill_int;
    double fill_float;
    /* Whether there is an ORDER BY clause, whether it says DESC, and whether it names the column "time". */
    bool has_order_by, is_descending, order_names_time;
    /* The values of LIMIT, OFFSET, SLIMIT and SOFFSET, each 0 if absent. */
    int64_t limit, offset, slimit, soffset;
    /* The argument of tz(), or empty. */
    struct kap_str zone;
    /* The error message if the SELECT clause mixes function calls and raw columns in an invalid way, or NULL.
     * ql_select_check() sets it. */
    const char *mix_error;
};

/* Fails for a statement that InfluxDB would reject regardless of the data. Also sets `s->mix_error`. */
enum kap_status ql_select_check(struct ql_select *s, struct kap_error *err);
/* Appends an expression as InfluxQL text. */
void ql_expr_print(struct kap_buf *b, const struct ql_expr *e);
/* Appends an identifier, in double quotes if it needs them. */
void ql_ident_print(struct kap_buf *b, struct kap_str name);

/* A parsed query, with the settings that its task adds. */
struct kap_influxql {
    struct kap_arena *arena;
    struct ql_select *select;
    /* The database and retention policy of each of `select->sources`, as an array for kap_influxql_sources(). */
    struct kap_influxql_source *sources;
    /* The task's GROUP BY dimensions, which include those of the text. */
    struct kap_influxql_dim *dims;
    size_t ndims;
    /* The intervals of GROUP BY time() are aligned to the start of the queried range. */
    bool align_group;
};

#endif
