/* Converts the alert data of release 0.2.0 when the server first starts after an upgrade. That release stored two
 * things beside the states of topics: what each contact (one way to reach a person) was sent, under the topic
 * "/notified", and the times at which alerts that other programs have posted expire, in the file "posted-alerts". Both
 * move into the rows of the alert table, and are then deleted.
 *
 * alerts_note_old_record() collects the records while the stored states are loaded, and alerts_convert_old() then
 * converts everything. internal/replication.h declares both. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/state/conversions/conversions.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "storage/damage.h"
#include "stream/runtime/snapshot.h"

#include <unistd.h>

#define NOTIFIED "/notified"
#define BEGAN "/began" /* The record of this pseudo-contact has the time at which the current alert began. */
/* The format versions of the records and of the file, and how much of the file is read at most. */
enum { NOTIFIED_VERSION = 1, ENDS_VERSION = 1, ENDS_BYTES = 256 << 20 };

/* The level that a contact was last sent, and when. */
struct old_record {
    enum kap_level level;
    int64_t at_ns;
};

struct old_records {
    struct kap_arena *arena;
    /* Maps "TOPIC\nEVENT\nCONTACT" to a struct old_record. Only the event ID may contain a line break. */
    struct kap_map *by_key;
};

bool alerts_note_old_record(struct kap_alerts *a, struct kap_str topic, struct kap_str key, struct kap_str encoded)
{
    struct kap_snap r;
    if (!kap_str_is(topic, NOTIFIED))
        return false;
    if (!a->old_records) {
        a->old_records = KAP_NEW(struct old_records);
        *a->old_records = (struct old_records){ kap_arena_new(), kap_map_new() };
    }
    struct old_record *one = KAP_ARENA_NEW(a->old_records->arena, struct old_record);
    if (kap_snap_reader(&r, encoded, NOTIFIED_VERSION, NULL) == KAP_OK) {
        one->level = (enum kap_level)(kap_snap_get_byte(&r) & 3);
        one->at_ns = kap_snap_get_i64(&r);
    }
    (void)kap_map_put(a->old_records->by_key, key, one);
    return true;
}

/* Copies one record into its row, unless it reports a recovery or is from before the current alert began. */
static void convert_contact(struct kap_alerts *a, struct kap_str key, const struct old_record *one)
{
    const char *first = memchr(key.p, '\n', key.n), *last = memrchr(key.p, '\n', key.n);
    if (first == last || one->level == KAP_LEVEL_OK)
        return;
    const struct kap_row_name row = { kap_strn(key.p, (size_t)(first - key.p)),
                                      kap_strn(first + 1, (size_t)(last - first - 1)) };
    const struct kap_str contact = kap_strn(last + 1, key.n - (size_t)(last + 1 - key.p));
    KAP_AUTO_BUF struct kap_buf began_key = { 0 };
    kap_buf_addn(&began_key, key.p, key.n - contact.n);
    kap_buf_adds(&began_key, BEGAN);
    const struct old_record *began = kap_map_get(a->old_records->by_key, kap_buf_str(&began_key));
    if (one != began && (!began || one->at_ns >= began->at_ns) &&
        kap_topics_convert_contact(a->topics, row, contact, one->level, one->at_ns))
        kap_replog_store_state(a->replog, row.topic, row.id);
}

/* Converts all records, and deletes them. The alert database keeps the order of its changes, so the records are deleted
 * only when the rows are on disk. */
static void convert_contacts(struct kap_alerts *a)
{
    struct kap_str key;
    void *one;
    for (size_t i = 0; kap_map_next(a->old_records->by_key, &i, &key, &one);)
        convert_contact(a, key, one);
    kap_replog_save(a->replog);
    kap_alert_db_drop_topic(a->db, KAP_STR(NOTIFIED));
}

/* Copies the expiry times from the content of the file into the rows. Returns false if the file is damaged. */
static bool convert_expiry_times(struct kap_alerts *a, struct kap_str data)
{
    struct kap_snap r;
    if (kap_snap_reader(&r, data, ENDS_VERSION, NULL) != KAP_OK)
        return false;
    while (r.in.n && !r.bad) {
        const struct kap_str topic = kap_snap_get_bytes(&r), id = kap_snap_get_bytes(&r);
        const int64_t ends_ns = kap_snap_get_i64(&r);
        if (!r.bad && kap_topics_convert_expiry(a->topics, (struct kap_row_name){ topic, id }, ends_ns))
            kap_replog_store_state(a->replog, topic, id);
    }
    return !r.bad;
}

/* Converts the file if it exists, and deletes it once the rows are on disk. A damaged file is moved aside. */
static void convert_file(struct kap_alerts *a)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("posted-alerts") });
    KAP_AUTO_FREE char *path = kap_asprintf("%s/posted-alerts", a->opts.data_dir);
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    struct kap_error err;
    FILE *f = fopen(path, "re");
    if (!f)
        return;
    for (size_t n = 1; n > 0 && all.n < ENDS_BYTES; all.n += n)
        n = fread(kap_buf_reserve(&all, 65536), 1, 65536, f);
    (void)fclose(f);
    const bool is_whole = convert_expiry_times(a, kap_buf_str(&all));
    kap_replog_save(a->replog);
    if (!is_whole)
        kap_damage_move(
            path, "end times of alerts that other programs have posted are lost, until these programs repeat them");
    else if (kap_alert_db_flush(a->db, &err) == KAP_OK)
        (void)unlink(path);
}

void alerts_convert_old(struct kap_alerts *a)
{
    if (a->is_loaded)
        convert_file(a);
    if (!a->old_records)
        return;
    if (a->is_loaded)
        convert_contacts(a);
    kap_map_free(a->old_records->by_key);
    kap_arena_free(a->old_records->arena);
    kap_free(KAP_STEAL(a->old_records));
}
