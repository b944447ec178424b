/* Everything that a peer can send on the RPC port, past the socket: frames, hellos, failures, and the messages of
 * each channel at a core that has members and content. The first byte chooses the way in, the rest is what came. */
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "protocol/members/member.h"
#include "protocol/replicated_log/impl.h"
#include "net/rpc/compression.h"
#include "net/rpc/rpc.h"
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define SELF "00000000-4f40-4e80-87e2-4080c04d3096"
#define PEER "00000001-4f40-4e80-87e2-4080c04d3096"
#define CLUSTER "c0000000-4f40-4e80-87e2-4080c04d3096"

enum { ANSWERS = 256 };

struct driver {
    int64_t now_ns;
    uint64_t tokens[ANSWERS]; /* stores that wait for their answer */
    size_t n_tokens;
    struct kap_replog_key keys[ANSWERS]; /* deliveries that do */
    size_t n_keys;
    struct kap_catalog *catalog;
    struct kap_members *members;
    uint64_t call;
};

static int64_t wall(void *ctx)
{
    return 1700000000 * KAP_S + ((struct driver *)ctx)->now_ns;
}

static int64_t mono(void *ctx)
{
    return ((struct driver *)ctx)->now_ns;
}

static void expect(bool ok)
{
    if (!ok)
        abort();
}

static void io_send(void *ctx, struct kap_str member, struct kap_str bytes)
{
    (void)ctx;
    expect(member.n > 0 && bytes.p);
}

static void want_answer(struct driver *d, uint64_t token)
{
    if (token && d->n_tokens < ANSWERS)
        d->tokens[d->n_tokens++] = token;
}

/* ---- catalog and members ---- */

static void catalog_store(void *ctx, const struct kap_catalog_entry *e, uint64_t token)
{
    expect(e->kind < KAP_CATALOG_KINDS && e->id.n > 0 && e->id.n <= KAP_CATALOG_ID_BYTES);
    want_answer(ctx, token);
}

static void catalog_forget(void *ctx, enum kap_catalog_kind kind, struct kap_str id)
{
    (void)ctx, (void)id;
    expect(kind < KAP_CATALOG_KINDS);
}

static void catalog_watermark(void *ctx, uint64_t watermark)
{
    (void)ctx, (void)watermark;
}

static void catalog_changed(void *ctx, const struct kap_catalog_entry *e, bool local)
{
    struct driver *d = ctx;
    (void)local;
    if (e->kind == KAP_CATALOG_MEMBER && d->members)
        kap_members_handle_change(d->members, e);
}

static void catalog_done(void *ctx, uint64_t token, enum kap_status status)
{
    (void)ctx, (void)token, (void)status;
}

static void catalog_notice(void *ctx, const struct kap_catalog_notice *n)
{
    (void)ctx;
    expect(n->text != NULL);
}

static void members_call(void *ctx, struct kap_str address, struct kap_str key, struct kap_str bytes, uint64_t token)
{
    (void)address, (void)key;
    expect(bytes.n > 0);
    ((struct driver *)ctx)->call = token;
}

static void members_reply(void *ctx, uint64_t call, struct kap_str bytes)
{
    (void)ctx;
    expect(call == 1 && bytes.n > 0);
}

static struct kap_str members_caller(void *ctx, uint64_t call)
{
    (void)ctx;
    expect(call == 1);
    return KAP_STR("10.0.0.1");
}

static void members_finished(void *ctx, uint64_t token, enum kap_status status, struct kap_str member,
                             const struct kap_error *err)
{
    (void)ctx, (void)token, (void)member;
    expect(status == KAP_OK || err->msg[0]);
}

static void members_cluster_id(void *ctx, struct kap_str id)
{
    (void)ctx;
    expect(kap_uuid_valid(id));
}

static void members_list(void *ctx)
{
    (void)ctx;
}

static void members_removed(void *ctx, struct kap_str by)
{
    (void)ctx, (void)by;
}

static void members_notice(void *ctx, const char *text, struct kap_str member)
{
    (void)ctx, (void)member;
    expect(text != NULL);
}

