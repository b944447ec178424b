/* GET /changes: streams changes to open pages as server-sent events (changes.h). Reported changes are gathered by kind.
 * A timer formats them and appends the text to the buffer of each *reader* (a client with the stream open), and the
 * HTTP server sends from these buffers. */
#include "api/console/changes.h"

#include "api/v1/resource.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/threads/lock.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"
#include "api/console/routes.h"
#include "cluster/membership/cluster_api.h"

#include <stdatomic.h>

/* How long changes are gathered before they are sent. */
#define GATHER_NS (250 * KAP_MS)
/* After this time without changes, readers get a comment line that shows that the stream is alive. */
#define KEEP_ALIVE_NS (8 * KAP_S)
enum {
    READERS_MAX = 256,
    UNSENT_BYTES_MAX = 256 << 10, /* Most unsent bytes that are buffered for one reader. */
    ENTRIES_MAX = 100,            /* Most entries of one kind in an event. If there were more, it has "more": true. */
    KINDS = KAP_CHANGE_MEMBERS + 1,
};

/* A client that has the stream open. The lock of `changes` guards `next` and the last three fields. */
struct reader {
    struct reader *next;
    struct kap_changes *changes;
    struct kap_request *rq;
    /* Text for the client. */
    struct kap_buf buffer;
    /* Number of bytes of `buffer` that the HTTP server has already taken. */
    size_t sent;
    /* Events were dropped because the buffer was full, and the client has not been notified yet. */
    bool has_missed_events;
};

struct kap_changes {
    /* Guards the readers and the gathered changes. */
    kap_mutex lock;
    struct reader *readers;
    /* Length of the list `readers`. It may be read without the lock. */
    _Atomic size_t nreaders;
    struct {
        /* The first ENTRIES_MAX entries, separated by commas. `n` also counts the dropped ones. */
        struct kap_buf entries;
        size_t n;
    } gathered[KINDS];
    /* Changes have been gathered, and the timer is set to send them. */
    bool has_gathered;
    struct kap_timer timer;
};

bool kap_changes_has_readers(const struct kap_changes *c)
{
    return c && c->nreaders > 0;
}

void kap_changes_add(struct kap_changes *c, enum kap_change_kind what, struct kap_str entry)
{
    if (!kap_changes_has_readers(c))
        return;
    kap_lock(&c->lock);
    if (c->gathered[what].n++ < ENTRIES_MAX) {
        kap_buf_adds(&c->gathered[what].entries, c->gathered[what].n > 1 ? "," : "");
        kap_buf_add(&c->gathered[what].entries, entry);
    }
    if (!c->has_gathered)
        kap_timer_within(&c->timer, GATHER_NS);
    c->has_gathered = true;
    kap_unlock(&c->lock);
}

/* --- Sending to the readers --- */

/* Appends text to a reader's buffer, or drops it if the reader is too far behind. The caller holds the lock, as for the
 * next two functions. */
static void send_to_reader(struct reader *r, struct kap_str text)
{
    if (r->buffer.n - r->sent + text.n > UNSENT_BYTES_MAX) {
        r->has_missed_events = true;
        return;
    }
    kap_buf_add(&r->buffer, text);
}

static void send_to_all(struct kap_changes *c, struct kap_str text)
{
    for (struct reader *r = c->readers; r; r = r->next) {
        send_to_reader(r, text);
        kap_stream_wake(r->rq);
    }
}

/* Sends one event for each kind of change that was gathered, and clears the gathered changes. */
static void send_gathered(struct kap_changes *c)
{
    static const struct {
        const char *event, *list;
    } kinds[KINDS] = {
        [KAP_CHANGE_ALERTS] = { "alerts", "alerts" },  [KAP_CHANGE_DELIVERIES] = { "deliveries", "alerts" },
        [KAP_CHANGE_SILENCES] = { "silences", "ids" }, [KAP_CHANGE_HANDLERS] = { "handlers", "ids" },
        [KAP_CHANGE_MEMBERS] = { "members", NULL },
    };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < KINDS; i++) {
        if (c->gathered[i].n == 0)
            continue;
        kap_buf_addf(&text, "event: %s\ndata: {", kinds[i].event);
        if (kinds[i].list) {
            kap_buf_addf(&text, "\"%s\":[", kinds[i].list);
            kap_buf_add(&text, kap_buf_str(&c->gathered[i].entries));
            kap_buf_adds(&text, c->gathered[i].n > ENTRIES_MAX ? "],\"more\":true" : "]");
        }
        kap_buf_adds(&text, "}\n\n");
        kap_buf_reset(&c->gathered[i].entries);
        c->gathered[i].n = 0;
    }
    c->has_gathered = false;
    send_to_all(c, kap_buf_str(&text));
}

