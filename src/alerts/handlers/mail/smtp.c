/* The `smtp` handler (`email` in TICKscript), which sends each event as a mail. This file has the options, and chooses
 * the recipients and the content. mail.c composes the mail, smtp_session.c transmits it, and smtp_deferred.c retries
 * recipients that the mail server rejects temporarily.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_mail(), which may block. Its result is a verdict: sent, retry later,
 * or give up. */
#include "alerts/notify/content/event_fixups.h"
#include "alerts/state/table/threads.h"
#include "base/network/address.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/mail/report_mail.h"
#include "alerts/handlers/transport/lookup.h"
#include "alerts/handlers/mail/mail.h"
#include "alerts/handlers/mail/smtp_plain_login.h"
#include "alerts/handlers/mail/smtp_session.h"
#include "alerts/handlers/util.h"
#include "base/encoding/percent.h"

#include <arpa/inet.h>

/* The default OAuth scope for Microsoft 365. */
#define EXCHANGE_SCOPE "https://outlook.office365.com/.default"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str from, username, password;
    struct kap_strings to, to_templates;
};

/* The [smtp] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, no_verify, requires_tls, global, state_changes_only;
    struct kap_str host, username, password, from, plain_login_host;
    struct kap_oauth_client oauth;
    int64_t port, idle_timeout_ns;
    struct kap_strings to, to_templates;
};

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    return kap_arg_texts(&((struct options *)options)->to, arena, args, nargs, 0, "email", err);
}

static const struct kap_prop props[] = {
    KAP_OPTION(STRINGS_ADD, to, "to", "to", "Recipients, templates. Default: that of the configuration."),
    KAP_TEMPLATE(STRINGS_ADD, to_templates, "toTemplates", "to-templates", "Templates of further recipients."),
    KAP_TEMPLATE(STRINGS_ADD, to_templates, NULL, "to-field", "Another name for the option above."),
    KAP_OPTION(STRING, from, NULL, "from", "Sender. Default: that of the configuration."),
    KAP_OPTION(STRING, username, NULL, "username", "Another user of the configured mail server."),
    KAP_SENSITIVE_OPTION(password, NULL, "password", "Password of that user."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Send email."),
    KAP_CONFIG(STRING, host, "host", "Host name of the mail server."),
    KAP_CONFIG(INT, port, "port",
               "Port of the mail server. On 465 the connection starts with TLS, on others TLS is used if the server "
               "offers it."),
    KAP_CONFIG(STRING, username, "username", "User name. Default for XOAUTH2: the address of the sender."),
    KAP_SECRET(password, "password", "Password."),
    KAP_CONFIG(STRING, oauth.id, "oauth-client-id", "Client ID at a token endpoint. With it the login is by XOAUTH2."),
    KAP_SECRET(oauth.secret, "oauth-client-secret", "Secret of that client."),
    KAP_CONFIG(STRING, oauth.tenant_id, "oauth-tenant-id", "Tenant of Microsoft 365."),
    KAP_CONFIG(STRING, oauth.token_url, "oauth-token-url", "URL of the token endpoint. Default: that of the tenant."),
    KAP_CONFIG(STRINGS, oauth.scopes, "oauth-scopes", "Scopes to ask for. Default with a tenant: " EXCHANGE_SCOPE "."),
    { .kind = KAP_PROP_CALL,
      .from_file = true,
      .sensitive = true,
      .option = "oauth-parameters",
      .offset = offsetof(struct config, oauth.parameters),
      .set = kap_pairs_add_text,
      .doc = "Additional parameters of token requests." },
    KAP_CONFIG(BOOL, requires_tls, "require-tls", "Send nothing to a server that does not offer TLS."),
    KAP_CONFIG(STRING, plain_login_host, "plain-login-host",
               "If this equals host, that server gets the password even without TLS. Anybody on the network can then "
               "read it."),
    KAP_CONFIG(BOOL, no_verify, "no-verify", "Do not verify the certificate of the server."),
    KAP_CONFIG(DURATION, idle_timeout_ns, "idle-timeout", "Not used: each message has its own connection."),
    KAP_CONFIG(STRING, from, "from", "Sender."),
    KAP_CONFIG(STRINGS, to, "to", "Default recipients."),
    KAP_CONFIG(STRINGS, to_templates, "to-templates", "Templates of default recipients."),
    KAP_CONFIG_GLOBAL,
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    struct config *c = config;
    kap_props_init_strings(c, config_props);
    c->host = KAP_STR("localhost");
    c->port = 25;
    c->idle_timeout_ns = 30 * KAP_S;
}

/* Returns the configuration with the handler's own sender and login. A sender with a line break is ignored, because it
 * may come from a tag, and would add a header. */
