/* Writes the alerts of a grouped message into one event, and reads them again. group_event.h describes that event, in
 * which each alert is one series with a single row of values. */
#include "alerts/state/grouping/group_event.h"

#include "alerts/silences/matcher.h"
#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

#include <assert.h>

/* Limits of one message. It must be decodable as an event (16,384 series), and fit into a frame between members (32
 * MiB). */
enum { ALERTS_MAX = 10000, BYTES_MAX = 8 << 20 };

/* The fixed columns of an alert's series. Its annotations follow from the index COLUMNS on. */
enum column { TIME, ID, TASK, LEVEL, MESSAGE, STARTS, ENDS, GENERATOR, COLUMNS };
static const char *const column_names[COLUMNS] = { "time",    "id",       "task",   "level",
                                                   "message", "startsAt", "endsAt", "generatorURL" };

/* --- Labels --- */

struct labels {
    struct kap_tag *v;
    size_t n, cap;
};

/* Appends a label to the struct labels at `ctx`, unless its value is empty. */
static void add_label(void *ctx, struct kap_str name, struct kap_str value)
{
    struct labels *all = ctx;
    KAP_GROW(all->v, all->cap, all->n + 1);
    if (value.n)
        all->v[all->n++] = (struct kap_tag){ kap_sym(name), value };
}

const struct kap_tags *kap_event_copy_labels(const struct kap_event *ev)
{
    struct labels all = { 0 };
    struct kap_event firing = kap_event_borrow(ev);
    if (ev->level == KAP_LEVEL_OK)
        firing.level = ev->previous;
    kap_event_labels(&firing, add_label, &all);
    const struct kap_tags *ret = all.n ? kap_tags_new(all.v, all.n) : kap_tags_ref(kap_tags_empty);
    kap_free(all.v);
    return ret;
}

void kap_group_write_labels(const struct kap_tags *labels, struct kap_buf *out)
{
    kap_buf_addc(out, '{');
    for (uint32_t i = 0; i < labels->n; i++) {
        kap_buf_addf(out, "%s%s=", i ? ", " : "", labels->v[i].key->s);
        kap_buf_addq(out, labels->v[i].val);
    }
    kap_buf_addc(out, '}');
}

/* --- Writing --- */

struct kap_group_builder kap_group_begin_event(struct kap_row_name name, const struct kap_tags *labels, size_t n)
{
    const struct kap_group_builder b = { .ev = kap_event_new(), .capacity = KAP_MIN(n, (size_t)ALERTS_MAX) };
    struct kap_event *ev = b.ev;
    ev->topic = kap_arena_str(ev->arena, name.topic);
    ev->id = kap_arena_str(ev->arena, name.id);
    ev->node = KAP_STR(KAP_GROUP_NODE);
    ev->task = ev->run = ev->name = ev->group = ev->category = ev->details = KAP_STR("");
    ev->recoverable = true;
    kap_tags_unref(ev->tags);
    ev->tags = labels;
    ev->rows = KAP_ARENA_ARRAY(ev->arena, struct kap_row *, b.capacity + 1);
    return b;
}

bool kap_group_has_space(const struct kap_group_builder *b)
{
    return b->ev->nrows < b->capacity && b->bytes < BYTES_MAX;
}

/* Returns a value with a copy of the text in the event's arena, and counts its size. */
static struct kap_value copy_text(struct kap_group_builder *b, struct kap_str text)
{
    b->bytes += text.n;
    return kap_value_s(kap_arena_str(b->ev->arena, text));
}

static void add_annotation(struct kap_group_builder *b, struct kap_row *row, struct kap_str name, struct kap_str text)
{
    b->bytes += name.n;
    row->columns[row->ncolumns] = name;
    row->values[row->ncolumns++] = copy_text(b, text);
}

/* Adds one field of an alert with labels. `generatorURL` and `endsAt` go to their fixed columns, and all others become
 * annotations. The earlier end counts, because a user may end a posted alert before its `endsAt`. */
static void add_field(struct kap_group_builder *b, struct kap_row *row, struct kap_str name, struct kap_str text)
{
    int64_t ends_ns;
    if (kap_str_is(name, column_names[GENERATOR]))
        row->values[GENERATOR] = copy_text(b, text);
    else if (!kap_str_is(name, column_names[ENDS]))
        add_annotation(b, row, name, text);
    else if (row->values[ENDS].type == KAP_TIME && kap_time_parse_rfc3339(text, &ends_ns, NULL) == KAP_OK)
        row->values[ENDS].i = KAP_MIN(row->values[ENDS].i, ends_ns);
}

