/* Finds the people whom an entry of an on-call calendar names (directory.h). A "directory" maps names and mail
 * addresses to the IDs of people. A name's "rank" says where it comes from, and the lower rank wins: an ID, then a
 * further name, then a mail address. A "label" is the title and attendees of an entry.
 *
 * A title is first looked up as a whole, then as a list ("ann, ben"), and then in parts ("Database: ann"). A title that
 * describes an absence names nobody, except a substitute for the absent person. */
#include "oncall/directory.h"

#include "base/containers/map.h"
#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include "config/definitions/definitions.h"
#include "oncall/calendars/absence.h"

#include <strings.h>
#include <unicode/uchar.h>
#include <unicode/unorm2.h>

/* The person for whom a name stands. */
struct name {
    struct kap_str person;
    enum kap_name_rank rank;
    /* Another person has the same name with the same rank. */
    bool is_ambiguous;
};

struct kap_directory {
    struct kap_arena *arena;
    struct kap_map *names; /* Maps names, as fold_name() normalizes them, to struct name. */
};

/* --- Names --- */

/* Removes the first character from `*text`, which must not be empty, and returns it. */
static UChar32 cut_rune(struct kap_str *text)
{
    uint32_t rune = 0xfffd;
    const size_t valid = kap_utf8_decode(text->p, text->n, &rune), n = KAP_MAX(valid, (size_t)1);
    *text = kap_strn(text->p + n, text->n - n);
    return (UChar32)rune;
}

/* Removes the first character and its combining accents from `*text`, and returns them as one character. macOS writes
 * an umlaut as two characters, and most other systems as one. */
static UChar32 cut_composed_rune(struct kap_str *text)
{
    UErrorCode status = U_ZERO_ERROR;
    const UNormalizer2 *normalizer = unorm2_getNFCInstance(&status);
    UChar32 rune = cut_rune(text);
    for (struct kap_str rest = *text; rest.n && U_SUCCESS(status); *text = rest) {
        const UChar32 composed = unorm2_composePair(normalizer, rune, cut_rune(&rest));
        if (composed < 0)
            break;
        rune = composed;
    }
    return rune;
}

/* Appends `name` in folded case, trimmed, and with each run of white space replaced by one space. */
static void fold_name(struct kap_str name, struct kap_buf *out)
{
    bool after_space = false;
    while (name.n) {
        const UChar32 rune = cut_composed_rune(&name);
        char bytes[4];
        if (u_isUWhiteSpace(rune)) {
            after_space = out->n > 0;
            continue;
        }
        if (after_space)
            kap_buf_addc(out, ' ');
        after_space = false;
        kap_buf_addn(out, bytes, kap_utf8_encode((uint32_t)u_foldCase(rune, U_FOLD_CASE_DEFAULT), bytes));
    }
}

struct kap_directory *kap_directory_new(void)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct kap_directory *d = KAP_ARENA_NEW(arena, struct kap_directory);
    *d = (struct kap_directory){ arena, kap_map_new() };
    return d;
}

void kap_directory_free(struct kap_directory *d)
{
    if (!d)
        return;
    kap_map_free(d->names);
    kap_arena_free(d->arena);
}

/* Maps `key` to the person, unless the key already has this rank or a better one. If another person has it with the
 * same rank, it is marked as ambiguous. */
static void put_name(struct kap_directory *d, struct kap_str key, struct kap_str person, enum kap_name_rank rank)
{
    struct name *known = kap_map_get(d->names, key);
    if (known && known->rank <= rank) {
        known->is_ambiguous |= known->rank == rank && !kap_str_eq(known->person, person);
        return;
    }
    struct name *name = KAP_ARENA_NEW(d->arena, struct name);
    *name = (struct name){ kap_arena_str(d->arena, person), rank, false };
    kap_map_put(d->names, key, name);
}

/* Two IDs may differ only in letter case. So an ID is also stored with its exact spelling, under a key that begins with
 * a space, which no folded name does. */
