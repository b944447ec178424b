/* Implements file_errors.h. The line is that of the key or value which the message names. The line's text is never
 * shown, because it may contain a secret. */
#include "definitions/file_errors.h"

#include "alerts/handlers/handlers.h"
#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "client/program.h"

#define GO_PREAMBLE "failed to decode options into "
#define GO_LIST_ITEM "\n* "

/* --- Wording --- */

/* Appends one item of Go's list of errors, such as: 'to' expected type 'string', got unconvertible type 'bool'. */
static void reword_item(const char *item, struct kap_buf *out)
{
    static const struct {
        const char *go, *plain;
    } phrases[] = {
        { ": source data must be an array", " must be a list: write [VALUE] for a single value" },
        { " expected type 'string'", " must be one text: put it in quotes" },
        { " expected type 'bool'", " must be true or false, without quotes" },
        { " expected type 'int", " must be a whole number, without quotes" },
        { " expected type 'float", " must be a number, without quotes" },
        { " expected type 'time.Duration'", " must be a duration, such as 30s" },
        { " expected a map", " must have entries of the form KEY: VALUE" },
    };
    const struct kap_str unknown = KAP_STR("'' has invalid keys: ");
    if (kap_str_has_prefix(kap_str(item), unknown)) {
        const int n = (int)strcspn(item + unknown.n, ",");
        kap_buf_addf(out, "unknown option \"%.*s\"%s", n, item + unknown.n, item + unknown.n + n);
        return;
    }
    for (size_t i = 0; i < KAP_COUNT(phrases); i++) {
        const char *at = strstr(item, phrases[i].go);
        if (at) {
            kap_buf_addf(out, "the option %.*s%s", (int)(at - item), item, phrases[i].plain);
            return;
        }
    }
    kap_buf_adds(out, item);
}

static void reword_message(const char *message, struct kap_buf *out)
{
    const char *preamble = strstr(message, GO_PREAMBLE), *at = preamble ? strstr(preamble, GO_LIST_ITEM) : NULL;
    kap_buf_addn(out, message, at ? (size_t)(preamble - message) : strlen(message));
    while (at) {
        at += strlen(GO_LIST_ITEM);
        KAP_AUTO_FREE char *item = kap_strndup(at, strcspn(at, "\n"));
        reword_item(item, out);
        at = strstr(at, GO_LIST_ITEM);
        kap_buf_adds(out, at ? "; " : "");
    }
}

/* --- The place in the file --- */

/* How a message refers to an entry of the file. A higher value is better evidence. */
enum mention { MENTION_NONE, MENTION_LABEL, MENTION_KEY, MENTION_VALUE };

struct search {
    /* The message without its suggestion. */
    const char *message;
    struct kap_map *lines;
    /* The best mention so far, and the lines of the entries that have it. */
    enum mention best;
    size_t found[3], nfound;
    /* A valid key that resembles the key of the first such entry, or NULL. */
    const char *suggestion;
};

static bool has_enclosed(const char *message, const char *before, const char *word, const char *after)
{
    KAP_AUTO_FREE char *text = kap_asprintf("%s%s%s", before, word, after);
    return word[0] && strstr(message, text);
}

static enum mention find_mention(const char *message, const char *key, const json_t *value)
{
    if (json_is_string(value) && has_enclosed(message, "\"", json_string_value(value), "\""))
        return MENTION_VALUE;
    if (has_enclosed(message, "\"", key, "\"") || has_enclosed(message, "'", key, "'") ||
        has_enclosed(message, "'", key, "["))
        return MENTION_KEY;
    return has_enclosed(message, " ", key, ": ") ? MENTION_LABEL : MENTION_NONE;
}

static const char *suggest_option(const struct kap_handler_type *type, const char *key)
{
    const char *names[64];
    size_t n = 0;
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END && n < KAP_COUNT(names); p++)
        if (p->option)
            names[n++] = p->option;
    const int nearest = n ? kap_closest(key, names, n) : -1;
    return nearest >= 0 ? names[nearest] : NULL;
}

