/* The command `kapacitor silence`, which adds, lists and removes silences. A silence mutes the notifications of the
 * alerts that it matches, on all members of a cluster.
 *
 * A new silence selects alerts by flags, by a "filter" in the syntax of `kapacitor alert list`, or by both. A "window"
 * is a recurring range of hours in which it applies. After adding a silence, the command shows its "hits", which are
 * the open alerts that it matches, and warns about flags that probably do not mean what the user intended. */
#include "alerts/alert_names.h"
#include "alerts/notify/match_terms.h"
#include "alerts/silence_import.h"
#include "alerts/silences/mistakes.h"
#include "alerts/silences/terms.h"
#include "alerts/silences/time_window.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/printed_time.h"
#include "base/time/zone_names.h"
#include "client/output/table.h"
#include "commands.h"

#include <stdio.h>

/* The values of the flags. `labels` has those of -match. */
static struct kap_flag_list tags, levels, labels, windows;
static const char *id, *topic, *event, *comment, *zone, *up_to, *starts, *author;
static bool until_ok, by_host;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "topic", &topic, "Pattern of the topic." },
    { KAP_FLAG_STRING, "event", &event, "Pattern of the event ID." },
    { KAP_FLAG_LIST, "tag", &tags, "KEY=PATTERN of a tag; may be given several times." },
    { KAP_FLAG_LIST, "level", &levels, "OK, INFO, WARNING or CRITICAL; may be given several times." },
    { KAP_FLAG_LIST, "match", &labels,
      "LABEL=VALUE, LABEL!=VALUE, LABEL=~REGEX or LABEL!~REGEX, or a FILTER of several terms; may be given several "
      "times." },
    { KAP_FLAG_STRING, "up-to", &up_to, "The highest level that is silenced." },
    { KAP_FLAG_BOOL, "until-ok", &until_ok, "For the alerts that are open now, each until it is OK." },
    { KAP_FLAG_BOOL, "by-host", &by_host,
      "For the tasks whose alerts lack the tags: mute the hosts that have these tags now, by name." },
    { KAP_FLAG_LIST, "window", &windows,
      "Recurring hours in which it applies: 'mon-fri 22:00-06:00'; may be given several times." },
    { KAP_FLAG_STRING, "zone", &zone, "Time zone of -window and -starts: Europe/Berlin. Default: UTC." },
    { KAP_FLAG_STRING, "starts", &starts, "When it begins: '2030-01-01 18:00'. Default: now." },
    { KAP_FLAG_STRING, "author", &author, "The author. Default: the current user." },
    { KAP_FLAG_STRING, "comment", &comment, "The reason." },
    { KAP_FLAG_STRING, "id", &id, "ID of the silence. Default: a random one." },
    KAP_JSON_FLAG,
    { 0 },
};

/* Sets a string in `body`, unless `value` is NULL. */
static void set_text(json_t *body, const char *key, const char *value)
{
    if (value)
        json_object_set_new(body, key, json_string(value));
}

/* Parses a label matcher in the syntax of Alertmanager's amtool, such as host=~web.+, and appends it to `list` as
 * JSON. */
static enum kap_status add_match(json_t *list, const char *text, struct kap_error *err)
{
    if (kap_match_is_only_terms(kap_str(text))) {
        struct kap_alert_filter *filter;
        KAP_TRY(kap_match_parse_terms(kap_str(text), &filter, err));
        const enum kap_status status = kap_alert_filter_add_matchers(filter, list, err);
        kap_alert_filter_free(filter);
        return status;
    }
    const size_t n = strcspn(text, "=!");
    const bool negated = text[n] == '!', regex = text[n] && text[n + 1] == '~';
    if (n == 0 || text[n] == '\0' || (negated && !regex && text[n + 1] != '='))
        return kap_fail(err, KAP_EINVAL,
                        "-match must be LABEL=VALUE, LABEL!=VALUE, LABEL=~REGEX or LABEL!~REGEX, not '%s'", text);
    json_t *m = json_object();
    json_object_set_new(m, "name", json_stringn(text, n));
    json_object_set_new(m, "value", json_string(text + n + 1 + (negated || regex)));
    json_object_set_new(m, "isRegex", json_boolean(regex));
    json_object_set_new(m, "isEqual", json_boolean(!negated));
    json_array_append_new(list, m);
    return KAP_OK;
}

