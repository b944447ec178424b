/* The names by which calendars refer to people: their IDs, further names, and mail addresses. Letter case and the amount
 * of white space do not matter. Ownership: strings are copied. Threads: one at a time. */
#ifndef KAP_ONCALL_DIRECTORY_H
#define KAP_ONCALL_DIRECTORY_H

#include "oncall/calendar.h"

struct kap_directory;

/* A name of several people stands for the one for whom it ranks first. If there are two, it stands for nobody. */
enum kap_name_rank { KAP_NAME_ID, KAP_NAME_GIVEN, KAP_NAME_OF_CONTACT };

struct kap_directory *kap_directory_new(void);
void kap_directory_free(struct kap_directory *d); /* NULL is fine */
void kap_directory_add(struct kap_directory *d, struct kap_str name, struct kap_str person, enum kap_name_rank rank);

struct kap_named {                                 /* strings are borrowed from the directory and the label */
    struct kap_str people[KAP_ON_CALL_PEOPLE + 1]; /* one more than can be on call, so that the excess is noticed */
    size_t n;
    bool is_absence; /* The entry is an absence or is cancelled, and so names nobody. */
    bool has_unknown;
    struct kap_str unknown; /* a name in the title that stands for nobody */
};
/* The people whom an entry names: those of its title, or else its attendees. While the directory is empty, each valid ID
 * in the title is taken for a person, so that a calendar can be tried before people are defined. */
void kap_directory_find(const struct kap_directory *d, const struct kap_calendar_label *label, struct kap_named *ret);

#endif
