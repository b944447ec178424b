/* Implements config/definitions/silences.h, which stores silences as definitions and deletes expired ones.
 *
 * Acknowledgements of alerts are stored as silences too. Each has the time of the alert's latest change that its author
 * had seen, so it never applies when the alert opens again later, or after it has become worse. */
#include "config/definitions/silences.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "config/definitions/silence_files.h"

#define KEEP_EXPIRED_NS (24 * KAP_HOUR) /* How long a silence is kept after it has expired. */

struct kap_stored_silences {
    struct kap_definitions *definitions;
    struct kap_silences *silences;
    kap_mutex change_lock; /* Held from the check of KAP_SILENCES_MAX until the change is stored. */
};

/* This function and the next three are the callbacks of struct kap_definition_type. The parsed form is a struct
 * kap_silence. */
static enum kap_status parse_silence(void *ctx, struct kap_str id, struct kap_str text, void **ret,
                                     struct kap_error *err)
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

static void discard_silence(void *parsed)
{
    kap_silence_done(parsed);
    kap_free(parsed);
}

static enum kap_status apply_silence(void *ctx, struct kap_str id, void *parsed, struct kap_error *err)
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
    .unusable_message = "cannot use a silence",
    .parse = parse_silence,
    .apply = apply_silence,
    .discard = discard_silence,
    .remove = remove_silence,
    .folders = kap_silence_folders,
};

/* Logs a warning for an unexpired silence that also matches every alert that lacks its tags. New silences of that sort
 * are rejected, but stored ones stay in effect. */
static void warn_if_boundless(void *ctx, const struct kap_silence *s)
{
    if (s->expires_ns > kap_clock_wall(&kap_clock_system) && kap_silence_is_too_broad(s))
        kap_log(KAP_LOG_WARN, "alert", "a silence holds for every alert that lacks its tags",
                kap_kv_n("silence", s->id), kap_kv_n("author", s->author), kap_kv_n("comment", s->comment));
}

enum kap_status kap_stored_silences_new(struct kap_definitions *definitions, struct kap_silences *silences,
                                        struct kap_stored_silences **ret, struct kap_error *err)
{
    struct kap_stored_silences *st = KAP_NEW(struct kap_stored_silences);
    st->definitions = definitions;
    st->silences = silences;
    kap_mutex_init(&st->change_lock, "definitions/silences:change");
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
    kap_mutex_destroy(&st->change_lock);
    kap_free(st);
}

/* A pass over all silences, which collects the expired ones and looks for one ID. */
struct silence_scan {
    /* Silences that expired before this time are collected. */
    int64_t before_ns;
    struct kap_arena *arena;
    /* IDs of the collected silences, whose strings are in `arena`. */
    struct kap_str *ids;
    size_t n, cap;
    /* A silence with the ID `wanted` exists. */
    bool has_wanted;
    struct kap_str wanted;
};

static void scan_silence(void *ctx, const struct kap_silence *s)
{
    struct silence_scan *o = ctx;
    o->has_wanted |= kap_str_eq(s->id, o->wanted);
    if (s->expires_ns >= o->before_ns)
        return;
    KAP_GROW(o->ids, o->cap, o->n + 1);
    o->ids[o->n++] = kap_arena_str(o->arena, s->id);
}

static enum kap_status drop_silence(struct kap_stored_silences *st, struct kap_str id, struct kap_error *err)
{
    return kap_definitions_drop(st->definitions, KAP_DEFINITION_SILENCE, id, err);
}

/* Deletes the silences that expired more than KEEP_EXPIRED_NS ago, or all expired ones if the limit of silences is
 * reached. */
static void drop_expired(struct kap_stored_silences *st, int64_t now_ns)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const int64_t kept_ns = kap_silences_len(st->silences) >= KAP_SILENCES_MAX ? 0 : KEEP_EXPIRED_NS;
    struct silence_scan o = { .before_ns = now_ns - kept_ns, .arena = arena, .wanted = KAP_STR("") };
    kap_silences_each(st->silences, scan_silence, &o);
    for (size_t i = 0; i < o.n; i++)
        (void)drop_silence(st, o.ids[i], NULL); /* After a failure, the next call tries again. */
    kap_free(o.ids);
}

static bool has_silence(struct kap_stored_silences *st, struct kap_str id)
{
    struct silence_scan o = { .before_ns = INT64_MIN, .wanted = id };
    kap_silences_each(st->silences, scan_silence, &o);
    return o.has_wanted;
}

/* Stores a silence, unless it is new and would exceed the limit. Acknowledgements have more room, so that a program
 * that creates too many silences does not keep people from stopping their pages. The caller holds `change_lock`. */
static enum kap_status store_silence(struct kap_stored_silences *st, const struct kap_silence *s, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    struct kap_json j;
    const size_t limit = s->is_acknowledgement ? 2 * KAP_SILENCES_MAX : KAP_SILENCES_MAX;
    if (kap_silences_len(st->silences) >= limit && !has_silence(st, s->id))
        return kap_fail(err, KAP_ELIMIT, "there are %zu silences already", limit);
    kap_json_init(&j, &json, false);
    kap_silence_json(s, &j);
    return kap_definitions_put(st->definitions, KAP_DEFINITION_SILENCE, s->id, kap_buf_str(&json), err);
}

enum kap_status kap_stored_silences_put(struct kap_stored_silences *st, struct kap_silence *s, int64_t now_ns,
                                        struct kap_error *err)
{
    kap_lock(&st->change_lock);
    drop_expired(st, now_ns);
    const enum kap_status status = store_silence(st, s, err);
    kap_silence_done(s);
    kap_unlock(&st->change_lock);
    return status;
}

enum kap_status kap_stored_silences_drop(struct kap_stored_silences *st, struct kap_str id, struct kap_error *err)
{
    kap_lock(&st->change_lock);
    const enum kap_status status = has_silence(st, id)
                                       ? drop_silence(st, id, err)
                                       : kap_fail(err, KAP_ENOTFOUND, "unknown silence: \"%.*s\"", KAP_STR_ARG(id));
    kap_unlock(&st->change_lock);
    return status;
}

/* The context of sweep_one(). */
struct sweep {
    struct kap_stored_silences *st;
    bool (*has_ended)(void *ctx, const struct kap_silence *s);
    void *ctx;
    /* Number of `until_ok` silences that remain. */
    size_t remaining;
};

/* Deletes an `until_ok` silence whose alerts have recovered. Counts it as remaining if they have not, or if the
 * deletion fails. */
static void sweep_one(void *ctx, const struct kap_silence *s)
{
    struct sweep *w = ctx;
    w->remaining += s->until_ok && (!w->has_ended(w->ctx, s) || kap_stored_silences_drop(w->st, s->id, NULL) != KAP_OK);
}

size_t kap_stored_silences_sweep(struct kap_stored_silences *st,
                                 bool (*has_ended)(void *ctx, const struct kap_silence *s), void *ctx)
{
    struct sweep w = { st, has_ended, ctx, 0 };
    kap_silences_each(st->silences, sweep_one, &w);
    return w.remaining;
}

struct kap_silences *kap_stored_silences_registry(struct kap_stored_silences *st)
{
    return st->silences;
}
