/* Implements guests.h. */
#include "api/http/authentication/guests.h"

#include "api/http/request.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "config/definitions/tokens.h"

#include <stdlib.h>

/* How long an accepted guest is remembered, which has to cover a daily job. */
#define MEMORY_NS (25 * KAP_HOUR)
/* A refused sender counts as still trying for twice the time between its latest requests, and at least for this long.
 */
#define TRYING_NS (2 * KAP_MINUTE)
/* A stranger is named only if its refusals last for this long, which those of a scanner of ports do not. */
#define STRANGER_NS (5 * KAP_S)
/* Addresses that were never accepted may take half of the record, so that strangers cannot crowd out the others. */
enum { GUESTS_MAX = 8192, NAMED_MAX = 10, TEXT_BYTES = 200 };

/* The times are by the wall clock, and 0 if there was no such request. */
struct guest {
    /* The key in the map. For a guest it is the address. The other entries have keys with spaces. */
    char *key;
    /* The name in messages, which is the address unless the caller has logged in. */
    char *name;
    /* The latest refused request and its response, if the entry is about other refusals than those of credentials. */
    char *refusal;
    /* The database of that request if it was a write, and else NULL. */
    char *database;
    bool is_local;
    /* The refused requests include alerts or pings. */
    bool posts_alerts;
    /* The latest accepted request, and the latest one that has sent data. */
    int64_t accepted_ns, sent_ns;
    /* The first and the latest refusal since data were last accepted, and until when the sender counts as trying. */
    int64_t first_refused_ns, refused_ns, trying_until_ns;
};

struct kap_guests {
    struct kap_users *users;
    bool has_sso_admins;
    /* Protects `by_key`, which owns each struct guest. */
    kap_mutex lock;
    struct kap_map *by_key;
};

struct kap_guests *kap_guests_new(struct kap_users *users, bool has_sso_admins)
{
    struct kap_guests *g = KAP_NEW(struct kap_guests);
    g->users = users;
    g->has_sso_admins = has_sso_admins;
    g->by_key = kap_map_new();
    kap_mutex_init(&g->lock, "http/guests");
    return g;
}

static void free_guest(struct guest *guest)
{
    if (!guest)
        return;
    kap_free(guest->key);
    kap_free(guest->name);
    kap_free(guest->refusal);
    kap_free(guest->database);
    kap_free(guest);
}

void kap_guests_free(struct kap_guests *g)
{
    void *guest;
    if (!g)
        return;
    for (size_t i = 0; kap_map_next(g->by_key, &i, NULL, &guest);)
        free_guest(guest);
    kap_map_free(g->by_key);
    kap_mutex_destroy(&g->lock);
    kap_free(g);
}

/* --- Rights --- */

bool kap_guests_site_has_admin(const struct kap_guests *g)
{
    return g->has_sso_admins || kap_users_has_admin(g->users);
}

