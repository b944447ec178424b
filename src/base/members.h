/* The size of the largest cluster, for all layers that keep something for each member. */
#ifndef KAP_BASE_MEMBERS_H
#define KAP_BASE_MEMBERS_H

enum { KAP_MEMBERS_MAX = 128 };

#endif
