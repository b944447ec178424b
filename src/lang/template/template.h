/* Go's template language, in which users write alert IDs, messages, details and HTTP bodies, for example "{{ .ID }} is
 * {{ .Level }}". This module ports text/template, and the contextual escaping of html/template for alert details. A
 * template is parsed once, when its task or handler starts, and is rendered for each event. Errors read as they do in
 * Go:
 *    template: id:1: unexpected {{end}}
 *    template: id:1:3: executing "id" at <.Nope>: can't evaluate field Nope in type kapacitor.idInfo
 *
 * The data of a rendering, called the dot, is a `struct kap_tvalue`: a scalar, a map (ordered by key), a list or a
 * struct. Times and durations have Go's methods, such as .Unix, .Format "15:04" and .Seconds. Values borrow what they
 * point to. Build them in an arena that lives until the rendering returns; nothing keeps them longer.
 *
 * A template is read-only after parsing, so several threads may render it at once. Output, loops and nesting are
 * limited, so that no template can hang a worker thread. */
#ifndef KAP_LANG_TEMPLATE_TEMPLATE_H
#define KAP_LANG_TEMPLATE_TEMPLATE_H

#include "base/containers/buf.h"
#include "base/data/result.h"
#include "base/data/value.h"
#include "base/memory/arena.h"

/* The kinds of template values. */
enum kap_tkind {
    /* No value at all, as for a missing map key. Prints as <no value>. */
    KAP_T_NONE,
    /* Go's nil interface. Prints as <nil> in printf, and as <no value> by itself. */
    KAP_T_NIL,
    KAP_T_BOOL,
    /* Go's int, the type of integer literals and of the result of len. */
    KAP_T_INT,
    /* Go's int64, the type of the integer fields of points. */
    KAP_T_INT64,
    /* Go's float64. */
    KAP_T_FLOAT,
    KAP_T_STRING,
    /* A time. `i` is in nanoseconds since the Unix epoch. */
    KAP_T_TIME,
    /* A duration. `i` is in nanoseconds. */
    KAP_T_DURATION,
    /* A month. `i` counts from 1, which prints as January. */
    KAP_T_MONTH,
    /* A day of the week. `i` counts from 0, which prints as Sunday. */
    KAP_T_WEEKDAY,
    KAP_T_MAP,
    KAP_T_LIST,
    KAP_T_STRUCT,
    /* JavaScript source in `s`, as the function json returns it. It is not escaped again inside a script of an HTML
     * template. */
    KAP_T_JS,
};

/* The time that represents Go's zero time.Time{} in the year 1, which does not fit into 64 bits of nanoseconds. */
#define KAP_T_ZERO_TIME INT64_MIN

/* Whether a string is plain text, or is trusted as HTML or as a URL and therefore escaped less. */
enum kap_tcontent { KAP_T_PLAIN, KAP_T_SAFE_HTML, KAP_T_SAFE_URL };

/* A value in a template. `kind` selects the member of the union. */
struct kap_tvalue {
    enum kap_tkind kind;
    enum kap_tcontent content; /* Used only for strings. The template functions safeHtml and safeUrl set it. */
    union {
        bool b;
        struct {
            int64_t i;
            const char *zone; /* The zone of a time, such as "Local" or "Europe/Berlin". NULL means UTC. */
        };
        double f;
        struct kap_str s;
        const struct kap_tmap *map;
        const struct kap_tlist *list;
        const struct kap_tstruct *st;
    };
};

/* An entry of a map, or a field of a struct. */
struct kap_tpair {
    struct kap_str key;
    struct kap_tvalue v;
};

struct kap_tmap {
    /* Name of the Go type for messages, such as "map[string]string". */
    const char *type;
    /* All values are strings, so the function index returns "" for a missing key instead of nil. */
    bool has_string_values;
    size_t n;
    /* The `n` entries, in byte order of their keys, which are unique. */
    const struct kap_tpair *v;
};

struct kap_tlist {
    const char *type; /* Name of the Go type for messages, such as "[]interface {}". */
    size_t n;
    const struct kap_tvalue *v;
};

/* A Go struct. The fields of an embedded struct are included, in the order in which JSON shows them. */
struct kap_tstruct {
    /* Name of the Go type for messages, such as "kapacitor.idInfo". */
    const char *type;
    size_t n;
    /* The `n` fields with their names, in order of declaration. */
    const struct kap_tpair *v;
    /* The embedded struct, whose fields are the first ones of `v`, or NULL. */
    const struct kap_tstruct *base;
    /* For each field, its Go JSON tag: "name", "name,omitempty" or "-". If this is NULL, JSON uses the field names. */
    const char *const *json;
    /* The struct prints as its JSON, as Kapacitor 1.5.7's models.Result does. */
    bool prints_json;
};

/* --- Building values --- */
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

