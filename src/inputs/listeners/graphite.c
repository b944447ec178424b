/* Parses Graphite's plaintext protocol, and defines the [[graphite]] section of the configuration. See graphite.h.
 *
 * Each line has a dotted path, a value and an optional time. A filter such as "servers.*" selects the template for a
 * path, and a template such as ".host.measurement.field" gives each part of the path its role. */
#include "inputs/listeners/graphite.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <math.h>

enum { PARTS_MAX = 128, LINE_BYTES = 64 << 10 };
/* The range of times that InfluxDB can store, in seconds. */
#define TIME_MIN (-9223372036.0)
#define TIME_MAX 9223372036.0

struct template
{
    /* The role of each part of a path: "measurement" or "field" (with "*" for all remaining parts), "" to ignore it, or
     * else a tag key. */
    struct kap_strings parts;
    /* Fixed tags that the template adds. */
    struct kap_reading_tag *tags;
    size_t ntags;
};

/* A node in the tree of all filters. Each level matches one part of a path. */
struct filter {
    /* The text to match, or "*" for any. */
    struct kap_str part;
    struct filter *next, *children;
    /* The template of the filter that ends here, or NULL. */
    const struct template *template;
};

struct kap_graphite {
    struct kap_arena *arena;
    /* Joins several parts of a path that have the same role. */
    struct kap_str separator;
    /* Root of the filter tree, which has the default template. */
    struct filter root;
    /* Default tags, for all points that do not have these keys. */
    struct kap_reading_tag *tags;
    size_t ntags;
};

/* --- Templates --- */

static struct kap_strings split(struct kap_arena *arena, struct kap_str s, char separator)
{
    struct kap_strings parts = { .v = KAP_ARENA_ARRAY(arena, struct kap_str, s.n + 2) };
    for (;;) {
        const char *end = memchr(s.p, separator, s.n);
        const size_t n = end ? (size_t)(end - s.p) : s.n;
        parts.v[parts.n++] = kap_strn(s.p, n);
        if (!end)
            return parts;
        s = kap_strn(s.p + n + 1, s.n - n - 1);
    }
}

static struct kap_strings split_words(struct kap_arena *arena, struct kap_str s)
{
    struct kap_strings ret = { .v = KAP_ARENA_ARRAY(arena, struct kap_str, s.n / 2 + 2) };
    for (size_t i = 0, n; i < s.n; i += n + 1) {
        for (n = 0; i + n < s.n && s.p[i + n] != ' ' && s.p[i + n] != '\t';)
            n++;
        if (n)
            ret.v[ret.n++] = kap_strn(s.p + i, n);
    }
    return ret;
}

/* Parses `n` texts of the form "key=value" into an array in the arena. */
static enum kap_status read_tags(struct kap_arena *arena, const struct kap_str *texts, size_t n,
                                 struct kap_reading_tag **ret, struct kap_error *err)
{
    *ret = KAP_ARENA_ARRAY(arena, struct kap_reading_tag, n + 1);
    for (size_t i = 0; i < n; i++) {
        const char *equals = memchr(texts[i].p, '=', texts[i].n);
        if (!equals || equals == texts[i].p || equals + 1 == texts[i].p + texts[i].n)
            return kap_fail(err, KAP_EINVAL, "invalid template tags: '%.*s'", KAP_STR_ARG(texts[i]));
        const size_t key = (size_t)(equals - texts[i].p);
        (*ret)[i] = (struct kap_reading_tag){ kap_strn(texts[i].p, key), kap_strn(equals + 1, texts[i].n - key - 1) };
    }
    return KAP_OK;
}

static bool contains(struct kap_strings parts, const char *name)
{
    for (size_t i = 0; i < parts.n; i++)
        if (kap_str_is(parts.v[i], name))
            return true;
    return false;
}

/* Validates the parts of a template. `text` is the whole template, for error messages. */
static enum kap_status check_parts(struct kap_strings parts, struct kap_str text, struct kap_error *err)
{
    size_t fields = 0;
    for (size_t i = 0; i < parts.n; i++)
        fields += kap_str_is(parts.v[i], "field");
    if (fields > 1)
        return kap_fail(err, KAP_EINVAL, "'field' can only be used once in each template: '%.*s'", KAP_STR_ARG(text));
    if (contains(parts, "field*") && contains(parts, "measurement*"))
        return kap_fail(
            err, KAP_EINVAL,
            "either 'field*' or 'measurement*' can be used in each template (but not both together): '%.*s'",
            KAP_STR_ARG(text));
    if (!contains(parts, "measurement") && !contains(parts, "measurement*"))
        return kap_fail(err, KAP_EINVAL, "no measurement in template '%.*s'", KAP_STR_ARG(text));
    return KAP_OK;
}

