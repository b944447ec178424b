/* Random histories of the alert table, on a leader and a follower: events, silences, acknowledgements, changes of handlers and
 * contacts, refusals, a stalled outbox, new leaders, restarts, and days of clock. A model beside the table knows the levels, the
 * holds and what each endpoint has accepted. It checks that
 *
 *   - both members have the same rows, and their indexes are those that the rows give
 *   - a row has the highest level of its groups
 *   - a handler for each event that no hold applies to gets exactly the events that it matches
 *   - a held row notifies nobody, except a new shift of an acknowledged alert
 *   - a round takes one step at a time, and not early unless people have refused
 *   - the person on call is notified of each alert that is not held
 *   - no pager is sent an end while an alert with that ID is open there
 *   - a new leader finds nothing that the previous one has missed
 *   - after the faults each destination has the level of its row, and at last no pager has an open incident
 *   - the message of a group lists exactly its open alerts that are not held, for a chat also acknowledged ones, and comes no sooner than its interval
 *   - the incident of a group is closed with its last alert, and not before */
#include "driver.h"
#include "seeded.h"

#include "alerts/state/topics/topics_internal.h"

enum { TOPICS = 2, IDS = 2, GROUPS = 2, URLS = 32, INPUTS = 60, BUNDLES = 64 };
#define INTERVAL_NS (5 * KAP_MINUTE)
static const char *const topics[TOPICS] = { "t", "u" }, *const ids[IDS] = { "x", "y" };

struct at_endpoint {     /* of one row */
    enum kap_level told; /* the latest notification that it has not refused */
    enum kap_level accepted;
    bool has_refused;  /* the latest one */
    int64_t queued_ns; /* the latest problem in this occurrence; 0: there was none */
};

struct row {
    enum kap_level groups[GROUPS], level, latest;
    enum kap_level acknowledged; /* OK: it is not */
    int64_t began_ns;
    /* When the alert last became OK, and when it began if brief recoveries do not count. */
    int64_t recovered_ns, first_began_ns;
    bool people_refused; /* in this occurrence */
    struct kap_listed_escalation escalation;
    /* The escalation at the latest recovery that ended one, and the time of that recovery. */
    struct kap_listed_escalation interrupted;
    int64_t ended_ns;
    struct at_endpoint at[URLS];
};

struct bundle { /* a group of a handler; "group" alone is that of an alert node */
    const struct kap_sym *id, *url;
    size_t topic;
    int64_t queued_ns; /* its latest message; 0: the next one may come at any time */
    enum kap_level level, accepted[IDS];
    int64_t listed_ns[IDS]; /* when a message with that problem was queued; 0: it was refused */
    bool has_refused;
};

static struct model {
    struct bundle bundles[BUNDLES];
    struct {
        const char *url, *by, *rules; /* url NULL: there is no such handler */
    } grouping[TOPICS];
    struct row rows[TOPICS][IDS];
    int64_t silenced_until_ns[TOPICS];
    const struct kap_sym *urls[URLS];
    enum kap_level incidents[URLS][IDS]; /* a pager has one for each ID */
    struct {
        const char *chat, *pager; /* URLs; NULL: there is no such handler */
        const char *chat_rules, *pager_rules;
        bool escalates;
    } handlers[TOPICS];
    size_t queued, audited;
    enum kap_level audited_level;
    bool is_traced;
} m;

#define TRACE(w, format, ...) \
    (m.is_traced ? print_message("%12.3f " format "\n", (double)((w)->now_ns - START_NS) / KAP_S, __VA_ARGS__) \
                 : (void)0)

static size_t url_number(const struct kap_sym *url)
{
    size_t i = 0;
    while (m.urls[i] && m.urls[i] != url)
        assert_in_range(++i, 0, URLS - 1);
    m.urls[i] = url;
    return i;
}

static bool is_pager(const struct kap_sym *url)
{
    return strstr(url->s, "pager");
}

static size_t topic_of(const struct notification *n)
{
    return (size_t)(n->topic->s[0] - 't');
}

static size_t id_of(const struct notification *n)
{
    return (size_t)(n->id->s[0] - 'x');
}

static bool is_silenced(const struct world *w, size_t topic)
{
    return w->now_ns < m.silenced_until_ns[topic];
}

/* --- what is sent --- */

