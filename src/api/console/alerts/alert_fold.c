/* Folds related alerts into one row of the alert list; alert_fold.h has the rules. The items are sorted and split into
 * *runs*: alerts of the same task, level and state that began one shortly after the other. Within a run, each alert
 * chooses the *pair* (a tag with a value) that it shares with the most others. Three or more alerts that choose the
 * same pair become a row. */
#include "api/console/alerts/alert_fold.h"

#include "base/containers/map.h"
#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define RUN_GAP_NS (60 * KAP_S) /* The longest time between two consecutive alerts of a run. */

/* Returns whether two times are at most RUN_GAP_NS apart. They may be any times, even if their difference overflows. */
static bool are_near(int64_t a_ns, int64_t b_ns)
{
    return (uint64_t)KAP_MAX(a_ns, b_ns) - (uint64_t)KAP_MIN(a_ns, b_ns) <= (uint64_t)RUN_GAP_NS;
}
/* The smallest number of alerts in a folded row. */
enum { ROW_ALERTS_MIN = 3 };

/* A tag with a value. All items that have it point to the same struct. */
struct alert_pair {
    const struct kap_sym *tag;
    struct kap_str value;
    /* Number of all items that have the pair. */
    size_t total;
    /* Identifies the set of items that `count` refers to; 0 stands for none. */
    size_t set_id;
    /* Number of the items in that set that have the pair. */
    size_t count;
};

/* --- Pairs --- */

/* The distinct pairs of all items. */
struct pair_table {
    /* Maps a tag's symbol ID, followed by the value, to the struct alert_pair. */
    struct kap_map *all;
    /* Scratch buffer for the keys of `all`. */
    struct kap_buf key;
    struct kap_arena *arena;
};

/* Returns the pair of a tag, which is created on first use, and adds 1 to its total. */
static struct alert_pair *intern_pair(struct pair_table *p, const struct kap_tag *t)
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

/* Sets the `pairs` of each item. */
static void find_pairs(struct alert_item *items, size_t n, struct kap_arena *arena)
{
    struct pair_table p = { .all = kap_map_new(), .arena = arena };
    for (size_t i = 0; i < n; i++) {
        const struct kap_tags *tags = items[i].alert->tags;
        items[i].pairs = KAP_ARENA_ARRAY(arena, struct alert_pair *, tags->n + 1);
        for (uint32_t t = 0; t < tags->n; t++)
            items[i].pairs[t] = intern_pair(&p, &tags->v[t]);
    }
    kap_map_free(p.all);
    kap_buf_done(&p.key);
}

/* Sets the `count` of each pair that these items have. `set_id` must differ from that of earlier counts, so that old
 * counts need no clearing. */
static void count_pairs(struct alert_item *items, size_t n, size_t set_id)
{
    for (size_t i = 0; i < n; i++) {
        for (struct alert_pair **p = items[i].pairs; *p; p++) {
            if ((*p)->set_id != set_id) {
                (*p)->set_id = set_id;
                (*p)->count = 0;
            }
            (*p)->count++;
        }
    }
}

/* Returns the item's pair that the most alerts of its run have, or NULL if none is shared by enough of them. Of two
 * equally frequent pairs, the one that is rarer among all items wins. Empty values are ignored. */
static const struct alert_pair *choose_pair(const struct alert_item *it)
{
    const struct alert_pair *best = NULL;
    for (struct alert_pair **p = it->pairs; *p; p++) {
        const struct alert_pair *q = *p;
        if (q->count >= ROW_ALERTS_MIN && q->value.n &&
            (!best || q->count > best->count || (q->count == best->count && q->total < best->total)))
            best = q;
    }
    return best;
}

/* --- Making rows --- */

