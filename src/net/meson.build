subdir('gossip')
subdir('influxdb')
subdir('rpc')
