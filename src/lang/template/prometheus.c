/* Implements the templates of Prometheus alerting rules (prometheus.h), with Prometheus' functions for queries and
 * links, and vmalert's for escaping.
 *
 * KAP_T_FN (functions.h) defines a function with the call context `c`, the `n` arguments `a` and the result
 * `ret`; it returns false after recording an error in `c`. These functions are exported as the table
 * kap_t_prometheus_functions (functions.h). */
#include "lang/template/prometheus.h"

#include "base/encoding/json.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/time/duration.h"
#include "lang/template/functions.h"

#include <math.h>

/* Go's type names for the result of a query and for one of its samples. */
#define RESULT_TYPE "template.queryResult"
#define SAMPLE_TYPE "*template.sample"

/* --- Query functions, which are stubs --- */

/* `query EXPRESSION` always returns an empty result, because templates are rendered on a worker thread, which must not
 * wait for a database. */
static KAP_T_FN(fn_query)
{
    *ret = kap_t_list(c->arena, RESULT_TYPE, NULL, 0);
    return true;
}

static KAP_T_FN(fn_sort_by_label)
{
    *ret = a[1];
    return kap_t_require_type(c, a[1], RESULT_TYPE);
}

/* `first RESULT` returns a sample without labels and with the value NaN. Prometheus fails for an empty result, but that
 * would lose the rest of the text. */
static KAP_T_FN(fn_first)
{
    struct kap_tpair *fields = KAP_ARENA_ARRAY(c->arena, struct kap_tpair, 2);
    fields[0] = (struct kap_tpair){ KAP_STR("Labels"), kap_t_tags(c->arena, NULL) };
    fields[1] = (struct kap_tpair){ KAP_STR("Value"), kap_t_float(NAN) };
    struct kap_tstruct *sample = KAP_ARENA_NEW(c->arena, struct kap_tstruct);
    *sample = (struct kap_tstruct){ .type = SAMPLE_TYPE, .n = 2, .v = fields };
    *ret = kap_t_struct(sample);
    return kap_t_require_type(c, a[0], RESULT_TYPE);
}

/* `label NAME SAMPLE` and `strvalue SAMPLE` return "", because the only sample has no labels. */
static KAP_T_FN(fn_label)
{
    *ret = kap_t_str(KAP_STR(""));
    return kap_t_require_type(c, a[n - 1], SAMPLE_TYPE);
}

static KAP_T_FN(fn_value)
{
    *ret = kap_t_float(NAN);
    return kap_t_require_type(c, a[0], SAMPLE_TYPE);
}

/* --- Other functions --- */

/* `args A B ..` returns a map with the keys arg0, arg1 and so on, for passing several values to a template. */
static KAP_T_FN(fn_args)
{
    struct kap_tpair *pairs = KAP_ARENA_ARRAY(c->arena, struct kap_tpair, n);
    for (size_t i = 0; i < n; i++)
        pairs[i] = (struct kap_tpair){ kap_str(kap_arena_printf(c->arena, "arg%zu", i)), a[i] };
    *ret = kap_t_map(c->arena, pairs, n);
    return true;
}

/* Sets `*ret` to the relative URL of an expression in Prometheus' web interface. `tab` is 0 for the graph and 1 for the
 * table. */
static bool return_link(struct kap_tcall *c, struct kap_str expression, int tab, struct kap_tvalue *ret)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_buf_adds(&b, "/graph?g0.expr=");
    kap_url_escape(&b, expression);
    kap_buf_addf(&b, "&g0.tab=%d", tab);
    return kap_t_return_text(c, &b, ret);
}

static KAP_T_FN(fn_graph_link)
{
    return return_link(c, a[0].s, 0, ret);
}

static KAP_T_FN(fn_table_link)
{
    return return_link(c, a[0].s, 1, ret);
}

static struct kap_str get_external_url(const struct kap_rule_data *rule)
{
    return rule && rule->external_url.n ? rule->external_url : kap_str("");
}