/* The messages about people and schedules have no suggestion. `parent` is the object that contains `object`. */
static const char *suggest_key(const json_t *parent, const json_t *object, const char *key)
{
    static const char *const keys[] = { "names",  "contacts", "zone",  "calendar", "rotations", "steps",  "repeat",
                                        "people", "change",   "every", "from",     "hours",     "notify", "after" };
    for (const struct kap_handler_type *const *type = kap_handler_types; *type; type++)
        if (kap_str_is(kap_json_get_str(parent, "kind"), (*type)->kind))
            return suggest_option(*type, key);
    const int nearest = json_object_get(object, "kind") ? -1 : kap_closest(key, keys, KAP_COUNT(keys));
    return nearest >= 0 && strcmp(keys[nearest], key) != 0 ? keys[nearest] : NULL;
}

/* Returns the element of the list `key` that the message names, as "contact 2" does for "contacts", or else `list`. */
static json_t *select_element(const char *message, const char *key, json_t *list)
{
    KAP_AUTO_FREE char *singular = kap_asprintf(" %.*s ", (int)strlen(key) - 1, key);
    const char *at = strstr(message, singular);
    json_t *element = at ? json_array_get(list, strtoul(at + strlen(singular), NULL, 10) - 1) : NULL;
    return element ? element : list;
}

static void search_tree(struct search *s, const json_t *parent, json_t *tree)
{
    const char *key;
    json_t *value;
    for (size_t i = 0; i < json_array_size(tree); i++)
        search_tree(s, parent, json_array_get(tree, i));
    json_object_foreach(tree, key, value)
    {
        const size_t line = kap_yaml_find_line(s->lines, tree, key);
        const enum mention mention = line ? find_mention(s->message, key, value) : MENTION_NONE;
        if (mention > s->best) {
            s->best = mention;
            s->nfound = 0;
            s->suggestion = suggest_key(parent, tree, key);
        }
        if (mention && mention == s->best && s->nfound < KAP_COUNT(s->found) &&
            (!s->nfound || s->found[s->nfound - 1] != line))
            s->found[s->nfound++] = line;
        search_tree(s, tree, select_element(s->message, key, value));
    }
}

static void append_place(const char *path, struct kap_buf *message)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const char *suggested = strstr(message->p, ", did you mean");
    KAP_AUTO_FREE char *cause = kap_asprintf(" %.*s", (int)(suggested ? (size_t)(suggested - message->p) : message->n),
                                             message->p);
    struct search s = { cause };
    json_auto_t *documents = NULL;
    struct kap_error ignored;
    if (kap_program_read_file(path, &text, &ignored) != KAP_OK ||
        kap_yaml_read_located(kap_buf_str(&text), &documents, &s.lines, &ignored) != KAP_OK)
        return;
    search_tree(&s, NULL, documents);
    if (s.suggestion && !suggested && (strstr(cause, "unknown member") || strstr(cause, "unknown option")))
        kap_buf_addf(message, ", did you mean \"%s\"?", s.suggestion);
    for (size_t i = 0; i < s.nfound; i++)
        kap_buf_addf(message, "%s%zu%s", i ? " or " : " (line ", s.found[i], i + 1 == s.nfound ? ")" : "");
    kap_map_free(s.lines);
}

char *file_errors_explain(const char *path, const char *message)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const struct kap_str name = kap_str(path ? path : "");
    reword_message(message, &out);
    if (out.n && !strstr(out.p, "line ") &&
        (kap_str_has_extension(name, ".yaml") || kap_str_has_extension(name, ".yml") ||
         kap_str_has_extension(name, ".json")))
        append_place(path, &out);
    return kap_strdup(kap_buf_str(&out).p);
}

bool file_errors_is_accepted(struct kap_str text, size_t line)
{
    const struct kap_str comment = KAP_STR("# kapacitor-accept");
    for (size_t number = 1; number <= line && text.n; number++) {
        const char *end = memchr(text.p, '\n', text.n);
        const size_t n = end ? (size_t)(end - text.p) + 1 : text.n;
        if (number == line ? memmem(text.p, n, comment.p, comment.n) != NULL
                           : number + 1 == line && kap_str_has_prefix(kap_str_trim(kap_strn(text.p, n)), comment))
            return true;
        text = kap_strn(text.p + n, text.n - n);
    }
    return false;
}
