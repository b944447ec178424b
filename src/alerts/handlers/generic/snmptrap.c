/* The `snmptrap` handler, which sends an SNMP trap (RFC 3416, section 4.2.6) of version 2c or 3 over UDP for each
 * event. It uses the single-session functions of net-snmp, under a lock because the library has global state. snmpv3.c
 * sets up the security of version 3.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_trap(), which may block. Its result is a verdict: sent, retry later,
 * or give up. */
#include "alerts/handlers/generic/snmpv3.h"

#include "alerts/notify/spec.h"
#include "base/network/address.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/threads/lock.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/transport/lookup.h"
#include "alerts/handlers/util.h"

#include <math.h>

/* One variable that the user adds to the trap. */
struct trap_variable {
    /* `type` is c (counter), i (integer), n (null), s (string) or t (time ticks). `value` is a template. */
    struct kap_str oid, type, value;
};

/* The limit for all rendered values together. The whole trap must fit into a UDP datagram of 65,507 bytes. */
#define DATAGRAM_BYTES 60000

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str trap_oid;
    struct trap_variable *data;
    size_t ndata;
    struct kap_str version; /* If this or a string of `v3` is empty, the configuration's value applies. */
    struct kap_snmpv3 v3;
};

/* The [snmptrap] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled;
    struct kap_str addr, community, version;
    int64_t retries;
    struct kap_snmpv3 v3;
};

static void append_variable(struct options *o, struct kap_arena *arena, struct trap_variable d)
{
    o->data = KAP_ARENA_GROW(arena, o->data, o->ndata);
    o->data[o->ndata++] = d;
}

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    return kap_arg_text(&((struct options *)options)->trap_oid, arena, args, nargs, 0, "snmpTrap", err);
}

/* Reads the arguments of the TICKscript property .data(oid, type, value). */
static enum kap_status set_data(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                struct kap_error *err)
{
    struct trap_variable d;
    KAP_TRY(kap_arg_text(&d.oid, arena, args, nargs, 0, "data", err));
    KAP_TRY(kap_arg_text(&d.type, arena, args, nargs, 1, "data", err));
    KAP_TRY(kap_arg_text(&d.value, arena, args, nargs, 2, "data", err));
    append_variable(options, arena, d);
    return KAP_OK;
}

/* Reads the option `data-list` of a handler definition, which is a list of variables. Returns KAP_ENOTFOUND for other
 * keys. */
static enum kap_status read_option(void *options, struct kap_arena *arena, const char *key, const struct json_t *value,
                                   struct kap_error *err)
{
    static const char *const names[] = { "oid", "type", "value", NULL };
    if (strcasecmp(key, "data-list") != 0)
        return KAP_ENOTFOUND;
    if (!json_is_array(value))
        return kap_option_no_list(err, key, value);
    for (size_t i = 0; i < json_array_size(value); i++) {
        struct kap_str texts[3];
        KAP_TRY(kap_option_item(key, value, i, names, texts, arena, err));
        append_variable(options, arena, (struct trap_variable){ texts[0], texts[1], texts[2] });
    }
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, trap_oid, "trapOid", "trap-oid", "OID of the trap."),
    { .kind = KAP_PROP_CALL,
      .name = "data",
      .set = set_data,
      .signature = "(oid string, type string, value string)",
      .doc = "Adds a variable: type c (counter), i (integer), n (null), s (text) or t (time ticks); value is a "
             "template." },
    KAP_OPTION(STRING, version, "version", "version", "Version of the trap: 2c or 3."),
    KAP_OPTION(STRING, v3.security_name, "securityName", "security-name", "User, for version 3."),
    KAP_OPTION(STRING, v3.auth_protocol, "authProtocol", "auth-protocol",
               "MD5, SHA (the default) or SHA-224 to SHA-512."),
    KAP_SENSITIVE_OPTION(v3.auth_passphrase, "authPassphrase", "auth-passphrase", "Signs the traps, if given."),
    KAP_OPTION(STRING, v3.priv_protocol, "privProtocol", "priv-protocol", "DES or AES (the default)."),
    KAP_SENSITIVE_OPTION(v3.priv_passphrase, "privPassphrase", "priv-passphrase", "Encrypts the traps, if given."),
    KAP_OPTION(STRING, v3.context_name, "contextName", "context-name", "Context name, for version 3."),
    KAP_OPTION(STRING, v3.engine_id, "engineID", "engine-id",
               "Engine ID in hexadecimal digits, for version 3. Default: derived from the server's ID."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Send SNMP traps."),
    KAP_CONFIG(STRING, addr, "addr", "Address of the receiver, as host:port."),
    KAP_SECRET(community, "community", "Community name."),
    KAP_CONFIG(INT, retries, "retries", "Not used: traps are not acknowledged."),
    KAP_CONFIG(STRING, version, "version", "Version of the traps: 2c or 3."),
    KAP_CONFIG(STRING, v3.security_name, "security-name", "User, for version 3."),
    KAP_CONFIG(STRING, v3.auth_protocol, "auth-protocol", "MD5, SHA (the default) or SHA-224 to SHA-512."),
    KAP_SECRET(v3.auth_passphrase, "auth-passphrase",
               "Passphrase that signs traps of version 3, at least 8 characters. Default: traps are not signed."),
    KAP_CONFIG(STRING, v3.priv_protocol, "priv-protocol", "DES or AES (the default)."),
    KAP_SECRET(v3.priv_passphrase, "priv-passphrase",
               "Passphrase that encrypts traps of version 3, at least 8 characters. Default: traps are not encrypted."),
    KAP_CONFIG(STRING, v3.context_name, "context-name", "Context name, for version 3."),
    KAP_CONFIG(STRING, v3.engine_id, "engine-id",
               "Engine ID in hexadecimal digits, for version 3. Default: derived from the server's ID."),
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    struct config *c = config;
    kap_props_init_strings(config, config_props);
    c->version = KAP_STR("2c");
    c->addr = KAP_STR("localhost:162");
    c->community = KAP_STR("kapacitor");
    c->retries = 1;
}

