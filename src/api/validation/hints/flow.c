/* Models what each kind of node does to the fields and tags of its input (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/sources/from.h"
#include "stream/nodes/sources/query.h"

struct column *flow_find_column(const struct flow *f, struct kap_str name)
{
    for (size_t i = 0; i < f->ncolumns; i++)
        if (kap_str_eq(f->columns[i].name, name))
            return &f->columns[i];
    return NULL;
}

void flow_set_column(struct review *r, struct flow *f, struct column column)
{
    struct column *existing = flow_find_column(f, column.name);
    if (existing) {
        *existing = column;
    } else if (f->ncolumns < KAP_SURVEY_FIELDS_MAX) {
        f->columns = KAP_ARENA_GROW(r->arena, f->columns, f->ncolumns);
        f->columns[f->ncolumns++] = column;
    } else {
        f->is_known = false;
    }
}

static void remove_column(struct flow *f, struct column *c)
{
    if (c)
        *c = f->columns[--f->ncolumns];
}

/* Leaves only the tags of the group, as in the result of an aggregate. */
static void reduce_to_group(struct flow *f)
{
    for (size_t i = f->ncolumns; i-- > 0;)
        if (!f->columns[i].is_tag || !flow_is_grouped_by(f, f->columns[i].name))
            remove_column(f, &f->columns[i]);
    f->has_single_series = false;
    f->value_filter = NULL;
}

static bool is_text_argument(const struct kap_arg *arg)
{
    return arg->kind == KAP_ARG_VALUE && arg->value.type == KAP_STRING;
}

/* --- Selecting and grouping --- */

static void apply_condition(void *review, const struct kap_expr *e)
{
    struct review *r = review;
    struct flow *f = &r->flows[r->node->index];
    (void)review_check_expression(r, f, e);
    if (r->node->type == &kap_node_from || r->node->type == &kap_node_where)
        flow_filter_series(r, f, e);
    else if (r->node->type != &kap_node_alert)
        review_check_limits(r, f, e, false);
}

static void apply_conditions(struct review *r, struct flow *f)
{
    r->node->type->run->expressions(r->node, apply_condition, r);
}

/* Returns whether a node of the task may set the tag, which moves points into the groups of its values. */
static bool is_tag_set_later(const struct kap_graph *g, struct kap_str tag)
{
    for (size_t i = 0; i < g->n; i++)
        for (const struct kap_graph_call *c = review_find_call(g->nodes[i], "tag"); c; c = c->next)
            if (c->nargs == 2 && is_text_argument(c->args) && kap_str_eq(c->args[0].value.s, tag))
                return true;
    return false;
}

static void apply_grouping(struct review *r, struct flow *f, const struct kap_group_by *by)
{
    f->grouping = by;
    for (size_t i = 0; i < by->names.n; i++) {
        const struct kap_str name = by->names.v[i];
        if (kap_str_is(name, "*")) {
            review_add_hint(r, NULL, "groups", "groupBy('*') means a tag named *; for all tags, write groupBy(*)");
            f->is_known = false;
        }
        if (!f->is_known || is_tag_set_later(r->node->graph, name))
            continue;
        const struct column *c = review_require_column(r, f, NULL, "tag", name);
        if (c && !c->is_tag && c->type != KAP_MISSING) /* isPresent() may name a tag that no point has yet. */
            review_add_hint(r, NULL, "groups", "\"%.*s\" is a field, and groupBy() takes only tags", KAP_STR_ARG(name));
    }
}

/* --- Computing --- */

/* Returns the field that the node computes with. Its type is unknown if it is missing or unsuitable. */
static struct column require_field(struct review *r, struct flow *f, struct kap_str name, bool needs_number)
{
    const struct column *c = review_require_column(r, f, NULL, "field", name);
    if (c && c->is_tag)
        review_add_hint(r, NULL, "types", "\"%.*s\" is a tag, and %s() takes only fields", KAP_STR_ARG(name),
                        r->node->type->name);
    else if (c && needs_number && (c->type == KAP_STRING || c->type == KAP_BOOL))
        review_add_hint(r, NULL, "types", "\"%.*s\" is a %s, and %s() needs a number", KAP_STR_ARG(name),
                        kap_type_name(c->type), r->node->type->name);
    else if (c)
        return *c;
    return (struct column){ 0 };
}

