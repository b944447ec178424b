/* Stores silences, and acknowledgements, which are silences too. An acknowledgement has the time of the latest
 * change that its author has seen, so it never applies to a later occurrence, or after the alert has got worse. */
#include "config/definitions/silences.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/lock.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/definitions/silence_files.h"

#define KEPT_NS (24 * KAP_HOUR) /* after its end */

struct kap_stored_silences {
    struct kap_definitions *definitions;
    struct kap_silences *silences;
    kap_mutex change; /* It is held from the check of the limit to the change. */
};

static enum kap_status parse(void *ctx, struct kap_str id, struct kap_str text, void **ret, struct kap_error *err)
{
    struct kap_silence s;
    json_t *json = json_loadb(text.p, text.n, JSON_ALLOW_NUL, NULL);
    const enum kap_status status = kap_silence_read(json, 0, &s, err);
    json_decref(json);
    KAP_TRY(status);
    struct kap_silence *parsed = *ret = KAP_NEW(struct kap_silence);
    *parsed = s;
    return KAP_OK;
}

static void discard(void *parsed)
{
    kap_silence_done(parsed);
    kap_free(parsed);
}

static enum kap_status apply(void *ctx, struct kap_str id, void *parsed, struct kap_error *err)
{
    kap_silences_put(((struct kap_stored_silences *)ctx)->silences, parsed);
    kap_free(parsed);
    return KAP_OK;
}

static void remove_silence(void *ctx, struct kap_str id)
{
    kap_silences_drop(((struct kap_stored_silences *)ctx)->silences, id);
}

static const struct kap_definition_type type = {
    .service = "alert",
    .unusable = "cannot use a silence",
    .parse = parse,
    .apply = apply,
    .discard = discard,
    .remove = remove_silence,
    .folders = kap_silence_folders,
};

static void warn_if_boundless(void *ctx, const struct kap_silence *s)
{
    if (s->expires_ns > kap_clock_wall(&kap_clock_system) && kap_silence_is_boundless(s))
        kap_log(KAP_LOG_WARN, "alert", "a silence holds for every alert that lacks its tags",
                kap_kv_n("silence", s->id), kap_kv_n("author", s->author), kap_kv_n("comment", s->comment));
}

enum kap_status kap_stored_silences_new(struct kap_definitions *definitions, struct kap_silences *silences,
                                        struct kap_stored_silences **ret, struct kap_error *err)
{
    struct kap_stored_silences *st = KAP_NEW(struct kap_stored_silences);
    st->definitions = definitions;
    st->silences = silences;
    kap_mutex_init(&st->change, "definitions/silences:change");
    const enum kap_status status = kap_definitions_register(definitions, KAP_DEFINITION_SILENCE, &type, st, err);
    if (status != KAP_OK) {
        kap_stored_silences_free(st);
        return status;
    }
    kap_silences_each(silences, warn_if_boundless, NULL);
    *ret = st;
    return KAP_OK;
}

void kap_stored_silences_free(struct kap_stored_silences *st)
{
    if (!st)
        return;
    kap_definitions_unregister(st->definitions, KAP_DEFINITION_SILENCE);
    kap_mutex_destroy(&st->change);
    kap_free(st);
}

struct old {
    int64_t before_ns;
    struct kap_arena *arena;
    struct kap_str *ids;
    size_t n, cap;
    bool known;
    struct kap_str wanted;
};

static void note_old(void *ctx, const struct kap_silence *s)
{
    struct old *o = ctx;
    o->known |= kap_str_eq(s->id, o->wanted);
    if (s->expires_ns >= o->before_ns)
        return;
    KAP_GROW(o->ids, o->cap, o->n + 1);
    o->ids[o->n++] = kap_arena_str(o->arena, s->id);
}

static enum kap_status drop(struct kap_stored_silences *st, struct kap_str id, struct kap_error *err)
{
    return kap_definitions_drop(st->definitions, KAP_DEFINITION_SILENCE, id, err);
}

/* Where there is no room left, those that have just expired go, too. */
static void drop_old(struct kap_stored_silences *st, int64_t now_ns)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const int64_t kept_ns = kap_silences_len(st->silences) >= KAP_SILENCES_MAX ? 0 : KEPT_NS;
    struct old o = { .before_ns = now_ns - kept_ns, .arena = arena, .wanted = KAP_STR("") };
    kap_silences_each(st->silences, note_old, &o);
    for (size_t i = 0; i < o.n; i++)
        (void)drop(st, o.ids[i], NULL); /* else the next time */
    kap_free(o.ids);
}

static bool is_known(struct kap_stored_silences *st, struct kap_str id)
{
    struct old o = { .before_ns = INT64_MIN, .wanted = id };
    kap_silences_each(st->silences, note_old, &o);
    return o.known;
}

static enum kap_status put(struct kap_stored_silences *st, const struct kap_silence *s, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    struct kap_json j;
    if (kap_silences_len(st->silences) >= KAP_SILENCES_MAX && !is_known(st, s->id))
        return kap_fail(err, KAP_ELIMIT, "there are %d silences already", KAP_SILENCES_MAX);
    kap_json_init(&j, &json, false);
    kap_silence_json(s, &j);
    return kap_definitions_put(st->definitions, KAP_DEFINITION_SILENCE, s->id, kap_buf_str(&json), err);
}

enum kap_status kap_stored_silences_put(struct kap_stored_silences *st, struct kap_silence *s, int64_t now_ns,
                                        struct kap_error *err)
{
    kap_lock(&st->change);
    drop_old(st, now_ns);
    const enum kap_status status = put(st, s, err);
    kap_silence_done(s);
    kap_unlock(&st->change);
    return status;
}

enum kap_status kap_stored_silences_drop(struct kap_stored_silences *st, struct kap_str id, struct kap_error *err)
{
    kap_lock(&st->change);
    const enum kap_status status = is_known(st, id)
                                       ? drop(st, id, err)
                                       : kap_fail(err, KAP_ENOTFOUND, "unknown silence: \"%.*s\"", KAP_STR_ARG(id));
    kap_unlock(&st->change);
    return status;
}

struct sweep {
    struct kap_stored_silences *st;
    bool (*has_ended)(void *ctx, const struct kap_silence *s);
    void *ctx;
    size_t left;
};

static void sweep_one(void *ctx, const struct kap_silence *s)
{
    struct sweep *w = ctx;
    w->left += s->until_ok && (!w->has_ended(w->ctx, s) || kap_stored_silences_drop(w->st, s->id, NULL) != KAP_OK);
}

size_t kap_stored_silences_sweep(struct kap_stored_silences *st,
                                 bool (*has_ended)(void *ctx, const struct kap_silence *s), void *ctx)
{
    struct sweep w = { st, has_ended, ctx, 0 };
    kap_silences_each(st->silences, sweep_one, &w);
    return w.left;
}

struct kap_silences *kap_stored_silences_registry(struct kap_stored_silences *st)
{
    return st->silences;
}
