sources += files(
    'compression.c',
    'conn.c',
    'link.c',
    'net.c',
    'rpc.c',
    'tls.c',
)
sources += custom_target('rpc.pb-c', input: 'rpc.proto', output: ['rpc.pb-c.c', 'rpc.pb-c.h'],
    command: [find_program('protoc'), '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
