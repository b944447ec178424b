/* Implements environment.h. */
#include "environment.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns whether the C library can use this value of $TZ. If it cannot, it uses UTC without an error. */
static bool is_known_zone(const char *zone)
{
    const char *folder = getenv("TZDIR");
    zone += zone[0] == ':';
    if (!*zone || strcmp(zone, "UTC") == 0)
        return true;
    /* A rule in the syntax of POSIX, such as "CET-1CEST,M3.5.0,M10.5.0/3", has its offset before any slash. */
    if (isdigit((unsigned char)zone[strcspn(zone, "/0123456789")]))
        return true;
    KAP_AUTO_FREE char *path = zone[0] == '/'
                                   ? kap_strdup(zone)
                                   : kap_asprintf("%s/%s", folder && *folder ? folder : "/usr/share/zoneinfo", zone);
    return access(path, R_OK) == 0;
}

void kap_environment_log_warnings(const struct kap_config *config)
{
    const struct kap_config_root *root = kap_config_section(config, "");
    const char *zone = getenv("TZ"), *authorities = getenv("SSL_CERT_FILE");
    if (zone && !is_known_zone(zone))
        kap_log(KAP_LOG_WARN, "run", "the time zone in TZ is unknown, so local times are in UTC",
                kap_kv_s("zone", zone));
    if (authorities && *authorities && access(authorities, R_OK) != 0)
        kap_log(KAP_LOG_WARN, "run", "the certificate authorities in SSL_CERT_FILE cannot be read",
                kap_kv_s("path", authorities));
    if (root->data_dir.n && root->data_dir.p[0] != '/') {
        KAP_AUTO_FREE char *current = getcwd(NULL, 0);
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", current ? current : ".", root->data_dir.p);
        kap_log(KAP_LOG_WARN, "run", "data_dir is relative to the current directory, and ~ is not expanded",
                kap_kv_s("path", path));
    }
}
