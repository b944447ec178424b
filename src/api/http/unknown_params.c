/* Parameters and members of a request that its route does not know. They are ignored, as in the reference, so
 * clients of other versions continue to work. But they are named in a header of the answer, and in the error if
 * there is one, as they are usually typing errors. */
#include "api/http/request.h"
#include "base/mem.h"

#include <jansson.h>

#define MAX_LISTED 8 /* the answer's header has its limits */
#define NAME_BYTES 64

struct name_check {
    struct kap_request *rq;
    const char *kind, **known;
    size_t nknown, nunknown;
    struct kap_buf text;
};

bool kap_name_is_among(const char *names, struct kap_str name)
{
    for (const char *at = names; at && *at; at += strcspn(at, " "), at += *at == ' ') {
        if (kap_str_eq(kap_strn(at, strcspn(at, " ")), name))
            return true;
    }
    return false;
}

static void set_known_names(struct name_check *f, const char *names)
{
    f->known = KAP_ARENA_ARRAY(f->rq->arena, const char *, strlen(names) / 2 + 1);
    f->nknown = 0;
    for (const char *at = names; *at; at += strcspn(at, " "), at += *at == ' ')
        f->known[f->nknown++] = kap_arena_str(f->rq->arena, kap_strn(at, strcspn(at, " "))).p;
}

static void report_unknown(struct name_check *f, struct kap_str name)
{
    if (f->nunknown++ >= MAX_LISTED)
        return;
    const struct kap_str cut = kap_strn(name.p, KAP_MIN(name.n, (size_t)NAME_BYTES));
    const int near = kap_closest(kap_arena_str(f->rq->arena, cut).p, f->known, f->nknown);
    kap_buf_addf(&f->text, "%sunknown %s ", f->text.n ? "; " : "", f->kind);
    kap_buf_addq(&f->text, cut);
    if (near >= 0)
        kap_buf_addf(&f->text, ", did you mean \"%s\"?", f->known[near]);
}

/* Parameters without a value say nothing. */
static void check_query(struct name_check *f, const char *names)
{
    if (strcmp(names, "*") == 0)
        return;
    f->kind = "parameter";
    set_known_names(f, names);
    for (size_t i = 0; i < f->rq->nquery; i++) {
        const struct kap_query_pair *q = &f->rq->query[i];
        if (q->value.n && !kap_str_is(q->name, "u") && !kap_str_is(q->name, "p") && !kap_name_is_among(names, q->name))
            report_unknown(f, q->name);
    }
}

static void check_body(struct name_check *f, const char *names)
{
    const struct kap_str body = kap_request_body(f->rq);
    json_t *root = json_loadb(body.p ? body.p : "", body.n, JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK, NULL);
    const char *name;
    json_t *v;
    f->kind = "member";
    set_known_names(f, names);
    json_object_foreach(root, name, v)
    {
        if (!kap_name_is_among(names, kap_str(name)))
            report_unknown(f, kap_str(name));
    }
    json_decref(root);
}

void kap_request_find_unknown(struct kap_request *rq)
{
    struct name_check f = { .rq = rq };
    if (rq->nquery)
        check_query(&f, rq->route->query ? rq->route->query : "");
    if (rq->route->body)
        check_body(&f, rq->route->body);
    if (f.nunknown > MAX_LISTED)
        kap_buf_addf(&f.text, "; and %zu more", f.nunknown - MAX_LISTED);
    if (f.nunknown)
        rq->unknown = kap_arena_strdup(rq->arena, f.text.p);
    kap_buf_done(&f.text);
}
