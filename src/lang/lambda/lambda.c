/* Creates lambda expressions and their states, and evaluates them for single points (lambda.h). An evaluation looks up
 * the value of each referenced field or tag, selects the code that is specialised for the types of these values (a
 * "spec"), and runs it. A few specs are cached. internal.h explains the data structures, and declares
 * kap_lambda_select_spec(), which finds or generates the spec for the current types. */
#include "lang/lambda/lambda.h"
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "lang/lambda/input_types.h"
#include "lang/lambda/internal.h"
#include <math.h>

/* Version of the format of struct saved_state. */
#define STATE_VERSION 1
/* The fixed seed of rand(). */
#define STATE_SEED 0x6b6170

/* --- Compiling and freeing --- */

/* Returns true if the tree `e`, which is at level `depth`, extends below level KAP_LAMBDA_DEPTH. */
static bool is_too_deep(const struct kap_expr *e, int depth)
{
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return e && depth > KAP_LAMBDA_DEPTH;
    if (depth > KAP_LAMBDA_DEPTH || is_too_deep(e->left, depth + 1) || is_too_deep(e->right, depth + 1))
        return true;
    for (size_t i = 0; i < e->nargs; i++)
        if (is_too_deep(e->args[i], depth + 1))
            return true;
    return false;
}

/* Returns a hash of the expression's text, by which a saved state is matched to its expression. */
static uint64_t hash_expr(const struct kap_expr *e)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_expr_format(&text, e);
    return kap_str_hash(kap_buf_str(&text));
}

static enum kap_status compile(const struct kap_expr *e, bool copy, const struct kap_lambda_extra *extra,
                               struct kap_lambda **ret, struct kap_error *err)
{
    if (is_too_deep(e, 0))
        return kap_fail(err, KAP_ELIMIT, "expression nests deeper than %d levels", KAP_LAMBDA_DEPTH);
    struct kap_lambda *l = KAP_NEW(struct kap_lambda);
    l->arena = kap_arena_new_small();
    l->expr = copy ? kap_expr_copy(l->arena, e) : e;
    l->extra = extra;
    l->pure = true;
    l->spec = l->specs;
    l->hash = hash_expr(l->expr);
    const enum kap_status status = kap_lambda_check(l, err);
    if (status != KAP_OK) {
        kap_lambda_free(l);
        return status;
    }
    *ret = l;
    return KAP_OK;
}

enum kap_status kap_lambda_new(const struct kap_expr *e, const struct kap_lambda_extra *extra, struct kap_lambda **ret,
                               struct kap_error *err)
{
    return compile(e, true, extra, ret, err);
}

enum kap_status kap_lambda_borrow(const struct kap_expr *e, const struct kap_lambda_extra *extra,
                                  struct kap_lambda **ret, struct kap_error *err)
{
    return compile(e, false, extra, ret, err);
}

void kap_lambda_free(struct kap_lambda *l)
{
    if (!l)
        return;
    /* Only constants hold references to regexes. If compiling failed, `names` is NULL and all values are constants. */
    for (size_t i = l->names ? l->nrefs : 0; i < l->nvalues; i++)
        if (l->values[i].type == KAP_REGEX)
            kap_regex_unref(l->values[i].re);
    for (size_t i = 0; i < KAP_LAMBDA_SPECS; i++) {
        kap_arena_free(l->specs[i].arena);
        kap_free(l->specs[i].types);
    }
    kap_free(l->refs);
    kap_free(l->values);
    kap_arena_free(l->arena);
    kap_free(l);
}

const struct kap_expr *kap_lambda_expr(const struct kap_lambda *l)
{
    return l->expr;
}

size_t kap_lambda_refs(const struct kap_lambda *l, const struct kap_sym *const **ret)
{
    *ret = l->names;
    return l->nnames;
}

bool kap_lambda_pure(const struct kap_lambda *l)
{
    return l->pure;
}

bool kap_lambda_stateful(const struct kap_lambda *l)
{
    return l->stateful;
}

/* --- State of the stateful functions --- */

struct kap_lambda_state *kap_lambda_state_new(const struct kap_lambda *l)
{
    if (!l->stateful)
        return NULL;
    struct kap_lambda_state *s = kap_small_calloc(sizeof *s);
    s->expr_hash = l->hash;
    kap_lambda_state_reset(s);
    return s;
}

void kap_lambda_state_free(struct kap_lambda_state *s)
{
    kap_small_free(s);
}

void kap_lambda_state_reset(struct kap_lambda_state *s)
{
    if (!s)
        return;
    *s = (struct kap_lambda_state){ .expr_hash = s->expr_hash, .spread_min = INFINITY, .spread_max = -INFINITY };
    kap_random_seed(&s->random, STATE_SEED); /* All replicas of a task must draw the same numbers. */
}

/* The format of a state in checkpoints. It is the native memory layout, so it is not portable between architectures. */
struct saved_state {
    char magic[4];
    uint32_t version;
    struct kap_lambda_state state;
};

