/* Implements oncall/shift_changes.h. All overrides are validated and described before the first one is stored, because
 * the description names the people who are on call without them. */
#include "oncall/shift_changes.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/printed_time.h"
#include "oncall/impl.h"
#include "oncall/read.h"

#define LONGEST_NS (366 * 24 * KAP_HOUR) /* The longest override of a shift change. */

/* The state while one override is described. */
struct description {
    const struct kap_oncall *o;
    struct kap_arena *arena;
    struct kap_shift_change *change;
    struct kap_buf *text;
    /* The people whom the text has named for this override. The first is the one who takes over. */
    const struct person *named[KAP_SHIFT_CHANGE_PEOPLE];
    size_t nnamed;
};

/* Adds a person to the text and to the people of the change, unless the person is unknown or there already. */
static void add_person(struct description *d, struct kap_str name)
{
    const struct person *p = oncall_find_person(d->o, name);
    struct kap_shift_change *change = d->change;
    bool is_new = p && d->nnamed < KAP_COUNT(d->named);
    for (size_t i = 0; i < d->nnamed; i++)
        is_new &= d->named[i] != p;
    if (!is_new)
        return;
    kap_buf_adds(d->text, d->nnamed == 0 ? "" : d->nnamed == 1 ? " instead of " : ", ");
    kap_buf_add(d->text, p->id);
    d->named[d->nnamed++] = p;
    for (size_t i = 0; i < change->npeople; i++)
        is_new &= !kap_str_eq(change->people[i], p->id);
    if (is_new && change->npeople < KAP_COUNT(change->people))
        change->people[change->npeople++] = kap_arena_str(d->arena, p->id);
}

static void add_shift_people(void *ctx, const struct kap_shift *shift)
{
    for (size_t i = 0; i < shift->n; i++)
        add_person(ctx, shift->people[i]);
}

/* Appends who takes over from whom, and when. Takes the lock. */
static void describe_override(struct kap_oncall *o, const struct override *v, struct description *d)
{
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, v->schedule);
    if (p) {
        add_person(d, v->duty.person);
        kap_schedule_each_shift(p->schedule, oncall_get_calendar_duties(p),
                                oncall_list_overrides(o, v->schedule, d->arena), v->duty.from_ns, v->duty.to_ns,
                                add_shift_people, d);
        kap_buf_adds(d->text, " from ");
        kap_format_zoned_time(d->text, v->duty.from_ns, p->schedule->tz,
                              kap_choose_time_layout(v->duty.from_ns, now_ns));
        kap_buf_adds(d->text, " to ");
        kap_format_zoned_time(d->text, v->duty.to_ns, p->schedule->tz, kap_choose_time_layout(v->duty.to_ns, now_ns));
    }
    kap_unlock(&o->lock);
}

static enum kap_status check_and_describe(struct kap_oncall *o, const json_t *json, struct description *d,
                                          struct kap_error *err)
{
    json_auto_t *complete = json_deep_copy(json);
    struct override *v;
    KAP_TRY(oncall_override_complete(o, complete, err));
    KAP_TRY(oncall_override_read(complete, &v, err));
    const bool is_too_long = (uint64_t)v->duty.to_ns - (uint64_t)v->duty.from_ns > (uint64_t)LONGEST_NS;
    if (!is_too_long)
        describe_override(o, v, d);
    kap_arena_free(v->arena);
    return is_too_long ? kap_fail(err, KAP_ELIMIT, "\"from\" and \"to\" may be a year apart at most") : KAP_OK;
}

/* Stores the overrides. If one fails, those before it are deleted again. */
static enum kap_status store_overrides(struct kap_oncall *o, const json_t *overrides, struct kap_arena *arena,
                                       struct kap_shift_change *change, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    while (st == KAP_OK && change->nids < json_array_size(overrides)) {
        KAP_AUTO_BUF struct kap_buf id = { 0 };
        st = kap_oncall_put(o, KAP_ONCALL_OVERRIDE, json_array_get(overrides, change->nids),
                            (struct kap_host_access){ .right = KAP_HOST_NOTHING }, &id, err);
        if (st == KAP_OK)
            change->ids[change->nids++] = kap_arena_str(arena, kap_buf_str(&id));
    }
    for (size_t i = 0; st != KAP_OK && i < change->nids; i++)
        (void)kap_oncall_drop(o, KAP_ONCALL_OVERRIDE, change->ids[i], NULL);
    return st;
}

enum kap_status kap_oncall_change_shifts(struct kap_oncall *o, struct kap_str schedule, struct kap_str by,
                                         const char *id, const json_t *overrides, struct kap_arena *arena,
                                         struct kap_shift_change *ret, struct kap_error *err)
{
    static const char *const known[] = { "person", "from", "to", "away", NULL };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const size_t n = json_array_size(overrides);
    *ret = (struct kap_shift_change){ 0 };
    if (n == 0 || n > KAP_SHIFT_CHANGE_OVERRIDES)
        return kap_fail(err, KAP_EINVAL, "\"overrides\" must be a list of one override, or of two for a swap");
    json_auto_t *all = json_deep_copy(overrides);
    kap_buf_addf(&text, "On call for %.*s: ", KAP_STR_ARG(schedule));
    for (size_t i = 0; i < n; i++) {
        json_t *one = json_array_get(all, i);
        if (kap_on_call_check_keys(one, known, err) != KAP_OK)
            return kap_wrap(err, "override %zu", i + 1);
        json_object_set_new(one, "schedule", json_stringn(schedule.p, schedule.n));
        if (*id)
            json_object_set_new(one, "id", json_sprintf("%s%s", id, i ? "-2" : ""));
        if (by.n)
            json_object_set_new(one, "by", json_stringn(by.p, by.n));
        kap_buf_adds(&text, i ? "; " : "");
        KAP_TRY(check_and_describe(o, one, &(struct description){ o, arena, ret, &text }, err));
    }
    ret->text = kap_arena_str(arena, kap_buf_str(&text));
    return store_overrides(o, all, arena, ret, err);
}
