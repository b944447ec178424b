/* Implements config/definitions/heartbeats.h. It parses heartbeats, stores them as definitions, and passes the stored
 * ones to the alert table. */
#include "config/definitions/heartbeats.h"

#include "alerts/notify/match_terms.h"
#include "alerts/state/topics/routing.h"
#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/time_input.h"
#include "base/time/zone_names.h"
#include "config/definitions/files.h"

#define WAIT_MAX_NS (KAP_HOUR * 24 * 400)
#define DEFAULT_GRACE_NS KAP_HOUR
/* A cron expression must still have a run after this time, in the year 2070. Otherwise it would stop alerting. */
#define DISTANT_FUTURE_NS (KAP_HOUR * 24 * 365 * 100)
/* The limits of a heartbeat. TEXT_BYTES_MAX applies to the message, and to each label and matcher. */
enum { NAME_BYTES_MAX = 200, TEXT_BYTES_MAX = 1000, LABELS_MAX = 50, MATCHERS_MAX = 20 };

/* --- Parsing --- */

/* Sets `ret` to the trimmed text of a string, a whole number or a boolean. The result is in the rule's arena. */
static enum kap_status read_text(const struct kap_heartbeat_rule *rule, const json_t *value, struct kap_str *ret,
                                 struct kap_error *err)
{
    struct kap_str text = kap_str_trim(kap_json_text(value));
    if (json_is_integer(value))
        text = kap_str(kap_arena_printf(rule->arena, "%lld", (long long)json_integer_value(value)));
    else if (json_is_boolean(value))
        text = kap_str(json_is_true(value) ? "true" : "false");
    else if (!json_is_string(value) || memchr(text.p, '\0', text.n))
        return kap_fail(err, KAP_EINVAL, "must be a text; write it in quotes");
    if (text.n > TEXT_BYTES_MAX)
        return kap_fail(err, KAP_EINVAL, "is too long: at most %d bytes", TEXT_BYTES_MAX);
    *ret = kap_arena_str(rule->arena, text);
    return KAP_OK;
}

/* Reads `interval` or `grace`. */
static enum kap_status read_wait(struct kap_heartbeat_rule *rule, json_t *value, struct kap_error *err)
{
    if (kap_parse_typed_duration(kap_str_trim(kap_json_text(value)), &rule->wait_ns, err) != KAP_OK ||
        rule->wait_ns < KAP_S || rule->wait_ns > WAIT_MAX_NS)
        return kap_fail(err, KAP_EINVAL, "must be a duration from 1s to 400d, such as 5m or 25h");
    rule->wait_ns -= rule->wait_ns % KAP_MS;
    return KAP_OK;
}

static size_t count_words(struct kap_str text)
{
    size_t n = 0;
    for (size_t i = 0; i < text.n; i++)
        n += !strchr(" \t", text.p[i]) && (i == 0 || strchr(" \t", text.p[i - 1]));
    return n;
}

/* Six fields are refused, because Spring and Quartz begin them with the second, and base/time/cron.h ends them with the
 * year. A nightly "0 0 2 * * *" would be expected only once a month. */
static enum kap_status read_cron(struct kap_heartbeat_rule *rule, json_t *value, struct kap_error *err)
{
    int64_t run_ns;
    KAP_TRY(read_text(rule, value, &rule->cron_text, err));
    const size_t nfields = count_words(rule->cron_text);
    if (nfields != 5 && nfields != 7 && !(nfields == 1 && rule->cron_text.p[0] == '@'))
        return kap_fail(err, KAP_EINVAL,
                        "must have the five fields minute, hour, day, month and weekday, such as \"0 2 * * mon-fri\"");
    KAP_TRY(kap_cron_parse(rule->cron_text, &rule->cron, err));
    if (!kap_cron_next(rule->cron, NULL, DISTANT_FUTURE_NS, &run_ns))
        return kap_fail(err, KAP_EINVAL, "must recur, but this day does not exist, or the years end");
    return KAP_OK;
}

static enum kap_status read_zone(struct kap_heartbeat_rule *rule, json_t *value, struct kap_error *err)
{
    KAP_TRY(read_text(rule, value, &rule->zone_name, err));
    struct kap_error why;
    if (kap_zone_load_typed(rule->zone_name, &rule->zone, &why) != KAP_OK)
        return kap_fail(err, KAP_EINVAL, "must be a name such as Europe/Berlin: %s", why.msg);
    return KAP_OK;
}

