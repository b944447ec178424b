/* Decides whether a part of a calendar entry's title means a shift or an absence (absence.h), by searching it for known
 * phrases in several languages. */
#include "oncall/calendars/absence.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"

#include <unicode/uchar.h>

/* Each list has phrases in folded case, separated by commas. */

static const char cancellations[] =
    "canceled,cancelled,cancel,cancellation,declined,deleted,removed,rejected,withdrawn,postponed,called off,"
    "not on call,not oncall,no on call,no oncall,off call,off duty,off shift,not on duty,no duty,no shift,jury duty,"
    "call out sick,"
    "abgesagt,abgelehnt,storniert,entfällt,annulé,annulée,refusé,refusée,cancelado,cancelada,rechazado,rechazada,"
    "recusado,recusada,annullato,annullata,rifiutato,rifiutata,geannuleerd,geweigerd,afgewezen,inställt,avbokad,"
    "annulleret,aflyst,avlyst,peruutettu,anulowano,anulowane,odwołane,zrušeno,отменено,отклонено,"
    "キャンセル,キャンセル済み,已取消,취소됨";

static const char duties[] =
    "on call,oncall,on calls,call out,call outs,callout,callouts,duty,duties,shift,shifts,rota,rotation,standby,"
    "stand by,pager,pagerduty,primary,secondary,backup,back up,support,override,cover,covers,covering,coverage,"
    "substitute,replacement,swap,stand in,responder,escalation,off hours,after hours,out of hours,"
    "out of office hours,off peak,hand off,one off,"
    "bereitschaft,rufbereitschaft,bereitschaftsdienst,notdienst,dienst,schicht,pikett,vertretung,astreinte,astreintes,"
    "de garde,permanence,guardia,guardias,turno,retén,plantão,sobreaviso,reperibilità,reperibile,piket,piketdienst,"
    "wachtdienst,storingsdienst,beredskap,vagt,vakt,päivystys,dyżur,pohotovost,дежурство,дежурный,дежурная,"
    "オンコール,当番,值班,당직,온콜";

/* A duty directly after one of these words does not count, as in "Vacation (no pager)". */
static const char negations[] = "no,not,without,kein,keine,ohne,ausser,außer,sans,pas d,pas,sin,sem,senza,geen";

static const char absences[] =
    "vacation,vacations,on holiday,leave,pto,ooo,oof,ooto,afk,out,off,away,absent,absence,unavailable,not available,"
    "not working,offline,sick,sickness,ill,illness,doctor,dentist,appointment,maternity,paternity,parental,"
    "bereavement,sabbatical,personal day,comp day,toil,travel,traveling,travelling,trip,conference,training,offsite,"
    "birthday,"
    "urlaub,ferien,abwesend,abwesenheit,krank,frei,elternzeit,dienstreise,außer haus,congé,congés,vacances,absente,"
    "malade,maladie,vacaciones,ausente,ausencia,fuera de la oficina,férias,ferie,assente,malattia,fuori sede,vakantie,"
    "verlof,afwezig,ziek,semester,urlop,dovolená,отпуск,больничный,休暇,休假,휴가";

static const char holidays[] = "holiday,holidays";

static const char periods[] = "weekend,weekends,weekday,weekdays,night,nights,evening,evenings,sundays";

/* Appends the words of `text` in folded case, with one space before and after each: "Out-of-Office!" becomes " out of
 * office ". */
static void fold_words(struct kap_str text, struct kap_buf *out)
{
    kap_buf_addc(out, ' ');
    for (size_t i = 0, n; i <= text.n; i += n ? n : 1) {
        uint32_t rune;
        char bytes[4];
        n = kap_utf8_decode(text.p + i, text.n - i, &rune);
        if (n && u_isalnum((UChar32)rune))
            kap_buf_addn(out, bytes, kap_utf8_encode((uint32_t)u_foldCase((UChar32)rune, U_FOLD_CASE_DEFAULT), bytes));
        else if (out->p[out->n - 1] != ' ')
            kap_buf_addc(out, ' ');
    }
}

/* Returns whether the last words of `words`, which begins and ends with a space, are one of the comma-separated
 * phrases. */
static bool ends_with_phrase(struct kap_str words, const char *phrases)
{
    for (struct kap_str list = kap_str(phrases); list.n;) {
        const struct kap_str phrase = kap_str_item(&list);
        if (words.n < phrase.n + 2)
            continue;
        const char *at = words.p + words.n - 1 - phrase.n;
        if (at[-1] == ' ' && memcmp(at, phrase.p, phrase.n) == 0)
            return true;
    }
    return false;
}

/* Returns whether `words`, which is the output of fold_words(), contains one of the comma-separated phrases as whole
 * words, and not directly after one of the phrases in `not_after`. */
static bool has_phrase(struct kap_str words, const char *phrases, const char *not_after)
{
    const char *end = words.p + words.n;
    for (struct kap_str list = kap_str(phrases); list.n;) {
        const struct kap_str phrase = kap_str_item(&list);
        for (const char *at = words.p; (at = memmem(at, (size_t)(end - at), phrase.p, phrase.n)); at++)
            if (at[-1] == ' ' && at[phrase.n] == ' ' &&
                !ends_with_phrase(kap_strn(words.p, (size_t)(at - words.p)), not_after))
                return true;
    }
    return false;
}

unsigned kap_classify_remark(struct kap_str text)
{
    static const struct {
        enum kap_remark kind;
        const char *phrases, *not_after;
    } lists[] = {
        { KAP_REMARK_CANCELLATION, cancellations, "" },
        { KAP_REMARK_DUTY, duties, negations },
        { KAP_REMARK_ABSENCE, absences, "" },
        { KAP_REMARK_HOLIDAY, holidays, "" },
        { KAP_REMARK_PERIOD, periods, "" },
    };
    KAP_AUTO_BUF struct kap_buf words = { 0 };
    unsigned remarks = 0;
    if (text.n == 0)
        return 0;
    fold_words(text, &words);
    for (size_t i = 0; i < KAP_COUNT(lists); i++)
        if (has_phrase(kap_buf_str(&words), lists[i].phrases, lists[i].not_after))
            remarks |= lists[i].kind;
    return remarks;
}

/* A cancellation outranks a duty ("Shift cancelled"), and a duty outranks an absence ("On call (training)"). Beside a
 * period, holidays are part of the name of a shift ("Weekends and holidays"). */
bool kap_remarks_mean_absence(unsigned remarks)
{
    if (remarks & KAP_REMARK_CANCELLATION)
        return true;
    if (remarks & KAP_REMARK_DUTY)
        return false;
    return (remarks & KAP_REMARK_ABSENCE) || ((remarks & KAP_REMARK_HOLIDAY) && !(remarks & KAP_REMARK_PERIOD));
}
