/* Prints a node of a template's syntax tree (internal.h) as source text, in the form that Go uses. Error messages quote
 * it, as in: executing "id" at <.Tags.host>. The entry point is kap_tnode_print() (internal.h). */
#include "base/containers/buf.h"
#include "lang/template/internal.h"

/* Appends the node's field names, as in ".Tags.host". */
static void print_path(struct kap_buf *b, const struct kap_tnode *n)
{
    for (size_t i = 0; i < n->npath; i++)
        kap_buf_addf(b, ".%.*s", KAP_STR_ARG(n->path[i]));
}

/* Appends the commands of a pipeline or the operands of a command. An operand that is a pipeline gets parentheses. */
static void print_items(struct kap_buf *b, const struct kap_tnode *n, const char *separator)
{
    for (size_t i = 0; i < n->nitems; i++) {
        if (i > 0)
            kap_buf_adds(b, separator);
        const bool parens = n->kind == KAP_N_COMMAND && n->items[i]->kind == KAP_N_PIPE;
        kap_buf_adds(b, parens ? "(" : "");
        kap_tnode_print(b, n->items[i]);
        kap_buf_adds(b, parens ? ")" : "");
    }
}

void kap_tnode_print(struct kap_buf *b, const struct kap_tnode *n)
{
    switch (n->kind) {
    case KAP_N_PIPE:
        for (size_t i = 0; i < n->ndecl; i++)
            kap_buf_addf(b, "%.*s%s", KAP_STR_ARG(n->decl[i]),
                         i + 1 < n->ndecl   ? ", "
                         : n->is_assignment ? " = "
                                            : " := ");
        print_items(b, n, " | ");
        return;
    case KAP_N_COMMAND: print_items(b, n, " "); return;
    case KAP_N_CHAIN:
        kap_buf_adds(b, n->pipe->kind == KAP_N_PIPE ? "(" : "");
        kap_tnode_print(b, n->pipe);
        kap_buf_adds(b, n->pipe->kind == KAP_N_PIPE ? ")" : "");
        print_path(b, n);
        return;
    case KAP_N_FIELD:
    case KAP_N_VARIABLE:
        kap_buf_add(b, n->text);
        print_path(b, n);
        return;
    case KAP_N_DOT: kap_buf_addc(b, '.'); return;
    case KAP_N_NIL: kap_buf_adds(b, "nil"); return;
    case KAP_N_TEMPLATE:
        kap_buf_adds(b, "{{template ");
        kap_t_quote(b, n->text);
        if (n->pipe) {
            kap_buf_addc(b, ' ');
            kap_tnode_print(b, n->pipe);
        }
        kap_buf_adds(b, "}}");
        return;
    default: kap_buf_add(b, n->text); return;
    }
}
