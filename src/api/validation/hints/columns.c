/* Keeps the columns of a flow, and looks up the names that a script reads in them (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "base/text/spelling.h"

enum { LISTED_NAMES_MAX = 12 };

static bool is_open(const struct column *c)
{
    return c->presence >= COLUMNS_UNSEEN;
}

static bool has_role(const struct column *c, enum role role)
{
    return role & (c->is_tag ? ROLE_TAG : ROLE_FIELD);
}

static struct column *find_entry(const struct flow *f, enum presence presence, enum role role, struct kap_str name)
{
    for (size_t i = 0; i < f->ncolumns; i++) {
        struct column *c = &f->columns[i];
        if (c->presence == presence && has_role(c, role) &&
            (is_open(c) ? c->name.n == 0 || kap_str_has_prefix(name, c->name) : kap_str_eq(name, c->name)))
            return c;
    }
    return NULL;
}

struct column *flow_find_column(const struct flow *f, struct kap_str name)
{
    return find_entry(f, COLUMN_PRESENT, ROLE_ANY, name);
}

bool flow_may_have(const struct flow *f, enum role role, struct kap_str name)
{
    return f->is_too_wide || find_entry(f, COLUMNS_UNKNOWN, role, name);
}

/* --- Changing the columns --- */

void flow_set_column(struct review *r, struct flow *f, struct column column)
{
    for (size_t i = 0; i < f->ncolumns; i++) {
        struct column *c = &f->columns[i];
        const bool is_same_kind = is_open(c) ? c->presence == column.presence && c->is_tag == column.is_tag
                                             : !is_open(&column);
        if (is_same_kind && kap_str_eq(c->name, column.name)) {
            *c = column;
            return;
        }
    }
    if (f->ncolumns < KAP_SURVEY_FIELDS_MAX) {
        f->columns = KAP_ARENA_GROW(r->arena, f->columns, f->ncolumns);
        f->columns[f->ncolumns++] = column;
    } else {
        f->is_too_wide = true;
    }
}

void flow_remove_column(struct review *r, struct flow *f, struct kap_str name, bool is_tag)
{
    const struct column *existing = flow_find_column(f, name);
    if (!existing || existing->is_tag == is_tag)
        flow_set_column(r, f,
                        (struct column){ name, .is_tag = is_tag, .presence = COLUMN_REMOVED, .remover = r->node });
}

void flow_forget_columns(struct review *r, struct flow *f)
{
    f->columns = NULL;
    f->ncolumns = 0;
    f->has_data = f->is_too_wide = false;
    f->value_filter = NULL;
    flow_set_column(r, f, (struct column){ KAP_STR(""), .presence = COLUMNS_UNKNOWN });
    flow_set_column(r, f, (struct column){ KAP_STR(""), .is_tag = true, .presence = COLUMNS_UNKNOWN });
}

/* Marks a present column as removed, and deletes an open entry. */
static void drop_entry(struct review *r, struct flow *f, struct column *c)
{
    if (is_open(c))
        *c = f->columns[--f->ncolumns];
    else if (c->presence == COLUMN_PRESENT)
        flow_remove_column(r, f, c->name, c->is_tag);
}

void flow_reduce_tags(struct review *r, struct flow *f)
{
    const struct kap_group_by *by = f->grouping;
    if (!by)
        return;
    for (size_t i = f->ncolumns; i-- > 0;) {
        struct column *c = &f->columns[i];
        if (c->is_tag && !(is_open(c) ? by->has_star : flow_is_grouped_by(f, c->name)))
            drop_entry(r, f, c);
    }
    for (size_t i = 0; i < by->names.n; i++)
        if (flow_is_grouped_by(f, by->names.v[i]) && !find_entry(f, COLUMN_PRESENT, ROLE_TAG, by->names.v[i]))
            flow_set_column(r, f, (struct column){ by->names.v[i], KAP_STRING, .is_tag = true });
    f->tags_reduced_by = by->has_star ? f->tags_reduced_by : r->node;
}

void flow_reduce_fields(struct review *r, struct flow *f, struct kap_strings kept)
{
    for (size_t i = f->ncolumns; i-- > 0;) {
        struct column *c = &f->columns[i];
        if (!c->is_tag && !c->is_optional && (is_open(c) || !validation_has_name(kept, c->name)))
            drop_entry(r, f, c);
    }
}

/* --- Missing names --- */

/* Returns the part of a name behind its last dot, which is the name without the prefixes of joins. */
static struct kap_str strip_prefixes(struct kap_str name)
{
    size_t start = name.n;
    while (start > 0 && name.p[start - 1] != '.')
        start--;
    return kap_strn(name.p + start, name.n - start);
}

/* How well a column explains a missing name, from worst to best. */
enum likeness { UNLIKE, BEGINS_ALIKE, MISSPELT, RENAMED, RENAMED_ON_SAME_SIDE };

