/* Decides whether a part of a calendar entry's title means a shift or an absence (absence.h), by searching it for known
 * phrases in several languages. */
#include "oncall/absence.h"

#include "base/buf.h"

#include <unicode/uchar.h>

/* Each list has phrases in lower case, separated by commas. The lists are tried in this order, and the first with a
 * match decides. So "Shift cancelled" is an absence, while "Holiday cover" is a duty. */

static const char cancellations[] =
    "canceled,cancelled,cancel,cancellation,declined,deleted,removed,rejected,withdrawn,postponed,called off,"
    "not on call,not oncall,no on call,no oncall,off call,off duty,off shift,not on duty,no duty,no shift,jury duty,"
    "abgesagt,abgelehnt,storniert,entfällt,annulé,annulée,refusé,refusée,cancelado,cancelada,rechazado,rechazada,"
    "recusado,recusada,annullato,annullata,rifiutato,rifiutata,geannuleerd,geweigerd,afgewezen,inställt,avbokad,"
    "annulleret,aflyst,avlyst,peruutettu,anulowano,anulowane,odwołane,zrušeno,отменено,отклонено,"
    "キャンセル,キャンセル済み,已取消,취소됨";

static const char duties[] =
    "on call,oncall,duty,shift,rota,rotation,standby,pager,primary,secondary,backup,support,override,cover,covers,"
    "covering,coverage,substitute,replacement,swap,stand in,off hours,out of hours,out of office hours,off peak,hand "
    "off,"
    "one off,bereitschaft,rufbereitschaft,vertretung,astreinte,guardia";

static const char absences[] =
    "vacation,vacations,holiday,holidays,leave,pto,ooo,oof,ooto,afk,out,off,away,absent,absence,unavailable,"
    "not available,not "
    "working,offline,sick,sickness,ill,illness,doctor,dentist,appointment,maternity,paternity,parental,"
    "bereavement,sabbatical,personal day,comp "
    "day,toil,travel,traveling,travelling,trip,conference,training,offsite,birthday,"
    "urlaub,ferien,abwesend,abwesenheit,krank,frei,elternzeit,dienstreise,außer haus,congé,congés,vacances,absente,"
    "malade,maladie,vacaciones,ausente,ausencia,fuera de la oficina,férias,ferie,assente,malattia,fuori sede,vakantie,"
    "verlof,afwezig,ziek,semester,urlop,dovolená,отпуск,больничный,休暇,休假,휴가";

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

/* Returns whether `words`, which is the output of fold_words(), contains one of the comma-separated phrases as whole
 * words. */
static bool has_phrase(struct kap_str words, const char *phrases)
{
    const char *end = words.p + words.n;
    for (struct kap_str list = kap_str(phrases); list.n;) {
        const struct kap_str phrase = kap_str_item(&list);
        for (const char *at = words.p; (at = memmem(at, (size_t)(end - at), phrase.p, phrase.n)); at++)
            if (at[-1] == ' ' && at[phrase.n] == ' ')
                return true;
    }
    return false;
}

enum kap_remark kap_classify_remark(struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf words = { 0 };
    if (text.n == 0)
        return KAP_REMARK_OTHER;
    fold_words(text, &words);
    if (has_phrase(kap_buf_str(&words), cancellations))
        return KAP_REMARK_ABSENCE;
    if (has_phrase(kap_buf_str(&words), duties))
        return KAP_REMARK_DUTY;
    return has_phrase(kap_buf_str(&words), absences) ? KAP_REMARK_ABSENCE : KAP_REMARK_OTHER;
}