static const struct function {
    const struct kap_node_type *node;
    /* The type of the result, or KAP_MISSING if it is that of the input. */
    enum kap_type type;
    /* The result lies within the range of the input. */
    bool keeps_range;
    /* The result is one of the input points, with its other fields and tags. */
    bool is_selector;
    bool takes_any_type;
} functions[] = {
    { &kap_node_count_field, KAP_INT, .takes_any_type = true },
    { &kap_node_elapsed, KAP_INT, .takes_any_type = true },
    { &kap_node_sum },
    { &kap_node_spread },
    { &kap_node_difference },
    { &kap_node_cumulative_sum },
    { &kap_node_stddev, KAP_FLOAT },
    { &kap_node_mean, KAP_FLOAT, .keeps_range = true },
    { &kap_node_median, KAP_FLOAT, .keeps_range = true },
    { &kap_node_moving_average, KAP_FLOAT, .keeps_range = true },
    { &kap_node_min, .keeps_range = true, .is_selector = true },
    { &kap_node_max, .keeps_range = true, .is_selector = true },
    { &kap_node_percentile, .keeps_range = true, .is_selector = true },
    { &kap_node_first, .keeps_range = true, .is_selector = true, .takes_any_type = true },
    { &kap_node_last, .keeps_range = true, .is_selector = true, .takes_any_type = true },
};

static void apply_function(struct review *r, struct flow *f, const struct function *function)
{
    const struct kap_reduce_config *config = r->node->config;
    const struct column input = require_field(r, f, config->field, !function->takes_any_type);
    struct column result = function->keeps_range ? input : (struct column){ 0 };
    result.name = config->as;
    result.type = function->type == KAP_MISSING ? input.type : function->type;
    result.is_original = false;
    f->has_single_series = false;
    if (!function->is_selector)
        reduce_to_group(f);
    flow_set_column(r, f, result);
}

static void apply_derivative(struct review *r, struct flow *f)
{
    const struct kap_graph_call *call = review_find_call(r->node, NULL);
    const struct kap_strings as = kap_graph_node_get_texts(r->node, "as");
    /* The derivative within a deadman has no call. */
    const struct kap_str field = call && call->nargs && is_text_argument(call->args) ? call->args[0].value.s
                                                                                     : KAP_STR("emitted");
    (void)require_field(r, f, field, true);
    flow_set_column(r, f, (struct column){ as.n ? as.v[0] : field, KAP_FLOAT });
}

static void apply_state_tracking(struct review *r, struct flow *f)
{
    const struct kap_str *as = review_get_property(r, "as");
    apply_conditions(r, f);
    flow_set_column(r, f, (struct column){ *as, r->node->type == &kap_node_state_count ? KAP_INT : KAP_FLOAT });
}

static bool is_kept_by_eval(const struct kap_graph_node *eval, struct kap_str field)
{
    const struct kap_graph_call *keep = review_find_call(eval, "keep");
    if (!keep)
        return validation_has_name(kap_graph_node_get_texts(eval, "as"), field);
    for (const struct kap_graph_call *c = keep; c; c = c->next)
        for (size_t i = 0; c->prop == keep->prop && i < c->nargs; i++)
            if (!is_text_argument(&c->args[i]) || kap_str_eq(c->args[i].value.s, field))
                return true;
    return keep->nargs == 0;
}

static void apply_eval(struct review *r, struct flow *f)
{
    const struct kap_graph_call *call = review_find_call(r->node, NULL);
    const struct kap_strings as = kap_graph_node_get_texts(r->node, "as");
    f->is_known = call && call->nargs == as.n;
    for (size_t i = 0; call && i < as.n && f->is_known; i++) {
        struct column result = { 0 };
        if (call->args[i].kind == KAP_ARG_LAMBDA)
            result = review_check_expression(r, f, call->args[i].lambda);
        result.name = as.v[i];
        result.is_tag = validation_has_name(kap_graph_node_get_texts(r->node, "tags"), as.v[i]);
        result.is_original = false;
        flow_set_column(r, f, result);
    }
    for (size_t i = f->ncolumns; i-- > 0;)
        if (!f->columns[i].is_tag && !is_kept_by_eval(r->node, f->columns[i].name))
            remove_column(f, &f->columns[i]);
}

