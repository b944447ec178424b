sources += files(
    'group.c',
    'incidents.c',
    'inventory.c',
    'name.c',
    'pass.c',
)