static int cmp_i64(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* Orders items so that each run is contiguous, with its earliest alert first. */
static int compare_items(const void *x, const void *y)
{
    const struct alert_item *a = x, *b = y;
    int c = (int)a->state - (int)b->state;
    c = c ? c : kap_str_cmp(a->ack_by, b->ack_by);
    c = c ? c : kap_str_cmp(a->alert->task, b->alert->task);
    c = c ? c : (int)a->level - (int)b->level;
    c = c ? c : cmp_i64(a->alert->level_ns, b->alert->level_ns);
    return c ? c : kap_str_cmp(a->alert->id, b->alert->id);
}

/* Returns whether `next` belongs to the same run as the item before it. Alerts without a task are never folded. */
static bool continues_run(const struct alert_item *a, const struct alert_item *next)
{
    return a->state == next->state && a->level == next->level && kap_str_eq(a->ack_by, next->ack_by) &&
           a->alert->task.n && kap_str_eq(a->alert->task, next->alert->task) &&
           are_near(next->alert->level_ns, a->alert->level_ns);
}

/* An item with the pair that it has chosen, or NULL. */
struct item_choice {
    struct alert_item item;
    const struct alert_pair *pair;
};

/* Orders items by their chosen pair, and those without one last. */
static int compare_choices(const void *x, const void *y)
{
    const struct item_choice *a = x, *b = y;
    if (a->pair != b->pair) {
        if (!a->pair || !b->pair)
            return a->pair ? -1 : 1;
        const int c = kap_sym_cmp(a->pair->tag, b->pair->tag);
        return c ? c : kap_str_cmp(a->pair->value, b->pair->value);
    }
    return compare_items(&a->item, &b->item);
}

struct rows {
    struct alert_row *v;
    size_t n;
};

static void add_row(struct rows *rows, struct alert_item *items, size_t n, const struct alert_pair *pair)
{
    rows->v[rows->n++] = (struct alert_row){ items, n, pair };
}

/* Adds the rows of one run. Items that choose the same pair become one row if there are enough of them, and each other
 * item gets its own row. */
static void fold_run(struct alert_item *items, size_t n, size_t set_id, struct rows *rows)
{
    KAP_AUTO_FREE struct item_choice *v = n >= ROW_ALERTS_MIN ? KAP_ARRAY(struct item_choice, n) : NULL;
    if (v) {
        count_pairs(items, n, set_id);
        for (size_t i = 0; i < n; i++)
            v[i] = (struct item_choice){ items[i], choose_pair(&items[i]) };
        qsort(v, n, sizeof *v, compare_choices);
    }
    for (size_t i = 0; v && i < n; i++)
        items[i] = v[i].item;
    for (size_t i = 0, end; i < n; i = end) {
        for (end = i + 1; v && v[i].pair && end < n && v[end].pair == v[i].pair; end++)
            continue;
        if (end - i >= ROW_ALERTS_MIN) {
            add_row(rows, &items[i], end - i, v[i].pair);
            continue;
        }
        for (size_t k = i; k < end; k++)
            add_row(rows, &items[k], 1, NULL);
    }
}

struct alert_row *alert_fold_items(struct alert_item *items, size_t n, struct kap_arena *arena, size_t *ret_n)
{
    struct rows rows = { .v = KAP_ARENA_ARRAY(arena, struct alert_row, n + 1) };
    find_pairs(items, n, arena);
    if (n)
        qsort(items, n, sizeof *items, compare_items);
    for (size_t i = 0, end; i < n; i = end) {
        for (end = i + 1; end < n && continues_run(&items[end - 1], &items[end]); end++)
            continue;
        fold_run(&items[i], end - i, i + 1, &rows);
    }
    *ret_n = rows.n;
    return rows.v;
}

/* --- Summarizing a row --- */

/* Orders pairs by their count, the highest first. */
static int compare_shared(const void *x, const void *y)
{
    const struct alert_shared_pair *a = x, *b = y;
    if (a->count != b->count)
        return a->count > b->count ? -1 : 1;
    const int c = kap_sym_cmp(a->tag, b->tag);
    return c ? c : kap_str_cmp(a->value, b->value);
}

/* Inserts a pair into the sorted array `v`, which keeps only the `max` most frequent ones. */
static void add_shared(struct alert_shared_pair *v, size_t *n, size_t max, const struct alert_pair *p)
{
    const struct alert_shared_pair s = { p->tag, p->value, p->count };
    size_t at = *n;
    while (at > 0 && compare_shared(&s, &v[at - 1]) < 0)
        at--;
    if (at == max)
        return;
    *n = KAP_MIN(*n + 1, max);
    memmove(&v[at + 1], &v[at], (*n - at - 1) * sizeof *v);
    v[at] = s;
}

/* The number of different values of each tag in a row. */
struct value_counts {
    struct {
        const struct kap_sym *tag;
        size_t values;
    } v[64];
    size_t n;
};

/* Returns whether the alert's event ID contains its value of this tag. */
static bool is_in_event_id(const struct kap_listed_alert *a, const struct kap_sym *tag)
{
    const struct kap_str *value = kap_tags_get(a->tags, tag);
    return value && value->n && memmem(a->id.p, a->id.n, value->p, value->n);
}

/* Breaks a tie between two tags with equally many values: returns whether `tag` is preferred to `other_tag`. The tag
 * whose value is in the event ID wins, since the alerts are named by it; otherwise the order of the names decides. */
static bool is_better_tag(const struct kap_listed_alert *a, const struct kap_sym *tag, const struct kap_sym *other_tag)
{
    const bool named = is_in_event_id(a, tag), other = is_in_event_id(a, other_tag);
    return named == other ? kap_sym_cmp(tag, other_tag) < 0 : named;
}

/* Counts one more value of a tag. Tags that do not fit into the array are ignored. */
static void count_value(struct value_counts *k, const struct kap_sym *tag)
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

void alert_fold_summarize(const struct alert_row *row, struct alert_fold_summary *ret)
{
    const size_t set_id = SIZE_MAX; /* No run of alert_fold_items() has this ID. */
    struct value_counts counts = { 0 };
    *ret = (struct alert_fold_summary){ .tag = row->pair->tag, .value = row->pair->value };
    count_pairs(row->items, row->n, set_id);
    for (size_t i = 0; i < row->n; i++) {
        ret->last_ns = KAP_MAX(ret->last_ns, row->items[i].alert->level_ns);
        for (struct alert_pair **p = row->items[i].pairs; *p; p++) {
            if ((*p)->set_id != set_id)
                continue; /* An earlier item had this pair, and reset its `set_id` below. */
            count_value(&counts, (*p)->tag);
            if ((*p)->count == row->n)
                add_shared(ret->all, &ret->nall, KAP_COUNT(ret->all), *p);
            else if ((*p)->count >= ROW_ALERTS_MIN)
                add_shared(ret->some, &ret->nsome, KAP_COUNT(ret->some), *p);
            (*p)->set_id = 0;
        }
    }
    for (size_t i = 0; i < counts.n; i++) {
        if (counts.v[i].values < 2 || counts.v[i].values < ret->nvalues ||
            (counts.v[i].values == ret->nvalues &&
             !is_better_tag(row->items[0].alert, counts.v[i].tag, ret->varying_tag)))
            continue;
        ret->varying_tag = counts.v[i].tag;
        ret->nvalues = counts.v[i].values;
    }
}

/* --- Keys of rows --- */

/* A key consists of the task, the level, the tag, its value and the second in which the row began. The parts are
 * separated by null bytes, and the whole is encoded in base64url. */
struct kap_str alert_fold_make_key(const struct alert_row *row, struct kap_arena *arena)
{
    const struct alert_item *first = &row->items[0];
    KAP_AUTO_BUF struct kap_buf b = { 0 }, key = { 0 };
    const struct kap_str parts[] = { first->alert->task, kap_str(kap_level_name(first->level)),
                                     kap_sym_str(row->pair->tag), row->pair->value };
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        kap_buf_add(&b, parts[i]);
        kap_buf_addc(&b, '\0');
    }
    kap_buf_addf(&b, "%lld", (long long)(first->alert->level_ns / KAP_S));
    kap_base64url(&key, kap_buf_str(&b));
    return kap_arena_str(arena, kap_buf_str(&key));
}

