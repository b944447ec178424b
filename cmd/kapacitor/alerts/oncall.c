/* The command `kapacitor oncall`, which acts on the on-call definitions that all members of a cluster share. `list`
 * shows who is on call, `people` lists the people, `check` checks the schedules for problems, and `test` tests a
 * person's contacts. `override` adds an override, `away` adds an absence, and `cover` covers the shifts that one leaves
 * open. `remove` removes any of these, a person or a schedule. An "override" puts another person on call in a schedule
 * for a limited time. Times are printed in the zone of their schedule, in which `override` also reads them.
 *
 * Each subcommand calls the API below /oncall, and its function returns the exit code. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/time/printed_time.h"
#include "client/output/table.h"
#include "commands.h"
#include "definitions/findings.h"

#include <stdio.h>
#include <unistd.h>

/* The values of -from, -to, -away and -successor. Each is NULL if the flag is not given. */
static const char *from, *to, *away, *successor;
static bool is_forced, tells, only_plans;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "from", &from,
      "When it begins, such as '2027-01-04 18:00' in the zone of the schedule. Default: now." },
    { KAP_FLAG_STRING, "to", &to, "When it ends, or how long it lasts, such as 8h." },
    { KAP_FLAG_STRING, "away", &away, "A person who is away meanwhile, in all schedules." },
    { KAP_FLAG_STRING, "successor", &successor, "Who gets the shifts and pages of the deleted person." },
    { KAP_FLAG_BOOL, "plan", &only_plans, "Show what depends on the person, and delete nothing." },
    { KAP_FLAG_BOOL, "tell", &tells, "Send a message to the person, and to those who are replaced." },
    { KAP_FLAG_BOOL, "force", &is_forced, "Delete only the person, without a successor, and keep the login." },
    KAP_JSON_FLAG,
    { 0 },
};

