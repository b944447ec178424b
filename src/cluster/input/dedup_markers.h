/* A mark says under which condition a point of an entry counts. The member that has received the point sets it (arrivals.h), and
 * all members compare it with their known points (dedup_window.h).
 *
 *   marks  run...: the number of points, and their kind, number and origin
 *
 * Pure functions. */
#ifndef KAP_CLUSTER_INPUT_DEDUP_MARKERS_H
#define KAP_CLUSTER_INPUT_DEDUP_MARKERS_H

#include "base/buf.h"

enum kap_dedup_marker_kind {                           /* These numbers are part of the protocol. */
                             KAP_DEDUP_MARKER_WRITTEN, /* It is a copy if the cluster has counted more than `earlier` equal points. */
                             KAP_DEDUP_MARKER_UNIQUE, /* It always counts. */
                             KAP_DEDUP_MARKER_DATED,  /* It always counts, as the server has given it its time. */
                             KAP_DEDUP_MARKER_TIMELESS, /* As WRITTEN, but it is compared without the time that the server has given it. */
                             KAP_DEDUP_MARKER_LOOPED, /* As WRITTEN, but it is compared only with the points of its origin. */
                             KAP_DEDUP_MARKER_KINDS,
};

struct kap_dedup_marker { /* zeros: the point counts if the cluster has had no equal one */
    enum kap_dedup_marker_kind kind;
    uint32_t earlier; /* the number of equal points that its member has received before */
    uint32_t origin;  /* of a looped point: a hash of its task and node */
};

static inline bool kap_dedup_marker_always_counts(const struct kap_dedup_marker *m)
{
    return m->kind == KAP_DEDUP_MARKER_UNIQUE || m->kind == KAP_DEDUP_MARKER_DATED;
}

static inline bool kap_dedup_marker_has_own_key(const struct kap_dedup_marker *m) /* see kap_hash_make_own_key() */
{
    return m->kind == KAP_DEDUP_MARKER_TIMELESS || m->kind == KAP_DEDUP_MARKER_LOOPED;
}

struct kap_dedup_marker_writer { /* zeroed at first; the owner frees `bytes` */
    struct kap_buf bytes;        /* stays empty while all marks are zeros */
    size_t pending_defaults;     /* marks that are not written yet */
    bool has_unique;             /* A point always counts. */
};

void kap_dedup_markers_append(struct kap_dedup_marker_writer *w, const struct kap_dedup_marker *v,
                              size_t n); /* `v` NULL: zeros */
/* Returns `n` marks, which the caller frees; NULL: all are zeros. Missing and damaged ones are zeros too. */
struct kap_dedup_marker *kap_dedup_markers_read(struct kap_str bytes, size_t n);

#endif
