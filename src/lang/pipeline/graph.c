/* Builds, sorts, checks and frees the graph of a task's nodes, which graph.h explains. Nodes live in the graph's arena.
 * The arrays of nodes, parents, children and handlers are on the heap, because they grow. A second arena, the "draft",
 * holds what a running task does not need. kap_graph_settle() frees it, after computing each node's lineage, the hash
 * that matches saved states to nodes. */
#include "lang/pipeline/graph.h"

#include "lang/pipeline/handler.h"
#include "lang/pipeline/json.h"
#include "base/containers/buf.h"
#include "base/memory/mem.h"

#include <ctype.h>

/* Default size of a new graph's arena. */
enum { DEFAULT_ARENA_BYTES = 1024 };

/* An entry in a list of objects that are freed with the graph or with its draft arena. */
struct kap_graph_owned {
    struct kap_graph_owned *next;
    void *p;
    void (*free_fn)(void *p);
};

struct kap_graph *kap_graph_new(enum kap_task_type type)
{
    return kap_graph_new_for(type, DEFAULT_ARENA_BYTES);
}

struct kap_graph *kap_graph_new_for(enum kap_task_type type, size_t bytes)
{
    struct kap_graph *g = KAP_NEW(struct kap_graph);
    g->type = type;
    g->arena = kap_arena_new_for(bytes);
    g->draft = kap_arena_new();
    g->refs = 1;
    return g;
}

struct kap_graph *kap_graph_ref(struct kap_graph *g)
{
    __atomic_fetch_add(&g->refs, 1, __ATOMIC_RELAXED);
    return g;
}

void kap_graph_set_dbrps(struct kap_graph *g, const struct kap_dbrp *dbrps, size_t n)
{
    g->dbrps = KAP_ARENA_ARRAY(g->arena, struct kap_dbrp, n);
    g->ndbrps = n;
    for (size_t i = 0; i < n; i++)
        g->dbrps[i] = (struct kap_dbrp){ kap_arena_str(g->arena, dbrps[i].db), kap_arena_str(g->arena, dbrps[i].rp) };
}

static void free_owned(struct kap_graph_owned **list)
{
    for (struct kap_graph_owned *o = KAP_STEAL(*list), *next; o; o = next) {
        next = o->next;
        o->free_fn(o->p);
        kap_free(o);
    }
}

/* Frees the draft, which is the memory that a running task does not need. */
static void free_draft(struct kap_graph *g)
{
    free_owned(&g->owned_by_draft);
    kap_arena_free(KAP_STEAL(g->draft));
}

void kap_graph_unref(struct kap_graph *g)
{
    if (!g || __atomic_sub_fetch(&g->refs, 1, __ATOMIC_ACQ_REL) != 0)
        return;
    free_draft(g);
    free_owned(&g->owned);
    for (size_t i = 0; i < g->n; i++) {
        kap_free(g->nodes[i]->parents);
        kap_free(g->nodes[i]->children);
        kap_free(g->nodes[i]->handlers);
    }
    kap_free(g->nodes);
    kap_arena_free(g->arena);
    kap_free(g);
}

/* Adds `p` to a list of owned objects. */
static void add_owned(struct kap_graph_owned **list, void *p, void (*free_fn)(void *p))
{
    struct kap_graph_owned *o = KAP_NEW(struct kap_graph_owned);
    *o = (struct kap_graph_owned){ .next = *list, .p = p, .free_fn = free_fn };
    *list = o;
}

void kap_graph_own(struct kap_graph *g, void *p, void (*free_fn)(void *p))
{
    add_owned(&g->owned, p, free_fn);
}

void kap_graph_own_draft(struct kap_graph *g, void *p, void (*free_fn)(void *p))
{
    add_owned(&g->owned_by_draft, p, free_fn);
}

/* Unlinks the recorded calls that live in the draft arena. Only those that set options of a user-defined function
 * remain. */
