/* Implements kap_smtp_send() of smtp_session.h with libcurl. libcurl reports only the last reply code, so this file
 * also reads each line that the mail server sends. From these it learns which recipients were rejected temporarily
 * ("deferred"), which logins the server offers, and whether it refused STARTTLS. */
#include "alerts/handlers/mail/smtp_session.h"

#include "alerts/handlers/mail/smtp_plain_login.h"
#include "alerts/handlers/mail/smtp_token.h"
#include "base/daemon/problems.h"
#include "base/daemon/stopping.h"
#include "base/memory/mem.h"
#include "base/network/http.h"

#include <ctype.h>
#include <strings.h>

/* The progress of STARTTLS. The state returns to TLS_NOT_OFFERED once the server has agreed to it. */
enum starttls_state { TLS_NOT_OFFERED, TLS_OFFERED, TLS_REQUESTED, TLS_REFUSED };

/* Sets of login mechanisms, for CURLOPT_LOGIN_OPTIONS. By itself, libcurl would choose the strongest one that it knows.
 * That fails where passwords are stored as hashes (DIGEST-MD5, CRAM-MD5), or where logins need a domain (GSSAPI, NTLM).
 * So OTHER_MECHANISMS are tried only if the server offers neither PLAIN nor LOGIN. */
#define PASSWORD_MECHANISMS "AUTH=PLAIN;AUTH=LOGIN"
#define TOKEN_MECHANISMS "AUTH=XOAUTH2"
#define OTHER_MECHANISMS "AUTH=CRAM-MD5;AUTH=DIGEST-MD5;AUTH=NTLM"

/* The state of one connection, which libcurl's callbacks share. */
struct session {
    const struct kap_handler_env *env;
    CURL *handle;
    enum starttls_state tls;
    /* A plain login (smtp_plain_login.h) is allowed, and the session has come to one. */
    bool allows_plain_login, is_plain_login;
    /* The session has come to a login over TLS. */
    bool is_encrypted_login;
    /* The login would send a password or a token. */
    bool has_credentials;
    /* The access token, or NULL if the login is not by XOAUTH2. */
    const char *token;
    /* The latest reply to EHLO offers XOAUTH2. */
    bool offers_xoauth2;
    /* The latest reply to EHLO offers any login, and it offers PLAIN or LOGIN. */
    bool offers_login, offers_password;
    const struct kap_smtp_mail *mail;
    /* Number of bytes of the mail's text that were passed to libcurl. */
    size_t sent_bytes;
    /* A ring buffer of the latest reply codes, with a slot for each recipient and one more. */
    int *replies;
    /* Number of reply codes recorded so far, and the number of slots in `replies`. */
    size_t nreplies, nslots;
    /* The server has accepted DATA, so every recipient has a reply. */
    bool has_data_begun;
    /* The latest error reply, with all its lines joined. */
    struct kap_buf error_reply;
    /* The last line of `error_reply` announced another line. */
    bool error_continues;
};

/* The read callback of libcurl, which supplies the mail's text. Aborts before the first byte if another cluster member
 * may have taken over the delivery. */
static size_t on_read_text(char *to, size_t size, size_t n, void *ctx)
{
    struct session *s = ctx;
    const size_t count = KAP_MIN(size * n, s->mail->text.n - s->sent_bytes);
    if (s->sent_bytes == 0 && !kap_may_send(s->env))
        return CURL_READFUNC_ABORT;
    memcpy(to, s->mail->text.p + s->sent_bytes, count);
    s->sent_bytes += count;
    return count;
}

/* The progress callback of libcurl, whose nonzero result aborts the session. A shutdown aborts it at once only if none
 * of the mail's text has been sent. After that, an abort could lead to a duplicate mail, so the session continues as
 * long as the shutdown can wait. */
static int on_progress(void *ctx, curl_off_t dltotal, curl_off_t dlnow, curl_off_t ultotal, curl_off_t ulnow)
{
    const struct session *s = ctx;
    return (s->sent_bytes == 0 && kap_server_is_stopping(s->env)) || kap_stop_is_overdue();
}

/* Updates the STARTTLS state from one line of a reply. libcurl sends STARTTLS right after an EHLO reply that offers it,
 * so the next reply is the server's decision. If the server offers STARTTLS and then refuses it, the connection may be
 * intercepted. */
static void track_starttls(struct session *s, const char *line, size_t n, int64_t reply, bool has_more_lines)
{
    if (n > 12 && strncasecmp(line + 4, "STARTTLS", 8) == 0)
        s->tls = TLS_OFFERED;
    if (has_more_lines)
        return;
    if (s->tls == TLS_REQUESTED)
        s->tls = reply == 220 ? TLS_NOT_OFFERED : TLS_REFUSED;
    else if (s->tls == TLS_OFFERED)
        s->tls = TLS_REQUESTED;
}

