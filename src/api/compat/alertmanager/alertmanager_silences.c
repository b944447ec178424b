/* Implements GET /api/v2/silences and /api/v2/silence/ID, which show the silences of our own API (/alerts/silences) in
 * Alertmanager's format, and the helpers of alertmanager_silences.h. Alertmanager knows only label matchers, so our
 * conditions on topic, event ID, tags and levels are converted to those. */
#include "api/compat/alertmanager/alertmanager_silences.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "api/compat/routes.h"

#include <jansson.h>

/* --- Converting conditions to matchers --- */

static void write_matcher(struct kap_json *j, struct kap_str name, struct kap_str value, bool is_regex)
{
    kap_json_object(j);
    kap_json_member_str(j, "name", name);
    kap_json_member_str(j, "value", value);
    kap_json_member_bool(j, "isRegex", is_regex);
    kap_json_member_bool(j, "isEqual", true);
    kap_json_object_end(j);
}

/* Appends a character to a regular expression, escaped if necessary. */
static void add_literal(struct kap_buf *b, char c)
{
    if (strchr("\\.+*?()|[]{}^$", c))
        kap_buf_addc(b, '\\');
    kap_buf_addc(b, c);
}

/* Appends a valid glob pattern (base/text/str.h) as a regular expression. Sets such as [a-z] and [^a-z] have the same
 * syntax in both. */
static void add_glob(struct kap_buf *b, struct kap_str glob)
{
    bool in_set = false;
    for (size_t i = 0; i < glob.n; i++) {
        const char c = glob.p[i];
        if (c == '\\' && i + 1 < glob.n) {
            add_literal(b, glob.p[++i]);
        } else if (in_set || c == '[') {
            in_set = c != ']';
            kap_buf_addc(b, c);
        } else if (c == '*' || c == '?') {
            kap_buf_adds(b, c == '*' ? "[^/]*" : "[^/]");
        } else {
            add_literal(b, c);
        }
    }
}

/* Writes the matcher for a glob pattern. It is a plain comparison if the pattern has no special characters. */
static void write_glob(struct kap_json *j, struct kap_str name, struct kap_str glob)
{
    KAP_AUTO_BUF struct kap_buf regex = { 0 };
    const bool is_glob = strpbrk(glob.n ? glob.p : "", "*?[\\") != NULL;
    if (is_glob)
        add_glob(&regex, glob);
    write_matcher(j, name, is_glob ? kap_buf_str(&regex) : glob, is_glob);
}

/* Writes a matcher for the levels in the bit set `levels`, unless that is empty. */
static void write_levels(struct kap_json *j, unsigned levels)
{
    static const char *const names[] = { "ok", "info", "warning", "critical" };
    KAP_AUTO_BUF struct kap_buf any = { 0 };
    for (int l = KAP_LEVEL_OK; l <= KAP_LEVEL_CRITICAL; l++)
        if (levels >> l & 1)
            kap_buf_addf(&any, "%s%s", any.n ? "|" : "", names[l]);
    if (any.n)
        write_matcher(j, KAP_STR(KAP_LEVEL_LABEL), kap_buf_str(&any), true);
}

/* For a silence that lists single alerts, writes one matcher whose alternatives are their topics or their event IDs.
 * `label` is "topic" or "id". */
static void write_alerts(struct kap_json *j, const struct kap_silence *s, const char *label)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const bool is_id = strcmp(label, "id") == 0;
    for (size_t i = 0; i < s->nalerts; i++) {
        const struct kap_str text = is_id ? s->alerts[i].event : s->alerts[i].topic;
        kap_buf_adds(&b, i ? "|" : "");
        for (size_t k = 0; k < text.n; k++)
            add_literal(&b, text.p[k]);
    }
    write_matcher(j, kap_str(label), kap_buf_str(&b), true);
}

void kap_silence_matchers_json(const struct kap_silence *s, struct kap_json *j)
{
    kap_json_array(j);
    if (s->topic.n)
        write_glob(j, KAP_STR("topic"), s->topic);
    if (s->event.n)
        write_glob(j, KAP_STR("id"), s->event);
    for (size_t i = 0; i < s->ntags; i++)
        write_glob(j, kap_tag_label(s->tags[i].key, s->arena), s->tags[i].value);
    write_levels(j, s->levels);
    for (size_t i = 0; i < s->nmatchers; i++) {
        /* Clients would not send "isTerm" back, and an extended silence would then count as another one. */
        struct kap_matcher shown = s->matchers[i];
        shown.is_term = false;
        kap_matcher_json(&shown, j);
    }
    if (s->nalerts) {
        write_alerts(j, s, "topic");
        write_alerts(j, s, "id");
    }
    kap_json_array_end(j);
}

/* --- One silence --- */

int64_t kap_silence_start(const struct kap_silence *s)
{
    return s->starts_ns ? s->starts_ns : s->created_ns;
}

enum kap_silence_state kap_silence_state(const struct kap_silence *s, int64_t now_ns)
{
    return s->expires_ns <= now_ns         ? KAP_SILENCE_EXPIRED
           : kap_silence_start(s) > now_ns ? KAP_SILENCE_PENDING
                                           : KAP_SILENCE_ACTIVE;
}

/* The name of each enum kap_silence_state, which is also that of the parameter that selects it. */
static const char *const states[] = { "active", "pending", "expired" };

