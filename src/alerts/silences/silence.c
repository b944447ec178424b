/* Reads and writes the JSON of one silence, which suppresses the notifications of matching alerts, and matches it
 * against events. silence.h shows the format. */
#include "alerts/silences/silence.h"

#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/time/zone_names.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"
#include "base/data/tags.h"

#define LATEST_NS (INT64_C(9214646399) * KAP_S) /* The latest time that can be stored: the end of the year 2261. */

/* --- Reading --- */

struct reader {
    struct kap_silence *s;
    /* The member "duration", or 0. It is converted to `expires_ns` when all members have been read. */
    int64_t duration_ns;
};

static enum kap_status read_text(const char *key, const json_t *v, struct kap_silence *s, struct kap_str *ret,
                                 struct kap_error *err)
{
    if (!json_is_string(v))
        return kap_fail(err, KAP_EINVAL, "silence: \"%s\" must be a string", key);
    *ret = kap_arena_str(s->arena, kap_strn(json_string_value(v), json_string_length(v)));
    return KAP_OK;
}

static enum kap_status read_glob(const char *key, const json_t *v, struct kap_silence *s, struct kap_str *ret,
                                 struct kap_error *err)
{
    struct kap_str text;
    KAP_TRY(read_text(key, v, s, &text, err));
    if (kap_glob(text, KAP_STR("")) < 0)
        return kap_fail(err, KAP_EINVAL, "silence: \"%s\": bad pattern \"%.*s\"", key, KAP_STR_ARG(text));
    *ret = text;
    return KAP_OK;
}

static enum kap_status read_time(const char *key, const json_t *v, struct kap_silence *s, int64_t *ret,
                                 struct kap_error *err)
{
    struct kap_str text;
    KAP_TRY(read_text(key, v, s, &text, err));
    const bool is_end = ret == &s->expires_ns;
    if ((is_end ? kap_time_parse_end(text, ret, err) : kap_time_parse_rfc3339(text, ret, err)) != KAP_OK)
        return kap_wrap(err, "silence: \"%s\"", key);
    return KAP_OK;
}

static enum kap_status read_duration(const json_t *v, struct reader *r, struct kap_error *err)
{
    struct kap_str text;
    KAP_TRY(read_text("duration", v, r->s, &text, err));
    if (kap_duration_parse_influx(text, &r->duration_ns, err) != KAP_OK)
        return kap_wrap(err, "silence: \"duration\"");
    if (r->duration_ns <= 0)
        return kap_fail(err, KAP_EINVAL, "silence: \"duration\" must be greater than 0");
    return KAP_OK;
}

static enum kap_status read_levels(const json_t *v, struct kap_silence *s, struct kap_error *err)
{
    if (!json_is_array(v))
        return kap_fail(err, KAP_EINVAL, "silence: \"levels\" must be a list of levels");
    for (size_t i = 0; i < json_array_size(v); i++) {
        struct kap_str name;
        enum kap_level level;
        KAP_TRY(read_text("levels", json_array_get(v, i), s, &name, err));
        if (!kap_level_parse(name, &level))
            return kap_fail(err, KAP_EINVAL, "silence: \"levels\": unknown level \"%.*s\"", KAP_STR_ARG(name));
        s->levels |= 1U << level;
    }
    return KAP_OK;
}

static enum kap_status read_tags(const json_t *v, struct kap_silence *s, struct kap_error *err)
{
    if (!json_is_object(v))
        return kap_fail(err, KAP_EINVAL, "silence: \"tags\" must be an object of patterns");
    if (json_object_size(v) > KAP_SILENCE_TAGS)
        return kap_fail(err, KAP_ELIMIT, "silence: \"tags\": at most %d", KAP_SILENCE_TAGS);
    s->tags = KAP_ARENA_ARRAY(s->arena, struct kap_tag_glob, json_object_size(v) + 1);
    void *it = json_object_iter((json_t *)(uintptr_t)v);
    for (; it; it = json_object_iter_next((json_t *)(uintptr_t)v, it)) {
        const char *key = json_object_iter_key(it);
        struct kap_tag_glob *tag = &s->tags[s->ntags++];
        tag->key = kap_arena_str(s->arena, kap_str(key));
        KAP_TRY(read_glob(key, json_object_iter_value(it), s, &tag->value, err));
    }
    return KAP_OK;
}

