/* Reads the subscriptions of InfluxDB 1.x with SHOW statements, and plans which to keep, drop and create (subscribe.h).
 * A "receiver" is a server that needs a subscription for each wanted database and retention policy. The plan first
 * decides about each existing subscription, and then adds the missing ones. */
#include "net/influxdb/subscribe.h"

#include "base/encoding/base64.h"
#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/network/url.h"
#include "base/numbers/random.h"
#include "base/numbers/uuid.h"

#include <jansson.h>

/* Start of the names of our subscriptions. */
#define PREFIX "kapacitor-"
/* The user name in a destination URL whose password is a token, with which InfluxDB authenticates its writes. */
#define USER "~subscriber"
#define TOKEN_BYTES 64

/* --- Reading --- */

/* Runs a statement and parses its JSON response. The caller releases `*ret`. */
static enum kap_status run_json_statement(struct kap_influxdb *db, struct kap_str cluster, const char *statement,
                                          json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_error_t why;
    KAP_TRY(kap_influxdb_run_statement(db, cluster, kap_str(statement), &text, err));
    *ret = kap_json_load_leniently(kap_buf_str(&text), JSON_ALLOW_NUL, &why);
    return *ret ? KAP_OK : kap_fail(err, KAP_EINVAL, "%s: failed to decode JSON: %s", statement, why.text);
}

/* Returns a copy of the string in the named column of a row, or "" if there is none. */
static struct kap_str get_column_text(const json_t *row, const json_t *columns, const char *column,
                                      struct kap_arena *arena)
{
    for (size_t i = 0; i < json_array_size(columns); i++) {
        const json_t *name = json_array_get(columns, i), *v = json_array_get(row, i);
        if (json_is_string(name) && strcmp(json_string_value(name), column) == 0 && json_is_string(v))
            return kap_arena_str(arena, kap_strn(json_string_value(v), json_string_length(v)));
    }
    return KAP_STR("");
}

/* The rows that a SHOW statement has returned. Databases and retention policies use struct kap_subscription too. */
struct rows {
    struct kap_subscription *v;
    size_t n, cap;
    struct kap_arena *arena;
};

static struct kap_subscription *add_row(struct rows *r)
{
    KAP_GROW(r->v, r->cap, r->n + 1);
    r->v[r->n] = (struct kap_subscription){ 0 };
    return &r->v[r->n++];
}

/* Calls `fn` for each row of each series in a response. */
static void each_row(json_t *root,
                     void (*fn)(struct rows *r, struct kap_str series, const json_t *columns, const json_t *row),
                     struct rows *r)
{
    size_t i, k, m;
    json_t *result, *series, *row;
    json_array_foreach(json_object_get(root, "results"), i, result)
    {
        json_array_foreach(json_object_get(result, "series"), k, series)
        {
            const json_t *name = json_object_get(series, "name");
            const struct kap_str text = kap_arena_str(r->arena,
                                                      kap_strn(json_string_value(name), json_string_length(name)));
            json_array_foreach(json_object_get(series, "values"), m, row)
                fn(r, text, json_object_get(series, "columns"), row);
        }
    }
}

/* Adds a row with the column "name" in `rp`, even if it is the name of a database. */
static void add_name(struct rows *r, struct kap_str series, const json_t *columns, const json_t *row)
{
    const struct kap_str name = get_column_text(row, columns, "name", r->arena);
    add_row(r)->rp = name;
}

/* Adds a row of SHOW SUBSCRIPTIONS, where the name of the series is the database. */
static void add_subscription(struct rows *r, struct kap_str series, const json_t *columns, const json_t *row)
{
    struct kap_subscription *s = add_row(r);
    s->db = series;
    s->rp = get_column_text(row, columns, "retention_policy", r->arena);
    s->name = get_column_text(row, columns, "name", r->arena);
    s->mode = get_column_text(row, columns, "mode", r->arena);
    for (size_t i = 0; i < json_array_size(columns); i++) {
        const json_t *list = json_array_get(row, i);
        if (!json_is_array(list))
            continue;
        s->destinations = KAP_ARENA_ARRAY(r->arena, struct kap_str, json_array_size(list) + 1);
        for (size_t k = 0; k < json_array_size(list); k++) {
            const json_t *v = json_array_get(list, k);
            s->destinations[s->ndestinations++] = kap_arena_str(r->arena,
                                                                kap_strn(json_string_value(v), json_string_length(v)));
        }
    }
}

