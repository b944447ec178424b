/* Everything that reads what others write, with a text of any size for each. */
#ifndef GROWTH_READERS_H
#define GROWTH_READERS_H

#include "base/containers/buf.h"
#include "base/error.h"

struct reader {
    const char *name;
    void (*write)(struct kap_buf *text, size_t n); /* n things */
    /* Reads all of it, and gives back what it made. */
    enum kap_status (*read)(struct kap_str text, struct kap_error *err);
    size_t n;
};

/* They end with an empty one. Of `growing_readers` 10 times `n` things are still taken, of `limited_readers` `n` are too many. */
extern const struct reader growing_readers[], limited_readers[];

/* Line protocol and what is turned into it. */
enum kap_status read_lines(struct kap_str text, struct kap_error *err);
enum kap_status read_samples(struct kap_str text, struct kap_error *err);
enum kap_status read_graphite(struct kap_str text, struct kap_error *err);
enum kap_status read_opentsdb(struct kap_str text, struct kap_error *err);
enum kap_status read_collectd(struct kap_str text, struct kap_error *err);
enum kap_status read_metrics(struct kap_str text, struct kap_error *err);
enum kap_status read_recording(struct kap_str text, struct kap_error *err);
/* Answers to queries, and queries. */
enum kap_status read_result(struct kap_str text, struct kap_error *err);
enum kap_status read_flux(struct kap_str text, struct kap_error *err);
enum kap_status read_influxql(struct kap_str text, struct kap_error *err);
/* Files of people. */
enum kap_status read_tree(struct kap_str text, struct kap_error *err);
enum kap_status read_text(struct kap_str text, struct kap_error *err);
enum kap_status read_script(struct kap_str text, struct kap_error *err);
enum kap_status read_lambda(struct kap_str text, struct kap_error *err);
enum kap_status read_difference(struct kap_str text, struct kap_error *err); /* between its halves */
enum kap_status read_vars(struct kap_str text, struct kap_error *err);
enum kap_status read_handler(struct kap_str text, struct kap_error *err);
enum kap_status read_task(struct kap_str text, struct kap_error *err);
enum kap_status read_template(struct kap_str text, struct kap_error *err);
enum kap_status read_config(struct kap_str text, struct kap_error *err);
enum kap_status read_targets(struct kap_str text, struct kap_error *err);

#endif
