/* The holtWinters() and holtWintersWithFit() nodes. They forecast a series by triple exponential smoothing with a
 * damped trend and multiplicative seasons (Hyndman and Athanasopoulos, "Forecasting: principles and practice"). The
 * parameters are fitted to the batch by least squares, with a simplex search (minimize.h) from a grid of starting
 * points. InfluxQL does it in the same way, so the forecasts agree. The nodes are reducers, whose callbacks reduce.h
 * describes. */
#include <math.h>

#include "base/memory/mem.h"
#include "base/numbers/power.h"
#include "base/threads/activity.h"
#include "stream/nodes/aggregates/minimize.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* The accumulator of a group: all values of the batch, with their times. */
struct acc {
    struct kap_samples samples;
};

/* The limits for the length of a season, the number of forecast values, and the length of the series. Each step of the
 * search costs time in proportion to the series plus the season. */
#define SEASON_MAX 10000
#define HORIZON_MAX 1000000
#define SERIES_MAX 1000000
/* The budget of work for each of the 16 starting points, in steps of the series, which amounts to some seconds. Work is
 * counted instead of timed, so that all replicas of a task give up alike. */
#define STEPS_PER_START 40000000L
/* An iteration also reads the whole simplex. This many of its cells count as one step. */
#define SIMPLEX_CELLS_PER_STEP 32

/* Indexes into the vector of parameters: the smoothing factors of level, trend and season, the damping factor, the
 * initial level and trend, and the first of the seasonal factors. */
enum { ALPHA, BETA, GAMMA, PHI, LEVEL, TREND, SEASONS };

/* The series to which the parameters are fitted. */
struct fit {
    const double *y; /* The `n` values at even intervals, with NaN for missing ones. */
    size_t n;
    size_t season;    /* Number of values in a season, or 0 if the series is not seasonal. */
    double *forecast; /* Scratch space for the `n` values that the search computes for each attempt. */
};

static double clamp(double x)
{
    return x > 1 ? 1 : x < 0 ? 0 : x;
}

/* Computes `n` values of the model, from the start of the series on. It modifies `params`: the four factors are
 * clamped, and the seasonal factors are updated as a ring. The search continues with the modified values. */
static void run_model(const struct fit *f, double *params, double *out, size_t n)
{
    for (int i = ALPHA; i <= PHI; i++)
        params[i] = clamp(params[i]);
    const double alpha = params[ALPHA], beta = params[BETA], gamma = params[GAMMA], phi = params[PHI];
    double *seasons = params + SEASONS, level = params[LEVEL], trend = params[TREND], y = f->y[0], damp = phi;
    const size_t m = f->season;
    size_t offset = m ? m - 1 : 0;
    out[0] = y;
    for (size_t t = 1; t < n; t++) {
        double now = 1, ahead = 1;
        if (m) {
            now = seasons[(t + offset) % m];
            ahead = seasons[(t + t % m + offset) % m];
        }
        const double base = level + phi * trend;
        const double new_level = alpha * (y / now) + (1 - alpha) * base;
        const double new_trend = beta * (new_level - level) + (1 - beta) * phi * trend;
        const double new_season = gamma * (y / base) + (1 - gamma) * now;
        y = (new_level + damp * new_trend) * ahead;
        level = new_level;
        trend = new_trend;
        damp += kap_pow(phi, (double)t);
        if (m)
            seasons[(t + offset++) % m] = new_season;
        out[t] = y;
    }
}

/* The objective of the search: the sum of squared differences between the model and the series. */
static double squared_error(void *ctx, double *params)
{
    const struct fit *f = ctx;
    double sum = 0;
    kap_progress_made();
    run_model(f, params, f->forecast, f->n);
    for (size_t i = 0; i < f->n; i++) {
        if (isnan(f->y[i]))
            continue;
        if (isnan(f->forecast[i]))
            return INFINITY;
        const double diff = f->forecast[i] - f->y[i];
        sum += diff * diff;
    }
    return sum;
}

static int64_t round_time(int64_t t_ns, int64_t interval_ns)
{
    const int64_t steps = t_ns / interval_ns + (t_ns % interval_ns > interval_ns / 2);
    return steps * interval_ns;
}

