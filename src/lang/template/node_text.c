#include "base/buf.h"
#include "lang/template/internal.h"

static void path_text(struct kap_buf *b, const struct kap_tnode *n)
{
    for (size_t i = 0; i < n->npath; i++)
        kap_buf_addf(b, ".%.*s", KAP_STR_ARG(n->path[i]));
}

static void items_text(struct kap_buf *b, const struct kap_tnode *n, const char *between)
{
    for (size_t i = 0; i < n->nitems; i++) {
        if (i > 0)
            kap_buf_adds(b, between);
        const bool parens = n->kind == KAP_N_COMMAND && n->items[i]->kind == KAP_N_PIPE;
        kap_buf_adds(b, parens ? "(" : "");
        kap_tnode_text(b, n->items[i]);
        kap_buf_adds(b, parens ? ")" : "");
    }
}

void kap_tnode_text(struct kap_buf *b, const struct kap_tnode *n)
{
    switch (n->kind) {
    case KAP_N_PIPE:
        for (size_t i = 0; i < n->ndecl; i++)
            kap_buf_addf(b, "%.*s%s", KAP_STR_ARG(n->decl[i]), i + 1 < n->ndecl ? ", " : n->assign ? " = " : " := ");
        items_text(b, n, " | ");
        return;
    case KAP_N_COMMAND: items_text(b, n, " "); return;
    case KAP_N_CHAIN:
        kap_buf_adds(b, n->pipe->kind == KAP_N_PIPE ? "(" : "");
        kap_tnode_text(b, n->pipe);
        kap_buf_adds(b, n->pipe->kind == KAP_N_PIPE ? ")" : "");
        path_text(b, n);
        return;
    case KAP_N_FIELD:
    case KAP_N_VARIABLE:
        kap_buf_add(b, n->text);
        path_text(b, n);
        return;
    case KAP_N_DOT: kap_buf_addc(b, '.'); return;
    case KAP_N_NIL: kap_buf_adds(b, "nil"); return;
    case KAP_N_TEMPLATE:
        kap_buf_adds(b, "{{template ");
        kap_t_quote(b, n->text);
        if (n->pipe) {
            kap_buf_addc(b, ' ');
            kap_tnode_text(b, n->pipe);
        }
        kap_buf_adds(b, "}}");
        return;
    default: kap_buf_add(b, n->text); return;
    }
}
