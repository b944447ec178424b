/* YAML: any bytes give a tree or one error; a tree that is written reads the same. */
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    json_t *tree = NULL, *back = NULL;
    if (kap_yaml_read(kap_strn((const char *)data, size), NULL, &tree, &err) != KAP_OK) {
        if (tree || err.msg[0] == '\0')
            abort();
        return 0;
    }
    if (kap_yaml_write(tree, &text, &err) == KAP_OK &&
        (kap_yaml_read(kap_buf_str(&text), NULL, &back, &err) != KAP_OK || !json_equal(tree, back)))
        abort();
    json_decref(tree);
    json_decref(back);
    return 0;
}
