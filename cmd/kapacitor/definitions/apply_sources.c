/* The last step of `kapacitor apply`: it tells the server from which file each handler, heartbeat, person and
 * schedule comes, so that the console can warn those who change one. apply.h declares the exported function. */
#include "definitions/apply.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "definitions/definitions.h"
#include "tasks/load_directory/files.h"

#include <stdio.h>

enum { FILES_PER_REQUEST = 200 }; /* Each is a write to the server's disk, and a request has a time limit. */

/* Sends the object {FOLDER: {ID: FILE}} unless it is empty, and empties it. */
static void send_files(struct kap_client *c, json_t *files)
{
    struct kap_error err;
    if (json_object_size(files) && kap_client_call_json(c, "PATCH", "/definitions/files", files, NULL, &err) != KAP_OK)
        fprintf(stderr, "warning: the definitions are not marked as coming from their files: %s\n", err.msg);
    json_object_clear(files);
}

void apply_record_sources(struct kap_client *c, const struct definitions *wanted, const struct apply_run *r)
{
    json_auto_t *known = NULL, *changed = json_object();
    struct kap_error ignored; /* Kapacitor 1.x lacks this route. */
    size_t n = 0;
    if (r->is_plan || kap_client_call_json(c, "GET", "/definitions/files", NULL, &known, &ignored) != KAP_OK)
        return;
    for (size_t i = 0; i < wanted->n; i++) {
        const struct definition *d = &wanted->v[i];
        const char *folder = definition_names[d->kind].folder;
        const json_t *present = json_object_get(known, folder);
        if (!present || d->error || d->is_blocked || apply_has_failed(r, d))
            continue;
        KAP_AUTO_FREE char *file = kap_task_file_shorten_path(d->path);
        if (kap_str_is(kap_json_get_str(present, d->id), file))
            continue;
        if (!json_object_get(changed, folder))
            json_object_set_new(changed, folder, json_object());
        json_object_set_new(json_object_get(changed, folder), d->id, json_string(file));
        if (++n % FILES_PER_REQUEST == 0)
            send_files(c, changed);
    }
    send_files(c, changed);
}
