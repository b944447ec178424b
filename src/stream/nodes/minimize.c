#include "stream/nodes/minimize.h"

#include <math.h>

#include "base/mem.h"

enum { ITERATIONS_MAX = 1000 };

struct simplex {
    kap_objective_fn fn;
    void *ctx;
    size_t n;
    double *v; /* n + 1 vertices of n coordinates */
    double *f; /* the objective at each */
    double *centroid, *reflected, *trial;
    size_t worst, best, second_worst; /* second: the largest value below the worst */
};

static double *get_vertex(const struct simplex *s, size_t i)
{
    return s->v + i * s->n;
}

static double evaluate_objective(const struct simplex *s, double *x)
{
    return s->fn(s->ctx, x);
}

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
    const double min = evaluate_objective(&s,
                                          get_vertex(&s, at)); /* changes the vertex, not the vector that is returned */
    kap_free(memory);
    return min;
}
