/* Merges lists that are spread over the members of the cluster (merged_list.h). For one page, it fetches the first
 * `offset` + `limit` entries of every member, sorts all by time, drops duplicates and cuts out the page. */
#include "api/v1/forwarding/merged_list.h"

#include "api/v1/forwarding/fan_out.h"
#include "api/v1/resource.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "cluster/membership/cluster_api.h"
#include "cluster/membership/peers.h"

/* Another member asks for the first `offset` + `limit` entries as one page, so its limit may be higher than a
 * client's. */
bool kap_merged_list_read_page(struct kap_request *rq, struct kap_page_limits limits, struct kap_merged_list *g)
{
    const size_t max_limit = limits.max_limit + (kap_request_is_from_member(rq) ? limits.max_offset : 0);
    g->limit = limits.default_limit;
    return kap_query_page(rq, limits.max_offset, max_limit, &g->offset, &g->limit);
}

void kap_merged_list_cover_absent(const struct kap_api *api, struct kap_request *rq, struct kap_history_query *q)
{
    q->with_absent = !kap_request_is_from_member(rq);
    if (!q->with_absent)
        return;
    q->present = kap_arena_alloc(kap_request_arena(rq), KAP_MEMBERS_MAX * sizeof *q->present);
    q->npresent = kap_peers_list_reachable(api->peers, q->present, KAP_MEMBERS_MAX);
}

/* Appends the path and the query with which another member is asked for its first `n` entries. The client's paging and
 * credentials (`u`, `p`) are left out. */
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

/* --- Members that did not respond --- */

/* Adds a member, with the reason why its entries are lacking, to the array "missing" of the response. */
static void add_missing(json_t *response, struct kap_str member, const char *why)
{
    json_t *missing = json_object_get(response, "missing"), *entry = json_object();
    if (!missing) {
        missing = json_array();
        json_object_set_new(response, "missing", missing);
    }
    json_object_set_new(entry, "member", json_stringn(member.p, member.n));
    json_object_set_new(entry, "error", json_string(why));
    json_array_append_new(missing, entry);
}

/* A search for members that are down: those other than `self` that have no entry in `called`. */
struct absent_search {
    json_t *response;
    kap_uuid self;
    const struct kap_member_responses *called;
};

static void add_if_absent(void *ctx, const struct kap_listed_member *m)
{
    const struct absent_search *a = ctx;
    for (size_t i = 0; i < a->called->n; i++)
        if (kap_str_is(m->id, a->called->v[i].member))
            return;
    if (!kap_str_is(m->id, a->self))
        add_missing(a->response, m->id, "the member is down");
}

/* --- Merging the lists --- */

/* An entry of the list with its sort key. */
struct entry {
    int64_t time_ns;
    json_t *v;
    size_t i; /* The position before sorting, which keeps entries with equal times in their order. */
};

static int compare_newest_first(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;
    const int c = (a->time_ns < b->time_ns) - (a->time_ns > b->time_ns);
    return c ? c : (a->i > b->i) - (a->i < b->i);
}

static bool is_same_entry(const struct kap_merged_list *g, const json_t *a, const json_t *b)
{
    for (const char *const *key = g->identity_keys; *key; key++)
        if (!json_equal(json_object_get(a, *key), json_object_get(b, *key)))
            return false;
    return true;
}

/* Sorts `all` by time, drops duplicates, and returns the requested page as a new array. Stores the number of distinct
 * entries in `ret_n`. */
