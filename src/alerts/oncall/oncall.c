/* The definitions: kept in the definitions store under "person/ID", "schedule/ID" and "override/SCHEDULE/ID". */
#include "alerts/oncall/impl.h"

#include "base/duration.h"
#include "base/gotime.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/uuid.h"
#include "alerts/handlers/handlers.h"
#include "alerts/oncall/read.h"

#include <stdio.h>

static const char *const kind_names[KAP_ONCALL_KINDS] = { "person", "schedule", "override" };

/* --- people --- */

static const struct kap_handler_type *type_of(const char *kind)
{
    const struct kap_handler_type *const *t = kap_handler_types;
    while (*t && strcmp((*t)->kind, kind) != 0)
        t++;
    return *t && !(*t)->internal && !(*t)->escalates ? *t : NULL;
}

static void free_person(struct person *p)
{
    if (!p)
        return;
    for (size_t i = 0; i < p->n; i++)
        kap_handler_unref(p->contacts[i].handler);
    kap_arena_free(p->arena);
}

/* "ann/ntfy", and "ann/ntfy-2" for the second one of that kind. */
static struct kap_str contact_id(const struct person *p, const char *kind)
{
    size_t same = 1;
    for (size_t i = 0; i < p->n; i++)
        same += strcmp(p->contacts[i].handler->type->kind, kind) == 0;
    return kap_str(same > 1 ? kap_arena_printf(p->arena, "%.*s/%s-%zu", KAP_STR_ARG(p->id), kind, same)
                            : kap_arena_printf(p->arena, "%.*s/%s", KAP_STR_ARG(p->id), kind));
}

static enum kap_status make_handler(const struct kap_oncall *o, struct person *p, const struct kap_handler_spec *given,
                                    struct contact *c, struct kap_error *err)
{
    const struct kap_handler_type *type = type_of(given->kind);
    struct kap_handler_env env;
    struct kap_handler_spec spec = *given;
    if (!type)
        return kap_fail(err, KAP_EINVAL, "no handler of the kind \"%s\" sends messages", given->kind);
    c->id = contact_id(p, type->kind);
    KAP_AUTO_FREE char *id = kap_strndup(c->id.p, c->id.n);
    spec.id = id;
    if (spec.rules.deliver == KAP_DELIVER_BY_KIND && type->deliver < KAP_DELIVER_NEWEST)
        spec.rules.deliver = KAP_DELIVER_NEWEST;
    kap_topics_env(o->opts.topics, type, &env);
    return kap_handler_new(type, &spec, &env, &c->handler, err);
}

/* A contact is written as the definition of a handler, without topic and ID. */
static enum kap_status read_contact(const struct kap_oncall *o, struct person *p, const json_t *json,
                                    struct kap_error *err)
{
    struct contact *c = &p->contacts[p->n];
    struct kap_handler_spec spec;
    if (!json_is_object(json))
        return kap_fail(err, KAP_EINVAL, "must be an object like {\"kind\": \"ntfy\", \"options\": {..}}");
    KAP_TRY(kap_on_call_read_after(json_object_get(json, "after"), &c->after_ns, err));
    json_t *copy = json_copy((json_t *)(uintptr_t)json);
    json_object_del(copy, "after");
    json_object_set_new(copy, "id", json_string("contact"));
    json_object_set_new(copy, "topic", json_string("contact"));
    enum kap_status st = kap_handler_spec_read(copy, NULL, &spec, err);
    json_decref(copy);
    if (st != KAP_OK)
        return st;
    st = make_handler(o, p, &spec, c, err);
    kap_handler_spec_done(&spec);
    p->n += st == KAP_OK;
    return st;
}

static enum kap_status fill_person(const struct kap_oncall *o, struct person *p, const json_t *json,
                                   struct kap_error *err)
{
    enum { MOST = 16 };
    static const char *const known[] = { "id", "person", "contacts", NULL };
    const json_t *id = json_object_get(json, "person"), *list = json_object_get(json, "contacts");
    KAP_TRY(kap_on_call_members(json, known, err));
    if (kap_on_call_read_id(id ? id : json_object_get(json, "id"), p->arena, &p->id, err) != KAP_OK)
        return kap_wrap(err, "\"id\"");
    if (json_array_size(list) == 0 || json_array_size(list) > MOST)
        return kap_fail(err, KAP_EINVAL, "\"contacts\" must be a list of 1 to %d contacts", MOST);
    p->contacts = KAP_ARENA_ARRAY(p->arena, struct contact, json_array_size(list));
    for (size_t i = 0; i < json_array_size(list); i++)
        if (read_contact(o, p, json_array_get(list, i), err) != KAP_OK)
            return kap_wrap(err, "contact %zu", i + 1);
    return KAP_OK;
}

