/* Implements sideload_source.h: reads a folder of JSON and YAML files, or a URL, into maps of values by path. Each
 * value is kept both with its parsed type and as it was written, because a tag needs the original spelling of a number
 * such as 0100. */
#include "stream/nodes/sideload/sideload_source.h"

#include <ctype.h>
#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alerts/notify/httppost.h"
#include "base/containers/map.h"
#include "base/encoding/json.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/text/text.h"
#include "stream/runtime/util.h"

/* Limits for a folder: the size of a file, the number of files, and the depth of subfolders. */
#define FILE_BYTES_MAX (16 * 1024 * 1024)
#define FILES_MAX 100000
#define DEPTH_MAX 32

/* The value of one key: with its parsed type, and with a number or boolean as the text that was written. */
struct entry {
    struct kap_value typed, text;
};

/* All values of a source. */
struct values {
    /* Owns the entries and their strings. */
    struct kap_arena *arena;
    /* Maps each path to a struct kap_map of struct entry by key. */
    struct kap_map *files;
    /* Only while loading: the `files` of the previous load, or NULL. */
    const struct kap_map *previous;
    /* The sum of the hashes of all entries. */
    uint64_t hash;
};

struct kap_sideload_source {
    _Atomic unsigned refs;
    /* The function with which the source was loaded. Task tests have their own. */
    __typeof__(((struct kap_services *)0)->http) http;
    /* Hash of the folder or URL and the credentials; little-endian, as members exchange it. */
    uint64_t key;
    /* The folder of a file source. If it is NULL, `url` is set instead. */
    char *dir;
    char *url;
    /* The complete Authorization header for the URL, or NULL. */
    char *authorization;
    struct values values;
};

static void values_done(struct values *v)
{
    void *file;
    for (size_t i = 0; v->files && kap_map_next(v->files, &i, NULL, &file);)
        kap_map_free(file);
    kap_map_free(v->files);
    kap_arena_free(v->arena);
    *v = (struct values){ 0 };
}

static struct values values_new(void)
{
    return (struct values){ .arena = kap_arena_new(), .files = kap_map_new() };
}

/* Converts a JSON scalar, and copies a string into the arena. Null, arrays and objects become KAP_MISSING. */
static struct kap_value convert_json_value(struct kap_arena *arena, const json_t *j)
{
    if (json_is_integer(j))
        return kap_value_i(json_integer_value(j));
    if (json_is_real(j))
        return kap_value_f(json_real_value(j));
    if (json_is_boolean(j))
        return kap_value_b(json_is_true(j));
    if (json_is_string(j))
        return kap_value_s(kap_arena_str(arena, kap_strn(json_string_value(j), json_string_length(j))));
    return (struct kap_value){ .type = KAP_MISSING };
}

/* Returns the hash of an entry with its place. Folders that begin with ".." do not count: Kubernetes keeps the files of
 * a ConfigMap in one whose name differs between pods, and links to them. */
static uint64_t hash_entry(struct kap_str path, const char *key, const struct entry *e)
{
    if (kap_str_has_prefix(path, KAP_STR("..")) || memmem(path.p, path.n, "/..", 3))
        return 0;
    const uint64_t parts[] = { htole64(kap_str_hash(path)), htole64(kap_str_hash(kap_str(key))), htole64(e->typed.type),
                               htole64(e->text.type == KAP_STRING ? kap_str_hash(e->text.s) : 0) };
    return kap_str_hash(kap_strn((const char *)parts, sizeof parts));
}

/* Stores the members of `object` as the values of `path`. `texts` is the same object with its numbers and booleans as
 * strings. */
static void put_object(struct values *v, struct kap_str path, json_t *object, const json_t *texts)
{
    struct kap_map *file = kap_map_new();
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value)
    {
        struct entry *e = KAP_ARENA_NEW(v->arena, struct entry);
        e->typed = e->text = convert_json_value(v->arena, value);
        if (json_is_number(value) || json_is_boolean(value))
            e->text = convert_json_value(v->arena, json_object_get(texts, key));
        kap_map_put(file, kap_str(key), e);
        v->hash += hash_entry(path, key, e);
    }
    kap_map_free(kap_map_put(v->files, path, file));
}

