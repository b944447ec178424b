/* Parses collectd's binary network protocol, and defines the [collectd] section of the configuration. See collectd.h.
 *
 * A datagram is a sequence of parts. Each begins with a 16-bit type and a 16-bit length, both big-endian. Most parts
 * set a name or the time for the VALUES parts that follow. */
#include "inputs/listeners/collectd.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/time/duration.h"

#include <dirent.h>
#include <math.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

enum part {
    HOST = 0x0000,
    TIME = 0x0001,
    PLUGIN = 0x0002,
    PLUGIN_INSTANCE = 0x0003,
    TYPE = 0x0004,
    TYPE_INSTANCE = 0x0005,
    VALUES = 0x0006,
    TIME_HIGH = 0x0008, /* A time in units of 2^-30 s. */
    SIGNED = 0x0200,
    ENCRYPTED = 0x0210,
};
enum {
    HEADER_BYTES = 4,
    VALUE_BYTES = 9,
    SIGNATURE_BYTES = 32,
    IV_BYTES = 16,
    CHECKSUM_BYTES = 20,
    FILE_BYTES = 16 << 20
};

/* The protection of data, in ascending order of strength. */
enum security { NONE, SIGN, ENCRYPT };
enum value_type { COUNTER, GAUGE, DERIVE, ABSOLUTE };

struct kap_collectd {
    struct kap_arena *arena;
    /* Maps a type to the names of its data sources (struct kap_strings). */
    struct kap_map *types;
    /* Maps a user to the password (struct kap_str). */
    struct kap_map *passwords;
    /* The minimum protection that values must have. */
    enum security security;
};

/* --- The types database and the password file --- */

/* Calls `fn` for each line of a file, except for blank lines and comments. */
static enum kap_status for_each_line(const char *path, void (*fn)(struct kap_collectd *c, struct kap_str line),
                                     struct kap_collectd *c, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_text_read_file(path, FILE_BYTES, &text, err));
    struct kap_str left = kap_buf_str(&text);
    while (left.n) {
        const char *end = memchr(left.p, '\n', left.n);
        const size_t line = end ? (size_t)(end - left.p) : left.n;
        const struct kap_str trimmed = kap_str_trim(kap_strn(left.p, line));
        if (trimmed.n && trimmed.p[0] != '#')
            fn(c, trimmed);
        left = kap_strn(left.p + line + (end != NULL), left.n - line - (end != NULL));
    }
    return KAP_OK;
}

/* Removes and returns the text of `*s` before the first of the characters `ends`. That character stays in `*s`. */
static struct kap_str cut_until(struct kap_str *s, const char *ends)
{
    size_t n = 0;
    while (n < s->n && !strchr(ends, s->p[n]))
        n++;
    const struct kap_str head = kap_strn(s->p, n);
    *s = kap_strn(s->p + n, s->n - n);
    return head;
}

/* Adds a line of the types database, such as "if_octets rx:DERIVE:0:U, tx:DERIVE:0:U". */
static void add_type(struct kap_collectd *c, struct kap_str line)
{
    struct kap_strings *names = KAP_ARENA_NEW(c->arena, struct kap_strings);
    const struct kap_str type = kap_arena_str(c->arena, cut_until(&line, " \t"));
    names->v = KAP_ARENA_ARRAY(c->arena, struct kap_str, line.n / 2 + 1);
    for (line = kap_str_trim(line); line.n; line = kap_str_trim(line)) {
        struct kap_str source = cut_until(&line, ",");
        names->v[names->n++] = kap_arena_str(c->arena, cut_until(&source, ":"));
        line = line.n ? kap_strn(line.p + 1, line.n - 1) : line;
    }
    kap_map_put(c->types, type, names);
}