static struct config choose_account(const struct options *o, const struct config *c)
{
    struct config own = *c;
    if (o->from.n && !memchr(o->from.p, '\n', o->from.n) && !memchr(o->from.p, '\r', o->from.n))
        own.from = o->from;
    if (o->username.n) {
        own.username = o->username;
        own.password = o->password;
        own.oauth.id = KAP_STR("");
    }
    return own;
}

/* Checks that the OAuth settings are either all absent or complete. */
static enum kap_status check_oauth(const struct kap_oauth_client *o, struct kap_error *err)
{
    const bool has_endpoint = o->tenant_id.n || o->token_url.n;
    if (!o->id.n && !o->secret.n && !has_endpoint)
        return KAP_OK;
    if (!o->id.n || !o->secret.n)
        return kap_fail(err, KAP_EINVAL, "a login by OAuth needs oauth-client-id and oauth-client-secret");
    return has_endpoint ? KAP_OK
                        : kap_fail(err, KAP_EINVAL, "a login by OAuth needs oauth-tenant-id or oauth-token-url");
}

static enum kap_status check_config(const void *config, struct kap_error *err)
{
    const struct config *c = config;
    if (c->host.n == 0)
        return kap_fail(err, KAP_EINVAL, "host cannot be empty");
    if (c->port <= 0 || c->port > 65535)
        return kap_fail(err, KAP_EINVAL, "invalid port %lld", (long long)c->port);
    if (c->from.n && !memchr(c->from.p, '@', c->from.n))
        return kap_fail(err, KAP_EINVAL, "invalid from email address: \"%.*s\"", KAP_STR_ARG(c->from));
    for (size_t i = 0; i < c->to.n; i++)
        if (!memchr(c->to.v[i].p, '@', c->to.v[i].n))
            return kap_fail(err, KAP_EINVAL, "invalid to email address: \"%.*s\"", KAP_STR_ARG(c->to.v[i]));
    return check_oauth(&c->oauth, err);
}

/* Returns a warning if the section logs in to Microsoft 365 with a password, and otherwise NULL. */
static const char *precheck(const void *options, const void *config)
{
    const struct config *c = config;
    if (!c || !c->password.n || c->oauth.id.n || !kap_str_is_nocase(c->host, "smtp.office365.com"))
        return NULL;
    return "Microsoft 365 turns logins by password off by default at the end of December 2026: set oauth-tenant-id, "
           "oauth-client-id and oauth-client-secret";
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return kap_templates_check(options, props, err);
}

/* --- Sending --- */

/* Renders each template of `texts`, and appends the resulting recipients to `to`. Skips a template whose placeholders
 * were all empty. */
static enum kap_status add_rendered_recipients(struct kap_strings *to, struct kap_strings texts,
                                               const struct kap_event *ev, const struct kap_handler_env *env,
                                               struct kap_arena *arena, struct kap_error *err)
{
    for (size_t i = 0; i < texts.n; i++) {
        struct kap_str s;
        KAP_TRY(kap_event_render("to", texts.v[i], ev, env, arena, &s, err));
        if (!kap_event_render_is_empty(texts.v[i], s))
            kap_mail_add_list(to, s, arena);
    }
    return KAP_OK;
}

/* Sets `ret` to the recipients from the options or, if these yield none, from the configuration. Fails if there are
 * none, or if one contains a line break, which could inject headers. */
static enum kap_status find_recipients(const struct options *o, const struct config *c, const struct kap_event *ev,
                                       const struct kap_handler_env *env, struct kap_arena *arena,
                                       struct kap_strings *ret, struct kap_error *err)
{
    struct kap_strings to = { 0 };
    for (size_t i = 0; i < o->to.n; i++) /* The dispatcher has already rendered the templates in this option. */
        kap_mail_add_list(&to, o->to.v[i], arena);
    KAP_TRY(add_rendered_recipients(&to, o->to_templates, ev, env, arena, err));
    if (to.n == 0) {
        for (size_t i = 0; i < c->to.n; i++)
            kap_mail_add_list(&to, c->to.v[i], arena);
        KAP_TRY(add_rendered_recipients(&to, c->to_templates, ev, env, arena, err));
    }
    for (size_t i = 0; i < to.n; i++)
        if (memchr(to.v[i].p, '\n', to.v[i].n) || memchr(to.v[i].p, '\r', to.v[i].n))
            return kap_fail(err, KAP_EINVAL, "recipient %zu holds a line break", i + 1);
    if (to.n == 0)
        return kap_fail(err, KAP_EINVAL, "not sending email, no recipients defined");
    *ret = to;
    return KAP_OK;
}

