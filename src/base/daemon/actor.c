/* Implements base/daemon/actor.h, which tracks on whose behalf a thread works, for the audit log. The actor is a
 * thread-local pointer. */
#include "base/daemon/actor.h"

#include "base/text/printable.h"

static _Thread_local const struct kap_actor *current_actor;

void kap_actor_set(const struct kap_actor *a)
{
    current_actor = a;
}

const struct kap_actor *kap_actor(void)
{
    return current_actor;
}

void kap_actor_note_subject(const char *kind, struct kap_str parent, struct kap_str id)
{
    if (!current_actor || !current_actor->subjects)
        return;
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_buf_addf(&line, "%s: %.*s/%.*s", kind, KAP_STR_ARG(parent), KAP_STR_ARG(id));
    kap_add_printable(current_actor->subjects, kap_buf_str(&line));
    kap_buf_addc(current_actor->subjects, '\n');
}