static enum kap_status read_person(const struct kap_oncall *o, const json_t *json, struct person **ret,
                                   struct kap_error *err)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct person *p = KAP_ARENA_NEW(arena, struct person);
    p->arena = arena;
    if (fill_person(o, p, json, err) != KAP_OK) {
        free_person(p);
        return kap_wrap(err, "person");
    }
    *ret = p;
    return KAP_OK;
}

struct person *oncall_person(const struct kap_oncall *o, struct kap_str id)
{
    struct person *p = kap_map_get(o->people, id);
    void *other;
    for (size_t i = 0; !p && kap_map_next(o->people, &i, NULL, &other);)
        if (kap_str_is_nocase(id, ((struct person *)other)->id.p))
            p = other;
    return p;
}

/* --- overrides --- */

static enum kap_status read_time(const json_t *json, const char *key, int64_t *ret, struct kap_error *err)
{
    if (kap_time_parse_rfc3339(kap_on_call_text(json_object_get(json, key)), ret, NULL) == KAP_OK)
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "\"%s\" must be a time like \"2027-01-04 18:00\" or \"2027-01-04T18:00:00+01:00\"",
                    key);
}

static enum kap_status read_override(const json_t *json, struct override **ret, struct kap_error *err)
{
    static const char *const known[] = { "id", "schedule", "person", "from", "to", "by", NULL };
    struct kap_arena *arena = kap_arena_new_small();
    struct override *v = KAP_ARENA_NEW(arena, struct override);
    v->arena = arena;
    enum kap_status st = kap_on_call_members(json, known, err);
    if (st == KAP_OK)
        st = kap_on_call_read_id(json_object_get(json, "id"), arena, &v->id, err);
    if (st == KAP_OK)
        st = kap_on_call_read_id(json_object_get(json, "schedule"), arena, &v->schedule, err);
    if (st == KAP_OK)
        st = kap_on_call_read_id(json_object_get(json, "person"), arena, &v->duty.person, err);
    if (st == KAP_OK)
        st = read_time(json, "from", &v->duty.from_ns, err);
    if (st == KAP_OK)
        st = read_time(json, "to", &v->duty.to_ns, err);
    if (st == KAP_OK && v->duty.to_ns <= v->duty.from_ns)
        st = kap_fail(err, KAP_EINVAL, "\"to\" must be later than \"from\"");
    v->by = kap_arena_str(arena, kap_on_call_text(json_object_get(json, "by")));
    if (st != KAP_OK) {
        kap_arena_free(arena);
        return kap_wrap(err, "override");
    }
    *ret = v;
    return KAP_OK;
}

struct kap_duties oncall_overrides_of(const struct kap_oncall *o, struct kap_str schedule, struct kap_arena *arena)
{
    struct kap_duty *v = KAP_ARENA_ARRAY(arena, struct kap_duty, kap_map_len(o->overrides) + 1);
    struct kap_duties ret = { v, 0 };
    void *p;
    for (size_t i = 0; kap_map_next(o->overrides, &i, NULL, &p);)
        if (kap_str_eq(((const struct override *)p)->schedule, schedule))
            v[ret.n++] = ((const struct override *)p)->duty;
    return ret;
}

struct kap_duties oncall_calendar_of(const struct plan *p)
{
    return p->calendar ? (struct kap_duties){ p->calendar->v, p->calendar->n } : (struct kap_duties){ 0 };
}

/* --- in memory; with the lock held --- */

static void free_plan(struct plan *p)
{
    if (!p)
        return;
    kap_schedule_free(p->schedule);
    kap_calendar_free(p->calendar);
    kap_free(p->problem);
    kap_free(p);
}

static void remove_one(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id)
{
    if (kind == KAP_ONCALL_PERSON)
        free_person(kap_map_del(o->people, id));
    else if (kind == KAP_ONCALL_SCHEDULE)
        free_plan(kap_map_del(o->schedules, id));
    else {
        struct override *v = kap_map_del(o->overrides, id);
        if (v)
            kap_arena_free(v->arena);
    }
}

