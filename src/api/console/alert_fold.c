#include "api/console/alert_fold.h"

#include "base/base64.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"

#define NEAR_NS (60 * KAP_S) /* one begins so soon after the other */
enum { LEAST = 3 };

struct alert_pair {
    const struct kap_sym *tag;
    struct kap_str value;
    size_t total;   /* alerts that have it */
    size_t counted; /* the part that `count` is of */
    size_t count;
};

/* --- pairs --- */

struct pairs {
    struct kap_map *all;
    struct kap_buf key;
    struct kap_arena *arena;
};

static struct alert_pair *pair_of(struct pairs *p, const struct kap_tag *t)
{
    kap_buf_reset(&p->key);
    kap_buf_addn(&p->key, &t->key->id, sizeof t->key->id);
    kap_buf_add(&p->key, t->val);
    struct alert_pair *pair = kap_map_get(p->all, kap_buf_str(&p->key));
    if (!pair) {
        pair = KAP_ARENA_NEW(p->arena, struct alert_pair);
        pair->tag = t->key;
        pair->value = t->val;
        (void)kap_map_put(p->all, kap_buf_str(&p->key), pair);
    }
    pair->total++;
    return pair;
}

static void find_pairs(struct alert_item *items, size_t n, struct kap_arena *arena)
{
    struct pairs p = { .all = kap_map_new(), .arena = arena };
    for (size_t i = 0; i < n; i++) {
        const struct kap_tags *tags = items[i].a->tags;
        items[i].pairs = KAP_ARENA_ARRAY(arena, struct alert_pair *, tags->n + 1);
        for (uint32_t t = 0; t < tags->n; t++)
            items[i].pairs[t] = pair_of(&p, &tags->v[t]);
    }
    kap_map_free(p.all);
    kap_buf_done(&p.key);
}

/* Counts the pairs of some items; `part` is another number each time. */
static void count_pairs(struct alert_item *items, size_t n, size_t part)
{
    for (size_t i = 0; i < n; i++) {
        for (struct alert_pair **p = items[i].pairs; *p; p++) {
            if ((*p)->counted != part) {
                (*p)->counted = part;
                (*p)->count = 0;
            }
            (*p)->count++;
        }
    }
}

/* What most have says most; of two that as many have, the one that is rarer elsewhere. */
static const struct alert_pair *best_pair(const struct alert_item *it)
{
    const struct alert_pair *best = NULL;
    for (struct alert_pair **p = it->pairs; *p; p++) {
        const struct alert_pair *q = *p;
        if (q->count >= LEAST && q->value.n &&
            (!best || q->count > best->count || (q->count == best->count && q->total < best->total)))
            best = q;
    }
    return best;
}

/* --- rows --- */

