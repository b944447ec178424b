#include "stream/nodes/sideload_source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alerts/notify/httppost.h"
#include "base/json.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/url.h"
#include "base/yaml.h"
#include "stream/runtime/util.h"

#define FILE_BYTES_MAX (16 * 1024 * 1024)
#define FILES_MAX 100000
#define DEPTH_MAX 32

struct values { /* one complete load */
    struct kap_arena *arena;
    struct kap_map *files; /* path -> kap_map of key -> kap_value */
};

struct kap_sideload_source {
    const struct kap_services *services;
    char *dir; /* file sources; else NULL */
    char *url;
    char *authorization; /* a header line; NULL: none */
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

static void put(struct values *v, struct kap_map *file, struct kap_str key, struct kap_value value)
{
    struct kap_value *copy = KAP_ARENA_NEW(v->arena, struct kap_value);
    if (value.type == KAP_STRING)
        value.s = kap_arena_str(v->arena, value.s);
    *copy = value;
    kap_map_put(file, key, copy);
}

static struct kap_value json_value(const json_t *j)
{
    if (json_is_integer(j))
        return kap_value_i(json_integer_value(j));
    if (json_is_real(j))
        return kap_value_f(json_real_value(j));
    if (json_is_boolean(j))
        return kap_value_b(json_is_true(j));
    if (json_is_string(j))
        return kap_value_s(kap_strn(json_string_value(j), json_string_length(j)));
    return (struct kap_value){ .type = KAP_MISSING };
}

static void put_object(struct values *v, struct kap_str path, json_t *object)
{
    struct kap_map *file = kap_map_new();
    for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it))
        put(v, file, kap_str(json_object_iter_key(it)), json_value(json_object_iter_value(it)));
    kap_map_free(kap_map_put(v->files, path, file));
}

/* An empty YAML file has no values; what is nested has none that a point could take. */
static enum kap_status parse(struct values *v, struct kap_str path, bool is_yaml, struct kap_buf *text,
                             struct kap_error *err)
{
    json_t *doc = NULL;
    enum kap_status status = kap_text_decode(text, err);
    if (status == KAP_OK)
        status = is_yaml ? kap_yaml_read(kap_buf_str(text), NULL, &doc, err)
                         : kap_json_read(kap_buf_str(text), &doc, err);
    if ((is_yaml && status == KAP_ENOTFOUND) || (status == KAP_OK && is_yaml && json_is_null(doc))) {
        json_decref(doc);
        doc = json_object();
        status = KAP_OK;
    }
    if (status == KAP_OK && !json_is_object(doc))
        status = kap_fail(err, KAP_EINVAL, "not an object");
    if (status == KAP_OK)
        put_object(v, path, doc);
    json_decref(doc);
    return status == KAP_OK
               ? KAP_OK
               : kap_wrap(err, "failed to unmarshal %s values \"%.*s\"", is_yaml ? "yaml" : "json", KAP_STR_ARG(path));
}

static enum kap_status read_file(int fd, const char *path, struct kap_buf *text, struct kap_error *err)
{
    for (;;) {
        char *p = kap_buf_reserve(text, 65536);
        if (!p)
            return kap_fail(err, KAP_ELIMIT, "values file \"%s\" is larger than %d bytes", path, FILE_BYTES_MAX);
        const ssize_t got = read(fd, p, 65536);
        if (got < 0)
            return kap_fail(err, KAP_EIO, "failed to read values file \"%s\": %s", path, strerror(errno));
        if (got == 0)
            return KAP_OK;
        text->n += (size_t)got;
    }
}

static enum kap_status load_file(struct values *v, int dir, const char *name, const char *rel, struct kap_error *err)
{
    const struct kap_str path = kap_str(rel);
    const bool yaml = kap_str_has_extension(path, ".yml") || kap_str_has_extension(path, ".yaml");
    if (!yaml && !kap_str_has_extension(path, ".json"))
        return KAP_OK;
    if (kap_map_len(v->files) >= FILES_MAX)
        return kap_fail(err, KAP_ELIMIT, "more than %d values files", FILES_MAX);
    const int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "failed to open values file \"%s\": %s", rel, strerror(errno));
    KAP_AUTO_BUF struct kap_buf text = { .max = FILE_BYTES_MAX };
    enum kap_status status = read_file(fd, rel, &text, err);
    close(fd);
    if (status == KAP_OK)
        status = parse(v, path, yaml, &text, err);
    return status;
}

