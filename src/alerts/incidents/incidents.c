/* Stores the episodes from which incidents are formed, and looks up incidents. An episode is one period in which an
 * alert is open. incidents.h describes the functions, and incidents_impl.h the structures. Reports about an episode may
 * arrive in any order and repeatedly, from this member's history and from other members, and are merged. Sorting and
 * grouping (pass.c) are put off until a reader takes the lock. */
#include "alerts/incidents/incidents_impl.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/listing/listed_event.h"
#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

#include <assert.h>
#include <stdlib.h>

/* ENDED_MAX is the number of ended episodes that are kept, and LOOK_BACK the number of one alert's episodes that a
 * search by time visits. The others are the version and the flags of the binary form. */
enum {
    ENDED_MAX = 20000,
    LOOK_BACK = 1000,
    VERSION = 1,
    LEVEL_MASK = 3,
    IS_LOCATED = 1 << 2,
    IS_ACKNOWLEDGED = 1 << 3,
    HAS_TITLE = 1 << 4
};

/* --- The order of episodes --- */

static bool is_before(const struct episode *a, const struct episode *b)
{
    return a->info.begun_ns != b->info.begun_ns ? a->info.begun_ns < b->info.begun_ns : a->number < b->number;
}

/* Returns the number of sorted episodes that come before `p`. It is usually among the latest ones, so the search starts
 * at the end. */