static int cmp_i64(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int item_cmp(const void *x, const void *y)
{
    const struct alert_item *a = x, *b = y;
    int c = (int)a->state - (int)b->state;
    c = c ? c : kap_str_cmp(a->by, b->by);
    c = c ? c : kap_str_cmp(a->a->task, b->a->task);
    c = c ? c : (int)a->level - (int)b->level;
    c = c ? c : cmp_i64(a->a->level_ns, b->a->level_ns);
    return c ? c : kap_str_cmp(a->a->id, b->a->id);
}

static bool belongs(const struct alert_item *a, const struct alert_item *next)
{
    return a->state == next->state && a->level == next->level && kap_str_eq(a->by, next->by) && a->a->task.n &&
           kap_str_eq(a->a->task, next->a->task) && next->a->level_ns - a->a->level_ns <= NEAR_NS;
}

struct chosen {
    struct alert_item item;
    const struct alert_pair *pair;
};

static int chosen_cmp(const void *x, const void *y)
{
    const struct chosen *a = x, *b = y;
    if (a->pair != b->pair) {
        if (!a->pair || !b->pair)
            return a->pair ? -1 : 1;
        const int c = kap_sym_cmp(a->pair->tag, b->pair->tag);
        return c ? c : kap_str_cmp(a->pair->value, b->pair->value);
    }
    return item_cmp(&a->item, &b->item);
}

struct rows {
    struct alert_row *v;
    size_t n;
};

static void add_row(struct rows *rows, struct alert_item *items, size_t n, const struct alert_pair *pair)
{
    rows->v[rows->n++] = (struct alert_row){ items, n, pair };
}

/* Items that began together: those that share a pair go into a row. */
static void fold_part(struct alert_item *items, size_t n, size_t part, struct rows *rows)
{
    KAP_AUTO_FREE struct chosen *v = n >= LEAST ? KAP_ARRAY(struct chosen, n) : NULL;
    if (v) {
        count_pairs(items, n, part);
        for (size_t i = 0; i < n; i++)
            v[i] = (struct chosen){ items[i], best_pair(&items[i]) };
        qsort(v, n, sizeof *v, chosen_cmp);
    }
    for (size_t i = 0; v && i < n; i++)
        items[i] = v[i].item;
    for (size_t i = 0, end; i < n; i = end) {
        for (end = i + 1; v && v[i].pair && end < n && v[end].pair == v[i].pair; end++)
            continue;
        if (end - i >= LEAST) {
            add_row(rows, &items[i], end - i, v[i].pair);
            continue;
        }
        for (size_t k = i; k < end; k++)
            add_row(rows, &items[k], 1, NULL);
    }
}

struct alert_row *alert_fold(struct alert_item *items, size_t n, struct kap_arena *arena, size_t *ret_n)
{
    struct rows rows = { .v = KAP_ARENA_ARRAY(arena, struct alert_row, n + 1) };
    find_pairs(items, n, arena);
    if (n)
        qsort(items, n, sizeof *items, item_cmp);
    for (size_t i = 0, end; i < n; i = end) {
        for (end = i + 1; end < n && belongs(&items[end - 1], &items[end]); end++)
            continue;
        fold_part(&items[i], end - i, i + 1, &rows);
    }
    *ret_n = rows.n;
    return rows.v;
}

/* --- what a row says --- */

static int shared_cmp(const void *x, const void *y)
{
    const struct alert_shared *a = x, *b = y;
    if (a->count != b->count)
        return a->count > b->count ? -1 : 1;
    const int c = kap_sym_cmp(a->tag, b->tag);
    return c ? c : kap_str_cmp(a->value, b->value);
}

/* Keeps the list sorted, and its best. */
static void add_shared(struct alert_shared *v, size_t *n, size_t max, const struct alert_pair *p)
{
    const struct alert_shared s = { p->tag, p->value, p->count };
    size_t at = *n;
    while (at > 0 && shared_cmp(&s, &v[at - 1]) < 0)
        at--;
    if (at == max)
        return;
    *n = KAP_MIN(*n + 1, max);
    memmove(&v[at + 1], &v[at], (*n - at - 1) * sizeof *v);
    v[at] = s;
}

struct kinds { /* how many values each tag has */
    struct {
        const struct kap_sym *tag;
        size_t values;
    } v[64];
    size_t n;
};

/* Of tags with as many values the one that alerts are named by. */
static bool is_in_name(const struct kap_listed_alert *a, const struct kap_sym *tag)
{
    const struct kap_str *value = kap_tags_get(a->tags, tag);
    return value && value->n && memmem(a->id.p, a->id.n, value->p, value->n);
}

static bool reports_more(const struct kap_listed_alert *a, const struct kap_sym *tag, const struct kap_sym *than)
{
    const bool named = is_in_name(a, tag), other = is_in_name(a, than);
    return named == other ? kap_sym_cmp(tag, than) < 0 : named;
}

static void add_kind(struct kinds *k, const struct kap_sym *tag)
{
    size_t i = 0;
    while (i < k->n && k->v[i].tag != tag)
        i++;
    if (i == KAP_COUNT(k->v))
        return;
    k->n = KAP_MAX(k->n, i + 1);
    k->v[i].tag = tag;
    k->v[i].values++;
}

void alert_fold_facts(const struct alert_row *row, struct alert_fold_facts *ret)
{
    const size_t part = SIZE_MAX; /* no part of alert_fold() has this number */
    struct kinds kinds = { 0 };
    *ret = (struct alert_fold_facts){ .tag = row->pair->tag, .value = row->pair->value };
    count_pairs(row->items, row->n, part);
    for (size_t i = 0; i < row->n; i++) {
        ret->last_ns = KAP_MAX(ret->last_ns, row->items[i].a->level_ns);
        for (struct alert_pair **p = row->items[i].pairs; *p; p++) {
            if ((*p)->counted != part)
                continue; /* it was looked at */
            add_kind(&kinds, (*p)->tag);
            if ((*p)->count == row->n)
                add_shared(ret->all, &ret->nall, KAP_COUNT(ret->all), *p);
            else if ((*p)->count >= LEAST)
                add_shared(ret->some, &ret->nsome, KAP_COUNT(ret->some), *p);
            (*p)->counted = 0;
        }
    }
    for (size_t i = 0; i < kinds.n; i++) {
        if (kinds.v[i].values < 2 || kinds.v[i].values < ret->values ||
            (kinds.v[i].values == ret->values && !reports_more(row->items[0].a, kinds.v[i].tag, ret->of)))
            continue;
        ret->of = kinds.v[i].tag;
        ret->values = kinds.v[i].values;
    }
}

/* --- its key: task, level, tag, value and the second in which it began, in base64url --- */

struct kap_str alert_fold_key(const struct alert_row *row, struct kap_arena *arena)
{
    const struct alert_item *first = &row->items[0];
    KAP_AUTO_BUF struct kap_buf b = { 0 }, key = { 0 };
    const struct kap_str parts[] = { first->a->task, kap_str(kap_level_name(first->level)), kap_sym_str(row->pair->tag),
                                     row->pair->value };
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        kap_buf_add(&b, parts[i]);
        kap_buf_addc(&b, '\0');
    }
    kap_buf_addf(&b, "%lld", (long long)(first->a->level_ns / KAP_S));
    kap_base64url(&key, kap_buf_str(&b));
    return kap_arena_str(arena, kap_buf_str(&key));
}

