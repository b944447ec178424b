/* Whom the entries of a calendar put on call. */
#include "seeded.h"

#include "oncall/roster.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"

static struct kap_directory *team(void)
{
    static const char *const ids[] = { "ann", "ben", "db", "jörg", "Eva", "eva" };
    struct kap_directory *d = kap_directory_new();
    for (size_t i = 0; i < KAP_COUNT(ids); i++)
        kap_directory_add(d, kap_str(ids[i]), kap_str(ids[i]), KAP_NAME_ID);
    kap_directory_add(d, KAP_STR("Miller, Ann"), KAP_STR("ann"), KAP_NAME_GIVEN);
    kap_directory_add(d, KAP_STR("Ann Miller"), KAP_STR("ann"), KAP_NAME_GIVEN);
    kap_directory_add(d, KAP_STR("ben@example.org"), KAP_STR("ben"), KAP_NAME_OF_CONTACT);
    kap_directory_add(d, KAP_STR("team@example.org"), KAP_STR("ann"), KAP_NAME_OF_CONTACT);
    kap_directory_add(d, KAP_STR("team@example.org"), KAP_STR("ben"), KAP_NAME_OF_CONTACT);
    return d;
}

/* The people of an entry with these lines, and after a '?' the name that is reported. '-': an absence is reported.
 * '~': the people are only a guess. */
static void check(const struct kap_directory *d, const char *lines, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    KAP_AUTO_FREE char *text = kap_asprintf(
        "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART:19700101\n%s\nEND:VEVENT\nEND:VCALENDAR", lines);
    struct kap_calendar *c;
    struct kap_error err;
    struct kap_named named;
    OK(kap_calendar_read(kap_str(text), NULL, 0, KAP_HOUR, &c, &err), &err);
    struct kap_roster *r = kap_roster_new(c, d);
    for (size_t i = 0; i < r->n; i++)
        kap_buf_addf(&got, "%s%.*s", i ? " " : "", KAP_STR_ARG(r->v[i].person));
    kap_directory_find(d, &c->labels[0], &named);
    assert_int_equal(r->nproblems, named.has_unknown || named.is_absence || named.is_guess);
    kap_buf_adds(&got, named.is_absence ? "-" : named.is_guess ? "~" : "");
    if (named.has_unknown)
        kap_buf_addf(&got, "?%.*s", KAP_STR_ARG(named.unknown));
    STR_EQ(kap_buf_str(&got), wanted);
    kap_roster_free(r);
    kap_calendar_free(c);
}

TEST(titles_and_attendees)
{
    static const char *const cases[][2] = {
        { "SUMMARY:Ben\\, ann", "ben ann" },
        { "SUMMARY:ANN  MILLER & JÖRG", "ann jörg" },
        { "SUMMARY:Miller\\, Ann", "ann" },
        { "SUMMARY:Eva", "Eva" },
        { "SUMMARY:[L1] Ben@Example.org", "ben" },
        { "SUMMARY:On Call - Ann Miller - db", "ann" },
        { "SUMMARY:On Call - Benjamin Kim - db\nATTENDEE:ben@example.org", "ben" },
        { "SUMMARY:On Call - Kim Lee - db\nATTENDEE:kim@example.org", "?Kim Lee" },
        { "SUMMARY:Ann Miller (user) is on call for schedule: db.", "ann" },
        { "SUMMARY:On call: ann", "ann" },
        { "SUMMARY:Primary (ben)", "ben" },
        { "SUMMARY:ann\nATTENDEE:mailto:ben@example.org", "ann" },
        { "SUMMARY:Duty\nATTENDEE;CN=Ann "
          "Miller:MAILTO:am@example.org\nATTENDEE;PARTSTAT=DECLINED:mailto:ben@example.org",
          "ann" },
        { "SUMMARY:ann\\, benn", "ann?benn" },
        { "SUMMARY:On call: ann\\, On call: benn", "ann?benn" },
        { "SUMMARY:On call: anne", "?anne" },
        { "SUMMARY:Anne Lee (primary)", "?Anne Lee" },
        { "SUMMARY:Database: anne", "?Database: anne" },
        { "SUMMARY:team@example.org", "?team@example.org" },
        { "SUMMARY:Release freeze", "?Release freeze" },
        { "SUMMARY:Holiday", "-" },
        { "SUMMARY:Lunch with ann", "?Lunch with ann" },
        { "UID:1", "?" },
        { "SUMMARY:On call \u2014 ann", "ann" },
        { "SUMMARY:Database\u2013ann", "ann" },
        { "SUMMARY:Primary ann", "ann" },
        { "SUMMARY:On call: @ann", "ann" },
        { "SUMMARY:Jo\u0308rg", "jörg" },
    };
    struct kap_directory *d = team();
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        check(d, cases[i][0], cases[i][1]);
    kap_directory_free(d);
    d = kap_directory_new();
    check(d, "SUMMARY:kim\\, lee", "kim lee");
    check(d, "SUMMARY:Release freeze", "?Release freeze");
    kap_directory_free(d);
}

