/* The grammar of the TOML parser (config/toml.h): keys, arrays, inline tables and table headers, parsed by recursive
 * descent. The read_ functions start at the reader's position, and leave it after what they have read. Strings and
 * other scalars are parsed by toml_string.c and toml_scalar.c. */
#include "config/toml_reader.h"

#include "base/memory/mem.h"

static enum kap_status read_value(struct toml_reader *r, struct kap_toml **ret);

/* --- Keys --- */

/* A dotted key such as a.b.c, split into its parts. */
struct path {
    struct toml_key keys[KAP_TOML_DEPTH];
    size_t n;
};

/* Reads one part of a dotted key, bare or quoted. */
static enum kap_status read_key(struct toml_reader *r, struct toml_key *key)
{
    key->line = r->line;
    key->column = toml_column(r);
    if (toml_peek(r) == '"' || toml_peek(r) == '\'')
        return toml_read_string(r, false, &key->name);
    const char *start = r->p;
    while (toml_is_bare(toml_peek(r)))
        r->p++;
    if (r->p == start)
        return TOML_EXPECTED(r, "a key");
    key->name = kap_arena_str(r->arena, kap_strn(start, (size_t)(r->p - start)));
    return KAP_OK;
}

static enum kap_status read_path(struct toml_reader *r, struct path *path)
{
    for (path->n = 0;; r->p++) {
        toml_skip_blanks(r);
        if (path->n == KAP_COUNT(path->keys))
            return TOML_FAIL(r, "more than %d parts in a dotted key", KAP_TOML_DEPTH);
        KAP_TRY(read_key(r, &path->keys[path->n++]));
        toml_skip_blanks(r);
        if (toml_peek(r) != '.')
            return KAP_OK;
    }
}

/* Reports that `key` already has the value `first`. */
static enum kap_status fail_duplicate_key(struct toml_reader *r, const struct toml_key *key,
                                          const struct kap_toml *first)
{
    return TOML_FAIL_AT(r, key->line, key->column, "'%.*s' is defined twice, first in line %d", KAP_STR_ARG(key->name),
                        first->line);
}

static struct kap_toml *new_table(struct toml_reader *r, const struct toml_key *key)
{
    struct kap_toml *table = toml_new(r, KAP_TOML_TABLE);
    table->line = key->line;
    table->column = key->column;
    return table;
}

/* Follows all parts of `path` except the last, starting at `table`, and sets *ret to the table reached. Missing tables
 * are created. `is_header` says that the path is that of a [header], in which an array of tables stands for its last
 * element. */
static enum kap_status find_parent_table(struct toml_reader *r, const struct path *path, bool is_header,
                                         struct kap_toml *table, struct kap_toml **ret)
{
    for (size_t i = 0; i + 1 < path->n; i++) {
        const struct toml_key *key = &path->keys[i];
        struct kap_toml *next = kap_toml_get(table, key->name);
        if (next == NULL) {
            next = new_table(r, key);
            next->is_defined = !is_header;
            toml_add_pair(r->arena, table, key, next);
        }
        if (is_header && next->is_table_array)
            next = next->items[next->nitems - 1];
        if (next->kind != KAP_TOML_TABLE || next->is_closed)
            return TOML_FAIL_AT(r, key->line, key->column, "'%.*s' is a complete value since line %d",
                                KAP_STR_ARG(key->name), next->line);
        table = next;
    }
    *ret = table;
    return KAP_OK;
}

/* --- Values --- */

/* Reads `key = value`, and adds it to `table`. */
static enum kap_status read_pair(struct toml_reader *r, struct kap_toml *table)
{
    struct path path;
    KAP_TRY(read_path(r, &path));
    const struct toml_key *last = &path.keys[path.n - 1];
    if (toml_peek(r) != '=')
        return TOML_EXPECTED(r, "'=' after the key '%.*s'", KAP_STR_ARG(last->name));
    r->p++;
    toml_skip_blanks(r);
    KAP_TRY(find_parent_table(r, &path, false, table, &table));
    const struct kap_toml *first = kap_toml_get(table, last->name);
    if (first != NULL)
        return fail_duplicate_key(r, last, first);
    struct kap_toml *value;
    KAP_TRY(read_value(r, &value));
    toml_add_pair(r->arena, table, last, value);
    return KAP_OK;
}

static enum kap_status read_array(struct toml_reader *r, struct kap_toml *array)
{
    array->kind = KAP_TOML_ARRAY;
    array->is_closed = true;
    do {
        r->p++;
        KAP_TRY(toml_skip_space(r));
        if (toml_peek(r) == ']')
            break;
        struct kap_toml *item;
        KAP_TRY(read_value(r, &item));
        toml_add_item(r->arena, array, item);
        KAP_TRY(toml_skip_space(r));
    } while (toml_peek(r) == ',');
    if (toml_peek(r) != ']')
        return TOML_EXPECTED(r, "',' or ']' in the array that starts in line %d", array->line);
    r->p++;
    return KAP_OK;
}