enum { KEY_MAX = 16384, PARTS = 5 };

bool alert_fold_place(struct kap_str key, struct kap_arena *arena, struct alert_place *ret)
{
    struct kap_str parts[PARTS];
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    if (key.n > KEY_MAX || !kap_base64url_decode(&plain, key))
        return false;
    struct kap_str rest = kap_arena_str(arena, kap_buf_str(&plain));
    for (int i = 0; i < PARTS; i++) {
        const char *end = i + 1 < PARTS ? memchr(rest.p, '\0', rest.n) : rest.p + rest.n;
        if (!end)
            return false;
        parts[i] = kap_strn(rest.p, (size_t)(end - rest.p));
        if (i + 1 < PARTS)
            rest = kap_strn(end + 1, rest.n - parts[i].n - 1);
    }
    *ret = (struct alert_place){
        .task = parts[0], .level = parts[1], .tag = kap_sym_find(parts[2]), .value = parts[3]
    };
    return kap_str_to_i64(parts[PARTS - 1], &ret->began_s);
}

bool alert_is_there(const struct alert_place *place, const struct kap_listed_alert *a)
{
    const struct kap_str *value = place->tag ? kap_tags_get(a->tags, place->tag) : NULL;
    return value && kap_str_eq(*value, place->value) && kap_str_eq(a->task, place->task);
}

static int began_cmp(const void *x, const void *y)
{
    const struct alert_item *a = x, *b = y;
    const int c = cmp_i64(a->a->level_ns, b->a->level_ns);
    return c ? c : kap_str_cmp(a->a->id, b->a->id);
}

static bool is_at(const struct alert_place *place, const struct alert_item *it)
{
    return alert_is_there(place, it->a) && kap_str_is(place->level, kap_level_name(it->level));
}

static enum kap_status read_place(struct kap_str key, struct kap_arena *arena, struct alert_place *ret,
                                  struct kap_error *err)
{
    return alert_fold_place(key, arena, ret)
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "fold: \"true\", \"false\" or the key of a folded row");
}

enum kap_status alert_fold_only(struct kap_str key, struct alert_item *items, size_t *n, struct kap_arena *arena,
                                struct kap_error *err)
{
    struct alert_place place;
    KAP_TRY(read_place(key, arena, &place, err));
    size_t left = 0, from = 0, to;
    for (size_t i = 0; i < *n; i++)
        if (is_at(&place, &items[i]))
            items[left++] = items[i];
    qsort(items, left, sizeof *items, began_cmp);
    for (; from < left; from = to) { /* those that began together, among them one at that time */
        bool is_it = false;
        for (to = from; to < left && (to == from || items[to].a->level_ns - items[to - 1].a->level_ns <= NEAR_NS); to++)
            is_it |= llabs(items[to].a->level_ns - place.began_s * KAP_S) <= NEAR_NS;
        if (is_it) {
            memmove(items, &items[from], (to - from) * sizeof *items);
            *n = to - from;
            return KAP_OK;
        }
    }
    *n = 0;
    return KAP_OK;
}

static bool is_row_of(const struct alert_place *place, const struct alert_row *row)
{
    bool is_near = false;
    if (!row->pair || row->pair->tag != place->tag || !is_at(place, &row->items[0]))
        return false;
    for (size_t i = 0; i < row->n && !is_near; i++)
        is_near = llabs(row->items[i].a->level_ns - place->began_s * KAP_S) <= NEAR_NS;
    return is_near;
}

enum kap_status alert_fold_row(struct kap_str key, struct alert_item *items, size_t *n, struct kap_arena *arena,
                               struct kap_error *err)
{
    struct alert_place place;
    size_t nrows, left = 0;
    KAP_TRY(read_place(key, arena, &place, err));
    const struct alert_row *rows = alert_fold(items, *n, arena, &nrows);
    for (size_t i = 0; i < nrows; i++) {
        if (is_row_of(&place, &rows[i])) {
            memmove(items, rows[i].items, rows[i].n * sizeof *items);
            *n = rows[i].n;
            return KAP_OK;
        }
    }
    /* Too few are left for a row: they stand one by one. */
    for (size_t i = 0; i < nrows; i++)
        if (rows[i].n == 1)
            items[left++] = rows[i].items[0];
    *n = left;
    return alert_fold_only(key, items, n, arena, err);
}
