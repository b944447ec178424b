/* Validates a loaded configuration: first each element (one occurrence of a section) by itself, then the rules that
 * span several. It also adds notes, which are warnings that do not prevent the start, about valid settings that will
 * not work. The functions are declared in config/internal.h, except kap_config_client_certificates() in
 * config/tls.h. */
#include "alerts/notify/content/link.h"
#include "base/memory/mem.h"
#include "config/internal.h"
#include "config/section.h"
#include "config/section_sso.h"
#include "config/tls.h"
#include "lang/pipeline/handler.h"

#include <ctype.h>
#include <errno.h>
#include <unistd.h>

/* Returns whether a key, which is a string or a list of strings, is empty in this element. */
static bool is_empty(const struct kap_prop *p, const void *element)
{
    const void *at = (const char *)element + p->offset;
    return p->kind == KAP_PROP_STRING ? ((const struct kap_str *)at)->n == 0 : ((const struct kap_strings *)at)->n == 0;
}

/* Checks that the TLS files of an element are readable. Otherwise each of its connections would fail later. */
static enum kap_status check_tls_files(const struct kap_section *def, const void *element, struct kap_error *err)
{
    static const char *const options[][2] = { { "ssl-ca", "TLS CA" },
                                              { "ssl-cert", "TLS client key/certificate" },
                                              { "ssl-key", "TLS client key/certificate" } };
    for (size_t i = 0; i < KAP_COUNT(options); i++) {
        const struct kap_prop *p = kap_config_find_prop(def, kap_str(options[i][0]));
        const struct kap_str *path = p ? (const void *)((const char *)element + p->offset) : NULL;
        if (path == NULL || path->n == 0 || access(path->p, R_OK) == 0)
            continue;
        /* Kapacitor 1.5.7 begins this text with a small letter, so the message does too. */
        const char *why = strerror(errno);
        return kap_fail(err, KAP_EINVAL, "Could not load %s: open %s: %c%s", options[i][1], path->p, tolower(why[0]),
                        why + 1);
    }
    return KAP_OK;
}

enum kap_status kap_config_check(const struct kap_section *def, const void *element, struct kap_error *err)
{
    const bool is_used = kap_config_is_on(def, element, "enabled");
    for (const struct kap_handler_need *n = def->needs; is_used && n && n->option; n++) {
        const struct kap_prop *p = kap_config_find_prop(def, kap_str(n->option));
        if (p && is_empty(p, element))
            return kap_fail(err, KAP_EINVAL, "%s", n->message);
    }
    if (def->check)
        KAP_TRY(def->check(element, err));
    return is_used && kap_config_is_on(def, element, "use-ssl") ? check_tls_files(def, element, err) : KAP_OK;
}

void kap_config_client_certificates(const struct kap_config *c,
                                    void (*fn)(void *ctx, const char *section, const char *file), void *ctx)
{
    for (size_t k = 0; k < c->nstates; k++) {
        const struct kap_config_state *s = &c->states[k];
        const struct kap_prop *p = kap_config_find_prop(s->def, KAP_STR("ssl-cert"));
        for (size_t i = 0; p && i < s->n; i++) {
            const char *element = kap_config_element_at(s, i);
            const struct kap_str *file = (const void *)(element + p->offset);
            if (file->n && kap_config_is_on(s->def, element, "enabled") && kap_config_is_on(s->def, element, "use-ssl"))
                fn(ctx, s->def->name, file->p);
        }
    }
}

/* Validates all enabled elements. Disabled ones are skipped, because they often contain example values, or the
 * placeholders that later versions of Kapacitor write for an unused section. */
static enum kap_status check_elements(const struct kap_config *c, struct kap_error *err)
{
    for (size_t k = 0; k < c->nstates; k++) {
        const struct kap_config_state *s = &c->states[k];
        for (size_t i = 0; i < s->n; i++) {
            const void *element = kap_config_element_at(s, i);
            if (kap_config_is_on(s->def, element, "enabled") && kap_config_check(s->def, element, err) != KAP_OK)
                return kap_wrap(err, s->def->is_repeatable ? "[[%s]]" : "[%s]", s->def->name);
        }
    }
    return KAP_OK;
}

/* Checks that the names of the [[prometheus]] elements are unique. They are visited in sorted order, so duplicates are
 * adjacent. */
static enum kap_status check_prometheus_names(const struct kap_config *c, struct kap_error *err)
{
    struct kap_str name, previous = { 0 };
    for (size_t i = 0, element; kap_config_element_name(c, "prometheus", i, &name, &element); i++, previous = name)
        if (i > 0 && kap_str_eq(name, previous))
            return kap_fail(err, KAP_EINVAL, "[[prometheus]]: there are two of the name \"%.*s\"", KAP_STR_ARG(name));
    return KAP_OK;
}

/* Checks that the names of the [[influxdb]] elements are unique, and that exactly one is the default if several are
 * enabled. */
