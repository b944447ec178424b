/* Parses, stores and deletes the definitions of people, on-call schedules and overrides (oncall.h). A person has
 * contacts, such as a mail address, and an override puts a person on call for a limited time.
 *
 * A "plan" is a schedule together with its loaded calendar. The "directory" maps the names that calendars use to
 * people, and a plan's "roster" lists who is on call when according to its calendar. impl.h has the structures. It also
 * declares the oncall_ functions here, which find a person, and build and cache the directory and the rosters.
 *
 * A change is first stored in the registry of definitions, under a key such as "person/ID" or "schedule/ID".
 * On every member the registry then calls the functions of `definition_type`, which update the maps in memory. "The
 * lock" is kap_oncall.lock. */
#include "oncall/impl.h"

#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"
#include "oncall/migrate.h"
#include "oncall/read.h"

static const char *const kind_names[KAP_ONCALL_KINDS] = { "person", "schedule", "override", "absence", "succession" };

/* --- Parsing people --- */

/* Returns the handler type of this kind, or NULL if it does not exist or cannot be a contact, because it is internal or
 * itself escalates. */
static const struct kap_handler_type *find_contact_type(const char *kind)
{
    const struct kap_handler_type *const *t = kap_handler_types;
    while (*t && strcmp((*t)->kind, kind) != 0)
        t++;
    return *t && !(*t)->internal && !(*t)->escalates ? *t : NULL;
}

/* Fails for an unknown kind of contact, and names the kind that was probably meant. */
static enum kap_status fail_unknown_kind(const char *kind, struct kap_error *err)
{
    static const char *const synonyms[][2] = {
        { "call", "twilio" }, { "phone", "twilio" }, { "sms", "twilio" }, { "email", "smtp" }, { "mail", "smtp" }
    };
    const char *meant = NULL;
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++)
        if (strcasecmp((*t)->kind, kind) == 0 && find_contact_type((*t)->kind))
            meant = (*t)->kind;
    for (size_t i = 0; i < KAP_COUNT(synonyms); i++)
        if (strcasecmp(synonyms[i][0], kind) == 0)
            meant = synonyms[i][1];
    if (meant)
        return kap_fail(err, KAP_EINVAL, "no handler of the kind \"%s\" sends messages, did you mean \"%s\"?", kind,
                        meant);
    return kap_fail(err, KAP_EINVAL, "no handler of the kind \"%s\" sends messages", kind);
}

static void free_person(struct person *p)
{
    if (!p)
        return;
    for (size_t i = 0; i < p->ncontacts; i++)
        kap_handler_unref(p->contacts[i].handler);
    json_decref(p->problems);
    kap_arena_free(p->arena);
}

/* Returns the ID for the person's next contact: "ann/ntfy", or "ann/ntfy-2" for the second one of that kind. */
static struct kap_str make_contact_id(const struct person *p, const char *kind)
{
    size_t same = 1;
    for (size_t i = 0; i < p->ncontacts; i++)
        same += strcmp(p->contacts[i].handler->type->kind, kind) == 0;
    return kap_str(same > 1 ? kap_arena_printf(p->arena, "%.*s/%s-%zu", KAP_STR_ARG(p->id), kind, same)
                            : kap_arena_printf(p->arena, "%.*s/%s", KAP_STR_ARG(p->id), kind));
}

/* Sets the ID and creates the handler of contact `c`. `o` is NULL if the person is only being validated. */
static enum kap_status make_handler(const struct kap_oncall *o, struct person *p, const struct kap_handler_spec *given,
                                    struct contact *c, struct kap_error *err)
{
    const struct kap_handler_type *type = find_contact_type(given->kind);
    struct kap_handler_env env;
    struct kap_handler_spec spec = *given;
    if (!type)
        return fail_unknown_kind(given->kind, err);
    c->id = make_contact_id(p, type->kind);
    KAP_AUTO_FREE char *id = kap_strndup(c->id.p, c->id.n);
    spec.id = id;
    if (spec.rules.deliver == KAP_DELIVER_BY_KIND && type->deliver < KAP_DELIVER_NEWEST)
        spec.rules.deliver = KAP_DELIVER_NEWEST;
    if (spec.rules.is_fallback)
        return kap_fail(err, KAP_EINVAL, "only a handler of a topic can be a fallback");
    if (spec.rules.group.interval_ns || spec.title || spec.text)
        return kap_fail(err, KAP_EINVAL, "only a handler of a topic can have a group, a title or a text");
    if (o)
        kap_topics_get_env(o->opts.topics, type, &env);
    return kap_handler_new(type, &spec, o ? &env : NULL, &c->handler, err);
}

