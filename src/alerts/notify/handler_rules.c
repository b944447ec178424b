/* Reads and writes the JSON of an alert handler's rules, such as its hours, repetition and grouping. handler_rules.h
 * describes them. */
#include "alerts/notify/handler_rules.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/time_input.h"
#include "base/time/zone_names.h"

#include <strings.h>

static const char *const deliver_names[] = {
    [KAP_DELIVER_ALL] = "all", [KAP_DELIVER_NEWEST] = "newest", [KAP_DELIVER_INCIDENT] = "incident"
};

static enum kap_status read_deliver(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    const char *name = json_string_value(v);
    for (size_t i = KAP_DELIVER_ALL; name && i < KAP_COUNT(deliver_names); i++)
        if (strcasecmp(name, deliver_names[i]) == 0) {
            r->deliver = (enum kap_deliver)i;
            return KAP_OK;
        }
    return kap_fail(err, KAP_EINVAL, "handler spec: \"deliver\" must be \"all\", \"newest\" or \"incident\"");
}

static enum kap_status read_hours(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    if (kap_windows_read(v, KAP_TIMES_RANGES, r->hours, &r->nhours, err) != KAP_OK) {
        kap_error_add_key(err, "hours");
        return kap_wrap(err, "handler spec: \"hours\"");
    }
    return KAP_OK;
}

static enum kap_status read_zone(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    struct kap_tz *zone;
    if (!json_is_string(v) || json_string_length(v) >= sizeof r->zone)
        return KAP_FAIL_AT_KEY(err, "zone",
                               "handler spec: \"zone\" must be the name of a time zone, like \"Europe/Berlin\"");
    if (kap_zone_load_typed(kap_strn(json_string_value(v), json_string_length(v)), &zone, err) != KAP_OK) {
        kap_error_add_key(err, "zone");
        return kap_wrap(err, "handler spec: \"zone\"");
    }
    kap_tz_free(zone);
    snprintf(r->zone, sizeof r->zone, "%s", json_string_value(v));
    return KAP_OK;
}

/* Reads "repeat": a text such as "4h", or nanoseconds like other durations of the API. kap_handler_spec_read() enforces
 * the minimum of a minute, because that does not apply to handlers with a group. */
static enum kap_status read_repeat(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    r->repeat_ns = json_integer_value(v);
    if (json_is_string(v) && kap_parse_typed_duration(kap_str(json_string_value(v)), &r->repeat_ns, err) != KAP_OK) {
        kap_error_add_key(err, "repeat");
        return kap_wrap(err, "handler spec: \"repeat\"");
    }
    if (!(json_is_string(v) || json_is_integer(v)) || r->repeat_ns < 0 || (r->repeat_ns && r->repeat_ns < KAP_S))
        return KAP_FAIL_AT_KEY(err, "repeat",
                               "handler spec: \"repeat\" must be a duration of at least a minute, like \"4h\"");
    return KAP_OK;
}

static enum kap_status read_flag(const char *key, const json_t *v, bool *ret, struct kap_error *err)
{
    if (!json_is_boolean(v))
        return kap_fail(err, KAP_EINVAL, "handler spec: \"%s\" must be true or false", key);
    *ret = json_is_true(v);
    return KAP_OK;
}

static enum kap_status read_always_end(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    bool always = false;
    KAP_TRY(read_flag("always-end", v, &always, err));
    r->end = always ? KAP_END_ALWAYS : KAP_END_BY_MATCH;
    return KAP_OK;
}

static enum kap_status read_acknowledgements(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    return read_flag("acknowledgements", v, &r->announces_acknowledgements, err);
}

static enum kap_status read_threads(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    return read_flag("threads", v, &r->uses_threads, err);
}

static enum kap_status read_ignore_silences(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    return read_flag("ignore-silences", v, &r->ignores_silences, err);
}

static enum kap_status read_fallback(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    return read_flag("fallback", v, &r->is_fallback, err);
}

static enum kap_status read_receiver(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    enum { RECEIVER_BYTES = 1024 };
    if (!json_is_string(v) || json_string_length(v) > RECEIVER_BYTES)
        return kap_fail(err, KAP_EINVAL, "handler spec: \"receiver\" must be a text of at most %d bytes",
                        RECEIVER_BYTES);
    r->receiver = json_string_length(v) ? kap_sym(kap_json_text(v)) : NULL;
    return KAP_OK;
}

static enum kap_status read_group_labels(struct kap_grouping *g, const json_t *v, struct kap_error *err)
{
    if (!json_is_array(v) || json_array_size(v) > KAP_GROUP_LABELS)
        return kap_fail(err, KAP_EINVAL, "must be a list of at most %d labels, like [alertname, site]",
                        KAP_GROUP_LABELS);
    g->nby = 0;
    for (size_t i = 0; i < json_array_size(v); i++) {
        const struct kap_str name = kap_str_trim(kap_json_text(json_array_get(v, i)));
        if (name.n == 0)
            return kap_fail(err, KAP_EINVAL, "element %zu must be the name of a label", i + 1);
        g->by_all = kap_str_is(name, "...");
        if (g->by_all && json_array_size(v) > 1)
            return kap_fail(err, KAP_EINVAL, "\"...\" means all labels, and must be the only element");
        if (!g->by_all)
            g->by[g->nby++] = kap_sym(name);
    }
    return KAP_OK;
}

