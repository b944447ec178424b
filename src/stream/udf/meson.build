sources += files(
    'info.c',
    'session.c',
    'wire.c',
)
sources += custom_target('udf.pb-c', input: 'udf.proto', output: ['udf.pb-c.c', 'udf.pb-c.h'],
    command: [find_program('protoc'), '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