/* Parses a contact and appends it to the person. A contact is written like the definition of a handler, with an
 * optional "after" and without topic and ID. Placeholders for those two let the parser of handlers accept it. */
static enum kap_status read_contact(const struct kap_oncall *o, struct person *p, const json_t *json,
                                    struct kap_error *err)
{
    struct contact *c = &p->contacts[p->ncontacts];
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
    p->ncontacts += st == KAP_OK;
    return st;
}

static void add_name(struct kap_people *list, struct kap_str name, struct kap_arena *arena)
{
    list->v = KAP_ARENA_GROW(arena, list->v, list->n);
    list->v[list->n++] = kap_arena_str(arena, name);
}

static enum kap_status read_names(struct person *p, const json_t *names, struct kap_error *err)
{
    enum { MOST = 16 };
    const bool is_list = json_is_array(names);
    const size_t n = is_list ? json_array_size(names) : names != NULL;
    for (size_t i = 0; i < n; i++) {
        const struct kap_str name = kap_str_trim(kap_on_call_get_text(is_list ? json_array_get(names, i) : names));
        if (name.n == 0 || i == MOST)
            return KAP_FAIL_AT_KEY(err, "names", "\"names\" must be a list of at most %d names or mail addresses",
                                   MOST);
        add_name(&p->names, name, p->arena);
    }
    return KAP_OK;
}

/* Adds the recipients of an SMTP contact to the addresses by which calendars may refer to the person. */
static void read_addresses(struct person *p, const struct contact *c, const json_t *json)
{
    const json_t *to = json_object_get(json_object_get(json, "options"), "to");
    if (strcmp(c->handler->type->kind, "smtp") != 0)
        return;
    if (json_is_string(to))
        add_name(&p->addresses, kap_on_call_get_text(to), p->arena);
    for (size_t i = 0; i < json_array_size(to); i++)
        add_name(&p->addresses, kap_on_call_get_text(json_array_get(to, i)), p->arena);
}

static enum kap_status fill_person(const struct kap_oncall *o, struct person *p, const json_t *json,
                                   struct kap_error *err)
{
    enum { MOST = 16 };
    static const char *const known[] = { "id", "person", "names", "contacts", NULL };
    const json_t *id = json_object_get(json, "person"), *list = json_object_get(json, "contacts");
    KAP_TRY(kap_on_call_check_keys(json, known, err));
    if (kap_on_call_read_id(id ? id : json_object_get(json, "id"), p->arena, &p->id, err) != KAP_OK)
        return KAP_WRAP_KEY(err, "id");
    if (json_array_size(list) == 0 || json_array_size(list) > MOST)
        return KAP_FAIL_AT_KEY(err, "contacts", "\"contacts\" must be a list of 1 to %d contacts", MOST);
    p->contacts = KAP_ARENA_ARRAY(p->arena, struct contact, json_array_size(list));
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (read_contact(o, p, json_array_get(list, i), err) != KAP_OK) {
            kap_error_add_element(err, "contacts", i);
            return kap_wrap(err, "contact %zu", i + 1);
        }
        read_addresses(p, &p->contacts[i], json_array_get(list, i));
    }
    return read_names(p, json_object_get(json, "names"), err);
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

enum kap_status kap_oncall_check_person(const json_t *json, void (*fn)(void *ctx, const struct kap_handler *contact),
                                        void *ctx, struct kap_error *err)
{
    struct person *p = NULL;
    KAP_TRY(read_person(NULL, json, &p, err));
    for (size_t i = 0; p && i < p->ncontacts; i++)
        fn(ctx, p->contacts[i].handler);
    free_person(p);
    return KAP_OK;
}

struct person *oncall_find_person(const struct kap_oncall *o, struct kap_str id)
{
    struct person *p = kap_map_get(o->people, id);
    void *other;
    for (size_t i = 0; !p && kap_map_next(o->people, &i, NULL, &other);)
        if (kap_str_is_nocase(id, ((struct person *)other)->id.p))
            p = other;
    return p;
}

