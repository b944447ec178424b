/* Remembers which columns (field names with their types) each parent of an outer join has sent in each group. When a
 * parent has no point for some time, the join fills in these columns. Most groups have the same columns, so groups
 * share *lists* of them, and refer to a list by its *number*. That is its index plus 1, and 0 means no list. Lists
 * never change: a group with a new column switches to another list. The exported functions are documented in
 * join_impl.h. */
#include "stream/nodes/join/join_impl.h"

#include "base/memory/mem.h"

/* A list of columns. */
struct list {
    struct join_column *v; /* The columns, or NULL if this slot is free. */
    size_t n, cap;
    size_t users; /* Number of groups that use the list. */
};

/* All lists of a join node. */
struct join_columns {
    size_t nparents;
    /* While a snapshot is loaded: maps the address of a group to its struct loaded_group. May be NULL. */
    struct kap_map *loaded;
    /* The lists of each parent. */
    struct lists {
        struct list *v;
        size_t n, cap;
    } by_parent[];
};

struct join_columns *join_columns_new(size_t nparents)
{
    struct join_columns *c = kap_calloc(1, sizeof *c + nparents * sizeof *c->by_parent);
    c->nparents = nparents;
    return c;
}

/* Charges the memory of a list to the node, or gives it back if `sign` is -1. */
static void charge_list(struct kap_node *n, const struct list *l, int sign)
{
    kap_node_charge(n, sign * (int64_t)(l->cap * sizeof *l->v));
}

static void free_list(struct kap_node *n, struct list *l)
{
    charge_list(n, l, -1);
    kap_free(l->v);
    *l = (struct list){ 0 };
}

void join_columns_release(struct kap_node *n, struct join_columns *c, size_t parent, uint16_t *number)
{
    if (*number && --c->by_parent[parent].v[*number - 1].users == 0)
        free_list(n, &c->by_parent[parent].v[*number - 1]);
    *number = 0;
}

const struct join_column *join_columns_get(const struct join_columns *c, size_t parent, uint16_t number, size_t *n)
{
    *n = number ? c->by_parent[parent].v[number - 1].n : 0;
    return number ? c->by_parent[parent].v[number - 1].v : NULL;
}

/* --- Adding the columns of a point --- */

/* Returns the type of a column after a value of `type`. A float column stays one when an integer arrives, because some
 * clients write 5.0 as 5. */
static enum kap_type merge_type(enum kap_type old, enum kap_type type)
{
    return type == KAP_MISSING || (type == KAP_INT && old == KAP_FLOAT) ? old : type;
}

/* Returns the column of a field, or NULL. The index `likely` is tried first. */
static struct join_column *find_column(const struct list *l, const struct kap_field *f, size_t likely)
{
    if (likely < l->n && l->v[likely].field == f->key)
        return &l->v[likely];
    for (size_t i = 0; i < l->n; i++)
        if (l->v[i].field == f->key)
            return &l->v[i];
    return NULL;
}

/* Returns true if the point would neither add a column to the list nor change the type of one. */
static bool covers_point(const struct list *l, const struct kap_point *p)
{
    for (uint32_t i = 0; i < p->nfields; i++) {
        const struct join_column *c = find_column(l, &p->fields[i], i);
        if (c ? merge_type(c->type, p->fields[i].v.type) != c->type : p->fields[i].v.type != KAP_MISSING)
            return false;
    }
    return true;
}

/* Returns a new list with the columns of `l` and those of the point. */
static struct list extend_list(const struct list *l, const struct kap_point *p)
{
    struct list all = { KAP_ARRAY(struct join_column, l->n + p->nfields), .n = l->n, .cap = l->n + p->nfields };
    if (l->n)
        memcpy(all.v, l->v, l->n * sizeof *l->v);
    for (uint32_t i = 0; i < p->nfields; i++) {
        struct join_column *c = find_column(&all, &p->fields[i], i);
        if (c)
            c->type = merge_type(c->type, p->fields[i].v.type);
        else if (p->fields[i].v.type != KAP_MISSING)
            all.v[all.n++] = (struct join_column){ p->fields[i].key, p->fields[i].v.type };
    }
    return all;
}

static bool is_same(const struct list *a, const struct list *b)
{
    bool same = a->n == b->n;
    for (size_t i = 0; same && i < a->n; i++)
        same = a->v[i].field == b->v[i].field && a->v[i].type == b->v[i].type;
    return same;
}

/* Takes over the list `all`, and returns its number, or that of an equal list that exists already. Returns 0 if it is
 * empty or there are too many lists. */