static void new_cores(struct driver *d, const struct kap_clock *clock, struct kap_random *random)
{
    const struct kap_catalog_io io = { io_send,         catalog_store, catalog_forget, catalog_watermark,
                                       catalog_changed, catalog_done,  catalog_notice, d };
    const struct kap_catalog_config config = { .self = KAP_STR(SELF), .clock = clock };
    const struct kap_members_io members_io = { members_call,     members_reply,      members_caller,
                                               members_finished, members_cluster_id, members_list,
                                               members_removed,  members_notice,     d };
    struct kap_members_config c = { .cluster_id = KAP_STR(CLUSTER), .random = random };
    const struct kap_str peer = KAP_STR(PEER);
    memcpy(c.self.id, SELF, sizeof c.self.id);
    c.self.rpc_address = KAP_STR("a:9091");
    d->catalog = c.catalog = kap_catalog_new(&config, &io);
    d->members = kap_members_new(&c, &members_io);
    kap_members_start(d->members);
    kap_catalog_set_members(d->catalog, &peer, 1);
    kap_catalog_set_link(d->catalog, peer, true);
    (void)kap_catalog_put(d->catalog, KAP_CATALOG_TASK, KAP_STR("cpu"), KAP_STR("blob"), 0, NULL);
    (void)kap_catalog_put(d->catalog, KAP_CATALOG_TASK, KAP_STR("mem"), KAP_STR("blob"), 0, NULL);
    (void)kap_catalog_drop(d->catalog, KAP_CATALOG_TASK, KAP_STR("mem"), 0, NULL);
}

static void answer_stores(struct driver *d)
{
    for (size_t i = 0; i < d->n_tokens; i++) /* an answer may ask for more */
        kap_catalog_store_done(d->catalog, d->tokens[i], i % 5 != 4);
    d->n_tokens = 0;
}

static void at_the_cores(struct driver *d, const struct kap_clock *clock, uint8_t way, struct kap_str bytes)
{
    struct kap_random random;
    struct kap_error err;
    kap_random_seed(&random, 1);
    new_cores(d, clock, &random);
    answer_stores(d);
    switch (way) {
    case 3: kap_catalog_receive(d->catalog, KAP_STR(PEER), bytes); break;
    case 4: kap_members_handle_call(d->members, KAP_STR(PEER), KAP_STR(""), 1, bytes); break;
    case 5:
        kap_members_add(d->members, KAP_STR("b:9091"), KAP_STR(""), 1);
        kap_members_handle_response(d->members, d->call, KAP_OK, KAP_STR(""), bytes, NULL);
        kap_members_handle_response(d->members, d->call, KAP_OK, KAP_STR(""), bytes,
                                    NULL); /* of the call that it led to */
        break;
    default: {
        struct kap_rpc_hello hello;
        if (kap_rpc_hello_get(bytes, &hello, &err) == KAP_OK)
            kap_members_handle_hello(d->members, kap_str(hello.member_id), kap_str(hello.cluster_id),
                                     kap_str(hello.rpc_address), KAP_STR(""));
        break;
    }
    }
    for (int i = 0; i < 20; i++) {
        answer_stores(d);
        d->now_ns += KAP_S;
        kap_catalog_tick(d->catalog);
    }
    kap_members_free(d->members);
    kap_catalog_free(d->catalog);
}

/* ---- delivery of alert events ---- */

static void event_encode(void *ctx, const struct kap_replog_event *ev, struct kap_buf *ret)
{
    (void)ctx, (void)ev;
    kap_buf_adds(ret, "event");
}

static void *event_accept(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret)
{
    (void)ctx;
    kap_replog_add_handler(ret, KAP_STR("h0"));
    kap_replog_add_handler(ret, KAP_STR("h1"));
    return ev->decoded;
}

static void *event_form(void *ctx, const struct kap_replog_event *ev)
{
    (void)ev;
    return ctx; /* any pointer will do */
}

static struct kap_replog_event event_latest(void *ctx, struct kap_str topic, struct kap_str id)
{
    (void)topic, (void)id;
    return (struct kap_replog_event){ .decoded = ctx };
}

static void event_release(void *ctx, void *form)
{
    expect(form == ctx);
}

static void event_deliver(void *ctx, const struct kap_replog_event *ev, struct kap_str handler)
{
    struct driver *d = ctx;
    if (kap_str_eq(handler, KAP_STR("h0")) && d->n_keys < ANSWERS)
        d->keys[d->n_keys++] = ev->key;
}

static bool event_withdraw(void *ctx, const struct kap_replog_event *ev, struct kap_str handler)
{
    (void)ctx, (void)ev;
    return kap_str_eq(handler, KAP_STR("h1"));
}

static bool state_get(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret)
{
    (void)ctx, (void)topic;
    kap_buf_add(ret, id);
    return true;
}

static void state_set(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob)
{
    (void)ctx, (void)topic, (void)id, (void)blob;
}

static void topic_drop(void *ctx, struct kap_str topic)
{
    (void)ctx, (void)topic;
}

static void event_store(void *ctx, const struct kap_replog_store *op)
{
    (void)ctx, (void)op;
}

