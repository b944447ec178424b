/* Implements tasks/secrets.h. In free text, secrets are found by their form. In a script they are also found through
 * the property tables of nodes and handlers. */
#include "tasks/secrets.h"

#include "alerts/handlers/handlers.h"
#include "alerts/notify/content/sent_content.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/text/redact.h"
#include "lang/tick/lex.h"
#include "lang/tick/secrets.h"
#include "stream/nodes/nodes.h"

/* --- Free text --- */

/* Returns the index of the first blank, control character or character of `ends` from `i` on, or the text's length. */
static size_t find_word_end(struct kap_str text, size_t i, const char *ends)
{
    while (i < text.n && (unsigned char)text.p[i] > ' ' && !strchr(ends, text.p[i]))
        i++;
    return i;
}

/* Returns the index after the URL whose "://" is at `i`. Closing brackets and commas end a URL, except within its
 * password. */
static size_t find_url_end(struct kap_str text, size_t i)
{
    enum { LOGIN_BYTES = 1024 };
    const size_t end = find_word_end(kap_strn(text.p, KAP_MIN(text.n, i + LOGIN_BYTES)), i, "'\"");
    const struct kap_url url = kap_url_split_leniently(kap_strn(text.p + i, end - i));
    return find_word_end(text, url.has_password ? (size_t)(url.address.p - text.p) : i, "'\"`<>)]}\\,");
}

/* Returns the index after a URL that begins a string of a script, or the value in KEY=VALUE. Its key may follow a comma
 * or a template action, as in 'https://host/{{ .ID }}?key=K', so only the quote or a blank outside an action ends
 * it. */
static size_t find_url_value_end(struct kap_str text, size_t i)
{
    for (bool is_in_action = false; i < text.n && !strchr("'\n", text.p[i]) && (is_in_action || text.p[i] != ' '); i++)
        is_in_action = text.p[i] == '{' || (is_in_action && text.p[i] != '}');
    return i;
}

void kap_text_hide_urls(struct kap_str text, struct kap_buf *out)
{
    size_t from = 0;
    for (size_t i = 0; i + 3 < text.n; i++) {
        if (memcmp(text.p + i, "://", 3) != 0)
            continue;
        size_t begin = i;
        while (begin > from && text.p[begin - 1] >= 'a' && text.p[begin - 1] <= 'z')
            begin--;
        const size_t end = begin && strchr("'=", text.p[begin - 1]) ? find_url_value_end(text, i)
                                                                    : find_url_end(text, i);
        kap_buf_addn(out, text.p + from, begin - from);
        kap_sent_url(out, kap_strn(text.p + begin, end - begin), (struct kap_strings){ 0 });
        from = end;
        i = end - 1;
    }
    kap_buf_addn(out, text.p + from, text.n - from);
}

void kap_text_hide_secrets(struct kap_str text, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    kap_text_hide_urls(text, &plain);
    kap_sent_hide_named(out, kap_buf_str(&plain), ":=(");
}

/* --- Rules --- */

/* Appends a string that a script or var has under `name`, which may be empty, without the secrets that its form or that
 * name shows. */
static void hide_named_string(struct kap_str name, struct kap_str value, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf pair = { 0 }, shown = { 0 };
    kap_buf_addf(&pair, "%.*s=x", KAP_STR_ARG(name));
    kap_text_hide_secrets(kap_buf_str(&pair), &shown);
    if (value.n && !kap_str_eq(kap_buf_str(&pair), kap_buf_str(&shown))) {
        kap_buf_adds(out, KAP_REDACTED);
        return;
    }
    /* After "=", a URL extends over commas and template actions. */
    kap_buf_reset(&pair);
    kap_buf_reset(&shown);
    kap_buf_addc(&pair, '=');
    kap_buf_add(&pair, value);
    kap_text_hide_secrets(kap_buf_str(&pair), &shown);
    kap_buf_addn(out, shown.p + 1, shown.n - 1);
}

/* Hides the value of a var, or of each item if it is a list. With `name`, only what hide_named_string() finds is
 * hidden. */
