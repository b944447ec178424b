/* Implements access to rows, which are several points in columnar form (base/data/rows.h). A column has the value of
 * one field for each point, in cells of eight bytes, and a position is the index of a point in the columns. Columns
 * come from a bump allocator. The column of a field that the points arrived with is gathered from them when it is first
 * read, and is then cached. */
#include "base/data/rows.h"

#include "base/data/cell.h"

/* Alignment of columns in bytes, which suits vector instructions. */
enum { ALIGN = 32 };

void *kap_rows_alloc(const struct kap_rows *r, size_t bytes)
{
    struct kap_rows_memory *memory = r->points->memory;
    bytes = (bytes + ALIGN - 1) & ~(size_t)(ALIGN - 1);
    if (sizeof memory->bytes - memory->used < bytes)
        return NULL;
    void *p = memory->bytes + memory->used;
    memory->used += bytes;
    return p;
}

int kap_rows_find(const struct kap_rows *r, const struct kap_sym *key)
{
    int i = (int)r->nfields - 1;
    while (i >= 0 && r->fields[i].key != key)
        i--;
    return i;
}

bool kap_rows_has_tag(const struct kap_rows *r, const struct kap_sym *key)
{
    return kap_tags_get(r->points->tags[0], key) != NULL;
}

const union kap_cell *kap_rows_cells(const struct kap_rows *r, uint32_t field)
{
    const struct kap_rows_field *f = &r->fields[field];
    if (f->v || f->source == KAP_ROWS_LATER)
        return f->v;
    const struct kap_row_points *p = r->points;
    if (p->loaded[f->source])
        return p->loaded[f->source];
    union kap_cell *v = kap_rows_column(r);
    if (!v)
        return NULL;
    for (uint32_t i = 0; i < p->n; i++)
        v[i] = p->cells[i][f->source];
    return p->loaded[f->source] = v;
}

void kap_rows_point(const struct kap_rows *r, uint32_t position, struct kap_field *fields, struct kap_point *ret)
{
    const struct kap_row_points *p = r->points;
    *ret = (struct kap_point){
        .time_ns = p->time_ns[position],
        .db = p->db,
        .rp = p->rp,
        .name = p->name,
        .tags = p->tags[position],
        .group = p->groups[position],
        .nfields = r->nfields,
        .is_selected = p->is_selected,
        .fields = fields,
    };
    for (uint32_t i = 0; i < r->nfields; i++) {
        const struct kap_rows_field *f = &r->fields[i];
        fields[i].key = f->key;
        kap_cell_get(f->type, f->v ? f->v[position] : p->cells[position][f->source], &fields[i].v);
    }
}
