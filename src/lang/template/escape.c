/* Contextual escaping, after Go's html/template: follows the page through all branches, and gives each action the
 * escapers for the context it stands in. */
#include "base/buf.h"
#include "base/mem.h"
#include "lang/template/context.h"
#include "lang/template/internal.h"

#define MAX_VISITS 100000 /* looked at: the bodies of loops in each other more than once */

struct escaped_body { /* of a template as it is used in one context */
    const struct kap_tnode *defined;
    struct kap_tnode *escaped; /* a copy, but for the outermost template */
    struct kap_page start, end;
    bool is_in_progress,
        is_recursive; /* being looked at; called by itself meanwhile: it is taken to end as it starts */
    struct escaped_body *next;
};

struct loop {                     /* around what is looked at */
    struct kap_page exit_context; /* at {{break}} and {{continue}}; ST_DEAD: there was none */
    bool has_conflict;
};

struct escaper {
    struct kap_template *t;
    struct kap_error *err;
    struct escaped_body *bodies;
    struct loop *loop;
    int depth;
    size_t visits;
    bool is_second_pass; /* the second time through a loop: only the context counts */
};

static enum kap_status fail(struct escaper *e, size_t pos, const char *message, const char *prefix)
{
    e->t->error_pos = pos;
    return kap_fail(e->err, KAP_EINVAL, "html/template:%s:%zu: %s%s", e->t->name, kap_template_line(e->t, pos), prefix,
                    message);
}

static enum kap_status escape_text(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const size_t at = kap_page_scan_text(c, n->text, &b);
    if (c->error)
        return fail(e, (size_t)(n->text.p - e->t->text.p) + at, c->error, "");
    if (!e->is_second_pass)
        n->value.s = kap_arena_str(e->t->arena, kap_buf_str(&b));
    return KAP_OK;
}

/* --- actions --- */

static void add_escaper(struct kap_tnode *n, enum kap_tescaper how)
{
    for (size_t i = 0; i < KAP_T_MAX_ESCAPERS; i++)
        if (n->escapers[i] == KAP_ESC_NONE) {
            n->escapers[i] = (uint8_t)how;
            return;
        }
}

static bool is_in_url(struct kap_page c)
{
    return c.state == ST_URL || c.state == ST_CSS_DQ || c.state == ST_CSS_SQ || c.state == ST_CSS_URL_DQ ||
           c.state == ST_CSS_URL_SQ || c.state == ST_CSS_URL;
}

static void add_url_escapers(struct kap_page c, struct kap_tnode *n)
{
    if (c.url == URL_NONE)
        add_escaper(n, KAP_ESC_URL_FILTER);
    if (c.url == URL_QUERY)
        add_escaper(n, KAP_ESC_URL);
    else if (c.state == ST_CSS_DQ || c.state == ST_CSS_SQ)
        add_escaper(n, KAP_ESC_CSS);
    else
        add_escaper(n, KAP_ESC_URL_NORMALIZE);
}

static void add_state_escapers(struct kap_page c, struct kap_tnode *n)
{
    switch (c.state) {
    case ST_URL:
    case ST_CSS_DQ:
    case ST_CSS_SQ:
    case ST_CSS_URL_DQ:
    case ST_CSS_URL_SQ:
    case ST_CSS_URL: add_url_escapers(c, n); return;
    case ST_SRCSET: add_escaper(n, KAP_ESC_SRCSET); return;
    case ST_JS: add_escaper(n, KAP_ESC_JS_VALUE); return;
    case ST_JS_DQ:
    case ST_JS_SQ:
    case ST_JS_TEMPLATE: add_escaper(n, KAP_ESC_JS_STRING); return;
    case ST_JS_REGEX: add_escaper(n, KAP_ESC_JS_REGEX); return;
    case ST_CSS: add_escaper(n, KAP_ESC_CSS_VALUE); return;
    case ST_TEXT: add_escaper(n, KAP_ESC_HTML); return;
    case ST_RCDATA: add_escaper(n, KAP_ESC_RCDATA); return;
    case ST_COMMENT:
    case ST_JS_BLOCK:
    case ST_JS_LINE:
    case ST_CSS_BLOCK:
    case ST_CSS_LINE: add_escaper(n, KAP_ESC_COMMENT); return;
    case ST_TAG:
    case ST_ATTR_NAME:
    case ST_AFTER_NAME:
    case ST_BEFORE_VALUE: add_escaper(n, KAP_ESC_ATTR_NAME); return;
    case ST_ATTR:
    case ST_DEAD: return;
    }
}

