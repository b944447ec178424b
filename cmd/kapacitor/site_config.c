/* Implements site_config.h, which gives the commands that run rules locally the settings of their site. */
#include "site_config.h"

#include "base/memory/mem.h"
#include "config/config.h"
#include "server/registry.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* Returns false if the previous warning was about this file too, since each rule of a site reads the same one. */
static bool is_new_to_warn_of(const char *file)
{
    static char reported[PATH_MAX];
    const bool is_new = strcmp(reported, file) != 0;
    snprintf(reported, sizeof reported, "%s", file);
    return is_new;
}

/* Prints the probable mistakes of the configuration, such as a misspelt key. */
static void print_warnings(const struct kap_config *config, const char *path)
{
    const struct kap_config_note *notes;
    const size_t n = kap_config_notes(config, &notes);
    if (n == 0 || !is_new_to_warn_of(path))
        return;
    for (size_t i = 0; i < n; i++)
        if (notes[i].level == KAP_LOG_WARN)
            fprintf(stderr, "warning: %.*s\n", KAP_STR_ARG(notes[i].text));
}

enum kap_status site_config_read(const char *path, struct site_config *ret, struct kap_error *err)
{
    static const char *const names[] = { "task", "alert", NULL };
    static const char *const env[] = { NULL };
    struct kap_config *config;
    KAP_TRY(kap_config_load(&(struct kap_config_args){ .path = path, .env = env, .only_names = names }, &config, err));
    print_warnings(config, path);
    const struct kap_config_alert *alert = kap_config_section(config, "alert");
    *ret = (struct site_config){ .defaults = kap_node_defaults_from_config(config),
                                 .single_messages = (unsigned)KAP_MIN(KAP_MAX(alert->single_messages, 0), INT32_MAX) };
    /* These are the only settings that are borrowed from the configuration. */
    ret->defaults.prometheus = NULL;
    ret->defaults.nprometheus = 0;
    kap_config_free(config);
    return KAP_OK;
}

/* Returns the path of the nearest kapacitor.conf, which the caller frees, or NULL if there is none. */
static char *find_nearest_file(const char *path)
{
    KAP_AUTO_FREE char *folder = realpath(path, NULL);
    for (char *end = folder ? strchr(folder, '\0') : NULL; end; end = strrchr(folder, '/')) {
        *end = '\0';
        KAP_AUTO_FREE char *file = kap_asprintf("%s/kapacitor.conf", folder);
        if (access(file, F_OK) == 0)
            return KAP_STEAL(file);
    }
    return NULL;
}

/* Returns whether the file can be read and is valid TOML. Otherwise it warns, but not twice in a row for one file. This
 * is no error, because the file may be a template from which the servers' files are made. */
static bool check_syntax(const char *file)
{
    static const char *const nothing[] = { NULL };
    struct kap_config *config;
    struct kap_error err;
    if (kap_config_load(&(struct kap_config_args){ .path = file, .env = nothing, .only_names = nothing }, &config,
                        &err) == KAP_OK) {
        kap_config_free(config);
        return true;
    }
    if (is_new_to_warn_of(file))
        fprintf(stderr, "warning: %s; the default settings apply instead of this file, and -config names another\n",
                err.msg);
    return false;
}

enum kap_status site_config_find(const char *path, struct site_config *ret, struct kap_error *err)
{
    KAP_AUTO_FREE char *file = find_nearest_file(path);
    return site_config_read(file && check_syntax(file) ? file : "/dev/null", ret, err);
}