/* Appends the windows of a text such as "fri 18:00 - mon 08:00" to `list`. Returns false if it is no such text. */
static bool add_ranges(json_t *list, const char *text)
{
    struct kap_window ranges[KAP_WINDOWS_MAX];
    json_auto_t *given = json_string(text);
    size_t n;
    if (kap_windows_read(given, KAP_TIMES_MONTHLY_RANGES, ranges, &n, NULL) != KAP_OK)
        return false;
    for (size_t i = 0; i < n; i++) {
        struct kap_json_tree tree;
        struct kap_json j;
        kap_json_tree_init(&j, &tree);
        kap_window_json(&ranges[i], &j);
        json_array_append_new(list, kap_json_tree_done(&j));
    }
    return true;
}

/* Parses a window, such as "mon-fri 22:00-06:00", "22:00-06:00" or "sat,sun", and appends it to `list` as JSON. The
 * server explains the mistakes in its days and times. */
static enum kap_status add_window(json_t *list, const char *text, struct kap_error *err)
{
    if (add_ranges(list, text))
        return KAP_OK;
    const char *blank = strrchr(text, ' '), *last = blank ? blank + 1 : text, *dash = strchr(last, '-');
    const bool has_times = *last >= '0' && *last <= '9';
    if ((has_times && !dash) || (blank && !has_times))
        return kap_fail(err, KAP_EINVAL, "-window must be like 'mon-fri 22:00-06:00', not '%s'", text);
    json_t *w = json_object();
    if (!has_times)
        json_object_set_new(w, "days", json_string(text));
    else if (blank)
        json_object_set_new(w, "days", json_stringn(text, (size_t)(blank - text)));
    if (has_times) {
        json_object_set_new(w, "from", json_stringn(last, (size_t)(dash - last)));
        json_object_set_new(w, "to", json_string(dash + 1));
    }
    json_array_append_new(list, w);
    return KAP_OK;
}

/* Sets "starts" in `body` from -starts, in the time zone of -zone. */
static enum kap_status set_start(json_t *body, struct kap_error *err)
{
    struct kap_tz *tz;
    int64_t starts_ns;
    KAP_TRY(kap_zone_load_typed(kap_str(zone ? zone : ""), &tz, err));
    const bool is_time = kap_parse_printed_time(kap_str(starts), tz, kap_clock_wall(&kap_clock_system), &starts_ns);
    kap_tz_free(tz);
    if (!is_time)
        return kap_fail(err, KAP_EINVAL, "-starts must be like '2030-01-01 18:00' or 2030-01-01T18:00:00Z, not '%s'",
                        starts);
    if (json_object_get(body, "duration") && starts_ns < kap_clock_wall(&kap_clock_system) - KAP_MINUTE)
        fputs("warning: -starts is in the past; the duration of a range that is not over counts from now\n", stderr);
    kap_json_set_time(body, "starts", starts_ns);
    return KAP_OK;
}

/* Sets the fields for the label matchers, the highest level, the timing and the author in `body`. */
static enum kap_status put_matchers_and_timing(json_t *body, struct kap_error *err)
{
    json_t *matchers = json_array(), *when = json_array();
    json_object_set_new(body, "matchers", matchers);
    if (windows.n)
        json_object_set(body, "windows", when);
    json_decref(when);
    set_text(body, "up-to", up_to);
    set_text(body, "zone", zone);
    if (starts)
        KAP_TRY(set_start(body, err));
    set_text(body, "author", author);
    set_text(body, "until", until_ok ? "ok" : NULL);
    for (size_t i = 0; i < labels.n; i++)
        KAP_TRY(add_match(matchers, labels.v[i], err));
    for (size_t i = 0; i < windows.n; i++)
        KAP_TRY(add_window(when, windows.v[i], err));
    return KAP_OK;
}