static enum kap_status read_matchers(const json_t *v, struct kap_silence *s, struct kap_error *err)
{
    if (!json_is_array(v))
        return kap_fail(err, KAP_EINVAL, "silence: \"matchers\" must be a list");
    if (json_array_size(v) > KAP_SILENCE_TAGS)
        return kap_fail(err, KAP_ELIMIT, "silence: \"matchers\": at most %d", KAP_SILENCE_TAGS);
    s->matchers = KAP_ARENA_ARRAY(s->arena, struct kap_matcher, json_array_size(v) + 1);
    for (size_t i = 0; i < json_array_size(v); i++)
        if (kap_matcher_read(json_array_get(v, i), s->arena, &s->matchers[s->nmatchers++], err) != KAP_OK)
            return kap_wrap(err, "silence: \"matchers\"");
    return KAP_OK;
}

/* Reads "up-to", which selects all levels from INFO up to the given one. */
static enum kap_status read_up_to(const json_t *v, struct kap_silence *s, struct kap_error *err)
{
    struct kap_str name;
    enum kap_level level;
    KAP_TRY(read_text("up-to", v, s, &name, err));
    if (!kap_level_parse(name, &level) || level == KAP_LEVEL_OK)
        return kap_fail(err, KAP_EINVAL, "silence: \"up-to\" must be INFO, WARNING or CRITICAL");
    for (int l = KAP_LEVEL_INFO; l <= (int)level; l++)
        s->levels |= 1U << l;
    return KAP_OK;
}

static enum kap_status read_windows(const json_t *v, struct kap_silence *s, struct kap_error *err)
{
    if (!json_is_array(v) || json_array_size(v) > KAP_SILENCE_WINDOWS)
        return kap_fail(err, KAP_EINVAL, "silence: \"windows\" must be a list, of at most %d", KAP_SILENCE_WINDOWS);
    s->windows = KAP_ARENA_ARRAY(s->arena, struct kap_window, json_array_size(v) + 1);
    for (size_t i = 0; i < json_array_size(v); i++)
        if (kap_window_read(json_array_get(v, i), &s->windows[s->nwindows++], err) != KAP_OK)
            return kap_wrap(err, "silence: \"windows\"");
    return KAP_OK;
}

static enum kap_status read_zone(const json_t *v, struct kap_silence *s, struct kap_error *err)
{
    KAP_TRY(read_text("zone", v, s, &s->zone_name, err));
    kap_tz_free(s->zone);
    s->zone = NULL;
    if (kap_zone_load_typed(s->zone_name, &s->zone, err) != KAP_OK)
        return kap_wrap(err, "silence: \"zone\"");
    return KAP_OK;
}

/* Reads a member whose only allowed value is `expected`, and sets the flag `ret`. */
static enum kap_status read_constant(const char *key, const json_t *v, const char *expected, struct kap_silence *s,
                                     bool *ret, struct kap_error *err)
{
    struct kap_str text;
    KAP_TRY(read_text(key, v, s, &text, err));
    if (strcasecmp(text.p, expected) != 0)
        return kap_fail(err, KAP_EINVAL, "silence: \"%s\" must be \"%s\"", key, expected);
    *ret = true;
    return KAP_OK;
}