static size_t find_order(const struct kap_incidents *x, const struct episode *p)
{
    const size_t n = x->nsorted;
    size_t high = n, back = 1;
    for (; back <= n && !is_before(x->episodes[n - back], p); back *= 8)
        high = n - back;
    size_t low = back <= n ? n - back + 1 : 0;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (is_before(x->episodes[middle], p))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* An episode with a copy of its sort key, so that sorting causes fewer cache misses. */
struct sort_item {
    int64_t begun_ns;
    uint64_t number;
    struct episode *p;
};

static int compare_beginnings(const void *a, const void *b)
{
    const struct sort_item *x = a, *y = b;
    if (x->begun_ns != y->begun_ns)
        return x->begun_ns < y->begun_ns ? -1 : 1;
    return (x->number > y->number) - (x->number < y->number);
}

/* Sorts the new episodes, and merges them into the sorted ones. This is done only when the order is needed, so during a
 * storm of alerts once for thousands of them. */
static void sort_episodes(struct kap_incidents *x)
{
    size_t left = x->n - x->nsorted, from = x->nsorted;
    if (left == 0)
        return;
    KAP_AUTO_FREE struct sort_item *all = KAP_ARRAY(struct sort_item, left);
    for (size_t i = 0; i < left; i++)
        all[i] = (struct sort_item){ x->episodes[from + i]->info.begun_ns, x->episodes[from + i]->number,
                                     x->episodes[from + i] };
    qsort(all, left, sizeof *all, compare_beginnings);
    incidents_rewind(x, find_order(x, all[0].p));
    while (left > 0) {
        const struct sort_item *last = &all[left - 1];
        const struct episode *p = from ? x->episodes[from - 1] : NULL;
        if (p && compare_beginnings(&(struct sort_item){ p->info.begun_ns, p->number }, last) >= 0) {
            from--;
            x->episodes[from + left] = x->episodes[from];
        } else {
            left--;
            x->episodes[from + left] = last->p;
        }
    }
    x->nsorted = x->n;
}

/* --- Finding episodes --- */

/* The identity of an alert: its task, node and event ID, or its topic and event ID if it has no task. */
struct alert_key {
    const struct kap_sym *topic, *task, *node;
    struct kap_str id;
};

/* Returns whether the episode is one of this alert. Without a task the node is ignored, because the `aggregate`
 * handlers of several topics may report one alert in turn. */
static bool is_episode_of(const struct episode *p, const struct alert_key *a)
{
    return p->info.task == a->task && (a->task->n ? p->info.node == a->node : p->info.topic == a->topic) &&
           kap_str_eq(p->info.id, a->id);
}

static uint64_t hash_alert(const struct kap_sym *task, struct kap_str id)
{
    return task->hash << 1 ^ kap_str_hash(id);
}

/* Returns the alert's latest episode, or NULL. */
static struct episode *find_latest(const struct kap_incidents *x, const struct alert_key *a, uint64_t hash)
{
    struct episode *p;
    for (size_t at = 0; (p = kap_table_match(&x->alerts, hash, &at));)
        if (is_episode_of(p, a))
            return p;
    return NULL;
}

/* Returns the alert's episode that began at this time, or NULL. */
static struct episode *find_episode(const struct kap_incidents *x, const struct alert_key *a, int64_t begun_ns)
{
    struct episode *p = find_latest(x, a, hash_alert(a->task, a->id));
    while (p && p->info.begun_ns > begun_ns)
        p = p->earlier;
    return p && p->info.begun_ns == begun_ns ? p : NULL;
}

static uint64_t hash_row(const struct kap_sym *topic, struct kap_str id, int64_t begun_ns)
{
    return hash_alert(topic, id) ^ kap_str_hash(kap_strn((const char *)&begun_ns, sizeof begun_ns));
}

static struct episode *find_in_topic(const struct kap_incidents *x, const struct kap_sym *topic, struct kap_str id,
                                     int64_t begun_ns)
{
    const uint64_t hash = hash_row(topic, id, begun_ns);
    struct episode *p;
    for (size_t at = 0; (p = kap_table_match(&x->by_row, hash, &at));)
        if (p->info.topic == topic && p->info.begun_ns == begun_ns && kap_str_eq(p->info.id, id))
            return p;
    return NULL;
}

/* Finds the episode by the topics that the alert has or had, in case it began under another task or node. Returns NULL
 * if there is none. */
static struct episode *find_in_topics(const struct kap_incidents *x, const struct kap_listed_alert *a)
{
    struct episode *p = a->former_topic ? find_in_topic(x, a->former_topic, a->id, a->open_ns) : NULL;
    for (size_t i = 0; i < a->ntopics && !p; i++)
        p = find_in_topic(x, a->topics[i], a->id, a->open_ns);
    return p;
}

/* Returns the number that identifies an episode, which is equal on all members. */
static uint64_t make_episode_number(const struct alert_key *a, int64_t begun_ns)
{
    const uint64_t parts[] = { (a->task->n ? a->task : a->topic)->hash, (a->task->n ? a->node : kap_sym_empty)->hash,
                               kap_str_hash(a->id), (uint64_t)begun_ns };
    return kap_str_hash(kap_strn((const char *)parts, sizeof parts));
}

/* Makes `latest` the latest episode of its alert in place of `former`. One of the two may be NULL. */
static void replace_latest(struct kap_incidents *x, struct episode *former, struct episode *latest)
{
    const struct kap_incident_alert *alert = latest ? &latest->info : &former->info;
    struct kap_table *const tables[] = { &x->alerts, &x->by_id };
    const uint64_t hashes[] = { hash_alert(alert->task, alert->id), kap_str_hash(alert->id) };
    for (size_t i = 0; i < KAP_COUNT(tables); i++) {
        if (former && latest)
            kap_table_replace(tables[i], hashes[i], former, latest);
        else if (latest)
            kap_table_add(tables[i], hashes[i], latest);
        else
            kap_table_remove(tables[i], hashes[i], former);
    }
}

/* --- Removing old episodes --- */

/* Removes an episode from the list of its alert's episodes. */
static void unlink_episode(struct kap_incidents *x, struct episode *p)
{
    if (p->later)
        p->later->earlier = p->earlier;
    else
        replace_latest(x, p, p->earlier);
    if (p->earlier)
        p->earlier->later = p->later;
}

static void free_episode(struct kap_incidents *x, struct episode *p)
{
    x->nunlocated -= !p->is_located;
    incidents_drop_traits(x, p);
    kap_free(p->ack_memory);
    kap_free(p->location_memory);
    kap_free(p->title_memory);
    kap_small_free(p);
}

/* If there are too many ended episodes, removes the oldest eighth of them. All incidents are then computed again. */
static void trim_episodes(struct kap_incidents *x)
{
    size_t kept = 0, i = 0;
    if (x->nended <= ENDED_MAX)
        return;
    incidents_rewind(x, 0);
    sort_episodes(x);
    x->is_counted = false;
    for (; i < x->n && x->nended > ENDED_MAX - ENDED_MAX / 8; i++) {
        struct episode *p = x->episodes[i];
        if (!p->info.ended_ns) {
            x->episodes[kept++] = p;
            continue;
        }
        unlink_episode(x, p);
        kap_table_remove(&x->by_row, hash_row(p->info.topic, p->info.id, p->info.begun_ns), p);
        free_episode(x, p);
        x->nended--;
    }
    memmove(&x->episodes[kept], &x->episodes[i], (x->n - i) * sizeof *x->episodes);
    x->nsorted = x->n -= i - kept;
}

/* --- Adding episodes --- */

/* Ends an episode. An existing end is replaced only if it was assumed and the new one is not. */
static void end_episode(struct kap_incidents *x, struct episode *p, int64_t ended_ns, bool is_assumed)
{
    if (p->info.ended_ns && !(p->is_end_assumed && !is_assumed))
        return;
    x->nended += !p->info.ended_ns;
    p->info.ended_ns = KAP_MAX(ended_ns, p->info.begun_ns);
    p->is_end_assumed = is_assumed;
    x->is_counted = false;
}

/* Opens the alert's latest episode again if its end was only assumed. That happens if the episode was known here before
 * the alert's event arrived. */
static void reopen_episode(struct kap_incidents *x, struct episode *p)
{
    if (!p->is_end_assumed || p->later)
        return;
    p->info.ended_ns = 0;
    p->is_end_assumed = false;
    x->nended--;
}

/* Inserts an episode into the list of this alert's episodes, by its beginning. An episode that has a later one is
 * assumed to end when that begins. */
static void link_episode(struct kap_incidents *x, struct episode *p, const struct alert_key *a)
{
    const int64_t begun_ns = p->info.begun_ns;
    struct episode *later = NULL, *before = find_latest(x, a, hash_alert(a->task, a->id));
    p->number = make_episode_number(a, begun_ns);
    p->info.task = a->task;
    p->info.node = a->node;
    for (; before && before->info.begun_ns > begun_ns; before = before->earlier)
        later = before;
    p->earlier = before;
    p->later = later;
    if (later) {
        later->earlier = p;
        end_episode(x, p, later->info.begun_ns, true);
    } else {
        replace_latest(x, before, p);
    }
    if (before) {
        before->later = p;
        end_episode(x, before, begun_ns, true);
    }
}

static struct episode *add_episode(struct kap_incidents *x, const struct alert_key *a, int64_t begun_ns,
                                   const struct kap_sym *host_tag, struct kap_str host)
{
    const size_t host_at = kap_str_eq(host, a->id) ? 0 : a->id.n + 1;
    struct episode *p = kap_small_calloc(sizeof *p + host_at + host.n + 1);
    memcpy(p->text, a->id.p, a->id.n);
    memcpy(p->text + host_at, host.p, host.n);
    p->info = (struct kap_incident_alert){ .topic = a->topic,
                                           .id = kap_strn(p->text, a->id.n),
                                           .host_tag = host_tag,
                                           .host = kap_strn(p->text + host_at, host.n),
                                           .title = KAP_STR(""),
                                           .by = KAP_STR(""),
                                           .note = KAP_STR(""),
                                           .begun_ns = begun_ns };
    link_episode(x, p, a);
    kap_table_add(&x->by_row, hash_row(a->topic, a->id, begun_ns), p);
    KAP_GROW(x->episodes, x->cap, x->n + 1);
    x->episodes[x->n++] = p;
    x->nunlocated++;
    return p;
}

/* Returns the alert's episode that began at this time, or NULL if it is unknown. An alert may get another task or node
 * while it is open, as by an edit of its script, so the episode is also searched by topic. It keeps the task and node
 * with which it began, so that all members give it the same number. If the opening event (`is_opening`) is reported
 * after a later one, the episode is therefore moved to that event's task and node. */
static struct episode *find_continued(struct kap_incidents *x, const struct alert_key *a, int64_t begun_ns,
                                      bool is_opening)
{
    kap_table_prefetch(&x->by_row, hash_row(a->topic, a->id, begun_ns));
    struct episode *p = find_episode(x, a, begun_ns);
    if (!p && (p = find_in_topic(x, a->topic, a->id, begun_ns)) && is_opening && !p->has_opening) {
        incidents_rewind(x, 0);
        incidents_drop_traits(x, p);
        unlink_episode(x, p);
        link_episode(x, p, a);
        x->nsorted = 0;
    }
    return p;
}

/* Stores who had acknowledged the alert, unless `by_ns` is 0 or an acknowledgement is stored already. */
static void set_acknowledgement(struct episode *p, struct kap_str by, struct kap_str note, int64_t by_ns)
{
    if (by_ns == 0 || p->info.by_ns)
        return;
    p->ack_memory = kap_alloc(by.n + note.n + 1);
    memcpy(p->ack_memory, by.p, by.n);
    if (note.n)
        memcpy(p->ack_memory + by.n, note.p, note.n);
    p->info.by = kap_strn(p->ack_memory, by.n);
    p->info.note = kap_strn(p->ack_memory + by.n, note.n);
    p->info.by_ns = by_ns;
}

/* Stores a copy of the episode's title, unless it has one already. */
static void set_title(struct episode *p, struct kap_str title)
{
    if (p->info.title.n || title.n == 0)
        return;
    kap_free(p->title_memory);
    p->title_memory = kap_strndup(title.p, title.n);
    p->info.title = kap_str(p->title_memory);
}

/* Returns whether the usual name of an incident, "HOST: RULE", would not describe this alert. */
static bool needs_title(const struct episode *p, const struct kap_event *ev)
{
    return kap_identity_is_named_after_route(ev) || (p->info.host_tag->n == 0 && kap_event_has_labels(ev));
}

/* Returns the tag by which the episodes of an alert are related to others and counted. That is its subject, or else the
 * only tag from which its script makes the event ID, such as the URL of a check. Without such a tag, returns the empty
 * symbol with the event ID. */
static struct kap_tag find_host(const struct kap_event *ev)
{
    const struct kap_subject subject = kap_identity_find_subject(ev);
    if (subject.tag->n)
        return (struct kap_tag){ subject.tag, subject.value };
    const struct kap_tag *in_id = NULL;
    size_t n = 0;
    for (uint32_t i = 0; i < ev->tags->n && kap_identity_get_origin(ev) == KAP_FROM_TASK; i++) {
        const struct kap_tag *tag = &ev->tags->v[i];
        if (tag->val.n && memmem(ev->id.p, ev->id.n, tag->val.p, tag->val.n)) {
            in_id = tag;
            n++;
        }
    }
    return n == 1 ? *in_id : (struct kap_tag){ kap_sym_empty, ev->id };
}

static struct alert_key make_alert_key(const struct kap_listed_alert *a)
{
    return (struct alert_key){ a->ntopics ? a->topics[0] : kap_sym_empty, kap_sym(a->task), kap_sym(a->node), a->id };
}

/* Makes this the open episode of its alert, and ends any that have later data times. */
static void make_open(struct kap_incidents *x, struct episode *p)
{
    for (struct episode *later = p->later; later; later = later->later)
        end_episode(x, later, later->info.begun_ns, true);
    x->nended -= p->info.ended_ns != 0;
    p->info.ended_ns = 0;
    p->is_end_assumed = false;
}

/* Records a change of an alert, or its present state if `is_present` is set. Takes the lock. Returns true if the
 * episode is new. */
static bool note_alert(struct kap_incidents *x, const struct kap_listed_alert *a, bool is_present)
{
    const struct alert_key alert = make_alert_key(a);
    const struct kap_event ev = kap_listed_alert_as_event(a);
    kap_lock(&x->lock);
    const bool is_opening = !is_present && a->previous == KAP_LEVEL_OK && a->level != KAP_LEVEL_OK;
    struct episode *p = find_continued(x, &alert, a->open_ns, is_opening);
    if (!p && (a->former_topic || a->ntopics > 1))
        p = find_in_topics(x, a);
    const bool is_new = !p;
    if (is_new) {
        const struct kap_tag host = find_host(&ev);
        p = add_episode(x, &alert, a->open_ns, host.key, host.val);
    }
    if (a->level > p->info.level) /* The title is that of the worst level. */
        p->info.title = KAP_STR("");
    if (a->level != KAP_LEVEL_OK && p->info.title.n == 0 && needs_title(p, &ev)) {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        kap_identity_write_name(&ev, &name);
        set_title(p, kap_buf_str(&name));
    }
    p->has_opening |= is_opening;
    p->info.level = KAP_MAX(p->info.level, KAP_MAX(a->level, a->worst));
    x->is_counted = false;
    if (a->level == KAP_LEVEL_OK) {
        end_episode(x, p, a->time_ns, false);
        set_acknowledgement(p, a->by, a->note, a->by_ns);
    } else if (is_present) {
        make_open(x, p);
    } else {
        reopen_episode(x, p);
    }
    trim_episodes(x);
    kap_unlock(&x->lock);
    return is_new;
}

bool kap_incidents_note(struct kap_incidents *x, const struct kap_listed_alert *a)
{
    return note_alert(x, a, false);
}

bool kap_incidents_note_present(struct kap_incidents *x, const struct kap_listed_alert *a)
{
    return note_alert(x, a, true);
}

void kap_incidents_check(struct kap_incidents *x, bool (*exists)(void *ctx, const struct kap_incident_alert *p),
                         void *ctx, int64_t now_ns)
{
    kap_lock(&x->lock);
    for (size_t i = 0; i < x->n && x->nended < x->n; i++)
        if (!x->episodes[i]->info.ended_ns && !exists(ctx, &x->episodes[i]->info))
            end_episode(x, x->episodes[i], now_ns, true);
    kap_unlock(&x->lock);
}

/* --- Locations --- */

static void set_located(struct kap_incidents *x, struct episode *p)
{
    x->nunlocated -= !p->is_located;
    p->is_located = true;
}

void kap_incidents_each_unlocated(struct kap_incidents *x, void (*fn)(void *ctx, const struct kap_incident_alert *p),
                                  void *ctx)
{
    kap_lock(&x->lock);
    for (size_t i = x->n; i-- > 0 && x->nunlocated;) {
        struct episode *p = x->episodes[i];
        if (p->is_located)
            continue;
        set_located(x, p);
        if (!p->info.ended_ns && p->info.task->n && p->info.host_tag->n)
            fn(ctx, &p->info);
    }
    kap_unlock(&x->lock);
}

/* Returns whether the locations in `a` should replace those in `than`. Members may count hosts differently for a
 * moment. They all end up with the same result by preferring the higher numbers. */
static bool has_better_locations(const struct kap_incident_alert *a, const struct kap_incident_alert *than)
{
    if (a->hosts != than->hosts || a->nlocations != than->nlocations)
        return a->hosts != than->hosts ? a->hosts > than->hosts : a->nlocations > than->nlocations;
    int c = 0;
    for (size_t i = 0; i < a->nlocations && c == 0; i++) {
        const struct kap_location *p = &a->locations[i], *q = &than->locations[i];
        c = p->hosts != q->hosts ? (p->hosts > q->hosts ? 1 : -1) : kap_str_cmp(p->tag, q->tag);
        c = c ? c : kap_str_cmp(p->value, q->value);
    }
    return c > 0;
}

/* Copies the locations and the number of hosts from `from` into the episode. */
static void set_locations(struct kap_incidents *x, struct episode *p, const struct kap_incident_alert *from)
{
    size_t size = from->nlocations * sizeof *from->locations;
    for (size_t i = 0; i < from->nlocations; i++)
        size += from->locations[i].tag.n + from->locations[i].value.n;
    incidents_rewind(x, find_order(x, p));
    incidents_drop_traits(x, p);
    kap_free(p->location_memory);
    p->location_memory = kap_alloc(size + 1);
    p->info.locations = (struct kap_location *)(void *)p->location_memory;
    p->info.nlocations = from->nlocations;
    p->info.hosts = from->hosts;
    char *to = p->location_memory + from->nlocations * sizeof *from->locations;
    for (size_t i = 0; i < from->nlocations; i++) {
        struct kap_location *location = &p->info.locations[i];
        *location = from->locations[i];
        location->tag = kap_strn(to, location->tag.n);
        to = kap_put_bytes(to, from->locations[i].tag.p, location->tag.n);
        location->value = kap_strn(to, location->value.n);
        to = kap_put_bytes(to, from->locations[i].value.p, location->value.n);
    }
}

/* --- The binary form --- */

void kap_incident_alert_pack(const struct kap_incident_alert *p, struct kap_buf *out)
{
    const struct kap_str texts[] = { kap_sym_str(p->topic),    kap_sym_str(p->task),
                                     kap_sym_str(p->node),     p->id,
                                     kap_sym_str(p->host_tag), p->host };
    size_t size = 2 + 7 * KAP_U64_BYTES + p->by.n + p->note.n + p->title.n;
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        size += KAP_U64_BYTES + texts[i].n;
    for (size_t i = 0; i < p->nlocations; i++)
        size += 3 * KAP_U64_BYTES + p->locations[i].tag.n + p->locations[i].value.n;
    char *to = kap_buf_reserve(out, size);
    if (!to)
        return;
    *to++ = VERSION;
    *to++ = (char)((int)p->level | (p->hosts ? IS_LOCATED : 0) | (p->by_ns ? IS_ACKNOWLEDGED : 0) |
                   (p->title.n ? HAS_TITLE : 0));
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        to = kap_put_str(to, texts[i]);
    to = kap_put_i64(kap_put_i64(to, p->begun_ns), p->ended_ns);
    if (p->by_ns)
        to = kap_put_str(kap_put_str(kap_put_i64(to, p->by_ns), p->by), p->note);
    if (p->hosts)
        to = kap_put_u64(kap_put_u64(to, p->hosts), p->nlocations);
    for (size_t i = 0; i < p->nlocations && p->hosts; i++)
        to = kap_put_u64(kap_put_str(kap_put_str(to, p->locations[i].tag), p->locations[i].value),
                         p->locations[i].hosts);
    if (p->title.n)
        to = kap_put_str(to, p->title);
    *to = '\0';
    out->n = (size_t)(to - out->p);
}

static uint32_t get_hosts(struct kap_reader *r)
{
    const uint64_t n = kap_get_u64(r, "number of hosts");
    return (uint32_t)KAP_MIN(n, (uint64_t)UINT32_MAX / 4);
}

/* Decodes one episode, and merges it into the stored one or adds it. Returns false if the data is invalid. */
static bool unpack_episode(struct kap_incidents *x, struct kap_str packed)
{
    struct kap_reader r = { .in = packed };
    struct kap_location locations[KAP_LOCATIONS_MAX];
    struct kap_incident_alert p = { .locations = locations, .by = KAP_STR(""), .note = KAP_STR("") };
    struct alert_key a;
    const uint8_t version = kap_get_byte(&r, "version"), flags = kap_get_byte(&r, "flags");
    const struct kap_str topic = kap_get_bytes(&r, "topic"), task = kap_get_bytes(&r, "task"),
                         node = kap_get_bytes(&r, "node");
    a.id = kap_get_bytes(&r, "ID");
    const struct kap_str tag = kap_get_bytes(&r, "tag");
    p.host = kap_get_bytes(&r, "host");
    p.begun_ns = kap_get_i64(&r, "time");
    p.ended_ns = kap_get_i64(&r, "time");
    if (flags & IS_ACKNOWLEDGED) {
        p.by_ns = kap_get_i64(&r, "time");
        p.by = kap_get_bytes(&r, "name");
        p.note = kap_get_bytes(&r, "note");
    }
    p.hosts = flags & IS_LOCATED ? get_hosts(&r) : 0;
    const size_t nlocations = flags & IS_LOCATED ? kap_get_count(&r, "places") : 0;
    if (r.bad || version != VERSION || nlocations > KAP_LOCATIONS_MAX)
        return false;
    for (; p.nlocations < nlocations; p.nlocations++) {
        locations[p.nlocations].tag = kap_get_bytes(&r, "tag");
        locations[p.nlocations].value = kap_get_bytes(&r, "value");
        locations[p.nlocations].hosts = get_hosts(&r);
    }
    p.title = flags & HAS_TITLE ? kap_get_bytes(&r, "title") : KAP_STR("");
    if (r.bad)
        return false;
    a.topic = kap_sym(topic);
    a.task = kap_sym(task);
    a.node = kap_sym(node);
    struct episode *stored = find_continued(x, &a, p.begun_ns, false);
    stored = stored ? stored : add_episode(x, &a, p.begun_ns, kap_sym(tag), p.host);
    stored->info.level = KAP_MAX(stored->info.level, (enum kap_level)(flags & LEVEL_MASK));
    x->is_counted = false;
    if (p.ended_ns)
        end_episode(x, stored, p.ended_ns, false);
    set_acknowledgement(stored, p.by, p.note, p.by_ns);
    set_title(stored, p.title);
    if (p.hosts) {
        set_located(x, stored);
        if (has_better_locations(&p, &stored->info))
            set_locations(x, stored, &p);
    }
    return true;
}

size_t kap_incidents_unpack(struct kap_incidents *x, const struct kap_str *packed, size_t n)
{
    size_t good = 0;
    kap_lock(&x->lock);
    for (size_t i = 0; i < n; i++)
        good += unpack_episode(x, packed[i]);
    trim_episodes(x);
    kap_unlock(&x->lock);
    return good;
}

/* --- Reading incidents --- */

/* Appends an incident to the list of all, and resets its times, its level and its counts. */
static void begin_counting(struct kap_incidents *x, struct incident *i)
{
    struct kap_incident *in = &i->info;
    in->begun_ns = in->first->begun_ns;
    in->ended_ns = 0;
    in->level = KAP_LEVEL_OK;
    in->nepisodes = in->nalerts = in->nopen = in->times = 0;
    KAP_GROW(x->incidents, x->cap_incidents, x->nincidents + 1);
    x->incidents[x->nincidents++] = i;
}

/* Adds an episode to the times, the level and the counts of its incident. */
static void count_episode(struct episode *p)
{
    struct kap_incident *in = &p->incident->info;
    p->nth = p->earlier && p->earlier->incident == p->incident ? p->earlier->nth + 1 : 1;
    in->times = KAP_MAX(in->times, (size_t)p->nth);
    in->nepisodes++;
    in->nalerts += p->nth == 1;
    in->nopen += !p->info.ended_ns;
    in->level = KAP_MAX(in->level, p->info.level);
    in->ended_ns = in->nopen ? 0 : KAP_MAX(in->ended_ns, p->info.ended_ns);
}

void kap_incidents_lock_uncounted(struct kap_incidents *x)
{
    kap_lock(&x->lock);
    sort_episodes(x);
    incidents_group(x);
}

void kap_incidents_lock(struct kap_incidents *x)
{
    kap_incidents_lock_uncounted(x);
    if (x->is_counted)
        return;
    x->nincidents = 0;
    for (size_t i = 0; i < x->n; i++) {
        struct episode *p = x->episodes[i];
        if (!p->previous)
            begin_counting(x, p->incident);
        count_episode(p);
    }
    x->is_counted = true;
}

const struct kap_incident *const *kap_incidents_all(const struct kap_incidents *x, size_t *ret_n)
{
    _Static_assert(offsetof(struct incident, info) == 0, "the list is given out as one of what is shown");
    assert(x->is_counted);
    *ret_n = x->nincidents;
    return (const struct kap_incident *const *)(const void *)x->incidents;
}

void kap_incidents_unlock(struct kap_incidents *x)
{
    kap_unlock(&x->lock);
}

const struct kap_incident *kap_incidents_of(const struct kap_incidents *x, const struct kap_listed_alert *a)
{
    const struct alert_key alert = make_alert_key(a);
    const struct episode *p = find_episode(x, &alert, a->open_ns);
    p = p ? p : find_in_topics(x, a);
    return p ? &p->incident->info : NULL;
}

/* If several tasks use the ID, the earliest episode counts, so that all members choose the same one. */
const struct kap_incident *kap_incidents_at(const struct kap_incidents *x, struct kap_str id, int64_t time_ns)
{
    const struct episode *p, *earliest = NULL;
    for (size_t at = 0; (p = kap_table_match(&x->by_id, kap_str_hash(id), &at));) {
        for (int steps = 0; p && p->info.begun_ns > time_ns; steps++)
            p = steps < LOOK_BACK ? p->earlier : NULL;
        if (p && kap_str_eq(p->info.id, id) && (!p->info.ended_ns || time_ns <= p->info.ended_ns) &&
            (!earliest || is_before(p, earliest)))
            earliest = p;
    }
    return earliest ? &earliest->incident->info : NULL;
}

const struct kap_incident *kap_incidents_find(const struct kap_incidents *x, struct kap_str id)
{
    uint64_t number = 0;
    if (id.n != KAP_INCIDENT_ID_LEN)
        return NULL;
    for (size_t i = 0; i < id.n; i++) {
        const int digit = kap_hex_digit(id.p[i]);
        if (digit < 0)
            return NULL;
        number = number << 4 | (uint64_t)digit;
    }
    for (size_t i = x->n; i-- > 0;)
        if (x->episodes[i]->number == number)
            return &x->episodes[i]->incident->info;
    return NULL;
}

/* --- Creation and destruction --- */

struct kap_incidents *kap_incidents_new(void)
{
    struct kap_incidents *x = KAP_NEW(struct kap_incidents);
    kap_mutex_init(&x->lock, "incidents");
    return x;
}

void kap_incidents_free(struct kap_incidents *x)
{
    if (!x)
        return;
    incidents_rewind(x, 0);
    for (size_t i = 0; i < x->n; i++)
        free_episode(x, x->episodes[i]);
    kap_free(x->episodes);
    kap_free(x->incidents);
    kap_free(x->undo.v);
    kap_table_done(&x->alerts);
    kap_table_done(&x->by_row);
    kap_table_done(&x->by_id);
    kap_table_done(&x->traits);
    kap_buf_done(&x->key);
    kap_mutex_destroy(&x->lock);
    kap_free(x);
}