/* Appends the names in a JSON array, separated by commas, or "nobody" if it is empty. */
static void add_names(const json_t *people, struct kap_buf *out)
{
    for (size_t i = 0; i < json_array_size(people); i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", json_string_value(json_array_get(people, i)));
    if (json_array_size(people) == 0)
        kap_buf_adds(out, "nobody");
}

/* Appends an RFC 3339 time in the zone of the schedule, or in UTC if this machine does not know that zone. Appends
 * nothing if the text is not a time. A NULL `layout` has the year only if that is needed. */
static void add_time(const json_t *schedule, struct kap_str text, const char *layout, struct kap_buf *out)
{
    struct kap_tz *zone;
    struct kap_error ignored;
    int64_t time_ns;
    if (kap_time_parse_rfc3339(text, &time_ns, NULL) != KAP_OK)
        return;
    if (kap_tz_new(kap_json_get_str(schedule, "zone"), &zone, &ignored) != KAP_OK)
        zone = NULL;
    kap_format_zoned_time(out, time_ns, zone,
                          layout ? kap_str(layout)
                                 : kap_choose_time_layout(time_ns, kap_clock_wall(&kap_clock_system)));
    kap_tz_free(zone);
}

/* Appends " from TIME to TIME" for an override. The years are included, because a wrong one is easily overlooked. */
static void add_range(const json_t *schedule, const json_t *override, struct kap_buf *out)
{
    static const char *const ends[] = { "from", "to" };
    for (size_t i = 0; i < KAP_COUNT(ends); i++) {
        kap_buf_addf(out, " %s ", ends[i]);
        add_time(schedule, kap_json_get_str(override, ends[i]), "Mon 2 Jan 2006 15:04 MST", out);
    }
    if (kap_json_get_str(override, "away").n)
        kap_buf_addf(out, ", while %s is away", kap_json_get_cstr(override, "away"));
}

static void add_overrides(const json_t *schedule, struct kap_buf *out)
{
    const json_t *v;
    size_t i;
    json_array_foreach(json_object_get(schedule, "overrides"), i, v)
    {
        kap_buf_addf(out, "Override %s: %s for %s", kap_json_get_cstr(v, "id"), kap_json_get_cstr(v, "person"),
                     kap_json_get_cstr(schedule, "id"));
        add_range(schedule, v, out);
        kap_buf_addc(out, '\n');
    }
}

static void add_absences(const json_t *overview, struct kap_buf *out)
{
    const json_t *v;
    size_t i;
    json_array_foreach(json_object_get(overview, "absences"), i, v)
    {
        kap_buf_addf(out, "Absence %s: %s is away", kap_json_get_cstr(v, "id"), kap_json_get_cstr(v, "person"));
        add_range(v, v, out);
        kap_buf_addc(out, '\n');
    }
}

/* Prints who is on call now and next in each schedule. The overrides and absences go to standard error, so that scripts
 * find one row for each schedule on standard output. */
static int list_schedules(struct kap_client *c)
{
    static const struct kap_text_column columns[] = {
        { "Schedule", 0, false, false }, { "On call", 0, false, false },  { "Until", 0, false, false },
        { "Next", 0, false, false },     { "Problems", 0, false, false },
    };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    json_t *response;
    const json_t *s;
    size_t i;
    if (kap_client_call_json(c, "GET", "/oncall", NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(response);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(response, "schedules"), i, s)
    {
        KAP_AUTO_BUF struct kap_buf now = { 0 }, until = { 0 }, next = { 0 };
        KAP_AUTO_FREE char *problems = kap_asprintf("%zu", json_array_size(json_object_get(s, "problems")));
        add_names(json_object_get(s, "on-call"), &now);
        add_time(s, kap_json_get_str(s, "until"), NULL, &until);
        add_names(json_object_get(s, "next"), &next);
        const char *const cells[] = { kap_json_get_cstr(s, "id"), now.p, until.n ? until.p : "", next.p, problems };
        kap_text_table_add_row(t, cells);
    }
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    KAP_AUTO_BUF struct kap_buf overrides = { 0 };
    json_array_foreach(json_object_get(response, "schedules"), i, s) add_overrides(s, &overrides);
    add_absences(response, &overrides);
    json_decref(response);
    const int code = kap_command_print(&out);
    fflush(stdout);
    fputs(kap_buf_str(&overrides).p, stderr);
    return code;
}

static int compare_people(const void *left, const void *right)
{
    return strcmp(kap_json_get_cstr(*(json_t *const *)left, "id"), kap_json_get_cstr(*(json_t *const *)right, "id"));
}

/* Prints each person with the IDs of the contacts. The absences and successions go to standard error. */
static int list_people(struct kap_client *c)
{
    static const struct kap_text_column columns[] = { { "Person", 0, false, false }, { "Contacts", 0, false, false } };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_auto_t *response = NULL;
    struct kap_error err;
    if (kap_client_call_json(c, "GET", "/oncall", NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    json_t *people = json_object_get(response, "people");
    if (kap_command_json)
        return kap_command_print_json(json_pack("{s:O?}", "people", people));
    const size_t n = json_array_size(people);
    KAP_AUTO_FREE json_t **sorted = KAP_ARRAY(json_t *, n + 1);
    for (size_t i = 0; i < n; i++)
        sorted[i] = json_array_get(people, i);
    qsort(sorted, n, sizeof *sorted, compare_people);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf contacts = { 0 };
        add_names(json_object_get(sorted[i], "contacts"), &contacts);
        kap_text_table_add_row(t, (const char *const[]){ kap_json_get_cstr(sorted[i], "id"), contacts.p });
    }
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    KAP_AUTO_BUF struct kap_buf notes = { 0 };
    const json_t *successions = json_object_get(response, "successions");
    add_absences(response, &notes);
    for (size_t i = 0; i < json_array_size(successions); i++)
        kap_buf_addf(&notes, "Succession %s: %s gets the pages\n",
                     kap_json_get_cstr(json_array_get(successions, i), "id"),
                     kap_json_get_cstr(json_array_get(successions, i), "successor"));
    const int code = kap_command_print(&out);
    fflush(stdout);
    fputs(kap_buf_str(&notes).p, stderr);
    return code;
}

/* Appends a text "ID: PROBLEM", preceded by `prefix`, to the array `out` for problems of the people or schedules in
 * `list`. `wants_gaps` selects the times when nobody is on call, and otherwise it takes all other problems. */
static void add_problems(const json_t *list, const char *prefix, bool wants_gaps, json_t *out)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i), *problems = json_object_get(one, "problems");
        const size_t n = json_array_size(problems), ngaps = (size_t)kap_json_get_int(one, "gaps");
        for (size_t k = 0; k < n; k++)
            if ((k + ngaps >= n) == wants_gaps)
                json_array_append_new(out, json_sprintf("%s%s: %s", prefix, kap_json_get_cstr(one, "id"),
                                                        json_string_value(json_array_get(problems, k))));
    }
}

