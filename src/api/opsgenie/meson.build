sources += files(
    'opsgenie.c',
    'opsgenie_alert.c',
)
