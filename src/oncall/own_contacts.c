/* Implements oncall/own_contacts.h by editing the JSON of a person. The names of options may be written in any case. */
#include "oncall/own_contacts.h"

#include "alerts/handlers/handlers.h"
#include "alerts/notify/service.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "oncall/impl.h"
#include "oncall/read.h"

#include <strings.h>

/* The limits of a contact's recipients and of its delay as text. */
enum { PHONE_BYTES = 64, ADDRESS_BYTES = 254, ADDRESSES = 8, AFTER_BYTES = 32 };

enum medium { SMS, CALL, MAIL, OTHER_MEDIUM };
static const char *const medium_names[OTHER_MEDIUM] = { "sms", "call", "mail" };

/* --- The person of a user --- */

static bool has_name(const struct person *p, struct kap_str name)
{
    for (size_t i = 0; i < p->names.n; i++)
        if (kap_str_eq(p->names.v[i], name))
            return true;
    return false;
}

/* Returns the only person who has this name, or NULL. The caller holds the lock. */
static const struct person *find_by_name(const struct kap_oncall *o, struct kap_str name)
{
    const struct person *found = NULL;
    size_t n = 0;
    void *p;
    for (size_t i = 0; kap_map_next(o->people, &i, NULL, &p);)
        if (has_name(p, name)) {
            found = p;
            n++;
        }
    return n == 1 ? found : NULL;
}

bool kap_oncall_find_user(struct kap_oncall *o, struct kap_str user, struct kap_buf *ret_id)
{
    kap_lock(&o->lock);
    const struct person *p = kap_map_get(o->people, user);
    if (!p)
        p = find_by_name(o, user);
    if (p)
        kap_buf_add(ret_id, p->id);
    kap_unlock(&o->lock);
    return p != NULL;
}

/* --- Reading contacts --- */

static json_t *get_option(const json_t *contact, const char *name)
{
    json_t *options = json_object_get(contact, "options");
    for (void *it = json_object_iter(options); it; it = json_object_iter_next(options, it))
        if (strcasecmp(json_object_iter_key(it), name) == 0)
            return json_object_iter_value(it);
    return NULL;
}

static enum medium get_medium(const json_t *contact)
{
    const struct kap_str kind = kap_json_get_str(contact, "kind");
    if (kap_str_is(kind, kap_handler_twilio.kind))
        return json_is_true(get_option(contact, "call")) ? CALL : SMS;
    return kap_str_is(kind, kap_handler_smtp.kind) ? MAIL : OTHER_MEDIUM;
}