static void event_notice(void *ctx, const struct kap_replog_notice *n)
{
    (void)ctx;
    expect(n->text != NULL);
}

/* What a member says that knows this process: a head, and parts that are not to be trusted. */
static void say(struct kap_replog *core, uint64_t number, enum role role, struct kap_str parts)
{
    enum { PROCESS = 7 };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addc(&b, MESSAGE_DIRECT);
    put_word(&b, PROCESS);
    put_word(&b, core->process);
    const uint64_t stream[] = { 1, number, 0, 0, 0, role, 1 };
    for (size_t i = 0; i < KAP_COUNT(stream); i++)
        put_number(&b, stream[i]);
    put_word(&b, PROCESS); /* who leads */
    put_word(&b, PROCESS);
    const uint64_t rest[] = { core->log.last, 0, 2, 1, (uint64_t)core->now, 0 };
    for (size_t i = 0; i < KAP_COUNT(rest); i++)
        put_number(&b, rest[i]);
    kap_buf_add(&b, parts);
    kap_replog_receive(core, KAP_STR(PEER), kap_buf_str(&b));
}

static void at_the_delivery(struct driver *d, const struct kap_clock *clock, struct kap_str bytes)
{
    const struct kap_replog_io io = { .send = io_send,
                                      .send_ctx = d,
                                      .encode = event_encode,
                                      .accept = event_accept,
                                      .decode = event_form,
                                      .latest_event = event_latest,
                                      .release = event_release,
                                      .deliver = event_deliver,
                                      .withdraw = event_withdraw,
                                      .state_get = state_get,
                                      .state_set = state_set,
                                      .topic_drop = topic_drop,
                                      .store = event_store,
                                      .notice = event_notice,
                                      .ctx = d };
    const struct kap_replog_config config = {
        .self = KAP_STR(SELF), .clock = clock, .seed = 1, .persist_states = true
    };
    const struct kap_member_life peer = { KAP_STR(PEER), KAP_LIFE_ALIVE };
    const enum role role = bytes.n && bytes.p[0] & 1 ? ROLE_LEADER : ROLE_OUTSIDE;
    struct kap_replog *core = kap_replog_new(&config, &io);
    kap_replog_set_members(core, &peer, 1);
    kap_replog_receive(core, KAP_STR(PEER), bytes);
    for (uint64_t i = 0; i < 60; i++) {
        const struct kap_replog_event ev = { .source = { 1, i % 3 },
                                             .topic = KAP_STR("t"),
                                             .id = KAP_STR("id"),
                                             .time_ns = (int64_t)i,
                                             .level = 3,
                                             .decoded = d };
        (void)kap_replog_submit(core, &ev, NULL);
        say(core, i + 1, role, i % 8 == 5 ? bytes : KAP_STR(""));
        for (size_t k = 0; k < d->n_keys; k++)
            (void)kap_replog_report_outcome(core, d->keys[k], KAP_STR("h0"),
                                            k % 3 ? KAP_DELIVERY_FAILED : KAP_DELIVERY_SENT);
        d->n_keys = 0;
        d->now_ns += 200 * KAP_MS;
        kap_replog_tick(core);
    }
    kap_replog_leave(core);
    kap_replog_tick(core);
    kap_replog_save(core);
    kap_replog_free(core);
}

static void at_the_frames(struct kap_str bytes)
{
    struct kap_rpc_frame frame;
    struct kap_error err;
    while (bytes.n) {
        const int64_t n = kap_rpc_frame_get(bytes, &frame, &err);
        if (n <= 0)
            break;
        expect((size_t)n <= bytes.n && frame.body.n <= (size_t)n);
        KAP_AUTO_BUF struct kap_buf message = { 0 };
        if (frame.type == KAP_RPC_COMPRESSED_MESSAGE && kap_rpc_decompress_message(frame.body, &message))
            expect(message.n <= KAP_RPC_FRAME_BYTES);
        bytes = kap_strn(bytes.p + n, bytes.n - (size_t)n);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct driver d = { .now_ns = KAP_S };
    const struct kap_clock clock = { wall, mono, &d };
    const struct kap_str bytes = kap_strn((const char *)data + 1, size - 1);
    const uint8_t way = data[0] % 7;
    struct kap_error err;
    if (way == 0)
        at_the_frames(bytes);
    else if (way == 1)
        expect(kap_rpc_failure_get(bytes, &err) != KAP_OK);
    else if (way == 2)
        at_the_delivery(&d, &clock, bytes);
    else
        at_the_cores(&d, &clock, way, bytes);
    return 0;
}