/* Fills the body of a new silence from all flags. */
static enum kap_status build_body(json_t *body, struct kap_error *err)
{
    set_text(body, "id", id);
    set_text(body, "topic", topic);
    set_text(body, "event", event);
    set_text(body, "comment", comment);
    json_t *patterns = json_object(), *wanted = json_array();
    for (size_t i = 0; i < levels.n; i++)
        json_array_append_new(wanted, json_string(levels.v[i]));
    json_object_set_new(body, "levels", wanted);
    json_object_set_new(body, "tags", patterns);
    for (size_t i = 0; i < tags.n; i++) {
        const char *equals = strchr(tags.v[i], '=');
        if (equals == NULL || equals == tags.v[i])
            return kap_fail(err, KAP_EINVAL, "-tag must be KEY=PATTERN, not '%s'", tags.v[i]);
        KAP_AUTO_FREE char *key = kap_strndup(tags.v[i], (size_t)(equals - tags.v[i]));
        json_object_set_new(patterns, key, json_string(equals + 1));
    }
    return put_matchers_and_timing(body, err);
}

/* --- Showing the effect of a new silence --- */

/* Returns true if a filter treats the name as a property of the alert, and not as a tag. */
static bool is_filter_key(struct kap_str name)
{
    return kap_str_is(name, "task") || kap_str_is(name, "level") || kap_str_is(name, "event");
}

/* Warns if the `text` of a -tag or -match flag would mean something else as a filter. For example, -tag level=CRITICAL
 * selects a tag that is named "level". */
static void warn_about_flag(const char *flag, const char *text, bool is_tag)
{
    struct kap_matcher m;
    bool is_regex;
    const char *why = NULL;
    if ((!is_tag && kap_match_is_only_terms(kap_str(text))) ||
        !kap_matcher_split(kap_str(text), SIZE_MAX, &m, &is_regex))
        return;
    if (is_filter_key(m.name) || (is_tag && kap_str_is(m.name, "topic")))
        why = "means a tag of that name";
    else if (is_tag && (is_regex || !m.is_equal))
        why = "knows only the operator =";
    else if (!is_tag && !is_regex && strpbrk(m.value.p, "*?"))
        why = "takes * and ? literally";
    if (why)
        fprintf(stderr, "warning: %s '%s' %s; without %s it is a filter as in `alert list`\n", flag, text, why, flag);
}

/* Asks the server which open alerts the silence matches. Returns the response, which the caller owns, or NULL if the
 * request fails. */
static json_t *fetch_hits(struct kap_client *c, const json_t *silence)
{
    json_t *response = NULL;
    (void)kap_client_call_json(c, "POST", "/alerts/silences?preview=true", silence, &response, NULL);
    return response;
}

/* Appends a term such as topic="cpu" to the silence's filter, unless `pattern` is NULL. `prefix` is the part before the
 * quotes. */
static void add_filter_term(json_t *silence, const char *prefix, const char *pattern)
{
    if (pattern)
        json_object_set_new(silence, "filter",
                            json_sprintf("%s %s\"%s\"", kap_json_get_cstr(silence, "filter"), prefix, pattern));
}

/* Warns if the patterns of -event, -topic and -tag would match more than `hits` alerts as a filter. In these flags,
 * unlike in a filter, '*' stops at a slash and case matters. */
static void warn_about_missed_alerts(struct kap_client *c, const json_t *silence, json_int_t hits)
{
    json_t *wider = json_deep_copy(silence), *pattern;
    const char *key;
    add_filter_term(wider, "event=", event);
    add_filter_term(wider, "topic=", topic);
    json_object_foreach(json_object_get(silence, "tags"), key, pattern)
    {
        KAP_AUTO_FREE char *prefix = kap_asprintf("tag.%s=", key);
        add_filter_term(wider, prefix, json_string_value(pattern));
    }
    json_object_del(wider, "event");
    json_object_del(wider, "topic");
    json_object_del(wider, "tags");
    json_t *response = fetch_hits(c, wider);
    if (kap_json_get_int(response, "hits") > hits)
        fprintf(stderr, "warning: in flags, * stops at a / and case matters; the filter%s hits %lld more\n",
                kap_json_get_cstr(wider, "filter"), kap_json_get_int(response, "hits") - hits);
    json_decref(response);
    json_decref(wider);
}

