/* Lists the handlers of topics, and the topics or schedules to which they pass alerts. Callers use this to validate and
 * to show the routing of a site. routing.h declares the functions. */
#include "alerts/state/topics/routing.h"

#include "alerts/state/topics/topics_internal.h"
#include "base/memory/mem.h"

struct kap_str kap_topic_get_schedule(struct kap_str topic)
{
    const struct kap_str prefix = KAP_STR(KAP_SCHEDULE_TOPIC_PREFIX);
    return kap_str_has_prefix(topic, prefix) ? kap_strn(topic.p + prefix.n, topic.n - prefix.n) : KAP_STR("");
}

struct kap_strings kap_handler_get_targets(const struct kap_handler *h)
{
    if (strcmp(h->type->kind, "publish") != 0)
        return (struct kap_strings){ 0 };
    return *(const struct kap_strings *)((const char *)h->options + h->type->props[0].offset);
}

bool kap_handler_drops_alerts(const struct kap_handler *h)
{
    return strcmp(h->type->kind, "publish") == 0 && kap_handler_get_targets(h).n == 0;
}

struct kap_listed_handler *kap_topics_list_handlers(struct kap_topics *ts, size_t *ret_n)
{
    struct kap_listed_handler *all = NULL;
    size_t n = 0, cap = 0;
    void *value;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, NULL, &value);) {
        const struct kap_topic *t = value;
        KAP_GROW(all, cap, n + t->ndefined + t->ninlines);
        for (size_t k = 0; k < t->ndefined; k++)
            all[n++] = (struct kap_listed_handler){ t->name, kap_handler_ref(t->defined[k].handler) };
        for (size_t k = 0; k < t->ninlines && !t->is_closed && kap_topic_is_anonymous(kap_sym_str(t->name)); k++)
            all[n++] = (struct kap_listed_handler){ t->name, kap_handler_ref(t->inlines[k]) };
    }
    kap_unlock(&ts->lock);
    *ret_n = n;
    return all;
}

void kap_topics_each_spec(struct kap_topics *ts, struct kap_str topic,
                          void (*fn)(void *ctx, const struct kap_handler_spec *spec), void *ctx)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    for (size_t i = 0; t && i < t->ndefined; i++)
        fn(ctx, &t->defined[i].spec);
    kap_unlock(&ts->lock);
}