static void check_end(const struct notification *n)
{
    assert_int_equal(m.rows[topic_of(n)][id_of(n)].level, KAP_LEVEL_OK);
    for (size_t t = 0; t < TOPICS; t++) {
        const struct row *other = &m.rows[t][id_of(n)];
        if (other->level != KAP_LEVEL_OK && other->at[url_number(n->url)].told != KAP_LEVEL_OK)
            fail_msg("%s is sent the end of %s, which is open in %s", n->url->s, n->id->s, topics[t]);
    }
}

static struct bundle *find_bundle(const struct notification *n)
{
    size_t i = 0;
    while (m.bundles[i].id && m.bundles[i].id != n->id)
        assert_in_range(++i, 0, BUNDLES - 1);
    if (!m.bundles[i].id)
        m.bundles[i] = (struct bundle){ n->id, n->url, topic_of(n) };
    return &m.bundles[i];
}

static void check_bundle(const struct world *w, const struct notification *n)
{
    struct bundle *b = find_bundle(n);
    bool is_firing[IDS] = { false };
    TRACE(w, "    %s %s: %s to %s", n->topic->s, n->id->s, n->group->message.p, n->url->s);
    assert_true(n->level == KAP_LEVEL_OK || w->now_ns - b->queued_ns >= INTERVAL_NS);
    b->queued_ns = n->level != KAP_LEVEL_OK && strcmp(m.grouping[b->topic].by, "severity") != 0 ? w->now_ns : 0;
    for (size_t i = 0; i < n->group->nrows; i++) {
        const struct kap_grouped_alert a = kap_group_get_alert(n->group, i);
        assert_int_equal(a.level, m.rows[b->topic][a.id.p[0] - 'x'].level);
        is_firing[a.id.p[0] - 'x'] = a.level != KAP_LEVEL_OK;
    }
    for (size_t i = 0; i < IDS; i++) {
        const struct row *r = &m.rows[b->topic][i];
        const bool is_free = r->level != KAP_LEVEL_OK && !(r->acknowledged && is_pager(n->url)) &&
                             !is_silenced(w, b->topic);
        if (is_firing[i] || (n->level != KAP_LEVEL_OK && !*m.grouping[b->topic].by))
            assert_int_equal(is_firing[i], is_free);
        if (is_firing[i])
            b->listed_ns[i] = w->now_ns;
        if (n->level == KAP_LEVEL_OK && is_pager(n->url))
            assert_true(r->level == KAP_LEVEL_OK || b->listed_ns[i] < r->began_ns);
    }
}

static void note_bundle_result(const struct notification *n, enum kap_send_result result)
{
    struct bundle *b = find_bundle(n);
    b->has_refused = result == KAP_RESULT_REFUSED;
    if (b->has_refused) {
        b->queued_ns = b->listed_ns[0] = b->listed_ns[1] = 0;
        return;
    }
    b->level = n->level;
    for (size_t i = 0; i < n->group->nrows; i++) {
        const struct kap_grouped_alert a = kap_group_get_alert(n->group, i);
        b->accepted[a.id.p[0] - 'x'] = a.level;
    }
}

static void on_queued(struct world *w, const struct notification *n)
{
    if (n->group) {
        check_bundle(w, n);
        return;
    }
    struct row *r = &m.rows[topic_of(n)][id_of(n)];
    struct at_endpoint *at = &r->at[url_number(n->url)];
    TRACE(w, "    %s %s: %s to %s", n->topic->s, n->id->s, kap_level_name(n->level), n->url->s);
    m.queued++;
    if (is_among(n->url, "audit")) {
        m.audited++;
        m.audited_level = n->level;
        return;
    }
    if (n->level == KAP_LEVEL_OK && is_pager(n->url))
        check_end(n);
    if (n->level != KAP_LEVEL_OK) {
        const bool is_new_shift = strchr(n->url->s, '/') && is_among(n->url, people[on_call_at(w->now_ns)]) &&
                                  KAP_MAX(r->first_began_ns, at->queued_ns) / SHIFT_NS < w->now_ns / SHIFT_NS;
        assert_false(is_silenced(w, topic_of(n)));
        assert_true(r->acknowledged == KAP_LEVEL_OK || n->level > r->acknowledged || is_new_shift);
    }
    at->told = n->level;
    at->queued_ns = n->level != KAP_LEVEL_OK ? w->now_ns : at->queued_ns;
}