static void write_silence(struct kap_json *j, const struct kap_silence *s, int64_t now_ns)
{
    kap_json_object(j);
    kap_json_member_str(j, "id", s->id);
    kap_json_member_object(j, "status");
    kap_json_member_str(j, "state", kap_str(states[kap_silence_state(s, now_ns)]));
    kap_json_object_end(j);
    kap_alertmanager_write_time(j, "updatedAt", s->created_ns);
    kap_json_member_str(j, "comment", s->comment);
    kap_json_member_str(j, "createdBy", s->author);
    kap_alertmanager_write_time(j, "startsAt", kap_silence_start(s));
    kap_alertmanager_write_time(j, "endsAt", s->expires_ns);
    kap_json_key(j, "matchers");
    kap_silence_matchers_json(s, j);
    kap_json_object_end(j);
}

/* --- Selecting and sorting silences --- */

/* One silence of the response, already in JSON. */
struct listed_silence {
    enum kap_silence_state state;
    /* The sort key among silences of the same state. */
    int64_t order_ns;
    struct kap_str json;
};

struct listing {
    struct kap_arena *arena;
    struct kap_str id; /* Selects only the silence with this ID, unless it is empty. */
    struct kap_filter filter;
    bool is_state_omitted[KAP_COUNT(states)];
    int64_t now_ns;
    struct listed_silence *v;
    size_t n, cap;
};

static bool has_matcher(const json_t *matchers, const struct kap_matcher *m)
{
    for (size_t i = 0; i < json_array_size(matchers); i++) {
        const json_t *has = json_array_get(matchers, i);
        if (kap_str_is(m->name, json_string_value(json_object_get(has, "name"))) &&
            kap_str_is(m->value, json_string_value(json_object_get(has, "value"))) &&
            json_is_true(json_object_get(has, "isRegex")) == (m->regex != NULL) &&
            json_is_true(json_object_get(has, "isEqual")) == m->is_equal)
            return true;
    }
    return false;
}

/* Returns true if the silence has each matcher of the filter, with the same name, operator and value. That is how
 * Alertmanager filters silences. */
static bool matches_filter(const struct kap_filter *filter, const struct kap_silence *s)
{
    struct kap_json_tree tree;
    struct kap_json j;
    bool wanted = true;
    if (filter->n == 0)
        return true;
    kap_json_tree_init(&j, &tree);
    kap_silence_matchers_json(s, &j);
    json_auto_t *matchers = kap_json_tree_done(&j);
    for (size_t i = 0; i < filter->n && wanted; i++)
        wanted = has_matcher(matchers, &filter->v[i]);
    return wanted;
}

/* Adds a silence to the listing if the request selects it. */
static void collect_silence(void *ctx, const struct kap_silence *s)
{
    struct listing *l = ctx;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json j;
    const enum kap_silence_state state = kap_silence_state(s, l->now_ns);
    if ((l->id.n && !kap_str_eq(l->id, s->id)) || l->is_state_omitted[state] || !matches_filter(&l->filter, s))
        return;
    kap_json_init(&j, &text, false);
    write_silence(&j, s, l->now_ns);
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n++] = (struct listed_silence){ state,
                                            state == KAP_SILENCE_ACTIVE    ? s->expires_ns
                                            : state == KAP_SILENCE_PENDING ? kap_silence_start(s)
                                                                           : -s->expires_ns,
                                            kap_arena_str(l->arena, kap_buf_str(&text)) };
}

/* Sorts active silences first, by their end, then pending ones by their start, and then expired ones with the latest
 * first. */
static int compare_silences(const void *a, const void *b)
{
    const struct listed_silence *x = a, *y = b;
    if (x->state != y->state)
        return x->state < y->state ? -1 : 1;
    return x->order_ns < y->order_ns ? -1 : x->order_ns > y->order_ns;
}

static void collect_all(const struct kap_api *api, struct listing *l)
{
    kap_silences_each(kap_stored_silences_registry(api->silences), collect_silence, l);
    if (l->n)
        qsort(l->v, l->n, sizeof *l->v, compare_silences);
}

static void list_silences(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    struct listing l = { .arena = kap_request_arena(rq), .now_ns = kap_clock_wall(api->clock) };
    if (!kap_filter_read(rq, &l.filter))
        return;
    for (size_t i = 0; i < KAP_COUNT(states); i++)
        l.is_state_omitted[i] = !kap_alertmanager_read_bool(rq, states[i]);
    collect_all(api, &l);
    kap_filter_done(&l.filter);
    kap_reply_json(rq, &j);
    kap_json_array(&j);
    for (size_t i = 0; i < l.n; i++)
        kap_json_raw(&j, l.v[i].json);
    kap_json_array_end(&j);
    kap_free(l.v);
    kap_reply_body(rq, 200, NULL);
}

static void show_silence(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    struct listing l = { .arena = kap_request_arena(rq),
                         .id = kap_request_tail(rq),
                         .now_ns = kap_clock_wall(api->clock) };
    collect_all(api, &l);
    if (l.n) {
        kap_reply_json(rq, &j);
        kap_json_raw(&j, l.v[0].json);
        kap_reply_body(rq, 200, NULL);
    } else {
        kap_alertmanager_refuse(rq, 404, "silence not found");
    }
    kap_free(l.v);
}

const struct kap_route kap_routes_alertmanager_silences[] = {
    { "GET", "//api/v2/silences", list_silences, KAP_FOR_API, 0, "filter active pending expired" },
    { "GET", "//api/v2/silence/", show_silence, KAP_FOR_API, 0 },
    { 0 },
};
