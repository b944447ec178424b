/* Models the nodes with several parents, and checks that the sides of a join have equal groups and times (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

static const struct flow *get_side(const struct review *r, size_t i)
{
    return &r->flows[r->node->parents[i]->index];
}

/* --- Groups --- */

/* Returns a tag that the groups of `a` have and those of `b` lack, or NULL if none is known. */
static const struct kap_str *find_extra_tag(const struct flow *a, const struct flow *b)
{
    static const struct kap_str star = { "*", 1 };
    for (const struct kap_str *tag = a->grouping->names.v; tag && tag < a->grouping->names.v + a->grouping->names.n;
         tag++)
        if (flow_is_grouped_by(a, *tag) && !flow_is_grouped_by(b, *tag))
            return tag;
    for (size_t i = 0; a->has_data && i < a->ncolumns; i++) {
        const struct column *c = &a->columns[i];
        if (c->presence == COLUMN_PRESENT && c->is_tag && !c->is_sparse && flow_is_grouped_by(a, c->name) &&
            (!flow_is_grouped_by(b, c->name) || (b->has_data && !flow_find_column(b, c->name))))
            return &c->name;
    }
    return a->grouping->has_star && !a->grouping->exclude.n && b->grouping->nargs == 0 ? &star : NULL;
}

/* Returns false after a hint. */
static bool check_groups(struct review *r, const struct flow *a, const struct flow *b)
{
    const struct kap_strings on = kap_graph_node_get_texts(r->node, "on");
    if (!a->grouping || !b->grouping)
        return true;
    for (size_t i = 0; i < on.n; i++) {
        if (!flow_is_grouped_by(a, on.v[i])) {
            review_add_hint(r, NULL, "groups", "on('%.*s') needs that tag in the groupBy() of each side of the join",
                            KAP_STR_ARG(on.v[i]));
            return false;
        }
    }
    const struct kap_str *extra = on.n ? NULL : find_extra_tag(a, b);
    if (extra) {
        review_add_hint(
            r, NULL, "groups",
            "only one side of the join is grouped by '%.*s', so no points match; group both alike, or use on()",
            KAP_STR_ARG(*extra));
        return false;
    }
    for (const struct fixed_value *fixed = a->fixed_values; fixed; fixed = fixed->next) {
        const struct kap_str *other = flow_find_fixed_value(b, fixed->name);
        const struct column *c = flow_find_column(a, fixed->name);
        if (other && !kap_str_eq(*other, fixed->text) && (!c || c->is_tag) && flow_is_grouped_by(a, fixed->name) &&
            flow_is_grouped_by(b, fixed->name) && (on.n == 0 || validation_has_name(on, fixed->name))) {
            review_add_hint(r, NULL, "groups",
                            "the sides of the join are grouped by '%.*s', which is '%.*s' in one and '%.*s' in the "
                            "other, so no points match; leave it out of groupBy()",
                            KAP_STR_ARG(fixed->name), KAP_STR_ARG(fixed->text), KAP_STR_ARG(*other));
            return false;
        }
    }
    return true;
}

/* --- Times --- */

static bool have_same_measurement(const struct timing *a, const struct timing *b)
{
    return a->rows->measurement.n && kap_str_eq(a->rows->measurement, b->rows->measurement);
}