/* Arranges the samples at even intervals in a new array *ret of *n values, which the caller frees. Adds the number of
 * skipped samples to *unused. Returns false if there is nothing to forecast from. */
static bool make_even_series(const struct kap_samples *s, const struct kap_reduce_config *c, double **ret, size_t *n,
                             size_t *unused)
{
    const int64_t interval_ns = c->interval_ns;
    if (s->n < 2 || (c->season >= 2 && (int64_t)s->n < c->season) || c->horizon <= 0)
        return false;
    int64_t t_ns = round_time(s->v[0].time_ns, interval_ns);
    const int64_t steps = kap_sub_wrap(round_time(s->v[s->n - 1].time_ns, interval_ns), t_ns) / interval_ns;
    if (steps <= 0 || steps > SERIES_MAX)
        return false;
    double *y = NULL;
    size_t cap = 0;
    *n = 0;
    KAP_GROW(y, cap, 1);
    y[(*n)++] = kap_sample_f(s, 0);
    for (size_t i = 1; i < s->n; i++) {
        const int64_t rounded_ns = round_time(s->v[i].time_ns, interval_ns);
        if (rounded_ns <= t_ns || (rounded_ns - t_ns) / interval_ns > SERIES_MAX - (int64_t)*n) {
            ++*unused; /* The sample is in the same interval as the previous one, or far out of order. */
            continue;
        }
        for (t_ns += interval_ns; t_ns != rounded_ns; t_ns += interval_ns) {
            KAP_GROW(y, cap, *n + 1);
            y[(*n)++] = NAN;
        }
        KAP_GROW(y, cap, *n + 1);
        y[(*n)++] = kap_sample_f(s, i);
    }
    *ret = y;
    return true;
}

/* Sets the starting values of level, trend and seasonal factors. */
static void init_params(const struct fit *f, double *params)
{
    const double *y = f->y, weight = 0.5;
    const size_t m = f->season;
    if (!m) {
        params[LEVEL] = weight * y[0];
        params[TREND] = f->n < 2 || isnan(y[1]) ? 0 : weight * (y[1] - y[0]);
        return;
    }
    const double share = 1 / (double)m, share2 = 1 / (double)(m * m);
    for (size_t i = 0; i < m && i < f->n; i++)
        if (!isnan(y[i]))
            params[LEVEL] += share * y[i];
    for (size_t i = 0; i < m && m + i < f->n; i++)
        if (!isnan(y[i]) && !isnan(y[m + i]))
            params[TREND] += share2 * (y[m + i] - y[i]);
    for (size_t i = 0; i < m && i < f->n; i++)
        params[SEASONS + i] = isnan(y[i]) ? 0 : y[i] / params[LEVEL];
}

/* Stores in `best` the best parameters that searches from a grid of starting points find. Returns false if that is too
 * much work. */
static bool search_best_fit(struct fit *f, double *start, size_t nparams, double *best)
{
    static const double grid[] = { 0.3, 0.7 };
    const double epsilon = 1e-4;
    const long iterations = (STEPS_PER_START - (long)(nparams * f->n)) /
                            (long)(2 * f->n + nparams * nparams / SIMPLEX_CELLS_PER_STEP);
    /* The search could not even move each vertex of the simplex once. */
    if (iterations < KAP_MIN((long)nparams, 1000L))
        return false;
    long left = 0;
    double min = INFINITY, *found = KAP_ARRAY(double, nparams);
    for (unsigned i = 0; i < 16 && left >= 0; i++) {
        left += iterations;
        start[ALPHA] = grid[i >> 3 & 1];
        start[BETA] = grid[i >> 2 & 1];
        start[GAMMA] = grid[i >> 1 & 1];
        start[PHI] = grid[i & 1];
        const double sse = kap_minimize(squared_error, f, start, nparams, epsilon, 1, found, &left);
        if (i > 0 && !(sse < min))
            continue;
        min = sse;
        memcpy(best, found, nparams * sizeof *best);
    }
    kap_free(found);
    return left >= 0;
}

/* Adds the values `v` with their times to the results. The first `fitted` of the `n` values are for the past, and are
 * included only `with_fit`. */