void kap_directory_add(struct kap_directory *d, struct kap_str name, struct kap_str person, enum kap_name_rank rank)
{
    KAP_AUTO_BUF struct kap_buf folded = { 0 }, exact = { 0 };
    fold_name(name, &folded);
    if (folded.n)
        put_name(d, kap_buf_str(&folded), person, rank);
    kap_buf_addf(&exact, " %.*s", KAP_STR_ARG(name));
    if (rank == KAP_NAME_ID)
        put_name(d, kap_buf_str(&exact), person, rank);
}

bool kap_directory_is_former_name(const struct kap_directory *d, struct kap_str name)
{
    KAP_AUTO_BUF struct kap_buf folded = { 0 };
    fold_name(name, &folded);
    const struct name *known = kap_map_get(d->names, kap_buf_str(&folded));
    return known && known->rank == KAP_NAME_OF_PREDECESSOR;
}

/* Returns the ID of the person whom `text` names, or an empty string if there is none. In an empty directory every
 * valid ID names itself. */
static struct kap_str find_person(const struct kap_directory *d, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf folded = { 0 }, exact = { 0 };
    text = kap_str_trim(text);
    if (kap_map_len(d->names) == 0)
        return kap_id_valid(text) ? text : KAP_STR("");
    fold_name(text, &folded);
    const struct name *name = kap_map_get(d->names, kap_buf_str(&folded));
    if (!name && text.n > 1 && text.p[0] == '@' && text.p[1] != '@') /* A mention, as in a chat. */
        return find_person(d, kap_strn(text.p + 1, text.n - 1));
    if (name && name->is_ambiguous) {
        kap_buf_addf(&exact, " %.*s", KAP_STR_ARG(text));
        name = kap_map_get(d->names, kap_buf_str(&exact));
    }
    return name ? name->person : KAP_STR("");
}

static bool is_listed(const struct kap_named *named, struct kap_str person)
{
    for (size_t i = 0; i < named->n; i++)
        if (kap_str_eq(named->people[i], person))
            return true;
    return false;
}

/* Adds the person with this ID to `ret`, unless the ID is empty or already listed. */
static void add_person(struct kap_named *ret, struct kap_str person)
{
    if (person.n > 0 && !is_listed(ret, person) && ret->n < KAP_COUNT(ret->people))
        ret->people[ret->n++] = person;
}

/* Returns whether `text` names a person, and if so adds the person to `ret` unless already listed. */
static bool add_if_person(const struct kap_directory *d, struct kap_str text, struct kap_named *ret)
{
    const struct kap_str person = find_person(d, text);
    add_person(ret, person);
    return person.n > 0;
}

/* --- Titles --- */

/* Returns whether `text` occurs in `s` at offset `i`, ignoring letter case. */
static bool has_text_at(struct kap_str s, size_t i, const char *text)
{
    return s.n - i >= strlen(text) && strncasecmp(s.p + i, text, strlen(text)) == 0;
}

/* Returns the trimmed text before the first separator in `*s`, and advances `*s` past that separator. Without a
 * separator it returns the whole text. `separators` ends with NULL. */
static struct kap_str cut_at_separator(struct kap_str *s, const char *const *separators)
{
    const struct kap_str all = *s;
    for (size_t i = 0; i < all.n; i++)
        for (const char *const *one = separators; *one; one++)
            if ((all.p[i] | 0x20) == (**one | 0x20) && has_text_at(all, i, *one)) {
                *s = kap_strn(all.p + i + strlen(*one), all.n - i - strlen(*one));
                return kap_str_trim(kap_strn(all.p, i));
            }
    *s = KAP_STR("");
    return kap_str_trim(all);
}

/* Returns only the NAME of a title in one of these formats, so that the schedule's name is not mistaken for a person.
 * Other titles are returned whole.
 *     On Call - NAME - SCHEDULE                        PagerDuty
 *     NAME (user) is on call for schedule: SCHEDULE.   Opsgenie */
static struct kap_str strip_schedule_name(struct kap_str title)
{
    static const char pagerduty[] = "On Call - ";
    static const char *const dash[] = { " - ", NULL };
    static const char *const opsgenie[] = { " (user) is on call for schedule", " is on call for schedule", NULL };
    if (!has_text_at(title, 0, pagerduty))
        return cut_at_separator(&title, opsgenie);
    title = kap_strn(title.p + strlen(pagerduty), title.n - strlen(pagerduty));
    return cut_at_separator(&title, dash);
}

