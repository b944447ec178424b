/* Writes the records of the audit (audit.h). It observes changes of definitions, and is called before and after each
 * HTTP request. A request that has changed definitions normally gets no record of its own, because their records
 * already describe it. */
#include "server/audit/audit.h"

#include "server/audit/caller.h"
#include "server/audit/difference.h"
#include "base/threads/activity.h"
#include "server/audit/hide.h"
#include "base/daemon/actor.h"
#include "base/time/gotime.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "cluster/records/records.h"
#include "config/section_audit.h"
#include "config/definitions/tokens.h"
#include "api/http/request.h"
#include "storage/journal.h"

#include <jansson.h>
#include <unistd.h>

#define JOURNAL_MAX_BYTES (UINT64_C(64) << 20) /* Maximum size of the journal. */
enum {
    /* Maximum length of the difference in a record. A longer one is cut. */
    DIFFERENCE_BYTES = 16 << 10,
    /* Maximum length of the difference in the server's log. */
    LOGGED_BYTES = 1 << 10,
};

struct kap_audit {
    struct kap_audit_options opts;
    /* NULL if the journal could not be opened. */
    struct kap_journal *journal;
    /* How the user behind a request is identified. */
    struct kap_caller_options caller;
    /* The name of this member in records. */
    char *host;
    /* Copies records to the other members. NULL until kap_audit_connect(). */
    _Atomic(struct kap_records *) records;
};

static _Thread_local bool has_recorded; /* A record was written during this thread's current request. */
/* Lines that name what this thread's current request has changed, from kap_actor_note_subject(). */
static _Thread_local struct kap_buf subjects;

static const char *const kind_names[KAP_DEFINITION_KINDS] = {
    [KAP_DEFINITION_TASK] = "task",
    [KAP_DEFINITION_TEMPLATE] = "template",
    [KAP_DEFINITION_HANDLER] = "handler",
    [KAP_DEFINITION_SILENCE] = "silence",
    [KAP_DEFINITION_CONFIG] = "config",
    [KAP_DEFINITION_USER] = "user",
    [KAP_DEFINITION_DATABASE] = "database",
    [KAP_DEFINITION_ON_CALL] = "on-call",
    [KAP_DEFINITION_INHIBITION] = "inhibition",
    [KAP_DEFINITION_RETIREMENT] = "retirement",
    [KAP_DEFINITION_HEARTBEAT] = "heartbeat",
};

const char *kap_audit_get_kind_name(enum kap_definition_kind kind)
{
    return kind_names[kind];
}

/* --- records --- */

/* Writes a record to the journal on disk, and has it sent to the other members. */
static void append_to_journal(struct kap_audit *a, int64_t time_ns, struct kap_str json)
{
    struct kap_error err;
    static struct kap_log_limit limit;
    if (!a->journal)
        return;
    kap_journal_add(a->journal, time_ns, json);
    if (kap_journal_flush(a->journal, &err) != KAP_OK)
        kap_log_limited(&limit, KAP_LOG_ERROR, "audit", "the audit cannot be written, it is kept in memory",
                        kap_kv_s("err", err.msg));
    kap_records_wake(atomic_load(&a->records));
}

/* Returns `s` as a new JSON string, or a placeholder if it is not valid UTF-8. */
static json_t *to_json(struct kap_str s)
{
    json_t *v = json_stringn(s.n ? s.p : "", s.n);
    return v ? v : json_string("(no UTF-8)");
}

/* Writes one record to the server's log and the journal. Its author is the thread's actor, or else the server
 * itself. */
static void write_record(struct kap_audit *a, const char *kind, struct kap_str id, const char *change,
                         struct kap_str difference)
{
    const struct kap_actor server = { KAP_STR("(server)"), KAP_STR("") };
    const struct kap_actor *who = kap_actor() ? kap_actor() : &server;
    const int64_t now_ns = kap_clock_wall(a->opts.clock);
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    kap_time_rfc3339nano(&time, now_ns);
    const struct kap_str kept = kap_utf8_cut(difference, DIFFERENCE_BYTES);
    json_t *o = json_pack("{s:s, s:o, s:o, s:o, s:s, s:o, s:o, s:s, s:o}", "time", time.p, "user", to_json(who->user),
                          "address", to_json(who->address), "host", to_json(kap_str(a->host)), "member",
                          a->opts.server_id, "kind", to_json(kap_str(kind)), "id", to_json(id), "change", change,
                          "difference", to_json(kept));
    char *json = json_dumps(o, JSON_COMPACT);
    json_decref(o);
    kap_log(KAP_LOG_INFO, "audit", "definition changed", kap_kv_n("user", who->user), kap_kv_n("address", who->address),
            kap_kv_s("kind", kind), kap_kv_n("id", id), kap_kv_s("change", change),
            kap_kv_n("difference", kap_utf8_cut(kept, LOGGED_BYTES)));
    append_to_journal(a, now_ns, kap_str(json));
    free(json);
    has_recorded = true;
}