/* Records the offered login mechanisms, if `offer` is the line of the EHLO reply that lists them, such as "AUTH GSSAPI
 * LOGIN". */
static void record_login_offer(struct session *s, struct kap_str offer)
{
    if (offer.n < 5 || strncasecmp(offer.p, "AUTH ", 5) != 0)
        return;
    s->offers_login = true;
    s->offers_password = s->offers_xoauth2 = false;
    for (size_t at = 5, end; at < offer.n; at = end + 1) {
        for (end = at; end < offer.n && !isspace((unsigned char)offer.p[end]);)
            end++;
        const struct kap_str mechanism = kap_strn(offer.p + at, end - at);
        s->offers_password |= kap_str_is_nocase(mechanism, "PLAIN") || kap_str_is_nocase(mechanism, "LOGIN");
        s->offers_xoauth2 |= kap_str_is_nocase(mechanism, "XOAUTH2");
    }
}

static bool is_encrypted(const struct session *s)
{
    struct curl_tlssessioninfo *tls = NULL;
    return curl_easy_getinfo(s->handle, CURLINFO_TLS_SSL_PTR, &tls) == CURLE_OK && tls && tls->internals;
}

/* Returns whether the mail server is at a loopback address. */
static bool is_local(const struct session *s)
{
    char *peer = NULL;
    curl_easy_getinfo(s->handle, CURLINFO_PRIMARY_IP, &peer);
    return peer && (strncmp(peer, "127.", strlen("127.")) == 0 || strcmp(peer, "::1") == 0);
}

/* Notes how the credentials would travel, if the complete `reply` lets the login begin or asks for them (334). libcurl
 * sends them only after the latter, so a server cannot get them by confusing the state of STARTTLS. */
static void track_login(struct session *s, int64_t reply)
{
    if (!s->has_credentials || (reply != 334 && (reply != 250 || !s->offers_login || s->tls == TLS_REQUESTED)))
        return;
    s->is_encrypted_login = is_encrypted(s);
    s->is_plain_login = !s->is_encrypted_login && !is_local(s);
}

/* Stores one line of an error reply in `error_reply`. The first line of a reply replaces the previous reply. */
static void record_error_line(struct session *s, struct kap_str line, bool has_more_lines)
{
    if (!s->error_continues)
        kap_buf_reset(&s->error_reply);
    /* Keep the reply code only on the first line. */
    const size_t from = s->error_continues ? KAP_MIN(line.n, (size_t)4) : 0;
    kap_buf_adds(&s->error_reply, s->error_continues ? " " : "");
    kap_buf_add(&s->error_reply, kap_str_trim(kap_strn(line.p + from, line.n - from)));
    s->error_continues = has_more_lines;
}

/* The header callback of libcurl, which receives each line from the server. It records the reply codes up to 354, the
 * server's permission to send the text. The last codes before that are the replies to the recipients, in their
 * order. */
static size_t on_reply_line(char *line, size_t size, size_t n, void *ctx)
{
    struct session *s = ctx;
    const bool has_more_lines = size * n > 3 && line[3] == '-';
    int64_t reply;
    if (size * n < 3 || !kap_str_to_i64(kap_strn(line, 3), &reply))
        return size * n;
    track_starttls(s, line, size * n, reply, has_more_lines);
    if (reply == 250 && size * n > 4)
        record_login_offer(s, kap_strn(line + 4, size * n - 4));
    if (reply >= 400) /* Keep only errors, because the reply to QUIT may follow them. */
        record_error_line(s, kap_strn(line, size * n), has_more_lines);
    if (!has_more_lines)
        track_login(s, reply);
    if ((s->tls == TLS_REFUSED && s->has_credentials) || (s->is_plain_login && !s->allows_plain_login))
        return 0; /* Abort, so that the credentials are not sent without TLS. */
    if (s->has_data_begun || has_more_lines)
        return size * n;
    if (reply == 354)
        s->has_data_begun = true;
    else
        s->replies[s->nreplies++ % s->nslots] = (int)reply;
    return size * n;
}

/* Sets `ret` to the recipients whose reply was a temporary rejection (4xx). */
static void find_deferred(const struct session *s, struct kap_arena *arena, struct kap_strings *ret)
{
    const struct kap_strings to = s->mail->to;
    ret->v = KAP_ARENA_ARRAY(arena, struct kap_str, to.n);
    ret->n = 0;
    for (size_t i = 0; s->has_data_begun && s->nreplies >= to.n && i < to.n; i++)
        if (s->replies[(s->nreplies - to.n + i) % s->nslots] / 100 == 4)
            ret->v[ret->n++] = to.v[i];
}

