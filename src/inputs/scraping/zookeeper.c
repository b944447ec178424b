/* Reads the registrations of services from ZooKeeper, for the [[nerve]] and [[serverset]] discovery of scrape targets,
 * and defines the options of these sections (see zookeeper.h). Each update opens a new session, and walks the tree
 * breadth-first. */
#include "inputs/scraping/zookeeper.h"

#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "inputs/scraping/zookeeper_client.h"

enum { PATHS_MAX = 100000 };

/* The state of one update. */
struct walk {
    /* The queue of paths, which owns the strings. The path at the index `current` is being read. */
    char **paths;
    size_t npaths, cap, current;
    void (*add)(const json_t *member, struct kap_found *ret);
    struct kap_found *found;
};

static void add_path(struct walk *w, char *path)
{
    KAP_GROW(w->paths, w->cap, w->npaths + 1);
    w->paths[w->npaths++] = path;
}

static void add_child(void *ctx, struct kap_str name)
{
    struct walk *w = ctx;
    const char *parent = w->paths[w->current];
    if (w->npaths < PATHS_MAX)
        add_path(w, kap_asprintf("%s/%.*s", strcmp(parent, "/") == 0 ? "" : parent, KAP_STR_ARG(name)));
}

/* Adds the target that a node's data describe, if they are a JSON object. */
static void add_registration(void *ctx, struct kap_str data)
{
    const struct walk *w = ctx;
    json_t *registration = kap_json_load_leniently(data, 0, NULL);
    if (json_is_object(registration))
        w->add(registration, w->found);
    json_decref(registration);
}

/* Opens the session at the first server that responds, of a list with commas. The servers share the time limit. */
static enum kap_status open_session(struct kap_zookeeper_session *session, struct kap_str servers,
                                    struct kap_error *err)
{
    int64_t nservers = 1;
    for (size_t i = 0; i < servers.n; i++)
        nservers += servers.p[i] == ',';
    for (struct kap_str rest = servers; rest.n && !*session->cancel;) {
        const struct kap_str server = kap_str_trim(kap_str_item(&rest));
        KAP_AUTO_FREE char *address = kap_strndup(server.p, server.n);
        if (kap_zookeeper_open(session, address, KAP_MAX(session->timeout_ns / nservers, KAP_MS), NULL) == KAP_OK)
            return KAP_OK;
    }
    if (servers.n == 0)
        servers = KAP_STR("(no servers)");
    return kap_fail(err, KAP_EIO, "no ZooKeeper answers at %.*s", KAP_STR_ARG(servers));
}

static enum kap_status read_nodes(struct kap_zookeeper_session *session, struct walk *w, struct kap_error *err)
{
    for (; w->current < w->npaths && !*session->cancel; w->current++) {
        const char *path = w->paths[w->current];
        struct kap_error cause;
        if (kap_zookeeper_read(session, KAP_ZOOKEEPER_GET_DATA, path, add_registration, w, &cause) != KAP_OK ||
            kap_zookeeper_read(session, KAP_ZOOKEEPER_GET_CHILDREN, path, add_child, w, &cause) != KAP_OK)
            return kap_fail(err, KAP_EIO, "%s: %s", path, cause.msg);
    }
    return KAP_OK;
}

enum kap_status kap_zookeeper_find_targets(const struct kap_zookeeper *z, const _Atomic bool *cancel,
                                           void (*add)(const json_t *member, struct kap_found *ret),
                                           struct kap_found *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf joined = { 0 };
    for (size_t i = 0; i < z->servers.n; i++)
        kap_buf_addf(&joined, "%s%.*s", i ? "," : "", KAP_STR_ARG(z->servers.v[i]));
    /* As in ZooKeeper's own clients, the last server may be followed by the root of all paths: "host:2181/site". */
    const char *servers = kap_buf_str(&joined).p, *root = strchrnul(servers, '/');
    struct walk w = { .add = add, .found = ret };
    for (size_t i = 0; i < z->paths.n; i++) {
        char *path = kap_asprintf("%s%.*s", strcmp(root, "/") == 0 ? "" : root, KAP_STR_ARG(z->paths.v[i]));
        for (size_t n = strlen(path); n > 1 && path[n - 1] == '/';)
            path[--n] = '\0';
        add_path(&w, path);
    }
    struct kap_zookeeper_session session = { .timeout_ns = z->timeout_ns, .cancel = cancel };
    enum kap_status status = open_session(&session, kap_strn(servers, (size_t)(root - servers)), err);
    if (status == KAP_OK)
        status = read_nodes(&session, &w, err);
    kap_zookeeper_close(&session);
    for (size_t i = 0; i < w.npaths; i++)
        kap_free(w.paths[i]);
    kap_free((void *)w.paths);
    return status;
}

/* --- The configuration section --- */

void kap_zookeeper_init(void *config)
{
    *(struct kap_zookeeper *)config = (struct kap_zookeeper){ .head = { .id = KAP_STR(""), .refresh_ns = 30 * KAP_S },
                                                              .timeout_ns = 10 * KAP_S };
}

enum kap_status kap_zookeeper_check(const struct kap_zookeeper *z, const char *kind, struct kap_error *err)
{
    KAP_TRY(kap_discovery_check_id(kind, &z->head, err));
    for (size_t i = 0; i < z->paths.n; i++)
        if (!kap_str_has_prefix(z->paths.v[i], KAP_STR("/")))
            return kap_fail(err, KAP_EINVAL, "%s paths must begin with '/': %.*s", kind, KAP_STR_ARG(z->paths.v[i]));
    return KAP_OK;
}

const struct kap_prop kap_zookeeper_props[] = {
    KAP_DISCOVERY_PROPS(struct kap_zookeeper),
    KAP_PROP_AT(STRINGS, struct kap_zookeeper, servers, NULL, "servers", "Addresses of ZooKeeper: \"host:2181\"."),
    KAP_PROP_AT(STRINGS, struct kap_zookeeper, paths, NULL, "paths", "Paths of the members: \"/services/web\"."),
    KAP_PROP_AT(DURATION, struct kap_zookeeper, timeout_ns, NULL, "timeout", "Time limit of a response."),
    { .kind = KAP_PROP_END },
};
