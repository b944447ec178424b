/* Implements the line-by-line comparison of base/text/diff.h with the algorithm of E. Myers, "An O(ND) difference
 * algorithm and its variations".
 *
 * Picture a grid in which x counts the lines of the old text and y those of the new one. A path from (0, 0) to the
 * opposite corner goes right for a removed line, down for an added line, and diagonally where both texts have the same
 * line. Diagonal k consists of the points with x - y = k. A forward and a backward search meet in the middle of the
 * path with the fewest steps right or down, and the parts before and after that point are solved in the same way. */
#include "base/text/diff.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"

struct kap_lines kap_lines_of(struct kap_str text)
{
    struct kap_lines l = { 0 };
    size_t cap = 0;
    while (text.n > 0) {
        const char *newline = memchr(text.p, '\n', text.n);
        const size_t n = newline ? (size_t)(newline - text.p) : text.n;
        KAP_GROW(l.v, cap, l.n + 1);
        l.v[l.n++] = kap_strn(text.p, n);
        text = kap_strn(text.p + n + (newline != NULL), text.n - n - (newline != NULL));
    }
    return l;
}

/* --- Finding the removed and added lines --- */

#define MAX_STEPS 256 /* Steps after which a search gives up and takes the farthest point that it has reached. */
/* The x value for a diagonal that a search has not reached. */
#define NOWHERE (PTRDIFF_MIN / 2)

/* One of the two texts, reduced to the `n` lines that also occur in the other one. */
struct text {
    ptrdiff_t n;
    uint32_t *line_ids; /* An ID for each of these lines. Equal lines have equal IDs. */
    size_t *indexes;    /* The index of each of these lines in the whole text. */
    bool *changed;      /* For each line of the whole text, whether it was removed or added. */
};

struct search {
    /* The old text and the new text. */
    struct text *a, *b;
    /* For each diagonal, the farthest x that the forward and the backward search have reached. */
    ptrdiff_t *forward, *backward;
};

/* The rectangle of the grid that is being compared: old lines from `x` to before `x_end`, new ones from `y` to before
 * `y_end`. */
struct box {
    ptrdiff_t x, y, x_end, y_end;
};

struct point {
    ptrdiff_t x, y;
};

/* The diagonals that a search can be on after some number of steps: every second one from `first` to `last`. */
struct span {
    ptrdiff_t first, last;
};

/* Returns the diagonals within the box that a search can be on `steps` steps after starting on the diagonal
 * `origin`. */
static struct span reachable_diagonals(const struct box *b, ptrdiff_t origin, ptrdiff_t steps)
{
    const ptrdiff_t low = b->x - b->y_end, high = b->x_end - b->y;
    struct span s = { origin - steps, origin + steps };
    if (s.first < low)
        s.first += (low - s.first + 1) / 2 * 2;
    if (s.last > high)
        s.last -= (s.last - high + 1) / 2 * 2;
    return s;
}

static bool span_contains(struct span s, ptrdiff_t diagonal)
{
    return diagonal >= s.first && diagonal <= s.last && (diagonal - s.first) % 2 == 0;
}

/* Extends the forward search to `diagonal` by one step right or down from the diagonals `before`, and then along equal
 * lines. Returns the x that it reaches, or NOWHERE. */
static ptrdiff_t step_forward(const struct search *s, const struct box *b, struct span before, ptrdiff_t diagonal)
{
    const ptrdiff_t left = span_contains(before, diagonal - 1) ? s->forward[diagonal - 1] : NOWHERE;
    const ptrdiff_t above = span_contains(before, diagonal + 1) ? s->forward[diagonal + 1] : NOWHERE;
    ptrdiff_t x = left != NOWHERE && left < b->x_end ? left + 1 : NOWHERE;
    if (above != NOWHERE && above - diagonal <= b->y_end)
        x = KAP_MAX(x, above);
    while (x != NOWHERE && x < b->x_end && x - diagonal < b->y_end && s->a->line_ids[x] == s->b->line_ids[x - diagonal])
        x++;
    return x;
}

/* Does the same for the backward search, which steps left or up. */
static ptrdiff_t step_backward(const struct search *s, const struct box *b, struct span before, ptrdiff_t diagonal)
{
    const ptrdiff_t right = span_contains(before, diagonal + 1) ? s->backward[diagonal + 1] : NOWHERE;
    const ptrdiff_t below = span_contains(before, diagonal - 1) ? s->backward[diagonal - 1] : NOWHERE;
    ptrdiff_t x = right != NOWHERE && right > b->x ? right - 1 : NOWHERE;
    if (below != NOWHERE && below - diagonal >= b->y)
        x = x == NOWHERE ? below : KAP_MIN(x, below);
    while (x != NOWHERE && x > b->x && x - diagonal > b->y && s->a->line_ids[x - 1] == s->b->line_ids[x - diagonal - 1])
        x--;
    return x;
}

