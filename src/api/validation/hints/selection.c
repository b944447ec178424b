/* Finds the surveyed series that a rule selects, and gives a hint if it selects none (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "stream/nodes/sources/from.h"

enum {
    /* All tasks of a proposal together are compared with about this many series, but each with SERIES_MIN at least. */
    SERIES_BUDGET = 500000,
    SERIES_MIN = 50,
    /* A field counts as a counter if it has risen this often in a series, and has fallen in none. */
    COUNTER_RISES_MIN = 5,
    LISTED_VALUES_MAX = 5,
};

/* --- The columns of the series --- */

/* Telegraf's percentages have names such as used_percent and usage_idle. */
static bool is_percentage(const struct column *c)
{
    return (strstr(c->name.p, "percent") || kap_str_has_prefix(c->name, KAP_STR("usage_"))) &&
           !strstr(c->name.p, "percentile") && c->min >= 0 && c->max <= 100;
}

/* The changes of one field in all series. */
struct trend {
    bool has_risen, has_fallen;
};

static void merge_field(struct review *r, struct flow *f, const struct kap_surveyed_field *field, struct trend *trends)
{
    const struct kap_str name = kap_sym_str(field->key);
    struct column *c = flow_find_column(f, name);
    if (!c) {
        flow_set_column(
            r, f, (struct column){ name, field->type, .is_original = true, .min = field->min, .max = field->max });
        c = &f->columns[f->ncolumns - 1];
    }
    struct trend *trend = &trends[c - f->columns];
    trend->has_risen |= field->nrises >= COUNTER_RISES_MIN;
    trend->has_fallen |= field->nfalls > 0;
    c->type = c->type == field->type ? c->type : KAP_MISSING;
    c->has_range = c->type == KAP_INT || c->type == KAP_FLOAT;
    c->min = KAP_MIN(c->min, field->min);
    c->max = KAP_MAX(c->max, field->max);
}

/* Sets the columns to the fields and tags of the flow's series. The flow becomes unknown if they are too many. */
static void collect_columns(struct review *r, struct flow *f)
{
    struct trend trends[KAP_SURVEY_FIELDS_MAX] = { 0 };
    f->columns = NULL;
    f->ncolumns = 0;
    for (size_t i = 0; i < f->nseries; i++) {
        const struct kap_surveyed_series *s = f->series[i];
        for (size_t k = 0; k < s->nfields && f->ncolumns < KAP_SURVEY_FIELDS_MAX; k++)
            merge_field(r, f, &s->fields[k], trends);
        for (size_t k = 0; k < s->tags->n && f->ncolumns < KAP_SURVEY_FIELDS_MAX; k++)
            flow_set_column(
                r, f,
                (struct column){ kap_sym_str(s->tags->v[k].key), KAP_STRING, .is_tag = true, .is_original = true });
    }
    for (size_t i = 0; i < f->ncolumns; i++) {
        struct column *c = &f->columns[i];
        if (c->has_range && is_percentage(c))
            c->quantity = QUANTITY_PERCENT;
        else if (trends[i].has_risen && !trends[i].has_fallen &&
                 (c->type == KAP_INT || kap_str_has_suffix(c->name, KAP_STR("_total"))))
            c->quantity = QUANTITY_COUNTER;
    }
    f->is_known = f->nseries > 0 && f->ncolumns < KAP_SURVEY_FIELDS_MAX;
}

/* --- The measurement --- */

static bool reads_database(const struct kap_graph_node *node, const struct kap_surveyed_measurement *m)
{
    const struct kap_from *from = node->config;
    if ((from->database.n && !kap_str_eq(from->database, m->db)) ||
        (from->retention_policy.n && !kap_str_eq(from->retention_policy, m->rp)))
        return false;
    for (size_t i = 0; i < node->graph->ndbrps; i++)
        if (kap_str_eq(node->graph->dbrps[i].db, m->db) && kap_str_eq(node->graph->dbrps[i].rp, m->rp))
            return true;
    return false;
}

/* A rule may be defined before its data arrive, so this gives a hint only if it finds what was probably meant. The
 * problem NoData reports the other cases. */
static void suggest_measurement(struct review *r, const struct kap_survey *survey, struct kap_str name)
{
    for (size_t i = 0; i < survey->n; i++) {
        const struct kap_surveyed_measurement *m = survey->measurements[i];
        if (kap_str_eq(m->name, name))
            review_add_hint(r, NULL, "no-data",
                            "the points of '%s' arrive in \"%s\".\"%s\", which the task does not read", name.p, m->db.p,
                            m->rp.p);
        else if (validation_is_misspelling(name.p, m->name.p) && reads_database(r->node, m))
            review_add_hint(r, NULL, "no-data", "no recent point has the measurement '%s', did you mean '%s'?", name.p,
                            m->name.p);
    }
}