static enum kap_status check_influxdbs(const struct kap_config *c, struct kap_error *err)
{
    size_t n, nenabled = 0;
    const struct kap_config_influxdb *v = kap_config_elements(c, "influxdb", &n), *default_db = NULL;
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < i; k++)
            if (kap_str_eq(v[k].name, v[i].name))
                return kap_fail(err, KAP_EINVAL, "[[influxdb]]: there are two of the name \"%.*s\"",
                                KAP_STR_ARG(v[i].name));
        if (default_db && v[i].enabled && v[i].is_default)
            return kap_fail(err, KAP_EINVAL, "[[influxdb]]: both \"%.*s\" and \"%.*s\" are the default one",
                            KAP_STR_ARG(default_db->name), KAP_STR_ARG(v[i].name));
        if (v[i].enabled && v[i].is_default)
            default_db = &v[i];
        nenabled += v[i].enabled;
    }
    return nenabled < 2 || default_db
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "[[influxdb]]: one of those that are enabled needs default = true");
}

static enum kap_status check_rpc(const struct kap_config *c, struct kap_error *err)
{
    const struct kap_config_rpc *rpc = kap_config_section(c, "rpc");
    const int tls_files = (rpc->tls_ca.n > 0) + (rpc->tls_cert.n > 0) + (rpc->tls_key.n > 0);
    if (tls_files != 0 && tls_files != 3)
        return kap_fail(err, KAP_EINVAL, "[rpc] tls-ca, tls-cert and tls-key belong together: set all three or none");
    if (rpc->plain_text && tls_files)
        return kap_fail(err, KAP_EINVAL, "[rpc] plain-text and tls-ca exclude each other");
    return KAP_OK;
}

/* Checks [cluster], and the keys of [alert] that concern replication. */
static enum kap_status check_cluster(const struct kap_config *c, struct kap_error *err)
{
    const struct kap_config_cluster *cluster = kap_config_section(c, "cluster");
    const struct kap_config_alert *alert = kap_config_section(c, "alert");
    if (cluster->gossip_plain_text && cluster->gossip_keys.n)
        return kap_fail(err, KAP_EINVAL, "[cluster] gossip-plain-text and gossip-keys exclude each other");
    if (cluster->task_redundancy < 0 || alert->redundancy < 0 || cluster->gossip_members < 0)
        return kap_fail(err, KAP_EINVAL, "task-redundancy, redundancy and gossip-members must not be negative");
    if (alert->delay_per_member_ns <= 0 || alert->full_sync_interval_ns <= 0)
        return kap_fail(err, KAP_EINVAL, "[alert] delay-per-member and full-sync-interval must be more than 0");
    for (size_t i = 0; i < cluster->roles.n; i++)
        if (!kap_str_is(cluster->roles.v[i], "worker"))
            return kap_fail(err, KAP_EINVAL, "[cluster] roles knows 'worker' only, not '%.*s'",
                            KAP_STR_ARG(cluster->roles.v[i]));
    return KAP_OK;
}

/* Checks [http] together with the sections that depend on it: [tls], [auth] and [sso]. */
static enum kap_status check_http(const struct kap_config *c, struct kap_error *err)
{
    const struct kap_config_http *http = kap_config_section(c, "http");
    const struct kap_config_auth *auth = kap_config_section(c, "auth");
    KAP_AUTO_BUF struct kap_buf priorities = { 0 };
    if (http->https_enabled && kap_config_tls_priorities(kap_config_section(c, "tls"), &priorities, err) != KAP_OK)
        return kap_wrap(err, "[tls]");
    /* InfluxData's Kapacitor ignores [auth] without this key, so a migrated file may have any values there. */
    const bool asks_for_logins = http->auth_enabled && kap_config_has_key(c, "http", "auth-enabled");
    if (asks_for_logins && auth->meta_addr.n > 0)
        return kap_fail(
            err, KAP_EINVAL,
            "%s: [auth] meta-addr: users of InfluxDB Enterprise's meta nodes are not supported; leave it empty and "
            "create users with POST /kapacitor/v1/users",
            c->path ? c->path : "configuration");
    const struct kap_config_sso *sso = kap_config_section(c, "sso");
    if (sso->enabled && (!http->auth_enabled || !http->user_header.n))
        return kap_fail(err, KAP_EINVAL,
                        "[sso] needs user-header and trusted-proxies in [http], and no auth-enabled = false");
    if (auth->first_admin.n > 0 && auth->first_admin_password.n == 0)
        return kap_fail(err, KAP_EINVAL, "[auth] first-admin needs first-admin-password, or first-admin-password-file");
    if (asks_for_logins && (auth->bcrypt_cost < 4 || auth->bcrypt_cost > 31))
        return kap_fail(err, KAP_EINVAL, "[auth] bcrypt-cost must be from 4 to 31, not %lld",
                        (long long)auth->bcrypt_cost);
    if (http->max_write_bytes <= 0 || http->max_connections < 0)
        return kap_fail(err, KAP_EINVAL, "[http] max-write-size must be more than 0, and max-connections 0 or more");
    if (http->max_header_bytes < 8192 || http->max_header_bytes > 1048576)
        return kap_fail(err, KAP_EINVAL, "[http] max-header-size must be from 8192 to 1048576 bytes, not %lld",
                        (long long)http->max_header_bytes);
    return KAP_OK;
}

