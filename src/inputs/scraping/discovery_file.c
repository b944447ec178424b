/* Discovers scrape targets in files, and defines the [[file-discovery]] section of the configuration (see discovery.h
 * for the interface). The files have Prometheus' format, in JSON or YAML, which is a list of groups:
 *     [{"targets": ["host:port"], "labels": {"name": "value"}}] */
#include "inputs/scraping/discovery.h"

#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/time/duration.h"

#include <glob.h>
#include <sys/stat.h>

/* One [[file-discovery]] section. `files` are glob patterns. */
struct discovery {
    struct kap_discovery head;
    struct kap_strings files;
};

/* Adds the targets of one group, each with the group's labels. */
static enum kap_status add_group(struct kap_found *ret, const json_t *group, struct kap_error *err)
{
    const json_t *targets = json_object_get(group, "targets");
    json_t *labels = json_object_get(group, "labels"), *value;
    if (!json_is_array(targets) || (labels && !json_is_object(labels) && !json_is_null(labels)))
        return kap_fail(err, KAP_EINVAL, "not a list of {\"targets\": [..], \"labels\": {..}}");
    struct kap_reading_tag *tags = KAP_ARRAY(struct kap_reading_tag, json_object_size(labels) + 1);
    const char *key;
    size_t n = 0;
    json_object_foreach(labels, key, value)
    {
        if (json_is_string(value))
            tags[n++] = (struct kap_reading_tag){ kap_str(key), kap_str(json_string_value(value)) };
    }
    for (size_t i = 0; i < json_array_size(targets); i++) {
        const char *address = json_string_value(json_array_get(targets, i));
        kap_found_add(ret, kap_str(address ? address : ""), tags, n);
    }
    kap_free(tags);
    return KAP_OK;
}

/* Makes the YAML reader keep every value as a string, even an address or a label that looks like a number. */
static bool is_text(const char *key)
{
    return true;
}

/* Adds all targets of a file, or none if it has an error, since it may be half written. */
static enum kap_status add_file(struct kap_found *ret, const char *path, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *tree;
    const size_t before = ret->n;
    KAP_TRY(kap_text_read_file(path, KAP_YAML_BYTES, &text, err));
    if (kap_yaml_read(kap_buf_str(&text), is_text, &tree, err) != KAP_OK)
        return kap_wrap(err, "%s", path);
    enum kap_status st = json_is_array(tree) ? KAP_OK : kap_fail(err, KAP_EINVAL, "not a list of targets");
    for (size_t i = 0; st == KAP_OK && i < json_array_size(tree); i++)
        st = add_group(ret, json_array_get(tree, i), err);
    json_decref(tree);
    if (st == KAP_OK)
        return KAP_OK;
    ret->n = before;
    return kap_wrap(err, "%s", path);
}

/* Calls `fn` for each file that matches one of the configured patterns. */
static void for_each_file(const struct discovery *d, void (*fn)(void *ctx, const char *path), void *ctx)
{
    for (size_t i = 0; i < d->files.n; i++) {
        glob_t found;
        const size_t n = glob(d->files.v[i].p, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
        for (size_t k = 0; k < n; k++)
            fn(ctx, found.gl_pathv[k]);
        globfree(&found);
    }
}

/* The state of one update of the targets. */
struct lookup {
    struct kap_found *found;
    struct kap_error *err;
    enum kap_status status;
};

/* Adds the targets of a file or, if it cannot be read, the targets that it had before. */
static void add_file_or_previous(void *ctx, const char *path)
{
    struct lookup *l = ctx;
    l->found->source = kap_str(path);
    const enum kap_status st = add_file(l->found, path, l->err);
    if (st == KAP_OK)
        return;
    kap_found_keep_previous(l->found);
    l->status = st;
}

/* Reads all files. An invalid one makes the update fail, but does not affect the targets of the others. */
static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    struct lookup l = { ret, err, KAP_OK };
    for_each_file(config, add_file_or_previous, &l);
    ret->is_usable_on_error = true;
    return l.status;
}

static void hash_file_status(void *ctx, const char *path)
{
    struct stat st = { 0 };
    (void)stat(path, &st);
    const int64_t facts[] = { (int64_t)st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec };
    kap_hash_add(ctx, kap_str(path));
    kap_hash_add(ctx, kap_strn((const char *)facts, sizeof facts));
}

/* Returns a hash of the names, inodes, sizes and modification times of all files. */
static uint64_t get_fingerprint(const void *config)
{
    struct kap_hash *h = kap_hash_new();
    for_each_file(config, hash_file_status, h);
    return kap_hash_end(h);
}

static void set_defaults(void *config)
{
    *(struct discovery *)config = (struct discovery){ .head = { .id = KAP_STR(""), .refresh_ns = 5 * KAP_MINUTE } };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    return kap_discovery_check_id("file-discovery", config, err);
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_PATH(STRINGS, struct discovery, files, "files", "JSON or YAML files with targets. Patterns are allowed."),
    KAP_REFRESH_PROP(struct discovery),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_file = { .section = { .name = "file-discovery",
                                                                 .doc = "Targets of scrapers, from files as Prometheus "
                                                                        "has them.",
                                                                 .size = sizeof(struct discovery),
                                                                 .init = set_defaults,
                                                                 .props = props,
                                                                 .is_repeatable = true,
                                                                 .element_key = "id",
                                                                 .is_overridable = true,
                                                                 .check = check_section },
                                                    .find_targets = find_targets,
                                                    .get_fingerprint = get_fingerprint };