/* --- Cached directory and rosters (with the lock held) --- */

const struct kap_directory *oncall_get_directory(struct kap_oncall *o)
{
    void *v;
    if (o->directory)
        return o->directory;
    o->directory = kap_directory_new();
    for (size_t i = 0; kap_map_next(o->people, &i, NULL, &v);) {
        const struct person *p = v;
        kap_directory_add(o->directory, p->id, p->id, KAP_NAME_ID);
        for (size_t k = 0; k < p->names.n; k++)
            kap_directory_add(o->directory, p->names.v[k], p->id, KAP_NAME_GIVEN);
        for (size_t k = 0; k < p->addresses.n; k++)
            kap_directory_add(o->directory, p->addresses.v[k], p->id, KAP_NAME_OF_CONTACT);
    }
    for (size_t i = 0; kap_map_next(o->successions, &i, NULL, &v);) {
        const struct succession *s = v;
        const struct person *p = oncall_find_person_or_successor(o, s->id);
        for (size_t k = 0; p && k <= s->names.n; k++)
            kap_directory_add(o->directory, k < s->names.n ? s->names.v[k] : s->id, p->id, KAP_NAME_OF_PREDECESSOR);
    }
    return o->directory;
}

const struct kap_roster *oncall_get_roster(const struct plan *p)
{
    static const struct kap_roster empty;
    if (!p->calendar)
        return &empty;
    struct plan *own = kap_map_get(p->owner->schedules, p->schedule->id);
    if (!own->roster)
        own->roster = kap_roster_new(p->calendar, oncall_get_directory(p->owner));
    return own->roster;
}

struct kap_duties oncall_get_calendar_duties(const struct plan *p)
{
    const struct kap_roster *roster = oncall_get_roster(p);
    return (struct kap_duties){ roster->v, roster->n };
}

/* Discards the cached directory and the rosters that were built from it, after a person has changed. */
static void invalidate_directory(struct kap_oncall *o)
{
    void *p;
    if (!o->directory)
        return;
    kap_directory_free(KAP_STEAL(o->directory));
    for (size_t i = 0; kap_map_next(o->schedules, &i, NULL, &p);)
        kap_roster_free(KAP_STEAL(((struct plan *)p)->roster));
}

/* --- Definitions in memory --- */

static void free_plan(struct plan *p)
{
    if (!p)
        return;
    kap_schedule_free(p->schedule);
    kap_calendar_free(p->calendar);
    kap_roster_free(p->roster);
    kap_free(p->calendar_error);
    json_decref(p->problems);
    kap_free(p);
}

/* Removes a definition from memory, if it is there. The caller holds the lock. */
static void remove_from_memory(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id)
{
    if (kind == KAP_ONCALL_PERSON) {
        free_person(kap_map_del(o->people, id));
        invalidate_directory(o);
    } else if (kind == KAP_ONCALL_SCHEDULE) {
        free_plan(kap_map_del(o->schedules, id));
        oncall_calendars_wake(o);
    } else if (kind == KAP_ONCALL_SUCCESSION) {
        struct succession *s = kap_map_del(o->successions, id);
        if (s)
            kap_arena_free(s->arena);
        invalidate_directory(o);
    } else {
        struct override *v = kap_map_del(kind == KAP_ONCALL_ABSENCE ? o->absences : o->overrides, id);
        if (v)
            kap_arena_free(v->arena);
    }
}

/* Adds or replaces a schedule, and takes ownership of `s`. The loaded calendar is kept if its address is unchanged. The
 * caller holds the lock. */
static void put_schedule(struct kap_oncall *o, struct kap_schedule *s, json_t *problems)
{
    struct plan *p = kap_map_get(o->schedules, s->id);
    if (!p) {
        p = KAP_NEW(struct plan);
        p->owner = o;
        kap_map_put(o->schedules, s->id, p);
    }
    p->definition_serial = ++o->schedule_serial;
    if (!p->schedule || !kap_str_eq(p->schedule->calendar, s->calendar)) {
        p->address_serial = p->definition_serial;
        kap_calendar_free(KAP_STEAL(p->calendar));
        kap_roster_free(KAP_STEAL(p->roster));
        kap_free(KAP_STEAL(p->calendar_error));
    }
    kap_schedule_free(p->schedule);
    p->schedule = s;
    json_decref(p->problems);
    p->problems = json_incref(problems);
    oncall_calendars_wake(o);
}