/* Adds a line of the password file, which has the form "user: password". */
static void add_password(struct kap_collectd *c, struct kap_str line)
{
    struct kap_str *password = KAP_ARENA_NEW(c->arena, struct kap_str);
    const struct kap_str user = kap_arena_str(c->arena, kap_str_trim(cut_until(&line, ":")));
    if (line.n == 0)
        return;
    *password = kap_arena_str(c->arena, kap_str_trim(kap_strn(line.p + 1, line.n - 1)));
    kap_map_put(c->passwords, user, password);
}

static enum kap_status read_types(struct kap_collectd *c, const char *path, struct kap_error *err)
{
    DIR *dir = opendir(path);
    enum kap_status st = KAP_OK;
    if (!dir)
        return for_each_line(path, add_type, c, err);
    for (const struct dirent *e; st == KAP_OK && (e = readdir(dir)) != NULL;) {
        KAP_AUTO_FREE char *file = kap_asprintf("%s/%s", path, e->d_name);
        if (e->d_name[0] != '.')
            st = for_each_line(file, add_type, c, err);
    }
    closedir(dir);
    return st;
}

static enum security parse_security_level(struct kap_str name)
{
    return kap_str_is(name, "encrypt") ? ENCRYPT : kap_str_is(name, "sign") ? SIGN : NONE;
}

enum kap_status kap_collectd_new(const struct kap_collectd_config *config, struct kap_collectd **ret,
                                 struct kap_error *err)
{
    struct kap_collectd *c = KAP_NEW(struct kap_collectd);
    c->arena = kap_arena_new();
    c->types = kap_map_new();
    c->passwords = kap_map_new();
    c->security = parse_security_level(config->security_level);
    enum kap_status st = read_types(c, config->typesdb.p, err);
    if (st != KAP_OK)
        (void)kap_wrap(err, "typesdb");
    /* The passwords are read at every security level, because encrypted packets may arrive even where they are not
     * required. */
    if (st == KAP_OK) {
        st = for_each_line(config->auth_file.p, add_password, c, err);
        if (st == KAP_ENOTFOUND && c->security == NONE)
            st = KAP_OK;
        if (st != KAP_OK)
            (void)kap_wrap(err, "auth-file");
    }
    if (st != KAP_OK) {
        kap_collectd_free(c);
        return st;
    }
    *ret = c;
    return KAP_OK;
}

void kap_collectd_free(struct kap_collectd *c)
{
    if (!c)
        return;
    kap_map_free(c->types);
    kap_map_free(c->passwords);
    kap_arena_free(c->arena);
    kap_free(c);
}

/* --- Datagrams --- */

/* The parser's state within one datagram: the names and the time that apply to the next values. */
struct packet {
    const struct kap_collectd *c;
    struct kap_parsed_input *out;
    struct kap_str host, plugin, plugin_instance, type, type_instance;
    int64_t time_ns;
    enum security protection; /* The verified protection of the parts that are being parsed. */
};

static uint64_t read_big_endian(const char *p, size_t n)
{
    uint64_t v = 0;
    for (size_t i = 0; i < n; i++)
        v = v << 8 | (unsigned char)p[i];
    return v;
}

static double decode_value(enum value_type type, const char *p)
{
    uint64_t bits = read_big_endian(p, 8);
    double gauge;
    if (type == DERIVE)
        return (double)(int64_t)bits;
    if (type != GAUGE)
        return (double)bits;
    bits = __builtin_bswap64(bits); /* Gauges are the only little-endian numbers in the protocol. */
    memcpy(&gauge, &bits, sizeof gauge);
    return gauge;
}

/* Writes value `i` of a list of `n` as a point. If `names` has no data source name for it, a single value is called
 * "value", and one of several is called by its index. */
