/* Encodes and decodes the entries of the cluster input. entries.h and internal/entries.h document the functions and
 * the head with which every entry begins.
 *
 * An entry without points uses the fields of the head in ways that only this file knows:
 *
 *   kind              flags          database   policy                time
 *   task change       CHANGE_FLAG                                     the next run
 *   sideload reload   CHANGE_FLAG                                     random and negative; the failed sources follow
 *   control           CONTROL_FLAG   subject    its kind as a digit   the wall clock */
#include "cluster/input/entries.h"

#include "base/numbers/random.h"
#include "cluster/input/cluster_input_impl.h"

#include <assert.h>

enum { CHANGE_FLAG = 4, CONTROL_FLAG = 8 };

void cluster_input_put_head(struct kap_buf *out, unsigned flags, const struct kap_write *w)
{
    char *to = kap_buf_reserve(out, (size_t)4 * KAP_U64_BYTES + w->db.n + w->rp.n);
    to = kap_put_str(kap_put_str(kap_put_u64(to, flags), w->db), w->rp);
    out->n = (size_t)(kap_put_i64(to, w->now_ns) - out->p);
}

void cluster_input_put_source(struct kap_buf *out, unsigned flags, const struct kap_source *source)
{
    cluster_input_put_head(out, CLUSTER_INPUT_PACKED | flags,
                           &(struct kap_write){ .db = kap_sym_str(source->db), .rp = kap_sym_str(source->rp) });
}

bool cluster_input_is_resubmitted(struct kap_str bytes)
{
    return bytes.n && (bytes.p[0] & CLUSTER_INPUT_RESUBMITTED);
}

bool cluster_input_has_waited(struct kap_str bytes)
{
    struct kap_reader in = { .in = bytes };
    return bytes.n && (kap_get_u64(&in, "flags") & (CLUSTER_INPUT_WAITED | CLUSTER_INPUT_RESENT));
}

bool cluster_input_read_write(struct kap_str bytes, struct kap_write *ret)
{
    struct kap_reader in = { .in = kap_strn(bytes.p, bytes.n - cluster_input_read_trailer(bytes).size) };
    const uint64_t flags = kap_get_u64(&in, "flags");
    *ret = (struct kap_write){ .packed = flags & CLUSTER_INPUT_PACKED,
                               .is_own = flags & CLUSTER_INPUT_OWN,
                               .is_ordered = true };
    ret->db = kap_get_bytes(&in, "database");
    ret->rp = kap_get_bytes(&in, "policy");
    ret->now_ns = kap_get_i64(&in, "time");
    ret->body = in.in;
    return !in.bad;
}

struct kap_work cluster_input_describe_work(struct kap_str bytes, uint64_t digest)
{
    struct kap_write w;
    const struct cluster_input_trailer trailer = cluster_input_read_trailer(bytes);
    return (struct kap_work){ KAP_WORK_ENTRY,
                              { cluster_input_read_write(bytes, &w) ? w.db : KAP_STR("") },
                              trailer.size ? trailer.content_hash : digest };
}

void cluster_input_encode_entry(const struct cluster_input_entry *entry, int64_t wall_ns, struct kap_buf *out)
{
    if (entry->kind == CLUSTER_INPUT_ENTRY_TASK_CHANGE) {
        assert(entry->run_id > 0);
        cluster_input_put_head(out, CHANGE_FLAG, &(struct kap_write){ .now_ns = entry->run_id });
    } else if (entry->kind == CLUSTER_INPUT_ENTRY_SIDELOAD_RELOAD) {
        cluster_input_put_head(out, CHANGE_FLAG,
                               &(struct kap_write){ .now_ns = (int64_t)kap_random_system_seed() | INT64_MIN });
        kap_buf_add(out, entry->failed_sources);
    } else {
        assert(entry->kind == CLUSTER_INPUT_ENTRY_CONTROL);
        const char digit = (char)('0' + entry->control.kind);
        const struct kap_write head = { .db = entry->control.subject, .rp = kap_strn(&digit, 1), .now_ns = wall_ns };
        cluster_input_put_head(out, CONTROL_FLAG, &head);
    }
}

struct cluster_input_entry cluster_input_decode_entry(struct kap_str bytes)
{
    const struct cluster_input_entry unknown = { CLUSTER_INPUT_ENTRY_UNKNOWN };
    struct kap_write head;
    if (bytes.n == 0 || (bytes.p[0] != CHANGE_FLAG && bytes.p[0] != CONTROL_FLAG))
        return (struct cluster_input_entry){ CLUSTER_INPUT_ENTRY_POINTS };
    if (!cluster_input_read_write(bytes, &head))
        return unknown;
    if (bytes.p[0] == CHANGE_FLAG && head.now_ns > 0)
        return (struct cluster_input_entry){ CLUSTER_INPUT_ENTRY_TASK_CHANGE, .run_id = head.now_ns };
    if (bytes.p[0] == CHANGE_FLAG && head.now_ns < 0)
        return (struct cluster_input_entry){ CLUSTER_INPUT_ENTRY_SIDELOAD_RELOAD, .failed_sources = head.body };
    const int kind = bytes.p[0] == CONTROL_FLAG && head.rp.n == 1 ? head.rp.p[0] - '0' : -1;
    if (kind < 0 || kind >= KAP_CONTROL_ENTRY_KINDS)
        return unknown;
    return (struct cluster_input_entry){ CLUSTER_INPUT_ENTRY_CONTROL,
                                         .control = { (enum kap_control_entry_kind)kind, head.db } };
}
