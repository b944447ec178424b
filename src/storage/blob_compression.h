/* Compresses the large blobs of a database with LZ4. SQLite keeps about 1,000 bytes of a row in a table WITHOUT ROWID
 * among other rows, and gives the rest a page of its own. A posted alert has its labels several times, so it takes
 * about half as much when compressed, and then usually needs no such page. The functions are thread-safe. */
#ifndef KAP_STORAGE_BLOB_COMPRESSION_H
#define KAP_STORAGE_BLOB_COMPRESSION_H

#include "base/containers/buf.h"

/* Returns the bytes to store, which are either the blob itself or in the empty buffer `scratch`. */
struct kap_str kap_blob_compress(struct kap_str blob, struct kap_buf *scratch);
/* Reverses kap_blob_compress() in the same way. The result is empty if the bytes are damaged. */
struct kap_str kap_blob_expand(struct kap_str stored, struct kap_buf *scratch);

#endif
