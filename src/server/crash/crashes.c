/* Keeps the list of crashes and the quarantine that follows from it; crashes.h explains the terms. Whenever the list
 * changes, it is appended to its file, the quarantine is computed again, and the whole list is sent to every connected
 * member, which merges it into its own. After the start, all of this runs on the control loop. */
#include "server/crash/crashes.h"

#include "base/daemon/quarantine.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/version.h"
#include "server/crash/files.h"
#include "server/crash/list.h"
#include "server/crash/signals.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define REPORTED_NS KAP_HOUR /* A crash is reported as a problem of its server for this time after the next start. */
/* Timeout for sending the list to a member. */
#define CALL_NS (5 * KAP_S)
enum {
    TICK_MS = 1000,
    /* A definition on which the previous process crashed is applied only after this number of timer ticks. Meanwhile
     * the server learns whether another member has crashed on it too. */
    POSTPONED_TICKS = 5,
    /* Space that is reserved at the end of the file, so that a crash can be recorded on a full disk. */
    RESERVED_BYTES = 16384,
};

struct kap_crashes {
    /* The previous process of this server ended with a crash. */
    bool has_ended_previous_process;
    /* The data directory and this server's ID, both borrowed. */
    const char *data_dir, *self;
    /* Path of the file with the list. */
    char *path;
    /* All known crashes, in the format of list.h. */
    json_t *list;
    /* A JSON object that maps the name of each quarantined work to its latest crash. */
    json_t *quarantined;
    /* A JSON object whose keys name the definitions that are not applied before POSTPONED_TICKS have passed. */
    json_t *postponed;
    /* A JSON object whose keys are the members that have the current list, or to which it is being sent. */
    json_t *informed;
    /* Number of timer ticks for which definitions have been postponed. */
    unsigned ticks;
    struct kap_loop *loop;
    struct kap_peers *peers;
    /* Called when the quarantined or postponed work may have changed. */
    void (*changed)(void *ctx);
    void *changed_ctx;
    /* Fires every TICK_MS once the list is not empty. */
    uv_timer_t timer;
    /* Wakes the loop from the signal handler of a thread that has crashed. */
    uv_async_t crashed;
    /* The cluster has other members. The signal handler reads this. */
    _Atomic bool has_others;
    /* kap_crashes_close() has been called. */
    bool is_closed;
};

static int64_t get_wall_ns(void)
{
    return kap_clock_wall(&kap_clock_system);
}

static bool is_own_crash(const struct kap_crashes *c, const json_t *crash)
{
    return strcmp(kap_crash_get_text(crash, "member"), c->self) == 0;
}

/* Returns the name of the file if `work` has the form "file/NAME", or else NULL. */
static const char *get_file_name(const char *work)
{
    return kap_work_name_is(work, KAP_WORK_FILE) ? strchr(work, '/') + 1 : NULL;
}

/* ---- the file ---- */

/* Merges the records of the file into the list. Returns true if the list has changed. */
static bool read_file(struct kap_crashes *c)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    return kap_data_read_file(c->path, INT64_MAX, &text, NULL) == KAP_OK &&
           kap_crash_list_merge(c->list, kap_buf_str(&text));
}

/* Writes the whole list to `path`, and reserves space after it. `mode` is O_TRUNC or O_APPEND. Returns false on
 * failure. */
static bool write_list(const struct kap_crashes *c, const char *path, int mode)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_crash_list_write(c->list, &text);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | mode, 0600);
    const bool is_written = fd >= 0 && write(fd, kap_buf_str(&text).p, text.n) == (ssize_t)text.n;
    if (!is_written)
        kap_log(KAP_LOG_ERROR, "run", "cannot store the list of crashes", kap_kv_s("path", path),
                kap_kv_s("err", strerror(errno)));
    if (fd >= 0) {
        (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, lseek(fd, 0, SEEK_END), RESERVED_BYTES);
        close(fd);
    }
    return is_written;
}

/* Replaces the file by one that has each crash once. This is done only at the start. Later the list is appended
 * instead, because a signal handler may be writing to the file. */
static void replace_file(const struct kap_crashes *c)
{
    KAP_AUTO_FREE char *next = kap_asprintf("%s.new", c->path);
    if (!write_list(c, next, O_TRUNC) || rename(next, c->path) != 0)
        (void)unlink(next);
}

