/* The limit on the size of a cluster. A member is one server of the cluster. The limit is defined in `base` because
 * several layers keep arrays with one element for each member. */
#ifndef KAP_BASE_MEMBERS_H
#define KAP_BASE_MEMBERS_H

enum { KAP_MEMBERS_MAX = 128 };

#endif