/* Determines the SNMP version and, in `v3`, the settings for version 3. Each comes from the options, or else from the
 * configuration `c`, which may be NULL. Sets `is_v3` to false for version 2c. Fails if the result is invalid. */
static enum kap_status choose_version(const struct options *o, const struct config *c, struct kap_snmpv3 *v3,
                                      bool *is_v3, struct kap_error *err)
{
    static const struct kap_snmpv3 nothing;
    const struct kap_str version = kap_or(o->version, c ? c->version : KAP_STR("2c"));
    *is_v3 = kap_str_is(version, "3");
    if (!*is_v3 && !kap_str_is(version, "2c"))
        return kap_fail(err, KAP_EINVAL, "snmptrap: unknown version \"%.*s\", expected 2c or 3", KAP_STR_ARG(version));
    const struct kap_snmpv3 *from_options = &o->v3, *from_config = c ? &c->v3 : &nothing;
    *v3 = (struct kap_snmpv3){
        .security_name = kap_or(from_options->security_name, from_config->security_name),
        .auth_protocol = kap_or(from_options->auth_protocol, from_config->auth_protocol),
        .auth_passphrase = kap_or(from_options->auth_passphrase, from_config->auth_passphrase),
        .priv_protocol = kap_or(from_options->priv_protocol, from_config->priv_protocol),
        .priv_passphrase = kap_or(from_options->priv_passphrase, from_config->priv_passphrase),
        .context_name = kap_or(from_options->context_name, from_config->context_name),
        .engine_id = kap_or(from_options->engine_id, from_config->engine_id),
    };
    /* A validation without the configuration cannot check this, as the section may supply what the options lack. */
    return *is_v3 && c ? kap_snmpv3_check(v3, err) : KAP_OK;
}

/* Parses a numeric OID such as "1.3.6.1.4.1" into `ret`, and sets `n` to its length. Returns false unless the text is a
 * list of at least two such numbers. */
static bool parse_oid(struct kap_str s, oid *ret, size_t *n)
{
    *n = 0;
    if (s.n && s.p[0] == '.')
        s = kap_strn(s.p + 1, s.n - 1);
    while (s.n) {
        const char *dot = memchr(s.p, '.', s.n);
        const size_t digits = dot ? (size_t)(dot - s.p) : s.n;
        int64_t part;
        if (*n == MAX_OID_LEN || !kap_str_to_i64(kap_strn(s.p, digits), &part) || part < 0 || part > UINT32_MAX)
            return false;
        ret[(*n)++] = (oid)part;
        s = dot ? kap_strn(dot + 1, s.n - digits - 1) : kap_strn(s.p + digits, 0);
        if (dot && s.n == 0)
            return false;
    }
    return *n >= 2;
}