/* For strict mode: fails with the texts of all notes, if there are any. */
static enum kap_status fail_on_notes(const struct kap_config *c, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (size_t i = 0; i < c->nnotes; i++)
        kap_buf_addf(&b, "%s%.*s", i ? "\n" : "", KAP_STR_ARG(c->notes[i].text));
    return c->nnotes ? kap_fail(err, KAP_EINVAL, "%s", b.p) : KAP_OK;
}

enum kap_status kap_config_check_all(const struct kap_config *c, bool strict, struct kap_error *err)
{
    const struct kap_config_root *root = kap_config_section(c, "");
    if (root->hostname.n == 0)
        return kap_fail(err, KAP_EINVAL, "'hostname' is empty: it is the name by which others reach this server");
    KAP_TRY(check_elements(c, err));
    KAP_TRY(check_influxdbs(c, err));
    KAP_TRY(check_prometheus_names(c, err));
    if (strict)
        KAP_TRY(fail_on_notes(c, err));
    KAP_TRY(check_rpc(c, err));
    KAP_TRY(check_cluster(c, err));
    return check_http(c, err);
}

/* Returns whether a key has its default value in this element. Always returns false for lists and tables. */
static bool has_default_value(const struct kap_section *def, const struct kap_prop *p, const void *element)
{
    KAP_AUTO_FREE char *defaults = kap_calloc(1, def->size);
    const char *given = (const char *)element + p->offset;
    if (def->init)
        def->init(defaults);
    switch (p->kind) {
    case KAP_PROP_STRING:
        return kap_str_eq(*(const struct kap_str *)given, *(const struct kap_str *)(defaults + p->offset));
    case KAP_PROP_BOOL: return *(const bool *)given == *(const bool *)(defaults + p->offset);
    case KAP_PROP_FLOAT: return memcmp(given, defaults + p->offset, sizeof(double)) == 0;
    case KAP_PROP_INT:
    case KAP_PROP_DURATION: return *(const int64_t *)given == *(const int64_t *)(defaults + p->offset);
    default: return false;
    }
}

/* Adds a note for each key of element `i` that was set, although its documentation says that it has no effect. Such
 * keys are accepted for the files of other versions. Sample files list them with their defaults, so a default value
 * gets no note. */
static void note_unused_keys(struct kap_config *c, const struct kap_config_state *s, size_t i)
{
    for (size_t k = 0; s->def->props[k].kind != KAP_PROP_END; k++) {
        const struct kap_prop *p = &s->def->props[k];
        if (s->given_values[i][k] && strstr(p->doc, KAP_CONFIG_UNUSED) &&
            !has_default_value(s->def, p, kap_config_element_at(s, i)))
            kap_config_add_note(c, KAP_LOG_INFO, "%s has no effect",
                                kap_config_describe_key(c, s->def, kap_str(p->option)));
    }
}

/* Adds a warning for each URL of console-url that is invalid or lacks a scheme. This is not an error, because missing
 * links in notifications should not keep the server from starting. */
static void note_console_urls(struct kap_config *c)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_config_http *http = kap_config_section(c, "http");
    for (struct kap_str list = http->console_url, url; list.n;) {
        const struct kap_str item = kap_str_item(&list);
        struct kap_error err;
        if (item.n == 0)
            continue;
        if (kap_console_url_read(item, arena, &url, &err) != KAP_OK)
            kap_config_add_note(c, KAP_LOG_WARN, "[http]: console-url: %s; notifications have no links to it", err.msg);
        else if (url.n != item.n)
            kap_config_add_note(c, KAP_LOG_WARN,
                                "[http]: console-url: a URL has no scheme, so its links begin with http://");
    }
}

void kap_config_precheck(struct kap_config *c)
{
    note_console_urls(c);
    for (size_t k = 0; k < c->nstates; k++) {
        const struct kap_config_state *s = &c->states[k];
        for (size_t i = 0; i < s->n; i++)
            note_unused_keys(c, s, i);
        for (size_t i = 0; s->def->precheck && i < s->n; i++) {
            const void *element = kap_config_element_at(s, i);
            const char *why = kap_config_is_on(s->def, element, "enabled") ? s->def->precheck(NULL, element) : NULL;
            if (why)
                kap_config_add_note(c, KAP_LOG_WARN, s->def->is_repeatable ? "[[%s]]: %s" : "[%s]: %s", s->def->name,
                                    why);
        }
    }
}
