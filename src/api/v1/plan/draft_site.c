/* Implements draft_site.h. Each kind is first copied from the server, and then changed if the site is the one after the
 * changes. */
#include "api/v1/plan/draft_site.h"

#include "alerts/state/listing/filter.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/definitions/inhibitions.h"
#include "config/definitions/silences.h"
#include "oncall/draft.h"

/* A silence is short if it mutes for at most this long in a week. */
#define SHORT_SILENCE_NS (24 * KAP_HOUR)
/* A silence that is not among the changes counts only if it lasts longer than this from its start to its expiry. */
#define PERMANENT_SILENCE_NS (28 * 24 * KAP_HOUR)

/* Returns the changes of one kind that apply to the site, by ID, or NULL. */
static json_t *get_changes(const struct kap_draft_site *site, const char *kinds)
{
    return site->side == KAP_PLAN_AFTER ? json_object_get(site->changes, kinds) : NULL;
}

/* --- Handlers --- */

static void get_handler_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    const struct kap_draft_site *site = ctx;
    const json_t *disabled = get_changes(site, "disables");
    kap_topics_get_env(site->api->topics, type, ret);
    for (size_t i = 0; type->section && i < json_array_size(disabled); i++)
        if (kap_str_is(kap_json_text(json_array_get(disabled, i)), type->section))
            ret->nconfigs = 0;
}

/* Adds or replaces the handler whose key is "TOPIC/ID", or deletes it if `body` is null. */
static void change_handler(const struct kap_draft_site *site, struct kap_str key, json_t *body)
{
    const char *slash = memchr(key.p, '/', key.n);
    if (!slash)
        return;
    KAP_AUTO_FREE char *topic = kap_strndup(key.p, (size_t)(slash - key.p));
    const struct kap_str id = kap_strn(slash + 1, key.n - (size_t)(slash - key.p) - 1);
    if (json_is_null(body)) {
        kap_topics_delete_handler(site->topics, kap_str(topic), id);
        return;
    }
    struct kap_handler_spec spec;
    struct kap_error err;
    json_auto_t *named = json_copy(body);
    json_object_set_new(named, "id", kap_json_tree_str(id));
    if (kap_handler_spec_read(named, topic, &spec, &err) != KAP_OK)
        return;
    if (kap_handler_spec_check(&spec, &err) == KAP_OK)
        (void)kap_topics_put_handler(site->topics, &spec, &err);
    kap_handler_spec_done(&spec);
}

/* Adds a stored definition to the JSON object `all`. */
static bool collect_definition(void *all, struct kap_str id, struct kap_str text)
{
    json_object_setn_new(all, id.p, id.n, json_loadb(text.p, text.n, JSON_ALLOW_NUL, NULL));
    return true;
}

/* Returns a new object with the stored definitions of one kind by ID. */
static json_t *list_stored(const struct kap_draft_site *site, enum kap_definition_kind kind)
{
    json_t *all = json_object();
    struct kap_error err;
    (void)kap_definitions_each(site->api->inhibitions->definitions, kind, collect_definition, all, &err);
    return all;
}

static void add_handlers(const struct kap_draft_site *site)
{
    json_auto_t *stored = list_stored(site, KAP_DEFINITION_HANDLER);
    json_t *changes = get_changes(site, "handlers"), *body;
    const char *key;
    json_object_foreach(stored, key, body) change_handler(site, kap_str(key), body);
    json_object_foreach(changes, key, body) change_handler(site, kap_str(key), body);
}

/* --- People and schedules --- */

static void change_on_call(const struct kap_draft_site *site, enum kap_oncall_kind kind, const char *kinds)
{
    json_t *changes = get_changes(site, kinds), *body;
    struct kap_error err;
    const char *id;
    json_object_foreach(changes, id, body)
    {
        json_auto_t *named = json_copy(body);
        json_object_set_new(named, "id", json_string(id));
        if (json_is_null(body))
            (void)kap_oncall_drop(site->oncall, kind, kap_str(id), &err);
        else
            (void)kap_oncall_put(site->oncall, kind, named, KAP_HOST_FULL_ACCESS, NULL, &err);
    }
}

/* --- Silences --- */

/* Returns for how long the silence's windows are open in a week. */
static int64_t sum_windows(const struct kap_silence *s)
{
    enum { DAY_MINUTES = 24 * 60 };
    int64_t minutes = 0;
    for (size_t i = 0; i < s->nwindows; i++) {
        const int length = s->windows[i].to_minute - s->windows[i].from_minute;
        minutes += (int64_t)__builtin_popcount(s->windows[i].days & KAP_WINDOW_WEEKDAYS) *
                   (length > 0 ? length : length + DAY_MINUTES);
    }
    return minutes * KAP_MINUTE;
}

/* Returns whether the silence is long enough to count. */
static bool is_lasting(const struct kap_draft_site *site, const struct kap_silence *s)
{
    const bool changes = kap_plan_find_change(site->changes, "silences", s->id) != NULL;
    const int64_t span_ns = s->expires_ns - KAP_MAX(s->starts_ns, KAP_MAX(s->created_ns, (int64_t)0));
    return !s->until_ok && s->expires_ns > kap_clock_wall(site->api->clock) &&
           span_ns > (changes ? SHORT_SILENCE_NS : PERMANENT_SILENCE_NS) &&
           (s->nwindows == 0 || sum_windows(s) > SHORT_SILENCE_NS);
}

