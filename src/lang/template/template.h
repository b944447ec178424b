/* Message templates: Go's text/template, and html/template's contextual escaping for alert details.
 * Parsed once when a task is enabled, rendered for each event. Parse errors read as Go's do
 * ("template: id:1: unexpected {{end}}"), so do errors while rendering ("template: id:1:3: executing \"id\" at
 * <.Nope>: can't evaluate field Nope in type kapacitor.idInfo").
 *
 * The data model is small: scalars, maps (ordered by key), lists and structs. Times and durations have Go's methods
 * (.Unix, .Format "15:04", .Seconds..). Values are borrowed: build them in an arena that lives until the rendering
 * returns; nothing keeps them longer.
 * Ownership: a template is owned by its caller and read-only after parsing. Threads: a template may be rendered by
 * several threads at once. Limits: output, loops and nesting are bounded, so that no template can hang a worker. */
#ifndef KAP_LANG_TEMPLATE_TEMPLATE_H
#define KAP_LANG_TEMPLATE_TEMPLATE_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/data/result.h"
#include "base/data/value.h"

enum kap_tkind {
    KAP_T_NONE, /* no value at all: a missing key; prints as <no value> */
    KAP_T_NIL,  /* an interface that holds nothing; prints as <nil> in printf, as <no value> by itself */
    KAP_T_BOOL,
    KAP_T_INT,   /* Go's int: literals and len */
    KAP_T_INT64, /* field values */
    KAP_T_FLOAT, /* float64 */
    KAP_T_STRING,
    KAP_T_TIME,     /* i: ns since the epoch, UTC */
    KAP_T_DURATION, /* i: ns */
    KAP_T_MONTH,    /* i: 1.. ; prints as January */
    KAP_T_WEEKDAY,  /* i: 0.. ; prints as Sunday */
    KAP_T_MAP,
    KAP_T_LIST,
    KAP_T_STRUCT,
    KAP_T_JS, /* s: JavaScript source already, not escaped again in scripts (json in HTML templates) */
};

#define KAP_T_ZERO_TIME INT64_MIN /* stands for Go's time.Time{}, in the year 1 */

enum kap_tcontent { KAP_T_PLAIN, KAP_T_SAFE_HTML, KAP_T_SAFE_URL };

struct kap_tvalue {
    enum kap_tkind kind;
    enum kap_tcontent content; /* STRING: set by safeHtml and safeUrl */
    union {
        bool b;
        struct {
            int64_t i;
            const char *zone; /* TIME: "Local" or "Europe/Berlin"; NULL: UTC */
        };
        double f;
        struct kap_str s;
        const struct kap_tmap *map;
        const struct kap_tlist *list;
        const struct kap_tstruct *st;
    };
};

struct kap_tpair {
    struct kap_str key;
    struct kap_tvalue v;
};

struct kap_tmap {
    const char *type;       /* Go's name, for messages: "map[string]string" */
    bool has_string_values; /* a missing key is "" for index (map[string]string), else no value */
    size_t n;
    const struct kap_tpair *v; /* in byte order of the keys, unique */
};

struct kap_tlist {
    const char *type; /* "[]interface {}" */
    size_t n;
    const struct kap_tvalue *v;
};

/* Also the fields of embedded structs, in the order in which JSON shows them. */
struct kap_tstruct {
    const char *type; /* "kapacitor.idInfo" */
    size_t n;
    const struct kap_tpair *v;      /* names of fields; in order of declaration */
    const struct kap_tstruct *base; /* embedded: its fields are the first ones of v; NULL: none */
    /* Names in JSON, one for each of v as Go's tags have them: "name", "name,omitempty", "-"; NULL: those of the fields. */
    const char *const *json;
    bool prints_json; /* shown as a text it is its JSON: Go's models.Result */
};