/* ---- publishing the quarantine and recent crashes ---- */

/* Returns a time as a new JSON string in RFC 3339 format, in whole seconds. */
static json_t *format_time(int64_t ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_time_rfc3339nano(&text, ns - ns % KAP_S);
    return json_stringn(text.p, text.n);
}

/* Writes a sentence for operators about `crash`, which is the latest of `n` recent crashes. */
static void describe_crash(const json_t *crash, size_t n, struct kap_crash_notice *ret)
{
    const char *work = json_string_value(json_array_get(json_object_get(crash, "work"), 0));
    json_auto_t *time = format_time(kap_crash_get_time(crash, "time"));
    char count[32] = "";
    if (n > 1)
        snprintf(count, sizeof count, " %zu times, last", n);
    snprintf(ret->text, sizeof ret->text, "the server %s crashed%s at %s%s%s: %s; its log has the stack",
             kap_crash_get_text(crash, "host"), count, json_string_value(time), work ? " on " : "", work ? work : "",
             kap_crash_get_text(crash, "cause"));
}

/* Publishes the quarantined and postponed work, and this server's recent crashes, to the other modules
 * (base/daemon/quarantine.h). */
static void publish_notices(const struct kap_crashes *c)
{
    struct kap_crash_notice *v = KAP_ARRAY(struct kap_crash_notice,
                                           json_object_size(c->quarantined) + json_object_size(c->postponed) + 1);
    size_t n = 0, recent = 0, i;
    const char *work;
    json_t *crash, *latest = NULL;
    json_object_foreach(c->quarantined, work, crash)
    {
        snprintf(v[n].work, sizeof v[n].work, "%s", work);
        snprintf(v[n].text, sizeof v[n].text, "%s is " KAP_QUARANTINED "; to try it again: kapacitor crash retry %s",
                 work, work);
        n++;
    }
    json_object_foreach(c->postponed, work, crash) snprintf(v[n++].work, KAP_WORK_NAME_BYTES, "%s", work);
    json_array_foreach(c->list, i, crash)
    {
        const int64_t since_ns = get_wall_ns() - KAP_MAX(kap_crash_get_time(crash, "restarted"), 0);
        if (is_own_crash(c, crash) && since_ns > -REPORTED_NS && since_ns < REPORTED_NS) {
            latest = crash;
            recent++;
        }
    }
    if (latest)
        describe_crash(latest, recent, &v[n++]);
    kap_crash_notices_set(v, n);
}

/* Computes the quarantine from the list, logs what has entered or left it, and publishes it. */
static void update_quarantine(struct kap_crashes *c)
{
    json_t *before = c->quarantined, *crash;
    const char *work;
    c->quarantined = kap_crash_list_quarantined(c->list, c->self, KAP_VERSION);
    json_object_foreach(c->quarantined, work, crash)
    {
        if (!json_object_get(before, work))
            kap_log(KAP_LOG_ERROR, "run", KAP_QUARANTINED, kap_kv_s("work", work));
    }
    json_object_foreach(before, work, crash)
    {
        if (!json_object_get(c->quarantined, work))
            kap_log(KAP_LOG_INFO, "run", "quarantined work is tried again", kap_kv_s("work", work));
    }
    json_decref(before);
    publish_notices(c);
}

/* ---- other members ---- */

/* A call in progress that sends the list to `member`. */
struct sending {
    struct kap_crashes *c;
    kap_uuid member;
};

/* If the call has failed, marks the member as not informed, so that the next tick sends the list again. */
static void on_sent(void *ctx, enum kap_status status, const Kap__Rpc__PeerAnswer *response)
{
    KAP_AUTO_FREE struct sending *s = ctx;
    if (status != KAP_OK)
        json_object_del(s->c->informed, s->member);
}

