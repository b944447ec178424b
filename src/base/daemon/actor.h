/* Records on whose behalf a thread is working (its actor), so that the audit log can attribute changes. The actor is
 * set around each HTTP call, and by threads that change definitions (tasks, handlers, users and so on) on their own
 * initiative.
 *
 * Each thread has its own current actor. The struct is borrowed from the code that sets it. */
#ifndef KAP_BASE_ACTOR_H
#define KAP_BASE_ACTOR_H

#include "base/containers/buf.h"

struct kap_actor {
    /* Name of the user, or empty if it is unknown. */
    struct kap_str user;
    /* Network address of the client, or empty if there is no client. */
    struct kap_str address;
    /* The changes come from the server's own files (the configuration or the load directory), so the server would make
     * them again. */
    bool is_configuration;
    /* Collects lines for the audit record of the request, one for each changed thing. NULL if the request gets no
     * record. */
    struct kap_buf *subjects;
};

void kap_actor_set(const struct kap_actor *a); /* Sets the actor of the calling thread. NULL clears it. */
/* Returns the actor of the calling thread, or NULL if the server acts for itself. */
const struct kap_actor *kap_actor(void);
/* Adds the line "kind: parent/id" to the audit record of the current request, if it has one. Call it for a changed
 * thing that the audit cannot find by itself, because it is neither a definition nor named in the request's path. */
void kap_actor_note_subject(const char *kind, struct kap_str parent, struct kap_str id);

#endif
