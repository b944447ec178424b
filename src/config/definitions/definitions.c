/* Implements the registry of definitions, which config/definitions/definitions.h explains. A change made on this member
 * is parsed on the caller's thread and passed to the store. The store calls kap_definitions_changed() once the change
 * is durable, which applies the parsed result; a change that the disk refuses is undone by the store. Changes of other
 * members are parsed and applied when they arrive.
 *
 * Some kinds are only notified of changes: tasks and templates, which are applied on another thread because starting a
 * task blocks, and configuration overrides and database settings, which are reread as a whole. */
#include "config/definitions/definitions.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "config/definitions/sources.h"
#include "config/definitions/versions.h"

#include <jansson.h>
#include <stdatomic.h>
#include <stdlib.h>

/* The state of one kind of definitions. */
struct kind {
    /* NULL while the kind is not registered. */
    _Atomic(const struct kap_definition_type *) type;
    /* Passed to the functions of `type`. It is set before `type`, which publishes it to other threads. */
    void *ctx;
    /* Serialises the changes of this member, so that the observer gets the exact text that each one has replaced. */
    kap_mutex change_lock;
    /* The parsed definition of the change in progress. The store's thread takes it while the holder of `change_lock`
     * waits. */
    void *parsed;
};

struct kap_definitions {
    struct kap_definition_store store;
    struct kind kinds[KAP_DEFINITION_KINDS];
    kap_definition_observer_fn observer;
    void *observer_ctx;
};

/* --- IDs --- */

/* Returns whether a non-ASCII code point counts as a letter. This is an approximation: it excludes the ranges of
 * combining marks, digits and symbols in the commonly used Unicode blocks, and accepts everything else. */
static bool is_letter(uint32_t rune)
{
    static const struct {
        uint32_t first, last;
    } non_letters[] = {
        { 0x80, 0xa9 },       { 0xab, 0xb4 },        { 0xb6, 0xb9 },     { 0xbb, 0xbf },     { 0xd7, 0xd7 },
        { 0xf7, 0xf7 },       { 0x2c2, 0x2c5 },      { 0x2d2, 0x2df },   { 0x300, 0x36f },   { 0x2000, 0x2070 },
        { 0x2072, 0x207e },   { 0x2080, 0x208f },    { 0x20a0, 0x2101 }, { 0x2190, 0x2bff }, { 0x2e00, 0x2e2e },
        { 0x3000, 0x3004 },   { 0x3007, 0x3030 },    { 0xe000, 0xf8ff }, { 0xfe00, 0xfe6f }, { 0xfff0, 0xffff },
        { 0x1f000, 0x1faff }, { 0xe0000, 0x10ffff },
    };
    for (size_t i = 0; i < KAP_COUNT(non_letters); i++) {
        if (rune >= non_letters[i].first && rune <= non_letters[i].last)
            return false;
    }
    return true;
}

bool kap_id_valid(struct kap_str id)
{
    if (id.n == 0)
        return false;
    while (id.n > 0) {
        uint32_t rune;
        const size_t n = kap_utf8_decode(id.p, id.n, &rune);
        const bool ascii = (rune >= 'a' && rune <= 'z') || (rune >= 'A' && rune <= 'Z') ||
                           (rune >= '0' && rune <= '9') || rune == '-' || rune == '.' || rune == '_';
        if (n == 0 || !(rune < 0x80 ? ascii : is_letter(rune)))
            return false;
        id.p += n;
        id.n -= n;
    }
    return true;
}

/* --- Creation and destruction --- */

struct kap_definitions *kap_definitions_new(const struct kap_definition_store *store)
{
    struct kap_definitions *d = KAP_NEW(struct kap_definitions);
    d->store = *store;
    for (size_t i = 0; i < KAP_DEFINITION_KINDS; i++)
        kap_mutex_init(&d->kinds[i].change_lock, "definitions:change");
    return d;
}

void kap_definitions_free(struct kap_definitions *d)
{
    if (!d)
        return;
    for (size_t i = 0; i < KAP_DEFINITION_KINDS; i++)
        kap_mutex_destroy(&d->kinds[i].change_lock);
    kap_free(d);
}

struct kap_definition_store *kap_definitions_store(struct kap_definitions *d)
{
    return &d->store;
}

void kap_definitions_observe(struct kap_definitions *d, kap_definition_observer_fn fn, void *ctx)
{
    d->observer = fn;
    d->observer_ctx = ctx;
}

/* --- Applying definitions --- */

/* Parses a stored definition, which a later release may have written. That release keeps the fields that only describe
 * the definition in the member "about", so a type that refuses the text gets it again without that member. Any other
 * unknown member is left to the type, because it may narrow what a silence or an inhibition mutes. */
static enum kap_status parse_stored(const struct kap_definition_type *type, void *ctx, struct kap_str id,
                                    struct kap_str json, void **ret, struct kap_error *err)
{
    const enum kap_status refusal = type->parse(ctx, id, json, ret, err);
    if (refusal == KAP_OK)
        return KAP_OK;
    json_auto_t *tree = json_loadb(json.p, json.n, JSON_ALLOW_NUL, NULL);
    char *rest = json_object_del(tree, "about") == 0 ? json_dumps(tree, JSON_COMPACT) : NULL;
    const enum kap_status status = rest ? type->parse(ctx, id, kap_str(rest), ret, err) : refusal;
    free(rest);
    return status;
}

/* Puts a definition into effect, or removes it if `json` is NULL. `parsed` is the result of parse(), or NULL if the
 * text still has to be parsed. An unusable definition is only logged, because it must not keep the others from taking
 * effect. */