/* A definition that is parsed but not yet applied. Exactly one of the first four fields is set. */
struct parsed {
    struct person *person;
    struct kap_schedule *schedule;
    struct override *override;
    struct succession *succession;
    /* For a stored definition, an array of messages about values that are no longer valid (migrate.h). */
    json_t *problems;
};

static enum kap_status parse_definition(const struct kap_oncall *o, enum kap_oncall_kind kind, const json_t *json,
                                        struct parsed *ret, struct kap_error *err)
{
    *ret = (struct parsed){ 0 };
    switch (kind) {
    case KAP_ONCALL_PERSON: return read_person(o, json, &ret->person, err);
    case KAP_ONCALL_SCHEDULE: return kap_schedule_read(json, &ret->schedule, err);
    case KAP_ONCALL_SUCCESSION: return oncall_succession_read(json, &ret->succession, err);
    default: return oncall_override_read(kind, json, &ret->override, err);
    }
}

static struct kap_str get_parsed_id(const struct parsed *p)
{
    if (p->succession)
        return p->succession->id;
    return p->person ? p->person->id : p->schedule ? p->schedule->id : p->override->id;
}

static void parsed_done(const struct parsed *p)
{
    free_person(p->person);
    kap_schedule_free(p->schedule);
    if (p->override)
        kap_arena_free(p->override->arena);
    if (p->succession)
        kap_arena_free(p->succession->arena);
}

/* The registry's callback that puts a parsed definition into effect. Takes ownership of `parsed`. */
static enum kap_status apply_parsed(void *ctx, struct kap_str key, void *parsed, struct kap_error *err)
{
    struct kap_oncall *o = ctx;
    struct parsed *p = parsed;
    kap_lock(&o->lock);
    if (p->person) {
        p->person->problems = json_incref(p->problems);
        remove_from_memory(o, KAP_ONCALL_PERSON, p->person->id);
        kap_map_put(o->people, p->person->id, p->person);
    } else if (p->schedule) {
        put_schedule(o, p->schedule, p->problems);
    } else if (p->succession) {
        remove_from_memory(o, KAP_ONCALL_SUCCESSION, p->succession->id);
        kap_map_put(o->successions, p->succession->id, p->succession);
    } else {
        const bool is_absence = p->override->schedule.n == 0;
        remove_from_memory(o, is_absence ? KAP_ONCALL_ABSENCE : KAP_ONCALL_OVERRIDE, p->override->id);
        kap_map_put(is_absence ? o->absences : o->overrides, p->override->id, p->override);
    }
    o->revision++;
    kap_unlock(&o->lock);
    json_decref(p->problems);
    kap_free(p);
    return KAP_OK;
}

/* --- Stored definitions --- */

/* Splits a key like "person/ann" into kind and ID. Returns false if the kind is unknown. */
static bool split_key(struct kap_str key, enum kap_oncall_kind *kind, struct kap_str *id)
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

static void make_key(enum kap_oncall_kind kind, struct kap_str id, struct kap_buf *ret)
{
    kap_buf_addf(ret, "%s/%.*s", kind_names[kind], KAP_STR_ARG(id));
}

/* Returns a stored definition as the API shows it, or NULL if it is no JSON. The caller owns the result. */
static json_t *decode_stored(struct kap_str text)
{
    json_t *json = json_loadb(text.p, text.n, JSON_ALLOW_NUL, NULL);
    kap_on_call_normalize_keys(json);
    kap_schedule_decode_stored(json);
    return json;
}

/* The registry's callback that parses a stored definition into a struct parsed. Values that only earlier releases
 * accepted keep their meaning, and are logged. */
static enum kap_status parse_stored(void *ctx, struct kap_str key, struct kap_str text, void **ret,
                                    struct kap_error *err)
{
    enum kap_oncall_kind kind;
    struct kap_str id;
    if (!split_key(key, &kind, &id))
        return kap_fail(err, KAP_EINVAL, "this version does not know the kind of a definition");
    json_t *json = decode_stored(text);
    json_t *problems = kap_on_call_migrate(json);
    for (size_t i = 0; i < json_array_size(problems); i++)
        kap_log(KAP_LOG_WARN, "oncall", "a stored definition must be corrected", kap_kv_n("id", key),
                kap_kv_n("err", kap_on_call_get_text(json_array_get(problems, i))));
    struct parsed *p = KAP_NEW(struct parsed);
    const enum kap_status st = parse_definition(ctx, kind, json, p, err);
    json_decref(json);
    if (st != KAP_OK) {
        json_decref(problems);
        kap_free(p);
        return st;
    }
    p->problems = problems;
    *ret = p;
    return KAP_OK;
}