/* Returns whether the session ended before the text was sent, and a recipient was rejected only temporarily (45x). A
 * retry may then succeed, even if the last reply was a permanent error. */
static bool has_temporary_rejection(const struct session *s)
{
    for (size_t i = 0; !s->has_data_begun && i < KAP_MIN(s->nreplies, s->nslots); i++)
        if (s->replies[i] / 10 == 45)
            return true;
    return false;
}

/* Converts libcurl's result and the last reply code to a verdict. Sets `err` for all but KAP_SENT. */
static enum kap_verdict evaluate_session(const struct session *s, CURLcode code, long reply, const char *error,
                                         struct kap_error *err)
{
    if (code == CURLE_OK)
        return KAP_SENT;
    if (s->tls == TLS_REFUSED && s->has_credentials) {
        kap_fail(err, KAP_EIO, "smtp: the server offers TLS and refuses it: no password is sent without");
        return KAP_RETRY;
    }
    if (s->is_plain_login && !s->allows_plain_login) {
        kap_fail(err, KAP_EIO,
                 "smtp: the server offers no TLS, so the password is not sent: use a port with TLS, or name the host "
                 "in [smtp] plain-login-host");
        return KAP_RETRY;
    }
    if (code == CURLE_USE_SSL_FAILED) {
        kap_fail(err, KAP_EIO, "smtp: the server does not accept STARTTLS, and require-tls is set");
        return KAP_RETRY;
    }
    if (code == CURLE_ABORTED_BY_CALLBACK && kap_server_is_stopping(s->env)) {
        kap_fail(err, KAP_EIO, "smtp: the server is stopping");
        return s->sent_bytes == s->mail->text.n ? KAP_UNSURE : KAP_RETRY;
    }
    if (code == CURLE_LOGIN_DENIED && s->token && !s->offers_xoauth2)
        kap_fail(err, KAP_EIO, "smtp: the server does not offer a login by XOAUTH2");
    else if (reply >= 400 && s->error_reply.n)
        kap_fail(err, KAP_EIO, "smtp: the server answered %.*s", KAP_STR_ARG(kap_buf_str(&s->error_reply)));
    else
        kap_fail(err, KAP_EIO, "smtp: %s", *error ? error : curl_easy_strerror(code));
    /* The server has the whole mail, but has not confirmed it. */
    if (code == CURLE_OPERATION_TIMEDOUT && s->sent_bytes == s->mail->text.n)
        return KAP_UNSURE;
    /* Replies of 4xx are temporary, and those of 5xx permanent. */
    return reply / 100 == 5 && !has_temporary_rejection(s) ? KAP_GIVE_UP : KAP_RETRY;
}

static void set_curl_options(CURL *e, const struct kap_smtp_server *server, struct session *s, struct curl_slist *to,
                             struct kap_arena *arena)
{
    kap_http_url(e, server->url);
    kap_http_set_up(e, (struct kap_http_tls){ .skip_verify = server->no_verify });
#if LIBCURL_VERSION_NUM >= 0x075500
    curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "smtp,smtps");
#else
    curl_easy_setopt(e, CURLOPT_PROTOCOLS, (long)(CURLPROTO_SMTP | CURLPROTO_SMTPS));
