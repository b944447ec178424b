/* The interface for service discovery, which finds the targets (HTTP endpoints with metrics) that scrapers read.
 *
 * Each kind of discovery, such as Consul or DNS, is one file discovery_KIND.c that defines a struct kap_discoverer.
 * That consists of a configuration section, whose name a [[scraper]] gives as discoverer-service, and a function that
 * lists the current targets. The function may block on the network, so discoveries.h calls it in the background.
 *
 * A struct kap_found owns the targets in it, and only one thread may change it at a time. There is no other state. */
#ifndef KAP_INPUTS_SCRAPING_DISCOVERY_H
#define KAP_INPUTS_SCRAPING_DISCOVERY_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

#include <jansson.h>
#include <stdatomic.h>

struct kap_discovery { /* The common options, with which the configuration struct of every kind begins. */
    bool enabled;
    struct kap_str id;
    int64_t refresh_ns; /* Interval between updates, or 0 if one update is enough. */
};

/* One target. Its labels become tags of all its points, except for those that begin with "__". As in Prometheus, the
 * labels __scheme__, __metrics_path__ and __param_NAME modify the request. */
struct kap_found_target {
    struct kap_str address; /* "host:port", or only a host for the default port of the scheme. */
    struct kap_reading_tag *labels;
    size_t nlabels;
    struct kap_str source; /* The file or DNS name that listed the target, or "" if the kind has only one source. */
};

/* The list of targets that one update finds. */
struct kap_found {
    struct kap_arena *arena;
    struct kap_found_target *v;
    size_t n, cap;
    /* The `source` for the targets that are added next. */
    struct kap_str source;
    /* During an update, the previous list. May be NULL. */
    const struct kap_found *previous;
    /* The list is usable even if the update fails, because the sources that failed have kept their previous targets. */
    bool is_usable_on_error;
};

void kap_found_init(struct kap_found *f);
void kap_found_done(struct kap_found *f);
/* Adds a target, copying its address and labels. Does nothing if the address is empty. */
void kap_found_add(struct kap_found *f, struct kap_str address, const struct kap_reading_tag *labels, size_t nlabels);
/* Adds the targets that the current `source` had in the previous list. */
void kap_found_keep_previous(struct kap_found *f);
/* Adds the target "host:port" without labels, with brackets around an IPv6 address. Does nothing if the host is
 * empty. */
void kap_found_add_port(struct kap_found *f, struct kap_str host, int64_t port);

/* One kind of discovery. The `config` argument of its functions is one configured element of `section`. */
struct kap_discoverer {
    struct kap_section section;
    /* Adds all current targets to `ret`, and should return early when `cancel` is set. After a failure the caller keeps
     * the previous list, unless `is_usable_on_error` is set. */
    enum kap_status (*find_targets)(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err);
    /* Returns a cheap hash that changes when the targets may have changed. It is polled every second. If it is NULL,
     * only regular updates are made. */
    uint64_t (*get_fingerprint)(const void *config);
};

/* KAP_DISCOVERERS(X) calls the macro X for each kind. */
#define KAP_DISCOVERERS(X) \
    X(azure) \
    X(consul) X(dns) X(ec2) X(file) X(gce) X(kubernetes) X(marathon) X(static) X(triton) X(nerve) X(serverset)
#define KAP_DISCOVERER_DECLARED(kind) extern const struct kap_discoverer kap_discoverer_##kind;
KAP_DISCOVERERS(KAP_DISCOVERER_DECLARED)

/* Fails if the section is enabled but has no ID. `kind` names the section in the message. */
enum kap_status kap_discovery_check_id(const char *kind, const struct kap_discovery *d, struct kap_error *err);

/* Entries for the option table of a kind, whose configuration `type` has its struct kap_discovery in the field
 * `head`. */
#define KAP_DISCOVERY_PROPS(type) \
    KAP_PROP_AT(BOOL, type, head.enabled, NULL, "enabled", "Use this section."), \
        KAP_PROP_AT(STRING, type, head.id, NULL, "id", "Name that scrapers use as discoverer-id.")
#define KAP_REFRESH_PROP(type) \
    KAP_PROP_AT(DURATION, type, head.refresh_ns, NULL, "refresh-interval", "Time between two updates of the targets.")

#endif
