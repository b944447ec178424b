#include "api/v1/validation.h"

#include "api/v1/recording.h"
#include "api/validation/validation.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "config/definitions/overrides.h"
#include "tasks/task.h"

#define MAX_BODY_BYTES (32 << 20)             /* 10,000 tasks with scripts of 3 KB */
enum { HEADERS_MAX = 5, HEADER_BYTES = 400 }; /* By default nginx takes 4 KB of headers. */

static json_t *validate(const struct kap_api *api, const json_t *proposal)
{
    const struct kap_validation_site site = { api->tasks ? kap_tasks_registry(api->tasks) : NULL,
                                              api->overrides ? kap_overrides_config(api->overrides) : api->config,
                                              api->tasks, api->topics, api->oncall };
    return kap_validate_proposal(&site, proposal);
}

json_t *kap_api_validate(const struct kap_api *api, const char *kinds, struct kap_str id, json_t *body)
{
    json_t *proposal = json_pack("{s:{s%:o}}", kinds, id.p, id.n, body), *findings = validate(api, proposal);
    json_decref(proposal);
    return findings;
}

void kap_reply_findings(struct kap_request *rq, json_t *findings)
{
    for (size_t i = KAP_MIN(json_array_size(findings), (size_t)HEADERS_MAX); i-- > 0;) {
        const struct kap_str message = kap_utf8_cut(kap_json_get_str(json_array_get(findings, i), "message"),
                                                    HEADER_BYTES);
        KAP_AUTO_FREE char *text = kap_asprintf("validation: %.*s", KAP_STR_ARG(message));
        for (char *c = text; *c; c++)
            if ((unsigned char)*c < ' ' || *c == 0x7f)
                *c = ' ';
        kap_reply_header(rq, "X-Kapacitor-Warning", text);
    }
    json_decref(findings);
}

static void check_definitions(void *ctx, struct kap_request *rq)
{
    static const char *const kinds[] = { "templates", "tasks", "handlers", "people", "schedules", "inhibitions" };
    json_t *proposal = kap_body_object(rq);
    if (!proposal)
        return;
    for (size_t i = 0; i < KAP_COUNT(kinds); i++) {
        const json_t *all = json_object_get(proposal, kinds[i]);
        if (all && !json_is_object(all)) {
            kap_reply_error(rq, 400, "\"%s\" must be an object of definitions by ID", kinds[i]);
            json_decref(proposal);
            return;
        }
    }
    json_t *answer = json_pack("{s:o}", "findings", validate(ctx, proposal));
    KAP_AUTO_FREE char *text = json_dumps(answer, JSON_INDENT(4));
    kap_buf_adds(kap_request_out(rq), text);
    kap_reply_body(rq, 200, NULL);
    json_decref(answer);
    json_decref(proposal);
}

const struct kap_route kap_routes_validation[] = {
    { "POST", "/definitions/check", check_definitions,
      KAP_FOR_API | KAP_FOR_READERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS, MAX_BODY_BYTES, NULL,
      "templates tasks handlers people schedules inhibitions complete configures" },
    { 0 },
};