/* The function at the end of the pipe if it is html or urlquery, which stand for escapers of their own. */
static const char *find_own_escaper(const struct kap_tnode *cmd)
{
    const struct kap_tnode *fn = cmd->items[0];
    if (fn->kind != KAP_N_FUNCTION)
        return NULL;
    return strcmp(fn->fn->name, "html") == 0 || strcmp(fn->fn->name, "urlquery") == 0 ? fn->fn->name : NULL;
}

/* {{ .X | html }} is not escaped twice: the function takes the place of the escaper that does the same. */
static void merge_own_escaper(struct kap_tnode *n)
{
    struct kap_tnode *pipe = n->pipe, *last = pipe->items[pipe->nitems - 1];
    const char *own = find_own_escaper(last);
    if (!own || (pipe->nitems == 1 && last->nitems == 1))
        return;
    bool merged = false;
    for (size_t i = 0; i < KAP_T_MAX_ESCAPERS; i++) {
        const bool html = n->escapers[i] == KAP_ESC_HTML || n->escapers[i] == KAP_ESC_ATTR ||
                          n->escapers[i] == KAP_ESC_RCDATA;
        const bool url = n->escapers[i] == KAP_ESC_URL || n->escapers[i] == KAP_ESC_URL_NORMALIZE;
        if (*own == 'h' ? !html : !url)
            continue;
        n->escapers[i] = *own == 'h' ? KAP_ESC_OWN_HTML : KAP_ESC_OWN_URLQUERY;
        merged = true;
    }
    if (!merged)
        return;
    if (pipe->nitems == 1) /* {{ html .X }} */
        last->items[0]->fn = kap_tfn_find(KAP_STR("print"), 0);
    else
        pipe->nitems--;
}

static enum kap_status escape_action(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    if (n->pipe->ndecl > 0)
        return KAP_OK;
    *c = kap_page_enter_value(*c);
    for (size_t i = 0; i < n->pipe->nitems; i++) {
        const char *own = find_own_escaper(n->pipe->items[i]);
        if (own && (i + 1 < n->pipe->nitems || (c->state == ST_ATTR && c->delim == DELIM_SPACE && *own == 'h')))
            return fail(e, n->pos, "\" disallowed in template",
                        *own == 'h' ? "predefined escaper \"html" : "predefined escaper \"urlquery");
    }
    if (c->url == URL_UNKNOWN && is_in_url(*c))
        return fail(e, n->pos, "an action appears in an ambiguous context within a URL", "");
    if (c->state == ST_JS_TEMPLATE)
        return fail(e, n->pos, "an action appears in a JS template literal", "");
    if (!e->is_second_pass) {
        add_state_escapers(*c, n);
        if (c->delim != DELIM_NONE)
            add_escaper(n, c->delim == DELIM_SPACE ? KAP_ESC_UNQUOTED : KAP_ESC_ATTR);
        merge_own_escaper(n);
    }
    if (c->state == ST_JS)
        c->js = JS_DIV;
    return KAP_OK;
}

/* --- control --- */

static enum kap_status escape_node(struct escaper *e, struct kap_page *c, struct kap_tnode *n);

/* The body once and, as far as the context goes, once more from where it ends. */
static enum kap_status escape_loop(struct escaper *e, struct kap_page *c, const struct kap_tnode *n)
{
    struct loop *outer = e->loop, *loop = KAP_ARENA_NEW(e->t->arena, struct loop);
    struct escaped_body *saved_bodies = e->bodies;
    const bool was_second_pass = e->is_second_pass;
    loop->exit_context.state = ST_DEAD;
    e->loop = loop;
    KAP_TRY(escape_node(e, c, n->body));
    if (loop->has_conflict || !kap_page_join(c, loop->exit_context))
        return fail(e, n->pos, "{{range}} is left in different contexts", "");
    struct kap_page second = *c;
    loop->exit_context = (struct kap_page){ .state = ST_DEAD };
    e->is_second_pass = true;
    KAP_TRY(escape_node(e, &second, n->body));
    e->is_second_pass = was_second_pass;
    e->bodies = saved_bodies; /* what the second time brought has no escapers */
    if (loop->has_conflict || !kap_page_join(c, second) || !kap_page_join(c, loop->exit_context))
        return fail(e, n->pos, "on range loop re-entry: the loop body ends in another context than it starts in", "");
    e->loop = outer;
    return KAP_OK;
}