void kap_audit_note(struct kap_audit *a, const char *kind, const char *id, const char *change)
{
    write_record(a, kind, kap_str(id), change, KAP_STR(""));
}

/* Returns true if the definition is a token or a login. These are stored among the users, under names that no user can
 * have. */
static bool is_internal(enum kap_definition_kind kind, struct kap_str id)
{
    return kind == KAP_DEFINITION_USER && !kap_user_name_valid(id);
}

/* --- definitions --- */

/* Records that an API token was created or deleted. Does nothing if `json` is another kind of internal entry. */
static void record_token(struct kap_audit *a, struct kap_str json, const char *change)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf details = { 0 };
    const char *names[KAP_PERMISSIONS];
    struct kap_token t;
    if (!json.n || !kap_token_decode(json, arena, &t))
        return;
    kap_buf_addf(&details, "permissions: %s", t.user.admin ? "admin" : "");
    for (size_t i = 0, n = kap_permission_names(t.user.permissions, names); i < n; i++)
        kap_buf_addf(&details, "%s%s", i ? "," : "", names[i]);
    kap_buf_adds(&details, "\nexpires: ");
    if (t.expires_ns == KAP_TOKEN_NEVER_NS)
        kap_buf_adds(&details, "never");
    else
        kap_time_rfc3339nano(&details, t.expires_ns);
    kap_buf_addc(&details, '\n');
    write_record(a, "token", kap_str(kap_arena_printf(arena, "%s/%s", t.user.name.p, t.name.p)), change,
                 kap_buf_str(&details));
}

/* Records a change of a definition. `before` is empty if it was created, and `after` if it was deleted. An update that
 * shows no difference is not recorded. */
static void on_definition_changed(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str before,
                                  struct kap_str after)
{
    struct kap_audit *a = ctx;
    KAP_AUTO_BUF struct kap_buf difference = { 0 };
    if (is_internal(kind, id)) {
        record_token(a, after.n ? after : before, after.n ? "created" : "deleted");
        return;
    }
    kap_audit_write_difference(a->opts.config, kind, id, before, after, &difference);
    if (before.n == 0 || after.n == 0 || difference.n)
        write_record(a, kind_names[kind], id,
                     before.n == 0  ? "created"
                     : after.n == 0 ? "deleted"
                                    : "changed",
                     kap_buf_str(&difference));
}

/* --- other requests --- */

/* Returns true if a finished request qualifies for a record: it has succeeded, and may have changed something. Requests
 * of action links never do, because a link contains a secret, and what it changes is recorded as a definition. */
static bool should_record_request(const struct kap_request *rq)
{
    const unsigned never = KAP_ROUTE_NO_AUDIT | KAP_FOR_READERS | KAP_FOR_WRITERS | KAP_FOR_LOGIN | KAP_FOR_LINKS;
    const bool reads = strcmp(rq->method, "GET") == 0 || strcmp(rq->method, "HEAD") == 0;
    return rq->route && rq->status / 100 == 2 && !rq->is_replayed && !(rq->route->flags & never) &&
           (!reads || rq->route->audit);
}

/* Appends a line "NAME: VALUE" without secrets for each of the blank-separated `names` that has a value. The values
 * come from the JSON object `body`, or from the query parameters if that is NULL. */
static void write_values(const struct kap_request *rq, const char *names, const json_t *body, struct kap_buf *out)
{
    while (names && *names) {
        const size_t n = strcspn(names, " ");
        KAP_AUTO_FREE char *name = kap_strndup(names, n);
        const json_t *member = json_object_get(body, name);
        char *text = member && !json_is_string(member) ? json_dumps(member, JSON_ENCODE_ANY | JSON_COMPACT) : NULL;
        const struct kap_str value = body ? kap_str(text ? text : json_string_value(member))
                                          : kap_request_query(rq, name);
        if (value.n) {
            kap_buf_addf(out, "%s: ", name);
            kap_text_hide_secrets(value, out);
            kap_buf_addc(out, '\n');
        }
        free(text);
        names += n + (names[n] == ' ');
    }
}

/* Records a request, with its parameters and the fields of its body that the route lists. The first segment of the path
 * becomes the kind of the record, and the rest becomes its ID. */