#endif
    curl_easy_setopt(e, CURLOPT_TIMEOUT, 30L);
    kap_http_limit_silence(e);
    /* No separate limit for connecting. It would include the greeting, which servers delay on purpose. */
    curl_easy_setopt(e, CURLOPT_CONNECTTIMEOUT_MS, 0L);
    curl_easy_setopt(e, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(e, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(e, CURLOPT_XFERINFODATA, s);
    curl_easy_setopt(e, CURLOPT_USE_SSL, (long)(server->requires_tls ? CURLUSESSL_ALL : CURLUSESSL_TRY));
    if (server->username.n) {
        curl_easy_setopt(e, CURLOPT_USERNAME, kap_arena_str(arena, server->username).p);
        curl_easy_setopt(e, CURLOPT_PASSWORD, kap_arena_str(arena, server->password).p);
        curl_easy_setopt(e, CURLOPT_XOAUTH2_BEARER, s->token);
    }
    curl_easy_setopt(e, CURLOPT_MAIL_FROM, kap_arena_printf(arena, "<%.*s>", KAP_STR_ARG(server->from)));
    curl_easy_setopt(e, CURLOPT_MAIL_RCPT, to);
    curl_easy_setopt(e, CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L); /* Send to the other recipients even if one is rejected. */
    curl_easy_setopt(e, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(e, CURLOPT_READFUNCTION, on_read_text);
    curl_easy_setopt(e, CURLOPT_READDATA, s);
    curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, on_reply_line);
    curl_easy_setopt(e, CURLOPT_HEADERDATA, s);
}

/* The outcome of one connection: libcurl's result, the last SMTP reply code, and libcurl's error message. */
struct attempt {
    CURLcode code;
    long reply;
    char error[CURL_ERROR_SIZE];
};

/* Runs one SMTP session from connecting to QUIT. `mechanisms` are the allowed logins, in the syntax of
 * CURLOPT_LOGIN_OPTIONS. */
static void run_session(const struct kap_smtp_server *server, struct session *s, const char *mechanisms,
                        struct curl_slist *to, struct kap_arena *arena, struct attempt *ret)
{
    *ret = (struct attempt){ .code = CURLE_FAILED_INIT };
    CURL *e = curl_easy_init();
    if (!e)
        return;
    s->handle = e;
    set_curl_options(e, server, s, to, arena);
    curl_easy_setopt(e, CURLOPT_LOGIN_OPTIONS, mechanisms);
    curl_easy_setopt(e, CURLOPT_ERRORBUFFER, ret->error);
    ret->code = curl_easy_perform(e);
    curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &ret->reply);
    curl_easy_cleanup(KAP_STEAL(s->handle));
}

static struct session new_session(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail,
                                  const struct kap_handler_env *env, int *replies)
{
    return (struct session){ .env = env,
                             .has_credentials = server->username.n > 0,
                             .allows_plain_login = server->allows_plain_login ||
                                                   kap_plain_login_is_recorded(server->host),
                             .mail = mail,
                             .replies = replies,
                             .nslots = mail->to.n + 1,
                             .error_reply = { .max = 400 } };
}

/* Raises or ends the problem of a password that the recorded host gets without TLS. */
static void report_login(const struct kap_smtp_server *server, const struct session *s, bool is_sent)
{
    if (s->is_plain_login && s->allows_plain_login && !server->allows_plain_login)
        kap_problem_raise(KAP_PROBLEM_MAIL_PASSWORD_EXPOSED, KAP_STR(""),
                          "the mail server %.*s offers no TLS, so its password crosses the network as plain text",
                          KAP_STR_ARG(server->host));
    else if (is_sent)
        kap_problem_end(KAP_PROBLEM_MAIL_PASSWORD_EXPOSED, KAP_STR(""));
    if (is_sent && s->is_encrypted_login)
        kap_plain_login_forget_host(server->host);
}

enum kap_verdict kap_smtp_send(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail,
                               const struct kap_handler_env *env, struct kap_arena *arena, struct kap_smtp_reply *reply,
                               struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    bool is_new_token = false;
    *reply = (struct kap_smtp_reply){ 0 };
    if (server->oauth.url.n && kap_smtp_get_token(&server->oauth, &token, &is_new_token, err) != KAP_OK) {
        kap_wrap(err, "smtp");
        return KAP_RETRY;
    }
    struct attempt attempt;
    struct curl_slist *to = NULL;
    int *replies = KAP_ARENA_ARRAY(arena, int, mail->to.n + 1);
    for (size_t i = 0; i < mail->to.n; i++)
        to = curl_slist_append(to, kap_arena_printf(arena, "<%.*s>", KAP_STR_ARG(mail->to.v[i])));
    struct session s = new_session(server, mail, env, replies);
    s.token = token.p;
    run_session(server, &s, s.token ? TOKEN_MECHANISMS : PASSWORD_MECHANISMS, to, arena, &attempt);
    if (attempt.code == CURLE_LOGIN_DENIED && !s.token && s.offers_login && !s.offers_password) {
        kap_buf_done(&s.error_reply);
        s = new_session(server, mail, env, replies);
        run_session(server, &s, OTHER_MECHANISMS, to, arena, &attempt);
    }
    report_login(server, &s, attempt.code == CURLE_OK);
    reply->code = attempt.reply;
    if (attempt.code == CURLE_OK)
        find_deferred(&s, arena, &reply->deferred);
    const enum kap_verdict verdict = evaluate_session(&s, attempt.code, attempt.reply, attempt.error, err);
    curl_slist_free_all(to);
    kap_buf_done(&s.error_reply);
    if (!s.token || !s.offers_xoauth2 || attempt.code != CURLE_LOGIN_DENIED)
        return verdict;
    kap_smtp_forget_token();
    /* A cached token may have been revoked before its expiry, so retry with a new one. */
    return is_new_token ? verdict : KAP_RETRY;
}