/* Appends valid JSON to `out`, with quotes around its numbers, booleans and nulls. */
static void quote_scalars(struct kap_str json, struct kap_buf *out)
{
    bool in_string = false, in_scalar = false;
    for (size_t i = 0; i < json.n; i++) {
        const char c = json.p[i];
        const bool is_scalar = !in_string && (isalnum((unsigned char)c) || c == '+' || c == '-' || c == '.');
        if (is_scalar != in_scalar)
            kap_buf_addc(out, '"');
        in_scalar = is_scalar;
        kap_buf_addc(out, c);
        if (c == '\\' && i + 1 < json.n)
            kap_buf_addc(out, json.p[++i]);
        in_string ^= c == '"';
    }
}

/* Makes kap_yaml_read() keep the values of all keys as text. */
static bool is_any_key(const char *key)
{
    return true;
}

/* Parses a document twice, because the parsers do not keep the spelling of numbers: into `*typed` as usual, and into
 * `*texts` with all scalars as strings. The caller releases both trees, also after a failure. */
static enum kap_status read_trees(struct kap_str text, bool is_yaml, json_t **typed, json_t **texts,
                                  struct kap_error *err)
{
    const enum kap_status status = kap_json_read(text, typed, err);
    if (status != KAP_OK && is_yaml) {
        KAP_TRY(kap_yaml_read(text, NULL, typed, err));
        return kap_yaml_read(text, is_any_key, texts, err);
    }
    if (status != KAP_OK || !json_is_object(*typed))
        return status;
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    quote_scalars(text, &quoted);
    return kap_json_read(kap_buf_str(&quoted), texts, err);
}

/* Parses the text of a file, and stores its values under `path`. An empty YAML file is valid and has no values. Nested
 * objects and arrays are stored as missing values, as a point cannot carry them. */
static enum kap_status parse_file(struct values *v, struct kap_str path, bool is_yaml, struct kap_buf *text,
                                  struct kap_error *err)
{
    json_t *doc = NULL, *texts = NULL;
    enum kap_status status = kap_text_decode(text, err);
    if (status == KAP_OK)
        status = read_trees(kap_buf_str(text), is_yaml, &doc, &texts, err);
    if ((is_yaml && status == KAP_ENOTFOUND) || (status == KAP_OK && is_yaml && json_is_null(doc))) {
        json_decref(doc);
        doc = json_object();
        status = KAP_OK;
    }
    if (status == KAP_OK && !json_is_object(doc))
        status = kap_fail(err, KAP_EINVAL, "not an object");
    if (status == KAP_OK)
        put_object(v, path, doc, texts);
    json_decref(texts);
    json_decref(doc);
    return status == KAP_OK
               ? KAP_OK
               : kap_wrap(err, "failed to unmarshal %s values \"%.*s\"", is_yaml ? "yaml" : "json", KAP_STR_ARG(path));
}

/* Appends the rest of the file to `text`. Fails if the file is too large. */
static enum kap_status read_file(int fd, const char *path, struct kap_buf *text, struct kap_error *err)
{
    for (;;) {
        if (text->n > FILE_BYTES_MAX)
            return kap_fail(err, KAP_ELIMIT, "values file \"%s\" is larger than %d bytes", path, FILE_BYTES_MAX);
        const ssize_t got = read(fd, kap_buf_reserve(text, 65536), 65536);
        if (got < 0)
            return kap_fail(err, KAP_EIO, "failed to read values file \"%s\": %s", path, strerror(errno));
        if (got == 0)
            return KAP_OK;
        text->n += (size_t)got;
    }
}

/* Loads the file `name` in the open folder `dir`, and stores its values under the path `rel`. Files that are neither
 * JSON nor YAML are skipped. */
static enum kap_status load_file(struct values *v, int dir, const char *name, const char *rel, struct kap_error *err)
{
    const struct kap_str path = kap_str(rel);
    const bool is_yaml = kap_str_has_extension(path, ".yml") || kap_str_has_extension(path, ".yaml");
    if (!is_yaml && !kap_str_has_extension(path, ".json"))
        return KAP_OK;
    if (kap_map_len(v->files) >= FILES_MAX)
        return kap_fail(err, KAP_ELIMIT, "more than %d values files", FILES_MAX);
    const int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "failed to open values file \"%s\": %s", rel, strerror(errno));
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    enum kap_status status = read_file(fd, rel, &text, err);
    close(fd);
    if (status == KAP_OK)
        status = parse_file(v, path, is_yaml, &text, err);
    return status;
}

/* Decides whether a file or folder that cannot be read fails the load. It does only if it still exists and had values
 * in the previous load, so that a folder such as lost+found does no harm. `error` is the errno. */