/* The separators between the parts of an item of a list. */
static const char *const part_separators[] = { ":",        "|",           "(",        ")",        "[",
                                               "]",        "<",           ">",        " - ",      "\u2013",
                                               "\u2014",   " is on call", " on call", " on-call", " oncall",
                                               "on call ", "on-call ",    "oncall ",  "primary ", "secondary ",
                                               NULL };

/* Adds the people who are a delimited part of `item`, as in "Database: ann", "Primary (ann)" or "ann on call". Returns
 * whether the item is understood, because it has such people or consists of known remarks, as "Weekend" does. A name
 * among other words does not count: "Lunch with ann" puts nobody on call, and "Ann Miller" may be another person than
 * ann. */
static bool add_parts(const struct kap_directory *d, struct kap_str item, struct kap_named *ret)
{
    bool has_person = false, has_only_remarks = true;
    for (struct kap_str rest = item; rest.n;)
        has_person |= add_if_person(d, cut_at_separator(&rest, part_separators), ret);
    while (item.n && !has_person && has_only_remarks) {
        const struct kap_str part = cut_at_separator(&item, part_separators);
        has_only_remarks = part.n == 0 || kap_classify_remark(part);
    }
    return has_person || has_only_remarks;
}

/* Returns the only part of `item` that is not a known remark, such as "anne" in "On call: anne". Returns the whole item
 * if it has no such part, or several. */
static struct kap_str strip_remarks(struct kap_str item)
{
    struct kap_str name = item;
    size_t nnames = 0;
    for (struct kap_str rest = item; rest.n;) {
        const struct kap_str part = cut_at_separator(&rest, part_separators);
        if (part.n && !kap_classify_remark(part)) {
            name = part;
            nnames++;
        }
    }
    return nnames == 1 ? name : item;
}

/* Adds the people of a list like "ann, ben and eva", and records the first item that names nobody. With `by_parts`, the
 * parts of each item are tried too. */
static void add_list(const struct kap_directory *d, struct kap_str list, bool by_parts, struct kap_named *ret)
{
    static const char *const commas[] = { ",", ";", "&", "/", " + ", " and ", NULL };
    while (list.n) {
        const struct kap_str item = cut_at_separator(&list, commas);
        if (item.n && !add_if_person(d, item, ret) && !(by_parts && add_parts(d, item, ret)) && !ret->has_unknown) {
            ret->has_unknown = true;
            ret->unknown = strip_remarks(item);
        }
    }
}

/* --- Absences --- */

/* The separators between the names and remarks of a whole title. */
static const char *const remark_separators[] = { ":",      "|",      "(", ")", "[", "]", "<",   ">",     " - ",
                                                 "\u2013", "\u2014", ",", ";", "&", "/", " + ", " and ", NULL };

/* Returns whether a word of `text` names a person who is not in `named`. */
static bool mentions_other_person(const struct kap_directory *d, struct kap_str text, const struct kap_named *named)
{
    static const char *const spaces[] = { " ", "'", "\u2019", NULL };
    struct kap_named all = *named;
    while (text.n && kap_map_len(d->names))
        (void)add_if_person(d, cut_at_separator(&text, spaces), &all);
    return all.n > named->n;
}

/* Returns the combined remarks of the parts of a title, as a bit mask of enum kap_remark. A part that is a person's
 * name does not count. A part about somebody else counts only as a duty: "ann (ben is sick)" and "ann (holiday,
 * covering for ben)" are shifts of ann. */
static unsigned collect_remarks(const struct kap_directory *d, struct kap_str title, const struct kap_named *named)
{
    unsigned all = 0;
    while (title.n) {
        const struct kap_str part = cut_at_separator(&title, remark_separators);
        const bool is_name = kap_map_len(d->names) && find_person(d, part).n;
        const unsigned remarks = is_name ? 0 : kap_classify_remark(part);
        const bool is_about_other = remarks && named->n && mentions_other_person(d, part, named);
        all |= is_about_other ? remarks & KAP_REMARK_DUTY : remarks;
    }
    return all;
}

