/* Writes the alert history of the past year for a site of 1,000 hosts, for bench/year_report, and prints the numbers of its
 * alerts and pages as JSON.
 *
 *     bench-year_of_alerts DATA_DIR/history ALERTS_A_DAY
 *
 * Each alert goes to a chat when it begins and when it ends. Every fifth also pages a person, who acknowledges it. */
#include "base/data/tags.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "history/blocks.h"
#include "history/responses.h"

#include <stdio.h>
#include <stdlib.h>

enum { HOSTS = 1000, RULES = 50, TEAMS = 10, PEOPLE = 40, DAYS = 365, ALERTS_A_PAGE = 5 };

struct writer {
    struct kap_journal *journal;
    struct kap_history_blocks *blocks;
    struct kap_arena *arena;
};

/* Records the change of an alert at its `time_ns`, and its deliveries. `person` is NULL if it pages nobody. */
static void record_change(const struct writer *w, const struct kap_listed_alert *a, const char *person)
{
    struct kap_recorded_delivery d = { .topic = kap_sym_str(a->topics[0]),
                                       .event = a->id,
                                       .handler = KAP_STR("chat"),
                                       .kind = KAP_STR("slack"),
                                       .message = a->message,
                                       .level = a->level,
                                       .time_ns = a->time_ns,
                                       .since_ns = a->time_ns,
                                       .attempts = 1,
                                       .sent = true,
                                       .last = { a->time_ns + KAP_S, KAP_S, 200, KAP_STR("ok"), KAP_STR("") } };
    kap_history_blocks_add_change(w->blocks, a, false, a->time_ns);
    kap_history_blocks_add_delivery(w->blocks, &d);
    if (person) {
        d.handler = kap_str(kap_arena_printf(w->arena, "%s/pushover", person));
        d.kind = KAP_STR("pushover");
        d.last.at_ns += KAP_S;
        kap_history_blocks_add_delivery(w->blocks, &d);
    }
    kap_history_blocks_end_block(w->blocks);
}

static void record_acknowledgement(const struct writer *w, const struct kap_listed_alert *a)
{
    KAP_AUTO_BUF struct kap_buf created = { 0 }, record = { 0 };
    kap_time_rfc3339nano(&created, a->by_ns);
    const char *json = kap_arena_printf(w->arena,
                                        "{\"id\":\"%lld\",\"author\":\"%s\",\"created\":\"%s\",\"until\":\"ok\","
                                        "\"kind\":\"on-it\",\"alerts\":[{\"topic\":\"%s\",\"event\":\"%s\"}]}",
                                        (long long)a->by_ns, a->by.p, created.p, a->topics[0]->s, a->id.p);
    kap_response_write_record(kap_str(json), &record);
    (void)kap_journal_add(w->journal, a->by_ns, kap_buf_str(&record));
}

/* Records the alert with this number, which lasts for up to `room_ns`. */
static void record_alert(const struct writer *w, int64_t number, int64_t begun_ns, int64_t room_ns)
{
    const int host = (int)(number * 7919 % HOSTS);
    const char *rule = kap_arena_printf(w->arena, "rule_%d", (int)(number / 3 % RULES));
    const char *name = kap_arena_printf(w->arena, "host-%04d.example.org", host);
    const char *person = number % ALERTS_A_PAGE ? NULL : kap_arena_printf(w->arena, "p%d", (int)(number / 7 % PEOPLE));
    const struct kap_sym *const topics[] = { kap_sym(KAP_STR("hosts")) };
    struct kap_tag tags[] = { { kap_sym(KAP_STR("host")), kap_str(name) },
                              { kap_sym(KAP_STR("site")), KAP_STR("amsterdam") },
                              { kap_sym(KAP_STR("team")), kap_str(kap_arena_printf(w->arena, "t%d", host % TEAMS)) } };
    struct kap_listed_alert a = {
        .task = kap_str(rule),
        .node = KAP_STR("alert3"),
        .id = kap_str(kap_arena_printf(w->arena, "%s:%s", rule, name)),
        .level = KAP_LEVEL_CRITICAL,
        .worst = KAP_LEVEL_CRITICAL,
        .time_ns = begun_ns,
        .open_ns = begun_ns,
        .tags = kap_tags_new(tags, KAP_COUNT(tags)),
        .name = KAP_STR("disk"),
        .message = kap_str(kap_arena_printf(w->arena, "%s on %s: used_percent is 93.27, above 90", rule, name)),
        .topics = topics,
        .ntopics = 1,
    };
    record_change(w, &a, person);
    a.previous = a.level;
    a.level = KAP_LEVEL_OK;
    a.time_ns += room_ns / 100 * (10 + number % 80);
    if (person) {
        a.by = kap_str(person);
        a.by_ns = begun_ns + (a.time_ns - begun_ns) / 2;
        record_acknowledgement(w, &a);
    }
    record_change(w, &a, person);
    kap_tags_unref(a.tags);
}

int main(int argc, char **argv)
{
    int64_t alerts_a_day = 0;
    if (argc != 3 || !kap_str_to_i64(kap_str(argv[2]), &alerts_a_day) || alerts_a_day < 1 || alerts_a_day > 1000) {
        fputs("usage: bench-year_of_alerts DATA_DIR/history ALERTS_A_DAY (1 to 1000)\n", stderr);
        return 2;
    }
    const struct kap_journal_options options = { argv[1], 64 << 20, KAP_HOUR * 24 * 400, &kap_clock_system };
    const int64_t count = DAYS * alerts_a_day, gap_ns = 24 * KAP_HOUR / alerts_a_day;
    const int64_t first_ns = kap_clock_wall(&kap_clock_system) - (count + 1) * gap_ns;
    struct writer w = { NULL };
    struct kap_error err;
    if (kap_journal_open(&options, &w.journal, &err) != KAP_OK) {
        fprintf(stderr, "%s\n", err.msg);
        return 1;
    }
    w.blocks = kap_history_blocks_new(w.journal, NULL, "");
    w.arena = kap_arena_new();
    for (int64_t i = 0; i < count; i++) {
        record_alert(&w, i, first_ns + i * gap_ns, gap_ns);
        (void)kap_journal_flush(w.journal, NULL);
        kap_arena_reset(w.arena);
    }
    kap_arena_free(w.arena);
    kap_history_blocks_free(w.blocks);
    kap_journal_close(w.journal);
    printf("{\"alerts\": %lld, \"pages\": %lld}\n", (long long)count, (long long)(count / ALERTS_A_PAGE));
    return 0;
}
