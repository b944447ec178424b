/* Internal header of the template module (template.h is its interface): the syntax tree of a parsed template, and the
 * functions that the module's files share. parse.c builds the tree, escape.c adds escapers to it if the template is
 * HTML, and exec.c renders it. The tree is allocated in the template's arena and is read-only afterwards, so several
 * threads may use it at once.
 *
 * The terms are those of Go's templates:
 * - An action is what stands between "{{" and "}}".
 * - A pipeline is a sequence of commands separated by '|'. Each result becomes the last argument of the next command.
 * - A command is a value, or a function or method followed by its arguments. Each of these parts is an operand.
 * - The dot is the current data value, written ".".
 * - An escaper makes a value safe for one context of an HTML page, such as an attribute or a script. */
#ifndef KAP_LANG_TEMPLATE_INTERNAL_H
#define KAP_LANG_TEMPLATE_INTERNAL_H

#include "lang/template/template.h"

/* Maximum length of a template's source, in bytes. */
#define KAP_T_MAX_TEXT ((size_t)1024 * 1024)
/* Maximum length of the rendered output and of each intermediate string, in bytes. */
#define KAP_T_MAX_OUTPUT ((size_t)4 * 1024 * 1024)
/* Maximum number of nodes that one rendering may evaluate. */
#define KAP_T_MAX_STEPS 200000
#define KAP_T_MAX_DEPTH 100 /* Maximum nesting depth of actions, parentheses and template calls. */
/* Maximum number of operands in one command. */
#define KAP_T_MAX_ARGS 32
/* Maximum number of escapers of one action. */
#define KAP_T_MAX_ESCAPERS 3
/* The template flags that select the dialect of another program. */
#define KAP_T_DIALECTS (KAP_TEMPLATE_PROMETHEUS | KAP_TEMPLATE_ALERTMANAGER)

struct kap_rule_data;

/* The kinds of nodes. Each comment names the fields of `struct kap_tnode` that the kind uses. */
enum kap_tnode_kind {
    /* A sequence of texts and actions, which are in `items`. */
    KAP_N_LIST,
    /* Literal text. `text` is its source, and `value` is what is output, which HTML escaping may have changed. */
    KAP_N_TEXT,
    /* An action that evaluates `pipe`, and prints the result through `escapers` unless the pipeline sets a variable. */
    KAP_N_ACTION,
    /* {{if}}, {{with}} and {{range}}. `pipe` is the tested or iterated value, `body` the main branch, and `otherwise`
     * the {{else}} branch or NULL. */
    KAP_N_IF,
    KAP_N_WITH,
    KAP_N_RANGE,
    /* {{break}} and {{continue}} inside a {{range}}. */
    KAP_N_BREAK,
    KAP_N_CONTINUE,
    /* A call {{template "name" ..}}. `text` is the name, and `pipe` the argument or NULL. In HTML, `body` is the called
     * template as escaped for the context of this call. Otherwise `body` is NULL. */
    KAP_N_TEMPLATE,
    /* {{end}} and {{else}}. Only the parser sees these; they are not in the finished tree. */
    KAP_N_END,
    KAP_N_ELSE,
    /* A pipeline. `items` are its commands, and `decl` the variables that it sets. */
    KAP_N_PIPE,
    /* A command. `items` are its operands. */
    KAP_N_COMMAND,
    /* Fields of the dot, such as .Tags.host. The names are in `path`. */
    KAP_N_FIELD,
    /* A variable with optional fields, such as $x.host. `text` is "$x", and the field names are in `path`. */
    KAP_N_VARIABLE,
    /* Fields of another operand, such as (index . 0).host. `pipe` is that operand, and the names are in `path`. */
    KAP_N_CHAIN,
    /* The name of the function `fn`. */
    KAP_N_FUNCTION,
    KAP_N_DOT,
    KAP_N_NIL,
    /* A literal. `value` is its value, and `text` its source. */
    KAP_N_CONSTANT,
};

