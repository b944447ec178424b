/* Opens and closes the alert node, which alert_impl.h explains.
 *
 * Expressions and templates are compiled when the task starts, to find errors, and are then freed. They are compiled
 * again when the first data arrive. This saves memory, as there may be thousands of tasks without data. */
#include "stream/nodes/alert/alert_impl.h"

#include "alerts/state/events/rule.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/runtime/services.h"

/* The upper limit of the property history(). */
#define MAX_HISTORY 100000

/* Allocates `s->compiled`, and compiles the templates of the ID, the message and the details. Also gives this
 * compilation a new `replica` number, by which events show a restart of the task. */

static enum kap_status open_texts(struct state *s, struct kap_error *err)
{
    static _Atomic uint32_t opened;
    const struct config *c = s->cfg;
    s->compiled = KAP_NEW(struct compiled);
    s->compiled->replica = (uint16_t)(1 + opened++ % UINT16_MAX);
    s->compiled->texts.sequence = s->sequence;
    return kap_alert_texts_open(&s->compiled->texts, c->id, c->message, c->details, err);
}

/* Compiles the conditions and reset expressions. A reset expression is ignored if its level has no condition. */
static enum kap_status open_expressions(struct state *s, struct kap_error *err)
{
    static const char *const names[] = { "", "info", "warn", "crit" };
    for (int l = KAP_LEVEL_INFO; l <= KAP_LEVEL_CRITICAL; l++) {
        const struct kap_expr *level = s->cfg->levels[l], *reset = level ? s->cfg->resets[l] : NULL;
        if (level && kap_lambda_borrow(level, NULL, &s->compiled->levels[l], err) != KAP_OK)
            return kap_wrap(err, "Failed to compile stateful expression for %s", names[l]);
        if (reset && kap_lambda_borrow(reset, NULL, &s->compiled->resets[l], err) != KAP_OK)
            return kap_wrap(err, "Failed to compile stateful expression for %sReset", names[l]);
        if (level)
            s->compiled->level_states[l] = kap_lambda_state_new(s->compiled->levels[l]);
        if (reset)
            s->compiled->reset_states[l] = kap_lambda_state_new(s->compiled->resets[l]);
    }
    if (s->cfg->when) {
        KAP_TRY(kap_lambda_borrow(s->cfg->when, NULL, &s->compiled->when, err));
        s->compiled->when_state = kap_lambda_state_new(s->compiled->when);
    }
    return KAP_OK;
}

/* Opens the node's anonymous topic, "SCOPE:TASK:NODE", if it needs one. It does if it has inline handlers, or handlers
 * that the server's configuration adds to all alerts. SCOPE is "main" or the ID of a replay. */
static enum kap_status open_topic(struct kap_node *n, struct state *s, struct kap_error *err)
{
    const struct kap_graph_node *gn = kap_node_graph(n);
    const struct kap_services *sv = kap_node_services(n);
    bool changes_only = false;
    const size_t globals = sv->alert_globals ? sv->alert_globals(sv->ctx, gn, &changes_only) : 0;
    s->changes_only = s->cfg->state_changes_only || changes_only;
    /* Only alerts in a topic can inhibit others, so inhibit() without a named topic needs the anonymous one too. */
    if (gn->nhandlers + globals == 0 && (s->cfg->ninhibits == 0 || s->cfg->topic.n))
        return KAP_OK;
    const struct kap_str scope = sv->scope.n ? sv->scope : KAP_STR("main");
    s->anonymous_topic = kap_asprintf("%.*s:%.*s:%s", KAP_STR_ARG(scope), KAP_STR_ARG(kap_node_task(n)),
                                      kap_node_name(n));
    if (sv->alert_open)
        KAP_TRY(sv->alert_open(sv->ctx, kap_str(s->anonymous_topic), gn, err));
    s->is_topic_open = true;
    return KAP_OK;
}

static void close_compiled(struct state *s)
{
    struct compiled *c = KAP_STEAL(s->compiled);
    kap_eval_samples_close(&s->samples);
    if (!c)
        return;
    for (int l = 0; l < LEVELS; l++) {
        kap_lambda_state_free(c->level_states[l]);
        kap_lambda_state_free(c->reset_states[l]);
        kap_lambda_free(c->levels[l]);
        kap_lambda_free(c->resets[l]);
    }
    kap_lambda_state_free(c->when_state);
    kap_lambda_free(c->when);
    kap_alert_texts_close(&c->texts);
    kap_free(c);
}

