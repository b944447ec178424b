/* The command `kapacitord init` (init.h). It creates a new folder with the cluster's secrets, and in it one folder for
 * each member, whose files belong into /etc/kapacitor. All files are first prepared in memory, so that a mistake in the
 * arguments leaves nothing behind. The server needs nothing special for them: it creates the admin and joins the other
 * members as its configuration says. */
#include "init.h"

#include "base/daemon/members.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/network/url.h"
#include "base/numbers/random.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "client/command_line/flags.h"
#include "config/config.h"
#include "config/definitions/users.h"
#include "config/toml.h"
#include "init_certificates.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define AUTHORITY_FILE "ca.pem"
#define AUTHORITY_KEY_FILE "ca-key.pem"
#define SECRET_FILE "cluster-secret"
#define PASSWORD_FILE "admin-password"
#define CERTIFICATE_FILE "https.pem"
#define KEY_FILE "https-key.pem"
#define CONFIG_FILE "kapacitor.conf"

enum { MAX_FILE_BYTES = 1 << 20, MAX_HOST_BYTES = 253, SECRET_BYTES = 32, PASSWORD_BYTES = 16 };

/* A file to write, or a folder if `text` is NULL. */
struct output {
    const char *path, *text;
};

/* One run of the command. All strings are in `arena` or in the command line. */
struct init {
    struct kap_arena *arena;
    /* The flags of these names. `from` and `console_url` have no default, so they may be NULL. */
    const char *dir, *from, *admin, *console_url, *config_dir, *data_dir;
    struct kap_flag_list certificates, keys;
    /* The hosts of the members and of `console_url`. IPv6 addresses have no brackets. */
    const char **members, *console_host;
    size_t nmembers;
    /* The members of the run in `from`. */
    const char **former_members;
    size_t nformer_members;
    /* The configuration of one of these members, or NULL if there is none. */
    const struct kap_toml *former_config;
    const char *secret, *password;
    /* The contents of the files in `certificates` and `keys`. */
    struct key_pair *given_pairs;
    /* The authority that signs the members' certificates. Its texts are NULL if certificates are given. */
    struct key_pair authority;
    struct output *outputs;
    size_t noutputs;
};

static const char *join_path(const struct init *in, const char *folder, const char *name)
{
    return kap_arena_printf(in->arena, "%s%s%s", folder, kap_str_has_suffix(kap_str(folder), KAP_STR("/")) ? "" : "/",
                            name);
}

static enum kap_status read_file(const struct init *in, const char *path, const char **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_text_read_file(path, MAX_FILE_BYTES, &text, err));
    *ret = kap_arena_str(in->arena, kap_buf_str(&text)).p;
    return KAP_OK;
}

/* --- The run in -from --- */

static const char *make_former_config_path(const struct init *in, const char *member)
{
    return join_path(in, join_path(in, in->from, member), CONFIG_FILE);
}

/* Lists the folders in `from` that have a configuration. There are none if the user has moved them to the members. */
static void list_former_members(struct init *in)
{
    struct dirent **entries = NULL;
    const int n = scandir(in->from, &entries, NULL, alphasort);
    for (int i = 0; i < n; i++) {
        const char *name = entries[i]->d_name;
        if (name[0] != '.' && access(make_former_config_path(in, name), F_OK) == 0) {
            in->former_members = KAP_ARENA_GROW(in->arena, in->former_members, in->nformer_members);
            in->former_members[in->nformer_members++] = kap_arena_str(in->arena, kap_str(name)).p;
        }
        free(entries[i]);
    }
    free(entries);
}

/* Returns the text of a key, or NULL if it is missing or empty. `section` is NULL for a key at the top level. */
static const char *find_text(const struct init *in, const struct kap_toml *root, const char *section, const char *key)
{
    const struct kap_toml *table = section ? kap_toml_get(root, kap_str(section)) : root;
    const struct kap_toml *value = table ? kap_toml_get(table, kap_str(key)) : NULL;
    return value && value->kind == KAP_TOML_STRING && value->s.n ? kap_arena_str(in->arena, value->s).p : NULL;
}

static void set_default(const char **option, const char *value)
{
    if (!*option)
        *option = value;
}

/* Takes the options that are not given from a former member's configuration. Without the former -console-url, renewed
 * certificates would lack the name that the load balancer verifies. */
