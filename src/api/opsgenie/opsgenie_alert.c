/* Implements opsgenie_alert.h. The members are those of https://docs.opsgenie.com/docs/alert-api#create-alert. */
#include "api/opsgenie/opsgenie_alert.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "api/v1/used_labels.h"
#include "base/encoding/json_member.h"
#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "config/definitions/definitions.h"

/* The limits, in bytes unless they are numbers. */
enum {
    MESSAGE_BYTES = 1000,
    DESCRIPTION_BYTES = 60000,
    NOTE_BYTES = 4000,
    ALIAS_BYTES = 512,
    NAME_BYTES = 200,
    VALUE_BYTES = 1000,
    DETAILS_MAX = 100,
    TAGS_MAX = 100,
};

enum kap_status kap_opsgenie_parse_body(struct kap_str body, json_t **ret, struct kap_error *err)
{
    if (kap_json_read_leniently(body, ret, err) == KAP_OK)
        return KAP_OK;
    err->status = KAP_EINVAL;
    return kap_wrap(err, "the body is not valid JSON");
}

/* Returns a trimmed copy of the text, cut to `max_bytes` and before any NUL character. */
static struct kap_str copy_text(struct kap_str text, size_t max_bytes, struct kap_arena *arena)
{
    text.n = text.n ? strnlen(text.p, text.n) : 0;
    return kap_arena_str(arena, kap_utf8_cut(kap_str_trim(text), max_bytes));
}

/* Returns a string as copy_text() does, the JSON of a number or a boolean, and an empty string for anything else. */
static struct kap_str read_scalar(const json_t *value, size_t max_bytes, struct kap_arena *arena)
{
    if (!json_is_number(value) && !json_is_boolean(value))
        return copy_text(kap_json_text(value), max_bytes, arena);
    KAP_AUTO_FREE char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    return copy_text(kap_str(text), max_bytes, arena);
}

struct kap_str kap_opsgenie_read_text(const json_t *body, const char *member, struct kap_arena *arena)
{
    const size_t max_bytes = strcmp(member, "description") == 0 ? DESCRIPTION_BYTES
                             : strcmp(member, "note") == 0      ? NOTE_BYTES
                                                                : MESSAGE_BYTES;
    return read_scalar(json_object_get(body, member), max_bytes, arena);
}

/* Two long aliases that begin alike must stay two alerts, so the key of a long one ends with a hash of all of it. */
struct kap_str kap_opsgenie_make_key(struct kap_str alias, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_utf8_repair(&valid, alias, KAP_UTF8_LATIN1); /* An alias in a path gets the same repair as one in a body. */
    alias = kap_str_trim(kap_buf_str(&valid));
    const struct kap_str kept = copy_text(alias, ALIAS_BYTES, arena);
    if (kept.n == alias.n)
        return kept;
    return kap_str(kap_arena_printf(arena, "%s~%016llx", kept.p, (unsigned long long)kap_str_hash(alias)));
}

static void set_label(json_t *labels, const char *name, struct kap_str value)
{
    if (*name && value.n)
        json_object_set_new(labels, name, kap_json_tree_str(value));
}

/* Returns the request's tags, separated by commas. */
static struct kap_str join_tags(const json_t *tags, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < json_array_size(tags) && text.n < VALUE_BYTES; i++) {
        const struct kap_str tag = read_scalar(json_array_get(tags, i), NAME_BYTES, arena);
        kap_buf_addf(&text, "%s%s", text.n && tag.n ? "," : "", tag.p);
    }
    return copy_text(kap_buf_str(&text), VALUE_BYTES, arena);
}

/* Returns whether a detail or tag becomes a label after `nkept` others. Beyond the limit, as many again are kept if
 * they may decide who is paged. */
static bool is_kept(struct kap_str name, size_t nkept, size_t limit, struct kap_used_labels *used)
{
    return nkept < limit || (nkept < 2 * limit && kap_used_labels_have(used, name));
}

/* Returns a new object with the labels: the request's details, and its entity, source, priority and tags. */
static json_t *read_labels(const json_t *body, struct kap_used_labels *used, struct kap_arena *arena)
{
    static const char *const members[] = { "entity", "source", "priority" };
    json_t *labels = json_object(), *details = json_object_get(body, "details");
    for (void *it = json_object_iter(details); it; it = json_object_iter_next(details, it)) {
        const struct kap_str name = copy_text(kap_str(json_object_iter_key(it)), NAME_BYTES, arena);
        if (is_kept(name, json_object_size(labels), DETAILS_MAX, used))
            set_label(labels, name.p, read_scalar(json_object_iter_value(it), VALUE_BYTES, arena));
    }
    for (size_t i = 0; i < KAP_COUNT(members); i++)
        set_label(labels, members[i], read_scalar(json_object_get(body, members[i]), VALUE_BYTES, arena));
    set_label(labels, "tags", join_tags(json_object_get(body, "tags"), arena));
    return labels;
}