/* Reads the name of a team or a person. Its spaces become hyphens, which finds the same recipient
 * (alerts/state/topics/recipients.h). The name is then a valid topic. */
static enum kap_status read_topic(struct kap_heartbeat_rule *rule, json_t *value, struct kap_error *err)
{
    KAP_TRY(read_text(rule, value, &rule->topic, err));
    const struct kap_str typed = kap_str_trim(rule->topic);
    char *name = kap_arena_printf(rule->arena, "%.*s", KAP_STR_ARG(typed));
    for (char *space = name; (space = strchr(space, ' '));)
        *space = '-';
    rule->topic = kap_str(name);
    if (!kap_id_valid(rule->topic) && !kap_id_valid(kap_topic_get_schedule(rule->topic)))
        return kap_fail(err, KAP_EINVAL,
                        "must be the name of a topic, or schedule:NAME for an on-call schedule, or the ID of a person");
    return KAP_OK;
}

static enum kap_status read_level(struct kap_heartbeat_rule *rule, json_t *value, struct kap_error *err)
{
    if (!kap_level_parse(kap_str_trim(kap_json_text(value)), &rule->level) || rule->level == KAP_LEVEL_OK)
        return kap_fail(err, KAP_EINVAL, "must be info, warning or critical");
    return KAP_OK;
}

static enum kap_status read_message(struct kap_heartbeat_rule *rule, json_t *value, struct kap_error *err)
{
    return read_text(rule, value, &rule->message, err);
}

static enum kap_status read_labels(struct kap_heartbeat_rule *rule, json_t *labels, struct kap_error *err)
{
    static const char *const reserved[] = { "alertname", "heartbeat", "severity", "topic" };
    if (!json_is_object(labels) || json_object_size(labels) > LABELS_MAX)
        return kap_fail(err, KAP_EINVAL, "must be up to %d names with their values, such as {team: db}", LABELS_MAX);
    for (void *it = json_object_iter(labels); it; it = json_object_iter_next(labels, it)) {
        const char *name = json_object_iter_key(it);
        struct kap_str value = { 0 };
        if (strlen(name) > NAME_BYTES_MAX || !kap_id_valid(kap_str(name)))
            return kap_fail(err, KAP_EINVAL, "a name has up to %d bytes of letters, digits, '-', '.' and '_'",
                            NAME_BYTES_MAX);
        for (size_t i = 0; i < KAP_COUNT(reserved); i++)
            if (strcmp(name, reserved[i]) == 0)
                return kap_fail(err, KAP_EINVAL, "the server sets the label %s; use the keys level and topic", name);
        if (read_text(rule, json_object_iter_value(it), &value, err) != KAP_OK)
            return kap_wrap(err, "%s", name);
        json_object_set_new(rule->labels, name, kap_json_tree_str(value));
    }
    return KAP_OK;
}

/* Reads a matcher or a list of matchers. */
static enum kap_status read_match(struct kap_heartbeat_rule *rule, json_t *texts, struct kap_error *err)
{
    for (size_t i = 0; i < (json_is_array(texts) ? json_array_size(texts) : 1); i++) {
        struct kap_str text = { 0 };
        if (read_text(rule, json_is_array(texts) ? json_array_get(texts, i) : texts, &text, err) != KAP_OK)
            return kap_fail(err, KAP_EINVAL, "must be a matcher of up to %d bytes, such as alertname=Watchdog",
                            TEXT_BYTES_MAX);
        KAP_TRY(kap_match_parse_into_matchers(&rule->match, text, rule->arena, err));
        if (rule->match.n > MATCHERS_MAX)
            return kap_fail(err, KAP_EINVAL, "has more than %d matchers", MATCHERS_MAX);
    }
    return KAP_OK;
}

static const char *const keys[] = { "interval", "cron",    "zone",   "grace", "topic",
                                    "level",    "message", "labels", "match", "id" };
/* The function that reads each of the keys above, except the last. */
static enum kap_status (*const readers[])(struct kap_heartbeat_rule *rule, json_t *value, struct kap_error *err) = {
    read_wait, read_cron, read_zone, read_wait, read_topic, read_level, read_message, read_labels, read_match
};

static bool has_value(const json_t *body, const char *key)
{
    return json_object_get(body, key) && !json_is_null(json_object_get(body, key));
}

