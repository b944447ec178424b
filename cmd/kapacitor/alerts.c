/* silence, deliveries, dead-letters: alerts beyond topics and handlers. */
#include "base/mem.h"
#include "base/json_member.h"
#include "client/table.h"
#include "commands.h"

static struct kap_flag_list tags, levels, labels, windows;
static const char *id, *topic, *event, *comment, *zone, *up_to, *starts, *author;
static bool until_ok;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "topic", &topic, "Pattern of the topic." },
    { KAP_FLAG_STRING, "event", &event, "Pattern of the event ID." },
    { KAP_FLAG_LIST, "tag", &tags, "KEY=PATTERN of a tag; may be given several times." },
    { KAP_FLAG_LIST, "level", &levels, "OK, INFO, WARNING or CRITICAL; may be given several times." },
    { KAP_FLAG_LIST, "match", &labels,
      "LABEL=VALUE, LABEL!=VALUE, LABEL=~REGEX or LABEL!~REGEX; may be given several times." },
    { KAP_FLAG_STRING, "up-to", &up_to, "The highest level that is silenced." },
    { KAP_FLAG_BOOL, "until-ok", &until_ok, "For the alerts that are open now, each until it is OK." },
    { KAP_FLAG_LIST, "window", &windows,
      "Recurring hours in which it applies: 'mon-fri 22:00-06:00'; may be given several times." },
    { KAP_FLAG_STRING, "zone", &zone, "Time zone of the windows: Europe/Berlin. Default: UTC." },
    { KAP_FLAG_STRING, "starts", &starts, "When it begins: 2030-01-01T00:00:00Z. Default: now." },
    { KAP_FLAG_STRING, "author", &author, "The author. Default: the current user." },
    { KAP_FLAG_STRING, "comment", &comment, "The reason." },
    { KAP_FLAG_STRING, "id", &id, "ID of the silence. Default: a random one." },
    KAP_JSON_FLAG,
    { 0 },
};

static void set_text(json_t *body, const char *key, const char *value)
{
    if (value)
        json_object_set_new(body, key, json_string(value));
}