/* Applies the properties field() and tag() of default() and sideload(). */
static void apply_defaults(struct review *r, struct flow *f)
{
    for (const struct kap_graph_call *c = r->node->calls; c; c = c->next) {
        const struct kap_str property = kap_str(c->prop ? c->prop->name : "");
        const bool is_tag = kap_str_is(property, "tag");
        if (!(is_tag || kap_str_is(property, "field")) || c->nargs != 2 || !is_text_argument(c->args))
            continue;
        const struct column *existing = flow_find_column(f, c->args[0].value.s);
        const enum kap_type type = c->args[1].value.type;
        flow_set_column(
            r, f,
            (struct column){ c->args[0].value.s, existing && existing->type != type ? KAP_MISSING : type, is_tag });
    }
}

static void apply_stats(struct review *r, struct flow *f)
{
    reduce_to_group(f);
    flow_set_column(r, f, (struct column){ KAP_STR("emitted"), KAP_INT });
}

static void apply_join(struct review *r, struct flow *f)
{
    const struct kap_strings as = kap_graph_node_get_texts(r->node, "as");
    const struct kap_str *delimiter = review_get_property(r, "delimiter");
    reduce_to_group(f);
    f->is_known = as.n == r->node->nparents && !review_find_call(r->node, "on");
    for (size_t i = 0; i < as.n && f->is_known; i++) {
        const struct flow *side = &r->flows[r->node->parents[i]->index];
        f->is_known = side->is_known;
        f->is_partial |= side->is_partial;
        for (size_t k = 0; k < side->ncolumns; k++) {
            struct column c = side->columns[k];
            c.name = kap_str(kap_arena_printf(r->arena, "%.*s%.*s%.*s", KAP_STR_ARG(as.v[i]), KAP_STR_ARG(*delimiter),
                                              KAP_STR_ARG(c.name)));
            c.is_original = false;
            if (!c.is_tag)
                flow_set_column(r, f, c);
        }
    }
}

/* An alert node may add fields and tags to its output. */
static void apply_alert(struct review *r, struct flow *f)
{
    apply_conditions(r, f);
    f->is_known = false;
}

static void pass_through(struct review *r, struct flow *f)
{
}

/* Returns false if the effect of the current node is not modelled. */
static bool apply_model(struct review *r, struct flow *f)
{
    static const struct {
        const struct kap_node_type *node;
        void (*apply)(struct review *r, struct flow *f);
    } models[] = {
        { &kap_node_where, apply_conditions },
        { &kap_node_eval, apply_eval },
        { &kap_node_derivative, apply_derivative },
        { &kap_node_state_count, apply_state_tracking },
        { &kap_node_state_duration, apply_state_tracking },
        { &kap_node_default, apply_defaults },
        { &kap_node_sideload, apply_defaults },
        { &kap_node_stats, apply_stats },
        { &kap_node_join, apply_join },
        { &kap_node_alert, apply_alert },
        { &kap_node_window, pass_through },
        { &kap_node_shift, pass_through },
        { &kap_node_log, pass_through },
        { &kap_node_http_out, pass_through },
        { &kap_node_barrier, pass_through },
    };
    for (size_t i = 0; i < KAP_COUNT(models); i++) {
        if (models[i].node == r->node->type) {
            models[i].apply(r, f);
            return true;
        }
    }
    for (size_t i = 0; i < KAP_COUNT(functions); i++) {
        if (functions[i].node == r->node->type) {
            apply_function(r, f, &functions[i]);
            return true;
        }
    }
    return false;
}

void flow_apply_node(struct review *r, struct flow *f)
{
    const struct kap_node_type *type = r->node->type;
    if (type == &kap_node_from) {
        flow_select_source(r, f);
        apply_conditions(r, f);
        apply_grouping(r, f, &((const struct kap_from *)r->node->config)->group_by);
    } else if (type == &kap_node_group_by) {
        apply_grouping(r, f, r->node->config);
    } else if (type == &kap_node_query) {
        f->grouping = &((const struct kap_query *)r->node->config)->group_by;
    } else if (f->is_known && !apply_model(r, f)) {
        f->is_known = false;
    }
    if (type == &kap_node_delete || type == &kap_node_union || review_find_call(r->node, "on"))
        f->grouping = NULL;
}