/* Prints a warning for each contact of these people that has no valid destination. */
static void warn_about_contacts(struct kap_client *c, const json_t *people)
{
    json_t *stored = json_object(), *proposal = json_pack("{s:o}", "people", stored), *finding;
    size_t i;
    for (i = 0; i < json_array_size(people); i++)
        json_object_set_new(stored, kap_json_get_cstr(json_array_get(people, i), "id"), json_null());
    json_t *findings = findings_fetch(c, proposal);
    json_array_foreach(findings, i, finding)
    {
        KAP_AUTO_FREE char *person = kap_asprintf("person %s", kap_json_get_cstr(finding, "id"));
        if (!finding_is_error(finding))
            finding_print(finding, person, "warning");
    }
    json_decref(findings);
    json_decref(proposal);
}

/* Prints the server's hints about schedules, such as one that no handler uses. */
static void print_schedule_hints(struct kap_client *c)
{
    json_auto_t *response = NULL;
    struct kap_error ignored;
    (void)kap_client_call_json(c, "GET", "/definitions/check", NULL, &response, &ignored);
    const json_t *hints = json_object_get(response, "hints");
    for (size_t i = 0; i < json_array_size(hints); i++)
        if (kap_str_is(kap_json_get_str(json_array_get(hints, i), "kind"), "schedule"))
            finding_print(json_array_get(hints, i), NULL, "hint");
}

/* Prints the problems that the server has found in schedules and people. Fails if there are any, so that it can be used
 * in CI. */