static enum kap_status escape_branches(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    struct kap_page body = *c, otherwise = *c;
    if (n->kind == KAP_N_RANGE)
        KAP_TRY(escape_loop(e, &body, n));
    else
        KAP_TRY(escape_node(e, &body, n->body));
    if (n->otherwise)
        KAP_TRY(escape_node(e, &otherwise, n->otherwise));
    if (!kap_page_join(&body, otherwise))
        return fail(e, n->pos, " branches end in different contexts",
                    n->kind == KAP_N_RANGE  ? "{{range}}"
                    : n->kind == KAP_N_WITH ? "{{with}}"
                                            : "{{if}}");
    *c = body;
    return KAP_OK;
}

static enum kap_status escape_loop_exit(struct escaper *e, struct kap_page *c)
{
    if (!kap_page_join(&e->loop->exit_context, *c))
        e->loop->has_conflict = true;
    c->state = ST_DEAD;
    return KAP_OK;
}

static struct kap_tnode *copy_node(struct kap_arena *a, const struct kap_tnode *n)
{
    if (!n)
        return NULL;
    struct kap_tnode *copy = KAP_ARENA_NEW(a, struct kap_tnode);
    *copy = *n;
    copy->items = KAP_ARENA_ARRAY(a, struct kap_tnode *, n->nitems);
    for (size_t i = 0; i < n->nitems; i++)
        copy->items[i] = copy_node(a, n->items[i]);
    copy->pipe = copy_node(a, n->pipe);
    copy->body = n->kind == KAP_N_TEMPLATE ? NULL : copy_node(a, n->body);
    copy->otherwise = copy_node(a, n->otherwise);
    return copy;
}

static enum kap_status escape_body(struct escaper *e, struct kap_tnode *defined, const struct kap_tnode *call,
                                   struct kap_page start, struct escaped_body **ret)
{
    if (defined == e->t->root)
        return fail(e, call->pos, "a template that calls itself is used in two different contexts", "");
    if (++e->depth > KAP_T_MAX_DEPTH)
        return fail(e, call->pos, "templates are nested too deeply", "");
    struct escaped_body *b = KAP_ARENA_NEW(e->t->arena, struct escaped_body);
    *b = (struct escaped_body){
        .defined = defined, .start = start, .end = start, .is_in_progress = true, .next = e->bodies
    };
    b->escaped = e->is_second_pass ? defined : copy_node(e->t->arena, defined);
    e->bodies = b;
    KAP_TRY(escape_node(e, &start, b->escaped));
    if (b->is_recursive && !kap_page_equals(start, b->start))
        return fail(e, call->pos, "a template that calls itself ends in another context than it starts in", "");
    e->depth--;
    b->is_in_progress = false;
    b->end = start;
    *ret = b;
    return KAP_OK;
}

/* A template has escapers of its own for each context that it is used in. */
static enum kap_status escape_call(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    struct kap_tnode *defined = kap_template_find_body(e->t, n->text);
    if (!defined)
        return fail(e, n->pos, "no such template", "");
    struct escaped_body *b = e->bodies;
    while (b && (b->defined != defined || !kap_page_equals(b->start, *c)))
        b = b->next;
    if (b)
        b->is_recursive |= b->is_in_progress;
    else
        KAP_TRY(escape_body(e, defined, n, *c, &b));
    if (!e->is_second_pass)
        n->body = b->escaped;
    *c = b->end;
    return KAP_OK;
}

static enum kap_status escape_node(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    if (++e->visits > MAX_VISITS)
        return fail(e, n->pos, "loops are nested too deeply", "");
    switch (n->kind) {
    case KAP_N_LIST:
        for (size_t i = 0; i < n->nitems && c->state != ST_DEAD; i++)
            KAP_TRY(escape_node(e, c, n->items[i]));
        return KAP_OK;
    case KAP_N_TEXT: return escape_text(e, c, n);
    case KAP_N_ACTION: return escape_action(e, c, n);
    case KAP_N_TEMPLATE: return escape_call(e, c, n);
    case KAP_N_BREAK:
    case KAP_N_CONTINUE: return escape_loop_exit(e, c);
    default: return escape_branches(e, c, n);
    }
}

enum kap_status kap_template_escape(struct kap_template *t, struct kap_error *err)
{
    struct escaper e = { .t = t, .err = err };
    struct kap_page c = { .state = ST_TEXT };
    struct escaped_body root = { .defined = t->root, .escaped = t->root, .start = c, .end = c, .is_in_progress = true };
    e.bodies = &root;
    KAP_TRY(escape_node(&e, &c, t->root));
    if (c.state == ST_TEXT)
        return KAP_OK;
    t->error_pos = t->text.n;
    return kap_fail(err, KAP_EINVAL, "html/template:%s: ends in a non-text context", t->name);
}
