/* Rewrites expectations in the YAML text of a test file with the actual output, for `kapacitor test -update`. It walks
 * the events of libyaml's parser to find the byte range of each value to replace. Everything else is copied, so that
 * comments and layout are preserved. internal.h describes the exported functions. */
#include "tasks/offline/test/internal.h"

#include "base/encoding/json.h"
#include "base/memory/mem.h"

#include <yaml.h>

#define DEPTH_MAX 16

/* A YAML mapping or sequence that encloses the parser's position. */
struct level {
    /* Whether it is a mapping, whether the key of its next value has been read, and whether it is in flow style ({..}
     * or [..]). */
    bool is_map, has_key, is_flow;
    /* In a mapping, the key of the next value. */
    struct kap_str key;
    /* Column of that key. */
    size_t column;
    /* In a sequence, the index of the next value. */
    size_t item;
};

/* The location of a value that an edit replaces. */
struct value_span {
    const struct kap_task_test_edit *edit;
    /* The value's range of bytes in the file, and the column of its key. */
    size_t from, to, column;
    /* The value is inside {..} or [..], where a block scalar is not allowed. */
    bool is_flow;
};

/* The state of searching a file for the values to replace. */
struct span_search {
    struct kap_str file;
    struct kap_arena *arena;
    /* The `depth` enclosing collections, outermost first. */
    struct level levels[DEPTH_MAX];
    size_t depth;
    const struct kap_task_test_edit *edits;
    size_t nedits;
    /* The `n` values found so far, in the order of the file. */
    struct value_span *spans;
    size_t n;
};

/* Converts a position that libyaml reports, which counts characters after any byte order mark, to a byte offset in
 * `s`. */
static size_t to_byte_offset(struct kap_str s, size_t character)
{
    size_t i = kap_utf8_bom_length(s);
    for (; i < s.n && character > 0; character--)
        for (i++; i < s.n && ((unsigned char)s.p[i] & 0xc0) == 0x80; i++)
            continue;
    return i;
}

static bool is_at_key(const struct level *l, const char *name)
{
    return l->is_map && kap_str_is(l->key, name);
}

/* Returns the edit for the value at the parser's position, or NULL. An expectation has the path
 * cases/INDEX/expect/KIND, followed by /KEY for the kinds that have keys. */
static const struct kap_task_test_edit *find_current_edit(const struct span_search *f)
{
    const struct level *l = f->levels;
    if (f->depth < 4 || f->depth > 5 || !is_at_key(&l[0], "cases") || l[1].is_map || !is_at_key(&l[2], "expect") ||
        !l[3].is_map)
        return NULL;
    for (size_t i = 0; i < f->nedits; i++) {
        const struct kap_task_test_edit *e = &f->edits[i];
        if (e->case_index != l[1].item || !is_at_key(&l[3], kap_task_test_kind_name(e->kind)))
            continue;
        if (kap_task_test_kind_has_keys(e->kind) ? f->depth == 5 && kap_str_eq(l[4].key, e->key) : f->depth == 4)
            return e;
    }
    return NULL;
}

/* Moves the innermost collection on to its next key or item. */
static void end_value(struct span_search *f)
{
    if (f->depth == 0)
        return;
    struct level *l = &f->levels[f->depth - 1];
    if (l->is_map)
        l->has_key = false;
    else
        l->item++;
}

/* Handles a scalar: remembers it if it is a key, and records its location if it is a value to replace. */
static void handle_scalar(struct span_search *f, const yaml_event_t *e)
{
    struct level *l = f->depth ? &f->levels[f->depth - 1] : NULL;
    if (l && l->is_map && !l->has_key) {
        l->key = kap_arena_str(f->arena, kap_strn((const char *)e->data.scalar.value, e->data.scalar.length));
        l->column = e->start_mark.column;
        l->has_key = true;
        return;
    }
    const struct kap_task_test_edit *edit = find_current_edit(f);
    if (edit)
        f->spans[f->n++] = (struct value_span){ edit, to_byte_offset(f->file, e->start_mark.index),
                                                to_byte_offset(f->file, e->end_mark.index), l->column, l->is_flow };
    end_value(f);
}

static enum kap_status handle_event(struct span_search *f, const yaml_event_t *e, struct kap_error *err)
{
    switch (e->type) {
    case YAML_SCALAR_EVENT: handle_scalar(f, e); break;
    case YAML_MAPPING_START_EVENT:
    case YAML_SEQUENCE_START_EVENT:
        if (f->depth == DEPTH_MAX)
            return kap_fail(err, KAP_ELIMIT, "nested too deeply");
        f->levels[f->depth] = (struct level){ .is_map = e->type == YAML_MAPPING_START_EVENT };
        f->levels[f->depth].is_flow = (f->depth && f->levels[f->depth - 1].is_flow) ||
                                      (e->type == YAML_MAPPING_START_EVENT
                                           ? e->data.mapping_start.style == YAML_FLOW_MAPPING_STYLE
                                           : e->data.sequence_start.style == YAML_FLOW_SEQUENCE_STYLE);
        f->depth++;
        break;
    case YAML_MAPPING_END_EVENT:
    case YAML_SEQUENCE_END_EVENT:
        f->depth--;
        end_value(f);
        break;
    default: break;
    }
    return KAP_OK;
}