void kap_lambda_state_save(const struct kap_lambda_state *s, struct kap_buf *out)
{
    if (!s)
        return;
    struct saved_state saved = { .magic = { 'k', 'l', 's', 't' }, .version = STATE_VERSION, .state = *s };
    kap_buf_addn(out, &saved, sizeof saved);
}

enum kap_status kap_lambda_state_load(struct kap_lambda_state *s, struct kap_str data, struct kap_error *err)
{
    struct saved_state saved;
    if (!s)
        return data.n == 0 ? KAP_OK : kap_fail(err, KAP_EINVAL, "the saved state is of another expression");
    if (data.n != sizeof saved)
        return kap_fail(err, KAP_EINVAL, "the saved state of an expression is damaged");
    memcpy(&saved, data.p, sizeof saved);
    if (memcmp(saved.magic, "klst", 4) != 0 || saved.version != STATE_VERSION)
        return kap_fail(err, KAP_EINVAL, "the saved state of an expression has another version");
    if (saved.state.expr_hash != s->expr_hash)
        return kap_fail(err, KAP_EINVAL, "the saved state is of another expression");
    *s = saved.state;
    return KAP_OK;
}

/* --- Evaluation --- */

/* Returns true if the field at the index `at` exists and is called `name`. */
static inline bool is_field_at(const struct kap_field *v, size_t n, uint32_t at, const struct kap_sym *name)
{
    return at < n && v[at].key == name;
}

/* Searches all fields for the reference, and remembers the index for the next point. Returns NULL if it is not
 * found. */
static const struct kap_value *search_field(struct kap_ref *ref, const struct kap_lambda_env *env)
{
    for (size_t i = 0; i < env->nfields; i++)
        if (env->fields[i].key == ref->name) {
            ref->field_hint = (uint32_t)i;
            return &env->fields[i].v;
        }
    for (size_t i = env->nextra_fields; i-- > 0;)
        if (env->extra_fields[i].key == ref->name) {
            ref->extra_field_hint = (uint32_t)i;
            return &env->extra_fields[i].v;
        }
    return NULL;
}

/* Returns the value of the referenced field, or NULL. The indexes at which it was last found are tried first. */
static inline const struct kap_value *find_field(struct kap_ref *ref, const struct kap_lambda_env *env)
{
    if (is_field_at(env->fields, env->nfields, ref->field_hint, ref->name))
        return &env->fields[ref->field_hint].v;
    if (is_field_at(env->extra_fields, env->nextra_fields, ref->extra_field_hint, ref->name))
        return &env->extra_fields[ref->extra_field_hint].v;
    return search_field(ref, env);
}

static inline bool is_tag(const struct kap_tags *tags, const struct kap_sym *name)
{
    for (uint32_t i = 0; tags && i < tags->n; i++)
        if (tags->v[i].key == name)
            return true;
    return false;
}

/* Returns the value of the referenced tag, or NULL. The index at which it was last found is tried first. */
static const struct kap_str *find_tag(struct kap_ref *ref, const struct kap_tags *tags)
{
    if (!tags)
        return NULL;
    if (ref->tag_hint < tags->n && tags->v[ref->tag_hint].key == ref->name)
        return &tags->v[ref->tag_hint].val;
    for (uint32_t i = 0; i < tags->n; i++)
        if (tags->v[i].key == ref->name) {
            ref->tag_hint = i;
            return &tags->v[i].val;
        }
    return NULL;
}

/* Sets `value` for a reference that is not a field: to the point's time, to a tag, or to "missing". */
static void set_non_field_value(struct kap_value *value, struct kap_ref *ref, const struct kap_lambda_env *env)
{
    const struct kap_str *tag = ref->is_time ? NULL : find_tag(ref, env->tags);
    value->type = ref->is_time ? KAP_TIME : tag ? KAP_STRING : KAP_MISSING;
    if (tag)
        value->s = *tag;
    else if (ref->is_time)
        value->i = env->time_ns;
}

/* Points `l->value_ptrs` at the values of all references. `*has_same_types` says whether `l->spec` still fits their
 * types. */
static enum kap_status look_up_refs(struct kap_lambda *l, const struct kap_lambda_env *env, bool *has_same_types,
                                    struct kap_error *err)
{
    const int8_t *types = l->spec->types;
    bool fits = types != NULL;
    for (size_t i = 0; i < l->nrefs; i++) {
        struct kap_ref *const ref = &l->refs[i];
        const struct kap_value *value = ref->is_time ? NULL : find_field(ref, env);
        if (value) {
            if (!env->has_distinct_names && is_tag(env->tags, ref->name))
                return kap_fail(err, KAP_EINVAL, "cannot have field and tags with same name \"%s\"", ref->name->s);
        } else {
            set_non_field_value(&l->values[i], ref, env);
            value = &l->values[i];
        }
        l->value_ptrs[i] = value;
        fits = fits && (int)value->type == types[i];
    }
    *has_same_types = fits;
    return KAP_OK;
}

/* Returns true if `spec` was generated for the types that the references currently have. */
static inline bool spec_fits(const struct kap_lambda *l, const struct kap_spec *spec)
{
    if (!spec->types)
        return false;
    for (size_t i = 0; i < l->nrefs; i++)
        if ((int)l->value_ptrs[i]->type != spec->types[i])
            return false;
    return true;
}

