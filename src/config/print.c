/* Writes the effective configuration as TOML, or one element of a section as JSON for the API, and compares two
 * configurations. config/config.h documents the exported functions. A parameter `given` is the TOML value that set a
 * key, or NULL if the key has its default; tables are printed from it, and other values from the section's struct. */
#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"
#include "config/compare.h"
#include "config/internal.h"

#include <jansson.h>
#include <math.h>
#include <strings.h>

static void print_string(struct kap_buf *out, struct kap_str s)
{
    kap_buf_addc(out, '"');
    for (size_t i = 0; i < s.n; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        if (c == '"' || c == '\\')
            kap_buf_addf(out, "\\%c", c);
        else if (c == '\n')
            kap_buf_adds(out, "\\n");
        else if (c == '\t')
            kap_buf_adds(out, "\\t");
        else if (c < 0x20 || c == 0x7f)
            kap_buf_addf(out, "\\u%04x", c);
        else
            kap_buf_addc(out, (char)c);
    }
    kap_buf_addc(out, '"');
}

/* Appends a TOML float, with ".0" added if it would otherwise read as an integer. */
static void print_float(struct kap_buf *out, double f)
{
    const size_t start = out->n;
    if (isnan(f) || isinf(f)) {
        kap_buf_adds(out, isnan(f) ? "nan" : f > 0 ? "inf" : "-inf");
        return;
    }
    kap_number_format(out, f, 'g', -1);
    if (memchr(out->p + start, '.', out->n - start) == NULL && memchr(out->p + start, 'e', out->n - start) == NULL)
        kap_buf_adds(out, ".0");
}

static void print_strings(struct kap_buf *out, const struct kap_strings *list)
{
    kap_buf_addc(out, '[');
    for (size_t i = 0; i < list->n; i++) {
        kap_buf_adds(out, i ? ", " : "");
        print_string(out, list->v[i]);
    }
    kap_buf_addc(out, ']');
}

void kap_config_print_value(struct kap_buf *out, const struct kap_toml *v)
{
    switch (v->kind) {
    case KAP_TOML_STRING: print_string(out, v->s); break;
    case KAP_TOML_TIME: kap_buf_add(out, v->s); break;
    case KAP_TOML_INT: kap_number_i64(out, v->i); break;
    case KAP_TOML_FLOAT: print_float(out, v->f); break;
    case KAP_TOML_BOOL: kap_buf_adds(out, v->b ? "true" : "false"); break;
    case KAP_TOML_ARRAY:
        kap_buf_addc(out, '[');
        for (size_t i = 0; i < v->nitems; i++) {
            kap_buf_adds(out, i ? ", " : "");
            kap_config_print_value(out, v->items[i]);
        }
        kap_buf_addc(out, ']');
        break;
    case KAP_TOML_TABLE:
        kap_buf_adds(out, "{");
        for (size_t i = 0; i < v->npairs; i++) {
            kap_buf_adds(out, i ? ", " : " ");
            print_string(out, v->pairs[i].key);
            kap_buf_adds(out, " = ");
            kap_config_print_value(out, v->pairs[i].value);
        }
        kap_buf_adds(out, v->npairs ? " }" : "}");
        break;
    }
}

void kap_config_print_key(struct kap_buf *out, const struct kap_prop *p, const void *element,
                          const struct kap_toml *given)
{
    const void *at = (const char *)element + p->offset;
    if (p->option == NULL || p->kind == KAP_PROP_LAMBDA || (p->kind == KAP_PROP_CALL && given == NULL))
        return;
    kap_buf_addf(out, "%s = ", p->option);
    switch (p->kind) {
    case KAP_PROP_INT: kap_number_i64(out, *(const int64_t *)at); break;
    case KAP_PROP_FLOAT: print_float(out, *(const double *)at); break;
    case KAP_PROP_STRING: print_string(out, *(const struct kap_str *)at); break;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: kap_buf_adds(out, *(const bool *)at ? "true" : "false"); break;
    case KAP_PROP_DURATION:
        kap_buf_addc(out, '"');
        kap_duration_format_go(out, *(const int64_t *)at);
        kap_buf_addc(out, '"');
        break;
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: print_strings(out, at); break;
    case KAP_PROP_CALL: kap_config_print_value(out, given); break;
    case KAP_PROP_LAMBDA:
    case KAP_PROP_VALUES:
    case KAP_PROP_END: break;
    }
    kap_buf_addc(out, '\n');
}

/* Prints a key whose value was read from a file as KEY-file = PATH. For a table, the entries that did not come from
 * that file are printed as well, under KEY. */