static enum kap_status inherit_options(struct init *in, const char *member, struct kap_error *err)
{
    const char *path = make_former_config_path(in, member), *text = NULL;
    struct kap_toml *root = NULL;
    KAP_TRY(read_file(in, path, &text, err));
    KAP_TRY(kap_toml_parse(kap_str(text), path, in->arena, &root, err));
    in->former_config = root;
    set_default(&in->admin, find_text(in, root, "auth", "first-admin"));
    set_default(&in->data_dir, find_text(in, root, NULL, "data_dir"));
    const char *certificate = find_text(in, root, "http", "https-certificate");
    if (certificate && certificate[0] == '/')
        set_default(&in->config_dir, dirname(kap_arena_printf(in->arena, "%s", certificate)));
    /* The members' own URLs are not kept, because the members may be others now. */
    const char *url = find_text(in, root, "http", "console-url");
    const char *own = kap_arena_printf(in->arena, "https://" KAP_HOST_FORMAT ":9092", KAP_HOST_ARG(kap_str(member)));
    if (url && !strchr(url, ',') && strcmp(url, own) != 0)
        set_default(&in->console_url, url);
    return KAP_OK;
}

/* Returns the first member that the former run has or lacks, as `is_former` says. Returns NULL if there is none. */
static const char *find_member(const struct init *in, bool is_former)
{
    for (size_t i = 0; i < in->nmembers; i++) {
        bool is_listed = false;
        for (size_t k = 0; k < in->nformer_members; k++)
            is_listed |= strcasecmp(in->members[i], in->former_members[k]) == 0;
        if (is_listed == is_former)
            return in->members[i];
    }
    return NULL;
}

/* --- Arguments --- */

static bool is_valid_host(const char *host)
{
    if (certificate_is_ip_address(host))
        return true;
    if (host[strspn(host, "0123456789.")] == '\0') /* This is a mistyped IPv4 address. */
        return false;
    for (const char *c = host; *c; c++)
        if (!isalnum((unsigned char)*c) && !strchr("-._", *c))
            return false;
    return isalnum((unsigned char)host[0]) && strlen(host) <= MAX_HOST_BYTES && !strstr(host, "..");
}

/* Returns the host of an address without the final dot of a fully qualified name, which certificates do not have. */
static const char *copy_host(struct kap_address address, struct kap_arena *arena)
{
    address.name.n -= kap_str_has_suffix(address.name, KAP_STR("."));
    return kap_arena_str(arena, address.name).p;
}

static enum kap_status add_member(struct init *in, struct kap_str text, struct kap_error *err)
{
    const struct kap_address address = kap_address_split_optional(text);
    const char *host = copy_host(address, in->arena);
    if (address.has_port || !is_valid_host(host))
        return kap_fail(err, KAP_EINVAL,
                        "\"%.*s\" must be a host name in ASCII or an IP address, without a scheme or a port",
                        KAP_STR_ARG(text));
    for (size_t i = 0; i < in->nmembers; i++)
        if (strcasecmp(in->members[i], host) == 0)
            return kap_fail(err, KAP_EINVAL, "the member %s is named twice", host);
    if (in->nmembers == KAP_MEMBERS_MAX)
        return kap_fail(err, KAP_ELIMIT, "a cluster has at most %d members", KAP_MEMBERS_MAX);
    in->members = KAP_ARENA_GROW(in->arena, in->members, in->nmembers);
    in->members[in->nmembers++] = host;
    return KAP_OK;
}

static enum kap_status read_console_url(struct init *in, struct kap_error *err)
{
    struct kap_url url;
    in->console_url = kap_arena_str(in->arena, kap_str_trim(kap_str(in->console_url))).p;
    if (kap_url_parse_http(kap_str(in->console_url), &url, err) == KAP_OK)
        in->console_host = copy_host(kap_address_split_optional(url.address), in->arena);
    if (!in->console_host || !kap_str_is_nocase(url.scheme, "https") || !is_valid_host(in->console_host) ||
        url.login.n || url.rest.n > url.path.n)
        return kap_fail(err, KAP_EINVAL, "-console-url must have the form https://kapacitor.example.org");
    return KAP_OK;
}

static enum kap_status check_members(const struct init *in, struct kap_error *err)
{
    if (in->nmembers == 0)
        return kap_fail(err, KAP_EINVAL, "name the machines of the cluster: kapacitord init serverA serverB serverC");
    for (size_t i = 0; i < in->nmembers && in->nmembers > 1; i++)
        if (strcasecmp(in->members[i], "localhost") == 0)
            return kap_fail(err, KAP_EINVAL, "replace localhost by the name at which the other members reach it");
    if (in->nformer_members && !find_member(in, true))
        return kap_fail(err, KAP_EINVAL, "name the present members too, such as %s, so that the new ones join them",
                        in->former_members[0]);
    return KAP_OK;
}