static int check_schedules(struct kap_client *c)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    json_t *response;
    if (kap_client_call_json(c, "GET", "/oncall", NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    const json_t *schedules = json_object_get(response, "schedules");
    json_t *problems = json_array();
    add_problems(schedules, "", true, problems);
    add_problems(schedules, "", false, problems);
    warn_about_contacts(c, json_object_get(response, "people"));
    const json_t *warnings = json_object_get(response, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        fprintf(stderr, "warning: %s\n", json_string_value(json_array_get(warnings, i)));
    if (!kap_command_json)
        print_schedule_hints(c);
    add_problems(json_object_get(response, "people"), "person ", false, problems);
    json_array_extend(problems, json_object_get(response, "problems"));
    for (size_t i = 0; i < json_array_size(problems); i++)
        kap_buf_addf(&out, "%s\n", json_string_value(json_array_get(problems, i)));
    const bool has_problems = out.n > 0;
    if (!has_problems)
        kap_buf_addf(&out, "%zu schedule%s: somebody is on call at any time of the next 30 days\n",
                     json_array_size(schedules), json_array_size(schedules) == 1 ? "" : "s");
    json_decref(response);
    (void)(kap_command_json ? kap_command_print_json(json_pack("{s:O}", "problems", problems))
                            : kap_command_print(&out));
    json_decref(problems);
    return has_problems ? KAP_EXIT_FAILED : 0;
}

/* Stores the override of the flags. With -tell it is sent as a change of shifts, which can notify people. The
 * response has the ID under "id" in both cases. */
static enum kap_status send_override(struct kap_client *c, const char *schedule, const char *person, json_t **ret,
                                     struct kap_error *err)
{
    json_auto_t *override = json_pack("{s:s, s:s, s:s*, s:s*}", "person", person, "to", to, "from", from, "away", away);
    if (!tells) {
        json_object_set_new(override, "schedule", json_string(schedule));
        return kap_client_call_json(c, "POST", "/oncall/overrides", override, ret, err);
    }
    json_auto_t *change = json_pack("{s:s, s:[O], s:b}", "schedule", schedule, "overrides", override, "tell", true);
    KAP_TRY(kap_client_call_json(c, "POST", "/oncall/shift-changes", change, ret, err));
    json_object_set(*ret, "id", json_array_get(json_object_get(*ret, "ids"), 0));
    return KAP_OK;
}

/* Appends the time range of an override as the server has stored it, or nothing if that cannot be fetched. */
static void add_stored_range(struct kap_client *c, const char *schedule_id, const char *id, struct kap_buf *out)
{
    json_auto_t *overview = NULL;
    const json_t *schedule, *override;
    struct kap_error ignored;
    size_t i, k;
    (void)kap_client_call_json(c, "GET", "/oncall", NULL, &overview, &ignored);
    json_array_foreach(json_object_get(overview, "schedules"), i, schedule)
    {
        if (!kap_str_is(kap_json_get_str(schedule, "id"), schedule_id))
            continue;
        json_array_foreach(json_object_get(schedule, "overrides"), k, override)
        {
            if (kap_str_is(kap_json_get_str(override, "id"), id))
                add_range(schedule, override, out);
        }
    }
}

/* Appends who was told of a change of shifts, and warns of those who were not. */
static void add_told(const json_t *response, struct kap_buf *out)
{
    const json_t *told;
    size_t i;
    json_array_foreach(json_object_get(response, "told"), i, told)
    {
        if (kap_json_get_str(told, "contact").n)
            kap_buf_addf(out, "%s: sent\n", kap_json_get_cstr(told, "contact"));
        else
            fprintf(stderr, "warning: %s could not be told\n", kap_json_get_cstr(told, "person"));
    }
}

/* Sends a request that changes shifts, and prints its description and who was told. */
static int change_shifts(struct kap_client *c, const char *method, const char *path, const json_t *body)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_auto_t *response = NULL;
    struct kap_error err;
    if (kap_client_call_json(c, method, path, body, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(json_incref(response));
    if (kap_json_get_str(response, "text").n)
        kap_buf_addf(&out, "%s\n", kap_json_get_cstr(response, "text"));
    add_told(response, &out);
    return kap_command_print(&out);
}

/* Creates an override, and prints its time range and who was told. */
static int put_override(struct kap_client *c, const char *schedule, const char *person)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    json_t *response;
    if (!to)
        return kap_command_usage_error("Must say with -to when the override ends");
    if (send_override(c, schedule, person, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(response);
    kap_buf_addf(&out, "%s is on call for %s", person, schedule);
    add_stored_range(c, schedule, kap_json_get_cstr(response, "id"), &out);
    kap_buf_addf(&out, "; to end this early: kapacitor oncall delete override %s\n", kap_json_get_cstr(response, "id"));
    add_told(response, &out);
    json_decref(response);
    return kap_command_print(&out);
}

/* Creates an absence, and prints the shifts that it leaves open with the command that covers them. */
static int put_absence(struct kap_client *c, const char *person)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 }, path = { 0 };
    json_auto_t *created = NULL, *open = NULL, *overview = NULL;
    const json_t *v;
    struct kap_error err;
    size_t i;
    if (!to)
        return kap_command_usage_error("Must say with -to when the person is back");
    json_auto_t *absence = json_pack("{s:s, s:s, s:s*}", "person", person, "to", to, "from", from);
    if (kap_client_call_json(c, "POST", "/oncall/absences", absence, &created, &err) != KAP_OK)
        return kap_program_report_error(&err);
    const char *id = kap_json_get_cstr(created, "id");
    kap_buf_addf(&path, "/oncall/absences/%s/shifts", id);
    if (kap_client_call_json(c, "GET", path.p, NULL, &open, &err) != KAP_OK ||
        kap_client_call_json(c, "GET", "/oncall", NULL, &overview, &err) != KAP_OK) {
        (void)kap_wrap(&err, "the absence %s is stored, but its open shifts are unknown", id);
        return kap_program_report_error(&err);
    }
    if (kap_command_json)
        return kap_command_print_json(json_pack("{s:s, s:O?}", "id", id, "shifts", json_object_get(open, "shifts")));
    kap_buf_addf(&out, "%s is away", person);
    json_array_foreach(json_object_get(overview, "absences"), i, v)
    {
        if (kap_str_is(kap_json_get_str(v, "id"), id))
            add_range(v, v, &out);
    }
    kap_buf_addf(&out, "; to end this early: kapacitor oncall delete absence %s\n", id);
    json_array_foreach(json_object_get(open, "shifts"), i, v)
    {
        kap_buf_addf(&out, "Open shift: %s", kap_json_get_cstr(v, "schedule"));
        add_range(v, v, &out);
        kap_buf_addc(&out, '\n');
    }
    if (i)
        kap_buf_addf(
            &out,
            "The next person is paged in an open shift. To name somebody: kapacitor oncall cover -tell %s PERSON\n",
            id);
    else
        kap_buf_adds(&out, "No shift is left open.\n");
    return kap_command_print(&out);
}

static int cover_absence(struct kap_client *c, const char *absence, const char *person)
{
    json_auto_t *cover = json_pack("{s:s, s:s, s:b}", "absence", absence, "person", person, "tell", tells);
    return change_shifts(c, "POST", "/oncall/covers", cover);
}

/* Appends what depends on a person, and what a removal does with it. */
static void add_removal(const json_t *report, struct kap_buf *out)
{
    static const char *const lists[][2] = {
        { "heartbeats", "Heartbeats, which go to the successor" },
        { "predecessors", "Pages for removed people, which go to the successor" },
        { "alerts", "Open alerts, which page again" },
        { "logins", "Logins, which end" },
        { "tokens", "Tokens, which end" },
        { "site-tokens", "Tokens of the site, which stay valid until you rotate them" },
        { "files", "Files, which you must change too, or applying them undoes this" },
    };
    const json_t *schedule, *shift;
    size_t i, k;
    json_array_foreach(json_object_get(report, "schedules"), i, schedule)
    {
        kap_buf_addf(out, "Schedule %s, in which the successor takes over\n", kap_json_get_cstr(schedule, "id"));
        json_array_foreach(json_object_get(schedule, "shifts"), k, shift)
        {
            kap_buf_adds(out, "  shift");
            add_range(schedule, shift, out);
            kap_buf_addc(out, '\n');
        }
    }
    for (i = 0; i < KAP_COUNT(lists); i++) {
        const json_t *list = json_object_get(report, lists[i][0]);
        const size_t n = json_array_size(list);
        if (n)
            kap_buf_addf(out, "%s\n", lists[i][1]);
        for (k = 0; k < n; k++)
            kap_buf_addf(out, "  %s\n", kap_json_text(json_array_get(list, k)).p);
        if (strcmp(lists[i][0], "alerts") == 0 && kap_json_get_int(report, "alert-count") > (json_int_t)n)
            kap_buf_addf(out, "  and %lld more\n", kap_json_get_int(report, "alert-count") - (json_int_t)n);
    }
}

/* Prints what depends on a person, and then removes the person with the login, unless a successor is missing. */
static int remove_person(struct kap_client *c, const char *id)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    json_auto_t *report = NULL, *body = json_pack("{s:s*}", "successor", successor), *done = NULL;
    struct kap_error err;
    kap_buf_adds(&path, "/oncall/removals/");
    kap_client_escape(&path, id);
    if (kap_client_call_json(c, "GET", path.p, NULL, &report, &err) != KAP_OK)
        return kap_program_report_error(&err);
    add_removal(report, &out);
    if (only_plans && out.n == 0)
        kap_buf_addf(&out, "Nothing depends on %s.\n", id);
    const int code = kap_command_print(&out);
    fflush(stdout);
    if (only_plans || kap_client_call_json(c, "POST", path.p, body, &done, &err) == KAP_OK)
        return code;
    const int failure = kap_program_report_error(&err);
    if (!successor && json_is_true(json_object_get(report, "needs-successor")))
        fprintf(stderr, "`kapacitor oncall delete person -successor PERSON %s` passes all this on.\n", id);
    if (!successor && strstr(err.msg, "cannot be removed while named by"))
        fprintf(stderr, "`kapacitor oncall delete person -force %s` removes the person anyway.\n", id);
    return failure;
}

/* Deletes the definition of the kind that the word `kind` selects. The end of an override puts somebody else on call,
 * so both people are always told. */
static int remove_definition(struct kap_client *c, const char *kind, const char *id)
{
    static const char *const kinds[][3] = { { "person", "people", "?force=true" },
                                            { "schedule", "schedules", "" },
                                            { "override", "overrides", "?tell=true" },
                                            { "absence", "absences", "" },
                                            { "succession", "successions", "" } };
    const bool is_person = strcmp(kind, "person") == 0;
    if (is_person && !is_forced)
        return remove_person(c, id);
    if (successor || only_plans)
        return kap_command_usage_error("-successor and -plan are only for a person, and not with -force");
    for (size_t i = 0; i < KAP_COUNT(kinds); i++) {
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        struct kap_error err;
        if (strcmp(kind, kinds[i][0]) != 0)
            continue;
        kap_buf_addf(&path, "/oncall/%s/", kinds[i][1]);
        kap_client_escape(&path, id);
        kap_buf_adds(&path, kinds[i][2]);
        if (strcmp(kind, "override") == 0)
            return change_shifts(c, "DELETE", path.p, NULL);
        if (is_person || strcmp(kind, "schedule") == 0)
            kap_command_warn_of_lost_pages(c, kinds[i][1], json_pack("{s:n}", id));
        return kap_client_call(c, "DELETE", path.p, NULL, NULL, &err) == KAP_OK ? 0 : kap_program_report_error(&err);
    }
    return kap_command_usage_error("Must specify 'person', 'schedule', 'override', 'absence' or 'succession'");
}

/* Returns a new array with the receipts of a tested contact, newest first. Waits for one until `deadline_ns`. */
static json_t *await_receipts(struct kap_client *c, const json_t *contact, int64_t deadline_ns)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/alerts/deliveries?done=true&event=");
    kap_client_escape(&path, kap_json_get_cstr(contact, "receipts"));
    for (;; sleep(1)) {
        struct kap_error err;
        json_t *response, *receipts = json_array();
        if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) == KAP_OK) {
            json_array_extend(receipts, json_object_get(response, "deliveries"));
            json_decref(response);
        }
        if (json_array_size(receipts) || kap_clock_mono(&kap_clock_system) >= deadline_ns)
            return receipts;
        json_decref(receipts);
    }
}

