/* What the alert table reads from the disk and from other members: rows, the leader's notes, and commands. An input is a list of
 * steps, each a byte (enum step) and a text with its length before it. Whatever they were, the table can then be listed and
 * reviewed, and a row that it writes is read again to the same bytes. */
#include "alerts/handlers/handlers.h"
#include "alerts/state/topics/topics.h"
#include "base/data/binary.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum step { LOAD, MERGE, FOLLOW, FOLLOW_AGAIN, EXECUTE, APPLY, REVIEW, STEP_KINDS };
enum { STEPS_MAX = 16 };

static const struct kap_row_name row = { { "t", 1 }, { "x", 1 } };
static struct kap_topics *topics;
static int64_t now_ns;

static int64_t now(void *ctx)
{
    return now_ns;
}

static void notify(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note)
{
    kap_handler_unref(kap_topics_find_handler(topics, ev->topic, handler));
}

static void apply(void *ctx, struct kap_event *ev)
{
    struct kap_decision d = { 0 };
    kap_topics_apply(topics, ev, now_ns, &d);
    kap_decision_done(&d);
}

/* The schedule has two steps, which name nobody. */
static struct kap_steps *steps(void *ctx, struct kap_str schedule, int64_t at_ns)
{
    struct kap_steps *s = kap_steps_new();
    s->v[1].after_ns = KAP_MINUTE;
    s->n = 2;
    s->until_ns = INT64_MAX;
    return s;
}

static uint64_t revision(void *ctx)
{
    return 0;
}

static struct kap_topics *table_new(void)
{
    static const struct kap_clock clock = { now, now, NULL };
    static const char *const handlers[] = {
        "{\"id\": \"a\", \"kind\": \"post\", \"options\": {\"url\": \"http://a.invalid\"}, \"repeat\": \"1h\"}",
        "{\"id\": \"b\", \"kind\": \"post\", \"options\": {\"url\": \"http://b.invalid\"}, \"deliver\": \"incident\"}",
        "{\"id\": \"c\", \"kind\": \"oncall\", \"options\": {\"schedule\": \"ops\"}}",
    };
    struct kap_topics *ts = kap_topics_new(&(struct kap_topics_options){
        .types = kap_handler_types, .persist = true, .clock = &clock, .driver = { .notify = notify, .raise = apply } });
    kap_topics_set_schedules(ts, &(struct kap_schedules){ .revision = revision, .steps = steps });
    for (size_t i = 0; i < KAP_COUNT(handlers); i++) {
        struct kap_handler_spec spec;
        struct kap_error err;
        json_t *json = json_loads(handlers[i], 0, NULL);
        assert(kap_handler_spec_read(json, "t", &spec, &err) == KAP_OK);
        assert(kap_topics_put_handler(ts, &spec, &err) == KAP_OK);
        kap_handler_spec_done(&spec);
        json_decref(json);
    }
    return ts;
}

static struct kap_event *event_new(enum kap_level level)
{
    struct kap_event *ev = kap_event_new();
    ev->topic = row.topic;
    ev->id = ev->task = ev->node = ev->run = ev->name = ev->group = ev->category = ev->message = ev->details = row.id;
    ev->level = level;
    ev->time_ns = now_ns;
    ev->recoverable = true;
    return ev;
}

/* The highest two bits of the byte are the level of an event, or the flags of a row. */
static void take_step(uint8_t byte, struct kap_str text)
{
    struct kap_event *ev = event_new((enum kap_level)(byte >> 6));
    switch ((byte & 63) % STEP_KINDS) {
    case LOAD: kap_topics_load_row(topics, row, text, byte & 64); break;
    case MERGE:
        (void)kap_topics_merge_row(topics, row, text,
                                   (struct kap_row_merge){ byte & 64, byte & 128, byte & 32, byte & 16 });
        break;
    case FOLLOW: kap_topics_apply_as_follower(topics, ev, text, true, now_ns); break;
    case FOLLOW_AGAIN: kap_topics_apply_as_follower(topics, ev, text, false, now_ns); break;
    case EXECUTE: kap_topics_execute(topics, text); break;
    case APPLY: apply(NULL, ev); break;
    default: (void)kap_topics_run(topics, true); now_ns += KAP_HOUR;
    }
    kap_event_unref(ev);
    now_ns += KAP_S;
}

static void check_listed(void *ctx, const struct kap_listed_alert *a)
{
    assert(a->ntopics > 0 && a->ntopics <= KAP_LISTED_TOPICS);
}

static void check_row(void)
{
    KAP_AUTO_BUF struct kap_buf once = { 0 }, twice = { 0 };
    /* Loading may make the cells of a row that has none, and forgets those of an alert that has ended long ago. */
    for (int i = 0; i < 2; i++) {
        kap_buf_reset(&once);
        (void)kap_topics_pack_row(topics, row, &once);
        kap_topics_load_row(topics, row, kap_buf_str(&once), false);
    }
    (void)kap_topics_pack_row(topics, row, &twice);
    assert(kap_str_eq(kap_buf_str(&once), kap_buf_str(&twice)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kap_reader r = { .in = kap_strn((const char *)data, size) };
    kap_log_set_level(KAP_LOG_OFF);
    now_ns = 480000 * KAP_HOUR;
    topics = table_new();
    for (int i = 0; i < STEPS_MAX && r.in.n && !r.bad; i++) {
        const uint8_t byte = kap_get_byte(&r, "step");
        take_step(byte, kap_get_bytes(&r, "text"));
    }
    struct kap_listing *l = kap_listing_new(topics);
    kap_listing_each(l, check_listed, NULL);
    kap_listing_free(l);
    (void)kap_topics_run(topics, true);
    check_row();
    kap_topics_free(topics);
    return 0;
}
