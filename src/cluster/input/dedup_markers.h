/* A dedup marker says whether a point in the replicated log counts, or is a copy of an equal point that the cluster has
 * had already. The member that has received the point sets the marker (arrivals.h). Every member then compares it with
 * its dedup window, which holds the hashes of recent points (dedup_window.h).
 *
 * The markers of an entry are run-length encoded. Each run has four integers: its number of points, and their `kind`,
 * `earlier` and `origin`. All functions are pure. */
#ifndef KAP_CLUSTER_INPUT_DEDUP_MARKERS_H
#define KAP_CLUSTER_INPUT_DEDUP_MARKERS_H

#include "base/containers/buf.h"

/* These numbers are part of the protocol. */
enum kap_dedup_marker_kind {
    /* The point is a copy if the cluster has counted more than `earlier` equal points. */
    KAP_DEDUP_MARKER_WRITTEN,
    /* The point always counts. */
    KAP_DEDUP_MARKER_UNIQUE,
    /* The point always counts, as the server has assigned its time. */
    KAP_DEDUP_MARKER_DATED,
    /* Like WRITTEN, but the point is compared without the time that the server has assigned. */
    KAP_DEDUP_MARKER_TIMELESS,
    /* Like WRITTEN, but the point is compared only with those of the same kapacitorLoopback node. */
    KAP_DEDUP_MARKER_LOOPED,
    KAP_DEDUP_MARKER_KINDS,
};

/* The marker of one point. A zeroed marker is the default: the point counts if the cluster has had no equal one. */
struct kap_dedup_marker {
    enum kap_dedup_marker_kind kind;
    uint32_t earlier; /* Number of equal points that the receiving member had before this one. */
    uint32_t origin;  /* For KAP_DEDUP_MARKER_LOOPED, a hash of the task and node that wrote the point. */
};

static inline bool kap_dedup_marker_always_counts(const struct kap_dedup_marker *m)
{
    return m->kind == KAP_DEDUP_MARKER_UNIQUE || m->kind == KAP_DEDUP_MARKER_DATED;
}

/* Returns true if the point is compared by the key from kap_hash_make_own_key() instead of its plain hash. */
static inline bool kap_dedup_marker_has_own_key(const struct kap_dedup_marker *m)
{
    return m->kind == KAP_DEDUP_MARKER_TIMELESS || m->kind == KAP_DEDUP_MARKER_LOOPED;
}

/* Encodes the markers of one entry. Zero it before use. The owner frees `bytes`. */
struct kap_dedup_marker_writer {
    struct kap_buf bytes;    /* The encoded runs. They stay empty while all markers are the default. */
    size_t pending_defaults; /* Number of default markers that follow the runs in `bytes`, and are not encoded yet. */
    bool has_unique;         /* At least one of the points always counts. */
};

/* Appends `n` markers. If `v` is NULL, they are default markers. */
void kap_dedup_markers_append(struct kap_dedup_marker_writer *w, const struct kap_dedup_marker *v, size_t n);
/* Decodes `n` markers into an array that the caller frees. Returns NULL if `bytes` is empty, which means that all are
 * the default. Missing and damaged markers become the default too. */
struct kap_dedup_marker *kap_dedup_markers_read(struct kap_str bytes, size_t n);

#endif