/* Fills `rule` from the members of the JSON object `body`, which it modifies. */
static enum kap_status read_members(struct kap_heartbeat_rule *rule, struct kap_str name, json_t *body,
                                    struct kap_error *err)
{
    kap_json_name_members(body, keys, KAP_COUNT(keys));
    if (json_object_get(body, "id") && !kap_str_eq(kap_json_get_str(body, "id"), name))
        return kap_fail(err, KAP_EINVAL, "id must be \"%.*s\", as in the path", KAP_STR_ARG(name));
    json_object_del(body, "id");
    if (has_value(body, "interval") && has_value(body, "cron"))
        return kap_fail(err, KAP_EINVAL,
                        "a heartbeat has either interval or cron; with cron, grace is the time to wait");
    if (!has_value(body, "cron") && (has_value(body, "zone") || has_value(body, "grace")))
        return kap_fail(err, KAP_EINVAL, "zone and grace need cron; an interval includes the time for a slow run");
    for (size_t i = 0; i < KAP_COUNT(readers); i++) {
        if (has_value(body, keys[i]) && readers[i](rule, json_object_get(body, keys[i]), err) != KAP_OK)
            return kap_wrap(err, "%s", keys[i]);
        json_object_del(body, keys[i]);
    }
    if (json_object_size(body))
        return kap_fail(
            err, KAP_EINVAL,
            "unknown key \"%s\": a heartbeat has interval, cron, zone, grace, topic, level, message, labels and match",
            json_object_iter_key(json_object_iter(body)));
    if (rule->cron && rule->wait_ns == 0)
        rule->wait_ns = DEFAULT_GRACE_NS;
    if (rule->wait_ns == 0 || rule->topic.n == 0)
        return kap_fail(err, KAP_EINVAL, "a heartbeat needs an interval and a topic, or cron and a topic");
    return KAP_OK;
}

enum kap_status kap_heartbeat_rule_read(struct kap_str name, const json_t *body, struct kap_heartbeat_rule **ret,
                                        struct kap_error *err)
{
    if (name.n > NAME_BYTES_MAX || !kap_id_valid(name))
        return kap_fail(err, KAP_EINVAL,
                        "the name of a heartbeat has up to %d bytes of letters, digits, '-', '.' and '_'",
                        NAME_BYTES_MAX);
    if (!json_is_object(body))
        return kap_fail(err, KAP_EINVAL, "a heartbeat is an object with an interval and a topic");
    struct kap_arena *arena = kap_arena_new_small();
    struct kap_heartbeat_rule *rule = KAP_ARENA_NEW(arena, struct kap_heartbeat_rule);
    json_auto_t *copy = json_deep_copy(body);
    *rule = (struct kap_heartbeat_rule){ .arena = arena, .level = KAP_LEVEL_CRITICAL, .labels = json_object() };
    const enum kap_status status = read_members(rule, name, copy, err);
    if (status == KAP_OK)
        *ret = rule;
    else
        kap_heartbeat_rule_free(rule);
    return status;
}

static bool is_any_key(const char *key)
{
    return true;
}

/* Replaces the message and the labels in `body` by what `text` has for them, read as plain texts. YAML would turn
 * `country: NO` into a boolean, and `rack: 010` into the number 8. */
static void restore_typed_texts(struct kap_str text, json_t *body)
{
    static const char *const members[] = { "labels", "message" };
    json_auto_t *typed = NULL;
    struct kap_error ignored;
    if (kap_yaml_read(text, is_any_key, &typed, &ignored) != KAP_OK)
        return;
    kap_json_name_members(body, members, KAP_COUNT(members));
    kap_json_name_members(typed, members, KAP_COUNT(members));
    for (size_t i = 0; i < KAP_COUNT(members); i++)
        if (has_value(body, members[i]))
            json_object_set(body, members[i], json_object_get(typed, members[i]));
}

/* Parses YAML or JSON text into a struct kap_heartbeat_rule. It is also the parse() callback of the registry. */
static enum kap_status parse_text(void *ctx, struct kap_str name, struct kap_str text, void **ret,
                                  struct kap_error *err)
{
    struct kap_heartbeat_rule *rule = NULL;
    json_t *body;
    KAP_TRY(kap_single_file_read(text, "heartbeat", &body, err));
    restore_typed_texts(text, body);
    const enum kap_status status = kap_heartbeat_rule_read(name, body, &rule, err);
    json_decref(body);
    *ret = rule;
    return status;
}