static enum kap_status apply_defaults(struct init *in, struct kap_error *err)
{
    if (in->from)
        list_former_members(in);
    if (in->nformer_members)
        KAP_TRY(inherit_options(in, in->former_members[0], err));
    set_default(&in->dir, "kapacitor-cluster");
    set_default(&in->admin, "root");
    set_default(&in->config_dir, "/etc/kapacitor");
    set_default(&in->data_dir, "/var/lib/kapacitor");
    return KAP_OK;
}

static enum kap_status read_arguments(struct init *in, char **args, size_t n, struct kap_error *err)
{
    const struct kap_flag flags[] = {
        { KAP_FLAG_STRING, "dir", &in->dir },
        { KAP_FLAG_STRING, "from", &in->from },
        { KAP_FLAG_STRING, "admin", &in->admin },
        { KAP_FLAG_STRING, "console-url", &in->console_url },
        { KAP_FLAG_STRING, "config-dir", &in->config_dir },
        { KAP_FLAG_STRING, "data-dir", &in->data_dir },
        { KAP_FLAG_LIST, "certificate", &in->certificates },
        { KAP_FLAG_LIST, "key", &in->keys },
        { 0 },
    };
    KAP_TRY(kap_flags_take(flags, args, &n, err));
    for (size_t i = 0; i < n; i++)
        for (struct kap_str list = kap_str_trim(kap_str(args[i])); list.n;)
            KAP_TRY(add_member(in, kap_str_item(&list), err));
    KAP_TRY(apply_defaults(in, err));
    KAP_TRY(check_members(in, err));
    if (!kap_user_name_valid(kap_str(in->admin)))
        return kap_fail(err, KAP_EINVAL, "-admin must have only letters, digits, '-', '.', '@' and '_'");
    if (in->config_dir[0] != '/' || in->data_dir[0] != '/')
        return kap_fail(err, KAP_EINVAL, "-config-dir and -data-dir must be absolute paths");
    if (in->keys.n && in->keys.n != in->certificates.n)
        return kap_fail(err, KAP_EINVAL, "give one -key for each -certificate, in the same order");
    return in->console_url ? read_console_url(in, err) : KAP_OK;
}

/* --- Secrets and certificates --- */

static enum kap_status read_pair(const struct init *in, const char *certificate, const char *key, struct key_pair *ret,
                                 struct kap_error *err)
{
    if (read_file(in, certificate, &ret->certificate, err) != KAP_OK || read_file(in, key, &ret->key, err) != KAP_OK)
        return kap_wrap(err, "cannot read a PEM file");
    return certificate_check(*ret, err) == KAP_OK ? KAP_OK : kap_wrap(err, "%s", certificate);
}

/* Returns a line of random hexadecimal digits, which need no escaping in a URL or a shell. */
static const char *make_secret_line(struct kap_arena *arena, size_t bytes)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    unsigned char *random = kap_arena_alloc(arena, bytes);
    kap_random_system(random, bytes);
    for (size_t i = 0; i < bytes; i++)
        kap_buf_addf(&line, "%02x", random[i]);
    kap_buf_addc(&line, '\n');
    return kap_arena_str(arena, kap_buf_str(&line)).p;
}

static enum kap_status obtain_authority(struct init *in, struct kap_error *err)
{
    if (!in->from)
        return certificate_create_authority(in->arena, &in->authority, err);
    const char *key = join_path(in, in->from, AUTHORITY_KEY_FILE);
    if (access(key, F_OK) != 0)
        return kap_fail(err, KAP_EINVAL,
                        "%s is missing: name the whole folder of the earlier run and put that key back, or give "
                        "-certificate and -key",
                        key);
    return read_pair(in, join_path(in, in->from, AUTHORITY_FILE), key, &in->authority, err);
}