/* --- building values --- */
static inline struct kap_tvalue kap_t_str(struct kap_str s)
{
    return (struct kap_tvalue){ .kind = KAP_T_STRING, .s = s };
}
static inline struct kap_tvalue kap_t_i64(int64_t i)
{
    return (struct kap_tvalue){ .kind = KAP_T_INT64, .i = i };
}
static inline struct kap_tvalue kap_t_time(int64_t ns)
{
    return (struct kap_tvalue){ .kind = KAP_T_TIME, .i = ns };
}
static inline struct kap_tvalue kap_t_duration(int64_t ns)
{
    return (struct kap_tvalue){ .kind = KAP_T_DURATION, .i = ns };
}
static inline struct kap_tvalue kap_t_struct(const struct kap_tstruct *st)
{
    return (struct kap_tvalue){ .kind = KAP_T_STRUCT, .st = st };
}
struct kap_tvalue kap_t_value(struct kap_value v); /* MISSING and REGEX become KAP_T_NIL */
/* map[string]string in key order; values are borrowed from t. */
struct kap_tvalue kap_t_tags(struct kap_arena *a, const struct kap_tags *t);
/* map[string]interface {}; sorts by key; a MISSING field is nil. */
struct kap_tvalue kap_t_fields(struct kap_arena *a, const struct kap_field *fields, size_t n);
/* A map from pairs in any order, copied and sorted; type "map[string]interface {}". Of equal keys the last counts. */
struct kap_tvalue kap_t_map(struct kap_arena *a, const struct kap_tpair *v, size_t n);
struct kap_tvalue kap_t_string_map(struct kap_arena *a, const struct kap_tpair *v, size_t n); /* map[string]string */
struct kap_tvalue kap_t_list(struct kap_arena *a, const char *type, const struct kap_tvalue *v, size_t n);
/* What an httpPost or alert endpoint's row template sees: .Name, .Tags, .Values (maps, "time" a time). */
struct kap_tvalue kap_t_row(struct kap_arena *a, const struct kap_row *row);

/* --- templates --- */
enum kap_template_flags {
    KAP_TEMPLATE_TEXT = 0,
    KAP_TEMPLATE_HTML = 1, /* contextual escaping: alert details */
    KAP_TEMPLATE_JSON = 2, /* the functions json (ends with a newline) and jsonCompact exist */
    /* The functions of these programs exist, a missing label is empty, and integers and floats do not mix, as in Go. */
    KAP_TEMPLATE_PROMETHEUS = 4,
    KAP_TEMPLATE_ALERTMANAGER = 8,
};

struct kap_template;

/* `name` appears in messages: "id", "message", "details". As in Go, HTML that has no safe place for its values
 * fails when it is rendered; kap_template_check reports it before. */
enum kap_status kap_template_new(const char *name, struct kap_str text, unsigned flags, struct kap_template **ret,
                                 struct kap_error *err);
/* Can the text be a template? The message of kap_template_new, which names the line at most, is followed by "at
 * line 2 column 7". For checks before the template is used. */
enum kap_status kap_template_check(const char *name, struct kap_str text, unsigned flags, struct kap_error *err);
void kap_template_free(struct kap_template *t); /* NULL is fine */
/* True when the template is plain text; it is *ret then (borrowed): callers skip building data. */
bool kap_template_is_constant(const struct kap_template *t, struct kap_str *ret);
/* Does what rendering does, in a fraction of the time, for templates that only put texts and fields of the dot behind each
 * other, where all of these are texts among `fields`. False: there is more to it, and out is as it was. */
bool kap_template_render_simple(const struct kap_template *t, const struct kap_tpair *fields, size_t n,
                                struct kap_buf *out);
/* Appends to out. On failure out holds what was written before (as Go does): drop it. KAP_ELIMIT: over a limit.
 * `scratch` takes intermediate strings. */
enum kap_status kap_template_render(const struct kap_template *t, struct kap_tvalue dot, struct kap_arena *scratch,
                                    struct kap_buf *out, struct kap_error *err);

struct kap_template_define {
    struct kap_str name;
    struct kap_str source; /* "{{define ..}}..{{end}}", which trims no text around it */
};
/* Returns copies in the arena. */
struct kap_template_define *kap_template_list_defines(const struct kap_template *t, struct kap_arena *a, size_t *ret_n);
/* Does it call a template that it does not define? The name is borrowed. */
bool kap_template_has_undefined_call(const struct kap_template *t, struct kap_str *ret_name);

/* Go's fmt.Sprintf and fmt.Sprint over values, as templates' printf and print do. */
void kap_t_printf(struct kap_buf *out, struct kap_str format, const struct kap_tvalue *args, size_t n);
void kap_t_print(struct kap_buf *out, const struct kap_tvalue *args, size_t n);
/* encoding/json of a value; HTML-safe escapes. False: NaN or Inf is in it. */
bool kap_t_json(struct kap_tvalue v, struct kap_buf *out);

#endif
