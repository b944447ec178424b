/* Formats the output of the `kapacitor-ctl queue` commands. A queue has the points that a member has yet to write to
 * one database and retention policy of an InfluxDB. The input is the JSON response of GET /influxdb/queues; format.h
 * describes the exported functions. */
#include "client/output/format.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "client/output/table.h"

/* Appends a size in decimal units, such as "82 B" or "1.2 kB". */
static void add_bytes(struct kap_buf *out, double bytes)
{
    static const char *const units[] = { "B", "kB", "MB", "GB", "TB" };
    size_t i = 0;
    for (; bytes >= 1000 && i + 1 < KAP_COUNT(units); i++)
        bytes /= 1000;
    kap_buf_addf(out, i && bytes < 10 ? "%.1f %s" : "%.0f %s", bytes, units[i]);
}

/* Appends how long ago an RFC 3339 time was, in whole seconds. Appends "-" if there is no valid time, as for an empty
 * queue. */
static void add_age(struct kap_buf *out, const char *time)
{
    int64_t then_ns;
    if (!*time || kap_time_parse_rfc3339(kap_str(time), &then_ns, NULL) != KAP_OK) {
        kap_buf_adds(out, "-");
        return;
    }
    const int64_t age_ns = KAP_MAX(kap_clock_wall(&kap_clock_system) - then_ns, 0);
    kap_duration_format_go(out, age_ns / KAP_S * KAP_S);
}

void kap_format_queues(const json_t *response, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = {
        { "InfluxDB", 10, false, false }, { "Database", 10, false, false }, { "Policy", 10, false, false },
        { "Member", 10, false, false },   { "State", 8, false, false },     { "Points", 8, false, false },
        { "Disk", 8, false, false },      { "Oldest", 8, false, false },    { "Last response", 0, false, false },
    };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t i;
    json_t *q;
    json_array_foreach(json_object_get(response, "queues"), i, q)
    {
        KAP_AUTO_BUF struct kap_buf points = { 0 };
        KAP_AUTO_BUF struct kap_buf disk = { 0 };
        KAP_AUTO_BUF struct kap_buf age = { 0 };
        kap_buf_addf(&points, "%lld", kap_json_get_int(q, "points"));
        add_bytes(&disk, (double)kap_json_get_int(q, "disk-bytes"));
        add_age(&age, kap_json_get_cstr(q, "oldest"));
        kap_text_table_add_row(t,
                               (const char *const[]){ kap_json_get_cstr(q, "cluster"), kap_json_get_cstr(q, "database"),
                                                      kap_json_get_cstr(q, "retention-policy"),
                                                      kap_json_get_cstr(q, "member"), kap_json_get_cstr(q, "state"),
                                                      points.p, disk.p, age.p, kap_json_get_cstr(q, "error") });
    }
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

void kap_format_queue_details(const json_t *response, struct kap_buf *out)
{
    static const struct {
        const char *title, *key;
    } counts[] = {
        { "Points waiting", "points" },         { "Points written", "points-written" },
        { "Points refused", "points-refused" }, { "Points set aside", "points-set-aside" },
        { "Points dropped", "points-dropped" },
    };
    size_t i;
    json_t *q;
    json_array_foreach(json_object_get(response, "queues"), i, q)
    {
        kap_buf_addf(out, "%s%s, database %s, policy %s, at %s\n", i ? "\n" : "", kap_json_get_cstr(q, "cluster"),
                     kap_json_get_cstr(q, "database"), kap_json_get_cstr(q, "retention-policy"),
                     kap_json_get_cstr(q, "member"));
        kap_buf_addf(out, "  State: %s\n", kap_json_get_cstr(q, "state"));
        if (*kap_json_get_cstr(q, "error"))
            kap_buf_addf(out, "  Last response: %lld %s\n", kap_json_get_int(q, "status"),
                         kap_json_get_cstr(q, "error"));
        for (size_t k = 0; k < KAP_COUNT(counts); k++)
            kap_buf_addf(out, "  %s: %lld\n", counts[k].title, kap_json_get_int(q, counts[k].key));
        kap_buf_adds(out, "  Oldest came: ");
        add_age(out, kap_json_get_cstr(q, "oldest"));
        kap_buf_adds(out, *kap_json_get_cstr(q, "oldest") ? " ago\n  On disk: " : "\n  On disk: ");
        add_bytes(out, (double)kap_json_get_int(q, "disk-bytes"));
        kap_buf_addc(out, '\n');
    }
}