static void hide_var(json_t *var, const char *name)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    const json_t *value = json_object_get(var, "value");
    const struct kap_str text = kap_json_text(value);
    for (size_t i = 0; i < json_array_size(value); i++)
        hide_var(json_array_get(value, i), name);
    if (!name && (text.n || json_is_number(value))) {
        json_object_set_new(var, "value", json_string(KAP_REDACTED));
    } else if (text.n && kap_str_is(kap_json_get_str(var, "type"), "string")) {
        hide_named_string(kap_str(name), text, &shown);
        json_object_set_new(var, "value", kap_json_tree_str(kap_buf_str(&shown)));
    }
}

/* Appends the white space and comments between two tokens. Each line is hidden by itself, so that its end remains. */
static void hide_in_comments(struct kap_str text, struct kap_buf *out)
{
    for (size_t at = 0, end; at < text.n; at = end + 1) {
        const char *newline = memchr(text.p + at, '\n', text.n - at);
        end = newline ? (size_t)(newline - text.p) : text.n;
        kap_text_hide_secrets(kap_strn(text.p + at, end - at), out);
        kap_buf_adds(out, newline ? "\n" : "");
    }
}

/* Appends a script with the secrets hidden that their form or name shows. Only strings and comments change, so the
 * script stays valid. */
static void hide_in_script(struct kap_str script, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_tick_token t, previous = { 0 };
    struct kap_str name = KAP_STR("");
    struct kap_lexer lexer;
    size_t from = 0;
    kap_lexer_init(&lexer, script, arena);
    for (; (t = kap_lexer_next(&lexer)).type != KAP_TOKEN_EOF && t.type != KAP_TOKEN_ERROR; previous = t) {
        KAP_AUTO_BUF struct kap_buf value = { 0 }, shown = { 0 };
        hide_in_comments(kap_strn(lexer.text.p + from, t.pos - from), out);
        from = t.pos + t.text.n;
        if (t.type == KAP_TOKEN_STRING) {
            kap_tick_unquote_string(t.text, &value);
            hide_named_string(name, kap_buf_str(&value), &shown);
        }
        if (kap_str_eq(kap_buf_str(&value), kap_buf_str(&shown)))
            kap_buf_add(out, t.text);
        else
            (void)kap_tick_quote_string(kap_buf_str(&shown), kap_tick_has_triple_quotes(t.text), out);
        const bool is_named = previous.type == KAP_TOKEN_IDENT &&
                              (t.type == KAP_TOKEN_ASSIGN || t.type == KAP_TOKEN_LPAREN);
        name = is_named ? previous.text : KAP_STR("");
    }
    hide_in_comments(kap_strn(lexer.text.p + from, lexer.text.n - from), out);
}

void kap_rule_hide_secret_properties(json_t *versions[2])
{
    const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    struct kap_map *secret_vars = kap_map_new();
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    /* Collects the secret variables of the new script first, so that a variable that has become secret is hidden in the
     * old script too. */
    if (kap_json_get_str(versions[0], "script").n)
        kap_tick_hide_secrets(kap_json_get_str(versions[1], "script"), &registry, secret_vars, &shown);
    for (int i = 0; i < 2; i++) {
        kap_buf_reset(&shown);
        kap_tick_hide_secrets(kap_json_get_str(versions[i], "script"), &registry, secret_vars, &shown);
        if (shown.n)
            json_object_set_new(versions[i], "script", json_stringn_nocheck(shown.p, shown.n));
    }
    for (int i = 0; i < 2; i++) {
        const char *name;
        json_t *var;
        json_object_foreach(json_object_get(versions[i], "vars"), name, var)
        {
            if (kap_map_get(secret_vars, kap_str(name)))
                hide_var(var, NULL);
        }
    }
    kap_map_free(secret_vars);
}

void kap_rule_hide_secrets(json_t *rule)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    const char *name;
    json_t *var;
    kap_rule_hide_secret_properties((json_t *[]){ rule, NULL });
    hide_in_script(kap_json_get_str(rule, "script"), &shown);
    if (shown.n)
        json_object_set_new(rule, "script", kap_json_tree_str(kap_buf_str(&shown)));
    json_object_foreach(json_object_get(rule, "vars"), name, var) hide_var(var, name);
}
