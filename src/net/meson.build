subdir('gossip')
subdir('influxdb')
subdir('prometheus')
subdir('rpc')
