/* GET /alerts/receivers: an overview of who gets which alerts. A *receiver* is a handler of a topic, or a contact of an
 * on-call person. Each is listed with its conditions and its destination, without secrets. Users who may only read do
 * not see destinations. The route runs in the `http call` pool. */
#include "alerts/notify/destination.h"
#include "alerts/notify/service.h"
#include "alerts/state/topics/topics.h"
#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "oncall/oncall.h"

struct receiver {
    /* The topic and the ID of the handler. A contact has an empty topic. */
    struct kap_str topic, id;
    /* The expression that events must match; empty if there is none. */
    struct kap_str match;
};

/* All receivers. They are collected first and written later, because the collecting callbacks run under the locks of
 * the topics and of the people. */
struct receivers {
    struct kap_arena *arena;
    struct receiver *v;
    size_t n;
};

static void add_handler(void *ctx, struct kap_str topic, struct kap_str id, const char *kind)
{
    struct receivers *all = ctx;
    all->v = KAP_ARENA_GROW(all->arena, all->v, all->n);
    all->v[all->n++] = (struct receiver){ kap_arena_str(all->arena, topic), kap_arena_str(all->arena, id),
                                          KAP_STR("") };
}

/* Adds the handlers of all topics, and then looks up their match expressions. */
static void add_handlers(struct receivers *all, struct kap_topics *topics)
{
    const size_t first = all->n;
    kap_topics_each_handler(topics, add_handler, all);
    for (size_t i = first; i < all->n; i++) {
        struct kap_json_tree tree;
        struct kap_json j;
        kap_json_tree_init(&j, &tree);
        (void)kap_topics_handler_json(topics, all->v[i].topic, all->v[i].id, &j, NULL);
        json_auto_t *definition = kap_json_tree_done(&j); /* A handler in a script has no definition. */
        all->v[i].match = kap_arena_str(all->arena, kap_json_get_str(definition, "match"));
    }
}

static void add_contact(void *ctx, struct kap_str id)
{
    add_handler(ctx, KAP_STR(""), id, NULL);
}

/* Adds the contacts of a person, with the match expressions from the person's definition. */
static void add_contacts(struct receivers *all, struct kap_oncall *oncall, struct kap_str person)
{
    const size_t first = all->n;
    json_auto_t *definition = kap_oncall_get(oncall, KAP_ONCALL_PERSON, person);
    const json_t *contacts = json_object_get(definition, "contacts");
    (void)kap_oncall_each_contact(oncall, person, add_contact, all);
    for (size_t i = first; i < all->n; i++)
        all->v[i].match = kap_arena_str(all->arena, kap_json_get_str(json_array_get(contacts, i - first), "match"));
}

/* Writes the value of an option that names a destination, unless it is empty or secret. An HTTP URL is reduced to its
 * host, because the path of a webhook is its secret. */
static void write_address(struct kap_json *j, const struct kap_prop *p, struct kap_str text)
{
    if (kap_url_is_http(text))
        kap_json_str(j, kap_url_find_public_address(text));
    else if (text.n && !kap_prop_is_hidden(p))
        kap_json_str(j, text);
}

/* Writes where a handler sends: the "section" and "element" of the configuration that it uses, and in "to" the options
 * that name a destination, such as a channel or mail addresses. */
static void write_destination(struct kap_json *j, const struct kap_handler *h)
{
    const struct kap_str element = kap_service_get_name(h->type, h->options);
    if (h->type->section && (element.n || h->type->config_name || !h->type->config_many))
        kap_json_member_cstr(j, "section", h->type->section);
    if (element.n)
        kap_json_member_str(j, "element", element);
    kap_json_member_array(j, "to");
    for (const struct kap_prop *p = h->type->props; p && p->kind != KAP_PROP_END; p++) {
        const void *member = (const char *)h->options + p->offset;
        if (!kap_destination_has_option(p))
            continue;
        if (p->kind == KAP_PROP_STRING && ((const struct kap_str *)member)->p != element.p)
            write_address(j, p, *(const struct kap_str *)member);
        const struct kap_strings *list = p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD ? member : NULL;
        for (size_t i = 0; list && i < list->n; i++)
            write_address(j, p, list->v[i]);
    }
    kap_json_array_end(j);
}

/* Writes one receiver, or nothing if it was deleted since it was collected. */
static void write_receiver(struct kap_json *j, struct kap_topics *topics, const struct receiver *r,
                           bool shows_destination)
{
    struct kap_handler *h = kap_topics_find_handler(topics, r->topic, r->id);
    if (!h)
        return;
    kap_json_object(j);
    kap_json_member_str(j, "topic", r->topic);
    kap_json_member_str(j, "handler", r->id);
    kap_json_member_cstr(j, "kind", h->type->kind);
    kap_json_member_str(j, "match", r->match);
    kap_handler_rules_json(&h->rules, j);
    if (shows_destination)
        write_destination(j, h);
    kap_json_object_end(j);
    kap_handler_unref(h);
}

static void list_receivers(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct receivers all = { .arena = kap_request_arena(rq) };
    struct kap_json j;
    json_t *people = kap_oncall_list_ids(api->oncall, KAP_ONCALL_PERSON), *value;
    const char *person;
    add_handlers(&all, api->topics);
    json_object_foreach(people, person, value) add_contacts(&all, api->oncall, kap_str(person));
    json_decref(people);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "receivers");
    for (size_t i = 0; i < all.n; i++)
        write_receiver(&j, api->topics, &all.v[i], !kap_request_is_reader(rq));
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_receivers[] = {
    { "GET", "/alerts/receivers", list_receivers, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
