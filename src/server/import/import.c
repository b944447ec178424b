/* Imports the BoltDB file of Kapacitor 1.x (import.h). The table `stores` says where the old file has each kind of
 * record, and old_records.h converts them. Definitions are written directly to catalog.db, and the states of alerts to
 * alert.db. Recordings and replays stay in memory until kap_import_replays(). A record that cannot be converted is
 * logged and skipped. */
#include "server/import/import.h"

#include "base/time/clock.h"
#include "base/system/files.h"
#include "base/logging/log.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "protocol/catalog/catalog.h"
#include "protocol/catalog/hlc.h"
#include "cluster/alerts/alerts.h"
#include "config/definitions/overrides.h"
#include "server/import/old_records.h"
#include "storage/alert_db.h"
#include "server/import/bolt.h"
#include "storage/catalog_db.h"

#include <errno.h>
#include <unistd.h>

/* The kinds of items that are imported and counted. STATES are the states of event IDs within topics, and LOADED are
 * the names of definitions that came from the load directory. */
enum item_kind { TASKS, TEMPLATES, HANDLERS, OVERRIDES, USERS, TOPICS, STATES, RECORDINGS, REPLAYS, LOADED, KINDS };

struct kap_import {
    const struct kap_config *config;
    struct kap_str server_id;
    /* Paths of the data directory, the old BoltDB file, takeover.part and takeover.json. */
    char *data_dir, *file, *request_path, *done_path;
    /* catalog.db, while it is open for the import. */
    struct kap_catalog_db *catalog;
    /* alert.db, while it is open. It stays NULL if [alert] persist-topics is false. */
    struct kap_alert_db *alerts;
    /* The set of definitions that this server already has, with the keys of make_key(). */
    struct kap_map *existing;
    /* Number of definitions that this server had before the import, including deleted ones. */
    size_t ndefinitions;
    /* This server had a task or a handler before the import, so its site has been sending notifications. */
    bool has_own_alerts;
    /* The catalog has the entry KAP_CLASSIC_TEXTS_ID, or the import has queued it. */
    bool has_classic_texts;
    /* Gives imported definitions timestamps that are later than all in the catalog. */
    struct kap_hlc clock;
    /* For each kind, the numbers of items that were imported, already existed, or failed. */
    struct {
        size_t taken, existing, failed;
    } counts[KINDS];
    /* Holds the strings of `recordings` and `replays`. */
    struct kap_arena *arena;
    struct kap_recording *recordings;
    struct kap_replay *replays;
    size_t nrecordings, recordings_cap, nreplays, replays_cap;
    /* The names of the definitions that came from files of the load directory, in the format of load.json
     * (tasks/load_directory/load.h). */
    json_t *loaded;
};

/* The names of the kinds, for the log and the marker file. */
static const char *const names[KINDS] = { "task",  "template",    "handler",   "override", "user",
                                          "topic", "event state", "recording", "replay",   "load item" };

/* Counts and logs an item that could not be imported. */
static void report_failure(struct kap_import *t, enum item_kind what, struct kap_str id, const struct kap_error *err)
{
    t->counts[what].failed++;
    kap_log(KAP_LOG_WARN, "takeover", "could not be imported", kap_kv_s("kind", names[what]), kap_kv_n("id", id),
            kap_kv_s("err", err->msg));
}

/* --- definitions in this server's catalog --- */

/* Returns the key "KIND ID" for the set `existing`. The caller frees it. */
static char *make_key(int kind, struct kap_str id)
{
    return kap_asprintf("%d %.*s", kind, KAP_STR_ARG(id));
}

/* Notes a row that the catalog already has. Members and key rings do not count in `ndefinitions`, because no user has
 * defined them. A deleted definition does count, so that an automatic import does not bring it back. */