void flow_select_source(struct review *r, struct flow *f)
{
    const struct kap_survey *survey = r->v->site->survey;
    const struct kap_from *from = r->node->config;
    const size_t max = SERIES_MIN + SERIES_BUDGET / (json_object_size(json_object_get(r->v->proposal, "tasks")) + 1);
    *f = (struct flow){ .has_single_series = true, .is_rare = from->is_rare };
    if (!survey || !from->measurement.n || !r->node->graph->ndbrps || r->node->parents[0]->type != &kap_node_stream)
        return;
    for (size_t i = 0; i < survey->n; i++) {
        const struct kap_surveyed_measurement *m = survey->measurements[i];
        if (!kap_str_eq(m->name, from->measurement) || !reads_database(r->node, m))
            continue;
        f->is_partial |= survey->is_partial || m->is_partial || f->nseries + m->nseries > max;
        for (size_t k = 0; k < m->nseries && f->nseries < max; k++) {
            f->series = KAP_ARENA_GROW(r->arena, f->series, f->nseries);
            f->series[f->nseries++] = m->series[k];
        }
    }
    if (f->nseries == 0 && !from->is_rare && !survey->is_partial)
        suggest_measurement(r, survey, kap_arena_str(r->arena, from->measurement));
    collect_columns(r, f);
}

/* --- Conditions --- */

/* Returns the first tag that the lambda reads, or NULL unless it depends on nothing but the tags of the series. */
static const struct kap_sym *find_tested_tag(const struct flow *f, const struct kap_lambda *lambda)
{
    const struct kap_sym *const *names;
    const size_t n = kap_lambda_refs(lambda, &names);
    for (size_t i = 0; i < n; i++) {
        const struct column *c = flow_find_column(f, kap_sym_str(names[i]));
        if (!c || !c->is_tag || !c->is_original)
            return NULL;
    }
    return n && kap_lambda_pure(lambda) ? names[0] : NULL;
}

static void report_empty_selection(struct review *r, const struct flow *f, const struct kap_expr *condition,
                                   const struct kap_sym *tag)
{
    KAP_AUTO_BUF struct kap_buf list = { 0 };
    const struct kap_strings values = flow_list_values(r, f, kap_sym_str(tag), LISTED_VALUES_MAX);
    for (size_t i = 0; i < values.n; i++)
        kap_buf_addf(&list, "%s'%s'", i ? ", " : "", values.v[i].p);
    review_add_hint(
        r, condition, "no-data",
        "no recent point fulfils %s; \"%s\" has values such as %s. If that is expected, add rare() to from()",
        review_format_expression(r, condition), tag->s, kap_buf_str(&list).p);
}

static void filter_by_tags(struct review *r, struct flow *f, struct kap_lambda *lambda, const struct kap_sym *tag)
{
    const struct kap_surveyed_series **kept = KAP_ARENA_ARRAY(r->arena, const struct kap_surveyed_series *, f->nseries);
    size_t n = 0;
    for (size_t i = 0; i < f->nseries; i++) {
        const struct kap_lambda_env env = { .tags = f->series[i]->tags, .scratch = r->arena };
        struct kap_error ignored;
        bool is_true = false;
        if (kap_lambda_eval_bool(lambda, NULL, &env, &is_true, &ignored) == KAP_OK && is_true)
            kept[n++] = f->series[i];
    }
    /* An earlier hint, such as that about a misspelt value, has the better explanation. */
    if (n == 0 && !f->is_partial && !f->is_rare && json_array_size(r->v->findings) == r->first_hint)
        report_empty_selection(r, f, kap_lambda_expr(lambda), tag);
    f->series = kept;
    f->nseries = n;
    f->is_known = n > 0;
    if (r->node->type == &kap_node_from)
        collect_columns(r, f);
}

void flow_filter_series(struct review *r, struct flow *f, const struct kap_expr *condition)
{
    struct kap_lambda *lambda = NULL;
    struct kap_error ignored;
    if (condition->op == KAP_OP_AND) {
        flow_filter_series(r, f, condition->left);
        flow_filter_series(r, f, condition->right);
    } else if (f->is_known && kap_lambda_borrow(condition, NULL, &lambda, &ignored) == KAP_OK) {
        const struct kap_sym *tag = find_tested_tag(f, lambda);
        if (tag)
            filter_by_tags(r, f, lambda, tag);
        else if (condition->kind == KAP_EXPR_BINARY)
            f->value_filter = condition;
        kap_lambda_free(lambda);
    }
}