static KAP_T_FN(fn_external_url)
{
    *ret = kap_t_str(get_external_url(c->rule));
    return true;
}

/* `pathPrefix` returns the path of the external URL. */
static KAP_T_FN(fn_path_prefix)
{
    *ret = kap_t_str(kap_percent_decode(c->arena, kap_url_split(get_external_url(c->rule)).path, 0));
    return true;
}

/* `now` returns the time of the rule's evaluation in Unix seconds. */
static KAP_T_FN(fn_now)
{
    const int64_t ms = c->rule ? c->rule->time_ns / KAP_MS : 0;
    *ret = kap_t_float((double)ms / 1000);
    return true;
}

/* --- vmalert's functions for escaping --- */

/* Sets `*ret` to the text, in which each of the `characters` is replaced by a backslash and the letter at its index. */
static bool return_backslashed(struct kap_tcall *c, struct kap_str text, const char *characters, const char *letters,
                               struct kap_tvalue *ret)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    for (size_t i = 0; i < text.n; i++) {
        const char *found = text.p[i] ? strchr(characters, text.p[i]) : NULL;
        if (found)
            kap_buf_addc(&b, '\\');
        kap_buf_addn(&b, found ? letters + (found - characters) : text.p + i, 1);
    }
    return kap_t_return_text(c, &b, ret);
}

static KAP_T_FN(fn_crlf_escape)
{
    return return_backslashed(c, a[0].s, "\r\n", "rn", ret);
}

static KAP_T_FN(fn_quotes_escape)
{
    return return_backslashed(c, a[0].s, "\"", "\"", ret);
}

/* `jsonEscape TEXT` returns a JSON string with its quotes. */
static KAP_T_FN(fn_json_escape)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_json_escape(&b, a[0].s, false);
    return kap_t_return_text(c, &b, ret);
}

/* `pathEscape TEXT` encodes one segment of a URL's path, like Go's url.PathEscape(). */
static KAP_T_FN(fn_path_escape)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_percent_encode(&b, a[0].s, KAP_URL_UNRESERVED "$&+:=@", 0);
    return kap_t_return_text(c, &b, ret);
}

/* The columns are: name, minimum and maximum number of arguments (-1 for any), implementation, required template flag,
 * and number of leading arguments that must be strings. */
const struct kap_tfn kap_t_prometheus_functions[] = {
    { "args", 0, -1, fn_args, KAP_TEMPLATE_PROMETHEUS },
    { "crlfEscape", 1, 1, fn_crlf_escape, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "externalURL", 0, 0, fn_external_url, KAP_TEMPLATE_PROMETHEUS },
    { "first", 1, 1, fn_first, KAP_TEMPLATE_PROMETHEUS },
    { "graphLink", 1, 1, fn_graph_link, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "htmlEscape", 1, 1, kap_fn_html, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "jsonEscape", 1, 1, fn_json_escape, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "label", 2, 2, fn_label, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "now", 0, 0, fn_now, KAP_TEMPLATE_PROMETHEUS },
    { "pathEscape", 1, 1, fn_path_escape, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "pathPrefix", 0, 0, fn_path_prefix, KAP_TEMPLATE_PROMETHEUS },
    { "query", 1, 1, fn_query, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "queryEscape", 1, 1, kap_fn_urlquery, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "quotesEscape", 1, 1, fn_quotes_escape, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "sortByLabel", 2, 2, fn_sort_by_label, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "strvalue", 1, 1, fn_label, KAP_TEMPLATE_PROMETHEUS },
    { "tableLink", 1, 1, fn_table_link, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "value", 1, 1, fn_value, KAP_TEMPLATE_PROMETHEUS },
    { 0 },
};

/* --- Templates --- */

