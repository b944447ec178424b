/* Creates, checks and frees templates; template.h describes the interface. Parsed templates are reference-counted and
 * kept in a global cache, because the many tasks of an installation have few different template texts.
 * kap_template_find_body() is declared in internal.h. */
#include "lang/template/template.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "lang/template/internal.h"
#include "base/threads/lock.h"

/* Parses a template, and prepares its escaping if it is HTML. Errors that would only occur in rendering are recorded in
 * the template and do not fail the call. Unless the text is too long, `*ret` is set on failure too, so that the caller
 * can read `error_pos`, and must then be freed. */
static enum kap_status compile(const char *name, struct kap_str text, unsigned flags, struct kap_template **ret,
                               struct kap_error *err)
{
    if (text.n > KAP_T_MAX_TEXT)
        return kap_fail(err, KAP_ELIMIT, "template: %s: longer than %zu bytes", name, KAP_T_MAX_TEXT);
    struct kap_template *t = KAP_NEW(struct kap_template);
    t->arena = kap_arena_new_small();
    t->name = kap_arena_strdup(t->arena, name);
    t->text = kap_arena_str(t->arena, text);
    t->flags = flags;
    *ret = t;
    KAP_TRY(kap_template_parse(t, err));
    const struct kap_tnode *call = flags & KAP_TEMPLATE_ALERTMANAGER ? kap_template_find_undefined_call(t) : NULL;
    if (call) {
        t->possible_error = kap_arena_printf(t->arena, "template: %s: template \"%.*s\" not defined", name,
                                             KAP_STR_ARG(call->text));
        t->error_pos = call->pos;
        if (flags & KAP_TEMPLATE_HTML)
            t->render_error = t->possible_error;
        return KAP_OK;
    }
    struct kap_error why;
    if ((flags & KAP_TEMPLATE_HTML) && kap_template_escape(t, &why) != KAP_OK)
        t->render_error = kap_arena_strdup(t->arena, why.msg);
    return KAP_OK;
}

/* --- The cache of shared templates --- */

/* Guards `templates` and the reference count of each template. */
static kap_mutex lock = KAP_MUTEX("template");
static struct kap_map *templates; /* The templates in use, by the key from make_key(). NULL while there are none. */

/* Builds a template's cache key in `b` from its flags, name and text, and returns it. */
static struct kap_str make_key(struct kap_buf *b, const char *name, struct kap_str text, unsigned flags)
{
    kap_buf_addf(b, "%u %s", flags, name);
    kap_buf_addc(b, '\0');
    kap_buf_add(b, text);
    return kap_buf_str(b);
}

static void free_template(struct kap_template *t)
{
    if (!t)
        return;
    kap_arena_free(t->arena);
    kap_free(t);
}

enum kap_status kap_template_new(const char *name, struct kap_str text, unsigned flags, struct kap_template **ret,
                                 struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str key = make_key(&b, name, text, flags);
    kap_lock(&lock);
    struct kap_template *t = templates ? kap_map_get(templates, key) : NULL;
    enum kap_status status = KAP_OK;
    if (!t) {
        status = compile(name, text, flags, &t, err);
        if (status == KAP_OK) {
            if (!templates)
                templates = kap_map_new();
            kap_map_put(templates, key, t);
        }
    }
    if (status == KAP_OK) {
        t->refs++;
        *ret = t;
    } else {
        free_template(t);
    }
    kap_unlock(&lock);
    return status;
}

void kap_template_free(struct kap_template *t)
{
    if (!t)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str key = make_key(&b, t->name, t->text, t->flags);
    kap_lock(&lock);
    if (--t->refs == 0) {
        kap_map_del(templates, key);
        if (kap_map_len(templates) == 0) {
            kap_map_free(templates);
            templates = NULL;
        }
        free_template(t);
    }
    kap_unlock(&lock);
}

enum kap_status kap_template_check(const char *name, struct kap_str text, unsigned flags, struct kap_error *err)
{
    struct kap_template *t = NULL;
    struct kap_error found;
    enum kap_status status = compile(name, text, flags, &t, &found);
    if (status == KAP_OK && (t->render_error || t->possible_error))
        status = kap_fail(&found, KAP_EINVAL, "%s", t->render_error ? t->render_error : t->possible_error);
    if (status != KAP_OK && t)
        status = kap_fail(err, status, "%s, at line %zu column %zu", found.msg, kap_template_line(t, t->error_pos),
                          kap_template_column(t, t->error_pos) + 1);
    else if (status != KAP_OK)
        status = kap_fail(err, status, "%s", found.msg);
    free_template(t);
    return status;
}

bool kap_template_is_constant(const struct kap_template *t, struct kap_str *ret)
{
    const bool text = t->root->nitems == 1 && t->root->items[0]->kind == KAP_N_TEXT;
    if (t->render_error || (t->root->nitems > 0 && !text))
        return false;
    *ret = text ? t->root->items[0]->value.s : KAP_STR("");
    return true;
}

/* Returns the body of the {{define}} or {{block}} with this name, or else that of `t` itself if it has the name, or
 * else NULL. The list of definitions has one entry for each name. */
struct kap_tnode *kap_template_find_body(const struct kap_template *t, struct kap_str name)
{
    for (const struct kap_tdefine *d = t->defines; d; d = d->next)
        if (kap_str_eq(d->name, name))
            return d->body;
    return kap_str_is(name, t->name) ? t->root : NULL;
}