static void apply_definition(const struct kap_definition_type *type, void *ctx, struct kap_str id,
                             const struct kap_str *json, void *parsed)
{
    struct kap_error err;
    if (!json) {
        type->remove(ctx, id);
        return;
    }
    if ((parsed || parse_stored(type, ctx, id, *json, &parsed, &err) == KAP_OK) &&
        type->apply(ctx, id, parsed, &err) == KAP_OK)
        return;
    kap_log(KAP_LOG_ERROR, type->service, type->unusable_message, kap_kv_n("id", id), kap_kv_s("err", err.msg));
    if (type->removes_unusable)
        type->remove(ctx, id);
}

/* The context of load_one(). */
struct loading {
    const struct kap_definition_type *type;
    void *ctx;
};

/* Applies one stored definition while its kind is being registered. */
static bool load_one(void *arg, struct kap_str id, struct kap_str json)
{
    const struct loading *l = arg;
    apply_definition(l->type, l->ctx, id, &json, NULL);
    return true;
}

enum kap_status kap_definitions_register(struct kap_definitions *d, enum kap_definition_kind kind,
                                         const struct kap_definition_type *type, void *ctx, struct kap_error *err)
{
    if (type->parse)
        KAP_TRY(kap_definitions_each(d, kind, load_one, &(struct loading){ type, ctx }, err));
    d->kinds[kind].ctx = ctx;
    atomic_store(&d->kinds[kind].type, type);
    return KAP_OK;
}

void kap_definitions_unregister(struct kap_definitions *d, enum kap_definition_kind kind)
{
    atomic_store(&d->kinds[kind].type, NULL);
}

const struct kap_definition_folder *kap_definitions_folders(struct kap_definitions *d, enum kap_definition_kind kind,
                                                            void **ret_ctx)
{
    const struct kap_definition_type *type = atomic_load(&d->kinds[kind].type);
    *ret_ctx = type ? d->kinds[kind].ctx : NULL;
    return type ? type->folders : NULL;
}

void kap_definitions_changed(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                             const struct kap_str *json, enum kap_definition_change change)
{
    const struct kap_definition_type *type = atomic_load(&d->kinds[kind].type);
    if (type && type->changed)
        type->changed(d->kinds[kind].ctx, kind, id, change == KAP_CHANGED_ELSEWHERE);
    else if (type && change != KAP_CHANGE_IS_VOID)
        apply_definition(type, d->kinds[kind].ctx, id, json,
                         change == KAP_CHANGED_HERE ? KAP_STEAL(d->kinds[kind].parsed) : NULL);
}

void kap_definitions_apply(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id)
{
    const struct kap_definition_type *type = atomic_load(&d->kinds[kind].type);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const enum kap_status st = type ? kap_definitions_get(d, kind, id, &text, NULL) : KAP_ESTATE;
    const struct kap_str json = kap_buf_str(&text);
    /* Any other result means that the server is stopping. It reads the definition at its next start. */
    if (st == KAP_OK || st == KAP_ENOTFOUND)
        apply_definition(type, d->kinds[kind].ctx, id, st == KAP_OK ? &json : NULL, NULL);
}

/* --- Reading and changing --- */

enum kap_status kap_definitions_get(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                    struct kap_buf *ret, struct kap_error *err)
{
    return d->store.get(d->store.ctx, kind, id, ret, err);
}

enum kap_status kap_definitions_each(struct kap_definitions *d, enum kap_definition_kind kind,
                                     kap_definition_each_fn fn, void *ctx, struct kap_error *err)
{
    return d->store.each(d->store.ctx, kind, fn, ctx, err);
}

/* Parses a definition and writes it to the store, unless the type parses for itself. Parsing here instead of on the
 * control loop ensures that nothing unreadable is stored, and that this member can still delete a definition that makes
 * the parser hang. The caller holds `change_lock`. */
static enum kap_status parse_and_store(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                       struct kap_str json, struct kap_error *err)
{
    struct kind *k = &d->kinds[kind];
    const struct kap_definition_type *type = atomic_load(&k->type);
    if (!type || type->changed)
        return d->store.put(d->store.ctx, kind, id, json, err);
    KAP_TRY(type->parse(k->ctx, id, json, &k->parsed, err));
    const enum kap_status st = d->store.put(d->store.ctx, kind, id, json, err);
    if (k->parsed)
        type->discard(KAP_STEAL(k->parsed));
    return st;
}

/* Stores a definition, or deletes it if `json` is NULL, and notifies the observer. Deleting a missing definition does
 * nothing. Fails if the thread's condition (versions.h) is not met. */
static enum kap_status change_definition(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                         const struct kap_str *json, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf before = { 0 };
    kap_lock(&d->kinds[kind].change_lock);
    const bool exists = kap_definitions_get(d, kind, id, &before, NULL) != KAP_ENOTFOUND;
    enum kap_status st = kap_version_check_condition(kind, id, kap_buf_str(&before), err);
    if (st == KAP_OK && (exists || json)) {
        st = json ? parse_and_store(d, kind, id, *json, err) : d->store.drop(d->store.ctx, kind, id, err);
        if (st == KAP_OK && d->observer)
            d->observer(d->observer_ctx, kind, id, kap_buf_str(&before), json ? *json : KAP_STR(""));
    }
    kap_unlock(&d->kinds[kind].change_lock);
    /* A new definition may find the source of a deleted one, because the two are not deleted atomically. */
    if (st == KAP_OK && exists == (json == NULL))
        kap_source_forget(d, kind, id);
    return st;
}

enum kap_status kap_definitions_put(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                    struct kap_str json, struct kap_error *err)
{
    return change_definition(d, kind, id, &json, err);
}

enum kap_status kap_definitions_drop(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                     struct kap_error *err)
{
    return change_definition(d, kind, id, NULL, err);
}
