/* Committed writes whose entries a member has skipped, as it has left their view before its merge. */
#include "test.h"

#include "base/memory/mem.h"
#include "cluster/input/cluster_input_impl.h"
#include "cluster/input/internal/apply.h"

struct member {
    struct kap_cluster_input order;
    enum kap_status answer;
};

static void note_answer_and_stop(void *member, enum kap_status status, const char *why)
{
    struct member *m = member;
    m->answer = status;
    m->order.is_stopping = true;
}

static struct cluster_input_write *commit_write(struct kap_cluster_input *o)
{
    struct cluster_input_write *w = KAP_NEW(struct cluster_input_write);
    struct cluster_input_item *item = cluster_input_item_new(ITEM_COMMITTED, KAP_STR(""));
    kap_buf_addc(&w->bytes, CLUSTER_INPUT_PACKED);
    w->points = w->proposal.points = 1;
    o->write_bytes += w->bytes.n;
    item->committed = w;
    cluster_input_queue_item(o, item);
    return w;
}

/* Answers a datagram, and then a client. The member has no loop, so writes to propose stay in its list. */
static void answer_writes(struct member *m, bool is_abandoned)
{
    struct kap_cluster_input *o = &m->order;
    *m = (struct member){ .order = { .is_posted = true,
                                     .merge.is_abandoned = is_abandoned,
                                     .has_items = PTHREAD_COND_INITIALIZER,
                                     .write_completed = PTHREAD_COND_INITIALIZER } };
    TAILQ_INIT(&o->proposed);
    kap_mutex_init(&o->lock, "input/order");
    kap_mutex_init(&o->window_lock, "input/order:known");
    (void)commit_write(o);
    struct cluster_input_write *w = commit_write(o);
    w->proposal.timeout_ns = KAP_S;
    w->client = KAP_NEW(struct cluster_input_client);
    *w->client = (struct cluster_input_client){ .done = note_answer_and_stop, .ctx = m, .pending_writes = 1 };
    (void)cluster_input_run_apply_thread(o);
}

static void end_member(struct member *m)
{
    assert_int_equal(m->order.write_bytes, 0);
    kap_mutex_destroy(&m->order.window_lock);
    kap_mutex_destroy(&m->order.lock);
}

TEST(writes_that_the_tasks_have_are_confirmed)
{
    struct member m;
    answer_writes(&m, false);
    assert_int_equal(m.answer, KAP_OK);
    assert_null(m.order.writes);
    end_member(&m);
}

TEST(a_client_is_refused_and_a_datagram_is_proposed_again)
{
    struct member m;
    answer_writes(&m, true);
    assert_int_equal(m.answer, KAP_ETIMEOUT);
    struct cluster_input_write *datagram = m.order.writes;
    assert_non_null(datagram);
    assert_null(datagram->next);
    cluster_input_add_trailer(&m.order, datagram);
    assert_true(datagram->bytes.p[0] & CLUSTER_INPUT_RESENT);
    assert_true(cluster_input_remove_trailer(&m.order, datagram));
    cluster_input_complete_write(&m.order, datagram, true);
    end_member(&m);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