static enum kap_status check_unreadable(const struct values *v, const char *rel, int error, struct kap_error *err)
{
    const struct kap_str prefix = kap_str(rel);
    struct kap_str path;
    void *file;
    for (size_t i = 0; error != ENOENT && v->previous && kap_map_next(v->previous, &i, &path, &file);)
        if (kap_str_has_prefix(path, prefix) && (path.n == prefix.n || path.p[prefix.n] == '/'))
            return kap_fail(err, KAP_EIO, "cannot read \"%s\": %s", rel, strerror(error));
    return KAP_OK;
}

/* A folder that is being loaded. */
struct folder {
    /* NULL for the source itself. */
    const struct folder *parent;
    dev_t device;
    ino_t inode;
    int depth;
    /* A link has led back to a folder above. Such a path is endless, so it is cut at DEPTH_MAX without an error. */
    bool is_in_loop;
};

static struct folder describe_subfolder(const struct folder *parent, const struct stat *st)
{
    struct folder sub = { parent, st->st_dev, st->st_ino, parent->depth + 1, parent->is_in_loop };
    for (const struct folder *above = parent; above; above = above->parent)
        sub.is_in_loop |= above->device == sub.device && above->inode == sub.inode;
    return sub;
}

/* Loads a folder and its subfolders, and closes `fd`. `prefix` is the folder's path relative to the source. */
static enum kap_status load_dir(struct values *v, int fd, const char *prefix, const struct folder *folder,
                                struct kap_error *err)
{
    DIR *dir = fdopendir(fd); /* The stream takes ownership of `fd`. */
    enum kap_status status = KAP_OK;
    if (!dir) {
        close(fd);
        return kap_fail(err, KAP_EIO, "cannot list \"%s\": %s", prefix, strerror(errno));
    }
    for (struct dirent *e; status == KAP_OK && (e = readdir(dir));) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        KAP_AUTO_FREE char *rel = kap_asprintf("%s%s%s", prefix, *prefix ? "/" : "", e->d_name);
        struct stat st;
        if (fstatat(dirfd(dir), e->d_name, &st, 0) != 0) {
            status = check_unreadable(v, rel, errno, err);
        } else if (S_ISREG(st.st_mode)) {
            status = load_file(v, dirfd(dir), e->d_name, rel, err);
        } else if (S_ISDIR(st.st_mode)) {
            const struct folder below = describe_subfolder(folder, &st);
            if (below.depth <= DEPTH_MAX) {
                const int sub = openat(dirfd(dir), e->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
                status = sub >= 0 ? load_dir(v, sub, rel, &below, err) : check_unreadable(v, rel, errno, err);
            } else if (!below.is_in_loop) {
                status = kap_fail(err, KAP_ELIMIT, "the folder \"%s\" is more than %d deep", rel, DEPTH_MAX);
            }
        }
    }
    closedir(dir);
    return status;
}

static enum kap_status load_files(const struct kap_sideload_source *s, struct values *v, struct kap_error *err)
{
    const int fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct stat st = { 0 };
    if (fd >= 0)
        (void)fstat(fd, &st);
    if (fd < 0)
        (void)kap_fail(err, KAP_EIO, "lstat %s: %s", s->dir, strerror(errno));
    else if (load_dir(v, fd, "", &(struct folder){ .device = st.st_dev, .inode = st.st_ino }, err) == KAP_OK)
        return KAP_OK;
    return kap_wrap(err, "failed to update sideload cache for source file \"%s\"", s->dir);
}

/* Stores the values of a URL's response, which has an object for each path. Fails if the response has other values but
 * no such object, because it is then a message such as {"error": ".."}. */
static enum kap_status put_response(struct values *v, json_t *doc, const json_t *texts, struct kap_error *err)
{
    const char *path, *other = NULL;
    json_t *member;
    if (!json_is_object(doc))
        return kap_fail(err, KAP_EINVAL, "not an object");
    json_object_foreach(doc, path, member)
    {
        if (json_is_object(member))
            put_object(v, kap_str(path), member, json_object_get(texts, path));
        else if (!json_is_null(member))
            other = path;
    }
    return other && !kap_map_len(v->files) ? kap_fail(err, KAP_EINVAL, "\"%s\" is not an object", other) : KAP_OK;
}