static void print_file_key(struct kap_buf *out, const struct kap_prop *p, const void *element,
                           const struct kap_toml *given, struct kap_arena *arena)
{
    struct kap_toml own = *given;
    own.pairs = KAP_ARENA_ARRAY(arena, struct kap_toml_pair, given->npairs + 1);
    own.npairs = 0;
    for (size_t i = 0; i < given->npairs; i++)
        if (!given->pairs[i].value->is_from_secret_file)
            own.pairs[own.npairs++] = given->pairs[i];
    if (own.npairs)
        kap_config_print_key(out, p, element, &own);
    kap_buf_addf(out, "%s-file = ", p->option);
    print_string(out, given->file);
    kap_buf_addc(out, '\n');
}

/* Prints all sections. With `shows_files`, secrets that were read from files are replaced by the paths of these
 * files. */
static void print_all(const struct kap_config *c, bool shows_files, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    for (size_t k = 0; k < c->nstates; k++) {
        const struct kap_config_state *s = &c->states[k];
        for (size_t i = 0; i < s->n; i++) {
            if (s->def->is_keyed) {
                kap_buf_addf(out, "\n[%s.", s->def->name);
                print_string(out, *kap_config_subtable_name(s, i));
                kap_buf_adds(out, "]\n");
            } else if (s->def->name[0] != '\0') {
                kap_buf_addf(out, s->def->is_repeatable ? "\n[[%s]]\n" : "\n[%s]\n", s->def->name);
            }
            for (size_t p = 0; s->def->props[p].kind != KAP_PROP_END; p++) {
                const struct kap_toml *given = s->given_values[i][p];
                if (shows_files && given && given->file.n)
                    print_file_key(out, &s->def->props[p], kap_config_element_at(s, i), given, arena);
                else
                    kap_config_print_key(out, &s->def->props[p], kap_config_element_at(s, i), given);
            }
        }
    }
}

void kap_config_print(const struct kap_config *c, struct kap_buf *out)
{
    print_all(c, false, out);
}

void kap_config_print_with_paths(const struct kap_config *c, struct kap_buf *out)
{
    print_all(c, true, out);
}

/* --- Comparing two configurations --- */

/* Returns whether a key of element `i` prints identically in both sections. */
static bool has_same_value(const struct kap_prop *p, const struct kap_config_state *a, const struct kap_config_state *b,
                           size_t i)
{
    const size_t k = (size_t)(p - a->def->props);
    KAP_AUTO_BUF struct kap_buf x = { 0 }, y = { 0 };
    kap_config_print_key(&x, p, kap_config_element_at(a, i), a->given_values[i][k]);
    kap_config_print_key(&y, p, kap_config_element_at(b, i), b->given_values[i][k]);
    return kap_str_eq(kap_buf_str(&x), kap_buf_str(&y));
}

void kap_config_each_difference(const struct kap_config *a, const struct kap_config *b,
                                void (*fn)(void *ctx, const char *section, const char *key), void *ctx)
{
    for (size_t k = 0; k < a->nstates; k++) {
        const struct kap_config_state *s = &a->states[k], *t = &b->states[k];
        if (s->def->is_overridable)
            continue;
        if (s->n != t->n)
            fn(ctx, s->def->name, "");
        for (size_t i = 0; i < KAP_MIN(s->n, t->n); i++)
            for (const struct kap_prop *p = s->def->props; p->kind != KAP_PROP_END; p++)
                if (p->option && !has_same_value(p, s, t, i))
                    fn(ctx, s->def->name, p->option);
    }
}

/* Returns whether the named element of the section `k` has the same value of `key` in both configurations. */
static bool has_same_key(const struct kap_config *a, const struct kap_config *b, size_t k, struct kap_str element,
                         const char *key)
{
    const struct kap_config_state *s = &a->states[k];
    const struct kap_prop *p = s->def->props;
    struct kap_str name;
    size_t index;
    while (p->kind != KAP_PROP_END && !(p->option && strcasecmp(p->option, key) == 0))
        p++;
    for (size_t i = 0; p->kind != KAP_PROP_END && kap_config_element_name(a, s->def->name, i, &name, &index); i++)
        if (kap_str_eq(name, element))
            return has_same_value(p, s, &b->states[k], index);
    return false;
}

bool kap_config_has_value(const struct kap_config *c, struct kap_str section, struct kap_str element, const char *key,
                          const struct json_t *value)
{
    json_auto_t *options = json_pack("{s:O}", key, value);
    const struct kap_config_change change = { .section = section, .element = element, .options = options };
    struct kap_config *changed;
    struct kap_error ignored;
    bool is_same = false;
    if (kap_config_override(c, &change, 1, &changed, &ignored) != KAP_OK)
        return false;
    for (size_t k = 0; k < c->nstates; k++)
        if (kap_str_is(section, c->states[k].def->name))
            is_same = has_same_key(c, changed, k, element, key);
    kap_config_free(changed);
    return is_same;
}

/* --- JSON for the API --- */

/* Whether credentials within URLs and headers are redacted or written unchanged. The values of secret keys are never
 * written. */
enum redaction { HIDE, REVEAL };

static void show_text(struct kap_json *j, enum redaction redaction, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    if (redaction == HIDE)
        kap_config_redact_url(text, &shown);
    kap_json_str(j, redaction == HIDE ? kap_buf_str(&shown) : text);
}