static enum kap_status read_alert(const json_t *v, struct kap_silence *s, struct kap_silence_alert *ret,
                                  struct kap_error *err)
{
    const json_t *level = json_object_get(v, "level");
    struct kap_str name;
    if (!json_is_object(v))
        return kap_fail(err, KAP_EINVAL, "silence: \"alerts\" must be a list of objects");
    KAP_TRY(read_text("topic", json_object_get(v, "topic"), s, &ret->topic, err));
    KAP_TRY(read_text("event", json_object_get(v, "event"), s, &ret->event, err));
    if (json_object_get(v, "seen"))
        KAP_TRY(read_time("seen", json_object_get(v, "seen"), s, &ret->seen_ns, err));
    if (json_object_get(v, "confirmed"))
        KAP_TRY(read_time("confirmed", json_object_get(v, "confirmed"), s, &ret->confirmed_ns, err));
    if (json_object_get(v, "sent-to"))
        KAP_TRY(read_text("sent-to", json_object_get(v, "sent-to"), s, &ret->sent_to, err));
    if (json_object_get(v, "handed-by"))
        KAP_TRY(read_text("handed-by", json_object_get(v, "handed-by"), s, &ret->handed_by, err));
    if (json_object_get(v, "incident-filter"))
        KAP_TRY(read_text("incident-filter", json_object_get(v, "incident-filter"), s, &ret->filter, err));
    ret->covers_incident = ret->filter.n || json_is_true(json_object_get(v, "incident"));
    ret->notifies = json_is_true(json_object_get(v, "notify"));
    ret->level = KAP_LEVEL_CRITICAL;
    if (!level)
        return KAP_OK;
    KAP_TRY(read_text("level", level, s, &name, err));
    return kap_level_parse(name, &ret->level)
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "silence: \"alerts\": unknown level \"%.*s\"", KAP_STR_ARG(name));
}

static enum kap_status read_alerts(const json_t *v, struct kap_silence *s, struct kap_error *err)
{
    if (!json_is_array(v) || json_array_size(v) > KAP_SILENCE_ALERTS)
        return kap_fail(err, KAP_EINVAL, "silence: \"alerts\" must be a list, of at most %d", KAP_SILENCE_ALERTS);
    s->alerts = KAP_ARENA_ARRAY(s->arena, struct kap_silence_alert, json_array_size(v) + 1);
    for (size_t i = 0; i < json_array_size(v); i++)
        KAP_TRY(read_alert(json_array_get(v, i), s, &s->alerts[s->nalerts++], err));
    return KAP_OK;
}

/* The members of the JSON object, in the order of their names in `members`. */
enum member {
    ID,
    TOPIC,
    EVENT,
    TAGS,
    LEVELS,
    UP_TO,
    MATCHERS,
    COMMENT,
    CREATED,
    AUTHOR,
    STARTS,
    EXPIRES,
    DURATION,
    WINDOWS,
    ZONE,
    UNTIL,
    KIND,
    ALERTS,
    LINK
};
static const char *const members[] = { "id",      "topic",   "event",  "tags",   "levels",  "up-to",    "matchers",
                                       "comment", "created", "author", "starts", "expires", "duration", "windows",
                                       "zone",    "until",   "kind",   "alerts", "link" };

static enum kap_status read_member(struct reader *r, const char *key, const json_t *v, struct kap_error *err)
{
    struct kap_silence *s = r->s;
    size_t m = 0;
    while (m < KAP_COUNT(members) && strcmp(key, members[m]) != 0)
        m++;
    switch (m) {
    case ID: return read_text(key, v, s, &s->id, err);
    case TOPIC: return read_glob(key, v, s, &s->topic, err);
    case EVENT: return read_glob(key, v, s, &s->event, err);
    case TAGS: return read_tags(v, s, err);
    case LEVELS: return read_levels(v, s, err);
    case UP_TO: return read_up_to(v, s, err);
    case MATCHERS: return read_matchers(v, s, err);
    case COMMENT: return read_text(key, v, s, &s->comment, err);
    case CREATED: return read_time(key, v, s, &s->created_ns, err);
    case AUTHOR: return read_text(key, v, s, &s->author, err);
    case STARTS: return read_time(key, v, s, &s->starts_ns, err);
    case EXPIRES: return read_time(key, v, s, &s->expires_ns, err);
    case DURATION: return read_duration(v, r, err);
    case WINDOWS: return read_windows(v, s, err);
    case ZONE: return read_zone(v, s, err);
    case UNTIL: return read_constant(key, v, "ok", s, &s->until_ok, err);
    case KIND: return read_constant(key, v, "on-it", s, &s->is_acknowledgement, err);
    case ALERTS: return read_alerts(v, s, err);
    case LINK: return KAP_OK; /* This is accepted so that responses of the API can be sent back to it. */
    default: break;
    }
    const int near = kap_closest(key, members, LINK);
    if (near >= 0)
        return kap_fail(err, KAP_EINVAL, "silence: unknown member \"%s\", did you mean \"%s\"?", key, members[near]);
    return kap_fail(err, KAP_EINVAL, "silence: unknown member \"%s\"", key);
}