/* Parses the file and fills f->spans. */
static enum kap_status find_spans(struct span_search *f, struct kap_error *err)
{
    yaml_parser_t parser;
    bool more = true;
    enum kap_status st = KAP_OK;
    if (!yaml_parser_initialize(&parser))
        return kap_fail(err, KAP_EINTERNAL, "the YAML parser cannot be set up");
    yaml_parser_set_input_string(&parser, (const unsigned char *)f->file.p, f->file.n);
    while (st == KAP_OK && more) {
        yaml_event_t event;
        if (!yaml_parser_parse(&parser, &event)) {
            st = kap_fail(err, KAP_EINVAL, "line %zu: %s", parser.problem_mark.line + 1, parser.problem);
            break;
        }
        more = event.type != YAML_STREAM_END_EVENT;
        st = handle_event(f, &event, err);
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    return st;
}

void kap_task_test_write_block(struct kap_str text, size_t column, struct kap_buf *out)
{
    if (text.n == 0) {
        kap_buf_adds(out, "''");
        return;
    }
    kap_buf_addc(out, '|');
    while (text.n) {
        const char *end = memchr(text.p, '\n', text.n);
        const size_t n = end ? (size_t)(end - text.p) : text.n;
        kap_buf_addc(out, '\n');
        if (n)
            kap_buf_addf(out, "%*s%.*s", (int)column + 2, "", (int)n, text.p);
        text = kap_strn(text.p + n + (end != NULL), text.n - n - (end != NULL));
    }
}

/* Returns the comment that follows the value at the bytes [`value`, `end`), with the white space before it, as in "  #
 * why". Returns "" if there is none. A block scalar has its comment on the line of its '|' or '>'. */
static struct kap_str find_comment(struct kap_str file, size_t value, size_t end)
{
    const bool is_block = value < end && (file.p[value] == '|' || file.p[value] == '>');
    size_t from = is_block ? value + 1 : end;
    while (is_block && from < end && strchr("+-0123456789", file.p[from]))
        from++;
    size_t hash = from;
    while (hash < file.n && (file.p[hash] == ' ' || file.p[hash] == '\t'))
        hash++;
    if (hash == from || hash == file.n || file.p[hash] != '#')
        return KAP_STR("");
    const char *line_end = memchr(file.p + hash, '\n', file.n - hash);
    return kap_strn(file.p + from, (line_end ? (size_t)(line_end - file.p) : file.n) - from);
}

/* Copies the file to `out`, with each found value replaced by the text of its edit. A comment after the old value is
 * kept. */
static void write_with_edits(const struct span_search *f, struct kap_buf *out)
{
    size_t at = 0;
    for (size_t i = 0; i < f->n; i++) {
        const struct value_span *p = &f->spans[i];
        size_t to = p->to;
        /* libyaml ends a block scalar where the next token begins. Exclude the white space in between, so that the last
         * line feed is preserved. */
        while (to > p->from && (f->file.p[to - 1] == '\n' || f->file.p[to - 1] == ' ' || f->file.p[to - 1] == '\r'))
            to--;
        kap_buf_addn(out, f->file.p + at, p->from - at);
        if (p->from && f->file.p[p->from - 1] == ':')
            kap_buf_addc(out, ' ');
        at = to;
        if (p->is_flow) {
            kap_json_escape(out, p->edit->text, false);
            continue;
        }
        const struct kap_str comment = find_comment(f->file, p->from, to);
        KAP_AUTO_BUF struct kap_buf block = { 0 };
        kap_task_test_write_block(p->edit->text, p->column, &block);
        /* The comment goes after the '|', or after all of '' for an empty text. */
        const size_t head_bytes = p->edit->text.n ? 1 : block.n;
        kap_buf_addn(out, block.p, head_bytes);
        kap_buf_add(out, comment);
        kap_buf_addn(out, block.p + head_bytes, block.n - head_bytes);
        if (comment.p == f->file.p + to)
            at += comment.n;
    }
    kap_buf_addn(out, f->file.p + at, f->file.n - at);
}

enum kap_status kap_task_test_update(struct kap_str file, const struct kap_task_test_edit *edits, size_t n,
                                     struct kap_buf *out, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct span_search f = { .file = file, .arena = arena, .edits = edits, .nedits = n };
    f.spans = KAP_ARRAY(struct value_span, n + 1);
    const enum kap_status st = find_spans(&f, err);
    if (st == KAP_OK)
        write_with_edits(&f, out);
    kap_free(f.spans);
    return st;
}
