/* Implements the helpers for node types that util.h describes. Several error texts match those of Kapacitor 1.5.7,
 * which is why they contain Go type names. */
#include "stream/runtime/util.h"
#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "stream/runtime/services.h"
#include "stream/runtime/failing_hosts.h"

void kap_field_buf_done(struct kap_field_buf *b)
{
    kap_free(b->v);
    *b = (struct kap_field_buf){ 0 };
}

void kap_field_buf_copy(struct kap_field_buf *b, const struct kap_field *v, uint32_t n)
{
    KAP_GROW(b->v, b->cap, n);
    if (n)
        memcpy(b->v, v, n * sizeof *v);
    b->n = n;
}

void kap_field_buf_add(struct kap_field_buf *b, const struct kap_sym *key, struct kap_value v)
{
    KAP_GROW(b->v, b->cap, b->n + 1);
    b->v[b->n++] = (struct kap_field){ .key = key, .v = v };
}

void kap_field_buf_set(struct kap_field_buf *b, const struct kap_sym *key, struct kap_value v)
{
    for (uint32_t i = 0; i < b->n; i++) {
        if (b->v[i].key == key) {
            b->v[i].v = v;
            return;
        }
    }
    kap_field_buf_add(b, key, v);
}

bool kap_field_buf_del(struct kap_field_buf *b, const struct kap_sym *key)
{
    for (uint32_t i = 0; i < b->n; i++) {
        if (b->v[i].key == key) {
            memmove(b->v + i, b->v + i + 1, (b->n - i - 1) * sizeof *b->v);
            b->n--;
            return true;
        }
    }
    return false;
}

const struct kap_value *kap_field_buf_get(const struct kap_field_buf *b, const struct kap_sym *key)
{
    for (uint32_t i = 0; i < b->n; i++)
        if (b->v[i].key == key)
            return &b->v[i].v;
    return NULL;
}

void kap_tag_buf_done(struct kap_tag_buf *b)
{
    kap_free(b->v);
    *b = (struct kap_tag_buf){ 0 };
}

void kap_tag_buf_copy(struct kap_tag_buf *b, const struct kap_tags *t)
{
    KAP_GROW(b->v, b->cap, t->n);
    if (t->n)
        memcpy(b->v, t->v, t->n * sizeof *t->v);
    b->n = t->n;
}

void kap_tag_buf_set(struct kap_tag_buf *b, const struct kap_sym *key, struct kap_str v)
{
    for (uint32_t i = 0; i < b->n; i++) {
        if (b->v[i].key == key) {
            b->v[i].val = v;
            return;
        }
    }
    KAP_GROW(b->v, b->cap, b->n + 1);
    b->v[b->n++] = (struct kap_tag){ .key = key, .val = v };
}

bool kap_tag_buf_del(struct kap_tag_buf *b, const struct kap_sym *key)
{
    for (uint32_t i = 0; i < b->n; i++) {
        if (b->v[i].key == key) {
            memmove(b->v + i, b->v + i + 1, (b->n - i - 1) * sizeof *b->v);
            b->n--;
            return true;
        }
    }
    return false;
}

const struct kap_tags *kap_tag_buf_tags(const struct kap_tag_buf *b)
{
    return kap_tags_new(b->v, b->n);
}

bool kap_syms_has(const struct kap_sym *const *v, size_t n, const struct kap_sym *key)
{
    for (size_t i = 0; i < n; i++)
        if (v[i] == key)
            return true;
    return false;
}

struct kap_keyed_value *kap_keyed_set(struct kap_keyed_values *p, struct kap_arena *arena, struct kap_str name,
                                      struct kap_value v)
{
    if (v.type == KAP_STRING)
        v.s = kap_arena_str(arena, v.s);
    const size_t at = kap_names_add(&p->names, arena, name);
    if (at == p->n) {
        p->v = KAP_ARENA_GROW(arena, p->v, p->n);
        p->v[p->n++].key = kap_sym(name);
    }
    p->v[at].v = v;
    return &p->v[at];
}