static struct filter *find_child(const struct filter *f, struct kap_str part)
{
    for (struct filter *c = f->children; c; c = c->next)
        if (kap_str_eq(c->part, part))
            return c;
    return NULL;
}

static enum kap_status add_filter(struct kap_graphite *g, struct kap_str filter, const struct template *t,
                                  struct kap_error *err)
{
    const struct kap_strings parts = filter.n ? split(g->arena, filter, '.') : (struct kap_strings){ 0 };
    struct filter *f = &g->root;
    for (size_t i = 0; i < parts.n; i++) {
        struct filter *c = find_child(f, parts.v[i]);
        if (!c) {
            c = KAP_ARENA_NEW(g->arena, struct filter);
            *c = (struct filter){ .part = parts.v[i], .next = f->children };
            f->children = c;
        }
        f = c;
    }
    if (f->template)
        return kap_fail(err, KAP_EINVAL, "duplicate filter '%.*s'", KAP_STR_ARG(filter));
    f->template = t;
    return KAP_OK;
}

/* Parses and adds a configured template, which has the form "[filter] template [tags]". */
static enum kap_status add_template(struct kap_graphite *g, struct kap_str text, struct kap_error *err)
{
    struct kap_strings w = split_words(g->arena, kap_arena_str(g->arena, text));
    struct template *t = KAP_ARENA_NEW(g->arena, struct template);
    struct kap_str filter = KAP_STR("");
    if (w.n > 1 && memchr(w.v[w.n - 1].p, '=', w.v[w.n - 1].n)) {
        const struct kap_strings tags = split(g->arena, w.v[--w.n], ',');
        KAP_TRY(read_tags(g->arena, tags.v, tags.n, &t->tags, err));
        t->ntags = tags.n;
    }
    if (w.n == 0 || w.n > 2)
        return kap_fail(err, KAP_EINVAL, "invalid template format: '%.*s'", KAP_STR_ARG(text));
    if (w.n == 2)
        filter = w.v[0];
    t->parts = split(g->arena, w.v[w.n - 1], '.');
    KAP_TRY(check_parts(t->parts, text, err));
    return add_filter(g, filter, t, err);
}

enum kap_status kap_graphite_new(const struct kap_graphite_config *c, struct kap_graphite **ret, struct kap_error *err)
{
    struct kap_graphite *g = KAP_NEW(struct kap_graphite);
    g->arena = kap_arena_new_small();
    g->separator = kap_arena_str(g->arena, c->separator);
    struct kap_str *tags = KAP_ARENA_ARRAY(g->arena, struct kap_str, c->tags.n + 1);
    for (; g->ntags < c->tags.n; g->ntags++)
        tags[g->ntags] = kap_arena_str(g->arena, c->tags.v[g->ntags]);
    enum kap_status st = read_tags(g->arena, tags, g->ntags, &g->tags, err);
    for (size_t i = 0; st == KAP_OK && i < c->templates.n; i++)
        st = add_template(g, c->templates.v[i], err);
    if (st == KAP_OK && !g->root.template)
        st = add_template(g, KAP_STR("measurement*"), err);
    if (st != KAP_OK) {
        kap_graphite_free(g);
        return st;
    }
    *ret = g;
    return KAP_OK;
}

void kap_graphite_free(struct kap_graphite *g)
{
    if (!g)
        return;
    kap_arena_free(g->arena);
    kap_free(g);
}

/* Returns the template of the most specific filter that matches the path, or else the default. At each level an exact
 * match is preferred to "*", and there is no backtracking. */
static const struct template *find_template(const struct kap_graphite *g, struct kap_strings path)
{
    const struct filter *f = &g->root;
    for (size_t i = 0; i < path.n && f->children; i++) {
        const struct filter *c = find_child(f, path.v[i]);
        c = c ? c : find_child(f, KAP_STR("*"));
        if (!c)
            break;
        f = c;
    }
    return f->template ? f->template : g->root.template;
}

/* --- Lines --- */

static struct kap_str join(struct kap_arena *arena, struct kap_str a, struct kap_str separator, struct kap_str b)
{
    return kap_str(kap_arena_printf(arena, "%.*s%.*s%.*s", KAP_STR_ARG(a), KAP_STR_ARG(separator), KAP_STR_ARG(b)));
}

struct tags {
    struct kap_reading_tag v[PARTS_MAX * 2];
    size_t n;
};