/* Creates or reads what all members share: the secret, the password, and the source of their certificates. */
static enum kap_status obtain_secrets(struct init *in, struct kap_error *err)
{
    if (in->from) {
        KAP_TRY(read_file(in, join_path(in, in->from, SECRET_FILE), &in->secret, err));
        KAP_TRY(read_file(in, join_path(in, in->from, PASSWORD_FILE), &in->password, err));
    } else {
        in->secret = make_secret_line(in->arena, SECRET_BYTES);
        in->password = make_secret_line(in->arena, PASSWORD_BYTES);
    }
    if (in->certificates.n == 0)
        return obtain_authority(in, err);
    in->given_pairs = KAP_ARENA_ARRAY(in->arena, struct key_pair, in->certificates.n);
    for (size_t i = 0; i < in->certificates.n; i++)
        KAP_TRY(read_pair(in, in->certificates.v[i], in->keys.n ? in->keys.v[i] : in->certificates.v[i],
                          &in->given_pairs[i], err));
    return KAP_OK;
}

/* Issues a member's certificate, or selects the first given one that has its name. A new one also names the machine
 * itself, for local commands, and the console's host, so that a load balancer can verify all members by one name. */
static enum kap_status obtain_certificate(const struct init *in, const char *member, struct key_pair *ret,
                                          struct kap_error *err)
{
    const char *const hosts[] = { member, "localhost", "127.0.0.1", "::1", in->console_host, NULL };
    if (!in->given_pairs)
        return certificate_issue(in->authority, hosts, in->arena, ret, err);
    for (size_t i = 0; i < in->certificates.n; i++) {
        *ret = in->given_pairs[i];
        if (certificate_covers_host(ret->certificate, member))
            return KAP_OK;
    }
    return kap_fail(err, KAP_EINVAL, "no -certificate is valid for %s: name the members as their certificates do",
                    member);
}

/* --- The configuration --- */

/* A key of kapacitor.conf with its value in TOML. */
struct setting {
    const char *section, *key, *value;
};

static const char *quote_toml(const struct init *in, const char *text)
{
    KAP_AUTO_BUF struct kap_buf escaped = { 0 };
    for (const unsigned char *c = (const unsigned char *)text; *c; c++)
        kap_buf_addf(&escaped, iscntrl(*c) || *c == '"' || *c == '\\' ? "\\u%04x" : "%c", *c);
    return kap_arena_printf(in->arena, "\"%s\"", kap_buf_str(&escaped).p);
}

/* Returns the hosts of all members, each between `before` and `after`, and separated by `separator`. */
static const char *list_members(const struct init *in, const char *before, const char *after, const char *separator)
{
    KAP_AUTO_BUF struct kap_buf list = { 0 };
    for (size_t i = 0; i < in->nmembers; i++)
        kap_buf_addf(&list, "%s%s" KAP_HOST_FORMAT "%s", i ? separator : "", before,
                     KAP_HOST_ARG(kap_str(in->members[i])), after);
    return kap_arena_str(in->arena, kap_buf_str(&list)).p;
}

/* Appends the keys of a section that the former members set, and in which a new member should agree with them. */
static void write_former_keys(const struct init *in, const char *section, struct kap_buf *out)
{
    static const struct {
        const char *section, *key;
    } shared[] = { { "task", "fill" },
                   { "task", "forget-groups-after" },
                   { "alert", "single-messages" },
                   { "http", "log-accepted-writes" },
                   { "logging", "level" } };
    const struct kap_toml *table = in->former_config ? kap_toml_get(in->former_config, kap_str(section)) : NULL;
    for (size_t i = 0; table && i < KAP_COUNT(shared); i++) {
        const struct kap_toml *value = kap_toml_get(table, kap_str(shared[i].key));
        if (!value || strcmp(shared[i].section, section) != 0)
            continue;
        kap_buf_addf(out, "  %s = ", shared[i].key);
        kap_config_print_value(out, value);
        kap_buf_addc(out, '\n');
    }
}

/* Appends a section with its `settings`, and with the other keys that the packaged configuration sets. */
static void write_section(const struct init *in, const struct kap_section *section, const struct setting *settings,
                          struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf keys = { 0 };
    const char *indent = section->name[0] ? "  " : "";
    for (const struct setting *s = settings; s->key; s++)
        if (strcmp(s->section, section->name) == 0)
            kap_buf_addf(&keys, "%s%s = %s\n", indent, s->key, s->value);
    for (const struct kap_prop *p = section->props; p->kind != KAP_PROP_END; p++) {
        bool is_needed = p->sample != NULL;
        for (const struct setting *s = settings; s->key && is_needed; s++)
            is_needed = strcmp(s->section, section->name) != 0 || strcmp(s->key, p->option) != 0;
        if (is_needed)
            kap_buf_addf(&keys, "%s%s = %s\n", indent, p->option, p->sample);
    }
    write_former_keys(in, section->name, &keys);
    if (keys.n && section->name[0])
        kap_buf_addf(out, section->is_repeatable ? "\n[[%s]]\n" : "\n[%s]\n", section->name);
    kap_buf_add(out, kap_buf_str(&keys));
}