static void put_schedule(struct kap_oncall *o, struct kap_schedule *s)
{
    struct plan *p = kap_map_get(o->schedules, s->id);
    if (!p) {
        p = KAP_NEW(struct plan);
        kap_map_put(o->schedules, s->id, p);
    }
    const bool same = p->schedule && kap_str_eq(p->schedule->calendar, s->calendar);
    kap_schedule_free(p->schedule);
    p->schedule = s;
    if (!same)
        kap_calendar_free(KAP_STEAL(p->calendar));
}

/* A definition that was read, and not taken yet. */
struct parsed {
    struct person *person;
    struct kap_schedule *schedule;
    struct override *override;
};

static enum kap_status parse(const struct kap_oncall *o, enum kap_oncall_kind kind, const json_t *json,
                             struct parsed *ret, struct kap_error *err)
{
    *ret = (struct parsed){ 0 };
    switch (kind) {
    case KAP_ONCALL_PERSON: return read_person(o, json, &ret->person, err);
    case KAP_ONCALL_SCHEDULE: return kap_schedule_read(json, &ret->schedule, err);
    default: return read_override(json, &ret->override, err);
    }
}

static struct kap_str id_of(const struct parsed *p)
{
    return p->person ? p->person->id : p->schedule ? p->schedule->id : p->override->id;
}

static void drop_parsed(const struct parsed *p)
{
    free_person(p->person);
    kap_schedule_free(p->schedule);
    if (p->override)
        kap_arena_free(p->override->arena);
}

static void take(struct kap_oncall *o, const struct parsed *p)
{
    kap_lock(&o->lock);
    if (p->person) {
        remove_one(o, KAP_ONCALL_PERSON, p->person->id);
        kap_map_put(o->people, p->person->id, p->person);
    } else if (p->schedule) {
        put_schedule(o, p->schedule);
    } else {
        remove_one(o, KAP_ONCALL_OVERRIDE, p->override->id);
        kap_map_put(o->overrides, p->override->id, p->override);
    }
    kap_unlock(&o->lock);
    if (p->schedule)
        oncall_calendars_wake(o);
}

/* --- stored --- */

static bool split(struct kap_str key, enum kap_oncall_kind *kind, struct kap_str *id)
{
    for (int k = 0; k < KAP_ONCALL_KINDS; k++) {
        const size_t n = strlen(kind_names[k]);
        if (key.n > n + 1 && memcmp(key.p, kind_names[k], n) == 0 && key.p[n] == '/') {
            *kind = (enum kap_oncall_kind)k;
            *id = kap_strn(key.p + n + 1, key.n - n - 1);
            return true;
        }
    }
    return false;
}

static void key_of(enum kap_oncall_kind kind, struct kap_str id, struct kap_buf *ret)
{
    kap_buf_addf(ret, "%s/%.*s", kind_names[kind], KAP_STR_ARG(id));
}

static bool load_one(void *ctx, struct kap_str key, struct kap_str text)
{
    struct kap_oncall *o = ctx;
    enum kap_oncall_kind kind;
    struct kap_str id;
    struct parsed p;
    struct kap_error err;
    json_t *json = json_loadb(text.p, text.n, 0, NULL);
    if (!split(key, &kind, &id) || parse(o, kind, json, &p, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "oncall", "cannot use a definition", kap_kv_n("id", key), kap_kv_s("err", err.msg));
    else
        take(o, &p);
    json_decref(json);
    return true;
}

static void on_change(void *ctx, enum kap_definition_kind definition, struct kap_str key, bool remote)
{
    struct kap_oncall *o = ctx;
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    enum kap_oncall_kind kind;
    struct kap_str id;
    if (!remote || !split(key, &kind, &id))
        return;
    if (o->opts.definitions->get(o->opts.definitions->ctx, definition, key, &json, NULL) == KAP_OK) {
        load_one(o, key, kap_buf_str(&json));
        return;
    }
    kap_lock(&o->lock);
    remove_one(o, kind, id);
    kap_unlock(&o->lock);
}

static enum kap_status store(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id, const json_t *json,
                             struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    KAP_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    key_of(kind, id, &key);
    return o->opts.definitions->put(o->opts.definitions->ctx, KAP_DEFINITION_ON_CALL, kap_buf_str(&key), kap_str(text),
                                    err);
}

/* Overrides that ended a month ago go with the next one that is made. */
static void drop_old_overrides(struct kap_oncall *o)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const int64_t before_ns = kap_clock_wall(o->opts.clock) - 30 * 24 * KAP_HOUR;
    size_t n = 0;
    void *p;
    kap_lock(&o->lock);
    struct kap_str *old = KAP_ARENA_ARRAY(arena, struct kap_str, kap_map_len(o->overrides) + 1);
    for (size_t i = 0; kap_map_next(o->overrides, &i, NULL, &p);)
        if (((const struct override *)p)->duty.to_ns < before_ns)
            old[n++] = kap_arena_str(arena, ((const struct override *)p)->id);
    kap_unlock(&o->lock);
    for (size_t i = 0; i < n; i++)
        (void)kap_oncall_drop(o, KAP_ONCALL_OVERRIDE, old[i], NULL);
}