static void on_ended(struct world *w, const struct notification *n, enum kap_send_result result)
{
    if (n->group) {
        note_bundle_result(n, result);
        return;
    }
    struct row *r = &m.rows[topic_of(n)][id_of(n)];
    struct at_endpoint *at = &r->at[url_number(n->url)];
    at->has_refused = result == KAP_RESULT_REFUSED;
    r->people_refused |= at->has_refused && strchr(n->url->s, '/');
    if (at->has_refused) {
        TRACE(w, "    %s %s: %s refused by %s", n->topic->s, n->id->s, kap_level_name(n->level), n->url->s);
        at->told = KAP_LEVEL_OK;
    } else {
        at->accepted = m.incidents[url_number(n->url)][id_of(n)] = n->level;
    }
}

/* --- after each input --- */

static void check_steps(struct row *r, struct kap_listed_escalation now)
{
    /* An alert that keeps recovering briefly continues its round. */
    const bool continues = r->escalation.round == 0 && now.step > 0 && !r->people_refused &&
                           r->began_ns - r->ended_ns <= 2 * KAP_MINUTE;
    const struct kap_listed_escalation was = continues ? r->interrupted : r->escalation;
    r->escalation = now;
    if (now.round != was.round) {
        assert_true(now.round > was.round && (now.step == 0 || r->people_refused));
        return;
    }
    assert_true(now.step >= was.step);
    if (now.step == was.step || r->people_refused)
        return;
    assert_int_equal(now.step, was.step + 1);
    assert_true(now.step_ns - was.step_ns >= STEP_NS - KAP_MS);
}

static bool has_reached(const struct row *r, const char *person)
{
    for (size_t i = 0; i < URLS && m.urls[i]; i++)
        if (r->at[i].queued_ns && is_among(m.urls[i], person))
            return true;
    return false;
}

static void check_indexes(const struct world *w, struct kap_topics *ts)
{
    size_t rows = 0, open = 0, ended = 0, sources = 0;
    for (size_t i = 0; i < w->nrows; i++) {
        const struct kap_topic *t = kap_topics_find(ts, row_at(w, i).topic);
        const struct kap_active_alert *o = kap_state_find(t, row_at(w, i).id)->active_alert;
        rows += o != NULL;
        open += o && o->level != KAP_LEVEL_OK;
        ended += o && o->level == KAP_LEVEL_OK && !kap_active_alert_has_due(o);
        sources += o ? o->nsources : 0;
    }
    assert_int_equal(ts->table.by_alert.n, rows);
    assert_int_equal(ts->table.nopen, open);
    assert_int_equal(ts->table.nended, ended);
    assert_int_equal(ts->table.by_source.n, sources);
}

static void check_rows(struct world *w)
{
    for (size_t i = 0; i < MEMBERS; i++)
        check_indexes(w, w->members[i]);
    for (size_t t = 0; t < TOPICS; t++)
        for (size_t i = 0; i < IDS; i++) {
            struct row *r = &m.rows[t][i];
            const struct listed a = listed(follower(w), row_of(topics[t], ids[i]));
            assert_int_equal(a.level, r->level);
            check_steps(r, a.escalation);
            if (r->level != KAP_LEVEL_OK && m.handlers[t].escalates && !is_silenced(w, t) && !r->acknowledged)
                assert_true(has_reached(r, people[on_call_at(w->now_ns)]));
        }
    kap_buf_reset(&w->sent);
}

/* --- inputs --- */

static void note_level(struct row *r, size_t group, enum kap_level level, int64_t now_ns)
{
    r->latest = r->groups[group] = level;
    r->level = KAP_MAX(r->groups[0], r->groups[1]);
    if (r->level == KAP_LEVEL_OK || r->level > r->acknowledged)
        r->acknowledged = KAP_LEVEL_OK;
    if (r->level != KAP_LEVEL_OK)
        return;
    if (r->escalation.round) {
        r->interrupted = r->escalation;
        r->ended_ns = now_ns;
    }
    r->people_refused = false;
    r->escalation = (struct kap_listed_escalation){ 0 };
    for (size_t i = 0; i < URLS; i++)
        r->at[i].queued_ns = 0;
}

