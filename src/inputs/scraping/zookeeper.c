/* Reads the registrations of services from ZooKeeper, for the [[nerve]] and [[serverset]] discovery of scrape targets,
 * and defines the options of these sections (see zookeeper.h). Each update opens a new session, and walks the tree
 * breadth-first. */
#include "inputs/scraping/zookeeper.h"

#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"

#include <time.h>
#define THREADED /* Makes the ZooKeeper library's header declare its synchronous API. */
#include <zookeeper/zookeeper.h>

enum { DATA_BYTES = 65536, PATHS_MAX = 100000 };

struct paths { /* The queue of paths to read. It owns the strings. */
    char **v;
    size_t n, cap;
};

static void add_path(struct paths *p, char *path)
{
    KAP_GROW(p->v, p->cap, p->n + 1);
    p->v[p->n++] = path;
}

/* Ignores the session's events, since its state is polled. */
static void on_event(zhandle_t *zh, int type, int state, const char *path, void *ctx)
{
}

/* Opens a session, and waits until it is connected. Returns NULL and sets `err` on failure, timeout or cancellation. */
static zhandle_t *open_session(const struct kap_zookeeper *z, const _Atomic bool *cancel, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf hosts = { 0 };
    for (size_t i = 0; i < z->servers.n; i++)
        kap_buf_addf(&hosts, "%s%.*s", i ? "," : "", KAP_STR_ARG(z->servers.v[i]));
    zoo_set_debug_level((ZooLogLevel)0);
    zhandle_t *zh = zookeeper_init(hosts.n ? hosts.p : "", on_event, (int)(z->timeout_ns / KAP_MS), NULL, NULL, 0);
    for (int64_t waited_ns = 0; zh && waited_ns < z->timeout_ns && !atomic_load(cancel); waited_ns += 10 * KAP_MS) {
        if (zoo_state(zh) == ZOO_CONNECTED_STATE)
            return zh;
        kap_sleep(10 * KAP_MS);
    }
    if (zh)
        zookeeper_close(zh);
    kap_fail(err, KAP_EIO, "no ZooKeeper answers at %s", hosts.n ? hosts.p : "(no servers)");
    return NULL;
}

/* Reads one node, passes its content to `add` if that is a JSON object, and appends the paths of its children to
 * `more`. */
static enum kap_status read_node(zhandle_t *zh, const char *path, struct paths *more,
                                 void (*add)(const json_t *member, struct kap_found *ret), struct kap_found *ret,
                                 struct kap_error *err)
{
    struct String_vector children = { 0 };
    KAP_AUTO_FREE char *data = kap_alloc(DATA_BYTES);
    int n = DATA_BYTES;
    int code = zoo_get(zh, path, 0, data, &n, NULL);
    if (code == ZOK)
        code = zoo_get_children(zh, path, 0, &children);
    if (code == ZNONODE)
        return KAP_OK; /* The node does not exist, or has just been deleted. */
    if (code != ZOK)
        return kap_fail(err, KAP_EIO, "%s: %s", path, zerror(code));
    json_t *registration = json_loadb(data, (size_t)KAP_MAX(n, 0), 0, NULL);
    if (json_is_object(registration))
        add(registration, ret);
    json_decref(registration);
    for (int i = 0; i < children.count && more->n < PATHS_MAX; i++)
        add_path(more, kap_asprintf("%s/%s", strcmp(path, "/") == 0 ? "" : path, children.data[i]));
    deallocate_String_vector(&children);
    return KAP_OK;
}

enum kap_status kap_zookeeper_find_targets(const struct kap_zookeeper *z, const _Atomic bool *cancel,
                                           void (*add)(const json_t *member, struct kap_found *ret),
                                           struct kap_found *ret, struct kap_error *err)
{
    zhandle_t *zh = open_session(z, cancel, err);
    struct paths paths = { 0 };
    enum kap_status st = zh ? KAP_OK : KAP_EIO;
    for (size_t i = 0; i < z->paths.n; i++)
        add_path(&paths, kap_strndup(z->paths.v[i].p, z->paths.v[i].n));
    for (size_t i = 0; i < paths.n; i++) {
        if (st == KAP_OK && !atomic_load(cancel))
            st = read_node(zh, paths.v[i], &paths, add, ret, err);
        kap_free(paths.v[i]);
    }
    kap_free((void *)paths.v);
    if (zh)
        zookeeper_close(zh);
    return st;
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