/* Generates the code for the current types, and makes it `l->spec`. It replaces the oldest entry of the cache. */
static void new_spec(struct kap_lambda *l)
{
    struct kap_spec *spec = &l->specs[l->next_spec];
    l->spec = spec;
    l->next_spec = (l->next_spec + 1) % KAP_LAMBDA_SPECS;
    if (!spec->types) {
        spec->types = KAP_ARRAY(int8_t, l->nrefs + 1);
        spec->arena = kap_arena_new_small();
    }
    for (size_t i = 0; i < l->nrefs; i++)
        spec->types[i] = (int8_t)l->value_ptrs[i]->type;
    kap_lambda_specialise(l, spec);
}

void kap_lambda_select_spec(struct kap_lambda *l)
{
    for (unsigned i = 0; i < KAP_LAMBDA_SPECS; i++)
        if (spec_fits(l, &l->specs[i])) {
            l->spec = &l->specs[i];
            return;
        }
    new_spec(l);
}

/* Looks up the references, and stores the code for their types in `ret`. Fails if the expression is invalid for these
 * types. */
static inline enum kap_status prepare_evaluation(struct kap_lambda *l, struct kap_lambda_state *s,
                                                 const struct kap_lambda_env *env, const struct kap_spec **ret,
                                                 struct kap_error *err)
{
    bool has_same_types = false;
    KAP_TRY(look_up_refs(l, env, &has_same_types, err));
    if (!has_same_types)
        kap_lambda_select_spec(l);
    const struct kap_spec *spec = l->spec;
    if (!spec->root)
        return kap_fail(err, KAP_EINVAL, "%s", spec->error);
    if (l->stateful && !s)
        return kap_fail(err, KAP_EINTERNAL, "a stateful expression was evaluated without state");
    *ret = spec;
    return KAP_OK;
}

/* Fails for a result that a field cannot hold: a missing value, a time or a regex. */
static enum kap_status fail_invalid_result(const struct kap_lnode *n, enum kap_type type, struct kap_error *err)
{
    if (type != KAP_MISSING)
        return kap_fail(err, KAP_EINVAL, "expression returned unexpected type %s", kap_type_name(type));
    if (n->e->kind == KAP_EXPR_REFERENCE)
        return kap_fail(err, KAP_EINVAL, "missing value: \"%.*s\"", KAP_STR_ARG(n->e->name));
    while (n->e->kind == KAP_EXPR_UNARY)
        n = n->left;
    return kap_fail(err, KAP_EINVAL, "reference \"%.*s\" is missing value", KAP_STR_ARG(n->e->name));
}

enum kap_status kap_lambda_eval(struct kap_lambda *l, struct kap_lambda_state *s, const struct kap_lambda_env *env,
                                struct kap_value *ret, struct kap_error *err)
{
    const struct kap_spec *spec = NULL;
    KAP_TRY(prepare_evaluation(l, s, env, &spec, err));
    struct kap_run r = { .values = l->value_ptrs, .env = env, .state = s, .err = err };
    if (spec->type == KAP_FLOAT) {
        const double f = kap_code_f(spec->root, &r);
        if (r.status == KAP_OK) {
            ret->type = KAP_FLOAT;
            ret->f = f;
        }
        return r.status;
    }
    if (spec->type == KAP_MISSING || spec->type == KAP_TIME || spec->type == KAP_REGEX)
        return fail_invalid_result(l->root, spec->type, err);
    const struct kap_value v = kap_code_value(spec->root, &r);
    if (r.status == KAP_OK)
        kap_value_set(ret, &v);
    return r.status;
}

enum kap_status kap_lambda_eval_bool(struct kap_lambda *l, struct kap_lambda_state *s, const struct kap_lambda_env *env,
                                     bool *ret, struct kap_error *err)
{
    const struct kap_spec *spec = NULL;
    l->has_failed_by_types = false;
    KAP_TRY(prepare_evaluation(l, s, env, &spec, err));
    if (spec->type != KAP_BOOL) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_lnode_explain_not_bool(&text, l->root, (int)spec->type);
        return kap_fail(err, KAP_EINVAL, "%s", kap_buf_str(&text).p);
    }
    struct kap_run r = { .values = l->value_ptrs, .env = env, .state = s, .err = err };
    const bool b = kap_code_b(spec->root, &r);
    if (r.status == KAP_OK)
        *ret = b;
    else
        l->has_failed_by_types = r.has_failed_by_types;
    return r.status;
}

bool kap_lambda_has_failed_by_types(const struct kap_lambda *l)
{
    return l->has_failed_by_types;
}

uint32_t kap_lambda_hash_input_types(struct kap_lambda *l, const struct kap_lambda_env *env)
{
    bool ignored;
    uint32_t hash = 0;
    if (look_up_refs(l, env, &ignored, NULL) == KAP_OK)
        for (size_t i = 0; i < l->nrefs; i++)
            hash = hash * 31 + (uint32_t)l->value_ptrs[i]->type + 1;
    return hash << 1 | 1;
}
