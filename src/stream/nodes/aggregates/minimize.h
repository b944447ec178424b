/* Minimizes a function of several variables with the downhill simplex method of Nelder and Mead (Computer Journal 7,
 * 1965). The holtWinters node fits its parameters with it. The coefficients and the order of steps are those of
 * InfluxQL's holtWinters, since a forecast depends on where the search ends. There is no shared state, so any thread
 * may call it. */
#ifndef KAP_STREAM_NODES_MINIMIZE_H
#define KAP_STREAM_NODES_MINIMIZE_H

#include <stdbool.h>
#include <stddef.h>

/* The function to minimize. Returns its value at the vector `x`, which it may change. */
typedef double (*kap_objective_fn)(void *ctx, double *x);

/* Searches for a minimum of `fn`, beginning at the `n` coordinates in `start`. Writes the best vector to `best`, and
 * returns the value of `fn` there. `scale` is the edge length of the first simplex. The search ends when the standard
 * deviation of the values at the vertices is below `epsilon`, or after 1000 iterations.
 *
 * Each iteration decrements `*iterations_left`, a budget that several calls may share. If it is negative afterwards,
 * the search was cut short. */
double kap_minimize(kap_objective_fn fn, void *ctx, const double *start, size_t n, double epsilon, double scale,
                    double *best, long *iterations_left);

#endif
