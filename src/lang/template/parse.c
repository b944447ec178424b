/* The top level of the recursive-descent parser for Go's text/template language: literal text, {{if}}, {{with}},
 * {{range}}, {{template}}, {{block}} and {{define}}. It follows Go's package text/template/parse, including the error
 * messages. pipeline.c parses the expressions inside actions ("{{ .. }}"), and parser.h has the parser's state. A
 * parameter `context` names the current construct for error messages. parse_control() also compares it with the keyword
 * after "else".
 *
 * The entry point is kap_template_parse() (internal.h), which parses a template's `text` into its `root` and its list
 * of named templates. */
#include "lang/template/parser.h"

#include "base/memory/mem.h"

static enum kap_status parse_text_or_action(struct template_parser *ps, struct kap_tnode **ret);

/* Parses texts and actions into `*list` up to the next {{end}} or {{else}}, which is consumed and returned in
 * `*stop`. */
static enum kap_status parse_list(struct template_parser *ps, struct kap_tnode **list, struct kap_tnode **stop)
{
    *list = tp_new_node(ps, KAP_N_LIST, tp_peek_nonspace(ps).pos);
    while (tp_peek_nonspace(ps).kind != TK_EOF) {
        struct kap_tnode *n = NULL;
        KAP_TRY(parse_text_or_action(ps, &n));
        if (n->kind == KAP_N_END || n->kind == KAP_N_ELSE) {
            *stop = n;
            return KAP_OK;
        }
        tp_add_item(ps, *list, n);
    }
    return tp_fail(ps, "unexpected EOF");
}

/* Parses {{if}}, {{with}} or {{range}}, from after its keyword (`context`) through its {{end}}. Variables declared in
 * it go out of scope there. */
static enum kap_status parse_control(struct template_parser *ps, enum kap_tnode_kind kind, const char *context,
                                     size_t pos, struct kap_tnode **ret)
{
    if (++ps->depth > KAP_T_MAX_DEPTH)
        return tp_fail(ps, "nested deeper than %d levels", KAP_T_MAX_DEPTH);
    const size_t outer_nvars = ps->nvars;
    struct kap_tnode *n = tp_new_node(ps, kind, pos);
    struct kap_tnode *stop = NULL;
    KAP_TRY(tp_parse_pipeline(ps, context, TK_RIGHT, &n->pipe));
    ps->loops += kind == KAP_N_RANGE;
    KAP_TRY(parse_list(ps, &n->body, &stop));
    ps->loops -= kind == KAP_N_RANGE;
    if (stop->kind == KAP_N_ELSE && stop->pipe == NULL && kap_str_is(stop->text, context)) {
        /* {{else if}} in an {{if}}, or {{else with}} in a {{with}}, becomes a nested action in the else branch, which
         * consumes the common {{end}}. */
        struct kap_tnode *inner = NULL;
        n->otherwise = tp_new_node(ps, KAP_N_LIST, stop->pos);
        KAP_TRY(parse_control(ps, kind, context, stop->pos, &inner));
        tp_add_item(ps, n->otherwise, inner);
    } else if (stop->kind == KAP_N_ELSE) {
        KAP_TRY(parse_list(ps, &n->otherwise, &stop));
        if (stop->kind != KAP_N_END)
            return tp_fail(ps, "expected end; found {{else}}");
    }
    ps->nvars = outer_nvars;
    ps->depth--;
    *ret = n;
    return KAP_OK;
}

/* Consumes the "}}" that must come next. */
static enum kap_status expect_right(struct template_parser *ps, const char *context)
{
    const struct token tok = tp_next_nonspace(ps);
    return tok.kind == TK_RIGHT ? KAP_OK : tp_unexpected(ps, tok, context);
}

/* Parses the rest of {{else}}. For {{else if ..}} and {{else with ..}} it stops after the second keyword, and stores
 * that in the node's `text`. */
static enum kap_status parse_else(struct template_parser *ps, size_t pos, struct kap_tnode **ret)
{
    struct kap_tnode *n = tp_new_node(ps, KAP_N_ELSE, pos);
    *ret = n;
    const struct token tok = tp_peek_nonspace(ps);
    if (tok.kind == TK_KEYWORD && (kap_str_is(tok.text, "if") || kap_str_is(tok.text, "with"))) {
        n->text = tp_next_nonspace(ps).text;
        return KAP_OK;
    }
    return expect_right(ps, "else");
}

