/* Inspects a parsed template: searches its syntax tree, lists the named templates that it defines with {{define}}, and
 * finds {{template}} calls of names that it does not define.
 *
 * kap_template_find_node() and kap_template_find_undefined_call() (internal.h) return the first matching node, or NULL.
 * kap_template_has_undefined_call() (template.h) reports the name in such a call, and kap_template_list_defines()
 * returns the name and source of each definition. */
#include "base/memory/mem.h"
#include "lang/template/internal.h"

/* Returns the first matching node in the subtree `n`, or NULL. It does not follow {{template}} calls, which can be
 * recursive. */
static const struct kap_tnode *search_node(const struct kap_template *t, const struct kap_tnode *n,
                                           kap_tnode_test *matches)
{
    if (!n || matches(t, n))
        return n;
    const struct kap_tnode *parts[] = { n->pipe, n->kind == KAP_N_TEMPLATE ? NULL : n->body, n->otherwise };
    const struct kap_tnode *found = NULL;
    for (size_t i = 0; i < KAP_COUNT(parts) && !found; i++)
        found = search_node(t, parts[i], matches);
    for (size_t i = 0; i < n->nitems && !found; i++)
        found = search_node(t, n->items[i], matches);
    return found;
}

const struct kap_tnode *kap_template_find_node(const struct kap_template *t, kap_tnode_test *matches)
{
    const struct kap_tnode *found = search_node(t, t->root, matches);
    for (const struct kap_tdefine *d = t->defines; d && !found; d = d->next)
        found = search_node(t, d->body, matches);
    return found;
}

/* Returns true if the node is a {{template}} call of an undefined name. The template's own name counts as undefined:
 * Alertmanager's texts have no names, so {{template "title"}} in the text that we call "title" does not call that
 * text. */
static bool is_undefined_call(const struct kap_template *t, const struct kap_tnode *n)
{
    if (n->kind != KAP_N_TEMPLATE)
        return false;
    const struct kap_tnode *body = kap_template_find_body(t, n->text);
    return !body || body == t->root;
}

const struct kap_tnode *kap_template_find_undefined_call(const struct kap_template *t)
{
    return kap_template_find_node(t, is_undefined_call);
}

bool kap_template_has_undefined_call(const struct kap_template *t, struct kap_str *ret_name)
{
    const struct kap_tnode *call = kap_template_find_undefined_call(t);
    if (call)
        *ret_name = call->text;
    return call != NULL;
}

struct kap_template_define *kap_template_list_defines(const struct kap_template *t, struct kap_arena *a, size_t *ret_n)
{
    struct kap_template_define *v = NULL;
    *ret_n = 0;
    for (const struct kap_tdefine *d = t->defines; d; d = d->next) {
        KAP_AUTO_BUF struct kap_buf source = { 0 };
        kap_buf_adds(&source, "{{ define ");
        kap_t_quote(&source, d->name);
        kap_buf_addc(&source, ' ');
        kap_buf_add(&source, d->source);
        kap_buf_adds(&source, "end }}");
        v = KAP_ARENA_GROW(a, v, *ret_n);
        v[(*ret_n)++] = (struct kap_template_define){ kap_arena_str(a, d->name),
                                                      kap_arena_str(a, kap_buf_str(&source)) };
    }
    return v;
}