static uint16_t intern_list(struct kap_node *n, struct lists *lists, struct list all)
{
    size_t free_index = lists->n;
    for (size_t i = 0; i < lists->n; i++)
        if (!lists->v[i].v) {
            free_index = KAP_MIN(free_index, i);
        } else if (is_same(&lists->v[i], &all)) {
            kap_free(all.v);
            return (uint16_t)(i + 1);
        }
    if (all.n == 0 || free_index == UINT16_MAX) {
        kap_free(all.v);
        return 0;
    }
    if (free_index == lists->n) {
        KAP_GROW(lists->v, lists->cap, lists->n + 1);
        lists->n++;
    }
    lists->v[free_index] = all;
    charge_list(n, &all, 1);
    return (uint16_t)(free_index + 1);
}

/* Switches a group from the list *number to the list `with`, unless that is 0. */
static void switch_list(struct kap_node *n, struct join_columns *c, size_t parent, uint16_t *number, uint16_t with)
{
    if (!with)
        return;
    c->by_parent[parent].v[with - 1].users++;
    join_columns_release(n, c, parent, number);
    *number = with;
}

void join_columns_add(struct kap_node *n, struct join_columns *c, size_t parent, uint16_t *number,
                      const struct kap_point *p)
{
    static const struct list none = { 0 };
    struct lists *lists = &c->by_parent[parent];
    const struct list *l = *number ? &lists->v[*number - 1] : &none;
    if (!covers_point(l, p))
        switch_list(n, c, parent, number, intern_list(n, lists, extend_list(l, p)));
}

/* --- Snapshots --- */

/* The lists are saved in the form of a group of on() with this measurement. Each list is a point that waits there, with
 * one field for each column. No real point ever matches the group. The last field of the point, USERS_FIELD, has the
 * groups that use the list. Old snapshots lack that field, and have the numbers of the lists in the upper bits of each
 * group's bytes of enum kap_group_status. */
#define COLUMNS_GROUP "\1columns"
#define USERS_FIELD "\1groups"

/* The lists of a group whose own state is not loaded yet. They already count as used. */
struct loaded_group {
    struct kap_group *group;
    uint16_t numbers[]; /* By parent: the number of the list. */
};

/* Returns the bytes of the pointer *g as a map key. */
static struct kap_str make_key(struct kap_group *const *g)
{
    return kap_strn((const char *)g, sizeof *g);
}

static void free_loaded(struct kap_node *n, struct join_columns *c, struct loaded_group *l)
{
    for (size_t i = 0; i < c->nparents; i++)
        join_columns_release(n, c, i, &l->numbers[i]);
    kap_group_unref(kap_node_groups(n), l->group);
    kap_free(l);
}

void join_columns_free(struct kap_node *n, struct join_columns *c)
{
    void *l;
    if (!c)
        return;
    for (size_t i = 0; c->loaded && kap_map_next(c->loaded, &i, NULL, &l);)
        free_loaded(n, c, l);
    kap_map_free(c->loaded);
    for (size_t i = 0; i < c->nparents; i++) {
        for (size_t k = 0; k < c->by_parent[i].n; k++)
            free_list(n, &c->by_parent[i].v[k]);
        kap_free(c->by_parent[i].v);
    }
    kap_free(c);
}

size_t join_columns_count_groups(const struct join_columns *c)
{
    for (size_t i = 0; c && i < c->nparents; i++)
        for (size_t k = 0; k < c->by_parent[i].n; k++)
            if (c->by_parent[i].v[k].users)
                return 1;
    return 0;
}

/* Writes one list as a queued point of the group `g`. `users` has the encoded groups that use the list. */
static void save_list(struct kap_snap *w, size_t parent, const struct list *l, struct kap_str users,
                      struct kap_group *g)
{
    struct kap_field *fields = KAP_ARRAY(struct kap_field, l->n + 1);
    for (size_t i = 0; i < l->n; i++)
        fields[i] = (struct kap_field){ l->v[i].field, { .type = l->v[i].type } };
    fields[l->n] = (struct kap_field){ kap_sym_c(USERS_FIELD), { .type = KAP_STRING, .s = users } };
    struct kap_point p = { .db = kap_sym_empty,
                           .rp = kap_sym_empty,
                           .name = g->dims->name,
                           .tags = g->tags,
                           .group = g,
                           .nfields = (uint32_t)l->n + 1,
                           .fields = fields };
    kap_snap_i64(w, (int64_t)parent);
    kap_snap_byte(w, false);
    kap_snap_message(w, &(struct kap_message){ .kind = KAP_MESSAGE_POINT, .point = &p });
    kap_free(fields);
}

/* Returns an array with one buffer for each list of a parent, which has the encoded groups that use the list. The
 * caller frees the buffers and the array. */