/* Reads all members, then determines the expiry and checks the silence as a whole. */
static enum kap_status read_all(struct reader *r, const json_t *json, struct kap_error *err)
{
    if (!json_is_object(json))
        return kap_fail(err, KAP_EINVAL, "silence: must be an object");
    void *it = json_object_iter((json_t *)(uintptr_t)json);
    for (; it; it = json_object_iter_next((json_t *)(uintptr_t)json, it))
        KAP_TRY(read_member(r, json_object_iter_key(it), json_object_iter_value(it), err));
    struct kap_silence *s = r->s;
    const int64_t from_ns = KAP_MAX(s->created_ns, s->starts_ns);
    if (r->duration_ns)
        s->expires_ns = from_ns > INT64_MAX - r->duration_ns ? INT64_MAX : from_ns + r->duration_ns;
    /* The stored form can say "never" only for silences with "until" or "windows", and has no time after LATEST_NS. */
    if (s->expires_ns > LATEST_NS)
        s->expires_ns = s->until_ok || s->nwindows ? INT64_MAX : LATEST_NS;
    if (s->expires_ns == 0 && (s->until_ok || s->nwindows))
        s->expires_ns = INT64_MAX;
    if (s->expires_ns == 0)
        return kap_fail(err, KAP_EINVAL, "silence: \"expires\" or \"duration\" is missing");
    if (s->topic.n == 0 && s->event.n == 0 && s->ntags == 0 && s->levels == 0 && s->nmatchers == 0 && s->nalerts == 0)
        return kap_fail(err, KAP_EINVAL, "silence: it must name a topic, an event, tags, levels or matchers");
    if (memchr(s->id.n ? s->id.p : "", '/', s->id.n))
        return kap_fail(err, KAP_EINVAL, "silence: \"id\" must not contain '/'");
    return KAP_OK;
}

enum kap_status kap_silence_read(const json_t *json, int64_t now_ns, struct kap_silence *ret, struct kap_error *err)
{
    struct kap_silence s = { .arena = kap_arena_new_small(),
                             .created_ns = now_ns,
                             .id = KAP_STR(""),
                             .topic = KAP_STR(""),
                             .event = KAP_STR(""),
                             .author = KAP_STR(""),
                             .comment = KAP_STR(""),
                             .zone_name = KAP_STR("") };
    struct reader r = { .s = &s };
    const enum kap_status status = read_all(&r, json, err);
    if (status != KAP_OK) {
        kap_silence_done(&s);
        return status;
    }
    if (s.id.n == 0) {
        kap_uuid id;
        kap_uuid_new(id);
        s.id = kap_arena_str(s.arena, kap_str(id));
    }
    *ret = s;
    return KAP_OK;
}

void kap_silence_done(struct kap_silence *s)
{
    for (size_t i = 0; i < s->nmatchers; i++)
        kap_matcher_done(&s->matchers[i]);
    kap_tz_free(s->zone);
    kap_arena_free(s->arena);
    *s = (struct kap_silence){ 0 };
}

/* --- Writing --- */

static void write_text_if_set(struct kap_json *j, const char *key, struct kap_str text)
{
    if (text.n == 0)
        return;
    kap_json_member_str(j, key, text);
}

static void write_flag_if_set(struct kap_json *j, const char *key, bool is_set)
{
    if (!is_set)
        return;
    kap_json_member_bool(j, key, true);
}

void kap_silence_alert_json(const struct kap_silence_alert *a, struct kap_json *j)
{
    kap_json_object(j);
    write_text_if_set(j, "topic", a->topic);
    kap_json_key(j, "event"); /* The event ID is written even if it is empty. */
    kap_json_str(j, a->event);
    write_text_if_set(j, "level", kap_str(kap_level_name(a->level)));
    if (a->seen_ns)
        kap_json_member_time(j, "seen", a->seen_ns);
    if (a->confirmed_ns)
        kap_json_member_time(j, "confirmed", a->confirmed_ns);
    write_flag_if_set(j, "incident", a->covers_incident && a->filter.n == 0);
    write_text_if_set(j, "incident-filter", a->filter);
    write_text_if_set(j, "sent-to", a->sent_to);
    write_flag_if_set(j, "notify", a->notifies);
    write_text_if_set(j, "handed-by", a->handed_by);
    kap_json_object_end(j);
}