static void drop_draft_calls(struct kap_graph_node *n)
{
    struct kap_graph_call **at = &n->calls;
    for (struct kap_graph_call *c = n->calls; c; c = c->next) {
        if (!c->prop || c->prop->kind != KAP_PROP_VALUES)
            continue;
        *at = c;
        at = &c->next;
    }
    *at = NULL;
    n->calls_end = at;
}

void kap_graph_settle(struct kap_graph *g)
{
    if (!g->draft)
        return;
    kap_graph_compute_lineages(g);
    for (size_t i = 0; i < g->n; i++)
        drop_draft_calls(g->nodes[i]);
    free_draft(g);
}

void kap_graph_add_type_name(struct kap_buf *b, const struct kap_node_type *type)
{
    kap_buf_adds(b, "*pipeline.");
    if (type->shown) {
        kap_buf_adds(b, type->shown);
        return;
    }
    const char *name = type->name ? type->name : type->kind;
    kap_buf_addc(b, (char)toupper((unsigned char)name[0]));
    kap_buf_adds(b, name + 1);
    kap_buf_adds(b, "Node");
}

/* Gives the node the next free ID, and the name that goes with it. */
static void assign_node_id(struct kap_graph_node *n)
{
    n->id = n->graph->next_id++;
    n->name = kap_arena_printf(n->graph->arena, "%s%d", n->type->kind, n->id);
}

/* Appends `node` to an array. No capacity is stored: the array is doubled whenever its length is 0 or a power of
 * two. */
static void append_node(struct kap_graph_node ***list, size_t *n, struct kap_graph_node *node)
{
    if ((*n & (*n - 1)) == 0)
        *list = kap_realloc(*list, (*n ? *n * 2 : 1) * sizeof(struct kap_graph_node *));
    (*list)[(*n)++] = node;
}

static const char *edge_name(enum kap_edge e)
{
    return e == KAP_EDGE_STREAM ? "stream" : e == KAP_EDGE_BATCH ? "batch" : "noedge";
}

/* Fails if a node of `type` does not accept the kind of data (stream or batch) that `parent` emits. */
static enum kap_status check_edge(const struct kap_graph_node *parent, const struct kap_node_type *type,
                                  struct kap_error *err)
{
    if (type->wants == KAP_EDGE_ANY || type->wants == KAP_EDGE_SAME || type->wants == parent->edge ||
        parent->edge == KAP_EDGE_ANY)
        return KAP_OK;
    const char *name = type->name ? type->name : type->kind;
    return kap_fail(err, KAP_EINVAL, "cannot %c%s %s edge", toupper((unsigned char)name[0]), name + 1,
                    edge_name(parent->edge));
}

enum kap_status kap_graph_check_size(size_t nodes, struct kap_error *err)
{
    return nodes <= KAP_GRAPH_NODES ? KAP_OK
                                    : kap_fail(err, KAP_ELIMIT, "more than %d nodes in one task", KAP_GRAPH_NODES);
}

enum kap_status kap_graph_add(struct kap_graph *g, struct kap_graph_node *parent, const struct kap_node_type *type,
                              struct kap_graph_node **ret, struct kap_error *err)
{
    KAP_TRY(kap_graph_check_size(g->n + 1, err));
    if (parent)
        KAP_TRY(check_edge(parent, type, err));
    struct kap_graph_node *n = KAP_ARENA_NEW(g->arena, struct kap_graph_node);
    n->type = type;
    n->graph = g;
    n->calls_end = &n->calls;
    n->config = kap_arena_alloc(g->arena, type->config_size ? type->config_size : 1);
    if (type->init)
        type->init(n->config);
    n->edge = type->provides;
    if (type->provides == KAP_EDGE_SAME || type->provides == KAP_EDGE_ANY)
        n->edge = parent ? parent->edge : KAP_EDGE_NONE;
    n->index = g->n;
    append_node(&g->nodes, &g->n, n);
    if (parent)
        KAP_TRY(kap_graph_link(parent, n, err));
    else
        assign_node_id(n);
    *ret = n;
    return KAP_OK;
}

