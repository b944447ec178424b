/* Implements config/definitions/references.h. It finds references such as {"secret-file": PATH} in a JSON tree, and
 * replaces them by the content of the file or environment variable. */
#include "config/definitions/references.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/system/file_stamp.h"
#include "base/text/text.h"
#include "lang/tick/lex.h"
#include "lang/tick/secrets.h"

#include <stdlib.h>
#include <strings.h>

enum { MAX_SECRET_BYTES = 64 << 10 };

static const char *get_first_key(const json_t *object)
{
    return json_object_iter_key(json_object_iter((json_t *)(uintptr_t)object));
}

/* Returns the path or variable name of a reference, or an empty string if its value is not a string. */
static struct kap_str get_target(const json_t *reference)
{
    return kap_str_trim(kap_json_get_str(reference, get_first_key(reference)));
}

bool kap_is_reference(const json_t *v)
{
    return json_object_size(v) == 1 && (strcasecmp(get_first_key(v), KAP_REFERENCE_FILE) == 0 ||
                                        strcasecmp(get_first_key(v), KAP_REFERENCE_ENV) == 0);
}

bool kap_has_references(const json_t *tree)
{
    json_t *object = (json_t *)(uintptr_t)tree;
    bool found = kap_is_reference(tree);
    for (void *it = json_object_iter(object); it && !found; it = json_object_iter_next(object, it))
        found = kap_has_references(json_object_iter_value(it));
    for (size_t i = 0; i < json_array_size(tree) && !found; i++)
        found = kap_has_references(json_array_get(tree, i));
    return found;
}

static enum kap_status read_variable(const char *name, struct kap_buf *out, struct kap_error *err)
{
    const char *value = getenv(name);
    if (!value)
        return kap_fail(err, KAP_EINVAL, "the variable %s is not set%s", name,
                        name[0] == '$' ? ": write its name without $" : "");
    kap_buf_adds(out, value);
    return KAP_OK;
}

static bool is_exact_file(const char *name)
{
    return kap_str_has_suffix(kap_str(name), KAP_STR(KAP_REFERENCE_EXACT_SUFFIX));
}

static _Thread_local json_t *recorded_stamps;

void kap_references_record_files(json_t *stamps)
{
    recorded_stamps = stamps;
}

/* Reads a secret's file as UTF-8. A relative `name` is resolved from the directory of the file `definition_path`. */
static enum kap_status read_file(const char *name, const char *definition_path, struct kap_buf *out,
                                 struct kap_error *err)
{
    const char *slash = strrchr(definition_path, '/');
    KAP_AUTO_FREE char *path = kap_asprintf("%.*s%s", slash && name[0] != '/' ? (int)(slash + 1 - definition_path) : 0,
                                            definition_path, name);
    if (recorded_stamps && !json_object_get(recorded_stamps, path))
        json_object_set_new_nocheck(recorded_stamps, path, json_integer((json_int_t)kap_stamp_file(path)));
    KAP_TRY(kap_data_read_file(path, MAX_SECRET_BYTES, out, err));
    struct kap_error ignored; /* The decoder's message is discarded, because it would show a character of the secret. */
    return is_exact_file(name) || kap_text_decode(out, &ignored) == KAP_OK
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "%s is no Unicode text", path);
}

enum kap_status kap_reference_read(const json_t *reference, const char *path, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_str target = get_target(reference);
    KAP_AUTO_FREE char *name = kap_strndup(target.p, target.n);
    const bool is_file = strcasecmp(get_first_key(reference), KAP_REFERENCE_FILE) == 0;
    KAP_TRY(is_file ? read_file(name, path, &text, err) : read_variable(name, &text, err));
    const struct kap_str secret = is_file && is_exact_file(name) ? kap_buf_str(&text)
                                                                 : kap_str_trim(kap_buf_str(&text));
    *ret = secret.n ? json_stringn(secret.p, secret.n) : NULL;
    return *ret ? KAP_OK
                : kap_fail(err, KAP_EINVAL, "the %s %s is %s", is_file ? "file" : "variable", name,
                           secret.n ? "not valid UTF-8" : "empty");
}

/* Returns a string that stands in for an unread secret, made from a hash of its target. For a key that takes a URL it
 * is a URL, so that the definition passes validation. */
static json_t *make_placeholder(const char *key, const json_t *reference)
{
    const bool is_url = strcasestr(key, "url") || strcasecmp(key, "calendar") == 0;
    return json_sprintf("%s%s-%llx", is_url ? "https://secret.invalid/" : "", get_first_key(reference),
                        (unsigned long long)kap_str_hash(get_target(reference)));
}

static bool is_misspelled_reference(const json_t *v)
{
    static const char *const keys[] = { "secret_env", "secret_file", "secretEnv", "secretFile" };
    for (size_t i = 0; i < KAP_COUNT(keys) && json_object_size(v) == 1; i++)
        if (json_is_string(json_object_get(v, keys[i])))
            return true;
    return false;
}

/* If `v` is a reference, sets *ret to its replacement. Otherwise replaces the references within `v`, and leaves *ret
 * unchanged. `key` is the name of the member that contains `v`. */