static void note_existing_row(void *ctx, const struct kap_catalog_row *row)
{
    struct kap_import *t = ctx;
    KAP_AUTO_FREE char *key = make_key(row->kind, row->id);
    if (!row->deleted)
        kap_map_put(t->existing, kap_str(key), t);
    t->ndefinitions += row->kind != KAP_CATALOG_MEMBER && row->kind != KAP_CATALOG_KEYRING;
    t->has_own_alerts |= !row->deleted && (row->kind == KAP_CATALOG_TASK || row->kind == KAP_CATALOG_HANDLER);
    t->has_classic_texts |= !row->deleted && row->kind == KAP_CATALOG_CONFIG &&
                            kap_str_is(row->id, KAP_CLASSIC_TEXTS_ID);
    if (row->stamp > t->clock.last)
        t->clock.last = row->stamp;
}

/* Queues a new entry for the catalog. */
static void put_entry(struct kap_import *t, int kind, struct kap_str id, struct kap_str json)
{
    const struct kap_catalog_row row = { .kind = kind,
                                         .id = id,
                                         .blob = json,
                                         .origin = t->server_id,
                                         .stamp = kap_hlc_now(&t->clock, kap_clock_wall(&kap_clock_system)) };
    kap_catalog_db_put(t->catalog, &row, NULL, NULL, 0);
}

/* Makes the site keep the texts of Kapacitor's notifications (KAP_CLASSIC_TEXTS_ID), unless it has had alerts of its
 * own. Call it before the first definition is written, so that an interrupted import is not mistaken for such a
 * site. */
static void keep_classic_texts(struct kap_import *t)
{
    if (t->has_own_alerts || t->has_classic_texts)
        return;
    put_entry(t, KAP_CATALOG_CONFIG, KAP_STR(KAP_CLASSIC_TEXTS_ID), KAP_STR(KAP_CLASSIC_TEXTS_JSON));
    t->has_classic_texts = true;
}

/* Writes a converted definition to the catalog, unless one with that ID exists. `kind` is its kind in the catalog. */
static void put_definition(struct kap_import *t, enum item_kind what, int kind, struct kap_str id, struct kap_str json)
{
    KAP_AUTO_FREE char *key = make_key(kind, id);
    struct kap_error err;
    if (kap_map_get(t->existing, kap_str(key))) {
        t->counts[what].existing++;
        return;
    }
    if (json.n > KAP_CATALOG_BLOB_BYTES || id.n > KAP_CATALOG_ID_BYTES || id.n == 0) {
        (void)kap_fail(&err, KAP_ELIMIT, "is larger than a definition may be, or has no name");
        report_failure(t, what, id, &err);
        return;
    }
    keep_classic_texts(t);
    put_entry(t, kind, id, json);
    t->counts[what].taken++;
}

/* --- reading the old records --- */

/* Says where the old file has one kind of record, and how it is imported. */
struct old_store {
    /* The name of the bucket, and the prefix of the keys. The rest of a key is the record's ID. */
    const char *bucket, *prefix;
    enum item_kind what;
    /* For definitions, their kind in the catalog. */
    enum kap_catalog_kind kind;
    /* Converts a record to the JSON of a definition. NULL for records that are not definitions. */
    enum kap_status (*convert)(struct kap_str record, struct kap_buf *out, struct kap_error *err);
    /* Imports a record that is not a definition. NULL for definitions. */
    void (*import)(struct kap_import *t, struct kap_str id, struct kap_str record);
};

/* Writes the state of one event ID of a topic to alert.db. */
static void import_state(struct kap_import *t, struct kap_str topic, struct kap_str id, const json_t *state)
{
    struct kap_event *ev;
    struct kap_error err;
    if (kap_old_convert_state(topic, id, state, &ev, &err) != KAP_OK) {
        report_failure(t, STATES, id, &err);
        return;
    }
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    kap_alerts_pack_state(ev, &encoded);
    /* The stamp is derived from the time of the event, so it is equal on every member, and any later change is
     * newer. */
    const int64_t ms = KAP_MIN(ev->time_ns, kap_clock_wall(&kap_clock_system)) / 1000000;
    kap_alert_db_put_state(t->alerts, topic, id, (uint64_t)KAP_MAX(ms, 1) << 16, kap_buf_str(&encoded));
    kap_event_unref(ev);
    t->counts[STATES].taken++;
}