/* Appends the first few texts of a JSON array. */
static void write_names(const json_t *names, struct kap_buf *out)
{
    enum { MAX_SHOWN = 10 };
    for (size_t i = 0; i < json_array_size(names) && i < MAX_SHOWN; i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", kap_json_text(json_array_get(names, i)).p);
    if (json_array_size(names) > MAX_SHOWN)
        kap_buf_addf(out, " and %zu more", json_array_size(names) - MAX_SHOWN);
}

/* Appends which tasks the silence misses, and how to mute them too. `missed` is from the preview, and may be NULL. */
static void write_missed_tasks(const json_t *missed, struct kap_buf *out)
{
    if (!missed)
        return;
    kap_buf_adds(out, "hint: it does not mute ");
    write_names(json_object_get(missed, "tasks"), out);
    kap_buf_adds(out, ", whose alerts lack the tag ");
    write_names(json_object_get(missed, "tags"), out);
    if (json_object_get(missed, "silence")) {
        kap_buf_adds(out, ".\nRepeat the command with -by-host to mute them for ");
        write_names(json_object_get(missed, "hosts"), out);
    }
    kap_buf_adds(out, ".\n");
}

/* Prints to standard error how many open alerts the silence matches, and lists up to 20 of them. */
static void print_hits(struct kap_client *c, const json_t *silence)
{
    enum { MAX_SHOWN = 20 };
    static const struct kap_text_column columns[] = { { .title = "Topic" }, { .title = "ID" } };
    json_t *response = fetch_hits(c, silence);
    if (!response)
        return;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const json_int_t hits = kap_json_get_int(response, "hits");
    const json_t *alerts = json_object_get(response, "events");
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(alerts) && i < MAX_SHOWN; i++)
        kap_text_table_add_row(t, (const char *const[]){ kap_json_get_cstr(json_array_get(alerts, i), "topic"),
                                                         kap_json_get_cstr(json_array_get(alerts, i), "id") });
    kap_buf_addf(&out, "It matches %lld of %lld open alerts%s\n", hits,
                 hits + kap_json_get_int(response, "loud") + kap_json_get_int(response, "others"),
                 hits > MAX_SHOWN ? ", among them:"
                 : hits           ? ":"
                                  : ".");
    if (hits)
        kap_text_table_print(t, &out);
    if (!by_host)
        write_missed_tasks(json_object_get(response, "missed"), &out);
    fputs(out.p, stderr);
    if (event || topic || tags.n)
        warn_about_missed_alerts(c, silence, hits);
    kap_text_table_free(t);
    json_decref(response);
}

/* Writes the silence's windows and their time zone to the empty buffer `out`. */
static void write_windows(const json_t *silence, struct kap_buf *out)
{
    const json_t *all = json_object_get(silence, "windows");
    struct kap_window w;
    for (size_t i = 0; i < json_array_size(all) && kap_window_read(json_array_get(all, i), &w, NULL) == KAP_OK; i++) {
        kap_buf_adds(out, i ? ", " : "");
        kap_window_text(&w, out);
    }
    if (out->n)
        kap_buf_addf(out, " %s", json_object_get(silence, "zone") ? kap_json_get_cstr(silence, "zone") : "UTC");
}

/* Returns the time when the silence starts, which by default is when it was created. `out` is the storage for the
 * text. */
static const char *get_start(const json_t *silence, struct kap_buf *out)
{
    return kap_command_shorten_time(
        kap_json_get_cstr(silence, json_object_get(silence, "starts") ? "starts" : "created"), out);
}

/* Warns if the silence can match nothing, mutes everything, or mutes at other times than were meant. */
static void warn_about_mistake(const json_t *silence)
{
    KAP_AUTO_BUF struct kap_buf mistake = { 0 };
    struct kap_silence s;
    struct kap_error err;
    if (kap_silence_read(silence, kap_clock_wall(&kap_clock_system), &s, &err) != KAP_OK)
        return;
    if (kap_silence_describe_no_match(&s, &mistake) || kap_silence_describe_match_all(&s, &mistake) ||
        kap_silence_describe_12_hour_window(&s, &mistake) || kap_zone_describe_abbreviation(s.zone_name, &mistake))
        fprintf(stderr, "warning: %s\n", mistake.p);
    kap_silence_done(&s);
}

/* Prints when the new silence applies, what it matches, and warnings about its flags. This goes to standard error,
 * because scripts read the ID from standard output. */