/* Marks an inline table as not extensible, along with the tables that its dotted keys have created. */
static void close_table(struct kap_toml *table)
{
    table->is_closed = true;
    for (size_t i = 0; i < table->npairs; i++) {
        if (table->pairs[i].value->kind == KAP_TOML_TABLE)
            close_table(table->pairs[i].value);
    }
}

static enum kap_status read_inline_table(struct toml_reader *r, struct kap_toml *table)
{
    table->kind = KAP_TOML_TABLE;
    r->p++;
    toml_skip_blanks(r);
    for (bool more = true; toml_peek(r) != '}'; toml_skip_blanks(r)) {
        if (!more)
            return TOML_EXPECTED(r, "',' or '}' in an inline table");
        KAP_TRY(read_pair(r, table));
        toml_skip_blanks(r);
        more = toml_peek(r) == ',';
        r->p += more;
    }
    r->p++;
    close_table(table);
    return KAP_OK;
}

static enum kap_status read_value(struct toml_reader *r, struct kap_toml **ret)
{
    if (++r->depth > KAP_TOML_DEPTH)
        return TOML_FAIL(r, "values are nested deeper than %d", KAP_TOML_DEPTH);
    struct kap_toml *v = toml_new(r, KAP_TOML_STRING);
    switch (toml_peek(r)) {
    case '"':
    case '\'': KAP_TRY(toml_read_string(r, true, &v->s)); break;
    case '[': KAP_TRY(read_array(r, v)); break;
    case '{': KAP_TRY(read_inline_table(r, v)); break;
    default: KAP_TRY(toml_read_scalar(r, v)); break;
    }
    r->depth--;
    *ret = v;
    return KAP_OK;
}

/* --- Table headers, which set *current to the table that receives the following keys --- */

/* Handles [[name]], by appending a new table to the array `key` of `parent`. */
static enum kap_status open_array_element(struct toml_reader *r, struct kap_toml *parent, const struct toml_key *key,
                                          struct kap_toml **current)
{
    struct kap_toml *array = kap_toml_get(parent, key->name);
    if (array == NULL) {
        array = toml_new(r, KAP_TOML_ARRAY);
        array->is_table_array = true;
        toml_add_pair(r->arena, parent, key, array);
    } else if (!array->is_table_array) {
        return fail_duplicate_key(r, key, array);
    }
    *current = new_table(r, key);
    (*current)->is_defined = true;
    toml_add_item(r->arena, array, *current);
    return KAP_OK;
}

/* Handles [name], by defining the table `key` of `parent`. */
static enum kap_status open_table(struct toml_reader *r, struct kap_toml *parent, const struct toml_key *key,
                                  struct kap_toml **current)
{
    struct kap_toml *table = kap_toml_get(parent, key->name);
    if (table == NULL) {
        table = new_table(r, key);
        toml_add_pair(r->arena, parent, key, table);
    } else if (table->kind != KAP_TOML_TABLE || table->is_closed || table->is_defined) {
        return fail_duplicate_key(r, key, table);
    }
    /* An earlier header such as [name.sub] may have created the table, with its own position. */
    table->line = key->line;
    table->column = key->column;
    table->is_defined = true;
    *current = table;
    return KAP_OK;
}

static enum kap_status read_header(struct toml_reader *r, struct kap_toml *root, struct kap_toml **current)
{
    const bool is_array_element = toml_looking_at(r, "[[");
    const char *closing = is_array_element ? "]]" : "]";
    struct path path;
    r->p += strlen(closing);
    KAP_TRY(read_path(r, &path));
    if (!toml_looking_at(r, closing))
        return TOML_EXPECTED(r, "'%s' after the name of a section", closing);
    r->p += strlen(closing);
    struct kap_toml *parent;
    KAP_TRY(find_parent_table(r, &path, true, root, &parent));
    const struct toml_key *last = &path.keys[path.n - 1];
    return is_array_element ? open_array_element(r, parent, last, current) : open_table(r, parent, last, current);
}

enum kap_status kap_toml_parse(struct kap_str text, const char *name, struct kap_arena *arena, struct kap_toml **ret,
                               struct kap_error *err)
{
    const char *start = text.p + kap_utf8_bom_length(text);
    struct toml_reader r = {
        .p = start, .end = text.p + text.n, .line_start = start, .line = 1, .name = name, .arena = arena, .err = err
    };
    struct kap_toml *root = toml_new(&r, KAP_TOML_TABLE), *current = root;
    for (;;) {
        KAP_TRY(toml_skip_space(&r));
        if (r.p == r.end)
            break;
        KAP_TRY(*r.p == '[' ? read_header(&r, root, &current) : read_pair(&r, current));
        toml_skip_blanks(&r);
        KAP_TRY(toml_skip_comment(&r));
        if (r.p < r.end && !toml_skip_newline(&r))
            return TOML_EXPECTED(&r, "the end of the line");
    }
    *ret = root;
    return KAP_OK;
}
