/* The commands "kapacitor-ctl member add" and "member token", whose functions ctl.h declares. "add" adds another server
 * to the cluster of the member that -url names. If that other server has an admin, the admin must permit this with a
 * "join token", which "token" obtains and prints. So for "token", -url must name the server that is to be added. */
#include "client/ctl/ctl.h"

#include "base/memory/mem.h"
#include "client/output/format.h"
#include "client/program.h"

#include <stdio.h>
#include <unistd.h>

/* The size of the buffer for a join token, including the null byte. */
enum { TOKEN_BYTES = 256 };

struct kap_ctl_member_flags kap_ctl_member_flags;

/* Reads the join token from the file that -token-file names ("-" is standard input), or else from KAPACITOR_JOIN_TOKEN.
 * `ret` is empty if neither is given. */
static enum kap_status read_token(char ret[TOKEN_BYTES], struct kap_error *err)
{
    const char *path = kap_ctl_member_flags.token_file, *variable = getenv("KAPACITOR_JOIN_TOKEN");
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    ret[0] = '\0';
    if (path && strcmp(path, "-") == 0)
        return kap_program_read_secret("Join token: ", ret, TOKEN_BYTES)
                   ? KAP_OK
                   : kap_fail(err, KAP_EINVAL, "no join token was given");
    if (path)
        KAP_TRY(kap_program_read_file(path, &file, err));
    const struct kap_str token = kap_str_trim(path ? kap_buf_str(&file) : kap_str(variable));
    if (path && token.n == 0)
        return kap_fail(err, KAP_EINVAL, "%s is empty", path);
    if (token.n >= TOKEN_BYTES)
        return kap_fail(err, KAP_EINVAL, "this is no join token: 'member token' makes one");
    snprintf(ret, TOKEN_BYTES, "%.*s", KAP_STR_ARG(token));
    return KAP_OK;
}

/* Requests that the server at the RPC address be added, with the token unless it is empty. The caller owns the response
 * in `*ret`. */
static enum kap_status request_add(struct kap_client *c, const char *address, const char *token, json_t **ret,
                                   struct kap_error *err)
{
    const char *fingerprint = kap_ctl_member_flags.fingerprint;
    json_t *body = json_pack("{s:s, s:s}", "rpc-address", address, "fingerprint", fingerprint ? fingerprint : "");
    if (body && token[0] && json_object_set_new(body, "join-token", json_string(token)) != 0) {
        json_decref(body);
        return kap_fail(err, KAP_EINVAL, "the join token is not valid UTF-8");
    }
    if (!body)
        return kap_fail(err, KAP_EINVAL, "the address is not valid UTF-8");
    const enum kap_status st = kap_client_call_json(c, "POST", "/cluster/members", body, ret, err);
    json_decref(body);
    return st;
}

/* Adds the server at the RPC address to the cluster. If the server demands a join token that was not given, a user at a
 * terminal is asked for it, and the request is repeated. */
enum kap_status kap_ctl_member_add(struct kap_client *c, const char *address, struct kap_error *err)
{
    char token[TOKEN_BYTES];
    json_t *added = NULL;
    KAP_TRY(read_token(token, err));
    enum kap_status st = request_add(c, address, token, &added, err);
    if (st != KAP_OK && !token[0] && strstr(err->msg, "join token") && isatty(STDIN_FILENO)) {
        fprintf(stderr, "%s\n", err->msg);
        if (kap_program_read_secret("Join token: ", token, sizeof token))
            st = request_add(c, address, token, &added, err);
    }
    explicit_bzero(token, sizeof token);
    return st == KAP_OK ? kap_ctl_show(added, kap_format_added_member, err) : st;
}

static void format_token(const json_t *response, struct kap_buf *out)
{
    const char *token = json_string_value(json_object_get(response, "join-token"));
    kap_buf_addf(out, "%s\n", token ? token : "");
}

enum kap_status kap_ctl_member_token(struct kap_client *c, const char *argument, struct kap_error *err)
{
    (void)argument;
    json_t *response = NULL;
    KAP_TRY(kap_client_call_json(c, "POST", "/cluster/join-token", NULL, &response, err));
    return kap_ctl_show(response, format_token, err);
}