/* The timer's function. Sends the gathered changes, or a keep-alive comment if there are none. Returns the time until
 * its next run. */
static int64_t on_timer(void *ctx)
{
    struct kap_changes *c = ctx;
    kap_lock(&c->lock);
    if (c->has_gathered)
        send_gathered(c);
    else
        send_to_all(c, KAP_STR(": here\n\n"));
    kap_unlock(&c->lock);
    return c->nreaders ? KEEP_ALIVE_NS : KAP_TIMER_IDLE;
}

/* --- The stream of one reader --- */

/* Copies up to `max` buffered bytes for the HTTP server, and returns their number. If events were dropped, queues the
 * event "missed" once the buffer is empty. */
static int64_t read_events(void *ctx, uint64_t offset, char *buf, size_t max)
{
    struct reader *r = ctx;
    kap_lock(&r->changes->lock);
    const size_t n = KAP_MIN(r->buffer.n - r->sent, max);
    if (n > 0)
        memcpy(buf, r->buffer.p + r->sent, n);
    r->sent += n;
    if (r->sent == r->buffer.n) {
        kap_buf_reset(&r->buffer);
        r->sent = 0;
        if (r->has_missed_events)
            kap_buf_adds(&r->buffer, "event: missed\ndata: {}\n\n");
        r->has_missed_events = false;
    }
    kap_unlock(&r->changes->lock);
    return (int64_t)n;
}

/* Removes and frees a reader whose stream has ended. */
static void remove_reader(void *ctx)
{
    struct reader *r = ctx;
    struct kap_changes *c = r->changes;
    kap_lock(&c->lock);
    struct reader **at = &c->readers;
    while (*at != r)
        at = &(*at)->next;
    *at = r->next;
    c->nreaders--;
    kap_unlock(&c->lock);
    kap_buf_done(&r->buffer);
    kap_free(r);
}

/* Appends the first event of a stream, which has this member's ID, name and time. It also sets the browser's delay for
 * reconnecting. */
static void write_hello(const struct kap_api *api, struct kap_buf *out)
{
    kap_uuid cluster = "", server = "";
    struct kap_json j;
    kap_cluster_get_ids(api->cluster, cluster, server);
    kap_buf_adds(out, "retry: 2000\nevent: hello\ndata: ");
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "member", server);
    kap_json_member_str(&j, "name", api->hostname);
    kap_json_member_time(&j, "time", kap_clock_wall(api->clock));
    kap_json_object_end(&j);
    kap_buf_adds(out, "\n\n");
}

/* Handles GET /changes: adds a reader and starts its stream, or responds with 503 if there are too many. */
static void open_stream(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_changes *c = api->changes;
    struct reader *r = KAP_NEW(struct reader);
    *r = (struct reader){ .changes = c, .rq = rq };
    write_hello(api, &r->buffer);
    if (c)
        kap_lock(&c->lock);
    const bool is_accepted = c && c->nreaders < READERS_MAX;
    if (is_accepted) {
        r->next = c->readers;
        c->readers = r;
        c->nreaders++;
        kap_timer_within(&c->timer, KEEP_ALIVE_NS);
    }
    kap_reply_header(rq, "X-Accel-Buffering", "no"); /* Keeps nginx from buffering the events. */
    /* Start the stream while the lock is held, before another thread can call kap_stream_wake() for it. */
    if (is_accepted)
        kap_reply_stream(rq, 200,
                         &(struct kap_stream){ .ctx = r,
                                               .size = UINT64_MAX,
                                               .content_type = "text/event-stream",
                                               .read = read_events,
                                               .done = remove_reader });
    if (c)
        kap_unlock(&c->lock);
    if (is_accepted)
        return;
    kap_buf_done(&r->buffer);
    kap_free(r);
    kap_reply_error(rq, 503, "too many pages follow the changes here");
}

const struct kap_route kap_routes_changes[] = {
    { "GET", "/changes", open_stream, KAP_FOR_API | KAP_ROUTE_NO_GZIP, 0 },
    { 0 },
};

/* --- Creating and freeing --- */

struct kap_changes *kap_changes_new(void)
{
    struct kap_changes *c = KAP_NEW(struct kap_changes);
    kap_mutex_init(&c->lock, "console/changes");
    kap_timer_start(&c->timer, "changes", on_timer, c, KAP_TIMER_IDLE);
    return c;
}

void kap_changes_free(struct kap_changes *c)
{
    if (!c)
        return;
    kap_timer_stop(&c->timer);
    for (size_t i = 0; i < KINDS; i++)
        kap_buf_done(&c->gathered[i].entries);
    kap_mutex_destroy(&c->lock);
    kap_free(c);
}