/* Returns the point that is farthest from its starting corner, among those that the two searches have reached. */
static struct point find_farthest_point(const struct search *s, const struct box *b, struct span forward,
                                        struct span backward)
{
    struct point first = { b->x, b->y }, last = { b->x_end, b->y_end };
    for (ptrdiff_t k = forward.first; k <= forward.last; k += 2)
        if (s->forward[k] != NOWHERE && 2 * s->forward[k] - k > first.x + first.y)
            first = (struct point){ s->forward[k], s->forward[k] - k };
    for (ptrdiff_t k = backward.first; k <= backward.last; k += 2)
        if (s->backward[k] != NOWHERE && 2 * s->backward[k] - k < last.x + last.y)
            last = (struct point){ s->backward[k], s->backward[k] - k };
    const ptrdiff_t forward_distance = first.x + first.y - b->x - b->y,
                    backward_distance = b->x_end + b->y_end - last.x - last.y;
    return forward_distance >= backward_distance ? first : last;
}

/* Returns a point in the middle of a shortest path through the box, or on a short path if that takes more than
 * MAX_STEPS. The box must neither begin nor end with equal lines. The point is neither the start nor the end of the
 * box. */
static struct point find_middle_point(const struct search *s, const struct box *b)
{
    const ptrdiff_t start = b->x - b->y, end = b->x_end - b->y_end;
    const bool odd = (start - end) % 2 != 0;
    struct span forward = { start, start }, backward = { end, end };
    s->forward[start] = b->x;
    s->backward[end] = b->x_end;
    for (ptrdiff_t steps = 1; steps <= MAX_STEPS; steps++) {
        const struct span next_forward = reachable_diagonals(b, start, steps);
        for (ptrdiff_t k = next_forward.first; k <= next_forward.last; k += 2) {
            const ptrdiff_t x = step_forward(s, b, forward, k);
            s->forward[k] = x;
            if (odd && x != NOWHERE && span_contains(backward, k) && s->backward[k] != NOWHERE && s->backward[k] <= x)
                return (struct point){ x, x - k };
        }
        forward = next_forward;
        const struct span next_backward = reachable_diagonals(b, end, steps);
        for (ptrdiff_t k = next_backward.first; k <= next_backward.last; k += 2) {
            const ptrdiff_t x = step_backward(s, b, backward, k);
            s->backward[k] = x;
            if (!odd && x != NOWHERE && span_contains(forward, k) && s->forward[k] >= x)
                return (struct point){ x, x - k };
        }
        backward = next_backward;
    }
    return find_farthest_point(s, b, forward, backward);
}

/* Sets `changed` for the removed and added lines within the box, by splitting it until one side is empty. */
static void mark_changes(const struct search *s, struct box b)
{
    for (;;) {
        while (b.x < b.x_end && b.y < b.y_end && s->a->line_ids[b.x] == s->b->line_ids[b.y])
            b.x++, b.y++;
        while (b.x < b.x_end && b.y < b.y_end && s->a->line_ids[b.x_end - 1] == s->b->line_ids[b.y_end - 1])
            b.x_end--, b.y_end--;
        if (b.x == b.x_end || b.y == b.y_end)
            break;
        const struct point p = find_middle_point(s, &b);
        const struct box before = { b.x, b.y, p.x, p.y }, after = { p.x, p.y, b.x_end, b.y_end };
        const bool longer = p.x - b.x + p.y - b.y > b.x_end - p.x + b.y_end - p.y;
        /* Recurse into the smaller part only, to limit the depth of the stack. */
        mark_changes(s, longer ? after : before);
        b = longer ? before : after;
    }
    for (; b.x < b.x_end; b.x++)
        s->a->changed[s->a->indexes[b.x]] = true;
    for (; b.y < b.y_end; b.y++)
        s->b->changed[s->b->indexes[b.y]] = true;
}

/* Allocates an empty struct text for a text of `n` lines. */
static struct text alloc_text(size_t n)
{
    return (struct text){ .line_ids = KAP_ARRAY(uint32_t, n + 1),
                          .indexes = KAP_ARRAY(size_t, n + 1),
                          .changed = KAP_ARRAY(bool, n + 1) };
}