/* "2027-01-04 18:00" and "2027-01-04" are times of the clocks in the schedule's zone. False: another form. */
static bool read_local(struct kap_oncall *o, struct kap_str schedule, struct kap_str text, int64_t *ret_ns)
{
    enum { DAY = 10, MINUTE = 16 };
    char whole[32];
    if (text.n != DAY && text.n != MINUTE)
        return false;
    snprintf(whole, sizeof whole, "%.*sT%s:00Z", DAY, text.p, text.n == DAY ? "00:00" : text.p + DAY + 1);
    if (kap_time_parse_rfc3339(kap_str(whole), ret_ns, NULL) != KAP_OK)
        return false;
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    *ret_ns = kap_local_instant(p ? p->schedule->tz : NULL, *ret_ns / KAP_S);
    kap_unlock(&o->lock);
    return true;
}

/* Without `from`, the override begins now. */
static void complete_override(struct kap_oncall *o, json_t *json)
{
    static const char *const keys[] = { "from", "to" };
    const struct kap_str schedule = kap_on_call_text(json_object_get(json, "schedule"));
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        const struct kap_str given = kap_on_call_text(json_object_get(json, keys[i]));
        const bool begins_now = i == 0 && given.n == 0;
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        int64_t time_ns = kap_clock_wall(o->opts.clock);
        if (!begins_now && !read_local(o, schedule, given, &time_ns))
            continue;
        kap_time_rfc3339nano(&text, time_ns);
        json_object_set_new(json, keys[i], json_stringn(text.p, text.n));
    }
}

/* An override must name a schedule and a person that exist. */
static enum kap_status check_names(struct kap_oncall *o, const struct override *v, struct kap_error *err)
{
    kap_lock(&o->lock);
    const bool has_schedule = kap_map_get(o->schedules, v->schedule), has_person = oncall_person(o, v->duty.person);
    kap_unlock(&o->lock);
    if (!has_schedule)
        return kap_fail(err, KAP_ENOTFOUND, "there is no schedule \"%.*s\"", KAP_STR_ARG(v->schedule));
    return has_person ? KAP_OK
                      : kap_fail(err, KAP_ENOTFOUND, "there is no person \"%.*s\"", KAP_STR_ARG(v->duty.person));
}

/* It looks at what was parsed, because the JSON has several spellings for the same handler. */
static enum kap_status check_harmless(const struct parsed *p, struct kap_error *err)
{
    bool uses = p->schedule && p->schedule->calendar.n && !oncall_is_url(p->schedule->calendar);
    for (size_t i = 0; p->person && i < p->person->n; i++)
        uses |= p->person->contacts[i].handler->type->uses_host;
    return uses
               ? kap_fail(err, KAP_EDENIED,
                          "this uses programs or files of the server, for which the user lacks the permission exec_api")
               : KAP_OK;
}

enum kap_status kap_oncall_put(struct kap_oncall *o, enum kap_oncall_kind kind, const json_t *given, bool may_exec,
                               struct kap_buf *ret_id, struct kap_error *err)
{
    struct parsed p;
    json_t *json = json_copy((json_t *)(uintptr_t)given);
    char id[KAP_UUID_LEN + 1];
    if (kind == KAP_ONCALL_OVERRIDE && json_is_object(json)) {
        kap_uuid_new(id);
        if (!json_object_get(json, "id"))
            json_object_set_new(json, "id", json_string(id));
        complete_override(o, json);
    }
    enum kap_status st = parse(o, kind, json, &p, err);
    if (st == KAP_OK) {
        if (p.override)
            st = check_names(o, p.override, err);
        else if (!may_exec)
            st = check_harmless(&p, err);
        if (st == KAP_OK)
            st = store(o, kind, id_of(&p), json, err);
        if (st == KAP_OK && ret_id)
            kap_buf_add(ret_id, id_of(&p));
        if (st == KAP_OK)
            take(o, &p);
        else
            drop_parsed(&p);
    }
    json_decref(json);
    if (st == KAP_OK && kind == KAP_ONCALL_OVERRIDE)
        drop_old_overrides(o);
    return st;
}

