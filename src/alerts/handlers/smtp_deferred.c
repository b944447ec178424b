/* Recipients whose server says "not now" (450, 451, 452: greylisted, a full mailbox) while the others got the mail. The event
 * counts as sent: later ones of its ID do not wait for them. */
#include "alerts/handlers/smtp_spool.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/files.h"
#include "base/log.h"
#include "base/steady_clock.h"
#include "base/thread.h"

#include <errno.h>

#include <time.h>

struct later {
    struct kap_arena *arena; /* holds all of it */
    struct kap_smtp_server server;
    struct kap_spooled_mail spooled;
    struct later *next;
};

enum { KEPT_MAX = 1000 };

#define TOO_OLD_NS (24 * KAP_HOUR) /* what waited for a server that was down for so long is no alert any more */

static const int64_t pauses[] = { KAP_S, KAP_MINUTE, 5 * KAP_MINUTE, 20 * KAP_MINUTE, KAP_HOUR };

static kap_mutex lock = KAP_MUTEX("handlers/smtp_later");
static pthread_cond_t more = PTHREAD_COND_INITIALIZER;
static struct later *first; /* by the time when they are due */
static size_t kept;
static bool has_thread;
static char *folder;            /* NULL: they wait in memory alone */
static struct kap_steady dates; /* by which they are due: a clock that is set delays none, and makes none too old */

/* With the lock. */
static int64_t now(void)
{
    if (!dates.system)
        dates = kap_steady_open(folder, &kap_clock_system);
    return kap_steady_now(&dates);
}

/* With the lock. */
static void put(struct later *l)
{
    struct later **at = &first;
    while (*at && (*at)->spooled.due_ns <= l->spooled.due_ns)
        at = &(*at)->next;
    l->next = *at;
    *at = l;
    pthread_cond_signal(&more);
}

static void put_for_later(struct later *l)
{
    struct kap_spooled_mail *m = &l->spooled;
    m->due_ns = now() + pauses[m->tried++];
    struct kap_error err;
    enum kap_status status = KAP_OK;
    if (folder)
        status = kap_steady_keep(&dates, folder) ? kap_smtp_spool_put(folder, m, l->arena, &err)
                                                 : kap_fail(&err, KAP_EIO, "%s", strerror(errno));
    if (status != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "alert", "a mail that its server takes later would be lost at a restart",
                      kap_kv_s("path", m->path), kap_kv_s("err", err.msg));
    put(l);
}

/* The next one that is due; waits for it. */
static struct later *take(void)
{
    kap_lock(&lock);
    while (!first || first->spooled.due_ns > now()) {
        if (first)
            kap_cond_wait_for(&more, &lock, first->spooled.due_ns - now());
        else
            kap_cond_wait(&more, &lock);
    }
    struct later *l = first;
    first = l->next;
    kap_unlock(&lock);
    return l;
}

/* False: a recipient has not got it yet, and may still get it. */
static bool is_done(struct later *l)
{
    static const struct kap_handler_env env;
    struct kap_smtp_reply answer;
    struct kap_error err;
    struct kap_spooled_mail *m = &l->spooled;
    const enum kap_verdict verdict = kap_smtp_send(&l->server, &m->mail, &env, l->arena, &answer, &err);
    if (verdict == KAP_SENT)
        m->mail.to = answer.deferred;
    return m->tried >= KAP_COUNT(pauses) || (verdict == KAP_SENT ? m->mail.to.n == 0 : verdict != KAP_RETRY);
}

static void *run(void *arg)
{
    for (;;) {
        struct later *l = take();
        const bool done = is_done(l);
        kap_lock(&lock);
        if (done)
            kept--;
        else
            put_for_later(l);
        kap_unlock(&lock);
        if (done) {
            kap_smtp_spool_drop(&l->spooled);
            kap_arena_free(l->arena);
        }
    }
    return NULL;
}

static void copy_server(struct later *l, const struct kap_smtp_server *server)
{
    l->server = (struct kap_smtp_server){ .url = kap_arena_str(l->arena, server->url),
                                          .username = kap_arena_str(l->arena, server->username),
                                          .password = kap_arena_str(l->arena, server->password),
                                          .from = kap_arena_str(l->arena, server->from),
                                          .no_verify = server->no_verify,
                                          .requires_tls = server->requires_tls };
    if (server->oauth.url.n)
        l->server.oauth = kap_oauth_copy_request(&server->oauth, l->arena);
}

/* With the lock; false: there is no room. */
static bool has_room(void)
{
    pthread_t thread;
    if (!has_thread && kap_thread_start(&thread, "mail later", run, NULL) == 0) {
        pthread_detach(thread);
        has_thread = true;
    }
    const bool fits = has_thread && kept < KEPT_MAX;
    kept += fits;
    return fits;
}

void kap_smtp_send_later(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail)
{
    struct kap_arena *arena = kap_arena_new();
    struct later *l = KAP_ARENA_NEW(arena, struct later);
    l->arena = arena;
    copy_server(l, server);
    l->spooled.mail = (struct kap_smtp_mail){ { KAP_ARENA_ARRAY(arena, struct kap_str, mail->to.n), mail->to.n },
                                              kap_arena_str(arena, mail->text) };
    for (size_t i = 0; i < mail->to.n; i++)
        l->spooled.mail.to.v[i] = kap_arena_str(arena, mail->to.v[i]);
    kap_lock(&lock);
    const bool fits = has_room();
    if (fits)
        put_for_later(l);
    kap_unlock(&lock);
    if (!fits)
        kap_arena_free(arena);
}

/* --- those of the last start --- */

static void take_up(void *server, const struct kap_spooled_mail *m, struct kap_arena *arena)
{
    kap_lock(&lock);
    const bool is_old = m->due_ns < now() - TOO_OLD_NS;
    if (!is_old && has_room()) {
        struct later *l = KAP_ARENA_NEW(arena, struct later);
        *l = (struct later){ .arena = arena, .spooled = *m };
        copy_server(l, server);
        put(l);
        arena = NULL;
    }
    kap_unlock(&lock);
    if (is_old) {
        kap_log(KAP_LOG_WARN, "alert", "a mail that waited for its server is too old", kap_kv_n("to", m->mail.to.v[0]));
        kap_smtp_spool_drop(m);
    }
    kap_arena_free(arena);
}

void kap_smtp_keep_in(const char *path, const struct kap_smtp_server *server)
{
    struct kap_error err;
    if (kap_make_folder(path, 0700, &err) != KAP_OK) {
        kap_log(KAP_LOG_WARN, "alert", "mails that wait for their server are not kept", kap_kv_s("err", err.msg));
        return;
    }
    kap_make_private(path);
    kap_lock(&lock);
    kap_free(folder);
    folder = kap_strdup(path);
    dates = kap_steady_open(folder, &kap_clock_system);
    (void)kap_steady_keep(&dates, folder);
    kap_unlock(&lock);
    if (server)
        kap_smtp_spool_each(path, take_up, (void *)(uintptr_t)server);
}
