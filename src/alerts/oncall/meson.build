sources += files(
    'calendar.c',
    'calendars.c',
    'oncall.c',
    'read.c',
    'rota.c',
    'schedule.c',
    'show.c',
    'turns.c',
)
