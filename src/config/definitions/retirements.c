/* Implements config/definitions/retirements.h, which stores retirements of hosts and passes them to the tasks. */
#include "config/definitions/retirements.h"

#include "base/daemon/actor.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

#define KEPT_NS (KAP_HOUR * 24 * 7)

/* The most retirements that one call deletes, because each deletion waits for the disk. */
enum { EXPIRED_MAX = 100 };

static bool read_time(const json_t *body, const char *key, int64_t *ret)
{
    return kap_time_parse_rfc3339(kap_json_get_str(body, key), ret, NULL) == KAP_OK && *ret < INT64_MAX - KEPT_NS;
}

const struct kap_tags *kap_retirement_read_tags(json_t *object)
{
    KAP_AUTO_FREE struct kap_tag *v = KAP_ARRAY(struct kap_tag, json_object_size(object));
    size_t n = 0;
    for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it))
        v[n++] = (struct kap_tag){ kap_sym_c(json_object_iter_key(it)), kap_json_text(json_object_iter_value(it)) };
    return kap_tags_new(v, n);
}

/* Returns the retirement in the JSON text, which the caller owns, or NULL if the text is invalid. */
static struct kap_retirement *read_retirement(struct kap_str text)
{
    json_t *body = json_loadb(text.p, text.n, 0, NULL), *tags = json_object_get(body, "tags");
    struct kap_retirement_terms terms = { .by = kap_sym(kap_json_get_str(body, "by")),
                                          .covers_old_rows = json_is_true(json_object_get(body, "covers-old-rows")) };
    struct kap_retirement *r = NULL;
    if (!read_time(body, "moved-since", &terms.moved_since_ns))
        terms.moved_since_ns = 0;
    if (json_object_size(tags) && read_time(body, "start", &terms.start_ns) &&
        read_time(body, "until", &terms.until_ns)) {
        r = KAP_NEW(struct kap_retirement);
        *r = (struct kap_retirement){ kap_retirement_read_tags(tags), kap_sym(kap_json_get_str(body, "task")), terms,
                                      .covers_host = !json_is_false(json_object_get(body, "covers-host")) };
        if (json_object_get(body, "moved-database"))
            r->moved_database = kap_sym(kap_json_get_str(body, "moved-database"));
    }
    json_decref(body);
    return r;
}

/* A search for retirements to delete. */
struct expiry {
    int64_t now_ns;
    char *ids[EXPIRED_MAX];
    size_t n;
};

static bool collect_expired(void *ctx, struct kap_str id, struct kap_str text)
{
    struct expiry *e = ctx;
    struct kap_retirement *r = read_retirement(text);
    if (r && r->terms.until_ns + KEPT_NS < e->now_ns)
        e->ids[e->n++] = kap_strndup(id.p, id.n);
    kap_retirement_free(r);
    return e->n < EXPIRED_MAX;
}

static void delete_expired(struct kap_stored_retirements *st, int64_t now_ns)
{
    const struct kap_actor *user = kap_actor();
    struct expiry e = { .now_ns = now_ns };
    struct kap_error ignored; /* The next call tries again. */
    (void)kap_definitions_each(st->definitions, KAP_DEFINITION_RETIREMENT, collect_expired, &e, &ignored);
    kap_actor_set(NULL); /* The audit log must not attribute the deletions to the user of the request. */
    for (size_t i = 0; i < e.n; i++) {
        (void)kap_definitions_drop(st->definitions, KAP_DEFINITION_RETIREMENT, kap_str(e.ids[i]), &ignored);
        kap_free(e.ids[i]);
    }
    kap_actor_set(user);
    st->next_expiry_ns = e.n < EXPIRED_MAX ? now_ns + KAP_HOUR : now_ns;
}

static void write_id(const struct kap_retirement *r, struct kap_buf *id)
{
    if (r->moved_database)
        kap_buf_addf(id, "moved:%s/", r->moved_database->s);
    if (r->task->n)
        kap_buf_addf(id, "%s/", r->task->s);
    for (uint32_t i = 0; i < r->tags->n; i++)
        kap_buf_addf(id, "%s%s=%.*s", i ? "," : "", r->tags->v[i].key->s, KAP_STR_ARG(r->tags->v[i].val));
}

