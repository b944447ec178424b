sources += files(
    'alert_db.c',
    'backup_alerts.c',
    'catalog_db.c',
    'damage.c',
    'db.c',
    'db_repair.c',
    'identity.c',
    'journal.c',
    'redo.c',
    'restore.c',
    'salvage.c',
    'write_behind.c',
)