static void add_results(const struct kap_samples *s, const struct kap_reduce_config *c, bool with_fit, const double *v,
                        size_t fitted, size_t n, struct kap_results *out)
{
    const int64_t from_ns = with_fit ? s->v[0].time_ns : s->v[s->n - 1].time_ns + c->interval_ns;
    for (size_t i = with_fit ? 0 : fitted, step = 0; i < n; i++, step++)
        if (!isnan(v[i]))
            kap_results_add(out, (struct kap_reduce_result){ .v = kap_value_f(v[i]),
                                                             .has_time = true,
                                                             .time_ns = from_ns + c->interval_ns * (int64_t)step });
}

/* Fits the model to the accumulated samples, and adds its forecast to the results. */
static void fit_and_forecast(void *acc, const struct kap_reduce_config *c, bool with_fit, struct kap_results *out)
{
    const struct kap_samples *s = &((struct acc *)acc)->samples;
    struct fit f = { .season = c->season < 2 ? 0 : (size_t)c->season };
    double *y;
    if (!make_even_series(s, c, &y, &f.n, &out->unused_points)) {
        out->unused_points = s->n;
        return;
    }
    f.y = y;
    const size_t nparams = SEASONS + f.season, n = f.n + (size_t)c->horizon;
    double *memory = KAP_ARRAY(double, 2 * nparams + f.n + n);
    double *start = memory, *best = memory + nparams, *forecasted = best + nparams;
    f.forecast = forecasted + n;
    init_params(&f, start);
    if (search_best_fit(&f, start, nparams, best)) {
        run_model(&f, best, forecasted, n);
        add_results(s, c, with_fit, forecasted, f.n, n, out);
    } else {
        out->failure =
            "the forecast is too much work: use a longer interval, so that the series and its season have fewer points";
    }
    kap_free(memory);
    kap_free(y);
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    fit_and_forecast(acc, c, c->with_fit, out);
}

static const struct kap_reducer reducer = {
    .name = "holtWinters",
    .accepts = KAP_ACCEPT_NUMBERS,
    .keeps_own_times = true,
    .reset = kap_samples_reset,
    .add = kap_samples_add,
    .to_floats = kap_samples_to_floats,
    .emit = compute_result,
    .done = kap_samples_done,
    .save = kap_samples_save,
    .load = kap_samples_load,
};

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct kap_reduce_config *c = config;
    KAP_TRY(kap_reduce_args_n(c, arena, args, nargs, 4, err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_INT, "holtWinters", err));
    KAP_TRY(kap_arg_check(args, nargs, 2, KAP_INT, "holtWinters", err));
    KAP_TRY(kap_arg_check(args, nargs, 3, KAP_DURATION, "holtWinters", err));
    c->horizon = args[1].value.i;
    c->season = args[2].value.i;
    c->interval_ns = args[3].value.i;
    if (c->interval_ns <= 0)
        return kap_fail(err, KAP_EINVAL, "holtWinters: the interval must be positive");
    if (c->horizon > HORIZON_MAX || c->season > SEASON_MAX)
        return kap_fail(err, KAP_EINVAL, "holtWinters: at most %d points ahead and seasons of %d are supported",
                        HORIZON_MAX, SEASON_MAX);
    return KAP_OK;
}

static enum kap_status args_with_fit(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                     const struct kap_arg *list, size_t nargs, struct kap_error *err)
{
    ((struct kap_reduce_config *)config)->with_fit = true;
    return parse_args(config, node, arena, list, nargs, err);
}

KAP_REDUCE_NODE(
    holt_winters, "holtWinters", KAP_EDGE_BATCH, "(field string, h int, m int, interval duration)", parse_args,
    "Forecasts h values with seasons of m points (0 or 1: none). The values are interval apart. "
    "A fit that is too much work makes the task fail. 10,000 points with seasons of 600 are always accepted.");
KAP_REDUCE_NODE(holt_winters_with_fit, "holtWintersWithFit", KAP_EDGE_BATCH,
                "(field string, h int, m int, interval duration)", args_with_fit,
                "Like holtWinters, preceded by the fitted values of the past.");