static void raise_event(struct world *w, size_t topic, size_t id, size_t group, enum kap_level level)
{
    struct row *r = &m.rows[topic][id];
    struct kap_event *ev = event_now(w, topics[topic], ids[id], level);
    const size_t audited = m.audited;
    TRACE(w, "%s %s: group %zu is %s", topics[topic], ids[id], group, kap_level_name(level));
    ev->task = ev->topic;
    ev->group = group ? KAP_STR("host=b") : KAP_STR("host=a");
    if (r->level == KAP_LEVEL_OK)
        r->began_ns = w->now_ns;
    if (r->level == KAP_LEVEL_OK && w->now_ns - r->recovered_ns > 2 * KAP_MINUTE)
        r->first_began_ns = w->now_ns;
    const bool was_open = r->level != KAP_LEVEL_OK;
    note_level(r, group, level, w->now_ns);
    if (was_open && r->level == KAP_LEVEL_OK)
        r->recovered_ns = w->now_ns;
    submit(w, ev);
    assert_int_equal(m.audited - audited, level != KAP_LEVEL_INFO);
    assert_true(level == KAP_LEVEL_INFO || m.audited_level == level);
    m.audited = audited;
    for (size_t i = 0; i < URLS && r->level == KAP_LEVEL_OK; i++)
        r->at[i].told = KAP_LEVEL_OK; /* another row may have to send the end */
}

static void put_grouping_handler(struct world *w, size_t t)
{
    const char *url = m.grouping[t].url;
    KAP_AUTO_FREE char *rules = kap_asprintf(", group: {by: [%s]}%s", m.grouping[t].by, m.grouping[t].rules);
    TRACE(w, "%s: groups go to %s%s", topics[t], url ? url : "nobody", rules);
    for (size_t i = 0; i < BUNDLES; i++)
        m.bundles[i].queued_ns = 0;
    if (url)
        define(w, topics[t], "groups", strstr(url, "pager") ? "pager" : "chat", url, rules);
    else
        undefine(w, topics[t], "groups");
}

/* Both topics use the same pagers. */
static void put_handlers(struct world *w, size_t t)
{
    const char *const kinds[] = { "chat", "pager", "oncall" };
    const char *const urls[] = { m.handlers[t].chat, m.handlers[t].pager, m.handlers[t].escalates ? "ops" : NULL };
    const char *const rules[] = { m.handlers[t].chat_rules, m.handlers[t].pager_rules, "" };
    put_grouping_handler(w, t);
    for (size_t i = 0; i < KAP_COUNT(kinds); i++) {
        TRACE(w, "%s: %s is %s%s", topics[t], kinds[i], urls[i] ? urls[i] : "removed", rules[i]);
        if (urls[i])
            define(w, topics[t], kinds[i], kinds[i], urls[i], rules[i]);
        else
            undefine(w, topics[t], kinds[i]);
    }
}

static void change_handlers(struct world *w, struct kap_random *random, size_t t)
{
#define RULES "", "", ", repeat: 4h", ", hours: ['mon-sun 08:00-18:00'], zone: UTC", ", match: 'changed() == TRUE'"
    m.handlers[t].chat = ONE_OF(random, "chat1", "chat1", "chat1", "chat2", NULL);
    m.handlers[t].pager = ONE_OF(random, "pager1", "pager1", "pager1", "pager2", NULL);
    m.handlers[t].chat_rules = ONE_OF(random, RULES);
    m.handlers[t].pager_rules = ONE_OF(random, RULES);
    m.handlers[t].escalates = kap_random_below(random, 4) > 0;
    m.grouping[t].url = ONE_OF(random, "chat3", "chat3", "pager3", "pager3", "pager4", NULL);
    m.grouping[t].by = ONE_OF(random, "", "", "", "'...'", "severity");
    m.grouping[t].rules = ONE_OF(random, RULES);
#undef RULES
    put_handlers(w, t);
}

static void set_silence(struct world *w, size_t t, int64_t minutes)
{
    KAP_AUTO_FREE char *yaml = kap_asprintf("{id: %s, topic: %s, duration: %lldm}", topics[t], topics[t],
                                            (long long)minutes);
    TRACE(w, "%s: silenced for %lld minutes", topics[t], (long long)minutes);
    m.silenced_until_ns[t] = w->now_ns + minutes * KAP_MINUTE;
    if (minutes)
        silence(w, yaml);
    else
        drop_silence(w, topics[t]);
}