/* Adds the alert's annotations. An alert without labels gets its message as `summary`, and any custom details as
 * `description`. */
static void add_annotations(struct kap_group_builder *b, struct kap_row *row, const struct kap_event *ev)
{
    if (kap_event_has_labels(ev)) {
        for (size_t i = 0; i < ev->nfields; i++)
            if (ev->fields[i].v.type == KAP_STRING)
                add_field(b, row, kap_sym_str(ev->fields[i].key), ev->fields[i].v.s);
        return;
    }
    add_annotation(b, row, KAP_STR("summary"), ev->message);
    if (!ev->has_default_details && ev->details.n)
        add_annotation(b, row, KAP_STR("description"), ev->details);
}

void kap_group_add_alert(struct kap_group_builder *b, const struct kap_event *ev, int64_t starts_ns)
{
    assert(kap_group_has_space(b));
    struct kap_arena *arena = b->ev->arena;
    const size_t most = COLUMNS + (kap_event_has_labels(ev) ? ev->nfields : 2);
    struct kap_row *row = b->ev->rows[b->ev->nrows++] = KAP_ARENA_NEW(arena, struct kap_row);
    *row = (struct kap_row){ .name = kap_sym(ev->name),
                             .tags = kap_event_copy_labels(ev),
                             .ncolumns = COLUMNS,
                             .nvalues = 1,
                             .columns = KAP_ARENA_ARRAY(arena, struct kap_str, most),
                             .values = KAP_ARENA_ARRAY(arena, struct kap_value, most),
                             .arena = arena,
                             .in_arena = true };
    for (size_t i = 0; i < COLUMNS; i++)
        row->columns[i] = kap_str(column_names[i]);
    row->values[TIME] = kap_value_time(ev->time_ns);
    row->values[ID] = copy_text(b, ev->id);
    row->values[TASK] = copy_text(b, ev->task);
    row->values[LEVEL] = kap_value_s(kap_str(kap_level_name(ev->level)));
    row->values[MESSAGE] = copy_text(b, ev->message);
    row->values[STARTS] = kap_value_time(starts_ns);
    row->values[ENDS] = row->values[GENERATOR] = kap_value_s(KAP_STR(""));
    if (ev->level == KAP_LEVEL_OK)
        row->values[ENDS] = row->values[TIME];
    add_annotations(b, row, ev);
    b->bytes += kap_tags_bytes(row->tags);
}

/* Orders alerts by the labels in the NULL-terminated array `first` (job and instance), then by their number of labels,
 * and then by the names and values of these. */
static int compare_alerts(const void *a, const void *b, void *first)
{
    const struct kap_tags *x = (*(struct kap_row *const *)a)->tags, *y = (*(struct kap_row *const *)b)->tags;
    for (const struct kap_sym *const *name = first; *name; name++) {
        const struct kap_str *ours = kap_tags_get(x, *name), *theirs = kap_tags_get(y, *name);
        const int order = ours && theirs ? kap_str_cmp(*ours, *theirs) : !ours - !theirs;
        if (order)
            return order;
    }
    if (x->n != y->n)
        return x->n < y->n ? -1 : 1;
    for (uint32_t i = 0; i < x->n; i++) {
        const int order = x->v[i].key == y->v[i].key ? kap_str_cmp(x->v[i].val, y->v[i].val)
                                                     : kap_str_cmp(kap_sym_str(y->v[i].key), kap_sym_str(x->v[i].key));
        if (order)
            return order;
    }
    return 0;
}

/* Returns the default title, such as "CRITICAL: DiskFull ams (3 firing, 1 resolved)". */
static struct kap_str make_title(const struct kap_event *ev, size_t nfiring, size_t nresolved)
{
    KAP_AUTO_BUF struct kap_buf title = { 0 };
    kap_buf_addf(&title, "%s:", nfiring ? kap_level_name(ev->level) : "Resolved");
    for (uint32_t i = 0; i < ev->tags->n; i++)
        kap_buf_addf(&title, " %.*s", KAP_STR_ARG(ev->tags->v[i].val));
    if (ev->tags->n == 0)
        kap_buf_addf(&title, " %.*s", KAP_STR_ARG(ev->topic));
    if (nfiring && nresolved)
        kap_buf_addf(&title, " (%zu firing, %zu resolved)", nfiring, nresolved);
    else if (nfiring + nresolved > 1)
        kap_buf_addf(&title, " (%zu alerts)", nfiring + nresolved);
    return kap_arena_str(ev->arena, kap_buf_str(&title));
}