/* --- Substitutes --- */

/* Returns the ID of the person who is the subject of a remark, as in "ben covers" or "cover by ben", and removes a
 * leading name from `*remark`. Returns an empty string if there is no subject, as in "covering for ben". */
static struct kap_str cut_subject(const struct kap_directory *d, struct kap_str *remark)
{
    enum { MAX_NAME_BYTES = 128 };
    static const char *const by[] = { " by ", NULL };
    for (size_t n = KAP_MIN(remark->n, (size_t)MAX_NAME_BYTES); n-- > 0;) {
        const struct kap_str person = remark->p[n] == ' ' ? find_person(d, kap_strn(remark->p, n)) : KAP_STR("");
        if (person.n) {
            *remark = kap_strn(remark->p + n, remark->n - n);
            return person;
        }
    }
    struct kap_str rest = *remark;
    (void)cut_at_separator(&rest, by);
    return find_person(d, rest);
}

/* Consecutive parts of a title that are about the same people. "Vacation: ann (cover: ben)" has two clauses. */
struct clause {
    struct kap_named named;
    /* A bit mask of enum kap_remark. */
    unsigned remarks;
};

/* Adds the parts at the start of `*title` to `clause`, and advances `*title` to the next clause. That begins with a
 * remark about a further person ("ben covers", "cover: ben"), or with a name after a complete absence, as in "ann
 * (sick), ben (cover)". Any other name continues a list, as in "On call: ann, ben". */
static void read_clause(const struct kap_directory *d, struct kap_str *title, struct clause *clause)
{
    const char *const start = title->p;
    bool ends_with_remark = false;
    for (struct kap_str rest = *title; rest.n; *title = rest) {
        struct kap_str part = cut_at_separator(&rest, remark_separators), after = rest;
        const struct kap_str name = find_person(d, part);
        struct kap_str subject = name.n ? name : cut_subject(d, &part);
        const unsigned remarks = name.n ? 0 : kap_classify_remark(part);
        const bool is_heading = rest.n && rest.p[-1] == ':' && !kap_str_has_suffix(part, KAP_STR(" for"));
        if (!subject.n && is_heading)
            subject = find_person(d, cut_at_separator(&after, remark_separators));
        if (!name.n && !remarks)
            continue;
        const bool can_begin = name.n ? clause->named.n && ends_with_remark && kap_remarks_mean_absence(clause->remarks)
                                      : clause->named.n || (remarks & KAP_REMARK_DUTY);
        if (title->p != start && can_begin && subject.n && !is_listed(&clause->named, subject))
            return;
        add_person(&clause->named, subject);
        clause->remarks |= remarks;
        ends_with_remark = remarks != 0;
    }
}

/* Corrects `ret` for a title that has an absence and somebody else's duty, such as "Vacation: ann, ben covers". The
 * people with the duty are added, and those who are only absent are removed. Other titles leave `ret` unchanged, so
 * that nobody is removed without a substitute. `first_remarks` are further remarks about the first clause. */
static void apply_substitutes(const struct kap_directory *d, struct kap_str title, unsigned first_remarks,
                              struct kap_named *ret)
{
    struct kap_named absent = { 0 }, substitutes = { 0 };
    bool has_absence = false;
    for (struct clause clause = { .remarks = first_remarks }; title.n; clause = (struct clause){ 0 }) {
        read_clause(d, &title, &clause);
        /* After a duty, holidays are the name of another shift: "On call: ann, holidays: ben". */
        const bool says_absent = clause.remarks & (KAP_REMARK_ABSENCE | (substitutes.n ? 0 : KAP_REMARK_HOLIDAY));
        has_absence |= says_absent;
        for (size_t i = 0; i < clause.named.n; i++)
            if (says_absent && kap_remarks_mean_absence(clause.remarks))
                add_person(&absent, clause.named.people[i]);
            else if (!says_absent && (clause.remarks & KAP_REMARK_DUTY))
                add_person(&substitutes, clause.named.people[i]);
    }
    if (!has_absence || substitutes.n == 0)
        return;
    const struct kap_named all = *ret;
    ret->n = 0;
    for (size_t i = 0; i < all.n; i++)
        if (!is_listed(&absent, all.people[i]))
            add_person(ret, all.people[i]);
    for (size_t i = 0; i < substitutes.n; i++)
        add_person(ret, substitutes.people[i]);
    struct kap_str unknown = all.unknown;
    ret->has_unknown = all.has_unknown && !(kap_classify_remark(unknown) && cut_subject(d, &unknown).n);
}