/* Returns the name with which this machine introduces itself in EHLO: a fully qualified host name, or an address in
 * brackets (RFC 5321, 4.1.3 and 4.1.4). If the configured `hostname` is neither, the machine's name is looked up. */
static const char *make_ehlo_name(struct kap_str hostname, struct kap_arena *arena)
{
    unsigned char address[sizeof(struct in6_addr)];
    hostname = kap_address_split_optional(hostname).name;
    const bool is_full = hostname.n && (memchr(hostname.p, '.', hostname.n) || memchr(hostname.p, ':', hostname.n));
    const char *name = is_full ? kap_arena_str(arena, hostname).p : kap_look_up_own_name(arena);
    if (!name)
        name = "127.0.0.1";
    if (inet_pton(AF_INET, name, address) == 1)
        return kap_arena_printf(arena, "[%s]", name);
    if (inet_pton(AF_INET6, name, address) == 1)
        return kap_arena_printf(arena, "[IPv6:%s]", name);
    return name;
}

/* Returns the request for an OAuth token, or a zeroed one if OAuth is not configured. */
static struct kap_oauth_request make_token_request(struct kap_oauth_client client, struct kap_arena *arena)
{
    struct kap_str exchange = KAP_STR(EXCHANGE_SCOPE);
    if (client.tenant_id.n && !client.scopes.n)
        client.scopes = (struct kap_strings){ &exchange, 1 };
    return client.id.n ? kap_oauth_make_request(&client, arena) : (struct kap_oauth_request){ 0 };
}

/* Returns the settings for connecting and logging in to the configured mail server. */
static struct kap_smtp_server make_server_settings(const struct config *c, const struct kap_handler_env *env,
                                                   struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 }; /* libcurl takes the EHLO name from the URL's path. */
    kap_url_escape(&name, kap_str(make_ehlo_name(env->hostname, arena)));
    return (struct kap_smtp_server){
        .url = kap_str(kap_arena_printf(arena, "%s://" KAP_HOST_FORMAT ":%d/%.*s", c->port == 465 ? "smtps" : "smtp",
                                        KAP_HOST_ARG(c->host), (int)c->port, KAP_STR_ARG(kap_buf_str(&name)))),
        .host = c->host,
        .username = c->oauth.id.n ? kap_or(c->username, kap_mail_get_address(c->from)) : c->username,
        .oauth = make_token_request(c->oauth, arena),
        .password = c->password,
        .from = kap_mail_get_address(c->from),
        .no_verify = c->no_verify,
        .requires_tls = c->requires_tls,
        .allows_plain_login = kap_str_eq(c->plain_login_host, c->host),
    };
}

/* Returns a shallow copy of the event whose message is the mail's subject, and whose details are its HTML. Sets the
 * text part and the links in `mail`. Where the user has written no message or details, the generated report
 * (alerts/notify/content/report.h) takes their place. */
static struct kap_event make_content(const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_mail *mail, struct kap_arena *arena)
{
    const struct kap_report report = kap_report_make(env, ev, KAP_REPORT_MESSAGE | KAP_REPORT_DETAILS, arena);
    struct kap_event content = kap_event_borrow(ev);
    mail->plain = mail->html_links = mail->plain_links = KAP_STR("");
    if (report.replaces & KAP_REPORT_MESSAGE)
        content.message = report.title;
    if (report.replaces & KAP_REPORT_DETAILS) {
        const struct kap_links links = kap_alert_links(env, ev, arena);
        content.has_default_details = false;
        content.details = kap_report_write_html(&report, &links, arena);
        mail->plain = kap_report_write_plain(&report, &links, arena);
    } else {
        mail->html_links = kap_links_line(env, ev, KAP_LINKS_HTML, arena);
        mail->plain_links = kap_links_line(env, ev, KAP_LINKS_PLAIN, arena);
    }
    return content;
}