/* Checks that there is a trap OID, and that each variable has a known type. */
static enum kap_status check_data(const struct options *o, struct kap_error *err)
{
    if (o->trap_oid.n == 0)
        return kap_fail(err, KAP_EINVAL, "you must supply a trap Oid");
    for (size_t i = 0; i < o->ndata; i++) {
        const struct trap_variable *d = &o->data[i];
        if (d->type.n != 1 || !strchr("cinst", d->type.p[0]))
            return kap_fail(err, KAP_EINVAL, "unsupported data type \"%.*s\" for data entry \"%.*s\"",
                            KAP_STR_ARG(d->type), KAP_STR_ARG(d->oid));
    }
    return KAP_OK;
}

static enum kap_status check_script(const void *options, struct kap_error *err)
{
    const struct options *o = options;
    if (check_data(o, err) != KAP_OK)
        return kap_wrap(err, "invalid SNMP trap \"%.*s\"", KAP_STR_ARG(o->trap_oid));
    return KAP_OK;
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    oid parsed[MAX_OID_LEN];
    size_t n;
    struct kap_snmpv3 v3;
    bool is_v3;
    for (size_t i = 0; i < o->ndata; i++)
        KAP_TRY(kap_event_render_check("data", o->data[i].value, err));
    KAP_TRY(choose_version(o, env->nconfigs ? env->config : NULL, &v3, &is_v3, err));
    KAP_TRY(check_data(o, err));
    if (!parse_oid(o->trap_oid, parsed, &n))
        return kap_fail(err, KAP_EINVAL, "invalid trap Oid \"%.*s\"", KAP_STR_ARG(o->trap_oid));
    for (size_t i = 0; i < o->ndata; i++)
        if (!parse_oid(o->data[i].oid, parsed, &n))
            return kap_fail(err, KAP_EINVAL, "invalid data Oid \"%.*s\"", KAP_STR_ARG(o->data[i].oid));
    return KAP_OK;
}

/* Initializes net-snmp. It runs once, before the first trap. */
static void start_library(void)
{
    /* init_snmp() is not called, because it would read the MIBs and the files of the machine's SNMP tools. All OIDs
     * here are numeric. */
    netsnmp_ds_set_boolean(NETSNMP_DS_LIBRARY_ID, NETSNMP_DS_LIB_DONT_READ_CONFIGS, 1);
    netsnmp_ds_set_boolean(NETSNMP_DS_LIBRARY_ID, NETSNMP_DS_LIB_DONT_PERSIST_STATE, 1);
    snmp_disable_log();
    kap_snmpv3_start();
}

/* Parses a number, rounds it to an integer, and clamps it to the range of the types 'i' and 't'. Returns false if the
 * text is not a number, as when the template refers to a missing field. */
static bool read_number(struct kap_str text, char type, int64_t *ret)
{
    double value;
    text = kap_str_trim(text); /* YAML may add a newline. */
    if (!kap_str_to_i64(text, ret)) {
        if (!kap_str_to_f64(text, &value) || !(fabs(value) < 9e18))
            return false;
        *ret = llround(value);
    }
    if (type == 'i')
        *ret = KAP_MIN(KAP_MAX(*ret, INT32_MIN), INT32_MAX);
    else if (type == 't')
        *ret = KAP_MIN(KAP_MAX(*ret, 0), UINT32_MAX);
    return true;
}