static void discard_parsed(void *parsed)
{
    struct parsed *p = parsed;
    parsed_done(p);
    json_decref(p->problems);
    kap_free(p);
}

static void remove_stored(void *ctx, struct kap_str key)
{
    struct kap_oncall *o = ctx;
    enum kap_oncall_kind kind;
    struct kap_str id;
    if (!split_key(key, &kind, &id))
        return;
    kap_lock(&o->lock);
    remove_from_memory(o, kind, id);
    o->revision++;
    kap_unlock(&o->lock);
}

static const struct kap_definition_type definition_type = {
    .service = "oncall",
    .unusable_message = "cannot use a definition",
    .parse = parse_stored,
    .apply = apply_parsed,
    .discard = discard_parsed,
    .remove = remove_stored,
    .folders = oncall_folders,
};

enum kap_status oncall_store_definition(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id,
                                        json_t *json, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (kind == KAP_ONCALL_SCHEDULE)
        kap_schedule_encode_stored(json);
    KAP_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    make_key(kind, id, &key);
    return kap_definitions_put(o->opts.definitions, KAP_DEFINITION_ON_CALL, kap_buf_str(&key), kap_str(text), err);
}

/* Deletes the overrides or absences that ended more than 400 days ago, until when reports need them for the hours on
 * call. It is called whenever one is created. */
static void drop_old_overrides(struct kap_oncall *o, enum kap_oncall_kind kind)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const int64_t before_ns = kap_clock_wall(o->opts.clock) - KAP_HOUR * 24 * 400;
    const struct kap_map *all = kind == KAP_ONCALL_ABSENCE ? o->absences : o->overrides;
    size_t n = 0;
    void *p;
    kap_lock(&o->lock);
    struct kap_str *old = KAP_ARENA_ARRAY(arena, struct kap_str, kap_map_len(all) + 1);
    for (size_t i = 0; kap_map_next(all, &i, NULL, &p);)
        if (((const struct override *)p)->duty.to_ns < before_ns)
            old[n++] = kap_arena_str(arena, ((const struct override *)p)->id);
    kap_unlock(&o->lock);
    for (size_t i = 0; i < n; i++)
        (void)kap_oncall_drop(o, kind, old[i], NULL);
}

/* Checks that the definition uses only programs and files of the server that `access` allows. It inspects the parsed
 * form, because the JSON has several spellings for the same handler. */
static enum kap_status check_host_access(const struct parsed *p, struct kap_host_access access, struct kap_error *err)
{
    for (size_t i = 0; p->person && i < p->person->ncontacts; i++)
        KAP_TRY(kap_host_check_handler(access, p->person->contacts[i].handler->type,
                                       p->person->contacts[i].handler->options, err));
    const bool reads_file = p->schedule && p->schedule->calendar.n && !oncall_is_url(p->schedule->calendar);
    return reads_file ? kap_host_check(access.right, KAP_HOST_READ, "the calendar", err) : KAP_OK;
}

/* Validates a definition from a user and stores it. Normalizes and completes `json` in place. */
static enum kap_status check_and_store(struct kap_oncall *o, enum kap_oncall_kind kind, json_t *json,
                                       struct kap_host_access access, struct kap_buf *ret_id, struct kap_error *err)
{
    struct parsed p;
    enum kap_status st = KAP_OK;
    kap_on_call_normalize_keys(json);
    if (kind == KAP_ONCALL_OVERRIDE || kind == KAP_ONCALL_ABSENCE)
        KAP_TRY(oncall_override_complete(o, kind, json, err));
    KAP_TRY(parse_definition(o, kind, json, &p, err));
    if (p.schedule && kap_calendar_source_check(p.schedule->calendar, err) != KAP_OK)
        st = kap_wrap(err, "schedule: \"calendar\"");
    if (st == KAP_OK)
        st = check_host_access(&p, access, err);
    if (st == KAP_OK)
        st = oncall_store_definition(o, kind, get_parsed_id(&p), json, err);
    if (st == KAP_OK && p.person) /* Somebody who returns gets the own pages again. */
        (void)kap_oncall_drop(o, KAP_ONCALL_SUCCESSION, p.person->id, NULL);
    if (st == KAP_OK && ret_id)
        kap_buf_add(ret_id, get_parsed_id(&p));
    parsed_done(&p);
    return st;
}

