subdir('catalog')
subdir('delivery')
subdir('members')
