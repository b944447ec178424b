/* Routes the points of listeners and scrapers to the local engine or, in a cluster, to the replicated log. See
 * intake.h. */
#include "inputs/listeners/intake.h"

bool kap_intake_has_members(const struct kap_point_intake *in)
{
    return in->cluster && in->has_members(in->cluster);
}

enum kap_status kap_intake_write(const struct kap_point_intake *in, const struct kap_write *w, size_t *n,
                                 struct kap_error *err)
{
    if (!kap_intake_has_members(in))
        return kap_engine_write(in->engine, w, n, err);
    KAP_AUTO_BUF struct kap_buf good = { 0 };
    struct kap_write lines = *w;
    struct kap_input *input;
    lines.is_ordered = true;
    const enum kap_status status = kap_engine_parse(in->engine, &lines, &input, n, err);
    const bool has_points = input != NULL;
    lines.parsed = input;
    /* Send only the valid lines, or else every member would report the bad ones. */
    if (status != KAP_OK && has_points) {
        kap_engine_format_lines(in->engine, &lines, &good);
        lines.body = kap_buf_str(&good);
    }
    const enum kap_status sent = has_points && lines.body.n > 0 ? in->send_lines(in->cluster, &lines, true, err)
                                                                : KAP_OK;
    kap_input_free(input);
    return sent == KAP_OK ? status : sent;
}