static void set_acknowledged(struct world *w, size_t t, size_t id, bool is_acknowledged)
{
    struct row *r = &m.rows[t][id];
    KAP_AUTO_FREE char *name = kap_asprintf("%s-%s", topics[t], ids[id]);
    TRACE(w, "%s %s: %s", topics[t], ids[id], is_acknowledged ? "acknowledged" : "released");

    r->acknowledged = is_acknowledged ? r->level : KAP_LEVEL_OK;
    if (r->acknowledged)
        acknowledge(w, row_of(topics[t], ids[id]), "ann", (struct kap_silence_alert){ 0 });
    else
        drop_silence(w, name);
}

static void pass_time(struct world *w, struct kap_random *random)
{
    static const int64_t longest_ns[] = { KAP_MINUTE, 15 * KAP_MINUTE, 15 * KAP_MINUTE, 3 * KAP_HOUR, 20 * KAP_HOUR };
    const int64_t most_ns = longest_ns[kap_random_below(random, KAP_COUNT(longest_ns))];
    const int64_t until_ns = w->now_ns + (int64_t)kap_random_below(random, (uint64_t)most_ns);
    TRACE(w, "until %lld", (long long)((until_ns - START_NS) / KAP_S));
    jump(w, until_ns - w->now_ns);
}

/* Both review all rows. */
static void replace_leader(struct world *w, bool restarts)
{
    const size_t queued = m.queued;
    TRACE(w, "%s", restarts ? "the leader restarts" : "another leader");
    if (restarts)
        restart(w, w->leader);
    else
        change_leader(w);
    assert_int_equal(m.queued, queued);
}

static void change_endpoints(struct world *w, struct kap_random *random)
{
    w->refusing = ONE_OF(random, NULL, NULL, NULL, NULL, NULL, "chat", "pager", "ann/chat", "ann", "bob");
    w->is_stalled = kap_random_below(random, 4) == 0;
    TRACE(w, "refusing: %s, stalled: %d", w->refusing ? w->refusing : "none", w->is_stalled);
    settle(w);
}

static void move_pager(struct world *w, size_t person, uint64_t number)
{
    KAP_AUTO_FREE char *url = kap_asprintf("%s/pager%d", people[person], (int)number);
    TRACE(w, "the pager is now %s", url);
    set_contact(w, person, 1, url);
    settle(w);
}

static void one_input(struct world *w, struct kap_random *random)
{
    static const enum kap_level levels[] = { KAP_LEVEL_OK, KAP_LEVEL_OK, KAP_LEVEL_INFO, KAP_LEVEL_WARNING,
                                             KAP_LEVEL_CRITICAL };
    const size_t t = kap_random_below(random, TOPICS), id = kap_random_below(random, IDS);
    const uint64_t what = kap_random_below(random, 100), coin = kap_random_below(random, 2);
    if (what < 40) /* only the ID y is shared by groups */
        raise_event(w, t, id, id && coin, levels[kap_random_below(random, KAP_COUNT(levels))]);
    else if (what < 62)
        pass_time(w, random);
    else if (what < 68)
        set_silence(w, t, coin ? 1 + (int64_t)kap_random_below(random, 600) : 0);
    else if (what < 76)
        set_acknowledged(w, t, id, kap_random_below(random, 3) > 0);
    else if (what < 82)
        change_handlers(w, random, t);
    else if (what < 84)
        move_pager(w, kap_random_below(random, PEOPLE), coin);
    else if (what < 92)
        change_endpoints(w, random);
    else if (what < 98)
        replace_leader(w, coin);
    else
        restart(w, 1 - w->leader);
}

/* --- when the faults are over --- */

static void end_faults(struct world *w)
{
    TRACE(w, "%s", "the faults end");
    w->refusing = NULL;
    w->is_stalled = false;
    for (size_t t = 0; t < TOPICS; t++) {
        set_silence(w, t, 0);
        for (size_t i = 0; i < IDS; i++)
            set_acknowledged(w, t, i, false);
        put_handlers(w, t); /* so that those are tried again that have refused */
    }
    jump(w, 36 * KAP_HOUR - w->now_ns % (24 * KAP_HOUR)); /* noon */
}

static bool has_bundle_with(size_t t, size_t id, enum kap_level level)
{
    for (const struct bundle *b = m.bundles; b < m.bundles + BUNDLES && b->id; b++)
        if (b->topic == t && b->url == kap_sym_c(m.grouping[t].url) && b->level >= level && b->accepted[id] == level)
            return true;
    return false;
}