/* host=~"web.*" as amtool has it. */
static enum kap_status add_match(json_t *list, const char *text, struct kap_error *err)
{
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

/* "mon-fri 22:00-06:00", "22:00-06:00", "sat,sun" */
static enum kap_status add_window(json_t *list, const char *text, struct kap_error *err)
{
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

static enum kap_status describe_more(json_t *body, struct kap_error *err)
{
    json_t *matchers = json_array(), *when = json_array();
    json_object_set_new(body, "matchers", matchers);
    if (windows.n)
        json_object_set(body, "windows", when);
    json_decref(when);
    set_text(body, "up-to", up_to);
    set_text(body, "zone", zone);
    set_text(body, "starts", starts);
    set_text(body, "author", author);
    set_text(body, "until", until_ok ? "ok" : NULL);
    for (size_t i = 0; i < labels.n; i++)
        KAP_TRY(add_match(matchers, labels.v[i], err));
    for (size_t i = 0; i < windows.n; i++)
        KAP_TRY(add_window(when, windows.v[i], err));
    return KAP_OK;
}

static enum kap_status describe(json_t *body, struct kap_error *err)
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
    return describe_more(body, err);
}

static int add(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (n != 1 && !(n == 0 && (until_ok || windows.n)))
        return kap_command_misused(self, "Must say for how long: 30m, 2h, 1d; or -until-ok, or in which windows");
    json_t *body = json_object(), *answer = NULL;
    set_text(body, "duration", n ? args[0] : NULL);
    enum kap_status st = describe(body, &err);
    if (st == KAP_OK)
        st = kap_client_json(c, "POST", "/alerts/silences", body, &answer, &err);
    json_decref(body);
    if (st != KAP_OK)
        return kap_program_failed(&err);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_addf(&out, "%s\n", json_string_value(json_object_get(answer, "id")));
    json_decref(answer);
    return kap_command_print(&out);
}

static void add_text(struct kap_buf *b, const json_t *silence, const char *key)
{
    const char *text = json_string_value(json_object_get(silence, key));
    if (text)
        kap_buf_addf(b, "%s%s=%s", b->n ? " " : "", key, text);
}

/* "topic=cpu tags.host=web* level=CRITICAL" */
static void what(struct kap_buf *b, json_t *silence)
{
    const char *key;
    json_t *value;
    size_t i;
    add_text(b, silence, "topic");
    add_text(b, silence, "event");
    json_t *patterns = json_object_get(silence, "tags");
    for (void *it = json_object_iter(patterns); it; it = json_object_iter_next(patterns, it)) {
        key = json_object_iter_key(it);
        kap_buf_addf(b, "%stag=%s=%s", b->n ? " " : "", key, json_string_value(json_object_iter_value(it)));
    }
    json_array_foreach(json_object_get(silence, "levels"), i, value)
    {
        kap_buf_addf(b, "%slevel=%s", b->n ? " " : "", json_string_value(value));
    }
    json_array_foreach(json_object_get(silence, "matchers"), i, value)
    {
        kap_buf_addf(b, "%s%s%s%s%s", b->n ? " " : "", json_string_value(json_object_get(value, "name")),
                     json_is_false(json_object_get(value, "isEqual")) ? "!" : "=",
                     json_is_true(json_object_get(value, "isRegex"))    ? "~"
                     : json_is_false(json_object_get(value, "isEqual")) ? "="
                                                                        : "",
                     json_string_value(json_object_get(value, "value")));
    }
    const json_t *alerts = json_object_get(silence, "alerts"), *first = json_array_get(alerts, 0);
    if (first)
        kap_buf_addf(b, "%s%s/%s", b->n ? " " : "", json_string_value(json_object_get(first, "topic")),
                     json_string_value(json_object_get(first, "event")));
    if (json_array_size(alerts) > 1)
        kap_buf_addf(b, " and %zu more", json_array_size(alerts) - 1);
}

static int list(struct kap_client *c)
{
    static const struct kap_column columns[] = {
        { "ID", 0, false, false },
        { "Expires", 0, false, false },
        { "Matches", 0, false, false },
        { "Comment", 0, false, false },
    };
    struct kap_error err;
    json_t *answer = NULL, *silence;
    size_t i;
    if (kap_client_json(c, "GET", "/alerts/silences", NULL, &answer, &err) != KAP_OK)
        return kap_program_failed(&err);
    if (kap_command_json) {
        json_t *all = json_incref(json_object_get(answer, "silences"));
        json_decref(answer);
        return kap_command_print_json(all);
    }
    struct kap_table *t = kap_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(answer, "silences"), i, silence)
    {
        KAP_AUTO_BUF struct kap_buf matches = { 0 };
        what(&matches, silence);
        const char *why = json_string_value(json_object_get(silence, "comment"));
        const char *expires = json_string_value(json_object_get(silence, "expires"));
        const char *const cells[] = { json_string_value(json_object_get(silence, "id")),
                                      expires                             ? expires
                                      : json_object_get(silence, "until") ? "until OK"
                                                                          : "never",
                                      matches.n ? matches.p : "", why ? why : "" };
        kap_table_row(t, cells);
    }
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_table_print(t, &out);
    kap_table_free(t);
    json_decref(answer);
    return kap_command_print(&out);
}

static int remove_silences(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (n == 0)
        return kap_command_misused(self, "Must name a silence");
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        kap_buf_adds(&path, "/alerts/silences/");
        kap_client_escape(&path, args[i]);
        if (kap_client_json(c, "DELETE", path.p, NULL, NULL, &err) != KAP_OK)
            return kap_program_failed(&err);
    }
    return 0;
}

static int silence(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_misused(self, err.msg);
    if (n > 0 && strcmp(args[0], "add") == 0)
        return add(c, self, args + 1, n - 1);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return list(c);
    if (n > 0 && strcmp(args[0], "remove") == 0)
        return remove_silences(c, self, args + 1, n - 1);
    return kap_command_misused(self, "Must specify 'add', 'list' or 'remove'");
}

/* --- dead letters --- */

static const struct kap_flag letter_flags[] = { KAP_JSON_FLAG, { 0 } };

enum { LISTED = 8 }; /* columns at most */

static void warn_of_missing(const json_t *answer, const char *name)
{
    const json_t *missing = json_object_get(answer, "missing");
    for (size_t i = 0; i < json_array_size(missing); i++)
        fprintf(stderr, "warning: the %s of member %s are left out until it answers: %s\n", name,
                kap_json_get_cstr(json_array_get(missing, i), "member"),
                kap_json_get_cstr(json_array_get(missing, i), "error"));
}