enum kap_status kap_oncall_put(struct kap_oncall *o, enum kap_oncall_kind kind, const json_t *given,
                               struct kap_host_access access, struct kap_buf *ret_id, struct kap_error *err)
{
    json_t *json = json_deep_copy(given);
    const enum kap_status st = check_and_store(o, kind, json, access, ret_id, err);
    json_decref(json);
    if (st == KAP_OK && (kind == KAP_ONCALL_OVERRIDE || kind == KAP_ONCALL_ABSENCE))
        drop_old_overrides(o, kind);
    return st;
}

json_t *kap_oncall_get(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 }, text = { 0 };
    make_key(kind, id, &key);
    if (kap_definitions_get(o->opts.definitions, KAP_DEFINITION_ON_CALL, kap_buf_str(&key), &text, NULL) != KAP_OK)
        return NULL;
    return decode_stored(kap_buf_str(&text));
}

static bool is_among(const struct kap_oncall *o, struct kap_people people, const struct person *person)
{
    for (size_t i = 0; i < people.n; i++)
        if (oncall_find_person(o, people.v[i]) == person)
            return true;
    return false;
}

/* Past calendar entries do not count, because users rarely delete them. */
bool oncall_names_person(const struct plan *p, const struct person *person, int64_t now_ns)
{
    const struct kap_duties calendar = oncall_get_calendar_duties(p);
    bool names = false;
    for (size_t i = 0; i < p->schedule->nrotations; i++)
        names |= is_among(p->owner, p->schedule->rotations[i].people, person);
    for (size_t i = 0; i < p->schedule->nsteps; i++)
        names |= is_among(p->owner, p->schedule->steps[i].people, person);
    for (size_t i = 0; i < calendar.n; i++)
        names |= calendar.v[i].to_ns > now_ns && kap_str_eq(calendar.v[i].person, person->id);
    return names;
}

char *kap_oncall_list_references(struct kap_oncall *o, struct kap_str id, bool with_schedules)
{
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    KAP_AUTO_BUF struct kap_buf references = { 0 };
    struct kap_str name;
    void *p;
    kap_lock(&o->lock);
    const struct person *person = kap_map_get(o->people, id);
    for (size_t i = 0; person && with_schedules && kap_map_next(o->schedules, &i, &name, &p);)
        if (oncall_names_person(p, person, now_ns))
            kap_buf_addf(&references, "%sschedule %.*s", references.n ? ", " : "", KAP_STR_ARG(name));
    for (size_t i = 0; person && kap_map_next(o->overrides, &i, &name, &p);) {
        const struct override *v = p;
        if (v->duty.to_ns > now_ns && kap_map_get(o->schedules, v->schedule) &&
            oncall_find_person(o, v->duty.person) == person)
            kap_buf_addf(&references, "%soverride %.*s", references.n ? ", " : "", KAP_STR_ARG(name));
    }
    kap_unlock(&o->lock);
    return references.n ? kap_strdup(references.p) : NULL;
}

enum kap_status kap_oncall_check_removal(struct kap_oncall *o, struct kap_str id, struct kap_error *err)
{
    KAP_AUTO_FREE char *references = kap_oncall_list_references(o, id, true);
    return references
               ? kap_fail(err, KAP_ESTATE, "%.*s cannot be removed while named by %s", KAP_STR_ARG(id), references)
               : KAP_OK;
}

json_t *kap_oncall_list_ids(struct kap_oncall *o, enum kap_oncall_kind kind)
{
    const struct kap_map *const maps[KAP_ONCALL_KINDS] = { o->people, o->schedules, o->overrides, o->absences,
                                                           o->successions };
    json_t *ids = json_object();
    struct kap_str id;
    kap_lock(&o->lock);
    for (size_t i = 0; kap_map_next(maps[kind], &i, &id, NULL);)
        json_object_setn_new(ids, id.p, id.n, json_true());
    kap_unlock(&o->lock);
    return ids;
}

