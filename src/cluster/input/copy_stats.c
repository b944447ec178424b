/* Statistics and warnings about copies, which are points that the cluster leaves out because it has had them already.
 * This file counts them for each database. It also warns if equal lines without a time arrive at several members: each
 * member assigns its own time ("dates" them), so they are not recognised as copies. internal/dedup.h and writes.h
 * declare the functions. */
#include "cluster/input/cluster_input_impl.h"

#include "base/daemon/problems.h"
#include "base/memory/mem.h"

void cluster_input_count_database_copies(struct kap_cluster_input *input, struct kap_str db, size_t points)
{
    if (points == 0)
        return;
    input->copies.points += points;
    kap_lock(&input->lock);
    uint64_t *count = kap_map_get(input->copies.by_database, db);
    if (!count)
        kap_map_put(input->copies.by_database, db, count = KAP_NEW(uint64_t));
    *count += points;
    kap_unlock(&input->lock);
}

void cluster_input_count_copies(struct kap_cluster_input *input, struct kap_str entry, size_t points)
{
    struct kap_write w;
    if (points > 0 && !cluster_input_is_resubmitted(entry) && cluster_input_read_write(entry, &w) && !w.is_own)
        cluster_input_count_database_copies(input, w.db, points);
}

uint64_t kap_cluster_input_get_copies(struct kap_cluster_input *input, struct kap_str database)
{
    kap_lock(&input->lock);
    const uint64_t *count = kap_map_get(input->copies.by_database, database);
    const uint64_t points = count ? *count : 0;
    kap_unlock(&input->lock);
    return points;
}

/* Raises a problem if another member has just received an equal line without a time. Only the first such line in each
 * entry of the replicated log is checked. That is enough, as the clients in question send each member the same body. */
void cluster_input_check_dated_lines(struct kap_cluster_input *input, const struct kap_line_batch *b,
                                     const struct kap_dedup_window_entry *e, uint64_t sender)
{
    size_t i = 0;
    while (e->markers && i < b->n && e->markers[i].kind != KAP_DEDUP_MARKER_DATED)
        i++;
    if (!e->markers || i == b->n)
        return;
    struct kap_line_batch one = *b;
    struct kap_dedup_key point;
    one.points += i;
    one.n = 1;
    kap_hash_points(&one, &point);
    const uint64_t hash = kap_hash_make_own_key(&point, &(struct kap_dedup_marker){ KAP_DEDUP_MARKER_TIMELESS }).hash;
    struct cluster_input_dated_line *seen = &input->copies.dated[hash % KAP_COUNT(input->copies.dated)];
    const struct kap_str db = cluster_input_get_database_name(b);
    if (seen->hash == hash && seen->sender != sender && e->position - seen->position < CLUSTER_INPUT_SPREAD_NS &&
        cluster_input_get_database(input, db).equal_points == KAP_EQUAL_POINTS_AUTO)
        kap_problem_raise(
            KAP_PROBLEM_LINES_WITHOUT_TIME, db,
            "equal lines of \"%s\" without a time arrive at several members, and each counts: if they are copies, run "
            "'kapacitor equal-points once %.*s', otherwise 'kapacitor equal-points each %.*s'",
            one.points->series->family->name->s, KAP_STR_ARG(db), KAP_STR_ARG(db));
    *seen = (struct cluster_input_dated_line){ hash, sender, e->position };
}
