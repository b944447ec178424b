subdir('catalog')
subdir('delivery')
subdir('claims')
subdir('members')
