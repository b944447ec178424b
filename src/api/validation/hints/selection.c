/* Finds the surveyed series that a rule selects, and gives a hint if it selects none (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "base/text/spelling.h"

enum {
    /* All tasks of a proposal together are compared with about this many series, but each with SERIES_MIN at least. */
    SERIES_BUDGET = 500000,
    SERIES_MIN = 50,
    /* A field counts as a counter if it has risen this often in a series, and has fallen in none. */
    COUNTER_RISES_MIN = 5,
    LISTED_VALUES_MAX = 5,
    FIXED_VALUES_MAX = 50,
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
    if (!c || c->is_optional) {
        flow_set_column(
            r, f, (struct column){ name, field->type, .is_original = true, .min = field->min, .max = field->max });
        c = flow_find_column(f, name);
    }
    c->shapes |= field->shapes;
    struct trend *trend = &trends[c - f->columns];
    trend->has_risen |= field->nrises >= COUNTER_RISES_MIN;
    trend->has_fallen |= field->nfalls > 0;
    c->type = c->type == field->type ? c->type : KAP_MISSING;
    c->has_range = c->type == KAP_INT || c->type == KAP_FLOAT;
    c->min = KAP_MIN(c->min, field->min);
    c->max = KAP_MAX(c->max, field->max);
}

/* Returns whether one of the series lacks the tag. */
static bool lacks_tag(const struct flow *f, struct kap_str tag)
{
    const struct kap_sym *key = kap_sym(tag);
    for (size_t i = 0; i < f->nseries; i++)
        if (!kap_tags_get(f->series[i]->tags, key))
            return true;
    return false;
}

/* Sets the columns to the fields and tags of the flow's series. They are unknown if there are none, or too many. */
static void collect_columns(struct review *r, struct flow *f)
{
    struct trend trends[KAP_SURVEY_FIELDS_MAX] = { 0 };
    uint64_t shapes = 0;
    for (size_t i = f->ncolumns; i-- > 0;)
        if (!f->columns[i].is_optional)
            f->columns[i] = f->columns[--f->ncolumns];
    flow_set_column(r, f, (struct column){ KAP_STR(""), .presence = COLUMNS_UNSEEN });
    flow_set_column(r, f, (struct column){ KAP_STR(""), .is_tag = true, .presence = COLUMNS_UNSEEN });
    for (size_t i = 0; i < f->nseries; i++) {
        const struct kap_surveyed_series *s = f->series[i];
        shapes |= s->shapes;
        for (size_t k = 0; k < s->nfields && f->ncolumns < KAP_SURVEY_FIELDS_MAX; k++)
            merge_field(r, f, &s->fields[k], trends);
        for (size_t k = 0; k < s->tags->n && f->ncolumns < KAP_SURVEY_FIELDS_MAX; k++)
            flow_set_column(
                r, f,
                (struct column){ kap_sym_str(s->tags->v[k].key), KAP_STRING, .is_tag = true, .is_original = true });
    }
    for (size_t i = 0; i < f->ncolumns; i++) {
        struct column *c = &f->columns[i];
        c->is_sparse = c->is_original && (c->is_tag ? lacks_tag(f, c->name) : c->shapes != shapes);
        if (c->has_range && is_percentage(c))
            c->quantity = QUANTITY_PERCENT;
        else if (trends[i].has_risen && !trends[i].has_fallen &&
                 (c->type == KAP_INT || kap_str_has_suffix(c->name, KAP_STR("_total"))))
            c->quantity = QUANTITY_COUNTER;
    }
    f->has_data = f->nseries > 0 && f->ncolumns < KAP_SURVEY_FIELDS_MAX;
    if (!f->has_data)
        flow_forget_columns(r, f);
}

/* --- The measurement --- */

static bool reads_database(const struct kap_graph_node *node, const struct kap_from *from,
                           const struct kap_surveyed_measurement *m)
{
    if ((from->database.n && !kap_str_eq(from->database, m->db)) ||
        (from->retention_policy.n && !kap_str_eq(from->retention_policy, m->rp)))
        return false;
    for (size_t i = 0; i < node->graph->ndbrps; i++)
        if (kap_str_eq(node->graph->dbrps[i].db, m->db) && kap_str_eq(node->graph->dbrps[i].rp, m->rp))
            return true;
    return false;
}

/* Returns the field of `m` that `name` stands for, as in cpu_usage_idle, cpu.usage_idle or usage_idle, or else NULL. */
static const char *find_named_field(const struct kap_surveyed_measurement *m, struct kap_str name)
{
    const bool has_prefix = name.n > m->name.n + 1 && kap_str_has_prefix(name, m->name) &&
                            (name.p[m->name.n] == '_' || name.p[m->name.n] == '.');
    const struct kap_str field = has_prefix ? kap_strn(name.p + m->name.n + 1, name.n - m->name.n - 1) : name;
    for (size_t i = 0; i < KAP_MIN(m->nseries, (size_t)SERIES_MIN); i++)
        for (size_t k = 0; k < m->series[i]->nfields; k++)
            if (kap_str_eq(kap_sym_str(m->series[i]->fields[k].key), field))
                return m->series[i]->fields[k].key->s;
    return NULL;
}

/* A rule may be defined before its data arrive, so this gives a hint only if it finds what was probably meant. The
 * problem NoData reports the other cases. */
