/* Stores mails that wait for a retry (smtp_deferred.c) as files in a "spool" folder, so that they survive a restart.
 * Each mail is a file UUID.mail:
 *    due NANOSECONDS
 *    tried N
 *    to ADDRESS        (one line for each recipient)
 *    (an empty line)
 *    (the mail's text)
 * The mail server's address and password are not stored, as they are in the configuration.
 *
 * The functions have no state, and any thread may call them. */
#ifndef KAP_ALERTS_HANDLERS_SMTP_SPOOL_H
#define KAP_ALERTS_HANDLERS_SMTP_SPOOL_H

#include "alerts/handlers/mail/smtp_session.h"

struct kap_spooled_mail {
    /* The mail's file, or NULL if it has none yet. */
    const char *path;
    /* The time of the next attempt, on the steady clock (base/time/steady_clock.h). */
    int64_t due_ns;
    /* Number of attempts so far. */
    size_t tried;
    struct kap_smtp_mail mail;
};

/* Writes or replaces the mail's file. If the mail has no `path` yet, it gets a new one in `folder`, which is allocated
 * in `arena`. */
enum kap_status kap_smtp_spool_put(const char *folder, struct kap_spooled_mail *m, struct kap_arena *arena,
                                   struct kap_error *err);
/* Deletes the mail's file, if it has one. */
void kap_smtp_spool_drop(const struct kap_spooled_mail *m);
/* Calls `fn` for each valid mail file in the folder. Each mail's strings are in a new arena, of which `fn` takes
 * ownership. */
void kap_smtp_spool_each(const char *folder,
                         void (*fn)(void *ctx, const struct kap_spooled_mail *m, struct kap_arena *a), void *ctx);

#endif
