#include "inputs/listeners/intake.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

enum { PART_BYTES = 1 << 20, WAITING_BYTES = 16 << 20 };

struct part { /* points of one database and policy */
    struct part *next;
    char *db, *rp;
    struct kap_buf lines;
};

struct kap_intake {
    struct kap_intake_options opt;
    pthread_t thread;
    bool runs;
    kap_mutex lock; /* all below */
    pthread_cond_t changed;
    struct part *first, **last;
    size_t bytes;
    bool answered, stopping;
};

/* --- the thread that forwards --- */

static void on_answer(void *ctx, bool taken)
{
    struct kap_intake *in = ctx;
    if (!taken)
        kap_log_often(KAP_LOG_WARN, "inputs", "points of a listener did not reach all members that need them");
    kap_lock(&in->lock);
    in->answered = true;
    pthread_cond_broadcast(&in->changed);
    kap_unlock(&in->lock);
}

static void forward(struct kap_intake *in, const struct part *p)
{
    const struct kap_write w = { .db = kap_str(p->db),
                                 .rp = kap_str(p->rp),
                                 .precision = KAP_STR("n"),
                                 .body = kap_buf_str(&p->lines),
                                 .now_ns = kap_clock_wall(&kap_clock_system) };
    struct kap_error err;
    size_t n;
    in->opt.forward(in->opt.ctx, &w, on_answer, in);
    kap_lock(&in->lock);
    while (!in->answered)
        kap_cond_wait(&in->changed, &in->lock);
    in->answered = false;
    kap_unlock(&in->lock);
    if (kap_engine_write(in->opt.engine, &w, &n, &err) != KAP_OK)
        kap_log_often(KAP_LOG_ERROR, "inputs", "failed to write points", kap_kv_s("err", err.msg));
}

static void free_part(struct part *p)
{
    kap_free(p->db);
    kap_free(p->rp);
    kap_buf_done(&p->lines);
    kap_free(p);
}

/* With the lock held. NULL: the end. */
static struct part *take_first(struct kap_intake *in)
{
    while (!in->first && !in->stopping)
        kap_cond_wait(&in->changed, &in->lock);
    struct part *p = in->first;
    if (p && !(in->first = p->next))
        in->last = &in->first;
    return p;
}

static void *run(void *arg)
{
    struct kap_intake *in = arg;
    struct part *p;
    kap_lock(&in->lock);
    while ((p = take_first(in))) {
        kap_unlock(&in->lock);
        forward(in, p);
        kap_lock(&in->lock);
        in->bytes -= p->lines.n;
        free_part(p);
        pthread_cond_broadcast(&in->changed);
    }
    kap_unlock(&in->lock);
    return NULL;
}

/* --- writes --- */

static bool fits(const struct part *p, const struct kap_write *w, size_t bytes)
{
    return kap_str_is(w->db, p->db) && kap_str_is(w->rp, p->rp) && p->lines.n + bytes <= PART_BYTES;
}

/* With the lock held. */
static struct part *part_for(struct kap_intake *in, const struct kap_write *w, size_t bytes)
{
    for (struct part *p = in->first; p; p = p->next)
        if (!p->next && fits(p, w, bytes)) /* points keep their order */
            return p;
    struct part *p = KAP_NEW(struct part);
    p->db = kap_strndup(w->db.p, w->db.n);
    p->rp = kap_strndup(w->rp.p, w->rp.n);
    *in->last = p;
    in->last = &p->next;
    return p;
}

static void collect(struct kap_intake *in, const struct kap_write *w, struct kap_str lines)
{
    kap_lock(&in->lock);
    while (in->bytes > 0 && in->bytes + lines.n > WAITING_BYTES)
        kap_cond_wait(&in->changed, &in->lock);
    struct part *p = part_for(in, w, lines.n);
    kap_buf_add(&p->lines, lines);
    in->bytes += lines.n;
    pthread_cond_broadcast(&in->changed);
    kap_unlock(&in->lock);
}

bool kap_intake_forwards(struct kap_intake *in, struct kap_str database)
{
    return in->opt.forwards && in->opt.forwards(in->opt.ctx, database);
}

enum kap_status kap_intake_write(struct kap_intake *in, const struct kap_write *w, size_t *n, struct kap_error *err)
{
    if (!kap_intake_forwards(in, w->db))
        return kap_engine_write(in->opt.engine, w, n, err);
    struct kap_input *input;
    const enum kap_status status = kap_engine_parse(in->opt.engine, w, &input, n, err);
    kap_input_free(input);
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    if (status != KAP_OK) /* members of version 0.1.0 refuse a write for one bad line */
        kap_engine_rewrite(in->opt.engine, w, &lines);
    else
        kap_buf_add(&lines, w->body);
    if (lines.n > 0 && lines.p[lines.n - 1] != '\n')
        kap_buf_addc(&lines, '\n');
    if (lines.n > 0)
        collect(in, w, kap_buf_str(&lines));
    return status;
}

/* --- life --- */

enum kap_status kap_intake_new(const struct kap_intake_options *options, struct kap_intake **ret, struct kap_error *err)
{
    struct kap_intake *in = KAP_NEW(struct kap_intake);
    in->opt = *options;
    in->last = &in->first;
    kap_mutex_init(&in->lock, "listeners/intake");
    pthread_cond_init(&in->changed, NULL);
    in->runs = !options->forwards || kap_thread_start(&in->thread, "forward", run, in) == 0;
    if (!in->runs) {
        kap_intake_free(in);
        return kap_fail(err, KAP_EINTERNAL, "no thread for points that are forwarded");
    }
    *ret = in;
    return KAP_OK;
}

void kap_intake_free(struct kap_intake *in)
{
    if (!in)
        return;
    kap_lock(&in->lock);
    in->stopping = true;
    pthread_cond_broadcast(&in->changed);
    kap_unlock(&in->lock);
    if (in->runs && in->opt.forwards)
        kap_thread_join(in->thread);
    pthread_cond_destroy(&in->changed);
    kap_mutex_destroy(&in->lock);
    kap_free(in);
}