static const char *make_configuration(const struct init *in, const char *member)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const char *console_url = in->console_url ? in->console_url : list_members(in, "https://", ":9092", ",");
    const struct setting settings[] = {
        { "", "hostname", quote_toml(in, member) },
        { "", "data_dir", quote_toml(in, in->data_dir) },
        { "http", "auth-enabled", "true" },
        { "http", "https-enabled", "true" },
        { "http", "https-certificate", quote_toml(in, join_path(in, in->config_dir, CERTIFICATE_FILE)) },
        { "http", "https-private-key", quote_toml(in, join_path(in, in->config_dir, KEY_FILE)) },
        { "http", "console-url", quote_toml(in, console_url) },
        { "auth", "first-admin", quote_toml(in, in->admin) },
        { "auth", "first-admin-password-file", quote_toml(in, join_path(in, in->config_dir, PASSWORD_FILE)) },
        { "cluster", "join", kap_arena_printf(in->arena, "[%s]", list_members(in, "\"", ":9091\"", ", ")) },
        { "cluster", "shared-secret-file", quote_toml(in, join_path(in, in->config_dir, SECRET_FILE)) },
        { "influxdb", "enabled", "false" },
        { "influxdb", "subscription-protocol",
          in->authority.certificate ? "\"https\"\n  # InfluxDB must trust " AUTHORITY_FILE
                                      ": name it as ca-certs in [subscriber] of influxdb.conf."
                                    : "\"https\"" },
        { 0 },
    };
    kap_buf_adds(&text, "# Written by `kapacitord init`. docs/reference/configuration.md lists all keys.\n");
    for (const struct kap_section *const *section = kap_config_sections; *section; section++)
        write_section(in, *section, settings, &text);
    return kap_arena_str(in->arena, kap_buf_str(&text)).p;
}

/* --- Files --- */

static void add_output(struct init *in, const char *path, const char *text)
{
    in->outputs = KAP_ARENA_GROW(in->arena, in->outputs, in->noutputs);
    in->outputs[in->noutputs++] = (struct output){ path, text };
}

/* Adds a folder with the files that all members share. */
static void add_folder(struct init *in, const char *folder)
{
    add_output(in, folder, NULL);
    add_output(in, join_path(in, folder, SECRET_FILE), in->secret);
    add_output(in, join_path(in, folder, PASSWORD_FILE), in->password);
    if (in->authority.certificate)
        add_output(in, join_path(in, folder, AUTHORITY_FILE), in->authority.certificate);
}

static enum kap_status prepare_outputs(struct init *in, struct kap_error *err)
{
    add_folder(in, in->dir);
    if (in->authority.key)
        add_output(in, join_path(in, in->dir, AUTHORITY_KEY_FILE), in->authority.key);
    /* The command is often run in the repository of the rules. */
    add_output(in, join_path(in, in->dir, ".gitignore"), "*\n");
    for (size_t i = 0; i < in->nmembers; i++) {
        struct key_pair pair;
        const char *folder = join_path(in, in->dir, in->members[i]);
        KAP_TRY(obtain_certificate(in, in->members[i], &pair, err));
        add_folder(in, folder);
        add_output(in, join_path(in, folder, CERTIFICATE_FILE), pair.certificate);
        add_output(in, join_path(in, folder, KEY_FILE), pair.key);
        add_output(in, join_path(in, folder, CONFIG_FILE), make_configuration(in, in->members[i]));
    }
    return KAP_OK;
}

/* Files are only written into folders that this run has created, so none is overwritten. */
static enum kap_status write_output(const struct output *o, struct kap_error *err)
{
    if (o->text)
        return kap_file_replace(o->path, kap_str(o->text), err);
    if (mkdir(o->path, 0700) == 0)
        return KAP_OK;
    if (errno == EEXIST)
        return kap_fail(err, KAP_EEXIST, "%s exists, and nothing is overwritten: name a new folder with -dir", o->path);
    return kap_fail(err, KAP_EIO, "cannot create the folder %s: %s", o->path, strerror(errno));
}

