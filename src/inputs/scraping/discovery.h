/* Where scrapers find their targets. Each kind of discovery is one file with one descriptor: a section of the
 * configuration, whose name scrapers give as discoverer-service, and a function that looks once.
 *
 * Looking may wait for a network; discoveries.h does it behind the scraper's back. Ownership: what is found belongs to
 * the struct kap_found. Threads: plain data and functions of it; a struct kap_found belongs to one at a time. */
#ifndef KAP_INPUTS_SCRAPING_DISCOVERY_H
#define KAP_INPUTS_SCRAPING_DISCOVERY_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

#include <jansson.h>
#include <stdatomic.h>

struct kap_discovery { /* what the configuration of every kind begins with */
    bool enabled;
    struct kap_str id;
    int64_t refresh_ns; /* between two looks; 0: one is enough */
};

/* Labels become tags of all points of the target. Those that begin with __ do not, but three of Prometheus' define
 * the request: __scheme__, __metrics_path__ and __param_NAME. */
struct kap_found_target {
    struct kap_str address; /* "host:port"; without a port that of the scheme */
    struct kap_reading_tag *labels;
    size_t nlabels;
    struct kap_str source; /* the file or name that it is from; "": there is but one */
};

struct kap_found {
    struct kap_arena *arena;
    struct kap_found_target *v;
    size_t n, cap;
    struct kap_str source;            /* of the targets that are added next */
    const struct kap_found *previous; /* the previous result, during an update; may be NULL */
    bool is_usable_on_error;          /* a failed look is of use: what could not be asked is as before */
};

void kap_found_init(struct kap_found *f);
void kap_found_done(struct kap_found *f);
/* Copies; an empty address is left out. */
void kap_found_add(struct kap_found *f, struct kap_str address, const struct kap_reading_tag *labels, size_t nlabels);
/* Keeps what the present source had before. */
void kap_found_keep_previous(struct kap_found *f);
/* "host:port", with brackets around an IPv6 address. */
void kap_found_add_port(struct kap_found *f, struct kap_str host, int64_t port);

struct kap_discoverer {
    struct kap_section section;
    /* Everything that there is now; a failure leaves what was found before. */
    enum kap_status (*find_targets)(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err);
    /* Something that differs when there is more to find, asked every second. NULL: it takes a look to know. */
    uint64_t (*get_fingerprint)(const void *config);
};

/* All kinds. */
#ifdef KAP_WITH_ZOOKEEPER
#define KAP_ZOOKEEPER_DISCOVERERS(X) X(nerve) X(serverset)
#else
#define KAP_ZOOKEEPER_DISCOVERERS(X)
#endif
#define KAP_DISCOVERERS(X) \
    X(azure) \
    X(consul) X(dns) X(ec2) X(file) X(gce) X(kubernetes) X(marathon) X(static) X(triton) KAP_ZOOKEEPER_DISCOVERERS(X)
#define KAP_DISCOVERER_DECLARED(kind) extern const struct kap_discoverer kap_discoverer_##kind;
KAP_DISCOVERERS(KAP_DISCOVERER_DECLARED)

/* For check(): every kind needs an ID. */
enum kap_status kap_discovery_check_id(const char *kind, const struct kap_discovery *d, struct kap_error *err);

#define KAP_DISCOVERY_PROPS(type) \
    KAP_PROP_AT(BOOL, type, head.enabled, NULL, "enabled", "Use this section."), \
        KAP_PROP_AT(STRING, type, head.id, NULL, "id", "Name that scrapers use as discoverer-id.")
#define KAP_REFRESH_PROP(type) \
    KAP_PROP_AT(DURATION, type, head.refresh_ns, NULL, "refresh-interval", "Time between two updates of the targets.")

#endif
