/* Adds the stored texts of notifications to a JSON list of deliveries (sent_texts.h). It indexes the deliveries in a
 * map, and then reads the texts from the history, newest first, until each delivery has one. */
#include "api/console/handlers/sent_texts.h"

#include "alerts/notify/content/sent_content.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/time/gotime.h"
#include "history/history.h"

/* The deliveries that have no text yet. */
struct delivery_index {
    /* Maps a key from make_key() to the delivery's JSON object. */
    struct kap_map *all;
    /* The buffer of make_key(). */
    struct kap_buf key;
};

/* Returns the key of a delivery, which is valid until the next call. `time_ns` is when the delivery ended, or the time
 * of its event if it is still pending. */
static struct kap_str make_key(struct delivery_index *r, struct kap_str topic, struct kap_str event,
                               struct kap_str handler, bool ended, int64_t time_ns)
{
    const struct kap_str parts[] = { topic, event, handler };
    kap_buf_reset(&r->key);
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        kap_buf_add(&r->key, parts[i]);
        kap_buf_addc(&r->key, '\0');
    }
    kap_buf_addf(&r->key, "%d%lld", ended, (long long)time_ns);
    return kap_buf_str(&r->key);
}

/* Sets a member of the object to the text, made valid UTF-8. */
static void set_text(json_t *row, const char *key, struct kap_str s)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_text_add_valid(&valid, s);
    json_object_set_new(row, key, json_stringn(valid.n ? valid.p : "", valid.n));
}

/* Adds a text from the history to the pending and the ended delivery that it matches. Returns false, which stops the
 * reading, once all deliveries have a text. */
static bool attach_text(void *ctx, const struct kap_history_message *t)
{
    struct delivery_index *r = ctx;
    for (int ended = 0; ended < 2; ended++) {
        const struct kap_str key = make_key(r, t->topic, t->event, t->handler, ended, ended ? t->ended_ns : t->time_ns);
        json_t *row = kap_map_del(r->all, key);
        if (!row)
            continue;
        if (t->to.n)
            set_text(row, "to", t->to);
        set_text(row, "body", t->text);
        if (t->bytes > KAP_SENT_BYTES)
            json_object_set_new(row, "body-bytes", json_integer((json_int_t)t->bytes));
    }
    return kap_map_len(r->all) > 0;
}

void kap_sent_texts_add(const struct kap_api *api, const struct kap_history_query *q, json_t *deliveries)
{
    struct delivery_index r = { .all = kap_map_new() };
    struct kap_history_query wanted = *q;
    json_t *row;
    size_t i;
    json_array_foreach(deliveries, i, row)
    {
        int64_t time_ns = 0;
        const bool ended = json_object_get(row, "ended") != NULL;
        if (kap_time_parse_rfc3339(kap_json_get_str(row, ended ? "ended" : "time"), &time_ns, NULL) != KAP_OK)
            continue;
        (void)kap_map_put(r.all,
                          make_key(&r, kap_json_get_str(row, "topic"), kap_json_get_str(row, "event"),
                                   kap_json_get_str(row, "handler"), ended, time_ns),
                          row);
        if (!ended)
            wanted.from_ns = 0; /* A pending delivery may have been retried for days. */
    }
    if (kap_map_len(r.all))
        kap_history_read_messages(api->history, &wanted, attach_text, &r);
    kap_map_free(r.all);
    kap_buf_done(&r.key);
}

void kap_sent_texts_remove(json_t *deliveries)
{
    json_t *row;
    size_t i;
    json_array_foreach(deliveries, i, row)
    {
        json_object_del(row, "to");
        json_object_del(row, "body");
        json_object_del(row, "body-bytes");
    }
}
