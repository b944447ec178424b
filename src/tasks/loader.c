#include "tasks/loader.h"

#include "base/actor.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

struct kap_loader {
    struct kap_loader_options options;
    pthread_t thread;
    kap_mutex lock;
    pthread_cond_t wanted;
    bool wants_run, is_start, ending;
};

size_t kap_loader_run(const struct kap_load_options *options)
{
    const struct kap_actor actor = { KAP_STR("(load directory)"), KAP_STR(""), .is_configuration = true };
    struct kap_load_counts counts = { 0 };
    struct kap_error err;
    kap_actor_set(&actor);
    if (kap_load(options, &counts, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "load", "the load directory cannot be used", kap_kv_s("err", err.msg));
    else
        kap_log(counts.failed ? KAP_LOG_WARN : KAP_LOG_INFO, "load", "load directory read",
                kap_kv_s("dir", options->dir), kap_kv_i("loaded", (int64_t)counts.loaded),
                kap_kv_i("unchanged", (int64_t)counts.unchanged), kap_kv_i("removed", (int64_t)counts.removed),
                kap_kv_i("failed", (int64_t)counts.failed));
    kap_actor_set(NULL);
    return counts.failed;
}

static void *loader_main(void *arg)
{
    struct kap_loader *l = arg;
    kap_lock(&l->lock);
    while (!l->ending) {
        if (!l->wants_run || !l->options.may_run(l->options.ctx)) {
            kap_cond_wait(&l->wanted, &l->lock);
            continue;
        }
        const bool is_start = l->is_start;
        l->wants_run = l->is_start = false;
        kap_unlock(&l->lock);
        l->options.run(l->options.ctx, is_start);
        kap_lock(&l->lock);
    }
    kap_unlock(&l->lock);
    return NULL;
}

enum kap_status kap_loader_new(const struct kap_loader_options *options, struct kap_loader **ret, struct kap_error *err)
{
    struct kap_loader *l = KAP_NEW(struct kap_loader);
    l->options = *options;
    l->wants_run = l->is_start = true;
    kap_mutex_init(&l->lock, "tasks/loader");
    pthread_cond_init(&l->wanted, NULL);
    if (kap_thread_start(&l->thread, "loader", loader_main, l) != 0) {
        kap_free(l);
        return kap_fail(err, KAP_EINTERNAL, "cannot start the thread of the load directory");
    }
    *ret = l;
    return KAP_OK;
}

void kap_loader_again(struct kap_loader *l, bool is_start)
{
    kap_lock(&l->lock);
    l->wants_run = true;
    l->is_start = l->is_start || is_start;
    pthread_cond_signal(&l->wanted);
    kap_unlock(&l->lock);
}

void kap_loader_free(struct kap_loader *l)
{
    if (l == NULL)
        return;
    kap_lock(&l->lock);
    l->ending = true;
    pthread_cond_signal(&l->wanted);
    kap_unlock(&l->lock);
    kap_thread_join(l->thread);
    kap_mutex_destroy(&l->lock);
    pthread_cond_destroy(&l->wanted);
    kap_free(l);
}