static void print_effect(struct kap_client *c, const json_t *silence)
{
    KAP_AUTO_BUF struct kap_buf start = { 0 }, end = { 0 }, hours = { 0 };
    const char *expires = kap_command_shorten_time(kap_json_get_cstr(silence, "expires"), &end);
    write_windows(silence, &hours);
    fprintf(stderr, "From %s until %s%s%s%s.\n", get_start(silence, &start), *expires ? expires : "it is removed",
            until_ok ? " or its alerts are OK" : "", hours.n ? ", " : "", kap_buf_str(&hours).p);
    print_hits(c, silence);
    warn_about_mistake(silence);
    for (size_t i = 0; i < tags.n; i++)
        warn_about_flag("-tag", tags.v[i], true);
    for (size_t i = 0; i < labels.n; i++)
        warn_about_flag("-match", labels.v[i], false);
}

/* --- The subcommands --- */

/* Replaces the conditions on tags by the hosts and tasks that the server proposes. The silence gets another ID than the
 * one that it complements. */
static enum kap_status select_by_host(struct kap_client *c, json_t *body, struct kap_error *err)
{
    json_auto_t *preview = NULL;
    KAP_TRY(kap_client_call_json(c, "POST", "/alerts/silences?preview=true", body, &preview, err));
    const json_t *missed = json_object_get(preview, "missed");
    json_t *matchers = json_object_get(json_object_get(missed, "silence"), "matchers");
    if (!matchers)
        return kap_fail(err, KAP_EINVAL, "-by-host: %s",
                        !missed ? "no task drops these tags, so the silence works without it"
                        : json_array_size(json_object_get(missed, "hosts"))
                            ? "there are too many hosts or tasks to name"
                            : "no host has these tags in all its series");
    json_object_del(body, "filter");
    json_object_del(body, "tags");
    json_object_set(body, "matchers", matchers);
    if (id)
        json_object_set_new(body, "id", json_sprintf("%s-hosts", id));
    return KAP_OK;
}

/* Creates a silence from the flags and from the arguments, which are the terms of a filter and a duration. Prints its
 * ID. */
static int add_silence(struct kap_client *c, char **args, size_t n)
{
    KAP_AUTO_BUF struct kap_buf filter = { 0 }, out = { 0 };
    struct kap_error err;
    /* The index of the duration, which is the last word without an operator. It is `n` if there is none. */
    size_t duration_index = n;
    for (size_t i = 0; i < n; i++)
        duration_index = strpbrk(args[i], "=~") ? duration_index : i;
    if (duration_index == n && !until_ok && !windows.n)
        return kap_command_usage_error("Must say for how long: 30m, 2h, 1d; or -until-ok, or in which windows");
    for (size_t i = 0; i < n; i++)
        if (i != duration_index)
            kap_buf_addf(&filter, "%s ", args[i]);
    json_t *body = json_object(), *response = NULL;
    set_text(body, "duration", duration_index < n ? args[duration_index] : NULL);
    if (filter.n)
        json_object_set_new(body, "filter", kap_json_tree_str(kap_buf_str(&filter)));
    enum kap_status st = build_body(body, &err);
    if (st == KAP_OK && by_host)
        st = select_by_host(c, body, &err);
    if (st == KAP_OK)
        kap_command_warn_of_lost_pages(c, "silences", json_pack("{s:O}", id ? id : "new", body));
    if (st == KAP_OK)
        st = kap_client_call_json(c, "POST", "/alerts/silences", body, &response, &err);
    json_decref(body);
    if (st != KAP_OK)
        return kap_program_report_error(&err);
    kap_buf_addf(&out, "%s\n", kap_json_get_cstr(response, "id"));
    const int code = kap_command_json ? kap_command_print_json(json_incref(response)) : kap_command_print(&out);
    print_effect(c, response);
    json_decref(response);
    return code;
}

/* Appends a space unless the buffer is empty, and returns the buffer. */
static struct kap_buf *begin_term(struct kap_buf *b)
{
    kap_buf_adds(b, b->n ? " " : "");
    return b;
}

/* Appends a summary of what the silence matches, such as "topic=cpu host=web* level=CRITICAL". `names` is from
 * kap_alerts_fetch_names(). */