struct kap_event *kap_group_finish_event(struct kap_group_builder *b, size_t nfiring, size_t nomitted)
{
    struct kap_event *ev = KAP_STEAL(b->ev);
    const struct kap_sym *first[] = { kap_sym_c("job"), kap_sym_c("instance"), NULL };
    uint64_t content = 0;
    qsort_r((void *)ev->rows, ev->nrows, sizeof(struct kap_row *), compare_alerts, (void *)first);
    for (size_t i = 0; i < ev->nrows; i++)
        content = mix_hash(mix_hash(content, ev->rows[i]->tags->hash), kap_str_hash(ev->rows[i]->values[LEVEL].s));
    /* `nth` is part of the Idempotency-Key, which must differ if another leader lists other alerts. */
    ev->nth = (uint32_t)(content >> 33);
    ev->message = make_title(ev, nfiring, ev->nrows + nomitted - nfiring);
    ev->fields = KAP_ARENA_NEW(ev->arena, struct kap_field);
    ev->fields[ev->nfields++] = (struct kap_field){ kap_sym_c("omitted"), kap_value_i((int64_t)nomitted) };
    return ev;
}

/* --- Reading, which must cope with an event from a damaged file --- */

static struct kap_str get_text(const struct kap_row *row, enum column at)
{
    return row->nvalues && at < row->ncolumns && row->values[at].type == KAP_STRING ? row->values[at].s : KAP_STR("");
}

static int64_t get_time(const struct kap_row *row, enum column at)
{
    return row->nvalues && at < row->ncolumns && row->values[at].type == KAP_TIME ? row->values[at].i : 0;
}

struct kap_grouped_alert kap_group_get_alert(const struct kap_event *group, size_t i)
{
    assert(i < group->nrows);
    const struct kap_row *row = group->rows[i];
    struct kap_grouped_alert a = { .id = get_text(row, ID),
                                   .task = get_text(row, TASK),
                                   .message = get_text(row, MESSAGE),
                                   .generator_url = get_text(row, GENERATOR),
                                   .time_ns = get_time(row, TIME),
                                   .starts_ns = get_time(row, STARTS),
                                   .ends_ns = get_time(row, ENDS),
                                   .labels = row->tags };
    (void)kap_level_parse(get_text(row, LEVEL), &a.level);
    if (row->nvalues && row->ncolumns > COLUMNS) {
        a.names = row->columns + COLUMNS;
        a.values = row->values + COLUMNS;
        while (COLUMNS + a.nannotations < row->ncolumns && a.values[a.nannotations].type == KAP_STRING)
            a.nannotations++;
    }
    return a;
}

size_t kap_group_count_omitted(const struct kap_event *group)
{
    return group->nfields && group->fields[0].v.type == KAP_INT ? (size_t)group->fields[0].v.i : 0;
}

uint64_t kap_group_parse_address(struct kap_str id)
{
    KAP_AUTO_FREE char *text = kap_strndup(id.p, id.n);
    return kap_str_has_prefix(id, KAP_STR(KAP_GROUP_ID_PREFIX)) ? strtoull(text + strlen(KAP_GROUP_ID_PREFIX), NULL, 16)
                                                                : 0;
}

void kap_event_spread_result(const struct kap_event *ev, struct kap_str handler, enum kap_send_result result,
                             int64_t wall_ns, void (*fn)(void *ctx, const struct kap_notification_result *r), void *ctx)
{
    struct kap_notification_result r = { .row = { ev->topic, ev->id },
                                         .handler = handler,
                                         .tag = kap_notification_tag(ev->time_ns, ev->level, ev->nth),
                                         .level = ev->level,
                                         .result = result,
                                         .wall_ns = wall_ns };
    if (!kap_event_is_group(ev)) {
        fn(ctx, &r);
        return;
    }
    r.group = kap_group_parse_address(ev->id);
    for (size_t i = 0; i < ev->nrows; i++) {
        const struct kap_grouped_alert a = kap_group_get_alert(ev, i);
        r.row.id = a.id;
        r.level = a.level;
        fn(ctx, &r);
    }
}
