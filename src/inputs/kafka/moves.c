/* Implements moves.h, the effects that a move of Kafka partitions has on the hosts and tasks of a cell. */
#include "inputs/kafka/moves.h"

#include "base/containers/map.h"
#include "base/data/line.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/runtime/lookback.h"

/* The time between two points of a series that is assumed for nodes that count points. */
#define POINT_INTERVAL_NS KAP_MINUTE
/* Each retirement waits for the disk, so only RETIRED_AT_ONCE are stored between two checks for a shutdown. */
enum { CACHED_SERIES = 4096, RETIRED_AT_ONCE = 50 };

/* --- Tasks --- */

/* One more interval is added, so that a window has emitted a complete result by the end. */
int64_t kap_moves_find_lookback(struct kap_graph *g)
{
    const struct kap_graph_lookback lookback = kap_graph_lookback_all(g, POINT_INTERVAL_NS);
    return KAP_MIN(lookback.ns, INT64_MAX / 4) + KAP_MIN(lookback.interval_ns, INT64_MAX / 4) + POINT_INTERVAL_NS;
}

void kap_moving_tasks_add(struct kap_moving_tasks *tasks, struct kap_str id, struct kap_graph *g)
{
    if (g->type != KAP_TASK_STREAM)
        return;
    const int64_t lookback_ns = kap_moves_find_lookback(g);
    if (lookback_ns > tasks->lookback_ns)
        tasks->lookback_ns = KAP_MIN(lookback_ns, KAP_READ_BACK_MAX_NS);
    kap_buf_addf(&tasks->ids, "%s\\Q%.*s\\E", tasks->ids.n ? "|" : "", KAP_STR_ARG(id));
}

static char *make_silence_id(const char *input)
{
    return kap_asprintf("kafka-read-back-%016llx", (unsigned long long)kap_str_hash(kap_str(input)));
}

void kap_moves_mute_tasks(struct kap_stored_silences *silences, const char *input, const struct kap_moving_tasks *tasks,
                          int64_t now_ns)
{
    if (tasks->ids.n == 0)
        return;
    KAP_AUTO_FREE char *id = make_silence_id(input);
    json_auto_t *body = json_pack("{s:s, s:s, s:s, s:[{s:s, s:s, s:b}]}", "id", id, "author", "kapacitor", "comment",
                                  "The tasks are reading messages that another cell has already alerted on.",
                                  "matchers", "name", "alertname", "value", tasks->ids.p, "isRegex", true);
    struct kap_silence silence;
    struct kap_error err;
    kap_json_set_time(body, "expires", now_ns + 2 * KAP_MOVES_RENEW_NS);
    if (kap_silence_read(body, now_ns, &silence, &err) != KAP_OK ||
        kap_stored_silences_put(silences, &silence, now_ns, &err) != KAP_OK)
        kap_log(KAP_LOG_WARN, "kafka", "cannot mute the tasks, so past alerts may be sent again",
                kap_kv_s("input", input), kap_kv_s("err", err.msg));
}

void kap_moves_unmute_tasks(struct kap_stored_silences *silences, const char *input)
{
    KAP_AUTO_FREE char *id = make_silence_id(input);
    struct kap_error ignored; /* The silence then expires by itself. */
    (void)kap_stored_silences_drop(silences, kap_str(id), &ignored);
}

/* --- Hosts --- */

struct kap_moved_hosts {
    /* The keys are the hosts. `cursor` iterates over those that are not retired yet. */
    struct kap_map *names;
    size_t cursor;
    /* Messages are parsed apart from the engine, which must not count their series as active. */
    struct kap_line_parser *parser;
    struct kap_series_cache *cache;
    struct kap_source source;
    struct kap_line_batch batch;
};

struct kap_moved_hosts *kap_moved_hosts_new(void)
{
    struct kap_moved_hosts *hosts = KAP_NEW(struct kap_moved_hosts);
    hosts->names = kap_map_new();
    hosts->parser = kap_line_parser_new();
    hosts->cache = kap_series_cache_new(CACHED_SERIES, NULL);
    hosts->source = (struct kap_source){ .db = kap_sym_empty, .rp = kap_sym_empty };
    return hosts;
}

void kap_moved_hosts_free(struct kap_moved_hosts *hosts)
{
    if (!hosts)
        return;
    kap_line_batch_done(&hosts->batch);
    kap_line_parser_free(hosts->parser);
    kap_series_cache_free(hosts->cache);
    kap_map_free(hosts->names);
    kap_free(hosts);
}

void kap_moved_hosts_add_message(struct kap_moved_hosts *hosts, struct kap_str text)
{
    static const struct kap_line_options options = { .discard = true };
    const struct kap_sym *key = kap_sym_c(KAP_HOST_TAG);
    struct kap_error ignored; /* The cell that reads the partition reports bad lines. */
    (void)kap_line_parse(hosts->parser, hosts->cache, &hosts->source, text, &options, &hosts->batch, &ignored);
    for (size_t i = 0; i < hosts->batch.n; i++) {
        const struct kap_str *host = kap_tags_get(kap_series_tags(hosts->batch.points[i].series), key);
        if (host && host->n)
            kap_map_put(hosts->names, *host, hosts);
    }
}

bool kap_moved_hosts_retire_next(struct kap_moved_hosts *hosts, struct kap_stored_retirements *retirements,
                                 struct kap_str database, int64_t since_ns, int64_t now_ns)
{
    const struct kap_retirement_terms terms = { .start_ns = kap_retirement_choose_start(now_ns),
                                                .until_ns = now_ns,
                                                .by = kap_sym_empty,
                                                .moved_since_ns = since_ns };
    struct kap_tag tag = { .key = kap_sym_c(KAP_HOST_TAG) };
    void *unused;
    for (int i = 0; i < RETIRED_AT_ONCE; i++) {
        struct kap_error err;
        if (!kap_map_next(hosts->names, &hosts->cursor, &tag.val, &unused))
            return true;
        const struct kap_retirement r = {
            .tags = kap_tags_new(&tag, 1), .task = kap_sym_empty, .terms = terms, .moved_database = kap_sym(database)
        };
        if (kap_stored_retirements_put(retirements, &r, &err) != KAP_OK)
            kap_log_often(KAP_LOG_ERROR, "kafka", "cannot retire a host that has moved to another cell",
                          kap_kv_n("host", tag.val), kap_kv_s("err", err.msg));
        kap_tags_unref(r.tags);
    }
    return false;
}
