/* What alert events cost, in process: 100,000 state changes at once through the core of delivery, the topics and the outbox until
 * all are durable with their delivery pending; and the state of one event in small and large topics.
 *
 *     alerts FOLDER        an existing one; alert.db is made in it
 */
#include "alerts/state/topics/topics.h"
#include "base/memory/mem.h"
#include "protocol/replicated_log/replog.h"
#include "storage/alert_db.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { CHANGES = 100000, FEW = 10, MANY = 1000000, ROUNDS = 200000 };

struct bench {
    struct kap_alert_db *db;
    struct kap_topics *topics;
    size_t stored;
};

static void fail(const char *why)
{
    fprintf(stderr, "alerts: %s\n", why);
    exit(1);
}

static double now_s(void)
{
    return (double)kap_clock_mono(&kap_clock_system) * 1e-9;
}

/* Of all threads: what does not depend on who else uses the machine. */
static double cpu_s(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec * 1e-9;
}

static void store(void *ctx, const struct kap_replog_store *op)
{
    struct bench *b = ctx;
    const struct kap_alert_key key = { op->key.hi, op->key.lo };
    if (op->kind == KAP_REPLOG_STORE_EVENT) {
        kap_alert_db_put_event(b->db, key, op->meta, op->blob, op->handlers, op->nhandlers, NULL, NULL, 0);
        b->stored++;
    } else if (op->kind == KAP_REPLOG_STORE_STATE) {
        kap_alert_db_put_state(b->db, op->topic, op->id, op->index, op->blob);
    }
}

static void encode(void *ctx, const struct kap_replog_event *e, struct kap_buf *ret)
{
    kap_event_encode(e->decoded, ret);
}

static void *take(void *ctx, const struct kap_replog_event *e, struct kap_replog_handlers *ret)
{
    struct bench *b = ctx;
    struct kap_event *ev = e->decoded;
    struct kap_decision decision = { 0 };
    ev->encoded = e->encoded;
    kap_topics_apply(b->topics, ev, 0, &decision);
    ev->encoded = KAP_STR("");
    kap_decision_done(&decision);
    kap_replog_add_handler(ret, KAP_STR("pager"));
    return ev;
}

static void release(void *ctx, void *form)
{
    kap_event_unref(form);
}

static void deliver(void *ctx, const struct kap_replog_event *e, struct kap_str handler)
{
    /* The endpoint never answers: all stay pending. */
}

static bool state_get(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret)
{
    kap_buf_adds(ret, "a state of forty bytes, as they often are");
    return true;
}

static void notice(void *ctx, const struct kap_replog_notice *n)
{
}

static struct kap_event *event(int64_t i)
{
    struct kap_event *ev = kap_event_new();
    ev->topic = KAP_STR("cpu");
    ev->task = KAP_STR("task");
    ev->node = KAP_STR("alert2");
    ev->run = ev->name = ev->group = ev->category = KAP_STR("");
    ev->id = kap_str(kap_arena_printf(ev->arena, "cpu:host=server%07lld", (long long)i));
    ev->message = kap_str(kap_arena_printf(ev->arena, "%s is CRITICAL", ev->id.p));
    ev->details = KAP_STR("");
    ev->level = KAP_LEVEL_CRITICAL;
    ev->time_ns = i;
    return ev;
}

static void submit(struct kap_replog *d, int64_t i)
{
    struct kap_error err;
    struct kap_event *ev = event(i);
    const struct kap_replog_event e = { .source = { 1, (uint64_t)i },
                                        .topic = ev->topic,
                                        .id = ev->id,
                                        .time_ns = i,
                                        .level = KAP_LEVEL_CRITICAL,
                                        .decoded = ev };
    if (kap_replog_submit(d, &e, &err) != KAP_OK)
        fail(err.msg);
}

static void state_changes(const char *folder)
{
    struct kap_error err;
    const struct kap_topics_options options = { .persist = true };
    struct bench b = { .topics = kap_topics_new(&options) };
    if (kap_alert_db_open(folder, &b.db, &err) != KAP_OK)
        fail(err.msg);
    const struct kap_replog_config config = {
        .self = KAP_STR("m"), .clock = &kap_clock_system, .seed = 1, .persist_states = true
    };
    const struct kap_replog_io io = { .store = store,
                                      .encode = encode,
                                      .accept = take,
                                      .release = release,
                                      .deliver = deliver,
                                      .state_get = state_get,
                                      .notice = notice,
                                      .ctx = &b };
    struct kap_replog *d = kap_replog_new(&config, &io);
    kap_replog_set_members(d, NULL, 0);
    const double start = now_s(), cpu = cpu_s();
    for (int64_t i = 0; i < CHANGES; i++)
        submit(d, i);
    const double queued = now_s();
    while (b.stored < CHANGES)
        kap_replog_tick(d); /* what is not delivered within milliseconds is stored */
    if (kap_alert_db_flush(b.db, &err) != KAP_OK)
        fail(err.msg);
    printf("%d state changes: queued after %.2f s, durable after %.2f s, %.2f s of CPU\n", CHANGES, queued - start,
           now_s() - start, cpu_s() - cpu);
    kap_replog_free(d);
    kap_alert_db_close(b.db);
    kap_topics_free(b.topics);
}

/* Nanoseconds of a change of one state in a topic of so many. */
static double state_cost(int64_t states)
{
    const struct kap_topics_options options = { .persist = false };
    struct kap_topics *topics = kap_topics_new(&options);
    struct kap_decision decision = { 0 };
    struct kap_event *ev = NULL;
    for (int64_t i = 0; i < states; i++) {
        kap_event_unref(ev);
        ev = event(i);
        kap_topics_apply(topics, ev, 0, &decision);
    }
    const double start = cpu_s();
    for (int i = 0; i < ROUNDS; i++) {
        ev->level = i % 2 ? KAP_LEVEL_OK : KAP_LEVEL_CRITICAL;
        kap_topics_apply(topics, ev, 0, &decision);
    }
    const double took = cpu_s() - start;
    kap_event_unref(ev);
    kap_decision_done(&decision);
    kap_topics_free(topics);
    return took / ROUNDS * 1e9;
}

int main(int argc, char **argv)
{
    if (argc != 2)
        fail("usage: alerts FOLDER");
    state_changes(argv[1]);
    printf("a state in a topic of %d events: %.0f ns", FEW, state_cost(FEW));
    printf("; of %d: %.0f ns\n", MANY, state_cost(MANY));
    return 0;
}