static void suggest_measurement(struct review *r, const struct kap_survey *survey, const struct kap_from *from)
{
    const struct kap_str name = kap_arena_str(r->arena, from->measurement);
    for (size_t i = 0; i < survey->n; i++) {
        const struct kap_surveyed_measurement *m = survey->measurements[i];
        const char *field = reads_database(r->node, from, m) ? find_named_field(m, name) : NULL;
        /* A query may read a retention policy that is filled without the server. But "default" is usually copied from
         * examples for InfluxDB before 1.0. */
        if (kap_str_eq(m->name, name) &&
            (r->node->type == &kap_node_from || kap_str_is(from->retention_policy, "default")))
            review_add_hint(r, NULL, "no-data",
                            "the points of '%s' arrive in \"%s\".\"%s\", which the task does not read", name.p, m->db.p,
                            m->rp.p);
        else if (field)
            review_add_hint(r, NULL, "no-data",
                            "no recent point has the measurement '%s', did you mean the field \"%s\" of '%s'?", name.p,
                            field, m->name.p);
        else if (!kap_str_eq(m->name, name) && kap_is_misspelling(name.p, m->name.p) &&
                 reads_database(r->node, from, m))
            review_add_hint(r, NULL, "no-data", "no recent point has the measurement '%s', did you mean '%s'?", name.p,
                            m->name.p);
    }
}

void flow_select_source(struct review *r, struct flow *f, const struct kap_from *from)
{
    const struct kap_survey *survey = r->v->site->survey;
    const size_t max = SERIES_MIN + SERIES_BUDGET / (json_object_size(json_object_get(r->v->proposal, "tasks")) + 1);
    *f = (struct flow){ from->measurement, .has_single_series = true, .is_rare = from->is_rare };
    flow_forget_columns(r, f);
    if (!survey || !from->measurement.n || !r->node->graph->ndbrps || r->node->parents[0]->nparents > 0)
        return;
    for (size_t i = 0; i < survey->n; i++) {
        const struct kap_surveyed_measurement *m = survey->measurements[i];
        if (!kap_str_eq(m->name, from->measurement) || !reads_database(r->node, from, m))
            continue;
        f->is_partial |= survey->is_partial || m->is_partial || f->nseries + m->nseries > max;
        for (size_t k = 0; k < m->nseries && f->nseries < max; k++) {
            f->series = KAP_ARENA_GROW(r->arena, f->series, f->nseries);
            f->series[f->nseries++] = m->series[k];
        }
    }
    if (f->nseries == 0 && !from->is_rare && !survey->is_partial)
        suggest_measurement(r, survey, from);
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
    if (n == 0 && !f->is_partial && !f->is_rare && !review_has_hint(r))
        report_empty_selection(r, f, kap_lambda_expr(lambda), tag);
    f->series = kept;
    f->nseries = n;
    f->has_data = n > 0;
    if (r->node->type == &kap_node_where)
        f->is_filtered = true;
    if (r->node->type != &kap_node_where || n == 0)
        collect_columns(r, f);
}

const struct kap_str *flow_find_fixed_value(const struct flow *f, struct kap_str name)
{
    for (const struct fixed_value *fixed = f->fixed_values; fixed; fixed = fixed->next)
        if (kap_str_eq(fixed->name, name))
            return &fixed->text;
    return NULL;
}

static void note_fixed_value(struct review *r, struct flow *f, const struct kap_expr *condition)
{
    if (condition->op != KAP_OP_EQ || condition->left->kind != KAP_EXPR_REFERENCE ||
        condition->right->kind != KAP_EXPR_LITERAL || condition->right->value.type != KAP_STRING)
        return;
    const size_t n = f->fixed_values ? f->fixed_values->nfollowing + 1 : 0;
    if (n == FIXED_VALUES_MAX)
        return;
    struct fixed_value *fixed = KAP_ARENA_NEW(r->arena, struct fixed_value);
    *fixed = (struct fixed_value){ condition->left->name, condition->right->value.s, f->fixed_values, n };
    const struct kap_str *earlier = flow_find_fixed_value(f, fixed->name);
    if (earlier && !kap_str_eq(*earlier, fixed->text) && !review_has_hint(r))
        review_add_hint(r, condition, "limits",
                        "\"%.*s\" must be both '%.*s' and '%.*s', so no point passes; did you mean OR?",
                        KAP_STR_ARG(fixed->name), KAP_STR_ARG(*earlier), KAP_STR_ARG(fixed->text));
    f->fixed_values = fixed;
}

void flow_filter_series(struct review *r, struct flow *f, const struct kap_expr *condition)
{
    struct kap_lambda *lambda = NULL;
    struct kap_error ignored;
    struct threshold t;
    note_fixed_value(r, f, condition);
    const bool is_compiled = f->has_data && kap_lambda_borrow(condition, NULL, &lambda, &ignored) == KAP_OK;
    const struct kap_sym *tag = is_compiled ? find_tested_tag(f, lambda) : NULL;
    if (tag)
        filter_by_tags(r, f, lambda, tag);
    else if (condition->kind == KAP_EXPR_BINARY && (is_compiled || review_read_threshold(condition, &t)))
        f->value_filter = condition;
    f->is_filtered |= !tag && condition->kind != KAP_EXPR_LITERAL;
    if (is_compiled)
        kap_lambda_free(lambda);
}