/* Reads a duration of at least `min_ns`, as a text or in nanoseconds. A value below a millisecond is refused, because
 * its author probably meant seconds. */
static enum kap_status read_group_time(const json_t *v, int64_t min_ns, int64_t *ret_ns, struct kap_error *err)
{
    *ret_ns = json_is_integer(v) ? json_integer_value(v) : -1;
    if (json_is_string(v))
        KAP_TRY(kap_parse_typed_duration(kap_json_text(v), ret_ns, err));
    if (*ret_ns < min_ns || (*ret_ns && *ret_ns < KAP_MS) || *ret_ns > 3650 * (24 * KAP_HOUR))
        return kap_fail(err, KAP_EINVAL, "must be a duration from %ds to 3650d, like \"30s\"", (int)(min_ns / KAP_S));
    return KAP_OK;
}

static enum kap_status read_group_member(struct kap_grouping *g, const char *key, const json_t *v,
                                         struct kap_error *err)
{
    if (strcasecmp(key, "by") == 0)
        return read_group_labels(g, v, err);
    if (strcasecmp(key, "wait") == 0)
        return read_group_time(v, 0, &g->wait_ns, err);
    if (strcasecmp(key, "interval") == 0)
        return read_group_time(v, KAP_S, &g->interval_ns, err);
    return kap_fail(err, KAP_EINVAL, "unknown member; a group has \"by\", \"wait\" and \"interval\"");
}

static enum kap_status read_group(struct kap_handler_rules *r, const json_t *v, struct kap_error *err)
{
    const char *key;
    json_t *member, *object = (json_t *)(uintptr_t)v;
    if (!json_is_object(v))
        return kap_fail(err, KAP_EINVAL,
                        "handler spec: \"group\" must be an object like {by: [alertname], wait: 30s, interval: 5m}");
    r->group = (struct kap_grouping){ .wait_ns = 30 * KAP_S, .interval_ns = 5 * KAP_MINUTE };
    json_object_foreach(object, key, member)
    {
        if (!json_is_null(member) && read_group_member(&r->group, key, member, err) != KAP_OK)
            return kap_wrap(err, "handler spec: \"group\": \"%s\"", key);
    }
    return KAP_OK;
}

const char *const kap_handler_rule_names[] = { "deliver",          "hours",      "zone",     "repeat",
                                               "ignore-silences",  "always-end", "fallback", "group",
                                               "acknowledgements", "threads",    "receiver", NULL };

bool kap_handler_rule_read(struct kap_handler_rules *r, const char *key, const json_t *v, enum kap_status *status,
                           struct kap_error *err)
{
    static enum kap_status (*const readers[])(struct kap_handler_rules *, const json_t *, struct kap_error *) = {
        read_deliver,          read_hours,      read_zone,     read_repeat,
        read_ignore_silences,  read_always_end, read_fallback, read_group,
        read_acknowledgements, read_threads,    read_receiver
    };
    for (size_t i = 0; kap_handler_rule_names[i]; i++)
        if (strcasecmp(key, kap_handler_rule_names[i]) == 0) {
            *status = json_is_null(v) ? KAP_OK : readers[i](r, v, err);
            return true;
        }
    return false;
}

static void write_hours(const struct kap_handler_rules *r, struct kap_json *j)
{
    kap_json_member_array(j, "hours");
    for (size_t i = 0; i < r->nhours; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_window_text(&r->hours[i], &text);
        kap_json_str(j, kap_buf_str(&text));
    }
    kap_json_array_end(j);
}

static void write_group(const struct kap_grouping *g, struct kap_json *j)
{
    kap_json_member_object(j, "group");
    kap_json_member_array(j, "by");
    if (g->by_all)
        kap_json_cstr(j, "...");
    for (size_t i = 0; i < g->nby; i++)
        kap_json_str(j, kap_sym_str(g->by[i]));
    kap_json_array_end(j);
    kap_json_member_i64(j, "wait", g->wait_ns);
    kap_json_member_i64(j, "interval", g->interval_ns);
    kap_json_object_end(j);
}

void kap_handler_rules_json(const struct kap_handler_rules *r, struct kap_json *j)
{
    if (r->deliver != KAP_DELIVER_BY_KIND)
        kap_json_member_cstr(j, "deliver", deliver_names[r->deliver]);
    if (r->nhours)
        write_hours(r, j);
    if (r->zone[0])
        kap_json_member_cstr(j, "zone", r->zone);
    if (r->repeat_ns)
        kap_json_member_i64(j, "repeat", r->repeat_ns);
    if (r->group.interval_ns)
        write_group(&r->group, j);
    if (r->receiver)
        kap_json_member_str(j, "receiver", kap_sym_str(r->receiver));
    if (r->announces_acknowledgements)
        kap_json_member_bool(j, "acknowledgements", true);
    if (r->uses_threads)
        kap_json_member_bool(j, "threads", true);
    if (r->ignores_silences)
        kap_json_member_bool(j, "ignore-silences", true);
    if (r->is_fallback)
        kap_json_member_bool(j, "fallback", true);
    if (r->end != KAP_END_UNSET)
        kap_json_member_bool(j, "always-end", r->end == KAP_END_ALWAYS);
}
