/* Finds the people whom an entry of an on-call calendar names. A directory maps the names that a calendar may use to
 * the IDs of people: the IDs themselves, further names, and mail addresses. Letter case and the amount of white space
 * do not matter.
 *
 * A directory copies the strings that are added. Only one thread may use it at a time. */
#ifndef KAP_ONCALL_DIRECTORY_H
#define KAP_ONCALL_DIRECTORY_H

#include "oncall/calendars/calendar.h"

struct kap_directory;

/* Where a name comes from, in order of precedence: the person's ID, the person's list "names", the mail address of a
 * contact, or a removed person whose successor this is. A name that several people have stands for the one with the
 * best rank. If two share that rank, it stands for nobody. */
enum kap_name_rank { KAP_NAME_ID, KAP_NAME_GIVEN, KAP_NAME_OF_CONTACT, KAP_NAME_OF_PREDECESSOR };

struct kap_directory *kap_directory_new(void);
void kap_directory_free(struct kap_directory *d); /* Accepts NULL. */
/* Adds `name` as a name of the person whose ID is `person`. */
void kap_directory_add(struct kap_directory *d, struct kap_str name, struct kap_str person, enum kap_name_rank rank);

/* Returns whether the name was added, and only with the rank KAP_NAME_OF_PREDECESSOR. */
bool kap_directory_is_former_name(const struct kap_directory *d, struct kap_str name);

/* The result of kap_directory_find(). Its strings are borrowed from the directory and from the `label` that was
 * passed. */
struct kap_named {
    /* IDs of the people. There is space for one more than can be on call, so that the caller notices an excess. */
    struct kap_str people[KAP_ON_CALL_PEOPLE + 1];
    size_t n;
    /* The entry is an absence or is cancelled, and so names nobody. */
    bool is_absence;
    /* The title, the category or the calendar program says that the entry is a duty. */
    bool is_duty;
    /* The people are only guests of an entry that may as well be a meeting. */
    bool is_guess;
    /* A name was not recognized, and `unknown` has it. */
    bool has_unknown;
    /* The first name of the title or of a required attendee that matches no person, or the title without its known
     * remarks if neither the title nor an attendee names anybody. It is valid only if `has_unknown` is set. */
    struct kap_str unknown;
};
/* Finds the people whom an entry names. `label` has the entry's title and attendees, and the attendees count only if
 * the title names nobody. While the directory is empty, each valid ID in the title counts as a person, so that a
 * calendar can be tried before people are defined. */
void kap_directory_find(const struct kap_directory *d, const struct kap_calendar_label *label, struct kap_named *ret);

#endif