static void check_levels(void)
{
    for (size_t t = 0; t < TOPICS; t++)
        for (size_t i = 0; i < IDS; i++) {
            const struct row *r = &m.rows[t][i];
            const char *chat = m.handlers[t].chat, *pager = m.handlers[t].pager;
            if (m.grouping[t].url && r->level != KAP_LEVEL_OK)
                assert_true(has_bundle_with(t, i, r->level));
            if (chat && r->latest != KAP_LEVEL_OK)
                assert_int_equal(r->at[url_number(kap_sym_c(chat))].accepted, r->latest);
            else if (chat && r->level != KAP_LEVEL_OK) /* One group has recovered, and the other one has not. */
                assert_int_equal(r->at[url_number(kap_sym_c(chat))].accepted, r->level);
            if (!pager || r->level == KAP_LEVEL_OK)
                continue;
            assert_int_not_equal(m.incidents[url_number(kap_sym_c(pager))][i], KAP_LEVEL_OK);
            /* A pager is also sent the lower problems of groups that share the ID. */
            assert_in_range(r->at[url_number(kap_sym_c(pager))].accepted, i ? KAP_LEVEL_INFO : r->level, r->level);
        }
}

static void check_all_ended(struct world *w)
{
    for (size_t t = 0; t < TOPICS; t++)
        for (size_t i = 0; i < IDS; i++)
            for (size_t g = 0; g < GROUPS; g++)
                if (m.rows[t][i].groups[g] != KAP_LEVEL_OK)
                    raise_event(w, t, i, g, KAP_LEVEL_OK);
    for (size_t u = 0; u < URLS && m.urls[u]; u++)
        for (size_t i = 0; i < IDS; i++) {
            const bool has_refused = m.rows[0][i].at[u].has_refused || m.rows[1][i].at[u].has_refused;
            if ((is_pager(m.urls[u]) || strchr(m.urls[u]->s, '/')) && m.incidents[u][i] && !has_refused)
                fail_msg("%s keeps the problem %s", m.urls[u]->s, ids[i]);
        }
    jump(w, INTERVAL_NS);
    for (const struct bundle *b = m.bundles; b < m.bundles + BUNDLES && b->id; b++)
        if (is_pager(b->url) && b->level != KAP_LEVEL_OK && !b->has_refused)
            fail_msg("%s keeps the incident %s", b->url->s, b->id->s);
    jump(w, 2 * KAP_HOUR);
    assert_int_equal(kap_map_len(leader(w)->table.groups), 0);
    assert_int_equal(leader(w)->table.by_alert.n, 0);
}

static void one_history(struct kap_random *random)
{
    struct world *w = world_new(NULL);
    m = (struct model){ .is_traced = kap_str_is(kap_str(getenv("KAP_SEEDS")), "1") };
    w->on_queued = on_queued;
    w->on_ended = on_ended;
    w->rounds_ns = kap_random_below(random, 2) ? KAP_HOUR : 0;
    for (size_t t = 0; t < TOPICS; t++) {
        define(w, topics[t], "audit", "log", "audit", ", ignore-silences: true, match: 'level() != INFO'");
        change_handlers(w, random, t);
    }
    for (int i = 0; i < INPUTS; i++) {
        one_input(w, random);
        check_rows(w);
    }
    end_faults(w);
    check_levels();
    check_all_ended(w);
    assert_int_equal(m.audited, 0); /* beside those of events */
    world_free(w);
}

/* With KAP_SEEDS=1 it prints the history. */
TEST(random_histories)
{
    for_seeds(100, one_history);
}

/* A contact refuses a recovery, and its alert returns at once. A handler is corrected after it has refused the level that its former
 * address had. A pager is replaced while its recovery waits, and the leader restarts. */
TEST(histories_that_lost_a_notification)
{
    static const uint64_t seeds[] = { 27100341, 27104407, 5640 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++) {
        struct kap_random random;
        kap_random_seed(&random, seeds[i]);
        one_history(&random);
    }
}

/* The recovery of one topic overtakes the acknowledged alert of another, at a pager that takes no acknowledgements. Then the
 * leader restarts. */
TEST(a_history_that_paged_needlessly)
{
    struct kap_random random;
    kap_random_seed(&random, 6358);
    one_history(&random);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
