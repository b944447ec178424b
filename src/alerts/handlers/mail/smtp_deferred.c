/* Retries mails to "deferred" recipients, and so implements kap_smtp_send_later() and kap_smtp_open_spool() of
 * smtp_session.h.
 *
 * A recipient is deferred if the mail server rejects it temporarily (450, 451 or 452, as for greylisting or a full
 * mailbox) while other recipients got the mail. The event then counts as sent, so that later events of its ID do not
 * have to wait.
 *
 * The mails wait in a queue, which one timer ("mail later") processes with growing pauses. Each also has a file in the
 * spool folder (smtp_spool.h), so that it survives a restart. */
#include "alerts/handlers/mail/smtp_spool.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/threads/lock.h"
#include "base/logging/log.h"
#include "base/time/steady_clock.h"
#include "base/threads/timer.h"

#include <errno.h>

#include <time.h>

/* A mail that waits for its next attempt. */
struct deferred_mail {
    struct kap_arena *arena; /* Owns this struct and all that it points to. */
    struct kap_smtp_server server;
    struct kap_spooled_mail spooled;
    struct deferred_mail *next;
};

/* Maximum number of deferred mails. Further ones are dropped. */
enum { DEFERRED_MAX = 1000 };

/* A spooled mail that is overdue by this much when the server starts is deleted, because its alert is out of date. */
#define TOO_OLD_NS (24 * KAP_HOUR)

/* The pause before each retry. A mail is dropped after the last one. */
static const int64_t retry_pauses_ns[] = { KAP_S, KAP_MINUTE, 5 * KAP_MINUTE, 20 * KAP_MINUTE, KAP_HOUR };

/* Protects the variables below. */
static kap_mutex lock = KAP_MUTEX("handlers/smtp_later");
static struct deferred_mail *queue; /* The waiting mails, sorted by the time at which they are due. */
/* Number of deferred mails, including the one that is being sent. */
static size_t deferred_count;
/* Runs when the first mail of the queue is due. It is started for the first mail, and never stopped. */
static struct kap_timer retry_timer;
static bool has_timer;
static char *spool_folder; /* The spool folder. If it is NULL, mails wait only in memory. */
/* The clock for due times. It survives restarts and never jumps, so setting the system clock neither delays nor expires
 * a mail. */
static struct kap_steady steady_clock;

/* Returns the time of the steady clock, and opens that on first use. The caller holds `lock`. */
static int64_t read_clock(void)
{
    if (!steady_clock.system)
        steady_clock = kap_steady_open(spool_folder, &kap_clock_system);
    return kap_steady_now(&steady_clock);
}

/* Inserts a mail into the queue by its due time, and sets the timer. The caller holds `lock`. */
static void enqueue(struct deferred_mail *l)
{
    struct deferred_mail **at = &queue;
    while (*at && (*at)->spooled.due_ns <= l->spooled.due_ns)
        at = &(*at)->next;
    l->next = *at;
    *at = l;
    kap_timer_within(&retry_timer, 0);
}

/* Sets the time of the mail's next attempt, writes its spool file, and queues it. A failure to write is only logged.
 * The caller holds `lock`. */
static void schedule_retry(struct deferred_mail *l)
{
    struct kap_spooled_mail *m = &l->spooled;
    m->due_ns = read_clock() + retry_pauses_ns[m->tried++];
    struct kap_error err;
    enum kap_status status = KAP_OK;
    if (spool_folder)
        status = kap_steady_save(&steady_clock, spool_folder) ? kap_smtp_spool_put(spool_folder, m, l->arena, &err)
                                                              : kap_fail(&err, KAP_EIO, "%s", strerror(errno));
    if (status != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "alert", "a mail that its server takes later would be lost at a restart",
                      kap_kv_s("path", m->path), kap_kv_s("err", err.msg));
    enqueue(l);
}

/* Removes a mail that is due from the queue, and returns it. If there is none, returns NULL and sets *ret_wait_ns to
 * the delay for the timer. */
static struct deferred_mail *take_due_mail(int64_t *ret_wait_ns)
{
    kap_lock(&lock);
    *ret_wait_ns = queue ? queue->spooled.due_ns - read_clock() : KAP_TIMER_IDLE;
    struct deferred_mail *l = *ret_wait_ns <= 0 ? queue : NULL;
    if (l)
        queue = l->next;
    kap_unlock(&lock);
    return l;
}

/* Makes one attempt, and removes the recipients that are no longer deferred. Returns true if the mail is finished,
 * because it was delivered or given up, and false if it needs another attempt. */