static enum kap_status read_rows(struct kap_influxdb *db, struct kap_str cluster, const char *statement,
                                 void (*fn)(struct rows *, struct kap_str, const json_t *, const json_t *),
                                 struct rows *r, struct kap_error *err)
{
    json_t *root;
    KAP_TRY(run_json_statement(db, cluster, statement, &root, err));
    each_row(root, fn, r);
    json_decref(root);
    return KAP_OK;
}

static enum kap_status read_policies(struct kap_influxdb *db, struct kap_str cluster, const struct rows *databases,
                                     struct rows *policies, struct kap_error *err)
{
    for (size_t i = 0; i < databases->n; i++) {
        KAP_AUTO_BUF struct kap_buf statement = { 0 };
        const size_t from = policies->n;
        kap_buf_adds(&statement, "SHOW RETENTION POLICIES ON ");
        kap_influxdb_quote(&statement, databases->v[i].rp);
        KAP_TRY(read_rows(db, cluster, statement.p, add_name, policies, err));
        for (size_t k = from; k < policies->n; k++)
            policies->v[k].db = databases->v[i].rp;
    }
    return KAP_OK;
}

/* Copies the rows into the arena, and frees their temporary array. */
static struct kap_subscription *move_rows_to_arena(struct kap_arena *arena, struct rows *r)
{
    struct kap_subscription *v = KAP_ARENA_ARRAY(arena, struct kap_subscription, r->n + 1);
    for (size_t i = 0; i < r->n; i++)
        v[i] = r->v[i];
    kap_free(r->v);
    return v;
}

enum kap_status kap_subscribe_read(struct kap_influxdb *db, struct kap_str cluster, struct kap_arena *arena,
                                   struct kap_subscribed *ret, struct kap_error *err)
{
    struct rows databases = { .arena = arena }, policies = { .arena = arena }, subscriptions = { .arena = arena };
    enum kap_status st = read_rows(db, cluster, "SHOW DATABASES", add_name, &databases, err);
    if (st == KAP_OK)
        st = read_policies(db, cluster, &databases, &policies, err);
    if (st == KAP_OK)
        st = read_rows(db, cluster, "SHOW SUBSCRIPTIONS", add_subscription, &subscriptions, err);
    (void)move_rows_to_arena(arena, &databases);
    const struct kap_subscribed found = { .n = subscriptions.n, .npolicies = policies.n };
    struct kap_subscription *p = move_rows_to_arena(arena, &policies), *s = move_rows_to_arena(arena, &subscriptions);
    if (st == KAP_OK)
        *ret = (struct kap_subscribed){ .v = s, .n = found.n, .policies = p, .npolicies = found.npolicies };
    return st;
}

/* --- Destinations --- */

int kap_subscribe_udp_port(struct kap_str url)
{
    const struct kap_url d = kap_url_split(url);
    const int port = kap_address_read_port(d.address);
    return kap_str_is(d.scheme, "udp") && port > 0 ? port : 0;
}

struct kap_str kap_subscribe_find_token(struct kap_str url)
{
    const struct kap_url d = kap_url_split(url);
    return kap_str_is(d.user, USER) || kap_str_is(d.user, "%7Esubscriber") ? d.password : KAP_STR("");
}

void kap_subscribe_add_url(const struct kap_subscribe_options *o, struct kap_str host, struct kap_str token,
                           struct kap_buf *out)
{
    kap_buf_addf(out, "%.*s://", KAP_STR_ARG(o->protocol));
    if (token.n)
        kap_buf_addf(out, USER ":%.*s@", KAP_STR_ARG(token));
    kap_buf_add(out, host);
    if (o->path.n && !kap_str_is(o->protocol, "udp"))
        kap_buf_addf(out, "%s%.*s", o->path.p[0] == '/' ? "" : "/", KAP_STR_ARG(o->path));
}

/* Compares two URL paths without their leading slashes. */
static bool is_same_path(struct kap_str a, struct kap_str b)
{
    while (a.n && a.p[0] == '/')
        a = kap_strn(a.p + 1, a.n - 1);
    while (b.n && b.p[0] == '/')
        b = kap_strn(b.p + 1, b.n - 1);
    return kap_str_eq(a, b);
}

/* Returns true if a URL has a token for this InfluxDB, or has no user if tokens are not in use. */
static bool has_expected_token(const struct kap_subscribe_options *o, const struct kap_url *d)
{
    if (!o->token_prefix.p)
        return d->user.n == 0;
    return (kap_str_is(d->user, USER) || kap_str_is(d->user, "%7Esubscriber")) &&
           kap_subscribe_is_token_for(d->password, o->token_prefix);
}