/* Adds a label for each tag of the form "key:value", in which Grafana and Zabbix send theirs. A tag replaces no label,
 * and so not `alertname` and `severity`, which the server adds otherwise. Routes and inhibitions rely on those. */
static void add_tags_as_labels(const json_t *tags, json_t *labels, struct kap_used_labels *used,
                               struct kap_arena *arena)
{
    for (size_t i = 0, nkept = 0; i < json_array_size(tags); i++) {
        const struct kap_str tag = kap_json_text(json_array_get(tags, i));
        const char *colon = tag.n ? memchr(tag.p, ':', tag.n) : NULL;
        if (!colon)
            continue;
        const size_t at = (size_t)(colon - tag.p);
        const struct kap_str name = copy_text(kap_strn(tag.p, at), NAME_BYTES, arena);
        if (!is_kept(name, nkept, TAGS_MAX, used))
            continue;
        nkept++;
        if (kap_id_valid(name) && !json_object_get(labels, name.p) && !kap_str_is(name, "alertname") &&
            !kap_str_is(name, "severity"))
            set_label(labels, name.p, copy_text(kap_strn(colon + 1, tag.n - at - 1), VALUE_BYTES, arena));
    }
}

/* P3 is the default priority, and pages people in Opsgenie. So it is critical, unless the details have a lower level:
 * Alertmanager puts the label `severity` there, and Kapacitor's handler `Level`. */
static enum kap_level choose_level(const json_t *body, const json_t *labels)
{
    const struct kap_str priority = kap_str_trim(kap_json_get_str(body, "priority"));
    const struct kap_str severity = kap_json_get_str(labels, json_object_get(labels, "Level") ? "Level" : "severity");
    if (kap_str_is_nocase(priority, "P1") || kap_str_is_nocase(priority, "P2"))
        return KAP_LEVEL_CRITICAL;
    if (kap_str_is_nocase(priority, "P4"))
        return KAP_LEVEL_WARNING;
    return kap_str_is_nocase(priority, "P5") ? KAP_LEVEL_INFO : kap_severity_get_level(severity);
}

/* Adds the names in a list of responders. The older member "teams" has the same form, and may also have plain names. */
static void add_responders(const json_t *list, struct kap_arena *arena, struct kap_opsgenie_alert *ret)
{
    static const char *const members[] = { "name", "username", "id" };
    for (size_t i = 0; i < json_array_size(list) && ret->first_left_out.n == 0; i++) {
        const json_t *responder = json_array_get(list, i);
        struct kap_str name = read_scalar(responder, NAME_BYTES, arena);
        for (size_t k = 0; k < KAP_COUNT(members) && name.n == 0; k++)
            name = read_scalar(json_object_get(responder, members[k]), NAME_BYTES, arena);
        if (ret->nresponders == KAP_OPSGENIE_RESPONDERS_MAX)
            ret->first_left_out = name;
        else if (name.n)
            ret->responders[ret->nresponders++] = name;
    }
}

enum kap_status kap_opsgenie_read_alert(const json_t *body, struct kap_definitions *definitions,
                                        struct kap_arena *arena, struct kap_opsgenie_alert *ret, struct kap_error *err)
{
    const struct kap_str message = kap_opsgenie_read_text(body, "message", arena);
    if (message.n == 0)
        return kap_fail(err, KAP_EINVAL, "the body must be a JSON object with a \"message\"");
    const json_t *alias = json_object_get(body, "alias");
    struct kap_used_labels used = { definitions };
    json_t *labels = read_labels(body, &used, arena);
    const struct kap_str name = copy_text(kap_json_get_str(labels, "alertname"), NAME_BYTES, arena);
    *ret = (struct kap_opsgenie_alert){
        .alert = { .origin = KAP_ORIGIN_OPSGENIE,
                   .key = kap_opsgenie_make_key(
                       json_is_string(alias) ? kap_json_text(alias) : read_scalar(alias, ALIAS_BYTES, arena), arena),
                   .name = name.n ? name : KAP_STR(KAP_OPSGENIE_ALERTNAME),
                   .level = choose_level(body, labels),
                   .summary = message,
                   .description = kap_opsgenie_read_text(body, "description", arena),
                   .labels = labels },
    };
    add_tags_as_labels(json_object_get(body, "tags"), labels, &used, arena); /* This follows the choice of the level. */
    kap_used_labels_done(&used);
    add_responders(json_object_get(body, "responders"), arena, ret);
    add_responders(json_object_get(body, "teams"), arena, ret);
    return KAP_OK;
}
