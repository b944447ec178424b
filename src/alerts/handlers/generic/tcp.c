/* The `tcp` handler, which sends each event as JSON to a TCP address. Each event has its own connection (net.h), and no
 * response is expected.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_event(), which may block. Its result is a verdict: sent, retry
 * later, or give up. */
#include "base/time/duration.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/transport/net.h"
#include "alerts/handlers/util.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str address;
};

static void init_options(void *options)
{
    ((struct options *)options)->address = KAP_STR("");
}

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    return kap_arg_text(&((struct options *)options)->address, arena, args, nargs, 0, "tcp", err);
}

static enum kap_verdict send_event(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    /* Kapacitor 1.5.7 ends each event with two newlines, and receivers may rely on that. kap_event_body() supplies the
     * first. */
    const struct kap_str body = kap_str(kap_arena_printf(arena, "%s\n", kap_event_body(ev, arena).p));
    const struct kap_tcp_call call = { env, ((const struct options *)options)->address, body, 10 * KAP_S, 0 };
    switch (kap_tcp_exchange(&call, NULL, err)) {
    case KAP_OK: return KAP_SENT;
    case KAP_EINVAL: return KAP_GIVE_UP;
    default: return KAP_RETRY;
    }
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct options, address, "address", "address", "Address as host:port."),
    { .kind = KAP_PROP_END },
};

const struct kap_handler_type kap_handler_tcp = {
    .kind = "tcp",
    .method = "tcp",
    .doc = "Sends each event as JSON over a TCP connection of its own.",
    .signature = "(address string)",
    .options_size = sizeof(struct options),
    .init = init_options,
    .args = read_args,
    .props = props,
    .options_shown = "alert.TCPHandlerConfig",
    .send = send_event,
    .sends_event = true,
};
