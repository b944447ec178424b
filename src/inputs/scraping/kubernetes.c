/* Sends requests to the Kubernetes API (see kubernetes.h). It uses either the configured servers and token or, with the
 * option in-cluster, the address and the service account that Kubernetes provides to the pod in which the server
 * runs. */
#include "inputs/scraping/kubernetes.h"

#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/time/duration.h"
#include "config/http_client.h"

#include <errno.h>
#include <stdio.h>

/* The directory in which a pod finds its token and the cluster's certificate. */
#define SERVICE_ACCOUNT_DIR "/var/run/secrets/kubernetes.io/serviceaccount/"
#define TOKEN_BYTES 65536

/* One request, which may be sent to several servers. */
struct call {
    struct kap_str token;
    struct kap_input_tls tls;
    const char *path;
    struct kap_str patch;
    const _Atomic bool *cancel;
};

static enum kap_status send_request(const struct call *c, struct kap_str server, json_t **ret, struct kap_error *err)
{
    struct kap_input_request r;
    KAP_AUTO_FREE char *url = kap_asprintf("%.*s%s", KAP_STR_ARG(server), c->path);
    KAP_AUTO_FREE char *bearer = kap_asprintf("Bearer %.*s", KAP_STR_ARG(c->token));
    if (!kap_input_request_begin(&r, url, &c->tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    kap_input_request_add_header(&r, "Authorization", c->token.n ? kap_str(bearer) : KAP_STR(""));
    if (c->patch.n) {
        kap_input_request_add_header(&r, "Content-Type", KAP_STR("application/merge-patch+json"));
        kap_input_request_set_body(&r, "PATCH", c->patch);
    }
    return kap_input_request_send_json(&r, 10 * KAP_S, c->cancel, ret, err);
}

/* Reads the pod's token into a buffer of TOKEN_BYTES. Kubernetes rotates the token, so it is read for each request. */
static enum kap_status read_token(char *token, size_t *ret_n, struct kap_error *err)
{
    FILE *f = fopen(SERVICE_ACCOUNT_DIR "token", "re");
    if (!f)
        return kap_fail(err, KAP_EIO, "in-cluster: %stoken: %s", SERVICE_ACCOUNT_DIR, strerror(errno));
    *ret_n = fread(token, 1, TOKEN_BYTES, f);
    (void)fclose(f);
    while (*ret_n && token[*ret_n - 1] == '\n')
        --*ret_n;
    return KAP_OK;
}

static enum kap_status send_in_cluster(struct call *c, json_t **ret, struct kap_error *err)
{
    const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
    KAP_AUTO_FREE char *token = kap_alloc(TOKEN_BYTES);
    if (!host || !port)
        return kap_fail(err, KAP_ENOTFOUND,
                        "in-cluster: KUBERNETES_SERVICE_HOST and _PORT are not set: is this no pod?");
    KAP_TRY(read_token(token, &c->token.n, err));
    c->token.p = token;
    c->tls.ca = KAP_STR(SERVICE_ACCOUNT_DIR "ca.crt");
    KAP_AUTO_FREE char *server = kap_asprintf("https://" KAP_HOST_FORMAT ":%s", KAP_HOST_ARG(kap_str(host)), port);
    return send_request(c, kap_str(server), ret, err);
}

enum kap_status kap_kubernetes_call(const struct kap_kubernetes *k, const char *path, struct kap_str patch,
                                    const _Atomic bool *cancel, json_t **ret, struct kap_error *err)
{
    struct call c = { .token = k->token, .path = path, .patch = patch, .cancel = cancel };
    kap_input_tls_init(&c.tls);
    if (k->in_cluster)
        return send_in_cluster(&c, ret, err);
    enum kap_status st = kap_fail(err, KAP_ENOTFOUND, "there are no api-servers");
    c.tls.ca = k->ca_path;
    for (size_t i = 0; st != KAP_OK && st != KAP_ETIMEOUT && i < k->api_servers.n && !(cancel && atomic_load(cancel));
         i++)
        st = send_request(&c, k->api_servers.v[i], ret, err);
    return st;
}