/* Queries of different measurements may have different offsets just because one of them is written late. */
static void check_join_times(struct review *r, const struct timing *a, const struct timing *b)
{
    const int64_t tolerance_ns = review_get_number(r->node, "tolerance");
    const int64_t lag_ns = a->lag_ns - b->lag_ns, a_ns = a->rows->config->period_ns, b_ns = b->rows->config->period_ns;
    const bool has_single_rows = a->has_single_row && b->has_single_row;
    const enum row_time a_time = a->rows->row_time, b_time = b->rows->row_time;
    if (llabs(lag_ns) > tolerance_ns && have_same_measurement(a, b))
        review_add_hint(r, NULL, "intervals",
                        "the results of the two queries are dated %s apart, and a join matches equal times; shift() "
                        "each by its offset()",
                        review_format_duration(r, llabs(lag_ns)));
    else if (has_single_rows && (a_time != b_time || a_time == ROW_AT_ANY_POINT) && tolerance_ns < KAP_MAX(a_ns, b_ns))
        review_add_hint(r, NULL, "intervals",
                        "a lone last(), min() or max() is dated at its point, and other aggregates at the beginning of "
                        "the period, so the rows do not match; add align() and |last() to each side");
    else if (has_single_rows && a_time == ROW_AT_START && llabs(a_ns - b_ns) > tolerance_ns &&
             llabs(lag_ns) <= tolerance_ns)
        review_add_hint(r, NULL, "intervals",
                        "the rows are dated at the beginning of periods of %s and %s, so they never match; add |last() "
                        "to each side",
                        review_format_duration(r, a_ns), review_format_duration(r, b_ns));
    else if (a->rows->config->align != b->rows->config->align && a->every_ns && b->every_ns &&
             tolerance_ns < KAP_MIN(a->every_ns, b->every_ns) && !a->rows->bucket_ns)
        review_add_hint(r, NULL, "intervals",
                        "only one of the queries has align(), and a join matches equal times; add it to both");
}

/* Checks the usual ratio of errors to all requests, in which the query of `part` has no row while all is well. */
static void check_join_of_part(struct review *r, const struct timing *part, const struct timing *whole)
{
    const bool is_filled = part->rows->config->absent.fill != KAP_ABSENT_UNSET ||
                           kap_absent_default_for_counts(part->rows->node).fill != KAP_ABSENT_NONE;
    if (have_same_measurement(part, whole) && part->rows->summary.adds_points && part->rows->summary.has_filter &&
        !whole->rows->summary.has_filter && !is_filled && !review_find_call(r->node, "fill") &&
        review_has_below(r, r->node, &kap_node_alert))
        review_add_hint(r, NULL, "no-data",
                        "the query in line %d has no row if no point fulfils its WHERE, so the alert cannot recover "
                        "then; add fill(0) to the join",
                        (int)part->rows->node->line);
}

/* Agents round their timestamps, so series that have fractions of a second meet only if they are written together. */
static void check_written_times(struct review *r, const struct flow *a, const struct flow *b)
{
    if (!a->has_data || !b->has_data || b->is_partial || !a->timing.is_raw || !b->timing.is_raw ||
        review_get_number(r->node, "tolerance") > 0)
        return;
    const struct kap_surveyed_series *s = a->series[0];
    bool can_match = s->ntimes < 2 || s->first_ns % KAP_S == 0 || (s->last_ns - s->first_ns) % KAP_S == 0;
    for (size_t i = 0; i < b->nseries && a->timing.lag_ns == b->timing.lag_ns; i++)
        can_match |= b->series[i]->first_ns == s->first_ns || b->series[i]->last_ns == s->last_ns;
    if (!can_match)
        review_add_hint(r, NULL, "intervals",
                        "the recent points of the two sides have different times, so none match; add tolerance()");
}

static void check_sides(struct review *r, const struct flow *a, const struct flow *b)
{
    if (!check_groups(r, a, b) || !check_groups(r, b, a))
        return;
    check_written_times(r, a, b);
    if (!a->timing.rows || !b->timing.rows)
        return;
    check_join_times(r, &a->timing, &b->timing);
    check_join_of_part(r, &a->timing, &b->timing);
    check_join_of_part(r, &b->timing, &a->timing);
}

/* --- The output --- */

static bool contains_word(struct review *r, struct kap_str text, struct kap_str word)
{
    return word.n > 1 && strcasestr(kap_arena_str(r->arena, text).p, kap_arena_str(r->arena, word).p);
}

