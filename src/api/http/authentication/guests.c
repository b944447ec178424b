/* Implements guests.h. */
#include "api/http/authentication/guests.h"

#include "api/http/request.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"

#include <stdlib.h>

/* How long an accepted guest is remembered, which has to cover a daily job. */
#define MEMORY_NS (25 * KAP_HOUR)
/* A refused sender counts as still trying for twice the time between its latest requests, and at least for this long.
 */
#define TRYING_NS (2 * KAP_MINUTE)
/* A stranger is named only if its refusals last for this long, which those of a scanner of ports do not. */
#define STRANGER_NS (5 * KAP_S)
/* Addresses that were never accepted may take half of the record, so that strangers cannot crowd out the others. */
enum { GUESTS_MAX = 8192, NAMED_MAX = 10 };

/* The times are by the wall clock, and 0 if there was no such request. */
struct guest {
    char address[INET6_ADDRSTRLEN];
    bool is_local;
    /* The latest accepted request, and the latest one that has sent data. */
    int64_t accepted_ns, sent_ns;
    /* The first and the latest refusal since data were last accepted, and until when the sender counts as trying. */
    int64_t first_refused_ns, refused_ns, trying_until_ns;
};

struct kap_guests {
    struct kap_users *users;
    bool has_sso_admins;
    /* Protects `by_address`, which owns each struct guest. */
    kap_mutex lock;
    struct kap_map *by_address;
};

struct kap_guests *kap_guests_new(struct kap_users *users, bool has_sso_admins)
{
    struct kap_guests *g = KAP_NEW(struct kap_guests);
    g->users = users;
    g->has_sso_admins = has_sso_admins;
    g->by_address = kap_map_new();
    kap_mutex_init(&g->lock, "http/guests");
    return g;
}

void kap_guests_free(struct kap_guests *g)
{
    void *guest;
    if (!g)
        return;
    for (size_t i = 0; kap_map_next(g->by_address, &i, NULL, &guest);)
        kap_free(guest);
    kap_map_free(g->by_address);
    kap_mutex_destroy(&g->lock);
    kap_free(g);
}

/* --- Rights --- */

bool kap_guests_site_has_admin(const struct kap_guests *g)
{
    return g->has_sso_admins || kap_users_has_admin(g->users);
}

bool kap_request_is_sending(const struct kap_request *rq)
{
    const unsigned route = kap_request_flags(rq), write = KAP_FOR_WRITERS | KAP_ROUTE_LARGE;
    return route & KAP_FOR_SENDERS || (route & write) == write;
}

static bool is_from_loopback(const struct kap_request *rq)
{
    return kap_request_is_local(rq) && !kap_request_is_proxied(rq);
}

struct kap_user kap_guests_get_rights(const struct kap_guests *g, struct kap_request *rq)
{
    struct kap_user rights = { KAP_STR(""), .permissions = kap_users_get_anonymous_permissions(g->users) };
    if (kap_guests_site_has_admin(g) || !is_from_loopback(rq))
        return rights;
    rights.permissions |= KAP_PERMIT_SEND;
    /* A sender needs no more, and is spared the search for its account. */
    rights.admin = !kap_request_is_sending(rq) && rq->connection && kap_connection_is_from_owner(rq->connection);
    return rights;
}

/* --- The record --- */

static void note_refusal(struct guest *guest, int64_t wall_ns)
{
    const int64_t previous_ns = KAP_MAX(guest->refused_ns, guest->sent_ns);
    const int64_t period_ns = previous_ns ? KAP_MIN(wall_ns - previous_ns, MEMORY_NS) : 0;
    if (wall_ns > guest->trying_until_ns)
        guest->first_refused_ns = wall_ns;
    guest->refused_ns = wall_ns;
    guest->trying_until_ns = wall_ns + KAP_MAX(2 * period_ns, TRYING_NS);
}

void kap_guests_record(struct kap_guests *g, const struct kap_request *rq, bool is_accepted, int64_t wall_ns)
{
    const bool is_sending = kap_request_is_sending(rq);
    if (!is_accepted && !is_sending)
        return;
    char text[INET6_ADDRSTRLEN];
    const struct kap_str address = kap_str(kap_request_peer(rq, text));
    kap_lock(&g->lock);
    struct guest *guest = kap_map_get(g->by_address, address);
    if (!guest && kap_map_len(g->by_address) < (is_accepted ? GUESTS_MAX : GUESTS_MAX / 2)) {
        guest = KAP_NEW(struct guest);
        memcpy(guest->address, address.p, address.n);
        guest->is_local = is_from_loopback(rq);
        (void)kap_map_put(g->by_address, address, guest);
    }
    if (guest && !is_accepted)
        note_refusal(guest, wall_ns);
    if (guest && is_accepted)
        guest->accepted_ns = wall_ns;
    if (guest && is_accepted && is_sending) {
        guest->sent_ns = wall_ns;
        guest->first_refused_ns = guest->refused_ns = guest->trying_until_ns = 0;
    }
    kap_unlock(&g->lock);
}

static bool is_of_kind(const struct guest *guest, enum kap_guest_kind kind, int64_t wall_ns)
{
    const bool is_refused = wall_ns <= guest->trying_until_ns, is_known = guest->sent_ns || guest->is_local;
    switch (kind) {
    case KAP_GUEST_ACCEPTED: return guest->accepted_ns > wall_ns - MEMORY_NS;
    case KAP_GUEST_LOCAL_SENDER: return guest->is_local && guest->sent_ns > wall_ns - MEMORY_NS;
    case KAP_GUEST_LOCKED_OUT: return is_refused && is_known;
    case KAP_GUEST_STRANGER:
        return is_refused && !is_known && guest->refused_ns - guest->first_refused_ns >= STRANGER_NS;
    }
    return false;
}

static bool is_forgotten(const struct guest *guest, int64_t wall_ns)
{
    return wall_ns > guest->trying_until_ns && guest->accepted_ns <= wall_ns - MEMORY_NS;
}

static int compare_addresses(const void *a, const void *b)
{
    return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

int64_t kap_guests_list(struct kap_guests *g, enum kap_guest_kind kind, int64_t wall_ns, struct kap_buf *out)
{
    int64_t longest_ns = 0;
    size_t n = 0, nforgotten = 0;
    void *p;
    kap_lock(&g->lock);
    KAP_AUTO_FREE const char **listed = KAP_ARRAY(const char *, kap_map_len(g->by_address) + 1);
    KAP_AUTO_FREE const char **forgotten = KAP_ARRAY(const char *, kap_map_len(g->by_address) + 1);
    for (size_t i = 0; kap_map_next(g->by_address, &i, NULL, &p);) {
        const struct guest *guest = p;
        if (is_forgotten(guest, wall_ns)) {
            forgotten[nforgotten++] = guest->address;
        } else if (is_of_kind(guest, kind, wall_ns)) {
            listed[n++] = guest->address;
            longest_ns = KAP_MAX(longest_ns, guest->refused_ns - guest->first_refused_ns);
        }
    }
    for (size_t i = 0; i < nforgotten; i++)
        kap_free(kap_map_del(g->by_address, kap_str(forgotten[i])));
    qsort((void *)listed, n, sizeof *listed, compare_addresses);
    for (size_t i = 0; i < KAP_MIN(n, (size_t)NAMED_MAX); i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", listed[i]);
    if (n > NAMED_MAX)
        kap_buf_addf(out, " and %zu more", n - NAMED_MAX);
    kap_unlock(&g->lock);
    return longest_ns;
}