static json_t *make_page(const struct kap_merged_list *g, json_t *all, size_t *ret_n)
{
    const size_t n = json_array_size(all);
    KAP_AUTO_FREE struct entry *v = KAP_ARRAY(struct entry, n + 1);
    json_t *page = json_array();
    for (size_t i = 0; i < n; i++) {
        json_t *entry = json_array_get(all, i);
        const char *time = json_string_value(json_object_get(entry, g->time_key));
        v[i] = (struct entry){ .v = entry, .i = i };
        if (!time || kap_time_parse_rfc3339(kap_str(time), &v[i].time_ns, NULL) != KAP_OK)
            v[i].time_ns = INT64_MAX; /* An entry without a time has not ended yet, and comes first. */
    }
    qsort(v, n, sizeof *v, compare_newest_first);
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        bool is_duplicate = false;
        for (size_t k = kept; g->identity_keys && k-- > 0 && v[k].time_ns == v[i].time_ns && !is_duplicate;)
            is_duplicate = is_same_entry(g, v[k].v, v[i].v);
        if (!is_duplicate)
            v[kept++] = v[i];
    }
    for (size_t i = g->offset; i < kept && i < g->offset + g->limit; i++)
        json_array_append(page, v[i].v);
    *ret_n = kept;
    return page;
}

/* Appends one member's entries to `response` and updates `total`, or lists the member as missing if it sent no list.
 * Totals are added up if each member has its own entries. If members share entries, the largest total counts. */
static void merge_response(const struct kap_merged_list *g, struct kap_member_response *from, json_t *response,
                           json_int_t *total)
{
    json_t *list = json_object_get(from->json, g->list_key);
    const json_int_t n = json_integer_value(json_object_get(from->json, "total"));
    if (json_is_array(list)) {
        json_array_extend(json_object_get(response, g->list_key), list);
        *total = g->identity_keys ? KAP_MAX(*total, n) : *total + n;
    } else if (from->status != 404 || !g->may_be_unknown) {
        json_auto_t *body = json_loadb(from->body.n ? from->body.p : "", from->body.n, 0, NULL);
        const char *why = json_string_value(json_object_get(body, "error"));
        if (from->status)
            (void)kap_fail(&from->err, KAP_EIO, "it has answered with status %d: %s", from->status,
                           why ? why : "no list");
        add_missing(response, kap_str(from->member), from->err.msg);
    }
}

/* Merges the responses of the other members into `response`, and lists members that are down as missing. Does nothing
 * for a request from another member. */
static void merge_responses(const struct kap_api *api, const struct kap_request *rq, const struct kap_merged_list *g,
                            const struct kap_member_responses *others, json_t *response, json_int_t *total)
{
    kap_uuid cluster = "";
    struct absent_search absent = { .response = response, .called = others };
    if (kap_request_is_from_member(rq))
        return;
    for (size_t i = 0; i < others->n; i++)
        merge_response(g, &others->v[i], response, total);
    kap_cluster_get_ids(api->cluster, cluster, absent.self);
    kap_cluster_each_member(api->cluster, add_if_absent, &absent);
}

void kap_merged_list_append_all(const struct kap_api *api, struct kap_request *rq, const char *list, json_t *response)
{
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_repeat_on_all(api, rq);
    json_int_t total = 0;
    merge_responses(api, rq, &(struct kap_merged_list){ .list_key = list }, &others, response, &total);
}

void kap_merged_list_merge_page(const struct kap_api *api, struct kap_request *rq, const struct kap_merged_list *g,
                                json_t *response)
{
    json_auto_t *all = json_incref(json_object_get(response, g->list_key));
    json_int_t total = json_integer_value(json_object_get(response, "total"));
    KAP_AUTO_BUF struct kap_buf target = { 0 };
    write_target(rq, g->offset + g->limit, &target);
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_fan_out(api, rq, kap_buf_str(&target), KAP_STR(""));
    merge_responses(api, rq, g, &others, response, &total);
    size_t found;
    json_object_set_new(response, g->list_key, make_page(g, all, &found));
    json_object_set_new(response, "total", json_integer(KAP_MAX(total, g->identity_keys ? (json_int_t)found : 0)));
}

void kap_reply_tree(struct kap_request *rq, const json_t *response)
{
    char *text = json_dumps(response, JSON_COMPACT);
    kap_buf_adds(kap_request_out(rq), text ? text : "{}");
    free(text);
    kap_reply_body(rq, 200, NULL);
}