static void write_value(struct packet *p, const struct kap_strings *names, size_t i, size_t n, double value)
{
    char number[24], name[512];
    snprintf(number, sizeof number, "%zu", i);
    const struct kap_str source = names && i < names->n ? names->v[i] : n == 1 ? KAP_STR("value") : kap_str(number);
    const int bytes = snprintf(name, sizeof name, "%.*s_%.*s", KAP_STR_ARG(p->plugin), KAP_STR_ARG(source));
    const struct kap_reading_tag tags[] = { { KAP_STR("host"), p->host },
                                            { KAP_STR("instance"), p->plugin_instance },
                                            { KAP_STR("type"), p->type },
                                            { KAP_STR("type_instance"), p->type_instance } };
    const struct kap_reading r = { .name = kap_strn(name, KAP_MIN((size_t)bytes, sizeof name - 1)),
                                   .tags = tags,
                                   .ntags = KAP_COUNT(tags),
                                   .field = KAP_STR("value"),
                                   .value = value,
                                   .time_ns = p->time_ns };
    if (isfinite(value)) /* A NaN is collectd's way to mark an unknown value. */
        kap_reading_write(&p->out->lines, &r);
}

/* Parses a VALUES part: a 16-bit count, then one type byte for each value, then 8 bytes for each value. */
static enum kap_status parse_values(struct packet *p, struct kap_str body, struct kap_error *err)
{
    const size_t n = body.n < 2 ? 0 : (size_t)read_big_endian(body.p, 2);
    if (body.n < 2 || body.n != 2 + n * VALUE_BYTES)
        return kap_fail(err, KAP_EINVAL, "a part of values has a wrong length");
    if (p->protection < p->c->security)
        return kap_fail(err, KAP_EINVAL, "values are not %s", p->c->security == SIGN ? "signed" : "encrypted");
    const struct kap_strings *names = kap_map_get(p->c->types, p->type);
    for (size_t i = 0; i < n; i++)
        write_value(p, names, i, n, decode_value((enum value_type)body.p[2 + i], body.p + 2 + n + i * 8));
    return KAP_OK;
}

static enum kap_status parse_parts(struct packet *p, struct kap_str in, struct kap_error *err);

static const struct kap_str *find_password(const struct packet *p, struct kap_str user)
{
    return kap_map_get(p->c->passwords, user);
}

/* Verifies a SIGNED part and parses `rest`, the remainder of the datagram. `body` has an HMAC-SHA-256 and the user's
 * name; the HMAC covers that name and `rest`. It is not verified if the security level is NONE. */
