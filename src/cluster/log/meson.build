sources += files('driver.c')