void alert_close(struct kap_node *n, void *state)
{
    struct state *s = state;
    const struct kap_services *sv = kap_node_services(n);
    if (s->is_topic_open && sv->alert_close)
        sv->alert_close(sv->ctx, kap_str(s->anonymous_topic), kap_node_graph(n));
    close_compiled(s);
    kap_batch_clear(kap_node_groups(n), &s->batch);
    kap_free((void *)s->batch.points);
    kap_free(s->latest);
    alert_ids_done(s);
    kap_free((void *)s->lambda_states);
    kap_map_free(s->count_warmup.seen);
    kap_map_free(s->adopted_ids);
    kap_map_free(s->inherited);
    kap_map_free(s->held);
    kap_free(s->id_cache); /* The groups were closed before, and have freed the IDs in the cache. */
    kap_field_buf_done(&s->fields);
    kap_tag_buf_done(&s->tags);
    kap_buf_done(&s->labels_id);
    kap_free(s->anonymous_topic);
}

/* Does the steps of opening that can fail, in the order in which Kapacitor 1.5.7 reports errors. */
static enum kap_status open_parts(struct kap_node *n, struct state *s, struct kap_error *err)
{
    const struct config *c = s->cfg;
    KAP_TRY(open_texts(s, err));
    KAP_TRY(open_topic(n, s, err));
    KAP_TRY(open_expressions(s, err));
    if (c->use_flapping && (c->flap_low > 1 || c->flap_high > 1))
        return kap_fail(err, KAP_EINVAL, "alert flap thresholds are percentages and should be between 0 and 1");
    return KAP_OK;
}

/* Begins to sample the node's input for GET /explain. alert_open() closes the samples again at once, with the compiled
 * expressions that they refer to. It opens them only to set the recording of causes, the values in the nodes above that
 * lead to a point. That setting applies from the next message, so it must be made before the first one arrives. */
static void open_samples(struct kap_node *n, struct state *s)
{
    if (!kap_node_services(n)->is_fast_forward) /* Replays of recordings need no samples. */
        kap_eval_samples_open(&s->samples, s->compiled->levels, kap_node_graph(n));
    kap_node_record_causes(n, kap_eval_samples_needs_causes(&s->samples));
}

enum kap_status alert_open(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    const struct config *c = s->cfg = kap_node_config(n);
    s->history_len = (size_t)KAP_MIN(KAP_MAX(c->history, 2), MAX_HISTORY);
    s->id_has_tags = alert_id_has_tags(c->id);
    s->table_ends = kap_node_services(n)->alert_end_count;
    s->annotates_tags = c->level_tag.n || c->id_tag.n;
    s->annotates_fields = c->level_field.n || c->id_field.n || c->duration_field.n || c->message_field.n;
    /* Starting from the clock makes the events' sequence numbers increase across restarts as well. */
    s->sequence = (uint64_t)kap_node_now(n);
    s->samples.from_ns = INT64_MAX;
    const enum kap_status status = open_parts(n, s, err);
    if (status != KAP_OK) {
        alert_close(n, s);
        return status;
    }
    open_samples(n, s);
    close_compiled(s);
    return KAP_OK;
}

/* Returns the interned description of this node that its events carry to the alert table. */
static const struct kap_sym *intern_rule(struct kap_node *n, const struct config *c)
{
    KAP_AUTO_BUF struct kap_buf inhibits = { 0 };
    for (size_t i = 0; i < c->ninhibits; i++)
        kap_rule_add_inhibit(&inhibits, c->inhibits[i].category, c->inhibits[i].tags);
    return kap_rule_intern(&(struct kap_alert_rule){ .task = kap_node_task(n),
                                                     .node = kap_str(kap_node_name(n)),
                                                     .run = kap_node_task_run(n),
                                                     .topic = c->topic,
                                                     .hashes = kap_rule_compute_hashes(kap_node_graph(n)),
                                                     .watched = kap_rule_hash_watched(kap_node_graph(n)),
                                                     .inhibits = kap_buf_str(&inhibits) });
}

void alert_compile(struct kap_node *n, struct state *s)
{
    const struct config *c = s->cfg;
    struct kap_error err;
    struct kap_str id;
    /* This is not expected to fail, as it has succeeded in alert_open(). */
    if (open_texts(s, &err) != KAP_OK || open_expressions(s, &err) != KAP_OK) {
        kap_node_fail(n, "%s", err.msg);
        return;
    }
    s->compiled->texts.topic = c->topic.n ? c->topic : kap_str(s->anonymous_topic ? s->anonymous_topic : "");
    s->compiled->topic = s->anonymous_topic ? kap_sym_c(s->anonymous_topic) : kap_sym(c->topic);
    s->compiled->rule = intern_rule(n, c);
    s->compiled->category = kap_sym(c->category);
    s->compiled->reads_response = alert_reads_response(kap_node_graph(n));
    s->has_constant_id = kap_template_is_constant(s->compiled->texts.id, &id);
    open_samples(n, s);
}