/* The maximum length of a key in bytes, and the number of its parts. */
enum { KEY_MAX = 16384, KEY_PARTS = 5 };

bool alert_fold_parse_key(struct kap_str key, struct kap_arena *arena, struct alert_fold_key *ret)
{
    struct kap_str parts[KEY_PARTS];
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    if (key.n > KEY_MAX || !kap_base64url_decode(&plain, key))
        return false;
    struct kap_str rest = kap_arena_str(arena, kap_buf_str(&plain));
    for (int i = 0; i < KEY_PARTS; i++) {
        const char *end = i + 1 < KEY_PARTS ? memchr(rest.p, '\0', rest.n) : rest.p + rest.n;
        if (!end)
            return false;
        parts[i] = kap_strn(rest.p, (size_t)(end - rest.p));
        if (i + 1 < KEY_PARTS)
            rest = kap_strn(end + 1, rest.n - parts[i].n - 1);
    }
    *ret = (struct alert_fold_key){
        .task = parts[0], .level = parts[1], .tag = kap_sym_find(parts[2]), .value = parts[3]
    };
    /* The key comes from a client, and its second is later converted to nanoseconds. */
    return kap_str_to_i64(parts[KEY_PARTS - 1], &ret->began_s) && ret->began_s >= INT64_MIN / KAP_S &&
           ret->began_s <= INT64_MAX / KAP_S;
}