/* Adds a variable to the trap, with the rendered `value` converted to the variable's type. */
static enum kap_status add_variable(netsnmp_pdu *pdu, const struct trap_variable *d, struct kap_str value,
                                    struct kap_error *err)
{
    oid name[MAX_OID_LEN];
    size_t n;
    int64_t number = 0;
    if (!parse_oid(d->oid, name, &n))
        return kap_fail(err, KAP_EINVAL, "invalid data Oid \"%.*s\"", KAP_STR_ARG(d->oid));
    char type = d->type.p[0];
    if (type != 's' && type != 'n' && !read_number(value, type, &number))
        type = 's'; /* Send the value as a string, so that the alert is not lost. */
    const int32_t integer = (int32_t)number;
    const u_int ticks = (u_int)number;
    long wide = integer;
    u_long unsigned_wide = ticks;
    struct counter64 counter = { .high = (u_long)((uint64_t)number >> 32),
                                 .low = (u_long)((uint64_t)number & UINT32_MAX) };
    switch (type) {
    case 'c': snmp_pdu_add_variable(pdu, name, n, ASN_COUNTER64, &counter, sizeof counter); break;
    case 'i': snmp_pdu_add_variable(pdu, name, n, ASN_INTEGER, &wide, sizeof wide); break;
    case 't': snmp_pdu_add_variable(pdu, name, n, ASN_TIMETICKS, &unsigned_wide, sizeof unsigned_wide); break;
    case 'n': snmp_pdu_add_variable(pdu, name, n, ASN_NULL, NULL, 0); break;
    default: snmp_pdu_add_variable(pdu, name, n, ASN_OCTET_STR, value.p, value.n); break;
    }
    return KAP_OK;
}

/* Adds all variables to the trap: the mandatory sysUpTime and snmpTrapOID, and then the user's. Also records them for
 * the alert history. */
static enum kap_status fill_trap(netsnmp_pdu *pdu, const struct options *o, const struct kap_handler_env *env,
                                 const struct kap_event *ev, struct kap_arena *arena, struct kap_error *err)
{
    static const oid up_time[] = { 1, 3, 6, 1, 2, 1, 1, 3, 0 }, trap[] = { 1, 3, 6, 1, 6, 3, 1, 1, 4, 1, 0 };
    u_long ticks = 1000;
    oid value[MAX_OID_LEN];
    size_t n;
    if (!parse_oid(o->trap_oid, value, &n))
        return kap_fail(err, KAP_EINVAL, "invalid trap Oid \"%.*s\"", KAP_STR_ARG(o->trap_oid));
    snmp_pdu_add_variable(pdu, up_time, KAP_COUNT(up_time), ASN_TIMETICKS, &ticks, sizeof ticks);
    snmp_pdu_add_variable(pdu, trap, KAP_COUNT(trap), ASN_OBJECT_ID, value, n * sizeof *value);
    size_t bytes = 0;
    KAP_AUTO_BUF struct kap_buf history_text = { 0 };
    kap_buf_addf(&history_text, "trap %.*s\n", KAP_STR_ARG(o->trap_oid));
    for (size_t i = 0; i < o->ndata; i++) {
        struct kap_str text;
        KAP_TRY(kap_event_render("data", o->data[i].value, ev, env, arena, &text, err));
        bytes += text.n;
        if (bytes > DATAGRAM_BYTES)
            return kap_fail(err, KAP_ELIMIT, "the trap's data are larger than a UDP datagram, %d bytes",
                            DATAGRAM_BYTES);
        KAP_TRY(add_variable(pdu, &o->data[i], text, err));
        kap_buf_addf(&history_text, "%.*s = %.*s\n", KAP_STR_ARG(o->data[i].oid), KAP_STR_ARG(text));
    }
    kap_record_content(env, kap_buf_str(&history_text));
    return KAP_OK;
}

/* Initializes a session with the receiver's address, and with the community (version 2c) or the user (version 3). */
static enum kap_status fill_session(netsnmp_session *session, const struct options *o, const struct config *c,
                                    const struct kap_handler_env *env, struct kap_arena *arena, struct kap_error *err)
{
    struct kap_snmpv3 v3;
    bool is_v3;
    snmp_sess_init(session);
    session->peername = kap_arena_printf(arena, "%s:%.*s", c->addr.n && *c->addr.p == '[' ? "udp6" : "udp",
                                         KAP_STR_ARG(c->addr));
    KAP_TRY(choose_version(o, c, &v3, &is_v3, err));
    if (is_v3)
        return kap_snmpv3_fill_session(session, &v3, env->server_id, kap_clock_wall(&kap_clock_system), arena, err);
    session->version = SNMP_VERSION_2c;
    session->community = (u_char *)kap_arena_strdup(arena, kap_arena_str(arena, c->community).p);
    session->community_len = c->community.n;
    return KAP_OK;
}