/* Prints on standard error what became of a test call or SMS. Turns the contact's result into a failure if Twilio
 * reports one. */
static void check_receipts(struct kap_client *c, json_t *contact, int64_t deadline_ns)
{
    const char *name = kap_json_get_cstr(contact, "contact");
    const bool asks_key = json_is_true(json_object_get(contact, "asks-key"));
    bool has_key = false;
    fprintf(stderr, "%s: waiting for %s\n", name, asks_key ? "the person to press 1" : "the receipt");
    json_auto_t *receipts = await_receipts(c, contact, deadline_ns);
    for (size_t i = json_array_size(receipts); i-- > 0;) {
        const json_t *receipt = json_array_get(receipts, i);
        if (kap_json_get_str(receipt, "error").n) {
            json_object_set_new(contact, "success", json_false());
            json_object_set(contact, "message", json_object_get(receipt, "error"));
            return;
        }
        has_key |= kap_str_is(kap_json_get_str(receipt, "answer"), "1 was pressed");
        fprintf(stderr, "%s: %s\n", name, kap_json_get_cstr(receipt, "answer"));
    }
    if (json_array_size(receipts) == 0)
        fprintf(stderr, "warning: %s: no receipt has come. Check that Twilio can reach /a/twilio/ below console-url\n",
                name);
    else if (asks_key && !has_key)
        fprintf(stderr, "warning: %s: nobody has pressed 1, so a voicemail may have answered\n", name);
}