/* Returns true if a URL has the given host, and the protocol, path and kind of token that the options require. */
static bool sends_to(const struct kap_subscribe_options *o, struct kap_str url, struct kap_str host)
{
    const struct kap_url d = kap_url_split(url);
    return kap_str_eq(d.scheme, o->protocol) && kap_str_eq(d.address, host) && is_same_path(d.rest, o->path) &&
           has_expected_token(o, &d);
}

/* --- The plan --- */

static const struct kap_subscribe_receiver *find_receiver(const struct kap_subscribe_options *o,
                                                          const struct kap_subscription *s)
{
    for (size_t i = 0; i < o->nreceivers; i++)
        if (kap_str_eq(s->name, o->receivers[i].name))
            return &o->receivers[i];
    return NULL;
}

static bool is_obsolete(const struct kap_subscribe_options *o, const struct kap_subscription *s)
{
    for (size_t i = 0; i < o->nobsolete; i++)
        if (kap_str_eq(s->name, o->obsolete[i]))
            return true;
    return false;
}

bool kap_subscribe_parse_name(struct kap_str name, struct kap_str *ret_id)
{
    const size_t prefix = sizeof PREFIX - 1;
    if (!kap_str_has_prefix(name, KAP_STR(PREFIX)))
        return false;
    *ret_id = kap_strn(name.p + prefix, name.n - prefix);
    return kap_uuid_valid(*ret_id);
}

/* Returns true if a subscription is named as Kapacitor does it and sends only to one of our receivers, so that it stems
 * from an earlier identity of that server. The host "localhost" does not count, because it may be any machine. */
static bool is_leftover(const struct kap_subscribe_options *o, const struct kap_subscription *s)
{
    struct kap_str id;
    const bool has_our_naming = kap_str_is(s->name, "kapacitor") || kap_uuid_valid(s->name) ||
                                kap_subscribe_parse_name(s->name, &id);
    if (!has_our_naming || s->ndestinations != 1)
        return false;
    const struct kap_str host = kap_url_split(s->destinations[0]).address;
    for (size_t i = 0; i < o->nreceivers; i++)
        if (kap_str_eq(host, o->receivers[i].host))
            return !kap_str_is(i ? kap_address_split(host).host : o->host, "localhost");
    return false;
}

/* Returns true if a subscription is what the receiver needs, so that it can be kept. With UDP any port will do. */
static bool suits_receiver(const struct kap_subscribe_options *o, const struct kap_subscribe_receiver *r,
                           const struct kap_subscription *s)
{
    if (s->ndestinations != 1)
        return false;
    if (kap_str_is(o->protocol, "udp"))
        return kap_subscribe_udp_port(s->destinations[0]) &&
               kap_str_eq(kap_address_split(kap_url_split(s->destinations[0]).address).host, o->host);
    return kap_str_is(s->mode, "ANY") && sends_to(o, s->destinations[0], r->host);
}

struct plan {
    const struct kap_subscribe_options *o;
    struct kap_arena *arena;
    struct kap_subscribe_action *v;
    size_t n, cap;
};

static void add_action(struct plan *p, enum kap_subscribe_kind kind, const struct kap_subscription *s,
                       const struct kap_subscribe_receiver *r)
{
    KAP_GROW(p->v, p->cap, p->n + 1);
    p->v[p->n++] = (struct kap_subscribe_action){ kind, s, r };
}

/* Plans to keep or drop an existing subscription. One that belongs to somebody else gets no action. */
static void plan_existing(struct plan *p, const struct kap_subscription *s)
{
    const struct kap_subscribe_receiver *r = find_receiver(p->o, s);
    if (r && p->o->is_wanted(p->o->ctx, s->db, s->rp) && suits_receiver(p->o, r, s))
        add_action(p, KAP_SUBSCRIBE_KEEP, s, r);
    else if (r || is_leftover(p->o, s) || is_obsolete(p->o, s))
        add_action(p, KAP_SUBSCRIBE_DROP, s, NULL);
}

static bool is_kept(const struct plan *p, const struct kap_subscription *policy, const struct kap_subscribe_receiver *r)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->v[i].kind == KAP_SUBSCRIBE_KEEP && p->v[i].receiver == r &&
            kap_str_eq(p->v[i].subscription->db, policy->db) && kap_str_eq(p->v[i].subscription->rp, policy->rp))
            return true;
    return false;
}