/* Opens a session and sends the trap, unless another cluster member may have taken over the delivery. Takes ownership
 * of `pdu`. */
static enum kap_verdict transmit(const struct options *o, const struct config *c, const struct kap_handler_env *env,
                                 netsnmp_pdu *pdu, struct kap_arena *arena, struct kap_error *err)
{
    netsnmp_session session;
    if (fill_session(&session, o, c, env, arena, err) != KAP_OK) {
        snmp_free_pdu(pdu);
        return KAP_GIVE_UP;
    }
    void *handle = snmp_sess_open(&session);
    if (!handle) {
        snmp_free_pdu(pdu);
        kap_fail(err, KAP_EIO, "snmptrap: %.*s: %s", KAP_STR_ARG(c->addr), snmp_api_errstring(session.s_snmp_errno));
        return KAP_RETRY;
    }
    const bool sent = kap_may_send(env) && snmp_sess_send(handle, pdu) != 0;
    if (!sent) {
        snmp_free_pdu(pdu);
        kap_fail(err, KAP_EIO, "snmptrap: %.*s: the trap could not be sent", KAP_STR_ARG(c->addr));
    }
    snmp_sess_close(handle);
    return sent ? KAP_SENT : KAP_RETRY;
}

/* Replaces the host name in `addr` by its numeric address. Otherwise the library would resolve it, without a time limit
 * and while the lock is held. */
static enum kap_status resolve_receiver(struct kap_str *addr, const struct kap_handler_env *env,
                                        struct kap_arena *arena, struct kap_error *err)
{
    const struct kap_address to = kap_address_split(*addr);
    const char *host = kap_cstr(arena, to.name);
    if (!host[strspn(host, "0123456789")]) /* The address is only a port. */
        return KAP_OK;
    const struct kap_lookup lookup = { host, NULL, *addr->p == '[' ? AF_INET6 : AF_INET, 10 * KAP_S, env->is_stopping };
    struct addrinfo *found;
    char number[NI_MAXHOST];
    KAP_TRY(kap_look_up_host(&lookup, arena, &found, err));
    if (getnameinfo(found->ai_addr, found->ai_addrlen, number, sizeof number, NULL, 0, NI_NUMERICHOST) == 0)
        *addr = kap_str(kap_arena_printf(arena, KAP_HOST_FORMAT "%.*s", KAP_HOST_ARG(kap_str(number)),
                                         (int)(addr->n - to.host.n), addr->p + to.host.n));
    return KAP_OK;
}

static enum kap_verdict send_trap(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                  struct kap_error *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    static kap_mutex lock = KAP_MUTEX("handlers/snmptrap");
    struct config c = *(const struct config *)env->config;
    pthread_once(&once, start_library);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    if (resolve_receiver(&c.addr, env, arena, err) != KAP_OK) {
        kap_wrap(err, "snmptrap");
        return KAP_RETRY;
    }
    kap_lock(&lock); /* Request IDs and other state are global in the library. */
    netsnmp_pdu *pdu = snmp_pdu_create(SNMP_MSG_TRAP2);
    enum kap_verdict verdict = KAP_GIVE_UP;
    if (fill_trap(pdu, options, env, ev, arena, err) == KAP_OK)
        verdict = transmit(options, &c, env, pdu, arena, err);
    else
        snmp_free_pdu(pdu);
    kap_unlock(&lock);
    return verdict;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "trap-oid", NULL, "\"1.1.1.1\"" },
    { "data-list", NULL, "[{\"oid\":\"1.1.1.1.2\",\"type\":\"s\",\"value\":\"test snmptrap message\"}]" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "addr", "must specify addr" },
    { 0 },
};

const struct kap_handler_type kap_handler_snmptrap = {
    .kind = "snmptrap",
    .method = "snmpTrap",
    .shown = "SNMPTrapHandler",
    .doc = "Sends an SNMP trap for each event.",
    .signature = "(trapOid string)",
    .options_size = sizeof(struct options),
    .init = init_options,
    .args = read_args,
    .props = props,
    .option = read_option,
    .check = check_options,
    .check_script = check_script,
    .inline_error_prefix = "failed to create SNMP handler",
    .section = "snmptrap",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .send = send_trap,
};
