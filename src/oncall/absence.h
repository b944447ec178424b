/* Recognizes words in the title of a calendar entry that mark it as an absence or as cancelled. A calendar that says
 * who is on call may also have entries like "Vacation: ann", which must not put that person on call. directory.c uses
 * this module. It is thread-safe. */
#ifndef KAP_ONCALL_ABSENCE_H
#define KAP_ONCALL_ABSENCE_H

#include "base/str.h"

/* What a remark says about its entry. A remark is a part of the title that is not a person's name. */
enum kap_remark {
    KAP_REMARK_OTHER,   /* Neither duty nor absence, as in "Database". */
    KAP_REMARK_DUTY,    /* A shift, as in "On call" or "Holiday cover". */
    KAP_REMARK_ABSENCE, /* An absence or cancellation, as in "Holiday" or "Shift cancelled". */
};

/* Classifies a part of a title by the phrases that it contains. Only whole words match, in any letter case. A
 * cancellation has precedence over a duty, and a duty over other absences. */
enum kap_remark kap_classify_remark(struct kap_str text);

#endif
