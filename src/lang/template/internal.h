/* What the files of this module share: the parsed form of a template. Written by parse.c, annotated by escape.c, run by
 * exec.c. Everything lives in the template's arena and is read-only after parsing. */
#ifndef KAP_LANG_TEMPLATE_INTERNAL_H
#define KAP_LANG_TEMPLATE_INTERNAL_H

#include "lang/template/template.h"

#define KAP_T_MAX_TEXT ((size_t)1024 * 1024)
#define KAP_T_MAX_OUTPUT ((size_t)4 * 1024 * 1024)
#define KAP_T_MAX_STEPS 200000
#define KAP_T_MAX_DEPTH 100 /* of nesting, and of templates that run templates */
#define KAP_T_MAX_ARGS 32
#define KAP_T_MAX_ESCAPERS 3
#define KAP_T_DIALECTS (KAP_TEMPLATE_PROMETHEUS | KAP_TEMPLATE_ALERTMANAGER)

struct kap_rule_data;

enum kap_tnode_kind {
    KAP_N_LIST,   /* items */
    KAP_N_TEXT,   /* text; value: what is shown of it */
    KAP_N_ACTION, /* pipe, escapers */
    KAP_N_IF,     /* pipe, body, otherwise */
    KAP_N_WITH,
    KAP_N_RANGE,
    KAP_N_BREAK, /* out of a range */
    KAP_N_CONTINUE,
    KAP_N_TEMPLATE, /* text: name; pipe or NULL; body: that of the template for the context it is used in, or NULL */
    KAP_N_END,      /* while parsing only */
    KAP_N_ELSE,
    KAP_N_PIPE,     /* items: commands; decl */
    KAP_N_COMMAND,  /* items: operands */
    KAP_N_FIELD,    /* path */
    KAP_N_VARIABLE, /* text: "$x"; path */
    KAP_N_CHAIN,    /* pipe: what the path starts from; path */
    KAP_N_FUNCTION, /* fn */
    KAP_N_DOT,
    KAP_N_NIL,
    KAP_N_CONSTANT, /* value; text: as written */
};

enum kap_tescaper {
    KAP_ESC_NONE,
    KAP_ESC_HTML,     /* text and quoted attributes */
    KAP_ESC_ATTR,     /* like HTML; tags are stripped from HTML content */
    KAP_ESC_UNQUOTED, /* attribute without quotes */
    KAP_ESC_RCDATA,
    KAP_ESC_COMMENT, /* nothing is shown */
    KAP_ESC_ATTR_NAME,
    KAP_ESC_JS_VALUE,
    KAP_ESC_JS_STRING,
    KAP_ESC_JS_REGEX,
    KAP_ESC_CSS, /* string or url in a style */
    KAP_ESC_CSS_VALUE,
    KAP_ESC_URL_FILTER, /* start of an URL: only known schemes */
    KAP_ESC_URL_NORMALIZE,
    KAP_ESC_URL, /* inside of a query */
    KAP_ESC_SRCSET,
    KAP_ESC_OWN_HTML, /* the template's own html and urlquery, in place of an escaper */
    KAP_ESC_OWN_URLQUERY,
};

struct kap_tnode {
    enum kap_tnode_kind kind;
    size_t pos; /* byte in the text */
    struct kap_str text;
    struct kap_tnode **items;
    size_t nitems;
    struct kap_tnode *pipe, *body, *otherwise;
    struct kap_str *path;
    size_t npath;
    struct kap_str decl[2]; /* variables that a pipe sets */
    size_t ndecl;
    bool is_assignment; /* = rather than := */
    const struct kap_tfn *fn;
    struct kap_tvalue value;
    uint8_t escapers[KAP_T_MAX_ESCAPERS];
};

struct kap_tdefine {
    struct kap_str name;
    struct kap_str source; /* from the "}}" before the body to the "{{" after it */
    struct kap_tnode *body;
    struct kap_tdefine *next;
};

struct kap_template {
    uint32_t refs; /* references to one of kap_template_new() */
    struct kap_arena *arena;
    char *name;
    struct kap_str text;
    unsigned flags;
    struct kap_tnode *root;
    struct kap_tdefine *defines;
    size_t error_pos;           /* byte in the text that the failure of parsing is about */
    const char *render_error;   /* HTML that values cannot be put into safely: why rendering fails; NULL: it does not */
    const char *possible_error; /* why it will fail if it comes to that; NULL: nothing is known */
};