/* Lets the server send a test message to each contact of the person. Fails if any of them fails. */
static int test_contacts(struct kap_client *c, const char *person)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response, *contact;
    size_t i, failed = 0;
    kap_buf_adds(&path, "/oncall/test/");
    kap_client_escape(&path, person);
    if (kap_client_call_json(c, "POST", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    const int64_t deadline_ns = kap_clock_mono(&kap_clock_system) + 45 * KAP_S; /* A phone rings for 30 s. */
    json_array_foreach(json_object_get(response, "contacts"), i, contact)
    {
        if (json_object_get(contact, "receipts"))
            check_receipts(c, contact, deadline_ns);
        const bool sent = json_is_true(json_object_get(contact, "success"));
        failed += !sent;
        kap_buf_addf(&out, "%s: %s\n", kap_json_get_cstr(contact, "contact"),
                     sent ? "sent" : kap_json_get_cstr(contact, "message"));
    }
    (void)(kap_command_json ? kap_command_print_json(json_incref(response)) : kap_command_print(&out));
    json_decref(response);
    return failed ? KAP_EXIT_FAILED : 0;
}

static int run_oncall(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return list_schedules(c);
    if (n == 1 && strcmp(args[0], "people") == 0)
        return list_people(c);
    if (n == 1 && strcmp(args[0], "check") == 0)
        return check_schedules(c);
    if (n == 2 && strcmp(args[0], "test") == 0)
        return test_contacts(c, args[1]);
    if (n == 3 && strcmp(args[0], "override") == 0)
        return put_override(c, args[1], args[2]);
    if (n == 2 && strcmp(args[0], "away") == 0)
        return put_absence(c, args[1]);
    if (n == 3 && strcmp(args[0], "cover") == 0)
        return cover_absence(c, args[1], args[2]);
    if (n == 3 && strcmp(args[0], "remove") == 0)
        return remove_definition(c, args[1], args[2]);
    return kap_command_report_mismatch();
}

const struct kap_command kap_oncall_commands[] = {
    { "oncall", flags, run_oncall },
    { 0 },
};
