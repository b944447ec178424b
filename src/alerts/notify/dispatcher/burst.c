/* Decides when a burst of alerts is combined into one message for people, and builds the summary event. burst.h
 * explains the rules. */
#include "alerts/notify/dispatcher/burst.h"

#include "base/memory/mem.h"
#include "base/text/html.h"
#include "base/time/duration.h"

#define SINGLES_NS (10 * KAP_S) /* The period to which the limit of single messages applies. */
#define PAUSE_NS (10 * KAP_S)   /* The first pause. Each further one is twice as long. */
#define PAUSE_MAX_NS (5 * KAP_MINUTE)
/* How many alerts a summary names in its message, and how many it describes in its details. */
enum { NAMED_MAX = 10, DESCRIBED_MAX = 100 };

static unsigned count_singles_since(const struct kap_burst *b, int64_t since_ns)
{
    unsigned n = 0;
    for (unsigned i = 0; i < KAP_MIN(b->nsingles, (unsigned)KAP_BURST_SINGLES); i++)
        n += b->single_ns[i] > since_ns;
    return n;
}

bool kap_burst_is_paused(const struct kap_burst *b, int64_t time_ns)
{
    return b->pause.length_ns && time_ns <= b->pause.until_ns;
}

int64_t kap_burst_next(const struct kap_burst *b, unsigned limit, size_t waiting, int64_t oldest_ns, int64_t now_ns,
                       size_t *ret)
{
    *ret = waiting;
    if (kap_burst_is_paused(b, oldest_ns))
        return KAP_MAX(b->pause.until_ns, now_ns);
    if (waiting + count_singles_since(b, now_ns - SINGLES_NS) <= limit)
        *ret = 1;
    return KAP_MAX(oldest_ns + KAP_BURST_GATHER_NS, now_ns);
}

bool kap_burst_should_send_alone(struct kap_burst *b, const struct kap_event *ev, bool others_wait, int64_t now_ns)
{
    const uint64_t hash = kap_str_hash(ev->task);
    if (!kap_burst_is_paused(b, now_ns) && !others_wait) {
        b->ntasks = 0;
        b->level = KAP_LEVEL_OK;
    }
    if (ev->level > b->level) {
        b->level = ev->level;
        b->pause.length_ns = 0;
    }
    for (unsigned i = 0; i < b->ntasks; i++)
        if (b->tasks[i] == hash)
            return false;
    if (b->ntasks == KAP_BURST_TASKS)
        return false;
    b->tasks[b->ntasks++] = hash;
    return kap_burst_is_paused(b, now_ns);
}

void kap_burst_note_sent(struct kap_burst *b, size_t alerts, int64_t oldest_ns, int64_t now_ns)
{
    const bool burst_continues = kap_burst_is_paused(b, oldest_ns);
    if (alerts == 1)
        b->single_ns[b->nsingles++ % KAP_BURST_SINGLES] = now_ns;
    if (alerts > 1 || burst_continues) {
        b->pause.length_ns = burst_continues ? KAP_MIN(2 * b->pause.length_ns, PAUSE_MAX_NS) : PAUSE_NS;
        b->pause.until_ns = now_ns + b->pause.length_ns;
    }
}

void kap_burst_note_unsent(struct kap_burst *b, struct kap_burst_pause former, int64_t sent_ns)
{
    if (b->pause.until_ns - b->pause.length_ns == sent_ns)
        b->pause = former;
}

/* Appends the message of a summary, such as "ping: 200 of 210 hosts in ams. 200 alerts (198 CRITICAL, 2 OK): web-001,
 * web-002 .. and 190 more". */
static void add_message(struct kap_event *const *events, size_t n, struct kap_str title, struct kap_buf *out)
{
    size_t levels[KAP_LEVEL_CRITICAL + 1] = { 0 };
    const char *comma = " (";
    for (size_t i = 0; i < n; i++)
        levels[events[i]->level]++;
    if (title.n)
        kap_buf_addf(out, "%.*s. ", KAP_STR_ARG(title));
    kap_buf_addf(out, "%zu alerts", n);
    for (int l = KAP_LEVEL_CRITICAL; l >= KAP_LEVEL_OK; l--)
        if (levels[l]) {
            kap_buf_addf(out, "%s%zu %s", comma, levels[l], kap_level_name((enum kap_level)l));
            comma = ", ";
        }
    for (size_t i = 0; i < KAP_MIN(n, (size_t)NAMED_MAX); i++)
        kap_buf_addf(out, "%s%.*s", i ? ", " : "): ", KAP_STR_ARG(events[i]->id));
    if (n > NAMED_MAX)
        kap_buf_addf(out, " and %zu more", n - NAMED_MAX);
}

/* Appends the details of a summary as HTML, with one paragraph for each alert. */
static void add_details(struct kap_event *const *events, size_t n, bool uses_classic_texts, struct kap_buf *out)
{
    for (size_t i = 0; i < KAP_MIN(n, (size_t)DESCRIBED_MAX); i++) {
        kap_buf_addf(out, "<p>%s: ", kap_level_name(events[i]->level));
        kap_html_text(out, events[i]->message);
        if (!uses_classic_texts && kap_event_has_labels(events[i]) && !kap_str_eq(events[i]->message, events[i]->id)) {
            kap_buf_adds(out, "<br>"); /* Prometheus-style alerts often have the same message for all instances. */
            kap_html_text(out, events[i]->id);
        }
        kap_buf_adds(out, "</p>\n");
    }
    if (n > DESCRIBED_MAX)
        kap_buf_addf(out, "<p>and %zu more</p>\n", n - DESCRIBED_MAX);
}

struct kap_event *kap_burst_summary(struct kap_event *const *events, size_t n, struct kap_str title,
                                    bool uses_classic_texts)
{
    KAP_AUTO_BUF struct kap_buf message = { 0 }, details = { 0 };
    size_t open = 0;
    while (open < n && events[open]->level == KAP_LEVEL_OK)
        open++;
    const struct kap_event *first = events[open < n ? open : 0];
    struct kap_event *ev = kap_event_new();
    add_message(events, n, title, &message);
    add_details(events, n, uses_classic_texts, &details);
    ev->topic = kap_arena_str(ev->arena, first->topic);
    /* This is the ID of an open alert if there is one, so that links lead to it. */
    ev->id = kap_arena_str(ev->arena, first->id);
    ev->task = kap_arena_str(ev->arena, first->task);
    ev->node = kap_arena_str(ev->arena, first->node);
    ev->run = kap_arena_str(ev->arena, first->run);
    ev->name = kap_arena_str(ev->arena, first->name);
    ev->group = ev->category = KAP_STR("");
    ev->message = kap_arena_str(ev->arena, kap_buf_str(&message));
    ev->details = kap_arena_str(ev->arena, kap_buf_str(&details));
    ev->nth = first->nth;
    ev->recoverable = true;
    for (size_t i = 0; i < n; i++) {
        ev->level = KAP_MAX(ev->level, events[i]->level);
        ev->previous = KAP_MAX(ev->previous, events[i]->previous);
        ev->time_ns = KAP_MAX(ev->time_ns, events[i]->time_ns);
    }
    return ev;
}