/* Plans a new subscription to a retention policy for each receiver that keeps none. */
static void plan_missing(struct plan *p, const struct kap_subscription *policy)
{
    if (!p->o->is_wanted(p->o->ctx, policy->db, policy->rp))
        return;
    for (size_t i = 0; i < p->o->nreceivers; i++) {
        const struct kap_subscribe_receiver *r = &p->o->receivers[i];
        if (is_kept(p, policy, r))
            continue;
        struct kap_subscription *s = KAP_ARENA_NEW(p->arena, struct kap_subscription);
        *s = (struct kap_subscription){ .db = policy->db, .rp = policy->rp, .name = r->name, .mode = KAP_STR("ANY") };
        add_action(p, KAP_SUBSCRIBE_CREATE, s, r);
    }
}

static int compare_actions(const void *a, const void *b)
{
    static const int order[] = { [KAP_SUBSCRIBE_DROP] = 0, [KAP_SUBSCRIBE_KEEP] = 1, [KAP_SUBSCRIBE_CREATE] = 2 };
    const struct kap_subscribe_action *x = a, *y = b;
    int cmp = kap_str_cmp(x->subscription->db, y->subscription->db);
    if (cmp == 0)
        cmp = kap_str_cmp(x->subscription->rp, y->subscription->rp);
    if (cmp == 0)
        cmp = order[x->kind] - order[y->kind];
    return cmp ? cmp : kap_str_cmp(x->subscription->name, y->subscription->name);
}

void kap_subscribe_plan(const struct kap_subscribed *existing, const struct kap_subscribe_options *o,
                        struct kap_arena *arena, struct kap_subscribe_action **ret, size_t *ret_n)
{
    struct plan p = { .o = o, .arena = arena };
    for (size_t i = 0; i < existing->n; i++)
        plan_existing(&p, &existing->v[i]);
    for (size_t i = 0; i < existing->npolicies; i++)
        plan_missing(&p, &existing->policies[i]);
    if (p.n)
        qsort(p.v, p.n, sizeof *p.v, compare_actions);
    *ret = KAP_ARENA_ARRAY(arena, struct kap_subscribe_action, p.n + 1);
    for (size_t i = 0; i < p.n; i++)
        (*ret)[i] = p.v[i];
    *ret_n = p.n;
    kap_free(p.v);
}

/* --- Statements --- */

/* Appends "NAME" ON "DB"."RP". */
static void add_qualified_name(const struct kap_subscription *s, struct kap_buf *out)
{
    kap_influxdb_quote(out, s->name);
    kap_buf_adds(out, " ON ");
    kap_influxdb_quote(out, s->db);
    kap_buf_addc(out, '.');
    kap_influxdb_quote(out, s->rp);
}

void kap_subscribe_add_create(const struct kap_subscription *s, struct kap_buf *out)
{
    kap_buf_adds(out, "CREATE SUBSCRIPTION ");
    add_qualified_name(s, out);
    kap_buf_addf(out, " DESTINATIONS %.*s", KAP_STR_ARG(s->mode));
    for (size_t i = 0; i < s->ndestinations; i++) {
        kap_buf_adds(out, i ? ", '" : " '");
        for (size_t k = 0; k < s->destinations[i].n; k++) {
            const char c = s->destinations[i].p[k];
            if (c == '\'' || c == '\\')
                kap_buf_addc(out, '\\');
            kap_buf_addc(out, c);
        }
        kap_buf_addc(out, '\'');
    }
}

void kap_subscribe_add_drop(const struct kap_subscription *s, struct kap_buf *out)
{
    kap_buf_adds(out, "DROP SUBSCRIPTION ");
    add_qualified_name(s, out);
}

/* --- Tokens --- */

void kap_subscribe_new_token(struct kap_str cluster, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    unsigned char random[TOKEN_BYTES];
    kap_random_system(random, sizeof random);
    kap_buf_add(&bytes, cluster);
    kap_buf_addc(&bytes, ';');
    kap_buf_addn(&bytes, random, sizeof random);
    kap_base64url(out, kap_buf_str(&bytes));
}

bool kap_subscribe_is_token_for(struct kap_str token, struct kap_str cluster)
{
    KAP_AUTO_BUF struct kap_buf head = { 0 };
    KAP_AUTO_BUF struct kap_buf expected = { 0 };
    kap_buf_add(&head, cluster);
    kap_buf_addc(&head, ';');
    kap_base64url(&expected, kap_buf_str(&head));
    /* The number of base64 digits that do not depend on the random bytes. */
    const size_t fixed_digits = head.n * 8 / 6;
    return token.n > expected.n && memcmp(token.p, expected.p, fixed_digits) == 0;
}
