/* Finds the query parameters and JSON members of an HTTP request that its route does not list. They are normally
 * ignored, as in Kapacitor 1.5.7, so that clients of other versions keep working. But they are usually typing errors,
 * so the response names them in a warning header, and in its error message if it has one. */
#include "api/http/request.h"
#include "base/memory/mem.h"

#include <jansson.h>

#define MAX_LISTED 8 /* The most names that are listed, because the size of a header is limited. */
/* Longer names are truncated in the message. */
#define NAME_BYTES 64

/* The state while one request is checked. */
struct name_check {
    struct kap_request *rq;
    /* What is being checked ("parameter" or "member"), and the names of that kind that the route lists. */
    const char *kind, **known;
    /* The length of `known`, and the number of unknown names found. */
    size_t nknown, nunknown;
    /* The message. */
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

/* Sets `known` from a list of names that is separated by spaces. */
static void set_known_names(struct name_check *f, const char *names)
{
    f->known = KAP_ARENA_ARRAY(f->rq->arena, const char *, strlen(names) / 2 + 1);
    f->nknown = 0;
    for (const char *at = names; *at; at += strcspn(at, " "), at += *at == ' ')
        f->known[f->nknown++] = kap_arena_str(f->rq->arena, kap_strn(at, strcspn(at, " "))).p;
}

/* Adds an unknown name to the message, and suggests a known name if one is similar. */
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

/* Reports the query parameters that are not in `names`. Those without a value are ignored, and so are the credentials
 * `u` and `p`. */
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

/* Reports the top-level members of the JSON body that are not in `names`. */
static void check_body(struct name_check *f, const char *names)
{
    const struct kap_str body = kap_request_body(f->rq);
    json_auto_t *root = json_loadb(body.p ? body.p : "", body.n, JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK, NULL);
    const char *name;
    json_t *v;
    f->kind = "member";
    set_known_names(f, names);
    json_object_foreach(root, name, v)
    {
        if (!kap_name_is_among(names, kap_str(name)))
            report_unknown(f, kap_str(name));
    }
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
