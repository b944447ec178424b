/* Committed writes whose entries a member has skipped, as it has left their view before its merge. */
#include "test.h"

#include "base/mem.h"
#include "cluster/input/order_impl.h"

struct member {
    struct kap_order order;
    enum kap_status answer;
};

static void note_answer_and_stop(void *member, enum kap_status status, const char *why)
{
    struct member *m = member;
    m->answer = status;
    m->order.is_stopping = true;
}

static struct order_write *commit_write(struct kap_order *o)
{
    struct order_write *w = KAP_NEW(struct order_write);
    struct order_item *item = order_item_new(ITEM_ANSWER, KAP_STR(""));
    kap_buf_addc(&w->bytes, ORDER_PACKED);
    w->points = w->w.points = 1;
    o->write_bytes += w->bytes.n;
    item->committed = w;
    order_queue(o, item);
    return w;
}

/* Answers a datagram, and then a client. The member has no loop, so writes to propose stay in its list. */
static void answer_writes(struct member *m, bool is_abandoned)
{
    struct kap_order *o = &m->order;
    *m = (struct member){ .order = { .is_posted = true,
                                     .merge.is_abandoned = is_abandoned,
                                     .has_items = PTHREAD_COND_INITIALIZER,
                                     .has_room = PTHREAD_COND_INITIALIZER } };
    TAILQ_INIT(&o->proposed);
    kap_mutex_init(&o->lock, "input/order");
    kap_mutex_init(&o->known_lock, "input/order:known");
    (void)commit_write(o);
    struct order_write *w = commit_write(o);
    w->w.patience_ns = KAP_S;
    w->client = KAP_NEW(struct order_client);
    *w->client = (struct order_client){ .done = note_answer_and_stop, .ctx = m, .left = 1 };
    (void)order_apply_all(o);
}

static void end_member(struct member *m)
{
    assert_int_equal(m->order.write_bytes, 0);
    kap_mutex_destroy(&m->order.known_lock);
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
    struct order_write *datagram = m.order.writes;
    assert_non_null(datagram);
    assert_null(datagram->next);
    order_add_trailer(&m.order, datagram);
    assert_true(datagram->bytes.p[0] & ORDER_RESENT);
    assert_true(order_remove_trailer(&m.order, datagram));
    order_answer(&m.order, datagram, true);
    end_member(&m);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
