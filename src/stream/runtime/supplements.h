/* Lets a node save state that earlier releases do not know. Such a release refuses the whole snapshot if a group's data
 * have an unknown version, so a task that it gets in a rolling upgrade would start without state. It skips a
 * *supplement* instead. save.c has the format.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_SUPPLEMENTS_H
#define KAP_STREAM_RUNTIME_SUPPLEMENTS_H

struct kap_buf;
struct kap_node;

/* The kinds of supplements, by the first release that reads them. A group may have one of each. */
enum kap_supplement_kind { KAP_SUPPLEMENT_SINCE_0_6, KAP_SUPPLEMENT_SINCE_0_7, KAP_SUPPLEMENT_KINDS };

/* Returns the empty buffer for a supplement of the group that the node's save() is writing. The node's load() gets
 * these data in a further call for that group, and also has to accept a group whose usual data are empty. */
struct kap_buf *kap_saving_get_supplement(struct kap_node *n, enum kap_supplement_kind kind);

#endif
