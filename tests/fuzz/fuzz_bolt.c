/* BoltDB files: any bytes give what can be read of them, within their bounds and in a time that their size limits. */
#include "server/import/bolt.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct walk {
    struct kap_str all;
    int depth;
    size_t left; /* items that are still looked at: buckets may lead to each other */
};

static bool inside(struct kap_str all, struct kap_str s)
{
    return s.n == 0 || (s.p >= all.p && s.n <= all.n && (size_t)(s.p - all.p) <= all.n - s.n);
}

static bool look(void *ctx, const struct kap_bolt_item *item)
{
    struct walk *w = ctx;
    if (!inside(w->all, item->key) || (!item->is_bucket && !inside(w->all, item->value)))
        abort();
    if (w->left == 0)
        return false;
    w->left--;
    if (item->is_bucket && w->depth < 4) {
        w->depth++;
        (void)kap_bolt_each(&item->bucket, look, w, NULL);
        w->depth--;
    }
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct walk w = { .all = kap_strn((const char *)data, size), .left = 1000 };
    struct kap_bolt *db;
    struct kap_error err = { 0 };
    if (kap_bolt_open_bytes(w.all, &db, &err) != KAP_OK) {
        if (err.msg[0] == '\0')
            abort();
        return 0;
    }
    const struct kap_bolt_bucket root = kap_bolt_root(db);
    (void)kap_bolt_each(&root, look, &w, &err);
    kap_bolt_close(db);
    return 0;
}