/* Fetches the source's URL, and stores the values of the response in `v`. */
static enum kap_status load_url(const struct kap_sideload_source *s, void *ctx, struct values *v, struct kap_error *err)
{
    const char *const headers[] = { s->authorization, NULL };
    const struct kap_http_request req = { .method = "GET", .url = kap_str(s->url), .headers = headers };
    struct kap_http_reply reply = { 0 };
    s->http(ctx, &req, &reply, v->arena);
    if (reply.status == 0)
        return kap_fail(err, KAP_EIO, "%s", reply.error ? reply.error : "no response");
    if (reply.status / 100 != 2)
        return kap_fail(err, KAP_EIO, "status %d", reply.status);
    json_t *doc = NULL, *texts = NULL;
    enum kap_status status = read_trees(reply.body, false, &doc, &texts, err);
    if (status == KAP_OK)
        status = put_response(v, doc, texts, err);
    json_decref(doc);
    json_decref(texts);
    if (status != KAP_OK)
        return kap_wrap(err, "failed to unmarshal json values in response body");
    return KAP_OK;
}

/* Computes the key of a source whose location is set, and gives it an empty set of values. */
static void prepare_values(struct kap_sideload_source *s, const struct kap_services *services)
{
    s->http = services->http;
    s->key = htole64(kap_str_hash(kap_str(s->dir ? s->dir : s->url)) ^ kap_str_hash(kap_str(s->authorization)));
    s->values = values_new();
}

/* Loads the values of a source. `previous` has the files of the previous load, or is NULL. */
static enum kap_status load_values(struct kap_sideload_source *s, const struct kap_services *services,
                                   const struct kap_map *previous, struct kap_error *err)
{
    prepare_values(s, services);
    s->values.previous = previous;
    const enum kap_status status = s->dir ? load_files(s, &s->values, err)
                                          : load_url(s, services->ctx, &s->values, err);
    s->values.previous = NULL;
    return status;
}

/* Sets the folder, or the URL and its credentials, from the text of the script's source() property. */
static enum kap_status resolve_location(struct kap_sideload_source *s, const struct kap_services *services,
                                        struct kap_str source, struct kap_error *err)
{
    const struct kap_url url = kap_url_split(source);
    if (kap_str_is(url.scheme, "file")) {
        const struct kap_str path = kap_sideload_find_folder(source);
        if (!path.n || path.p[0] != '/')
            return kap_fail(err, KAP_EINVAL, "sideload source path must be absolute \"%.*s\"", KAP_STR_ARG(path));
        s->dir = kap_strndup(path.p, path.n);
        return KAP_OK;
    }
    if (kap_url_is_http(source)) {
        s->url = kap_strndup(source.p, source.n);
        return KAP_OK;
    }
    if (url.has_scheme)
        return kap_fail(err, KAP_EINVAL, "unsupported source scheme \"%.*s\", must be 'file', 'http', or 'https'",
                        KAP_STR_ARG(url.scheme));
    const struct kap_httppost_endpoint *e = services->httppost_endpoint(services->ctx, source);
    if (!e)
        return kap_fail(err, KAP_EINVAL, "Specified endpoint does not exist: %.*s", KAP_STR_ARG(source));
    s->url = kap_strndup(e->url.p, e->url.n);
    if (e->username.n && e->password.n) {
        KAP_AUTO_FREE char *value = kap_basic_auth(e->username, e->password);
        s->authorization = kap_asprintf("Authorization: %s", value);
    }
    return KAP_OK;
}

enum kap_status kap_sideload_source_new(const struct kap_services *services, struct kap_str source,
                                        struct kap_sideload_source **ret, struct kap_error *err)
{
    struct kap_sideload_source *s = KAP_NEW(struct kap_sideload_source);
    s->refs = 1;
    enum kap_status status = resolve_location(s, services, source, err);
    if (status == KAP_OK)
        status = load_values(s, services, NULL, err);
    if (status != KAP_OK && s->url) {
        KAP_AUTO_FREE char *cause = kap_strdup(err->msg);
        KAP_AUTO_BUF struct kap_buf url = { 0 };
        kap_url_add_public(&url, kap_str(s->url));
        (void)kap_fail(err, status, "Error fetching sideload data from %s :: %s", url.p, cause);
    }
    if (status == KAP_OK)
        *ret = s;
    else
        kap_sideload_source_unref(s);
    return status;
}

