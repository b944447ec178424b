/* Implements site_config.h, which gives the commands that run rules locally the settings of their site. */
#include "site_config.h"

#include "base/memory/mem.h"
#include "commands.h"
#include "config/config.h"
#include "server/registry.h"

#include <stdio.h>
#include <strings.h>
#include <unistd.h>

static const char *get_edition_variable(void)
{
    const char *edition = getenv("KAPACITOR_EDITION");
    return edition ? edition : "";
}

enum kap_status site_config_read(const char *path, struct site_config *ret, struct kap_error *err)
{
    static const char *const names[] = { "edition", "task", "alert", NULL };
    KAP_AUTO_FREE char *variable = kap_asprintf("KAPACITOR_EDITION=%s", get_edition_variable());
    const char *const env[] = { variable, NULL };
    struct kap_config *config;
    KAP_TRY(kap_config_load(&(struct kap_config_args){ .path = path, .env = env, .only_names = names }, &config, err));
    const struct kap_config_root *top = kap_config_section(config, "");
    const struct kap_config_alert *alert = kap_config_section(config, "alert");
    *ret = (struct site_config){ .has_edition = top->edition.n > 0,
                                 .defaults = kap_node_defaults_from_config(config),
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
        if (access(file, R_OK) == 0)
            return KAP_STEAL(file);
    }
    return NULL;
}

/* Returns whether a line of the file begins with the key `edition`. Other files are not parsed at all, because they may
 * be templates that are not valid TOML. */
static bool has_edition_line(const char *file)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    if (!file || kap_program_read_file(file, &text, &err) != KAP_OK)
        return false;
    for (const char *line = kap_buf_str(&text).p; line; line = strchr(line, '\n')) {
        line += strspn(line, " \t\r\n\"'");
        if (strncasecmp(line, "edition", strlen("edition")) == 0)
            return true;
    }
    return false;
}

enum kap_status site_config_find(const char *path, struct site_config *ret, struct kap_error *err)
{
    KAP_AUTO_FREE char *file = find_nearest_file(path);
    *ret = (struct site_config){ 0 };
    if (!get_edition_variable()[0] && !has_edition_line(file))
        return KAP_OK;
    const char *source = file ? file : "/dev/null";
    struct site_config found;
    KAP_TRY(site_config_read(source, &found, err));
    if (found.has_edition)
        *ret = found;
    else
        fprintf(stderr, "%s: warning: this file is not used, because it selects no edition before the first section\n",
                source);
    return KAP_OK;
}