/* Adds or replaces a silence, and takes over the contents of `s`. It applies regardless of its start and expiry. */
static void put_silence(struct kap_draft_site *site, struct kap_silence *s)
{
    if (is_lasting(site, s)) {
        site->is_changed |= json_object_getn(get_changes(site, "silences"), s->id.p, s->id.n) != NULL;
        s->starts_ns = 0;
        s->expires_ns = INT64_MAX;
        kap_silences_put(site->silences, s);
    } else {
        kap_silences_drop(site->silences, s->id);
        kap_silence_done(s);
    }
}

static void copy_silence(void *ctx, const struct kap_silence *stored)
{
    struct kap_json_tree tree;
    struct kap_silence copy;
    struct kap_error err;
    struct kap_json j;
    if (!is_lasting(ctx, stored))
        return;
    kap_json_tree_init(&j, &tree);
    kap_silence_json(stored, &j);
    json_auto_t *json = kap_json_tree_done(&j);
    if (kap_silence_read(json, stored->created_ns, &copy, &err) == KAP_OK)
        put_silence(ctx, &copy);
}

static void add_silences(struct kap_draft_site *site)
{
    json_t *changes = get_changes(site, "silences"), *body;
    const char *id;
    kap_silences_each(kap_stored_silences_registry(site->api->silences), copy_silence, site);
    const size_t ncopied = kap_silences_len(site->silences);
    json_object_foreach(changes, id, body)
    {
        struct kap_silence s;
        struct kap_error err;
        json_auto_t *named = json_deep_copy(body);
        json_object_set_new(named, "id", json_string(id));
        if (json_is_null(body))
            kap_silences_drop(site->silences, kap_str(id));
        else if (kap_alert_filter_expand_in_silence(named, &err) == KAP_OK &&
                 kap_silence_make(named, kap_clock_wall(site->api->clock), &s, &err) == KAP_OK)
            put_silence(site, &s);
    }
    site->is_changed |= kap_silences_len(site->silences) != ncopied;
}

/* --- Inhibitions --- */

/* Opens the alerts in the site's table. The site has no handlers yet, so they go nowhere. */
static void open_alerts(const struct kap_draft_site *site, const struct kap_event *open, size_t n)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_decision decision = { 0 };
    for (size_t i = 0; i < n; i++) {
        struct kap_event *ev;
        struct kap_error err;
        encoded.n = 0;
        kap_event_encode(&open[i], &encoded); /* The table needs an event with a reference count. */
        if (kap_event_decode(kap_buf_str(&encoded), &ev, &err) != KAP_OK)
            continue;
        kap_topics_apply(site->topics, ev, kap_clock_mono(site->api->clock), &decision);
        kap_event_unref(ev);
    }
    kap_decision_done(&decision);
}

/* Adds the site's version of each inhibition that changes. */
static void add_inhibitions(const struct kap_draft_site *site)
{
    json_auto_t *stored = list_stored(site, KAP_DEFINITION_INHIBITION);
    json_t *changes = json_object_get(site->changes, "inhibitions"), *body;
    const char *id;
    json_object_foreach(changes, id, body)
    {
        struct kap_inhibition *in = NULL;
        struct kap_error err;
        const bool is_changed = site->side == KAP_PLAN_AFTER &&
                                (json_is_null(body) || kap_inhibition_read(kap_str(id), body, &in, &err) == KAP_OK);
        if (!is_changed)
            (void)kap_inhibition_read(kap_str(id), json_object_get(stored, id), &in, &err);
        kap_topics_set_inhibition(site->topics, kap_str(id), in);
    }
}

/* --- The site --- */

struct kap_draft_site *kap_draft_site_new(const struct kap_api *api, json_t *changes, enum kap_plan_side side,
                                          const struct kap_event *open, size_t nopen)
{
    struct kap_draft_site *site = KAP_NEW(struct kap_draft_site);
    *site = (struct kap_draft_site){ api, changes, side, .silences = kap_silences_new() };
    site->is_changed = side == KAP_PLAN_AFTER &&
                       json_object_size(changes) > (json_object_get(changes, "silences") ? 1 : 0);
    site->topics = kap_topics_new(&(struct kap_topics_options){ .types = api->handler_types,
                                                                .env = get_handler_env,
                                                                .env_ctx = site,
                                                                .clock = api->clock,
                                                                .silences = site->silences });
    if (json_object_size(json_object_get(changes, "inhibitions"))) {
        open_alerts(site, open, nopen);
        add_inhibitions(site);
    }
    add_silences(site);
    add_handlers(site);
    site->oncall = kap_oncall_draft_new(api->oncall, site->topics);
    change_on_call(site, KAP_ONCALL_PERSON, "people");
    change_on_call(site, KAP_ONCALL_SCHEDULE, "schedules");
    kap_oncall_draft_copy_calendars(site->oncall, api->oncall);
    return site;
}

void kap_draft_site_free(struct kap_draft_site *site)
{
    kap_oncall_draft_free(site->oncall);
    kap_topics_free(site->topics);
    kap_silences_free(site->silences);
    kap_free(site);
}