enum kap_status kap_sideload_source_read_again(const struct kap_sideload_source *old,
                                               const struct kap_services *services, struct kap_sideload_source **ret,
                                               struct kap_error *err)
{
    struct kap_sideload_source *s = KAP_NEW(struct kap_sideload_source);
    s->refs = 1;
    s->dir = old->dir ? kap_strdup(old->dir) : NULL;
    s->url = old->url ? kap_strdup(old->url) : NULL;
    s->authorization = old->authorization ? kap_strdup(old->authorization) : NULL;
    const enum kap_status status = load_values(s, services, old->values.files, err);
    if (status == KAP_OK)
        *ret = s;
    else
        kap_sideload_source_unref(s);
    return status;
}

bool kap_sideload_source_uses_services(const struct kap_sideload_source *s, const struct kap_services *services)
{
    return s->http == services->http;
}

struct kap_str kap_sideload_source_get_key(const struct kap_sideload_source *s)
{
    return kap_strn((const char *)&s->key, sizeof s->key);
}

struct kap_str kap_sideload_source_get_name(const struct kap_sideload_source *s)
{
    return s->dir ? kap_str(s->dir) : kap_url_find_public_address(kap_str(s->url));
}

struct kap_sideload_source *kap_sideload_source_ref(struct kap_sideload_source *s)
{
    s->refs++;
    return s;
}

void kap_sideload_source_unref(struct kap_sideload_source *s)
{
    if (!s || --s->refs)
        return;
    values_done(&s->values);
    kap_free(s->dir);
    kap_free(s->url);
    kap_free(s->authorization);
    kap_free(s);
}

const struct kap_value *kap_sideload_source_get(const struct kap_sideload_source *s, struct kap_str path,
                                                struct kap_str key, bool as_text)
{
    const struct kap_map *file = kap_map_get(s->values.files, path);
    const struct entry *e = file ? kap_map_get(file, key) : NULL;
    if (!e)
        return NULL;
    return as_text ? &e->text : &e->typed;
}

/* --- Comparing and exchanging folders between members --- */

struct kap_str kap_sideload_find_folder(struct kap_str location)
{
    const size_t prefix = strlen("file://");
    return kap_str_is(kap_url_split(location).scheme, "file") ? kap_strn(location.p + prefix, location.n - prefix)
                                                              : KAP_STR("");
}

uint64_t kap_sideload_source_get_hash(const struct kap_sideload_source *s)
{
    return s ? s->values.hash | 1 : 0;
}

static json_t *make_json_value(const struct kap_value *v)
{
    switch (v->type) {
    case KAP_INT: return json_integer(v->i);
    case KAP_FLOAT: return json_real(v->f);
    case KAP_BOOL: return json_boolean(v->b);
    case KAP_STRING: return json_stringn(v->s.n ? v->s.p : "", v->s.n);
    default: return json_null();
    }
}

/* Returns a new object with the values in the form of a URL's response, either typed or as they were written. */
static json_t *make_tree(const struct values *v, bool as_text)
{
    json_t *tree = json_object();
    struct kap_str path, key;
    void *file, *value;
    for (size_t i = 0; kap_map_next(v->files, &i, &path, &file);) {
        json_t *object = json_object();
        for (size_t k = 0; kap_map_next(file, &k, &key, &value);) {
            const struct entry *e = value;
            json_object_setn_new(object, key.p, key.n, make_json_value(as_text ? &e->text : &e->typed));
        }
        json_object_setn_new(tree, path.p, path.n, object);
    }
    return tree;
}

void kap_sideload_source_encode(const struct kap_sideload_source *s, struct kap_buf *out)
{
    json_auto_t *trees = json_pack("[o, o]", make_tree(&s->values, false), make_tree(&s->values, true));
    char *text = json_dumps(trees, JSON_COMPACT);
    kap_buf_add(out, kap_str(text));
    free(text);
}

enum kap_status kap_sideload_source_decode(const struct kap_services *services, struct kap_str location,
                                           struct kap_str encoded, struct kap_sideload_source **ret,
                                           struct kap_error *err)
{
    const struct kap_str folder = kap_sideload_find_folder(location);
    struct kap_sideload_source *s = KAP_NEW(struct kap_sideload_source);
    s->refs = 1;
    s->dir = kap_strndup(folder.p, folder.n);
    prepare_values(s, services);
    json_t *trees = json_loadb(encoded.p, encoded.n, JSON_ALLOW_NUL, NULL);
    const enum kap_status status = put_response(&s->values, json_array_get(trees, 0), json_array_get(trees, 1), err);
    json_decref(trees);
    if (status == KAP_OK)
        *ret = s;
    else
        kap_sideload_source_unref(s);
    return status;
}