/* Appends the option "to", which is a text or a list, with commas. */
static void add_recipients(const json_t *to, struct kap_buf *out)
{
    kap_buf_add(out, kap_json_text(to));
    for (size_t i = 0; i < json_array_size(to); i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", kap_json_text(json_array_get(to, i)).p);
}

void kap_own_contacts_json(const json_t *person, struct kap_json *j)
{
    const json_t *contacts = json_object_get(person, "contacts");
    kap_json_member_array(j, "contacts");
    for (size_t i = 0; i < json_array_size(contacts); i++) {
        const json_t *contact = json_array_get(contacts, i);
        const enum medium medium = get_medium(contact);
        KAP_AUTO_BUF struct kap_buf to = { 0 };
        kap_json_object(j);
        kap_json_member_str(j, "kind", kap_json_get_str(contact, "kind"));
        kap_json_member_str(j, "after", kap_json_get_str(contact, "after"));
        if (medium != OTHER_MEDIUM) {
            add_recipients(get_option(contact, "to"), &to);
            kap_json_member_cstr(j, "medium", medium_names[medium]);
            kap_json_member_str(j, "to", kap_buf_str(&to));
        }
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* --- Mail addresses, which are also names in calendars --- */

/* Returns whether the text is a plain mail address. Braces are refused, because the option "to" is a template. */
static bool is_mail_address(struct kap_str text)
{
    size_t at_signs = 0;
    for (size_t i = 0; i < text.n; i++) {
        if ((unsigned char)text.p[i] <= ' ' || strchr("\x7f\"(),:;<>[\\]{}", text.p[i]))
            return false;
        at_signs += text.p[i] == '@';
    }
    return at_signs == 1 && text.n <= ADDRESS_BYTES && text.p[0] != '@' && text.p[text.n - 1] != '@';
}

/* Appends the addresses in a text with commas to the array `list`. */
static enum kap_status read_addresses(struct kap_str text, json_t *list, struct kap_error *err)
{
    do {
        const struct kap_str address = kap_str_trim(kap_str_item(&text));
        if (!is_mail_address(address) || json_array_size(list) == ADDRESSES)
            return KAP_FAIL_AT_KEY(
                err, "to",
                "write 1 to %d mail addresses like ann@example.org, with commas between them and at most %d bytes each",
                ADDRESSES, ADDRESS_BYTES);
        json_array_append_new(list, json_stringn(address.p, address.n));
    } while (text.n);
    return KAP_OK;
}

static bool contains_nocase(struct kap_str text, struct kap_str part)
{
    for (size_t i = 0; i + part.n <= text.n; i++)
        if (strncasecmp(text.p + i, part.p, part.n) == 0)
            return true;
    return false;
}

static bool is_listed(struct kap_people list, struct kap_str address)
{
    for (size_t i = 0; i < list.n; i++)
        if (list.v[i].n == address.n && contains_nocase(list.v[i], address))
            return true;
    return false;
}

/* Returns the addresses of all mail contacts in the definition of a person. */
static struct kap_people list_addresses(const json_t *person, struct kap_arena *arena)
{
    const json_t *contacts = json_object_get(person, "contacts");
    struct kap_people all = { 0 };
    for (size_t i = 0; i < json_array_size(contacts); i++) {
        const json_t *contact = json_array_get(contacts, i), *to = get_option(contact, "to");
        const size_t n = json_is_string(to) ? 1 : json_array_size(to);
        for (size_t k = 0; k < n && get_medium(contact) == MAIL; k++) {
            all.v = KAP_ARENA_GROW(arena, all.v, all.n);
            all.v[all.n++] = kap_json_text(json_is_string(to) ? to : json_array_get(to, k));
        }
    }
    return all;
}

static bool is_in_calendar(const struct kap_calendar *calendar, struct kap_str address)
{
    bool is_found = false;
    for (size_t i = 0; calendar && i < calendar->nlabels && !is_found; i++) {
        const struct kap_calendar_label *label = &calendar->labels[i];
        is_found = contains_nocase(label->title, address);
        for (size_t k = 0; k < label->nattendees; k++)
            is_found |= contains_nocase(label->attendees[k].address, address);
    }
    return is_found;
}

/* Returns the person for whom an address stands in calendars, or "". The caller holds the lock. */
static struct kap_str find_owner(struct kap_oncall *o, struct kap_str address)
{
    struct kap_named named;
    kap_directory_find(oncall_get_directory(o), &(struct kap_calendar_label){ .title = address }, &named);
    return named.n ? named.people[0] : KAP_STR("");
}

/* Fails if the new addresses would take shifts of a calendar away from somebody. An address that two people have names
 * neither of them, and one that nobody has names nobody. The caller holds the lock. */
static enum kap_status check_addresses(struct kap_oncall *o, const struct person *p, struct kap_people after,
                                       struct kap_error *err)
{
    for (size_t i = 0; i < after.n; i++) {
        const struct kap_str owner = is_listed(p->addresses, after.v[i]) ? p->id : find_owner(o, after.v[i]);
        if (owner.n && !kap_str_eq(owner, p->id))
            return KAP_FAIL_AT_KEY(err, "to", "another person has this address: sharing it needs the permission api");
    }
    for (size_t i = 0; i < p->addresses.n; i++) {
        const struct kap_str address = p->addresses.v[i];
        struct kap_str schedule;
        void *plan;
        if (is_listed(after, address) || is_listed(p->names, address) || !kap_str_eq(find_owner(o, address), p->id))
            continue;
        for (size_t k = 0; kap_map_next(o->schedules, &k, &schedule, &plan);)
            if (is_in_calendar(((const struct plan *)plan)->calendar, address))
                return KAP_FAIL_AT_KEY(err, "to",
                                       "the calendar of the schedule %.*s names you by the address %.*s, so you would "
                                       "lose your shifts: have it added to your \"names\" first",
                                       KAP_STR_ARG(schedule), KAP_STR_ARG(address));
    }
    return KAP_OK;
}

static enum kap_status check_calendars(struct kap_oncall *o, struct kap_str id, const json_t *person,
                                       struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_people after = list_addresses(person, arena);
    kap_lock(&o->lock);
    const struct person *p = kap_map_get(o->people, id);
    const enum kap_status st = p ? check_addresses(o, p, after, err) : KAP_OK;
    kap_unlock(&o->lock);
    return st;
}

/* --- Changing contacts --- */

/* Replaces an option in all of its spellings, or removes it if `value` is NULL. Takes ownership of `value`. */
static void set_option(json_t *contact, const char *name, json_t *value)
{
    const char *key;
    json_t *old;
    void *next;
    if (!json_is_object(json_object_get(contact, "options")))
        json_object_set_new(contact, "options", json_object());
    json_t *options = json_object_get(contact, "options");
    json_object_foreach_safe(options, next, key, old)
    {
        if (strcasecmp(key, name) == 0)
            json_object_del(options, key);
    }
    if (value)
        json_object_set_new(options, name, value);
}

static enum kap_status read_medium(const json_t *wanted, enum medium *ret, struct kap_error *err)
{
    for (*ret = SMS; *ret < OTHER_MEDIUM; (*ret)++)
        if (kap_str_is(kap_json_get_str(wanted, "medium"), medium_names[*ret]))
            return KAP_OK;
    return KAP_FAIL_AT_KEY(err, "medium", "\"medium\" must be sms, call or mail");
}

/* Gives a new contact its kind. Fails if the service is not enabled, because the person might then delete the contact
 * that works. */
static enum kap_status set_kind(const struct kap_oncall *o, json_t *contact, enum medium medium, struct kap_error *err)
{
    const struct kap_handler_type *type = medium == MAIL ? &kap_handler_smtp : &kap_handler_twilio;
    struct kap_handler_env env;
    kap_topics_get_env(o->opts.topics, type, &env);
    if (env.nconfigs == 0 || !kap_service_flag(type, env.config, "enabled"))
        return KAP_FAIL_AT_KEY(err, "medium", "this server cannot use that medium, because [%s] is not enabled",
                               type->section);
    json_object_set_new(contact, "kind", json_string(type->kind));
    return KAP_OK;
}

static enum kap_status set_recipient(json_t *contact, enum medium medium, struct kap_str to, struct kap_error *err)
{
    if (medium == MAIL) {
        json_t *list = json_array();
        set_option(contact, "to", list);
        return read_addresses(to, list, err);
    }
    if (to.n > PHONE_BYTES)
        return KAP_FAIL_AT_KEY(err, "to", "\"to\" must be a phone number of at most %d bytes", PHONE_BYTES);
    set_option(contact, "to", json_stringn(to.p, to.n)); /* The handler validates the number. */
    set_option(contact, "call", medium == CALL ? json_true() : NULL);
    return KAP_OK;
}

/* Applies `wanted` to a contact, which is empty if it is new. */
static enum kap_status edit_contact(const struct kap_oncall *o, json_t *contact, const json_t *wanted,
                                    struct kap_error *err)
{
    static const char *const known[] = { "medium", "to", "after", NULL };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_str to, after;
    enum medium medium;
    KAP_TRY(kap_on_call_check_keys(wanted, known, err));
    KAP_TRY(read_medium(wanted, &medium, err));
    KAP_TRY(kap_on_call_read_text(wanted, "to", arena, &to, err));
    KAP_TRY(kap_on_call_read_text(wanted, "after", arena, &after, err));
    if (json_object_size(contact) == 0)
        KAP_TRY(set_kind(o, contact, medium, err));
    if ((get_medium(contact) == MAIL) != (medium == MAIL))
        return KAP_FAIL_AT_KEY(err, "medium", "a contact cannot change between phone and mail: add another one");
    after = kap_str_trim(after);
    if (after.n > AFTER_BYTES)
        return KAP_FAIL_AT_KEY(err, "after", "\"after\" must be a duration of at most %d bytes", AFTER_BYTES);
    if (after.n)
        json_object_set_new(contact, "after", json_stringn(after.p, after.n));
    else if (json_object_get(wanted, "after"))
        json_object_del(contact, "after");
    return set_recipient(contact, medium, kap_str_trim(to), err);
}

enum kap_status kap_own_contacts_change(struct kap_oncall *o, struct kap_str id, json_t *person, size_t index,
                                        const json_t *wanted, struct kap_error *err)
{
    json_t *contacts = json_object_get(person, "contacts");
    const bool is_new = index == KAP_NEW_CONTACT;
    if (is_new) {
        index = json_array_size(contacts);
        json_array_append_new(contacts, json_object());
    } else if (index >= json_array_size(contacts)) {
        return kap_fail(err, KAP_ENOTFOUND, "%.*s has no such contact", KAP_STR_ARG(id));
    } else if (!wanted && json_array_size(contacts) == 1) {
        return kap_fail(err, KAP_EINVAL, "you cannot delete your last contact: add another one first");
    } else if (get_medium(json_array_get(contacts, index)) == OTHER_MEDIUM) {
        return kap_fail(err, KAP_EDENIED,
                        "this contact is not a phone number or a mail address, so changing it needs "
                        "the permission api");
    }
    if (wanted)
        KAP_TRY(edit_contact(o, json_array_get(contacts, index), wanted, err));
    else
        json_array_remove(contacts, index);
    /* A request that is repeated after a lost response must not add the contact twice. */
    for (size_t i = 0; is_new && i < index; i++)
        if (json_equal(json_array_get(contacts, i), json_array_get(contacts, index)))
            return KAP_OK;
    KAP_TRY(check_calendars(o, id, person, err));
    /* Whatever in the definition uses the host was checked when somebody else defined it, and is unchanged. */
    const enum kap_status st = kap_oncall_put(o, KAP_ONCALL_PERSON, person, KAP_HOST_FULL_ACCESS, NULL, err);
    KAP_AUTO_FREE char *number_field = kap_asprintf("/contacts/%zu/options/to", index);
    if (st == KAP_EINVAL && err && strcmp(err->field, number_field) == 0)
        return KAP_FAIL_AT_KEY(err, "to", "write the phone number with its country code, such as +1 202 555 0123");
    return st;
}