/* Stores the absence of an override that is about to be deleted, unless it has none or has ended. */
static enum kap_status keep_absence(struct kap_oncall *o, struct kap_str id, const json_t *override,
                                    struct kap_error *err)
{
    json_auto_t *absence = json_deep_copy(override);
    kap_lock(&o->lock);
    const struct override *v = kap_map_get(o->overrides, id);
    const bool is_needed = v && v->away.n && v->duty.to_ns > kap_clock_wall(o->opts.clock);
    kap_unlock(&o->lock);
    if (!is_needed)
        return KAP_OK;
    json_object_set(absence, "person", json_object_get(override, "away"));
    json_object_del(absence, "away");
    json_object_del(absence, "schedule");
    return oncall_store_definition(o, KAP_ONCALL_ABSENCE, id, absence, err);
}

enum kap_status kap_oncall_drop(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id,
                                struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    json_auto_t *old = kap_oncall_get(o, kind, id);
    json_auto_t *cover = !old && kind == KAP_ONCALL_ABSENCE ? kap_oncall_get(o, KAP_ONCALL_OVERRIDE, id) : NULL;
    if (json_object_del(cover, "away") == 0)
        return oncall_store_definition(o, KAP_ONCALL_OVERRIDE, id, cover, err);
    if (!old)
        return kap_fail(err, KAP_ENOTFOUND, "there is no %s \"%.*s\"", kind_names[kind], KAP_STR_ARG(id));
    if (kind == KAP_ONCALL_OVERRIDE)
        KAP_TRY(keep_absence(o, id, old, err));
    make_key(kind, id, &key);
    return kap_definitions_drop(o->opts.definitions, KAP_DEFINITION_ON_CALL, kap_buf_str(&key), err);
}

/* --- Creation and shutdown --- */

enum kap_status kap_oncall_new(const struct kap_oncall_options *opts, struct kap_oncall **ret, struct kap_error *err)
{
    struct kap_oncall *o = KAP_NEW(struct kap_oncall);
    o->opts = *opts;
    o->people = kap_map_new();
    o->schedules = kap_map_new();
    o->overrides = kap_map_new();
    o->absences = kap_map_new();
    o->successions = kap_map_new();
    kap_mutex_init(&o->lock, "oncall");
    enum kap_status st = kap_definitions_register(opts->definitions, KAP_DEFINITION_ON_CALL, &definition_type, o, err);
    if (st == KAP_OK && opts->data_dir) /* A draft (draft.h) has no directory, and reads no calendars. */
        st = oncall_calendars_start(o, err);
    if (st != KAP_OK) {
        kap_definitions_unregister(opts->definitions, KAP_DEFINITION_ON_CALL);
        kap_oncall_free(o);
        return st;
    }
    *ret = o;
    const struct kap_schedules schedules = oncall_make_callbacks(o);
    kap_topics_set_schedules(opts->topics, &schedules);
    return KAP_OK;
}

void kap_oncall_stop(struct kap_oncall *o)
{
    if (!o)
        return;
    kap_definitions_unregister(o->opts.definitions, KAP_DEFINITION_ON_CALL);
    oncall_calendars_stop(o);
}

void kap_oncall_free(struct kap_oncall *o)
{
    void *p;
    if (!o)
        return;
    kap_topics_set_schedules(o->opts.topics, NULL);
    for (size_t i = 0; kap_map_next(o->people, &i, NULL, &p);)
        free_person(p);
    for (size_t i = 0; kap_map_next(o->schedules, &i, NULL, &p);)
        free_plan(p);
    for (size_t i = 0; kap_map_next(o->overrides, &i, NULL, &p);)
        kap_arena_free(((struct override *)p)->arena);
    for (size_t i = 0; kap_map_next(o->absences, &i, NULL, &p);)
        kap_arena_free(((struct override *)p)->arena);
    for (size_t i = 0; kap_map_next(o->successions, &i, NULL, &p);)
        kap_arena_free(((struct succession *)p)->arena);
    kap_directory_free(o->directory);
    kap_map_free(o->absences);
    kap_map_free(o->successions);
    kap_map_free(o->people);
    kap_map_free(o->schedules);
    kap_map_free(o->overrides);
    kap_mutex_destroy(&o->lock);
    kap_free(o);
}
