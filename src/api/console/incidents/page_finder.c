/* Implements page_finder.h. */
#include "api/console/incidents/page_finder.h"

#include "alerts/notify/destination.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

struct kap_page_finder {
    const struct kap_api *api;
    void (*fn)(void *ctx, const struct kap_sent_page *page);
    void *ctx;
    struct kap_arena *arena;
    /* Maps a contact's ID or "TOPIC/HANDLER" to the time at which the message that was read last has ended. */
    struct kap_map *message_ends;
    /* Maps a handler, a topic and an event ID to struct service_alert. */
    struct kap_map *service_alerts;
};

/* Tracks the deliveries of an alert to a paging service. The service pages once for each level, but is also sent
 * acknowledgements and repetitions. The history is read backwards, so a delivery is known to be a page only when the
 * one before it has another level, unless it has reopened the incident. */
struct service_alert {
    /* The delivery that was read last, and its level. The level is OK if it cannot be a page. */
    struct kap_sent_page candidate;
    enum kap_level level;
};

struct kap_page_finder *kap_page_finder_new(const struct kap_api *api,
                                            void (*fn)(void *ctx, const struct kap_sent_page *page), void *ctx)
{
    struct kap_page_finder *f = KAP_NEW(struct kap_page_finder);
    *f = (struct kap_page_finder){ api, fn, ctx, kap_arena_new(), kap_map_new(), kap_map_new() };
    return f;
}

static const struct kap_handler_type *find_type(const struct kap_api *api, struct kap_str kind)
{
    for (const struct kap_handler_type *const *t = api->handler_types; t && *t; t++)
        if (kap_str_is(kind, (*t)->kind))
            return *t;
    return NULL;
}

/* Returns false if the delivery belongs to the same message as the handler's previous one, which ended with it. */
static bool begins_message(const struct kap_page_finder *f, struct kap_str handler, int64_t ended_ns)
{
    int64_t *previous_ns = kap_map_get(f->message_ends, handler);
    if (previous_ns && *previous_ns == ended_ns)
        return false;
    if (!previous_ns) {
        previous_ns = KAP_ARENA_NEW(f->arena, int64_t);
        (void)kap_map_put(f->message_ends, handler, previous_ns);
    }
    *previous_ns = ended_ns;
    return true;
}

static struct service_alert *ensure_service_alert(const struct kap_page_finder *f, struct kap_str handler,
                                                  const struct kap_recorded_delivery *d)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s %.*s ", KAP_STR_ARG(handler), KAP_STR_ARG(d->topic));
    kap_buf_add(&key, d->event);
    struct service_alert *alert = kap_map_get(f->service_alerts, kap_buf_str(&key));
    if (alert)
        return alert;
    alert = KAP_ARENA_NEW(f->arena, struct service_alert);
    alert->candidate.event = kap_arena_str(f->arena, d->event);
    (void)kap_map_put(f->service_alerts, kap_buf_str(&key), alert);
    return alert;
}

void kap_page_finder_add(struct kap_page_finder *f, const struct kap_recorded_delivery *d)
{
    const struct kap_handler_type *type = find_type(f->api, d->kind);
    const bool is_person = kap_is_contact(d->handler), is_service = type && type->deliver == KAP_DELIVER_INCIDENT;
    if (!d->sent || !(is_person || is_service || (type && type->makes_calls)))
        return;
    KAP_AUTO_BUF struct kap_buf handler = { 0 };
    if (!is_person)
        kap_buf_addf(&handler, "%.*s/", KAP_STR_ARG(d->topic));
    kap_buf_add(&handler, d->handler);
    const bool is_page = d->level != KAP_LEVEL_OK && begins_message(f, kap_buf_str(&handler), d->last.at_ns);
    struct kap_sent_page page = { kap_sym(d->topic), kap_sym(d->handler), d->event, d->time_ns, d->last.at_ns };
    if (!is_service) {
        if (is_page)
            f->fn(f->ctx, &page);
        return;
    }
    struct service_alert *alert = ensure_service_alert(f, kap_buf_str(&handler), d);
    if (alert->level != KAP_LEVEL_OK && alert->level != d->level)
        f->fn(f->ctx, &alert->candidate);
    page.event = alert->candidate.event;
    if (is_page && d->has_reopened)
        f->fn(f->ctx, &page);
    *alert = (struct service_alert){ page, is_page && !d->has_reopened ? d->level : KAP_LEVEL_OK };
}

void kap_page_finder_finish(struct kap_page_finder *f)
{
    void *value;
    for (size_t i = 0; kap_map_next(f->service_alerts, &i, NULL, &value);) {
        const struct service_alert *alert = value;
        if (alert->level != KAP_LEVEL_OK)
            f->fn(f->ctx, &alert->candidate);
    }
    kap_map_free(f->message_ends);
    kap_map_free(f->service_alerts);
    kap_arena_free(f->arena);
    kap_free(f);
}