/* Writes the TOML value of property `p` as JSON. With HIDE, strings from a secret file are written as "", and
 * credentials in headers as KAP_CONFIG_HIDDEN. */
static void show_toml(struct kap_json *j, enum redaction redaction, const struct kap_prop *p, const struct kap_toml *v)
{
    switch (v->kind) {
    case KAP_TOML_STRING:
    case KAP_TOML_TIME:
        show_text(j, redaction, v->is_from_secret_file && redaction == HIDE ? KAP_STR("") : v->s);
        break;
    case KAP_TOML_INT: kap_json_i64(j, v->i); break;
    case KAP_TOML_FLOAT: kap_json_f64(j, v->f); break;
    case KAP_TOML_BOOL: kap_json_bool(j, v->b); break;
    case KAP_TOML_ARRAY:
        kap_json_array(j);
        for (size_t i = 0; i < v->nitems; i++)
            show_toml(j, redaction, p, v->items[i]);
        kap_json_array_end(j);
        break;
    case KAP_TOML_TABLE:
        kap_json_object(j);
        for (size_t i = 0; i < v->npairs; i++) {
            kap_json_keyn(j, v->pairs[i].key);
            if (redaction == HIDE && !v->pairs[i].value->is_from_secret_file &&
                kap_config_is_secret_header(p, v->pairs[i].key))
                kap_json_cstr(j, KAP_CONFIG_HIDDEN);
            else
                show_toml(j, redaction, p, v->pairs[i].value);
        }
        kap_json_object_end(j);
        break;
    }
}

/* Writes a list of strings as an array, or as null if it was never set. */
static void show_strings(struct kap_json *j, enum redaction redaction, const struct kap_strings *list)
{
    if (list->v == NULL) {
        kap_json_null(j);
        return;
    }
    kap_json_array(j);
    for (size_t i = 0; i < list->n; i++)
        show_text(j, redaction, list->v[i]);
    kap_json_array_end(j);
}

/* Returns whether a secret key has a value, which is all that the API shows of it. `at` points to its field. */
static bool is_secret_set(const struct kap_prop *p, const void *at, const struct kap_toml *given)
{
    switch (p->kind) {
    case KAP_PROP_STRING: return ((const struct kap_str *)at)->n > 0;
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: return ((const struct kap_strings *)at)->n > 0;
    default: return given != NULL;
    }
}

/* Writes one key of an element as a member of the current JSON object. */
static void show_key(struct kap_json *j, enum redaction redaction, const struct kap_prop *p, const void *element,
                     const struct kap_toml *given)
{
    const void *at = (const char *)element + p->offset;
    kap_json_key(j, p->option);
    if (p->secret) {
        kap_json_bool(j, is_secret_set(p, at, given));
        return;
    }
    switch (p->kind) {
    case KAP_PROP_INT: kap_json_i64(j, *(const int64_t *)at); break;
    case KAP_PROP_FLOAT: kap_json_f64(j, *(const double *)at); break;
    case KAP_PROP_STRING: show_text(j, redaction, *(const struct kap_str *)at); break;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: kap_json_bool(j, *(const bool *)at); break;
    case KAP_PROP_DURATION: {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_duration_format_go(&b, *(const int64_t *)at);
        kap_json_str(j, kap_buf_str(&b));
        break;
    }
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: show_strings(j, redaction, at); break;
    default:
        if (given)
            show_toml(j, redaction, p, given);
        else
            kap_json_null(j);
        break;
    }
}

static bool show_element(const struct kap_config *c, enum redaction redaction, const char *section, size_t element,
                         struct kap_json *options, struct kap_json *redacted)
{
    const struct kap_config_state *s = NULL;
    for (size_t i = 0; i < c->nstates && s == NULL; i++)
        s = strcmp(c->states[i].def->name, section) == 0 ? &c->states[i] : NULL;
    if (s == NULL || element >= s->n)
        return false;
    kap_json_object(options);
    if (redacted)
        kap_json_array(redacted);
    for (size_t p = 0; s->def->props[p].kind != KAP_PROP_END; p++) {
        if (s->def->props[p].option == NULL)
            continue;
        show_key(options, redaction, &s->def->props[p], kap_config_element_at(s, element), s->given_values[element][p]);
        if (redacted && s->def->props[p].secret)
            kap_json_cstr(redacted, s->def->props[p].option);
    }
    kap_json_object_end(options);
    if (redacted)
        kap_json_array_end(redacted);
    return true;
}

bool kap_config_show(const struct kap_config *c, const char *section, size_t element, struct kap_json *options,
                     struct kap_json *redacted)
{
    return show_element(c, HIDE, section, element, options, redacted);
}

bool kap_config_reveal(const struct kap_config *c, const char *section, size_t element, struct kap_json *options)
{
    return show_element(c, REVEAL, section, element, options, NULL);
}