/* The escapers, which escapers.c implements. Each comment names the context of an HTML page that needs the escaper. */
enum kap_tescaper {
    KAP_ESC_NONE,
    /* Ordinary text between tags. */
    KAP_ESC_HTML,
    /* A quoted attribute value. Like KAP_ESC_HTML, but also strips the tags from values marked as safe HTML. */
    KAP_ESC_ATTR,
    /* An attribute value without quotes. */
    KAP_ESC_UNQUOTED,
    /* The content of <title> or <textarea>, where tags have no meaning. */
    KAP_ESC_RCDATA,
    /* A comment. The value is dropped. */
    KAP_ESC_COMMENT,
    /* The name of an attribute. */
    KAP_ESC_ATTR_NAME,
    /* An expression, a string literal and a regular expression in JavaScript. */
    KAP_ESC_JS_VALUE,
    KAP_ESC_JS_STRING,
    KAP_ESC_JS_REGEX,
    /* A quoted string in CSS. */
    KAP_ESC_CSS,
    /* The value of a CSS property. */
    KAP_ESC_CSS_VALUE,
    /* The start of a URL. Only the schemes http, https and mailto pass. */
    KAP_ESC_URL_FILTER,
    /* A URL before its query. Only characters that are invalid in URLs are encoded. */
    KAP_ESC_URL_NORMALIZE,
    /* The query or fragment of a URL. Reserved characters are encoded too. */
    KAP_ESC_URL,
    /* The list of images in a srcset attribute. */
    KAP_ESC_SRCSET,
    /* These two apply the template functions html and urlquery. They replace the equivalent escaper in an action that
     * calls the function itself, so that the value is not escaped twice. */
    KAP_ESC_OWN_HTML,
    KAP_ESC_OWN_URLQUERY,
};

/* A node of the syntax tree. `enum kap_tnode_kind` says which fields each kind uses. */
struct kap_tnode {
    enum kap_tnode_kind kind;
    /* Byte offset in the template's source, for error messages. */
    size_t pos;
    struct kap_str text;
    struct kap_tnode **items;
    size_t nitems;
    struct kap_tnode *pipe, *body, *otherwise;
    /* The field names of .A.B, without the dots. */
    struct kap_str *path;
    size_t npath;
    /* Names of the variables that a pipeline sets. Only {{range $k, $v := ..}} has two. */
    struct kap_str decl[2];
    size_t ndecl;
    /* The pipeline assigns to existing variables (=) instead of declaring new ones (:=). */
    bool is_assignment;
    const struct kap_tfn *fn;
    struct kap_tvalue value;
    /* Values of `enum kap_tescaper`, applied in order. Unused slots are KAP_ESC_NONE. */
    uint8_t escapers[KAP_T_MAX_ESCAPERS];
};

/* A named template from {{define}} or {{block}}. */
struct kap_tdefine {
    struct kap_str name;
    /* The source from the "}}" before the body to the "{{" after it, including both and their trim markers. */
    struct kap_str source;
    struct kap_tnode *body;
    struct kap_tdefine *next;
};

/* A parsed template. */
struct kap_template {
    /* Number of references from kap_template_new(). Guarded by the cache's lock in template.c. */
    uint32_t refs;
    struct kap_arena *arena;
    /* The name that error messages show. */
    char *name;
    /* The template's source. */
    struct kap_str text;
    /* Bits of `enum kap_template_flags`. */
    unsigned flags;
    struct kap_tnode *root;
    /* List of the named templates that the source defines. */
    struct kap_tdefine *defines;
    /* Byte offset in `text` of the parse error, or of `render_error` or `possible_error`. */
    size_t error_pos;
    /* The error with which every rendering fails, or NULL. Set for HTML into which values cannot be inserted safely. */
    const char *render_error;
    /* An error that occurs only if rendering reaches the faulty action, such as an assignment to an undeclared
     * variable. NULL if none is known. */
    const char *possible_error;
};

/* The context of one call of a template function or method. A call that fails returns false and sets `err`. */
struct kap_tcall {
    /* Memory for the result, valid until the rendering ends. */
    struct kap_arena *arena;
    struct kap_error *err;
    /* The template's flags. They are 0 for methods. */
    unsigned flags;
    /* The data of the Prometheus rule whose template is rendered, or NULL for other templates. */
    const struct kap_rule_data *rule;
};

/* A function that templates can call. */
struct kap_tfn {
    const char *name;
    /* Minimum and maximum number of arguments. A `max` of -1 means no limit. */
    int min, max;
    bool (*call)(struct kap_tcall *c, const struct kap_tvalue *args, size_t n, struct kap_tvalue *ret);
    /* The function exists only in templates with one of these flags, or in all templates if this is 0. */
    unsigned required_flags;
    /* Number of leading arguments that must be strings. exec.c checks them before the call. */
    size_t string_args;
};

/* Returns the function that has this name in a template with these flags, or NULL. */
const struct kap_tfn *kap_tfn_find(struct kap_str name, unsigned flags);
/* A method that templates can call on a value, such as .Unix on a time. */
struct kap_tmethod {
    /* The kind of value that has the method. */
    enum kap_tkind receiver_kind;
    int nargs;
    const char *name;
    bool (*call)(struct kap_tcall *c, struct kap_tvalue self, const struct kap_tvalue *args, struct kap_tvalue *ret);
};

