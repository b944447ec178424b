/* Mails that wait for their server, as files of a folder: they outlast a restart. One file each: lines "due NANOSECONDS", "tried N" and
 * "to ADDRESS", an empty line, and the mail. The server's address and password are not in it, they are in the configuration.
 * Ownership: results are in the arena given. Threads: all. Failure: a mail that cannot be kept waits in memory alone. */
#ifndef KAP_ALERTS_HANDLERS_SMTP_SPOOL_H
#define KAP_ALERTS_HANDLERS_SMTP_SPOOL_H

#include "alerts/handlers/smtp_session.h"

struct kap_spooled_mail {
    const char *path; /* NULL: it has no file yet */
    int64_t due_ns;
    size_t tried;
    struct kap_smtp_mail mail;
};

/* Writes it anew. */
enum kap_status kap_smtp_spool_put(const char *folder, struct kap_spooled_mail *m, struct kap_arena *arena,
                                   struct kap_error *err);
void kap_smtp_spool_drop(const struct kap_spooled_mail *m);
/* Calls fn for each, in an arena of its own, which is fn's. */
void kap_smtp_spool_each(const char *folder,
                         void (*fn)(void *ctx, const struct kap_spooled_mail *m, struct kap_arena *a), void *ctx);

#endif
