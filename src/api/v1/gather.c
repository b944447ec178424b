#include "api/v1/gather.h"

#include "base/escape.h"
#include "base/mem.h"

enum { MEMBERS = 128 };

/* The request's path and parameters, for the first offset + limit entries. */
static void write_target(const struct kap_request *rq, size_t n, struct kap_buf *out)
{
    struct kap_str name, value;
    kap_buf_add(out, kap_request_path(rq));
    kap_buf_addf(out, "?limit=%zu", n);
    for (size_t i = 0; kap_request_query_at(rq, i, &name, &value); i++) {
        if (kap_str_is(name, "limit") || kap_str_is(name, "offset") || kap_str_is(name, "u") || kap_str_is(name, "p"))
            continue;
        kap_buf_addc(out, '&');
        kap_url_escape(out, name);
        kap_buf_addc(out, '=');
        kap_url_escape(out, value);
    }
}

/* --- members without an answer --- */

static void add_missing(json_t *answer, struct kap_str member, const char *why)
{
    json_t *missing = json_object_get(answer, "missing"), *entry = json_object();
    if (!missing) {
        missing = json_array();
        json_object_set_new(answer, "missing", missing);
    }
    json_object_set_new(entry, "member", json_stringn(member.p, member.n));
    json_object_set_new(entry, "error", json_string(why));
    json_array_append_new(missing, entry);
}

struct absent {
    json_t *answer;
    char self[37];
    char (*asked)[37];
    size_t n;
};

static void note_absent(void *ctx, const struct kap_api_member *m)
{
    const struct absent *a = ctx;
    for (size_t i = 0; i < a->n; i++)
        if (kap_str_is(m->id, a->asked[i]))
            return;
    if (!kap_str_is(m->id, a->self))
        add_missing(a->answer, m->id, "it is not there");
}

/* --- putting lists together --- */

struct entry {
    const char *time;
    json_t *v;
    size_t i; /* equal times stay in the order in which they came */
};

static int newest_first(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;
    /* As texts, of which one may be without a fraction: "..01Z" goes before "..01.5Z" */
    const size_t n = strcspn(a->time, ".Z"), m = strcspn(b->time, ".Z");
    int c = strncmp(b->time, a->time, KAP_MIN(n, m));
    if (c == 0 && a->time[n] != b->time[m])
        c = a->time[n] == '.' ? -1 : 1;
    if (c == 0)
        c = strcmp(b->time + m, a->time + n);
    return c ? c : (a->i > b->i) - (a->i < b->i);
}

static bool is_same(const struct kap_gather *g, const json_t *a, const json_t *b)
{
    for (const char *const *key = g->same; *key; key++)
        if (!json_equal(json_object_get(a, *key), json_object_get(b, *key)))
            return false;
    return true;
}

/* The page that was asked for, out of all lists. */
static json_t *page_of(const struct kap_gather *g, json_t *all, size_t *ret_n)
{
    const size_t n = json_array_size(all);
    KAP_AUTO_FREE struct entry *v = KAP_ARRAY(struct entry, n + 1);
    json_t *page = json_array();
    for (size_t i = 0; i < n; i++) {
        json_t *entry = json_array_get(all, i);
        const char *time = json_string_value(json_object_get(entry, g->time));
        v[i] = (struct entry){ time ? time : "9", entry, i }; /* what has not ended comes first */
    }
    qsort(v, n, sizeof *v, newest_first);
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        bool known = false;
        for (size_t k = kept; g->same && k-- > 0 && strcmp(v[k].time, v[i].time) == 0 && !known;)
            known = is_same(g, v[k].v, v[i].v);
        if (!known)
            v[kept++] = v[i];
    }
    for (size_t i = g->offset; i < kept && i < g->offset + g->limit; i++)
        json_array_append(page, v[i].v);
    *ret_n = kept;
    return page;
}

/* What each has of its own adds up; of what all have the longest list counts. */
static void add_answer(const struct kap_gather *g, const struct kap_api_answer *from, json_t *all, json_int_t *total)
{
    json_t *theirs = from->status == 200 ? json_loadb(from->body.p, from->body.n, 0, NULL) : NULL;
    const json_int_t n = json_integer_value(json_object_get(theirs, "total"));
    json_array_extend(all, json_object_get(theirs, g->list));
    *total = g->same ? KAP_MAX(*total, n) : *total + n;
    json_decref(theirs);
}

void kap_gather(const struct kap_api *api, struct kap_request *rq, const struct kap_gather *g, json_t *answer)
{
    char members[MEMBERS][37], cluster[37] = "";
    json_t *all = json_incref(json_object_get(answer, g->list));
    json_int_t total = json_integer_value(json_object_get(answer, "total"));
    const bool asks = api->peers && !kap_request_is_inner(rq);
    const size_t n = asks ? api->peers->others(api->peers->ctx, members, MEMBERS) : 0;
    KAP_AUTO_BUF struct kap_buf target = { 0 };
    write_target(rq, g->offset + g->limit, &target);
    for (size_t i = 0; i < n; i++) {
        struct kap_api_answer a = { 0 };
        struct kap_error err;
        if (api->peers->ask(api->peers->ctx, members[i], kap_buf_str(&target), KAP_STR(""), &a, &err) == KAP_OK)
            add_answer(g, &a, all, &total);
        else
            add_missing(answer, kap_str(members[i]), err.msg);
        kap_buf_done(&a.body);
    }
    if (asks && api->cluster) {
        struct absent absent = { .answer = answer, .asked = members, .n = n };
        api->cluster->ids(api->cluster->ctx, cluster, absent.self);
        api->cluster->members(api->cluster->ctx, note_absent, &absent);
    }
    size_t found;
    json_object_set_new(answer, g->list, page_of(g, all, &found));
    json_object_set_new(answer, "total", json_integer(KAP_MAX(total, g->same ? (json_int_t)found : 0)));
    json_decref(all);
}

void kap_reply_tree(struct kap_request *rq, const json_t *answer)
{
    char *text = json_dumps(answer, JSON_COMPACT);
    kap_buf_adds(kap_request_out(rq), text ? text : "{}");
    free(text);
    kap_reply_body(rq, 200, NULL);
}