/* Imports a topic of Kapacitor 1.6 or earlier, which is one record with the states of all its events. */
static void import_topic_record(struct kap_import *t, struct kap_str topic, struct kap_str record)
{
    struct kap_error err;
    json_t *value, *state;
    const char *id;
    if (kap_old_unwrap_value(record, &value, &err) != KAP_OK) {
        report_failure(t, TOPICS, topic, &err);
        return;
    }
    json_object_foreach(json_object_get(value, "event-states"), id, state) import_state(t, topic, kap_str(id), state);
    json_decref(value);
    t->counts[TOPICS].taken++;
}

/* A topic that is being imported from a release after 1.6. Those have a bucket for each topic, with a record for each
 * event. */
struct topic {
    struct kap_import *t;
    struct kap_str name;
};

/* Imports one record of a topic's bucket. Like the other callbacks for kap_bolt_each(), it returns true to continue. */
static bool import_state_item(void *ctx, const struct kap_bolt_item *item)
{
    const struct topic *topic = ctx;
    json_auto_t *state = item->is_bucket ? NULL : json_loadb(item->value.p, item->value.n, 0, NULL);
    import_state(topic->t, topic->name, item->key, state);
    return true;
}

/* Imports the bucket of one topic. */
static bool import_topic_bucket(void *ctx, const struct kap_bolt_item *item)
{
    struct topic topic = { .t = ctx, .name = item->key };
    struct kap_error err;
    if (!item->is_bucket)
        return true;
    if (kap_bolt_each(&item->bucket, import_state_item, &topic, &err) != KAP_OK)
        report_failure(topic.t, TOPICS, item->key, &err);
    else
        topic.t->counts[TOPICS].taken++;
    return true;
}

static void import_recording(struct kap_import *t, struct kap_str id, struct kap_str record)
{
    struct kap_error err;
    KAP_GROW(t->recordings, t->recordings_cap, t->nrecordings + 1);
    if (kap_old_convert_recording(record, t->arena, &t->recordings[t->nrecordings], &err) != KAP_OK) {
        report_failure(t, RECORDINGS, id, &err);
        return;
    }
    t->nrecordings++;
    t->counts[RECORDINGS].taken++;
}

static void import_replay(struct kap_import *t, struct kap_str id, struct kap_str record)
{
    struct kap_error err;
    KAP_GROW(t->replays, t->replays_cap, t->nreplays + 1);
    if (kap_old_convert_replay(record, t->arena, &t->replays[t->nreplays], &err) != KAP_OK) {
        report_failure(t, REPLAYS, id, &err);
        return;
    }
    t->nreplays++;
    t->counts[REPLAYS].taken++;
}

/* Notes that a definition came from the load directory, so that it is deleted when its file is. `id` has the form
 * "tasks/NAME". */
static void import_load_item(struct kap_import *t, struct kap_str id, struct kap_str record)
{
    const char *slash = memchr(id.p, '/', id.n);
    if (slash == NULL)
        return;
    json_t *kind = json_object_getn(t->loaded, id.p, (size_t)(slash - id.p));
    if (kind && json_object_setn_new(kind, slash + 1, id.n - (size_t)(slash + 1 - id.p), json_true()) == 0)
        t->counts[LOADED].taken++;
}

