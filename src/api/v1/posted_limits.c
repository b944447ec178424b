/* Implements posted_limits.h. */
#include "api/v1/posted_limits.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

#include <inttypes.h>

/* The limits of an alert's labels or annotations. `bytes` is for all of them, with their names. */
struct pair_limits {
    size_t count, bytes, value_bytes;
};

static const struct pair_limits label_limits = { 1000, 128 << 10, SIZE_MAX };
static const struct pair_limits annotation_limits = { 1000, 1 << 20, SIZE_MAX };
static const struct pair_limits short_annotation_limits = { 100, 16 << 10, KAP_SHORT_TEXT_BYTES };
enum { MAX_URL_BYTES = 256 << 10 };

#define CUT_MARK " [cut]"
/* The label that keeps two alerts apart which differ only in what was cut. */
#define HASH_LABEL "cut_labels"

struct pair {
    struct kap_str name, value;
    bool is_used;
};

static int compare_sizes(const void *a, const void *b)
{
    const struct pair *x = a, *y = b;
    const size_t x_bytes = x->name.n + x->value.n, y_bytes = y->name.n + y->value.n;
    return x_bytes != y_bytes ? (x_bytes > y_bytes ? 1 : -1) : kap_str_cmp(x->name, y->name);
}

static int compare_importance(const void *a, const void *b)
{
    const struct pair *x = a, *y = b;
    return x->is_used != y->is_used ? y->is_used - x->is_used : compare_sizes(a, b);
}

static bool fits_limits(json_t *pairs, const struct pair_limits *limits)
{
    size_t bytes = 0;
    for (void *it = json_object_iter(pairs); it; it = json_object_iter_next(pairs, it)) {
        const size_t value_bytes = json_string_length(json_object_iter_value(it));
        if (value_bytes > limits->value_bytes)
            return false;
        bytes += strlen(json_object_iter_key(it)) + value_bytes;
    }
    return json_object_size(pairs) <= limits->count && bytes <= limits->bytes;
}

/* Returns a new JSON string with at most `bytes` of the text, and a mark after them if that is not all. */
static json_t *cut_text(struct kap_str text, size_t bytes)
{
    KAP_AUTO_BUF struct kap_buf cut = { 0 };
    kap_buf_add(&cut, kap_utf8_cut(text, bytes));
    if (text.n > bytes)
        kap_buf_adds(&cut, CUT_MARK);
    return kap_json_tree_str(kap_buf_str(&cut));
}

/* Returns a new object with the used pairs and the shortest others. The short ones stay whole, and the long ones share
 * the bytes that are left. The result does not depend on the order of the pairs. */
static json_t *cut_pairs(json_t *pairs, const struct pair_limits *limits, struct kap_used_labels *used)
{
    KAP_AUTO_FREE struct pair *v = KAP_ARRAY(struct pair, json_object_size(pairs) + 1);
    size_t n = 0, left_bytes = limits->bytes;
    for (void *it = json_object_iter(pairs); it; it = json_object_iter_next(pairs, it)) {
        const struct kap_str name = kap_str(json_object_iter_key(it));
        v[n++] = (struct pair){ name, kap_json_text(json_object_iter_value(it)), kap_used_labels_have(used, name) };
    }
    qsort(v, n, sizeof *v, compare_importance);
    n = KAP_MIN(n, limits->count);
    qsort(v, n, sizeof *v, compare_sizes);
    json_t *kept = json_object();
    for (size_t i = 0; i < n; i++) {
        const size_t share = left_bytes / (n - i);
        if (v[i].name.n >= share)
            continue;
        const size_t value_bytes = KAP_MIN(KAP_MIN(v[i].value.n, limits->value_bytes), share - v[i].name.n);
        json_object_set_new(kept, v[i].name.p, cut_text(v[i].value, value_bytes));
        left_bytes -= v[i].name.n + value_bytes;
    }
    return kept;
}

/* Returns a hash of all labels that does not depend on their order. */
static uint64_t hash_labels(json_t *labels)
{
    char *text = json_dumps(labels, JSON_COMPACT | JSON_SORT_KEYS);
    const uint64_t hash = kap_str_hash(kap_str(text));
    free(text);
    return hash;
}

bool kap_posted_alert_cut(json_t *alert, bool is_memory_short, struct kap_used_labels *used)
{
    json_t *labels = json_object_get(alert, "labels"), *annotations = json_object_get(alert, "annotations");
    const struct pair_limits *limits = is_memory_short ? &short_annotation_limits : &annotation_limits;
    const bool cuts_labels = !fits_limits(labels, &label_limits), cuts_annotations = !fits_limits(annotations, limits);
    const bool drops_url = kap_json_get_str(alert, "generatorURL").n > KAP_MIN(limits->bytes, (size_t)MAX_URL_BYTES);
    if (cuts_labels) {
        json_t *kept = cut_pairs(labels, &label_limits, used);
        json_object_set_new(kept, HASH_LABEL, json_sprintf("%016" PRIx64, hash_labels(labels)));
        json_object_set_new(alert, "labels", kept);
    }
    if (cuts_annotations)
        json_object_set_new(alert, "annotations", cut_pairs(annotations, limits, used));
    if (drops_url) /* A part of a URL is of no use. */
        json_object_del(alert, "generatorURL");
    return cuts_labels || cuts_annotations || drops_url;
}