static enum kap_status resolve_value(json_t *v, const char *key, const char *path, json_t **ret, struct kap_error *err)
{
    if (is_misspelled_reference(v))
        return kap_fail(err, KAP_EINVAL,
                        "%s: a reference has the key " KAP_REFERENCE_ENV " or " KAP_REFERENCE_FILE ", not %s", key,
                        get_first_key(v));
    if (kap_is_reference(v)) {
        if (get_target(v).n == 0)
            return kap_fail(err, KAP_EINVAL, "%s: %s must be a string, and not empty", key, get_first_key(v));
        if (path)
            return kap_reference_read(v, path, ret, err) == KAP_OK ? KAP_OK : kap_wrap(err, "%s", key);
        *ret = make_placeholder(key, v);
        return KAP_OK;
    }
    for (size_t i = 0; i < json_array_size(v); i++) {
        json_t *secret = NULL;
        KAP_TRY(resolve_value(json_array_get(v, i), key, path, &secret, err));
        if (secret)
            json_array_set_new(v, i, secret);
    }
    return kap_references_resolve(v, path, err);
}

enum kap_status kap_references_resolve(json_t *tree, const char *path, struct kap_error *err)
{
    for (void *it = json_object_iter(tree); it; it = json_object_iter_next(tree, it)) {
        json_t *secret = NULL;
        KAP_TRY(resolve_value(json_object_iter_value(it), json_object_iter_key(it), path, &secret, err));
        if (secret)
            json_object_iter_set_new(tree, it, secret);
    }
    return KAP_OK;
}

/* --- References in scripts --- */

#define SCRIPT_FILE "secretFile"
#define SCRIPT_ENV "secretEnv"

/* The tokens of a reference in a script. */
enum { NAME, OPENING, TARGET, CLOSING, REFERENCE_TOKENS };

/* Reads on to the next reference, and returns it as a new object with its `tokens`. Returns NULL if there is none. */
static json_t *read_next_reference(struct kap_lexer *lexer, struct kap_tick_token tokens[REFERENCE_TOKENS])
{
    memset(tokens, 0, REFERENCE_TOKENS * sizeof *tokens);
    do {
        memmove(tokens, tokens + 1, CLOSING * sizeof *tokens);
        tokens[CLOSING] = kap_lexer_next(lexer);
        if (tokens[CLOSING].type == KAP_TOKEN_EOF || tokens[CLOSING].type == KAP_TOKEN_ERROR)
            return NULL;
    } while (tokens[NAME].type != KAP_TOKEN_IDENT || tokens[OPENING].type != KAP_TOKEN_LPAREN ||
             tokens[TARGET].type != KAP_TOKEN_STRING || tokens[CLOSING].type != KAP_TOKEN_RPAREN ||
             (!kap_str_is(tokens[NAME].text, SCRIPT_FILE) && !kap_str_is(tokens[NAME].text, SCRIPT_ENV)));
    KAP_AUTO_BUF struct kap_buf target = { 0 };
    kap_tick_unquote_string(tokens[TARGET].text, &target);
    return json_pack("{s:o}", kap_str_is(tokens[NAME].text, SCRIPT_FILE) ? KAP_REFERENCE_FILE : KAP_REFERENCE_ENV,
                     kap_json_tree_str(kap_buf_str(&target)));
}

json_t *kap_references_list_in_script(struct kap_str script)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_tick_token tokens[REFERENCE_TOKENS];
    struct kap_lexer lexer;
    json_t *list = json_array();
    kap_lexer_init(&lexer, script, arena);
    for (json_t *reference; (reference = read_next_reference(&lexer, tokens));)
        json_array_append_new(list, reference);
    return list;
}

void kap_reference_write_in_script(const json_t *reference, bool has_triple_quotes, struct kap_buf *out)
{
    kap_buf_adds(out, strcasecmp(get_first_key(reference), KAP_REFERENCE_FILE) == 0 ? SCRIPT_FILE "(" : SCRIPT_ENV "(");
    (void)kap_tick_quote_string(get_target(reference), has_triple_quotes, out);
    kap_buf_addc(out, ')');
}

enum kap_status kap_references_resolve_script(struct kap_buf *script, const char *path, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf resolved = { 0 };
    struct kap_tick_token tokens[REFERENCE_TOKENS];
    struct kap_lexer lexer;
    size_t from = 0;
    kap_lexer_init(&lexer, kap_buf_str(script), arena);
    for (json_t *next; (next = read_next_reference(&lexer, tokens));) {
        json_auto_t *reference = next, *secret = NULL;
        /* It is not known here whether the secret is a URL. A placeholder that is one passes for a key too. */
        if (path)
            KAP_TRY(resolve_value(reference, "script", path, &secret, err));
        else
            secret = make_placeholder("url", reference);
        kap_buf_addn(&resolved, lexer.text.p + from, tokens[NAME].pos - from);
        if (!kap_tick_quote_string(kap_json_text(secret), kap_tick_has_triple_quotes(tokens[TARGET].text), &resolved))
            return kap_fail(err, KAP_EINVAL, "script: no string can hold the secret of line %d", tokens[NAME].line);
        from = tokens[CLOSING].pos + 1;
    }
    if (from == 0)
        return KAP_OK;
    kap_buf_addn(&resolved, lexer.text.p + from, lexer.text.n - from);
    kap_buf_reset(script);
    kap_buf_add(script, kap_buf_str(&resolved));
    return KAP_OK;
}

enum kap_status kap_references_resolve_rule(json_t *rule, const char *path, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf script = { 0 };
    kap_buf_add(&script, kap_json_get_str(rule, "script"));
    KAP_TRY(kap_references_resolve_script(&script, path, err));
    if (script.n)
        json_object_set_new(rule, "script", json_stringn_nocheck(script.p, script.n));
    return kap_references_resolve(json_object_get(rule, "vars"), path, err);
}