json_t *kap_oncall_get(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 }, text = { 0 };
    key_of(kind, id, &key);
    if (o->opts.definitions->get(o->opts.definitions->ctx, KAP_DEFINITION_ON_CALL, kap_buf_str(&key), &text, NULL) !=
        KAP_OK)
        return NULL;
    return json_loadb(text.p, text.n, 0, NULL);
}

enum kap_status kap_oncall_drop(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id,
                                struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    json_t *old = kap_oncall_get(o, kind, id);
    json_decref(old);
    if (!old)
        return kap_fail(err, KAP_ENOTFOUND, "there is no %s \"%.*s\"", kind_names[kind], KAP_STR_ARG(id));
    key_of(kind, id, &key);
    KAP_TRY(o->opts.definitions->drop(o->opts.definitions->ctx, KAP_DEFINITION_ON_CALL, kap_buf_str(&key), err));
    kap_lock(&o->lock);
    remove_one(o, kind, id);
    kap_unlock(&o->lock);
    return KAP_OK;
}

/* --- files --- */

static bool kind_of_folder(const char *folder, enum kap_oncall_kind *ret)
{
    *ret = strcmp(folder, "people") == 0 ? KAP_ONCALL_PERSON : KAP_ONCALL_SCHEDULE;
    return *ret == KAP_ONCALL_PERSON || strcmp(folder, "schedules") == 0;
}

enum kap_status kap_oncall_load(void *ctx, const char *folder, struct kap_str name, struct kap_str text, bool *ret_same,
                                struct kap_error *err)
{
    struct kap_oncall *o = ctx;
    enum kap_oncall_kind kind;
    json_t *json;
    if (!kind_of_folder(folder, &kind))
        return kap_fail(err, KAP_EINVAL, "there is no folder \"%s\"", folder);
    KAP_TRY(kap_on_call_read_file(text, name, &json, err));
    json_t *had = kap_oncall_get(o, kind, name);
    *ret_same = had && json_equal(had, json);
    const enum kap_status st = *ret_same ? KAP_OK : kap_oncall_put(o, kind, json, true, NULL, err);
    json_decref(had);
    json_decref(json);
    return st;
}

enum kap_status kap_oncall_unload(void *ctx, const char *folder, struct kap_str id, struct kap_error *err)
{
    enum kap_oncall_kind kind;
    return kind_of_folder(folder, &kind) ? kap_oncall_drop(ctx, kind, id, err) : KAP_OK;
}

/* --- life --- */

enum kap_status kap_oncall_new(const struct kap_oncall_options *opts, struct kap_oncall **ret, struct kap_error *err)
{
    struct kap_oncall *o = KAP_NEW(struct kap_oncall);
    o->opts = *opts;
    o->people = kap_map_new();
    o->schedules = kap_map_new();
    o->overrides = kap_map_new();
    kap_mutex_init(&o->lock, "oncall");
    pthread_cond_init(&o->wanted, NULL);
    oncall_turns_init(o);
    enum kap_status st = opts->definitions->each(opts->definitions->ctx, KAP_DEFINITION_ON_CALL, load_one, o, err);
    if (st == KAP_OK)
        st = oncall_calendars_start(o, err);
    *ret = o;
    if (st != KAP_OK)
        return st;
    opts->definitions->watch(opts->definitions->ctx, KAP_DEFINITION_ON_CALL, on_change, o);
    kap_topics_escalation(opts->topics, &o->escalation);
    return KAP_OK;
}

void kap_oncall_stop(struct kap_oncall *o)
{
    if (!o)
        return;
    o->opts.definitions->watch(o->opts.definitions->ctx, KAP_DEFINITION_ON_CALL, NULL, NULL);
    oncall_calendars_stop(o);
}

void kap_oncall_free(struct kap_oncall *o)
{
    void *p;
    if (!o)
        return;
    kap_topics_escalation(o->opts.topics, NULL);
    for (size_t i = 0; kap_map_next(o->people, &i, NULL, &p);)
        free_person(p);
    for (size_t i = 0; kap_map_next(o->schedules, &i, NULL, &p);)
        free_plan(p);
    for (size_t i = 0; kap_map_next(o->overrides, &i, NULL, &p);)
        kap_arena_free(((struct override *)p)->arena);
    kap_map_free(o->people);
    kap_map_free(o->schedules);
    kap_map_free(o->overrides);
    oncall_turns_done(o);
    kap_mutex_destroy(&o->lock);
    pthread_cond_destroy(&o->wanted);
    kap_free(o);
}