/* Parses the quoted name in {{template}}, {{block}} or {{define}}. */
static enum kap_status parse_template_name(struct template_parser *ps, const char *context, struct kap_str *ret)
{
    const struct token tok = tp_next_nonspace(ps);
    struct kap_tnode *n = NULL;
    if (tok.kind != TK_STRING)
        return tp_unexpected(ps, tok, context);
    KAP_TRY(tp_parse_literal(ps, tok, &n));
    *ret = n->value.s;
    return KAP_OK;
}

static enum kap_status parse_template_call(struct template_parser *ps, struct kap_tnode **ret)
{
    struct kap_tnode *n = tp_new_node(ps, KAP_N_TEMPLATE, tp_peek_nonspace(ps).pos);
    KAP_TRY(parse_template_name(ps, "template clause", &n->text));
    if (tp_peek_nonspace(ps).kind == TK_RIGHT)
        tp_next_nonspace(ps);
    else
        KAP_TRY(tp_parse_pipeline(ps, "template clause", TK_RIGHT, &n->pipe));
    *ret = n;
    return KAP_OK;
}

static bool is_blank(const struct kap_tnode *body)
{
    for (size_t i = 0; i < body->nitems; i++)
        if (body->items[i]->kind != KAP_N_TEXT || kap_str_trim(body->items[i]->text).n > 0)
            return false;
    return true;
}

/* Registers the definition `d` under `name`. If the name is already defined, one of the two bodies must be blank, and
 * the other one is kept. */
static enum kap_status add_definition(struct template_parser *ps, struct kap_str name, struct kap_tdefine *d)
{
    d->name = name;
    for (struct kap_tdefine *old = ps->t->defines; old; old = old->next) {
        if (!kap_str_eq(old->name, name))
            continue;
        if (!is_blank(old->body) && !is_blank(d->body))
            return tp_fail(ps, "template: multiple definition of template \"%.*s\"", KAP_STR_ARG(name));
        if (is_blank(old->body)) {
            old->body = d->body;
            old->source = d->source;
        }
        return KAP_OK;
    }
    d->next = ps->t->defines;
    ps->t->defines = d;
    return KAP_OK;
}

/* Parses the body of {{define}} or {{block}} through its {{end}}, and registers it. The body cannot see the variables
 * around it. */
static enum kap_status parse_definition(struct template_parser *ps, struct kap_str name, const char *context)
{
    struct kap_str saved[KAP_COUNT(ps->vars)];
    const size_t nsaved = ps->nvars;
    memcpy(saved, ps->vars, sizeof saved);
    ps->vars[0] = KAP_STR("$");
    ps->nvars = 1;
    if (++ps->depth > KAP_T_MAX_DEPTH)
        return tp_fail(ps, "nested deeper than %d levels", KAP_T_MAX_DEPTH);
    struct kap_tdefine *d = KAP_ARENA_NEW(ps->t->arena, struct kap_tdefine);
    struct kap_tnode *stop = NULL;
    const size_t start = ps->token_pos;
    KAP_TRY(parse_list(ps, &d->body, &stop));
    if (stop->kind != KAP_N_END)
        return tp_fail(ps, "unexpected {{else}} in %s", context);
    d->source = kap_strn(ps->t->text.p + start, stop->pos - start);
    KAP_TRY(add_definition(ps, name, d));
    memcpy(ps->vars, saved, sizeof saved);
    ps->nvars = nsaved;
    ps->depth--;
    return KAP_OK;
}

/* Parses the rest of {{block "name" pipeline}}, which defines a template and calls it in the same place. */
static enum kap_status parse_block(struct template_parser *ps, struct kap_tnode **ret)
{
    struct kap_tnode *n = tp_new_node(ps, KAP_N_TEMPLATE, tp_peek_nonspace(ps).pos);
    KAP_TRY(parse_template_name(ps, "block clause", &n->text));
    KAP_TRY(tp_parse_pipeline(ps, "block clause", TK_RIGHT, &n->pipe));
    KAP_TRY(parse_definition(ps, n->text, "block clause"));
    *ret = n;
    return KAP_OK;
}