/* --- Attendees --- */

static struct kap_str find_attendee(const struct kap_directory *d, const struct kap_attendee *a)
{
    const struct kap_str person = find_person(d, a->address);
    return person.n ? person : find_person(d, a->name);
}

/* Adds the attendees whom a duty is for, and records the first unknown one. Those are the required guests. Without any
 * it is the organizer, unless the title names somebody else. */
static void add_attendees_on_duty(const struct kap_directory *d, const struct kap_calendar_label *label,
                                  struct kap_named *ret)
{
    bool skips_organizer = ret->has_unknown;
    for (size_t i = 0; i < label->nattendees; i++)
        skips_organizer |= !label->attendees[i].is_optional && !label->attendees[i].is_organizer;
    for (size_t i = 0; i < label->nattendees; i++) {
        const struct kap_attendee *a = &label->attendees[i];
        if (a->is_optional || (a->is_organizer && skips_organizer))
            continue;
        const struct kap_str person = find_attendee(d, a);
        add_person(ret, person);
        if (!person.n && !ret->has_unknown) {
            ret->has_unknown = true;
            ret->unknown = a->name.n ? a->name : a->address;
        }
    }
}

/* Finds the people of an entry whose title, `names`, has no known person. Attendees who have no clear duty are only a
 * guess, or the guests of each meeting would take the pager. */
static void add_attendees(const struct kap_directory *d, const struct kap_calendar_label *label, struct kap_str names,
                          struct kap_named *ret)
{
    const struct kap_str rest = strip_remarks(names);
    /* "On call: anne" has a name, whereas the other word of "Database on call" is rather the team. */
    ret->has_unknown = ret->has_unknown && ret->is_duty && rest.p > names.p;
    ret->unknown = rest;
    for (size_t i = 0; i < label->nattendees; i++)
        if (kap_str_eq(label->attendees[i].name, rest))
            ret->has_unknown = false;
    if (ret->is_duty || label->nattendees == 1)
        add_attendees_on_duty(d, label, ret);
    if (ret->n)
        return;
    for (size_t i = 0; i < label->nattendees; i++)
        add_person(ret, find_attendee(d, &label->attendees[i]));
    ret->is_guess = ret->n > 0;
    if (!ret->is_guess) {
        ret->has_unknown = true;
        ret->unknown = rest;
    }
}

void kap_directory_find(const struct kap_directory *d, const struct kap_calendar_label *label, struct kap_named *ret)
{
    const struct kap_str names = strip_schedule_name(label->title);
    *ret = (struct kap_named){ 0 };
    /* The whole title is tried first, because a name may contain a comma: "Miller, Ann". */
    const bool is_name = add_if_person(d, names, ret);
    if (!is_name)
        add_list(d, names, kap_map_len(d->names) > 0, ret);
    unsigned remarks = is_name ? 0 : collect_remarks(d, names, ret);
    if (label->is_out_of_office)
        remarks |= KAP_REMARK_ABSENCE;
    /* The words that PagerDuty and Opsgenie put around the names say that the entry is a duty. */
    if (names.n < kap_str_trim(label->title).n)
        remarks |= KAP_REMARK_DUTY;
    else if (!is_name && kap_map_len(d->names))
        apply_substitutes(d, names, label->is_out_of_office ? KAP_REMARK_ABSENCE : 0, ret);
    ret->is_duty = label->is_duty || (remarks & KAP_REMARK_DUTY);
    if (kap_remarks_mean_absence(remarks))
        *ret = (struct kap_named){ .is_absence = true };
    else if (ret->n == 0)
        add_attendees(d, label, names, ret);
}
