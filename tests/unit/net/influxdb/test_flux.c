#include "net/influxdb/flux.h"
#include "base/memory/mem.h"
#include "test.h"

/* Blocks as text: "NAME tags|time field=value ..;". */
static void show_value(struct kap_buf *b, const struct kap_value *v)
{
    if (v->type == KAP_FLOAT)
        kap_buf_addf(b, "%g", v->f);
    else if (v->type == KAP_INT)
        kap_buf_addf(b, "%lldi", (long long)v->i);
    else if (v->type == KAP_BOOL)
        kap_buf_adds(b, v->b ? "true" : "false");
    else
        kap_buf_addf(b, "'%.*s'", KAP_STR_ARG(v->s));
}

static enum kap_status show(void *ctx, struct kap_block *block, struct kap_error *err)
{
    struct kap_buf *b = ctx;
    kap_buf_adds(b, block->name->s);
    for (uint32_t i = 0; i < block->tags->n; i++)
        kap_buf_addf(b, " %s=%.*s", block->tags->v[i].key->s, KAP_STR_ARG(block->tags->v[i].val));
    for (size_t i = 0; i < block->n; i++) {
        const struct kap_point *p = &block->points[i];
        kap_buf_addf(b, "|%lld", (long long)(p->time_ns / 1000000000));
        for (uint32_t k = 0; k < p->nfields; k++) {
            kap_buf_addf(b, " %s=", p->fields[k].key->s);
            show_value(b, &p->fields[k].v);
        }
    }
    kap_buf_addc(b, ';');
    kap_block_free(block);
    return KAP_OK;
}

/* In one piece, and byte by byte: the same. */
static void reads(const char *csv, const char *want)
{
    struct kap_error err;
    const size_t steps[] = { strlen(csv) + 1, 1 };
    for (size_t k = 0; k < KAP_COUNT(steps); k++) {
        const size_t step = steps[k];
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_flux *f = kap_flux_new(show, &out);
        for (size_t i = 0; i < strlen(csv); i += step)
            OK(kap_flux_feed(f, kap_strn(csv + i, KAP_MIN(step, strlen(csv) - i)), &err), &err);
        OK(kap_flux_end(f, &err), &err);
        kap_flux_free(f);
        STR_EQ(kap_buf_str(&out), want);
    }
}

static void refuses(const char *csv, const char *message)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    struct kap_flux *f = kap_flux_new(show, &out);
    enum kap_status st = kap_flux_feed(f, kap_str(csv), &err);
    if (st == KAP_OK)
        st = kap_flux_end(f, &err);
    FAILS(st, &err, message);
    kap_flux_free(f);
}

#define HEAD \
    "#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,double,string,string,string\r\n" \
    "#group,false,false,true,true,false,false,true,true,true\r\n" \
    "#default,_result,,,,,,,,\r\n" \
    ",result,table,_start,_stop,_time,_value,_field,_measurement,host\r\n"
#define S ",,0,2019-12-31T00:00:00Z,2020-01-02T00:00:00Z,"

TEST(tables_are_blocks_by_their_group_keys)
{
    reads(HEAD S "1970-01-01T00:00:01Z,15.4,v,cpu,a\r\n" S "1970-01-01T00:00:02Z,15.5,v,cpu,a\r\n"
                 ",,1,2019-12-31T00:00:00Z,2020-01-02T00:00:00Z,1970-01-01T00:00:01Z,1,v,cpu,b\r\n\r\n",
          "cpu _field=v host=a|1 _value=15.4|2 _value=15.5;cpu _field=v host=b|1 _value=1;");
    reads("", "");
    reads("\r\n\r\n", "");
}

TEST(types_quotes_defaults_and_missing_values)
{
    reads("#datatype,string,long,string,long,boolean,unsignedLong,double,dateTime:RFC3339\n"
          "#group,false,false,false,false,false,false,false,false\n"
          "#default,_result,,nothing,,,,,\n"
          ",result,table,s,i,b,u,f,at\n"
          ",,0,\"a, \"\"b\"\"\nc\",-3,true,7,1e3,1970-01-01T00:00:01Z\n"
          ",,0,,,false,,,\n",
          "|0 s='a, \"b\"\nc' i=-3i b=true u=7i f=1000 at='1970-01-01T00:00:01Z'|0 s='nothing' b=false;");
}

TEST(a_second_result_has_columns_of_its_own)
{
    reads("#datatype,string,long,long\n#group,false,false,false\n#default,a,,\n,result,table,x\n,,0,1\n\n"
          "#datatype,string,long,string\n#group,false,false,true\n#default,b,,\n,result,table,y\n,,0,k\n",
          "|0 x=1i; y=k;");
}

TEST(errors_of_the_query_are_reported)
{
    refuses("#datatype,string,string\r\n#group,true,true\r\n#default,,\r\n,error,reference\r\n"
            ",\"failed to parse query\",897\r\n",
            "flux query error: failed to parse query");
    refuses(HEAD S "1970-01-01T00:00:01Z,15.4,v,cpu,a\r\n\r\n,error,reference\r\n,query terminated,\r\n",
            "flux query error: query terminated");
}

TEST(what_is_damaged_is_named)
{
    refuses(",result,table,x\n", "annotated CSV, line 1: a row without #datatype and #group above it");
    refuses(HEAD ",,0,1\n", "annotated CSV, line 5: 4 values for 10 columns");
    refuses("#datatype,string,long,double\n#group,false,false,false\n,result,table,x\n,,0,1.5x\n",
            "annotated CSV, line 4: column x: bad value \"1.5x\"");
    refuses("#datatype,string,long,what\n", "annotated CSV, line 1: unknown data type \"what\"");
    refuses("#datatype,string,long,double\n#group,false,false,false\n,result,table,x,y\n",
            "annotated CSV, line 3: 5 names for 4 columns");
    refuses("#datatype,string,\"long", "annotated CSV, line 1: unexpected end inside quotes");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
