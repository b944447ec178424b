subdir('catalog')
subdir('delivery')
subdir('forwarding')
subdir('members')
