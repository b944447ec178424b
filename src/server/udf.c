/* Defines the configuration section of user-defined functions (UDFs), and builds a registry that includes them
 * (udf.h). */
#include "server/udf.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/time/duration.h"
#include "server/registry.h"

/* One [udf.functions.NAME] section. The table `props` describes its keys. */
struct udf_config {
    struct kap_str name, prog, socket;
    struct kap_strings args;
    struct kap_config_pairs env;
    int64_t timeout_ns;
};

struct kap_udfs {
    /* Runs the processes and connections of all functions. NULL if none is configured. */
    struct kap_udf_host *host;
    /* How each of the `n` functions is started or reached. */
    struct kap_udf_program *programs;
    size_t n;
    /* The descriptions that the functions have given of themselves. */
    struct kap_udf_functions *functions;
    /* The server's registry, extended by the functions. */
    struct kap_registry registry;
};

/* ---- [udf.functions.NAME] ---- */

static void init_section(void *config)
{
    *(struct udf_config *)config = (struct udf_config){ .name = KAP_STR(""),
                                                        .prog = KAP_STR(""),
                                                        .socket = KAP_STR("") };
}

static enum kap_status set_env(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err)
{
    return kap_config_add_pair(&((struct udf_config *)config)->env, arena, args, nargs, false, err);
}

/* Validates a section. It needs a timeout, and either a program or a socket. */
static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct udf_config *c = config;
    if (c->timeout_ns <= KAP_MS)
        kap_fail(err, KAP_EINVAL, "timeout is too small: it must be more than 1ms, e.g. \"10s\"");
    else if (c->socket.n && (c->prog.n || c->args.n || c->env.n))
        kap_fail(err, KAP_EINVAL, "both socket and process config provided");
    else if (!c->socket.n && !c->prog.n)
        kap_fail(err, KAP_EINVAL, "must set either prog or socket");
    else
        return KAP_OK;
    return kap_wrap(err, "UDF %.*s", KAP_STR_ARG(c->name));
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct udf_config, prog, NULL, "prog",
                "Program that is started for each node that uses the function."),
    KAP_PROP_AT(STRINGS, struct udf_config, args, NULL, "args", "Its arguments."),
    { .kind = KAP_PROP_CALL,
      .option = "env",
      .set = set_env,
      .doc = "Environment variables of the program: { NAME = \"value\" }." },
    KAP_PROP_AT(STRING, struct udf_config, socket, NULL, "socket",
                "Unix socket of a running function, instead of a program."),
    KAP_PROP_AT(DURATION, struct udf_config, timeout_ns, NULL, "timeout",
                "Time without a response after which the function has failed, such as \"10s\". Required."),
    { .kind = KAP_PROP_END },
};

const struct kap_section kap_udf_section = {
    .name = "udf.functions",
    .doc = "A user defined function.",
    .size = sizeof(struct udf_config),
    .init = init_section,
    .props = props,
    .is_repeatable = true,
    .is_keyed = true,
    .key_offset = offsetof(struct udf_config, name),
    .check = check_section,
};

/* ---- starting and stopping ---- */

/* Copies a line that a function has logged to the server's log. */
static void log_udf_line(void *ctx, const struct kap_udf_line *line)
{
    kap_log(KAP_LOG_INFO, "udf", "UDF log", kap_kv_n("udf", line->udf), kap_kv_n("task", line->task),
            kap_kv_n("node", line->node), kap_kv_n("text", line->text));
}

/* Converts a section to the options for its function. The caller frees the array `env`; the strings are borrowed. */
static struct kap_udf_program make_program(const struct udf_config *c)
{
    struct kap_udf_program p = { .name = c->name,
                                 .prog = c->prog,
                                 .args = c->args.v,
                                 .nargs = c->args.n,
                                 .env = KAP_ARRAY(struct kap_udf_variable, c->env.n + 1),
                                 .socket = c->socket,
                                 .timeout_ns = c->timeout_ns };
    for (; p.nenv < c->env.n; p.nenv++)
        p.env[p.nenv] = (struct kap_udf_variable){ c->env.v[p.nenv].key, c->env.v[p.nenv].value };
    return p;
}

/* Waits for the description of each function, and logs the outcome. The requests were all sent at once, so the waits
 * overlap. */
static void await_descriptions(const struct kap_udfs *u)
{
    for (size_t i = 0; i < u->n; i++) {
        struct kap_error err;
        const struct kap_kv name = kap_kv_n("udf", u->programs[i].name);
        if (kap_udf_function_check(u->functions, i, &err) == KAP_OK)
            kap_log(KAP_LOG_INFO, "udf", "loaded UDF info", name);
        else
            kap_log(KAP_LOG_ERROR, "udf", "failed to load UDF info", name, kap_kv_s("err", err.msg));
    }
}

enum kap_status kap_udfs_new(const struct kap_config *config, const char *data_dir, struct kap_udfs **ret,
                             struct kap_error *err)
{
    size_t n;
    const struct udf_config *sections = kap_config_elements(config, "udf.functions", &n);
    struct kap_udf_host *host = NULL;
    if (n)
        KAP_TRY(kap_udf_host_new(log_udf_line, NULL, &host, err));
    struct kap_udfs *u = KAP_NEW(struct kap_udfs);
    *ret = u;
    u->registry = kap_daemon_registry;
    u->registry.defaults = kap_node_defaults_from_config(config);
    if (n == 0)
        return KAP_OK;
    u->host = host;
    u->programs = KAP_ARRAY(struct kap_udf_program, n);
    for (; u->n < n; u->n++)
        u->programs[u->n] = make_program(&sections[u->n]);
    KAP_AUTO_FREE char *dir = data_dir ? kap_asprintf("%s/udf", data_dir) : NULL;
    if (dir && kap_make_folder(dir, 0700, NULL) == KAP_OK)
        kap_make_private(dir);
    u->functions = kap_udf_functions_new(u->host, u->programs, n, dir);
    u->registry.udf = kap_udf_find_type;
    u->registry.ctx = u->functions;
    await_descriptions(u);
    return KAP_OK;
}

void kap_udfs_shorten_timeouts(struct kap_udfs *u)
{
    if (u->host)
        kap_udf_host_shorten_timeouts(u->host);
}

void kap_udfs_free(struct kap_udfs *u)
{
    if (!u)
        return;
    kap_udf_functions_free(u->functions);
    kap_udf_host_free(u->host);
    for (size_t i = 0; i < u->n; i++)
        kap_free(u->programs[i].env);
    kap_free(u->programs);
    kap_free(u);
}

const struct kap_registry *kap_udfs_registry(const struct kap_udfs *u)
{
    return &u->registry;
}