static bool attempt_delivery(struct deferred_mail *l)
{
    static const struct kap_handler_env env;
    struct kap_smtp_reply reply;
    struct kap_error err;
    struct kap_spooled_mail *m = &l->spooled;
    const enum kap_verdict verdict = kap_smtp_send(&l->server, &m->mail, &env, l->arena, &reply, &err);
    if (verdict == KAP_SENT)
        m->mail.to = reply.deferred;
    return m->tried >= KAP_COUNT(retry_pauses_ns) || (verdict == KAP_SENT ? m->mail.to.n == 0 : verdict != KAP_RETRY);
}

/* The callback of the timer. Makes an attempt for each mail that is due. */
static int64_t send_due_mails(void *unused)
{
    int64_t wait_ns;
    for (struct deferred_mail *l; (l = take_due_mail(&wait_ns));) {
        const bool done = attempt_delivery(l);
        kap_lock(&lock);
        if (done)
            deferred_count--;
        else
            schedule_retry(l);
        kap_unlock(&lock);
        if (done) {
            kap_smtp_spool_drop(&l->spooled);
            kap_arena_free(l->arena);
        }
    }
    return wait_ns;
}

/* Copies the server's settings into the mail's arena. */
static void copy_server(struct deferred_mail *l, const struct kap_smtp_server *server)
{
    l->server = (struct kap_smtp_server){ .url = kap_arena_str(l->arena, server->url),
                                          .host = kap_arena_str(l->arena, server->host),
                                          .username = kap_arena_str(l->arena, server->username),
                                          .password = kap_arena_str(l->arena, server->password),
                                          .from = kap_arena_str(l->arena, server->from),
                                          .no_verify = server->no_verify,
                                          .requires_tls = server->requires_tls,
                                          .allows_plain_login = server->allows_plain_login };
    if (server->oauth.url.n)
        l->server.oauth = kap_oauth_copy_request(&server->oauth, l->arena);
}

/* Counts one more deferred mail. Returns false if the limit is reached. The caller holds `lock`. */
static bool reserve_slot(void)
{
    if (!has_timer)
        kap_timer_start(&retry_timer, "mail later", send_due_mails, NULL, KAP_TIMER_IDLE);
    has_timer = true;
    const bool fits = deferred_count < DEFERRED_MAX;
    deferred_count += fits;
    return fits;
}

void kap_smtp_send_later(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail)
{
    struct kap_arena *arena = kap_arena_new();
    struct deferred_mail *l = KAP_ARENA_NEW(arena, struct deferred_mail);
    l->arena = arena;
    copy_server(l, server);
    l->spooled.mail = (struct kap_smtp_mail){ { KAP_ARENA_ARRAY(arena, struct kap_str, mail->to.n), mail->to.n },
                                              kap_arena_str(arena, mail->text) };
    for (size_t i = 0; i < mail->to.n; i++)
        l->spooled.mail.to.v[i] = kap_arena_str(arena, mail->to.v[i]);
    kap_lock(&lock);
    const bool fits = reserve_slot();
    if (fits)
        schedule_retry(l);
    kap_unlock(&lock);
    if (!fits)
        kap_arena_free(arena);
}

/* --- Mails that were spooled before the restart --- */

/* Queues a mail that was read from the spool folder, or deletes it if it is too old. Takes ownership of `arena`. */
static void resume_spooled_mail(void *server, const struct kap_spooled_mail *m, struct kap_arena *arena)
{
    kap_lock(&lock);
    const bool is_old = m->due_ns < read_clock() - TOO_OLD_NS;
    if (!is_old && reserve_slot()) {
        struct deferred_mail *l = KAP_ARENA_NEW(arena, struct deferred_mail);
        *l = (struct deferred_mail){ .arena = arena, .spooled = *m };
        copy_server(l, server);
        enqueue(l);
        arena = NULL;
    }
    kap_unlock(&lock);
    if (is_old) {
        kap_log(KAP_LOG_WARN, "alert", "a mail that waited for its server is too old", kap_kv_n("to", m->mail.to.v[0]));
        kap_smtp_spool_drop(m);
    }
    kap_arena_free(arena);
}

void kap_smtp_open_spool(const char *path, const struct kap_smtp_server *server)
{
    struct kap_error err;
    if (kap_make_folder(path, 0700, &err) != KAP_OK) {
        kap_log(KAP_LOG_WARN, "alert", "mails that wait for their server are not kept", kap_kv_s("err", err.msg));
        return;
    }
    kap_make_private(path);
    kap_lock(&lock);
    kap_free(spool_folder);
    spool_folder = kap_strdup(path);
    steady_clock = kap_steady_open(spool_folder, &kap_clock_system);
    (void)kap_steady_save(&steady_clock, spool_folder);
    kap_unlock(&lock);
    if (server)
        kap_smtp_spool_each(path, resume_spooled_mail, (void *)(uintptr_t)server);
}
