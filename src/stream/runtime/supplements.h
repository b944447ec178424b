/* Lets a node save further records for a group, which are called *supplements*. save.c has the format.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_SUPPLEMENTS_H
#define KAP_STREAM_RUNTIME_SUPPLEMENTS_H

struct kap_buf;
struct kap_node;

/* The kinds of supplements. A group may have one of each. */
enum kap_supplement_kind { KAP_SUPPLEMENT_FIRST, KAP_SUPPLEMENT_SECOND, KAP_SUPPLEMENT_THIRD, KAP_SUPPLEMENT_KINDS };

/* Returns the empty buffer for a supplement of the group that the node's save() is writing. The node's load() gets
 * these data in a further call for that group, and also has to accept a group whose usual data are empty. */
struct kap_buf *kap_saving_get_supplement(struct kap_node *n, enum kap_supplement_kind kind);

#endif
