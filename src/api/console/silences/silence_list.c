/* GET /alerts/silences?limit=N: one page of the silences that have not expired, as the console shows them
 * (silence_list_page() in silence_preview.h). The silence that expires first comes first, and acknowledgements are left
 * out.
 *
 * The registry of silences is read twice. The first pass collects the IDs for sorting, and the second writes the JSON
 * of only those on the page, with the number of open alerts that each matches. */
#include "api/console/silences/silence_preview.h"

#include "alerts/silences/silences.h"
#include "alerts/silences/terms.h"
#include "api/console/alerts/alert_texts.h"
#include "api/v1/resource.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"

#include <strings.h>

enum { NAMES_MAX = 3 };

/* One silence that passes the filter. */
struct entry {
    struct kap_str id;
    /* When the silence expires. */
    int64_t end_ns;
    /* The names of the first alerts that the silence selects by their IDs. */
    struct kap_str names[NAMES_MAX];
    size_t nnames;
    /* The silence as JSON. It stays empty unless the silence is on the page. */
    struct kap_buf json;
};

/* The state of one request. */
struct page {
    struct kap_arena *arena;
    /* The text to search for; "" matches all. */
    const char *filter;
    /* The result of silence_count_hits(). */
    struct kap_map *hits;
    int64_t now_ns;
    /* The entries of all pages. */
    struct entry *entries;
    size_t n, cap;
    /* Maps an ID to its entry, for the silences on the requested page. */
    struct kap_map *shown;
};

/* Appends the text and a space to the buffer `ctx`. */
static void add_searched_text(void *ctx, struct kap_str text)
{
    kap_buf_add(ctx, text);
    kap_buf_addc(ctx, ' ');
}

/* Returns whether the text of a silence contains `filter`, ignoring case. The text has what users see of it: its
 * terms, its event IDs, its comment and its author. */
static bool contains_text(const struct kap_silence *s, const char *filter)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_silence_each_term(s, add_searched_text, &b);
    for (size_t i = 0; i < s->nalerts; i++)
        add_searched_text(&b, s->alerts[i].event);
    add_searched_text(&b, s->comment);
    add_searched_text(&b, s->author);
    return strcasestr(b.p, filter) != NULL;
}

/* First pass: adds an entry for a silence that belongs in the list. */
static void collect_silence(void *ctx, const struct kap_silence *s)
{
    struct page *p = ctx;
    if (s->is_acknowledgement || s->expires_ns <= p->now_ns || (*p->filter && !contains_text(s, p->filter)))
        return;
    KAP_GROW(p->entries, p->cap, p->n + 1);
    p->entries[p->n++] = (struct entry){ .id = kap_arena_str(p->arena, s->id), .end_ns = s->expires_ns };
}

/* An open alert whose name is offered to the silences that match it. */
struct naming {
    const struct page *page;
    const struct kap_listed_alert *alert;
};

static bool selects_by_id(const struct kap_silence *s)
{
    bool has_id = s->nalerts || s->event.n;
    for (size_t i = 0; i < s->nmatchers; i++)
        has_id |= kap_str_is(s->matchers[i].name, KAP_ID_LABEL);
    return has_id;
}

static void add_alert_name(void *ctx, const struct kap_silence *s)
{
    const struct naming *naming = ctx;
    struct entry *e = kap_map_get(naming->page->shown, s->id);
    if (!e || e->nnames == NAMES_MAX || !selects_by_id(s))
        return;
    const struct kap_str name = alert_make_name(naming->alert, naming->page->arena);
    /* An alert with several topics matches once for each of them. */
    if (e->nnames == 0 || !kap_str_eq(e->names[e->nnames - 1], name))
        e->names[e->nnames++] = name;
}

/* Fills in the names of the entries on the page. An ID can have 150 characters, which say little to a person. */
static void name_alerts(struct kap_silences *all, const struct alert_selection *open, const struct page *p)
{
    for (size_t i = 0; i < open->n; i++) {
        struct naming naming = { p, open->items[i].alert };
        for (size_t t = 0; open->items[i].state != KAP_ALERT_UNACKNOWLEDGED && t < naming.alert->ntopics; t++) {
            const struct kap_event ev = alert_as_event(naming.alert, naming.alert->topics[t]);
            kap_silences_each_matching(all, &ev, &naming.alert->timestamps, open->now_ns, add_alert_name, &naming);
        }
    }
}