static struct kap_reading_tag *find_tag(struct tags *tags, struct kap_str key)
{
    for (size_t i = 0; i < tags->n; i++)
        if (kap_str_eq(tags->v[i].key, key))
            return &tags->v[i];
    return NULL;
}

/* Adds a tag. If the key exists already, appends the separator and the new value to its value. */
static void add_tag(const struct kap_graphite *g, struct kap_arena *arena, struct tags *tags, struct kap_reading_tag t)
{
    struct kap_reading_tag *existing = find_tag(tags, t.key);
    if (existing)
        existing->value = join(arena, existing->value, g->separator, t.value);
    else if (tags->n < KAP_COUNT(tags->v))
        tags->v[tags->n++] = t;
}

/* Adds the tags of a path in the syntax of Graphite 1.1, such as "disk.used;host=a;rack=1", and returns the name before
 * them. A path with any other use of semicolons is returned unchanged. */
static struct kap_str read_path_tags(const struct kap_graphite *g, struct kap_arena *arena, struct kap_str path,
                                     struct tags *tags)
{
    const char *end = memchr(path.p, ';', path.n);
    if (!end || end == path.p)
        return path;
    const struct kap_str name = kap_strn(path.p, (size_t)(end - path.p));
    const struct kap_strings texts = split(arena, kap_strn(end + 1, path.n - name.n - 1), ';');
    struct kap_reading_tag *found;
    if (read_tags(arena, texts.v, texts.n, &found, NULL) != KAP_OK)
        return path;
    for (size_t i = 0; i < texts.n; i++)
        add_tag(g, arena, tags, found[i]);
    return name;
}

/* Sets the measurement and the field of `r`, and adds to `tags`, according to the template that matches the path. */
static void apply_template(const struct kap_graphite *g, struct kap_arena *arena, struct kap_strings path,
                           struct kap_reading *r, struct tags *tags)
{
    const struct template *t = find_template(g, path);
    bool rest_measurement = false, rest_field = false, has_name = false;
    for (size_t i = 0; i < t->ntags; i++)
        add_tag(g, arena, tags, t->tags[i]);
    for (size_t i = 0; i < path.n && (i < t->parts.n || rest_measurement || rest_field); i++) {
        const struct kap_str part = i < t->parts.n && !rest_measurement && !rest_field ? t->parts.v[i] : KAP_STR("");
        rest_measurement = rest_measurement || kap_str_is(part, "measurement*");
        rest_field = rest_field || kap_str_is(part, "field*");
        if (rest_measurement || kap_str_is(part, "measurement")) {
            r->name = has_name ? join(arena, r->name, g->separator, path.v[i]) : path.v[i];
            has_name = true;
        } else if (rest_field || kap_str_is(part, "field"))
            r->field = r->field.n ? join(arena, r->field, g->separator, path.v[i]) : path.v[i];
        else if (part.n)
            add_tag(g, arena, tags, (struct kap_reading_tag){ part, path.v[i] });
    }
    for (size_t i = 0; i < g->ntags; i++)
        if (!find_tag(tags, g->tags[i].key))
            add_tag(g, arena, tags, g->tags[i]);
}

static enum kap_status read_time(struct kap_str path, struct kap_str text, int64_t *ret_ns, struct kap_error *err)
{
    double seconds;
    if (!kap_str_to_f64(text, &seconds))
        return kap_fail(err, KAP_EINVAL, "field \"%.*s\" time: '%.*s' is no number", KAP_STR_ARG(path),
                        KAP_STR_ARG(text));
    if (seconds == -1) /* A time of -1 means the current time, which `*ret_ns` already has. */
        return KAP_OK;
    if (!(seconds > TIME_MIN && seconds < TIME_MAX))
        return kap_fail(err, KAP_EINVAL, "timestamp out of range");
    const double whole = floor(seconds);
    *ret_ns = (int64_t)whole * KAP_S + (int64_t)((seconds - whole) * (double)KAP_S);
    return KAP_OK;
}