static enum likeness compare_name(struct review *r, const struct column *c, const char *wanted)
{
    const char *name = kap_arena_str(r->arena, c->name).p;
    const struct kap_str end = strip_prefixes(kap_str(wanted));
    if (!c->is_tag && end.n && (kap_str_eq(end, strip_prefixes(c->name)) || kap_str_eq(end, c->source)))
        return strncmp(name, wanted, strcspn(name, ".") + 1) == 0 ? RENAMED_ON_SAME_SIDE : RENAMED;
    if (kap_is_misspelling(wanted, name))
        return MISSPELT;
    return c->is_tag && c->name.n > 3 && kap_str_has_prefix(kap_str(wanted), c->name) ? BEGINS_ALIKE : UNLIKE;
}

/* Returns the column that resembles `wanted` most, or NULL if none reaches the likeness `least`. */
static const struct column *find_similar_column(struct review *r, const struct flow *f, enum role role,
                                                const char *wanted, enum likeness least)
{
    const struct column *best = NULL;
    for (size_t i = 0; i < f->ncolumns; i++) {
        const struct column *c = &f->columns[i];
        const enum likeness likeness = c->presence == COLUMN_PRESENT && has_role(c, role) ? compare_name(r, c, wanted)
                                                                                          : UNLIKE;
        if (likeness >= least + (best != NULL)) {
            best = c;
            least = likeness;
        }
    }
    return best;
}

static void list_columns(struct kap_buf *out, const struct flow *f, enum role role)
{
    for (size_t i = 0, n = 0; i < f->ncolumns; i++) {
        const struct column *c = &f->columns[i];
        if (has_role(c, role) && c->name.n && c->presence != COLUMN_REMOVED && c->presence != COLUMNS_UNSEEN &&
            n++ < LISTED_NAMES_MAX)
            kap_buf_addf(out, "%s%.*s%s", n > 1 ? ", " : "; it has ", KAP_STR_ARG(c->name), is_open(c) ? "*" : "");
    }
}

static void report_missing(struct review *r, struct flow *f, const struct kap_expr *at, enum role role,
                           struct kap_str name, const struct column *similar)
{
    static const char *const roles[] = { [ROLE_FIELD] = "field", [ROLE_TAG] = "tag", [ROLE_ANY] = "field or tag" };
    KAP_AUTO_BUF struct kap_buf advice = { 0 };
    const struct column *removed = find_entry(f, COLUMN_REMOVED, role, name);
    const bool is_unseen = !removed && find_entry(f, COLUMNS_UNSEEN, role, name);
    const bool needs_group = !is_unseen && f->tags_reduced_by &&
                             (removed ? removed->is_tag && removed->remover == f->tags_reduced_by
                                      : role == ROLE_TAG && !similar);
    if (needs_group)
        kap_buf_addf(&advice, ", because %s() in line %d has only the tags of groupBy(); add '%.*s' there",
                     f->tags_reduced_by->type->name, f->tags_reduced_by->line, KAP_STR_ARG(name));
    else if (removed)
        kap_buf_addf(&advice, ", which %s() in line %d does not pass on", removed->remover->type->name,
                     removed->remover->line);
    if (similar && !needs_group)
        kap_buf_addf(&advice, ", did you mean \"%.*s\"?", KAP_STR_ARG(similar->name));
    else if (!needs_group)
        list_columns(&advice, f, role);
    review_add_hint(r, at, "no-data", "the %sinput of this node has no %s \"%.*s\"%s", is_unseen ? "recent " : "",
                    roles[role], KAP_STR_ARG(name), kap_buf_str(&advice).p);
    flow_forget_columns(r, f);
}

const struct column *review_require_column(struct review *r, struct flow *f, const struct kap_expr *at, enum role role,
                                           struct kap_str name)
{
    const struct column *found = flow_find_column(f, name);
    if (found || f->is_too_wide)
        return found;
    name = kap_arena_str(r->arena, name);
    const bool is_unknown = flow_may_have(f, role, name), is_unseen = find_entry(f, COLUMNS_UNSEEN, role, name);
    const struct column *similar = find_similar_column(r, f, role, name.p, is_unknown ? RENAMED : BEGINS_ALIKE);
    /* A name that can only be an unknown tag is more probably the field that it resembles. */
    const bool is_missing = is_unknown ? similar && !flow_may_have(f, ROLE_FIELD, name)
                                       : similar || !is_unseen || !(f->is_partial || f->is_rare);
    if (is_missing || find_entry(f, COLUMN_REMOVED, role, name)) {
        report_missing(r, f, at, role, name, similar);
        return NULL;
    }
    f->has_data = false;
    if (role != ROLE_ANY)
        flow_set_column(r, f, (struct column){ name, role == ROLE_TAG ? KAP_STRING : KAP_MISSING, role == ROLE_TAG });
    return NULL;
}

void review_allow_column(struct review *r, struct flow *f, const struct kap_expr *reference)
{
    const struct kap_str name = kap_arena_str(r->arena, reference->name);
    f->is_filtered = true;
    if (flow_find_column(f, name))
        return;
    const struct column *similar = find_similar_column(r, f, ROLE_ANY, name.p, MISSPELT);
    if (similar && compare_name(r, similar, name.p) == MISSPELT && !flow_may_have(f, ROLE_ANY, name))
        report_missing(r, f, reference, ROLE_ANY, name, similar);
    flow_set_column(r, f, (struct column){ name, .is_optional = true });
}
