/* Finds out which fields and tags (columns) a window has to store. For example, in `window()|mean('usage')` the window
 * keeps only the field `usage` of each point, which saves most of its memory.
 *
 * The list of stored fields is saved with the window's points. If the script is then edited to read another field,
 * that list shows that the saved points are of no use. columns.h describes the exported functions. */
#include "stream/runtime/columns.h"
#include "base/memory/mem.h"
#include "base/containers/sym.h"
#include "stream/runtime/node.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/snapshot.h"

enum { SNAPSHOT_VERSION = 1 };

/* --- Sets of columns --- */

void kap_columns_done(struct kap_columns *c)
{
    kap_free(c->names);
    *c = (struct kap_columns){ 0 };
}

bool kap_columns_has(const struct kap_columns *c, const struct kap_sym *name)
{
    if (c->all)
        return true;
    for (size_t i = 0; i < c->n; i++)
        if (c->names[i] == name)
            return true;
    return false;
}

void kap_columns_add(struct kap_columns *c, const struct kap_sym *name)
{
    if (kap_columns_has(c, name))
        return;
    KAP_GROW(c->names, c->cap, c->n + 1);
    c->names[c->n++] = name;
}

void kap_columns_add_expr(struct kap_columns *c, const struct kap_expr *e)
{
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return;
    if (e->kind == KAP_EXPR_REFERENCE) {
        kap_columns_add(c, kap_sym(e->name));
        c->tags = true;
    }
    kap_columns_add_expr(c, e->left);
    kap_columns_add_expr(c, e->right);
    for (size_t i = 0; i < e->nargs; i++)
        kap_columns_add_expr(c, e->args[i]);
}

/* Adds all columns of `more` to `c`. */
static void add_all(struct kap_columns *c, const struct kap_columns *more)
{
    c->all |= more->all;
    c->tags |= more->tags;
    for (size_t i = 0; i < more->n; i++)
        kap_columns_add(c, more->names[i]);
}

/* --- The columns that later nodes of the pipeline read --- */

void kap_columns_below(const struct kap_graph_node *node, struct kap_columns *c)
{
    /* The task's plan caches the result for the nodes that it has visited. */
    if (kap_plan(node)->columns_below) {
        add_all(c, kap_plan(node)->columns_below);
        return;
    }
    for (size_t i = 0; i < node->nchildren; i++) {
        const struct kap_graph_node *child = node->children[i];
        if (child->type->run && child->type->run->needed_columns)
            child->type->run->needed_columns(child, c);
        else
            c->all = c->tags = true; /* A node that does not declare its columns may read any. */
    }
}

void kap_columns_pass(const struct kap_graph_node *node, struct kap_columns *c, const struct kap_sym *made)
{
    struct kap_columns below = { 0 };
    kap_columns_below(node, &below);
    c->all |= below.all;
    c->tags |= below.tags;
    for (size_t i = 0; i < below.n; i++)
        if (below.names[i] != made)
            kap_columns_add(c, below.names[i]);
    kap_columns_done(&below);
}

/* --- The columns in the saved state of a window --- */

void kap_columns_save(const struct kap_columns *kept, struct kap_buf *out)
{
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_byte(&w, (uint8_t)kept->rank);
    kap_snap_sym(&w, kept->selected);
    kap_snap_u64(&w, kept->n);
    for (size_t i = 0; i < kept->n; i++)
        kap_snap_sym(&w, kept->names[i]);
    if (kept->fold != KAP_FOLD_NONE) {
        kap_snap_byte(&w, (uint8_t)kept->fold);
        kap_snap_sym(&w, kept->folded);
    }
}

/* Returns whether the saved window has points, or else the partial results that are needed. `r` is at the names. */
static bool has_needed_fold(const struct kap_columns *needed, struct kap_snap r)
{
    for (size_t left = kap_snap_get_count(&r); left > 0; left--)
        (void)kap_snap_get_sym(&r);
    if (r.in.n == 0)
        return true;
    const enum kap_fold fold = (enum kap_fold)kap_snap_get_byte(&r);
    return kap_snap_get_sym(&r) == needed->folded &&
           (needed->fold == fold || (needed->fold == KAP_FOLD_COUNT && fold == KAP_FOLD_SUM));
}

bool kap_columns_were_kept(const struct kap_columns *needed, struct kap_str saved)
{
    struct kap_snap r;
    if (saved.n == 0 || kap_snap_reader(&r, saved, SNAPSHOT_VERSION, NULL) != KAP_OK)
        return true;
    const enum kap_rank rank = (enum kap_rank)kap_snap_get_byte(&r);
    const struct kap_sym *selected = kap_snap_get_sym(&r);
    if (!has_needed_fold(needed, r))
        return false;
    /* A window before a selector such as max('usage') has stored all values of `usage`, but the other fields only of
     * the points that max() could pick. That suits the same selector, or a node that reads only `usage`. */
    if (selected && needed->all)
        return needed->selected == selected && needed->rank == rank;
    if (selected)
        return needed->n == 1 && needed->names[0] == selected;
    /* Otherwise one field in common is enough. The other needed names may be tags, or be read by a new branch of the
     * script, which must not cost the existing branches their points. */
    for (size_t left = kap_snap_get_count(&r); left > 0; left--) {
        const struct kap_sym *name = kap_snap_get_sym(&r);
        if (needed->selected ? name == needed->selected : kap_columns_has(needed, name))
            return true;
    }
    /* Without a common field, the points are only of use to nodes that read no field. */
    return !needed->all && needed->n == 0;
}