/* Adds a term to the array that the struct kap_json `ctx` is writing. */
static void write_term(void *ctx, struct kap_str term)
{
    kap_json_str(ctx, term);
}

/* Second pass: writes the JSON of a silence that is on the page. */
static void render_silence(void *ctx, const struct kap_silence *s)
{
    const struct page *p = ctx;
    struct entry *e = kap_map_get(p->shown, s->id);
    struct kap_json j;
    if (!e)
        return;
    kap_json_init(&j, &e->json, false);
    kap_json_object(&j);
    kap_silence_members_json(s, &j);
    kap_json_member_array(&j, "terms");
    kap_silence_each_term(s, write_term, &j);
    kap_json_array_end(&j);
    kap_json_member_cstr(&j, "state", kap_silence_is_active_at(s, p->now_ns) ? "holds" : "pending");
    kap_json_member_u64(&j, "hits", silence_get_hits(p->hits, s));
    if (e->nnames) {
        kap_json_member_array(&j, "alert-names");
        for (size_t i = 0; i < e->nnames; i++)
            kap_json_str(&j, e->names[i]);
        kap_json_array_end(&j);
    }
    kap_json_object_end(&j);
}

static void note_silence(void *ctx, const struct kap_silence *s)
{
    *(bool *)ctx |= !s->is_acknowledgement;
}

/* Writes "hits", the number of open alerts that any active silence matches, and "acknowledged-hits", those among them
 * that the alert list shows as acknowledged. */
static void write_total_hits(struct kap_silences *all, const struct alert_selection *open, struct kap_json *j)
{
    size_t hits = 0, acknowledged = 0;
    for (size_t i = 0; i < open->n; i++) {
        const struct alert_item *it = &open->items[i];
        bool is_hit = false;
        for (size_t t = 0; it->state != KAP_ALERT_UNACKNOWLEDGED && t < it->alert->ntopics && !is_hit; t++) {
            const struct kap_event ev = alert_as_event(it->alert, it->alert->topics[t]);
            kap_silences_each_matching(all, &ev, &it->alert->timestamps, open->now_ns, note_silence, &is_hit);
        }
        hits += is_hit;
        acknowledged += is_hit && it->state == KAP_ALERT_ACKNOWLEDGED;
    }
    kap_json_member_u64(j, "hits", hits);
    kap_json_member_u64(j, "acknowledged-hits", acknowledged);
}

static int compare_expiry(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;
    return a->end_ns != b->end_ns ? (a->end_ns > b->end_ns) - (a->end_ns < b->end_ns) : kap_str_cmp(a->id, b->id);
}

void silence_list_page(const struct kap_api *api, struct kap_request *rq)
{
    struct kap_silences *all = kap_stored_silences_registry(api->silences);
    struct kap_error err;
    struct kap_json j;
    size_t offset = 0, limit = 0;
    if (!kap_query_page(rq, INT64_MAX, KAP_PAGE_ROWS, &offset, &limit))
        return;
    struct alert_selection open;
    if (alert_select(api, &silence_all_open, kap_request_arena(rq), &open, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    struct page p = { .arena = kap_request_arena(rq),
                      .hits = silence_count_hits(&open),
                      .now_ns = kap_clock_wall(api->clock) };
    p.filter = kap_arena_str(p.arena, kap_request_query(rq, "filter")).p;
    kap_silences_each(all, collect_silence, &p);
    if (p.n)
        qsort(p.entries, p.n, sizeof *p.entries, compare_expiry);
    const size_t from = KAP_MIN(offset, p.n), to = KAP_MIN(p.n, from + limit);
    p.shown = kap_map_new();
    for (size_t i = from; i < to; i++)
        (void)kap_map_put(p.shown, p.entries[i].id, &p.entries[i]);
    name_alerts(all, &open, &p);
    kap_silences_each(all, render_silence, &p);
    kap_json_init(&j, kap_request_out(rq), false);
    kap_json_object(&j);
    kap_json_member_u64(&j, "total", p.n);
    write_total_hits(all, &open, &j);
    alert_select_done(&open);
    kap_json_member_array(&j, "silences");
    for (size_t i = from; i < to; i++) {
        if (p.entries[i].json.n) /* The JSON is empty if the silence was deleted between the passes. */
            kap_json_raw(&j, kap_buf_str(&p.entries[i].json));
        kap_buf_done(&p.entries[i].json);
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_map_free(p.shown);
    kap_map_free(p.hits);
    kap_free(p.entries);
    kap_reply_body(rq, 200, NULL);
}