#define ANN "\nATTENDEE;CN=Ann Miller:mailto:am@example.org"
#define BEN "\nATTENDEE:mailto:ben@example.org"
#define BY_BEN "\nORGANIZER:mailto:Ben@example.org"

TEST(guests_are_on_call_only_if_the_entry_is_clearly_their_duty)
{
    static const char *const cases[][2] = {
        { "SUMMARY:Release freeze" ANN BEN, "ann ben~" },
        { "SUMMARY:Lunch with ann" BY_BEN ANN BEN, "ann ben~" },
        { "SUMMARY:On call" ANN BEN, "ann ben" },
        { "SUMMARY:Database\nCATEGORIES:On-call" ANN BEN, "ann ben" },
        { "SUMMARY:[L1] Database" ANN BEN, "ann ben" },
        { "SUMMARY:Database" ANN, "ann" },
        { "SUMMARY:Database" ANN "\nATTENDEE;CUTYPE=ROOM:mailto:attic@example.org", "ann" },
        { "SUMMARY:Database on call" BY_BEN BEN, "ben" },
        { "SUMMARY:On call" BY_BEN ANN BEN, "ann" },
        { "SUMMARY:On call" ANN "\nATTENDEE;ROLE=OPT-PARTICIPANT:mailto:ben@example.org", "ann" },
        { "SUMMARY:On call" ANN "\nATTENDEE:mailto:kim@example.org", "ann?kim@example.org" },
        { "SUMMARY:On call: anne" BY_BEN BEN "\nATTENDEE:mailto:anne@example.org", "ben~?anne" },
        { "SUMMARY:On call: anne" BY_BEN BEN, "ben~?anne" },
        { "SUMMARY:On call: anne" BEN, "ben?anne" },
        { "SUMMARY:On call: Benny\nATTENDEE;CN=Benny:mailto:ben@example.org", "ben" },
        { "SUMMARY:Ann Miller: Skiing\nX-CONFLUENCE-SUBCALENDAR-TYPE:leaves" ANN, "-" },
        { "SUMMARY:Ann Miller: Lisbon\nX-CONFLUENCE-SUBCALENDAR-TYPE:travel", "-" },
        { "SUMMARY:Ann Miller: Database\nX-CONFLUENCE-SUBCALENDAR-TYPE:custom", "ann" },
    };
    struct kap_directory *d = team();
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        check(d, cases[i][0], cases[i][1]);
    kap_directory_free(d);
}