/* Sends the list to each connected member that does not have it yet. */
static void inform_others(struct kap_crashes *c)
{
    struct kap_peer others[KAP_MEMBERS_MAX];
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const size_t n = kap_peers_list(c->peers, others, KAP_MEMBERS_MAX);
    c->has_others = n > 0;
    for (size_t i = 0; i < n && json_array_size(c->list); i++) {
        if (!others[i].is_linked || json_object_get(c->informed, others[i].id))
            continue;
        if (text.n == 0)
            kap_crash_list_write(c->list, &text);
        Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
        call.kind = KAP__RPC__PEER_CALL__KIND__CRASHES;
        call.crashes = (ProtobufCBinaryData){ text.n, (uint8_t *)text.p };
        struct sending *s = KAP_NEW(struct sending);
        s->c = c;
        memcpy(s->member, others[i].id, sizeof s->member);
        json_object_set_new(c->informed, s->member, json_true());
        kap_peers_call_async(c->peers, s->member, &call, CALL_NS, on_sent, s);
    }
}

/* Ends the postponement when its time is over, lets reports of old crashes expire, and repeats failed sends. */
static void on_tick(uv_timer_t *timer)
{
    struct kap_crashes *c = timer->data;
    const bool resumes = json_object_size(c->postponed) && ++c->ticks >= POSTPONED_TICKS;
    if (resumes)
        json_object_clear(c->postponed);
    publish_notices(c);
    inform_others(c);
    if (resumes)
        c->changed(c->changed_ctx);
}

/* Stores a changed list, updates the quarantine, and notifies the other members and the daemon. */
static void on_list_changed(struct kap_crashes *c)
{
    (void)write_list(c, c->path, O_APPEND);
    update_quarantine(c);
    json_object_clear(c->informed);
    inform_others(c);
    uv_timer_start(&c->timer, on_tick, TICK_MS, TICK_MS);
    c->changed(c->changed_ctx);
}

/* Merges a list that another member has sent. */
static void on_list_received(void *ctx, struct kap_str from, Kap__Rpc__PeerCall *call, uint64_t number)
{
    struct kap_crashes *c = ctx;
    kap_peers_reply(c->peers, number, KAP_OK, NULL);
    if (!c->is_closed && kap_crash_list_merge(c->list, kap_strn((const char *)call->crashes.data, call->crashes.len)))
        on_list_changed(c);
    kap__rpc__peer_call__free_unpacked(call, NULL);
}

void kap_crashes_members_changed(struct kap_crashes *c)
{
    if (c->is_closed)
        return;
    json_object_clear(c->informed); /* A member may have come back with an empty disk. */
    inform_others(c);
}

/* Runs on the loop when another thread has crashed and the process is about to end. Reads the new record and sends it
 * at once, because the members that take over the work must know of the crash before they try it. */
static void on_crashed(uv_async_t *async)
{
    struct kap_crashes *c = async->data;
    (void)read_file(c);
    kap_crashes_members_changed(c);
}

/* Runs in the signal handler after a crash was recorded. If there are other members, wakes the loop to send them the
 * record, and returns true. */
static bool wake_loop_after_crash(void *ctx)
{
    struct kap_crashes *c = ctx;
    return c->has_others && uv_async_send(&c->crashed) == 0;
}

/* ---- requests of operators ---- */

/* The arguments and results of an API call that runs on the loop. */
struct request {
    struct kap_crashes *c;
    /* The name of the work to retry. */
    const char *work;
    /* The result of list_on_loop(). */
    json_t *response;
    /* The work to retry was quarantined. */
    bool is_found;
};

static void list_on_loop(void *arg)
{
    struct request *r = arg;
    json_t *crashes = json_array(), *names = json_array(), *crash;
    const char *work;
    size_t i;
    json_array_foreach(r->c->list, i, crash)
    {
        json_array_append_new(
            crashes,
            json_pack("{s:o, s:s, s:s, s:s, s:s, s:o}", "time", format_time(kap_crash_get_time(crash, "time")),
                      "member", kap_crash_get_text(crash, "member"), "host", kap_crash_get_text(crash, "host"),
                      "version", kap_crash_get_text(crash, "version"), "cause", kap_crash_get_text(crash, "cause"),
                      "work", json_deep_copy(json_object_get(crash, "work"))));
    }
    json_object_foreach(r->c->quarantined, work, crash) json_array_append_new(names, json_string(work));
    r->response = json_pack("{s:o, s:o}", "crashes", crashes, "quarantined", names);
}

json_t *kap_crashes_json(struct kap_crashes *c)
{
    struct request r = { .c = c };
    (void)kap_loop_call(c->loop, list_on_loop, &r);
    return r.response;
}