enum kap_status kap_heartbeat_rule_read_file(struct kap_str name, struct kap_str text, json_t **ret,
                                             struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf wait = { 0 };
    void *parsed;
    KAP_TRY(parse_text(NULL, name, text, &parsed, err));
    struct kap_heartbeat_rule *rule = parsed;
    kap_duration_format_influx(&wait, rule->wait_ns);
    *ret = json_object();
    if (rule->cron)
        json_object_set_new(*ret, "cron", kap_json_tree_str(rule->cron_text));
    if (rule->zone_name.n)
        json_object_set_new(*ret, "zone", kap_json_tree_str(rule->zone_name));
    json_object_set_new(*ret, rule->cron ? "grace" : "interval", json_string(wait.p));
    json_object_set_new(*ret, "topic", kap_json_tree_str(rule->topic));
    if (rule->level != KAP_LEVEL_CRITICAL)
        json_object_set_new(*ret, "level", json_string(kap_level_name(rule->level)));
    if (rule->message.n)
        json_object_set_new(*ret, "message", kap_json_tree_str(rule->message));
    if (json_object_size(rule->labels))
        json_object_set(*ret, "labels", rule->labels);
    if (rule->match.n)
        json_object_set_new(*ret, "match", kap_matcher_list_to_json(&rule->match));
    kap_heartbeat_rule_free(rule);
    return KAP_OK;
}

/* --- Storing and applying --- */

enum kap_status kap_stored_heartbeats_put(const struct kap_stored_heartbeats *st, struct kap_str name,
                                          struct kap_str text, bool *ret_changed, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    json_auto_t *body = NULL;
    KAP_TRY(kap_heartbeat_rule_read_file(name, text, &body, err));
    KAP_AUTO_FREE char *json = json_dumps(body, JSON_COMPACT);
    (void)kap_definitions_get(st->definitions, KAP_DEFINITION_HEARTBEAT, name, &stored, NULL);
    if (stored.n == 0 && kap_topics_count_heartbeats(st->topics) >= KAP_HEARTBEATS_MAX)
        return kap_fail(err, KAP_EINVAL, "a cluster has at most %d heartbeats", KAP_HEARTBEATS_MAX);
    *ret_changed = !kap_str_is(kap_buf_str(&stored), json);
    return *ret_changed ? kap_definitions_put(st->definitions, KAP_DEFINITION_HEARTBEAT, name, kap_str(json), err)
                        : KAP_OK;
}

/* Stores the heartbeat of a file in the load directory. The file's name is that of the heartbeat. */
static enum kap_status load_file(void *ctx, const struct kap_definition_file *f, bool *changed, struct kap_error *err)
{
    return kap_stored_heartbeats_put(ctx, f->name, f->text, changed, err);
}

/* Deletes a heartbeat whose file was removed. */
static enum kap_status drop_loaded(void *ctx, struct kap_str name, struct kap_error *err)
{
    const struct kap_stored_heartbeats *st = ctx;
    return kap_definitions_drop(st->definitions, KAP_DEFINITION_HEARTBEAT, name, err);
}

static enum kap_status apply_heartbeat(void *ctx, struct kap_str name, void *parsed, struct kap_error *err)
{
    kap_topics_set_heartbeat(((const struct kap_stored_heartbeats *)ctx)->topics, name, parsed);
    return KAP_OK;
}

static void remove_heartbeat(void *ctx, struct kap_str name)
{
    kap_topics_set_heartbeat(((const struct kap_stored_heartbeats *)ctx)->topics, name, NULL);
}

static void discard_heartbeat(void *parsed)
{
    kap_heartbeat_rule_free(parsed);
}

enum kap_status kap_stored_heartbeats_register(struct kap_stored_heartbeats *st, struct kap_error *err)
{
    /* Heartbeats are loaded after the handlers and schedules that get their alerts, and are deleted before them. */
    static const struct kap_definition_folder folders[] = {
        { "heartbeats", .load_rank = 9, .drop_rank = 0, .load_tree = load_file, .drop = drop_loaded },
        { 0 },
    };
    static const struct kap_definition_type type = {
        .service = "alert",
        .unusable_message = "cannot use a heartbeat",
        .parse = parse_text,
        .apply = apply_heartbeat,
        .discard = discard_heartbeat,
        .remove = remove_heartbeat,
        .folders = folders,
    };
    return kap_definitions_register(st->definitions, KAP_DEFINITION_HEARTBEAT, &type, st, err);
}
