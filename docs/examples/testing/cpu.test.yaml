# Run it with: kapacitor test cpu.test.yaml
script: cpu.tick

cases:
- name: a busy host raises an alert, and it is over when the host idles again
  data: |
    cpu,host=web1 usage_idle=80 2020-01-01T00:00:00Z
    cpu,host=web1 usage_idle=3  +10s
    cpu,host=web1 usage_idle=2  +80s
    cpu,host=web1 usage_idle=2  +100s
    cpu,host=web1 usage_idle=90 +150s
    cpu,host=web1 usage_idle=90 +170s
  expect:
    alerts: |
      2020-01-01T00:01:30Z CRITICAL test:web1: test:web1 is CRITICAL: 2.0 % idle
      2020-01-01T00:02:40Z OK test:web1: test:web1 is OK: 46.0 % idle
    points:
      mean3: |
        cpu,host=web1 idle=80 2020-01-01T00:00:10Z
        cpu,host=web1 idle=41.5 2020-01-01T00:00:20Z
        cpu,host=web1 idle=2 2020-01-01T00:01:30Z
        cpu,host=web1 idle=2 2020-01-01T00:01:50Z
        cpu,host=web1 idle=46 2020-01-01T00:02:40Z
    http-out:
      idle: |
        cpu,host=web1 idle=46 2020-01-01T00:02:40Z

- name: a quiet host raises none
  data: |
    cpu,host=web1 usage_idle=80 2020-01-01T00:00:00Z
    cpu,host=web1 usage_idle=70 +1m
  expect:
    alerts: ''   # none
