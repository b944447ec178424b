/* Lets a node save further records for a group, which are called *supplements*. save.c has the format.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_SUPPLEMENTS_H
#define KAP_STREAM_RUNTIME_SUPPLEMENTS_H

#include <stdbool.h>

struct kap_buf;
struct kap_node;

/* The kinds of supplements. A group may have one of each. */
enum kap_supplement_kind { KAP_SUPPLEMENT_FIRST, KAP_SUPPLEMENT_SECOND, KAP_SUPPLEMENT_THIRD, KAP_SUPPLEMENT_KINDS };

/* Returns the empty buffer for a supplement of the group that the node's save() is writing. The node's load() gets
 * these data in a further call for that group, and also has to accept a group whose usual data are empty. */
struct kap_buf *kap_saving_get_supplement(struct kap_node *n, enum kap_supplement_kind kind);

/* The next two functions set and return whether a member of the cluster runs the previous release. That member may get
 * any snapshot of this process, so nodes then write the former formats, with the rest in supplements. Any thread may
 * call them. */
void kap_saving_set_has_older_reader(bool has_older_reader);
bool kap_saving_has_older_reader(void);

#endif