static void retry_on_loop(void *arg)
{
    struct request *r = arg;
    struct kap_crashes *c = r->c;
    r->is_found = !c->is_closed && json_object_get(c->quarantined, r->work);
    if (!r->is_found)
        return;
    if (get_file_name(r->work))
        kap_quarantine_release_file(c->data_dir, get_file_name(r->work));
    kap_crash_list_retry(c->list, r->work, c->self);
    on_list_changed(c);
}

enum kap_status kap_crashes_retry(struct kap_crashes *c, const char *work, struct kap_error *err)
{
    struct request r = { .c = c, .work = work };
    if (!kap_loop_call(c->loop, retry_on_loop, &r))
        return kap_fail(err, KAP_ESTATE, "the server is shutting down");
    return r.is_found ? KAP_OK
                      : kap_fail(err, KAP_ENOTFOUND, "%s is not quarantined on this server; see crash list", work);
}

/* ---- starting and stopping ---- */

/* Handles the crash that ended the previous process of this server: stores the time of this restart in it, and logs it.
 * If the process crashed on a definition, that definition is postponed. */
static void note_restart(struct kap_crashes *c, json_t *crash)
{
    const char *work = json_string_value(json_array_get(json_object_get(crash, "work"), 0));
    struct kap_crash_notice notice;
    c->has_ended_previous_process = true;
    json_object_set_new(crash, "restarted", json_integer(get_wall_ns()));
    describe_crash(crash, 1, &notice);
    kap_log(KAP_LOG_ERROR, "run", "the previous process has crashed", kap_kv_s("err", notice.text));
    if (work && kap_work_name_is(work, KAP_WORK_DEFINITION))
        json_object_set_new(c->postponed, work, json_true());
}

struct kap_crashes *kap_crashes_new(const char *data_dir, const char *server_id, struct kap_str hostname)
{
    struct kap_crashes *c = KAP_NEW(struct kap_crashes);
    *c = (struct kap_crashes){ .data_dir = data_dir,
                               .self = server_id,
                               .path = kap_asprintf("%s/crashes", data_dir),
                               .list = json_array(),
                               .postponed = json_object(),
                               .informed = json_object() };
    size_t i;
    const char *work;
    json_t *crash;
    (void)read_file(c);
    json_array_foreach(c->list, i, crash)
    {
        if (is_own_crash(c, crash) && kap_crash_get_time(crash, "restarted") == 0)
            note_restart(c, crash);
    }
    replace_file(c);
    kap_crash_set_record_file(c->path, server_id, hostname);
    update_quarantine(c);
    kap_quarantine_restore_files(data_dir);
    json_object_foreach(c->quarantined, work, crash)
    {
        if (get_file_name(work))
            kap_quarantine_file(data_dir, get_file_name(work));
    }
    return c;
}

bool kap_crashes_ended_previous_process(const struct kap_crashes *c)
{
    return c->has_ended_previous_process;
}

void kap_crashes_connect(struct kap_crashes *c, struct kap_loop *loop, struct kap_peers *peers,
                         void (*changed)(void *ctx), void *ctx)
{
    c->loop = loop;
    c->peers = peers;
    c->changed = changed;
    c->changed_ctx = ctx;
    uv_timer_init(kap_loop_uv(loop), &c->timer);
    uv_async_init(kap_loop_uv(loop), &c->crashed, on_crashed);
    c->timer.data = c->crashed.data = c;
    if (json_array_size(c->list))
        uv_timer_start(&c->timer, on_tick, TICK_MS, TICK_MS);
    kap_peers_serve_on_loop(peers, KAP__RPC__PEER_CALL__KIND__CRASHES, on_list_received, c);
    kap_crash_set_record_hook(wake_loop_after_crash, c);
}

void kap_crashes_close(struct kap_crashes *c)
{
    if (!c || !c->loop)
        return;
    c->is_closed = true;
    kap_crash_set_record_hook(NULL, NULL);
    uv_close((uv_handle_t *)&c->timer, NULL);
    uv_close((uv_handle_t *)&c->crashed, NULL);
}

void kap_crashes_free(struct kap_crashes *c)
{
    if (!c)
        return;
    kap_crash_notices_set(NULL, 0);
    json_decref(c->list);
    json_decref(c->quarantined);
    json_decref(c->postponed);
    json_decref(c->informed);
    kap_free(c->path);
    kap_free(c);
}