/* Declares those of vmalert's variables that the text names. The others would only shift the columns in errors. */
static void declare_vmalert_variables(struct kap_buf *out, struct kap_str text)
{
    static const struct {
        const char *name, *field;
    } variables[] = { { "$activeAt", "ActiveAt" }, { "$alertID", "AlertID" }, { "$expr", "Expr" },
                      { "$for", "For" },           { "$groupID", "GroupID" }, { "$isPartial", "IsPartial" },
                      { "$type", "Type" } };
    for (size_t i = 0; i < KAP_COUNT(variables); i++)
        if (memmem(text.p, text.n, variables[i].name, strlen(variables[i].name)))
            kap_buf_addf(out, "{{%s := .%s}}", variables[i].name, variables[i].field);
}

/* Prepends the declarations of $labels and the other variables to the text, exactly as Prometheus does, so that errors
 * name the same columns. */
enum kap_status kap_rule_template_new(struct kap_str alert, struct kap_str text, struct kap_template **ret,
                                      struct kap_error *err)
{
    if (text.n == 0 || !memmem(text.p, text.n, "{{", 2))
        return kap_template_new("text", text, KAP_TEMPLATE_PROMETHEUS, ret, err);
    KAP_AUTO_FREE char *name = kap_asprintf("__alert_%.*s", KAP_STR_ARG(alert));
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    kap_buf_adds(&whole, "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}"
                         "{{$externalURL := .ExternalURL}}{{$value := .Value}}");
    declare_vmalert_variables(&whole, text);
    kap_buf_add(&whole, text);
    return kap_template_new(name, kap_buf_str(&whole), KAP_TEMPLATE_PROMETHEUS, ret, err);
}

struct kap_tvalue kap_rule_data_make_dot(const struct kap_rule_data *data, struct kap_arena *arena)
{
    const struct kap_tpair fields[] = {
        { KAP_STR("Labels"), data->labels },
        { KAP_STR("ExternalLabels"), data->external_labels },
        { KAP_STR("ExternalURL"), kap_t_str(get_external_url(data)) },
        { KAP_STR("Value"), kap_t_float(data->value) },
        { KAP_STR("Expr"), kap_t_str(data->expression.n ? data->expression : KAP_STR("")) },
        { KAP_STR("For"), kap_t_duration(data->for_ns) },
        { KAP_STR("ActiveAt"), kap_t_time(data->active_ns) },
        { KAP_STR("AlertID"), kap_t_i64(data->alert_id) },
        { KAP_STR("GroupID"), kap_t_i64(data->group_id) },
        { KAP_STR("Type"), kap_t_str(KAP_STR("prometheus")) },
        { KAP_STR("IsPartial"), kap_t_bool(false) },
    };
    struct kap_tstruct *dot = KAP_ARENA_NEW(arena, struct kap_tstruct);
    *dot = (struct kap_tstruct){
        .type = "struct { Labels map[string]string; ExternalLabels map[string]string; "
                "ExternalURL string; Value float64 }",
        .n = KAP_COUNT(fields),
        .v = memcpy(KAP_ARENA_ARRAY(arena, struct kap_tpair, KAP_COUNT(fields)), fields, sizeof fields),
    };
    return kap_t_struct(dot);
}

bool kap_rule_template_expand(const struct kap_template *t, const struct kap_rule_data *data, struct kap_arena *scratch,
                              struct kap_buf *out)
{
    const size_t before = out->n;
    struct kap_error err;
    if (kap_template_run(t, kap_rule_data_make_dot(data, scratch), data, scratch, out, &err) == KAP_OK)
        return true;
    out->n = before;
    out->failed = false;
    kap_buf_addf(out, "<error expanding template: error executing template %s: %s>", t->name, err.msg);
    return false;
}

static bool is_query(const struct kap_template *t, const struct kap_tnode *n)
{
    return n->kind == KAP_N_FUNCTION && n->fn->call == fn_query;
}

bool kap_rule_template_has_query(const struct kap_template *t)
{
    return kap_template_find_node(t, is_query) != NULL;
}
