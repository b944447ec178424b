/* Lets people change their own phone numbers and mail addresses without the right to change definitions.
 *
 * A contact is a handler, and some kinds run programs, write files, send to any URL or hold secrets. So nothing here
 * accepts or shows the options of a contact. A person sees and sets only a contact's *medium* (SMS, call or mail), its
 * recipient and its delay. All other keys, and all contacts of other kinds, stay as they were defined.
 *
 * All functions are thread-safe. */
#ifndef KAP_ONCALL_OWN_CONTACTS_H
#define KAP_ONCALL_OWN_CONTACTS_H

#include "oncall/oncall.h"

/* Appends the ID of the person who is the user with this name. That is the person with exactly this ID, or else the
 * only one who has the name under "names". Mail addresses of contacts do not count, because people choose them
 * themselves. Returns false if there is no such person. */
bool kap_oncall_find_user(struct kap_oncall *o, struct kap_str user, struct kap_buf *ret_id);

/* Writes the key "contacts" into the open JSON object. Each contact of the stored definition `person` has its "kind"
 * and "after". Those that the person may change also have "medium" and "to". */
void kap_own_contacts_json(const json_t *person, struct kap_json *j);

#define KAP_NEW_CONTACT SIZE_MAX

/* Changes the contact with this index in the stored definition `person`, and stores the result. The index
 * KAP_NEW_CONTACT adds a contact. `wanted` is {"medium", "to", "after"}, or NULL to delete the contact. Returns
 * KAP_EDENIED for a contact that the person may not change. May block on storage. */
enum kap_status kap_own_contacts_change(struct kap_oncall *o, struct kap_str id, json_t *person, size_t index,
                                        const json_t *wanted, struct kap_error *err);

#endif