enum kap_status kap_keyed_set_string(struct kap_keyed_values *p, struct kap_arena *arena, const struct kap_arg *args,
                                     size_t nargs, const char *method, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, method, err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_STRING, method, err));
    if (nargs != 2)
        return kap_fail(err, KAP_EINVAL, "%s expects a name and a value", method);
    kap_keyed_set(p, arena, args[0].value.s, args[1].value);
    return KAP_OK;
}

enum kap_status kap_keyed_set_any(struct kap_keyed_values *p, struct kap_arena *arena, const struct kap_arg *args,
                                  size_t nargs, const char *method, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, method, err));
    if (nargs != 2)
        return kap_fail(err, KAP_EINVAL, "%s expects a name and a value", method);
    const struct kap_value v = args[1].kind == KAP_ARG_VALUE ? args[1].value : (struct kap_value){ 0 };
    kap_keyed_set(p, arena, args[0].value.s, v)->type_name = kap_arg_go_type(arena, &args[1]);
    return KAP_OK;
}

enum kap_status kap_keyed_check_fields(const struct kap_keyed_values *p, struct kap_error *err)
{
    for (size_t i = 0; i < p->n; i++) {
        const enum kap_type t = p->v[i].v.type;
        if (t != KAP_FLOAT && t != KAP_INT && t != KAP_STRING && t != KAP_BOOL)
            return kap_fail(
                err, KAP_EINVAL,
                "unsupported type %s for field \"%s\", field default values must be float,int,string or bool",
                p->v[i].type_name, p->v[i].key->s);
    }
    return KAP_OK;
}

static bool contains_string(struct kap_strings s, struct kap_str name)
{
    for (size_t i = 0; i < s.n; i++)
        if (kap_str_eq(s.v[i], name))
            return true;
    return false;
}

enum kap_status kap_group_by_set(struct kap_group_by *g, struct kap_arena *arena, const struct kap_arg *args,
                                 size_t nargs, struct kap_error *err)
{
    struct kap_strings names = { .v = KAP_ARENA_ARRAY(arena, struct kap_str, nargs ? nargs : 1) };
    bool star = false;
    g->invalid_type = NULL;
    for (size_t i = 0; i < nargs && !g->invalid_type; i++) {
        if (args[i].kind == KAP_ARG_STAR)
            star = true;
        else if (args[i].kind == KAP_ARG_VALUE && args[i].value.type == KAP_STRING)
            names.v[names.n++] = kap_arena_str(arena, args[i].value.s);
        else
            g->invalid_type = kap_arg_go_type(arena, &args[i]);
    }
    g->names = names;
    g->has_star = star;
    g->nargs = nargs;
    return KAP_OK;
}

enum kap_status kap_group_by_check(const struct kap_group_by *g, struct kap_error *err)
{
    for (size_t i = 0; i < g->names.n; i++)
        if (g->names.v[i].n == 0)
            return kap_fail(err, KAP_EINVAL, "dimensions cannot not be the empty string");
    if (g->invalid_type)
        return kap_fail(err, KAP_EINVAL, "invalid dimension object of type %s", g->invalid_type);
    if (g->has_star && g->nargs > 1)
        return kap_fail(err, KAP_EINVAL, "cannot group by both '*' and named dimensions.");
    if (!g->has_star && g->exclude.n)
        return kap_fail(err, KAP_EINVAL, "exclude requires '*'");
    return KAP_OK;
}

static int compare_syms(const void *a, const void *b)
{
    return kap_sym_cmp(*(const struct kap_sym *const *)a, *(const struct kap_sym *const *)b);
}

void kap_grouper_open(struct kap_grouper *g, const struct kap_group_by *by)
{
    *g = (struct kap_grouper){ .has_star = by->has_star };
    g->dims.by_name = by->by_name;
    g->dims.names = KAP_ARRAY(const struct kap_sym *, by->names.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < by->names.n; i++)
        if (!contains_string(by->exclude, by->names.v[i]))
            g->dims.names[n++] = kap_sym(by->names.v[i]);
    qsort(g->dims.names, n, sizeof *g->dims.names, compare_syms);
    for (size_t i = 0; i < n; i++) /* Remove duplicates. */
        if (i == 0 || g->dims.names[i] != g->dims.names[i - 1])
            g->dims.names[g->dims.n++] = g->dims.names[i];
    g->exclude = KAP_ARRAY(const struct kap_sym *, by->exclude.n + 1);
    for (size_t i = 0; i < by->exclude.n; i++)
        g->exclude[g->nexclude++] = kap_sym(by->exclude.v[i]);
}

