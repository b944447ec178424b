/* Implements receiver_name.h. */
#include "alerts/notify/content/receiver_name.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"

/* Appends what a person gets from this contact, such as "call" or "slack message". */
static void write_medium(const struct kap_handler *h, struct kap_buf *out)
{
    static const struct {
        const char *kind, *medium;
    } media[] = {
        { "smtp", "mail" }, { "post", "webhook" }, { "ntfy", "push message" }, { "pushover", "push message" }
    };
    if (kap_handler_uses_phone(h)) {
        kap_buf_adds(out, kap_handler_makes_calls(h) ? "call" : "SMS");
        return;
    }
    for (size_t i = 0; i < KAP_COUNT(media); i++) {
        if (strcmp(h->type->kind, media[i].kind) == 0) {
            kap_buf_adds(out, media[i].medium);
            return;
        }
    }
    kap_buf_addf(out, "%s message", h->type->kind);
}

void kap_receiver_write_name(struct kap_str id, const struct kap_handler *h, struct kap_buf *out)
{
    if (!h || !kap_is_contact(id)) {
        kap_buf_add(out, id);
        return;
    }
    const char *slash = memchr(id.p, '/', id.n);
    write_medium(h, out);
    kap_buf_addf(out, " to %.*s", (int)(slash - id.p), id.p);
}