static const struct old_store stores[] = {
    { "task_store", "/templates/data/", TEMPLATES, KAP_CATALOG_TEMPLATE, kap_old_convert_template, NULL },
    { "task_store", "/tasks/data/", TASKS, KAP_CATALOG_TASK, kap_old_convert_task, NULL },
    { "alert_store", "/handlers/data/", HANDLERS, KAP_CATALOG_HANDLER, kap_old_convert_handler, NULL },
    { "config_overrides", "/overrides/data/", OVERRIDES, KAP_CATALOG_CONFIG, kap_old_convert_override, NULL },
    { "user_store", "/users/data/", USERS, KAP_CATALOG_USER, kap_old_convert_user, NULL },
    { "alert_store", "/topics/data/", TOPICS, 0, NULL, import_topic_record },
    { "recording_store", "/recordings/data/", RECORDINGS, 0, NULL, import_recording },
    { "replay_store", "/replays/data/", REPLAYS, 0, NULL, import_replay },
    { "load_items", "/load_items/data/", LOADED, 0, NULL, import_load_item },
};

/* The context of import_record(). */
struct reading {
    struct kap_import *t;
    const struct old_store *store;
};

/* Imports one item of a bucket if its key has the prefix of the current store. */
static bool import_record(void *ctx, const struct kap_bolt_item *item)
{
    const struct reading *r = ctx;
    const size_t prefix = strlen(r->store->prefix);
    if (item->is_bucket || !kap_str_has_prefix(item->key, kap_str(r->store->prefix)))
        return true;
    const struct kap_str id = kap_strn(item->key.p + prefix, item->key.n - prefix);
    if (r->store->import) {
        r->store->import(r->t, id, item->value);
        return true;
    }
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    struct kap_error err;
    if (r->store->convert(item->value, &json, &err) == KAP_OK)
        put_definition(r->t, r->store->what, (int)r->store->kind, id, kap_buf_str(&json));
    else
        report_failure(r->t, r->store->what, id, &err);
    return true;
}

/* Calls `fn` for each item of the top-level bucket `name`. Damage is logged, and the readable items are still
 * imported. */
static void import_bucket(struct kap_import *t, const struct kap_bolt *old, const char *name,
                          bool (*fn)(void *ctx, const struct kap_bolt_item *item), void *ctx)
{
    const struct kap_bolt_bucket root = kap_bolt_root(old);
    struct kap_bolt_bucket bucket;
    struct kap_error err;
    enum kap_status st = kap_bolt_find(&root, kap_str(name), &bucket, &err);
    if (st == KAP_ENOTFOUND) /* The old release does not have this bucket, or has never stored anything in it. */
        return;
    if (st == KAP_OK)
        st = kap_bolt_each(&bucket, fn, ctx, &err);
    if (st != KAP_OK)
        kap_log(KAP_LOG_ERROR, "takeover", "a part of the old store is damaged: the readable part was imported",
                kap_kv_s("part", name), kap_kv_s("err", err.msg));
}

static void import_all_buckets(struct kap_import *t, const struct kap_bolt *old)
{
    for (size_t i = 0; i < KAP_COUNT(stores); i++) {
        if (stores[i].what == TOPICS && !t->alerts)
            continue;
        import_bucket(t, old, stores[i].bucket, import_record, &(struct reading){ t, &stores[i] });
    }
    if (t->alerts)
        import_bucket(t, old, "topic_states_store", import_topic_bucket, t);
}

/* --- marker files and the steps of an import --- */

/* Returns the path of the old file, which the caller frees: [storage] boltdb if that is configured and exists, or else
 * DATA_DIR/kapacitor.db. */
static char *find_old_file(const struct kap_config *config, const char *data_dir)
{
    const struct kap_config_storage *storage = kap_config_section(config, "storage");
    if (kap_config_is_given(config, "storage") && access(storage->boltdb.p, F_OK) == 0)
        return kap_strdup(storage->boltdb.p);
    return kap_asprintf("%s/kapacitor.db", data_dir);
}

/* Writes takeover.part with the path of the old file and the numbers of items imported so far. */
static enum kap_status write_marker_file(const struct kap_import *t, struct kap_error *err)
{
    json_t *mark = json_object();
    json_object_set_new(mark, "file", json_string(t->file));
    for (size_t i = 0; i < KINDS; i++)
        json_object_set_new(mark, names[i], json_integer((json_int_t)t->counts[i].taken));
    FILE *f = kap_create_private(t->request_path);
    bool ok = f && json_dumpf(mark, f, JSON_INDENT(1)) == 0 && fflush(f) == 0 && fsync(fileno(f)) == 0;
    if (f && fclose(f) != 0)
        ok = false;
    json_decref(mark);
    return ok ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write %s: %s", t->request_path, strerror(errno));
}