/* Converts the value of a field or expression. KAP_MISSING and KAP_REGEX become KAP_T_NIL. */
struct kap_tvalue kap_t_value(struct kap_value v);
/* Returns a tag set, which may be NULL, as a map[string]string. The texts are borrowed from `t`. */
struct kap_tvalue kap_t_tags(struct kap_arena *a, const struct kap_tags *t);
/* Returns a point's fields as a map[string]interface {}. A KAP_MISSING field is nil. */
struct kap_tvalue kap_t_fields(struct kap_arena *a, const struct kap_field *fields, size_t n);
/* Returns a map[string]interface {} of the pairs, which are copied into the arena and sorted. Among equal keys the last
 * one wins. */
struct kap_tvalue kap_t_map(struct kap_arena *a, const struct kap_tpair *v, size_t n);
/* Like kap_t_map(), but returns a map[string]string. All values must be strings. */
struct kap_tvalue kap_t_string_map(struct kap_arena *a, const struct kap_tpair *v, size_t n);
/* Returns a list with a copy of the array `v`. `type` is the name of its Go type, and is borrowed. */
struct kap_tvalue kap_t_list(struct kap_arena *a, const char *type, const struct kap_tvalue *v, size_t n);
/* Returns the dot for the row template of an httpPost node or an alert endpoint: a struct with .Name, .Tags and
 * .Values. Each element of .Values maps column names to values, and "time" to a time. */
struct kap_tvalue kap_t_row(struct kap_arena *a, const struct kap_row *row);

/* --- Templates --- */
enum kap_template_flags {
    KAP_TEMPLATE_TEXT = 0,
    /* Values are escaped according to their context in the HTML page. Used for alert details. */
    KAP_TEMPLATE_HTML = 1,
    /* Adds the functions json, whose result ends with a newline, and jsonCompact. */
    KAP_TEMPLATE_JSON = 2,
    /* These two add the functions of Prometheus or Alertmanager. With either, a missing label is an empty string, and
     * comparisons and printf do not mix integers and floats, as in Go. */
    KAP_TEMPLATE_PROMETHEUS = 4,
    KAP_TEMPLATE_ALERTMANAGER = 8,
};

struct kap_template;

/* Parses a template. `name`, such as "id" or "message", appears in error messages, and `flags` are bits of `enum
 * kap_template_flags`. Release the result with kap_template_free(); callers with equal arguments share one template. As
 * in Go, HTML that cannot be escaped safely fails only when it is rendered. kap_template_check() reports that in
 * advance. */
enum kap_status kap_template_new(const char *name, struct kap_str text, unsigned flags, struct kap_template **ret,
                                 struct kap_error *err);
/* Checks a template before it is used. Fails for the errors of kap_template_new(), and for errors that are known to
 * occur in rendering. The message ends with the position, such as "at line 2 column 7". */
enum kap_status kap_template_check(const char *name, struct kap_str text, unsigned flags, struct kap_error *err);
void kap_template_free(struct kap_template *t); /* Releases a template. Accepts NULL. */
/* Returns true if the template is only literal text, so that the caller need not build data. `*ret` is then that text,
 * borrowed from `t`. */
bool kap_template_is_constant(const struct kap_template *t, struct kap_str *ret);
/* A much faster kap_template_render() for templates that consist only of literal text and actions such as {{ .Name }},
 * where each name is a string among `fields`. For any other template, including every HTML template with an action, it
 * returns false, and leaves `out` unchanged. */
bool kap_template_render_simple(const struct kap_template *t, const struct kap_tpair *fields, size_t n,
                                struct kap_buf *out);
/* Renders the template with the data `dot`, and appends the result to `out`. Intermediate strings are allocated in
 * `scratch`. Returns KAP_ELIMIT if the output or the number of steps exceeds its limit. On failure `out` has partial
 * output, as in Go, which the caller should discard. */
enum kap_status kap_template_render(const struct kap_template *t, struct kap_tvalue dot, struct kap_arena *scratch,
                                    struct kap_buf *out, struct kap_error *err);

/* A named template that another template's source defines. */
struct kap_template_define {
    struct kap_str name;
    /* The whole definition, "{{define ..}}..{{end}}", written so that it trims no white space before or after
     * itself. */
    struct kap_str source;
};
/* Returns the `*ret_n` definitions ({{define}} and {{block}}) of the template, copied into the arena. */
struct kap_template_define *kap_template_list_defines(const struct kap_template *t, struct kap_arena *a, size_t *ret_n);
/* Returns true if the template calls a template that it does not define. `*ret_name` is then that name, borrowed from
 * `t`. A call of the template's own name counts as undefined. */
bool kap_template_has_undefined_call(const struct kap_template *t, struct kap_str *ret_name);

/* These append what Go's fmt.Sprintf and fmt.Sprint return, and implement the template functions printf and print.
 * Unlike Go, kap_t_printf() converts between integers and floats to suit the format. */
void kap_t_printf(struct kap_buf *out, struct kap_str format, const struct kap_tvalue *args, size_t n);
void kap_t_print(struct kap_buf *out, const struct kap_tvalue *args, size_t n);
/* Appends the value as Go's encoding/json writes it, with HTML-safe escapes. Returns false if it contains NaN or an
 * infinity, which are written as null. */
bool kap_t_json(struct kap_tvalue v, struct kap_buf *out);

#endif