bool kap_guests_site_has_credentials(const struct kap_guests *g)
{
    if (kap_guests_site_has_admin(g))
        return true;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_user *users;
    struct kap_token *tokens;
    size_t nusers;
    if (kap_users_list(g->users, KAP_STR(""), 0, 1, arena, &users, &nusers, NULL) == KAP_OK && nusers > 0)
        return true;
    return kap_tokens_list(g->users, &(struct kap_token_filter){ 0 }, arena, &tokens) > 0;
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

static void note_refusal(struct guest *guest, const struct kap_request *rq, int64_t wall_ns)
{
    guest->posts_alerts |= (kap_request_flags(rq) & KAP_FOR_SENDERS) != 0;
    const int64_t previous_ns = KAP_MAX(guest->refused_ns, guest->sent_ns);
    const int64_t period_ns = previous_ns ? KAP_MIN(wall_ns - previous_ns, MEMORY_NS) : 0;
    if (wall_ns > guest->trying_until_ns)
        guest->first_refused_ns = wall_ns;
    guest->refused_ns = wall_ns;
    guest->trying_until_ns = wall_ns + KAP_MAX(2 * period_ns, TRYING_NS);
}

/* Returns the entry with this key, and adds it unless the record has `limit` entries. The caller holds the lock. */
static struct guest *find_or_add(struct kap_guests *g, struct kap_str key, struct kap_str name, size_t limit)
{
    struct guest *guest = kap_map_get(g->by_key, key);
    if (guest || kap_map_len(g->by_key) >= limit)
        return guest;
    guest = KAP_NEW(struct guest);
    *guest = (struct guest){ .key = kap_strndup(key.p, key.n), .name = kap_strndup(name.p, name.n) };
    (void)kap_map_put(g->by_key, key, guest);
    return guest;
}

void kap_guests_record(struct kap_guests *g, const struct kap_request *rq, bool is_accepted, int64_t wall_ns)
{
    const bool is_sending = kap_request_is_sending(rq);
    if (!is_accepted && !is_sending)
        return;
    char text[INET6_ADDRSTRLEN];
    const struct kap_str address = kap_str(kap_request_peer(rq, text));
    kap_lock(&g->lock);
    const bool is_new = !kap_map_get(g->by_key, address);
    struct guest *guest = find_or_add(g, address, address, is_accepted ? GUESTS_MAX : GUESTS_MAX / 2);
    if (guest && is_new)
        guest->is_local = is_from_loopback(rq);
    if (guest && !is_accepted)
        note_refusal(guest, rq, wall_ns);
    if (guest && is_accepted)
        guest->accepted_ns = wall_ns;
    if (guest && is_accepted && is_sending) {
        guest->sent_ns = wall_ns;
        guest->first_refused_ns = guest->refused_ns = guest->trying_until_ns = 0;
    }
    kap_unlock(&g->lock);
}

/* The entry is not that of the address, whose accepted requests would hide the refusals. */
void kap_guests_record_stranger(struct kap_guests *g, const struct kap_request *rq)
{
    char text[INET6_ADDRSTRLEN];
    const char *address = kap_request_peer(rq, text);
    KAP_AUTO_FREE char *key = kap_asprintf("stranger %s", address);
    kap_lock(&g->lock);
    struct guest *guest = find_or_add(g, kap_str(key), kap_str(address), GUESTS_MAX / 2);
    if (guest)
        note_refusal(guest, rq, rq->start_wall);
    kap_unlock(&g->lock);
}

/* --- Refusals for other reasons than credentials --- */

static bool is_ping(const struct kap_request *rq)
{
    return rq->route && (strstr(rq->route->pattern, "/ping/") || strstr(rq->route->pattern, "/heartbeats/"));
}

/* Returns the message of an error response, in the request's arena. The APIs for senders have three formats of JSON,
 * and some writes get a line of text. */
static struct kap_str read_error(const struct kap_request *rq)
{
    const struct kap_str body = kap_buf_str(&rq->out);
    json_auto_t *json = json_loadb(body.p, body.n, JSON_DECODE_ANY, NULL);
    const json_t *member = json_object_get(json, json_object_get(json, "error") ? "error" : "message");
    const struct kap_str text = json ? kap_json_text(member ? member : json) : kap_str_trim(body);
    return kap_arena_str(rq->arena, kap_utf8_cut(text, TEXT_BYTES));
}

/* Records a refusal, or forgets the earlier ones after a success. Each program, route and heartbeat has its own entry,
 * so that the successes of a Prometheus do not hide the refusals of a script on its machine. */
static void record_outcome(struct kap_guests *g, const struct kap_request *rq, struct kap_str database)
{
    char address[INET6_ADDRSTRLEN];
    const struct kap_str token = kap_request_get_login(rq)->token;
    const char *agent = kap_request_header(rq, "User-Agent");
    const char *name = token.n ? kap_arena_printf(rq->arena, "%.*s/%.*s", KAP_STR_ARG(rq->user), KAP_STR_ARG(token))
                       : rq->user.n ? kap_arena_str(rq->arena, rq->user).p
                                    : kap_request_peer(rq, address);
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    kap_buf_addf(&request, "%s ", rq->method);
    kap_percent_encode(&request, kap_utf8_cut(rq->path, TEXT_BYTES), KAP_URL_UNRESERVED "/:", 0);
    const char *key = kap_arena_printf(rq->arena, "%s %.*s %s %.*s", name, TEXT_BYTES, agent ? agent : "",
                                       rq->route && !is_ping(rq) ? rq->route->pattern : request.p,
                                       KAP_STR_ARG(database));
    char *refusal = rq->status < 400 ? NULL
                    : rq->route      ? kap_asprintf("%s gets %d: %s", request.p, rq->status, read_error(rq).p)
                                     : kap_asprintf("%s gets %d: there is no such route", request.p, rq->status);
    kap_lock(&g->lock);
    struct guest *guest = refusal ? find_or_add(g, kap_str(key), kap_str(name), GUESTS_MAX) : NULL;
    if (guest) {
        note_refusal(guest, rq, rq->start_wall);
        kap_free(guest->refusal);
        guest->refusal = KAP_STEAL(refusal);
        if (database.n && !guest->database)
            guest->database = kap_strndup(database.p, database.n);
    } else {
        free_guest(kap_map_del(g->by_key, kap_str(key)));
    }
    kap_unlock(&g->lock);
    kap_free(refusal);
}

static void record_response(void *guests, const struct kap_request *rq)
{
    if (rq->access != ACCESS_GRANTED && !rq->user.n && !is_from_loopback(rq))
        kap_guests_record_stranger(guests, rq);
    else
        record_outcome(guests, rq, KAP_STR(""));
}

/* Records a write that is too large. An accepted one does not make up for it, as it has other points. */
static void record_write_response(void *guests, const struct kap_request *rq)
{
    if (rq->status != 413 || rq->access != ACCESS_GRANTED)
        return;
    const struct kap_str database = kap_request_find_database(rq);
    if (database.n && kap_request_may_write(rq, database))
        record_outcome(guests, rq, kap_utf8_cut(database, TEXT_BYTES));
}

/* Without a route, the request may have a wrong prefix, or be meant for the first version of Opsgenie's API. A GET is
 * only a query unless it is a ping. */
void kap_guests_watch_response(struct kap_guests *g, struct kap_request *rq)
{
    const bool is_sending = rq->route ? rq->route->flags & KAP_FOR_SENDERS
                                      : kap_str_has_suffix(rq->path, KAP_STR("/alerts")) ||
                                            kap_str_has_suffix(rq->path, KAP_STR("/alerts/")) ||
                                            kap_str_has_prefix(rq->path, KAP_STR("/v1/json"));
    if (is_sending && (strcmp(rq->method, "GET") != 0 || is_ping(rq)))
        rq->on_response = record_response;
    else if (!is_sending && kap_request_is_sending(rq))
        rq->on_response = record_write_response;
    rq->response_ctx = g;
}

void kap_guests_each_refused_sender(struct kap_guests *g, int64_t wall_ns, kap_refused_sender_fn *fn)
{
    void *p;
    kap_lock(&g->lock);
    for (size_t i = 0; kap_map_next(g->by_key, &i, NULL, &p);) {
        const struct guest *guest = p;
        if (guest->refusal && wall_ns <= guest->trying_until_ns)
            fn(kap_str(guest->name), guest->database, guest->refusal, guest->refused_ns - guest->first_refused_ns);
    }
    kap_unlock(&g->lock);
}

/* --- Listing guests --- */

static bool is_of_kind(const struct guest *guest, enum kap_guest_kind kind, int64_t wall_ns)
{
    /* A healthy Prometheus posts nothing, so it is unknown until its first alerts are refused. Those are lost pages. */
    const bool loses_alerts = guest->posts_alerts && !guest->refusal &&
                              guest->refused_ns - guest->first_refused_ns >= KAP_LASTING_REFUSALS_NS;
    const bool is_refused = wall_ns <= guest->trying_until_ns;
    const bool is_known = guest->sent_ns || guest->is_local || loses_alerts;
    switch (kind) {
    case KAP_GUEST_ACCEPTED: return guest->accepted_ns > wall_ns - MEMORY_NS;
    case KAP_GUEST_LOCAL_SENDER: return guest->is_local && guest->sent_ns > wall_ns - MEMORY_NS;
    case KAP_GUEST_LOCKED_OUT: return is_refused && is_known;
    case KAP_GUEST_STRANGER:
        return is_refused && !is_known && !guest->refusal && guest->refused_ns - guest->first_refused_ns >= STRANGER_NS;
    }
    return false;
}

static bool is_forgotten(const struct guest *guest, int64_t wall_ns)
{
    /* A refused job may run only once a day. */
    const bool is_stranger = !guest->accepted_ns && !guest->is_local;
    const int64_t seen_ns = guest->refusal || is_stranger ? guest->refused_ns : guest->accepted_ns;
    return wall_ns > guest->trying_until_ns && seen_ns <= wall_ns - MEMORY_NS;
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
    KAP_AUTO_FREE const char **listed = KAP_ARRAY(const char *, kap_map_len(g->by_key) + 1);
    KAP_AUTO_FREE const char **forgotten = KAP_ARRAY(const char *, kap_map_len(g->by_key) + 1);
    for (size_t i = 0; kap_map_next(g->by_key, &i, NULL, &p);) {
        const struct guest *guest = p;
        if (is_forgotten(guest, wall_ns)) {
            forgotten[nforgotten++] = guest->key;
        } else if (is_of_kind(guest, kind, wall_ns)) {
            listed[n++] = guest->name;
            longest_ns = KAP_MAX(longest_ns, guest->refused_ns - guest->first_refused_ns);
        }
    }
    for (size_t i = 0; i < nforgotten; i++)
        free_guest(kap_map_del(g->by_key, kap_str(forgotten[i])));
    qsort((void *)listed, n, sizeof *listed, compare_addresses);
    for (size_t i = 0; i < KAP_MIN(n, (size_t)NAMED_MAX); i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", listed[i]);
    if (n > NAMED_MAX)
        kap_buf_addf(out, " and %zu more", n - NAMED_MAX);
    kap_unlock(&g->lock);
    return longest_ns;
}