static struct kap_buf *encode_users(struct kap_node *n, const struct join_columns *c, size_t parent)
{
    struct kap_buf *users = KAP_ARRAY(struct kap_buf, c->by_parent[parent].n + 1);
    struct kap_group *kg;
    void *g;
    for (uint32_t i = 0; kap_node_next_group(n, &i, &kg, &g);) {
        const uint16_t number = ((const struct group *)g)->columns[parent];
        if (!number)
            continue;
        struct kap_buf *b = &users[number - 1];
        struct kap_snap w = { .out = b };
        if (b->n == 0)
            w = kap_snap_writer(b, 1);
        kap_snap_group(&w, kg);
    }
    return users;
}

static void save_lists(struct kap_node *n, const struct join_columns *c, size_t parent, struct kap_group *g,
                       struct kap_snap *w)
{
    struct kap_buf *users = encode_users(n, c, parent);
    for (size_t k = 0; k < c->by_parent[parent].n; k++) {
        if (c->by_parent[parent].v[k].users)
            save_list(w, parent, &c->by_parent[parent].v[k], kap_buf_str(&users[k]), g);
        kap_buf_done(&users[k]);
    }
    kap_free(users);
}

void join_columns_save(struct kap_node *n, const struct join_columns *c, struct kap_snap *w)
{
    struct kap_group *g = kap_groups_get(kap_node_groups(n), &(struct kap_dims){ .by_name = true },
                                         kap_sym_c(COLUMNS_GROUP), kap_tags_empty);
    size_t lists = 0;
    kap_snap_group(w, g);
    for (size_t i = 0; i < c->nparents; i++) {
        kap_snap_i64(w, JOIN_NEVER);
        for (size_t k = 0; k < c->by_parent[i].n; k++)
            lists += c->by_parent[i].v[k].users != 0;
    }
    kap_snap_u64(w, lists);
    for (size_t i = 0; i < c->nparents; i++)
        save_lists(n, c, i, g, w);
    kap_snap_u64(w, 0);
    kap_group_unref(kap_node_groups(n), g);
}

/* Returns the entry of a group in `c->loaded`, and creates it if it is new. */
static struct loaded_group *get_loaded_group(struct join_columns *c, struct kap_group *g)
{
    if (!c->loaded)
        c->loaded = kap_map_new();
    struct loaded_group *l = kap_map_get(c->loaded, make_key(&g));
    if (l)
        return l;
    l = kap_calloc(1, sizeof *l + c->nparents * sizeof *l->numbers);
    l->group = kap_group_ref(g);
    kap_map_put(c->loaded, make_key(&g), l);
    return l;
}

/* Restores a list from the point that save_list() wrote, and records which groups use it. */
static void load_list(struct kap_node *n, struct join_columns *c, size_t parent, const struct kap_point *saved)
{
    static const struct list none = { 0 };
    struct kap_point p = *saved;
    const struct kap_field *last = p.nfields ? &p.fields[p.nfields - 1] : NULL;
    const bool has_users = last && last->key == kap_sym_c(USERS_FIELD) && last->v.type == KAP_STRING;
    struct kap_snap r;
    struct kap_error err;
    p.nfields -= has_users;
    const uint16_t number = intern_list(n, &c->by_parent[parent], extend_list(&none, &p));
    if (!has_users || !number || kap_snap_reader(&r, last->v.s, 1, &err) != KAP_OK)
        return;
    while (r.in.n && !r.bad) {
        struct kap_group *g = kap_snap_get_group(&r, kap_node_groups(n));
        if (!g)
            return;
        switch_list(n, c, parent, &get_loaded_group(c, g)->numbers[parent], number);
        kap_group_unref(kap_node_groups(n), g);
    }
}

bool join_columns_load(struct kap_node *n, struct join_columns *c, const struct on_group *o)
{
    if (!o->group->dims->name || !kap_str_is(kap_sym_str(o->group->dims->name), COLUMNS_GROUP))
        return false;
    for (size_t i = 0; c && i < o->coarse.n; i++)
        if (o->coarse.v[i].m.kind == KAP_MESSAGE_POINT)
            load_list(n, c, (size_t)o->coarse.v[i].src, o->coarse.v[i].m.point);
    return true;
}

void join_columns_load_group(struct kap_node *n, struct join_columns *c, struct kap_group *kg, struct group *g,
                             const uint8_t *stays)
{
    struct loaded_group *l = c && c->loaded ? kap_map_del(c->loaded, make_key(&kg)) : NULL;
    for (size_t i = 0; c && i < c->nparents; i++) {
        const unsigned number = l ? l->numbers[i] : stays[i] >> JOIN_STAY_BITS;
        if (number <= c->by_parent[i].n && (!number || c->by_parent[i].v[number - 1].v))
            switch_list(n, c, i, &g->columns[i], (uint16_t)number);
    }
    if (l)
        free_loaded(n, c, l);
}