/* Writes the windows, their zone and the alerts. */
static void write_lists(const struct kap_silence *s, struct kap_json *j)
{
    if (s->nwindows) {
        kap_json_member_array(j, "windows");
        for (size_t i = 0; i < s->nwindows; i++)
            kap_window_json(&s->windows[i], j);
        kap_json_array_end(j);
    }
    write_text_if_set(j, "zone", s->zone_name);
    if (s->nalerts == 0)
        return;
    kap_json_member_array(j, "alerts");
    for (size_t i = 0; i < s->nalerts; i++)
        kap_silence_alert_json(&s->alerts[i], j);
    kap_json_array_end(j);
}

void kap_silence_json(const struct kap_silence *s, struct kap_json *j)
{
    kap_json_object(j);
    kap_silence_members_json(s, j);
    kap_json_object_end(j);
}

void kap_silence_members_json(const struct kap_silence *s, struct kap_json *j)
{
    write_text_if_set(j, "id", s->id);
    write_text_if_set(j, "topic", s->topic);
    write_text_if_set(j, "event", s->event);
    if (s->ntags) {
        kap_json_member_object(j, "tags");
        for (size_t i = 0; i < s->ntags; i++) {
            kap_json_keyn(j, s->tags[i].key);
            kap_json_str(j, s->tags[i].value);
        }
        kap_json_object_end(j);
    }
    if (s->levels) {
        kap_json_member_array(j, "levels");
        for (int l = KAP_LEVEL_OK; l <= KAP_LEVEL_CRITICAL; l++)
            if (s->levels >> l & 1)
                kap_json_cstr(j, kap_level_name((enum kap_level)l));
        kap_json_array_end(j);
    }
    if (s->nmatchers) {
        kap_json_member_array(j, "matchers");
        for (size_t i = 0; i < s->nmatchers; i++)
            kap_matcher_json(&s->matchers[i], j);
        kap_json_array_end(j);
    }
    write_text_if_set(j, "author", s->author);
    write_text_if_set(j, "comment", s->comment);
    kap_json_member_time(j, "created", s->created_ns);
    if (s->starts_ns)
        kap_json_member_time(j, "starts", s->starts_ns);
    if (s->expires_ns != INT64_MAX)
        kap_json_member_time(j, "expires", s->expires_ns);
    write_text_if_set(j, "until", s->until_ok ? KAP_STR("ok") : KAP_STR(""));
    write_text_if_set(j, "kind", s->is_acknowledgement ? KAP_STR("on-it") : KAP_STR(""));
    write_lists(s, j);
}

/* --- Matching --- */

/* Returns whether the text matches the glob. An empty glob matches everything. */
static bool glob_matches(struct kap_str pattern, struct kap_str text)
{
    return pattern.n == 0 || kap_glob(pattern, text) == 1;
}

bool kap_silence_matches(const struct kap_silence *s, const struct kap_event *ev)
{
    return (s->levels == 0 || s->levels >> ev->level & 1) && kap_silence_matches_any_level(s, ev);
}

bool kap_silence_is_active_at(const struct kap_silence *s, int64_t now_ns)
{
    if (s->starts_ns > now_ns || now_ns >= s->expires_ns)
        return false;
    bool is_active = s->nwindows == 0;
    for (size_t i = 0; i < s->nwindows && !is_active; i++)
        is_active = kap_window_contains(&s->windows[i], s->zone, now_ns);
    return is_active;
}

bool kap_silence_matches_any_level(const struct kap_silence *s, const struct kap_event *ev)
{
    if (!glob_matches(s->topic, ev->topic) || !glob_matches(s->event, ev->id))
        return false;
    for (size_t i = 0; i < s->ntags; i++) {
        const struct kap_str *value = ev->tags ? kap_tags_get(ev->tags, kap_sym(s->tags[i].key)) : NULL;
        if (kap_glob(s->tags[i].value, value ? *value : KAP_STR("")) != 1)
            return false;
    }
    for (size_t i = 0; i < s->nmatchers; i++)
        if (!kap_matcher_matches(&s->matchers[i], ev))
            return false;
    return true;
}
