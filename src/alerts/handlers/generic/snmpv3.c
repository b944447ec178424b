/* Implements snmpv3.h: validates the settings of SNMP version 3, and derives the engine ID, the keys and the engine's
 * clock for a session of net-snmp. */
#include "alerts/handlers/generic/snmpv3.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

enum {
    PASSPHRASE_MIN = 8, /* In bytes (RFC 3414, section 11.2). */
    ENGINE_ID_MIN = 5,  /* In bytes (RFC 3411, SnmpEngineID). */
    ENGINE_ID_MAX = 32,
    EPOCH_SECONDS = 1 << 20, /* After this many seconds, the engine's time wraps and its boot count increases. */
};

/* Does the part of init_snmp() that version 3 needs: the algorithms, the user-based security model, and a random first
 * salt. */
void kap_snmpv3_start(void)
{
    netsnmp_session any;
    snmp_sess_init(&any); /* This initializes the library as a side effect. */
    netsnmp_ds_set_string(NETSNMP_DS_LIBRARY_ID, NETSNMP_DS_LIB_APPTYPE, "kapacitor");
    init_snmpv3("kapacitor");
    snmp_call_callbacks(SNMP_CALLBACK_LIBRARY, SNMP_CALLBACK_POST_READ_CONFIG, NULL);
}

/* Decodes pairs of hexadecimal digits, appends the bytes at `ret[*n]`, and advances `*n`. Skips dashes between pairs.
 * Returns false for any other character, or if the total would exceed `max` bytes. */
static bool decode_hex(struct kap_str s, u_char *ret, size_t *n, size_t max)
{
    for (size_t i = 0; i < s.n; i += 2) {
        while (i < s.n && s.p[i] == '-')
            i++;
        const int high = i < s.n ? kap_hex_digit(s.p[i]) : -1, low = i + 1 < s.n ? kap_hex_digit(s.p[i + 1]) : -1;
        if (high < 0 || low < 0 || *n == max)
            return false;
        ret[(*n)++] = (u_char)(high << 4 | low);
    }
    return true;
}

/* Writes the engine ID to `ret` and its length to `n`, and returns false if it is invalid. The ID is the configured one
 * if there is any. Otherwise it has net-snmp's enterprise number, the format 5 (octets), and the 16 bytes of the
 * server's UUID. */
static bool make_engine_id(const struct kap_snmpv3 *v, struct kap_str server_id, u_char *ret, size_t *n)
{
    static const u_char prefix[] = { 0x80, 0x00, 0x1f, 0x88, 0x05 };
    *n = 0;
    if (v->engine_id.n) {
        struct kap_str s = v->engine_id;
        if (kap_str_has_prefix(s, KAP_STR("0x")))
            s = kap_strn(s.p + 2, s.n - 2);
        return decode_hex(s, ret, n, ENGINE_ID_MAX) && *n >= ENGINE_ID_MIN;
    }
    memcpy(ret, prefix, sizeof prefix);
    *n = sizeof prefix;
    return decode_hex(server_id, ret, n, ENGINE_ID_MAX) && *n > sizeof prefix;
}

/* Returns `s` in upper case, in the buffer `text`. Returns `fallback` if `s` is empty. */
static const char *to_upper_case(struct kap_str s, const char *fallback, char *text, size_t size)
{
    if (s.n == 0)
        return fallback;
    const size_t n = KAP_MIN(s.n, size - 1);
    for (size_t i = 0; i < n; i++)
        text[i] = (char)(s.p[i] >= 'a' && s.p[i] <= 'z' ? s.p[i] - 32 : s.p[i]);
    text[n] = '\0';
    return text;
}

/* Returns net-snmp's code for the authentication protocol, or a negative number if it is unknown. */
static int find_auth_type(const struct kap_snmpv3 *v)
{
    char text[16];
    return usm_lookup_auth_type(to_upper_case(v->auth_protocol, "SHA", text, sizeof text));
}

/* Returns net-snmp's code for the encryption (privacy) protocol, or a negative number if it is unknown. */
static int find_priv_type(const struct kap_snmpv3 *v)
{
    char text[16];
    return usm_lookup_priv_type(to_upper_case(v->priv_protocol, "AES", text, sizeof text));
}

static enum kap_status check_passphrase(const char *name, struct kap_str s, struct kap_error *err)
{
    if (s.n && s.n < PASSPHRASE_MIN)
        return kap_fail(err, KAP_EINVAL, "snmptrap: %s must have at least %d characters", name, PASSPHRASE_MIN);
    return KAP_OK;
}