enum kap_status kap_graph_link(struct kap_graph_node *parent, struct kap_graph_node *child, struct kap_error *err)
{
    if (child->nchildren) /* Only a node without children gets parents, which rules out cycles. */
        return kap_fail(err, KAP_ESTATE, "node %s has children, it cannot get another parent", child->name);
    append_node(&parent->children, &parent->nchildren, child);
    append_node(&child->parents, &child->nparents, parent);
    assign_node_id(child);
    return KAP_OK;
}

struct kap_graph_handler *kap_graph_add_handler(struct kap_graph_node *node, const struct kap_handler_type *type)
{
    struct kap_arena *a = node->graph->arena;
    if ((node->nhandlers & (node->nhandlers - 1)) == 0)
        node->handlers = kap_realloc(node->handlers,
                                     (node->nhandlers ? node->nhandlers * 2 : 1) * sizeof(struct kap_graph_handler));
    struct kap_graph_handler *h = &node->handlers[node->nhandlers++];
    h->type = type;
    h->options = kap_arena_alloc(a, type->options_size ? type->options_size : 1);
    if (type->init)
        type->init(h->options);
    return h;
}

/* One frame of the stack for a depth-first search. */
struct visit_frame {
    const struct kap_graph_node *node;
    size_t next_child;
};

/* Appends the unseen nodes from `root` downwards to `out`, children before parents, and returns the new length of
 * `out`. It is iterative, because a chain may have thousands of nodes. `seen` is a separate array, because the graph is
 * read-only. */
static size_t add_in_postorder(const struct kap_graph_node *root, bool *seen, struct visit_frame *stack,
                               const struct kap_graph_node **out, size_t nout)
{
    size_t depth = 0;
    stack[depth++] = (struct visit_frame){ root, 0 };
    seen[root->index] = true;
    while (depth > 0) {
        struct visit_frame *v = &stack[depth - 1];
        if (v->next_child == v->node->nchildren) {
            out[nout++] = v->node;
            depth--;
            continue;
        }
        const struct kap_graph_node *child = v->node->children[v->next_child++];
        if (seen[child->index])
            continue;
        seen[child->index] = true;
        stack[depth++] = (struct visit_frame){ child, 0 };
    }
    return nout;
}

const struct kap_graph_node **kap_graph_sorted(const struct kap_graph *g)
{
    const struct kap_graph_node **out = KAP_ARRAY(const struct kap_graph_node *, g->n + 1);
    KAP_AUTO_FREE bool *seen = KAP_ARRAY(bool, g->n + 1);
    KAP_AUTO_FREE struct visit_frame *stack = KAP_ARRAY(struct visit_frame, g->n + 1);
    size_t n = 0;
    for (size_t i = g->n; i-- > 0;) { /* Start with the last root, as the whole list is reversed below. */
        if (g->nodes[i]->nparents == 0)
            n = add_in_postorder(g->nodes[i], seen, stack, out, n);
    }
    for (size_t i = 0; i < n / 2; i++) {
        const struct kap_graph_node *swap = out[i];
        out[i] = out[n - 1 - i];
        out[n - 1 - i] = swap;
    }
    return out;
}

enum kap_status kap_graph_check(const struct kap_graph *g, const struct kap_graph_node **failed, struct kap_error *err)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < g->n && st == KAP_OK; i++) {
        if (sorted[i]->type->check)
            st = sorted[i]->type->check(sorted[i], err);
        if (st != KAP_OK && failed)
            *failed = sorted[i];
    }
    return st;
}

const struct kap_node_type *kap_registry_find_kind(const struct kap_registry *r, const char *kind)
{
    for (const struct kap_node_type *const *t = r->nodes; *t; t++) {
        if (strcmp((*t)->kind, kind) == 0)
            return *t;
    }
    return NULL;
}
