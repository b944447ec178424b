/* Keeps the grouping pass up to date. The pass takes one step (group.c) for each episode, in the order in which they
 * began, and resumes where it has stopped. An episode that arrives late or gets its locations changes all steps from
 * its own on. These are first undone, by restoring the fields in an undo log. The result is therefore always that of a
 * whole pass, and a change costs only as much as the episodes that began after it.
 *
 * The list of each incident's episodes is not in the log. It is derived from the steps, and is built again from the
 * first episode whose incident has changed. incidents_impl.h defines the terms. */
#include "alerts/incidents/incidents_impl.h"

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

#include <assert.h>

/* The undo log keeps at least this many steps, and at least this part of all. For an earlier change the pass begins
 * anew, which takes at most UNDO_DIVISOR times as many steps as have changed. */
enum { UNDO_STEPS_MIN = 64, UNDO_DIVISOR = 16 };

/* --- The undo log --- */

void incidents_save_field(struct kap_incidents *x, void *field)
{
    struct undo_log *log = &x->undo;
    if (x->ngrouped < log->from)
        return;
    KAP_GROW(log->v, log->cap, log->n + 1);
    struct undo_entry *entry = &log->v[log->n++];
    entry->field = field;
    memcpy(&entry->value, field, sizeof entry->value);
}

static void restore_fields(struct undo_log *log, size_t position)
{
    assert(position >= log->ndropped);
    while (log->ndropped + log->n > position) {
        const struct undo_entry *entry = &log->v[--log->n];
        memcpy(entry->field, &entry->value, sizeof entry->value);
    }
}

/* Drops the oldest steps if the log would have twice as many as it needs once all episodes are grouped. */
static void trim_undo_log(struct kap_incidents *x)
{
    struct undo_log *log = &x->undo;
    const size_t nsteps = KAP_MAX((size_t)UNDO_STEPS_MIN, x->n / UNDO_DIVISOR);
    if (x->n - log->from <= 2 * nsteps)
        return;
    log->from = x->n - nsteps;
    const size_t count = log->from < x->ngrouped ? x->episodes[log->from]->undo_position - log->ndropped : log->n;
    log->ndropped += count;
    log->n -= count;
    if (log->n)
        memmove(log->v, log->v + count, log->n * sizeof *log->v);
}

/* --- The lists of episodes --- */

/* Removes the episodes from this order on from the lists of their incidents. */
static void unlist_episodes(struct kap_incidents *x, size_t order)
{
    while (x->nlisted > order) {
        const struct episode *p = x->episodes[--x->nlisted];
        struct incident *i = p->incident;
        assert(i->last == p);
        i->last = p->previous;
        *(i->last ? &i->last->info.next : &i->info.first) = NULL;
        i->info.has_location = i->location != NULL;
    }
}

static void list_episodes(struct kap_incidents *x)
{
    while (x->nlisted < x->ngrouped) {
        struct episode *p = x->episodes[x->nlisted++];
        struct incident *i = p->incident = incidents_find_root(x, p->joined);
        *(i->last ? &i->last->info.next : &i->info.first) = &p->info;
        p->info.next = NULL;
        p->previous = i->last;
        i->last = p;
        i->info.has_location = i->location != NULL;
    }
}

/* --- Rewinding and resuming --- */

/* Makes the pass begin anew without visiting the traits, whose state belongs to the earlier pass from now on. */
static void reset_pass(struct kap_incidents *x)
{
    x->pass++;
    x->nleft = x->nlisted = 0;
    x->undo = (struct undo_log){ .v = x->undo.v, .cap = x->undo.cap };
}

void incidents_rewind(struct kap_incidents *x, size_t order)
{
    if (order >= x->ngrouped)
        return;
    if (order < x->undo.from) {
        order = 0;
        reset_pass(x);
    } else {
        restore_fields(&x->undo, x->episodes[order]->undo_position);
    }
    while (x->ngrouped > order) {
        const struct episode *p = x->episodes[--x->ngrouped];
        unlist_episodes(x, p->changed_from);
        if (p->joined->order == x->ngrouped)
            kap_small_free(p->joined);
    }
}

void incidents_group(struct kap_incidents *x)
{
    assert(x->nsorted == x->n);
    if (x->ngrouped == x->n)
        return;
    trim_undo_log(x);
    while (x->ngrouped < x->n) {
        struct episode *p = x->episodes[x->ngrouped];
        p->undo_position = x->undo.ndropped + x->undo.n;
        incidents_assign_next(x);
        unlist_episodes(x, p->changed_from);
    }
    list_episodes(x);
    x->is_counted = false;
}