void kap_grouper_close(struct kap_grouper *g)
{
    kap_free(g->dims.names);
    kap_free(g->exclude);
    kap_free(g->scratch);
    *g = (struct kap_grouper){ 0 };
}

struct kap_dims kap_grouper_dims(struct kap_grouper *g, const struct kap_tags *tags)
{
    if (!g->has_star)
        return g->dims;
    KAP_GROW(g->scratch, g->cap, tags->n);
    struct kap_dims d = { .by_name = g->dims.by_name, .names = g->scratch };
    for (uint32_t i = 0; i < tags->n; i++) /* A tag set is sorted, so the dimensions are too. */
        if (!kap_syms_has(g->exclude, g->nexclude, tags->v[i].key))
            g->scratch[d.n++] = tags->v[i].key;
    return d;
}

struct kap_group *kap_regroup(struct kap_node *n, const struct kap_group *g, const struct kap_sym *name,
                              const struct kap_tags *tags)
{
    return kap_groups_get(kap_node_groups(n), g->dims, name, tags);
}

struct kap_group *kap_batch_regroup(struct kap_node *n, const struct kap_group *g, const struct kap_sym *name,
                                    const struct kap_tags *tags)
{
    struct kap_dims d = { .by_name = g->dims->by_name, .n = tags->n };
    d.names = KAP_ARRAY(const struct kap_sym *, tags->n + 1);
    for (uint32_t i = 0; i < tags->n; i++)
        d.names[i] = tags->v[i].key;
    struct kap_group *ret = kap_groups_get(kap_node_groups(n), &d, name, tags);
    kap_free(d.names);
    return ret;
}

struct kap_group *kap_group_renamed(struct kap_node *n, struct kap_group *g, const struct kap_sym *name)
{
    if (!g->dims->by_name || !name || g->dims->name == name)
        return kap_group_ref(g);
    return kap_groups_get(kap_node_groups(n), g->dims, name, g->tags);
}

enum kap_status kap_node_predicate(struct kap_node *n, struct kap_lambda *l, struct kap_lambda_state *s,
                                   const struct kap_point *p, bool *ret, struct kap_error *err)
{
    struct kap_lambda_env env = kap_lambda_env_point(p);
    env.clock = kap_node_services(n)->clock;
    env.scratch = kap_node_scratch(n);
    KAP_TRY(kap_lambda_eval_bool(l, s, &env, ret, err));
    kap_failing_hosts_note_success(n, p->group);
    return KAP_OK;
}

enum kap_status kap_args_strings(struct kap_strings *out, struct kap_arena *arena, const struct kap_arg *args,
                                 size_t nargs, const char *method, struct kap_error *err)
{
    struct kap_strings s = { .v = KAP_ARENA_ARRAY(arena, struct kap_str, nargs ? nargs : 1) };
    for (size_t i = 0; i < nargs; i++) {
        KAP_TRY(kap_arg_check(args, nargs, i, KAP_STRING, method, err));
        s.v[s.n++] = kap_arena_str(arena, args[i].value.s);
    }
    *out = s;
    return KAP_OK;
}

enum kap_status kap_arg_check(const struct kap_arg *args, size_t nargs, size_t i, enum kap_type type,
                              const char *method, struct kap_error *err)
{
    if (i >= nargs)
        return kap_fail(err, KAP_EINVAL, "%s: missing argument %zu, want a %s", method, i + 1, kap_type_name(type));
    if (args[i].kind == KAP_ARG_VALUE && args[i].value.type == type)
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "%s: argument %zu must be a %s, got %s", method, i + 1, kap_type_name(type),
                    args[i].kind == KAP_ARG_VALUE    ? kap_type_name(args[i].value.type)
                    : args[i].kind == KAP_ARG_LAMBDA ? "lambda"
                    : args[i].kind == KAP_ARG_NODE   ? "node"
                    : args[i].kind == KAP_ARG_STAR   ? "*"
                    : args[i].kind == KAP_ARG_LIST   ? "list"
                                                     : "field reference");
}