static enum kap_status load_dir(struct values *v, int fd, const char *prefix, int depth, struct kap_error *err)
{
    DIR *dir = fdopendir(fd); /* takes fd */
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
        if (fstatat(dirfd(dir), e->d_name, &st, 0) != 0)
            continue; /* gone since, or a link to nowhere */
        if (S_ISREG(st.st_mode)) {
            status = load_file(v, dirfd(dir), e->d_name, rel, err);
        } else if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX) {
            const int sub = openat(dirfd(dir), e->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
            if (sub >= 0)
                status = load_dir(v, sub, rel, depth + 1, err);
        }
    }
    closedir(dir);
    return status;
}

static enum kap_status load_files(const struct kap_sideload_source *s, struct values *v, struct kap_error *err)
{
    const int fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        (void)kap_fail(err, KAP_EIO, "lstat %s: %s", s->dir, strerror(errno));
    else if (load_dir(v, fd, "", 0, err) == KAP_OK)
        return KAP_OK;
    return kap_wrap(err, "failed to update sideload cache for source file \"%s\"", s->dir);
}

static enum kap_status load_url(const struct kap_sideload_source *s, struct values *v, struct kap_error *err)
{
    const char *const headers[] = { s->authorization, NULL };
    const struct kap_http_request req = { .method = "GET", .url = kap_str(s->url), .headers = headers };
    struct kap_http_reply reply = { 0 };
    s->services->http(s->services->ctx, &req, &reply, v->arena);
    if (reply.status == 0)
        return kap_fail(err, KAP_EIO, "Error fetching sideload data from %s :: %s", s->url,
                        reply.error ? reply.error : "no response");
    json_t *doc = NULL;
    struct kap_error why = { .msg = "not an object" };
    if (kap_json_read(reply.body, &doc, &why) != KAP_OK || !json_is_object(doc)) {
        json_decref(doc);
        return kap_fail(err, KAP_EINVAL,
                        "Error fetching sideload data from %s :: failed to unmarshal json values in response body: %s",
                        s->url, why.msg);
    }
    for (void *it = json_object_iter(doc); it; it = json_object_iter_next(doc, it))
        if (json_is_object(json_object_iter_value(it)))
            put_object(v, kap_str(json_object_iter_key(it)), json_object_iter_value(it));
    json_decref(doc);
    return KAP_OK;
}

enum kap_status kap_sideload_source_load(struct kap_sideload_source *s, struct kap_error *err)
{
    struct values v = values_new();
    const enum kap_status status = s->dir ? load_files(s, &v, err) : load_url(s, &v, err);
    if (status != KAP_OK) {
        values_done(&v);
        return status;
    }
    values_done(&s->values);
    s->values = v;
    return KAP_OK;
}

static enum kap_status locate(struct kap_sideload_source *s, struct kap_str source, struct kap_error *err)
{
    const struct kap_url url = kap_url_split(source);
    if (kap_str_is(url.scheme, "file")) {
        const struct kap_str path = { source.p + 7, source.n - 7 };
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
    const struct kap_httppost_endpoint *e = s->services->httppost_endpoint(s->services->ctx, source);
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
    s->services = services;
    enum kap_status status = locate(s, source, err);
    if (status == KAP_OK)
        status = kap_sideload_source_load(s, err);
    if (status == KAP_OK)
        *ret = s;
    else
        kap_sideload_source_free(s);
    return status;
}

void kap_sideload_source_free(struct kap_sideload_source *s)
{
    if (!s)
        return;
    values_done(&s->values);
    kap_free(s->dir);
    kap_free(s->url);
    kap_free(s->authorization);
    kap_free(s);
}

const struct kap_value *kap_sideload_source_get(const struct kap_sideload_source *s, struct kap_str path,
                                                struct kap_str key)
{
    const struct kap_map *file = kap_map_get(s->values.files, path);
    return file ? kap_map_get(file, key) : NULL;
}