TEST(absences_and_cancelled_entries_name_nobody)
{
    static const char *const absences[] = {
        "Canceled: ann",
        "CANCELLED: On Call - ann - db",
        "Declined: ann on call",
        "Canceled event: ann\\, ben",
        "[L1] ann (shift cancelled)",
        "Vacation: ann & ben",
        "ann (Out-of-Office)",
        "ann - OOO",
        "ann / PTO",
        "On call (holiday): ann (cancelled)",
        "Bereitschaft: ann (abgesagt)",
        "Vacation (no pager): ann",
        "Urlaub: ann (keine Bereitschaft)",
        "Vacation: ann (weekend)",
        "ann (on holiday this weekend)",
        "Holidays: ann",
        "Out: ann",
        "ann (call out sick)",
        "Not on call: ann",
        "ann (off duty)",
        "ANNULÉ : ann",
        "Urlaub: Jörg",
        "ann: ann's day off",
        "Vacation\nATTENDEE:ben@example.org",
        "ben is away\nATTENDEE:ben@example.org",
        "ann\nX-MICROSOFT-CDO-BUSYSTATUS:OOF",
        "Lisbon: ann\nX-MICROSOFT-CDO-BUSYSTATUS:OOF",
    };
    static const char *const shifts[] = {
        "Database: ann",
        "Checkout (ann)",
        "Office IT: ann",
        "Holiday cover: ann",
        "Holiday on-call: ann",
        "On call (holiday): ann",
        "ann (on call\\, holiday)",
        "ann (holiday\\, covering for ben)",
        "On call: ann (training)",
        "On call: ann (sick)",
        "[VACATION] ANN [ON-CALL]",
        "Holiday - ann on call",
        "Conference | Standby | ann",
        "Call-out: ann",
        "CALL OUT (ann)",
        "Weekend and holidays: ann",
        "Holidays / nights: ann",
        "On Call - ann (holiday) - db",
        "ann (travelling) is on call for schedule: db.",
        "On call (holiday)\nATTENDEE;CN=Ann Miller:mailto:am@example.org",
        "Rufbereitschaft (Ferien): ann",
        "Vacances - ASTREINTE - ann",
        "Plantão (férias): ann",
        "Reperibilità: ann (ferie)",
        "Piket: ann (vakantie)",
        "Dyżur: ann (urlop)",
        "ДЕЖУРСТВО: ann (отпуск)",
        "值班: ann (休假)",
        "Off-hours: ann",
        "Out of hours - ann",
        "ann (ben is sick)",
        "On Call - ann - Holiday",
        "Primary: Ann Holiday",
        "On call: ann\nX-MICROSOFT-CDO-BUSYSTATUS:OOF",
        "ann\nTRANSP:TRANSPARENT\nX-MICROSOFT-CDO-BUSYSTATUS:FREE",
    };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_directory *d = team();
    kap_directory_add(d, KAP_STR("Ann Holiday"), KAP_STR("ann"), KAP_NAME_GIVEN);
    for (size_t i = 0; i < KAP_COUNT(absences); i++)
        check(d, kap_arena_printf(arena, "SUMMARY:%s", absences[i]), "-");
    for (size_t i = 0; i < KAP_COUNT(shifts); i++)
        check(d, kap_arena_printf(arena, "SUMMARY:%s", shifts[i]), "ann");
    kap_directory_free(d);
}