/* Functions: false: the message is in err. */
struct kap_tcall {
    struct kap_arena *arena;
    struct kap_error *err;
    unsigned flags;                   /* of the template */
    const struct kap_rule_data *rule; /* NULL unless a rule's template is expanded */
};
struct kap_tfn {
    const char *name;
    int min, max; /* arguments; max -1: any number */
    bool (*call)(struct kap_tcall *c, const struct kap_tvalue *args, size_t n, struct kap_tvalue *ret);
    unsigned required_flags; /* it exists only in templates with one of these flags; 0: in all */
    size_t string_args;      /* so many of the first arguments must be strings */
};
const struct kap_tfn *kap_tfn_find(struct kap_str name, unsigned flags);
/* Finding a method returns NULL if the value has none of that name. */
struct kap_tmethod {
    enum kap_tkind receiver_kind;
    int nargs;
    const char *name;
    bool (*call)(struct kap_tcall *c, struct kap_tvalue self, const struct kap_tvalue *args, struct kap_tvalue *ret);
};
const struct kap_tmethod *kap_tmethod_find(struct kap_tvalue of, struct kap_str name);
const struct kap_tmethod *kap_tmethod_find_alertmanager(struct kap_tvalue of, struct kap_str name);

enum kap_status kap_template_parse(struct kap_template *t, struct kap_error *err);  /* parse.c */
enum kap_status kap_template_escape(struct kap_template *t, struct kap_error *err); /* escape.c */
struct kap_tnode *kap_template_find_body(const struct kap_template *t, struct kap_str name);
/* exec.c: kap_template_render() with the data that Prometheus' functions read */
enum kap_status kap_template_run(const struct kap_template *t, struct kap_tvalue dot, const struct kap_rule_data *rule,
                                 struct kap_arena *scratch, struct kap_buf *out, struct kap_error *err);
/* defines.c: the first node for which `matches` is true, or NULL */
typedef bool kap_tnode_test(const struct kap_template *t, const struct kap_tnode *n);
const struct kap_tnode *kap_template_find_node(const struct kap_template *t, kap_tnode_test *matches);
const struct kap_tnode *kap_template_find_undefined_call(const struct kap_template *t);
/* printf.c: kap_t_printf() without converting between integers and floats */
void kap_t_printf_strictly(struct kap_buf *out, struct kap_str format, const struct kap_tvalue *args, size_t n);
void kap_tnode_print(struct kap_buf *b, const struct kap_tnode *n);   /* as Go prints it in messages */
size_t kap_template_line(const struct kap_template *t, size_t pos);   /* from 1 */
size_t kap_template_column(const struct kap_template *t, size_t pos); /* bytes before pos in its line */
/* entities.c: appends s with HTML's character references replaced, if they matter for an analysis of syntax: all
 * numeric ones, and the named ones of ASCII characters */
void kap_template_unescape(struct kap_buf *b, struct kap_str s);
/* escapers.c: appends the escaped form of v */
void kap_tescape(struct kap_buf *b, enum kap_tescaper how, struct kap_tvalue v);
/* functions_text.c: appends what the function html makes of s */
void kap_t_escape_html(struct kap_buf *b, struct kap_str s);
/* value.c */
struct kap_tvalue kap_t_typed_map(struct kap_arena *a, const char *type, bool strings, const struct kap_tpair *v,
                                  size_t n);
const char *kap_t_type_name(struct kap_tvalue v); /* Go's name */
bool kap_t_is_true(struct kap_tvalue v);
enum kap_t_basic { KAP_T_BASIC_NONE, KAP_T_BASIC_BOOL, KAP_T_BASIC_INT, KAP_T_BASIC_FLOAT, KAP_T_BASIC_STRING };
enum kap_t_basic kap_t_basic(struct kap_tvalue v); /* of which basic type Go's type is made */
static inline bool kap_t_is_nil(struct kap_tvalue v)
{
    return v.kind == KAP_T_NIL || v.kind == KAP_T_NONE;
}
/* fmt_text.c */
void kap_t_quote(struct kap_buf *b, struct kap_str s); /* %q */
bool kap_t_is_printable(uint32_t rune);                /* as unicode.IsPrint */

#endif