/* Writes the names of the definitions from the load directory to load.json, unless that file exists. */
static void write_load_json(const struct kap_import *t)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/load.json", t->data_dir);
    FILE *f = t->counts[LOADED].taken && access(path, F_OK) != 0 ? kap_create_private(path) : NULL;
    if (f && (json_dumpf(t->loaded, f, JSON_INDENT(1)) != 0 || fflush(f) != 0))
        (void)unlink(path);
    if (f)
        (void)fclose(f);
}

static void log_summary(const struct kap_import *t)
{
    size_t existing = 0, failed = 0;
    for (size_t i = 0; i < KINDS; i++) {
        existing += t->counts[i].existing;
        failed += t->counts[i].failed;
    }
#define COUNT(key, what) kap_kv_i(key, (int64_t)t->counts[what].taken)
    kap_log(failed ? KAP_LOG_WARN : KAP_LOG_INFO, "takeover",
            "imported the store of an earlier Kapacitor; its file is unchanged", kap_kv_s("file", t->file),
            COUNT("tasks", TASKS), COUNT("templates", TEMPLATES), COUNT("handlers", HANDLERS), COUNT("topics", TOPICS),
            COUNT("event_states", STATES), COUNT("overrides", OVERRIDES), COUNT("users", USERS),
            COUNT("recordings", RECORDINGS), COUNT("replays", REPLAYS), kap_kv_i("already_there", (int64_t)existing),
            kap_kv_i("failed", (int64_t)failed));
}

/* Opens this server's databases, and notes which definitions it already has. */
static enum kap_status open_stores(struct kap_import *t, struct kap_error *err)
{
    const struct kap_config_alert *alert = kap_config_section(t->config, "alert");
    uint64_t watermark;
    KAP_TRY(kap_catalog_db_open(t->data_dir, &t->catalog, err));
    KAP_TRY(kap_catalog_db_load(t->catalog, note_existing_row, t, &watermark, err));
    t->clock.last = KAP_MAX(t->clock.last, watermark);
    return alert->persist_topics ? kap_alert_db_open(t->data_dir, &t->alerts, err) : KAP_OK;
}

static enum kap_status close_stores(struct kap_import *t, struct kap_error *err)
{
    enum kap_status st = t->catalog ? kap_catalog_db_flush(t->catalog, err) : KAP_OK;
    if (st == KAP_OK && t->alerts)
        st = kap_alert_db_flush(t->alerts, err);
    kap_alert_db_close(KAP_STEAL(t->alerts));
    kap_catalog_db_close(KAP_STEAL(t->catalog));
    return st;
}

/* Imports all records and sets *ret_done, unless the server has its own definitions and no import was requested. The
 * marker file is written first, so that the next start repeats an interrupted import. */
static enum kap_status import_if_allowed(struct kap_import *t, const struct kap_bolt *old, bool *ret_done,
                                         struct kap_error *err)
{
    KAP_TRY(open_stores(t, err));
    if (t->ndefinitions > 0 && access(t->request_path, F_OK) != 0) {
        kap_log(KAP_LOG_WARN, "takeover",
                "an earlier Kapacitor left its store here; it is not imported, as this server has definitions of its "
                "own: "
                "run kapacitord import and start anew, or remove the file",
                kap_kv_s("file", t->file));
        return KAP_OK;
    }
    KAP_TRY(write_marker_file(t, err));
    import_all_buckets(t, old);
    *ret_done = true;
    return KAP_OK;
}

/* Determines the path of the old file. Returns true if an import was requested, or if that file exists and no import
 * was done yet. */
