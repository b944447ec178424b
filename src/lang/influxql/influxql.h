/* The part of InfluxQL that batch queries need: one SELECT statement is parsed, gets time bounds, GROUP BY and fill from the
 * task, and is printed as InfluxDB's own parser prints it (identifiers lose needless quotes, keywords are upper case). Messages
 * are those of github.com/influxdata/influxql and of the reference implementation. Limits: KAP_INFLUXQL_MAX_BYTES of text,
 * KAP_INFLUXQL_MAX_DEPTH of parentheses and calls in each other, KAP_INFLUXQL_MAX_OPERATORS in all. Ownership: a query is the caller's.
 * Threads: once set up it is read-only, printing may happen on any thread. */
#ifndef KAP_LANG_INFLUXQL_INFLUXQL_H
#define KAP_LANG_INFLUXQL_INFLUXQL_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/data/value.h"

#define KAP_INFLUXQL_MAX_BYTES (64 * 1024)
#define KAP_INFLUXQL_MAX_DEPTH 100
#define KAP_INFLUXQL_MAX_OPERATORS 4000

struct kap_influxql;

/* Fails with "failed to parse InfluxQL query: found FRM, expected FROM at line 1, char 10", "query must be a
 * single select statement, got 2 statements" or "query is not a select statement \"SHOW DATABASES\"". */
enum kap_status kap_influxql_parse(struct kap_str text, struct kap_influxql **ret, struct kap_error *err);
void kap_influxql_free(struct kap_influxql *q); /* NULL is fine */
/* Takes the first statement off a text of several, which semicolons part; false: there is none left. */
bool kap_influxql_next_statement(struct kap_str *text, struct kap_str *ret);

struct kap_influxql_source {
    struct kap_str db, rp;
};
/* Where it reads from, one for each source, empty where the text does not say; borrowed from q. */
const struct kap_influxql_source *kap_influxql_sources(const struct kap_influxql *q, size_t *n);

enum kap_influxql_dim_kind {
    KAP_INFLUXQL_TAG,
    KAP_INFLUXQL_STAR,
    KAP_INFLUXQL_TIME,
};
struct kap_influxql_dim {
    enum kap_influxql_dim_kind kind;
    struct kap_str tag;          /* copied */
    int64_t every_ns, offset_ns; /* TIME */
};
/* Replaces the GROUP BY of the text, also when n is 0. At most one may be TIME. */
enum kap_status kap_influxql_set_group_by(struct kap_influxql *q, const struct kap_influxql_dim *dims, size_t n,
                                          struct kap_error *err);
bool kap_influxql_is_grouped_by_time(const struct kap_influxql *q);
bool kap_influxql_has_into(const struct kap_influxql *q);        /* SELECT .. INTO */
bool kap_influxql_has_only_counts(const struct kap_influxql *q); /* each column is a count() */
/* The name in its tz(), or empty. Borrowed from q. */
struct kap_str kap_influxql_get_zone(const struct kap_influxql *q);
/* False: it reads several measurements, or names them by a regular expression. Borrowed from q. */
bool kap_influxql_get_measurement(const struct kap_influxql *q, struct kap_str *ret);
struct kap_influxql_column {
    struct kap_str name; /* in the response; "": the text alone does not say */
    bool is_count;
};
/* False: there are not so many. The name is borrowed from q, or lives in the arena. */
bool kap_influxql_get_column(const struct kap_influxql *q, size_t i, struct kap_arena *arena,
                             struct kap_influxql_column *ret);
/* The text has a GROUP BY, and nothing was put in its place. */
bool kap_influxql_drops_group_by(const struct kap_influxql *q);
/* Once the dimensions are set: "derivative aggregate requires a GROUP BY interval" and the like, which InfluxDB would say
 * each time. `text_counts`: time() in the GROUP BY of the text will do, although it is replaced. */
enum kap_status kap_influxql_check_interval(const struct kap_influxql *q, bool is_lenient, struct kap_error *err);
/* The offset of time() is such that a group starts where the query does. */
void kap_influxql_align_group(struct kap_influxql *q);

/* Replaces the fill() of the text: a STRING ("null", "none", "previous", "linear"), an INT or a FLOAT. */
enum kap_status kap_influxql_set_fill(struct kap_influxql *q, struct kap_value fill, struct kap_error *err);

/* The text with "time >= START AND time < STOP" added to its condition. */
void kap_influxql_print(const struct kap_influxql *q, int64_t start_ns, int64_t stop_ns, struct kap_buf *out);
/* The same for a query of the past: now() in its condition is replaced by a time. */
void kap_influxql_print_at(const struct kap_influxql *q, int64_t start_ns, int64_t stop_ns, int64_t now_ns,
                           struct kap_buf *out);

#endif