/* Records the mail for the alert history as people read it: recipients, subject and text, without MIME parts and
 * encoding. */
static void record_sent_text(const struct kap_handler_env *env, const struct kap_mail *mail, const struct kap_event *ev,
                             struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < mail->to.n; i++)
        kap_buf_addf(&text, "%s%.*s", i ? ", " : "To: ", KAP_STR_ARG(mail->to.v[i]));
    kap_buf_addf(&text, "\nSubject: %.*s\n\n", KAP_STR_ARG(ev->message));
    kap_buf_add(&text, mail->plain);
    if (mail->plain.n == 0)
        kap_mail_html_to_text(&text, kap_event_get_details(ev, arena));
    kap_buf_add(&text, mail->plain_links);
    kap_record_content(env, kap_buf_str(&text));
}

/* Sends one event as a mail. If the server rejects it as too large, a shorter version is sent. Recipients that were
 * rejected only temporarily, while others got the mail, are retried in the background. */
static enum kap_verdict send_mail(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                  struct kap_error *err)
{
    enum { TOO_LARGE = 552, SHORT_CHARS = 5000 };
    const struct config account = choose_account(options, env->config), *c = &account;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_strings to = { 0 };
    if (find_recipients(options, c, ev, env, arena, &to, err) != KAP_OK)
        return KAP_GIVE_UP;
    const struct kap_smtp_server server = make_server_settings(c, env, arena);
    struct kap_mail mail = { .from = c->from, .to = to, .sent_ns = kap_clock_wall(&kap_clock_system) };
    uint64_t threads[KAP_REPORT_ALERTS_MAX];
    mail.threads = threads;
    mail.nthreads = kap_thread_hash_episodes(env, threads, KAP_COUNT(threads));
    const struct kap_event content = make_content(env, ev, &mail, arena);
    record_sent_text(env, &mail, &content, arena);
    struct kap_strings addresses = { KAP_ARENA_ARRAY(arena, struct kap_str, to.n), to.n };
    for (size_t i = 0; i < to.n; i++)
        addresses.v[i] = kap_mail_get_address(to.v[i]);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_smtp_reply reply;
    kap_mail_write(&text, &mail, &content);
    struct kap_smtp_mail out = { addresses, kap_buf_str(&text) };
    enum kap_verdict verdict = kap_smtp_send(&server, &out, env, arena, &reply, err);
    if (verdict == KAP_GIVE_UP && reply.code == TOO_LARGE) {
        const struct kap_event without_data = kap_event_without_data(&content);
        mail.plain = kap_cut(mail.plain, SHORT_CHARS, arena);
        kap_buf_reset(&text);
        kap_mail_write(&text, &mail, &without_data);
        out.text = kap_buf_str(&text);
        verdict = kap_smtp_send(&server, &out, env, arena, &reply, err);
    }
    if (verdict == KAP_SENT && reply.deferred.n)
        kap_smtp_send_later(&server, &(struct kap_smtp_mail){ reply.deferred, out.text });
    return verdict;
}

void kap_mail_open_spool(const char *folder, const struct kap_handler_env *env)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct config *c = env->nconfigs ? env->config : NULL;
    const struct kap_smtp_server server = c && c->enabled ? make_server_settings(c, env, arena)
                                                          : (struct kap_smtp_server){ .url = KAP_STR("") };
    kap_smtp_open_spool(folder, server.url.n ? &server : NULL);
}

void kap_smtp_record_host(const char *data_dir, bool has_existed, const struct kap_handler_env *env)
{
    const struct config *c = env->nconfigs ? env->config : NULL;
    kap_plain_login_open_record(data_dir, has_existed && c && c->enabled ? c->host : KAP_STR(""));
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "to", NULL, NULL },
    { "subject", ".message", "\"test subject\"" },
    { "body", ".details", "\"test body\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "from", "must provide a 'from' address" },
    { 0 },
};

const struct kap_handler_type kap_handler_smtp = {
    .kind = "smtp",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "email",
    .shown = "EmailHandler",
    .doc = "Sends each event as an email. The message is the subject, the details are the content, as HTML and plain "
           "text.",
    .signature = "(to ...string)",
    .options_size = sizeof(struct options),
    .init = init_options,
    .args = read_args,
    .props = props,
    .check = check_options,
    .section = "smtp",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .config_check = check_config,
    .precheck = precheck,
    .tests = test_params,
    .send = send_mail,
};
