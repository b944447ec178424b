/* Implements the Nelder-Mead search of minimize.h. A simplex is a set of n + 1 vertices in n dimensions. Each step
 * replaces the vertex with the largest value of the objective function by a better one, or shrinks the simplex. The
 * steps follow InfluxQL's implementation exactly, so that forecasts are equal. */
#include "stream/nodes/aggregates/minimize.h"

#include <math.h>

#include "base/memory/mem.h"

enum { ITERATIONS_MAX = 1000 };

struct simplex {
    /* The objective function, which is called with `ctx`. */
    kap_objective_fn fn;
    void *ctx;
    /* Number of dimensions. */
    size_t n;
    /* The n + 1 vertices, with n coordinates each. */
    double *v;
    /* The value of the objective function at each vertex. */
    double *f;
    /* Work vectors: the centroid of all vertices but the worst, the worst vertex reflected through it, and the
     * candidate of an expansion or contraction. */
    double *centroid, *reflected, *trial;
    /* Indexes of the vertices with the largest, the smallest and the second largest value. */
    size_t worst, best, second_worst;
};

static double *get_vertex(const struct simplex *s, size_t i)
{
    return s->v + i * s->n;
}

static double evaluate_objective(const struct simplex *s, double *x)
{
    return s->fn(s->ctx, x);
}

/* Builds a regular simplex with one vertex at `start` and edges of length `scale`, and evaluates its vertices. */
static void init_simplex(struct simplex *s, const double *start, double scale)
{
    const double n = (double)s->n, root = sqrt(n + 1);
    const double near = scale * (root - 1 + n) / (n * sqrt(2)), far = scale * (root - 1) / (n * sqrt(2));
    for (size_t i = 0; i <= s->n; i++)
        for (size_t j = 0; j < s->n; j++)
            get_vertex(s, i)[j] = start[j] + (i == 0 ? 0 : i - 1 == j ? near : far);
    for (size_t i = 0; i <= s->n; i++)
        s->f[i] = evaluate_objective(s, get_vertex(s, i));
}

/* Finds the worst, the best and the second worst vertex, and computes the centroid. */
static void rank_vertices(struct simplex *s)
{
    s->worst = s->best = 0;
    for (size_t i = 0; i <= s->n; i++) {
        if (s->f[i] > s->f[s->worst])
            s->worst = i;
        if (s->f[i] < s->f[s->best])
            s->best = i;
    }
    s->second_worst = s->best;
    for (size_t i = 0; i <= s->n; i++)
        if (s->f[i] > s->f[s->second_worst] && s->f[i] < s->f[s->worst])
            s->second_worst = i;
    for (size_t j = 0; j < s->n; j++) {
        double sum = 0;
        for (size_t i = 0; i <= s->n; i++)
            if (i != s->worst)
                sum += get_vertex(s, i)[j];
        s->centroid[j] = sum / (double)s->n;
    }
}

static void replace_worst(struct simplex *s, const double *x, double f)
{
    for (size_t j = 0; j < s->n; j++)
        get_vertex(s, s->worst)[j] = x[j];
    s->f[s->worst] = f;
}

/* Tries a point twice as far from the centroid as the reflected one. The better of the two replaces the worst
 * vertex. */
static void expand_simplex(struct simplex *s, double f_reflected)
{
    for (size_t j = 0; j < s->n; j++)
        s->trial[j] = s->centroid[j] + 2 * (s->reflected[j] - s->centroid[j]);
    const double f = evaluate_objective(s, s->trial);
    if (f < f_reflected)
        replace_worst(s, s->trial, f);
    else
        replace_worst(s, s->reflected, f_reflected);
}

/* Tries the point halfway from the centroid to the reflected or the worst vertex, whichever is better. If that is no
 * improvement, shrinks the simplex by half toward the best vertex. Only the two worst vertices are then evaluated
 * again. */
static void contract_simplex(struct simplex *s, double f_reflected)
{
    const double *worst = get_vertex(s, s->worst);
    for (size_t j = 0; j < s->n; j++)
        s->trial[j] = f_reflected < s->f[s->worst] ? s->centroid[j] + 0.5 * (s->reflected[j] - s->centroid[j])
                                                   : s->centroid[j] - 0.5 * (s->centroid[j] - worst[j]);
    const double f = evaluate_objective(s, s->trial);
    if (f < s->f[s->worst]) {
        replace_worst(s, s->trial, f);
        return;
    }
    for (size_t i = 0; i <= s->n; i++)
        if (i != s->best)
            for (size_t j = 0; j < s->n; j++)
                get_vertex(s, i)[j] = get_vertex(s, s->best)[j] + (get_vertex(s, i)[j] - get_vertex(s, s->best)[j]) / 2;
    s->f[s->worst] = evaluate_objective(s, get_vertex(s, s->worst));
    s->f[s->second_worst] = evaluate_objective(s, get_vertex(s, s->second_worst));
}

/* Returns whether the standard deviation of the values at the vertices is below `epsilon`. */
static bool has_converged(const struct simplex *s, double epsilon)
{
    double sum = 0, square = 0;
    for (size_t i = 0; i <= s->n; i++)
        sum += s->f[i];
    const double mean = sum / (double)(s->n + 1);
    for (size_t i = 0; i <= s->n; i++)
        square += (s->f[i] - mean) * (s->f[i] - mean) / (double)s->n;
    return sqrt(square) < epsilon;
}

/* Runs one iteration: reflects the worst vertex through the centroid, and then accepts, expands or contracts. */
static void run_iteration(struct simplex *s)
{
    rank_vertices(s);
    for (size_t j = 0; j < s->n; j++)
        s->reflected[j] = s->centroid[j] + (s->centroid[j] - get_vertex(s, s->worst)[j]);
    const double f = evaluate_objective(s, s->reflected);
    const double f_best = s->f[s->best], f_second = s->f[s->second_worst];
    if (f < f_second && f >= f_best)
        replace_worst(s, s->reflected, f);
    if (f < s->f[s->best])
        expand_simplex(s, f);
    if (f >= s->f[s->second_worst])
        contract_simplex(s, f);
}

double kap_minimize(kap_objective_fn fn, void *ctx, const double *start, size_t n, double epsilon, double scale,
                    double *best, long *iterations_left)
{
    double *memory = KAP_ARRAY(double, (n + 1) * n + (n + 1) + 3 * n);
    struct simplex s = { .fn = fn, .ctx = ctx, .n = n, .v = memory };
    s.f = s.v + (n + 1) * n;
    s.centroid = s.f + n + 1;
    s.reflected = s.centroid + n;
    s.trial = s.reflected + n;
    init_simplex(&s, start, scale);
    for (int i = 0; i < ITERATIONS_MAX && --*iterations_left >= 0; i++) {
        run_iteration(&s);
        if (has_converged(&s, epsilon))
            break;
    }
    size_t at = 0;
    for (size_t i = 0; i <= n; i++)
        if (s.f[i] < s.f[at])
            at = i;
    for (size_t j = 0; j < n; j++)
        best[j] = get_vertex(&s, at)[j];
    /* The objective function may change the vertex, so `best` is copied first. */
    const double min = evaluate_objective(&s, get_vertex(&s, at));
    kap_free(memory);
    return min;
}
