/* Recognizes words in the title of a calendar entry that mark it as an absence or as cancelled. A calendar that says
 * who is on call may also have entries like "Vacation: ann", which must not put that person on call. directory.c uses
 * this module. It is thread-safe. */
#ifndef KAP_ONCALL_ABSENCE_H
#define KAP_ONCALL_ABSENCE_H

#include "base/text/str.h"

/* The kinds of phrases that a remark may contain. A remark is a part of the title that is not a person's name. */
enum kap_remark {
    KAP_REMARK_CANCELLATION = 1, /* "Cancelled", "Not on call" */
    KAP_REMARK_DUTY = 2,         /* "On call", "Cover" */
    KAP_REMARK_ABSENCE = 4,      /* "Vacation", "Sick" */
    KAP_REMARK_HOLIDAY = 8,      /* "Holiday", which may be a person's leave or a public holiday */
    KAP_REMARK_PERIOD = 16,      /* "Weekend", "Nights" */
};

/* Returns the kinds of phrases in a part of a title, as a bit mask of enum kap_remark. Only whole words match, in any
 * letter case. */
unsigned kap_classify_remark(struct kap_str text);
/* Returns whether an entry puts nobody on call, given the combined bit masks of its remarks. */
bool kap_remarks_mean_absence(unsigned remarks);

#endif