/* Writes all outputs. After a failure it removes those that it has written, so that the command can be repeated. */
static enum kap_status write_outputs(const struct init *in, struct kap_error *err)
{
    size_t written = 0;
    enum kap_status st = KAP_OK;
    while (written < in->noutputs && (st = write_output(&in->outputs[written], err)) == KAP_OK)
        written++;
    while (st != KAP_OK && written > 0)
        (void)remove(in->outputs[--written].path);
    return st;
}

/* --- The next steps --- */

/* Returns the path as one word of a shell command. */
static const char *quote_shell(const struct init *in, const char *path)
{
    KAP_AUTO_BUF struct kap_buf word = { 0 };
    for (const unsigned char *c = (const unsigned char *)path; *c; c++)
        kap_buf_addf(&word, isalnum(*c) || *c > 127 || strchr("/._-:", *c) ? "%c" : "\\%c", *c);
    return kap_arena_str(in->arena, kap_buf_str(&word)).p;
}

static void print_installation(const struct init *in, const char *member)
{
    printf("    install -b -m 640 -g kapacitor %s/* %s\n"
           "    systemctl enable kapacitor && systemctl restart kapacitor\n\n",
           member, quote_shell(in, in->config_dir));
}

static void print_first_steps(const struct init *in)
{
    printf("    admin:    %s\n    password: %s\n", in->admin, in->password);
    puts(in->nmembers == 1
             ? "1. Open the port 9092 for users and writers."
             : "1. Open the ports 9090 (TCP and UDP) and 9091 between the members, and 9092 for users and writers.");
    puts("2. Append your services, such as [[slack]], to the " CONFIG_FILE " of each folder, and copy the folder to\n"
         "   its machine. There, as root and with the name of that folder (-b keeps the former " CONFIG_FILE "):\n");
    print_installation(in, in->members[0]);
    fputs("3. ", stdout);
}

/* A running member must keep its configuration, because the new one lacks the services that the user has added. */
static void print_later_steps(const struct init *in)
{
    const char *former = find_member(in, true), *added = find_member(in, false);
    const char *renewed = former ? former : in->members[0];
    printf("The secrets are those of %s.\n", in->from);
    if (in->nformer_members == 0)
        puts("It has no member's folder, so its options are unknown. Check that you have repeated them, such as "
             "-console-url.");
    printf("\nTo renew the certificate of a running member, copy its folder to it. There, as root:\n\n"
           "    install -b -m 640 -g kapacitor %s/" CERTIFICATE_FILE " %s/" KEY_FILE " %s\n"
           "    systemctl reload kapacitor\n\n",
           renewed, renewed, quote_shell(in, in->config_dir));
    if (!added)
        return;
    puts("For a new member, open the same ports as for the others, and append their services, such as [[slack]],\n"
         "to its " CONFIG_FILE ". Copy its folder to it. There, as root:\n");
    print_installation(in, former ? added : "MEMBER");
}

static void print_next_steps(const struct init *in)
{
    KAP_AUTO_FREE char *absolute = realpath(in->dir, NULL);
    const char *dir = quote_shell(in, absolute ? absolute : in->dir), *first = in->members[0];
    printf("Wrote a folder for each member into %s. It has secrets, so keep it in a safe place.\n\n", in->dir);
    if (in->from)
        print_later_steps(in);
    else
        print_first_steps(in);
    puts("Check from here that each member is listed:\n");
    if (in->authority.certificate)
        printf("    export SSL_CERT_FILE=%s/" AUTHORITY_FILE "\n", dir);
    KAP_AUTO_BUF struct kap_buf user = { 0 };
    kap_url_escape_part(&user, kap_str(in->admin));
    printf("    export KAPACITOR_URL=\"https://%s:$(cat %s/" PASSWORD_FILE ")@" KAP_HOST_FORMAT ":9092\"\n"
           "    kapacitor status\n\n",
           user.p, dir, KAP_HOST_ARG(kap_str(first)));
    if (in->authority.certificate)
        printf("Browsers and writers must trust " AUTHORITY_FILE
               ". Renew the certificates within %d days, with -from.\n",
               CERTIFICATE_DAYS);
    puts("docs/guides/production.md continues with users, tokens and rules.");
}

enum kap_status init_run(char **args, size_t n, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct init in = { .arena = arena };
    KAP_TRY(read_arguments(&in, args, n, err));
    KAP_TRY(obtain_secrets(&in, err));
    KAP_TRY(prepare_outputs(&in, err));
    KAP_TRY(write_outputs(&in, err));
    print_next_steps(&in);
    return KAP_OK;
}