/* Returns the value's method of this name, or NULL if it has none. */
const struct kap_tmethod *kap_tmethod_find(struct kap_tvalue of, struct kap_str name);
/* Like kap_tmethod_find(), but only for Alertmanager's label maps and alert lists. */
const struct kap_tmethod *kap_tmethod_find_alertmanager(struct kap_tvalue of, struct kap_str name);

/* Parses `t->text` into `t->root` and `t->defines` (parse.c). On failure it sets `t->error_pos`. */
enum kap_status kap_template_parse(struct kap_template *t, struct kap_error *err);
/* Adds the escapers to the actions of a parsed HTML template (escape.c). Fails, and sets `t->error_pos`, if it cannot
 * be escaped safely. */
enum kap_status kap_template_escape(struct kap_template *t, struct kap_error *err);
/* Returns the body of the template of this name: a {{define}} or {{block}} in `t`, or else `t` itself. Returns NULL if
 * there is none. */
struct kap_tnode *kap_template_find_body(const struct kap_template *t, struct kap_str name);
/* Like kap_template_render(), but also passes `rule`, which may be NULL, to Prometheus' functions (exec.c). */
enum kap_status kap_template_run(const struct kap_template *t, struct kap_tvalue dot, const struct kap_rule_data *rule,
                                 struct kap_arena *scratch, struct kap_buf *out, struct kap_error *err);
/* A predicate for kap_template_find_node(). */
typedef bool kap_tnode_test(const struct kap_template *t, const struct kap_tnode *n);
/* Returns the first node of the template or its definitions for which `matches` is true, or NULL (defines.c). */
const struct kap_tnode *kap_template_find_node(const struct kap_template *t, kap_tnode_test *matches);
/* Returns the first {{template}} call whose name `t` does not define, or NULL. The name of `t` itself counts as
 * undefined. */
const struct kap_tnode *kap_template_find_undefined_call(const struct kap_template *t);
/* Like kap_t_printf(), but as in Go it does not convert between integers and floats (printf.c). */
void kap_t_printf_strictly(struct kap_buf *out, struct kap_str format, const struct kap_tvalue *args, size_t n);
/* Appends a node's source text as Go prints it in error messages (node_text.c). */
void kap_tnode_print(struct kap_buf *b, const struct kap_tnode *n);
/* Returns the line, counted from 1, of the byte offset `pos` in the source. */
size_t kap_template_line(const struct kap_template *t, size_t pos);
/* Returns the number of bytes before the offset `pos` in its line. */
size_t kap_template_column(const struct kap_template *t, size_t pos);
/* Appends `s` with those HTML character references decoded that can affect the syntax of an attribute value: all
 * numeric ones, and the named ones of ASCII characters (entities.c). */
void kap_template_unescape(struct kap_buf *b, struct kap_str s);
/* Appends `v` as escaped by the escaper `how` (escapers.c). */
void kap_tescape(struct kap_buf *b, enum kap_tescaper how, struct kap_tvalue v);
/* Appends `s` as the template function html escapes it: the characters " & ' < > become entities, and NUL becomes
 * U+FFFD (functions_text.c). */
void kap_t_escape_html(struct kap_buf *b, struct kap_str s);
/* Like kap_t_map(), but with the Go type name `type`, which is borrowed. `strings` says that all values are strings
 * (value.c). */
struct kap_tvalue kap_t_typed_map(struct kap_arena *a, const char *type, bool strings, const struct kap_tpair *v,
                                  size_t n);
const char *kap_t_type_name(struct kap_tvalue v); /* Returns the name of the value's type in Go, such as "float64". */
/* Returns whether {{if}} takes the value as true. False, zero, nil and empty strings, maps and lists are false. */
bool kap_t_is_true(struct kap_tvalue v);
/* The basic types of Go that can underlie a value's type. For example, a duration is an integer. */
enum kap_t_basic { KAP_T_BASIC_NONE, KAP_T_BASIC_BOOL, KAP_T_BASIC_INT, KAP_T_BASIC_FLOAT, KAP_T_BASIC_STRING };

/* Returns the underlying basic type, or KAP_T_BASIC_NONE for nil, times, maps, lists and structs. */
enum kap_t_basic kap_t_basic(struct kap_tvalue v);
static inline bool kap_t_is_nil(struct kap_tvalue v)
{
    return v.kind == KAP_T_NIL || v.kind == KAP_T_NONE;
}
/* --- Quoting (fmt_text.c) --- */
/* Appends `s` as a Go string literal in double quotes, like the verb %q. */
void kap_t_quote(struct kap_buf *b, struct kap_str s);
bool kap_t_is_printable(uint32_t rune); /* Returns whether a code point is printable, like Go's unicode.IsPrint. */

#endif
