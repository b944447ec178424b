/* Decides whether another server may add this one to its cluster, and so gets all its definitions and keys. A server
 * with an admin or a shared secret always needs a proof. Any other also accepts these callers:
 * - Anybody, while it has no definitions and has started within the last hour, as in the clustering guide.
 * - A member of its former cluster, known by its key. The file DATA_DIR/former-members has their fingerprints.
 * - A server of the same owner on this machine (base/network/socket_owner.h).
 * - A server that has a certificate of [rpc] tls-ca.
 *
 * cluster_impl.h documents the exported functions, which run on the control loop. */
#include "cluster/membership/cluster_impl.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "net/rpc/tls.h"

#include <unistd.h>

#define FIRST_HOUR_NS KAP_HOUR

static char *make_file_path(const struct kap_cluster *c)
{
    return kap_asprintf("%s/former-members", c->opts.data_dir);
}

/* Appends the line that stands for a key in the file. */
static void add_line(struct kap_str key, struct kap_buf *out)
{
    char fingerprint[KAP_FINGERPRINT_BYTES];
    kap_key_fingerprint(key, fingerprint);
    kap_buf_addf(out, "%s\n", fingerprint);
}

/* If the file cannot be written, adding this server again needs a join token. */
void kap_cluster_remember_members(const struct kap_cluster *c)
{
    KAP_AUTO_FREE char *path = make_file_path(c);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 1; i < kap_members_count(c->members); i++)
        if (kap_members_at(c->members, i)->key.n)
            add_line(kap_members_at(c->members, i)->key, &text);
    if (text.n)
        (void)kap_file_replace(path, kap_buf_str(&text), NULL);
    else
        (void)unlink(path);
}

static bool is_former_member(const struct kap_cluster *c, struct kap_str key)
{
    KAP_AUTO_FREE char *path = make_file_path(c);
    KAP_AUTO_BUF struct kap_buf text = { 0 }, line = { 0 };
    if (key.n == 0 || kap_data_read_file(path, KAP_MEMBERS_MAX * KAP_FINGERPRINT_BYTES, &text, NULL) != KAP_OK)
        return false;
    add_line(key, &line);
    return text.n && memmem(text.p, text.n, line.p, line.n);
}

static bool is_new_and_empty(const struct kap_cluster *c)
{
    return kap_clock_mono(c->opts.clock) - c->created_ns < FIRST_HOUR_NS && !kap_cluster_has_definitions(c);
}

bool kap_cluster_permits_add(void *cluster, const struct kap_join_parties *join, struct kap_str proof, uint64_t call)
{
    const struct kap_cluster *c = cluster;
    const struct kap_config_cluster *settings = kap_config_section(c->opts.config, "cluster");
    const struct kap_config_rpc *rpc = kap_config_section(c->opts.config, "rpc");
    if (kap_join_tokens_redeem(c->join_tokens, join, proof))
        return true;
    if (c->io.has_admin(c->io.ctx) || settings->shared_secret.n)
        return false;
    return rpc->tls_ca.n || is_new_and_empty(c) || is_former_member(c, join->adder_key) ||
           kap_rpc_net_is_caller_owner(c->rpc, call);
}
