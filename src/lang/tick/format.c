/* Prints a parsed TICKscript in its canonical layout (kap_tick_format() in tick.h). Each method of a chain gets its own
 * line, indented by one step after | or @ and by two after a dot. Comments are kept, and so are line breaks in calls
 * and after operators. `indent` is a number of spaces, and `on_new_line` says that the output is at the start of a
 * line. kap_tick_format_expr() (ast.h) prints a single expression in the same layout. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/tick/ast.h"

#define INDENT_STEP 4 /* Spaces for each level of indentation. */

static void add_indent(struct kap_buf *b, int indent)
{
    for (int i = 0; i < indent; i++)
        kap_buf_addc(b, ' ');
}

/* Appends a comment on lines of its own. A line that is only "\n" stands for a blank line between two comments. */
static void add_comment(struct kap_buf *b, const struct kap_comment *c, int indent, bool on_new_line)
{
    if (!on_new_line)
        kap_buf_addc(b, '\n');
    for (size_t i = 0; i < c->nlines; i++) {
        const struct kap_str line = c->lines[i];
        if (!kap_str_is(line, "\n")) {
            add_indent(b, indent);
            kap_buf_adds(b, line.n ? "// " : "//");
            kap_buf_add(b, line);
        }
        kap_buf_addc(b, '\n');
    }
}

/* Appends a name in double quotes, escaped like a field reference. */
static void add_quoted(struct kap_buf *b, struct kap_str name)
{
    kap_expr_format(b, &(struct kap_expr){ .kind = KAP_EXPR_REFERENCE, .name = name });
}

/* Appends name(..), with each argument on its own line if the call was written over several lines. */
static void add_call(struct kap_buf *b, const struct kap_expr *e, int indent)
{
    kap_buf_add(b, e->name);
    kap_buf_addc(b, '(');
    for (size_t i = 0; i < e->nargs; i++) {
        if (i > 0)
            kap_buf_adds(b, e->multi_line ? "," : ", ");
        if (e->multi_line)
            kap_buf_addc(b, '\n');
        kap_tick_format_expr(b, e->args[i], indent + INDENT_STEP, e->multi_line);
    }
    if (e->multi_line) {
        kap_buf_addc(b, '\n');
        add_indent(b, indent);
    }
    kap_buf_addc(b, ')');
}

static void add_list(struct kap_buf *b, const struct kap_expr *e, int indent)
{
    kap_buf_addc(b, '[');
    for (size_t i = 0; i < e->nargs; i++) {
        if (i > 0)
            kap_buf_adds(b, ", ");
        kap_tick_format_expr(b, e->args[i], indent, false);
    }
    kap_buf_addc(b, ']');
}

static void add_binary(struct kap_buf *b, const struct kap_expr *e, int indent)
{
    if (e->parens) {
        kap_buf_addc(b, '(');
        indent += INDENT_STEP;
    }
    kap_tick_format_expr(b, e->left, indent, false);
    kap_buf_addf(b, " %s%c", kap_op_text(e->op), e->multi_line ? '\n' : ' ');
    kap_tick_format_expr(b, e->right, indent, e->multi_line);
    if (e->parens)
        kap_buf_addc(b, ')');
}

/* Appends the start of a chain, and then each method call on a new line. */
static void add_chain(struct kap_buf *b, const struct kap_expr *e, int indent, bool on_new_line)
{
    size_t n;
    KAP_AUTO_FREE const struct kap_expr **links = kap_tick_list_links(e, &n);
    kap_tick_format_expr(b, links[0]->left, indent, on_new_line);
    for (size_t i = 0; i < n; i++) {
        const int link_indent = indent + (links[i]->op == KAP_OP_DOT ? 2 * INDENT_STEP : INDENT_STEP);
        kap_buf_addc(b, '\n');
        if (links[i]->comment)
            add_comment(b, links[i]->comment, link_indent, true);
        add_indent(b, link_indent);
        kap_buf_adds(b, kap_op_text(links[i]->op));
        kap_tick_format_expr(b, links[i]->right, link_indent, false);
    }
}

void kap_tick_format_expr(struct kap_buf *b, const struct kap_expr *e, int indent, bool on_new_line)
{
    if (e->kind == KAP_EXPR_CHAIN) {
        add_chain(b, e, indent, on_new_line);
        return;
    }
    if (e->comment)
        add_comment(b, e->comment, indent, on_new_line);
    if (e->comment || on_new_line)
        add_indent(b, indent);
    /* These parentheses keep the expression from being parsed together with the adjacent statement or operator.
     * add_binary() writes those of a binary expression. */
    const bool needs_parens = e->parens && e->kind != KAP_EXPR_BINARY;
    if (needs_parens)
        kap_buf_addc(b, '(');
    switch (e->kind) {
    case KAP_EXPR_LITERAL:
    case KAP_EXPR_REFERENCE:
    case KAP_EXPR_IDENTIFIER:
    case KAP_EXPR_STAR: kap_expr_format(b, e); break;
    case KAP_EXPR_UNARY:
        kap_buf_adds(b, kap_op_text(e->op));
        kap_tick_format_expr(b, e->left, indent, false);
        break;
    case KAP_EXPR_BINARY: add_binary(b, e, indent); break;
    case KAP_EXPR_CALL: add_call(b, e, indent); break;
    case KAP_EXPR_LAMBDA:
        kap_buf_adds(b, "lambda: ");
        kap_tick_format_expr(b, e->left, indent, false);
        break;
    case KAP_EXPR_LIST: add_list(b, e, indent); break;
    case KAP_EXPR_CHAIN: break;
    }
    if (needs_parens)
        kap_buf_addc(b, ')');
}

void kap_tick_format(const struct kap_tick_script *s, struct kap_buf *out)
{
    for (size_t i = 0; i < s->nstmts; i++) {
        const struct kap_tick_stmt *stmt = &s->stmts[i];
        if (i > 0)
            kap_buf_addc(out, '\n');
        if (stmt->comment)
            add_comment(out, stmt->comment, 0, true);
        switch (stmt->kind) {
        case KAP_TICK_EXPR: kap_tick_format_expr(out, stmt->expr, 0, true); break;
        case KAP_TICK_VAR:
            kap_buf_addf(out, "var %.*s = ", KAP_STR_ARG(stmt->name));
            kap_tick_format_expr(out, stmt->expr, 0, false);
            break;
        case KAP_TICK_TYPED:
            kap_buf_addf(out, "var %.*s %.*s", KAP_STR_ARG(stmt->name), KAP_STR_ARG(stmt->type_name));
            break;
        case KAP_TICK_DBRP:
            kap_buf_adds(out, "dbrp ");
            add_quoted(out, stmt->dbrp.db);
            kap_buf_addc(out, '.');
            add_quoted(out, stmt->dbrp.rp);
            break;
        case KAP_TICK_COMMENT: break;
        }
        kap_buf_addc(out, '\n');
    }
}