const char *kap_go_type(enum kap_type t)
{
    switch (t) {
    case KAP_FLOAT: return "float64";
    case KAP_INT: return "int64";
    case KAP_STRING: return "string";
    case KAP_BOOL: return "bool";
    case KAP_TIME: return "time.Time";
    case KAP_DURATION: return "time.Duration";
    case KAP_REGEX: return "*regexp.Regexp";
    case KAP_MISSING: break;
    }
    return "<nil>";
}

const char *kap_arg_go_type(struct kap_arena *arena, const struct kap_arg *a)
{
    switch (a->kind) {
    case KAP_ARG_VALUE: return kap_go_type(a->value.type);
    case KAP_ARG_LAMBDA: return "*ast.LambdaNode";
    case KAP_ARG_STAR: return "*ast.StarNode";
    case KAP_ARG_LIST: return "[]interface {}";
    case KAP_ARG_FIELD: return "*ast.ReferenceNode";
    case KAP_ARG_TIME: return "kapacitor.TimeDimension";
    case KAP_ARG_NODE: break;
    }
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    kap_graph_add_type_name(&shown, a->node->type);
    return kap_arena_str(arena, kap_buf_str(&shown)).p;
}

/* Merges the sorted runs v[0..half) and v[half..n) in place, using `tmp`. Of equal items, those of the first run come
 * first. */
static void merge_runs(char *v, size_t half, size_t n, size_t size, char *tmp, int (*cmp)(const void *a, const void *b))
{
    size_t i = 0, j = half, k = 0;
    while (i < half && j < n) {
        const bool takes_right = cmp(v + j * size, v + i * size) < 0;
        memcpy(tmp + k++ * size, v + (takes_right ? j++ : i++) * size, size);
    }
    memcpy(tmp + k * size, v + i * size, (half - i) * size);
    memcpy(v, tmp, (k + half - i) * size); /* The rest of the right half is already in its final place. */
}

void kap_sort_stable(void *v, size_t n, size_t size, int (*cmp)(const void *a, const void *b))
{
    char *tmp = kap_alloc(n * size + 1);
    for (size_t width = 1; width < n; width *= 2)
        for (size_t at = 0; at + width < n; at += 2 * width)
            merge_runs((char *)v + at * size, width, KAP_MIN(2 * width, n - at), size, tmp, cmp);
    kap_free(tmp);
}

bool kap_node_is_far_ahead(const struct kap_node *n, int64_t time_ns)
{
    const int64_t now_ns = kap_node_now(n);
    return time_ns > now_ns && (uint64_t)time_ns - (uint64_t)now_ns > KAP_AHEAD_NS;
}

void kap_progress_groups(struct kap_node *n, void *state, void *gs, const struct kap_progress *p,
                         void (*pass_time)(struct kap_node *n, void *state, void *gs, struct kap_group *g,
                                           int64_t time_ns))
{
    struct kap_group *g;
    void *v;
    if (gs)
        pass_time(n, state, gs, p->group, p->time_ns);
    for (uint32_t i = 0; !p->group && kap_node_next_group(n, &i, &g, &v);)
        pass_time(n, state, kap_node_group_state(n, g), g, p->time_ns);
}

static int compare_point_times(const void *a, const void *b)
{
    const struct kap_point *x = *(struct kap_point *const *)a, *y = *(struct kap_point *const *)b;
    return x->time_ns < y->time_ns ? -1 : x->time_ns > y->time_ns;
}

void kap_batch_sort(struct kap_batch *b)
{
    bool sorted = true;
    for (size_t i = 1; i < b->n && sorted; i++)
        sorted = b->points[i - 1]->time_ns <= b->points[i]->time_ns;
    if (!sorted)
        kap_sort_stable(b->points, b->n, sizeof *b->points, compare_point_times);
}

char *kap_basic_auth(struct kap_str user, struct kap_str password)
{
    KAP_AUTO_FREE char *plain = kap_asprintf("%.*s:%.*s", KAP_STR_ARG(user), KAP_STR_ARG(password));
    struct kap_buf header = { 0 };
    kap_buf_adds(&header, "Basic ");
    kap_base64(&header, kap_str(plain));
    return kap_buf_take(&header);
}