static void record_request(struct kap_audit *a, const struct kap_request *rq)
{
    struct kap_str path = kap_request_path(rq);
    const size_t skipped = kap_str_has_prefix(path, KAP_STR(KAP_HTTP_BASE "/")) ? sizeof KAP_HTTP_BASE : 1;
    KAP_AUTO_FREE char *kind = kap_strndup(path.p + skipped, path.n - skipped);
    KAP_AUTO_BUF struct kap_buf values = { 0 };
    char *slash = strchr(kind, '/');
    if (slash)
        *slash = '\0';
    if (rq->route->query && strcmp(rq->route->query, "*") != 0)
        write_values(rq, rq->route->query, NULL, &values);
    json_t *body = rq->route->audit && rq->body.n ? json_loadb(rq->body.p, rq->body.n, JSON_DISABLE_EOF_CHECK, NULL)
                                                  : NULL;
    if (body)
        write_values(rq, rq->route->audit, body, &values);
    json_decref(body);
    kap_buf_add(&values, kap_buf_str(&subjects));
    write_record(a, kind, kap_str(slash ? slash + 1 : ""), rq->method, kap_buf_str(&values));
}

/* Makes the client of a request the actor of this thread. */
static void before_request(void *ctx, const struct kap_request *rq)
{
    has_recorded = false;
    kap_caller_set_actor(&((const struct kap_audit *)ctx)->caller, rq, &subjects);
}

/* Records a finished request, and clears the thread's actor. A request that has already caused records gets one of its
 * own only if its route sets `audit`. The response waits until the records are synced. */
static void after_request(void *ctx, const struct kap_request *rq)
{
    if (rq && should_record_request(rq) && (!has_recorded || rq->route->audit))
        record_request(ctx, rq);
    struct kap_journal *journal = kap_audit_journal(ctx);
    if (has_recorded && journal)
        kap_journal_sync(journal);
    kap_actor_set(NULL);
    kap_buf_done(&subjects);
}

/* --- opening and closing --- */

/* Returns the name of this member for records, which the caller frees. This is the configured `hostname`, unless that
 * is a loopback name such as the default "localhost", which all members may share. Then it is the machine's name with
 * the start of the server ID. */
static char *make_member_name(const struct kap_audit_options *options)
{
    const struct kap_str name = ((const struct kap_config_root *)kap_config_section(options->config, ""))->hostname;
    char machine[256] = "";
    if (!kap_str_is(name, "localhost") && !kap_str_is(name, "::1") && !kap_str_has_prefix(name, KAP_STR("127.")))
        return kap_strndup(name.p, name.n);
    (void)gethostname(machine, sizeof machine - 1);
    return kap_asprintf("%s (%.8s)", machine, options->server_id);
}

struct kap_audit *kap_audit_new(const struct kap_audit_options *options)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("audit") });
    struct kap_audit *a = KAP_NEW(struct kap_audit);
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/audit", options->data_dir);
    const struct kap_config_audit *settings = kap_config_section(options->config, "audit");
    const struct kap_journal_options journal = { folder, JOURNAL_MAX_BYTES, settings->age_ns, options->clock };
    struct kap_error err;
    a->opts = *options;
    a->host = make_member_name(options);
    if (options->definitions)
        kap_definitions_observe(options->definitions, on_definition_changed, a);
    const struct kap_config_http *http = kap_config_section(options->config, "http");
    a->caller.header = http->user_header.p;
    for (size_t i = 0; i < http->trusted_proxies.n; i++)
        /* The ranges were validated when the configuration was loaded. */
        (void)kap_cidrs_add(&a->caller.proxies, http->trusted_proxies.v[i], NULL);
    if (kap_journal_open(&journal, &a->journal, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "audit", "the audit is in the log only", kap_kv_s("err", err.msg));
    return a;
}

void kap_audit_connect(struct kap_audit *a, struct kap_records *records, struct kap_httpd *httpd)
{
    atomic_store(&a->records, records);
    kap_httpd_set_watcher(httpd, &(struct kap_httpd_watcher){ a, before_request, after_request });
}

struct kap_journal *kap_audit_journal(struct kap_audit *a)
{
    return a->journal;
}

void kap_audit_free(struct kap_audit *a)
{
    if (!a)
        return;
    if (a->opts.definitions)
        kap_definitions_observe(a->opts.definitions, NULL, NULL);
    kap_journal_close(a->journal);
    kap_cidrs_done(&a->caller.proxies);
    kap_free(a->host);
    kap_free(a);
}