static void describe_matching(struct kap_buf *b, json_t *silence, const json_t *names)
{
    static const char *const pattern_keys[] = { "topic", "event" };
    const char *key;
    json_t *value;
    size_t i;
    for (i = 0; i < KAP_COUNT(pattern_keys); i++)
        if (json_object_get(silence, pattern_keys[i]))
            kap_term_write_pattern(pattern_keys[i], kap_json_get_str(silence, pattern_keys[i]), begin_term(b));
    json_object_foreach(json_object_get(silence, "tags"), key, value)
    {
        kap_term_write_tag(kap_str(key), kap_json_text(value), begin_term(b));
    }
    json_array_foreach(json_object_get(silence, "levels"), i, value)
    {
        kap_buf_addf(begin_term(b), "level=%s", json_string_value(value));
    }
    json_array_foreach(json_object_get(silence, "matchers"), i, value)
    {
        const struct kap_matcher m = { .name = kap_json_get_str(value, "name"),
                                       .value = kap_json_get_str(value, "value"),
                                       .is_equal = !json_is_false(json_object_get(value, "isEqual")) };
        kap_term_write_matcher(&m, json_is_true(json_object_get(value, "isRegex")), begin_term(b));
    }
    const json_t *alerts = json_object_get(silence, "alerts"), *first = json_array_get(alerts, 0);
    const char *first_topic = kap_json_get_cstr(first, "topic"), *first_id = kap_json_get_cstr(first, "event");
    const char *name = kap_alerts_get_name(names, first_topic, first_id, first_id);
    if (strcmp(name, first_id) != 0)
        kap_buf_adds(begin_term(b), name);
    else if (first)
        kap_buf_addf(begin_term(b), "%s/%s", first_topic, first_id);
    if (json_array_size(alerts) > 1)
        kap_buf_addf(b, " and %zu more", json_array_size(alerts) - 1);
    if (json_object_get(first, "handed-by"))
        kap_buf_addf(b, " (handed over by %s, not muted)", kap_json_get_cstr(first, "handed-by"));
}

static int list_silences(struct kap_client *c)
{
    static const struct kap_text_column columns[] = {
        { "ID", 0, false, false },      { "Expires", 0, false, false }, { "Matches", 0, false, false },
        { "Comment", 0, false, false }, { "Starts", 0, false, false },  { "Windows", 0, false, false },
        { "Author", 0, false, false },
    };
    struct kap_error err;
    json_t *response = NULL, *silence;
    size_t i;
    if (kap_client_call_json(c, "GET", "/alerts/silences", NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json) {
        json_t *all = json_incref(json_object_get(response, "silences"));
        json_decref(response);
        return kap_command_print_json(all);
    }
    json_auto_t *names = kap_alerts_fetch_names(c);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(response, "silences"), i, silence)
    {
        KAP_AUTO_BUF struct kap_buf matches = { 0 }, start = { 0 }, end = { 0 }, hours = { 0 };
        write_windows(silence, &hours);
        describe_matching(&matches, silence, names);
        const char *why = json_string_value(json_object_get(silence, "comment"));
        const char *expires = json_string_value(json_object_get(silence, "expires"));
        const char *const cells[] = { json_string_value(json_object_get(silence, "id")),
                                      expires                             ? kap_command_shorten_time(expires, &end)
                                      : json_object_get(silence, "until") ? "until OK"
                                                                          : "never",
                                      matches.n ? matches.p : "",
                                      why ? why : "",
                                      get_start(silence, &start),
                                      kap_buf_str(&hours).p,
                                      kap_json_get_cstr(silence, "author") };
        kap_text_table_add_row(t, cells);
    }
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    json_decref(response);
    return kap_command_print(&out);
}

static int remove_silences(struct kap_client *c, char **args, size_t n)
{
    struct kap_error err;
    if (n == 0)
        return kap_command_usage_error("Must name a silence");
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        kap_buf_adds(&path, "/alerts/silences/");
        kap_client_escape(&path, args[i]);
        if (kap_client_call_json(c, "DELETE", path.p, NULL, NULL, &err) != KAP_OK)
            return kap_program_report_error(&err);
    }
    return 0;
}

static int run_silence(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n > 0 && strcmp(args[0], "add") == 0)
        return add_silence(c, args + 1, n - 1);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return list_silences(c);
    if (n > 0 && strcmp(args[0], "remove") == 0)
        return remove_silences(c, args + 1, n - 1);
    if (n > 0 && strcmp(args[0], "import") == 0)
        return n == 2 ? kap_silences_import(c, args[1]) : kap_command_usage_error("Must name the Alertmanager");
    return kap_command_report_mismatch();
}

const struct kap_command kap_silence_commands[] = {
    { "silence", flags, run_silence },
    { 0 },
};
