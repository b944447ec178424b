/* Parses and rewrites the InfluxQL queries of batch tasks, which periodically query InfluxDB. A query is one SELECT
 * statement. The task sets its GROUP BY dimensions and fill option once, and then prints it with a new time range for
 * each run.
 *
 * The text is printed as InfluxDB's own parser prints it, with upper-case keywords and without needless quotes. Error
 * messages are those of github.com/influxdata/influxql and Kapacitor 1.5.7. Once it is set up, a query is read-only and
 * any thread may print it. */
#ifndef KAP_LANG_INFLUXQL_INFLUXQL_H
#define KAP_LANG_INFLUXQL_INFLUXQL_H

#include "base/containers/buf.h"
#include "base/data/value.h"
#include "base/memory/arena.h"

/* Maximum length of a query's text. */
#define KAP_INFLUXQL_MAX_BYTES (64 * 1024)
/* Maximum nesting depth of parentheses and function calls. */
#define KAP_INFLUXQL_MAX_DEPTH 100
/* Maximum number of binary operators in a query. */
#define KAP_INFLUXQL_MAX_OPERATORS 4000

struct kap_influxql;
struct kap_tags; /* base/data/tags.h */

/* Parses and validates a text with exactly one SELECT statement. The caller frees the result with kap_influxql_free().
 * Exceeding one of the limits above fails with KAP_ELIMIT. Typical errors are:
 *    failed to parse InfluxQL query: found FRM, expected FROM at line 1, char 10
 *    query must be a single select statement, got 2 statements
 *    query is not a select statement "SHOW DATABASES" */
enum kap_status kap_influxql_parse(struct kap_str text, struct kap_influxql **ret, struct kap_error *err);
void kap_influxql_free(struct kap_influxql *q); /* Frees a query. Accepts NULL. */
/* Splits off the first of the semicolon-separated statements in `*text`, without validating it. `*ret` points into the
 * text, and `*text` becomes the rest. Returns false if no statement is left. */
bool kap_influxql_next_statement(struct kap_str *text, struct kap_str *ret);

/* The database and retention policy of a measurement in the FROM clause. Each is empty if the query does not name
 * it. */
struct kap_influxql_source {
    struct kap_str db, rp;
};
/* Returns one entry for each of the `*n` measurements in the FROM clause. The array is borrowed from `q`. */
const struct kap_influxql_source *kap_influxql_sources(const struct kap_influxql *q, size_t *n);

enum kap_influxql_dim_kind {
    /* Group by one tag. */
    KAP_INFLUXQL_TAG,
    /* Group by all tags (*). */
    KAP_INFLUXQL_STAR,
    /* Group by the tags whose names match a regular expression. */
    KAP_INFLUXQL_REGEX,
    /* Group by time intervals. */
    KAP_INFLUXQL_TIME,
};

/* A dimension, which is one item of a GROUP BY clause. */
struct kap_influxql_dim {
    enum kap_influxql_dim_kind kind;
    struct kap_str tag;          /* The tag's name for KAP_INFLUXQL_TAG, or the pattern for KAP_INFLUXQL_REGEX. */
    int64_t every_ns, offset_ns; /* Length and offset of the intervals, for KAP_INFLUXQL_TIME. */
    bool follows_now;            /* The offset is now(), so the intervals move with the queried range. */
};
/* Describes the dimension with the index `i` in the GROUP BY clause of the text. Returns false if there is no such
 * dimension. Its `tag` is borrowed from `q`. */
bool kap_influxql_get_text_dim(const struct kap_influxql *q, size_t i, struct kap_influxql_dim *ret);
/* Replaces the GROUP BY clause of the text by a copy of `dims`, even if `n` is 0. Fails if more than one is
 * KAP_INFLUXQL_TIME. */
enum kap_status kap_influxql_set_group_by(struct kap_influxql *q, const struct kap_influxql_dim *dims, size_t n,
                                          struct kap_error *err);
/* Returns true if one of the dimensions from kap_influxql_set_group_by() is KAP_INFLUXQL_TIME. */
bool kap_influxql_is_grouped_by_time(const struct kap_influxql *q);
/* Returns true if the query writes to InfluxDB with SELECT .. INTO. */
bool kap_influxql_has_into(const struct kap_influxql *q);
/* Returns true if every selected column is a count(). */
bool kap_influxql_has_only_counts(const struct kap_influxql *q);
/* The facts about the rows of a query that follow from its text. */
struct kap_influxql_summary {
    /* A column is an aggregate or selector, so a series has one row, or one for each interval of GROUP BY time(). */
    bool is_aggregated;
    /* A column is a count() or a sum(), which grows with the length of the interval. */
    bool adds_points;
    /* The WHERE clause has a condition that is not about the time, and one that compares with a number. */
    bool has_filter, has_numeric_filter;
    /* The durations in "time < now() - 1d" and "time > now() - 1d", or 0 if the WHERE clause has no such condition. */
    int64_t min_age_ns, max_age_ns;
};
struct kap_influxql_summary kap_influxql_summarize(const struct kap_influxql *q);