static void free_text(struct text *t)
{
    kap_free(t->line_ids);
    kap_free(t->indexes);
    kap_free(t->changed);
}

static void add_line(struct text *t, size_t at, uint32_t number)
{
    t->indexes[t->n] = at;
    t->line_ids[t->n++] = number;
}

/* Fills `a` and `b` with the lines that occur in both texts, giving equal lines equal IDs. A line that occurs in only
 * one text is certainly removed or added, so it is marked as changed at once. */
static void number_lines(const struct kap_lines *before, const struct kap_lines *after, struct text *a, struct text *b)
{
    struct kap_map *numbers = kap_map_new();
    KAP_AUTO_FREE uint32_t *before_ids = KAP_ARRAY(uint32_t, before->n + 1);
    KAP_AUTO_FREE bool *in_both = KAP_ARRAY(bool, before->n + 1);
    for (size_t i = 0; i < before->n; i++) {
        before_ids[i] = (uint32_t)(uintptr_t)kap_map_get(numbers, before->v[i]);
        if (!before_ids[i]) {
            before_ids[i] = (uint32_t)kap_map_len(numbers) + 1;
            kap_map_put(numbers, before->v[i], (void *)(uintptr_t)before_ids[i]);
        }
    }
    for (size_t i = 0; i < after->n; i++) {
        const uint32_t number = (uint32_t)(uintptr_t)kap_map_get(numbers, after->v[i]);
        if (number)
            add_line(b, i, number);
        else
            b->changed[i] = true;
        in_both[number] = true;
    }
    for (size_t i = 0; i < before->n; i++) {
        if (in_both[before_ids[i]])
            add_line(a, i, before_ids[i]);
        else
            a->changed[i] = true;
    }
    kap_map_free(numbers);
}

/* --- Building the result --- */

static void add_diff_line(struct kap_diff *d, char sign, struct kap_str line)
{
    d->v[d->n++] = (struct kap_diff_line){ sign, line };
}

/* Returns all lines of both texts in display order, each with its sign. */
static struct kap_diff list_all_lines(const struct kap_lines *before, const struct kap_lines *after,
                                      const struct text *a, const struct text *b)
{
    struct kap_diff d = { .v = KAP_ARRAY(struct kap_diff_line, before->n + after->n + 1) };
    for (size_t i = 0, k = 0; i < before->n || k < after->n; i++, k++) {
        for (; i < before->n && a->changed[i]; i++)
            add_diff_line(&d, '-', before->v[i]);
        for (; k < after->n && b->changed[k]; k++)
            add_diff_line(&d, '+', after->v[k]);
        if (i < before->n)
            add_diff_line(&d, ' ', before->v[i]);
    }
    return d;
}

/* Replaces each run of unchanged lines that are more than `around` lines away from any change with one '@' line. */
static void omit_distant_lines(struct kap_diff *d, size_t around)
{
    const size_t n = d->n;
    size_t previous_change = SIZE_MAX, next_change = 0; /* Indexes of the nearest changes before and after line `i`. */
    d->n = 0;
    for (size_t i = 0; i < n; i++) {
        const struct kap_diff_line line = d->v[i];
        next_change = KAP_MAX(next_change, i);
        while (next_change < n && d->v[next_change].sign == ' ')
            next_change++;
        if (next_change == i)
            previous_change = i;
        if ((previous_change != SIZE_MAX && i - previous_change <= around) ||
            (next_change < n && next_change - i <= around))
            add_diff_line(d, line.sign, line.text);
        else if (d->n == 0 || d->v[d->n - 1].sign != '@')
            add_diff_line(d, '@', KAP_STR(""));
    }
}

struct kap_diff kap_diff(const struct kap_lines *before, const struct kap_lines *after, size_t around)
{
    struct text a = alloc_text(before->n), b = alloc_text(after->n);
    number_lines(before, after, &a, &b);
    const size_t diagonals = (size_t)(a.n + b.n) + 1;
    KAP_AUTO_FREE ptrdiff_t *farthest_x = KAP_ARRAY(ptrdiff_t, 2 * diagonals);
    const struct search s = { &a, &b, farthest_x + b.n, farthest_x + diagonals + b.n };
    mark_changes(&s, (struct box){ 0, 0, a.n, b.n });
    struct kap_diff d = list_all_lines(before, after, &a, &b);
    omit_distant_lines(&d, around);
    if (d.n == 1 && d.v[0].sign == '@')
        d.n = 0;
    free_text(&a);
    free_text(&b);
    return d;
}