bool alert_fold_key_matches(const struct alert_fold_key *key, const struct kap_listed_alert *a)
{
    const struct kap_str *value = key->tag ? kap_tags_get(a->tags, key->tag) : NULL;
    return value && kap_str_eq(*value, key->value) && kap_str_eq(a->task, key->task);
}

/* Orders items by the time when they reached their level, the earliest first. */
static int compare_level_times(const void *x, const void *y)
{
    const struct alert_item *a = x, *b = y;
    const int c = cmp_i64(a->alert->level_ns, b->alert->level_ns);
    return c ? c : kap_str_cmp(a->alert->id, b->alert->id);
}

/* Returns whether the item has the key's task, tag value and level. */
static bool item_matches_key(const struct alert_fold_key *key, const struct alert_item *it)
{
    return alert_fold_key_matches(key, it->alert) && kap_str_is(key->level, kap_level_name(it->level));
}

static enum kap_status read_key(struct kap_str key, struct kap_arena *arena, struct alert_fold_key *ret,
                                struct kap_error *err)
{
    return alert_fold_parse_key(key, arena, ret)
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "fold: \"true\", \"false\" or the key of a folded row");
}

enum kap_status alert_fold_keep_matching(struct kap_str key, struct alert_item *items, size_t *n,
                                         struct kap_arena *arena, struct kap_error *err)
{
    struct alert_fold_key parsed;
    KAP_TRY(read_key(key, arena, &parsed, err));
    size_t nkept = 0, from = 0, to;
    for (size_t i = 0; i < *n; i++)
        if (item_matches_key(&parsed, &items[i]))
            items[nkept++] = items[i];
    qsort(items, nkept, sizeof *items, compare_level_times);
    for (; from < nkept; from = to) { /* Find the run that has an alert which began near the key's time. */
        bool is_wanted_run = false;
        for (to = from;
             to < nkept && (to == from || are_near(items[to].alert->level_ns, items[to - 1].alert->level_ns)); to++)
            is_wanted_run |= are_near(items[to].alert->level_ns, parsed.began_s * KAP_S);
        if (is_wanted_run) {
            memmove(items, &items[from], (to - from) * sizeof *items);
            *n = to - from;
            return KAP_OK;
        }
    }
    *n = 0;
    return KAP_OK;
}

/* Returns whether this is the folded row that the key names. */
static bool row_matches_key(const struct alert_fold_key *key, const struct alert_row *row)
{
    bool is_near = false;
    if (!row->pair || row->pair->tag != key->tag || !item_matches_key(key, &row->items[0]))
        return false;
    for (size_t i = 0; i < row->n && !is_near; i++)
        is_near = are_near(row->items[i].alert->level_ns, key->began_s * KAP_S);
    return is_near;
}

enum kap_status alert_fold_keep_row(struct kap_str key, struct alert_item *items, size_t *n, struct kap_arena *arena,
                                    struct kap_error *err)
{
    struct alert_fold_key parsed;
    size_t nrows, nkept = 0;
    KAP_TRY(read_key(key, arena, &parsed, err));
    const struct alert_row *rows = alert_fold_items(items, *n, arena, &nrows);
    for (size_t i = 0; i < nrows; i++) {
        if (row_matches_key(&parsed, &rows[i])) {
            memmove(items, rows[i].items, rows[i].n * sizeof *items);
            *n = rows[i].n;
            return KAP_OK;
        }
    }
    /* Too few alerts are left for a folded row, so search among those that are shown singly. */
    for (size_t i = 0; i < nrows; i++)
        if (rows[i].n == 1)
            items[nkept++] = rows[i].items[0];
    *n = nkept;
    return alert_fold_keep_matching(key, items, n, arena, err);
}