/* Describes an expression of the SELECT clause, and the column that it gives in the response. */
struct kap_influxql_output {
    /* The name of its column, before InfluxDB numbers repeated names. */
    struct kap_str name;
    /* The expression has several columns that only InfluxDB knows, and their names begin with `name`. */
    bool is_prefix;
    /* The value is a number, whatever the data. */
    bool is_number;
    /* For mean(used) these are "mean" and "used". The function is empty for a plain name, and both are empty for any
     * other expression. */
    struct kap_str function, field;
};

/* The left or the right side of a comparison in the WHERE clause. */
struct kap_influxql_operand {
    /* The name of a field or tag, or an empty string. */
    struct kap_str name;
    /* The value of a literal text or number. Its type is KAP_MISSING for any other operand. */
    struct kap_value value;
};

/* A comparison in the WHERE clause. */
struct kap_influxql_comparison {
    struct kap_influxql_operand left, right;
    /* The operator as it is printed, such as "<=". */
    const char *op;
    /* Every row fulfils the comparison, because it is not a part of an OR. */
    bool is_required;
};

/* The parts of the SELECT and WHERE clauses. Their strings are borrowed from the query or allocated in the arena. */
struct kap_influxql_parts {
    struct kap_influxql_output *outputs;
    size_t noutputs;
    struct kap_influxql_comparison *comparisons;
    size_t ncomparisons;
};
struct kap_influxql_parts kap_influxql_list_parts(const struct kap_influxql *q, struct kap_arena *arena);

/* Returns true if the WHERE clause is false for all points with these tags, whatever their other tags and fields. */
bool kap_influxql_excludes_tags(const struct kap_influxql *q, const struct kap_tags *tags);
/* Returns the time zone in the query's tz() clause, or an empty string. It is borrowed from `q`. */
struct kap_str kap_influxql_get_zone(const struct kap_influxql *q);
/* Sets `*ret` to the name of the queried measurement, borrowed from `q`. Returns false if the query reads several
 * measurements or selects them by a regular expression. */
bool kap_influxql_get_measurement(const struct kap_influxql *q, struct kap_str *ret);
struct kap_influxql_column {
    /* The column's name in InfluxDB's response, or "" if the query's text alone does not determine it. */
    struct kap_str name;
    /* The column is a count(). */
    bool is_count;
};
/* Describes the selected column with the index `i`. Returns false if there is no such column. The name is borrowed from
 * `q` or allocated in `arena`. */
bool kap_influxql_get_column(const struct kap_influxql *q, size_t i, struct kap_arena *arena,
                             struct kap_influxql_column *ret);
/* Checks that the selected functions suit the presence or absence of a time dimension. Call it after
 * kap_influxql_set_group_by(). It reports errors that InfluxDB would return on every run, such as "derivative aggregate
 * requires a GROUP BY interval". With `is_lenient`, any query with a time dimension passes. */
enum kap_status kap_influxql_check_interval(const struct kap_influxql *q, bool is_lenient, struct kap_error *err);
/* Makes printing choose the offset of GROUP BY time() so that an interval starts at the start of the queried range. */
void kap_influxql_align_group(struct kap_influxql *q);

/* Replaces the fill() option of the text. `fill` must be an integer, a float, or the string "null", "none", "previous"
 * or "linear". */
enum kap_status kap_influxql_set_fill(struct kap_influxql *q, struct kap_value fill, struct kap_error *err);

/* Appends the query's text, with "time >= START AND time < STOP" added to its WHERE clause. GROUP BY has only the
 * dimensions from kap_influxql_set_group_by(), among which the caller includes those of the text. */
void kap_influxql_print(const struct kap_influxql *q, int64_t start_ns, int64_t stop_ns, struct kap_buf *out);
/* Like kap_influxql_print(), but also replaces now() in the WHERE clause by `now_ns`. Use it to run a query as of a
 * past time. */
void kap_influxql_print_at(const struct kap_influxql *q, int64_t start_ns, int64_t stop_ns, int64_t now_ns,
                           struct kap_buf *out);

#endif