static enum kap_status parse_signed(struct packet *p, struct kap_str body, struct kap_str rest, struct kap_error *err)
{
    unsigned char mac[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    if (body.n < SIGNATURE_BYTES)
        return kap_fail(err, KAP_EINVAL, "a signature is cut short");
    const struct kap_str user = kap_strn(body.p + SIGNATURE_BYTES, body.n - SIGNATURE_BYTES);
    const struct kap_str *password = find_password(p, user);
    if (p->c->security == NONE)
        return parse_parts(p, rest, err);
    if (!password)
        return kap_fail(err, KAP_EINVAL, "signed by %.*s, who is not in the auth-file", KAP_STR_ARG(user));
    /* The name and `rest` are adjacent in the datagram. */
    const struct kap_str text = kap_strn(user.p, user.n + rest.n);
    if (!HMAC(EVP_sha256(), password->p, (int)password->n, (const unsigned char *)text.p, text.n, mac, &n) ||
        n != SIGNATURE_BYTES || CRYPTO_memcmp(mac, body.p, SIGNATURE_BYTES) != 0)
        return kap_fail(err, KAP_EINVAL, "the signature of %.*s is wrong", KAP_STR_ARG(user));
    p->protection = SIGN;
    return parse_parts(p, rest, err);
}

static bool decrypt(const struct kap_str *password, struct kap_str iv, struct kap_str in, unsigned char *out)
{
    unsigned char key[EVP_MAX_MD_SIZE];
    int n = 0;
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    const bool ok = ctx && EVP_Digest(password->p, password->n, key, NULL, EVP_sha256(), NULL) == 1 &&
                    EVP_DecryptInit_ex(ctx, EVP_aes_256_ofb(), NULL, key, (const unsigned char *)iv.p) == 1 &&
                    EVP_DecryptUpdate(ctx, out, &n, (const unsigned char *)in.p, (int)in.n) == 1 && (size_t)n == in.n;
    EVP_CIPHER_CTX_free(ctx);
    return ok;
}

/* Decrypts an ENCRYPTED part and parses the parts inside it. `body` has the 16-bit length of the user's name, the name,
 * the initialization vector, and then the encrypted SHA-1 checksum and parts. */
static enum kap_status parse_encrypted(struct packet *p, struct kap_str body, struct kap_error *err)
{
    const size_t name_bytes = body.n < 2 ? SIZE_MAX / 2 : (size_t)read_big_endian(body.p, 2);
    if (body.n < 2 + name_bytes + IV_BYTES + CHECKSUM_BYTES)
        return kap_fail(err, KAP_EINVAL, "an encrypted part is cut short");
    const struct kap_str user = kap_strn(body.p + 2, name_bytes), iv = kap_strn(user.p + name_bytes, IV_BYTES);
    const struct kap_str secret = kap_strn(iv.p + IV_BYTES, body.n - 2 - name_bytes - IV_BYTES);
    const struct kap_str *password = find_password(p, user);
    if (!password)
        return kap_fail(err, KAP_EINVAL, "encrypted by %.*s, whose password is not known", KAP_STR_ARG(user));
    KAP_AUTO_FREE unsigned char *plain = kap_alloc(secret.n);
    unsigned char sum[EVP_MAX_MD_SIZE];
    const struct kap_str parts = kap_strn((const char *)plain + CHECKSUM_BYTES, secret.n - CHECKSUM_BYTES);
    if (!decrypt(password, iv, secret, plain) || EVP_Digest(parts.p, parts.n, sum, NULL, EVP_sha1(), NULL) != 1 ||
        CRYPTO_memcmp(sum, plain, CHECKSUM_BYTES) != 0)
        return kap_fail(err, KAP_EINVAL, "what %.*s has encrypted cannot be read", KAP_STR_ARG(user));
    const struct packet outer = *p;
    p->protection = ENCRYPT;
    const enum kap_status st = parse_parts(p, parts, err);
    *p = outer; /* Restore the names, since the new ones point into `plain`, which is freed. */
    return st;
}

static struct kap_str read_string(struct kap_str body)
{
    return kap_strn(body.p, strnlen(body.p, body.n));
}

/* Stores the name or the time that a part sets. */
static void parse_name_or_time(struct packet *p, enum part part, struct kap_str body)
{
    switch (part) {
    case HOST: p->host = read_string(body); break;
    case PLUGIN: p->plugin = read_string(body); break;
    case PLUGIN_INSTANCE: p->plugin_instance = read_string(body); break;
    case TYPE: p->type = read_string(body); break;
    case TYPE_INSTANCE: p->type_instance = read_string(body); break;
    case TIME:
        p->time_ns = body.n == 8 ? (int64_t)(read_big_endian(body.p, 8) % (INT64_MAX / KAP_S)) * KAP_S : p->time_ns;
        break;
    case TIME_HIGH:
        if (body.n == 8) {
            const uint64_t t = read_big_endian(body.p, 8);
            p->time_ns = (int64_t)((t >> 30) % (INT64_MAX / KAP_S)) * KAP_S +
                         (int64_t)(((t & 0x3fffffff) * (uint64_t)KAP_S) >> 30);
        }
        break;
    default: break; /* Intervals and notifications are ignored. */
    }
}

/* Parses a sequence of parts, and stops at the first invalid one. */
static enum kap_status parse_parts(struct packet *p, struct kap_str in, struct kap_error *err)
{
    while (in.n) {
        const size_t n = in.n < HEADER_BYTES ? 0 : (size_t)read_big_endian(in.p + 2, 2);
        if (n < HEADER_BYTES || n > in.n)
            return kap_fail(err, KAP_EINVAL, "a part is cut short");
        const enum part part = (enum part)read_big_endian(in.p, 2);
        const struct kap_str body = kap_strn(in.p + HEADER_BYTES, n - HEADER_BYTES);
        in = kap_strn(in.p + n, in.n - n);
        if (part == SIGNED)
            return parse_signed(p, body, in, err);
        if (part == ENCRYPTED)
            KAP_TRY(parse_encrypted(p, body, err));
        else if (part == VALUES)
            KAP_TRY(parse_values(p, body, err));
        else
            parse_name_or_time(p, part, body);
    }
    return KAP_OK;
}

size_t kap_collectd_parse(const void *collectd, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret)
{
    const struct kap_str none = KAP_STR("");
    struct packet p = { collectd, ret, none, none, none, none, none, now_ns, NONE };
    if (parse_parts(&p, in, &ret->first_error) != KAP_OK)
        ret->invalid++;
    return in.n;
}

/* --- The [collectd] section --- */

static void set_defaults(void *config)
{
    *(struct kap_collectd_config *)config = (struct kap_collectd_config){
        .bind_address = KAP_STR(":25826"),
        .database = KAP_STR("collectd"),
        .retention_policy = KAP_STR(""),
        .typesdb = KAP_STR("/usr/share/collectd/types.db"),
        .security_level = KAP_STR("none"),
        .auth_file = KAP_STR("/etc/collectd/auth_file"),
        .multivalue = KAP_STR("split"),
        .batch_size = 5000,
        .batch_pending = 10,
        .batch_timeout_ns = 10 * KAP_S,
    };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_collectd_config *c = config;
    if (parse_security_level(c->security_level) == NONE && c->security_level.n &&
        !kap_str_is(c->security_level, "none"))
        return kap_fail(err, KAP_EINVAL, "security-level must be \"none\", \"sign\" or \"encrypt\", not \"%.*s\"",
                        KAP_STR_ARG(c->security_level));
    if (!kap_str_is(c->multivalue, "split"))
        return kap_fail(err, KAP_EINVAL, "parse-multivalue-plugin must be \"split\"");
    return KAP_OK;
}

#define AT(kind, member, option, text) KAP_PROP_AT(kind, struct kap_collectd_config, member, NULL, option, text)
#define UNUSED_OPTION_DOC "Accepted, without effect: points are processed as they arrive."
static const struct kap_prop props[] = {
    AT(BOOL, enabled, "enabled", "Receive this protocol."),
    AT(STRING, bind_address, "bind-address", "UDP address that receives the data."),
    AT(STRING, database, "database", "Database of the points."),
    AT(STRING, retention_policy, "retention-policy", "Retention policy of the points."),
    AT(STRING, typesdb, "typesdb", "File or directory with the names of data sources."),
    AT(STRING, security_level, "security-level",
       "Packets to accept: none (all), sign (signed or encrypted ones) or encrypt (encrypted ones)."),
    AT(STRING, auth_file, "auth-file", "File with users and passwords, \"user: password\"."),
    AT(STRING, multivalue, "parse-multivalue-plugin", "split: one point for each value."),
    AT(INT, batch_size, "batch-size", UNUSED_OPTION_DOC),
    AT(INT, batch_pending, "batch-pending", UNUSED_OPTION_DOC),
    AT(DURATION, batch_timeout_ns, "batch-timeout", UNUSED_OPTION_DOC),
    AT(INT, read_buffer, "read-buffer", "Size of the socket's receive buffer, in bytes. 0: the default of the system."),
    { .kind = KAP_PROP_END },
};

const struct kap_section kap_collectd_section = { .name = "collectd",
                                                  .doc = "Points in collectd's binary protocol, by UDP.",
                                                  .size = sizeof(struct kap_collectd_config),
                                                  .init = set_defaults,
                                                  .props = props,
                                                  .check = check_section };