/* A list of objects under `name`: one column for each member. */
static int list_all(struct kap_client *c, const char *name, const struct kap_column *columns,
                    const char *const *members, size_t n)
{
    struct kap_error err;
    json_t *answer = NULL, *item;
    size_t i;
    KAP_AUTO_FREE char *path = kap_asprintf("/alerts/%s", name);
    if (kap_client_json(c, "GET", path, NULL, &answer, &err) != KAP_OK)
        return kap_program_failed(&err);
    warn_of_missing(answer, name);
    if (kap_command_json) {
        json_t *all = json_incref(json_object_get(answer, name));
        json_decref(answer);
        return kap_command_print_json(all);
    }
    struct kap_table *t = kap_table_new(columns, n);
    json_array_foreach(json_object_get(answer, name), i, item)
    {
        char numbers[LISTED][24];
        const char *cells[LISTED];
        for (size_t k = 0; k < n; k++) {
            const json_t *v = json_object_get(item, members[k]);
            snprintf(numbers[k], sizeof numbers[k], "%lld", (long long)json_integer_value(v));
            cells[k] = json_is_string(v) ? json_string_value(v) : json_is_integer(v) ? numbers[k] : "";
        }
        kap_table_row(t, cells);
    }
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_table_print(t, &out);
    kap_table_free(t);
    json_decref(answer);
    return kap_command_print(&out);
}

static int list_letters(struct kap_client *c)
{
    static const struct kap_column columns[] = {
        { "ID", 0, false, false },      { "Time", 0, false, false },  { "Topic", 0, false, false },
        { "Handler", 0, false, false }, { "Event", 0, false, false }, { "Level", 0, false, false },
        { "Error", 0, false, false },
    };
    static const char *const members[] = { "id", "time", "topic", "handler", "event", "level", "error" };
    return list_all(c, "dead-letters", columns, members, KAP_COUNT(columns));
}

static int deliveries(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    static const struct kap_column columns[] = {
        { "Topic", 0, false, false },    { "Handler", 0, false, false }, { "Event", 0, false, false },
        { "Level", 0, false, false },    { "State", 0, false, false },   { "Since", 0, false, false },
        { "Attempts", 0, false, false }, { "Error", 0, false, false },
    };
    static const char *const members[] = {
        "topic", "handler", "event", "level", "state", "since", "attempts", "error"
    };
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_misused(self, err.msg);
    return n ? kap_command_misused(self, "Takes no arguments")
             : list_all(c, "deliveries", columns, members, KAP_COUNT(columns));
}

static enum kap_status change_letter(struct kap_client *c, const char *letter, bool replay, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/alerts/dead-letters/");
    kap_client_escape(&path, letter);
    kap_buf_adds(&path, replay ? "/replay" : "");
    return kap_client_json(c, replay ? "POST" : "DELETE", path.p, NULL, NULL, err);
}

static enum kap_status change_all(struct kap_client *c, bool replay, struct kap_error *err)
{
    json_t *answer = NULL, *letter;
    size_t i;
    KAP_TRY(kap_client_json(c, "GET", "/alerts/dead-letters", NULL, &answer, err));
    warn_of_missing(answer, "dead-letters");
    enum kap_status st = KAP_OK;
    json_array_foreach(json_object_get(answer, "dead-letters"), i, letter)
    {
        KAP_AUTO_FREE char *number = kap_asprintf("%lld", (long long)json_integer_value(json_object_get(letter, "id")));
        if (st == KAP_OK && !json_is_true(json_object_get(letter, "replaying")))
            st = change_letter(c, number, replay, err);
    }
    json_decref(answer);
    return st;
}

static int dead_letters(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_misused(self, err.msg);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return list_letters(c);
    const bool replay = n > 1 && strcmp(args[0], "replay") == 0;
    if (!replay && !(n > 1 && strcmp(args[0], "delete") == 0))
        return kap_command_misused(self, "Must specify 'list', 'replay' or 'delete', the latter with IDs or 'all'");
    enum kap_status st = KAP_OK;
    if (n == 2 && strcmp(args[1], "all") == 0)
        st = change_all(c, replay, &err);
    else
        for (size_t i = 1; i < n && st == KAP_OK; i++)
            st = change_letter(c, args[i], replay, &err);
    return st == KAP_OK ? 0 : kap_program_failed(&err);
}

const struct kap_command kap_alert_commands[] = {
    { "silence", "Add, list and remove silences, which mute matching alerts.",
      "add [options] [DURATION]\n       kapacitor silence list\n       kapacitor silence remove ID...\n\n"
      "       kapacitor silence add -topic cpu -tag host=web* -comment deploy 2h",
      flags, silence, "add list remove" },
    { "deliveries", "List pending deliveries, with the last response of their endpoints.", "[-json]", letter_flags,
      deliveries, NULL },
    { "dead-letters", "List, replay or delete deliveries that have failed permanently.",
      "list\n       kapacitor dead-letters replay all|ID...\n       kapacitor dead-letters delete all|ID...",
      letter_flags, dead_letters, "list replay delete" },
    { 0 },
};