static bool is_import_due(struct kap_import *t)
{
    json_t *mark = json_load_file(t->request_path, 0, NULL);
    const char *file = json_string_value(json_object_get(mark, "file"));
    t->file = file ? kap_strdup(file) : find_old_file(t->config, t->data_dir);
    json_decref(mark);
    return access(t->request_path, F_OK) == 0 || (access(t->done_path, F_OK) != 0 && access(t->file, F_OK) == 0);
}

static struct kap_import *new_import(const struct kap_config *config, const char *data_dir)
{
    struct kap_import *t = KAP_NEW(struct kap_import);
    t->config = config;
    t->data_dir = kap_strdup(data_dir);
    t->request_path = kap_asprintf("%s/takeover.part", data_dir);
    t->done_path = kap_asprintf("%s/takeover.json", data_dir);
    t->existing = kap_map_new();
    t->arena = kap_arena_new();
    t->loaded = json_pack("{s:{}, s:{}, s:{}}", "tasks", "templates", "handlers");
    return t;
}

/* Opens the old file, imports it, and flushes the databases. An unreadable file is only logged, but one in use is an
 * error. */
static enum kap_status import_file(struct kap_import *t, bool *ret_done, struct kap_error *err)
{
    struct kap_bolt *old;
    enum kap_status st = kap_bolt_open(t->file, &old, err);
    if (st == KAP_ESTATE)
        return st;
    if (st != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "takeover", "the store of an earlier Kapacitor cannot be read: nothing was imported",
                kap_kv_s("err", err->msg));
        return KAP_OK;
    }
    st = import_if_allowed(t, old, ret_done, err);
    kap_bolt_close(old);
    struct kap_error why;
    const enum kap_status closed = close_stores(t, &why);
    if (st == KAP_OK && closed != KAP_OK)
        return kap_fail(err, closed, "%s", why.msg);
    return st;
}

enum kap_status kap_import_run(const struct kap_config *config, const struct kap_identity *identity,
                               const char *data_dir, struct kap_import **ret, struct kap_error *err)
{
    struct kap_import *t = new_import(config, data_dir);
    bool done = false;
    t->server_id = kap_str(identity->server_id);
    const enum kap_status st = is_import_due(t) ? import_file(t, &done, err) : KAP_OK;
    *ret = NULL;
    if (st != KAP_OK || !done) {
        kap_import_free(t);
        return st;
    }
    write_load_json(t);
    log_summary(t);
    *ret = t;
    return KAP_OK;
}

void kap_import_replays(struct kap_import *t, struct kap_replays *replays)
{
    struct kap_error err;
    for (size_t i = 0; i < t->nrecordings; i++)
        kap_recording_import(replays, &t->recordings[i]);
    for (size_t i = 0; i < t->nreplays; i++)
        kap_replay_import(replays, &t->replays[i]);
    if (write_marker_file(t, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "takeover", "the next start will do it again", kap_kv_s("err", err.msg));
    else if (rename(t->request_path, t->done_path) != 0)
        kap_log(KAP_LOG_ERROR, "takeover", "the next start will do it again", kap_kv_s("err", strerror(errno)));
}

void kap_import_free(struct kap_import *t)
{
    if (t == NULL)
        return;
    json_decref(t->loaded);
    kap_arena_free(t->arena);
    kap_map_free(t->existing);
    kap_free(t->recordings);
    kap_free(t->replays);
    kap_free(t->data_dir);
    kap_free(t->file);
    kap_free(t->request_path);
    kap_free(t->done_path);
    kap_free(t);
}

enum kap_status kap_import_request(const struct kap_config *config, const char *data_dir, const char *file,
                                   struct kap_error *err)
{
    struct kap_bolt *old;
    struct kap_import *t = new_import(config, data_dir);
    t->file = file ? kap_strdup(file) : find_old_file(config, data_dir);
    enum kap_status st = kap_bolt_open(t->file, &old, err);
    if (st == KAP_OK) {
        kap_bolt_close(old);
        st = write_marker_file(t, err);
    }
    kap_import_free(t);
    return st;
}