/* Parses the rest of an action that begins with the keyword `tok`. */
static enum kap_status parse_keyword_action(struct template_parser *ps, struct token tok, struct kap_tnode **ret)
{
    const struct kap_str word = tok.text;
    if (kap_str_is(word, "if"))
        return parse_control(ps, KAP_N_IF, "if", tok.pos, ret);
    if (kap_str_is(word, "with"))
        return parse_control(ps, KAP_N_WITH, "with", tok.pos, ret);
    if (kap_str_is(word, "range"))
        return parse_control(ps, KAP_N_RANGE, "range", tok.pos, ret);
    if (kap_str_is(word, "template"))
        return parse_template_call(ps, ret);
    if (kap_str_is(word, "block"))
        return parse_block(ps, ret);
    if (kap_str_is(word, "else"))
        return parse_else(ps, tok.pos, ret);
    if (kap_str_is(word, "break") || kap_str_is(word, "continue")) {
        *ret = tp_new_node(ps, word.p[0] == 'b' ? KAP_N_BREAK : KAP_N_CONTINUE, tok.pos);
        KAP_TRY(expect_right(ps, word.p[0] == 'b' ? "{{break}}" : "{{continue}}"));
        return ps->loops ? KAP_OK : tp_fail(ps, "{{%.*s}} outside {{range}}", KAP_STR_ARG(word));
    }
    *ret = tp_new_node(ps, KAP_N_END, tok.pos);
    return expect_right(ps, "end");
}

/* Parses an action whose "{{" has been consumed. */
static enum kap_status parse_action(struct template_parser *ps, struct kap_tnode **ret)
{
    const struct token first = tp_next_nonspace(ps);
    /* {{define}} is valid only at the top level, where try_parse_define() handles it. */
    if (first.kind == TK_KEYWORD && !kap_str_is(first.text, "define"))
        return parse_keyword_action(ps, first, ret);
    tp_push_back(ps, first);
    *ret = tp_new_node(ps, KAP_N_ACTION, first.pos);
    return tp_parse_pipeline(ps, "command", TK_RIGHT, &(*ret)->pipe);
}

static enum kap_status parse_text_or_action(struct template_parser *ps, struct kap_tnode **ret)
{
    const struct token tok = tp_next_nonspace(ps);
    if (tok.kind == TK_TEXT) {
        *ret = tp_new_node(ps, KAP_N_TEXT, tok.pos);
        (*ret)->text = tok.text;
        (*ret)->value = kap_t_str(tok.text);
        return KAP_OK;
    }
    if (tok.kind != TK_LEFT)
        return tp_unexpected(ps, tok, "input");
    ps->action_pos = tok.pos;
    KAP_TRY(parse_action(ps, ret));
    ps->action_pos = TP_NO_ACTION;
    return KAP_OK;
}

/* Parses a {{define "name"}} whose "{{", the token `left`, has been consumed. If the action is something else, sets
 * `*found` to false and pushes the tokens back. */
static enum kap_status try_parse_define(struct template_parser *ps, struct token left, bool *found)
{
    const struct token tok = tp_next_nonspace(ps);
    *found = tok.kind == TK_KEYWORD && kap_str_is(tok.text, "define");
    if (!*found) {
        tp_push_back(ps, tok);
        tp_push_back(ps, left);
        return KAP_OK;
    }
    struct kap_str name;
    KAP_TRY(parse_template_name(ps, "define clause", &name));
    KAP_TRY(expect_right(ps, "define clause"));
    return parse_definition(ps, name, "define clause");
}

enum kap_status kap_template_parse(struct kap_template *t, struct kap_error *err)
{
    struct template_parser ps = {
        .t = t, .err = err, .lexer.text = t->text, .vars = { KAP_STR("$") }, .nvars = 1, .action_pos = TP_NO_ACTION
    };
    t->root = tp_new_node(&ps, KAP_N_LIST, 0);
    while (tp_peek(&ps).kind != TK_EOF) {
        if (tp_peek(&ps).kind == TK_LEFT) {
            bool found;
            KAP_TRY(try_parse_define(&ps, tp_next(&ps), &found));
            if (found)
                continue;
        }
        struct kap_tnode *n = NULL;
        KAP_TRY(parse_text_or_action(&ps, &n));
        if (n->kind == KAP_N_END || n->kind == KAP_N_ELSE)
            return tp_fail(&ps, "unexpected {{%s}}", n->kind == KAP_N_END ? "end" : "else");
        tp_add_item(&ps, t->root, n);
    }
    return KAP_OK;
}