enum kap_status kap_stored_retirements_put(struct kap_stored_retirements *st, const struct kap_retirement *r,
                                           struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 }, text = { 0 };
    struct kap_json j;
    if (r->terms.start_ns >= st->next_expiry_ns)
        delete_expired(st, r->terms.start_ns);
    write_id(r, &id);
    kap_json_init(&j, &text, false);
    kap_json_object(&j);
    kap_json_member_object(&j, "tags");
    for (uint32_t i = 0; i < r->tags->n; i++)
        kap_json_member_str(&j, r->tags->v[i].key->s, r->tags->v[i].val);
    kap_json_object_end(&j);
    kap_json_member_str(&j, "task", kap_sym_str(r->task));
    kap_json_member_str(&j, "by", kap_sym_str(r->terms.by));
    kap_json_member_time(&j, "start", r->terms.start_ns);
    kap_json_member_time(&j, "until", r->terms.until_ns);
    if (r->terms.moved_since_ns)
        kap_json_member_time(&j, "moved-since", r->terms.moved_since_ns);
    if (r->moved_database)
        kap_json_member_str(&j, "moved-database", kap_sym_str(r->moved_database));
    kap_json_member_bool(&j, "covers-host", r->covers_host);
    kap_json_member_bool(&j, "covers-old-rows", r->terms.covers_old_rows);
    kap_json_object_end(&j);
    return kap_definitions_put(st->definitions, KAP_DEFINITION_RETIREMENT, kap_buf_str(&id), kap_buf_str(&text), err);
}

/* The arguments of kap_stored_retirements_write(). */
struct selection {
    int64_t from_ns;
    struct kap_json *j;
};

static bool write_if_selected(void *ctx, struct kap_str id, struct kap_str text)
{
    const struct selection *s = ctx;
    struct kap_retirement *r = read_retirement(text);
    if (r && r->terms.start_ns >= s->from_ns && !r->terms.moved_since_ns)
        kap_json_raw(s->j, text);
    kap_retirement_free(r);
    return true;
}

enum kap_status kap_stored_retirements_write(struct kap_stored_retirements *st, int64_t from_ns, struct kap_json *j,
                                             struct kap_error *err)
{
    return kap_definitions_each(st->definitions, KAP_DEFINITION_RETIREMENT, write_if_selected,
                                &(struct selection){ from_ns, j }, err);
}

/* Returns whether `r` should replace the stored retirement with its ID, if there is one. */
static bool is_newer_than_stored(struct kap_stored_retirements *st, const struct kap_retirement *r)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 }, text = { 0 };
    struct kap_error ignored;
    write_id(r, &id);
    if (kap_definitions_get(st->definitions, KAP_DEFINITION_RETIREMENT, kap_buf_str(&id), &text, &ignored) != KAP_OK)
        return true;
    struct kap_retirement *stored = read_retirement(kap_buf_str(&text));
    const bool is_newer = !stored || r->terms.start_ns > stored->terms.start_ns ||
                          (r->terms.start_ns == stored->terms.start_ns && r->terms.until_ns != stored->terms.until_ns);
    kap_retirement_free(stored);
    return is_newer;
}

enum kap_status kap_stored_retirements_merge(struct kap_stored_retirements *st, const json_t *retirement,
                                             struct kap_error *err)
{
    KAP_AUTO_FREE char *text = json_dumps(retirement, JSON_COMPACT | JSON_ENCODE_ANY);
    struct kap_retirement *r = read_retirement(kap_str(text));
    if (!r)
        return kap_fail(err, KAP_EINVAL, "a retirement needs tags, start and until");
    const enum kap_status status = is_newer_than_stored(st, r) ? kap_stored_retirements_put(st, r, err) : KAP_OK;
    kap_retirement_free(r);
    return status;
}

static enum kap_status parse_retirement(void *ctx, struct kap_str id, struct kap_str text, void **ret,
                                        struct kap_error *err)
{
    *ret = read_retirement(text);
    return *ret ? KAP_OK : kap_fail(err, KAP_EINVAL, "a retirement needs tags, start and until");
}

static enum kap_status apply_retirement(void *ctx, struct kap_str id, void *parsed, struct kap_error *err)
{
    const struct kap_stored_retirements *st = ctx;
    kap_retirements_set(st->set, id, parsed);
    st->on_added(st->ctx);
    return KAP_OK;
}

static void remove_retirement(void *ctx, struct kap_str id)
{
    kap_retirements_set(((const struct kap_stored_retirements *)ctx)->set, id, NULL);
}

static void discard_retirement(void *parsed)
{
    kap_retirement_free(parsed);
}

enum kap_status kap_stored_retirements_register(struct kap_stored_retirements *st, struct kap_error *err)
{
    static const struct kap_definition_type type = {
        .service = "alert",
        .unusable_message = "cannot use the retirement of a host",
        .removes_unusable = true,
        .parse = parse_retirement,
        .apply = apply_retirement,
        .discard = discard_retirement,
        .remove = remove_retirement,
    };
    return kap_definitions_register(st->definitions, KAP_DEFINITION_RETIREMENT, &type, st, err);
}