TEST(the_duty_of_a_substitute_does_not_put_the_absent_person_on_call)
{
    static const char *const cases[][2] = {
        { "SUMMARY:Vacation: ann\\, ben covers", "ben" },
        { "SUMMARY:Vacation: ann (cover: ben)", "ben" },
        { "SUMMARY:Vacation: ann (cover by ben)", "ben" },
        { "SUMMARY:Holiday: ann (ben is on call)", "ben" },
        { "SUMMARY:Urlaub: ann (Vertretung: ben)", "ben" },
        { "SUMMARY:ann (sick)\\, ben (cover)", "ben" },
        { "SUMMARY:ann (sick) - ben covers for ann", "ben" },
        { "SUMMARY:ann is away\\, ben covers", "ben" },
        { "SUMMARY:Cover: ben (vacation: ann)", "ben" },
        { "SUMMARY:Vacation: ben\\, Ann Miller covers", "ann" },
        { "SUMMARY:Vacation: ann & jörg (cover: ben\\, Eva)", "ben Eva" },
        { "SUMMARY:Vacation (ben covers)\nATTENDEE;CN=Ann Miller:mailto:am@example.org", "ben" },
        { "SUMMARY:ann (cover: ben)\nX-MICROSOFT-CDO-BUSYSTATUS:OOF", "ben" },
        { "SUMMARY:Canceled: Vacation: ann (cover: ben)", "-" },
        /* In these titles ann has a duty of her own, is not absent, or has no known substitute. */
        { "SUMMARY:On call: ann (sick)\\, ben covers", "ann ben" },
        { "SUMMARY:On call (holiday): ann\\, ben", "ann ben" },
        { "SUMMARY:On call: ben\\, holidays: ann", "ben ann" },
        { "SUMMARY:ann (backup: ben)", "ann ben" },
        { "SUMMARY:ann (holiday\\, covering ben)", "ann" },
        { "SUMMARY:Vacation: ann\\, benn covers", "ann" },
    };
    struct kap_directory *d = team();
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        check(d, cases[i][0], cases[i][1]);
    kap_directory_free(d);
}

enum { LABELS = 6, ENTRIES = 12, END_NS = 40 };

/* A bit for each person of the entries with the highest priority at that time. */
static unsigned wanted_at(const struct kap_calendar *c, int64_t time_ns)
{
    unsigned people[2] = { 0 };
    for (size_t i = 0; i < c->n; i++) {
        const struct kap_calendar_label *label = &c->labels[c->v[i].label];
        if (c->v[i].from_ns <= time_ns && time_ns < c->v[i].to_ns && !kap_str_is(label->title, "Holiday"))
            people[label->priority] |= 1U << (label->title.p[0] - 'a');
    }
    return people[1] ? people[1] : people[0];
}

static void check_overlapping(struct kap_random *r)
{
    struct kap_calendar_label labels[LABELS];
    struct kap_calendar_entry entries[ENTRIES];
    const struct kap_calendar c = { .v = entries, .n = ENTRIES, .labels = labels, .nlabels = LABELS };
    const struct kap_schedule schedule = { 0 };
    int64_t from_ns = 0;
    for (size_t i = 0; i < LABELS; i++)
        labels[i] = (struct kap_calendar_label){ kap_str(ONE_OF(r, "ann", "ben", "eva", "Holiday")),
                                                 .priority = i % 2 };
    for (size_t i = 0; i < ENTRIES; i++) {
        from_ns += (int64_t)kap_random_below(r, 4);
        entries[i] = (struct kap_calendar_entry){ from_ns, from_ns + 1 + (int64_t)kap_random_below(r, 6),
                                                  kap_random_below(r, LABELS) };
    }
    struct kap_directory *d = team();
    struct kap_roster *roster = kap_roster_new(&c, d);
    const struct kap_duties duties = { roster->v, roster->n }, none = { 0 };
    for (int64_t time_ns = 0; time_ns < END_NS; time_ns++) {
        struct kap_str people[KAP_ON_CALL_PEOPLE];
        unsigned got = 0;
        for (size_t n = kap_schedule_at(&schedule, duties, none, time_ns, people); n-- > 0;)
            got |= 1U << (people[n].p[0] - 'a');
        assert_int_equal(got, wanted_at(&c, time_ns));
        if (got != wanted_at(&c, time_ns + 1))
            assert_int_equal(kap_schedule_next_change(&schedule, duties, none, time_ns), time_ns + 1);
    }
    kap_roster_free(roster);
    kap_directory_free(d);
}

TEST(the_highest_priority_of_overlapping_entries_counts)
{
    for_seeds(500, check_overlapping);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