/* Parses "path value [time]" and appends the point to `out` as line protocol. */
static enum kap_status read_line(const struct kap_graphite *g, struct kap_arena *arena, struct kap_str line,
                                 int64_t now_ns, struct kap_buf *out, struct kap_error *err)
{
    struct tags tags = { .n = 0 };
    const struct kap_strings w = split_words(arena, line);
    struct kap_reading r = { .name = KAP_STR(""), .field = KAP_STR(""), .time_ns = now_ns };
    if (w.n == 0)
        return KAP_OK;
    if (w.n != 2 && w.n != 3)
        return kap_fail(err, KAP_EINVAL, "received \"%.*s\" which doesn't have required fields", KAP_STR_ARG(line));
    if (!kap_str_to_f64(w.v[1], &r.value))
        return kap_fail(err, KAP_EINVAL, "field \"%.*s\" value: '%.*s' is no number", KAP_STR_ARG(w.v[0]),
                        KAP_STR_ARG(w.v[1]));
    if (!isfinite(r.value))
        return kap_fail(err, KAP_EINVAL, "field \"%.*s\" value: \"%.*s\" is unsupported", KAP_STR_ARG(w.v[0]),
                        KAP_STR_ARG(w.v[1]));
    if (w.n == 3)
        KAP_TRY(read_time(w.v[0], w.v[2], &r.time_ns, err));
    const struct kap_str name = read_path_tags(g, arena, w.v[0], &tags);
    const struct kap_strings path = split(arena, name, '.');
    if (path.n > PARTS_MAX)
        return kap_fail(err, KAP_ELIMIT, "a path of more than %d parts", PARTS_MAX);
    apply_template(g, arena, path, &r, &tags);
    r.name = r.name.n ? r.name : name;
    r.field = r.field.n ? r.field : KAP_STR("value");
    r.tags = tags.v;
    r.ntags = tags.n;
    kap_reading_write(out, &r);
    return KAP_OK;
}

size_t kap_graphite_parse(const void *graphite, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    size_t at = 0;
    for (const char *end; (end = memchr(in.p + at, '\n', in.n - at)) != NULL; at = (size_t)(end - in.p) + 1) {
        struct kap_error err;
        const struct kap_str line = kap_str_trim(kap_strn(in.p + at, (size_t)(end - in.p) - at));
        if (read_line(graphite, arena, line, now_ns, &ret->lines, &err) != KAP_OK && ret->invalid++ == 0)
            ret->first_error = err;
        kap_arena_reset(arena);
    }
    ret->should_close = at == 0 && in.n > LINE_BYTES;
    return at;
}

/* --- The [[graphite]] section --- */

static void set_defaults(void *config)
{
    *(struct kap_graphite_config *)config = (struct kap_graphite_config){
        .bind_address = KAP_STR(":2003"),
        .protocol = KAP_STR("tcp"),
        .database = KAP_STR("graphite"),
        .retention_policy = KAP_STR(""),
        .consistency = KAP_STR("one"),
        .separator = KAP_STR("."),
        .batch_size = 5000,
        .batch_pending = 10,
        .batch_timeout_ns = KAP_S,
    };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_graphite_config *c = config;
    struct kap_graphite *g;
    if (!kap_str_is(c->protocol, "tcp") && !kap_str_is(c->protocol, "udp"))
        return kap_fail(err, KAP_EINVAL, "protocol must be \"tcp\" or \"udp\", not \"%.*s\"", KAP_STR_ARG(c->protocol));
    KAP_TRY(kap_graphite_new(c, &g, err));
    kap_graphite_free(g);
    return KAP_OK;
}

#define AT(kind, member, option, text) KAP_PROP_AT(kind, struct kap_graphite_config, member, NULL, option, text)
#define UNUSED_OPTION_DOC "Accepted, without effect: points are processed as they arrive."
static const struct kap_prop props[] = {
    AT(BOOL, enabled, "enabled", "Receive this protocol."),
    AT(STRING, bind_address, "bind-address", "Address that receives the data."),
    AT(STRING, protocol, "protocol", "tcp or udp."),
    AT(STRING, database, "database", "Database of the points."),
    AT(STRING, retention_policy, "retention-policy", "Retention policy of the points."),
    AT(STRING, consistency, "consistency-level", "Accepted, without effect."),
    AT(STRING, separator, "separator", "Separator between parts of a path that form one name."),
    AT(STRINGS, templates, "templates",
       "Rules that turn paths into measurements, tags and fields: \"[filter] template [tags]\"."),
    AT(STRINGS, tags, "tags", "Tags that all points get: \"region=eu\"."),
    AT(INT, batch_size, "batch-size", UNUSED_OPTION_DOC),
    AT(INT, batch_pending, "batch-pending", UNUSED_OPTION_DOC),
    AT(DURATION, batch_timeout_ns, "batch-timeout", UNUSED_OPTION_DOC),
    AT(INT, udp_read_buffer, "udp-read-buffer",
       "Size of the socket's receive buffer, in bytes. 0: the default of the system."),
    { .kind = KAP_PROP_END },
};

const struct kap_section kap_graphite_section = {
    .name = "graphite",
    .doc = "Points in Graphite's plaintext protocol, by TCP or UDP.",
    .size = sizeof(struct kap_graphite_config),
    .init = set_defaults,
    .props = props,
    .is_repeatable = true,
    .check = check_section,
};
