/* The words by which the title of a calendar entry says that it is no shift. Threads: all. */
#ifndef KAP_ONCALL_ABSENCE_H
#define KAP_ONCALL_ABSENCE_H

#include "base/str.h"

enum kap_remark {
    KAP_REMARK_OTHER,   /* "Database" */
    KAP_REMARK_DUTY,    /* "On call", "Holiday cover" */
    KAP_REMARK_ABSENCE, /* "Holiday", "Shift cancelled" */
};

/* Classifies a part of a title by its whole words, in any letter case. */
enum kap_remark kap_classify_remark(struct kap_str text);

#endif
