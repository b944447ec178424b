sources += files(
    'calendar.c',
    'calendars.c',
    'copies.c',
    'migrate.c',
    'oncall.c',
    'overrides.c',
    'read.c',
    'rota.c',
    'schedule.c',
    'show.c',
    'source.c',
    'turns.c',
)