enum kap_status kap_snmpv3_check(const struct kap_snmpv3 *v, struct kap_error *err)
{
    u_char id[ENGINE_ID_MAX];
    size_t n;
    if (v->security_name.n == 0 || v->security_name.n > 32)
        return kap_fail(err, KAP_EINVAL, "snmptrap: version 3 needs a security-name of 1 to 32 characters");
    if (find_auth_type(v) < 0)
        return kap_fail(err, KAP_EINVAL,
                        "snmptrap: unknown auth-protocol \"%.*s\", expected MD5, SHA, SHA-224, SHA-256, "
                        "SHA-384 or SHA-512",
                        KAP_STR_ARG(v->auth_protocol));
    if (find_priv_type(v) < 0)
        return kap_fail(err, KAP_EINVAL, "snmptrap: unknown priv-protocol \"%.*s\", expected DES or AES",
                        KAP_STR_ARG(v->priv_protocol));
    KAP_TRY(check_passphrase("auth-passphrase", v->auth_passphrase, err));
    KAP_TRY(check_passphrase("priv-passphrase", v->priv_passphrase, err));
    if (v->priv_passphrase.n && v->auth_passphrase.n == 0)
        return kap_fail(err, KAP_EINVAL, "snmptrap: a priv-passphrase needs an auth-passphrase as well");
    if (v->engine_id.n && !make_engine_id(v, KAP_STR(""), id, &n))
        return kap_fail(err, KAP_EINVAL,
                        "snmptrap: engine-id must be %d to %d bytes in hexadecimal digits, not \"%.*s\"", ENGINE_ID_MIN,
                        ENGINE_ID_MAX, KAP_STR_ARG(v->engine_id));
    return KAP_OK;
}

/* Sets the session's security level according to the passphrases that are given, and derives the keys from them. */
static enum kap_status set_keys(netsnmp_session *s, const struct kap_snmpv3 *v, struct kap_arena *arena,
                                struct kap_error *err)
{
    s->securityLevel = SNMP_SEC_LEVEL_NOAUTH;
    if (v->auth_passphrase.n == 0)
        return KAP_OK;
    s->securityLevel = SNMP_SEC_LEVEL_AUTHNOPRIV;
    s->securityAuthProto = sc_get_auth_oid(find_auth_type(v), &s->securityAuthProtoLen);
    s->securityAuthKeyLen = USM_AUTH_KU_LEN;
    int rc = generate_Ku(s->securityAuthProto, (u_int)s->securityAuthProtoLen,
                         (const u_char *)kap_arena_str(arena, v->auth_passphrase).p, v->auth_passphrase.n,
                         s->securityAuthKey, &s->securityAuthKeyLen);
    if (rc == SNMPERR_SUCCESS && v->priv_passphrase.n) {
        s->securityLevel = SNMP_SEC_LEVEL_AUTHPRIV;
        s->securityPrivProto = sc_get_priv_oid(find_priv_type(v), &s->securityPrivProtoLen);
        s->securityPrivKeyLen = USM_PRIV_KU_LEN;
        rc = generate_Ku(s->securityAuthProto, (u_int)s->securityAuthProtoLen,
                         (const u_char *)kap_arena_str(arena, v->priv_passphrase).p, v->priv_passphrase.n,
                         s->securityPrivKey, &s->securityPrivKeyLen);
    }
    if (rc != SNMPERR_SUCCESS)
        return kap_fail(err, KAP_EINVAL, "snmptrap: the keys of \"%.*s\" cannot be made",
                        KAP_STR_ARG(v->security_name));
    return KAP_OK;
}

/* Removes the session's user from the library's cache. The library remembers users by engine and name, and its keys may
 * be those of another passphrase. */
static void forget_user(netsnmp_session *s)
{
    struct usmUser *user = usm_get_user(s->securityEngineID, s->securityEngineIDLen, s->securityName);
    if (!user)
        return;
    usm_remove_user(user);
    usm_free_user(user);
}

enum kap_status kap_snmpv3_fill_session(netsnmp_session *s, const struct kap_snmpv3 *v, struct kap_str server_id,
                                        int64_t wall_ns, struct kap_arena *arena, struct kap_error *err)
{
    KAP_TRY(kap_snmpv3_check(v, err));
    u_char *id = kap_arena_alloc(arena, ENGINE_ID_MAX);
    size_t n;
    if (!make_engine_id(v, server_id, id, &n))
        return kap_fail(err, KAP_EINVAL, "snmptrap: the server's ID makes no engine-id: set one");
    s->version = SNMP_VERSION_3;
    s->securityModel = SNMP_SEC_MODEL_USM;
    s->securityEngineID = s->contextEngineID = id;
    s->securityEngineIDLen = s->contextEngineIDLen = n;
    s->securityName = kap_arena_strdup(arena, kap_arena_str(arena, v->security_name).p);
    s->securityNameLen = v->security_name.n;
    s->contextName = kap_arena_strdup(arena, kap_arena_str(arena, v->context_name).p);
    s->contextNameLen = v->context_name.n;
    KAP_TRY(set_keys(s, v, arena, err));
    forget_user(s);
    /* Derive the boot count and the engine's time from the wall clock. Together they then always increase, also across
     * restarts, without a file to store them. */
    const int64_t seconds = wall_ns / KAP_S;
    s->engineBoots = (u_int)(seconds / EPOCH_SECONDS);
    s->engineTime = (u_int)(seconds % EPOCH_SECONDS);
    set_enginetime(id, (u_int)n, s->engineBoots, s->engineTime, TRUE);
    return KAP_OK;
}