/* Returns whether a prefix contains the measurement of a side, or a value that its conditions demand. */
static bool is_named_after(struct review *r, struct kap_str prefix, const struct flow *side)
{
    for (const struct fixed_value *fixed = side->fixed_values; fixed; fixed = fixed->next)
        if (contains_word(r, prefix, fixed->text))
            return true;
    return contains_word(r, prefix, side->measurement);
}

static void check_prefixes(struct review *r, struct kap_strings as)
{
    const struct flow *a = get_side(r, 0), *b = get_side(r, r->node->nparents - 1);
    if (as.n == 2 && is_named_after(r, as.v[0], b) && is_named_after(r, as.v[1], a) && !is_named_after(r, as.v[0], a) &&
        !is_named_after(r, as.v[1], b))
        review_add_hint(r, NULL, "no-data",
                        "the first name in as() is for the node before |join; are '%.*s' and '%.*s' swapped?",
                        KAP_STR_ARG(as.v[0]), KAP_STR_ARG(as.v[1]));
}

static void add_prefixed_fields(struct review *r, struct flow *f, const struct flow *side, struct kap_str prefix)
{
    const struct kap_str *delimiter = review_get_property(r, "delimiter");
    for (size_t i = 0; i < side->ncolumns; i++) {
        struct column c = side->columns[i];
        if (c.is_tag)
            continue;
        c.name = kap_str(kap_arena_printf(r->arena, "%.*s%.*s%.*s", KAP_STR_ARG(prefix), KAP_STR_ARG(*delimiter),
                                          KAP_STR_ARG(c.name)));
        c.is_original = c.is_sparse = false;
        c.shapes = 0;
        flow_set_column(r, f, c);
    }
    f->has_data &= side->has_data;
    f->is_partial |= side->is_partial || side->is_rare;
    f->is_too_wide |= side->is_too_wide;
}

void flow_apply_join(struct review *r, struct flow *f)
{
    const struct kap_strings as = kap_graph_node_get_texts(r->node, "as");
    for (size_t i = 1; i < r->node->nparents; i++)
        check_sides(r, get_side(r, 0), get_side(r, i));
    check_prefixes(r, as);
    if (review_find_call(r->node, "on") || as.n != r->node->nparents) { /* The groups are those of any side. */
        flow_forget_columns(r, f);
        f->grouping = NULL;
    }
    flow_reduce_tags(r, f);
    for (size_t i = f->ncolumns; as.n == r->node->nparents && i-- > 0;)
        if (!f->columns[i].is_tag)
            f->columns[i] = f->columns[--f->ncolumns];
    for (size_t i = 0; as.n == r->node->nparents && i < as.n; i++)
        add_prefixed_fields(r, f, get_side(r, i), as.v[i]);
    f->has_single_series = false;
    f->value_filter = NULL;
}

/* Each side of a union is one kind of point, so that fields of different sides never meet. */
void flow_apply_union(struct review *r, struct flow *f)
{
    bool are_fields_known = r->node->nparents <= 64;
    *f = (struct flow){ 0 };
    for (size_t i = 0; i < r->node->nparents; i++) {
        const struct flow *side = get_side(r, i);
        for (const struct column *c = side->columns; c && c < side->columns + side->ncolumns; c++) {
            const struct column *other = c->presence == COLUMN_PRESENT ? flow_find_column(f, c->name) : NULL;
            are_fields_known &= c->is_tag || c->presence <= COLUMN_REMOVED;
            if (c->presence != COLUMN_REMOVED)
                flow_set_column(r, f,
                                (struct column){ c->name, other && other->type != c->type ? KAP_MISSING : c->type,
                                                 c->is_tag, c->presence,
                                                 .is_optional = c->is_optional || (other && other->is_tag != c->is_tag),
                                                 .shapes = (other ? other->shapes : 0) | UINT64_C(1) << (i % 64) });
        }
        f->is_partial |= side->is_partial || side->is_rare;
        f->is_too_wide |= side->is_too_wide;
    }
    f->is_filtered = !are_fields_known;
}
