/* Reads secrets of the configuration from separate files. Each secret key KEY may be given as KEY-file, such as
 * `password-file` instead of `password`. For a list the file has one item on each line, and for a table such as
 * `headers` it has lines of "name: value". The functions are declared in config/internal.h. */
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "config/internal.h"

#define FILE_KEY_SUFFIX "-file"

enum { MAX_SECRET_BYTES = 64 << 10 };

bool kap_config_accepts_file(const struct kap_prop *p)
{
    return p->from_file || (p->secret && p->kind != KAP_PROP_CALL);
}

const struct kap_prop *kap_config_find_file_prop(const struct kap_section *def, struct kap_str key)
{
    if (!kap_str_has_suffix(key, KAP_STR(FILE_KEY_SUFFIX)))
        return NULL;
    const struct kap_str name = kap_strn(key.p, key.n - strlen(FILE_KEY_SUFFIX));
    for (const struct kap_prop *p = def->props; p->kind != KAP_PROP_END; p++)
        if (kap_config_accepts_file(p) && p->option && kap_str_is(name, p->option))
            return p;
    return NULL;
}

/* Returns the path of a secret's file. A relative path is resolved against $CREDENTIALS_DIRECTORY if that is set,
 * because systemd passes credentials to a service there. */
static const char *resolve_secret_path(const struct kap_config *c, struct kap_str path)
{
    const char *folder = path.n > 0 && path.p[0] != '/' ? kap_config_getenv(c, "CREDENTIALS_DIRECTORY") : NULL;
    return kap_arena_printf(c->arena, "%s%s%.*s", folder ? folder : "", folder ? "/" : "", KAP_STR_ARG(path));
}

/* Returns a TOML string that is marked as secret, and has the line and column of `origin`. */
static struct kap_toml *new_secret_value(struct kap_arena *arena, struct kap_str text, const struct kap_toml *origin)
{
    struct kap_toml *v = KAP_ARENA_NEW(arena, struct kap_toml);
    *v = (struct kap_toml){
        .kind = KAP_TOML_STRING, .line = origin->line, .column = origin->column, .s = text, .is_from_secret_file = true
    };
    return v;
}

/* Returns a TOML array of the non-empty lines of a string. */
static struct kap_toml *split_lines(struct kap_arena *arena, const struct kap_toml *text)
{
    struct kap_toml *list = new_secret_value(arena, KAP_STR(""), text);
    struct kap_str left = text->s;
    list->kind = KAP_TOML_ARRAY;
    list->items = KAP_ARENA_ARRAY(arena, struct kap_toml *, text->s.n + 1);
    while (left.n > 0) {
        const char *end = memchr(left.p, '\n', left.n);
        const size_t n = end ? (size_t)(end - left.p) : left.n;
        const struct kap_str line = kap_strn(left.p, n && left.p[n - 1] == '\r' ? n - 1 : n);
        if (line.n > 0)
            list->items[list->nitems++] = new_secret_value(arena, kap_arena_str(arena, line), text);
        left = kap_strn(left.p + KAP_MIN(n + 1, left.n), left.n - KAP_MIN(n + 1, left.n));
    }
    return list;
}

/* Parses lines of "name: value" into a TOML table. */
static enum kap_status parse_table(struct kap_arena *arena, const struct kap_toml *text, struct kap_toml **ret,
                                   struct kap_error *err)
{
    const struct kap_toml *lines = split_lines(arena, text);
    struct kap_toml *table = new_secret_value(arena, KAP_STR(""), text);
    table->kind = KAP_TOML_TABLE;
    table->pairs = KAP_ARENA_ARRAY(arena, struct kap_toml_pair, lines->nitems + 1);
    for (size_t i = 0; i < lines->nitems; i++) {
        const struct kap_str line = lines->items[i]->s;
        const char *colon = memchr(line.p, ':', line.n);
        if (!colon)
            return kap_fail(err, KAP_EINVAL, "each line of the file must be \"name: value\", and one is not");
        const struct kap_str name = kap_str_trim(kap_strn(line.p, (size_t)(colon - line.p)));
        const struct kap_str value = kap_str_trim(kap_strn(colon + 1, (size_t)(line.p + line.n - colon - 1)));
        table->pairs[table->npairs++] = (struct kap_toml_pair){ .key = kap_arena_str(arena, name),
                                                                .line = text->line,
                                                                .column = text->column,
                                                                .value = new_secret_value(
                                                                    arena, kap_arena_str(arena, value), text) };
    }
    *ret = table;
    return KAP_OK;
}

struct kap_toml *kap_config_merge_tables(struct kap_arena *arena, const struct kap_toml *a, struct kap_toml *b)
{
    if (!a || a->kind != KAP_TOML_TABLE || b->kind != KAP_TOML_TABLE)
        return b;
    struct kap_toml *both = KAP_ARENA_NEW(arena, struct kap_toml);
    *both = *b;
    both->pairs = KAP_ARENA_ARRAY(arena, struct kap_toml_pair, a->npairs + b->npairs + 1);
    both->npairs = 0;
    both->slots = NULL;
    for (size_t i = 0; i < a->npairs; i++)
        if (!kap_toml_get(b, a->pairs[i].key))
            both->pairs[both->npairs++] = a->pairs[i];
    for (size_t i = 0; i < b->npairs; i++)
        both->pairs[both->npairs++] = b->pairs[i];
    return both;
}

enum kap_status kap_config_read_secret(struct kap_config *c, const struct kap_prop *p, const struct kap_toml *path,
                                       struct kap_toml **ret, struct kap_error *err)
{
    if (path->kind != KAP_TOML_STRING || path->s.n == 0)
        return kap_fail(err, KAP_EINVAL, "must be the path of a file");
    const char *name = resolve_secret_path(c, path->s);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (kap_data_read_file(name, MAX_SECRET_BYTES, &text, err) != KAP_OK)
        return KAP_EINVAL;
    /* A secret may be binary, so bytes that are not UTF-8 are used unchanged. Other text fails only for its NUL
     * characters, as UTF-16 without a byte-order mark does, and would be a wrong password. */
    if (kap_text_decode(&text, err) != KAP_OK && kap_utf8_is_valid(kap_buf_str(&text)))
        return kap_wrap(err, "%s", name);
    /* Editors and `echo` end a file with a newline, which is not part of the secret. */
    while (text.n > 0 && (text.p[text.n - 1] == '\n' || text.p[text.n - 1] == '\r'))
        text.n--;
    *ret = new_secret_value(c->arena, kap_arena_str(c->arena, kap_buf_str(&text)), path);
    if (p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD)
        *ret = split_lines(c->arena, *ret);
    if (p->kind == KAP_PROP_CALL)
        KAP_TRY(parse_table(c->arena, *ret, ret, err));
    (*ret)->file = kap_str(name);
    struct kap_secret_file *file = KAP_ARENA_NEW(c->arena, struct kap_secret_file);
    *file = (struct kap_secret_file){ name, text.n == 0, c->secret_files };
    c->secret_files = file;
    return KAP_OK;
}

const struct kap_secret_file *kap_config_get_secret_files(const struct kap_config *c)
{
    return c->secret_files;
}
